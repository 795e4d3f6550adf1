//! Ranks the items of a diagram, by rules that know no protocol.
//!
//! An item earns points for a followed value, for being needed, for its kind, for the operation that it served, for being rare in the run, and for being close
//! to the failure. Each further item of the same name earns less, so that a short diagram shows many different steps.

use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};

use shakedown_checkers::sorting::SharedSort;

use super::items::{Item, Source, is_takeover};
use super::scene::{Actor, CLIENTS, Scene};
use super::{Delivery, Kind};
use crate::explain::witness::Proof;
use crate::record::trace::TraceLine;
use crate::record::traffic::{CHOICES, DiskSync, LOCK_WAIT, Message};

/// The points of the failure itself, which no other item reaches.
const FAILURE: i64 = 1_000;
/// The number of operations whose own rows rank above messages. With more, a long proof would leave no room for those.
const LEADING: usize = 3;

/// Returns the items in their order, each with its rank.
pub fn ranked<'a>(scene: &'a Scene<'a>, items: Vec<Item<'a>>) -> Vec<(usize, Item<'a>)> {
    let scorer = Scorer::of(scene, &items);
    let mut points: Vec<i64> = items.iter().map(|item| scorer.points(item)).collect();
    let mut repeats: HashMap<_, i64> = HashMap::new();
    let mut steps: HashMap<(Actor<'a>, u64), i64> = HashMap::new();
    for position in best_first(&points) {
        let item = &items[position];
        let operation = scene.proof(item.operation).map(|proof| proof.index).filter(|_| item.kind() == Kind::Message);
        let earlier =
            repeats.entry((item.kind(), item.name(), item.has(Delivery::Lost), operation, item.values)).or_default();
        let step = if matches!(item.kind(), Kind::Fault | Kind::Completion | Kind::Log) { 6 } else { 12 };
        points[position] -= step * (*earlier).min(8) + (*earlier).min(40);
        *earlier += 1;
        if item.kind() == Kind::Event {
            // Events of one node at one time tend to describe the same step.
            let earlier = steps.entry((item.places[0].actor, item.at)).or_default();
            points[position] -= 15 * *earlier;
            *earlier += 1;
        }
    }
    let mut ranks = vec![0; items.len()];
    for (rank, position) in best_first(&points).into_iter().enumerate() {
        ranks[position] = rank;
    }
    ranks.into_iter().zip(items).collect()
}

/// Returns the positions in `points`, highest first. Among equals, the later item comes first.
fn best_first(points: &[i64]) -> Vec<usize> {
    let mut positions: Vec<usize> = (0..points.len()).collect();
    positions.sort_unstable_by_key(|&position| Reverse((points[position], position)));
    positions
}

/// The last message that the failing node received, the last one that its sender had received, and so on.
fn last_chain<'a>(scene: &Scene<'a>) -> Vec<&'a Message> {
    let last_before = |node: &str, time: u64| {
        let received = scene.traffic.messages.iter().filter(|message| message.to == node && !message.is_overhead);
        received.filter(|message| message.arrived.is_some_and(|at| at <= time)).max_by_key(|message| message.arrived)
    };

    let last = scene.detected_on.and_then(|node| last_before(node, scene.end));
    std::iter::successors(last, |message| last_before(&message.from, message.sent)).take(LEADING).collect()
}

fn needed_requests<'a>(scene: &Scene<'a>) -> Vec<&'a Message> {
    let mut requests = HashMap::new();
    for message in scene.traffic.messages.iter().filter(|message| message.from == CLIENTS && !message.is_overhead) {
        let Some(operation) = message.operation.and_then(|index| scene.operations.get(&index)) else { continue };
        let has_arrived = message.arrived.is_some_and(|at| at <= scene.end);
        if has_arrived && scene.is_planned(*operation) && scene.proof(message.operation).is_none() {
            requests.insert(operation.index(), message);
        }
    }

    let are_needed = scene.record.is_reduced() && scene.wrong.is_some() && requests.len() <= LEADING;
    if are_needed { requests.into_values().collect() } else { Vec::new() }
}

struct Scorer<'a> {
    scene: &'a Scene<'a>,
    /// The number of messages, events and log lines of each name in the whole run.
    frequencies: HashMap<(Kind, &'a str), u64>,
    /// The times of all items, in order.
    times: Vec<u64>,
    /// The time to which items should be close.
    focus: u64,
    /// The start of the first fault or operation of the proof. Earlier items mostly belong to the start of the cluster.
    onset: u64,
    /// The time of the last change of leader after the onset.
    last_takeover: Option<u64>,
    /// The starts of the faults, in order.
    faults: Vec<u64>,
    /// The times at which each node sent a message for an operation of the proof, in order.
    sends: HashMap<&'a str, Vec<u64>>,
    /// The machines that answered the wrong operation, or at which the failure was detected.
    suspects: HashSet<Actor<'a>>,
    /// The operations of the proof that ended last.
    leading: Vec<u64>,
    /// The last messages that led to a failure inside the system.
    chain: Vec<&'a Message>,
    /// The last request that arrived for each planned operation outside the proof, if a reduction has left only a few.
    requests: Vec<&'a Message>,
}

