//! A node: passes packets and time to the [`Server`], and says which records each of its outputs needs.

use std::time::Duration;

use crate::consensus::raft;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::journal::Journal;
use crate::runtime::stepped::unhashed::Unhashed;
use crate::runtime::tuning::Retries;
use crate::runtime::{Boot, Context, Durability, Host, Needs, Protocol, driver, epoch, storage};
use crate::system::{Address, Failure, Node, limit};

use super::message::{Body, Decision, Packet, Reply, TransactionAnswer, Vote};
use super::output::{Output, Record, TransactionEvent};
use super::proof::CommitProof;
use super::server::{Found, Identity, Server};
use super::{PORT, TwoPhaseCommit};

/// The number of records after which a checkpoint replaces them.
const CHECKPOINT: usize = 160;
/// The interval for reporting the number of messages and forced writes.
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
/// An append with entries costs the message and its answer.
const MESSAGES_PER_APPEND: u64 = 2;

/// Runs a node until its process ends.
pub(super) async fn serve(node: Node, system: TwoPhaseCommit) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let opened = storage::open(&node.disk, None).await?;
    if system.settings.protocol == super::Protocol::ThreePhase
        && let Some((_, records)) = opened.segments.last()
    {
        report_recovered(records);
    }

    let epoch = epoch::begin(&node.disk).await?;
    driver::run::<ShardNode>(node, socket, opened.into(), Config { system, epoch }).await
}

pub(super) struct Config {
    pub system: TwoPhaseCommit,
    pub epoch: u32,
}

#[derive(Clone, Hash)]
pub(super) struct ShardNode {
    pub server: Server,
    counts: Unhashed<Counts>,
    out: Vec<Output>,
}

