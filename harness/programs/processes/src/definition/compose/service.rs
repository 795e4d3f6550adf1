//! Combines the keys of a service with the settings of its image, as a container engine does.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::net::Ipv4Addr;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::time::Duration;

use shakedown_simulator::faults::{THERE, is_of_clients};
use shakedown_supervisor::containers::{Account, Root, inside};

use super::project::{Attachment, Keys, Port, Project};
use super::storage::{self, Backing, Volume};
use crate::definition::{Restart, Table, Words};
use crate::error::DefinitionError::{self, Invalid};
use crate::images::Image;

const USUAL_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/// The name of the user where the image would have root. A script that finds itself to be `root` would change its user, and
/// start over, without end.
const INSTEAD_OF_ROOT: &str = "shakedown";
/// A longer interval would only delay the load.
const MAX_INTERVAL: Duration = Duration::from_secs(3);
const USUAL_STOP_GRACE: Duration = Duration::from_secs(10);
/// The signals with which programs are asked to stop, with their numbers on Linux.
const STOP_SIGNALS: [(&str, i32); 9] = [
    ("HUP", 1),
    ("INT", 2),
    ("QUIT", 3),
    ("KILL", 9),
    ("USR1", 10),
    ("USR2", 12),
    ("TERM", SIGTERM),
    ("WINCH", 28),
    ("PWR", 30),
];
const SIGTERM: i32 = 15;

#[derive(Debug)]
pub(crate) struct Service {
    /// As the Compose file has it.
    pub name: String,
    pub role: String,
    pub replicas: usize,
    pub image: Image,
    /// True if it has `build`, and so runs the project's own code.
    pub is_built: bool,

    pub root: Root,
    pub volumes: Vec<Volume>,
    /// The entrypoint, and then the command.
    pub start: Words,
    pub entrypoint: Words,
    pub env: Table,
    pub healthcheck: Option<Words>,
    /// The time between two healthchecks.
    pub interval: Duration,
    pub start_period: Duration,
    pub restart: Restart,
    /// The number of exits after which `restart` gives up.
    pub max_restarts: Option<u32>,
    /// `None` for SIGTERM.
    pub stop_signal: Option<i32>,
    pub stop_grace: Duration,

    /// The roles on which it depends.
    pub after: Vec<String>,
    pub awaited: Awaited,
    /// True if no service depends on it, and it declares no port of its own.
    pub may_be_client: bool,

    /// The names that all replicas have for everybody.
    names: BTreeSet<String>,
    /// Its networks, each with the further names that it has there.
    aliases: BTreeMap<String, Vec<String>>,
    /// The names that it has for other services, each with that service.
    links: BTreeMap<String, String>,
    pub extra_hosts: Vec<(String, Ipv4Addr)>,
    /// A replica's number follows it in the name of its container.
    prefix_of_containers: String,
    /// The ports of TCP that it declares, the published ones first.
    pub ports: Vec<u16>,
    /// Those that show that it is ready. An image may also expose those of its helpers, as RabbitMQ does with `epmd`.
    pub awaited_ports: Vec<u16>,
    published: Vec<Published>,
}

/// The most that another service waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Awaited {
    Start,
    Health,
    Completion,
}

#[derive(Debug)]
struct Published {
    on_localhost: RangeInclusive<u16>,
    target: u16,
}

impl Service {
    /// `images` has that of each service.
    pub(crate) fn new(
        name: &str,
        project: &Project,
        images: &BTreeMap<String, Image>,
    ) -> Result<Service, DefinitionError> {
        let keys = &project.services[name];
        let image = &images[name];
        let root = root(keys, image);

        let conditions = project.services.values().filter_map(|other| other.depends_on.get(name));
        let awaited = conditions.map(|dependency| awaited(&dependency.condition)).max();

        // A client may be built from the image of its server.
        let has_own_image = images.values().filter(|other| other.digest == image.digest).count() == 1;
        let own_ports = ports(keys, []);
        let ports = ports(keys, image.settings.exposed_ports.iter().flat_map(BTreeMap::keys));
        let has_own_port = !keys.ports.is_empty() || !keys.expose.is_empty() || has_own_image && !ports.is_empty();

        // Compose keeps an optional dependency on a service that does not run.
        let dependencies = keys.depends_on.keys().filter(|other| project.services.contains_key(*other));
        let is_built =
            project.services.iter().any(|(other, keys)| keys.build.is_some() && images[other].digest == image.digest);

        Ok(Service {
            name: name.to_owned(),
            role: role_name(name),
            replicas: keys.replicas(),
            image: image.clone(),
            is_built,
            volumes: storage::volumes(keys, project, image)?,
            start: start(keys, image)?,
            entrypoint: entrypoint(keys, image),
            env: environment(keys, image, &root),
            root,
            healthcheck: healthcheck(keys, image),
            interval: duration(keys.healthcheck.interval.as_deref())?.unwrap_or_default().min(MAX_INTERVAL),
            start_period: duration(keys.healthcheck.start_period.as_deref())?.unwrap_or_default(),
            restart: restart(keys),
            max_restarts: max_restarts(keys),
            stop_signal: stop_signal(keys, image)?,
            stop_grace: duration(keys.stop_grace_period.as_deref())?.unwrap_or(USUAL_STOP_GRACE),
            after: dependencies.map(|other| role_name(other)).collect(),
            awaited: awaited.unwrap_or(Awaited::Start),
            may_be_client: awaited.is_none() && !has_own_port,
            names: keys.container_name.iter().chain(&keys.hostname).cloned().chain([name.to_owned()]).collect(),
            aliases: aliases(keys),
            links: links(keys),
            extra_hosts: keys
                .extra_hosts
                .entries()
                .into_iter()
                .filter_map(|(name, address)| Some((name, address?)))
                .collect(),
            prefix_of_containers: format!("{}-{name}-", project.name),
            awaited_ports: if own_ports.is_empty() { ports.clone() } else { own_ports },
            ports,
            published: published(keys),
        })
    }

