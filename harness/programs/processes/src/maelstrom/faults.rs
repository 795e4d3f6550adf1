//! Draws the faults of a test. Partitions have the shapes and the times of `jepsen.nemesis.combined`.

use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, RngExt};
use shakedown_simulator::faults::{Draw, FaultKind, Focus, Kind, Partition, Ring};
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::simulation::chance::Seed;

use super::Options;

/// The kinds take turns. The seed decides which one begins.
pub(crate) fn draw(options: &Options, plan: &Plan) -> Vec<Fault> {
    let kinds = options.possible_faults();
    let interval_ms = (options.nemesis_interval() * 1e3) as u64;
    let turns = kinds.iter().cycle().skip(plan.seed as usize % kinds.len().max(1));

    let mut faults = Vec::new();
    let mut end_ms = 0;
    for (id, &kind) in (0..).zip(turns) {
        let seed = Seed(plan.seed).below(&format!("real-fault/{id}"));
        let chance = &mut seed.stream("what");
        let times = if kinds == [Kind::Partition] {
            Times::as_in_maelstrom(id == 0, interval_ms, chance)
        } else {
            Times::after_some_writes(interval_ms, chance)
        };

        let at_ms = end_ms + times.calm_ms;
        if at_ms >= plan.stop_ms {
            break;
        }
        end_ms = plan.stop_ms.min(at_ms + times.lasts_ms);

        let nodes = &plan.nodes;
        let fault = match kind {
            Kind::Partition => partition(nodes, chance),
            _ => kind.draw(Draw { nodes, frail: nodes, roles: &[], drift_bound: None, focus: Focus::Nobody, chance }),
        };
        faults.push(Fault::new(id, seed.0, Onset::At { at_ms }, end_ms - at_ms, fault));
    }
    faults
}

struct Times {
    /// The time since the end of the previous fault.
    calm_ms: u64,
    lasts_ms: u64,
}

impl Times {
    fn as_in_maelstrom(is_first: bool, interval_ms: u64, chance: &mut dyn Rng) -> Times {
        let calm_ms = if is_first { 0 } else { chance.random_range(1..=2 * interval_ms) };
        Times { calm_ms, lasts_ms: chance.random_range(1..=2 * interval_ms) }
    }

    /// A kill at the very start could lose nothing.
    fn after_some_writes(interval_ms: u64, chance: &mut dyn Rng) -> Times {
        let calm_ms = chance.random_range(interval_ms / 4..=interval_ms / 2);
        Times { calm_ms, lasts_ms: chance.random_range(interval_ms * 3 / 4..=interval_ms * 5 / 4) }
    }
}

/// Draws one of Jepsen's `:one`, `:minority-third`, `:majority` and `:majorities-ring`, but none that cuts no link.
fn partition(nodes: &[String], chance: &mut dyn Rng) -> FaultKind {
    let mut order = nodes.to_vec();
    order.shuffle(chance);
    if Kind::Ring.is_felt_by(nodes.len()) && chance.random_ratio(1, 4) {
        return FaultKind::Ring(Ring { order });
    }

    let sizes = [1, ((nodes.len() - 1) / 3).max(1), nodes.len() / 2];
    let others = order.split_off(*sizes.choose(chance).expect("there are sizes"));
    FaultKind::Partition(Partition { sides: vec![order, others] })
}
