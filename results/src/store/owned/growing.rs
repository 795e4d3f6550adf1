//! A file that is written piece by piece, such as a journal, and stays Shakedown's own if the process is killed.

use std::fmt;
use std::fs::File;
use std::io::{self, Write};
use std::path::PathBuf;

use xxhash_rust::xxh3::Xxh3Default;

use super::Folder;
use crate::store::directory::WriteError;

/// A file that is open for appending. Each write also updates the folder's list, so write large pieces.
pub struct GrowingFile {
    folder: PathBuf,
    name: String,
    file: File,
    /// Has seen everything that this process wrote, and nothing that others did.
    hasher: Box<Xxh3Default>,
}

impl GrowingFile {
    /// Creates or replaces a file, as [`Folder::write`] does.
    ///
    /// # Errors
    /// If it can't be written, or that would destroy something.
    pub fn create(folder: &mut Folder, name: &str, beginning: &[u8]) -> Result<GrowingFile, WriteError> {
        folder.check(name)?;
        let path = folder.write(name, beginning)?;
        let file = File::options().read(true).append(true).open(&path).map_err(WriteError::at(&path))?;
        let mut hasher = Box::new(Xxh3Default::new());
        hasher.update(beginning);
        Ok(GrowingFile { folder: folder.path.clone(), name: name.to_owned(), file, hasher })
    }

    /// The path of the file.
    pub fn path(&self) -> PathBuf {
        self.folder.join(&self.name)
    }

    /// The open file, for reading.
    pub fn file(&self) -> &File {
        &self.file
    }

    /// Deletes the file.
    ///
    /// # Errors
    /// If somebody has changed it.
    pub fn remove(&self) -> Result<(), WriteError> {
        Folder::lock(&self.folder)?.remove(&self.name)
    }
}

impl Write for GrowingFile {
    fn write(&mut self, piece: &[u8]) -> io::Result<usize> {
        let before = self.hasher.digest();
        self.hasher.update(piece);
        let mut folder = Folder::lock(&self.folder).map_err(|error| error.source)?;
        folder.list.set(&self.name, [before, self.hasher.digest()])?;
        self.file.write_all(piece).map(|()| piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl fmt::Debug for GrowingFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("GrowingFile").field(&self.path()).finish()
    }
}
