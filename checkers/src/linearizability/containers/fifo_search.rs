//! **FIFO queues** whose values repeat: the i-th element that is taken is the i-th that was put in.
//!
//! ```text
//!   puts   [ 1 ]  [ 2 ]  [ 1 ]  [ 3 ] ...        a frontier in the puts and one in the takes advance together,
//!   takes      [→1]   [→2]   [→1]     ...        by one put and one take of the same value at a time
//! ```
//!
//! The method does not track the contents of the queue. A history without takes that found the queue empty (*empty
//! takes*) has a legal order exactly when its puts and its takes each have an order that respects real time, with the
//! same values, such that no take among the first n completed before one of the first n puts began. (A cycle among
//! these constraints goes from a put to a take and back. Every other such cycle contradicts the real-time order of puts
//! or takes.) An empty take is a cut: as many puts as takes come before it, everything else after it.
//!
//! So a configuration is the set of puts, takes and empty takes so far. For each of the three kinds, it stores the
//! first operation to complete that is not in the set, and which of the operations that are open at its completion are.
//! These rules prune the tree without losing an order:
//! * **Equal operations by deadline.** Of the puts, or takes, of one value that could come next, the one that completes
//!   first does. The two could be exchanged in any order that uses the other. While an empty take is left, a take
//!   replaces another only if it also began no later.
//! * **Empty takes first.** An empty take is placed at the first possible cut.
//! * **Unknown outcomes in pairs with known ones.** A put of unknown outcome is used only for a known take, and a take
//!   of unknown outcome only for a known put: two operations that may not have happened can be left out together.
//!
//! *Source:* the graph of frontiers follows Lee & Mathur (PLDI 2026, fptlin). The just-in-time, memoised, depth-first
//! search over it is this project's, compared with a brute-force definition by tests.
//!
//! *Cost:* one configuration for each element if the frontiers leave no choice. With k clients there are at most n·4^k
//! configurations, independent of the length of the queue.

use std::time::Instant;

use indexmap::IndexSet;
use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use crate::History;
use crate::history::{EventPosition, NEVER, OperationId, Outcome, Value, ValueId};
use crate::linearizability::Spent;
use crate::linearizability::slots::Slots;
use crate::verdict::Budget;

/// The result of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchEnd {
    Order,
    /// The operations that were invoked before this completion have no legal order. This is the earliest such
    /// completion.
    NoOrder {
        until: EventPosition,
    },
    GaveUp {
        reached: EventPosition,
        spent: Spent,
    },
}

/// The operations of a queue by kind, as of an event. Operations that were open then have an unknown outcome.
pub(super) struct Queue {
    puts: Side,
    takes: Side,
    empties: Side,
    /// Invocations of the takes of unknown outcome.
    unknown: Vec<EventPosition>,
    /// Puts of unknown outcome, by value.
    optional: FxHashMap<ValueId, Optional>,
}

/// The puts of one value whose outcome is unknown.
struct Optional {
    /// Index of their count in the counts of a configuration.
    place: usize,
    begun: Vec<EventPosition>,
}

#[derive(Clone, Copy)]
struct Timed {
    value: ValueId,
    invoked: EventPosition,
    completed: EventPosition,
    slot: u32,
}

/// Operations of one kind, in the order of their completions.
#[derive(Default)]
struct Side {
    all: Vec<Timed>,
    /// `open[starts[n]..starts[n + 1]]` are the others that are open when the n-th operation completes.
    starts: Vec<u32>,
    open: Vec<u32>,
    slots: usize,
}

