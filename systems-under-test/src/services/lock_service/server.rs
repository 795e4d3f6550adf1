//! A whole node as a pure state machine: a holder, a voter, the resource and the fencing device, as far as it has them.

use std::sync::Arc;
use std::time::Duration;

use rand::Rng;
use rand_xoshiro::Xoshiro256PlusPlus;

use crate::consensus::raft::Time;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::stepped::unhashed::Unhashed;
use crate::runtime::tuning::Tuning;
use crate::system::{Address, SeededRng};

use super::candidate::Candidate;
use super::fence::{Attempt, Device, Fenced};
use super::layout::Layout;
use super::message::{Access, Accessed, Claim, NodeId, Packet, Process, Record, Reply, Token, Vote};
use super::policy::{Policy, Voters};
use super::resource::Resource;
use super::voter::Voter;
use super::worker::Worker;
use super::{Bug, HOLDER, Output, PORT};

const STANDBY: &str = "standby";

/// The parts of a node that wants to hold the lock.
#[derive(Clone, Hash)]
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

/// The identity and the settings of a process.
pub(crate) struct Start {
    pub process: Process,
    pub cluster: Arc<[Arc<str>]>,
    pub policy: Policy,
    pub bug: Option<Bug>,
    pub chance: SeededRng,
}

#[derive(Clone, Hash)]
pub(crate) struct Server {
    me: NodeId,
    cluster: Arc<[Arc<str>]>,
    layout: Layout,
    /// True if the fencing device reaches the resource over the network. The lock server then sends the resource a
    /// release for the process to cut off, and the resource returns it once the cut is durable.
    fences_remotely: bool,
    /// True if the voter measures leases by the wall clock.
    has_wall_clock: bool,
    pub voter: Voter,
    /// Used on the last node only.
    pub resource: Resource,
    /// Used on the lock server only.
    device: Device,
    /// Decides how the attempts of the device end.
    chance: Unhashed<Xoshiro256PlusPlus>,
    /// The nodes that were cut off, to be reported once this is durable.
    fenced: Vec<NodeId>,
    bug: Option<Bug>,
    /// `None` on the lock server and the resource.
    holder: Option<Holder>,
    /// Changes to make durable before [`Server::synced`].
    pub records: Vec<Record>,
    /// The accepted tokens with their holders, to be reported once they are durable.
    accepted: Vec<(Arc<str>, Token)>,
    answers: Vec<(Address, Packet)>,
}

