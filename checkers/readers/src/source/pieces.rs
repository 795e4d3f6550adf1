//! Splits a text into pieces of similar size, at line ends where possible.

use std::io::{self, Read};

use memchr::memrchr;

use super::text::decode;

/// The usual size of a piece in bytes. Each piece learns its stencils again, so smaller ones are slower.
pub(crate) const PIECE: usize = 512 << 10;

/// An iterator over the pieces of a source.
pub(crate) struct Pieces<R> {
    source: R,
    size: usize,
    /// Text already read that belongs to the next piece.
    tail: Vec<u8>,
    number: u64,
    done: bool,
    /// True if an incomplete last line is ignored.
    whole_lines: bool,
    /// True if the last piece ended inside a line.
    is_inside_line: bool,
}

/// With `whole_lines`, lines up to this many bytes are not split, so that an incomplete last line can be dropped whole.
const HELD_BACK: usize = if cfg!(test) { 1 << 10 } else { 32 << 20 };

/// The number of a piece, and the state of the source after it.
pub(crate) struct Piece {
    pub number: u64,
    pub following: Following,
    /// True if an incomplete last line was left out.
    pub ignored_line: bool,
}

/// The state of the source after a piece.
pub(crate) enum Following {
    /// More text follows.
    More,
    /// More text may follow, but is not available yet: the source would block.
    Later,
    /// The text is complete.
    Nothing,
    /// The source failed.
    Broken(io::Error),
}

impl<R: Read> Pieces<R> {
    /// Creates pieces of about `size` bytes. The first one starts with `head`.
    pub(crate) fn new(head: Vec<u8>, source: R, size: usize) -> Self {
        Pieces { source, size, tail: head, number: 0, done: false, whole_lines: false, is_inside_line: false }
    }

    /// Ignores an incomplete last line.
    pub(crate) fn of_whole_lines(self, whole_lines: bool) -> Self {
        Pieces { whole_lines, ..self }
    }

    /// Reads the next piece into `bytes`, as valid UTF-8. Returns `None` after the last one, which may be empty.
    pub(crate) fn next(&mut self, bytes: &mut Vec<u8>) -> Option<Piece> {
        if self.done {
            return None;
        }
        bytes.clear();
        bytes.append(&mut self.tail);
        let wanted = self.size.saturating_sub(bytes.len()).max(self.size / 2).max(bytes.len()).max(1);
        // The first piece grows as needed, because many files are much shorter than a piece.
        if self.number > 0 {
            bytes.reserve_exact(wanted);
        }
        let mut following = match self.source.by_ref().take(wanted as u64).read_to_end(bytes) {
            Ok(read) if read < wanted => Following::Nothing,
            Ok(_) => Following::More,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Following::Later,
            Err(error) => Following::Broken(error),
        };
        let mut ignored_line = false;
        match following {
            Following::More | Following::Later => {
                // An incomplete line waits for the rest, unless it is very long.
                let waits = match following {
                    Following::Later => bytes.len() < self.size,
                    _ => self.whole_lines && !self.is_inside_line && bytes.len() <= HELD_BACK,
                };
                if let Some(end) = memrchr(b'\n', bytes).map(|newline| newline + 1).or(waits.then_some(0)) {
                    self.tail.extend_from_slice(&bytes[end..]);
                    bytes.truncate(end);
                }
                self.is_inside_line = bytes.last().map_or(self.is_inside_line, |last| *last != b'\n');
            }
            Following::Nothing | Following::Broken(_) => {
                self.done = true;
                if self.whole_lines {
                    // If the last line began in an earlier piece, its brackets cannot be counted here, so it is kept.
                    if !self.is_inside_line || bytes.contains(&b'\n') {
                        ignored_line = remove_incomplete_line(bytes);
                    }
                    // A compressed file that ends early is still being written, too.
                    if matches!(&following, Following::Broken(error) if error.kind() == io::ErrorKind::UnexpectedEof) {
                        following = Following::Nothing;
                    }
                }
            }
        }
        if simdutf8::basic::from_utf8(bytes).is_err() {
            let text = decode(bytes, !self.done);
            self.tail.splice(..0, std::mem::replace(bytes, text.into_bytes()));
        }

        let number = self.number;
        self.number += 1;
        Some(Piece { number, following, ignored_line })
    }
}

