//! Readers for dbcop and Cobra, which store transactions grouped by session.
//!
//! - dbcop 0.2: `{"params":…,"data":[[{"events":[{"Write":{"variable":7,"version":1}}],"committed":true}]]}`. An event
//!   may also be written as `["w",7,1]`, and the file may contain only the lists of `data`.
//! - Earlier versions of dbcop: the same in bincode, `history.bincode`, with little-endian numbers of 8 bytes and a
//!   length before each list. Registers start as 0.
//! - Cobra: a directory with a `.log` file for each client. `S` starts a transaction and `C` commits it; without `C`,
//!   its outcome is unknown. `W` and `R` are accesses with big-endian numbers of 8 bytes. A value is the number
//!   of its write with its hash, such as `"1:50"`, since the inserts of some benchmarks share one number.
//!
//! *Format definitions:* the writers of `dbcop` (Biswas & Enea 2019) and `CobraVerifier` (Tan et al. 2020).

use std::collections::HashSet;
use std::fmt;
use std::fs;
use std::io::{self, Read as _, Write as _};
use std::path::Path;

use serde::Deserialize;
use shakedown_history::{Place, ReadError};

use crate::origin::{Origin, Whole};

/// An access: a key and the value written or read, if any.
#[derive(Deserialize)]
#[serde(untagged)]
enum Access {
    Named(Named),
    Short(Kind, Key, Option<i64>),
    /// An access as dbcop 0.1 writes it.
    Flat {
        write: bool,
        variable: Key,
        #[serde(alias = "version", deserialize_with = "Option::deserialize")]
        value: Option<i64>,
    },
    #[serde(skip)]
    Hashed {
        kind: Kind,
        key: Key,
        write: i64,
        hash: i64,
    },
}

// `deserialize_with` refuses an access without this field. The missing value would otherwise be read as nil.
#[derive(Deserialize)]
enum Named {
    Read {
        variable: Key,
        #[serde(alias = "value", deserialize_with = "Option::deserialize")]
        version: Option<i64>,
    },
    Write {
        variable: Key,
        #[serde(alias = "value", deserialize_with = "Option::deserialize")]
        version: Option<i64>,
    },
}

#[derive(Clone, Debug, Deserialize, PartialEq, Eq, Hash)]
#[serde(untagged)]
enum Key {
    Number(i64),
    Name(String),
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Key::Number(number) => write!(f, "{number}"),
            Key::Name(name) => write!(f, "{}", serde_json::Value::from(&**name)),
        }
    }
}

#[derive(Clone, Copy, Deserialize, PartialEq)]
enum Kind {
    #[serde(rename = "r")]
    Read,
    #[serde(rename = "w")]
    Write,
}

#[derive(Deserialize)]
struct Transaction {
    events: Vec<Access>,
    /// `None` if the outcome is unknown.
    #[serde(alias = "success")]
    committed: Option<bool>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Sessions {
    WithHead { data: Vec<Vec<Transaction>> },
    Bare(Vec<Vec<Transaction>>),
}

impl Access {
    fn kind(&self) -> Kind {
        match self {
            Access::Named(Named::Read { .. }) | Access::Flat { write: false, .. } => Kind::Read,
            Access::Named(Named::Write { .. }) | Access::Flat { write: true, .. } => Kind::Write,
            Access::Short(kind, ..) | Access::Hashed { kind, .. } => *kind,
        }
    }

    fn key(&self) -> &Key {
        match self {
            Access::Named(Named::Read { variable, .. } | Named::Write { variable, .. })
            | Access::Flat { variable, .. } => variable,
            Access::Short(_, key, _) | Access::Hashed { key, .. } => key,
        }
    }

    fn value(&self) -> Option<i64> {
        match self {
            Access::Named(Named::Read { version, .. } | Named::Write { version, .. }) => *version,
            Access::Short(_, _, value) | Access::Flat { value, .. } => *value,
            Access::Hashed { write, .. } => Some(*write),
        }
    }

