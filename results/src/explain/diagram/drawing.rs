//! Draws the steps for a page: one line for each, with the lanes on its left and its text on its right. Time runs
//! downwards, not to scale.

mod columns;

use askama::Template;
use shakedown_checkers::sorting::SharedSort;

use super::statements::{self, Table};
use super::view::View;
use super::{Arrow, Condition, Delivery, Diagram, Kind, Lane, Row};
use crate::text::{seconds, visible};
use columns::Columns;

/// The height of a row in pixels, as in `diagram.css`.
const ROW: i32 = 22;
/// The number of characters that a line shows on a usual screen. Its remark names the values beyond them.
const SHOWN: usize = 70;

#[derive(Template)]
#[template(path = "diagram.html", whitespace = "minimize")]
struct Figure<'a> {
    short: Picture<'a>,
    long: Option<Picture<'a>>,
    legend: Vec<&'static str>,
    table: Table,
    diagram: &'a Diagram,
}

struct Picture<'a> {
    columns: Columns<'a>,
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
    is_fault: bool,
    /// Empty if the previous row has the same time.
    time: String,
    shapes: Vec<Shape>,
    /// The parts of the text, each with its class.
    spans: Vec<(&'static str, String)>,
    /// The part that is never cut off.
    remark: String,
    has_value: bool,
}

pub(crate) fn html<'a>(short: &View<'a>, long: Option<&View<'a>>) -> String {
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
        (has(&|row| row.kind == Kind::Step), "after a message: what its receiver changed"),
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

fn picture<'a>(view: &View<'a>) -> Picture<'a> {
    let columns = Columns::new(view);
    let rows = (0..view.rows.len()).map(|position| drawn_row(view, position, &columns)).collect();
    Picture { columns, rows, left_out: view.left_out() }
}

fn drawn_row(view: &View<'_>, position: usize, columns: &Columns<'_>) -> DrawnRow {
    let row = view.rows[position];
    let is_new_time = position == 0 || seconds(view.rows[position - 1].at) != seconds(row.at);

    let mut shapes = fault_shades(&view.rows[..=position], columns);
    shapes.extend(lifelines(&view.rows[position..], columns));
    shapes.extend(marks(row, columns));
    DrawnRow {
        sentence: row.sentence(),
        whole: row.whole.lines().map(visible).collect::<Vec<_>>().join("\n"),
        selects: selection(row),
        step: row.step,
        is_wrong: row.is_wrong,
        is_fault: row.kind == Kind::Fault,
        time: if is_new_time { seconds(row.at) } else { String::new() },
        shapes,
        spans: spans(row),
        remark: visible(&row.remark_within(&row.text, &row.result(SHOWN / 2), SHOWN)),
        has_value: !row.values.is_empty(),
    }
}

/// The line ends where the page does, so the changes of a step come before the fields of its message.
fn spans(row: &Row) -> Vec<(&'static str, String)> {
    let is_operation = matches!(row.kind, Kind::Invocation | Kind::Completion);
    let letter = match &*row.letter {
        letter if letter.is_empty() || is_operation => letter.to_owned(),
        letter => format!("[{letter}]"),
    };
    let verdict = match row.kind {
        Kind::Failure => "FAILED",
        _ if row.is_wrong => "WRONG",
        _ => "",
    };
    let text = match row.kind {
        Kind::Log => ("logged", format!("“{}”", row.text)),
        _ if is_operation && row.title.contains(&row.text) => ("aside", String::new()),
        Kind::Step | Kind::Invocation | Kind::Completion => ("aside", row.text.clone()),
        _ => ("words", row.text.clone()),
    };
    let outputs = if row.changes.is_empty() { row.outputs.join("; ") } else { String::new() };

    let spans = [
        (if is_operation { "mark" } else { "aside" }, letter),
        ("mark", verdict.to_owned()),
        ("strong", row.title.clone()),
        ("logged", row.changes.join("; ")),
        text,
        ("strong", row.result(SHOWN)),
        ("words", outputs),
    ];
    spans.into_iter().filter(|(_, text)| !text.is_empty()).map(|(class, text)| (class, visible(&text))).collect()
}

