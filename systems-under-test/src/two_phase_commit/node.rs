//! The driver that connects a [`Server`] to the network, the clock and the disk.

use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::{Journal, Opened};
use crate::parts::{epoch, packet};
use crate::raft;
use crate::system::{Address, Failure, Node, Socket, limit};

use super::defects::Bug;
use super::message::{NodeId, Packet, Reply, TransactionAnswer, TransactionId, Vote};
use super::output::{Output, Record, TransactionEvent};
use super::server::{Found, Identity, Server};
use super::{PORT, Protocol, Settings};

/// The number of records after which a checkpoint replaces them.
const CHECKPOINT: usize = 160;
/// The interval for reporting the number of messages and forced writes.
const COUNT: Duration = Duration::from_millis(200);

/// Runs a node until its process ends.
pub async fn serve(node: Node, settings: Settings, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let Opened { mut journal, segments, torn } = Journal::<Record>::open(node.disk.clone(), None).await?;
    if torn > 0 {
        tracing::info!(event = "torn-record-found", bytes = torn);
    }
    let mut found = Found::default();
    segments.iter().flat_map(|(_, records)| records).for_each(|record| found.replay(record, settings));
    if let Some((_, records)) = segments.last().filter(|_| settings.protocol == Protocol::ThreePhase) {
        report_recovered(records);
    }
    if segments.is_empty() {
        journal.roll(&[]).await?;
    }
    let identity = Identity {
        me: node.number() as NodeId,
        nodes: node.cluster.len() as NodeId,
        epoch: epoch::begin(&node.disk).await?,
        seed: node.chance.next_u64(),
    };
    let server = Server::new(identity, settings, bug, found, node.clock.monotonic());
    let peers = node.cluster.iter().map(|host| Address { host: Arc::clone(host), port: PORT }).collect();
    let counts = Counts { since: node.clock.monotonic(), ..Counts::default() };
    Driver {
        node,
        socket,
        journal,
        server,
        peers,
        written: 0,
        counts,
        held: Held::default(),
        unsynced: Held::default(),
    }
    .run()
    .await
}

/// Reports the outcomes in the last segment, because the earlier process may have died before it could. In
/// three-phase commit, a participant can decide alone, so no other node need have reported them.
fn report_recovered(records: &[Record]) {
    for record in records {
        if let Record::Ended(id, commit) = record {
            tracing::info!(event = "recovered-ended", transaction = id.code(), outcome = outcome(commit.is_some()));
        }
    }
}

fn outcome(commit: bool) -> &'static str {
    if commit { "commit" } else { "abort" }
}

/// A shard may show or forget what an unsynced record of another transaction decides, so most messages wait for all.
fn needs(output: &Output) -> Needs {
    match output {
        Output::SendRaft(_, message) if message.body.is_from_leader() => Needs::Nothing,
        // The coordinator only passes on what the shards have sent.
        Output::Reply(_, Reply { answer: TransactionAnswer::Found(_), .. }) => Needs::Nothing,
        _ => Needs::Everything,
    }
}

struct Driver {
    node: Node,
    socket: Socket,
    journal: Journal<Record>,
    server: Server,
    peers: Vec<Address>,
    /// The number of records since the last checkpoint.
    written: usize,
    counts: Counts,
    held: Held<Output>,
    /// The ends of the log that are not durable yet.
    unsynced: Held<raft::Index>,
}

/// The cost of commitment since the last report.
#[derive(Default)]
struct Counts {
    since: Duration,
    messages: u64,
    forced: u64,
}

