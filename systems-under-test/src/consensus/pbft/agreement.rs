//! The three phases in which replicas agree on the batch for a sequence number (§4.2).

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::process::NodeId;

use super::checkpoints::{interval, window};
use super::message::{Batch, Certificate, Message, Proposal, Sequence, View, Vote};
use super::{Bug, Output, PbftEvent, Record, Replica, Service, Time};

/// The largest number of requests in a batch.
const BATCH: usize = 64;

/// The state of one sequence number.
#[derive(Clone, Debug, Hash)]
pub(super) struct Slot<R> {
    /// The proposal accepted in the latest view, with the vote for it.
    pub accepted: Option<(Proposal<R>, Vote)>,
    /// The latest vote of each node in the first phase. The primary votes by proposing.
    pub prepares: BTreeMap<NodeId, Vote>,
    /// The latest vote of each node in the second phase.
    pub commits: BTreeMap<NodeId, Vote>,
    /// The newest proposal that is prepared: no other can be committed in its view.
    pub prepared: Option<Certificate<R>>,
    /// The proposal that is committed, in any view.
    pub committed: Option<Certificate<R>>,
}

impl<R> Default for Slot<R> {
    fn default() -> Slot<R> {
        Slot { accepted: None, prepares: BTreeMap::new(), commits: BTreeMap::new(), prepared: None, committed: None }
    }
}

/// A request that is not executed yet.
#[derive(Clone, Debug, Hash)]
pub(super) struct Waiting<R> {
    pub request: R,
    /// The time since which the replica waits for the current primary.
    pub since: Duration,
    /// The time at which the request arrived.
    pub arrived: Duration,
    /// The view in which it was last proposed.
    pub proposed: Option<View>,
}

/// The nodes that cast exactly this vote, and with a planted defect also those that voted for another batch.
fn signers(votes: &BTreeMap<NodeId, Vote>, vote: Vote, bug: Option<Bug>) -> BTreeSet<NodeId> {
    let counts = |cast: &Vote| *cast == vote || bug == Some(Bug::DigestIgnored) && cast.view == vote.view;
    votes.iter().filter(|(_, cast)| counts(cast)).map(|(node, _)| *node).collect()
}

impl<S: Service> Replica<S> {
    /// Handles a request from a client or from another replica. A backup passes it on to the primary, and expects it to
    /// be executed in time.
    pub(crate) fn request(&mut self, request: S::Request, now: Duration, out: &mut Vec<Output<S::Request>>) {
        if !self.service.is_authentic(&request) {
            return out.push(Output::Tell(PbftEvent::Forgery));
        }
        if self.waiting.iter().any(|waiting| waiting.request == request) {
            return;
        }
        self.waiting.push(Waiting { request: request.clone(), since: now, arrived: now, proposed: None });
        if self.is_active && !self.leads() {
            out.push(Output::Send(self.size.primary(self.view), decide::send(Message::Relay(request))));
        }
    }

    /// Proposes the requests that have arrived, if this replica is the primary. Call it after all pending messages have
    /// been handled, so that they share a batch.
    pub(crate) fn propose(&mut self, time: Time, out: &mut Vec<Output<S::Request>>) {
        while self.leads() {
            let view = self.view;
            let new = |waiting: &&Waiting<S::Request>| waiting.proposed != Some(view);
            let requests: Vec<S::Request> =
                self.waiting.iter().filter(new).take(BATCH).map(|waiting| waiting.request.clone()).collect();
            let sequence = self.last_accepted().max(self.executed).max(self.low()) + 1;
            if requests.is_empty() || sequence > self.low() + window(self.tuning) {
                return;
            }
            let proposal = Proposal { view, sequence, batch: Batch { at: time.wall.as_millis() as u64, requests } };
            out.push(Output::Broadcast(decide::send(Message::PrePrepare(proposal.clone()))));
            self.accept(proposal, out);
        }
    }

