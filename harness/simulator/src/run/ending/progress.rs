//! Decides how long the final reads are repeated. A service with a backlog needs more than a fixed time, but its reads
//! show its progress.

use shakedown_checkers::history::ValueId;
use shakedown_checkers::{History, Outcome, read_rounds};

use super::Ending;

/// Changes extend the wait by at most this multiple of the time to converge, and by at most this time. A read may also
/// change because it contains the time.
const MAX_EXTENSIONS: u64 = 60;
const LONGEST_EXTENSION_MS: u64 = 600_000;
/// The numbers of right rounds that a [`Streak`] may need.
const SHORTEST_STREAK: u32 = 3;
const LONGEST_STREAK: u32 = 24;

/// The key, the argument and the result of each successful read of a round, sorted.
type Answers = Vec<(Option<ValueId>, ValueId, ValueId)>;

pub(super) struct Progress {
    began_ms: u64,
    /// The end of the last round whose answers were new.
    changed_ms: u64,
    seen: Vec<Answers>,
    /// True if an earlier round had the answers of the last one.
    pub is_steady: bool,
}

/// Counts the right rounds in a row. If replicas that differ take turns to answer, some round is right by luck. So a wrong
/// round calls for several right ones, and each relapse for twice as many.
#[derive(Default)]
pub(super) struct Streak {
    right: u32,
    needed: u32,
    /// The least number of right rounds in this series.
    demanded: u32,
    series: u32,
}

/// The limit that has ended a wait.
#[derive(Clone, Copy, Debug)]
pub struct Deadline {
    pub waited_ms: u64,
    /// The time for which the answers could stay the same.
    pub patience_ms: u64,
    /// True if the reads were still changing.
    pub were_changing: bool,
}

impl Progress {
    pub(crate) fn new(now_ms: u64) -> Progress {
        Progress { began_ms: now_ms, changed_ms: now_ms, seen: Vec::new(), is_steady: false }
    }

    /// Compares the last round with the earlier ones.
    pub(crate) fn observe(&mut self, history: &History, now_ms: u64) {
        let round = read_rounds::last(history).unwrap_or_default();
        let reads =
            history.operations().filter(|read| round.contains(&read.invoked()) && read.outcome() == Outcome::Ok);
        let mut answers = Vec::from_iter(reads.map(|read| (read.key_id(), read.argument_id(), read.result_id())));
        answers.sort_unstable();

        self.is_steady = self.seen.contains(&answers);
        if !self.is_steady {
            self.changed_ms = now_ms;
            self.seen.push(answers);
        }
    }

    /// The end of the wait for a state that is right, but may still change.
    pub(crate) fn first_deadline_ms(&self, ending: &Ending) -> u64 {
        self.began_ms + ending.convergence_ms
    }

    /// The end of the wait, if the answers may stay the same for `patience_ms`.
    pub(crate) fn deadline_ms(&self, patience_ms: u64) -> u64 {
        let extension_ms = LONGEST_EXTENSION_MS.min(MAX_EXTENSIONS * patience_ms);
        self.changed_ms.min(self.began_ms + extension_ms) + patience_ms
    }

    pub(crate) fn deadline_at(&self, now_ms: u64, patience_ms: u64) -> Deadline {
        Deadline {
            waited_ms: now_ms - self.began_ms,
            patience_ms,
            were_changing: now_ms < self.changed_ms + patience_ms,
        }
    }
}

impl Streak {
    /// Begins another series of rounds.
    pub(crate) fn begin(&mut self) {
        self.right = 0;
        self.demanded = 0;
        self.series += 1;
    }

    pub(crate) fn is_first_series(&self) -> bool {
        self.series == 1
    }

    pub(crate) fn demand(&mut self, rounds: u32) {
        self.demanded = rounds;
    }

    pub(crate) fn observe(&mut self, is_right: bool) {
        if !is_right && (self.right > 0 || self.needed == 0) {
            self.needed = (2 * self.needed).clamp(SHORTEST_STREAK, LONGEST_STREAK);
        }
        self.right = if is_right { self.right + 1 } else { 0 };
    }

    pub(crate) fn is_short(&self) -> bool {
        self.right < self.needed.max(self.demanded)
    }
}

impl Deadline {
    /// `setting` is the name under which the user sets the time to converge.
    pub fn words(self, setting: &str) -> String {
        let seconds = self.waited_ms as f64 / 1e3;
        if self.were_changing {
            format!("the final reads still changed after {seconds:.0} s; use fewer operations, or a longer {setting}")
        } else {
            let patience = self.patience_ms as f64 / 1e3;
            format!(
                "the final reads stayed so for {patience:.0} s; if the service needs longer, set {setting} above that"
            )
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The number of rounds until the streak is long enough. After these results, all are right.
    fn rounds(results: &[bool]) -> usize {
        let mut streak = Streak::default();
        let mut results = results.iter().copied().chain(std::iter::repeat(true));
        let last = results.position(|is_right| {
            streak.observe(is_right);
            is_right && !streak.is_short()
        });
        last.unwrap() + 1
    }

    #[test]
    fn each_relapse_calls_for_more_right_rounds() {
        assert_eq!(rounds(&[]), 1);
        assert_eq!(rounds(&[false, false]), 2 + 3);
        assert_eq!(rounds(&[false, true, true, false]), 4 + 6);
        assert_eq!(rounds(&[false, true, false, true, false]), 5 + 12);
    }
}
