//! Converts text to what the history readers expect: UTF-8, line feeds, no terminal colours, JSON instead of literals.
//!
//! Terminals add colours, and some tools end lines with carriage returns only. The first bytes of a source show whether it
//! needs a conversion. Most sources do not, and are passed through unchanged.

use std::io::{self, Cursor, Read};

use encoding_rs::{Decoder, DecoderResult, Encoding, UTF_8};
use memchr::{memchr, memmem};

use super::colours::{Colours, ESCAPE};
use super::literals::{Literals, begins_with_literal};

/// A conversion of a text, with the state that it needs between two pieces.
enum Step {
    /// Converts UTF-16, which a byte order mark announces.
    Decode(Decoder),
    /// Removes escape sequences of terminals.
    Colours(Colours),
    /// Converts carriage returns at line ends to line feeds.
    CarriageReturns(Quotes),
    /// Converts the values of Python and JavaScript to JSON.
    Literals(Literals),
}

/// Tracks double quotes. Inside them, a carriage return is part of a value and does not end a line.
#[derive(Debug, Default)]
struct Quotes {
    is_open: bool,
    after_backslash: bool,
}

impl Quotes {
    /// Processes the next byte. Returns true if it ends a line.
    fn ends_line(&mut self, byte: u8) -> bool {
        self.is_open ^= byte == b'"' && !self.after_backslash;
        self.after_backslash = byte == b'\\' && !self.after_backslash;
        byte == b'\r' && !self.is_open
    }
}

impl Step {
    /// The first conversion that a text starting with these bytes needs, if any.
    fn needed(head: &[u8]) -> Option<Step> {
        if let Some((encoding, _)) = Encoding::for_bom(head)
            && encoding != UTF_8
        {
            return Some(Step::Decode(encoding.new_decoder_with_bom_removal()));
        }
        // Binary data is left alone.
        if memchr(0, head).is_some() {
            return None;
        }

        // Inside quotes, an escape character is part of a value.
        let before_quotes = &head[..memchr(b'"', head).unwrap_or(head.len())];
        if memmem::find(before_quotes, &[ESCAPE, b'[']).is_some() {
            return Some(Step::Colours(Colours::default()));
        }
        if begins_with_literal(head) {
            return Some(Step::Literals(Literals::default()));
        }

        // Carriage returns end lines only in a text without line feeds.
        if memchr(b'\n', head).is_some() || memchr(b'\r', head).is_none() {
            return None;
        }
        let mut quotes = Quotes::default();
        head.iter().any(|&byte| quotes.ends_line(byte)).then(|| Step::CarriageReturns(Quotes::default()))
    }

    /// Converts bytes and appends the result. No bytes stand for the end of the source.
    fn rewrite(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
        match self {
            Step::Decode(decoder) => return decode(decoder, bytes, out),
            Step::Literals(literals) => literals.rewrite(bytes, out),
            Step::CarriageReturns(quotes) => {
                out.extend(bytes.iter().map(|&byte| if quotes.ends_line(byte) { b'\n' } else { byte }));
            }
            Step::Colours(colours) => colours.strip(bytes, out),
        }
        Ok(())
    }
}

/// A replacement character for each unpaired surrogate would make different values equal.
fn decode(decoder: &mut Decoder, bytes: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
    out.resize(decoder.max_utf8_buffer_length_without_replacement(bytes.len()).expect("a piece is short"), 0);
    let (result, _, written) = decoder.decode_to_utf8_without_replacement(bytes, out, bytes.is_empty());
    out.truncate(written);

    match result {
        DecoderResult::InputEmpty => Ok(()),
        _ => Err(io::Error::other("found an unpaired surrogate or half a character, which is no UTF-16: write UTF-8")),
    }
}

/// A source with a conversion applied.
pub(crate) struct Rewritten<'s> {
    source: Box<dyn Read + Send + 's>,
    step: Step,
    raw: Vec<u8>,
    ready: Cursor<Vec<u8>>,
    has_ended: bool,
}

impl<'s> Rewritten<'s> {
    /// Applies the first necessary conversion to a source. `head` contains the bytes already read from it. Returns
    /// `rest` unchanged if no conversion is necessary.
    pub(crate) fn if_needed(head: &[u8], rest: Box<dyn Read + Send + 's>) -> Result<Self, Box<dyn Read + Send + 's>> {
        let Some(step) = Step::needed(head) else { return Err(rest) };
        let source = Box::new(Cursor::new(head.to_vec()).chain(rest));
        Ok(Rewritten { source, step, raw: vec![0; 64 << 10], ready: Cursor::default(), has_ended: false })
    }
}

impl Read for Rewritten<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.ready.read(buffer)?;
            if read > 0 || buffer.is_empty() || self.has_ended {
                return Ok(read);
            }
            let read = self.source.read(&mut self.raw)?;
            self.has_ended = read == 0;

            let mut out = std::mem::take(&mut self.ready).into_inner();
            out.clear();
            self.step.rewrite(&self.raw[..read], &mut out)?;
            self.ready = Cursor::new(out);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text_of(bytes: &[u8]) -> String {
        let mut text: Box<dyn Read + Send + '_> = Box::new(&bytes[bytes.len().min(8)..]);
        let mut head = bytes[..bytes.len().min(8)].to_vec();
        for _ in 0..3 {
            match Rewritten::if_needed(&head, text) {
                Ok(rewritten) => text = Box::new(rewritten),
                Err(rest) => {
                    text = rest;
                    break;
                }
            }
            head.clear();
            text.by_ref().take(40).read_to_end(&mut head).unwrap();
        }
        text.read_to_end(&mut head).unwrap();
        String::from_utf8(head).unwrap()
    }

    #[test]
    fn colours_and_carriage_returns_are_converted() {
        assert_eq!(text_of(b"\x1b[1;32m{\x1b[0m}\n"), "{}\n");
        assert_eq!(text_of(b"one\rtwo\r"), "one\ntwo\n");
        assert_eq!(text_of(b"one\r\ntwo\r\n"), "one\r\ntwo\r\n");
        assert_eq!(text_of(b"\x02\0\0\0\0\0\0\0\x01"), "\x02\0\0\0\0\0\0\0\x01");
    }
}
