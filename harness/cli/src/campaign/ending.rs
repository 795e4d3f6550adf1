//! The end of a campaign: writes the index page and the summary files, and prints the last lines. It serves `run` and
//! `merge`.

use std::collections::{BTreeMap, HashSet};
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use serde::Serialize;
use shakedown_engine::campaign::{cause, harm};
use shakedown_results::export::Reports;
use shakedown_results::page::index::{self, Again, Gaps, Guarantees};
use shakedown_results::record::evidence::Evidence;
use shakedown_results::record::kept::{self, KeptResult};
use shakedown_results::record::replay::ReplayCommand;
use shakedown_results::record::saturation::Saturation;
use shakedown_results::store::journal::{EARLIER_SUMMARY, INDEX, JUNIT, SUMMARY};
use shakedown_results::store::owned::Folder;
use shakedown_results::store::{directory, journal};
use shakedown_results::terminal::{self, Overview};
use shakedown_results::{RunRecord, Tally, VerdictWord, export, plural, visible};

use super::against::EarlierCampaign;
use crate::options::real;
use crate::output::{CliError, Status, print, print_command, print_line, program, warn, warn_if_unlinked};

pub(crate) struct Ending<'a> {
    pub runs: &'a Tally,
    pub guarantees: &'a Guarantees,
    /// Shrunk versions of failing runs.
    pub smaller: &'a [RunRecord],
    /// Number of planned runs.
    pub planned: usize,
    /// True if the user stopped the campaign.
    pub interrupted: bool,
    pub took: Duration,
    /// The directory of the kept runs, if any.
    pub out: Option<&'a Path>,
    pub again: Again,
    /// States that at least one run must have reached.
    pub marks: &'a [String],
    pub against: Option<&'a EarlierCampaign>,
    /// Print a table of all modes instead of a short overview.
    pub verbose: bool,
    /// Descriptions of failing runs whose files were not kept, by run name.
    pub findings: &'a BTreeMap<String, String>,
    /// The faults under which the mode claims nothing, as a sentence.
    pub exclusions: Option<String>,
    /// Advice that is printed if all claims held.
    pub advice: Option<String>,
}

