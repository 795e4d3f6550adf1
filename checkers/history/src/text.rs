//! Makes text from files safe to show. Use it for every name, path or sentence that this program did not write.

use std::borrow::Cow;
use std::fmt::Write as _;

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
        assert!(matches!(printable("größer als 7"), Cow::Borrowed(_)));
    }
}
