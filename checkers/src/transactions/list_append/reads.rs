//! Judges a single read of a list: whether each element could be read, and which transactions come before and after.

use crate::history::{Item, List, Outcome};
use crate::transactions::dependencies::{Dependency, Kind};
use crate::transactions::explain::listed;
use crate::transactions::{NONE, micro};

use super::{Lists, index, outcome};

impl Lists<'_, '_> {
    /// Checks one read, and adds the dependencies that follow from it.
    pub(crate) fn judge_read(&mut self, row: u32, at: usize) {
        let key = self.micro.key[at];
        let list = self.micro.lists[self.micro.value[at] as usize];
        if self.keys[key as usize].is_flawed {
            self.find_duplicates(row, key, list);
        }

        let history = self.history;
        let micro = self.micro;
        let message = |what: &str| {
            let reader = index(history, row);
            let name = micro.key_value(key);
            format!("transaction #{reader} read {} from key {name}, {what}", listed(list))
        };
        let disagrees = self.disagrees_with_itself(at, list);
        if disagrees == Some(true) {
            self.found.add("internal", &[row], || message("which contradicts what it had read and appended before"));
        }

        let (last, length) = self.last_of(key, list);
        self.find_wrong_elements(row, key, list, length, &message);
        // A list that ends with an append of the reader itself adds no dependency.
        if last != NONE && self.writer[last as usize] == row {
            if last as usize > at {
                self.found.add("future-read", &[row], || message("whose last element it appended only later"));
            }
            return;
        }

        if last != NONE {
            self.read_from(last, row, key, list, &message);
        }
        // Only a read without earlier appends of its own, and with a known position, precedes the next append.
        if disagrees.is_none() && length != usize::MAX {
            self.precede_next(row, key, length);
        }
    }

    /// Returns the write of the last element of a list, and its position in the order of the key, from 1.
    fn last_of(&self, id: u32, list: List<'_>) -> (u32, usize) {
        let key = &self.keys[id as usize];
        match list.last() {
            None => (NONE, 0),
            Some(element) if key.is_flawed => {
                let write = self.write_of(id, element);
                let position = if write == NONE { NONE } else { self.position[write as usize] };
                (write, if position == NONE { usize::MAX } else { position as usize + 1 })
            }
            Some(_) => (key.order[list.len() - 1], list.len()),
        }
    }

    /// Finds an element that nobody appended, and one of a failed transaction.
    fn find_wrong_elements(
        &mut self,
        row: u32,
        id: u32,
        list: List<'_>,
        length: usize,
        message: &dyn Fn(&str) -> String,
    ) {
        let key = &self.keys[id as usize];
        // Unless the key is flawed, the list is a prefix of its order, so no element has to be looked up.
        let unwritten = if key.is_flawed {
            list.iter().find(|element| self.write_of(id, *element) == NONE)
        } else {
            key.order[..length].iter().position(|&write| write == NONE).and_then(|at| list.iter().nth(at))
        };
        if let Some(element) = unwritten {
            self.found.add("garbage-read", &[row], || message(&format!("although nobody appended {element}")));
        }

        let failed = if key.is_flawed {
            let writes = list.iter().map(|element| self.write_of(id, element)).filter(|&write| write != NONE);
            writes.map(|write| self.writer[write as usize]).find(|&writer| !self.took_effect[writer as usize])
        } else {
            (key.aborted < length).then(|| self.writer[key.order[key.aborted] as usize])
        };
        let history = self.history;
        if let Some(failed) = failed.filter(|&failed| outcome(history, failed) == Outcome::Fail) {
            self.found.add_read("G1a", [row, failed], || {
                message(&format!("which contains an element of transaction #{}, which failed", index(history, failed)))
            });
        }
    }

    /// Adds the dependency on the transaction that made the last append to the list.
    fn read_from(&mut self, last: u32, row: u32, id: u32, list: List<'_>, message: &dyn Fn(&str) -> String) {
        let writer = self.writer[last as usize];
        if !self.took_effect[writer as usize] {
            return;
        }
        if !self.micro.is_final(last) {
            let writer_index = index(self.history, writer);
            self.found.add_read("G1b", [row, writer], || {
                message(&format!(
                    "although transaction #{writer_index} appended more to it after {}",
                    list.last().unwrap_or(Item::Nil)
                ))
            });
        }
        self.dependencies.push(Dependency { from: writer, to: row, kind: Kind::WriteRead, key: id });
    }

    /// Adds the dependency of the next writer after the first `length` appends on this read.
    fn precede_next(&mut self, row: u32, id: u32, length: usize) {
        let key = &mut self.keys[id as usize];
        let next = key.next[length] as usize;
        if next >= key.order.len() {
            key.readers.push(row);
            return;
        }
        let to = self.writer[key.order[next] as usize];
        if to != row {
            self.dependencies.push(Dependency { from: row, to, kind: Kind::ReadWrite, key: id });
        }
    }

    /// Finds an element that occurs twice in a list that is not a prefix of the longest. Prefixes were checked before.
    fn find_duplicates(&mut self, row: u32, id: u32, list: List<'_>) {
        if self.keys[id as usize].longest.starts_with(list) {
            return;
        }
        let mut writes: Vec<u32> = list.iter().map(|element| self.write_of(id, element)).collect();
        writes.retain(|&write| write != NONE);
        writes.sort_unstable();
        if let Some(pair) = writes.windows(2).find(|pair| pair[0] == pair[1]) {
            let (one, name) = (index(self.history, row), self.micro.key_value(id));
            self.found.add("duplicate-elements", &[row, self.writer[pair[0] as usize]], || {
                format!(
                    "transaction #{one} read {} from key {name}, which contains an element twice that was appended only once",
                    listed(list)
                )
            });
        }
    }

    /// Returns `Some(true)` if a read contradicts the earlier accesses of its transaction, `Some(false)` if it agrees
    /// with earlier appends, and `None` if there were none.
    fn disagrees_with_itself(&self, at: usize, list: List<'_>) -> Option<bool> {
        let micro = self.micro;
        let mut disagrees = None;
        let mut items: Option<Vec<Item<'_>>> = None;
        // The number of items before those that the transaction had appended itself.
        let mut before = list.len();

        // Going backwards, each own append must match the next item from the end, and an earlier read all that remain.
        let mut earlier = micro.previous[at];
        while earlier != NONE {
            if micro.kind[earlier as usize] == micro::Kind::Read {
                let known = micro.lists[micro.value[earlier as usize] as usize];
                let is_unchanged = known.len() == before && list.starts_with(known);
                return if is_unchanged { disagrees } else { Some(true) };
            }

            if before == 0 {
                return Some(true);
            }
            before -= 1;
            let last = items.get_or_insert_with(|| list.iter().collect())[before];
            if micro.elements.find_item(last).is_none_or(|element| element.0 != micro.value[earlier as usize]) {
                return Some(true);
            }
            disagrees = Some(false);
            earlier = micro.previous[earlier as usize];
        }
        disagrees
    }
}
