//! **Unordered queues** whose values repeat, with takes that found the queue empty (*empty takes*). At an empty take,
//! every value has been taken as often as it was put in.
//!
//! ```text
//!   p0  ──[ put 4 ]───────────────────────────────────────
//!   p1  ─────────────[ take → 4 ───────────────────── ]───      the empty take in the middle requires the take of 4
//!   p2  ─────────────────────[ take → empty ]─────────────      before it, and a new put for each other take of 4
//! ```
//!
//! The search walks the events and delays every operation as long as possible. A take takes effect when it completes. A
//! put takes effect when it completes, or earlier if a completing take needs its value. An empty take is *placed* at a
//! moment at which open takes can remove everything in the queue. A configuration consists of the open operations that
//! took effect, the contents of the queue, and the number of operations of unknown outcome that were used.
//!
//! These rules prune the tree without losing an order:
//! * **Equal operations by deadline.** Of open puts, or takes, of one value, the one that completes first takes effect
//!   first, those of unknown outcome last. Two that are open at the same moment can be exchanged in any order.
//! * **Empty queue.** If the queue is empty, every open empty take is placed, which has no cost.
//! * **Before a put.** Otherwise an empty take is placed just before a put completes, or when it completes itself. In
//!   between, the only changes are new takes, which could remove elements, and completing takes, which would be the
//!   first to remove them.
//! * **All at once.** If one empty take is placed, all open ones are.
//!
//! *Source:* this project; compared with a brute-force definition by tests.
//!
//! *Cost:* O(n log n) if no empty take has a choice. Each put that completes during an empty take may double the
//! configurations, but there are rarely enough open takes to empty the queue.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::History;
use crate::history::{EventPosition, NEVER, OperationId, Outcome, ValueId};
use crate::linearizability::Spent;
use crate::verdict::Budget;

use super::fifo_search::SearchEnd;
use super::minimize::{Kind, kind};

/// The operations of an unordered queue as of an event. Operations that were open then have an unknown outcome.
pub(super) struct Bag {
    operations: Vec<Known>,
    events: Vec<SearchEvent>,
    /// The invocations of the puts of each value that may not have happened, and the same for takes.
    optional_puts: FxHashMap<ValueId, Vec<EventPosition>>,
    optional_takes: FxHashMap<ValueId, Vec<EventPosition>>,
    /// Invocations of takes that may not have happened, and may have taken any value.
    unknown: Vec<EventPosition>,
}

#[derive(Clone, Copy)]
struct Known {
    kind: Kind,
    completed: EventPosition,
}

#[derive(Clone, Copy)]
struct SearchEvent {
    position: EventPosition,
    operation: u32,
    opens: bool,
}

/// A position among the events, and the effects up to there.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
struct Configuration {
    event: usize,
    /// The open operations that have taken effect.
    done: BTreeSet<u32>,
    /// The number of copies in the queue, by value.
    held: BTreeMap<ValueId, u32>,
    /// The number of optional operations that were used, by value.
    puts: BTreeMap<ValueId, u32>,
    takes: BTreeMap<ValueId, u32>,
    unknown: u32,
}

impl Configuration {
    fn elements(&self) -> usize {
        self.done.len() + self.held.len() + self.puts.len() + self.takes.len()
    }
}

impl Bag {
    /// Prepares the operations up to an event. Those that are not bound may have happened or not.
    pub(crate) fn new(
        history: &History,
        operations: &[OperationId],
        until: EventPosition,
        is_bound: impl Fn(OperationId) -> bool,
    ) -> Bag {
        let mut bag = Bag {
            operations: Vec::new(),
            events: Vec::new(),
            optional_puts: FxHashMap::default(),
            optional_takes: FxHashMap::default(),
            unknown: Vec::new(),
        };
        for &id in operations {
            let operation = history.operation(id);
            if operation.outcome() == Outcome::Fail || operation.invoked() >= until {
                continue;
            }
            let (position, completed) = (operation.invoked(), operation.completed());
            let is_known = operation.outcome() == Outcome::Ok && completed <= until && is_bound(id);
            let kind = kind(history, id);
            match kind {
                _ if is_known => {
                    let operation = bag.operations.len() as u32;
                    bag.operations.push(Known { kind, completed });
                    bag.events.push(SearchEvent { position, operation, opens: true });
                    bag.events.push(SearchEvent { position: completed, operation, opens: false });
                }
                Kind::Put(value) => bag.optional_puts.entry(value).or_default().push(position),
                Kind::Take(value) if completed <= until => bag.optional_takes.entry(value).or_default().push(position),
                // A take that was open at the end may have taken any value, or none.
                Kind::Take(_) | Kind::Unknown => bag.unknown.push(position),
                Kind::Empty if completed <= until => {}
                Kind::Empty => bag.unknown.push(position),
            }
        }
        bag.events.sort_unstable_by_key(|event| event.position);
        bag
    }

