//! Checks each partition of a history under an [`External`] model.

mod scouts;

use rustc_hash::FxHashSet;

use crate::History;
use crate::history::ValueId;
use crate::model::{External, Limit, ModelMismatch};
use crate::verdict::{Budget, Verdict};

use super::automaton::{Automaton, Call, Class, State};
use super::dead_end::{self, Focused};
use super::object::Object;
use super::search::Spent;
use super::{Finding, Judge, check_objects, tied};

pub(crate) fn check_external(history: &History, model: &External, budget: Budget) -> Result<Verdict, ModelMismatch> {
    if let Some(problem) = ModelMismatch::without_real_time(history) {
        return Err(problem);
    }

    let classes = &model.answers().classes(history.operations());
    let objects = Object::by_key(history);
    let legal = &keys_with_orders(history, &objects, model, classes, &budget);

    // There is one program.
    let budget = Budget { threads: Some(1), ..budget };
    loop {
        let has_choices = model.answers().has_choices;
        let verdict = check_objects(history, objects.clone(), &Remote { model, classes, legal, has_choices }, &budget);
        if model.answers().has_choices == has_choices {
            return Ok(verdict);
        }
    }
}

/// The keys of the partitions that need no search. This may take half of the memory.
fn keys_with_orders(
    history: &History,
    objects: &[Object],
    model: &External,
    classes: &[Class],
    budget: &Budget,
) -> FxHashSet<Option<ValueId>> {
    let answered = Vec::from_iter(objects.iter().map(|object| object.calls(history, classes, |_| true)));

    let mut answers = model.answers();
    answers.limit_to(Some(Budget { bytes: budget.bytes.map(|bytes| bytes / 2), ..*budget }));
    let have_orders = scouts::have_orders(&answered, &mut answers);
    answers.limit_to(None);

    objects.iter().zip(have_orders).filter(|(_, has_order)| *has_order).map(|(object, _)| object.key).collect()
}

#[derive(Clone, Copy)]
struct Remote<'a> {
    model: &'a External,
    classes: &'a [Class],
    /// The keys of the partitions that are known to have an order.
    legal: &'a FxHashSet<Option<ValueId>>,
    /// If this turns out to be wrong, no step is legal, and the check begins again.
    has_choices: bool,
}

impl Remote<'_> {
    fn calls(&self, history: &History, object: &Object) -> Vec<Call> {
        object.calls(history, self.classes, |class| self.model.answers().is_read_only(class))
    }
}

impl Judge for Remote<'_> {
    fn judge(&self, history: &History, object: &Object, budget: &Budget) -> Finding {
        if self.legal.contains(&object.key) {
            return Finding::Legal;
        }
        let calls = self.calls(history, object);

        self.model.answers().limit_to(Some(*budget));
        let finding = dead_end::judge(history, &calls, &mut self.clone(), budget);
        self.model.answers().limit_to(None);
        finding
    }

    fn judge_tied(&self, history: &History, objects: &[Object], budget: &Budget) -> Verdict {
        let parts = objects.iter().map(|object| (self.calls(history, object), Box::new(*self) as _)).collect();

        self.model.answers().limit_to(Some(*budget));
        let verdict = match tied::check(history, parts, budget) {
            Verdict::Invalid(_) if self.spent().is_some() => tied::undecided(),
            verdict => verdict,
        };
        self.model.answers().limit_to(None);
        verdict
    }
}

impl Automaton for Remote<'_> {
    fn initial(&self) -> State {
        0
    }

    fn step(&mut self, state: State, class: Class) -> Option<State> {
        let mut answers = self.model.answers();
        if answers.has_choices == self.has_choices { answers.step(state, class) } else { None }
    }

    fn prefers_batches(&self) -> bool {
        true
    }

    fn prepare(&mut self, steps: &[(State, Class)]) {
        self.model.answers().announce(steps);
    }

    fn observes(&self, class: Class) -> bool {
        !self.has_choices && self.model.answers().is_read_only(class)
    }

    fn bytes(&self) -> u64 {
        self.model.answers().bytes as u64
    }

    fn describe(&self, state: State) -> String {
        self.model.answers().describe(state)
    }
}

impl Focused for Remote<'_> {
    fn spent(&self) -> Option<Spent> {
        self.model.answers().exhausted.map(|limit| match limit {
            Limit::Bytes(most) => Spent::Bytes(most),
            Limit::Time => Spent::Time,
        })
    }
}
