//! Fills the slots of a timeline with the operations of a workload. Each client keeps its own, and their order.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value as Json, json};
use shakedown_checkers::Value;
use shakedown_workloads::{Era, Invocation, Workload};

use super::script::{Script, Slot, Want};
use super::style::Style;
use crate::plan::{ClientPlan, Step, Until};
use crate::search::operations_stream;
use crate::simulation::chance::Seed;

/// A client that mostly reads may need this many draws for each write.
const MAX_DRAWS_PER_SLOT: usize = 32;

/// A slot takes one of this many reads around the last change, since they may share their objects.
const NEAR_READS: usize = 6;

/// A workload without its types, so that the search is compiled once.
pub(super) trait Supply {
    /// The first operations of a client, each with the narrowest want that it meets.
    fn draw(&self, seed: Seed, client: u32, clients: u32, count: usize) -> Vec<(Want, Json)>;

    fn in_era(&self, operation: &Json, era: Era) -> Json;
}

impl<W: Workload> Supply for W {
    fn draw(&self, seed: Seed, client: u32, clients: u32, count: usize) -> Vec<(Want, Json)> {
        let planned = self.plan(client, clients, count, &mut operations_stream(seed, client));
        let want = |planned| want_of(&W::invocation(&W::resolve(planned, &Default::default())));
        planned.iter().map(|planned| (want(planned), json!(planned))).collect()
    }

    fn in_era(&self, operation: &Json, era: Era) -> Json {
        let planned = W::Planned::deserialize(operation).expect("the workload has drawn the operation");
        json!(Workload::in_era(self, planned, era))
    }
}

fn want_of(Invocation { function, value, .. }: &Invocation) -> Want {
    let is_read = |step: &Value| matches!(step, Value::List(step) if step.first() == Some(&Value::text("r")));
    match (*function, value) {
        ("txn", Value::List(steps)) if steps.iter().all(is_read) => Want::Read,
        ("read", _) => Want::Read,
        ("cas" | "assign" | "poll", _) => Want::Change,
        _ => Want::Write,
    }
}

/// False for a workload such as `lock`.
pub(super) fn has_reads(supply: &dyn Supply, seed: Seed, clients: u32) -> bool {
    let mut drawn = (0..clients).flat_map(|client| supply.draw(seed, client, clients, MAX_DRAWS_PER_SLOT));
    drawn.any(|(want, _)| want == Want::Read)
}

/// The operations of one client.
#[derive(Default)]
struct Stock {
    /// They are used again and again.
    reads: Vec<Json>,
    used_reads: usize,
    changes: Vec<Change>,
    used_changes: usize,
}

struct Change {
    want: Want,
    operation: Json,
    /// The number of reads that were drawn before it.
    reads_before: usize,
}

impl Stock {
    fn draw(supply: &dyn Supply, seed: Seed, client: u32, clients: u32, needed: usize) -> Stock {
        let most = MAX_DRAWS_PER_SLOT * needed;
        let mut count = needed;
        loop {
            let drawn = supply.draw(seed, client, clients, count);
            let writes = drawn.iter().filter(|(want, _)| *want == Want::Write).count();

            if writes >= needed || writes == 0 || count >= most {
                return Stock::new(drawn);
            }
            count = most.min(count * needed / writes * 5 / 4);
        }
    }

    fn new(drawn: Vec<(Want, Json)>) -> Stock {
        let mut stock = Stock::default();
        for (want, operation) in drawn {
            match want {
                Want::Read => stock.reads.push(operation),
                _ => stock.changes.push(Change { want, operation, reads_before: stock.reads.len() }),
            }
        }
        stock
    }

    fn take(&mut self, slot: &Slot) -> Option<Json> {
        if slot.want == Want::Read {
            return self.take_read();
        }

        let fits = |change: &Change| slot.want == Want::Change || change.want == Want::Write;
        let left = &self.changes[self.used_changes..];
        if slot.era.is_none() {
            // Most retries never run, so they come from the far end.
            let last = self.used_changes + left.iter().rposition(fits)?;
            return self.changes.drain(last..).next().map(|change| change.operation);
        }

        self.used_changes += left.iter().position(fits)? + 1;
        Some(self.changes[self.used_changes - 1].operation.clone())
    }

    fn take_read(&mut self) -> Option<Json> {
        let middle = self.changes[..self.used_changes].last().map_or(0, |change| change.reads_before);
        let nth = middle.saturating_sub(NEAR_READS / 2) + self.used_reads % NEAR_READS;

        self.used_reads += 1;
        self.reads.get(nth.checked_rem(self.reads.len())?).cloned()
    }
}

/// The most changes that the slots can take from one stock.
fn count_needed(slots: &[&Slot], clients: u32) -> usize {
    let mut counts: BTreeMap<Option<u32>, Vec<usize>> = BTreeMap::new();
    for slot in slots.iter().filter(|slot| slot.want != Want::Read) {
        counts.entry(slot.era).or_insert_with(|| vec![0; clients as usize])[slot.client as usize] += 1;
    }
    counts.values().filter_map(|of_era| of_era.iter().max()).sum()
}

/// A workload may derive its objects from the position of an operation. So all clients begin an era at the same one.
fn align(stocks: &mut [Stock]) {
    let furthest = stocks.iter().map(|stock| stock.used_changes).max().unwrap_or(0);
    for stock in stocks {
        stock.used_changes = furthest.min(stock.changes.len());
    }
}

/// A slot stays empty if the workload has no such operation. Without reads, the script waits for none.
pub(super) fn fill(script: &mut Script, style: &Style, seed: Seed, supply: &dyn Supply) -> Vec<ClientPlan> {
    let mut slots = Vec::from_iter(&script.slots);
    slots.sort_by_key(|slot| slot.at_ms);

    let needed = count_needed(&slots, style.clients);
    let mut stocks =
        Vec::from_iter((0..style.clients).map(|client| Stock::draw(supply, seed, client, style.clients, needed)));
    if stocks.iter().all(|stock| stock.reads.is_empty()) {
        let waits = script.windows.iter_mut().filter(|window| window.until == Until::Read);
        waits.for_each(|window| window.until = Until::Answers);
    }

    let mut clients = vec![ClientPlan::IDLE; stocks.len()];
    let mut last_ms = vec![0; stocks.len()];
    let mut era = Era { number: 0, objects: style.objects, writes: 0 };

    for slot in slots {
        if let Some(number) = slot.era.filter(|number| *number > era.number) {
            era.number = number;
            align(&mut stocks);
        }

        let client = slot.client as usize;
        let Some(mut operation) = stocks[client].take(slot) else { continue };
        if slot.era.is_some() {
            operation = supply.in_era(&operation, era);
            era.writes += u32::from(slot.want != Want::Read);
        }

        let after_ms = slot.at_ms - std::mem::replace(&mut last_ms[client], slot.at_ms);
        clients[client].operations.push(Step { after_ms, operation });
    }
    clients
}
