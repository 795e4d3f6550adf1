//! The output of `docker compose config`, in which variables, anchors, profiles and overrides are resolved, and each key has
//! its long form. See the "Compose Specification".

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Command;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

use crate::definition::Words;
use crate::error::DefinitionError::{self, Invalid};
use crate::images::ask;

const TOOLS: [&[&str]; 3] = [&["docker", "compose"], &["docker-compose"], &["podman", "compose"]];

/// The keys that have no field.
pub(crate) type Others = BTreeMap<String, Json>;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Project {
    pub name: String,
    pub services: BTreeMap<String, Keys>,
    pub volumes: BTreeMap<String, Option<Others>>,
    pub networks: BTreeMap<String, Option<Others>>,
    pub secrets: BTreeMap<String, Content>,
    pub configs: BTreeMap<String, Content>,
    /// The variables that Compose knows, also those of `.env`, as lines of `NAME=VALUE`.
    #[serde(skip)]
    pub environment: String,
}

/// The keys of a service.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Keys {
    /// [The image](#images).
    pub image: Option<String>,
    /// Marks the image as your own code.
    pub build: Option<Json>,
    /// As in Docker.
    pub entrypoint: Option<Words>,
    /// As in Docker.
    pub command: Option<Words>,
    /// As in Docker.
    ///
    /// A variable without a value is unset.
    pub environment: BTreeMap<String, Option<String>>,
    /// As in Docker.
    pub working_dir: Option<String>,
    /// See [users](#users).
    pub user: Option<String>,
    /// As in Docker.
    pub read_only: bool,
    /// See [the start](#the-start).
    pub healthcheck: Healthcheck,
    /// See [the start](#the-start).
    pub depends_on: BTreeMap<String, Dependency>,
    /// **Without a policy, an exit that no fault has caused fails the run.** With one, [each exit needs a
    /// cause](programs.md#exits).
    pub restart: Option<String>,
    /// As in Docker.
    pub stop_signal: Option<String>,
    /// As in Docker.
    pub stop_grace_period: Option<String>,
    /// The nodes `api1`, `api2` and so on. The name `api` has all their addresses.
    scale: Option<usize>,
    /// `replicas` is like `scale`, and `restart_policy` like `restart`.
    pub deploy: Deploy,

    /// Further names.
    pub container_name: Option<String>,
    /// Further names.
    pub hostname: Option<String>,
    /// Further names.
    pub links: Vec<String>,
    /// Further names.
    pub extra_hosts: ExtraHosts,
    /// `aliases` are further names. All services reach each other, whatever their networks.
    pub networks: BTreeMap<String, Option<Attachment>>,
    /// TCP ports on the tests' `localhost`, which meet the network's faults.
    pub ports: Vec<Port>,
    /// Declares further ports for [the start](#the-start).
    pub expose: Vec<String>,

    /// See [files](#files).
    pub volumes: Vec<Mount>,
    /// See [files](#files).
    pub tmpfs: Vec<String>,
    /// See [files](#files).
    pub secrets: Vec<Grant>,
    /// See [files](#files).
    pub configs: Vec<Grant>,

    /// A note names each key without an effect, such as `mem_limit`.
    #[serde(flatten)]
    pub others: Others,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Healthcheck {
    pub test: Option<Words>,
    pub disable: bool,
    pub interval: Option<String>,
    pub start_period: Option<String>,
    #[serde(flatten)]
    pub others: Others,
}

/// Older versions of Compose write a table.
#[derive(Deserialize)]
#[serde(untagged)]
pub(crate) enum ExtraHosts {
    List(Vec<String>),
    Table(BTreeMap<String, String>),
}

impl Default for ExtraHosts {
    fn default() -> ExtraHosts {
        ExtraHosts::List(Vec::new())
    }
}

impl ExtraHosts {
    /// Each name with its address, unless that is `host-gateway` or one of IPv6.
    pub(crate) fn entries(&self) -> Vec<(String, Option<Ipv4Addr>)> {
        let entry = |(name, address): (&str, &str)| (name.to_owned(), address.parse().ok());
        match self {
            ExtraHosts::List(all) => all.iter().filter_map(|both| both.split_once(['=', ':'])).map(entry).collect(),
            ExtraHosts::Table(all) => all.iter().map(|(name, address)| entry((name, address))).collect(),
        }
    }
}

