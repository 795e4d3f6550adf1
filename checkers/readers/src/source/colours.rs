//! Removes the escape sequences of terminals. `anstream` would also drop control characters and bytes that are no UTF-8, and
//! so make different values equal.

use std::borrow::Cow;

pub(crate) const ESCAPE: u8 = 0x1b;

/// The position in a text, relative to an escape sequence.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) enum Colours {
    #[default]
    Outside,
    /// After the escape character.
    Begun,
    /// In the parameters of a sequence that starts with `ESC [`.
    Parameters,
}

impl Colours {
    /// Appends the bytes that are outside of escape sequences.
    pub(crate) fn strip(&mut self, bytes: &[u8], out: &mut Vec<u8>) {
        for &byte in bytes {
            *self = match (*self, byte) {
                (_, ESCAPE) => Colours::Begun,
                (Colours::Begun, b'[') | (Colours::Parameters, b' '..=b'?') => Colours::Parameters,
                (Colours::Begun | Colours::Parameters, b' '..=b'~') => Colours::Outside,
                _ => {
                    out.push(byte);
                    Colours::Outside
                }
            };
        }
    }
}

pub(crate) fn without_colours(line: &str) -> Cow<'_, str> {
    if memchr::memchr(ESCAPE, line.as_bytes()).is_none() {
        return Cow::Borrowed(line.trim_end());
    }

    let mut plain = Vec::new();
    Colours::default().strip(line.as_bytes(), &mut plain);
    Cow::Owned(String::from_utf8(plain).expect("only ASCII was removed"))
}
