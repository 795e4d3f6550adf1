//! Measures how long writes stop when a leader is lost. Consensus systems differ in this time.
//!
//! ```text
//!   55 % ── the leader is down ── 67 %   70 % ── the middle node restarts ── 76 %   78 % ── only it reaches all ── 97 %
//! ```
//!
//! The last fault is the partial partition of Ng, Haridi & Carbone, "Omni-Paxos" (2023), §2. The leader reaches the
//! node in the middle, but no majority.

use rand::seq::IndexedRandom;
use shakedown_checkers::Operation;
use shakedown_engine::catalogue::{JudgedRun, Pairing, Replanned};
use shakedown_engine::chance::Seed;
use shakedown_engine::faults::{Bridge, FaultKind, Kill};
use shakedown_engine::plan::{Fault, Plan, PlanError};
use shakedown_engine::scenario::Scenario;
use shakedown_system::{ComparedUnder, ModeInfo};

use super::faults::{DEAD, PARTITION, planned};
use super::{PATIENCE, only_reads, percentile};

/// The fault that restarts the future bridge node, so that another node leads during the partial partition.
const RESTART: u32 = DEAD + 1;
/// The first fault of the partial partition.
const PARTIAL: u32 = DEAD + 2;

/// A pairing whose plans also kill and isolate the leader.
pub struct LosesLeaders<'a>(pub &'a dyn Pairing);

impl LosesLeaders<'_> {
    /// Returns true if a single leader orders the operations of the mode.
    pub fn suits(mode: &ModeInfo) -> bool {
        let has_leader = mode.roles.iter().any(|role| ["leader", "primary"].contains(role));
        has_leader && mode.compared_under == ComparedUnder::CommonFaults
    }
}

impl Replanned for LosesLeaders<'_> {
    fn base(&self) -> &dyn Pairing {
        self.0
    }

    fn plan(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let mut plan = self.0.draw(scenario, seed)?;
        let Some(role) = self.system().mode(&plan.mode).and_then(|mode| mode.roles.first()) else { return Ok(plan) };
        plan.faults.retain(|fault| fault.id == PARTITION);
        plan.faults.extend(losses(role, &plan.nodes, seed, plan.stop_ms));
        Ok(plan)
    }
}

fn losses(role: &str, nodes: &[String], seed: u64, stop_ms: u64) -> Vec<Fault> {
    let fault = |id, from, lasts, kind| planned(id, (from, lasts), kind, (seed, stop_ms));
    let kill = |node: &str| FaultKind::Kill(Kill { nodes: vec![node.to_owned()] });
    let mut faults = vec![fault(DEAD, 55, 12, kill(role))];
    let Some(middle) = nodes.choose(&mut Seed(seed).stream("compare/middle")) else { return faults };
    faults.push(fault(RESTART, 70, 6, kill(middle)));
    let others: Vec<&String> = nodes.iter().filter(|node| *node != middle).collect();
    // One bridge for each bit of the node numbers: any two nodes differ in some bit, so only `middle` connects them.
    for (bit, id) in (0..others.len().next_power_of_two().trailing_zeros()).zip(PARTIAL..) {
        let side = |which| {
            let on_side = others.iter().enumerate().filter(|(number, _)| number >> bit & 1 == which);
            on_side.map(|(_, node)| (*node).clone()).collect()
        };
        let bridge = Bridge { bridge: vec![middle.clone()], sides: [side(0), side(1)] };
        faults.push(fault(id, 78, 19, FaultKind::Bridge(bridge)));
    }
    faults
}

/// The longest times without a served write while a fault lasted, in nanoseconds.
pub struct Outages {
    /// True if the mode tolerates Byzantine nodes.
    endures_lies: bool,
    nodes: u64,
    /// The outages while the leader was down.
    dead: Vec<u64>,
    /// The outages during the partial partition, in which only one node reached all others.
    partial: Vec<u64>,
}

/// Stands for an outage that lasted as long as its fault.
const UNENDED: u64 = u64::MAX;

