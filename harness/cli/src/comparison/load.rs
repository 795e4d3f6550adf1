//! The requests of a comparison. They arrive at a fixed rate, and depend on the seed but not on the mode.

mod orders;

use std::collections::BTreeMap;
use std::ops::Range;

use rand::seq::SliceRandom;
use rand::{Rng, RngExt};
use serde_json::{Value as Json, json};
use shakedown_results::comparison::LoadRecord;
use shakedown_simulator::plan::{ClientPlan, Step};
use shakedown_simulator::simulation::chance::Seed;
use shakedown_workloads::txn::{self, Contention, Transaction};
use shakedown_workloads::{RegistersOperation, SetOperation};

use orders::Orders;

/// The most requests in a second.
pub(crate) const MAX_RATE: f64 = 50_000.0;
/// A read asks for one of the orders of this many [exchanges](Timing::exchange_steps), so that some are still under way.
const RECENT_EXCHANGES: f64 = 8.0;
/// The exchanges in which a new connection finds the leader, opens its session and writes, and then reads.
const OPENING_EXCHANGES: [u64; 2] = [8, 12];
/// A larger burst of new connections could overflow the port of a node.
const OPENED_PER_STEP: usize = 200;
/// The most requests in one run, whose history and trace stay in memory. Each takes about 6 KB.
pub(crate) const MAX_REQUESTS: f64 = 400_000.0;
/// The most elements that the reads of one run may return, where values are growing lists.
const MAX_ELEMENTS: f64 = 8_000_000.0;
/// The most registers that the final reads visit even if nobody used them.
const FINAL_REGISTERS: u32 = 2_000;
/// The most lists that one final read visits, and that the probes write.
const FINAL_LISTS: u32 = 100;

/// A workload for which a load can be generated, in the order of the tables.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Requests {
    Registers,
    Orders,
    Transactions,
    Set,
}

impl Requests {
    /// A mode runs the first one that it serves.
    pub const ALL: [Requests; 4] = [Requests::Registers, Requests::Transactions, Requests::Orders, Requests::Set];

    /// The name of the workload.
    pub fn name(self) -> &'static str {
        match self {
            Requests::Registers => "registers",
            Requests::Transactions => "list-append",
            Requests::Orders => "saga",
            Requests::Set => "set",
        }
    }

    /// The default number of keys, if there are keys. Transactions lock theirs, so they get more. The keys
    /// of orders are their items.
    pub(crate) fn usual_keys(self) -> Option<u32> {
        match self {
            Requests::Registers => Some(100),
            Requests::Transactions | Requests::Orders => Some(1_000),
            Requests::Set => None,
        }
    }
}

/// A workload with a rate, a mix and a distribution of keys.
#[derive(Clone, Debug)]
pub struct Load {
    pub requests: Requests,
    pub record: LoadRecord,
    /// For each key, the sum of the weights up to it.
    weights: Vec<f64>,
}

/// The times of a load, in steps of the simulation. [`Load::per_step`] makes the rate fit them.
pub struct Timing {
    pub time: Range<u64>,
    /// The final reads visit the keys that are written first from this time on.
    pub watched_from: u64,
    /// The longest round trip with a sync.
    pub exchange_steps: u64,
}

/// A request before it is turned into an operation of the workload.
struct Arrival {
    step: u64,
    is_read: bool,
    /// The ranks of two keys. Only transactions use the second one.
    keys: [usize; 2],
    /// For a read of an order, the number of later orders.
    age: usize,
}

impl Load {
    pub fn new(requests: Requests, record: LoadRecord) -> Load {
        let weights = (1..=record.keys.unwrap_or(1)).scan(0.0, |sum, rank| {
            *sum += f64::from(rank).powf(-record.skew);
            Some(*sum)
        });
        Load { requests, weights: weights.collect(), record }
    }

    /// The writes of this load alone, at least 20 a second.
    pub(crate) fn without_reads(&self) -> Load {
        let rate = (self.record.rate * (1.0 - self.record.reads)).max(20.0);
        Load { record: LoadRecord { rate, reads: 0.0, ..self.record }, ..self.clone() }
    }

