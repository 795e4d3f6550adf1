//! `shakedown new`: writes a system file and a client, or a model, to start from.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::ArgPredicate;
use shakedown_history::internal::quoted;
use shakedown_processes::{
    ComposeName, LANGUAGES, check_simulation, starter_compose, starter_files, starter_model, starter_service,
    starter_tests,
};

use crate::output::{CliError, Status, print_line, program, warn};

#[derive(Args)]
pub(crate) struct NewArguments {
    /// The directory for the files. Its name is that of the system
    #[arg(
        default_value = "my-store",
        default_value_ifs = [
            ("model", ArgPredicate::IsPresent, "my-model"),
            ("service", "true".into(), "my-shop"),
            ("tests", "true".into(), "my-bank"),
            ("compose", ArgPredicate::IsPresent, "."),
        ]
    )]
    directory: PathBuf,
    /// The language of the client, and of the small server that stands in for yours
    #[arg(long, value_name = "LANGUAGE", default_value = LANGUAGES[0], value_parser = LANGUAGES)]
    client: String,
    /// Write a model for `check --model-command` in this language instead, with a history to try it on
    #[arg(long, value_name = "LANGUAGE", value_parser = LANGUAGES, conflicts_with = "client")]
    model: Option<String>,
    /// Write a Python service over PostgreSQL instead, with a test of its own operations and rules
    #[arg(long, conflicts_with_all = ["client", "model"])]
    service: bool,
    /// Write a Python service with a suite of ordinary tests instead, which need no client
    #[arg(long, conflicts_with_all = ["client", "model", "service"])]
    tests: bool,
    /// Write only a system file for this Compose file, to which you can add a client, claims or faults
    #[arg(long, value_name = "FILE", conflicts_with_all = ["client", "model", "service", "tests"])]
    compose: Option<String>,
    /// With --compose: the command of your tests, after `--`
    #[arg(last = true)]
    command: Vec<String>,
}

pub(crate) fn new(arguments: &NewArguments) -> Result<Status, CliError> {
    let NewArguments { client, model, service, tests, compose, command, .. } = arguments;
    let directory = match &command[..] {
        _ if compose.is_some() => &arguments.directory,
        [] => &arguments.directory,
        // As anywhere, `--` may also precede a path.
        [directory] => Path::new(directory),
        _ => return Err("a command after `--` needs --compose".into()),
    };

    let path = |name: &str| quoted(&directory.join(name).display().to_string()).to_string();
    let command = if let Some(compose) = compose {
        let files = ComposeName { file: compose.clone(), command: Vec::new() }.files();
        let files: Vec<PathBuf> = files.iter().map(|file| seen_from(directory, file)).collect::<Result<_, _>>()?;
        let file = starter_compose(&files, command);
        write(directory, std::slice::from_ref(&file))?;
        format!("run --system {}", path(&file.0))
    } else if let Some(language) = model {
        let (runs, files) = starter_model(language)?;
        write(directory, &files)?;
        print_line("The last line of the history is a violation.");
        format!("check --model-command {} {}", quoted(&format!("{runs} {}", path(&files[0].0))), path(&files[1].0))
    } else {
        let whole = std::path::absolute(directory)?;
        let name = whole.file_name().unwrap_or_default().to_string_lossy();
        let mut files = match (service, tests) {
            (true, _) => starter_service(&name)?.to_vec(),
            (_, true) => starter_tests(&name)?.to_vec(),
            _ => starter_files(&name, client)?.to_vec(),
        };
        match check_simulation() {
            Ok(()) => files[0].1 = files[0].1.replace("simulate = false", "simulate = true"),
            Err(reason) => warn(format_args!("note: the file uses real time, because {reason}")),
        }
        write(directory, &files)?;
        if *service {
            print_line("The shop needs PostgreSQL and psycopg2. Its mode `racy` fails.");
        } else if *tests {
            print_line("The bank has two modes: `right` passes, and `torn` fails.");
        }
        format!("run --system {}", path(&files[0].0))
    };

    print_line(format_args!("Run it: {} {command}", program()));
    Ok(Status::Held)
}

/// The relative path from a directory to an existing file.
fn seen_from(directory: &Path, file: &Path) -> Result<PathBuf, CliError> {
    let file = file.canonicalize().map_err(|error| CliError(format!("{}: {error}", file.display())))?;
    fs::create_dir_all(directory)?;

    let mut up = PathBuf::new();
    for folder in directory.canonicalize()?.ancestors() {
        if let Ok(down) = file.strip_prefix(folder) {
            return Ok(up.join(down));
        }
        up.push("..");
    }
    Ok(file)
}

fn write(directory: &Path, files: &[(String, String)]) -> Result<(), CliError> {
    let files: Vec<_> = files.iter().map(|(name, content)| (directory.join(name), content)).collect();
    if let Some((file, _)) = files.iter().find(|(file, _)| file.symlink_metadata().is_ok()) {
        return Err(CliError(format!("{} exists already; name another directory", file.display())));
    }
    for (file, content) in &files {
        let written = fs::create_dir_all(file.parent().unwrap_or(directory))
            .and_then(|()| File::create_new(file)?.write_all(content.as_bytes()));
        written.map_err(|error| CliError(format!("{}: {error}", file.display())))?;
        print_line(format_args!("wrote {}", file.display()));
    }
    Ok(())
}
