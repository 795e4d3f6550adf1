//! Turns Maelstrom's flags into a workload, and into the operations of a plan.

use rand::{Rng, RngExt};
use serde_json::json;
use shakedown_checkers::{Consistency, Level, Subject};
use shakedown_simulator::plan::{ClientPlan, Step, offered};
use shakedown_simulator::simulation::chance::Seed;
use shakedown_workloads::Check;

use super::Options;
use crate::error::DefinitionError;
use crate::workloads::{Generator, MaelstromWorkload, Operation, Shape, Target, WorkloadKind, checks};

/// The mean time between two crashes of one client of `kafka`, as in Jepsen.
const CRASH_INTERVAL_MS: u64 = 30_000;

pub(crate) fn workload(options: &Options, nodes: Vec<String>) -> Result<MaelstromWorkload, DefinitionError> {
    let target = Target::MaelstromNodes { clients: options.clients_with_readers(), nodes };

    let mut all = Vec::new();
    match checks::of(options.workload, target.clone()) {
        Check::Levels(subject) => {
            for name in &options.consistency_models {
                all.push(checks::level(subject, level_named(name.trim(), subject)?));
            }
        }
        claim => all.push(claim),
    }
    all.extend(options.availability.map(|share| checks::availability(options.workload, share)));

    Ok(MaelstromWorkload::new(options.workload, target, all))
}

fn level_named(name: &str, subject: Subject) -> Result<Level, DefinitionError> {
    let is_decided = |level: &Level| subject.decides(Consistency::Level(*level));
    Level::from_name(name).filter(is_decided).ok_or_else(|| {
        let known: Vec<&str> = Level::ALL.iter().copied().filter(is_decided).map(Level::name).collect();
        let problem = format!("there is no level {name:?} for transactions; {}", offered(name, &known));
        DefinitionError::Invalid(problem).within("--consistency-models")
    })
}

/// The clients take turns, as they do in Jepsen while all are free.
pub(crate) fn draw(options: &Options, seed: u64) -> Vec<ClientPlan> {
    let Options { key_count, max_txn_length, max_writes_per_key, .. } = *options;
    let mut generator = Generator::new(options.workload, Shape { key_count, max_txn_length, max_writes_per_key });
    let chance = &mut Seed(seed).stream("operations");

    let mut clients = vec![ClientPlan { operations: Vec::new() }; options.clients()];
    let mut last_ms = vec![0; clients.len()];
    let mut crash_ms = 0;
    for (nth, at_ms) in times_ms(options, chance).into_iter().enumerate() {
        let client = nth % clients.len();
        let mut after_ms = at_ms - last_ms[client];
        last_ms[client] = at_ms;

        if options.workload == WorkloadKind::Kafka && at_ms >= crash_ms {
            crash_ms = at_ms + chance.random_range(0..2 * CRASH_INTERVAL_MS / clients.len() as u64);
            clients[client].operations.push(Step { after_ms, operation: json!(Operation::Crash) });
            after_ms = 0;
        }
        clients[client].operations.push(Step { after_ms, operation: json!(generator.draw(chance)) });
    }
    clients
}

/// As with Jepsen's `stagger`, the first operation is due at once, and the gaps are uniform up to twice their mean.
/// They are scaled to fill the time limit, so that figures per operation don't vary with the seed.
fn times_ms(options: &Options, chance: &mut dyn Rng) -> Vec<u64> {
    let mut times = Vec::new();
    let mut end = 0.0;
    for _ in 0..(options.rate * options.time_limit as f64) as usize {
        times.push(end);
        end += chance.random::<f64>();
    }

    times.into_iter().map(|time| (time / end * options.time_limit as f64 * 1e3) as u64).collect()
}
