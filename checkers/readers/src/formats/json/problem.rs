//! Rephrases errors of serde_json as "found …: expected …".

use super::super::notation::Problem;

/// Rephrases an error at a byte offset of a text. `end` names the end of the text: `the end of the line`.
pub(super) fn problem(error: &serde_json::Error, text: &str, at: usize, end: &str) -> Problem {
    Problem::new(at, sentence(&without_place(error), text.get(at..).unwrap_or_default(), end))
}

/// The message without the place that serde_json appends, because our errors start with it.
fn without_place(error: &serde_json::Error) -> String {
    let mut sentence = error.to_string();
    let place = format!(" at line {} column {}", error.line(), error.column());
    if sentence.ends_with(&place) {
        sentence.truncate(sentence.len() - place.len());
    }
    sentence
}

/// `rest` is the text from the error on.
fn sentence(message: &str, rest: &str, end: &str) -> String {
    // From the visitors: `invalid type: map, expected f: the name of a function`.
    if let Some((found, expected)) = message.strip_prefix("invalid ").and_then(|message| {
        let (_, message) = message.split_once(": ")?;
        message.split_once(", expected ")
    }) {
        let found = match found {
            "map" => "an object",
            "sequence" => "a list",
            other => other,
        };
        return format!("found {found}: expected {expected}");
    }
    let found = match rest.chars().next() {
        Some(char) if !char.is_control() => format!("`{char}`"),
        Some(char) => format!("`{}`", char.escape_default()),
        None => end.to_owned(),
    };
    let expected = match message {
        "EOF while parsing a list" => {
            return format!("found {end} inside a list: expected `,` and another item, or `]`");
        }
        "EOF while parsing an object" => {
            return format!("found {end} inside an object: expected the rest of it, up to `}}`");
        }
        "EOF while parsing a string" => return format!("found {end} inside a string: expected a closing `\"`"),
        "EOF while parsing a value" => return format!("found {end}: expected a value"),
        "expected value" => "a value: a number, text in double quotes, true, false, null, `[` or `{`",
        "expected ident" => "the rest of true, false or null",
        "expected `:`" => "`:` after the name of a field",
        "expected `,` or `}`" => "`,` and another field, or `}`",
        "expected `,` or `]`" => "`,` and another item, or `]`",
        "key must be a string" => "the name of a field in double quotes",
        "invalid number" => "a number, such as 7, -7 or 1.5",
        "trailing comma" => "another field or item after the comma",
        "trailing characters" => "nothing after the event, and each event on its own line",
        "invalid escape" => "a JSON escape: \\n, \\t, \\r, \\b, \\f, \\\", \\/, \\\\ or \\u with four digits",
        "number out of range" => {
            return "found a number that is too large: expected one that fits into 64 bits".to_owned();
        }
        other if other.starts_with("control character") => "an escape such as \\n instead of a control character",
        other if other.contains("hex escape") || other.contains("unicode code point") => {
            "a character as \\u with four digits, or as a surrogate pair of two such escapes"
        }
        other => return other.to_owned(),
    };
    format!("found {found}: expected {expected}")
}

#[cfg(test)]
mod tests {
    use crate::read;

    #[test]
    fn serde_json_errors_are_rephrased() {
        for (json, error) in [
            (r#"{"f":x}"#, "h:1:6: found `x`: expected a value: a number, text in double quotes"),
            (r#"{"f":nil}"#, "h:1:7: found `i`: expected the rest of true, false or null"),
            (r#"{"f" 7}"#, "h:1:6: found `7`: expected `:` after the name of a field"),
            (r#"{"f":"r" "g":7}"#, "h:1:10: found `\"`: expected `,` and another field, or `}`"),
            (r#"{"value":[1 2]}"#, "h:1:13: found `2`: expected `,` and another item, or `]`"),
            (r#"{"f":"r",7:7}"#, "h:1:10: found `7`: expected the name of a field in double quotes"),
            (r#"{"value":-}"#, "h:1:11: found `}`: expected a number, such as 7, -7 or 1.5"),
            (r#"{"value":1.}"#, "h:1:12: found `}`: expected a number, such as 7, -7 or 1.5"),
            (r#"{"f":"r",}"#, "h:1:10: found `}`: expected another field or item after the comma"),
            (r#"{"value":"\q"}"#, "h:1:12: found `q`: expected a JSON escape"),
            (r#"{"value":"\ud800"}"#, "h:1:17: found `\"`: expected a character as \\u with four digits"),
            ("{\"value\":\"a\tb\"}", "h:1:12: found `\\t`: expected an escape such as \\n"),
            (r#"{"value":1e999}"#, "h:1:14: found a number that is too large: expected one that fits into 64 bits"),
            (r#"{"process":{}}"#, "h:1:13: found an object: expected process: a non-negative integer"),
            (r#"{"process":0,"type":"invoke","f":"r"} 7"#, "h:1:39: found `7`: expected nothing after the event"),
            (r#"{"value":["#, "h:1:10: found the end of the line inside a list: expected `,` and another item, or `]`"),
            (r#"{"value":"x"#, "h:1:11: found the end of the line inside a string: expected a closing `\"`"),
            (r#"[{"value":"x"#, "h:1:12: found the end of the text inside a string: expected a closing `\"`"),
        ] {
            let found = read("h", json.as_bytes()).unwrap_err().to_string();
            assert!(found.starts_with(error), "{json} gave {found}");
        }
    }
}
