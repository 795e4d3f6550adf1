//! The outline of a failure: about five moments, and the lanes on which a picture repeats them. The first screen of a
//! page, the terminal and the reports for CI all show it.
//!
//! ```text
//!   items ──► selection ──► wording     a sentence for each moment
//!                       ──► variables   the few that matter, at each moment
//!                       ──► lanes       operations, faults and the states of the nodes
//!   Outline ──► picture   the layout for a page
//! ```
//!
//! Each moment is one record of the run, so it cannot say more than happened. Like the rest of a diagram, an outline
//! is read back from `explanation.json`, so the outputs trust none of its content.

mod lanes;
mod notable;
mod picture;
mod selection;
mod variables;
mod wording;

use serde::{Deserialize, Serialize};
use shakedown_checkers::History;

use super::items::{self, Item, Source};
use super::scene::Scene;
use super::values::Values;
use super::{Arrow, Kind, Lane, Listing, lines, rows};
use crate::explain::explanation::Explanation;
use crate::record::RunRecord;
use crate::record::trace::TraceLine;
use crate::record::traffic::{Instant, Traffic};
use crate::text::{counted, seconds, visible};
pub(super) use notable::rare_logs;
pub(crate) use picture::Picture;
use selection::{Aspect, Choice};
use variables::{States, Variables};

/// No output shows more moments. `outline.css` has a rule for each number.
const MAX_MOMENTS: usize = 8;
/// The number of a node's last steps beside a moment, for a system that shows no state.
const LEAD_UP: usize = 5;

/// The few moments that tell a failure. Times are in simulated nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Outline {
    /// In their true order.
    moments: Vec<Moment>,
    /// Clients first, then nodes.
    lanes: Vec<Lane>,
    /// The variable whose values the lanes of the nodes show, unless they show roles.
    #[serde(skip_serializing_if = "Option::is_none")]
    followed: Option<String>,
    operations: Vec<OperationSpan>,
    /// One for each moment that is a fault.
    faults: Vec<FaultSpan>,
    /// The faults before the last moment, and the operations of the proof, that are no moments.
    other_faults: u64,
    other_operations: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Moment {
    at: u64,
    kind: Kind,
    pub verdict: Verdict,
    /// The node or client. Empty for a fault of the network, and for a failure of the whole cluster.
    lane: String,
    /// A sentence without its full stop. That of a panic may have several lines.
    text: String,
    /// A remark on the moment, proven by an experiment or by another record.
    #[serde(skip_serializing_if = "String::is_empty")]
    note: String,
    /// The message that the moment is, or that its node had just read.
    #[serde(skip_serializing_if = "Option::is_none")]
    arrow: Option<Arrow>,
    /// The whole text of a log line.
    #[serde(skip_serializing_if = "Option::is_none")]
    printed: Option<String>,
    /// The index of the operation that ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    operation: Option<u64>,
    /// The position among all steps.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub step: Option<usize>,
    pub variables: Variables,
    /// The input and the outputs of a recorded step, or else the last things that the node did.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    context: Vec<String>,
    /// The place in the code: `src/raft.rs:12`.
    #[serde(skip_serializing_if = "String::is_empty")]
    source: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub source_lines: Vec<SourceLine>,
}

