//! Why Raft is safe: the [lemmas] of its proof, checked at each step of a node.
//!
//! ```text
//!   elections   terms, votes, and the log of a new leader
//!   logs        what leaders append, what followers copy, and what is committed
//!   members     changes of the configuration
//!   reads       rounds of heartbeats, and leases
//!   promises    what messages say about the disk, and recovery
//!   disks       the committed entries survive any election after a power loss
//!   duties      what a node must do of its own accord
//!   followers   a leader must bring them forward
//! ```

mod disks;
mod duties;
mod elections;
mod followers;
pub(crate) mod lemmas;
mod logs;
mod members;
mod promises;
mod reads;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use litemap::LiteMap;
use rustc_hash::FxHashMap;

use self::disks::Disk;
use self::duties::RaftDuty;
use self::followers::Exchange;
use self::logs::Digests;
use self::promises::Written;
use self::reads::Rounds;
use super::{Body, Command, Configuration, HardState, Index, Life, Log, Message, NodeId, Place, Raft, Role, Term};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{Duties, Step};

pub(crate) use promises::Change;
pub(crate) use reads::Arrival;

/// The history variables of a cluster.
#[derive(Clone)]
pub(crate) struct RaftProof<C> {
    leaders: BTreeMap<Term, Leader>,
    /// One element for each committed index from 0 on.
    committed: Vec<Committed>,
    /// The commands that leaders have appended, by index and digest of the log, until they are applied.
    commands: FxHashMap<(Index, u32), C>,
    /// The last index that `next_committed` has returned.
    applied: Index,
    /// Every configuration that a leader has appended, after the initial one.
    configurations: Vec<AppendedConfiguration>,
    machines: Vec<Machine>,
    disks: Vec<Disk>,
    last_committed: LogEnd,
    /// True if a commit or a restart has not been compared with the disks yet.
    has_unjudged_disks: bool,
    /// True once two logs were committed. Later facts about "the" committed log would mean nothing.
    has_diverged: bool,
    promises: Promises,
}

/// The settings of a cluster that decide what its nodes promise.
#[derive(Clone, Copy)]
pub(crate) struct Promises {
    /// False if the nodes may acknowledge entries before they are durable.
    pub syncs_entries: bool,
    /// True if a leader may answer reads under a lease.
    pub has_leases: bool,
}

#[derive(Clone)]
struct Leader {
    node: NodeId,
    log: Digests,
}

#[derive(Clone, Copy)]
struct Committed {
    /// The digest of the log up to this entry.
    digest: u32,
    /// The term of the leader that committed the entry. The entry itself may be older.
    in_term: Term,
}

#[derive(Clone)]
struct AppendedConfiguration {
    place: Place,
    members: Arc<Configuration>,
}

/// The promises of a machine, which also bind its later processes.
#[derive(Clone, Default)]
struct Machine {
    /// Its incarnation, once it has taken part in a term.
    life: Option<Life>,
    /// The last acknowledgement and the last vote that another node has received from it.
    acknowledged: Acknowledgement,
    vote: Option<GrantedVote>,
    /// The entries that its present process has found to match a leader's, whether or not they are synced.
    received: Acknowledgement,
    /// The time at which it last accepted a message of a leader.
    leader_heard: Option<Duration>,
}

/// Later acknowledgements compare as greater.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Acknowledgement {
    term: Term,
    index: Index,
}

/// Votes of later terms compare as greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct GrantedVote {
    term: Term,
    candidate: NodeId,
}

/// The history variables of a process.
#[derive(Clone)]
pub(crate) struct RaftProcess {
    /// The state that was judged last. While a step is judged, that is the state before the step.
    before: Summary,
    log: Digests,
    /// The latest configuration in the log.
    configuration: LoggedConfiguration,
    input: Option<Input>,
    in_term: InTerm,
    /// The time of the start, or of the last message of a leader.
    leader_silent_since: Duration,
    is_recovering: bool,
    /// True for a new incarnation that no leader has addressed yet.
    is_joining: bool,
    written: Written,
    duties: Duties<RaftDuty>,
}

