//! Which serializable transactions could have run one after the other.

use std::collections::BTreeMap;

use super::engine::Transaction;
use super::state::State;
use super::statements::Isolation;
use super::values::{Result, Value, fail};

/// The rows of a table that have certain values, as a transaction has read them.
#[derive(Clone, Debug)]
pub struct Read {
    pub table: String,
    pub values: BTreeMap<usize, Value>,
}

impl Read {
    /// True if a write would have changed what was read.
    fn is_changed_by(&self, write: &Write) -> bool {
        let fits = |row: &Vec<Value>| self.values.iter().all(|(at, value)| row.get(*at) == Some(value));
        self.table == write.table && write.rows.iter().flatten().any(fits)
    }
}

/// A row before and after a transaction.
#[derive(Clone, Debug)]
struct Write {
    table: String,
    rows: [Option<Vec<Value>>; 2],
}

/// A serializable transaction that has committed.
pub struct CommittedTransaction {
    /// The number of its commit.
    pub commit: u64,
    reads: Vec<Read>,
    writes: Vec<Write>,
    /// True if it did not see the writes of one that had committed before.
    missed_writes: bool,
}

/// True if a transaction did not see the writes of another one.
fn misses(reads: &[Read], writes: &[Write]) -> bool {
    reads.iter().any(|read| writes.iter().any(|write| read.is_changed_by(write)))
}

impl State {
    /// Returns what to remember of a serializable transaction that is about to commit.
    ///
    /// # Errors
    /// If it and others that have committed could not have run one after the other.
    pub fn check_serializable(&self, transaction: &Transaction) -> Result<Option<CommittedTransaction>> {
        if transaction.isolation != Isolation::Serializable {
            return Ok(None);
        }
        let before = |name: &str, id: u64| self.tables.get(name)?.rows.get(&id)?.versions.last()?.1.clone();
        let write = |(table, id, after): (String, u64, _)| Write { rows: [before(&table, id), after], table };
        let writes: Vec<Write> = self.changed_rows(transaction).into_iter().map(write).collect();
        let beside = || self.remembered.iter().filter(|other| other.commit > transaction.sees());
        let mut missed = beside().filter(|other| misses(&transaction.reads, &other.writes)).peekable();
        let missed_writes = missed.peek().is_some();
        let is_missed = beside().any(|other| misses(&other.reads, &writes));
        // This transaction, or a committed one whose writes it missed, has conflicts in both directions.
        if missed_writes && is_missed || missed.any(|other| other.missed_writes) {
            return fail("40001", "could not serialize access due to read/write dependencies among transactions");
        }
        let (commit, reads) = (self.commits + 1, transaction.reads.clone());
        Ok(Some(CommittedTransaction { commit, reads, writes, missed_writes }))
    }
}
