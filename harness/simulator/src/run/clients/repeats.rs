//! Repeats the operations that got no answer, once the faults have ended. A probe shows only that some request succeeds,
//! while a service may be dead for single objects.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use shakedown_checkers::history::EventPosition;
use shakedown_checkers::{History, Operation, Outcome, Value, read_rounds};
use shakedown_record::text::visible;
use shakedown_workloads::{Invocation, unique_for_probe};

use super::{ClientRun, Phase, pace};
use crate::run::runner::SHORTEST_HANG;
use crate::run::untyped::Planned;
use crate::simulation::host::host_context;

const READ: &str = "read";

/// The operations that may be repeated.
#[derive(Default)]
pub enum Repeatable {
    #[default]
    None,
    /// Those of these functions that the workload itself has sent twice, so that they have no unique id.
    Duplicates(Vec<String>),
    /// All of this function. It changes nothing by a protocol, whose client also [reports refusals](Repeats::note_refusal).
    Reads(&'static str),
    /// By such a protocol, the writes, until their key has taken one. Each attempt has a new value.
    FailedWrites,
}

/// The repetitions of all clients of a run.
#[derive(Default)]
pub struct Repeats {
    repeatable: Repeatable,
    /// The open operations that a node has refused.
    refused: RefCell<BTreeSet<u64>>,
    /// The operation that each client repeats at present, in words.
    present: RefCell<BTreeMap<u32, String>>,
    answered: Cell<u64>,
    new_values: Cell<u32>,
}

impl Repeats {
    pub(super) fn new(repeatable: Repeatable) -> Repeats {
        Repeats { repeatable, ..Repeats::default() }
    }

    /// Notes that the error of the current operation is the answer of a working node.
    pub fn note_refusal(&self) {
        self.refused.borrow_mut().extend(host_context::current_operation());
    }

    /// An operation that a client repeats, and that has not got an answer.
    pub fn unanswered(&self) -> Option<String> {
        self.present.borrow().values().next().map(|words| visible(words))
    }

    /// The number of repetitions that have got an answer. While it grows, a deadline begins again.
    pub fn answered(&self) -> u64 {
        self.answered.get()
    }

    fn are_possible(&self) -> bool {
        !matches!(self.repeatable, Repeatable::None)
    }

    /// True if one node is enough to answer a repetition. Followers may refuse writes, but no reads.
    pub(super) fn need_one_node(&self) -> bool {
        matches!(self.repeatable, Repeatable::FailedWrites)
    }

    /// True if a certain failure was a refusal. Without a protocol, only its time tells it from a timeout.
    pub(super) fn is_refusal(&self, index: u64, took: u64, success_took: u64) -> bool {
        let was_reported = self.refused.borrow_mut().remove(&index);
        match self.repeatable {
            Repeatable::Reads(_) | Repeatable::FailedWrites => was_reported,
            _ => took < SHORTEST_HANG.max(2 * success_took),
        }
    }

    fn allow(&self, invocation: &Invocation, history: &History) -> bool {
        let Invocation { function, key, value } = invocation;
        let is_equal = |sent: &Operation<'_>| {
            sent.function() == *function && sent.key() == key.as_ref() && sent.argument() == value
        };

        match &self.repeatable {
            Repeatable::None => false,
            Repeatable::Reads(reads) => function == reads,
            Repeatable::FailedWrites if key.is_none() || *function == READ => false,
            Repeatable::FailedWrites => {
                let writes = history.operations().filter(|sent| sent.key() == key.as_ref() && sent.function() != READ);
                writes.skip_while(|sent| !is_equal(sent)).all(|sent| sent.outcome() != Outcome::Ok)
            }
            Repeatable::Duplicates(functions) => {
                functions.iter().any(|known| known == function) && load_of(history).filter(is_equal).nth(1).is_some()
            }
        }
    }
}

/// The operations before the final reads.
fn load_of(history: &History) -> impl Iterator<Item = Operation<'_>> {
    let end = read_rounds::all(history).first().map_or(EventPosition::MAX, |round| round.start);
    history.operations().take_while(move |operation| operation.invoked() < end)
}

