//! Plans against the quorum cache in which faults meet a handover, a refill or the collection of a tombstone.
//! Each passes, and each that has a planted defect harms a client with it.

use serde_json::{Value as Json, json};
use shakedown_cli::built_in::pairings_with;
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::{TraceLine, VerdictWord};

/// A plan whose faults and steps are at fixed times.
struct Script {
    plan: Json,
    last_step_ms: u64,
}

impl Script {
    /// With five nodes, the replicas of key 0 are n2, n4 and n5.
    fn new(mode: &str, workload: &str, nodes: u32) -> Script {
        let nodes = Vec::from_iter((1..=nodes).map(|node| format!("n{node}")));
        let parameters = if workload == "set" { Json::Null } else { json!({"keys": 6}) };

        let plan = json!({
            "schema": "shakedown/plan/3", "name": "script", "system": {"name": "quorum-cache", "mode": mode},
            "workload": {"name": workload, "parameters": parameters}, "seed": 3, "nodes": nodes, "healed": nodes,
            "latency_ms": [1, 1], "sync_ms": [0, 0], "stop_ms": 4_000, "recovery_ms": 5_000, "quiet_ms": 800,
            "faults": [], "clients": [{"operations": []}],
        });
        Script { plan, last_step_ms: 0 }
    }

    fn fault(mut self, span_ms: std::ops::Range<u64>, fault: Json) -> Script {
        let faults = self.plan["faults"].as_array_mut().expect("it is a list");
        let id = faults.len();
        let lasts_ms = span_ms.end - span_ms.start;
        faults.push(
            json!({"id": id, "seed": id, "begins": {"at_ms": span_ms.start}, "lasts_ms": lasts_ms, "fault": fault}),
        );
        self
    }

    /// The step begins at this time, plus the durations of the earlier ones.
    fn step(mut self, at_ms: u64, operation: Json) -> Script {
        let client = self.plan["clients"].as_array_mut().and_then(|clients| clients.last_mut()).expect("there is one");
        let steps = client["operations"].as_array_mut().expect("it is a list");
        steps.push(json!({"after_ms": at_ms - self.last_step_ms, "do": operation}));
        Script { last_step_ms: at_ms, ..self }
    }

    /// The following steps belong to a further client.
    fn next_client(mut self) -> Script {
        self.plan["clients"].as_array_mut().expect("it is a list").push(json!({"operations": []}));
        Script { last_step_ms: 0, ..self }
    }

    fn run(&self, defect: Option<&str>) -> JudgedRun {
        let mut plan = self.plan.clone();
        plan["system"]["defect"] = json!(defect);

        // The faults would end with the last operation.
        let last_ms = plan["stop_ms"].as_u64().expect("it is a time") - 100;
        let read =
            if plan["workload"]["name"] == "set" { json!({"f": "read"}) } else { json!({"f": "read", "key": 0}) };
        let clients = plan["clients"].as_array_mut().expect("it is a list");
        clients.push(json!({"operations": [{"after_ms": last_ms, "do": read}]}));
        let plan: shakedown_simulator::plan::Plan = serde_json::from_value(plan).expect("it is a plan");

        let pairings = pairings_with(&[&plan.system.mode]).expect("the mode is valid");
        let pairing = pairings.iter().find(|pairing| {
            let system = pairing.system();
            system.name == plan.system.name
                && system.mode(&plan.system.mode).is_some()
                && pairing.workload() == plan.workload.name
        });
        pairing.expect("the mode serves the workload").run(plan).expect("the plan is valid")
    }

    #[track_caller]
    fn assert_passes(&self) -> JudgedRun {
        let run = self.run(None);
        assert_eq!(run.record.verdict, VerdictWord::Valid, "{:?}", run.record.anomalies);
        run
    }

    /// The plan must pass, and with the defect it must break all these guarantees and invariants.
    #[track_caller]
    fn assert_needs(&self, defect: &str, broken: &[&str]) {
        self.assert_passes();

        let anomalies = self.run(Some(defect)).record.anomalies;
        for name in broken {
            let is_broken = anomalies.iter().any(|it| it.claimed && (it.name == *name || it.breaks == *name));
            assert!(is_broken, "{defect} does not break {name}: {anomalies:?}");
        }
    }
}

fn on(kind: &str, nodes: &[&str]) -> Json {
    json!({"kind": kind, "nodes": nodes})
}

