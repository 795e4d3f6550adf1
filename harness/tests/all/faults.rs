//! Tests of every fault: it has an effect, it ends, it can be combined with every other fault, and it is deterministic.

mod healing;

use std::collections::BTreeMap;

use rand::SeedableRng;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown_cli::built_in::pairings;
use shakedown_engine::catalogue::{JudgedRun, Pairing, pair_of};
use shakedown_results::{FaultRecord, VerdictWord};
use shakedown_simulator::faults::{ClockDrift, ClockFreeze, ClockJump, Draw, FaultKind, Focus, Kind};
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::search::Scenario;

use crate::examples::tcp_store::TcpStore;

fn raft_kv() -> Box<dyn Pairing> {
    pairings().into_iter().find(|pairing| pairing.workload() == "kv").expect("the name is known")
}

/// Returns the kinds of faults that affect raft-kv and that it supports.
fn kinds() -> Vec<&'static str> {
    let mut kinds = shakedown_simulator::search::ordinary_kinds();
    kinds.retain(|kind| !["stall", "reset", "compact", "burst", "empty-cache"].contains(kind));
    kinds.push("corrupt");
    kinds
}

/// Returns a short plan without faults.
fn quiet(pairing: &dyn Pairing, mode: &str, nodes: u32) -> Plan {
    let scenario = Scenario {
        nodes: Some(nodes),
        clients: 4,
        operations: Some(60),
        stop_ms: 1_500,
        faults: Some(Vec::new()),
        ..Scenario::new(&pairing.system().name, mode)
    };
    pairing.draw(&scenario, 5).expect("the plan is valid")
}

fn fault(id: u32, kind: &str, nodes: &[String], roles: &[&str], at_ms: u64, lasts_ms: u64) -> Fault {
    let mut chance = Xoshiro256PlusPlus::seed_from_u64(u64::from(id) * 100 + kind.len() as u64);
    let kind = Kind::named(kind).expect("the name is known");
    let fault = kind.draw(Draw {
        nodes,
        frail: &nodes[..1],
        roles,
        drift_bound: None,
        focus: Focus::Nobody,
        chance: &mut chance,
    });
    Fault::new(id, u64::from(id) + 7, Onset::At { at_ms }, lasts_ms, fault)
}

fn run(pairing: &dyn Pairing, mut plan: Plan, faults: Vec<Fault>) -> JudgedRun {
    plan.faults = faults;
    pairing.run(plan).expect("the plan is valid")
}

fn took_effect(record: &FaultRecord) -> bool {
    record.effects.values().any(|&count| count > 0)
}

#[test]
fn a_fault_ends_when_the_history_says_so() {
    let raft_kv = raft_kv();
    let plan = quiet(&*raft_kv, "log", 3);
    // Healing ends the longer one.
    for lasts_ms in [50, 5_000] {
        let faults = vec![fault(0, "partition", &plan.nodes, &[], 100, lasts_ms)];
        let judged = run(&*raft_kv, plan.clone(), faults);

        let stop = judged.execution.history.nemesis().iter().find(|event| event.function == "stop-partition").unwrap();
        assert_eq!(judged.record.applied_faults[0].ended, stop.time);
    }
}

#[test]
#[ignore = "long"]
fn each_fault_takes_effect_and_ends_and_raft_kv_keeps_its_claims() {
    let raft_kv = raft_kv();
    for kind in kinds() {
        let mut felt = 0;
        for seed in 0..6 {
            let scenario = Scenario {
                faults: Some(vec![kind]),
                operations: Some(80),
                stop_ms: 2_500,
                heal_all: true,
                ..Scenario::new("raft-kv", if seed % 2 == 0 { "log" } else { "read-index" })
            };
            let judged =
                raft_kv.run(raft_kv.draw(&scenario, seed).expect("the plan is valid")).expect("the plan is valid");
            let record = &judged.record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{kind}: {:?}", record.anomalies.first());
            assert!(record.applied_faults.iter().all(|fault| fault.began.is_some() == fault.ended.is_some()), "{kind}");
            felt += record.applied_faults.iter().filter(|fault| fault.was_felt()).count();
        }
        assert!(felt >= 2, "{kind} was felt {felt} times");
    }
}

