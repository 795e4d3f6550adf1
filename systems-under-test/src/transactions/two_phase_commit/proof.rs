//! Why the store is safe: the [lemmas] of its proof, checked at each step of a node.
//!
//! Each output must follow from the messages that its process has received, and from its records. A node makes the
//! outputs of a batch after it has handled all its packets, so a message only ever justifies an output.
//!
//! ```text
//!   written      the result of a node's records, and its checkpoints
//!   isolation    locks and snapshots
//!   shard        votes, and the end of a prepared transaction
//!   coordinator  results, decisions, and when they may be forgotten
//!   horizons     the transactions that have ended everywhere
//!   consensus    Paxos Commit, and the replicated log
//!   duties       what a node must not omit
//!   disks        the synced records of all nodes
//!   durability   what clients were told survives a power loss
//! ```

mod consensus;
mod coordinator;
mod disks;
mod durability;
mod duties;
mod horizons;
mod isolation;
pub(crate) mod lemmas;
mod shard;
#[cfg(test)]
mod tests;
mod written;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rustc_hash::{FxHashMap, FxHashSet};

use self::consensus::{Ballots, DecisionLog};
use self::coordinator::Coordinated;
use self::durability::Durability;
use self::duties::{CommitDuty, Reaction};
use self::horizons::EndedEverywhere;
use self::isolation::Executions;
use self::lemmas::{AGREEMENT, EPOCHS};
use self::shard::Heard;
use self::written::Written;
use super::message::{Ballot, Body, Epoch, Message, NodeId, Packet, Paxos, Request, TransactionId, Vote};
use super::node::{Config, ShardNode};
use super::output::{Output, Record};
use super::presumption::Presumption;
use super::server::Server;
use super::{Protocol, Settings};
use crate::consensus::raft::Index;
use crate::consensus::raft::proof::RaftProcess;
use crate::runtime::Host;
use crate::runtime::proof::{Act, Acts, Duties, Position, Promise, Proof, Step, require};
use crate::system::Address;

/// The history variables of a cluster.
#[derive(Clone)]
pub(super) struct CommitProof {
    settings: Settings,
    /// The first durable outcome of each transaction.
    outcomes: FxHashMap<TransactionId, DurableOutcome>,
    /// The transactions that a node has decided to commit, even if that is not durable.
    commits: FxHashSet<TransactionId>,
    ended_everywhere: EndedEverywhere,
    /// The votes that each ballot has proposed to another node.
    proposals: FxHashMap<(TransactionId, Ballot), BTreeMap<NodeId, Vote>>,
    /// The shards whose records leave a transaction in doubt.
    in_doubt: BTreeSet<(TransactionId, NodeId)>,
    /// The shards that have found a transaction in doubt after a restart.
    restarted_in_doubt: BTreeSet<(TransactionId, NodeId)>,
    /// The shards that have aborted on their own after a yes. A crash can remove the record of that.
    gave_up: BTreeSet<(TransactionId, NodeId)>,
    /// The last epoch of each node.
    epochs: Vec<Epoch>,
    log: Option<DecisionLog>,
    durability: Durability,
}

#[derive(Clone, Copy)]
struct DurableOutcome {
    is_commit: bool,
    node: NodeId,
}

/// The history variables of a process.
#[derive(Clone, Default)]
pub(super) struct CommitProcess {
    written: Written,
    executions: Executions,
    heard: FxHashMap<TransactionId, Heard>,
    coordinated: FxHashMap<TransactionId, Coordinated>,
    ballots: FxHashMap<TransactionId, Ballots>,
    /// The outcomes that a crash can still undo.
    unsynced: VecDeque<UnsyncedOutcome>,
    raft: Option<Box<RaftProcess>>,
    /// The index up to which the node has applied the replicated log.
    applied: Index,
    /// The number of the node's buffered outputs before the step.
    outputs_before_step: usize,
    input: Option<Input>,
    /// The requests of this batch that continue a transaction.
    requests: Vec<Continued>,
    reactions: Vec<Reaction>,
    duties: Duties<CommitDuty>,
    /// False if the node may have changed since its state was judged.
    is_state_judged: bool,
    has_started: bool,
}

