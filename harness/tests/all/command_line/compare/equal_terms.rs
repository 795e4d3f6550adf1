//! The design decides a comparison, and not a constant of one implementation.

use fastrand::Rng;
use serde_json::Value as Json;

use super::{assert_near, availability, folder, shakedown, situation, study, text};

pub fn output(arguments: &str) -> String {
    let arguments: Vec<&str> = ["compare"].into_iter().chain(arguments.split(' ')).collect();
    let output = shakedown(folder().path(), &arguments);
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", text(&output.stderr));
    text(&output.stdout).replace('\n', " ")
}

/// Two to four zones of different sizes.
struct Layout {
    sizes: Vec<usize>,
    options: String,
}

impl Layout {
    const LONGEST_RTT_MS: u32 = 12;

    fn draw(rng: &mut Rng) -> Layout {
        let zones = rng.usize(2..=4);
        let sizes: Vec<usize> = (0..zones).map(|_| rng.usize(if zones == 2 { 2..=3 } else { 1..=3 })).collect();

        let regions: Vec<String> = sizes.iter().enumerate().map(|(zone, size)| format!("z{zone}={size}")).collect();
        let pairs = (0..zones).flat_map(|one| (one + 1..zones).map(move |other| (one, other)));
        let rtt: Vec<String> =
            pairs.map(|(a, b)| format!("z{a}-z{b}={}ms", rng.u32(2..=Layout::LONGEST_RTT_MS))).collect();
        Layout { sizes, options: format!("--regions {} --rtt {}", regions.join(","), rtt.join(",")) }
    }
}

#[test]
#[ignore = "long"]
fn a_lost_zone_costs_quorums_only_the_keys_with_too_many_copies_in_it() {
    for seed in 0..8 {
        let Layout { sizes, options } = Layout::draw(&mut Rng::with_seed(seed));
        let modes = "quorum-cache/r2-w2 quorum-cache/r1-w3";
        let study =
            study(&format!("{modes} {options} --lose region --lose-for 5s --deadline 1s --keys 1000 --seeds 1"));
        let lost_shares = |mode: usize| -> f64 {
            study.modes[mode].situations[1..].iter().map(|failure| 1.0 - availability(failure.all.writes)).sum()
        };

        // Over all zones, the shares add up to the number of zones that a key cannot do without.
        let zones = sizes.len() as f64;
        let expected = [if zones == 2.0 { 1.0 } else { 0.0 }, zones.min(3.0)];
        for (mode, expected) in expected.into_iter().enumerate() {
            assert!((lost_shares(mode) - expected).abs() < 0.03 * zones, "{options}: {}", lost_shares(mode));
        }
        if zones > 2.0 {
            assert!(
                study.modes[0].situations[1..].iter().all(|one| one.write_outage_ms.unwrap().most == 0.0),
                "{options}"
            );
        }
    }
}

#[test]
#[ignore = "long"]
fn a_lost_zone_stops_a_log_for_an_election_for_good_or_not_at_all() {
    const FAILURE_MS: f64 = 5_000.0;
    const DEADLINE_MS: f64 = 400.0;
    const TIMEOUT_MS: f64 = 60.0;

    for seed in 0..8 {
        let mut rng = Rng::with_seed(seed);
        let Layout { sizes, options } = Layout::draw(&mut rng);
        let detect_ms = f64::from(rng.u32(500..1_200));
        let options = format!(
            "{options} --leader z0 --lose region --lose-for {FAILURE_MS}ms --deadline {DEADLINE_MS}ms --detect {detect_ms}ms \
             --timeout {TIMEOUT_MS}ms --seeds 2"
        );

        for mode in study(&format!("raft-kv/log paxos-kv/multi-paxos {options}")).modes {
            for (zone, size) in sizes.iter().enumerate() {
                let failure = situation(&mode, &format!("region:z{zone}"));
                let outage = failure.write_outage_ms.unwrap();
                let expected = match zone {
                    _ if 2 * size >= sizes.iter().sum() => FAILURE_MS - 100.0..=FAILURE_MS,
                    0 => detect_ms - 100.0..=2.0 * detect_ms + 3.0 * TIMEOUT_MS,
                    _ => 0.0..=0.0,
                };
                // A split vote may repeat the election of one plan.
                assert!(expected.contains(&outage.least), "{} {options}: {outage:?} without z{zone}", mode.name());

                // Requests that arrive in the last deadline of an outage are still answered in time.
                let unanswered = (outage.mean - DEADLINE_MS).max(0.0) / (FAILURE_MS - DEADLINE_MS);
                let answered = availability(failure.all.writes);
                assert!(
                    (1.0 - unanswered - answered).abs() < 0.05,
                    "{} {options}: {answered}, {outage:?}",
                    mode.name()
                );
            }
        }
    }
}

#[test]
#[ignore = "long"]
fn raft_and_paxos_are_equally_fast_from_light_to_heavy_load() {
    for network in ["--sync 2ms", "--regions a=2,b=2,c=1 --rtt a-b=20ms,a-c=30ms,b-c=40ms --leader a"] {
        for (rate, time) in [(50, "20s"), (1_000, "2s"), (20_000, "500ms")] {
            let study = study(&format!(
                "raft-kv/log paxos-kv/multi-paxos {network} --rate {rate} --time {time} --lose none --seeds 1"
            ));
            let [raft, paxos] = [0, 1].map(|mode| {
                let calm = &study.modes[mode].situations[0];
                [calm.mean_latencies_ms[0], calm.all.writes.p99_ms.unwrap().mean, availability(calm.all.writes)]
            });
            assert!(
                raft.iter().zip(paxos).all(|(raft, paxos)| (raft / paxos - 1.0).abs() < 0.05),
                "{rate}: {raft:?} {paxos:?}"
            );
        }
    }
}

