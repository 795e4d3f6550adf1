//! Holds the writes at risk and the time to recover to arithmetic, and to the events of the nodes.

use std::time::Duration;

use rand::{Rng, RngExt};
use shakedown_engine::catalogue::Pairing;
use shakedown_results::comparison::LoadRecord;
use shakedown_simulator::plan::Regions;
use shakedown_simulator::search::Scenario;
use shakedown_simulator::simulation::chance::Seed;

use super::*;
use crate::comparison::failure::Failure;
use crate::comparison::load::Load;
use crate::comparison::sample::Sample;
use crate::comparison::setting::{Hardware, Setting};

const NO_RISK: Risk = Risk::Bounded { mean_thousandths: 0, most: 0, longest_ns: 0 };

/// Three regions that are equally far apart. The leader is in the first one, which dies, and the witness in the last.
struct Disaster {
    setting: Setting,
    load: Load,
    rtt_ms: u64,
    sync_ms: u64,
}

impl Disaster {
    fn draw(sizes: [usize; 3], chance: &mut impl Rng) -> Disaster {
        let rtt_ms = 2 * chance.random_range(10..=30);
        let sync_ms = chance.random_range(1..=2);
        let mut regions = Regions::new(["a", "b", "c"].into_iter().zip(sizes));
        for (one, other) in [("a", "b"), ("a", "c"), ("b", "c")] {
            regions = regions.rtt(one, other, Duration::from_millis(rtt_ms));
        }

        let hardware = Hardware { regions: Some(regions), sync: Some([sync_ms; 2]), ..Hardware::default() };
        let setting = Setting::new(sizes.iter().sum(), 9, hardware);
        // The risk is known when the failure begins.
        let setting = Setting { leader: Some(0), witness: Some(2), failure_ms: 100, ..setting };
        let record = LoadRecord { rate: chance.random_range(200.0..400.0), reads: 0.0, keys: Some(10_000), skew: 0.0 };
        Disaster { setting, load: Load::new(Requests::Registers, record), rtt_ms, sync_ms }
    }

    fn run(&self, system: &str, name: &str, seed: u64) -> (Sample, JudgedRun) {
        let pairings = crate::built_in::pairings_with(&[name]).unwrap();
        let of_system = pairings.iter().filter(|one| one.system().name == system && one.workload() == "registers");
        let (pairing, mode) = of_system.filter_map(|one| Some((&**one, one.system().mode(name)?))).next().unwrap();

        let Disaster { setting, load, .. } = self;
        let failure = &Failure::Region("a".to_owned());
        let test = LoadTest { pairing, mode, design: pairing.design(name), setting, load, failure };
        let run = test.run(test.draw(&Scenario::new(system, name), seed).unwrap()).unwrap();
        (Sample::new(&run, &test), run)
    }
}

#[test]
#[ignore = "long"]
fn the_writes_at_risk_are_those_on_their_way_to_another_region() {
    // With each mode: the nodes of the regions, the share of the writes that the first one acknowledges without the
    // others, and the round trips within it before it does.
    let exposed = [
        ("primary-replica", "async", [1, 1, 1], 1.0, 0),
        ("primary-replica", "semi-sync-after-sync", [2, 1, 1], 1.0, 1),
        ("raft-kv", "log", [3, 1, 1], 1.0, 1),
        ("paxos-kv", "multi-paxos", [3, 1, 1], 1.0, 1),
        ("quorum-cache", "local-quorum-n9", [3, 3, 3], 1.0 / 3.0, 1),
        ("multi-primary", "lww", [1, 1, 1], 1.0 / 3.0, 0),
    ];

    for ((system, mode, sizes, share, local_trips), seed) in exposed.into_iter().zip(0..) {
        let disaster = Disaster::draw(sizes, &mut Seed(seed).stream("risk"));
        let risk = disaster.run(system, mode, seed).0.risk;
        let Some(Risk::Bounded { mean_thousandths, most, longest_ns }) = risk else { panic!("{mode}: {risk:?}") };

        // A system may send a write before its own sync, or after it.
        let latest = disaster.rtt_ms / 2 - 2 * local_trips;
        let window = latest - disaster.sync_ms..=latest + disaster.sync_ms;
        assert!(window.contains(&(longest_ns / MILLISECOND)), "{mode}: {longest_ns} ns, expected {window:?} ms");

        // Little's law gives the mean. Clients at other distances make writes arrive unevenly.
        let expected = share * disaster.load.record.rate * longest_ns as f64 / 1e9;
        let mean = mean_thousandths as f64 / 1e3;
        assert!((0.8 * expected..1.2 * expected).contains(&mean), "{mode}: {mean} writes, expected {expected}");
        assert!((mean..2.0 * mean + 4.0).contains(&(most as f64)), "{mode}: up to {most} writes, on average {mean}");
    }
}

#[test]
#[ignore = "long"]
fn a_write_that_waits_for_another_region_is_never_at_risk() {
    let safe = [
        ("primary-replica", "sync", [1, 1, 1]),
        ("raft-kv", "log", [2, 2, 1]),
        ("bft-kv", "ordered", [1, 2, 1]),
        ("quorum-cache", "each-quorum-n9", [3, 3, 3]),
        ("multi-primary", "certify", [1, 1, 1]),
    ];
    for ((system, mode, sizes), seed) in safe.into_iter().zip(0..) {
        let disaster = Disaster::draw(sizes, &mut Seed(seed).stream("risk"));
        assert_eq!(disaster.run(system, mode, seed).0.risk, Some(NO_RISK), "{mode}");
    }

    let single = Disaster::draw([1, 1, 1], &mut Seed(0).stream("risk"));
    assert_eq!(single.run("quorum-cache", "n1-r1-w1", 0).0.risk, Some(Risk::WithoutCopy));
}

#[test]
#[ignore = "long"]
fn writes_resume_soon_after_a_node_has_taken_over() {
    let failovers = [("primary-replica", "async", [1, 1, 1]), ("raft-kv", "log", [2, 2, 1])];

    for ((system, mode, sizes), seed) in failovers.into_iter().cycle().zip(0..6) {
        let mut disaster = Disaster::draw(sizes, &mut Seed(seed).stream("recovery"));
        disaster.setting.failure_ms = disaster.setting.failover_ms();
        let (sample, run) = disaster.run(system, mode, seed);
        let setting = &disaster.setting;
        let outage_ms = sample.write_outage(&setting.failure(), setting.least_outage_ms(), true);

        let leads = |role: Option<&str>| role.is_some_and(|role| run.record.roles[0] == role);
        let roles = run.execution.trace.iter().filter(|event| event.event == "role" && leads(event.text("role")));
        let mut since_failure =
            roles.filter_map(|event| (event.time / MILLISECOND).checked_sub(setting.failure().start));
        let taken_over_ms = since_failure.next().expect("a node takes over");

        // The last heartbeat is older than the failure. Then clients must give up on the dead node, and find the new one.
        let policy = setting.policy;
        assert!(taken_over_ms > policy.detect_ms / 2, "{mode}, seed {seed}: {taken_over_ms} ms");
        let expected = taken_over_ms - disaster.rtt_ms..=taken_over_ms + policy.timeout_ms + 4 * disaster.rtt_ms;
        assert!(expected.contains(&outage_ms), "{mode}, seed {seed}: {outage_ms} ms, expected {expected:?}");
    }
}

#[test]
fn periods_that_only_touch_do_not_overlap() {
    assert_eq!(most_at_once(&[0..5, 5..9, 3..6, 4..5]), 3);
    assert_eq!(most_at_once(&[]), 0);
}
