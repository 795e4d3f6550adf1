//! Decides which programs a stored plan may start. A plan from somebody else must not choose them.
//!
//! Whatever the user names on the command line is noted in the user's cache. Nothing in or beside a plan can prove
//! that, because whoever sends the plan can send those files too.

use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use std::{env, fs};

use clap::Args;
use shakedown_engine::catalogue::Pairing;
use shakedown_history::internal::quoted;
use shakedown_results::visible;
use shakedown_simulator::plan::{Plan, PlanError};

use crate::definition::Origin;
use thiserror::Error;
use xxhash_rust::xxh3::xxh3_64;

use crate::cache::cache;
use crate::definition::Definition;
use crate::definition::compose::ComposeName;
use crate::definition::included::INCLUDED;
use crate::error::DefinitionError;

// The options with which the user names the programs of a plan.
#[derive(Args, Default)]
pub struct Programs {
    /// For a plan of real processes: its system file or Compose file, if that is not your own
    #[arg(long, value_name = "FILE", group = "programs")]
    system: Option<String>,
    /// For a plan of Maelstrom's nodes: their program, if you have not tested it yourself
    #[arg(long, value_name = "FILE", group = "programs")]
    bin: Option<PathBuf>,
    /// Arguments for --bin, or the command that tests a Compose file
    #[arg(last = true, requires = "programs")]
    arguments: Vec<String>,
}

/// The reason why the programs of a plan or of a system file are not started.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum ProgramError {
    #[error("the plan would run a program that you have not named. If you trust it, add: {options}")]
    UnnamedProgram { options: String },
    #[error(
        "the plan would run the commands of a file that you have not named{example}. Read it, and then add: {option}"
    )]
    UnnamedFile { example: String, option: String },
    #[error(
        "the plan would start images and run commands that you have not named. If you trust all of this, add: {options}"
    )]
    UnnamedImages { options: String },
    #[error("a command after `--` needs a Compose file")]
    NeedlessCommand,
    #[error("its system file {0} is not here; name it with --system FILE")]
    MissingFile(String),
    #[error("--bin is for a plan of Maelstrom's nodes")]
    NeedlessBin,
    #[error("--system is for a plan of real processes")]
    NeedlessSystem,
    #[error(transparent)]
    Invalid(#[from] DefinitionError),
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error(transparent)]
    Path(#[from] io::Error),
}

impl Programs {
    /// The pairings for the plan in `file`; none for a plan without programs.
    ///
    /// # Errors
    /// If the user has not named its programs, or their description is invalid.
    pub fn pairings(&self, plan: &Plan, file: &Path) -> Result<Vec<Box<dyn Pairing>>, ProgramError> {
        #[cfg(unix)]
        if let Some(test) = crate::maelstrom::Maelstrom::stored_in(plan) {
            return Ok(vec![Box::new(self.of_maelstrom(test?)?)]);
        }
        if self.bin.is_some() {
            return Err(ProgramError::NeedlessBin);
        }

        let mut definition = match (Origin::from_plan(&plan.system), &self.system) {
            (None, None) => return Ok(Vec::new()),
            (None, Some(_)) => return Err(ProgramError::NeedlessSystem),
            (Some(planned), Some(system)) => Definition::named(self.with_command(system, planned)?)?,
            (Some(origin), None) => match origin.compose_name() {
                Some(name) => locate_compose(&name, origin, file)?,
                None => Definition::read(Origin { file: locate(&origin.file, file)?, ..origin })?,
            },
        };
        definition.take_time_of(plan);
        Ok(definition.pairings()?)
    }

    /// The user must name the command of a plan too.
    fn with_command(&self, system: &str, planned: Origin) -> Result<Origin, ProgramError> {
        let named = Origin { claims: planned.claims, ..Origin::named(system) };
        let Some(mut name) = named.compose_name() else {
            return if self.arguments.is_empty() { Ok(named) } else { Err(ProgramError::NeedlessCommand) };
        };
        name.command.extend(self.arguments.clone());

        if name.command.is_empty() && !planned.command.is_empty() {
            name.command = planned.command;
            if !identity_of_compose(&name, Path::new(".")).is_some_and(|named| is_noted(&named)) {
                return Err(ProgramError::UnnamedProgram { options: name.options() });
            }
        }
        Ok(Origin { command: name.command, ..named })
    }

    #[cfg(unix)]
    fn of_maelstrom(&self, mut test: crate::maelstrom::Maelstrom) -> Result<crate::maelstrom::Maelstrom, ProgramError> {
        if let Some(bin) = &self.bin {
            test.set_program(std::path::absolute(bin)?, self.arguments.clone());
            test.note_consent();
        } else if !is_noted(&test.program_options()) {
            return Err(ProgramError::UnnamedProgram { options: test.program_options() });
        }
        Ok(test)
    }
}

impl Definition {
    /// Like [`Definition::read`], for a system that the user has named. Its plans may start it from now on.
    pub fn named(origin: Origin) -> Result<Definition, ProgramError> {
        let definition = Definition::read(origin)?;
        let system = &definition.origin.file;
        let named = match definition.origin.compose_name() {
            Some(name) => identity_of_compose(&name, &definition.here),
            None if is_included(system) => None,
            None => identity(Path::new(system)),
        };
        if let Some(named) = named {
            note(&named);
        }
        Ok(definition)
    }
}

#[cfg(unix)]
impl crate::maelstrom::Maelstrom {
    /// Notes that the user has named the program, so that its plans may start it.
    pub fn note_consent(&self) {
        note(&self.program_options());
    }
}

