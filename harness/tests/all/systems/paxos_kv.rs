//! Tests of paxos-kv under faults: both modes satisfy their claims, partial connectivity stops only one of them, and the
//! planted defects are found.

use std::collections::BTreeMap;
use std::ops::Range;

use shakedown_checkers::Outcome;
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{Bridge, FaultKind, HALVES, Kill, Loss, Partition, PowerLoss, Reconfigure};
use shakedown_simulator::plan::Fault;
use shakedown_simulator::search::Scenario;

use crate::defect_search::{Pinned, at, documented, find_pinned, names, on, run, serving};

const NAME: &str = "paxos-kv";

#[test]
#[ignore = "long"]
fn every_mode_satisfies_its_claims() {
    let mut reach: BTreeMap<String, u64> = BTreeMap::new();
    let kv = serving(NAME, "kv");
    for mode in &kv.system().modes {
        for record in run(&*kv, &Scenario::new(NAME, &mode.name), 0..10, false) {
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
            assert!(record.recovered);
            record.reach.into_iter().for_each(|(mark, times)| *reach.entry(mark).or_default() += times);
        }
    }
    for mark in
        ["elected", "leader-stepped-down", "majority-lost", "value-adopted", "members-changed", "snapshot-installed"]
    {
        assert!(reach[mark] > 0, "{mark} was never reached: {reach:?}");
    }
}

fn pinned(mode: &'static str, nodes: u32, faults: Vec<Fault>) -> Pinned {
    let scenario = Scenario { nodes: Some(nodes), clients: 12, stop_ms: 2_500, ..Scenario::new(NAME, mode) };
    Pinned { pairing: serving(NAME, "kv"), scenario, lost: None, faults }
}

/// Quorum-loss (Omni-Paxos §2), as in Cloudflare's outage of 2 November 2020: all nodes reach `n3`, and no other one.
fn star() -> Vec<Fault> {
    let bridge = |one: [&str; 2], other: [&str; 2]| {
        FaultKind::Bridge(Bridge { bridge: names(&["n3"]), sides: [names(&one), names(&other)] })
    };
    vec![at(0, 500, 1_900, bridge(["n1", "n2"], ["n4", "n5"])), at(1, 500, 1_900, bridge(["n1", "n4"], ["n2", "n5"]))]
}

/// The number of operations that were answered between two times.
fn served(judged: &JudgedRun, span: Range<u64>) -> usize {
    assert_eq!(judged.record.verdict, VerdictWord::Valid, "{}", judged.record.run);
    let is_served = |completed: Option<u64>| completed.is_some_and(|at| span.contains(&at));
    let operations = judged.execution.history.operations();
    operations.filter(|o| o.outcome() == Outcome::Ok && is_served(o.completed_at())).count()
}

#[test]
#[ignore = "long"]
fn with_partial_connectivity_only_quorum_connected_makes_progress() {
    // The nodes have 0.9 s to elect another leader.
    let served_late = |mode, seed| {
        let judged = pinned(mode, 5, star()).run(None, seed);
        let began = judged.record.applied_faults[0].began.expect("the fault began");
        served(&judged, began + 900_000_000..began + 1_800_000_000)
    };
    let seeds = || 0..5;
    assert!(seeds().all(|seed| served_late("quorum-connected", seed) > 100));
    // If `n3` leads from the beginning, nothing stops.
    assert!(seeds().filter(|seed| served_late("multi-paxos", *seed) == 0).count() >= 3);
    let documented = |name| served(&documented(name), 900_000_000..1_500_000_000);
    assert_eq!(documented("paxos-one-reaches-all"), 0);
    assert!(documented("paxos-one-reaches-all-connected") > 20);
}

fn kill(nodes: &[&str]) -> FaultKind {
    FaultKind::Kill(Kill { nodes: names(nodes) })
}

#[test]
#[ignore = "long"]
fn planted_defects_are_found_and_runs_without_them_pass() {
    let halves = Partition {
        sides: vec![
            [names(&["n1", "n2"]), names(&[HALVES[0]])].concat(),
            [names(&["n3", "n4"]), names(&[HALVES[1]])].concat(),
        ],
    };
    let kills = (0..5).map(|id| on(id, ("acknowledged", 150 + 400 * id, None), 0, 200, kill(&["leader"]))).collect();
    let mut lossy: Vec<Fault> = (1..5).map(|id| at(id, 400 * u64::from(id), 250, kill(&["leader"]))).collect();
    lossy.push(at(0, 100, 2_300, FaultKind::Loss(Loss { probability: 0.3 })));
    let power_loss = |event| {
        let lost = || FaultKind::PowerLoss(PowerLoss { nodes: names(&["n1", "n2", "n3"]) });
        (0..3).map(|id| on(id, (event, 1 + 5 * id, None), 0, 30, lost())).collect()
    };
    let rows = vec![
        ("read-ignores-accepted", pinned("multi-paxos", 3, kills)),
        ("half-is-quorum", pinned("multi-paxos", 4, vec![at(0, 500, 900, FaultKind::Partition(halves))])),
        ("last-report-wins", pinned("multi-paxos", 3, two_leaders_in_a_row())),
        ("skips-gaps", pinned("multi-paxos", 3, lossy)),
        ("promise-not-synced", pinned("multi-paxos", 3, power_loss("voted"))),
        ("vote-not-synced", pinned("multi-paxos", 3, power_loss("acknowledged"))),
        ("changes-members-early", pinned("multi-paxos", 5, minority_as_members())),
    ];
    find_pinned(rows, 12);
}

/// A leader that is cut off proposes values that only it accepts. The next leader chooses others for the same slots, and dies
/// before its follower has learned them. Then the follower asks the first leader.
fn two_leaders_in_a_row() -> Vec<Fault> {
    let isolated = Partition { sides: vec![names(&["leader", HALVES[0]])] };
    vec![at(0, 600, 500, FaultKind::Partition(isolated)), on(1, ("elected", 2, None), 90, 700, kill(&["leader"]))]
}

/// Two nodes that are cut off shall decide alone. They may only do so once a majority of all nodes has agreed.
fn minority_as_members() -> Vec<Fault> {
    let sides = vec![names(&["n1", "n2"]), names(&["n3", "n4", "n5"])];
    let members = FaultKind::Reconfigure(Reconfigure { members: names(&["n1", "n2"]) });
    vec![at(0, 600, 1_200, FaultKind::Partition(Partition { sides })), at(1, 650, 1_000, members)]
}

#[test]
fn a_deposed_leader_does_not_answer_a_read_from_the_slot_of_another() {
    let record = documented("read-under-frozen-clocks").record;
    assert_eq!(record.verdict, VerdictWord::Valid, "{:?}", record.anomalies.first());
}
