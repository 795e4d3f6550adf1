//! **Sources of reads** whose value was written several times: impossible ones are removed until one is left.

use super::super::shape::Overwritten;
use super::super::versions::INITIAL;
use super::{Because, Contradiction, Excluded, Order, Path, Reach, Reason, Saturation};

impl Saturation<'_> {
    /// Removes impossible sources of ambiguous reads. Returns a contradiction if a read has none left.
    pub(super) fn exclude_sources(&mut self, reach: &Reach) -> Option<Contradiction> {
        let mut ambiguous = std::mem::take(&mut self.ambiguous);
        let mut contradiction = None;
        ambiguous.retain_mut(|read| {
            if contradiction.is_some() {
                return true;
            }
            let mut excluded = std::mem::take(&mut read.excluded);
            read.candidates.retain(|&source| match self.excludes(read.read, source, reach) {
                Some(why) => {
                    excluded.push((source, why));
                    false
                }
                None => true,
            });
            read.excluded = excluded;
            match read.candidates[..] {
                [] => {
                    contradiction = Some(Contradiction::NoSource(read.clone()));
                    true
                }
                [source] => {
                    self.resolve(read.read, source, reach);
                    false
                }
                _ => true,
            }
        });
        self.ambiguous = ambiguous;
        contradiction
    }

    /// Returns the reason why `source` cannot be the source of a read, if there is one.
    fn excludes(&self, read: u32, source: u32, reach: &Reach) -> Option<Excluded> {
        let shape = self.problem.shape;
        let versions = self.problem.versions;
        let read = versions.reads()[read as usize];
        let by = self.edges.len() as u32;

        // The wr edge would close a cycle.
        if source != INITIAL
            && let Some((from, to)) = shape.read(source, read.row).find(|&(from, to)| reach.leads(to, from))
        {
            return Some(Excluded::Later(Path { from: to, to: from, by }));
        }

        if shape.overwritten == Overwritten::Nothing {
            return None;
        }
        let to = shape.begin(read.row);
        let overwrote_source = |&&other: &&u32| {
            other != source
                && other != read.row
                && reach.leads(shape.shown(other), to)
                && (source == INITIAL || reach.leads(shape.overwrites(source), shape.commit(other)))
        };
        let other = *versions.keys[read.key as usize].writers.iter().find(overwrote_source)?;
        Some(Excluded::Overwritten { by: other, path: Path { from: shape.shown(other), to, by } })
    }

    /// Records that a read has only one source left.
    pub(super) fn resolve(&mut self, at: u32, source: u32, reach: &Reach) {
        let shape = self.problem.shape;
        let versions = self.problem.versions;
        let read = versions.reads()[at as usize];
        let slot = self.slot(source, read.key);
        self.readers[slot].push(read.row);
        self.sources[at as usize] = Some(source);
        self.find_updates_of(at);
        if source != INITIAL {
            shape.read(source, read.row).for_each(|(from, to)| self.add(from, to, Reason::Source(at)));
        }

        for &other in &versions.keys[read.key as usize].writers {
            if other == source || other == read.row {
                continue;
            }
            // The reader comes before each writer that is later than its source.
            let is_later = source == INITIAL || reach.leads(shape.overwrites(source), shape.commit(other));
            let from = shape.begin(read.row);
            let to = shape.commit(other);
            if is_later && self.is_edge(read.row) && !reach.leads(from, to) {
                self.add(from, to, Reason::Overwritten { read: at, by: other });
            }

            // A writer that the reader saw came before the version that it read. This order may have been settled
            // before, and such pairs are not checked again.
            let path = Path { from: shape.shown(other), to: from, by: self.edges.len() as u32 };
            if !is_later && shape.overwritten != Overwritten::Nothing && reach.leads(path.from, path.to) {
                let because = Because::Read { reader: read.row, path };
                self.add_order(Order { key: read.key, first: other, second: source, because }, reach);
            }
        }
    }

    /// Looks for a path to a reader from a transaction that certainly overwrote the version that it read, for levels at
    /// which that is not an edge.
    pub(super) fn seen_overwritten(&self) -> Option<Contradiction> {
        let (shape, versions) = (self.problem.shape, self.problem.versions);
        let reach = self.reach.as_ref()?;
        if !matches!(shape.overwritten, Overwritten::NoWay | Overwritten::EdgeOfWriters) {
            return None;
        }
        for (at, read) in (0..).zip(versions.reads()) {
            let Some(source) = self.sources[at as usize].filter(|_| !self.is_edge(read.row)) else { continue };
            let key = &versions.keys[read.key as usize];
            let source_place = if source == INITIAL { None } else { key.place(source) };
            for (place, &other) in key.writers.iter().enumerate() {
                if other == source || other == read.row || !reach.leads(shape.shown(other), shape.begin(read.row)) {
                    continue;
                }
                let is_known = source_place.is_none_or(|source| key.before(source, place) == Some(true));
                if is_known || reach.leads(shape.overwrites(source), shape.commit(other)) {
                    let (from, to) = (shape.shown(other), shape.begin(read.row));
                    let path = Path { from, to, by: self.edges.len() as u32 };
                    return Some(Contradiction::Seen { read: at, source, by: other, path });
                }
            }
        }
        None
    }
}
