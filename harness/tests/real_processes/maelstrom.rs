//! Nodes that speak Maelstrom's protocol. `docs/learn/make` also runs those of the page for learners.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use crate::project::{Project, eventually};

pub fn nodes() -> Project {
    let (project, harness) = (Project::empty(), Path::new(env!("CARGO_MANIFEST_DIR")));
    let of_page = fs::read_dir(harness.join("tests/docs/learn/nodes")).unwrap().map(|entry| entry.unwrap().path());
    let of_tests = ["serving.py", "journaled.py"].map(|file| harness.join("tests/real_processes").join(file));
    for file in of_page.chain(of_tests).filter(|file| file.is_file()) {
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
fn replies_that_maelstrom_rejects_or_that_show_nothing_are_named() {
    let offsets = r#"{"offsets": {}}"#;
    let weak = "-w txn-rw-register --consistency-models read-committed";
    let cases = [
        ("-w kafka", offsets, "{}", 255, "it lacks `offsets`"),
        ("-w kafka", offsets, "{'offsets': dict.fromkeys(body['keys'], 999)}", 1, "nobody had committed"),
        ("-w kafka", offsets, "{'offsets': None}", 0, "`offsets` must be an object"),
        ("-w unique-ids", r#"{"id""#, "{'extra': 1, 'id'", 0, "rejects this node's generate_ok: the field `extra`"),
        ("-w g-counter", r#""value": self.count"#, "'value': None", 2, "`value` is null"),
        (weak, "step[2] = self.values.get(key)", "pass", 2, "no write was ever read"),
    ];
    std::thread::scope(|scope| {
        for (flags, old, new, status, message) in cases {
            let command = test("serving", &format!("{flags} --time-limit 3 --rate 30"));
            scope.spawn(move || nodes().edit("serving.py", old, new).expect(&command, status, message));
        }
    });
}

#[test]
#[ignore = "needs Python"]
fn flags_without_an_effect_are_named() {
    let flags = "-w echo --rate 10 –-latency 5 --nemesis partition,pause --nemesis-interval 60";
    let output = nodes().expect(&test("echo", flags), 0, "`–-latency` begins with an en dash");
    assert!(output.contains("no partition was injected: it needs more than 1 node"), "{output}");
    assert!(output.contains("no pause was injected"), "{output}");
}

#[test]
#[ignore = "needs Python"]
fn a_free_client_stands_in_for_one_that_waits() {
    let project = nodes().edit("node.py", "self.send(src, reply)", "self.send('c0' if src == 'c2' else src, reply)");
    let command = "maelstrom test -w echo --bin echo.py -n a -n b --time-limit 3 --rate 10 --seed 1";
    project.expect(command, 1, "the answer went to c0, not c2");

    // The plan gives 15 operations to each client.
    assert!(project.read("store/latest/history.txt").matches(":ok").count() > 15);
    assert!(project.path("store/latest/node-logs/b.log").exists());
}

#[test]
#[ignore = "needs Python"]
fn a_script_without_an_interpreter_runs_with_sh() {
    let project = nodes();
    fs::write(project.path("serving.py"), r#"exec python3 "$(dirname "$0")/echo.py""#).unwrap();
    project.expect(&test("serving", "-w echo --rate 10"), 0, "PASSED");
    project.expect("maelstrom serve", 0, "/report.html");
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
    assert!(project.read("store/latest/jepsen.log").ends_with("Everything looks good!\n"));
    assert!(project.read("store/latest/messages.svg").contains("broadcast"));

    // Gossip of the whole recovery counts, however early the nodes agree.
    let record: serde_json::Value = serde_json::from_str(&project.read("store/latest/verdict.json")).unwrap();
    assert!(record["simulated_seconds"].as_f64() > Some(10.0));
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
        ("echo.py", "/usr/bin/env python3", "/no/python", "the interpreter /no/python"),
        ("echo.py", "Echo().run()", "exit('TypeError: no' + 20 * '\\n  at main')", "It logged `TypeError: no`"),
        ("echo.py", "Echo().run()", "exit(1)", "/node-logs/n0.log"),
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
            if self.name == "b":
                print(json.dumps({**message, "dest": "a"}), flush=True)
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