#[derive(Clone)]
struct LoggedConfiguration {
    index: Index,
    members: Arc<Configuration>,
}

/// The variables of figure 2.
#[derive(Clone, Copy, PartialEq)]
struct Summary {
    state: HardState,
    leads: bool,
    base: Place,
    end: Place,
    commit: Index,
}

/// The facts that count only in the current term.
#[derive(Clone, Default)]
struct InTerm {
    candidacy: Option<Candidacy>,
    votes: NodeSet,
    answers: LiteMap<NodeId, Answered>,
    /// The nodes that have answered since a majority last had.
    contacts: NodeSet,
    /// The index up to which this follower has compared its log with the leader's.
    verified: Index,
    rounds: Rounds,
    exchanges: LiteMap<NodeId, Exchange>,
}

/// The circumstances in which a node stood for election.
#[derive(Clone, Copy)]
struct Candidacy {
    end: LogEnd,
    /// True if the leader had told the node to take over.
    is_transfer: bool,
}

/// The last entry of a log. A log that is more up to date compares as greater (§5.4.1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct LogEnd {
    term: Term,
    index: Index,
}

/// The greatest index and round that a follower has acknowledged.
#[derive(Clone, Copy, Default)]
struct Answered {
    index: Index,
    round: u64,
}

/// The message of a step.
#[derive(Clone, Copy)]
struct Input {
    from: NodeId,
    term: Term,
    kind: Kind,
}

#[derive(Clone, Copy, PartialEq)]
enum Kind {
    PreVoteRequest {
        proposed: Term,
        end: LogEnd,
    },
    VoteRequest {
        end: LogEnd,
        transfer: bool,
    },
    /// Entries or a snapshot up to `last`.
    FromLeader {
        last: Index,
        commit: Index,
        round: u64,
    },
    TimeoutNow,
    Response,
    /// A message from or to a machine that is not the listed incarnation of its node, or a request to be admitted.
    OtherIncarnation,
    Other,
}

/// Judges one step of one node.
pub(crate) struct Judge<'a, 'h, C> {
    pub cluster: &'a mut RaftProof<C>,
    pub process: &'a mut RaftProcess,
    pub raft: &'a Raft<C>,
    pub step: &'a mut Step<'h>,
}

impl<C: Command> RaftProof<C> {
    /// The history of a new cluster.
    pub(crate) fn new(nodes: NodeId, promises: Promises) -> RaftProof<C> {
        let founders = Configuration { voters: (0..nodes).collect(), ..Configuration::default() };
        RaftProof {
            leaders: BTreeMap::new(),
            // Index 0 stands for the empty log, which is always committed.
            committed: vec![Committed { digest: 0, in_term: 0 }],
            commands: FxHashMap::default(),
            applied: 0,
            configurations: vec![AppendedConfiguration { place: Place::default(), members: Arc::new(founders) }],
            machines: vec![Machine::default(); nodes.into()],
            disks: vec![Disk::new::<C>(None, &Log::default()); nodes.into()],
            last_committed: LogEnd { term: 0, index: 0 },
            has_unjudged_disks: false,
            has_diverged: false,
            promises,
        }
    }

    /// The greatest index that any leader has committed.
    fn commit(&self) -> Index {
        self.committed.len() as Index - 1
    }

    /// The digest of the committed log up to an index.
    fn committed_at(&self, index: Index) -> Option<u32> {
        self.committed.get(index as usize).map(|committed| committed.digest)
    }

    /// Returns the next committed index that no earlier call has returned, or `None` if there is none yet. The inner
    /// option is the entry's command; a no-op or a configuration has none.
    pub(crate) fn next_committed(&mut self) -> Option<(Index, Option<C>)> {
        let digest = self.committed_at(self.applied + 1)?;
        self.applied += 1;

        let command = self.commands.remove(&(self.applied, digest));
        Some((self.applied, command))
    }

