//! Tests the check with a model in another program against the built-in model of the same strings.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::json;
use shakedown_checkers::history::read;
use shakedown_checkers::model::{External, ModelError, Oracle, Traits};
use shakedown_checkers::{Budget, Consistency, History, Level, ModelName, Operation, Question, Subject, Value, check};

use crate::generate::Chance;

/// Gets, puts and appends. It counts the questions for steps.
struct Strings(Arc<AtomicUsize>);

impl Oracle for Strings {
    fn encode(&self, operation: Operation<'_>) -> String {
        let value = if operation.function() == "get" { operation.result() } else { operation.argument() };
        let text = if let Value::Text(text) = value { text } else { "" };
        format!("{} {text}", operation.function())
    }

    fn initial(&mut self) -> Result<Vec<String>, ModelError> {
        Ok(vec![String::new()])
    }

    fn classify(&mut self, operations: &[&str]) -> Result<Vec<Traits>, ModelError> {
        Ok(operations.iter().map(|one| Traits { partition: None, is_read_only: one.starts_with("get") }).collect())
    }

    fn steps(&mut self, steps: &[(&str, &str)]) -> Result<Vec<Vec<String>>, ModelError> {
        self.0.fetch_add(1, Ordering::Relaxed);
        let next = |(state, operation): &(&str, &str)| match operation.split_once(' ').unwrap() {
            ("get", text) => Vec::from_iter((text == *state).then(|| text.to_owned())),
            ("put", text) => vec![text.to_owned()],
            (_, text) => vec![format!("{state}{text}")],
        };
        Ok(steps.iter().map(next).collect())
    }

    fn describe(&mut self, state: &str) -> Result<String, ModelError> {
        Ok(state.to_owned())
    }
}

/// Each operation takes effect between its two events. With `flaws`, some writes time out, and some gets are stale.
fn strings(chance: &mut Chance, operations: usize, keys: usize, has_flaws: bool) -> History {
    let mut values = vec![vec![String::new()]; keys];
    let mut lines = Vec::new();
    for nth in 0..operations {
        let key = chance.below(keys);
        let is_flawed = has_flaws && chance.below(12) == 0;
        let function = ["get", "get", "get", "append", "append", "put"][chance.below(6)];

        let earlier = &mut values[key];
        let value = match function {
            "get" => earlier[earlier.len().saturating_sub(1 + usize::from(is_flawed))].clone(),
            _ => format!("{nth},"),
        };
        match function {
            "append" => earlier.push(format!("{}{value}", earlier.last().unwrap())),
            "put" => earlier.push(value.clone()),
            _ => {}
        }

        let effect = 100 + 10 * nth;
        let status = if is_flawed && function != "get" { "info" } else { "ok" };
        let [start, end] = [effect - chance.below(30), effect + 1 + chance.below(30)];
        let record = json!({"client": nth, "op": function, "key": key, "value": value, "status": status, "start": start, "end": end});
        lines.push(record.to_string());
    }
    read("strings", lines.join("\n").as_bytes()).unwrap()
}

/// The verdict of the built-in model, that of the other program, and the number of questions to it.
fn verdicts(history: &History) -> (&'static str, &'static str, usize) {
    let mut question = Question::new(Subject::Objects(ModelName::StringKv), Consistency::Level(Level::Linearizable));
    let built_in = check(history, &question, &Budget::default()).unwrap().verdict().word();

    let questions = Arc::new(AtomicUsize::new(0));
    question.external = Some(Arc::new(External::new(Box::new(Strings(Arc::clone(&questions)))).unwrap()));
    let external = check(history, &question, &Budget::default()).unwrap().verdict().word();
    (built_in, external, questions.load(Ordering::Relaxed))
}

#[test]
fn both_models_give_the_same_verdicts() {
    let mut invalid = 0;
    for seed in 0..400 {
        let (built_in, external, _) = verdicts(&strings(&mut Chance(seed), 90, 1 + seed as usize % 3, seed % 4 != 0));
        assert_eq!(built_in, external, "seed {seed}");
        invalid += usize::from(built_in == "invalid");
    }
    assert!((100..300).contains(&invalid), "{invalid}");
}

#[test]
fn a_valid_history_needs_fewer_questions_than_it_has_changes() {
    let history = strings(&mut Chance(1), 3_000, 3, false);
    let changes = history.operations().filter(|one| one.function() != "get").count();

    let (_, verdict, questions) = verdicts(&history);
    assert!(verdict == "valid" && questions < changes, "{verdict} after {questions} questions");
}
