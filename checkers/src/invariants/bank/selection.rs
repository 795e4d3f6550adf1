//! **Subset sums**: finds the subsets of some amounts that add up to a given sum.
//!
//! *Method:* subsets of one and two amounts are looked up directly. For larger ones, the sums of all subsets of each
//! half are matched with each other (Horowitz & Sahni 1974). Hardly any sum has a match, so a filter rejects most of them
//! before they are stored. *Cost:* 2^(n/2) for n amounts.

use rustc_hash::FxHashMap;

/// With more amounts, there are too many subsets to list.
pub(super) const MAX_AMOUNTS: usize = 36;

/// Maximum number of subsets returned.
const MAX_SELECTIONS: usize = 256;

/// Subsets of amounts as ascending indices, the smallest subset first.
pub(super) struct Selections {
    pub found: Vec<Vec<usize>>,
    /// False if there may be more.
    pub is_complete: bool,
}

/// Returns the subsets of at most two amounts with this sum, which must not be 0.
pub(super) fn small(amounts: &[u128], wanted: u128) -> Vec<Vec<usize>> {
    let mut found: Vec<Vec<usize>> =
        (0..amounts.len()).filter(|at| amounts[*at] == wanted).map(|at| vec![at]).collect();
    let mut before: FxHashMap<u128, Vec<usize>> = FxHashMap::default();
    for (at, amount) in amounts.iter().enumerate() {
        let others = before.get(&wanted.wrapping_sub(*amount)).into_iter().flatten();
        found.extend(others.map(|other| vec![*other, at]));
        before.entry(*amount).or_default().push(at);
    }
    found.truncate(MAX_SELECTIONS);
    found
}

/// Returns the subsets with this sum that have one of the `single` indices, and any of the `others`.
pub(super) fn with_one_of(single: &[usize], others: &[usize], amounts: &[u128], wanted: u128) -> Vec<Vec<usize>> {
    let of_others = Vec::from_iter(others.iter().map(|at| amounts[*at]));

    let mut found = Vec::new();
    for &one in single {
        for rest in all(&of_others, wanted.wrapping_sub(amounts[one])).found {
            let mut subset = Vec::from_iter(rest.into_iter().map(|at| others[at]).chain([one]));
            subset.sort_unstable();
            found.push(subset);
        }
    }
    found
}

/// Returns the minimal subsets with this sum: those without a proper subset of the same sum.
pub(super) fn all(amounts: &[u128], wanted: u128) -> Selections {
    if amounts.len() > MAX_AMOUNTS {
        return Selections { found: Vec::new(), is_complete: false };
    }

    // Keep the subsets of the right half that a subset of the left half may complete.
    let (left, right) = amounts.split_at(amounts.len() / 2);
    let mut filter = Filter::new(left.len());
    for_each_subset(left, |sum, _| filter.insert(sum));
    let mut of_right: FxHashMap<u128, Vec<u64>> = FxHashMap::default();
    for_each_subset(right, |sum, mask| {
        let rest = wanted.wrapping_sub(sum);
        if filter.may_contain(rest) {
            of_right.entry(rest).or_default().push(mask << left.len());
        }
    });

    let mut masks: Vec<u64> = Vec::new();
    for_each_subset(left, |sum, mask| {
        if masks.len() <= 16 * MAX_SELECTIONS {
            masks.extend(of_right.get(&sum).into_iter().flatten().map(|other| other | mask));
        }
    });
    let mut is_complete = masks.len() <= 16 * MAX_SELECTIONS;

    // Smaller subsets come first, so a subset is minimal if it contains none that was kept.
    masks.sort_unstable_by_key(|mask| (mask.count_ones(), *mask));
    let mut minimal: Vec<u64> = Vec::new();
    for mask in masks {
        if minimal.len() == MAX_SELECTIONS {
            is_complete = false;
            break;
        }
        if minimal.iter().all(|part| part & mask != *part) {
            minimal.push(mask);
        }
    }

    let places = |mask: u64| (0..amounts.len()).filter(move |at| mask >> at & 1 == 1).collect();
    Selections { found: minimal.into_iter().map(places).collect(), is_complete }
}

/// Visits the sum of each subset, with the subset as a bit mask. Successive subsets differ in one amount (Gray code).
fn for_each_subset(amounts: &[u128], mut visit: impl FnMut(u128, u64)) {
    let (mut sum, mut mask) = (0_u128, 0_u64);
    visit(sum, mask);
    for number in 1..1_u64 << amounts.len() {
        let at = number.trailing_zeros() as usize;
        mask ^= 1 << at;
        let is_added = mask >> at & 1 == 1;
        sum = if is_added { sum.wrapping_add(amounts[at]) } else { sum.wrapping_sub(amounts[at]) };
        visit(sum, mask);
    }
}

/// A set of sums that may report a few which it does not contain. It has 16 bits for each sum.
struct Filter {
    bits: Vec<u64>,
    shift: u32,
}

impl Filter {
    /// Creates a filter for the subsets of this many amounts.
    fn new(amounts: usize) -> Filter {
        let log2 = amounts as u32 + 4;
        Filter { bits: vec![0; (1_usize << log2).div_ceil(64)], shift: 64 - log2 }
    }

    fn position(&self, sum: u128) -> (usize, u64) {
        let mixed = (sum as u64 ^ (sum >> 64) as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> self.shift;
        (mixed as usize / 64, 1 << (mixed % 64))
    }

    fn insert(&mut self, sum: u128) {
        let (word, bit) = self.position(sum);
        self.bits[word] |= bit;
    }

    fn may_contain(&self, sum: u128) -> bool {
        let (word, bit) = self.position(sum);
        self.bits[word] & bit != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minimal_subsets_are_found() {
        let amounts = [5, 3, 2, 2_u128.wrapping_neg(), 7];
        assert_eq!(small(&amounts, 5), [vec![0], vec![1, 2], vec![3, 4]]);
        assert_eq!(all(&amounts, 5).found, [vec![0], vec![1, 2], vec![3, 4]]);
        assert_eq!(all(&amounts, 8).found, [vec![0, 1], vec![1, 3, 4]]);
        assert!(all(&amounts, 100).found.is_empty() && all(&amounts, 100).is_complete);
        assert!(!all(&[1; 40], 100).is_complete, "too many to tell");
    }

    #[test]
    fn subsets_match_a_search_through_all_masks() {
        let mut state = 7_u64;
        for round in 0..200 {
            let mut draw = || {
                state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                i128::from((state >> 33) % 13) - 6
            };
            let amounts: Vec<u128> = (0..round % 11).map(|_| draw() as u128).collect();
            let wanted = (draw() * 2) as u128;
            let sum_of = |mask: &u64| {
                let parts = amounts.iter().enumerate().filter(|(at, _)| mask >> at & 1 == 1);
                parts.fold(0_u128, |sum, (_, amount)| sum.wrapping_add(*amount))
            };
            let fitting: Vec<u64> = (0..1 << amounts.len()).filter(|mask| sum_of(mask) == wanted).collect();
            let is_minimal = |mask: &&u64| !fitting.iter().any(|part| part != *mask && part & **mask == *part);
            let mut minimal: Vec<u64> = fitting.iter().filter(is_minimal).copied().collect();
            minimal.sort_unstable_by_key(|mask| (mask.count_ones(), *mask));
            let found = all(&amounts, wanted).found;
            let masks: Vec<u64> = found.iter().map(|places| places.iter().map(|at| 1 << at).sum()).collect();
            assert_eq!(masks, minimal, "{amounts:?} to {wanted}");
        }
    }
}
