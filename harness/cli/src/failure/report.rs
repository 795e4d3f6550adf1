//! `shakedown report`: writes the page of a run again, or exports it for other tools.

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use shakedown_checkers::parallel;
use shakedown_results::export::{Drawing, Reports};
use shakedown_results::store::directory;
use shakedown_results::store::journal::{JOURNAL, Journal, SUMMARY};
use shakedown_results::{Place, VerdictWord, export, plural};

use crate::failure::turning::turning_point;

use super::latest;
use super::replay::{Found, find};
use crate::failure::stored::{found, stored_reduction};
use crate::options::suite::path_in_repository;
use crate::output::{CliError, Status, print, print_line, program, warn};

#[derive(Args)]
pub(crate) struct ReportArguments {
    /// `latest`, directories of runs, or their names under --out; for `sarif` and `gitlab`, directories of campaigns
    #[arg(required = true, value_name = "RUN")]
    runs: Vec<PathBuf>,
    /// The output format
    #[arg(long = "as", value_enum, default_value_t = Form::Page)]
    form: Form,
    /// Print what the nodes did for one operation, and when: the index of its invocation in history.jsonl
    #[arg(long, value_name = "INDEX", conflicts_with_all = ["form", "turning_point"])]
    operation: Option<u64>,
    /// First rerun the plan with other message timings, a few hundred times, and show when the failure became
    /// unavoidable
    #[arg(long)]
    turning_point: bool,
    /// Directory of the runs
    #[arg(long, default_value = "results/runs", value_name = "DIR")]
    out: PathBuf,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Form {
    /// The HTML report of the run
    Page,
    /// A trace for ui.perfetto.dev: roles, operations, faults and all events of the nodes
    Perfetto,
    /// Events and messages with vector clocks, for ShiViz: the 400 events before the failure
    Shiviz,
    /// A store in the layout of Jepsen: history.edn, history.txt, results.edn
    Jepsen,
    /// OpenTelemetry spans as OTLP JSON, for Jaeger, Tempo or a collector: a trace for each operation
    Otlp,
    /// Throughput, errors, latency and saturation of each node over time, as OpenMetrics text for Prometheus
    #[value(name = "openmetrics")]
    OpenMetrics,
    /// The same metrics at the end of the run, in the text format of Prometheus: for a Pushgateway or a textfile
    /// collector
    Prometheus,
    /// The failing and undecided runs of a campaign for code scanning, located at their lines of the suite file, or
    /// else at their plans or in runs.jsonl
    Sarif,
    /// The same as a GitLab code quality report
    Gitlab,
}

const EXPECTED_CAMPAIGN: &str = "expected the directory that `run` or `merge` wrote to; --keep none writes nothing";

pub(crate) fn report(arguments: &ReportArguments) -> Result<Status, CliError> {
    for typed in &arguments.runs {
        let run = &match arguments.form {
            Form::Sarif | Form::Gitlab => {
                let last = latest::run(typed, &arguments.out)?;
                if last.starts_with(&arguments.out) { latest::campaign(typed, &arguments.out).to_owned() } else { last }
            }
            _ => latest::run(typed, &arguments.out)?,
        };
        let named = arguments.out.join(run);
        let folder = if run.is_dir() { run } else { &named };
        if !folder.is_dir() {
            let (run, out) = (run.display(), arguments.out.display());
            return Err(CliError(match arguments.form {
                Form::Sarif | Form::Gitlab => format!("there is no campaign {run}: {EXPECTED_CAMPAIGN}"),
                _ => format!("there is no run {run}: expected its directory, or its name under {out}"),
            }));
        }
        if let Some(index) = arguments.operation {
            print(export::trace_of(folder, index)?);
            continue;
        }
        let drawing = match arguments.form {
            Form::Page => Drawing::Page,
            Form::Perfetto => Drawing::Perfetto,
            Form::Shiviz => Drawing::Shiviz,
            Form::Jepsen => Drawing::Jepsen,
            Form::Otlp => Drawing::Otlp,
            Form::OpenMetrics => Drawing::OpenMetrics,
            Form::Prometheus => {
                print_line(export::draw_final_metrics(folder)?.display());
                continue;
            }
            Form::Sarif | Form::Gitlab => {
                print_line(export_failures(folder, arguments.form)?.display());
                continue;
            }
        };
        if arguments.turning_point {
            look_for_turning_point(folder)?;
        }
        print_line(export::draw(folder, drawing)?.display());
    }
    Ok(Status::Held)
}

/// Exports the failures of a campaign for platforms that show them next to a line of code.
fn export_failures(folder: &Path, form: Form) -> Result<PathBuf, CliError> {
    let Some(journal) = Journal::read(folder)? else {
        return Err(CliError(format!("{} is not a campaign: {EXPECTED_CAMPAIGN}", folder.display())));
    };
    warn_of_gaps(&journal);
    let mut runs = found(journal.runs, &journal.campaign, folder);

    // Both formats need a file. Without a suite, that is the run's plan, or its line after the journal's header.
    for (run, line) in runs.iter_mut().zip(2..) {
        if run.place.is_none() && run.verdict != VerdictWord::Valid {
            let plan = run.directory.as_ref().map(|directory| (Path::new(directory).join("plan.json"), 1));
            let (file, line) = plan.unwrap_or_else(|| (folder.join(JOURNAL), line));
            run.place = Some(Place { file: path_in_repository(&file), line });
        }
    }

    let reduced: Vec<_> = runs.iter().filter_map(stored_reduction).collect();
    let reports = Reports::new(&reduced, program());
    let (name, text) = match form {
        Form::Gitlab => ("gl-code-quality-report.json", reports.code_quality(&runs)),
        _ => ("shakedown.sarif", reports.sarif(&runs)),
    };
    Ok(directory::write_beside(folder, name, &text)?)
}

/// A campaign can fail without a failing run in its journal, so an empty or partial report is explained.
fn warn_of_gaps(journal: &Journal) {
    let (folder, runs) = (journal.folder.display(), plural(journal.runs.len(), "run"));
    // A killed campaign has no summary.
    let summary = fs::read(journal.folder.join(SUMMARY)).ok();
    let summary = summary.and_then(|bytes| serde_json::from_slice::<serde_json::Value>(&bytes).ok());
    if summary.is_none_or(|summary| summary["interrupted"] == true) {
        warn(format_args!("warning: {folder} has no {SUMMARY} of a finished campaign: the report covers {runs}"));
    }
    if journal.runs.iter().all(|run| run.verdict == VerdictWord::Valid) {
        warn(format_args!(
            "note: the report is empty: {folder} has {runs}, none failing or undecided. It does not cover \
             --require-reach, or a later campaign with --keep none"
        ));
    }
}

/// Reruns the plan with other message timings, and stores the turning point with the run.
fn look_for_turning_point(folder: &Path) -> Result<(), CliError> {
    let Found { file, plan, pairing } = find(folder, folder, &shakedown_processes::Programs::default())?;
    crate::options::real::refuse(&*pairing, "--turning-point")?;
    if pairing.is_real() {
        return Err("--turning-point needs hundreds of runs, which would take too long for simulated programs".into());
    }

    let failing = pairing.run(plan).map_err(|error| CliError(format!("{}: {error}", file.display())))?;
    let threads = parallel::cores();
    let Some(turning) = turning_point(&*pairing, &failing, threads) else {
        return Err(CliError(format!("{}: the run has no failure with a known time", failing.record.run)));
    };
    let mut record = directory::read_record(folder)?;
    record.turning_point = Some(turning);
    if let Some(old) = directory::release_record(folder)? {
        warn(format_args!("note: the results that an earlier release wrote are now {}", old.display()));
    }
    Ok(directory::amend(folder, &record)?)
}
