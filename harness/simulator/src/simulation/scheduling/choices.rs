//! The choices that a scheduler, a kernel or a network may make between ordinary results: where a task yields, where a
//! write is split, in which order a directory is listed, and so on.
//!
//! A drawn plan has a [`Chance`] for each kind. A run records the resulting [`Choice`]s, so that a reduction can list
//! them in the plan and remove them one by one. A choice names its place by counting, not by time, so it stays in place
//! when others are removed.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Serialize};
use shakedown_record::traffic::CHOICES;
use xxhash_rust::xxh3::xxh3_64;

use crate::simulation::chance::mix;
use crate::simulation::host::Host;
use crate::simulation::trace::chronicle;
use crate::simulation::trace::event::{FieldValue, TraceEvent};
use crate::simulation::trace::spans::Fields;

/// The payload of a TCP segment on Ethernet.
const SEGMENT_BYTES: u64 = 1_448;
/// Clients reuse their connections, so the first write of one is rare.
const VANISHES_AT_FIRST_PERCENT: u8 = 25;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ChoiceKind {
    /// A task yields at an await that is ready.
    Yield,
    /// A thread loses its turn.
    Preemption,
    /// A write arrives in two pieces.
    Split,
    /// A node lists its directories in the order of a hash of the names.
    Listing,
    /// A full disk takes a part of a write.
    PartialWrite,
    /// `accept` finds no free descriptor.
    AcceptError,
    /// A client is gone for good in the middle of a write, and its connection stays open at the server.
    Vanish,
    /// A node has a new address after a restart.
    NewAddress,
}

const _: () = {
    let mut at = 0;
    while at < ChoiceKind::ALL.len() {
        assert!(ChoiceKind::ALL[at] as usize == at, "`ALL` has each kind at the position of its event");
        at += 1;
    }
};

impl ChoiceKind {
    /// In the order of their events in [`CHOICES`].
    pub const ALL: [ChoiceKind; CHOICES.len()] = [
        ChoiceKind::Yield,
        ChoiceKind::Preemption,
        ChoiceKind::Split,
        ChoiceKind::Listing,
        ChoiceKind::PartialWrite,
        ChoiceKind::AcceptError,
        ChoiceKind::Vanish,
        ChoiceKind::NewAddress,
    ];
    /// These change only the timing.
    pub(crate) const OF_TIMING: [ChoiceKind; 3] = [ChoiceKind::Yield, ChoiceKind::Preemption, ChoiceKind::Split];

    pub fn event(self) -> &'static str {
        CHOICES[self as usize]
    }

    /// True if it can fail a request of a correct service. Such choices end with the faults.
    pub(crate) fn is_fault(self) -> bool {
        matches!(self, ChoiceKind::AcceptError | ChoiceKind::Vanish | ChoiceKind::NewAddress)
    }

    fn is_of_own_nodes(self) -> bool {
        !matches!(self, ChoiceKind::Split | ChoiceKind::Vanish | ChoiceKind::NewAddress)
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
    /// The number of the task or the socket on its host, or of the kind of a program's system call. Otherwise 0.
    pub of: u32,
    /// The number of the task's poll, of the socket's write, or of the host's occasion for this kind.
    pub nth: u32,
    /// The ready awaits before a yield, the bytes before the cut in a write, or the seed of a listing.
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
    are_faults_on: AtomicBool,
    log: Mutex<Log>,
}

