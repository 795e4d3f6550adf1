//! Four clocks that stamp events. `a ► b` means that b knew of a: it happened later at the same node, or a message in
//! between led to it.
//!
//! | clock | `a ► b` | otherwise | size of a stamp |
//! | --- | --- | --- | --- |
//! | wall | a < b, unless clocks differ | the earlier one is less, unless clocks differ | a number |
//! | Lamport 1978 | a < b | any order | a number |
//! | vector | a < b | neither is less | a number for each node |
//! | hybrid (Kulkarni et al. 2014) | a < b | as the wall clock | two numbers |

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

use super::Bug;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

/// The kind of a clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    /// The clock of the machine.
    Wall,
    /// Counts events, and continues from the greatest number received.
    Lamport,
    /// Counts the events of each node.
    Vector,
    /// The greatest time of any clock, and the number of events since that time came.
    Hybrid,
}

/// The distance by which a hybrid clock may be ahead of the machine's, in milliseconds. A message with a stamp further
/// ahead is refused, so that one wrong clock can't mislead the others.
pub(crate) const MAX_AHEAD: u64 = 1_000;

/// A stamp. Each kind of clock uses some of the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Stamp {
    /// In milliseconds.
    pub time: u64,
    /// The number of events, or of those since `time`.
    pub count: u64,
    /// The number of events of each node.
    pub events: Vec<u64>,
}

impl Stamp {
    /// Compares two stamps. Returns `None` if neither is less.
    pub fn compare(&self, other: &Stamp) -> Option<Ordering> {
        let mut order = (self.time, self.count).cmp(&(other.time, other.count));
        for (mine, theirs) in self.events.iter().zip(&other.events) {
            match (order, mine.cmp(theirs)) {
                (_, Ordering::Equal) => {}
                (Ordering::Equal, found) => order = found,
                (known, found) if known == found => {}
                _ => return None,
            }
        }
        Some(order)
    }

    /// Raises this stamp to the smallest one that is at least as great as both.
    pub fn include(&mut self, other: &Stamp) {
        (self.time, self.count) = (self.time, self.count).max((other.time, other.count));
        raise(&mut self.events, &other.events);
    }

    /// A pair of numbers by which all nodes choose the same of two values. It agrees with [`Stamp::compare`].
    pub fn rank(&self) -> (u64, u64) {
        (self.time, self.count + self.events.iter().sum::<u64>())
    }
}

/// Raises each number to the other one in its place.
pub(crate) fn raise(numbers: &mut Vec<u64>, others: &[u64]) {
    numbers.resize(numbers.len().max(others.len()), 0);
    for (mine, theirs) in numbers.iter_mut().zip(others) {
        *mine = (*mine).max(*theirs);
    }
}

/// The clock of a node.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Clock {
    kind: Kind,
    bug: Option<Bug>,
    node: usize,
    /// The number of its own events.
    own: u64,
    /// The greatest stamp that it has given or received.
    last: Stamp,
}

impl Clock {
    /// Creates the clock of a new node.
    pub(crate) fn new(kind: Kind, bug: Option<Bug>, node: usize, nodes: usize) -> Clock {
        let events = if kind == Kind::Vector { vec![0; nodes] } else { Vec::new() };
        Clock { kind, bug, node, own: 0, last: Stamp { events, ..Stamp::default() } }
    }

    /// Continues after an event of this node that a restarted process finds on its disk.
    pub(crate) fn restore(&mut self, stamp: &Stamp) {
        self.follow(stamp);
        if self.bug != Some(Bug::EntryForgotten) {
            self.own = self.own.max(stamp.events.get(self.node).copied().unwrap_or(0));
        }
    }

    /// Stamps an event. `now` is the time of the machine, in milliseconds.
    pub(crate) fn tick(&mut self, now: u64) -> Stamp {
        decide::here();
        let Clock { kind, node, own, last, .. } = self;
        match kind {
            Kind::Wall => last.time = now,
            Kind::Lamport => last.count += 1,
            Kind::Vector => {
                *own += 1;
                last.events[*node] = *own;
            }
            Kind::Hybrid if now > last.time => (last.time, last.count) = (now, 0),
            Kind::Hybrid => last.count += 1,
        }
        last.clone()
    }

    /// Receives a stamp. Returns false if it is too far ahead, so that the message must be refused.
    pub(crate) fn receive(&mut self, stamp: &Stamp, now: u64) -> bool {
        decide::here();
        let is_bounded = self.kind == Kind::Hybrid && self.bug != Some(Bug::BoundMissing);
        if is_bounded && stamp.time > now + MAX_AHEAD {
            return false;
        }
        if self.bug != Some(Bug::ReceiptsIgnored) {
            self.follow(stamp);
        }
        true
    }

    /// Moves the clock, so that the next event gets a greater stamp.
    fn follow(&mut self, stamp: &Stamp) {
        if self.kind != Kind::Wall {
            self.last.include(stamp);
        }
    }
}

