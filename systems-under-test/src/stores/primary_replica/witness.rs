//! The witness: a node without data that grants leases and chooses the next primary.
//!
//! ```text
//!   lease ends ──► next epoch, no primary ──► nodes join it and report their logs ──► the newest log leads
//! ```
//!
//! It acts only on reports, which all nodes send periodically. A node that has joined an epoch accepts nothing from
//! the primaries of older ones, so its log no longer changes while the next primary is chosen.

use std::cmp::Reverse;
use std::time::Duration;

use litemap::LiteMap;
use serde::{Deserialize, Serialize};

use crate::consensus::raft::{DRIFT_BOUND, NodeId};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

use super::Bug;
use super::message::{Epoch, Position, Process, Report, Ruling};
use super::policy::Policy;

/// The length of a primary's lease on its own clock, from the sending of its report.
pub(crate) const LEASE: Duration = Duration::from_millis(300);
/// The time that the witness waits for nodes with newer logs. Each node sends at least two reports in it.
pub(crate) const PATIENCE: Duration = Duration::from_millis(120);

/// The time after which the witness considers a lease ended. It is longer than [`LEASE`] on any two clocks whose rates
/// are within the bound.
fn granted() -> Duration {
    LEASE.mul_f64((1.0 + DRIFT_BOUND) / (1.0 - DRIFT_BOUND))
}

/// The state that must be durable before the witness answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Grant {
    /// The current epoch.
    pub epoch: Epoch,
    /// Its primary.
    pub primary: Option<Process>,
    /// The last known end of a primary's log. It limits how far behind the next primary may be.
    pub end: Position,
}

/// The state of the witness.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Witness {
    grant: Grant,
    nodes: NodeId,
    policy: Policy,
    bug: Option<Bug>,
    /// The time at which the lease ends, or from which the best of the known logs is chosen.
    until: Duration,
    /// The last report of each node that has joined the epoch.
    joined: LiteMap<NodeId, Report>,
}

impl Witness {
    /// Starts the witness with the state on its disk. An earlier process may have granted a lease just before it died.
    pub(crate) fn new(grant: Grant, nodes: NodeId, (policy, bug): (Policy, Option<Bug>), now: Duration) -> Witness {
        let until = if grant.epoch == 0 { now } else { now + granted() };
        Witness { grant, nodes, policy, bug, until, joined: LiteMap::new() }
    }

    /// The state to be kept on disk.
    pub(crate) fn grant(&self) -> Grant {
        self.grant
    }

    /// Handles a report. Returns rulings for this node and, if it was chosen just now, for the new primary.
    pub(crate) fn report(&mut self, node: NodeId, report: Report, now: Duration) -> Vec<(NodeId, Ruling)> {
        let process = Process { node, start: report.start };
        match self.grant.primary {
            Some(primary) if primary == process && now < self.until => self.renew(report, now),
            // A restarted node has no lease any more.
            Some(primary) if now >= self.until || primary.node == node && primary.start < report.start => {
                self.begin_epoch(now);
            }
            None if self.grant.epoch == 0 => self.begin_epoch(now),
            Some(_) | None => {}
        }
        let mut rulings = vec![(node, report.sent)];
        let is_late = self.joined.get(&node).is_some_and(|known| known.start > report.start);
        if self.grant.primary.is_none() && report.epoch == self.grant.epoch && !is_late {
            self.joined.insert(node, report);
            let chosen = self.choose(now);
            rulings.extend(chosen.filter(|(chosen, _)| *chosen != node));
        }
        let Grant { epoch, primary, .. } = self.grant;
        rulings.into_iter().map(|(node, sent)| (node, Ruling { epoch, primary, sent })).collect()
    }

    #[track_caller]
    fn renew(&mut self, report: Report, now: Duration) {
        decide::here();
        self.until = now + granted();
        if report.epoch == self.grant.epoch {
            self.note_end(report.end);
        }
    }

    /// Notes how long the log of the primary is. A later one must not lack much of it.
    fn note_end(&mut self, end: Position) {
        if self.policy.lag_limit.is_some() {
            self.grant.end = self.grant.end.max(end);
        }
    }

    #[track_caller]
    fn begin_epoch(&mut self, now: Duration) {
        decide::here();
        self.grant.epoch += 1;
        self.grant.primary = None;
        self.joined.clear();
        self.until = now + PATIENCE;
    }

    /// Chooses the node with the newest log, if enough nodes have joined. Returns it and the time of its report.
    fn choose(&mut self, now: Duration) -> Option<(NodeId, Duration)> {
        let count = self.joined.len();
        if count < self.policy.joined(self.nodes) || now < self.until && count < usize::from(self.nodes) {
            return None;
        }
        let (node, report) = self.joined.iter().max_by_key(|(node, report)| (report.end, Reverse(**node)))?;
        let (node, report) = (*node, *report);
        if !self.is_close(report.end) {
            if self.bug != Some(Bug::LagUnlimited) {
                return None;
            }
            // Planted defect: a node leads although it lacks more than the limit.
            tracing::info!(event = "defect-bit");
        }
        decide::here();
        self.grant.primary = Some(Process { node, start: report.start });
        // It may be cut off before it reports again.
        self.note_end(report.end);
        self.until = now + granted();
        Some((node, report.sent))
    }

    /// Returns true if a log lacks no more than the limit. A log without entries of the last known epoch may lack any
    /// number of them.
    fn is_close(&self, end: Position) -> bool {
        let Some(limit) = self.policy.lag_limit else { return true };
        let last = self.grant.end;
        end >= last || end.epoch == last.epoch && end.index + limit >= last.index
    }
}

