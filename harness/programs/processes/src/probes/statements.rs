//! Names the messages and the changes of files that a node makes for a request, and guesses which of them write.
//!
//! The guesses only choose the places of experiments. A hold or a stop at any other place would be just as fair.

use std::sync::LazyLock;

use regex::Regex;
use shakedown_engine::failure::capture::{self, Protocol};
use shakedown_results::record::traffic::Label;

use super::suite::{is_variable, path_pattern};
use super::wire::{Connection, Stream, Tape, Transfer};
use crate::secrets::Secrets;

/// A protocol that we can't read has its SQL within this many bytes, as that of MySQL does.
const SQL_PREFIX: usize = 256;
/// The endings of files that hold no data.
const SCRATCH_FILES: [&str; 3] = [".log", ".pyc", "-shm"];

static SQL_WRITE: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?i)\b(insert|replace|merge|delete)\s+(?:\w+\s+){0,2}?(?:into|from)\s+([^\s(;]+)|\b(update)\s+(\S+)\s+(?:\S+\s+){0,2}?set\b",
    )
});
static SQL_VERB: LazyLock<Regex> = LazyLock::new(|| pattern(r"(?i)\b(select|begin|start|commit|end|rollback|call)\b"));
static REDIS_READ: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        "^(H?M?GET|HGETALL|H?EXISTS|P?TTL|TYPE|H?KEYS|HVALS|PING|INFO|(UN)?WATCH|.?SCAN|.*(LEN|CARD|RANGE.*|MEMBERS?|SCORE|RANK))$",
    )
});

pub(crate) fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Read,
    Begin,
    Commit,
    /// A statement, a command or a request that may write.
    Write,
    /// Changes the content of a file.
    WriteFile,
    /// Renames or removes a file.
    MoveFile,
    SyncFile,
    /// Locks a file for writing.
    LockFile,
}

#[derive(Clone, Debug)]
pub(crate) struct Statement {
    pub node: usize,
    /// See [`Transfer::order`]. Statements that are sent together share it.
    pub order: u64,
    /// Such as `UPDATE accounts`. It has no values.
    pub name: String,
    pub effect: Effect,
    /// The method and the target of an HTTP request.
    pub request: Option<(String, String)>,
    /// True if the database has answered with zero rows, or in a way that we can't read.
    pub may_be_idle: bool,
}

impl Statement {
    fn new(name: String, effect: Effect) -> Statement {
        Statement { node: 0, order: 0, name, effect, request: None, may_be_idle: false }
    }

    /// `None` for a call that changes no data.
    pub(crate) fn for_file(node: usize, order: u64, call: &str, file: Option<&str>) -> Option<Statement> {
        let (verb, effect) = match call {
            "write" | "writev" | "pwrite64" | "pwritev" | "sendfile" => ("write", Effect::WriteFile),
            "truncate" | "ftruncate" => ("truncate", Effect::WriteFile),
            "rename" | "renameat" | "renameat2" => ("rename", Effect::MoveFile),
            // Outside the data directory, these are mostly temporary files.
            "unlink" | "unlinkat" if file.is_some() => ("remove", Effect::MoveFile),
            "fsync" | "fdatasync" => ("sync", Effect::SyncFile),
            "flock" | "fcntl" => ("lock", Effect::LockFile),
            _ => return None,
        };

        let file = file.and_then(|path| path.rsplit('/').next()).unwrap_or("*");
        let is_scratch =
            SCRATCH_FILES.iter().any(|ending| file.contains(ending)) && !file.starts_with(char::is_numeric);
        // The last connection to SQLite removes the log, even if it has only read.
        if is_scratch && effect != Effect::LockFile || verb == "remove" && file.ends_with("-wal") {
            return None;
        }

        let file = Vec::from_iter(file.split('.').map(|part| if is_made_up(part) { "*" } else { part })).join(".");
        Some(Statement { node, order, ..Statement::new(format!("{verb} {file}"), effect) })
    }

    pub(crate) fn writes(&self) -> bool {
        matches!(self.effect, Effect::Write | Effect::WriteFile | Effect::MoveFile)
    }

    /// Its table, its path or its file.
    pub(crate) fn object(&self) -> Option<&str> {
        Some(self.name.split_once(' ')?.1)
    }
}

/// True for a part of a file's name that a counter or chance has made, but not for `sqlite3`.
fn is_made_up(part: &str) -> bool {
    is_variable(part) && part.matches(|letter: char| letter.is_ascii_digit()).count() != 1 || part.starts_with("tmp")
}

/// The statements of all nodes after this order, in their order.
pub(crate) fn since(tape: &Tape, order: u64) -> Vec<Statement> {
    let is_recent = |connection: &&Connection| connection.sent.transfers.last().is_some_and(|last| last.order > order);
    let connections = tape.connections.iter().filter(|connection| !connection.is_of_test).filter(is_recent);

    let mut all = Vec::from_iter(connections.flat_map(|connection| on(connection, &tape.secrets)));
    all.extend(tape.file_changes.iter().filter(|change| change.order > order).cloned());
    all.retain(|statement| statement.order > order);
    all.sort_by_key(|statement| statement.order);
    all
}

pub(crate) fn on(connection: &Connection, secrets: &Secrets) -> Vec<Statement> {
    decode(connection.caller.host, &connection.sent, &connection.received, secrets)
}

