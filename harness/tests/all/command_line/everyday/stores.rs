//! Compares the model `store` with a brute force, which runs a plain store in every order of the operations.

use std::collections::BTreeMap;

use fastrand::Rng;
use serde_json::{Value, json};

use super::{seeds, verdicts};

const MAX_CALLS: usize = 7;

#[derive(Clone, Default)]
struct Store {
    /// The value and the etag of each key.
    keys: BTreeMap<String, (i64, Value)>,
    revision: u64,
}

struct Call {
    input: Value,
    /// `None` after a timeout.
    output: Option<Value>,
    start: usize,
    end: usize,
}

fn key_of(input: &Value) -> String {
    input["key"].as_str().unwrap_or_default().to_owned()
}

impl Store {
    fn allows(&self, input: &Value) -> bool {
        let held = self.keys.get(&key_of(input));
        input.get("if_absent").is_none_or(|_| held.is_none())
            && input.get("if_value").is_none_or(|value| held.is_some_and(|held| *value == held.0))
            && input.get("if_etag").is_none_or(|etag| held.is_some_and(|held| *etag == held.1))
    }

    /// Fails if another value would keep the etag.
    fn put(&mut self, input: &Value, value: i64, etag: &Value) -> Option<()> {
        let old = self.keys.insert(key_of(input), (value, etag.clone()));
        old.is_none_or(|old| old.0 == value || old.1 != *etag).then_some(())
    }

    /// The answer with all its parts, except for the revision.
    fn serve(&mut self, input: &Value, etag: &Value) -> Option<Value> {
        let steps = input["value"].as_array().into_iter().flatten();
        if !steps.clone().chain([input]).all(|step| self.allows(step)) {
            return Some(json!({"applied": false}));
        }

        let (old, old_etag) = self.keys.get(&key_of(input)).cloned().unzip();
        let answer = match input["op"].as_str()? {
            "get" => return Some(json!({"value": old, "etag": old_etag})),
            "scan" => {
                let inside =
                    self.keys.range(input["from"].as_str()?.to_owned()..).take(input["limit"].as_u64()? as usize);
                return Some(json!({"value": Vec::from_iter(inside.map(|(key, (value, _))| json!([key, value])))}));
            }
            "delete" if self.keys.remove(&key_of(input)).is_none() => return Some(json!({"existed": false})),
            "delete" => json!({"existed": true}),
            "increment" => {
                let sum = old.unwrap_or(0) + input["value"].as_i64()?;
                self.put(input, sum, etag)?;
                json!({"value": sum, "etag": etag})
            }
            "batch" => {
                steps.into_iter().try_for_each(|step| self.put(step, step["value"].as_i64()?, etag))?;
                json!({"applied": true})
            }
            _ => {
                self.put(input, input["value"].as_i64()?, etag)?;
                json!({"applied": true, "previous": old, "etag": etag})
            }
        };
        self.revision += 1;
        Some(answer)
    }

    fn after(mut self, call: &Call, etag: &Value) -> Option<Store> {
        let answer = self.serve(&call.input, etag)?;
        for (name, shown) in call.output.iter().filter_map(Value::as_object).flatten() {
            if name == "revision" {
                self.revision = shown.as_u64().filter(|shown| *shown >= self.revision)?;
            } else if answer.get(name) != Some(shown) {
                return None;
            }
        }
        Some(self)
    }
}

fn etag(nth: usize) -> Value {
    format!("e{nth}").into()
}

/// A write may get any etag that its answer does not rule out.
fn has_order(store: &Store, left: &[&Call], has_etags: bool) -> bool {
    let Some(deadline) = left.iter().filter(|call| call.output.is_some()).map(|call| call.end).min() else {
        return true;
    };

    (0..left.len()).filter(|at| left[*at].start <= deadline).any(|at| {
        let call = left[at];
        let others = [&left[..at], &left[at + 1..]].concat();
        let unseen = etag(MAX_CALLS + left.len());
        let etags = match &call.output {
            Some(output) => vec![output.get("etag").cloned().unwrap_or(unseen)],
            None => (0..MAX_CALLS).filter(|_| has_etags).map(etag).chain([unseen]).collect(),
        };
        etags.iter().filter_map(|etag| store.clone().after(call, etag)).any(|next| has_order(&next, &others, has_etags))
    })
}

