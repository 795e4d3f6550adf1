//! Turns Maelstrom's flags into a workload, and into the operations of a plan.

use rand::RngExt;
use serde_json::json;
use shakedown_checkers::{Consistency, Level, Subject};
use shakedown_engine::chance::Seed;
use shakedown_engine::plan::{ClientPlan, Step, offered};
use shakedown_workloads::Check;

use super::Options;
use crate::workloads::{Generator, MaelstromWorkload, Shape, Target, checks};

pub fn workload(options: &Options) -> Result<MaelstromWorkload, String> {
    let target = Target::MaelstromNodes { clients: options.clients_with_readers(), nodes: options.nodes().len() };

    let mut all = Vec::new();
    match checks::of(options.workload, target) {
        Check::Levels(subject) => {
            for name in &options.consistency_models {
                all.push(checks::level(subject, level_named(name.trim(), subject)?));
            }
        }
        claim => all.push(claim),
    }
    all.extend(options.availability.map(checks::availability));

    Ok(MaelstromWorkload::new(options.workload, target, all))
}

fn level_named(name: &str, subject: Subject) -> Result<Level, String> {
    let is_decided = |level: &Level| subject.decides(Consistency::Level(*level));
    Level::from_name(name).filter(is_decided).ok_or_else(|| {
        let known: Vec<&str> = Level::ALL.iter().copied().filter(is_decided).map(Level::name).collect();
        format!("--consistency-models: there is no level {name:?} for transactions; {}", offered(name, &known))
    })
}

/// Spreads the operations evenly over time, and randomly over the clients.
pub fn draw(options: &Options, seed: u64) -> Vec<ClientPlan> {
    let Options { key_count, max_txn_length, max_writes_per_key, .. } = *options;
    let mut generator = Generator::new(options.workload, Shape { key_count, max_txn_length, max_writes_per_key });
    let chance = &mut Seed(seed).stream("operations");

    let mut clients = vec![ClientPlan { operations: Vec::new() }; options.clients()];
    let mut last_ms = vec![0; clients.len()];
    for nth in 0..(options.rate * options.time_limit as f64) as i64 {
        let at_ms = ((nth as f64 + chance.random::<f64>()) * 1e3 / options.rate) as u64;
        let client = chance.random_range(0..clients.len());

        let steps = &mut clients[client].operations;
        let operation = generator.draw(steps.is_empty(), chance);
        steps.push(Step { after_ms: at_ms - last_ms[client], operation: json!(operation) });
        last_ms[client] = at_ms;
    }
    clients
}
