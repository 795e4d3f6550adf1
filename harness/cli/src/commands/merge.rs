//! `shakedown merge`: combines the shards of a campaign.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

use clap::Args;
use shakedown_engine::campaign::{KEPT_PER_CAUSE, cause};
use shakedown_results::index::Again;
use shakedown_results::journal::{Journal, write_whole};
use shakedown_results::{RunRecord, Tally, VerdictWord, directory};

use super::ending::{EarlierCampaign, Ending};
use super::run::found;
use super::{CliError, Status, command};

#[derive(Args)]
pub(super) struct MergeArguments {
    /// The directories of the shards
    #[arg(required = true, value_name = "DIR")]
    parts: Vec<PathBuf>,
    /// Directory for the merged campaign
    #[arg(long, default_value = "results/runs", value_name = "DIR")]
    out: PathBuf,
    /// Report the changes since an earlier campaign: its directory, or a summary.json
    #[arg(long, value_name = "PATH")]
    against: Option<PathBuf>,
    /// Print a table of all modes
    #[arg(long, short)]
    verbose: bool,
}

pub(super) fn merge(arguments: &MergeArguments, json: bool) -> Result<Status, CliError> {
    let begun = Instant::now();
    let against = arguments.against.as_deref().map(EarlierCampaign::read).transpose()?.flatten();
    let mut parts = Vec::new();
    for folder in &arguments.parts {
        let journal = Journal::read(folder)?;
        parts.push(journal.ok_or_else(|| {
            CliError(format!("{}: there is no runs.jsonl: expected a directory of `shakedown run`", folder.display()))
        })?);
    }
    let (campaign, runs) = Journal::merge(&parts)?;
    let _root = directory::prepare(&arguments.out)?;
    let mut causes: BTreeMap<String, usize> = BTreeMap::new();
    let mut smaller = Vec::new();
    for run in &runs {
        if run.verdict != VerdictWord::Valid {
            let of_cause = causes.entry(cause(run)).or_default();
            *of_cause += 1;
            if *of_cause > KEPT_PER_CAUSE {
                continue;
            }
        }
        for (folder, name) in parts.iter().flat_map(|part| {
            [run.run.clone(), format!("{}-shrunk", run.run)].map(|name| (part.folder.join(&name), name))
        }) {
            if !folder.join("verdict.json").is_file() {
                continue;
            }
            directory::copy(&folder, &arguments.out)?;
            if name != run.run {
                let here = arguments.out.join(name);
                let record = directory::read_record(&here)?;
                smaller.push(RunRecord { directory: Some(here.display().to_string()), ..record });
            }
        }
    }
    write_whole(&arguments.out, &campaign, &runs)?;
    let planned = (campaign.seeds[1] - campaign.seeds[0]) as usize * campaign.subjects.len();
    let runs: Tally = found(runs, &campaign, &arguments.out).into_iter().collect();
    let ending = Ending {
        runs: &runs,
        smaller: &smaller,
        planned: if campaign.open_ended { runs.totals().runs } else { planned },
        interrupted: false,
        took: begun.elapsed(),
        out: Some(&arguments.out),
        again: Again { command: command(), options: " …".to_owned() },
        marks: &[],
        against: against.as_ref(),
        verbose: arguments.verbose,
        findings: &BTreeMap::new(),
        advice: None,
    };
    ending.report(json)
}
