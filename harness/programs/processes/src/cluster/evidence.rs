//! The files that a report to the makers of a server needs. They become the folder `servers` of a kept run.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use shakedown_history::internal::quoted;
use shakedown_simulator::stand_ins::installed::Scratch;
use shakedown_supervisor::files::create_numbered;

use super::keeper::protocol::Program;
use super::recipe::Recipe;
use crate::definition::Definition;
use crate::secrets::Secrets;

/// A server that floods its output must not fill the disk.
const MAX_LOG_BYTES: usize = 256 << 20;

pub(crate) struct Evidence {
    pub folder: Arc<Scratch>,
    secrets: Arc<Secrets>,
    _open: Open,
}

pub(crate) struct TextFile {
    pub name: &'static str,
    pub text: String,
}

/// The name of each run that is under way, with its folder.
static OPEN: Mutex<Vec<(String, PathBuf)>> = Mutex::new(Vec::new());

fn open_runs() -> MutexGuard<'static, Vec<(String, PathBuf)>> {
    OPEN.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Lists a folder as open while it exists.
struct Open(PathBuf);

impl Drop for Open {
    fn drop(&mut self) {
        open_runs().retain(|(_, folder)| *folder != self.0);
    }
}

/// Copies the files of the runs that are under way into new folders of `out`, and returns those.
pub fn keep_open_logs(out: &Path) -> io::Result<Vec<PathBuf>> {
    let mut copies = Vec::new();
    for (run, folder) in open_runs().iter() {
        let copy = create_numbered(&out.join("interrupted"), run)?;
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            fs::copy(entry.path(), copy.join(entry.file_name()))?;
        }
        copies.push(copy);
    }
    Ok(copies)
}

impl Evidence {
    pub(crate) fn empty() -> io::Result<Evidence> {
        let folder = Arc::new(Scratch::new(None)?);
        Ok(Evidence { _open: Open(folder.path().to_owned()), secrets: Arc::default(), folder })
    }

    pub(crate) fn new(definition: &Definition, run: &str) -> io::Result<Evidence> {
        let evidence = Evidence { secrets: Arc::clone(&definition.secrets), ..Evidence::empty()? };
        open_runs().push((run.to_owned(), evidence.folder.path().to_owned()));

        // With the ending .toml, a plan could name this copy as its system file.
        fs::write(evidence.folder.path().join("system-file.txt"), &*evidence.secrets.mask(&definition.text))?;

        let machine = rustix::system::uname();
        let machine = [machine.sysname(), machine.release(), machine.machine()].map(|part| part.to_string_lossy());
        writeln!(evidence.versions()?, "shakedown {} on {}", env!("CARGO_PKG_VERSION"), machine.join(" "))?;
        Ok(evidence)
    }

    pub(crate) fn file(&self, name: &str) -> io::Result<File> {
        File::options().create(true).append(true).open(self.folder.path().join(name))
    }

    /// The verdict does not depend on these files, so errors are ignored.
    pub(crate) fn add_files(&self, files: &[TextFile]) {
        for TextFile { name, text } in files {
            _ = self.file(name).and_then(|mut file| file.write_all(text.as_bytes()));
        }
    }

    pub(crate) fn versions(&self) -> io::Result<File> {
        self.file("versions.txt")
    }

    /// Writes the configuration of a node, and opens its log.
    pub(crate) fn add_node(&self, name: &str, recipe: &Recipe) -> io::Result<Log> {
        let mut text = String::new();
        let steps = [
            ("setup", &recipe.setup[..]),
            ("first start", recipe.first_start.as_slice()),
            ("start", &recipe.servers),
            ("client", recipe.client.as_slice()),
            ("test", &recipe.tests),
        ];
        for (step, programs) in steps {
            text.extend(
                programs.iter().map(|program| format!("# {step}\n{}\n\n", command_line(program, &self.secrets))),
            );
        }
        text.extend(
            recipe.files.iter().map(|(file, content)| format!("# file {file}\n{}\n", self.secrets.mask(content))),
        );
        self.file(&format!("{name}.configuration.txt"))?.write_all(text.as_bytes())?;

        self.log(name)
    }

    pub(crate) fn log(&self, name: &str) -> io::Result<Log> {
        let name = format!("{name}.log");
        Ok(Log { file: self.file(&name)?, bytes: 0 })
    }
}

fn command_line(program: &Program, secrets: &Secrets) -> String {
    // Compose may have put the value of a variable into any argument.
    if program.is_in_image {
        let names = Vec::from_iter(program.env.keys().map(String::as_str)).join(" ");
        return format!("{} in its image, with the variables {names}", quoted(&program.words[0]));
    }

    let shown = |text: &String| quoted(&secrets.mask(text)).to_string();
    let variables = program.env.iter().map(|(name, value)| format!("{name}={}", shown(value)));
    variables.chain(program.words.iter().map(shown)).collect::<Vec<_>>().join(" ")
}

/// The output of a node, across its restarts.
pub(crate) struct Log {
    /// It has no buffer, so that an interrupt finds all lines.
    file: File,
    bytes: usize,
}

impl Log {
    pub(crate) fn push(&mut self, line: &str) {
        if self.bytes > MAX_LOG_BYTES {
            return;
        }

        self.bytes += line.len() + 1;
        let line = if self.bytes > MAX_LOG_BYTES { "[shakedown] further lines are left out" } else { line };
        // The verdict does not depend on the log.
        _ = self.file.write_all(format!("{line}\n").as_bytes());
    }
}
