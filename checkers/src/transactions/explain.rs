//! Explains cycles in sentences that can be checked by hand.

use crate::History;
use crate::history::{List, OperationId, Outcome, Value};
use crate::verdict::{Anomaly, Edge};

use super::cycles::Cycle;
use super::dependencies::{Dependency, Kind};
use super::micro::{self, MicroOperations};
use super::{NONE, Workload};

pub(super) struct Explainer<'a, 'h> {
    pub history: &'h History,
    pub micro: &'a MicroOperations<'h>,
    pub workload: Workload,
}

impl Explainer<'_, '_> {
    pub(crate) fn cycle(&self, cycle: &Cycle) -> Anomaly {
        self.cycle_seen(cycle, |_| NONE)
    }

    /// Explains a cycle with [`Kind::Seen`] steps. `reader` returns the observing transaction for such a step,
    /// otherwise [`NONE`].
    pub(crate) fn cycle_seen(&self, cycle: &Cycle, reader: impl Fn(&Dependency) -> u32) -> Anomaly {
        let readers: Vec<u32> = cycle.steps.iter().map(reader).collect();
        let edge = |(step, reader): (&Dependency, &u32)| Edge {
            from: OperationId(step.from),
            to: OperationId(step.to),
            kind: step.kind.name(),
            reason: self.reason(step, *reader),
        };
        let edges: Vec<Edge> = cycle.steps.iter().zip(&readers).map(edge).collect();

        // The proof also needs the transactions whose reads show a step.
        let observers = readers.into_iter().filter(|reader| *reader != NONE).map(OperationId);
        let lacking = cycle.steps.iter().filter_map(|step| self.read_without(step));
        let lacking = lacking.map(|at| OperationId(self.micro.row_of(at as u32)));
        let mut proof: Vec<OperationId> = edges.iter().map(|edge| edge.from).chain(observers).chain(lacking).collect();
        proof.sort_unstable();
        proof.dedup();

        // The sentence ends with the transaction of the cycle that completed last, preferably a successful one.
        let on_cycle = proof.iter().filter(|id| edges.iter().any(|edge| edge.from == **id));
        let on_cycle = on_cycle.map(|id| self.history.operation(*id));
        let last = on_cycle.max_by_key(|operation| (operation.outcome() == Outcome::Ok, operation.completed()));
        let last = self.name(last.map_or(cycle.steps[0].from, |operation| operation.id().0));
        let reasons: Vec<&str> = edges.iter().map(|edge| edge.reason.as_str()).collect();
        let sentence = format!(
            "{} transactions have no possible order: {}; so {last} would come before itself",
            edges.len(),
            reasons.join("; ")
        );

        Anomaly {
            name: cycle.name,
            proof,
            sentence,
            why: edges.iter().map(|edge| edge.reason.clone()).collect(),
            edges,
            ..Anomaly::default()
        }
    }

    /// Says why one transaction came before the other.
    pub(crate) fn reason(&self, step: &Dependency, reader: u32) -> String {
        let from = self.name(step.from);
        let to = self.name(step.to);
        let verb = match self.workload {
            Workload::ListAppend => "appended",
            Workload::RwRegister => "wrote",
        };

        match step.kind {
            Kind::Process => {
                let process = self.history.operation(OperationId(step.from)).client();
                format!("{from} came before {to} in client {process}")
            }
            Kind::RealTime => format!("{from} had completed before {to} began"),
            Kind::WriteWrite => {
                let key = self.key(step.key);
                let earlier = self.written(step.from, step.key);
                let later = self.written(step.to, step.key);
                let Some(at) = self.read_without(step) else {
                    return format!("{from} {verb} {earlier} to key {key}, and {to} {verb} {later} after it");
                };

                let reader = self.name(self.micro.row_of(at as u32));
                let read = self.value_at(at);
                format!(
                    "{reader} read {read} from key {key}, with {earlier} of {from} but without {later}, so {to} appended after it"
                )
            }
            Kind::WriteRead => {
                let key = self.key(step.key);
                let written = self.written(step.from, step.key);
                let read = self.value_read_where(step.to, step.key, |source| source == Some(step.from));
                format!("{to} read {read} from key {key}, after {from} {verb} {written}")
            }
            Kind::ReadWrite => {
                let key = self.key(step.key);
                let read = self.value_read_where(step.from, step.key, |source| source != Some(step.to));
                let written = self.written(step.to, step.key);
                format!("{from} read {read} from key {key}, before {to} {verb} {written}")
            }
            Kind::Seen => {
                let key = self.key(step.key);
                let reader = self.name(reader);
                format!(
                    "{reader} saw {from}, but read key {key} from {to}, although {from} wrote it too: so {from} came before {to}"
                )
            }
            Kind::Onward => unreachable!("a cycle is reduced to edges between transactions"),
        }
    }

