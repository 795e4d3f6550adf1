//! The report of a run, `report.html`: a single file that works offline.
//!
//! ```text
//!   RunRecord ──► analysis    facts that several sections need: the failure, its cause, the roles of the nodes
//!             ──► headline    the verdict, and the cause of a failure
//!             ──► first_screen  the moments of a failure, and their picture
//!             ──► nearest     the nearest run that passes, and where it differs
//!             ──► next_steps  what to read, run and search for after a failure
//!   anomalies ──► witness ──► proof       the operations that prove the anomaly, and the faults at the time
//!             ──►         ──► picture     the same as plain SVG
//!             ──► drawn               further anomalies, each with a picture
//!             ──► cycle ────►             ordering constraints: arrows, each with a sentence
//!   history   ──► evidence    the activity that makes a pass meaningful
//!                 timeline    the columns that the script draws
//!   trace     ──► roles, log
//!                 events      the events that led to the failure, in plain words
//!   history   ──► performance, keys
//!                 states      the value of each key after each operation
//!   plan      ──► plan
//!   forks     ──► turning     the time at which the failure became unavoidable
//!   RunRecord ──► aside       replay command, facts, claims, remaining guarantees and other anomalies
//! ```
//!
//! `nearest`, `witness`, `cycle`, `roles` and `events` are in [`crate::explain`], since the terminal uses them too.
//!
//! The script arranges the sections as linked panes; without it, they follow each other.
//! Whatever doesn't fit on the page is mentioned
//! together with the file that contains it. The same run produces the same bytes, so the page contains neither
//! wall-clock times nor paths of the machine.

mod analysis;
mod aside;
#[cfg(feature = "exports")]
pub(crate) mod bound;
mod circumstances;
mod drawn;
mod evidence;
#[cfg(feature = "exports")]
pub(crate) mod failures;
mod first_screen;
mod headline;
#[cfg(feature = "exports")]
pub mod index;
mod keys;
mod lanes;
pub(crate) mod links;
mod log;
mod next_steps;
mod performance;
mod picture;
mod plan;
pub(crate) mod policy;
mod proof;
pub(crate) mod sentences;
mod states;
mod timeline;
pub(crate) mod totals;
mod turning;

use askama::Template;
use shakedown_checkers::History;
use shakedown_checkers::check::Question;

use crate::explain::diagram::{Diagram, steps};
use crate::explain::explanation::Explanation;
use crate::explain::long_values::with_readable_sentences;
use crate::explain::nearest::Nearest;
use crate::record::trace::{MessageLine, TraceLine};
use crate::record::{RunRecord, VerdictWord};
use crate::text::visible;
use analysis::Analysis;
use aside::Aside;
use drawn::Drawn;
use evidence::EvidenceView;
use first_screen::FirstScreen;
use headline::Headline;
use keys::KeyRow;
use log::LogSection;
use next_steps::NextSteps;
use performance::PaceRow;
use plan::PlanSection;
use proof::AnomalyProof;
use timeline::TimelineSection;
use turning::Turning;

/// The input of a report.
#[derive(Clone, Copy, Debug)]
pub struct RunPage<'a> {
    /// The results of the run.
    pub record: &'a RunRecord,
    /// The operations of its clients.
    pub history: &'a History,
    /// The events of its nodes, in order of time.
    pub trace: &'a [TraceLine],
    /// The messages on the network, in the order in which they were sent.
    pub messages: &'a [MessageLine],
    /// The plan.
    pub plan: &'a serde_json::Value,
}

/// The name of the anomaly that clients got no answers after all faults had ended.
const NO_RECOVERY: &str = "no-recovery";

#[derive(Template)]
#[template(path = "report.html", whitespace = "minimize")]
struct Report {
    policy: String,
    style: &'static str,
    script: &'static str,
    version: String,
    run: String,
    /// False for a checked history file, which has no plan, faults or trace.
    is_run: bool,
    is_real: bool,
    is_log: bool,
    /// Says what a replay does.
    replay_note: &'static str,
    /// The script adds the selected step to this command.
    stop: Option<String>,
    explanation: Headline,
    first_screen: Option<FirstScreen>,
    /// The messages that led to the failure, as HTML.
    diagram: Option<String>,
    nearest: Option<Nearest>,
    /// Measurements of a real run, each with its name.
    figures: Vec<[String; 2]>,
    /// How a checked file was understood.
    reading: Vec<String>,
    proof: AnomalyProof,
    evidence: Option<EvidenceView>,
    next: Option<NextSteps>,
    aside: Aside,
    drawn: Vec<Drawn>,
    drawn_left_out: usize,
    timeline: TimelineSection,
    /// Compressed for the script.
    steps: Option<String>,
    turning: Option<Turning>,
    has_latency: bool,
    paces: Vec<PaceRow>,
    keys: Vec<KeyRow>,
    keys_left_out: usize,
    plan: PlanSection,
    log: LogSection,
}

/// Renders `report.html`. The same input produces the same bytes.
pub fn render(page: &RunPage<'_>, explanation: Option<&Explanation>) -> String {
    html(&report(page, explanation, Source::History(None)))
}

