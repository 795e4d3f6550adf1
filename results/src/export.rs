//! Reports for CI systems: JUnit, a Markdown summary, GitHub annotations, SARIF and GitLab code quality.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use serde_json::{Value as Json, json};

use crate::page::text::{counted, plural};
use crate::record::{ONLY_MODE, Place, RunRecord, VerdictWord};
use crate::tally::{Group, Tally};
use crate::terminal;
use crate::visible;

/// Returns a JUnit report with a suite for each system, mode and workload, and a test case for each run. Undecided runs
/// are errors, not failures.
pub fn junit(records: &[RunRecord]) -> String {
    junit_report(records.iter().map(TestedRuns::One))
}

/// Like [`junit`], for a campaign of any length. Runs that are not listed share one test case for each kind.
pub fn junit_of(tally: &Tally) -> String {
    let unlisted = tally.weighted().filter(|(_, runs)| *runs > 1).map(|(like, runs)| TestedRuns::Later(runs - 1, like));
    junit_report(tally.listed().iter().map(TestedRuns::One).chain(unlisted))
}

/// The runs behind a test case.
enum TestedRuns<'a> {
    One(&'a RunRecord),
    /// A number of runs with the same result as this one.
    Later(usize, &'a RunRecord),
}

fn junit_report<'a>(cases: impl Iterator<Item = TestedRuns<'a>>) -> String {
    let mut suites: Vec<TestSuite> = Vec::new();
    for runs in cases {
        let (record, title, seconds) = match runs {
            TestedRuns::One(record) => (record, format!("seed {}", record.seed), record.seconds),
            TestedRuns::Later(runs, like) => {
                (like, format!("{} like seed {}", counted(runs as u64, "later run"), like.seed), 0.0)
            }
        };
        let name = subject(record);
        let mut status = match record.verdict {
            VerdictWord::Valid => TestCaseStatus::success(),
            VerdictWord::Invalid => TestCaseStatus::non_success(NonSuccessKind::Failure),
            VerdictWord::Unknown => TestCaseStatus::non_success(NonSuccessKind::Error),
        };
        if record.verdict != VerdictWord::Valid {
            let (kind, sentence) = cause(record);
            status.set_type(kind);
            status.set_message(sentence);
            status.set_description(plain(&terminal::failure(record, None, "shakedown")));
        }
        let mut case = TestCase::new(title, status);
        case.set_classname(&name).set_time(Duration::from_secs_f64(seconds));
        match suites.iter_mut().find(|suite| suite.name.as_str() == name) {
            Some(suite) => _ = suite.add_test_case(case),
            None => {
                let mut suite = TestSuite::new(&name);
                suite.add_test_case(case);
                suites.push(suite);
            }
        }
    }
    let mut report = Report::new("shakedown");
    report.add_test_suites(suites);
    report.to_string().expect("a report has an XML form")
}

/// GitHub limits a step summary to 1 MiB.
const BYTES: usize = 900_000;
/// The number of failures described in full.
const BLOCKS: usize = 3;

/// Returns a Markdown summary of a campaign: the verdict, the failures, and how to replay them.
pub fn markdown(records: &[RunRecord]) -> String {
    markdown_of(&records.iter().cloned().collect())
}

/// Like [`markdown`], for a campaign of any length.
pub fn markdown_of(tally: &Tally) -> String {
    let (failed, undecided) = (tally.with_verdict(VerdictWord::Invalid), tally.with_verdict(VerdictWord::Unknown));
    let runs = plural(tally.totals().runs, "run");
    let mut text = format!("### Shakedown: {runs}, {failed} failed, {undecided} undecided\n\n");
    let mut causes: BTreeMap<(String, String), Group<'_>> = BTreeMap::new();
    for (record, runs) in tally.weighted().filter(|(record, _)| record.verdict != VerdictWord::Valid) {
        causes.entry((subject(record), cause(record).0)).or_default().0.push((record, runs));
    }
    if !causes.is_empty() {
        text.push_str("| runs | where | what | first seed |\n| ---: | --- | --- | ---: |\n");
    }
    for ((place, what), group) in &causes {
        let (runs, seed) = (group.runs(), group.first().seed);
        let _ = writeln!(text, "| {runs} | {} | {} | {seed} |", in_markdown(place), in_markdown(what));
    }
    for ((place, what), group) in causes.iter().take(BLOCKS) {
        let block = plain(&terminal::failure(group.first(), None, "shakedown"));
        let summary = in_html(&format!("{place}: {what}"));
        // Names may hold backticks, which would end a shorter fence.
        let fence = "`".repeat(block.split(|char| char != '`').map(str::len).max().unwrap_or(0).max(2) + 1);
        let _ = write!(text, "\n<details><summary>{summary}</summary>\n\n{fence}text\n{block}{fence}\n\n</details>\n");
    }
    if text.len() > BYTES {
        let end = (0..=BYTES).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
        text.truncate(end);
        text.push_str("\n\nTruncated here; index.html lists everything.\n");
    }
    text
}

/// GitHub shows ten annotations, and silently drops the rest.
const ANNOTATIONS: usize = 9;

