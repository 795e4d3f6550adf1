//! Terminal output: the summary of a failure, and the table of a campaign.
//!
//! The text contains ANSI styles. Callers that write it elsewhere strip them.

mod finding;
mod overview;
mod proof_rows;
#[cfg(feature = "exports")]
mod table;
mod waterfall;

use std::collections::{BTreeMap, HashSet};
use std::sync::OnceLock;

use anstyle::{AnsiColor, Style};
use shakedown_checkers::{Anomaly, Edge, History, Operation, OperationId};
use terminal_size::terminal_size_of;

use crate::explain::cause::seen_by_clients;
use crate::explain::diagram::Outline;
use crate::explain::explanation::Explanation;
use crate::explain::long_values::LongValues;
use crate::explain::nearest::{Nearest, Row};
use crate::explain::witness::letter as letter_of;
use crate::record::replay::ReplayCommand;
use crate::record::trace::TraceLine;
use crate::record::{AnomalyRecord, FaultRecord, ONLY_MODE, RuledOut, RunRecord};
use crate::text::anomaly_words;
use crate::text::nouns::causal_noun;
use crate::{plural, visible};
use proof_rows::ProofRow;

pub use crate::text::wrap_words;
pub use finding::finding;
pub use finding::headline;
pub use finding::what_failed;
pub use overview::{LINES, Overview, rows, still_overloaded};
#[cfg(feature = "exports")]
pub use table::table;
pub use waterfall::waterfall;

const BAD: Style = AnsiColor::Red.on_default().bold();
const GOOD: Style = AnsiColor::Green.on_default().bold();
const UNSURE: Style = AnsiColor::Yellow.on_default().bold();
const DIM: Style = Style::new().dimmed();

/// The level of detail at which the terminal describes a failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Depth {
    Moments,
    /// The moments, and the steps between them.
    Steps,
}

/// Returns the summary of a failed or undecided run. `program` is the command name to show in the replay command.
pub fn failure(
    record: &RunRecord,
    events: Option<(&History, &[TraceLine])>,
    explanation: Option<&Explanation>,
    depth: Depth,
    program: &str,
) -> String {
    let mut lines = vec![heading(record)];
    if let Some(anomaly) = record.anomalies.iter().find(|anomaly| anomaly.claimed) {
        let explanation = explanation.cloned().unwrap_or_else(|| finding::derived_explanation(record, anomaly, events));
        lines.extend(details(record, anomaly, events, &explanation, depth));
    }

    if let Some(shrunk) = &record.shrunk {
        lines.push(label("needs", &(record.needs().unwrap_or_default() + shrunk.minimality())));
    }
    lines.extend(explanation.and_then(Explanation::steadiness).map(|words| label("timing", &words)));

    // `held` would mislead if no operation succeeded, or if reduction removed the harm that clients saw.
    let has_lost_harm = explanation.is_some_and(|explanation| explanation.has_lost_harm(record));
    if !record.fingerprint.is_empty() && record.operations.ok > 0 && !has_lost_harm {
        lines.push(label("held", &record.fingerprint.join(", ")));
    }

    // Only the violated guarantees that the mode does not claim are listed here.
    let is_unclaimed = |level: &&RuledOut| record.claims.iter().all(|claim| claim.claim != level.level);
    let violated: Vec<String> = record.ruled_out_by.iter().filter(is_unclaimed).map(ruled_out).collect();
    if !violated.is_empty() {
        lines.push(label("not", &violated.join(", ")));
    }

    lines.push(label("replay", &ReplayCommand::from_record(record).line(program)));
    lines.extend(record.keep_command(program).map(|keep| label("keep", &keep)));
    if let Some(directory) = &record.directory {
        lines.push(label("report", &format!("{directory}/report.html")));
    }
    lines.push(String::new());
    lines.join("\n")
}

