//! The outcome of a record without an end, or without an answer.

use shakedown_history::Value;
use shakedown_history::internal::StoreFunction;

use super::{Clue, ERROR, Evidence, Lack, NO_RETURN, RESULT, TYPE, VALUE};
use crate::formats::column::{Column, has_result, needs_answer};
use crate::formats::detail::EXISTED;
use crate::mapping::Slot;
use crate::problem::Problem;
use crate::proposal::catalogue::Leaf;
use crate::proposal::function::{Function, Treatment};
use crate::proposal::role::{Place, Role};
use crate::question::{NO_ANSWER, NO_END, OMITTED, OpenQuestion, Stake, ZERO};
use crate::records::Timestamp;
use crate::renaming::RAW_CALL;
use crate::words::Answer;

impl Evidence<'_, '_> {
    /// True if an operation has no end, or one of [`NO_RETURN`] without an output. Such an end becomes a clue.
    pub(super) fn lacks_end(&mut self, leaves: &[Leaf]) -> bool {
        let no_return = self.filled(leaves, Role::Of(Column::End)).filter(|leaf| self.cell(leaf).text() == NO_RETURN);
        let is_whole_answer = |leaf: &Leaf| {
            let is_whole = leaf.role == Role::Slot(Slot::Output) || leaf.role == RESULT && self.cell(leaf).is_nested();
            is_whole && !self.cell(leaf).is_null()
        };

        match no_return {
            Some(leaf) if !leaves.iter().any(is_whole_answer) => {
                self.clues.push(Clue { leaf, test: None, is_ignored: true });
                true
            }
            _ => self.is_open(leaves),
        }
    }

    /// Without an end, the outcome is unknown and the answer is not judged.
    pub(super) fn doubt_answer_without_end(
        &mut self,
        function: &Function,
        answer: Answer,
        has_error: bool,
        statuses: &[Leaf],
        leaves: &[Leaf],
    ) -> Result<(), Problem> {
        let is_set = |role| self.filled(leaves, role).is_some_and(|leaf| !self.cell(&leaf).is_zero());
        let is_flat = leaves.iter().all(|leaf| self.field(leaf).place == Place::Top) && !function.has_input;
        let is_get = function.of_store == Some(StoreFunction::Get);
        let has_answer = match statuses {
            [] => is_get && [VALUE, RESULT].into_iter().any(|role| self.filled(leaves, role).is_some()),
            _ => answer != Answer::Unknown,
        };
        // `{"op":"get","value":1,"start":10}` probably has its end under an unknown name.
        if is_flat && has_answer && !has_error {
            let problem =
                "found an operation with an answer, but without an end: expected `end` or a duration".to_owned();
            return Err(self
                .catalogue
                .advised(problem, self.tree, leaves, "end", |text| Timestamp::new(text, None).is_some()));
        }

        // `{"Input":…,"Output":"b","Return":null}`. etcd's tests record an output even if no answer came.
        let has_output =
            is_set(Role::Slot(Slot::Output)) || has_result(&function.name) && function.name != "etcd" && is_set(RESULT);
        let is_explained = [ERROR, TYPE, Role::Unknown].into_iter().any(is_set);
        if function.has_input && has_output && !is_explained && self.renaming.new_name(NO_END).is_none() {
            let finding = "an output was ignored, because its operation has no time of return".to_owned();
            self.ask(OpenQuestion::new(finding, NO_END, "info", &[]).at_stake(Stake::Open, Stake::None));
        }
        Ok(())
    }

    /// A success that has no field with its answer returns nil.
    pub(super) fn without_result(&mut self, function: &Function, leaves: &[Leaf]) -> (Answer, Option<Lack>) {
        let has = |role| leaves.iter().any(|leaf| leaf.role == role);
        // `found=false` is an answer, too.
        let has_missed = self.filled(leaves, Role::Detail(EXISTED)).is_some_and(|leaf| self.cell(&leaf).is_zero());
        let is_padded = function.uses_with(VALUE).any(|one| one.treatment == Treatment::Padding);
        let has_answer = has(RESULT) || has(VALUE) && !function.has_input && !is_padded || has_missed;
        if has_answer || !has_result(&function.name) || function.name == "txn" || function.name == RAW_CALL {
            return (Answer::Ok, None);
        }

        // If other records of the function answer true, Go's `omitempty` may have left out a false.
        let nil = Some(Lack::Answer("null"));
        let has_truths = function.uses_with(RESULT).any(|one| one.first.as_deref() == Some("true"));
        if has_truths && !needs_answer(&function.name) {
            let meaning = self.renaming.new_name(OMITTED);
            let question = OpenQuestion::for_omitted_part(&function.name, "result", &Value::Bool(false));
            self.ask(meaning.is_none().then_some(question));
            let answer = if meaning == Some("info") { Answer::Unknown } else { Answer::Ok };
            return (answer, if meaning == Some(ZERO) { Some(Lack::Answer("false")) } else { nil });
        }

        // A read without an answer may be incomplete. `--rename no-answer=nil` or `no-answer=info` settles it.
        let meaning = if needs_answer(&function.name) { self.renaming.new_name(NO_ANSWER) } else { None };
        if meaning.is_none() && needs_answer(&function.name) && (self.stated.is_none() || function.of_store.is_some()) {
            self.ask(OpenQuestion::for_missing_answer(&function.name));
        }
        (meaning.and_then(Answer::named).unwrap_or(Answer::Ok), nil)
    }
}
