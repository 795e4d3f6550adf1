//! Reader for exports of Google Cloud Logging, which begin with the newest entry by default.
//!
//! ```text
//! [{"insertId":"b","jsonPayload":{"process":0,"type":"ok","f":"read","value":1},"timestamp":"2026-08-01T10:00:01Z"},
//!  {"insertId":"a","textPayload":"{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}","timestamp":"2026-08-01T10:00:00Z"}]
//! ```

use std::ops::Range;

use serde_json::{Map, Value};
use shakedown_history::ReadError;

use crate::origin::Whole;
use crate::records::moment;

/// Returns the entries in the order of time, one in each line.
pub(crate) fn entries(text: &[u8], whole: &Whole<'_>) -> Result<Vec<u8>, ReadError> {
    let mut entries: Vec<(Option<u64>, Range<usize>)> = Vec::new();
    let mut at = 0;
    loop {
        at += text[at..].iter().take_while(|byte| byte.is_ascii_whitespace() || b"[],".contains(byte)).count();
        let mut objects = serde_json::Deserializer::from_slice(&text[at..]).into_iter::<Map<String, Value>>();
        let Some(object) = objects.next() else { break };
        let object =
            object.map_err(|error| whole.malformed(text, at, format_args!("expected an entry of a log: {error}")))?;
        let end = at + objects.byte_offset();
        let time = object.get("timestamp").and_then(Value::as_str).and_then(moment::of_text);
        entries.push((time, at..end));
        at = end;
    }

    // If the newest entry is first, all are reversed. Sorting would leave equal times in the wrong order.
    let times = || entries.iter().filter_map(|(time, _)| *time);
    if times().next() > times().next_back() {
        entries.reverse();
    }

    let mut lines = Vec::with_capacity(text.len() + 16 * entries.len());
    for (_, range) in entries {
        // Wrapped in a field, so that the line is read as a log entry and not as another export.
        lines.extend_from_slice(b"{\"entry\":");
        lines.extend(text[range].iter().map(|byte| if *byte == b'\n' { b' ' } else { *byte }));
        lines.extend_from_slice(b"}\n");
    }
    Ok(lines)
}
