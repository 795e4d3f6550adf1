//! Converts values as Python, JavaScript, Ruby and Elixir print them to JSON.
//!
//! ```text
//!   {'process': 0, 'type': 'ok', 'value': None}     {"process": 0, "type": "ok", "value": null}
//!   { process: 0, type: 'ok', value: [ 1, ] }       { "process": 0, "type": "ok", "value": [ 1 ] }
//!   {:process=>0, :type=>"ok", :value=>nil}         {"process":0, "type":"ok", "value":null}
//! ```

/// A converter, with the state that it needs between two pieces of text.
#[derive(Debug, Default)]
pub(crate) struct Literals {
    /// The quote that ends the current string.
    quote: Option<u8>,
    after_backslash: bool,
    /// A number, name or constant. Whether it is a key depends on what follows.
    word: Vec<u8>,
    /// A comma and the blanks behind it, or the blanks behind a word. JSON has no comma before a closing bracket.
    held: Vec<u8>,
    /// True directly behind a string or a word, where a colon ends a key. Elsewhere it begins a symbol.
    after_name: bool,
}

/// True if a text begins with an object that is neither JSON nor EDN, inside any number of brackets.
pub(crate) fn begins_with_literal(text: &[u8]) -> bool {
    let begin = text.iter().position(|byte| !byte.is_ascii_whitespace() && !b"[(".contains(byte));
    let Some(fields) = begin.and_then(|begin| text[begin..].strip_prefix(b"{")) else { return false };
    let fields = fields.trim_ascii_start();
    let name = fields.iter().take_while(|byte| byte.is_ascii_alphanumeric() || **byte == b'_').count();
    let symbol = fields.strip_prefix(b":").unwrap_or_default();
    let is_symbol = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b'_';
    let is_ruby = symbol[symbol.iter().take_while(is_symbol).count()..].trim_ascii_start().starts_with(b"=>");
    is_ruby || fields.starts_with(b"'") || name > 0 && !fields[0].is_ascii_digit() && fields[name..].starts_with(b": ")
}

impl Literals {
    /// Converts bytes and appends the result.
    pub(crate) fn rewrite(&mut self, bytes: &[u8], out: &mut Vec<u8>) {
        for &byte in bytes {
            match self.quote {
                Some(quote) => self.add_to_string(byte, quote, out),
                None => self.add(byte, out),
            }
        }
    }

    fn add_to_string(&mut self, byte: u8, quote: u8, out: &mut Vec<u8>) {
        if std::mem::take(&mut self.after_backslash) {
            match byte {
                b'\'' | b'`' => out.push(byte),
                b'x' => out.extend_from_slice(b"\\u00"),
                b'0' => out.extend_from_slice(b"\\u0000"),
                _ => out.extend_from_slice(&[b'\\', byte]),
            }
            return;
        }
        match byte {
            b'\\' => self.after_backslash = true,
            b'\n' => out.extend_from_slice(b"\\n"),
            _ if byte == quote => {
                (self.quote, self.after_name) = (None, true);
                out.push(b'"');
            }
            b'"' => out.extend_from_slice(b"\\\""),
            _ => out.push(byte),
        }
    }

    /// Converts a byte outside a string.
    fn add(&mut self, byte: u8, out: &mut Vec<u8>) {
        if byte.is_ascii_whitespace() {
            if self.word.is_empty() && self.held.is_empty() {
                out.push(byte)
            } else {
                self.held.push(byte)
            }
            return;
        }

        let is_word = byte.is_ascii_alphanumeric() || b"_.+-$".contains(&byte) || byte >= 0x80;
        if is_word && self.held.is_empty() {
            self.word.push(byte);
            return;
        }

        let after_name = std::mem::take(&mut self.after_name) || !self.word.is_empty();
        // Ruby separates a key from its value by `=>`.
        let next = if byte == b'=' { b':' } else { byte };
        self.finish_word(next, out);
        match next {
            // The colon of a symbol, `:ok`, is dropped.
            b':' if !after_name => {}
            // The rest of `=>`, and Elixir's mark of a map: `%{`.
            b'>' | b'%' => {}
            b',' => self.held.push(byte),
            b'\'' | b'"' | b'`' => {
                self.quote = Some(byte);
                out.push(b'"');
            }
            // A tuple becomes a list.
            b'(' => out.push(b'['),
            b')' => out.push(b']'),
            _ if is_word => self.word.push(byte),
            _ => out.push(next),
        }
    }

