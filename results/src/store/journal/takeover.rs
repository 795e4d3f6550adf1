//! Prepares a directory for a campaign: keeps what must be kept, and removes the results of the campaign before.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};

use super::earlier::{EARLIER, keep_runs};
use super::{JOURNAL, Journal, JournalError, Lock};
use crate::store::directory::WriteError;
use crate::store::owned::{Folder, Origin};

/// The overview page of a campaign.
pub const INDEX: &str = "index.html";
/// The totals of a campaign.
pub const SUMMARY: &str = "summary.json";
/// The runs of a campaign as test cases.
pub const JUNIT: &str = "junit.xml";
/// The totals of the last finished campaign, until the next one has finished.
pub const EARLIER_SUMMARY: &str = "summary.earlier.json";

/// The files of a campaign besides its journal.
const RESULTS: [&str; 5] = [INDEX, SUMMARY, JUNIT, EARLIER_SUMMARY, EARLIER];
/// The word in the name of a file that may be Shakedown's, but was renamed because nothing proves that.
const OLD: &str = "old";

/// The files that were renamed to make room for a campaign.
#[derive(Debug, Default)]
pub struct Takeover {
    /// The new paths of files that an earlier release wrote, and of a journal that was cut or changed.
    pub unproven: Vec<PathBuf>,
    /// The number of runs of an interrupted campaign, and the new path of its journal.
    pub interrupted: Option<(usize, PathBuf)>,
}

impl Lock {
    /// Makes room for the files of a campaign. The results of the campaign before are removed, so that nobody takes
    /// them for those of this one if it is killed. `continues` is true if this campaign has the runs of that one.
    ///
    /// # Errors
    /// If one of the files is somebody else's. Nothing has been changed then.
    pub fn take_over(&self, continues: bool) -> Result<Takeover, JournalError> {
        let mut locked = Folder::lock(&self.folder)?;
        let unproven = self.unproven(&locked, continues)?;
        let mut takeover = Takeover::default();

        // `keep_runs` reads these two files last, so their paths follow every rename.
        let mut earlier = self.folder.join(EARLIER);
        let mut journal = self.folder.join(JOURNAL);
        for name in unproven {
            let moved = locked.set_aside(name, OLD)?;
            if name == EARLIER {
                earlier.clone_from(&moved);
            }
            takeover.unproven.push(moved);
        }

        if let Ok(summary) = fs::read(self.folder.join(SUMMARY)) {
            locked.write(EARLIER_SUMMARY, &summary)?;
        }
        [JUNIT, SUMMARY, INDEX].into_iter().try_for_each(|name| locked.remove(name))?;
        drop(locked);

        if !continues {
            takeover.interrupted = set_aside(&self.folder)?;
        }
        let old = release_journal(&mut Folder::lock(&self.folder)?, &self.folder)?;
        if let Some(moved) = old.as_ref().or(takeover.interrupted.as_ref().map(|(_, moved)| moved)) {
            journal.clone_from(moved);
        }
        takeover.unproven.extend(old);

        if !continues {
            keep_runs(&self.folder, &journal, &earlier)?;
        }
        Ok(takeover)
    }

    /// Returns the results of a release that kept no list of its files. Fails if another file is in the way.
    fn unproven(&self, locked: &Folder, continues: bool) -> Result<Vec<&'static str>, WriteError> {
        let is_journal = Journal::campaign_of(&self.folder).is_some();
        let is_inherited = is_journal && !locked.is_listed(JOURNAL);
        if !(is_inherited || is_journal && (continues || is_cut(&self.folder.join(JOURNAL)))) {
            locked.check(JOURNAL)?;
        }
        let is_unproven = |name: &&str| is_inherited && locked.origin(name) == Origin::Unknown;
        let (unproven, others): (Vec<&str>, Vec<&str>) = RESULTS.into_iter().partition(is_unproven);
        others.into_iter().try_for_each(|name| locked.check(name))?;
        Ok(unproven)
    }
}

/// True if the last line of a file is incomplete, as after a kill in the middle of a write.
fn is_cut(path: &Path) -> bool {
    let mut last = [0];
    let read =
        File::open(path).and_then(|mut file| file.seek(SeekFrom::End(-1)).and_then(|_| file.read_exact(&mut last)));
    read.is_ok() && last != *b"\n"
}

/// Renames a journal that is not proven to be Shakedown's own. Returns its new path.
pub(super) fn release_journal(locked: &mut Folder, folder: &Path) -> Result<Option<PathBuf>, WriteError> {
    let is_unproven = Journal::campaign_of(folder).is_some() && !locked.origin(JOURNAL).is_replaceable();
    is_unproven.then(|| locked.set_aside(JOURNAL, OLD)).transpose()
}

/// Renames the journal of an interrupted campaign, so that another one can start in the same directory. Returns the
/// number of its runs and the new path.
///
/// # Errors
/// If it can't be read or renamed.
pub(crate) fn set_aside(folder: &Path) -> Result<Option<(usize, PathBuf)>, JournalError> {
    let path = folder.join(JOURNAL);
    let Some(campaign) = Journal::campaign_of(folder).filter(|campaign| !campaign.open_ended) else { return Ok(None) };
    let failed = |source| JournalError::Io { path: path.clone(), source };
    let lines = BufReader::new(File::open(&path).map_err(failed)?).split(b'\n').count();
    let parts = campaign.part.map_or(1, |[_, parts]| parts as usize);
    let (runs, planned) = (lines.saturating_sub(1), campaign.runs().count() / parts);
    if runs == 0 || runs >= planned {
        return Ok(None);
    }
    Ok(Some((runs, Folder::lock(folder)?.set_aside(JOURNAL, "interrupted")?)))
}
