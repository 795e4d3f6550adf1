//! Runs wait for the system, follow their settings or name them, and keep late replies from the next request.

use serde_json::json;

use crate::store::{FILE, REPLAY, RUN, plan_with_final_kill, store};

#[test]
#[ignore = "needs Python"]
fn the_load_goes_on_until_another_node_leads_or_the_limit_is_reached() {
    let mut plan = plan_with_final_kill("set", "writes-kept", 2, &["leader"]);
    let project = store("set", "writes-kept", "fails-over").edit(FILE, "# node.leader", "node.leader").with_plan(&plan);

    let record = project.replayed();
    assert_eq!(record["verdict"], "valid", "{record}");
    assert!(record["figures"]["acknowledged"].as_u64() > Some(100), "{record}");
    assert!(record["programs"]["waited"]["missed_leader"] == false, "{record}");
    // The plan has gained operations, but nobody has edited it.
    assert!(record["run"].as_str().unwrap().ends_with("-replayed"), "{record}");

    plan["runner"]["waits"]["failover_ms"] = 1_000.into();
    let project = project.edit(FILE, "fails-over", "correct").with_plan(&plan);
    project.expect(REPLAY, 0, "no new leader served within `failover_ms`");

    plan["runner"].as_object_mut().unwrap().remove("waits");
    assert_eq!(project.with_plan(&plan).replayed()["programs"]["waited"]["total_ms"], 0);
}

#[test]
#[ignore = "needs Python and namespaces"]
fn settings_that_cannot_be_followed_are_named() {
    let project = store("set", "writes-kept", "correct").with("most_nodes = 1\nfault_ms = 600\nfailover_ms = 100");
    let printed = project.expect(&format!("{RUN} --clients 1 --faults partition,pause"), 0, "every guarantee held");
    for note in ["1 node instead of 2", "without partition", "1200ms instead of 1000ms", "`failover_ms` has no effect"]
    {
        assert!(printed.contains(note), "{note}: {printed}");
    }

    let mut plan = project.plan();
    plan["sync_ms"] = json!([1, 5]);
    project.with_plan(&plan).expect(REPLAY, 0, "without these settings of the plan: sync_ms");
}

#[test]
#[ignore = "needs Python"]
fn a_program_that_has_timed_out_answers_no_further_request() {
    let run = format!("{RUN} --nodes 1 --clients 1 --faults pause");
    for behaviour in ["late-write", "late-read"] {
        let project = store("registers", "linearizable", behaviour);
        project.expect(&run, 0, "every guarantee held");
        assert!(project.read(&format!("{}/history.jsonl", project.run())).contains(r#""process":1"#));

        project.with("client.reconnects = true").expect(&run, 1, "is not linearizable");
    }
}
