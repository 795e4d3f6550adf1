//! Background faults, and bursts of faults that leave the system no time to recover.

use rand::RngExt;
use rand::seq::IndexedRandom;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::{SEPARATING, ScheduleBuilder, UnaimedFault, duration};
use crate::faults::{Focus, Kind, Tag, one_of};
use crate::plan::Moment;

/// Background faults, which a system must tolerate permanently. Repeated names are drawn more often: races need
/// messages that overtake each other.
const BACKGROUND: [Kind; 16] = [
    Kind::Loss,
    Kind::Delay,
    Kind::Delay,
    Kind::Delay,
    Kind::Reorder,
    Kind::Reorder,
    Kind::Duplicate,
    Kind::SlowLink,
    Kind::SlowLink,
    Kind::Corrupt,
    Kind::SlowSync,
    Kind::FailingSync,
    Kind::SlowNode,
    Kind::ClockDrift,
    Kind::ClockJump,
    Kind::ClockStrobe,
];

/// Faults that mislead an isolated node: it acts on outdated information while the others continue.
const MISLEADING: [Kind; 7] = [
    Kind::Pause,
    Kind::SlowLink,
    Kind::SlowNode,
    Kind::ClockJump,
    Kind::ClockStrobe,
    Kind::ClockFreeze,
    Kind::Transfer,
];

/// The probability that a burst isolates and misleads its target. It applies to bursts that target a role, or a node if
/// the system has no roles.
const ISOLATIONS: f64 = 0.5;

/// Maximum number of membership changes or damaged disks in a plan with bursts. Membership changes are slow, and the
/// operator completes every one.
const MAX_RARE: usize = 2;

/// The share of plans with bursts in which a fault follows an event.
const FOLLOWING_EVENTS: f64 = 0.5;
/// The share of a burst's faults that are accompanied by another one, and the maximum time between the two, in
/// milliseconds.
const TOGETHER: (f64, f64) = (0.35, 60.0);

