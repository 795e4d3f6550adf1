//! The messages between nodes and clients, one packet per datagram.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use litemap::LiteMap;
use serde::{Deserialize, Serialize};
use shakedown_workloads::txn::{Found, Step};
use strum::{IntoStaticStr, VariantNames};

use crate::consensus::raft;
use crate::description::summary::FieldNames;

pub use crate::runtime::process::NodeId;

/// The number of a node's process start. State kept in memory doesn't survive into the next epoch.
pub type Epoch = u32;

/// A logical commit time, used for snapshots. It's higher than every timestamp that the issuing node had seen.
pub type Timestamp = u64;

/// The unique identifier of one attempt at a transaction. Every message about the attempt carries it, so late and
/// duplicated messages are recognised.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct TransactionId {
    /// The coordinator.
    pub coordinator: NodeId,
    /// The coordinator's epoch.
    pub epoch: Epoch,
    /// The sequence number within that epoch.
    pub number: u32,
}

/// The same order as a derived one, in a single comparison. Most maps of a node have these keys.
impl Ord for TransactionId {
    fn cmp(&self, other: &TransactionId) -> Ordering {
        self.sort_key().cmp(&other.sort_key())
    }
}

impl PartialOrd for TransactionId {
    fn partial_cmp(&self, other: &TransactionId) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for TransactionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "transaction {}", self.code())
    }
}

impl TransactionId {
    /// Packs the identifier into one integer for the trace.
    pub fn code(self) -> u64 {
        u64::from(self.coordinator) << 56 | u64::from(self.epoch) << 32 | u64::from(self.number)
    }

    /// Joins the fields into one integer, with 32 bits for each.
    #[inline(always)]
    fn sort_key(&self) -> u128 {
        u128::from(self.coordinator) << 64 | u128::from(self.epoch) << 32 | u128::from(self.number)
    }
}

/// The transactions of a coordinator that have ended everywhere. No node is in doubt about them, and any message about
/// them is late.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Horizon {
    /// The coordinator's current epoch.
    pub epoch: Epoch,
    /// Transactions of `epoch` with a lower number have ended.
    pub number: u32,
    /// All transactions of epochs before this one have ended.
    pub settled: Epoch,
}

/// The horizons of all coordinators, as far as a node has heard. It may forget the transactions they cover, and must
/// not start them again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Horizons {
    settled: LiteMap<NodeId, Epoch>,
    /// For epochs that aren't settled yet.
    numbers: LiteMap<(NodeId, Epoch), u32>,
}

impl Horizons {
    /// Records a coordinator's report of which of its transactions have ended. Returns true if the report covers more
    /// than was known before.
    pub fn advance(&mut self, coordinator: NodeId, horizon: Horizon) -> bool {
        // The report has two parts: whole epochs that have ended, and the first transactions of its own epoch.
        let covers_more_epochs = self.cover_epochs_before(coordinator, horizon.settled);
        if self.covers_whole_epoch(coordinator, horizon.epoch) {
            // The report arrived late, so its second part adds nothing.
            return covers_more_epochs;
        }

        let covers_more_numbers = self.cover_numbers_before(coordinator, horizon.epoch, horizon.number);
        covers_more_epochs || covers_more_numbers
    }

    /// Records that all transactions of a coordinator's epochs before `first_open` have ended. Returns true if that is
    /// news.
    fn cover_epochs_before(&mut self, coordinator: NodeId, first_open: Epoch) -> bool {
        let known = self.settled.entry(coordinator).or_default();
        if first_open <= *known {
            return false;
        }
        *known = first_open;

        // An epoch that has ended as a whole no longer needs a bound on its transaction numbers.
        self.numbers.retain(|(node, epoch), _| *node != coordinator || *epoch >= first_open);
        true
    }

    /// Records that the transactions of one epoch with numbers before `first_open` have ended. Returns true if that is
    /// news.
    fn cover_numbers_before(&mut self, coordinator: NodeId, epoch: Epoch, first_open: u32) -> bool {
        let known = self.numbers.entry((coordinator, epoch)).or_default();
        if first_open <= *known {
            return false;
        }
        *known = first_open;
        true
    }

    /// Returns true if all transactions that a coordinator began in this epoch are known to have ended.
    fn covers_whole_epoch(&self, coordinator: NodeId, epoch: Epoch) -> bool {
        self.settled.get(&coordinator).is_some_and(|first_open| epoch < *first_open)
    }

