//! The defects that can be planted. Each one is a flag that changes a single branch.

use crate::description::defects::defects;

defects! {
    AbortAfterYes, "abort-after-yes" in "presumed-abort", 1:
        "a shard aborts on a timeout after voting yes" ("XA heuristics, JBoss transactions guide");
    LocksFreedAtVote, "locks-freed-at-vote" in "presumed-abort", 1:
        "locks are released at the vote instead of the end" ("rule of strict two-phase locking");
    BlindAutoRetry, "blind-auto-retry" in "presumed-abort", 1:
        "a retry after a conflict reuses the values read before it" ("Jepsen: TiDB 2.1.7");
    PreparedNotDurable, "prepared-not-durable" in "presumed-abort", 2:
        "a restarted shard has forgotten its yes vote" ("MySQL bug 12161; MDEV-742");
    DecisionSentUnlogged, "decision-sent-unlogged" in "presumed-abort", 3:
        "the commit decision is sent before it is logged" ("rule of R*");
    ErrorTakenAsAck, "error-taken-as-ack" in "presumed-abort", 3:
        "any reply to a commit counts as its acknowledgement" ("SERVER-106075");
    PreparedReaped, "prepared-reaped" in "presumed-abort", 3:
        "a shard drops a prepared transaction and its locks after 500 ms without a decision" ("SERVER-105751");
    LatePrepareLocks, "late-prepare-locks" in "presumed-abort", 3:
        "steps that arrive after a transaction has ended reopen it, and take locks that are never released" ("KIP-890; Seata 1.5.1");
    LocksLostInRecovery, "locks-lost-in-recovery" in "presumed-abort", 3:
        "recovery restores prepared transactions without their locks" ("rule of R*");
    ForgetsBeforeAllAcks, "forgets-before-all-acks" in "presumed-abort", 4:
        "the coordinator forgets a commit after the first acknowledgement" ("rule of R*");
    CollectingNotForced, "collecting-not-forced" in "presumed-commit", 4:
        "votes are requested before the participants are on record" ("rule of R*");
    ResolverRacesCommit, "resolver-races-commit" in "raft-coordinator", 4:
        "a coordinator commits although the transaction was aborted after a timeout" ("scalar-labs/scalardb#2135; pingcap/tidb#33641");
    ResolverLeavesNoMark, "resolver-leaves-no-mark" in "presumed-abort-cooperative", 5:
        "a shard that has not voted reports an abort to a peer, but keeps the transaction open" ("review of pingcap/tidb#18467");
    StepsOutliveRestart, "steps-outlive-restart" in "presumed-abort", 4:
        "results from before a shard's restart are used, although their locks are gone" ("ydb-platform/ydb#18234");
    CommittedReprepared, "committed-reprepared" in "presumed-abort", 5:
        "a checkpoint lists a committed transaction as prepared" ("greenplum-db/gpdb#10987; SERVER-103717");
    TerminatesAtOnce, "terminates-at-once" in "three-phase", 5:
        "a participant that replaces the coordinator commits without first bringing the others to pre-commit" ("rule of Skeen 1981; found in this system");
    DuellingBallots, "duelling-ballots" in "paxos-commit", 5:
        "a ballot's time limit never grows, so that with slow disks or links each ballot ends the one before" ("found in this system");
}
