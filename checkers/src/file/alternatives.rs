//! Tries other readings of a history against its violation: its ignored fields as a part of the key, as the outcome and
//! as the answer, and other meanings of its results.

use rustc_hash::FxHashSet;

use super::Checked;
use super::checked::VerdictKind;
use super::questions::{Names, option};
use crate::history::{EventPosition, OpenQuestion, Stake, ValueId};
use crate::{Anomaly, History, Operation, Outcome};

/// Each trial reads and judges the whole file again.
const MAX_TRIALS: usize = 12;

/// The ignored fields that could explain the violation, and that no question has dealt with.
pub(super) fn concerning(checked: &Checked, questions: &[OpenQuestion]) -> Vec<OpenQuestion> {
    let (VerdictKind::Invalid, Some(account)) = (checked.kind(), checked.account()) else { return Vec::new() };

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

/// The first field with a new name under which the violation of `failed` vanishes.
pub(super) fn acquitting<'q>(
    failed: &Checked,
    fields: &'q [OpenQuestion],
    trial: &dyn Fn(&Names) -> Option<Checked>,
) -> Option<(&'q OpenQuestion, [(String, String); 1])> {
    let meanings = fields.iter().flat_map(|field| field.others.iter().map(move |meaning| (field, *meaning)));
    meanings.take(MAX_TRIALS).find_map(|(field, meaning)| {
        let names = [(field.subject.clone(), meaning.to_owned())];
        let checked = trial(&names).filter(|checked| checked.kind() == VerdictKind::Valid)?;

        // Any label that keeps a write apart from all reads would excuse its loss.
        let is_excuse = meaning.starts_with("key") && !are_objects_read(failed, &checked.history);
        (!is_excuse).then_some((field, names))
    })
}

/// True if, with the keys of `history`, some read has found a value in each object of the proof.
fn are_objects_read(failed: &Checked, history: &History) -> bool {
    let has_found_value = |one: &Operation<'_>| {
        one.outcome() == Outcome::Ok && one.result_id() != ValueId::NIL && one.result_id() != one.argument_id()
    };
    let read: FxHashSet<_> = history.operations().filter(has_found_value).map(|one| one.key_id()).collect();

    let proof: FxHashSet<_> = failed.verdict().anomalies().iter().flat_map(Anomaly::operations).collect();
    history.operations().filter(|one| proof.contains(&one.id())).all(|one| read.contains(&one.key_id()))
}

/// The check under another meaning of some results, if its first violation comes later. The earlier one may then be
/// only an effect of the guess.
pub(super) fn with_later_proof(
    failed: &Checked,
    questions: &[OpenQuestion],
    trial: &dyn Fn(&Names) -> Option<Checked>,
) -> Option<Checked> {
    let guesses =
        questions.iter().filter(|question| question.is_about_result() && question.for_invalid == Stake::Tried);
    let names = guesses.flat_map(|guess| guess.others.iter().map(|new| [(guess.subject.clone(), (*new).to_owned())]));

    let mut latest: Option<Checked> = None;
    for names in names.take(MAX_TRIALS) {
        let Some(mut other) = trial(&names) else { continue };
        if first_wrong_answer(&other) > first_wrong_answer(latest.as_ref().unwrap_or(failed)) {
            let note = format!("this is the proof with {}: as first read, the history fails earlier", option(&names));
            other.reading.notes.push(note);
            latest = Some(other);
        }
    }
    latest
}

/// The end of the operation that the first violation blames. The others of its proof have only written values.
pub(super) fn first_wrong_answer(checked: &Checked) -> Option<EventPosition> {
    let anomaly = checked.verdict().anomalies().first()?;
    let blamed = anomaly.proof.iter().filter(|id| !anomaly.sources.contains(id));
    anomaly.impossible_by.or_else(|| blamed.map(|id| checked.history.operation(*id).completed()).max())
}
