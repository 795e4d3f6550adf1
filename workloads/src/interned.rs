//! Gives names that are built at run time the lifetime `'static`: those of rules, functions and events.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// Returns the program's one copy of a text. It is never freed, so use this only where the texts are few.
pub fn interned(text: &str) -> &'static str {
    static ALL: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());

    let mut all = ALL.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = all.get(text) {
        return known;
    }

    let copy: &'static str = Box::leak(text.into());
    all.insert(copy);
    copy
}
