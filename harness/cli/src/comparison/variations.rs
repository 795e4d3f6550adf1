//! The other policies under which a mode must still be ahead to be called the best.

use shakedown_simulator::plan::{NextNode, Policy};

use crate::comparison::setting::Setting;

/// A policy that differs in one setting.
pub(crate) struct Variation {
    /// The option that repeats it, such as `--timeout 240ms`.
    pub option: String,
    pub policy: Policy,
}

/// Doubles and halves each setting, and changes the choice of the next node.
pub(crate) fn of(setting: &Setting) -> Vec<Variation> {
    let usual = setting.policy;
    let mut variations = Vec::new();
    let mut add = |option: String, policy: Policy| {
        if policy != usual {
            variations.push(Variation { option, policy });
        }
    };

    for detect_ms in [usual.detect_ms * 2, (usual.detect_ms / 2).max(setting.least_detect_ms())] {
        add(format!("--detect {detect_ms}ms"), Policy { detect_ms, ..usual });
    }
    for timeout_ms in [usual.timeout_ms * 2, (usual.timeout_ms / 2).max(setting.least_timeout_ms())] {
        add(format!("--timeout {timeout_ms}ms"), Policy { timeout_ms, ..usual });
    }
    for retries in [(usual.retries * 2).max(1), usual.retries / 2] {
        add(format!("--retries {retries}"), Policy { retries, ..usual });
    }
    match usual.next_node {
        NextNode::Nearest => add("--next-node random".to_owned(), Policy { next_node: NextNode::Random, ..usual }),
        NextNode::Random => add("--next-node nearest".to_owned(), Policy { next_node: NextNode::Nearest, ..usual }),
    }
    variations
}
