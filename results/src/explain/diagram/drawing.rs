//! Draws the diagram as SVG: a column for each lane, and time downwards, not to scale.
//!
//! Each label has a line of its own, and may extend over other lanes.

mod columns;
mod label;

use askama::Template;
use shakedown_checkers::sorting::SharedSort;

use super::statements::{self, Table};
use super::view::View;
use super::{Arrow, Condition, Delivery, Diagram, Kind, Lane, Row};
use crate::text::{seconds, visible};
use columns::{Columns, Heading};
use label::Label;

/// Lengths are in pixels.
const WIDTH: i32 = 860;
/// The width of the column of times.
const MARGIN: i32 = 50;
const HEADER: i32 = 32;
const ROW: i32 = 21;
/// The heights of a line of a step's effects, and of its lost messages.
const LINE: i32 = 13;
const LOST: i32 = 12;
/// The distance of an arrow from the top of its row. The label is above it.
const ARROW: i32 = 16;

#[derive(Template)]
#[template(path = "diagram.html")]
struct Figure<'a> {
    short: Picture,
    long: Option<Picture>,
    legend: Vec<&'static str>,
    table: Table,
    diagram: &'a Diagram,
}

struct Picture {
    /// True if the picture must scroll, because it has too many lanes to be scaled down.
    is_wide: bool,
    width: i32,
    height: i32,
    headings: Vec<Heading>,
    /// Drawn behind the rows.
    background: Vec<Shape>,
    rows: Vec<DrawnRow>,
    left_out: Option<String>,
}

struct Shape {
    class: &'static str,
    path: String,
}

struct DrawnRow {
    sentence: String,
    whole: String,
    /// The fragment that selects the row in the timeline and the trace: `op=3`, or `t=1.20..1.35`.
    selects: String,
    step: Option<usize>,
    is_wrong: bool,
    top: i32,
    height: i32,
    /// Empty if the previous row has the same time.
    time: String,
    shapes: Vec<Shape>,
    labels: Vec<Label>,
}

pub fn html(short: &View<'_>, long: Option<&View<'_>>) -> String {
    if short.rows.is_empty() {
        return String::new();
    }

    let diagram = short.diagram;
    let table = statements::table(&diagram.statements, diagram.statements_left_out.unwrap_or(0));
    let figure = Figure { short: picture(short), long: long.map(picture), legend: legend(short), table, diagram };
    figure.render().expect("writing to memory does not fail")
}

