//! Tests of what a page tells beyond its rows: causes with their control, the true order, and the states of the nodes.

use std::collections::HashSet;

use serde_json::json;
use shakedown_engine::failure::capture;
use shakedown_results::explain::diagram::Diagram;
use shakedown_results::explain::explanation::Timings;
use shakedown_results::record::step::Input;
use shakedown_simulator::faults::{FaultKind, Upgrade};
use shakedown_simulator::search::Scenario;

use super::experiments::{investigated, plan_of};
use crate::defect_search::{at, serving};

#[test]
fn no_fault_is_blamed_if_other_latencies_pass_too() {
    let (pairing, plan) = plan_of("ack-before-sync");
    let (run, mut explanation) = investigated(&*pairing, plan, 1);

    for (failed, is_blamed) in [(3, true), (2, false)] {
        explanation.timings = Some(Timings { failed, tried: 10 });
        let why = explanation.sentence(&run.record);
        assert_eq!(why.contains("no harm without"), is_blamed, "{why}");
    }
}

#[test]
fn steps_show_their_changes_and_have_the_senders_of_their_messages_as_causes() {
    let shown = [
        ("read-without-quorum", "log", "term=2"),
        ("no-write-back", "data", "value="),
        ("abort-after-yes", "shard", "prepared"),
        ("fence-lies", "fencing_device", "would fail"),
        ("last-report-wins", "votes", "ballot="),
        ("compensates-empty", "sagas", "turned-back"),
    ];
    for (defect, field, words) in shown {
        let (pairing, plan) = plan_of(defect);
        let (run, traffic) = capture::run(&*pairing, plan.clone()).expect("the plan is valid");
        assert_eq!(run.record.events_hash, pairing.run(plan).expect("the plan is valid").record.events_hash);

        let changes = traffic.steps.iter().flat_map(|step| &step.changes).filter(|change| change.field == field);
        assert!(changes.flat_map(|change| &change.after).any(|value| value.contains(words)), "{defect}: {field}");

        for step in &traffic.steps {
            let Some(input) = traffic.input(step).filter(|input| input.from != "clients") else { continue };
            assert_eq!([&input.from, &input.to], [&traffic.steps[step.causes[0]].node, &step.node]);
        }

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
fn a_buffered_message_has_the_step_and_the_line_that_decided_it() {
    let (pairing, plan) = plan_of("resolver-leaves-no-mark");
    let story = investigated(&*pairing, plan, 1).1.diagram.expect("the run fails").lines().join("\n");

    let (_, answer) = story.rsplit_once("InquirePeer id=#").expect(&story);
    assert!(answer.contains("doubt.rs:") && answer.contains("Decided abort id=#"), "{story}");
}

#[test]
fn records_and_replies_belong_to_the_steps_and_operations_that_caused_them() {
    for defect in [
        "vote-not-persisted",
        "answers-counted-by-name",
        "bound-missing",
        "fence-lies",
        "compensates-empty",
        "no-write-back",
        "abort-after-yes",
        "delta-replayed",
    ] {
        let (pairing, plan) = plan_of(defect);
        let (_, traffic) = capture::run(&*pairing, plan).expect("the plan is valid");

        for step in &traffic.steps {
            assert_ne!(step.input, Input::UnknownMessage, "{defect}");
            let is_passive = step.sources.is_empty() && matches!(step.input, Input::Sync | Input::Batch);
            assert!(!is_passive || step.writes.is_empty(), "{defect}: {step:?}");

            for reply in step
                .sent
                .iter()
                .map(|sent| &traffic.messages[*sent])
                .filter(|sent| sent.label.kind == "Reply" && sent.to == "clients")
            {
                let mut requests =
                    traffic.messages.iter().filter(|one| one.from == "clients" && one.sent <= reply.sent);
                assert!(!is_passive && requests.any(|one| one.operation == reply.operation), "{defect}: {reply:?}");
            }
        }
    }
}

#[test]
fn a_stored_row_of_different_messages_claims_no_repetition() {
    let row = json!({"kind": "message", "title": "Ping", "count": 5, "is_mixed": true});
    let diagram: Diagram = serde_json::from_value(json!({"rows": [row]})).unwrap();
    assert!(diagram.lines()[0].ends_with("Ping (first of 5)"));
}

#[test]
fn a_row_of_any_length_shows_its_value() {
    for length in 0..300 {
        let text = format!("wrote {} 4711 and more", "x".repeat(length));
        let row = json!({"kind": "file", "lanes": ["n1"], "text": text, "values": ["4711"]});
        let diagram: Diagram = serde_json::from_value(json!({"rows": [row], "essential": 1})).unwrap();

        assert!(diagram.lines().concat().replace(' ', "").contains("4711"), "{:?}", diagram.lines());
        assert!(diagram.html().split_once("class=\"text").unwrap().1.contains("4711"), "{length}");
    }
}

#[test]
fn a_report_says_whether_clients_saw_harm() {
    for (defect, is_harmless) in [("entry-forgotten", true), ("locks-freed-at-vote", false)] {
        let (pairing, plan) = plan_of(defect);
        let mut run = pairing.run(plan).expect("the plan is valid");
        run.explain();
        assert_eq!(run.finding("shakedown").contains("history breaks no guarantee"), is_harmless, "{defect}");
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

fn outline_of(defect: &str) -> serde_json::Value {
    let (pairing, plan) = plan_of(defect);
    json!(investigated(&*pairing, plan, 1).1.diagram)["outline"].take()
}

#[test]
fn a_wrong_step_has_its_variables_and_its_lines_of_code() {
    let outline = outline_of("abort-after-yes");
    let moments = outline["moments"].as_array().unwrap();
    let wrong = moments.iter().find(|moment| moment["verdict"] == "failed").unwrap();

    let variables = &wrong["variables"];
    let cells = variables["rows"][0]["cells"].as_array().unwrap();
    assert_eq!(cells.len(), variables["nodes"].as_array().unwrap().len());
    assert!(cells.contains(&json!({"value": "aborted", "before": "prepared"})), "{variables}");
    assert_eq!(variables["rows"][0]["name"], outline["followed"]);

    let (_, number) = wrong["source"].as_str().unwrap().split_once("doubt.rs:").unwrap();
    let line = wrong["source_lines"].as_array().unwrap().last().unwrap();
    assert_eq!(line["number"].to_string(), number);
    assert!(line["text"].as_str().unwrap().contains("apply_decision"), "{line}");
}

#[test]
fn the_moments_have_what_a_restart_has_lost() {
    let moments = outline_of("token-restarts")["moments"].to_string();
    assert!(moments.contains("lost “granted” in its restart"), "{moments}");
}

fn texts_of(outline: &serde_json::Value) -> Vec<&str> {
    let moments = outline["moments"].as_array().expect("it is a list");
    moments.iter().map(|moment| moment["text"].as_str().expect("it is a text")).collect()
}

#[test]
fn the_moments_of_a_transaction_have_its_takeover_and_no_other_transaction() {
    let outline = outline_of("terminates-at-once");
    let texts = texts_of(&outline);

    let names = texts.iter().flat_map(|text| text.split([' ', ','])).filter(|word| word.starts_with('#'));
    assert_eq!(HashSet::<&str>::from_iter(names).len(), 1, "{texts:?}");
    assert!(texts.iter().any(|text| text.contains("took over")), "{texts:?}");
}

#[test]
fn the_picture_has_the_request_that_came_before_the_work() {
    let outline = outline_of("prepared-reaped");
    let first_moment = outline["moments"].as_array().unwrap().iter().find(|moment| moment["kind"] == "step").unwrap();

    let operations = outline["operations"].as_array().unwrap();
    let earliest = operations.iter().flat_map(|one| [&one["earlier_requests"][0][1], &one["request"][1]]);
    let sent = earliest.filter_map(serde_json::Value::as_u64).min();
    assert!(sent.is_some() && sent < first_moment["at"].as_u64(), "{operations:?}");
}
