//! The sentences of the first screen.

use super::cycle;
use super::text::{counted, grouped, shortened, visible, without_rule};
use super::verdict;
use crate::record::{AnomalyRecord, ClaimRecord, Outcomes, RunRecord, VerdictWord};
use crate::transactions::Transaction;

/// An anomaly that clients saw, shown beside a failure that was found inside the system.
pub struct Seen {
    pub sentence: String,
    pub indices: Vec<u64>,
}

impl Seen {
    /// Returns the first anomaly that clients saw: one that breaks a claim, or a lost write.
    pub fn of(record: &RunRecord, failing: &AnomalyRecord) -> Option<Seen> {
        let mut seen = record.anomalies.iter().filter(|anomaly| !anomaly.operations.is_empty());
        let seen = seen.find(|anomaly| anomaly.claimed || anomaly.breaks == "writes-kept")?;
        // Clients and nodes often tell the same.
        let said = |anomaly: &AnomalyRecord| anomaly.sentence.rsplit(": ").next().map(str::to_owned);
        (failing.operations.is_empty() && said(seen) != said(failing)).then(|| Seen {
            sentence: shortened(without_rule(&seen.sentence), 400),
            indices: seen.operations.iter().copied().take(4).collect(),
        })
    }
}

/// Returns the meaning of the promise that a failure broke: `linearizable: each operation takes effect …`. The line with
/// the verdict explains invariants itself.
pub fn promise(record: &RunRecord, failing: &AnomalyRecord) -> Option<String> {
    let is_explained = verdict::rule(&failing.name).is_some();
    let is_it = |claim: &&ClaimRecord| claim.claim == failing.breaks && !claim.summary.is_empty() && !is_explained;
    let claim = record.claims.iter().find(is_it)?;
    let mut letters = claim.summary.trim_end_matches('.').chars();
    let first = letters.next()?.to_lowercase();
    Some(format!("{}: {}{}", visible(&claim.claim), first, visible(letters.as_str())))
}

/// The beginnings of the sentence that names faults.
const LISTS: [&str; 3] = ["Needed for this: ", "Also needed: ", "Before this: "];
const NONE_NEEDED: &str = "No fault is needed for this";

/// The cause of a failure in the parts that a page shows.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Told {
    /// The wrong result that clients saw. If they saw none, the mistake inside the system.
    pub headline: Option<String>,
    /// The mistake, or the reason for it.
    pub why: Option<String>,
    /// The faults, with the word that says whether the failure needs them.
    pub faults: Option<(&'static str, String)>,
}

/// Splits the cause of a failure: its first sentence is the headline, the last one names the faults, and those between say
/// why. If there are none, the headline may have the reason behind a colon: `Lock released too early: … gave the lock
/// away: … had promised …`.
pub fn split(cause: &str) -> Told {
    let ended = |text: &str| format!("{text}{}", if text.ends_with(['.', '…']) { "" } else { "." });
    let named = LISTS.into_iter().find_map(|list| {
        let (before, faults) = cause.split_once(&format!(". {list}"))?;
        let word = if list == LISTS[2] { "Before this" } else { "Needed for this" };
        Some((before, (word, ended(faults))))
    });
    let none = || {
        let before = cause.trim_end_matches('.').strip_suffix(NONE_NEEDED)?.strip_suffix(". ")?;
        Some((before, ("Needed for this", "no fault.".to_owned())))
    };
    let (told, faults) = named.or_else(none).map_or((cause, None), |(told, faults)| (told, Some(faults)));
    let (headline, why) = match told.split_once(". ") {
        Some((headline, why)) => (headline, Some(why)),
        None => {
            let reason = told.rsplit_once(": ").filter(|(before, _)| before.contains(": "));
            reason.map_or((told, None), |(before, reason)| (before, Some(reason)))
        }
    };
    Told { headline: Some(headline.to_owned()), why: why.map(ended), faults }
}

/// Returns the times that a cause mentions, such as `0.676 s`, in nanoseconds.
pub fn times(cause: &str) -> Vec<u64> {
    let words = cause.split(|character: char| !character.is_ascii_digit() && character != '.');
    let time = |word: &str| {
        let (seconds, thousandths) = word.trim_end_matches('.').split_once('.').filter(|(_, rest)| rest.len() == 3)?;
        let thousandths = thousandths.parse::<u64>().ok()? * 1_000_000;
        seconds.parse::<u64>().ok()?.checked_mul(1_000_000_000)?.checked_add(thousandths)
    };
    words.filter_map(time).collect()
}

/// Returns the command that removes the faults that a failure doesn't need, unless that has been tried.
pub fn shrink(record: &RunRecord) -> Option<String> {
    (record.faults > 0 && !record.is_reduced()).then(|| instead_of_replay(record, " shrink "))?
}