impl Ending<'_> {
    /// Writes the files and prints the summary.
    pub(crate) fn report(&self, json: bool) -> Result<Status, CliError> {
        let summary = Summary::new(self);
        let since = self.against.map(|earlier| earlier.differences(self.runs, &summary.causes));
        let is_unreached = |mark: &&String| summary.reach.get(mark.as_str()).is_none_or(|times| *times == 0);
        let unreached = self.marks.iter().filter(is_unreached).cloned().collect();
        let gaps = Gaps { interrupted: self.interrupted.then_some(self.planned), unreached };
        let smaller: Vec<RunRecord> = self.smaller.iter().map(with_short_replay).collect();
        let reports = Reports::new(&smaller, program()).with_findings(self.findings);
        let unwritten = self.out.and_then(|out| self.write(out, &summary, &reports, &gaps).err());
        report_to_ci(self.runs, &reports, since.as_deref(), json)?;
        let mut status = summary.status();
        if status == Status::Held && !gaps.unreached.is_empty() {
            status = Status::Undecided;
        }
        let aborted = self.runs.listed().iter().find_map(RunRecord::abort_reason);
        if json {
            print(serde_json::to_string(&summary)?);
        } else if aborted.is_none() || status == Status::Broken {
            let out = self.out.filter(|_| unwritten.is_none());
            let since = since.as_deref().zip(self.against.map(|earlier| earlier.path.as_path()));
            match self.verbose {
                true => summary.print(self.runs, since, self.exclusions.as_deref(), out),
                false => self.print(&summary, status, &reports, since, out),
            }
        }
        for mark in gaps.unreached.iter().take_while(|_| aborted.is_none()) {
            warn(format_args!(
                "error: no run reached the coverage point `{mark}`, which --require-reach or a rule demands"
            ));
        }
        if let Some(CliError(error)) = unwritten {
            warn(format_args!("error: {error}"));
            status = if status == Status::Held { Status::Bad } else { status };
        }
        let Some(reason) = aborted else { return Ok(status) };

        let of_error = real::print_error(reason);
        let mut runs = self.runs.listed().iter().filter(|run| run.abort_reason().is_some());
        runs.find_map(real::logs).into_iter().for_each(warn);
        // An error must not hide a failure.
        Ok(if status == Status::Broken { status } else { of_error })
    }

    /// Prints the first failure, and a short summary of the results.
    fn print(
        &self,
        summary: &Summary<'_>,
        status: Status,
        reports: &Reports<'_>,
        since: Option<(&[String], &Path)>,
        out: Option<&Path>,
    ) {
        let mut failures = self.failures();
        let finding = self.take_findings(&mut failures, reports);
        let finding =
            finding.or_else(|| self.runs.kept().iter().find(|kept| kept.finding.is_some()).map(KeptResult::text));

        let mut notes = kept::lines(self.runs.kept());
        if let Some((differences, earlier)) = since {
            let earlier = earlier.display();
            notes.push(match differences {
                [] => format!("No changes since {earlier}"),
                _ => format!("Since {earlier}:"),
            });
            notes.extend(differences.iter().take(CHANGES).map(|line| format!("  {line}")));
            let more = differences.len().saturating_sub(CHANGES);
            if more > 0 {
                notes.push(format!("  {more} more with --verbose"));
            }
        }

        notes.extend(real::notes(self.runs));
        notes.extend(self.runs.unexercised_note());
        notes.extend(summary.interruption(out.is_some()));
        if summary.status() == Status::Held {
            notes.extend(self.exclusions.iter().chain(&self.advice).cloned());
        }
        notes.extend(out.map(|out| format!("Report  {}", out.join(INDEX).display())));

        let with_shortest_replay =
            |run: &RunRecord| RunRecord { replay: ReplayCommand::shortest(run).line(program()), ..run.clone() };
        let failures: Vec<RunRecord> = failures.iter().map(with_shortest_replay).collect();
        let failures: Vec<&RunRecord> = failures.iter().collect();
        let overview = Overview { runs: self.runs, failures: &failures, finding: finding.as_deref(), notes: &notes };
        let has_passed = status == Status::Held && self.runs.listed().iter().all(|run| run.defect.is_none());
        print(if has_passed { overview.passed() } else { overview.text() });
    }

    /// Describes the first failure, and those whose files were not kept. It takes the latter out of `failures`.
    fn take_findings(&self, failures: &mut Vec<RunRecord>, reports: &Reports<'_>) -> Option<String> {
        let first = failures.first()?.clone();
        let unkept = failures.extract_if(1.., |run| self.findings.contains_key(&run.run));

        let described = std::iter::once(first).chain(unkept);
        let findings = Vec::from_iter(described.map(|run| reports.finding(&with_short_replay(&run))));
        Some(findings.join("\n\n"))
    }

    /// Returns a run for each cause of failure, the shrunk one if there is one. Undecided runs come last.
    fn failures(&self) -> Vec<RunRecord> {
        let mut causes = Vec::new();
        let mut failures = Vec::new();
        for run in self.with_effect(VerdictWord::Invalid).chain(self.with_effect(VerdictWord::Unknown)) {
            let cause = cause(run);
            if causes.contains(&cause) || harm::is_superseded(run, self.runs.listed()) {
                continue;
            }

            failures.push(self.reduction(&cause, run.effect()).unwrap_or(run).clone());
            causes.push(cause);
        }
        failures
    }

    fn with_effect(&self, effect: VerdictWord) -> impl Iterator<Item = &RunRecord> {
        self.runs.listed().iter().filter(move |run| run.effect() == effect)
    }

    /// A shrunk run with this cause. After `merge`, its original need not be the first run of the cause.
    fn reduction(&self, wanted_cause: &str, effect: VerdictWord) -> Option<&RunRecord> {
        self.with_effect(effect).find_map(|run| {
            let reduced =
                self.smaller.iter().find(|one| one.shrunk.as_ref().is_some_and(|shrunk| shrunk.from == run.run))?;
            (cause(run) == wanted_cause).then_some(reduced)
        })
    }

    fn write(&self, out: &Path, summary: &Summary<'_>, reports: &Reports<'_>, gaps: &Gaps) -> Result<(), CliError> {
        let names: HashSet<&str> = self.runs.listed().iter().chain(self.smaller).map(|run| run.run.as_str()).collect();
        let mut earlier = journal::earlier(out, |run| names.contains(run));
        earlier.retain(|run| !self.runs.may_be_unlisted(run));
        let page = index::render_campaign(self.runs, self.smaller, &earlier, &self.again, gaps, self.guarantees);
        directory::write_file(out, INDEX, &page)?;
        directory::write_file(out, SUMMARY, &serde_json::to_string(summary)?)?;
        directory::write_file(out, JUNIT, &reports.junit(self.runs))?;
        link_to_index(out, self.runs.listed().iter().chain(self.smaller));
        super::guarantees::link_examples(self.guarantees, &out.join(INDEX));
        Ok(Folder::lock(out)?.remove(EARLIER_SUMMARY)?)
    }
}

