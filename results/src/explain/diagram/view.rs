//! The rows of a diagram that fit one output, and the wording that the page and the terminal share.

use shakedown_checkers::sorting::SharedSort;

use super::values::shows;
use super::{Delivery, Diagram, Kind, LONG, Lane, LaneState, Row};
use crate::text::{counted, grouped, prefix, seconds, visible};

/// A message that waits this long for its receiver is remarked on, in nanoseconds.
const LONG_QUEUE: u64 = 20_000_000;

pub(crate) struct View<'a> {
    pub diagram: &'a Diagram,
    /// In order of time.
    pub rows: Vec<&'a Row>,
}

impl<'a> View<'a> {
    /// Selects the `limit` most relevant rows.
    pub(crate) fn new(diagram: &'a Diagram, limit: usize) -> View<'a> {
        let mut positions: Vec<usize> = (0..diagram.rows.len()).collect();
        positions.shared_sort_by_key(|&position| diagram.rows[position].rank);
        positions.retain(|&position| limit >= LONG || !diagram.rows[position].is_unrelated);
        positions.truncate(limit);
        positions.sort_unstable();
        View { diagram, rows: positions.into_iter().map(|position| &diagram.rows[position]).collect() }
    }

    /// Example: `120 messages, 3 syncs, 1 fault`. Returns `None` if the view has everything.
    pub(crate) fn left_out(&self) -> Option<String> {
        let nouns = [
            (Kind::Completion, "result"),
            (Kind::Invocation, "invocation"),
            (Kind::Fault, "fault"),
            (Kind::Step, "step"),
            (Kind::Message, "message"),
            (Kind::Sync, "sync"),
            (Kind::File, "file change"),
            (Kind::Event, "event"),
            (Kind::Log, "log line"),
        ];
        let parts = nouns.into_iter().filter_map(|(kind, noun)| {
            let shown = self.rows.iter().filter(|row| row.kind == kind);
            let left = shown.fold(*self.diagram.totals.get(&kind)?, |left, row| left.saturating_sub(row.count));
            (left > 0).then(|| counted(left, noun))
        });
        Some(parts.collect::<Vec<_>>().join(", ")).filter(|parts| !parts.is_empty())
    }
}

impl Lane {
    pub(crate) fn state_at(&self, time: u64) -> Option<&LaneState> {
        self.states.iter().take_while(|state| state.from <= time).last()
    }
}

impl Row {
    /// Returns the names of all lanes that the row touches.
    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        let ends = self.arrows.iter().flat_map(|arrow| [&arrow.from, &arrow.to]);
        self.lanes.iter().chain(ends).map(String::as_str)
    }

    pub(crate) fn has(&self, delivery: Delivery) -> bool {
        self.arrows.iter().any(|arrow| arrow.delivery == delivery)
    }

    /// Example: `n1 -> n2, -x n3`.
    pub(crate) fn route(&self) -> String {
        let Some(first) = self.arrows.first() else {
            return if self.kind == Kind::Fault { "fault".to_owned() } else { visible(&self.lanes.join(" ")) };
        };
        let signs =
            [(Delivery::Arrived, "->"), (Delivery::Late, "~>"), (Delivery::Pending, ".."), (Delivery::Lost, "-x")];
        let groups = signs.into_iter().filter(|(delivery, _)| self.has(*delivery)).map(|(delivery, sign)| {
            let arrows = self.arrows.iter().filter(|arrow| arrow.delivery == delivery);
            arrows.fold(sign.to_owned(), |group, arrow| format!("{group} {}", arrow.to))
        });
        visible(&format!("{} {}", first.from, groups.collect::<Vec<_>>().join(", ")))
    }

