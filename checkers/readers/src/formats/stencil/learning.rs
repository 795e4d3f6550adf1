//! Makes a stencil from a record that the decoder has accepted.
//!
//! The decoder then reads a *probe*: the same record with a marker in each hole. The places of the markers in its values
//! show where the contents of later records belong, so no rule of the decoder is repeated here.

use std::ops::Range;

use shakedown_history::Value;

use super::holes::{Class, Hole, MARK};
use super::template::{Marker, Template};
use super::{Anchor, Field, Meaning, Span, Stencil, Stencils};
use crate::formats::batched::are_steps;
use crate::formats::decoder::Decoder;
use crate::mapping::{Decoded, Found, Mapping, NodeId, ROOT, Slot, Tool, Tree};
use crate::proposal::{Watch, Watched};
use crate::records::{Cell, Named, Record};

const MAX_STENCILS: usize = 256;
const MAX_HOLES: usize = 64;
/// An attempt costs as much as decoding a few records. After the first ones, this many matches must pay for each.
const FREE_ATTEMPTS: usize = 48;
const MATCHES_PER_ATTEMPT: usize = 16;

/// A decoded record.
struct Sample<'s, 'r> {
    source: &'r str,
    tree: Tree<'r>,
    watched: Vec<Watched>,
    mapping: &'s Mapping,
    decoder: &'s Decoder,
    /// The holes so far, each with its range in the source.
    holes: Vec<(Range<usize>, Hole)>,
}

impl Stencils {
    /// Adds the stencil of a record, if it can have one. The caller has compared the field with the name `compared`.
    pub(crate) fn learn(&mut self, record: &Record<'_>, compared: Option<&str>, decoder: &mut Decoder) {
        let is_paid = self.attempts < FREE_ATTEMPTS + self.matches / MATCHES_PER_ATTEMPT;
        if record.source.is_empty()
            || !is_paid
            || self.stencils.len() == MAX_STENCILS
            || decoder.proposer.needs_all_records()
        {
            return;
        }
        self.attempts += 1;

        let Some((stencil, places)) = stencil_of(record, compared, decoder) else { return };
        let mut end = 0;
        let mut holes = Vec::new();
        for (range, class) in places {
            holes.push((&record.source[end..range.start], class));
            end = range.end;
        }

        if self.trie.insert(&holes, &record.source[end..], self.stencils.len()) {
            self.stencils.push(stencil);
        }
    }
}

/// The range of a hole in the source, and its class.
type Place = (Range<usize>, Class);

fn stencil_of(record: &Record<'_>, compared: Option<&str>, decoder: &mut Decoder) -> Option<(Stencil, Vec<Place>)> {
    let mapping = decoder.mapping();
    // These tools interpret their values, and a `missing` list may be made of several holes.
    let has_opaque_values = !matches!(mapping.tool, Some(Tool::Etcd | Tool::Chronos))
        && !matches!(mapping.missing(), Some(Value::List(_) | Value::Map(_)));
    if !has_opaque_values || record.source.contains(MARK) {
        return None;
    }

    let mut tree = Tree::new(&record.fields);
    let watched = if decoder.declared.is_some() { Vec::new() } else { decoder.proposer.watched(&mut tree)? };
    let decoded = mapping.decode(&mut tree).ok()?;
    compared.and_then(|name| tree.find(name)).into_iter().for_each(|node| tree.mark_compared(node));

    let mut sample = Sample { source: record.source, tree, watched, mapping: &mapping, decoder, holes: Vec::new() };
    sample.find_holes()?;
    let stencil = sample.stencil(&decoded)?;
    let places = sample.holes.iter().map(|(range, hole)| (range.clone(), hole.class)).collect();

    let holes = sample.holes.into_iter().map(|(_, hole)| hole).enumerate();
    let choosy_holes = holes.filter(|(_, hole)| !hole.admits_all(mapping.missing())).collect();
    Some((Stencil { choosy_holes, ..stencil }, places))
}

impl Sample<'_, '_> {
    fn find_holes(&mut self) -> Option<()> {
        for field in self.tree.children(ROOT) {
            self.find_holes_in(field, 0)?;
        }

        // A renaming reorders fields, and a preset may copy them.
        self.holes.sort_by_key(|(range, _)| range.start);
        let are_apart = self.holes.windows(2).all(|pair| pair[0].0.end <= pair[1].0.start);
        (are_apart && self.holes.len() <= MAX_HOLES).then_some(())
    }

    fn find_holes_in(&mut self, node: NodeId, depth: usize) -> Option<()> {
        const DEEPEST: usize = 6;
        let watch = self.watched.iter().find(|one| one.node == node).map(|one| one.watch.clone());
        if self.tree[node].is_compared || watch.as_ref().is_some_and(Watch::is_of_content) || depth == DEEPEST {
            return Some(());
        }

        let cell = self.tree[node].cell.clone();
        let is_opened = self.tree.known_children(node).is_some_and(|children| !children.is_empty());
        if cell.is_nested() && (is_opened || !cell.is_list()) {
            return self.tree.children(node).try_for_each(|child| self.find_holes_in(child, depth + 1));
        }

        let Some(class) = Class::new(&cell, self.tree[node].slot.is_some_and(Slot::is_time)) else { return Some(()) };
        let is_value = !self.tree[node].slot.is_some_and(Slot::is_time);
        let hole = Hole { class, watch, is_value };
        if hole.admits(cell.source(), self.mapping.missing(), self.decoder) {
            self.holes.push((self.range_of(&cell)?, hole));
        }
        Some(())
    }

