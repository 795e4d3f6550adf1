//! The choices that a scheduler or a network may make without any fault: where a task yields, where a thread loses its
//! turn, and where a write is split.
//!
//! A drawn plan has a [`Chance`] for each kind. A run records the resulting [`Choice`]s, so that a reduction can list
//! them in the plan and remove them one by one. A choice names its place by counting, not by time, so it stays in place
//! when others are removed.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use shakedown_results::record::traffic::{TASK_YIELDED, THREAD_PREEMPTED, WRITE_SPLIT};
use xxhash_rust::xxh3::xxh3_64;

use crate::simulation::chance::mix;
use crate::simulation::host::Host;
use crate::simulation::trace::event::{FieldValue, TraceEvent};
use crate::simulation::trace::spans::Fields;

/// The payload of a TCP segment on Ethernet.
const SEGMENT_BYTES: u64 = 1_448;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChoiceKind {
    /// A task yields at an await that is ready.
    Yield,
    /// A thread loses its turn.
    Preemption,
    /// A write arrives in two pieces.
    Split,
}

impl ChoiceKind {
    pub const ALL: [ChoiceKind; 3] = [ChoiceKind::Yield, ChoiceKind::Preemption, ChoiceKind::Split];

    pub fn event(self) -> &'static str {
        match self {
            ChoiceKind::Yield => TASK_YIELDED,
            ChoiceKind::Preemption => THREAD_PREEMPTED,
            ChoiceKind::Split => WRITE_SPLIT,
        }
    }
}

/// How often the seed makes a choice of one kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Chance {
    pub kind: ChoiceKind,
    pub percent: u8,
    /// See [`Choice::after`]. It is drawn if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub after: Option<u32>,
    /// The shortest and the longest wait.
    pub wait_ms: [u16; 2],
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Choice {
    pub kind: ChoiceKind,
    pub host: String,
    /// The number of the task or the socket on its host. 0 for threads.
    pub of: u32,
    /// The number of the task's poll, of the socket's write, or of the point around a call.
    pub nth: u32,
    /// The ready awaits before a yield, or the bytes before a split.
    pub after: u32,
    /// The time for which the task, the thread or the second piece waits.
    pub wait_ms: u16,
}

/// A place at which a choice is possible. [`Choice`] describes the fields.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Point {
    pub kind: ChoiceKind,
    pub host: Host,
    pub of: u32,
    pub nth: u32,
}

#[derive(Clone, Copy)]
pub struct Decision {
    point: Point,
    pub after: u32,
    pub wait_ms: u16,
}

/// Decides the choices of one run, on any of its threads.
pub struct Chooser {
    names: Arc<[Arc<str>]>,
    /// A seed for each host.
    seeds: Vec<u64>,
    /// Tasks and threads race only on the service's own nodes, which come first.
    own_nodes: usize,
    chances: [Option<Chance>; ChoiceKind::ALL.len()],
    listed: BTreeMap<Point, Decision>,
    log: Mutex<Log>,
}

#[derive(Default)]
struct Log {
    made: Vec<Choice>,
    events: Vec<TraceEvent>,
    /// For each host, the points that its threads have passed.
    thread_points: BTreeMap<Host, u32>,
}

impl Chooser {
    pub fn new(
        seed: u64,
        names: &Arc<[Arc<str>]>,
        own_nodes: usize,
        chances: &[Chance],
        choices: &[Choice],
    ) -> Chooser {
        let mut listed = BTreeMap::new();
        for &Choice { kind, ref host, of, nth, after, wait_ms } in choices {
            // The hosts of the clients depend on the faults, which a reduction removes.
            let Some(host) = names.iter().position(|name| **name == **host) else { continue };
            let point = Point { kind, host, of, nth };
            listed.insert(point, Decision { point, after, wait_ms });
        }

        Chooser {
            names: Arc::clone(names),
            seeds: names.iter().map(|name| mix(&[seed, xxh3_64(name.as_bytes())])).collect(),
            own_nodes,
            chances: ChoiceKind::ALL.map(|kind| chances.iter().find(|chance| chance.kind == kind).copied()),
            listed,
            log: Mutex::default(),
        }
    }

    /// False if no choice of this kind is ever made on the host.
    pub fn may_choose(&self, kind: ChoiceKind, host: Host) -> bool {
        let is_planned = self.chances[kind as usize].is_some() || !self.listed.is_empty();
        is_planned && (kind == ChoiceKind::Split || host < self.own_nodes)
    }

    /// Decides on a choice whose `after` is less than `length`.
    pub fn decide(&self, point: Point, length: usize) -> Option<Decision> {
        let decision = self.listed.get(&point).copied().or_else(|| self.draw(point, length as u64))?;
        ((decision.after as usize) < length).then_some(decision)
    }

    fn draw(&self, point: Point, length: u64) -> Option<Decision> {
        let chance = self.chances[point.kind as usize]?;
        let bits = mix(&[self.seeds[point.host], point.kind as u64, point.of.into(), point.nth.into()]);

        let needs_segments = point.kind == ChoiceKind::Split && length > SEGMENT_BYTES;
        let percent = if needs_segments { chance.percent.max(50) } else { chance.percent };
        if bits % 100 >= percent.into() {
            return None;
        }

        let below = |stream: u64, end: u64| mix(&[bits, stream]) % end.max(1);
        let after = match point.kind {
            // Most polls pass only a few awaits.
            ChoiceKind::Yield => below(1, [4, 4, 4, 4, 8, 8, 24, length][below(2, 8) as usize]),
            ChoiceKind::Preemption => 0,
            ChoiceKind::Split if needs_segments && below(2, 4) > 0 => {
                SEGMENT_BYTES * (1 + below(1, (length - 1) / SEGMENT_BYTES))
            }
            // Headers and delimiters are at the two ends.
            ChoiceKind::Split => match below(3, 4) {
                0 => 1 + below(1, 8.min(length - 1)),
                1 => 1.max(length - 1),
                _ => 1 + below(1, length - 1),
            },
        };

        // Short waits are more frequent.
        let [least, most] = chance.wait_ms;
        let longer_by = below(4, 1 + below(5, u64::from(most.saturating_sub(least)) + 1));
        Some(Decision { point, after: chance.after.unwrap_or(after as u32), wait_ms: least + longer_by as u16 })
    }

    pub fn next_thread_point(&self, host: Host) -> Point {
        let nth = *self.log().thread_points.entry(host).and_modify(|points| *points += 1).or_insert(1);
        Point { kind: ChoiceKind::Preemption, host, of: 0, nth }
    }

    /// Records that a decision has taken effect. Only listed ones become events, because thousands may be drawn.
    pub fn record(&self, decision: Decision, describe: impl FnOnce() -> Fields) {
        let Decision { point: Point { kind, host, of, nth }, after, wait_ms } = decision;
        let mut log = self.log();
        log.made.push(Choice { kind, host: self.names[host].to_string(), of, nth, after, wait_ms });

        if self.listed.contains_key(&decision.point) {
            let mut fields = describe();
            for (name, number) in [("after", u64::from(after)), ("wait_ms", wait_ms.into())] {
                if number > 0 {
                    fields.push((name, FieldValue::Number(number)));
                }
            }
            log.events.push(TraceEvent { time: 0, host, event: kind.event(), fields });
        }
    }

    /// The events since the last call, without their time.
    pub fn take_events(&self) -> Vec<TraceEvent> {
        if self.listed.is_empty() { Vec::new() } else { std::mem::take(&mut self.log().events) }
    }

    pub fn take_choices(&self) -> Vec<Choice> {
        std::mem::take(&mut self.log().made)
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
