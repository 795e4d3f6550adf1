//! The kinds of faults and messages that a plan may contain, and how often each is drawn.

use rand::seq::{IndexedRandom, IteratorRandom};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_system::ModeInfo;

use super::{Generator, Scenario};
use crate::faults::{Group, Injector, Kind, Need, Tag};

/// The additional weight of clock faults in modes that rely on clocks.
const CLOCK_WEIGHT: usize = 3;

/// The weight of each group of faults when any kind may be drawn.
const WEIGHTS: [(Group, usize); 7] = [
    (Group::Network, 4),
    (Group::Process, 3),
    (Group::Disk, 3),
    (Group::Clock, 2),
    (Group::Clients, 1),
    (Group::Cluster, 2),
    (Group::Rollout, 3),
];

impl Scenario {
    /// The requested kinds of faults. `None` stands for all that the mode supports.
    pub fn fault_kinds(&self) -> Option<Vec<Kind>> {
        Some(self.kinds()?.into_iter().filter_map(Kind::named).collect())
    }

    /// The requested kinds that are not drawn, because the mode excludes them but not all others.
    pub fn dropped_kinds(&self, mode: &ModeInfo) -> Vec<Kind> {
        dropped(&self.fault_kinds().unwrap_or_default(), mode)
    }
}

impl Generator<'_> {
    /// The requested kinds of faults that the mode supports, and that affect this many hosts.
    pub(crate) fn possible(&self, hosts: usize) -> Vec<Kind> {
        let Generator { mode, has_open_load, .. } = *self;
        let mut kinds = self.scenario.fault_kinds().unwrap_or_else(|| tolerated(mode, self.nodes.len()));

        let dropped = dropped(&kinds, mode);
        kinds.retain(|kind| !dropped.contains(kind));
        kinds.retain(|kind| kind.is_felt_by(hosts) && can_meet(*kind, mode) && suits_load(*kind, mode, has_open_load));
        kinds
    }
}

/// The default kinds, except for `twin`, which `twins.rs` adds.
fn tolerated(mode: &ModeInfo, nodes: usize) -> Vec<Kind> {
    let mut kinds = Kind::ALL.to_vec();
    kinds.retain(|kind| *kind != Kind::Twin && (!kind.has(Tag::BeyondMost) || kind.is_in(&mode.properties.endures)));

    // A replicated system restores lost data from another node.
    if nodes == 1 && mode.properties.copies.is_some_and(|copies| copies > 1) {
        kinds.retain(|kind| !kind.has(Tag::Damages));
    }
    kinds
}

/// Asking only for excluded faults shows what the mode gives up, so then none is dropped.
fn dropped(kinds: &[Kind], mode: &ModeInfo) -> Vec<Kind> {
    let excluded = Vec::from_iter(kinds.iter().copied().filter(|kind| is_excluded(*kind, mode)));
    if excluded.len() == kinds.len() { Vec::new() } else { excluded }
}

fn is_excluded(kind: Kind, mode: &ModeInfo) -> bool {
    // A stopped clock exceeds any bound on drift.
    kind.is_in(&mode.properties.excludes) || kind == Kind::ClockFreeze && mode.properties.drift_bound.is_some()
}

fn can_meet(kind: Kind, mode: &ModeInfo) -> bool {
    let is_offered = !kind.needs(Need::Operator) || mode.properties.operator.contains(&kind.name());
    is_offered
        && kind.runs_in(Injector::Simulation)
        && !kind.needs(Need::Signals)
        && !kind.is_in(&mode.properties.never_meets)
}

fn suits_load(kind: Kind, mode: &ModeInfo, has_open_load: bool) -> bool {
    if has_open_load {
        // A service with several versions changes its members only as part of a rollout.
        kind != Kind::Reconfigure || mode.properties.versions < 2
    } else {
        !kind.needs(Need::OpenLoad)
    }
}

/// A random kind of fault. Draws its group first, so that large groups do not dominate.
pub(super) fn any(kinds: &[Kind], mode: &ModeInfo, chance: &mut Xoshiro256PlusPlus) -> Option<Kind> {
    let mut groups = Vec::new();
    for (group, weight) in WEIGHTS {
        if kinds.iter().any(|kind| kind.group() == group) {
            let reliance =
                if group == Group::Clock && mode.properties.drift_bound.is_some() { CLOCK_WEIGHT } else { 1 };
            groups.extend(std::iter::repeat_n(group, weight * reliance));
        }
    }

    let group = *groups.choose(chance)?;
    let of_group: Vec<Kind> = kinds.iter().copied().filter(|kind| kind.group() == group).collect();
    of_group.choose(chance).copied()
}

/// A random name. Systems list their most important messages and events first, and these are drawn more often.
pub(super) fn choose_mostly_first(kinds: &[&str], chance: &mut Xoshiro256PlusPlus) -> Option<String> {
    let mut any = || (0..kinds.len()).choose(chance);
    Some(kinds[any()?.min(any()?)].to_owned())
}

/// True if the fault destroys durable data.
pub fn is_damaging(kind: &str) -> bool {
    Kind::named(kind).is_some_and(|kind| kind.has(Tag::Damages))
}
