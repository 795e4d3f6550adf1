//! Plans for a replicated service: a series of splits, each long enough for a majority to go on without the others.
//!
//! ```text
//!   nodes                  ├─ busiest | others ─┤    ├─ n2 | n1 n3 ─┼─ n1 - n3 - n2 ─┤
//!   restarts                                         ▲ all          ▲ all ▲ ▲ ▲ n3
//!   half of the clients  ||||||      ||||||||||||||||||     |||||||||||     |||||||||||
//!   the other half       |                  ||||||||||     |||||||||||     |||||||||||
//! ```
//!
//! Nothing here knows a role or a timeout. A leader sends more than its followers, and the lengths span the usual
//! timeouts of elections.

use std::ops::RangeInclusive;

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_xoshiro::Xoshiro256PlusPlus;

use super::Generator;
use crate::faults::{CrashLoop, FaultKind, HALVES, Kill, Kind, Partition, PowerLoss, THERE, largest_minority};
use crate::plan::{Fault, Hold, Onset, Plan, Trigger};
use crate::search::swarm::{pick, spread};
use crate::simulation::chance::Seed;
use crate::simulation::network::boundaries::Boundary;

/// The planned time is multiplied by this, because each split must outlast an election and the failover of a client.
const STRETCH: u64 = 3;
const SPLIT_MS: RangeInclusive<u64> = 700..=4_000;
/// The time between two splits, in which the clients find the leader.
const CALM_MS: RangeInclusive<u64> = 300..=1_500;
/// Clients become idle this long before a split, so that they have no open operation.
const LEAD_MS: u64 = 200;
/// A quick restart meets messages that were meant for the old process.
const RESTART_MS: RangeInclusive<u64> = 1..=15;
const CRASH_PERIOD_MS: RangeInclusive<u64> = 20..=200;

struct Splits<'a> {
    generator: &'a Generator<'a>,
    plan: &'a mut Plan,
    chance: Xoshiro256PlusPlus,
}

pub(super) fn insert(generator: &Generator, plan: &mut Plan, not_before_ms: &mut [u64]) {
    plan.stop_ms *= STRETCH;
    let end_ms = plan.stop_ms * 9 / 10;
    let last_ms = not_before_ms.last().copied().unwrap_or(0).max(1);
    not_before_ms.iter_mut().for_each(|time| *time = *time * end_ms / last_ms);

    let chance = Seed(plan.seed).stream("splits");
    Splits { generator, plan, chance }.add_until(end_ms);
}

impl Splits<'_> {
    fn add_until(&mut self, end_ms: u64) {
        let mut at_ms = (end_ms / 4).min(*CALM_MS.end());
        while at_ms < end_ms {
            let lasts_ms = spread(SPLIT_MS, &mut self.chance);
            match self.chance.random_range(0..4) {
                0 => self.cut_off_minority(at_ms, lasts_ms),
                1 => self.leave_bridge(at_ms, lasts_ms),
                _ => self.cut_off_busiest(at_ms, lasts_ms),
            }

            // Without a pause, the node that has just been cut off is needed for the next majority.
            let calm_ms = if self.chance.random_ratio(1, 3) { 0 } else { spread(CALM_MS, &mut self.chance) };
            at_ms += lasts_ms + calm_ms;
        }
    }

    /// A busy client leaves an old leader with its first write. So half of the clients are idle while the others fail
    /// over, and then still ask the node that they knew.
    fn cut_off_busiest(&mut self, at_ms: u64, lasts_ms: u64) {
        let half = pick(&HALVES, &mut self.chance).to_owned();
        let idle_ms = LEAD_MS + self.chance.random_range(lasts_ms * 6 / 10..=lasts_ms * 9 / 10);
        self.plan.search.holds.push(Hold {
            on: None,
            after_ms: at_ms.saturating_sub(LEAD_MS),
            lasts_ms: idle_ms,
            is_idle: true,
            clients: Some(half.clone()),
        });

        // A real partition may cut off clients, too.
        let mut side = vec![THERE.to_owned()];
        if self.chance.random_ratio(1, 3) {
            side.push(half);
        }

        let name = format!("busiest-{}", self.plan.search.triggers.len() + 1);
        let begins = Onset::On { on: name.clone(), node: None, nth: 1, plus_ms: 0 };
        let trigger = Trigger { name, after_ms: at_ms, boundary: Boundary::Busiest, seed: 0, call: None };
        self.plan.search.triggers.push(trigger);
        self.add(begins, lasts_ms, FaultKind::Partition(Partition { sides: vec![side] }));
    }

    /// The majority has to do with what is on its own disks.
    fn cut_off_minority(&mut self, at_ms: u64, lasts_ms: u64) {
        let mut minority = self.shuffled_nodes();
        minority.truncate(largest_minority(&self.generator.nodes));

        self.restart_all(at_ms);
        self.add(Onset::At { at_ms }, lasts_ms, FaultKind::Partition(Partition { sides: vec![minority] }));
    }

    /// One node reaches two sides, each with half of the clients. Only its memory keeps them from deciding different
    /// things, so it crashes again and again.
    fn leave_bridge(&mut self, at_ms: u64, lasts_ms: u64) {
        let mut one = self.shuffled_nodes();
        let bridge = one.split_off(one.len() - 1);
        let mut other = one.split_off(one.len() / 2);
        one.push(HALVES[0].to_owned());
        other.push(HALVES[1].to_owned());

        self.restart_all(at_ms);
        let every_ms = spread(CRASH_PERIOD_MS, &mut self.chance);
        self.add(Onset::At { at_ms }, lasts_ms / 2, FaultKind::CrashLoop(CrashLoop { nodes: bridge, every_ms }));
        self.add(Onset::At { at_ms }, lasts_ms, FaultKind::Partition(Partition { sides: vec![one, other] }));
    }

    /// Mostly makes all nodes continue from their disks, and begin their elections together.
    fn restart_all(&mut self, at_ms: u64) {
        if self.chance.random_ratio(1, 4) {
            return;
        }

        let nodes = self.generator.nodes.clone();
        let kinds = self.generator.felt(&[Kind::Kill, Kind::PowerLoss, Kind::PowerLoss]);
        let fault = match kinds.choose(&mut self.chance) {
            Some(Kind::PowerLoss) => FaultKind::PowerLoss(PowerLoss { nodes }),
            _ => FaultKind::Kill(Kill { nodes }),
        };

        let lasts_ms = spread(RESTART_MS, &mut self.chance);
        self.add(Onset::At { at_ms }, lasts_ms, fault);
    }

    fn shuffled_nodes(&mut self) -> Vec<String> {
        let mut nodes = self.generator.nodes.clone();
        nodes.shuffle(&mut self.chance);
        nodes
    }

    /// Adds a fault, if the test allows its kind.
    fn add(&mut self, begins: Onset, lasts_ms: u64, fault: FaultKind) {
        let seed = self.chance.random();
        if !self.generator.felt(&[fault.kind()]).is_empty() {
            self.plan.add_faults([Fault::new(0, seed, begins, lasts_ms, fault)]);
        }
    }
}
