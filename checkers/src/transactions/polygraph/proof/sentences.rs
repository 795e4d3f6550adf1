//! Explains why there is no order, in sentences that can be checked by hand.
//!
//! ```text
//!   a cycle                T2 ──wr──► T9 ──rw──► T7 ──wr──► T2
//!   with a forced order    T4 wrote x before T7, because T9 read T7's x, and T4 came before T9
//!   if none is forced      if T4 came before T7: this cycle; if T7 came before T4: that one
//! ```

use rustc_hash::FxHashSet;

use crate::history::OperationId;
use crate::transactions::NONE;
use crate::transactions::dependencies::{Dependency, Kind};
use crate::transactions::explain::Explainer;
use crate::verdict::{Anomaly, Edge};

use super::super::saturation::{Ambiguous, Because, Excluded, Path, Reason};
use super::super::versions::INITIAL;
use super::{FOLLOWED, Proof, Step};

/// Turns edges into sentences.
pub(super) struct Explanation<'t, 'p, 's, 'e, 'h> {
    proof: &'t Proof<'p, 's>,
    explainer: &'t Explainer<'e, 'h>,
    original: &'t [u32],
    /// Forced orders that were described already.
    described: FxHashSet<u32>,
    why: Vec<String>,
}

impl<'t, 'p, 's, 'e, 'h> Explanation<'t, 'p, 's, 'e, 'h> {
    /// Creates an explanation. `original` are the rows of the transactions in the whole history.
    pub(crate) fn new(proof: &'t Proof<'p, 's>, explainer: &'t Explainer<'e, 'h>, original: &'t [u32]) -> Self {
        Explanation { proof, explainer, original, described: FxHashSet::default(), why: Vec::new() }
    }

    pub(crate) fn cycle(&mut self) -> Anomaly {
        let steps = self.proof.steps(&self.proof.cycle);
        let edges: Vec<Edge> = steps.iter().map(|step| self.edge(step)).collect();
        let reasons: Vec<&str> = edges.iter().map(|edge| edge.reason.as_str()).collect();
        let first = steps.first().map_or_else(String::new, |step| self.name(step.from));
        let sentence = format!(
            "{} transactions have no possible order: {}; so {first} would come before itself",
            edges.len(),
            reasons.join("; ")
        );
        let mut why = std::mem::take(&mut self.why);
        why.extend(edges.iter().map(|edge| edge.reason.clone()));
        let name = name_of(&steps.iter().map(|step| step.kind).collect::<Vec<_>>());
        Anomaly { name, proof: self.proof_rows(), sentence, why, edges, ..Anomaly::default() }
    }

    /// Describes a read for which every candidate source is excluded.
    pub(crate) fn no_source(&mut self, ambiguous: &Ambiguous) -> Anomaly {
        let read = self.proof.saturation.problem.versions.reads()[ambiguous.read as usize];
        let reader = self.name(read.row);
        let key = self.explainer.key(read.key);
        let value = self.explainer.value_read(self.original[read.row as usize], read.key);

        let mut reasons = Vec::new();
        for &(source, excluded) in &ambiguous.excluded {
            let who = if source == INITIAL { "the initial state".to_owned() } else { self.name(source) };
            reasons.push(match excluded {
                Excluded::Later(path) => {
                    let path = self.describe_path(path);
                    format!("not from {who}, which came after it: {path}")
                }
                Excluded::Overwritten { by, path } => {
                    let other = self.name(by);
                    let path = self.describe_path(path);
                    format!("not from {who}, because {other} overwrote that before {reader} read: {path}")
                }
            });
        }

        let sentence =
            format!("{reader} read {value} from key {key}, which has no possible source: {}", reasons.join("; "));
        let mut why = std::mem::take(&mut self.why);
        why.extend(reasons);
        Anomaly { name: "no-possible-source", proof: self.proof_rows(), sentence, why, ..Anomaly::default() }
    }

    /// Describes a read from `source`, although the reader depends on `by`, which overwrote that version.
    pub(crate) fn seen(&mut self, read: u32, source: u32, by: u32, path: Path) -> Anomaly {
        let access = self.proof.saturation.problem.versions.reads()[read as usize];
        let path = self.proof.shortest_path(path);
        let mut steps = self.proof.steps(&path);
        let closing =
            Step { from: access.row, to: by, reason: Reason::Overwritten { read, by }, kind: Kind::ReadWrite };
        steps.push(closing);
        let edges: Vec<Edge> = steps.iter().map(|step| self.edge(step)).collect();

        let key = self.explainer.key(access.key);
        let reader = self.name(access.row);
        let writer = self.name(by);
        let older = match source {
            INITIAL => "the initial value".to_owned(),
            source => format!("the older value of {}", self.name(source)),
        };
        let reasons: Vec<&str> = edges.iter().map(|edge| edge.reason.as_str()).collect();
        let sentence =
            format!("{reader} depends on {writer}, which wrote key {key}, but read {older}: {}", reasons.join("; "));

        let mut why = std::mem::take(&mut self.why);
        why.extend(edges.iter().map(|edge| edge.reason.clone()));
        let name = name_of(&steps.iter().map(|step| step.kind).collect::<Vec<_>>());
        Anomaly { name, proof: self.proof_rows(), sentence, why, edges, ..Anomaly::default() }
    }

    fn proof_rows(&self) -> Vec<OperationId> {
        self.original.iter().map(|&row| OperationId(row)).collect()
    }