impl ShowState for Witness {
    fn show_state(&self, state: &mut ShownState) {
        state.field("epoch", &self.grant.epoch);
        state.field("primary", &self.grant.primary.map(|process| process.node));
        state.field("known_end", &self.grant.end);
        state.table("joined", "", self.joined.iter().map(|(node, report)| (node, report.end)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ASYNC: Policy = Policy { lag_limit: Some(10), ..Policy::ASYNC };
    const QUORUM: Policy = Policy::QUORUM;

    fn at(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    fn report(epoch: Epoch, end: (Epoch, u64)) -> Report {
        Report { start: 1, epoch, end: Position { epoch: end.0, index: end.1 }, sent: Duration::ZERO }
    }

    /// A witness whose nodes have joined epoch 1, and which has chosen a primary.
    fn chosen(policy: Policy, ends: [(Epoch, u64); 3]) -> Witness {
        let mut witness = Witness::new(Grant::default(), 3, (policy, None), at(0));
        witness.report(0, report(0, ends[0]), at(0));
        for (node, end) in (0..).zip(ends) {
            assert_eq!(witness.grant().primary, None);
            witness.report(node, report(1, end), at(1));
        }
        witness
    }

    fn primary(witness: &Witness) -> Option<NodeId> {
        witness.grant().primary.map(|process| process.node)
    }

    #[test]
    fn the_newest_log_leads_and_epochs_count_before_lengths() {
        assert_eq!(primary(&chosen(QUORUM, [(1, 5), (1, 7), (1, 6)])), Some(1));
        assert_eq!(primary(&chosen(QUORUM, [(1, 9), (1, 9), (2, 3)])), Some(2));
        assert_eq!(primary(&chosen(QUORUM, [(0, 0), (0, 0), (0, 0)])), Some(0));
    }

    #[test]
    fn a_lease_ends_for_the_witness_after_it_has_ended_for_the_primary() {
        let mut witness = chosen(QUORUM, [(0, 0); 3]);
        assert_eq!(witness.report(1, report(1, (0, 0)), at(300))[0].1.epoch, 1);
        assert_eq!(witness.report(0, report(1, (1, 1)), at(360))[0].1.epoch, 1, "it is renewed");
        assert_eq!(witness.report(1, report(1, (0, 0)), at(720))[0].1.epoch, 1);
        let ruling = witness.report(1, report(1, (0, 0)), at(730))[0].1;
        assert_eq!((ruling.epoch, ruling.primary), (2, None));
    }

    #[test]
    fn a_restarted_primary_gets_a_new_epoch() {
        let mut witness = chosen(QUORUM, [(0, 0); 3]);
        let restarted = Report { start: 2, ..report(1, (1, 1)) };
        assert_eq!(witness.report(0, restarted, at(10))[0].1.epoch, 2);
        witness.report(0, Report { start: 2, ..report(2, (1, 1)) }, at(11));
        // A late report of the earlier process changes nothing, neither before nor after the choice.
        witness.report(0, report(2, (1, 9)), at(12));
        witness.report(1, report(2, (0, 0)), at(13));
        witness.report(2, report(2, (0, 0)), at(14));
        assert_eq!(witness.grant().primary, Some(Process { node: 0, start: 2 }));
        assert_eq!(witness.report(0, report(1, (1, 1)), at(15))[0].1.epoch, 2);
    }

    #[test]
    fn a_restarted_witness_waits_for_the_lease_that_it_may_have_granted() {
        let grant = chosen(QUORUM, [(0, 0); 3]).grant();
        let mut witness = Witness::new(grant, 3, (QUORUM, None), at(100));
        assert_eq!(witness.report(1, report(1, (0, 0)), at(400))[0].1.primary, grant.primary);
        assert_eq!(witness.report(1, report(1, (0, 0)), at(500))[0].1.epoch, 2);
    }

    #[test]
    fn a_node_that_is_too_far_behind_does_not_lead() {
        for (bug, end, leads) in [
            (None, (1, 40), true),
            (None, (1, 39), false),
            (None, (0, 60), false),
            (Some(Bug::LagUnlimited), (1, 39), true),
        ] {
            let mut witness = Witness { bug, ..chosen(ASYNC, [(0, 0); 3]) };
            witness.report(0, report(1, (1, 50)), at(10));
            witness.report(1, report(1, end), at(1_000));
            witness.report(1, report(2, end), at(1_010));
            witness.report(1, report(2, end), at(1_200));
            assert_eq!(primary(&witness), leads.then_some(1), "{bug:?} {end:?}");
        }
    }

    /// A primary is cut off before it renews its lease. No other node has its log.
    #[test]
    fn the_log_of_a_new_primary_counts_at_once() {
        let mut witness = chosen(ASYNC, [(1, 50), (1, 5), (1, 5)]);
        assert_eq!(primary(&witness), Some(0));
        witness.report(1, report(1, (1, 5)), at(1_000));
        witness.report(1, report(2, (1, 5)), at(1_010));
        witness.report(1, report(2, (1, 5)), at(1_200));
        assert_eq!(primary(&witness), None);
    }

    #[test]
    fn enough_nodes_join_to_include_a_copy_of_every_write() {
        for (policy, alone, together) in
            [(QUORUM, None, Some(2)), (Policy::SEMI_SYNC, None, Some(2)), (Policy::SYNC, Some(1), Some(1))]
        {
            let mut witness = chosen(policy, [(0, 0); 3]);
            witness.report(1, report(1, (1, 5)), at(1_000));
            witness.report(1, report(2, (1, 5)), at(1_200));
            assert_eq!(primary(&witness), alone, "{policy:?}");
            witness.report(2, report(2, (1, 6)), at(1_201));
            assert_eq!(primary(&witness), together, "{policy:?}");
        }
    }
}
