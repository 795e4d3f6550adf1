//! Suggests causes of a violation other than a bug in the system: errors in the recording, or missing options.

use std::collections::HashSet;

use shakedown_checkers::check::{InitialByKey, Question, Subject, check};
use shakedown_checkers::file::internal::spelled;
use shakedown_checkers::model::ModelKind;
use shakedown_checkers::transactions::Workload;
use shakedown_checkers::{Answer, Budget, Checked, History, Operation, Outcome, Value, Verdict};
use shakedown_history::internal::{parse_value, quoted, typed};

/// Number of operations up to which checking a second time is cheap.
const SHORT: usize = 200_000;

/// Number of possible initial values to try.
const TRIED: usize = 3;

/// Says how the question was understood where that is not obvious, and names each possible cause.
pub(super) fn hints(checked: &Checked, question: &Question) -> Vec<String> {
    let Checked { history, answer, budget, .. } = checked;
    let mut hints = Vec::new();
    if question.has_versions(history) {
        hints.push("the registers have versions: each change must raise the version of its key by one".to_owned());
    }
    hints.extend(initial_as_understood(history, question));
    hints.extend(causes(history, question, answer, budget));
    hints.extend(checked.unconfirmed.sentences());

    let earlier = match checked.earlier_reads {
        0 => return hints,
        1 => "1 read was".to_owned(),
        more => format!("{more} reads were"),
    };
    hints.push(format!("{earlier} not judged: replicas of such a counter may lag, so only the last reads count"));
    hints
}

/// Says how an object was understood, because it may be one value or a value for each key.
fn initial_as_understood(history: &History, question: &Question) -> Option<String> {
    const SHOWN: usize = 3;
    let whole @ Value::Map(entries) = question.initial.as_ref()? else { return None };
    if InitialByKey::new(history, question).is_none() {
        return Some(format!("--initial is taken as one value, {whole}, and not as a value for each key"));
    }

    let name = |key: &Value| if let Value::Text(key) = key { parse_value(key) } else { key.clone() };
    let mut shown: Vec<String> =
        entries.iter().take(SHOWN).map(|(key, value)| format!("key {} begins as {value}", name(key))).collect();
    shown.extend((entries.len() > SHOWN).then(|| format!("and so on for {} keys", entries.len())));
    Some(format!("--initial is taken as a value for each key: {}; all others as nil", shown.join(", ")))
}

fn causes(history: &History, question: &Question, answer: &Answer, budget: &Budget) -> Vec<String> {
    let anomalies = answer.verdict().anomalies();
    if anomalies.is_empty() {
        return Vec::new();
    }

    let shown = || anomalies.iter().flat_map(|anomaly| anomaly.operations()).map(|id| history.operation(id));
    let doubtful_failure = shown().find_map(doubtful_failure_hint);

    // The other hints check the history again.
    let is_short = history.len() <= SHORT;
    let mut hints = Vec::new();
    if is_short && doubtful_failure.is_none() {
        hints.extend(initial_value_hint(history, question, budget));
    }
    // With a value that stands for nothing, the nil of a proof is not the file's.
    let has_own_nil = history.missing().is_none() && shown().any(returned_nil);
    if is_short && hints.is_empty() && is_about_registers(question) && has_own_nil {
        hints.extend(unrecorded_reads_hint(history, question, budget));
    }

    hints.extend(doubtful_failure);
    hints
}

fn doubtful_failure_hint(operation: Operation<'_>) -> Option<String> {
    if operation.outcome() != Outcome::Fail {
        return None;
    }

    let error = operation.error()?.to_string();
    leaves_open(&error).then(|| {
        format!(
            "operation #{} is recorded as `fail` with the error {error}: without an answer the outcome is unknown, and must be recorded as `info`",
            operation.index()
        )
    })
}

fn initial_value_hint(history: &History, question: &Question, budget: &Budget) -> Option<String> {
    if question.initial.as_ref().is_some_and(|initial| *initial != Value::Nil) {
        return None;
    }

    let initial = beginnings(history, question).into_iter().find(|initial| {
        // The option is tried as it will be understood when it is typed.
        let question = question.starting_at(spelled(&parse_value(&typed(initial)), history));
        // Reads of nil may then go unjudged, which could hide a lost write.
        check(history, &question, budget)
            .is_ok_and(|again| *again.verdict() == Verdict::Valid && again.unrecorded_reads() == 0)
    })?;
    Some(format!("the history is valid if the initial value is {initial}: --initial {}", quoted(&typed(&initial))))
}

fn unrecorded_reads_hint(history: &History, question: &Question, budget: &Budget) -> Option<String> {
    let recorded = history.clone().forgetting(|id| returned_nil(history.operation(id)));
    let is_valid = check(&recorded, question, budget).is_ok_and(|again| *again.verdict() == Verdict::Valid);

    let hint = "the history is valid if nil means that a read was not recorded, as in Knossos; here nil is a value";
    is_valid.then(|| hint.to_owned())
}

fn returned_nil(operation: Operation<'_>) -> bool {
    operation.function() == "read" && operation.outcome() == Outcome::Ok && *operation.result() == Value::Nil
}

fn is_about_registers(question: &Question) -> bool {
    matches!(question.subject, Subject::Objects(model) if model.is_register())
}