impl<'a> Scorer<'a> {
    fn of(scene: &'a Scene<'a>, items: &[Item<'a>]) -> Scorer<'a> {
        let mut frequencies = HashMap::new();
        let messages = scene.traffic.messages.iter().map(|message| (Kind::Message, message.label.kind.as_str()));
        let events = scene.trace.iter().map(|line| (Kind::Event, line.event.as_str()));
        let logs = scene.traffic.logs.iter().map(|line| (Kind::Log, line.text("source").unwrap_or_default()));
        for name in messages.chain(events).chain(logs) {
            *frequencies.entry(name).or_default() += 1;
        }
        let mut sends: HashMap<&str, Vec<u64>> = HashMap::new();
        let mut suspects: HashSet<Actor<'a>> = scene.detected_on.map(Actor::Machine).into_iter().collect();
        for message in scene.traffic.messages.iter().filter(|message| scene.proof(message.operation).is_some()) {
            sends.entry(&message.from).or_default().push(message.sent);
            let (from, to) = scene.ends(message);
            if message.operation == scene.wrong && to.is_client() {
                suspects.insert(from);
            }
        }
        let phases = scene.record.phases;
        // An invariant that is checked at the end of the run was usually broken before healing.
        let is_final = scene.wrong.is_none() && scene.end >= phases.ended && scene.record.recovered;
        let starts = items.iter().filter(|item| matches!(item.kind(), Kind::Fault | Kind::Invocation));
        let onset = starts.map(|item| item.at).min().unwrap_or_default();
        let takeovers = scene.trace.iter().filter(|line| (onset..=scene.end).contains(&line.time));
        let mut proofs: Vec<&Proof> = scene.proofs.iter().collect();
        proofs.shared_sort_by_key(|proof| Reverse(proof.to.unwrap_or(proof.from)));
        Scorer {
            scene,
            leading: proofs.iter().take(LEADING).map(|proof| proof.index).collect(),
            last_takeover: takeovers.filter(|line| is_takeover(scene, line)).map(|line| line.time).max(),
            frequencies,
            times: items.iter().map(|item| item.at).collect(),
            focus: if is_final { phases.healed } else { scene.end },
            onset,
            faults: items.iter().filter(|item| item.kind() == Kind::Fault).map(|item| item.at).collect(),
            sends,
            chain: last_chain(scene),
            requests: needed_requests(scene),
            suspects,
        }
    }

    fn points(&self, item: &Item<'a>) -> i64 {
        let is_wrong = item.operation == self.scene.wrong;
        let is_source = item.operation.is_some_and(|index| self.scene.anomaly.sources.contains(&index));
        let own = match item.source {
            Source::Failure => return FAILURE,
            Source::Completion(..) if is_wrong => return FAILURE,
            Source::Invocation(..) if is_wrong => return 140,
            Source::Completion(proof, _) | Source::Invocation(proof, _) if !self.leading.contains(&proof.index) => {
                return 60;
            }
            Source::Completion(..) => return if is_source { 150 } else { 200 },
            Source::Invocation(proof, _) if proof.to.is_none() => return 150,
            Source::Invocation(..) => return if is_source { 70 } else { 115 },
            Source::Fault(_) if self.scene.record.is_reduced() && self.faults.len() <= LEADING => return 200,
            Source::Fault(_) => return 130 + self.closeness(item) / 4,
            Source::Event(line) if self.scene.evidence.contains(line) => return 200,
            Source::Event(_) if self.is_last_takeover(item) => return 135,
            Source::Message(message) if message.is_overhead => {
                return self.closeness(item) + 40 * i64::from(item.has(Delivery::Lost));
            }
            Source::Message(message) if self.requests.contains(&message) => return 145,
            Source::Message(message) if self.chain.contains(&message) => 75,
            // Clients outside the proof retry and get redirected during most faults.
            Source::Message(_) if self.scene.proof(item.operation).is_none() && item.has_client() => 15,
            Source::Message(_) if item.has(Delivery::Lost) || item.has(Delivery::Late) => 45,
            Source::Message(message) if message.is_late || message.is_duplicate => 45,
            Source::Message(message) if message.session.is_some() => 40,
            Source::Message(_) => 20,
            Source::Sync(sync) => self.sync(sync),
            Source::File(change, _) => {
                if change.is_loss {
                    110
                } else {
                    35
                }
            }
            Source::Event(line) => self.event(line),
            Source::Log(line) => 40 + self.shared_subject(line),
        };
        let is_at_suspect = item.places.iter().any(|place| {
            self.suspects.contains(&place.actor) || place.receiver.is_some_and(|(to, _)| self.suspects.contains(&to))
        });
        let early = if item.until < self.onset { 15 } else { 0 };
        own + self.evidence(item)
            + self.involvement(item)
            + self.rarity(item)
            + self.closeness(item)
            + 8 * i64::from(is_at_suspect)
            - early
    }

    /// The points for what a value or an experiment says about an item.
    fn evidence(&self, item: &Item<'a>) -> i64 {
        let operation = item.operation.and_then(|index| self.scene.operations.get(&index));
        // Every later read returns the value again.
        let is_bystander = operation.is_some_and(|operation| {
            self.scene.proof(item.operation).is_none()
                && !(self.scene.record.is_reduced() && self.scene.is_planned(*operation))
        });

        match item.is_needed {
            Some(true) => 45,
            Some(false) => -15,
            None if !item.values.is_any() || is_bystander => 0,
            None if item.has_client() => 30,
            None => 65,
        }
    }

    fn is_last_takeover(&self, item: &Item<'a>) -> bool {
        let Source::Event(line) = item.source else { return false };
        self.last_takeover == Some(item.at) && is_takeover(self.scene, line)
    }

    fn involvement(&self, item: &Item<'a>) -> i64 {
        let scene = self.scene;
        let Some(operation) = item.operation.and_then(|index| scene.operations.get(&index)) else { return 0 };
        match scene.proof(item.operation) {
            Some(proof) if scene.anomaly.sources.contains(&proof.index) => 20,
            Some(proof) if scene.wrong == Some(proof.index) => 40,
            Some(proof) if self.leading.contains(&proof.index) => 32,
            Some(_) => 10,
            // Reduction has removed the planned operations that the failure doesn't need.
            None if scene.record.is_reduced() && operation.invoked_at() < Some(scene.record.phases.healed) => 20,
            None => 0,
        }
    }

    /// Returns 40 points for a name that occurs once, and 7 less for each doubling.
    fn rarity(&self, item: &Item<'a>) -> i64 {
        let frequency = self.frequencies.get(&(item.kind(), item.name()));
        frequency.map_or(0, |frequency| (40 - 7 * i64::from(frequency.ilog2())).max(0))
    }

    /// Returns 40 points at the focus or 28 at the start of a fault, and 6 less for each doubling of the distance in items.
    fn closeness(&self, item: &Item<'a>) -> i64 {
        let position = |time: u64| self.times.partition_point(|&other| other <= time);
        // Of repeated messages, the last one counts. Syncs and events that merely continue are routine.
        let until = if item.kind() == Kind::Message { item.until } else { item.at };
        let points = |most: i64, time: u64| {
            let between = position(time.clamp(item.at, until)).abs_diff(position(time));
            (most - 6 * i64::from((between / 2 + 1).ilog2())).max(0)
        };
        let next = self.faults.partition_point(|&began| began < item.at);
        let nearest = self.faults.iter().skip(next.saturating_sub(1)).take(2);
        nearest.map(|&began| points(28, began)).fold(points(40, self.focus), i64::max)
    }

    /// Rewards a sync that failed or never ended, and one during which its node already sent a message of the proof.
    fn sync(&self, sync: &DiskSync) -> i64 {
        let Some(ended) = sync.ended.filter(|_| !sync.is_faulty) else {
            return if self.scene.traffic.files.is_empty() { 75 } else { 120 };
        };
        let sends = self.sends.get(sync.node.as_str()).map_or(&[][..], Vec::as_slice);
        let next = sends.get(sends.partition_point(|&sent| sent < sync.began));
        // Beside a write, a missing row would look like a missing sync.
        let beside_writes = if self.scene.traffic.files.is_empty() { 0 } else { 90 };
        beside_writes + if next.is_some_and(|&sent| sent < ended) { 15 } else { 0 }
    }

    fn event(&self, line: &TraceLine) -> i64 {
        let own = match line.event.as_str() {
            _ if is_takeover(self.scene, line) => 65,
            choice if CHOICES.contains(&choice) => 65,
            LOCK_WAIT => 50,
            "started" => 35,
            // The row of the fault and the lane show these already.
            "stopped" | "paused" if line.fields.is_empty() => 0,
            _ => 20,
        };
        let is_like_detection = self.scene.subject.event == Some(line.event.as_str());
        own + self.shared_subject(line) + 20 * i64::from(is_like_detection)
    }

    fn shared_subject(&self, line: &TraceLine) -> i64 {
        if self.scene.subject.is_named_by(line) { 25 } else { 0 }
    }
}
