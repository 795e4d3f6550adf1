//! Holds the measured latency of every mode that declares its paths to the arithmetic.

use rand::{Rng, RngExt};
use shakedown_engine::catalogue::Pairing;
use shakedown_results::comparison::LoadRecord;
use shakedown_simulator::plan::Regions;
use shakedown_simulator::search::Scenario;
use shakedown_simulator::simulation::chance::Seed;
use shakedown_system::paths::{Leg, Paths, Placement};

use crate::comparison::failure::Failure;
use crate::comparison::load::{Load, Requests};
use crate::comparison::plans::LoadTest;
use crate::comparison::sample::Sample;
use crate::comparison::setting::{Hardware, Setting};

/// One to three regions, whose round trips obey the triangle inequality.
fn setting(chance: &mut impl Rng) -> Setting {
    let sizes: &[usize] = [&[5][..], &[3, 2], &[3, 3], &[2, 2, 1], &[1, 3, 1]][chance.random_range(0..5)];
    let names = ["a", "b", "c"];
    let mut regions = Regions::new(names.into_iter().zip(sizes.iter().copied()));
    for (one, other) in [(0, 1), (0, 2), (1, 2)].into_iter().filter(|(_, other)| *other < sizes.len()) {
        let rtt = std::time::Duration::from_millis(2 * chance.random_range(10..=20));
        regions = regions.rtt(names[one], names[other], rtt);
    }

    // The same times in steps are fractions of a millisecond in every third setting.
    let sync = Some([chance.random_range(2..=12); 2]);
    let steps_per_ms = [1, 1, 4][chance.random_range(0..3)];
    Setting::new(regions.nodes(), 10, Hardware { steps_per_ms, regions: Some(regions), rtt: None, sync })
}

/// A load at which this share of each sync's duration has a request.
fn load(requests: Requests, setting: &Setting, share: f64, chance: &mut impl Rng) -> Load {
    let rate = share * 1e3 / setting.milliseconds(setting.sync_steps[1]);
    let keys = requests.usual_keys().map(|_| 10_000);
    Load::new(requests, LoadRecord { rate, reads: chance.random_range(0.3..0.7), keys, skew: 0.0 })
}

/// Shards, and the single key of a set, also wait for the syncs of other requests. They are tested only on idle disks.
fn waits_for_others(paths: Paths) -> bool {
    paths.placement == Placement::Shards || paths.workload == "set"
}

/// Hardly any request is faster than its path. Most are no slower, except that on a busy disk a sync waits for the one
/// before, and that a shard's message may wait for a record that it does not need.
fn deviations(test: &LoadTest<'_>, seed: u64, is_busy: bool) -> Vec<String> {
    let scenario = Scenario::new(&test.pairing.system().name, &test.mode.name);
    let sample = Sample::new(&test.run(test.draw(&scenario, seed).unwrap()).unwrap(), test);
    let paths = test.paths().unwrap();
    let one_in = if waits_for_others(paths) { 2 } else { 10 };

    let mut found = Vec::new();
    for (is_read, path) in [(true, paths.read), (false, paths.write)] {
        let syncs = path.legs.iter().filter(|leg| **leg == Leg::Sync).count() as u64;
        let further_syncs = if is_busy { syncs } else { u64::from(paths.placement == Placement::Shards) };
        let allowance = test.setting.milliseconds(further_syncs * test.setting.sync_steps[1]);

        let requests = sample.within(&test.measured()).iter().filter(|request| request.is_read == is_read);
        let pairs: Vec<_> =
            requests.map(|one| (one.latency_us.unwrap_or(u64::MAX) as f64 / 1e3, one.computed.unwrap())).collect();
        let faster = pairs.iter().filter(|(measured, [least, _])| measured < least).count();
        let slower = pairs.iter().filter(|(measured, [_, most])| *measured > most + allowance).count();

        if pairs.len() < 10 || faster * 100 > pairs.len() || slower * one_in > pairs.len() {
            let kind = if is_read { "reads" } else { "writes" };
            found.push(format!(
                "{}, seed {seed}, busy: {is_busy}: of {} {kind}, {faster} are faster and {slower} slower: {:?}",
                test.mode.name,
                pairs.len(),
                &pairs[..pairs.len().min(6)]
            ));
        }
    }
    found
}

#[test]
#[ignore = "long"]
fn latencies_follow_from_round_trips_and_syncs() {
    let unlisted = ["n5-r2-w4", "abd-n5", "local-quorum-n5", "n5-rlocal-one-weach"];
    let pairings = crate::built_in::pairings_with(&unlisted).unwrap();
    let mut found = Vec::new();
    let mut modes = 0;

    for pairing in pairings.iter().map(|pairing| &**pairing) {
        let Some(requests) = Requests::ALL.into_iter().find(|one| one.name() == pairing.workload()) else { continue };
        for mode in &pairing.system().modes {
            let design = pairing.design(&mode.name);
            let Some(paths) = design.paths.filter(|paths| paths.workload == requests.name()) else { continue };
            modes += 1;

            for seed in 0..4 {
                let is_busy = seed % 2 == 1 && !waits_for_others(paths);
                let chance = &mut Seed(seed).stream(&mode.name);
                let mut setting = setting(chance);
                let share = if is_busy { chance.random_range(1.0..4.0) } else { chance.random_range(0.02..0.04) };
                let load = &load(requests, &setting, share, chance);
                setting.time_ms = (if is_busy { 400.0 } else { 150.0 } / load.record.rate * 1e3) as u64;

                let test = LoadTest { pairing, mode, design, setting: &setting, load, failure: &Failure::None };
                found.extend(deviations(&test, seed, is_busy));
            }
        }
    }

    assert_eq!(modes, 9 + 18 + 14, "each mode of the three systems has paths");
    assert!(found.is_empty(), "{}", found.join("\n"));
}
