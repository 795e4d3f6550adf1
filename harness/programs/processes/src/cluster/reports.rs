//! The files into which programs write their [`assertions`] in real time. The simulation reads those by itself.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fs::{self, File, Permissions};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use super::keeper::protocol::Program;
use crate::driver::{Recorder, assertions};

/// The reports of one run.
pub(crate) struct Reports {
    recorder: Rc<Recorder>,
    /// It is inside a folder that only the run and its nodes can enter.
    root: PathBuf,
    /// The requests for a time without faults.
    requests: RefCell<File>,
    folders: Cell<i32>,
}

/// The reports of one start of a program. They are read when it is dropped.
pub(crate) struct Folder {
    recorder: Rc<Recorder>,
    path: PathBuf,
    number: i32,
    host: String,
}

impl Reports {
    pub(crate) fn create(recorder: &Rc<Recorder>, root: PathBuf) -> io::Result<Reports> {
        fs::create_dir(&root)?;
        let write = |path: &Path, text: &str, mode| {
            fs::write(path, text)?;
            fs::set_permissions(path, Permissions::from_mode(mode))
        };

        write(&root.join(assertions::STOP_FAULTS), &assertions::script_to_stop_faults(&root), 0o755)?;
        write(&root.join(assertions::REQUESTS), "", 0o666)?;
        let requests = RefCell::new(File::open(root.join(assertions::REQUESTS))?);
        Ok(Reports { recorder: Rc::clone(recorder), root, requests, folders: Cell::new(0) })
    }

    pub(crate) fn read_requests(&self) {
        let mut lines = Vec::new();
        if self.requests.borrow_mut().read_to_end(&mut lines).is_ok_and(|length| length > 0) {
            self.recorder.read_assertions(0, &lines, "a host");
        }
    }

    /// Gives a program a new folder, because an earlier one may have left half a line.
    pub(crate) fn open(&self, program: &mut Program, host: &str) -> Folder {
        self.folders.update(|folders| folders + 1);
        let number = self.folders.get();
        let path = self.root.join(number.to_string());

        let created = fs::create_dir(&path).and_then(|()| fs::set_permissions(&path, Permissions::from_mode(0o777)));
        created.unwrap_or_else(|error| self.recorder.abort(format!("{}: {error}", path.display())));
        assertions::direct_to(&path, &self.root, &mut program.env);
        Folder { recorder: Rc::clone(&self.recorder), path, number, host: host.to_owned() }
    }
}

impl Folder {
    fn read(&self, folder: &Path) {
        let files = BTreeSet::from_iter(fs::read_dir(folder).into_iter().flatten().flatten().map(|file| file.path()));
        for file in &files {
            match file.symlink_metadata() {
                Ok(facts) if facts.is_dir() => self.read(file),
                Ok(facts) if !facts.is_file() => {}
                _ => match fs::read(file) {
                    Ok(lines) => self.recorder.read_assertions(self.number, &lines, &self.host),
                    Err(error) => self.recorder.give_up(format!("{}: {error}", file.display())),
                },
            }
        }
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        self.read(&self.path);
    }
}
