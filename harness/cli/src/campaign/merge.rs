//! `shakedown merge`: combines the shards of a campaign.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Instant;

use clap::Args;
use shakedown_engine::campaign::{self, KEPT_PER_CAUSE, cause};
use shakedown_results::page::index::{Again, render_incomplete};
use shakedown_results::store::directory;
use shakedown_results::store::journal::{INDEX, JOURNAL, Journal, JournalError, Lock, write_whole};
use shakedown_results::store::owned::Folder;
use shakedown_results::{RunRecord, Tally, VerdictWord};

use super::against::EarlierCampaign;
use super::ending::Ending;
use super::guarantees;
use super::run::take_over;
use crate::failure::stored::found;
use crate::failure::{acceptances, kept};
use crate::output::{CliError, Status, command, warn, warn_if_unlinked};

#[derive(Args)]
pub(crate) struct MergeArguments {
    /// The directories of the shards
    #[arg(required = true, value_name = "DIR")]
    parts: Vec<PathBuf>,
    /// Directory for the merged campaign
    #[arg(long, default_value = "results/runs", value_name = "DIR")]
    out: PathBuf,
    /// Report the changes since an earlier campaign: its directory, or a summary.json
    #[arg(long, value_name = "PATH")]
    against: Option<PathBuf>,
    /// Coverage points that some run of any shard must have reached, comma-separated. If one was never reached, the exit
    /// status is 3
    #[arg(long, value_delimiter = ',', value_name = "LIST")]
    require_reach: Vec<String>,
    /// Print a table of all modes
    #[arg(long, short)]
    verbose: bool,
}

pub(crate) fn merge(arguments: &MergeArguments, json: bool) -> Result<Status, CliError> {
    let begun = Instant::now();
    let against = arguments.against.as_deref().map(EarlierCampaign::read).transpose()?.flatten();
    let mut parts = Vec::new();
    let mut absent = None;
    for folder in &arguments.parts {
        match read_part(folder)? {
            Some(part) => parts.push(part),
            None => {
                absent = Some(format!(
                    "{}: there is no runs.jsonl: expected a directory of `shakedown run`",
                    folder.display()
                ))
            }
        }
    }

    let (campaign, runs) = match (Journal::merge(&parts), absent) {
        (Err(gap @ (JournalError::NoPart { .. } | JournalError::Missing { .. })), absent) if !parts.is_empty() => {
            let missing = absent.unwrap_or(gap.to_string());
            write_incomplete(&parts, &missing, &arguments.out)?;
            return Err(CliError(missing));
        }
        (_, Some(absent)) => return Err(CliError(absent)),
        (merged, None) => merged?,
    };
    let accepted = acceptances::of_shards(&parts)?;

    let _root = directory::prepare(&arguments.out)?;
    let lock = Lock::take(&arguments.out)?;
    let is_repeated = Journal::campaign_of(&arguments.out).is_some_and(|there| there == campaign);
    take_over(&lock, is_repeated || is_among(&parts, &arguments.out))?;
    let smaller = copy_runs(&parts, &runs, &arguments.out)?;

    let mut kept = Vec::new();
    for part in &parts {
        kept.extend(kept::copy_results(part, &arguments.out)?);
    }
    let mut seen = BTreeSet::new();
    kept.retain(|result| seen.insert(result.line()));

    write_whole(&arguments.out, &campaign, &runs)?;
    kept::store(&kept, &campaign, &arguments.out)?;
    acceptances::store(&accepted, &arguments.out)?;

    let planned = (campaign.seeds[1] - campaign.seeds[0]) as usize * campaign.subjects.len();
    let runs = Tally::from_iter(found(runs, &campaign, &arguments.out));
    acceptances::add_jumps(&accepted, &runs, &mut kept);

    let runs = runs.with_kept(kept);
    let ending = Ending {
        runs: &runs,
        guarantees: &guarantees::of(&runs),
        smaller: &smaller,
        planned: if campaign.open_ended { runs.totals().runs } else { planned },
        interrupted: false,
        took: begun.elapsed(),
        out: Some(&arguments.out),
        again: Again { command: command(), options: " …".to_owned() },
        marks: &arguments.require_reach,
        against: against.as_ref(),
        verbose: arguments.verbose,
        findings: &BTreeMap::new(),
        exclusions: None,
        advice: None,
    };
    ending.report(json)
}

