//! The verdict on a whole campaign, with which its page opens.

use litemap::LiteMap;

use crate::page::bound;
use crate::record::evidence::Evidence;
use crate::record::tally::Tally;
use crate::record::{VerdictWord, kept};
use crate::terminal::still_overloaded;
use crate::text::{counted, grouped, visible};

/// The reasons why a campaign has not passed even if all of its runs held.
#[derive(Clone, Debug, Default)]
pub struct Gaps {
    /// The number of planned runs, if the campaign was interrupted.
    pub interrupted: Option<usize>,
    /// Required states that no run reached.
    pub unreached: Vec<String>,
}

pub(crate) struct Headline {
    pub class: &'static str,
    pub word: &'static str,
    pub line: String,
    /// Sentences that qualify the verdict.
    pub notes: Vec<String>,
}

impl Headline {
    /// `missing` says which shard a merged campaign lacks.
    pub(crate) fn new(tally: &Tally, gaps: &Gaps, missing: Option<&str>) -> Headline {
        let runs = counted(tally.totals().runs as u64, "run");
        let count = |verdict| tally.with_verdict(verdict) as u64;
        let share = |count| format!("{} of {runs}", grouped(count));
        let accepted = tally.count(|run| run.marks.is_accepted) as u64;
        let defect = tally.listed().iter().find_map(|run| run.defect.as_deref());
        let (verdict, word, line) = match (tally.new_failures() as u64, count(VerdictWord::Unknown)) {
            (0, _) if let Some((verdict, words)) = tally.kept_trouble() => {
                (verdict, if verdict == VerdictWord::Invalid { "Failed" } else { "Undecided" }, words)
            }
            (0, 0) if gaps.interrupted.is_some() => {
                (VerdictWord::Unknown, "Interrupted", format!("no failure in {runs}"))
            }
            (0, 0) if tally.listed().is_empty() => (VerdictWord::Unknown, "No runs", "nothing was tested".to_owned()),
            (0, 0) if !gaps.unreached.is_empty() => {
                (VerdictWord::Unknown, "Undecided", format!("a required coverage point was not reached in {runs}"))
            }
            (0, 0) if !tally.shortfalls().is_empty() => {
                (VerdictWord::Unknown, "Undecided", format!("too little was tested in {runs}"))
            }
            (0, 0) if accepted > 0 => {
                (VerdictWord::Valid, "Passed", format!("only accepted failures, in {}", share(accepted)))
            }
            (0, 0) if let Some(words) = tally.weak_pass() => {
                (VerdictWord::Valid, "Passed", format!("{words}, in {runs}"))
            }
            (0, 0) => match defect.map(visible) {
                Some(defect) => (VerdictWord::Unknown, "Not found", format!("the planted bug {defect}, in {runs}")),
                None if tally.unexercised().next().is_some() => {
                    (VerdictWord::Valid, "Passed", format!("every guarantee that was exercised held in {runs}"))
                }
                None => (VerdictWord::Valid, "Passed", format!("every guarantee held in {runs}")),
            },
            (0, undecided) => (VerdictWord::Unknown, "Undecided", share(undecided)),
            (failed, 0) => (VerdictWord::Invalid, "Failed", share(failed)),
            (failed, undecided) => {
                (VerdictWord::Invalid, "Failed", format!("{}, and {} undecided", share(failed), grouped(undecided)))
            }
        };
        let (verdict, word, line) = match (missing, verdict) {
            (None, _) => (verdict, word, line),
            (Some(_), VerdictWord::Invalid) => (verdict, "Incomplete, and failed", line),
            (Some(_), _) => (VerdictWord::Unknown, "Incomplete", format!("only {runs} could be merged")),
        };

        let interrupted = |planned: usize| {
            let planned = counted(planned as u64, "run");
            format!("The campaign was interrupted before the end of its {planned}. Continue it with --resume.")
        };
        let mut notes: Vec<String> = gaps.interrupted.map(interrupted).into_iter().collect();
        notes.extend(missing.map(visible));
        notes.extend(
            gaps.unreached
                .iter()
                .map(|state| format!("No run reached the required coverage point {}.", visible(state))),
        );
        notes.extend(tally.shortfalls());
        notes.extend(tally.weaknesses());
        notes.extend(crate::probe_lines(tally).into_iter().map(|(label, words)| format!("{label}: {words}.")));
        notes.extend(tally.unexercised_note().map(|note| visible(&note)));
        notes.extend(kept::lines(tally.kept()));
        if verdict == VerdictWord::Valid && accepted == 0 {
            notes.push(bound::sentence(fewest_runs(tally)));
            let severity = tally.evidence().into_iter().flat_map(Evidence::severity_in_words);
            notes.extend(severity.map(|(label, words)| format!("{label}: {words}.")));
        }
        // With several systems, the row of each system lists its allowed overloads.
        let is_one_system = tally.listed().windows(2).all(|runs| runs[0].system == runs[1].system);
        if verdict != VerdictWord::Invalid && is_one_system {
            notes.extend(still_overloaded(tally.listed()).map(|modes| format!("{modes}.")));
        }
        Headline { class: verdict.as_str(), word, line, notes }
    }
}

/// Returns the fewest runs of any mode and workload. A bug in one of them cannot appear in the runs of the others.
fn fewest_runs(tally: &Tally) -> usize {
    let mut counts: LiteMap<(&str, &str, &str), usize> = LiteMap::new();
    for (run, runs) in tally.weighted() {
        *counts.entry((&run.system, &run.mode, &run.workload)).or_default() += runs;
    }
    counts.values().copied().min().unwrap_or(0)
}
