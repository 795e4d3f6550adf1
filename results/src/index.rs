//! The overview page of a campaign, `index.html`, which lies beside the directories of its runs.
//!
//! Failed runs and states that no run reached come first. The same records produce the same bytes.

mod modes;

use std::collections::BTreeMap;
use std::path::Path;

use askama::Template;
use shakedown_checkers::sorting::SharedSort;

use crate::bound;
use crate::page::policy;
use crate::page::text::{anomaly_words, clipped, counted, grouped, shortened, visible};
use crate::page::verdict::{failing, subject};
use crate::record::{RunRecord, VerdictWord};
use crate::tally::{Group, Reached, Tally, Totals};
use crate::terminal::{still_overloaded, what_failed};
use modes::ModeRow;

#[derive(Template)]
#[template(path = "index.html")]
struct Index {
    policy: String,
    style: &'static str,
    script: &'static str,
    headline: String,
    bound: Option<String>,
    class: &'static str,
    counts: Vec<Count>,
    failures: Vec<Failure>,
    modes: Vec<ModeRow>,
    runs: Vec<Run>,
    /// Example: `12 later runs`; runs that are counted, but not listed.
    unlisted: Option<String>,
    /// Example: `12 runs`; listed runs of earlier campaigns.
    earlier: Option<String>,
    reach: Vec<Reach>,
    never_reached: usize,
    saturation: Option<String>,
    version: &'static str,
    command: String,
    options: String,
}

/// The command that repeats a campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Again {
    /// The command as it was typed.
    pub command: String,
    /// The options that all runs share, to be appended to system, mode and workload: ` --nodes 3`.
    pub options: String,
}

struct Count {
    name: &'static str,
    value: String,
    class: &'static str,
}

/// Runs with the same kind of failure.
struct Failure {
    system: String,
    mode: String,
    defect: String,
    breaks: String,
    anomaly: String,
    runs: String,
    first: String,
    kept: bool,
    seed: u64,
    /// The shrunk run with the same failure, and the size of its plan.
    needs: Option<(String, String)>,
}

struct Run {
    class: &'static str,
    verdict: &'static str,
    run: String,
    kept: bool,
    subject: String,
    defect: String,
    seed: u64,
    /// The names that the terminal uses for the run and its anomaly, so that the filter finds them.
    names: String,
    findings: String,
    operations: [String; 3],
    faults: usize,
    simulated: String,
    is_earlier: bool,
    is_reduced: bool,
}

struct Reach {
    mark: String,
    runs: String,
    total: String,
    never: bool,
}

/// Renders `index.html`. The runs' reports are linked as `RUN/report.html`. Its table has the runs that a [`Tally`] lists.
pub fn render_index(runs: &[RunRecord], again: &Again) -> String {
    render_index_after(runs, &[], again)
}

/// Renders `index.html`, and lists the runs of earlier campaigns in the same directory at the end. They aren't counted.
pub fn render_index_after(runs: &[RunRecord], earlier: &[RunRecord], again: &Again) -> String {
    let (shrunk, whole): (Vec<RunRecord>, Vec<RunRecord>) = runs.iter().cloned().partition(|run| run.shrunk.is_some());
    render_tally(&whole.into_iter().collect(), &shrunk, earlier, again)
}

