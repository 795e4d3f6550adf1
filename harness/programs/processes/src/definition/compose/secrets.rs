//! Finds the secrets of a Compose project.

use std::fs;

use super::project::{Content, Project};
use crate::secrets::Secrets;

pub(super) fn collect(project: &Project) -> Secrets {
    let mut secrets = Secrets::default();
    for keys in project.services.values() {
        for (name, value) in &keys.environment {
            secrets.add_setting(name, value.as_deref().unwrap_or_default());
        }
        [&keys.entrypoint, &keys.command, &keys.healthcheck.test]
            .into_iter()
            .flatten()
            .for_each(|words| secrets.add_command(words));
    }

    for (name, content) in &project.secrets {
        let text = text_of(content).unwrap_or_default();
        secrets.add(name, &text);
        // A file may have several, which a program then uses one by one.
        for (variable, value) in text.lines().filter_map(|line| line.split_once(['=', ':'])) {
            secrets.add_variable(variable.trim_matches([' ', '"']), value.trim_matches([' ', '"', '\'', ',']));
        }
        secrets.add_variable("", &text);
    }
    secrets
}

fn text_of(content: &Content) -> Option<String> {
    match content {
        Content { file: Some(file), .. } if file.is_file() => fs::read_to_string(file).ok(),
        _ => content.content.clone(),
    }
}