/// Links the pages of the kept runs to the page of the campaign in `out`, if there is one.
pub(crate) fn link_to_index<'a>(out: &Path, runs: impl Iterator<Item = &'a RunRecord>) {
    // The user may have removed a directory since its run.
    let mut folders = runs.filter_map(|run| run.directory.as_deref().map(Path::new)).filter(|folder| folder.is_dir());
    warn_if_unlinked(folders.try_for_each(|folder| directory::link_campaign(folder, &out.join(INDEX))));
}

/// Number of changes since an earlier campaign that are printed without `--verbose`.
const CHANGES: usize = 4;

#[derive(Serialize)]
struct Summary<'a> {
    schema: &'static str,
    planned: usize,
    runs: usize,
    valid: usize,
    invalid: usize,
    /// The invalid runs that have only accepted failures.
    accepted: usize,
    undecided: usize,
    interrupted: bool,
    operations: usize,
    simulated_seconds: f64,
    seconds: f64,
    reach: BTreeMap<&'a str, u64>,
    causes: BTreeMap<String, usize>,
    saturation: Option<Saturation>,
    /// System, mode and claim.
    unexercised: Vec<[&'a str; 3]>,
    /// The reasons why too little was tested, and those to distrust the tests.
    shortfalls: Vec<String>,
    weaknesses: Vec<String>,
    #[serde(rename = "worth")]
    evidence: Option<&'a Evidence>,
    kept: &'a [KeptResult],
}

