//! Compares the rates of accepted failures with those of a campaign. Each shard stores its acceptances, so that `merge`
//! can judge all runs on a machine without the kept failures.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use shakedown_engine::failure::kept::KeptFile;
use shakedown_results::Tally;
use shakedown_results::record::kept::KeptResult;
use shakedown_results::store::directory;
use shakedown_results::store::journal::Journal;

use crate::output::{CliError, warn};

/// The file in the directory of a campaign.
pub(crate) const FILE: &str = "acceptances.json";

pub(crate) fn store(in_force: &[KeptFile], out: &Path) -> Result<(), CliError> {
    let accepted: Vec<&KeptFile> = in_force.iter().filter(|file| file.failure.accepted.is_some()).collect();
    if !accepted.is_empty() || out.join(FILE).exists() {
        directory::write_file(out, FILE, &serde_json::to_string(&accepted)?)?;
    }
    Ok(())
}

/// Shards merge only if they have the same acceptances, so any one of them is enough.
pub(crate) fn of_shards(shards: &[Journal]) -> Result<Vec<KeptFile>, CliError> {
    for shard in shards {
        let path = shard.folder.join(FILE);
        match fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?)) {
            Ok(files) => return Ok(files),
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(CliError(format!("{}: {error}", path.display()))),
        }
    }
    Ok(Vec::new())
}

/// Fails each accepted file whose anomalies have become far more frequent.
pub(crate) fn add_jumps(in_force: &[KeptFile], runs: &Tally, results: &mut Vec<KeptResult>) {
    if runs.count(|run| run.marks.is_accepted) == 0 {
        return;
    }
    if in_force.is_empty() {
        warn(format_args!("note: the rates of the accepted failures were not checked, because no shard has {FILE}"));
    }

    for file in in_force {
        if let Some(note) = file.unchecked_rates(runs.weighted()) {
            warn(format_args!("{note}"));
        }
        if let Some(jump) = file.jump(runs.weighted()) {
            results.retain(|result| result.file != jump.file || result.finding.is_some());
            results.push(jump);
        }
    }
}