impl Outages {
    pub fn of(mode: Option<&ModeInfo>) -> Outages {
        let endures_lies = mode.is_some_and(|mode| mode.endures.contains(&"twin"));
        Outages { endures_lies, nodes: 0, dead: Vec::new(), partial: Vec::new() }
    }

    /// Adds a run, if its plan is one of [`LosesLeaders`].
    pub fn add(&mut self, judged: &JudgedRun, served: impl Fn(&Operation<'_>) -> Option<u64>) {
        if !judged.plan.faults.iter().any(|fault| fault.fault.name() == "bridge") {
            return;
        }
        self.nodes = judged.plan.nodes.len() as u64;
        let writes = judged.execution.history.operations().filter(|operation| !only_reads(operation));
        let mut written: Vec<u64> = writes.filter_map(|operation| served(&operation)).collect();
        written.sort_unstable();
        for (id, outages) in [(DEAD, &mut self.dead), (PARTIAL, &mut self.partial)] {
            let fault = judged.record.applied_faults.iter().find(|fault| fault.id == id);
            let span = fault.and_then(|fault| Some((fault.began?, fault.ended?)));
            outages.extend(span.map(|(began, ended)| longest_gap(&written, began, ended)));
        }
    }

    /// The number of faulty nodes that the mode tolerates, and the median outages. A median is omitted if that outage
    /// lasted until its fault ended.
    pub fn finish(self) -> impl Iterator<Item = (String, u64)> {
        let endured = match self.endures_lies {
            true => ("lying-nodes-endured", self.nodes.saturating_sub(1) / 3),
            false => ("stopped-nodes-endured", self.nodes.saturating_sub(1) / 2),
        };
        let outages = [("dead-leader-ns", self.dead), ("partial-partition-ns", self.partial)];
        let medians = outages.into_iter().filter_map(|(name, mut outages)| {
            outages.sort_unstable();
            Some((name, percentile(&outages, 50).filter(|outage| *outage != UNENDED)?))
        });
        let endured = Some(endured).filter(|_| self.nodes > 0);
        endured.into_iter().chain(medians).map(|(name, figure)| (name.to_owned(), figure))
    }
}

/// Returns the longest gap between consecutive moments from `began` to `ended`. `began` counts as a moment.
/// Returns [`UNENDED`] if no moment lies within [`PATIENCE`] of `ended`.
fn longest_gap(moments: &[u64], began: u64, ended: u64) -> u64 {
    let within = || moments.iter().copied().filter(|moment| (began..ended).contains(moment));
    match within().next_back() {
        Some(last) if last + PATIENCE >= ended => {
            let starts = std::iter::once(began).chain(within());
            starts.zip(within()).map(|(start, end)| end - start).max().unwrap_or(UNENDED)
        }
        _ => UNENDED,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_outage_ends_with_the_next_write() {
        let second = 1_000_000_000;
        let moments = [1, 3, 4, 9, 10].map(|tenth| tenth * second / 10);
        assert_eq!(longest_gap(&moments, second / 10, second), second / 2);
        assert_eq!(longest_gap(&moments, 0, 2 * second), UNENDED);
        assert_eq!(longest_gap(&moments, 2 * second, 3 * second), UNENDED);
    }

    #[test]
    fn the_others_reach_only_the_node_in_the_middle() {
        for count in 3..10 {
            let nodes: Vec<String> = (1..=count).map(|node| format!("n{node}")).collect();
            let faults = losses("leader", &nodes, 5, 6_000);
            let bridges = || {
                faults.iter().filter_map(|fault| match &fault.fault {
                    FaultKind::Bridge(bridge) => Some(bridge),
                    _ => None,
                })
            };
            let are_apart = |one: &String, other: &String| {
                bridges().any(|Bridge { sides: [left, right], .. }| {
                    left.contains(one) && right.contains(other) || left.contains(other) && right.contains(one)
                })
            };
            let middle = &bridges().next().unwrap().bridge[0];
            for (one, other) in nodes.iter().flat_map(|one| nodes.iter().map(move |other| (one, other))) {
                assert_eq!(are_apart(one, other), one != other && one != middle && other != middle, "{count} nodes");
            }
        }
    }
}
