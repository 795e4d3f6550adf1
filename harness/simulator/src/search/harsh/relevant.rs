//! Replaces the faults that a service is not exposed to, and adds those that the usual schedules seldom draw.

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::Generator;
use crate::faults::{CLIENTS, FaultKind, Group, Kind, Tag};
use crate::plan::{Fault, LASTING_MS, Onset, Plan};
use crate::simulation::chance::Seed;
use crate::simulation::trace::usage::Usage;

/// Common faults of services. Any number of them may overlap.
pub(super) const EVERYDAY: [Kind; 10] = [
    Kind::Reset,
    Kind::Stall,
    Kind::PowerLoss,
    Kind::Pause,
    Kind::SlowLink,
    Kind::Partition,
    Kind::Reorder,
    Kind::SlowSync,
    Kind::FailingSync,
    Kind::DiskFull,
];

/// The number of such faults that each plan gets in addition.
const ADDED: u64 = 2;
/// The range of their durations, in milliseconds.
const SHORTEST_MS: u64 = 50;
const LONGEST_MS: u64 = 800;

/// Each node gets these in every fourth seed, because only one of them may hold a lease or the last copy of a value.
const OF_EVERY_NODE: [Kind; 3] = [Kind::Pause, Kind::FailingSync, Kind::PowerLoss];

/// The limit of `adjtimex(2)`. tokio's timers follow the clock, so a larger drift would shorten every timeout.
const LARGEST_DRIFT: f64 = 0.1;

impl Generator<'_> {
    pub(crate) fn fit_to_usage(&self, plan: &mut Plan) {
        for fault in &mut plan.faults {
            if let FaultKind::ClockDrift(drift) = &mut fault.fault {
                let most = self.mode.properties.drift_bound.unwrap_or(LARGEST_DRIFT);
                drift.rate = drift.rate.clamp(1.0 - most, 1.0 + most);
            }
        }

        let kinds = self.felt(&EVERYDAY);
        if kinds.is_empty() {
            return;
        }

        // A service may use its disk or its peers only after a fault, or in its next version.
        let may_use_more = plan.seed % 8 == 4 || self.scenario.rollout().is_some();
        let usage = if may_use_more { Usage { disk: true, peers: true, ..self.usage() } } else { self.usage() };

        for fault in plan.faults.iter_mut().filter(|fault| !self.is_affected_by(fault, usage)) {
            let kind = *kinds.choose(&mut Seed(fault.seed).stream("instead")).expect("there is a kind");
            let everyday = self.everyday_fault(&self.nodes, kind, Seed(fault.seed));

            // The faults of an open load must all end together.
            let lasts_ms = if self.has_open_load { kind.duration(fault.lasts_ms) } else { everyday.lasts_ms };
            *fault = Fault { id: fault.id, begins: fault.begins.clone(), lasts_ms, ..everyday };
        }

        if !self.has_open_load {
            self.add_everyday_faults(plan, &kinds);
        }
    }

    fn add_everyday_faults(&self, plan: &mut Plan, kinds: &[Kind]) {
        for nth in 0..ADDED {
            let seed = Seed(plan.seed).below(&format!("everyday/{nth}"));
            let kind = *kinds.choose(&mut seed.stream("kind")).expect("there is a kind");
            plan.add_faults([self.everyday_fault(&self.nodes, kind, seed)]);
        }

        if plan.seed % 4 != 2 {
            return;
        }
        for node in self.nodes.chunks(1) {
            for kind in OF_EVERY_NODE.into_iter().filter(|kind| kinds.contains(kind)) {
                let seed = Seed(plan.seed).below(&format!("everyday/{}/{kind}", node[0]));
                plan.add_faults([self.everyday_fault(node, kind, seed)]);
            }
        }
    }

    /// Draws a fault of one of these nodes.
    pub(super) fn everyday_fault(&self, nodes: &[String], kind: Kind, seed: Seed) -> Fault {
        let chance = &mut seed.stream("everyday");
        let node = nodes.choose(chance).expect("a plan has a node");
        let at_ms = chance.random_range(self.scenario.stop_ms / 20..=self.scenario.stop_ms * 7 / 8);
        let lasts_ms = chance.random_range(SHORTEST_MS..=LONGEST_MS);

        Fault::new(0, seed.0, Onset::At { at_ms }, lasts_ms, self.fault_of(node, kind, chance))
    }

    fn is_affected_by(&self, fault: &Fault, usage: Usage) -> bool {
        let is_cut =
            matches!(fault.kind(), Kind::Partition | Kind::OneWay | Kind::Ring | Kind::Bridge | Kind::Flapping);
        if !is_cut || usage.peers || fault.lasts_ms >= LASTING_MS {
            return is_exposed_to(usage, fault.kind());
        }

        // A single group is cut off from all other nodes.
        let cuts_off_stand_ins = fault.kind() == Kind::Partition
            && fault.fault.groups().len() == 1
            && !self.mode.properties.stand_ins.is_empty();
        cuts_off_stand_ins
            || fault.names().any(|name| name.starts_with(CLIENTS) || self.mode.properties.stand_ins.contains(name))
    }
}

pub(super) fn is_exposed_to(usage: Usage, kind: Kind) -> bool {
    match kind {
        Kind::LateMessage | Kind::Duplicate | Kind::Corrupt => usage.datagrams,
        Kind::Stall | Kind::Reset => usage.streams,
        _ if kind.group() == Group::Disk && !kind.has(Tag::Kills) => usage.disk,
        _ => true,
    }
}
