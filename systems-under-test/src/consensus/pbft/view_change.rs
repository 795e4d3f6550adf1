//! View changes: the backups replace a primary that is too slow, and the next one repeats what may have been committed
//! (§4.4, §4.5.2).

use std::time::Duration;

use crate::runtime::decide;
use crate::runtime::process::NodeId;

use super::message::{Certificate, Message, NewView, Proposal, Sequence, Stable, View, ViewChange};
use super::{Bug, Output, PbftEvent, Record, Replica, Service, TIMEOUT};

/// The largest number of times that [`TIMEOUT`] doubles. The result is shorter than the time for which a request waits.
pub(crate) const MAX_DOUBLINGS: u32 = 2;

impl<R: Clone> NewView<R> {
    /// The latest stable checkpoint among the view changes.
    pub(super) fn base(&self) -> Sequence {
        self.changes.values().map(|change| change.stable.checkpoint.sequence).max().unwrap_or(0)
    }

    fn prepared(&self) -> impl Iterator<Item = &Proposal<R>> {
        self.changes.values().flat_map(|change| &change.prepared).map(|known| &known.proposal)
    }

    /// The last sequence number with a proposal at the beginning of the view.
    pub(super) fn end(&self) -> Sequence {
        self.prepared().map(|proposal| proposal.sequence).max().unwrap_or(0).max(self.base())
    }

    /// The proposals with which the view begins. A batch that was committed is prepared at a correct node in every
    /// quorum, so it is among them. Numbers without a prepared proposal get an empty batch.
    pub(super) fn proposals(&self) -> Vec<Proposal<R>> {
        let propose = |sequence| {
            let of_number = self.prepared().filter(|proposal| proposal.sequence == sequence);
            let newest = of_number.max_by_key(|proposal| proposal.view);
            Proposal { view: self.view, sequence, batch: newest.map(|known| known.batch.clone()).unwrap_or_default() }
        };
        (self.base() + 1..=self.end()).map(propose).collect()
    }
}

impl<R> ViewChange<R> {
    fn is_valid(&self, quorum: usize) -> bool {
        let is_proven = |Stable { checkpoint, signers }: &Stable| checkpoint.sequence == 0 || signers.len() >= quorum;
        let is_prepared = |known: &Certificate<R>| known.signers.len() >= quorum && known.proposal.view < self.view;
        is_proven(&self.stable) && self.prepared.iter().all(is_prepared)
    }
}

impl<S: Service> Replica<S> {
    /// The time at which the replica asks for the next view: the primary has not had a request executed in time, or has
    /// not begun its view although a quorum asked for it.
    pub(super) fn suspects_at(&self) -> Option<Duration> {
        let timeout = TIMEOUT * (1 << self.changes_in_a_row.min(MAX_DOUBLINGS));
        let since = match self.is_active {
            true if self.leads() => None,
            true => self.waiting.first().map(|oldest| oldest.since),
            false => self.changing_since,
        };
        since.map(|since| since + timeout)
    }

    /// Leaves the current view, and asks for another.
    pub(super) fn leave(&mut self, view: View, now: Duration, out: &mut Vec<Output<S::Request>>) {
        (self.view, self.is_active, self.changing_since) = (view, false, None);
        self.changes_in_a_row += 1;
        let change = self.own_change();
        if self.bug == Some(Bug::PreparedNotCarried) && self.slots.values().any(|slot| slot.prepared.is_some()) {
            out.push(Output::Tell(PbftEvent::DefectTriggered));
        }
        out.push(Output::Write(decide::write(Record::Leaves(view))));
        out.push(Output::Tell(PbftEvent::Leaves(view)));
        out.push(Output::Broadcast(decide::send(Message::ViewChange(change.clone()))));
        self.changes.insert(self.me, change);
        self.try_begin(now, out);
    }

    /// This replica's request for the current view.
    pub(super) fn own_change(&self) -> ViewChange<S::Request> {
        let prepared = match self.bug {
            Some(Bug::PreparedNotCarried) => Vec::new(),
            _ => self.slots.values().filter_map(|slot| slot.prepared.clone()).collect(),
        };
        ViewChange { view: self.view, stable: self.stable.clone(), prepared }
    }

    /// Counts the requests for later views. A replica joins f + 1 others, since one of them is correct (§4.5.2).
    pub(super) fn count_change(
        &mut self,
        from: NodeId,
        change: ViewChange<S::Request>,
        now: Duration,
        out: &mut Vec<Output<S::Request>>,
    ) {
        let is_old = self.changes.get(&from).is_some_and(|known| known.view > change.view);
        if is_old || !change.is_valid(self.quorum()) {
            return;
        }
        self.changes.insert(from, change);
        let later = self.changes.values().map(|change| change.view).filter(|view| *view > self.view);
        let later: Vec<View> = later.collect();
        match later.iter().min() {
            Some(view) if later.len() > self.size.faulty() => self.leave(*view, now, out),
            _ => self.try_begin(now, out),
        }
    }

    /// Begins the view if a quorum asked for it and this replica is its primary.
    fn try_begin(&mut self, now: Duration, out: &mut Vec<Output<S::Request>>) {
        // A node that already asks for a later view has given up this one, too.
        if self.is_active || self.changes.values().filter(|change| change.view >= self.view).count() < self.quorum() {
            return;
        }
        self.changing_since.get_or_insert(now);
        let of_view = self.changes.iter().filter(|(_, change)| change.view == self.view);
        if self.size.primary(self.view) == self.me && of_view.clone().count() >= self.quorum() {
            let changes = of_view.map(|(node, change)| (*node, change.clone())).collect();
            let new_view = NewView { view: self.view, changes };
            out.push(Output::Broadcast(decide::send(Message::NewView(new_view.clone()))));
            self.begin(new_view, now, out);
        }
    }

    /// Enters a view, and votes for the proposals with which it begins.
    pub(super) fn begin(&mut self, new_view: NewView<S::Request>, now: Duration, out: &mut Vec<Output<S::Request>>) {
        let NewView { view, changes } = &new_view;
        let (view, quorum) = (*view, self.quorum());
        let is_new = view > self.view || view == self.view && !self.is_active;
        let is_valid = |change: &ViewChange<S::Request>| change.view == view && change.is_valid(quorum);
        if !is_new || changes.len() < quorum || !changes.values().all(is_valid) {
            return;
        }
        let proposals = new_view.proposals();
        let end = new_view.end();
        (self.view, self.is_active) = (view, true);
        out.push(Output::Write(decide::write(Record::Enters(new_view.clone()))));
        out.push(Output::Tell(PbftEvent::Enters(view, end)));
        self.new_view = Some(new_view);
        for waiting in &mut self.waiting {
            waiting.since = now;
        }
        for proposal in proposals {
            self.accept(proposal, out);
        }
    }
}
