//! Recognises events that a program printed in the notation of its language, in which text and numbers cannot be told
//! apart, so that the error names the notation and a way to write JSON instead.

/// Describes the notation of a line, and what to write instead.
pub(crate) fn notation_of(line: &str) -> Option<&'static str> {
    if is_yaml(line) {
        Some("this looks like YAML: convert it to JSON, for example with `yq -o json FILE`")
    } else if is_rust(line) {
        Some("this looks like Rust's `{:?}`: print each event with `serde_json::to_string`, one a line")
    } else if is_go(line) {
        Some("this looks like Go's `%+v`: print each event with `json.Marshal`, one a line")
    } else {
        None
    }
}

/// `- process: 0`
fn is_yaml(line: &str) -> bool {
    let name = line.trim_start().strip_prefix("- ").and_then(|item| item.split_once(':'));
    line.trim_end() == "---"
        || name.is_some_and(|(name, rest)| is_name(name) && (rest.is_empty() || rest.starts_with(' ')))
}

/// `Event { process: 0, kind: Invoke }`
fn is_rust(line: &str) -> bool {
    line.match_indices(" { ").any(|(at, brace)| {
        let before = line[..at].rsplit(|c: char| !c.is_alphanumeric()).next().unwrap_or_default();
        let field = line[at + brace.len()..].split_once(": ");
        before.starts_with(char::is_uppercase) && field.is_some_and(|(name, _)| is_name(name))
    })
}

/// `{Process:0 Type:invoke}`
fn is_go(line: &str) -> bool {
    line.match_indices('{').any(|(at, _)| {
        let mut fields = line[at + 1..].split(' ').map(|field| field.split_once(':'));
        let is_field = |field: Option<Option<(&str, &str)>>| {
            field.flatten().is_some_and(|(name, value)| is_name(name) && !value.starts_with('"'))
        };
        is_field(fields.next()) && is_field(fields.next())
    })
}

fn is_name(text: &str) -> bool {
    text.starts_with(char::is_alphabetic) && text.chars().all(|c| c.is_alphanumeric() || c == '_')
}

#[cfg(test)]
mod tests {
    use super::notation_of;

    #[test]
    fn notations_of_languages_are_named() {
        for (line, named) in [
            ("- process: 0", "YAML"),
            ("---", "YAML"),
            ("Event { process: 0, kind: Invoke, value: Some(1) }", "Rust"),
            ("INFO history: Event { process: 0, kind: Invoke }", "Rust"),
            ("{Process:0 Type:invoke F:write Value:1}", "Go"),
            ("2026/12/20 10:00:00 op: &{ClientId:0 Input:{Op:0 Key:x} Call:10}", "Go"),
        ] {
            assert!(notation_of(line).is_some_and(|text| text.contains(named)), "{line}");
        }
        for line in
            ["", "- a list", "{\"process\": 0, \"f\": 1}", "{:process 0, :type :invoke}", "time,process", "12:00 {ok}"]
        {
            assert_eq!(notation_of(line), None, "{line}");
        }
    }
}
