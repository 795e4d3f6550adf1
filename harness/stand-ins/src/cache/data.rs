//! The values of a cache, and when they expire.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use redis_protocol::resp2::types::OwnedFrame as Frame;
use shakedown_results::record::trace::START_SECONDS;
use shakedown_system::Clock;

pub(crate) type Key = Vec<u8>;

/// The number of a database, and a key in that database.
pub(crate) type QualifiedKey = (i64, Key);

#[derive(Clone)]
pub(crate) struct Value {
    pub bytes: Vec<u8>,
    /// The expiry time, since the Unix epoch.
    pub expires: Option<Duration>,
}

pub(crate) struct Data {
    clock: Clock,
    /// The database that the current command uses.
    pub selected: i64,
    values: BTreeMap<QualifiedKey, Value>,
    /// For each key, the number of its last change.
    changes: BTreeMap<QualifiedKey, u64>,
    count: u64,
    /// The keys that changed since the last call of [`Data::take_changes`].
    changed: BTreeSet<QualifiedKey>,
}

impl Data {
    pub(crate) fn new(clock: Clock) -> Data {
        Data {
            clock,
            selected: 0,
            values: BTreeMap::new(),
            changes: BTreeMap::new(),
            count: 0,
            changed: BTreeSet::new(),
        }
    }

    /// The time since the Unix epoch.
    pub(crate) fn now(&self) -> Duration {
        Duration::from_secs(START_SECONDS) + self.clock.now()
    }

    pub(crate) fn get(&self, key: &[u8]) -> Option<&Value> {
        self.unexpired(&(self.selected, key.to_vec()))
    }

    fn unexpired(&self, key: &QualifiedKey) -> Option<&Value> {
        let now = self.now();
        self.values.get(key).filter(|value| value.expires.is_none_or(|expires| now < expires))
    }

    /// Sets or removes a value.
    pub(crate) fn set(&mut self, key: &[u8], value: Option<Value>) {
        self.change((self.selected, key.to_vec()), value);
    }

    fn change(&mut self, key: QualifiedKey, value: Option<Value>) {
        match value {
            Some(value) => _ = self.values.insert(key.clone(), value),
            None => _ = self.values.remove(&key),
        }
        self.count += 1;
        self.changes.insert(key.clone(), self.count);
        self.changed.insert(key);
    }

    /// Removes a value and returns it. Removing a missing key is no change for `WATCH`.
    pub(crate) fn remove(&mut self, key: &[u8]) -> Option<Value> {
        let value = self.get(key)?.clone();
        self.set(key, None);
        Some(value)
    }

    /// The keys of one database, or of all.
    pub(crate) fn keys(&self, database: Option<i64>) -> Vec<QualifiedKey> {
        let keys = self.values.keys().filter(|(number, _)| database.is_none_or(|database| database == *number));
        keys.filter(|key| self.unexpired(key).is_some()).cloned().collect()
    }

    /// Empties one database, or all.
    pub(crate) fn flush(&mut self, database: Option<i64>) {
        self.keys(database).into_iter().for_each(|key| self.change(key, None));
    }

    /// The number of the last change of a key, or `u64::MAX` if its value has expired: expiry counts as a change.
    pub(crate) fn last_change(&self, key: &QualifiedKey) -> u64 {
        let change = self.changes.get(key).copied().unwrap_or(0);
        if self.values.contains_key(key) && self.unexpired(key).is_none() { u64::MAX } else { change }
    }

    /// The changes since the last call, as records for [`Data::restore`].
    pub(crate) fn take_changes(&mut self) -> Vec<Frame> {
        let record = |key: QualifiedKey| {
            let mut record = vec![Frame::Integer(key.0), Frame::BulkString(key.1.clone())];
            if let Some(value) = self.values.get(&key) {
                record.push(Frame::BulkString(value.bytes.clone()));
                record.extend(value.expires.map(|expires| Frame::Integer(expires.as_millis() as i64)));
            }
            Frame::Array(record)
        };
        std::mem::take(&mut self.changed).into_iter().map(record).collect()
    }

    pub(crate) fn restore(&mut self, record: Frame) {
        let Frame::Array(record) = record else { return };
        let mut parts = record.into_iter();
        let (Some(Frame::Integer(database)), Some(Frame::BulkString(key))) = (parts.next(), parts.next()) else {
            return;
        };
        let key = (database, key);
        match (parts.next(), parts.next()) {
            (Some(Frame::BulkString(bytes)), expires) => {
                let expires = match expires {
                    Some(Frame::Integer(time)) => Some(Duration::from_millis(time as u64)),
                    _ => None,
                };
                self.values.insert(key, Value { bytes, expires });
            }
            _ => _ = self.values.remove(&key),
        }
    }
}