/// The text of one or more pieces.
pub(crate) fn text_of_piece(bytes: &[u8]) -> &str {
    simdutf8::basic::from_utf8(bytes).expect("pieces are valid UTF-8")
}

/// Removes an incomplete last line. Returns true if the removed line was not blank.
fn remove_incomplete_line(bytes: &mut Vec<u8>) -> bool {
    let last = memrchr(b'\n', bytes).map_or(0, |newline| newline + 1);
    if is_whole(&bytes[last..]) {
        return false;
    }
    let has_text = !bytes[last..].trim_ascii().is_empty();
    bytes.truncate(last);
    has_text
}

/// True if a line without a line ending is complete: it closes all brackets that it opens.
fn is_whole(line: &[u8]) -> bool {
    let (mut open, mut in_text, mut is_escaped) = (0, false, false);
    for byte in line {
        match byte {
            _ if is_escaped => is_escaped = false,
            b'\\' => is_escaped = true,
            b'"' => in_text = !in_text,
            b'{' | b'[' | b'(' if !in_text => open += 1,
            b'}' | b']' | b')' if !in_text => open -= 1,
            _ => {}
        }
    }
    open <= 0 && !in_text && matches!(line.trim_ascii_end().last(), Some(b'}' | b']' | b')'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pieces(text: &str, size: usize) -> Vec<String> {
        let mut pieces = Pieces::new(Vec::new(), text.as_bytes(), size);
        let mut bytes = Vec::new();
        let next = || pieces.next(&mut bytes).map(|_| String::from_utf8(bytes.clone()).unwrap());
        std::iter::from_fn(next).collect()
    }

    #[test]
    fn pieces_end_at_line_ends_and_contain_the_whole_text() {
        assert_eq!(pieces("one\ntwo\nthree\nfour", 6), ["one\n", "two\n", "three\n", "four"]);
        assert_eq!(pieces("one two three", 6), ["one tw", "o thre", "e"]);
        assert_eq!(pieces("", 6), [""]);
        assert_eq!(pieces("abc\nef", 6), ["abc\n", "ef"]);
    }

    #[test]
    fn an_incomplete_last_line_can_be_ignored() {
        let mut pieces = Pieces::new(Vec::new(), &b"one\ntwo\nthr"[..], 64).of_whole_lines(true);
        let mut bytes = Vec::new();
        assert!(matches!(pieces.next(&mut bytes), Some(Piece { following: Following::Nothing, .. })));
        assert_eq!(bytes, b"one\ntwo\n");
        assert!(is_whole(br#"{"value":[1,"}"]}"#) && !is_whole(br#"{"value":[1,"}"]"#));
    }

    #[test]
    fn a_last_line_that_is_longer_than_a_piece_is_kept_or_ignored_as_a_whole() {
        let kept = |text: &str| {
            let mut pieces = Pieces::new(Vec::new(), text.as_bytes(), 16).of_whole_lines(true);
            let mut bytes = Vec::new();
            std::iter::from_fn(|| pieces.next(&mut bytes).map(|_| bytes.len())).sum::<usize>()
        };
        for length in 0..2 * HELD_BACK + 100 {
            let cut = format!("{{}}\n[\"{}", "x".repeat(length));
            assert_eq!(kept(&format!("{cut}\"]")), cut.len() + 2);
            assert!(kept(&cut) == 3 || length + 2 > HELD_BACK && kept(&cut) == cut.len(), "{length}");
        }
    }

    #[test]
    fn text_before_a_source_error_is_a_piece() {
        struct Broken;
        impl Read for Broken {
            fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
                Err(io::ErrorKind::UnexpectedEof.into())
            }
        }
        let mut bytes = Vec::new();
        let piece = Pieces::new(Vec::new(), b"half a li".chain(Broken), 64).next(&mut bytes);
        assert!(matches!(piece, Some(Piece { number: 0, following: Following::Broken(_), .. })));
        assert_eq!(bytes, b"half a li");
    }
}
