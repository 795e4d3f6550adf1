//! The command that repeats a run. A record stores it as text, which only this module decodes.

use std::fmt;
use std::path::Path;

use shakedown_history::internal::quoted;

use crate::RunRecord;

/// The environment variable that makes a test replay the run in a directory.
pub const REPLAY_VARIABLE: &str = "SHAKEDOWN_REPLAY";

/// The environment variable that makes a test keep the failure in a directory.
pub const KEEP_VARIABLE: &str = "SHAKEDOWN_KEEP";

/// The name of the program in stored commands.
const PROGRAM: &str = "shakedown";

/// The directory in which `shakedown replay` looks for a run that is given by name.
const DEFAULT_DIRECTORY: &str = "results/runs/";

/// A command that repeats a run. It is displayed in its stored form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplayCommand(Kind);

/// All texts are already quoted for a shell.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Kind {
    /// `shakedown replay`, with the directory or the name of a run.
    Replay { run: String },
    /// Another command of Shakedown, such as `run` for a seed whose files were not kept.
    Subcommand { arguments: String },
    /// A test of the user's own service.
    Test { line: String },
    /// Any other line, which is shown unchanged.
    Other { line: String },
}

impl ReplayCommand {
    /// The command for the run in a directory, or with a name.
    pub fn new(run: &Path) -> ReplayCommand {
        ReplayCommand(Kind::Replay { run: quoted(&run.display().to_string()) })
    }

    /// The command that a record stores.
    pub fn from_record(record: &RunRecord) -> ReplayCommand {
        ReplayCommand::decode(&record.replay)
    }

    fn decode(line: &str) -> ReplayCommand {
        ReplayCommand(match line.split_once(' ') {
            Some((PROGRAM, arguments)) => match arguments.split_once(' ') {
                Some(("replay", run)) => Kind::Replay { run: run.to_owned() },
                _ => Kind::Subcommand { arguments: arguments.to_owned() },
            },
            _ if sets_replay_variable(line) => Kind::Test { line: line.to_owned() },
            _ => Kind::Other { line: line.to_owned() },
        })
    }

    /// The shortest command for a run. A run in the default directory is given by its name alone.
    pub fn shortest(record: &RunRecord) -> ReplayCommand {
        match &record.directory {
            Some(folder) => ReplayCommand::new(Path::new(folder.strip_prefix(DEFAULT_DIRECTORY).unwrap_or(folder))),
            None => ReplayCommand::from_record(record),
        }
    }

    /// The line to type, if `program` is the command that calls Shakedown.
    pub fn line(&self, program: &str) -> String {
        match &self.0 {
            Kind::Replay { run } => format!("{program} replay {run}"),
            Kind::Subcommand { arguments } => format!("{program} {arguments}"),
            Kind::Test { line } | Kind::Other { line } => line.clone(),
        }
    }

    /// True if the command runs a test of the user's own service, which the command line does not know.
    pub fn is_test(&self) -> bool {
        matches!(self.0, Kind::Test { .. })
    }

    /// The line that keeps the failure of a stored run as a test.
    pub fn keep(&self, program: &str) -> Option<String> {
        match &self.0 {
            Kind::Replay { run } => Some(format!("{program} keep {run}")),
            Kind::Test { line } => Some(line.replacen(REPLAY_VARIABLE, KEEP_VARIABLE, 1)),
            Kind::Subcommand { .. } | Kind::Other { .. } => None,
        }
    }

    /// The line that reduces the run, if the command line can find it.
    pub fn shrink(&self) -> Option<String> {
        Some(format!("{PROGRAM} shrink {}", self.run()?))
    }

    /// The line that searches for the turning point of the run, if the command line can find it.
    pub fn turning_point(&self) -> Option<String> {
        Some(format!("{PROGRAM} report {} --turning-point", self.run()?))
    }

    /// The beginning of the line that stops a replay of programs, if the command line can find the run.
    pub fn stop(&self) -> Option<String> {
        Some(format!("{PROGRAM} replay {} --stop-at", self.run()?))
    }

    fn run(&self) -> Option<&str> {
        match &self.0 {
            Kind::Replay { run } => Some(run),
            _ => None,
        }
    }
}

impl fmt::Display for ReplayCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.line(PROGRAM))
    }
}

fn sets_replay_variable(line: &str) -> bool {
    let mut assignments = line.split(' ').map_while(|word| word.split_once('='));
    assignments.any(|(variable, _)| variable == REPLAY_VARIABLE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_for_a_stored_run_name_its_directory() {
        let command = ReplayCommand::new(Path::new("my shakedown replay runs/7"));

        assert_eq!(ReplayCommand::decode(&command.to_string()), command);
        assert_eq!(command.line("cargo shakedown"), "cargo shakedown replay 'my shakedown replay runs/7'");
        assert_eq!(command.shrink().unwrap(), "shakedown shrink 'my shakedown replay runs/7'");
        assert_eq!(command.turning_point().unwrap(), "shakedown report 'my shakedown replay runs/7' --turning-point");
    }

    #[test]
    fn the_command_of_a_test_is_never_edited() {
        let line = "SHAKEDOWN_CALL=2 SHAKEDOWN_REPLAY=target/shakedown/7 cargo test replay -- --exact";
        let command = ReplayCommand::decode(line);

        assert!(command.is_test());
        assert_eq!(command.line("cargo shakedown"), line);
        assert_eq!(command.shrink(), None);
    }

    #[test]
    fn the_program_is_replaced_only_at_the_start() {
        for stored in ["shakedown check replay x", "cargo shakedown check replay x"] {
            let command = ReplayCommand::decode(stored);

            assert_eq!(command.to_string(), stored);
            assert_eq!(command.line("cargo shakedown"), "cargo shakedown check replay x");
            assert!(!command.is_test() && command.shrink().is_none());
        }
    }
}
