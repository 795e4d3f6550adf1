//! Reader for the logs of Jepsen tests, which have one event per line, and for `history.txt`, which has only events:
//!
//! ```text
//! INFO  jepsen.util - 0  :invoke  :cas  [1 2]
//! INFO  jepsen.util - 0  :info  :cas  :timed-out
//! INFO [2016-03-01 12:00:00,000] jepsen worker 1 - jepsen.util 1  :fail  :write  3  :not-leader
//! 2021-02-20 15:30:27,700{GMT}  INFO  [jepsen worker 0] jepsen.util: 0  :invoke  :read  nil
//! 2026-08-01 10:00:00,100{GMT}  INFO  [jepsen worker 0] jepsen.print: 0  :invoke  :read  nil
//! 0  :invoke  :read  nil
//! ```
//!
//! The columns are process, type, function and value, separated by tabs or spaces. The value is EDN. For a client's
//! `:fail` or `:info`, a keyword in place of the value is the error, and so is a fifth column.
//!
//! All else in such a log is noise: the map of the test, results and exceptions that quote operations, and the further
//! lines of an error.

use std::borrow::Cow;
use std::sync::LazyLock;

use memchr::memmem;
use shakedown_history::{EventType, Value};

use super::batch::Batch;
use super::batched::{BatchedEvent, BatchedValue, ParsedProcess};
use super::notation::{Notation, each_line};
use crate::edn::Forms;
use crate::problem::Problem;
use crate::records::{CUT_OFF, Scanner};
use crate::source::colours::without_colours;
use crate::source::progress::Progress;

pub(crate) const NO_EVENT: &str =
    "found a line that is not an event: expected `INFO  jepsen.util - PROCESS :TYPE :F VALUE`";

/// The loggers that Jepsen uses for operations: the second one since 0.3.12.
const LOGGERS: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// The lines of a log. The scanner recognises lines of other files among them.
pub(crate) struct LogLines<'a>(pub &'a Scanner<'a>);

/// The parser state between two lines.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct State {
    /// True if the last line was a complete event, in any notation.
    follows_event: bool,
    /// True once the test has waited for recovery. The log does not show the mark `final?` of the operations after that.
    is_final: bool,
}

impl Notation for LogLines<'_> {
    type State = State;

    const UNIT: &'static str = "a line";

    fn beginning(&self) -> State {
        State::default()
    }

    fn read(&self, text: &str, mut state: State, more: bool, batch: &mut Batch) -> Progress<State> {
        let progress = each_line(text, more, |written, at| {
            let line = without_colours(written);
            let is_last = text.bytes().skip(at + written.len()).all(|byte| byte != b'\n');
            let follows_event = std::mem::take(&mut state.follows_event);
            let problem = match event_on(&line, at, batch) {
                Some(Ok(_)) if is_last && columns(&line).is_some_and(|found| found.value.is_empty()) => {
                    Problem::new(0, CUT_OFF)
                }
                Some(Ok(event)) => {
                    state.follows_event = event.error.is_none() && matches!(event.process, ParsedProcess::Client(_));
                    batch.events.push(BatchedEvent { is_final: state.is_final, ..event });
                    return Ok(());
                }
                Some(Err(problem)) => problem,
                None if is_damaged_event(&line) || line.contains('\0') => Problem::new(0, NO_EVENT),
                None if is_last && is_beginning(&line) => Problem::new(0, CUT_OFF),
                None => {
                    // An exception quotes one operation, below its message. After an event, it is another history.
                    state.follows_event = line.starts_with(['{', '#']) && line.contains("process");
                    state.is_final |= line.ends_with("Waiting for recovery...");
                    let is_json =
                        ["\"process\":", "process="].iter().any(|name| line.contains(name)) && !line.contains("jepsen");
                    if !(state.follows_event && follows_event
                        || is_json
                        || batch.scan(self.0, text, at, |scan| scan.is_header(&line)))
                    {
                        batch.tally.add_noise(at, &line);
                        return Ok(());
                    }
                    Problem::new(0, "found a history in another format: expected lines of Jepsen's log")
                }
            };
            batch.tally.add_unreadable(problem.shifted(at));
            Ok(())
        });
        Progress { consumed: progress.consumed, state, stopped: None }
    }
}

/// True if a line may be the beginning of an event: it ends before the message of its logger, or within the columns.
fn is_beginning(line: &str) -> bool {
    let is_prefix =
        line.starts_with(|first: char| first.is_ascii_digit()) || line.starts_with("INF") || "IN".starts_with(line);
    let message = line.rsplit_once(": ").or_else(|| line.rsplit_once(" - ")).map(|(_, message)| message);
    message.map_or(is_prefix, |message| message.starts_with(|first: char| first.is_ascii_digit()))
}

