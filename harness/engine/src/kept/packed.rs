//! Stores a plan of thousands of operations in one line: its JSON, compressed with gzip, in Base64.

use std::io::Read;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use serde::{Deserialize, Deserializer, Serializer, de, ser};

use crate::plan::Plan;

const MOST_BYTES: u64 = 64 << 20;

pub fn serialize<S: Serializer>(plan: &Plan, serializer: S) -> Result<S::Ok, S::Error> {
    let text = serde_json::to_string(plan).map_err(ser::Error::custom)?;

    let mut packed = Vec::new();
    GzEncoder::new(text.as_bytes(), Compression::best()).read_to_end(&mut packed).map_err(ser::Error::custom)?;
    serializer.serialize_str(&STANDARD.encode(packed))
}

pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Plan, D::Error> {
    unpack(&String::deserialize(deserializer)?)
        .ok_or_else(|| de::Error::custom("a packed plan is damaged, or above 64 MiB"))
}

fn unpack(line: &str) -> Option<Plan> {
    let packed = STANDARD.decode(line).ok()?;
    let text = std::io::read_to_string(GzDecoder::new(&*packed).take(MOST_BYTES)).ok()?;
    serde_json::from_str(&text).ok()
}
