//! **Transactions** of a few reads and writes, checked against isolation levels.
//!
//! With append-only lists, a read shows all earlier appends in order, which distinguishes the levels best. With
//! registers, as most stores have them, a read shows only the last write.

use std::fmt::Debug;
use std::marker::PhantomData;

use rand::Rng;
use shakedown_checkers::transactions::Workload as Transactions;
use shakedown_checkers::{Consistency, Level, Question, Rule, Subject, Value};

use crate::lost_commits::Commits;
use crate::set::WRITES_KEPT;
use crate::txn::{self, Contention, Found, Step, Transaction};
use crate::workload::nodes_read_last;
use crate::{Check, Era, FinalRead, Invocation, Reader, Workload};

/// The part of read committed that holds although a transaction may commit at one shard and abort at another.
pub const KEYS_COMMITTED: Rule = Rule {
    name: "keys-read-committed",
    summary: "on each key separately, transactions read only committed values, and all see the same order",
};

/// Clients run transactions that read and write. No value is written twice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Transactional<O> {
    /// The number of keys and the amount of contention.
    pub contention: Contention,
    objects: PhantomData<fn() -> O>,
}

/// Transactions over lists.
pub type ListAppend = Transactional<Lists>;
/// Transactions over registers.
pub type RwRegister = Transactional<Registers>;

/// The kind of object that transactions read and write.
pub trait Objects: Copy + Debug + Default + Eq + 'static {
    /// The name of the workload.
    const NAME: &'static str;
    /// A one-line description.
    const SUMMARY: &'static str;
    /// The checker that infers the order of writes from its reads.
    const JUDGED_AS: Transactions;

    /// Returns the step that writes a value to a key.
    fn write(key: u32, value: i64) -> Step;

    /// Changes the transactions that were drawn for a client.
    #[doc(hidden)]
    fn adapt(_transactions: &mut [Transaction], _contention: &Contention) {}
}

/// Append-only lists.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lists;

/// Registers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Registers;

impl Objects for Lists {
    const NAME: &'static str = "list-append";
    const SUMMARY: &'static str =
        "transactions that read and append to one to four lists, checked against the isolation levels";
    const JUDGED_AS: Transactions = Transactions::ListAppend;

    fn write(key: u32, value: i64) -> Step {
        Step::Append(key, value)
    }
}

impl Objects for Registers {
    const NAME: &'static str = "rw-register";
    const SUMMARY: &'static str =
        "transactions that read and write one to four registers, checked against the isolation levels";
    const JUDGED_AS: Transactions = Transactions::RwRegister;

    fn write(key: u32, value: i64) -> Step {
        Step::Write(key, value)
    }
}

/// Registers, of which the last is written only at the beginning. Later writes would hide the loss of all data.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegistersWithWitness;

impl Objects for RegistersWithWitness {
    const NAME: &'static str = Registers::NAME;
    const SUMMARY: &'static str = Registers::SUMMARY;
    const JUDGED_AS: Transactions = Registers::JUDGED_AS;

    fn write(key: u32, value: i64) -> Step {
        Registers::write(key, value)
    }

    fn adapt(transactions: &mut [Transaction], contention: &Contention) {
        const BEGINNING: usize = 10;

        // With few keys, all are needed for conflicts.
        if contention.keys < Contention::default().keys {
            return;
        }
        let witness = contention.keys - 1;
        for step in transactions.iter_mut().skip(BEGINNING).flat_map(|transaction| &mut transaction.steps) {
            if step.key() == witness {
                *step = Step::Read(witness);
            }
        }
    }
}

impl<O: Objects> Workload for Transactional<O> {
    type Planned = Transaction;
    type Operation = Transaction;
    /// The result of each step.
    type Value = Vec<Found>;
    type Memory = ();