impl Server {
    /// Creates a node from the records on its disk.
    pub(crate) fn new<'a>(start: Start, records: impl Iterator<Item = &'a Record>, time: Time) -> Server {
        let Start { process, cluster, policy, bug, chance } = start;
        let layout = Layout::new(&cluster);
        let is_last = process.node == layout.resource;
        let (mut resource, mut granted) = (Resource::new(policy.checks_tokens), None);
        for record in records {
            resource.replay(record);
            match record {
                Record::Granted(_) if bug == Some(Bug::TokenRestarts) => tracing::info!(event = "defect-bit"),
                Record::Granted(claim) => granted = Some(*claim),
                _ => {}
            }
        }
        let holder = layout.competes(process.node).then(|| {
            let candidate = Candidate::new(process, policy, layout.resource, time.now, chance.clone()).with_bug(bug);
            let candidate =
                if policy.voters == Voters::Server { candidate.with_server(layout.server) } else { candidate };
            Holder { process, candidate, worker: Worker::new(process) }
        });
        let role = match holder {
            Some(_) => STANDBY,
            None if is_last => "storage",
            None => "voter",
        };
        tracing::info!(event = "role", role);
        let mut server = Server {
            me: process.node,
            cluster,
            layout,
            fences_remotely: policy.fences && layout.is_split(),
            has_wall_clock: policy.voters == Voters::Independent,
            voter: Voter::new(policy, is_last),
            resource,
            device: Device::new(bug),
            chance: Unhashed(chance.detached()),
            fenced: Vec::new(),
            bug,
            holder,
            records: Vec::new(),
            accepted: Vec::new(),
            answers: Vec::new(),
        };
        if process.start > 1 {
            server.voter = server.voter.clone().restarted(granted, server.lease_time(time));
        }
        server
    }

    pub(crate) fn tune(&mut self, tuning: Tuning) {
        if let Some(holder) = &mut self.holder {
            holder.worker.tuning = tuning;
        }
    }

    /// The time by which [`Server::settle`] must be called.
    pub(crate) fn due(&self) -> Duration {
        self.holder.as_ref().map_or(Duration::MAX, Holder::due).min(self.device.due())
    }

    /// The identifier under which the node works, if it holds the lock.
    pub(crate) fn holding(&self, now: Duration) -> Option<Process> {
        self.holder.as_ref().filter(|holder| holder.candidate.held(now).is_some()).map(|holder| holder.process)
    }

    /// Completes a batch of inputs. Passes the holder's messages to `send`, since they do not depend on unsynced data.
    pub(crate) fn settle(&mut self, time: Time, out: &mut Vec<Output>, send: &mut dyn FnMut(&Address, Packet)) {
        if let Some(holder) = &mut self.holder {
            holder.tick(time.now, out);
        }
        self.fence(time.now);
        out.drain(..).for_each(|output| self.act(output, time, send));
    }

    /// Reports that the [records](Server::records) are durable, and passes the answers that waited for them to `send`.
    pub(crate) fn synced(&mut self, send: &mut dyn FnMut(&Address, Packet)) {
        self.records.clear();
        for node in self.fenced.drain(..) {
            tracing::info!(event = "fenced", holder = &*self.cluster[usize::from(node)]);
        }
        for (holder, token) in self.accepted.drain(..) {
            tracing::info!(event = "token-accepted", holder = &*holder, token);
        }
        self.answers.drain(..).for_each(|(to, packet)| send(&to, packet));
    }

    /// Handles a packet.
    pub(crate) fn receive(&mut self, from: Address, packet: Packet, time: Time, out: &mut Vec<Output>) {
        let (now, is_fencing) = (time.now, self.is_fencing(&from));
        match (packet, &mut self.holder) {
            (Packet::Claim(round, claim), _) => {
                let time = self.lease_time(time);
                let (vote, record) = self.voter.claim(claim, time);
                if let (Vote::Refused(..), Some(silent)) = (vote, self.voter.silent(time)) {
                    self.device.begin(silent, claim.process, now, self.chance.0.next_u64());
                }
                if record.is_some() {
                    let holder = &*self.cluster[usize::from(claim.process.node)];
                    tracing::info!(event = "lock-granted", holder, token = claim.token);
                }
                if let Some(record) = record {
                    self.records.push(decide::write(record));
                }
                self.answers.push((from, decide::send(Packet::Vote(round, vote))));
            }
            (Packet::Release(claim), _) if is_fencing => self.fence_remotely(from, claim, now),
            (Packet::Release(claim), _) => {
                let time = self.lease_time(time);
                let is_holder = from.host == self.cluster[usize::from(claim.process.node)];
                if self.voter.release(claim, time) {
                    let holder = &*self.cluster[usize::from(claim.process.node)];
                    tracing::info!(event = "lock-released", holder, by = &*from.host);
                    if !is_holder {
                        tracing::info!(event = "defect-bit");
                    }
                }
            }
            (Packet::Access(access), _) => {
                let number = access.number;
                let answer = self.access(access);
                self.answers.extend(answer.map(|answer| (from, decide::send(Packet::Accessed(number, answer)))));
            }
            (Packet::Vote(round, vote), Some(holder)) => {
                let voter = self.cluster.iter().position(|name| *name == from.host);
                if let Some(voter) = voter {
                    holder.candidate.vote(voter as NodeId, round, vote, now, out);
                }
            }
            (Packet::Accessed(number, answer), Some(holder)) => holder.accessed(number, answer, now, out),
            (Packet::Ask(question, operation), Some(holder)) => holder.worker.ask(from, question, operation),
            (Packet::Ask(question, _), None) => {
                self.answers.push((from, decide::send(Packet::Reply(question, Reply::NotHolder(None)))));
            }
            (Packet::Vote(..) | Packet::Accessed(..) | Packet::Reply(..), _) => {}
        }
    }

    /// The time by which the voter measures leases.
    fn lease_time(&self, time: Time) -> Duration {
        if self.has_wall_clock { time.wall } else { time.now }
    }

    fn access(&mut self, access: Access) -> Option<Accessed> {
        let (holder, token) = (Arc::clone(&self.cluster[usize::from(access.process.node)]), access.token);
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
                let holder = &*self.cluster[usize::from(target.node)];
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
        let is_sender = |node: NodeId| from.host == self.cluster[usize::from(node)];
        self.fences_remotely && (is_sender(self.layout.server) || is_sender(self.layout.resource))
    }

    /// Cuts off a process on the resource, or frees its lock on the lock server. If either message is lost, the next
    /// claim begins another attempt.
    fn fence_remotely(&mut self, from: Address, claim: Claim, now: Duration) {
        if self.me == self.layout.resource {
            self.record_cut(claim.process);
            self.answers.push((from, decide::send(Packet::Release(claim))));
        } else if self.voter.is_held_by(claim.process, now) {
            tracing::info!(event = "fenced", holder = &*self.cluster[usize::from(claim.process.node)]);
            self.voter.fenced(claim.process, now);
        }
    }

    fn cut_off(&mut self, process: Process) {
        if self.fences_remotely {
            let host = Arc::clone(&self.cluster[usize::from(self.layout.resource)]);
            // A cut holds for every token of the process.
            self.answers
                .push((Address { host, port: PORT }, decide::send(Packet::Release(Claim { process, token: 0 }))));
        } else {
            self.fenced.push(process.node);
            self.record_cut(process);
        }
    }

    fn record_cut(&mut self, process: Process) {
        let record = Record::Fenced(process);
        self.resource.replay(&record);
        self.records.push(decide::write(record));
    }

    fn act(&self, output: Output, time: Time, send: &mut dyn FnMut(&Address, Packet)) {
        let of = |node: NodeId| Address { host: Arc::clone(&self.cluster[usize::from(node)]), port: PORT };
        match output {
            Output::Claim(voter, round, claim) => send(&of(voter), Packet::Claim(round, claim)),
            Output::Release(voter, claim) => send(&of(voter), Packet::Release(claim)),
            Output::Access(access) => send(&of(self.layout.resource), Packet::Access(access)),
            Output::Reply(client, question, reply) => send(&client, Packet::Reply(question, reply)),
            Output::Asked => {
                tracing::info!(event = "lock-asked");
                if let (Some(Bug::DeposedRevokes), Some(lapsed)) = (self.bug, self.voter.lapsed(self.lease_time(time)))
                {
                    // Planted defect: the holder may have renewed its lease with the other voters.
                    (0..self.cluster.len()).for_each(|voter| send(&of(voter as NodeId), Packet::Release(lapsed)));
                }
            }
            Output::Acquired(token) => tracing::info!(event = "role", role = HOLDER, term = token),
            Output::Lost => tracing::info!(event = "role", role = STANDBY),
            Output::Began(token) => tracing::info!(event = "work-began", token),
            Output::DefectTriggered => tracing::info!(event = "defect-bit"),
        }
    }
}

impl ShowState for Server {
    fn show_state(&self, state: &mut ShownState) {
        if let Some(holder) = &self.holder {
            holder.candidate.show_state(state);
            holder.worker.show_state(state);
        }
        self.device.show_state(state);
        self.voter.show_state(state);
        self.resource.show_state(state);
    }
}
