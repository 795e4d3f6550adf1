//! **Forced orders**, to a fixpoint: if one order of two writers would close a cycle, the other one is forced.
//!
//! ```text
//!   T1 w x ─────► T2 r x → T1's       T3 wrote x too, and a path leads from T3 to T2:
//!   T3 w x ··················▲         T3 before T1, or T2 would have seen T3's x
//!   T1 w x ──path──► T3 w x           T1's readers of x before T3
//! ```
//!
//! *Method:* each order of two writers of a key adds edges: its ww, and an rw from each reader of the earlier version.
//! These are compared with all existing paths. If one of them would close a cycle, the other order is forced, and its
//! edges are added. For a read whose value was written several times, impossible sources are removed. This is repeated
//! until nothing more follows.
//!
//! *Sources:* Tan et al., "Cobra" (OSDI 2020), and Huang et al., "PolySI" (VLDB 2023), prune in this manner; Liu et
//! al., "Plume" (OOPSLA 2024), and Møldrup & Pavlogiannis, "AWDIT" (PLDI 2025), infer the same where it is polynomial.
//!
//! *Cost:* a round takes one computation of [`reach`](super::reach) and a check of each open pair. Few rounds are
//! needed.

mod reasons;
mod sources;
mod updates;

use crate::transactions::NONE;
use crate::transactions::allowance::{Allowance, Late};
use crate::transactions::dependencies::{Dependency, Kind};

use super::reach::{Failure, Reach, sorted};
use super::shape::{Layout, Overwritten, Shape};
use super::versions::{INITIAL, Versions};

pub(super) use reasons::{Ambiguous, Because, Choice, Contradiction, Excluded, Order, Pair, Path, Reason, Update};

/// The question: for which orders of writers and sources of reads is the graph of a level acyclic?
pub(in crate::transactions) struct Problem<'a> {
    pub shape: Shape,
    pub versions: &'a Versions,
    /// For each row: true if the transaction writes.
    pub writes: &'a [bool],
    /// The known dependencies and time edges, among transactions, followed by the nodes of fans, and by instants from
    /// `instants` on.
    pub known: &'a [Dependency],
    pub instants: u32,
    /// The total number of these nodes.
    pub nodes: u32,
}

/// A problem and everything that was inferred from it.
pub(super) struct Saturation<'a> {
    pub problem: &'a Problem<'a>,
    pub edges: Vec<(u32, u32)>,
    pub reasons: Vec<Reason>,
    pub orders: Vec<Order>,
    pub open: Vec<Pair>,
    pub ambiguous: Vec<Ambiguous>,
    /// For each version, the transactions that certainly read it. The initial versions of all keys come last.
    pub readers: Vec<Vec<u32>>,
    pub updates: Vec<Update>,
    /// The source of each read, if only one is left.
    pub sources: Vec<Option<u32>>,
    /// Reads whose source was chosen.
    pub assumed: Vec<u32>,
    /// Reachability in the last round; `None` before the first.
    pub reach: Option<Reach>,
}

/// The end of a saturation.
pub(super) enum End {
    Fixpoint,
    Contradiction(Contradiction),
    /// Memory or time ran out.
    GaveUp(String),
}

impl From<Late> for End {
    fn from(_: Late) -> End {
        End::GaveUp("time ran out while inferring the order of writes; allow more time".to_owned())
    }
}

impl From<Failure> for End {
    fn from(failure: Failure) -> End {
        match failure {
            Failure::Late => Late.into(),
            Failure::Memory(left) => {
                let left = left >> 20;
                End::GaveUp(format!(
                    "the paths between transactions need more than the remaining {left} MB; allow more memory"
                ))
            }
        }
    }
}

impl<'a> Saturation<'a> {
    pub(crate) fn new(problem: &'a Problem<'a>) -> Saturation<'a> {
        let shape = problem.shape;
        let versions = problem.versions;
        let mut saturation = Saturation {
            problem,
            edges: Vec::with_capacity(problem.known.len() + versions.rows as usize),
            reasons: Vec::with_capacity(problem.known.len() + versions.rows as usize),
            orders: Vec::new(),
            open: Vec::new(),
            ambiguous: Vec::new(),
            readers: vec![Vec::new(); versions.slots() + versions.keys.len()],
            updates: Vec::new(),
            sources: Vec::with_capacity(versions.reads().len()),
            assumed: Vec::new(),
            reach: None,
        };