/// A line of code at or before the place of a moment.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct SourceLine {
    pub number: usize,
    pub text: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Verdict {
    #[default]
    None,
    /// A step that broke a lemma before the failure.
    Broken,
    /// The impossible result.
    Wrong,
    /// The failure itself, if no operation is to blame.
    Failed,
    /// A wrong result that followed such a failure.
    Harm,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct OperationSpan {
    index: u64,
    client: String,
    label: String,
    from: u64,
    /// True if it began after another operation had ended in the same millisecond.
    is_after_tie: bool,
    /// `None` if the operation is still open at the last moment.
    to: Option<u64>,
    /// The node that got its last request, and the time of that request.
    request: Option<(String, u64)>,
    /// The same for its first request to each node that acted on it, if that was not the last one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    earlier_requests: Vec<(String, u64)>,
    answered_by: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct FaultSpan {
    kind: String,
    /// Empty for a fault of the whole network.
    nodes: Vec<String>,
    to: Option<u64>,
}

impl Outline {
    /// Outlines a failure from the files of its run alone. Returns `None` if the run did not fail.
    pub(crate) fn for_run(
        record: &RunRecord,
        history: &History,
        trace: &[TraceLine],
        explanation: &Explanation,
    ) -> Option<Outline> {
        let traffic = Traffic::default();
        let scene = Scene::new(record, history, trace, &traffic, explanation)?;
        let items = items::collect(&scene, &Values::default());
        let steps = vec![None; items.len()];
        Some(Outline::new(&scene, &items::until_failure(&scene, items, &steps), &[]))
    }

    /// `story` has the positions of the items on which the failure depends, the closest first.
    pub(super) fn new<'a>(scene: &Scene<'a>, items: &[Item<'a>], story: &[usize]) -> Outline {
        let choices = selection::choose(scene, items, story);
        let mut states = States::new(scene);
        let moments = choices.iter().map(|choice| moment(scene, items, *choice, &mut states));
        let mut outline = Outline { moments: moments.collect(), ..Outline::default() };

        let chosen = Vec::from_iter(choices.iter().map(|choice| &items[choice.item]));
        lanes::add_to(&mut outline, scene, items, &chosen);

        let faults = items.iter().filter(|item| item.kind() == Kind::Fault).count();
        let shown = chosen.iter().filter(|item| selection::operation_of(item).is_some());
        let of_proof = shown.filter(|item| scene.proof(item.operation).is_some()).count();
        outline.other_faults = faults.saturating_sub(outline.faults.len()) as u64;
        outline.other_operations = scene.proofs.len().saturating_sub(of_proof) as u64;
        outline
    }

    pub(crate) fn moments(&self) -> &[Moment] {
        &self.moments[..self.moments.len().min(MAX_MOMENTS)]
    }

    /// The position of the moment that a page selects at first: the earliest wrong one.
    pub(crate) fn decisive(&self) -> usize {
        self.moments().iter().position(Moment::is_wrong).unwrap_or(0)
    }

    /// True if a moment has the sentence of the anomaly.
    pub(crate) fn states_failure(&self) -> bool {
        self.moments().iter().any(|moment| moment.verdict == Verdict::Failed)
    }

    pub(crate) fn has_faults(&self) -> bool {
        !self.faults.is_empty()
    }

    pub(crate) fn has_all_faults(&self) -> bool {
        self.other_faults == 0
    }

    pub(crate) fn has_whole_proof(&self) -> bool {
        self.other_operations == 0
    }

    /// True if a fact of the explanation would repeat a moment.
    pub(crate) fn tells(&self, fact: &str) -> bool {
        self.moments()
            .iter()
            .any(|moment| moment.note == fact || moment.verdict == Verdict::Broken && fact.ends_with(&moment.text))
    }

    /// Example: `2 faults, 1 operation of the proof`.
    pub(crate) fn left_out(&self) -> Option<String> {
        let mut parts = Vec::new();
        if self.other_faults > 0 {
            parts.push(counted(self.other_faults, "fault"));
        }
        if self.other_operations > 0 {
            parts.push(counted(self.other_operations, "operation") + " of the proof");
        }
        (!parts.is_empty()).then(|| parts.join(", "))
    }

    /// Returns the numbered moments and the listings in lines of at most 78 columns.
    pub(crate) fn lines(&self, listings: &[Listing]) -> Vec<String> {
        lines::outline(self, listings)
    }

    pub(super) fn add_source_lines(&mut self, lines_at: impl Fn(&str) -> Vec<SourceLine>) {
        for moment in self.moments.iter_mut().filter(|moment| !moment.source.is_empty()) {
            moment.source_lines = lines_at(&moment.source);
        }
    }

    /// Removes the log lines that a listing shows.
    pub(super) fn remove_logs(&mut self, listing: &Listing) {
        self.moments.retain(|moment| !moment.printed.as_deref().is_some_and(|line| listing.has_chosen(line)));
    }
}

impl Moment {
    pub(crate) fn time(&self) -> String {
        seconds(self.at)
    }

    /// A fault strikes its nodes one by one, so its variables are those before it.
    pub(crate) fn relation(&self) -> &'static str {
        if self.kind == Kind::Fault { "Before" } else { "At" }
    }

    pub(crate) fn is_wrong(&self) -> bool {
        self.verdict != Verdict::None
    }

    pub(crate) fn is_wrong_step(&self) -> bool {
        matches!(self.verdict, Verdict::Broken | Verdict::Failed)
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        self.text.lines().map(visible).collect()
    }

    pub(crate) fn note(&self) -> String {
        visible(&self.note)
    }

    pub(crate) fn context(&self) -> Vec<String> {
        self.context.iter().map(|line| visible(line)).collect()
    }

    /// The place in the code, without its folders.
    pub(crate) fn place(&self) -> String {
        visible(self.source.rsplit('/').next().unwrap_or_default())
    }

    pub(crate) fn source(&self) -> String {
        visible(&self.source)
    }

    /// The word that marks the moment in a list.
    pub(crate) fn mark(&self) -> &'static str {
        match self.verdict {
            Verdict::None | Verdict::Broken => "",
            Verdict::Wrong => "WRONG",
            Verdict::Failed => "FAILED",
            Verdict::Harm => "HARM",
        }
    }
}

