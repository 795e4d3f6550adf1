//! The list of features that version 2 generates and loads at its start.

use super::Bug;

/// The number of features that a process has room for.
const ROOM: usize = 200;
const FEATURES: u32 = 120;

/// Generates the list.
pub(crate) fn generate(bug: Option<Bug>) -> Vec<u32> {
    // Planted defect: the query returns each row twice.
    let copies = if bug == Some(Bug::FileOverLimit) { 2 } else { 1 };
    (0..FEATURES).flat_map(|feature| std::iter::repeat_n(feature, copies)).collect()
}

/// Loads a list, whose size nobody expects to exceed the limit.
///
/// # Panics
/// If the list has more than 200 entries.
pub(crate) fn load(features: &[u32]) -> Box<[u32]> {
    assert!(features.len() <= ROOM, "the list has {} features, and there is room for {ROOM}", features.len());
    features.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_list_with_repeated_rows_exceeds_the_limit() {
        assert_eq!(load(&generate(None)).len(), 120);
        assert!(generate(Some(Bug::FileOverLimit)).len() > ROOM);
    }
}
