//! Makes text from files safe to show. Use it for every name, path or sentence that this program did not write.

use std::borrow::Cow;
use std::fmt::Write as _;

/// The bytes from 0x80 on that are no UTF-8 become the last 128 variation selectors. No text uses these, and a regular
/// expression takes them for a part of a word, as it would the letters that most such bytes are.
const ESCAPED_BYTES: u32 = 0xe01f0 - 0x100;

/// The character that stands for a byte which is no UTF-8. Texts that differ in such bytes stay different.
pub fn escaped_byte(byte: u8) -> char {
    char::from_u32(ESCAPED_BYTES + u32::from(byte)).expect("these are no surrogates")
}

/// The inverse of [`escaped_byte`].
pub(crate) fn unescaped_byte(character: char) -> Option<u8> {
    u8::try_from(u32::from(character).checked_sub(ESCAPED_BYTES)?).ok().filter(|byte| !byte.is_ascii())
}

/// Reads each `\xe9` that a user has typed as the byte that messages show so.
pub fn with_typed_bytes(text: &str) -> String {
    let mut parts = text.split("\\x");
    let mut converted = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte @ 0x80..) => _ = write!(converted, "{}{}", escaped_byte(byte), &part[2..]),
            _ => _ = write!(converted, "\\x{part}"),
        }
    }
    converted
}

/// Writes the invisible characters of a text in JSON or EDN as escapes of those formats.
pub fn with_unicode_escapes(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if character >= '\u{7f}' && is_invisible(character) {
            character.encode_utf16(&mut [0; 2]).iter().for_each(|unit| _ = write!(escaped, "\\u{unit:04x}"));
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Quotes a text as Rust does, with `\xe9` for a byte that was no UTF-8.
pub fn in_quotes(text: &str) -> String {
    let is_byte = |character| unescaped_byte(character).is_some();

    let mut quoted = String::from('"');
    for part in text.split_inclusive(is_byte) {
        let valid = format!("{:?}", part.trim_end_matches(is_byte));
        quoted.push_str(&valid[1..valid.len() - 1]);
        if let Some(byte) = part.chars().next_back().and_then(unescaped_byte) {
            _ = write!(quoted, "\\x{byte:02x}");
        }
    }
    quoted + "\""
}

/// Returns text that can neither start a line, send an escape code to a terminal, nor change the text direction.
///
/// ASCII control characters become their Unicode pictures (`␊`, `␛`), and other invisible characters their code point
/// (`<202E>`). `##[` becomes `##\[`, because GitHub's runner obeys it anywhere in a line. Escaping twice changes nothing.
pub fn printable(text: &str) -> Cow<'_, str> {
    if !text.contains(is_invisible) && !text.contains("##[") {
        return Cow::Borrowed(text);
    }
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        match character {
            '\0'..='\u{1f}' => shown.extend(char::from_u32(0x2400 + character as u32)),
            '[' if shown.ends_with("##") => shown.push_str("\\["),
            '\u{7f}' => shown.push('\u{2421}'),
            _ if let Some(byte) = unescaped_byte(character) => _ = write!(shown, "\\x{byte:02x}"),
            // Direction marks keep the code readable inside right-to-left text.
            _ if is_invisible(character) => _ = write!(shown, "\u{200e}<{:04X}>\u{200e}", character as u32),
            _ => shown.push(character),
        }
    }
    Cow::Owned(shown)
}

/// U+200E is missing here, because [`printable`] inserts it.
fn is_invisible(character: char) -> bool {
    character.is_control()
        || unescaped_byte(character).is_some()
        || matches!(
            character,
            '\u{61c}' | '\u{200b}'..='\u{200d}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}'
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_breaks_escape_codes_and_overrides_are_shown() {
        let shown = printable("a\r\n\u{1b}[2J\u{9b}\u{202e}");
        assert_eq!(shown.replace('\u{200e}', ""), "a␍␊␛[2J<009B><202E>");
        assert_eq!(printable(&shown), shown);
        assert_eq!(in_quotes(&format!("\"{}é", escaped_byte(0xe9))), r#""\"\xe9é""#);
        assert_eq!(printable(&with_typed_bytes(r"\xe9 \x41 \x")), r"\xe9 \x41 \x");
        assert!(matches!(printable("größer als 7"), Cow::Borrowed(_)));
    }
}
