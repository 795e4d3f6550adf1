//! Defects that can be planted in the protocol. Each is checked in a single place, at the rule that it breaks.

/// A planted defect of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Bug {
    /// Half of the nodes are a quorum.
    HalfIsQuorum,
    /// If promises contain different values for a slot, a new leader proposes the one that arrived last, not the one with
    /// the highest ballot.
    LastReportWins,
    /// A new leader skips the slots for which it finds no value.
    SkipsGaps,
    /// New members decide about slots before the change, too. They may lack values that the old ones accepted.
    ChangesMembersEarly,
}
