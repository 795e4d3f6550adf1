//! The faults that a system file or `--faults` names: `kill`, `kill:db`, or one of the file's `[commands]`.

use serde::Deserialize;
use shakedown_simulator::faults::{Group, Injector, Kind, Tag};
use shakedown_simulator::search::programs;

use super::{Definition, Role, Words, check_name, position};
use crate::error::DefinitionError::{self, Invalid};

/// The faults of the network that can single out a node.
pub(crate) const AIMED: [Kind; 6] =
    [Kind::Partition, Kind::OneWay, Kind::Flapping, Kind::SlowLink, Kind::Stall, Kind::Reset];

/// True if real or simulated time has the fault for the programs of a system file.
pub(crate) fn meets_programs(kind: Kind) -> bool {
    kind.runs_in(Injector::Processes) || programs::is_simulated(kind)
}

/// A fault of the user's.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct OwnCommand {
    /// The role on whose nodes it runs.
    pub role: Option<String>,
    /// The command that begins the fault.
    pub run: Option<Words>,
    /// The command that ends it, repeated until it succeeds.
    pub undo: Option<Words>,
    /// Kill the server first.
    stops: bool,
    /// The server's command from then on. It implies `stops`.
    pub start: Option<Words>,
    /// True if another node may be killed meanwhile.
    pub overlap: bool,
}

impl OwnCommand {
    pub(crate) fn stops(&self) -> bool {
        self.stops || self.start.is_some()
    }
}

/// An entry of a list of faults.
#[derive(Clone, Copy)]
pub(crate) struct Choice<'a> {
    pub kind: Kind,
    /// `None` for any nodes.
    pub role: Option<&'a Role>,
    pub command: Option<(&'a String, &'a OwnCommand)>,
}

impl From<Kind> for Choice<'_> {
    fn from(kind: Kind) -> Self {
        Choice { kind, role: None, command: None }
    }
}

impl Definition {
    /// The meaning of an entry. `command` stands for all commands.
    pub(crate) fn choices(&self, entry: &str) -> Result<Vec<Choice<'_>>, DefinitionError> {
        let (name, role) = entry.split_once(':').map_or((entry, None), |(name, role)| (name, Some(role)));
        let resolve = |role: Option<&str>| role.map(|name| self.role_named(name)).transpose();

        let mut commands = Vec::new();
        for command in self.commands.iter().filter(|(known, _)| name == *known || name == Kind::OwnCommand.name()) {
            let own = command.1.role.as_deref();
            if role.zip(own).is_some_and(|(role, own)| role != own) {
                return Err(Invalid(format!("{entry}: the command {} has another `role`", command.0)));
            }
            commands.push(Choice { kind: Kind::OwnCommand, role: resolve(role.or(own))?, command: Some(command) });
        }
        if !commands.is_empty() {
            return Ok(commands);
        }

        let mut kinds = Kind::ALL.to_vec();
        kinds.retain(|kind| meets_programs(*kind) && *kind != Kind::OwnCommand);
        let names: Vec<&str> =
            Kind::names(&kinds).into_iter().chain(self.commands.keys().map(String::as_str)).collect();
        let kind = kinds[position("fault of real processes", name, &names)?];

        if role.is_some() && matches!(kind.group(), Group::Network | Group::Clients) && !AIMED.contains(&kind) {
            return Err(Invalid(format!("{entry}: {kind} can't aim at a role")));
        }
        // A minority of all nodes could be the majority of a role.
        if role.is_none() && self.has_roles() && kind.has(Tag::Damages) {
            return Ok(self.servers().into_iter().map(|role| Choice { role: Some(role), ..kind.into() }).collect());
        }
        Ok(vec![Choice { kind, role: resolve(role)?, command: None }])
    }

    pub(super) fn validate_commands(&self) -> Result<(), DefinitionError> {
        for (name, command) in &self.commands {
            check_name(name)?;
            self.choices(name)?;

            let problem = if Kind::named(name).is_some_and(|kind| kind.runs_in(Injector::Processes)) {
                "has the name of a built-in fault"
            } else if command.run.is_none() && command.start.is_none() {
                "lacks `run` or `start`"
            } else if command.role.is_none() && self.roles.len() > 1 {
                "lacks the `role` on whose nodes it runs"
            } else {
                continue;
            };
            return Err(Invalid(format!("the command {name} {problem}")));
        }
        Ok(())
    }
}
