//! A key-value store as servers offer it: writes with conditions and results, etags, versions, revisions, batches and
//! scans. The models `store` and `etcd` are two notations for it.
//!
//! ```text
//!   operation ──notation, etcd──► Request ──┐
//!                                           ├─► Rules::step(State) ──► State, or None
//!   all requests ──tags, revisions──► Rules ┘
//! ```
//!
//! A [`Request`] includes what its answer showed, so a step only compares.

mod notation;
mod request;
mod revisions;
mod state;
mod tags;
mod tree;
mod word;

use std::iter;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{Operation, Outcome, Value};
use crate::model::ModelMismatch;

pub(crate) use notation::FUNCTIONS;
pub(crate) use request::{Access, Action, Change, Request, Scan, Seen};
pub(crate) use revisions::Revisions;
pub(crate) use state::{Entry, Rules, State};
pub(crate) use tags::Tag;
use tags::Tags;
pub(crate) use word::Word;

/// A history as requests to a store.
#[derive(Clone, Debug)]
pub(crate) struct Store {
    /// One for each operation. That of a failed operation is empty.
    pub requests: Vec<Request>,
    pub rules: Rules,
    pub first: State,
}

impl Store {
    /// Reads a history in the notation of the model `store`.
    pub(crate) fn new(history: &History, initial: Option<&Value>) -> Result<Store, ModelMismatch> {
        let notation = notation::Notation::new(history);
        let mut requests = requests_of(history, "store", |operation| notation.request(operation))?;

        let (content, initial) = match initial {
            Some(Value::Map(entries)) => (&**entries, None),
            _ => (&[][..], initial),
        };
        let fill = content.iter().map(|(key, value)| Access::new(notation.key(key), Change::to(value)).into());
        requests.push(Request { actions: fill.collect(), ..Request::default() });

        let tags = Tags::new(&mut requests).map_err(|(row, problem)| {
            mismatch(history.operations().nth(row).expect("the filling shows no tag"), "store", problem)
        })?;
        let fill = requests.pop().unwrap_or_default();
        let blanks = blanks(&requests, initial.or(history.missing()));
        let mut rules = Rules { blanks, initial: initial.map(Word::from), tags, ..Rules::default() };
        let first = rules.step(&State::default(), &fill).expect("blind writes are legal");

        rules.revisions = Revisions::with_gaps(history, &mut requests);

        let mut store = Store { requests, rules, first };
        if initial.is_none() && store.comparing_blanks().next().is_some() {
            let is_ever_applied = store.comparing_blanks().any(|request| request.applied == Some(true));
            store.rules.compares_strictly = !is_ever_applied;
        }
        Ok(store)
    }

    /// The stores that a history may come from, the more likely one first. Unless all keys have an initial value, a
    /// missing key may either meet or fail all conditions on the value that it reads as.
    pub(crate) fn alternatives(
        history: &History,
        initial: Option<&Value>,
    ) -> Result<impl Iterator<Item = Store>, ModelMismatch> {
        let likely = Store::new(history, initial)?;
        let is_open = matches!(initial, None | Some(Value::Map(_))) && likely.comparing_blanks().next().is_some();

        let other = iter::once_with(move || {
            let mut other = is_open.then(|| Store::new(history, initial))?.ok()?;
            other.rules.compares_strictly ^= true;
            Some(other)
        });
        Ok(iter::once(likely).chain(other.flatten()))
    }

    fn comparing_blanks(&self) -> impl Iterator<Item = &Request> {
        self.requests.iter().filter(|request| self.rules.blank_conditions(request).next().is_some())
    }

    /// True if the operations on each key can be ordered alone.
    pub(crate) fn has_independent_keys(&self, history: &History) -> bool {
        let is_single = |one: Operation<'_>| notation::has_one_key(one.function());
        !self.rules.revisions.are_used() && history.operations().all(is_single)
    }

