//! Writes packed operations with one argument and one result, and notes what that leaves out.

use shakedown_history::internal::{StoreFunction, is_acknowledgement, is_zero};
use shakedown_history::{History, Operation, OperationId, Outcome, Value, ValueId};

use crate::account::Account;
use crate::formats::column::has_result;
use crate::formats::detail::{map_of, returns_data};
use crate::mapping::{Tool, is_packed};
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::renaming::{Renaming, Target};
use crate::words::says_ok;

/// The named parts of a packed value that are still to be written.
#[derive(Default)]
pub(super) struct Parts(Vec<(Box<str>, Value)>);

impl Parts {
    /// `None` for a value that is not packed.
    pub(crate) fn new(history: &History, value: ValueId) -> Option<Parts> {
        let item = history.item(value);
        let Value::Map(fields) = is_packed(item).then(|| item.to_value())? else { return None };
        let named = |(name, content)| if let Value::Text(name) = name { Some((name, content)) } else { None };
        Some(Parts(fields.into_iter().filter_map(named).collect()))
    }

    pub(crate) fn get(&self, name: &str) -> Option<&Value> {
        self.0.iter().find(|(known, _)| **known == *name).map(|(_, content)| content)
    }

    fn take(&mut self, name: &str) -> Option<Value> {
        let at = self.0.iter().position(|(known, _)| **known == *name)?;
        Some(self.0.remove(at).1)
    }

    fn is_false(&mut self, name: &str) -> bool {
        self.take(name) == Some(Value::Bool(false))
    }

    fn into_map(self) -> Value {
        map_of(self.0.into_iter().map(|(name, content)| (Value::Text(name), content)).collect())
    }
}

pub(super) struct Lowering<'a> {
    account: &'a mut Account,
    renaming: &'a Renaming,
    /// True if some put answers OK, and the first that answers nothing. Together, they are the answers of Redis.
    has_ok: bool,
    first_empty: Option<OperationId>,
}

