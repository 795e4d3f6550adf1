//! The inputs of a simulated run besides its plan: the machine, the programs and their variables.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex, PoisonError};
use std::{env, io};

use shakedown_supervisor::{Command, REPORTS};
use xxhash_rust::xxh3::{Xxh3, xxh3_64};

use super::{Containers, shims};
use crate::cluster::keeper::protocol::Program;
use crate::driver::assertions;

/// These variables differ between terminals and between jobs of CI, so programs do not inherit them. Even the length of
/// an unread variable moves the stack. A star stands for any ending.
const OF_SESSIONS: &str = "_ PWD OLDPWD SHLVL COLUMNS LINES COLORTERM TERM TERM_* TMUX* STY WINDOWID DISPLAY GPG_TTY SSH_* \
    DBUS_* XDG_SESSION_* GNOME_TERMINAL_* KONSOLE_* KITTY_* VSCODE_* WT_* WSL_INTEROP INVOCATION_ID JOURNAL_STREAM \
    SYSTEMD_EXEC_PID GITHUB_* ACTIONS_* RUNNER_* CI_* GITLAB_* SLURM_* HOSTNAME";

static INHERITED: LazyLock<BTreeMap<String, String>> = LazyLock::new(|| {
    let all = env::vars_os().filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    all.filter(|(name, _)| !is_of_session(name)).collect()
});

fn is_of_session(name: &str) -> bool {
    let mut patterns = OF_SESSIONS.split(' ');
    patterns.any(|pattern| pattern.strip_suffix('*').map_or(name == pattern, |start| name.starts_with(start)))
}

#[derive(Default)]
pub(crate) struct Environment {
    /// The words of all commands, as paths. Some are scripts.
    named: BTreeSet<PathBuf>,
}

impl Environment {
    pub(crate) fn command(&mut self, program: &Program) -> Command {
        let Program { words, env: mut own, directory, .. } = program.clone();
        let mut command =
            if program.is_in_image { Command { words, env: [].into(), directory } } else { self.of_machine(program) };

        assertions::direct_to(Path::new(REPORTS), super::directory(), &mut own);
        command.env.extend(own);
        command
    }

    /// The command of an installed program, with the variables that it inherits.
    fn of_machine(&mut self, program: &Program) -> Command {
        let Program { directory, unset, .. } = program;
        let mut words = program.words.clone();
        // With a variable such as `PYENV_VERSION`, only the shim knows the program.
        if !program.env.keys().any(|name| name.ends_with("_VERSION")) {
            words[0] = shims::resolve(&words[0], directory);
        }
        self.named.extend(words.iter().map(|word| directory.join(word)));

        let mut env = INHERITED.clone();
        env.retain(|name, _| !unset.contains(name));
        env.insert("PWD".to_owned(), directory.display().to_string());
        Command { words, env, directory: directory.clone() }
    }

    /// A line for the machine, one for the variables, and one for each image and file. Variables may be secrets, so they share a hash.
    pub(crate) fn describe(&self, executables: &BTreeSet<PathBuf>, containers: &Containers) -> String {
        let kernel = rustix::system::uname().release().to_string_lossy().into_owned();
        let mut text = format!("shakedown {} on Linux {kernel}, {}\n", env!("CARGO_PKG_VERSION"), processor());

        let names = Vec::from_iter(INHERITED.keys().map(String::as_str)).join(" ");
        let values = format!("{:?}{}", *INHERITED, containers.settings);
        text += &format!("{:016x} the variables {names}\n", xxh3_64(values.as_bytes()));
        text += &containers.images;

        for file in self.named.union(executables).filter(|file| file.is_file()) {
            text.extend(hash_of(file).map(|hash| format!("{hash:016x} {}\n", file.display())));
        }
        text
    }
}

fn processor() -> String {
    let processors = fs::read_to_string("/proc/cpuinfo").unwrap_or_default();
    let model = processors.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    model.map_or("an unknown processor", |(_, model)| model).to_owned()
}

/// Reads each file only once in a campaign.
fn hash_of(file: &Path) -> Option<u64> {
    static KNOWN: Mutex<BTreeMap<PathBuf, Option<u64>>> = Mutex::new(BTreeMap::new());

    *KNOWN.lock().unwrap_or_else(PoisonError::into_inner).entry(file.to_owned()).or_insert_with(|| {
        let mut hasher = Xxh3::new();
        io::copy(&mut File::open(file).ok()?, &mut hasher).ok()?;
        Some(hasher.digest())
    })
}