    /// For each request, what an answer may have noticed of it.
    pub(crate) fn traces(&self) -> Vec<Trace> {
        if self.rules.revisions.are_consecutive() {
            return vec![Trace::Direct; self.requests.len()];
        }

        let observed = Observed::new(&self.requests);
        let strongest = |request: &Request| request.accesses().map(|access| observed.trace(access)).max();
        self.requests.iter().map(|request| strongest(request).unwrap_or(Trace::None)).collect()
    }
}

/// The way in which a write may show in the answers of others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Trace {
    None,
    /// Nothing shows its value, but it may be the reason why a condition failed or a key existed.
    Indirect,
    Direct,
}

/// What the conditions and answers of all requests show.
#[derive(Default)]
struct Observed<'a> {
    /// Pairs of a key and its value.
    values: FxHashSet<(&'a Word, &'a Word)>,
    /// The keys whose content mattered to a request that does not show the value.
    probed_keys: FxHashSet<&'a Word>,
}

impl<'a> Observed<'a> {
    fn new(requests: &'a [Request]) -> Observed<'a> {
        let mut observed = Observed::default();
        for request in requests {
            for (key, seen) in request.observations() {
                observed.values.extend(seen.value.as_ref().map(|value| (key, value)));

                let is_vague = seen.value.is_none() && seen.exists != Some(false) && *seen != Seen::default();
                if is_vague || request.applied == Some(false) {
                    observed.probed_keys.insert(key);
                }
            }

            let relative = request.accesses().filter(|access| access.change.is_relative());
            observed.probed_keys.extend(relative.map(|access| &access.key));
        }
        observed
    }

    fn trace(&self, access: &Access) -> Trace {
        match &access.change {
            Change::Put(value) if self.values.contains(&(&access.key, value)) => Trace::Direct,
            Change::Put(_) if self.probed_keys.contains(&access.key) => Trace::Indirect,
            Change::Put(_) | Change::None => Trace::None,
            Change::Delete | Change::Add(_) | Change::Append(_) => Trace::Direct,
        }
    }
}

pub(crate) fn requests_of(
    history: &History,
    model: &str,
    decode: impl Fn(Operation<'_>) -> Result<Request, String>,
) -> Result<Vec<Request>, ModelMismatch> {
    let request = |operation: Operation<'_>| match operation.outcome() {
        Outcome::Fail => Ok(Request::default()),
        Outcome::Ok | Outcome::Info => decode(operation).map_err(|problem| mismatch(operation, model, problem)),
    };
    history.operations().map(request).collect()
}

fn mismatch(operation: Operation<'_>, model: &str, problem: String) -> ModelMismatch {
    let function = operation.function().to_owned();
    ModelMismatch { index: operation.index(), function, model: model.to_owned(), problem }
}

/// The values besides nil that a missing key reads as.
fn blanks(requests: &[Request], declared: Option<&Value>) -> Vec<Word> {
    if let Some(declared) = declared {
        return vec![declared.into()];
    }

    let changes = || requests.iter().flat_map(Request::accesses).map(|access| &access.change);
    let empty = Word::from(Value::text(""));
    let mut blanks = Vec::new();
    if changes().any(|change| matches!(change, Change::Add(_))) {
        blanks.push(0.into());
    }
    if !changes().any(|change| matches!(change, Change::Put(value) if *value == empty)) {
        blanks.push(empty);
    }
    blanks
}

/// The keys and values that only one write can have produced.
fn written_once(requests: &[Request]) -> FxHashSet<(Word, Word)> {
    let mut counts: FxHashMap<(&Word, &Word), usize> = FxHashMap::default();
    let mut computed_keys = FxHashSet::default();
    for access in requests.iter().flat_map(Request::accesses) {
        match &access.change {
            Change::Put(value) => *counts.entry((&access.key, value)).or_default() += 1,
            change => computed_keys.extend(change.is_relative().then_some(&access.key)),
        }
    }

    counts.retain(|(key, _), count| *count == 1 && !computed_keys.contains(key));
    counts.into_keys().map(|(key, value)| (key.clone(), value.clone())).collect()
}