impl ScheduleBuilder<'_> {
    /// Up to two background faults, sometimes a rare fault, and consecutive bursts.
    pub fn bursts(&self, chance: &mut Xoshiro256PlusPlus) -> Vec<UnaimedFault> {
        let background = self.possible_of(&BACKGROUND);
        // In half of the plans, all bursts have the same target. No role has a holder yet when the background faults
        // begin.
        let target = chance.random_bool(0.5).then(|| self.choose_target(chance));
        let lasting_target = target.clone().filter(|target| *target != Focus::Role).unwrap_or_default();
        let begins = self.first / 2;
        let mut planned: Vec<UnaimedFault> = (0..chance.random_range(0..=2))
            .filter_map(|_| background.choose(chance))
            .map(|&kind| UnaimedFault::at(kind, begins, self.stop - begins).aimed(&lasting_target))
            .collect();

        let (rare, mut usual): (Vec<Kind>, Vec<Kind>) =
            self.kinds.iter().copied().partition(|kind| kind.has(Tag::ChangesMembers) || kind.has(Tag::Damages));
        for _ in 0..chance.random_range(0..=MAX_RARE) {
            let Some(&kind) = rare.choose(chance) else { break };
            let at_ms = chance.random_range(self.first..=self.last());
            planned.push(UnaimedFault::at(kind, at_ms, duration(self.mode.timeouts, chance)));
        }
        if usual.is_empty() {
            usual = rare;
        }

        if !self.mode.moments.is_empty() && chance.random_bool(FOLLOWING_EVENTS) {
            self.follow_event(&usual, &mut planned, chance);
        }

        let mut at = self.first as f64;
        while at <= self.last() as f64 {
            let target = target.clone().unwrap_or_else(|| self.choose_target(chance));
            at = self.burst(&usual, at, &target, &mut planned, chance) + chance.random_range(0.0..1_000.0);
        }
        planned
    }

    /// Adds a fault that follows several consecutive occurrences of an event, after a fixed delay.
    fn follow_event(&self, kinds: &[Kind], planned: &mut Vec<UnaimedFault>, chance: &mut Xoshiro256PlusPlus) {
        let Some(kind) = self.mostly_separating(0.75, kinds, chance) else { return };
        let on = one_of(self.mode.moments, chance);
        let plus_ms = if chance.random_ratio(1, 3) { 0 } else { chance.random_range(0.0..60f64.ln()).exp() as u64 };
        let first = chance.random_range(1..=3);
        for nth in first..first + chance.random_range(1..=6) {
            let moment = Moment::On { on: on.clone(), node: None, nth, plus_ms };
            planned.push(UnaimedFault::new(kind, moment, duration(self.mode.timeouts, chance)));
        }
    }

    /// Adds a burst of one to three kinds of faults in turn, some accompanied by another one. Returns the time at which
    /// it ends.
    fn burst(
        &self,
        kinds: &[Kind],
        mut at: f64,
        target: &Focus,
        planned: &mut Vec<UnaimedFault>,
        chance: &mut Xoshiro256PlusPlus,
    ) -> f64 {
        let cutting = self.possible_of(&[Kind::Partition, Kind::OneWay]);
        let misleading = self.possible_of(&MISLEADING);
        let can_isolate = !cutting.is_empty() && !misleading.is_empty();
        let isolated = match target {
            Focus::Role => Some(one_of(self.mode.roles, chance)),
            Focus::Node(node) if self.mode.roles.is_empty() => Some(node.clone()),
            _ => None,
        };

        let is_isolation = isolated.is_some() && can_isolate && chance.random_bool(ISOLATIONS);
        let isolated = if is_isolation { isolated.map(Focus::Alone) } else { None };
        let target = isolated.as_ref().unwrap_or(target);
        let burst_kinds = if is_isolation { cutting } else { self.burst_kinds(kinds, chance) };

        // The other nodes need time to continue without the isolated one.
        let least = if is_isolation { 400f64 } else { 200f64 };
        let period = chance.random_range(least.ln()..1_000f64.ln()).exp();
        let ends = (at + chance.random_range(1_500.0..4_000.0)).min(self.last() as f64);

        for &kind in burst_kinds.iter().cycle() {
            if at > ends {
                break;
            }
            let lasts = period * if is_isolation { 1.0 } else { chance.random_range(0.3..1.2) };
            planned.push(UnaimedFault::at(kind, at as u64, lasts as u64).aimed(target));

            let apart = chance.random_range(0.0..TOGETHER.1.ln()).exp() - 1.0;
            if is_isolation {
                let kind = *misleading.choose(chance).expect("an isolation has a misleading fault");
                let begins = if chance.random_bool(0.5) { at + apart } else { at - apart };
                let part = chance.random_range(0.3..1.0);
                planned.push(UnaimedFault::at(kind, begins as u64, (lasts * part) as u64).aimed(target));
            } else if chance.random_bool(TOGETHER.0)
                && let Some(other) = self.mostly_separating(0.6, kinds, chance)
            {
                let lasts = period * chance.random_range(0.3..1.2);
                planned.push(UnaimedFault::at(other, (at + apart) as u64, lasts as u64).aimed(target));
            }
            at += period * chance.random_range(0.75..1.25);
        }
        at
    }

    /// Chooses the kinds of faults of a burst.
    fn burst_kinds(&self, kinds: &[Kind], chance: &mut Xoshiro256PlusPlus) -> Vec<Kind> {
        let mut burst_kinds: Vec<Kind> = self.possible_of(&SEPARATING).choose(chance).copied().into_iter().collect();
        for share in [0.6, 0.2] {
            if burst_kinds.is_empty() || chance.random_bool(share) {
                burst_kinds.extend(self.mostly_separating(0.5, kinds, chance));
            }
        }
        burst_kinds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn background_faults_last() {
        assert!(!BACKGROUND.iter().any(|kind| kind.has(Tag::Instant)));
    }
}
