//! Decodes the headers of HTTP/2 (RFC 7541), as far as labels need them.

use std::collections::VecDeque;

use super::cursor::Cursor;

/// The entries of the static table that labels use, by their index (appendix A).
const STATIC: [(usize, &str, &str); 12] = [
    (2, ":method", "GET"),
    (3, ":method", "POST"),
    (4, ":path", "/"),
    (5, ":path", "/index.html"),
    (8, ":status", "200"),
    (9, ":status", "204"),
    (10, ":status", "206"),
    (11, ":status", "304"),
    (12, ":status", "400"),
    (13, ":status", "404"),
    (14, ":status", "500"),
    (31, "content-type", ""),
];
const FIRST_DYNAMIC: usize = 62;
/// The number of entries that fit a dynamic table of 64 KiB. An index counts from the newest entry, so it does no harm
/// to keep entries that the sender has evicted.
const DYNAMIC_ENTRIES: usize = 2_048;

/// The symbols of the Huffman code by their number of bits (appendix B). The code is canonical, so this order defines
/// it. Longer codes stand for characters that are not printable.
const SYMBOLS: [(u32, &[u8]); 11] = [
    (5, b"012aceiost"),
    (6, b" %-./3456789=A_bdfghlmnpru"),
    (7, b":BCDEFGHIJKLMNOPQRSTUVWYjkqvwxyz"),
    (8, b"&*,;XZ"),
    (10, b"!\"()?"),
    (11, b"'+|"),
    (12, b"#>"),
    (13, b"\0$@[]~"),
    (14, b"^}"),
    (15, b"<`{"),
    (19, b"\\"),
];

/// A name and a value.
pub(crate) type Header = (String, String);

/// The state of one direction of a connection.
#[derive(Default)]
pub(crate) struct Decoder {
    /// The newest entry is first.
    dynamic: VecDeque<Header>,
}

impl Decoder {
    /// The headers of a block, up to the first malformed one.
    pub(crate) fn decode(&mut self, block: &[u8]) -> Vec<Header> {
        let mut cursor = Cursor::new(block);
        std::iter::from_fn(|| self.header(&mut cursor)).collect()
    }

    /// Reads one header (section 6).
    fn header(&mut self, cursor: &mut Cursor<'_>) -> Option<Header> {
        // Skips changes of the table's size.
        while cursor.rest().first()? >> 5 == 1 {
            integer(cursor, 5)?;
        }

        // A leading bit 1 means a whole header from a table.
        let first = *cursor.rest().first()?;
        if first >= 0x80 {
            return Some(self.entry(integer(cursor, 7)?));
        }

        // Otherwise the value follows as a literal. The bits 01 also add the header to the dynamic table.
        let is_added = first >= 0x40;
        let name = match integer(cursor, if is_added { 6 } else { 4 })? {
            // Index 0 means that the name is a literal too.
            0 => string(cursor)?,
            index => self.entry(index).0,
        };
        let header = (name, string(cursor)?);
        if is_added {
            self.dynamic.push_front(header.clone());
            self.dynamic.truncate(DYNAMIC_ENTRIES);
        }
        Some(header)
    }

    /// An entry that is not known is empty.
    fn entry(&self, index: usize) -> Header {
        let entry = match index.checked_sub(FIRST_DYNAMIC) {
            Some(index) => self.dynamic.get(index).cloned(),
            None => STATIC.iter().find(|entry| entry.0 == index).map(|entry| (entry.1.to_owned(), entry.2.to_owned())),
        };
        entry.unwrap_or_default()
    }
}

/// A number that begins in the lowest `bits` of a byte (section 5.1).
fn integer(cursor: &mut Cursor<'_>, bits: u32) -> Option<usize> {
    let mask: usize = (1 << bits) - 1;
    match usize::from(cursor.byte()?) & mask {
        small if small < mask => Some(small),
        _ => usize::try_from(cursor.varint()?).ok()?.checked_add(mask),
    }
}

/// Reads a string literal (section 5.2).
fn string(cursor: &mut Cursor<'_>) -> Option<String> {
    let is_huffman = *cursor.rest().first()? >= 0x80;
    let length = integer(cursor, 7)?;
    let bytes = cursor.take(length)?;
    Some(if is_huffman { huffman(bytes) } else { String::from_utf8_lossy(bytes).into_owned() })
}

/// The text up to the padding, or up to the first character that is not printable.
fn huffman(bytes: &[u8]) -> String {
    let mut bits = bytes.iter().flat_map(|byte| (0..8).rev().map(move |bit| usize::from(byte >> bit & 1)));
    let symbol = || {
        // The distance of the code from the first code of its length.
        let (mut rank, mut length) = (0_usize, 0);
        for (next_length, symbols) in SYMBOLS {
            for _ in length..next_length {
                rank = rank << 1 | bits.next()?;
            }
            if let Some(symbol) = symbols.get(rank) {
                return Some(char::from(*symbol));
            }
            (rank, length) = (rank - symbols.len(), next_length);
        }
        None
    };
    std::iter::from_fn(symbol).collect()
}
