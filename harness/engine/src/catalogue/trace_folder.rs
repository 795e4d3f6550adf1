//! Keeps the growing trace of a long run in the folder of its campaign.
//!
//! The file is deleted when the run is dropped. If the process ends early, the next campaign in the folder deletes it.

use std::fs::File;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use shakedown_results::store::directory::GROWING_TRACE;
use shakedown_results::store::owned::{Folder, GrowingFile};
use shakedown_simulator::run::runner::{TraceStorage, TraceStore};

/// The place for the trace of one run.
pub(super) struct TraceFolder {
    directory: PathBuf,
    run: String,
}

impl TraceFolder {
    pub(crate) fn for_run(directory: &Path, run: &str) -> Arc<dyn TraceStore> {
        Arc::new(TraceFolder { directory: directory.to_owned(), run: run.to_owned() })
    }

    /// The name has a number, because a plan may be running twice.
    fn free_name(&self) -> String {
        (1_u64..)
            .map(|number| format!("{}.{number}{GROWING_TRACE}", self.run))
            .find(|name| self.directory.join(name).symlink_metadata().is_err())
            .expect("the numbers do not end")
    }
}

impl TraceStore for TraceFolder {
    fn create(&self) -> io::Result<Box<dyn TraceStorage>> {
        // Nothing would delete a leftover in the temporary directory, so the file has no name there.
        if self.directory == std::env::temp_dir() {
            return Ok(Box::new(tempfile::tempfile()?));
        }

        let mut folder = Folder::lock(&self.directory).map_err(io::Error::other)?;
        let file = GrowingFile::create(&mut folder, &self.free_name(), &[]).map_err(io::Error::other)?;
        Ok(Box::new(DeletedOnDrop(file)))
    }
}

#[derive(Debug)]
struct DeletedOnDrop(GrowingFile);

impl Write for DeletedOnDrop {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        self.0.write(piece)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl TraceStorage for DeletedOnDrop {
    fn file(&self) -> &File {
        self.0.file()
    }
}

impl Drop for DeletedOnDrop {
    fn drop(&mut self) {
        _ = self.0.remove();
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use shakedown_results::store::owned::LIST;

    use super::*;

    #[test]
    fn two_runs_of_a_plan_have_files_of_their_own_and_leave_none() {
        let directory = tempfile::tempdir().unwrap();
        let store = TraceFolder::for_run(directory.path(), "run");
        let mut first = store.create().unwrap();
        let second = store.create().unwrap();

        first.write_all(b"an event").unwrap();
        assert_eq!(fs::read(directory.path().join("run.1.trace.part")).unwrap(), b"an event");
        assert_eq!(fs::read(directory.path().join("run.2.trace.part")).unwrap(), b"");

        drop((first, second));
        assert!(fs::read_dir(directory.path()).unwrap().all(|file| file.unwrap().file_name() == LIST));
    }
}