    fn name(&self, row: u32) -> String {
        self.explainer.name(self.original[row as usize])
    }

    fn edge(&mut self, step: &Step) -> Edge {
        let reason = self.reason(step);
        Edge {
            from: OperationId(self.original[step.from as usize]),
            to: OperationId(self.original[step.to as usize]),
            kind: step.kind.name(),
            reason,
        }
    }

    fn reason(&mut self, step: &Step) -> String {
        let (from, to) = (self.original[step.from as usize], self.original[step.to as usize]);
        let saturation = self.proof.saturation;
        let of = |kind, key| Dependency { from, to, kind, key };
        match step.reason {
            Reason::Known(at) => {
                let known = saturation.problem.known[at as usize];
                self.explainer.reason(&of(known.kind, known.key), NONE)
            }
            Reason::Forced { order: id, reader } => {
                let order = saturation.orders[id as usize];
                self.order(id);
                let kind = if reader == NONE { Kind::WriteWrite } else { Kind::ReadWrite };
                let message = self.explainer.reason(&of(kind, order.key), NONE);
                if order.because == Because::Assumed {
                    return format!("{message} (assumed)");
                }
                let because = self.because(id);
                if reader == NONE || order.first == INITIAL {
                    format!("{message}, because {because}")
                } else {
                    let (first, second) = (self.name(order.first), self.name(order.second));
                    format!("{message}: {first} wrote it before {second}, because {because}")
                }
            }
            Reason::Source(read) => {
                let key = saturation.problem.versions.reads()[read as usize].key;
                let why = match saturation.assumed.contains(&read) {
                    true => "if that is the write that it read",
                    false => "because no other write of that value can be the source",
                };
                format!("{}, {why}", self.explainer.reason(&of(Kind::WriteRead, key), NONE))
            }
            Reason::Overwritten { read, .. } => {
                let key = saturation.problem.versions.reads()[read as usize].key;
                self.explainer.reason(&of(Kind::ReadWrite, key), NONE)
            }
            Reason::Within => String::new(),
        }
    }

    /// Says briefly why an order is forced. The details were given before.
    fn because(&self, id: u32) -> String {
        let order = self.proof.saturation.orders[id as usize];
        let key = self.explainer.key(order.key);
        let name = |row: u32| if row == INITIAL { "the initial state".to_owned() } else { self.name(row) };
        match order.because {
            Because::Assumed => format!("{} was before {}", name(order.first), name(order.second)),
            Because::Path(_) => format!("{} came before {}", name(order.first), name(order.second)),
            Because::Read { reader, path } => {
                let reader = self.name(reader);
                let saw = if self.is_direct(path) { "saw" } else { "came after" };
                format!("{reader} {saw} {} and read what {} wrote to key {key}", name(order.first), name(order.second))
            }
            Because::Update { update, .. } => format!(
                "the write of {} would be lost otherwise: {} read key {key} from {} and updated it",
                name(order.first),
                self.name(update),
                name(order.second)
            ),
            Because::Behind { .. } => {
                format!("{} updated an earlier version than that of {}", name(order.first), name(order.second))
            }
        }
    }

    /// True if a path is a single dependency.
    fn is_direct(&self, path: Path) -> bool {
        self.proof.steps(&self.proof.shortest_path(path)).len() == 1
    }

    /// Describes the reason for a forced order, once.
    fn order(&mut self, id: u32) {
        if !self.described.insert(id) || self.described.len() > FOLLOWED {
            return;
        }

        let order = self.proof.saturation.orders[id as usize];
        let (Because::Path(path)
        | Because::Read { path, .. }
        | Because::Update { path, .. }
        | Because::Behind { path }) = order.because
        else {
            return;
        };

        let path = self.describe_path(path);
        let name = |row: u32| if row == INITIAL { "the initial state".to_owned() } else { self.name(row) };
        let first = name(order.first);
        let second = name(order.second);
        let key = self.explainer.key(order.key);
        let because = self.because(id);
        self.why.push(format!("{first} wrote key {key} before {second}, because {because}: {path}"));
    }

    fn describe_path(&mut self, path: Path) -> String {
        let steps = self.proof.steps(&self.proof.shortest_path(path));
        let message: Vec<String> = steps.iter().map(|step| self.reason(step)).collect();
        message.join("; ")
    }
}

/// Returns Adya's name for a cycle of these edges.
fn name_of(kinds: &[Kind]) -> &'static str {
    let has = |kind| kinds.contains(&kind);
    let count = kinds.iter().filter(|kind| **kind == Kind::ReadWrite).count();
    let next = |at: usize| kinds[(at + 1) % kinds.len()];
    let adjacent = count > 1 && (0..kinds.len()).any(|at| kinds[at] == Kind::ReadWrite && next(at) == Kind::ReadWrite);
    let names = match count {
        0 if !has(Kind::WriteRead) => ["G0", "G0-process", "G0-realtime"],
        0 => ["G1c", "G1c-process", "G1c-realtime"],
        1 => ["G-single-item", "G-single-item-process", "G-single-item-realtime"],
        _ if !adjacent => ["G-nonadjacent-item", "G-nonadjacent-item-process", "G-nonadjacent-item-realtime"],
        _ => ["G2-item", "G2-item-process", "G2-item-realtime"],
    };
    match () {
        () if has(Kind::RealTime) => names[2],
        () if has(Kind::Process) => names[1],
        () => names[0],
    }
}