    /// True once a violation has left the cluster without a single committed log, such as two leaders in one term.
    /// Checks against the committed log are then skipped.
    pub(crate) fn has_diverged(&self) -> bool {
        self.has_diverged
    }
}

impl Summary {
    fn new<C: Command>(raft: &Raft<C>) -> Summary {
        Summary {
            state: raft.state,
            leads: matches!(raft.role, Role::Leader { .. }),
            base: raft.log.base(),
            end: logs::end_of(&raft.log),
            commit: raft.commit,
        }
    }

    fn log_end(&self) -> LogEnd {
        LogEnd { term: self.end.term, index: self.end.index }
    }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Notes a message before the node handles it, so that [`Self::judge_state`] can check the node's reaction.
    pub(crate) fn receive(&mut self, from: NodeId, message: &Message<C>) {
        let listed_life = members::life_of(from, &self.process.configuration.members);
        let kind = self.classify(&message.body, listed_life);
        self.process.input = Some(Input { from, term: message.term, kind });
        if matches!(kind, Kind::FromLeader { .. }) {
            self.process.is_joining = false;
        }

        let is_of_current_term = message.term == self.process.before.state.term;
        if kind == Kind::Response && is_of_current_term {
            self.count_response(from, message, listed_life);
        }
    }

    /// Reduces a message to the facts that the checks need. A `life` is an incarnation: it tells a machine from earlier
    /// ones of the same name. `listed_life` is the sender's, according to this node's configuration.
    fn classify(&self, body: &Body<C>, listed_life: Life) -> Kind {
        let own_life = self.process.before.state.life;

        match *body {
            // A leader names the incarnation for which its message is meant.
            Body::Append { life, .. } | Body::InstallSnapshot { life, .. } if life != own_life => {
                Kind::OtherIncarnation
            }
            Body::Append { previous_index, ref entries, commit, round, .. } => {
                Kind::FromLeader { last: previous_index + entries.len() as Index, commit, round }
            }
            Body::InstallSnapshot { ref head, round, .. } => {
                Kind::FromLeader { last: head.index, commit: head.index, round }
            }

            // Until a new machine is admitted, only the messages of a leader concern it.
            _ if self.process.is_joining => Kind::OtherIncarnation,

            // A response names the incarnation of its sender.
            Body::Vote { life, .. }
            | Body::Matched { life, .. }
            | Body::Conflict { life, .. }
            | Body::SnapshotWants { life, .. } => {
                if life == listed_life {
                    Kind::Response
                } else {
                    Kind::OtherIncarnation
                }
            }

            Body::AskPreVote { proposed, last_index, last_term } => {
                Kind::PreVoteRequest { proposed, end: LogEnd { term: last_term, index: last_index } }
            }
            Body::RequestVote { last_index, last_term, transfer } => {
                Kind::VoteRequest { end: LogEnd { term: last_term, index: last_index }, transfer }
            }
            Body::TimeoutNow => Kind::TimeoutNow,
            Body::Join { .. } => Kind::OtherIncarnation,
            Body::PreVote { .. } | Body::AskReadIndex { .. } | Body::ReadIndex { .. } => Kind::Other,
        }
    }

    /// Counts a response of the current term, which the incarnation `life` of a member has sent.
    fn count_response(&mut self, from: NodeId, message: &Message<C>, life: Life) {
        let term = message.term;
        match message.body {
            Body::Vote { granted: true, .. } => self.count_vote(from, life, term),
            Body::Matched { index, round, .. } => {
                self.judge_round_trip(from, round, &message.body);
                self.count_answer(from, life, term, Answered { index, round });
            }
            // These responses acknowledge no entry, but they answer a round of heartbeats.
            Body::Conflict { round, .. } | Body::SnapshotWants { round, .. } => {
                self.judge_round_trip(from, round, &message.body);
                self.count_answer(from, life, term, Answered { index: 0, round });
            }
            _ => {}
        }
    }

