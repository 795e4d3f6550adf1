//! A node: passes packets and time to the [`Server`], and says which records each of its outputs needs (thesis §3.8).

mod rounds;

use std::hash::{Hash, Hasher};
use std::time::Duration;

use crate::consensus::raft::{self, Body, HardState, Index, Life, Message, NodeId, Term};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::storage::Recovered;
use crate::runtime::transport::Bounded;
use crate::runtime::tuning::Switch;
use crate::runtime::{Boot, Context, Durability, Host, Needs, Protocol, driver, storage};
use crate::stores::store::storage::{Record, Save, Storage};
use crate::system::{Address, Failure, Node};

use super::defects::Bug;
use super::message::{Ask, Command, Packet};
use super::proof::StoreProof;
use super::server::{Output, RaftKvEvent, Server, Unfit};
use super::startup::{Process, Startup};
use super::{PORT, Reads, Settings};
use rounds::SentAcks;

/// The files that tell version 1 not to use the disk. Disks may lose one.
const NEEDS_VERSION_2: [&str; 2] = ["needs-version-2", "needs-version-2-copy"];

/// Opens the node's socket and storage, and runs the node until its process dies.
pub(super) async fn serve(mut node: Node, config: Config) -> Result<(), Failure> {
    let socket = Bounded(node.bind(PORT)?);
    if config.settings.version == 1 && needs_version_2(&node) {
        return Err("this disk needs version 2".into());
    }

    let open = |disk| Storage::open(disk, config.bug.and_then(Bug::in_store));
    let (mut storage, found) = storage::open_or_discard(&mut node, open).await?;

    // A new disk gets a hard state at once, so that a later loss of data is not mistaken for a new disk.
    if Startup::is_founder(&found, node.has_new_disk, config.bug) {
        storage.write(&[hard_state_record(HardState::default())]).await?;
        storage.sync().await?;
    }

    driver::run::<RaftNode>(node, socket, Recovered { storage, found }, config).await
}

/// True if the node's disk has one of the marker files that [`refuse_version_1`] writes.
fn needs_version_2(node: &Node) -> bool {
    node.disk.list().iter().any(|name| NEEDS_VERSION_2.contains(&name.as_str()))
}

fn hard_state_record(state: HardState) -> Record {
    Record::State(state.term, state.vote, state.life)
}

pub(super) struct Config {
    pub settings: Settings,
    pub bug: Option<Bug>,
}

#[derive(Clone)]
pub(super) struct RaftNode {
    pub server: Server,
    /// The machine's incarnation.
    life: Life,
    /// When entries and truncations are synced.
    log_durability: Durability,
    bug: Option<Bug>,
    /// The last vote that this process has sent.
    voted: Option<Vote>,
    /// The index that this process last acknowledged.
    acknowledged: Index,
    /// Present if the node answers rounds of heartbeats early (`rounds.rs`).
    sent_acks: Option<SentAcks>,
    /// The server's outputs of the current batch.
    pub out: Vec<Output>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct Vote {
    term: Term,
    candidate: NodeId,
}

/// The other fields are constant, or only affect the trace.
impl Hash for RaftNode {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.server.hash(hasher);
    }
}

