//! Checks the rules of locks against the events of holders and of the resource.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;

use litemap::LiteMap;
use shakedown_checkers::locks::{
    Breach, FENCED, LockEntry, LockEvent, ONE_SIDE_LIVES, SUCCESSOR_WAITS, TOKENS_GROW, fenced, holders,
    one_side_lives, successor_waits, tokens_grow,
};
use shakedown_checkers::{Claim, Rule};

use crate::system::{Invariant, Observation, Violation};

use super::HOLDER;

/// Creates the invariants, which share one log.
pub fn all() -> Vec<Box<dyn Invariant>> {
    let log = Rc::new(RefCell::new(Log::default()));
    let rules: [(Rule, Judge, Reads); 4] = [
        (FENCED, fenced, |event| matches!(event, LockEvent::Accepted { .. })),
        (TOKENS_GROW, tokens_grow, |event| matches!(event, LockEvent::Acquired { .. })),
        (SUCCESSOR_WAITS, successor_waits, |event| matches!(event, LockEvent::Began { .. })),
        (ONE_SIDE_LIVES, one_side_lives, |event| matches!(event, LockEvent::Granted { .. })),
    ];
    let rules = rules.map(|(rule, judge, reads)| {
        Box::new(OfLog { rule, judge, reads, log: Rc::clone(&log), judged: 0, evidence: Vec::new() })
            as Box<dyn Invariant>
    });
    let collector = Box::new(Collector(Rc::clone(&log))) as Box<dyn Invariant>;
    std::iter::once(collector).chain(rules).collect()
}

type Judge = fn(&[LockEntry]) -> Option<Breach>;
/// Selects the events that a rule judges. Without any, nothing is decided.
type Reads = fn(&LockEvent) -> bool;

#[derive(Default)]
struct Log {
    entries: Vec<LockEntry>,
    /// The position of each entry among the events of the run.
    positions: Vec<usize>,
    /// The time at which each node last asked for the lock.
    asked: LiteMap<Arc<str>, u64>,
    /// The time of the last event.
    end: u64,
}

/// Fills the log, and measures the time with several holders or none.
struct Collector(Rc<RefCell<Log>>);

impl Invariant for Collector {
    fn name(&self) -> &'static str {
        "holders"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        let log = &mut *self.0.borrow_mut();
        log.end = seen.at();
        let token = || seen.number("term").or_else(|| seen.number("token")).unwrap_or_default();
        let event = match (seen.event(), seen.text("role")) {
            ("lock-asked", _) => {
                log.asked.insert(seen.node().into(), seen.at());
                return Ok(());
            }
            ("role", Some(HOLDER)) => {
                let asked = log.asked.get(seen.node()).copied().unwrap_or(0);
                LockEvent::Acquired { holder: seen.node().into(), token: token(), asked }
            }
            ("role" | "stopped", _) => LockEvent::Lost { holder: seen.node().into() },
            ("lock-granted", _) => LockEvent::Granted { holder: seen.text("holder").unwrap_or_default().into() },
            ("fenced", _) => LockEvent::Fenced { holder: seen.text("holder").unwrap_or_default().into() },
            ("work-began", _) => LockEvent::Began { holder: seen.node().into(), token: token() },
            ("token-accepted", _) => {
                LockEvent::Accepted { holder: seen.text("holder").unwrap_or_default().into(), token: token() }
            }
            _ => return Ok(()),
        };
        log.entries.push(LockEntry { at: seen.at(), event });
        log.positions.push(seen.position());
        Ok(())
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        let log = self.0.borrow();
        let measured = holders(&log.entries, log.end);
        vec![
            ("holders-overlapped", measured.overlaps),
            ("several-holders-ns", measured.several),
            ("no-holder-ns", measured.none),
            ("no-holder-longest-ns", measured.longest_none),
            ("takeover-longest-ns", measured.takeover),
        ]
    }
}

/// A rule that is checked against the log of the whole run.
struct OfLog {
    rule: Rule,
    judge: Judge,
    reads: Reads,
    log: Rc<RefCell<Log>>,
    /// The number of events that the rule judged.
    judged: u64,
    /// The positions of the events that prove the violation.
    evidence: Vec<usize>,
}

impl Invariant for OfLog {
    fn name(&self) -> &'static str {
        self.rule.name
    }

    fn claim(&self) -> Option<Claim> {
        Some(Claim::Rule(self.rule))
    }

    fn judged(&self) -> u64 {
        self.judged
    }

    fn observe(&mut self, _: &dyn Observation) -> Result<(), Violation> {
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Violation> {
        let log = self.log.borrow();
        self.judged = log.entries.iter().filter(|entry| (self.reads)(&entry.event)).count() as u64;
        let Some(breach) = (self.judge)(&log.entries) else { return Ok(()) };
        self.evidence = breach.entries.iter().map(|entry| log.positions[*entry]).collect();
        Err(Violation(breach.sentence))
    }

    fn evidence(&self) -> Vec<usize> {
        self.evidence.clone()
    }
}