impl Driver {
    /// Handles input in batches: reads all waiting datagrams, lets the server process them, makes forced records
    /// durable, and only then sends the messages that rely on them.
    async fn run(mut self) -> Result<(), Failure> {
        let mut out = Vec::new();
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            self.server.advance(self.node.clock.monotonic(), self.node.clock.now());
            while let Some((from, bytes)) = self.socket.try_receive() {
                self.take(from, &bytes);
            }
            loop {
                self.server.settle_into(&mut out);
                if !self.journal.take_progress() && out.is_empty() {
                    break;
                }
                self.carry_out(&mut out).await?;
            }
            if self.written > limit("checkpoint", CHECKPOINT) && self.journal.is_long() {
                let checkpoint = self.server.checkpoint();
                let segment = self.journal.roll(&checkpoint).await?;
                self.journal.keep_from(segment);
                self.written = 0;
            }
            self.count();
            let left = self.server.deadline().saturating_sub(self.node.clock.monotonic());
            self.journal.sync_until(alarm.wait(self.socket.readable(), left)).await?;
        }
    }

    fn take(&mut self, from: Address, bytes: &[u8]) {
        let peer = self.peers.iter().position(|peer| *peer == from);
        match (packet::decode(bytes), peer) {
            (Some(Packet::Node(message)), Some(peer)) => self.server.receive(peer as NodeId, message),
            (Some(Packet::Raft(message)), Some(peer)) => self.server.receive_raft(peer as NodeId, message),
            (Some(Packet::Request(request)), _) => self.server.request(from, request),
            _ => {}
        }
    }

    /// Writes the records, forces them if necessary, then sends the messages.
    async fn carry_out(&mut self, out: &mut Vec<Output>) -> Result<(), Failure> {
        let mut forced = 0;
        for output in &*out {
            match output {
                Output::Force(_) => forced += 1,
                Output::Tell(event) if !event.is_durable() => self.tell(event),
                _ => {}
            }
        }
        self.counts.forced += forced;
        self.journal.write_each(out.iter().filter_map(Output::record).inspect(|_| self.written += 1))?;
        let mut written = None;
        if forced > 0 {
            self.journal.commit().await?;
            written = self.server.end_of_log();
        }

        let commits = self.journal.commits();
        if let Some(end) = self.unsynced.latest(commits, written) {
            self.server.synced_up_to(end);
        }
        self.held.exchange(commits, out, needs);

        for output in out.drain(..) {
            match output {
                Output::Send(to, message) if usize::from(to) == self.node.number() => self.server.receive(to, message),
                Output::Send(to, message) => {
                    self.counts.messages += u64::from(message.body.is_commitment());
                    packet::send(&self.socket, &self.peers[usize::from(to)], &Packet::Node(message));
                }
                Output::SendRaft(to, message) => {
                    // An entry costs a message and its answer. Heartbeats aren't counted, since they are sent without
                    // transactions too.
                    let has_entries =
                        matches!(&message.body, raft::Body::Append { entries, .. } if !entries.is_empty());
                    self.counts.messages += if has_entries { 2 } else { 0 };
                    packet::send(&self.socket, &self.peers[usize::from(to)], &Packet::Raft(message));
                }
                Output::Reply(client, reply) => packet::send(&self.socket, &client, &Packet::Reply(reply)),
                Output::Tell(event) if event.is_durable() => self.tell(&event),
                Output::Tell(_) | Output::Write(_) | Output::Force(_) => {}
            }
        }
        Ok(())
    }

    /// Reports the cost of commitment at intervals.
    fn count(&mut self) {
        let now = self.node.clock.monotonic();
        let Counts { since, messages, forced } = self.counts;
        if now >= since + COUNT && messages + forced > 0 {
            tracing::info!(event = "spent", messages, forced);
            self.counts = Counts { since: now, ..Counts::default() };
        }
    }

    fn tell(&self, event: &TransactionEvent) {
        let code = TransactionId::code;
        match *event {
            TransactionEvent::Collects(id, ref participants) => {
                let names: Vec<&str> =
                    participants.iter().map(|node| &*self.node.cluster[usize::from(*node)]).collect();
                tracing::info!(event = "collects", transaction = code(id), participants = names.join(" "));
            }
            TransactionEvent::Voted(id, vote) => {
                let vote = match vote {
                    Vote::Yes(_) => "yes",
                    Vote::ReadOnly => "read-only",
                    Vote::No => "no",
                };
                tracing::info!(event = "voted", transaction = code(id), vote);
            }
            TransactionEvent::AllVoted(id) => tracing::info!(event = "all-voted", transaction = code(id)),
            TransactionEvent::Ended(id, commit) => {
                tracing::info!(event = "ended", transaction = code(id), outcome = outcome(commit));
            }
            TransactionEvent::Decided(id, commit) => {
                tracing::info!(event = "decided", transaction = code(id), outcome = outcome(commit));
            }
            TransactionEvent::LockBroken(id, key) => tracing::info!(event = "lock-broken", prepared = code(id), key),
            TransactionEvent::Alone(id) => tracing::info!(event = "committed-alone", transaction = code(id)),
            TransactionEvent::TimedOut(id) => tracing::info!(event = "vote-missing", transaction = code(id)),
            TransactionEvent::Aborted(reason) => tracing::info!(event = "aborted", why = reason.describe()),
            TransactionEvent::InDoubt(id) => tracing::info!(event = "in-doubt", transaction = code(id)),
            TransactionEvent::LearntFromPeer(id, peer) => {
                let peer = &*self.node.cluster[usize::from(peer)];
                tracing::info!(event = "learnt-from-peer", transaction = code(id), peer);
            }
            TransactionEvent::RecoveredPrepared(id) => {
                tracing::info!(event = "recovered-prepared", transaction = code(id))
            }
            TransactionEvent::RecoveredOutcomes(count) => tracing::info!(event = "recovered-outcomes", count),
            TransactionEvent::CameLate => tracing::info!(event = "came-after-end"),
            TransactionEvent::BeganAgain(id) => tracing::info!(event = "began-after-end", transaction = code(id)),
            TransactionEvent::Victim => tracing::info!(event = "gave-way"),
            TransactionEvent::Abandoned => tracing::info!(event = "abandoned"),
            TransactionEvent::Heuristic(id) => tracing::info!(event = "heuristic-abort", transaction = code(id)),
            TransactionEvent::HeuristicDamage(id) => tracing::info!(event = "heuristic-damage", transaction = code(id)),
            TransactionEvent::Terminated(id) => {
                tracing::info!(event = "terminated-without-coordinator", transaction = code(id))
            }
            TransactionEvent::TookOver(id) => tracing::info!(event = "took-over", transaction = code(id)),
            TransactionEvent::DefectBit => tracing::info!(event = "defect-bit"),
            TransactionEvent::Raft(term, raft::RaftEvent::Follows) => {
                tracing::info!(event = "role", role = "follower", term)
            }
            TransactionEvent::Raft(term, raft::RaftEvent::Leads(_)) => {
                tracing::info!(event = "role", role = "leader", term)
            }
            TransactionEvent::Raft(..) => {}
        }
    }
}
