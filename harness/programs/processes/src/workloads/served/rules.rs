//! The `[rules]` of a system file, which its client program judges.

use serde::Deserialize;
use serde_json::{Value as Json, json};
use shakedown_checkers::check::{Question, Subject, check};
use shakedown_checkers::history::{EventPosition, NEVER, write_value};
use shakedown_checkers::model::ModelName;
use shakedown_checkers::{
    Anomaly, Budget, Claim, Consistency, History, Level, Operation, OperationId, Outcome, Rule, Undecided, Value,
    Verdict, read_rounds,
};
use shakedown_results::visible;
use shakedown_workloads::{Check, interned};

use super::own::Own;
use super::program::Program;
use crate::error::DefinitionError::{self, Invalid};
use crate::protocol::own_model::own_model;

pub(crate) const WRONG_FINAL_STATE: &str = "wrong-final-state";
const BROKEN_RULE: &str = "broken-rule";
const MODEL: Rule = Rule { name: "model", summary: "the system acts as one copy of the model's state" };

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Rules {
    /// The names of rules for all calls of a run.
    always: Vec<String>,
    /// The names of rules for each node's final reads.
    finally: Vec<String>,
    /// The names of rules that must hold in at least one run.
    sometimes: Vec<String>,
    /// The command of [your model](../histories/own-model.md), under which the calls must be linearizable. Its `input`
    /// is `{"f": TYPE, "value": OTHER FIELDS}`, and its `output` the reply without `type`.
    model: Option<Vec<String>>,
}

fn named<'a>(names: &'a [String], summary: &'static str) -> impl Iterator<Item = Rule> + 'a {
    names.iter().map(move |name| Rule { name: interned(name), summary })
}

impl Rules {
    /// Each rule counts in every mode.
    pub(crate) fn claims(&self) -> impl Iterator<Item = Claim> {
        let always = named(&self.always, "the client's rule for all calls");
        let finally = named(&self.finally, "the client's rule for the final reads");
        always.chain(finally).chain(self.model.iter().map(|_| MODEL)).map(Claim::Rule)
    }

    pub(super) fn goals(&self) -> Vec<Rule> {
        named(&self.sometimes, "the client's rule for at least one run").collect()
    }

    pub(super) fn is_final(&self, rule: Rule) -> bool {
        self.finally.iter().any(|name| name == rule.name)
    }

    pub(crate) fn validate(&self) -> Result<(), DefinitionError> {
        if self.claims().next().is_none() {
            return Err(Invalid(
                "[rules] has no `always`, `finally` or `model`, so nothing would be judged".to_owned(),
            ));
        }

        let names = [&self.always[..], &self.finally, &self.sometimes].concat();
        match names.iter().enumerate().find(|(at, name)| names[..*at].contains(name) || *name == MODEL.name) {
            Some((_, name)) => Err(Invalid(format!("[rules]: the name {name:?} is taken"))),
            None => Ok(()),
        }
    }
}

#[derive(Deserialize)]
struct Judgement {
    holds: bool,
    /// For a final rule: false while the service has background work that may change the answer.
    settled: Option<bool>,
    text: Option<String>,
    /// The `index` of each call that shows the violation.
    proof: Option<Vec<u64>>,
}

impl Judgement {
    fn into_violation(self, name: &'static str, rule: &str, history: &History, seen_in: Vec<OperationId>) -> Verdict {
        let mut proof = seen_in;
        let named = self.proof.unwrap_or_default();
        proof.extend(history.operations().filter(|call| named.contains(&call.index())).map(Operation::id));
        proof.sort_unstable();
        proof.dedup();

        let sentence = visible(&match self.text {
            Some(text) => format!("the rule \"{rule}\" is broken: {text:.1000}"),
            None => format!("the rule \"{rule}\" is broken"),
        });
        Verdict::Invalid(vec![Anomaly { name, proof, sentence, ..Anomaly::default() }])
    }
}

pub(super) fn checks(own: &Own) -> Vec<Check> {
    let check = |claim: Claim| {
        let own = own.clone();
        Check::claim(claim, move |history, budget| verdict(&own, claim, history, budget))
    };
    own.rules_of_file().claims().map(check).collect()
}

fn verdict(own: &Own, claim: Claim, history: &History, budget: &Budget) -> Verdict {
    let verdict = match claim {
        Claim::Rule(rule) if rule == MODEL => {
            by_model(own, history, budget).map_err(|error| own.program.mistake.set(error.to_string())).ok()
        }
        Claim::Rule(rule) if own.rules_of_file().is_final(rule) => finally(own, rule.name, history),
        _ => always(&own.program, claim.name(), history),
    };
    verdict.unwrap_or_else(|| Verdict::Unknown(Undecided { reason: format!("`{claim}` had no reads to judge") }))
}

