//! The driver of a node: receives all pending input, runs the state machines, syncs their changes, and sends.

use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::journal::{Journal, Opened};
use crate::parts::packet;
use crate::system::{Address, Failure, Node, Socket};

use super::candidate::Candidate;
use super::fence::{Attempt, Device, Fenced};
use super::layout::Layout;
use super::message::{Access, Accessed, Claim, NodeId, Packet, Process, Record, Reply, Token, Vote};
use super::policy::{Policy, Voters};
use super::resource::Resource;
use super::voter::Voter;
use super::worker::Worker;
use super::{Bug, HOLDER, Output, PORT};

/// Runs a node until its process ends.
pub async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let Opened { mut journal, segments, .. } = Journal::<Record>::open(node.disk.clone(), None).await?;
    if segments.is_empty() {
        journal.roll(&[]).await?;
    }
    let layout = Layout::of(&node.cluster);
    let is_last = node.number() == usize::from(layout.resource);
    let mut resource = Resource::new(policy.checks_tokens);
    let mut granted = None;
    for record in segments.iter().flat_map(|(_, records)| records) {
        resource.replay(record);
        match record {
            Record::Granted(_) if bug == Some(Bug::TokenRestarts) => tracing::info!(event = "defect-bit"),
            Record::Granted(claim) => granted = Some(*claim),
            _ => {}
        }
    }
    let process = Process { node: node.number() as NodeId, start: node.start };
    let now = node.clock.monotonic();
    let holder = layout.competes(process.node).then(|| {
        let candidate = Candidate::new(process, policy, layout.resource, now, node.chance.clone()).with_bug(bug);
        let candidate = if policy.voters == Voters::Server { candidate.with_server(layout.server) } else { candidate };
        Holder { process, candidate, worker: Worker::new(process) }
    });
    let role = match holder {
        Some(_) => STANDBY,
        None if is_last => "storage",
        None => "voter",
    };
    tracing::info!(event = "role", role);
    let voter = Voter::new(policy, is_last);
    let mut driver = Driver {
        node,
        layout,
        fences_remotely: policy.fences && layout.is_split(),
        socket,
        journal,
        has_wall_clock: policy.voters == Voters::Independent,
        voter,
        resource,
        device: Device::new(bug),
        fenced: Vec::new(),
        bug,
        holder,
        records: Vec::new(),
        accepted: Vec::new(),
        answers: Vec::new(),
    };
    if driver.node.start > 1 {
        let time = driver.lease_time();
        driver.voter = driver.voter.restarted(granted, time);
    }
    driver.run().await
}

const STANDBY: &str = "standby";

/// The parts of a node that wants to hold the lock.
struct Holder {
    process: Process,
    candidate: Candidate,
    worker: Worker,
}

impl Holder {
    fn due(&self) -> Duration {
        self.candidate.due().min(self.worker.due())
    }

    fn tick(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.candidate.tick(now, out);
        self.worker.tick(now, self.candidate.held(now), self.candidate.holder(), out);
    }

    fn accessed(&mut self, number: u32, answer: Accessed, now: Duration, out: &mut Vec<Output>) {
        match answer {
            Accessed::Refused(seen) => self.candidate.is_superseded(seen, now, out),
            Accessed::Fenced if self.worker.awaits(number) => {
                self.process.start += JOINED_AGAIN;
                self.candidate.rejoin(self.process, now, out);
                self.worker.rejoin(self.process);
            }
            _ => {}
        }
        let (held, holder) = (self.candidate.held(now), self.candidate.holder());
        self.worker.accessed(number, answer, now, held, holder, out);
    }
}

/// Added to the start number whenever a process rejoins. No node restarts that often, so identifiers stay unique.
const JOINED_AGAIN: u32 = 1 << 16;

struct Driver {
    node: Node,
    layout: Layout,
    /// True if the fencing device reaches the resource over the network. The lock server then sends the resource a
    /// release for the process to cut off, and the resource returns it once the cut is durable.
    fences_remotely: bool,
    socket: Socket,
    /// It keeps all records, since runs are short.
    journal: Journal<Record>,
    /// True if the voter measures leases by the wall clock.
    has_wall_clock: bool,
    voter: Voter,
    /// Used on the last node only.
    resource: Resource,
    /// Used on the lock server only.
    device: Device,
    /// The nodes that were cut off, to be reported once this is durable.
    fenced: Vec<NodeId>,
    bug: Option<Bug>,
    /// `None` on the lock server and the resource.
    holder: Option<Holder>,
    /// Changes to make durable before the answers are sent.
    records: Vec<Record>,
    /// The accepted tokens with their holders, to be reported once they are durable.
    accepted: Vec<(Arc<str>, Token)>,
    answers: Vec<(Address, Packet)>,
}