    /// Returns the part of the label that is never cut off. Example: `lost, ×34 until 0.676`. It names the values
    /// that `label`, the rest of the label, does not show.
    fn remark(&self, label: &str) -> String {
        let mut parts: Vec<String> = self.is_duplicate.then(|| "duplicate".to_owned()).into_iter().collect();
        let all = |delivery| !self.arrows.is_empty() && self.arrows.iter().all(|arrow| arrow.delivery == delivery);
        match self.since.map(seconds) {
            Some(since) if self.kind == Kind::Sync => parts.push(format!("since {since}")),
            Some(since) if self.has(Delivery::Late) => parts.push(format!("late, sent {since}")),
            Some(since) => parts.push(format!("sent {since}")),
            None if all(Delivery::Lost) => parts.push("lost".to_owned()),
            None if all(Delivery::Pending) => parts.push("still under way".to_owned()),
            None => {}
        }

        if let Some(read) = self.read
            && self.has_waited()
        {
            let by = if self.arrows.len() > 1 { " by one" } else { "" };
            parts.push(format!("read{by} at {}", seconds(read)));
        }

        let shown = (self.lanes.len() + self.arrows.len()).max(1) as u64;
        let sign = if self.is_mixed { "first of " } else { "×" };
        let count = (self.count > shown).then(|| format!("{sign}{}", grouped(self.count)));
        let until = self.until.filter(|until| *until > self.at).map(|until| format!("until {}", seconds(until)));
        parts.extend(match (count, until) {
            (Some(count), Some(until)) => Some(format!("{count} {until}")),
            (count, until) => count.or(until),
        });

        let hidden = self.values.iter().filter(|value| !shows(label, value));
        let hidden: Vec<&str> = hidden.map(String::as_str).collect();
        parts.extend((!hidden.is_empty()).then(|| format!("has {}", fitted(&hidden.join(" "), 24))));
        parts.extend(self.is_twin.then(|| "twin".to_owned()));
        // The places of messages and the long paths of built-in systems are left to the details.
        if !self.source.is_empty() && self.arrows.is_empty() && !self.source.contains('/') {
            parts.extend(self.source.split(' ').next().map(|line| fitted(line, 32)));
        }
        parts.join(", ")
    }

    /// The remark for a text and a result that share `room` columns with it.
    pub(crate) fn remark_within(&self, text: &str, result: &str, room: usize) -> String {
        let room = room.saturating_sub(columns(result));
        let usual = self.remark(&format!("{text} {result}"));
        let kept = fitted(text, room.saturating_sub(columns(&usual)));
        if self.remark(&format!("{kept} {result}")) == usual { usual } else { self.remark(result) }
    }

    pub(crate) fn has_waited(&self) -> bool {
        self.read.zip(self.transit).is_some_and(|(read, [_, arrived])| read.saturating_sub(arrived) >= LONG_QUEUE)
    }

    /// The first lines at which a step decided, without their folders.
    pub(crate) fn decided_at(&self, most: usize) -> String {
        let lines = self.source.lines().take(if self.kind == Kind::Step { most } else { 0 });
        Vec::from_iter(lines.filter_map(|line| line.rsplit('/').next())).join(" ")
    }

    /// The response to a statement, in at most `limit` columns. Example: `→ OK`.
    pub(crate) fn result(&self, limit: usize) -> String {
        if self.answer.is_empty() { String::new() } else { fitted(&format!("→ {}", self.answer), limit) }
    }

    /// Returns the whole row as text.
    pub(crate) fn sentence(&self) -> String {
        let wrong = match self.kind {
            Kind::Failure => "FAILED:",
            _ if self.is_wrong => "WRONG",
            _ => "",
        };
        let result = self.result(usize::MAX);
        let remark = self.remark_within(&self.text, &result, usize::MAX);
        let title = self.title.clone() + if self.is_wrong && !self.text.is_empty() { " ·" } else { "" };
        let parts = [&seconds(self.at), &self.route(), &self.letter, wrong, &title, &self.text, &result, &remark];
        visible(&parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" "))
    }
}

/// Returns an upper bound of the width of a text in a monospace font.
pub(crate) fn columns(text: &str) -> usize {
    text.chars().map(character_columns).sum()
}

/// East Asian scripts and emoji take two columns.
fn character_columns(character: char) -> usize {
    if matches!(character, '\0'..='\u{10ff}' | '\u{1e00}'..='\u{22ff}' | '\u{2400}'..='\u{243f}') { 1 } else { 2 }
}

/// Returns [`visible`] text of at most `limit` columns, with an ellipsis if it's longer.
pub(crate) fn fitted(text: &str, limit: usize) -> String {
    let text = visible(text);
    if columns(&text) <= limit {
        return text;
    }
    let mut used = 1;
    let kept = text.chars().take_while(|&character| {
        used += character_columns(character);
        used <= limit
    });
    prefix(&text, kept.count()).to_owned() + if limit > 0 { "…" } else { "" }
}
