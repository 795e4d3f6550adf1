//! The questions about a field beside the `:value` of Jepsen's events.
//!
//! Tests attach debugging output to those events. A violation therefore stands unless the field is what its model
//! lacks, and a note names the field.

use shakedown_history::EventType;
use shakedown_history::internal::StoreFunction;

use super::signs::Functions;
use super::{MOST_SAMPLES, Sample, UnusedField};
use crate::question::{OpenQuestion, Stake};

impl UnusedField {
    /// `sign` is the reason why it may carry meaning.
    pub(super) fn of_jepsen(&self, sign: Option<String>, functions: &Functions) -> Option<OpenQuestion> {
        let Some(sign) = sign else {
            return (self.as_outcome())
                .or_else(|| self.as_sql_state())
                .or_else(|| self.as_named_outcome())
                .or_else(|| self.as_part_of_lock(functions))
                .or_else(|| self.as_key_of_jepsen(functions));
        };

        let for_invalid = match self.is_descriptive() {
            true => Stake::None,
            false if functions.are_of_locks() || self.may_be_amount() || self.may_be_refusal() => Stake::Open,
            false => Stake::Noted,
        };
        let others = if self.may_be_amount() { vec!["value"] } else { self.names_as_key() };
        Some(self.question(&sign, &others).at_stake(Stake::Open, for_invalid))
    }

    /// True for a number that only increments or decrements have.
    fn may_be_amount(&self) -> bool {
        let is_counting = |function: &str| StoreFunction::named(function).is_some_and(StoreFunction::is_counting);
        self.has_numbers() && self.is_in_invocations() && self.kinds.iter().all(|kind| is_counting(&kind.function))
    }

    /// True for a flag in answers, such as `:empty`. Beside the value of a read, it is only a remark.
    fn may_be_refusal(&self) -> bool {
        self.has_truths()
            && !self.has_numbers()
            && !self.is_in_invocations()
            && !self.samples.iter().all(Sample::is_of_get)
    }

    fn is_in_invocations(&self) -> bool {
        self.kinds.iter().any(|kind| kind.event_type == EventType::Invoke && kind.filled > 0)
    }

    /// The generator of a test chooses what an invocation has. Any other field is only worth a note.
    fn as_key_of_jepsen(&self, functions: &Functions) -> Option<OpenQuestion> {
        let mut question = self.as_key()?;
        if !self.is_in_invocations() {
            question.for_invalid = Stake::Noted;
        }

        // A random label splits any long history into wrong ones, and a history of registers that is valid as one
        // object is hardly one of several. A true key stays with the values of its object.
        let is_short = self.samples.len() < MOST_SAMPLES;
        let has_registers = functions.all.iter().all(|name| StoreFunction::named(name).is_some());
        let may_be_only_key = self.is_in_invocations() && !has_registers && !functions.have_keys;
        if !(may_be_only_key && (is_short || self.stays_with_values())) {
            question.for_valid = question.for_valid.min(if is_short { Stake::Noted } else { Stake::None });
        }
        Some(question)
    }
}
