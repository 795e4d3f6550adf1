//! The kinds of faults and messages that a plan may contain, and how often each is drawn.

use rand::seq::{IndexedRandom, IteratorRandom};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_system::ModeInfo;

use super::Scenario;
use crate::faults::Group;
use crate::plan::FaultKind;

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

/// The requested kinds of faults that the mode supports.
pub(super) fn possible(
    scenario: &Scenario,
    nodes: &[String],
    mode: &ModeInfo,
    has_open_load: bool,
) -> Vec<&'static str> {
    // The fault `twin` is added by `twins.rs`.
    let endured = |kind: &&str| !FaultKind::is_beyond_most(kind) || mode.endures.contains(kind) && *kind != "twin";
    let all = || FaultKind::ALL.iter().map(|(name, _)| *name).filter(endured).collect();
    let wanted: Vec<&'static str> = scenario.kinds().unwrap_or_else(all);
    let can_meet = |kind: &str| {
        let is_offered = FaultKind::group(kind) != Some(Group::Cluster) || mode.operator.contains(&kind);
        // Under an open load, a service with several versions gets `reconfigure` only as part of a rollout.
        let suits_load = if has_open_load { kind != "reconfigure" || mode.versions < 2 } else { kind != "burst" };
        FaultKind::is_felt_by(kind, nodes.len()) && !mode.never_meets.contains(&kind) && is_offered && suits_load
    };
    // A stopped clock exceeds any bound on drift.
    let is_excluded =
        |kind: &str| mode.excludes.contains(&kind) || kind == "clock-freeze" && mode.drift_bound.is_some();
    let wants_only_excluded = wanted.iter().all(|kind| is_excluded(kind));
    wanted.into_iter().filter(|kind| can_meet(kind) && (wants_only_excluded || !is_excluded(kind))).collect()
}

/// A random kind of fault. Draws its group first, so that large groups do not dominate.
pub(super) fn any(kinds: &[&'static str], mode: &ModeInfo, chance: &mut Xoshiro256PlusPlus) -> Option<&'static str> {
    let of = |group: Group| kinds.iter().copied().filter(move |kind| FaultKind::group(kind) == Some(group));
    let reliance = |group| if group == Group::Clock && mode.drift_bound.is_some() { CLOCK_WEIGHT } else { 1 };
    let weighed = WEIGHTS.into_iter().map(|(group, weight)| (group, weight * reliance(group)));
    let known = weighed.filter(|(group, _)| of(*group).next().is_some());
    let groups: Vec<Group> = known.flat_map(|(group, weight)| std::iter::repeat_n(group, weight)).collect();
    of(*groups.choose(chance)?).collect::<Vec<_>>().choose(chance).copied()
}

/// A random name. Systems list their most important messages and events first, and these are drawn more often.
pub(super) fn choose_mostly_first(kinds: &[&str], chance: &mut Xoshiro256PlusPlus) -> Option<String> {
    let mut any = || (0..kinds.len()).choose(chance);
    Some(kinds[any()?.min(any()?)].to_owned())
}

/// True if the fault destroys durable data.
pub fn is_damaging(kind: &str) -> bool {
    FaultKind::is_beyond_most(kind) && FaultKind::group(kind) == Some(Group::Disk)
}

/// True if the fault removes nodes from the cluster.
pub(super) fn changes_members(kind: &str) -> bool {
    matches!(kind, "remove" | "reconfigure")
}