impl Protocol for ShardNode {
    type Config = Config;
    type Packet = Packet;
    type Output = Output;
    type Storage = Journal<Record>;
    type Proof = CommitProof;

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> ShardNode {
        let Config { system, epoch } = boot.config;
        let mut found = Found::default();
        for record in boot.found.iter() {
            found.replay(record, system.settings);
        }

        let identity = Identity { me: cx.host.me, nodes: cx.host.nodes(), epoch, seed: boot.chance.next_u64() };
        let mut server = Server::new(identity, system.settings, system.bug, found, cx.time.now);
        server.tune(cx.host.terms.tuning);
        ShardNode { server, counts: Unhashed(Counts::since(cx.time.now)), out: Vec::new() }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        self.server.advance(cx.time.now, cx.time.wall);

        // Only the nodes of the cluster take part in the protocol. A request may come from any address.
        let peer = cx.host.node_at(&from);
        match packet {
            Packet::Node(message) if let Some(peer) = peer => self.server.receive(peer, message),
            Packet::Raft(message) if let Some(peer) = peer => self.server.receive_raft(peer, message),
            Packet::Request(request) => {
                self.server.expect_retries(Retries::current(&cx.host.terms));
                self.server.request(from, request);
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Duration {
        self.server.deadline()
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        self.server.advance(cx.time.now, cx.time.wall);
        self.resume(None, cx);
    }

    fn emit(&mut self, output: Output, cx: &mut Context<Self>) {
        match output {
            Output::Send(to, message) if to == cx.host.me => self.server.receive_own(message),
            Output::Send(to, message) => {
                self.counts().count_message(&message.body);
                cx.send_to_node(to, &Packet::Node(message));
            }
            Output::SendRaft(to, message) => {
                self.counts().count_raft_message(&message.body);
                cx.send_to_node(to, &Packet::Raft(message));
            }
            Output::Reply(client, reply) => cx.send(&client, &Packet::Reply(reply)),
            Output::Tell(event) => trace_event(cx.host, &event),
            // `resume` has passed the records and the exit to the driver.
            Output::Write(_) | Output::Force(_) | Output::ExitAtSnapshot(_) => {}
        }
    }

    /// Lets the server take a step, and passes its records and other outputs to the driver. `durable` is the index up
    /// to which the replicated log has just become durable.
    fn resume(&mut self, durable: Option<raft::Index>, cx: &mut Context<Self>) {
        if let Some(end) = durable {
            self.server.synced_up_to(end);
        }
        self.server.step_into(&mut self.out);

        let Unhashed(counts) = &mut self.counts;
        let is_batch_done = self.out.is_empty();
        if is_batch_done {
            counts.report_if_due(cx.time.now);
        }

        for output in self.out.drain(..) {
            match output {
                Output::Write(record) => cx.write(record, Durability::Unforced),
                Output::Force(record) => {
                    counts.forced += 1;
                    cx.write(record, Durability::Forced);
                    // The driver passes this index back as `durable`, so that Raft learns which entries are on disk.
                    if let Some(end) = self.server.end_of_log() {
                        cx.track(end);
                    }
                }
                Output::ExitAtSnapshot(index) => cx.exit(format!("the snapshot up to entry {index} cannot be decoded")),
                _ => cx.output(needs(&output), output),
            }
        }
    }

    fn wants_checkpoint(records: usize) -> bool {
        records > limit("checkpoint", CHECKPOINT)
    }

    fn checkpoint(&mut self) -> Option<Vec<Record>> {
        Some(self.server.checkpoint())
    }
}

impl ShardNode {
    fn counts(&mut self) -> &mut Counts {
        &mut self.counts.0
    }
}

/// Returns the records that must be durable before an output leaves. Most outputs wait for all of them, because a
/// message about one transaction can reveal the effect of an unsynced record of another.
fn needs(output: &Output) -> Needs {
    match output {
        Output::Tell(event) if !event.is_durable() => Needs::Nothing,
        // A leader may send entries while it writes them to its own disk.
        Output::SendRaft(_, message) if message.body.is_from_leader() => Needs::Nothing,
        // The results of steps come from the shards, and rely on no record of the coordinator.
        Output::Reply(_, Reply { answer: TransactionAnswer::Found(_), .. }) => Needs::Nothing,
        _ => Needs::Everything,
    }
}

/// The cost of commitment since the last report.
#[derive(Clone)]
struct Counts {
    since: Duration,
    messages: u64,
    forced: u64,
}

impl Counts {
    fn since(since: Duration) -> Counts {
        Counts { since, messages: 0, forced: 0 }
    }

    fn count_message(&mut self, body: &Body) {
        if body.is_commitment() {
            self.messages += 1;
        }
    }

    /// Counts an append with entries, and its answer. Heartbeats don't count, since they are sent without transactions
    /// too.
    fn count_raft_message(&mut self, body: &raft::Body<Decision>) {
        if let raft::Body::Append { entries, .. } = body
            && !entries.is_empty()
        {
            self.messages += MESSAGES_PER_APPEND;
        }
    }

    /// Writes the counts to the trace and resets them, at most once in each interval and unless both are zero.
    fn report_if_due(&mut self, now: Duration) {
        let Counts { since, messages, forced } = *self;
        if now >= since + REPORT_INTERVAL && messages + forced > 0 {
            tracing::info!(event = "spent", messages, forced);
            *self = Counts::since(now);
        }
    }
}

/// Writes the outcomes among recovered records to the trace, because the earlier process may have died before it did.
/// In three-phase commit, a participant can decide alone, so no other node need have reported them.
fn report_recovered(records: &[Record]) {
    for record in records {
        if let Record::Ended(id, commit) = record {
            tracing::info!(
                event = "recovered-ended",
                transaction = id.code(),
                outcome = outcome_word(commit.is_some())
            );
        }
    }
}

fn outcome_word(commit: bool) -> &'static str {
    if commit { "commit" } else { "abort" }
}

fn vote_word(vote: Vote) -> &'static str {
    match vote {
        Vote::Yes(_) => "yes",
        Vote::ReadOnly => "read-only",
        Vote::No => "no",
    }
}

/// Writes an event to the trace.
fn trace_event(host: &Host, event: &TransactionEvent) {
    match *event {
        TransactionEvent::Collects(id, ref participants) => {
            tracing::info!(event = "collects", transaction = id.code(), participants = host.names(participants));
        }
        TransactionEvent::Voted(id, vote) => {
            tracing::info!(event = "voted", transaction = id.code(), vote = vote_word(vote));
        }
        TransactionEvent::AllVoted(id) => tracing::info!(event = "all-voted", transaction = id.code()),
        TransactionEvent::Ended(id, commit) => {
            tracing::info!(event = "ended", transaction = id.code(), outcome = outcome_word(commit));
        }
        TransactionEvent::Decided(id, commit) => {
            tracing::info!(event = "decided", transaction = id.code(), outcome = outcome_word(commit));
        }
        TransactionEvent::LockBroken(id, key) => tracing::info!(event = "lock-broken", prepared = id.code(), key),
        TransactionEvent::Alone(id) => tracing::info!(event = "committed-alone", transaction = id.code()),
        TransactionEvent::TimedOut(id) => tracing::info!(event = "vote-missing", transaction = id.code()),
        TransactionEvent::Aborted(reason) => tracing::info!(event = "aborted", why = reason.describe()),
        TransactionEvent::InDoubt(id) => tracing::info!(event = "in-doubt", transaction = id.code()),
        TransactionEvent::LearntFromPeer(id, peer) => {
            let peer = host.name(peer);
            tracing::info!(event = "learnt-from-peer", transaction = id.code(), peer);
        }
        TransactionEvent::RecoveredPrepared(id) => {
            tracing::info!(event = "recovered-prepared", transaction = id.code())
        }
        TransactionEvent::RecoveredOutcomes(count) => tracing::info!(event = "recovered-outcomes", count),
        TransactionEvent::CameLate => tracing::info!(event = "came-after-end"),
        TransactionEvent::BeganAgain(id) => tracing::info!(event = "began-after-end", transaction = id.code()),
        TransactionEvent::Victim => tracing::info!(event = "gave-way"),
        TransactionEvent::Abandoned => tracing::info!(event = "abandoned"),
        TransactionEvent::Heuristic(id) => tracing::info!(event = "heuristic-abort", transaction = id.code()),
        TransactionEvent::HeuristicDamage(id) => tracing::info!(event = "heuristic-damage", transaction = id.code()),
        TransactionEvent::Terminated(id) => {
            tracing::info!(event = "terminated-without-coordinator", transaction = id.code())
        }
        TransactionEvent::TookOver(id) => tracing::info!(event = "took-over", transaction = id.code()),
        TransactionEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
        TransactionEvent::Raft(term, raft::RaftEvent::Follows) => {
            tracing::info!(event = "role", role = "follower", term)
        }
        TransactionEvent::Raft(term, raft::RaftEvent::Leads(_)) => {
            tracing::info!(event = "role", role = "leader", term)
        }
        TransactionEvent::Raft(..) => {}
    }
}

impl ShowState for ShardNode {
    fn show_state(&self, state: &mut ShownState) {
        self.server.show_state(state);
    }
}
