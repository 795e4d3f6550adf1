//! The choices of each system that a comparison does not [make equal](crate::runtime::tuning). Its page lists them under
//! "Method".

use crate::consensus::{paxos, pbft, raft};
use crate::runtime::LAZY_SYNC;
use crate::runtime::tuning::CONFLICTS;
use crate::services::lock_service;
use crate::stores::{clocks, multi_primary, primary_replica, quorum_cache};
use crate::system::Constant::{self, Behaviour, Count, Time};
use crate::transactions::{saga, two_phase_commit};

const RANDOM_ELECTIONS: Constant = Behaviour("election timeouts are random, up to twice the time to detect a failure");
const SESSIONS: Constant = Behaviour("a new connection first opens a session, with which it can repeat writes");
const REDIRECTS: Constant = Behaviour("other nodes redirect a client to the leader");
const GREETINGS: Constant = Behaviour("a connection greets each node before its first write there");
const WRITES_ONCE: Constant = Behaviour("a write that got no answer is not repeated, since it could take effect twice");
const SHARDS: Constant = Behaviour("shards have one copy, and messages between them wait for all earlier syncs");

pub(crate) const RAFT: &[Constant] = &[
    Time("heartbeats every", raft::HEARTBEAT),
    Count("bytes in a batch", raft::progress::BATCH_BYTES as u64),
    Time("a leader without a majority steps down after", raft::QUORUM_TIMEOUT),
    RANDOM_ELECTIONS,
    SESSIONS,
    REDIRECTS,
    Time("modes that answer before they sync do so within", LAZY_SYNC),
];

pub(crate) const PAXOS: &[Constant] = &[
    Time("heartbeats every", paxos::HEARTBEAT),
    Time("proposals are repeated after", paxos::proposals::RESEND),
    Behaviour("a node that lags gets all missing entries in one message"),
    Time("nodes ping each other every", paxos::election::PING),
    Time("a node counts as connected for", paxos::election::CONTACT),
    RANDOM_ELECTIONS,
    SESSIONS,
    REDIRECTS,
];

pub(crate) const BFT: &[Constant] = &[
    Time("status messages every", pbft::resending::STATUS),
    Count("batches between checkpoints, for whose syncs a node waits", pbft::checkpoints::COMPARED_INTERVAL),
    Count("doublings of the timeout after failed view changes", pbft::view_change::MAX_DOUBLINGS as u64),
    SESSIONS,
    Behaviour("a retry goes to all nodes"),
];

pub(crate) const PRIMARY_REPLICA: &[Constant] = &[
    Time("heartbeats every", primary_replica::replica::BEAT),
    Count("bytes in a batch", primary_replica::replica::BATCH.1 as u64),
    Time("the witness waits for newer logs for", primary_replica::witness::PATIENCE),
    Time("semi-synchronous replication goes on alone after", primary_replica::leading::FALLBACK),
    Count("entries by which an asynchronous successor may lag", primary_replica::policy::LAG_LIMIT),
    Behaviour("one node is the witness, and holds no data"),
    SESSIONS,
    REDIRECTS,
];

pub(crate) const QUORUM_CACHE: &[Constant] = &[
    Time("a coordinator repeats requests after", quorum_cache::operation::RETRY_INTERVAL),
    Time("it turns to fallback nodes after", quorum_cache::operation::FALLBACK_AFTER),
    Time("it gives up after", quorum_cache::operation::PATIENCE),
    Time("replicas compare their data every", quorum_cache::server::upkeep::COMPARE_INTERVAL),
    Time("hints are offered every", quorum_cache::server::upkeep::HINT_INTERVAL),
    Time("hints expire after", quorum_cache::hints::LIFE),
    Time("cached values with a TTL expire after", quorum_cache::cache::TTL),
    GREETINGS,
    WRITES_ONCE,
];

pub(crate) const MULTI_PRIMARY: &[Constant] = &[
    Time("unconfirmed writes are repeated after", multi_primary::outbox::REPEAT),
    Time("proposals to certify are repeated after", multi_primary::certifying::REPEAT),
    Count("lost certifications after which a write fails", CONFLICTS as u64),
    Behaviour("the log of certifications has the timers of raft-kv"),
    Behaviour("in causal mode, a client never leaves its node"),
    GREETINGS,
    WRITES_ONCE,
];

pub(crate) const TWO_PHASE_COMMIT: &[Constant] = &[
    Time("a coordinator repeats messages after", two_phase_commit::coordinator::AGAIN),
    Behaviour("it gives up a step after three quarters of the client's timeout, and the transaction fails"),
    Time("it gives up the votes after", two_phase_commit::coordinator::VOTES),
    Time("it gives up an idle client after", two_phase_commit::coordinator::IDLE),
    Time("a shard in doubt asks for the decision after", two_phase_commit::participant::DOUBT),
    Time("it waits for the states of other shards for", two_phase_commit::participant::termination::ANSWERS),
    Time("in heuristic mode it decides alone after", two_phase_commit::participant::doubt::HEURISTIC),
    Time("a round of Paxos Commit lasts for", two_phase_commit::paxos_commit::ROUND),
    Time("a replicated coordinator repeats proposals after", two_phase_commit::replicated::AGAIN),
    Time("a shard aborts an abandoned transaction after", two_phase_commit::participant::ABANDONED),
    Time("a client that lost a conflict starts over after", two_phase_commit::call::REST),
    Behaviour("the nearest node coordinates, and all steps run at once"),
    Behaviour("a request to commit is repeated only at the same node"),
    SHARDS,
];

pub(crate) const SAGA: &[Constant] = &[
    Time("an orchestrator repeats commands after", saga::orchestrator::AGAIN),
    Time("it gives up a step after", saga::orchestrator::PATIENCE),
    Behaviour("the nearest node orchestrates, and an order is repeated only at the same node"),
    Behaviour("a client opens each saga in a round trip of its own"),
    Behaviour("a step holds no lock while it syncs, so orders for one item do not wait for each other"),
    SHARDS,
];

pub(crate) const LOCK_SERVICE: &[Constant] = &[
    Time("a lease lasts for", lock_service::LEASE),
    Time("it is renewed every", lock_service::candidate::RENEWAL),
    Time("a candidate waits for votes for", lock_service::candidate::PATIENCE),
    Time("it tries again after at least", lock_service::candidate::PAUSE),
    Time("a node holds the lock for", lock_service::HOLD),
    Time("it works on each change for", lock_service::worker::WORK),
    Time("it waits for the resource for", lock_service::worker::PATIENCE),
    Behaviour("a node receives nothing while it syncs"),
];

pub(crate) const CLOCKS: &[Constant] = &[Time("nodes gossip every", clocks::node::REPEAT), WRITES_ONCE];
