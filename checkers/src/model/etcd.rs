//! The key-value store of etcd, as its robustness tests record it.

mod notation;
mod words;

use std::iter;

use crate::History;
use crate::history::Value;

use super::store::{Entry, Request, Revisions, Rules, State, Store, Tag, Word, requests_of};
use super::{Call, Model, ModelMismatch};

/// The store of etcd: keys with revisions, transactions that compare them, ranges, leases and compaction.
///
/// An operation has the function `etcd`. Its argument is a request of etcd's robustness tests,
/// `{"Type":"txn","Txn":{"Conditions":…,"OperationsOnSuccess":…,"OperationsOnFailure":…}}`, and its result is their
/// response. Each change has its own revision, and every response contains one: the order of most changes is known, so
/// the search is small.
///
/// *Source:* `tests/robustness/model` of etcd.
#[derive(Clone, Debug)]
pub struct Etcd {
    rules: Rules,
    first: State,
}

/// The revision of an empty store.
const EMPTY: i64 = 1;

impl Etcd {
    /// Derives the initial store from the responses of a history: the smallest revision, and the entries that were
    /// written before it.
    pub fn new(history: &History) -> Etcd {
        let requests = requests_of(history, "etcd", |one| Ok(notation::of_operation(one).unwrap_or_default()));
        let requests = requests.unwrap_or_default();
        Etcd::at(first_shown_revision(&requests), &requests)
    }

    /// The history for each revision with which it may begin. Writes that got no answer may have taken the first ones.
    pub(crate) fn stores(history: &History) -> Result<impl Iterator<Item = Store>, ModelMismatch> {
        let requests = requests_of(history, "etcd", notation::of_operation)?;
        let pairs = || history.operations().zip(&requests);

        let answers = pairs().filter(|(_, request)| request.revision.is_some());
        let first_answer = answers.map(|(operation, _)| operation.completed()).min();
        let early = pairs().filter(|(operation, _)| Some(operation.invoked()) < first_answer);
        let unseen = early.filter(|(_, request)| request.revision.is_none() && request.may_change()).count();

        let latest = first_shown_revision(&requests);
        let starts: Vec<i64> = (EMPTY..=latest).rev().take(unseen + 1).collect();
        Ok(iter::repeat_n(requests, starts.len()).zip(starts).map(|(mut requests, start)| {
            let Etcd { mut rules, first } = Etcd::at(start, &requests);
            rules.revisions.assign(history, &mut requests);
            Store { requests, rules, first }
        }))
    }

    /// The same operations in a short notation for people.
    pub fn readable(history: &History) -> History {
        history.rewritten(|operation| (None, Etcd::words(operation.argument(), operation.result())))
    }

    pub(crate) fn words(request: &Value, response: &Value) -> [Value; 2] {
        [words::request(request), words::response(response)]
    }

    fn at(revision: i64, requests: &[Request]) -> Etcd {
        let is_old = |changed: Option<&Word>| changed.and_then(Word::number).is_some_and(|changed| changed <= revision);
        let is_current = |request: &&Request| request.scans().all(|scan| scan.at.is_none_or(|at| at >= revision));
        let current = requests.iter().filter(is_current).flat_map(Request::shown);
        let old = current.filter(|(_, seen)| revision > EMPTY && is_old(seen.tag(Tag::Revision)));
        Etcd {
            first: State::new(revision, old.filter_map(|(key, seen)| Some((key, Entry::from_seen(seen)?)))),
            rules: Rules { revisions: Revisions::consecutive(revision, requests), ..Rules::default() },
        }
    }
}

fn first_shown_revision(requests: &[Request]) -> i64 {
    let before = requests.iter().filter_map(|request| Some(request.revision? - i64::from(may_count(request))));
    before.min().unwrap_or(EMPTY).max(EMPTY)
}

/// True if the revision in the answer may be that of a change which the request itself made.
fn may_count(request: &Request) -> bool {
    request.has_changed() || request.accesses().any(|access| access.change.leaves_value())
}

impl Model for Etcd {
    type State = State;

    fn initial(&self) -> State {
        self.first.clone()
    }

    fn step(&self, state: &State, call: Call<'_>) -> Option<State> {
        self.rules.step(state, &notation::request(call).ok()?)
    }

    fn refuses(&self, call: Call<'_>) -> Option<String> {
        notation::request(call).err()
    }

    fn observes(&self, call: Call<'_>) -> bool {
        notation::request(call).is_ok_and(|request| self.rules.observes(&request))
    }

    fn describe(&self, state: &State) -> String {
        state.describe(&self.rules, None)
    }

    fn heap_bytes(&self, state: &State) -> usize {
        state.heap_bytes(None)
    }
}
