//! Lays out the picture of an outline: a lane for each client and node, and time from left to right, not to scale.
//!
//! Horizontal positions are percentages, so the picture stretches without scaling its text. Vertical ones are pixels.
//! A screen that is too narrow for the labels scrolls it.

use std::collections::BTreeMap;

use super::{Moment, OperationSpan, Outline};
use crate::explain::diagram::view::{columns, fitted};
use crate::explain::diagram::{Arrow, Condition, Delivery, Kind, Lane, LaneState};
use crate::text::visible;

const LANE: i32 = 42;
/// The height of a bar, and its distance from the top of its lane. The name of a fault is above it.
const BAR: i32 = 22;
const BAR_TOP: i32 = 16;
const AXIS: i32 = 22;
const MAX_LANES: usize = 16;
/// The width of a character of a label: in pixels, and in percent of the picture on a usual screen.
const CHARACTER: usize = 8;
const CHARACTER_SHARE: f64 = 0.66;

/// The room after a moment, after the start of an operation, and after any other instant.
const AFTER_MOMENT: f64 = 1.0;
const AFTER_START: f64 = 1.6;
const AFTER_OTHER: f64 = 0.4;

#[derive(Default)]
pub(crate) struct Picture {
    pub height: i32,
    pub names_width: usize,
    pub names: Vec<Name>,
    /// From the back to the front.
    pub blocks: Vec<Block>,
    pub wires: Vec<Wire>,
    pub marks: Vec<Mark>,
    /// The variable that the bars of the nodes show.
    pub followed: Option<String>,
}

pub(crate) struct Name {
    pub y: i32,
    pub text: String,
}

/// A rectangle with a label, which it clips.
pub(crate) struct Block {
    pub class: String,
    pub x: String,
    pub width: String,
    pub y: i32,
    pub height: i32,
    pub label: String,
    /// The share of its width before the label.
    pub indent: String,
    pub title: String,
}

/// A message, drawn upright.
pub(crate) struct Wire {
    pub class: &'static str,
    pub x: String,
    pub from: i32,
    pub to: i32,
    /// The tip or the cross at `to`.
    pub end: String,
}

/// The number of a moment.
pub(crate) struct Mark {
    pub number: usize,
    pub is_wrong: bool,
    pub x: String,
    pub y: i32,
    pub time: String,
}

/// An instant that gets a place of its own.
struct Anchor {
    at: u64,
    /// The position among the moments.
    moment: Option<usize>,
    room: f64,
    /// In percent.
    x: f64,
}

struct Axis(Vec<Anchor>);

impl Axis {
    fn from_outline(outline: &Outline) -> Axis {
        let other = |at, room| Anchor { at, moment: None, room, x: 0.0 };
        let moments = outline.moments().iter().enumerate();
        let mut anchors =
            Vec::from_iter(moments.map(|(nth, one)| Anchor { moment: Some(nth), ..other(one.at, AFTER_MOMENT) }));
        let last = anchors.iter().map(|anchor| anchor.at).max().unwrap_or(0);

        let mut others = Vec::new();
        for span in &outline.operations {
            let own = if span.is_after_tie { &mut anchors } else { &mut others };
            own.push(other(span.from, AFTER_START));
            others.extend(span.requests().map(|(_, at)| *at).chain(span.to).map(|at| other(at, AFTER_OTHER)));
        }
        others.extend(outline.faults.iter().filter_map(|fault| fault.to).map(|at| other(at, AFTER_OTHER)));
        if outline.followed.is_some() {
            let changes = outline.lanes.iter().flat_map(|lane| lane.states.iter().skip(1).rev().take(3));
            others.extend(changes.map(|state| other(state.from, AFTER_OTHER * 1.5)));
        }
        for anchor in others {
            match anchors.iter_mut().rfind(|known| known.at == anchor.at) {
                Some(known) => known.room = known.room.max(anchor.room),
                None if anchor.at <= last => anchors.push(anchor),
                None => {}
            }
        }
        anchors.sort_by_key(|anchor| anchor.at);

        // The last moment often sets the value that the lanes follow.
        if let (Some(last), Some(_)) = (anchors.last_mut(), &outline.followed) {
            last.room = last.room.max(AFTER_START);
        }

        // The lanes begin with the states before the first instant.
        let lead_in = AFTER_MOMENT * 0.8;
        let whole = lead_in + anchors.iter().map(|anchor| anchor.room).sum::<f64>();
        let mut used = lead_in;
        for anchor in &mut anchors {
            anchor.x = 100.0 * used / whole;
            used += anchor.room;
        }
        Axis(anchors)
    }

