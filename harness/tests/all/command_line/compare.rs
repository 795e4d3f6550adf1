//! Tests of `compare`. The expected figures come from the protocols' papers, by arithmetic on the options.

mod equal_terms;
mod orders;
mod risks;
mod survival;

use std::fs;

use shakedown_results::comparison::{Figure, Group, MeasuredMode, Service, Situation, Study};

use super::{folder, shakedown, text, trouble};

fn study(arguments: &str) -> Study {
    let arguments: Vec<&str> = ["compare", "--format", "json"].into_iter().chain(arguments.split(' ')).collect();
    let output = shakedown(folder().path(), &arguments);
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {}", text(&output.stderr));
    serde_json::from_slice(&output.stdout).unwrap()
}

fn situation<'a>(mode: &'a MeasuredMode, name: &str) -> &'a Situation {
    mode.situations.iter().find(|situation| situation.name == name).unwrap()
}

fn availability(service: Service) -> f64 {
    service.availability.unwrap().mean
}

#[track_caller]
fn assert_near(measured: f64, expected: f64, what: &str) {
    assert!((measured - expected).abs() <= 0.1 * expected, "{what}: measured {measured}, expected {expected}");
}

/// Regions with their numbers of nodes, the round trips between them, and the duration of a sync.
struct Network {
    regions: &'static [(&'static str, usize)],
    rtt: &'static [&'static [f64]],
    sync: f64,
}

const NETWORKS: [Network; 3] = [
    Network {
        regions: &[("eu", 2), ("us", 2), ("asia", 1)],
        rtt: &[&[2.0, 80.0, 210.0], &[80.0, 2.0, 150.0], &[210.0, 150.0, 2.0]],
        sync: 2.0,
    },
    Network {
        regions: &[("a", 1), ("b", 1), ("c", 1)],
        rtt: &[&[2.0, 25.0, 60.0], &[25.0, 2.0, 41.0], &[60.0, 41.0, 2.0]],
        sync: 5.0,
    },
    Network { regions: &[("us-east", 2), ("us-west", 3)], rtt: &[&[10.0, 70.0], &[70.0, 20.0]], sync: 1.0 },
];

impl Network {
    fn options(&self) -> String {
        let regions: Vec<String> = self.regions.iter().map(|(name, nodes)| format!("{name}={nodes}")).collect();
        let pairs = (0..regions.len()).flat_map(|one| (one..self.regions.len()).map(move |other| (one, other)));
        let name = |region: usize| self.regions[region].0;
        let rtt: Vec<String> = pairs.map(|(a, b)| format!("{}-{}={}ms", name(a), name(b), self.rtt[a][b])).collect();
        format!("--regions {} --rtt {} --sync {}ms", regions.join(","), rtt.join(","), self.sync)
    }

    fn nodes(&self) -> usize {
        self.regions.iter().map(|(_, nodes)| nodes).sum()
    }

    /// The round trip from a node in this region to the farthest node of its nearest majority.
    fn to_majority(&self, region: usize) -> f64 {
        let of_region = |(other, (_, nodes)): (usize, &(&str, usize))| vec![self.rtt[region][other]; *nodes];
        let mut trips: Vec<f64> = self.regions.iter().enumerate().flat_map(of_region).collect();
        trips.sort_by(f64::total_cmp);
        trips[self.nodes() / 2]
    }
}

#[test]
#[ignore = "long"]
fn a_raft_write_takes_a_trip_to_the_leader_and_one_to_its_majority() {
    for network in &NETWORKS {
        let nodes = network.nodes();
        let study = study(&format!("raft-kv/lease {} --seeds {nodes} --lose none", network.options()));
        for (client, group) in study.modes[0].situations[0].regions.iter().enumerate() {
            // Each node leads in one plan. The leader syncs while its followers do.
            let over_leaders = |time: &dyn Fn(usize) -> f64| {
                let of_regions = network.regions.iter().enumerate();
                let mut times: Vec<f64> = of_regions.flat_map(|(at, (_, nodes))| vec![time(at); *nodes]).collect();
                times.sort_by(f64::total_cmp);
                times[nodes / 2]
            };
            let write = over_leaders(&|at| network.rtt[client][at] + network.to_majority(at) + network.sync);
            assert_near(group.writes.p50_ms.unwrap().mean, write, &group.name);
            assert_near(group.reads.p50_ms.unwrap().mean, over_leaders(&|at| network.rtt[client][at]), &group.name);
        }
    }
}

