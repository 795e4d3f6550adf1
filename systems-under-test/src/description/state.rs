//! The state of a node as the page of a failure shows it: fields, and tables with a row for each key.

use std::hash::{BuildHasher, Hash};

use rustc_hash::{FxBuildHasher, FxHashMap};
use serde::Serialize;

use super::summary::{self, FieldNames, Tree};
use crate::runtime::Host;
use crate::system::steps::Variable;

pub(crate) trait ShowState {
    /// Lists the variables, the most telling ones first.
    fn show_state(&self, state: &mut ShownState);

    /// The system's own names for fields of shared types, in its state and its records.
    fn renamed_fields(&self) -> FieldNames {
        &[]
    }
}

/// A hash tells whether a value has changed, so only changes are put into words.
pub(crate) trait Shown {
    fn digest(&self) -> u64;
    fn tree(&self) -> Tree;
}

impl<T: Hash + Serialize> Shown for T {
    fn digest(&self) -> u64 {
        FxBuildHasher.hash_one(self)
    }

    fn tree(&self) -> Tree {
        Tree::new(self)
    }
}

#[derive(Default)]
pub(crate) struct ShownState {
    pub nodes: Vec<String>,
    pub renamed: FieldNames,
    fields: Vec<&'static str>,
    /// By the position of the field and the digest of the key.
    known: FxHashMap<(usize, u64), Known>,
    /// Counts the variables that were listed.
    listed: u64,
    changed: Vec<Variable>,
}

struct Known {
    digest: u64,
    listed: u64,
    variable: Variable,
}

impl ShownState {
    pub(crate) fn new(host: &Host) -> ShownState {
        ShownState { nodes: host.cluster.iter().map(ToString::to_string).collect(), ..ShownState::default() }
    }

    /// Returns the variables that have changed since the last call.
    pub(crate) fn update(&mut self, owner: &dyn ShowState) -> Vec<Variable> {
        let before = self.listed;
        self.renamed = owner.renamed_fields();
        owner.show_state(self);

        let mut gone = Vec::from_iter(self.known.extract_if(|_, known| known.listed <= before).map(|(_, known)| known));
        gone.sort_unstable_by_key(|known| known.listed);
        self.changed.extend(gone.into_iter().map(|known| Variable { value: None, ..known.variable }));
        std::mem::take(&mut self.changed)
    }

    pub(crate) fn field(&mut self, field: &'static str, value: &dyn Shown) {
        let position = self.position_of(field);
        self.set(position, "", &"", value);
    }

    /// `key_name` is the name that messages have for the keys, such as `index`.
    pub(crate) fn table<K: Shown, V: Shown>(
        &mut self,
        field: &'static str,
        key_name: &'static str,
        rows: impl IntoIterator<Item = (K, V)>,
    ) {
        let position = self.position_of(field);
        for (key, value) in rows {
            self.set(position, key_name, &key, &value);
        }
    }

    fn position_of(&mut self, field: &'static str) -> usize {
        self.fields.iter().position(|known| *known == field).unwrap_or_else(|| {
            self.fields.push(field);
            self.fields.len() - 1
        })
    }

    fn set(&mut self, position: usize, key_name: &'static str, key: &dyn Shown, value: &dyn Shown) {
        self.listed += 1;
        let place = (position, key.digest());
        let digest = value.digest();
        if let Some(known) = self.known.get_mut(&place).filter(|known| known.digest == digest) {
            known.listed = self.listed;
            return;
        }

        let field = self.fields[position];
        let [key, value] = [key, value].map(Shown::tree);
        let variable = Variable {
            field,
            position,
            key: summary::of_key(&key, &self.nodes),
            value: (value != Tree::None).then(|| summary::of_value(&value, self.renamed, &self.nodes)),
            subjects: [key.subjects(key_name), value.subjects(field)].concat(),
        };
        self.changed.push(variable.clone());
        self.known.insert(place, Known { digest, listed: self.listed, variable });
    }
}
