//! Why Raft is safe: the [lemmas] of its proof, checked at each step of a node.
//!
//! ```text
//!   elections   terms, votes, and the log of a new leader
//!   logs        what leaders append, what followers copy, and what is committed
//!   members     changes of the configuration
//!   reads       rounds of heartbeats, and leases
//!   promises    what messages say about the disk, and recovery
//!   duties      what a node must do of its own accord
//! ```

mod duties;
mod elections;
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

use self::duties::RaftDuty;
use self::logs::Chains;
use self::promises::Written;
use self::reads::Rounds;
use super::{Body, Command, Configuration, HardState, Index, Life, Message, NodeId, Place, Raft, Role, Term};
use crate::consensus::node_set::NodeSet;
use crate::runtime::proof::{Duties, Step};

pub(crate) use promises::Change;
pub(crate) use reads::Arrival;

/// The history variables of a cluster.
#[derive(Clone)]
pub(crate) struct RaftProof<C> {
    /// The leader of each term, and its log.
    leaders: BTreeMap<Term, (NodeId, Chains)>,
    /// For each committed index from 0 on, the digest of the log and the term in which it was committed.
    committed: Vec<(u32, Term)>,
    /// The commands that leaders have appended, by index and digest of the log, until they are applied.
    commands: FxHashMap<(Index, u32), C>,
    applied: Index,
    /// Every configuration that a leader has appended, after the initial one.
    configurations: Vec<(Place, Arc<Configuration>)>,
    machines: Vec<Machine>,
    /// True once two logs were committed. Later facts about "the" committed log would mean nothing.
    has_diverged: bool,
    syncs_entries: bool,
}

/// The promises of a machine, which also bind its later processes.
#[derive(Clone, Default)]
struct Machine {
    /// Its incarnation, once it has taken part in a term.
    life: Option<Life>,
    /// The last acknowledgement and the last vote that another node has received from it.
    acknowledged: (Term, Index),
    vote: Option<(Term, NodeId)>,
    /// The time at which it last accepted a message of a leader.
    leader_heard: Option<Duration>,
}

/// The history variables of a process.
#[derive(Clone)]
pub(crate) struct RaftProcess {
    before: Summary,
    log: Chains,
    /// The latest configuration in the log, and its index.
    configuration: (Index, Arc<Configuration>),
    input: Option<Input>,
    in_term: InTerm,
    /// The time of the start, or of the last message of a leader.
    quiet_since: Duration,
    is_recovering: bool,
    written: Written,
    duties: Duties<RaftDuty>,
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
    /// The end of the log with which this node stood, and whether the leader had told it to.
    candidacy: Option<(Place, bool)>,
    votes: NodeSet,
    answers: LiteMap<NodeId, Answered>,
    /// The nodes that have answered since a majority last had.
    contacts: NodeSet,
    /// The index up to which this follower has compared its log with the leader's.
    verified: Index,
    rounds: Rounds,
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
        end: (Term, Index),
    },
    VoteRequest {
        end: (Term, Index),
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
    /// It concerns another incarnation.
    Foreign,
    Other,
}

/// Judges one step of one node.
pub(crate) struct Judge<'a, 'h, C> {
    pub cluster: &'a mut RaftProof<C>,
    pub process: &'a mut RaftProcess,
    pub raft: &'a Raft<C>,
    pub step: &'a mut Step<'h>,
}

impl<C> RaftProof<C> {
    pub fn new(nodes: NodeId, syncs_entries: bool) -> RaftProof<C> {
        let founders = Configuration { voters: (0..nodes).collect(), ..Configuration::default() };
        RaftProof {
            leaders: BTreeMap::new(),
            committed: vec![(0, 0)],
            commands: FxHashMap::default(),
            applied: 0,
            configurations: vec![(Place::default(), Arc::new(founders))],
            machines: vec![Machine::default(); nodes.into()],
            has_diverged: false,
            syncs_entries,
        }
    }

    /// The greatest index that any leader has committed.
    fn commit(&self) -> Index {
        self.committed.len() as Index - 1
    }

    /// The digest of the committed log up to an index.
    fn committed_at(&self, index: Index) -> Option<u32> {
        self.committed.get(index as usize).map(|(digest, _)| *digest)
    }

    /// Returns each committed index once, with its command if it has one.
    pub fn next_committed(&mut self) -> Option<(Index, Option<C>)> {
        let digest = self.committed_at(self.applied + 1)?;
        self.applied += 1;
        Some((self.applied, self.commands.remove(&(self.applied, digest))))
    }

    pub fn has_diverged(&self) -> bool {
        self.has_diverged
    }
}

impl Summary {
    fn of<C: Command>(raft: &Raft<C>) -> Summary {
        Summary {
            state: raft.state,
            leads: matches!(raft.role, Role::Leader { .. }),
            base: raft.log.base(),
            end: logs::end_of(&raft.log),
            commit: raft.commit,
        }
    }
}

