//! **Known commit order**: each operation begins with its snapshot and ends with its commit, as given by database
//! timestamps.
//!
//! ```text
//!   T1  ├─ w x 1 ─┤ commit 20
//!   T2              30 ├─ r x → nil ─┤        the snapshot of 30 contains the commit of 20, but T2 missed it
//! ```
//!
//! *When to use it:* if the history contains start and commit timestamps, like those of Chronos, or if the database
//! reports its commit order. No search for an order is needed, and anomalies are found even if a different commit order
//! would explain the reads.
//!
//! *Violations:* a read that does not return the last write committed before its snapshot, or, for serializable, before
//! its own commit. For snapshot isolation, also two writers of a key, one of which began before the other had
//! committed.
//!
//! *Source:* Chronos (Li et al., "Online timestamp-based transactional isolation checking of database systems", ICDE
//! 2025).
//!
//! *Cost:* O(n log n).

use crate::History;
use crate::history::{EventPosition, OperationId, Outcome, Value};
use crate::levels::Level;
use crate::verdict::{Undecided, Verdict};

use super::explain::Explainer;
use super::list_append::{index, outcome};
use super::micro::{self, MicroOperations};
use super::{Found, NONE, TransactionMismatch, Workload};

/// The levels that a commit order decides: those based on snapshots and on serial orders.
const BY_COMMITS: [Level; 6] = {
    use Level::*;
    [
        SnapshotIsolation,
        StrongSessionSnapshotIsolation,
        StrongSnapshotIsolation,
        Serializable,
        StrongSessionSerializable,
        StrictSerializable,
    ]
};

/// A write of a committed transaction.
#[derive(Clone, Copy)]
struct Committed {
    at: EventPosition,
    row: u32,
    /// The written element, and the index of the micro-operation.
    element: u32,
    write: u32,
}

struct Commits<'a, 'h> {
    history: &'h History,
    micro: &'a MicroOperations<'h>,
    workload: Workload,
    /// The writes of each key, in commit order.
    writes: Vec<Vec<Committed>>,
    found: Found,
}

/// Decides whether a history satisfies a level, given that its transactions committed in the order in which they ended,
/// each with a snapshot from its beginning.
///
/// # Errors
/// If it holds other operations.
pub(crate) fn check_by_commits(
    history: &History,
    workload: Workload,
    level: Level,
    initial: Option<&Value>,
) -> Result<Verdict, TransactionMismatch> {
    let unknown = |reason: String| Ok(Verdict::Unknown(Undecided { reason }));
    if !BY_COMMITS.contains(&level) {
        let known: Vec<&str> = BY_COMMITS.iter().map(|level| level.name()).collect();
        return unknown(format!("a commit order does not decide {}, only {}", level.name(), known.join(", ")));
    }
    if !history.has_real_time() {
        return unknown("the history has no invocations, so the snapshots are unknown".to_owned());
    }
    if history.has_ties() {
        let reason = "several clients commit and begin again in the same tick, so the order of commits is unknown";
        return unknown(reason.to_owned());
    }

    let micro = MicroOperations::read(history, workload, initial)?;
    let mut commits = Commits {
        history,
        micro: &micro,
        workload,
        writes: vec![Vec::new(); micro.key_bound()],
        found: Found::default(),
    };
    let is_serial = level.implies(Level::Serializable);
    commits.order();
    if !is_serial {
        commits.conflicts();
    }
    for row in (0..micro.rows()).filter(|&row| outcome(history, row) == Outcome::Ok) {
        let operation = history.operation(OperationId(row));
        let until = if is_serial { operation.completed() } else { operation.invoked() };
        for at in micro.of(row).filter(|&at| micro.kind[at] == micro::Kind::Read) {
            commits.judge(row, at, until);
        }
    }
    let found = commits.found.0;
    Ok(if found.is_empty() { Verdict::Valid } else { Verdict::Invalid(found) })
}

