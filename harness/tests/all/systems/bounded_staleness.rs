//! Probabilistically bounded staleness (Bailis et al., VLDB 2012): message latencies determine how often a partial
//! quorum misses the latest write. Measurements without faults must agree with the prediction of that model.

use std::collections::BTreeMap;

use rand::{Rng, RngExt, SeedableRng};
use rand_xoshiro::Xoshiro256PlusPlus;
use serde_json::json;
use shakedown_checkers::{Claim, Level};
use shakedown_engine::catalogue::pair_of;
use shakedown_simulator::search::Scenario;
use shakedown_system::SystemWithModes;
use shakedown_systems::QuorumCache;
use shakedown_systems::stores::quorum_cache::Settings;
use shakedown_workloads::{Registers, Workload};

use crate::defect_search::serving;

/// The range of message latencies: long enough for reads to overtake writes, short enough to avoid retries.
const LATENCY_MS: [u64; 2] = [1, 7];

/// The numbers of replicas that must answer a read or acknowledge a write.
#[derive(Clone, Copy)]
struct Quorums {
    reads: u8,
    writes: u8,
}

/// The time between the acknowledgement of the latest write and the start of a read, and whether both had the same
/// coordinator.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Read {
    after_ms: u64,
    same_node: bool,
}

/// Returns all reads of a run. True if the read missed the latest write.
fn measure(quorums: Quorums, seed: u64) -> Vec<(Read, bool)> {
    let system = QuorumCache::new(Settings::quorums(quorums.reads, quorums.writes), None);
    let workload = Registers::default().with_parameters(&json!({"keys": 1})).expect("one key is enough");
    let pairing = pair_of(system, &[Claim::Level(Level::Eventual)], workload);
    let scenario =
        Scenario { nodes: Some(3), faults: Some(Vec::new()), stop_ms: 4_000, ..Scenario::new("quorum-cache", "only") };
    let mut plan = pairing.draw(&scenario, seed).expect("the plan is valid");
    // The model ignores disks.
    (plan.latency_ms, plan.sync_ms) = (LATENCY_MS, [0, 0]);
    let judged = pairing.run(plan).expect("the plan is valid");
    // Version, time of the acknowledgement, and coordinator.
    let mut written: Vec<(u64, u64, String)> = Vec::new();
    let mut reads = Vec::new();
    for line in judged.trace().into_iter().filter(|line| line.event == "answered") {
        let number = |field: &str| line.fields.get(field).and_then(serde_json::Value::as_u64);
        let (Some(version), Some(began), Some(ended)) = (number("version"), number("began"), number("ended")) else {
            continue;
        };
        if number("write") == Some(1) {
            written.push((version, ended, line.node));
        } else if let Some((latest, at, by)) = written.iter().filter(|(_, at, _)| *at <= began).max() {
            reads.push((Read { after_ms: (began - at) / 1_000, same_node: *by == line.node }, version < *latest));
        }
    }
    reads
}

/// The figures depend on fields that clients add to their `answered` events. Without those fields, nothing would be
/// measured.
#[test]
#[ignore = "long"]
fn stale_reads_are_counted_where_there_are_some_and_only_there() {
    for (mode, workload, is_stale) in
        [("r1-w1", "registers", true), ("abd", "registers", false), ("abd", "registers-with-deletes", false)]
    {
        let pairing = serving("quorum-cache", workload);
        let scenario = Scenario { nodes: Some(3), faults: Some(Vec::new()), ..Scenario::new("quorum-cache", mode) };
        let mut plan = pairing.draw(&scenario, 3).expect("the plan is valid");
        // A read is stale only if it overtakes a write, which needs latencies that differ widely.
        plan.latency_ms = [1, 25];
        let figures = pairing.run(plan).expect("the plan is valid").record.figures;
        assert!(figures["reads-measured"] > 100, "{mode}: {figures:?}");
        assert_eq!(figures["reads-behind"] > 0, is_stale, "{mode}, {workload}: {figures:?}");
    }
}

/// Returns the probability that a read misses the latest write. The model's latencies for a write and its
/// acknowledgement (W, A) and for a read and its response (R, S) are those of the simulated messages. Access to the
/// coordinator's own copy takes no time.
fn predict(quorums: Quorums, read: Read, chance: &mut impl Rng) -> f64 {
    if read.same_node {
        return 0.0;
    }
    const SAMPLES: u32 = 4_000;
    let missed = (0..SAMPLES).filter(|_| {
        let mut hop = || chance.random_range(LATENCY_MS[0]..=LATENCY_MS[1]);
        // The write reaches the reading node and the third node. The writer has its own copy at once.
        let arrives = [hop(), hop()];
        let acknowledged = match quorums.writes {
            1 => 0,
            _ => arrives.iter().map(|at| at + hop()).min().unwrap_or(0),
        };
        let begins = acknowledged + hop() + read.after_ms + hop();
        let is_behind = arrives[0] > begins;
        if quorums.reads == 1 {
            return is_behind;
        }
        // The second answer comes either from the writer, which has the value, or from the third node.
        let (to_third, to_writer) = (hop(), hop());
        is_behind && to_third + hop() < to_writer + hop() && arrives[1] > begins + to_third
    });
    missed.count() as f64 / f64::from(SAMPLES)
}

/// The number of runs per configuration. `SHAKEDOWN_RUNS` raises it for the figures in `docs/learn/staleness.md`.
fn runs() -> u64 {
    std::env::var("SHAKEDOWN_RUNS").ok().and_then(|count| count.parse().ok()).unwrap_or(5)
}

#[test]
#[ignore = "long"]
fn measured_staleness_agrees_with_the_prediction_from_latencies() {
    let mut chance = Xoshiro256PlusPlus::seed_from_u64(7);
    for (reads, writes) in [(1, 1), (2, 1), (1, 2)] {
        let quorums = Quorums { reads, writes };
        let all: Vec<(Read, bool)> = (0..runs()).flat_map(|seed| measure(quorums, seed)).collect();
        let mut by_read: BTreeMap<Read, (u32, u32)> = BTreeMap::new();
        for (read, missed) in &all {
            let (count, behind) = by_read.entry(*read).or_default();
            (*count, *behind) = (*count + 1, *behind + u32::from(*missed));
        }
        let (mut measured, mut predicted) = (0.0, 0.0);
        for (read, (count, behind)) in &by_read {
            let likely = predict(quorums, *read, &mut chance);
            measured += f64::from(*behind);
            predicted += f64::from(*count) * likely;
            if read.after_ms < 5 && !read.same_node {
                let share = f64::from(*behind) / f64::from(*count);
                eprintln!(
                    "3/{reads}/{writes}, {} ms after: {share:.3} of {count}, predicted {likely:.3}",
                    read.after_ms
                );
            }
        }
        let (measured, predicted) = (measured / all.len() as f64, predicted / all.len() as f64);
        eprintln!("3/{reads}/{writes}: {measured:.4} of {} reads behind, predicted {predicted:.4}", all.len());
        assert!((measured - predicted).abs() < 0.02, "3/{reads}/{writes}: {measured:.4}, predicted {predicted:.4}");
    }
}
