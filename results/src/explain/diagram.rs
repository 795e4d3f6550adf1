//! The message diagram of a failure: the messages, syncs, events and faults that led to it, one to a row.
//!
//! ```text
//!   scene ──► items ─┬─► frame              recorded steps ─┬─► fold ──► rows ──► Diagram ──► drawing   HTML
//!                    ├─► topic ──► causes   other systems ──┘                       ▲     ──► lines     terminal
//!                    ├─► steps ─────────────────────────────────────────────────────┤
//!                    └─► outline            the few moments of the first screen ────┘
//! ```
//!
//! A [`Diagram`] keeps its rows with their ranks, so each output shows as many of the most relevant ones as fit. It is
//! read back from `explanation.json`, so the outputs trust none of its content.

mod causes;
mod drawing;
mod effects;
mod exchanges;
mod fold;
mod frame;
mod items;
mod lines;
mod listing;
mod origins;
mod outline;
mod rows;
mod sample;
mod scene;
mod statements;
pub(crate) mod steps;
mod timelines;
mod topic;
mod values;
mod view;
mod whole;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shakedown_checkers::History;

use crate::explain::explanation::Explanation;
use crate::record::RunRecord;
use crate::record::trace::TraceLine;
use crate::record::traffic::Traffic;
pub use listing::Listing;
pub use outline::SourceLine;
pub(crate) use outline::{Moment, Outline, Picture};
use scene::Scene;
pub use steps::PlaceOfStep;
use values::Values;
use view::View;

/// The number of rows that a page shows at first.
const SHORT: usize = 20;
/// The number of rows that are kept.
const LONG: usize = 150;

/// The messages, syncs and events that led to a failure.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Diagram {
    /// Clients first, then nodes.
    lanes: Vec<Lane>,
    /// In order of time.
    rows: Vec<Row>,
    /// The items up to the failure, including those that have no row.
    totals: BTreeMap<Kind, u64>,
    /// The statements that databases and caches received, in order of time.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    statements: Vec<statements::Cell>,
    /// The number of cells for which `statements` has no room.
    #[serde(skip_serializing_if = "Option::is_none")]
    statements_left_out: Option<usize>,
    /// True if rows with equal times are in their true order.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_ordered: bool,
    /// All steps with the states of the nodes, compressed for the page.
    #[serde(skip_serializing_if = "String::is_empty")]
    steps: String,
    /// The number of rows that no output should leave out. Only a small run of programs has any.
    #[serde(skip_serializing_if = "Option::is_none")]
    essential: Option<usize>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    listings: Vec<Listing>,
    /// Earlier releases stored none.
    #[serde(skip_serializing_if = "Option::is_none")]
    outline: Option<Outline>,
}

/// A node or a client.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Lane {
    name: String,
    is_client: bool,
    /// In order of time.
    states: Vec<LaneState>,
}

/// The state of a node from `from` until its next state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct LaneState {
    from: u64,
    condition: Condition,
    /// Example: `leader, term 2`. Empty for a running node without a role.
    words: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Condition {
    Running,
    /// In a role that at most one node should have.
    Leading,
    /// Stopped or paused.
    Down,
}

/// One item, or several that were folded. Times are in simulated nanoseconds.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Row {
    at: u64,
    /// The failure has rank 0, and its nearest causes follow.
    rank: usize,
    kind: Kind,
    /// The lanes that the row marks. Empty if it has arrows.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    lanes: Vec<String>,
    /// All have the same sender. An invocation has its request here, and a completion its response.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    arrows: Vec<Arrow>,
    /// The letter or number of an operation of the proof, also on its messages.
    #[serde(skip_serializing_if = "String::is_empty")]
    letter: String,
    /// The operation, the kind of message or fault, or the name of the failure.
    #[serde(skip_serializing_if = "String::is_empty")]
    title: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    text: String,
    /// The number of items in the row.
    count: u64,
    /// The time of the last repetition, or the end of a fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    until: Option<u64>,
    /// The start of a sync, or the sending time of a late message. `at` is then the sync's end or the message's arrival.
    #[serde(skip_serializing_if = "Option::is_none")]
    since: Option<u64>,
    /// True for a copy of a message that a fault added.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_duplicate: bool,
    /// True for the wrong result, or for the row of the failure if no operation is to blame.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_wrong: bool,
    /// True if the repetitions have other texts than the first item. Only earlier releases fold these.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_mixed: bool,
    /// True for a step that only the long version shows.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_unrelated: bool,
    /// True for a step or a reply of a node's second process.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    is_twin: bool,
    /// The changes of state, the messages and the records of a step.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    changes: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    outputs: Vec<String>,
    /// The messages of a step that were lost.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    lost: Vec<Arrow>,
    /// The followed values that the row's content has.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    values: Vec<String>,
    /// The response to a statement.
    #[serde(skip_serializing_if = "String::is_empty")]
    answer: String,
    /// The whole message, or all fields of an event.
    #[serde(skip_serializing_if = "String::is_empty")]
    whole: String,
    /// The places in the code, one to a line: `main.rs:12`.
    #[serde(skip_serializing_if = "String::is_empty")]
    source: String,
    /// The times of a message, from sending to arrival.
    #[serde(skip_serializing_if = "Option::is_none")]
    transit: Option<[u64; 2]>,
    /// The index of the operation that begins or ends.
    #[serde(skip_serializing_if = "Option::is_none")]
    operation: Option<u64>,
    /// The position among the steps.
    #[serde(skip_serializing_if = "Option::is_none")]
    step: Option<usize>,
    /// The time at which the receiver read a message, if it did not do so on its arrival.
    #[serde(skip_serializing_if = "Option::is_none")]
    read: Option<u64>,
}