fn cut_off(nodes: &[&str]) -> Json {
    json!({"kind": "partition", "sides": [nodes]})
}

fn apart(some: &[&str], others: &[&str]) -> Json {
    json!({"kind": "partition", "sides": [some, others]})
}

fn late(kind: &str, by_ms: u64, from: &[&str], to: &[&str]) -> Json {
    json!({"kind": "late-message", "message": kind, "by_ms": by_ms, "from": from, "to": to})
}

fn delete(key: u32, node: &str) -> Json {
    json!({"f": "delete", "key": key, "at": node})
}

fn add(element: i64, node: &str) -> Json {
    json!({"f": "add", "element": element, "at": node})
}

fn reconfigure(members: &[&str]) -> Json {
    json!({"kind": "reconfigure", "members": members})
}

fn write(key: u32, value: i64, node: &str) -> Json {
    json!({"f": "write", "key": key, "value": value, "at": node})
}

fn read(key: u32, node: &str) -> Json {
    json!({"f": "read", "key": key, "at": node})
}

/// The operator's commands in order, each with true if it succeeded.
fn commands(run: &JudgedRun) -> Vec<(String, bool)> {
    let lines = run.trace().into_iter().filter(|line| line.event == "operated");
    let command = |fields: &serde_json::Map<String, Json>| fields["command"].as_str().expect("it is a name").to_owned();
    lines.map(|line| (command(&line.fields), !line.fields.contains_key("error"))).collect()
}

#[test]
fn replicas_that_have_missed_views_keep_their_data() {
    Script::new("abd", "registers", 5)
        .fault(100..2_500, cut_off(&["n2"]))
        .step(200, write(0, 1, "n4"))
        .fault(300..2_700, on("kill", &["n4", "n5"]))
        .fault(400..1_500, on("remove", &["n1"]))
        .step(3_500, read(0, "n3"))
        .assert_needs("missed-view-discards", &["linearizable", "durable-writes", "current-reads"]);
}

#[test]
fn hints_that_counted_as_copies_reach_the_next_ring() {
    Script::new("sloppy", "set", 5)
        .fault(100..1_000, apart(&["n1", "n3"], &["n2", "n4", "n5"]))
        .step(200, add(1, "n1"))
        .fault(400..2_000, reconfigure(&["n1", "n3", "n5"]))
        .assert_needs("hints-not-handed-over", &["writes-kept", "durable-writes"]);
}

#[test]
fn a_removed_node_passes_on_the_last_copy() {
    // The write is on n2, and on a fallback node as a hint. That node loses its disk, and n2 is removed while it is down.
    let run = Script::new("sloppy", "set", 5)
        .fault(100..400, apart(&["n1", "n2"], &["n3", "n4", "n5"]))
        .step(200, add(1, "n2"))
        .fault(300..310, on("wipe", &["n1"]))
        .fault(400..3_000, apart(&["n2"], &["n3", "n4", "n5"]))
        .fault(800..2_000, on("kill", &["n2"]))
        .fault(900..3_500, on("remove", &["n2"]))
        .assert_passes();
    assert_eq!(commands(&run)[0], ("remove".to_owned(), true));
}

#[test]
fn a_cache_does_not_trust_the_first_process_that_it_hears_of() {
    // n1 is no replica. It restarts and fills its cache between two announcements of the others.
    Script::new("near-cache-invalidate", "registers", 4)
        .step(100, write(0, 1, "n2"))
        .fault(368..370, on("kill", &["n1"]))
        .step(375, read(0, "n1"))
        .fault(405..900, cut_off(&["n1"]))
        .step(450, write(0, 2, "n2"))
        .fault(700..705, on("kill", &["n2", "n3", "n4"]))
        .assert_needs("first-process-trusted", &["eventual", "cache-coherence"]);
}