/// Parses a line that Jepsen logged for an event. Returns `None` if it lacks the columns of one.
pub(crate) fn event_on(line: &str, line_at: usize, batch: &mut Batch) -> Option<Result<BatchedEvent, Problem>> {
    columns(line).map(|columns| event(&columns, line, line_at, batch))
}

/// True if a line has the columns of an event, or was logged by the runner of a test.
pub(crate) fn is_of_jepsen(line: &str) -> bool {
    columns(line).is_some()
        || ["jepsen test runner", "jepsen.cli", "jepsen.core"].iter().any(|name| line.contains(name))
}

/// True if Jepsen logged an operation on this line, but part of it is missing or invalid.
pub(crate) fn is_damaged_event(line: &str) -> bool {
    let names_type = |text: &str| {
        text.split_whitespace().any(|word| word.strip_prefix(':').and_then(EventType::from_name).is_some())
    };
    let begins_operation = |message: &str| {
        let (process, rest) = column(message);
        is_process(process) && rest.starts_with(':')
    };
    let has_columns = line.contains("\t:") && names_type(line);
    has_columns || logged_message(line).is_some_and(|message| begins_operation(message) || names_type(message))
}

fn event(columns: &Columns<'_>, line: &str, line_at: usize, batch: &mut Batch) -> Result<BatchedEvent, Problem> {
    if batch.renaming.mapping().is_some_and(|mapping| mapping.extends_format) {
        return Err(Problem::new(
            0,
            "found a line of Jepsen's log, which has no fields for the mapping: pass history.edn",
        ));
    }

    let Columns { process, event_type, ref function, value: text } = *columns;
    let process = match process.strip_prefix(':') {
        Some(name) => ParsedProcess::named(name, &mut batch.names),
        None => process.parse().ok().map(ParsedProcess::Client),
    };
    let process = process.ok_or_else(|| Problem::new(0, NO_EVENT))?;
    let mut event = BatchedEvent {
        at: line_at as u32,
        index: None,
        time: None,
        in_seconds: false,
        process,
        event_type,
        function: batch.names.id_of(function),
        key: None,
        value: BatchedValue::Nil,
        error: None,
        is_final: false,
        node: None,
    };
    if text.is_empty() {
        return Ok(event);
    }
    let mut forms = Forms::new(text);
    let (value, is_keyword) = match forms.value_or_keyword() {
        // A nemesis may return any object of the JVM, and its value is never judged.
        Err(_) if matches!(process, ParsedProcess::Named(_)) && event_type == EventType::Info => {
            return Ok(BatchedEvent { value: batch.lists.take(Value::text(text)), ..event });
        }
        value => value.map_err(|problem| problem.shifted(line.len() - text.len()))?,
    };
    let may_have_error = matches!(event_type, EventType::Fail | EventType::Info);
    let rest = text[forms.at()..].trim_start();
    if !rest.is_empty() {
        // Only a tab shows that the rest is a column of its own.
        let is_column = may_have_error || text[forms.at()..].starts_with('\t');
        let has_event = is_damaged_event(rest) || rest.starts_with("INFO");
        if !is_column || has_event {
            let sentence = match has_event {
                true => "found a second event on the line: expected line feeds (LF) or CR LF between lines".to_owned(),
                false => format!("found `{rest}` after the value: expected the end of the line"),
            };
            return Err(Problem::new(line.len() - rest.len(), sentence));
        }
        (event.value, event.error) = (batch.lists.take(value), Some(Box::new(error(rest))));
    } else if may_have_error && is_keyword && matches!(process, ParsedProcess::Client(_)) {
        event.error = Some(Box::new(value));
    } else {
        event.value = batch.lists.take(value);
    }
    Ok(event)
}

struct Columns<'a> {
    process: &'a str,
    event_type: EventType,
    function: Cow<'a, str>,
    value: &'a str,
}

/// Splits a line into the columns of its event.
fn columns(line: &str) -> Option<Columns<'_>> {
    let message = logged_message(line).or_else(|| {
        // Any other logger: a name with a dot, followed by ` - `.
        let (before, message) = line.split_once(" - ")?;
        before.rsplit(' ').next().is_some_and(|logger| logger.contains('.')).then_some(message)
    });
    let Some(message) = message else {
        return columns_at(line).or_else(|| line.match_indices('\t').find_map(|(tab, _)| tabbed_columns(line, tab)));
    };
    columns_at(message).or_else(|| {
        // There may be other text between the logger and the process.
        message.match_indices(char::is_whitespace).take(8).find_map(|(blank, _)| columns_at(&message[blank..]))
    })
}

