//! The recorded histories beside the repository. Tests that read them are ignored by default: run them with `--ignored`.

use std::path::{Path, PathBuf};

/// Returns the folder of the recorded histories.
///
/// # Panics
/// If the folder is missing, so that no test passes without its input.
pub fn corpora() -> PathBuf {
    let corpora = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../shared/corpora");
    assert!(corpora.is_dir(), "there is no folder {}", corpora.display());
    corpora
}