impl<C: Command> Judge<'_, '_, C> {
    /// Notes a message before the node handles it.
    pub fn receive(&mut self, from: NodeId, message: &Message<C>) {
        let own_life = self.process.before.state.life;
        let listed_life = members::life_of(from, &self.process.configuration.1);

        let kind = match message.body {
            Body::Append { life, .. } | Body::InstallSnapshot { life, .. } if life != own_life => Kind::Foreign,
            Body::Append { previous_index, ref entries, commit, round, .. } => {
                Kind::FromLeader { last: previous_index + entries.len() as Index, commit, round }
            }
            Body::InstallSnapshot { ref head, round, .. } => {
                Kind::FromLeader { last: head.index, commit: head.index, round }
            }
            _ if self.raft.is_joining => Kind::Foreign,
            Body::Vote { life, .. }
            | Body::Matched { life, .. }
            | Body::Conflict { life, .. }
            | Body::SnapshotWants { life, .. } => {
                if life == listed_life {
                    Kind::Response
                } else {
                    Kind::Foreign
                }
            }
            Body::AskPreVote { proposed, last_index, last_term } => {
                Kind::PreVoteRequest { proposed, end: (last_term, last_index) }
            }
            Body::RequestVote { last_index, last_term, transfer } => {
                Kind::VoteRequest { end: (last_term, last_index), transfer }
            }
            Body::TimeoutNow => Kind::TimeoutNow,
            Body::Join { .. } => Kind::Foreign,
            Body::PreVote { .. } | Body::AskReadIndex { .. } | Body::ReadIndex { .. } => Kind::Other,
        };

        self.process.input = Some(Input { from, term: message.term, kind });
        if kind == Kind::Response && message.term == self.process.before.state.term {
            self.count_response(from, message, listed_life);
        }
    }

    fn count_response(&mut self, from: NodeId, message: &Message<C>, life: Life) {
        let machine = &mut self.cluster.machines[usize::from(from)];
        let is_same_machine = machine.life == Some(life);

        let (index, round) = match message.body {
            Body::Vote { granted: true, .. } => {
                self.process.in_term.votes.insert(from);
                if is_same_machine {
                    machine.vote = machine.vote.max(Some((message.term, self.step.host.me)));
                }
                return;
            }
            Body::Matched { index, round, .. } => (index, round),
            Body::Conflict { round, .. } | Body::SnapshotWants { round, .. } => (0, round),
            _ => return,
        };

        if is_same_machine {
            machine.acknowledged = machine.acknowledged.max((message.term, index));
        }
        let answered = self.process.in_term.answers.entry(from).or_default();
        *answered = Answered { index: index.max(answered.index), round: round.max(answered.round) };
        self.renew_lease();
        self.note_contact(from);
    }

    /// Judges the state after a step. `answer` is the last message that the step has made, if it handled one.
    pub fn judge_state(&mut self, answer: Option<&Message<C>>) {
        let after = Summary::of(self.raft);
        if std::mem::take(&mut self.process.is_recovering) {
            self.judge_recovery(after);
        }

        if after != self.process.before {
            self.judge_election(after);
            if !self.cluster.has_diverged {
                self.judge_log(after);
            }
        }
        self.note_round();
        if after.leads != self.process.before.leads {
            self.process.duties = Duties::default();
        }

        if let Some(input) = self.process.input.take() {
            self.judge_reaction(input, answer);
        }
        self.process.before = after;
    }

    fn judge_reaction(&mut self, input: Input, answer: Option<&Message<C>>) {
        self.judge_adopted_term(input);
        match input.kind {
            _ if self.cluster.has_diverged => {}
            Kind::PreVoteRequest { .. } | Kind::VoteRequest { .. } => self.judge_refusal(input, answer),
            Kind::FromLeader { last, commit, round } if input.term == self.raft.state.term => {
                self.process.quiet_since = self.step.now;
                self.machine().leader_heard = Some(self.step.now);
                self.process.duties.fulfil(RaftDuty::Stand(input.term));
                self.judge_acknowledgement(last, round, answer);
                self.judge_following(input.from, last.min(commit), answer);
            }
            Kind::FromLeader { .. } | Kind::Response | Kind::Foreign => self.judge_counts(input, answer),
            Kind::TimeoutNow | Kind::Other => {}
        }
    }

    fn machine(&mut self) -> &mut Machine {
        &mut self.cluster.machines[usize::from(self.step.host.me)]
    }

    fn answered(&self, node: NodeId) -> Answered {
        self.process.in_term.answers.get(&node).copied().unwrap_or_default()
    }

    /// The kind of the step's message, if that is of this term.
    fn input_of(&self, term: Term) -> Option<Kind> {
        self.process.input.filter(|input| input.term == term).map(|input| input.kind)
    }
}
