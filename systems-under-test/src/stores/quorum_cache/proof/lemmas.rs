//! The lemmas of the quorum cache. "Dynamo" is DeCandia et al. 2007, and "ABD" is Attiya, Bar-Noy and Dolev 1995.

use crate::runtime::proof::{DUTIES, Lemma, PERSISTENT_STATE};

pub(crate) const MERGES: Lemma = Lemma::new(
    "merges",
    "a replica holds and reports the least upper bound of all that it has received (Shapiro et al. 2011)",
    "a write can be lost or come back, and replicas can differ for ever",
);

pub(crate) const VERSIONS: Lemma = Lemma::new(
    "versions",
    "each write has one version of its own, which is later than those that it must replace (Dynamo §4.4)",
    "replicas can take a new write for an old one, or apply one twice",
);

pub(crate) const CURRENT_ANSWERS: Lemma = Lemma::new(
    "current-answers",
    "a message counts only for its own request, view, disks and epoch, and only among nodes that have their data",
    "a quorum can include a copy that does not exist",
);

pub(crate) const STABLE_ANSWERS: Lemma = Lemma::new(
    "stable-answers",
    "an answer needs a quorum of each ring, and an atomic read first puts its value on a write quorum (Dynamo §4.5; ABD)",
    "a read can miss an earlier write",
);

pub(crate) const TRANSFERS: Lemma = Lemma::new(
    "transfers",
    "data must reach its new holder before that one counts, and before the old one drops it (Dynamo §4.6, §4.9)",
    "an acknowledged write can be on fewer replicas than its quorum",
);

pub(crate) const DELETIONS: Lemma = Lemma::new(
    "deletions-kept",
    "a tombstone must stay until no node and no valid message has an older version",
    "the deleted value can come back, and spread to the other replicas",
);

pub(crate) const CACHE_COHERENCE: Lemma = Lemma::new(
    "cache-coherence",
    "a cache must not keep a value that has expired, or was invalidated since its read began (Nishtala et al. 2013, §3.2.1)",
    "clients can keep getting the old value from this cache",
);

pub(crate) const DURABLE_WRITES: Lemma = Lemma::new(
    "durable-writes",
    "each acknowledged write is on the disks of a write quorum of the members, unless a fault has taken a disk",
    "a read can miss the write, and fewer faults than the mode tolerates can lose it",
)
.theorem();

pub(crate) const CURRENT_READS: Lemma = Lemma::new(
    "current-reads",
    "if quorums intersect, a read of a register finds each write that was acknowledged before it began",
    "the client can miss writes that had been acknowledged before it asked",
)
.theorem();

pub(crate) const ALL: [Lemma; 11] = [
    MERGES,
    VERSIONS,
    CURRENT_ANSWERS,
    STABLE_ANSWERS,
    TRANSFERS,
    DELETIONS,
    CACHE_COHERENCE,
    DURABLE_WRITES,
    CURRENT_READS,
    PERSISTENT_STATE,
    DUTIES,
];
