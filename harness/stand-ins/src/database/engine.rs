//! Runs transactions: snapshots, waiting for locks, and durable commits.
//!
//! As in PostgreSQL, readers never wait. `READ COMMITTED` takes a snapshot before each statement, the other levels
//! before the first statement. A writer holds its row locks until it ends. `SERIALIZABLE` transactions also record
//! their reads, and one of them fails if they may have no serial order (Cahill et al., SIGMOD 2008).

use std::cell::RefCell;
use std::io;

use shakedown_results::record::trace::START_SECONDS;
use shakedown_system::Node;
use tokio::sync::{Mutex, Notify};
use tokio::time::Instant;

use super::foreign_keys;
use super::log::Log;
use super::schema::RECOVERY;
use super::serializable::CommittedTransaction;
use super::state::State;
use super::statements::Isolation;
use super::terms::LockWait;
use super::transaction::{Savepoint, Transaction};
use super::values::{EPOCH, Result, SqlError, fail};

pub struct Engine {
    pub node: Node,
    pub state: RefCell<State>,
    log: Mutex<Log>,
    /// Wakes waiting sessions when a session has released locks.
    released: Notify,
}

fn log_failed(error: &io::Error) -> SqlError {
    SqlError { code: "58030", message: format!("could not write the log: {error}"), constraint: None }
}

impl Engine {
    /// Restores what an earlier process has committed.
    pub async fn open(node: Node) -> io::Result<Engine> {
        let (log, records) = Log::open().await?;
        let mut state = State::default();
        for record in records {
            state.restore(record).map_err(|error| io::Error::other(error.message))?;
        }
        state.drop_temporary_tables(RECOVERY);
        Ok(Engine { node, state: RefCell::new(state), log: Mutex::new(log), released: Notify::new() })
    }

    pub fn begin(&self, by: u64, isolation: Isolation, is_read_only: bool) -> Transaction {
        let began = START_SECONDS as i64 * 1_000_000 - EPOCH + self.node.clock.now().as_micros() as i64;
        Transaction {
            by,
            isolation,
            is_read_only,
            is_utc: true,
            sees: None,
            began,
            lock_timeout: None,
            changes: Vec::new(),
            reads: Vec::new(),
        }
    }

    /// Takes a snapshot for the next statement, if the transaction needs a new one.
    pub fn refresh(&self, transaction: &mut Transaction) {
        if transaction.isolation == Isolation::ReadCommitted || transaction.sees.is_none() {
            transaction.sees = Some(self.state.borrow_mut().begin_to_see(transaction.by));
        }
    }

    pub async fn commit(&self, transaction: Transaction) -> Result<()> {
        let is_read_only = self.state.borrow().is_read_only(&transaction);
        if is_read_only && transaction.isolation != Isolation::Serializable {
            self.end(transaction.by);
            return Ok(());
        }
        // Commits become durable one after the other.
        let mut log = self.log.lock().await;
        let committed = self.write_to_log(&mut log, &transaction).await;
        let committed = committed.map(|remembered| self.state.borrow_mut().apply(&transaction, remembered));
        if committed.is_err() {
            self.state.borrow_mut().end(transaction.by);
        }
        self.wake();
        committed
    }

    async fn write_to_log(&self, log: &mut Log, transaction: &Transaction) -> Result<Option<CommittedTransaction>> {
        foreign_keys::check_deferred(&self.state.borrow(), transaction)?;
        let remembered = self.state.borrow().check_serializable(transaction, None)?;
        if !self.state.borrow().is_read_only(transaction) {
            let record = self.state.borrow().record(transaction);
            log.append(&record).await.map_err(|error| log_failed(&error))?;
        }
        Ok(remembered)
    }

    /// Undoes the changes and releases the row locks of a transaction since a savepoint.
    pub fn roll_back_to(&self, transaction: &mut Transaction, savepoint: Savepoint) {
        self.state.borrow_mut().roll_back_to(transaction, savepoint);
        self.wake();
    }

    pub fn savepoint(&self, transaction: &Transaction) -> Savepoint {
        self.state.borrow().savepoint(transaction)
    }

    /// Ends a session's transaction: releases its locks, and discards its uncommitted changes.
    pub fn end(&self, by: u64) {
        self.state.borrow_mut().end(by);
        self.wake();
    }

    /// Wakes all waiting sessions. Each one that still has to wait registers its wait again.
    fn wake(&self) {
        self.state.borrow_mut().waits.clear();
        self.released.notify_waiters();
    }

    /// Waits until a session releases locks.
    ///
    /// # Errors
    /// If waiting for `holder` would deadlock, or `deadline` has passed.
    pub async fn wait(&self, by: u64, holder: u64, deadline: Option<Instant>) -> Result<()> {
        // The future sees every release from this point on.
        let released = self.released.notified();
        self.state.borrow_mut().begin_to_wait(by, holder)?;
        match deadline {
            None => released.await,
            Some(deadline) => {
                if tokio::time::timeout_at(deadline, released).await.is_err() {
                    self.state.borrow_mut().waits.remove(&by);
                    return fail("55P03", "canceling statement due to lock timeout");
                }
            }
        }
        Ok(())
    }

    /// Takes an advisory lock. Returns false if another session holds it and `wait` is not [`LockWait::Wait`].
    pub async fn take(
        &self,
        number: i64,
        transaction: &Transaction,
        of_transaction: bool,
        wait: LockWait,
    ) -> Result<bool> {
        let deadline = transaction.lock_deadline();
        loop {
            let holder = self.state.borrow_mut().take_advisory_lock(number, transaction.by, of_transaction);
            match holder {
                None => return Ok(true),
                Some(_) if wait != LockWait::Wait => return Ok(false),
                Some(holder) => self.wait(transaction.by, holder, deadline).await?,
            }
        }
    }

    /// Releases an advisory lock of a session. Returns false if the session does not hold the lock.
    pub fn release(&self, number: i64, by: u64) -> bool {
        let is_released = self.state.borrow_mut().release_advisory_lock(number, by);
        self.wake();
        is_released
    }

    /// Releases all locks of a session, and drops its temporary tables.
    pub fn close_session(&self, by: u64) {
        self.state.borrow_mut().advisory_locks.retain(|_, lock| lock.holder != by);
        self.end(by);
        self.state.borrow_mut().drop_temporary_tables(by);
    }
}
