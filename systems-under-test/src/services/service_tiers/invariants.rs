//! The rules for retries, breakers and deadlines, judged by the attempts between the tiers. What clients see is judged by
//! the workload.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use litemap::LiteMap;
use shakedown_checkers::requests::{
    Attempt, AttemptOutcome, BREAKER_OPENS, BreakerOptions, DEADLINE_KEPT, Judgement, RETRIES_BOUNDED, RetryOptions,
    breaker_opens, deadline_kept, retries_bounded,
};
use shakedown_checkers::{Anomaly, Claim, Rule, Verdict};

use crate::system::{Invariant, Observation, Violation};

use super::canary::CanaryWithdrawn;
use super::policy::{Pause, Policy};
use super::spread::{self, RETRIES_SPREAD};
use super::{breaker, caller};

/// Creates the invariants of a mode, which share one log. A mode without breakers has no rule for them.
pub(crate) fn of(policy: Policy) -> Vec<Box<dyn Invariant>> {
    let log = Rc::new(RefCell::new(Log::default()));
    let rules: [(bool, Rule, Judge); 4] = [
        (true, RETRIES_BOUNDED, bounds_retries),
        (policy.has_breaker, BREAKER_OPENS, opens_breakers),
        (policy.has_deadlines, DEADLINE_KEPT, keeps_deadlines),
        (policy.pause != Pause::None, RETRIES_SPREAD, spreads_retries),
    ];
    let rules = rules.into_iter().filter(|(applies, ..)| *applies).map(|(_, rule, judge)| {
        Box::new(OfAttempts { rule, judge, log: Rc::clone(&log), judged: 0, is_exercised: false, evidence: Vec::new() })
            as Box<dyn Invariant>
    });
    let collector = Box::new(Collector(Rc::clone(&log))) as Box<dyn Invariant>;
    let canary = Box::<CanaryWithdrawn>::default() as Box<dyn Invariant>;
    std::iter::once(collector).chain(rules).chain([canary]).collect()
}

type Judge = fn(&Log) -> Judged;

/// The result of a rule.
enum Judged {
    Held,
    /// The run had nothing that the rule is about, such as failures that open a breaker.
    NotExercised,
    Undecided,
    /// `evidence` is empty if only a statistic shows the violation.
    Broken {
        sentence: String,
        evidence: Vec<usize>,
    },
}

impl Judged {
    fn new(judgement: Judgement, evidence: impl FnOnce(&Anomaly) -> Vec<usize>) -> Judged {
        match judgement.verdict {
            Verdict::Valid => Judged::Held,
            Verdict::Unknown(_) => Judged::NotExercised,
            Verdict::Invalid(anomalies) => {
                let first = anomalies.into_iter().next().unwrap_or_default();
                Judged::Broken { evidence: evidence(&first), sentence: first.sentence }
            }
        }
    }
}

fn bounds_retries(log: &Log) -> Judged {
    let options = RetryOptions {
        // tower's budget forgets granted retries after half of its window. Its reserve is then available again, and so
        // are the unused retries from before a fault.
        percent: 2 * caller::RETRY_PERCENT,
        reserve: 2 * caller::RETRY_RESERVE + 10,
        window: caller::RETRY_WINDOW,
        per_caller: true,
    };
    // Each tier is judged by its own retries. During a fault of the database, the gateway retries mostly charges. If
    // all attempts of a charge counted together, they would exceed the budget of the service, which sends the database
    // little else.
    let own = log.by_process().zip(0..).map(|(attempt, request)| Attempt { request, ..attempt });
    Judged::new(retries_bounded(&own.collect::<Vec<_>>(), &options), |_| Vec::new())
}

