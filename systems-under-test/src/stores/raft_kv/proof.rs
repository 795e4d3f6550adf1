//! Why the store is safe. [Raft's lemmas](crate::consensus::raft::proof) yield one committed log. The lemmas here say that
//! every state and every reply follows from that log (thesis §6.3, §6.4).

mod model;
mod replies;
#[cfg(test)]
mod tests;

use rustc_hash::{FxHashMap, FxHashSet};

use self::model::Model;
use super::message::{Command, Packet};
use super::node::{Config, RaftNode};
use super::server::{Output, Server};
use super::{Reads, Settings};
use crate::consensus::raft::proof::lemmas::{self, CURRENT_READS, LEASES};
use crate::consensus::raft::proof::{Arrival, Change, Judge, Promises, RaftProcess, RaftProof};
use crate::consensus::raft::{self, HardState, Index, NodeId};
use crate::invariants::log::{PREFIX_READS as PREFIX_READS_RULE, WRITES_KEPT};
use crate::runtime::Host;
use crate::runtime::proof::{Act, Acts, DUTIES, Lemma, PERSISTENT_STATE, Proof, Step, require};
use crate::stores::store::storage::{Found, Record, Save};
use crate::system::Address;

const APPLIES_IN_ORDER: Lemma = Lemma::new(
    "applies-in-order",
    "a node applies only committed entries, in the order of its log (Raft §5.3)",
    "this node can show a change that is undone later, or apply one twice",
);

const REPLIES: Lemma = Lemma::new(
    "replies",
    "a reply is the result of the request's committed entry, and retries have no effect (Ongaro's thesis §6.3)",
    "the client can believe in an outcome that its operation does not have",
);

const PREFIX_READS: Lemma = Lemma::new(
    PREFIX_READS_RULE.name,
    "a read returns the state after a prefix of the committed log, with sessions no shorter than the last (Ongaro's thesis §6.4.1)",
    "a client can see a state that never existed",
).theorem()
.deciding(PREFIX_READS_RULE, "read-locally");

pub(super) fn lemmas() -> Vec<Lemma> {
    let mut all = lemmas::OF_TERMS.to_vec();

    // These lemmas hold only in the modes that claim to keep their writes.
    for lemma in lemmas::OF_COMMITS.into_iter().chain([APPLIES_IN_ORDER, PERSISTENT_STATE]) {
        all.push(lemma.deciding(WRITES_KEPT, "applied"));
    }

    all.extend([REPLIES, PREFIX_READS, CURRENT_READS, LEASES, DUTIES]);
    all
}

#[derive(Clone)]
pub(super) struct StoreProof {
    raft: RaftProof<Command>,
    store: StoreFacts,
}

#[derive(Clone)]
struct StoreFacts {
    settings: Settings,
    model: Model,
    /// The ids of all reads that followers have passed on.
    read_ids: FxHashSet<(NodeId, u64)>,
}

#[derive(Clone)]
pub(super) struct StoreProcess {
    raft: RaftProcess,
    reads: PendingReads,
    applied: Index,
    /// True once version 1 would refuse the disk.
    has_marked_disk: bool,
    /// The number of outputs that the node had buffered before it received the latest packet.
    earlier_outputs: usize,
}

/// The reads that bypass the log, as one process has received them.
#[derive(Clone, Default)]
struct PendingReads {
    /// If a request arrives more than once, its first arrival is kept.
    of_clients: FxHashMap<RequestId, Read>,
    /// By follower and id.
    of_followers: FxHashMap<(NodeId, u64), Arrival>,
    /// The `AskReadIndex` messages that the process has sent. Maps each id to its position in the order of sending,
    /// from 1.
    index_requests: FxHashMap<u64, usize>,
    /// The position of the latest of `index_requests` that a leader has answered, or 0.
    last_answered_position: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct RequestId {
    session: u64,
    sequence: u64,
}

#[derive(Clone, Copy)]
struct Read {
    key: u32,
    at_least: Index,
    arrival: Arrival,
    /// The number of `AskReadIndex` messages that the node had sent before the read arrived.
    earlier_index_requests: usize,
}

impl Proof<RaftNode> for StoreProof {
    type Process = StoreProcess;

    fn new(config: &Config, host: &Host) -> Option<StoreProof> {
        let settings = config.settings;
        let model = Model::new(!settings.without_sessions, host.terms.tuning);
        let promises = Promises { syncs_entries: !settings.lazy_sync, has_leases: settings.reads == Reads::Lease };
        Some(StoreProof {
            raft: RaftProof::new(host.nodes(), promises),
            store: StoreFacts { settings, model, read_ids: FxHashSet::default() },
        })
    }

    fn start(&mut self, found: &Found, step: &mut Step) -> StoreProcess {
        let raft = self.raft.start(found.state, &found.log, step);
        StoreProcess { raft, reads: PendingReads::default(), applied: 0, has_marked_disk: false, earlier_outputs: 0 }
    }