/// True if the error says that the outcome is unknown.
fn leaves_open(error: &str) -> bool {
    let error = error.to_ascii_lowercase();
    let words = [
        "timeout",
        "timed out",
        "time-out",
        "timed-out",
        "deadline",
        "connection",
        "disconnected",
        "reset",
        "closed",
        "eof",
        "unknown",
        "indeterminate",
        "interrupted",
    ];
    // A refused connection means that the operation never started.
    words.iter().any(|word| error.contains(word)) && !error.contains("refused")
}

/// An access to a register: its key, and the value that was read, expected or written.
enum Access {
    Observed(Value, Value),
    Written(Value, Value),
}

/// Values that were read or expected before any write that could explain them. They may be initial values.
fn beginnings(history: &History, question: &Question) -> Vec<Value> {
    let accesses: fn(Operation<'_>) -> Vec<Access> = match question.subject {
        Subject::Objects(model) if model.is_register() => of_register,
        Subject::Objects(model) if model.kind() == ModelKind::Counter => {
            return sum_before_first_read(history).into_iter().collect();
        }
        Subject::Objects(model) if model.kind() == ModelKind::Store => return vec![Value::Int(0), Value::text("")],
        Subject::Transactions(Workload::RwRegister) => of_transaction,
        _ => return Vec::new(),
    };

    let mut search = InitialValueSearch::default();
    for operation in history.operations().filter(|operation| operation.outcome() != Outcome::Fail) {
        search.close(|observation| observation.ended < operation.invoked());
        if search.unexplained.len() >= TRIED {
            break;
        }
        search.add(operation, accesses(operation));
    }

    search.close(|_| true);
    search.unexplained.truncate(TRIED);
    search.unexplained
}

#[derive(Default)]
struct InitialValueSearch {
    written: HashSet<(Value, Value)>,
    /// A write that begins before the end of such an observation may still explain it.
    open: Vec<Observation>,
    unexplained: Vec<Value>,
}

struct Observation {
    key_and_value: (Value, Value),
    ended: u32,
}

impl InitialValueSearch {
    fn add(&mut self, operation: Operation<'_>, accesses: Vec<Access>) {
        let mut observed = Vec::new();
        for access in accesses {
            match access {
                Access::Written(key, value) => _ = self.written.insert((key, value)),
                Access::Observed(_, Value::Nil) => {}
                Access::Observed(key, value) => {
                    let key_and_value = (key, value);
                    if !self.written.contains(&key_and_value) {
                        observed.push(Observation { key_and_value, ended: operation.completed() });
                    }
                }
            }
        }

        // The new observations are added last, because an operation's own write does not explain its earlier read.
        self.open.retain(|observation| !self.written.contains(&observation.key_and_value));
        if operation.outcome() == Outcome::Ok {
            self.open.extend(observed);
        }
    }

    fn close(&mut self, is_over: impl Fn(&Observation) -> bool) {
        for Observation { key_and_value: (_, value), .. } in self.open.extract_if(.., |open| is_over(open)) {
            if !self.unexplained.contains(&value) {
                self.unexplained.push(value);
            }
        }
    }
}

fn of_register(operation: Operation<'_>) -> Vec<Access> {
    let key = operation.key().cloned().unwrap_or_default();
    match (operation.function(), operation.argument().as_pair()) {
        ("cas", Some((expected, new))) => {
            vec![Access::Observed(key.clone(), expected.clone()), Access::Written(key, new.clone())]
        }
        ("read", _) => vec![Access::Observed(key, operation.result().clone())],
        ("write", _) => vec![Access::Written(key, operation.argument().clone())],
        _ => Vec::new(),
    }
}

fn of_transaction(operation: Operation<'_>) -> Vec<Access> {
    let steps = if operation.outcome() == Outcome::Ok { operation.result() } else { operation.argument() };
    let Value::List(steps) = steps else { return Vec::new() };
    let access = |step: &Value| match step {
        Value::List(parts) => match &**parts {
            [Value::Text(word), key, value] if **word == *"r" => Some(Access::Observed(key.clone(), value.clone())),
            [Value::Text(word), key, value] if **word == *"w" => Some(Access::Written(key.clone(), value.clone())),
            _ => None,
        },
        _ => None,
    };
    steps.iter().filter_map(access).collect()
}

/// The initial value of a counter according to its first read, if nothing changed the counter at the same time.
fn sum_before_first_read(history: &History) -> Option<Value> {
    let is_answered = |one: &Operation<'_>| one.function() == "read" && one.outcome() == Outcome::Ok;
    let read = history.operations().find(is_answered)?;
    let Value::Int(mut initial) = *read.result() else { return None };
    let before = history.operations().take_while(|one| one.invoked() < read.completed());
    for change in before.filter(|one| one.function() != "read" && one.outcome() != Outcome::Fail) {
        let amount = match (change.function(), change.argument()) {
            ("add" | "increment", Value::Int(amount)) => *amount,
            ("decrement", Value::Int(amount)) => -amount,
            ("increment", Value::Nil) => 1,
            ("decrement", Value::Nil) => -1,
            _ => return None,
        };
        initial = initial.checked_sub(amount)?;
    }
    Some(Value::Int(initial))
}
