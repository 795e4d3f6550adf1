//! The services of a Compose file, as roles. `docs/reference/compose.md` describes what each key becomes.
//!
//! ```text
//!   compose.yaml ──`docker compose config`──► project ──► keys: refused, or without effect
//!                                                │
//!                                      images ───┴──► a service for each role
//! ```

pub(crate) mod call;
mod keys;
mod project;
mod secrets;
mod service;
mod sources;
mod storage;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{env, fmt};

use serde::Deserialize;
use shakedown_checkers::file::internal::ITEM;
use shakedown_history::internal::quoted;
use shakedown_results::visible;
use shakedown_simulator::faults::{Group, Kind};

use super::faults::AIMED;
use super::test_commands::When;
use super::{Definition, Role, Words};
use crate::error::DefinitionError::{self, Invalid};
use crate::images::{Image, Search, Sources};
use crate::secrets::Secrets;
use project::Project;
pub(crate) use service::Service;
pub(crate) use service::{Awaited, role_name};
pub(crate) use storage::{Backing, Volume};

/// The variable that lists archives of images, as `PATH` lists folders.
const ARCHIVES: &str = "SHAKEDOWN_IMAGES";
const ENDINGS: [&str; 2] = [".yaml", ".yml"];
/// The names under which Compose looks for its file, without their endings.
const USUAL_STEMS: [&str; 2] = ["compose", "docker-compose"];
/// The limit of `ready_ms`.
const MAX_READY_MS: u64 = 600_000;
const SEPARATOR: &str = " -- ";

/// A Compose file with the command that tests it. As the name of a system, it reads `compose.yaml -- pytest -q`.
pub struct ComposeName {
    pub file: String,
    pub command: Words,
}

impl ComposeName {
    /// Returns `None` for the name of any other system.
    pub fn parse(system: &str) -> Option<ComposeName> {
        let mut ends = system.match_indices(SEPARATOR).map(|(at, _)| at).chain([system.len()]);
        let end = ends.find(|end| ComposeName::is_file(&system[..*end]))?;

        let (file, rest) = system.split_at(end);
        Some(ComposeName {
            file: file.to_owned(),
            command: shlex::split(rest.strip_prefix(SEPARATOR).unwrap_or(rest))?,
        })
    }

    pub(crate) fn is_file(path: &str) -> bool {
        ENDINGS.iter().any(|ending| path.ends_with(ending))
    }

    /// The file that Compose would take in the current directory.
    pub fn usual_file() -> Option<String> {
        usual_names("").find(|name| Path::new(name).is_file())
    }

    /// The file, and the override that Compose would add to it.
    pub fn files(&self) -> Vec<PathBuf> {
        let file = PathBuf::from(&self.file);
        let is_usual = USUAL_STEMS.iter().any(|stem| file.file_stem().is_some_and(|own| own == *stem));
        let mut overrides = usual_names(".override").map(|name| file.with_file_name(name));

        let found = if is_usual { overrides.find(|file| file.is_file()) } else { None };
        [file.clone()].into_iter().chain(found).collect()
    }

    /// The options that name it on a command line.
    pub fn options(&self) -> String {
        let separator = (!self.command.is_empty()).then_some("--");
        let words =
            ["--system", &self.file].into_iter().chain(separator).chain(self.command.iter().map(String::as_str));
        Vec::from_iter(words.map(quoted)).join(" ")
    }
}

/// `suffix` precedes the ending.
fn usual_names(suffix: &str) -> impl Iterator<Item = String> {
    USUAL_STEMS.iter().flat_map(move |stem| ENDINGS.map(|ending| format!("{stem}{suffix}{ending}")))
}

impl fmt::Display for ComposeName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.file)?;
        if !self.command.is_empty() {
            let quoter = shlex::Quoter::new().allow_nul(true);
            let command = quoter.join(self.command.iter().map(String::as_str)).map_err(|_| fmt::Error)?;
            write!(f, "{SEPARATOR}{command}")?;
        }
        Ok(())
    }
}

/// The value of `compose` or `images` in a system file.
#[derive(Clone, Debug, Deserialize)]
#[serde(untagged, expecting = "a path, or a list of paths")]
pub(crate) enum Paths {
    One(PathBuf),
    Many(Vec<PathBuf>),
}