    fn has_zero(&self, kind: Kind) -> bool {
        self.kind() == kind && self.value() == Some(0)
    }
}

/// True if the bytes may be dbcop's bincode: five small numbers and the length of a text.
pub(crate) fn are_bincode(head: &[u8]) -> bool {
    head.len() >= 48 && head[..48].chunks(8).all(|number| number[4..] == [0; 4])
}

/// True if the bytes may be the log of a Cobra client.
pub(crate) fn are_cobra(head: &[u8]) -> bool {
    head.first() == Some(&b'S') && matches!(head.get(9), Some(b'R' | b'W' | b'C'))
}

/// Converts dbcop's JSON to events in JSON Lines, one completion per transaction.
pub(crate) fn json_events(text: &[u8], whole: &Whole<'_>) -> Result<Vec<u8>, ReadError> {
    // The parsed accesses and the generated events each need at most the size of the text.
    whole.fits(3 * text.len())?;
    let sessions = serde_json::from_slice(text).map_err(|error| {
        let place = Place { line: error.line().max(1), column: error.column().max(1) };
        whole.origin.malformed(place, format_args!("expected a history of dbcop: {error}"))
    })?;
    let (Sessions::WithHead { data: mut sessions } | Sessions::Bare(mut sessions)) = sessions;
    read_beginnings(&mut sessions);
    Ok(lines_of(&sessions))
}

/// Converts dbcop's bincode to events.
pub(crate) fn bincode_events(bytes: &[u8], whole: &Whole<'_>) -> Result<Vec<u8>, ReadError> {
    whole.fits(4 * bytes.len())?;
    let mut from = Bytes { all: bytes, at: 0 };
    let sessions = from.dbcop_sessions().filter(|_| from.at == bytes.len());
    let mut sessions = sessions.ok_or_else(|| from.broken(whole.origin, "a history of dbcop in bincode"))?;
    read_beginnings(&mut sessions);
    Ok(lines_of(&sessions))
}

/// Treats a read of 0 as a read of the initial value, if no transaction wrote 0 to the key.
fn read_beginnings(sessions: &mut [Vec<Transaction>]) {
    let accesses = sessions.iter().flatten().flat_map(|transaction| &transaction.events);
    let zeros: HashSet<Key> =
        accesses.filter(|access| access.has_zero(Kind::Write)).map(|access| access.key().clone()).collect();

    for access in sessions.iter_mut().flatten().flat_map(|transaction| &mut transaction.events) {
        if access.has_zero(Kind::Read) && !zeros.contains(access.key()) {
            *access = Access::Short(Kind::Read, access.key().clone(), None);
        }
    }
}

/// Converts the log of one Cobra client to events.
pub(crate) fn cobra_events(bytes: &[u8], whole: &Whole<'_>) -> Result<Vec<u8>, ReadError> {
    whole.fits(4 * bytes.len())?;
    Ok(lines_of(&[cobra_log(bytes, whole.origin)?]))
}

/// Converts the logs of all Cobra clients in a directory, if it contains any.
pub(crate) fn cobra_folder(folder: &Path, whole: &Whole<'_>) -> io::Result<Option<Result<Vec<u8>, ReadError>>> {
    let mut logs = Vec::new();
    let mut bytes = 0;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if !path.is_file() || path.extension().is_none_or(|extension| extension != "log") {
            continue;
        }

        let mut head = Vec::new();
        fs::File::open(&path)?.take(10).read_to_end(&mut head)?;
        if head.is_empty() {
            continue;
        }
        if !are_cobra(&head) {
            return Ok(None);
        }

        bytes += path.metadata()?.len() as usize;
        if let Err(over) = whole.fits(4 * bytes) {
            return Ok(Some(Err(over)));
        }
        logs.push((path.display().to_string(), fs::read(&path)?));
    }
    if logs.is_empty() {
        return Ok(None);
    }

    // The position of a log becomes the number of its client, and directories list files in any order.
    logs.sort_unstable();
    let sessions: Result<Vec<_>, _> = logs.iter().map(|(name, bytes)| cobra_log(bytes, Origin::new(name))).collect();
    Ok(Some(sessions.map(|sessions| lines_of(&sessions))))
}

fn cobra_log(bytes: &[u8], origin: Origin<'_>) -> Result<Vec<Transaction>, ReadError> {
    let mut from = Bytes { all: bytes, at: 0 };
    from.cobra_session().ok_or_else(|| from.broken(origin, "the log of a Cobra client"))
}

