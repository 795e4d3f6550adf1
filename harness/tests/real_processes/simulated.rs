//! Unmodified programs in simulated time. The package of the supervisor compares other calls with the real kernel.

#![cfg(target_arch = "x86_64")]

mod compose;
mod containers;
mod debugging;
mod disks;
mod machines;
mod probes;
mod search;
mod suites;

use std::fs;
use std::process::Command;

use crate::maelstrom::nodes;
use crate::project::Project;

const RUN: &str = "run --system store/store.toml --simulate --time 2s --clients 2";

/// The starter, whose server begins with this code.
fn server_with(code: &str) -> Project {
    Project::new("python").edit("store/server.py", "lock = ", &format!("{code}\nlock = "))
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_node_of_maelstrom_repeats_through_faults_at_boundaries() {
    let project = nodes();
    let test = "maelstrom test -w broadcast --bin gossip.py --node-count 2 --time-limit 4 --nemesis partition,pause";
    project.expect(&format!("{test} --seed 2 --simulate"), 0, "a second run of seed 2 made the same system calls");
    project.expect("replay store/latest", 0, "byte for byte");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_lost_write_reduces_to_its_kill() {
    let project = server_with("for file in Path(sys.argv[3]).iterdir(): file.unlink()");
    project.expect(&format!("{RUN} --seed 2 --faults crash"), 1, "is not linearizable");

    let reduced = format!("{}-shrunk", project.run());
    let plan = shakedown_simulator::plan::Plan::read(&project.path(&reduced).join("plan.json")).unwrap();
    assert!(plan.faults.len() == 1 && plan.operations() <= 4, "{plan:?}");
    project.expect(&format!("replay {reduced}"), 1, "byte for byte");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn sockets_behave_as_those_of_the_real_kernel() {
    let probe = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/real_processes/sockets.py");
    let native = Command::new("python3").arg(probe).output().unwrap();
    assert!(native.status.success());

    let project = Project::new("python");
    fs::copy(probe, project.path("store/sockets.py")).unwrap();
    let project = project.edit("store/store.toml", "[node]\n", "[node]\nversion = ['python3', '{here}/sockets.py']\n");
    project.expect(&format!("{RUN} --seed 0 --faults none"), 0, "made the same system calls");

    let simulated = project.read(&format!("{}/servers/versions.txt", project.run()));
    assert!(simulated.ends_with(str::from_utf8(&native.stdout).unwrap()), "{simulated}\n{native:?}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn an_unsupported_call_leaves_the_run_undecided() {
    let project = server_with("import ctypes; ctypes.CDLL(None).ptrace(0, 0, 0, 0)");
    project.expect(&format!("{RUN} --seed 0"), 3, "the system call ptrace");
    project.expect(&format!("{RUN} --faults rot"), 2, "rot is not simulated");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_group_has_only_the_faults_of_the_chosen_time() {
    let project = Project::new("python");
    project.expect(&format!("{RUN} --seed 0 --faults clock"), 0, "made the same system calls");
    project.expect("run --system store/store.toml --time 2s --faults clock-freeze", 2, "needs --simulate");
    project.expect(
        "run --system store/store.toml --time 2s --seed 0 --faults pause,network",
        0,
        "every guarantee held",
    );
}

#[test]
#[ignore = "needs Python and namespaces"]
fn the_starter_is_simulated() {
    let project = Project::empty();
    project.expect("new store", 0, "store/store.toml");
    project.expect("run --system store/store.toml --seed 0 --time 2s --clients 2", 0, "made the same system calls");
}

/// The starter, whose server reports a false condition. Like some SDKs, it truncates the file and writes a line in pieces.
fn asserting(kind: &str) -> Project {
    let assertion = serde_json::json!({"antithesis_assert": {
        "assert_type": kind, "message": "the log is sorted", "hit": true, "must_hit": true, "condition": false,
        "location": {"file": "log.go", "begin_line": 12},
    }});
    let file = "open(os.environ['ANTITHESIS_SDK_LOCAL_OUTPUT'], 'wb', 0)";
    server_with(&format!("{file}.write(b'{assertion}'); {file}.write(b'\\n')"))
}

#[test]
#[ignore = "needs Python and namespaces"]
fn assertions_fail_a_run_or_name_a_state() {
    let run = format!("{RUN} --seed 0 --faults none");
    asserting("always").expect(&run, 1, "on n1, the assertion failed at log.go:12");
    asserting("sometimes").expect(&run, 0, "no run reached “the log is sorted”");
    asserting("usually").expect(&run, 3, "was not understood");
}
