//! Test helpers for all workloads: they generate plans and check small hand-written histories.

use std::collections::BTreeSet;

use rand::SeedableRng;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_checkers::history::{Event, EventType, HistoryBuilder, Process};
use shakedown_checkers::{Budget, Consistency, Fingerprint, History, Level, Question, Value, Verdict, check};

use crate::{Check, LAST_LOOK, Outcome, Workload};

/// Returns the operations of four clients, 300 each, with the first two probes of each client.
pub(crate) fn planned<W: Workload>(workload: &W) -> Vec<W::Planned> {
    let of = |client: u32| {
        let mut planned = workload.plan(client, 4, 300, &mut Xoshiro256PlusPlus::seed_from_u64(client.into()));
        assert_eq!(planned.len(), 300);
        planned.extend((0..2).flat_map(|attempt| workload.probe(client, attempt)));
        planned
    };
    (0..4).flat_map(of).collect()
}

/// Returns true if all items are distinct.
pub(crate) fn all_differ<T: Ord>(items: impl IntoIterator<Item = T>) -> bool {
    let mut seen = BTreeSet::new();
    items.into_iter().all(|item| seen.insert(item))
}

/// Checks that plans and parameters survive serialisation, and that the parameters of another workload are rejected.
pub(crate) fn round_trips_through_json<W: Workload>(workload: &W) {
    for planned in planned(workload) {
        let text = serde_json::to_string(&planned).unwrap();
        let back: W::Planned = serde_json::from_str(&text).unwrap();
        assert_eq!(serde_json::to_string(&back).unwrap(), text);
    }
    let parameters = workload.parameters();
    assert_eq!(workload.with_parameters(&parameters).map(|same| same.parameters()), Ok(parameters));
    assert!(workload.with_parameters(&serde_json::json!({"colour": 3})).is_err());
}

/// Returns the number of distinct final reads that some clients perform at five nodes.
pub(crate) fn distinct_final_reads<W: Workload>(workload: &W, clients: u32) -> usize {
    let nodes: Vec<String> = (1..=5).map(|n| format!("n{n}")).collect();
    let looks = (0..clients).flat_map(|client| workload.last_look(client, clients, &nodes));
    looks.map(|look| (look.at, serde_json::to_string(&look.operation).unwrap())).collect::<BTreeSet<_>>().len()
}

/// An operation with its process and its outcome.
pub(crate) type Ran<W> = (u32, <W as Workload>::Operation, Outcome<<W as Workload>::Value>);

/// Builds the history of operations that ran one after the other. The reads at its end are the reads of the final
/// state.
fn history<W: Workload>(ran: &[Ran<W>]) -> History {
    let is_read = |(_, operation, _): &Ran<W>| matches!(W::invocation(operation).function, "read" | "get");
    let last_look = ran.iter().rposition(|ran| !is_read(ran)).map_or(0, |last| last + 1);

    let mut builder = HistoryBuilder::new();
    for (at, one) in ran.iter().enumerate() {
        if at == last_look {
            builder.push(start_of_final_reads()).expect("no other event of the nemesis is pending");
        }
        for event in events::<W>(one, 1_000_000 * at as u64) {
            builder.push(event).expect("no process does two things at once");
        }
    }
    builder.finish()
}

fn start_of_final_reads() -> Event {
    Event {
        index: None,
        time: None,
        process: Process::Named("nemesis".to_owned()),
        event_type: EventType::Info,
        function: LAST_LOOK.to_owned(),
        key: None,
        value: Value::Nil,
        error: None,
    }
}

/// The invocation and the completion of an operation.
fn events<W: Workload>((process, operation, outcome): &Ran<W>, time: u64) -> [Event; 2] {
    let invocation = W::invocation(operation);
    let completion = match outcome {
        Outcome::Ok(value) => (EventType::Ok, W::completion(operation, value)),
        Outcome::Fail(_) => (EventType::Fail, invocation.value.clone()),
        Outcome::Info(_) => (EventType::Info, invocation.value.clone()),
    };

    [(EventType::Invoke, invocation.value.clone()), completion].map(|(event_type, value)| Event {
        index: None,
        time: Some(time),
        process: Process::Client(*process),
        event_type,
        function: invocation.function.to_owned(),
        key: invocation.key.clone(),
        value,
        error: None,
    })
}

/// The result of a workload's checks.
#[derive(Debug, Default)]
pub(crate) struct Judged {
    pub levels: Fingerprint,
    /// Each rule with the names of its anomalies; empty if it holds.
    pub rules: Vec<(&'static str, Vec<&'static str>)>,
}

impl Judged {
    pub(crate) fn new<W: Workload>(workload: &W, ran: &[Ran<W>]) -> Judged {
        let (history, budget) = (history::<W>(ran), Budget::default());
        let mut judged = Judged::default();
        for one in workload.checks() {
            match one {
                Check::Levels(subject) => {
                    let question = Question::new(subject, Consistency::Fingerprint);
                    let answer = check(&history, &question, &budget).expect("the checker knows the workload");
                    judged.levels.extend(answer.into_fingerprint());
                }
                Check::Claim { claim, judge, .. } => {
                    let verdict = judge(&history, &budget);
                    assert!(!matches!(verdict, Verdict::Unknown(_)), "{claim}: {verdict:?}");
                    let names = verdict.anomalies().iter().map(|anomaly| {
                        assert!(!anomaly.proof.is_empty() && !anomaly.sentence.is_empty());
                        assert!(anomaly.operations().iter().all(|id| id.row() < history.len()));
                        anomaly.name
                    });
                    judged.rules.push((claim.name(), names.collect()));
                }
            }
        }
        judged
    }

    /// Returns true if a level holds.
    pub(crate) fn holds(&self, level: Level) -> bool {
        self.levels.holds(level)
    }

    /// Returns the names of all anomalies.
    pub(crate) fn broken(&self) -> Vec<&'static str> {
        self.rules.iter().flat_map(|(_, names)| names).copied().collect()
    }
}
