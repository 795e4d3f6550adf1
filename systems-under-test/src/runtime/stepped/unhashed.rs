//! Parts of a state that `shakedown explore` ignores when it compares states.

use std::hash::{Hash, Hasher};

/// A value with an empty hash, such as a source of random timeouts. States that differ only in it are merged.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unhashed<T>(pub T);

impl<T> Hash for Unhashed<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
