//! Reports for CI systems: JUnit, a Markdown summary, GitHub annotations, SARIF and GitLab code quality.

mod description;

use std::collections::BTreeSet;
use std::collections::HashMap;
use std::fmt::Write;
use std::time::Duration;

use litemap::LiteMap;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use quick_xml::escape::partial_escape;
use serde_json::{Value as Json, json};
use shakedown_checkers::sorting::SharedSort;

use crate::explain::cause::seen_by_clients;
use crate::page::failures::{Failure, page_of};
use crate::page::links::in_uri;
use crate::record::kept::{self, KeptResult, KeptStatus};
use crate::record::tally::{Group, Tally};
use crate::record::{ONLY_MODE, Place, RunRecord, VerdictWord};
use crate::store::journal::JOURNAL;
use crate::text::{counted, plural};
use crate::visible;
pub use description::Reports;

/// Returns a SARIF 2.1.0 report for code scanning, with a result for each cause. Undecided runs are warnings. A run
/// without a place points at the journal, because GitHub rejects a report if one result has no file.
pub fn sarif(records: &[RunRecord]) -> String {
    Reports::default().sarif(records)
}

/// Returns a GitLab code quality report with the same results as [`sarif`].
pub fn code_quality(records: &[RunRecord]) -> String {
    Reports::default().code_quality(records)
}

