//! Labels the messages of a service's own protocol: JSON, lines of text or binary data, also after a length prefix.

use std::ops::Range;

use serde::de::IgnoredAny;
use shakedown_results::record::traffic::Label;

use super::connection::{Frame, Stream};
use super::cursor::Cursor;
use super::{json, label};

/// The widths of length prefixes, in bytes.
const PREFIXES: [usize; 3] = [4, 8, 2];
/// The number of printable bytes in a row that count as a word within binary data.
const SHORTEST_WORD: usize = 3;
/// The parts of binary data that are shown.
const SHOWN_WORDS: usize = 12;
const SHOWN_BYTES: usize = 32;

/// The label of a whole message.
pub fn label(bytes: &[u8]) -> Label {
    if let Some(label) = json::label(bytes) {
        return label;
    }
    let Some(text) = label::text(bytes).map(str::trim).filter(|text| !text.is_empty()) else { return binary(bytes) };
    let (first, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    if label::is_credential(first) {
        return label::new(first.split([':', '=']).next().unwrap_or_default(), label::HIDDEN);
    }
    let is_name =
        first.starts_with(char::is_alphabetic) && first.chars().all(|c| c.is_alphanumeric() || "_-".contains(c));
    if is_name { label::new(first, rest) } else { label::new("text", text) }
}

/// The content of a body, such as that of an HTTP request.
pub(crate) fn excerpt(bytes: &[u8]) -> String {
    json::excerpt(bytes).unwrap_or_else(|| label::without_credentials(&label::value(bytes)))
}

/// Like [`excerpt`], with all fields of JSON.
pub(crate) fn whole(bytes: &[u8]) -> String {
    json::whole(bytes).unwrap_or_else(|| excerpt(bytes))
}

/// The size, with the first words. Only the whole content has the first bytes.
fn binary(bytes: &[u8]) -> Label {
    let size = label::size(bytes.len());
    let words =
        bytes.split(|byte| !byte.is_ascii_graphic() && *byte != b' ').filter(|word| word.len() >= SHORTEST_WORD);
    let words: Vec<String> = words.take(SHOWN_WORDS).map(label::value).collect();
    if !words.is_empty() && !looks_random(bytes) {
        return label::new(&size.kind, &format!("{}: {}", size.detail, words.join(" ")));
    }

    let mut start = Vec::from_iter(bytes.iter().take(SHOWN_BYTES).map(|byte| format!("{byte:02x}")));
    start.extend((bytes.len() > SHOWN_BYTES).then(|| "…".to_owned()));
    Label { whole: start.join(" "), ..size }
}

/// Half of the bytes of compressed or encrypted data are beyond ASCII. Any words among them are there by chance.
fn looks_random(bytes: &[u8]) -> bool {
    3 * bytes.iter().filter(|byte| !byte.is_ascii()).count() > bytes.len()
}

/// The messages of a stream from an offset on. Without a known framing, the data of one step is one message.
pub(crate) fn frames(stream: &Stream, from: usize) -> Vec<Frame> {
    let bytes = stream.bytes.get(from..).unwrap_or_default();
    let prefixed =
        || PREFIXES.iter().find_map(|width| prefixed(bytes, *width, false).or(prefixed(bytes, *width, true)));
    let (prefix, ranges) = lines(bytes).or_else(|| json_values(bytes)).or_else(prefixed).unwrap_or_default();
    let frame = |range: Range<usize>| {
        Frame::new(from + range.start..from + range.end, label(&bytes[range.start + prefix..range.end]))
    };
    let mut frames: Vec<Frame> = ranges.into_iter().map(frame).collect();
    let mut start = frames.last().map_or(from, |frame| frame.range.end);
    while start < stream.bytes.len() {
        let end = stream.end_of_burst(start);
        frames.push(Frame::new(start..end, label(&stream.bytes[start..end])));
        start = end;
    }
    frames
}

/// The width of the prefix of each message, and the messages with their prefixes.
type Framing = (usize, Vec<Range<usize>>);

fn lines(bytes: &[u8]) -> Option<Framing> {
    // JSON may be spread over several lines.
    let text = label::text(bytes).filter(|text| text.contains('\n') && !text.starts_with("{\n"))?;
    let mut start = 0;
    let lines = text.split_inclusive('\n').map(|line| {
        start += line.len();
        start - line.len()..start
    });
    Some((0, lines.collect()))
}

fn json_values(bytes: &[u8]) -> Option<Framing> {
    let mut values = serde_json::Deserializer::from_slice(bytes).into_iter::<IgnoredAny>();
    let (mut ranges, mut start) = (Vec::new(), 0);
    while bytes.starts_with(b"{") && matches!(values.next(), Some(Ok(_))) {
        let rest = &bytes[values.byte_offset()..];
        let end = bytes.len() - rest.trim_ascii_start().len();
        ranges.push(start..end);
        start = end;
    }
    (!ranges.is_empty()).then_some((0, ranges))
}

/// Messages that begin with their length. They must fill the stream, or else at least two must be complete.
fn prefixed(bytes: &[u8], width: usize, is_little_endian: bool) -> Option<Framing> {
    let (mut cursor, mut ranges) = (Cursor::new(bytes), Vec::new());
    while !cursor.rest().is_empty() {
        let start = cursor.offset;
        let Some(mut prefix) = cursor.take(width).map(<[u8]>::to_vec) else { break };
        if is_little_endian {
            prefix.reverse();
        }
        let length = Cursor::new(&prefix).number(width).filter(|length| *length > 0)?;
        if cursor.take(length).is_none() {
            break;
        }
        ranges.push(start..cursor.offset);
    }
    (ranges.len() >= 2 || ranges.last()?.end == bytes.len()).then_some((width, ranges))
}
