//! The **fingerprint** of a history: the strongest guarantees that it satisfies, and the anomalies that rule out the
//! next stronger ones.
//!
//! ```text
//!   linearizable        ✗ stale-read: client 3 read 4 from key 7 …          the weakest level that is violated
//!   sequential          ✓                                                    the strongest level that holds
//!   causal-memory …     ✓ implied
//! ```
//!
//! *When to prefer it to a single level:* if the system promises nothing specific, or if its promise was broken and you
//! want to know which weaker guarantees remain.
//!
//! A level holds if the checker found an order that satisfies it. Real-time levels are omitted for histories without
//! real-time order. [`check`](mod@crate::check) describes the method.

use crate::History;
use crate::check::Consistency;
use crate::levels::{self, Level};
use crate::sorting::SharedSort;
use crate::transactions::Analysis;
use crate::verdict::{Anomaly, Undecided, Verdict};

/// Verdicts on the levels that were decided.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fingerprint {
    decided: Vec<(Level, Verdict)>,
}

impl Fingerprint {
    /// Adds the verdict of an analysis on each transactional level. Real-time levels need a history with real-time
    /// order.
    pub(crate) fn add_analysis(&mut self, history: &History, analysis: &Analysis) {
        let decided =
            |level: &Level| level.is_transactional() && (history.has_real_time() || !level.is_about_real_time());
        for level in Level::ALL.into_iter().filter(decided) {
            self.add(level, analysis.verdict(level));
        }
    }

    /// Adds a verdict that was reached separately, such as the one on convergence.
    pub fn add(&mut self, level: Level, verdict: Verdict) {
        self.decided.push((level, verdict));
    }

    /// Adds all verdicts of another fingerprint, which treats the same history as a different subject.
    pub fn extend(&mut self, other: Fingerprint) {
        self.decided.extend(other.decided);
    }

    /// The verdict on a level if it was decided directly, not derived from related levels.
    pub fn verdict(&self, level: Level) -> Option<&Verdict> {
        self.decided.iter().find(|(decided, _)| *decided == level).map(|(_, verdict)| verdict)
    }

    pub(crate) fn verdict_mut(&mut self, level: Level) -> Option<&mut Verdict> {
        self.decided.iter_mut().find(|(decided, _)| *decided == level).map(|(_, verdict)| verdict)
    }

    /// Withdraws the passes that need the order of sessions, if a client has none. Unless the question is about another
    /// level, that includes the real-time levels, because they imply those of sessions.
    pub(crate) fn require_sessions(&mut self, history: &History, asked: Consistency) {
        if history.overlap().is_none() || matches!(asked, Consistency::Level(level) if !level.is_about_sessions()) {
            return;
        }

        if let Consistency::Level(level) = asked
            && self.verdict(level).is_none()
        {
            self.add(level, self.judged(level));
        }
        for (level, verdict) in &mut self.decided {
            if level.is_about_sessions() || level.is_about_real_time() {
                verdict.require_sessions(history);
            }
        }
    }

    /// The verdict on a level, derived from related levels where necessary.
    pub fn judged(&self, level: Level) -> Verdict {
        let is_below = |(broken, _): &(Level, &Anomaly)| level.implies(*broken);
        match self.verdict(level) {
            Some(verdict @ Verdict::Invalid(_)) => verdict.clone(),
            _ if self.holds(level) => Verdict::Valid,
            Some(verdict @ Verdict::Unknown(_)) if !self.is_ruled_out(level) => verdict.clone(),
            _ => match self.invalid().find(is_below) {
                Some((_, anomaly)) => Verdict::Invalid(vec![anomaly.clone()]),
                None => Verdict::Unknown(Undecided { reason: "it was not checked".to_owned() }),
            },
        }
    }

    /// True if this level, or one that implies it, holds.
    pub fn holds(&self, level: Level) -> bool {
        !self.is_ruled_out(level) && self.valid().any(|held| held.implies(level))
    }

    /// True if this level, or one that it implies, is violated.
    pub fn is_ruled_out(&self, level: Level) -> bool {
        self.invalid().any(|(broken, _)| level.implies(broken))
    }

    /// All levels that are ruled out, weakest first.
    pub fn ruled_out(&self) -> Vec<Level> {
        Level::ALL.into_iter().filter(|level| self.is_ruled_out(*level)).collect()
    }

    /// The levels that hold and that no other such level implies.
    pub fn strongest(&self) -> Vec<Level> {
        levels::strongest(&self.valid().filter(|level| !self.is_ruled_out(*level)).collect::<Vec<_>>())
    }

    /// The weakest violated levels, each with the anomaly that rules it out.
    pub fn just_above(&self) -> Vec<(Level, &Anomaly)> {
        let is_lowest = |level: Level| self.invalid().all(|(other, _)| other == level || !level.implies(other));
        let mut lowest: Vec<(Level, &Anomaly)> = self.invalid().filter(|(level, _)| is_lowest(*level)).collect();
        lowest.shared_sort_by_key(|(level, _)| *level);
        lowest
    }

