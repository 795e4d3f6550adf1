//! Exponential backoff for the time limit of an election, a ballot or a vote. Each new attempt voids the answers to the
//! last one, so a fixed limit is a livelock once links or disks are slower than it allows.

/// Lost messages and split votes explain this many failures in a row. A longer limit would only delay the recovery.
const ORDINARY_FAILURES: u64 = 3;

/// The factor for a time limit after this many failed attempts in a row.
pub(crate) fn factor(failures: u64, max_doublings: u64) -> u32 {
    1 << failures.saturating_sub(ORDINARY_FAILURES).min(max_doublings)
}
