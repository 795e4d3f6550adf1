//! **Stale answers of a store,** found in one pass. A search would first try all subsets of the writes that timed out.
//!
//! ```text
//!   ├─ put a ─┤  ├─ put b ─┤  ├─ get → a ─┤      every write that can leave `a` had ended before `put b` began
//! ```
//!
//! *Method:* the store is weakened to independent registers: the existence, the value and the tags of each key, and the
//! revision. Operations are not atomic across registers, and a write without an answer may take effect at any time after
//! its invocation, whatever its conditions. Each legal order of the store is legal for the registers too. An answer is
//! stale if an earlier one shows another word in a register, and between the two
//! * no write can have left the word of the later answer; or
//! * all writes only let the word grow, as increments, appends and versions do, but the later word is not greater.
//!
//! *Cost:* for each word that an answer shows, a look at the operations on its key that overlap.

use std::collections::BTreeSet;
use std::ops::Bound;

use indexmap::IndexMap;
use rustc_hash::{FxBuildHasher, FxHashMap};
use shakedown_history::internal::is_zero;

use crate::History;
use crate::history::{EventPosition, NEVER, Operation, OperationId, Outcome, Value};
use crate::model::store::{Access, Change, Scan, Seen, Store, Tag, Word};
use crate::verdict::Anomaly;

use super::dead_end::did;

/// Returns the stale answer that completes first.
pub(super) fn first_stale(history: &History, store: &Store) -> Option<Anomaly> {
    let answered = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
    let mut answered: Vec<Span> = answered.map(Span::new).collect();
    answered.sort_unstable_by_key(|span| span.ended);

    let mut registers = Registers::new(store);
    let mut invocations = history.operations().map(Span::new).peekable();
    for span in answered {
        while let Some(begun) = invocations.next_if(|next| next.invoked < span.ended) {
            registers.begin(begun);
        }
        if let Err(stale) = registers.complete(span) {
            return Some(stale.explain(history, store));
        }
    }
    None
}

/// The time in which an operation can take effect.
#[derive(Clone, Copy)]
struct Span {
    id: OperationId,
    invoked: EventPosition,
    ended: EventPosition,
}

impl Span {
    fn new(operation: Operation<'_>) -> Span {
        let ended = if operation.outcome() == Outcome::Ok { operation.completed() } else { NEVER };
        Span { id: operation.id(), invoked: operation.invoked(), ended }
    }
}

/// Some of the writes that have begun.
#[derive(Clone, Copy, Default)]
struct Writes {
    count: u32,
    /// None of them takes effect after this event.
    ended: EventPosition,
    latest: Option<OperationId>,
    /// The answer which shows that a write without an answer has taken effect.
    shown_by: Option<OperationId>,
}

impl Writes {
    fn add(&mut self, write: Span) {
        self.count += 1;
        self.ended = self.ended.max(write.ended);
        self.latest = Some(write.id);
    }
}

#[derive(Default)]
struct Register {
    by_word: FxHashMap<Word, Writes>,
    /// The writes that may leave any word. An initial content counts as one.
    unknown: Writes,
    /// The writes that do not only let the word grow.
    resets: Writes,
    /// In order of completion.
    shown: Vec<(Span, Word)>,
}

impl Register {
    fn write(&mut self, write: Span, word: Option<&Word>, grows: bool) {
        match word {
            Some(word) => self.by_word.entry(word.clone()).or_default().add(write),
            None => self.unknown.add(write),
        }
        if !grows {
            self.resets.add(write);
        }
    }

    /// Records that the register held a word during an operation.
    fn show<'a>(&mut self, place: Place<'a>, span: Span, word: &Word) -> Result<(), Stale<'a>> {
        let mut none = Writes::default();
        let writes = self.by_word.get_mut(word).unwrap_or(&mut none);
        let written = writes.ended.max(self.unknown.ended);

        // An answer that ended before another one began was compared with that one.
        let mut horizon = written.min(self.resets.ended);
        let earlier = self.shown.iter().rev().skip_while(|(other, _)| other.ended > span.invoked);
        for (other, newer) in earlier {
            if other.ended < horizon {
                break;
            }
            horizon = horizon.max(other.invoked);

            let is_overwritten = written <= other.invoked && newer != word;
            if is_overwritten || self.resets.ended <= other.invoked && !can_grow(newer, word) {
                let is_invented = writes.count + self.unknown.count == 0 && !is_zero(word);
                let writes = if is_overwritten { *writes } else { Writes::default() };
                let newer = (other.id, newer.clone());
                return Err(Stale { place, newer, stale: (span.id, word.clone()), writes, is_invented });
            }
        }

        // The only possible write has taken effect by now. A zero may be that of a missing key, which needs no write.
        if writes.ended == NEVER && writes.count == 1 && self.unknown.count == 0 && !is_zero(word) {
            writes.ended = span.ended;
            writes.shown_by = Some(span.id);
        }
        self.shown.push((span, word.clone()));
        Ok(())
    }
}

