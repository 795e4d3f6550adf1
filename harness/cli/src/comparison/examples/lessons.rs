//! The textbook case of a guarantee: a few operations, and the anomaly that they show.
//!
//! A lesson names no system, fault or time. When the kept plans are renewed, `lessons/search.rs` looks for the faults
//! and times under which a mode shows it. A mode that cannot show a lesson keeps any other example.

#[cfg(test)]
pub(crate) mod search;

use std::sync::LazyLock;

use serde_json::{Value as Json, json};
use shakedown_checkers::Operation;
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::AnomalyRecord;

use super::kept::Kept;
use crate::comparison::guarantees::breach;

pub(crate) struct Lesson {
    /// The guarantee that the lesson is about.
    pub guarantee: &'static str,
    /// Stronger guarantees that it also illustrates.
    also: &'static [&'static str],
    /// The checker's name for the anomaly.
    anomaly: &'static str,
    /// The sentence that explains the example to a learner.
    pub meaning: &'static str,
    workload: &'static str,
    /// The operations in their order, each with its client.
    script: Vec<(usize, Json)>,
}

/// All lessons. Of two that illustrate the same guarantee, the earlier one is preferred.
pub(crate) fn all() -> &'static [Lesson] {
    static ALL: LazyLock<Vec<Lesson>> = LazyLock::new(|| {
        vec![
            reply_without_post(),
            reply_without_post_in_a_set(),
            writers_miss_each_other(),
            half_of_a_transfer(),
            half_of_a_transfer_in_lists(),
            write_skew(),
            lost_update(),
            long_fork(),
            fractured_read(),
        ]
    });
    &ALL
}

/// A lesson that a run shows.
pub(crate) struct Shown<'a> {
    pub lesson: &'static Lesson,
    /// The position of the lesson in [`all`].
    pub position: usize,
    pub anomaly: &'a AnomalyRecord,
}

/// Finds the first lesson that illustrates a guarantee, and that a run shows.
pub(crate) fn shown_by<'a>(run: &'a JudgedRun, guarantee: &str) -> Option<Shown<'a>> {
    let mut lessons = all().iter().enumerate().filter(|(_, lesson)| lesson.illustrates(guarantee));
    lessons.find_map(|(position, lesson)| Some(Shown { lesson, position, anomaly: lesson.anomaly_in(run)? }))
}

impl Lesson {
    pub(crate) fn illustrates(&self, guarantee: &str) -> bool {
        self.guarantee == guarantee || self.also.contains(&guarantee)
    }

    /// True if each client of the script has a client in the plan that ends with the same operations.
    pub(crate) fn is_in(&self, plan: &Kept) -> bool {
        let planned = plan.listed_operations();
        let is_planned = |client: usize| {
            let own = self.script.iter().filter(|(other, _)| *other == client);
            let own: Vec<&Json> = own.map(|(_, operation)| operation).collect();
            planned.iter().any(|operations| operations.ends_with(&own))
        };
        plan.workload == self.workload && self.script.iter().all(|(client, _)| is_planned(*client))
    }

    fn anomaly_in<'a>(&self, run: &'a JudgedRun) -> Option<&'a AnomalyRecord> {
        let anomaly = run.record.anomalies.iter().find(|anomaly| anomaly.name == self.anomaly)?;

        // The operations after the faults test the recovery, and are not those of the script.
        let is_late = |operation: &Operation<'_>| operation.invoked_at() >= Some(run.record.phases.healed);
        let mut late = run.execution.history.operations().filter(is_late);
        if late.any(|operation| anomaly.operations.contains(&operation.index())) {
            return None;
        }

        // The anomaly alone need not prove it: a wrong total may also come from a read without a snapshot.
        let is_broken = breach(&run.record, self.guarantee).is_some();
        (is_broken && self.is_in(&Kept::new(&run.plan, false))).then_some(anomaly)
    }
}