impl Lowering<'_> {
    pub(crate) fn apply(draft: &History, account: &mut Account, renaming: &Renaming) -> History {
        let mut lowering = Lowering { account, renaming, has_ok: false, first_empty: None };
        let mut history = draft.clone();

        for operation in draft.operations() {
            let [asked, answered] = [operation.argument_id(), operation.result_id()].map(|id| Parts::new(draft, id));
            if asked.is_none() && answered.is_none() {
                continue;
            }

            let argument = match asked {
                Some(parts) => lowering.argument(operation, parts),
                None => draft.item(operation.argument_id()).to_value(),
            };
            let result = match answered {
                Some(parts) => lowering.result(operation, &argument, parts),
                None if operation.result_id() == operation.argument_id() => Some(argument.clone()),
                None if lowering.is_echo(operation) => Some(argument.clone()),
                None => Some(draft.item(operation.result_id()).to_value()),
            };

            let row = operation.id().row();
            let columns = history.columns_mut();
            if result.is_none() {
                columns.outcome[row] = Outcome::Fail;
            }
            columns.result[row] = columns.values.intern(result.unwrap_or_else(|| argument.clone()));
            columns.argument[row] = columns.values.intern(argument);
        }

        if let (true, Some(refusal), false) = (lowering.has_ok, lowering.first_empty, lowering.is_declared()) {
            lowering.drop(draft.operation(refusal), Parts(vec![("result".into(), Value::Nil)]));
        }
        history
    }

    fn is_declared(&self) -> bool {
        self.renaming.mapping().is_some()
    }

    fn is_lab(&self) -> bool {
        self.account.draft.tool == Some(Tool::Lab)
    }

    fn is_echo(&self, operation: Operation<'_>) -> bool {
        self.account.draft.has_whole_operations && !has_result(operation.function())
    }

    fn argument(&mut self, operation: Operation<'_>, mut parts: Parts) -> Value {
        if self.renaming.target == Target::Raw {
            return parts.into_map();
        }

        let value = parts.take("value").unwrap_or_default();
        let version = self.is_lab().then(|| parts.take("if_version")).flatten();
        self.drop(operation, parts);
        version.into_iter().fold(value, |value, version| versioned("if-version", version, value))
    }

    /// Returns `None` if the operation did not take effect, and a plain model has no answer for that.
    fn result(&mut self, operation: Operation<'_>, argument: &Value, mut parts: Parts) -> Option<Value> {
        let result = if has_result(operation.function()) {
            self.of_read(operation.function(), &mut parts)
        } else {
            self.of_write(operation, argument, &mut parts)
        };

        if self.renaming.target == Target::Raw && !parts.0.is_empty() {
            parts.0.extend(result.map(|result| ("value".into(), result)));
            return Some(parts.into_map());
        }
        // A completion may repeat the conditions, and a write that changed nothing has no new version.
        let is_refused = result.as_ref().is_none_or(|result| *result == Value::Bool(false));
        parts.0.retain(|(name, content)| {
            let is_repeated = name.starts_with("if_") && is_packed(operation.history().item(operation.argument_id()));
            let is_stated = **name == *"existed" && self.is_declared();
            !is_repeated && (is_stated || !is_refused || !is_zero(content))
        });
        self.drop(operation, parts);
        result
    }

    fn of_read(&self, function: &str, parts: &mut Parts) -> Option<Value> {
        let value = parts.take("value");
        let mut value = parts.take("result").or(value).unwrap_or_default();
        if parts.is_false("applied") {
            // A completion without a function does not know that "not found" is an answer.
            let has_missed = parts.is_false("existed");
            match function {
                "txn" | "transaction" | "tx" => return None,
                _ if !is_zero(&value) => parts.0.push(("applied".into(), Value::Bool(true))),
                _ if has_missed && !matches!(function, "acquire" | "lock" | "contains") => value = Value::Nil,
                "acquire" | "lock" | "contains" | "exists" => value = Value::Bool(false),
                _ => return None,
            }
        }

        Some(match self.is_lab().then(|| parts.take("version")).flatten() {
            Some(version) if is_zero(&version) && is_zero(&value) => versioned("version", version, Value::Nil),
            Some(version) => versioned("version", version, value),
            None => value,
        })
    }

    fn of_write(&mut self, operation: Operation<'_>, argument: &Value, parts: &mut Parts) -> Option<Value> {
        let name = operation.function();
        let function = StoreFunction::named(name);
        let echo = parts.take("value");
        let mut result = parts.take("result");
        if self.renaming.of_result(name) == Some(IGNORED) {
            result = None;
        }
        if self.renaming.target == Target::Raw {
            return result.or(echo).or(Some(Value::Nil));
        }

        // For a set, it says whether the element was new, or was there.
        if matches!(name, "add" | "remove")
            && self.is_declared()
            && result.is_none()
            && let Some(applied) = parts.take("applied")
        {
            return Some(applied);
        }

        let is_refused = parts.is_false("applied");
        let is_conditional = function == Some(StoreFunction::Cas) || self.is_lab();
        match function {
            _ if is_refused && self.is_lab() && parts.is_false("existed") => return Some(Value::text("no-key")),
            Some(StoreFunction::Cas) if is_refused => {
                // A missing key says more than that the condition did not hold.
                self.account.beyond_plain.has_fields |= parts.take("existed").is_some();
            }
            Some(StoreFunction::Delete) if !is_refused && let Some(existed) = parts.take("existed") => {
                return Some(existed);
            }
            _ => {}
        }
        if is_refused {
            parts.0.extend(result.filter(|result| !is_zero(result)).map(|result| ("result".into(), result)));
            return is_conditional.then_some(Value::Bool(false));
        }

        let is_alone = echo.is_none() && !self.account.draft.has_whole_operations;
        let echo = echo.unwrap_or_else(|| argument.clone());
        let Some(result) = result.map(|result| self.with_truth(name, result)) else { return Some(echo) };
        if function == Some(StoreFunction::Put) && (result != echo || result == Value::text("OK")) {
            self.has_ok |= says_ok(&result);
            if is_zero(&result) && is_acknowledgement(&result) {
                self.first_empty.get_or_insert(operation.id());
            }
        }

        let may_be_data = function.is_some_and(returns_data);
        let has_truth = function == Some(StoreFunction::Delete) || matches!(name, "add" | "release" | "unlock");
        let has_meaning = match self.renaming.of_result(name) {
            Some("value") => self.is_declared() && function == Some(StoreFunction::Append),
            meaning => matches!(meaning, Some("previous" | "ok-or-nil")),
        };
        match result {
            _ if has_meaning => parts.0.push(("result".into(), result)),
            Value::Bool(_) if has_truth => return Some(result),
            Value::Bool(false) if is_conditional => return Some(result),
            Value::Bool(false) if echo != result => return None,
            _ if is_acknowledgement(&result) || says_ok(&result) || result == echo && !may_be_data => {}
            _ if is_alone && (!may_be_data || *argument == Value::Nil && name == "add") => return Some(result),
            _ => parts.0.push(("result".into(), result)),
        }
        Some(echo)
    }

    /// For a set, true says that a write has changed it. The 1 of an `add` may be a sum, so it counts as true only if the
    /// user says so.
    fn with_truth(&self, function: &str, result: Value) -> Value {
        let truth = match result {
            Value::Bool(truth) => truth,
            Value::Int(count @ (0 | 1)) => count == 1,
            _ => return result,
        };
        match (function, self.renaming.of_result(function)) {
            ("add" | "remove", Some("applied")) | ("remove", Some("existed")) => Value::Bool(truth),
            ("add", Some("existed")) => Value::Bool(!truth),
            _ => result,
        }
    }

    /// Notes the parts that the plain history lacks.
    fn drop(&mut self, operation: Operation<'_>, parts: Parts) {
        let function = operation.function();
        for (name, _) in parts.0 {
            let beyond = &mut self.account.beyond_plain;
            beyond.has_fields = true;

            let question = if *name == *"result" {
                OpenQuestion::for_unused_result(function, operation.index()).at_stake(Stake::Open, Stake::None)
            } else if beyond.dropped.iter().all(|known| known.subject != *name) {
                let finding = format!(
                    "`{name}` of the {function} #{} was ignored: only the model `store` judges it",
                    operation.index()
                );
                OpenQuestion::new(finding, &name, IGNORED, &[]).at_stake(Stake::Open, Stake::Open)
            } else {
                continue;
            };
            if beyond.dropped.iter().all(|known| known.subject != question.subject) {
                beyond.dropped.push(question);
            }
        }
    }
}

/// The notation of registers with versions.
fn versioned(name: &str, version: Value, value: Value) -> Value {
    map_of(vec![(Value::text(name), version), (Value::text("value"), value)])
}
