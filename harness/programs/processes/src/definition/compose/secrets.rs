//! Finds the secrets of a Compose project.

use std::collections::BTreeMap;
use std::fs;

use super::project::{Content, Project};
use crate::images::Image;
use crate::secrets::Secrets;

pub(super) fn collect(project: &Project, images: &BTreeMap<String, Image>) -> Secrets {
    let mut secrets = Secrets::default();
    for keys in project.services.values() {
        for (name, value) in &keys.environment {
            secrets.add_setting(name, value.as_deref().unwrap_or_default());
        }
        for command in [&keys.entrypoint, &keys.command, &keys.healthcheck.test].into_iter().flatten() {
            secrets.add_command(command);
        }
    }

    let of_images = images.values().flat_map(|image| image.settings.env.iter().flatten().map(String::as_str));
    for (name, value) in project.environment.lines().chain(of_images).filter_map(|entry| entry.split_once('=')) {
        secrets.add_variable(name, value);
    }

    for (name, content) in &project.secrets {
        secrets.add(name, &text_of(content));
    }
    // A file may have several, which a program then uses one by one.
    for content in project.secrets.values().chain(project.configs.values()) {
        secrets.add_within(&text_of(content));
    }
    secrets
}

fn text_of(content: &Content) -> String {
    match content {
        Content { file: Some(file), .. } if file.is_file() => fs::read_to_string(file).unwrap_or_default(),
        _ => content.content.clone().unwrap_or_default(),
    }
}