impl Paths {
    pub(crate) fn all(&self) -> &[PathBuf] {
        match self {
            Paths::One(path) => std::slice::from_ref(path),
            Paths::Many(paths) => paths,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct Services {
    pub all: Vec<Arc<Service>>,
    /// Each key without an effect, with the services that have it.
    pub unused_keys: BTreeMap<String, Vec<String>>,
    /// Each service whose image is older than its sources, with one of those.
    pub outdated: BTreeMap<String, PathBuf>,
    pub secrets: Secrets,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Request {
    files: Vec<PathBuf>,
    archives: Vec<PathBuf>,
    /// The services that tests start with `docker compose run`.
    run: Vec<String>,
}

impl Services {
    /// A command reads its system several times, but asks Compose and the engine only once.
    fn cached(request: Request) -> Result<Arc<Services>, DefinitionError> {
        static KNOWN: Mutex<BTreeMap<Request, Arc<Services>>> = Mutex::new(BTreeMap::new());

        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        if !known.contains_key(&request) {
            known.insert(request.clone(), Arc::new(Services::read(&request)?));
        }
        Ok(Arc::clone(&known[&request]))
    }

    fn read(Request { files, archives, run }: &Request) -> Result<Services, DefinitionError> {
        let project = Project::read(files, run)?;
        if project.services.is_empty() {
            return Err(Invalid("it has no service. Those of a profile need COMPOSE_PROFILES".to_owned()));
        }

        let mut services = Services::default();
        for (name, keys) in &project.services {
            keys.refuse_impossible().map_err(of_service(name))?;
            storage::check(keys).map_err(of_service(name))?;
            for key in keys.without_effect(&project) {
                services.unused_keys.entry(key).or_default().push(name.clone());
            }
        }

        let images = find_images(&project, files, archives)?;
        services.secrets = secrets::collect(&project, &images);
        for (name, keys) in &project.services {
            let service = Service::new(name, &project, &images).map_err(of_service(name))?;
            if let Some(other) = services.all.iter().find(|other| other.role == service.role) {
                return Err(Invalid(format!("{} and {name} would both be the node {}", other.name, other.role)));
            }
            services.outdated.extend(sources::newer_than_image(&service, keys).map(|file| (name.clone(), file)));
            services.all.push(Arc::new(service));
        }
        Ok(services)
    }
}

fn of_service(name: &str) -> impl Fn(DefinitionError) -> DefinitionError {
    move |problem| problem.within(format!("the service {name}"))
}

/// The image of each service. An error names all that are missing.
fn find_images(
    project: &Project,
    files: &[PathBuf],
    archives: &[PathBuf],
) -> Result<BTreeMap<String, Image>, DefinitionError> {
    let sources = Sources::open(archives).map_err(|error| Invalid(error.to_string()))?;
    let compose = Vec::from_iter(compose_command(files).iter().map(|word| quoted(word))).join(" ");
    let mut images = BTreeMap::new();
    let mut missing = Vec::new();
    let mut places = Vec::new();

    for (service, keys) in &project.services {
        let names = project.image_names(service);
        match sources
            .find(&names)
            .map_err(|error| DefinitionError::unreadable(format!("the image {}", names[0]), error))?
        {
            Search::Found(image) => _ = images.insert(service.clone(), *image),
            Search::Missing(searched) => {
                let verb = if keys.build.is_some() { "build" } else { "pull" };
                missing.push(format!("{ITEM}{compose} {verb} {}    # {}", quoted(service), visible(&names[0])));
                if places.is_empty() {
                    places = searched;
                }
            }
        }
    }

    if missing.is_empty() {
        sources.trim().map_err(|error| DefinitionError::unreadable("the cache of images", error))?;
        return Ok(images);
    }
    Err(Invalid(format!(
        "images are missing. Get them with these commands or with Podman, or name archives of them in {ARCHIVES}:{}\
         {ITEM}the first one was looked for here: {}",
        missing.concat(),
        places.join("; ")
    )))
}

/// The words before a subcommand of Compose.
pub fn compose_command(files: &[PathBuf]) -> Words {
    let here = env::current_dir().unwrap_or_default();
    let mut words = vec!["docker".to_owned(), "compose".to_owned()];
    for file in files {
        words.extend(["-f".to_owned(), file.strip_prefix(&here).unwrap_or(file).display().to_string()]);
    }
    words
}

impl Role {
    /// True for a service whose completion others wait for.
    fn is_job(&self) -> bool {
        self.service.as_ref().is_some_and(|service| service.awaited == Awaited::Completion)
    }

    /// True for a service whose image no `build` makes.
    pub(crate) fn is_stock(&self) -> bool {
        self.service.as_ref().is_some_and(|service| !service.is_built)
    }

    pub(crate) fn has_named_volume(&self) -> bool {
        let mut volumes = self.service.iter().flat_map(|service| &service.volumes);
        volumes.any(|volume| matches!(volume.backing, Backing::Named { .. }))
    }
}

impl Definition {
    /// Its Compose files, in their order.
    pub(crate) fn compose_files(&self) -> Vec<PathBuf> {
        self.compose.iter().flat_map(Paths::all).map(|file| self.path_of(file)).collect()
    }

    pub(super) fn resolve_services(&mut self) -> Result<(), DefinitionError> {
        let files = self.compose_files();
        if files.is_empty() {
            return if self.images.is_none() { Ok(()) } else { Err(Invalid("`images` needs `compose`".to_owned())) };
        }

        let mut archives = Vec::from_iter(self.images.iter().flat_map(Paths::all).map(|path| self.path_of(path)));
        archives.extend(env::split_paths(&env::var_os(ARCHIVES).unwrap_or_default()));
        archives.retain(|path| !path.as_os_str().is_empty());

        self.services = Services::cached(Request { files, archives, run: self.services_run_by_tests() })?;
        self.simulate = true;

        let start_period = self.services.all.iter().map(|service| service.start_period).max().unwrap_or_default();
        self.ready_ms = self.ready_ms.max((start_period.as_millis() as u64).saturating_mul(2).min(MAX_READY_MS));
        Ok(())
    }

    pub(crate) fn has_services(&self) -> bool {
        !self.services.all.is_empty()
    }

    /// True for a service that is only there to run tests.
    pub(crate) fn is_tester(&self, role: &Role) -> bool {
        // A migration may borrow the container of a worker.
        let mut tests = self
            .tests
            .iter()
            .filter(|test| !matches!(test.when, When::First | When::Observe) || test.template.is_some());
        let has_tests = tests.any(|test| test.role.as_ref() == Some(&role.name));
        has_tests && role.service.as_ref().is_some_and(|service| service.may_be_client)
    }

    /// True for a service whose command is a test, so that it has no process of its own.
    pub(crate) fn is_suite(&self, role: &Role) -> bool {
        let is_run = self.tests.iter().any(|test| test.replaces_service && test.role.as_ref() == Some(&role.name));
        is_run && self.is_tester(role)
    }

    /// Like [`Definition::is_tester`], but false if all servers of the project are testers.
    pub(crate) fn only_tests_others(&self, role: &Role) -> bool {
        self.is_tester(role) && self.roles.iter().any(|other| !other.is_job() && !self.is_tester(other))
    }

    /// The roles that faults aim at, unless the user names one.
    pub(crate) fn servers(&self) -> Vec<&Role> {
        self.roles.iter().filter(|role| !role.is_job() && !self.only_tests_others(role)).collect()
    }

    /// Those of them that run the user's code.
    pub(crate) fn own_servers(&self) -> Vec<&Role> {
        let mut roles = self.servers();
        roles.retain(|role| !role.is_stock());
        roles
    }

    /// True for a role that is only there for the one under test.
    pub(crate) fn is_dependency(&self, role: &Role) -> bool {
        role.name != self.serving_role().name && role.service.as_ref().is_none_or(|service| !service.is_built)
    }

    /// The roles that a kind of fault aims at. `None` for all.
    pub(crate) fn usual_targets(&self, kind: Kind) -> Option<Vec<&Role>> {
        let roles = match kind.group() {
            Group::Network | Group::Clients if !AIMED.contains(&kind) => return None,
            _ if kind == Kind::PowerLoss && !self.own_servers().is_empty() => self.own_servers(),
            _ => self.servers(),
        };
        (roles.len() < self.roles.len()).then_some(roles)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_keeps_its_file_and_its_words() {
        for command in [&[][..], &["pytest", "-k", "a or b"], &["sh", "-c", "echo 'x' -- \"$y\"\n# z.yml", ""]] {
            let command = Vec::from_iter(command.iter().map(|word| (*word).to_owned()));
            let name = ComposeName { file: "a -- b/compose.yml".to_owned(), command };

            let parsed = ComposeName::parse(&name.to_string()).unwrap();
            assert_eq!(parsed.file, name.file);
            assert_eq!(parsed.command, name.command);
        }
        assert!(ComposeName::parse("store.toml").is_none());
    }
}