pub(super) fn is_reached(program: &Program, goal: &str, history: &History) -> bool {
    judge(program, question(goal, history, NEVER)).is_some_and(|judgement| judgement.holds)
}

fn question(rule: &str, history: &History, end: EventPosition) -> Json {
    json!({"type": "judge", "rule": rule, "reads": [], "calls": calls_before(history, end)})
}

fn judge(program: &Program, question: Json) -> Option<Judgement> {
    program.ask(&[question])?.pop()
}

fn always(program: &Program, rule: &str, history: &History) -> Option<Verdict> {
    // A run that did not begin has nothing to judge.
    history.operations().find(|call| call.outcome() == Outcome::Ok)?;
    let judgement = judge(program, question(rule, history, NEVER))?;
    if judgement.holds {
        return Some(Verdict::Valid);
    }

    if judgement.proof.is_none()
        && let Some((call, earlier)) = turning_point(program, rule, history)
    {
        return Some(earlier.into_violation(BROKEN_RULE, rule, history, vec![call]));
    }
    Some(judgement.into_violation(BROKEN_RULE, rule, history, Vec::new()))
}

/// Bisects the history for a call before whose answer the rule held, and after which it did not.
fn turning_point(program: &Program, rule: &str, history: &History) -> Option<(OperationId, Judgement)> {
    let mut answered: Vec<_> = history.operations().filter(|call| call.outcome() != Outcome::Info).collect();
    answered.sort_by_key(|call| call.completed());
    let after = |call: &Operation<'_>| {
        program.try_to_ask::<Judgement>(&[question(rule, history, call.completed() + 1)]).ok()?.pop()
    };

    let turn = answered.partition_point(|call| after(call).is_none_or(|judgement| judgement.holds));
    let call = answered.get(turn)?;
    after(call).filter(|judgement| turn > 0 && !judgement.holds).map(|judgement| (call.id(), judgement))
}

/// Judges the reads of each node. Returns `None` if none has answered them all.
fn finally(own: &Own, rule: &str, history: &History) -> Option<Verdict> {
    let round = read_rounds::last(history)?;
    let is_read = |call: &Operation<'_>| round.contains(&call.invoked()) && call.outcome() == Outcome::Ok;
    let reads: Vec<_> = history.operations().filter(is_read).collect();
    let per_node = own.round().reads.len().max(1);

    let mut verdict = None;
    for of_node in reads.chunks_exact(per_node) {
        let mut question = question(rule, history, round.start);
        question["reads"] = of_node.iter().map(|read| call(*read, NEVER)).collect();

        let judgement = judge(&own.program, question)?;
        own.round().has_open_work |= judgement.settled == Some(false);
        if !judgement.holds {
            own.round().breaks_rule = true;
            let reads = of_node.iter().map(|read| read.id()).collect();
            return Some(judgement.into_violation(WRONG_FINAL_STATE, rule, history, reads));
        }
        verdict = Some(Verdict::Valid);
    }
    verdict
}

fn by_model(own: &Own, history: &History, budget: &Budget) -> Result<Verdict, Box<dyn std::error::Error>> {
    let words = own.rules_of_file().model.as_deref().unwrap_or_default();
    let (model, history) = own_model(own.program.start(words)?, history.clone())?;

    let mut question = Question::new(Subject::Objects(ModelName::External), Consistency::Level(Level::Linearizable));
    question.external = Some(model.clone());
    let answer = check(&history, &question, budget);
    model.confirm()?;
    Ok(answer.map_err(|misfit| misfit.to_string())?.verdict().clone())
}

/// The history as it was before an event.
pub(super) fn calls_before(history: &History, end: EventPosition) -> Json {
    history.operations().filter(|one| one.invoked() < end).map(|one| call(one, end)).collect()
}

fn call(operation: Operation<'_>, end: EventPosition) -> Json {
    let mut request = json_of(operation.argument()).as_object().cloned().unwrap_or_default();
    request.insert("type".to_owned(), operation.function().into());

    let outcome = match operation.outcome() {
        Outcome::Ok if operation.completed() < end => "ok",
        Outcome::Fail if operation.completed() < end => "fail",
        _ => "info",
    };
    json!({
        "index": operation.index(),
        "process": operation.process(),
        "request": request,
        "outcome": outcome,
        "reply": if outcome == "ok" { json_of(operation.result()) } else { json!({}) },
        "error": operation.error().map(json_of),
        "invoked_ns": operation.invoked_at(),
        "completed_ns": if outcome == "info" { None } else { operation.completed_at() },
    })
}

fn json_of(value: &Value) -> Json {
    let mut text = Vec::new();
    write_value(value, &mut text).expect("writing to a vector succeeds");
    serde_json::from_slice(&text).unwrap_or_default()
}