/// Like [`render_index_after`], for a campaign of any length. The `shrunk` runs are listed, but not counted.
pub fn render_tally(tally: &Tally, shrunk: &[RunRecord], earlier: &[RunRecord], again: &Again) -> String {
    let mut ordered: Vec<(&RunRecord, usize)> = tally.weighted().chain(shrunk.iter().map(|run| (run, 0))).collect();
    ordered.shared_sort_by(|(a, _), (b, _)| order(a).cmp(&order(b)));
    let mut earlier_ordered: Vec<&RunRecord> = earlier.iter().collect();
    earlier_ordered.shared_sort_by(|a, b| order(a).cmp(&order(b)));
    let earlier_rows = earlier_ordered.iter().map(|run| Run { is_earlier: true, ..row(run) });
    let (reach, modes) = (reach(tally), modes::rows(tally));
    let (failed, undecided) = (tally.with_verdict(VerdictWord::Invalid), tally.with_verdict(VerdictWord::Unknown));
    let unlisted = tally.totals().runs - tally.listed().len();
    // As on the terminal, a failure comes first.
    let overloaded =
        still_overloaded(tally.listed()).filter(|_| failed == 0).map(|names| names + ". ").unwrap_or_default();
    let index = Index {
        policy: policy::content_security_policy(policy::STYLE, policy::INDEX_SCRIPT),
        style: policy::STYLE,
        script: policy::INDEX_SCRIPT,
        headline: overloaded + &headline(tally.totals().runs, failed, undecided),
        bound: excluded(&modes),
        class: match (failed, undecided) {
            (0, 0) => "valid",
            (0, _) => "unknown",
            _ => "invalid",
        },
        counts: counts(tally.totals(), failed, undecided),
        failures: failures(&ordered),
        modes,
        runs: ordered.iter().map(|(run, _)| row(run)).chain(earlier_rows).collect(),
        unlisted: (unlisted > 0).then(|| counted(unlisted as u64, "later run")),
        earlier: (!earlier.is_empty())
            .then(|| counted(earlier.iter().filter(|run| run.shrunk.is_none()).count() as u64, "run")),
        saturation: tally.saturation().map(|saturation| saturation.sentence()),
        never_reached: reach.iter().filter(|row| row.never).count(),
        reach,
        version: env!("CARGO_PKG_VERSION"),
        command: visible(&again.command),
        options: visible(&again.options),
    };
    index.render().expect("writing to memory does not fail")
}

/// Describes the failures that the campaign excludes. A failure of one mode would not appear in the runs of another.
fn excluded(modes: &[ModeRow]) -> Option<String> {
    let least = modes.iter().map(|mode| mode.clean).min().filter(|runs| *runs > 0)?;
    let each = if modes.len() > 1 { " of a mode" } else { "" };
    Some(format!(
        "With 95 % confidence, a failure in {}{each} or more would have appeared here. Rarer failures are possible.",
        bound::rate(least)
    ))
}

fn order(run: &RunRecord) -> impl Ord + '_ {
    let worst_first = match run.verdict {
        VerdictWord::Invalid => 0,
        VerdictWord::Unknown => 1,
        VerdictWord::Valid => 2,
    };
    (worst_first, &run.system, &run.mode, &run.workload, &run.defect, run.seed, &run.run)
}

fn headline(runs: usize, failed: usize, undecided: usize) -> String {
    let of = counted(runs as u64, "run");
    match (runs, failed, undecided) {
        (0, ..) => "No runs".to_owned(),
        (_, 0, 0) => format!("{of}, and every claim held"),
        (_, 0, undecided) => format!("{of}, {} undecided", grouped(undecided as u64)),
        (_, failed, 0) => format!("{of}, {} failed", grouped(failed as u64)),
        (_, failed, undecided) => {
            format!("{of}, {} failed, {} undecided", grouped(failed as u64), grouped(undecided as u64))
        }
    }
}

fn counts(totals: Totals, failed: usize, undecided: usize) -> Vec<Count> {
    let Totals { runs, operations, faults, simulated_seconds: simulated } = totals;
    let held = runs - failed - undecided;
    let count = |name, value: usize, class| Count { name, value: grouped(value as u64), class };
    vec![
        count("failed", failed, if failed > 0 { "invalid" } else { "" }),
        count("undecided", undecided, if undecided > 0 { "unknown" } else { "" }),
        count("held", held, if held > 0 { "valid" } else { "" }),
        count("operations", operations, ""),
        count("faults", faults, ""),
        Count { name: "simulated seconds", value: grouped(simulated.round() as u64), class: "" },
    ]
}

