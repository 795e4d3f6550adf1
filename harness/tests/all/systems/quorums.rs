//! Tests of the modes of quorum-cache that are named by their numbers, such as `n5-r2-w4`.

use shakedown_cli::built_in::{pairings, pairings_with};
use shakedown_engine::catalogue::Pairing;
use shakedown_results::VerdictWord;
use shakedown_simulator::faults::{FaultKind, Kill};
use shakedown_simulator::search::Scenario;

use crate::defect_search::{Pinned, at, names, run, served};

const NAME: &str = "quorum-cache";

fn pairing(mode: &str) -> Box<dyn Pairing> {
    pairings_with(&[mode])
        .expect("the name is valid")
        .into_iter()
        .find(|pairing| pairing.system().mode(mode).is_some())
        .expect("the mode has a pairing")
}

#[test]
fn each_new_name_adds_one_pairing_beside_those_of_its_system() {
    let all = pairings_with(&["n5-r2-w4", "lease", "abd", "abd-n5", "n5-r2-w4"]).unwrap();
    assert_eq!(all.len(), pairings().len() + 2);
    let mut systems: Vec<&str> = all.iter().map(|pairing| pairing.system().name.as_str()).collect();
    systems.dedup();
    assert_eq!(systems.iter().filter(|system| **system == NAME).count(), 1);
    let error = pairings_with(&["n3-r4-w1"]).err().unwrap();
    assert_eq!(error.to_string(), "mode n3-r4-w1: R must be from 1 to N, which is 3; try n3-r3-w1");
}

#[test]
#[ignore = "long"]
fn the_claims_that_follow_from_the_numbers_hold() {
    for mode in ["n5-r2-w4", "n5-r3-w3", "n5-r2-w2", "n2-r1-w2", "n1-r1-w1", "abd-n4", "abd-n5"] {
        let scenario = Scenario { stop_ms: 2_500, ..Scenario::new(NAME, mode) };
        for record in run(&*pairing(mode), &scenario, 0..3, false) {
            assert_eq!(record.verdict, VerdictWord::Valid, "{} {:?}", record.run, record.anomalies.first());
        }
    }
}

#[test]
#[ignore = "long"]
fn r_and_w_decide_what_survives_dead_nodes() {
    for (mode, reads, writes) in [("n5-r2-w4", 2, 4), ("n5-r5-w1", 5, 1), ("abd-n5", 3, 3)] {
        for dead in 1..=3 {
            let kill = FaultKind::Kill(Kill { nodes: names(&["n1", "n2", "n3"][..dead]) });
            // With many clients, some begin a write at a live node while others still wait for reads.
            let scenario = Scenario { stop_ms: 3_000, clients: 30, ..Scenario::new(NAME, mode) };
            let pinned = Pinned { pairing: pairing(mode), scenario, lost: None, faults: vec![at(0, 200, 2_700, kill)] };
            let run = pinned.run(None, 0);
            let works = ["read", "write"].map(|function| served(&run, function, 250..2_900) > 0);
            assert_eq!(works, [reads <= 5 - dead, writes <= 5 - dead], "{mode} with {dead} dead");
        }
    }
}
