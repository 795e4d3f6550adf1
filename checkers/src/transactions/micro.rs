//! The micro-operations of all transactions, as columns of integers.
//!
//! ```text
//!   row:      0                 1
//!   first:    0                 2            3
//!   kind:     append  read      append
//!   key:      0       1         0             an index among the keys, in the order of their first use
//!   value:    4       0         5             the id of an element; for a list that was read, an index in `lists`
//!   previous: -       -         -             the previous micro-operation of the same transaction on the same key
//! ```
//!
//! A transaction that did not complete contributes only its writes, because the results of its reads are unknown.

use std::sync::OnceLock;

use crate::History;
use crate::history::{Interner, Item, List, Operation, OperationId, Outcome, Value, ValueId};

use super::neighbours::{ByVersion, pair};
use super::writes::Writes;
use super::{NONE, TransactionMismatch, Workload};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Read,
    Write,
}

pub(super) struct MicroOperations<'h> {
    first: Vec<u32>,
    pub kind: Vec<Kind>,
    pub key: Vec<u32>,
    pub value: Vec<u32>,
    /// [`NONE`] for the first micro-operation on its key.
    pub previous: Vec<u32>,
    /// The lists that were read, as the history stores them.
    pub lists: Vec<List<'h>>,
    /// Element 0 is the initial value of registers.
    pub elements: Interner,
    /// The initial value if it is not nil, and the element that then represents nil.
    initial: Option<(Value, u32)>,
    keys: Interner,
    /// For a read: the write of the value, or of the last element of the list. For a write: itself. [`NONE`] if nobody
    /// wrote it.
    pub source: Vec<u32>,
    writes: Writes,
    /// For values that were written to a register more than once: all writes that did not fail.
    repeated: ByVersion<Vec<u32>>,
    /// For each micro-operation: true if it is the last write of its transaction to its key.
    is_final: Vec<bool>,
    /// For each key of a list: its first longest read, or [`NONE`]. Only explanations need it.
    longest_reads: OnceLock<Vec<u32>>,
}

