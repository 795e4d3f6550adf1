//! `links.json`: the campaign or comparison that lists a run, its original and its reduction.
//!
//! The command that writes such a page records it here, and updates the page of the run. A page that the user has changed
//! stays as it is.

use std::ffi::OsStr;
use std::path::{Component, Path};

use super::{REPORT, WriteError, find, json_text, read_json, read_record};
use crate::page::links::Links;
use crate::record::RunRecord;
use crate::store::owned::{Folder, LIST, Origin};

const LINKS: &str = "links.json";

/// Links the page of a run to the page of its campaign.
///
/// # Errors
/// If the run's directory can't be written.
pub fn link_campaign(folder: &Path, page: &Path) -> Result<(), WriteError> {
    update(folder, |links| links.campaign = relative(folder, page))
}

/// Links the page of a run to the comparison for which it is an example.
///
/// # Errors
/// If the run's directory can't be written.
pub fn link_comparison(folder: &Path, page: &Path) -> Result<(), WriteError> {
    update(folder, |links| links.comparison = relative(folder, page))
}

/// Links the pages of a run and of its reduction to each other.
///
/// # Errors
/// If one of the directories can't be written.
pub fn link_reduction(original: &Path, reduced: &Path) -> Result<(), WriteError> {
    let campaign = read(original).and_then(|links| relative(reduced, &original.join(links.campaign?)));
    update(reduced, |links| {
        links.original = relative(reduced, &original.join(REPORT));
        links.campaign = campaign;
    })?;
    update(original, |links| {
        // A campaign and `merge` find only a reduction that lies beside its run, so one elsewhere does not replace it.
        let is_beside = |page: &Option<String>| page.as_deref().and_then(sibling).is_some();
        let is_live = links.reduced.as_ref().is_some_and(|page| original.join(page).exists());
        let page = relative(original, &reduced.join(REPORT));
        if is_beside(&page) || !(is_live && is_beside(&links.reduced)) {
            links.reduced = page;
        }
    })
}

/// Returns the reduction of a stored run, if it lies beside that run.
pub fn reduction_of(original: &RunRecord) -> Option<RunRecord> {
    let folder = Path::new(original.directory.as_ref()?);
    let root = folder.parent()?;
    let is_of_original = |run: &RunRecord| run.shrunk.as_ref().is_some_and(|shrunk| shrunk.from == original.run);
    let Some(links) = read(folder) else {
        // Earlier releases recorded no links. If only the reduction has links, its original has since been replaced.
        let reduced = find(root, &crate::record::reduced_name(&original.run), is_of_original)?;
        return read(Path::new(reduced.directory.as_ref()?)).is_none().then_some(reduced);
    };
    let reduced = root.join(sibling(&links.reduced?)?);
    let record = read_record(&reduced).ok().filter(is_of_original)?;
    Some(RunRecord { directory: Some(reduced.display().to_string()), ..record })
}

/// Returns the directory of a linked page, if it lies beside the run's own.
fn sibling(page: &str) -> Option<&OsStr> {
    match Path::new(page).components().collect::<Vec<_>>()[..] {
        [Component::ParentDir, Component::Normal(name), _] => Some(name),
        _ => None,
    }
}

pub(crate) fn read(folder: &Path) -> Option<Links> {
    read_json(&folder.join(LINKS)).ok()
}

/// Changes the stored links of a directory, and fills them into its page.
fn update(folder: &Path, change: impl FnOnce(&mut Links)) -> Result<(), WriteError> {
    // Without the list of its own files, Shakedown treats the directory as the user's.
    if !folder.join(LIST).exists() {
        return Ok(());
    }

    // Without this lock, another test would take the temporary files for the user's, and write to `NAME.2`.
    let root = folder.join("..");
    let _root_lock = root.join(LIST).exists().then(|| Folder::lock(&root)).transpose()?;
    let mut locked = Folder::lock(folder)?;
    if !locked.origin(LINKS).is_replaceable() {
        return Ok(());
    }

    let stored = read(folder);
    let mut links = stored.clone().unwrap_or_default();
    change(&mut links);
    if stored.as_ref() != Some(&links) {
        locked.write(LINKS, json_text(&links).as_bytes())?;
    }

    if locked.origin(REPORT) == Origin::Own {
        let path = folder.join(REPORT);
        let page = std::fs::read_to_string(&path).map_err(WriteError::at(&path))?;
        let linked = links.fill(&page, folder);
        if linked != page {
            locked.write(REPORT, linked.as_bytes())?;
        }
    }
    Ok(())
}

/// Returns the path from a directory to a file, or `None` if one of them does not exist.
fn relative(folder: &Path, file: &Path) -> Option<String> {
    let (from, to) = (folder.canonicalize().ok()?, file.canonicalize().ok()?);
    let shared = from.iter().zip(&to).take_while(|(one, other)| one == other).count();
    let up = from.iter().skip(shared).map(|_| Some(".."));
    let parts: Option<Vec<&str>> = up.chain(to.iter().skip(shared).map(|part| part.to_str())).collect();
    Some(parts?.join("/"))
}
