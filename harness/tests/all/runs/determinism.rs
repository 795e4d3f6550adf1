//! The same plan produces the same bytes.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use shakedown::Set;
use shakedown::kv::Kv;
use shakedown::requests::Requests;
use shakedown::system::{Client, Command, Failure, Invariant, Node, Properties, System};
use shakedown::workloads::{Invoke, Workload};
use shakedown_checkers::history::write_json_lines;
use shakedown_cli::built_in::pairings;
use shakedown_engine::catalogue::{JudgedRun, Pairing, plan_text};
use shakedown_results::VerdictWord;
use shakedown_results::store::directory::write_lines;
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::run::runner;
use shakedown_simulator::search::Scenario;
use shakedown_system::SystemWithModes;
use shakedown_systems::{
    BftKv, Clocks, LockService, MultiPrimary, PaxosKv, PrimaryReplica, QuorumCache, RaftKv, Sagas, ServiceTiers,
    TwoPhaseCommit,
};
use shakedown_workloads::{ListAppend, Registers, Saga};

fn scenario(pairing: &dyn Pairing, mode: &str) -> Scenario {
    Scenario { clients: 6, operations: Some(60), stop_ms: 5_000, ..Scenario::new(&pairing.system().name, mode) }
}

fn bytes(judged: &JudgedRun) -> [Vec<u8>; 3] {
    let [mut history, mut trace, mut spans] = [const { Vec::new() }; 3];
    write_json_lines(&judged.execution.history, &mut history).unwrap();
    write_lines(&judged.trace(), &mut trace).unwrap();
    write_lines(&judged.spans(), &mut spans).unwrap();
    [history, trace, spans]
}

#[test]
#[ignore = "long"]
fn the_same_plan_gives_the_same_history_and_trace() {
    let mut events = 0;
    // Each combination of mode and workload runs once, with its own seed.
    for (pairing, first) in pairings().iter().zip((0..).step_by(100)) {
        for (mode, seed) in pairing.system().modes.iter().zip(first..) {
            let plan = pairing.draw(&scenario(&**pairing, &mode.name), seed).unwrap();
            let (one, two) = (pairing.run(plan.clone()).unwrap(), pairing.run(plan).unwrap());
            events += one.execution.history.len();
            assert_eq!(one.record.events_hash, two.record.events_hash);
            assert_eq!(bytes(&one), bytes(&two));
        }
    }
    assert!(events > 20_000, "{events} events are few");
}

/// A system with a tokio runtime for each node.
struct Apart<S>(S);

impl<S: System> System for Apart<S> {
    type Client = S::Client;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        self.0.node(node)
    }

    fn client(&self, client: Client) -> Self::Client {
        self.0.client(client)
    }

    fn properties(&self) -> Properties {
        Properties { shares_runtime: false, ..self.0.properties() }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        self.0.message_kind(datagram)
    }

    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        self.0.operate(client, command)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        self.0.invariants()
    }
}

/// Runs the first modes with a runtime that all nodes share, and with one for each node.
fn compare_runtimes<F, W>(workload: &W)
where
    F: SystemWithModes,
    W: Workload,
    F::Client: Invoke<W>,
{
    let pairings = pairings();
    let info = pairings.iter().map(|pairing| pairing.system()).find(|info| info.name == F::NAME).unwrap();
    for (mode, seed) in F::MODES.iter().take(3).zip(0..) {
        let scenario = Scenario { stop_ms: 800, ..Scenario::new(F::NAME, mode.name) };
        let plan = scenario.plan(workload, seed, info);
        let workload = workload.with_parameters(&plan.workload.parameters).unwrap();
        let system = || F::new(mode.value, None);
        let together = runner::run(&plan, &workload, system()).unwrap();
        let apart = runner::run(&plan, &workload, Apart(system())).unwrap();
        assert!(together.history.len() > 10, "{} {}: {}", F::NAME, mode.name, together.history.len());
        assert_eq!(together.hash, apart.hash, "{} {} seed {seed}", F::NAME, mode.name);
    }
}