    /// `None` for a cell that is no part of the source, such as a constant of the mapping.
    fn range_of(&self, cell: &Cell<'_>) -> Option<Range<usize>> {
        let start = cell.source().as_ptr().addr().checked_sub(self.source.as_ptr().addr())?;
        let end = start + cell.source().len();
        (end <= self.source.len()).then_some(start..end)
    }

    fn span_of(&self, cell: &Cell<'_>) -> Option<Span> {
        let anchor = |position: usize| {
            let holes = self.holes.partition_point(|(range, _)| range.end <= position);
            let behind = holes.checked_sub(1).map_or(0, |last| self.holes[last].0.end);
            Anchor { holes, offset: position - behind }
        };
        let range = self.range_of(cell)?;
        let is_whole =
            |(own, hole): &(Range<usize>, Hole)| *own == range && matches!(hole.class, Class::Integer | Class::Quoted);
        let hole = self.holes.iter().position(is_whole);
        Some(Span { hole, start: anchor(range.start), end: anchor(range.end), syntax: cell.syntax() })
    }

    /// The inner `None` is a field that the record lacks.
    fn field(&self, found: Option<&Found<'_>>) -> Option<Option<Field>> {
        let Some(Found { path, cell, unit }) = found else { return Some(None) };
        Some(Some(Field {
            path: (*path).into(),
            unit: *unit,
            span: self.span_of(cell)?,
            is_zero: cell.source() == "0",
        }))
    }

    /// The stencil without its holes.
    fn stencil(&mut self, decoded: &Decoded<'_>) -> Option<Stencil> {
        let [key, argument, completion] = self.templates()?;
        let is_transaction = decoded.result.is_none() && decoded.value.as_ref().is_some_and(are_steps);
        if decoded.word.is_none() && !is_transaction {
            return None;
        }

        let meaning = Meaning {
            word: decoded.word.as_deref().map(Box::from),
            function: (*decoded.function).into(),
            event_type: decoded.phase.event_type(),
            key: decoded.key.is_some().then_some(key),
            argument,
            completion,
            process: self.field(decoded.process.as_ref())?,
            start: self.field(decoded.start.as_ref())?,
            end: self.field(decoded.end.as_ref())?,
            duration: self.field(decoded.duration.as_ref())?,
            time: self.field(decoded.time.as_ref())?,
            index: self.field(decoded.index.as_ref())?,
            node: self.field(decoded.node.as_ref())?,
        };

        let mut counted = Vec::new();
        let mut counted_key = None;
        for Watched { node, is_key, counter, .. } in &self.watched {
            if *is_key {
                counted_key = Some(self.span_of(&self.tree[*node].cell)?);
            }
            if let Some(counter) = counter {
                counted.push((*counter, self.span_of(&self.tree[*node].cell)?));
            }
        }

        let lines = bytecount::count(self.source.as_bytes(), b'\n') as u32;
        let missing = self.mapping.missing().cloned();
        Some(Stencil { choosy_holes: Vec::new(), missing, counted, counted_key, lines, meaning })
    }

    /// The key, the argument and the completion of the probe. Finds out which holes belong to them.
    fn templates(&mut self) -> Option<[Template; 3]> {
        let fields = self.tree.children(ROOT);
        let texts: Vec<String> = fields.clone().map(|field| self.with_markers(&self.tree[field].cell)).collect();
        let probe: Vec<Named<'_>> = (fields.zip(&texts))
            .map(|(field, text)| Named::new(&*self.tree[field].name, self.tree[field].cell.syntax().cell(text)))
            .collect();

        let mut decoded = self.mapping.decode(&mut Tree::new(&probe)).ok()?;
        if decoded.may_repeat_result() || decoded.rebalances.is_some() || decoded.is_final {
            return None;
        }
        let values = [decoded.key.take().unwrap_or_default(), decoded.argument(), decoded.completion()];

        let marker = |(position, (_, hole)): (usize, &(_, Hole))| {
            let value = hole.class.syntax().cell(&hole.class.marker(position)).value().ok()?;
            Some(Marker { value, has_appeared: false })
        };
        let mut markers: Vec<Marker> = self.holes.iter().enumerate().map(marker).collect::<Option<_>>()?;
        let [key, argument, completion] = values.map(|value| Template::new(&value, &mut markers));

        for ((_, hole), marker) in self.holes.iter_mut().zip(markers) {
            hole.is_value = marker.has_appeared;
        }
        Some([key?, argument?, completion?])
    }

    fn with_markers(&self, cell: &Cell<'_>) -> String {
        let mut text = cell.source().to_owned();
        let Some(outer) = self.range_of(cell) else { return text };

        for (position, (range, hole)) in self.holes.iter().enumerate().rev() {
            if outer.contains(&range.start) {
                text.replace_range(range.start - outer.start..range.end - outer.start, &hole.class.marker(position));
            }
        }
        text
    }
}