fn opens_breakers(log: &Log) -> Judged {
    let options = BreakerOptions {
        failures: breaker::FAILURES as u32,
        window: breaker::WINDOW,
        open: breaker::OPEN,
        probes: breaker::PROBES,
        closes_within: Duration::from_secs(1),
    };
    let (of_nodes, positions): (Vec<Attempt>, Vec<&Positions>) =
        log.by_process().zip(&log.positions).filter(|(attempt, _)| !is_of_client(attempt)).unzip();
    let judgement = breaker_opens(&of_nodes, &options);

    // A checker that lost track of a breaker's state has counted nothing.
    if judgement.figures.is_empty() {
        return Judged::Undecided;
    }
    Judged::new(judgement, |anomaly| anomaly.proof.iter().map(|id| positions[id.0 as usize].start).collect())
}

fn keeps_deadlines(log: &Log) -> Judged {
    Judged::new(deadline_kept(&log.attempts), |anomaly| {
        let positions = anomaly.proof.iter().map(|id| &log.positions[id.0 as usize]);
        let mut evidence: Vec<usize> = positions.clone().map(|of| of.start).collect();
        if anomaly.name == "dead-work" {
            evidence.extend(positions.filter_map(|of| of.work_began));
        }
        evidence
    })
}

fn spreads_retries(log: &Log) -> Judged {
    let spread = spread::judge(&log.attempts);
    let (retries, most) = spread.worst;
    match spread.is_in_step() {
        true => Judged::Broken {
            sentence: format!("{most} of {retries} retries came after the same pause, so they arrive together"),
            evidence: Vec::new(),
        },
        false if spread.moments == 0 => Judged::NotExercised,
        false => Judged::Held,
    }
}

/// Clients have neither budgets nor breakers.
fn is_of_client(attempt: &Attempt) -> bool {
    attempt.caller.starts_with("client")
}

/// The places of an attempt's events in the trace.
struct Positions {
    start: usize,
    work_began: Option<usize>,
}

/// The attempts of a run, and measurements.
#[derive(Default)]
struct Log {
    attempts: Vec<Attempt>,
    positions: Vec<Positions>,
    /// The process that made each attempt, such as `n1` and, after a restart, `n1 (process 2)`.
    processes: Vec<Arc<str>>,
    /// The current process of each node.
    current: LiteMap<Arc<str>, Arc<str>>,
    by_number: BTreeMap<u64, usize>,
    names: BTreeSet<Arc<str>>,
    /// The times that requests waited for a worker, in nanoseconds.
    waits: Vec<u64>,
}

impl Log {
    /// All attempts with processes as callers. A restarted process begins with a new budget and closed breakers.
    fn by_process(&self) -> impl Iterator<Item = Attempt> {
        let processes = self.processes.iter().map(Arc::clone);
        self.attempts.iter().zip(processes).map(|(attempt, caller)| Attempt { caller, ..attempt.clone() })
    }

    fn name(&mut self, name: &str) -> Arc<str> {
        if let Some(known) = self.names.get(name) {
            return Arc::clone(known);
        }
        let new: Arc<str> = name.into();
        self.names.insert(Arc::clone(&new));
        new
    }

