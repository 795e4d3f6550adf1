//! Finds the outcome of a record, and the tests by which a rule recognises all records that state it in the same way.

mod beside_type;
mod lacks;
mod own_model;

use shakedown_history::internal::StoreFunction;
use shakedown_history::{EventType, Value};

use super::Proposer;
use super::catalogue::{Catalogue, Field, Leaf};
use super::ending::{EXPECTED, Ending, test_of_error};
use super::function::{Function, Naming, Treatment};
use super::role::{Place, Role};
use super::survey::Survey;
use crate::formats::column::{Column, has_result};
use crate::formats::detail::APPLIED;
use crate::formats::event_type;
use crate::mapping::{Phase, Test, Tree};
use crate::problem::Problem;
use crate::question::{ANSWERED, IGNORED, OMITTED, OpenQuestion, STATUS, Stake, ZERO};
use crate::records::Cell;
use crate::records::outcome::is_error;
use crate::renaming::Renaming;
use crate::words::{Answer, truth_of};

/// Porcupine needs a time of return, so its users give a pending operation the greatest.
pub(super) const NO_RETURN: &str = "9223372036854775807";
const MAX_STATEMENTS: usize = 256;

const TYPE: Role = Role::Of(Column::Type);
const SUCCESS: Role = Role::Of(Column::Success);
const ERROR: Role = Role::Of(Column::Error);
const VALUE: Role = Role::Of(Column::Value);
const RESULT: Role = Role::Of(Column::Result);

/// The type of an event.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Stated {
    Type(EventType),
    /// The operation has ended, and other fields say how.
    End,
}

impl Stated {
    fn from_cell(cell: &Cell<'_>, renaming: &Renaming) -> Option<Stated> {
        let word = cell.text();
        let word = renaming.of(&word);
        let named = event_type::spelled(word).or_else(|| event_type::of_phase(word))?;
        Some(if event_type::is_end(word) { Stated::End } else { Stated::Type(named) })
    }

    fn is_failure(self) -> bool {
        matches!(self, Stated::Type(EventType::Fail | EventType::Info))
    }
}

/// One way in which the records of a function state an outcome.
#[derive(Clone)]
pub(super) struct Statement {
    pub tests: Vec<(usize, Test)>,
    pub phase: Phase,
    /// The fields that such records must not pass on, because they are no result or no time.
    pub ignored: Vec<usize>,
    pub lacks: Option<Lack>,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Lack {
    End,
    /// With the constant that stands in for it.
    Answer(&'static str),
}

/// A field that the outcome depends on.
pub(super) struct Clue {
    leaf: Leaf,
    /// `None` if its whole content counts.
    test: Option<Test>,
    is_ignored: bool,
}

/// One record on its way to an outcome.
pub(super) struct Evidence<'a, 'r> {
    pub tree: &'a Tree<'r>,
    pub catalogue: &'a Catalogue,
    pub renaming: &'a Renaming,
    pub survey: &'a mut Survey,
    pub at: usize,
    /// `None` for a whole operation.
    pub stated: Option<Stated>,
    pub clues: Vec<Clue>,
}

impl Proposer {
    /// Finds the type of an event. If several fields name one, the best ranked counts, unless it leaves room for a
    /// failure that another names.
    pub(super) fn event_type(&self, tree: &Tree<'_>, leaves: &mut [Leaf]) -> Result<Stated, Problem> {
        // Only in a table may a `status` or an `outcome` hold the type, and there it comes after a `phase` or a `type`.
        let is_bare = leaves.iter().any(|leaf| tree[leaf.node].cell.is_bare());
        let types = leaves
            .iter()
            .filter(|leaf| leaf.role == TYPE)
            .map(|leaf| (&self.catalogue.fields[leaf.field], &tree[leaf.node].cell))
            .filter(|(field, _)| is_bare || !field.names_outcome());

        let named = types.clone().filter_map(|(field, cell)| Some((field, Stated::from_cell(cell, &self.renaming)?)));
        let Some((_, best)) = named.clone().min_by_key(|(field, _)| (field.names_outcome(), field.rank)) else {
            return Err(without_type(types));
        };

        // `phase=response status=fail`
        let may_fail = best == Stated::End || is_bare && best == Stated::Type(EventType::Ok);
        if may_fail && let Some(failure) = named.map(|(_, other)| other).find(|other| other.is_failure()) {
            return Ok(failure);
        }
        Ok(best)
    }
}

/// The problem of an event in which none of these fields names a type.
fn without_type<'a, 'r: 'a>(types: impl Iterator<Item = (&'a Field, &'a Cell<'r>)>) -> Problem {
    let unknown = types.map(|(field, cell)| (&field.path, cell.text())).find(|(_, word)| !word.is_empty());
    Problem::from(match unknown {
        Some((path, word)) => format!(
            "found `{word:.60}` in `{path}`: expected a type: invoke, ok, fail or info, to which --rename translates"
        ),
        None => "found no type: expected an event with process, type and f".to_owned(),
    })
}