#[test]
#[ignore = "long"]
fn any_two_faults_can_overlap() {
    let raft_kv = raft_kv();
    let plan = quiet(&*raft_kv, "log", 3);
    let (kinds, nodes) = (kinds(), plan.nodes.clone());
    let mut effective: BTreeMap<&str, usize> = BTreeMap::new();
    for (at, one) in kinds.iter().enumerate() {
        for other in &kinds[at..] {
            let faults =
                vec![fault(0, one, &nodes, &["leader"], 300, 500), fault(1, other, &nodes, &["leader"], 500, 500)];
            let judged = run(&*raft_kv, plan.clone(), faults);
            let record = &judged.record;
            assert_eq!(record.verdict, VerdictWord::Valid, "{one} and {other}: {:?}", record.anomalies.first());
            for (kind, fault) in [one, other].into_iter().zip(&record.applied_faults) {
                assert!(fault.began.is_some() && fault.ended.is_some(), "{one} and {other}: {fault:?}");
                *effective.entry(kind).or_default() += usize::from(took_effect(fault));
            }
        }
    }
    for kind in kinds {
        assert!(effective[kind] > 8, "{kind} took effect {} times", effective[kind]);
    }
}

#[test]
fn a_plan_with_all_faults_is_deterministic_and_faults_are_drawn_independently() {
    let raft_kv = raft_kv();
    let plan = quiet(&*raft_kv, "read-index", 3);
    let faults: Vec<Fault> = (0..)
        .zip(kinds())
        .map(|(id, kind)| fault(id, kind, &plan.nodes, &["leader"], 200 + 40 * u64::from(id), 120))
        .collect();
    let hash = |faults: &[Fault]| run(&*raft_kv, plan.clone(), faults.to_vec()).record.events_hash;
    assert_eq!(hash(&faults), hash(&faults));
    assert_ne!(hash(&faults), hash(&faults[1..]));
    // A fault's parameters don't depend on the other faults.
    let scenario = Scenario::new("raft-kv", "log");
    let drawn = raft_kv.draw(&scenario, 11).expect("the plan is valid").faults;
    let again = raft_kv.draw(&Scenario { clients: 3, ..scenario }, 11).expect("the plan is valid").faults;
    assert_eq!(drawn, again);
}

/// A node that stores each value on disk and answers reads from there. It supports all faults, because it makes no
/// claims.
struct Diary;

impl System for Diary {
    type Client = DiaryClient;

    #[expect(clippy::manual_async_fn, reason = "an async function would borrow the system")]
    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async move {
            let socket = node.bind(7000)?;
            loop {
                let (from, bytes) = socket.receive().await;
                let operation: KvOperation = serde_json::from_slice(&bytes)?;
                if let KvOperation::Write { value, .. } = operation
                    && node.disk.append("diary", &value.to_le_bytes()).is_ok()
                    && node.disk.sync("diary").await.is_ok()
                {
                    let _ = node.disk.sync_directory().await;
                }
                let kept = node.disk.read("diary").unwrap_or_default().len();
                socket.send(&from, &kept.to_le_bytes());
            }
        }
    }

    fn client(&self, client: Client) -> DiaryClient {
        DiaryClient(client)
    }

    fn properties(&self) -> Properties {
        use FaultName::{LostEntry, LyingSync, Misread, Rot, Wipe};

        Properties { operator: &["compact"], ..Properties::default() }
            .tolerates([LyingSync, Misread, Rot, LostEntry, Wipe])
    }

    #[expect(clippy::manual_async_fn, reason = "an async function would borrow the system")]
    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        async move {
            let socket = client.bind(0)?;
            let host =
                client.cluster.iter().find(|node| ***node == *command.nodes[0]).ok_or("there is no such node")?;
            let read = serde_json::to_vec(&KvOperation::Read { key: 0 })?;
            socket.send(&Address { host: host.clone(), port: 7000 }, &read);
            socket.receive().await;
            Ok(())
        }
    }
}

