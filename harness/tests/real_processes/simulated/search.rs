//! With default settings, the search finds bugs that need more than one mild fault, and a pass says what it has met.

use std::fs;

use serde_json::{Value, json};
use shakedown_simulator::plan::Plan;

use crate::project::Project;

const RUN: &str = "run --system store/store.toml --simulate --jobs 1";

/// The starter as `shakedown new` writes it, whose server begins with this code.
fn starter(code: &str) -> Project {
    let project = Project::empty();
    project.expect("new store", 0, "store/store.toml");
    project.edit("store/server.py", "lock = ", &format!("{code}\nlock = "))
}

fn shrunk_plan(project: &Project) -> Plan {
    let shrunk = format!("{}-shrunk", project.run());
    project.expect(&format!("replay {shrunk}"), 1, "byte for byte");
    Plan::read(&project.path(&shrunk).join("plan.json")).unwrap()
}

#[test]
#[ignore = "needs Python and namespaces"]
fn preemptions_do_not_turn_a_long_start_into_an_outage() {
    let project =
        starter("with open(Path(sys.argv[3], 'filler'), 'wb', 0) as file: [file.write(b'x') for _ in range(20000)]");
    project.expect(&format!("{RUN} --seed 0 --time 1s --faults none"), 0, "every guarantee held");

    let mut plan = Plan::read(&project.path(&project.run()).join("plan.json")).unwrap();
    let chance = json!({"kind": "preemption", "percent": 10, "wait_ms": [50, 50]});
    plan.edit_machines(|machines| machines.chances = vec![serde_json::from_value(chance).unwrap()]);
    let crash =
        json!({"id": 0, "seed": 0, "begins": {"at_ms": 1}, "lasts_ms": 0, "fault": {"kind": "crash", "nodes": ["n1"]}});
    plan.faults = vec![serde_json::from_value(crash).unwrap()];
    fs::write(project.path("edited.json"), json!(plan).to_string()).unwrap();

    let line = project.expect("replay edited.json --system store/store.toml --format json", 0, "simulated_seconds");
    // On a busy machine, a note on the progress follows the line.
    let json = &line[line.find('{').unwrap()..];
    let replay: Value = serde_json::Deserializer::from_str(json).into_iter().next().unwrap().unwrap();
    assert_eq!(replay["run"]["programs"]["waited"]["missed_service"], false, "{replay}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_pass_says_how_hard_it_tried() {
    let project = starter("Path(sys.argv[3], 'pid').write_text('1')");
    let output =
        project.expect(&format!("{RUN} --seeds 2 --time 2s"), 0, "Untried clock-jump, failing-sync, full, power-loss");
    assert!(output.contains("during a recovery; kills of up to"), "{output}");

    let summary: Value = serde_json::from_str(&project.read("results/runs/summary.json")).unwrap();
    let Value::Object(faults) = &summary["worth"]["faults_effective"] else { panic!("{summary}") };
    assert!(faults.values().filter_map(Value::as_u64).sum::<u64>() >= 20, "{faults:?}");

    let severity = &summary["worth"]["rigour"];
    assert!(
        severity["in_recovery"].as_u64() > Some(0) && severity["longest_outage_ms"].as_u64() > Some(10_000),
        "{severity}"
    );
    assert!(severity["longest_kill_ms"].as_u64() > Some(5_000), "{severity}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_recovery_that_is_not_atomic_needs_two_kills() {
    let project = starter("for file in Path(sys.argv[3]).iterdir(): file.write_text(file.read_text())");
    project.expect(&format!("{RUN} --stop-after 1"), 1, "is not linearizable");

    let plan = shrunk_plan(&project);
    assert!(plan.faults.len() == 2 && plan.operations() <= 6, "{plan:?}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn an_outage_outlasts_a_timeout_of_ten_seconds() {
    let watchdog = "import time
def watch():
    while True:
        began = time.monotonic()
        time.sleep(0.5)
        if time.monotonic() - began > 10: os._exit(9)
threading.Thread(target=watch, daemon=True).start()";
    let project = starter(watchdog);
    project.expect(&format!("{RUN} --stop-after 1"), 1, "n1 exited");

    let plan = shrunk_plan(&project);
    assert!(plan.faults.len() == 1 && (9_000..=22_000).contains(&plan.faults[0].lasts_ms), "{plan:?}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_slow_store_is_decided() {
    let project = starter("import time").edit("store/server.py", "    file = ", "    time.sleep(0.2)\n    file = ");
    project.expect(&format!("{RUN} --seeds 3 --time 500ms"), 0, "every guarantee held");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn no_part_of_a_plan_is_silently_ignored() {
    let project = starter("");
    project.expect(&format!("{RUN} --seed 0 --time 1s --faults none"), 0, "every guarantee held");

    let mut plan: Value = serde_json::from_str(&project.read(&format!("{}/plan.json", project.run()))).unwrap();
    plan["ending"]["probes"] = json!([]);
    fs::write(project.path("edited.json"), plan.to_string()).unwrap();
    project.expect("replay edited.json --system store/store.toml", 0, "without these settings of the plan: probes");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn planned_cuts_do_not_excuse_a_slow_recovery() {
    let slow_restart = "import time\nif any(Path(sys.argv[3]).iterdir()): time.sleep(40)";
    let project = starter(slow_restart).edit("store/store.toml", "workloads = ", "ready_ms = 5000\nworkloads = ");
    let options = "--seed 1 --faults kill,partition --claim recovers --keep none";
    project.expect(&format!("{RUN} {options}"), 1, "is not ready within `ready_ms`");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn the_load_goes_on_after_a_false_assertion() {
    let assertion = json!({"antithesis_assert": {
        "assert_type": "always", "message": "never", "hit": true, "must_hit": true, "condition": false,
    }});
    let project = starter(&format!("Path(os.environ['ANTITHESIS_SDK_LOCAL_OUTPUT']).write_text('{assertion}\\n')"));
    project.expect(&format!("{RUN} --seed 0 --time 1s"), 1, "the assertion failed");

    let record = project.record();
    assert!(record["faults"].as_u64() > Some(5), "{record}");
}

/// Replaces the starter's files by a log, which is compacted after every 30 writes. Between two calls of that step, there is no log.
const WITH_COMPACTION: &str = r#"
log = Path(sys.argv[3], "log")
data = dict(line.split() for line in log.read_text().split("\n")[:-1]) if log.exists() else {}
writes = 0

def execute(command, key, *values):
    global writes
    if command == "GET":
        return data.get(key, "null")
    if command == "CAS" and data.get(key, "null") != values[0]:
        return "DIFFERS"
    data[key] = values[-1] if values else "null"
    with log.open("a") as file:
        file.write(f"{key} {data[key]}\n")
    writes += 1
    if writes % 30 == 0:
        Path("log.7").write_text("".join(f"{key} {value}\n" for key, value in data.items()))
        log.unlink()
        Path("log.7").rename(log)
    return "OK"

class Handler("#;

#[test]
#[ignore = "needs Python and namespaces"]
fn a_kill_inside_a_compaction_is_found_and_stays_with_its_step() {
    let project = starter("").edit("store/server.py", "\nclass Handler(", WITH_COMPACTION);
    let project = project.edit("store/client.py", r#", "text"]"#, "]");
    project.expect(&format!("{RUN} --seeds 10 --stop-after 1"), 1, "is not linearizable");

    let plan = shrunk_plan(&project);
    let call = &json!(plan.search)["triggers"][0]["call"];
    assert_eq!(*call, json!({"kind": "rename log.*", "nth": 1}));
    assert!(plan.faults.len() == 1 && plan.operations() <= 60, "{plan:?}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn values_grow_and_keys_are_deleted_only_if_the_client_supports_it() {
    let run = format!("{RUN} --time 1s --faults none --seeds 10 --stop-after 1");
    let short = || starter("").edit("store/server.py", "write_text(values[-1])", "write_text(values[-1][:9000])");
    let deaf = || starter("").edit("store/server.py", "file.unlink(missing_ok=True)", "pass");

    short().expect(&run, 1, "Without its large values");
    deaf().expect(&run, 1, "is not linearizable");
    for project in [short(), deaf()] {
        let project = project.edit("store/client.py", r#", "supports": SUPPORTS"#, "");
        project.expect(&run.replace("--seeds 10", "--seeds 3"), 0, "every guarantee held");
    }
}

#[test]
#[ignore = "needs Python and namespaces"]
fn only_a_node_that_syncs_loses_power_by_default() {
    let with_usual_faults = |project: Project| project.edit("store/store.toml", "\nfaults = ", "\n# faults = ");
    let run = format!("{RUN} --seed 0 --time 2s");
    with_usual_faults(starter("")).expect(&run, 0, "every guarantee held");

    // It syncs its directory, but not the data.
    let careless = starter("").edit(
        "store/server.py",
        "    # A rename",
        "    os.fsync(os.open('.', os.O_RDONLY))\n    # A rename",
    );
    with_usual_faults(careless).expect(&run, 1, "a power loss: the run");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_seed_draws_only_the_listed_values_of_a_variable() {
    let tables = "[variables]\nlimit = 'usual'\n[varied]\nlimit = ['small']\n[node]\nenv = { LIMIT = '{limit}' }";
    let project =
        starter("assert os.environ['LIMIT'] == 'small'").edit("store/store.toml", "\n[node]", &format!("\n{tables}"));
    project.expect(&format!("{RUN} --seed 0 --time 1s --faults none"), 0, "every guarantee held");

    let plan = format!("{}/plan.json", project.run());
    let project = project.edit(&plan, "\"small\"", "\"other\"");
    project.expect(&format!("replay {plan}"), 2, "which [varied] does not list");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn only_excused_starts_of_a_test_get_plain_tracebacks() {
    let project = Project::empty();
    project.expect("new bank --tests", 0, "bank/bank.toml");
    let test = "[tests.echo]\nrun = ['sh', '-c', 'echo options=$PYTEST_ADDOPTS.']\nmay_fail = true\n\n[tests.";
    let project = project.edit("bank/bank.toml", "\n[tests.", &format!("\n{test}"));
    project.expect("run --system bank/bank.toml --mode right --seed 0 --time 2s", 0, "PASSED");

    let output = project.read(&format!("{}/servers/tests.output.log", project.run()));
    assert!(output.contains("options=.") && output.contains("options=--tb=native"), "{output}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_command_that_faults_always_interrupt_is_not_blamed() {
    let command = r#"[commands.slow]
        run = ["sleep", "5"]
        [client]"#;
    let project = Project::new("python").edit("store/store.toml", "[client]", command);
    let run = "run --system store/store.toml --simulate --seed 0 --faults slow,kill --time 1s --keep all";
    project.expect(run, 0, "PASSED");

    let log = project.read(&format!("{}/servers/n1.log", project.run()));
    assert!(log.contains("a fault has interrupted the command slow"), "{log}");
}
