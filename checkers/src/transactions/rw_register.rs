//! **Registers**: a read returns one version, so the version order is known only if there is a reason for it.
//!
//! ```text
//!   nil  ──► every other version        (the initial value of a register is nil)
//!   r 1, w 2 in one transaction         1 ──► 2   with wfr_keys
//!   w 1, then w 2 in one session        1 ──► 2   with sequential_keys
//!   w 1 ended before r 2 began          1 ──► 2   with linearizable_keys
//!                                       a cycle of versions: cyclic-versions, and the key is ignored from then on
//! ```
//!
//! If 1 comes before 2, the writer of 1 comes before the writer of 2 (ww), and so do the readers of 1 (rw).
//!
//! A read of a value that was never written is a `garbage-read`. If a value was written several times, the source of a
//! read is ambiguous, and the read adds no dependency. [`polygraph`](super::polygraph) chooses the source.
//!
//! *Source:* Kingsbury & Alvaro (VLDB 2020), section 5.
//!
//! *Cost:* linear; with `linearizable_keys`, times the clients that touch a key at once.

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::Outcome;

use super::allowance::{Allowance, Late};
use super::dependencies::{Dependency, Graph, Kind};
use super::fans::Fans;
use super::list_append::{index, lost_updates, outcome, rows_of_writes};
use super::micro::{self, MicroOperations};
use super::{Found, Inferred, NONE, Options, Unknown, guaranteed, took_effect};

/// The element of nil.
const NIL: u32 = 0;

/// Finds the direct anomalies of registers, and the dependencies that follow from their reads.
pub(super) fn infer(
    history: &History,
    micro: &MicroOperations<'_>,
    unknown: Unknown,
    options: &Options,
    allowance: &Allowance,
) -> Inferred {
    let rows = rows_of_writes(micro);
    let took_effect = effective(history, micro, &rows, unknown);
    let nil_is_written = (0..micro.key_bound() as u32).map(|key| micro.writer(key, NIL).is_some()).collect();
    let mut registers = Registers {
        history,
        micro,
        row: rows,
        took_effect,
        nil_is_written,
        versions: Vec::new(),
        writers_of_repeated: Vec::new(),
        found: Found::default(),
        dependencies: Vec::with_capacity(micro.kind.len()),
        nodes: history.len() as u32,
    };

    let is_whole = registers.infer(options, allowance).is_ok();
    let Registers { found, dependencies, took_effect, nodes, .. } = registers;
    Inferred { anomalies: found.0, dependencies, took_effect, nodes, orders: Some(Vec::new()), is_whole }
}

/// Returns for each row true if the transaction took effect. `writer` has the row of each write.
pub(super) fn effective(history: &History, micro: &MicroOperations<'_>, writer: &[u32], unknown: Unknown) -> Vec<bool> {
    let reads = (0..micro.kind.len()).filter(|&at| micro.kind[at] == micro::Kind::Read);
    let read_writes = reads.flat_map(|at| {
        let repeated = if micro.repeats() { micro.writers_of_repeated(micro.key[at], micro.value[at]) } else { None };
        let source = Some(micro.source[at]).filter(|write| *write != NONE);
        repeated.unwrap_or_default().iter().copied().chain(source)
    });
    took_effect(history, unknown, read_writes.map(|write| writer[write as usize]))
}

/// A value of a key.
struct Version {
    key: u32,
    element: u32,
    /// The transaction that wrote it and took effect.
    writer: u32,
    /// Transactions that read it without having written the key before. Left out if no later version can be known.
    readers: Vec<u32>,
}

struct Registers<'a, 'h> {
    history: &'h History,
    micro: &'a MicroOperations<'h>,
    /// By micro-operation.
    row: Vec<u32>,
    took_effect: Vec<bool>,
    /// For each key: true if nil was written. A read of nil may then have returned the initial value or this write.
    nil_is_written: Vec<bool>,
    /// The versions that were read, or that were the final write of a transaction that took effect.
    versions: Vec<Version>,
    /// Pairs of a key and a row.
    writers_of_repeated: Vec<(u32, u32)>,
    found: Found,
    dependencies: Vec<Dependency>,
    nodes: u32,
}

/// The first version comes before the second one of the same key.
type Edge = (u32, u32);