#[derive(Deserialize)]
pub(crate) struct Dependency {
    pub condition: String,
    #[serde(flatten)]
    pub others: Others,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Deploy {
    replicas: Option<usize>,
    pub restart_policy: Option<RestartPolicy>,
    #[serde(flatten)]
    pub others: Others,
}

#[derive(Deserialize)]
pub(crate) struct RestartPolicy {
    pub condition: Option<String>,
    pub max_attempts: Option<u32>,
    #[serde(flatten)]
    pub others: Others,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Attachment {
    pub aliases: Vec<String>,
    #[serde(flatten)]
    pub others: Others,
}

#[derive(Deserialize)]
pub(crate) struct Port {
    pub target: u16,
    /// A port, or a range for the replicas.
    pub published: Option<String>,
    pub protocol: Option<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct Mount {
    #[serde(rename = "type")]
    pub kind: String,
    pub source: Option<String>,
    pub target: PathBuf,
    pub read_only: bool,
    pub volume: VolumeOptions,
    pub tmpfs: Others,
    pub bind: Others,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct VolumeOptions {
    pub subpath: PathBuf,
    #[serde(flatten)]
    pub others: Others,
}

/// A service's use of a secret or a config.
#[derive(Deserialize)]
pub(crate) struct Grant {
    pub source: String,
    pub target: Option<String>,
    pub mode: Option<Mode>,
    #[serde(flatten)]
    pub others: Others,
}

/// Newer versions of Compose write the permissions of a file in octal.
#[derive(Deserialize)]
#[serde(untagged)]
pub(crate) enum Mode {
    Number(u32),
    Octal(String),
}

#[derive(Deserialize)]
pub(crate) struct Content {
    pub file: Option<PathBuf>,
    pub content: Option<String>,
    pub environment: Option<String>,
}

/// The values that Compose gives to variables, from its environment and from `.env`.
#[derive(Serialize, Deserialize)]
struct Variables {
    #[serde(rename = "x-variables")]
    values: BTreeMap<String, String>,
}

impl Project {
    /// The services in `run` take part even if their profiles are off, as with `docker compose run`.
    pub(crate) fn read(files: &[PathBuf], run: &[String]) -> Result<Project, DefinitionError> {
        for file in files {
            file.metadata().map_err(|error| DefinitionError::unreadable(file.display(), error))?;
        }

        let mut project: Project = parse(&configuration(files)?)?;
        if run.iter().any(|name| !project.services.contains_key(name)) {
            let every_profile = ask(with_files(files)?.args(["--profile", "*", "config", "--format", "json"]));
            project.take_from(parse(&every_profile.map_err(unreadable)?)?, run);
        }
        project.services.retain(|_, keys| keys.replicas() > 0);
        project.read_variables(files)?;
        // Compose has had this option since 2.28.
        project.environment = ask(with_files(files)?.args(["config", "--environment"])).unwrap_or_default();
        Ok(project)
    }

    /// Adds some services of a larger project, and those on which they depend.
    fn take_from(&mut self, mut whole: Project, names: &[String]) {
        let mut wanted = names.to_vec();
        while let Some(name) = wanted.pop() {
            let Some(keys) = whole.services.remove(&name) else { continue };
            wanted.extend(keys.depends_on.keys().cloned());
            self.services.insert(name, keys);
        }
        // Compose leaves out what no service uses.
        *self = Project { services: std::mem::take(&mut self.services), ..whole };
    }

    /// Gives each secret and config that names a variable its value. Compose prints that only if a file asks for it.
    fn read_variables(&mut self, files: &[PathBuf]) -> Result<(), DefinitionError> {
        let contents = Vec::from_iter(self.secrets.values_mut().chain(self.configs.values_mut()));
        let names = contents.iter().filter_map(|content| content.environment.as_ref());
        let values =
            BTreeMap::from_iter(names.map(|name| (name.clone(), format!("${{{name}?a secret or config needs it}}"))));
        if values.is_empty() {
            return Ok(());
        }

        let unwritable = |error| Invalid(format!("a temporary file can't be written: {error}"));
        let question = tempfile::Builder::new().suffix(".yaml").tempfile().map_err(unwritable)?;
        fs::write(&question, json!(Variables { values }).to_string()).map_err(unwritable)?;
        let Variables { values } = parse(&configuration(&[files, &[question.path().to_owned()]].concat())?)?;

        for content in contents {
            if let Some(name) = &content.environment {
                content.content = values.get(name).cloned();
            }
        }
        Ok(())
    }

    /// The names that the image of a service may have. Compose 1 and podman-compose join them with an underscore.
    pub(crate) fn image_names(&self, service: &str) -> Vec<String> {
        match &self.services[service].image {
            Some(image) => vec![image.clone()],
            None => ["-", "_"].map(|joint| format!("{}{joint}{}", self.name, service.to_lowercase())).into(),
        }
    }
}

impl Keys {
    pub(crate) fn replicas(&self) -> usize {
        self.deploy.replicas.or(self.scale).unwrap_or(1)
    }
}

impl Port {
    pub(crate) fn is_tcp(&self) -> bool {
        self.protocol.as_ref().is_none_or(|protocol| protocol == "tcp")
    }
}

fn with_files(files: &[PathBuf]) -> Result<Command, DefinitionError> {
    let mut command = compose()?;
    for file in files {
        command.arg("--file").arg(file);
    }
    Ok(command)
}

fn configuration(files: &[PathBuf]) -> Result<String, DefinitionError> {
    ask(with_files(files)?.args(["config", "--format", "json"])).map_err(unreadable)
}

fn unreadable(error: impl Display) -> DefinitionError {
    Invalid(format!("Compose can't read it: {error}"))
}

pub(crate) fn parse<T: DeserializeOwned>(output: &str) -> Result<T, DefinitionError> {
    // The output is a Compose file again, so each dollar sign is doubled.
    serde_json::from_str(&output.replace("$$", "$"))
        .map_err(|error| Invalid(format!("the output of `docker compose config` was not understood: {error}")))
}

/// The first installed Compose that can write JSON.
fn compose() -> Result<Command, DefinitionError> {
    let command = |words: &[&str]| {
        let mut command = Command::new(words[0]);
        command.args(&words[1..]);
        command
    };
    let writes_json =
        |words: &&[&str]| ask(command(words).args(["config", "--help"])).is_ok_and(|help| help.contains("--format"));

    TOOLS.into_iter().find(writes_json).map(command).ok_or_else(|| {
        Invalid(
            "reading it needs Compose 2 or later, as `docker compose` or `docker-compose`. That needs no engine: \
             install the package docker-compose-plugin of Docker, or docker-compose of conda-forge or Debian 13"
                .to_owned(),
        )
    })
}