#[test]
#[ignore = "long"]
fn an_abd_read_takes_one_quorum_trip_and_longer_if_it_writes_back() {
    for network in &NETWORKS {
        let mode = format!("quorum-cache/abd-n{} {} --lose none", network.nodes(), network.options());
        let trips = |at: usize, count: f64| network.rtt[at][at] + count * network.to_majority(at);
        let quiet = study(&format!("{mode} --keys 100000"));
        for (at, region) in quiet.modes[0].situations[0].regions.iter().enumerate() {
            assert_near(region.reads.p50_ms.unwrap().mean, trips(at, 1.0), "a read");
            assert_near(region.writes.p50_ms.unwrap().mean, trips(at, 2.0) + network.sync, "a write");
        }

        // The copy that lags is often a near one, so a write-back takes less than a second trip.
        let contended = study(&format!("{mode} --keys 1"));
        let [quiet, contended] = [&quiet, &contended].map(|study| &study.modes[0].situations[0].read_percentiles_ms);
        let two_trips = (0..network.regions.len()).map(|at| trips(at, 2.0)).fold(0.0, f64::max);
        assert!(contended.iter().sum::<f64>() > quiet.iter().sum(), "{contended:?}");
        assert!(contended[98] <= two_trips + 2.0 * network.sync, "{contended:?}");
    }
}

#[test]
#[ignore = "long"]
fn a_side_without_a_quorum_serves_no_write_and_reads_only_during_its_lease() {
    for network in &NETWORKS {
        let cut = network.regions[0].0;
        let modes = "raft-kv/lease raft-kv/follower-local";
        let study = study(&format!("{modes} {} --leader {cut} --lose partition:{cut} --seeds 2", network.options()));
        let [lease, local] = [0, 1].map(|mode| &study.modes[mode].situations[1]);
        assert_eq!(lease.leaders, [cut, cut]);
        let (majority, minority) = (&lease.sides[0], &lease.sides[1]);
        assert_eq!(availability(minority.writes), 0.0);
        // A lease is shorter than the election timeout of 150 ms.
        let scenario = &study.scenario;
        let leased = 150.0 * f64::from(scenario.timeout_factor) / (scenario.failure_ms - scenario.deadline_ms) as f64;
        assert!((0.01..1.2 * leased).contains(&availability(minority.reads)), "{minority:?}");
        assert!(availability(majority.writes) > 0.6, "{majority:?}");
        // The price of reads on the minority side is that they are stale.
        assert!(availability(local.sides[1].reads) > 0.5 && local.stale_reads.unwrap().least > 0.0, "{local:?}");
        assert_eq!(lease.stale_reads.unwrap().most, 0.0);
    }
}

#[test]
#[ignore = "long"]
fn r_and_w_decide_what_survives_a_dead_node() {
    for (nodes, copies, reads, writes) in [(5, 3, 1, 3), (5, 3, 3, 1), (5, 5, 2, 4), (3, 3, 2, 3), (7, 4, 4, 2)] {
        let mode = format!("quorum-cache/n{copies}-r{reads}-w{writes}");
        let study = study(&format!("{mode} --nodes {nodes} --seeds {nodes} --keys 1000 --lose node --lose-for 4s"));
        // An operation that needs all replicas fails if the dead node is one of them.
        let expected = |needed| if needed == copies { 1.0 - f64::from(copies) / f64::from(nodes) } else { 1.0 };
        let Group { reads: read, writes: written, .. } = situation(&study.modes[0], "node").all;
        assert_near(availability(read), expected(reads), &mode);
        assert_near(availability(written), expected(writes), &mode);
    }
}