impl Driver {
    async fn run(mut self) -> Result<(), Failure> {
        let mut out = Vec::new();
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            let now = self.node.clock.monotonic();
            while let Some((from, bytes)) = self.socket.try_receive() {
                if let Some(packet) = packet::decode(&bytes) {
                    self.receive(from, packet, now, &mut out);
                }
            }
            if let Some(holder) = &mut self.holder {
                holder.tick(now, &mut out);
            }
            self.fence(now);
            // A holder's messages do not depend on unsynced data.
            out.drain(..).for_each(|output| self.act(output));
            if !self.records.is_empty() {
                self.journal.write(&self.records)?;
                self.journal.sync().await?;
                self.records.clear();
            }
            for node in self.fenced.drain(..) {
                tracing::info!(event = "fenced", holder = &*self.node.cluster[usize::from(node)]);
            }
            for (holder, token) in self.accepted.drain(..) {
                tracing::info!(event = "token-accepted", holder = &*holder, token);
            }
            for (to, packet) in self.answers.drain(..) {
                packet::send(&self.socket, &to, &packet);
            }
            let due = self.holder.as_ref().map_or(Duration::MAX, Holder::due).min(self.device.due());
            let left = due.saturating_sub(self.node.clock.monotonic());
            alarm.wait(self.socket.readable(), left).await;
        }
    }

    fn receive(&mut self, from: Address, packet: Packet, now: Duration, out: &mut Vec<Output>) {
        let is_fencing = self.is_fencing(&from);
        match (packet, &mut self.holder) {
            (Packet::Claim(round, claim), _) => {
                let time = self.lease_time();
                let (vote, record) = self.voter.claim(claim, time);
                if let (Vote::Refused(..), Some(silent)) = (vote, self.voter.silent(time)) {
                    self.device.begin(silent, claim.process, now, self.node.chance.next_u64());
                }
                if record.is_some() {
                    let holder = &*self.node.cluster[usize::from(claim.process.node)];
                    tracing::info!(event = "lock-granted", holder, token = claim.token);
                }
                self.records.extend(record);
                self.answers.push((from, Packet::Vote(round, vote)));
            }
            (Packet::Release(claim), _) if is_fencing => self.fence_remotely(from, claim, now),
            (Packet::Release(claim), _) => {
                let time = self.lease_time();
                let is_holder = from.host == self.node.cluster[usize::from(claim.process.node)];
                if self.voter.release(claim, time) {
                    let holder = &*self.node.cluster[usize::from(claim.process.node)];
                    tracing::info!(event = "lock-released", holder, by = &*from.host);
                    if !is_holder {
                        tracing::info!(event = "defect-bit");
                    }
                }
            }
            (Packet::Access(access), _) => {
                let number = access.number;
                let answer = self.access(access);
                self.answers.extend(answer.map(|answer| (from, Packet::Accessed(number, answer))));
            }
            (Packet::Vote(round, vote), Some(holder)) => {
                let voter = self.node.cluster.iter().position(|name| *name == from.host);
                if let Some(voter) = voter {
                    holder.candidate.vote(voter as NodeId, round, vote, now, out);
                }
            }
            (Packet::Accessed(number, answer), Some(holder)) => holder.accessed(number, answer, now, out),
            (Packet::Ask(question, operation), Some(holder)) => holder.worker.ask(from, question, operation),
            (Packet::Ask(question, _), None) => {
                self.answers.push((from, Packet::Reply(question, Reply::NotHolder(None))));
            }
            (Packet::Vote(..) | Packet::Accessed(..) | Packet::Reply(..), _) => {}
        }
    }

    /// The time by which the voter measures leases.
    fn lease_time(&self) -> Duration {
        if self.has_wall_clock { self.node.clock.now() } else { self.node.clock.monotonic() }
    }

    fn access(&mut self, access: Access) -> Option<Accessed> {
        let (holder, token) = (Arc::clone(&self.node.cluster[usize::from(access.process.node)]), access.token);
        let answer = self.resource.access(access, &mut self.records);
        match answer {
            Some(Accessed::Refused(seen)) => tracing::info!(event = "token-refused", holder = &*holder, token, seen),
            Some(Accessed::Fenced) => tracing::info!(event = "fenced-access-refused", holder = &*holder),
            Some(_) => self.accepted.push((holder, token)),
            None => {}
        }
        answer
    }

    /// Handles the result of the fencing device.
    fn fence(&mut self, now: Duration) {
        let Some((Attempt { target, rival, .. }, result)) = self.device.tick(now) else { return };
        match result {
            Fenced::Failed => {
                let holder = &*self.node.cluster[usize::from(target.node)];
                tracing::info!(event = "fencing-failed", holder);
                return;
            }
            Fenced::TakenForDone => tracing::info!(event = "defect-bit"),
            Fenced::Done => {
                self.cut_off(target);
                if self.bug == Some(Bug::BothShoot) {
                    // Planted defect: the silent holder has asked for the same at its own device.
                    tracing::info!(event = "defect-bit");
                    self.cut_off(rival);
                }
                if self.fences_remotely {
                    return;
                }
            }
        }
        self.voter.fenced(target, now);
    }

    /// True if a release from this sender is part of fencing.
    fn is_fencing(&self, from: &Address) -> bool {
        let is_sender = |node: NodeId| from.host == self.node.cluster[usize::from(node)];
        self.fences_remotely && (is_sender(self.layout.server) || is_sender(self.layout.resource))
    }

    /// Cuts off a process on the resource, or frees its lock on the lock server. If either message is lost, the next
    /// claim begins another attempt.
    fn fence_remotely(&mut self, from: Address, claim: Claim, now: Duration) {
        if self.node.number() == usize::from(self.layout.resource) {
            self.record_cut(claim.process);
            self.answers.push((from, Packet::Release(claim)));
        } else if self.voter.is_held_by(claim.process, now) {
            tracing::info!(event = "fenced", holder = &*self.node.cluster[usize::from(claim.process.node)]);
            self.voter.fenced(claim.process, now);
        }
    }

    fn cut_off(&mut self, process: Process) {
        if self.fences_remotely {
            let host = Arc::clone(&self.node.cluster[usize::from(self.layout.resource)]);
            // A cut holds for every token of the process.
            self.answers.push((Address { host, port: PORT }, Packet::Release(Claim { process, token: 0 })));
        } else {
            self.fenced.push(process.node);
            self.record_cut(process);
        }
    }

    fn record_cut(&mut self, process: Process) {
        let record = Record::Fenced(process);
        self.resource.replay(&record);
        self.records.push(record);
    }

    fn act(&self, output: Output) {
        let send = |node: NodeId, packet: &Packet| {
            let host = Arc::clone(&self.node.cluster[usize::from(node)]);
            packet::send(&self.socket, &Address { host, port: PORT }, packet);
        };
        match output {
            Output::Claim(voter, round, claim) => send(voter, &Packet::Claim(round, claim)),
            Output::Release(voter, claim) => send(voter, &Packet::Release(claim)),
            Output::Access(access) => send(self.layout.resource, &Packet::Access(access)),
            Output::Reply(client, question, reply) => {
                packet::send(&self.socket, &client, &Packet::Reply(question, reply));
            }
            Output::Asked => {
                tracing::info!(event = "lock-asked");
                if let (Some(Bug::DeposedRevokes), Some(lapsed)) = (self.bug, self.voter.lapsed(self.lease_time())) {
                    // Planted defect: the holder may have renewed its lease with the other voters.
                    (0..self.node.cluster.len()).for_each(|voter| send(voter as NodeId, &Packet::Release(lapsed)));
                }
            }
            Output::Acquired(token) => tracing::info!(event = "role", role = HOLDER, term = token),
            Output::Lost => tracing::info!(event = "role", role = STANDBY),
            Output::Began(token) => tracing::info!(event = "work-began", token),
            Output::DefectBit => tracing::info!(event = "defect-bit"),
        }
    }
}