/// Returns the command that finds the time at which the failure became unavoidable, unless that has been done.
pub fn turning_point(record: &RunRecord) -> Option<String> {
    let is_missing = record.turning_point.is_none();
    is_missing.then(|| instead_of_replay(record, " report "))?.map(|command| command + " --turning-point")
}

/// Returns the replay command of a run with another subcommand.
fn instead_of_replay(record: &RunRecord, command: &str) -> Option<String> {
    let replay = visible(&record.replay);
    replay.contains(" replay ").then(|| replay.replacen(" replay ", command, 1))
}

/// Returns an empty text for a sentence that the headline already contains: that of an anomaly inside the system, if no
/// cause is proven.
pub fn below_headline(sentence: String, headline: Option<&str>) -> String {
    if headline.is_some_and(|headline| sentence.ends_with(headline) || headline.ends_with(&sentence)) {
        String::new()
    } else {
        sentence
    }
}

/// Replaces the identifiers of transactions by their short names.
pub fn short_names(sentence: String, transactions: &[Transaction<'_>]) -> String {
    let Some((before, after)) = sentence.split_once("transaction ") else { return sentence };
    let digits = after.find(|character: char| !character.is_ascii_digit()).unwrap_or(after.len());
    let id: Option<u64> = after[..digits].parse().ok();
    match transactions.iter().find(|transaction| Some(transaction.id) == id) {
        Some(transaction) => format!("{before}transaction {}{}", transaction.name(), &after[digits..]),
        None => sentence,
    }
}

pub fn sentence(record: &RunRecord, failing: Option<&AnomalyRecord>) -> String {
    match (failing, record.verdict) {
        // The rest of the sentence repeats those of the edges, which are listed below anyway.
        (Some(anomaly), _) if cycle::path(anomaly).is_some() => {
            let before = anomaly.sentence.split_once(": ").map_or(&*anomaly.sentence, |(before, _)| before);
            format!("{}: {}", shortened(before, 400), cycle::path(anomaly).unwrap_or_default())
        }
        (Some(anomaly), _) => shortened(without_rule(&anomaly.sentence), 1_000),
        (None, VerdictWord::Unknown) => match &record.undecided {
            Some(reason) => shortened(reason, 1_000),
            None => "No reason was recorded.".to_owned(),
        },
        (None, VerdictWord::Valid) => match (verdict::allowed_overload(record), record.anomalies.len()) {
            (Some(overload), _) => shortened(&overload.sentence, 1_000),
            (_, 0) => format!("{} found no anomaly.", tested(record)),
            (_, 1) => format!("{} found 1 anomaly, which the mode allows.", tested(record)),
            (_, seen) => format!("{} found {} anomalies, which the mode allows.", tested(record), grouped(seen as u64)),
        },
        (None, VerdictWord::Invalid) => String::new(),
    }
}

/// Example: `2,400 operations on 3 nodes with 25 faults`.
fn tested(record: &RunRecord) -> String {
    let Outcomes { ok, fail, info } = record.operations;
    let operations = counted((ok + fail + info) as u64, "operation");
    match record.nodes.len() {
        0 => operations,
        nodes => {
            let [nodes, faults] = [(nodes, "node"), (record.faults, "fault")].map(|(n, what)| counted(n as u64, what));
            format!("{operations} on {nodes} with {faults}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_is_a_headline_a_reason_and_faults() {
        let expect = |cause: &str, headline: &str, why: &str, faults: &str| {
            let told = split(cause);
            assert_eq!(told.headline.as_deref(), Some(headline), "{cause}");
            assert_eq!(told.why.unwrap_or_default(), why, "{cause}");
            let faults_told = told.faults.map(|(word, faults)| format!("{word}: {faults}"));
            assert_eq!(faults_told.unwrap_or_default(), faults, "{cause}");
        };
        expect("Panic: n1 stopped", "Panic: n1 stopped", "", "");
        expect(
            "A: b at 0.676 s. N2 was late. Also needed: c",
            "A: b at 0.676 s",
            "N2 was late.",
            "Needed for this: c.",
        );
        expect("A: b. Before this: n3 was cut off", "A: b", "", "Before this: n3 was cut off.");
        expect(
            "A: b: c had to wait. No fault is needed for this",
            "A: b",
            "c had to wait.",
            "Needed for this: no fault.",
        );
    }

    #[test]
    fn a_cause_mentions_times() {
        let cause = "A: b at 0.676 s. Needed for this: n3 was cut off from 0.351 to 0.593 s; n1 lost power at 1.200 s";
        assert_eq!(times(cause), [676, 351, 593, 1_200].map(|ms| ms * 1_000_000));
        assert!(times("99999999999999999999.123 1.23 4.5.678").is_empty());
    }
}