fn can_grow(old: &Value, new: &Value) -> bool {
    match (old, new) {
        // Sums wrap around.
        (Value::Int(old), Value::Int(new)) => new.wrapping_sub(*old) >= 0,
        (Value::Text(old), Value::Text(new)) => new.starts_with(&**old),
        _ => true,
    }
}

/// The registers of a key. A missing key has the existence false, the value nil and the tags 0.
#[derive(Default)]
struct Key {
    existence: Register,
    value: Register,
    /// Indexed by [`Tag`].
    tags: [Register; Tag::ALL.len()],
}

struct Registers<'a> {
    store: &'a Store,
    keys: IndexMap<&'a Word, Key, FxBuildHasher>,
    revision: Register,
    /// The keys that the latest answers show to exist, if the history has scans.
    present: Option<BTreeSet<&'a Word>>,
    /// False and true.
    truths: [Word; 2],
    nil: Word,
    zero: Word,
}

impl<'a> Registers<'a> {
    fn new(store: &'a Store) -> Registers<'a> {
        let has_scans = store.requests.iter().any(|request| request.scans().next().is_some());
        let mut registers = Registers {
            store,
            keys: IndexMap::default(),
            revision: Register {
                unknown: Writes { count: 1, ended: NEVER, ..Writes::default() },
                ..Register::default()
            },
            present: has_scans.then(BTreeSet::new),
            truths: [false, true].map(|truth| Value::Bool(truth).into()),
            nil: Value::Nil.into(),
            zero: 0.into(),
        };

        for name in store.first.keys() {
            let Key { existence, value, tags } = registers.keys.entry(name).or_default();
            tags.iter_mut().chain([existence, value]).for_each(|register| register.unknown.count = 1);
        }
        registers
    }

    /// Records the writes that an operation may do.
    fn begin(&mut self, span: Span) {
        for access in self.store.requests[span.id.row()].accesses() {
            if access.change.leaves_value() {
                self.write(span, access);
            }
            if access.change == Change::Delete {
                self.delete(span, &access.key);
            } else if access.lease.is_some() {
                // The lease may end at any time.
                self.delete(Span { ended: NEVER, ..span }, &access.key);
            }
        }
    }

    fn write(&mut self, span: Span, access: &'a Access) {
        let rules = &self.store.rules;
        let (value, grows) = match &access.change {
            Change::Put(value) => (Some(value), false),
            // Larger amounts could wrap around the whole range.
            Change::Add(amount) => (access.after.value.as_ref(), (0..=i64::from(i32::MAX)).contains(amount)),
            _ => (access.after.value.as_ref(), true),
        };

        let key = self.keys.entry(&access.key).or_default();
        key.existence.write(span, Some(&self.truths[1]), false);
        key.value.write(span, value.map(|value| if rules.is_blank(value) { &self.nil } else { value }), grows);
        for (tag, register) in Tag::ALL.into_iter().zip(&mut key.tags) {
            let grows = tag != Tag::Etag;
            match (access.after.tag(tag), value) {
                (None, Some(value)) if rules.tags.is_used(tag) => {
                    let candidates = rules.tags.candidates(tag, &access.key, value);
                    candidates.iter().for_each(|word| register.write(span, Some(word), grows));
                }
                (word, _) => register.write(span, word, grows),
            }
        }
    }

    fn delete(&mut self, span: Span, name: &'a Word) {
        let key = self.keys.entry(name).or_default();
        key.existence.write(span, Some(&self.truths[0]), false);
        key.value.write(span, Some(&self.nil), false);
        key.tags.iter_mut().for_each(|register| register.write(span, Some(&self.zero), false));
    }

    /// Records what an answer shows.
    fn complete(&mut self, span: Span) -> Result<(), Stale<'a>> {
        let request = &self.store.requests[span.id.row()];
        if request.applied == Some(true) {
            request.conditions.iter().try_for_each(|(key, seen)| self.see(span, key, seen))?;
        }
        if request.applied.is_some() {
            request.accesses().try_for_each(|access| self.access(span, access))?;
            request.scans().filter(|scan| scan.at.is_none()).try_for_each(|scan| self.scan(span, scan))?;
        }
        request.revision.map_or(Ok(()), |revision| self.revision.show(Place::Revision, span, &revision.into()))
    }

