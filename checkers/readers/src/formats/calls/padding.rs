//! Finds the fields that a function does not use, in records that all have the same fields.
//!
//! ```text
//!   put    {"Value":"","Found":false}      a put finds nothing: both are padding
//!   get    {"Value":"","Found":false}      an answer
//! ```
//!
//! A bug that always happens looks like padding too. So a condition or an answer that has the name which the model
//! gives it, such as `if_revision` or `existed`, is judged in every write.

use rustc_hash::{FxHashMap, FxHashSet};
use shakedown_history::Value;
use shakedown_history::internal::{StoreFunction, is_zero};

use super::record::{Parser, Part, Record};
use super::role::{Place, Role};
use crate::formats::column::{Column, has_result};
use crate::formats::detail::{APPLIED, Detail, EXISTED};
use crate::question::Stake;
use crate::words::{Answer, plain};

const VERSION: Role = Role::Detail(Detail::Answer("version"));

/// How a field occurs in the records of one function.
#[derive(Clone, Copy)]
struct Use {
    function: usize,
    role: Role,
    is_ever_set: bool,
    is_always_nil: bool,
}

#[derive(Default)]
pub(super) struct Padding {
    /// Pairs of a field and a function.
    unused: FxHashSet<(u32, usize)>,
    /// Such pairs in which `false` may be padding as well as a failure.
    doubtful: FxHashSet<(u32, usize)>,
    /// Such pairs that look like padding but are judged, each with the effect of that doubt on a violation.
    judged: FxHashMap<(u32, usize), Stake>,
    /// The fields that the records of several functions have, and whether any sets them.
    shared: FxHashMap<u32, bool>,
    /// The functions whose value only pads their result.
    with_only_results: FxHashSet<usize>,
}

impl Padding {
    /// A row of a table can't omit a field, so a blank cell states nothing.
    pub fn of(records: &[Record], parser: &Parser, is_table: bool) -> Padding {
        let mut uses: Vec<FxHashMap<usize, Use>> = vec![FxHashMap::default(); parser.catalogue.fields.len()];
        for Record { function, parts, .. } in records {
            for part in parts {
                let first = Use { function: *function, role: part.role, is_ever_set: false, is_always_nil: true };
                let known = uses[part.field as usize].entry(*function).or_insert(first);
                known.is_ever_set |= !is_zero(&part.value);
                known.is_always_nil &= part.value == Value::Nil;
            }
        }

        let reads_values = uses.iter().flat_map(FxHashMap::values).any(|one| {
            let is_get = parser.functions[one.function].of_store == Some(StoreFunction::Get);
            is_get && one.is_ever_set && matches!(one.role, Role::Of(Column::Value | Column::Result))
        });

        let mut padding = Padding { with_only_results: with_only_results(records, parser), ..Padding::default() };
        for (field, uses) in (0..).zip(&uses).filter(|(_, uses)| uses.len() > 1 && uses.len() == parser.functions.len())
        {
            let functions = |wanted: fn(&Use) -> bool| {
                uses.values().filter(|one| wanted(one)).map(|one| parser.functions[one.function].of_store).collect()
            };
            let shared = Shared {
                name: plain(&parser.catalogue.fields[field as usize].name),
                place: parser.catalogue.fields[field as usize].place,
                setters: functions(|one| one.is_ever_set),
                has_conditional: parser.functions.iter().any(|function| is_conditional(function.of_store)),
                has_delete: parser.functions.iter().any(|function| function.of_store == Some(StoreFunction::Delete)),
                reads_values,
                has_meaning: uses.values().any(|one| !matches!(one.role, Role::None | Role::Old | Role::Id)),
            };

            let is_left_empty = uses.values().any(|one| one.is_always_nil);
            for one in uses.values().filter(|one| !one.is_ever_set) {
                let name = &parser.functions[one.function].name;
                let is_named = |path: &str| parser.renaming.within(name, path).is_some();
                let is_explained = is_named(&parser.catalogue.fields[field as usize].path)
                    || one.role == Role::Of(Column::Result) && is_named("result");
                let is_blank = is_table && one.is_always_nil;
                match one.role {
                    _ if is_explained => {}
                    VERSION
                        if shared.setters.contains(&Some(StoreFunction::Get))
                            && begins_at_zero(records, parser, one) => {}
                    // Where other functions leave the cell empty, a 0 is an answer.
                    Role::Of(Column::Result)
                        if !one.is_always_nil
                            && is_left_empty
                            && StoreFunction::named(name) == Some(StoreFunction::Delete) => {}
                    Role::Detail(EXISTED) if !one.is_always_nil && is_left_empty => {}
                    role if shared.pads(role, name) => match shared.stake_if_judged(role, name) {
                        Some(stake) if !is_blank => _ = padding.judged.insert((field, one.function), stake),
                        _ => _ = padding.unused.insert((field, one.function)),
                    },
                    Role::Of(Column::Success) if shared.may_pad_success(name) => {
                        _ = padding.doubtful.insert((field, one.function))
                    }
                    _ => {}
                }
            }
            padding.shared.insert(field, !shared.setters.is_empty());
        }
        padding
    }

