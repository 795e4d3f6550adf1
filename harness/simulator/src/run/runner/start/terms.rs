//! Passes the tuning of a plan and the terms of a comparison to the systems.

use std::time::Duration;

use shakedown_system::FaultName;
use shakedown_system::tuning::{ClientPolicy, Switch, Terms, Tuning};

use crate::plan::{EqualTerms, NextNode, Plan, Policy, Slowdown};
use crate::run::runner::MILLISECOND;
use crate::simulation::host::host_context;

/// The settings that a plan passes to the system's nodes and clients. A comparison of several systems gives them all
/// the same tuning and the same client policy.
pub(super) fn of(plan: &Plan) -> Terms {
    let is_comparison = plan.terms.is_some();
    let tuning = Tuning::new(if is_comparison { &Switch::COMPARED } else { &plan.search.tuning });

    let has_zones = tuning.has(Switch::Zones) || plan.terms.is_some_and(|terms| terms.has_zones);
    let zones = if has_zones { zones_of_nodes(plan) } else { Vec::new() };

    let faults: Vec<FaultName> = plan.faults.iter().filter_map(|fault| FaultName::named(fault.kind().name())).collect();

    // From the nodes' reports of the copies that they hold, a comparison computes which writes a kill puts at risk.
    let reports_copies = is_comparison && faults.contains(&FaultName::Kill);
    let mut terms = Terms { tuning, zones, faults, reports_copies, ..Terms::default() };

    // The clients' common policy holds only during the load, because its short timeout must not fail the final reads.
    if let Some(equal_terms) = plan.terms.or(terms_of_clients(tuning)) {
        let policy = client_policy(equal_terms);
        let load_ends = plan.stop_ms * MILLISECOND;
        terms.policy = Some(Box::new(move || if host_context::now() < load_ends { Some(policy) } else { None }));
    }
    terms
}

/// The zone of a node is its region. Without regions, the nodes alternate between two zones.
fn zones_of_nodes(plan: &Plan) -> Vec<usize> {
    let nodes = plan.nodes.iter().enumerate();
    nodes.map(|(number, node)| plan.deployment.region_of(node).unwrap_or(number % 2)).collect()
}

/// The common client policy for a run that is no comparison. `None` unless [`Switch::EqualClients`] is on.
fn terms_of_clients(tuning: Tuning) -> Option<EqualTerms> {
    if !tuning.has(Switch::EqualClients) {
        return None;
    }

    let next_node = if tuning.has(Switch::ShuffledNodes) { NextNode::Random } else { NextNode::Nearest };
    let policy = Policy { next_node, ..Policy::USUAL };
    Some(EqualTerms { policy, own_detect_ms: policy.detect_ms, has_zones: false })
}

/// Converts the policy's times from simulated milliseconds to durations on the clients' clocks, which may be slowed.
fn client_policy(terms: EqualTerms) -> ClientPolicy {
    let slowdown = terms.slowdown();
    ClientPolicy {
        timeout: on_own_clock(terms.policy.timeout_ms, slowdown),
        // One millisecond less, so that rounding does not leave time for one more attempt.
        patience: on_own_clock(terms.policy.patience_ms() - 1, slowdown),
        pause: on_own_clock(terms.policy.pause_ms(), slowdown),
        shuffles_nodes: terms.policy.next_node == NextNode::Random,
    }
}

/// The duration that the system's slowed clock shows for a simulated time.
fn on_own_clock(time_ms: u64, slowdown: Slowdown) -> Duration {
    let time_us = time_ms * 1_000;
    Duration::from_micros(slowdown.to_own(time_us))
}