fn heading(record: &RunRecord) -> String {
    let word = record.verdict.heading();
    let what = match record.anomalies.iter().find(|anomaly| anomaly.claimed) {
        Some(anomaly) if record.claims.iter().any(|claim| claim.claim == anomaly.name) => {
            format!("{} is broken", anomaly.name)
        }
        Some(anomaly) if anomaly.breaks == anomaly.name => anomaly.name.clone(),
        Some(anomaly) => format!("{} is broken ({})", anomaly.breaks, anomaly.name),
        None => record.undecided.clone().unwrap_or_else(|| "undecided".to_owned()),
    };
    let defect = record.defect.as_ref().map(|defect| format!(" with {defect}")).unwrap_or_default();
    let RunRecord { system, mode, workload, seed, .. } = record;
    let mode = if mode == ONLY_MODE { String::new() } else { format!("/{mode}") };
    let heading = visible(&format!("{system}{mode} {workload}{defect} seed {seed}: {what}"));
    format!("{BAD}{word}{BAD:#}  {heading}")
}

/// The lines on the anomaly that made a run fail.
fn details(
    record: &RunRecord,
    anomaly: &AnomalyRecord,
    events: Option<(&History, &[TraceLine])>,
    explanation: &Explanation,
    depth: Depth,
) -> Vec<String> {
    let outline = explanation.outline(record, events);
    let mut lines = Vec::new();
    if !outline.as_ref().is_some_and(Outline::states_failure) {
        // The message of a panic may have several lines.
        lines.extend(anomaly.sentence.lines().map(wrapped));
    }

    // A violated invariant comes first, followed by its effect on clients.
    lines.extend(explanation.harm(record).map(|harm| wrapped(&format!("Harm: {harm}"))));
    let seen = seen_by_clients(record).filter(|_| anomaly.operations.is_empty());
    let described: Vec<&AnomalyRecord> = std::iter::once(anomaly).chain(seen).collect();
    let is_brief = depth == Depth::Moments && seen.is_none() && outline.as_ref().is_some_and(Outline::has_whole_proof);
    if !is_brief && let Some((history, trace)) = events {
        lines.extend(described.iter().flat_map(|anomaly| witness(history, trace, anomaly)));
    }

    let story = outline.iter().flat_map(|outline| story(outline, explanation, depth));
    lines.extend(story.map(|line| format!("  {line}").trim_end().to_owned()));
    if explanation.diagram.is_none() {
        lines.extend(during(record, anomaly, events.map(|(history, _)| history)));
    }

    let why = explanation.why(record);
    lines.extend((!why.is_empty()).then(|| label("why", &why.join(". "))));
    let nearest = nearest(record, explanation).into_iter().enumerate();
    lines.extend(nearest.map(|(at, line)| label(if at == 0 { "nearest" } else { "" }, &line)));
    lines.extend(record.mixed_versions.as_ref().map(|mixed| label("versions", &mixed.describe())));
    let is_other = |other: &&AnomalyRecord| other.claimed && described.iter().all(|known| known.name != other.name);
    let others: Vec<&str> = record.anomalies.iter().filter(is_other).map(|other| other.name.as_str()).collect();
    lines.extend((!others.is_empty()).then(|| label("also", &tally(&others))));
    lines
}

/// The moments and, on request, the steps. Each list stands between blank lines.
fn story(outline: &Outline, explanation: &Explanation, depth: Depth) -> Vec<String> {
    let lists = match &explanation.diagram {
        Some(diagram) if depth == Depth::Steps => vec![outline.lines(&[]), diagram.lines()],
        _ => vec![outline.lines(&explanation.listings())],
    };

    let mut lines = vec![String::new()];
    for list in lists {
        lines.extend(list);
        lines.push(String::new());
    }
    lines
}

/// The change that makes the run pass, the first difference between the two runs, and the one nearest to the failure.
fn nearest(record: &RunRecord, explanation: &Explanation) -> Vec<String> {
    let Some(Nearest { change, differences }) = Nearest::new(record, explanation) else { return Vec::new() };
    let ends = match &differences[..] {
        [first, .., last] => vec![first, last],
        fewer => fewer.iter().collect(),
    };
    let sides = ends.into_iter().flat_map(|difference| {
        let next = |rows: &[Row]| match rows.first() {
            Some(row) => format!("{} s {} {}", row.time, difference.node, row.words),
            None => format!("{} does nothing new", difference.node),
        };
        [format!("fails:  {}", next(&difference.failing)), format!("passes: {}", next(&difference.passing))]
    });
    [change].into_iter().chain(sides).collect()
}

