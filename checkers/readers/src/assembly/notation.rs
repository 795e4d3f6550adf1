//! Writes the paired operations for a model.
//!
//! ```text
//!   draft, with packed values ──defaults──┬─► plain    one argument and one result, as Jepsen has them
//!                                         └─► store    conditions and the parts of answers as the fields of maps
//! ```
//!
//! The plain models are faster, so a history is plain unless it was read for the model `store`. Its account says what that
//! form lacks, and [`Account::for_store`] returns the other.

use std::sync::Arc;

use shakedown_history::History;
use shakedown_history::internal::{StoreFunction, Unjudged};

use super::plain::Lowering;
use super::results::Results;
use super::{arguments, defaults, store_answers, unjudged};
use crate::account::Account;
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::renaming::{Renaming, Target};
use crate::settings::Reader;

/// Writes a draft for the target of the reader, and completes the account.
pub(super) fn conclude(draft: History, account: &mut Account, renaming: &Renaming) -> History {
    let mut history = defaults::of_omitted_parts(draft, account, renaming);
    if let Some(mapping) = renaming.mapping() {
        history.columns_mut().notes.extend(account.survey.usage.notes(mapping));
    }

    if renaming.target == Target::Store {
        history = for_store(history, account, renaming);
    } else if account.draft.has_packed_values {
        let draft = Arc::new(history);
        history = Lowering::apply(&draft, account, renaming);
        account.draft.history = Some(draft);
        if renaming.target == Target::Plain {
            arguments::fill_from_results(&mut history, renaming.mapping().is_some());
        }
    }

    let results = Results::new(&history);
    let mut totals = results.totals();
    totals.have_answers |= account.beyond_plain.has_fields;
    account.survey.conclude(&history, &totals, renaming);
    if let Some(mapping) = renaming.mapping() {
        mapping.ignored().for_each(|path| account.survey.list(path, 0));
        account.has_skipped_all_reads = account.survey.usage.has_skipped_all_reads(&history, totals.have_answers);
    }
    if let (Some(line), true) = (account.survey.statuses.first_unstated, account.survey.statuses.has_stated) {
        let doubt =
            format!("line {line} has no outcome, although others say that they succeeded: expected one in each");
        account.doubt = Some(doubt);
    }

    let beyond = &mut account.beyond_plain;
    beyond.functions = totals.functions.keys().cloned().collect();
    if renaming.target != Target::Raw {
        beyond.unjudged = unjudged::questions(&history, &totals, renaming);
        unjudged::about_steps(&history, renaming).into_iter().for_each(|question| account.survey.ask(0, question));
        unjudged::account_for_transfers(&history, renaming, &mut account.survey);
    }
    if renaming.target == Target::Plain {
        beyond.has_parts = !renaming.has_opaque_values() && store_answers::has_parts(&history);
        beyond.has_fields |=
            totals.functions.keys().filter_map(|name| renaming.of_result(name)).any(|new| new != IGNORED);
        beyond.results = results.of_writes(renaming);
        if account.draft.has_packed_values && renaming.mapping().is_none() {
            results.of_sets(renaming).for_each(|question| account.survey.ask(0, question));
        }
    }

    history.set_unjudged(unjudged_part(account));
    history
}

fn for_store(draft: History, account: &mut Account, renaming: &Renaming) -> History {
    for question in std::mem::take(&mut account.survey.of_store) {
        account.survey.ask(question.line, question);
    }
    let draft = defaults::of_deletes(draft, account, renaming);
    store_answers::named_for_store(&draft, account, renaming)
}

/// The reason why callers that do not look at the account must not call the history valid.
fn unjudged_part(account: &Account) -> Option<Unjudged> {
    // Such callers rely on the numbers of Porcupine's examples.
    let is_of_function = |question: &OpenQuestion| StoreFunction::named(question.assumed).is_some();
    let beyond = &account.beyond_plain;

    let open = account.questions().iter().filter(|one| one.for_valid == Stake::Open && !is_of_function(one));
    if let Some(question) = beyond.dropped.iter().chain(open).next() {
        return Some(Unjudged { reason: question.finding.clone(), is_dropped: true });
    }
    let of_results = beyond.results.first().map(|(question, _)| question.finding.clone());
    let of_parts = beyond.has_parts.then(|| "its values have conditions or parts of answers".to_owned());
    of_results.or(of_parts).map(|reason| Unjudged { reason, is_dropped: false })
}

impl Account {
    /// Writes the plain history of this account for the model `store`.
    pub fn for_store(&mut self, plain: History, reader: &Reader) -> History {
        let draft = self.draft.history.take().map_or(plain, Arc::unwrap_or_clone);
        let beyond = &mut self.beyond_plain;
        beyond.unjudged.retain(|one| !one.is_of_plain_models);
        beyond.results.clear();
        beyond.dropped.clear();
        for_store(draft, self, &reader.renaming)
    }

    /// Frees what [`Account::for_store`] needs.
    pub fn keep_plain(&mut self) {
        self.draft.history = None;
    }
}
