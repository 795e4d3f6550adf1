//! Chooses the faults of stand-ins, the simulated dependencies of the service under test.

use rand::RngExt;
use rand::seq::IndexedRandom;
use shakedown_system::ModeInfo;
use shakedown_workloads::OpenLoad;

use super::Scenario;
use crate::chance::Seed;
use crate::faults::{Draw, Focus};
use crate::plan::{Fault, FaultKind, Moment};

/// The outages that the real services have too. None of them destroys acknowledged data.
const KINDS: [&str; 5] = ["partition", "kill", "power-loss", "pause", "slow-node"];
/// The largest number of faults of one stand-in.
const MOST: u32 = 4;

/// Draws up to [`MOST`] faults for each stand-in. Under an open load, each stand-in gets one fault, which ends together
/// with the system's faults.
pub(super) fn faults(
    scenario: &Scenario,
    nodes: &[String],
    mode: &ModeInfo,
    first_id: u32,
    has_open_load: bool,
    seed: Seed,
) -> Vec<Fault> {
    let wanted = scenario.kinds();
    let is_wanted = |kind: &&str| wanted.as_ref().is_none_or(|wanted| wanted.contains(kind));
    let is_possible = |kind: &&str| !mode.excludes.contains(kind) && !mode.never_meets.contains(kind);
    let kinds: Vec<&'static str> = KINDS.into_iter().filter(|kind| is_wanted(kind) && is_possible(kind)).collect();
    let mut faults = Vec::new();
    for name in &mode.stand_ins {
        let mut chance = seed.stream(&format!("stand-in/{name}"));
        let count = if has_open_load { 1 } else { chance.random_range(0..=MOST) };
        for nth in 0..count {
            let Some(kind) = kinds.choose(&mut chance) else { break };
            let (at_ms, lasts_ms) = if has_open_load {
                let [begins, ends] = OpenLoad::TRIGGER.map(|part| (scenario.stop_ms as f64 * part) as u64);
                (begins, ends - begins)
            } else {
                let exponent = chance.random_range(50f64.ln()..1_500f64.ln());
                (chance.random_range(scenario.stop_ms / 10..=scenario.stop_ms * 3 / 4), exponent.exp() as u64)
            };
            let own = seed.below(&format!("stand-in/{name}/{nth}"));
            let (focus, chance) = (Focus::Alone(name.clone()), &mut own.stream("what"));
            let draw = Draw { nodes, frail: &[], roles: &[], drift_bound: None, focus, chance };
            let id = first_id + faults.len() as u32;
            let fault = |fault| Fault { id, seed: own.0, begins: Moment::At { at_ms }, lasts_ms, fault };
            faults.extend(FaultKind::draw(kind, draw).map(fault));
        }
    }
    faults
}