/// Rows whose true order is unknown are in this one: a node reports an event before it sends the messages that follow from it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Kind {
    Fault,
    Sync,
    Step,
    File,
    #[default]
    Event,
    Log,
    Completion,
    Invocation,
    Message,
    Failure,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Arrow {
    from: String,
    to: String,
    delivery: Delivery,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Delivery {
    Arrived,
    /// Delayed by a fault.
    Late,
    /// Still on its way at the time of the failure.
    Pending,
    Lost,
}

impl Diagram {
    /// The number of rows that a diagram keeps.
    pub const MAX_ROWS: usize = LONG;

    /// Selects the rows. The story of a failure without operations is that of `cause.trigger`, or else of all
    /// nodes. Returns `None` if the run did not fail.
    pub fn new(
        record: &RunRecord,
        history: &History,
        trace: &[TraceLine],
        traffic: &Traffic,
        explanation: &Explanation,
    ) -> Option<Diagram> {
        let scene = Scene::new(record, history, trace, traffic, explanation)?;
        let values = Values::new(&scene);
        let items = items::collect(&scene, &values);
        let (steps, positions) = steps::of(&scene, &items);

        let later_steps = items::count_steps_until_harm(&scene, &items);
        let mut items = fold::periodic(&scene, items::until_failure(&scene, items, &positions));
        let outline;
        let mut story;
        if traffic.steps.is_empty() {
            topic::mark(&scene, &mut items);
            story = causes::walk(&scene, &items);
            outline = Some(Outline::new(&scene, &items, &story));
        } else {
            outline = Some(Outline::new(&scene, &items, &[]));
            exchanges::keep_last_replies(&scene, &mut items);
            story = frame::story(&scene, &items);
        }
        story.retain(|item| !items[*item].is_client_overhead());
        let essential = Diagram::is_whole(record, history).then(|| whole::put_first(&scene, &items, &mut story));
        let mut totals = rows::totals(&scene, &items);
        totals.entry(Kind::Step).and_modify(|steps| *steps += later_steps);

        let folded = fold::fold(items, &story);
        let is_essential = |item: &items::Item<'_>| item.rank < essential;
        let essential = essential.map(|_| folded.iter().filter(|(_, item)| is_essential(item)).count());

        let is_ordered = !traffic.origins.is_empty();
        Some(Diagram { totals, steps, is_ordered, essential, outline, ..rows::diagram(&scene, &values, &folded) })
    }

    /// True for a run of programs that is small enough for a story with all that its operations did.
    pub fn is_whole(record: &RunRecord, history: &History) -> bool {
        let planned = history.operations().filter(|operation| operation.invoked_at() < Some(record.phases.healed));
        record.environment().is_some() && planned.count() <= whole::FEW_OPERATIONS
    }

    /// Adds stacks or the output of programs. What a listing shows leaves the rows, so a traceback is printed once.
    pub fn add_listings(&mut self, listings: Vec<Listing>) {
        for listing in listings {
            if self.listings.contains(&listing) {
                continue;
            }

            let is_print = |row: &Row| matches!(row.kind, Kind::Event | Kind::Log);
            let repeated = self.rows.iter().filter(|row| is_print(row) && listing.has_chosen(&row.text));
            let times = Vec::from_iter(repeated.map(|row| row.at));
            self.rows.retain(|row| !(is_print(row) && times.contains(&row.at) && listing.has(&row.text)));

            self.outline.iter_mut().for_each(|outline| outline.remove_logs(&listing));
            self.listings.push(listing);
        }
    }

    /// Adds the code at the places of the moments. `lines_at` gets a place such as `src/raft.rs:12`.
    pub fn add_source_lines(&mut self, lines_at: &dyn Fn(&str) -> Vec<SourceLine>) {
        self.outline.iter_mut().for_each(|outline| outline.add_source_lines(lines_at));
    }

    pub(crate) fn outline(&self) -> Option<&Outline> {
        self.outline.as_ref()
    }

    pub(crate) fn listings(&self) -> &[Listing] {
        &self.listings
    }

    /// The place of the step that the page shows with this number.
    pub fn place_of_step(&self, number: usize) -> Option<PlaceOfStep> {
        steps::place(&self.steps, number)
    }

    /// The operations of the proof with the nodes whose messages completed them, if steps were recorded.
    pub(crate) fn senders_of_results(&self) -> impl Iterator<Item = (u64, &str)> {
        let results = self.rows.iter().filter(|row| row.kind == Kind::Completion && self.has_steps());
        results.filter_map(|row| Some((row.operation?, &*row.arrows.first()?.from)))
    }

    fn has_steps(&self) -> bool {
        self.totals.contains_key(&Kind::Step)
    }

    /// The steps for the script of a page.
    pub(crate) fn steps(&self) -> Option<&str> {
        let is_base64 = self.steps.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+/=".contains(&byte));
        (is_base64 && !self.steps.is_empty()).then_some(&self.steps)
    }

    /// Draws the most relevant rows, with a legend, and the longer version in a `<details>`.
    pub fn html(&self) -> String {
        let short = View::new(self, SHORT.max(self.essential.unwrap_or(0)));
        let long = (self.rows.len() > short.rows.len()).then(|| View::new(self, LONG));
        drawing::html(&short, long.as_ref())
    }

    /// Returns the steps in at most twelve rows, or more for programs, and the listings. Lines have at most 78 columns, so they can be
    /// indented by two.
    pub fn lines(&self) -> Vec<String> {
        lines::lines(self)
    }
}
