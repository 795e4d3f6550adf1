//! Labels HTTP/1: a request with its method and target, a response with its status, both with the start of the body.

mod whole;

use super::connection::{Frame, Stream};
use super::cursor::Cursor;
use super::{label, plain};
pub use whole::{HttpRequest, HttpResponse};

/// The headers that decide whether a write takes effect. Others are not shown, as they may hold credentials.
const SHOWN_HEADERS: [&str; 5] = ["if-match", "if-none-match", "etag", "idempotency-key", "location"];
/// The number of characters that are shown of a header.
const HEADER_LENGTH: usize = 12;
/// The number of characters of a detail, which has both a target and a body.
const DETAIL_LENGTH: usize = 80;
/// A response whose chunks span this many steps is a feed, such as a watch or the link between two replicas.
const FEED_STEPS: u64 = 100;

pub(crate) fn frames(client: &Stream, server: &Stream) -> Option<[Vec<Frame>; 2]> {
    let mut cursor = Cursor::new(&client.bytes);
    let requests: Vec<Frame> = std::iter::from_fn(|| request(&mut cursor)).collect();
    let (mut cursor, mut responses, mut answered) = (Cursor::new(&server.bytes), Vec::new(), 0);
    let is_head = |number: usize| requests.get(number).is_some_and(|request| request.label.kind == "HEAD");
    while let Some(response) = response(&mut cursor, is_head(answered)) {
        answered += usize::from(!response.is_overhead);
        match chunks_of_feed(server, &response) {
            Some(chunks) => responses.extend(chunks),
            None => responses.push(response),
        }
    }
    (!requests.is_empty()).then_some([requests, responses])
}

fn request(cursor: &mut Cursor<'_>) -> Option<Frame> {
    let start = cursor.offset;
    let head = Head::read(cursor)?;
    let (method, target) = method_and_target(head.line)?;
    let target = label::without_credentials(target);
    let body = head.body(cursor).unwrap_or_default();

    let [detail, whole] = head.details(&body).map(|text| format!("{target} {text}"));
    let label = label::with_whole(label::with_detail_length(method, &detail, DETAIL_LENGTH), &whole);
    Some(Frame::new(start..cursor.offset, label))
}

fn response(cursor: &mut Cursor<'_>, answers_head: bool) -> Option<Frame> {
    let start = cursor.offset;
    let head = Head::read(cursor)?;
    let status = status_of(head.line)?;
    let is_interim = status.starts_with('1');
    let body = match answers_head || has_no_body(status) {
        true => Vec::new(),
        // A body without a length ends with the connection.
        false => head.body(cursor).unwrap_or_else(|| cursor.take_at_most(usize::MAX).to_vec()),
    };

    let [detail, whole] = head.details(&body);
    Some(Frame {
        range: start..cursor.offset,
        label: label::with_whole(label::new(status, &detail), &whole),
        is_overhead: is_interim,
        session: None,
    })
}

fn method_and_target(line: &str) -> Option<(&str, &str)> {
    line.strip_suffix(['0', '1'])?.strip_suffix(" HTTP/1.")?.split_once(' ')
}

/// The code with its words: `404 Not Found`.
fn status_of(line: &str) -> Option<&str> {
    Some(line.strip_prefix("HTTP/1.")?.split_once(' ')?.1)
}

fn has_no_body(status: &str) -> bool {
    ["1", "204", "304"].iter().any(|code| status.starts_with(code))
}

/// The head of a feed, and a message for each of its chunks.
fn chunks_of_feed(server: &Stream, response: &Frame) -> Option<Vec<Frame>> {
    if server.steps_of(&response.range) < FEED_STEPS {
        return None;
    }

    let mut cursor = Cursor::new(&server.bytes);
    cursor.offset = response.range.start;
    Head::read(&mut cursor)?.header("transfer-encoding")?;

    let mut frames = vec![Frame::new(response.range.start..cursor.offset, label::new(&response.label.kind, ""))];
    let mut start = cursor.offset;
    while let Some(data) = chunk(&mut cursor) {
        frames.push(Frame::new(start..cursor.offset, plain::label(data)));
        start = cursor.offset;
    }

    if start < response.range.end {
        frames.push(Frame { is_overhead: true, ..Frame::new(start..response.range.end, label::new("end", "")) });
    }
    Some(frames)
}

/// As much of the next chunk as was sent. `None` after the last one.
fn chunk<'a>(cursor: &mut Cursor<'a>) -> Option<&'a [u8]> {
    let size = cursor.text_until(b"\r\n")?.split(';').next()?;
    let size = usize::from_str_radix(size.trim(), 16).ok().filter(|size| *size > 0)?;
    let data = cursor.take_at_most(size);
    cursor.take_at_most(2);
    Some(data)
}

/// The first line and the headers.
struct Head<'a> {
    line: &'a str,
    headers: &'a str,
}

impl<'a> Head<'a> {
    fn read(cursor: &mut Cursor<'a>) -> Option<Head<'a>> {
        let head = cursor.text_until(b"\r\n\r\n")?;
        let (line, headers) = head.split_once("\r\n").unwrap_or((head, ""));
        Some(Head { line, headers })
    }

    fn header(&self, name: &str) -> Option<&'a str> {
        let mut headers = self.headers.lines().filter_map(|line| line.split_once(':'));
        headers.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
    }

    /// As much of the body as was sent. `None` if the headers give no length.
    fn body(&self, cursor: &mut Cursor<'_>) -> Option<Vec<u8>> {
        if self.header("transfer-encoding").is_none() {
            return Some(cursor.take_at_most(self.header("content-length")?.parse().ok()?).to_vec());
        }
        let mut body = Vec::new();
        while let Some(data) = chunk(cursor) {
            body.extend(data);
        }
        // An empty line ends the trailers.
        while cursor.until(b"\r\n").is_some_and(|trailer| !trailer.is_empty()) {}
        Some(body)
    }

    /// The main headers with an excerpt of the body, and with all of it.
    fn details(&self, body: &[u8]) -> [String; 2] {
        let header = |name: &&str| {
            let value = label::shortened(self.header(name)?.trim_matches('"'), HEADER_LENGTH);
            Some(format!("{name}={value} "))
        };
        [plain::excerpt(body), plain::whole(body)]
            .map(|body| SHOWN_HEADERS.iter().filter_map(header).chain([body]).collect())
    }
}
