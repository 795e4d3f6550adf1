//! Survival comes before any ranking, and the choices that decide it can be compared.

use super::equal_terms::output;
use super::{availability, situation, study};

const TWO_SITES: &str = "--regions a=3,b=2 --rtt a-b=10ms --seeds 2";

#[test]
fn no_mode_is_best_in_a_failure_that_none_survives() {
    let answer = output(&format!("raft-kv/lease quorum-cache/abd-n5 {TWO_SITES} --lose region:a --need linearizable"));

    assert!(answer.starts_with("No mode survives the loss of a"), "{answer}");
    assert!(answer.contains("endless") && !answer.contains("Best"), "{answer}");
}

#[test]
fn five_nodes_survive_the_loss_of_two_even_if_they_answer_late() {
    let answer = output("raft-kv/log --lose nodes:2,nodes:3 --deadline 5ms --seeds 2");
    assert!(answer.starts_with("No mode survives the loss of 3 nodes"), "{answer}");
}

#[test]
fn local_quorums_serve_both_sides_of_a_partition_with_stale_reads() {
    let study = study(&format!("quorum-cache/local-quorum-n5 {TWO_SITES} --lose partition"));
    let partition = situation(&study.modes[0], "partition:b");

    assert!(partition.sides.iter().all(|side| availability(side.writes) == 1.0));
    assert!(partition.stale_reads.unwrap().least > 0.0);
}

#[test]
fn the_region_of_the_leader_can_be_swept() {
    let answer = output(&format!("raft-kv/lease {TWO_SITES} --lose none --reads 0% --sync 1ms --sweep leader=b,a"));
    let words: Vec<&str> = answer.split_whitespace().collect();

    // The client's round trip is 6 ms on average. Only a has a majority of its own.
    assert!(words.join(" ").contains("latency, ms b a lease 17 9"), "{answer}");
}

#[test]
fn an_even_split_has_no_majority() {
    let answer = output("raft-kv/log --regions a=2,b=2 --rtt a-b=10ms --seeds 1 --time 500ms --lose partition:b");
    assert!(answer.contains("b's half") && !answer.contains("majority"), "{answer}");
}

#[test]
fn a_sweep_names_each_value_at_which_an_outage_does_not_end() {
    let answer = output("raft-kv/log --sweep nodes=1,2,3 --lose node --seeds 1 --time 500ms --lose-for 1s");
    let words = Vec::from_iter(answer.split_whitespace()).join(" ");

    assert!(answer.starts_with("At --nodes 1 and 2: No mode survives the loss of a node"), "{answer}");
    assert!(words.contains("log endless endless 0."), "{answer}");
}

#[test]
fn a_sweep_names_the_values_at_which_survival_was_not_judged() {
    let answer = output("raft-kv/log --nodes 2 --sweep rate=100,600 --lose node --seeds 1 --time 500ms --lose-for 1s");

    assert!(answer.contains("At --rate 100: Too few requests to judge survival"), "{answer}");
    assert!(answer.contains("endless"), "{answer}");
}

#[test]
fn a_row_names_the_copies_that_a_fatal_failure_takes() {
    let places = "--regions a=2,b=2,c=1 --rtt a-b=6ms,a-c=6ms,b-c=6ms --leader a --witness c";
    let cases = [
        (
            format!("primary-replica/quorum-epoch {places} --lose region:a"),
            "a: 2 of 4 copies are left; the witness has none",
        ),
        (
            format!("primary-replica/sync {places} --lose partition:b"),
            "b: 2 of 4 copies are cut off; the witness has none",
        ),
        (format!("primary-replica/async {places} --lose region:c"), "c: 4 of 4 copies are left; the witness is down"),
        ("quorum-cache/abd-n5 --lose nodes:3".to_owned(), "3 nodes: 2 of 5 copies are left"),
        ("raft-kv/log --nodes 3 --lose nodes:2".to_owned(), "2 nodes: 1 of 3 copies is left"),
    ];

    for (question, expected) in cases {
        let answer = output(&format!("{question} --seeds 1 --time 200ms"));
        assert!(answer.contains(expected), "{question}: {answer}");
    }
}

#[test]
fn an_outage_is_endless_although_a_lease_served_first_and_other_plans_recover() {
    let answer = output("primary-replica/async --nodes 3 --lose leader,node --seeds 3 --time 200ms");

    assert!(answer.contains("longest outage: 0 s, or endless with a node down"), "{answer}");
    let row = "writes stop after the loss of a node in 1 of 3 plans: 2 of 2 copies are left; the witness is down";
    assert!(answer.contains(row), "{answer}");
}

#[test]
fn a_majority_beside_a_witness_needs_four_nodes() {
    let has_note = |question: &str| {
        let study = study(&format!("primary-replica/{question} --lose none --seeds 1 --time 200ms"));
        study.scenario.notes.iter().any(|note| note.contains("needs four nodes"))
    };

    assert!(has_note("quorum-epoch --nodes 3"));
    assert!(!has_note("quorum-epoch --nodes 4") && !has_note("sync --nodes 3"));
}

#[test]
fn an_outage_within_the_deadline_is_a_dip_in_the_served_requests() {
    for lasts in ["2s", "10s"] {
        let study = study(&format!("raft-kv/log --nodes 3 --lose leader --lose-for {lasts} --seeds 1 --time 200ms"));
        let failure = situation(&study.modes[0], "leader");
        assert_eq!(availability(failure.all.writes), 1.0);

        let rates = failure.course.intervals.iter().map(|interval| interval.writes_per_second);
        assert!(rates.fold(f64::MAX, f64::min) < 25.0, "a quarter of the usual rate: {:?}", failure.course);
    }
}