impl<'a> Summary<'a> {
    fn new(ending: &Ending<'a>) -> Summary<'a> {
        let (tally, totals) = (ending.runs, ending.runs.totals());
        let mut causes: BTreeMap<String, usize> = BTreeMap::new();
        for (record, runs) in tally.weighted().filter(|(record, _)| record.verdict == VerdictWord::Invalid) {
            *causes.entry(cause(record)).or_default() += runs;
        }
        Summary {
            schema: "shakedown/summary/1",
            planned: ending.planned,
            runs: totals.runs,
            valid: tally.with_verdict(VerdictWord::Valid),
            invalid: tally.with_verdict(VerdictWord::Invalid),
            accepted: tally.count(|run| run.marks.is_accepted),
            undecided: tally.with_verdict(VerdictWord::Unknown),
            interrupted: ending.interrupted,
            operations: totals.operations,
            simulated_seconds: totals.simulated_seconds,
            seconds: ending.took.as_secs_f64(),
            reach: tally.reach().into_iter().map(|(mark, reached)| (mark, reached.times)).collect(),
            causes,
            saturation: tally.saturation(),
            unexercised: tally.unexercised().collect(),
            shortfalls: tally.shortfalls(),
            weaknesses: tally.weaknesses(),
            evidence: tally.evidence(),
            kept: tally.kept(),
        }
    }

    fn status(&self) -> Status {
        let of_runs = match (self.invalid - self.accepted, self.undecided) {
            (0, 0) if !self.interrupted && self.runs > 0 && self.shortfalls.is_empty() => VerdictWord::Valid,
            (0, _) => VerdictWord::Unknown,
            _ => VerdictWord::Invalid,
        };
        Status::new(self.kept.iter().map(KeptResult::verdict).fold(of_runs, VerdictWord::max))
    }

    fn interruption(&self, is_saved: bool) -> Option<String> {
        let rest = if is_saved { "; finished runs are saved, and --resume continues with the rest" } else { "" };
        let planned = plural(self.planned, "run");
        self.interrupted.then(|| format!("interrupted after {} of {planned}{rest}", self.runs))
    }

    /// Prints the table of all runs, the notes on the campaign, and a line of totals.
    fn print(&self, runs: &Tally, since: Option<(&[String], &Path)>, exclusions: Option<&str>, out: Option<&Path>) {
        self.kept.iter().map(KeptResult::text).for_each(print);
        print(terminal::table(runs));
        print("");
        self.evidence.into_iter().flat_map(Evidence::lines).for_each(print);

        let reached: Vec<String> = self.reach.iter().map(|(mark, times)| format!("{mark} {times}")).collect();
        if !reached.is_empty() {
            print(terminal::listed("reached ", 9, &reached.join(", ")));
        }

        if let Some((differences, earlier)) = since {
            let earlier = visible(&earlier.display().to_string());
            match differences {
                [] => print(format_args!("no changes since {earlier}")),
                differences => print(format_args!("since {earlier}:\n  {}", differences.join("\n  "))),
            }
        }

        runs.unexercised_note().as_deref().into_iter().chain(exclusions).for_each(|note| print(visible(note)));
        self.shortfalls.iter().for_each(|sentence| print(format_args!("too little was tested: {sentence}")));
        self.weaknesses.iter().for_each(print);
        real::notes(runs).into_iter().for_each(print_line);
        if let Some(interruption) = self.interruption(out.is_some()) {
            print(interruption);
        }

        let rate = self.runs as f64 / self.seconds.max(0.001);
        let report = out.map(|out| format!("; {}", out.join(INDEX).display())).unwrap_or_default();
        print_line(format_args!(
            "{}, {} failing ({}), {} undecided, {:.1} s, {rate:.1} runs/s{report}",
            plural(self.runs, "run"),
            self.invalid,
            plural(self.causes.len(), "cause"),
            self.undecided,
            self.seconds,
        ));
    }
}

/// On GitHub Actions, adds the failures to the job summary and to the annotations.
fn report_to_ci(runs: &Tally, reports: &Reports<'_>, since: Option<&[String]>, json: bool) -> Result<(), CliError> {
    if let Some(file) = std::env::var_os("GITHUB_STEP_SUMMARY") {
        let place = Path::new(&file).display().to_string();
        let changes: Vec<String> =
            since.into_iter().flatten().map(|line| format!("- {}\n", export::in_markdown(line))).collect();
        let text = reports.markdown(runs) + "\n" + &changes.concat();
        let opened = std::fs::OpenOptions::new().create(true).append(true).open(&file);
        let written = opened.and_then(|mut file| file.write_all(text.as_bytes()));
        written.map_err(|error| CliError(format!("{place}: {error}")))?;
    }
    if std::env::var_os("GITHUB_ACTIONS").is_some() && !json {
        export::annotations_of_kept(runs.kept()).for_each(print_command);
        export::annotations_of_evidence(runs).for_each(print_command);
        reports.annotations(runs.listed()).into_iter().for_each(print_command);
    }
    Ok(())
}

fn with_short_replay(run: &RunRecord) -> RunRecord {
    RunRecord { replay: ReplayCommand::shortest(run).to_string(), ..run.clone() }
}

/// The arguments of a run that fails, for new users.
pub(crate) const A_FAILURE: &str = "run --defect read-without-quorum";

pub(crate) fn next_steps() -> String {
    let program = program();
    format!(
        "
Next    see a failure   {program} {A_FAILURE}
        compare modes   {program} compare raft-kv
        test your own   {program} init (Rust), or {program} new"
    )
}
