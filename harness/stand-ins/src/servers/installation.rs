//! An installed server: its program, its version, and the user that it runs as.

use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use shakedown_simulator::stand_ins::installed::{NOBODY, find_program};

use super::directory::Directory;
use super::gate;

/// The facts that are needed to find a server.
pub(crate) struct Product {
    pub name: &'static str,
    /// The names of its program, the preferred one first.
    pub programs: &'static [&'static str],
    /// The variable that may hold the path of the program.
    pub variable: &'static str,
    /// The commands that install it.
    pub install: &'static str,
    pub refuses_root: bool,
}

pub(crate) struct Installation {
    pub program: PathBuf,
    /// The output of `--version`.
    pub version: String,
    /// The user and group to run as, if they differ from those of this program.
    pub user: Option<u32>,
}

impl Installation {
    /// Takes the `chosen` program, or that of the product's variable, or the first one that is installed.
    pub(crate) fn find(product: &Product, chosen: Option<&Path>) -> io::Result<Installation> {
        gate::library()?;

        let Product { name, programs, variable, install, refuses_root } = product;
        let from_variable = || std::env::var_os(variable).filter(|path| !path.is_empty()).map(PathBuf::from);
        let wanted = chosen.map(Path::to_owned).or_else(from_variable);
        let candidates = wanted.map_or_else(|| programs.iter().map(PathBuf::from).collect(), |path| vec![path]);
        let Some(program) = candidates.iter().find_map(|program| find_program(program)) else {
            let missing = candidates[0].display();
            return Err(io::Error::other(format!(
                "{name} is not installed: there is no program `{missing}`. Install it with {install}, or set {variable} \
                 to the path of the program"
            )));
        };

        let user = (*refuses_root && rustix::process::geteuid().is_root()).then_some(NOBODY);
        let installation = Installation { program, version: String::new(), user };
        let version = output_of(installation.command(&installation.program).current_dir("/").arg("--version"));
        let version = version.map_err(|error| match user {
            Some(_) => {
                io::Error::other(format!("{error}. {name} refuses root, so the user `nobody` must be able to run it"))
            }
            None => error,
        })?;
        Ok(Installation { version, ..installation })
    }

    /// A command that depends on nothing in the environment of the test, and gets no signals from its terminal.
    fn command(&self, program: &Path) -> Command {
        let mut command = Command::new(program);
        let libraries = std::env::var_os("LD_LIBRARY_PATH").map(|paths| ("LD_LIBRARY_PATH", paths));
        command.env_clear().envs(libraries).env("TZ", "UTC").stdin(Stdio::null()).process_group(0);
        if let Some(user) = self.user {
            command.uid(user).gid(user);
        }
        command
    }

    /// A command that runs in a data directory, with the gate.
    pub(crate) fn gated(&self, program: &Path, data: &Directory) -> io::Result<Command> {
        let mut command = self.command(program);
        command.current_dir(&data.path).env("LD_PRELOAD", gate::library()?);
        Ok(command)
    }
}

/// Runs a command to its end, and returns what it printed.
pub(crate) fn output_of(command: &mut Command) -> io::Result<String> {
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    let problem = match command.output() {
        Ok(output) if output.status.success() => return Ok(text(&output.stdout)),
        Ok(output) => format!("{} ({})", text(&output.stderr), output.status),
        Err(error) => error.to_string(),
    };
    Err(io::Error::other(format!("{} failed: {problem}", command.get_program().display())))
}