/// The runs behind a test case.
enum TestedRuns<'a> {
    One(&'a RunRecord),
    /// A number of runs with the same result as this one.
    Later(usize, &'a RunRecord),
}

/// GitHub limits a step summary to 1 MiB.
const BYTES: usize = 900_000;
/// The number of failures described in full, unless more were reduced.
const BLOCKS: usize = 3;
/// GitHub shows ten annotations, and silently drops the rest.
const ANNOTATIONS: usize = 9;

impl<'a> Reports<'a> {
    pub fn junit(&self, tally: &'a Tally) -> String {
        let unlisted = tally.weighted().filter(|(_, runs)| *runs > 1);
        let unlisted = unlisted.map(|(like, runs)| TestedRuns::Later(runs - 1, like));

        let mut suites = vec![suite_of_kept(tally.kept()), suite_of_evidence(tally)];
        suites.retain(|suite| !suite.test_cases.is_empty());
        self.junit_report(tally.listed(), unlisted, suites)
    }

    /// The suites of the runs follow the given ones.
    fn junit_report(
        &self,
        listed: &'a [RunRecord],
        unlisted: impl Iterator<Item = TestedRuns<'a>>,
        mut suites: Vec<TestSuite>,
    ) -> String {
        let reductions = self.reductions(listed);
        let mut namesakes: HashMap<(String, u64), usize> = HashMap::new();
        listed.iter().for_each(|run| *namesakes.entry((subject(run), run.seed)).or_default() += 1);

        for runs in listed.iter().map(TestedRuns::One).chain(unlisted) {
            let (record, title, seconds) = match runs {
                TestedRuns::One(record) => (record, format!("seed {}", record.seed), record.seconds),
                TestedRuns::Later(runs, like) => {
                    (like, format!("{} like seed {}", counted(runs as u64, "later run"), like.seed), 0.0)
                }
            };
            let name = subject(record);
            // A suite may run a seed with several options, which only the name of the run tells apart.
            let title =
                if namesakes[&(name.clone(), record.seed)] > 1 { format!("{title} ({})", record.run) } else { title };

            let mut status = match record.verdict {
                VerdictWord::Valid => TestCaseStatus::success(),
                VerdictWord::Invalid if record.marks.is_accepted => TestCaseStatus::skipped(),
                VerdictWord::Invalid => TestCaseStatus::non_success(NonSuccessKind::Failure),
                VerdictWord::Unknown => TestCaseStatus::non_success(NonSuccessKind::Error),
            };
            if record.verdict != VerdictWord::Valid {
                let failure = reductions.failure(record);
                status.set_type(kind(record));
                status.set_message(failure.line());
                status.set_description(self.description(&failure));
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

        // No escape lets XML hold these two.
        report.to_string().expect("a report has an XML form").replace(['\u{fffe}', '\u{ffff}'], "\u{fffd}")
    }

    pub fn markdown(&self, tally: &'a Tally) -> String {
        let failed = tally.new_failures();
        let undecided = tally.with_verdict(VerdictWord::Unknown);
        let trouble = tally.kept_trouble().map(|(_, words)| format!("; {words}")).unwrap_or_default();
        let runs = plural(tally.totals().runs, "run");
        let shortfalls = tally.shortfalls();
        let doubt = if shortfalls.is_empty() { "" } else { "; too little was tested" };

        let mut text = format!("### Shakedown: {runs}, {failed} failed, {undecided} undecided{trouble}{doubt}\n\n");
        text.extend(shortfalls.iter().chain(&tally.weaknesses()).map(|sentence| in_markdown(sentence) + "\n\n"));
        text.extend(
            crate::probe_lines(tally).iter().map(|(label, words)| format!("{label}: {}\n\n", in_markdown(words))),
        );
        text.extend(kept::lines(tally.kept()).iter().map(|line| in_markdown(line) + "\n\n"));
        text.extend(tally.unexercised_note().map(|note| in_markdown(&note) + "\n\n"));
        let mut groups: LiteMap<String, Group<'_>> = LiteMap::new();
        for (record, runs) in tally.weighted().filter(|(record, _)| record.effect() != VerdictWord::Valid) {
            groups.entry(identity(record)).or_default().0.push((record, runs));
        }
        let causes = self.causes(tally.listed(), |run| run.verdict != VerdictWord::Valid);
        if !causes.is_empty() {
            text.push_str("| runs | where | what | first seed | report, in the campaign's directory |\n");
            text.push_str("| ---: | --- | --- | ---: | --- |\n");
        }
        for failure in &causes {
            let group = &groups[&identity(failure.run)];
            let (runs, seed) = (group.runs(), group.first().seed);
            let (place, what) = (in_markdown(&subject(failure.run)), in_markdown(kind(failure.run)));
            // A relative link would be dead, because the summary is shown far from the files.
            let page = best_page(failure).map(|page| in_markdown(&page)).unwrap_or_default();
            let _ = writeln!(text, "| {runs} | {place} | {what} | {seed} | {page} |");
        }
        let reduced = causes.iter().filter(|failure| failure.reduction.is_some()).count();
        for (nth, failure) in causes.iter().take(BLOCKS.max(reduced)).enumerate() {
            let (summary, block) = (partial_escape(visible(&failure.line())), self.description(failure));
            let open = if nth == 0 { " open" } else { "" };
            let _ = write!(text, "\n<details{open}><summary>{summary}</summary>\n\n{}\n</details>\n", fenced(&block));
        }
        if text.len() > BYTES {
            let end = (0..=BYTES).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
            text.truncate(end);
            text.push_str("\n\nTruncated here; index.html lists everything.\n");
        }
        text
    }

    pub fn annotations(&self, records: &'a [RunRecord]) -> Vec<String> {
        let causes = self.causes(records, |run| run.verdict == VerdictWord::Invalid);
        let annotation = |failure: &Failure<'_>| {
            let run = failure.run;
            let title = property(&format!("{} seed {}: {}", subject(run), run.seed, kind(run)));
            let asked = run.place.as_ref().map(|asked| format!("file={},line={},", property(&asked.file), asked.line));
            let message = format!("{}\n\n{}", failure.line(), self.description(failure));
            format!("::error {}title={title}::{}", asked.unwrap_or_default(), escaped(message.trim_end()))
        };
        let mut lines: Vec<String> = causes.iter().take(ANNOTATIONS).map(annotation).collect();
        let more = causes.len().saturating_sub(ANNOTATIONS) as u64;
        lines
            .extend((more > 0).then(|| format!("::error::and {}; the summary lists all", counted(more, "more cause"))));
        lines
    }

    /// Like [`sarif`], with the reduced failures.
    pub fn sarif(&self, records: &'a [RunRecord]) -> String {
        let found = self.placed(records);
        let results: Vec<Json> = found.iter().map(|(failure, place)| self.sarif_result(failure, place)).collect();

        let kinds: BTreeSet<&str> = found.iter().map(|(failure, _)| kind(failure.run)).collect();
        let rules = kinds.iter().map(|name| json!({"id": name, "shortDescription": {"text": name.replace('-', " ")}}));
        let driver = json!({"name": "shakedown", "version": env!("CARGO_PKG_VERSION"), "rules": Vec::from_iter(rules)});

        let bases = json!({"CAMPAIGN": {"description": {"text": "The directory of the campaign"}}});
        let run = json!({"tool": {"driver": driver}, "originalUriBaseIds": bases, "results": results});
        let schema = "https://json.schemastore.org/sarif-2.1.0.json";
        format!("{:#}\n", json!({"$schema": schema, "version": "2.1.0", "runs": [run]}))
    }

    fn sarif_result(&self, failure: &Failure<'_>, place: &Place) -> Json {
        let attachment =
            best_page(failure).map(|page| json!({"artifactLocation": {"uri": in_uri(&page), "uriBaseId": "CAMPAIGN"}}));
        json!({
            "ruleId": kind(failure.run),
            "level": if failure.run.verdict == VerdictWord::Invalid { "error" } else { "warning" },
            "message": {"text": format!("{}\n\n{}", with_seed(failure), self.description(failure))},
            "locations": [{"physicalLocation": {
                "artifactLocation": {"uri": in_uri(&place.file)}, "region": {"startLine": place.line},
            }}],
            "attachments": Vec::from_iter(attachment),
            "partialFingerprints": {"cause/v1": identity(failure.run)},
        })
    }

    /// Like [`code_quality`], with the reduced failures.
    pub fn code_quality(&self, records: &'a [RunRecord]) -> String {
        let issue = |(failure, place): &(Failure<'_>, Place)| {
            let page = best_page(failure).map(|page| format!(" Report: {page}")).unwrap_or_default();
            json!({
                "description": with_seed(failure) + &page,
                "content": {"body": fenced(&self.description(failure))},
                "check_name": kind(failure.run),
                "fingerprint": identity(failure.run),
                "severity": if failure.run.verdict == VerdictWord::Invalid { "critical" } else { "minor" },
                "location": {"path": place.file, "lines": {"begin": place.line}},
            })
        };
        format!("{:#}\n", Json::Array(self.placed(records).iter().map(issue).collect()))
    }

    /// Returns one of the wanted runs for each [`identity`]: one that was reduced, or else the first. Reduced failures come
    /// first, then those that clients saw, and undecided runs last, because reports have room for only a few.
    fn causes(&self, records: &'a [RunRecord], is_wanted: fn(&RunRecord) -> bool) -> Vec<Failure<'a>> {
        let reductions = self.reductions(records);
        let mut failures: Vec<Failure<'a>> = records
            .iter()
            .filter(|run| is_wanted(run) && !run.marks.is_accepted)
            .map(|run| reductions.failure(run))
            .collect();
        failures.shared_sort_by_key(|failure| {
            let run = failure.run;
            (failure.reduced().is_none(), run.verdict != VerdictWord::Invalid, seen_by_clients(run).is_none())
        });
        let mut known = BTreeSet::new();
        failures.retain(|failure| known.insert(identity(failure.run)));
        failures
    }

    /// Returns a failing or undecided run for each cause, with a place in a file.
    fn placed(&self, records: &'a [RunRecord]) -> Vec<(Failure<'a>, Place)> {
        let causes = self.causes(records, |run| run.verdict != VerdictWord::Valid);
        let journal = || Place { file: JOURNAL.to_owned(), line: 1 };
        causes.into_iter().map(|failure| (failure, failure.run.place.clone().unwrap_or_else(journal))).collect()
    }
}

fn suite_of_kept(results: &[KeptResult]) -> TestSuite {
    const NAME: &str = "kept failures";

    let mut suite = TestSuite::new(NAME);
    for result in results {
        let mut status = match result.status {
            KeptStatus::Passed | KeptStatus::NoLongerFails => TestCaseStatus::success(),
            KeptStatus::Accepted => TestCaseStatus::skipped(),
            KeptStatus::Failed => TestCaseStatus::non_success(NonSuccessKind::Failure),
            KeptStatus::Unfit => TestCaseStatus::non_success(NonSuccessKind::Error),
        };
        status.set_message(result.line()).set_description(result.text());

        let mut case = TestCase::new(visible(&result.file), status);
        case.set_classname(NAME).set_system_out(result.line());
        suite.add_test_case(case);
    }
    suite
}

/// A shortfall is an error, like an undecided run. A weakness of the tests shows as a skipped case.
fn suite_of_evidence(tally: &Tally) -> TestSuite {
    const NAME: &str = "evidence";

    let mut suite = TestSuite::new(NAME);
    for (title, mut status, sentences) in [
        ("the runs tested enough", TestCaseStatus::non_success(NonSuccessKind::Error), tally.shortfalls()),
        ("the tests can fail", TestCaseStatus::skipped(), tally.weaknesses()),
    ] {
        let Some(first) = sentences.first() else { continue };
        status.set_message(first).set_description(sentences.join("\n"));

        let mut case = TestCase::new(title, status);
        case.set_classname(NAME);
        suite.add_test_case(case);
    }
    suite
}

/// Returns a GitHub annotation for each shortfall of a campaign, and for each weakness of its tests.
pub fn annotations_of_evidence(tally: &Tally) -> impl Iterator<Item = String> {
    let errors = tally.shortfalls().into_iter().map(|sentence| ("error title=too little was tested", sentence));
    let warnings = tally.weaknesses().into_iter().map(|sentence| ("warning title=weak tests", sentence));
    errors.chain(warnings).map(|(command, sentence)| format!("::{command}::{}", escaped(&sentence)))
}

/// Returns a GitHub annotation for each kept failure that needs attention.
pub fn annotations_of_kept(results: &[KeptResult]) -> impl Iterator<Item = String> {
    results.iter().filter_map(|result| {
        let level = match result.status {
            KeptStatus::Failed | KeptStatus::Unfit => "error",
            KeptStatus::NoLongerFails => "warning",
            KeptStatus::Passed | KeptStatus::Accepted => return None,
        };
        Some(format!("::{level} file={},title=kept failure::{}", property(&result.file), escaped(&result.text())))
    })
}

/// Returns an identifier of a cause that is stable between campaigns.
fn identity(record: &RunRecord) -> String {
    format!("{}: {}", subject(record), kind(record))
}

fn with_seed(failure: &Failure<'_>) -> String {
    format!("{} seed {}: {}", subject(failure.run), failure.run.seed, failure.line())
}

fn best_page(failure: &Failure<'_>) -> Option<String> {
    failure.reduced().and_then(page_of).or_else(|| page_of(failure.run))
}

/// Puts lines into a code block of Markdown.
fn fenced(lines: &str) -> String {
    // Names may hold backticks, which would end a shorter fence.
    let fence = "`".repeat(lines.split(|char| char != '`').map(str::len).max().unwrap_or(0).max(2) + 1);
    format!("{fence}text\n{lines}{fence}\n")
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

fn escaped(text: &str) -> String {
    text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A").replace("##[", "##\\[")
}

fn property(text: &str) -> String {
    escaped(text).replace(',', "%2C").replace(':', "%3A")
}

/// Example: `raft-kv/log kv`.
fn subject(record: &RunRecord) -> String {
    let RunRecord { system, mode, workload, .. } = record;
    if mode == ONLY_MODE { format!("{system} {workload}") } else { format!("{system}/{mode} {workload}") }
}

/// Returns the name of the anomaly that made a run fail.
fn kind(record: &RunRecord) -> &str {
    record.anomalies.iter().find(|anomaly| anomaly.claimed).map_or("undecided", |anomaly| &anomaly.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_stay_text_in_markdown_and_uris() {
        assert_eq!(in_markdown("a|b `c` <d>\n"), "a\\|b \\`c\\` \\<d\\>\u{240a}");
        assert_eq!(in_uri("suites/my suite#1 é.toml"), "suites/my%20suite%231%20%C3%A9.toml");
    }
}