    pub fn is_unused(&self, field: u32, function: usize) -> bool {
        self.unused.contains(&(field, function))
    }

    pub fn is_doubtful(&self, field: u32, function: usize) -> bool {
        self.doubtful.contains(&(field, function))
    }

    pub fn stake_if_judged(&self, field: u32, function: usize) -> Option<Stake> {
        self.judged.get(&(field, function)).copied()
    }

    pub fn has_answers_in_result(&self, function: usize) -> bool {
        self.with_only_results.contains(&function)
    }

    pub fn is_shared(&self, field: u32) -> bool {
        self.shared.contains_key(&field)
    }

    pub fn is_never_set(&self, field: u32) -> bool {
        self.shared.get(&field) == Some(&false)
    }
}

/// A field that the records of all functions have.
struct Shared {
    /// In its [`plain`] spelling.
    name: String,
    place: Place,
    /// The functions in which it is ever more than zero.
    setters: Vec<Option<StoreFunction>>,
    /// True if some function always has a condition.
    has_conditional: bool,
    has_delete: bool,
    /// True if some get returns more than zero.
    reads_values: bool,
    /// True if some function has a use for it.
    has_meaning: bool,
}

/// The functions whose value is always zero, and stands beside each answer in the result. A word may be an outcome
/// instead of an answer.
fn with_only_results(records: &[Record], parser: &Parser) -> FxHashSet<usize> {
    let is_answer = |result: &Value| match result {
        Value::Text(word) => {
            !word.is_empty() && **word != *"empty" && Answer::named(parser.renaming.of(word)).is_none()
        }
        other => !is_zero(other),
    };

    let mut is_padded = vec![None; parser.functions.len()];
    for Record { function, parts, .. } in records {
        let is_padded = &mut is_padded[*function];
        if *is_padded == Some(false) {
            continue;
        }

        let of = |column| parts.iter().filter(move |part| part.role == Role::Of(column)).map(|part| &part.value);
        if !of(Column::Value).all(is_zero) {
            *is_padded = Some(false);
        } else if of(Column::Result).any(is_answer) {
            *is_padded = Some(of(Column::Value).any(|zero| *zero != Value::Nil));
        }
    }
    (0..is_padded.len()).filter(|function| is_padded[*function] == Some(true)).collect()
}