/// Returns a guarantee that doesn't hold, with the anomaly if that has another name: `sequential (CyclicHB)`.
pub fn ruled_out(out: &RuledOut) -> String {
    if out.level == out.anomaly { out.level.clone() } else { format!("{} ({})", out.level, out.anomaly) }
}

/// Describes an anomaly in a history: its operations, and the reasons why no order of them is legal.
pub fn anomaly(history: &History, anomaly: &Anomaly) -> String {
    named_anomaly(history, anomaly, anomaly.name, None)
}

/// Like [`anomaly`], under its `names` in the literature, and with its common name.
pub fn named_anomaly(history: &History, anomaly: &Anomaly, names: &str, common: Option<&str>) -> String {
    let text = AnomalyText { history, anomaly, values: long_values_of(history, anomaly), shown: anomaly.operations() };
    let sentence = text.shortened(&anomaly.sentence, 600);
    let common = common.filter(|common| *common != anomaly_words(anomaly.name)).or_else(|| causal_noun(anomaly.name));
    let common = common.map(|common| format!(" ({common})")).unwrap_or_default();

    let mut lines = vec![format!("  {BAD}{names}{common}{BAD:#}"), wrapped(&sentence)];
    lines.extend(text.operations());
    lines.extend(anomaly.zones.iter().flatten().map(|zone| format!("    {}", text.shortened(&zone.sentence, 160))));
    lines.extend(text.orders());
    lines.extend(text.edges(&sentence));
    lines.extend(text.other_reasons());

    if anomaly.unreduced {
        lines.push("    this proof was not fully reduced, so fewer operations may be enough".to_owned());
    }
    if anomaly.orders.len() > ORDERS {
        lines.push(format!("    and {}; --format json lists all", more(anomaly.orders.len() - ORDERS, "order")));
    }
    lines.join("\n")
}

/// Writes the parts of an anomaly's description, which share their letters and their short forms of values.
struct AnomalyText<'a> {
    history: &'a History,
    anomaly: &'a Anomaly,
    values: LongValues,
    /// The operations, in the order of their letters.
    shown: Vec<OperationId>,
}

impl AnomalyText<'_> {
    fn operations(&self) -> Vec<String> {
        let AnomalyText { history, anomaly, values, shown } = self;
        // A single operation that nothing explains has no source. The others show the state before it.
        let is_context = anomaly.name == "nonlinearizable" && anomaly.proof.len() == 1;
        let rows = shown.iter().take(OPERATIONS).map(|id| {
            let is_source = !anomaly.proof.contains(id) && !is_context;
            ProofRow::new(&self.letter(*id), history.operation(*id), values, None, is_source)
        });

        let mut lines = proof_rows::aligned(history, &Vec::from_iter(rows));
        if shown.len() > OPERATIONS {
            lines.push(format!("    and {}; --format json lists all", more(shown.len() - OPERATIONS, "operation")));
        }
        lines
    }

    fn orders(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for order in self.anomaly.orders.iter().take(ORDERS) {
            let taken: Vec<String> = order.taken.iter().map(|id| self.letter(*id)).collect();
            let taken = if taken.is_empty() { "initially".to_owned() } else { format!("after {}", taken.join(" ")) };
            for (id, why) in &order.refused {
                let why = self.shortened(why, 240);
                lines.push(wrapped(&format!("{taken}, {} is not legal: {why}", self.letter(*id))));
            }
        }
        lines
    }

    /// The reasons of the edges are left out if the anomaly's `sentence` has all of them. Only the printed text
    /// shows that, because a long sentence is clipped.
    fn edges(&self, sentence: &str) -> Vec<String> {
        let edges = &self.anomaly.edges;
        if !edges.is_empty() && edges.iter().all(|edge| sentence.contains(&self.values.apply(&edge.reason))) {
            let steps: Vec<String> = edges.iter().map(|edge| self.step(edge)).collect();
            return vec![wrapped(&steps.join(", "))];
        }

        let lines = edges.iter().map(|edge| format!("{}: {}", self.step(edge), self.shortened(&edge.reason, 240)));
        lines.map(|line| wrapped(&line)).collect()
    }

    /// The reasons that no edge has. An anomaly with orders shows those instead.
    fn other_reasons(&self) -> Vec<String> {
        let Anomaly { orders, edges, why, .. } = self.anomaly;
        if !orders.is_empty() {
            return Vec::new();
        }

        let others = why.iter().filter(|why| edges.iter().all(|edge| edge.reason != **why));
        others.map(|why| wrapped(&self.shortened(why, 240))).collect()
    }

    fn step(&self, edge: &Edge) -> String {
        format!("{} before {} ({})", self.letter(edge.from), self.letter(edge.to), edge.kind)
    }

    fn letter(&self, id: OperationId) -> String {
        match self.shown.iter().position(|shown| *shown == id) {
            Some(position) => letter_of(position),
            None => format!("#{}", self.history.operation(id).index()),
        }
    }

    fn shortened(&self, text: &str, columns: usize) -> String {
        clipped(&self.values.apply(text), columns)
    }
}

