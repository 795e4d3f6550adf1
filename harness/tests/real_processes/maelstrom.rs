//! Nodes that speak Maelstrom's protocol. `docs/learn/make` also runs those of the page for learners.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use crate::project::{Project, eventually};

pub fn nodes() -> Project {
    let (project, harness) = (Project::empty(), Path::new(env!("CARGO_MANIFEST_DIR")));
    let of_page = fs::read_dir(harness.join("../docs/learn/nodes")).unwrap().map(|entry| entry.unwrap().path());
    for file in of_page.chain([harness.join("tests/real_processes/serving.py")]).filter(|file| file.is_file()) {
        fs::copy(&file, project.path("").join(file.file_name().unwrap())).unwrap();
    }
    project
}

/// A short test. Later flags replace earlier ones.
fn test(program: &str, flags: &str) -> String {
    format!("maelstrom test --bin {program}.py --node-count 1 --time-limit 1 --rate 200 --seed 1 {flags}")
}

#[test]
#[ignore = "needs Python"]
fn one_memory_passes_and_two_separate_ones_fail() {
    std::thread::scope(|scope| {
        for workload in
            ["unique-ids", "g-counter", "pn-counter", "lin-kv", "txn-list-append", "txn-rw-register", "kafka"]
        {
            scope.spawn(move || {
                let (project, alone) = (nodes(), test("serving", &format!("-w {workload} --concurrency 2n")));
                project.expect(&alone, 0, "Everything looks good!");
                project.expect(&format!("{alone} --node-count 2"), 1, "Analysis invalid!");
            });
        }
    });
}

#[test]
#[ignore = "needs Python"]
fn a_store_that_forgets_everything_fails_and_is_reduced() {
    let project = nodes().edit("serving.py", "self.values[body[\"key\"]] = body[\"value\"]", "pass");
    project.expect(&test("serving", "-w lin-kv --rate 30"), 1, "is not linearizable");
    project.expect("replay store/latest", 1, "failed 5 of 5 times");
    project.expect("shrink store/latest", 1, "failed 5 of 5 times");
}

#[test]
#[ignore = "needs Python"]
fn the_store_has_maelstroms_files_and_figures() {
    let project = nodes().edit("node.py", "return {}", "print('up', file=sys.stderr); return {}");
    project.expect(&test("once", "-w broadcast --node-count 3 --latency 100"), 0, "Stable latency");
    assert_eq!(project.read("store/latest/node-logs/n2.log"), "up\n");
    let history = project.read("store/latest/history.edn");
    let broadcasts = history.lines().filter(|line| line.contains(":ok") && line.contains(":broadcast")).count();
    let results = project.read("store/latest/results.edn");
    assert!(results.contains(&format!(":stable-count {broadcasts},")), "{results}");
    assert!(results.contains(&format!(":msg-count {},", 2 * broadcasts)), "{results}");
}

#[test]
#[ignore = "needs Python"]
fn a_right_node_passes_under_all_faults() {
    let faults = "partition,kill,crash,pause,one-way,duplicate,late-message,loss,delay";
    nodes().expect(
        &test("durable", &format!("-w broadcast --node-count 3 --time-limit 4 --rate 50 --nemesis {faults}")),
        0,
        "PASSED",
    );
}

#[test]
#[ignore = "needs Python"]
fn mistakes_of_beginners_are_named() {
    let mistakes = [
        ("echo.py", "#!/usr/bin/env python3\n", "", "without a first line such as"),
        ("echo.py", "Echo().run()", "input(); input()", "did not answer \"init\""),
        ("echo.py", "Echo().run()", "print('hello'); Echo().run()", "logs belong on standard error"),
        ("echo.py", "Echo().run()", "exit('oops')", "| oops"),
        ("echo.py", "body[\"echo\"]", "'x' * 17_000_000", "at most 16 MiB"),
        ("node.py", "in_reply_to", "reply_to", "without `in_reply_to`"),
        (
            "echo.py",
            "return {\"echo\": body[\"echo\"]}",
            "while True: self.send('n0', {'x': 'x' * 100_000})",
            "flooded",
        ),
    ];
    // Each mistake ends the test, however long a busy machine takes to get there.
    let long = &test("echo", "-w echo --time-limit 120 --rate 10");
    std::thread::scope(|scope| {
        for (file, old, new, message) in mistakes {
            scope.spawn(move || nodes().edit(file, old, new).expect(long, 255, message));
        }
    });
    nodes().expect(&test("node", "-w echo"), 255, "chmod +x");
}

#[test]
#[ignore = "needs Python"]
fn a_forwarded_request_does_not_cross_a_partition() {
    let forward = r#"
            if self.name == "n1":
                print(json.dumps({**message, "dest": "n0"}), flush=True)
                continue
            src, body ="#;
    let project = nodes().edit("node.py", "\n            src, body =", forward);
    let calm = "maelstrom test -w unique-ids --bin serving.py --nodes a,b --time-limit 2 --rate 50 --seed 1 --availability total";
    project.expect(calm, 0, "PASSED");
    project.expect(&format!("{calm} --nemesis partition"), 1, "no answer to generate");
}

#[test]
fn wrong_flags_are_refused_by_name() {
    for flags in ["--leave-db-running", "--nemesis clock", "--node-count 101", "--concurrency 2x"] {
        Project::empty().expect(&test("echo", flags), 254, flags.split(' ').next().unwrap());
    }
}

#[test]
#[ignore = "needs Python"]
fn no_node_is_left_after_sigkill() {
    let project = nodes().edit("echo.py", "Echo().run()", "import time; open(__file__ + '.up', 'w'); time.sleep(600)");
    let mut run = project.command(&test("echo", "-w echo")).stderr(Stdio::null()).spawn().unwrap();
    let was_up = eventually(|| project.path("echo.py.up").exists());
    run.kill().unwrap();
    run.wait().unwrap();
    assert!(was_up && eventually(|| project.processes() == 0));
}