    fn of_moment(&self, nth: usize) -> f64 {
        self.0.iter().find(|anchor| anchor.moment == Some(nth)).map_or(0.0, |anchor| anchor.x)
    }

    /// Of several moments in one millisecond, a lane changes at its own, and goes down at a fault.
    fn on_lane(&self, state: &LaneState, lane: &str, moments: &[Moment]) -> f64 {
        let at = state.from;
        let fault = moments.iter().position(|moment| moment.at == at && moment.kind == Kind::Fault);
        let own = moments.iter().position(|moment| moment.at == at && moment.lane == lane);

        match (fault, own) {
            (Some(fault), _) if state.condition == Condition::Down => self.of_moment(fault),
            (_, Some(own)) => self.of_moment(own),
            (_, None) => self.of_time(at),
        }
    }

    /// The last place of a millisecond.
    fn after(&self, at: u64) -> f64 {
        self.0.iter().rfind(|anchor| anchor.at == at).map_or(0.0, |anchor| anchor.x)
    }

    fn of_start(&self, span: &OperationSpan) -> f64 {
        if span.is_after_tie { self.after(span.from) } else { self.of_time(span.from) }
    }

    fn of_time(&self, at: u64) -> f64 {
        let (earlier, later) = self.0.split_at(self.0.partition_point(|anchor| anchor.at < at));
        match (earlier.last(), later.first()) {
            (_, Some(next)) if next.at == at => next.x,
            (Some(before), Some(next)) => {
                before.x + (next.x - before.x) * (at - before.at) as f64 / (next.at - before.at) as f64
            }
            (None, _) => 0.0,
            (_, None) => 100.0,
        }
    }
}

struct Layout<'a> {
    outline: &'a Outline,
    lanes: &'a [Lane],
    axis: Axis,
    /// The end of the last caption at each height.
    caption_ends: BTreeMap<i32, f64>,
    picture: Picture,
}

impl Picture {
    pub(crate) fn new(outline: &Outline) -> Picture {
        let lanes = &outline.lanes[..outline.lanes.len().min(MAX_LANES)];
        let axis = Axis::from_outline(outline);
        let mut layout = Layout { outline, lanes, axis, caption_ends: BTreeMap::new(), picture: Picture::default() };

        layout.add_names();
        layout.add_faults();
        layout.add_states();
        outline.operations.iter().for_each(|span| layout.add_operation(span));
        layout.add_moments();

        let followed = outline.followed.as_deref().map(visible);
        Picture { height: LANE * lanes.len() as i32 + AXIS, followed, ..layout.picture }
    }
}

