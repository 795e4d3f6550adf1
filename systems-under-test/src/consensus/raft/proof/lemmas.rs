//! The lemmas of Raft. "Raft" is the paper of Ongaro and Ousterhout, and "thesis" is Ongaro's, both of 2014.

use crate::runtime::proof::Lemma;

pub(crate) const TERMS: Lemma = Lemma::new(
    "terms",
    "a node must adopt newer terms, and count or confirm only what its members say in its own term (Raft §5.1)",
    "a deposed leader can still seem to have a majority, or no election succeeds",
);

pub(crate) const VOTES: Lemma = Lemma::new(
    "votes",
    "a machine votes once a term, for a log that is as new as its own, and a leader needs a majority (Raft §5.2, §5.4.1)",
    "a term can have two leaders, none, or one that lacks committed entries",
);

pub(crate) const ELECTION_SAFETY: Lemma = Lemma::new(
    "election-safety",
    "a term may have only one leader (Raft, figure 3)",
    "both can accept writes, and those of one of them can be lost",
)
.theorem();

pub(crate) const LEADER_APPEND_ONLY: Lemma = Lemma::new(
    "leader-append-only",
    "a leader only appends entries, and only of its own term (Raft, figure 3)",
    "writes that it has accepted can be lost",
);

pub(crate) const LOG_MATCHING: Lemma = Lemma::new(
    "log-matching",
    "a follower copies its leader's log, removes only conflicts, and acknowledges only what it compared (Raft §5.3)",
    "a leader can count a copy that does not exist, and nodes can apply different changes",
);

pub(crate) const COMMITMENT: Lemma = Lemma::new(
    "commitment",
    "a leader commits an entry of its term once a majority has synced it, and tells the followers (Raft §5.4.2)",
    "another leader can replace an entry that counts as committed",
);

pub(crate) const MEMBERSHIP: Lemma = Lemma::new(
    "membership",
    "a node uses the latest members in its log, and consecutive majorities overlap (Ongaro's thesis §3.8, §4.1, §4.3; corrected in 2015)",
    "two majorities can decide without each other",
);

pub(crate) const LEADER_COMPLETENESS: Lemma = Lemma::new(
    "leader-completeness",
    "a new leader must have all committed entries (Raft §5.4.3)",
    "it can replace the logs of the others by its own, and so lose committed writes",
)
.theorem();

pub(crate) const DURABLE_COMMITS: Lemma = Lemma::new(
    "durable-commits",
    "a committed entry must be on enough disks that no node can win an election without it (Raft §5.4.3)",
    "after a power loss, a new leader can replace writes that were acknowledged",
)
.theorem();

pub(crate) const STATE_MACHINE_SAFETY: Lemma = Lemma::new(
    "state-machine-safety",
    "a node keeps committed entries, and its state and snapshots are their result (Raft §5.4.3, §7)",
    "nodes can give different answers",
)
.theorem();

pub(crate) const CURRENT_READS: Lemma = Lemma::new(
    "current-reads",
    "a read waits for all earlier commits, and for a later round of heartbeats or a lease (Ongaro's thesis §6.4)",
    "the client can miss writes that had been acknowledged before it asked",
);

pub(crate) const LEASES: Lemma = Lemma::new(
    "leases",
    "after it has heard a leader, a node votes for nobody during an election timeout (adapted from Ongaro's thesis §4.2.3, §6.4.1)",
    "the old leader can still answer reads when a new one accepts writes",
);

/// Together, these give each term one log.
pub(crate) const OF_TERMS: [Lemma; 5] = [TERMS, VOTES, ELECTION_SAFETY, LEADER_APPEND_ONLY, LOG_MATCHING];
/// Together, these keep committed entries.
pub(crate) const OF_COMMITS: [Lemma; 5] =
    [COMMITMENT, MEMBERSHIP, DURABLE_COMMITS, LEADER_COMPLETENESS, STATE_MACHINE_SAFETY];
