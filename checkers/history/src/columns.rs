//! Write access to the columns of a history. Readers need it for rules that apply once all events are known.

use std::collections::BTreeMap;

use super::{History, Interner, OperationId, Outcome, ValueId};

/// Marks a missing key. No value has this id.
pub const NO_KEY: ValueId = ValueId(u32::MAX);

/// The columns that a reader may rewrite, with one row for each operation.
pub struct ColumnsMut<'a> {
    /// The logical clients.
    pub process: &'a mut [u32],
    /// The functions, which cannot be changed.
    pub function: &'a [ValueId],
    /// [`NO_KEY`] if the operation names no key.
    pub key: &'a mut [ValueId],
    /// The values of invocations.
    pub argument: &'a mut [ValueId],
    /// The values of completions.
    pub result: &'a mut [ValueId],
    /// The outcomes. That of an operation without a completion must stay unknown.
    pub outcome: &'a mut [Outcome],
    /// The values that the ids refer to.
    pub values: &'a mut Interner,
    /// Names of clients, by process number.
    pub names: &'a mut BTreeMap<u32, Box<str>>,
    /// See [`History::notes`].
    pub notes: &'a mut Vec<String>,
    /// See [`History::has_commit_order`].
    pub has_commit_order: &'a mut bool,
}

/// A condition or a result of the source that a check may not judge.
#[derive(Clone, Debug)]
pub struct Unjudged {
    /// Names the part.
    pub reason: String,
    /// True if the history lacks it. Otherwise, only some models use it.
    pub is_dropped: bool,
}

#[doc(hidden)]
impl History {
    #[inline]
    pub fn columns_mut(&mut self) -> ColumnsMut<'_> {
        let History {
            process, function, key, argument, result, outcome, values, names, notes, has_commit_order, ..
        } = self;
        ColumnsMut { process, function, key, argument, result, outcome, values, names, notes, has_commit_order }
    }

    /// The part of the source that rules out a pass.
    pub fn unjudged(&self) -> Option<&Unjudged> {
        self.unjudged.as_ref()
    }

    pub fn set_unjudged(&mut self, unjudged: Option<Unjudged>) {
        self.unjudged = unjudged;
    }

    /// Names two calls of one client that have no order. The processes are then only parts of its session.
    pub fn overlap(&self) -> Option<&str> {
        self.overlap.as_deref()
    }

    pub fn set_overlap(&mut self, overlap: Option<String>) {
        self.overlap = overlap;
    }

    /// True if an answer nil is a value, and never one that was not recorded.
    pub fn has_all_answers(&self) -> bool {
        self.has_all_answers
    }

    pub fn set_has_all_answers(&mut self, has_all_answers: bool) {
        self.has_all_answers = has_all_answers;
    }

    /// The value that a missing key reads as, if the user has declared it.
    pub fn missing(&self) -> Option<&crate::Value> {
        self.missing.as_ref()
    }

    pub fn set_missing(&mut self, missing: Option<crate::Value>) {
        self.missing = missing;
    }

    /// The errors of operations. They are sorted by operation only after [`History::sort_errors`].
    pub fn errors(&self) -> &[(OperationId, ValueId)] {
        &self.errors
    }

    /// Sorts the errors, so that [`Operation::error`](super::Operation::error) finds them.
    pub fn sort_errors(&mut self) {
        self.errors.sort_unstable_by_key(|(id, _)| *id);
    }

    /// If two operations have the same index, numbers all by the position of their invocation and returns true.
    pub fn renumber_duplicates(&mut self) -> bool {
        let has_duplicates = super::write::has_duplicates(&self.index);
        if has_duplicates {
            self.index = self.invoked.iter().map(|position| self.number_of(*position)).collect();
        }
        has_duplicates
    }
}
