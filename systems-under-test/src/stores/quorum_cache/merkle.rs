//! **Merkle trees** over the keys that two nodes share (DeCandia et al., SOSP 2007, §4.7). If the digests of a range
//! are equal, all keys in it are, and nothing needs to be sent.
//!
//! ```text
//!   [] ─┬─ [0] ─┬─ [0 0]  tokens with this prefix      two nodes compare [] first, then only parts that differ
//!       │       └─ [0 7]
//!       └─ [7] ─ …
//! ```

use serde::{Deserialize, Serialize};

use super::cell::Digest;

/// The number of children of an inner node.
const FAN_OUT: u64 = 8;
/// The number of levels below the root.
const DEPTH: u8 = 3;

/// A node of the tree: the range of tokens with a common prefix.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Range {
    depth: u8,
    prefix: u32,
}

impl Range {
    /// The root, which contains all tokens.
    pub const ALL: Range = Range { depth: 0, prefix: 0 };

    /// Returns true if the range contains the token.
    pub fn has(self, token: u64) -> bool {
        self.depth == 0 || token >> (64 - 3 * u32::from(self.depth)) == u64::from(self.prefix)
    }

    /// The children, or nothing for a leaf, whose keys are compared one by one.
    pub fn parts(self) -> Vec<Range> {
        let part = |nth| Range { depth: self.depth + 1, prefix: self.prefix * FAN_OUT as u32 + nth as u32 };
        if self.depth < DEPTH { (0..FAN_OUT).map(part).collect() } else { Vec::new() }
    }

    /// The digest of a range, computed from the tokens and digests of its keys in any order.
    pub fn digest(self, cells: impl Iterator<Item = (u64, Digest)>) -> Digest {
        let inside = cells.filter(|(token, _)| self.has(*token));
        inside
            .fold(0, |sum, (token, digest)| sum ^ (token ^ digest).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(31))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stores::quorum_cache::ring::token;

    #[test]
    fn a_change_affects_one_range_of_each_level() {
        let cells = |changed: u32| (0..50u32).map(move |key| (token(key), u64::from(key == changed) + 7));
        let mut level = vec![Range::ALL];
        while !level.is_empty() {
            assert_eq!(level.iter().filter(|range| range.has(token(3))).count(), 1);
            for range in &level {
                assert_eq!(range.digest(cells(3)) != range.digest(cells(99)), range.has(token(3)), "{range:?}");
            }
            level = level.into_iter().flat_map(Range::parts).collect();
        }
    }
}
