//! The overview page of a campaign, `index.html`, which lies beside the directories of its runs.
//!
//! It opens with the verdict, the failures, the guarantees of the main systems and a row for each system; the rest unfolds.
//! The same records produce the same bytes.

mod causes;
mod headline;
mod systems;

use askama::Template;
use shakedown_checkers::sorting::SharedSort;

use crate::comparison::{Matrices, ModeRecord};
use crate::explain::verdict::{failing, subject};
pub use crate::page::failures::folder_of;
use crate::page::policy;
use crate::record::kept::KeptResult;
use crate::record::tally::{Reached, Tally, Totals};
use crate::record::{RunRecord, VerdictWord};
use crate::terminal::what_failed;
use crate::text::{anomaly_words, clipped, counted, grouped, shortened, visible};
use causes::CauseRow;
pub use headline::Gaps;
use headline::Headline;
use systems::SystemRow;

/// A longer table of runs is folded.
const UNFOLDED_RUNS: usize = 20;

#[derive(Template)]
#[template(path = "index.html", whitespace = "minimize")]
struct Index<'a> {
    policy: String,
    style: &'static str,
    script: &'static str,
    headline: Headline,
    /// The amount of testing: a name and a number.
    counts: Vec<(&'static str, String)>,
    causes: Vec<CauseRow>,
    /// The text of each kept failure that failed.
    kept: Vec<String>,
    matrices: Matrices<'a>,
    systems: Vec<SystemRow>,
    runs: Vec<Run>,
    are_runs_unfolded: bool,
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

/// The rows of the matrix of guarantees.
#[derive(Default)]
pub struct Guarantees {
    pub modes: Vec<ModeRecord>,
    /// True if the examples of allowed anomalies have their pages.
    pub has_examples: bool,
}

struct Run {
    class: &'static str,
    verdict: &'static str,
    /// The directory, if the run was kept.
    folder: Option<String>,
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
///
/// The `shrunk` runs are listed, but not counted. The `earlier` ones are those of other campaigns in the directory.
pub fn render_campaign(
    tally: &Tally,
    shrunk: &[RunRecord],
    earlier: &[RunRecord],
    again: &Again,
    gaps: &Gaps,
    guarantees: &Guarantees,
) -> String {
    page(Headline::new(tally, gaps, None), tally, shrunk, earlier, again, guarantees)
}

/// The page of the shards that could be merged. `missing` says which one could not.
pub fn render_incomplete(
    tally: &Tally,
    shrunk: &[RunRecord],
    again: &Again,
    missing: &str,
    guarantees: &Guarantees,
) -> String {
    page(Headline::new(tally, &Gaps::default(), Some(missing)), tally, shrunk, &[], again, guarantees)
}

fn page(
    headline: Headline,
    tally: &Tally,
    shrunk: &[RunRecord],
    earlier: &[RunRecord],
    again: &Again,
    guarantees: &Guarantees,
) -> String {
    let mut runs = rows(tally.listed().iter().chain(shrunk).collect());
    runs.extend(rows(earlier.iter().collect()).into_iter().map(|run| Run { is_earlier: true, ..run }));
    let (reach, systems) = (reach(tally), systems::rows(tally));
    let unlisted = tally.totals().runs - tally.listed().len();
    let index = Index {
        policy: policy::content_security_policy(policy::STYLE, policy::INDEX_SCRIPT),
        style: policy::STYLE,
        script: policy::INDEX_SCRIPT,
        headline,
        counts: counts(tally.tested(None), &systems),
        causes: causes::rows(tally, shrunk),
        kept: tally.kept().iter().filter(|kept| kept.finding.is_some()).map(KeptResult::text).collect(),
        matrices: Matrices::new(&Vec::from_iter(&guarantees.modes), guarantees.has_examples),
        systems,
        are_runs_unfolded: runs.len() <= UNFOLDED_RUNS,
        runs,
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

fn rows(mut runs: Vec<&RunRecord>) -> Vec<Run> {
    runs.shared_sort_by(|a, b| order(a).cmp(&order(b)));
    runs.into_iter().map(row).collect()
}

fn order(run: &RunRecord) -> impl Ord + '_ {
    let worst_first = match run.verdict {
        VerdictWord::Invalid => 0,
        VerdictWord::Unknown => 1,
        VerdictWord::Valid => 2,
    };
    (worst_first, &run.system, &run.mode, &run.workload, &run.defect, run.seed, &run.run)
}

fn counts(totals: Totals, systems: &[SystemRow]) -> Vec<(&'static str, String)> {
    let counts = [
        ("system", "systems", systems.len()),
        ("mode", "modes", systems.iter().map(|system| system.modes.len()).sum()),
        ("run", "runs", totals.runs),
        ("operation", "operations", totals.operations),
        ("fault", "faults", totals.faults),
        ("second of runs", "seconds of runs", totals.simulated_seconds.round() as usize),
    ];
    counts.map(|(one, many, count)| (if count == 1 { one } else { many }, grouped(count as u64))).into()
}

fn row(run: &RunRecord) -> Run {
    let outcomes = run.operations;
    let allowed = run.anomalies.iter().filter(|anomaly| !anomaly.claimed).count();
    Run {
        class: run.verdict.as_str(),
        verdict: match run.verdict {
            VerdictWord::Invalid if run.marks.is_accepted => "✗ accepted",
            VerdictWord::Invalid => "✗ failed",
            VerdictWord::Unknown => "? undecided",
            VerdictWord::Valid => "✓ passed",
        },
        folder: folder_of(run).map(str::to_owned),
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
            format!("FAILED {} with {what} {breaks}: is broken ({name}) {subject}", run.workload)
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
