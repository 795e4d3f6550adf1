//! Warns about a valid verdict if the workload was guessed, its rule is weak, and the same operations break a stronger
//! rule.
//!
//! For example, the rule for comments allows late reads, and the one for long forks allows stale reads. A user who
//! records a set or transactions in the same form expects more.

use crate::check::{Question, Subject, check};
use crate::invariants::Invariant;
use crate::transactions::Workload;
use crate::{Budget, Consistency, History, Level, Verdict};

/// Explains why the guess may be wrong, and how to name what was recorded.
pub(super) fn doubt(history: &History, guessed: Subject, budget: &Budget) -> Option<String> {
    let (names, stronger, means): (&[[&str; 2]], _, _) = match guessed {
        Subject::Invariant(Invariant::Comments) => (
            &[["write", "add"]],
            Question::new(Subject::Invariant(Invariant::SetFull), Consistency::Invariant),
            "--model comments accepts that; for a set, --rename OLD=NEW maps the function that adds an element to `add`",
        ),
        Subject::Invariant(Invariant::LongFork) => (
            &[["write", "txn"], ["read", "txn"]],
            Question::new(Subject::Transactions(Workload::RwRegister), Consistency::Level(Level::StrictSerializable)),
            "--model long-fork accepts that; for transactions, --rename OLD=NEW maps their functions to `txn`",
        ),
        _ => return None,
    };
    let names: Vec<_> = names.iter().map(|[old, new]| ((*old).to_owned(), (*new).to_owned())).collect();
    let answer = check(&history.clone().renamed(&names), &stronger, budget).ok()?;
    match answer.verdict() {
        Verdict::Invalid(anomalies) => {
            let sentence = &anomalies.first()?.sentence;
            Some(format!("valid as {}, but {sentence}: {means}", guessed.name()))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::read;

    #[test]
    fn a_set_that_looks_like_comments_is_not_valid_with_an_element_missing() {
        let doubted = |last: &str| {
            let event = |process: u32, kind: &str, function: &str, value: &str| {
                format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"value\":{value}}}\n")
            };
            let text: String = [(0, "write", "1", "1"), (0, "write", "2", "2"), (1, "read", "null", last)]
                .iter()
                .map(|(process, f, asked, answered)| {
                    event(*process, "invoke", f, asked) + &event(*process, "ok", f, answered)
                })
                .collect();
            let history = read("h", text.as_bytes()).expect("the history is well-formed");
            doubt(&history, Subject::Invariant(Invariant::Comments), &Budget::default())
        };
        assert_eq!(doubted("[1,2]"), None);
        assert!(doubted("[1]").is_some_and(|doubt| doubt.contains("--model comments accepts that")));
    }
}