#[derive(Default)]
struct Log {
    made: Vec<Choice>,
    has_fault: bool,
    events: Vec<TraceEvent>,
    /// The points of each kind that each host has passed, unless a task or a socket counts them.
    points: BTreeMap<(ChoiceKind, Host), u32>,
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
            are_faults_on: AtomicBool::new(false),
            log: Mutex::default(),
        }
    }

    /// False if no choice of this kind is ever made on the host.
    pub(crate) fn may_choose(&self, kind: ChoiceKind, host: Host) -> bool {
        let is_planned = self.chances[kind as usize].is_some() || !self.listed.is_empty();
        is_planned && (host < self.own_nodes || !kind.is_of_own_nodes())
    }

    /// Marks the beginning or the end of the faults.
    pub(crate) fn set_faults(&self, are_on: bool) {
        self.are_faults_on.store(are_on, Ordering::Relaxed);
    }

    /// Decides on the next occasion that a host has for a kind.
    pub(crate) fn decide_next(&self, kind: ChoiceKind, host: Host, length: usize) -> Option<Decision> {
        if self.may_choose(kind, host) { self.decide(self.next_point(kind, host), length) } else { None }
    }

    /// Decides on a choice whose `after` is less than `length`.
    pub fn decide(&self, point: Point, length: usize) -> Option<Decision> {
        if point.kind.is_fault() && !self.are_faults_on.load(Ordering::Relaxed) {
            return None;
        }

        let decision = self.listed.get(&point).copied().or_else(|| self.draw(point, length as u64))?;
        ((decision.after as usize) < length).then_some(decision)
    }

    fn draw(&self, point: Point, length: u64) -> Option<Decision> {
        let chance = self.chances[point.kind as usize]?;
        let bits = mix(&[self.seeds[point.host], point.kind as u64, point.of.into(), point.nth.into()]);

        let needs_segments = point.kind == ChoiceKind::Split && length > SEGMENT_BYTES;
        let percent = match point.kind {
            ChoiceKind::Split if needs_segments => chance.percent.max(50),
            ChoiceKind::Vanish if point.nth == 1 => chance.percent.max(VANISHES_AT_FIRST_PERCENT),
            _ => chance.percent,
        };
        if bits % 100 >= percent.into() {
            return None;
        }

        let below = |stream: u64, end: u64| mix(&[bits, stream]) % end.max(1);
        let after = match point.kind {
            // Most polls pass only a few awaits.
            ChoiceKind::Yield => below(1, [4, 4, 4, 4, 8, 8, 24, length][below(2, 8) as usize]),
            ChoiceKind::Preemption | ChoiceKind::AcceptError | ChoiceKind::NewAddress => 0,
            ChoiceKind::Listing => below(1, length),
            ChoiceKind::PartialWrite => 1 + below(1, length.saturating_sub(1)),
            ChoiceKind::Vanish => below(1, 2) * below(2, length),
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

    pub(crate) fn next_point(&self, kind: ChoiceKind, host: Host) -> Point {
        let nth = *self.log().points.entry((kind, host)).and_modify(|points| *points += 1).or_insert(1);
        Point { kind, host, of: 0, nth }
    }

    /// Records that a decision has taken effect. Only listed ones become events, because thousands may be drawn.
    pub fn record(&self, decision: Decision, describe: impl FnOnce() -> Fields) {
        let Decision { point: Point { kind, host, of, nth }, after, wait_ms } = decision;
        let mut log = self.log();
        log.has_fault |= kind.is_fault();
        log.made.push(Choice { kind, host: self.names[host].to_string(), of, nth, after, wait_ms });

        if self.listed.contains_key(&decision.point) {
            let mut fields = describe();
            for (name, number) in [("after", u64::from(after)), ("wait_ms", wait_ms.into())] {
                if number > 0 {
                    fields.push((name, FieldValue::Number(number)));
                }
            }
            chronicle::note_event(host, kind.event());
            log.events.push(TraceEvent { time: 0, host, event: kind.event(), fields });
        }
    }

    /// The events since the last call, without their time.
    pub(crate) fn take_events(&self) -> Vec<TraceEvent> {
        if self.listed.is_empty() { Vec::new() } else { std::mem::take(&mut self.log().events) }
    }

    pub(crate) fn has_made_fault(&self) -> bool {
        self.log().has_fault
    }

    pub(crate) fn take_choices(&self) -> Vec<Choice> {
        std::mem::take(&mut self.log().made)
    }

    fn log(&self) -> MutexGuard<'_, Log> {
        self.log.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