    /// The name of the container of a replica, from 0.
    fn container(&self, replica: usize) -> String {
        format!("{}{}", self.prefix_of_containers, replica + 1)
    }

    /// The names under which a service finds a replica. A host without a service is in all networks.
    pub(crate) fn names_for(&self, asker: Option<&Service>, replica: usize) -> BTreeSet<String> {
        let mut names = self.names.clone();
        names.insert(self.container(replica));

        for (network, aliases) in &self.aliases {
            if asker.is_none_or(|asker| asker.aliases.contains_key(network)) {
                names.extend(aliases.iter().cloned());
            }
        }
        let links = asker.into_iter().flat_map(|asker| &asker.links);
        names.extend(links.filter(|(_, service)| **service == self.name).map(|(alias, _)| alias.clone()));
        names
    }

    /// The ports of `localhost` that lead to a replica, each with its own port.
    pub(crate) fn published_by(&self, replica: usize) -> impl Iterator<Item = (u16, u16)> {
        self.published.iter().filter_map(move |port| Some((port.on_localhost.clone().nth(replica)?, port.target)))
    }

    /// The real place of the file that a new container has at a path.
    pub(crate) fn real_path(&self, path: &Path) -> PathBuf {
        let bound = self.volumes.iter().rev().find_map(|volume| match &volume.backing {
            Backing::Real(source) => Some(source.iter().chain(path.strip_prefix(&volume.target).ok()?).collect()),
            _ => None,
        });
        bound.or_else(|| inside(&self.image.root, path).ok()).unwrap_or_default()
    }

    /// The entries of a folder that lead to a mount.
    pub(crate) fn mounted_in(&self, folder: &Path) -> Vec<PathBuf> {
        let entry = |volume: &Volume| Some(folder.join(volume.target.strip_prefix(folder).ok()?.iter().next()?));
        self.volumes.iter().filter_map(entry).collect()
    }
}

/// A node has a name of letters, digits and hyphens, and plans use some names for other things.
pub(crate) fn role_name(service: &str) -> String {
    let name = service.replace(['_', '.'], "-");
    let is_reserved = is_of_clients(&name) || [THERE, "leader", "nemesis"].contains(&name.as_str());
    if is_reserved || !name.starts_with(char::is_alphabetic) { format!("service-{name}") } else { name }
}

fn awaited(condition: &str) -> Awaited {
    match condition {
        "service_healthy" => Awaited::Health,
        "service_completed_successfully" => Awaited::Completion,
        _ => Awaited::Start,
    }
}

fn root(keys: &Keys, image: &Image) -> Root {
    let directory = keys.working_dir.as_ref().or(image.settings.working_dir.as_ref());
    let user = keys.user.as_ref().or(image.settings.user.as_ref());
    Root {
        files: image.root.clone(),
        hostname: keys.hostname.clone(),
        working_directory: Path::new("/").join(directory.map_or("", String::as_str)),
        account: account(user.map_or("", String::as_str), &image.root),
        is_read_only: keys.read_only,
    }
}

/// `user` is a name or a number, and may have a group after a colon.
fn account(user: &str, root: &Path) -> Account {
    let user = user.split(':').next().filter(|user| !user.is_empty()).unwrap_or("0");
    let users = inside(root, "/etc/passwd").and_then(fs::read_to_string).unwrap_or_default();

    for line in users.lines() {
        if let [name, _, id, _, _, home, ..] = Vec::from_iter(line.split(':'))[..]
            && (user == name || user == id)
        {
            return Account { name: if id == "0" { INSTEAD_OF_ROOT } else { name }.to_owned(), home: home.to_owned() };
        }
    }
    Account { name: INSTEAD_OF_ROOT.to_owned(), home: "/".to_owned() }
}

/// An `entrypoint` also drops the command of the image. Docker's engine keeps that after an empty list.
fn start(keys: &Keys, image: &Image) -> Result<Words, DefinitionError> {
    let keeps_command = keys.entrypoint.as_ref().is_none_or(Vec::is_empty);
    let of_image = if keeps_command { image.settings.cmd.as_ref() } else { None };

    let mut words = entrypoint(keys, image);
    words.extend(keys.command.as_ref().or(of_image).into_iter().flatten().cloned());
    if words.is_empty() { Err(Invalid("neither it nor its image has a command".to_owned())) } else { Ok(words) }
}

