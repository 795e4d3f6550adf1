//! Reads test templates as Antithesis defines them in its "Test composer reference": folders of programs whose names
//! say when they run.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use shakedown_simulator::search::programs::THEME_COUNT;
#[cfg(unix)]
use shakedown_simulator::stand_ins::installed::is_executable;

use super::{TestCommand, TestTable, When};
use crate::definition::Role;
use crate::error::DefinitionError::{self, Invalid};

/// Antithesis may start an `eventually_` command at any time, after it has ended the faults and all other commands.
const PREFIXES: [(&str, When); 7] = [
    ("first_", When::First),
    ("serial_driver_", When::Serial),
    ("parallel_driver_", When::Parallel),
    ("singleton_driver_", When::Once),
    ("anytime_", When::Anytime),
    ("eventually_", When::Finally),
    (FINALLY, When::Finally),
];
/// Antithesis starts this kind only if no command was killed.
const FINALLY: &str = "finally_";
const HELPER: &str = "helper_";
/// The folder of the templates in a container.
pub(crate) const IN_IMAGES: &str = "/opt/antithesis/test/v1";

/// Reads a real folder, or one in the container of a role.
pub(crate) fn read(folder: &Path, role: Option<&Role>, table: &TestTable) -> Result<Vec<TestCommand>, DefinitionError> {
    let commands = Files { role }.commands(folder, table)?;
    if commands.is_empty() {
        let prefixes = PREFIXES.map(|(prefix, _)| prefix).join(", ");
        return Err(Invalid(format!("no name in {} begins with one of {prefixes}", folder.display())));
    }
    checked(commands)
}

/// A template may have commands in several containers. A command runs in the first one that has it.
pub(crate) fn read_in_images(roles: &[&Role], table: &TestTable) -> Result<Vec<TestCommand>, DefinitionError> {
    let mut all: Vec<TestCommand> = Vec::new();
    for role in roles {
        let files = Files { role: Some(role) };
        if role.service.is_some() && files.is_folder(Path::new(IN_IMAGES)) {
            let mut commands = files.commands(Path::new(IN_IMAGES), table)?;
            commands.retain(|command| all.iter().all(|known| known.name != command.name));
            all.extend(commands);
        }
    }
    checked(all)
}

fn checked(commands: Vec<TestCommand>) -> Result<Vec<TestCommand>, DefinitionError> {
    for template in commands.iter().filter_map(|command| command.template.as_ref()) {
        let mut own = commands.iter().filter(|command| command.template.as_ref() == Some(template));
        if own.all(|command| matches!(command.when, When::First | When::Finally)) {
            return Err(Invalid(format!("{template} has neither a driver nor an `anytime_` command")));
        }
    }
    Ok(commands)
}

/// The files of this machine, or those of a role's container.
#[derive(Clone, Copy)]
struct Files<'a> {
    role: Option<&'a Role>,
}