impl Layout<'_> {
    /// The top of the bars of a lane.
    fn top(&self, lane: &str) -> Option<i32> {
        self.lanes.iter().position(|known| known.name == lane).map(|nth| LANE * nth as i32 + BAR_TOP)
    }

    fn start_of(&self, state: &LaneState, lane: &str) -> f64 {
        if state.from == 0 { 0.0 } else { self.axis.on_lane(state, lane, self.outline.moments()) }
    }

    fn add_names(&mut self) {
        for (nth, lane) in (0..).zip(self.lanes) {
            let text = if lane.name.is_empty() { "cluster".to_owned() } else { fitted(&lane.name, 64) };
            self.picture.names_width = self.picture.names_width.max(CHARACTER * columns(&text) + CHARACTER);
            self.picture.names.push(Name { y: LANE * nth + BAR_TOP + BAR / 2, text });
            if lane.is_client {
                self.picture.blocks.push(block("rail", [0.0, 100.0], LANE * nth + BAR_TOP + BAR / 2, 1, ""));
            }
        }
    }

    fn add_faults(&mut self) {
        let moments = self.outline.moments().iter().enumerate().filter(|(_, moment)| moment.kind == Kind::Fault);
        for (fault, (nth, _)) in self.outline.faults.iter().zip(moments) {
            let from = self.axis.of_moment(nth);
            let to = fault.to.map_or(100.0, |to| self.axis.of_time(to)).max(from);

            let lanes = if fault.nodes.is_empty() { &[String::new()][..] } else { &fault.nodes };
            for top in Vec::from_iter(lanes.iter().filter_map(|lane| self.top(lane))) {
                let top = top - BAR_TOP + 2;
                self.picture.blocks.push(block("fault", [from, to.max(from + 0.4)], top, LANE - 2, ""));
                self.picture.blocks.push(block("fault-name", [from, 100.0], top, BAR_TOP - 2, &fault.kind));
            }
        }
    }

    fn add_states(&mut self) {
        let mut values: Vec<&str> = Vec::new();
        for lane in self.lanes.iter().filter(|lane| !lane.is_client) {
            let top = self.top(&lane.name).unwrap_or_default();
            self.picture.blocks.push(block("running", [0.0, 100.0], top, BAR, ""));

            for (nth, state @ LaneState { condition, words, .. }) in lane.states.iter().enumerate() {
                let to = lane.states.get(nth + 1).map_or(100.0, |next| self.start_of(next, &lane.name));
                let span = [self.start_of(state, &lane.name), to];
                if span[1] <= span[0] {
                    continue;
                }

                let class = match condition {
                    Condition::Leading => "leading".to_owned(),
                    Condition::Down => "down".to_owned(),
                    Condition::Running if self.outline.followed.is_none() || words.is_empty() => "running".to_owned(),
                    Condition::Running => format!("value-{}", colour(&mut values, words)),
                };
                let free = self.free_stretch(&lane.name, span, words);
                let indent = percent(100.0 * (free[0] - span[0]) / (span[1] - span[0]));
                self.picture.blocks.push(Block {
                    label: label(free, words),
                    indent,
                    ..block(&class, span, top, BAR, words)
                });
            }
        }
    }

    /// The first part of a bar between the numbers of moments that has room for its words, or else the widest one.
    fn free_stretch(&self, lane: &str, [from, to]: [f64; 2], words: &str) -> [f64; 2] {
        let own = self.outline.moments().iter().enumerate().filter(|(_, moment)| moment.lane == lane);
        let inside = own.map(|(nth, _)| self.axis.of_moment(nth)).filter(|x| from < *x && *x < to);
        let cuts = Vec::from_iter([from].into_iter().chain(inside).chain([to]));

        let stretches = cuts.windows(2).map(|pair| [pair[0], pair[1]]);
        stretches.min_by_key(|stretch| columns(words).saturating_sub(room(*stretch))).unwrap_or([from, to])
    }

    fn add_operation(&mut self, span: &OperationSpan) {
        let Some(top) = self.top(&span.client) else { return };
        let moments = self.outline.moments();
        let own = moments.iter().position(|moment| moment.operation == Some(span.index));
        let is_wrong = own.is_some_and(|nth| moments[nth].is_wrong());

        let from = self.axis.of_start(span);
        let to = span.to.map_or(100.0, |to| own.map_or(self.axis.of_time(to), |nth| self.axis.of_moment(nth)));
        let class = match own {
            _ if is_wrong => "wrong",
            Some(_) => "proving",
            None => "other",
        };
        let bar = [from, to.max(from + 1.0)];
        let inside = self.add_caption(span, bar, top);
        let whole = block(&format!("call {class}"), bar, top, BAR, &span.label);
        self.picture.blocks.push(Block { label: label(bar, inside), ..whole });

        for (node, at) in span.requests() {
            self.add_wire(class, self.axis.of_time(*at).max(from + 0.8), [&span.client, node]);
        }
        if let Some(node) = &span.answered_by {
            self.add_wire(class, to - 1.4, [node, &span.client]);
        }
    }

    /// The value comes last in a label, so one that is too long for its bar stands above it, where it has room up to the
    /// client's next operation. Returns the words that remain for the bar.
    fn add_caption<'s>(&mut self, span: &'s OperationSpan, bar: [f64; 2], top: i32) -> &'s str {
        if columns(&span.label) <= room_for(bar, &span.label) {
            return &span.label;
        }

        let own = self.outline.operations.iter().filter(|other| other.client == span.client);
        let next = own.map(|other| self.axis.of_start(other)).filter(|start| *start > bar[0]).fold(100.0, f64::min);
        let y = top - BAR_TOP + 1;
        let taken = self.caption_ends.get(&y).copied().unwrap_or(0.0);
        let width = columns(&span.label) as f64 * CHARACTER_SHARE;
        let from = (next - width).clamp(taken.min(bar[0]), bar[0]);

        let (above, inside) = split_words(&span.label, ((next - from) / CHARACTER_SHARE).round() as usize);
        let to = from + columns(above) as f64 * CHARACTER_SHARE;
        self.caption_ends.insert(y, to + CHARACTER_SHARE);
        let caption = block("caption", [from, next], y, BAR_TOP - 1, &span.label);
        self.picture.blocks.push(Block { label: visible(above), ..caption });
        inside
    }

    fn add_moments(&mut self) {
        for (nth, moment) in self.outline.moments().iter().enumerate() {
            let x = self.axis.of_moment(nth);
            // A client's request has the arrow of its operation, unless it came late.
            let is_drawn = |arrow: &Arrow| {
                arrow.delivery != Delivery::Late && self.outline.operations.iter().any(|span| span.client == arrow.from)
            };
            let is_new_step = self.outline.moments()[..nth].iter().all(|earlier| earlier.step != moment.step);
            if let Some(arrow) = moment.arrow.as_ref().filter(|arrow| is_new_step && !is_drawn(arrow)) {
                let class = if arrow.delivery == Delivery::Lost { "lost" } else { "other" };
                self.add_wire(class, x, [&arrow.from, &arrow.to]);
            }

            let y = self.top(&moment.lane).unwrap_or(BAR_TOP) + BAR / 2;
            let mark = Mark { number: nth + 1, is_wrong: moment.is_wrong(), x: percent(x), y, time: moment.time() };
            self.picture.marks.push(mark);
        }
    }

    fn add_wire(&mut self, class: &'static str, x: f64, [sender, receiver]: [&str; 2]) {
        let (Some(from), Some(to)) = (self.top(sender), self.top(receiver)) else { return };
        let (from, to, direction) = match from.cmp(&to) {
            std::cmp::Ordering::Less => (from + BAR, to, 1),
            std::cmp::Ordering::Greater => (from, to + BAR, -1),
            std::cmp::Ordering::Equal => return,
        };

        let back = -8 * direction;
        let end = if class == "lost" {
            format!("M-4 {to}l8 {back}m-8 0l8 {}", -back)
        } else {
            format!("M0 {to}l-4 {back}h8z")
        };
        self.picture.wires.push(Wire { class, x: percent(x), from, to, end });
    }
}

