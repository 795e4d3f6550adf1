//! The terminal text of a comparison: one screen, or with `--verbose` a row for each mode.

use comfy_table::{CellAlignment, Table, presets};
use shakedown_checkers::sorting::SharedSort;

use super::conditions::Conditions;
use super::own_table::{DASH, NOT_MEASURED};
use super::{Comparison, ModeRecord, firsts};
use crate::page::text::{counted, visible};
use crate::terminal::{LINES, paragraph};

impl Comparison {
    /// Returns the most important modes of each system in 80 columns. It fits into 18 lines, unless some systems have a
    /// table of their own, which shows all modes.
    pub fn summary(&self) -> String {
        let promises = match self.modes.iter().filter(|mode| mode.failed > 0).count() {
            0 => format!("{}: each kept what it promises", self.headline()),
            failed => format!("{}: {failed} broke a promise", self.headline()),
        };
        let mut lines: Vec<String> = self.stuck().into_iter().chain([promises]).collect();
        lines.push(String::new());
        for table in self.overload_text().into_iter().chain(self.own_tables().map(|table| table.text())) {
            lines.extend(table.lines().map(str::to_owned));
            lines.push(String::new());
        }
        if self.side_by_side().next().is_none() {
            lines.pop();
            return lines.join("\n");
        }
        lines.push(format!("{:30}  {:19}  majority  minority  p50 ms", "", "promises"));
        let systems: Vec<&str> = firsts(self.side_by_side()).into_iter().map(|mode| &*mode.system).collect();
        let notes =
            |modes: &[&ModeRecord]| Conditions::of(modes.iter().copied()).notes().map(|notes| paragraph(&notes));
        let notes_of_all = notes(&self.side_by_side().collect::<Vec<_>>()).map_or(0, |notes| notes.lines().count());
        // Besides the rows, there are a blank line, an explanation, the number of other modes and the caller's line.
        let others = lines.len() + systems.len() + notes_of_all + 3;
        let shown = self.selected((LINES - 2).saturating_sub(others).max(systems.len()));
        let conditions = Conditions::of(shown.iter().copied());
        for system in systems {
            lines.push(visible(system));
            for mode in shown.iter().filter(|mode| mode.system == system) {
                let promise = conditions.promise(mode);
                let p50 = mode.calm.p50_ms.map_or(DASH.to_owned(), |time| format!("{time:.0}"));
                let (majority, minority) = (mode.majority.percent(), mode.minority.percent());
                lines.push(format!(
                    "  {:28}  {promise:19}  {majority:>8}  {minority:>8}  {p50:>6}",
                    visible(&mode.mode)
                ));
            }
        }
        lines.push(String::new());
        lines.extend(notes(&shown));
        let has_dash = lines.iter().any(|line| line.contains(&format!("  {DASH}")));
        let dash = if has_dash { "; –: no requests" } else { "" };
        lines.push(format!("Majority, minority: availability on each side of a partition{dash}"));
        let more = self.side_by_side().count() - shown.len();
        if more > 0 {
            lines.push(format!("{} and all anomalies: see the report", counted(more as u64, "more mode")));
        }
        lines.join("\n")
    }

