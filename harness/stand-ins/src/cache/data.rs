//! The values of a cache, and when they expire.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use redis_protocol::resp2::types::OwnedFrame as Frame;
use shakedown_results::trace::START_SECONDS;
use shakedown_system::Clock;

pub type Key = Vec<u8>;

#[derive(Clone)]
pub struct Value {
    pub bytes: Vec<u8>,
    /// The expiry time, since the Unix epoch.
    pub expires: Option<Duration>,
}

pub struct Data {
    clock: Clock,
    values: BTreeMap<Key, Value>,
    /// For each key, the number of its last change.
    changes: BTreeMap<Key, u64>,
    count: u64,
    /// The keys that changed since the last call of [`Data::take_changes`].
    changed: BTreeSet<Key>,
}

impl Data {
    pub fn new(clock: Clock) -> Data {
        Data { clock, values: BTreeMap::new(), changes: BTreeMap::new(), count: 0, changed: BTreeSet::new() }
    }

    /// The time since the Unix epoch.
    pub fn now(&self) -> Duration {
        Duration::from_secs(START_SECONDS) + self.clock.now()
    }

    pub fn get(&self, key: &[u8]) -> Option<&Value> {
        let now = self.now();
        self.values.get(key).filter(|value| value.expires.is_none_or(|expires| now < expires))
    }

    /// Sets or removes a value.
    pub fn set(&mut self, key: &[u8], value: Option<Value>) {
        match value {
            Some(value) => _ = self.values.insert(key.to_vec(), value),
            None => _ = self.values.remove(key),
        }
        self.count += 1;
        self.changes.insert(key.to_vec(), self.count);
        self.changed.insert(key.to_vec());
    }

    pub fn keys(&self) -> Vec<Key> {
        self.values.keys().filter(|key| self.get(key).is_some()).cloned().collect()
    }

    /// The number of the last change of a key, or `u64::MAX` if its value has expired: expiry counts as a change.
    pub fn last_change(&self, key: &[u8]) -> u64 {
        let change = self.changes.get(key).copied().unwrap_or(0);
        if self.values.contains_key(key) && self.get(key).is_none() { u64::MAX } else { change }
    }

    /// The changes since the last call, as records for [`Data::restore`].
    pub fn take_changes(&mut self) -> Vec<Frame> {
        let record = |key: Key| {
            let mut record = vec![Frame::BulkString(key.clone())];
            if let Some(value) = self.values.get(&key) {
                record.push(Frame::BulkString(value.bytes.clone()));
                record.extend(value.expires.map(|expires| Frame::Integer(expires.as_millis() as i64)));
            }
            Frame::Array(record)
        };
        std::mem::take(&mut self.changed).into_iter().map(record).collect()
    }

    pub fn restore(&mut self, record: Frame) {
        let Frame::Array(record) = record else { return };
        let mut parts = record.into_iter();
        let Some(Frame::BulkString(key)) = parts.next() else { return };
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
