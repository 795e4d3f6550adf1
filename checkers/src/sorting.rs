//! A stable sort that is compiled once. Use it for reports, and wherever else sorting takes little of the time.
//!
//! The standard library compiles its sort again for each closure, at some 8 KB of code a time. This one sorts positions
//! through a trait object instead, which is two to three times slower.

use std::cmp::Ordering;

/// Gives the results of the slice methods of the same names.
pub trait SharedSort<T> {
    /// Like [`slice::sort_by`].
    fn shared_sort_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

    /// Like [`slice::sort_by_cached_key`].
    fn shared_sort_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K);
}

impl<T> SharedSort<T> for [T] {
    fn shared_sort_by(&mut self, mut compare: impl FnMut(&T, &T) -> Ordering) {
        let sources = sorted_positions(self.len(), &mut |one, other| compare(&self[one], &self[other]));
        permute(sources, &mut |one, other| self.swap(one, other));
    }

    fn shared_sort_by_key<K: Ord>(&mut self, key: impl FnMut(&T) -> K) {
        let keys: Vec<K> = self.iter().map(key).collect();
        let sources = sorted_positions(self.len(), &mut |one, other| keys[one].cmp(&keys[other]));
        permute(sources, &mut |one, other| self.swap(one, other));
    }
}

fn sorted_positions(length: usize, compare: &mut dyn FnMut(usize, usize) -> Ordering) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..length).collect();
    positions.sort_by(|one, other| compare(*one, *other));
    positions
}

/// Moves the item at `sources[at]` to `at`, one cycle of the permutation after the other.
fn permute(mut sources: Vec<usize>, swap: &mut dyn FnMut(usize, usize)) {
    for start in 0..sources.len() {
        let mut at = start;
        while sources[at] != start {
            let source = std::mem::replace(&mut sources[at], at);
            swap(at, source);
            at = source;
        }
        sources[at] = at;
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_order_is_that_of_the_standard_stable_sort(keys in prop::collection::vec(0..6_u8, 0..80)) {
            let mut expected: Vec<(usize, u8)> = keys.into_iter().enumerate().collect();
            let (mut by_key, mut by_comparison) = (expected.clone(), expected.clone());
            expected.sort_by_key(|(_, key)| *key);
            by_key.shared_sort_by_key(|(_, key)| *key);
            by_comparison.shared_sort_by(|one, other| one.1.cmp(&other.1));
            prop_assert_eq!((&by_key, &by_comparison), (&expected, &expected));
        }
    }
}
