//! The progress of the current round, which the clients share with the runner.

use std::cell::{Cell, RefCell};
use std::fmt;

use shakedown_checkers::history::EventPosition;
use shakedown_checkers::read_rounds::{EARLIER_READS, LAST_LOOK, PROBES};
use shakedown_record::text::visible;

use super::{Phase, Shared};
use crate::run::runner::MILLISECOND;
use crate::simulation::host::host_context;

#[derive(Default)]
pub(super) struct Rounds {
    /// The number of rounds that have begun.
    pub count: Cell<u32>,
    /// The first event of the last round.
    position: Cell<Option<EventPosition>>,
    /// A round ends when no read has succeeded for this time.
    patience_ns: Cell<u64>,
    progressed_at: Cell<u64>,
    /// By client. `None` until the client has begun the round.
    progress: RefCell<Vec<Option<Vec<Progress>>>>,
}

/// A final read that has not succeeded.
#[derive(Clone, Debug)]
pub struct Unread {
    pub node: Option<String>,
    /// The last error. `None` if no attempt has ended.
    pub error: Option<String>,
    /// True if another node has answered all its reads.
    pub is_read_elsewhere: bool,
}

impl fmt::Display for Unread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.node {
            Some(node) if self.is_read_elsewhere => write!(f, "a final read at {node} did not succeed")?,
            _ => write!(f, "a final read did not succeed")?,
        }
        match &self.error {
            Some(error) => write!(f, "; the last error was: {}", visible(error)),
            None => write!(f, "; the client still waits for an answer"),
        }
    }
}

/// The state of one client's reads at one node.
#[derive(Clone)]
pub(super) struct Progress {
    pub node: Option<String>,
    pub is_done: bool,
    pub error: Option<String>,
}

impl Shared {
    /// Marks a round in the history, and tells the clients to perform it.
    pub fn begin_round(&self, patience_ms: u64) {
        self.history.borrow_mut().rename_notes(LAST_LOOK, EARLIER_READS);
        self.note(LAST_LOOK.to_owned(), "all clients");

        let rounds = &self.rounds;
        rounds.count.update(|count| count + 1);
        rounds.position.set(Some(self.history.borrow().next_position()));
        rounds.patience_ns.set(patience_ms * MILLISECOND);
        rounds.progress.replace(vec![None; self.clients as usize]);
        self.note_progress();

        self.enter(if self.phase.get() < Phase::Recovery { Phase::FirstReads } else { Phase::FinalReads });
    }

    /// Ends the round, if there was one, and tells the clients to write.
    pub fn begin_probes(&self) {
        if self.is_reading() {
            // Judges may rely on no write following the last round.
            self.history.borrow_mut().rename_notes(LAST_LOOK, EARLIER_READS);
            self.rounds.position.set(None);
            self.note(PROBES.to_owned(), "all clients");
        }
        self.last_error.take();
        self.enter(Phase::Recovery);
    }

    /// The first event of the last round, unless probes have followed it.
    pub fn last_round(&self) -> Option<EventPosition> {
        self.rounds.position.get()
    }

    /// True if all reads have succeeded, or none has for too long.
    pub(crate) fn is_round_over(&self) -> bool {
        let of_clients = self.rounds.progress.borrow();
        let is_done = |of_nodes: &Vec<Progress>| of_nodes.iter().all(|progress| progress.is_done);
        !self.lasts(self.rounds.count.get()) || of_clients.iter().all(|own| own.as_ref().is_some_and(is_done))
    }

    /// A read that the last round lacks.
    pub fn unread(&self) -> Option<Unread> {
        let of_clients = self.rounds.progress.borrow();
        if of_clients.iter().any(Option::is_none) {
            return Some(Unread { node: None, error: None, is_read_elsewhere: false });
        }

        let (done, open): (Vec<&Progress>, Vec<&Progress>) =
            of_clients.iter().flatten().flatten().partition(|progress| progress.is_done);
        let first = open.first()?;
        let is_read_elsewhere = done.iter().any(|done| open.iter().all(|open| open.node != done.node));
        Some(Unread { node: first.node.clone(), error: first.error.clone(), is_read_elsewhere })
    }

    /// True if the last round had reads, and all have succeeded.
    pub(crate) fn has_read_all(&self) -> bool {
        self.rounds.progress.borrow().iter().flatten().any(|of_nodes| !of_nodes.is_empty()) && self.unread().is_none()
    }

    pub(crate) fn is_reading(&self) -> bool {
        matches!(self.phase.get(), Phase::FirstReads | Phase::FinalReads)
    }

    /// True if clients may still invoke reads of the round with this number.
    pub(super) fn lasts(&self, round: u32) -> bool {
        let Rounds { count, progressed_at, patience_ns, .. } = &self.rounds;
        self.is_reading() && count.get() == round && host_context::now() < progressed_at.get() + patience_ns.get()
    }

    pub(super) fn note_progress(&self) {
        self.rounds.progressed_at.set(host_context::now());
    }

    pub(super) fn report<'a>(&self, round: u32, client: u32, progress: impl Iterator<Item = &'a Progress>) {
        if self.rounds.count.get() == round {
            self.rounds.progress.borrow_mut()[client as usize] = Some(progress.cloned().collect());
        }
    }
}