    /// The last sequence number with a proposal in the current view.
    fn last_accepted(&self) -> Sequence {
        let is_current =
            |slot: &Slot<S::Request>| slot.accepted.as_ref().is_some_and(|(_, vote)| vote.view == self.view);
        self.slots.iter().rev().find(|(_, slot)| is_current(slot)).map_or(0, |(sequence, _)| *sequence)
    }

    /// Checks a proposal of another node, and accepts it.
    pub(super) fn pre_prepare(
        &mut self,
        from: NodeId,
        proposal: Proposal<S::Request>,
        out: &mut Vec<Output<S::Request>>,
    ) {
        if from != self.size.primary(proposal.view) || proposal.view != self.view || !self.is_active {
            return;
        }
        if !proposal.batch.requests.iter().all(|request| self.service.is_authentic(request)) {
            return out.push(Output::Tell(PbftEvent::Forgery));
        }
        // The view change has not carried the batches up to its checkpoint, so nothing else protects their numbers.
        if proposal.sequence <= self.base() {
            if self.bug != Some(Bug::ProposalsBelowBase) {
                return;
            }
            out.extend(self.is_in_window(proposal.sequence).then_some(Output::Tell(PbftEvent::DefectTriggered)));
        }
        self.accept(proposal, out);
    }

    /// Accepts a proposal of the current view, and votes for it.
    pub(super) fn accept(&mut self, proposal: Proposal<S::Request>, out: &mut Vec<Output<S::Request>>) {
        let vote = proposal.vote();
        if !self.is_in_window(vote.sequence) {
            return;
        }
        let slot = self.slots.entry(vote.sequence).or_default();
        if let Some((_, earlier)) = slot.accepted.as_ref().filter(|(_, earlier)| earlier.view == vote.view) {
            if *earlier != vote {
                out.push(Output::Tell(PbftEvent::Equivocation(vote.sequence)));
            }
            return;
        }
        for waiting in self.waiting.iter_mut().filter(|waiting| proposal.batch.requests.contains(&waiting.request)) {
            waiting.proposed = Some(vote.view);
        }
        out.push(Output::Write(decide::write(Record::Accepted(proposal.clone()))));
        slot.accepted = Some((proposal, vote));
        slot.prepares.insert(self.size.primary(vote.view), vote);
        if self.size.primary(vote.view) != self.me {
            slot.prepares.insert(self.me, vote);
            out.push(Output::Broadcast(decide::send(Message::Prepare(vote))));
        }
        self.advance(vote.sequence, out);
    }

    /// Counts a vote. Votes can arrive before the proposal, or before the replica has entered the view.
    pub(super) fn count(
        &mut self,
        vote: Vote,
        out: &mut Vec<Output<S::Request>>,
        phase: impl Fn(&mut Slot<S::Request>) -> &mut BTreeMap<NodeId, Vote>,
        from: NodeId,
    ) {
        if !self.is_in_window(vote.sequence) {
            return;
        }
        let votes = phase(self.slots.entry(vote.sequence).or_default());
        if votes.get(&from).is_none_or(|known| known.view <= vote.view) {
            votes.insert(from, vote);
            self.advance(vote.sequence, out);
        }
    }

    /// Enters the next phase of a sequence number if a quorum has voted for the accepted proposal.
    fn advance(&mut self, sequence: Sequence, out: &mut Vec<Output<S::Request>>) {
        let (quorum, view, bug) = (self.quorum(), self.view, self.bug);
        let Some(slot) = self.slots.get_mut(&sequence).filter(|_| self.is_active) else { return };
        let Slot { accepted, prepares, commits, prepared, committed } = slot;
        let Some((proposal, vote)) = accepted.as_ref().filter(|(_, vote)| vote.view == view) else { return };
        if prepared.as_ref().is_none_or(|known| known.proposal.view < view) {
            let signers = signers(prepares, *vote, bug);
            if signers.len() < quorum {
                return;
            }
            if prepares.values().filter(|cast| *cast == vote).count() < self.size.quorum() {
                out.push(Output::Tell(PbftEvent::DefectTriggered));
            }
            let certificate = Certificate { proposal: proposal.clone(), signers };
            out.push(Output::Write(decide::write(Record::Prepared(certificate.clone()))));
            out.push(Output::Tell(PbftEvent::Prepared(sequence)));
            out.push(Output::Broadcast(decide::send(Message::Commit(*vote))));
            *prepared = Some(certificate);
            commits.insert(self.me, *vote);
        }
        let signers = signers(commits, *vote, bug);
        if committed.is_none() && signers.len() >= quorum {
            *committed = Some(Certificate { proposal: proposal.clone(), signers });
            self.execute(out);
        }
    }

