//! The table of the built-in models. `check --model`, detection, listings and pages all read it.
//!
//! A new model is a file that implements [`Model`](super::Model), a variant of [`ModelName`], and a row.

use crate::linearizability::{
    check_any_store, check_containers, check_keys_with, check_multi_register, check_registers, check_strings,
};
use crate::states::{machine, register_machine, store_machine};

use super::fit::{Fit, mutex_or_fenced, set_or_counter};
use super::row::Row;
use super::store::{FUNCTIONS, Store};
use super::{
    Counter, Etcd, FifoQueue, Initial, ModelKind, ModelName, NumberedSet, OwnedMutex, PriorityQueue, Semaphore, Set,
    Stack, StringKv, UnorderedQueue,
};

const _: () = {
    let mut at = 0;
    while at < MODELS.len() {
        assert!(MODELS[at].model as usize == at, "the rows are in the order of `ModelName`");
        at += 1;
    }
};

/// Detection takes the first row that fits, so simpler models come first.
pub(super) static MODELS: &[Row] = &[
    Row {
        model: ModelName::Register,
        name: "register",
        summary: "one register: read, write",
        functions: &["read", "write"],
        kind: ModelKind::Register,
        initial: Initial::Any,
        fit: Fit::WithoutKeys,
        check: |history, initial, budget| check_registers(history, ModelName::Register, initial, budget),
        states: Some(register_machine),
    },
    Row {
        model: ModelName::CasRegister,
        name: "cas-register",
        summary: "one register: read, write, cas [expected new]",
        functions: &["read", "write", "cas"],
        kind: ModelKind::Register,
        initial: Initial::Any,
        fit: Fit::WithoutKeys,
        check: |history, initial, budget| check_registers(history, ModelName::CasRegister, initial, budget),
        states: Some(register_machine),
    },
    Row {
        model: ModelName::Kv,
        name: "kv",
        summary: "a register for each key: read, write, cas",
        functions: &["read", "write", "cas"],
        kind: ModelKind::Register,
        initial: Initial::Any,
        fit: Fit::WithKeys,
        check: |history, initial, budget| check_registers(history, ModelName::Kv, initial, budget),
        states: Some(register_machine),
    },
    Row {
        model: ModelName::StringKv,
        name: "string-kv",
        summary: "a string for each key, empty at first: get, put, append",
        functions: &["get", "put", "append"],
        kind: ModelKind::Strings,
        initial: Initial::Fixed,
        fit: Fit::Always,
        check: |history, _, budget| check_strings(history, budget),
        states: Some(|_, _| machine(StringKv)),
    },
    Row {
        model: ModelName::MultiRegister,
        name: "multi-register",
        summary: "several registers in one object: txn [[read x 1] [write y 2]]",
        functions: &["txn", "read", "write"],
        kind: ModelKind::MultiRegister,
        initial: Initial::Any,
        fit: Fit::WithoutKeys,
        check: check_multi_register,
        states: None,
    },
    Row {
        model: ModelName::Mutex,
        name: "mutex",
        summary: "a lock: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::Mutex,
        initial: Initial::Fixed,
        fit: Fit::ByResults(mutex_or_fenced),
        check: |history, initial, budget| check_registers(history, ModelName::Mutex, initial, budget),
        states: None,
    },
    Row {
        model: ModelName::OwnerMutex,
        name: "owner-mutex",
        summary: "a lock that only its holder releases: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_keys_with(history, &OwnedMutex::OWNER, budget),
        states: None,
    },
    Row {
        model: ModelName::ReentrantMutex,
        name: "reentrant-mutex",
        summary: "a lock that its holder may acquire again: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_keys_with(history, &OwnedMutex::REENTRANT, budget),
        states: None,
    },
    Row {
        model: ModelName::FencedMutex,
        name: "fenced-mutex",
        summary: "a lock that only its holder releases, with increasing tokens: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_keys_with(history, &OwnedMutex::FENCED, budget),
        states: None,
    },
    Row {
        model: ModelName::ReentrantFencedMutex,
        name: "reentrant-fenced-mutex",
        summary: "a reentrant lock, one token for each hold: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_keys_with(history, &OwnedMutex::REENTRANT_FENCED, budget),
        states: None,
    },
    Row {
        model: ModelName::Semaphore,
        name: "semaphore",
        summary: "a semaphore with --initial permits, 1 by default: acquire n, release n (nil: one)",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Number,
        fit: Fit::Never,
        check: |history, initial, budget| check_keys_with(history, &Semaphore::new(initial), budget),
        states: None,
    },
    Row {
        model: ModelName::FifoQueue,
        name: "fifo-queue",
        summary: "a FIFO queue: enqueue, dequeue (nil: it was empty)",
        functions: &["enqueue", "dequeue"],
        kind: ModelKind::Queue,
        initial: Initial::Fixed,
        fit: Fit::Always,
        check: |history, _, budget| check_containers(history, ModelName::FifoQueue, &FifoQueue, budget),
        states: Some(|_, _| machine(FifoQueue)),
    },
    Row {
        model: ModelName::UnorderedQueue,
        name: "unordered-queue",
        summary: "a queue without order: enqueue, dequeue (nil: it was empty)",
        functions: &["enqueue", "dequeue"],
        kind: ModelKind::Queue,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_containers(history, ModelName::UnorderedQueue, &UnorderedQueue, budget),
        states: Some(|_, _| machine(UnorderedQueue)),
    },
    Row {
        model: ModelName::Stack,
        name: "stack",
        summary: "a stack: push, pop (nil: it was empty)",
        functions: &["push", "pop"],
        kind: ModelKind::Stack,
        initial: Initial::Fixed,
        fit: Fit::Always,
        check: |history, _, budget| check_containers(history, ModelName::Stack, &Stack, budget),
        states: Some(|_, _| machine(Stack)),
    },
    Row {
        model: ModelName::PriorityQueue,
        name: "priority-queue",
        summary: "a priority queue of numbers: insert, delete-min, delete-max (nil: it was empty)",
        functions: &["insert", "delete-min", "delete-max"],
        kind: ModelKind::Queue,
        initial: Initial::Fixed,
        fit: Fit::Always,
        check: |history, _, budget| check_containers(history, ModelName::PriorityQueue, &PriorityQueue, budget),
        states: Some(|_, _| machine(PriorityQueue)),
    },
    Row {
        model: ModelName::Set,
        name: "set",
        summary: "a set: add, remove, contains (true or false), read (all elements)",
        functions: &["add", "remove", "contains", "read"],
        kind: ModelKind::Set,
        initial: Initial::Fixed,
        fit: Fit::ByResults(set_or_counter),
        check: |history, _, budget| check_containers(history, ModelName::Set, &NumberedSet::new(history), budget),
        states: Some(|_, _| machine(Set)),
    },
    Row {
        model: ModelName::Counter,
        name: "counter",
        summary: "a counter: add, increment, decrement (nil: by one), read",
        functions: &["add", "increment", "decrement", "read"],
        kind: ModelKind::Counter,
        initial: Initial::Number,
        fit: Fit::Always,
        check: |history, initial, budget| check_keys_with(history, &Counter::starting_at(initial), budget),
        states: Some(|_, start| machine(Counter::starting_at(start.value()))),
    },
    Row {
        model: ModelName::Etcd,
        name: "etcd",
        summary: "the store of etcd, as its robustness tests record it: etcd {Type txn, ...}",
        functions: &["etcd"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::WithoutKeys,
        check: |history, _, budget| check_any_store(history, Etcd::stores(history)?, budget),
        states: None,
    },
    Row {
        model: ModelName::Store,
        name: "store",
        summary: "keys with conditions, results of writes, etags and revisions: get, put, delete, increment, batch, scan",
        functions: FUNCTIONS,
        kind: ModelKind::Store,
        initial: Initial::Any,
        fit: Fit::Never,
        check: |history, initial, budget| check_any_store(history, Store::alternatives(history, initial)?, budget),
        states: Some(store_machine),
    },
    Row {
        model: ModelName::External,
        name: "external",
        summary: "",
        functions: &[],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |_, _, _| unreachable!("a question about an external model has that model"),
        states: None,
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_variant_and_each_name_finds_its_row() {
        assert!(MODELS.iter().all(|row| row.model.name() == row.name));
        assert!(ModelName::all().all(|model| ModelName::from_name(model.name()) == Some(model)));
    }
}
