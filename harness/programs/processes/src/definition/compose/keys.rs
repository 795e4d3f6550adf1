//! Refuses the keys of a service that can't work in the simulation, and names those that have no effect there.

use serde_json::Value as Json;

use super::project::{Keys, Others, Project};
use crate::error::DefinitionError::{self, Invalid};

const NO_DEVICES: &str = "a simulated node has no devices";
const NO_ENGINE: &str = "no container engine takes part in a run";

/// Each key with the reason.
const IMPOSSIBLE: [(&str, &str); 10] = [
    ("devices", NO_DEVICES),
    ("device_cgroup_rules", NO_DEVICES),
    ("gpus", NO_DEVICES),
    ("use_api_socket", NO_ENGINE),
    ("provider", NO_ENGINE),
    ("models", NO_ENGINE),
    ("volumes_from", "name the volumes in `volumes` instead"),
    ("pre_start", "put its command into the entrypoint, or into a service that this one waits for"),
    ("post_start", "put its command into the entrypoint, or into `prepare` of a system file"),
    ("pre_stop", "let the service run its command when it gets its `stop_signal`"),
];
/// With these keys, a service may join a namespace of another container.
const OF_NAMESPACES: [&str; 3] = ["network_mode", "pid", "ipc"];
/// Compose has applied these, or adds them by itself.
const RESOLVED: [&str; 7] = [
    "profiles",
    "env_file",
    "extends",
    "depends_on.required",
    "volumes.bind.create_host_path",
    "volumes.name",
    "networks.name",
];

impl Keys {
    pub(crate) fn refuse_impossible(&self) -> Result<(), DefinitionError> {
        let refuse = |key: &str, reason: &str| Err(Invalid(format!("`{key}` can't work: {reason}")));

        if let Some((key, reason)) = IMPOSSIBLE.iter().find(|(key, _)| self.others.get(*key).is_some_and(is_set)) {
            return refuse(key, reason);
        }
        if self.deploy.others.get("resources").is_some_and(|resources| is_set(&resources["reservations"]["devices"])) {
            return refuse("deploy.resources.reservations.devices", NO_DEVICES);
        }

        for key in OF_NAMESPACES {
            let value = self.others.get(key).and_then(Json::as_str).unwrap_or_default();
            if value.contains(':') || key == "network_mode" && value == "host" {
                return refuse(&format!("{key}: {value}"), "each service is a machine of its own");
            }
        }
        Ok(())
    }

    pub(crate) fn without_effect(&self, project: &Project) -> Vec<String> {
        let mut keys = Vec::new();
        let mut add = |prefix: &str, others: &Others| {
            let set = others.iter().filter(|(key, value)| is_set(value) && !key.starts_with("x-"));
            keys.extend(set.map(|(key, _)| format!("{prefix}{key}")));
        };

        add("", &self.others);
        add("healthcheck.", &self.healthcheck.others);
        add("deploy.", &self.deploy.others);
        for policy in self.deploy.restart_policy.iter() {
            add("deploy.restart_policy.", &policy.others);
        }
        self.depends_on.values().for_each(|dependency| add("depends_on.", &dependency.others));
        for (name, attachment) in &self.networks {
            attachment.iter().for_each(|attachment| add("networks.", &attachment.others));
            project.networks.get(name).into_iter().flatten().for_each(|declared| add("networks.", declared));
        }
        self.secrets.iter().for_each(|grant| add("secrets.", &grant.others));
        self.configs.iter().for_each(|grant| add("configs.", &grant.others));
        for mount in &self.volumes {
            add("volumes.", &mount.volume.others);
            add("volumes.tmpfs.", &mount.tmpfs);
            add("volumes.bind.", &mount.bind);
            if let Some(Some(declared)) = mount.source.as_ref().and_then(|name| project.volumes.get(name)) {
                add("volumes.", declared);
            }
        }

        if project.services.values().any(|other| !other.networks.keys().any(|name| self.networks.contains_key(name))) {
            keys.push("the separation of networks".to_owned());
        }
        if self.ports.iter().any(|port| !port.is_tcp() || port.published.is_none()) {
            keys.push("ports of UDP or without a fixed number".to_owned());
        }
        if self.extra_hosts.entries().iter().any(|(_, address)| address.is_none()) {
            keys.push("extra_hosts without an address of IPv4".to_owned());
        }
        if self.tmpfs.iter().any(|entry| entry.contains(':')) {
            keys.push("the options of tmpfs".to_owned());
        }

        keys.retain(|key| !RESOLVED.contains(&key.as_str()));
        keys.sort();
        keys.dedup();
        keys
    }
}

/// Compose also writes some keys that the file does not have, with an empty value.
fn is_set(value: &Json) -> bool {
    match value {
        Json::Null | Json::Bool(false) => false,
        Json::Array(items) => !items.is_empty(),
        Json::Object(fields) => fields.values().any(is_set),
        _ => true,
    }
}
