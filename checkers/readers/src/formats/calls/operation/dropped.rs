//! Asks about the parts of a record that are dropped before it is read: its padding, and an answer without an end.

use shakedown_history::Value;
use shakedown_history::internal::{StoreFunction, is_zero};

use super::Reading;
use crate::formats::calls::role::{Place, Role};
use crate::formats::column::{Column, has_result};
use crate::formats::detail::{APPLIED, Detail, EXISTED, IF_VALUE, RESULT};
use crate::question::{IGNORED, NO_END, OpenQuestion, Stake};
use crate::renaming::Target;

impl Reading<'_> {
    /// Without an end, the outcome is unknown and the answer is not judged. `output` is that for the user's own model.
    pub(super) fn doubt_answer_without_end(&mut self, output: Option<&Value>) {
        let is_set = |role| self.peek(role).is_some_and(|part| !is_zero(&part.value));
        let has_answer = match output {
            Some(output) => self.renaming.target == Target::Raw && !is_zero(output),
            None => has_result(&self.function.name) && is_set(Role::Of(Column::Result)),
        };
        let is_explained = [Role::Of(Column::Error), Role::Of(Column::Type), Role::Unknown].into_iter().any(is_set);

        if self.record.has_input && has_answer && !is_explained && self.renaming.new_name(NO_END).is_none() {
            let finding = "an output was ignored, because its operation has no time of return".to_owned();
            self.ask(OpenQuestion::new(finding, NO_END, "info", &[]).at_stake(Stake::Open, Stake::None));
        }
    }

    /// A `false` or a 0 that could be a condition or an answer is listed.
    pub(super) fn drop_padding(&mut self) {
        self.parts.retain(|part| {
            let is_padding = self.padding.is_unused(part.field, self.record.function);
            let field = &self.fields[part.field as usize];
            let subject = || format!("{}:{}", self.function.name, field.path);
            let line = self.record.line as usize;

            if let Role::Detail(detail) = part.role
                && let Some(for_invalid) = self.padding.stake_if_judged(part.field, self.record.function)
            {
                if is_unset(detail, &part.value) {
                    // It could also ask for a missing key.
                    if detail == IF_VALUE {
                        self.survey.dismiss(&subject(), line);
                    }
                    return false;
                }

                // Taking a write as refused could hide its loss.
                let for_valid = if detail == APPLIED { Stake::Tried } else { Stake::None };
                let finding = format!("`{}` was judged, but it is always {} and may be padding", subject(), part.value);
                let question = OpenQuestion::new(finding, &subject(), detail.name(), &[IGNORED]);
                self.survey.ask(line, question.at_stake(for_valid, for_invalid));
                return true;
            }

            match (part.role, &part.value, is_padding) {
                (Role::Detail(EXISTED), _, false)
                    if self.padding.is_never_set(part.field) && self.renaming.new_name(&subject()).is_none() =>
                {
                    let finding = format!("`{}` was taken as an answer, but it is never true", subject());
                    self.survey.ask(line, OpenQuestion::new(finding, &subject(), EXISTED.name(), &[IGNORED]));
                }
                (Role::Of(Column::Result), Value::Bool(false), true)
                    if matches!(self.function.of_store, Some(StoreFunction::Put | StoreFunction::Append)) =>
                {
                    let finding = format!("`{}` was taken to refuse each write, but it may be padding", subject());
                    let question = OpenQuestion::new(finding, &subject(), RESULT.name(), &[IGNORED]);
                    self.survey.ask(line, question.at_stake(Stake::Open, Stake::Tried));
                    return true;
                }
                (Role::Of(Column::Success), Value::Bool(false), false)
                    if self.padding.is_doubtful(part.field, self.record.function) =>
                {
                    let finding = format!("`{}` was taken to fail each write, but it may be padding", subject());
                    let question = OpenQuestion::new(finding, &subject(), Column::Success.name(), &[IGNORED]);
                    self.survey.ask(line, question.at_stake(Stake::Tried, Stake::Tried));
                }
                (_, _, false) | (Role::Of(Column::Result), Value::Bool(false), _) => return true,
                (Role::Detail(EXISTED), Value::Bool(false), _)
                    if self.function.of_store == Some(StoreFunction::Delete) =>
                {
                    let finding = format!("`{}` was taken as padding, because it is never true", subject());
                    let question = OpenQuestion::new(finding, &subject(), IGNORED, &[EXISTED.name()]);
                    self.survey.ask(line, question.at_stake(Stake::Noted, Stake::None));
                    self.survey.dismiss(&subject(), line);
                }
                // ZooKeeper gives a new key the version 0.
                (Role::Detail(Detail::Answer("version")), Value::Int(0), _)
                    if self.function.of_store == Some(StoreFunction::PutIfAbsent) =>
                {
                    let finding = format!("`{}` was ignored, because it is always 0", subject());
                    self.survey.ask(line, OpenQuestion::new(finding, &subject(), IGNORED, &["version"]));
                    self.survey.dismiss(&subject(), line);
                }
                (Role::Detail(Detail::Answer("version")), Value::Int(0), _) if field.place == Place::Top => {
                    let finding = format!("`{}` was ignored, because it is always 0", subject());
                    self.survey.ask(
                        line,
                        OpenQuestion::new(finding, &subject(), IGNORED, &["if_version"])
                            .at_stake(Stake::Tried, Stake::None),
                    );
                    self.survey.dismiss(&subject(), line);
                }
                (Role::Of(Column::Result), Value::Int(0), _)
                    if self.function.of_store == Some(StoreFunction::Delete) =>
                {
                    self.survey.dismiss(&subject(), line)
                }
                (Role::None, ..) => {}
                (_, Value::Bool(false), _) | (Role::Detail(Detail::Answer(_)), Value::Int(0), _) => {
                    self.survey.dismiss(&subject(), line)
                }
                (Role::Detail(detail), zero, _) if !is_unset(detail, zero) => self.survey.dismiss(&subject(), line),
                _ => {}
            }
            !is_padding
        });
    }
}

/// True if this zero states no condition and no answer.
fn is_unset(detail: Detail, zero: &Value) -> bool {
    match detail {
        Detail::Answer("previous") => false,
        Detail::Condition("if_absent" | "if_present") | Detail::Range(_) => true,
        _ => !matches!(zero, Value::Int(_) | Value::Bool(_)),
    }
}
