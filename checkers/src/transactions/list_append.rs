//! **Append-only lists**: a read reveals the complete order in which the elements were appended.
//!
//! ```text
//!   longest read of x   [1 2 3]      ww: writer of 1 → writer of 2 → writer of 3
//!   another read        [1 2]        wr: writer of 2 → reader      rw: reader → writer of 3
//!   another read        [1 3]        not a prefix of the longest: incompatible-order
//!   appended, never read   4         comes after all of them
//! ```
//!
//! *Source:* Kingsbury & Alvaro (VLDB 2020), section 4.
//!
//! *Cost:* linear in the elements of all reads. Each read of the longest list comes before each append that was never
//! read (`fans.rs`).

mod reads;

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{Item, List, OperationId, Outcome};

use super::allowance::{Allowance, Late};
use super::dependencies::{Dependency, Kind};
use super::explain::listed_up_to;
use super::fans::Fans;
use super::micro::{self, MicroOperations};
use super::{Found, Inferred, KnownOrder, NONE, Options, Unknown, guaranteed, took_effect};

/// The facts about one key.
#[derive(Clone, Default)]
struct Key<'h> {
    longest: List<'h>,
    /// A transaction that read the longest list.
    reader: u32,
    /// True if some read is not a prefix of the longest, or if an element occurs twice. Lengths then do not determine
    /// positions.
    is_flawed: bool,
    /// The write of each element of the longest list, without duplicates; [`NONE`] for an element without a write.
    order: Vec<u32>,
    /// For each position: the first position from there on whose writer took effect, or the length if there is none.
    next: Vec<u32>,
    /// The first position whose writer failed.
    aborted: usize,
    /// The appends that took effect but were never read.
    unread: Vec<u32>,
    /// Transactions that read the complete longest list.
    readers: Vec<u32>,
}

/// The lengths of a list before and after the accesses of a transaction; [`NONE`] if longer than any read.
#[derive(Clone, Copy)]
struct Touch {
    found: u32,
    left: u32,
}

pub(super) fn infer(
    history: &History,
    micro: &MicroOperations<'_>,
    unknown: Unknown,
    options: &Options,
    allowance: &Allowance,
) -> Inferred {
    let mut lists = Lists {
        history,
        micro,
        unknown,
        keys: vec![Key::default(); micro.key_bound()],
        writer: rows_of_writes(micro),
        position: vec![NONE; micro.kind.len()],
        took_effect: Vec::new(),
        found: Found::default(),
        dependencies: Vec::with_capacity(micro.kind.len()),
        nodes: history.len() as u32,
    };
    let is_whole = lists.infer(options, allowance).is_ok();
    let orders = lists.known_orders();
    let Lists { found, dependencies, took_effect, nodes, .. } = lists;
    Inferred { anomalies: found.0, dependencies, took_effect, nodes, orders, is_whole }
}

/// Returns the transaction of each micro-operation.
pub(super) fn rows_of_writes(micro: &MicroOperations<'_>) -> Vec<u32> {
    let mut rows = Vec::with_capacity(micro.kind.len());
    for row in 0..micro.rows() {
        rows.resize(micro.of(row).end, row);
    }
    rows
}

struct Lists<'a, 'h> {
    history: &'h History,
    micro: &'a MicroOperations<'h>,
    unknown: Unknown,
    keys: Vec<Key<'h>>,
    /// The row of each micro-operation.
    writer: Vec<u32>,
    /// The position of each write in the order of its key.
    position: Vec<u32>,
    took_effect: Vec<bool>,
    found: Found,
    dependencies: Vec<Dependency>,
    nodes: u32,
}

