//! An operation on a store, together with all that its answer showed.

use std::ops::Bound;

use super::{Tag, Word};
use crate::history::Value;

/// One atomic step: if all conditions hold, the actions happen.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Request {
    pub conditions: Vec<(Word, Seen)>,
    pub actions: Vec<Action>,
    /// The actions if a condition does not hold.
    pub otherwise: Vec<Action>,
    /// Whether the conditions held. `None` without an answer.
    pub applied: Option<bool>,
    /// The revision of the store afterwards.
    pub revision: Option<i64>,
    /// A revision that the store must have reached before.
    pub follows: i64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Action {
    Access(Access),
    Scan(Scan),
    Grant(Word),
    Revoke(Word),
    Compact(i64),
    /// The store said that it is compacted at least up to this revision.
    WasCompacted(i64),
    /// The store said that it has not reached this revision.
    WasBefore(i64),
    /// The answer contradicts its own request.
    Impossible,
}

/// A read or a write of one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Access {
    pub key: Word,
    pub before: Seen,
    pub change: Change,
    pub after: Seen,
    /// A write under a lease has no effect unless the lease exists.
    pub lease: Option<Word>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Change {
    None,
    Put(Word),
    Delete,
    Add(i64),
    Append(Box<str>),
}

/// What is known about a key. The default fits any.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Seen {
    pub exists: Option<bool>,
    pub value: Option<Word>,
    /// Indexed by [`Tag`].
    pub tags: [Option<Word>; Tag::ALL.len()],
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Scan {
    pub first: Option<Word>,
    pub last: Bound<Word>,
    pub prefix: Box<str>,
    pub limit: Option<usize>,
    /// An older revision to read.
    pub at: Option<i64>,
    pub found: Vec<(Word, Seen)>,
    /// The number of keys in the range, regardless of the limit.
    pub count: Option<usize>,
}

impl Request {
    /// The actions that may have happened.
    pub(crate) fn possible(&self) -> impl Iterator<Item = &Action> {
        let actions = if self.applied == Some(false) { &[][..] } else { &self.actions };
        let otherwise = if self.applied == Some(true) { &[][..] } else { &self.otherwise };
        actions.iter().chain(otherwise)
    }

    pub(crate) fn accesses(&self) -> impl Iterator<Item = &Access> {
        self.possible().filter_map(|action| if let Action::Access(access) = action { Some(access) } else { None })
    }

    pub(crate) fn scans(&self) -> impl Iterator<Item = &Scan> {
        self.possible().filter_map(|action| if let Action::Scan(scan) = action { Some(scan) } else { None })
    }

    /// All that the answer showed about keys.
    pub(crate) fn shown(&self) -> impl Iterator<Item = (&Word, &Seen)> {
        let accessed = self.accesses().flat_map(|one| [(&one.key, &one.before), (&one.key, &one.after)]);
        accessed.chain(self.scans().flat_map(|scan| &scan.found).map(|(key, seen)| (key, seen)))
    }

    /// The conditions, and all that the answer showed.
    pub(crate) fn observations(&self) -> impl Iterator<Item = (&Word, &Seen)> {
        self.conditions.iter().map(|(key, seen)| (key, seen)).chain(self.shown())
    }

    pub(crate) fn concerns(&self, key: &Word) -> bool {
        self.observations().any(|(other, _)| other == key) || self.scans().any(|scan| scan.covers(key))
    }

    pub(crate) fn may_change(&self) -> bool {
        self.possible().any(|action| match action {
            Action::Access(access) => access.change != Change::None,
            Action::Grant(_) | Action::Revoke(_) | Action::Compact(_) => true,
            Action::Scan(_) | Action::WasCompacted(_) | Action::WasBefore(_) | Action::Impossible => false,
        })
    }

    /// True if the answer proves that a key has changed.
    pub(crate) fn has_changed(&self) -> bool {
        let has_changed = |access: &Access| match access.change {
            Change::None => false,
            Change::Delete => access.before.exists == Some(true),
            _ => access.lease.is_none(),
        };
        self.applied.is_some() && self.accesses().any(has_changed)
    }
}

impl Access {
    pub(crate) fn new(key: Word, change: Change) -> Access {
        Access { key, before: Seen::default(), change, after: Seen::default(), lease: None }
    }
}

impl From<Access> for Action {
    fn from(access: Access) -> Action {
        Action::Access(access)
    }
}

impl Change {
    /// Writing nil deletes a key.
    pub(crate) fn to(value: &Value) -> Change {
        if *value == Value::Nil { Change::Delete } else { Change::Put(value.into()) }
    }

    /// True if the new value depends on the old one.
    pub(crate) fn is_relative(&self) -> bool {
        matches!(self, Change::Add(_) | Change::Append(_))
    }

    pub(crate) fn leaves_value(&self) -> bool {
        !matches!(self, Change::None | Change::Delete)
    }
}

impl Seen {
    pub(crate) fn existing(exists: bool) -> Seen {
        Seen { exists: Some(exists), ..Seen::default() }
    }

    pub(crate) fn holding(value: &Value) -> Seen {
        Seen { value: Some(value.into()), ..Seen::default() }
    }

    pub(crate) fn tag(&self, tag: Tag) -> Option<&Word> {
        self.tags[tag as usize].as_ref()
    }

    pub(crate) fn with(mut self, tag: Tag, word: Option<Word>) -> Seen {
        self.tags[tag as usize] = word;
        self
    }
}

impl Scan {
    pub(crate) fn covers(&self, key: &Word) -> bool {
        let has_prefix = self.prefix.is_empty() || matches!(&**key, Value::Text(key) if key.starts_with(&*self.prefix));
        let is_before_end = match &self.last {
            Bound::Included(last) => key <= last,
            Bound::Excluded(last) => key < last,
            Bound::Unbounded => true,
        };
        Some(key) >= self.first.as_ref() && is_before_end && has_prefix
    }
}
