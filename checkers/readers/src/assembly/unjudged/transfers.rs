//! Accounts for the parts of transfers beyond `from`, `to` and `amount`, which the rule of a bank does not look at.

use shakedown_history::internal::is_zero;
use shakedown_history::{History, Item, Operation, Outcome, Value};

use crate::formats::column::Column;
use crate::proposal::Survey;
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::renaming::Renaming;
use crate::words::{is_descriptive, plain};

const USED: [&str; 3] = ["amount", "from", "to"];

pub(crate) fn account_for_transfers(history: &History, renaming: &Renaming, survey: &mut Survey) {
    let Some(function) = history.id_of(&Value::text("transfer")) else { return };
    let ask = |survey: &mut Survey, question: OpenQuestion| {
        if renaming.new_name(&question.subject) != Some(IGNORED) {
            survey.ask(0, question.at_stake(Stake::Open, Stake::None));
        }
    };

    for transfer in history.operations().filter(|one| one.function_id() == function && one.outcome() == Outcome::Ok) {
        for (name, content) in further_parts(transfer) {
            let path = format!("value.{name}");
            survey.list(&path, 0);
            if may_be_money(&name, content) {
                let finding = format!("`{path}` of the transfer #{} was ignored, but it is a number", transfer.index());
                ask(survey, OpenQuestion::new(finding, &path, IGNORED, &[]));
            }
        }

        if has_result(transfer) {
            ask(survey, OpenQuestion::for_unused_result("transfer", transfer.index()));
        }
    }
}

fn further_parts(transfer: Operation<'_>) -> Vec<(String, &Value)> {
    // A packed map has two items for each entry. Most transfers need not be unpacked.
    let is_long =
        matches!(transfer.history().item(transfer.argument_id()), Item::Map(items) if items.len() > 2 * USED.len());
    if is_long && let Value::Map(parts) = transfer.argument() {
        let named = parts.iter().map(|(name, content)| (name.to_string(), content));
        return named.filter(|(name, _)| !USED.contains(&&**name)).collect();
    }
    Vec::new()
}

fn may_be_money(name: &str, content: &Value) -> bool {
    matches!(content, Value::Int(_) | Value::Decimal(_))
        && !is_zero(content)
        && !is_descriptive(name)
        && !Column::from_name(name).is_some_and(Column::is_time)
        && !plain(name).ends_with("id")
}

/// True for an answer such as the new balances, which does not repeat the transfer.
fn has_result(transfer: Operation<'_>) -> bool {
    let is_used = |name: &Value| matches!(name, Value::Text(name) if USED.contains(&&**name));
    transfer.result_id() != transfer.argument_id()
        && matches!(transfer.result(), Value::Map(parts) if !parts.is_empty() && !parts.iter().any(|(name, _)| is_used(name)))
}