fn reply_without_post() -> Lesson {
    Lesson {
        guarantee: "causal-convergence",
        also: &[],
        anomaly: "writes-follow-reads",
        meaning: "A client saw a reply without its post: the value 1 is the post, and the value 2 the reply",
        workload: "registers",
        script: vec![(0, write(0, 1)), (1, read(0)), (1, write(1, 2)), (2, read(1)), (2, read(0))],
    }
}

fn reply_without_post_in_a_set() -> Lesson {
    let add = |element: i64| json!({"f": "add", "element": element});
    let read = || json!({"f": "read"});
    Lesson { workload: "set", script: vec![(0, add(1)), (1, read()), (1, add(2)), (2, read())], ..reply_without_post() }
}

/// The case of Dekker's mutual exclusion, which causal consistency allows.
fn writers_miss_each_other() -> Lesson {
    Lesson {
        guarantee: "sequential",
        also: &[],
        anomaly: "no-sequential-order",
        meaning: "Two clients each wrote one key, and then missed the write of the other",
        workload: "registers",
        script: vec![(0, write(0, 1)), (1, write(1, 2)), (0, read(1)), (1, read(0))],
    }
}

fn half_of_a_transfer() -> Lesson {
    let transfer = json!({"f": "transfer", "from": 0, "to": 1, "amount": 10});
    Lesson {
        guarantee: "atomic-commitment",
        also: &[],
        anomaly: "wrong-total",
        meaning: "Half of a transfer took effect, and a client saw it",
        workload: "bank",
        script: vec![(0, transfer), (1, json!({"f": "read", "accounts": 2}))],
    }
}

/// A mode runs only the workloads that judge one of its claims, and the bank may judge none.
fn half_of_a_transfer_in_lists() -> Lesson {
    Lesson {
        guarantee: "atomic-commitment",
        also: &[],
        meaning: "Half of a transfer took effect, and a client saw it: -10 is the debit, and 10 is the credit",
        ..fractured_read()
    }
}

fn write_skew() -> Lesson {
    let read_both_and_append =
        |key: u32, element: i64| json!({"txn": [{"r": 0}, {"r": 1}, {"append": [key, element]}]});
    Lesson {
        guarantee: "serializable",
        also: &["strict-serializable"],
        anomaly: "G2-item",
        meaning: "Two transactions each changed a key that the other had read",
        workload: "list-append",
        script: vec![(0, read_both_and_append(0, 1)), (1, read_both_and_append(1, 2))],
    }
}

fn lost_update() -> Lesson {
    let read_and_append = |element: i64| json!({"txn": [{"r": 1}, {"append": [1, element]}]});
    Lesson {
        guarantee: "cursor-stability",
        also: &["snapshot-isolation", "serializable", "strict-serializable"],
        anomaly: "lost-update",
        meaning: "Two transactions read the same value, and both changed it",
        workload: "list-append",
        script: vec![(0, read_and_append(1)), (1, read_and_append(2))],
    }
}

fn long_fork() -> Lesson {
    let append = |key: u32, element: i64| json!({"txn": [{"append": [key, element]}]});
    Lesson {
        guarantee: "prefix",
        also: &["snapshot-isolation", "serializable", "strict-serializable"],
        anomaly: "long-fork",
        meaning: "Two readers saw two independent writes in opposite orders",
        workload: "list-append",
        script: vec![(2, read_both(0, 1)), (3, read_both(1, 0)), (0, append(0, 1)), (1, append(1, 2))],
    }
}

fn fractured_read() -> Lesson {
    Lesson {
        guarantee: "read-atomic",
        also: &["prefix", "snapshot-isolation", "serializable", "strict-serializable"],
        anomaly: "fractured-read",
        meaning: "A transaction saw only one of the two writes of another",
        workload: "list-append",
        script: vec![(1, json!({"txn": [{"append": [0, -10]}, {"append": [1, 10]}]})), (0, read_both(0, 1))],
    }
}

fn write(key: u32, value: i64) -> Json {
    json!({"f": "write", "key": key, "value": value})
}

fn read(key: u32) -> Json {
    json!({"f": "read", "key": key})
}

fn read_both(first: u32, second: u32) -> Json {
    json!({"txn": [{"r": first}, {"r": second}]})
}
