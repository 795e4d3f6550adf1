//! Finds the line of a log that says why a node crashed. Most runtimes print it above a long stack trace, so the last
//! lines don't show it.

use std::fmt;
use std::time::Duration;

use tokio::time::Instant;

use crate::output::shortened;

/// A node that logs another error after this time has survived the earlier one.
const SURVIVED: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct FirstError {
    text: String,
    logged: Option<Instant>,
    /// Rust prints the message of a panic on the next line.
    continues: bool,
}

impl FirstError {
    pub(crate) fn push(&mut self, line: &str) {
        if std::mem::take(&mut self.continues) {
            self.text = format!("{} {}", self.text, shortened(line));
        } else if is_error(line) && self.logged.is_none_or(|logged| logged.elapsed() > SURVIVED) {
            *self = FirstError { text: shortened(line), logged: Some(Instant::now()), continues: line.ends_with(':') };
        }
    }
}

/// Continues a sentence, unless there is no error.
impl fmt::Display for FirstError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.text.is_empty() { Ok(()) } else { write!(f, ". It logged `{}`", self.text) }
    }
}

fn is_error(line: &str) -> bool {
    const STARTS: [&str; 7] = ["panic:", "fatal error", "Fatal error", "FATAL", "error:", "Exception", "** ("];
    const PARTS: [&str; 6] = ["Error:", "Error [", "Error)", "Exception:", "panicked at", "terminate called"];

    // Frames and quoted code are indented, and many nodes log the messages that they get.
    let words = line.split("{\"").next().unwrap_or_default();
    !words.starts_with(char::is_whitespace)
        && (STARTS.iter().any(|start| words.starts_with(start)) || PARTS.iter().any(|part| words.contains(part)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_is_found_among_messages_code_and_frames() {
        for error in [
            "TypeError: Cannot read properties of undefined",
            "panic: assignment to entry in nil map",
            "thread 'main' panicked at src/main.rs:2:5:\nno topology",
            "Exception in thread \"main\" java.lang.NullPointerException",
            "node.rb:3:in `main': undefined method `x' for nil (NoMethodError)",
        ] {
            let log = format!("got {{\"text\":\"KeyError: 1\"}}\n  except OSError:\n{error}\n    at main");
            let mut first = FirstError::default();
            log.lines().for_each(|line| first.push(line));
            assert_eq!(first.text, error.replace('\n', " "));
        }
    }
}
