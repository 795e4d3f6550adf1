//! The hash of everything that happened in a run. Replays and `--verify-determinism` compare it.

use shakedown_checkers::History;
use shakedown_checkers::history::write_json_lines;
use xxhash_rust::xxh3::Xxh3;

use crate::simulation::host::host_context::{FieldValue, TraceEvent};

#[derive(Default)]
pub(crate) struct Digest {
    hasher: Xxh3,
    /// Bytes that are not hashed yet. The hasher is slow for pieces of a few bytes.
    pending: Vec<u8>,
}

/// The number of bytes that are hashed at once.
const BATCH: usize = 8 << 10;

impl Digest {
    pub(crate) fn add(&mut self, event: &TraceEvent) {
        let bytes = &mut self.pending;
        bytes.extend_from_slice(&event.time.to_le_bytes());
        bytes.extend_from_slice(&(event.host as u64).to_le_bytes());
        bytes.extend_from_slice(event.event.as_bytes());

        for (name, value) in &event.fields {
            bytes.extend_from_slice(name.as_bytes());
            match value {
                FieldValue::Number(number) => bytes.extend_from_slice(&number.to_le_bytes()),
                FieldValue::Negative(number) => bytes.extend_from_slice(&number.to_le_bytes()),
                FieldValue::Truth(truth) => bytes.push(u8::from(*truth)),
                FieldValue::Text(text) => bytes.extend_from_slice(text.as_bytes()),
            }
        }

        if bytes.len() >= BATCH {
            self.hasher.update(bytes);
            bytes.clear();
        }
    }

    /// Adds the history, and the digest of the times at which messages were delivered.
    pub(crate) fn finish(mut self, history: &History, deliveries: u64) -> u64 {
        self.hasher.update(&self.pending);
        write_json_lines(history, &mut self.hasher).expect("hashing cannot fail");
        self.hasher.update(&deliveries.to_le_bytes());
        self.hasher.digest()
    }
}
