//! The healing ends every effect of every fault, and then the operator's commands must succeed.

use serde_json::json;
use shakedown::prelude::*;
use shakedown_engine::catalogue::{JudgedRun, Pairing, pair_of};
use shakedown_results::VerdictWord;
use shakedown_results::terminal::what_failed;
use shakedown_simulator::faults::{FaultKind, Remove, Transfer};
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::search::Scenario;
use shakedown_system::SystemWithModes;
use shakedown_systems::stores::raft_kv::{RaftKv, RaftKvClient, Reads, Settings};

use super::{fault, kinds, quiet, raft_kv, run};
use crate::defect_search::serving;
use crate::examples::tcp_store::TcpStore;
use crate::user_systems::files::{FileStore, Saves};

const MILLISECOND: u64 = 1_000_000;
/// Far more than a system has to recover in.
const LONG_MS: u64 = 50_000;

fn at(at_ms: u64, lasts_ms: u64, fault: FaultKind) -> Fault {
    Fault { id: 0, seed: 0, begins: Onset::At { at_ms }, lasts_ms, fault }
}

/// A plan as it is drawn with network faults.
fn ending_delays(mut plan: Plan) -> Plan {
    plan.ending.ends_delays = true;
    plan
}

fn with_long_delays(fault: Fault) -> Fault {
    let mut fields = serde_json::to_value(&fault.fault).expect("a fault has a JSON form");
    for name in ["by_ms", "at_most_ms"] {
        if let Some(delay) = fields.get_mut(name) {
            *delay = json!(LONG_MS);
        }
    }
    Fault { fault: serde_json::from_value(fields).expect("the delay is allowed"), ..fault }
}

#[track_caller]
fn assert_healed(judged: &JudgedRun, kind: &str) {
    let JudgedRun { record, execution, .. } = judged;
    assert_eq!(record.verdict, VerdictWord::Valid, "{kind}: {:?}", record.anomalies.first());

    let healed_ms = record.phases.healed / MILLISECOND;
    assert!(record.phases.ended / MILLISECOND < healed_ms + 3_000, "{kind}: {:?}", record.phases);

    for passage in &execution.passages {
        let is_late = passage.arrived > Some(passage.sent.max(healed_ms) + 10);
        assert!(!is_late, "{kind}: {passage:?}");
    }
    for sync in execution.spans.iter().filter(|span| span.name == "sync") {
        let is_slow = sync.ended > Some(sync.began.max(record.phases.healed) + 10 * MILLISECOND);
        assert!(!is_slow, "{kind}: {sync:?}");
    }
}

#[test]
fn no_effect_of_any_fault_outlives_the_healing() {
    // In this mode, the final reads wait for every node and every message.
    let raft_kv = raft_kv();
    let plan = ending_delays(quiet(&*raft_kv, "follower-local", 3));

    for kind in kinds().into_iter().chain(["wipe", "rot", "misread", "lost-entry"]) {
        let lasting = with_long_delays(fault(0, kind, &plan.nodes, &["leader"], 500, LONG_MS));
        assert_healed(&run(&*raft_kv, plan.clone(), vec![lasting]), kind);
    }
}

#[test]
fn a_stream_continues_at_the_healing() {
    let store = pair_of(TcpStore { syncs: true }, &[Level::Linearizable.into()], Kv::default());
    let plan = ending_delays(quiet(&*store, "only", 1));

    for kind in ["slow-link", "stall", "reset"] {
        let lasting = with_long_delays(fault(0, kind, &plan.nodes, &[], 100, LONG_MS));
        assert_healed(&run(&*store, plan.clone(), vec![lasting]), kind);
    }
}

#[test]
fn a_thread_that_waits_for_a_sync_continues_at_the_healing() {
    let store = pair_of(FileStore(Saves::ByRename), &[Level::Linearizable.into()], Kv::default());
    let plan = quiet(&*store, "only", 1);

    let slow = with_long_delays(fault(0, "slow-sync", &plan.nodes, &[], 100, LONG_MS));
    assert_healed(&run(&*store, plan, vec![slow]), "slow-sync");
}

#[test]
fn a_drawn_plan_with_delays_ends_them() {
    let scenario = Scenario { faults: Some(vec!["delay"]), ..Scenario::new("raft-kv", "log") };
    let plan = raft_kv().draw(&scenario, 0).unwrap();
    assert!(plan.ending.ends_delays);
}

/// raft-kv with an operator that never carries out one command.
#[derive(Clone)]
struct Refusing(RaftKv, &'static str);

impl System for Refusing {
    type Client = RaftKvClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        self.0.node(node)
    }

    fn client(&self, client: Client) -> RaftKvClient {
        self.0.client(client)
    }

    fn properties(&self) -> Properties {
        self.0.properties()
    }

    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        let Refusing(system, refused) = *self;
        async move { if command.name == refused { Err("not now".into()) } else { system.operate(client, command).await } }
    }
}

fn refusing(command: &'static str) -> Box<dyn Pairing> {
    let system = <RaftKv as SystemWithModes>::new(Settings::reading(Reads::Log), None);
    pair_of(Refusing(system, command), &[Level::Linearizable.into()], Kv::default())
}

#[test]
fn a_command_that_keeps_failing_after_the_healing_fails_the_run() {
    let remove = FaultKind::Remove(Remove { nodes: vec!["n2".to_owned()] });
    let transfer = FaultKind::Transfer(Transfer { node: "n2".to_owned() });

    for (command, fault) in
        [("remove", at(500, 200, remove.clone())), ("add", at(500, 200, remove)), ("transfer", at(500, 0, transfer))]
    {
        let pairing = refusing(command);
        let record = run(&*pairing, quiet(&*pairing, "only", 3), vec![fault]).record;

        let anomaly = record.anomalies.first().unwrap_or_else(|| panic!("{command} passes"));
        assert_eq!((record.verdict, &*anomaly.name), (VerdictWord::Invalid, "stuck-administration"));
        assert!(anomaly.sentence.contains(&format!("`{command} n2`")), "{}", anomaly.sentence);
        assert!(anomaly.sentence.contains("the last error was: not now"), "{}", anomaly.sentence);
    }
}

#[test]
fn a_failure_under_an_excluded_fault_says_so() {
    let pairing = serving("two-phase-commit", "write-skew");
    let scenario = Scenario { faults: Some(vec!["loss"]), ..Scenario::new("two-phase-commit", "three-phase") };
    let mut record = pairing.run(pairing.draw(&scenario, 93_448).unwrap()).unwrap().record;
    assert!(what_failed(&record).ends_with("(under loss, which the mode excludes)"), "{}", what_failed(&record));

    record.marks.excluded.clear();
    assert!(what_failed(&record).ends_with("breaks atomic-commitment"));
}
