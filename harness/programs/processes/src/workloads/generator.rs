//! Draws the operations of Maelstrom's workloads, in the proportions of its stored histories (see docs/reference/programs.md).

use std::collections::BTreeSet;

use rand::{Rng, RngExt};
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::Step;
use shakedown_workloads::unique;

use super::{Operation, WorkloadKind};

/// The number of operations of `lin-kv` on each key. Longer histories with repeated values are slow to check.
const PER_REGISTER: i64 = 60;

/// The sizes of transactions and logs.
#[derive(Clone, Copy)]
pub(crate) struct Shape {
    pub key_count: usize,
    pub max_txn_length: usize,
    pub max_writes_per_key: i64,
}

impl Shape {
    /// Maelstrom's defaults.
    pub(crate) const USUAL: Shape = Shape { key_count: 10, max_txn_length: 4, max_writes_per_key: 16 };
}

pub(crate) struct Generator {
    kind: WorkloadKind,
    shape: Shape,
    client: u32,
    clients: u32,
    drawn: usize,
    active: Vec<ActiveKey>,
    next_key: u32,
    /// The keys that were written since an `assign` last named them.
    unseen: BTreeSet<u32>,
}

struct ActiveKey {
    key: u32,
    writes: i64,
}

impl Generator {
    /// A generator for all clients together.
    pub(crate) fn new(kind: WorkloadKind, shape: Shape) -> Generator {
        let next_key = shape.key_count as u32;
        let active = (0..next_key).rev().map(|key| ActiveKey { key, writes: 0 }).collect();
        Generator { kind, shape, client: 0, clients: 1, drawn: 0, active, next_key, unseen: BTreeSet::new() }
    }

    /// A generator whose elements and messages differ from those of the other clients.
    pub(crate) fn for_client(self, client: u32, clients: u32) -> Generator {
        Generator { client, clients, ..self }
    }

    pub(crate) fn draw(&mut self, chance: &mut dyn Rng) -> Operation {
        use WorkloadKind::*;

        let nth = unique(self.client, self.clients, self.drawn) - 1;
        self.drawn += 1;

        // Maelstrom draws the operations of a g-counter as those of a pn-counter, and drops the negative adds.
        let reads = chance.random_bool(if self.kind == GCounter { 2.0 / 3.0 } else { 0.5 });
        match self.kind {
            Echo => Operation::Echo(format!("Please echo {}", chance.random_range(0..128))),
            UniqueIds => Operation::Generate,
            Broadcast | GSet | GCounter | PnCounter if reads => Operation::Read,
            Broadcast | GSet => Operation::Add(nth),
            GCounter => Operation::Add(chance.random_range(0..5)),
            PnCounter => Operation::Add(chance.random_range(-5..5)),
            LinKv => Operation::Register(on_register((nth / PER_REGISTER) as u32, reads, chance)),
            TxnListAppend => self.transaction(Step::Append, chance),
            TxnRwRegister => self.transaction(Step::Write, chance),
            Kafka if chance.random_ratio(1, 8) => self.assignment(chance),
            Kafka if reads => Operation::Poll,
            Kafka => self.write(Operation::Send, chance),
        }
    }

    fn transaction(&mut self, write: fn(u32, i64) -> Step, chance: &mut dyn Rng) -> Operation {
        let mut steps = Vec::new();
        for _ in 0..chance.random_range(1..=self.shape.max_txn_length) {
            if chance.random_bool(0.5) {
                steps.push(Step::Read(self.active[self.position(chance)].key));
            } else {
                steps.push(self.write(write, chance));
            }
        }
        Operation::Txn(steps)
    }

    /// Each active key is twice as likely as the next one, as in Elle.
    fn position(&self, chance: &mut dyn Rng) -> usize {
        chance.next_u64().leading_zeros() as usize % self.active.len()
    }

    /// Creates a write of a new value. A new key takes the place of one that has had all its writes.
    fn write<T>(&mut self, create: fn(u32, i64) -> T, chance: &mut dyn Rng) -> T {
        let position = self.position(chance);
        let active = &mut self.active[position];
        if active.writes >= self.shape.max_writes_per_key {
            *active = ActiveKey { key: self.next_key, writes: 0 };
            self.next_key += 1;
        }

        let value = unique(self.client, self.clients, active.writes as usize);
        active.writes += 1;
        self.unseen.insert(active.key);
        create(active.key, value)
    }

    /// Assigns one log. As in Jepsen, every third assignment also catches up on the logs with unseen messages.
    fn assignment(&mut self, chance: &mut dyn Rng) -> Operation {
        let key = self.active[self.position(chance)].key;
        self.unseen.remove(&key);

        let mut keys = vec![key];
        if chance.random_ratio(1, 3) {
            keys.extend(std::mem::take(&mut self.unseen));
        }
        Operation::Assign(keys)
    }
}

fn on_register(key: u32, reads: bool, chance: &mut dyn Rng) -> KvOperation {
    let value = chance.random_range(0..5);
    let new = chance.random_range(0..5);
    let overwrites = chance.random_ratio(1, 3);

    if reads {
        KvOperation::Read { key }
    } else if overwrites {
        KvOperation::Write { key, value }
    } else {
        KvOperation::Cas { key, expected: Some(value), new }
    }
}

#[cfg(test)]
mod tests {
    use shakedown_simulator::simulation::chance::Seed;

    use super::*;

    #[test]
    fn the_shares_of_requests_are_those_of_stored_histories() {
        for (kind, function, stored) in [
            (WorkloadKind::Broadcast, "add", 825.0 / 1_685.0),
            (WorkloadKind::GCounter, "add", 650.0 / 1_928.0),
            (WorkloadKind::LinKv, "write", 83.0 / 577.0),
            (WorkloadKind::LinKv, "cas", 201.0 / 577.0),
            (WorkloadKind::Kafka, "assign", 2_080.0 / 16_416.0),
            (WorkloadKind::Kafka, "send", 6_891.0 / 16_416.0),
        ] {
            let mut generator = Generator::new(kind, Shape::USUAL);
            let chance = &mut Seed(1).stream("operations");
            let drawn = (0..10_000).filter(|_| generator.draw(chance).invocation().function == function).count();
            assert!((drawn as f64 / 1e4 - stored).abs() < 0.035, "{kind:?}: {drawn} times {function}");
        }
    }
}