    pub(crate) fn name(&self, row: u32) -> String {
        let operation = self.history.operation(OperationId(row));
        let kind = if operation.function() == "txn" { "transaction" } else { "operation" };
        format!("{kind} #{}", operation.index())
    }

    pub(crate) fn key(&self, key: u32) -> &Value {
        self.micro.key_value(key)
    }

    /// Formats the values that a transaction wrote to a key.
    fn written(&self, row: u32, key: u32) -> String {
        let is_it = |at: &usize| self.micro.key[*at] == key && self.micro.kind[*at] == micro::Kind::Write;
        let values = self.micro.of(row).filter(is_it).map(|at| self.micro.element(self.micro.value[at]));
        let values: Vec<String> = values.map(Value::to_string).collect();
        values.join(", ")
    }

    /// Formats the first value that a transaction read from a key.
    pub(crate) fn value_read(&self, row: u32, key: u32) -> String {
        self.value_read_where(row, key, |_| true)
    }

    /// Like [`Self::value_read`], but prefers a read whose writer `is_meant` accepts. A transaction may read a key twice.
    fn value_read_where(&self, row: u32, key: u32, is_meant: impl Fn(Option<u32>) -> bool) -> String {
        let micro = self.micro;
        let reads = || micro.of(row).filter(|at| micro.key[*at] == key && micro.kind[*at] == micro::Kind::Read);
        let writer = |at: usize| Some(micro.source[at]).filter(|write| *write != NONE).map(|write| micro.row_of(write));
        let meant = reads().find(|at| is_meant(writer(*at))).or_else(|| reads().next());
        meant.map_or_else(|| "it".to_owned(), |at| self.value_at(at))
    }

    /// Returns the read behind a `ww` edge to an append that nobody saw: it has the earlier append, and lacks the later
    /// one. Without that read, the appends could have either order.
    fn read_without(&self, step: &Dependency) -> Option<usize> {
        if step.kind != Kind::WriteWrite || self.workload != Workload::ListAppend {
            return None;
        }
        let (micro, at) = (self.micro, self.micro.longest_read(step.key)?);
        let shows = |row: u32| {
            let write = |item| micro.writer(step.key, micro.elements.find_item(item)?.0);
            let mut writes = micro.lists[micro.value[at] as usize].iter().filter_map(write);
            writes.any(|write| micro.of(row).contains(&(write as usize)))
        };
        (shows(step.from) && !shows(step.to)).then_some(at)
    }

    /// Formats the value of a read.
    pub(crate) fn value_at(&self, at: usize) -> String {
        let value = self.micro.value[at];
        match self.workload {
            Workload::RwRegister => self.micro.element(value).to_string(),
            Workload::ListAppend => listed(self.micro.lists[value as usize]),
        }
    }
}

/// Formats a list, or only its end if it is long.
pub(super) fn listed(list: List<'_>) -> String {
    listed_up_to(list, list.len())
}

/// Formats a list. Of a long one, only the last elements before the position `end` are shown.
pub(super) fn listed_up_to(list: List<'_>, end: usize) -> String {
    const SHOWN: usize = 8;
    let end = end.max(SHOWN).min(list.len());
    let start = end.saturating_sub(SHOWN);

    let items: Vec<String> = list.iter().take(end).skip(start).map(|item| item.to_string()).collect();
    let before = if start > 0 { "… " } else { "" };
    let after = if end < list.len() { " …" } else { "" };
    format!("[{before}{}{after}]", items.join(" "))
}