impl OperationSpan {
    fn requests(&self) -> impl Iterator<Item = &(String, u64)> {
        self.earlier_requests.iter().chain(&self.request)
    }
}

impl SourceLine {
    pub(crate) fn visible_text(&self) -> String {
        visible(&self.text)
    }
}

fn moment<'a>(scene: &Scene<'a>, items: &[Item<'a>], choice: Choice<'a>, states: &mut States<'a>) -> Moment {
    let item = &items[choice.item];
    let step = selection::step_of(scene, items, choice.item).map(|step| &items[step]);
    let row = rows::row(scene, step.unwrap_or(item));
    let recorded = step.and_then(Item::recorded_step);
    let at = selection::time_of(scene, item);

    let verdict = match (item.source, choice.aspect) {
        (Source::Failure, _) => Verdict::Failed,
        (Source::Completion(..), _) if row.is_wrong => Verdict::Wrong,
        (Source::Completion(..), _) if scene.proof(item.operation).is_none() => Verdict::Harm,
        (_, Aspect::Whole) if selection::is_broken_lemma(item) => Verdict::Broken,
        _ => Verdict::None,
    };
    let context = match step {
        Some(_) => wording::step_context(&row),
        None if scene.traffic.steps.is_empty() => lead_up(scene, items, choice.item),
        None => Vec::new(),
    };
    // A panic has a place of its own, and the place of a message is only known by the name of its file.
    let source = match (item.code, item.kind()) {
        (Some(code), _) => code,
        (None, Kind::Message | Kind::Invocation | Kind::Completion) if scene.traffic.steps.is_empty() => "",
        (None, _) => row.source.lines().next().unwrap_or_default(),
    };

    match item.kind() {
        Kind::Fault => states.advance_before(item.instant()),
        _ if at > item.at => states.advance_before(Instant { at, order: 0 }),
        _ => states.advance_past(step.unwrap_or(item).instant()),
    }
    let named = |words: &String| scene.names.apply(words);
    let operation = selection::operation_of(item);
    Moment {
        at,
        kind: item.kind(),
        printed: notable::log_line(item).map(|_| row.text.clone()),
        verdict,
        lane: lanes::lane_of(scene, item),
        text: named(&wording::sentence(scene, item, choice.aspect)),
        note: named(&wording::note(scene, item).unwrap_or_default()),
        arrow: if operation.is_none() { row.arrows.first().cloned() } else { None },
        operation,
        step: step.unwrap_or(item).step,
        variables: states.variables(scene, recorded),
        context: context.iter().map(named).collect(),
        source: source.to_owned(),
        source_lines: Vec::new(),
    }
}

/// The last things that the node of an item did before it.
fn lead_up(scene: &Scene<'_>, items: &[Item<'_>], position: usize) -> Vec<String> {
    let Some(node) = items[position].node() else { return Vec::new() };
    let is_own = |item: &&Item<'_>| {
        let is_of_other_client =
            items[position].has_client() && item.has_client() && item.operation != items[position].operation;
        item.touches(node) && !is_of_other_client && !item.message().is_some_and(|message| message.is_overhead)
    };

    let mut last = Vec::from_iter(items[..position].iter().rev().filter(is_own).take(LEAD_UP));
    last.reverse();
    last.into_iter().map(|item| wording::short_row(&rows::row(scene, item))).collect()
}