fn is_included(system: &str) -> bool {
    INCLUDED.iter().any(|(name, _)| *name == system)
}

/// Looks in the current directory, and then from the plan upwards. There, only a file counts that the user has named.
fn locate(system: &str, plan: &Path) -> Result<String, ProgramError> {
    if is_included(system) {
        return Ok(system.to_owned());
    }
    if is_own_below_here(Path::new(system), plan) && !has_images(system) {
        confirm(system)?;
        return Ok(system.to_owned());
    }

    let plan = std::path::absolute(plan).unwrap_or_default();
    let folders = [Path::new("")].into_iter().chain(plan.ancestors());
    let found: Vec<PathBuf> = folders.map(|folder| folder.join(system)).filter(|file| file.is_file()).collect();
    let is_named = |file: &&PathBuf| identity(file).is_some_and(|file| is_noted(&file));

    match (found.iter().find(is_named), found.first()) {
        (Some(named), _) => Ok(named.display().to_string()),
        (None, Some(other)) => Err(refusal(other.display().to_string())),
        (None, None) => Err(ProgramError::MissingFile(system.to_owned())),
    }
}

/// Looks in the same folders as [`locate`]. A project may have Compose files for other purposes, and the command comes
/// from the plan, so only a pair counts that the user has named in that folder.
fn locate_compose(name: &ComposeName, origin: Origin, plan: &Path) -> Result<Definition, ProgramError> {
    let plan = std::path::absolute(plan)?;
    for folder in [Path::new("")].into_iter().chain(plan.ancestors()) {
        let found = ComposeName { file: folder.join(&name.file).display().to_string(), command: name.command.clone() };
        let here = env::current_dir()?.join(folder);

        if identity_of_compose(&found, &here).is_some_and(|named| is_noted(&named)) {
            let mut definition = Definition::parse(Origin { file: found.file, ..origin })?;
            definition.here = here.canonicalize()?;
            return Ok(definition.resolve()?);
        }
    }
    Err(ProgramError::UnnamedImages { options: name.options() })
}

/// `here` is the folder in which the command runs.
fn identity_of_compose(name: &ComposeName, here: &Path) -> Option<String> {
    Some(format!("{}, with {:?} in {:?}", identity(Path::new(&name.file))?, name.command, here.canonicalize().ok()?))
}

/// On a terminal, shows a file that the user has never named, and asks. Scripts get no question.
fn confirm(system: &str) -> Result<(), ProgramError> {
    let Some(file) = identity(Path::new(system)) else { return Ok(()) };
    if is_noted(&file) || !io::stdin().is_terminal() || !io::stderr().is_terminal() {
        return Ok(());
    }

    let mut terminal = io::stderr().lock();
    writeln!(terminal, "The plan runs the commands of {}, which you have not named:\n", visible(system))?;
    for line in fs::read_to_string(system)?.lines() {
        writeln!(terminal, "    {}", visible(line))?;
    }
    write!(terminal, "\nRun them? [y/N] ")?;

    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    if !["y", "yes"].contains(&&*answer.trim().to_lowercase()) {
        return Err(refusal(system.to_owned()));
    }
    note(&file);
    Ok(())
}

fn has_images(system: &str) -> bool {
    !Definition::compose_files_of(Origin::from_file(system)).is_empty()
}

fn refusal(system: String) -> ProgramError {
    let option = format!("--system {}", quoted(&system));
    if has_images(&system) {
        return ProgramError::UnnamedImages { options: option };
    }

    let definition = Definition::read(Origin::from_file(&system));
    let start = definition.ok().and_then(|definition| definition.roles[0].keys(0).start);
    let example = start.map(|words| format!(", such as `{}`", words.join(" "))).unwrap_or_default();
    ProgramError::UnnamedFile { example, option }
}

/// A file in the directory of a stored run has arrived with that run, even if the user has unpacked it.
fn is_own_below_here(file: &Path, plan: &Path) -> bool {
    let (Ok(file), Ok(here)) = (file.canonicalize(), env::current_dir()) else { return false };
    let run = plan.with_file_name("verdict.json").canonicalize();
    let is_in_run = run.is_ok_and(|verdict| verdict.parent().is_some_and(|run| file.starts_with(run)));

    file.starts_with(here) && file.extension().is_some_and(|ending| ending == "toml") && is_own(&file) && !is_in_run
}

/// The path with its owner, since another user may later put a file in a shared place.
fn identity(file: &Path) -> Option<String> {
    Some(format!("{} of user {}", file.canonicalize().ok()?.display(), owner(file)?))
}

fn is_own(file: &Path) -> bool {
    cfg_select! {
        unix => { owner(file) == Some(rustix::process::geteuid().as_raw()) }
        _ => { file.exists() }
    }
}

fn owner(file: &Path) -> Option<u32> {
    cfg_select! {
        unix => { Some(std::os::unix::fs::MetadataExt::uid(&file.metadata().ok()?)) }
        _ => { file.exists().then_some(0) }
    }
}

fn place_of(named: &str) -> Option<PathBuf> {
    Some(cache().ok()?.join(format!("named/{:016x}", xxh3_64(named.as_bytes()))))
}

/// Without a cache, the user has to name the program again.
fn note(named: &str) {
    if let Some(place) = place_of(named)
        && !is_noted(named)
    {
        _ = fs::create_dir_all(place.with_file_name("")).and_then(|()| fs::write(place, named));
    }
}

/// The hash only finds the note. Anybody could build a text with the same one.
fn is_noted(named: &str) -> bool {
    place_of(named).is_some_and(|place| fs::read_to_string(place).is_ok_and(|noted| noted == named))
}