/// Shortens the long keys and values of an anomaly in a text about it.
pub fn shorten_values(text: &str, history: &History, anomaly: &Anomaly) -> String {
    long_values_of(history, anomaly).apply(text)
}

fn long_values_of(history: &History, anomaly: &Anomaly) -> LongValues {
    LongValues::in_operations(history, anomaly.operations().into_iter().map(|id| history.operation(id)))
}

/// Example: `1 more operation`.
fn more(number: usize, one: &str) -> String {
    plural(number, &format!("more {one}"))
}

/// Limits that keep the description of an anomaly on one screen.
const OPERATIONS: usize = 12;
const ORDERS: usize = 4;

fn witness(history: &History, trace: &[TraceLine], anomaly: &AnomalyRecord) -> Vec<String> {
    let wanted: HashSet<u64> = anomaly.operations.iter().copied().collect();
    let shown = history.operations().filter(|operation| wanted.contains(&operation.index()));
    let values = LongValues::in_operations(history, shown.clone());
    let mut rows = Vec::new();
    for (at, shown) in shown.take(OPERATIONS).enumerate() {
        let answered = trace.iter().rfind(|line| {
            line.event == "answered" && line.fields.get("operation").and_then(|o| o.as_u64()) == Some(shown.index())
        });
        rows.push(ProofRow::new(&letter_of(at), shown, &values, answered, anomaly.sources.contains(&shown.index())));
    }

    let mut lines = proof_rows::aligned(history, &rows);
    if wanted.len() > OPERATIONS {
        lines.push(format!("    and {}; the report shows all", more(wanted.len() - OPERATIONS, "operation")));
    }
    lines
}

/// Returns the faults that were active during the operations of the anomaly, or in the second before it if it has none,
/// and the faults that had ended before.
fn faults_around<'a>(
    record: &'a RunRecord,
    anomaly: &AnomalyRecord,
    history: Option<&History>,
) -> (Vec<&'a FaultRecord>, Vec<&'a FaultRecord>) {
    let Some(at) = anomaly.at else { return Default::default() };
    let proof = |operation: &Operation<'_>| anomaly.operations.contains(&operation.index());
    let begun = history.and_then(|history| history.operations().filter(proof).filter_map(|o| o.invoked_at()).min());
    let from = begun.unwrap_or(at.saturating_sub(1_000_000_000));
    let begun = record.applied_faults.iter().filter(|fault| fault.began.is_some_and(|began| began <= at));
    begun.partition(|fault| fault.ended.is_none_or(|ended| ended >= from))
}

