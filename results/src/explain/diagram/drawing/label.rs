//! The text of a row, and its place.

use super::columns::Columns;
use super::{LINE, MARGIN, ROW};
use crate::explain::diagram::lines::packed;
use crate::explain::diagram::view::{columns, fitted};
use crate::explain::diagram::{Kind, Row};

/// An upper bound of the width of a character in the monospace fonts of `diagram.css`, in pixels.
pub const CHARACTER: f32 = 6.65;
/// The distance between a label and its lane.
const GAP: i32 = 10;

pub struct Label {
    pub x: i32,
    /// The baseline.
    pub y: i32,
    pub width: i32,
    /// The class of the rectangle that hides the lanes behind the text.
    pub plate: &'static str,
    /// The parts of the text, each with its class.
    pub spans: Vec<(&'static str, String)>,
}

impl Label {
    pub fn of(row: &Row, lanes: &Columns<'_>, top: i32) -> Label {
        let (first, last) = (MARGIN + 4, lanes.width - 4);
        let xs = || row.names().map(|name| lanes.x(name));
        let (left, right) = (xs().min().unwrap_or(first - GAP), xs().max().unwrap_or(first - GAP));
        let (room_before, room_after) = (left - GAP - first, last - right - GAP);
        let spans = spans(row, ((last - first) as f32 / CHARACTER) as usize);
        let width = (spans.iter().map(|(_, text)| columns(text)).sum::<usize>() as f32 * CHARACTER).ceil() as i32;
        let x = match row.arrows.first().map(|arrow| lanes.x(&arrow.from)) {
            Some(sender) if sender == right && left < right => right - GAP - width,
            Some(sender) if sender == left => left + GAP,
            Some(sender) => sender - width / 2,
            None if row.kind == Kind::Fault => first,
            None if width <= room_after => right + GAP,
            None if width <= room_before => left - GAP - width,
            None => left + GAP,
        };
        let plate = match row.kind {
            _ if row.is_wrong => "wrong-row",
            Kind::Fault => "fault-row",
            _ if !row.values.is_empty() => "value-row",
            _ => "plate",
        };
        let y = top + if row.arrows.is_empty() { ROW / 2 + 4 } else { 11 };
        Label { x: x.min(last - width).max(first), y, width, plate, spans }
    }

    /// The lines below a step, as near to the lane of its node as they fit.
    pub fn of_effects(row: &Row, lanes: &Columns<'_>, top: i32) -> Vec<Label> {
        let room = ((lanes.width - MARGIN - 2 * GAP) as f32 / CHARACTER) as usize;
        let mut lines = Vec::new();
        for (class, parts) in [("logged", &row.changes), ("aside", &row.outputs)] {
            lines.extend(packed(parts, room, 3).into_iter().map(|line| (class, line)));
        }

        let width = lines.iter().map(|(_, line)| (columns(line) as f32 * CHARACTER) as i32).max().unwrap_or(0);
        let x = (lanes.x(row.names().last().unwrap_or_default()) + GAP).min(lanes.width - 4 - width);
        let label = |(nth, span)| Label { x, y: top + ROW - 3 + LINE * nth, width, plate: "plate", spans: vec![span] };
        (1..).zip(lines).map(label).collect()
    }
}

/// Returns the parts of a label in at most `room` columns. The details are shortened first.
fn spans(row: &Row, room: usize) -> Vec<(&'static str, String)> {
    let is_operation = matches!(row.kind, Kind::Invocation | Kind::Completion);
    let letter = match row.letter.as_str() {
        // The heads of the lanes may have scrolled away.
        "" if row.kind == Kind::Step => row.route(),
        letter if row.kind == Kind::Step => format!("{} [{letter}]", row.route()),
        "" => String::new(),
        letter if is_operation => letter.to_owned(),
        letter => format!("[{letter}]"),
    };
    let (text_class, text) = match row.kind {
        Kind::Log => ("logged", format!("“{}”", row.text)),
        _ if (is_operation || row.is_wrong) && !row.text.is_empty() => ("aside", format!("· {}", row.text)),
        _ => ("", row.text.clone()),
    };
    let verdict = if row.kind == Kind::Failure { "FAILED" } else { "WRONG" };
    // Each of the other parts takes a space too.
    let rest = room.saturating_sub(columns(&letter) + columns(&row.title) + 5);
    let remark = row.remark_within(&text, &row.result(room / 3), rest);
    let mut spans = [
        (if is_operation { "mark" } else { "aside" }, letter),
        ("mark", if row.is_wrong { verdict.to_owned() } else { String::new() }),
        ("strong", row.title.clone()),
        (text_class, text),
        ("strong", row.result(room / 3)),
        ("remark", remark),
        ("aside", row.decided_at(2)),
    ];
    let mut room = room;
    // Room goes to the verdict first, then to the remark, the result, the letter, the title, the lines and the details.
    for part in [1, 5, 4, 0, 2, 6, 3] {
        let text = &mut spans[part].1;
        // A single column stays free for the ellipsis of the details.
        *text = fitted(text, room.saturating_sub(if part == 3 { 1 } else { 3 }));
        room = room.saturating_sub(columns(text) + usize::from(!text.is_empty()));
    }
    let spans = spans.into_iter().filter(|(_, text)| !text.is_empty()).enumerate();
    spans.map(|(position, (class, text))| (class, if position == 0 { text } else { format!(" {text}") })).collect()
}
