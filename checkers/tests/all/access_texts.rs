//! Recorded histories, converted to the text formats of other isolation checkers, must keep their verdicts.

#![allow(clippy::unwrap_used, reason = "clippy knows only functions with #[test] as tests")]

use std::fmt::Write;

use proptest::collection::vec;
use proptest::prelude::*;
use shakedown_checkers::causal;
use shakedown_checkers::history::{Item, Operation, Outcome, ValueId, read, read_file, write_json_lines};
use shakedown_checkers::transactions::{self, Options, Workload};
use shakedown_checkers::{Budget, History, Level, Verdict};

use crate::corpora::corpora;

#[test]
#[ignore = "needs ../shared/corpora"]
fn needs_corpora_plume_text_has_the_same_verdicts() {
    let folder = corpora().join("causal");
    let (mut files, mut verdicts) = (0, 0);
    for part in ["planted", "recorded"] {
        for entry in std::fs::read_dir(folder.join(part)).unwrap() {
            let path = entry.unwrap().path();
            let history = read_file(&path).unwrap();
            let again = read("text", as_numbered_accesses(&history).as_bytes()).unwrap();
            assert!(!again.has_real_time() && again.len() >= history.outcomes()[0]);
            for level in Level::ALL.into_iter().filter(|level| !level.is_about_real_time()) {
                let (Some(was), Some(is)) = (verdict(&history, level), verdict(&again, level)) else { continue };
                assert_eq!(is, was, "{} at {}", path.display(), level.name());
                verdicts += 1;
            }
            files += 1;
        }
    }
    assert!(files >= 38 && verdicts > 300, "only {verdicts} verdicts on {files} files");
}

/// The second session has number 1 between the numbers 0 and 2 of the first one.
#[test]
fn transactions_that_sessions_number_are_written_in_their_order() {
    let written = |text: &[u8]| {
        let mut lines = Vec::new();
        write_json_lines(&read("h", text).unwrap(), &mut lines).unwrap();
        String::from_utf8(lines).unwrap()
    };
    let lines = written(b"w(7,1,0,0)\nr(7,0,0,2)\nr(7,1,1,1)\n");
    assert_eq!(written(lines.as_bytes()), lines);
}

/// Returns whether the level holds, or `None` if the check was undecided.
fn verdict(history: &History, level: Level) -> Option<bool> {
    let budget = Budget::default();
    let verdict = if causal::DECIDED.contains(&level) {
        causal::check(history, level, None, budget).ok()?
    } else {
        transactions::check(history, Workload::RwRegister, level, &Options::default(), &budget).ok()?
    };
    match verdict {
        Verdict::Valid => Some(true),
        Verdict::Invalid(_) => Some(false),
        Verdict::Unknown(_) => None,
    }
}

/// Formats each access of a history of positive integers as `w(KEY,VALUE,SESSION,TRANSACTION)`. Leaves out operations
/// that ended `info`.
fn as_numbered_accesses(history: &History) -> String {
    let mut text = String::new();
    for (number, operation) in history.operations().enumerate().filter(|(_, it)| it.outcome() != Outcome::Info) {
        let failed = operation.outcome() == Outcome::Fail;
        for (word, key, value) in accesses(history, operation) {
            if failed && word == "r" {
                continue;
            }
            let transaction = if failed { "-1".to_owned() } else { number.to_string() };
            let value = if value == Item::Nil { Item::Int(0) } else { value };
            writeln!(text, "{word}({key},{value},{},{transaction})", operation.process()).unwrap();
        }
    }
    text
}

fn accesses<'h>(history: &'h History, operation: Operation<'h>) -> Vec<(&'h str, Item<'h>, Item<'h>)> {
    let ended = if operation.outcome() == Outcome::Ok { operation.result_id() } else { operation.argument_id() };
    let key = |id: Option<ValueId>| history.item(id.unwrap());
    match (operation.function(), history.item(ended)) {
        ("read", value) => vec![("r", key(operation.key_id()), value)],
        ("write", _) => vec![("w", key(operation.key_id()), history.item(operation.argument_id()))],
        ("txn", Item::List(accesses)) => accesses.iter().map(triple).collect(),
        other => panic!("{other:?} is no access"),
    }
}

fn triple(access: Item<'_>) -> (&str, Item<'_>, Item<'_>) {
    let Item::List(parts) = access else { panic!("{access} is no access") };
    match parts.iter().collect::<Vec<_>>()[..] {
        [Item::Text(word), key, value] => (word, key, value),
        _ => panic!("{access} is no access"),
    }
}

/// The transactions of each session. Each access states whether it writes, its key and its value.
type Sessions = Vec<Vec<Vec<(bool, u8, u8)>>>;

proptest! {
    #[test]
    fn both_texts_hold_the_same_transactions(
        sessions in vec(vec(vec((any::<bool>(), 0..4_u8, 1..200_u8), 1..4), 1..4), 1..4),
    ) {
        let (numbered, ruled) = (numbered(&sessions), ruled(&sessions));
        let (numbered, ruled) = (read("h", numbered.as_bytes()).unwrap(), read("h", ruled.as_bytes()).unwrap());
        let contents = |history: &History| {
            let one = |it: Operation<'_>| format!("{} {} {:?} {}", it.process(), it.index(), it.outcome(), it.result());
            history.operations().map(one).collect::<Vec<_>>()
        };
        prop_assert_eq!(contents(&numbered), contents(&ruled));
        prop_assert_eq!(numbered.len(), sessions.iter().map(Vec::len).sum::<usize>());
    }
}

fn word(writes: bool) -> &'static str {
    if writes { "w" } else { "r" }
}

fn numbered(sessions: &Sessions) -> String {
    let (mut text, mut number) = (String::new(), 0);
    for (session, transactions) in sessions.iter().enumerate() {
        for transaction in transactions {
            for &(writes, key, value) in transaction {
                writeln!(text, "{}({key},{value},{session},{number})", word(writes)).unwrap();
            }
            number += 1;
        }
    }
    text
}

fn ruled(sessions: &Sessions) -> String {
    let transaction = |accesses: &Vec<(bool, u8, u8)>| -> String {
        accesses.iter().map(|&(writes, key, value)| format!("{} {key} {value}\n", word(writes))).collect()
    };
    let session = |all: &Vec<Vec<_>>| all.iter().map(transaction).collect::<Vec<_>>().join("-----\n");
    sessions.iter().map(session).collect::<Vec<_>>().join("=====\n")
}
