//! The loops of a node with data and of the witness: receive all pending input, run the state machine, write, sync and
//! send.

use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::{Journal, Opened};
use crate::parts::packet;
use crate::parts::store::storage::{Record, Storage};
use crate::raft::{Index, NodeId, Time};
use crate::system::{Address, Failure, Node, Socket};

use super::leading::Waiting;
use super::message::{Packet, Process, Report, Ruling};
use super::policy::Policy;
use super::replica::{Output, Replica, ReplicaEvent, Start};
use super::witness::{Grant, Witness};
use super::{Bug, PORT, data_nodes};

/// The delay of syncs with a planted defect that confirms entries before.
const LATE_SYNC: Duration = Duration::from_millis(250);

/// Runs a node until its process dies. The last node is the witness.
pub async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let peers: Vec<Address> = node.cluster.iter().map(|host| Address { host: Arc::clone(host), port: PORT }).collect();
    let nodes = data_nodes(&node.cluster);
    if node.number() == usize::from(nodes) {
        return serve_witness(&node, &socket, &peers, (policy, bug)).await;
    }
    let (storage, found) = Storage::open(node.disk.clone(), None).await?;
    let epoch = found.state.map_or(0, |state| state.term);
    let start = Start { epoch, snapshot: found.snapshot, log: found.log };
    let (end, cut) = (start.log.last_index(), start.log.base().index);
    if end > 0 || epoch > 0 {
        let chain = start.log.chain_at(end);
        tracing::info!(event = "recovered-from-disk", entries = end, term = epoch, chain);
    }
    if cut > 0 {
        tracing::info!(event = "restored", index = cut);
    }
    tracing::info!(event = "role", role = "replica", term = epoch);
    let me = Process { node: node.number() as NodeId, start: node.start };
    let replica = Replica::new(me, nodes, (policy, bug), start);
    Driver {
        node,
        socket,
        storage,
        replica,
        peers,
        bug,
        sync_at: None,
        held: Held::default(),
        unsynced: Held::default(),
    }
    .run()
    .await
}

/// Runs the witness. Its grants are durable before it answers.
async fn serve_witness(
    node: &Node,
    socket: &Socket,
    peers: &[Address],
    (policy, bug): (Policy, Option<Bug>),
) -> Result<(), Failure> {
    let Opened { mut journal, segments, .. } = Journal::<Grant>::open(node.disk.clone(), None).await?;
    let known = segments.iter().flat_map(|(_, grants)| grants).next_back().copied();
    let now = node.clock.monotonic();
    let mut witness = Witness::new(known.unwrap_or_default(), data_nodes(&node.cluster), (policy, bug), now);
    if segments.is_empty() {
        journal.roll(&[]).await?;
    }
    tracing::info!(event = "role", role = "witness", term = witness.grant().epoch);
    loop {
        let before = witness.grant();
        let mut rulings: Vec<(NodeId, Ruling)> = Vec::new();
        while let Some((from, bytes)) = socket.try_receive() {
            let Some(Packet::Report(report)) = packet::decode(&bytes) else { continue };
            let Some(sender) = peers.iter().position(|peer| peer.host == from.host) else { continue };
            rulings.extend(witness.report(sender as NodeId, report, node.clock.monotonic()));
        }
        let grant = witness.grant();
        if grant != before {
            if journal.is_long() {
                let segment = journal.roll(&[grant]).await?;
                journal.keep_from(segment);
            } else {
                journal.write(&[grant])?;
                journal.sync().await?;
            }
        }
        if grant.epoch != before.epoch {
            tracing::info!(event = "epoch-began", term = grant.epoch);
        }
        for (to, ruling) in rulings {
            packet::send(socket, &peers[usize::from(to)], &Packet::Ruling(ruling));
        }
        socket.readable().await;
    }
}

