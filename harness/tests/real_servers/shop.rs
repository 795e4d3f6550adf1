//! The ticket shop of the guide over a real PostgreSQL: its lost update is found, reduced, shown and replayed.

#[allow(dead_code, reason = "its main is for cargo run")]
#[path = "../../examples/ticket_shop.rs"]
mod example;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use example::shop::{Reply, Request};
use example::{Shop, all_orders_are_stored, mails_once, one_office, sales, test_of};
use serde_json::{Value, json};
use shakedown::prelude::*;

use super::starter::report;

fn shop(locks: bool, workload: Operations<Request, Reply>) -> Test<Shop, Operations<Request, Reply>> {
    test_of(Shop { locks }, workload).time(Duration::from_secs(2)).seeds(0..6)
}

pub fn reduced_run(out: &Path) -> PathBuf {
    let mut runs = fs::read_dir(out).unwrap().map(|entry| entry.unwrap().path());
    runs.find(|run| run.to_string_lossy().ends_with("-shrunk")).unwrap()
}

/// The command that runs the calling test in another process.
pub fn this_test() -> Command {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([std::thread::current().name().unwrap(), "--exact", "--include-ignored"]);
    command
}

#[test]
#[ignore = "needs PostgreSQL"]
fn with_the_lock_all_rules_hold() {
    shop(true, one_office()).run();

    let summary = mails_once(shop(true, all_orders_are_stored())).check().unwrap().to_string();
    assert!(
        summary.contains("no-order-is-mailed-twice, no-show-is-oversold, every-confirmed-order-is-stored"),
        "{summary}"
    );
}

#[test]
#[ignore = "needs PostgreSQL"]
fn without_the_lock_a_show_is_oversold() {
    let report = report(shop(false, sales()).check());
    assert!(report.contains("no-show-is-oversold is broken") && report.contains("of 10 seats"), "{report}");
    assert!(report.contains("Reserve { show: ") && report.contains("} → Confirmed"), "{report}");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn a_lost_update_is_shown_and_replayed() {
    if std::env::var_os("SHAKEDOWN_REPLAY").is_some() {
        return shop(false, one_office()).run();
    }
    // CI opens this page in a browser.
    let out = Path::new(env!("CARGO_TARGET_TMPDIR")).join("lost-update");
    _ = fs::remove_dir_all(&out);
    let report = report(shop(false, one_office()).out(&out).check());
    assert!(report.contains("the-replicas-act-as-one-office is broken"), "{report}");
    let run = reduced_run(&out);
    let page = fs::read_to_string(run.join("report.html")).unwrap();
    let table = page.split("<table class=\"statements\">").nth(1).unwrap();
    for text in ["SELECT free FROM shows", "1 row free=", "waits for a row lock behind c", "COMMIT"] {
        assert!(table.contains(text), "the page lacks {text}");
    }
    assert!(!table.contains("$1"), "a statement lacks the value of its parameter");

    let replay = |plan: &Path| {
        let output = this_test().env("SHAKEDOWN_REPLAY", plan).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    let same = replay(&run);
    assert!(same.contains("the same as the recorded run") && !same.contains("warning"), "{same}");
    let edited = |pointer: &str, value: Value| {
        let mut plan: Value = serde_json::from_slice(&fs::read(run.join("plan.json")).unwrap()).unwrap();
        *plan.pointer_mut(pointer).unwrap() = value;
        fs::write(out.join("edited.json"), plan.to_string()).unwrap();
        replay(&out.join("edited.json"))
    };
    let other = edited("/system/servers/db/version", json!("9.6"));
    assert!(other.contains("recorded with \"9.6\" as db, and now runs with \"postgres (PostgreSQL)"), "{other}");

    // A plan over the former imitation names no server, and may cut the power of its database.
    let imitated = edited("/system/servers", json!({}));
    assert!(imitated.contains("recorded with a stand-in as db, and now runs with \"postgres"), "{imitated}");
    let fault = json!({"kind": "power-loss", "nodes": ["db"]});
    let refused =
        edited("/faults", json!([{"id": 0, "seed": 0, "begins": {"at_ms": 5}, "lasts_ms": 5, "fault": fault}]));
    assert!(refused.contains("the real server db does not support `power-loss`"), "{refused}");
}
