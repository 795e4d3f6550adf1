//! The node loop: passes datagrams and time to the [`Server`], and carries out its outputs on disk and network.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use crate::parts::alarm::Alarm;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::Corruption;
use crate::parts::{journal, packet};
use crate::raft::{self, AddedBug, Body, HardState, Index, Life, Message, NodeId, Term, Time};
use crate::system::{Address, Failure, Node, Socket};

use super::defects::Bug;
use super::message::{Ask, Packet};
use super::server::{Output, RaftKvEvent, Server, Unfit};
use super::startup::{Process, Startup};
use super::{PORT, Settings};
use crate::parts::store::storage::{Record, Storage};

/// The delay of the sync in modes that acknowledge entries before it.
pub(crate) const LAZY_SYNC: Duration = Duration::from_millis(250);

/// The maximum size of a UDP payload over IPv4: 65,535 bytes minus the headers of IP and UDP.
const MAX_DATAGRAM: usize = 65_507;

/// The files that tell version 1 not to use the disk. Disks may lose one.
const NEEDS_VERSION_2: [&str; 2] = ["needs-version-2", "needs-version-2-copy"];

/// Runs a node until its process dies.
pub async fn serve(node: Node, settings: Settings, bug: Option<Bug>) -> Result<(), Failure> {
    serve_with(node, settings, bug, None).await
}

pub(super) async fn serve_with(
    node: Node,
    settings: Settings,
    bug: Option<Bug>,
    added_bug: Option<AddedBug>,
) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    if settings.version == 1 && node.disk.list().iter().any(|name| NEEDS_VERSION_2.contains(&name.as_str())) {
        return Err("this disk needs version 2".into());
    }
    let (mut storage, found) = match Storage::open(node.disk.clone(), bug.and_then(Bug::in_store)).await {
        Err(corruption @ Corruption::Hole { .. }) => {
            tracing::warn!(event = "corruption-found", why = %corruption);
            journal::give_up(&node.disk).await?;
            Storage::open(node.disk.clone(), bug.and_then(Bug::in_store)).await?
        }
        opened => opened?,
    };
    if found.torn > 0 {
        tracing::info!(event = "torn-record-found", bytes = found.torn);
    }
    let process =
        Process { me: node.number() as NodeId, nodes: node.cluster.len() as NodeId, is_replacement: node.has_new_disk };
    let Startup { start, is_new, defect_bit } =
        Startup::new(found, process, settings, bug, || node.chance.next_u64()).numbered(node.start);
    if defect_bit {
        tracing::info!(event = "defect-bit");
    }
    let HardState { term, vote, life } = start.state;
    if is_new {
        storage.write(&[Record::State(term, vote, life)]).await?;
        storage.sync().await?;
    }
    let end = start.log.last_index();
    if end > 0 || term > 0 {
        let (base, chain) = (start.log.base().index, start.log.chain_at(end));
        let vote = vote.map(|candidate| &*node.cluster[candidate as usize]);
        tracing::info!(event = "recovered-from-disk", entries = end, term, base, chain, vote, life);
    }
    let mut out = Vec::new();
    let server = Server::new(start, settings, bug, time_of(&node), &mut out).with_added_bug(added_bug);
    let peers = node.cluster.iter().map(|host| Address { host: Arc::clone(host), port: PORT }).collect();
    let lazy = settings.lazy_sync || bug == Some(Bug::AckBeforeSync);
    Driver {
        node,
        socket,
        storage,
        server,
        peers,
        life,
        lazy,
        bug,
        lazy_sync: None,
        voted: None,
        acknowledged: 0,
        held: Held::default(),
        unsynced: Held::default(),
    }
    .run(out)
    .await
}

fn time_of(node: &Node) -> Time {
    Time { now: node.clock.monotonic(), wall: node.clock.now() }
}