    /// Accepts the proof that a batch was committed, from a replica that has it.
    pub(super) fn learn(&mut self, certificate: Certificate<S::Request>, out: &mut Vec<Output<S::Request>>) {
        let sequence = certificate.proposal.sequence;
        if certificate.signers.len() < self.quorum() || sequence <= self.executed || !self.is_in_window(sequence) {
            return;
        }
        let slot = self.slots.entry(sequence).or_default();
        if slot.prepared.as_ref().is_none_or(|known| known.proposal.view < certificate.proposal.view) {
            // A committed batch is also prepared. A restarted replica finds out from it how far it had come.
            out.push(Output::Write(decide::write(Record::Prepared(certificate.clone()))));
            slot.prepared = Some(certificate.clone());
        }
        slot.committed.get_or_insert(certificate);
        self.execute(out);
    }

    /// Executes all committed batches up to the first gap.
    pub(super) fn execute(&mut self, out: &mut Vec<Output<S::Request>>) {
        loop {
            let next = self.slots.get(&(self.executed + 1)).and_then(|slot| slot.committed.clone());
            let Some(Certificate { proposal, .. }) = next else { return };
            let Vote { view, sequence, digest } = proposal.vote();
            self.executed = sequence;
            out.push(Output::Tell(PbftEvent::Executed(sequence, view, digest)));
            self.service.execute(view, &proposal.batch);
            let is_done = |waiting: &Waiting<S::Request>| proposal.batch.requests.contains(&waiting.request);
            let restarts_timer = self.waiting.first().is_some_and(is_done);
            let before = self.waiting.len();
            self.waiting.retain(|waiting| !is_done(waiting));
            if self.waiting.len() < before {
                self.changes_in_a_row = 0;
            }
            // The primary makes progress, even if it needs long for each request (§4.4).
            if let Some(oldest) = self.waiting.first_mut().filter(|_| restarts_timer) {
                oldest.since = self.now;
            }
            if sequence.is_multiple_of(interval(self.tuning)) {
                self.reach_checkpoint(out);
            }
        }
    }
}

impl<S: Service<Request: std::hash::Hash> + ShowState> ShowState for Replica<S> {
    fn show_state(&self, state: &mut ShownState) {
        state.field("view", &self.view);
        state.field("active", &self.is_active);

        let slots = || self.slots.iter();
        state.table(
            "accepted",
            "index",
            slots().map(|(number, slot)| {
                (number, slot.accepted.as_ref().map(|(proposal, _)| ("view", proposal.view, &proposal.batch.requests)))
            }),
        );
        state.table("prepared", "index", slots().map(|(number, slot)| (number, slot.prepared.as_ref().map(shown))));
        state.table("committed", "index", slots().map(|(number, slot)| (number, slot.committed.as_ref().map(shown))));

        state.field("executed", &self.executed);
        state.field("stable", &self.stable.checkpoint.sequence);
        state.table("view_changes", "", self.changes.iter().map(|(node, change)| (node, change.view)));
        self.service.show_state(state);
    }
}

fn shown<R>(certificate: &Certificate<R>) -> impl std::hash::Hash + serde::Serialize {
    ("view", certificate.proposal.view, "by", &certificate.signers)
}