/// The origin of the operations of a page.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Source<'a> {
    /// With the question whose model and initial value the page uses.
    History(Option<&'a Question>),
    /// A log of events, which has neither latencies nor a model.
    Log,
}

impl Source<'_> {
    fn is_log(self) -> bool {
        matches!(self, Source::Log)
    }
}

/// Like [`render_checked`], for any kind of file.
pub fn render_answered(page: &RunPage<'_>, source: Source<'_>, reading: &[String], has_skipped: bool) -> String {
    let mut report = report(page, None, source);
    report.reading = reading.iter().map(|line| visible(line)).collect();
    if has_skipped {
        report.explanation.line += ", except for what was not understood (--skip-unreadable)";
        if page.record.verdict == VerdictWord::Valid {
            report.explanation.class = VerdictWord::Unknown.as_str();
        }
    }
    html(&report)
}

fn html(report: &Report) -> String {
    report.render().expect("writing to memory does not fail")
}

/// Returns a copy of a history without real times, with its events spaced a millisecond apart.
fn spaced(&RunPage { history, record, trace, .. }: &RunPage<'_>) -> Option<History> {
    let has_only_ticks = history.has_ticks() && trace.is_empty() && record.applied_faults.is_empty();
    let is_timed = !has_only_ticks && history.operations().any(|operation| operation.invoked_at().is_some());
    (!is_timed && !history.is_empty()).then(|| history.clone().with_times(|position| u64::from(position) * 1_000_000))
}

fn report(page: &RunPage<'_>, explanation: Option<&Explanation>, source: Source<'_>) -> Report {
    let spaced = spaced(page);
    let is_untimed = spaced.is_some();
    let record = with_readable_sentences(page.record, page.history);
    let page = RunPage { record: &record, history: spaced.as_ref().unwrap_or(page.history), ..*page };
    let RunPage { record, history, trace, .. } = page;

    let diagram = explanation.and_then(|explanation| explanation.diagram.as_ref());
    let figures = explanation.iter().flat_map(|explanation| &explanation.figures);
    let figures = figures.map(|(name, value)| [visible(name), visible(value)]).collect();

    // A run without a failure has no cause.
    let explanation = explanation.filter(|explanation| !explanation.cause.title.is_empty());
    let derived = if explanation.is_none() { Explanation::for_run(record, history, trace) } else { None };
    let explanation = explanation.or(derived.as_ref());
    let analysis = Analysis::new(page, explanation);

    let witnesses = analysis.witnesses();
    let first = witnesses.first();
    let (drawn, drawn_left_out) = Drawn::all(&analysis.scene(), &witnesses);
    // Requests have their keys inside their values, so the table would count only the final reads.
    let (keys, all_keys) = if record.has_open_load() { (Vec::new(), 0) } else { keys::rows(history, first) };
    let has_latency = !is_untimed && !history.is_empty() && !source.is_log();

    Report {
        policy: policy::content_security_policy(policy::STYLE, policy::REPORT_SCRIPT),
        style: policy::STYLE,
        script: policy::REPORT_SCRIPT,
        version: visible(&record.version),
        run: visible(&record.run),
        is_run: !record.nodes.is_empty(),
        is_real: record.is_real(),
        is_log: source.is_log(),
        replay_note: next_steps::replay_note(record),
        stop: next_steps::stop(record),
        next: witnesses.main().and_then(|main| NextSteps::new(&analysis, main)),
        explanation: Headline::new(&analysis),
        first_screen: FirstScreen::from_analysis(&analysis),
        diagram: diagram.map(Diagram::html),
        steps: steps_of(&analysis, diagram),
        figures,
        nearest: explanation.and_then(|explanation| Nearest::new(record, explanation)),
        reading: Vec::new(),
        proof: AnomalyProof::new(&analysis, &witnesses, is_untimed),
        evidence: analysis.failing.is_none().then(|| EvidenceView::new(record, history)),
        aside: Aside::new(&analysis),
        drawn,
        drawn_left_out,
        timeline: TimelineSection::new(&analysis, &witnesses, source),
        turning: record.turning_point.as_ref().map(|turning| Turning::new(turning, trace, &analysis.transactions)),
        has_latency,
        paces: performance::rows(history, &record.applied_faults, analysis.end),
        keys_left_out: all_keys - keys.len(),
        keys,
        plan: PlanSection::new(record, page.plan),
        log: LogSection::new(trace, first, &analysis.transactions),
    }
}

/// Without a replay, only the sizes of the messages are known.
fn steps_of(analysis: &Analysis<'_>, diagram: Option<&Diagram>) -> Option<String> {
    if let Some(steps) = diagram.and_then(Diagram::steps) {
        return Some(steps.to_owned());
    }

    let messages = analysis.page.messages;
    let until = analysis.failing.and_then(|anomaly| anomaly.at).unwrap_or(0);
    (!messages.is_empty()).then(|| steps::of_lines(messages, until))
}
