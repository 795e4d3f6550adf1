//! Compression of embedded text: deflated and encoded in base64. `unpacked` in `payload.js` reverses it.

use std::io::{Read, Write};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::DeflateDecoder;
use flate2::write::DeflateEncoder;

use crate::COMPRESSION;

/// Returns text that can be embedded in a script element.
pub(crate) fn packed(text: &str) -> String {
    let mut deflated = DeflateEncoder::new(Vec::new(), COMPRESSION);
    let done = deflated.write_all(text.as_bytes()).and_then(|()| deflated.finish());
    STANDARD.encode(done.expect("writing to memory does not fail"))
}

/// Returns `None` for damaged text, and for more than any page has.
pub(crate) fn unpacked(packed: &str) -> Option<String> {
    const MAX_BYTES: u64 = 256 << 20;

    let mut text = String::new();
    DeflateDecoder::new(&STANDARD.decode(packed).ok()?[..]).take(MAX_BYTES).read_to_string(&mut text).ok()?;
    Some(text)
}
