//! Checks a [`Store`]: each key alone if nothing connects the keys, and otherwise as one object.

use indexmap::IndexSet;
use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::History;
use crate::model::ModelMismatch;
use crate::model::store::{self, Change, Request, Store, Trace};
use crate::verdict::{Budget, Verdict};

use super::automaton::{Automaton, Call, Class, State, table_bytes};
use super::dead_end::{self, Focused};
use super::object::Object;
use super::search::{Found, search};
use super::stale::first_stale;
use super::{FIRST_ROUND, Finding, Judge, check_objects, tied};

fn check_store(history: &History, store: &Store, budget: Budget) -> Result<Verdict, ModelMismatch> {
    if let Some(problem) = ModelMismatch::without_real_time(history) {
        return Err(problem);
    }

    // Without timeouts, the search is mostly linear and the pass would only add to it.
    if let [.., 0] = history.outcomes() {
        let verdict = search_store(history, store, &budget);
        let stale = if let Verdict::Unknown(_) = verdict { first_stale(history, store) } else { None };
        return Ok(stale.map_or(verdict, |stale| Verdict::Invalid(vec![stale])));
    }

    let Some(stale) = first_stale(history, store) else { return Ok(search_store(history, store, &budget)) };

    // A search that ends soon shows the state too, and may find an earlier violation.
    let short = Budget { configurations: budget.configurations.min(FIRST_ROUND), ..budget };
    Ok(match search_store(history, store, &short) {
        Verdict::Unknown(_) => Verdict::Invalid(vec![stale]),
        decided => decided,
    })
}

fn search_store(history: &History, store: &Store, budget: &Budget) -> Verdict {
    let mut requests: IndexSet<&Request, FxBuildHasher> = IndexSet::default();
    let classes = store.requests.iter().map(|request| requests.insert_full(request).0 as Class).collect();
    let observers = requests.iter().map(|request| store.rules.observes(request)).collect();
    let [.., unanswered] = history.outcomes();
    let traces = if unanswered > 0 { store.traces() } else { Vec::new() };

    let objects = if store.has_independent_keys(history) { Object::by_key(history) } else { Object::whole(history) };
    check_objects(history, objects, &Compiled { store, classes, traces, requests, observers }, budget)
}

/// Judges a history that may have begun with any of these stores. A violation is that of the one that explains most.
pub(crate) fn check_any_store(
    history: &History,
    stores: impl Iterator<Item = Store>,
    budget: Budget,
) -> Result<Verdict, ModelMismatch> {
    let mut violations = Vec::new();
    for store in stores {
        match check_store(history, &store, budget)? {
            Verdict::Invalid(anomalies) => violations.push(anomalies),
            other => return Ok(other),
        }
    }

    let latest = violations.into_iter().max_by_key(|anomalies| anomalies.first().and_then(|first| first.impossible_by));
    Ok(Verdict::Invalid(latest.expect("a history has a beginning")))
}

struct Compiled<'a> {
    store: &'a Store,
    /// By operation.
    classes: Vec<Class>,
    traces: Vec<Trace>,
    /// By class.
    requests: IndexSet<&'a Request, FxBuildHasher>,
    observers: Vec<bool>,
}

impl Compiled<'_> {
    fn states(&self) -> States<'_> {
        let states = IndexSet::from_iter([self.store.first.clone()]);
        States { compiled: self, states, steps: FxHashMap::default(), heap: 0 }
    }

    fn trace(&self, call: &Call) -> Trace {
        if call.must { Trace::Direct } else { self.traces[call.operation.row()] }
    }

    fn calls(&self, history: &History, object: &Object) -> Vec<Call> {
        let mut calls = object.calls(history, &self.classes, |class| self.observers[class as usize]);
        calls.retain(|call| self.trace(call) > Trace::None);
        calls
    }
}

impl Judge for Compiled<'_> {
    fn judge(&self, history: &History, object: &Object, budget: &Budget) -> Finding {
        let mut states = self.states();
        let calls = self.calls(history, object);

        // Each write without an answer can double the search, and most of those that nobody read are not needed.
        let likely: Vec<Call> = calls.iter().copied().filter(|call| self.trace(call) == Trace::Direct).collect();
        if likely.len() < calls.len()
            && search(&likely, &[0], &mut states as &mut dyn Automaton, budget).found == Found::Order
        {
            return Finding::Legal;
        }
        dead_end::judge(history, &calls, &mut states, budget)
    }

    fn judge_tied(&self, history: &History, objects: &[Object], budget: &Budget) -> Verdict {
        let parts = objects.iter().map(|object| (self.calls(history, object), Box::new(self.states()) as _));
        tied::check(history, parts.collect(), budget)
    }
}

struct States<'a> {
    compiled: &'a Compiled<'a>,
    states: IndexSet<store::State, FxBuildHasher>,
    steps: FxHashMap<(State, Class), Option<State>>,
    heap: usize,
}

impl Automaton for States<'_> {
    fn initial(&self) -> State {
        0
    }

    fn step(&mut self, state: State, class: Class) -> Option<State> {
        *self.steps.entry((state, class)).or_insert_with(|| {
            let request = self.compiled.requests[class as usize];
            let next = self.compiled.store.rules.step(&self.states[state as usize], request)?;
            let (at, is_new) = self.states.insert_full(next);
            if is_new {
                self.heap += self.states[at].heap_bytes(Some(request));
            }
            Some(at as State)
        })
    }

    fn observes(&self, class: Class) -> bool {
        self.compiled.observers[class as usize]
    }

    fn bytes(&self) -> u64 {
        let states = table_bytes(self.states.len(), self.states.capacity(), size_of::<store::State>() + 16);
        self.heap as u64 + states + table_bytes(self.steps.len(), self.steps.capacity(), 16)
    }

    fn describe(&self, state: State) -> String {
        self.states[state as usize].describe(&self.compiled.store.rules, None)
    }
}

impl Focused for States<'_> {
    fn affects(&self, change: Class, other: Class) -> bool {
        let [change, other] = [change, other].map(|class| self.compiled.requests[class as usize]);
        change.accesses().any(|access| access.change != Change::None && other.concerns(&access.key))
    }

    fn describe_for(&self, state: State, class: Class) -> String {
        self.states[state as usize].describe(&self.compiled.store.rules, Some(self.compiled.requests[class as usize]))
    }
}
