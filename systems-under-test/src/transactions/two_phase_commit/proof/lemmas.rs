//! The lemmas of atomic commitment. "BHG" is Bernstein, Hadzilacos and Goodman 1987, and "Mohan et al." is Mohan, Lindsay
//! and Obermarck 1986.

use crate::consensus::raft::proof::lemmas::{OF_COMMITS, OF_TERMS};
use crate::runtime::proof::{DUTIES, Lemma, PERSISTENT_STATE};
use crate::transactions::two_phase_commit::{ATOMIC_COMMITMENT, Protocol};

pub(crate) const LOCKS: Lemma = Lemma::new(
    "locks-kept",
    "a transaction holds the locks of its steps until it ends, takes none after that, and shares only read locks (BHG §3)",
    "another transaction can read or change the data in between, or wait for ever",
);

pub(crate) const SNAPSHOTS: Lemma = Lemma::new(
    "snapshots",
    "nothing commits into a snapshot that was read, and the first committer of a key wins (Berenson et al. 1995)",
    "a transaction can see half of another one, or overwrite it unseen",
);

pub(crate) const EPOCHS: Lemma = Lemma::new(
    "epochs",
    "a transaction uses the results and the vote of one process of each shard, since a restart frees its locks",
    "it can commit although the values that it read have changed",
);

pub(crate) const BINDING_VOTES: Lemma = Lemma::new(
    "binding-votes",
    "after a yes, a shard waits for the decision; after any other answer, it never votes yes (BHG §7.4)",
    "a transaction can take effect only in part",
);

pub(crate) const DECISIONS: Lemma = Lemma::new(
    "decisions",
    "a commit needs the yes of every participant, and a node announces only the one decision (BHG §7.3)",
    "a transaction can take effect only in part, or other than its client believes",
);

pub(crate) const PRESUMPTION: Lemma = Lemma::new(
    "presumption",
    "a coordinator keeps a record for as long as the presumed answer would be wrong for a shard (Mohan et al. 1986)",
    "a shard that asks later gets the wrong outcome",
);

pub(crate) const NON_BLOCKING: Lemma = Lemma::new(
    "non-blocking",
    "nobody commits while a running participant is uncertain, or aborts once one is pre-committed (BHG §7.5)",
    "after one more crash, the remaining participants decide otherwise",
);

pub(crate) const BALLOTS: Lemma = Lemma::new(
    "ballots",
    "acceptors keep their promises, and a ballot proposes once, the latest votes of a majority (Gray & Lamport 2006, §4)",
    "two outcomes can be chosen for one transaction",
);

/// In a run, [`AtomicCommitment`](super::super::invariants::AtomicCommitment) reports it with its own conditions.
pub(crate) const AGREEMENT: Lemma = Lemma::new(
    ATOMIC_COMMITMENT.name,
    "all participants must decide, and alike: commit only if all voted yes, abort only for a reason",
    "a transaction can take effect only in part, abort without need, or keep its locks for ever",
)
.theorem();

pub(crate) const DURABLE_OUTCOMES: Lemma = Lemma::new(
    "durable-outcomes",
    "the disks must yield the outcome that a client was told, at each shard of the transaction",
    "after a power loss, the transaction can end otherwise than its client believes",
)
.theorem();

pub(crate) const OWN: [Lemma; 11] = [
    LOCKS,
    SNAPSHOTS,
    EPOCHS,
    BINDING_VOTES,
    DECISIONS,
    PRESUMPTION,
    NON_BLOCKING,
    BALLOTS,
    DURABLE_OUTCOMES,
    PERSISTENT_STATE,
    DUTIES,
];

pub(crate) fn of(protocol: Protocol) -> Vec<Lemma> {
    if protocol == Protocol::ReplicatedLog { [&OWN[..], &OF_TERMS, &OF_COMMITS].concat() } else { OWN.to_vec() }
}
