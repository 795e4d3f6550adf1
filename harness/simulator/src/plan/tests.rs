use serde_json::json;
use shakedown_system::SystemInfo;
use shakedown_systems::RaftKv;

use super::*;
use crate::search::Scenario;

pub(crate) fn info() -> SystemInfo {
    SystemInfo::for_family::<RaftKv>()
}

pub(crate) fn plan() -> Plan {
    let scenario = Scenario { operations: Some(3), clients: 2, ..Scenario::new("raft-kv", "log") };
    scenario.plan(&shakedown_workloads::Kv::default(), 4, &info())
}

#[test]
fn the_hash_does_not_depend_on_the_release() {
    let drawn = plan();
    let of = |version: &str| Plan { version: version.to_owned(), ..drawn.clone() };
    assert!(!of("0.1.0").is_edited() && !of("7.0.0").is_edited());
}

#[test]
fn an_edited_plan_gets_another_name() {
    let mut plan = plan();
    assert!(!plan.is_edited());
    assert_eq!(plan.name_and_hash().0, "raft-kv-log-kv-4-c2-o3");
    plan.clients[1].operations.pop();
    assert!(plan.is_edited());
    let name = plan.name_and_hash().0;
    assert!(name.starts_with("raft-kv-log-kv-4-c2-o3-edited-"), "{name}");
    plan.clients[1].operations.pop();
    assert_ne!(plan.name_and_hash().0, name);
    assert!(!plan.sealed().is_edited());
}

#[test]
fn an_operation_can_name_its_first_node() {
    let mut plan = plan();
    let operation = &mut plan.clients[1].operations[2].operation;
    *operation = json!({"f": "read", "key": 0, "at": "n3"});
    assert_eq!(plan.clients[1].operations[2].node(), Some("n3"));
    let operations = plan.operations_of::<shakedown_workloads::kv::Planned>().expect("the workload does not see it");
    assert_eq!(operations[1][2].1, shakedown_workloads::kv::Planned::Read { key: 0 });
    assert!(plan.validate().is_ok());
}

#[test]
fn a_misspelt_fault_is_answered_with_the_nearest_name() {
    let text = serde_json::to_string(&plan()).unwrap();
    let fault =
        r#""faults":[{"id":0,"seed":1,"begins":{"at_ms":9},"lasts_ms":9,"fault":{"kind":"kil","nodes":["n1"]}}]"#;
    let (before, after) = text.split_once(r#""faults":["#).expect("plans list their faults");
    let (_, after) = after.split_once(r#"],"clients""#).expect("clients follow the faults");
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), format!(r#"{before}{fault},"clients"{after}"#)).unwrap();
    let error = Plan::read(file.path()).expect_err("no fault is called kil").to_string();
    assert!(error.contains("unknown variant `kil`; did you mean kill?"), "{error}");
}

#[test]
fn an_unknown_operation_is_reported_with_its_position() {
    let mut plan = plan();
    plan.clients[1].operations[2].operation = json!({"f": "fly"});
    let error = plan.operations_of::<shakedown_workloads::kv::Planned>().expect_err("nothing flies");
    assert!(error.to_string().starts_with("clients[1].operations[2].do: unknown variant `fly`"), "{error}");
}

#[test]
fn a_runner_refuses_the_settings_of_another() {
    let with = |runner| {
        let mut plan = json!(plan());
        plan["runner"] = runner;
        Plan::from_json(plan)
    };

    assert!(with(json!({"kind": "harsh", "home": "n1"})).is_ok());
    for kind in ["mild", "turmoil", "programs", "real-time"] {
        let error = with(json!({"kind": kind, "home": "n1"})).unwrap_err();
        assert!(error.starts_with("unknown field `home`"), "{error}");
    }
}

/// A plan of schema 2, with a kill of the id 0.
fn old_plan(parameters: Json) -> Json {
    json!({
        "schema": "shakedown/plan/2", "system": "raft-kv", "mode": "log", "defect": null, "workload": "kv",
        "parameters": parameters, "seed": 1, "nodes": ["n1"], "latency_ms": [1, 2], "sync_ms": [0, 1],
        "stop_ms": 100, "recovery_ms": 5000, "quiet_ms": 800, "healed": ["n1"], "clients": [{"operations": []}],
        "faults": [{"id": 0, "seed": 1, "begins": {"at_ms": 9}, "lasts_ms": 9, "fault": {"kind": "kill", "nodes": ["n1"]}}],
    })
}

#[test]
fn each_old_setting_becomes_a_field() {
    let terms = json!({
        "policy": {"timeout_ms": 9, "retries": 1, "next_node": "random", "detect_ms": 99},
        "own_detect_ms": 150, "has_zones": true,
    });
    let servers = json!({"db": {"version": "1", "template": ""}});
    let cases = [
        ("terms", terms.clone(), "/terms", terms),
        ("servers", servers.clone(), "/system/servers", servers),
        ("search", json!({"limits_seed": 3}), "/search/limits_seed", json!(3)),
        ("simulation", json!({"sigterm": 0}), "/faults/0/fault/kind", json!("graceful-stop")),
        ("faults", json!({"0": {"kind": "command", "name": "x", "stops": true}}), "/faults/0/fault/name", json!("x")),
        ("faults", json!({"7": {"kind": "graceful-stop"}}), "/faults/0/fault/kind", json!("kill")),
        (
            "ending",
            json!({"reads_first": false, "probes": [0]}),
            "/ending",
            json!({"probes_first": true, "probes": [0]}),
        ),
        ("harsh", json!({"home": "n1", "cpus": 2}), "/runner/home", json!("n1")),
        ("workload", json!([7]), "/workload/parameters", json!([7])),
    ];

    for (key, setting, place, expected) in cases {
        let plan = Plan::from_json(old_plan(json!({format!("shakedown:{key}"): setting}))).unwrap();
        assert_eq!(json!(plan).pointer(place), Some(&expected), "{key}");
    }
}

#[test]
fn unknown_and_malformed_old_settings_are_errors() {
    let cases = [
        ("server", json!({}), r#"unknown key "shakedown:server""#),
        ("servers", json!({"db": {"version": "1", "template": "", "port": 1}}), "unknown field `port`"),
        ("processes", json!({"sytem": "x"}), "expected a `system`"),
        ("simulation", json!([]), "found [], expected an object"),
        ("harsh", json!({"hom": "n1"}), "unknown field `hom`"),
        ("faults", json!({"0": {"kind": "graceful"}}), "did you mean graceful-stop?"),
        ("faults", json!({"0": {"kind": "graceful-stop", "grace": 1}}), "unknown field `grace`"),
    ];

    for (key, setting, expected) in cases {
        let error = Plan::from_json(old_plan(json!({format!("shakedown:{key}"): setting}))).expect_err(key);
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_plan_of_schema_1_is_unedited_and_probes_first() {
    let mut old = old_plan(Json::Null);
    old["schema"] = "shakedown/plan/1".into();

    let plan = Plan::from_json(old).unwrap();
    assert!(plan.validate().is_ok() && !plan.is_edited() && plan.ending.probes_first);
    assert_eq!(plan.name_and_hash().0, "raft-kv-log-kv-1");
}

#[test]
fn only_a_plan_that_loses_a_behaviour_has_a_note() {
    let note = |harsh| Plan::from_json(old_plan(json!({"shakedown:harsh": harsh}))).unwrap().course_note();

    assert!(note(json!({})).unwrap().contains("the disks now write back"));
    assert_eq!(note(json!({"disk": {"sync_keeps_name": true}})), None);
}