/// Equal values have equal colours on all nodes.
fn colour<'a>(known: &mut Vec<&'a str>, value: &'a str) -> usize {
    if !known.contains(&value) {
        known.push(value);
    }
    known.iter().position(|other| *other == value).unwrap_or_default()
}

fn block(class: &str, span @ [from, to]: [f64; 2], y: i32, height: i32, words: &str) -> Block {
    Block {
        class: class.to_owned(),
        x: percent(from),
        width: percent(to - from),
        y,
        height,
        label: label(span, words),
        indent: percent(0.0),
        title: visible(words),
    }
}

/// Returns the first words that fit into `limit` columns, and the others.
fn split_words(text: &str, limit: usize) -> (&str, &str) {
    let ends = text.match_indices(' ').map(|(at, _)| at).chain([text.len()]);
    let end = ends.take_while(|end| columns(&text[..*end]) <= limit).last().unwrap_or(0);
    (&text[..end], text[end..].trim_start())
}

/// The first few letters alone would say nothing.
fn label(span: [f64; 2], words: &str) -> String {
    let room = room_for(span, words);
    if room >= columns(words).min(6) { fitted(words, room) } else { String::new() }
}

/// Digits are wider than the average letter.
fn room_for(span: [f64; 2], words: &str) -> usize {
    let digits = words.chars().take(room(span)).filter(char::is_ascii_digit).count();
    room(span) - digits / 5
}

/// The number of characters that fit. The number of a moment may cover either end.
fn room([from, to]: [f64; 2]) -> usize {
    ((to - from - 1.8) / CHARACTER_SHARE) as usize
}

fn percent(share: f64) -> String {
    format!("{share:.2}%")
}