    /// The undecided levels, each with the reason.
    pub fn undecided(&self) -> impl Iterator<Item = (Level, &Undecided)> {
        self.decided.iter().filter_map(|(level, verdict)| match verdict {
            Verdict::Unknown(undecided) if !self.holds(*level) && !self.is_ruled_out(*level) => {
                Some((*level, undecided))
            }
            _ => None,
        })
    }

    fn valid(&self) -> impl Iterator<Item = Level> {
        self.decided.iter().filter(|(_, verdict)| *verdict == Verdict::Valid).map(|(level, _)| *level)
    }

    fn invalid(&self) -> impl Iterator<Item = (Level, &Anomaly)> {
        self.decided.iter().filter_map(|(level, verdict)| verdict.anomalies().first().map(|anomaly| (*level, anomaly)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::check::{Consistency, Question, Subject, check};
    use crate::{Budget, ModelName, transactions::Workload};

    fn fingerprint(subject: Subject, lines: &str) -> Fingerprint {
        let history = crate::history::read("test", lines.as_bytes()).expect("a history");
        let question = Question::new(subject, Consistency::Fingerprint);
        check(&history, &question, &Budget::default()).expect("it fits").into_fingerprint()
    }

    /// Reads and writes of one register, one event per line: `process type f value`.
    fn register_with(lines: &str) -> Fingerprint {
        let event = |line: &str| {
            let parts: Vec<&str> = line.split_whitespace().collect();
            format!(r#"{{"process":{},"type":"{}","f":"{}","value":{}}}"#, parts[0], parts[1], parts[2], parts[3])
        };
        let events: Vec<String> = lines.lines().map(|line| event(line.trim())).collect();
        fingerprint(Subject::Objects(ModelName::Register), &events.join("\n"))
    }

    fn names(levels: &[Level]) -> Vec<&'static str> {
        levels.iter().map(|level| level.name()).collect()
    }

    #[test]
    fn linearizability_decides_all_weaker_levels() {
        let held = register_with("0 invoke write 1\n0 ok write 1\n1 invoke read null\n1 ok read 1");
        assert_eq!(names(&held.strongest()), ["linearizable"]);
        assert_eq!((held.just_above(), held.ruled_out(), held.decided.len()), (vec![], vec![], 1));
        assert!(held.holds(Level::Causal) && held.holds(Level::ReadCommitted));
    }

    #[test]
    fn a_stale_read_is_still_sequential() {
        let late = register_with("0 invoke write 1\n0 ok write 1\n1 invoke read null\n1 ok read null");
        assert_eq!(names(&late.strongest()), ["sequential"]);
        let above: Vec<_> =
            late.just_above().into_iter().map(|(level, anomaly)| (level.name(), anomaly.name)).collect();
        assert_eq!(above, [("linearizable", "stale-read")]);
        assert_eq!(names(&late.ruled_out()), ["strict-serializable", "linearizable"]);
    }

    #[test]
    fn a_lost_own_write_keeps_unrelated_session_guarantees() {
        let lost = register_with("0 invoke write 1\n0 ok write 1\n0 invoke read null\n0 ok read null");
        assert_eq!(names(&lost.strongest()), ["monotonic-reads", "monotonic-writes", "writes-follow-reads"]);
        let above: Vec<_> = lost.just_above().into_iter().map(|(level, _)| level.name()).collect();
        assert_eq!(above, ["read-your-writes"]);
        assert!(lost.is_ruled_out(Level::Pram) && lost.verdict(Level::Pram).is_none());
    }

    #[test]
    fn transactions_have_both_kinds_of_levels() {
        let skew = fingerprint(
            Subject::Transactions(Workload::RwRegister),
            r#"{"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["w","y",1]]}
               {"process":1,"type":"invoke","f":"txn","value":[["r","y",null],["w","x",1]]}
               {"process":0,"type":"ok","f":"txn","value":[["r","x",null],["w","y",1]]}
               {"process":1,"type":"ok","f":"txn","value":[["r","y",null],["w","x",1]]}"#,
        );
        assert_eq!(names(&skew.strongest()), ["strong-snapshot-isolation", "causal-memory"]);
        let above: Vec<_> =
            skew.just_above().into_iter().map(|(level, anomaly)| (level.name(), anomaly.name)).collect();
        assert_eq!(above, [("repeatable-read", "G2-item"), ("update-serializable", "G-update")]);
    }

    #[test]
    fn real_time_levels_need_a_history_with_real_time() {
        let completions = r#"{"process":0,"type":"ok","f":"txn","value":[["w","x",1]]}
                             {"process":1,"type":"ok","f":"txn","value":[["r","x",null]]}"#;
        let held = fingerprint(Subject::Transactions(Workload::RwRegister), completions);
        assert_eq!(names(&held.strongest()), ["strong-session-serializable"]);
        assert_eq!((held.ruled_out(), held.verdict(Level::StrictSerializable)), (vec![], None));
    }
}
