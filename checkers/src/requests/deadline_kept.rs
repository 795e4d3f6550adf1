//! **Deadlines**: nobody works on a request after its caller has given up.
//!
//! ```text
//!   client ──deadline 400──► gateway ──deadline 390──► service      correct
//!   client ──deadline 400──► gateway ──deadline 900──► service      the service may work for nobody
//! ```
//!
//! *Method:* a deadline also holds for all attempts that the callee makes for the same request. Each attempt is compared
//! with the latest deadline that its caller was given. *Cannot decide:* whether work that began in time went on too long.
//! *Cost:* O(n).

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use super::{Attempt, Judgement, seconds};

/// Decides [`DEADLINE_KEPT`](super::DEADLINE_KEPT).
///
/// The name of a callee must be its name as a caller, so that its own attempts are recognised.
pub fn deadline_kept(attempts: &[Attempt]) -> Judgement {
    // The latest deadline that each callee was given for a request.
    let mut given: HashMap<(u64, &str), Deadline, FxBuildHasher> = HashMap::default();
    let mut tally = Tally::default();

    for (index, attempt) in attempts.iter().enumerate() {
        let inherited = given.get(&(attempt.request, &*attempt.caller)).copied();
        let own = attempt.deadline.map(|at| Deadline { at, given_by: index });
        if let (Some(own), Some(inherited)) = (own, inherited) {
            tally.judge_deadline(attempt, own, inherited);
        }

        let Some(deadline) = own.into_iter().chain(inherited).min() else { continue };
        tally.judge_work(attempt, index, deadline);

        let latest = given.entry((attempt.request, &attempt.callee)).or_insert(deadline);
        *latest = deadline.max(*latest);
    }

    let Tally { judged, late, extended, first } = tally;
    let judgement = match first {
        Some(broken) => broken,
        None if judged == 0 => Judgement::unknown("no attempt has both a deadline and a time at which work began"),
        None => Judgement::valid(format!("{judged} deadlines were kept")),
    };
    judgement.with_figures(vec![("late-work", late), ("extended-deadlines", extended)])
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Deadline {
    at: u64,
    /// The index of an attempt.
    given_by: usize,
}

#[derive(Default)]
struct Tally {
    judged: u64,
    late: u64,
    extended: u64,
    /// The first violation.
    first: Option<Judgement>,
}

impl Tally {
    fn judge_deadline(&mut self, attempt: &Attempt, own: Deadline, inherited: Deadline) {
        self.judged += 1;
        if own.at <= inherited.at {
            return;
        }

        self.extended += 1;
        self.first.get_or_insert_with(|| {
            let Attempt { caller, callee, .. } = attempt;
            let sentence =
                format!("{caller} gave {callee} a deadline {} after its own", seconds(own.at - inherited.at));
            Judgement::invalid("deadline-extended", [inherited.given_by, own.given_by], sentence)
        });
    }

    fn judge_work(&mut self, attempt: &Attempt, index: usize, deadline: Deadline) {
        let Some(began) = attempt.work_began else { return };
        self.judged += 1;
        if began <= deadline.at {
            return;
        }

        self.late += 1;
        self.first.get_or_insert_with(|| {
            let Attempt { caller, callee, .. } = attempt;
            let delay = seconds(began - deadline.at);
            let sentence = format!("{callee} began to work on a request of {caller} {delay} after its deadline");
            let proof = if deadline.given_by == index { vec![index] } else { vec![deadline.given_by, index] };
            Judgement::invalid("dead-work", proof, sentence)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::AttemptOutcome::Ok;
    use crate::requests::testing::{MS, attempt, name};

    /// The client asks the service, which has 400 ms, and the service asks the store. Deadlines and beginnings are in
    /// milliseconds.
    fn judge(service_began: Option<u64>, store_deadline: Option<u64>, store_began: Option<u64>) -> Judgement {
        let began = service_began.map(|ms| ms * MS);
        let outer = Attempt { deadline: Some(400 * MS), work_began: began, ..attempt(1, 0, 300, Ok) };
        let inner = Attempt {
            caller: "service".into(),
            callee: "store".into(),
            deadline: store_deadline.map(|ms| ms * MS),
            work_began: store_began.map(|ms| ms * MS),
            ..attempt(1, 10, 200, Ok)
        };
        deadline_kept(&[outer, inner])
    }

    #[test]
    fn no_work_begins_late() {
        assert_eq!(name(&judge(Some(400), Some(400), Some(400))), "valid");
        let late = judge(Some(520), None, None);
        assert_eq!(late.sentence, "service began to work on a request of client 120 ms after its deadline");
        assert_eq!(name(&judge(None, None, Some(401))), "dead-work", "a deadline also holds if it is not passed on");
        assert_eq!(name(&judge(None, Some(401), None)), "deadline-extended");
        assert_eq!(name(&judge(None, None, None)), "unknown");
    }
}
