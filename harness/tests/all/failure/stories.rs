//! Tests of what a page tells beyond its rows: causes with their control, the true order, and the states of the nodes.

use std::collections::HashSet;

use shakedown::capture;
use shakedown::faults::{FaultKind, Upgrade};
use shakedown::scenario::Scenario;
use shakedown_results::explain::explanation::Timings;

use super::experiments::{investigated, plan_of};
use crate::defect_search::{at, serving};

#[test]
fn no_fault_is_blamed_if_other_latencies_pass_too() {
    let (pairing, plan) = plan_of("ack-before-sync");
    let (run, mut explanation) = investigated(&*pairing, plan, 1);

    for (failed, is_blamed) in [(3, true), (2, false)] {
        explanation.timings = Some(Timings { failed, tried: 10 });
        let why = explanation.sentence(&run.record);
        assert_eq!(why.contains("passes without"), is_blamed, "{why}");
    }
}

#[test]
fn the_main_systems_show_their_states_and_read_messages_after_their_sending() {
    let shown = [
        ("read-without-quorum", "log", "(term 2)"),
        ("ack-before-sync", "journal", "not synced"),
        ("no-write-back", "versions", "key "),
        ("abort-after-yes", "shard", "voted yes"),
        ("abort-after-yes", "locks", "held by"),
        ("abort-after-yes", "coordinates", "collecting votes"),
    ];
    for (defect, field, words) in shown {
        let (pairing, plan) = plan_of(defect);
        let (_, traffic) = capture::run(&*pairing, plan).expect("the plan is valid");

        let mut fields = traffic.states.iter().flat_map(|change| &change.fields);
        assert!(fields.any(|(name, value)| name == field && value.contains(words)), "{defect}: {field}");

        let read: Vec<_> = traffic.messages.iter().filter_map(|message| Some((message, message.read?))).collect();
        assert!(2 * read.len() > traffic.messages.len(), "{defect}");
        for (message, read) in read {
            assert!(
                message.order.is_some_and(|sent| sent < read.order) && message.arrived <= Some(read.at),
                "{message:?}"
            );
        }
    }
}

#[test]
fn the_opening_of_a_session_is_not_the_answer_to_an_operation() {
    let (pairing, plan) = plan_of("read-without-quorum");
    let trace = pairing.run(plan).expect("the plan is valid").trace();

    let mut answered = HashSet::new();
    for line in trace.iter().filter(|line| line.event == "answered") {
        assert!(answered.insert(line.fields["operation"].as_u64()), "{line:?}");
    }
    assert!(!answered.is_empty());
}

#[test]
fn an_entry_that_is_held_back_is_not_reported_as_applied() {
    let (pairing, plan) = plan_of("applies-out-of-order");
    let anomalies = pairing.run(plan).expect("the plan is valid").record.anomalies;

    assert!(anomalies.iter().any(|anomaly| anomaly.sentence.contains("directly after index")), "{anomalies:?}");
}

#[test]
fn an_upgrade_of_all_nodes_at_once_mixes_no_versions() {
    let pairing = serving("raft-kv", "kv");
    let scenario = Scenario { defect: Some("check-behind-no-flag".to_owned()), ..Scenario::new("raft-kv", "log") };
    let mut plan = pairing.draw(&scenario, 0).expect("the plan is valid");

    for (upgraded, is_mixed) in [(1, true), (plan.nodes.len(), false)] {
        plan.faults = vec![at(0, 1, 2, FaultKind::Upgrade(Upgrade { nodes: plan.nodes[..upgraded].to_vec() }))];
        let record = pairing.run(plan.clone()).expect("the plan is valid").record;
        assert!(record.anomalies.iter().any(|anomaly| anomaly.name == "panic"));
        assert_eq!(record.mixed_versions.is_some(), is_mixed);
    }
}