    /// Returns what a coordinator has reported about its ended transactions, in its newest known epoch.
    pub fn of(&self, coordinator: NodeId) -> Horizon {
        let settled = self.settled.get(&coordinator).copied().unwrap_or_default();
        // The keys sort by coordinator and then by epoch, so the last match is the newest.
        let newest = self.numbers.iter().rfind(|((node, _), _)| *node == coordinator);
        match newest {
            Some((&(_, epoch), &number)) => Horizon { epoch, number, settled },
            None => Horizon { epoch: 0, number: 0, settled },
        }
    }

    /// Returns true if the coordinator has reported that the transaction ended.
    pub fn cover(&self, id: TransactionId) -> bool {
        u64::from(id.number) < self.first_uncovered_number(id.coordinator, id.epoch)
    }

    /// Removes from a map the transactions that their coordinators have reported as ended.
    pub fn forget<T>(&self, known: &mut BTreeMap<TransactionId, T>) {
        let mut is_uncovered = self.uncovered_filter();
        known.retain(|id, _| is_uncovered(id));
    }

    /// Returns a predicate that is true for the transactions not reported as ended. It is the negation of
    /// [`Horizons::cover`], but faster for ascending identifiers.
    pub(super) fn uncovered_filter(&self) -> impl FnMut(&TransactionId) -> bool {
        // Consecutive identifiers mostly come from the same process, so the last bound is cached.
        let mut cached_process = None;
        let mut bound = 0;
        move |id| {
            let process = (id.coordinator, id.epoch);
            if cached_process != Some(process) {
                cached_process = Some(process);
                bound = self.first_uncovered_number(id.coordinator, id.epoch);
            }
            u64::from(id.number) >= bound
        }
    }

    /// Returns the lowest transaction number of this coordinator and epoch that is not known to have ended.
    fn first_uncovered_number(&self, coordinator: NodeId, epoch: Epoch) -> u64 {
        if self.covers_whole_epoch(coordinator, epoch) {
            return u64::MAX;
        }
        self.numbers.get(&(coordinator, epoch)).copied().unwrap_or(0).into()
    }
}

/// The start of a transaction by the client's clock in microseconds, and the client's number. Retries keep the age of
/// the first attempt, so that each transaction becomes the oldest eventually and no longer loses conflicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Age(pub u64, pub u64);

/// A message between nodes about one transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message {
    /// The transaction.
    pub id: TransactionId,
    /// The highest timestamp that the sender has seen.
    pub clock: Timestamp,
    /// The content.
    pub body: Body,
}

/// The reason why a shard refuses to continue a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Refusal {
    /// An older transaction holds a lock that it needs.
    Conflict,
    /// Another transaction has committed a write to the same key since its snapshot.
    Overtaken,
    /// The shard doesn't know the transaction, or no longer does.
    Unknown,
    /// The results don't fit into a datagram.
    TooLarge,
}

/// The number of list elements that always fit into a datagram of 65,507 bytes, whatever their values.
pub(crate) const ELEMENTS: usize = 6_000;

/// Returns true if a reply with these values fits into a datagram.
pub fn fits<'a>(found: impl IntoIterator<Item = &'a Found>) -> bool {
    found.into_iter().map(element_count).sum::<usize>() <= ELEMENTS
}

fn element_count(found: &Found) -> usize {
    match found {
        Found::List(list) => list.len(),
        Found::Nothing | Found::Number(_) => 1,
    }
}

/// A shard's vote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Vote {
    /// The shard can commit under all circumstances, at this timestamp or later.
    Yes(Timestamp),
    /// The shard has only read, and doesn't need the decision.
    ReadOnly,
    /// The shard can't commit.
    No,
}