impl Commits<'_, '_> {
    fn order(&mut self) {
        let micro = self.micro;
        for row in (0..micro.rows()).filter(|&row| outcome(self.history, row) == Outcome::Ok) {
            let at = self.history.operation(OperationId(row)).completed();
            for write in micro.of(row).filter(|&at| micro.kind[at] == micro::Kind::Write) {
                // The last write to a register is visible, and all appends to a list.
                if self.workload == Workload::ListAppend || micro.is_final(write as u32) {
                    let committed = Committed { at, row, element: micro.value[write], write: write as u32 };
                    self.writes[micro.key[write] as usize].push(committed);
                }
            }
        }
        self.writes.iter_mut().for_each(|writes| writes.sort_by_key(|write| (write.at, write.write)));
    }

    /// Finds two writers of a key, one of which began before the other had committed.
    fn conflicts(&mut self) {
        for (key, writes) in self.writes.iter().enumerate() {
            for pair in writes.windows(2).filter(|pair| pair[0].row != pair[1].row) {
                let (first, second) = (pair[0], pair[1]);
                if self.history.operation(OperationId(second.row)).invoked() < first.at {
                    let (one, two) = (index(self.history, first.row), index(self.history, second.row));
                    let name = self.micro.key_value(key as u32);
                    self.found.add("lost-update", &[first.row, second.row], || {
                        format!("transactions #{one} and #{two} both wrote to key {name}, and #{two} began before #{one} had committed")
                    });
                }
            }
        }
    }

    /// Returns the elements that a transaction wrote to the key of a read before it.
    fn own_writes(&self, at: usize) -> Vec<u32> {
        let micro = self.micro;
        let mut own = Vec::new();
        let mut earlier = micro.previous[at];
        while earlier != NONE {
            if micro.kind[earlier as usize] == micro::Kind::Write {
                own.push(micro.value[earlier as usize]);
            }
            earlier = micro.previous[earlier as usize];
        }
        own.reverse();
        own
    }

    /// Compares a read with the writes committed before an event.
    fn judge(&mut self, row: u32, at: usize, until: EventPosition) {
        let history = self.history;
        let micro = self.micro;
        let key = micro.key[at];
        let writes = &self.writes[key as usize];
        let before = &writes[..writes.partition_point(|write| write.at < until)];
        let own = self.own_writes(at);

        let (shown, expected): (Vec<u32>, Vec<u32>) = match self.workload {
            Workload::RwRegister => {
                let last = own.last().copied().or_else(|| before.last().map(|write| write.element));
                // Element 0 is the initial value.
                (vec![micro.value[at]], vec![last.unwrap_or(0)])
            }
            Workload::ListAppend => {
                let list = micro.lists[micro.value[at] as usize];
                let elements = list.iter().map(|item| micro.elements.find_item(item).map_or(NONE, |element| element.0));
                let committed = before.iter().map(|write| write.element).filter(|element| !own.contains(element));
                (elements.collect(), committed.chain(own.iter().copied()).collect())
            }
        };

        // The commit time of a transaction of unknown outcome is unknown, so its writes are not compared.
        let is_unknown = |element: u32| {
            let writer = micro.writer(key, element).map(|write| micro.row_of(write));
            writer.is_some_and(|writer| outcome(history, writer) == Outcome::Info)
        };
        let mut known =
            shown.iter().copied().filter(|element| own.contains(element) || !is_unknown(*element)).peekable();
        if self.workload == Workload::RwRegister && known.peek().is_none() || known.eq(expected.iter().copied()) {
            return;
        }

        let missed = before.iter().rev().find(|write| !shown.contains(&write.element)).map(|write| write.row);
        let writers = shown.iter().filter_map(|&element| micro.writer(key, element)).map(|write| micro.row_of(write));
        let uncommitted =
            writers.filter(|&writer| writer != row).find(|&writer| !before.iter().any(|write| write.row == writer));

        let explainer = Explainer { history, micro, workload: self.workload };
        let name = micro.key_value(key);
        let message = format!("transaction #{} read {} from key {name}", index(history, row), explainer.value_at(at));
        match (missed, uncommitted) {
            (Some(missed), _) => self.found.add("stale-read", &[missed, row], || {
                format!(
                    "{message}, although #{} had committed a write to it before {}",
                    index(history, missed),
                    moment(until, history, row)
                )
            }),
            (None, Some(uncommitted)) => self.found.add("future-read", &[uncommitted, row], || {
                format!(
                    "{message}, which #{} had not committed before {}",
                    index(history, uncommitted),
                    moment(until, history, row)
                )
            }),
            (None, None) => self
                .found
                .add("garbage-read", &[row], || format!("{message}, which does not match the committed writes")),
        }
    }
}

