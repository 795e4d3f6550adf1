//! The planted defects of the store.

use crate::consensus::raft;
use crate::description::defects::defects;
use crate::runtime::journal;
use crate::stores::store;

/// Declares the defects, and maps those of the protocol, the store or the journal to their names there.
macro_rules! defects_of_parts {
    ($(
        $variant:ident
        $(= raft::$in_raft:ident)?
        $(= store::$in_store:ident)?
        $(= journal::$in_journal:ident)?,
        $name:literal in $mode:literal, $difficulty:literal: $wrong:literal ($source:literal);
    )*) => {
        defects! { $($variant, $name in $mode, $difficulty: $wrong ($source);)* }

        impl Bug {
            /// The corresponding defect of the Raft protocol, if it is one.
            pub(crate) fn in_raft(self) -> Option<raft::Bug> {
                match self {
                    $($(Bug::$variant => Some(raft::Bug::$in_raft),)?)*
                    _ => None,
                }
            }

            /// The corresponding defect of the store or its journal, if it is one.
            pub(crate) fn in_store(self) -> Option<store::Flaw> {
                match self {
                    $($(Bug::$variant => Some(store::Flaw::$in_store),)?)*
                    $($(Bug::$variant => Some(store::Flaw::Journal(journal::Flaw::$in_journal)),)?)*
                    _ => None,
                }
            }
        }
    };
}

