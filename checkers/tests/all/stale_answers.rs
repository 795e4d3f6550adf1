//! Tests the pass that finds stale answers of a store. A budget without configurations leaves the verdict to it.

#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use shakedown_checkers::{Budget, Value, Verdict};

use crate::generate::Chance;
use crate::stores::{Op, history, in_turn, judged};

const NO_SEARCH: Budget = Budget::of_configurations(0);

/// The key `n` is a counter, and `t` a text.
const KEYS: [&str; 4] = ["a", "b", "n", "t"];

#[derive(Clone, Default)]
struct Store {
    /// The value, version and revision of each key.
    keys: BTreeMap<String, (Json, i64, i64)>,
    revision: i64,
}

impl Store {
    fn put(&mut self, key: &str, value: Json) {
        let version = self.keys.get(key).map_or(1, |old| old.1 + 1);
        self.keys.insert(key.to_owned(), (value, version, self.revision + 1));
    }

    fn read(&self, key: &str, missing: &Json) -> Json {
        let (value, version, changed) = self.keys.get(key).cloned().unwrap_or((missing.clone(), 0, 0));
        let etag = (changed > 0).then(|| format!("e{changed}"));
        json!({"value": value, "etag": etag, "version": version, "mod_revision": changed})
    }

    /// Returns the answer with all its parts, except for the revision.
    fn serve(&mut self, op: &Op, missing: &Json) -> Json {
        let key = op.key.as_str().unwrap_or_default();
        let old = self.read(key, &Json::Null);
        let conditions = [("if_value", "value"), ("if_etag", "etag"), ("if_version", "version")];
        if conditions.iter().any(|(name, part)| op.argument.get(name).is_some_and(|expected| *expected != old[part])) {
            return json!({"applied": false});
        }

        match &*op.function {
            "get" => return self.read(key, missing),
            "exists" => return json!({"value": self.keys.contains_key(key)}),
            "scan" => {
                let inside = self.keys.range(op.argument["from"].as_str().unwrap().to_owned()..);
                let found = inside.take(op.argument["limit"].as_u64().unwrap() as usize);
                return json!({"value": Vec::from_iter(found.map(|(key, entry)| json!([key, entry.0])))});
            }
            "delete" if self.keys.remove(key).is_none() => return json!({"existed": false}),
            "delete" => {}
            "put-many" => op.argument.as_object().unwrap().iter().for_each(|(key, new)| self.put(key, new.clone())),
            "increment" => self.put(key, json!(old["value"].as_i64().unwrap_or(0) + op.argument.as_i64().unwrap())),
            "append" => {
                self.put(key, json!(old["value"].as_str().unwrap_or("").to_owned() + op.argument.as_str().unwrap()))
            }
            _ => self.put(key, op.argument.get("value").unwrap_or(&op.argument).clone()),
        }
        self.revision += 1;

        match &*op.function {
            "delete" => json!({"existed": true}),
            "put-many" => json!({"applied": true}),
            _ => {
                let mut answer = self.read(key, missing);
                answer["previous"] = old["value"].clone();
                answer
            }
        }
    }
}

/// Returns a function, a key and an argument. Conditions are those that held in `known`.
fn draw_request(known: &Store, unasked: &[&str], values: usize, chance: &mut Chance) -> (&'static str, Json, Json) {
    let key = KEYS[chance.below(KEYS.len()).min(chance.below(KEYS.len() + 2))];
    let value = json!(chance.below(values));
    match (chance.below(12), key) {
        (0..=2, _) => ("get", json!(key), Json::Null),
        (3, _) => ("exists", json!(key), Json::Null),
        (4, _) => ("delete", json!(key), Json::Null),
        (5, _) => ("scan", Json::Null, json!({"from": key, "limit": 1 + chance.below(3)})),
        (6, "a") => ("put-many", Json::Null, json!({"a": value, "b": value})),
        (_, "t") => ("append", json!(key), json!(["x", "y"][chance.below(2)])),
        (7.., "n") => ("increment", json!(key), json!([1, 2, 3, -1][chance.below(4)])),
        (7..=9, _) => {
            let part = ["value", "etag", "version"][chance.below(3)];
            let part = if unasked.contains(&part) { "value" } else { part };
            let expected = &known.read(key, &Json::Null)[part];
            let part = if expected.is_null() { "value" } else { part };
            ("put", json!(key), json!({"value": value, format!("if_{part}"): expected}))
        }
        _ => ("put", json!(key), value),
    }
}

