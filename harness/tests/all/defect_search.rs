//! Helpers for the tests of built-in systems: searches for planted defects, and plans with chosen faults.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::AtomicBool;

use shakedown_cli::built_in::pairings;
use shakedown_engine::campaign::{self, Campaign, Job};
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::faults::{FaultKind, Kind};
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::search::{Rollout, Scenario};

/// Returns a built-in system with one of its workloads.
pub fn serving(system: &str, workload: &str) -> Box<dyn Pairing> {
    let mut all = pairings().into_iter();
    all.find(|pairing| pairing.system().name == system && pairing.workload() == workload).expect("the name is known")
}

/// Counts the calls of a function that began and succeeded within a span of milliseconds.
pub fn served(run: &JudgedRun, function: &str, span_ms: Range<u64>) -> usize {
    let is_within = |time: Option<u64>| time.is_some_and(|ns| span_ms.contains(&(ns / 1_000_000)));
    let calls = run.execution.history.operations().filter(|call| call.function() == function);
    let timely = calls.filter(|call| is_within(call.invoked_at()) && is_within(call.completed_at()));
    timely.filter(|call| call.outcome() == shakedown_checkers::Outcome::Ok).count()
}

/// Runs several seeds on two threads, optionally until the first failure.
pub fn run(pairing: &dyn Pairing, scenario: &Scenario, seeds: Range<u64>, until_first: bool) -> Vec<RunRecord> {
    let jobs: Vec<Job<'_>> = seeds.map(|seed| Job { pairing, scenario, seed, keep: false, is_probed: false }).collect();
    let campaign = Campaign {
        reduces_failures: false,
        out: None,
        threads: 2,
        verify_determinism: false,
        stop_after: until_first.then_some(1),
        replay: &campaign::replay,
        interrupted: &AtomicBool::new(false),
    };
    campaign.run(&jobs, |_, _| {})
}

/// Runs each mode under all its faults, with one workload after another, until each claim has held in a run in which a
/// fault took effect. Every run must pass.
pub fn assert_claims_hold(system: &str, workloads: &[&str], seeds: Range<u64>) {
    let all: Vec<_> = pairings().into_iter().filter(|pairing| pairing.system().name == system).collect();
    let modes = all.iter().flat_map(|pairing| &pairing.system().modes);
    let mut unjudged: BTreeSet<(&str, &str)> =
        modes.flat_map(|mode| mode.claims.iter().map(|claim| (mode.name.as_str(), claim.name()))).collect();

    for workload in workloads {
        let pairing = serving(system, workload);
        for mode in &pairing.system().modes {
            if unjudged.iter().all(|(name, _)| *name != mode.name) {
                continue;
            }

            let scenario = Scenario { stop_ms: 2_500, ..Scenario::new(system, &mode.name) };
            for record in run(&*pairing, &scenario, seeds.clone(), false) {
                assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
                unjudged.retain(|(name, claim)| *name != mode.name || !held_under_faults(&record, claim));
            }
        }
    }
    assert!(unjudged.is_empty(), "never judged: {unjudged:?}");
}

fn held_under_faults(record: &RunRecord, claim: &str) -> bool {
    record.applied_faults.iter().any(|fault| fault.was_felt())
        && record.claims.iter().any(|judged| judged.claim == claim && judged.verdict == VerdictWord::Valid)
}

/// A planted defect with the faults that it needs, the guarantee that it breaks, and the seeds that must find it.
pub struct Planted {
    pub defect: &'static str,
    pub mode: &'static str,
    pub workload: &'static str,
    pub faults: Vec<&'static str>,
    pub nodes: Option<u32>,
    pub breaks: &'static str,
    pub seeds: Range<u64>,
}

/// All faults that a mode supports.
pub const ALL: &[&str] = &["all"];

/// Searches for each defect. The seed that finds it must pass without the defect.
pub fn find_all(system: &str, rows: Vec<Planted>) {
    let mut missing = Vec::new();
    for Planted { defect, mode, workload, faults, nodes, breaks, seeds } in rows {
        let pairing = serving(system, workload);
        // In the order of the command line, so that the same seeds produce the same plans there.
        let listed = Kind::ALL.iter().map(|kind| kind.name()).filter(|name| faults.contains(name)).collect();
        let mut scenario = Scenario {
            defect: Some(defect.to_owned()),
            faults: (faults != ALL).then_some(listed),
            nodes,
            stop_ms: 2_500,
            ..Scenario::new(system, mode)
        }
        .with_rollout(Rollout::needed_for(defect, pairing.system()));
        let Some(found) = first_breaking(&*pairing, &scenario, seeds, breaks) else {
            missing.push(defect);
            continue;
        };
        eprintln!("{defect} is found at seed {}", found.seed);
        scenario.defect = None;
        let without_defect = run(&*pairing, &scenario, found.seed..found.seed + 1, false);
        assert_eq!(without_defect[0].verdict, VerdictWord::Valid, "without {defect} at seed {}", found.seed);
    }
    assert!(missing.is_empty(), "not found: {missing:?}");
}