/// The statements that a connection will have once it has sent these bytes.
pub(crate) fn with_next_send(connection: &Connection, bytes: &[u8], secrets: &Secrets) -> Vec<Statement> {
    let mut sent =
        Stream { bytes: [&connection.sent.bytes, bytes].concat(), transfers: connection.sent.transfers.clone() };
    sent.transfers.push(Transfer { end: sent.bytes.len(), order: u64::MAX, at_ms: 0 });
    decode(connection.caller.host, &sent, &connection.received, secrets)
}

fn decode(node: usize, sent: &Stream, received: &Stream, secrets: &Secrets) -> Vec<Statement> {
    let Some((protocol, requests)) = capture::requests(&sent.bytes, &received.bytes) else {
        return turns(node, sent, received);
    };

    let mut statements = Vec::new();
    for request in requests {
        let order = sent.transfer_of(request.end.saturating_sub(1)).map_or(0, |transfer| transfer.order);
        let statement = classify(protocol, &request.label);
        let may_be_idle = request.answer.is_some_and(|answer| answer.kind.ends_with(" 0"));
        let name = secrets.mask(&statement.name).into_owned();
        statements.push(Statement { node, order, name, may_be_idle, ..statement });
    }
    statements
}

fn classify(protocol: Protocol, label: &Label) -> Statement {
    let verb = label.kind.clone();
    match protocol {
        Protocol::Postgres => {
            in_sql(&format!("{verb} {}", label.content())).unwrap_or_else(|| Statement::new(verb, Effect::Read))
        }
        Protocol::Redis => {
            let effect = match verb.as_str() {
                "MULTI" => Effect::Begin,
                "EXEC" => Effect::Commit,
                _ if REDIS_READ.is_match(&verb) => Effect::Read,
                _ => Effect::Write,
            };
            Statement::new(verb, effect)
        }
        Protocol::Http => {
            let target = label.content().split(' ').next().unwrap_or_default().to_owned();
            let effect = if is_reading(&verb) { Effect::Read } else { Effect::Write };
            let name = format!("{verb} {}", path_pattern(&target, |_| false));
            Statement { request: Some((verb, target)), ..Statement::new(name, effect) }
        }
        Protocol::Http2 => Statement::new("message".to_owned(), Effect::Write),
    }
}

pub(crate) fn is_reading(method: &str) -> bool {
    matches!(method, "GET" | "HEAD" | "OPTIONS" | "PROPFIND" | "REPORT" | "SEARCH" | "QUERY")
}

fn in_sql(text: &str) -> Option<Statement> {
    if let Some(found) = SQL_WRITE.captures(text) {
        let (_, [verb, table]) = found.extract();
        let name = format!("{} {}", verb.to_uppercase(), table.replace(['"', '`'], ""));
        return Some(Statement::new(name, Effect::Write));
    }

    let verb = SQL_VERB.find(text)?.as_str().to_uppercase();
    let effect = match verb.as_str() {
        "BEGIN" | "START" => Effect::Begin,
        "COMMIT" | "END" | "ROLLBACK" => Effect::Commit,
        "CALL" => Effect::Write,
        _ => Effect::Read,
    };
    Some(Statement::new(verb, effect))
}

/// In an unknown protocol, each send after an answer begins a statement.
fn turns(node: usize, sent: &Stream, received: &Stream) -> Vec<Statement> {
    let mut statements = Vec::new();
    let mut start = 0;
    let mut earlier_answers = None;

    for transfer in &sent.transfers {
        let answers = received.transfers.partition_point(|answer| answer.order < transfer.order);
        if earlier_answers.replace(answers) != Some(answers) {
            let text = String::from_utf8_lossy(&sent.bytes[start..transfer.end.min(start + SQL_PREFIX)]);
            let statement = in_sql(&text).unwrap_or_else(|| Statement::new("message".to_owned(), Effect::Write));
            statements.push(Statement { node, order: transfer.order, may_be_idle: true, ..statement });
        }
        start = transfer.end;
    }
    statements
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_the_verb_and_the_table_but_no_value() {
        for (sql, name, effect) in [
            ("INSERT INTO \"orders\"(id) VALUES (7)", "INSERT orders", Effect::Write),
            ("with gone as (delete from jobs returning *) select 1", "DELETE jobs", Effect::Write),
            ("UPDATE `accounts` a SET balance = 5", "UPDATE accounts", Effect::Write),
            ("SELECT * FROM jobs FOR UPDATE SKIP LOCKED", "SELECT", Effect::Read),
            ("\u{7}\0\0\0\u{3}COMMIT", "COMMIT", Effect::Commit),
        ] {
            let statement = in_sql(sql).unwrap();
            assert_eq!((statement.name.as_str(), statement.effect), (name, effect), "{sql}");
        }
    }

    #[test]
    fn logs_and_opens_are_no_statements() {
        let name = |call, file| Statement::for_file(0, 0, call, Some(file)).map(|change| change.name);

        assert_eq!(name("renameat", "data/next.json").as_deref(), Some("rename next.json"));
        assert_eq!(name("write", "data/000012.log").as_deref(), Some("write *.log"));
        assert_eq!(name("write", "a.sqlite3.tmp5448").as_deref(), Some("write a.sqlite3.*"));
        assert_eq!(name("write", "access.log"), None);
        assert_eq!(name("openat", "next.json"), None);
    }
}
