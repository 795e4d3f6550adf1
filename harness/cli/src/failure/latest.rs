//! The name `latest`, which stands for the last saved run. A file or directory of that name comes first.

use std::env;
use std::fs::ReadDir;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use shakedown_engine::campaign::harm;
use shakedown_results::VerdictWord;
use shakedown_results::store::directory::{LATEST, newest, written_at};
use shakedown_results::store::journal::{Journal, SUMMARY};

use crate::failure::stored::{found, stored_reduction};
use crate::output::{CliError, program};

/// The default directories of `run` and of `maelstrom test`.
pub(crate) const RUNS: &str = "results/runs";
const MAELSTROM: &str = "store";

/// Returns the directory of the last run for `latest`, and any other name as it is.
pub(crate) fn run(typed: &Path, out: &Path) -> Result<PathBuf, CliError> {
    if !is_latest(typed) {
        return Ok(typed.to_owned());
    }

    let mut roots = vec![out.to_owned()];
    if out == RUNS {
        roots.push(MAELSTROM.into());
        roots.extend(folders_of_tests().into_iter().flatten().flatten().map(|test| test.path()));
    }

    let last = roots.iter().filter_map(|root| newest(root)).max_by_key(|run| written_at(run)).ok_or_else(|| {
        format!("there is no run in {} yet: start one with `{} run`, or name its directory", out.display(), program())
    })?;
    let is_of_campaign = modified(&out.join(SUMMARY)) >= written_at(&last);
    if is_of_campaign && let Some(failure) = reported_failure(out) {
        return Ok(failure);
    }
    Ok(last)
}

/// Like [`run`], where a whole campaign is expected.
pub(crate) fn campaign<'a>(typed: &'a Path, out: &'a Path) -> &'a Path {
    if is_latest(typed) { out } else { typed }
}

pub(crate) fn modified(file: &Path) -> Option<SystemTime> {
    file.metadata().ok()?.modified().ok()
}

/// The directories to which the tests of the surrounding Rust project write their runs.
fn folders_of_tests() -> Option<ReadDir> {
    let here = env::current_dir().ok()?;
    let projects = here.ancestors().filter(|folder| folder.join("Cargo.toml").is_file());
    let chosen = env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);

    let mut targets = chosen.into_iter().chain(projects.map(|project| project.join("target")));
    targets.find_map(|target| target.join("shakedown").read_dir().ok())
}

fn is_latest(typed: &Path) -> bool {
    typed == LATEST && !typed.exists()
}

/// The run that the campaign in `out` has shown on the terminal. Others may have been written after it.
fn reported_failure(out: &Path) -> Option<PathBuf> {
    let journal = Journal::read(out).ok()??;
    let worst = journal.runs.iter().map(|run| run.effect()).max().filter(|worst| *worst != VerdictWord::Valid)?;
    let first = journal.runs.iter().find(|run| run.effect() == worst && !harm::is_superseded(run, &journal.runs))?;

    let first = found(vec![first.clone()], &journal.campaign, out).pop()?;
    stored_reduction(&first).unwrap_or(first).directory.map(PathBuf::from)
}