/// Names the reference point of a read: the beginning of its transaction, or its commit.
fn moment(until: EventPosition, history: &History, row: u32) -> &'static str {
    if history.operation(OperationId(row)).invoked() == until { "its snapshot" } else { "its own commit" }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a history of lines with a process, a type and a value.
    fn judged(lines: &[(u32, &str, &str)], level: Level) -> String {
        let line = |(process, kind, value): &(u32, &str, &str)| {
            format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"txn\",\"value\":{value}}}\n")
        };
        let text: String = lines.iter().map(line).collect();
        let history = crate::history::read("test", text.as_bytes()).unwrap();
        let workload = Workload::guess(&history).unwrap();
        let verdict = check_by_commits(&history, workload, level, None).unwrap();
        let names: Vec<&str> = verdict.anomalies().iter().map(|anomaly| anomaly.name).collect();
        format!("{} {}", verdict.word(), names.join(" ")).trim_end().to_owned()
    }

    #[test]
    fn a_snapshot_contains_exactly_the_earlier_commits() {
        for (write, nothing, some) in [("w", "null", "1"), ("append", "[]", "[1]")] {
            let (write, missed) = (format!("[[\"{write}\",5,1]]"), format!("[[\"r\",5,{nothing}]]"));
            let seen = format!("[[\"r\",5,{some}]]");
            let one_after_the_other = |read: &str| {
                let lines = [(0, "invoke", &*write), (0, "ok", &*write), (1, "invoke", read), (1, "ok", read)];
                judged(&lines, Level::SnapshotIsolation)
            };
            assert_eq!(one_after_the_other(&missed), "invalid stale-read");
            assert_eq!(one_after_the_other(&seen), "valid");
            let overlapping = |read: &str, level| {
                let lines = [(1, "invoke", read), (0, "invoke", &*write), (0, "ok", &*write), (1, "ok", read)];
                judged(&lines, level)
            };
            assert_eq!(overlapping(&missed, Level::SnapshotIsolation), "valid");
            assert_eq!(overlapping(&seen, Level::SnapshotIsolation), "invalid future-read");
            assert_eq!(overlapping(&missed, Level::Serializable), "invalid stale-read");
            assert_eq!(overlapping(&seen, Level::Serializable), "valid");
        }
    }

    #[test]
    fn two_writers_of_a_key_do_not_overlap_in_snapshot_isolation() {
        let (one, two) = ("[[\"w\",5,1]]", "[[\"w\",5,2]]");
        let lines = [(0, "invoke", one), (1, "invoke", two), (0, "ok", one), (1, "ok", two)];
        assert_eq!(judged(&lines, Level::SnapshotIsolation), "invalid lost-update");
        assert_eq!(judged(&lines, Level::Serializable), "valid");
    }

    #[test]
    fn a_transaction_of_unknown_outcome_may_commit_at_any_time() {
        let (write, read) = ("[[\"w\",5,1]]", "[[\"r\",5,1]]");
        let lines = [(0, "invoke", write), (0, "info", write), (1, "invoke", read), (1, "ok", read)];
        assert_eq!(judged(&lines, Level::SnapshotIsolation), "valid");
    }

    #[test]
    fn a_transaction_reads_its_own_writes() {
        let value = "[[\"append\",5,1],[\"r\",5,[1]],[\"append\",5,2],[\"r\",5,[1,2]]]";
        let lines = [(0, "invoke", value), (0, "ok", value)];
        assert_eq!(judged(&lines, Level::Serializable), "valid");
    }
}