fn selection(row: &Row) -> String {
    let [from, to] = row.transit.unwrap_or([row.since.unwrap_or(row.at), row.at]);
    match row.operation {
        Some(index) => format!("op={index}"),
        None => format!("t={}..{}", seconds(from), seconds(to.max(row.until.unwrap_or(row.at)))),
    }
}

/// Shades the lanes that are under a fault in the last of these rows.
fn fault_shades(rows: &[&Row], columns: &Columns<'_>) -> Vec<Shape> {
    let Some((row, earlier)) = rows.split_last() else { return Vec::new() };
    let is_active = |fault: &&&Row| fault.kind == Kind::Fault && fault.until.is_none_or(|end| row.at < end);
    let faults = earlier.iter().filter(is_active).chain((row.kind == Kind::Fault).then_some(row));

    let mut targets = Vec::from_iter(faults.flat_map(|fault| &fault.lanes).map(|lane| columns.x(lane)));
    targets.sort_unstable();
    targets.dedup();
    targets.into_iter().map(|x| rectangle("under-fault", x - 7, 0, 14, ROW)).collect()
}

/// The lanes in the first of these rows. Those of one class share a shape.
fn lifelines(rows: &[&Row], columns: &Columns<'_>) -> Vec<Shape> {
    let mut shapes: Vec<Shape> = Vec::new();
    for column in &columns.all {
        let class = match column.lane.and_then(|lane| condition_in(lane, rows)) {
            Some(Condition::Leading) => "life leads",
            Some(Condition::Down) => "life halted",
            Some(Condition::Running) | None => "life",
        };
        let path = format!("M{} 0v{ROW}", column.x);
        match shapes.iter_mut().find(|shape| shape.class == class) {
            Some(shape) => shape.path += &path,
            None => shapes.push(Shape { class, path }),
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

fn marks(row: &Row, columns: &Columns<'_>) -> Vec<Shape> {
    let marks = row.lanes.iter().map(|lane| columns.x(lane)).filter_map(|x| match row.kind {
        Kind::Fault => None,
        Kind::Sync => Some(rectangle("dot", x - 4, ROW / 2 - 3, 8, 7)),
        _ => Some(dot(x, ROW / 2)),
    });

    // Longer arrows come first, so that they don't cover the tips of shorter ones.
    let mut arrows: Vec<&Arrow> = row.arrows.iter().collect();
    arrows.shared_sort_by_key(|arrow| -(columns.x(&arrow.to) - columns.x(&arrow.from)).abs());
    let lost = row.lost.iter().filter(|lost| columns.has(&lost.to));

    let height = if row.lost.is_empty() { ROW / 2 } else { ROW / 3 };
    let arrows = arrows.into_iter().map(|one| (one, height)).chain(lost.map(|one| (one, ROW - 5)));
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
    let gap = if matches!(arrow.delivery, Delivery::Lost | Delivery::Pending) { 10 } else { 2 };
    let start = if from == to { from - 16 } else { from };
    let end = to - direction * gap;

    let tip = format!("M{end} {y}l{} -3v6z", -7 * direction);
    let (line, head) = match arrow.delivery {
        Delivery::Arrived => ("wire", Shape { class: "head", path: tip }),
        Delivery::Late | Delivery::Pending => ("wire delayed", Shape { class: "head delayed", path: tip }),
        Delivery::Lost => ("wire lost", Shape { class: "cross", path: format!("M{} {}l7 7m0-7l-7 7", end - 3, y - 3) }),
    };
    // Without the dot, a broadcast from a middle lane would look like one arrow with two heads.
    [Shape { class: line, path: format!("M{start} {y}.5H{end}") }, head, dot(start, y)]
}
