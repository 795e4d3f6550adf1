//! From a violation to an **explanation**: the fewest operations that show it, and a reason for each step.

use super::accesses::micro_operations;
use super::limits::{Exhausted, Limits};
use super::lists::element_of;
use super::sessions::{NONE, Node, Sessions};
use super::violation::{Step, StepReason, Violation};
use crate::History;
use crate::history::{Operation, OperationId, Outcome, Value};
use crate::verdict::{Anomaly, Edge};

/// Maximum number of operations checked, over all attempts to reduce one proof.
const MAX_TRIED: usize = 4_000_000;

pub(super) struct Explainer<'a> {
    pub history: &'a History,
    pub keys: &'a [Option<Value>],
    pub sessions: &'a Sessions,
    pub limits: &'a Limits,
    /// The check that found the violation.
    pub find: &'a dyn Fn(&Sessions) -> Result<Option<Violation>, Exhausted>,
}

/// A violation reduced to the fewest operations.
pub(super) struct Reduction {
    pub kept: Vec<Node>,
    /// The remaining operations alone, in which `found` holds; `None` if it holds only in the full history.
    alone: Option<Sessions>,
    found: Violation,
    reduced: bool,
}

/// The budget did not allow to check some operations.
struct GaveUp;

impl Explainer<'_> {
    pub(crate) fn explain(&self, found: Violation) -> Anomaly {
        self.describe(self.reduced(found))
    }

    /// Removes operations from a violation as long as the rest still shows one.
    pub(crate) fn reduced(&self, found: Violation) -> Reduction {
        let kept = found.nodes();
        let mut tried = 0;
        let Ok(Some((alone, found))) = self.find_among(&kept, &mut tried) else {
            // The pattern does not show in its operations alone, so the full one is reported.
            return Reduction { kept, alone: None, found, reduced: false };
        };

        // For large proofs, many operations are removed at a time at first.
        let mut chunk = if kept.len() > 16 { kept.len() / 2 } else { 1 };
        let mut reduction = Reduction { kept, alone: Some(alone), found, reduced: true };
        while chunk > 0 {
            self.remove_chunks(&mut reduction, chunk, &mut tried);
            chunk /= 2;
        }
        reduction
    }

    /// Removes each run of `chunk` operations without which a violation remains. A run that could not be removed is not
    /// tried again: with fewer operations, it is still needed.
    fn remove_chunks(&self, reduction: &mut Reduction, chunk: usize, tried: &mut usize) {
        let mut at = 0;
        while at < reduction.kept.len() && reduction.kept.len() > 1 {
            let end = (at + chunk).min(reduction.kept.len());
            let fewer = [&reduction.kept[..at], &reduction.kept[end..]].concat();
            match self.find_among(&fewer, tried) {
                Ok(Some((alone, found))) => {
                    *reduction = Reduction { kept: fewer, alone: Some(alone), found, reduced: reduction.reduced };
                }
                Ok(None) => at = end,
                Err(GaveUp) => {
                    reduction.reduced = false;
                    at = end;
                }
            }
        }
    }

    /// Checks some operations alone, and returns them with their violation. `tried` counts the operations checked.
    fn find_among(&self, nodes: &[Node], tried: &mut usize) -> Result<Option<(Sessions, Violation)>, GaveUp> {
        *tried += nodes.len();
        if *tried > MAX_TRIED || self.limits.is_late() {
            return Err(GaveUp);
        }

        let alone = self.sessions.restricted_to(nodes);
        let found = (self.find)(&alone).map_err(|_| GaveUp)?;
        Ok(found.map(|found| (alone, found)))
    }

    /// Describes a violation in words.
    pub(crate) fn describe(&self, reduction: Reduction) -> Anomaly {
        let Reduction { kept, alone, found, reduced } = reduction;
        let sessions = alone.as_ref().unwrap_or(self.sessions);
        let description = Description { history: self.history, keys: self.keys, sessions, found: &found };
        let mut proof: Vec<OperationId> = kept.iter().map(|&node| self.sessions.operation[node as usize]).collect();
        proof.sort_unstable();
        Anomaly { proof, sources: description.late_writers(), unreduced: !reduced, ..description.anomaly() }
    }
}

