//! The matrix of the guarantees that each mode of a system promises or breaks. The pages of a campaign and of a
//! comparison both show it.

use askama::Template;
use shakedown_checkers::sorting::SharedSort;

use super::{GuaranteeRecord, ModeRecord, distinct};
use crate::text::visible;

/// Linearizability, causal consistency and atomicity come first.
const LEADING: [&str; 4] = ["linearizable", "strict-serializable", "causal-convergence", "atomic-commitment"];

/// A table for each system, because guarantees of transactions don't apply to single objects.
#[derive(Template)]
#[template(path = "matrices.html", whitespace = "minimize")]
pub(crate) struct Matrices<'a> {
    all: Vec<Matrix<'a>>,
}

struct Matrix<'a> {
    system: String,
    columns: Vec<&'a GuaranteeRecord>,
    rows: Vec<Row<'a>>,
}

struct Row<'a> {
    mode: &'a ModeRecord,
    /// The limit of the mode's promises: `* unless power fails`.
    condition: Option<String>,
    entries: Vec<Entry>,
}

/// The result for one guarantee in one mode.
#[derive(Default)]
pub(super) struct Entry {
    class: &'static str,
    sign: &'static str,
    text: &'static str,
    /// The anomaly in one sentence.
    title: String,
    /// The directory of the run that shows the anomaly, if it was kept.
    pub run: Option<String>,
    /// The command that looks for such a run, if there is none.
    command: Option<String>,
}

impl GuaranteeRecord {
    pub(super) fn state(&self) -> &'static str {
        match (self.claimed, self.is_broken()) {
            (true, false) => "promised",
            (true, true) => "GUARANTEE BROKEN",
            (false, true) => "breaks",
            (false, false) => "not promised",
        }
    }
}

impl Entry {
    pub(crate) fn new(mode: &ModeRecord, name: &str) -> Entry {
        let Some(guarantee) = mode.guarantee(name) else {
            return Entry { class: "open", text: "not tested", ..Entry::default() };
        };

        let (class, sign, text) = match (guarantee.claimed, guarantee.is_broken()) {
            (true, false) if guarantee.held == 0 => ("open", "?", "promised, not judged"),
            (true, false) if mode.condition().is_some() => ("conditional", "✓", "promised*"),
            (true, false) => ("promised", "✓", guarantee.state()),
            (true, true) => ("violated", "✗", guarantee.state()),
            (false, true) => ("allowed", "●", guarantee.state()),
            (false, false) => ("open", "·", guarantee.state()),
        };

        let example = guarantee.example.as_ref();
        let title = example.map(|example| visible(&example.sentence)).unwrap_or_default();
        Entry { class, sign, text, title, run: example.and_then(|example| example.run.clone()), command: None }
    }

    /// Like [`Entry::new`], for a page whose maker has not looked for examples.
    fn with_command(mode: &ModeRecord, name: &str) -> Entry {
        let entry = Entry::new(mode, name);
        let lacks_page = entry.run.is_none() && mode.guarantee(name).is_some_and(|guarantee| !guarantee.claimed);
        let command = format!("shakedown compare {} --need {name} --lose none --seeds 1", mode.name());
        Entry { command: lacks_page.then(|| visible(&command)), ..entry }
    }
}

impl<'a> Row<'a> {
    fn new(mode: &'a ModeRecord, entries: Vec<Entry>) -> Row<'a> {
        let condition = match mode.condition() {
            Some(condition) => Some(format!("* {condition}")),
            None if mode.unless.is_empty() => None,
            // The faults of a comparison have voided all promises.
            None => Some(format!("if {}", visible(&mode.unless.join(" or ")))),
        };
        Row { mode, condition, entries }
    }
}

impl<'a> Matrices<'a> {
    /// `has_examples` is true if each guarantee that has an example links to its page.
    pub(crate) fn new(modes: &[&'a ModeRecord], has_examples: bool) -> Matrices<'a> {
        let entry = if has_examples { Entry::new } else { Entry::with_command };

        let matrix = |system: &String| {
            let modes = || modes.iter().copied().filter(|mode| mode.system == *system);
            let columns = tested(modes());
            let row = |mode| Row::new(mode, columns.iter().map(|column| entry(mode, &column.name)).collect());
            Matrix { system: visible(system), rows: modes().map(row).collect(), columns }
        };
        Matrices { all: distinct(modes.iter().map(|mode| &mode.system)).into_iter().map(matrix).collect() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    fn rows(&self) -> impl Iterator<Item = &Row<'a>> {
        self.all.iter().flat_map(|matrix| &matrix.rows)
    }

    fn has_commands(&self) -> bool {
        self.rows().flat_map(|row| &row.entries).any(|entry| entry.command.is_some())
    }

    fn has_conditions(&self) -> bool {
        self.rows().any(|row| row.mode.condition().is_some())
    }
}

/// Returns all guarantees tested in these modes, the leading ones first.
pub(super) fn tested<'a>(modes: impl Iterator<Item = &'a ModeRecord>) -> Vec<&'a GuaranteeRecord> {
    let mut all: Vec<&GuaranteeRecord> = Vec::new();
    for guarantee in modes.flat_map(|mode| &mode.guarantees) {
        if !guarantee.foreign && all.iter().all(|known| known.name != guarantee.name) {
            all.push(guarantee);
        }
    }

    all.shared_sort_by_key(|guarantee| {
        LEADING.iter().position(|name| *name == guarantee.name).unwrap_or(LEADING.len())
    });
    all
}