impl Files<'_> {
    fn real_path(self, path: &Path) -> PathBuf {
        self.role
            .and_then(|role| role.service.as_ref())
            .map_or_else(|| path.to_owned(), |service| service.real_path(path))
    }

    fn mounted_in(self, folder: &Path) -> Vec<PathBuf> {
        self.role.and_then(|role| role.service.as_ref()).map(|service| service.mounted_in(folder)).unwrap_or_default()
    }

    fn is_folder(self, path: &Path) -> bool {
        self.real_path(path).is_dir() || !self.mounted_in(path).is_empty()
    }

    /// In the order of their names, without helpers.
    fn entries(self, folder: &Path) -> Result<BTreeMap<String, PathBuf>, DefinitionError> {
        let failed = |error| DefinitionError::unreadable(folder.display(), error);
        let mut paths = self.mounted_in(folder);
        match fs::read_dir(self.real_path(folder)) {
            Ok(listed) => {
                for entry in listed {
                    paths.push(folder.join(entry.map_err(failed)?.file_name()));
                }
            }
            Err(error) if paths.is_empty() => return Err(failed(error)),
            Err(_) => {}
        }

        let named =
            paths.into_iter().map(|path| (path.file_name().unwrap_or_default().to_string_lossy().into_owned(), path));
        Ok(named.filter(|(name, _)| !name.starts_with(HELPER)).collect())
    }

    /// The folder may be a template, and may have templates.
    fn commands(self, folder: &Path, table: &TestTable) -> Result<Vec<TestCommand>, DefinitionError> {
        let mut commands = self.template(folder, "", table)?;
        for (name, path) in self.entries(folder)?.into_iter().filter(|(_, path)| self.is_folder(path)) {
            commands.extend(self.template(&path, &format!("{name}/"), table)?);
        }
        Ok(commands)
    }

    /// `qualifier` begins the name of each command.
    fn template(self, folder: &Path, qualifier: &str, table: &TestTable) -> Result<Vec<TestCommand>, DefinitionError> {
        let mut commands = Vec::new();
        for (name, path) in self.entries(folder)?.into_iter().filter(|(_, path)| !self.is_folder(path)) {
            let Some(&(_, when)) = PREFIXES.iter().find(|(prefix, _)| name.starts_with(prefix)) else { continue };
            #[cfg(unix)]
            if !is_executable(&self.real_path(&path)) {
                return Err(Invalid(format!(
                    "{} is not executable: run `chmod +x` on it, or rename it to {HELPER}…",
                    path.display()
                )));
            }

            commands.push(TestCommand {
                role: self.role.map(|role| role.name.clone()),
                may_fail: table.may_fail && when.is_repeated(),
                template: Some(folder.display().to_string()),
                needs_clean_ends: name.starts_with(FINALLY),
                ..table.command(&format!("{qualifier}{name}"), vec![path.display().to_string()], when)
            });
        }
        Ok(commands)
    }
}

/// A run has one template, and of that one first command, one last one, and either a singleton or the other drivers.
/// The seeds take turns.
pub(crate) fn choose<'a>(all: &[&'a TestCommand], seed: u64) -> Vec<&'a TestCommand> {
    let templates = Vec::from_iter(BTreeSet::from_iter(all.iter().map(|command| &command.template)));
    let turn = seed as usize;
    let Some(template) = in_turn(templates.clone(), turn) else { return Vec::new() };
    let turn = turn / templates.len();

    let of_kinds = |kinds: &[When]| -> Vec<&'a TestCommand> {
        all.iter().copied().filter(|command| command.template == *template && kinds.contains(&command.when)).collect()
    };
    let mut drivers = vec![of_kinds(&[When::Serial, When::Parallel])];
    drivers.extend(of_kinds(&[When::Once]).into_iter().map(|singleton| vec![singleton]));
    drivers.retain(|group| !group.is_empty());

    let mut chosen = of_kinds(&[When::Anytime]);
    chosen.extend(in_turn(of_kinds(&[When::Finally]), turn / drivers.len().max(1)));
    chosen.extend(in_turn(of_kinds(&[When::First]), turn));
    chosen.extend(in_turn(drivers, turn).unwrap_or_default());
    chosen
}

/// Each option should meet all themes. If both take their turns in step, the order shifts in each round.
fn in_turn<T>(options: Vec<T>, turn: usize) -> Option<T> {
    let round = turn.checked_div(options.len())?;
    let shift = if options.len().is_multiple_of(THEME_COUNT) { round } else { 0 };
    let nth = turn.wrapping_add(shift) % options.len();
    options.into_iter().nth(nth)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_round_has_all_options() {
        for count in 1..8 {
            for round in 0..10 {
                let turns = round * count..(round + 1) * count;
                let chosen = BTreeSet::from_iter(turns.map(|turn| in_turn(Vec::from_iter(0..count), turn)));
                assert_eq!(chosen.len(), count);
            }
        }
    }

    #[test]
    fn each_option_meets_each_theme() {
        for count in 1..12 {
            let pair = |turn| (in_turn(Vec::from_iter(0..count), turn), turn % THEME_COUNT);
            assert_eq!(BTreeSet::from_iter((0..count * THEME_COUNT).map(pair)).len(), count * THEME_COUNT);
        }
    }
}
