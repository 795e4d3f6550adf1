//! Keeps the values of Compose's `environment` out of the output of the services, which saved runs have.

use std::cmp::Reverse;

use memchr::memmem;

use crate::definition::compose::Service;

/// Shorter values, such as `postgres`, are also words of ordinary messages.
const SHORTEST: usize = 12;

/// The longest value comes first, since it may contain another.
#[derive(Default)]
pub struct Secrets(Vec<Variable>);

struct Variable {
    name: String,
    value: String,
}

impl Secrets {
    pub fn add(&mut self, service: &Service) {
        for (name, value) in service.env.iter().filter(|(name, _)| service.own_variables.contains(name)) {
            // Stacks need their paths.
            if value.len() >= SHORTEST && !value.starts_with('/') {
                self.0.push(Variable { name: name.clone(), value: value.clone() });
            }
        }
        self.0.sort_by_key(|variable| Reverse(variable.value.len()));
    }

    /// Replaces each value by `$NAME`.
    pub fn mask(&self, mut output: Vec<u8>) -> Vec<u8> {
        for Variable { name, value } in &self.0 {
            let places = Vec::from_iter(memmem::find_iter(&output, value));
            for at in places.into_iter().rev() {
                output.splice(at..at + value.len(), format!("${name}").into_bytes());
            }
        }
        output
    }
}