    fn observe(&mut self, seen: &dyn Observation) {
        let number = |field| seen.number(field);
        let known = || number("attempt").and_then(|attempt| self.by_number.get(&attempt).copied());
        match seen.event() {
            "role" => {
                let (node, process) = (self.name(seen.node()), number("process").unwrap_or(1));
                let name = if process > 1 { format!("{node} (process {process})").into() } else { Arc::clone(&node) };
                self.current.insert(node, name);
            }
            "attempt" => {
                let [caller, callee, class] =
                    [seen.node(), seen.text("callee").unwrap_or_default(), seen.text("class").unwrap_or_default()]
                        .map(|name| self.name(name));
                if let Some(attempt) = number("attempt") {
                    self.by_number.insert(attempt, self.attempts.len());
                }
                self.processes.push(Arc::clone(self.current.get(&caller).unwrap_or(&caller)));
                self.positions.push(Positions { start: seen.position(), work_began: None });
                // Without a number, the attempt was refused at once.
                let is_sent = number("attempt").is_some();
                self.attempts.push(Attempt {
                    request: number("request").unwrap_or_default(),
                    caller,
                    callee,
                    class,
                    number: number("number").unwrap_or(1) as u32,
                    start: seen.at(),
                    end: (!is_sent).then_some(seen.at()),
                    outcome: if is_sent { AttemptOutcome::TimedOut } else { AttemptOutcome::Refused },
                    deadline: number("deadline"),
                    work_began: None,
                });
            }
            "attempt-ended" => {
                let Some(index) = known() else { return };
                self.attempts[index].end = Some(seen.at());
                self.attempts[index].outcome = match seen.text("outcome") {
                    Some("ok") => AttemptOutcome::Ok,
                    Some("failed") => AttemptOutcome::Failed,
                    Some("refused") => AttemptOutcome::Refused,
                    _ => AttemptOutcome::TimedOut,
                };
            }
            "work-began" => {
                self.waits.extend(number("waited"));
                let Some(index) = known() else { return };
                self.attempts[index].work_began.get_or_insert(seen.at());
                self.positions[index].work_began.get_or_insert(seen.position());
            }
            _ => {}
        }
    }
}

/// Fills the log, and measures.
struct Collector(Rc<RefCell<Log>>);

impl Invariant for Collector {
    fn name(&self) -> &'static str {
        "requests"
    }

    fn observe(&mut self, seen: &dyn Observation) -> Result<(), Violation> {
        self.0.borrow_mut().observe(seen);
        Ok(())
    }

    fn figures(&self) -> Vec<(&'static str, u64)> {
        let log = self.0.borrow();
        let requests = log.attempts.iter().filter(|attempt| is_of_client(attempt)).count();
        let retries = log.attempts.iter().filter(|attempt| attempt.number > 1).count();
        let mut waits = log.waits.clone();
        waits.sort_unstable();
        let wait = |percent| waits.get(waits.len() * percent / 100).copied().unwrap_or(0);
        let mut figures = vec![
            // All tiers together, also for requests that failed.
            ("attempts-per-100-requests", 100 + (retries * 100 / requests.max(1)) as u64),
            ("queue-p50-ns", wait(50)),
            ("queue-p99-ns", wait(99)),
        ];
        for (class, outcome, name) in [
            (None, AttemptOutcome::Ok, "answered-percent"),
            (None, AttemptOutcome::Refused, "refused-percent"),
            (Some("critical"), AttemptOutcome::Ok, "critical-answered-percent"),
            (Some("normal"), AttemptOutcome::Ok, "normal-answered-percent"),
            (Some("batch"), AttemptOutcome::Ok, "batch-answered-percent"),
        ] {
            let is_of_class = |attempt: &&Attempt| class.is_none_or(|class| class == &*attempt.class);
            let asked = || log.attempts.iter().filter(|attempt| is_of_client(attempt)).filter(is_of_class);
            let ended = asked().filter(|attempt| attempt.outcome == outcome).count();
            figures.push((name, (ended * 100 / asked().count().max(1)) as u64));
        }
        figures
    }
}

/// A rule that is judged by all attempts of the run.
struct OfAttempts {
    rule: Rule,
    judge: Judge,
    log: Rc<RefCell<Log>>,
    /// The number of attempts.
    judged: u64,
    is_exercised: bool,
    evidence: Vec<usize>,
}

impl Invariant for OfAttempts {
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
        let judged = (self.judge)(&log);
        self.judged = if matches!(judged, Judged::Undecided) { 0 } else { log.attempts.len() as u64 };
        self.is_exercised = !matches!(judged, Judged::NotExercised);

        let Judged::Broken { sentence, evidence } = judged else { return Ok(()) };
        self.evidence = evidence;
        Err(Violation(sentence))
    }

    fn evidence(&self) -> Vec<usize> {
        self.evidence.clone()
    }

    fn is_exercised(&self) -> bool {
        self.is_exercised
    }
}
