//! The promises of the modes that a lesson is about, from the table of guarantees.

use crate::comparison::guarantees::table;
use shakedown_results::terminal::listed;

/// For each topic, its systems or modes.
const MODES: &[(&str, &[&str])] = &[
    ("consistency", &["raft-kv/log", "multi-primary/causal", "quorum-cache/r1-w1"]),
    ("cap", &["quorum-cache/abd", "quorum-cache/r1-w1"]),
    (
        "quorums",
        &["quorum-cache/r1-w1", "quorum-cache/r1-w3", "quorum-cache/r2-w2", "quorum-cache/r3-w1", "quorum-cache/abd"],
    ),
    ("consensus", &["raft-kv/log", "raft-kv/read-index", "raft-kv/lease", "raft-kv/leader-local"]),
    ("byzantine", &["bft-kv"]),
    ("replication", &["primary-replica"]),
    ("conflicts", &["multi-primary"]),
    ("leases", &["raft-kv/lease", "raft-kv/read-index"]),
    ("clocks", &["clocks"]),
    ("caches", &["quorum-cache/abd", "quorum-cache/near-cache-ttl", "quorum-cache/near-cache-invalidate"]),
    (
        "two-phase-commit",
        &[
            "two-phase-commit/presumed-abort",
            "two-phase-commit/heuristic",
            "two-phase-commit/three-phase",
            "two-phase-commit/paxos-commit",
        ],
    ),
    ("sagas", &["saga"]),
    ("split-brain", &["lock-service"]),
];

/// Returns `None` for a topic that is about no guarantee.
pub(crate) fn text(topic: &str) -> Option<String> {
    let (_, names) = MODES.iter().find(|(known, _)| *known == topic)?;
    let promises: Vec<(String, String)> = names.iter().flat_map(|name| promises(name)).collect();

    let width = promises.iter().map(|(mode, _)| mode.len()).max()?;
    let lines = promises.iter().map(|(mode, promise)| listed(&format!("  {mode:width$} "), width + 4, promise));
    Some(format!("The modes of this lesson promise:\n{}", lines.collect::<Vec<_>>().join("\n")))
}

/// Each mode that a name stands for, with its promise.
fn promises(name: &str) -> Vec<(String, String)> {
    let mut promises: Vec<(String, String)> = Vec::new();
    for pairing in crate::built_in::pairings() {
        let system = pairing.system();
        for mode in &system.modes {
            let whole = format!("{}/{}", system.name, mode.name);
            if (name == system.name || name == whole) && promises.iter().all(|(known, _)| *known != whole) {
                promises.push((whole, table::promise(mode)));
            }
        }
    }
    promises
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lessons_name_known_modes_and_state_their_conditions() {
        for (topic, names) in MODES {
            assert!(crate::learn::PAGES.iter().any(|(known, _)| known == topic), "{topic}");
            assert!(names.iter().all(|name| !promises(name).is_empty()), "{topic}");
        }
        assert!(text("leases").unwrap().contains("writes-kept, unless clocks drift over 10 %"));
    }
}
