//! Passes the terms of a comparison to the systems.

use std::time::Duration;

use shakedown_system::terms::{ClientPolicy, Terms, TermsGuard};

use super::MILLISECOND;
use crate::plan::NextNode;
use crate::plan::spec::RunSpec;
use crate::simulation::host::host_context;

pub(super) fn install(spec: &RunSpec) -> Option<TermsGuard> {
    let terms = spec.terms?;
    let on_own_clock = |time_ms: u64| Duration::from_micros(terms.slowdown().to_own(time_ms * 1_000));
    let policy = ClientPolicy {
        timeout: on_own_clock(terms.policy.timeout_ms),
        // Rounding must not leave time for one more attempt.
        patience: on_own_clock(terms.policy.patience_ms() - 1),
        pause: on_own_clock(terms.policy.pause_ms()),
        shuffles_nodes: terms.policy.next_node == NextNode::Random,
    };

    let mut zones = Vec::new();
    if terms.has_zones {
        zones.extend(spec.nodes.iter().filter_map(|node| spec.deployment.region_of(node)));
    }

    let load_ends = spec.stop_ms * MILLISECOND;
    Some(Terms { policy: Box::new(move || (host_context::now() < load_ends).then_some(policy)), zones }.install())
}