struct DiaryClient(Client);

impl Invoke<Kv> for DiaryClient {
    async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
        let Ok(socket) = self.0.bind(0) else { return Outcome::Fail("no port is free".to_owned()) };
        let home = Address { host: self.0.home().clone(), port: 7000 };
        socket.send(&home, &serde_json::to_vec(operation).expect("it can be serialized"));
        match (tokio::time::timeout(Duration::from_millis(100), socket.receive()).await, operation) {
            (Ok(_), KvOperation::Read { .. }) => Outcome::Ok(None),
            (Ok(_), _) => Outcome::Fail("writes have no result".to_owned()),
            (Err(_), _) => Outcome::Info("no answer".to_owned()),
        }
    }
}

#[test]
fn unsupported_faults_are_rejected_and_take_effect_where_supported() {
    let diary = pair_of(Diary, &[], Kv::default());
    let plan = quiet(&*diary, "only", 1);
    for kind in ["lying-sync", "misread", "rot", "lost-entry", "wipe"] {
        let judged = run(&*diary, plan.clone(), vec![fault(0, kind, &plan.nodes, &[], 500, 400)]);
        assert!(took_effect(&judged.record.applied_faults[0]), "{kind}: {:?}", judged.record.applied_faults);
    }
    let raft_kv = raft_kv();
    let mut refused = quiet(&*raft_kv, "log", 3);
    refused.faults = vec![fault(0, "lying-sync", &refused.nodes, &[], 500, 400)];
    let error = raft_kv.run(refused).err().expect("it promises nothing").to_string();
    assert!(error.contains("raft-kv promises nothing under `lying-sync` in mode log"), "{error}");
}

#[test]
fn operator_commands_are_limited_to_those_of_the_system() {
    let diary = pair_of(Diary, &[], Kv::default());
    let plan = quiet(&*diary, "only", 1);
    let judged = run(&*diary, plan.clone(), vec![fault(0, "compact", &plan.nodes, &[], 500, 0)]);
    assert_eq!(judged.record.applied_faults[0].effects["commands done"], 1);
    assert!(judged.execution.trace.iter().any(|event| event.event == "operated"));
    let mut refused = plan;
    refused.faults = vec![fault(0, "transfer", &refused.nodes, &[], 500, 0)];
    let error = diary.run(refused).err().expect("it does not offer that").to_string();
    assert!(error.contains("diary has no operator interface for transfer"), "{error}");
}

#[test]
fn a_tcp_store_survives_stream_process_and_disk_faults() {
    let store = pair_of(TcpStore { syncs: true }, &[Claim::Level(Linearizable)], Kv::default());
    let plan = quiet(&*store, "only", 1);
    for kind in ["stall", "reset", "pause", "slow-node", "slow-link", "clock-jump", "full", "failing-sync"] {
        let judged = run(&*store, plan.clone(), vec![fault(0, kind, &plan.nodes, &[], 400, 300)]);
        assert_eq!(judged.record.verdict, VerdictWord::Valid, "{kind}: {:?}", judged.record.anomalies.first());
        assert!(judged.record.applied_faults[0].was_felt(), "{kind}: {:?}", judged.record.applied_faults);
    }
}

/// A node that reports its clocks every ten milliseconds.
struct Watch;

struct Idle;

impl System for Watch {
    type Client = Idle;

