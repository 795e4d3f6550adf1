//! The names that a store gives to the content of a key.
//!
//! A write that timed out, or whose answer has no tag, got one all the same. Its candidates are the tags that any
//! answer shows with its value. Later steps narrow them down.

use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use super::{Action, Change, Request, Word, written_once};
use crate::history::Value;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Tag {
    /// Any value. It changes when the value does.
    Etag,
    /// A number that grows when the value changes.
    Version,
    /// The revision of the last change.
    Revision,
}

impl Tag {
    pub(crate) const ALL: [Tag; 3] = [Tag::Etag, Tag::Version, Tag::Revision];

    /// The field of an answer.
    pub(crate) fn name(self) -> &'static str {
        ["etag", "version", "mod_revision"][self as usize]
    }

    /// The field of a condition.
    pub(crate) fn condition(self) -> &'static str {
        ["if_etag", "if_version", "if_revision"][self as usize]
    }

    pub(super) fn may_follow(self, old: &Word, new: &Word, is_same_value: bool) -> bool {
        if old.is_nil() || new.is_nil() {
            true
        } else if old == new {
            is_same_value
        } else {
            self == Tag::Etag || old < new
        }
    }
}

/// The tags that a key may have. Nil stands for one that no answer shows.
pub(super) type Candidates = Arc<[Word]>;

/// A request by its position, and the reason why it cannot be judged.
type Refusal = (usize, String);

#[derive(Clone, Debug, Default)]
pub(crate) struct Tags {
    used: Vec<Tag>,
    /// By key and value.
    shown: FxHashMap<(Tag, Word, Word), Vec<Word>>,
    /// By key: the tags that occur without their value.
    loose: FxHashMap<(Tag, Word), Vec<Word>>,
    written_once: FxHashSet<(Word, Word)>,
    /// The keys that may have several candidates, so that even a read changes the state.
    ambiguous: FxHashSet<Word>,
    /// Some stores begin with version 0. In the others, 0 means that a key does not exist.
    pub(super) begin_at_zero: bool,
}

impl Tags {
    pub(super) fn new(requests: &mut [Request]) -> Result<Tags, Refusal> {
        let is_used = |tag: &Tag| requests.iter().flat_map(Request::observations).any(|one| one.1.tag(*tag).is_some());
        let mut tags = Tags { used: Tag::ALL.into_iter().filter(is_used).collect(), ..Tags::default() };
        if tags.used.is_empty() {
            return Ok(tags);
        }
        if tags.is_used(Tag::Revision) {
            requests.iter_mut().for_each(stamp);
        }

        tags.written_once = written_once(requests);
        for tag in tags.used.clone() {
            let known = tags.collect_shown(tag, requests);
            tags.collect_loose(tag, requests, known)?;
            if tag == Tag::Version {
                tags.collect_repeatable(requests);
            }
            tags.find_ambiguous(tag, requests);
        }
        Ok(tags)
    }

    pub(crate) fn is_used(&self, tag: Tag) -> bool {
        self.used.contains(&tag)
    }

    pub(super) fn may_narrow(&self, request: &Request) -> bool {
        let mut tagged = request.observations().filter(|(_, seen)| seen.tags.iter().any(Option::is_some));
        tagged.any(|(key, _)| self.ambiguous.contains(key))
    }

    /// The tags that a write of this value may have got.
    pub(crate) fn candidates(&self, tag: Tag, key: &Word, value: &Word) -> Vec<Word> {
        let mut found = self.shown.get(&(tag, key.clone(), value.clone())).cloned().unwrap_or_default();
        if found.is_empty() || !self.written_once.contains(&(key.clone(), value.clone())) {
            found.extend(self.loose.get(&(tag, key.clone())).into_iter().flatten().cloned());
            found.push(Value::Nil.into());
        }
        found
    }