struct Driver {
    node: Node,
    socket: Socket,
    storage: Storage,
    replica: Replica,
    /// All nodes. The last one is the witness.
    peers: Vec<Address>,
    bug: Option<Bug>,
    /// The time of the next late sync.
    sync_at: Option<Duration>,
    held: Held<Output>,
    /// The ends of the log that are not durable yet.
    unsynced: Held<Index>,
}

impl Driver {
    async fn run(mut self) -> Result<(), Failure> {
        let mut out = Vec::new();
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            while let Some((from, bytes)) = self.socket.try_receive() {
                if let Some(packet) = packet::decode(&bytes) {
                    self.handle(from, packet, &mut out);
                }
            }
            let now = self.node.clock.monotonic();
            if now >= self.replica.deadline() {
                self.replica.tick(now, &mut out);
            }
            self.replica.settle(now, &mut out);
            while self.storage.journal().take_progress() || !out.is_empty() {
                if let Some(end) = self.carry_out(std::mem::take(&mut out)).await? {
                    self.replica.synced(end, self.node.clock.monotonic(), &mut out);
                }
            }
            let now = self.node.clock.monotonic();
            if self.sync_at.take_if(|at| now >= *at).is_some() {
                self.storage.sync().await?;
            }
            let rest = self.replica.deadline().saturating_sub(self.node.clock.monotonic());
            self.storage.journal().sync_until(alarm.wait(self.socket.readable(), rest)).await?;
        }
    }

    fn handle(&mut self, from: Address, packet: Packet, out: &mut Vec<Output>) {
        let time = Time { now: self.node.clock.monotonic(), wall: self.node.clock.now() };
        let sender = packet::sender_among(&self.peers, &from).map(|peer| peer as NodeId);
        match (packet, sender) {
            (Packet::Request(request), _) => self.replica.request(from, request, time, out),
            (packet, Some(sender)) => self.replica.receive(sender, packet, time.now, out),
            (_, None) => {}
        }
    }

    /// Writes, syncs and sends. Returns the index up to which the log is durable, if that has changed.
    async fn carry_out(&mut self, mut out: Vec<Output>) -> Result<Option<Index>, Failure> {
        let mut records = Vec::new();
        let mut wrote = false;
        for output in &out {
            match output {
                Output::WriteEpoch(epoch) => records.push(Record::State(*epoch, None, 0)),
                Output::WriteTruncation(index) => records.push(Record::Truncate(*index)),
                Output::WriteEntry(index, chain, entry) => {
                    records.push(Record::Entry(entry.clone()));
                    tracing::info!(event = "appended", index, term = entry.term, chain);
                }
                Output::WriteSnapshot(snapshot, base) => {
                    self.storage.write(&std::mem::take(&mut records)).await?;
                    self.storage.save(snapshot, *base).await?;
                    wrote = true;
                }
                Output::Tell(event) => report(*event),
                Output::Send(..) | Output::Report | Output::Reply(..) => {}
            }
        }
        wrote |= !records.is_empty();
        self.storage.write(&records).await?;
        self.withhold_late_replies(&mut out);
        // Replicas write entries in parallel with the primary, which counts its own copy only once it is durable.
        // Replies to clients do not depend on this batch. Other messages confirm writes, so they wait for the sync.
        let may_go_first = |output: &Output| matches!(output, Output::Send(_, Packet::Append(_)) | Output::Reply(..));
        let (first, mut rest): (Vec<Output>, Vec<Output>) = out.into_iter().partition(may_go_first);
        self.send(first);

        let only_appends = records.iter().all(|record| matches!(record, Record::Entry(_)));
        if self.bug == Some(Bug::LastReplicaUnclean) && only_appends {
            if !records.is_empty() {
                self.sync_at.get_or_insert(self.node.clock.monotonic() + LATE_SYNC);
                tracing::info!(event = "defect-bit");
            }
        } else if only_appends {
            self.storage.journal().commit().await?;
        } else {
            // The held messages belong to an earlier epoch, or speak of removed entries.
            self.held.clear();
            self.storage.sync().await?;
        }

        // A report describes this commit. The log may have grown by the time that it leaves.
        let witness = (self.peers.len() - 1) as NodeId;
        for output in rest.iter_mut().filter(|output| matches!(output, Output::Report)) {
            *output = Output::Send(witness, Packet::Report(self.replica.report(Duration::ZERO)));
        }

        let commits = self.storage.journal().commits();
        self.held.exchange(commits, &mut rest, |_| Needs::Everything);
        self.send(rest);
        Ok(self.unsynced.latest(commits, wrote.then(|| self.replica.end())))
    }

    /// Drops the replies of a batch with acknowledgements if the lease has ended while the batch waited for the disk.
    /// The clients ask again.
    fn withhold_late_replies(&self, out: &mut Vec<Output>) {
        let acknowledgement = |output: &Output| match output {
            Output::Tell(event @ ReplicaEvent::Acknowledged(..)) => Some(*event),
            _ => None,
        };
        if self.replica.may_answer(self.node.clock.monotonic()) || out.iter().find_map(acknowledgement).is_none() {
            return;
        }
        if self.bug == Some(Bug::ReplyOutlivesLease) {
            report(ReplicaEvent::DefectBit);
        } else {
            report(ReplicaEvent::LeaseEnded);
            out.retain(|output| !matches!(output, Output::Reply(..)) && acknowledgement(output).is_none());
        }
        // What is left leaves only now, so the rules must judge it again.
        out.iter().filter_map(acknowledgement).for_each(report);
    }

    fn send(&self, out: Vec<Output>) {
        let send = |to: &Address, packet: &Packet| packet::send(&self.socket, to, packet);
        for output in out {
            match output {
                // The lease begins when the report is sent. A slow sync before it must not shorten the lease.
                Output::Send(witness, Packet::Report(report)) => {
                    let report = Report { sent: self.node.clock.monotonic(), ..report };
                    send(&self.peers[usize::from(witness)], &Packet::Report(report));
                }
                Output::Send(node, packet) => send(&self.peers[usize::from(node)], &packet),
                Output::Reply(client, reply) => send(&client, &Packet::Reply(reply)),
                _ => {}
            }
        }
    }
}

