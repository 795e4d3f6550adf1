//! The files that a report to the makers of a server needs. They become the folder `servers` of a kept run.

use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::sync::Arc;

use shakedown_engine::stand_ins::installed::Scratch;
use shakedown_history::internal::quoted;

use super::keeper::protocol::Program;
use super::recipe::Recipe;
use crate::definition::Definition;

/// A server that floods its output must not fill the disk.
const MOST_LOG_BYTES: usize = 256 << 20;

pub struct Evidence {
    pub folder: Arc<Scratch>,
}

impl Evidence {
    pub fn empty() -> io::Result<Evidence> {
        Ok(Evidence { folder: Arc::new(Scratch::new(None)?) })
    }

    pub fn new(definition: &Definition) -> io::Result<Evidence> {
        let evidence = Evidence::empty()?;
        // With the ending .toml, a plan could name this copy as its system file.
        fs::write(evidence.folder.path().join("system-file.txt"), &definition.text)?;

        let machine = rustix::system::uname();
        let machine = [machine.sysname(), machine.release(), machine.machine()].map(|part| part.to_string_lossy());
        writeln!(evidence.versions()?, "shakedown {} on {}", env!("CARGO_PKG_VERSION"), machine.join(" "))?;
        Ok(evidence)
    }

    pub fn file(&self, name: &str) -> io::Result<File> {
        File::options().create(true).append(true).open(self.folder.path().join(name))
    }

    pub fn versions(&self) -> io::Result<File> {
        self.file("versions.txt")
    }

    /// Writes the configuration of a node, and opens its log.
    pub fn add_node(&self, name: &str, recipe: &Recipe) -> io::Result<Log> {
        let mut out = BufWriter::new(self.file(&format!("{name}.configuration.txt"))?);
        let steps = [
            ("setup", &recipe.setup[..]),
            ("first start", recipe.first_start.as_slice()),
            ("start", &recipe.servers),
            ("client", recipe.client.as_slice()),
        ];
        for (step, programs) in steps {
            programs.iter().try_for_each(|program| writeln!(out, "# {step}\n{}\n", command_line(program)))?;
        }
        recipe.files.iter().try_for_each(|(file, content)| writeln!(out, "# file {file}\n{content}"))?;
        out.flush()?;

        Ok(Log { file: BufWriter::new(self.file(&format!("{name}.log"))?), bytes: 0 })
    }
}

fn command_line(program: &Program) -> String {
    let variables = program.env.iter().map(|(name, value)| format!("{name}={}", quoted(value)));
    variables.chain(program.words.iter().map(|word| quoted(word).to_string())).collect::<Vec<_>>().join(" ")
}

/// The output of a node, across its restarts.
pub struct Log {
    file: BufWriter<File>,
    bytes: usize,
}

impl Log {
    pub fn push(&mut self, line: &str) {
        if self.bytes > MOST_LOG_BYTES {
            return;
        }

        self.bytes += line.len() + 1;
        let line = if self.bytes > MOST_LOG_BYTES { "[shakedown] further lines are left out" } else { line };
        // The verdict does not depend on the log.
        _ = writeln!(self.file, "{line}");
    }
}