    /// Returns the keys and tags whose origin is known.
    fn collect_shown<'a>(&mut self, tag: Tag, requests: &'a [Request]) -> FxHashSet<(&'a Word, &'a Word)> {
        let mut known = FxHashSet::default();
        let mut listed = FxHashSet::default();
        for request in requests {
            let written = request.accesses().filter(|one| one.change.leaves_value());
            for (key, word) in written.filter_map(|one| Some((&one.key, one.after.tag(tag)?))) {
                self.begin_at_zero |= word.number() == Some(0);
                known.insert((key, word));
            }

            // An etag may be a hash, which another write of the same value gets again.
            let hashed = request.accesses().filter_map(|one| match &one.change {
                Change::Put(value) if tag == Tag::Etag => Some((&one.key, value, one.after.tag(tag)?)),
                _ => None,
            });
            let shown = request.shown().filter_map(|(key, seen)| Some((key, seen.value.as_ref()?, seen.tag(tag)?)));
            for (key, value, word) in shown.chain(hashed) {
                self.begin_at_zero |= word.number() == Some(0) && !super::notation::is_zero(value);
                known.insert((key, word));
                if listed.insert((key, value, word)) {
                    self.shown.entry((tag, key.clone(), value.clone())).or_default().push(word.clone());
                }
            }
        }
        known
    }

    fn collect_loose<'a>(
        &mut self,
        tag: Tag,
        requests: &'a [Request],
        mut known: FxHashSet<(&'a Word, &'a Word)>,
    ) -> Result<(), Refusal> {
        let untagged = keys_written_without(tag, requests);

        for (row, request) in requests.iter().enumerate() {
            // A condition that failed does not show that its tag ever existed.
            let refused = if request.applied == Some(false) { request.conditions.len() } else { 0 };
            for (key, seen) in request.observations().skip(refused) {
                let Some(word) = seen.tag(tag) else { continue };
                let means_missing = word.number() == Some(0) && !self.begin_at_zero;
                if means_missing || !known.insert((key, word)) {
                    continue;
                }

                // Any write could have had it, so the condition would test nothing.
                if untagged.contains(key) {
                    return Err((row, unknown_origin(tag, word)));
                }
                self.loose.entry((tag, key.clone())).or_default().push(word.clone());
            }
        }
        Ok(())
    }

    /// A delete restarts the versions of its key, so a condition may name another write than the one that showed its version.
    fn collect_repeatable(&mut self, requests: &[Request]) {
        let deletes = requests.iter().flat_map(Request::accesses).filter(|one| one.change == Change::Delete);
        let deleted: FxHashSet<&Word> = deletes.map(|one| &one.key).collect();

        let held = requests.iter().filter(|request| request.applied != Some(false));
        for (key, seen) in held.flat_map(|request| &request.conditions).filter(|(key, _)| deleted.contains(key)) {
            if let Some(version) = seen.tag(Tag::Version)
                && (version.number() != Some(0) || self.begin_at_zero)
            {
                let loose = self.loose.entry((Tag::Version, key.clone())).or_default();
                if !loose.contains(version) {
                    loose.push(version.clone());
                }
            }
        }
    }

    fn find_ambiguous(&mut self, tag: Tag, requests: &[Request]) {
        for access in requests.iter().flat_map(Request::accesses).filter(|one| one.after.tag(tag).is_none()) {
            let is_ambiguous = match &access.change {
                _ if self.ambiguous.contains(&access.key) => continue,
                Change::Put(value) => self.candidates(tag, &access.key, value).len() > 1,
                change => change.is_relative(),
            };
            if is_ambiguous {
                self.ambiguous.insert(access.key.clone());
            }
        }
    }
}

/// The keys of writes whose answers lack the tag.
fn keys_written_without(tag: Tag, requests: &[Request]) -> FxHashSet<&Word> {
    let answered = requests.iter().filter(|request| request.applied.is_some()).flat_map(Request::accesses);
    answered.filter(|one| one.change.leaves_value() && one.after.tag(tag).is_none()).map(|one| &one.key).collect()
}

fn unknown_origin(tag: Tag, word: &Value) -> String {
    let name = tag.name();
    format!("no answer shows which value has the {name} {word}: record the `{name}` that writes or reads return")
}

/// The revision of a write is that of its keys.
fn stamp(request: &mut Request) {
    let Some(revision) = request.revision.map(Word::from) else { return };
    for action in &mut request.actions {
        if let Action::Access(access) = action
            && access.change.leaves_value()
            && *access.after.tags[Tag::Revision as usize].get_or_insert(revision.clone()) != revision
        {
            *action = Action::Impossible;
        }
    }
}