#[derive(Clone, Copy)]
struct UnsyncedOutcome {
    id: TransactionId,
    is_commit: bool,
    /// The outcome is durable once this record is.
    position: Position,
}

/// A reply about a closed transaction names only its request.
#[derive(Clone, Copy)]
struct Continued {
    client: u64,
    sequence: u32,
    id: TransactionId,
}

/// A packet whose effect is judged right after its step.
#[derive(Clone, Copy)]
enum Input {
    /// A shard returns the results of steps to the coordinator.
    Results(NodeId, TransactionId),
    /// A participant asks about a transaction of which the shard knows nothing.
    UnknownInquiry(TransactionId),
}

impl Input {
    /// Returns `None` for a packet whose immediate effect needs no check. `peer` is its sender, if that is a node.
    fn new(peer: Option<NodeId>, packet: &Packet, server: &Server) -> Option<Input> {
        let Packet::Node(Message { id, body, .. }) = packet else { return None };
        match body {
            Body::Executed { .. } => Some(Input::Results(peer?, *id)),
            Body::InquirePeer { .. } => {
                let shard = &server.participant;
                let is_known = shard.open.contains_key(id) || shard.ended.contains_key(id);
                if is_known { None } else { Some(Input::UnknownInquiry(*id)) }
            }
            _ => None,
        }
    }
}

/// Judges one step of one node.
struct Judge<'a, 'h> {
    cluster: &'a mut CommitProof,
    process: &'a mut CommitProcess,
    server: &'a Server,
    step: &'a mut Step<'h>,
}

impl Proof<ShardNode> for CommitProof {
    type Process = CommitProcess;

    fn new(config: &Config, host: &Host) -> Option<CommitProof> {
        let settings = config.system.settings;
        let has_log = settings.protocol == Protocol::ReplicatedLog;
        Some(CommitProof {
            settings,
            outcomes: FxHashMap::default(),
            commits: FxHashSet::default(),
            ended_everywhere: EndedEverywhere::default(),
            proposals: FxHashMap::default(),
            in_doubt: BTreeSet::new(),
            restarted_in_doubt: BTreeSet::new(),
            gave_up: BTreeSet::new(),
            epochs: vec![0; host.nodes().into()],
            log: if has_log { Some(DecisionLog::new(host.nodes())) } else { None },
            durability: Durability::new(host),
        })
    }

    fn start(&mut self, found: &Vec<Record>, step: &mut Step) -> CommitProcess {
        let written = Written::new(found);
        self.durability.start(step.host, found);

        // A crash may have removed records, so only the disk says which transactions are still in doubt here.
        let me = step.host.me;
        self.in_doubt.retain(|(_, node)| *node != me);
        self.in_doubt.extend(written.prepared.keys().map(|id| (*id, me)));
        self.restarted_in_doubt.extend(written.prepared.keys().map(|id| (*id, me)));

        CommitProcess {
            executions: Executions::after(&written),
            written,
            raft: self.log.as_mut().map(|log| Box::new(log.start(found, step))),
            ..CommitProcess::default()
        }
    }

    fn receive(
        &mut self,
        process: &mut CommitProcess,
        node: &ShardNode,
        from: &Address,
        packet: &Packet,
        step: &mut Step,
    ) {
        // `judge` and the check of replies need these facts from before the step.
        let peer = step.host.node_at(from);
        process.outputs_before_step = node.server.context.out.len();
        process.input = Input::new(peer, packet, &node.server);
        if let Packet::Request(Request { client, sequence, transaction: Some(id), .. }) = *packet {
            process.requests.push(Continued { client, sequence, id });
        }

        let Some(peer) = peer else { return };
        let mut judge = Judge { cluster: self, process, server: &node.server, step };
        match packet {
            Packet::Node(message) => {
                judge.receive(peer, message);
                judge.expect_reaction(peer, message.id, &message.body);
            }
            Packet::Raft(message) if let Some(mut raft) = judge.raft_judge() => raft.receive(peer, message),
            _ => {}
        }
    }

