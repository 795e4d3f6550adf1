//! Keeps the values of `environment` and `secrets` out of the output of programs, which saved runs have.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::fs;

use super::project::{Content, Project};

/// Shorter values are also words of ordinary messages.
const SHORTEST: usize = 12;
const SHORTEST_OF_SECRET: usize = 6;
/// The parts of the name of a variable that has a secret.
const OF_SECRETS: [&str; 4] = ["PASS", "SECRET", "TOKEN", "KEY"];

/// The longest value comes first, since it may contain another.
#[derive(Debug, Default)]
pub struct Secrets(Vec<Variable>);

#[derive(Debug)]
struct Variable {
    name: String,
    value: String,
}

impl Secrets {
    pub(super) fn of(project: &Project) -> Secrets {
        let mut secrets = Secrets::default();
        for (name, value) in project.services.values().flat_map(|keys| &keys.environment) {
            let value = value.as_deref().unwrap_or_default();
            if OF_SECRETS.iter().any(|part| name.to_uppercase().contains(part)) {
                secrets.add(name, value, SHORTEST_OF_SECRET);
            } else if !value.starts_with('/') {
                secrets.add(name, value, SHORTEST);
            }
        }
        for (name, content) in &project.secrets {
            secrets.add(name, &text_of(content).unwrap_or_default(), SHORTEST_OF_SECRET);
        }

        // With the password `postgres`, no log of that server would be readable.
        let images = Vec::from_iter(project.services.values().filter_map(|keys| keys.image.as_ref()));
        secrets.0.retain(|variable| images.iter().all(|image| !image.contains(&variable.value)));
        secrets.0.sort_by_key(|variable| Reverse(variable.value.len()));
        secrets
    }

    fn add(&mut self, name: &str, value: &str, shortest: usize) {
        let lines = value.lines().filter(|line| line.len() >= shortest);
        self.0.extend(lines.map(|line| Variable { name: name.to_owned(), value: line.to_owned() }));
    }

    /// Replaces each value by `$NAME`.
    pub fn mask<'a>(&self, line: &'a str) -> Cow<'a, str> {
        let mut line = Cow::Borrowed(line);
        for Variable { name, value } in &self.0 {
            if line.contains(value) {
                line = line.replace(value, &format!("${name}")).into();
            }
        }
        line
    }
}

fn text_of(content: &Content) -> Option<String> {
    match content {
        Content { file: Some(file), .. } if file.is_file() => fs::read_to_string(file).ok(),
        _ => content.content.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_masked_and_ordinary_words_stay() {
        let environment = serde_json::json!({
            "POSTGRES_PASSWORD": "postgres", "API_KEY": "/k3$$y+", "URL": "db://u:/k3$$y+@db", "MODE": "production",
            "DATA": "/var/lib/postgresql",
        });
        let output = serde_json::json!({"services": {"db": {"image": "postgres:16", "environment": environment}}});
        let secrets = Secrets::of(&super::super::project::parse(&output.to_string()).unwrap());

        assert_eq!(secrets.mask("db://u:/k3$y+@db with /k3$y+"), "$URL with $API_KEY");
        assert_eq!(secrets.mask("production in /var/lib/postgresql"), "production in /var/lib/postgresql");
    }
}