impl Registers<'_, '_> {
    fn infer(&mut self, options: &Options, allowance: &Allowance) -> Result<(), Late> {
        // Without any option, no order between two written versions is known.
        self.number_versions(*options != Options::default());
        for at in (0..self.micro.kind.len()).filter(|&at| self.micro.kind[at] == micro::Kind::Read) {
            self.judge_read(at);
        }
        self.find_garbage_reads();
        self.lost_updates();
        allowance.check_time(0)?;

        let mut edges = Vec::new();
        if options.wfr_keys {
            self.writes_follow_reads(&mut edges);
        }
        if options.sequential_keys || options.linearizable_keys {
            self.guaranteed(options, &mut edges, allowance)?;
        }
        edges.sort_unstable();
        edges.dedup();

        let cyclic = self.cyclic_keys(&edges);
        self.add_dependencies(&edges, &cyclic);
        allowance.check_time(0)
    }

    /// Collects the versions. If their order is not `ordered` by options, only the initial one is known to precede others.
    fn number_versions(&mut self, ordered: bool) {
        let micro = self.micro;
        // By write; values that nobody wrote, and nil, are found by key and element.
        let mut written: Vec<u32> = vec![NONE; micro.kind.len()];
        let mut others: FxHashMap<(u32, u32), u32> = FxHashMap::default();
        for at in 0..micro.kind.len() {
            let row = self.row[at];
            let is_read = micro.kind[at] == micro::Kind::Read;
            if !(self.took_effect[row as usize]
                && (if is_read { micro.previous[at] == NONE } else { micro.is_final(at as u32) }))
            {
                continue;
            }
            let (key, element) = (micro.key[at], micro.value[at]);
            if micro.is_repeated(key, element) {
                if !is_read {
                    self.writers_of_repeated.push((key, row));
                }
                continue;
            }
            let next = self.versions.len() as u32;
            let id = match micro.source[at] {
                write if write != NONE && element != NIL => &mut written[write as usize],
                _ => others.entry((key, element)).or_insert(NONE),
            };
            if *id == NONE {
                *id = next;
                self.versions.push(Version { key, element, writer: NONE, readers: Vec::new() });
            }
            let version = &mut self.versions[*id as usize];
            if !is_read {
                version.writer = row;
            } else if ordered || element == NIL {
                version.readers.push(row);
            }
        }
    }

    /// Checks one read, and adds the dependency on its source.
    fn judge_read(&mut self, at: usize) {
        let history = self.history;
        let micro = self.micro;
        let key = micro.key[at];
        let element = micro.value[at];
        let row = self.row[at];
        let message = |what: &str| {
            let reader = index(history, row);
            let name = micro.key_value(key);
            format!("transaction #{reader} read {} from key {name}, {what}", micro.element(element))
        };

        let before = micro.previous[at];
        if before != NONE && micro.value[before as usize] != element {
            self.found.add("internal", &[row], || message("which differs from what it had read or written before"));
        }

        // A read of nil may always have returned the initial value.
        let write = micro.source[at];
        if write == NONE || element == NIL {
            return;
        }
        if micro.repeats()
            && let Some(writes) = micro.writers_of_repeated(key, element)
        {
            return self.judge_repeated(at, writes);
        }

        let writer = self.row[write as usize];
        if writer == row {
            if write as usize > at {
                self.found.add("future-read", &[row], || message("which it wrote only later"));
            }
            return;
        }

        let writer_index = index(history, writer);
        if outcome(history, writer) == Outcome::Fail {
            self.found.add_read("G1a", [row, writer], || {
                message(&format!("which was written by transaction #{writer_index}, which failed"))
            });
            return;
        }

        // An intermediate value is not a version, so the read adds no dependency.
        if !micro.is_final(write) {
            self.found.add_read("G1b", [row, writer], || {
                message(&format!("which transaction #{writer_index} wrote and then overwrote"))
            });
            return;
        }
        self.dependencies.push(Dependency { from: writer, to: row, kind: Kind::WriteRead, key });
    }

    /// Checks a read of a value that was written several times: reports it if no write is a possible source.
    fn judge_repeated(&mut self, at: usize, writes: &[u32]) {
        if writes.iter().any(|&write| self.is_possible_source(write, at)) {
            return;
        }

        let row = self.row[at];
        let reader = index(self.history, row);
        let name = self.micro.key_value(self.micro.key[at]);
        let value = self.micro.element(self.micro.value[at]);
        let other_writer = writes.iter().map(|&write| self.row[write as usize]).find(|&writer| writer != row);
        match other_writer {
            Some(writer) => self.found.add_read("G1b", [row, writer], || {
                format!("transaction #{reader} read {value} from key {name}, although every transaction that wrote it then overwrote it")
            }),
            None => self.found.add("future-read", &[row], || {
                format!("transaction #{reader} read {value} from key {name}, which it wrote only later")
            }),
        }
    }

