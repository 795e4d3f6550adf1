//! The total of a bank over time: the sum of the balances that each read returned.

use std::collections::HashMap;

use shakedown_checkers::{History, Operation, Outcome, Value};

use super::analysis::Analysis;
use super::picture;
use crate::text::{counted, grouped};

/// The figure in which the record of a checked file has the total that the user gave, cast to `u64`.
pub const EXPECTED_TOTAL: &str = "expected-total";

/// The section of the page that plots the total.
pub(crate) struct Totals {
    pub sentence: String,
    pub picture: String,
}

impl Totals {
    /// Returns `None` unless the history is that of a bank, and a read succeeded.
    pub(crate) fn from_analysis(analysis: &Analysis<'_>) -> Option<Totals> {
        let (record, history) = (analysis.page.record, analysis.page.history);
        if record.workload != "bank" {
            return None;
        }

        // Each key is a bank of its own.
        let blamed = analysis.failing.and_then(|anomaly| anomaly.operations.first());
        let is_blamed = |operation: &Operation<'_>| Some(&operation.index()) == blamed;
        let key = history.operations().find(is_blamed).or_else(|| done(history, "read").next())?.key_id();
        let reads = done(history, "read").filter(|read| read.key_id() == key);
        let totals: Vec<(u64, i64)> =
            reads.filter_map(|read| Some((read.completed_at()?, sum(read.result())?))).collect();
        if totals.is_empty() {
            return None;
        }

        // The expected total comes from the record, else from the opening of the bank, else from the most common read.
        let stated = record.figures.get(EXPECTED_TOTAL).map(|total| total.cast_signed());
        let stated = stated.or_else(|| sum(done(history, "open").find(|open| open.key_id() == key)?.argument()));
        let expected = stated.or_else(|| most_common(&totals))?;
        let what = if stated.is_some() { "the expected total" } else { "the most common total" };

        let reads = counted(totals.len() as u64, "read");
        let sentence = match totals.iter().filter(|(_, total)| *total != expected).count() {
            0 => format!("In {reads}, the accounts always held {what}, {expected}."),
            wrong => format!("In {} of {reads}, the accounts did not hold {what}, {expected}.", grouped(wrong as u64)),
        };
        Some(Totals { sentence, picture: picture::of_totals(&analysis.scene(), &totals, expected) })
    }
}

fn done<'a>(history: &'a History, function: &'a str) -> impl Iterator<Item = Operation<'a>> {
    history.operations().filter(move |operation| operation.function() == function && operation.outcome() == Outcome::Ok)
}

/// Returns `None` if a balance is unknown.
fn sum(accounts: &Value) -> Option<i64> {
    let add =
        |sum: i64, balance: &Value| if let Value::Int(balance) = balance { sum.checked_add(*balance) } else { None };
    match accounts {
        Value::List(balances) => balances.iter().try_fold(0, add),
        Value::Map(accounts) => accounts.iter().map(|(_, balance)| balance).try_fold(0, add),
        _ => None,
    }
}

/// Among equally common totals, returns the first, as the checker does.
fn most_common(totals: &[(u64, i64)]) -> Option<i64> {
    let mut counts: HashMap<i64, usize> = HashMap::new();
    totals.iter().for_each(|(_, total)| *counts.entry(*total).or_default() += 1);
    totals.iter().rev().map(|(_, total)| *total).max_by_key(|total| counts[total])
}