impl<'h> Lists<'_, 'h> {
    fn infer(&mut self, options: &Options, allowance: &Allowance) -> Result<(), Late> {
        self.longest_reads(allowance)?;
        self.orders();
        let observed = self.keys.iter().flat_map(|key| &key.order).filter(|write| **write != NONE);
        self.took_effect = took_effect(self.history, self.unknown, observed.map(|&write| self.writer[write as usize]));
        self.positions();
        allowance.check_time(0)?;
        for row in 0..self.micro.rows() {
            allowance.check_time(row as usize)?;
            for at in self.micro.of(row).filter(|&at| self.micro.kind[at] == micro::Kind::Read) {
                self.judge_read(row, at);
            }
        }
        self.overwrites();
        self.lost_updates();
        if options.sequential_keys || options.linearizable_keys {
            self.guaranteed(options, allowance)?;
        }
        Ok(())
    }

    /// Returns the order of the writers of each key, or `None` if the order is completely known. It is not if several
    /// transactions made appends to a key that were never read.
    fn known_orders(&self) -> Option<Vec<KnownOrder>> {
        let rows = |writes: &[u32]| -> Vec<u32> {
            let rows = writes.iter().filter(|write| **write != NONE).map(|&write| self.writer[write as usize]);
            rows.filter(|&row| self.took_effect[row as usize]).collect()
        };
        let is_known = |key: &Key<'_>| {
            let unread = rows(&key.unread);
            unread.iter().all(|row| *row == unread[0])
        };
        if self.keys.iter().all(is_known) {
            return None;
        }
        Some(self.keys.iter().map(|key| rows(&key.order)).collect())
    }

    fn longest_reads(&mut self, allowance: &Allowance) -> Result<(), Late> {
        let micro = self.micro;
        for at in (0..micro.kind.len()).filter(|&at| micro.kind[at] == micro::Kind::Read) {
            allowance.check_time(at)?;
            let list = micro.lists[micro.value[at] as usize];
            let key = &mut self.keys[micro.key[at] as usize];
            let (longer, shorter) =
                if list.len() > key.longest.len() { (list, key.longest) } else { (key.longest, list) };
            let fits = longer.starts_with(shorter);
            let row = self.writer[at];
            if !fits {
                key.is_flawed = true;
                let (other, known) = (key.reader, key.longest);
                let name = self.micro.key_value(self.micro.key[at]);
                let (one, two) = (index(self.history, row), index(self.history, other));
                self.found.add("incompatible-order", &[row, other], || {
                    let common = list.iter().zip(known).take_while(|(ours, theirs)| ours == theirs).count();
                    format!(
                        "transaction #{one} read {} from key {name}, and #{two} read {}: neither is a prefix of the other",
                        listed_up_to(list, common + 1),
                        listed_up_to(known, common + 1)
                    )
                });
            }
            let key = &mut self.keys[micro.key[at] as usize];
            if list.len() > key.longest.len() {
                (key.longest, key.reader) = (list, row);
            }
        }
        Ok(())
    }

    /// Finds the writes behind the longest reads.
    fn orders(&mut self) {
        for id in 0..self.keys.len() as u32 {
            let longest = self.keys[id as usize].longest;
            let mut order = Vec::with_capacity(longest.len());
            for element in longest {
                let write = self.write_of(id, element);
                if write == NONE {
                    order.push(NONE);
                } else if self.position[write as usize] == NONE {
                    self.position[write as usize] = order.len() as u32;
                    order.push(write);
                } else {
                    self.report_duplicate(id, element, write);
                }
            }

            self.check_own_order(id, &order);
            self.keys[id as usize].order = order;
        }
    }

    fn report_duplicate(&mut self, id: u32, element: Item<'_>, write: u32) {
        let key = &mut self.keys[id as usize];
        key.is_flawed = true;

        let reader = index(self.history, key.reader);
        let name = self.micro.key_value(id);
        self.found.add("duplicate-elements", &[key.reader, self.writer[write as usize]], || {
            format!("transaction #{reader} read {element} twice from key {name}, although it was appended only once")
        });
    }

    /// Checks that the elements of each transaction are in the order in which it appended them.
    fn check_own_order(&mut self, id: u32, order: &[u32]) {
        let mut last: FxHashMap<u32, u32> = FxHashMap::default();
        for &write in order.iter().filter(|&&write| write != NONE) {
            let writer = self.writer[write as usize];
            if last.insert(writer, write).is_some_and(|before| before > write) {
                let reader = self.keys[id as usize].reader;
                let (one, two) = (index(self.history, reader), index(self.history, writer));
                let name = self.micro.key_value(id);
                self.found.add("incompatible-order", &[reader, writer], || {
                    format!(
                        "transaction #{one} read the elements that #{two} appended to key {name} in a different order"
                    )
                });
                return;
            }
        }
    }

    /// Finds the next writer for each position, and the appends that were never read.
    fn positions(&mut self) {
        for key in &mut self.keys {
            let length = key.order.len();
            key.next = vec![length as u32; length + 1];
            key.aborted = length;
            for at in (0..length).rev() {
                let write = key.order[at];
                let row = if write == NONE { NONE } else { self.writer[write as usize] };
                let is_there = row != NONE && self.took_effect[row as usize];
                key.next[at] = if is_there { at as u32 } else { key.next[at + 1] };
                if row != NONE && !is_there {
                    key.aborted = at;
                }
            }
        }
        for at in 0..self.position.len() {
            let is_unread = self.micro.kind[at] == micro::Kind::Write && self.position[at] == NONE;
            if is_unread && self.took_effect[self.writer[at] as usize] {
                self.keys[self.micro.key[at] as usize].unread.push(at as u32);
            }
        }
    }

    fn write_of(&self, key: u32, element: Item<'_>) -> u32 {
        let element = self.micro.elements.find_item(element);
        element.and_then(|element| self.micro.writer(key, element.0)).unwrap_or(NONE)
    }

    /// Adds the dependencies between appends, and finds appends after those of failed transactions.
    fn overwrites(&mut self) {
        for id in 0..self.keys.len() as u32 {
            let last = self.order_read_appends(id);
            self.order_unread_appends(id, last);
        }
    }

    /// Orders the writers of the longest read of a key. Returns the last one that took effect, or [`NONE`].
    fn order_read_appends(&mut self, id: u32) -> u32 {
        let mut last = NONE;
        let mut failed = NONE;
        for &write in self.keys[id as usize].order.iter().filter(|write| **write != NONE) {
            let row = self.writer[write as usize];
            if !self.took_effect[row as usize] {
                failed = row;
                continue;
            }

            if failed != NONE {
                let later = index(self.history, row);
                let earlier = index(self.history, failed);
                let name = self.micro.key_value(id);
                self.found.add("dirty-update", &[row, failed], || {
                    format!("transaction #{later} appended to key {name} after an element of #{earlier}, which failed")
                });
            }

            if last != NONE && last != row {
                self.dependencies.push(Dependency { from: last, to: row, kind: Kind::WriteWrite, key: id });
            }
            last = row;
        }
        last
    }

    /// An append that was never read comes after the `last` writer of the longest list, and after its readers.
    fn order_unread_appends(&mut self, id: u32, last: u32) {
        let key = &self.keys[id as usize];
        let mut unread: Vec<u32> = key.unread.iter().map(|&write| self.writer[write as usize]).collect();
        unread.dedup();

        if last != NONE {
            let others = unread.iter().filter(|to| **to != last);
            self.dependencies.extend(others.map(|&to| Dependency { from: last, to, kind: Kind::WriteWrite, key: id }));
        }

        let mut fans = Fans { edges: &mut self.dependencies, nodes: &mut self.nodes };
        fans.add(&key.readers, &unread, id);
    }

    /// Applies guarantees of the system for each key: a transaction finds at least the list that earlier transactions
    /// left.
    fn guaranteed(&mut self, options: &Options, allowance: &Allowance) -> Result<(), Late> {
        let mut touches: Vec<(u32, u32, Touch)> = Vec::new();
        for row in (0..self.micro.rows()).filter(|&row| self.took_effect[row as usize]) {
            for at in self.micro.of(row) {
                let key = self.micro.key[at];
                if self.keys[key as usize].is_flawed {
                    continue;
                }
                let (found, left) = match (self.micro.kind[at], self.position[at]) {
                    (micro::Kind::Read, _) => {
                        let length = self.micro.lists[self.micro.value[at] as usize].len() as u32;
                        (length, length)
                    }
                    // Appends that were never read come after all others.
                    (micro::Kind::Write, NONE) => (NONE, NONE),
                    (micro::Kind::Write, position) => (position, position + 1),
                };
                match touches.iter_mut().rev().take_while(|touch| touch.1 == row).find(|touch| touch.0 == key) {
                    Some((_, _, touch)) => touch.left = left,
                    None => touches.push((key, row, Touch { found, left })),
                }
            }
        }
        touches.sort_by_key(|&(key, row, _)| (key, row));
        for touches in touches.chunk_by(|one, two| one.0 == two.0) {
            let rows: Vec<u32> = touches.iter().map(|touch| touch.1).collect();
            let mut pairs = Vec::new();
            if options.sequential_keys {
                guaranteed::in_sessions(self.history, &rows, &mut pairs);
            }
            if options.linearizable_keys && self.history.has_real_time() {
                guaranteed::in_real_time(self.history, &rows, allowance, &mut pairs)?;
            }
            for ((key, one, earlier), (_, two, later)) in
                pairs.into_iter().map(|(one, two)| (touches[one], touches[two]))
            {
                if earlier.left > later.found {
                    let (first, second) = (index(self.history, one), index(self.history, two));
                    let name = self.micro.key_value(key);
                    self.found.add("cyclic-versions", &[one, two], || {
                        format!("transaction #{second} found a shorter list in key {name} than #{first} had left there before")
                    });
                } else if earlier.left == NONE {
                    self.dependencies.push(Dependency { from: one, to: two, kind: Kind::WriteWrite, key });
                }
            }
        }
        Ok(())
    }

    /// Finds transactions that read the same version of a key and then appended to it.
    fn lost_updates(&mut self) {
        let micro = self.micro;
        let mut updates: Vec<(u32, u32, u32)> = Vec::new();
        for at in (0..micro.kind.len()).filter(|&at| micro.kind[at] == micro::Kind::Write) {
            let before = micro.previous[at];
            if before == NONE
                || micro.kind[before as usize] != micro::Kind::Read
                || outcome(self.history, self.writer[at]) != Outcome::Ok
            {
                continue;
            }
            let mut first = before;
            while micro.previous[first as usize] != NONE && micro.kind[first as usize] == micro::Kind::Read {
                first = micro.previous[first as usize];
            }
            // The append follows an earlier one of the same transaction.
            if micro.kind[first as usize] != micro::Kind::Read {
                continue;
            }
            let list = micro.lists[micro.value[first as usize] as usize];
            let id = micro.key[at];
            let version = match list.last() {
                None => NONE,
                Some(_) if !self.keys[id as usize].is_flawed => self.keys[id as usize].order[list.len() - 1],
                Some(element) => self.write_of(id, element),
            };
            if version != NONE || list.is_empty() {
                updates.push((id, version, self.writer[at]));
            }
        }
        lost_updates(self.history, micro, updates, &mut self.found);
    }
}

/// Reports pairs of transactions that updated the same version of a key.
pub(super) fn lost_updates(
    history: &History,
    micro: &MicroOperations<'_>,
    mut updates: Vec<(u32, u32, u32)>,
    found: &mut Found,
) {
    updates.sort_unstable();
    updates.dedup();
    for pair in updates.windows(2).filter(|pair| (pair[0].0, pair[0].1) == (pair[1].0, pair[1].1)) {
        let (one, two) = (index(history, pair[0].2), index(history, pair[1].2));
        found.add("lost-update", &[pair[0].2, pair[1].2], || {
            let name = micro.key_value(pair[0].0);
            format!("transactions #{one} and #{two} both read the same version of key {name}, and both wrote to it")
        });
    }
}

pub(super) fn index(history: &History, row: u32) -> u64 {
    history.operation(OperationId(row)).index()
}

pub(super) fn outcome(history: &History, row: u32) -> Outcome {
    history.operation(OperationId(row)).outcome()
}