#[test]
#[ignore = "long"]
fn both_sides_of_a_partition_get_the_same_load_whether_they_answer_or_not() {
    let study = study("raft-kv/log quorum-cache/r1-w1 quorum-cache/sloppy --lose partition --seeds 3..8 --rate 400");
    let [raft, available, sloppy] = &study.modes[..] else { panic!("three modes were named") };
    assert_eq!([raft, available, sloppy].map(|mode| &*mode.workload), ["registers", "registers", "set"]);
    let asked = |mode: &MeasuredMode| [mode.majority.asked, mode.minority.asked];
    assert_eq!(asked(raft), asked(available));
    assert!(asked(raft).iter().all(|asked| asked.abs_diff(1_600) < 10), "5 plans of 1.6 s, at 200 requests a second");
    // The CAP theorem (Gilbert & Lynch 2002).
    assert!(raft.minority.served == 0 && raft.majority.availability() > Some(0.8), "{:?}", raft.record);
    assert!(available.minority.availability() > Some(0.8), "{:?}", available.record);
    assert!(situation(available, "partition").stale_reads.unwrap().least > 0.1);
}

#[test]
#[ignore = "long"]
fn a_quorum_keeps_a_lock_available_without_its_server() {
    let study = study("lock-service/lease-fenced lock-service/quorum-lock --lose node:lock-server");
    let [server, quorum] = [0, 1].map(|mode| availability(study.modes[mode].situations[1].all.writes));
    // The last lease of 300 ms outlives its server.
    assert!(server < 300.0 / 1_600.0 && quorum > 0.9, "{server} and {quorum}");
}

#[test]
#[ignore = "long"]
fn lost_writes_and_blocking_are_measured() {
    let replicas = study("primary-replica/async primary-replica/quorum-epoch --lose partition --rate 400");
    let [lost, kept] = [0, 1].map(|mode| replicas.modes[mode].situations[1].lost_writes.unwrap().most);
    // The primary that is cut off takes 100 writes a second, until its lease of 150 ms ends.
    assert!((5.0..25.0).contains(&lost) && kept == 0.0, "{lost} and {kept}");
    let commits = study("two-phase-commit/presumed-abort two-phase-commit/paxos-commit --lose none");
    let [blocks, avoids] = [0, 1].map(|mode| commits.modes[mode].coordinator_blocks_ms.unwrap());
    assert_near(blocks.least, commits.scenario.failure_ms as f64, "waiting for the coordinator");
    assert!(avoids.most < blocks.least / 2.0, "{avoids:?}");
}

/// All figures, each with the step in which it is shown: a percent, a millisecond or a write.
fn figures(study: &Study) -> Vec<(Option<Figure>, f64)> {
    let mut figures = Vec::new();
    for one in study.modes.iter().flat_map(|mode| &mode.situations) {
        figures.extend([one.write_outage_ms, one.lost_writes, one.staleness_p99_ms].map(|figure| (figure, 1.0)));
        figures.push((one.stale_reads, 0.01));
        for service in [&one.all].into_iter().chain(&one.regions).flat_map(|group| [group.reads, group.writes]) {
            figures.extend([(service.availability, 0.01), (service.p50_ms, 1.0), (service.p99_ms, 1.0)]);
        }
    }
    figures
}

#[test]
#[ignore = "long"]
fn more_time_or_more_plans_move_no_figure_beyond_its_spread() {
    let question =
        format!("raft-kv/follower-local quorum-cache/r2-w2 {} --lose region:eu --rate 40", NETWORKS[0].options());
    let usual = figures(&study(&format!("{question} --time 30s --seeds 5")));
    assert!(usual.iter().filter(|(figure, _)| figure.is_some()).count() > 100);
    for doubled in ["--time 60s --seeds 5", "--time 30s --seeds 10"] {
        for ((usual, step), (other, _)) in usual.iter().zip(figures(&study(&format!("{question} {doubled}")))) {
            let Some(usual) = usual else { continue };
            let moved = (usual.mean - other.unwrap().mean).abs();
            assert!(moved <= usual.spread().max(*step), "{doubled}: {usual:?} became {other:?}");
        }
    }
}

