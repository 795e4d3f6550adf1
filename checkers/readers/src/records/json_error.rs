//! Rephrases errors of serde_json as "found …: expected …".

use crate::problem::Problem;

/// Rephrases an error in a text. `end` names the end of the text: `the end of the line`.
pub(super) fn problem(error: &serde_json::Error, text: &str, end: &str) -> Problem {
    let start: usize = text.split_inclusive('\n').take(error.line().saturating_sub(1)).map(str::len).sum();
    let at = (start + error.column().saturating_sub(1)).min(text.len());
    // Where serde_json only skips a text, it stops one byte before a control character.
    let is_early =
        error.to_string().starts_with("control") && text.as_bytes().get(at).is_some_and(|byte| *byte >= b' ');
    let at = at + usize::from(is_early);
    Problem::new(at, sentence(error, text.get(at..).unwrap_or_default(), end))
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
pub(super) fn sentence(error: &serde_json::Error, rest: &str, end: &str) -> String {
    let message = without_place(error);
    let found = match rest.chars().next() {
        Some(char) if !char.is_control() => format!("`{char}`"),
        Some(char) => format!("`{}`", char.escape_default()),
        None => end.to_owned(),
    };
    let expected = match &*message {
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
            ("{\"value\":\"a\tb\"}", "h:1:12: found `\\t`: expected an escape such as \\n"),
            (r#"{"value":["#, "h:1:10: found the end of the line inside a list: expected `,` and another item, or `]`"),
            (r#"{"value":"x"#, "h:1:11: found the end of the line inside a string: expected a closing `\"`"),
            (r#"[{"value":"x"#, "h:1:12: found the end of the line inside a string: expected a closing `\"`"),
        ] {
            let found = read("h", json.as_bytes()).unwrap_err().to_string();
            assert!(found.starts_with(error), "{json} gave {found}");
        }
    }
}