/// The operations of a store, and its first keys. A faulty one sometimes goes back to an earlier state.
fn draw(seed: u64, count: usize, is_faulty: bool) -> (Vec<Op>, Option<Value>) {
    let chance = &mut Chance(seed);
    let mut hidden = vec!["etag", "version", "mod_revision", "revision", "previous"];
    hidden.retain(|_| chance.below(3) > 0);
    let values = [3, 1_000][chance.below(2)];
    let missing = [Json::Null, json!("")][chance.below(2)].clone();

    let mut states = vec![Store { revision: 1, ..Store::default() }];
    let initial = (chance.below(4) == 0).then(|| {
        states[0].keys.insert("a".to_owned(), (json!(1), 1, 1));
        Value::map(vec![(Value::text("a"), Value::Int(1))]).unwrap()
    });

    // The model does not expect that a write gets a version again which no answer shows with its value.
    let mut unasked = hidden.clone();
    if !is_faulty {
        unasked.push("version");
    }

    let mut ops = Vec::new();
    for nth in 0..count {
        let earlier = states[nth.saturating_sub(chance.below(4))].clone();
        let (function, key, argument) = draw_request(&earlier, &unasked, values, chance);
        let moment = 100 + 10 * nth;
        let invoked = moment - chance.below(15);
        let mut op = Op { function: function.to_owned(), key, argument, answer: None, invoked, completed: moment + 1 };
        op.completed += chance.below(15);

        let mut store = if is_faulty && chance.below(4) == 0 { earlier } else { states[nth].clone() };
        let mut answer = store.serve(&op, &missing);
        answer["revision"] = store.revision.into();
        answer.as_object_mut().unwrap().retain(|name, _| !hidden.contains(&&**name));

        // A write that timed out is lost, or takes effect, also long after its client gave up.
        match chance.below(12) {
            0 => store = states[nth].clone(),
            1 => (op.invoked, op.completed) = (op.invoked - 50, op.completed - 50),
            _ => op.answer = Some(answer),
        }
        states.push(store);
        ops.push(op);
    }
    (ops, initial)
}

#[test]
fn a_correct_store_has_no_stale_answer() {
    let histories = crate::effort::histories(3_000);
    let mut fitting = 0;
    for seed in 0..histories {
        let (ops, initial) = draw(seed, 30, false);
        let Some(verdict) = judged(&history(&ops), initial, NO_SEARCH) else { continue };
        assert_ne!(verdict.word(), "invalid", "seed {seed}: {verdict:?}\n{ops:#?}");
        fitting += 1;
    }
    assert!(fitting * 2 > histories, "{fitting}");
}

#[test]
fn the_search_confirms_each_stale_answer() {
    let mut invalid = 0;
    let mut stale = 0;
    for seed in 0..crate::effort::histories(6_000) {
        let (ops, initial) = draw(seed, 9, true);
        let history = history(&ops);
        let Some(searched) = judged(&history, initial.clone(), Budget::default()) else { continue };
        invalid += usize::from(searched.word() == "invalid");

        if let Some(Verdict::Invalid(found)) = judged(&history, initial, NO_SEARCH) {
            let confirmed = searched.anomalies().first().filter(|first| first.proof.len() == 1);
            assert!(confirmed.is_some(), "seed {seed}: {found:?}\n{ops:#?}");
            stale += 1;
        }
    }
    assert!(invalid > 50 && stale * 2 > invalid, "{stale} of {invalid}");
}

#[test]
fn writes_that_timed_out_hide_no_stale_answer() {
    let timeouts: String =
        (0..30).map(|nth| format!("put x {0} ?; put y{0} 1 ?; increment n {0} ?; ", 100 + nth)).collect();
    for (text, name, proof, sources) in [
        ("put x 1 null; put x 2 null; get x null 1", "stale-read", &[1, 2][..], &[0][..]),
        ("put x 1 ?; get x null 1; put x 2 null; get x null 1", "stale-read", &[1, 2, 3], &[0]),
        ("put z 1 null; delete z null null; exists z null true", "stale-read", &[1, 2], &[0]),
        (r#"put-many - {"x":1,"z":1} null; scan - {"from":"z"} []"#, "stale-read", &[0, 1], &[]),
        (r#"put x 1 {"revision":5}; get z null {"value":null,"revision":4}"#, "stale-read", &[0, 1], &[]),
        ("increment n 7 8; get n null 6", "stale-read", &[0, 1], &[]),
        (r#"append t "a" ?; append t "b" "ab"; get t null "a""#, "stale-read", &[1, 2], &[]),
        (
            r#"put x 1 {"etag":"a"}; put x 2 {"etag":"b"}; put x {"value":3,"if_etag":"a"} true"#,
            "nonlinearizable",
            &[1, 2],
            &[0],
        ),
        ("put x 1 null; get x null 9", "nonlinearizable", &[0, 1], &[]),
    ] {
        let verdict = judged(&history(&in_turn(&format!("{timeouts}{text}"))), None, NO_SEARCH).expect("it fits");
        let [anomaly] = verdict.anomalies() else { panic!("{text}: {verdict:?}") };
        let rows = [&anomaly.proof, &anomaly.sources].map(|ids| Vec::from_iter(ids.iter().map(|id| id.row() - 90)));
        assert_eq!((anomaly.name, &*rows[0], &*rows[1]), (name, proof, sources), "{text}");
    }
}

#[test]
fn an_overlapping_read_of_the_old_value_hides_no_stale_read() {
    let mut ops = in_turn("put x 1 null; put x 2 null; get x null 1; get x null 1");
    ops[1].completed = ops[2].invoked + 1;
    ops[2].completed = ops[1].completed;
    assert_eq!(judged(&history(&ops), None, NO_SEARCH).expect("it fits").word(), "invalid");
}
