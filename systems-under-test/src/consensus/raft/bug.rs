//! Defects that can be planted in the protocol. Each is checked in a single place, at the rule that it breaks.

/// A planted defect of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bug {
    /// Votes are granted without comparing logs.
    VoteIgnoresLog,
    /// Logs are compared by length only, not by their last term.
    LastIndexOnly,
    /// A candidate counts responses instead of distinct voters.
    VotesCountedTwice,
    /// The vote is not written to disk.
    VoteNotPersisted,
    /// A candidate or leader that becomes a follower within its term forgets its vote.
    VoteClearedOnStepDown,
    /// Pre-vote messages do not raise the term of a node that lags behind.
    PrevoteTermStuck,
    /// A follower commits up to the end of its log, not only up to the verified entries.
    CommitPastVerified,
    /// An append truncates all later entries, even if its own entries match.
    AppendTruncatesAlways,
    /// A follower answers a heartbeat with the end of its log, verified or not.
    MatchFromHeartbeat,
    /// Entries of older terms are committed by counting copies.
    CommitOlderTerm,
    /// A stale snapshot discards newer entries.
    SnapshotCutsTail,
    /// A log that conflicts with a snapshot is kept after it.
    SnapshotKeepsConflict,
    /// A membership change starts before the leader has committed an entry in its term.
    ChangeBeforeNoop,
    /// A configuration stays in force after its entry is truncated.
    ConfigSurvivesTruncation,
    /// After a restart, members that were promoted from learners are learners again.
    PromotionsForgotten,
    /// A removed leader counts its own copy towards a majority.
    RemovedLeaderCountsItself,
    /// A node refuses to vote until its own configuration lists it as a voter.
    LearnerRefusesVote,
    /// A leader answers a read index without confirming its leadership.
    ReadWithoutQuorum,
    /// A leader answers a read index before it has committed an entry in its term.
    ReadBeforeOwnCommit,
    /// Responses to an earlier round confirm a later read.
    StaleRoundConfirms,
    /// A lease starts when the responses arrive, not when the round was sent.
    LeaseFromAck,
    /// A lease is measured with the wall clock, which can be set.
    LeaseOnWallClock,
    /// A lease is measured in ticks of the leader's timer.
    LeaseCountsTicks,
    /// A lease survives a leadership transfer.
    LeaseSurvivesTransfer,
    /// A lease is checked at the time of the last message or tick instead of the time of the read.
    LeaseOnOldTime,
    /// A new machine obeys a `TimeoutNow` for the one that it replaced.
    LateTimeoutNow,
    /// A `Join` of an earlier incarnation displaces the current one.
    LateJoin,
}
