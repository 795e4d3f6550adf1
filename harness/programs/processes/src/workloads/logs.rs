//! The offsets of the workload `kafka`: those in replies, and the positions of a consumer.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value as Json;

use super::commits::LogOffsets;
use crate::error::ProtocolError;
use crate::protocol::bodies::field;

/// The pairs of an offset and a message, for each log that has any.
pub(crate) type Polled = BTreeMap<u32, Vec<[i64; 2]>>;

pub(crate) fn polled(reply: &Json) -> Result<Polled, ProtocolError> {
    let logs: BTreeMap<u32, Option<Vec<[i64; 2]>>> = field(reply, "msgs")?;
    let logs = logs.into_iter().map(|(key, entries)| (key, entries.unwrap_or_default()));
    Ok(logs.filter(|(_, entries)| !entries.is_empty()).collect())
}

pub(crate) fn committed(reply: &Json) -> Result<LogOffsets, ProtocolError> {
    let offsets: BTreeMap<u32, Option<i64>> = field(reply, "offsets")?;
    Ok(offsets.into_iter().filter_map(|(key, offset)| Some((key, offset?))).collect())
}

pub(crate) fn highest_offsets(polled: &Polled) -> LogOffsets {
    polled.iter().filter_map(|(key, entries)| Some((*key, entries.iter().max()?[0]))).collect()
}

/// The next offset of each log that a client polls.
#[derive(Clone, Default, Serialize)]
pub(crate) struct Offsets(LogOffsets);

impl Offsets {
    pub(crate) fn keys(&self) -> impl Iterator<Item = u32> {
        self.0.keys().copied()
    }

    pub(crate) fn seek(&mut self, positions: &LogOffsets) {
        self.0.clone_from(positions);
    }

    fn next(&self, key: u32) -> i64 {
        self.0.get(&key).copied().unwrap_or(0)
    }

    /// New logs begin at 0. Maelstrom asks for the committed offsets too, and does not use them either.
    pub(crate) fn assign(&mut self, keys: &[u32]) {
        self.0 = keys.iter().map(|key| (*key, self.next(*key))).collect();
    }

    pub(crate) fn advance(&mut self, polled: &Polled) {
        for (key, offset) in highest_offsets(polled) {
            self.0.insert(key, offset.saturating_add(1).max(self.next(key)));
        }
    }
}
