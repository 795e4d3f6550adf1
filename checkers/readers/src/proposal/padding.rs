//! Finds the fields that a function does not use, in records that all have the same fields.
//!
//! ```text
//!   put    {"Value":"","Found":false}      a put finds nothing: both are padding
//!   get    {"Value":"","Found":false}      an answer
//! ```
//!
//! A bug that always happens looks like padding too. So a condition or an answer that has the name which the model
//! gives it, such as `if_revision` or `existed`, is judged in every write.

use shakedown_history::internal::StoreFunction;

use super::Proposer;
use super::function::{Function, Treatment, Use};
use super::role::{Place, Role};
use super::survey::Survey;
use crate::formats::column::{Column, has_result, is_lookup};
use crate::formats::detail::{APPLIED, Detail, EXISTED, IF_VALUE, PREVIOUS};
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::renaming::Target;
use crate::words::plain;

const SUCCESS: Role = Role::Of(Column::Success);
const RESULT: Role = Role::Of(Column::Result);
const VALUE: Role = Role::Of(Column::Value);
const VERSION: Role = Role::Detail(Detail::Answer("version"));

/// The decision about a field that is always zero in one function.
enum Zero {
    Judged,
    Padding,
    /// It could be a condition or an answer, so `--strict` refuses it.
    ListedPadding,
}

/// A [`Zero`] for one use of a field.
struct Ruling {
    /// The position of the function.
    function: usize,
    role: Role,
    /// The function and the path: `put:Found`.
    subject: String,
    zero: Zero,
    question: Option<OpenQuestion>,
}

/// The decisions that affect how records are decoded.
#[derive(PartialEq)]
struct Decisions {
    padding_by_function: Vec<Vec<usize>>,
    omissible_flag_by_function: Vec<Option<usize>>,
    /// The rules for an expected value depend on whether all functions have its field.
    shared_expectations: usize,
}

impl Proposer {
    /// Decides what needs several records, from those so far. They are read again afterwards. `is_complete` is true if no
    /// others follow. Returns the contents of their unused fields, and the questions that the decisions raise.
    pub(crate) fn settle(&mut self, is_complete: bool) -> Survey {
        // The outcomes may depend on the decisions.
        self.functions.iter_mut().for_each(|function| function.statements.clear());
        self.decide(is_complete)
    }

    /// Makes all decisions afresh, and returns a survey with their questions.
    fn decide(&mut self, is_complete: bool) -> Survey {
        self.survey = self.take_survey().into_contents();
        let uses = self.functions.iter_mut().flat_map(|function| &mut function.uses);
        uses.for_each(|one| one.treatment = Treatment::ByRole);

        for field in 0..self.catalogue.fields.len() {
            self.settle_counter(field, is_complete);
            self.settle_padding(field);
        }
        for position in 0..self.functions.len() {
            self.settle_values(position);
        }

        self.mapping = None;
        self.take_survey()
    }

    /// Settles again after further records. Returns `None` if that may change how the earlier ones are decoded.
    pub(crate) fn confirm(&mut self) -> Option<Survey> {
        let before = self.decisions();
        self.catalogue.fields.iter_mut().for_each(|field| field.is_shared = false);
        let survey = self.decide(true);
        (before == self.decisions() && !self.has_dismissed_counter).then_some(survey)
    }

    fn decisions(&self) -> Decisions {
        let expectations = self.catalogue.fields.iter().filter(|field| field.role == Role::Detail(IF_VALUE));
        Decisions {
            padding_by_function: self.functions.iter().map(padded_fields).collect(),
            omissible_flag_by_function: self.functions.iter().map(|function| function.omissible_flag).collect(),
            shared_expectations: expectations.filter(|field| field.is_shared).count(),
        }
    }

    fn uses_of(&self, field: usize) -> impl Iterator<Item = (&Function, &Use)> + Clone {
        let uses = self.functions.iter().flat_map(|function| function.uses.iter().map(move |one| (function, one)));
        uses.filter(move |(_, one)| one.field == field)
    }

