//! Plans, suites and journals may hold anything: sizes past the limits, line breaks and escape codes.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::{folder, shakedown, text, trouble};

/// Runs one seed into `out`, and returns its plan.
fn plan_in(folder: &Path) -> Value {
    let run = ["run", "raft-kv", "--mode", "log", "--workload", "kv", "--time", "300ms", "--seed", "0", "--out", "out"];
    assert!(shakedown(folder, &run).status.success());
    serde_json::from_slice(&fs::read(folder.join("out/raft-kv-log-kv-0-300ms/plan.json")).unwrap()).unwrap()
}

#[test]
#[ignore = "long"]
fn a_plan_past_a_limit_is_refused() {
    let folder = folder();
    let plan = plan_in(folder.path());
    let step = json!({"after_ms": 0, "do": 0});
    let fault =
        json!({"id": 0, "seed": 0, "begins": {"at_ms": 1}, "lasts_ms": 1, "fault": {"kind": "kill", "nodes": []}});
    for (place, value, expected) in [
        ("/clients", json!(vec![json!({"operations": []}); 1_001]), "clients: found 1001, expected at most 1000"),
        ("/clients/0/operations", json!(vec![step; 1_000_001]), "clients[0].operations: found 1000001"),
        ("/clients/1/operations/2/after_ms", json!(u64::MAX), "clients[1].operations[2].after_ms: found"),
        ("/faults", json!(vec![fault; 100_001]), "faults: found 100001"),
        ("/workload/parameters/keys", json!(u32::MAX), "parameters.keys: found"),
    ] {
        let mut plan = plan.clone();
        *plan.pointer_mut(place).unwrap() = value;
        fs::write(folder.path().join("plan.json"), plan.to_string()).unwrap();
        let error = trouble(folder.path(), &["replay", "plan.json"]);
        assert!(error.contains(expected), "{error}");
    }
    let error = trouble(folder.path(), &["compare", "--clients", "1000", "--time", "1h"]);
    assert!(error.contains("leave them out, or use --rate 41"), "{error}");
    let error = trouble(folder.path(), &["compare", "--rollout", "all", "--clients", "1000", "--time", "1h"]);
    assert!(error.contains("expected at most 10000000"), "{error}");
}

#[test]
fn text_from_files_starts_no_line_and_sends_no_escape_code() {
    const FORGED: &str = r"\nforged\u001b[2J\u202e";
    let folder = folder();
    let plan = plan_in(folder.path()).to_string();
    let journal = fs::read_to_string(folder.path().join("out/runs.jsonl")).unwrap();
    let write = |name: &str, text: String| fs::write(folder.path().join(name), text).unwrap();
    let forged = journal.replace("raft-kv", &format!("raft{FORGED}")).replace("elected", FORGED);
    for (name, journal) in [("held", forged.clone()), ("failed", forged.replace("\"valid\"", "\"invalid\""))] {
        fs::create_dir(folder.path().join(name)).unwrap();
        write(&format!("{name}/runs.jsonl"), journal);
    }
    write("plan.json", plan.replacen("\"seed\"", &format!("\"{FORGED}\""), 1));
    write("suite.toml", format!("[[run]]\n\"{FORGED}\" = 1\n"));
    write("summary.json", format!(r#"{{"causes":{{"{FORGED}":1}},"reach":{{}}}}"#));
    for command in [
        "merge held --against summary.json",
        "merge held --against summary.json --verbose",
        "merge failed",
        "merge failed --verbose",
        "replay plan.json",
        "run --suite suite.toml",
    ] {
        let mut program = Command::new(env!("CARGO_BIN_EXE_shakedown"));
        program.args(command.split(' ')).current_dir(folder.path()).env("CLICOLOR_FORCE", "1").env_remove("NO_COLOR");
        let output = program.output().unwrap();
        let all = format!("{}{}", text(&output.stdout), text(&output.stderr));
        assert!(all.contains("␊forged"), "{command}: {all}");
        assert!(
            !all.contains("\nforged") && !all.contains("\u{1b}[2J") && !all.contains('\u{202e}'),
            "{command}: {all}"
        );
    }
}
