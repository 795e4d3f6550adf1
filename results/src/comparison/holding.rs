//! The chart of an exclusive role: who held it when, in the first plan.
//!
//! ```text
//!   lease         [ n2 5 ▒▒paused▒▒][ n2 ]
//!                               [ n4 6 ======]      one above the other: two nodes held the lock at once
//!   lease-fenced  [ n2 5 ====][ n4 6 ========]
//! ```

use super::{HeldRecord, LateRecord, MeasuredMode, ModeRecord, Situation, Study, TimelineRecord, distinct};
use crate::text::{clipped, visible};

/// The time for which a node held the role under one token or epoch.
struct Tenure<'a> {
    node: &'a str,
    term: Option<u64>,
    from: f64,
    to: f64,
    pauses: Vec<(f64, f64)>,
}

const LEFT: f64 = 120.0;
const WIDTH: f64 = 985.0;
const ROW: f64 = 20.0;
const GAP: f64 = 9.0;
const CHARACTER: f64 = 6.4;

/// The chart, with all lengths in pixels.
pub(super) struct Chart {
    pub title: &'static str,
    pub height: f64,
    pub bottom: f64,
    pub ticks: Vec<(f64, String)>,
    pub modes: Vec<Lane>,
    pub sentence: String,
}

/// The rows of one mode.
pub(super) struct Lane {
    pub name: String,
    pub kept: String,
    pub y: f64,
    pub line: f64,
    pub bars: Vec<Bar>,
    /// The ranges with several holders.
    pub several: Vec<Bar>,
    /// Accesses of former holders: position and class.
    pub late: Vec<Late>,
    pub overlap: String,
}

/// An access by a node that had already lost the role.
pub(super) struct Late {
    pub class: &'static str,
    pub x: f64,
    pub y: f64,
    pub title: String,
}

pub(super) struct Bar {
    pub class: String,
    pub x: f64,
    pub y: f64,
    pub width: f64,
    pub height: f64,
    pub text: String,
    pub title: String,
}

impl MeasuredMode {
    fn timeline_situation(&self) -> Option<&Situation> {
        self.timeline.as_ref()?;
        self.situations.get(self.record.timeline_situation?)
    }
}

impl Study {
    /// Returns the chart of all modes with such a role, or `None` without any.
    pub(super) fn holding(&self) -> Option<Chart> {
        let modes: Vec<(&ModeRecord, &TimelineRecord)> =
            self.modes.iter().filter_map(|mode| Some((&mode.record, mode.timeline.as_ref()?))).collect();
        let end = modes.iter().map(|(_, timeline)| timeline.to_ms).fold(1.0, f64::max);
        let x = |time: f64| (LEFT + time / end * (WIDTH - LEFT)).round();
        let all = || modes.iter().flat_map(|(_, timeline)| &timeline.held);
        let role = visible(&all().next()?.role);
        let mut nodes: Vec<&str> = all().map(|held| held.node.as_str()).collect();
        nodes.sort_unstable();
        nodes.dedup();
        let mut y = 4.0;
        let mut lanes = Vec::new();
        for (mode, timeline) in &modes {
            let lane = Lane::new(mode, timeline, &nodes, y, x);
            y = lane.line;
            lanes.push(lane);
        }
        let step = (end / 8_000.0).ceil().max(0.5) * 1_000.0;
        let ticks = (0..=(end / step) as u32).map(|nth| f64::from(nth) * step);
        let ticks = ticks.map(|time| (x(time), format!("{:.1}", time / 1e3))).collect();

        let is_lock = role == "holder";
        let title = if is_lock { "Who held the lock, and when" } else { "Who was primary, and when" };
        let sentence = self.caption(&lanes, is_lock);
        Some(Chart { title, height: y + 20.0, bottom: y, ticks, modes: lanes, sentence })
    }