#[test]
#[ignore = "long"]
fn a_region_alone_stands_for_each_and_a_stronger_promise_meets_a_need() {
    let study = study(
        "raft-kv/log,primary-replica/async --regions a=3,b=2,c=0 --rtt a-b=10ms --rtt a-c=10ms,b-c=10ms --lose region --need loss-bounded",
    );
    let raft = &study.modes[0];
    let writes = |name| availability(situation(raft, name).all.writes);
    assert!(raft.situations.len() == 3 && writes("region:a") == 0.0 && writes("region:b") > 0.8, "{raft:?}");
    assert!(raft.guarantees.iter().any(|guarantee| guarantee.name == "loss-bounded" && guarantee.claimed));
}

#[test]
fn a_rollout_reports_the_service_before_it() {
    let study = study("raft-kv --rollout rolling --seeds 2");
    let calm = study.modes[0].calm;
    assert!(calm.asked > 100 && calm.availability() > Some(0.95) && calm.p50_ms.is_some(), "{calm:?}");
}

#[test]
#[ignore = "long"]
fn figures_of_few_requests_are_left_out_and_the_note_gets_them() {
    let question = "quorum-cache/r2-w2 --lose node --reads 95% --rate 100";
    let few = study(question);
    let Group { reads, writes, .. } = few.modes[0].situations[1].all;
    assert!(reads.availability.is_some() && writes.requests < 100 && writes.availability.is_none(), "{writes:?}");
    let (_, advice) = few.scenario.notes[0].split_once("use ").unwrap();
    let enough = study(&format!("{question} {advice}"));
    assert!(enough.scenario.notes.is_empty() && enough.modes[0].situations[1].all.writes.availability.is_some());
}

#[test]
#[ignore = "long"]
fn a_scenario_file_gives_the_result_of_its_flags_and_each_example_has_its_page() {
    let folder = folder();
    let file = "\u{feff}compare = ['raft-kv/lease', 'quorum-cache/n3-r1-w2']\r\nneed = 'linearizable'\r\nreads = 0.9\r\n\
                lose = ['region:us']\r\nseeds = 9\r\n[regions]\r\nus = 1\r\neu = 2\r\n[rtt]\r\neu-us = '30ms'\r\n";
    fs::write(folder.path().join("mine.toml"), file).unwrap();
    let output = shakedown(folder.path(), &["compare", "--scenario", "mine.toml", "--seeds", "1", "--format", "json"]);
    let of_file: Study = serde_json::from_slice(&output.stdout).unwrap();
    let flags = "--need linearizable --reads 90% --lose region:us --seeds 1 --regions us=1,eu=2 --rtt eu-us=30ms";
    let of_flags = study(&format!("raft-kv/lease quorum-cache/n3-r1-w2 {flags}"));
    assert!(Study { command: of_flags.command.clone(), ..of_file.clone() } == of_flags);
    for name in ["linearizable", "read-your-writes"] {
        let guarantee = of_file.modes[1].guarantees.iter().find(|guarantee| guarantee.name == name).unwrap();
        let run = folder.path().join("results/compare").join(guarantee.example.clone().unwrap().run.unwrap());
        let page = fs::read_to_string(run.join("report.html")).unwrap();
        assert!(!guarantee.claimed && page.contains("<a href=\"../compare.html\">Comparison</a>"));
        let replayed = shakedown(folder.path(), &["replay", run.to_str().unwrap()]);
        assert!(text(&replayed.stdout).contains("byte for byte"), "{}", text(&replayed.stderr));
    }
    crate::failure::links::assert_no_dead_links(&folder.path().join("results/compare"));
}

#[test]
fn a_flag_without_effect_is_an_error() {
    let regions = "--regions eu=2,us=1 --rtt eu-us=80ms";
    let cases = [
        ("lock-service/lease", "--keys 5"),
        ("multi-primary/crdt --workload set", "--skew 1"),
        ("raft-kv/log --keys 1", "--skew 1"),
        ("saga", "--keys 5"),
        ("saga/backward saga/tcc", "--skew 1"),
        (&format!("quorum-cache/abd saga {regions}"), "--leader eu"),
        ("raft-kv/log --regions eu=3,us=0 --rtt eu-us=80ms", "--leader eu"),
        (&format!("raft-kv/log {regions}"), "--witness us"),
        ("raft-kv/log --lose none", "--lose-for 5s"),
        ("raft-kv/log --lose none", "--retries 2"),
        ("raft-kv/log --lose none", "--next-node random"),
        ("multi-primary/causal", "--next-node random"),
        ("primary-replica/async --nodes 3", "--next-node random"),
        ("raft-kv/log --rate 20", "--clients 50"),
        ("raft-kv/log", "--modes lease"),
        ("raft-kv --modes log", "--modes abd"),
    ];

    let folder = folder();
    for (question, flag) in cases {
        let arguments = format!("compare {question} {flag}");
        let error = trouble(folder.path(), &Vec::from_iter(arguments.split(' ')));

        let name = flag.split(' ').next().unwrap();
        assert!(error.contains(name) && error.contains("has no effect"), "{arguments}: {error}");
    }
}