struct Description<'a> {
    history: &'a History,
    keys: &'a [Option<Value>],
    sessions: &'a Sessions,
    found: &'a Violation,
}

impl<'a> Description<'a> {
    fn anomaly(&self) -> Anomaly {
        let steps = self.found.cycle.iter().chain(&self.found.support);
        let mut edges: Vec<Edge> = Vec::new();
        for edge in steps.map(|step| self.edge(step)) {
            if !edges.contains(&edge) {
                edges.push(edge);
            }
        }
        let mut why: Vec<String> = edges.iter().map(|edge| edge.reason.clone()).collect();
        why.extend(self.guarantee().map(|name| format!("with the writes in causal order, this violates {name}")));
        Anomaly { name: self.found.name, sentence: self.sentence(), why, edges, ..Anomaly::default() }
    }

    /// Returns the reader that missed a write, the writer, and the key.
    fn missed(&self) -> Option<(Node, Node, u32)> {
        self.found.cycle.iter().find_map(|step| match step.why {
            StepReason::Overwrites { key } => Some((step.from, step.to, key)),
            _ => None,
        })
    }

    /// Returns the writers that ended after the read that missed a write. They are not to blame.
    fn late_writers(&self) -> Vec<OperationId> {
        let Some((reader, ..)) = self.missed() else { return Vec::new() };
        let writers = self.found.nodes().into_iter().filter(|&node| !self.sessions.writes(node).is_empty());
        let late = writers.map(|node| self.operation(node));
        let late = late.filter(|writer| writer.completed() > self.operation(reader).completed());
        let mut late: Vec<OperationId> = late.map(Operation::id).collect();
        late.sort_unstable();
        late
    }

    /// The sentence for a violated session guarantee. `None` for other anomalies.
    fn broken_guarantee(&self, reader: Node, writer: Node, key: u32) -> Option<String> {
        let read = self.operation(reader);
        let new = self.written(writer, key);
        let writing_client = self.operation(writer).client();
        let list = self.key(key).and_then(element_of).map(|(list, _)| list);
        let (observation, verb) = match list {
            Some(list) => (format!("did not see {new} in key {list}"), "appended"),
            None => (format!("read {} from {}", self.read(reader, key).1, self.place(key)), "written"),
        };

        let reads_same_key = |step: &Step| matches!(step.why, StepReason::Reads { key: seen } if seen == key);
        let although = match self.found.name {
            "read-your-writes" => format!("it had {verb} {new} itself"),
            "monotonic-reads" if self.found.cycle.first().is_some_and(reads_same_key) => {
                format!("it had already read {new}")
            }
            "monotonic-reads" => {
                format!("it had already seen the operation in which client {writing_client} had {verb} {new}")
            }
            "monotonic-writes" => {
                format!("it had seen a write that client {writing_client} made after it had {verb} {new}")
            }
            "writes-follow-reads" => format!("it had seen a write of a client that had read {new}"),
            _ => return None,
        };
        Some(format!("client {} {observation} {}, although {although}", read.client(), read.ended()))
    }

