//! The records of a log of locks: who held a lock with which fencing token, and what the resource accepted.

use std::sync::Arc;

/// An entry in the log of a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LockEntry {
    /// Time in nanoseconds.
    pub at: u64,
    /// The event.
    pub event: LockEvent,
}

/// An event of a lock or of the resource that it protects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LockEvent {
    /// The lock service has given the lock to a process, which may not have learned of it yet.
    Granted {
        /// The process.
        holder: Arc<str>,
    },
    /// A process has learned that it holds the lock.
    Acquired {
        /// The process.
        holder: Arc<str>,
        /// The fencing token.
        token: u64,
        /// The time at which the process asked for the lock.
        asked: u64,
    },
    /// A process has noticed that it no longer holds the lock, or has ended.
    Lost {
        /// The process.
        holder: Arc<str>,
    },
    /// A process has been cut off from the resource.
    Fenced {
        /// The process.
        holder: Arc<str>,
    },
    /// A process has checked that it holds the lock, and begins to work.
    Began {
        /// The process.
        holder: Arc<str>,
        /// Its token.
        token: u64,
    },
    /// The resource accepted an access.
    Accepted {
        /// The process that sent the access.
        holder: Arc<str>,
        /// The token that came with the access.
        token: u64,
    },
}
