//! The main table of a comparison: a row for each mode, with its guarantee, latency, service in failures and risks.
//! The page draws its figures as bars, and the terminal prints the same rows.

mod columns;
mod reading;
mod text;

use askama::Template;

use super::choice::{Objection, Rank};
use super::focus::Focus;
use super::table::meanings;
use super::{MeasuredMode, Report};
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
    /// A sentence without which the figures mislead.
    pub caveat: Option<&'static str>,
}

struct Row<'a> {
    mode: &'a MeasuredMode,
    name: String,
    rank: Rank,
    objections: Vec<Objection>,
    /// The failures that the mode does not survive, each with the copies that it takes.
    fatal_failures: Vec<String>,
    example: Option<Example>,
}

/// A run that shows why a mode lacks the strongest guarantee of its table, or how it broke its own.
struct Example {
    anomaly: String,
    run: String,
}

impl<'a> Scorecard<'a> {
    /// Creates the table of one workload. Its rows say why they lack any of the `guarantees`.
    pub(crate) fn new(report: &Report<'_>, table: &[&'a MeasuredMode], guarantees: &[&str]) -> Scorecard<'a> {
        let modes = report.chosen_first(table);
        let strongest = super::sentence::strongest_promise(&modes);
        let row = |mode: &&'a MeasuredMode| Row {
            mode,
            name: report.label(mode),
            rank: Rank::new(report, mode, table),
            objections: Objection::all(report, mode, guarantees),
            fatal_failures: report.fatal_failures_of(mode),
            example: Example::new(mode, strongest),
        };

        let focus = Focus::from_modes(&modes);
        Scorecard {
            rows: modes.iter().map(row).collect(),
            columns: match &focus {
                Some(focus) => columns::measured(report, &modes, focus),
                None => columns::totals(&modes),
            },
            caveat: focus.and_then(|focus| caveat(&modes, &focus)),
        }
    }

    fn readings(&self) -> impl Iterator<Item = &Reading> {
        self.columns.iter().flat_map(Column::readings)
    }

    /// Explains the signs that stand in place of a figure.
    fn signs(&self) -> Vec<String> {
        meanings(|sign| self.readings().any(|reading| reading.has_sign(sign))).collect()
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
        self.mode.undecided > 0 || promise.is_some_and(|promise| promise.held + promise.broken == 0)
    }
}

impl Example {
    fn new(mode: &MeasuredMode, strongest: Option<&str>) -> Option<Example> {
        let broken = mode.guarantees.iter().find(|guarantee| guarantee.claimed && guarantee.broken > 0);
        let example = broken.or_else(|| mode.guarantee(strongest?))?.example.as_ref()?;
        Some(Example { anomaly: anomaly_words(&example.anomaly), run: example.run.clone()? })
    }
}

fn caveat(modes: &[&MeasuredMode], focus: &Focus<'_>) -> Option<&'static str> {
    let failure = focus.outage?;
    modes.iter().any(|mode| mode.loses_another_node(failure)).then_some("A mode without a leader loses another node")
}
