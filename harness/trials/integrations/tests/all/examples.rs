//! Tests that each example finds its bug, and passes with the fixed version.

#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/axum_store.rs"]
mod axum_store;
#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/openraft_store/main.rs"]
mod openraft_store;
#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/retry_storm.rs"]
mod retry_storm;

use axum_store::AxumStore;
use openraft_store::OpenraftStore;
use shakedown::prelude::*;

#[test]
fn a_handler_that_awaits_between_read_and_write_loses_updates() {
    let out = tempfile::tempdir().expect("files can be written");
    let store = |holds_lock| {
        test(AxumStore { holds_lock }).nodes(1).faults(&["delay", "loss"]).workload(Kv::default()).claim(Linearizable)
    };
    let failure = store(false).out(out.path()).check().expect_err("it does not hold the lock");
    assert!(failure.to_string().contains("linearizable is broken"), "{failure}");
    assert!(failure.to_string().contains("WRONG"), "{failure}");
    let summary = store(true).seeds(0..10).verify_determinism().check().expect("it holds");
    assert!(summary.runs.iter().map(|run| run.operations.ok).sum::<usize>() > 2_000, "{summary}");
}

#[test]
fn a_raft_with_an_in_memory_log_is_linearizable_until_a_process_crashes() {
    let out = tempfile::tempdir().expect("files can be written");
    let store = test(OpenraftStore).workload(Kv::default()).claim(Linearizable).out(out.path());
    let failure = store.clone().faults(&["crash", "kill"]).check().expect_err("it forgets its vote and its log");
    assert!(failure.to_string().contains("linearizable is broken"), "{failure}");
    let network = store.faults(&["partition", "one-way", "loss", "delay"]).seeds(0..8).verify_determinism();
    let summary = network.check().expect("it holds");
    assert!(summary.runs.iter().map(|run| run.operations.ok).sum::<usize>() > 1_000, "{summary}");
}

#[test]
fn retries_keep_a_shop_overloaded_unless_it_sheds_load() {
    let out = tempfile::tempdir().expect("files can be written");
    let failure = retry_storm::pause(false).out(out.path()).check().expect_err("its queue stays full");
    assert!(failure.to_string().contains("recovers is broken (metastable-failure)"), "{failure}");
    let summary = retry_storm::pause(true).seeds(0..6).verify_determinism().check().expect("it recovers");
    assert!(summary.runs.iter().all(|run| run.figures["goodput-after"] > 50), "{summary}");
}