/// The message of a line from one of Jepsen's loggers.
fn logged_message(line: &str) -> Option<&str> {
    static LOGGER: LazyLock<memmem::Finder<'static>> = LazyLock::new(|| memmem::Finder::new("jepsen."));
    let mut names = LOGGER.find_iter(line.as_bytes()).map(|at| &line[at..]);
    let message = names.find_map(|name| LOGGERS.iter().find_map(|logger| name.strip_prefix(logger)))?;
    let message = message.strip_prefix(':').unwrap_or(message).trim_start();
    Some(message.strip_prefix("- ").map_or(message, str::trim_start))
}

/// Parses the columns of an event whose second column starts after this tab. Any text may precede the first column.
fn tabbed_columns(line: &str, tab: usize) -> Option<Columns<'_>> {
    let process = line[..tab].rsplit(char::is_whitespace).next().unwrap_or_default();
    columns_at(&line[tab - process.len()..])
}

/// True for a process number or a name such as `:nemesis`.
fn is_process(column: &str) -> bool {
    column.strip_prefix(':').is_some_and(|name| !name.is_empty()) || column.parse::<u32>().is_ok()
}

/// Parses the columns at the start of a text.
fn columns_at(text: &str) -> Option<Columns<'_>> {
    let (process, text) = column(text.trim_start());
    let (event_type, rest) = column(text);
    let event_type = EventType::from_name(event_type.strip_prefix(':')?)?;
    let (function, value) = match rest.strip_prefix('[') {
        None => {
            let (function, value) = column(rest);
            (
                Cow::Borrowed(function.strip_prefix(':').filter(|name| !name.is_empty() && !name.starts_with(':'))?),
                value,
            )
        }
        // Composed nemeses have a vector as their function, such as `[:storage :start]`.
        Some(_) => {
            let mut forms = Forms::new(rest);
            let (function, _) = forms.value_or_keyword().ok()?;
            (Cow::Owned(function.to_string()), rest[forms.at()..].trim_start())
        }
    };
    is_process(process).then_some(Columns { process, event_type, function, value })
}

/// Splits off the first column.
fn column(text: &str) -> (&str, &str) {
    let end = text.bytes().position(|byte| byte.is_ascii_whitespace()).unwrap_or(text.len());
    (&text[..end], text[end..].trim_ascii_start())
}

/// Parses an error. Jepsen logs errors with `str`, so most are EDN and the rest is text.
fn error(text: &str) -> Value {
    let mut forms = Forms::new(text);
    let value = forms.value_or_keyword().ok().filter(|_| text[forms.at()..].trim().is_empty());
    value.map_or_else(|| Value::text(text), |(value, _)| value)
}

#[cfg(test)]
mod tests {
    use shakedown_history::{History, OperationId};

    use super::*;
    use crate::read;

    fn history(text: &str) -> History {
        read("h", text.as_bytes()).unwrap()
    }

    fn error_of(text: &str) -> String {
        read("h", text.as_bytes()).unwrap_err().to_string()
    }

    #[test]
    fn columns_may_be_separated_by_tabs_or_spaces() {
        let history = history(
            "INFO  jepsen.util - 0\t:invoke\t:cas\t[1 2]\r\n\nINFO  jepsen.util - 1   :invoke :read   nil\n\
             INFO  jepsen.util - 0  :fail   :cas    [1 2]\nINFO  jepsen.util - :nemesis\t:info\t:start\t:all\n",
        );
        assert_eq!((history.len(), history.event_count()), (2, 4));
        assert_eq!(history.operation(OperationId(0)).argument().to_string(), "[1 2]");
        assert_eq!(history.nemesis()[0].value, Value::text("all"));
    }

    #[test]
    fn a_keyword_after_fail_or_info_is_the_error() {
        let history = history(
            "INFO  jepsen.util - 0\t:invoke\t:write\t4\nINFO  jepsen.util - 0\t:info\t:write\t:timed-out\n\
             INFO  jepsen.util - 1\t:invoke\t:write\t5\nINFO  jepsen.util - 1\t:fail\t:write\t5\t[:no \"x\"]\n\
             INFO  jepsen.util - 2\t:invoke\t:write\t6\nINFO  jepsen.util - 2\t:fail\t:write\t6\tno route to {host\n",
        );
        let seen: Vec<_> = (history.operations())
            .map(|operation| format!("{} {}", operation.result(), operation.error().unwrap()))
            .collect();
        assert_eq!(seen, ["nil timed-out", "5 [no x]", "6 \"no route to {host\""]);
    }

