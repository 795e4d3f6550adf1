//! Functions that several systems use for their operations and invariants in `shakedown explore`.

/// A value that no other operation writes.
pub(crate) fn unique_value(client: u8, done: u8) -> i64 {
    i64::from(client) * 10 + i64::from(done) + 1
}

/// All pairs of different items, each with its number from 1.
pub(crate) fn pairs<T>(items: &[T]) -> impl Iterator<Item = [(usize, &T); 2]> {
    let numbered = move || (1..).zip(items);
    numbered().flat_map(move |one| numbered().skip(one.0).map(move |other| [one, other]))
}
