//! Replaces the faults that a service cannot feel, and adds those that the usual schedules seldom draw.

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::Subject;
use crate::chance::Seed;
use crate::faults::{CLIENTS, Group, Kind, Tag};
use crate::plan::{LASTING_MS, Moment, Plan};
use crate::scenario::next_id;
use crate::spec::FaultSpec;

/// The everyday troubles of a service. Any number of them may overlap.
const EVERYDAY: [Kind; 10] = [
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

pub fn adapt(subject: &Subject, plan: &Plan, faults: &mut Vec<FaultSpec>) {
    let possible = subject.possible(plan);
    let kinds: Vec<Kind> =
        EVERYDAY.into_iter().filter(|kind| possible.contains(kind) && subject.feels(*kind)).collect();
    if kinds.is_empty() {
        return;
    }

    for fault in faults.iter_mut().filter(|fault| !subject.is_affected_by(fault)) {
        let kind = *kinds.choose(&mut Seed(fault.seed).stream("instead")).expect("there is a kind");
        let everyday = draw(subject, plan, kind, fault.id, Seed(fault.seed));

        // The faults of an open load must all end together.
        let lasts_ms = if subject.has_open_load { kind.duration(fault.lasts_ms) } else { everyday.lasts_ms };
        *fault = FaultSpec { begins: fault.begins.clone(), lasts_ms, ..everyday };
    }

    if !subject.has_open_load {
        for nth in 0..ADDED {
            let seed = Seed(plan.seed).below(&format!("everyday/{nth}"));
            let kind = *kinds.choose(&mut seed.stream("kind")).expect("there is a kind");
            faults.push(draw(subject, plan, kind, next_id(faults), seed));
        }
    }
}

fn draw(subject: &Subject, plan: &Plan, kind: Kind, id: u32, seed: Seed) -> FaultSpec {
    let chance = &mut seed.stream("everyday");
    let node = subject.own_nodes(&plan.nodes).choose(chance).expect("a plan has a node");
    let at_ms = chance.random_range(plan.stop_ms / 20..=plan.stop_ms * 7 / 8);
    let lasts_ms = chance.random_range(SHORTEST_MS..=LONGEST_MS);

    FaultSpec::new(id, seed.0, Moment::At { at_ms }, lasts_ms, subject.fault_of(node, kind, chance))
}

impl Subject<'_> {
    pub(super) fn feels(&self, kind: Kind) -> bool {
        match kind {
            Kind::LateMessage | Kind::Duplicate | Kind::Corrupt => self.usage.datagrams,
            Kind::Stall | Kind::Reset => self.usage.streams,
            _ if kind.group() == Group::Disk && !kind.has(Tag::Kills) => self.usage.disk,
            _ => true,
        }
    }

    fn is_affected_by(&self, fault: &FaultSpec) -> bool {
        let is_cut =
            matches!(fault.kind(), Kind::Partition | Kind::OneWay | Kind::Ring | Kind::Bridge | Kind::Flapping);
        if !is_cut || self.usage.peers || fault.lasts_ms >= LASTING_MS {
            return self.feels(fault.kind());
        }

        // A single group is cut off from all other nodes.
        let cuts_off_stand_ins =
            fault.kind() == Kind::Partition && fault.fault.groups().len() == 1 && !self.mode.stand_ins.is_empty();
        cuts_off_stand_ins || fault.names().any(|name| name.starts_with(CLIENTS) || self.mode.stand_ins.contains(name))
    }
}