/// The content of a message. A coordinator's requests name the epoch of the shard that they are meant for, because a
/// restarted shard has lost the locks that protected earlier steps.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Body {
    /// Executes the next round of steps.
    Execute {
        /// The shard's epoch.
        epoch: Epoch,
        /// The transaction's age, for lock conflicts.
        age: Age,
        /// The number of earlier rounds at this shard.
        round: u8,
        /// The steps.
        steps: Vec<Step>,
        /// The snapshot to read, in modes with snapshots.
        snapshot: Timestamp,
        /// The coordinator's ended transactions.
        horizon: Horizon,
        /// All participants, if the shard is to vote together with its answer.
        last: Option<BTreeSet<NodeId>>,
    },
    /// The results of a round.
    Executed {
        /// The epoch in which the shard executed the steps. Their locks are gone in the next one.
        epoch: Epoch,
        /// The round.
        round: u8,
        /// One value for each step.
        found: Result<Vec<Found>, Refusal>,
        /// The shard has no open transaction of this coordinator from an epoch before this one.
        settled: Epoch,
    },
    /// Releases the locks of a transaction that won't be voted on.
    Release,
    /// Asks for a vote.
    Prepare {
        /// The shard's epoch.
        epoch: Epoch,
        /// All participants.
        participants: BTreeSet<NodeId>,
    },
    /// The answer to [`Body::Prepare`].
    Voted(Vote),
    /// Asks the only participant to commit in one phase.
    CommitAlone,
    /// The answer to [`Body::CommitAlone`]: true if it committed.
    CommittedAlone(bool),
    /// Announces that all participants voted yes (Skeen 1981).
    PreCommit {
        /// The shard's epoch.
        epoch: Epoch,
        /// The commit timestamp.
        at: Timestamp,
    },
    /// Acknowledges [`Body::PreCommit`].
    PreCommitted,
    /// Announces the decision.
    Decided {
        /// The shard's epoch.
        epoch: Epoch,
        /// The commit timestamp; `None` for an abort.
        commit: Option<Timestamp>,
    },
    /// The decision is durable at the sender, and needn't be sent again.
    Acknowledged,
    /// The request named another epoch than the shard's current one, and was ignored.
    OtherEpoch(Epoch),
    /// Asks the coordinator for the decision on a prepared transaction.
    Inquire {
        /// The sender's epoch.
        epoch: Epoch,
    },
    /// Asks another participant for the decision (Bernstein, Hadzilacos & Goodman 1987, §7.4).
    InquirePeer {
        /// The sender's epoch.
        epoch: Epoch,
    },
    /// Asks another participant for its progress, because the coordinator seems dead (Skeen 1981).
    AskState {
        /// The sender's epoch.
        epoch: Epoch,
    },
    /// The answer to [`Body::AskState`].
    State {
        /// The sender's epoch.
        epoch: Epoch,
        /// The sender's progress.
        progress: Progress,
    },
    /// A message of Paxos Commit.
    Paxos(Paxos),
    /// Asks the leader to append this decision to the replicated log, unless the log already has one for the
    /// transaction.
    Propose(Decision),
    /// The decision in the log: a commit timestamp, or `None` for an abort. Sent directly to the nodes that proposed
    /// one, so that they needn't wait for the next append.
    Agreed(Option<Timestamp>),
}

impl Body {
    /// Returns true for messages of the commitment itself, as opposed to the execution before it.
    pub(crate) fn is_commitment(&self) -> bool {
        !matches!(self, Body::Execute { .. } | Body::Executed { .. } | Body::Release)
    }
}

/// A decision proposed to the replicated log. It takes effect unless the log already has one for the transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Decision {
    /// The transaction.
    pub id: TransactionId,
    /// The commit timestamp; `None` for an abort.
    pub commit: Option<Timestamp>,
    /// The coordinator's ended transactions, if it proposed the decision itself.
    pub horizon: Horizon,
}

/// The end of a transaction at one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Ending {
    /// It committed at this timestamp.
    Committed(Timestamp),
    /// It was aborted, or this shard will never vote yes.
    Aborted,
    /// The shard only read, and never learns the decision.
    Untold,
}

/// A participant's progress in three-phase commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Progress {
    /// It aborted, or it hasn't voted and will now never vote yes.
    Aborted,
    /// It voted yes.
    Prepared,
    /// It knows that all voted yes.
    PreCommitted(Timestamp),
    /// It committed.
    Committed(Timestamp),
    /// It voted yes, possibly pre-committed, and has restarted since.
    Recovered(Option<Timestamp>),
}

/// A Paxos ballot number; the higher one is newer. Round 0 belongs to the participants themselves.
pub type Ballot = (u32, NodeId);

