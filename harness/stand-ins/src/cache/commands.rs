//! The commands of a cache that read and change its values.

use std::io;
use std::time::Duration;

use redis_protocol::resp2::types::OwnedFrame as Frame;

use super::data::{Data, Key, Value};

pub(crate) struct Request {
    /// The name of the command, in upper case.
    pub name: String,
    pub arguments: Vec<Key>,
}

impl Request {
    /// Reads a request: an array of strings.
    pub(crate) fn new(frame: Frame) -> io::Result<Request> {
        let Frame::Array(parts) = frame else { return Err(io::ErrorKind::InvalidData.into()) };
        let part = |part| match part {
            Frame::BulkString(bytes) | Frame::SimpleString(bytes) => Ok(bytes),
            _ => Err(io::Error::from(io::ErrorKind::InvalidData)),
        };
        let mut parts = parts.into_iter().map(part).collect::<io::Result<Vec<Key>>>()?;
        if parts.is_empty() {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok(Request { name: keyword(&parts.remove(0)), arguments: parts })
    }

    /// Checks the name and the number of arguments, as Redis does before it queues or executes a command.
    pub(crate) fn validate(&self) -> Result<(), String> {
        let allowed = match &*self.name {
            "DBSIZE" | "DISCARD" | "EXEC" | "MULTI" | "READONLY" | "UNWATCH" => 0..=0,
            "DECR" | "ECHO" | "GET" | "GETDEL" | "INCR" | "PERSIST" | "PTTL" | "SELECT" | "STRLEN" | "TTL" => 1..=1,
            "APPEND" | "DECRBY" | "GETSET" | "INCRBY" | "PUBLISH" | "SETNX" => 2..=2,
            "PSETEX" | "SETEX" => 3..=3,
            "FLUSHALL" | "FLUSHDB" | "PING" | "QUIT" | "UNSUBSCRIBE" => 0..=usize::MAX,
            "AUTH" | "CLIENT" | "DEL" | "EXISTS" | "MGET" | "SUBSCRIBE" | "UNLINK" | "WATCH" => 1..=usize::MAX,
            "EXPIRE" | "MSET" | "PEXPIRE" | "SET" => 2..=usize::MAX,
            _ => return Err(self.unknown()),
        };
        if allowed.contains(&self.arguments.len()) { Ok(()) } else { Err(self.wrong_arity()) }
    }

    fn wrong_arity(&self) -> String {
        format!("wrong number of arguments for '{}' command", self.name.to_lowercase())
    }

    fn unknown(&self) -> String {
        let what = format!("{} with {} arguments", self.name, self.arguments.len());
        if PROBES.contains(&&*self.name) { refusal(&what) } else { unsupported(&what) }
    }
}

pub(crate) fn ok() -> Frame {
    Frame::SimpleString(b"OK".to_vec())
}

pub(crate) fn refused(why: String) -> Frame {
    Frame::Error(format!("ERR {why}"))
}

fn refusal(what: &str) -> String {
    format!(
        "the simulated cache does not know {what}. For a real server, use `Redis::named(…)` with the feature `redis`"
    )
}

/// Reports a feature of Redis that the cache lacks, and returns the error message for the client.
fn unsupported(what: &str) -> String {
    let message = refusal(what);
    shakedown_simulator::stand_ins::unsupported(&message);
    message
}

fn keyword(word: &[u8]) -> String {
    String::from_utf8_lossy(word).to_uppercase()
}

fn number(text: &[u8]) -> Result<i64, String> {
    let number = std::str::from_utf8(text).ok().and_then(|text| text.parse().ok());
    // Redis accepts neither a plus sign nor leading zeros.
    let number = number.filter(|number: &i64| number.to_string().as_bytes() == text);
    number.ok_or_else(|| "value is not an integer or out of range".to_owned())
}

/// The expiry time since the Unix epoch, for the option `EX`, `PX`, `EXAT` or `PXAT` of a command.
fn expiry(data: &Data, command: &str, option: &str, time: &[u8]) -> Result<Duration, String> {
    let unit = if option.starts_with('E') { 1_000 } else { 1 };
    let start = if option.ends_with("AT") { 0 } else { data.now().as_millis() as i64 };
    let time = Some(number(time)?).filter(|time| *time > 0 || command.ends_with("EXPIRE"));
    match time.and_then(|time| time.checked_mul(unit)?.checked_add(start)) {
        Some(time) => Ok(Duration::from_millis(time.max(0) as u64)),
        None => Err(format!("invalid expire time in '{}' command", command.to_lowercase())),
    }
}

fn found(value: Option<&Value>) -> Frame {
    value.map_or(Frame::Null, |value| Frame::BulkString(value.bytes.clone()))
}

/// Commands that drivers try when they connect, and do without if the server is too old for them.
const PROBES: [&str; 3] = ["COMMAND", "HELLO", "INFO"];

/// Executes a command.
///
/// # Errors
/// The error message for the client.
pub(crate) fn execute(data: &mut Data, request: &Request) -> Result<Frame, String> {
    let name = &*request.name;
    let plain = |bytes: &Key| Some(Value { bytes: bytes.clone(), expires: None });
    Ok(match (name, &request.arguments[..]) {
        ("PING", []) => Frame::SimpleString(b"PONG".to_vec()),
        ("PING" | "ECHO", [text]) => Frame::BulkString(text.clone()),
        ("AUTH" | "READONLY" | "UNWATCH", _) => ok(),
        ("CLIENT", [subcommand, ..]) => match &*keyword(subcommand) {
            "MAINT_NOTIFICATIONS" | "NO-EVICT" | "NO-TOUCH" | "SETINFO" | "SETNAME" => ok(),
            other => return Err(unsupported(&format!("CLIENT {other}"))),
        },
        ("SELECT", [index]) => {
            data.selected =
                Some(number(index)?).filter(|index| (0..16).contains(index)).ok_or("DB index is out of range")?;
            ok()
        }
        ("GET", [key]) => found(data.get(key)),
        ("MGET", keys) => Frame::Array(keys.iter().map(|key| found(data.get(key))).collect()),
        ("GETDEL", [key]) => found(data.remove(key).as_ref()),
        ("SET", [key, value, options @ ..]) => set(data, name, key, value, options)?,
        ("GETSET", [key, value]) => set(data, name, key, value, &[b"GET".to_vec()])?,
        ("SETNX", [key, value]) => {
            let is_new = data.get(key).is_none();
            if is_new {
                data.set(key, plain(value));
            }
            Frame::Integer(is_new.into())
        }
        ("SETEX", [key, time, value]) => set(data, name, key, value, &[b"EX".to_vec(), time.clone()])?,
        ("PSETEX", [key, time, value]) => set(data, name, key, value, &[b"PX".to_vec(), time.clone()])?,
        ("MSET", pairs) if pairs.len() % 2 == 0 => {
            pairs.chunks(2).for_each(|pair| data.set(&pair[0], plain(&pair[1])));
            ok()
        }
        ("APPEND", [key, more]) => {
            let mut value = data.get(key).cloned().unwrap_or(Value { bytes: Vec::new(), expires: None });
            value.bytes.extend(more);
            let length = value.bytes.len() as i64;
            data.set(key, Some(value));
            Frame::Integer(length)
        }
        ("STRLEN", [key]) => Frame::Integer(data.get(key).map_or(0, |value| value.bytes.len() as i64)),
        ("INCR", [key]) => add(data, key, 1)?,
        ("DECR", [key]) => add(data, key, -1)?,
        ("INCRBY", [key, by]) => add(data, key, number(by)?)?,
        ("DECRBY", [key, by]) => add(data, key, number(by)?.checked_neg().ok_or("decrement would overflow")?)?,
        ("EXISTS", keys) => Frame::Integer(keys.iter().filter(|key| data.get(key).is_some()).count() as i64),
        ("DEL" | "UNLINK", keys) => Frame::Integer(keys.iter().filter_map(|key| data.remove(key)).count() as i64),
        ("EXPIRE", [key, time]) => expire(data, key, Some(expiry(data, name, "EX", time)?)),
        ("PEXPIRE", [key, time]) => expire(data, key, Some(expiry(data, name, "PX", time)?)),
        ("PERSIST", [key]) => expire(data, key, None),
        ("TTL", [key]) => {
            Frame::Integer(time_left(data, key).map_or_else(|none| none, |left| left.saturating_add(500) / 1_000))
        }
        ("PTTL", [key]) => Frame::Integer(time_left(data, key).unwrap_or_else(|none| none)),
        ("DBSIZE", []) => Frame::Integer(data.keys(Some(data.selected)).len() as i64),
        ("FLUSHALL" | "FLUSHDB", modes) => flush(data, name, modes)?,
        ("MSET" | "PING", _) => return Err(request.wrong_arity()),
        _ => return Err(request.unknown()),
    })
}

fn flush(data: &mut Data, command: &str, modes: &[Key]) -> Result<Frame, String> {
    if modes.len() > 1 || modes.iter().any(|mode| !matches!(&*keyword(mode), "SYNC" | "ASYNC")) {
        return Err("syntax error".to_owned());
    }
    data.flush((command == "FLUSHDB").then_some(data.selected));
    Ok(ok())
}

/// Serves `SET` with its options.
fn set(data: &mut Data, command: &str, key: &Key, value: &Key, options: &[Key]) -> Result<Frame, String> {
    let before = data.get(key).cloned();
    let mut expires = None;
    let mut returns_old = false;
    let mut is_refused = false;
    let mut condition = None;
    let mut lifetime = None;

    let mut options = options.iter();
    while let Some(option) = options.next().map(|option| keyword(option)) {
        // The options of a group exclude each other.
        let is_only = |group: &mut Option<String>| *group.get_or_insert_with(|| option.clone()) == option;
        match &*option {
            "NX" if is_only(&mut condition) => is_refused = before.is_some(),
            "XX" if is_only(&mut condition) => is_refused = before.is_none(),
            "GET" => returns_old = true,
            "KEEPTTL" if is_only(&mut lifetime) => expires = before.as_ref().and_then(|before| before.expires),
            "EX" | "PX" | "EXAT" | "PXAT" if is_only(&mut lifetime) => {
                expires = Some(expiry(data, command, &option, options.next().ok_or("syntax error")?)?);
            }
            "IFEQ" | "IFNE" | "IFDEQ" | "IFDNE" => return Err(unsupported(&format!("SET with {option}"))),
            _ => return Err("syntax error".to_owned()),
        }
    }

    if !is_refused {
        data.set(key, Some(Value { bytes: value.clone(), expires }));
    }
    Ok(match (returns_old, is_refused) {
        (true, _) => found(before.as_ref()),
        (false, true) => Frame::Null,
        (false, false) => ok(),
    })
}

fn add(data: &mut Data, key: &Key, by: i64) -> Result<Frame, String> {
    let before = data.get(key).cloned().unwrap_or(Value { bytes: b"0".to_vec(), expires: None });
    let sum = number(&before.bytes)?.checked_add(by).ok_or("increment or decrement would overflow")?;
    data.set(key, Some(Value { bytes: sum.to_string().into_bytes(), ..before }));
    Ok(Frame::Integer(sum))
}

/// Sets the time at which a value expires.
fn expire(data: &mut Data, key: &Key, expires: Option<Duration>) -> Frame {
    let Some(value) = data.get(key).cloned() else { return Frame::Integer(0) };
    if expires.is_none() && value.expires.is_none() {
        return Frame::Integer(0);
    }
    data.set(key, expires.is_none_or(|expires| data.now() < expires).then_some(Value { expires, ..value }));
    Frame::Integer(1)
}

/// The time to live in milliseconds. The error is -1 if the key never expires, and -2 if it does not exist.
fn time_left(data: &Data, key: &Key) -> Result<i64, i64> {
    let value = data.get(key).ok_or(-2)?;
    Ok(value.expires.ok_or(-1)?.saturating_sub(data.now()).as_millis() as i64)
}
