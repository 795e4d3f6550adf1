//! Serializable snapshot isolation: detects the read-write conflicts that can rule out a serial order.

use super::transaction::{Read, Transaction};
use super::values::{Result, Value, fail};

impl Read {
    /// True if a write would have changed what was read.
    fn is_changed_by(&self, write: &Write) -> bool {
        let fits = |row: &Vec<Value>| self.values.iter().all(|(at, value)| row.get(*at) == Some(value));
        self.table == write.table && write.rows.iter().flatten().any(fits)
    }
}

/// A row before and after a transaction.
#[derive(Clone, Debug)]
pub struct Write {
    pub table: String,
    pub rows: [Option<Vec<Value>>; 2],
}

/// A serializable transaction that has committed.
pub struct CommittedTransaction {
    /// The number of its commit.
    pub commit: u64,
    reads: Vec<Read>,
    writes: Vec<Write>,
    /// True if this transaction missed the writes of a concurrent transaction that committed earlier.
    missed_writes: bool,
}

/// True if any of the writes would have changed any of the reads.
fn misses(reads: &[Read], writes: &[Write]) -> bool {
    reads.iter().any(|read| writes.iter().any(|write| read.is_changed_by(write)))
}

/// Checks a transaction against the `remembered` ones, and returns its own record, with the commit number `commit`.
///
/// # Errors
/// If the transaction and those that have committed may have no serial order.
pub fn check(
    transaction: &Transaction,
    writes: Vec<Write>,
    commit: u64,
    remembered: &[CommittedTransaction],
) -> Result<CommittedTransaction> {
    let beside = || remembered.iter().filter(|other| other.commit > transaction.sees());
    let mut missed = beside().filter(|other| misses(&transaction.reads, &other.writes)).peekable();
    let missed_writes = missed.peek().is_some();
    let is_missed = beside().any(|other| misses(&other.reads, &writes));
    // This transaction, or a committed one whose writes it missed, has conflicts in both directions.
    if missed_writes && is_missed || missed.any(|other| other.missed_writes) {
        return fail("40001", "could not serialize access due to read/write dependencies among transactions");
    }
    Ok(CommittedTransaction { commit, reads: transaction.reads.clone(), writes, missed_writes })
}
