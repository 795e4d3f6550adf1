//! A callback that follows a history while it is read.

use shakedown_history::History;

use crate::account::Account;
use crate::assembly::Assembly;

/// The current state of a history that is still being written.
pub struct SoFar<'a> {
    assembly: &'a Assembly,
    is_at_rest: bool,
    bytes: u64,
}

/// The instruction of a [`Look`] on how to continue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Next {
    /// Keep all operations.
    GoOn,
    /// Remove these operations, given by row. Open operations are kept regardless.
    Forget(Vec<bool>),
    /// Stop reading.
    Enough,
}

/// A callback that follows a history. It runs after each MiB of text, and whenever the source has no more data for now.
pub type Look<'a> = dyn FnMut(&SoFar<'_>) -> Next + 'a;

impl<'a> SoFar<'a> {
    pub(crate) fn new(assembly: &'a Assembly, bytes: u64, is_at_rest: bool) -> SoFar<'a> {
        SoFar { assembly, is_at_rest, bytes }
    }

    /// True if the source has no more data for now.
    pub fn is_at_rest(&self) -> bool {
        self.is_at_rest
    }

    /// The number of bytes of text read so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// The number of events so far, including removed ones.
    pub fn events(&self) -> u64 {
        self.assembly.events()
    }

    /// The counts of used, skipped and unreadable lines so far.
    pub fn account(&self) -> &Account {
        &self.assembly.account
    }

    /// True if the times of the events so far contradict the order of their lines, or if an index is missing or late.
    pub fn is_out_of_order(&self) -> bool {
        self.assembly.late_event().is_some() || self.assembly.awaits_events()
    }

    /// True if the lines order two calls whose times only touch, or the next line may do so.
    pub fn calls_may_touch(&self) -> bool {
        self.assembly.calls_may_touch()
    }

    /// The current history, without removed operations. *Cost:* linear in its size.
    pub fn history(&self) -> History {
        self.assembly.so_far().0
    }

    /// Like [`SoFar::history`], with the account that it would have at the end.
    pub fn accounted(&self) -> (History, Account) {
        self.assembly.so_far()
    }
}