/// Writes only the page, because a summary or a journal could be taken for those of the whole campaign.
fn write_incomplete(parts: &[Journal], missing: &str, out: &Path) -> Result<(), CliError> {
    let mut names = BTreeSet::new();
    let mut runs: Vec<RunRecord> =
        parts.iter().flat_map(|part| &part.runs).filter(|run| names.insert(&run.run)).cloned().collect();
    runs.sort_by_key(|run| run.seed);

    let _root = directory::prepare(out)?;
    let lock = Lock::take(out)?;
    if !is_among(parts, out) {
        take_over(&lock, false)?;
        set_aside_earlier_campaign(out)?;
    }

    let smaller = copy_runs(parts, &runs, out)?;
    let kept = parts.iter().map(|part| kept::copy_results(part, out)).collect::<Result<Vec<_>, _>>()?;
    let runs = Tally::from_iter(found(runs, &parts[0].campaign, out)).with_kept(kept.concat());

    let again = Again { command: command(), options: " …".to_owned() };
    directory::write_file(out, INDEX, &render_incomplete(&runs, &smaller, &again, missing, &guarantees::of(&runs)))?;
    warn(format_args!("note: {} shows the runs that there are", out.join(INDEX).display()));
    Ok(())
}

/// Its files stay, because the directory may hold a shard that the user forgot to name.
fn set_aside_earlier_campaign(out: &Path) -> Result<(), CliError> {
    if Journal::campaign_of(out).is_none() {
        return Ok(());
    }

    let mut folder = Folder::lock(out)?;
    for name in [JOURNAL, kept::RESULTS, acceptances::FILE].into_iter().filter(|name| out.join(name).exists()) {
        let aside = folder.set_aside(name, "old")?;
        warn(format_args!("note: {name} of the earlier campaign is now {}", aside.display()));
    }
    Ok(())
}

fn is_among(parts: &[Journal], folder: &Path) -> bool {
    parts.iter().any(|part| part.folder.canonicalize().ok() == folder.canonicalize().ok())
}

fn read_part(folder: &Path) -> Result<Option<Journal>, CliError> {
    let name = folder.display();
    if Lock::is_taken(folder) {
        return Err(CliError(format!("a campaign is still writing to {name}: merge it once it has ended")));
    }
    Ok(Journal::read(folder)?)
}

/// Copies the directories that a single machine would have kept, and a reduction of each cause if a part has one. Returns
/// the shrunk runs.
fn copy_runs(parts: &[Journal], runs: &[RunRecord], out: &Path) -> Result<Vec<RunRecord>, CliError> {
    let mut failures_by_cause: BTreeMap<String, usize> = BTreeMap::new();
    let mut reduced_causes = BTreeSet::new();
    let mut smaller = Vec::new();
    for run in runs {
        let has_failed = run.verdict != VerdictWord::Valid;
        let failures = failures_by_cause.entry(cause(run)).or_default();
        *failures += usize::from(has_failed);

        // A surplus run is copied only if it brings the first reduction of its cause.
        let is_surplus = has_failed && *failures > KEPT_PER_CAUSE;
        if is_surplus && reduced_causes.contains(&cause(run)) {
            continue;
        }

        let Some(kept) = find_kept(parts, run) else { continue };
        if let Some(reduced) = directory::reduction_of(&kept) {
            smaller.push(copy_with_reduction(&kept, reduced, &run.run, out)?);
            reduced_causes.insert(cause(run));
        } else if !is_surplus {
            copy_directory(&kept, &run.run, out)?;
        }
    }
    Ok(smaller)
}

fn find_kept(parts: &[Journal], run: &RunRecord) -> Option<RunRecord> {
    parts.iter().find_map(|part| directory::find(&part.folder, &run.run, |kept| kept.events_hash == run.events_hash))
}

/// Returns the record of the reduction in its new directory.
fn copy_with_reduction(kept: &RunRecord, reduced: RunRecord, name: &str, out: &Path) -> Result<RunRecord, CliError> {
    let original = copy_directory(kept, name, out)?;
    let reduction = copy_directory(&reduced, &shakedown_results::record::reduced_name(name), out)?;
    warn_if_unlinked(directory::link_reduction(&original, &reduction));

    Ok(RunRecord { directory: Some(reduction.display().to_string()), replay: campaign::replay(&reduction), ..reduced })
}

fn copy_directory(kept: &RunRecord, name: &str, out: &Path) -> Result<PathBuf, CliError> {
    Ok(directory::copy_as(Path::new(kept.directory.as_deref().unwrap_or_default()), out, name)?)
}
