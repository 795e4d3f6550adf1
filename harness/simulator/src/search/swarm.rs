//! Draws the configuration of a run. Features can suppress each other, so each run leaves out most of them (Groce et
//! al., "Swarm testing", 2012).

use std::ops::RangeInclusive;

use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_system::ModeInfo;
use shakedown_system::tuning::Switch;

use super::{Generator, kinds};
use crate::faults::{Kind, Tag};
use crate::plan::Plan;
use crate::simulation::network::boundaries::Boundary;

/// The faults that most failures need: a process loses its memory, or a node falls behind.
const STOPS: [Kind; 3] = [Kind::Kill, Kind::PowerLoss, Kind::PowerLoss];
const CUTS: [Kind; 3] = [Kind::Partition, Kind::Partition, Kind::OneWay];
/// The faults after which a node acts on outdated knowledge.
const DELAYS: [Kind; 5] = [Kind::LateMessage, Kind::LateMessage, Kind::SlowLink, Kind::Pause, Kind::Pause];

/// The faults that a system must tolerate permanently, each with the share of the runs that have it.
const BACKGROUND: [(Kind, f64); 9] = [
    (Kind::Loss, 0.15),
    (Kind::Delay, 0.2),
    (Kind::Reorder, 0.2),
    (Kind::Duplicate, 0.1),
    (Kind::LateMessage, 0.35),
    (Kind::OneWay, 0.12),
    (Kind::SlowLink, 0.12),
    (Kind::SlowSync, 0.15),
    (Kind::ClockDrift, 0.2),
];

/// On the slowest disks, this many syncs take as long as a client waits for a node.
const SYNCS_IN_ATTEMPT: u64 = 8;
/// With slower syncs, elections would not finish within their timeouts.
const SLOWEST_SYNC_MS: u64 = 36;

/// The faults of a run, and their rates.
#[derive(Debug)]
pub(super) struct Swarm {
    /// The kinds of faults in episodes. A repeated kind is drawn more often.
    pub kinds: Vec<Kind>,
    pub background: Vec<Kind>,
    pub boundaries: Vec<Boundary>,
    /// The mean time between the beginnings of two episodes.
    pub period_ms: u64,
    pub most_faults: u32,
    /// The number of episodes that wait for a boundary, for each one at a fixed time.
    pub at_boundaries: f64,
    /// The share of the episodes that end with an exposure.
    pub exposed: f64,
    /// The share of the exposures during which no client writes.
    pub held: f64,
    /// True if all episodes are about the same node.
    pub is_focused: bool,
}

impl Swarm {
    pub(crate) fn draw(possible: &[Kind], mode: &ModeInfo, chance: &mut Xoshiro256PlusPlus) -> Swarm {
        let mut boundaries = vec![Boundary::Send, Boundary::Send, Boundary::Receive, Boundary::Disk, Boundary::Start];
        let has_streams = !Kind::Stall.is_in(&mode.properties.never_meets);
        if has_streams {
            boundaries.push(Boundary::Connection);
        }

        // A connection takes longer than a datagram to get over a fault.
        let period_ms = spread(70..=400, chance) * if has_streams { 2 } else { 1 };
        Swarm {
            kinds: subset(possible, mode, chance),
            background: background(possible, mode, chance),
            boundaries: vec![pick(&boundaries, chance), pick(&boundaries, chance)],
            period_ms,
            most_faults: chance.random_range(2..=4),
            at_boundaries: pick(&[0.0, 0.4, 1.0], chance),
            exposed: pick(&[0.0, 0.6, 1.0, 1.0], chance),
            held: pick(&[0.0, 0.7], chance),
            is_focused: chance.random_bool(0.2),
        }
    }

    /// The same faults, with enough time between them for long procedures to complete.
    pub(crate) fn calmed(self) -> Swarm {
        Swarm { background: Vec::new(), period_ms: 6 * self.period_ms, ..self }
    }
}

fn background(possible: &[Kind], mode: &ModeInfo, chance: &mut Xoshiro256PlusPlus) -> Vec<Kind> {
    let mut kinds = Vec::new();
    for (kind, share) in BACKGROUND {
        // A system that states a bound has to work at that bound.
        let share = if kind == Kind::ClockDrift && mode.properties.drift_bound.is_some() { 0.7 } else { share };
        if possible.contains(&kind) && chance.random_bool(share) {
            kinds.push(kind);
        }
    }
    kinds
}

fn subset(possible: &[Kind], mode: &ModeInfo, chance: &mut Xoshiro256PlusPlus) -> Vec<Kind> {
    let mut structural = possible.to_vec();
    structural.retain(|kind| kind.has(Tag::Damages) || kind.has(Tag::ChangesMembers));
    if structural.contains(&Kind::Wipe) {
        structural.extend([Kind::Wipe; 3]);
    }

    let clocks = if mode.properties.drift_bound.is_some() { 0.35 } else { 0.1 };
    let groups: [(&[Kind], f64); 6] = [
        (&STOPS, 0.65),
        (&CUTS, 0.6),
        (&DELAYS, 0.55),
        (&structural, 0.6),
        (&[Kind::Transfer], 0.25),
        (&[Kind::ClockJump], clocks),
    ];

    let mut kinds = Vec::new();
    for (group, share) in groups {
        if chance.random_bool(share) {
            kinds.extend(group.choose(chance).filter(|kind| possible.contains(kind)));
        }
    }
    while kinds.is_empty() || chance.random_bool(0.4) {
        kinds.extend(kinds::any(possible, mode, chance));
    }
    kinds
}