    /// Writes the word and the blanks before `next`.
    fn finish_word(&mut self, next: u8, out: &mut Vec<u8>) {
        let word = std::mem::take(&mut self.word);
        let is_number = word.iter().any(u8::is_ascii_digit) && !word[0].is_ascii_alphabetic() && word[0] != b'_';
        match &*word {
            b"" => {}
            // The prefix of a Python string: `b'…'`.
            [_] if next == b'\'' || next == b'"' => {}
            // Before a colon, a number or a constant is a key, and needs quotes.
            word if next != b':' && is_number => out.extend_from_slice(word),
            b"true" | b"false" | b"null" if next != b':' => out.extend_from_slice(&word),
            b"True" if next != b':' => out.extend_from_slice(b"true"),
            b"False" if next != b':' => out.extend_from_slice(b"false"),
            // Node prints `[Array]` for a nested value that it left out. Without quotes, the JSON parser reports an
            // error.
            b"Array" | b"Object" if next == b']' => out.extend_from_slice(&word),
            b"None" | b"undefined" | b"nil" if next != b':' => out.extend_from_slice(b"null"),
            word => {
                out.push(b'"');
                out.extend_from_slice(word);
                out.push(b'"');
            }
        }

        let held = std::mem::take(&mut self.held);
        let is_last = matches!(next, b'}' | b']' | b')');
        out.extend(held.into_iter().filter(|byte| *byte != b',' || !is_last));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_become_json() {
        for (literal, json) in [
            ("{'a': None, 'b': [True, False, (1, -2.5)]}", r#"{"a": null, "b": [true, false, [1, -2.5]]}"#),
            (
                "{ process: 0, type: 'ok', list: [ 1, 2, ] }\n",
                "{ \"process\": 0, \"type\": \"ok\", \"list\": [ 1, 2 ] }\n",
            ),
            (r#"{'it\'s': "it's", 'q': 'a "b" \\ \x41'}"#, r#"{"it's": "it's", "q": "a \"b\" \\ \u0041"}"#),
            ("{'a': {0: 1, None: (7,)}, 'b': b'x'}", r#"{"a": {"0": 1, "None": [7]}, "b": "x"}"#),
            ("{:f=>\"r\", :\"a b\" => [nil, :ok], 'c'=>1}", r#"{"f":"r", "a b" : [null, "ok"], "c":1}"#),
            ("{f: :read, v: nil}", r#"{"f": "read", "v": null}"#),
            ("{'None': 'None, ',}\n{'é': undefined}", "{\"None\": \"None, \"}\n{\"é\": null}"),
        ] {
            for size in [1, 3, literal.len()] {
                let (mut literals, mut out) = (Literals::default(), Vec::new());
                literal.as_bytes().chunks(size).for_each(|piece| literals.rewrite(piece, &mut out));
                assert_eq!(String::from_utf8(out).unwrap(), json);
            }
        }
    }

    #[test]
    fn json_and_edn_are_left_alone() {
        let texts = ["{'a': 1}", "[ {'a': 1}", "{ process: 0, f: 'x' }", "({'a': 1},)"];
        assert!(texts.iter().all(|text| begins_with_literal(text.as_bytes())));
        let texts = [
            "{\"a\": 1}",
            "{:process 0}",
            "[{:a 1}]",
            "{",
            "{}",
            "process: 0",
            "{Process:0 Type:ok}",
            "{7: 1}",
            "#{a}",
        ];
        assert!(!texts.iter().any(|text| begins_with_literal(text.as_bytes())));
    }
}
