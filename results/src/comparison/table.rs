//! A table with a row for each mode, for the terminal and the page. Columns that do not fit continue in another
//! block.

use std::ops::Range;

use askama::Template;

use super::cell::{Cell, DASH};
use super::conditions::Conditions;
use super::risk::NEVER_WITH_CLOCKS;
use super::survival::ENDLESS;
use super::{MeasuredMode, Study};
use crate::terminal::paragraph;

const NOT_MEASURED: &str = "–: not measured, or too few requests or answers for a figure";

/// The quantity in several groups of columns, in two lines.
pub(super) type Topic<'a> = [&'a str; 2];

/// The topic of columns whose headings name their own unit.
pub(super) const NO_TOPIC: Topic<'static> = ["", ""];

/// Estimates for the page, in pixels: the room on a screen of 1,280, a character, and the padding of a cell.
const PAGE_PIXELS: usize = 1_220;
const CHARACTER_PIXELS: usize = 8;
const PADDING_PIXELS: usize = 16;
/// A longer text in a cell of the page is wrapped.
const WRAPPED_CHARACTERS: usize = 40;

#[derive(Template)]
#[template(path = "compare.table.html", whitespace = "minimize")]
pub(super) struct Table<'a> {
    pub title: String,
    pub rows: Vec<Row<'a>>,
    pub columns: Vec<Column>,
    /// Explanations without which the numbers mislead. They stand below the table.
    pub legend: Vec<String>,
    /// A sentence on the result.
    pub result: Option<String>,
    /// An explanation of the columns, for the page.
    pub note: &'static str,
}

pub(super) struct Row<'a> {
    pub mode: &'a MeasuredMode,
    pub name: String,
}

pub(super) struct Column {
    topic: [String; 2],
    group: String,
    name: String,
    /// True if the group is only the first line of the name, which the terminal breaks to save room.
    is_wrapped: bool,
    cells: Vec<Cell>,
}

impl Column {
    fn group_on_page(&self) -> &str {
        if self.is_wrapped { "" } else { &self.group }
    }

    fn name_on_page(&self) -> String {
        if !self.is_wrapped {
            return self.name.clone();
        }

        let space = if self.group.ends_with('-') { "" } else { " " };
        format!("{}{space}{}", self.group, self.name)
    }

    /// Returns true for columns of numbers, which are aligned to the right. This is only layout, so the text decides.
    fn is_number(&self) -> bool {
        let is_number = |cell: &Cell| {
            cell.class == "poor"
                || cell.text.starts_with("never")
                || cell.text.starts_with(|first: char| first.is_ascii_digit())
        };
        self.cells.iter().any(is_number) || self.cells.iter().all(Cell::is_dash)
    }

    fn topic(&self) -> Topic<'_> {
        [&self.topic[0], &self.topic[1]]
    }

    fn pixels(&self) -> usize {
        let name = self.name_on_page();
        let texts = self.cells.iter().flat_map(|cell| [&cell.text, &cell.range]).chain([&name]);
        let characters = texts.map(|text| text.chars().count()).max().unwrap_or(0);
        characters.min(WRAPPED_CHARACTERS) * CHARACTER_PIXELS + PADDING_PIXELS
    }

    /// Returns the name and the cells, all of the same width.
    fn lines(&self) -> Vec<String> {
        let cells = self.cells.iter().map(|cell| format!("{}{}", cell.text, cell.spread));
        let lines: Vec<String> = std::iter::once(self.name.clone()).chain(cells).collect();
        let (width, is_number) = (widest(&lines), self.is_number());
        lines.iter().map(|line| if is_number { format!("{line:>width$}") } else { format!("{line:width$}") }).collect()
    }
}