    /// Decides whether a `version` or a `revision` is a counter of the store. A program's loses its role.
    fn settle_counter(&mut self, field: usize, is_complete: bool) {
        let known = &self.catalogue.fields[field];
        let Role::Detail(Detail::Answer(name @ ("version" | "revision"))) = known.role else { return };
        let uses = self.uses_of(field).filter(|(_, one)| one.role == known.role);
        let is_renamed =
            known.rank == 0 || uses.clone().any(|(its, _)| self.renaming.within(&its.name, &known.path).is_some());
        if is_renamed || self.renaming.target != Target::Plain {
            return;
        }
        let Some((_, first)) = uses.clone().next() else { return };

        // The signs of a counter. The version of a program is the same in all records, invocations included.
        let varies = uses.clone().any(|(_, one)| one.varies || one.first != first.first);
        let is_of_answer =
            (known.place != Place::Top || name == "revision") && uses.clone().any(|(_, one)| one.is_ever_set);
        let may_vary_later = !is_complete && !uses.clone().any(|(_, one)| one.is_in_invocations);
        let is_of_some = self.uses_of(field).count() < self.functions.len();
        let has_numbers = uses.into_iter().all(|(_, one)| one.is_number);

        if has_numbers && (varies || is_of_answer || may_vary_later || is_of_some) {
            let (owner, others): (_, &[_]) = match name {
                "version" if known.place == Place::Reply => ("key", &[]),
                "version" => ("key", &["if_version"]),
                _ => ("whole store", &["version"]),
            };
            let finding = format!("`{}` was taken as the {name} of the {owner} after each operation", known.path);
            self.survey.ask_for_store(0, OpenQuestion::new(finding, &known.path, name, others));
            return;
        }

        self.has_dismissed_counter = true;
        self.catalogue.fields[field].role = Role::None;
        self.functions.iter_mut().for_each(|function| function.uses.retain(|one| one.field != field));
    }

    /// Decides on the zeros of a field that the records of all functions have. One function alone shows no padding.
    fn settle_padding(&mut self, field: usize) {
        let mut functions = self.functions.iter().filter(|function| !function.is_fault);
        if functions.clone().count() < 2 || !functions.all(|function| self.always_has(function, field)) {
            return;
        }

        let rulings = self.rulings(field);
        self.catalogue.fields[field].is_shared = true;
        for ruling in rulings {
            self.apply_ruling(field, ruling);
        }
    }

    /// True if all records of a function may have a field. Of events, the invocations or all successes must have it.
    fn always_has(&self, function: &Function, field: usize) -> bool {
        let mut uses = function.uses.iter().filter(|one| one.field == field);
        uses.any(|one| self.has_operations || one.is_in_invocations || one.successes == function.successes)
    }

    /// Decides on each use in which a shared field is always zero, unless the user has named its meaning.
    fn rulings(&self, field: usize) -> Vec<Ruling> {
        let shared = self.shared(field);
        let path = &self.catalogue.fields[field].path;
        let is_left_empty = self.uses_of(field).any(|(_, one)| one.first.is_none());

        let mut rulings = Vec::new();
        for (function, one) in self.uses_of(field).filter(|(_, one)| !one.is_ever_set) {
            let is_named = self.renaming.within(&function.name, path).is_some()
                || one.role == RESULT && self.renaming.within(&function.name, "result").is_some();
            // Where other functions leave the field empty, a zero is an answer.
            let is_answer = is_left_empty
                && one.first.is_some()
                && (one.role == Role::Detail(EXISTED)
                    || one.role == RESULT && function.of_store == Some(StoreFunction::Delete));
            if is_named || is_answer {
                continue;
            }

            let subject = format!("{}:{path}", function.name);
            let (zero, question) = shared.decide(function, one, &subject);
            rulings.push(Ruling { function: function.position, role: one.role, subject, zero, question });
        }
        rulings
    }

    fn apply_ruling(&mut self, field: usize, Ruling { function, role, subject, zero, question }: Ruling) {
        if let Some(mut question) = question {
            // The events of a call share no struct, so a judged zero in one is seldom padding.
            if !self.has_operations && matches!(zero, Zero::Judged) && matches!(role, Role::Detail(_)) {
                question.for_invalid = question.for_invalid.min(Stake::Noted);
            }
            self.survey.ask(0, question);
        }

        match zero {
            Zero::Judged => return,
            Zero::ListedPadding => self.survey.list(&subject, 0),
            Zero::Padding => {}
        }
        let uses = self.functions[function].uses.iter_mut().filter(|one| one.field == field && one.role == role);
        uses.for_each(|one| one.treatment = Treatment::Padding);
    }

    /// Collects what all functions show about a field.
    fn shared(&self, field: usize) -> Shared {
        let is_get = |function: &&Function| function.of_store == Some(StoreFunction::Get);
        let mut of_gets = self.functions.iter().filter(is_get).flat_map(|function| &function.uses);
        Shared {
            name: plain(&self.catalogue.fields[field].name),
            place: self.catalogue.fields[field].place,
            setters: self.uses_of(field).filter(|(_, one)| one.is_ever_set).map(|(its, _)| its.of_store).collect(),
            has_conditional: self.functions.iter().any(Function::is_conditional),
            has_delete: self.functions.iter().any(|function| function.of_store == Some(StoreFunction::Delete)),
            reads_values: of_gets.any(|one| one.is_ever_set && [VALUE, RESULT].contains(&one.role)),
        }
    }

