//! Passes the tuning of a plan and the terms of a comparison to the systems.

use std::time::Duration;

use shakedown_system::tuning::{ClientPolicy, Switch, Terms, Tuning};

use super::MILLISECOND;
use crate::plan::NextNode;
use crate::plan::spec::RunSpec;
use crate::simulation::host::host_context;

pub(super) fn of(spec: &RunSpec) -> Terms {
    let Some(terms) = spec.terms else {
        return Terms { tuning: Tuning::of(&spec.search.tuning), ..Terms::default() };
    };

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
    let during_load = move || (host_context::now() < load_ends).then_some(policy);
    Terms { tuning: Tuning::of(&Switch::ALL), zones, policy: Some(Box::new(during_load)) }
}