impl<'a, 'r> Evidence<'a, 'r> {
    /// Returns the phase of the record, and true if the function has gained a statement for it.
    pub(crate) fn conclude(mut self, function: &mut Function, leaves: &mut [Leaf]) -> Result<(Phase, bool), Problem> {
        let (phase, lacks) = match self.stated {
            _ if matches!(function.naming, Naming::Record) => self.for_own_model(leaves),
            Some(Stated::Type(EventType::Invoke)) => (self.beside_certain_type(leaves, Phase::Invoked), None),
            Some(Stated::Type(EventType::Info)) => {
                (self.beside_certain_type(leaves, Phase::Ended(Answer::Unknown)), None)
            }
            _ => {
                let (answer, lacks) = self.answer(function, leaves)?;
                (Phase::Ended(answer), lacks)
            }
        };

        function.states_outcome =
            self.clues.iter().any(|clue| clue.leaf.role.is_status() && !self.names_only_end(&clue.leaf));

        // Most records state their outcome as an earlier one did.
        let is_same = |known: &Statement| {
            let matches = |((field, test), clue): (&(usize, Test), &Clue)| {
                *field == clue.leaf.field && test.holds(Some(self.cell(&clue.leaf)))
            };
            known.phase == phase
                && known.lacks == lacks
                && known.tests.len() == self.clues.len()
                && known.tests.iter().zip(&self.clues).all(matches)
        };
        if function.statements.iter().any(is_same) {
            return Ok((phase, false));
        }
        if function.statements.len() == MAX_STATEMENTS {
            let problem =
                format!("found more than {MAX_STATEMENTS} ways to state an outcome: expected a mapping for them");
            return Err(problem.into());
        }

        let tests = self.clues.iter().map(|clue| (clue.leaf.field, self.test_of(clue, function))).collect();
        let ignored = self.clues.iter().filter(|clue| clue.is_ignored).map(|clue| clue.leaf.field).collect();
        function.statements.push(Statement { tests, phase, ignored, lacks });
        Ok((phase, true))
    }

    /// The test by which a rule recognises a clue in other records.
    fn test_of(&self, clue: &Clue, function: &Function) -> Test {
        let content = self.cell(&clue.leaf).text();
        match &clue.test {
            Some(test) => test.clone(),
            None if clue.leaf.role == ERROR => test_of_error(&content, &function.name, self.renaming),
            None => Test::is(&content),
        }
    }

    fn cell(&self, leaf: &Leaf) -> &'a Cell<'r> {
        &self.tree[leaf.node].cell
    }

