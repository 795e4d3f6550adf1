//! Finds the writes whose answer lacks a part that others have. Go's `omitempty` leaves out each zero, but other
//! recorders leave out what they do not know, so the user decides.
//!
//! ```text
//!   cas   {"Swapped":true}
//!   cas   {}                  ── omitted=zero ──►   {"Swapped":false}
//! ```

use std::collections::BTreeMap;

use shakedown_history::Value;
use shakedown_history::internal::{StoreFunction, is_zero};

use super::record::{Function, Parser, Part, Record};
use super::role::Role;
use crate::formats::column::Column;
use crate::formats::detail::{APPLIED, Detail, EXISTED};
use crate::question::{OMITTED, OpenQuestion, ZERO};
use crate::records::outcome::is_error;
use crate::renaming::Renaming;
use crate::words::Answer;

const SUCCESS: Role = Role::Of(Column::Success);
const STATUS: Role = Role::Of(Column::Type);

/// The writes of one function may answer differently if they have a condition.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Group {
    function: usize,
    is_conditional: bool,
}

/// The zero of each part that some answer of a group has.
struct Zeros(BTreeMap<Group, Vec<Part>>);

/// Asks about the omitted parts, or adds what the user has said that they mean.
pub(super) fn account(records: &mut [Record], parser: &mut Parser) {
    let zeros = Zeros::of(records, parser);
    if zeros.0.is_empty() {
        return;
    }

    for record in records.iter_mut().filter(|record| is_answered(record, &parser.renaming)) {
        let function = &parser.functions[record.function];
        for zero in zeros.lacking(record, function) {
            match parser.renaming.new_name(OMITTED) {
                Some(ZERO) => record.parts.push(zero),
                Some("info") => record.parts.push(Part { role: Role::Unknown, value: Value::Bool(true), ..zero }),
                Some(_) => {}
                None => {
                    let path = &parser.catalogue.fields[zero.field as usize].path;
                    let mut question = OpenQuestion::of_omitted_part(&function.name, path, &zero.value);
                    question.others.push("info");
                    parser.survey.ask(record.line as usize, question);
                }
            }
        }
    }
}

impl Zeros {
    fn of(records: &[Record], parser: &Parser) -> Zeros {
        let mut zeros: BTreeMap<Group, Vec<Part>> = BTreeMap::new();
        for record in records {
            let function = &parser.functions[record.function];
            for part in record.parts.iter().filter(|part| may_be_omitted(part.role) && !is_zero(&part.value)) {
                let group = Group::of(record, function);
                let is_known = zeros.get(&group).is_some_and(|known| known.iter().any(|zero| zero.role == part.role));
                if !is_known
                    && let Some(value) = zero_of(part, function, group)
                    && is_answered(record, &parser.renaming)
                {
                    zeros.entry(group).or_default().push(Part { value, ..*part });
                }
            }
        }
        Zeros(zeros)
    }

    fn lacking(&self, record: &Record, function: &Function) -> Vec<Part> {
        let group = Group::of(record, function);
        let has = |role| record.parts.iter().any(|part| part.role == role);
        let says_nothing = || !has(STATUS) && !record.parts.iter().any(|part| may_be_omitted(part.role));

        let expected = match self.0.get(&group) {
            Some(own) => &own[..],
            // If all writes with a condition were refused, only other writes show the flag.
            None if group.is_conditional && says_nothing() => self.any_flag().map_or(&[][..], std::slice::from_ref),
            None => &[],
        };
        let lacking = expected.iter().filter(|zero| !(has(zero.role) || zero.role == SUCCESS && has(STATUS)));
        lacking.map(|zero| Part { value: zero.value.clone(), ..*zero }).collect()
    }

    fn any_flag(&self) -> Option<&Part> {
        self.0.values().flatten().find(|zero| matches!(zero.role, Role::Detail(APPLIED) | SUCCESS))
    }
}

impl Group {
    fn of(record: &Record, function: &Function) -> Group {
        let is_condition =
            |part: &Part| matches!(part.role, Role::Detail(Detail::Condition(_))) && part.value != Value::Bool(false);
        let is_conditional = matches!(function.of_store, Some(StoreFunction::Cas | StoreFunction::PutIfAbsent))
            || record.parts.iter().any(is_condition);
        Group { function: record.function, is_conditional }
    }
}

fn may_be_omitted(role: Role) -> bool {
    matches!(role, Role::Of(Column::Result) | SUCCESS | Role::Detail(APPLIED | EXISTED | Detail::Answer("previous")))
}

/// `None` if the lack of this part says nothing. Reads have a rule of their own, and a write with a condition may show
/// a value only if it is refused.
fn zero_of(part: &Part, function: &Function, group: Group) -> Option<Value> {
    let is_flag = matches!(part.role, SUCCESS | Role::Detail(APPLIED | EXISTED));
    match (&part.value, function.of_store) {
        (_, Some(one)) if one.is_read() => None,
        (Value::Bool(_), _) => Some(Value::Bool(false)),
        (_, None) => None,
        _ if group.is_conditional || is_flag => None,
        (Value::Int(_), Some(one)) if one.is_counting() || one == StoreFunction::Delete => Some(Value::Int(0)),
        _ => Some(Value::Nil),
    }
}

/// True if the record has an end, and nothing in it says that the operation failed or timed out.
fn is_answered(record: &Record, renaming: &Renaming) -> bool {
    let says_otherwise = |part: &Part| match (part.role, &part.value) {
        (Role::Of(Column::Error), Value::Text(error)) => !error.is_empty() && is_error(error),
        (STATUS, Value::Text(word)) => Answer::named(renaming.outcome(word).unwrap_or(word)) != Some(Answer::Ok),
        (SUCCESS, flag) => *flag != Value::Bool(true),
        (Role::Unknown, flag) => !is_zero(flag),
        _ => false,
    };
    record.whole.is_none() && !record.span.is_open() && !record.parts.iter().any(says_otherwise)
}
