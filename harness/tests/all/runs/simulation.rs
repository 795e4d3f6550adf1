//! Tests of the details that a plan can switch on: turmoil's network, split broadcasts, and twins that lie.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use shakedown::kv::Kv;
use shakedown::workloads::Workload;
use shakedown_built_in::pairings;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{FaultKind, Kill};
use shakedown_simulator::plan::{Network, Plan, Simulation};
use shakedown_simulator::search::Scenario;
use shakedown_workloads::{Check, Invocation};

use crate::defect_search::{names, on, serving};

fn run_with(pairing: &dyn Pairing, mut plan: Plan, change: impl Fn(&mut Simulation)) -> JudgedRun {
    let mut simulation = plan.simulation();
    change(&mut simulation);
    plan.set_simulation(simulation).expect("the parameters are an object");
    pairing.run(plan).expect("the plan is valid")
}

#[test]
#[ignore = "long"]
fn both_networks_give_the_same_run_of_every_system() {
    let mut systems = pairings();
    systems.dedup_by(|one, other| one.system().name == other.system().name);
    for pairing in systems {
        let system = pairing.system();
        let scenario = Scenario { stop_ms: 1_500, ..Scenario::new(&system.name, &system.modes[0].name) };
        for seed in 0..if pairing.has_open_load() { 1 } else { 4 } {
            let plan = pairing.draw(&scenario, seed).expect("the scenario is valid");
            let [direct, turmoil] = [Network::Direct, Network::Turmoil]
                .map(|network| run_with(&*pairing, plan.clone(), |simulation| simulation.network = network));
            assert!(direct.record.messages.sent > 100, "{}", plan.name);
            assert_eq!(direct.record.events_hash, turmoil.record.events_hash, "{}", plan.name);
        }
    }
}

/// The new leader of five nodes dies in the millisecond in which it first writes to the other four.
#[test]
fn a_crash_can_split_a_broadcast_at_any_point() {
    let pairing = serving("raft-kv", "kv");
    let scenario = Scenario {
        nodes: Some(5),
        clients: 1,
        stop_ms: 1_000,
        faults: Some(Vec::new()),
        ..Scenario::new("raft-kv", "log")
    };
    let unsent = |splits, seed| {
        let mut plan = pairing.draw(&scenario, seed).expect("the scenario is valid");
        plan.sync_ms = [0, 0];
        plan.faults = vec![on(0, ("elected", 1, None), 0, 200, FaultKind::Kill(Kill { nodes: names(&["there"]) }))];
        let record = run_with(&*pairing, plan, |simulation| simulation.splits_broadcasts = splits).record;
        assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
        record.applied_faults[0].effects.get("datagrams not sent").copied().unwrap_or(0)
    };
    let counts: BTreeSet<u64> = (0..30).map(|seed| unsent(true, seed)).collect();
    assert!(counts.is_superset(&BTreeSet::from([0, 1, 2, 3, 4])), "{counts:?}");
    assert_eq!(unsent(false, 0), 0);
}

#[test]
#[ignore = "long"]
fn seven_nodes_tolerate_two_liars() {
    let pairing = serving("bft-kv", "kv");
    let faults = Some(vec!["twin"]);
    let scenario = Scenario { nodes: Some(7), stop_ms: 2_000, faults, ..Scenario::new("bft-kv", "ordered") };
    let mut forgeries = 0;
    for seed in 0..4 {
        let plan = pairing.draw(&scenario, seed).expect("the scenario is valid");
        let record = run_with(&*pairing, plan, |simulation| simulation.twins_lie = true).record;
        let twins = record.applied_faults.iter().find(|fault| fault.kind == "twin").expect("it was requested");
        assert_eq!((twins.targets.len(), record.verdict), (2, VerdictWord::Valid), "{}", record.run);
        forgeries += record.reach["forgery-refused"];
    }
    assert!(forgeries > 0);
}

/// `Kv` with parameters that admit no other keys.
#[derive(Clone)]
struct Strict(Json);

impl Workload for Strict {
    type Planned = <Kv as Workload>::Planned;
    type Operation = <Kv as Workload>::Operation;
    type Value = <Kv as Workload>::Value;
    type Memory = <Kv as Workload>::Memory;

    fn name(&self) -> &'static str {
        // The name enters the seed.
        "kv"
    }

    fn parameters(&self) -> Json {
        self.0.clone()
    }

    fn with_parameters(&self, parameters: &Json) -> Result<Strict, String> {
        if *parameters == self.0 { Ok(self.clone()) } else { Err(format!("unknown parameters {parameters}")) }
    }

    fn plan(&self, _: u32, _: u32, _: usize, _: &mut impl rand::Rng) -> Vec<Self::Planned> {
        Vec::new()
    }

    fn probe(&self, _: u32, _: u32) -> Vec<Self::Planned> {
        Vec::new()
    }

    fn resolve(planned: &Self::Planned, memory: &Self::Memory) -> Self::Operation {
        Kv::resolve(planned, memory)
    }

    fn invocation(operation: &Self::Operation) -> Invocation {
        Kv::invocation(operation)
    }

    fn completion(operation: &Self::Operation, value: &Self::Value) -> shakedown_checkers::Value {
        Kv::completion(operation, value)
    }

    fn checks(&self) -> Vec<Check> {
        Kv::default().checks()
    }
}

#[test]
fn strict_parameters_do_not_weaken_the_simulation() {
    let pairing = serving("raft-kv", "kv");
    let scenario =
        Scenario { faults: Some(vec!["power-loss"]), operations: Some(1), ..Scenario::new("raft-kv", "log") };
    let usual: Vec<Simulation> = (0..8).map(|seed| pairing.draw(&scenario, seed).unwrap().simulation()).collect();
    assert!(
        usual.iter().any(|details| details.splits_broadcasts)
            && usual.iter().any(|details| details.keeps_unsynced_names)
    );

    for strict in [json!({"size": 3}), json!(3), json!([1, 2])].map(Strict) {
        for (seed, details) in (0..).zip(&usual) {
            let plan = scenario.plan(&strict, seed, pairing.system());
            assert_eq!(plan.simulation(), *details);
            assert!(strict.with_parameters(&plan.workload_parameters()).is_ok());
        }
    }
}
