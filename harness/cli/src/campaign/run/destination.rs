//! The directory of a campaign, and the runs that it already holds.

use std::path::Path;

use shakedown_results::store::directory::{self, Root};
use shakedown_results::store::journal::{CampaignRecord, Journal, Lock, Subject, Takeover, Writer};
use shakedown_results::{RunRecord, plural};

use super::{Keep, RunArguments};
use crate::failure::stored::found;
use crate::output::{CliError, warn};

pub(super) struct Destination<'a> {
    /// The directory; `None` if no files are kept.
    pub out: Option<&'a Path>,
    /// True if the campaign repeats a few runs of a larger one, whose pages must not be overwritten.
    pub is_closer_look: bool,
    /// The finished runs of an interrupted campaign that `--resume` continues.
    pub known: Vec<RunRecord>,
    /// Holds the lock of the directory.
    pub journal: Option<Writer>,
    _root: Option<Root>,
}

impl Destination<'_> {
    pub(crate) fn open<'a>(arguments: &'a RunArguments, of: &CampaignRecord) -> Result<Destination<'a>, CliError> {
        let out = (arguments.keep != Some(Keep::None)).then_some(arguments.out.as_path());
        if arguments.resume && out.is_none() {
            return Err(CliError("--resume needs the files of earlier runs: expected no --keep none".to_owned()));
        }
        let root = out.map(directory::prepare).transpose()?;
        let is_closer_look = !arguments.resume && out.is_some_and(|out| is_within(of, out));
        let lock = out.filter(|_| !is_closer_look).map(Lock::take).transpose()?;
        let known = match out.filter(|_| arguments.resume).map(Journal::read).transpose()?.flatten() {
            Some(journal) => found(journal.resumed(of)?, of, &arguments.out),
            None => Vec::new(),
        };
        if let Some(lock) = &lock {
            take_over(lock, arguments.resume)?;
        }
        let journal = lock.map(|lock| Writer::begin_locked(lock, of, &known)).transpose()?;
        Ok(Destination { out, is_closer_look, known, journal, _root: root })
    }
}

/// Makes room for the files of a campaign, and names those that were renamed.
pub(crate) fn take_over(lock: &Lock, continues: bool) -> Result<(), CliError> {
    let Takeover { unproven, interrupted } = lock.take_over(continues)?;
    if !unproven.is_empty() {
        let paths: Vec<String> = unproven.iter().map(|path| path.display().to_string()).collect();
        warn(format_args!("note: renamed what shakedown cannot prove to be its own: see {}", paths.join(", ")));
    }
    if let Some((runs, aside)) = interrupted {
        let (runs, aside) = (plural(runs, "run"), aside.display());
        warn(format_args!(
            "a campaign was interrupted here after {runs}. Its journal is now {aside}: to continue it, rename that file to \
             runs.jsonl and repeat its command with --resume"
        ));
    }
    Ok(())
}

/// True if `out` holds a larger campaign of the same build that includes all runs of `of`.
fn is_within(of: &CampaignRecord, out: &Path) -> bool {
    let Some(there) = Journal::campaign_of(out) else { return false };
    let count = |of: &CampaignRecord| (of.seeds[1] - of.seeds[0]) * of.subjects.len() as u64;
    let is_known = |subject: &Subject| there.subjects.iter().any(|known| known.runs == subject.runs);
    there.build == of.build
        && count(&there) > count(of)
        && there.seeds[0] <= of.seeds[0]
        && of.seeds[1] <= there.seeds[1]
        && of.subjects.iter().all(is_known)
}