/// The messages of Paxos Commit. Each participant's vote is a separate instance of consensus (Gray & Lamport 2006).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Paxos {
    /// Phase 1a: the leader of this ballot asks for the accepted votes of all participants.
    Prepare(Ballot),
    /// Phase 1b: the newest accepted vote of each participant.
    Promise(Ballot, BTreeMap<NodeId, (Ballot, Vote)>),
    /// Phase 2a: proposes votes.
    Accept {
        /// The ballot.
        ballot: Ballot,
        /// The votes by participant.
        votes: BTreeMap<NodeId, Vote>,
        /// The coordinator's ended transactions.
        horizon: Horizon,
    },
    /// Phase 2b: the votes are accepted.
    Accepted(Ballot, BTreeMap<NodeId, Vote>),
    /// The acceptor has promised to ignore all ballots below this one.
    Refused(Ballot),
}

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Request {
    /// The client's number. It's unique, also among clients that replace each other.
    pub client: u64,
    /// The number of the attempt, over all transactions of the client.
    pub sequence: u32,
    /// The number of the request within the attempt, starting at 0. A resent request keeps it.
    pub part: u8,
    /// The transaction that the reply to part 0 named, so that a late copy of a request can't reach another one.
    pub transaction: Option<TransactionId>,
    /// The transaction's age.
    pub age: Age,
    /// The content.
    pub ask: Ask,
}

/// The content of a client's request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Ask {
    /// Executes steps. The first ones begin the transaction.
    Steps(Vec<Step>),
    /// Commits the transaction.
    Commit,
    /// Aborts the transaction.
    Abort,
}

/// A reply to a client.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Reply {
    /// The client of the request.
    pub client: u64,
    /// The attempt of the request.
    pub sequence: u32,
    /// The part of the request.
    pub part: u8,
    /// The node that replies.
    pub node: NodeId,
    /// The transaction, while it is open.
    pub transaction: Option<TransactionId>,
    /// The content.
    pub answer: TransactionAnswer,
}

/// The content of a reply.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum TransactionAnswer {
    /// The results of the steps.
    Found(Vec<Found>),
    /// The transaction committed.
    Committed,
    /// The transaction was aborted, and none of its writes will ever take effect.
    Aborted(Reason),
    /// The transaction has ended, and the coordinator had forgotten the client. True if it committed, `None` if there
    /// is no record left.
    Over(Option<bool>),
}

/// The reason for an abort.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Reason {
    /// The client asked for it.
    Asked,
    /// It lost a conflict with another transaction.
    Conflict,
    /// A shard didn't answer in time.
    Timeout,
    /// A shard voted no, or had lost the transaction.
    VotedNo,
    /// The coordinator had too many open transactions.
    Busy,
    /// The values that it read don't fit into a datagram.
    TooLarge,
}

impl Reason {
    /// All reasons.
    pub const ALL: [Reason; 6] =
        [Reason::Asked, Reason::Conflict, Reason::Timeout, Reason::VotedNo, Reason::Busy, Reason::TooLarge];

    /// Returns the name under which a run counts aborts for this reason.
    pub fn figure(self) -> &'static str {
        match self {
            Reason::Asked => "aborts-asked-for",
            Reason::Conflict => "aborts-by-conflict",
            Reason::Timeout => "aborts-by-timeout",
            Reason::VotedNo => "aborts-by-vote",
            Reason::Busy => "refused-when-busy",
            Reason::TooLarge => "aborts-by-size",
        }
    }

    /// Describes the reason for messages.
    pub fn describe(self) -> &'static str {
        match self {
            Reason::Asked => "the client gave it up",
            Reason::Conflict => "it gave way to another transaction",
            Reason::Timeout => "a shard did not answer in time",
            Reason::VotedNo => "a shard could not commit",
            Reason::Busy => "the coordinator had too many transactions under way",
            Reason::TooLarge => "what it read does not fit into a datagram",
        }
    }
}

/// The content of a datagram.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Packet {
    /// Between nodes.
    Node(Message),
    /// From a client.
    Request(Request),
    /// To a client.
    Reply(Reply),
    /// Between nodes, for the replicated log.
    Raft(raft::Message<Decision>),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames = &[("OtherEpoch", "epoch"), ("Agreed", "commit")];

impl Packet {
    /// Returns the kind of the message, as used in the names of faults.
    pub fn kind(&self) -> &'static str {
        match self {
            Packet::Node(message) => (&message.body).into(),
            Packet::Raft(message) => (&message.body).into(),
            Packet::Request(_) => "request",
            Packet::Reply(_) => "reply",
        }
    }
}