    /// Explains the marks that the lanes have, and names their failure.
    fn caption(&self, lanes: &[Lane], is_lock: bool) -> String {
        let (believed, number) = if is_lock { ("held the lock", "token") } else { ("was the primary", "epoch") };
        let mut sentences = vec![format!(
            "Each bar is the time for which a node believed that it {believed}, with the number of its {number}."
        )];

        if lanes.iter().any(|lane| !lane.several.is_empty()) {
            sentences.push("In an orange frame, two nodes believed it at once.".to_owned());
        }
        if lanes.iter().flat_map(|lane| &lane.bars).any(|bar| bar.class == PAUSED) {
            sentences.push("In a hatched part, the node was paused, and could not notice a successor.".to_owned());
        }
        if lanes.iter().any(|lane| !lane.late.is_empty()) {
            sentences.push(LATE.to_owned());
        }

        let situations = self.modes.iter().filter_map(MeasuredMode::timeline_situation);
        sentences.push(match &distinct(situations.map(|situation| &situation.description))[..] {
            [failure] => format!("The chart shows the first plan of this failure: {}.", visible(failure)),
            _ => "The chart shows one plan for each mode.".to_owned(),
        });
        sentences.join(" ")
    }
}

const PAUSED: &str = "paused";
const LATE: &str = "A cross is an access by a node that had already been replaced: red if the resource accepted it, which \
                    can undo the work of the successor.";

impl Lane {
    /// Each tenure goes into the first row that is free.
    fn new(mode: &ModeRecord, timeline: &TimelineRecord, nodes: &[&str], top: f64, x: impl Fn(f64) -> f64) -> Lane {
        let name = mode.short_name();
        let tenures = tenures(&timeline.held);

        let mut row_ends: Vec<f64> = Vec::new();
        let mut bars = Vec::new();
        let mut places: Vec<(&str, f64)> = Vec::new();
        for tenure in &tenures {
            let row = row_ends.iter().position(|&taken| taken <= tenure.from).unwrap_or(row_ends.len());
            match row_ends.get_mut(row) {
                Some(taken) => *taken = tenure.to,
                None => row_ends.push(tenure.to),
            }

            let y = top + ROW * row as f64;
            places.push((tenure.node, y));
            let colour = nodes.iter().position(|node| *node == tenure.node).unwrap_or(0) % 5;
            bars.extend(tenure.bars(name, colour, y, &x));
        }

        let height = ROW * row_ends.len().max(1) as f64;
        let overlaps = overlaps(&tenures);
        let total: f64 = overlaps.iter().map(|(from, to)| to - from).sum();
        let y_of = |node: &str| places.iter().rfind(|(other, _)| *other == node).map_or(top, |(_, y)| *y);
        Lane {
            name: visible(name),
            kept: mode.kept(),
            y: top,
            line: top + height + GAP,
            several: overlaps.iter().map(|&overlap| frame(overlap, top, height, &x)).collect(),
            late: timeline.late.iter().map(|late| cross(late, y_of(&late.node), &x)).collect(),
            overlap: if total < 1.0 { String::new() } else { format!("two at once: {:.2} s", total / 1e3) },
            bars,
        }
    }
}

impl Tenure<'_> {
    /// Returns a bar for the whole tenure, and one for each pause.
    fn bars(&self, mode: &str, colour: usize, y: f64, x: &impl Fn(f64) -> f64) -> Vec<Bar> {
        let bar = |class: String, from: f64, to: f64| {
            let (left, right) = (x(from), x(to));
            let width = (right - left - 1.0).max(1.5);
            Bar { class, x: left, y, width, height: ROW - 3.0, text: String::new(), title: String::new() }
        };
        let held = bar(format!("holder of-{colour}"), self.from, self.to);
        let term = self.term.map(|term| format!(" #{term}")).unwrap_or_default();
        let node = clipped(self.node, 20);
        let words = format!("{node}{term}");
        let room = ((held.width - 6.0) / CHARACTER).max(0.0) as usize;
        let title = format!("{}: {words}, {}", visible(mode), span(self.from, self.to));
        let text = [words, node].into_iter().find(|text| text.chars().count() <= room).unwrap_or_default();
        let pauses = self.pauses.iter().map(|(from, to)| bar(PAUSED.to_owned(), *from, *to));
        std::iter::once(Bar { text, title, ..held }).chain(pauses).collect()
    }
}