    fn field(&self, leaf: &Leaf) -> &'a Field {
        &self.catalogue.fields[leaf.field]
    }

    fn filled(&self, leaves: &[Leaf], role: Role) -> Option<Leaf> {
        self.catalogue.filled(self.tree, leaves, role).copied()
    }

    /// Notes that the outcome depends on a leaf, so that its rule tests it.
    fn consult(&mut self, leaf: Leaf, test: Option<Test>) {
        self.clues.push(Clue { leaf, test, is_ignored: false });
    }

    fn ask(&mut self, question: impl Into<Option<OpenQuestion>>) {
        question.into().into_iter().for_each(|question| self.survey.ask(self.at, question));
    }

    /// True for a field of an event that holds a type such as `ok` or `request`. A `result` with such a word is none.
    fn names_type(&self, leaf: &Leaf) -> bool {
        let word = self.cell(leaf).text();
        let word = self.renaming.of(&word);
        self.stated.is_some()
            && leaf.role == TYPE
            && self.field(leaf).role != RESULT
            && event_type::spelled(word).or_else(|| event_type::of_phase(word)).is_some()
    }

    /// True for a type such as `return`, which does not say how the operation ended.
    fn names_only_end(&self, leaf: &Leaf) -> bool {
        self.stated.is_some() && event_type::is_end(self.renaming.of(&self.cell(leaf).text()))
    }

    /// Nothing can overrule `invoke` or `info`.
    fn beside_certain_type(&mut self, leaves: &mut [Leaf], phase: Phase) -> Phase {
        for leaf in leaves.iter_mut().filter(|leaf| leaf.role.is_status() || leaf.role == Role::Unknown) {
            if self.names_type(leaf) {
                self.consult(*leaf, None);
            } else {
                leaf.role = Role::Blank;
            }
        }
        phase
    }

    /// The outcome of a whole operation or of a completion, and the part that its record lacks.
    fn answer(&mut self, function: &Function, leaves: &mut [Leaf]) -> Result<(Answer, Option<Lack>), Problem> {
        self.drop_padded_flags(function, leaves);
        self.find_outcome_in_result(function, leaves);
        let statuses = self.statuses(leaves)?;

        let error = self.filled(leaves, ERROR);
        error.into_iter().for_each(|leaf| self.consult(leaf, None));
        let error_text = error.map(|leaf| self.cell(&leaf).text());
        let error_text = error_text.as_deref().map(|text| text.trim_start_matches(':')).filter(|text| is_error(text));
        // Each status is judged together with this error.
        let base = Ending { function: &function.name, status: None, is_truth: false, error: error_text };

        let mut answer = match self.stated {
            Some(Stated::Type(stated)) => self.beside_type(stated, base, error, &statuses, leaves),
            _ => self.worst(function, base, &statuses, leaves),
        };
        if answer == Answer::Failed && error_text.is_none() && self.is_refused(function, leaves) {
            answer = Answer::NotApplied;
        }

        // `unknown=true` and `answered=false` overrule every other field.
        if let Some(flag) = self.filled(leaves, Role::Unknown) {
            let is_set = !self.cell(&flag).is_zero() && truth_of(&self.cell(&flag).text()) != Some(false);
            self.consult(flag, is_set.then_some(Test::Zero(false)));
            let is_unknown = is_set != self.field(&flag).name.eq_ignore_ascii_case(ANSWERED);
            answer = if is_unknown { Answer::Unknown } else { answer };
        }

        if self.stated.is_none() && self.lacks_end(leaves) {
            self.doubt_answer_without_end(function, answer, error_text.is_some(), &statuses, leaves)?;
            // An end of `NO_RETURN` is a clue already. Otherwise the rule must test that the end is missing.
            return Ok((Answer::Unknown, (!self.clues.iter().any(Clue::is_end)).then_some(Lack::End)));
        }
        Ok(if answer == Answer::Ok { self.without_result(function, leaves) } else { (answer, None) })
    }

    /// Takes the role from a false flag of success that is only padding in this function.
    fn drop_padded_flags(&mut self, function: &Function, leaves: &mut [Leaf]) {
        for one in function.uses_with(SUCCESS).filter(|one| one.treatment == Treatment::Padding) {
            let flags = leaves.iter_mut().filter(|leaf| leaf.field == one.field && self.tree[leaf.node].cell.is_zero());
            flags.for_each(|leaf| leaf.role = Role::Blank);
        }
    }

    /// In `{"value":1,"result":"ok"}`, the result is the outcome, because another field has the value.
    fn find_outcome_in_result(&mut self, function: &Function, leaves: &mut [Leaf]) {
        let Some(result) = self.filled(leaves, RESULT).filter(|leaf| !self.cell(leaf).is_nested()) else { return };
        let word = self.cell(&result).text();
        let is_word = word.starts_with(char::is_alphabetic) || word.contains(' ');
        let has_meaning = self.renaming.of_result(&function.name).is_some();
        // A swap returns the previous value, which may be any word.
        if !is_word || has_meaning || function.of_store == Some(StoreFunction::Swap) {
            return;
        }

        let is_renamed = self.renaming.outcome_of_result(&word).is_some();
        let is_known = || truth_of(&word).is_none() && Answer::named(&word).is_some();
        let has_status = leaves.iter().any(|leaf| leaf.role.is_status() && !self.names_only_end(leaf));
        // The other field that may hold the answer. An input is none, and neither is a null beside a status.
        let value = if function.has_input { None } else { self.catalogue.best(self.tree, leaves, VALUE).copied() };
        let value = value.filter(|leaf| !self.cell(leaf).is_null() || !has_status);

        let is_outcome = if has_result(&function.name) {
            // A read may return any word, so its answer must be elsewhere, or the user must have named the word.
            value.is_some() && (is_renamed || is_known()) || is_renamed && !has_status
        } else {
            // Redis answers OK, or nothing if a condition did not hold.
            is_renamed || !self.has_type() && !word.eq_ignore_ascii_case("ok") && is_known()
        };
        if !is_outcome {
            if function.of_store == Some(StoreFunction::Get) && self.renaming.new_name(&word).is_none() {
                self.doubt_value_of_read(function, &word);
            }
            return;
        }

        // After `put value=done`, the `result=done` of another put may be the previous value.
        if !word.eq_ignore_ascii_case("ok") && self.renaming.within(&function.name, "result").is_none() {
            let finding = format!(
                "the result `{word:.40}` of {} was taken as its outcome, but it is also a value",
                function.name
            );
            let question = OpenQuestion::for_result(finding, &function.name, STATUS, &["value", "previous"]);
            self.survey.ask_if_written(&word, true, self.at, question.at_stake(Stake::Open, Stake::Open));
        }

        // The rule is only for records with that other field.
        if let Some(value) = value
            && has_result(&function.name)
        {
            self.consult(value, Some(Test::Exists(true)));
        }
        leaves.iter_mut().filter(|leaf| leaf.node == result.node).for_each(|leaf| leaf.role = TYPE);
    }

    /// Asks about a read that returns a word such as `NotFound` or `timeout`, if no operation writes that word.
    fn doubt_value_of_read(&mut self, function: &Function, word: &str) {
        if !word.contains(|char: char| char.is_ascii_digit())
            && matches!(Answer::named(word), Some(Answer::NotFound | Answer::Unknown))
        {
            let finding =
                format!("the result `{word:.40}` of {} was taken as a value, but nobody writes it", function.name);
            let question = OpenQuestion::new(finding, word, "value", &["not-found", "info"]);
            self.survey.ask_if_written(word, false, self.at, question.at_stake(Stake::None, Stake::Open));
        }
    }

    /// The fields that name an outcome. An unknown word is an error, unless its field may have another use.
    fn statuses(&mut self, leaves: &mut [Leaf]) -> Result<Vec<Leaf>, Problem> {
        let is_known = |this: &Self, leaf: &Leaf| {
            let word = this.cell(leaf).text();
            let word = word.trim_start_matches(':');
            leaf.role == SUCCESS && truth_of(word).is_some()
                || Answer::named(this.renaming.outcome(word).unwrap_or(word)).is_some()
        };
        let is_stated = |this: &Self, leaf: &Leaf| leaf.role.is_status() && !this.cell(leaf).is_empty();
        // A `type` may mean something else in an event, beside a known outcome, or in a record with inner objects.
        let has_other_use = self.stated.is_some()
            || leaves
                .iter()
                .any(|leaf| is_stated(self, leaf) && is_known(self, leaf) || self.field(leaf).place != Place::Top);

        let mut statuses = Vec::new();
        let mut has_blank = false;
        for leaf in leaves.iter_mut().filter(|leaf| leaf.role.is_status()) {
            let field = self.field(leaf);
            let word = self.cell(leaf).text();
            let must_be_outcome = field.names_outcome() || self.stated.is_some() && leaf.role == SUCCESS;

            if word.is_empty() {
                has_blank = true;
            } else if self.names_type(leaf) && (!must_be_outcome || self.names_only_end(leaf)) {
                // `"type":"ok"`: the type of the event, which is known already.
                self.consult(*leaf, None);
            } else if is_known(self, leaf)
                && (self.stated.is_none() || must_be_outcome || field.role != TYPE || field.place != Place::Top)
            {
                // `"status":404`. A `result` that holds the outcome is not passed on as the answer.
                self.clues.push(Clue { leaf: *leaf, test: None, is_ignored: field.role == RESULT });
                statuses.push(*leaf);
            } else if must_be_outcome && matches!(self.stated, Some(Stated::Type(_))) {
                // `"type":"ok","status":"cached"`: the type decides.
                self.doubt_outcome(leaf);
                leaf.role = Role::Remark;
            } else if must_be_outcome || !has_other_use {
                let problem = Problem::from(format!("found `{word:.60}` in `{}`: expected {EXPECTED}", field.path));
                return Err(if must_be_outcome { problem } else { problem.or_rename([(&field.path, IGNORED)]) });
            } else {
                // `"type":"write_ok"`
                leaf.role = if self.stated.is_some() { Role::Blank } else { Role::None };
            }
        }

        // With an empty outcome, an operation that has ended counts as a success only by default.
        if has_blank
            && statuses.is_empty()
            && self.filled(leaves, ERROR).is_none()
            && !self.has_type()
            && !self.is_open(leaves)
        {
            self.survey.statuses.first_unstated.get_or_insert(self.at);
        }
        Ok(statuses)
    }

    /// True for an event with a type that says more than `return`.
    fn has_type(&self) -> bool {
        matches!(self.stated, Some(Stated::Type(_)))
    }

    /// True for a whole operation with neither an end nor a duration.
    fn is_open(&self, leaves: &[Leaf]) -> bool {
        let has = |column| self.filled(leaves, Role::Of(column)).is_some();
        self.stated.is_none() && !has(Column::End) && !has(Column::Duration)
    }

    /// The worst of the outcomes that a record states.
    fn worst(&mut self, function: &Function, base: Ending<'_>, statuses: &[Leaf], leaves: &[Leaf]) -> Answer {
        let has_value = [VALUE, RESULT].into_iter().any(|role| self.filled(leaves, role).is_some());
        let mut endings = Vec::new();
        for leaf in statuses {
            let status = self.cell(leaf).text();
            let ending =
                Ending { status: Some(status.trim_start_matches(':')), is_truth: leaf.role == SUCCESS, ..base };

            let field = self.field(leaf);
            // `{"Input":{"Op":"get"},"Output":{"Ok":false}}`
            if ending.is_truth && field.place == Place::Reply && function.has_input && has_result(base.function) {
                endings.extend(ending.answer_of_lookup(self.renaming));
            } else {
                ending.note(&field.name, has_value, self.at, self.renaming, &mut self.survey.statuses);
                endings.extend(ending.answer(self.renaming));
            }
        }

        let worst = endings.into_iter().max_by_key(|(answer, _)| *answer);
        self.survey.statuses.has_stated |= matches!(worst, Some((Answer::Ok, _)));
        let worst = worst.or_else(|| self.without_flag(function, base)).or_else(|| base.answer(self.renaming));

        let (answer, question) = worst.unwrap_or((Answer::Unknown, None));
        // Without an end, the outcome will be unknown anyway.
        if !self.is_open(leaves) {
            self.ask_about_ending(function, answer, question);
        }
        if answer == Answer::NotFound && has_result(base.function) {
            self.unless_it_has_value(function, leaves)
        } else {
            answer
        }
    }

    /// Only a store can judge that a put was refused.
    fn ask_about_ending(&mut self, function: &Function, answer: Answer, question: Option<OpenQuestion>) {
        match question {
            Some(question) if answer == Answer::NotApplied && function.of_store != Some(StoreFunction::Cas) => {
                self.survey.ask_for_store(self.at, question);
            }
            question => self.ask(question),
        }
    }

    /// A lookup that says "not found" beside a value in its reply has returned that value.
    fn unless_it_has_value(&mut self, function: &Function, leaves: &[Leaf]) -> Answer {
        let is_reliable = function.has_input || self.stated == Some(Stated::Type(EventType::Ok));
        let result = match self.filled(leaves, RESULT) {
            None if !function.has_input => self.filled(leaves, VALUE),
            result => result,
        };

        // The result may be the body of the error: `status=404 result=NoSuchKey`.
        match result.filter(|leaf| is_reliable && !self.cell(leaf).is_zero()) {
            Some(leaf) if !crate::words::mentions_absence(&self.cell(&leaf).text()) => {
                self.consult(leaf, Some(Test::Zero(false)));
                Answer::Ok
            }
            _ => Answer::NotFound,
        }
    }

    /// Go's `omitempty` leaves out a false flag, but other recorders leave out what they do not know.
    fn without_flag(&mut self, function: &Function, base: Ending<'_>) -> Option<(Answer, Option<OpenQuestion>)> {
        if base.error.is_some() {
            return None;
        }

        let flag = &self.catalogue.fields[function.omissible_flag?];
        // `--rename omitted=zero`, `omitted=info` or `omitted=ignored`
        match self.renaming.new_name(OMITTED) {
            Some(ZERO) => Ending { status: Some("false"), is_truth: true, ..base }.answer(self.renaming),
            Some("info") => Some((Answer::Unknown, None)),
            Some(_) => None,
            None => {
                let mut question = OpenQuestion::for_omitted_part(&function.name, &flag.path, &Value::Bool(false));
                // The event of a plain write says that it ended, and shows no refusal. So a violation stands.
                if !function.is_conditional() && self.stated.is_some() {
                    question.for_invalid = Stake::Noted;
                }
                Some((Answer::Ok, Some(question)))
            }
        }
    }

    /// A failure with a false `applied` counts as an answer, but that flag may be padding.
    fn is_refused(&mut self, function: &Function, leaves: &[Leaf]) -> bool {
        if function.uses_with(Role::Detail(APPLIED)).any(|one| one.treatment == Treatment::Padding) {
            return false;
        }

        let flag = self.filled(leaves, Role::Detail(APPLIED));
        let Some(flag) = flag.filter(|leaf| truth_of(&self.cell(leaf).text()) == Some(false)) else { return false };
        self.consult(flag, None);

        let name = &function.name;
        let path = &self.field(&flag).path;
        if self.renaming.within(name, path).is_none() {
            let finding =
                format!("a {name} that failed was taken to be refused by its condition, because `{path}` is false");
            let question = OpenQuestion::new(finding, &format!("{name}:{path}"), APPLIED.name(), &[IGNORED]);
            self.ask_about_ending(function, Answer::NotApplied, Some(question));
        }
        true
    }
}

impl Clue {
    fn is_end(&self) -> bool {
        self.leaf.role == Role::Of(Column::End)
    }
}
