//! The names and words by which the records of a history are recognised.

use super::event_type;
use super::first_object::FirstObject;
use crate::records::outcome::{Answer, truth_of};
use crate::records::{Moment, Remedy, Suspicion, Vocabulary};

pub(crate) static VOCABULARY: Vocabulary = Vocabulary {
    is_field: |name| Column::with_unit(name).is_some(),
    is_time: |name| Column::of(name).is_some_and(Column::is_time),
    is_word: |word| is_function(word) || event_type::spelled(word).is_some() && !word.eq_ignore_ascii_case("info"),
    is_header: |names| has(names, Column::Function) && has(names, Column::Type) || has_operations(names),
    is_record: |names| {
        let object = FirstObject { names: names.to_vec(), ..FirstObject::default() };
        object.is_event() || object.is_operation() || has(names, Column::Function) && has(names, Column::Type)
    },
    presets: &[],
    is_ordered_by_time: false,
};

pub(crate) fn has(names: &[&str], column: Column) -> bool {
    names.iter().any(|name| Column::of(name) == Some(column))
}

/// True for the header of a table in which each row is an operation with two of its start, its end and its duration.
pub(crate) fn has_operations(names: &[&str]) -> bool {
    let times = [Column::Start, Column::End, Column::Duration];
    has(names, Column::Function) && times.into_iter().filter(|column| has(names, *column)).count() >= 2
}

/// The meanings that an unknown field may have, given the fields that state an outcome, a key and a time.
pub(crate) const fn suspicions<F>(
    outcome: &'static [F],
    key: &'static [F],
    (time, times): (&'static str, &'static [F]),
) -> [Suspicion<F>; 6] {
    const OUTCOME: &[&str] = &["state", "stat", "code", "res", "verdict", "=http"];
    const TRUTH: &[&str] = &["ok", "succe", "commit", "ack", "done", "applied", "accept", "complete"];
    const KEY: &[&str] = &["key", "item", "path", "row", "doc", "entity", "resource", "object", "slot", "cell", "var"];
    const TIME: &[&str] = &[
        "time", "stamp", "end", "done", "ack", "finish", "stop", "repl", "resp", "clock", "tick", "=nanos", "=millis",
        "=t", "=t1",
    ];
    const FAILURE: &[&str] = &[
        "=failed",
        "=aborted",
        "=rejected",
        "=rc",
        "errno",
        "sqlstate",
        "errcode",
        "errorcode",
        "exitcode",
        "=ack",
        "=verdict",
        "=state",
    ];
    const VERSION: &[&str] = &["version", "ifmatch", "prevrev", "expectedrev"];
    fn is_outcome(text: &str) -> bool {
        Answer::named(text).is_some()
    }
    fn is_word(text: &str) -> bool {
        is_outcome(text) && truth_of(text).is_none() && text.starts_with(char::is_alphabetic)
    }
    fn is_date(text: &str) -> bool {
        Moment::of(text, None).is_some_and(|time| time.plain().is_none_or(|number| number > 1e9))
    }
    [
        Suspicion {
            remedy: Remedy::Rename("status"),
            lacks: outcome,
            by_name: (OUTCOME, is_outcome),
            by_content: Some(is_word),
        },
        Suspicion {
            remedy: Remedy::Rename("success"),
            lacks: outcome,
            by_name: (TRUTH, |text| truth_of(text).is_some()),
            by_content: None,
        },
        Suspicion {
            remedy: Remedy::Advice(
                "may say that an operation failed: translate it and its words, as in --rename rc=status,0=ok,1=fail",
            ),
            lacks: outcome,
            by_name: (FAILURE, |_| true),
            by_content: None,
        },
        Suspicion {
            remedy: Remedy::Rename(time),
            lacks: times,
            by_name: (TIME, |text| Moment::of(text, None).is_some()),
            by_content: Some(is_date),
        },
        Suspicion {
            remedy: Remedy::Advice(
                r#"may be a condition: record such a write with the value {"if-version":1,"value":7}"#,
            ),
            lacks: &[],
            by_name: (VERSION, |text| text.parse::<u64>().is_ok()),
            by_content: None,
        },
        Suspicion { remedy: Remedy::Rename("key"), lacks: key, by_name: (KEY, |_| true), by_content: Some(|_| true) },
    ]
}

/// True for the name of a common function.
pub(crate) fn is_function(name: &str) -> bool {
    const FUNCTIONS: [&str; 16] = [
        "read", "write", "get", "put", "set", "cas", "add", "append", "txn", "enqueue", "dequeue", "push", "pop",
        "acquire", "lock", "insert",
    ];
    FUNCTIONS.contains(&&*name.trim_start_matches(':').to_ascii_lowercase())
}

/// True if the operation returns something beyond its argument.
pub(crate) fn has_result(function: &str) -> bool {
    const BLIND: [&str; 17] = [
        "write",
        "put",
        "set",
        "append",
        "cas",
        "add",
        "remove",
        "delete",
        "enqueue",
        "push",
        "insert",
        "send",
        "release",
        "unlock",
        "increment",
        "decrement",
        "transfer",
    ];
    !BLIND.iter().any(|name| name.eq_ignore_ascii_case(function))
}

