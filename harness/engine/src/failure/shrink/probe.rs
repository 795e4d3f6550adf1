//! Shrinks the plan of a probe. It has only one experiment, so all that can go are the nodes that it stops.

use shakedown_results::ShrunkRecord;
use shakedown_results::record::reduced_name;
use shakedown_simulator::plan::{Plan, Probe};

use super::{Effort, Failure};
use crate::catalogue::{JudgedRun, Pairing};

/// The nodes that are tried alone. A probe lists those first that hold the data.
const MAX_TRIED_NODES: usize = 3;

pub(super) fn shrink(pairing: &dyn Pairing, failing: &JudgedRun, effort: Effort) -> Option<JudgedRun> {
    let failure = Failure::from_run(failing)?;
    let probe = failing.plan.probe()?;
    let whole = Plan { name: reduced_name(&failing.record.run), ..failing.plan.clone() };

    let nodes = probe.stopped_nodes();
    let tried = if nodes.len() > 1 { &nodes[..nodes.len().min(MAX_TRIED_NODES)] } else { &[] };
    let narrower = tried.iter().map(|node| stopping_only(&whole, node)).take_while(|_| !effort.is_interrupted());

    let mut runs = 0;
    let mut shrunk = narrower.chain([whole.clone()]).find_map(|plan| {
        runs += 1;
        pairing.run(plan.sealed()).ok().filter(|run| failure.is_kept_by(run, failing))
    })?;
    if shrunk.plan.probe() == Some(probe) {
        shrunk.record_repetition(failing);
    }

    let requests = if matches!(probe, Probe::Linearizability { .. }) { 2 } else { 1 };
    shrunk.record.shrunk = Some(ShrunkRecord {
        from: failing.record.run.clone(),
        operations: [requests; 2],
        faults: [shrunk.record.applied_faults.len(); 2],
        nodes: [whole.nodes.len(); 2],
        runs,
        // The controls are the runs without each of these parts.
        is_minimal: true,
        left_out: Vec::new(),
    });
    Some(shrunk)
}

fn stopping_only(plan: &Plan, node: &str) -> Plan {
    plan.edited(|plan| {
        plan.edit_programs(|programs| {
            if let Some(Probe::Restart { nodes, .. } | Probe::Durability { nodes, .. }) = programs.probe.as_deref_mut()
            {
                *nodes = vec![node.to_owned()];
            }
        });
    })
}
