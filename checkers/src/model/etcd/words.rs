//! Short forms of etcd's requests and responses: `[if k1 mod_revision 2 then put k1 a] → [revision 3]`.

use shakedown_history::internal::is_zero;

use super::notation::{content, field, is_set, items, kind_of, start_of, text};
use crate::history::Value;

#[derive(Default)]
struct Words(Vec<Value>);

impl Words {
    fn say(&mut self, word: &str) {
        self.0.push(Value::text(word));
    }

    /// Adds the fields that are set, each behind its word.
    fn fields(&mut self, map: &Value, names: &[(&str, &str)]) {
        for (name, word) in names.iter().filter(|(name, _)| !is_zero(field(map, name))) {
            self.say(word);
            self.0.extend((!is_set(map, name)).then(|| field(map, name).clone()));
        }
    }

    fn step(&mut self, kind: &str, asked: &Value) {
        self.say(kind);
        self.say(start_of(asked));
        if kind == "put" {
            self.0.push(content(field(asked, "Value")));
        }
        self.fields(asked, &[("End", "to"), ("WithPrefix", "as-prefix"), ("Limit", "limit")]);
        self.fields(asked, &[("Revision", "at-revision"), ("KeysOnly", "keys-only"), ("LeaseID", "lease")]);
    }

    fn transaction(&mut self, asked: &Value) {
        let conditions = items(field(asked, "Conditions"));
        for condition in conditions {
            self.say("if");
            self.say(start_of(condition));

            let before = self.0.len();
            self.fields(condition, &[("ExpectedRevision", "mod_revision"), ("ExpectedVersion", "version")]);
            if self.0.len() == before {
                self.say("absent");
            }
        }

        for (name, word) in [("OperationsOnSuccess", "then"), ("OperationsOnFailure", "else")] {
            let steps = items(field(asked, name));
            if !conditions.is_empty() && !steps.is_empty() {
                self.say(word);
            }
            steps.iter().map(kind_of).for_each(|(kind, asked)| self.step(kind, asked));
        }
    }
}

pub(super) fn request(asked: &Value) -> Value {
    let mut words = Words::default();
    match text(field(asked, "Type")) {
        "range" => words.step("range", field(asked, "Range")),
        "txn" => words.transaction(field(asked, "Txn")),
        kind => {
            words.say(kind);
            for name in ["LeaseGrant", "LeaseRevoke", "Compact"] {
                words.fields(field(asked, name), &[("LeaseID", "lease"), ("Revision", "to")]);
            }
        }
    }
    Value::List(words.0.into())
}

pub(super) fn response(answer: &Value) -> Value {
    let mut words = Words::default();
    words.fields(field(answer, "Txn"), &[("Failure", "else")]);

    for result in items(field(field(answer, "Txn"), "Results")).iter().chain([field(answer, "Range")]) {
        for shown in items(field(result, "KVs")) {
            let mut entry = Words(vec![field(shown, "Key").clone(), content(field(shown, "Value"))]);
            entry.fields(shown, &[("Version", "version"), ("ModRevision", "mod_revision")]);
            words.0.push(Value::List(entry.0.into()));
        }
        words.fields(result, &[("Count", "count"), ("Deleted", "deleted")]);
        if let Value::Bool(has_more) = field(result, "More") {
            words.say(if *has_more { "more" } else { "no-more" });
        }
    }

    words.fields(answer, &[("ClientError", "error"), ("PersistedRevision", "revision")]);
    if *field(answer, "Revision") > Value::Int(0) {
        words.fields(answer, &[("Revision", "revision")]);
    }
    if words.0.is_empty() { Value::Nil } else { Value::List(words.0.into()) }
}
