//! **Acknowledged writes that the end of a history does not confirm.** A verdict says little about them: a write that
//! nobody reads may be lost unnoticed, and levels without real time let a read at the end go before any write.
//!
//! ```text
//!   append 1   append 2   read → [1]   append 3      3 is unread: no read of its key began after it
//!   append 1   append 2   read → [1]                 2 is lost: a read after all writes does not show it
//! ```
//!
//! *Cost:* one pass over the history, and a second one if writes may be lost.

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{EventPosition, Interner, Item, NEVER, Operation, OperationId, Outcome, Value, ValueId};
use crate::invariants::Invariant;
use crate::levels::Level;
use crate::model::set::elements;
use crate::model::{ModelKind, VersionedRegister};
use crate::transactions::Workload;
use crate::verdict::Verdict;
use crate::words::counted;

use super::{Answer, Consistency, Question, Subject};

/// The acknowledged writes that no read confirms. Each write of a transaction counts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unconfirmed {
    /// Beside a valid verdict: the number of writes after which no read of their key began.
    pub unread: usize,
    /// For lists, registers and grow-only sets: the number of writes that the final reads of their key do not show.
    /// Final reads began after the last acknowledgement of any write, or are marked `final?`.
    pub lost: usize,
    /// A description of the first lost write.
    first_lost: Option<String>,
}

impl Unconfirmed {
    /// Counts the unconfirmed writes of a history that has this answer.
    pub fn count(history: &History, question: &Question, answer: &Answer) -> Unconfirmed {
        let is_valid = *answer.verdict() == Verdict::Valid;
        // These levels hold only if nothing is lost.
        let is_strict =
            matches!(question.consistency, Consistency::Level(Level::Linearizable | Level::StrictSerializable));

        // Whether the workload has writes that a read could confirm, and whether reads show the written values.
        let (has_writes, shows_values) = match question.subject {
            Subject::Transactions(_) => (true, true),
            Subject::Objects(model) if model.is_register() => (true, VersionedRegister::new(history, None).is_none()),
            Subject::Objects(model) if model.kind() == ModelKind::Set => {
                (true, history.operations().all(|operation| matches!(operation.function(), "add" | "read")))
            }
            Subject::Objects(model) => {
                (matches!(model.kind(), ModelKind::Strings | ModelKind::MultiRegister | ModelKind::Counter), false)
            }
            Subject::Invariant(Invariant::Set | Invariant::SetFull | Invariant::Counter) => (true, false),
            _ => (false, false),
        };

        let mut found = Unconfirmed::default();
        if !has_writes || !history.has_real_time() {
            return found;
        }
        if is_valid {
            let split = VersionedRegister::new(history, None).and_then(|model| model.with_keys(history));
            found.unread = unread(split.as_ref().unwrap_or(history), question.subject);
        }
        if shows_values && !(is_valid && is_strict) && !matches!(answer.verdict(), Verdict::Unknown(_)) {
            found.add_lost(history, question);
        }
        found
    }

    /// One sentence for each kind that occurs.
    pub fn sentences(&self) -> Vec<String> {
        let writes = |count| counted(count, "acknowledged write");
        let lost = self.first_lost.as_ref().map(|first| {
            let lost = writes(self.lost);
            format!("{lost} lost, unless the final reads are stale: {first}, and the final reads do not show it")
        });
        let unread = (self.unread > 0).then(|| {
            let unread = writes(self.unread);
            format!("no read follows {unread}, so a loss would go unnoticed: read everything at the end of the test")
        });
        lost.into_iter().chain(unread).collect()
    }

    /// Counts the acknowledged writes that the final reads of their key do not show.
    fn add_lost(&mut self, history: &History, question: &Question) {
        let mut finals = final_reads(history, question);
        if finals.is_empty() {
            return;
        }

        let are_lists = has_elements(question.subject);
        let not_failed = || history.operations().filter(|operation| operation.outcome() != Outcome::Fail);
        if !are_lists {
            for operation in not_failed() {
                let end = if operation.outcome() == Outcome::Ok { operation.completed() } else { NEVER };
                for_each_access(operation, question.subject, |access| {
                    if let Some(read) = finals.get_mut(&access.key.to_value()).filter(|read| read.shows(&access)) {
                        read.written_by = read.written_by.max(Some(end));
                    }
                });
            }
        }

        for operation in not_failed().filter(|operation| operation.outcome() == Outcome::Ok) {
            for_each_access(operation, question.subject, |access| {
                let Some(read) = access.is_write.then(|| finals.get(&access.key.to_value())).flatten() else { return };
                // A register may hide a write behind the value that it shows, unless that value is older.
                let is_hidden = !are_lists && read.written_by >= Some(operation.invoked());
                if operation.completed() < read.invoked && !is_hidden && !read.shows(&access) {
                    self.lost += 1;
                    self.first_lost.get_or_insert_with(|| describe(operation, &access, question.subject));
                }
            });
        }
    }
}

/// True if a read shows all earlier writes, not only the last.
fn has_elements(subject: Subject) -> bool {
    subject == Subject::Transactions(Workload::ListAppend) || subject.model_kind() == Some(ModelKind::Set)
}

fn describe(operation: Operation<'_>, write: &Access<'_>, subject: Subject) -> String {
    let verb = match subject {
        Subject::Transactions(Workload::ListAppend) => "appended",
        Subject::Objects(model) if model.kind() == ModelKind::Set => "added",
        _ => "wrote",
    };
    let place = if write.key == Item::Nil { String::new() } else { format!(" to key {}", write.key) };
    format!("client {} {verb} {}{place} {}", operation.client(), write.value, operation.ended())
}