    fn operation(&self, node: Node) -> Operation<'a> {
        self.history.operation(self.sessions.operation[node as usize])
    }

    fn key(&self, key: u32) -> Option<&'a Value> {
        self.keys[self.sessions.key_name(key) as usize].as_ref()
    }

    fn place(&self, key: u32) -> String {
        match (self.key(key), self.key(key).and_then(element_of)) {
            (_, Some((list, element))) => format!("element {element} of key {list}"),
            (Some(key), _) => format!("key {key}"),
            (None, _) => "the register".to_owned(),
        }
    }

    /// Returns the value that an operation left in a key.
    fn written(&self, node: Node, key: u32) -> String {
        let micro = micro_operations(self.operation(node)).unwrap_or_default();
        let name = self.key(key);
        let last = micro.iter().rev().find(|(writes, of, _)| *writes && *of == name);
        let element = || name.and_then(element_of).map(|(_, element)| element);
        let value = last.map(|(_, _, value)| *value).or_else(element);
        value.map_or_else(|| "something".to_owned(), ToString::to_string)
    }

    fn process_and_operation(&self, node: Node) -> String {
        format!("client {} (operation {})", self.operation(node).client(), self.operation(node).index())
    }

    /// Returns the operation's index and, if recorded, its time in seconds.
    fn operation_and_time(&self, node: Node) -> String {
        let operation = self.operation(node);
        // Simulated clocks tick in milliseconds, recorded ones more finely.
        let seconds = |nanoseconds: u64| match nanoseconds % 1_000_000 {
            0 => format!("{:.3}", nanoseconds as f64 / 1e9),
            _ => format!("{:.6}", nanoseconds as f64 / 1e9),
        };
        let invoked = operation.invoked_at().filter(|_| operation.history().has_real_time()).map(seconds);
        let ended = operation.completed_at().filter(|_| operation.outcome() == Outcome::Ok).map(seconds);
        let when = match (invoked, ended) {
            (Some(_), _) if operation.history().has_own_times() => format!(", {}", operation.period()),
            (Some(begun), Some(ended)) if begun != ended => format!(", {begun} to {ended} s"),
            (_, Some(ended)) => format!(", {ended} s"),
            (Some(begun), None) => format!(", from {begun} s"),
            (None, None) => String::new(),
        };
        format!("(operation {}{when})", operation.index())
    }

    fn process_and_time(&self, node: Node) -> String {
        format!("client {} {}", self.operation(node).client(), self.operation_and_time(node))
    }

    /// Describes a single read or write; larger operations are only named.
    fn describe_operation(&self, node: Node) -> String {
        let operation = self.operation(node);
        let process = operation.client();
        let place = |key: Option<&Value>| key.map_or_else(|| "the register".to_owned(), |key| format!("key {key}"));
        match micro_operations(operation).unwrap_or_default()[..] {
            [(true, key, value)] => {
                format!("client {process} writing {value} to {} {}", place(key), self.operation_and_time(node))
            }
            [(false, key, value)] => {
                format!("client {process} reading {value} from {} {}", place(key), self.operation_and_time(node))
            }
            _ => self.process_and_time(node),
        }
    }

    /// Returns the source and value of a node's read of a key.
    fn read(&self, node: Node, key: u32) -> (Node, String) {
        let read = self.sessions.reads(node).iter().find(|read| read.key == key);
        match read.map_or(NONE, |read| read.source) {
            NONE => (NONE, "the initial value".to_owned()),
            source => (source, self.written(source, key)),
        }
    }

    fn edge(&self, step: &Step) -> Edge {
        let kind = match step.why {
            StepReason::Process => "process",
            StepReason::Reads { .. } => "wr",
            StepReason::Conflict { .. } => "ww",
            StepReason::Overwrites { .. } | StepReason::Older { .. } => "rw",
        };
        let from = self.sessions.operation[step.from as usize];
        let to = self.sessions.operation[step.to as usize];
        Edge { from, to, kind, reason: self.reason(step) }
    }

    /// Says why one operation came before the other.
    fn reason(&self, step: &Step) -> String {
        let from = self.process_and_operation(step.from);
        let to = self.process_and_operation(step.to);

        match step.why {
            StepReason::Process => {
                let process = self.operation(step.from).client();
                let first = self.operation(step.from).index();
                let second = self.operation(step.to).index();
                format!("client {process} did operation {first} before operation {second}")
            }
            StepReason::Reads { key } => {
                let place = self.place(key);
                let value = self.written(step.from, key);
                format!("{to} read {value} from {place}, which {from} wrote")
            }
            StepReason::Conflict { key, reader } => {
                let place = self.place(key);
                let old = self.written(step.from, key);
                let new = self.written(step.to, key);
                let reader = self.process_and_operation(reader);
                format!("{reader} read {new} from {place} after the write of {old}, so {old} was written before {new}")
            }
            StepReason::Overwrites { key } => {
                let place = self.place(key);
                let new = self.written(step.to, key);
                let (_, old) = self.read(step.from, key);
                format!("{from} read {old} from {place}, so it came before {to} overwrote it with {new}")
            }
            StepReason::Older { key, older: NONE } => {
                let place = self.place(key);
                let new = self.written(step.to, key);
                format!("{from} read the initial value from {place}, so it came before {to} overwrote it with {new}")
            }
            StepReason::Older { key, older } => {
                let place = self.place(key);
                let new = self.written(step.to, key);
                let old = self.written(older, key);
                let writer = self.process_and_operation(older);
                format!(
                    "{from} read {old} from {place}, which {writer} wrote before {to} wrote {new}, so it came before {to}"
                )
            }
        }
    }

    /// Returns the session guarantee that is broken, if the path from the missed write to the read has the form of one
    /// of the four.
    fn guarantee(&self) -> Option<&'static str> {
        if !matches!(self.found.name, "WriteCORead" | "WriteCOInitRead") {
            return None;
        }
        let (missed, way) = self.found.cycle.split_last()?;
        // Session guarantees say nothing about a read that came earlier in its transaction than the read of the write.
        if let (StepReason::Reads { key: seen }, StepReason::Overwrites { key }) = (way.last()?.why, missed.why) {
            let reads = self.sessions.reads(missed.from);
            if reads.iter().rposition(|read| read.key == key) < reads.iter().position(|read| read.key == seen) {
                return None;
            }
        }
        match *way.iter().map(|step| step.why).collect::<Vec<StepReason>>() {
            [StepReason::Process] => Some("read-your-writes"),
            [StepReason::Reads { .. }, StepReason::Process] => Some("monotonic-reads"),
            [StepReason::Process, StepReason::Reads { .. }]
            | [StepReason::Process, StepReason::Reads { .. }, StepReason::Process] => Some("monotonic-writes"),
            [StepReason::Reads { .. }, StepReason::Process, StepReason::Reads { .. }]
            | [StepReason::Reads { .. }, StepReason::Process, StepReason::Reads { .. }, StepReason::Process] => {
                Some("writes-follow-reads")
            }
            _ => None,
        }
    }

    /// True if all conflicts of the cycle stem from the reads of one operation.
    fn is_of_one_reader(&self) -> bool {
        let mut readers: Vec<Node> = self
            .found
            .cycle
            .iter()
            .filter_map(|step| match step.why {
                StepReason::Conflict { reader, .. } => Some(reader),
                _ => None,
            })
            .collect();
        readers.dedup();
        readers.len() == 1
    }

    fn sentence(&self) -> String {
        match self.missed() {
            Some((reader, writer, key)) => {
                if let Some(plain) = self.broken_guarantee(reader, writer, key) {
                    return plain;
                }
                let (reads, writes) = (self.process_and_time(reader), self.process_and_time(writer));
                if let Some((list, element)) = self.key(key).and_then(element_of) {
                    return format!(
                        "{reads} did not see {element} in key {list}, although its append by {writes} is in its causal past"
                    );
                }
                let (source, old) = self.read(reader, key);
                let (place, new) = (self.place(key), self.written(writer, key));
                let past = match self.found.name {
                    "WriteHBInitRead" => "must have come before",
                    _ => "came before",
                };
                let over = match source {
                    NONE => String::new(),
                    source => format!(" and after the write of {old} by {}", self.process_and_time(source)),
                };
                format!(
                    "{reads} read {old} from {place}, although the write of {new} by {writes} {past} that read{over}"
                )
            }
            None => {
                let mut around: Vec<String> =
                    self.found.cycle.iter().map(|step| self.describe_operation(step.from)).collect();
                around.extend(around.first().cloned());
                let reader = self.found.cycle.iter().find_map(|step| match step.why {
                    StepReason::Conflict { reader, .. } => Some(self.operation(reader)),
                    _ => None,
                });
                let what = match (self.found.name, reader) {
                    ("CyclicCO", _) => "causal order has a cycle".to_owned(),
                    ("CyclicHB" | "read-your-writes" | "monotonic-reads" | "monotonic-writes", Some(reader)) => {
                        format!("no order of the writes explains all reads of client {}", reader.client())
                    }
                    ("CyclicCF", Some(reader)) if self.is_of_one_reader() => {
                        format!("no order of the writes explains all reads of operation {}", reader.index())
                    }
                    ("CyclicCF", _) => "no single order of the writes explains all reads".to_owned(),
                    _ => "no single order of all operations explains the reads".to_owned(),
                };
                if self.found.cycle.is_empty() {
                    return format!("{what}: all possible orders were tried");
                }
                format!("{what}: {}", around.join(" before "))
            }
        }
    }
}