impl<'a> Table<'a> {
    pub(crate) fn new(study: &Study, title: impl Into<String>, modes: &[&'a MeasuredMode]) -> Table<'a> {
        let rows = modes.iter().map(|mode| Row { mode, name: study.label(mode) }).collect();
        Table { title: title.into(), rows, columns: Vec::new(), legend: Vec::new(), result: None, note: "" }
    }

    pub(crate) fn add(&mut self, topic: Topic<'_>, group: &str, name: &str, cell: &dyn Fn(&MeasuredMode) -> Cell) {
        self.columns.push(Column {
            topic: topic.map(str::to_owned),
            group: group.to_owned(),
            name: name.to_owned(),
            is_wrapped: false,
            cells: self.rows.iter().map(|row| cell(row.mode)).collect(),
        });
    }

    /// Adds a column whose name takes two lines in the terminal, and one on the page.
    pub(crate) fn add_wrapped(&mut self, [above, below]: [&str; 2], cell: &dyn Fn(&MeasuredMode) -> Cell) {
        self.add(NO_TOPIC, above, below, cell);
        self.columns.last_mut().expect("a column was just added").is_wrapped = true;
    }

    /// Adds a column unless it has only dashes, and returns true if it did.
    pub(crate) fn add_measured(&mut self, group: &str, name: &str, cell: &dyn Fn(&MeasuredMode) -> Cell) -> bool {
        let is_measured = self.rows.iter().any(|row| !cell(row.mode).is_dash());
        if is_measured {
            self.add(NO_TOPIC, group, name, cell);
        }
        is_measured
    }

    /// Removes the legend, and the notation that needs one.
    pub(crate) fn simplified(mut self) -> Table<'a> {
        self.columns.iter_mut().flat_map(|column| &mut column.cells).for_each(Cell::simplify);
        Table { legend: Vec::new(), ..self }
    }

    pub(crate) fn has_column(&self, name: &str) -> bool {
        self.columns.iter().any(|column| column.name == name)
    }

    /// Adds the strongest promise of each mode as the first column, with its condition in the legend.
    pub(crate) fn with_promises(mut self) -> Table<'a> {
        let conditions = Conditions::new(self.rows.iter().map(|row| &row.mode.record));
        let class = |mode: &MeasuredMode| if mode.failed > 0 { "invalid" } else { "" };
        self.add(NO_TOPIC, "", "promises", &|mode| Cell { class: class(mode), ..Cell::text(conditions.promise(mode)) });
        self.columns.rotate_right(1);

        self.legend.splice(0..0, conditions.footnotes());
        self
    }

    /// Returns the legend, which also explains dashes and footnotes.
    pub(crate) fn explanations(&self) -> Vec<String> {
        let is_used = |sign: &str| self.columns.iter().flat_map(|column| &column.cells).any(|cell| cell.text == sign);
        self.legend.iter().cloned().chain(meanings(is_used)).collect()
    }

    /// Divides the columns into tables that fit the page. A topic is split only if it is too wide by itself.
    fn page_blocks(&self) -> Vec<Range<usize>> {
        let names = self.rows.iter().map(|row| row.name.chars().count()).max().unwrap_or(0);
        let room = PAGE_PIXELS.saturating_sub(names * CHARACTER_PIXELS + PADDING_PIXELS);

        let mut blocks: Vec<Range<usize>> = Vec::new();
        let mut start = 0;
        for topic in self.columns.chunk_by(|one, other| one.topic == other.topic) {
            let parts = if pixels(topic) <= room { vec![topic] } else { topic.chunk_by(same_group).collect() };
            for part in parts {
                let end = start + part.len();
                match blocks.last_mut() {
                    Some(last) if pixels(&self.columns[last.start..end]) <= room => last.end = end,
                    _ => blocks.push(start..end),
                }
                start = end;
            }
        }
        if blocks.is_empty() { vec![Range::default()] } else { blocks }
    }

    /// Returns the headings above the names of some columns: rows of texts, each with the number of its columns.
    fn headings(&self, block: &Range<usize>) -> Vec<Vec<(String, usize)>> {
        let columns = &self.columns[block.clone()];
        let topics = columns.chunk_by(|one, other| one.topic == other.topic);
        let topics = topics.map(|columns| (columns[0].topic.join(" ").trim().to_owned(), columns.len())).collect();
        let groups = columns.chunk_by(same_group).map(|columns| (columns[0].group_on_page().to_owned(), columns.len()));
        let rows: [Vec<(String, usize)>; 2] = [topics, groups.collect()];
        rows.into_iter().filter(|row| row.iter().any(|(text, _)| !text.is_empty())).collect()
    }

    /// Returns the columns of a block, each with its classes on the page.
    fn classed(&self, block: &Range<usize>) -> Vec<(&Column, String)> {
        let classes = |at: usize| {
            let begins_group = at == 0 || !same_group(&self.columns[at - 1], &self.columns[at]);
            let classes = [self.columns[at].is_number().then_some("right"), begins_group.then_some("begins")];
            classes.into_iter().flatten().collect::<Vec<_>>().join(" ")
        };
        block.clone().map(|at| (&self.columns[at], classes(at))).collect()
    }

    /// Returns the blocks, the legend and the result.
    pub(crate) fn text(&self, width: usize) -> String {
        let below = self.explanations().into_iter().chain(self.result.clone()).map(|text| paragraph(&text));
        std::iter::once(self.blocks(width).join("\n\n")).chain(below).collect::<Vec<_>>().join("\n")
    }

    /// Returns the rows in blocks of at most `width` columns. Columns stand closer if that saves a block.
    pub(crate) fn blocks(&self, width: usize) -> Vec<String> {
        let [airy, close] = [3, 2].map(|gap| self.packed(width, gap));
        if close.len() < airy.len() { close } else { airy }
    }

