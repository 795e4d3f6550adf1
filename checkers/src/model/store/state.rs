//! The content of a store, and the effect of a request on it.

use super::notation::is_zero;
use super::tags::{Candidates, Tags};
use super::tree::Tree;
use super::{Access, Action, Change, Request, Revisions, Scan, Seen, Tag, Word};
use crate::history::Value;

/// The number of keys that a description names.
const DESCRIBED: usize = 6;

/// The state of a store.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct State {
    revision: i64,
    compacted: Option<i64>,
    keys: Tree<Entry>,
    /// For each deleted key, the least that its last `mod_revision` may have been.
    deleted: Tree<Word>,
    leases: Tree<()>,
    /// The keys at each older revision that a request reads.
    past: Tree<Tree<Entry>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Entry {
    value: Word,
    /// Indexed by [`Tag`]. `None` fits any tag.
    tags: [Option<Candidates>; Tag::ALL.len()],
    /// For a number that no answer shows: the last one before it.
    floors: [Option<Word>; Tag::ALL.len()],
    lease: Option<Word>,
}

/// The behaviour of one store.
#[derive(Clone, Debug, Default)]
pub(crate) struct Rules {
    /// The values besides nil that a missing key reads as.
    pub blanks: Vec<Word>,
    /// The value to which an increment or an append of a missing key adds, in place of 0 or empty text.
    pub initial: Option<Word>,
    /// True if a missing key fails a condition on a blank value, as in etcd, although it reads as that value.
    pub compares_strictly: bool,
    pub tags: Tags,
    pub revisions: Revisions,
}

impl Rules {
    /// True if the request never changes a state.
    pub(crate) fn observes(&self, request: &Request) -> bool {
        !request.may_change() && !self.tags.may_narrow(request) && !self.revisions.may_skip(request)
    }

    /// The state after a request, or `None` if its answer is impossible.
    pub(crate) fn step(&self, state: &State, request: &Request) -> Option<State> {
        if state.revision < request.follows {
            return None;
        }

        let mut step = Step { rules: self, state: state.clone(), has_changed: false };
        let lacks_key =
            self.compares_strictly && self.blank_conditions(request).any(|key| state.keys.get(key).is_none());
        let may_apply =
            || !lacks_key && request.conditions.iter().all(|(key, seen)| self.fits(state.keys.get(key), seen));
        if request.applied.unwrap_or_else(may_apply) {
            require(!lacks_key)?;
            request.conditions.iter().try_for_each(|(key, seen)| step.see(key, seen))?;
            request.actions.iter().try_for_each(|action| step.act(action))?;
        } else {
            if may_apply() {
                step.rule_out(&request.conditions)?;
            }
            request.otherwise.iter().try_for_each(|action| step.act(action))?;
        }

        let mut next = step.state;
        next.revision = self.revisions.after(state.revision, request, step.has_changed)?;
        if step.has_changed && self.revisions.read_later.contains(&state.revision) {
            next.past.insert(&state.revision.into(), state.keys.clone());
        }
        Some(next)
    }

    /// True if a missing key may read as this value.
    pub(crate) fn is_blank(&self, value: &Word) -> bool {
        value.is_nil() || self.blanks.contains(value)
    }

    /// The keys that a request compares with a blank value other than nil.
    pub(super) fn blank_conditions<'a>(&'a self, request: &'a Request) -> impl Iterator<Item = &'a Word> {
        let is_blank = |seen: &Seen| seen.value.as_ref().is_some_and(|value| self.blanks.contains(value));
        request.conditions.iter().filter(move |(_, seen)| is_blank(seen)).map(|(key, _)| key)
    }

    pub(crate) fn fits(&self, entry: Option<&Entry>, seen: &Seen) -> bool {
        let Some(entry) = entry else {
            // Beside the version 0, an empty value is that of a missing key even if others write it.
            let has_no_tag = !self.tags.begin_at_zero && seen.tags.iter().any(Option::is_some);
            let is_blank = |value: &Word| self.is_blank(value) || has_no_tag && is_zero(value);
            let is_no_tag = |tag: &Word| tag.number() == Some(0) && (seen.value.is_some() || !self.tags.begin_at_zero);
            return seen.exists != Some(true)
                && seen.value.iter().all(is_blank)
                && seen.tags.iter().flatten().all(is_no_tag);
        };

        let mut tags = entry.tags.iter().zip(&seen.tags).filter_map(|(held, seen)| held.as_ref().zip(seen.as_ref()));
        seen.exists != Some(false)
            && seen.value.as_ref().is_none_or(|value| *value == entry.value)
            && tags.all(|(candidates, seen)| candidates.contains(seen))
    }
}