impl ShowState for Clock {
    fn show_state(&self, state: &mut ShownState) {
        state.field("clock", &self.last);
        state.field("own_events", &self.own);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An event, its stamp, and the number of events of each node that led to it.
    struct Event {
        node: usize,
        /// The time of its machine.
        now: u64,
        stamp: Stamp,
        knows: Vec<u64>,
    }

    impl Event {
        fn led_to(&self, other: &Event) -> bool {
            other.knows[self.node] >= self.knows[self.node]
        }
    }

    /// The machines' clocks are up to 300 ms ahead of the true time.
    const SKEW: [u64; 3] = [0, 300, 120];

    /// Lets three nodes exchange messages at random. The numbers only need to differ.
    fn events(kind: Kind, bug: Option<Bug>, restarts: bool) -> Vec<Event> {
        let mut clocks: Vec<Clock> = (0..3).map(|node| Clock::new(kind, bug, node, 3)).collect();
        let mut knows = vec![vec![0u64; 3]; 3];
        let (mut events, mut random) = (Vec::<Event>::new(), 1u64);
        for time in 0..600 {
            random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            let (node, from) = ((random >> 33) as usize % 3, (random >> 40) as usize);
            let now = time + SKEW[node];
            if restarts && time == 300 {
                clocks[node] = Clock::new(kind, bug, node, 3);
                for event in events.iter().filter(|event| event.node == node) {
                    clocks[node].restore(&event.stamp);
                }
                let last = events.iter().rfind(|event| event.node == node).expect("it had events");
                knows[node].clone_from(&last.knows);
            } else if random >> 60 < 6 && !events.is_empty() {
                let sent = &events[from % events.len()];
                assert!(clocks[node].receive(&sent.stamp, now));
                raise(&mut knows[node], &sent.knows);
            }
            knows[node][node] += 1;
            events.push(Event { node, now, stamp: clocks[node].tick(now), knows: knows[node].clone() });
        }
        events
    }

    /// The numbers of pairs whose effect has no greater stamp than the cause, and of pairs that the stamps order although
    /// neither led to the other.
    fn wrong(events: &[Event]) -> (usize, usize) {
        let (mut reversed, mut invented) = (0, 0);
        for (at, b) in events.iter().enumerate() {
            for a in &events[..at] {
                let order = a.stamp.compare(&b.stamp);
                reversed += usize::from(a.led_to(b) && order != Some(Ordering::Less));
                invented += usize::from(!a.led_to(b) && order.is_some());
            }
        }
        (reversed, invented)
    }

    #[test]
    fn logical_clocks_order_causes_before_effects_and_the_wall_clock_does_not() {
        for kind in [Kind::Lamport, Kind::Vector, Kind::Hybrid] {
            assert_eq!(wrong(&events(kind, None, true)).0, 0, "{kind:?}");
        }
        assert!(wrong(&events(Kind::Wall, None, false)).0 > 100);
    }

    #[test]
    fn only_vectors_show_that_neither_event_led_to_the_other() {
        assert_eq!(wrong(&events(Kind::Vector, None, true)), (0, 0));
        for kind in [Kind::Lamport, Kind::Hybrid] {
            assert!(wrong(&events(kind, None, false)).1 > 100, "{kind:?}");
        }
    }

    #[test]
    fn a_hybrid_clock_is_never_ahead_of_all_machines() {
        for Event { now, stamp, node, .. } in events(Kind::Hybrid, None, false) {
            assert!(stamp.time >= now && stamp.time <= now - SKEW[node] + 300, "{stamp:?} at {now}");
        }
    }

    #[test]
    fn each_defect_breaks_its_rule() {
        assert!(wrong(&events(Kind::Lamport, Some(Bug::ReceiptsIgnored), false)).0 > 100);
        assert!(wrong(&events(Kind::Vector, Some(Bug::EntryForgotten), true)).0 > 100);
        let far = Stamp { time: 7_000, ..Stamp::default() };
        assert!(!Clock::new(Kind::Hybrid, None, 0, 3).receive(&far, 5_000));
        let mut unbounded = Clock::new(Kind::Hybrid, Some(Bug::BoundMissing), 0, 3);
        assert!(unbounded.receive(&far, 5_000) && unbounded.tick(5_001).time == 7_000);
    }

    #[test]
    fn the_rank_agrees_with_the_order() {
        for kind in [Kind::Wall, Kind::Lamport, Kind::Vector, Kind::Hybrid] {
            let events = events(kind, None, false);
            for (a, b) in events.iter().zip(events.iter().skip(7)) {
                if let Some(order) = a.stamp.compare(&b.stamp) {
                    assert_eq!(a.stamp.rank().cmp(&b.stamp.rank()), order);
                }
            }
        }
    }
}