#[test]
#[ignore = "long"]
fn writes_wait_for_a_sync_and_reads_of_other_keys_do_not() {
    let modes = "raft-kv/lease multi-primary/lww multi-primary/certify quorum-cache/r2-w2";
    let study = study(&format!("{modes} --sync 20ms --rate 500 --keys 10000 --time 1s --lose none --seeds 1"));

    for (mode, round_trips) in study.modes.iter().zip([1.0, 1.0, 1.0, 2.0]) {
        let calm = &mode.situations[0];
        assert_eq!(calm.read_percentiles_ms[89], 4.0 * round_trips, "{}", mode.name());
        assert!(calm.write_percentiles_ms[0] >= 24.0, "{}", mode.name());
    }
}

#[test]
#[ignore = "long"]
fn all_clients_wait_equally_long_for_a_dead_node() {
    let modes = "raft-kv/follower-local quorum-cache/r1-w1 multi-primary/lww clocks/vector";
    let question = format!(
        "{modes} --regions a=1,b=1,c=1 --rtt a-b=2ms,a-c=2ms,b-c=2ms --leader a --lose region:c --timeout 300ms"
    );

    for (retries, slowest_ms) in [(1, 300.0..310.0), (0, 0.0..10.0)] {
        for mode in study(&format!("{question} --retries {retries} --seeds 2")).modes {
            let slowest = mode.situations[1].read_percentiles_ms[98];
            assert!(slowest_ms.contains(&slowest), "{} with {retries} retries: {slowest} ms", mode.name());
        }
    }
}

#[test]
#[ignore = "long"]
fn a_lead_that_depends_on_a_timeout_makes_no_winner() {
    let question = "raft-kv/lease quorum-cache/abd --need linearizable --nodes 3 --seeds 3";
    assert!(output(&format!("{question} --lose none")).contains("Best: raft-kv/lease"));

    // An election fits into the deadline, but not one that takes twice as long.
    let close = output(&format!("{question} --lose node --detect 500ms --deadline 800ms --lose-for 3s --retries 20"));
    assert!(
        close.contains("But with --detect 1000ms, quorum-cache/abd answers more") && !close.contains("Best"),
        "{close}"
    );
}

#[test]
#[ignore = "long"]
fn transactions_block_and_sagas_show_half_done_orders() {
    let study = study("two-phase-commit/presumed-abort saga/backward --lose node --need serializable");
    let [commit, saga] = [0, 1].map(|mode| &study.modes[mode]);
    assert_eq!((&commit.workload, &commit.load), (&saga.workload, &saga.load));

    for mode in [commit, saga] {
        // An order needs three of five shards.
        assert!((availability(situation(mode, "node").all.writes) - 0.4).abs() < 0.03, "{}", mode.name());
    }
    assert!(commit.coordinator_blocks_ms.unwrap().least > 1_900.0 && saga.coordinator_blocks_ms.is_none());
    let [of_commit, of_saga] = [commit, saga].map(|mode| mode.orders.unwrap());
    assert!(of_commit.compensated == 0 && of_commit.half_done == 0, "{of_commit:?}");
    assert!(of_saga.compensated > 20 && of_saga.half_done > 20, "{of_saga:?}");

    let summary = shakedown_results::comparison::Report::new(&study, vec![Vec::new(); 2]).summary();
    assert!(summary.contains("✗ breaks serializable: fractured read"), "{summary}");
}

#[test]
#[ignore = "long"]
fn a_sweep_finds_the_share_of_reads_at_which_the_winner_changes() {
    let question = "quorum-cache/r1-w3 quorum-cache/r3-w1 --nodes 3 --lose none --seeds 2 --sweep reads=90%,10%";
    let line: Json = serde_json::from_str(&output(&format!("{question} --format json"))).unwrap();

    assert_eq!([0, 1].map(|at| &line["sweep"]["points"][at]["best"]), ["quorum-cache/r3-w1", "quorum-cache/r1-w3"]);
    assert!(output(question).contains("The winner changes between 10% and 90%"));
}

#[test]
#[ignore = "long"]
fn the_way_of_reading_does_not_change_the_availability_of_writes() {
    let regions = "--regions a=2,b=2,c=1 --rtt a-b=80ms,a-c=210ms,b-c=150ms --leader a";
    let study = study(&format!("raft-kv/log raft-kv/lease {regions} --reads 95% --rate 100 --lose region:a"));

    let [log, lease] = [0, 1].map(|mode| availability(study.modes[mode].situations[1].all.writes));
    assert!((log - lease).abs() < 0.05, "{log} and {lease}");
}

#[test]
fn times_below_a_millisecond_are_true_or_rounded_with_a_note() {
    let of_rtt =
        |rtt| study(&format!("raft-kv/log --nodes 3 --rtt {rtt} --sync 0.1ms --lose none --seeds 3 --time 200ms"));

    let exact = of_rtt("0.2ms");
    assert_near(exact.modes[0].situations[0].all.writes.p50_ms.unwrap().mean, 0.5, "two round trips and a sync");
    assert_eq!(exact.scenario.notes, [""; 0]);

    let notes = of_rtt("1us").scenario.notes;
    assert!(notes[0].ends_with("0.01 ms: a round trip of 0.001 ms as 0.02 ms"), "{notes:?}");
}
