//! Sequential consistency of histories like those of ZooKeeper: values repeat, writes are linearizable, and reads come
//! from replicas that lag. `causal_choices.rs` compares short histories with the definition.

use rand_xoshiro::Xoshiro256PlusPlus;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use shakedown_checkers::history::read;
use shakedown_checkers::transactions::Workload;
use shakedown_checkers::{Budget, Consistency, Level, Question, Subject, Verdict, check};

use crate::serial::{answer, guessed};

const CLIENTS: usize = 10;
const KEYS: usize = 3;

fn event(process: usize, kind: &str, function: &str, key: usize, value: Option<usize>) -> String {
    let value = value.map_or("null".to_owned(), |value| value.to_string());
    format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{function}\",\"key\":{key},\"value\":{value}}}\n")
}

/// The events of about 2,000 operations. One write in fifty times out, and half of those take effect.
fn simulated(seed: u64) -> String {
    let mut rng = Xoshiro256PlusPlus::seed_from_u64(seed);
    let mut draw = |below: usize| (rng.next_u64() % below as u64) as usize;
    let (mut text, mut states) = (String::new(), vec![[None; KEYS]]);
    // For each client: the state that it has seen, its open operation, and the completion once that has taken effect.
    let mut clients = vec![(0, None::<(usize, Option<usize>)>, None::<String>); CLIENTS];
    for _ in 0..6_000 {
        let process = draw(CLIENTS);
        let (seen, open, completion) = &mut clients[process];
        match (open.take(), completion.take()) {
            (_, Some(completion)) => text += &completion,
            (None, None) => {
                let (key, value) = *open.insert((draw(KEYS), (draw(2) == 0).then(|| draw(8))));
                text += &event(process, "invoke", if value.is_some() { "write" } else { "read" }, key, value);
            }
            (Some((key, None)), None) => {
                *seen = (*seen).max(states.len().saturating_sub(1 + draw(10)));
                *completion = Some(event(process, "ok", "read", key, states[*seen][key]));
            }
            (Some((key, value)), None) => {
                let is_known = draw(50) > 0;
                if is_known || draw(2) == 0 {
                    let mut state = states[states.len() - 1];
                    state[key] = value;
                    states.push(state);
                }
                *seen = states.len() - 1;
                *completion = Some(event(process, if is_known { "ok" } else { "info" }, "write", key, value));
            }
        }
    }
    text
}

fn verdict(text: &str, level: Level) -> Verdict {
    let history = read("test", text.as_bytes()).expect("the history is well-formed");
    answer(&history, &guessed(&history, Some(level))).verdict().clone()
}

#[test]
fn stale_reads_of_repeated_values_are_sequential() {
    for seed in 0..5 {
        let text = simulated(seed);
        assert_eq!(verdict(&text, Level::Linearizable).word(), "invalid", "seed {seed}");
        assert_eq!(verdict(&text, Level::Sequential), Verdict::Valid, "seed {seed}");
        assert_eq!(verdict(&text, Level::Causal), Verdict::Valid, "seed {seed}");
    }
}

/// As transactions, these operations leave millions of choices.
#[test]
fn the_choices_of_repeated_values_keep_the_memory_limit() {
    let history = read("test", simulated(0).as_bytes()).expect("the history is well-formed");
    let level = Consistency::Level(Level::StrongSessionSerializable);
    let question = Question::new(Subject::Transactions(Workload::RwRegister), level);
    let answer = check(&history, &question, &Budget { bytes: Some(20 << 20), ..Budget::default() }).expect("it fits");
    assert!(matches!(answer.verdict(), Verdict::Unknown(why) if why.reason.contains("memory")), "{answer:?}");
}

#[test]
fn a_violation_among_repeated_values_is_found() {
    let emptied = [(20, "read", Some(1)), (20, "read", None)];
    let crossed = [(20, "write", Some(50)), (21, "write", Some(51)), (20, "read", Some(51)), (21, "read", Some(50))];
    let written = [50, 51, 50].map(|value| (20, "write", Some(value)));
    let back = [written, [51, 50, 51].map(|value| (21, "read", Some(value)))].concat();
    for planted in [&emptied[..], &crossed, &back] {
        let mut text = simulated(0);
        for &(process, function, value) in planted {
            text += &event(process, "invoke", function, 0, value.filter(|_| function == "write"));
            text += &event(process, "ok", function, 0, value);
        }
        let verdict = verdict(&text, Level::Sequential);
        assert!(verdict.anomalies().first().is_some_and(|one| one.proof.len() <= planted.len()), "{verdict:?}");
    }
}
