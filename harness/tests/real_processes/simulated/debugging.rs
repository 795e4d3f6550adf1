//! From a failure to its line: the story, the stacks, a stop, and a print.

use crate::project::{Project, on_one_line, run_in_turn};

/// Returns the directory of the shrunk run, and what the terminal has shown.
fn shrunk_failure(project: &Project, options: &str) -> (String, String) {
    let output = project.expect(&format!("run {options} --simulate --jobs 1"), 1, "-shrunk");
    (format!("{}-shrunk", project.run()), output)
}

fn stop(project: &Project, run: &str, at: &str, command: &str) -> String {
    let mut replay = project.command(&format!("replay {run} --stop-at {at}"));
    let output = run_in_turn(replay.args(["--exec", command]));
    assert!(output.status.success(), "{}", on_one_line(&output));
    on_one_line(&output)
}

#[test]
#[ignore = "needs Python, py-spy and namespaces"]
fn a_suite_leads_to_the_function_that_a_kill_has_interrupted() {
    let project = Project::empty();
    project.expect("new bank --tests", 0, "bank/bank.toml");
    let (run, output) =
        shrunk_failure(&project, "--system bank/bank.toml --mode torn --seed 0 --faults kill --keep-data");
    for part in ["failed test: suite", "renamed next.json to accounts.json", "!= 1000", "transfer (bank.py:"] {
        assert!(output.contains(part), "{part}: {output}");
    }

    assert!(project.path(&format!("{run}/servers/n1.data.tar.gz")).is_file());

    let page = project.read(&format!("{run}/report.html"));
    assert!(page.contains("transfer (bank.py:") && page.contains("--stop-at"));
    assert!(stop(&project, &run, "1ms", "pwd; cat /proc/$PID/cmdline").contains("/n1 "));
    project.expect(&format!("replay {run} --stop-at 1h"), 2, "the run has ended before that");
    project.expect(&format!("replay {run} --stop-at 99999"), 2, "has no step 99999");

    let fixed = project.edit("bank/bank.py", r#"== "torn""#, "is None");
    let replayed = fixed.expect(&format!("replay {run}"), 4, "NO FAILURE");
    assert!(!replayed.contains("Needs"), "{replayed}");
}

#[test]
#[ignore = "needs Python and namespaces"]
fn a_failure_names_the_liveness_checks_that_it_needs() {
    let project = Project::empty();
    project.expect("new store", 0, "store/store.toml");
    // Among numbers, only the liveness checks write such long ones.
    let project = project.edit("store/client.py", r#", "text"]"#, "]");
    let project = project.edit("store/server.py", "write_text(values[-1])", "write_text(values[-1][:9])");

    let options = "--system store/store.toml --seed 0 --time 1s --faults none --clients 1 --operations 20";
    let (_, output) = shrunk_failure(&project, options);
    assert!(output.contains("no planned operations; 1 liveness check"), "{output}");
}

#[test]
#[ignore = "needs Python, py-spy and namespaces"]
fn a_print_keeps_a_race_and_a_fix_points_to_the_search() {
    let project = Project::empty();
    project.expect("new store", 0, "store/store.toml");
    let project = project
        .edit("store/server.py", "with lock:", "if lock:")
        // This wait makes the race likely.
        .edit("store/server.py", "    # A rename", "    threading.Event().wait(0.01)\n    # A rename")
        .edit(
            "store/server.py",
            r#"Path("next").write_text"#,
            "(next := Path(f'next{threading.get_native_id()}')).write_text",
        )
        .edit("store/server.py", r#"Path("next").replace"#, "next.replace");

    // The variables of the machine decide which seeds have the race.
    let command = "run --system store/store.toml --time 1s --faults none --simulate --jobs 1 --verbose";
    let mut runs = (2..10).map(|seed| run_in_turn(&mut project.command(&format!("{command} --seed {seed}"))));
    let output = on_one_line(&runs.find(|run| !run.status.success()).expect("some seed has the race"));
    let run = format!("{}-shrunk", project.run());
    assert!(output.contains("renamed next"), "{output}");
    let recorded_log = project.read(&format!("{run}/servers/n1.log"));

    let project = project.edit("store/server.py", "    file = ", "    print('serving', key, flush=True)\n    file = ");
    let replayed = project.expect(&format!("replay {run}"), 4, "DIFFERS");
    assert!(replayed.starts_with("The SAME FAILURE"), "{replayed}");

    let copy = run.replace("results/runs", "results/runs/replays/1");
    assert!(project.read(&format!("{copy}/servers/n1.log")).contains("serving"));
    assert_eq!(project.read(&format!("{run}/servers/n1.log")), recorded_log);

    let project = project.edit("store/server.py", "if lock:", "with lock:");
    assert!(project.expect(&format!("replay {run}"), 4, "shakedown keep").starts_with("NO FAILURE"));
}

#[test]
#[ignore = "needs Python and namespaces"]
fn large_data_is_kept_whole() {
    let setup = r#"[node]
        setup = [["dd", "if=/dev/urandom", "of=large", "bs=1M", "count=8"]]"#;
    let project = Project::new("python").edit("store/store.toml", "[node]", setup);
    let run = "run --system store/store.toml --simulate --seed 0 --faults none --time 200ms --keep all --keep-data";
    project.expect(run, 0, "PASSED");

    let archive = project.path(&format!("{}/servers/n1.data.tar.gz", project.run()));
    assert!(archive.metadata().unwrap().len() > 8 << 20);
    assert!(std::process::Command::new("gzip").arg("--test").arg(archive).status().unwrap().success());
}
