//! Tests that each example finds its bug, and passes with the fixed version.

#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/gossip.rs"]
pub mod gossip;
#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/object_store.rs"]
pub mod object_store;
#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/rolling_upgrade.rs"]
pub mod rolling_upgrade;
#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/tcp_store.rs"]
pub mod tcp_store;

use gossip::Gossip;
use object_store::Prices;
use rolling_upgrade::{Release, upgrade};
use shakedown::Set;
use shakedown::prelude::*;
use shakedown::stand_ins::ObjectStore;
use tcp_store::TcpStore;

#[test]
#[ignore = "long"]
fn a_store_that_answers_before_it_syncs_loses_writes_in_a_power_failure() {
    let out = tempfile::tempdir().expect("files can be written");
    let store = |syncs| test(TcpStore { syncs }).nodes(1).workload(Kv::default()).claim(Linearizable);
    let failure = store(false).out(out.path()).check().expect_err("it answers too early");
    assert!(failure.to_string().contains("linearizable is broken"), "{failure}");
    // The store does not report its answers, so they are derived from its messages.
    assert!(failure.to_string().contains("n1 answered client"), "{failure}");
    let words = failure.to_string().split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(words.contains("With a kill in place of the power loss, the run passes"), "{failure}");
    let summary = store(true).seeds(0..20).verify_determinism().check().expect("it holds");
    assert!(summary.runs.iter().map(|run| run.operations.ok).sum::<usize>() > 5_000, "{summary}");
}

/// Set in the child process of the next test.
const IS_FIXED: &str = "SHAKEDOWN_TEST_IS_FIXED";

#[test]
#[ignore = "long"]
fn a_replay_passes_after_the_bug_is_fixed() {
    let out = tempfile::tempdir().expect("files can be written");
    let syncs = std::env::var_os(IS_FIXED).is_some();
    let store = test(TcpStore { syncs }).nodes(1).workload(Kv::default()).claim(Linearizable).out(out.path());
    if syncs {
        // Runs the recorded plan.
        return store.run();
    }
    store.check().expect_err("it answers too early");
    crate::failure::links::assert_reduction_is_linked(out.path());
    let folders = std::fs::read_dir(out.path()).expect("the test has written its runs").flatten();
    let shrunk = folders.map(|folder| folder.path()).find(|path| path.to_string_lossy().ends_with("-shrunk"));
    let mut again = std::process::Command::new(std::env::current_exe().expect("it runs"));
    again.args(["examples::a_replay_passes_after_the_bug_is_fixed", "--exact", "--include-ignored", "--nocapture"]);
    again.env(IS_FIXED, "1").env("SHAKEDOWN_REPLAY", shrunk.expect("the failure was reduced"));
    let output = again.output().expect("the program can be started");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && errors.contains("every guarantee holds now"), "{errors}");
}

#[test]
#[ignore = "long"]
fn nodes_that_pass_on_only_their_own_news_stay_different() {
    let out = tempfile::tempdir().expect("files can be written");
    let gossip = |passes_on| test(Gossip { passes_on }).workload(Set).claim(Eventual).faults(&["partition", "delay"]);
    // Few nodes and elements keep the reduction short.
    let failure =
        gossip(false).nodes(12).operations(4).out(out.path()).check().expect_err("not all nodes hear everything");
    assert!(failure.to_string().contains("eventual is broken"), "{failure}");
    let summary = gossip(true).nodes(60).seeds(0..2).verify_determinism().check().expect("it holds");
    assert!(summary.runs.iter().map(|run| run.operations.ok).sum::<usize>() > 1_000, "{summary}");
    gossip(true).nodes(500).operations(40).seeds(0..1).check().expect("it holds");
}

#[test]
#[ignore = "long"]
fn an_unconditional_write_to_an_object_store_loses_updates() {
    let out = tempfile::tempdir().expect("files can be written");
    let prices = |is_conditional| {
        let store = ObjectStore::named("objects").errors(0.02);
        test(Prices { is_conditional }).nodes(2).with(store).workload(Kv::default()).claim(Linearizable)
    };
    let failure = prices(false).out(out.path()).check().expect_err("it overwrites what another node wrote");
    assert!(failure.to_string().contains("linearizable is broken"), "{failure}");
    let summary = prices(true).seeds(0..20).verify_determinism().check().expect("it holds");
    assert!(summary.runs.iter().map(|run| run.operations.ok).sum::<usize>() > 4_000, "{summary}");
    let outages = summary.runs.iter().flat_map(|run| &run.applied_faults);
    assert!(outages.filter(|fault| fault.targets == ["objects"]).count() > 10, "the store must fail too");
}

#[test]
#[ignore = "long"]
fn formats_that_change_too_soon_break_a_mixed_cluster() {
    let out = tempfile::tempdir().expect("files can be written");
    // Some seeds show the other mistake, which needs a rollback but no mixed cluster.
    let mut reports = (0..16)
        .filter_map(|seed| upgrade(Release::TwoTooSoon).seeds(seed..seed + 1).out(out.path()).check().err())
        .map(|failure| failure.to_string());
    assert!(reports.any(|text| text.contains("linearizable is broken") && text.contains("versions")));

    let summary = upgrade(Release::Two).seeds(0..16).verify_determinism().check().expect("it holds");
    let faults = || summary.runs.iter().flat_map(|run| &run.applied_faults);
    for kind in ["upgrade", "rollback"] {
        let felt = faults().filter(|fault| fault.kind == kind && fault.was_felt()).count();
        assert!(felt > 5, "{felt} times {kind}");
    }
}

#[test]
#[ignore = "long"]
fn a_test_can_choose_one_strategy_for_its_versions() {
    let out = tempfile::tempdir().expect("files can be written");
    let failure = upgrade(Release::TwoTooSoon).rollout(Rollout::Rolling).out(out.path()).check();
    let failure = failure.expect_err("the formats change too soon").to_string();
    assert!(failure.contains("-rolling-shrunk"), "{failure}");
    let refused = |test: Test<Release, Kv>| test.out(out.path()).check().expect_err("it is refused").to_string();
    let flag = refused(upgrade(Release::Two).rollout(Rollout::Flag));
    assert!(flag.contains("rolling-upgrade has no flag for its new features"), "{flag}");
    let alone = refused(test(Release::Two).workload(Kv::default()).rollout(Rollout::Canary));
    assert!(alone.contains("add .versions([old, new])"), "{alone}");
}
