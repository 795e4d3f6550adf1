use serde_json::json;

use super::*;
use crate::faults::{AnyFault, GracefulStop, Kind};
use crate::plan::Moment;
use crate::plan::tests::plan;

fn graceful_stop(id: u32) -> FaultSpec {
    let fault = AnyFault::GracefulStop(GracefulStop { nodes: vec!["n1".to_owned()] });
    FaultSpec::new(id, 1, Moment::At { at_ms: 10 }, 20, fault)
}

fn with_kill() -> Plan {
    plan().with_faults(&[graceful_stop(0).milder().unwrap()])
}

#[test]
fn a_plan_stores_any_number_of_graceful_stops_as_kills() {
    let faults = [graceful_stop(0), graceful_stop(3)];
    let mut plan = plan().with_faults(&faults);
    assert!(plan.faults.iter().all(|stored| stored.fault.name() == "kill"));
    assert_eq!(RunSpec::of(&plan).unwrap().faults, faults);

    plan.faults.remove(0);
    assert_eq!(RunSpec::of(&plan).unwrap().faults, faults[1..]);
}

#[test]
fn the_released_field_sigterm_still_marks_a_graceful_stop() {
    let mut plan = with_kill();
    plan.parameters["shakedown:simulation"] = json!({"sigterm": 0});
    assert_eq!(RunSpec::of(&plan).unwrap().faults, [graceful_stop(0)]);

    let milder = plan.with_faults(&[graceful_stop(0).milder().unwrap()]);
    assert_eq!(RunSpec::of(&milder).unwrap().faults[0].kind(), Kind::Kill);
}

#[test]
fn unknown_and_malformed_settings_are_errors() {
    let cases = [
        ("server", json!({}), "did you mean shakedown:servers?"),
        ("servers", json!({"db": {"version": "1", "template": "", "port": 1}}), "unknown field `port`"),
        ("processes", json!({"sytem": "x"}), "parameters.shakedown:processes: unknown field `sytem`"),
        ("simulation", json!([]), "found [], expected an object"),
        ("deployment", json!(null), "found null, expected an object"),
        ("workload", json!(3), "unknown key"),
        ("faults", json!({"first": {"kind": "graceful-stop"}}), "expected the id of a fault"),
        ("faults", json!({"9": {"kind": "graceful"}}), "available: graceful-stop"),
        ("faults", json!({"0": {"kind": "graceful-stop", "grace": 1}}), "unknown field `grace`"),
        ("faults", json!({"0": {"kind": "graceful-stop", "nodes": ["n2"]}}), "but the fault is"),
    ];
    for (key, value, expected) in cases {
        let mut plan = with_kill();
        plan.parameters[format!("shakedown:{key}")] = value;
        let error = plan.validate().expect_err(key).to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn settings_fit_beside_parameters_of_any_form() {
    for parameters in [json!(null), json!(7), json!(["a"]), json!({"keys": 2})] {
        let mut plan = Plan { parameters: parameters.clone(), ..plan() };
        plan.store_simulation(Simulation { splits_broadcasts: true, ..Simulation::default() });

        let spec = RunSpec::of(&plan).unwrap();
        assert!(spec.simulation.splits_broadcasts);
        assert_eq!(*spec.workload_parameters, parameters);

        plan.store_simulation(Simulation::default());
        assert_eq!(plan.parameters, parameters);
    }
}