fn lines_of(sessions: &[Vec<Transaction>]) -> Vec<u8> {
    let mut lines = Vec::new();
    for (process, session) in sessions.iter().enumerate() {
        for transaction in session {
            let kind = match transaction.committed {
                Some(true) => "ok",
                Some(false) => "fail",
                None => "info",
            };
            let accesses: Vec<String> = transaction.events.iter().map(ToString::to_string).collect();
            let value = accesses.join(",");
            writeln!(lines, r#"{{"process":{process},"type":"{kind}","f":"txn","value":[{value}]}}"#)
                .expect("writing to a vector succeeds");
        }
    }
    lines
}

impl fmt::Display for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let key = self.key();
        let kind = if self.kind() == Kind::Read { "r" } else { "w" };
        match (self, self.value()) {
            (Access::Hashed { write, hash, .. }, _) => write!(f, r#"["{kind}",{key},"{write}:{hash}"]"#),
            (_, Some(value)) => write!(f, r#"["{kind}",{key},{value}]"#),
            (_, None) => write!(f, r#"["{kind}",{key},null]"#),
        }
    }
}

/// A cursor over bytes. Its methods return `None` for unexpected data.
struct Bytes<'a> {
    all: &'a [u8],
    at: usize,
}

/// Cobra's write numbers for initial values and missing ones.
const BEFORE_ALL: [i64; 2] = [0xbebe_ebee, 0xdead_beef];
/// Cobra's write numbers in reads that it issues itself, for garbage collection. Such reads are skipped.
const ITS_OWN: [i64; 2] = [0x2333_2333, 0x6666_6666];

impl Bytes<'_> {
    fn broken(&self, origin: Origin<'_>, what: &str) -> ReadError {
        origin.malformed(Place { line: 1, column: self.at + 1 }, format_args!("expected {what}"))
    }

    fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let taken = self.all.get(self.at..)?.first_chunk::<N>()?;
        self.at += N;
        Some(*taken)
    }

    fn little(&mut self) -> Option<i64> {
        self.take().map(i64::from_le_bytes)
    }

    fn big(&mut self) -> Option<i64> {
        self.take().map(i64::from_be_bytes)
    }

    fn truth(&mut self) -> Option<bool> {
        match self.take::<1>()? {
            [0] => Some(false),
            [1] => Some(true),
            _ => None,
        }
    }

    /// Reads the length of a list whose items take at least one byte each.
    fn length(&mut self) -> Option<usize> {
        let length = usize::try_from(self.little()?).ok()?;
        (length <= self.all.len() - self.at).then_some(length)
    }

    fn dbcop_sessions(&mut self) -> Option<Vec<Vec<Transaction>>> {
        self.at = 40;
        for _text in 0..3 {
            self.at += self.length()?;
        }
        let sessions = self.length()?;
        (0..sessions)
            .map(|_| {
                let transactions = self.length()?;
                (0..transactions).map(|_| self.dbcop_transaction()).collect()
            })
            .collect()
    }

    fn dbcop_transaction(&mut self) -> Option<Transaction> {
        let mut events = Vec::new();
        for _ in 0..self.length()? {
            let kind = if self.truth()? { Kind::Write } else { Kind::Read };
            let (key, value) = (self.little()?, self.little()?);
            if self.truth()? {
                events.push(Access::Short(kind, Key::Number(key), Some(value)));
            }
        }
        Some(Transaction { events, committed: Some(self.truth()?) })
    }

    /// An incomplete record is the last one of a client that was killed. The outcome of its transaction is unknown.
    fn cobra_session(&mut self) -> Option<Vec<Transaction>> {
        let mut session: Vec<Transaction> = Vec::new();
        while let Some(kind) = self.all.get(self.at).copied() {
            let numbers = match kind {
                b'S' | b'C' => 1,
                b'W' => 3,
                b'R' => 4,
                _ => return None,
            };
            if self.all.len() - self.at < 1 + 8 * numbers {
                break;
            }
            self.at += 1;
            match kind {
                b'S' => {
                    self.big()?;
                    session.push(Transaction { events: Vec::new(), committed: None });
                }
                b'C' => {
                    self.big()?;
                    session.last_mut()?.committed = Some(true);
                }
                b'W' => {
                    let (write, key, hash) = (self.big()?, Key::Number(self.big()?), self.big()?);
                    session.last_mut()?.events.push(Access::Hashed { kind: Kind::Write, key, write, hash });
                }
                _ => {
                    let (_, write, key, hash) = (self.big()?, self.big()?, Key::Number(self.big()?), self.big()?);
                    if BEFORE_ALL.contains(&write) {
                        session.last_mut()?.events.push(Access::Short(Kind::Read, key, None));
                    } else if !ITS_OWN.contains(&write) {
                        session.last_mut()?.events.push(Access::Hashed { kind: Kind::Read, key, write, hash });
                    }
                }
            }
        }
        Some(session)
    }
}

