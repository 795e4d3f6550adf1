//! Quotes text for a shell, in commands that users copy.

/// Quotes an argument if it needs it.
pub fn quoted(argument: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./=,:+@%".contains(c);
    if !argument.is_empty() && argument.chars().all(is_plain) {
        return argument.to_owned();
    }
    if !argument.contains(char::is_control) {
        return format!("'{}'", argument.replace('\'', "'\\''"));
    }
    // A raw line break would start a new line, which a CI system could interpret as a command.
    let escaped = argument.replace('\\', "\\\\").replace('\'', "\\'");
    let escape = |c: char| if c.is_control() { format!("\\u{:04x}", c as u32) } else { c.to_string() };
    format!("$'{}'", escaped.chars().map(escape).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::quoted;

    #[test]
    fn arguments_are_quoted_if_they_need_it() {
        assert_eq!(quoted("results/runs"), "results/runs");
        assert_eq!(quoted("my runs"), "'my runs'");
        assert_eq!(quoted("it's"), "'it'\\''s'");
        assert_eq!(quoted("a\n::error::b"), "$'a\\u000a::error::b'");
        assert_eq!(quoted(""), "''");
    }
}
