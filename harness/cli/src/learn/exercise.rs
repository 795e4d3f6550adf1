//! Exercises: small histories that the reader judges before the checker does.

use std::io::{IsTerminal, stdin};

use shakedown_checkers::{
    Budget, Consistency, History, Level, ModelName, Outcome, Question, Subject, Verdict, check, history,
};
use shakedown_results::terminal::wrapped;

use super::timeline;
use crate::output::{CliError, Status, print};

/// Includes numbered histories.
macro_rules! histories {
    ($($number:literal)*) => {
        [$(include_str!(concat!("../../learn/exercises/", $number, ".jsonl"))),*]
    };
}

const EXERCISES: [&str; 20] = histories!(
    "01" "02" "03" "04" "05" "06" "07" "08" "09" "10" "11" "12" "13" "14" "15" "16" "17" "18" "19" "20"
);

/// The guarantees to choose from, the strongest first, each with the letter that selects it.
const CHOICES: [(char, Level); 3] = [('l', Level::Linearizable), ('s', Level::Sequential), ('c', Level::Causal)];

/// Shows the exercise with this number, from 1, or all exercises for 0.
pub(super) fn run(number: usize) -> Result<Status, CliError> {
    let chosen = match number {
        0 => 1..=EXERCISES.len(),
        number if number <= EXERCISES.len() => number..=number,
        _ => return Err(CliError(format!("there are {} exercises", EXERCISES.len()))),
    };

    let is_interactive = stdin().is_terminal();
    if is_interactive || number == 0 {
        for (_, level) in CHOICES {
            print(format_args!("{:<13} {}", level.name(), level.summary()));
        }
        print("");
    }

    let mut asked = 0;
    let mut right = 0;
    for number in chosen {
        let history = history::read("exercise", EXERCISES[number - 1].as_bytes())?;
        print(format_args!("Exercise {number} of {}. All keys are nil at first.\n", EXERCISES.len()));
        timeline::draw(&history).iter().for_each(print);
        let has = |outcome| history.operations().any(|operation| operation.outcome() == outcome);
        if has(Outcome::Info) {
            print("\n  ? no answer: the write may have happened, or may still happen");
        }
        if has(Outcome::Fail) {
            print("\n  failed: the write did not happen, and never will");
        }

        let (strongest, reason) = judge(&history)?;
        if is_interactive {
            print("\nWhich is the strongest guarantee that holds? (l)inearizable, (s)equential, (c)ausal, (n)one:");
            let Some(answer) = answer()? else { break };
            asked += 1;
            right += usize::from(answer == letter(strongest));
            print(if answer == letter(strongest) { "Right." } else { "No." });
        }

        let name = strongest.map_or("neither linearizable nor sequential nor causal", Level::name);
        print(format_args!("\n  It is {name}."));
        reason.iter().for_each(|reason| print(wrapped(reason)));
        print("");
    }

    if asked > 1 {
        print(format_args!("{right} of {asked} right"));
    }
    Ok(Status::Held)
}

fn letter(level: Option<Level>) -> char {
    CHOICES.iter().find(|(_, choice)| Some(*choice) == level).map_or('n', |(letter, _)| *letter)
}

/// Reads the letter of an answer. Returns `None` at the end of the input.
fn answer() -> Result<Option<char>, CliError> {
    loop {
        let mut line = String::new();
        if stdin().read_line(&mut line)? == 0 {
            return Ok(None);
        }
        match line.trim().chars().next().map(|letter| letter.to_ascii_lowercase()) {
            Some(letter @ ('l' | 's' | 'c' | 'n')) => return Ok(Some(letter)),
            Some('q') => return Ok(None),
            _ => print("l, s, c or n; q ends"),
        }
    }
}

/// Returns the strongest guarantee that holds, and the reason why the next stronger one does not.
fn judge(history: &History) -> Result<(Option<Level>, Option<String>), CliError> {
    let mut reason = None;
    for (_, level) in CHOICES {
        let question = Question::new(Subject::Objects(ModelName::Kv), Consistency::Level(level));
        match check(history, &question, &Budget::default())?.verdict() {
            Verdict::Valid => return Ok((Some(level), reason)),
            Verdict::Invalid(anomalies) => {
                let sentence = anomalies.first().map_or("", |anomaly| &anomaly.sentence);
                reason = Some(format!("Not {}: {}.", level.name(), without_numbers(sentence, history)));
            }
            Verdict::Unknown(_) => return Err(CliError("the history was not decided".to_owned())),
        }
    }
    Ok((None, reason))
}

/// Removes the numbers of operations and events, which the drawing does not show. An anomaly has its explanation only
/// as a sentence.
fn without_numbers(sentence: &str, history: &History) -> String {
    let mut text = sentence.to_owned();
    // From the greatest number, because `operation 1` is also the beginning of `operation 12`.
    for number in (0..u64::from(history.event_count())).rev() {
        for place in
            [format!(" (operation {number})"), format!(" in operation {number}"), format!(" at event {number}")]
        {
            text = text.replace(&place, "");
        }
        if let Some(operation) = history.operations().find(|operation| operation.index() == number) {
            text = text.replace(&format!("operation {number}"), &format!("client {}", operation.process()));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exercises_cover_all_answers_and_fit_on_a_screen() {
        let mut answers = String::new();
        for text in EXERCISES {
            let history = history::read("exercise", text.as_bytes()).unwrap();
            let (strongest, reason) = judge(&history).unwrap();
            answers.push(letter(strongest));
            let reason = reason.unwrap_or_default();
            assert!(!reason.contains("operation ") && !reason.contains("event "), "{reason}");
            for line in timeline::draw(&history) {
                assert!(line.chars().count() <= 80, "{line}");
            }
        }
        assert_eq!(answers, "lslsnnsscclcnslsnlns");
    }
}
