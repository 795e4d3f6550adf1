//! What a mode risks: its writes at risk, the harm that it excludes, and failures that aim at a role.

use shakedown_results::comparison::Risk;

use std::fs;

use super::equal_terms::output;
use super::{assert_near, folder, shakedown, situation, study, text, trouble};

const THREE_SITES: &str = "--rtt a-b=20ms,a-c=60ms,b-c=50ms --sync 2ms";

fn words(arguments: &str) -> String {
    Vec::from_iter(output(arguments).split_whitespace()).join(" ")
}

#[test]
fn the_writes_at_risk_are_the_rate_times_the_distance_of_the_replica() {
    let places = format!("--regions a=1,b=1,c=1 {THREE_SITES} --leader a --witness b --lose region:a");
    let study = study(&format!("primary-replica/async {places} --rate 200 --reads 0% --time 500ms --seeds 1"));
    let [Risk::Bounded { mean_thousandths, longest_ns, .. }] = situation(&study.modes[0], "region:a").risks[..] else {
        panic!("the one plan has a bounded risk")
    };

    assert_near(longest_ns as f64 / 1e6, 29.0, "half a round trip to c, beside the primary's own sync");
    assert_near(mean_thousandths as f64 / 1e3, 200.0 * longest_ns as f64 / 1e9, "Little's law");
    assert!(situation(&study.modes[0], "region:a").write_outage_ms.unwrap().most < 2_000.0, "the witness survives");
}

#[test]
fn never_differs_from_not_seen() {
    let modes = "raft-kv/log raft-kv/lease raft-kv/lazy-sync quorum-cache/quorum-n3 quorum-cache/local-quorum-n3";
    let text = words(&format!("{modes} --nodes 3 --lose none --seeds 1 --time 1s --rate 300"));
    let ending = |mode: &str| text.rsplit_once(&format!("/{mode} ")).unwrap().1;
    let harm = |mode: &str| Vec::from_iter(ending(mode).split(' ').take_while(|word| !word.contains('/'))).join(" ");

    assert!(harm("log").contains("never never") && harm("lease").contains("never* never*"), "{text}");
    assert!(harm("quorum-n3").contains("never*"), "{text}");
    for mode in ["lazy-sync", "local-quorum-n3"] {
        assert!(harm(mode).matches("0 of").count() == 2 && !harm(mode).contains("never"), "{mode}: {text}");
    }
}

#[test]
fn only_the_last_write_of_a_register_can_show_a_loss() {
    let text = words("raft-kv/lazy-sync --nodes 3 --lose none --seeds 2 --time 1s --rate 300 --keys 7");
    assert!(text.contains(" 0 of 14 "), "{text}");
}

#[test]
fn a_slow_leader_delays_writes_and_a_slow_follower_does_not() {
    let study = study("raft-kv/log --nodes 3 --rtt 2ms --sync 2ms --lose slow-node,slow-sync --seeds 1 --time 500ms");
    let median = |name: &str| situation(&study.modes[0], name).all.writes.p50_ms.unwrap().mean;

    for kind in ["slow-node", "slow-sync"] {
        assert_near(median(&format!("{kind}:follower")), 6.0, kind);
    }
    assert!(median("slow-node:leader") > 50.0);
}

#[test]
fn each_quorum_waits_for_the_farthest_region() {
    let places = format!("--regions a=1,b=1,c=1 {THREE_SITES}");
    let study = study(&format!("quorum-cache/n3-rlocal-weach {places} --lose none --seeds 3 --time 1s"));

    for (region, farthest) in study.modes[0].situations[0].regions.iter().zip([60.0, 50.0, 60.0]) {
        assert_near(region.reads.p50_ms.unwrap().mean, 2.0, "a read in the region");
        assert_near(region.writes.p50_ms.unwrap().mean, 2.0 + farthest + 2.0, &region.name);
    }
}

#[test]
fn one_node_is_a_baseline_for_modes_that_fit_on_it() {
    let text =
        words("raft-kv/log --sweep nodes=1,3 --rtt 4ms --sync 2ms --lose none --reads 0% --seeds 3 --time 500ms");
    assert!(text.contains("mean latency, ms 1 3 log 6"), "{text}");

    let refusal = trouble(folder().path(), &["compare", "quorum-cache/sloppy", "--nodes", "1"]);
    assert!(refusal.contains("needs at least 3 nodes"), "{refusal}");
}

#[test]
fn writes_that_end_with_a_lease_have_no_time_to_recover() {
    let text = words("primary-replica/async --nodes 3 --lose witness --seeds 1 --time 500ms --rate 200");
    assert!(text.contains(" endless "), "{text}");
}

#[test]
fn each_named_failure_is_shown() {
    let text = words("raft-kv/log --nodes 3 --lose leader,follower --seeds 1 --time 500ms --rate 200");
    assert!(text.contains("(leader") && text.contains("follower outage"), "{text}");
}

#[test]
fn an_allowed_anomaly_has_the_page_of_a_failure() {
    let folder = folder();
    let command = "compare quorum-cache/r1-w1 --need causal-convergence --lose none --seeds 1 --time 200ms";
    let output = shakedown(folder.path(), &Vec::from_iter(command.split(' ')));
    let answer = text(&output.stdout);
    let path = answer.lines().find_map(|line| line.strip_prefix("Anomaly ")).unwrap();

    let page = fs::read_to_string(folder.path().join(path)).unwrap();
    assert!(page.contains("ALLOWED") && page.contains("id=\"story\"") && !page.contains("PASSED"));
    let replayed = shakedown(folder.path(), &["replay", path.trim_end_matches("/report.html")]);
    assert_eq!(replayed.status.code(), Some(0));
    assert!(text(&replayed.stdout).starts_with("ALLOWED"));
}