    /// Finds the value that only pads the result of a lookup, and the flag that some answers may leave out.
    fn settle_values(&mut self, position: usize) {
        let flag_of =
            |function: &Function| function.uses_with(SUCCESS).find(|one| one.is_ever_set).map(|one| one.field);
        let function = &self.functions[position];
        let has_outcomes = |role| function.uses_with(role).next().is_some();
        // If all writes with a condition were refused, only other writes show the flag.
        let shows_nothing = function.is_conditional() && !has_outcomes(RESULT) && !has_outcomes(Role::Detail(APPLIED));
        let flag = match flag_of(function) {
            // A read has no condition that an omitted flag could refuse.
            _ if function.of_store.is_some_and(StoreFunction::is_read) => None,
            None if shows_nothing => self.functions.iter().find_map(flag_of),
            flag => flag,
        };

        let function = &mut self.functions[position];
        function.omissible_flag = flag;

        // `op=get value=0 result=7`
        let has_results = function.uses_with(RESULT).any(|one| one.is_ever_set);
        if self.has_operations && has_results && is_lookup(&function.name) {
            let unset = function.uses.iter_mut().filter(|one| one.role == VALUE && !one.is_ever_set);
            unset.for_each(|one| one.treatment = Treatment::Padding);
        }
    }
}

fn padded_fields(function: &Function) -> Vec<usize> {
    function.uses.iter().filter(|one| one.treatment == Treatment::Padding).map(|one| one.field).collect()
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
}

fn is_conditional(function: Option<StoreFunction>) -> bool {
    matches!(function, Some(StoreFunction::Cas | StoreFunction::PutIfAbsent))
}

impl Shared {
    /// Decides on a field that is always zero in one function, and asks if a verdict may depend on that.
    fn decide(&self, function: &Function, one: &Use, subject: &str) -> (Zero, Option<OpenQuestion>) {
        let zero = one.first.as_deref().unwrap_or("nil");
        let is_false = zero.eq_ignore_ascii_case("false");
        let is_stated = !matches!(zero, "nil" | "");
        let ask = |finding: &str, assumed, other| {
            OpenQuestion::new(format!("`{subject}` {finding}"), subject, assumed, &[other])
        };

        if !self.pads(one.role, &function.name) {
            let question = match one.role {
                // `put ok=false` in every put, beside `get ok=true`
                SUCCESS if is_false && self.may_pad_success(&function.name) => {
                    let question = ask("was taken to fail each write, but it may be padding", "success", IGNORED);
                    Some(question.at_stake(Stake::Tried, Stake::Tried))
                }
                Role::Detail(EXISTED) if self.setters.is_empty() && is_stated => {
                    Some(ask("was taken as an answer, but it is never true", EXISTED.name(), IGNORED))
                }
                _ => None,
            };
            return (Zero::Judged, question);
        }

        // A null may be an answer, but a blank column is not.
        let is_blank = one.is_bare && one.first.is_none();
        let stake_if_judged = if is_blank { None } else { self.stake_if_judged(one.role, &function.name) };
        match (one.role, stake_if_judged) {
            // `put if_value=null` in every put
            (Role::Detail(IF_VALUE), Some(_)) if !is_stated => (Zero::ListedPadding, None),
            // `put if_revision=0`, `put existed=false` or `put previous=null` may be a bug that always happens.
            (Role::Detail(detail), Some(for_invalid)) if detail == PREVIOUS || is_stated && !detail.is_switch() => {
                // Taking a write as refused could hide its loss.
                let for_valid = if detail == APPLIED { Stake::Tried } else { Stake::None };
                let question =
                    ask(&format!("was judged, but it is always {zero} and may be padding"), detail.name(), IGNORED);
                (Zero::Judged, Some(question.at_stake(for_valid, for_invalid)))
            }
            // `if_absent=false` asks for nothing, and an empty field says nothing.
            (_, Some(_)) => (Zero::Padding, None),
            // `result=false` refuses a write, though a put or an append is hardly refused every time.
            (RESULT, _) if is_false => {
                let is_blind = matches!(function.of_store, Some(StoreFunction::Put | StoreFunction::Append));
                let question = ask("was taken to refuse each write, but it may be padding", "result", IGNORED);
                (Zero::Judged, is_blind.then(|| question.at_stake(Stake::Open, Stake::Tried)))
            }
            // `delete found=false`, beside `get found=true`
            (Role::Detail(EXISTED), _) if is_false && function.of_store == Some(StoreFunction::Delete) => {
                let question = ask("was taken as padding, because it is never true", IGNORED, EXISTED.name());
                (Zero::ListedPadding, Some(question.at_stake(Stake::Noted, Stake::None)))
            }
            // `put version=0` in a flat record may be the expected version.
            (VERSION, _) if zero == "0" && self.place == Place::Top && !function.is_conditional() => {
                let question = ask("was ignored, because it is always 0", IGNORED, "if_version");
                (Zero::ListedPadding, Some(question.at_stake(Stake::Tried, Stake::None)))
            }
            // These could be conditions or answers too: `put prev=null`, `put expected=0`, `put found=false`.
            (Role::Detail(PREVIOUS), _) => (Zero::ListedPadding, None),
            (Role::Detail(Detail::Condition(_)), _) if is_stated && !has_result(&function.name) => {
                (Zero::ListedPadding, None)
            }
            (Role::Detail(Detail::Answer(_)) | SUCCESS, _) if is_stated => (Zero::ListedPadding, None),
            _ => (Zero::Padding, None),
        }
    }

