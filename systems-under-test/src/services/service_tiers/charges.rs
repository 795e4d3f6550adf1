//! The charges in the database. An idempotency key prevents that a retry charges twice.

use std::collections::{BTreeMap, BTreeSet};

use crate::description::state::{ShowState, ShownState};

/// The charges of all objects, each with its idempotency key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Charges {
    keys: BTreeSet<u64>,
    balances: BTreeMap<u32, u64>,
}

impl Charges {
    /// Adds a charge. Returns false if its key is known.
    pub(crate) fn book(&mut self, key: u64, object: u32) -> bool {
        let is_new = self.keys.insert(key);
        *self.balances.entry(object).or_default() += u64::from(is_new);
        is_new
    }

    /// The number of charges of an object.
    pub(crate) fn balance(&self, object: u32) -> u64 {
        self.balances.get(&object).copied().unwrap_or(0)
    }
}

impl ShowState for Charges {
    fn show_state(&self, state: &mut ShownState) {
        state.table("charges", "object", &self.balances);
    }
}
