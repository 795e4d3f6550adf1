//! Notices an image that was built before the last edit of its sources. A run would test the old code.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use shakedown_supervisor::containers::inside;
use walkdir::{DirEntry, WalkDir};

use super::project::Keys;
use super::{Backing, Service};

/// The folders that tools fill, besides the hidden ones.
const GENERATED: [&str; 6] = ["results", "node_modules", "__pycache__", "target", "venv", "build"];
/// The search ends after this many files, so that a huge context does not delay each command.
const MAX_FILES: usize = 20_000;

/// A file in the context of `build` that is newer than the image, and that the container does not have as it is.
pub(super) fn newer_than_image(service: &Service, keys: &Keys) -> Option<PathBuf> {
    let context = Path::new(keys.build.as_ref()?["context"].as_str()?);
    let built = service.image.created?;

    let entries = WalkDir::new(context).sort_by_file_name().into_iter().filter_entry(is_source);
    let mut files = entries.flatten().filter(|entry| entry.file_type().is_file()).take(MAX_FILES);
    files.find_map(|file| {
        let relative = file.relative_path();
        let modified: SystemTime = file.metadata().ok()?.modified().ok()?;
        (modified > built && !is_in_container(service, file.path(), relative)).then(|| relative.to_owned())
    })
}

fn is_source(entry: &DirEntry) -> bool {
    let name = entry.file_name().to_string_lossy();
    let is_of_compose = name.contains("compose") && (name.ends_with(".yaml") || name.ends_with(".yml"));
    entry.depth() == 0 || !(name.starts_with('.') || is_of_compose || GENERATED.contains(&&*name))
}

fn is_in_container(service: &Service, file: &Path, relative: &Path) -> bool {
    let is_bound =
        service.volumes.iter().any(|volume| matches!(&volume.backing, Backing::Real(top) if file.starts_with(top)));
    let copy = inside(&service.image.root, service.root.working_directory.join(relative)).and_then(fs::read);
    is_bound || copy.is_ok_and(|copy| fs::read(file).is_ok_and(|own| own == copy))
}