/// A request in progress. Its methods return `None` if the answer is impossible.
struct Step<'a> {
    rules: &'a Rules,
    state: State,
    has_changed: bool,
}

fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

impl Step<'_> {
    fn act(&mut self, action: &Action) -> Option<()> {
        let state = &mut self.state;
        match action {
            Action::Access(access) => {
                self.see(&access.key, &access.before)?;
                self.change(access)?;
                self.see(&access.key, &access.after)?;
            }
            Action::Scan(scan) => self.scan(scan)?,
            Action::Grant(lease) => state.leases.insert(lease, ()),
            Action::Revoke(lease) => {
                state.leases.remove(lease);
                for (key, _) in state.keys.clone().iter(None).filter(|(_, entry)| entry.lease.as_ref() == Some(lease)) {
                    state.keys.remove(key);
                    self.has_changed = true;
                }
            }
            Action::Compact(revision) => {
                require(state.compacted < Some(*revision) && *revision <= state.revision)?;
                state.compacted = Some(*revision);
            }
            Action::WasCompacted(revision) => {
                // A store that was in use before the history may have been compacted then.
                let first = self.rules.revisions.first;
                require(state.compacted.or((first > 1).then_some(first)) >= Some(*revision))?;
            }
            Action::WasBefore(revision) => require(state.revision < *revision)?,
            Action::Impossible => return None,
        }
        Some(())
    }

    fn see(&mut self, key: &Word, seen: &Seen) -> Option<()> {
        if *seen == Seen::default() {
            return Some(());
        }

        require(self.rules.fits(self.state.keys.get(key), seen))?;
        for (tag, word) in self.undecided(key, seen) {
            self.narrow(key, tag, |candidate| candidate == word)?;
        }
        Some(())
    }

    /// Conditions that fit have failed, so a tag is another candidate. Of several such tags, it may be any.
    fn rule_out(&mut self, conditions: &[(Word, Seen)]) -> Option<()> {
        let mut undecided = Vec::new();
        for (key, seen) in conditions {
            undecided.extend(self.undecided(key, seen).into_iter().map(|(tag, word)| (key, tag, word)));
        }

        match undecided[..] {
            [] => None,
            [(key, tag, word)] => self.narrow(key, tag, |candidate| candidate != word),
            _ => Some(()),
        }
    }

    /// The tags that were seen, of those for which the key has several candidates.
    fn undecided<'s>(&self, key: &Word, seen: &'s Seen) -> Vec<(Tag, &'s Word)> {
        let candidates = |tag: Tag| self.state.keys.get(key)?.tags[tag as usize].as_ref();
        let tags = Tag::ALL.into_iter().filter_map(|tag| Some((tag, seen.tag(tag)?)));
        tags.filter(|(tag, _)| candidates(*tag).is_some_and(|all| all.len() > 1)).collect()
    }

    fn narrow(&mut self, key: &Word, tag: Tag, stays: impl Fn(&Word) -> bool) -> Option<()> {
        let mut entry = self.state.keys.get(key)?.clone();
        let candidates = entry.tags[tag as usize].as_mut()?;
        *candidates = candidates.iter().filter(|candidate| stays(candidate)).cloned().collect();
        self.state.keys.insert(key, entry);
        Some(())
    }

    fn change(&mut self, access: &Access) -> Option<()> {
        let lacks_lease = access.lease.as_ref().is_some_and(|lease| self.state.leases.get(lease).is_none());
        if access.change == Change::None || lacks_lease {
            return Some(());
        }

        let old = self.state.keys.get(&access.key);
        let before = old.map(|old| &old.value).or(self.rules.initial.as_ref());
        let value: Word = match &access.change {
            Change::Put(value) => value.clone(),
            Change::Add(amount) => {
                let number = before.and_then(Word::number).or(old.is_none().then_some(0))?;
                number.wrapping_add(*amount).into()
            }
            Change::Append(tail) => match before.map(|before| &**before) {
                Some(Value::Text(text)) => Value::text(&format!("{text}{tail}")).into(),
                _ => require(old.is_none()).map(|()| Value::text(tail).into())?,
            },
            Change::None | Change::Delete => {
                self.delete(&access.key);
                return Some(());
            }
        };

        let tags = Tag::ALL.map(|tag| self.new_tag(tag, access, old, &value));
        require(tags.iter().flatten().all(|candidates| !candidates.is_empty()))?;
        let is_unseen =
            |tag: Tag| tags[tag as usize].as_ref().is_some_and(|candidates| candidates.iter().any(Word::is_nil));
        let floors = Tag::ALL.map(|tag| if is_unseen(tag) { self.least(tag, &access.key, old).cloned() } else { None });
        if old.is_none() {
            self.state.deleted.remove(&access.key);
        }
        self.state.keys.insert(&access.key, Entry { value, tags, floors, lease: access.lease.clone() });
        self.has_changed = true;
        Some(())
    }

    fn delete(&mut self, key: &Word) {
        let Some(old) = self.state.keys.get(key) else { return };
        // Consecutive revisions follow from that of the store.
        if !self.rules.revisions.are_consecutive()
            && let Some(last) = old.least(Tag::Revision)
        {
            self.state.deleted.insert(key, last.clone());
        }
        self.state.keys.remove(key);
        self.has_changed = true;
    }

    /// The least number that a tag may be before a write. A delete restarts the version, but not the revision.
    fn least<'s>(&'s self, tag: Tag, key: &Word, old: Option<&'s Entry>) -> Option<&'s Word> {
        match old {
            Some(old) => old.least(tag),
            None if tag == Tag::Revision => self.state.deleted.get(key),
            None => None,
        }
    }

    fn new_tag(&self, tag: Tag, access: &Access, old: Option<&Entry>, value: &Word) -> Option<Candidates> {
        let olds = old.and_then(|old| old.tags[tag as usize].as_ref());
        if self.rules.revisions.are_consecutive() {
            let last = match tag {
                Tag::Etag => return None,
                Tag::Version if old.is_none() => 0,
                Tag::Version => olds?[0].number()?,
                Tag::Revision => self.state.revision,
            };
            return Some([last.saturating_add(1).into()].into());
        }

        require(self.rules.tags.is_used(tag))?;
        let mut candidates = match access.after.tag(tag) {
            Some(word) => vec![word.clone()],
            None => self.rules.tags.candidates(tag, &access.key, value),
        };
        let least = self.least(tag, &access.key, old);
        if let Some(olds) = olds.map(|olds| &**olds).or(least.map(std::slice::from_ref)) {
            // The writes of one batch share their revision.
            let may_stay = old.is_some_and(|old| old.value == *value) || self.has_changed && tag == Tag::Revision;
            candidates.retain(|new| olds.iter().any(|old| tag.may_follow(old, new, may_stay)));
            candidates.retain(|new| new.is_nil() || Some(new) >= least);
        }
        Some(candidates.into())
    }

    fn scan(&mut self, scan: &Scan) -> Option<()> {
        let at = scan.at.unwrap_or(self.state.revision);
        require(self.state.compacted <= Some(at))?;
        if at < self.rules.revisions.first {
            // The content before the history is not known.
            let is_old = |seen: &Seen| seen.tag(Tag::Revision).and_then(Word::number) <= Some(at);
            return require(scan.found.iter().all(|(key, seen)| scan.covers(key) && is_old(seen)));
        }

        let keys = self.state.keys_at(at)?.clone();
        let mut inside = keys.iter(scan.first.as_ref()).take_while(|(key, _)| scan.covers(key));
        for (key, seen) in &scan.found {
            let (held, entry) = inside.next()?;
            require(held == key && self.rules.fits(Some(entry), seen))?;
            for (tag, word) in self.undecided(key, seen) {
                self.narrow(key, tag, |candidate| candidate == word)?;
            }
        }

        let found = scan.found.len();
        let all = found + inside.take(if scan.count.is_some() { usize::MAX } else { 1 }).count();
        require(found == all.min(scan.limit.unwrap_or(all)) && scan.count.is_none_or(|count| count == all))
    }
}