#[test]
fn the_replica_that_stays_in_a_shrinking_zone_gets_all_writes() {
    // Key 5 has three replicas in zone a, and afterwards only n3.
    let mut script = Script::new("n5-rlocal-weach", "registers", 7)
        .fault(100..2_000, cut_off(&["n3"]))
        .fault(600..3_000, reconfigure(&["n3", "n4", "n5", "n6", "n7"]))
        .step(200, write(5, 1, "n1"))
        .step(1_000, read(5, "n3"));

    let regions = json!([{"name": "a", "nodes": ["n1", "n2", "n3"]}, {"name": "b", "nodes": ["n4", "n5", "n6", "n7"]}]);
    script.plan["deployment"] = json!({"regions": regions, "rtt_ms": [["a", "b", 2]]});
    script.plan["search"] = json!({"tuning": ["zones"]});
    script.assert_needs("zone-shrinks-unfilled", &["read-your-writes", "durable-writes", "current-reads"]);
}

#[test]
fn a_node_that_could_serve_reads_alone_is_not_left_behind_in_its_view() {
    let run = Script::new("r1-w3", "registers", 5)
        .step(100, write(0, 1, "n1"))
        .fault(200..1_500, on("kill", &["n2"]))
        .fault(200..3_000, cut_off(&["n2"]))
        .fault(300..3_500, on("remove", &["n2"]))
        .step(1_800, write(0, 2, "n3"))
        .step(1_900, read(0, "n2"))
        .assert_passes();
    assert_eq!(commands(&run)[0], ("remove".to_owned(), false));
}

#[test]
fn a_node_is_not_ready_any_more_once_it_has_lost_its_disk() {
    // The operator is among `clients-1`. Only n2 hears it at first, and is then refilled in the first view.
    Script::new("abd", "registers", 5)
        .fault(90..400, apart(&["n1", "n3", "n4", "n5"], &["clients-1"]))
        .fault(90..200, apart(&["n2"], &["n1", "n3", "n4", "n5"]))
        .fault(100..2_900, on("remove", &["n2", "n4"]))
        .fault(145..2_000, apart(&["n2", "n4"], &["clients-1"]))
        .fault(150..160, on("wipe", &["n2"]))
        .fault(390..2_000, apart(&["n2", "n4"], &["n1", "n3", "n5"]))
        .step(900, read(0, "n1"))
        .next_client()
        .step(700, write(0, 1, "n2"))
        .assert_passes();
}

#[test]
fn a_write_in_a_new_ring_follows_a_tombstone_that_the_old_one_has_collected() {
    // n6 still has the tombstone, and the next members have not heard that the others have collected it.
    let run = Script::new("abd", "registers", 6)
        .step(100, write(0, 1, "n2"))
        .step(110, write(0, 2, "n2"))
        .step(120, delete(0, "n2"))
        .fault(2_060..2_800, apart(&["n2", "n5", "n6"], &["n1", "n3", "n4"]))
        .fault(2_060..2_800, on("kill", &["n6"]))
        .fault(2_200..3_900, reconfigure(&["n1", "n3", "n4"]))
        .step(2_470, write(0, 3, "n1"))
        .step(3_100, read(0, "n1"))
        .assert_passes();
    assert!(run.record.reach["tombstone-collected"] > 0);
}

#[test]
fn a_refilled_node_ignores_messages_from_before_a_collection_after_its_restart() {
    let late_copy = json!({
        "kind": "late-message", "message": "store", "by_ms": 2_900, "from": ["n1"], "to": ["n3"], "count": 1, "copy": true
    });
    let run = Script::new("abd", "registers", 3)
        .fault(50..115, late_copy)
        .step(100, write(0, 1, "n1"))
        .step(130, delete(0, "n1"))
        .fault(2_400..2_410, on("wipe", &["n3"]))
        .fault(2_990..3_003, on("kill", &["n3"]))
        .step(3_330, read(0, "n1"))
        .assert_passes();
    assert!(run.record.reach["tombstone-collected"] > 0);
}

#[test]
fn a_cache_keeps_no_value_from_another_ring() {
    // A write reaches only n2, which then becomes the only member. Its copy never changes again.
    let run = Script::new("near-cache-invalidate", "registers", 4)
        .step(200, write(0, 1, "n2"))
        .fault(205..1_500, apart(&["n2"], &["n3", "n4"]))
        .fault(1_200..1_230, apart(&["n1"], &["n2"]))
        .fault(1_300..3_900, reconfigure(&["n2"]))
        .next_client()
        .step(1_205, read(0, "n1"))
        .step(2_500, read(0, "n1"))
        .assert_passes();

    let is_miss_of_n1 = |line: &TraceLine| line.event == "cache-miss" && line.node == "n1" && line.time < 3_900_000_000;
    assert_eq!(run.trace().iter().filter(|line| is_miss_of_n1(line)).count(), 2);
}