#[test]
fn a_mode_has_the_guarantees_of_other_systems_that_its_claims_imply() {
    let study = study("raft-kv/log primary-replica/async multi-primary/lww --lose none --seeds 1 --time 200ms");
    let promises = |mode: &MeasuredMode, name: &str| mode.guarantees.iter().any(|one| one.name == name && one.claimed);
    let promising =
        |name| Vec::from_iter(study.modes.iter().filter(|mode| promises(mode, name)).map(|mode| &mode.mode));

    assert_eq!(promising("loss-bounded"), ["log", "async"]);
    assert_eq!(promising("shown-writes-kept"), ["log"]);
    assert_eq!(promising("one-primary"), ["async"]);
}

#[test]
fn bad_input_names_the_flag_and_a_value_that_works() {
    let regions = "--regions eu=2,us=1 --rtt eu-us=80ms";
    let cases = [
        (format!("raft-kv {regions} --lose region:europe"), "--lose region:europe: there is no region"),
        (format!("raft-kv {regions} --leader asia"), "--leader asia: no such region has nodes; available: eu, us"),
        (format!("raft-kv {regions} --rate 2000 --time 10m"), "--rate 2000: the simulation cannot carry"),
        (format!("quorum-cache/n5-r2-w4 {regions}"), "--regions: quorum-cache/n5-r2-w4 needs at least 5 nodes"),
        ("raft-kv --regions eu=2,us=2,asia=1 --rtt eu-us=80ms".to_owned(), "add eu-asia=80ms,us-asia=80ms"),
        ("raft-kv --lose region:eu".to_owned(), "such as --regions eu=2,us=1"),
        ("raft-kv --lose node:n9".to_owned(), "--lose node:n9: there is no such node"),
        ("raft-kv --rate 500000".to_owned(), "--rate 500000: expected 1 to 50000"),
        (format!("raft-kv {regions} --timeout 50ms"), "use at least --timeout 324ms"),
        (format!("raft-kv {regions} --detect 100ms"), "use at least --detect 324ms"),
        ("raft-kv --next-node best".to_owned(), "expected nearest or random"),
        ("raft-kv --sweep rates=1,2".to_owned(), "did you mean rate?"),
        ("raft-kv --sweep rtt=2,20".to_owned(), "such as --sweep rtt=2ms,20ms,200ms"),
        ("bft-kv --sweep nodes=3,4".to_owned(), "needs at least 4 nodes"),
        ("raft-kv --reads 95".to_owned(), "such as --reads 95%"),
        ("raft-kv --deadline 1s --lose-for 1s".to_owned(), "use --lose-for 2000ms"),
        ("raft-kv --need linearisable".to_owned(), "did you mean linearizable?"),
        ("raft-kv lease".to_owned(), "write raft-kv/lease"),
        ("raft-kv/leases".to_owned(), "did you mean lease?"),
        ("quorum-cache/n3-r4-w1".to_owned(), "n3-r3-w1"),
        ("service-tiers --rate 100".to_owned(), "--rate: service-tiers has its own load"),
        ("--scenario none.toml".to_owned(), "--scenario none.toml: "),
    ];
    let folder = folder();
    for (arguments, expected) in cases {
        let error = trouble(folder.path(), &["compare"].into_iter().chain(arguments.split(' ')).collect::<Vec<_>>());
        assert!(error.contains(expected), "{arguments}: {error}");
    }
    assert!(!folder.path().join("results").exists());
}