#[cfg(test)]
mod tests {
    use shakedown_history::write_json_lines;

    use crate::{read, read_file};

    fn written(history: &shakedown_history::History) -> Vec<String> {
        let mut lines = Vec::new();
        write_json_lines(history, &mut lines).unwrap();
        let value = |line: &str| line.split("\"type\":").nth(1).map(str::to_owned);
        String::from_utf8(lines).unwrap().lines().filter_map(value).collect()
    }

    const EXPECTED: [&str; 2] =
        [r#""ok","f":"txn","value":[["w",7,1],["r",8,null]]}"#, r#""fail","f":"txn","value":[["r",7,1]]}"#];

    #[test]
    fn all_three_dbcop_formats_are_read() {
        let json = |write: &str, one: &str, other: &str| {
            let params = r#"{"id":0,"n_node":2,"n_variable":2,"n_transaction":1,"n_event":2}"#;
            format!(
                r#"{{"params":{params},"info":"","start":"","end":"","data":[[{{"events":[{write},{one}],"committed":true}}],[{{"events":[{other}],"committed":false}}]]}}"#
            )
        };
        let named =
            |kind: &str, key: u8, value: &str| format!(r#"{{"{kind}":{{"variable":{key},"version":{value}}}}}"#);
        let named = json(&named("Write", 7, "1"), &named("Read", 8, "null"), &named("Read", 7, "1"));
        let short = json(r#"["w",7,1]"#, r#"["r",8,null]"#, r#"["r",7,1]"#);
        let number = |number: u64| number.to_le_bytes().to_vec();
        let access = |write: u8, key: u64, value: u64| [vec![write], number(key), number(value), vec![1]].concat();
        let bincode = [
            [0, 2, 2, 1, 2, 0, 0, 0, 2, 1, 2].map(number).concat(),
            access(1, 7, 1),
            access(0, 8, 0),
            vec![1],
            [1, 1].map(number).concat(),
            access(0, 7, 1),
            vec![0],
        ]
        .concat();
        for text in [named.as_bytes(), short.as_bytes(), &bincode] {
            assert_eq!(written(&read("h", text).unwrap()), EXPECTED);
        }
        let error = read("h", &bincode[..bincode.len() - 5]).unwrap_err().to_string();
        assert!(error.contains("expected a history of dbcop in bincode"), "{error}");
    }

    #[test]
    fn each_log_in_a_cobra_directory_is_a_session() {
        let of = |kind: u8, numbers: &[u64]| {
            let numbers = numbers.iter().flat_map(|number| number.to_be_bytes());
            [kind].into_iter().chain(numbers).collect::<Vec<u8>>()
        };
        let one = [of(b'S', &[1]), of(b'W', &[1, 7, 50]), of(b'R', &[0xbebe_ebee, 0xbebe_ebee, 8, 0]), of(b'C', &[1])];
        let other = [of(b'S', &[2]), of(b'R', &[1, 1, 7, 50])];
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("T0.log"), one.concat()).unwrap();
        std::fs::write(folder.path().join("T1.log"), other.concat()).unwrap();
        std::fs::write(folder.path().join("T2.log"), "").unwrap();

        let expected = EXPECTED.map(|line| line.replace("fail", "info").replace("7,1]", r#"7,"1:50"]"#));
        assert_eq!(written(&read_file(folder.path()).unwrap()), expected);
        assert_eq!(written(&read("h", &*one.concat()).unwrap()), expected[..1]);
    }
}
