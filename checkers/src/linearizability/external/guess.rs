//! Guesses an order in all partitions at once, to ask for their steps together. The search needs most of those steps,
//! and would wait for each. A wrong guess costs only time.

use crate::History;
use crate::model::External;
use crate::verdict::Budget;

use super::super::automaton::{Call, Class, State};
use super::super::object::Object;

/// With fewer partitions, a guess saves less than it risks.
const LEAST_PARTITIONS: usize = 3;
/// The number of calls without a place that a guess tolerates, and the number of placed calls that excuse one more.
const TOLERANCE: usize = 8;

pub(super) fn ask_ahead(history: &History, objects: &[Object], model: &External, classes: &[Class], budget: &Budget) {
    let mut guesses: Vec<Guess> =
        objects.iter().map(|object| Guess::of(object.calls(history, classes, |_| true))).collect();

    let mut answers = model.answers();
    answers.limit_to(Some(Budget { bytes: budget.bytes.map(|bytes| bytes / 2), ..*budget }));
    loop {
        guesses.iter_mut().for_each(Guess::open_calls);
        guesses.retain(Guess::is_promising);

        if answers.exhausted.is_some() || guesses.len() < LEAST_PARTITIONS || answers.has_choices {
            return answers.limit_to(None);
        }

        let steps = guesses.iter().flat_map(|guess| guess.open.iter().map(|call| (guess.state, call.class)));
        answers.prepare(&steps.collect::<Vec<_>>());
        for guess in &mut guesses {
            guess.advance(&mut |state, class| answers.step(state, class));
        }
    }
}

/// An order of the answered calls of one partition, which never takes a choice back.
#[derive(Default)]
struct Guess {
    state: State,
    /// The calls that may come next, by their completion.
    open: Vec<Call>,
    /// The later calls, the next one last.
    later: Vec<Call>,
    placed: usize,
    skipped: usize,
}

impl Guess {
    fn of(mut calls: Vec<Call>) -> Guess {
        calls.reverse();
        Guess { later: calls, ..Guess::default() }
    }

    fn open_calls(&mut self) {
        while let Some(call) =
            self.later.pop_if(|call| self.open.first().is_none_or(|first| call.invoked < first.closed))
        {
            let place = self.open.partition_point(|other| other.closed < call.closed);
            self.open.insert(place, call);
        }
    }

    fn is_promising(&self) -> bool {
        !self.open.is_empty() && self.skipped <= TOLERANCE + self.placed / TOLERANCE
    }

    /// Places the open calls that leave the state as it is, or else the first legal one.
    fn advance(&mut self, step: &mut dyn FnMut(State, Class) -> Option<State>) {
        let state = self.state;
        let unchanging = self.open.extract_if(.., |call| step(state, call.class) == Some(state)).count();
        if unchanging > 0 {
            self.placed += unchanging;
            return;
        }

        match self.open.iter().enumerate().find_map(|(at, call)| Some((at, step(state, call.class)?))) {
            Some((at, next)) => {
                self.open.remove(at);
                self.state = next;
                self.placed += 1;
            }
            None => {
                self.open.remove(0);
                self.skipped += 1;
            }
        }
    }
}
