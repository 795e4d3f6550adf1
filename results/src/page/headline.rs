//! The text at the top of a page: the verdict, and why the run failed.

use super::analysis::Analysis;
use super::sentences;
use crate::explain::cause::{capitalised, seen_by_clients};
use crate::explain::transactions::ShortNames;
use crate::explain::verdict;
use crate::record::AnomalyRecord;
use crate::record::names::both_names;
use crate::text::visible;

/// The number of operations linked after the harm that clients saw.
const LINKS: usize = 4;

pub(crate) struct Headline {
    pub word: &'static str,
    /// The CSS class of the verdict.
    pub class: &'static str,
    pub line: String,
    /// The broken promise in words.
    pub promise: Option<String>,
    /// The mistake that was planted, and its source.
    pub planted_bug: Option<(String, String)>,
    /// The sentences after `Why:`.
    pub why: Vec<String>,
    /// The harm that clients saw, if the failure itself was found inside the system, with its operations in this run.
    pub harm: Option<(String, Vec<u64>)>,
    /// False if `harm` says that none is proven.
    pub is_harmful: bool,
    /// The possible harm, if clients saw none.
    pub risk: Option<String>,
    /// The sentence below the verdict, if there is no cause.
    pub sentence: String,
    /// The sentence of the checker, if the headline has a shorter one.
    pub exact: Option<String>,
    /// The longest time for which a transaction was blocked, if the run passed.
    pub blocked: Option<String>,
}

impl Headline {
    pub(crate) fn new(analysis: &Analysis<'_>) -> Headline {
        let record = analysis.page.record;
        let failing = analysis.failing;
        let explanation = analysis.explanation;
        let cause = explanation.map(|explanation| &explanation.cause);

        let (word, mut line) = verdict::line(record);
        let history = analysis.page.history;
        // Without a cause, the line is the only place for the name of the anomaly.
        // A name with a capital letter is a code, such as `G2-item`.
        let is_coded = |anomaly: &&AnomalyRecord| cause.is_none() && anomaly.name.starts_with(char::is_uppercase);
        line.extend(failing.filter(is_coded).map(|anomaly| format!(": {}", both_names(anomaly, history))));

        let names = ShortNames::new(&analysis.transactions);
        let sentence = names.apply(&sentences::sentence(record, failing));
        let is_shortened = cause
            .zip(failing)
            .is_some_and(|(cause, failing)| !cause.symptom.ends_with(&names.apply(&failing.sentence)));

        let harm = explanation.and_then(|explanation| explanation.harm(record));
        let is_harmful = explanation.is_some_and(|explanation| explanation.seen_harm(record).is_some());
        let seen_operations =
            seen_by_clients(record).iter().flat_map(|seen| &seen.operations).copied().take(LINKS).collect();
        let rule = cause.and_then(|cause| cause.rule.as_deref()).map(|rule| visible(&capitalised(rule)));

        Headline {
            word,
            class: if record.example().is_some() { "example" } else { record.verdict.as_str() },
            line,
            promise: rule.or_else(|| sentences::promise(record, failing?)),
            is_harmful,
            planted_bug: (record.planted_bug.as_ref().filter(|_| failing.is_some()))
                .map(|bug| (visible(&bug.wrong), visible(&bug.source))),
            why: explanation.map(|explanation| explanation.why(record)).unwrap_or_default(),
            risk: if is_harmful { None } else { cause.and_then(|cause| cause.risk.as_deref()).map(visible) },
            harm: harm.map(|harm| (harm, seen_operations)),
            exact: is_shortened.then(|| sentence.clone()),
            sentence: if cause.is_some() { String::new() } else { sentence },
            blocked: analysis.blocked().map(|blocked| blocked.sentence()),
        }
    }
}