    fn name(&self) -> &'static str {
        O::NAME
    }

    fn summary(&self) -> &'static str {
        O::SUMMARY
    }

    fn parameters(&self) -> serde_json::Value {
        serde_json::json!(self.contention)
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Transactional<O>, String> {
        Ok(Transactional { contention: Contention::from_plan(parameters)?, objects: PhantomData })
    }

    fn varied(&self, chance: &mut impl Rng) -> Transactional<O> {
        if self.contention != Contention::default() {
            return *self;
        }
        Transactional { contention: Contention::varied(chance), objects: PhantomData }
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Transaction> {
        let mut transactions = self.contention.draw((client, clients, operations), O::write, chance);
        O::adapt(&mut transactions, &self.contention);
        transactions
    }

    fn in_era(&self, mut transaction: Transaction, era: Era) -> Transaction {
        // The keys of one transaction must stay distinct.
        let era = Era { objects: self.contention.keys, ..era };
        for Step::Read(key) | Step::Append(key, _) | Step::Write(key, _) in &mut transaction.steps {
            *key = era.key(*key, self.contention.keys);
        }
        transaction
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Transaction> {
        self.contention.probe(client, attempt, O::write)
    }

    /// All clients together read all keys at once through every node.
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Transaction>> {
        let look = |node: &String| FinalRead { operation: self.contention.look(), at: Some(node.clone()) };
        nodes_read_last(client, clients, nodes).map(look).collect()
    }

    fn may_converge_to(&self, _: Rule) -> bool {
        false
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Transaction>> {
        let keys = self.contention.keys;
        let further = txn::reads_of_written(reader, keys, keys as usize);
        [self.last_look(reader.client, reader.clients, reader.nodes), further].concat()
    }

    fn resolve(planned: &Transaction, (): &()) -> Transaction {
        planned.clone()
    }

    fn invocation(transaction: &Transaction) -> Invocation {
        txn::invocation(&transaction.steps)
    }

    fn completion(transaction: &Transaction, found: &Vec<Found>) -> Value {
        txn::completion(&transaction.steps, found)
    }

    fn checks(&self) -> Vec<Check> {
        let subject = Subject::Transactions(O::JUDGED_AS);
        let committed = Question::new(subject, Consistency::Level(Level::ReadCommitted));
        vec![Check::Levels(subject), Check::on_each_key(KEYS_COMMITTED, committed)]
    }

    fn checks_on_request(&self) -> Vec<Check> {
        vec![Check::claim(WRITES_KEPT, |history, _| Commits::new(history).verdict())]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::Ok;
    use crate::testing::{Judged, distinct_final_reads, planned, round_trips_through_json};

    fn reveals_fractured_reads<O: Objects>(found: fn(i64) -> Found) {
        let workload = Transactional::<O>::default();
        assert!(txn::writes_are_unique(&planned(&workload)));
        assert_eq!(distinct_final_reads(&workload, 3), 5);
        round_trips_through_json(&workload);
        // A read that sees half of a transaction is a fractured read.
        let judged = |second: Found| {
            let both = Transaction { steps: vec![O::write(0, 1), O::write(1, 2)] };
            let look = Transaction { steps: vec![Step::Read(0), Step::Read(1)] };
            let seen = vec![found(1), second];
            Judged::new(&workload, &[(0, both, Ok(vec![Found::Nothing; 2])), (1, look, Ok(seen))])
        };
        assert!(judged(found(2)).holds(Level::StrictSerializable));
        let half = judged(Found::Nothing);
        assert!(!half.holds(Level::ReadAtomic) && half.holds(Level::ReadCommitted), "{:?}", half.levels);
    }

    #[test]
    fn partial_commits_are_valid_only_on_single_keys() {
        let both = |first, second| Transaction { steps: vec![Step::Append(0, first), Step::Append(1, second)] };
        let look = Transaction { steps: vec![Step::Read(0), Step::Read(1)] };
        let judged = |first: &[i64], second: &[i64]| {
            let seen = vec![Found::List(first.to_vec()), Found::List(second.to_vec())];
            let done = vec![Found::Nothing; 2];
            let ran = [(0, both(1, 2), Ok(done.clone())), (1, both(3, 4), Ok(done)), (2, look.clone(), Ok(seen))];
            Judged::new(&ListAppend::default(), &ran)
        };
        let right = judged(&[1, 3], &[2, 4]);
        assert!(right.holds(Level::ReadCommitted) && right.broken().is_empty());
        // The first transaction committed only at key 0, the second only at key 1, and each is lost at the other key.
        let apart = judged(&[1], &[4]);
        assert!(!apart.holds(Level::ReadCommitted) && apart.broken().is_empty(), "{:?}", apart.broken());
        let strange = judged(&[1, 3], &[2, 7]);
        assert!(!strange.broken().is_empty(), "nobody wrote 7");
    }

    #[test]
    fn lists_and_registers_reveal_fractured_reads() {
        reveals_fractured_reads::<Lists>(|value| Found::List(vec![value]));
        reveals_fractured_reads::<Registers>(Found::Number);
    }
}