    /// Records that the incarnation `life` of a node has voted for this node in `term`.
    fn count_vote(&mut self, from: NodeId, life: Life, term: Term) {
        self.process.in_term.votes.insert(from);

        // The voter must remember this vote after a restart, unless its machine has been replaced since it voted.
        let machine = &mut self.cluster.machines[usize::from(from)];
        if machine.life == Some(life) {
            let vote = GrantedVote { term, candidate: self.step.host.me };
            machine.vote = machine.vote.max(Some(vote));
        }
    }

    /// Records the log index and heartbeat round that the incarnation `life` of a follower has acknowledged in `term`.
    fn count_answer(&mut self, from: NodeId, life: Life, term: Term, answer: Answered) {
        // The follower must still have these entries after a restart, unless its machine has been replaced since.
        let machine = &mut self.cluster.machines[usize::from(from)];
        if machine.life == Some(life) {
            machine.acknowledged = machine.acknowledged.max(Acknowledgement { term, index: answer.index });
        }

        // Answers can arrive out of order.
        let greatest = self.process.in_term.answers.entry(from).or_default();
        greatest.index = greatest.index.max(answer.index);
        greatest.round = greatest.round.max(answer.round);

        self.renew_lease();
        self.note_answer_to_leader(from);
    }

    /// Checks a step of the node, by comparing its state with the one before the step. If the step handled a message,
    /// `answer` is the last message that it produced.
    pub(crate) fn judge_state(&mut self, answer: Option<&Message<C>>) {
        let after = Summary::new(self.raft);
        if self.process.is_recovering {
            self.process.is_recovering = false;
            self.judge_recovery(after);
        }

        if after != self.process.before {
            self.judge_election(after);
            if !self.cluster.has_diverged {
                self.judge_log(after);
            }
        }
        self.note_round();

        // Duties are actions with a deadline, such as heartbeats. They depend on the role, so a new role drops them.
        if after.leads != self.process.before.leads {
            self.process.duties = Duties::default();
        }

        if let Some(input) = self.process.input.take() {
            self.judge_reaction(input, answer);
        }
        self.process.before = after;
        self.judge_disks();
    }

    /// Checks how the node has reacted to `input`, the message of this step. `answer` is its response, if any.
    fn judge_reaction(&mut self, input: Input, answer: Option<&Message<C>>) {
        self.judge_adopted_term(input);
        if self.cluster.has_diverged {
            return;
        }

        match input.kind {
            Kind::PreVoteRequest { .. } | Kind::VoteRequest { .. } => self.judge_refusal(input, answer),
            Kind::FromLeader { last, commit, round } if input.term == self.raft.state.term => {
                self.note_leader_heard(input.term);
                self.judge_acknowledgement(last, round, answer);
                self.judge_follower_duties(input.from, last.min(commit), answer);
            }
            // None of these is a request of the current leader to this machine.
            Kind::FromLeader { .. } | Kind::Response | Kind::OtherIncarnation => {
                self.judge_no_confirmation(input.from, answer);
                self.judge_credit_for(input.from);
            }
            Kind::TimeoutNow | Kind::Other => {}
        }
    }

    /// Records that the leader of `term` has just been heard, so the node need not campaign for now.
    fn note_leader_heard(&mut self, term: Term) {
        self.process.leader_silent_since = self.step.now;
        self.own_machine().leader_heard = Some(self.step.now);
        self.fulfil_campaign(term);
    }

    /// The history of this node's machine, which outlives restarts.
    fn own_machine(&mut self) -> &mut Machine {
        &mut self.cluster.machines[usize::from(self.step.host.me)]
    }

    /// The greatest index and heartbeat round that a follower has acknowledged to this node in the current term.
    fn answered(&self, node: NodeId) -> Answered {
        self.process.in_term.answers.get(&node).copied().unwrap_or_default()
    }

    /// The kind of the message that this step has handled. It is `None` if there was none, or it had another term.
    fn received_in_term(&self, term: Term) -> Option<Kind> {
        match self.process.input {
            Some(input) if input.term == term => Some(input.kind),
            _ => None,
        }
    }
}
