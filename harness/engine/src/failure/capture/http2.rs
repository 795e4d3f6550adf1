//! Labels HTTP/2 without TLS (RFC 9113), and gRPC on top of it: a call with its method, a response with its status.

use std::collections::BTreeMap;
use std::ops::Range;

use shakedown_results::record::traffic::Label;

use super::connection::{Frame, Stream};
use super::cursor::Cursor;
use super::hpack::{Decoder, Header};
use super::{label, plain};

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

// The types of frames.
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const GOAWAY: u8 = 7;
const CONTINUATION: u8 = 9;

// The flags of frames.
const END_STREAM: u8 = 0x01;
const END_HEADERS: u8 = 0x04;
const PADDED: u8 = 0x08;
const PRIORITY: u8 = 0x20;

/// The names of the status codes of gRPC, by their number.
const STATUSES: &str = "OK CANCELLED UNKNOWN INVALID_ARGUMENT DEADLINE_EXCEEDED NOT_FOUND ALREADY_EXISTS \
    PERMISSION_DENIED RESOURCE_EXHAUSTED FAILED_PRECONDITION ABORTED OUT_OF_RANGE UNIMPLEMENTED INTERNAL UNAVAILABLE \
    DATA_LOSS UNAUTHENTICATED";
/// The bytes before a message of gRPC: a flag for compression, and the length.
const GRPC_PREFIX: usize = 5;
/// The number of fields that are shown of a message of gRPC.
const FIELDS: usize = 8;

pub(crate) fn frames(client: &Stream, server: &Stream) -> Option<[Vec<Frame>; 2]> {
    client.bytes.starts_with(PREFACE).then(|| {
        let mut requests = vec![overhead(0..PREFACE.len(), "HTTP/2")];
        requests.extend(direction(client, PREFACE.len()));
        [requests, direction(server, 0)]
    })
}

fn overhead(range: Range<usize>, kind: &str) -> Frame {
    Frame { range, label: label::new(kind, ""), is_overhead: true, session: None }
}

/// One direction of a call.
#[derive(Default)]
struct Call {
    headers: Vec<Header>,
    /// The body and the frames that are not part of a message yet.
    body: Vec<u8>,
    range: Option<Range<usize>>,
}

/// A call becomes one message. If its body is streamed, the part of each step becomes one.
fn direction(stream: &Stream, start: usize) -> Vec<Frame> {
    let (mut cursor, mut decoder, mut block) = (Cursor::new(&stream.bytes), Decoder::default(), Vec::new());
    let (mut calls, mut frames) = (BTreeMap::<usize, Call>::new(), Vec::new());
    cursor.offset = start;
    while let Some(RawFrame { range, kind, flags, call, payload }) = RawFrame::read(&mut cursor) {
        if ![DATA, HEADERS, CONTINUATION].contains(&kind) {
            frames.push(match kind {
                RST_STREAM => Frame::new(range, label::new("cancel", &format!("stream={call}"))),
                GOAWAY => overhead(range, "close"),
                _ => overhead(range, "HTTP/2"),
            });
            continue;
        }
        let call = calls.entry(call).or_default();
        let is_later = call.range.as_ref().is_some_and(|known| stream.end_of_burst(known.end - 1) <= range.start);
        if is_later && !call.body.is_empty() {
            frames.extend(call.take_message());
        }
        call.range = Some(call.range.as_ref().map_or(range.start, |known| known.start)..range.end);
        if kind == DATA {
            call.body.extend_from_slice(payload);
        } else {
            block.extend_from_slice(payload);
            if flags & END_HEADERS == 0 {
                continue;
            }
            call.headers.extend(decoder.decode(&std::mem::take(&mut block)));
        }
        if flags & END_STREAM != 0 {
            frames.extend(call.take_message());
        }
    }
    frames.extend(calls.values_mut().filter_map(Call::take_message));
    frames
}

/// A frame of HTTP/2 (section 4.1).
struct RawFrame<'a> {
    range: Range<usize>,
    kind: u8,
    flags: u8,
    call: usize,
    /// Without padding and priority.
    payload: &'a [u8],
}

impl<'a> RawFrame<'a> {
    fn read(cursor: &mut Cursor<'a>) -> Option<RawFrame<'a>> {
        let start = cursor.offset;
        let (length, kind, flags, call) = (cursor.number(3)?, cursor.byte()?, cursor.byte()?, cursor.number(4)?);
        let mut payload = Cursor::new(cursor.take(length)?);
        let padding = if [DATA, HEADERS].contains(&kind) && flags & PADDED != 0 { payload.number(1)? } else { 0 };
        if kind == HEADERS && flags & PRIORITY != 0 {
            payload.take(5)?;
        }
        let payload = payload.take(payload.rest().len().checked_sub(padding)?)?;
        Some(RawFrame { range: start..cursor.offset, kind, flags, call, payload })
    }
}

impl Call {
    fn take_message(&mut self) -> Option<Frame> {
        let frame = Frame::new(self.range.take()?, self.label());
        self.body = Vec::new();
        Some(frame)
    }

    fn header(&self, name: &str) -> Option<&str> {
        self.headers.iter().find(|(known, _)| known == name).map(|(_, value)| &**value)
    }

    fn label(&self) -> Label {
        let is_grpc = self.header("content-type").is_some_and(|kind| kind.starts_with("application/grpc"));
        let body = match self.body.get(GRPC_PREFIX..) {
            Some(message) if is_grpc => protobuf_fields(message),
            _ => plain::excerpt(&self.body),
        };
        match (self.header(":path"), self.header("grpc-status")) {
            (Some(path), _) if is_grpc => label::new(path.rsplit('.').next().unwrap_or(path).trim_matches('/'), &body),
            (Some(path), _) => {
                let detail = format!("{} {body}", label::without_credentials(path));
                label::new(self.header(":method").unwrap_or("request"), &detail)
            }
            (None, Some(code)) => {
                let status = code.parse().ok().and_then(|code| STATUSES.split(' ').nth(code)).unwrap_or(code);
                let reason = self.header("grpc-message").unwrap_or_default().replace("%20", " ");
                label::new(status, &format!("{reason} {body}"))
            }
            (None, None) if is_grpc => label::new("response", &body),
            (None, None) => label::new(self.header(":status").unwrap_or("response"), &body),
        }
    }
}

/// The first fields of a message of Protocol Buffers, by their numbers: `1=seat-7 2=40`.
fn protobuf_fields(message: &[u8]) -> String {
    let mut cursor = Cursor::new(message);
    let field = || {
        let key = cursor.varint().filter(|key| key >> 3 > 0)?;
        let value = match key & 7 {
            0 => cursor.varint()?.cast_signed().to_string(),
            1 => label::value(cursor.take(8)?),
            2 => cursor.varint().and_then(|length| cursor.take(length as usize)).map(label::value)?,
            5 => label::value(cursor.take(4)?),
            _ => return None,
        };
        Some(format!("{}={value}", key >> 3))
    };
    std::iter::from_fn(field).take(FIELDS).collect::<Vec<_>>().join(" ")
}
