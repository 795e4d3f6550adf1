//! The names and words by which the records of a history are recognised.

use shakedown_history::internal::StoreFunction;

pub(crate) fn has(names: &[&str], column: Column) -> bool {
    names.iter().any(|name| Column::from_name(name) == Some(column))
}

/// True for the header of a table in which each row is an operation with two of its start, its end and its duration.
pub(crate) fn has_operations(names: &[&str]) -> bool {
    let times = [Column::Start, Column::End, Column::Duration];
    has(names, Column::Function) && times.into_iter().filter(|column| has(names, *column)).count() >= 2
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
    const BLIND: [&str; 9] = ["enqueue", "enq", "offer", "push", "insert", "send", "release", "unlock", "transfer"];
    match StoreFunction::named(function) {
        Some(function) => function.is_read(),
        None => !BLIND.iter().any(|name| name.eq_ignore_ascii_case(function)),
    }
}

/// True if the function returns one value, or finds none.
pub(crate) fn is_lookup(function: &str) -> bool {
    StoreFunction::named(function) == Some(StoreFunction::Get) || matches!(function, "dequeue" | "deq" | "pop")
}

/// True if a success of the function without an answer is an incomplete record.
pub(crate) fn needs_answer(function: &str) -> bool {
    is_lookup(function) || StoreFunction::named(function).is_some_and(|one| one.is_read() && !one.has_one_key())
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
    pub(crate) fn named(name: &str) -> Option<Column> {
        let mut plain = [0; 20];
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
            name => return Column::for_boundary(name),
        })
    }

    /// Recognises the start or the end of a call: its verb, and perhaps a word for a time, as in `invoke_ts`.
    fn for_boundary(name: &[u8]) -> Option<Column> {
        let verb = ["timestamp", "time", "ts", "at"].iter().find_map(|word| name.strip_suffix(word.as_bytes()));

        match (verb.unwrap_or(name), verb.is_some()) {
            (b"start" | b"begin" | b"call" | b"invoke" | b"invoked" | b"invocation", _) => Some(Column::Start),
            (b"end" | b"finish" | b"return" | b"complete" | b"completed" | b"completion", _) => Some(Column::End),
            // Alone, these may be flags.
            (b"started" | b"called", true) => Some(Column::Start),
            (b"ended" | b"finished" | b"returned", true) => Some(Column::End),
            _ => None,
        }
    }

    /// Like [`Column::with_unit`], without the unit.
    pub(crate) fn from_name(name: &str) -> Option<Column> {
        Column::with_unit(name).map(|(column, _)| column)
    }

    pub(crate) fn is_time(self) -> bool {
        matches!(self, Column::Time | Column::Start | Column::End | Column::Duration)
    }

    /// The standard name.
    pub(crate) fn name(self) -> &'static str {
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
    pub(crate) fn with_unit(name: &str) -> Option<(Column, Option<u64>)> {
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

        // Only times have units, so `value_s` is no value.
        timed.filter(|(column, _)| column.is_time()).or_else(|| Some((Column::named(&name)?, None)))
    }
}

/// True for an object with the start and the end of an operation.
pub(crate) fn holds_times(name: &str) -> bool {
    ["times", "timing", "timings", "timestamps"].iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// True for an object that describes a request.
pub(crate) fn holds_request(name: &str) -> bool {
    ["request", "req"].iter().any(|known| name.eq_ignore_ascii_case(known))
}

/// The operations of a transaction, in a record that names no function: `{"session":0,"ops":[…],"start":10,"end":20}`.
pub(crate) fn holds_operations(name: &str) -> bool {
    name.eq_ignore_ascii_case("ops") || name.eq_ignore_ascii_case("operations")
}
