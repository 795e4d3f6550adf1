//! Records what the hosts do in its true order, which the milliseconds of the simulation do not give. Only the replay for
//! a page has a chronicle; in other runs, these functions do nothing.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};

use shakedown_system::steps::{self, Note, StepId};

use super::event::FieldValue;
use super::spans::Fields;
use super::stack::Stack;
use super::tasks::{Tasks, Wait};
use crate::simulation::host::{Host, current};

/// The target of the `tracing` events with which a node shows its state.
pub(crate) const STATE: &str = "shakedown::state";

const MAX_MARKS: usize = 2_000_000;
/// The number of bytes by which a message is recognised.
const HEAD: usize = 128;
/// The limits for one field of a state and for all states, in bytes.
const LONGEST_FIELD: usize = 4_000;
const MAX_STATE: usize = 16 << 20;

#[derive(Clone, Debug)]
pub struct Mark {
    pub order: u64,
    /// In simulated nanoseconds.
    pub time: u64,
    pub host: Host,
    pub act: Act,
}

#[derive(Clone, Debug)]
pub enum Act {
    /// With the first bytes.
    Sent(Vec<u8>, Option<Stack>),
    /// With the operation of the client that reads.
    Read(Vec<u8>, Option<u64>),
    /// An event of the trace, with its place in the code.
    Event(&'static str, Option<String>),
    Log,
    /// The start of a fault, with its description.
    Fault(String),
    /// The fields that have changed. None at all if the state is no longer known.
    State(Fields),
    Wait(Wait),
    Step(StepId, Note),
}

#[derive(Clone, Debug, Default)]
pub struct Chronicle {
    pub marks: Vec<Mark>,
    pub tasks: Tasks,
    /// The whole paths of the places in the code, which are noted with the name of the file alone.
    pub source_files: BTreeSet<String>,
    states: BTreeMap<Host, BTreeMap<&'static str, FieldValue>>,
    state_bytes: usize,
    has_overflowed: bool,
}

thread_local! {
    static CHRONICLE: RefCell<Option<Chronicle>> = const { RefCell::new(None) };
}

/// A number above all earlier ones, also those of a node's other threads. Runs share the counter, so only the order of
/// its numbers repeats.
pub(crate) fn next_order() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

pub fn begin() {
    CHRONICLE.set(Some(Chronicle::default()));
}

/// Also records the steps of built-in systems.
pub(crate) fn follow_steps() {
    steps::listen(Some(|step, fact| note(current::current(), || Act::Step(step, fact))));
}

/// Ends the recording.
pub fn take() -> Chronicle {
    steps::listen(None);
    CHRONICLE.take().unwrap_or_default()
}

pub(super) fn with<R>(act: impl FnOnce(&mut Chronicle) -> R) -> Option<R> {
    // A destructor may write to a socket while its thread ends.
    CHRONICLE.try_with(|chronicle| chronicle.borrow_mut().as_mut().map(act)).ok()?
}

impl Chronicle {
    /// False if the system records no steps, or the run has too many.
    pub fn has_all_steps(&self) -> bool {
        !self.has_overflowed && self.marks.iter().any(|mark| matches!(mark.act, Act::Step(..)))
    }

    pub fn has_states(&self) -> bool {
        self.marks.iter().any(|mark| matches!(mark.act, Act::State(_)))
    }

    pub(super) fn add(&mut self, host: Host, act: Act) {
        if self.marks.len() < MAX_MARKS {
            self.marks.push(Mark { order: next_order(), time: current::now(), host, act });
        } else {
            self.has_overflowed = true;
            steps::listen(None);
        }
    }

    fn forget_state(&mut self, host: Host) {
        if self.states.remove(&host).is_some() {
            self.add(host, Act::State(Vec::new()));
        }
    }
}

pub fn note(host: Host, act: impl FnOnce() -> Act) {
    with(|chronicle| chronicle.add(host, act()));
}

pub(crate) fn note_source_file(path: &str) {
    // A panic may occur while the chronicle is borrowed.
    _ = CHRONICLE.try_with(|chronicle| {
        if let Ok(Some(chronicle)) = chronicle.try_borrow_mut().as_deref_mut() {
            chronicle.source_files.insert(path.to_owned());
        }
    });
}

/// Notes an event of the simulation itself.
pub(crate) fn note_event(host: Host, event: &'static str) {
    with(|chronicle| {
        chronicle.add(host, Act::Event(event, None));
        if event == "stopped" {
            chronicle.forget_state(host);
        }
    });
}

pub(crate) fn note_sending(bytes: &[u8]) {
    with(|chronicle| {
        let stack = chronicle.tasks.stack();
        chronicle.add(current::current(), Act::Sent(head(bytes), stack));
    });
}

pub(crate) fn note_reading(bytes: &[u8]) {
    note(current::current(), || Act::Read(head(bytes), current::current_operation()));
}

fn head(bytes: &[u8]) -> Vec<u8> {
    bytes[..bytes.len().min(HEAD)].to_vec()
}

pub(crate) fn note_state(host: Host, mut fields: Fields) {
    with(|chronicle| {
        // Room must be left for saying so.
        if chronicle.state_bytes > MAX_STATE || chronicle.marks.len() > MAX_MARKS / 2 {
            return chronicle.forget_state(host);
        }

        let known = chronicle.states.entry(host).or_default();
        fields.iter_mut().for_each(|(_, value)| value.shorten(LONGEST_FIELD));
        fields.retain(|(name, value)| known.insert(name, value.clone()).as_ref() != Some(value));
        for (_, value) in &fields {
            if let FieldValue::Text(text) = value {
                chronicle.state_bytes += text.len();
            }
        }

        if !fields.is_empty() {
            chronicle.add(host, Act::State(fields));
        }
    });
}

pub(crate) fn length() -> usize {
    with(|chronicle| chronicle.marks.len()).unwrap_or(0)
}

/// Forgets what followed an earlier [`length`]. tokio drops tasks in an order that does not repeat.
pub fn truncate(length: usize) {
    with(|chronicle| chronicle.marks.truncate(length));
}
