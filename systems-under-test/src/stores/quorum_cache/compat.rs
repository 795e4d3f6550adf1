//! The released invariants that lemmas have replaced.

use super::proof::lemmas;
use crate::runtime::proof::released_invariant;

pub mod coherence {
    super::released_invariant!(CacheCoherence = super::lemmas::CACHE_COHERENCE);
}

pub mod deletions {
    super::released_invariant!(Deletions = super::lemmas::DELETIONS);
}

pub mod stable_answers {
    super::released_invariant!(StableAnswers = super::lemmas::STABLE_ANSWERS);

    /// The lemma takes the sizes of the quorums from the mode.
    impl StableAnswers {
        pub fn new(_writes: u8, _reads: bool) -> StableAnswers {
            StableAnswers::default()
        }

        #[must_use]
        pub fn with_copies(self, _copies: usize) -> StableAnswers {
            self
        }
    }
}
