//! Modes under a constant load: which of them help during a fault and after it, and what they cost.

use super::bar::Bar;
use super::{ModeRecord, Study};
use crate::text::visible;
use shakedown_record::{GOODPUT_BEFORE, has_open_load};

/// A mode stays overloaded if less than this part of its goodput is back, in percent.
const BACK: u64 = 80;

/// The number of requests answered per second, before, during and after the fault.
const GOODPUT: [&str; 3] = [GOODPUT_BEFORE, "goodput-during", "goodput-after"];
const ANSWERED: [&str; 3] = ["critical-answered-percent", "normal-answered-percent", "batch-answered-percent"];
/// The share of all requests.
const ANSWERED_OF_ALL: &str = "answered-percent";
const REFUSED: &str = "refused-percent";

/// A row of the table on the page.
pub(super) struct OverloadRow {
    pub name: String,
    pub summary: String,
    pub kept: String,
    /// Goodput before, during and after the fault.
    pub goodput: [Bar; 3],
    pub back: String,
    pub is_stuck: bool,
    pub attempts: String,
    /// The share of requests that got an error without any work.
    pub refused: String,
    /// The share of answered requests in each class.
    pub classes: [Bar; 3],
}

impl ModeRecord {
    /// Returns true if the load did not wait for answers, so that the system could be overloaded.
    pub fn has_open_load(&self) -> bool {
        has_open_load(&self.figures)
    }

    fn figure(&self, name: &str) -> Option<u64> {
        self.figures.get(name).copied()
    }

    fn stays_overloaded(&self) -> bool {
        let [before, _, after] = GOODPUT.map(|name| self.figure(name).unwrap_or(0));
        after * 100 < before * BACK
    }

    /// Returns the time from the end of the fault until goodput was back.
    fn back_after(&self) -> String {
        match self.figure("recovery-ns") {
            Some(time) if !self.stays_overloaded() => format!("{:.1} s", time as f64 / 1e9),
            _ => "not seen".to_owned(),
        }
    }

    fn attempts(&self) -> f64 {
        self.figure("attempts-per-100-requests").unwrap_or(100) as f64 / 100.0
    }
}

fn shown(figure: Option<u64>, unit: &str) -> String {
    figure.map_or("–".to_owned(), |figure| format!("{figure}{unit}"))
}

impl Study {
    fn overloaded(&self) -> Vec<&ModeRecord> {
        self.modes
            .iter()
            .map(|mode| &mode.record)
            .filter(|mode| mode.has_open_load() && mode.rollout.is_none())
            .collect()
    }

    /// Returns the rows of the table on the page.
    pub(super) fn overload_rows(&self) -> Vec<OverloadRow> {
        let modes = self.overloaded();
        let most = modes.iter().flat_map(|mode| GOODPUT.map(|name| mode.figure(name))).flatten().max().unwrap_or(0);
        let bar = |figure: Option<u64>, most: u64, unit| {
            Bar::new(figure.unwrap_or(0) as f64 / most.max(1) as f64, shown(figure, unit))
        };
        let row = |mode: &&ModeRecord| OverloadRow {
            name: mode.name(),
            summary: mode.summary.clone(),
            kept: mode.kept(),
            goodput: GOODPUT.map(|name| bar(mode.figure(name), most, "")),
            back: mode.back_after(),
            is_stuck: mode.stays_overloaded(),
            attempts: format!("{:.2}", mode.attempts()),
            refused: shown(mode.figure(REFUSED), " %"),
            classes: ANSWERED.map(|name| bar(mode.figure(name), 100, " %")),
        };
        modes.iter().map(row).collect()
    }