#[test]
fn a_message_waits_for_the_record_of_its_epoch() {
    // n1 ends an epoch for key 0 and loses that record. Its late hint of key 1 must not pass for one of the next epoch.
    let mut script = Script::new("abd", "registers", 3)
        .step(100, write(0, 1, "n2"))
        .step(200, delete(0, "n2"))
        .fault(1_690..2_200, late("store", 3_300, &["n1"], &["n3"]))
        .step(1_700, write(1, 7, "n1"))
        .fault(2_000..2_205, json!({"kind": "slow-sync", "nodes": ["n1"], "by_ms": 500}))
        .fault(2_200..2_400, on("power-loss", &["n1"]))
        .step(2_250, write(0, 2, "n2"))
        .step(2_500, delete(1, "n2"))
        .step(6_000, read(1, "n3"));
    script.plan["stop_ms"] = json!(7_000);
    script.plan["search"] = json!({"tuning": ["group-commit"]});
    script.assert_passes();
}

#[test]
fn a_stamp_from_a_slow_clock_follows_a_collected_tombstone() {
    Script::new("read-repair-blocking", "registers", 3)
        .fault(10..3_900, json!({"kind": "clock-jump", "nodes": ["n1"], "by_ms": 5_000}))
        .fault(2_150..2_700, cut_off(&["n3"]))
        .step(100, write(0, 1, "n2"))
        .step(200, delete(0, "n1"))
        .next_client()
        .step(150, read(0, "n2"))
        .step(2_300, read(0, "n2"))
        .step(2_350, write(0, 2, "n2"))
        .step(2_400, read(0, "n2"))
        .step(3_200, read(0, "n2"))
        .assert_passes();
}

#[test]
fn a_refill_begins_again_when_another_node_loses_its_disk() {
    // n1 hears from n2 before n2 has the write back from n3, and from n3 after n3 has lost it.
    Script::new("abd-n5", "registers", 5)
        .fault(50..300, apart(&["n1", "n2", "n3"], &["n4", "n5"]))
        .fault(50..2_500, late("compare", 2_500, &[], &[]))
        .step(100, write(0, 1, "n2"))
        .fault(190..800, apart(&["n1"], &["n3"]))
        .fault(190..255, apart(&["n1"], &["n2"]))
        .fault(200..210, on("wipe", &["n1"]))
        .fault(245..400, late("refilled", 150, &["n3"], &["n2"]))
        .fault(250..260, on("wipe", &["n2"]))
        .fault(690..1_000, apart(&["n2"], &["n3"]))
        .fault(700..710, on("wipe", &["n3"]))
        .fault(1_500..2_500, apart(&["n1", "n4", "n5"], &["n2", "n3"]))
        .step(1_600, read(0, "n1"))
        .assert_passes();
}

#[test]
fn a_refill_finds_a_hint_that_is_delivered_meanwhile() {
    // n2 hears from n5 before n1 delivers its hint there, and from n1 afterwards.
    Script::new("sloppy", "set", 5)
        .fault(50..300, apart(&["n1", "n2"], &["n3", "n4", "n5"]))
        .fault(50..2_500, late("compare", 2_500, &[], &[]))
        .step(100, add(1, "n2"))
        .fault(290..500, apart(&["n1"], &["n4", "n5"]))
        .fault(290..800, apart(&["n1"], &["n2"]))
        .fault(320..330, on("wipe", &["n2"]))
        .fault(1_000..1_010, on("wipe", &["n5"]))
        .assert_passes();
}

#[test]
fn the_acknowledgement_of_a_hint_does_not_outlive_the_disk_that_got_the_hint() {
    // n6 acknowledges a hint for n2 late. By then it has delivered the hint, and n2 has lost it.
    Script::new("sloppy", "set", 7)
        .fault(50..1_500, late("compare", 1_500, &[], &[]))
        .fault(190..600, apart(&["n1"], &["n3", "n4", "n7"]))
        .fault(190..322, apart(&["n1"], &["n5"]))
        .fault(190..312, apart(&["n1"], &["n2"]))
        .step(200, add(1, "n1"))
        .fault(260..270, late("stored", 66, &["n6"], &["n1"]))
        .fault(270..330, apart(&["n1"], &["n6"]))
        .fault(304..313, on("wipe", &["n2"]))
        .fault(320..400, apart(&["n1"], &["n2"]))
        .fault(650..660, on("wipe", &["n5"]))
        .assert_passes();
}