/// Explains the signs that the view uses and that have no label.
fn legend(view: &View<'_>) -> Vec<&'static str> {
    let has = |test: &dyn Fn(&Row) -> bool| view.rows.iter().any(|row| test(row));
    let is_in = |condition| {
        let lanes = &view.diagram.lanes;
        has(&|row| lanes.iter().any(|lane| lane.state_at(row.at).is_some_and(|state| state.condition == condition)))
    };
    let signs = [
        (has(&|row| !row.values.is_empty()), "highlighted: has a value of the proof"),
        (has(&|row| row.kind == Kind::Step), "below a message: what its receiver did"),
        (has(&|row| row.has(Delivery::Lost) || !row.lost.is_empty()), "✕ lost"),
        (has(&|row| row.has(Delivery::Late) || row.has(Delivery::Pending)), "dashed arrow: late, or still under way"),
        (has(&|row| row.kind == Kind::Log), "“log line”"),
        (is_in(Condition::Leading), "thick lane: leads"),
        (is_in(Condition::Down), "dotted lane: down or paused"),
        (has(&|row| row.kind == Kind::Fault && !row.lanes.is_empty()), "shaded lane: under a fault"),
    ];
    signs.into_iter().filter_map(|(is_used, words)| is_used.then_some(words)).collect()
}

fn rectangle(class: &'static str, x: i32, y: i32, width: i32, height: i32) -> Shape {
    Shape { class, path: format!("M{x} {y}h{width}v{height}h{}z", -width) }
}

fn picture(view: &View<'_>) -> Picture {
    let columns = Columns::of(view);
    let mut tops = vec![HEADER];
    for row in &view.rows {
        let lines = Label::of_effects(row, &columns, 0).len() as i32;
        let below = if row.lost.is_empty() { lines.min(1) * LOST / 2 } else { LOST };
        tops.push(tops[tops.len() - 1] + ROW + LINE * lines + below);
    }

    let mut background = bands(view, &columns, &tops);
    background.extend(lifelines(view, &columns, &tops));
    let rows = view.rows.iter().enumerate().map(|(position, row)| {
        let is_new_time = position == 0 || seconds(view.rows[position - 1].at) != seconds(row.at);
        let mut labels = vec![Label::of(row, &columns, tops[position])];
        labels.extend(Label::of_effects(row, &columns, tops[position]));
        DrawnRow {
            sentence: row.sentence(),
            whole: row.whole.lines().map(visible).collect::<Vec<_>>().join("\n"),
            selects: selection(row),
            step: row.step,
            is_wrong: row.is_wrong,
            top: tops[position],
            height: tops[position + 1] - tops[position],
            time: if is_new_time { seconds(row.at) } else { String::new() },
            shapes: shapes(row, &labels[0], &columns, tops[position], tops[position + 1]),
            labels,
        }
    });
    Picture {
        is_wide: columns.width > WIDTH,
        width: columns.width,
        height: tops[view.rows.len()] + 3,
        headings: columns.headings(view.rows.first().map_or(0, |row| row.at)),
        background,
        rows: rows.collect(),
        left_out: view.left_out(),
    }
}

fn selection(row: &Row) -> String {
    let [from, to] = row.transit.unwrap_or([row.since.unwrap_or(row.at), row.at]);
    match row.operation {
        Some(index) => format!("op={index}"),
        None => format!("t={}..{}", seconds(from), seconds(to.max(row.until.unwrap_or(0)))),
    }
}

/// Shades the rows of faults and of the failure, and the lanes of a fault's targets while it lasts.
fn bands(view: &View<'_>, columns: &Columns<'_>, tops: &[i32]) -> Vec<Shape> {
    let mut shapes = Vec::new();
    for (position, row) in view.rows.iter().enumerate() {
        let across = |class| rectangle(class, 0, tops[position] + 1, columns.width, ROW - 1);
        if row.kind == Kind::Step {
            shapes.push(rectangle("rule", 0, tops[position + 1] - 2, columns.width, 1));
        } else if row.is_wrong {
            shapes.push(across("wrong-row"));
        } else if row.kind == Kind::Fault {
            shapes.push(across("fault-row"));
            let during =
                view.rows[position + 1..].iter().take_while(|later| row.until.is_none_or(|end| later.at < end));
            let height = tops[position + 1 + during.count()] - tops[position + 1];
            let targets = row.lanes.iter().map(|lane| columns.x(lane));
            shapes.extend(targets.map(|x| rectangle("fault-row", x - 7, tops[position + 1], 14, height)));
        }
    }
    shapes
}

fn lifelines(view: &View<'_>, columns: &Columns<'_>, tops: &[i32]) -> Vec<Shape> {
    let mut shapes = Vec::new();
    for (x, lane) in columns.all() {
        let conditions: Vec<Option<Condition>> =
            (0..view.rows.len()).map(|position| condition_in(lane?, &view.rows[position..])).collect();

        let mut position = 0;
        for stretch in conditions.chunk_by(PartialEq::eq) {
            let class = match stretch[0] {
                Some(Condition::Leading) => "life leads",
                Some(Condition::Down) => "life halted",
                Some(Condition::Running) | None => "life",
            };
            shapes.push(Shape { class, path: format!("M{x} {}V{}", tops[position], tops[position + stretch.len()]) });
            position += stretch.len();
        }
    }
    shapes
}

/// The condition of a node in the first of these rows. A later fault of the same millisecond has not hit it yet.
fn condition_in(lane: &Lane, rows: &[&Row]) -> Option<Condition> {
    let (row, later) = rows.split_first()?;
    let mut simultaneous = later.iter().take_while(|later| later.at == row.at);
    let precedes_fault = simultaneous.any(|later| later.kind == Kind::Fault && later.lanes.contains(&lane.name));
    let time = if precedes_fault { row.at.saturating_sub(1) } else { row.at };
    Some(lane.state_at(time)?.condition)
}

fn shapes(row: &Row, label: &Label, columns: &Columns<'_>, top: i32, bottom: i32) -> Vec<Shape> {
    let is_under_label = row.lanes.iter().any(|lane| (label.x..label.x + label.width).contains(&columns.x(lane)));
    let middle = top + if is_under_label { ROW - 2 } else { ROW / 2 };
    let marks = row.lanes.iter().map(|lane| columns.x(lane)).filter_map(|x| match row.kind {
        Kind::Fault => None,
        Kind::Sync => Some(rectangle("dot", x - 4, middle - 3, 8, 7)),
        _ => Some(dot(x, middle)),
    });
    // Longer arrows come first, so that they don't cover the tips of shorter ones.
    let mut arrows: Vec<&Arrow> = row.arrows.iter().collect();
    arrows.shared_sort_by_key(|arrow| -(columns.x(&arrow.to) - columns.x(&arrow.from)).abs());
    let lost =
        row.lost.iter().filter(|lost| columns.all().any(|(_, lane)| lane.is_some_and(|lane| lane.name == lost.to)));
    let arrows = arrows.into_iter().map(|one| (one, top + ARROW)).chain(lost.map(|one| (one, bottom - LOST / 2)));
    marks.chain(arrows.flat_map(|(one, y)| arrow(one, columns, y))).collect()
}

fn dot(x: i32, y: i32) -> Shape {
    Shape { class: "dot", path: format!("M{} {y}a3 3 0 1 0 6 0a3 3 0 1 0-6 0", x - 3) }
}

fn arrow(arrow: &Arrow, columns: &Columns<'_>, y: i32) -> [Shape; 3] {
    let (from, to) = (columns.x(&arrow.from), columns.x(&arrow.to));
    let direction = if to < from { -1 } else { 1 };
    // A message that did not arrive ends short of its receiver. One between lanes that share a
    // column comes from the left.
    let gap = if matches!(arrow.delivery, Delivery::Lost | Delivery::Pending) { 14 } else { 2 };
    let (start, end) = (if from == to { from - 24 } else { from }, to - direction * gap);
    let tip = format!("M{end} {y}l{} -3v6z", -7 * direction);
    let (line, head) = match arrow.delivery {
        Delivery::Arrived => ("wire", Shape { class: "head", path: tip }),
        Delivery::Late | Delivery::Pending => ("wire delayed", Shape { class: "head delayed", path: tip }),
        Delivery::Lost => ("wire lost", Shape { class: "cross", path: format!("M{} {}l7 7m0-7l-7 7", end - 3, y - 3) }),
    };
    // Without the dot, a broadcast from a middle lane would look like one arrow with two heads.
    [Shape { class: line, path: format!("M{start} {y}.5H{end}") }, head, dot(start, y)]
}
