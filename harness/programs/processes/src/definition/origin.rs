//! The place where a system is described. Its plans record that place.

use shakedown_simulator::plan::SystemPlan;

use super::compose::ComposeName;

/// [`SystemPlan`] describes the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Origin {
    pub file: String,
    pub command: Vec<String>,
    pub claims: Vec<String>,
}

impl Origin {
    /// The origin of a name on the command line, where a command may follow a Compose file.
    pub fn named(name: &str) -> Origin {
        match ComposeName::parse(name) {
            Some(ComposeName { file, command }) => Origin { file, command, claims: Vec::new() },
            None => Origin::from_file(name),
        }
    }

    pub(crate) fn from_file(file: &str) -> Origin {
        Origin { file: file.to_owned(), ..Origin::default() }
    }

    /// Returns `None` if the system of the plan has no file.
    pub(crate) fn from_plan(system: &SystemPlan) -> Option<Origin> {
        Some(Origin { file: system.file.clone()?, command: system.command.clone(), claims: system.claims.clone() })
    }

    pub(crate) fn added_to(&self, system: SystemPlan) -> SystemPlan {
        let Origin { file, command, claims } = self.clone();
        SystemPlan { file: Some(file), command, claims, ..system }
    }

    /// Returns `None` unless the file is a Compose file.
    pub(crate) fn compose_name(&self) -> Option<ComposeName> {
        let name = ComposeName { file: self.file.clone(), command: self.command.clone() };
        ComposeName::is_file(&self.file).then_some(name)
    }

    /// The name on the command line.
    pub fn name(&self) -> String {
        self.compose_name().map_or_else(|| self.file.clone(), |name| name.to_string())
    }
}
