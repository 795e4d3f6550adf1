//! Finds the secrets of a system: those of its services, of its file, and of the variables that its programs inherit.

use std::env;
use std::sync::Arc;

use super::Definition;

impl Definition {
    pub(super) fn collect_secrets(&mut self) {
        let mut secrets = self.services.secrets.clone();
        for (name, value) in env::vars_os() {
            secrets.add_variable(&name.to_string_lossy(), &value.to_string_lossy());
        }

        let nodes = Vec::from_iter(self.roles.iter().filter(|role| !role.is_included).map(|role| role.keys(0)));
        let of_nodes = nodes.iter().flat_map(|node| &node.env);
        let of_tests = self.tests.iter().map(|test| &test.env);
        let tables = of_nodes.chain(of_tests).chain([&self.client.env, &self.variables]);
        // A placeholder is no secret, and the variable behind it is among these.
        for (name, value) in tables.flatten().filter(|(_, value)| !value.starts_with('{')) {
            secrets.add_variable(name, value);
        }

        // With the password `postgres`, no log of that server would be readable.
        for service in &self.services.all {
            secrets.forget_parts_of(&service.image.name);
        }
        self.secrets = Arc::new(secrets);
    }
}