fn draw_put(key: &str, has_etags: bool, rng: &mut Rng) -> Value {
    let mut put = json!({"op": "put", "key": key, "value": rng.i64(1..4)});
    match rng.u8(..6) {
        0 => put["if_absent"] = true.into(),
        1 => put["if_value"] = rng.i64(1..4).into(),
        2 | 3 if has_etags => put["if_etag"] = etag(rng.usize(..3)),
        _ => {}
    }
    put
}

fn draw_input(has_etags: bool, rng: &mut Rng) -> Value {
    let key = ["a", "a", "b"][rng.usize(..3)];
    match rng.u8(..10) {
        0 | 1 => json!({"op": "get", "key": key}),
        2 => json!({"op": "delete", "key": key}),
        3 => json!({"op": "increment", "key": key, "value": 1}),
        4 => json!({"op": "scan", "from": key, "limit": rng.u8(1..3)}),
        5 if !has_etags => json!({"op": "batch", "value": (["a", "b"].map(|key| draw_put(key, false, rng)))}),
        _ => draw_put(key, has_etags, rng),
    }
}

/// The calls of a store that sometimes forgets a change.
fn draw_calls(has_etags: bool, rng: &mut Rng) -> Vec<Call> {
    let parts = [("etag", has_etags), ("previous", rng.bool()), ("revision", rng.bool())];
    let mut store = Store { revision: 1, ..Store::default() };
    let mut calls = Vec::new();

    for nth in 0..MAX_CALLS {
        let is_last = nth + 1 == MAX_CALLS;
        let input = if is_last { json!({"op": "get", "key": "a"}) } else { draw_input(has_etags, rng) };

        let mut next = store.clone();
        let mut output = next.serve(&input, &etag(nth)).expect("each etag is new");
        output["revision"] = next.revision.into();
        output.as_object_mut().expect("an answer has parts").retain(|name, _| !parts.contains(&(name, false)));
        if rng.u8(..4) > 0 {
            store = next;
        }

        let moment = 100 + 10 * nth;
        let output = (is_last || rng.u8(..6) > 0).then_some(output);
        calls.push(Call { input, output, start: moment - rng.usize(..20), end: moment + rng.usize(..20) });
    }
    calls
}

fn line((client, Call { input, output, start, end }): (usize, &Call)) -> String {
    let output = output.clone().unwrap_or_else(|| json!({"error": "timeout"}));
    json!({"client": client, "input": input, "output": output, "call": start, "return": end}).to_string() + "\n"
}

#[test]
fn the_store_agrees_with_a_brute_force() {
    let case = |seed: u64| {
        let has_etags = seed.is_multiple_of(2);
        let calls = draw_calls(has_etags, &mut Rng::with_seed(seed));
        let is_valid = has_order(&Store::default(), &Vec::from_iter(&calls), has_etags);
        (calls.iter().enumerate().map(line).collect::<String>(), if is_valid { "valid" } else { "invalid" })
    };
    let cases: Vec<_> = seeds().map(case).collect();

    // Confirmed, so that no verdict is held back for another meaning of these results.
    let options = ["--model", "store", "--rename", "increment:result=value"];
    let files: Vec<&str> = cases.iter().map(|(file, _)| &**file).collect();
    for ((file, expected), verdict) in cases.iter().zip(verdicts(&options, &files)) {
        assert_eq!(verdict, *expected, "\n{file}");
    }

    let valid = cases.iter().filter(|(_, verdict)| *verdict == "valid").count();
    assert!((cases.len() / 5..=cases.len() * 4 / 5).contains(&valid), "{valid} are valid");
}