    /// A read can return an earlier write of its own transaction, or a final write of another one.
    fn is_possible_source(&self, write: u32, read: usize) -> bool {
        let is_own = self.row[write as usize] == self.row[read];
        if is_own { (write as usize) < read } else { self.micro.is_final(write) }
    }

    fn find_garbage_reads(&mut self) {
        let micro = self.micro;
        let is_garbage =
            |at: &usize| micro.kind[*at] == micro::Kind::Read && micro.value[*at] != NIL && micro.source[*at] == NONE;
        for at in (0..micro.kind.len()).filter(is_garbage) {
            let (key, element, row) = (micro.key[at], micro.value[at], self.row[at]);
            let one = index(self.history, row);
            self.found.add("garbage-read", &[row], || {
                let (value, name) = (micro.element(element), micro.key_value(key));
                format!("transaction #{one} read {value} from key {name}, although nobody wrote it")
            });
        }
    }

    /// Returns the version that each micro-operation reads from outside or leaves. If nil was written to a key, for
    /// example as a deletion, there may be several versions with this value, and it is left out.
    fn shown(&self) -> Vec<u32> {
        let mut shown = vec![NONE; self.micro.kind.len()];
        let is_one = |version: &Version| version.element != NIL || !self.nil_is_written[version.key as usize];
        let ids = self.versions.iter().enumerate().filter(|(_, version)| is_one(version));
        let ids: FxHashMap<(u32, u32), u32> = ids.map(|(id, v)| ((v.key, v.element), id as u32)).collect();
        for (at, shown) in shown.iter_mut().enumerate() {
            let micro = self.micro;
            let is_read = micro.kind[at] == micro::Kind::Read;
            if self.took_effect[self.row[at] as usize]
                && (if is_read { micro.previous[at] == NONE } else { micro.is_final(at as u32) })
            {
                *shown = ids.get(&(micro.key[at], micro.value[at])).copied().unwrap_or(NONE);
            }
        }
        shown
    }

    fn writes_follow_reads(&self, edges: &mut Vec<Edge>) {
        let shown = self.shown();
        for (_, _, first, last) in self.touches(&shown) {
            if first != last {
                edges.push((first, last));
            }
        }
    }

    /// Returns, by key and row, the first and the last version of a key that a transaction accesses.
    fn touches(&self, shown: &[u32]) -> Vec<(u32, u32, u32, u32)> {
        let mut touches: Vec<(u32, u32, u32, u32)> = Vec::new();
        let of = shown.iter().enumerate().filter(|(_, version)| **version != NONE);
        let mut all: Vec<(u32, u32, u32)> = of.map(|(at, _)| (self.micro.key[at], self.row[at], at as u32)).collect();
        all.sort_unstable();
        for (key, row, at) in all {
            let version = shown[at as usize];
            match touches.last_mut() {
                Some(last) if (last.0, last.1) == (key, row) => last.3 = version,
                _ => touches.push((key, row, version, version)),
            }
        }
        touches
    }

    /// Applies guarantees of the system for each key: the version that one transaction leaves comes before the version
    /// that a later one finds.
    fn guaranteed(&self, options: &Options, edges: &mut Vec<Edge>, allowance: &Allowance) -> Result<(), Late> {
        let touches = self.touches(&self.shown());
        for touches in touches.chunk_by(|one, two| one.0 == two.0) {
            let rows: Vec<u32> = touches.iter().map(|touch| touch.1).collect();
            let mut pairs = Vec::new();
            if options.sequential_keys {
                guaranteed::in_sessions(self.history, &rows, &mut pairs);
            }
            if options.linearizable_keys && self.history.has_real_time() {
                guaranteed::in_real_time(self.history, &rows, allowance, &mut pairs)?;
            }
            let versions = pairs.into_iter().map(|(one, two)| (touches[one].3, touches[two].2));
            edges.extend(versions.filter(|(one, two)| one != two));
        }
        Ok(())
    }