/// One empty word stands for none.
fn entrypoint(keys: &Keys, image: &Image) -> Words {
    let words = keys.entrypoint.as_ref().or(image.settings.entrypoint.as_ref());
    words.into_iter().flatten().skip_while(|word| word.is_empty()).cloned().collect()
}

fn environment(keys: &Keys, image: &Image, root: &Root) -> Table {
    let mut env =
        Table::from([("PATH".to_owned(), USUAL_PATH.to_owned()), ("HOME".to_owned(), root.account.home.clone())]);
    for (name, value) in image.settings.env.iter().flatten().filter_map(|entry| entry.split_once('=')) {
        env.insert(name.to_owned(), value.to_owned());
    }
    for (name, value) in &keys.environment {
        match value {
            Some(value) => env.insert(name.clone(), value.clone()),
            None => env.remove(name),
        };
    }
    env
}

fn healthcheck(keys: &Keys, image: &Image) -> Option<Words> {
    let of_image = || image.settings.healthcheck.as_ref()?.test.as_ref();
    let (kind, words) = keys.healthcheck.test.as_ref().or_else(of_image)?.split_first()?;

    match kind.as_str() {
        _ if keys.healthcheck.disable || words.is_empty() => None,
        "CMD" => Some(words.to_vec()),
        "CMD-SHELL" => Some([&["/bin/sh".to_owned(), "-c".to_owned()], words].concat()),
        _ => None,
    }
}

fn restart(keys: &Keys) -> Restart {
    let of_deploy = keys.deploy.restart_policy.as_ref().map(|policy| policy.condition.as_deref().unwrap_or("any"));
    match of_deploy.or(keys.restart.as_deref()).unwrap_or_default() {
        "always" | "unless-stopped" | "any" => Restart::Always,
        policy if policy.starts_with("on-failure") => Restart::OnFailure,
        _ => Restart::Never,
    }
}

/// As in Docker, 0 means no limit.
fn max_restarts(keys: &Keys) -> Option<u32> {
    let limit = match &keys.deploy.restart_policy {
        Some(policy) => policy.max_attempts,
        None => keys.restart.as_ref()?.strip_prefix("on-failure:")?.parse().ok(),
    };
    limit.filter(|limit| *limit > 0)
}

fn stop_signal(keys: &Keys, image: &Image) -> Result<Option<i32>, DefinitionError> {
    let Some(text) = keys.stop_signal.as_ref().or(image.settings.stop_signal.as_ref()) else { return Ok(None) };
    let name = text.to_uppercase();
    let named = STOP_SIGNALS.iter().find(|(known, _)| *known == name.trim_start_matches("SIG"));

    match named.map(|(_, number)| *number).or(text.parse().ok()) {
        Some(SIGTERM) => Ok(None),
        Some(signal) => Ok(Some(signal)),
        None => Err(Invalid(format!("the signal {text} is unknown: give `stop_signal` its number"))),
    }
}

fn duration(text: Option<&str>) -> Result<Option<Duration>, DefinitionError> {
    let Some(text) = text else { return Ok(None) };
    let period = text.parse::<jiff::SignedDuration>().map_err(|error| Invalid(format!("the time {text}: {error}")))?;
    Ok(Some(period.unsigned_abs()))
}

fn aliases(keys: &Keys) -> BTreeMap<String, Vec<String>> {
    let names =
        |attachment: &Option<Attachment>| attachment.as_ref().map(|own| own.aliases.clone()).unwrap_or_default();
    keys.networks.iter().map(|(network, attachment)| (network.clone(), names(attachment))).collect()
}

fn links(keys: &Keys) -> BTreeMap<String, String> {
    let links = keys.links.iter().filter_map(|link| link.split_once(':'));
    links.map(|(service, alias)| (alias.to_owned(), service.to_owned())).collect()
}

fn ports<'a>(keys: &'a Keys, of_image: impl IntoIterator<Item = &'a String>) -> Vec<u16> {
    let mut ports = Vec::from_iter(keys.ports.iter().filter(|port| port.is_tcp()).map(|port| port.target));
    for exposed in keys.expose.iter().chain(of_image) {
        // Of a range, the first port stands for all.
        let first = range(exposed.trim_end_matches("/tcp")).map(|range| *range.start());
        ports.extend(first.filter(|port| !ports.contains(port)));
    }
    ports
}

fn published(keys: &Keys) -> Vec<Published> {
    let fixed = |port: &Port| Some(Published { on_localhost: range(port.published.as_ref()?)?, target: port.target });
    keys.ports.iter().filter(|port| port.is_tcp()).filter_map(fixed).collect()
}

/// Reads `80` or `80-89`.
fn range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    Some(first.parse().ok()?..=last.parse().ok()?)
}