    /// Looks for a legal order.
    pub(crate) fn search(&self, budget: &Budget) -> SearchEnd {
        let search = Search { bag: self, event: 0, open: BTreeSet::new(), visited: FxHashSet::default(), held: 0 };
        search.run(budget)
    }
}

struct Search<'a> {
    bag: &'a Bag,
    /// Index of the next event, and the operations that are open there, sorted by completion.
    event: usize,
    open: BTreeSet<(EventPosition, u32)>,
    visited: FxHashSet<Configuration>,
    /// Number of entries in the visited configurations, for the memory limit.
    held: usize,
}

impl Search<'_> {
    fn run(mut self, budget: &Budget) -> SearchEnd {
        let mut left = vec![Configuration::default()];
        let mut reached = 0;
        while let Some(configuration) = left.pop() {
            if let Some(spent) = self.spent(budget) {
                return SearchEnd::GaveUp { reached, spent };
            }
            self.go_to(configuration.event);
            if self.follow(configuration, &mut left) {
                return SearchEnd::Order;
            }
            reached = self.bag.events.get(self.event).map_or(NEVER, |event| event.position).max(reached);
        }
        SearchEnd::NoOrder { until: reached }
    }

    /// Moves from event to event and pushes alternatives. Returns true if it reaches the end.
    fn follow(&mut self, mut now: Configuration, left: &mut Vec<Configuration>) -> bool {
        while let Some(&event) = self.bag.events.get(now.event) {
            let is_due = !event.opens && !now.done.remove(&event.operation);
            if is_due && !self.complete(&mut now, event, left) {
                return false;
            }

            now.event += 1;
            self.forward();
            if now.held.is_empty() {
                self.place_empties(&mut now);
            }
        }
        true
    }

    /// Lets an operation take effect at its completion. Returns false if this path of the search ends there.
    fn complete(&mut self, now: &mut Configuration, event: SearchEvent, left: &mut Vec<Configuration>) -> bool {
        let is_possible = match self.bag.operations[event.operation as usize].kind {
            Kind::Empty => self.empty_queue(now, event.position),
            Kind::Take(value) => self.take(now, value, event),
            Kind::Put(value) => self.put(now, value, event, left),
            Kind::Unknown => unreachable!("operations of unknown outcome are not known"),
        };

        // Placing the open empty takes may have marked this operation, which is no longer open.
        now.done.remove(&event.operation);
        is_possible
    }

    /// Completes a put. Returns false if it has a choice that was visited before.
    fn put(
        &mut self,
        now: &mut Configuration,
        value: ValueId,
        event: SearchEvent,
        left: &mut Vec<Configuration>,
    ) -> bool {
        // Open empty takes can be placed just before this put, or later.
        let mut placed = now.clone();
        if self.has_empties(now) && self.empty_queue(&mut placed, event.position) {
            if !self.visit(now) {
                return false;
            }
            placed.event += 1;
            placed.done.remove(&event.operation);
            placed.held.insert(value, 1);
            left.push(placed);
        }

        *now.held.entry(value).or_default() += 1;
        true
    }

    /// Completes a take: of an element in the queue, or of the first put that can take effect.
    fn take(&self, now: &mut Configuration, value: ValueId, event: SearchEvent) -> bool {
        if let Some(count) = now.held.get_mut(&value) {
            *count -= 1;
            if *count == 0 {
                now.held.remove(&value);
            }
            return true;
        }

        let is_unused_put = |&&(_, at): &&(EventPosition, u32)| {
            self.bag.operations[at as usize].kind == Kind::Put(value) && !now.done.contains(&at)
        };
        if let Some(&(_, put)) = self.open.iter().find(is_unused_put) {
            now.done.insert(put);
            return true;
        }

        // Puts of unknown outcome are the last resort, and are used in order of invocation.
        let used = now.puts.get(&value).copied().unwrap_or(0);
        let next = self.bag.optional_puts.get(&value).and_then(|begun| begun.get(used as usize));
        let is_possible = next.is_some_and(|&begun| begun < event.position);
        if is_possible {
            now.puts.insert(value, used + 1);
        }
        is_possible
    }

    fn open_empties(&self, now: &Configuration) -> impl Iterator<Item = u32> {
        let is_empty = |&at: &u32| self.bag.operations[at as usize].kind == Kind::Empty && !now.done.contains(&at);
        self.open.iter().map(|&(_, at)| at).filter(is_empty)
    }

    fn has_empties(&self, now: &Configuration) -> bool {
        self.open_empties(now).next().is_some()
    }

    fn place_empties(&self, now: &mut Configuration) {
        let empties: Vec<u32> = self.open_empties(now).collect();
        now.done.extend(empties);
    }

    /// Empties the queue by takes that have begun, and places the open empty takes. Returns false if too few takes have
    /// begun.
    fn empty_queue(&self, now: &mut Configuration, moment: EventPosition) -> bool {
        let held = std::mem::take(&mut now.held);
        for (value, mut count) in held {
            for &(_, at) in &self.open {
                if count > 0 && self.bag.operations[at as usize].kind == Kind::Take(value) && now.done.insert(at) {
                    count -= 1;
                }
            }
            let begun = |takes: &[EventPosition]| takes.partition_point(|&begun| begun < moment) as u32;
            let optional = self.bag.optional_takes.get(&value).map_or(0, |takes| begun(takes));
            let used = now.takes.get(&value).copied().unwrap_or(0);
            let more = count.min(optional - used);
            if more > 0 {
                now.takes.insert(value, used + more);
            }
            now.unknown += count - more;
            if now.unknown > begun(&self.bag.unknown) {
                return false;
            }
        }
        self.place_empties(now);
        true
    }

    /// Records a configuration that has a choice. Returns false if it was visited before.
    fn visit(&mut self, now: &Configuration) -> bool {
        let is_new = self.visited.insert(now.clone());
        self.held += if is_new { now.elements() } else { 0 };
        is_new
    }

    fn forward(&mut self) {
        let event = self.bag.events[self.event];
        self.event += 1;
        self.set(event, event.opens);
    }

    fn go_to(&mut self, event: usize) {
        while self.event > event {
            self.event -= 1;
            let event = self.bag.events[self.event];
            self.set(event, !event.opens);
        }
        while self.event < event {
            self.forward();
        }
    }

    fn set(&mut self, event: SearchEvent, is_open: bool) {
        let open = (self.bag.operations[event.operation as usize].completed, event.operation);
        if is_open {
            self.open.insert(open);
        } else {
            self.open.remove(&open);
        }
    }

    /// Returns the part of the budget that has run out.
    fn spent(&self, budget: &Budget) -> Option<Spent> {
        let visited = self.visited.len();
        if visited as u64 > budget.configurations {
            return Some(Spent::Configurations(budget.configurations));
        }
        // Tree nodes are at least half full.
        let configurations = self.visited.capacity() * 2 * (size_of::<Configuration>() + 1) + self.held * 32;
        let known = self.bag.operations.len() * size_of::<Known>() + self.bag.events.len() * size_of::<SearchEvent>();
        let limit = budget.bytes.unwrap_or(u64::MAX);
        if (configurations + known) as u64 > limit {
            return Some(Spent::Bytes(limit));
        }
        budget.deadline.is_some_and(|deadline| Instant::now() >= deadline).then_some(Spent::Time)
    }
}
