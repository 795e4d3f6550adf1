//! The command lines of `docker compose` that act on the nodes of a run.

use std::path::PathBuf;

use clap::error::{ContextKind, ErrorKind};
use clap::{Args, Parser, Subcommand};

use super::Service;
use crate::definition::{Table, Words};

const SUPPORTED: &str = "in a run, Docker has only `compose` with exec, run, logs, restart, stop and start. In place of `up`, use `run SERVICE`";

/// The options that choose the services have no effect, since those run already.
#[derive(Parser)]
#[command(name = "docker compose", no_binary_name = true, disable_help_flag = true)]
struct CommandLine {
    #[arg(short, long = "file")]
    files: Vec<PathBuf>,
    #[arg(long = "profile", aliases = ["env-file", "project-directory", "ansi", "progress"])]
    _settings: Vec<String>,
    #[arg(short = 'p', long = "project-name")]
    _project: Option<String>,
    #[command(subcommand)]
    call: Call,
}

#[derive(Subcommand)]
pub(crate) enum Call {
    Exec(Launch),
    Run(Launch),
    Logs(Logs),
    Restart(Targets),
    Stop(Targets),
    Start(Targets),
}

#[derive(Args)]
#[command(args_override_self = true)]
pub(crate) struct Launch {
    #[arg(short, long)]
    env: Vec<String>,
    #[arg(short, long)]
    pub workdir: Option<String>,
    #[arg(long)]
    entrypoint: Option<String>,
    /// The replica, from 1.
    #[arg(long, default_value_t = 1)]
    pub index: usize,
    /// A service has one user.
    #[arg(short = 'u', long = "user", alias = "name")]
    _user: Option<String>,
    /// The program gets the streams of its caller, and runs in a container that exists.
    #[arg(short = 'T', long = "no-TTY", short_aliases = ['i', 't'], aliases = ["no-tty", "interactive", "rm", "no-deps", "build", "quiet-pull"])]
    _plain: bool,
    /// The service, and then the command.
    #[arg(required = true, trailing_var_arg = true)]
    words: Vec<String>,
}

#[derive(Args)]
#[command(args_override_self = true)]
pub(crate) struct Logs {
    #[arg(short = 'n', long, default_value = "all")]
    tail: String,
    #[arg(long)]
    pub no_log_prefix: bool,
    #[arg(long = "no-color")]
    _plain: bool,
    pub services: Vec<String>,
}

#[derive(Args)]
pub(crate) struct Targets {
    /// The seconds between SIGTERM and SIGKILL.
    #[arg(short, long)]
    pub timeout: Option<u64>,
    /// None stands for all.
    pub services: Vec<String>,
}

impl Call {
    /// Returns `None` for a command that is not Docker's. An error is a sentence for the user. `files` are those of
    /// the run's project.
    pub(crate) fn parse(command: &[String], files: &[PathBuf]) -> Option<Result<Call, String>> {
        let (program, words) = command.split_first()?;
        let words = match (program.rsplit('/').next()?, words) {
            ("docker-compose", words) => words,
            ("docker", [first, words @ ..]) if first == "compose" => words,
            ("docker", _) => return Some(Err(SUPPORTED.to_owned())),
            _ => return None,
        };
        let line = CommandLine::try_parse_from(words).map_err(|error| problem_of(&error));
        Some(line.and_then(|line| line.call_in(files)))
    }
}

impl CommandLine {
    /// The caller's directory is unknown, so only the names of the files count.
    fn call_in(self, files: &[PathBuf]) -> Result<Call, String> {
        match self.files.iter().find(|named| files.iter().all(|file| file.file_name() != named.file_name())) {
            Some(other) => Err(format!("{} is no file of the project that runs", other.display())),
            None => Ok(self.call),
        }
    }
}

fn problem_of(error: &clap::Error) -> String {
    match (error.kind(), error.get(ContextKind::InvalidArg)) {
        (ErrorKind::UnknownArgument, Some(option)) => format!("in a run, `docker compose` does not support {option}"),
        (ErrorKind::MissingRequiredArgument, _) => "`docker compose` needs a service here".to_owned(),
        (_, Some(option)) => format!("`docker compose` got a wrong value for {option}"),
        (_, None) => SUPPORTED.to_owned(),
    }
}

impl Launch {
    pub(crate) fn service(&self) -> &str {
        &self.words[0]
    }

    /// The command as it was given, which `exec` runs.
    pub(crate) fn command(&self) -> &[String] {
        &self.words[1..]
    }

    /// The command that `run` starts: the given one or that of the service, behind the entrypoint.
    pub(crate) fn command_in(&self, service: &Service) -> Words {
        match (&self.entrypoint, self.command()) {
            (Some(entrypoint), command) => [shlex::split(entrypoint).unwrap_or_default(), command.to_vec()].concat(),
            (None, []) => service.start.clone(),
            (None, command) => [&service.entrypoint[..], command].concat(),
        }
    }

    /// The names of `--env` without a value.
    pub(crate) fn inherited(&self) -> impl Iterator<Item = &String> {
        self.env.iter().filter(|entry| !entry.contains('='))
    }

    /// The variables of `--env`. One without a value has that of this process.
    pub(crate) fn variables(&self) -> Table {
        let variable = |entry: &String| match entry.split_once('=') {
            Some((name, value)) => Some((name.to_owned(), value.to_owned())),
            None => Some((entry.clone(), std::env::var(entry).ok()?)),
        };
        self.env.iter().filter_map(variable).collect()
    }
}

impl Logs {
    /// The number of last lines.
    pub(crate) fn tail(&self) -> usize {
        self.tail.parse().unwrap_or(usize::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Option<Result<Call, String>> {
        Call::parse(&shlex::split(line).unwrap(), &["/project/a.yaml".into()])
    }

    #[test]
    fn the_options_after_the_service_belong_to_its_command() {
        let Some(Ok(Call::Exec(launch))) = parse("docker compose -f a.yaml exec -T -it -e A=b=c db psql -e -U app")
        else {
            panic!("it is an exec");
        };

        assert_eq!(launch.service(), "db");
        assert_eq!(launch.command(), ["psql", "-e", "-U", "app"]);
        assert_eq!(launch.variables()["A"], "b=c");
    }

    #[test]
    fn other_commands_options_and_projects_are_refused() {
        assert!(parse("pytest docker").is_none());
        for (line, part) in [
            ("docker ps", "only"),
            ("docker compose -f b.yaml stop", "b.yaml"),
            ("docker-compose down -v", "only"),
            ("docker compose logs --follow", "--follow"),
        ] {
            assert!(matches!(parse(line), Some(Err(problem)) if problem.contains(part)), "{line}");
        }
    }
}
