//! Stores a plan of thousands of operations in one line: its JSON, compressed with gzip, in Base64. A small plan stays
//! readable.

use std::io::Read;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};
use serde_json::Value as Json;
use shakedown_simulator::plan::Plan;

const MAX_BYTES: u64 = 64 << 20;
/// A plan with more operations and faults is packed.
const MAX_READABLE: usize = 60;

pub(crate) fn serialize<S: Serializer>(plan: &Plan, serializer: S) -> Result<S::Ok, S::Error> {
    if plan.operations() + plan.faults.len() <= MAX_READABLE {
        return plan.serialize(serializer);
    }

    let text = serde_json::to_string(plan).map_err(ser::Error::custom)?;

    let mut packed = Vec::new();
    GzEncoder::new(text.as_bytes(), Compression::best()).read_to_end(&mut packed).map_err(ser::Error::custom)?;
    serializer.serialize_str(&STANDARD.encode(packed))
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Plan, D::Error> {
    let json = match Json::deserialize(deserializer)? {
        Json::String(line) => unpack(&line).ok_or_else(|| de::Error::custom("a packed plan is damaged"))?,
        plan => plan,
    };
    Plan::from_json(json).map_err(de::Error::custom)
}

fn unpack(line: &str) -> Option<Json> {
    let packed = STANDARD.decode(line).ok()?;
    let text = std::io::read_to_string(GzDecoder::new(&*packed).take(MAX_BYTES)).ok()?;
    serde_json::from_str(&text).ok()
}