    #[expect(clippy::manual_async_fn, reason = "an async function would borrow the system")]
    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        async move {
            loop {
                tokio::time::sleep(Duration::from_millis(10)).await;
                let (shown, run) = (node.clock.now().as_millis() as u64, node.clock.monotonic().as_millis() as u64);
                tracing::info!(event = "clock", shown, run);
            }
        }
    }

    fn client(&self, _: Client) -> Idle {
        Idle
    }
}

impl Invoke<Kv> for Idle {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        tokio::time::sleep(Duration::from_millis(20)).await;
        Outcome::Ok(None)
    }
}

#[test]
fn plans_that_would_test_nothing_are_rejected() {
    let out = tempfile::tempdir().expect("files can be written");
    let test = || test(Watch).workload(Kv::default()).out(out.path()).seeds(0..2);
    let error = |test: shakedown::Test<Watch, Kv>| test.check().expect_err("the test is rejected").to_string();
    assert!(error(test().faults(&["kill", "transfer"])).contains("watch has no operator interface for transfer"));
    assert!(error(test().faults(&["wipe"])).contains("watch promises nothing under `wipe`"));
    assert!(error(test().seeds(3..3)).contains("is empty"));
    assert!(error(test().nodes(0)).contains("expected at least one"));
    // Clients have no process that could be killed.
    let raft_kv = raft_kv();
    for (kind, cluster) in [("kill", "clients"), ("pause", "clients"), ("clock-jump", "clients"), ("full", "clients")] {
        let mut plan = quiet(&*raft_kv, "log", 3);
        plan.faults = vec![fault(0, kind, &[cluster.to_owned()], &[], 500, 100)];
        let error = raft_kv.run(plan).err().expect("there is nothing to break").to_string();
        assert!(error.contains("there is no node \"clients\""), "{kind}: {error}");
    }
}

#[test]
fn clock_faults_have_the_right_error_and_monotonic_time_never_goes_back() {
    let watch = pair_of(Watch, &[], Kv::default());
    let plan = quiet(&*watch, "only", 1);
    let node = || plan.nodes.clone();
    // The fault; the error of the clock at its end and afterwards; and the error of the monotonic clock. In
    // milliseconds.
    let rows = [
        (FaultKind::ClockDrift(ClockDrift { nodes: node(), rate: 0.5 }), -200, -200, -200),
        (FaultKind::ClockDrift(ClockDrift { nodes: node(), rate: 2.0 }), 400, 400, 400),
        (FaultKind::ClockFreeze(ClockFreeze { nodes: node() }), -400, 0, -400),
        (FaultKind::ClockJump(ClockJump { nodes: node(), by_ms: 1_500 }), 1_500, 0, 0),
        (FaultKind::ClockJump(ClockJump { nodes: node(), by_ms: -200 }), -200, 0, 0),
    ];
    for (kind, at_the_end, afterwards, of_run) in rows {
        let fault = Fault { id: 0, seed: 1, begins: Onset::At { at_ms: 500 }, lasts_ms: 400, fault: kind };
        let judged = run(&*watch, plan.clone(), vec![fault.clone()]);
        let mut before = 0;
        for event in judged.execution.trace.iter().filter(|event| event.event == "clock") {
            let time = (event.time / 1_000_000) as i64;
            let field = |name| event.number(name).expect("the event has this field") as i64;
            let (shown, ran) = (field("shown") - time, field("run") - time);
            assert!(field("run") >= before, "{fault:?}: it ran back at {time} ms");
            before = field("run");
            let near = |found: i64, expected: i64| (found - expected).abs() <= 12;
            match time {
                ..500 => assert!(near(shown, 0) && near(ran, 0), "{fault:?}: {shown} and {ran} at {time} ms"),
                886..900 => assert!(near(shown, at_the_end), "{fault:?}: {shown} at {time} ms"),
                905.. => {
                    assert!(near(shown, afterwards) && near(ran, of_run), "{fault:?}: {shown} and {ran} at {time} ms")
                }
                _ => {}
            }
        }
        assert!(before > 900, "{fault:?}");
    }
}
