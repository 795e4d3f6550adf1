//! Readers for the text formats of isolation and causal consistency testers, which list single reads and writes.
//!
//! ```text
//!   Plume, AWDIT, PolySI    w(KEY,VALUE,SESSION,TRANSACTION)     one access per line; consecutive lines with the same
//!                           r(KEY,VALUE,SESSION,TRANSACTION)     session and transaction belong together; transaction -1
//!                                                                was aborted
//!
//!   AWDIT, `test`           w KEY VALUE                          one access per line; a line of `-` starts the next
//!                           -----                                transaction, a line of `=` the next session
//!                           r KEY VALUE
//!
//!   dbcop                   [x:=1 y==?] [x==1]!                  transactions in brackets, followed by `!` if aborted;
//!                           ---                                  a line of `-` starts the next session
//! ```
//!
//! These formats have no timestamps, and do not order different sessions. Each transaction becomes a single completion
//! (see [`assembly`](crate::assembly)) with its number as the index. An aborted access becomes a failed
//! transaction of its own.
//!
//! In the first and third format, every key starts as 0. A read of 0 is therefore stored as nil, unless a transaction
//! that was not aborted writes 0 to that key. In the second format, every value read must have been written.
//!
//! *Format definitions:* `TextHistoryLoader` of Plume's authors (dracoooooo/C4), `formats.rs` of lassemoldrup/AWDIT.
//! They identify a transaction by its number alone, wherever its lines are; this reader requires its lines to be
//! consecutive.

mod bracketed;
mod numbered;
mod ruled;

use shakedown_history::internal::{OpenList, pack, pack_int, pack_text};
use shakedown_history::{EventType, Value};

use super::batch::Batch;
use super::batched::{BatchedEvent, ParsedProcess};
use crate::problem::Problem;

pub(crate) use bracketed::Bracketed;
pub(crate) use numbered::Numbered;
pub(crate) use ruled::Ruled;

/// One read or write.
struct Access<'a> {
    word: &'static str,
    key: &'a str,
    value: &'a str,
}

/// A transaction whose accesses are being read.
struct OpenTransaction {
    /// The byte offset of its first line.
    at: usize,
    session: u32,
    number: Option<u64>,
    begin: usize,
    list: OpenList,
    accesses: usize,
}

impl OpenTransaction {
    fn begin(at: usize, session: u32, number: Option<u64>, batch: &mut Batch) -> OpenTransaction {
        let out = &mut batch.lists.bytes;
        OpenTransaction { at, session, number, begin: out.len(), list: OpenList::begin(out), accesses: 0 }
    }

    /// Adds an access. A read of the value `initial` is stored as nil.
    fn add(&mut self, access: &Access<'_>, initial: Option<&str>, batch: &mut Batch) {
        let out = &mut batch.lists.bytes;
        let list = OpenList::begin(out);
        pack_text(access.word, out);
        pack_digits(access.key, out);
        match access.value {
            value if access.word == READ && Some(value) == initial => pack(&Value::Nil, out),
            value => pack_digits(value, out),
        }
        list.end(3, out);
        self.accesses += 1;
    }

    /// Completes the transaction.
    fn end(self, event_type: EventType, batch: &mut Batch) {
        self.list.end(self.accesses, &mut batch.lists.bytes);
        let value = batch.lists.packed_since(self.begin);
        batch.events.push(BatchedEvent {
            at: self.at as u32,
            event_type,
            process: ParsedProcess::Client(self.session),
            function: batch.names.id_of("txn"),
            index: self.number,
            time: None,
            in_seconds: false,
            key: None,
            value,
            error: None,
            is_final: false,
            node: None,
        });
    }
}

const READ: &str = "r";
const WRITE: &str = "w";

/// Packs an integer. Numbers beyond 64 bits are stored as text.
fn pack_digits(digits: &str, out: &mut Vec<u8>) {
    match digits.parse() {
        Ok(number) => pack_int(number, out),
        Err(_) => pack_text(digits, out),
    }
}

/// A cursor over one line.
struct Line<'a> {
    text: &'a str,
    at: usize,
}

impl<'a> Line<'a> {
    fn skip_blanks(&mut self) {
        self.at = self.text.len() - self.text[self.at..].trim_ascii_start().len();
    }

    /// Reads `r` or `w`.
    fn word(&mut self, expected: &str) -> Result<&'static str, Problem> {
        self.skip_blanks();
        let word = match self.text.as_bytes().get(self.at) {
            Some(b'r') => READ,
            Some(b'w') => WRITE,
            _ => return Err(self.problem(expected)),
        };
        self.at += 1;
        Ok(word)
    }

    fn expect(&mut self, byte: u8, expected: &str) -> Result<(), Problem> {
        self.skip_blanks();
        if self.text.as_bytes().get(self.at) != Some(&byte) {
            return Err(self.problem(expected));
        }
        self.at += 1;
        Ok(())
    }

    /// Reads a non-negative integer as text, or -1 if `or_aborted` is set.
    fn number(&mut self, or_aborted: bool, expected: &str) -> Result<&'a str, Problem> {
        self.skip_blanks();
        let rest = &self.text[self.at..];
        let sign = usize::from(or_aborted && rest.starts_with('-'));
        let digits = rest[sign..].bytes().take_while(u8::is_ascii_digit).count();
        let number = &rest[..sign + digits];
        if digits == 0 || (sign == 1 && number != ABORTED) {
            return Err(self.problem(expected));
        }
        self.at += number.len();
        Ok(number)
    }

    fn end(&mut self, expected: &str) -> Result<(), Problem> {
        self.skip_blanks();
        if self.at < self.text.len() { Err(self.problem(expected)) } else { Ok(()) }
    }

    fn problem(&self, expected: &str) -> Problem {
        let found: String = self.text[self.at..].chars().take(20).collect();
        let found = if found.is_empty() { "the end of the line".to_owned() } else { format!("`{found}`") };
        Problem::new(self.at, format_args!("found {found}: expected {expected}"))
    }
}

/// The transaction number that marks an aborted access.
const ABORTED: &str = "-1";

#[cfg(test)]
mod tests;