    /// Returns the table for the terminal, or `None` without modes under a constant load.
    pub(super) fn overload_text(&self) -> Option<String> {
        let modes = self.overloaded();
        modes.first()?;
        let mut lines = vec![
            format!("{:15}{:>20}{:>9}{:>22}{:>17}", "", "answers per second", "back", "answered, %", "per request"),
            format!(
                "{:15}{:>7}{:>7}{:>6}{:>9}{:>9}{:>7}{:>6}{:>9}{:>8}",
                "", "before", "during", "after", "in", "critical", "normal", "batch", "attempts", "refused"
            ),
        ];
        for mode in &modes {
            let [before, during, after] = GOODPUT.map(|name| shown(mode.figure(name), ""));
            let [critical, normal, batch] = ANSWERED.map(|name| shown(mode.figure(name), ""));
            let (name, back, attempts) = (visible(&mode.mode), mode.back_after(), mode.attempts());
            let refused = shown(mode.figure(REFUSED), " %");
            lines.push(format!(
                "{name:15}{before:>7}{during:>7}{after:>6}{back:>9}{critical:>9}{normal:>7}{batch:>6}{attempts:>9.2}\
                 {refused:>8}"
            ));
        }
        lines.push("The fault: the caches of all service nodes are empty for a fifth of the run.".to_owned());
        lines.extend(self.choices());
        Some(lines.join("\n"))
    }

    /// Names the modes that stayed overloaded.
    pub(super) fn stuck(&self) -> Option<String> {
        let stuck = self.overloaded().into_iter().filter(|mode| mode.stays_overloaded());
        let names: Vec<&str> = stuck.map(|mode| mode.mode.as_str()).collect();
        let names = visible(&names.join(", "));
        (!names.is_empty()).then(|| format!("Still overloaded after the fault (metastable): {names}"))
    }

    /// Names the modes that answered the most requests, and the most critical ones, with their cost.
    fn choices(&self) -> Vec<String> {
        let kept: Vec<&ModeRecord> =
            self.overloaded().into_iter().filter(|mode| mode.failed == 0 && !mode.stays_overloaded()).collect();
        let best = |what: &str, figure: &str, then: &str| {
            // The first of equal modes is the simplest one.
            let mode = kept.iter().rev().max_by_key(|mode| (mode.figure(figure), mode.figure(then)))?;
            let (name, share, refused) = (visible(&mode.mode), mode.figure(figure)?, mode.figure(REFUSED)?);
            let attempts = mode.attempts();
            Some(format!("Most {what}: {name}, {share} % for {attempts:.2} attempts, {refused} % refused"))
        };
        let critical = best("critical answers", ANSWERED[0], ANSWERED_OF_ALL);
        best("answers", ANSWERED_OF_ALL, ANSWERED[0]).into_iter().chain(critical).collect()
    }

    /// Names the modes that stayed overloaded, and the best ones.
    pub(super) fn overload_sentences(&self) -> Vec<String> {
        self.stuck().into_iter().chain(self.choices()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_sentence_names_the_modes_that_stay_overloaded() {
        let mode = |name: &str, after: u64, [answered, critical, refused]: [u64; 3]| {
            let figures = [
                ("goodput-before", 500),
                ("goodput-during", 20),
                ("goodput-after", after),
                ("answered-percent", answered),
                ("critical-answered-percent", critical),
                ("refused-percent", refused),
                ("attempts-per-100-requests", 104),
            ];
            let figures = figures.into_iter().chain((after > 400).then_some(("recovery-ns", 300_000_000)));
            let figures = figures.map(|(name, value)| (name.to_owned(), value)).collect();
            ModeRecord { mode: name.to_owned(), figures, ..ModeRecord::default() }
        };
        let modes = vec![
            mode("retry", 3, [30, 31, 0]),
            mode("deadlines", 495, [96, 95, 1]),
            mode("layered", 420, [88, 100, 12]),
        ];
        let comparison = Study::from_records(modes);
        let comparison = super::super::Report::new(&comparison, vec![Vec::new(); comparison.modes.len()]);
        let text = comparison.summary();
        assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
        let lines: Vec<&str> = text.lines().collect();
        assert_eq!(lines[0], "Still overloaded after the fault (metastable): retry");
        assert!(text.contains("not seen") && text.contains("0.3 s"), "{text}");
        let choices = [
            "Most answers: deadlines, 96 % for 1.04 attempts, 1 % refused",
            "Most critical answers: layered, 100 % for 1.04 attempts, 12 % refused",
        ];
        assert_eq!(lines[lines.len() - 2..], choices);
        assert_eq!(comparison.overload_sentences(), [&lines[..1], &choices[..]].concat());
        // Nothing was partitioned, so the page says nothing about partitions.
        let page = comparison.page();
        assert!(page.contains("id=\"overload\"") && !page.contains("partition"), "{page}");
        assert_eq!(Study::default().overload_text(), None);
    }
}