/// A few kinds of faults after which a node has another process, disk, role or set of peers.
pub(super) fn changes(possible: &[Kind], mode: &ModeInfo, chance: &mut Xoshiro256PlusPlus) -> Vec<Kind> {
    let groups: [(&[Kind], f64); 6] = [
        (&STOPS, 0.5),
        (&[Kind::Wipe], 0.7),
        (&[Kind::Remove, Kind::Reconfigure], 0.7),
        (&[Kind::Transfer], 0.4),
        (&[Kind::Partition, Kind::OneWay], 0.35),
        (&[Kind::Pause, Kind::Pause, Kind::SlowSync], 0.4),
    ];

    let mut kinds = Vec::new();
    for (group, share) in groups {
        if chance.random_bool(share) {
            kinds.extend(group.iter().filter(|kind| possible.contains(kind)).choose(chance));
        }
    }
    while kinds.is_empty() || chance.random_bool(0.2) {
        kinds.extend(kinds::any(possible, mode, chance));
    }
    kinds
}

/// The clients of a run. A light load costs less, and overwrites less of the damage.
#[derive(Clone, Copy, Debug)]
pub(super) struct Intensity {
    /// The number of clients that have planned operations.
    pub active: u32,
    pub longest_pause_ms: u64,
}

impl Intensity {
    pub(crate) const USUAL: Intensity = Intensity { active: u32::MAX, longest_pause_ms: 18 };

    pub(crate) fn draw(clients: u32, chance: &mut Xoshiro256PlusPlus) -> Intensity {
        // These are the defaults of a test and of the command. Any other number was chosen on purpose.
        let active = if matches!(clients, 5 | 10) { pick(&[3, 3, 6, 10], chance) } else { clients };
        Intensity { active, longest_pause_ms: pick(&[4, 18, 60], chance) }
    }

    /// About the same low rate from any number of clients. Requests are most of the cost of a run.
    pub(crate) fn lightened(self, chance: &mut Xoshiro256PlusPlus) -> Intensity {
        Intensity { longest_pause_ms: u64::from(self.active.min(10)) * pick(&[6, 20, 20, 50], chance), ..self }
    }

    /// The number of operations that take as long as `usual` ones at the usual intensity.
    pub(crate) fn operations(self, usual: usize) -> usize {
        const ANSWER_MS: u64 = 12;

        let period_ms = |intensity: Intensity| (ANSWER_MS + intensity.longest_pause_ms / 2) as usize;
        (usual * period_ms(Intensity::USUAL)).div_ceil(period_ms(self))
    }
}

impl Generator<'_> {
    /// Sets the speeds and size limits. A network or a disk is slower than usual only if a fault may slow it too.
    pub(crate) fn draw_environment(&self, plan: &mut Plan) {
        plan.latency_ms = [1, 3];
        plan.sync_ms = [0, 1];
        if !self.searches() {
            return;
        }

        let possible = self.possible(self.nodes.len());
        let chance = &mut self.seed.stream("environment");
        if possible.contains(&Kind::Delay) {
            plan.latency_ms[1] = pick(&[3, 3, 7], chance);
        }
        if possible.contains(&Kind::SlowSync) {
            plan.sync_ms[1] = pick(&[1, 4, 8], chance);
        }
        plan.search.tuning = self.draw_tuning();

        // A short run would reach none of the usual limits.
        if chance.random_bool(if self.is_short() { 0.9 } else { 0.6 }) {
            plan.search.limits_seed = Some(chance.random::<u32>().into());
            if self.profile.switches.contains(&Switch::FrequentCheckpoints) {
                plan.search.tuning.push(Switch::FrequentCheckpoints);
            }
        }

        if let Some(slowest_ms) = self.lasting_sync_ms() {
            plan.sync_ms = [pick(&[0, slowest_ms, slowest_ms], chance), slowest_ms];
            plan.recovery_ms *= 3;
            // Tiny segments and frequent checkpoints would multiply the syncs.
            plan.search.limits_seed = None;
            plan.search.tuning.retain(|switch| *switch != Switch::FrequentCheckpoints);
        }
    }

    /// The longest sync, if the disks stay slow after the faults. A request with a few syncs still gets its answer before
    /// the client gives up, so the system has to recover. Such a run has two clients, since more would overload it.
    pub(crate) fn lasting_sync_ms(&self) -> Option<u64> {
        let is_drawn = self.is_short() && self.seed.stream("slow-disks").random_bool(0.25);
        if !is_drawn || !self.has_usual_load || !self.possible(self.nodes.len()).contains(&Kind::SlowSync) {
            return None;
        }
        Some((self.mode.properties.client_waits?.as_millis() as u64 / SYNCS_IN_ATTEMPT).min(SLOWEST_SYNC_MS))
    }

    /// A quarter of the runs are tuned. Half of those have all switches on, as a comparison can have.
    fn draw_tuning(&self) -> Vec<Switch> {
        let chance = &mut self.seed.stream("tuning");
        if !self.is_built_in() || !chance.random_bool(0.25) {
            return Vec::new();
        }

        let mut switches = [self.profile.switches, &[Switch::EqualClients, Switch::ShuffledNodes]].concat();
        switches.retain(|switch| *switch != Switch::FrequentCheckpoints);
        if chance.random_bool(0.5) {
            switches.retain(|_| chance.random_bool(0.5));
        }
        switches
    }
}

pub fn pick<T: Clone>(choices: &[T], chance: &mut Xoshiro256PlusPlus) -> T {
    choices.choose(chance).expect("there is a choice").clone()
}

/// Draws a number so that each order of magnitude is equally likely.
pub(super) fn spread(range: RangeInclusive<u64>, chance: &mut Xoshiro256PlusPlus) -> u64 {
    let (least, most) = range.into_inner();
    let exponent = chance.random_range(((least + 1) as f64).ln()..((most + 2) as f64).ln());
    (exponent.exp() as u64).saturating_sub(1).clamp(least, most)
}
