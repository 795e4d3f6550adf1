//! The presumption variants of two-phase commit: which outcomes a coordinator may forget, because it can infer them
//! when asked later (Mohan, Lindsay & Obermarck 1986; Lampson & Lomet 1993).
//!
//! ```text
//!                        coordinator forces          participants force, and acknowledge
//!   presumed nothing     commit, abort               commit, abort
//!   presumed abort       commit                      commit
//!   presumed commit      collecting, commit          abort
//! ```
//!
//! In all variants, participants force their prepared record. A record that isn't forced becomes durable with the next
//! one that is.

/// The outcome that a coordinator assumes for a transaction without a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Presumption {
    /// Every outcome is recorded and acknowledged. Undecided transactions are aborted.
    Nothing,
    /// Abort: aborts need no records.
    Abort,
    /// Commit: commits need no acknowledgements, but the participants must be on record before any of them is asked to
    /// vote.
    Commit,
}

impl Presumption {
    /// Returns true if the participants are recorded before the first request to vote.
    pub(crate) fn collects(self) -> bool {
        self == Presumption::Commit
    }

    /// Returns true if the coordinator forces a record of this outcome before sending it.
    pub(crate) fn forces(self, commit: bool) -> bool {
        commit || self == Presumption::Nothing
    }

    /// Returns true if participants force a record of this outcome and acknowledge it.
    pub(crate) fn acknowledges(self, commit: bool) -> bool {
        match self {
            Presumption::Nothing => true,
            Presumption::Abort => commit,
            Presumption::Commit => !commit,
        }
    }

    /// Returns true if a transaction without a record is presumed committed.
    pub(crate) fn guesses_commit(self) -> bool {
        self == Presumption::Commit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An outcome that nobody acknowledges may be forgotten early, so the presumption must match it.
    #[test]
    fn r_star_unacknowledged_outcomes_match_the_presumption() {
        for presumption in [Presumption::Nothing, Presumption::Abort, Presumption::Commit] {
            for commit in [false, true] {
                let may_be_forgotten_early = !presumption.acknowledges(commit);
                assert!(!may_be_forgotten_early || presumption.guesses_commit() == commit, "{presumption:?} {commit}");
            }
        }
    }
}