impl Side {
    /// Gives each operation a slot that no overlapping one has, and lists the open operations at each completion.
    fn new(mut all: Vec<Timed>) -> Side {
        all.sort_unstable_by_key(|operation| operation.completed);
        let mut by_invocation: Vec<u32> = (0..all.len() as u32).collect();
        by_invocation.sort_unstable_by_key(|&at| all[at as usize].invoked);
        let mut not_begun = by_invocation.into_iter().peekable();

        let mut side = Side { starts: vec![0], ..Side::default() };
        let mut active: Vec<u32> = Vec::new();
        let mut free_slots: Vec<u32> = Vec::new();
        for at in 0..all.len() as u32 {
            let completed = all[at as usize].completed;
            while let Some(begun) = not_begun.next_if(|&other| all[other as usize].invoked < completed) {
                all[begun as usize].slot = free_slots.pop().unwrap_or_else(|| {
                    side.slots += 1;
                    side.slots as u32 - 1
                });
                active.push(begun);
            }

            active.retain(|&other| other != at);
            free_slots.push(all[at as usize].slot);
            side.open.extend(&active);
            side.starts.push(side.open.len() as u32);
        }
        side.all = all;
        side
    }

    /// Returns the completion of the first operation that is left.
    fn closes(&self, front: u32) -> EventPosition {
        self.all.get(front as usize).map_or(NEVER, |operation| operation.completed)
    }

    /// Iterates over the operations that could come next, as far as their own kind restricts them.
    fn next<'s, S: Slots>(&'s self, front: &'s Front<S>) -> impl Iterator<Item = u32> + 's {
        let at = front.first as usize;
        let open = match self.all.get(at) {
            Some(_) => &self.open[self.starts[at] as usize..self.starts[at + 1] as usize],
            None => &[],
        };
        let first = (at < self.all.len()).then_some(front.first);
        first.into_iter().chain(open.iter().copied().filter(|&at| !front.done.has(self.all[at as usize].slot)))
    }

    fn pass<S: Slots>(&self, front: &mut Front<S>, at: u32) {
        if at != front.first {
            front.done.insert(self.all[at as usize].slot);
            return;
        }
        front.first += 1;
        while let Some(next) = self.all.get(front.first as usize).filter(|next| front.done.has(next.slot)) {
            front.done.remove(next.slot);
            front.first += 1;
        }
    }

    fn bytes(&self) -> u64 {
        (self.all.capacity() * size_of::<Timed>() + (self.starts.capacity() + self.open.capacity()) * 4) as u64
    }
}

/// The progress within one kind: all operations that complete before `first` are done, and some of those that are open
/// when it completes.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Front<S> {
    first: u32,
    done: S,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Configuration<S> {
    puts: Front<S>,
    takes: Front<S>,
    empties: Front<S>,
    /// Number of takes of unknown outcome that were used.
    unknown: u32,
    /// Index of the numbers of puts of unknown outcome that were used, by value.
    optional: u32,
}

/// A configuration and the latest invocation of its takes, which follows from it.
#[derive(Clone)]
struct Visit<S> {
    configuration: Configuration<S>,
    begun: EventPosition,
}

impl Queue {
    /// Prepares the operations up to an event. Those that are not bound may have happened or not, and an unbound take
    /// may have taken any value.
    pub(crate) fn new(
        history: &History,
        operations: &[OperationId],
        until: EventPosition,
        is_bound: impl Fn(OperationId) -> bool,
    ) -> Queue {
        let enqueue = history.id_of(&Value::text("enqueue"));
        let empty = history.id_of(&Value::text("empty"));
        let mut puts = Vec::new();
        let mut takes = Vec::new();
        let mut empties = Vec::new();
        let mut unknown = Vec::new();
        let mut optional: FxHashMap<ValueId, Optional> = FxHashMap::default();

        for operation in operations.iter().map(|&id| history.operation(id)) {
            if operation.outcome() == Outcome::Fail || operation.invoked() >= until {
                continue;
            }

            let is_known = operation.outcome() == Outcome::Ok && operation.completed() <= until;
            let is_certain = is_known && is_bound(operation.id());
            let is_put = Some(operation.function_id()) == enqueue;
            let value = if is_put { operation.argument_id() } else { operation.result_id() };
            let found_empty = is_known && (value == ValueId::NIL || Some(value) == empty);
            let timed = Timed { value, invoked: operation.invoked(), completed: operation.completed(), slot: 0 };

            match (is_put, is_certain) {
                (true, true) => puts.push(timed),
                (true, false) => {
                    let place = optional.len();
                    optional.entry(value).or_insert(Optional { place, begun: Vec::new() }).begun.push(timed.invoked);
                }
                (false, true) if found_empty => empties.push(timed),
                (false, true) => takes.push(timed),
                // An empty take changes nothing, so an unbound one does not matter.
                (false, false) if found_empty => {}
                (false, false) => unknown.push(timed.invoked),
            }
        }

        Queue { puts: Side::new(puts), takes: Side::new(takes), empties: Side::new(empties), unknown, optional }
    }