/// The first run that breaks this guarantee. Earlier runs may break others.
fn first_breaking(
    pairing: &dyn Pairing,
    scenario: &Scenario,
    mut seeds: Range<u64>,
    breaks: &str,
) -> Option<RunRecord> {
    loop {
        let mut records = run(pairing, scenario, seeds.clone(), true).into_iter();
        let failing = records.find(|record| record.verdict == VerdictWord::Invalid)?;
        if failing.anomalies.iter().any(|anomaly| anomaly.breaks == breaks) {
            return Some(failing);
        }
        seeds.start = failing.seed + 1;
    }
}

/// A plan with exactly these faults, to be run with several seeds.
pub struct Pinned {
    pub pairing: Box<dyn Pairing>,
    /// Its own faults are ignored.
    pub scenario: Scenario,
    /// A node that never comes back.
    pub lost: Option<&'static str>,
    pub faults: Vec<Fault>,
}

impl Pinned {
    pub fn run(&self, defect: Option<&str>, seed: u64) -> JudgedRun {
        let scenario =
            Scenario { defect: defect.map(str::to_owned), faults: Some(Vec::new()), ..self.scenario.clone() };
        let mut plan = self.pairing.draw(&scenario, seed).expect("the plan is valid");
        plan.faults.clone_from(&self.faults);
        plan.healed.retain(|node| Some(node.as_str()) != self.lost);
        self.pairing.run(plan).expect("the plan is valid")
    }

    pub fn verdict(&self, defect: Option<&str>, seed: u64) -> VerdictWord {
        self.run(defect, seed).record.verdict
    }
}

/// Runs a plan that the documentation tells users to replay.
pub fn documented(name: &str) -> JudgedRun {
    let plans = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/docs/plans");
    let plan = Plan::read(&plans.join(name).with_extension("json")).expect("the plan can be read");
    assert!(!plan.is_edited(), "{name} has another hash: {}", plan.content_hash());
    serving(&plan.system.name, &plan.workload.name).run(plan).expect("the plan is valid")
}

/// The documented plan of a defect must break this guarantee, and must pass without the defect.
pub fn find_documented(defect: &str, breaks: &str) {
    let JudgedRun { plan, record, .. } = documented(defect);
    let is_found = record.anomalies.iter().any(|anomaly| anomaly.claimed && anomaly.breaks == breaks);
    assert!(is_found && record.reach["defect-bit"] > 0, "{defect} is not found: {:?}", record.anomalies.first());

    let pairing = serving(&plan.system.name, &plan.workload.name);
    let record = pairing.run(plan.without_defect()).expect("the plan is valid").record;
    assert_eq!(record.verdict, VerdictWord::Valid, "without {defect}: {:?}", record.anomalies.first());
}

/// Searches for each defect with its plan. The seed that finds it must pass without the defect.
pub fn find_pinned(rows: Vec<(&'static str, Pinned)>, within: u64) {
    let mut missing = Vec::new();
    for (defect, pinned) in rows {
        let found = (0..within).find(|seed| pinned.verdict(Some(defect), *seed) == VerdictWord::Invalid);
        eprintln!("{defect} is found at seed {found:?}");
        match found {
            Some(seed) => {
                assert_eq!(pinned.verdict(None, seed), VerdictWord::Valid, "without {defect} at seed {seed}");
            }
            None => missing.push(defect),
        }
    }
    assert!(missing.is_empty(), "not found in {within} seeds: {missing:?}");
}

/// Returns a fault that begins at a fixed time.
pub fn at(id: u32, at_ms: u64, lasts_ms: u64, fault: FaultKind) -> Fault {
    Fault { id, seed: 1, begins: Onset::At { at_ms }, lasts_ms, fault }
}

/// Returns a fault that is triggered by an event, of any node or of a given one.
pub fn on(
    id: u32,
    (event, nth, node): (&str, u32, Option<&str>),
    plus_ms: u64,
    lasts_ms: u64,
    fault: FaultKind,
) -> Fault {
    let begins = Onset::On { on: event.to_owned(), node: node.map(str::to_owned), nth, plus_ms };
    Fault { begins, ..at(id, 0, lasts_ms, fault) }
}

/// Returns the names of nodes or roles.
pub fn names(nodes: &[&str]) -> Vec<String> {
    nodes.iter().map(|node| (*node).to_owned()).collect()
}