    /// The same load in a simulation that has this many steps in a millisecond.
    pub(crate) fn per_step(mut self, steps_per_ms: u64) -> Load {
        self.record.rate /= steps_per_ms as f64;
        self
    }

    /// The highest rate that the simulation carries for this long.
    pub(crate) fn most_rate(&self, milliseconds: u64) -> f64 {
        let writes = 1.0 - self.record.reads;
        // A read returns the elements of all earlier writes of its key, on average half of the run's.
        let elements_per_pair = match self.requests {
            Requests::Set => writes,
            Requests::Transactions => 2.0 * writes * self.collision(),
            Requests::Registers | Requests::Orders => 0.0,
        };
        let requests = (MAX_ELEMENTS / elements_per_pair).sqrt().min(MAX_REQUESTS);
        (requests * 1e3 / milliseconds as f64).min(MAX_RATE)
    }

    /// The probability that two requests have the same key.
    fn collision(&self) -> f64 {
        let total = self.weights[self.weights.len() - 1];
        let before = std::iter::once(&0.0).chain(&self.weights);
        self.weights.iter().zip(before).map(|(sum, before)| ((sum - before) / total).powi(2)).sum()
    }

    /// Returns the parameters of the workload and the operations of each client.
    pub fn draw(&self, seed: u64, nodes: usize, clients: usize, mut timing: Timing) -> (Json, Vec<ClientPlan>) {
        let chance = &mut Seed(seed).stream("compare/load");
        let mut arrivals = Vec::new();
        // Only the stores of registers have sessions.
        if self.requests == Requests::Registers {
            arrivals = self.opening(clients, &timing, chance);
            timing.time.start += OPENING_EXCHANGES[1] * timing.exchange_steps;
        }
        arrivals.extend(self.arrivals(&timing, chance));

        let numbers = number_keys(&arrivals, timing.watched_from);
        let mut orders = Orders::new(nodes);
        let mut plans = vec![(0, ClientPlan { operations: Vec::new() }); clients];
        let (mut writes, mut order): (u32, Vec<usize>) = (0, (0..clients).collect());
        for (nth, arrival) in arrivals.iter().enumerate() {
            // Each client gets the same load. In a fixed order, a region's reads could always miss another's writes.
            if nth % clients == 0 {
                order.shuffle(chance);
            }
            writes += u32::from(!arrival.is_read);
            let operation = self.operation(arrival, arrival.keys.map(|rank| numbers[&rank]), writes, &mut orders);
            let (last_step, plan) = &mut plans[order[nth % clients]];
            plan.operations.push(Step { after_ms: arrival.step - *last_step, operation });
            *last_step = arrival.step;
        }
        let keys = numbers.len().max(1) as u32;
        let parameters = match self.requests {
            Requests::Registers => json!({"keys": keys.min(FINAL_REGISTERS)}),
            Requests::Transactions => json!(Contention { keys: keys.min(FINAL_LISTS), ..Contention::default() }),
            Requests::Orders => json!({"orders": orders.limit()}),
            Requests::Set => Json::Null,
        };
        (parameters, plans.into_iter().map(|(_, plan)| plan).collect())
    }

    /// A write and a read on as many connections as requests of three exchanges need. A connection that is opened later pays
    /// for its session and the search for the leader, which would set the p99.
    fn opening(&self, clients: usize, timing: &Timing, chance: &mut impl Rng) -> Vec<Arrival> {
        let open_requests = self.record.rate / 1e3 * 3.0 * timing.exchange_steps as f64;
        let connections = (open_requests as usize + clients).next_multiple_of(clients);

        let mut arrivals = Vec::new();
        for (exchanges, is_read) in [(0, self.record.reads == 1.0), (OPENING_EXCHANGES[0], true)] {
            let step = timing.time.start + exchanges * timing.exchange_steps;
            arrivals.extend((0..connections).map(|nth| Arrival {
                step: step + (nth / OPENED_PER_STEP).min(timing.exchange_steps as usize) as u64,
                is_read,
                keys: [self.draw_rank(chance); 2],
                age: 0,
            }));
        }
        arrivals
    }