/// Returns the lines on the faults before and during the anomaly. Earlier ones are only counted, unless the plan was
/// reduced.
fn during(record: &RunRecord, anomaly: &AnomalyRecord, history: Option<&History>) -> Vec<String> {
    let (during, before) = faults_around(record, anomaly, history);
    let list = |faults: &[&FaultRecord]| faults.iter().copied().map(finding::described).collect::<Vec<_>>().join("; ");
    let earlier = if record.is_reduced() { list(&before) } else { plural(before.len(), "fault") };
    let lines = [
        (!before.is_empty()).then(|| label("before", &earlier)),
        (!during.is_empty()).then(|| label("during", &list(&during))),
    ];
    lines.into_iter().flatten().collect()
}

fn tally(names: &[&str]) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    names.iter().for_each(|name| *counts.entry(name).or_default() += 1);
    let counts: Vec<String> = counts
        .into_iter()
        .map(|(name, count)| if count == 1 { name.to_owned() } else { format!("{name} ×{count}") })
        .collect();
    counts.join(", ")
}

fn label(name: &str, text: &str) -> String {
    let begins = format!("  {DIM}{name:<8}{DIM:#}");
    // Commands and paths stay on one line, so that they can be copied.
    if matches!(name, "replay" | "keep" | "report") {
        format!("{begins} {}", visible(text))
    } else {
        listed(&begins, 11, text)
    }
}

/// Returns a labelled text. `indent` is the width of the label. On a terminal, the text is wrapped; elsewhere it stays
/// on one line, so that programs can search it. Behind a very wide label, the text begins on the next line.
pub fn listed(name: &str, indent: usize, text: &str) -> String {
    match columns() {
        Some(columns) if 2 * indent > columns => format!("{}\n{}", name.trim_end(), filled(text, "     ", 6, columns)),
        Some(columns) => filled(text, name, indent, columns),
        None => format!("{name} {}", visible(text)),
    }
}

/// Returns the width of the terminal, if there is one, limited to a readable line length.
fn columns() -> Option<usize> {
    static COLUMNS: OnceLock<Option<usize>> = OnceLock::new();
    *COLUMNS.get_or_init(|| terminal_size_of(std::io::stdout()).map(|(width, _)| usize::from(width.0).clamp(40, 120)))
}

/// Clips text to `most` columns. Escapes count with their full width.
fn clipped(text: &str, most: usize) -> String {
    crate::text::clipped(&visible(text), most)
}

/// Wraps a sentence at 96 columns, or at the width of the terminal if that is smaller.
pub fn wrapped(sentence: &str) -> String {
    filled(sentence, "   ", 4, columns().map_or(LINE, |columns| columns.min(LINE)))
}

const LINE: usize = 96;

/// Wraps a text at 80 columns.
pub(crate) fn paragraph(text: &str) -> String {
    let lines = filled(text, "", 1, finding::COLUMNS + 1);
    lines.lines().map(str::trim_start).collect::<Vec<_>>().join("\n")
}

/// Wraps text at `columns` behind a label of width `indent`, which includes the space after it. Further lines are
/// indented to match.
fn filled(text: &str, begins: &str, indent: usize, columns: usize) -> String {
    let words: Vec<String> = text.split(' ').map(|word| clipped(word, columns - indent - 2)).collect();
    format!("{begins} {}", wrap_words(&words, indent, indent, columns))
}

#[cfg(test)]
mod tests {
    use super::filled;

    #[test]
    fn wrapped_lines_fit_and_keep_all_words() {
        let text = "partition n2 (leader) | the others, 1.641..2.000 s; clock-jump n1, -300 ms, 0.500..2.200 s; delay all by up to 40 ms, 1.000..1.500 s";
        for columns in [40, 60, 80, 100, 120] {
            let lines = filled(text, "  during  ", 11, columns);
            assert!(lines.lines().all(|line| line.chars().count() <= columns), "{columns}:\n{lines}");
            assert!(lines.lines().skip(1).all(|line| line.starts_with(&" ".repeat(11))));
            let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
            assert_eq!(words(&lines)[1..], words(text));
        }
    }
}