impl Entry {
    pub(crate) fn from_seen(seen: &Seen) -> Option<Entry> {
        let tags = seen.tags.clone().map(|tag| tag.map(|tag| [tag].into()));
        Some(Entry { value: seen.value.clone()?, tags, floors: Default::default(), lease: None })
    }

    /// The least number that a tag may be.
    fn least(&self, tag: Tag) -> Option<&Word> {
        if tag == Tag::Etag {
            return None;
        }
        let floor = self.floors[tag as usize].as_ref();
        self.tags[tag as usize].as_ref()?.iter().map(|word| if word.is_nil() { floor } else { Some(word) }).min()?
    }

    fn describe(&self) -> String {
        let known = Tag::ALL.into_iter().filter_map(|tag| match self.tags[tag as usize].as_deref()? {
            [word] if !word.is_nil() => Some(format!("{} {}", tag.name(), **word)),
            _ => None,
        });
        match known.collect::<Vec<_>>().join(", ") {
            tags if tags.is_empty() => self.value.to_string(),
            tags => format!("{} ({tags})", *self.value),
        }
    }
}

impl State {
    pub(crate) fn new<'a>(revision: i64, entries: impl Iterator<Item = (&'a Word, Entry)>) -> State {
        let mut state = State { revision, ..State::default() };
        entries.for_each(|(key, entry)| state.keys.insert(key, entry));
        state
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &Word> {
        self.keys.iter(None).map(|(key, _)| key)
    }

    fn keys_at(&self, revision: i64) -> Option<&Tree<Entry>> {
        if revision == self.revision { Some(&self.keys) } else { self.past.get(&revision.into()) }
    }

    /// The memory that the request has added to the state before it.
    pub(crate) fn heap_bytes(&self, request: Option<&Request>) -> usize {
        let accesses = request.into_iter().flat_map(Request::accesses);
        let computed = accesses.filter(|one| one.change.is_relative()).filter_map(|one| self.keys.get(&one.key));
        let changes = request.map_or(1, |request| request.actions.len());
        let of_deleted = if self.deleted.len() > 0 { self.deleted.bytes_of_change() } else { 0 };
        changes * (self.keys.bytes_of_change() + of_deleted)
            + computed.map(|entry| entry.value.heap_bytes()).sum::<usize>()
    }

    pub(crate) fn describe_key(&self, key: &Word) -> String {
        self.keys.get(key).map_or("nil".to_owned(), Entry::describe)
    }

    /// Describes the keys that a request concerns. Those that contradict its answer come first.
    pub(crate) fn describe(&self, rules: &Rules, request: Option<&Request>) -> String {
        let older = request.and_then(|request| request.scans().find_map(|scan| scan.at));
        let older = older.and_then(|revision| Some((revision, self.keys_at(revision)?)));
        let keys = older.map_or(&self.keys, |(_, keys)| keys);

        let observed = || request.into_iter().flat_map(Request::observations);
        let held = keys.iter(None).map(|(key, _)| key).filter(|key| request.is_none_or(|one| one.concerns(key)));
        let named: std::collections::BTreeSet<&Word> = held.chain(observed().map(|(key, _)| key)).collect();
        let fitting: rustc_hash::FxHashSet<&Word> =
            observed().filter(|(key, seen)| rules.fits(keys.get(key), seen)).map(|(key, _)| key).collect();
        let (fitting, others): (Vec<&Word>, Vec<&Word>) = named.iter().partition(|key| fitting.contains(*key));

        let describe = |key: &Word| {
            let value = match (keys.get(key), self.deleted.get(key)) {
                (Some(entry), _) => entry.describe(),
                (None, Some(last)) => format!("nil (deleted after mod_revision {})", **last),
                (None, None) => "nil".to_owned(),
            };
            if key.is_nil() { value } else { format!("{} = {value}", **key) }
        };
        let mut parts: Vec<String> = others.into_iter().chain(fitting).take(DESCRIBED).map(describe).collect();
        parts.extend((named.len() > DESCRIBED).then(|| format!("and {} more", named.len() - DESCRIBED)));
        parts.extend(older.map(|(revision, _)| format!("as of revision {revision}")));
        parts.extend(rules.revisions.are_used().then(|| format!("the store at revision {}", self.revision)));
        parts.extend(self.compacted.map(|revision| format!("compacted to {revision}")));
        if parts.is_empty() { "no keys".to_owned() } else { parts.join(", ") }
    }
}