    fn judge(&mut self, process: &mut CommitProcess, node: &ShardNode, acts: Acts<ShardNode>, step: &mut Step) {
        let mut judge = Judge { cluster: self, process, server: &node.server, step };
        if !judge.process.has_started {
            judge.judge_start();
        }
        judge.judge_log();
        judge.judge_input();

        for act in acts {
            judge.process.is_state_judged = false;
            match act {
                Act::Write(record, position) => judge.judge_record(record, position),
                Act::Save(records, position) => judge.judge_checkpoint(records, position),
                Act::Output(output, promise) => judge.judge_output(output, promise),
            }
        }

        // While outputs are buffered, the state is ahead of the records.
        if node.server.context.out.is_empty() {
            judge.end_batch();
        }
        judge.judge_agreement();
        judge.judge_disks();
    }

    fn emit(&mut self, process: &mut CommitProcess, node: &ShardNode, output: &Output, step: &mut Step) {
        let mut judge = Judge { cluster: self, process, server: &node.server, step };
        if let Output::Reply(_, reply) = output {
            judge.note_acknowledgement(reply);
        }

        if let Some(mut raft) = judge.raft_judge() {
            raft.judge_disks();
        }
        judge.judge_disks();
    }

    fn judge_duties(&mut self, process: &mut CommitProcess, node: &ShardNode, step: &mut Step) {
        Judge { cluster: self, process, server: &node.server, step }.judge_duties();
    }
}

