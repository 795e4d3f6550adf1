//! No command destroys a file that it did not write, or that was changed since.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use shakedown_results::store::owned::LIST;

use super::{folder, shakedown, text, trouble};

const RUN: [&str; 10] = ["run", "raft-kv", "--mode", "log", "--workload", "kv", "--time", "300ms", "--out", "out"];
const NAME: &str = "raft-kv-log-kv-0-300ms";

fn run(folder: &Path, more: &[&str]) -> String {
    let output = shakedown(folder, &[&RUN, more].concat());
    assert_eq!(output.status.code(), Some(0), "{}", text(&output.stderr));
    text(&output.stderr).to_owned()
}

fn read(file: impl AsRef<Path>) -> String {
    fs::read_to_string(file).unwrap()
}

#[test]
fn a_campaign_refuses_to_replace_files_of_others() {
    for name in ["index.html", "summary.json", "junit.xml", "runs.jsonl", "runs.earlier.jsonl"] {
        for is_edit in [false, true] {
            let folder = folder();
            let out = folder.path().join("out");
            fs::create_dir(&out).unwrap();
            if is_edit {
                run(folder.path(), &["--seed", "0"]);
            }
            fs::write(out.join(name), "mine\n").unwrap();
            let error = trouble(folder.path(), &[&RUN[..], &["--seed", "0"]].concat());
            assert!(error.contains(&format!("{name}: not replaced")), "{error}");
            assert_eq!(read(out.join(name)), "mine\n");
        }
    }
}

#[test]
fn a_run_is_written_beside_one_with_notes_or_edits() {
    for name in ["notes.txt", "plan.json"] {
        let folder = folder();
        let out = folder.path().join("out");
        run(folder.path(), &["--seed", "0"]);
        assert!(shakedown(folder.path(), &["report", NAME, "--out", "out", "--as", "jepsen"]).status.success());
        assert_eq!(run(folder.path(), &["--seed", "0"]), "");
        assert!(!out.join(format!("{NAME}.2")).exists(), "an untouched run is replaced");

        fs::write(out.join(NAME).join(name), "mine").unwrap();
        for more in [&["--seed", "0"][..], &["--seed", "0"], &["--seed", "0", "--resume"]] {
            run(folder.path(), more);
            assert!(read(out.join("index.html")).contains(&format!("./{NAME}.2/report.html")));
        }
        assert_eq!(read(out.join(NAME).join(name)), "mine");
        assert!(!out.join(format!("{NAME}.3")).exists());
    }
}

#[test]
fn files_of_a_release_without_lists_are_renamed() {
    let folder = folder();
    let out = folder.path().join("out");
    run(folder.path(), &["--seed", "0"]);
    let (journal, page) = (read(out.join("runs.jsonl")), read(out.join("index.html")));
    [out.join(LIST), out.join(NAME).join(LIST)].iter().for_each(|list| fs::remove_file(list).unwrap());
    let note = run(folder.path(), &["--seed", "0", "--resume"]);
    assert!(note.contains("index.old.html") && note.contains("runs.old.jsonl"), "{note}");
    assert_eq!((read(out.join("runs.jsonl")), read(out.join("index.old.html"))), (journal, page));
    assert_eq!(run(folder.path(), &["--seed", "0"]), "");
}

#[test]
fn a_running_campaign_keeps_merge_out_and_leaves_no_old_results_if_killed() {
    let folder = folder();
    let out = folder.path().join("out");
    run(folder.path(), &["--seed", "0"]);
    assert!(shakedown(folder.path(), &["merge", "out", "--out", "part"]).status.success());
    let mut command = Command::new(env!("CARGO_BIN_EXE_shakedown"));
    command.args(RUN).args(["--for", "1m", "--jobs", "1"]).current_dir(folder.path());
    let mut campaign = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let lines = || fs::read_to_string(out.join("runs.jsonl")).unwrap_or_default().lines().count();
    while lines() < 4 && campaign.try_wait().unwrap().is_none() {
        std::thread::sleep(Duration::from_millis(20));
    }
    let merges =
        [["part", "out"], ["out", "part"]].map(|[from, to]| shakedown(folder.path(), &["merge", from, "--out", to]));
    campaign.kill().unwrap();
    campaign.wait().unwrap();
    for merge in merges {
        assert!(merge.status.code() == Some(2) && text(&merge.stderr).contains("writing to out"), "{merge:?}");
    }
    assert!(["junit.xml", "summary.json", "index.html"].iter().all(|name| !out.join(name).exists()));
    let note = run(folder.path(), &["--seed", "0", "--against", "out"]);
    assert!(!note.contains("nothing to compare with"), "{note}");
}

#[test]
fn reduce_spares_its_input_and_files_of_others() {
    let folder = folder();
    let event = |kind, f, value| format!("{{\"process\":0,\"type\":\"{kind}\",\"f\":\"{f}\",\"value\":{value}}}\n");
    let events = [("invoke", "write", "1"), ("ok", "write", "1"), ("invoke", "read", "null"), ("ok", "read", "2")];
    fs::write(folder.path().join("h.jsonl"), events.map(|(kind, f, value)| event(kind, f, value)).concat()).unwrap();
    fs::write(folder.path().join("mine.jsonl"), "mine").unwrap();
    let status = |from, to| shakedown(folder.path(), &["check", from, "--reduce", to]).status.code();
    assert_eq!([status("h.jsonl", "small.jsonl"), status("h.jsonl", "small.jsonl")], [Some(1); 2]);
    assert_eq!([status("small.jsonl", "./small.jsonl"), status("h.jsonl", "mine.jsonl")], [Some(2); 2]);
    assert_eq!(read(folder.path().join("mine.jsonl")), "mine");
}