    /// Selects up to `most` modes. Those that broke a promise come first, then for each system its first mode, the most
    /// available one on the minority side, the fastest one, and the first one with each promise.
    fn selected(&self, most: usize) -> Vec<&ModeRecord> {
        let modes: Vec<&ModeRecord> = self.side_by_side().collect();
        let systems: Vec<&str> = firsts(self.side_by_side()).into_iter().map(|mode| &*mode.system).collect();
        let of = |system: &str| self.side_by_side().filter(move |mode| mode.system == system).collect::<Vec<_>>();
        let available = |mode: &&&ModeRecord| (mode.minority.availability().unwrap_or(0.0) * 1e3) as u64;
        let slow = |mode: &&&ModeRecord| mode.calm.p50_ms.map_or(u64::MAX, |time| (time * 1e3) as u64);
        let first_of = |system: &&str| of(system).first().copied();
        let most_available = |system: &&str| of(system).iter().rev().max_by_key(available).copied();
        let fastest = |system: &&str| of(system).iter().min_by_key(slow).copied();
        // The first mode of its system with this promise.
        let promises_first = |at: usize, mode: &ModeRecord| {
            let is_same = |other: &ModeRecord| (&other.system, other.promise()) == (&mode.system, mode.promise());
            !modes[..at].iter().copied().any(is_same)
        };
        let ranked = (self.side_by_side().filter(|mode| mode.failed > 0))
            .chain(systems.iter().filter_map(first_of))
            .chain(systems.iter().filter_map(most_available))
            .chain(systems.iter().filter_map(fastest))
            .chain(self.side_by_side().enumerate().filter(|(at, mode)| promises_first(*at, mode)).map(|(_, mode)| mode))
            .chain(self.side_by_side());
        let mut selected: Vec<&ModeRecord> = Vec::new();
        for mode in ranked {
            if selected.len() < most && !selected.iter().any(|known| std::ptr::eq(*known, mode)) {
                selected.push(mode);
            }
        }
        selected.shared_sort_by_key(|mode| self.modes.iter().position(|known| std::ptr::eq(known, *mode)));
        selected
    }

    /// Returns the comparison as terminal text: a table of all modes, and a sentence on the most important ones.
    pub fn text(&self) -> String {
        let mut table = Table::new();
        table.load_style(presets::NOTHING);
        table.set_header([
            "",
            "promises",
            "no faults",
            "majority side",
            "minority side",
            "one down",
            "p50 ms",
            "p99 ms",
            "messages",
            "copies",
            "client waits ms",
        ]);
        let shown = |time: Option<f64>| time.map_or(DASH.to_owned(), |time| format!("{time:.0}"));
        let conditions = Conditions::of(self.partitioned());
        for mode in self.partitioned() {
            table.add_row([
                mode.name(),
                conditions.promise(mode),
                mode.calm.percent(),
                mode.majority.percent(),
                mode.minority.percent(),
                mode.one_dead.percent(),
                shown(mode.calm.p50_ms),
                shown(mode.calm.p99_ms),
                format!("{:.0}", mode.added_messages_per_operation),
                mode.copies_shown(),
                shown(mode.client_waits_ms),
            ]);
        }
        for column in 2..11 {
            if let Some(column) = table.column_mut(column) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        let table = self.partitioned().next().map(|_| table.to_string());
        let dash = table.as_ref().filter(|table| table.contains(&format!(" {DASH}"))).map(|_| NOT_MEASURED.to_owned());
        let notes = conditions.notes().filter(|_| self.side_by_side().next().is_some());
        let own = self.own_tables().map(|table| table.text());
        let tables: Vec<String> =
            self.overload_text().into_iter().chain(own).chain(table).chain(notes).chain(dash).collect();
        format!("{}\n\n  {}", tables.join("\n\n"), self.sentences().join("\n  "))
    }

    /// Describes the modes under a constant load, then the first mode of each other system, and the one with the best
    /// service on the minority side if that is clearly better.
    pub(super) fn sentences(&self) -> Vec<String> {
        let mut modes: Vec<&ModeRecord> = Vec::new();
        for first in firsts(self.side_by_side()) {
            let served = |mode: &&ModeRecord| mode.minority.availability().unwrap_or(0.0);
            let of_system = self.side_by_side().filter(|mode| mode.system == first.system);
            let best = of_system.max_by(|a, b| served(a).total_cmp(&served(b)));
            modes.push(first);
            modes.extend(best.filter(|best| served(best) > served(&first) + 0.2));
        }
        let overload = self.overload_sentences().into_iter();
        let own = self.own_tables().filter_map(|table| table.result);
        overload.chain(own).chain(modes.into_iter().map(ModeRecord::sentence)).collect()
    }
}
