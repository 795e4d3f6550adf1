//! Histories of operations that do not overlap, written as one line each.

use shakedown_checkers::history::read;
use shakedown_checkers::{Answer, Budget, Consistency, History, Level, Question, Subject, check};

/// Parses lines of `process function argument [result [outcome [key]]]`, with values as JSON without blanks. The result
/// defaults to the argument, the outcome to `ok`.
pub fn serial(lines: &str) -> History {
    let events = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let (process, function, argument) = (words[0], words[1], words[2]);
        let key = words.get(5).map(|key| format!(r#","key":{key}"#)).unwrap_or_default();
        [("invoke", argument), (*words.get(4).unwrap_or(&"ok"), *words.get(3).unwrap_or(&argument))].map(
            |(kind, value)| format!(r#"{{"process":{process},"type":"{kind}","f":"{function}","value":{value}{key}}}"#),
        )
    };
    let events: Vec<String> = lines.lines().filter(|line| !line.trim().is_empty()).flat_map(events).collect();
    read("test", events.join("\n").as_bytes()).expect("the history is well-formed")
}

/// The question that is guessed from a history.
pub fn guessed(history: &History, level: Option<Level>) -> Question {
    let consistency = level.map(Consistency::Level);
    let subject = Subject::guess(history, consistency).expect("a model fits");
    Question::new(subject, consistency.unwrap_or(subject.usual(true)))
}

pub fn answer(history: &History, question: &Question) -> Answer {
    check(history, question, &Budget::default()).expect("the history fits")
}

/// The verdict on the guessed question.
pub fn word(lines: &str) -> &'static str {
    let history = serial(lines);
    answer(&history, &guessed(&history, None)).verdict().word()
}
