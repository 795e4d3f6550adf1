//! The answer of a comparison on one screen of the terminal. If it is too long, it leaves out what matters least.

use super::conditions::Conditions;
use super::table::{Table, meanings};
use super::text::{MODES, NARROW, joined, lines};
use super::workloads::Workload;
use super::{MeasuredMode, Report, distinct};
use crate::text::{counted, listed, visible};

/// A screen has 40 lines, and the command adds two with the paths of pages.
const LINES: usize = 38;
/// A summary drops figures before it shows fewer modes than these.
const FEW_MODES: usize = 4;

/// The parts that a summary shows.
#[derive(Clone, Copy)]
struct Extent {
    has_paths: bool,
    has_minor_columns: bool,
    modes: usize,
    /// The most blocks of tables.
    blocks: usize,
}

impl Extent {
    /// From the longest to the shortest.
    fn all() -> impl Iterator<Item = Extent> {
        let whole = Extent { has_paths: true, has_minor_columns: true, modes: MODES, blocks: usize::MAX };
        let without_paths = Extent { has_paths: false, ..whole };
        let plain = Extent { has_minor_columns: false, ..without_paths };

        let fewer_modes = (FEW_MODES..=MODES).rev().map(move |modes| Extent { modes, ..plain });
        let fewer_blocks = (0..LINES / 4).rev().map(move |blocks| Extent { modes: FEW_MODES, blocks, ..plain });
        [whole, without_paths].into_iter().chain(fewer_modes).chain(fewer_blocks)
    }
}

/// The modes of the tables, by workload, and those that have no room.
struct Shown<'a> {
    tables: Vec<(&'a Workload<'a>, Vec<&'a MeasuredMode>)>,
    left_out: Vec<&'a MeasuredMode>,
}

/// Some columns of a table, as text.
struct Block {
    text: String,
    /// True for the measurements that only its system has.
    is_own: bool,
}