defects_of_parts! {
    NoClientSessions = store::NoClientSessions, "no-client-sessions" in "log", 1:
        "nodes do not recognise retries, and execute them again" ("etcd#14890; cockroachdb/cockroach#10023");
    MaybeReportedAsFail, "maybe-reported-as-fail" in "log", 1:
        "a deposed leader answers `fail` for an entry that may still commit" ("Jepsen: Aerospike 3.99.0.3");
    AckBeforeSync, "ack-before-sync" in "log", 2:
        "entries are acknowledged before they are synced" ("Jepsen: NATS 2.12.1");
    ReadWithoutQuorum = raft::ReadWithoutQuorum, "read-without-quorum" in "read-index", 2:
        "a leader answers a read index without confirming its leadership" ("deventlab/d-engine#381");
    LeaseOnWallClock = raft::LeaseOnWallClock, "lease-on-wall-clock" in "lease", 2:
        "a lease is measured with the wall clock, which can be set" ("vesoft-inc/nebula#2723");
    VoteIgnoresLog = raft::VoteIgnoresLog, "vote-ignores-log" in "log", 2:
        "votes are granted without comparing logs" ("rule of thesis §3.6.1");
    AmnesiacVotes, "amnesiac-votes" in "log", 3:
        "a node whose disk was wiped rejoins under its old identity" ("warned of in etcd#6982");
    VotesCountedTwice = raft::VotesCountedTwice, "votes-counted-twice" in "log", 3:
        "a candidate counts responses instead of distinct voters" ("ktoso/akka-raft#45; xnnyygn/xraft#27");
    ReadBeforeOwnCommit = raft::ReadBeforeOwnCommit, "read-before-own-commit" in "read-index", 3:
        "a leader answers a read index before it has committed an entry in its term" ("etcd#7331");
    LeaseCountsTicks = raft::LeaseCountsTicks, "lease-counts-ticks" in "lease", 3:
        "a lease is measured in ticks of the leader's timer, which stop while the process is paused" ("tikv/tikv#964");
    CommitPastVerified = raft::CommitPastVerified, "commit-past-verified" in "log", 3:
        "a follower commits up to the end of its log, not only up to the verified entries" ("atomix/copycat#265; scylladb#9965");
    AppliedIndexApart = store::AppliedIndexApart, "applied-index-apart" in "log", 3:
        "the state and its applied index are not saved atomically" ("etcd#13766");
    PrevoteTermStuck = raft::PrevoteTermStuck, "prevote-term-stuck" in "log", 3:
        "pre-vote messages do not raise the term of a node that lags behind" ("etcd#8243; canonical/raft#279");
    NoDirectorySync = journal::SyncsNoDirectory, "no-directory-sync" in "log", 3:
        "the directory is not synced after a new log segment is created" ("etcd#6368");
    AppendAfterTorn = journal::AppendsAfterTorn, "append-after-torn" in "log", 3:
        "recovery stops at a torn record, but later records are appended after it" ("pmcfadin/cqlite#1418");
    AppendTruncatesAlways = raft::AppendTruncatesAlways, "append-truncates-always" in "log", 4:
        "an append truncates the log after its own entries, even if nothing conflicts" ("ktoso/akka-raft#66");
    VoteNotPersisted = raft::VoteNotPersisted, "vote-not-persisted" in "log", 4:
        "the vote is not written to disk" ("rule of thesis §3.8; datatechnology/cornerstone#65");
    VoteClearedOnStepDown = raft::VoteClearedOnStepDown, "vote-cleared-on-step-down" in "log", 4:
        "a node that steps down within a term forgets its vote" ("hazelcast#16643; camunda/camunda#5356");
    LastIndexOnly = raft::LastIndexOnly, "last-index-only" in "log", 4:
        "logs are compared by length only, not by their last term" ("rule of thesis §3.6.1");
    StaleRoundConfirms = raft::StaleRoundConfirms, "stale-round-confirms" in "read-index", 4:
        "responses to an earlier heartbeat round confirm a later read" ("rule of thesis §6.4");
    LeaseFromAck = raft::LeaseFromAck, "lease-from-ack" in "lease", 4:
        "a lease starts when the responses arrive, not when the heartbeats were sent" ("rule of thesis §6.4.1");
    LeaseSurvivesTransfer = raft::LeaseSurvivesTransfer, "lease-survives-transfer" in "lease", 4:
        "a lease survives a leadership transfer" ("tikv/tikv#1593; tikv/raft-rs#234");
    LeaseOnOldTime = raft::LeaseOnOldTime, "lease-on-old-time" in "lease", 4:
        "a lease is checked at the time of the last message, not at the time of the read" ("rule of thesis §6.4.1");
    ReadIdsReused, "read-ids-reused" in "read-index", 4:
        "read ids restart at 1 in every process, so that a response to an earlier process can be accepted" ("rule of thesis §6.4");
    MatchFromHeartbeat = raft::MatchFromHeartbeat, "match-from-heartbeat" in "log", 4:
        "a follower answers a heartbeat with the end of its log, and the leader assumes that it matches" ("apache/ratis#1519");
    SnapshotCutsTail = raft::SnapshotCutsTail, "snapshot-cuts-tail" in "log", 4:
        "a follower replaces its log with a snapshot even if it has already committed that far" ("etcd#1763; camunda/camunda#6092");
    SnapshotKeepsConflict = raft::SnapshotKeepsConflict, "snapshot-keeps-conflict" in "log", 4:
        "a log that conflicts with a snapshot is kept after it" ("databendlabs/openraft#559; hashicorp/raft#704");
    SessionsNotInSnapshot = store::SessionsNotInSnapshot, "sessions-not-in-snapshot" in "log", 4:
        "snapshots do not include client sessions" ("rule of thesis §6.3; SERVER-55305");
    SessionExpiryLocal = store::SessionExpiryLocal, "session-expiry-local" in "log", 4:
        "each node expires sessions by its own clock" ("rule of thesis §6.3");
    LostSessionMeansUndone = store::LostSessionMeansUndone, "lost-session-means-undone" in "log", 4:
        "a client whose session was lost assumes that its write had no effect, and repeats it" ("rule of thesis §6.3");
    SuccessOnTermChange, "success-on-term-change" in "log", 4:
        "a client gets success although another leader's entry replaced its own" ("redpanda-data/redpanda#3003");
    RotCutAsTorn = journal::CutsRotAsTorn, "rot-cut-as-torn" in "log", 4:
        "a corrupted record is truncated as if it were torn" ("Alagappan et al., FAST 2018");
    SyncErrorRetried = journal::RetriesSync, "sync-error-retried" in "log", 4:
        "a failed sync is retried, and a later success is trusted" ("PostgreSQL's fsyncgate");
    RemovedLeaderCountsItself = raft::RemovedLeaderCountsItself, "removed-leader-counts-itself" in "log", 4:
        "a removed leader counts its own copy towards a majority" ("rule of thesis §4.2.2; RedisLabs/raft#13");
    LearnerRefusesVote = raft::LearnerRefusesVote, "learner-refuses-vote" in "log", 4:
        "a node refuses to vote until it has learned of its own promotion" ("etcd#10998");
    CommitOlderTerm = raft::CommitOlderTerm, "commit-older-term" in "log", 5:
        "entries of older terms are committed by counting copies (figure 8 of the paper)" ("logcabin/logcabin#44; bakwc/PySyncObj#169");
    ChangeBeforeNoop = raft::ChangeBeforeNoop, "change-before-noop" in "log", 5:
        "a membership change starts before the leader has committed an entry in its term" ("raft-dev 2015; atomix/copycat#23");
    ConfigSurvivesTruncation = raft::ConfigSurvivesTruncation, "config-survives-truncation" in "log", 5:
        "a membership change stays in force after it was truncated from the log" ("camunda/camunda#57393");
    FlagReused, "flag-reused" in "log", 2:
        "a feature that reuses a retired operation's number is switched on without waiting for the last node" ("Knight Capital, 1 August 2012");
    FieldDropped, "field-dropped" in "log", 1:
        "a leader uses a new field as soon as it is upgraded, and old nodes drop it" ("protocolbuffers/protobuf#272");
    SnapshotTooNew, "snapshot-too-new" in "log", 2:
        "an upgraded node takes snapshots in a format that old nodes cannot read" ("scylladb/scylladb#20299");
    CheckBehindNoFlag, "check-behind-no-flag" in "log", 1:
        "a new check runs before its flag is on, and panics on a blank field" ("Google Cloud, 12 June 2025 (Service Control)");
    RollbackNotRefused, "rollback-not-refused" in "log", 3:
        "a node that is rolled back after the new features were used does not refuse its files" ("warned of in hashicorp/raft#139");
    PromotionsForgotten = raft::PromotionsForgotten, "promotions-forgotten" in "log", 4:
        "the new version reads the members from a place that the old one did not update, so that promoted members are learners again" ("etcd#19557");
    OldSnapshotTrusted, "old-snapshot-trusted" in "log", 4:
        "the new version does not correct a received snapshot of the old format, which lists promoted members as learners" ("etcd#20793");
    LateTimeoutNow = raft::LateTimeoutNow, "late-timeout-now" in "log", 5:
        "a machine with an empty disk obeys a late order to take over, meant for the one that it replaced" ("found in this system");
    LateJoin = raft::LateJoin, "late-join" in "log", 5:
        "a leader accepts a request for admission from an older incarnation than the listed one" ("found in this system");
}

/// The defects that show only while the version changes.
pub(crate) const OF_ROLLOUTS: &[&str] = &[
    "flag-reused",
    "field-dropped",
    "snapshot-too-new",
    "check-behind-no-flag",
    "rollback-not-refused",
    "promotions-forgotten",
    "old-snapshot-trusted",
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_defect_names_an_existing_mode() {
        let system = crate::system::SystemInfo::for_family::<crate::RaftKv>();
        for defect in &system.defects {
            assert!(system.mode(defect.mode).is_some(), "{}", defect.name);
        }
        assert_eq!(system.defects.len(), 47);
        assert!(OF_ROLLOUTS.iter().all(|name| LIST.iter().any(|defect| defect.info.name == *name)));
    }
}