    fn access(&mut self, span: Span, access: &'a Access) -> Result<(), Stale<'a>> {
        self.see(span, &access.key, &access.before)?;

        let mut after = access.after.clone();
        if access.change != Change::None && access.lease.is_none() {
            after.exists = Some(access.change.leaves_value());
            if let Change::Put(value) = &access.change {
                after.value = Some(value.clone());
            }
        }
        self.see(span, &access.key, &after)
    }

    fn scan(&mut self, span: Span, scan: &'a Scan) -> Result<(), Stale<'a>> {
        scan.found.iter().try_for_each(|(key, seen)| self.see(span, key, seen))?;

        let is_full = scan.limit.is_some_and(|limit| scan.found.len() >= limit);
        let cut = if is_full { scan.found.last().map(|(key, _)| key) } else { None };
        let present = self.present.as_ref().expect("the history has scans");
        let first = scan.first.as_ref().map_or(Bound::Unbounded, Bound::Included);
        let inside = present.range::<Word, _>((first, Bound::Unbounded)).copied();
        let inside = inside.take_while(|key| scan.covers(key) && cut.is_none_or(|cut| *key < cut));
        let missed: Vec<&Word> =
            inside.filter(|key| scan.found.binary_search_by(|one| one.0.cmp(key)).is_err()).collect();
        missed.into_iter().try_for_each(|key| self.see(span, key, &Seen::existing(false)))
    }

    fn see(&mut self, span: Span, name: &'a Word, seen: &Seen) -> Result<(), Stale<'a>> {
        if *seen == Seen::default() {
            return Ok(());
        }

        let rules = &self.store.rules;
        let key = self.keys.entry(name).or_default();
        let is_missing = seen.exists == Some(false) || seen.value.as_ref().is_some_and(Word::is_nil);
        let may_be_missing = rules.fits(None, seen);

        let value = if is_missing { Some(&self.nil) } else { seen.value.as_ref() };
        if let Some(value) = value.filter(|value| rules.is_blank(value) || !may_be_missing) {
            let value = if rules.is_blank(value) { &self.nil } else { value };
            key.value.show(Place::Value(name), span, value)?;
        }
        for (tag, register) in Tag::ALL.into_iter().zip(&mut key.tags) {
            if let Some(word) = seen.tag(tag) {
                register.show(Place::Tag(name, tag), span, word)?;
            }
        }
        if is_missing || !may_be_missing {
            let exists = &self.truths[usize::from(!is_missing)];
            let is_news = key.existence.shown.last().is_none_or(|(_, last)| last != exists);
            if is_news && let Some(present) = &mut self.present {
                _ = if is_missing { present.remove(name) } else { present.insert(name) };
            }
            key.existence.show(Place::Existence(name), span, exists)?;
        }
        Ok(())
    }
}

/// Names a register, by its key.
#[derive(Clone, Copy)]
enum Place<'a> {
    Existence(&'a Word),
    Value(&'a Word),
    Tag(&'a Word, Tag),
    Revision,
}

/// Two answers that contradict each other, each with the word that it shows.
struct Stale<'a> {
    place: Place<'a>,
    newer: (OperationId, Word),
    stale: (OperationId, Word),
    /// The writes of the stale word.
    writes: Writes,
    /// True if nothing has written the stale word so far.
    is_invented: bool,
}

impl Stale<'_> {
    fn explain(&self, history: &History, store: &Store) -> Anomaly {
        let [newer, stale] = [self.newer.0, self.stale.0].map(|id| history.operation(id));
        let mut why = vec![
            format!(
                "#{} shows that {}, and completed before #{} began",
                newer.index(),
                self.says(&self.newer.1),
                stale.index()
            ),
            format!(
                "#{} shows that {}, which no write between the two explains",
                stale.index(),
                self.says(&self.stale.1)
            ),
        ];
        if let Some(id) = self.writes.shown_by {
            why.push(format!(
                "#{} shows that the write without an answer took effect earlier",
                history.operation(id).index()
            ));
        }

        let mut proof: Vec<OperationId> = self.writes.shown_by.into_iter().chain([newer.id(), stale.id()]).collect();
        proof.sort_unstable();
        let is_stale_read = !self.is_invented && !store.requests[stale.id().row()].may_change();
        Anomaly {
            name: if is_stale_read { "stale-read" } else { "nonlinearizable" },
            proof,
            sources: self.writes.latest.into_iter().collect(),
            sentence: format!("{}, although {}", did(stale), did(newer)),
            why,
            impossible_by: Some(stale.completed()),
            ..Anomaly::default()
        }
    }

    fn says(&self, word: &Value) -> String {
        let named = |key: &Word| if key.is_nil() { "the key".to_owned() } else { format!("key {}", **key) };
        match self.place {
            Place::Existence(key) => format!("{} {}", named(key), if is_zero(word) { "is missing" } else { "exists" }),
            Place::Value(key) if *word == Value::Nil => format!("{} is missing or blank", named(key)),
            Place::Value(key) => format!("{} holds {word}", named(key)),
            Place::Tag(key, tag) => format!("{} has the {} {word}", named(key), tag.name()),
            Place::Revision => format!("the store is at revision {word}"),
        }
    }
}
