//! Services that know nothing of the simulation, most of them from crates.io. Each module tests one. Copy the nearest one.

mod catalog;
mod customer;
mod ledger;
mod mini_redis;
mod mnemara;
mod redb;

use shakedown::prelude::*;
use shakedown::workloads::Workload;

/// Runs this many seeds twice. All of them must pass, and the same must happen both times.
///
/// `SEEDS=20 cargo test` runs fewer.
fn repeats<S, W>(seeds: u64, test: Test<S, W>)
where
    S: System + Clone + Send + Sync,
    W: Workload + Clone,
    S::Client: Invoke<W>,
{
    let seeds = std::env::var("SEEDS").map_or(seeds, |seeds| seeds.parse().expect("SEEDS is a number"));
    let run = || test.clone().seeds(0..seeds).check().unwrap_or_else(|failure| panic!("{failure}"));
    let (first, second) = (run(), run());
    println!("{first}");
    for (first, second) in first.runs.iter().zip(&second.runs) {
        assert_eq!(first.events_hash, second.events_hash, "seed {} does not repeat", first.seed);
    }
    assert!(first.runs.iter().all(|run| run.operations.ok > 0), "no operation succeeded");
}