impl<'a> Judge<'a, '_> {
    /// The last output that the node has buffered while it handled this step's packet, if any.
    fn last_output_of_step(&self) -> Option<&'a Output> {
        self.server.context.out.get(self.process.outputs_before_step..)?.last()
    }

    /// Judges the immediate effect of the step's packet.
    fn judge_input(&mut self) {
        match self.process.input.take() {
            Some(Input::Results(from, id)) => self.judge_results(from, id),
            Some(Input::UnknownInquiry(id)) => self.judge_unknown_inquiry(id),
            None => {}
        }
    }

    /// Compares the node's state with its records and outputs, once no output is buffered.
    fn end_batch(&mut self) {
        self.process.requests.clear();
        if self.process.is_state_judged {
            return;
        }
        self.process.is_state_judged = true;

        self.judge_shard();
        self.judge_store();
        self.judge_reactions();
        if let Some(mut raft) = self.raft_judge() {
            raft.judge_records();
        }
    }

    /// Judges the state with which a process has started. A node's epoch numbers its processes.
    fn judge_start(&mut self) {
        self.process.has_started = true;

        // Coordinators notice a restart, and the loss of their locks, only by a greater epoch.
        let me = usize::from(self.step.host.me);
        let earlier = self.cluster.epochs[me];
        let epoch = self.server.participant.epoch;
        require!(self.step, EPOCHS, epoch > earlier, "started with epoch {epoch} after a process with epoch {earlier}");
        self.cluster.epochs[me] = epoch;

        self.judge_recovered_decisions();
    }

    /// Notes a message for the node's shard, its coordinator or its part in Paxos.
    fn receive(&mut self, from: NodeId, Message { id, body, .. }: &Message) {
        match body {
            Body::Execute { .. } | Body::Release => self.receive_work(*id, body),
            Body::Decided { .. } | Body::PreCommit { .. } => self.note_heard(from, *id, body),
            Body::Paxos(paxos) => self.receive_paxos(from, *id, paxos),
            // A participant's state may be meant for this node's shard or for its coordinator.
            Body::State { .. } => {
                self.note_heard(from, *id, body);
                self.receive_answer(from, *id, body);
            }
            _ => self.receive_answer(from, *id, body),
        }
    }

    fn judge_output(&mut self, output: &Output, promise: &mut Promise) {
        match output {
            Output::Send(to, message) => {
                self.judge_message(*to, message, promise);
                // The driver does not deliver a node's message to itself, so the proof notes its receipt here.
                if *to == self.step.host.me {
                    self.receive(*to, message);
                }
            }
            Output::SendRaft(to, message) if let Some(mut raft) = self.raft_judge() => {
                raft.judge_message(*to, message, promise)
            }
            Output::Reply(_, reply) => self.judge_reply(reply, promise),
            _ => {}
        }
    }

    /// Judges a message that the node sends.
    fn judge_message(&mut self, to: NodeId, message: &Message, promise: &mut Promise) {
        let id = message.id;
        match message.body {
            // Execution.
            Body::Execute { epoch, round, ref steps, ref last, horizon, .. } => {
                self.judge_horizon(horizon);
                self.judge_request(to, id, epoch, Some(round));
                if steps.iter().any(|step| !step.is_read()) {
                    self.note_writer(to, id);
                }
                // The last round also asks for the vote.
                if let Some(participants) = last {
                    self.judge_call_for_votes(id, participants, promise);
                }
            }
            Body::Executed { round, ref found, settled, .. } => {
                self.judge_settled_epochs(id.coordinator, settled);
                if found.is_ok() {
                    self.judge_execution(id, round, promise);
                } else if !self.is_past(id) {
                    self.judge_refusal(id);
                }
            }

            // Votes. In Paxos Commit, a participant votes by a proposal in round 0.
            Body::Prepare { epoch, ref participants } => {
                self.judge_request(to, id, epoch, None);
                self.judge_call_for_votes(id, participants, promise);
            }
            Body::Voted(vote) => self.judge_vote(id, vote, promise),
            Body::Paxos(Paxos::Accept { ballot: (0, _), ref votes, .. }) => {
                for &vote in votes.values() {
                    self.judge_vote(id, vote, promise);
                }
            }

            // Commits in one phase.
            Body::CommitAlone => self.judge_one_phase_request(id),
            Body::CommittedAlone(has_committed) => self.judge_one_phase_answer(id, has_committed, promise),

            // Three-phase commit.
            Body::PreCommit { at, .. } => self.judge_pre_commit_request(id, at),
            Body::PreCommitted => self.judge_pre_commit_confirmation(id, promise),
            Body::AskState { .. } => self.note_request_for_state(to, id),
            Body::State { progress, .. } => self.judge_progress(id, progress, promise),

            // Decisions.
            Body::Paxos(ref paxos) => self.judge_paxos(id, paxos, promise),
            Body::Propose(decision) => self.judge_proposal(&decision),
            Body::Decided { commit, .. } => {
                self.process.duties.fulfil(CommitDuty::Tell(id, to));
                self.judge_announcement(id, commit.is_some(), promise);
            }
            Body::Inquire { .. } => self.process.duties.fulfil(CommitDuty::Inquire(id)),
            Body::Acknowledged => self.judge_acknowledgement(id, promise),
            _ => {}
        }
    }

    /// Each outcome that has become durable must equal the first durable outcome of its transaction on any node. These
    /// are the conditions AC1 and AC2 of atomic commitment, which the other lemmas imply.
    fn judge_agreement(&mut self) {
        let host = self.step.host;
        let synced = self.step.synced;

        while let Some(next) = self.process.unsynced.pop_front_if(|next| next.position <= synced) {
            let UnsyncedOutcome { id, is_commit, .. } = next;
            let first = *self.cluster.outcomes.entry(id).or_insert(DurableOutcome { is_commit, node: host.me });
            require!(
                self.step,
                AGREEMENT,
                first.is_commit == is_commit,
                "decided on {} for {id}, but {} had decided on {}",
                outcome(is_commit),
                host.name(first.node),
                outcome(first.is_commit)
            );
        }
    }

    /// True if one coordinator keeps the decision, and presumes an outcome for a transaction without a record.
    fn is_two_phase(&self) -> bool {
        matches!(self.cluster.settings.protocol, Protocol::TwoPhase(_))
    }

    /// True if a coordinator answers with this outcome when it has no record of a transaction. Only two-phase commit
    /// has such a presumption.
    fn is_presumed(&self, is_commit: bool) -> bool {
        if is_commit { self.presumes_commit() } else { self.is_two_phase() && !self.presumes_commit() }
    }

    fn presumes_commit(&self) -> bool {
        self.cluster.settings.protocol == Protocol::TwoPhase(Presumption::Commit)
    }
}

fn outcome(commit: bool) -> &'static str {
    if commit { "a commit" } else { "an abort" }
}