/// The functions for [`Repeatable::Duplicates`], judged by a run without faults: one client has sent the same operation
/// twice, and all have succeeded, so none waits by design.
pub fn repeatable_functions(calm: &History, clients: u32) -> Vec<String> {
    let mut sent = BTreeSet::new();
    let mut functions: BTreeMap<&str, Evidence> = BTreeMap::new();

    // A service may take its time to start.
    for operation in load_of(calm).skip_while(|operation| operation.outcome() != Outcome::Ok) {
        let function = operation.function();
        let evidence = functions.entry(function).or_default();
        let identity = (operation.process() % clients, function, operation.key(), operation.argument());
        evidence.was_sent_twice |= !sent.insert(identity);
        evidence.has_failed |= operation.outcome() != Outcome::Ok;
    }

    functions.retain(|_, evidence| evidence.was_sent_twice && !evidence.has_failed);
    functions.into_keys().map(str::to_owned).collect()
}

#[derive(Default)]
struct Evidence {
    was_sent_twice: bool,
    has_failed: bool,
}

/// An operation that has to get an answer.
pub(super) struct Repeat {
    pub operation: Planned,
    invocation: Invocation,
}

impl Repeat {
    fn words(&self, at: Option<&str>) -> String {
        let Invocation { function, key, value } = &self.invocation;
        let parts = key.iter().chain([value]).filter(|part| **part != Value::Nil);
        let operation = parts.fold((*function).to_owned(), |words, part| format!("{words} {part}"));
        let place = at.map(|node| format!(" at {node}")).unwrap_or_default();
        format!("`{operation:.200}`{place}")
    }
}

impl ClientRun {
    /// Keeps the operation that it has just performed for the ending, if that got no answer.
    pub(super) fn keep_if_unanswered(&mut self, operation: Planned) {
        if !self.was_answered && self.seat.shared.repeats.are_possible() {
            self.unanswered.push(operation);
        }
    }

    /// The distinct operations of this client that got no answer, and that may be repeated.
    pub(super) fn take_repeats(&mut self) -> Vec<Repeat> {
        let shared = &self.seat.shared;
        let mut repeats: Vec<Repeat> = Vec::new();
        for operation in std::mem::take(&mut self.unanswered) {
            let invocation = self.system_client.resolve(&operation);
            let is_new = repeats.iter().all(|known| known.invocation != invocation);
            if is_new && shared.repeats.allow(&invocation, shared.history.borrow().so_far()) {
                repeats.push(Repeat { operation, invocation });
            }
        }
        repeats
    }

    /// Makes one attempt. Returns true if it got an answer, or needs none any more.
    pub(super) async fn repeat(&mut self, repeat: &Repeat, at: Option<&str>) -> bool {
        let shared = Rc::clone(&self.seat.shared);
        let repeats = &shared.repeats;

        let is_needed = repeats.allow(&repeat.invocation, shared.history.borrow().so_far());
        if is_needed {
            repeats.present.borrow_mut().insert(self.seat.number, repeat.words(at));
            let fresh = self.with_new_value(&repeat.operation);
            self.perform_with_pause(std::slice::from_ref(fresh.as_ref().unwrap_or(&repeat.operation)), at).await;
            if !self.was_answered {
                return false;
            }
            repeats.answered.update(|answered| answered + 1);
        }

        repeats.present.borrow_mut().remove(&self.seat.number);
        true
    }

    /// An earlier attempt may have taken effect, and the checkers need each value to be written at most once.
    fn with_new_value(&self, write: &Planned) -> Option<Planned> {
        let shared = &self.seat.shared;
        if !matches!(shared.repeats.repeatable, Repeatable::FailedWrites) {
            return None;
        }

        // No client has this number, so no probe has these values.
        let value = unique_for_probe(shared.clients, shared.repeats.new_values.get());
        shared.repeats.new_values.update(|count| count + 1);
        self.system_client.overwrite(write, value)
    }

    /// Continues until all have an answer, or the runner gives up.
    pub(super) async fn repeat_unanswered(&mut self) {
        for repeat in self.take_repeats() {
            let since_ms = pace::now_ms();
            while self.phase() == Phase::Recovery && !self.repeat(&repeat, None).await {
                pace::back_off(&self.seat.shared, since_ms).await;
            }
        }
    }
}
