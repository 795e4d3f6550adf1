//! The explanations of the gallery's plans show the decisive steps.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::path::Path;

use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::failure::explain::investigate;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::search::Scenario;

use crate::defect_search::serving;

fn explained(name: &str) -> JudgedRun {
    let gallery = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/docs/gallery");
    let plan = Plan::read(&gallery.join(name).join("plan.json")).unwrap();
    let pairing = serving(&plan.system.name, &plan.workload.name);
    let mut judged = pairing.run(plan).unwrap();
    investigate(&*pairing, &mut judged, 1);
    judged
}

#[test]
fn a_verbose_terminal_shows_the_decisive_steps() {
    let steps = [
        ("stale-read", "n3 answered as leader of term 1, although n2 had replaced it at 0.475 s"),
        ("stale-read", "Clients see no harm without the partition (n3 (leader) | the others"),
        ("lease-outlived", "the clock jump (n2 (leader), -1500 ms"),
        ("lost-write", "log[3]: nil → term=2"),
        ("two-votes", "vote: n3 → nil"),
        ("half-committed", "shard[#0]: prepared → aborted"),
        ("in-doubt", "shard[#6]: prepared → nil"),
        ("write-skew", "locks[0]: [#0 shared] → nil"),
    ];
    for (name, step) in steps {
        let text = explained(name).verbose_finding("shakedown");
        let text = anstream::adapter::strip_str(&text).to_string();
        assert!(text.split_whitespace().collect::<Vec<_>>().join(" ").contains(step), "{name}: {step}\n{text}");
    }
}

#[test]
fn a_violation_has_the_events_that_prove_it_as_data() {
    let run = explained("half-committed");
    let cause = &run.explanation().unwrap().cause;
    assert_eq!(cause.trigger.as_ref().map(|event| &*event.event), Some("lemma-broken"));
    assert!(cause.evidence.iter().any(|event| event.node == "n1" && event.fields["lemma"] == "binding-votes"));
}

#[test]
#[ignore = "long"]
fn a_broken_rule_of_breakers_points_at_its_attempts() {
    let pairing = serving("service-tiers", "requests");
    let scenario =
        Scenario { defect: Some("half-open-floods".to_owned()), ..Scenario::new("service-tiers", "circuit-breaker") };
    let mut run = pairing.run(pairing.draw(&scenario, 0).unwrap()).unwrap();
    investigate(&*pairing, &mut run, 1);

    let cause = &run.explanation().unwrap().cause;
    assert_eq!(Vec::from_iter(cause.evidence.iter().map(|line| &*line.event)), ["attempt"; 4]);
}
