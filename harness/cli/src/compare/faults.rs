//! The faults of a comparison. They depend on the seed and on what the system is
//! [compared under](ComparedUnder), not on its mode.

use rand::RngExt;
use rand::seq::SliceRandom;
use shakedown_engine::chance::Seed;
use shakedown_engine::faults::{
    ClockDrift, ClockJump, EmptyCache, FaultKind, HALVES, Kill, Partition, Pause, largest_minority,
};
use shakedown_engine::plan::{Fault, Moment};
use shakedown_system::{ComparedUnder, ModeInfo};
use shakedown_workloads::OpenLoad;

pub const PARTITION: u32 = 0;
pub const DEAD: u32 = 1;

/// Draws the faults of a system whose clients wait for answers.
pub fn drawn(under: ComparedUnder, nodes: &[String], seed: u64, stop_ms: u64) -> Vec<Fault> {
    let [partition, dead] = common(nodes, seed, stop_ms);
    match under {
        ComparedUnder::WrongClocks => [partition].into_iter().chain(wrong_clocks(nodes, seed, stop_ms)).collect(),
        ComparedUnder::CommonFaults => vec![partition, dead],
        ComparedUnder::Failovers { role } => {
            let isolated = vec![role.to_owned(), HALVES[1].to_owned()];
            let partition = Fault { fault: FaultKind::Partition(Partition { sides: vec![isolated] }), ..partition };
            let killed = FaultKind::Kill(Kill { nodes: vec![role.to_owned()] });
            // With the common duration, the node would return before its successor has served many requests.
            let dead = Fault { fault: killed, lasts_ms: dead.lasts_ms * 2, ..dead };
            vec![partition, dead]
        }
        ComparedUnder::Pauses { role, after } => {
            [partition, dead].into_iter().chain(pauses(role, after, seed)).collect()
        }
    }
}

/// A partition and a killed node, which are the same for all systems.
fn common(nodes: &[String], seed: u64, stop_ms: u64) -> [Fault; 2] {
    let mut chance = Seed(seed).stream("compare");
    let mut shuffled = nodes.to_vec();
    shuffled.shuffle(&mut chance);
    let minority = largest_minority(nodes);
    let (fewer, more) = (shuffled[..minority].to_vec(), shuffled[minority..].to_vec());
    let side = |nodes: Vec<String>, clients: &str| nodes.into_iter().chain([clients.to_owned()]).collect();
    let sides = vec![side(more, HALVES[0]), side(fewer, HALVES[1])];
    let dead = shuffled[chance.random_range(0..shuffled.len())].clone();
    let fault = |id, from, lasts, kind| planned(id, (from, lasts), kind, (seed, stop_ms));
    [
        fault(PARTITION, 25, 25, FaultKind::Partition(Partition { sides })),
        fault(DEAD, 65, 15, FaultKind::Kill(Kill { nodes: vec![dead] })),
    ]
}

/// Clock faults from the start of the run: the clock of one node is ahead, and the clock of the next node runs slow.
fn wrong_clocks(nodes: &[String], seed: u64, stop_ms: u64) -> [Fault; 2] {
    let node = |nth: u64| vec![nodes[(seed + nth) as usize % nodes.len()].clone()];
    let fault =
        |id, fault| Fault { id, seed: fault_seed(seed, id), begins: Moment::At { at_ms: 0 }, lasts_ms: stop_ms, fault };
    [
        fault(DEAD + 1, FaultKind::ClockJump(ClockJump { nodes: node(0), by_ms: 200 })),
        fault(DEAD + 2, FaultKind::ClockDrift(ClockDrift { nodes: node(1), rate: 0.95 })),
    ]
}

/// Pauses the holder of a role twice, each time shortly after an event and for longer than a lease.
fn pauses(role: &str, after: &str, seed: u64) -> impl Iterator<Item = Fault> {
    [15, 50].into_iter().zip(DEAD + 1..).map(move |(nth, id)| Fault {
        id,
        seed: fault_seed(seed, id),
        begins: Moment::On { on: after.to_owned(), node: None, nth, plus_ms: 6 },
        lasts_ms: 450,
        fault: FaultKind::Pause(Pause { nodes: vec![role.to_owned()] }),
    })
}

/// The fault of an open load: all nodes but the first and the last, which have special roles, lose their caches. They
/// still answer some requests, so that modes differ during the fault, too.
pub fn trigger(nodes: &[String], seed: u64, stop_ms: u64) -> Fault {
    let [begins, ends] = OpenLoad::TRIGGER.map(|part| (stop_ms as f64 * part) as u64);
    let inner = if nodes.len() > 2 { &nodes[1..nodes.len() - 1] } else { nodes };
    Fault {
        id: PARTITION,
        seed: fault_seed(seed, PARTITION),
        begins: Moment::At { at_ms: begins },
        lasts_ms: ends - begins,
        fault: FaultKind::EmptyCache(EmptyCache { nodes: inner.to_vec() }),
    }
}

/// The conditions under which the mode claims nothing.
pub fn unless(mode: &ModeInfo) -> Vec<String> {
    let conditions = [("power-loss", "power fails"), ("clock-jump", "clocks jump")];
    let excluded = conditions.into_iter().filter(|(kind, _)| mode.excludes.contains(kind));
    let drift = mode.drift_bound.map(|bound| format!("clocks drift over {:.0} %", bound * 100.0));
    excluded.map(|(_, condition)| condition.to_owned()).chain(drift).collect()
}

/// Creates a fault that begins and lasts for these percentages of the time in which clients are active.
pub fn planned(id: u32, (from, lasts): (u64, u64), fault: FaultKind, (seed, stop_ms): (u64, u64)) -> Fault {
    Fault {
        id,
        seed: fault_seed(seed, id),
        begins: Moment::At { at_ms: stop_ms * from / 100 },
        lasts_ms: stop_ms * lasts / 100,
        fault,
    }
}

pub fn fault_seed(seed: u64, id: u32) -> u64 {
    Seed(seed).below("compare").0.wrapping_add(u64::from(id))
}