    /// A write may share its struct with a lookup, which alone sets `Ok`.
    fn may_pad_success(&self, name: &str) -> bool {
        self.place == Place::Reply && !has_result(name) && !is_conditional(StoreFunction::named(name))
    }

    /// True if the field may exist only for the functions that always have a condition.
    fn is_of_conditions(&self) -> bool {
        self.has_conditional && self.setters.iter().all(|setter| is_conditional(*setter))
    }

    /// The stake for `invalid` if the zero of this field is judged, or `None` unless a write has a use for it.
    /// Counters and etags of 0 were not recorded.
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
            // `existed` is judged, but `found` may belong to the lookups.
            Detail::Condition(_) | EXISTED | APPLIED | PREVIOUS if has_own_name => Some(Stake::Tried),
            _ => None,
        }
    }

    /// True if the field may mean nothing in a function in which it is always zero.
    fn pads(&self, role: Role, name: &str) -> bool {
        use StoreFunction::{Cas, Delete, Exists, Get, Swap};
        let function = StoreFunction::named(name);
        let is_of_conditions = self.is_of_conditions();

        match role {
            // A put may share the `Ok` or the `applied` of a cas.
            Role::Of(Column::Success) => self.place == Place::Reply && is_of_conditions && !is_conditional(function),
            Role::Detail(APPLIED) => is_of_conditions && !is_conditional(function),
            // If another function sets `found`, a delete may not report it.
            Role::Detail(EXISTED) if function == Some(Delete) => !self.setters.is_empty(),
            // If nothing sets it, it may be meant for deletes. Otherwise a get that returns values does not use it,
            // unless an `exists` shows that reads do.
            Role::Detail(EXISTED) if function == Some(Get) => {
                if self.setters.is_empty() {
                    self.has_delete
                } else {
                    self.reads_values && !self.setters.contains(&Some(Exists))
                }
            }
            Role::Detail(EXISTED) => function != Some(Exists),
            // A cas always has a condition, a swap a previous value, and a get the version or etag of its key.
            Role::Detail(Detail::Condition(_)) => {
                (self.has_conditional || !self.setters.is_empty()) && function != Some(Cas)
            }
            Role::Detail(PREVIOUS) => !self.setters.is_empty() && function != Some(Swap),
            Role::Detail(Detail::Answer(_)) => !self.setters.is_empty() && function != Some(Get),
            // These answer 0 if they are refused.
            Role::Of(Column::Result) if self.place == Place::Top && function == Some(StoreFunction::PutIfAbsent) => {
                false
            }
            Role::Of(Column::Result) if matches!(name, "release" | "unlock") => false,
            // A swap and an increment may really return 0, unlike other writes.
            Role::Of(Column::Result) => {
                !has_result(name) && !function.is_some_and(|one| one == Swap || one.is_counting())
            }
            // These need no value. But the `remove` of a set may be about the element 0.
            Role::Of(Column::Value) if self.place == Place::Request => {
                function.is_some_and(|one| one.is_read() || one.is_counting() || one == Delete && name != "remove")
            }
            Role::Of(Column::Value) => function == Some(Delete) && name != "remove",
            _ => false,
        }
    }
}
