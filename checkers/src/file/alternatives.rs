//! Tries the ignored fields of a history against its violation: as a part of the key, as the outcome and as the answer.

use super::Checked;
use super::checked::VerdictKind;
use super::questions::Names;
use crate::history::{OpenQuestion, Stake, ValueId};
use crate::{History, Outcome};

/// Each trial reads and judges the whole file again.
const MOST_TRIALS: usize = 12;

/// The ignored fields that could explain the violation, and that no question has dealt with.
pub(super) fn concerning(checked: &Checked, questions: &[OpenQuestion]) -> Vec<OpenQuestion> {
    let Some(account) = checked.account().filter(|_| checked.kind() == VerdictKind::Invalid) else { return Vec::new() };
    let mut fields = account.alternatives().to_vec();
    for field in &mut fields {
        checked.narrow(field);
        for asked in questions.iter().filter(|asked| asked.subject == field.subject) {
            field.others.retain(|meaning| asked.for_invalid != Stake::Noted && !asked.others.contains(meaning));
        }
    }
    fields.retain(|field| field.for_invalid == Stake::Tried);
    fields
}

/// The first field with a new name under which the violation vanishes.
pub(super) fn acquitting<'q>(
    fields: &'q [OpenQuestion],
    trial: &dyn Fn(&Names) -> Option<Checked>,
) -> Option<(&'q OpenQuestion, [(String, String); 1])> {
    let meanings = fields.iter().flat_map(|field| field.others.iter().map(move |meaning| (field, *meaning)));
    meanings.take(MOST_TRIALS).find_map(|(field, meaning)| {
        let names = [(field.subject.clone(), meaning.to_owned())];
        let checked = trial(&names).filter(|checked| checked.kind() == VerdictKind::Valid)?;

        // Any id that keeps each read apart from all writes would excuse the reads that found nothing.
        let is_empty_excuse = meaning.starts_with("key") && !has_found_value(&checked.history);
        (!is_empty_excuse).then_some((field, names))
    })
}

fn has_found_value(history: &History) -> bool {
    let mut answered = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
    answered.any(|one| one.result_id() != ValueId::NIL && one.result_id() != one.argument_id())
}
