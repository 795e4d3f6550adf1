//! Whole messages of HTTP/1, for callers that need more than a label.

use std::io::Read;

use flate2::read::MultiGzDecoder;

use super::{Cursor, Head, has_no_body, method_and_target, status_of};

/// A compressed body is cut off at this size.
const MAX_DECODED_BYTES: u64 = 16 << 20;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpRequest {
    pub method: String,
    pub target: String,
    /// The names are in lower case.
    pub headers: Vec<(String, String)>,
    pub body: Vec<u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HttpResponse {
    pub status: u16,
    /// The names are in lower case.
    pub headers: Vec<(String, String)>,
    /// Without chunks and gzip.
    pub body: Vec<u8>,
}

impl HttpRequest {
    /// The request with which the bytes begin, and its length. `None` unless it is complete.
    pub fn read(bytes: &[u8]) -> Option<(HttpRequest, usize)> {
        let mut cursor = Cursor::new(bytes);
        let head = Head::read(&mut cursor)?;
        let (method, target) = method_and_target(head.line)?;
        let body = if head.has_length() { head.whole_body(&mut cursor)? } else { Vec::new() };

        let request = HttpRequest { method: method.to_owned(), target: target.to_owned(), headers: head.all(), body };
        Some((request, cursor.offset))
    }
}

impl HttpResponse {
    /// The same for the answer to a request with this method. A body without a length is complete once the stream
    /// `has_ended`.
    pub fn read(bytes: &[u8], method: &str, has_ended: bool) -> Option<(HttpResponse, usize)> {
        let mut cursor = Cursor::new(bytes);
        let mut head = Head::read(&mut cursor)?;
        // `100 Continue` and `103 Early Hints` precede the answer.
        while matches!(status_of(head.line)?.get(..3), Some("100" | "102" | "103")) {
            head = Head::read(&mut cursor)?;
        }

        let status = status_of(head.line)?;
        let mut body = if method == "HEAD" || has_no_body(status) {
            Vec::new()
        } else if head.has_length() {
            head.whole_body(&mut cursor)?
        } else {
            has_ended.then(|| cursor.take_at_most(usize::MAX).to_vec())?
        };

        if head.header("content-encoding") == Some("gzip") {
            let mut decoded = Vec::new();
            if MultiGzDecoder::new(&body[..]).take(MAX_DECODED_BYTES).read_to_end(&mut decoded).is_ok() {
                body = decoded;
            }
        }
        Some((HttpResponse { status: status.get(..3)?.parse().ok()?, headers: head.all(), body }, cursor.offset))
    }
}

impl Head<'_> {
    fn all(&self) -> Vec<(String, String)> {
        let headers = self.headers.lines().filter_map(|line| line.split_once(':'));
        headers.map(|(name, value)| (name.to_ascii_lowercase(), value.trim().to_owned())).collect()
    }

    fn has_length(&self) -> bool {
        self.header("content-length").or(self.header("transfer-encoding")).is_some()
    }

    /// `None` if a part of the body is missing.
    fn whole_body(&self, cursor: &mut Cursor<'_>) -> Option<Vec<u8>> {
        let start = cursor.rest();
        let body = self.body(cursor)?;
        let read = &start[..start.len() - cursor.rest().len()];

        let is_whole = match self.header("transfer-encoding") {
            Some(_) => ends_in_last_chunk(read),
            None => self.header("content-length")?.parse() == Ok(body.len()),
        };
        is_whole.then_some(body)
    }
}

fn ends_in_last_chunk(chunks: &[u8]) -> bool {
    let mut cursor = Cursor::new(chunks);
    let mut last = cursor;
    while super::chunk(&mut cursor).is_some() {
        last = cursor;
    }
    last.rest().starts_with(b"0") && last.rest().ends_with(b"\r\n\r\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_a_message_counts_as_a_whole_one() {
        for response in [
            "HTTP/1.1 200 OK\r\nContent-Length: 4\r\n\r\n0\r\nb",
            "HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\n0\r\n\r\n1\r\nb\r\n0\r\n\r\n",
        ] {
            let bytes = response.as_bytes();
            assert!((0..bytes.len()).all(|end| HttpResponse::read(&bytes[..end], "GET", true).is_none()), "{response}");

            let (whole, length) = HttpResponse::read(&[bytes, b"HTTP/1.1"].concat(), "GET", false).unwrap();
            assert_eq!((whole.status, &whole.body[..], length), (200, &b"0\r\nb"[..], bytes.len()));
        }
    }

    #[test]
    fn a_body_without_a_length_ends_with_its_stream() {
        let bytes = b"HTTP/1.0 200 OK\r\n\r\nall";
        assert_eq!(HttpResponse::read(bytes, "GET", false), None);
        assert_eq!(HttpResponse::read(bytes, "GET", true).unwrap().0.body, b"all");

        let (request, length) = HttpRequest::read(b"GET /a HTTP/1.1\r\nHost: b\r\n\r\nGET").unwrap();
        assert_eq!((request.headers, length), (vec![("host".to_owned(), "b".to_owned())], 28));
    }
}