    /// Distributes the groups of columns, with `gap` spaces between them. A block has one topic, which stands in its
    /// corner. Groups without a topic go into the last block that has room, together if possible.
    fn packed(&self, width: usize, gap: usize) -> Vec<String> {
        let mut layout = Layout { rows: &self.rows, width, gap, blocks: Vec::new() };
        for columns in self.columns.chunk_by(|one, other| one.topic == other.topic) {
            let groups = columns.chunk_by(same_group).map(|group| group_lines(group, 2)).collect();
            layout.add(columns[0].topic(), groups);
        }
        layout.blocks.iter().map(|block| layout.text(block)).collect()
    }
}

/// The blocks of a table in the terminal.
struct Layout<'a> {
    rows: &'a [Row<'a>],
    width: usize,
    gap: usize,
    blocks: Vec<Block<'a>>,
}

struct Block<'a> {
    topic: Topic<'a>,
    groups: Vec<GroupLines>,
}

/// The text of a group of columns, from its heading to its last row.
type GroupLines = Vec<String>;

impl<'a> Layout<'a> {
    fn add(&mut self, topic: Topic<'a>, groups: Vec<GroupLines>) {
        // The only block takes the topic if it has none, so that the groups can join it.
        if let [only] = &self.blocks[..]
            && only.topic == NO_TOPIC
            && self.fits(topic, &only.groups, &groups)
        {
            self.blocks[0].topic = topic;
        }

        // Groups without a topic get a new block if only that keeps them together.
        let fits_nowhere = self.blocks.iter().all(|block| !self.fits(block.topic, &block.groups, &groups));
        if topic == NO_TOPIC && fits_nowhere && self.fits(topic, &[], &groups) {
            self.blocks.push(Block { topic, groups });
            return;
        }

        for group in groups {
            match self.blocks.iter().rposition(|block| self.accepts(block, topic, &group)) {
                Some(last) => self.blocks[last].groups.push(group),
                None => self.blocks.push(Block { topic, groups: vec![group] }),
            }
        }
    }

    fn accepts(&self, block: &Block<'_>, topic: Topic<'_>, group: &GroupLines) -> bool {
        (topic == NO_TOPIC || topic == block.topic)
            && self.fits(block.topic, &block.groups, std::slice::from_ref(group))
    }

    fn fits(&self, topic: Topic<'_>, groups: &[GroupLines], added: &[GroupLines]) -> bool {
        let groups_width: usize = groups.iter().chain(added).map(|group| self.gap + widest(group)).sum();
        widest(&self.first_column(topic)) + groups_width <= self.width
    }

    fn first_column(&self, topic: Topic<'_>) -> Vec<String> {
        topic.map(str::to_owned).into_iter().chain(self.rows.iter().map(|row| row.name.clone())).collect()
    }

    fn text(&self, block: &Block<'_>) -> String {
        let mut parts = vec![self.first_column(block.topic)];
        parts.extend_from_slice(&block.groups);

        let lines = side_by_side(&parts, self.gap);
        lines.iter().map(|line| line.trim_end()).filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n")
    }
}

/// Explains the signs that cells have in place of a figure.
pub(super) fn meanings(is_used: impl Fn(&str) -> bool) -> impl Iterator<Item = String> {
    let signs = [[DASH, NOT_MEASURED], NEVER_WITH_CLOCKS, ENDLESS].into_iter();
    signs.filter(move |[sign, _]| is_used(sign)).map(|[_, meaning]| meaning.to_owned())
}

fn same_group(one: &Column, other: &Column) -> bool {
    one.topic == other.topic && one.group == other.group && !one.group.is_empty()
}

/// The estimated width of columns on the page, with the headings of their groups.
fn pixels(columns: &[Column]) -> usize {
    let of_group = |group: &[Column]| {
        let heading = group[0].group_on_page().chars().count() * CHARACTER_PIXELS + PADDING_PIXELS;
        heading.max(group.iter().map(Column::pixels).sum())
    };
    let of_topic = |topic: &[Column]| {
        let heading = topic[0].topic.join(" ").chars().count() * CHARACTER_PIXELS + PADDING_PIXELS;
        heading.max(topic.chunk_by(same_group).map(of_group).sum())
    };
    columns.chunk_by(|one, other| one.topic == other.topic).map(of_topic).sum()
}

pub(super) fn widest(lines: &[String]) -> usize {
    lines.iter().map(|line| line.chars().count()).max().unwrap_or(0)
}

/// Returns the heading of a group above its columns.
fn group_lines(columns: &[Column], gap: usize) -> Vec<String> {
    let mut lines = side_by_side(&columns.iter().map(Column::lines).collect::<Vec<_>>(), gap);
    lines.insert(0, columns[0].group.clone());
    let width = widest(&lines);
    lines.iter().map(|line| format!("{line:>width$}")).collect()
}

pub(super) fn side_by_side(parts: &[Vec<String>], gap: usize) -> Vec<String> {
    let padded = |part: &Vec<String>, at: usize| format!("{:1$}", part[at], widest(part));
    let line = |at| parts.iter().map(|part| padded(part, at)).collect::<Vec<_>>().join(&" ".repeat(gap));
    (0..parts[0].len()).map(line).collect()
}
