//! The outcome of an event whose type is `ok` or `fail`, and which has further fields that may state one.

use shakedown_history::EventType;

use super::{Evidence, RESULT, SUCCESS, VALUE};
use crate::formats::column::{has_result, is_lookup};
use crate::proposal::catalogue::Leaf;
use crate::proposal::ending::Ending;
use crate::proposal::function::{Function, Naming};
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::words::{Answer, is_no_answer};

impl Evidence<'_, '_> {
    /// The type `ok` or `fail` stands, unless another field says more, or the user has said what that field means.
    pub(super) fn beside_type(
        &mut self,
        stated: EventType,
        base: Ending<'_>,
        error: Option<Leaf>,
        statuses: &[Leaf],
        leaves: &[Leaf],
    ) -> Answer {
        let function = base.function;
        let base = match (stated, error, base.error) {
            // The error may say more: a get that fails with `not-found` has an answer.
            (EventType::Fail, ..) => Ending { status: Some("fail"), ..base },
            // An error beside `ok` is ignored. That is a question, except for the missing key of a read.
            (_, Some(leaf), Some(text)) if Answer::named(text) != Some(Answer::NotFound) || !has_result(function) => {
                self.doubt_outcome(&leaf);
                Ending { error: None, ..base }
            }
            _ => Ending { error: None, ..base },
        };

        let mut endings = Vec::new();
        for leaf in statuses {
            let status = self.cell(leaf).text();
            let ending = Ending { status: Some(&status), is_truth: leaf.role == SUCCESS, ..base };
            let is_renamed = self.renaming.outcome(&status).is_some();
            if stated == EventType::Ok && !ending.is_truth {
                ending.note(&self.field(leaf).name, false, self.at, self.renaming, &mut self.survey.statuses);
            }

            match (ending.answer(self.renaming), stated) {
                (Some((Answer::Ok, _)) | None, _) => {}
                // `"type":"ok","status":503`
                (Some((Answer::Unknown, _)), _) if !is_renamed => self.doubt_code(&status, stated),
                // `"type":"ok","f":"get","ok":false`
                (Some((Answer::Failed, _)), EventType::Ok) if ending.is_truth && is_lookup(function) => {
                    endings.extend(ending.answer_of_lookup(self.renaming));
                }
                // `"type":"ok","outcome":"rollback"`. A read with an answer has succeeded, but a transaction has its
                // steps in either case.
                (Some((Answer::Failed, _)), EventType::Ok) if !is_renamed => {
                    let has_answer = [VALUE, RESULT].into_iter().any(|role| self.filled(leaves, role).is_some());
                    if !(has_result(function) && function != "txn" && has_answer) {
                        self.doubt_outcome(leaf);
                    }
                }
                (ending, _) => endings.extend(ending),
            }
        }

        let worst = endings.into_iter().max_by_key(|(answer, _)| *answer).or_else(|| base.answer(self.renaming));
        let (answer, question) = worst.unwrap_or((Answer::Unknown, None));

        // The next steps need only the name of the function.
        let function = &Function::new(0, Naming::Lent, function);
        self.ask_about_ending(function, answer, question);
        if answer == Answer::NotFound && has_result(&function.name) {
            self.unless_it_has_value(function, leaves)
        } else {
            answer
        }
    }

    /// Asks about a field that may contradict the type of its event.
    pub(super) fn doubt_outcome(&mut self, leaf: &Leaf) {
        let field = self.field(leaf);
        let content = self.cell(leaf).text();
        let finding = format!("the field `{}` was ignored, but its `{content:.40}` may be an outcome", field.path);

        // A history that is valid with a success is also valid with a timeout in its place.
        let for_valid = if is_no_answer(&content) { Stake::None } else { Stake::Open };
        let is_remark = field.names_outcome() && Answer::named(&content).is_none();
        let for_invalid = if is_remark { Stake::None } else { Stake::Open };
        self.ask(OpenQuestion::new(finding, &field.path, IGNORED, &[]).at_stake(for_valid, for_invalid));
    }

    /// Asks about a status such as 304 or 503 in an event of the type ok or fail. A word such as `info` may be the level of a
    /// logger.
    fn doubt_code(&mut self, status: &str, stated: EventType) {
        if status.starts_with(|first: char| first.is_ascii_digit()) && Answer::named(status) == Some(Answer::Unknown) {
            let (outcome, name) = if stated == EventType::Ok { ("success", "ok") } else { ("failure", "fail") };
            let finding =
                format!("the status {status:.40} was taken as a {outcome}, because its event has the type {name}");
            self.ask(OpenQuestion::new(finding, status, name, &["info"]));
        }
    }
}