impl Report<'_> {
    /// Returns the answer in 80 columns, on one screen. Of many modes, it shows the most important ones.
    pub fn summary(&self) -> String {
        let mut text = String::new();
        for extent in Extent::all() {
            text = self.summary_of(extent);
            if text.lines().count() <= LINES {
                break;
            }
        }
        text
    }

    fn summary_of(&self, extent: Extent) -> String {
        let workloads = self.workloads();
        let Shown { tables: shown, left_out } = self.shown(&workloads, extent.modes);
        let conditions = Conditions::of(shown.iter().flat_map(|(_, modes)| modes).map(|mode| &mode.record));

        // A sweep is the question, so its blocks are the last to go.
        let mut blocks =
            Vec::from_iter(self.sweep_blocks(NARROW).into_iter().map(|text| Block { text, is_own: false }));
        let mut results = self.sweep_sentences();
        let mut lacks_figures = false;
        for (workload, modes) in &shown {
            let mut tables = self.first_screen(modes, &conditions);
            if !extent.has_minor_columns {
                tables.iter_mut().for_each(|table| lacks_figures |= table.remove_minor());
            }
            blocks.extend(self.blocks_of(workload, &tables));

            if extent.has_paths {
                results.extend(self.deciding_paths(modes));
            }
            results.extend(self.queueing(modes));
            results.extend(self.blocking(&self.chosen(&workload.modes)));
            results.extend(tables.into_iter().filter_map(|table| table.result));
        }
        lacks_figures |= blocks.len() > extent.blocks;
        let blocks = most_important(blocks, extent.blocks);

        let mut below = joined(footnotes(&blocks, &conditions));
        below.extend(joined(distinct(self.scenario.notes.iter().map(|note| visible(note)))));
        below.extend(omissions(&left_out, lacks_figures));
        below.extend(self.hint());

        let mut parts = vec![self.opening(shown.first().map(|(workload, _)| *workload))];
        parts.extend(self.other_faults());
        parts.extend(blocks);
        parts.extend(lines(results.into_iter().chain(self.rejected(extent.modes))));
        parts.extend(lines(below));
        parts.join("\n\n")
    }

    /// Only the first table may be incomplete.
    fn shown<'a>(&self, workloads: &'a [Workload<'a>], mut room: usize) -> Shown<'a> {
        let mut shown = Shown { tables: Vec::new(), left_out: Vec::new() };
        for workload in workloads {
            let chosen = self.chosen(&workload.modes);
            let has_room = shown.tables.is_empty() || chosen.len() <= room;
            let modes = if has_room { self.selected(&chosen, room) } else { Vec::new() };

            shown.left_out.extend(chosen.iter().filter(|mode| !modes.iter().any(|other| std::ptr::eq(**mode, *other))));
            room -= modes.len();
            if !modes.is_empty() {
                shown.tables.push((workload, modes));
            }
        }
        shown
    }

    /// The first block says what sets its tables apart.
    fn blocks_of(&self, workload: &Workload<'_>, tables: &[Table<'_>]) -> Vec<Block> {
        let mut blocks = Vec::new();
        for (at, table) in tables.iter().enumerate() {
            blocks.extend(table.blocks(NARROW).into_iter().map(|text| Block { text, is_own: at > 0 }));
        }

        let title = lines(self.sweep.iter().map(|sweep| sweep.scope()).chain(workload.apart.clone()));
        if let Some((title, first)) = title.zip(blocks.first_mut()) {
            first.text = format!("{title}\n{}", first.text);
        }
        blocks
    }

    /// Returns the overview, and each table that all of the modes are in.
    fn first_screen<'a>(&self, modes: &[&'a MeasuredMode], conditions: &Conditions) -> Vec<Table<'a>> {
        let mut table = self.overview(modes);
        if self.scenario.need.is_empty() || self.qualified() == 0 {
            table.add_promises(conditions);
        } else {
            table.rows.iter_mut().for_each(|row| row.name.extend(conditions.mark(row.mode)));
        }
        let own = self.own_tables(modes).into_iter().chain(self.agreement(modes));
        [table].into_iter().chain(own.filter(|own| own.rows.len() == modes.len())).map(Table::simplified).collect()
    }

    /// Selects up to `most` of the chosen modes, in their order. If they are not ranked, those that broke a promise come
    /// first, then the first of each system, those that avoid blocking, the most available one, the fastest one, and the
    /// first one with each promise.
    fn selected<'a>(&self, modes: &[&'a MeasuredMode], most: usize) -> Vec<&'a MeasuredMode> {
        if !self.scenario.need.is_empty() {
            return modes.iter().copied().take(most).collect();
        }
        let all = || 0..modes.len();
        let firsts = |key: fn(&MeasuredMode) -> &str| {
            all().filter(move |at| modes[..*at].iter().all(|other| key(other) != key(modes[*at])))
        };
        let available =
            |at: &usize| modes[*at].availability().map(|all| all.mean).or(modes[*at].minority.availability());
        let important = (all().filter(|at| modes[*at].failed > 0))
            .chain(firsts(|mode| &mode.system))
            .chain(all().filter(|at| self.avoids_blocking(modes[*at])))
            .chain(all().reduce(|best, at| if available(&at) > available(&best) { at } else { best }))
            .chain(all().min_by(|one, other| modes[*one].mean_latency().total_cmp(&modes[*other].mean_latency())))
            .chain(firsts(|mode| mode.promise()))
            .chain(all());
        let mut selected = distinct(important);
        selected.truncate(most);
        all().filter(|at| selected.contains(at)).map(|at| modes[at]).collect()
    }
}

/// Keeps the first block longest, and then a system's own measurements, which set its modes apart.
fn most_important(mut blocks: Vec<Block>, most: usize) -> Vec<String> {
    while blocks.len() > most {
        let general = blocks.iter().rposition(|block| !block.is_own);
        blocks.remove(general.filter(|at| *at > 0).unwrap_or(blocks.len() - 1));
    }
    blocks.into_iter().map(|block| block.text).collect()
}

/// Explains the marks and signs that these blocks show.
fn footnotes(blocks: &[String], conditions: &Conditions) -> Vec<String> {
    let words = || blocks.iter().flat_map(|block| block.split_whitespace());
    let shown = conditions.footnotes().filter(|(mark, _)| words().any(|word| word.ends_with(*mark)));
    shown.map(|(_, note)| note).chain(meanings(|sign| words().any(|word| word == sign))).collect()
}

/// Example: `6 more modes of raft-kv, and more figures: see the report`.
fn omissions(modes: &[&MeasuredMode], lacks_figures: bool) -> Option<String> {
    let systems = visible(&listed(&distinct(modes.iter().map(|mode| &mode.system))));
    let more_modes = format!("{} of {systems}", counted(modes.len() as u64, "more mode"));

    let omitted = match (modes.is_empty(), lacks_figures) {
        (true, false) => return None,
        (true, true) => "More figures".to_owned(),
        (false, false) => more_modes,
        (false, true) => format!("{more_modes}, and more figures"),
    };
    Some(format!("{omitted}: see the report, or add --verbose"))
}
