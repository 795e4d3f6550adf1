//! The outcome of a flat record for the user's own model.

use super::{ERROR, Evidence, Lack, TYPE};
use crate::formats::column::Column;
use crate::mapping::Phase;
use crate::proposal::catalogue::Leaf;
use crate::proposal::ending::telling_part;
use crate::proposal::role::Role;
use crate::question::{OpenQuestion, STATUS, Stake};
use crate::words::{Answer, is_no_answer, is_only_no_answer};

impl Evidence<'_, '_> {
    /// A flat record is both the input and the output. The model judges every outcome but a timeout and `fail`.
    pub(super) fn for_own_model(&mut self, leaves: &mut [Leaf]) -> (Phase, Option<Lack>) {
        let [status, error] = [TYPE, ERROR].map(|role| self.filled(leaves, role));
        let [word, text] = [status, error].map(|leaf| leaf.map(|leaf| self.cell(&leaf).text()));
        let word = word.as_deref().map(|word| self.renaming.of(word));
        let text = text.as_deref().map(|error| self.renaming.error(error).unwrap_or(error));

        let (answer, clue) = match (word, text) {
            (Some("fail"), _) => (Answer::Failed, status),
            (_, Some("fail")) => (Answer::Failed, error),
            (Some(word), _) if matches!(word, "info" | "unknown") || is_no_answer(word) => (Answer::Unknown, status),
            (_, Some(text)) if text == "info" || is_no_answer(text) => (Answer::Unknown, error),
            _ => (Answer::Ok, None),
        };
        clue.into_iter().for_each(|leaf| self.consult(leaf, None));

        let is_open = self.is_open(leaves);
        match (answer, text, status) {
            // `quota exceeded, retry after timeout` only mentions a timeout.
            (Answer::Unknown, Some(error), _) if is_no_answer(error) && !is_only_no_answer(error) => {
                let finding =
                    format!("the error `{error:.80}` was taken as no answer, but it may be one for your model");
                self.ask(
                    OpenQuestion::new(finding, telling_part(error), "info", &["ok"]).at_stake(Stake::Open, Stake::None),
                );
            }
            // A field such as `type` may belong to the model. Unless the user confirms it, it must not hide an answer.
            (Answer::Unknown, None, Some(leaf)) if !self.field(&leaf).names_outcome() && !is_open => {
                let path = &self.field(&leaf).path;
                let word = word.unwrap_or_default();
                let finding =
                    format!("`{path}` was taken as the outcome, so your model gets no answer where it is `{word:.40}`");
                self.ask(OpenQuestion::new(finding, path, STATUS, &[]).at_stake(Stake::Open, Stake::None));
            }
            _ => {}
        }

        // The model gets all that is no client and no time, such as a `session` beside a `client`.
        let has_both_times =
            [Column::Start, Column::End].iter().all(|one| self.filled(leaves, Role::Of(*one)).is_some());
        let process = self.filled(leaves, Role::Of(Column::Process)).map(|leaf| leaf.node);
        for leaf in leaves {
            let is_second_process =
                leaf.role == Role::Of(Column::Process) && process.is_some_and(|node| node != leaf.node);
            if is_second_process
                || matches!(leaf.role, TYPE | ERROR)
                || leaf.role == Role::Of(Column::Duration) && has_both_times
            {
                leaf.role = Role::Data;
            }
        }

        if is_open { (Phase::Ended(Answer::Unknown), Some(Lack::End)) } else { (Phase::Ended(answer), None) }
    }
}