    #[test]
    fn logger_prefixes_with_time_and_thread_are_supported() {
        let line = "INFO [2016-03-01 12:00:00,000] jepsen worker - 1 - jepsen.util 1\t:invoke\t:read\tnil";
        assert_eq!(history(line).operation(OperationId(0)).process(), 1);
    }

    #[test]
    fn events_may_have_no_prefix() {
        let history = history(":nemesis\t:info\t:start\tnil\n12\t:invoke\t:cas\t[4 0]\n12\t:ok\t:cas\t[4 0]\n");
        assert_eq!((history.len(), history.event_count()), (1, 3));
        assert_eq!(history.operation(OperationId(0)).process(), 12);
    }

    #[test]
    fn other_lines_of_a_full_log_are_skipped() {
        let line = |rest: &str| format!("2021-02-20 15:30:27,700{{GMT}}\tINFO\t[jepsen worker 0] {rest}\n");
        let text = [
            line("jepsen.util: :nemesis\t:info\t:start\t:ring\tindeterminate: throw+: {:grudge 1}"),
            line("jepsen.util: 0\t:invoke\t:read\tnil"),
            line("tarantool.db: 10.0.0.1 Stopping - 0 :invoke :read nil"),
            line("jepsen.util: Waiting for 10.0.0.1"),
            "java.lang.RuntimeException: no\n\tat clojure.core\n".to_owned(),
            line("jepsen.util: 0\t:ok\t:read\t{0 100, 7 0}"),
        ];
        let history = history(&text.concat());
        assert_eq!((history.len(), history.event_count()), (1, 3));
        assert_eq!(history.nemesis()[0].value, Value::text("ring"));
        assert_eq!(history.operation(OperationId(0)).result().to_string(), "{0 100, 7 0}");
        assert!(
            error_of(&line("jepsen.util: 0\t:begin\t:read\tnil"))
                .starts_with("h:1:1: found a line that is not an event")
        );
    }

    #[test]
    fn malformed_events_are_rejected() {
        let first = "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n";
        for other in [
            "INFO  jepsen.util - 0\t:begin\t:read\tnil",
            "INFO  jepsen.util - x\t:ok\t:read\tnil",
            "INFO  jepsen.util - 0\t:ok\tread\tnil",
        ] {
            assert_eq!(
                error_of(&format!("{first}{other}\n")),
                "h:2:1: found a line that is not an event: expected `INFO  jepsen.util - PROCESS :TYPE :F VALUE`"
            );
        }
        assert!(error_of(&format!("{first}{first}")).starts_with("h:2:1: client 0 invokes read while its read"));
        assert!(error_of("INFO  jepsen.util - 0\t:invoke\t:read\t[1").starts_with("h:1:39: found the end of the text"));
        assert_eq!(
            error_of("INFO  jepsen.util - 0\t:invoke\t:read\t1 2"),
            "h:1:39: found `2` after the value: expected the end of the line"
        );
    }

    #[test]
    fn lines_of_later_versions_and_consoles_are_supported() {
        for line in [
            "2026-08-01 10:00:00,100{GMT}\tINFO\t[jepsen worker 0] jepsen.print: 1\t:invoke\t:read\tnil",
            "INFO\t[jepsen worker 0] jepsen.util: 1\t:invoke\t:read\tnil",
            "2031-03-04 05:06:00,000{GMT}\tINFO\t[jepsen worker 1] jepsen.util: <0 ms> 1\t:invoke\t:read\tnil",
            "\u{1b}[32m2026-08-01 10:00:00,100{GMT}\u{1b}[0m\tINFO\t[jepsen worker 0] jepsen.util: 1\t:invoke\t:read\tnil",
            "my.tests: 1\t:invoke\t:read\tnil",
        ] {
            let history = history(&format!("{line}\n"));
            assert_eq!((history.len(), history.operation(OperationId(0)).process()), (1, 1), "{line}");
        }
        let role = "INFO\tjepsen.util: :nemesis\t:info\t[:storage :start]\t:one\n0\t:invoke\t:read\tnil\n";
        assert_eq!(history(role).nemesis()[0].function, "[storage start]");
    }
}
