//! Finds the secrets of a system: those of its services, of its file, and of the variables that its programs inherit.

use std::env;
use std::sync::Arc;

use super::roles::Node;
use super::{Definition, Table, Words};
use crate::error::DefinitionError::{self, Invalid};

impl Definition {
    pub(super) fn collect_secrets(&mut self) -> Result<(), DefinitionError> {
        let mut secrets = self.services.secrets.clone();
        for (name, value) in env::vars_os() {
            secrets.add_variable(&name.to_string_lossy(), &value.to_string_lossy());
        }

        let own_roles = self.roles.iter().filter(|role| !role.is_included);
        let nodes = Vec::from_iter(own_roles.flat_map(|role| [role.keys(0), role.keys(1)]));
        let of_nodes = nodes.iter().flat_map(|node| &node.variables);
        let of_modes = self.modes.values().map(|mode| &mode.variables);
        let variables = Vec::from_iter(of_nodes.chain(of_modes).chain([&self.variables]));

        let of_nodes = nodes.iter().flat_map(|node| &node.env);
        let of_tests = self.tests.iter().map(|test| &test.env);
        for (name, value) in of_nodes.chain(of_tests).chain([&self.client.env]).chain(variables.clone()).flatten() {
            values_of(value, &variables).iter().for_each(|value| secrets.add_variable(name, value));
        }

        // The options of a command after `--` may only look like secrets, and would then be refused.
        let of_tests = self.tests.iter().filter(|test| !test.is_literal).map(|test| &test.run);
        for command in nodes.iter().flat_map(commands_of).chain(of_tests).chain([&self.client.start]) {
            secrets.add_command(command);
        }
        for url in self.command.iter().filter(|word| word.contains("://")) {
            secrets.add_variable("", url);
        }

        // With the password `postgres`, no log of that server would be readable.
        for service in &self.services.all {
            secrets.forget_parts_of(&service.image.name);
        }
        if let Some(name) = secrets.given_in(&self.command) {
            return Err(Invalid(format!(
                "each saved run has the command after `--`, and this one has the secret {name}. Export it, and let the \
                 command read it, as in `-- sh -c 'pytest --password \"${name}\"'`"
            )));
        }

        self.secrets = Arc::new(secrets);
        Ok(())
    }
}

fn commands_of(node: &Node) -> impl Iterator<Item = &Words> {
    let lists = [&node.setup, &node.sidecars, &node.repair, &node.prepare].into_iter().flatten().flatten();
    let probes = [&node.ready, &node.leader].into_iter().flatten().flat_map(|probe| &probe.command);
    [&node.start, &node.first_start, &node.migrate].into_iter().flatten().chain(lists).chain(probes)
}

/// A placeholder is no secret, but stands for the values of its variable.
fn values_of<'a>(text: &'a str, variables: &[&'a Table]) -> Vec<&'a str> {
    match text.strip_prefix('{') {
        Some(name) => {
            let values = variables.iter().filter_map(|table| table.get(name.trim_end_matches('}')));
            values.map(String::as_str).filter(|value| !value.starts_with('{')).collect()
        }
        None => vec![text],
    }
}
