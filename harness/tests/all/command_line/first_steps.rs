//! What a new user types: other names of flags, `latest` and `open`.

use std::path::Path;
use std::process::Command;

use super::{folder, shakedown, text, trouble};

fn expect(folder: &Path, line: &str, status: i32) -> String {
    let output = shakedown(folder, &line.split(' ').collect::<Vec<_>>());
    assert_eq!(output.status.code(), Some(status), "{line}: {}", text(&output.stderr));
    text(&output.stdout).to_owned()
}

fn opened(folder: &Path, arguments: &[&str]) -> String {
    let mut command = Command::new(env!("CARGO_BIN_EXE_shakedown"));
    let output = command.arg("open").args(arguments).current_dir(folder).env("BROWSER", "true").output().unwrap();
    text(&output.stdout).trim_end().to_owned()
}

#[test]
fn a_pass_ends_with_the_next_steps_and_becomes_the_latest_run() {
    let folder = folder();
    assert!(trouble(folder.path(), &["replay", "latest"]).contains("there is no run in results/runs yet"));

    for seed in [2, 1] {
        let run = format!("run raft-kv/log -w kv -j 1 --duration 1s --nemesis none --concurrency 2 --seed {seed}");
        assert!(expect(folder.path(), &run, 0).contains("Next    see a failure   shakedown run --defect"));
    }
    for command in ["replay", "report", "check", "shrink"] {
        assert!(expect(folder.path(), &format!("{command} latest"), 0).contains("raft-kv-log-kv-1-"), "{command}");
    }
    assert!(opened(folder.path(), &[]).contains("raft-kv-log-kv-1-"));
    assert!(opened(folder.path(), &["results/runs"]).ends_with("index.html"));
}

#[test]
#[ignore = "long"]
fn after_a_failing_campaign_the_latest_run_is_the_one_that_it_showed() {
    let folder = folder();
    let shown = expect(folder.path(), "run --defect read-without-quorum --keep all", 1);
    assert!(!shown.contains("Next  "), "{shown}");

    let name = shown.lines().find_map(|line| line.strip_prefix("Replay  shakedown replay ")).unwrap();
    assert!(opened(folder.path(), &["latest"]).ends_with(&format!("{name}/report.html")));
}

#[test]
fn a_wrong_name_gets_a_few_with_a_near_meaning() {
    let error = trouble(folder().path(), &["run", "--defect", "leadership"]);
    assert!(error.contains("read-without-quorum") && error.len() < 240, "{error}");
}