/// Returns the frame around a time with several holders.
fn frame((from, to): (f64, f64), top: f64, height: f64, x: &impl Fn(f64) -> f64) -> Bar {
    Bar {
        class: "several".to_owned(),
        x: x(from),
        y: top - 3.0,
        width: (x(to) - x(from)).max(2.0),
        height: height + 3.0,
        text: String::new(),
        title: format!("two at once, {}", span(from, to)),
    }
}

/// Returns the cross for an access by a former holder.
fn cross(late: &LateRecord, y: f64, x: &impl Fn(f64) -> f64) -> Late {
    let (class, outcome) = if late.refused { ("late refused", "refused") } else { ("late", "accepted") };
    Late {
        class,
        x: x(late.at_ms),
        y: y + (ROW - 3.0) / 2.0,
        title: format!("{} came too late, at {:.3} s: {outcome}", visible(&late.node), late.at_ms / 1e3),
    }
}

/// Formats milliseconds as a range in seconds.
fn span(from: f64, to: f64) -> String {
    format!("{:.3}..{:.3} s", from / 1e3, to / 1e3)
}

/// Joins the parts of each tenure, which pauses separate.
fn tenures(holders: &[HeldRecord]) -> Vec<Tenure<'_>> {
    let mut all: Vec<Tenure<'_>> = Vec::new();
    for held in holders {
        let pause = held.paused.then_some((held.from_ms, held.to_ms));
        let is_same =
            |tenure: &&mut Tenure<'_>| (tenure.node, tenure.term, tenure.to) == (&*held.node, held.term, held.from_ms);
        match all.iter_mut().rfind(is_same) {
            Some(tenure) => {
                tenure.to = held.to_ms;
                tenure.pauses.extend(pause);
            }
            None => all.push(Tenure {
                node: &held.node,
                term: held.term,
                from: held.from_ms,
                to: held.to_ms,
                pauses: pause.into_iter().collect(),
            }),
        }
    }
    all
}

/// Returns the time ranges with several holders.
fn overlaps(tenures: &[Tenure<'_>]) -> Vec<(f64, f64)> {
    let mut found: Vec<(f64, f64)> = Vec::new();
    let mut until = 0.0_f64;
    for tenure in tenures {
        if tenure.from < until {
            let (from, to) = (tenure.from, tenure.to.min(until));
            match found.last_mut().filter(|last| last.1 >= from) {
                Some(last) => last.1 = last.1.max(to),
                None => found.push((from, to)),
            }
        }
        until = until.max(tenure.to);
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    fn held(node: &str, term: u64, from_ms: f64, to_ms: f64, paused: bool) -> HeldRecord {
        HeldRecord { node: node.to_owned(), role: "holder".to_owned(), term: Some(term), from_ms, to_ms, paused }
    }

    #[test]
    fn two_holders_at_once_need_a_second_row() {
        let mode = |name: &str, held: Vec<HeldRecord>| ModeRecord {
            mode: name.to_owned(),
            timeline: (!held.is_empty()).then(|| TimelineRecord { held, to_ms: 6e3, ..TimelineRecord::default() }),
            ..ModeRecord::default()
        };
        let overlapping =
            vec![held("n2", 1, 0.0, 2e3, false), held("n2", 1, 2e3, 4e3, true), held("n3", 2, 3e3, 6e3, false)];
        let apart = vec![held("n2", 1, 0.0, 2e3, false), held("n3", 2, 3e3, 6e3, false)];
        let modes = vec![mode("lease", overlapping), mode("stonith", apart), mode("other", Vec::new())];
        let chart = Study::from_records(modes).holding().unwrap();
        let (lease, stonith) = (&chart.modes[0], &chart.modes[1]);
        assert_eq!(chart.modes.len(), 2);
        let rows = |lane: &Lane| {
            let mut rows: Vec<i64> = lane.bars.iter().map(|bar| bar.y as i64).collect();
            rows.dedup();
            rows.len()
        };
        assert_eq!((rows(lease), rows(stonith)), (2, 1));
        assert_eq!((&*lease.overlap, &*stonith.overlap), ("two at once: 1.00 s", ""));
        assert_eq!(lease.several.len(), 1);
        assert!(chart.sentence.contains("hatched") && !chart.sentence.contains("cross"), "{}", chart.sentence);
        assert!(Study::default().holding().is_none());
    }
}