    /// Records a packet before the node handles it, so that the node's reaction can be checked against it.
    fn receive(
        &mut self,
        process: &mut StoreProcess,
        node: &RaftNode,
        from: &Address,
        packet: &Packet,
        step: &mut Step,
    ) {
        process.earlier_outputs = node.out.len();
        let judge = &mut Judge { cluster: &mut self.raft, process: &mut process.raft, raft: node.server.raft(), step };

        match packet {
            Packet::Node(message) if let Some(peer) = judge.step.host.node_at(from) => {
                judge.receive(peer, message);
                process.reads.receive(peer, &message.body, judge);
            }
            Packet::Request(request) => self.store.receive_request(request, &mut process.reads, judge),
            _ => {}
        }
    }

    /// Checks the lemmas after a step of the node: first on its state, then on the records and outputs in `acts`.
    fn judge(&mut self, process: &mut StoreProcess, node: &RaftNode, acts: Acts<RaftNode>, step: &mut Step) {
        let judge = &mut Judge { cluster: &mut self.raft, process: &mut process.raft, raft: node.server.raft(), step };
        judge.judge_state(last_message_of_step(node, process.earlier_outputs));

        // The model must have the step's commits before the node's state machine is compared with it.
        self.store.model.apply_committed(judge.cluster);
        if node.server.applied != process.applied && !judge.cluster.has_diverged() {
            self.store.judge_applied(process.applied, &node.server, judge.step);
            process.applied = node.server.applied;
        }

        for act in acts {
            match act {
                Act::Write(record, position) if let Some(change) = raft_change_in(record) => {
                    judge.write(change, position)
                }
                Act::Save(Save::Snapshot(snapshot, base), position) => {
                    judge.write(Change::Snapshot(snapshot, *base), position);
                }
                // The marker files keep version 1 from starting on this disk.
                Act::Save(Save::Markers(_), _) => process.has_marked_disk = true,
                Act::Output(Output::Agree(_), _) => judge_agreement(process.has_marked_disk, judge.step),
                Act::Output(Output::Raft(raft::Output::Send(to, message)), promise) => {
                    judge.judge_message(*to, message, promise);
                    self.store.judge_read_message(*to, &message.body, &mut process.reads, judge);
                }
                Act::Output(Output::Reply(_, reply), _) => self.store.judge_reply(reply, &process.reads, judge),
                _ => {}
            }
        }

        // Buffered outputs may include writes that the driver has not received. The log in memory need match the
        // written records only once the buffer is empty.
        if node.out.is_empty() {
            judge.judge_records();
        }
    }

    fn emit(&mut self, process: &mut StoreProcess, node: &RaftNode, _: &Output, step: &mut Step) {
        Judge { cluster: &mut self.raft, process: &mut process.raft, raft: node.server.raft(), step }.judge_disks();
    }

    /// Checks that the node is not late with what it must do, such as sending heartbeats or applying entries.
    fn judge_duties(&mut self, process: &mut StoreProcess, node: &RaftNode, step: &mut Step) {
        let mut judge = Judge { cluster: &mut self.raft, process: &mut process.raft, raft: node.server.raft(), step };
        judge.judge_duties(node.server.applied);
    }
}

type RaftJudge<'a, 'h> = Judge<'a, 'h, Command>;

impl StoreFacts {
    /// Checks a node whose applied index was `before` and has changed in this step. The index must move forwards, stay
    /// within the committed log, and come with the state that the model has there.
    fn judge_applied(&self, before: Index, server: &Server, step: &mut Step) {
        let applied = server.applied;
        let commit = server.raft().commit();
        require!(
            step,
            APPLIES_IN_ORDER,
            (before..=commit).contains(&applied),
            "moved its state from index {before} to {applied}, with the commit index {commit}"
        );
        self.model.judge_machine(&server.machine, before, applied, step);
    }
}

/// The last output of a step, if that is a message of Raft. The first `earlier_outputs` are from earlier steps.
fn last_message_of_step(node: &RaftNode, earlier_outputs: usize) -> Option<&raft::Message<Command>> {
    match node.out.get(earlier_outputs..)?.last()? {
        Output::Raft(raft::Output::Send(_, message)) => Some(message),
        _ => None,
    }
}

/// Once a node has agreed to the features of version 2, version 1 must refuse to start on its disk.
fn judge_agreement(has_marked_disk: bool, step: &mut Step) {
    require!(step, PERSISTENT_STATE, has_marked_disk, "agreed to the features of version 2 without marking its disk");
}

/// The change to Raft's persistent state that a record makes. `None` for a record that the proof does not track.
fn raft_change_in(record: &Record) -> Option<Change<'static>> {
    match *record {
        Record::State(term, vote, life) => Some(Change::State(HardState { term, vote, life })),
        Record::Entry(ref entry) => Some(Change::Entry(entry.term)),
        Record::Truncate(from) => Some(Change::Truncation(from)),
        _ => None,
    }
}