/// The acknowledged operations, the last one first.
fn backwards(history: &History) -> impl Iterator<Item = Operation<'_>> {
    let all = (0..history.len() as u32).rev().map(|row| history.operation(OperationId(row)));
    all.filter(|operation| operation.outcome() == Outcome::Ok)
}

/// Counts the acknowledged writes after which no read of their key began.
fn unread(history: &History, subject: Subject) -> usize {
    let mut last_reads: Vec<EventPosition> = Vec::new();
    let mut unread = 0;
    // Going backwards, all reads that began after a write are known when it is reached.
    let mut visit = |operation: Operation<'_>, key: ValueId, is_write: bool| {
        let key = key.0 as usize;
        if last_reads.len() <= key {
            last_reads.resize(key + 1, 0);
        }
        match is_write {
            true => unread += usize::from(last_reads[key] < operation.completed()),
            false => last_reads[key] = last_reads[key].max(operation.invoked()),
        }
    };

    let are_objects =
        !matches!(subject, Subject::Transactions(_)) && subject.model_kind() != Some(ModelKind::MultiRegister);
    let [read, write] = ["read", "write"].map(|name| history.id_of(&Value::text(name)).filter(|_| are_objects));
    // A write that returned `false` was refused, and does not count.
    let has_refusals = history.id_of(&Value::Bool(false)).is_some();
    let mut keys = Interner::default();
    for operation in backwards(history) {
        let function = Some(operation.function_id());
        let key = operation.key_id().unwrap_or(ValueId::NIL);
        // Most histories have only these two functions, and their values need not be looked at.
        if function == read || function == write && !has_refusals {
            visit(operation, key, function == write);
            continue;
        }
        for_each_access(operation, subject, |access| {
            visit(operation, if are_objects { key } else { keys.intern_item(access.key) }, access.is_write);
        });
    }
    unread
}

/// The final reads of one key.
#[derive(Default)]
struct FinalReads {
    /// The invocation of the last one.
    invoked: EventPosition,
    /// The elements or values that any of them shows.
    shown: FxHashSet<Value>,
    /// For registers: the event by which all writes of these values had taken effect.
    written_by: Option<EventPosition>,
}

impl FinalReads {
    fn shows(&self, write: &Access<'_>) -> bool {
        write.is_write && self.shown.contains(&write.value.to_value())
    }
}

/// Collects, by key, the reads that began after the last acknowledged write or are marked `final?`.
fn final_reads(history: &History, question: &Question) -> FxHashMap<Value, FinalReads> {
    let mut last_write = 0;
    for operation in backwards(history) {
        if operation.completed() > last_write {
            for_each_access(operation, question.subject, |access| {
                if access.is_write {
                    last_write = operation.completed();
                }
            });
        }
    }

    let are_lists = has_elements(question.subject);
    let mut finals: FxHashMap<Value, FinalReads> = FxHashMap::default();
    for operation in backwards(history).filter(|operation| operation.invoked() > last_write || operation.is_final()) {
        for_each_access(operation, question.subject, |access| {
            // If registers have an initial value, a read of nil counts as not recorded.
            let is_unrecorded = access.value == Item::Nil && question.initial.is_some() && !are_lists;
            if access.is_write || is_unrecorded {
                return;
            }

            let reads = finals.entry(access.key.to_value()).or_default();
            reads.invoked = reads.invoked.max(operation.invoked());
            match access.value {
                Item::List(items) if are_lists => reads.shown.extend(items.iter().map(Item::to_value)),
                value @ Item::Map(_) if are_lists => {
                    reads.shown.extend(elements(&value.to_value()).into_iter().flatten().cloned());
                }
                value => _ = reads.shown.insert(value.to_value()),
            }
        });
    }
    finals
}

/// A read or a write of one key.
struct Access<'a> {
    is_write: bool,
    /// Nil if the history has one object.
    key: Item<'a>,
    value: Item<'a>,
}

/// Visits the reads and writes of an operation. A `cas` is a read and a write.
fn for_each_access<'a>(operation: Operation<'a>, subject: Subject, mut visit: impl FnMut(Access<'a>)) {
    let item = |id| operation.history().item(id);
    let function = operation.function();
    if function == "txn" || subject.model_kind() == Some(ModelKind::MultiRegister) {
        // Without a result, the argument still shows the writes, but not what was read.
        let result = Some(item(operation.result_id())).filter(|result| matches!(result, Item::List(_)));
        let Item::List(steps) = result.unwrap_or_else(|| item(operation.argument_id())) else { return };
        for step in steps {
            let Item::List(parts) = step else { continue };
            let mut parts = parts.iter();
            let (Some(Item::Text(word)), Some(key)) = (parts.next(), parts.next()) else { continue };
            let is_write = !matches!(word, "r" | "read");
            if is_write || result.is_some() {
                visit(Access { is_write, key, value: parts.next().unwrap_or(Item::Nil) });
            }
        }
        return;
    }

    let key = operation.key_id().map_or(Item::Nil, item);
    let argument = item(operation.argument_id());
    let result = item(operation.result_id());
    match function {
        "read" | "get" | "contains" => visit(Access { is_write: false, key, value: result }),
        // A change that was refused.
        _ if argument != result && matches!(result, Item::Bool(false) | Item::Text("no-key")) => {}
        "cas" => {
            let Some((expected, new)) = argument.as_pair() else { return };
            visit(Access { is_write: false, key, value: expected });
            visit(Access { is_write: true, key, value: new });
        }
        _ => visit(Access { is_write: true, key, value: argument }),
    }
}
