//! Runs the plans of a comparison, and saves the runs that the page links to.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::AtomicBool;

use crate::comparison::contestant::Contestant;
use crate::comparison::examples;
use shakedown_checkers::parallel;
use shakedown_engine::campaign::{self, Campaign, Job};
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::comparison::PathRecords;
use shakedown_results::comparison::{MeasuredMode, ModeRecord};
use shakedown_results::{RunRecord, VerdictWord};

use crate::output::progress::Progress;
use crate::output::{CliError, warn};

/// The results of a mode.
#[derive(Default)]
pub(super) struct Outcome {
    pub mode: MeasuredMode,
    pub paths: Option<PathRecords>,
    /// For each run in which a claim could not be decided, the reason.
    pub undecided: Vec<String>,
    /// The situation in which each anomaly first occurred, by its seed and its sentence.
    sources: BTreeMap<(u64, String), usize>,
    /// The real runs with anomalies. Unlike simulated ones, they can't be repeated for their pages.
    kept: Vec<JudgedRun>,
    /// The first run that broke a promise.
    pub failure: Option<JudgedRun>,
}

/// Runs every mode in every situation. An error is the reason why a real run was aborted.
pub(super) fn measure(
    contestants: &[Contestant<'_>],
    seeds: &Range<u64>,
    threads: usize,
    json: bool,
) -> Result<Vec<Outcome>, String> {
    let situations: Vec<_> = contestants.iter().map(Contestant::situations).collect();
    let planned = situations.iter().map(Vec::len).sum::<usize>() * seeds.clone().count();
    let mut progress = Progress::new(planned, json);
    let interrupted = &AtomicBool::new(false);
    let campaign = Campaign {
        reduces_failures: false,
        out: None,
        threads,
        verify_determinism: false,
        stop_after: None,
        replay: &campaign::replay,
        interrupted,
    };
    let (mut jobs, mut owners) = (Vec::new(), Vec::new());
    for (mode, (contestant, situations)) in contestants.iter().zip(&situations).enumerate() {
        for (seed, (situation, pairing)) in
            seeds.clone().flat_map(|seed| std::iter::repeat(seed).zip(situations.iter().enumerate()))
        {
            jobs.push(Job { pairing: &**pairing, scenario: &contestant.scenario, seed, keep: false, is_probed: false });
            owners.push((mode, situation));
        }
    }

    let mut results: Vec<_> = contestants.iter().map(|one| (one.results(), Outcome::default())).collect();
    let mut owners = owners.into_iter();
    let records = campaign.run(&jobs, |judged, _| {
        let (mode, situation) = owners.next().expect("runs arrive in the order of their jobs");
        let (results, Outcome { undecided, sources, kept, failure, .. }) = &mut results[mode];
        if judged.record.abort_reason().is_some() {
            return;
        }
        kept.extend((judged.record.is_real() && sentences(&judged.record).next().is_some()).then(|| judged.clone()));
        // A run does not count as failing if the mode claims nothing under its faults.
        match results.promises() || judged.record.verdict != VerdictWord::Invalid {
            true => progress.finished(&judged.record),
            false => progress.finished(&RunRecord { verdict: VerdictWord::Valid, ..judged.record.clone() }),
        }
        if results.promises() && judged.record.verdict == VerdictWord::Invalid {
            failure.get_or_insert_with(|| judged.clone());
        }

        results.add(situation, judged);
        if judged.record.verdict == VerdictWord::Unknown {
            undecided.extend(judged.record.undecided.clone());
        }
        for sentence in sentences(&judged.record) {
            sources.entry((judged.record.seed, sentence.clone())).or_insert(situation);
        }
    });
    progress.end();
    records.iter().find_map(RunRecord::abort_reason).map_or(Ok(()), Err)?;
    Ok(results
        .into_iter()
        .map(|(results, outcome)| Outcome { paths: results.paths(), mode: results.finish(), ..outcome })
        .collect())
}

fn sentences(record: &RunRecord) -> impl Iterator<Item = &String> {
    record.anomalies.iter().map(|anomaly| &anomaly.sentence).chain(record.ruled_out_by.iter().map(|out| &out.sentence))
}

/// Finds an example for each guarantee that a mode breaks. Returns the runs that the examples name.
pub(super) fn find_examples(
    contestants: &[Contestant<'_>],
    outcomes: &mut [Outcome],
    pairings: &[Box<dyn Pairing>],
    threads: usize,
) -> Result<Vec<JudgedRun>, CliError> {
    let all: Vec<(&Contestant<'_>, &Outcome)> = contestants.iter().zip(&*outcomes).collect();
    let find = |(contestant, outcome): &(&Contestant<'_>, &Outcome)| {
        let mut record = outcome.mode.record.clone();
        if contestant.pairing.is_real() {
            let runs = examples::of_real(contestant.pairing, &outcome.kept, &mut record)?;
            return Ok((record, runs));
        }
        let mut runs = examples::complete(pairings, &mut record);
        repeat_measured(contestant, outcome, pairings, &mut record, &mut runs).map(|()| (record, runs))
    };
    let found = parallel::map_until(threads, &all, find, |_| false);

    let mut examples = Vec::new();
    for (outcome, found) in outcomes.iter_mut().zip(found) {
        let (record, runs) = found?;
        outcome.mode.record = record;
        examples.extend(runs);
    }
    Ok(examples)
}

/// Saves the runs below `out`, and lets the examples name their folders. Returns the number of runs whose files could
/// not be written.
pub(super) fn save_examples(runs: Vec<JudgedRun>, modes: &mut [MeasuredMode], out: &Path) -> usize {
    let mut unwritten = 0;
    let mut folders = BTreeMap::new();
    for mut run in runs {
        match run.save(out, &campaign::replay) {
            Ok(folder) => {
                folders.extend(folder.file_name().map(|name| (run.record.run, name.to_string_lossy().into_owned())))
            }
            Err(error) => {
                unwritten += 1;
                warn(format_args!("error: {} was not saved: {error}", run.record.run));
            }
        }
    }

    let guarantees = modes.iter_mut().flat_map(|mode| &mut mode.record.guarantees);
    for example in guarantees.filter_map(|guarantee| guarantee.example.as_mut()) {
        example.run = example.run.take().and_then(|run| folders.get(&run).cloned());
    }
    unwritten
}

/// Repeats the measured runs that are the only example of something, such as a broken promise.
fn repeat_measured(
    contestant: &Contestant<'_>,
    outcome: &Outcome,
    pairings: &[Box<dyn Pairing>],
    record: &mut ModeRecord,
    runs: &mut Vec<JudgedRun>,
) -> Result<(), CliError> {
    let situations = contestant.situations();
    for guarantee in &mut record.guarantees {
        let Some(example) = guarantee.example.as_mut().filter(|example| example.run.is_none()) else { continue };
        let Some(situation) = outcome.sources.get(&(example.seed, example.sentence.clone())) else { continue };
        let plan = situations[*situation].draw(&contestant.scenario, example.seed)?;
        if !guarantee.claimed {
            runs.extend(examples::of_measured(pairings, plan, guarantee));
            continue;
        }

        example.run = Some(plan.name.clone());
        if runs.iter().all(|run| run.record.run != plan.name) {
            let mut run = situations[*situation].run(plan)?;
            run.explain();
            runs.push(run);
        }
    }
    Ok(())
}