impl<'h> MicroOperations<'h> {
    /// Approximate memory in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let columns = 4 * size_of::<u32>() + size_of::<Kind>() + size_of::<bool>();
        self.kind.capacity() * columns
            + self.lists.capacity() * size_of::<List<'h>>()
            + self.writes.bytes()
            + self.elements.bytes()
    }

    /// Translates a history to columns. `initial` is the initial value of all registers.
    pub(crate) fn read(
        history: &'h History,
        workload: Workload,
        initial: Option<&Value>,
    ) -> Result<Self, TransactionMismatch> {
        let initial = initial.filter(|initial| **initial != Value::Nil);
        // If nothing writes nil, no register ever holds it.
        let has_nil = initial.is_none() || history.operations().any(|operation| writes_nil(history, operation));

        let mut all = MicroOperations::with_capacity(history.len(), initial);
        let mut last_on_key = Vec::new();
        // The id of the last function that was accepted as a transaction, which saves comparing names.
        let mut txn_function = None;
        for operation in history.operations() {
            all.first.push(all.kind.len() as u32);
            if txn_function != Some(operation.function_id()) {
                let is_single = workload == Workload::RwRegister && matches!(operation.function(), "read" | "write");
                if is_single {
                    all.single(history, operation, has_nil, &mut last_on_key)?;
                    continue;
                }
                if !matches!(operation.function(), "txn" | "") {
                    let function = operation.function().to_owned();
                    return Err(TransactionMismatch::OtherFunction { index: operation.index(), function });
                }
                txn_function = Some(operation.function_id());
            }
            all.transaction(history, operation, workload, has_nil, &mut last_on_key)?;
        }

        all.first.push(all.kind.len() as u32);
        all.source = all.sources(workload);
        Ok(all)
    }

    /// Reserves memory for `rows` transactions. `initial` is the initial value of registers, if it is not nil.
    fn with_capacity(rows: usize, initial: Option<&Value>) -> Self {
        let mut all = MicroOperations {
            first: Vec::with_capacity(rows + 1),
            kind: Vec::with_capacity(3 * rows),
            key: Vec::with_capacity(3 * rows),
            value: Vec::with_capacity(3 * rows),
            previous: Vec::with_capacity(3 * rows),
            lists: Vec::new(),
            elements: Interner::default(),
            initial: None,
            keys: Interner::default(),
            source: Vec::new(),
            writes: Writes::default(),
            repeated: ByVersion::default(),
            is_final: Vec::with_capacity(3 * rows),
            longest_reads: OnceLock::new(),
        };
        // No value of a history is such a list, so it can represent nil among the elements.
        let nil = || Value::List(vec![Value::Nil; 3].into());
        all.initial = initial.map(|initial| (initial.clone(), all.elements.intern(nil()).0));
        all
    }

    /// Adds the micro-operations of a transaction.
    fn transaction(
        &mut self,
        history: &'h History,
        operation: Operation<'_>,
        workload: Workload,
        has_nil: bool,
        last_on_key: &mut Vec<u32>,
    ) -> Result<(), TransactionMismatch> {
        // Without a result, the invocation still shows the writes.
        let has_result = operation.outcome() == Outcome::Ok && operation.result_id() != ValueId::NIL;
        let value = if has_result { operation.result_id() } else { operation.argument_id() };
        let items = match history.item(value) {
            Item::List(items) => items,
            Item::Nil => return Ok(()),
            other => return Err(malformed(operation, other, "a list of micro-operations")),
        };

        for item in items {
            let Some((word, key, value)) = parts(item) else { return Err(malformed(operation, item, EXPECTED)) };
            match (word, workload, value) {
                ("r", _, _) if !has_result => {}
                // No register ever held nil, so the result of this read was not recorded.
                ("r", Workload::RwRegister, None | Some(Item::Nil)) if !has_nil => {}
                ("r", Workload::RwRegister, _) => {
                    let id = self.number_of(value.unwrap_or(Item::Nil));
                    self.push(Kind::Read, key, id, last_on_key);
                }
                ("r", Workload::ListAppend, _) => {
                    let Some(list) = list_read(value) else {
                        return Err(malformed(operation, item, "a list of appended values, or nil"));
                    };
                    let at = self.lists.len() as u32;
                    self.lists.push(list);
                    self.push(Kind::Read, key, at, last_on_key);
                }
                ("append", Workload::ListAppend, Some(value)) | ("w", Workload::RwRegister, Some(value)) => {
                    let id = self.number_of(value);
                    let at = self.push(Kind::Write, key, id, last_on_key);
                    self.note_write(history, workload, at)?;
                }
                _ => return Err(malformed(operation, item, EXPECTED)),
            }
        }
        Ok(())
    }

    /// Looks up the write behind each read, once for all analyses.
    fn sources(&self, workload: Workload) -> Vec<u32> {
        let source = |at: usize| match (self.kind[at], workload) {
            (Kind::Write, _) => Some(at as u32),
            (Kind::Read, Workload::RwRegister) => self.writer(self.key[at], self.value[at]),
            (Kind::Read, Workload::ListAppend) => {
                let last = self.elements.find_item(self.lists[self.value[at] as usize].last()?)?;
                self.writer(self.key[at], last.0)
            }
        };
        (0..self.kind.len()).map(|at| source(at).unwrap_or(NONE)).collect()
    }

    /// Adds a plain read or write, which is a transaction by itself.
    fn single(
        &mut self,
        history: &History,
        operation: Operation<'_>,
        has_nil: bool,
        last_on_key: &mut Vec<u32>,
    ) -> Result<(), TransactionMismatch> {
        let key = operation.key_id().map_or(Item::Nil, |key| history.item(key));
        if operation.function() == "write" {
            let id = self.number_of(history.item(operation.argument_id()));
            let at = self.push(Kind::Write, key, id, last_on_key);
            return self.note_write(history, Workload::RwRegister, at);
        }
        if operation.outcome() == Outcome::Ok && (has_nil || operation.result_id() != ValueId::NIL) {
            let id = self.number_of(history.item(operation.result_id()));
            self.push(Kind::Read, key, id, last_on_key);
        }
        Ok(())
    }

    #[inline(always)]
    fn number_of(&mut self, value: Item<'_>) -> u32 {
        match &self.initial {
            Some((_, nil)) if value == Item::Nil => *nil,
            Some((initial, _)) if value.to_value() == *initial => 0,
            _ => self.elements.intern_item(value).0,
        }
    }

    /// Returns the value of an element.
    pub(crate) fn element(&self, number: u32) -> &Value {
        match &self.initial {
            Some((initial, _)) if number == 0 => initial,
            Some((_, nil)) if number == *nil => &Value::Nil,
            _ => self.elements.get(ValueId(number)),
        }
    }

    #[inline(always)]
    fn push(&mut self, kind: Kind, key: Item<'_>, value: u32, last_on_key: &mut Vec<u32>) -> u32 {
        let key = self.keys.intern_item(key).0;
        if key as usize >= last_on_key.len() {
            last_on_key.resize(key as usize + 1, NONE);
        }
        let at = self.kind.len() as u32;
        let last = std::mem::replace(&mut last_on_key[key as usize], at);
        let begun = self.first.last().copied().unwrap_or(0);
        self.previous.push(if last != NONE && last >= begun { last } else { NONE });
        self.kind.push(kind);
        self.key.push(key);
        self.value.push(value);
        self.is_final.push(kind == Kind::Write);
        at
    }

    /// Records a write by key and value, and marks an earlier write of its transaction to the same key as not final.
    #[inline]
    fn note_write(&mut self, history: &History, workload: Workload, at: u32) -> Result<(), TransactionMismatch> {
        let mut earlier = self.previous[at as usize];
        while earlier != NONE {
            if self.kind[earlier as usize] == Kind::Write {
                self.is_final[earlier as usize] = false;
                break;
            }
            earlier = self.previous[earlier as usize];
        }
        let other = *self.writes.get_or_insert(self.key[at as usize], self.value[at as usize], at);
        if other == at { Ok(()) } else { self.note_repeated(history, workload, other, at) }
    }

    /// Records a write of the same value to the same key as an `other` one.
    #[cold]
    fn note_repeated(
        &mut self,
        history: &History,
        workload: Workload,
        other: u32,
        at: u32,
    ) -> Result<(), TransactionMismatch> {
        let (key, element) = (self.key[at as usize], self.value[at as usize]);
        let operation = |at| history.operation(OperationId(self.row_of(at)));
        let (first, second) = (operation(other), operation(at));
        match (first.outcome(), second.outcome()) {
            (_, Outcome::Fail) => {}
            // A failed write may have been retried.
            (Outcome::Fail, _) => *self.writes.get_or_insert(key, element, at) = at,
            _ if workload == Workload::RwRegister => {
                self.repeated.entry(pair(key, element)).or_insert_with(|| vec![other]).push(at);
            }
            _ => {
                return Err(TransactionMismatch::Repeated {
                    key: self.key_value(key).clone(),
                    value: self.element(element).clone(),
                    first: first.index(),
                    second: second.index(),
                });
            }
        }
        Ok(())
    }

    /// The micro-operations of a transaction.
    pub(crate) fn of(&self, row: u32) -> std::ops::Range<usize> {
        self.first[row as usize] as usize..self.first[row as usize + 1] as usize
    }

    /// Returns the transaction of a micro-operation.
    pub(crate) fn row_of(&self, at: u32) -> u32 {
        self.first.partition_point(|&first| first <= at) as u32 - 1
    }

    /// The number of transactions.
    pub(crate) fn rows(&self) -> u32 {
        self.first.len() as u32 - 1
    }

    /// Upper bound of the key ids, exclusive.
    pub(crate) fn key_bound(&self) -> usize {
        self.keys.len()
    }

    pub(crate) fn key_value(&self, key: u32) -> &Value {
        self.keys.get(ValueId(key))
    }

    /// Returns a micro-operation that writes this element to this key.
    pub(crate) fn writer(&self, key: u32, element: u32) -> Option<u32> {
        self.writes.get(key, element)
    }

    /// Returns all writes of this element to this key that did not fail, if there are several.
    pub(crate) fn writers_of_repeated(&self, key: u32, element: u32) -> Option<&[u32]> {
        self.repeated.get(&pair(key, element)).map(Vec::as_slice)
    }

    /// True if several transactions may have written this element to this key.
    pub(crate) fn is_repeated(&self, key: u32, element: u32) -> bool {
        !self.repeated.is_empty() && self.repeated.contains_key(&pair(key, element))
    }

    /// True if any value was written to a key more than once.
    pub(crate) fn repeats(&self) -> bool {
        !self.repeated.is_empty()
    }

    /// Returns the first of the longest reads of a list.
    pub(crate) fn longest_read(&self, key: u32) -> Option<usize> {
        let longest_reads = self.longest_reads.get_or_init(|| {
            let length = |at: u32| self.lists[self.value[at as usize] as usize].len();
            let mut longest = vec![NONE; self.key_bound()];
            for at in (0..self.kind.len() as u32).filter(|&at| self.kind[at as usize] == Kind::Read) {
                let known = &mut longest[self.key[at as usize] as usize];
                if *known == NONE || length(at) > length(*known) {
                    *known = at;
                }
            }
            longest
        });
        Some(longest_reads[key as usize]).filter(|at| *at != NONE).map(|at| at as usize)
    }

    /// True if the transaction does not write to this key again.
    pub(crate) fn is_final(&self, at: u32) -> bool {
        self.is_final[at as usize]
    }
}

