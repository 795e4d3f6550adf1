//! Moves the date of a node through libfaketime, which reads the offset from a file at each reading of the clock.

use std::cell::Cell;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use shakedown_simulator::stand_ins::installed::find_program;

use crate::definition::Table;
use crate::error::MachineError;

pub(crate) fn library() -> Result<PathBuf, MachineError> {
    let of_program =
        find_program(Path::new("faketime")).and_then(|program| Some(program.parent()?.parent()?.to_owned()));
    let prefixes = of_program.into_iter().chain(["/usr".into(), "/usr/local".into()]);
    let folders = [&format!("lib/{}-linux-gnu", std::env::consts::ARCH), "lib64", "lib"];
    let mut files =
        prefixes.flat_map(|prefix| folders.map(|folder| prefix.join(folder).join("faketime/libfaketimeMT.so.1")));
    let missing = "faults of the clock need Linux and libfaketime. Install it: sudo apt install libfaketime";
    files.find(|file| file.is_file()).ok_or_else(|| MachineError::MissingProgram(missing.to_owned()))
}

pub(crate) struct Clock {
    file: PathBuf,
    /// In nanoseconds.
    offset: Cell<i64>,
    /// Becomes readable when the file is read.
    readings: File,
}

impl Clock {
    /// Creates a correct clock in a new directory.
    pub(crate) fn create(directory: &Path) -> io::Result<Clock> {
        fs::create_dir(directory)?;
        let clock = Clock { file: directory.join("offset"), offset: Cell::new(0), readings: watch_reads(directory)? };
        clock.move_by(0).map(|()| clock)
    }

    /// The variables with which a program follows this clock.
    pub(crate) fn variables(&self) -> Result<Table, MachineError> {
        let [library, file] = [&library()?, &self.file].map(|path| path.display().to_string());
        let variables = [
            ("LD_PRELOAD", library.as_str()),
            ("FAKETIME_TIMESTAMP_FILE", &file),
            ("FAKETIME_NO_CACHE", "1"),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
            ("FAKETIME_DISABLE_SHM", "1"),
            ("NO_FAKE_STAT", "1"),
        ];
        Ok(variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into())
    }

    pub(crate) fn move_by(&self, nanoseconds: i64) -> io::Result<()> {
        self.offset.update(|offset| offset + nanoseconds);
        // A reader must never see half a file.
        let next = self.file.with_extension("next");
        fs::write(&next, format!("{:+.3}\n", self.offset.get() as f64 / 1e9))?;
        fs::rename(next, &self.file)
    }

    /// True if the clock is wrong, and a program has read it since the last call.
    pub(crate) fn has_misled(&self) -> bool {
        let mut events = [0; 4096];
        (&self.readings).read(&mut events).is_ok() && self.offset.get() != 0
    }
}

#[cfg(target_os = "linux")]
fn watch_reads(directory: &Path) -> io::Result<File> {
    use rustix::fs::inotify::{CreateFlags, WatchFlags, add_watch, init};
    let events = init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
    add_watch(&events, directory, WatchFlags::ACCESS)?;
    Ok(events.into())
}

#[cfg(not(target_os = "linux"))]
fn watch_reads(_: &Path) -> io::Result<File> {
    Err(io::ErrorKind::Unsupported.into())
}
