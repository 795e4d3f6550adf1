//! The message of a failed test, by which an acceptance knows it. A line too many only fails a run that might have been
//! accepted, but a line too few hides a new failure.

use std::collections::BTreeSet;

use crate::output::gist;

/// An output with at most this many different lines counts as a whole. A longer one also has logs that vary.
const SHORT: usize = 12;
const MAX_ERRORS: usize = 1_000;
/// The characters that a message shows. A hash stands for the rest.
const SHOWN: usize = 500;
/// The parts of a line about an error, in lower case.
const ERRORS: [&str; 13] =
    ["fail", "error", "assert", "panic", "exception", "expect", "want", "not ok", "_test.go:", "✖", "✕", "×", "●"];

/// Those of them that a line with the cause has, unlike the count of failures at the end of a suite.
const CAUSES: [&str; 6] = ["error", "assert", "panic", "exception", "not ok", "_test.go:"];

/// The gists of the lines of one start.
#[derive(Default)]
pub(crate) struct Message {
    all: BTreeSet<String>,
    errors: BTreeSet<String>,
    last: String,
    last_cause: Option<String>,
}

impl Message {
    pub(crate) fn push(&mut self, line: &str) {
        let line = &line[..line.floor_char_boundary(SHOWN)];
        let words = gist([line]);
        if words.is_empty() {
            return;
        }

        let lower = line.to_lowercase();
        if self.errors.len() < MAX_ERRORS && (line.starts_with("E ") || ERRORS.iter().any(|part| lower.contains(part)))
        {
            self.errors.insert(words.clone());
        }
        if CAUSES.iter().any(|part| lower.contains(part)) {
            self.last_cause = Some(words.clone());
        }
        if self.all.len() <= SHORT {
            self.all.insert(words.clone());
        }
        self.last = words;
    }

    /// The one line that tells most. `None` without any output.
    pub(crate) fn headline(&self) -> Option<&str> {
        Some(self.last_cause.as_ref().unwrap_or(&self.last).as_str()).filter(|line| !line.is_empty())
    }

    /// The lines are sorted, since tests may end in any order.
    pub(crate) fn text(&self) -> String {
        let mut lines = if self.all.len() <= SHORT { self.all.clone() } else { self.errors.clone() };
        lines.insert(self.last.clone());

        let text = Vec::from_iter(lines).join("; ");
        match text.char_indices().nth(SHOWN) {
            Some((end, _)) => format!("{}… ({:016x})", &text[..end], xxhash_rust::xxh3::xxh3_64(text.as_bytes())),
            None => text,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text_of(output: &str) -> String {
        let mut message = Message::default();
        output.lines().for_each(|line| message.push(line));
        message.text()
    }

    #[test]
    fn numbers_and_folders_do_not_change_a_message() {
        assert_eq!(text_of("/a/test.py:3: got 7 at 10:15"), text_of("/b/c/test.py:4: got 8 at 11:00"));
    }

    #[test]
    fn a_status_changes_a_message() {
        for line in
            ["curl: (22) The requested URL returned error: N", "E  assert N == 200", "<Response [N]>", "exit code N"]
        {
            assert_ne!(text_of(&line.replace('N', "404")), text_of(&line.replace('N', "500")), "{line}");
        }
        assert_eq!(text_of("[404] FATAL: no space"), text_of("[500] FATAL: no space"));
        assert_eq!(text_of("http request took 404 ms"), text_of("http request took 500 ms"));
    }

    #[test]
    fn the_headline_is_the_cause_and_not_the_count() {
        let mut message = Message::default();
        "collected 4 items\nFAILED test_pay - AssertionError: lost\n1 failed in 0.3s"
            .lines()
            .for_each(|line| message.push(line));
        assert_eq!(message.headline(), Some("FAILED test pay AssertionError lost"));
    }

    #[test]
    fn another_failure_changes_a_message() {
        assert_ne!(text_of("money differs\n1 check failed"), text_of("cache is cold\n1 check failed"));
        assert_ne!(text_of("GET /cache/stats gave 404"), text_of("GET /accounts/stats gave 404"));

        let long = |first: &str| {
            let logs = String::from_iter(
                ('a'..='z').map(|letter| format!("log {letter}\nError in {}\n", letter.to_string().repeat(40))),
            );
            text_of(&format!("{first}\n{logs}FAILED"))
        };
        assert_ne!(long("not ok 1 - money"), long("ok 1 - money"));
        assert_eq!(long("connected"), long("connected again"));
    }
}