    /// One request arrives at some time in each interval.
    fn arrivals(&self, timing: &Timing, chance: &mut impl Rng) -> Vec<Arrival> {
        let time = &timing.time;
        let recent_orders =
            self.record.rate * (1.0 - self.record.reads) / 1e3 * RECENT_EXCHANGES * timing.exchange_steps as f64;
        let interval_steps = 1e3 / self.record.rate;
        let arrival = |nth: u32| {
            let step = time.start + ((f64::from(nth) + chance.random::<f64>()) * interval_steps) as u64;
            let is_read = chance.random_bool(self.record.reads);
            let first = self.draw_rank(chance);
            let second = if self.requests == Requests::Transactions { self.draw_rank(chance) } else { first };
            let age = if self.requests == Requests::Orders { chance.random::<f64>() * recent_orders } else { 0.0 };
            Arrival { step, is_read, keys: [first, second], age: age as usize }
        };
        (0..).map(arrival).take_while(|arrival| arrival.step < time.end).collect()
    }

    fn draw_rank(&self, chance: &mut impl Rng) -> usize {
        let drawn = chance.random::<f64>() * self.weights[self.weights.len() - 1];
        self.weights.partition_point(|sum| *sum < drawn)
    }

    /// `writes` counts the writes so far, including this one, so it is a unique value.
    fn operation(&self, arrival: &Arrival, keys: [u32; 2], writes: u32, orders: &mut Orders) -> Json {
        let Arrival { is_read, age, .. } = *arrival;
        let (key, value) = (keys[0], i64::from(writes));
        match (self.requests, is_read) {
            (Requests::Registers, true) => json!(RegistersOperation::Read { key }),
            (Requests::Registers, false) => json!(RegistersOperation::Write { key, value }),
            (Requests::Set, true) => json!(SetOperation::Read),
            (Requests::Set, false) => json!(SetOperation::Add { element: value }),
            (Requests::Orders, true) => json!(orders.look(age)),
            (Requests::Orders, false) => json!(orders.place(arrival.keys[0])),
            (Requests::Transactions, _) => {
                let keys = &keys[..if keys[0] == keys[1] { 1 } else { 2 }];
                let appends = keys.iter().filter(|_| !is_read).map(|key| txn::Step::Append(*key, value));
                json!(Transaction { steps: keys.iter().map(|key| txn::Step::Read(*key)).chain(appends).collect() })
            }
        }
    }
}

/// Numbers the keys by rank. Workloads read the lowest numbers at the end, so those go to the watched writes.
fn number_keys(arrivals: &[Arrival], watched_from: u64) -> BTreeMap<usize, u32> {
    let watched = arrivals.iter().filter(|arrival| !arrival.is_read && arrival.step >= watched_from);
    let mut numbers = BTreeMap::new();
    for rank in watched.chain(arrivals).flat_map(|arrival| arrival.keys) {
        let next = numbers.len() as u32;
        numbers.entry(rank).or_insert(next);
    }
    numbers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_follow_the_rate_the_mix_and_the_skew() {
        let record = LoadRecord { rate: 1_500.0, reads: 0.9, keys: Some(3), skew: 1.0 };
        let (_, clients) = Load::new(Requests::Registers, record).draw(
            1,
            3,
            4,
            Timing { time: 500..10_500, watched_from: 0, exchange_steps: 0 },
        );
        let all: Vec<&Json> =
            clients.iter().flat_map(|client| &client.operations).map(|step| &step.operation).collect();
        let share = |field: &str, value: Json| all.iter().filter(|step| step[field] == value).count() as f64 / 15e3;
        assert_eq!(all.len(), 15_000 + 2 * 4);
        assert!((share("f", "read".into()) - 0.9).abs() < 0.01);
        let mut keys = [0, 1, 2].map(|key| share("key", key.into()));
        keys.sort_by(f64::total_cmp);
        // Weights of 1/3, 1/2 and 1.
        assert!(keys.iter().zip([2.0, 3.0, 6.0]).all(|(share, of_11)| (share - of_11 / 11.0).abs() < 0.02), "{keys:?}");
        for client in &clients {
            let last: u64 = client.operations.iter().map(|step| step.after_ms).sum();
            assert!(client.operations.len() == 3_752 && (10_497..10_500).contains(&last), "{last}");
        }
    }
}