        if shape.layout != Layout::One {
            (0..versions.rows).for_each(|row| saturation.add(shape.begin(row), shape.commit(row), Reason::Within));
        }
        for (at, known) in (0..).zip(problem.known) {
            let edge = shape.edge(known, versions.rows, problem.instants, |row| problem.writes[row as usize]);
            if known.kind == Kind::WriteRead {
                shape.read(known.from, known.to).for_each(|(from, to)| saturation.add(from, to, Reason::Known(at)));
            } else if let Some((from, to)) = edge {
                saturation.add(from, to, Reason::Known(at));
            }
        }

        for (at, read) in (0..).zip(versions.reads()) {
            let source = versions.source(read).filter(|_| !read.is_repeated);
            saturation.sources.push(source);
            match source {
                Some(source) => {
                    let slot = saturation.slot(source, read.key);
                    saturation.readers[slot].push(read.row);
                }
                None => {
                    let candidates = versions.candidates(read).to_vec();
                    saturation.ambiguous.push(Ambiguous { read: at, candidates, excluded: Vec::new() });
                }
            }
        }
        saturation
    }

    /// The number of nodes of the graph.
    pub(crate) fn nodes(&self) -> usize {
        let (shape, rows) = (self.problem.shape, self.problem.versions.rows);
        (shape.nodes(rows) + self.problem.nodes - rows) as usize
    }

    fn add(&mut self, from: u32, to: u32, reason: Reason) {
        self.edges.push((from, to));
        self.reasons.push(reason);
    }

    /// Returns the index of a version. Initial versions come after all written ones.
    pub(crate) fn slot(&self, writer: u32, key: u32) -> usize {
        let versions = self.problem.versions;
        let written = if writer == INITIAL { None } else { versions.slot(writer, key) };
        written.unwrap_or(versions.slots() + key as usize)
    }

    pub(crate) fn writer(&self, pair: Pair) -> (u32, u32) {
        let writers = &self.problem.versions.keys[pair.key as usize].writers;
        (writers[pair.one as usize], writers[pair.other as usize])
    }

    /// True if an rw dependency of this reader is an edge.
    pub(crate) fn is_edge(&self, reader: u32) -> bool {
        match self.problem.shape.overwritten {
            Overwritten::Edge => true,
            Overwritten::EdgeOfWriters => self.problem.writes[reader as usize],
            Overwritten::NoWay | Overwritten::Nothing => false,
        }
    }

    /// Infers everything that follows from the problem.
    pub(crate) fn run(&mut self, allowance: &Allowance) -> End {
        self.infer(None, allowance)
    }

    /// Infers what follows from a choice, after [`run`](Saturation::run).
    pub(crate) fn assume(&mut self, choice: Choice, allowance: &Allowance) -> End {
        let Some(reach) = self.reach.take() else { return End::GaveUp("nothing was inferred".to_owned()) };
        let before = self.edges.len();
        match choice {
            Choice::Order { key, first, second } => {
                self.add_order(Order { key, first, second, because: Because::Assumed }, &reach);
            }
            Choice::Source { read, source } => {
                self.ambiguous.retain(|ambiguous| ambiguous.read != read);
                self.assumed.push(read);
                self.resolve(read, source, &reach);
            }
        }
        self.infer(Some((reach, before)), allowance)
    }

    /// Infers to a fixpoint. `reach_so_far` is the reachability for the edges up to an index, if it is known.
    fn infer(&mut self, mut reach_so_far: Option<(Reach, usize)>, allowance: &Allowance) -> End {
        loop {
            let is_first = reach_so_far.is_none();
            let more = reach_so_far
                .take()
                .and_then(|(mut reach, known): (Reach, usize)| reach.add(&self.edges[known..]).then_some(reach));
            let reach = match more {
                Some(reach) => reach,
                None => match self.compute_reach(allowance) {
                    Ok(reach) => reach,
                    Err(end) => return end,
                },
            };
            let before = self.edges.len();
            if let Some(contradiction) = self.exclude_sources(&reach) {
                self.reach = Some(reach);
                return End::Contradiction(contradiction);
            }
            let looked = if is_first {
                self.check_all_pairs(&reach, allowance)
            } else {
                self.check_open_pairs(&reach, allowance)
            };
            if let Err(end) = looked {
                return end;
            }
            self.follow_updates(&reach);
            if self.edges.len() > before {
                reach_so_far = Some((reach, before));
                continue;
            }
            self.reach = Some(reach);
            let seen = self.seen_overwritten();
            return seen.map_or(End::Fixpoint, End::Contradiction);
        }
    }

    fn compute_reach(&self, allowance: &Allowance) -> Result<Reach, End> {
        let order = sorted(self.nodes(), &self.edges);
        if order.len() < self.nodes() {
            return Err(End::Contradiction(Contradiction::Cycle));
        }
        Ok(Reach::new(&order, &self.edges, allowance)?)
    }

    fn check_all_pairs(&mut self, reach: &Reach, allowance: &Allowance) -> Result<(), End> {
        let versions = self.problem.versions;
        let shape = self.problem.shape;
        let no_order_matters = shape.is_free && shape.overwritten == Overwritten::Nothing;
        for (key, of_key) in (0..).zip(&versions.keys).filter(|_| !no_order_matters) {
            let open = of_key.open();
            for (step, &one) in open.iter().enumerate() {
                allowance.check_time(step)?;
                for &other in &open[step + 1..] {
                    let pair = Pair { key, one, other };
                    if !self.force_order(pair, reach) {
                        self.open.push(pair);
                    }
                }
                if self.open.len() as u64 * size_of::<Pair>() as u64 > allowance.bytes() {
                    let count = self.open.len();
                    return Err(End::GaveUp(format!("{count} pairs of writers have an open order; allow more memory")));
                }
            }
        }
        self.find_updates()
    }

    fn check_open_pairs(&mut self, reach: &Reach, allowance: &Allowance) -> Result<(), End> {
        let mut open = std::mem::take(&mut self.open);
        let mut late = Ok(());
        let mut step = 0;
        open.retain(|&pair| {
            step += 1;
            late = late.and_then(|()| allowance.check_time(step).map_err(|_| ()));
            !self.force_order(pair, reach)
        });
        self.open = open;
        late.map_err(|()| Late.into())
    }

    /// If a pair can have only one order, adds its edges and returns true.
    fn force_order(&mut self, pair: Pair, reach: &Reach) -> bool {
        let (one, other) = self.writer(pair);
        // If both orders are impossible, either one closes a cycle, which is found in the next round.
        if let Some(because) = self.reason_for_order(pair.key, one, other, reach) {
            self.add_order(Order { key: pair.key, first: one, second: other, because }, reach);
            return true;
        }
        if let Some(because) = self.reason_for_order(pair.key, other, one, reach) {
            self.add_order(Order { key: pair.key, first: other, second: one, because }, reach);
            return true;
        }
        false
    }

    /// Returns the reason why one writer must come before another.
    fn reason_for_order(&self, key: u32, first: u32, second: u32, reach: &Reach) -> Option<Because> {
        let shape = self.problem.shape;
        let by = self.edges.len() as u32;
        let (from, to) = (shape.overwrites(first), shape.commit(second));
        if reach.leads(from, to) {
            return Some(Because::Path(Path { from, to, by }));
        }
        if shape.overwritten == Overwritten::Nothing {
            return None;
        }
        let from = shape.shown(first);
        let readers = &self.readers[self.slot(second, key)];
        let reader = *readers.iter().find(|&&reader| reader != first && reach.leads(from, shape.begin(reader)))?;
        Some(Because::Read { reader, path: Path { from, to: shape.begin(reader), by } })
    }

    /// Adds the edges of a forced order that are not implied yet.
    fn add_order(&mut self, order: Order, reach: &Reach) {
        let shape = self.problem.shape;
        let id = self.orders.len() as u32;
        let before = self.edges.len();

        let from = shape.commit(order.first);
        let to = shape.overwrites(order.second);
        if !reach.leads(from, to) {
            self.add(from, to, Reason::Forced { order: id, reader: NONE });
        }

        // The readers of the earlier version come before the second writer.
        let slot = self.slot(order.first, order.key);
        let to = shape.commit(order.second);
        for at in 0..self.readers[slot].len() {
            let reader = self.readers[slot][at];
            if reader != order.second && self.is_edge(reader) && !reach.leads(shape.begin(reader), to) {
                self.add(shape.begin(reader), to, Reason::Forced { order: id, reader });
            }
        }

        // An order is recorded only as the reason of new edges.
        if self.edges.len() > before {
            self.orders.push(order);
        }
    }
}
