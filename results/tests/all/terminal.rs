//! Tests of the short texts that a campaign ends with.

use shakedown_results::terminal::{LINES, Overview, finding, rows};
use shakedown_results::{RunRecord, VerdictWord};

use crate::fixtures;

fn plain(text: &str) -> String {
    anstream::adapter::strip_str(text).to_string()
}

#[test]
fn a_write_is_never_marked_as_wrong() {
    let mut fixture = fixtures::invalid();
    // A later leader had replaced those that answered the writes, but not the one that answered the read.
    for line in fixture.trace.iter_mut().filter(|line| line.event == "answered") {
        let term = if line.time < 1_000_000_000 { 0 } else { 99 };
        line.fields.extend([("role".to_owned(), "leader".into()), ("term".to_owned(), term.into())]);
    }
    let text = plain(&finding(
        &fixture.record,
        Some((&fixture.history, &fixture.trace)),
        None,
        shakedown_results::terminal::Depth::Moments,
        "shakedown",
    ));
    let stale: Vec<&str> = text.lines().filter(|line| line.contains("WRONG")).collect();
    assert!(matches!(stale[..], [line] if line.contains("client 103: key 7 is 4")), "{text}");
}

#[test]
fn a_finding_names_the_anomaly_the_operations_and_the_replay_command() {
    let fixture = fixtures::invalid();
    let text = finding(
        &fixture.record,
        Some((&fixture.history, &fixture.trace)),
        None,
        shakedown_results::terminal::Depth::Moments,
        "shakedown",
    );
    let expected = "\
FAILED  stale read: raft-kv/leader-local is not linearizable
        client 103 read 4 from key 7 at 1.204 s, although client 102 had
        completed writing 5 over it at 0.902 s and nobody wrote 4 again

 1  0.500 s  a fault `clock`: n1 -300 ms, until 2.200 s
 2  0.622 s  n1 acknowledged to client 101: set key 7 to 4
 3  0.640 s  a partition cut off n1 from n2 n3, until 1.400 s
 4  0.809 s  n2 became leader of term 3
 5  0.902 s  n2 acknowledged to client 102: set key 7 to 5
 6  1.204 s  n1 answered client 103: key 7 is 4                          WRONG

Why     This run is not shrunk, so its faults need not be causes.
Replay  shakedown replay results/runs/raft-kv-leader-local-kv-4711";
    assert_eq!(plain(&text), expected);
    let cause = Some("Stale read: n1, cut off and deposed, still answered as leader".to_owned());
    let text = finding(
        &RunRecord { cause, ..fixture.record },
        None,
        None,
        shakedown_results::terminal::Depth::Moments,
        "shakedown",
    );
    assert!(
        plain(&text).contains("\nWhy     Stale read: n1, cut off and deposed, still answered as leader.\n"),
        "{text}"
    );
}

#[test]
fn each_half_of_the_clients_has_one_meaning_on_either_side_of_a_partition() {
    for (sides, expected) in [
        ("n1 clients-1 | n2 clients-2", "n1 clients-1 (the even half) from n2 clients-2 (the odd half)"),
        ("n1 clients-2 | n2 clients-1", "n1 clients-2 (the odd half) from n2 clients-1 (the even half)"),
    ] {
        let mut fixture = fixtures::invalid();
        for fault in fixture.record.applied_faults.iter_mut().filter(|fault| fault.kind == "partition") {
            fault.description = sides.to_owned();
        }

        let text = plain(&finding(
            &fixture.record,
            Some((&fixture.history, &fixture.trace)),
            None,
            shakedown_results::terminal::Depth::Moments,
            "shakedown",
        ));

        assert!(Vec::from_iter(text.split_whitespace()).join(" ").contains(expected), "{text}");
    }
}

#[test]
fn a_passing_campaign_ends_with_the_share_of_each_system() {
    let run = |system: &str, mode: &str, seed| RunRecord {
        system: system.to_owned(),
        mode: mode.to_owned(),
        seed,
        reach: [("elected".to_owned(), 1), ("log-truncated".to_owned(), 0)].into(),
        ..fixtures::record()
    };
    let runs = [run("raft-kv", "log", 0), run("raft-kv", "log", 1), run("quorum-cache", "abd", 0)];
    let notes = ["Report  results/runs/index.html".to_owned()];
    let overview = Overview { runs: &runs.iter().cloned().collect(), failures: &[], finding: None, notes: &notes };
    let expected = "\
3 runs, 2 modes: every guarantee held

  raft-kv       2/2
  quorum-cache  1/1

The runs reached 1 of 2 coverage points
Report  results/runs/index.html";
    assert_eq!(plain(&overview.text()), expected);
}

#[test]
fn many_failures_fit_on_one_screen() {
    let fixture = fixtures::invalid();
    let failure = |at: usize| RunRecord { mode: format!("mode-{at}"), ..fixture.record.clone() };
    let runs: Vec<RunRecord> = (0..30).map(failure).collect();
    let failures: Vec<&RunRecord> = runs.iter().collect();
    let finding = finding(
        &runs[0],
        Some((&fixture.history, &fixture.trace)),
        None,
        shakedown_results::terminal::Depth::Moments,
        "shakedown",
    );
    let notes = ["Report  results/runs/index.html".to_owned()];
    let text =
        Overview { runs: &runs.iter().cloned().collect(), failures: &failures, finding: Some(&finding), notes: &notes }
            .text();
    assert!(rows(&text) <= rows(&finding) + LINES / 2 && text.contains("other failures\n"), "{text}");
    assert!(text.contains("30 runs, 30 modes: 30 failing\n"), "{text}");
    assert!(runs.iter().all(|run| run.verdict == VerdictWord::Invalid));
}
