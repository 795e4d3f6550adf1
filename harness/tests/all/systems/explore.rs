//! The exhaustive search over event orders finds defects that random runs miss, and reports nothing without a defect.

use shakedown_cli::built_in::explore::scope::{SCOPES, Scope};
use shakedown_cli::built_in::explore::search::{Bounds, Coverage};
use shakedown_cli::built_in::explore::{explorers, scopes};

fn explore(system: &str, mode: &str, defect: Option<&str>, scope: &Scope, states: usize) -> Coverage {
    let explorers = explorers();
    let explorer = explorers.iter().find(|explorer| explorer.system().name == system).expect("it can be explored");
    explorer.explore(mode, defect, scope, states)
}

fn scope(summary: &str) -> &'static Scope {
    SCOPES.iter().find(|scope| scope.summary == summary).expect("the scope exists")
}

/// All but `compensates-empty` once existed in built-in systems, and no random run had found them.
#[test]
#[ignore = "long"]
fn defects_that_need_an_exact_order_are_found() {
    for (system, mode, defect, summary) in [
        ("raft-kv", "read-index", "read-ids-reused", "one late message and one restart"),
        ("raft-kv", "lease", "lease-on-old-time", "one node cut off while timers fire"),
        ("raft-kv", "log", "late-join", "a disk lost twice, and a late message or copy"),
        ("raft-kv", "log", "late-timeout-now", "a bare majority, a transfer, a lost disk, two late messages"),
        ("quorum-cache", "abd", "late-store-revives", "one late message that outlives a long wait"),
        ("quorum-cache", "abd", "ack-of-lost-disk", "two late messages and a lost disk"),
        ("saga", "backward", "compensates-empty", "one late message and one restart"),
        ("two-phase-commit", "three-phase", "terminates-at-once", "two crashes in the middle of a broadcast"),
        (
            "primary-replica",
            "semi-sync-after-sync",
            "late-piece-installed",
            "a node catches up, with a late copy and a restart",
        ),
        ("lock-service", "stonith", "rejoins-while-asking", "three pauses and a late message"),
    ] {
        let found = explore(system, mode, Some(defect), scope(summary), 3_000_000).found;
        let found = found.unwrap_or_else(|| panic!("{defect} is not found"));
        assert!(!found.story.is_empty() && !found.wrong.is_empty());
    }
}

#[test]
#[ignore = "long"]
fn a_small_scope_is_explored_completely_without_violations() {
    let scope = scope("one late message that outlives a long wait");
    for (system, mode) in [
        ("raft-kv", "log"),
        ("raft-kv", "read-index"),
        ("quorum-cache", "abd"),
        ("two-phase-commit", "paxos-commit"),
        ("saga", "tcc"),
        ("paxos-kv", "multi-paxos"),
        ("bft-kv", "ordered"),
        ("primary-replica", "quorum-epoch"),
        ("multi-primary", "causal"),
        ("lock-service", "stonith"),
        ("clocks", "hybrid"),
    ] {
        let coverage = explore(system, mode, None, scope, 1_000_000);
        assert!(coverage.found.is_none(), "{mode}: {:?}", coverage.found);
        assert!(coverage.is_complete && coverage.worlds > 100, "{mode}: {} states", coverage.worlds);
    }
}

#[test]
#[ignore = "long"]
fn late_messages_do_not_harm_a_machine_that_replaced_another() {
    for scope in SCOPES.iter().filter(|scope| scope.bounds.must_catch_up) {
        let coverage = explore("raft-kv", "log", None, scope, 1_000_000);
        assert!(coverage.found.is_none() && coverage.is_complete, "{}: {coverage:?}", scope.summary);
    }
}

#[test]
fn a_search_is_deterministic_and_stops_at_its_limit() {
    let bounds = Bounds { operations: 2, held: 2, ..Bounds::default() };
    let scope = Scope { summary: "", nodes: 3, clients: 3, bounds, is_about_time: false };
    let run = || explore("raft-kv", "log", None, &scope, 5_000);
    let (one, other) = (run(), run());
    assert_eq!((one.worlds, one.moves, one.depth), (other.worlds, other.moves, other.depth));
    assert!(!one.is_complete && one.worlds >= 5_000);
}

#[test]
fn disk_loss_is_explored_only_in_modes_that_support_it() {
    let explorers = explorers();
    let raft = explorers[0].system();
    let loses = |mode: &str| scopes(raft.mode(mode).expect("there is")).any(|scope| scope.bounds.replaced > 0);
    assert!(loses("log") && !loses("lazy-sync"));
}
