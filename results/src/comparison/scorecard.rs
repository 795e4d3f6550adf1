//! The main table of a comparison: a row for each mode, with its guarantee, latency, service in failures and risks.
//! The page draws its figures as bars, and the terminal prints the same rows.

mod columns;
mod reading;
mod text;

use askama::Template;

use super::choice::{Objection, Rank};
use super::focus::Focus;
use super::respects::some_of;
use super::table::meanings;
use super::{MeasuredMode, Report, Situation};
use crate::text::{anomaly_words, visible};
use columns::{Column, Subject};
use reading::{Gauge, Reading};

/// The lengths of a full bar in pixels: the usual one, and that of a table with more than [`USUAL_COLUMNS`].
const BAR_PIXELS: f64 = 72.0;
const SHORT_BAR_PIXELS: f64 = 32.0;
const USUAL_COLUMNS: usize = 5;

#[derive(Template)]
#[template(path = "compare.scorecard.html", whitespace = "minimize")]
pub(super) struct Scorecard<'a> {
    rows: Vec<Row<'a>>,
    columns: Vec<Column>,
    /// Sentences without which the figures mislead.
    pub caveats: Vec<String>,
}

struct Row<'a> {
    mode: &'a MeasuredMode,
    name: String,
    rank: Rank,
    objections: Vec<Objection>,
    example: Option<Example>,
}

/// A run that shows why a mode lacks the strongest guarantee of its table, or how it broke its own.
struct Example {
    anomaly: String,
    run: String,
}

impl<'a> Scorecard<'a> {
    /// Creates the table of one workload. Its rows say why they lack any of the `guarantees`.
    pub fn of(report: &Report<'_>, table: &[&'a MeasuredMode], guarantees: &[&str]) -> Scorecard<'a> {
        let modes = report.chosen_first(table);
        let strongest = super::sentence::strongest_promise(&modes);
        let row = |mode: &&'a MeasuredMode| Row {
            mode,
            name: report.label(mode),
            rank: Rank::of(report, mode, table),
            objections: Objection::all(report, mode, guarantees),
            example: Example::of(mode, strongest),
        };

        let focus = Focus::of(&modes);
        Scorecard {
            rows: modes.iter().map(row).collect(),
            columns: match &focus {
                Some(focus) => columns::measured(report, &modes, focus),
                None => columns::totals(&modes),
            },
            caveats: focus.map(|focus| caveats(report, &modes, &focus)).unwrap_or_default(),
        }
    }

    fn readings(&self) -> impl Iterator<Item = &Reading> {
        self.columns.iter().flat_map(Column::readings)
    }

    /// Explains the signs that stand in place of a figure.
    fn signs(&self) -> Vec<String> {
        meanings(|sign| self.readings().any(|reading| reading.text.ends_with(sign))).collect()
    }

    /// The bars of a column share a scale, and so do those of all latencies.
    fn gauge(&self, column: &Column, reading: &Reading) -> Option<Gauge> {
        let full = if column.subject == Subject::Latency {
            let latencies = self.columns.iter().filter(|other| other.subject == Subject::Latency);
            latencies.map(Column::full_bar).fold(0.0, f64::max)
        } else {
            column.full_bar()
        };

        reading.gauge(full, if self.columns.len() > USUAL_COLUMNS { SHORT_BAR_PIXELS } else { BAR_PIXELS })
    }
}

impl Row<'_> {
    /// Returns the sentence that defines the mode's strongest guarantee.
    fn meaning(&self) -> String {
        self.mode.guarantee(self.mode.promise()).map(|guarantee| visible(&guarantee.summary)).unwrap_or_default()
    }

    /// Returns true if some run gave no verdict on the mode's strongest guarantee, or none tested it.
    fn is_unjudged(&self) -> bool {
        let promise = self.mode.guarantee(self.mode.promise());
        self.mode.undecided() > 0 || promise.is_some_and(|promise| promise.held + promise.broken == 0)
    }
}

impl Example {
    fn of(mode: &MeasuredMode, strongest: Option<&str>) -> Option<Example> {
        let broken = mode.guarantees.iter().find(|guarantee| guarantee.claimed && guarantee.broken > 0);
        let example = broken.or_else(|| mode.guarantee(strongest?))?.example.as_ref()?;
        Some(Example { anomaly: anomaly_words(&example.anomaly), run: example.run.clone()? })
    }
}

fn caveats(report: &Report<'_>, modes: &[&MeasuredMode], focus: &Focus<'_>) -> Vec<String> {
    let mut caveats = Vec::new();
    if let Some(failure) = focus.outage
        && modes.iter().any(|mode| mode.loses_another_node(failure))
    {
        caveats.push("A mode without a leader loses another node".to_owned());
    }

    // A short outage in one failure must not hide an endless one in another.
    for failure in focus.failures.iter().filter(|failure| focus.outage.is_none_or(|one| one.name != failure.name)) {
        let stops = |mode: &&&MeasuredMode| mode.situation(&failure.name).is_some_and(Situation::stops_in_some_plans);
        let names: Vec<String> = modes.iter().filter(stops).map(|mode| report.label(mode)).collect();
        if !names.is_empty() {
            caveats.push(format!("In some plans, writes stop in {} {}", some_of(names), failure.circumstance()));
        }
    }
    caveats
}