/// True if a transaction, or a plain write, writes nil to a register.
fn writes_nil(history: &History, operation: Operation<'_>) -> bool {
    let is_nil = |part| matches!(parts(part), Some(("w", _, None | Some(Item::Nil))));
    match history.item(operation.argument_id()) {
        _ if operation.outcome() == Outcome::Fail => false,
        Item::List(items) => items.iter().any(is_nil),
        argument => operation.function() == "write" && argument == Item::Nil,
    }
}

/// The number of reads that are left out because they returned nil, which no register held.
pub(crate) fn unrecorded_reads(history: &History, initial: Option<&Value>) -> usize {
    if initial.is_none_or(|initial| *initial == Value::Nil) || history.operations().any(|one| writes_nil(history, one))
    {
        return 0;
    }

    let is_nil_read = |part: &Item<'_>| matches!(parts(*part), Some(("r", _, None | Some(Item::Nil))));
    let nil_reads = |operation: Operation<'_>| match (operation.function(), history.item(operation.result_id())) {
        ("read", result) => usize::from(result == Item::Nil),
        (_, Item::List(steps)) => steps.iter().filter(is_nil_read).count(),
        _ => 0,
    };
    history.operations().filter(|operation| operation.outcome() == Outcome::Ok).map(nil_reads).sum()
}

/// Returns the function, the key and the value of a micro-operation; no value for `["r", key]`.
#[inline(always)]
fn parts(item: Item<'_>) -> Option<(&str, Item<'_>, Option<Item<'_>>)> {
    let Item::List(parts) = item else { return None };
    let mut items = parts.iter();
    match (parts.len(), items.next(), items.next()) {
        (2 | 3, Some(Item::Text(word)), Some(key)) => Some((word, key, items.next())),
        _ => None,
    }
}

/// Returns the list that a read returned, in which nil counts as empty. `None` for any other value.
#[inline(always)]
fn list_read(value: Option<Item<'_>>) -> Option<List<'_>> {
    match value {
        None | Some(Item::Nil) => Some(List::default()),
        Some(Item::List(list)) => Some(list),
        Some(_) => None,
    }
}

#[cold]
fn malformed(operation: Operation<'_>, found: Item<'_>, expected: &'static str) -> TransactionMismatch {
    let found = found.to_string().chars().take(80).collect();
    TransactionMismatch::Malformed { index: operation.index(), found, expected }
}

const EXPECTED: &str = "micro-operations of one kind: [\"append\", key, value] and [\"r\", key, list], or [\"w\", key, value] and [\"r\", key, value]";
