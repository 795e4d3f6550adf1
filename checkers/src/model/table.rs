//! The table of the built-in models. `check --model`, detection, listings and pages all read it.
//!
//! A new model is a file that implements [`Model`](super::Model), and a row at the end with `variant: None`.

use crate::linearizability::{
    check_any_store, check_containers, check_keys_with, check_multi_register, check_registers, check_strings,
};
use crate::states::{machine, register_machine, store_machine};

use super::fit::{Fit, mutex_or_fenced, set_or_counter};
use super::store::{FUNCTIONS, Store};
use super::{
    Counter, Etcd, FifoQueue, Initial, ModelKind, ModelName, ModelSpec, NumberedSet, OwnedMutex, PriorityQueue,
    Semaphore, Set, Stack, StringKv, UnorderedQueue,
};

/// In the order of listings. Detection takes the first row that fits, so simpler models come first.
pub(super) static MODELS: &[ModelSpec] = &[
    ModelSpec {
        name: "register",
        variant: Some(ModelName::Register),
        summary: "one register: read, write",
        functions: &["read", "write"],
        kind: ModelKind::Register,
        initial: Initial::Any,
        fit: Fit::WithoutKeys,
        check: |history, initial, budget| check_registers(history, ModelName::Register, initial, budget),
        states: Some(register_machine),
    },
    ModelSpec {
        name: "cas-register",
        variant: Some(ModelName::CasRegister),
        summary: "one register: read, write, cas [expected new]",
        functions: &["read", "write", "cas"],
        kind: ModelKind::Register,
        initial: Initial::Any,
        fit: Fit::WithoutKeys,
        check: |history, initial, budget| check_registers(history, ModelName::CasRegister, initial, budget),
        states: Some(register_machine),
    },
    ModelSpec {
        name: "kv",
        variant: Some(ModelName::Kv),
        summary: "a register for each key: read, write, cas",
        functions: &["read", "write", "cas"],
        kind: ModelKind::Register,
        initial: Initial::Any,
        fit: Fit::WithKeys,
        check: |history, initial, budget| check_registers(history, ModelName::Kv, initial, budget),
        states: Some(register_machine),
    },
    ModelSpec {
        name: "string-kv",
        variant: Some(ModelName::StringKv),
        summary: "a string for each key, empty at first: get, put, append",
        functions: &["get", "put", "append"],
        kind: ModelKind::Strings,
        initial: Initial::Fixed,
        fit: Fit::Always,
        check: |history, _, budget| check_strings(history, budget),
        states: Some(|_, _| machine(StringKv)),
    },
    ModelSpec {
        name: "multi-register",
        variant: Some(ModelName::MultiRegister),
        summary: "several registers in one object: txn [[read x 1] [write y 2]]",
        functions: &["txn", "read", "write"],
        kind: ModelKind::MultiRegister,
        initial: Initial::Any,
        fit: Fit::WithoutKeys,
        check: check_multi_register,
        states: None,
    },
    ModelSpec {
        name: "mutex",
        variant: Some(ModelName::Mutex),
        summary: "a lock: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::Mutex,
        initial: Initial::Fixed,
        fit: Fit::ByResults(mutex_or_fenced),
        check: |history, initial, budget| check_registers(history, ModelName::Mutex, initial, budget),
        states: None,
    },
    ModelSpec {
        name: "owner-mutex",
        variant: Some(ModelName::OwnerMutex),
        summary: "a lock that only its holder releases: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_keys_with(history, &OwnedMutex::OWNER, budget),
        states: None,
    },
    ModelSpec {
        name: "reentrant-mutex",
        variant: Some(ModelName::ReentrantMutex),
        summary: "a lock that its holder may acquire again: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_keys_with(history, &OwnedMutex::REENTRANT, budget),
        states: None,
    },
    ModelSpec {
        name: "fenced-mutex",
        variant: Some(ModelName::FencedMutex),
        summary: "a lock that only its holder releases, with increasing tokens: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_keys_with(history, &OwnedMutex::FENCED, budget),
        states: None,
    },
    ModelSpec {
        name: "reentrant-fenced-mutex",
        variant: Some(ModelName::ReentrantFencedMutex),
        summary: "a reentrant lock, one token for each hold: acquire, release",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_keys_with(history, &OwnedMutex::REENTRANT_FENCED, budget),
        states: None,
    },
    ModelSpec {
        name: "semaphore",
        variant: Some(ModelName::Semaphore),
        summary: "a semaphore with --initial permits, 1 by default: acquire n, release n (nil: one)",
        functions: &["acquire", "release"],
        kind: ModelKind::General,
        initial: Initial::Number,
        fit: Fit::Never,
        check: |history, initial, budget| check_keys_with(history, &Semaphore::of(initial), budget),
        states: None,
    },
    ModelSpec {
        name: "fifo-queue",
        variant: Some(ModelName::FifoQueue),
        summary: "a FIFO queue: enqueue, dequeue (nil: it was empty)",
        functions: &["enqueue", "dequeue"],
        kind: ModelKind::Queue,
        initial: Initial::Fixed,
        fit: Fit::Always,
        check: |history, _, budget| check_containers(history, ModelName::FifoQueue, &FifoQueue, budget),
        states: Some(|_, _| machine(FifoQueue)),
    },
    ModelSpec {
        name: "unordered-queue",
        variant: Some(ModelName::UnorderedQueue),
        summary: "a queue without order: enqueue, dequeue (nil: it was empty)",
        functions: &["enqueue", "dequeue"],
        kind: ModelKind::Queue,
        initial: Initial::Fixed,
        fit: Fit::Never,
        check: |history, _, budget| check_containers(history, ModelName::UnorderedQueue, &UnorderedQueue, budget),
        states: Some(|_, _| machine(UnorderedQueue)),
    },
    ModelSpec {
        name: "stack",
        variant: Some(ModelName::Stack),
        summary: "a stack: push, pop (nil: it was empty)",
        functions: &["push", "pop"],
        kind: ModelKind::Stack,
        initial: Initial::Fixed,
        fit: Fit::Always,
        check: |history, _, budget| check_containers(history, ModelName::Stack, &Stack, budget),
        states: Some(|_, _| machine(Stack)),
    },
    ModelSpec {
        name: "priority-queue",
        variant: Some(ModelName::PriorityQueue),
        summary: "a priority queue of numbers: insert, delete-min, delete-max (nil: it was empty)",
        functions: &["insert", "delete-min", "delete-max"],
        kind: ModelKind::Queue,
        initial: Initial::Fixed,
        fit: Fit::Always,
        check: |history, _, budget| check_containers(history, ModelName::PriorityQueue, &PriorityQueue, budget),
        states: Some(|_, _| machine(PriorityQueue)),
    },
    ModelSpec {
        name: "set",
        variant: Some(ModelName::Set),
        summary: "a set: add, remove, contains (true or false), read (all elements)",
        functions: &["add", "remove", "contains", "read"],
        kind: ModelKind::Set,
        initial: Initial::Fixed,
        fit: Fit::ByResults(set_or_counter),
        check: |history, _, budget| check_containers(history, ModelName::Set, &NumberedSet::of(history), budget),
        states: Some(|_, _| machine(Set)),
    },
    ModelSpec {
        name: "counter",
        variant: Some(ModelName::Counter),
        summary: "a counter: add, increment, decrement (nil: by one), read",
        functions: &["add", "increment", "decrement", "read"],
        kind: ModelKind::Counter,
        initial: Initial::Number,
        fit: Fit::Always,
        check: |history, initial, budget| check_keys_with(history, &Counter::starting_at(initial), budget),
        states: Some(|_, start| machine(Counter::starting_at(start.value()))),
    },
    ModelSpec {
        name: "etcd",
        variant: Some(ModelName::Etcd),
        summary: "the store of etcd, as its robustness tests record it: etcd {Type txn, ...}",
        functions: &["etcd"],
        kind: ModelKind::General,
        initial: Initial::Fixed,
        fit: Fit::WithoutKeys,
        check: |history, _, budget| check_any_store(history, Etcd::stores(history)?, budget),
        states: None,
    },
    ModelSpec {
        name: "store",
        variant: None,
        summary: "keys with conditions, results of writes, etags and revisions: get, put, delete, increment, batch, scan",
        functions: FUNCTIONS,
        kind: ModelKind::Store,
        initial: Initial::Any,
        fit: Fit::Never,
        check: |history, initial, budget| check_any_store(history, Store::alternatives(history, initial)?, budget),
        states: Some(store_machine),
    },
];

/// Stands for the [`External`](super::External) model of a question.
pub(super) static EXTERNAL: ModelSpec = ModelSpec {
    name: "external",
    variant: None,
    summary: "",
    functions: &[],
    kind: ModelKind::General,
    initial: Initial::Fixed,
    fit: Fit::Never,
    check: |_, _, _| unreachable!("a question about an external model has that model"),
    states: None,
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_variant_has_one_row() {
        let variants: Vec<ModelName> = MODELS.iter().filter_map(|model| model.variant).collect();
        assert_eq!(variants, ModelName::ALL);
    }

    #[test]
    fn each_name_finds_its_row() {
        for model in MODELS {
            assert!(ModelSpec::named(model.name).is_some_and(|found| std::ptr::eq(found, model)), "{}", model.name);
        }
    }
}
