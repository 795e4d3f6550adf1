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
        let Judgement { verdict, word, line } = match judge(tally, gaps, &runs) {
            whole if missing.is_none() => whole,
            part if part.verdict == VerdictWord::Invalid => Judgement { word: "Incomplete, and failed", ..part },
            _ => Judgement::unknown("Incomplete", format!("only {runs} could be merged")),
        };

        let mut notes = notes_on_gaps(gaps, missing);
        notes.extend(notes_on_runs(tally, verdict));
        Headline { class: verdict.as_str(), word, line, notes }
    }
}

struct Judgement {
    verdict: VerdictWord,
    word: &'static str,
    line: String,
}

impl Judgement {
    fn passed(line: String) -> Judgement {
        Judgement { verdict: VerdictWord::Valid, word: "Passed", line }
    }

    fn failed(line: String) -> Judgement {
        Judgement { verdict: VerdictWord::Invalid, word: "Failed", line }
    }

    fn unknown(word: &'static str, line: String) -> Judgement {
        Judgement { verdict: VerdictWord::Unknown, word, line }
    }
}

/// `runs` is the number of all runs with its noun, such as `200 runs`.
fn judge(tally: &Tally, gaps: &Gaps, runs: &str) -> Judgement {
    let failed = tally.new_failures() as u64;
    let undecided = tally.with_verdict(VerdictWord::Unknown) as u64;
    match (failed, undecided) {
        (0, _) if let Some((verdict, line)) = tally.kept_trouble() => {
            Judgement { verdict, word: if verdict == VerdictWord::Invalid { "Failed" } else { "Undecided" }, line }
        }
        (0, 0) => judge_without_failures(tally, gaps, runs),
        (0, _) => Judgement::unknown("Undecided", format!("{} of {runs}", grouped(undecided))),
        (_, 0) => Judgement::failed(format!("{} of {runs}", grouped(failed))),
        _ => Judgement::failed(format!("{} of {runs}, and {} undecided", grouped(failed), grouped(undecided))),
    }
}

/// A campaign without new failures and undecided runs passes only if it has tested enough.
fn judge_without_failures(tally: &Tally, gaps: &Gaps, runs: &str) -> Judgement {
    let accepted = accepted_runs(tally);
    if gaps.interrupted.is_some() {
        Judgement::unknown("Interrupted", format!("no failure in {runs}"))
    } else if tally.listed().is_empty() {
        Judgement::unknown("No runs", "nothing was tested".to_owned())
    } else if !gaps.unreached.is_empty() {
        Judgement::unknown("Undecided", format!("a required coverage point was not reached in {runs}"))
    } else if !tally.shortfalls().is_empty() {
        Judgement::unknown("Undecided", format!("too little was tested in {runs}"))
    } else if accepted > 0 {
        Judgement::passed(format!("only accepted failures, in {} of {runs}", grouped(accepted)))
    } else if let Some(words) = tally.weak_pass() {
        Judgement::passed(format!("{words}, in {runs}"))
    } else if let Some(defect) = tally.listed().iter().find_map(|run| run.defect.as_deref()) {
        Judgement::unknown("Not found", format!("the planted bug {}, in {runs}", visible(defect)))
    } else if tally.unexercised().next().is_some() {
        Judgement::passed(format!("every guarantee that was exercised held in {runs}"))
    } else {
        Judgement::passed(format!("every guarantee held in {runs}"))
    }
}

fn accepted_runs(tally: &Tally) -> u64 {
    tally.count(|run| run.marks.is_accepted) as u64
}

fn notes_on_gaps(gaps: &Gaps, missing: Option<&str>) -> Vec<String> {
    let mut notes = Vec::new();
    if let Some(planned) = gaps.interrupted {
        let planned = counted(planned as u64, "run");
        notes.push(format!("The campaign was interrupted before the end of its {planned}. Continue it with --resume."));
    }
    notes.extend(missing.map(visible));
    for state in &gaps.unreached {
        notes.push(format!("No run reached the required coverage point {}.", visible(state)));
    }
    notes
}

fn notes_on_runs(tally: &Tally, verdict: VerdictWord) -> Vec<String> {
    let mut notes = tally.shortfalls();
    notes.extend(tally.weaknesses());
    notes.extend(crate::probe_lines(tally).into_iter().map(|(label, words)| format!("{label}: {words}.")));
    notes.extend(tally.unexercised_note().map(|note| visible(&note)));
    notes.extend(kept::lines(tally.kept()));

    if verdict == VerdictWord::Valid && accepted_runs(tally) == 0 {
        notes.push(bound::sentence(fewest_runs(tally)));
        let severity = tally.evidence().into_iter().flat_map(Evidence::severity_in_words);
        notes.extend(severity.map(|(label, words)| format!("{label}: {words}.")));
    }

    // With several systems, the row of each system lists its allowed overloads.
    let is_one_system = tally.listed().windows(2).all(|runs| runs[0].system == runs[1].system);
    if verdict != VerdictWord::Invalid && is_one_system {
        notes.extend(still_overloaded(tally.listed()).map(|modes| format!("{modes}.")));
    }
    notes
}

/// Returns the fewest runs of any mode and workload. A bug in one of them cannot appear in the runs of the others.
fn fewest_runs(tally: &Tally) -> usize {
    let mut counts: LiteMap<(&str, &str, &str), usize> = LiteMap::new();
    for (run, runs) in tally.weighted() {
        *counts.entry((&run.system, &run.mode, &run.workload)).or_default() += runs;
    }
    counts.values().copied().min().unwrap_or(0)
}