    /// Looks for a legal order.
    pub(crate) fn search(&self, budget: &Budget) -> SearchEnd {
        match self.puts.slots.max(self.takes.slots).max(self.empties.slots) {
            0..=64 => Search::<u64>::new(self, budget).run(),
            65..=256 => Search::<[u64; 4]>::new(self, budget).run(),
            _ => Search::<Box<[u64]>>::new(self, budget).run(),
        }
    }
}

struct Search<'a, S> {
    queue: &'a Queue,
    budget: &'a Budget,
    visited: FxHashSet<Configuration<S>>,
    /// Configurations to visit, the most promising last.
    left: Vec<Visit<S>>,
    counts: IndexSet<Box<[u32]>, FxBuildHasher>,
    reached: EventPosition,
}

impl<'a, S: Slots> Search<'a, S> {
    fn new(queue: &'a Queue, budget: &'a Budget) -> Search<'a, S> {
        let mut counts = IndexSet::default();
        counts.insert(vec![0; queue.optional.len()].into_boxed_slice());
        Search { queue, budget, visited: FxHashSet::default(), left: Vec::new(), counts, reached: 0 }
    }

    fn run(mut self) -> SearchEnd {
        let front = |side: &Side| Front { first: 0, done: S::empty(side.slots) };
        let Queue { puts, takes, empties, .. } = self.queue;
        let first =
            Configuration { puts: front(puts), takes: front(takes), empties: front(empties), unknown: 0, optional: 0 };
        self.left.push(Visit { configuration: first, begun: 0 });

        while let Some(mut visit) = self.left.pop() {
            self.place_empties(&mut visit);
            let Configuration { takes, empties, .. } = &visit.configuration;
            let closes = self.queue.takes.closes(takes.first).min(self.queue.empties.closes(empties.first));
            // The puts that are left can come last.
            if closes == NEVER {
                return SearchEnd::Order;
            }

            self.reached = self.reached.max(closes);
            if self.visited.contains(&visit.configuration) {
                continue;
            }
            if let Some(spent) = self.spent() {
                return SearchEnd::GaveUp { reached: self.reached, spent };
            }
            self.visited.insert(visit.configuration.clone());
            self.branch(&visit);
        }
        SearchEnd::NoOrder { until: self.reached }
    }

    /// Places every empty take that is possible at this cut.
    fn place_empties(&self, Visit { configuration, begun }: &mut Visit<S>) {
        let Queue { puts, takes, empties, .. } = self.queue;
        let closes = puts.closes(configuration.puts.first).min(takes.closes(configuration.takes.first));
        // An empty take cannot be placed here: one of the earlier takes began after a later operation had completed.
        if *begun > closes {
            return;
        }
        let possible = |&at: &u32| empties.all[at as usize].invoked < closes;
        loop {
            let next = empties.next(&configuration.empties).find(possible);
            let Some(at) = next else { return };
            empties.pass(&mut configuration.empties, at);
        }
    }

    /// Pushes the successors, the most promising last.
    fn branch(&mut self, Visit { configuration, begun }: &Visit<S>) {
        let Queue { puts, takes, empties, unknown, optional } = self.queue;
        let taken_by = takes.closes(configuration.takes.first).min(empties.closes(configuration.empties.first));
        let put_by = taken_by.min(puts.closes(configuration.puts.first));
        let mut next_puts: Vec<u32> = puts.next(&configuration.puts).collect();
        next_puts.retain(|&at| puts.all[at as usize].invoked < put_by);
        first_of_equals(puts, &mut next_puts, |_, _| true);
        let mut next_takes: Vec<u32> = takes.next(&configuration.takes).collect();
        next_takes.retain(|&at| takes.all[at as usize].invoked < taken_by);
        // A remaining empty take may need a cut before a later take begins.
        let any_will_do = empties.closes(configuration.empties.first) == NEVER;
        first_of_equals(takes, &mut next_takes, |first, other| {
            any_will_do || first.invoked <= other.invoked.max(*begun)
        });

        // Pairs a known put with the next take of unknown outcome.
        if let Some(&taker) = unknown.get(configuration.unknown as usize).filter(|&&taker| taker < taken_by) {
            for &at in next_puts.iter().rev() {
                let mut next = Visit { configuration: configuration.clone(), begun: taker.max(*begun) };
                puts.pass(&mut next.configuration.puts, at);
                next.configuration.unknown += 1;
                self.left.push(next);
            }
        }
        for &take in next_takes.iter().rev() {
            let value = takes.all[take as usize].value;
            let begun = takes.all[take as usize].invoked.max(*begun);
            let mut next = Visit { configuration: configuration.clone(), begun };
            takes.pass(&mut next.configuration.takes, take);
            if let Some(&put) = next_puts.iter().find(|&&at| puts.all[at as usize].value == value) {
                puts.pass(&mut next.configuration.puts, put);
                self.left.push(next);
            } else if let Some(optional) = optional.get(&value) {
                let counts = &self.counts[configuration.optional as usize];
                let used = counts[optional.place] as usize;
                if optional.begun.get(used).is_some_and(|&put| put < put_by) {
                    let mut counts = counts.clone();
                    counts[optional.place] += 1;
                    next.configuration.optional = self.counts.insert_full(counts).0 as u32;
                    self.left.push(next);
                }
            }
        }
    }

    /// Returns the part of the budget that has run out.
    fn spent(&self) -> Option<Spent> {
        let visited = self.visited.len() as u64;
        if visited > self.budget.configurations {
            return Some(Spent::Configurations(self.budget.configurations));
        }
        let limit = self.budget.bytes.unwrap_or(u64::MAX);
        if self.bytes() > limit {
            return Some(Spent::Bytes(limit));
        }
        let is_late = || self.budget.deadline.is_some_and(|deadline| Instant::now() >= deadline);
        (visited.is_multiple_of(16) && is_late()).then_some(Spent::Time)
    }

    fn bytes(&self) -> u64 {
        let Queue { puts, takes, empties, unknown, .. } = self.queue;
        let wide = size_of::<S>() == size_of::<Box<[u64]>>() && puts.slots.max(takes.slots).max(empties.slots) > 256;
        let outside = if wide { (puts.slots + takes.slots + empties.slots) / 8 + 48 } else { 0 };
        // A full collection doubles, and the old memory exists beside the new for a while.
        let grown = |length: usize, capacity: usize| if length >= capacity { 3 * capacity } else { capacity };
        let visited = grown(self.visited.len(), self.visited.capacity()) * (size_of::<Configuration<S>>() + 2);
        // A step pushes at most two configurations for each open operation.
        let left = grown(self.left.len() + 2 * puts.slots + takes.slots, self.left.capacity()) * size_of::<Visit<S>>();
        let counts = self.counts.capacity() * (self.queue.optional.len() * 4 + 48);
        let held = (self.visited.len() + self.left.len()) * outside + unknown.len() * 4;
        (visited + left + counts + held) as u64 + puts.bytes() + takes.bytes() + empties.bytes()
    }
}

/// For each value, keeps the operation that completes first, and those that it cannot replace.
fn first_of_equals(side: &Side, next: &mut Vec<u32>, replaces: impl Fn(&Timed, &Timed) -> bool) {
    next.sort_unstable();
    let mut kept = 0;
    for at in 0..next.len() {
        let this = &side.all[next[at] as usize];
        let is_replacement = |&other: &u32| {
            let other = &side.all[other as usize];
            other.value == this.value && replaces(other, this)
        };
        if !next[..kept].iter().any(is_replacement) {
            next[kept] = next[at];
            kept += 1;
        }
    }
    next.truncate(kept);
}