/// True for the version of a created key, if reads show values with the version 0, as in ZooKeeper.
fn begins_at_zero(records: &[Record], parser: &Parser, version: &Use) -> bool {
    let is_of = |function: usize, wanted| parser.functions[function].of_store == Some(wanted);
    let shows_zero = |read: &Record| {
        let has_value =
            |part: &Part| matches!(part.role, Role::Of(Column::Value | Column::Result)) && !is_zero(&part.value);
        read.parts.iter().any(|part| part.role == VERSION && part.value == Value::Int(0))
            && read.parts.iter().any(has_value)
    };
    is_of(version.function, StoreFunction::PutIfAbsent)
        && records.iter().any(|record| is_of(record.function, StoreFunction::Get) && shows_zero(record))
}

fn is_conditional(function: Option<StoreFunction>) -> bool {
    matches!(function, Some(StoreFunction::Cas | StoreFunction::PutIfAbsent))
}

impl Shared {
    /// A write may share its struct with a lookup, which alone sets `Ok`.
    fn may_pad_success(&self, name: &str) -> bool {
        self.place == Place::Reply && !has_result(name) && !is_conditional(StoreFunction::named(name))
    }

    /// True if the field may exist only for the functions that always have a condition.
    fn is_of_conditions(&self) -> bool {
        self.has_conditional && self.setters.iter().all(|setter| is_conditional(*setter))
    }

    /// Returns `None` unless a write has a use for the zero of this field. Counters and etags of 0 were not recorded.
    fn stake_if_judged(&self, role: Role, name: &str) -> Option<Stake> {
        let Role::Detail(detail) = role else { return None };
        let function = StoreFunction::named(name).filter(|function| !function.is_read())?;
        let has_own_name = self.name == plain(detail.name());

        match detail {
            Detail::Condition(_) if !self.is_of_conditions() => {
                // The condition 0 asks for a missing key, which a delete hardly does on purpose.
                let is_certain = has_own_name && function != StoreFunction::Delete;
                Some(if is_certain { Stake::Noted } else { Stake::Tried })
            }
            Detail::Condition(_) | EXISTED | APPLIED | Detail::Answer("previous") if has_own_name => Some(Stake::Tried),
            _ => None,
        }
    }

    /// True if the field may mean nothing in a function in which it is always zero.
    fn pads(&self, role: Role, name: &str) -> bool {
        use StoreFunction::{Cas, Delete, Exists, Get, Swap};
        let function = StoreFunction::named(name);
        let is_of_conditions = self.is_of_conditions();

        match role {
            Role::Of(Column::Success) => self.place == Place::Reply && is_of_conditions && !is_conditional(function),
            Role::Detail(APPLIED) => is_of_conditions && !is_conditional(function),
            Role::Detail(EXISTED) if function == Some(Delete) => !self.setters.is_empty(),
            Role::Detail(EXISTED) if function == Some(Get) => {
                if self.setters.is_empty() {
                    self.has_delete
                } else {
                    self.reads_values && !self.setters.contains(&Some(Exists))
                }
            }
            Role::Detail(EXISTED) => function != Some(Exists),
            Role::Detail(Detail::Condition(_)) => {
                (self.has_conditional || !self.setters.is_empty()) && function != Some(Cas)
            }
            Role::Detail(Detail::Answer("previous")) => !self.setters.is_empty() && function != Some(Swap),
            Role::Detail(Detail::Answer(_)) => !self.setters.is_empty() && function != Some(Get),
            // These answer 0 if they are refused.
            Role::Of(Column::Result) if self.place == Place::Top && function == Some(StoreFunction::PutIfAbsent) => {
                false
            }
            Role::Of(Column::Result) if matches!(name, "release" | "unlock") => false,
            Role::Of(Column::Result) => {
                !has_result(name) && !function.is_some_and(|one| one == Swap || one.is_counting())
            }
            Role::Of(Column::Value) if self.place == Place::Request => {
                function.is_some_and(|one| one.is_read() || one.is_counting() || one == Delete && name != "remove")
            }
            Role::Of(Column::Value) => function == Some(Delete) && name != "remove",
            Role::New => function != Some(Cas),
            Role::None | Role::Old | Role::Steps => self.has_meaning,
            _ => false,
        }
    }
}