impl Protocol for RaftNode {
    type Config = Config;
    type Packet = Packet;
    type Output = Output;
    type Storage = Storage;
    type Proof = StoreProof;

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> RaftNode {
        let Boot { config: Config { settings, bug }, found, chance } = boot;
        let host = cx.host;
        let process = Process { me: host.me, nodes: host.nodes(), is_replacement: host.has_new_disk };
        let startup = Startup::new(found, process, settings, bug, || chance.next_u64()).numbered(host.start);
        report_recovery(host, &startup);

        let life = startup.start.state.life;
        let mut out = Vec::new();
        let mut server = Server::new(startup.start, settings, bug, cx.time, &mut out);
        server.tune(host.terms.tuning);

        let log_durability = match bug {
            Some(Bug::AckBeforeSync) => Durability::LazyByDefect,
            _ if settings.lazy_sync => Durability::Lazy,
            _ => Durability::Forced,
        };

        // A follower can answer a heartbeat before its entries are synced (`rounds.rs`). That helps only if reads wait
        // for heartbeats, and if the node handles packets while it syncs, as it does with group commit.
        let answers_early = settings.reads == Reads::Index && host.terms.tuning.has(Switch::GroupCommit);
        let sent_acks = if answers_early { Some(SentAcks::default()) } else { None };

        RaftNode { server, life, log_durability, bug, voted: None, acknowledged: 0, sent_acks, out }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        let peer = cx.host.node_at(&from);
        let is_version_1 = cx.host.version == 1;
        let out = &mut self.out;

        match packet {
            Packet::Node(message) if let Some(peer) = peer => self.server.message(peer, message, cx.time, out),
            Packet::Request(request) => self.server.request(from, request, cx.time, out),

            // Version 1 cannot decode these messages.
            Packet::Ask(_, Ask::Flag(_)) | Packet::AskToAgree | Packet::Agrees(_) if is_version_1 => {}
            // The leader admits this node only if it agrees to the features of version 2, which version 1 cannot do.
            Packet::RequireAgreement if is_version_1 => out.push(Output::Exit(Unfit::Cluster)),

            Packet::AskToAgree | Packet::RequireAgreement if let Some(peer) = peer => out.push(Output::Agree(peer)),
            Packet::Agrees(life) if let Some(peer) = peer => self.server.agrees(peer, life),
            // An operator's request.
            Packet::Ask(number, ask) => {
                let response = self.server.operate(number, &ask, out);
                cx.send(&from, &Packet::Told(number, response));
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Duration {
        self.server.raft().deadline()
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.server.tick(cx.time, &mut self.out);
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        self.server.settle(cx.time, &mut self.out);
        self.submit(cx);
    }

    /// Sends or traces an output. The driver calls this once the records that the output needs are on the disk.
    fn emit(&mut self, output: Output, cx: &mut Context<Self>) {
        match output {
            Output::Raft(raft::Output::Send(peer, message)) => self.send(peer, message, cx),
            Output::Reply(client, reply) => cx.send(&client, &Packet::Reply(reply)),
            Output::AskToAgree(peer) => cx.send_to_node(peer, &Packet::AskToAgree),
            Output::RequireAgreement(peer) => cx.send_to_node(peer, &Packet::RequireAgreement),
            Output::Agree(peer) => cx.send_to_node(peer, &Packet::Agrees(self.life)),
            Output::Raft(raft::Output::WriteEntry(index, chain, entry)) => {
                tracing::info!(event = "appended", index, term = entry.term, chain);
            }
            Output::Raft(raft::Output::Tell(term, event)) => self.report_raft(cx.host, term, event),
            Output::Tell(event) => report(event),
            // `submit` has already passed the other writes and the exit to the driver.
            Output::Raft(_) | Output::Exit(_) => {}
        }
    }

    /// Continues after a round of writes. `durable` is the index up to which the log has just become durable, if any.
    fn resume(&mut self, durable: Option<Index>, cx: &mut Context<Self>) {
        let Some(end) = durable else { return };

        // A leader sends no acknowledgement, but from now on it counts its own copy towards a majority.
        if self.server.raft().leads() {
            self.report_acknowledged(end);
        }

        self.server.synced(end, cx.time, &mut self.out);
        self.submit(cx);
    }

    fn values_in(record: &Record) -> Vec<i64> {
        Vec::from_iter(record.written())
    }
}

impl RaftNode {
    /// Passes the outputs of a batch to the driver: the records to write, and the other outputs with what each needs on
    /// the disk before it leaves.
    fn submit(&mut self, cx: &mut Context<Self>) {
        // A message that may overtake the sync of entries must still wait for a new term or vote.
        let writes_state = self.out.iter().any(|output| matches!(output, Output::Raft(raft::Output::WriteState(_))));
        let early_needs = if writes_state { Needs::Everything } else { Needs::Written };

        for output in self.out.drain(..) {
            match output {
                Output::Raft(raft::Output::WriteState(state)) => {
                    cx.write(hard_state_record(state), Durability::Barrier)
                }
                Output::Raft(raft::Output::WriteTruncation(index)) => {
                    // Messages that still wait for a sync may acknowledge the removed entries, so they are dropped.
                    cx.drop_held();
                    cx.write(Record::Truncate(index), self.log_durability);
                }
                Output::Raft(raft::Output::WriteEntry(_, _, ref entry)) => {
                    cx.write(Record::Entry(entry.clone()), self.log_durability);
                    // The output is passed on as well, so that `emit` traces the entry.
                    cx.output(Needs::Nothing, output);
                }
                Output::Raft(raft::Output::WriteSnapshot(snapshot, base)) => cx.save(Save::Snapshot(snapshot, base)),

                Output::Raft(raft::Output::Send(peer, message)) => {
                    submit_message(peer, message, self.sent_acks.as_ref(), early_needs, cx);
                }
                Output::Agree(_) => {
                    // The node promises never to run version 1 again, so the marker files must be durable first. The
                    // driver holds back all outputs that follow a save, so `Needs::Nothing` is enough.
                    refuse_version_1(self.bug, cx);
                    cx.output(Needs::Nothing, output);
                }
                // Replies show only committed entries, so they do not depend on this batch's writes.
                Output::Reply(..) => cx.output(Needs::Nothing, output),
                Output::AskToAgree(_) | Output::RequireAgreement(_) => cx.output(Needs::Nothing, output),
                Output::Raft(raft::Output::Tell(..)) | Output::Tell(_) => cx.output(Needs::Nothing, output),
                Output::Exit(unfit) => cx.exit(unfit.to_string()),
            }
        }

        // The driver passes this index to `resume` once the batch is durable.
        if cx.has_writes() {
            cx.track(self.server.raft().log().last_index());
        }
    }

    /// Sends a message of the consensus module, and reports the promises that the message makes.
    fn send(&mut self, peer: NodeId, message: Message<Command>, cx: &mut Context<Self>) {
        self.report_vote(cx.host, peer, &message);
        if let Body::Matched { index, .. } = message.body {
            self.report_acknowledged(index);
        }

        if let Some(sent_acks) = &mut self.sent_acks {
            sent_acks.note(&message);
        }
        cx.send_to_node(peer, &Packet::Node(message));
    }

    /// Reports a vote when it leaves the node. A candidate that requests votes has voted for itself.
    fn report_vote<C>(&mut self, host: &Host, peer: NodeId, message: &Message<C>) {
        let candidate = match message.body {
            Body::RequestVote { .. } => host.me,
            Body::Vote { granted: true, .. } => peer,
            _ => return,
        };

        // A candidate asks several nodes, and a voter may repeat its answer. Each vote is reported once.
        let vote = Vote { term: message.term, candidate };
        if self.voted != Some(vote) {
            self.voted = Some(vote);
            tracing::info!(event = "voted", term = vote.term, candidate = host.name(candidate), life = self.life);
        }
    }

    /// Traces the index up to which the node promises to keep its log, if that index has changed.
    fn report_acknowledged(&mut self, index: Index) {
        if self.acknowledged != index {
            self.acknowledged = index;
            tracing::info!(event = "acknowledged", index, life = self.life);
        }
    }

    /// Writes an event of the consensus module to the trace.
    fn report_raft(&self, host: &Host, term: Term, event: raft::RaftEvent) {
        let members = self.server.raft().configuration();

        match event {
            raft::RaftEvent::Follows => tracing::info!(event = "role", role = "follower", term),
            raft::RaftEvent::Stands | raft::RaftEvent::StandsAgain => {
                let log = self.server.raft().log();
                let (last_term, end) = (log.last_term(), log.last_index());
                tracing::info!(event = "role", role = "candidate", term, last_term, end);
                if event == raft::RaftEvent::StandsAgain {
                    tracing::info!(event = "election-repeated", term);
                }
            }
            raft::RaftEvent::VotesFor(candidate, (last_term, end)) => {
                tracing::info!(event = "votes-for", term, candidate = host.name(candidate), last_term, end);
            }
            raft::RaftEvent::FindsLogBehind { candidate: (its_term, its_end), mine: (last_term, end) } => {
                tracing::info!(event = "log-found-behind", term, its_term, its_end, last_term, end);
            }
            raft::RaftEvent::Leads(end) => {
                tracing::info!(event = "role", role = "leader", term, end, voters = host.names(&members.voters));
                tracing::info!(event = "elected", term);
            }
            raft::RaftEvent::StepsDown => tracing::info!(event = "leader-stepped-down", term),
            raft::RaftEvent::TwoLeaders(other) => {
                tracing::error!(event = "two-leaders", term, other = host.name(other))
            }
            raft::RaftEvent::Truncates(from, count, commit) => {
                tracing::info!(event = "log-truncated", from, count, commit);
            }
            raft::RaftEvent::ConfigurationTruncated { from, in_force } => {
                tracing::info!(event = "configuration-truncated", from, in_force);
            }
            raft::RaftEvent::SnapshotInstalled { index, chain, follows, commit } => {
                tracing::info!(event = "snapshot-installed", index, chain, follows, commit);
            }
            raft::RaftEvent::SnapshotStale => tracing::info!(event = "snapshot-stale"),
            raft::RaftEvent::SnapshotSent(to) => tracing::info!(event = "snapshot-sent", to = host.name(to)),
            raft::RaftEvent::Configuration(index) => {
                let voters = host.names(&members.voters);
                let learners = host.names(&members.learners);
                tracing::info!(event = "configuration-changed", index, voters, learners);
            }
            raft::RaftEvent::JointConfiguration(index) => tracing::info!(event = "joint-configuration", index),
            raft::RaftEvent::LearnerPromoted(node) => {
                tracing::info!(event = "learner-promoted", learner = host.name(node))
            }
            raft::RaftEvent::LeaderRemoved => tracing::info!(event = "leader-removed", term),
            raft::RaftEvent::RemovedNodeCampaigns(node) => {
                tracing::info!(event = "removed-node-campaigns", candidate = host.name(node));
            }
            raft::RaftEvent::Joined => tracing::info!(event = "joined-anew", term),
            raft::RaftEvent::HandsOver(to) => {
                tracing::info!(event = "leadership-handed-over", term, to = host.name(to))
            }
            raft::RaftEvent::TransferFailed => tracing::info!(event = "transfer-failed", term),
            raft::RaftEvent::DeposedInsideLease => tracing::info!(event = "deposed-inside-lease", term),
            raft::RaftEvent::OlderTermOnMajority => tracing::info!(event = "older-term-on-majority", term),
            raft::RaftEvent::ChangeLeftOpen => tracing::info!(event = "change-left-open", term),
            raft::RaftEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
        }
    }
}

/// Passes a message of the consensus module to the driver, with what must be on the disk before the message leaves:
/// everything, or only `early_needs` if the message may overtake the sync of entries. `sent_acks` is `None` unless the
/// node answers heartbeat rounds early.
fn submit_message(
    peer: NodeId,
    message: Message<Command>,
    sent_acks: Option<&SentAcks>,
    early_needs: Needs,
    cx: &mut Context<RaftNode>,
) {
    // Followers write entries in parallel with the leader, which counts its own copy only once it is durable (thesis
    // §10.2.1).
    let may_overtake = message.body.is_from_leader() || sent_acks.is_some_and(|acks| acks.can_skip_sync(&message));
    if may_overtake {
        return cx.output(early_needs, Output::Raft(raft::Output::Send(peer, message)));
    }

    // The message must wait for the sync. If it also acknowledges a new heartbeat round, that part is sent ahead, so
    // that the leader's reads do not wait for this node's disk.
    if let Some(sent_acks) = sent_acks
        && let Some(early) = sent_acks.early_answer(&message)
    {
        cx.output(early_needs, Output::Raft(raft::Output::Send(peer, early)));
    }
    cx.output(Needs::Everything, Output::Raft(raft::Output::Send(peer, message)));
}

/// Marks the disk, so that version 1 does not start on files that it might misread.
fn refuse_version_1(bug: Option<Bug>, cx: &mut Context<RaftNode>) {
    if bug == Some(Bug::RollbackNotRefused) {
        // Planted defect: the node agrees without the mark.
        cx.output(Needs::Nothing, Output::Tell(RaftKvEvent::DefectTriggered));
    } else {
        cx.save(Save::Markers(&NEEDS_VERSION_2));
    }
}

/// Reports the state that a process has found on its disk, unless that state is empty.
fn report_recovery(host: &Host, startup: &Startup) {
    if startup.defect_triggered {
        report(RaftKvEvent::DefectTriggered);
    }

    let start = &startup.start;
    let HardState { term, vote, life } = start.state;
    let end = start.log.last_index();
    if end > 0 || term > 0 {
        let base = start.log.base().index;
        let chain = start.log.chain_at(end);
        let vote = vote.map(|candidate| host.name(candidate));
        tracing::info!(event = "recovered-from-disk", entries = end, term, base, chain, vote, life);
    }
}

/// Writes an event of the server to the trace.
fn report(event: RaftKvEvent) {
    match event {
        RaftKvEvent::Applied(index, term, chain, None) => tracing::info!(event = "applied", index, term, chain),
        RaftKvEvent::Applied(index, term, chain, Some((key, value))) => {
            tracing::info!(event = "applied", index, term, chain, key, value);
        }
        RaftKvEvent::Restored(index) => tracing::info!(event = "restored", index),
        RaftKvEvent::ReadLocally(key, Some(value), index) => tracing::info!(event = "read-locally", key, value, index),
        RaftKvEvent::ReadLocally(key, None, index) => tracing::info!(event = "read-locally", key, index),
        RaftKvEvent::ReadBegun(read) => tracing::info!(event = "read-begun", read),
        RaftKvEvent::ReadConfirmed(read, index) => tracing::info!(event = "read-confirmed", read, index),
        RaftKvEvent::AnsweredFromSession => tracing::info!(event = "retry-answered-from-session"),
        RaftKvEvent::SessionsExpired(count) => tracing::info!(event = "sessions-expired", count),
        RaftKvEvent::ReadLostItsLeader => tracing::info!(event = "read-lost-its-leader"),
        RaftKvEvent::SnapshotTaken(index) => tracing::info!(event = "snapshot-taken", index),
        RaftKvEvent::Refused => tracing::info!(event = "request-refused"),
        RaftKvEvent::FeatureUsed => tracing::info!(event = "feature-used"),
        RaftKvEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
    }
}

impl ShowState for RaftNode {
    fn show_state(&self, state: &mut ShownState) {
        self.server.show_state(state);
    }
}
