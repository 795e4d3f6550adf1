//! The matrix of guarantees on the page of a campaign, and the pages of the anomalies that its modes allow.

use std::path::Path;

use crate::comparison::{examples, guarantees};
use shakedown_checkers::parallel;
use shakedown_engine::campaign;
use shakedown_engine::catalogue::Pairing;
use shakedown_results::comparison::ModeRecord;
use shakedown_results::page::index::{Guarantees, folder_of};
use shakedown_results::store::directory;
use shakedown_results::{RunRecord, Tally};

use crate::output::{CliError, warn_if_unlinked};

/// The systems with which the page of a campaign leads.
pub(crate) const MAIN_SYSTEMS: [&str; 3] = ["raft-kv", "quorum-cache", "two-phase-commit"];

/// The directory of the examples. Apart from the campaign's runs, they are not taken for its latest failure.
const EXAMPLES: &str = "examples";

/// The rows of the main systems. A system with a single mode in the campaign has nothing to compare.
pub(crate) fn of(runs: &Tally) -> Guarantees {
    let pairings = pairings(runs);

    let mut modes = Vec::new();
    for system in MAIN_SYSTEMS {
        let mut rows: Vec<ModeRecord> = Vec::new();
        for run in runs.listed().iter().filter(|run| run.system == system) {
            if rows.iter().all(|row| row.mode != run.mode) {
                rows.extend(row(&pairings, runs, run));
            }
        }
        if rows.len() > 1 {
            modes.extend(rows);
        }
    }
    Guarantees { modes, has_examples: false }
}

/// Like [`of`], with a page below `out` for each allowed anomaly.
pub(crate) fn with_examples(runs: &Tally, out: &Path, threads: usize) -> Result<Guarantees, CliError> {
    let pairings = pairings(runs);
    let root = out.join(EXAMPLES);
    let _root = directory::prepare(&root)?;

    let complete = |row: &ModeRecord| {
        let mut row = row.clone();
        for mut run in examples::complete_with_conditions(&pairings, &mut row) {
            let folder = run.save(&root, &campaign::replay)?;
            if run.record.example().is_none() {
                let ModeRecord { system, mode, .. } = &row;
                let folder = folder.display();
                return Err(CliError(format!("{system}/{mode} broke a promise in one of its examples: see {folder}")));
            }
            let name = folder.file_name().unwrap_or_default().to_string_lossy();

            let examples = row.guarantees.iter_mut().filter_map(|guarantee| guarantee.example.as_mut());
            for example in examples.filter(|example| example.run.as_ref() == Some(&run.record.run)) {
                example.run = Some(format!("{EXAMPLES}/{name}"));
            }
        }
        Ok(row)
    };
    let modes = parallel::map_until(threads, &of(runs).modes, complete, Result::is_err);
    Ok(Guarantees { modes: modes.into_iter().collect::<Result<_, CliError>>()?, has_examples: true })
}

/// Links the pages of the examples to the campaign's `page`.
pub(crate) fn link_examples(guarantees: &Guarantees, page: &Path) {
    let cells = guarantees.modes.iter().flat_map(|mode| &mode.guarantees);
    let mut runs = cells.filter_map(|cell| cell.example.as_ref()?.run.as_ref()).filter(|run| run.starts_with(EXAMPLES));
    warn_if_unlinked(runs.try_for_each(|run| directory::link_campaign(&page.with_file_name(run), page)));
}

fn pairings(runs: &Tally) -> Vec<Box<dyn Pairing>> {
    let modes: Vec<&str> = runs.listed().iter().map(|run| run.mode.as_str()).collect();
    crate::built_in::pairings_with(&modes).unwrap_or_default()
}

/// The row of a run's mode. A broken promise links to a run of the campaign.
fn row(pairings: &[Box<dyn Pairing>], all: &Tally, first: &RunRecord) -> Option<ModeRecord> {
    let mut systems = pairings.iter().map(|pairing| pairing.system()).filter(|system| system.name == first.system);
    let (system, mode) = systems.find_map(|system| Some((system, system.mode(&first.mode)?)))?;
    let runs = || all.listed().iter().filter(|run| run.system == first.system && run.mode == first.mode);

    let mut row = guarantees::row(system, mode, runs());
    for guarantee in row.guarantees.iter_mut().filter(|guarantee| guarantee.claimed) {
        let mut failing = runs().filter(|run| guarantees::breach(run, &guarantee.name).is_some());
        let folder = failing.find_map(folder_of).map(str::to_owned);
        if let Some(example) = &mut guarantee.example {
            example.run = folder;
        }
    }
    Some(row)
}