fn report(event: ReplicaEvent) {
    match event {
        ReplicaEvent::Leads(term, end) => {
            tracing::info!(event = "role", role = "primary", term, end = end.index);
            tracing::info!(event = "promoted", term);
        }
        ReplicaEvent::Deposed(term) => {
            tracing::info!(event = "role", role = "replica", term);
            tracing::info!(event = "deposed", term);
        }
        ReplicaEvent::Rewound(from, count, commit) => tracing::info!(event = "log-truncated", from, count, commit),
        ReplicaEvent::Compacted(index) => tracing::info!(event = "snapshot-taken", index),
        ReplicaEvent::Installed(index, chain, commit) => {
            tracing::info!(event = "snapshot-installed", index, chain, commit);
            tracing::info!(event = "restored", index);
        }
        ReplicaEvent::Applied(index, term, chain, None) => tracing::info!(event = "applied", index, term, chain),
        ReplicaEvent::Applied(index, term, chain, Some((key, value))) => {
            tracing::info!(event = "applied", index, term, chain, key, value);
        }
        ReplicaEvent::Acknowledged(index, term, chain) => {
            tracing::info!(event = "write-acknowledged", index, term, chain);
        }
        ReplicaEvent::LeaseEnded => tracing::info!(event = "lease-ended"),
        ReplicaEvent::Waits(Waiting::Ends) => tracing::info!(event = "fell-back"),
        ReplicaEvent::Waits(Waiting::Resumes) => tracing::info!(event = "replica-caught-up"),
        ReplicaEvent::ReadLocally(key, Some(value), index) => tracing::info!(event = "read-locally", key, value, index),
        ReplicaEvent::ReadLocally(key, None, index) => tracing::info!(event = "read-locally", key, index),
        ReplicaEvent::DefectBit => tracing::info!(event = "defect-bit"),
    }
}