/// Returns GitHub annotations, one error for each cause.
pub fn annotations(records: &[RunRecord]) -> Vec<String> {
    let mut reported: Vec<(String, String)> = Vec::new();
    let mut lines = Vec::new();
    for record in records.iter().filter(|record| record.verdict == VerdictWord::Invalid) {
        let (kind, sentence) = cause(record);
        let place = subject(record);
        if reported.iter().any(|known| *known == (place.clone(), kind.clone())) {
            continue;
        }
        let property = |text: &str| escaped(text).replace(',', "%2C").replace(':', "%3A");
        let title = property(&format!("{place} seed {}: {kind}", record.seed));
        let asked = record.place.as_ref().map(|asked| format!("file={},line={},", property(&asked.file), asked.line));
        lines.push(format!("::error {}title={title}::{}", asked.unwrap_or_default(), escaped(&sentence)));
        reported.push((place, kind));
    }
    let more = lines.len().saturating_sub(ANNOTATIONS);
    lines.truncate(ANNOTATIONS);
    lines.extend(
        (more > 0).then(|| format!("::error::and {}; the summary lists all", counted(more as u64, "more cause"))),
    );
    lines
}

/// Returns a failing run for each cause whose place in a file is known.
fn placed(records: &[RunRecord]) -> Vec<(&RunRecord, &Place, String, String)> {
    let mut found: Vec<(&RunRecord, &Place, String, String)> = Vec::new();
    for record in records.iter().filter(|record| record.verdict == VerdictWord::Invalid) {
        let (Some(place), (kind, sentence)) = (&record.place, cause(record)) else { continue };
        let is_known = found.iter().any(|(known, _, name, _)| subject(known) == subject(record) && *name == kind);
        if !is_known {
            found.push((record, place, kind, sentence));
        }
    }
    found
}

/// Returns an identifier of a cause that is stable between campaigns.
fn identity(record: &RunRecord, kind: &str) -> String {
    format!("{}: {kind}", subject(record))
}

/// Returns a SARIF 2.1.0 report for code scanning. Runs without a file are left out, because GitHub rejects a report
/// with a single such result.
pub fn sarif(records: &[RunRecord]) -> String {
    let found = placed(records);
    let mut rules: Vec<&str> = found.iter().map(|(_, _, kind, _)| kind.as_str()).collect();
    rules.sort_unstable();
    rules.dedup();
    let result = |(record, place, kind, sentence): &(&RunRecord, &Place, String, String)| {
        json!({
            "ruleId": kind,
            "level": "error",
            "message": {"text": format!("{} seed {}: {sentence} To replay it: {}", subject(record), record.seed, record.replay)},
            "locations": [{"physicalLocation": {
                "artifactLocation": {"uri": in_uri(&place.file)}, "region": {"startLine": place.line},
            }}],
            "partialFingerprints": {"cause/v1": identity(record, kind)},
        })
    };
    let rule = |name: &&str| json!({"id": name, "shortDescription": {"text": name.replace('-', " ")}});
    let driver = json!({
        "name": "shakedown",
        "version": env!("CARGO_PKG_VERSION"),
        "rules": rules.iter().map(rule).collect::<Vec<Json>>(),
    });
    let results: Vec<Json> = found.iter().map(result).collect();
    let run = json!({"tool": {"driver": driver}, "results": results});
    let schema = "https://json.schemastore.org/sarif-2.1.0.json";
    format!("{:#}\n", json!({"$schema": schema, "version": "2.1.0", "runs": [run]}))
}

/// Returns a GitLab code quality report. Runs without a file are left out.
pub fn code_quality(records: &[RunRecord]) -> String {
    let found = placed(records);
    let issue = |(record, place, kind, sentence): &(&RunRecord, &Place, String, String)| {
        json!({
            "description": format!("{} seed {}: {sentence}", subject(record), record.seed),
            "check_name": kind,
            "fingerprint": identity(record, kind),
            "severity": "critical",
            "location": {"path": place.file, "lines": {"begin": place.line}},
        })
    };
    format!("{:#}\n", Json::Array(found.iter().map(issue).collect()))
}

/// Escapes text for a line or a table cell in Markdown.
pub fn in_markdown(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for char in visible(text).chars() {
        if "\\`*_[]<>|&~".contains(char) {
            escaped.push('\\');
        }
        escaped.push(char);
    }
    escaped
}

fn in_html(text: &str) -> String {
    visible(text).replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;")
}

/// Encodes a relative path as a URI.
fn in_uri(path: &str) -> String {
    let encoded = |byte: u8| match byte {
        byte if byte.is_ascii_alphanumeric() || b"-._~/".contains(&byte) => char::from(byte).to_string(),
        byte => format!("%{byte:02X}"),
    };
    path.bytes().map(encoded).collect()
}

fn escaped(text: &str) -> String {
    text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A")
}

/// Example: `raft-kv/log kv`.
fn subject(record: &RunRecord) -> String {
    let RunRecord { system, mode, workload, .. } = record;
    if mode == ONLY_MODE { format!("{system} {workload}") } else { format!("{system}/{mode} {workload}") }
}

/// Returns the kind of a failure and the sentence that describes it.
fn cause(record: &RunRecord) -> (String, String) {
    match record.anomalies.iter().find(|anomaly| anomaly.claimed) {
        Some(anomaly) => (anomaly.name.clone(), anomaly.sentence.clone()),
        None => ("undecided".to_owned(), record.undecided.clone().unwrap_or_default()),
    }
}

fn plain(styled: &str) -> String {
    anstream::adapter::strip_str(styled).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_in_markdown_and_uris() {
        assert_eq!(in_markdown("a|b `c` <d>\n"), "a\\|b \\`c\\` \\<d\\>\u{240a}");
        assert_eq!(in_html("a<b>&"), "a&lt;b&gt;&amp;");
        assert_eq!(in_uri("suites/my suite#1 é.toml"), "suites/my%20suite%231%20%C3%A9.toml");
    }
}