struct Driver {
    node: Node,
    socket: Socket,
    storage: Storage,
    server: Server,
    peers: Vec<Address>,
    /// The machine's incarnation.
    life: Life,
    /// True if entries are acknowledged before they are synced.
    lazy: bool,
    bug: Option<Bug>,
    /// The time of the next deferred sync.
    lazy_sync: Option<Duration>,
    /// The last vote that this process has sent.
    voted: Option<(Term, NodeId)>,
    /// The index that this process last acknowledged.
    acknowledged: Index,
    held: Held<Output>,
    /// The ends of the log that are not durable yet.
    unsynced: Held<Index>,
}

impl Driver {
    /// Repeats one cycle: read all pending datagrams, let the server process them, make its writes durable, and only
    /// then send messages that depend on them (thesis §3.8).
    async fn run(mut self, mut out: Vec<Output>) -> Result<(), Failure> {
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            while let Some((from, bytes)) = self.socket.try_receive() {
                self.handle_packet(from, &bytes, &mut out);
            }
            let time = time_of(&self.node);
            if time.now >= self.server.raft().deadline() {
                self.server.tick(time, &mut out);
            }
            self.server.settle(time, &mut out);
            while self.storage.journal().take_progress() || !out.is_empty() {
                let durable = self.carry_out(&mut out).await?;
                if let Some(index) = durable {
                    self.server.synced(index, time_of(&self.node), &mut out);
                }
            }
            self.wait(&mut alarm).await?;
        }
    }

    fn handle_packet(&mut self, from: Address, bytes: &[u8], out: &mut Vec<Output>) {
        let time = time_of(&self.node);
        match packet::decode(bytes) {
            Some(Packet::Node(message)) => {
                let Some(peer) = packet::sender_among(&self.peers, &from) else { return };
                self.server.message(peer as NodeId, message, time, out);
            }
            Some(Packet::Request(request)) => self.server.request(from, request, time, out),
            // Version 1 cannot decode these messages.
            Some(Packet::Ask(_, Ask::Flag(_)) | Packet::AskToAgree | Packet::Agrees(_)) if self.node.version == 1 => {}
            Some(Packet::RequireAgreement) if self.node.version == 1 => out.push(Output::Exit(Unfit::Cluster)),
            Some(packet @ (Packet::AskToAgree | Packet::Agrees(_) | Packet::RequireAgreement)) => {
                let Some(peer) = packet::sender_among(&self.peers, &from) else { return };
                match packet {
                    Packet::Agrees(life) => self.server.agrees(peer as NodeId, life),
                    _ => out.push(Output::Agree(peer as NodeId)),
                }
            }
            Some(Packet::Ask(number, ask)) => {
                let told = self.server.operate(number, &ask, out);
                packet::send(&self.socket, &from, &Packet::Told(number, told));
            }
            Some(Packet::Reply(_) | Packet::Told(..)) | None => {}
        }
    }

    /// Writes, syncs and sends, and empties `out`. Returns the index up to which the log is durable, if that has changed.
    async fn carry_out(&mut self, out: &mut Vec<Output>) -> Result<Option<Index>, Failure> {
        let mut records = Vec::new();
        let mut wrote = false;
        let mut must_sync = false;
        for output in &*out {
            match output {
                Output::Raft(raft::Output::WriteState(state)) => {
                    records.push(Record::State(state.term, state.vote, state.life));
                    must_sync = true;
                }
                Output::Raft(raft::Output::WriteTruncation(index)) => {
                    records.push(Record::Truncate(*index));
                    // These may speak of the removed entries.
                    self.held.clear();
                    self.unsynced.clear();
                }
                Output::Raft(raft::Output::WriteEntry(index, chain, entry)) => {
                    records.push(Record::Entry(entry.clone()));
                    tracing::info!(event = "appended", index, term = entry.term, chain);
                }
                Output::Raft(raft::Output::WriteSnapshot(snapshot, base)) => {
                    self.storage.write(&std::mem::take(&mut records)).await?;
                    self.storage.save(snapshot, *base).await?;
                    wrote = true;
                }
                Output::Raft(raft::Output::Tell(term, event)) => self.report_raft(*term, *event),
                Output::Tell(event) => report(*event),
                Output::Agree(_) => self.refuse_version_1().await?,
                Output::Exit(unfit) => return Err(unfit.to_string().into()),
                Output::Raft(raft::Output::Send(..)) | Output::Reply(..) => {}
                Output::AskToAgree(_) | Output::RequireAgreement(_) => {}
            }
        }
        if !records.is_empty() {
            self.storage.write(&records).await?;
            wrote = true;
        }
        // Followers write entries in parallel with the leader, which counts its own copy only once it is durable
        // (thesis §10.2.1).
        let may_go_first = |output: &mut Output| match output {
            Output::Raft(raft::Output::Send(_, message)) => !must_sync && message.body.is_from_leader(),
            _ => false,
        };
        self.send(out.extract_if(.., may_go_first));

        let mut durable = wrote.then(|| self.server.raft().log().last_index());
        if must_sync {
            self.storage.sync().await?;
        } else if !self.lazy {
            self.storage.journal().commit().await?;
        } else if wrote {
            if self.bug == Some(Bug::AckBeforeSync) {
                tracing::info!(event = "defect-bit");
            }
            self.lazy_sync.get_or_insert(self.node.clock.monotonic() + LAZY_SYNC);
        }

        if !self.lazy {
            // Replies show only committed entries.
            let needs = |output: &Output| match output {
                Output::Raft(raft::Output::Send(..)) => Needs::Everything,
                _ => Needs::Nothing,
            };
            let commits = self.storage.journal().commits();
            self.held.exchange(commits, out, needs);
            durable = self.unsynced.latest(commits, durable);
        }

        self.send(out.drain(..));
        if let Some(end) = durable
            && self.server.raft().leads()
        {
            self.report_acknowledged(end);
        }
        Ok(durable)
    }

    /// Marks the disk, so that version 1 does not start on files that it might misread.
    async fn refuse_version_1(&self) -> io::Result<()> {
        if self.bug == Some(Bug::RollbackNotRefused) {
            // Planted defect: the disk is not marked.
            tracing::info!(event = "defect-bit");
            return Ok(());
        }
        let disk = &self.node.disk;
        for name in NEEDS_VERSION_2 {
            disk.append(name, &[2])?;
            disk.sync(name).await?;
        }
        disk.sync_directory().await
    }

    /// Sends the messages and replies among these outputs.
    fn send(&mut self, out: impl Iterator<Item = Output>) {
        for output in out {
            match output {
                Output::Raft(raft::Output::Send(peer, message)) => {
                    self.report_vote(peer, &message);
                    if let Body::Matched { index, .. } = message.body {
                        self.report_acknowledged(index);
                    }
                    let peer = &self.peers[peer as usize];
                    send_packet(&self.socket, peer, &Packet::Node(message));
                }
                Output::Reply(client, reply) => send_packet(&self.socket, &client, &Packet::Reply(reply)),
                Output::AskToAgree(peer) => {
                    send_packet(&self.socket, &self.peers[peer as usize], &Packet::AskToAgree);
                }
                Output::RequireAgreement(peer) => {
                    send_packet(&self.socket, &self.peers[peer as usize], &Packet::RequireAgreement);
                }
                Output::Agree(peer) => {
                    send_packet(&self.socket, &self.peers[peer as usize], &Packet::Agrees(self.life));
                }
                _ => {}
            }
        }
    }

    /// Waits for a datagram or the next deadline, and performs a deferred sync that is due.
    async fn wait(&mut self, alarm: &mut Alarm) -> Result<(), Failure> {
        let now = self.node.clock.monotonic();
        if self.lazy_sync.is_some_and(|due| now >= due) {
            self.lazy_sync = None;
            self.storage.journal().commit().await?;
        }
        let deadline = self.lazy_sync.unwrap_or(Duration::MAX).min(self.server.raft().deadline());
        Ok(self.storage.journal().sync_until(alarm.wait(self.socket.readable(), deadline.saturating_sub(now))).await?)
    }

    /// Reports a vote when it leaves the node. A candidate that requests votes has voted for itself.
    fn report_vote<C>(&mut self, peer: NodeId, message: &Message<C>) {
        let candidate = match message.body {
            Body::RequestVote { .. } => self.node.number() as NodeId,
            Body::Vote { granted: true, .. } => peer,
            _ => return,
        };
        if self.voted.replace((message.term, candidate)) != Some((message.term, candidate)) {
            let candidate = &*self.node.cluster[candidate as usize];
            tracing::info!(event = "voted", term = message.term, candidate, life = self.life);
        }
    }

    /// Reports the index up to which the node promises to keep its log: the leader counts its own copy, too.
    fn report_acknowledged(&mut self, index: Index) {
        if self.acknowledged != index {
            self.acknowledged = index;
            tracing::info!(event = "acknowledged", index, life = self.life);
        }
    }

    /// The names of the voters and of the learners.
    fn members(&self) -> (String, String) {
        let named = |set: &BTreeSet<NodeId>| {
            set.iter().map(|node| &*self.node.cluster[*node as usize]).collect::<Vec<_>>().join(" ")
        };
        let members = self.server.raft().configuration();
        (named(&members.voters), named(&members.learners))
    }

    fn report_raft(&self, term: Term, event: raft::RaftEvent) {
        let name = |node: NodeId| &*self.node.cluster[node as usize];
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
                tracing::info!(event = "votes-for", term, candidate = name(candidate), last_term, end);
            }
            raft::RaftEvent::FindsLogBehind { candidate: (its_term, its_end), mine: (last_term, end) } => {
                tracing::info!(event = "log-found-behind", term, its_term, its_end, last_term, end);
            }
            raft::RaftEvent::Leads(end) => {
                tracing::info!(event = "role", role = "leader", term, end, voters = self.members().0);
                tracing::info!(event = "elected", term);
            }
            raft::RaftEvent::StepsDown => tracing::info!(event = "leader-stepped-down", term),
            raft::RaftEvent::TwoLeaders(other) => tracing::error!(event = "two-leaders", term, other = name(other)),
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
            raft::RaftEvent::SnapshotSent(to) => tracing::info!(event = "snapshot-sent", to = name(to)),
            raft::RaftEvent::Configuration(index) => {
                let (voters, learners) = self.members();
                tracing::info!(event = "configuration-changed", index, voters, learners);
            }
            raft::RaftEvent::JointConfiguration(index) => tracing::info!(event = "joint-configuration", index),
            raft::RaftEvent::LearnerPromoted(node) => tracing::info!(event = "learner-promoted", learner = name(node)),
            raft::RaftEvent::LeaderRemoved => tracing::info!(event = "leader-removed", term),
            raft::RaftEvent::RemovedNodeCampaigns(node) => {
                tracing::info!(event = "removed-node-campaigns", candidate = name(node));
            }
            raft::RaftEvent::Joined => tracing::info!(event = "joined-anew", term),
            raft::RaftEvent::HandsOver(to) => tracing::info!(event = "leadership-handed-over", term, to = name(to)),
            raft::RaftEvent::TransferFailed => tracing::info!(event = "transfer-failed", term),
            raft::RaftEvent::DeposedInsideLease => tracing::info!(event = "deposed-inside-lease", term),
            raft::RaftEvent::OlderTermOnMajority => tracing::info!(event = "older-term-on-majority", term),
            raft::RaftEvent::ChangeLeftOpen => tracing::info!(event = "change-left-open", term),
            raft::RaftEvent::DefectBit => tracing::info!(event = "defect-bit"),
        }
    }
}

/// Sends a packet, or drops it if it exceeds the maximum size of a UDP datagram. Appends and snapshots are split, so
/// this affects only very long values.
fn send_packet(socket: &Socket, to: &Address, packet: &Packet) {
    packet::with_encoded(packet, |bytes| {
        if bytes.len() <= MAX_DATAGRAM {
            socket.send(to, bytes);
        } else {
            tracing::warn!(event = "datagram-too-long", bytes = bytes.len());
        }
    });
}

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
        RaftKvEvent::DefectBit => tracing::info!(event = "defect-bit"),
    }
}