#[test]
fn a_message_from_an_old_view_still_announces_a_lost_disk() {
    Script::new("abd", "registers", 6)
        .fault(100..600, reconfigure(&["n1", "n2", "n3", "n4", "n5"]))
        .fault(800..1_500, cut_off(&["n5"]))
        .step(850, write(0, 1, "n1"))
        .fault(1_000..1_010, on("wipe", &["n2"]))
        .assert_passes();
}

#[test]
fn writes_during_a_handover_may_be_on_different_quorums_of_the_next_ring() {
    Script::new("crdt", "set", 6)
        .fault(50..800, apart(&["n3"], &["clients-1"]))
        .fault(100..3_000, reconfigure(&["n2", "n3", "n4"]))
        .fault(190..1_000, late("compare", 1_000, &[], &[]))
        .fault(195..280, apart(&["n4"], &["n2"]))
        .fault(295..380, apart(&["n3"], &["n2"]))
        .fault(395..600, late("stored", 100, &[], &[]))
        .next_client()
        .step(200, add(1, "n2"))
        .step(300, add(2, "n2"))
        .step(400, add(3, "n2"))
        .assert_passes();
}

#[test]
fn a_node_that_dies_while_it_joins_can_be_removed() {
    let run = Script::new("abd", "registers", 5)
        .step(100, write(0, 1, "n1"))
        .fault(200..600, on("remove", &["n4"]))
        .fault(640..3_900, on("kill", &["n4"]))
        .fault(2_000..3_900, on("remove", &["n4"]))
        .assert_passes();

    let results = Vec::from_iter(commands(&run).into_iter().map(|(_, has_succeeded)| has_succeeded));
    assert_eq!(results[..3], [true, false, true], "remove, add, remove");
}

#[test]
fn a_planned_read_at_a_node_needs_its_quorum() {
    let run = Script::new("r2-w2", "registers", 3)
        .fault(50..600, cut_off(&["n1"]))
        .step(100, write(0, 1, "n2"))
        .step(150, read(0, "n1"))
        .assert_passes();
    assert!(run.record.reach["quorum-missed"] > 0);
}

#[test]
fn a_hint_keeps_its_age_over_a_restart() {
    let run = Script::new("abd", "registers", 3)
        .fault(50..3_000, cut_off(&["n2"]))
        .step(100, write(0, 1, "n3"))
        .step(700, write(0, 2, "n3"))
        .fault(800..805, on("kill", &["n3"]))
        .assert_passes();

    let expired = run.trace().into_iter().find(|line| line.event == "hint-expired").expect("the hint expires");
    assert!((900..1_050).contains(&(expired.time / 1_000_000)), "{expired:?}");
}

#[test]
fn a_write_that_brings_the_news_of_a_lost_disk_is_not_part_of_the_handover() {
    Script::new("r2-w2", "registers", 5)
        .fault(50..700, apart(&["n2"], &["clients-1"]))
        .fault(100..3_900, reconfigure(&["n1", "n2", "n4"]))
        .fault(390..499, apart(&["n2"], &["n4"]))
        .fault(390..1_000, apart(&["n2"], &["n1", "n3", "n5"]))
        .fault(400..410, on("wipe", &["n1"]))
        .step(500, write(0, 1, "n4"))
        .assert_passes();
}

#[test]
fn a_node_may_be_refilled_in_an_earlier_view_after_the_operator_has_decided() {
    let mut script = Script::new("abd", "registers", 3);
    script.plan["stop_ms"] = json!(6_000);
    script
        .fault(100..5_900, on("remove", &["n3"]))
        .fault(590..1_200, apart(&["n1"], &["n2", "n3"]))
        .fault(590..1_700, apart(&["n2", "n3"], &["clients-1"]))
        .fault(600..5_900, on("remove", &["n2"]))
        .fault(665..1_500, apart(&["n1"], &["clients-1"]))
        .fault(1_190..1_200, on("wipe", &["n1"]))
        .step(50, write(0, 1, "n1"))
        .next_client()
        .step(2_500, read(0, "n1"))
        .assert_passes();
}