    /// Finds keys with a cycle of versions, with nil before all others.
    fn cyclic_keys(&mut self, edges: &[Edge]) -> Vec<bool> {
        let mut cyclic = vec![false; self.micro.key_bound()];
        if edges.is_empty() {
            return cyclic;
        }

        let dependency = |(from, to): Edge| Dependency { from, to, kind: Kind::WriteWrite, key: NONE };
        let mut order: Vec<Dependency> = edges.iter().copied().map(dependency).collect();
        let initial = self.initial();
        for (id, version) in self.versions.iter().enumerate().filter(|(_, version)| version.element != NIL) {
            if initial[version.key as usize] != NONE {
                order.push(dependency((initial[version.key as usize], id as u32)));
            }
        }

        for component in Graph::new(self.versions.len(), &[&order]).components() {
            let key = self.versions[component[0] as usize].key;
            cyclic[key as usize] = true;

            // A component may be large, so only a few versions and readers are shown.
            let name = self.micro.key_value(key);
            let mut rows: Vec<u32> = Vec::new();
            for &id in component.iter().take(8) {
                let version = &self.versions[id as usize];
                rows.extend(Some(version.writer).filter(|row| *row != NONE));
                rows.extend(version.readers.iter().take(2));
            }
            let values = component.iter().take(8).map(|&id| self.micro.element(self.versions[id as usize].element));
            let values: Vec<String> = values.map(ToString::to_string).collect();
            self.found.add("cyclic-versions", &rows, || {
                format!("the versions {} of key {name} come before each other in a cycle", values.join(", "))
            });
        }
        cyclic
    }

    /// Returns the initial version of each key; [`NONE`] if it is not known.
    fn initial(&self) -> Vec<u32> {
        let mut initial = vec![NONE; self.micro.key_bound()];
        for (id, version) in (0..).zip(&self.versions) {
            if version.element == NIL && !self.nil_is_written[version.key as usize] {
                initial[version.key as usize] = id;
            }
        }
        initial
    }

    /// Derives dependencies between transactions from the version order.
    fn add_dependencies(&mut self, edges: &[Edge], cyclic: &[bool]) {
        let initial = self.initial();
        let versions = &mut self.versions;

        // For each version with a known successor: the writers of later versions.
        let mut followers: FxHashMap<u32, Vec<u32>> = FxHashMap::default();
        let written = |version: &&Version| version.element != NIL && version.writer != NONE;
        for version in versions.iter().filter(written) {
            let nil = initial[version.key as usize];
            if nil != NONE {
                followers.entry(nil).or_default().push(version.writer);
            }
        }
        for &(key, writer) in &self.writers_of_repeated {
            let nil = initial[key as usize];
            if nil != NONE {
                followers.entry(nil).or_default().push(writer);
            }
        }
        for &(earlier, later) in edges {
            let writer = versions[later as usize].writer;
            if writer != NONE {
                followers.entry(earlier).or_default().push(writer);
            }
        }

        // Sorted, so that the order of the map does not decide that of the dependencies.
        let mut followers: Vec<(u32, Vec<u32>)> = followers.into_iter().collect();
        followers.sort_unstable_by_key(|(version, _)| *version);
        for (version, followers) in &mut followers {
            let version = &mut versions[*version as usize];
            let key = version.key;
            if cyclic[key as usize] {
                continue;
            }
            followers.sort_unstable();
            followers.dedup();

            let from = version.writer;
            if from != NONE && version.element != NIL {
                let others = followers.iter().filter(|to| **to != from);
                let ww = |&to| Dependency { from, to, kind: Kind::WriteWrite, key };
                self.dependencies.extend(others.map(ww));
            }
            version.readers.dedup();
            let mut fans = Fans { edges: &mut self.dependencies, nodes: &mut self.nodes };
            fans.add(&version.readers, followers, key);
        }
    }

    /// Finds transactions that read the same version of a key and then wrote to it.
    fn lost_updates(&mut self) {
        let micro = self.micro;
        let mut updates = Vec::new();
        for at in (0..micro.kind.len()).filter(|&at| micro.kind[at] == micro::Kind::Write && micro.is_final(at as u32))
        {
            let mut first = at as u32;
            while micro.previous[first as usize] != NONE {
                first = micro.previous[first as usize];
            }
            let (key, element) = (micro.key[at], micro.value[first as usize]);
            let is_ambiguous = element == NIL && self.nil_is_written[key as usize] || micro.is_repeated(key, element);
            let is_read = micro.kind[first as usize] == micro::Kind::Read && !is_ambiguous;
            if is_read && outcome(self.history, self.row[at]) == Outcome::Ok {
                updates.push((micro.key[at], micro.value[first as usize], self.row[at]));
            }
        }
        lost_updates(self.history, micro, updates, &mut self.found);
    }
}
