//! Changes of the ring: the handover in a view with two rings, and the step to the next ring (Dynamo §4.9).

use super::Judge;
use super::lemmas::TRANSFERS;
use super::version::Version;
use crate::consensus::node_set::NodeSet;
use crate::runtime::Host;
use crate::runtime::proof::{Promise, require};
use crate::stores::quorum_cache::ring::{NodeId, Ring, VIRTUAL_NODES, View};

/// The latest view that any node has recorded.
#[derive(Clone)]
pub(crate) struct LatestView {
    pub view: View,
    /// The ring of its members.
    pub ring: Ring,
    /// The nodes that have told the operator that they are ready in it.
    ready: NodeSet,
}

/// The holdings of a process when its handover began.
#[derive(Clone)]
pub(crate) struct Handover {
    /// Its copies and hints, by key.
    owed: Vec<(u32, Version)>,
    /// The number of lost disks at that time.
    losses: u32,
}

impl LatestView {
    pub(crate) fn new(view: View, host: &Host) -> LatestView {
        let ring = Ring::new(&view.members, VIRTUAL_NODES).over_zones(host.terms.zones.clone());
        LatestView { view, ring, ready: NodeSet::default() }
    }
}

impl Judge<'_, '_> {
    /// Judges the record of a new view.
    pub(crate) fn judge_view(&mut self, view: &View) {
        let version = view.version;
        require!(self.step, TRANSFERS, version > self.written.view.version, "went back to view {version}");

        let used_rings = self.server.rings.iter().map(|ring| &ring.machines);
        require!(self.step, TRANSFERS, used_rings.eq(view.rings()), "uses other rings than those of view {version}");

        if version > self.cluster.latest.view.version {
            self.judge_latest_view(view);
        }

        self.process.handover = None;
        self.process.rounds.clear();
        self.forget_answers();
        self.judge_cache_is_emptied();
        self.judge_answers_were_discarded();
    }

    /// Judges a view that no node has had before. New members need a handover in the view before.
    fn judge_latest_view(&mut self, view: &View) {
        let has_new_members = view.members != self.cluster.latest.view.members;
        if has_new_members && let Some(obstacle) = self.obstacle_to_members(view) {
            let names = self.step.host.names(&view.members);
            self.step.breaks(&TRANSFERS, format_args!("moved to the ring of {names}, although {obstacle}"));
        }

        self.cluster.latest = LatestView::new(view.clone(), self.step.host);
        if has_new_members {
            self.judge_all_keys(&format!("moved to view {}", view.version));
        }
    }

    /// The reason why the members of this view must not replace those of the latest one, if there is any.
    fn obstacle_to_members(&self, view: &View) -> Option<&'static str> {
        let LatestView { view: before, ready, .. } = &self.cluster.latest;
        if before.next.as_ref() != Some(&view.members) {
            return Some("no handover to it had begun");
        }

        // Some key, written or not, has any given members among its replicas.
        let members: NodeSet = before.members.iter().copied().collect();
        let behind = members.without(*ready);
        if self.is_quorum_anywhere(behind, members) {
            return Some("a quorum of the old members had not handed over its data");
        }
        None
    }

    /// Notes what the process must hand over, once it is in a view with two rings and has its own data.
    pub(crate) fn note_handover(&mut self) {
        if self.process.handover.is_some() || self.written.view.next.is_none() || self.written.is_refilling {
            return;
        }

        let copies = self.written.cells.iter().map(|(key, held)| (*key, held.version.clone()));
        let hints = self.written.hints.iter().map(|((key, _), held)| (*key, held.version.clone()));
        let owed = copies.chain(hints).collect();
        self.process.handover = Some(Handover { owed, losses: self.cluster.acknowledged.losses });
    }

    /// Judges an answer to the operator. `is_ready` is the node's claim that it has handed over its data.
    pub(crate) fn judge_readiness(&mut self, is_ready: bool, promise: &mut Promise) {
        promise.relies_on(self.written.last, "its earlier records");
        if !is_ready {
            return;
        }
        require!(self.step, TRANSFERS, self.has_its_data(), "reported that it was ready before it had its data back");

        self.note_handover();
        self.judge_handover_is_complete("reported its handover done");

        let latest = &mut self.cluster.latest;
        if latest.view.version == self.written.view.version {
            latest.ready.insert(self.step.host.me);
        }
    }

    /// Before this `deed`, the disks of all next replicas must hold what the process had to hand over.
    pub(crate) fn judge_handover_is_complete(&mut self, deed: &str) {
        if let Some((key, node)) = self.missed_recipient() {
            let name = self.step.host.name(node);
            self.step.breaks(&TRANSFERS, format_args!("{deed}, although its data of key {key} had not reached {name}"));
        }
    }

    /// A key of the handover, and a next replica whose disk lacks it.
    fn missed_recipient(&self) -> Option<(u32, NodeId)> {
        let Handover { owed, losses } = self.process.handover.as_ref()?;
        let next_ring = self.server.rings.get(1)?;

        // A recipient may have lost the data to a fault, or may be no replica any more in a later view.
        let is_outdated = self.written.view.version < self.cluster.latest.view.version;
        if is_outdated || *losses != self.cluster.acknowledged.losses {
            return None;
        }

        owed.iter().find_map(|(key, version)| {
            let recipients = self.replicas_in(next_ring, *key);
            let missed = recipients.without(self.copies_of(*key, version, recipients)).iter().next()?;
            Some((*key, missed))
        })
    }
}