/// The meaning of a table column or of a record field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Column {
    Index,
    Time,
    Process,
    Type,
    Function,
    Key,
    Value,
    Result,
    Error,
    /// A truth value: true if the operation succeeded.
    Success,
    Start,
    End,
    /// The time from the start to the end. The unit is in the name of the column, or in each cell.
    Duration,
}

impl Column {
    /// Recognises a column by its name, ignoring case and separators: `client_id`, `Client ID`.
    pub fn named(name: &str) -> Option<Column> {
        let mut plain = [0; 16];
        let mut length = 0;
        for byte in name.bytes().filter(u8::is_ascii_alphanumeric) {
            *plain.get_mut(length)? = byte.to_ascii_lowercase();
            length += 1;
        }
        Some(match &plain[..length] {
            b"index" | b"idx" | b"seq" => Column::Index,
            b"time" | b"timestamp" | b"ts" | b"at" | b"date" => Column::Time,
            b"process" | b"client" | b"clientid" | b"worker" | b"workerid" | b"thread" | b"threadid" | b"session"
            | b"sessionid" | b"processid" | b"clientname" | b"proc" | b"goroutine" => Column::Process,
            b"type" | b"event" | b"eventtype" | b"phase" | b"status" | b"outcome" => Column::Type,
            b"f" | b"op" | b"operation" | b"function" | b"method" | b"action" | b"command" | b"optype"
            | b"operationtype" | b"opname" | b"func" | b"cmd" => Column::Function,
            b"key" | b"k" | b"object" | b"register" => Column::Key,
            b"value" | b"val" | b"v" | b"arg" | b"argument" | b"input" => Column::Value,
            b"result" | b"output" | b"response" | b"answer" | b"ret" | b"returned" | b"returnvalue" | b"retval" => {
                Column::Result
            }
            b"error" | b"err" | b"exception" => Column::Error,
            b"ok" | b"success" | b"succeeded" => Column::Success,
            b"start" | b"begin" | b"call" | b"invoke" | b"invoked" | b"starttime" | b"calltime" | b"invocation"
            | b"startedat" | b"invoketime" | b"invokedat" | b"begintime" | b"startts" | b"calledat" => Column::Start,
            b"end" | b"finish" | b"return" | b"complete" | b"completed" | b"endtime" | b"returntime"
            | b"completion" | b"endedat" | b"finishedat" | b"completedat" | b"finishtime" | b"completetime"
            | b"endts" | b"returnedat" => Column::End,
            _ => return None,
        })
    }

    /// Like [`Column::with_unit`], without the unit.
    pub fn of(name: &str) -> Option<Column> {
        Column::with_unit(name).map(|(column, _)| column)
    }

    pub fn is_time(self) -> bool {
        matches!(self, Column::Time | Column::Start | Column::End | Column::Duration)
    }

    /// The standard name.
    pub fn name(self) -> &'static str {
        match self {
            Column::Index => "index",
            Column::Time => "time",
            Column::Process => "process",
            Column::Type => "type",
            Column::Function => "f",
            Column::Key => "key",
            Column::Value => "value",
            Column::Result => "result",
            Column::Error => "error",
            Column::Success => "success",
            Column::Start => "start",
            Column::End => "end",
            Column::Duration => "duration_ns",
        }
    }

    /// Recognises a column whose name may end in a time unit, `start_ms`. Also returns the unit in nanoseconds, if the name
    /// has one.
    pub fn with_unit(name: &str) -> Option<(Column, Option<u64>)> {
        let is_duration =
            |name: &str| matches!(name, "duration" | "latency" | "elapsed" | "took" | "rtt" | "response_time");
        const MILLISECOND: u64 = 1_000_000;
        const SECOND: u64 = 1_000_000_000;
        let units = [
            ("_ns", 1),
            ("_nanos", 1),
            ("_us", 1_000),
            ("_micros", 1_000),
            ("_ms", MILLISECOND),
            ("_millis", MILLISECOND),
            ("_s", SECOND),
            ("_sec", SECOND),
            ("_seconds", SECOND),
        ];
        // Spreadsheets have `Start (ms)` or `start [ms]`.
        let name = name.trim().trim_end_matches([')', ']']).to_ascii_lowercase().replace([' ', '(', '['], "_");
        let timed = units.iter().find_map(|(suffix, unit)| {
            let plain = name.strip_suffix(suffix)?.trim_end_matches('_');
            Some((if is_duration(plain) { Column::Duration } else { Column::named(plain)? }, Some(*unit)))
        });
        // Without a unit in the name, each duration has its own.
        let timed = timed.or_else(|| is_duration(&name).then_some((Column::Duration, None)));
        timed.filter(|(column, _)| column.is_time()).or_else(|| Some((Column::named(&name)?, None)))
    }
}