fn failures(ordered: &[(&RunRecord, usize)]) -> Vec<Failure> {
    let mut alike: BTreeMap<(&str, &str, &str, &str, &str), Group<'_>> = BTreeMap::new();
    for &(run, runs) in ordered.iter().filter(|(run, _)| run.verdict == VerdictWord::Invalid && run.shrunk.is_none()) {
        let (breaks, anomaly) = failing(run).map_or(("", ""), |anomaly| (&anomaly.breaks, &anomaly.name));
        let defect = run.defect.as_deref().unwrap_or_default();
        alike.entry((&run.system, &run.mode, defect, breaks, anomaly)).or_default().0.push((run, runs));
    }
    let mut failures: Vec<(usize, Failure)> = alike
        .into_iter()
        .map(|((system, mode, defect, breaks, anomaly), group)| {
            let first = group.first();
            let failure = Failure {
                system: visible(system),
                mode: visible(mode),
                defect: visible(defect),
                breaks: visible(breaks),
                anomaly: anomaly_words(anomaly),
                runs: grouped(group.runs() as u64),
                first: folder(first),
                kept: first.directory.is_some(),
                seed: first.seed,
                needs: ordered.iter().find_map(|(run, _)| {
                    let shrunk =
                        run.shrunk.as_ref().filter(|shrunk| group.0.iter().any(|(run, _)| run.run == shrunk.from))?;
                    let [operations, faults] = [shrunk.operations[1], shrunk.faults[1]].map(|count| count as u64);
                    let size = format!("{}, {}", counted(operations, "operation"), counted(faults, "fault"));
                    Some((folder(run), size))
                }),
            };
            (group.runs(), failure)
        })
        .collect();
    failures.shared_sort_by_key(|(runs, _)| std::cmp::Reverse(*runs));
    failures.into_iter().map(|(_, failure)| failure).collect()
}

/// The name of a run's directory. It has a number if the run was written beside an earlier one.
fn folder(run: &RunRecord) -> String {
    let name = run.directory.as_deref().and_then(|directory| Path::new(directory).file_name()?.to_str());
    name.filter(|name| name.starts_with(&run.run)).unwrap_or(&run.run).to_owned()
}

fn row(run: &RunRecord) -> Run {
    let outcomes = run.operations;
    let allowed = run.anomalies.iter().filter(|anomaly| !anomaly.claimed).count();
    Run {
        class: run.verdict.as_str(),
        verdict: match run.verdict {
            VerdictWord::Invalid => "✗ invalid",
            VerdictWord::Unknown => "? unknown",
            VerdictWord::Valid => "✓ valid",
        },
        run: folder(run),
        kept: run.directory.is_some(),
        subject: format!("{}, {}", subject(run), clipped(&run.workload, 40)),
        defect: run.defect.as_deref().map(visible).unwrap_or_default(),
        seed: run.seed,
        names: visible(&names(run)),
        findings: match (failing(run), &run.undecided) {
            (Some(anomaly), _) => shortened(&anomaly.sentence, 240),
            (None, Some(reason)) => shortened(reason, 240),
            (None, None) if allowed > 0 => {
                format!("{} allowed by the mode", counted(allowed as u64, "anomaly").replace("anomalys", "anomalies"))
            }
            (None, None) => String::new(),
        },
        operations: [outcomes.ok, outcomes.fail, outcomes.info].map(|count| grouped(count as u64)),
        faults: run.faults,
        simulated: format!("{:.3}", run.simulated_seconds),
        is_earlier: false,
        is_reduced: run.shrunk.is_some(),
    }
}

/// Returns what the terminal prints about the run, so that the filter finds any part of it.
fn names(run: &RunRecord) -> String {
    let allowed = run.anomalies.iter().filter(|anomaly| !anomaly.claimed).map(|anomaly| anomaly_words(&anomaly.name));
    let allowed: String = allowed.map(|name| name + " ").collect();
    let subject = format!("{allowed}{}/{} seed {} shakedown replay {}", run.system, run.mode, run.seed, run.run);
    match failing(run) {
        Some(anomaly) => {
            let (what, name, breaks) = (what_failed(run), &anomaly.name, &anomaly.breaks);
            format!("FOUND FAIL {} with {what} {breaks}: is broken ({name}) {subject}", run.workload)
        }
        None => subject,
    }
}

/// Returns for each state the number of runs that reached it and the total count, rarest first.
fn reach(tally: &Tally) -> Vec<Reach> {
    // This one is no state of the system.
    let mut marks: Vec<(&str, Reached)> = tally.reach().into_iter().filter(|(mark, _)| *mark != "defect-bit").collect();
    marks.shared_sort_by_key(|(_, reached)| reached.runs);
    let row = |(mark, Reached { runs, times })| Reach {
        mark: visible(mark),
        runs: grouped(runs),
        total: grouped(times),
        never: times == 0,
    };
    marks.into_iter().map(row).collect()
}
