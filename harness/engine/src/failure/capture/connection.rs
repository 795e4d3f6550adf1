//! Finds the protocol of a connection, and joins its segments so that each request or response is one message.

use std::collections::BTreeMap;
use std::ops::Range;

use shakedown_results::record::traffic::{Label, SessionStep};

use super::{http, http2, plain, postgres, redis};

/// The sender of a segment. The client opened the connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Side {
    Client,
    Server,
}

/// The data of one write.
pub(crate) struct Segment<'a> {
    /// The position among all passages of the run.
    pub number: usize,
    pub side: Side,
    /// The step of sending.
    pub step: u64,
    pub bytes: &'a [u8],
}

/// A request or response, with the numbers of its first and its last segment.
#[derive(Debug)]
pub(crate) struct Joined {
    pub first: usize,
    pub last: usize,
    pub label: Label,
    pub is_overhead: bool,
    pub session: Option<SessionStep>,
}

/// All data that one side has sent.
#[derive(Default)]
pub(crate) struct Stream {
    pub bytes: Vec<u8>,
    writes: Vec<Write>,
}

struct Write {
    /// The offset after its last byte.
    end: usize,
    number: usize,
    step: u64,
}

impl Stream {
    fn write_at(&self, offset: usize) -> Option<&Write> {
        self.writes.get(self.writes.partition_point(|write| write.end <= offset))
    }

    /// The steps from the first of these bytes to the last.
    pub(crate) fn steps_of(&self, range: &Range<usize>) -> u64 {
        let ends = self.write_at(range.start).zip(self.write_at(range.end.saturating_sub(1)));
        ends.map_or(0, |(first, last)| last.step.saturating_sub(first.step))
    }

    /// The offset after the last byte that was sent in the same step as the byte at this offset.
    pub(crate) fn end_of_burst(&self, offset: usize) -> usize {
        let Some(Write { step, .. }) = self.write_at(offset) else { return self.bytes.len() };
        self.writes[self.writes.partition_point(|write| write.step <= *step) - 1].end
    }
}

/// A request or response within a stream.
pub(crate) struct Frame {
    pub range: Range<usize>,
    pub label: Label,
    pub is_overhead: bool,
    pub session: Option<SessionStep>,
}

impl Frame {
    pub(crate) fn new(range: Range<usize>, label: Label) -> Frame {
        Frame { range, label, is_overhead: false, session: None }
    }
}

/// Returns the frames of the client and of the server, or `None` if the client speaks another protocol. A protocol may
/// stop at data that it does not understand.
type Decoder = fn(&Stream, &Stream) -> Option<[Vec<Frame>; 2]>;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Http2,
    Http,
    Postgres,
    Redis,
}

const DECODERS: [(Protocol, Decoder); 4] = [
    (Protocol::Http2, http2::frames),
    (Protocol::Http, http::frames),
    (Protocol::Postgres, postgres::frames),
    (Protocol::Redis, redis::frames),
];

fn decode(client: &Stream, server: &Stream) -> Option<(Protocol, [Vec<Frame>; 2])> {
    DECODERS.iter().find_map(|(protocol, frames)| Some((*protocol, frames(client, server)?)))
}

/// The same for all bytes of both sides, whose times are unknown.
fn decode_bytes(client: &[u8], server: &[u8]) -> Option<(Protocol, [Vec<Frame>; 2])> {
    let [client, server] = [client, server].map(|bytes| Stream { bytes: bytes.to_vec(), writes: Vec::new() });
    decode(&client, &server)
}

/// The messages of a connection: first those of the client, then those of the server.
pub(crate) fn messages(segments: &[Segment<'_>]) -> Vec<Joined> {
    let mut streams: [Stream; 2] = Default::default();
    for Segment { number, side, step, bytes } in segments {
        let stream = &mut streams[*side as usize];
        stream.bytes.extend_from_slice(bytes);
        stream.writes.push(Write { end: stream.bytes.len(), number: *number, step: *step });
    }

    let frames = decode(&streams[0], &streams[1]).map(|(_, frames)| frames).unwrap_or_default();
    let mut messages = Vec::new();
    for (stream, mut frames) in streams.iter().zip(frames) {
        // Bytes after the last decoded frame still become messages, without a known framing.
        let decoded_end = frames.iter().map(|frame| frame.range.end).max().unwrap_or(0);
        frames.extend(plain::frames(stream, decoded_end));
        messages.extend(frames.into_iter().filter_map(|Frame { range, label, is_overhead, session }| {
            let first = stream.write_at(range.start)?;
            let last = stream.write_at(range.end.checked_sub(1)?)?;
            Some(Joined { first: first.number, last: last.number, label, is_overhead, session })
        }));
    }
    messages
}

/// A request, a statement or a command.
pub struct Request {
    /// The offset after its last byte.
    pub end: usize,
    pub label: Label,
    /// The answer of a database or a cache.
    pub answer: Option<Label>,
}

/// The requests of a connection without its bookkeeping, given all bytes of both sides. `None` for an unknown protocol.
pub fn requests(client: &[u8], server: &[u8]) -> Option<(Protocol, Vec<Request>)> {
    let (protocol, [requests, responses]) = decode_bytes(client, server)?;
    let answers = responses.into_iter().filter_map(|response| Some((response.session?.answers()?, response.label)));
    let mut answers: BTreeMap<usize, Label> = answers.collect();

    let requests = requests.into_iter().filter(|request| !request.is_overhead).map(|request| Request {
        end: request.range.end,
        answer: request.session.and_then(|step| answers.remove(&step.statement)),
        label: request.label,
    });
    Some((protocol, requests.collect()))
}

/// The requests of a connection that have no complete response, given all bytes of both sides.
pub fn unanswered_requests(client: &[u8], server: &[u8]) -> Vec<String> {
    let Some((_, [requests, responses])) = decode_bytes(client, server) else { return Vec::new() };
    let answered = responses.iter().filter_map(|response| response.session?.answers()).max();
    let is_open = |request: &&Frame| request.session.is_some_and(|step| Some(step.statement) > answered);
    let open = requests.iter().filter(|request| is_open(request) && !request.is_overhead);
    open.map(|request| request.label.to_string()).collect()
}
