//! Orders the events of a history by their times instead of their lines.
//!
//! A *tie* is a tick in which a process ends one operation and begins the next. The two are in order, but both are
//! concurrent with all operations of other processes that touch the tick.
//!
//! ```text
//!   p0  ├── a ──┼── b ──┤      a precedes b, and c precedes d
//!   p1  ├── c ──┼── d ──┤      in any such order of events, a also precedes d, or c precedes b
//! ```
//!
//! So positions can express only one process's ties in each tick. If there are more, their operations overlap by
//! position, only their rows are in order, and [`History::has_ties`] is true.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use rustc_hash::FxHashMap;

use super::{EventPosition, History, NEVER, NO_TIME, OperationId};

/// The order of events in a tick in which several processes have ties.
#[derive(Clone, Copy)]
pub enum TieOrder<'a> {
    /// Keeps the ties of the process that the function selects. This allows more orders of operations than the source.
    OfOne(&'a dyn Fn(&[u32]) -> Option<u32>),
    /// Keeps all ties, interleaved by a seed for each time, or evenly for 0. This allows fewer orders than the source.
    Interleaved(&'a dyn Fn(u64) -> u64),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct TimedEvent {
    time: u64,
    /// `None` for the nemesis.
    process: Option<u32>,
    row: u32,
    is_completion: bool,
    position: EventPosition,
    /// The place within the tick: a third of it, and a fraction of that third.
    rank: (Third, u32),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Third {
    Invocations,
    Ties,
    Completions,
}

/// The fraction 1 in a rank.
const WHOLE: u64 = 1 << 31;

impl History {
    /// For files of events: a client continues as a new process at each tie that positions cannot express.
    pub(super) fn split_at_ties(&self) -> History {
        let (mut history, _) = self.without_ties(TieOrder::OfOne(&|processes| processes.first().copied()));
        let mut greatest = history.process.iter().copied().max().unwrap_or_default();
        let mut current: FxHashMap<u32, (u32, EventPosition)> = FxHashMap::default();

        for row in 0..history.len() {
            let client = history.process[row];
            let (process, busy_until) = current.entry(client).or_insert((client, 0));
            if *busy_until > history.invoked[row] {
                greatest = greatest.wrapping_add(1);
                *process = greatest;
            }
            *busy_until = history.completed[row];
            history.process[row] = *process;
        }
        history
    }

    /// The flag is true if several processes have ties in one tick.
    fn events_by_time(&self, order: TieOrder<'_>) -> (Vec<TimedEvent>, bool) {
        let mut events = self.timed_events();
        events.sort_by_key(|event| event.time);

        let mut has_ties = false;
        for tick in events.chunk_by_mut(|one, next| one.time == next.time).filter(|tick| tick.len() > 1) {
            has_ties |= arrange(tick, order) > 1;
        }
        (events, has_ties)
    }

    /// All events, with times that never decrease within a process.
    fn timed_events(&self) -> Vec<TimedEvent> {
        let times = self.times_by_position();
        let mut events = Vec::with_capacity(times.len());
        let mut add = |time, process, row, is_completion, position| {
            let third = if is_completion { Third::Completions } else { Third::Invocations };
            events.push(TimedEvent { time, process, row, is_completion, position, rank: (third, WHOLE as u32 / 2) });
        };

        let mut latest: FxHashMap<u32, u64> = FxHashMap::default();
        for operation in self.operations() {
            let time = latest.entry(operation.process()).or_default();
            for (position, is_completion) in [(operation.invoked(), false), (operation.completed(), true)] {
                if position != NEVER && (is_completion || self.has_real_time()) {
                    *time = times[position as usize].max(*time);
                    add(*time, Some(operation.process()), operation.id().0, is_completion, position);
                }
            }
        }
        for event in &self.nemesis {
            add(times[event.position as usize], None, 0, false, event.position);
        }
        events
    }

    fn times_by_position(&self) -> Vec<u64> {
        let mut times = vec![NO_TIME; self.events as usize];
        for row in 0..self.len() {
            times[self.invoked[row] as usize] = self.invoked_at[row];
            if self.completed[row] != NEVER {
                times[self.completed[row] as usize] = self.completed_at[row];
            }
        }

        let mut previous = 0;
        for time in &mut times {
            if *time == NO_TIME {
                *time = previous;
            }
            previous = *time;
        }
        times
    }

    fn with_events(&self, events: &[TimedEvent]) -> (History, Vec<OperationId>) {
        let mut places = vec![NEVER; self.events as usize];
        events.iter().zip(0..).for_each(|(event, place)| places[event.position as usize] = place);
        let moved = |position: EventPosition| places.get(position as usize).copied().unwrap_or(NEVER);

        let mut rows: Vec<usize> = (0..self.len()).collect();
        rows.sort_unstable_by_key(|row| moved(self.invoked[*row]));
        let mut ids = vec![OperationId(0); rows.len()];
        rows.iter().zip(0..).for_each(|(row, id)| ids[*row] = OperationId(id));

        let mut history = History { has_ties: false, ..self.with_rows(&rows) };
        history.invoked.iter_mut().chain(&mut history.completed).for_each(|position| *position = moved(*position));
        assert!(history.invoked.is_sorted(), "the operations are in invocation order");

        history.finals = self.finals.iter().map(|id| ids[id.row()]).collect();
        history.errors = self.errors.iter().map(|(id, error)| (ids[id.row()], *error)).collect();
        history.sort_errors();
        history.nemesis.clone_from(&self.nemesis);
        history.nemesis.iter_mut().for_each(|event| event.position = moved(event.position));
        history.nemesis.sort_by_key(|event| event.position);
        (history, rows.into_iter().map(|row| OperationId(row as u32)).collect())
    }
}

#[doc(hidden)]
impl History {
    /// True if some operations of a process overlap by position, although each `ok` one precedes the later rows.
    pub fn has_ties(&self) -> bool {
        self.has_ties
    }

    /// Returns the history with its events in the order of their times. The operations of one process keep their order,
    /// and an event without a time keeps its place behind the previous one.
    #[must_use]
    pub fn in_order_of_times(&self) -> History {
        let (events, has_ties) = self.events_by_time(TieOrder::OfOne(&|_| None));
        History { has_ties, ..self.with_events(&events).0 }
    }

    /// Returns a history whose positions are its whole order, and the present id of each of its operations.
    pub fn without_ties(&self, order: TieOrder<'_>) -> (History, Vec<OperationId>) {
        self.with_events(&self.events_by_time(order).0)
    }
}

/// Orders the events of one tick, and returns the number of processes with ties.
fn arrange(tick: &mut [TimedEvent], order: TieOrder<'_>) -> usize {
    tick.sort_unstable();
    let has_tie = |own: &&mut [TimedEvent]| own.windows(2).any(|pair| pair[0].is_completion && !pair[1].is_completion);
    let tied: Vec<_> = tick.chunk_by_mut(|one, next| one.process == next.process).filter(has_tie).collect();
    let processes: Vec<u32> = tied.iter().filter_map(|own| own[0].process).collect();

    let selected = match order {
        TieOrder::OfOne(select) if processes.len() > 1 => select(&processes),
        _ => processes.first().copied(),
    };

    for own in tied {
        match order {
            TieOrder::OfOne(_) => spread(own, own[0].process == selected, 0),
            TieOrder::Interleaved(seed) => spread(own, true, seed(own[0].time)),
        }
    }
    tick.sort_unstable_by_key(|event| (event.rank, event.position));
    processes.len()
}

/// Spreads the events of one process over a tick. Even steps are the best guess at their true order, which searches
/// try first.
fn spread(own: &mut [TimedEvent], keeps_ties: bool, seed: u64) {
    let steps = own.iter().filter(|event| event.is_completion).count() as u64;
    let fraction = |step: u64| match seed {
        0 => (step + 1) * WHOLE / (steps + 1),
        _ => BuildHasherDefault::<DefaultHasher>::new().hash_one((seed, own[0].row, step)) % WHOLE,
    };
    let mut fractions: Vec<u64> = (0..steps).map(fraction).collect();
    fractions.sort_unstable();

    let last = own.len() - 1;
    let mut completions = 0;
    for (nth, event) in own.iter_mut().enumerate() {
        completions += usize::from(event.is_completion);
        event.rank.1 = completions.checked_sub(1).map_or(0, |step| fractions[step] as u32) + nth as u32;
        if keeps_ties && completions > 0 && !(nth == last && event.is_completion) {
            event.rank.0 = Third::Ties;
        }
    }
}