#[test]
#[ignore = "long"]
fn a_shared_runtime_changes_no_run() {
    compare_runtimes::<RaftKv, _>(&Kv::default());
    compare_runtimes::<PaxosKv, _>(&Kv::default());
    compare_runtimes::<BftKv, _>(&Kv::default());
    compare_runtimes::<PrimaryReplica, _>(&Kv::default());
    compare_runtimes::<MultiPrimary, _>(&Set);
    compare_runtimes::<QuorumCache, _>(&Registers::default());
    compare_runtimes::<TwoPhaseCommit, _>(&ListAppend::default());
    compare_runtimes::<Sagas, _>(&Saga::default());
    compare_runtimes::<ServiceTiers, _>(&Requests::default());
    compare_runtimes::<LockService, _>(&Set);
    compare_runtimes::<Clocks, _>(&Registers::default());
}

#[test]
#[ignore = "long"]
fn claims_hold_with_one_operation_or_none() {
    for pairing in pairings() {
        for mode in &pairing.system().modes {
            for operations in 0..2 {
                let faults = Some(Vec::new());
                let few =
                    Scenario { clients: 1, operations: Some(operations), faults, ..scenario(&*pairing, &mode.name) };
                let record = pairing.run(pairing.draw(&few, 1).unwrap()).unwrap().record;
                assert_ne!(record.verdict, VerdictWord::Invalid, "{}: {:?}", record.run, record.anomalies.first());
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn parallel_runs_do_not_affect_each_other() {
    let hash = |seed| {
        let pairing = &pairings()[0];
        let plan = pairing.draw(&scenario(&**pairing, "log"), seed).unwrap();
        pairing.run(plan).unwrap().record.events_hash
    };
    let alone: Vec<String> = (0..4).map(hash).collect();
    let together: Vec<String> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..4).map(|seed| scope.spawn(move || hash(seed))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    assert_eq!(alone, together);
}

#[test]
fn a_plan_read_from_json_gives_the_same_run() {
    let pairing = &pairings()[0];
    let scenario = scenario(&**pairing, "read-index");
    let drawn = pairing.draw(&scenario, 5).unwrap();
    let text = plan_text(&drawn);
    let read: Plan = serde_json::from_str(&text).unwrap();
    assert_eq!(plan_text(&read), text);
    assert_eq!(pairing.run(read).unwrap().record.events_hash, pairing.run(drawn).unwrap().record.events_hash);
}

#[test]
#[ignore = "long"]
fn removing_operations_does_not_change_the_faults() {
    let pairing = &pairings()[0];
    let scenario = scenario(&**pairing, "log");
    let mut compared = 0;
    for seed in 0..24 {
        let plan = pairing.draw(&scenario, seed).unwrap();
        let mut shorter = plan.clone();
        shorter.clients[2].operations.truncate(3);
        // Faults that are triggered by an event, or aimed at a role, may now start at another time.
        let is_certain = |fault: &&Fault| {
            let names_nodes = fault.fault.groups().iter().all(|group| group.iter().all(|at| plan.nodes.contains(at)));
            matches!(fault.begins, Onset::At { at_ms: ..1_000 }) && names_nodes
        };
        let at: Vec<u32> = plan.faults.iter().filter(is_certain).map(|fault| fault.id).collect();
        let (whole, shorter) = (pairing.run(plan).unwrap(), pairing.run(shorter).unwrap());
        let begins = |judged: &JudgedRun| -> Vec<_> {
            let records = judged.record.applied_faults.iter().filter(|f| at.contains(&f.id));
            records.map(|f| (f.id, f.kind.clone(), f.began)).collect()
        };
        assert_eq!(begins(&whole), begins(&shorter), "seed {seed}");
        assert_ne!(whole.record.events_hash, shorter.record.events_hash);
        compared += at.len();
    }
    assert!(compared > 3, "{compared} faults were compared");
}
