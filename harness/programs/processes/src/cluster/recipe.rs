//! The commands of one node, with their placeholders replaced and their programs found.

use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::net::Ipv4Addr;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Component, Path};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use shakedown_simulator::faults::{FaultKind, Kind};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::stand_ins::installed::{find_program, is_open_to_all};

use super::keeper::protocol::Program;
use crate::definition::compose::{Awaited, Backing, Service, Volume};
use crate::definition::test_commands::TestCommand;
use crate::definition::{self, Address, Circumstances, Definition, Placeholders, Restart, Table, Words, included};
use crate::error::DefinitionError::{self, Invalid};
use crate::error::{Error, MachineError};
use crate::protocol::starts::Start;
use crate::time::{self, Time};

const GOFLAGS: &str = "GOFLAGS";
const PROXIES: [&str; 4] = ["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "GRPC_PROXY"];
/// The beginnings of the variables that configure the included servers and their tools.
const SETTINGS: [&str; 5] = ["ETCD", "PG", "PSQL", "MYSQL_", "MARIADB_"];

/// The time after which a service that can be no job, declares no port and has no healthcheck counts as one that needs none.
const START_OF_WORKER: Duration = Duration::from_secs(5);

pub(crate) struct Recipe {
    /// Empty if the file has no roles.
    pub role: String,
    /// Its position among the nodes of its role.
    pub replica: usize,
    pub service: Option<Arc<Service>>,
    /// Each one follows those above its target.
    pub volumes: Vec<Volume>,
    pub setup: Vec<Program>,
    /// An archive of the setup's result, if that is the same for all runs.
    pub files_of_setup: Option<Arc<[u8]>>,
    pub prepare: Vec<Program>,
    /// They run before each restart on the old files.
    pub repair: Vec<Program>,
    pub files: Table,
    /// The server, and then its sidecars.
    pub servers: Vec<Program>,
    pub ready: Probe,
    pub leader: Option<Probe>,
    pub first_start: Option<Program>,
    pub version: Option<Program>,
    pub migrate: Option<Program>,
    pub restart: Restart,
    pub exits_after_sigterm: Vec<i32>,
    pub children_may_crash: bool,
    pub has_sync_filter: bool,
    pub runs_as_nobody: bool,
    pub commands: BTreeMap<String, OwnCommand>,
    /// True for a service whose command is a test. Its container has no process of its own.
    pub is_suite: bool,
    /// True if clients and tests talk to this node.
    pub serves: bool,
    pub client: Option<Program>,
    /// For a node that serves, each test of the file with this node's address.
    pub tests: Vec<Program>,
}

/// See [`definition::OwnCommand`].
pub(crate) struct OwnCommand {
    pub run: Option<Program>,
    pub undo: Option<Program>,
    pub start: Option<Program>,
}

pub(crate) enum Probe {
    Port(u16),
    AnyPort,
    /// The server has printed this text since its start.
    Log(String),
    /// The command succeeds, and prints this text.
    Command(Program, String),
    /// The service listens, and then passes its healthcheck.
    Service {
        listening: Listening,
        healthcheck: Option<Program>,
    },
    /// The service has exited with 0.
    Completion,
}

/// A worker may inherit a port from its image, and a server may declare none. So only its first start tells them apart.
pub(crate) struct Listening {
    /// Any port counts if this is empty.
    pub ports: Vec<u16>,
    /// The time after which it counts as a worker.
    pub patience: Duration,
}

/// [`Time::check_fault`] for callers that are also compiled for platforms without it.
pub(crate) fn check_fault(time: &dyn Time, kind: Kind) -> Result<(), Error> {
    time.check_fault(kind)
}

/// Checks that this machine can run a plan with these kinds of faults.
pub(crate) fn check(definition: &Definition, plan: &Plan, kinds: &[Kind]) -> Result<(), Error> {
    let time = time::of_plan(plan);
    if definition.needs_containers() && !time.has_containers() {
        return Err(
            Invalid("services and `volumes` exist only in simulated time: use `run --simulate`".to_owned()).into()
        );
    }

    kinds.iter().try_for_each(|kind| time.check_fault(*kind))?;
    time.check_machine(kinds)?;

    if let Some(name) = plan.nodes.iter().find(|name| name.starts_with('-')) {
        return Err(Invalid(format!("a command would take the node {name} for an option")).into());
    }
    for fault in &plan.faults {
        if let FaultKind::OwnCommand(planned) = &fault.fault
            && definition.commands.get(&planned.name).is_none_or(|known| known.stops() != planned.stops)
        {
            let problem = format!("the system file has no command {:?} with stops = {}", planned.name, planned.stops);
            return Err(Invalid(problem).into());
        }
    }
    let tests = Vec::from_iter(definition.tests.iter().map(|test| test.name.as_str()));
    for start in plan.clients.iter().flat_map(|client| &client.operations).filter_map(Start::from_step) {
        definition::position("test", &start.test, &tests)?;
    }
    Recipe::for_nodes(definition, &plan.system.mode, &nowhere(&plan.nodes), &Circumstances::default()).map(drop)
}

/// A command with the client's environment, for a program that runs without a cluster.
pub(crate) fn outside(definition: &Definition, mode: &str, words: &[String]) -> Result<Command, Error> {
    let nodes = &nowhere(&definition.node_names(definition.usual_nodes(mode)));
    let own = definition.serving_role().among(nodes.len()).start;
    let values = Placeholders { definition, mode, nodes, run: &Circumstances::default(), own };
    let Program { words, env, directory, .. } = program(values, words, &definition.client.env, &definition.here)?;

    let mut command = Command::new(&words[0]);
    // Ctrl-C must not end it while it judges. It ends with its input.
    command.args(&words[1..]).envs(env).current_dir(directory).process_group(0);
    Ok(command)
}

/// Addresses at which nothing can listen.
fn nowhere(names: &[String]) -> Vec<Address> {
    let address = |name: &String| Address {
        name: name.clone(),
        host: Ipv4Addr::LOCALHOST,
        ports: [0; 3],
        directory: Path::new("/dev/null").join(name),
    };
    names.iter().map(address).collect()
}

impl Recipe {
    pub(crate) fn for_nodes(
        definition: &Definition,
        mode: &str,
        nodes: &[Address],
        run: &Circumstances,
    ) -> Result<Vec<Recipe>, Error> {
        (0..nodes.len()).map(|own| Recipe::new(Placeholders { definition, mode, nodes, run, own })).collect()
    }

    fn new(values: Placeholders<'_>) -> Result<Recipe, Error> {
        let Placeholders { definition, nodes, own, .. } = values;
        let role = values.role();
        let replica = own - role.among(nodes.len()).start;
        let keys = role.keys(replica);
        let node = NodePrograms { values, env: keys.env.unwrap_or_default() };

        if keys.leader.as_ref().is_some_and(|leader| leader.command.is_none()) {
            return Err(Invalid("`leader` needs a `command`".to_owned()).into());
        }
        let files = data_files(values, &keys.files.unwrap_or_default())?;
        let commands = node.own_commands()?;

        // The servers come first, so that no client is built for a server that is missing.
        let servers = node.servers(keys.start, keys.sidecars)?;
        let usual_probe = node.usual_probe(&servers, &files)?;

        let serves = definition.serving_role().name == role.name;
        Ok(Recipe {
            servers,
            setup: node.programs(keys.setup)?,
            prepare: node.programs(keys.prepare)?,
            repair: node.programs(keys.repair)?,
            role: role.name.clone(),
            replica,
            service: role.service.clone(),
            volumes: volumes(values, &keys.volumes.unwrap_or_default())?,
            files_of_setup: None,
            files,
            ready: keys.ready.map_or(Ok(usual_probe), |ready| node.probe(ready))?,
            leader: keys.leader.map(|leader| node.probe(leader)).transpose()?,
            first_start: node.optional(keys.first_start.as_ref())?,
            version: node.optional(keys.version.as_ref())?,
            migrate: if role.migrations.is_empty() { None } else { node.optional(keys.migrate.as_ref())? },
            restart: keys.restart.unwrap_or_default(),
            exits_after_sigterm: keys.exits_after_sigterm.into_iter().flatten().map(i32::from).collect(),
            children_may_crash: keys.children_may_crash.unwrap_or_default(),
            has_sync_filter: values.run.has_sync_faults,
            runs_as_nobody: role.refuses_root && values.run.shared_with_nobody.is_some(),
            commands,
            is_suite: definition.is_suite(role),
            serves,
            tests: if serves { tests(values)? } else { Vec::new() },
            client: (serves && !definition.has_only_tests())
                .then(|| program(values, &definition.client.start, &definition.client.env, &definition.here))
                .transpose()?,
        })
    }
}

/// Turns commands of the system file into programs that run on one node, in its container if it has one.
struct NodePrograms<'a> {
    values: Placeholders<'a>,
    env: Table,
}

impl NodePrograms<'_> {
    fn program(&self, words: &[String]) -> Result<Program, Error> {
        let values = self.values;
        match &values.role().service {
            Some(service) => in_container(values, service, expanded(values, words)?, &self.env),
            None => within_reach(values, program(values, words, &self.env, &values.nodes[values.own].directory)?),
        }
    }

    fn optional(&self, words: Option<&Words>) -> Result<Option<Program>, Error> {
        words.map(|words| self.program(words)).transpose()
    }

    fn programs(&self, commands: Option<Vec<Words>>) -> Result<Vec<Program>, Error> {
        commands.iter().flatten().map(|words| self.program(words)).collect()
    }

    fn servers(&self, start: Option<Words>, sidecars: Option<Vec<Words>>) -> Result<Vec<Program>, Error> {
        let server = match (start, &self.values.role().service) {
            (None, Some(service)) => Some(in_container(self.values, service, service.start.clone(), &self.env)?),
            (start, _) => self.optional(start.as_ref())?,
        };
        Ok(server.into_iter().chain(self.programs(sidecars)?).collect())
    }

    fn own_commands(&self) -> Result<BTreeMap<String, OwnCommand>, Error> {
        let mut commands = BTreeMap::new();
        for (name, command) in &self.values.definition.commands {
            if command.role.as_ref().is_none_or(|role| *role == self.values.role().name) {
                let [run, undo, start] =
                    [&command.run, &command.undo, &command.start].map(|words| self.optional(words.as_ref()));
                commands.insert(name.clone(), OwnCommand { run: run?, undo: undo?, start: start? });
            }
        }
        Ok(commands)
    }

    fn probe(&self, probe: definition::Probe) -> Result<Probe, Error> {
        match probe {
            definition::Probe { log: Some(text), command: None, output: None } => {
                Ok(Probe::Log(self.as_printed(&text)?))
            }
            definition::Probe { log: None, command: Some(words), output } => {
                Ok(Probe::Command(self.program(&words)?, self.as_printed(&output.unwrap_or_default())?))
            }
            _ => {
                let problem = "`ready` and `leader` need either `log`, or `command` with an optional `output`";
                Err(Invalid(problem.to_owned()).into())
            }
        }
    }

    fn as_printed(&self, text: &str) -> Result<String, DefinitionError> {
        Ok(self.values.definition.secrets.mask(&self.values.expand(text)?).into_owned())
    }

    /// The probe of a node without `ready`.
    fn usual_probe(&self, servers: &[Program], files: &Table) -> Result<Probe, Error> {
        let Placeholders { definition, nodes, run, own, .. } = self.values;
        if let Some(service) = &self.values.role().service {
            return probe_of_service(self.values, service, &self.env);
        }

        let port = nodes[own].ports[0];
        let has_fixed_port = !definition.tests.is_empty() && !run.is_exposed && !is_told(port, &servers[0], files);
        Ok(if has_fixed_port { Probe::AnyPort } else { Probe::Port(port) })
    }
}

fn data_files(values: Placeholders<'_>, files: &Table) -> Result<Table, DefinitionError> {
    let files = table(values, files)?;
    for name in files.keys() {
        if !Path::new(name).components().all(|part| matches!(part, Component::Normal(_))) {
            return Err(Invalid(format!("the file {name:?} must have a plain path within the data directory")));
        }
    }
    Ok(files)
}

fn probe_of_service(values: Placeholders<'_>, service: &Service, env: &Table) -> Result<Probe, Error> {
    if service.awaited == Awaited::Completion {
        return Ok(Probe::Completion);
    }

    let longest = Duration::from_millis(values.definition.ready_ms / 2);
    let patience = match (&service.ports[..], &service.healthcheck) {
        ([], Some(_)) => Duration::ZERO,
        ([], None) if service.restart == Restart::Always => START_OF_WORKER.min(longest),
        // It may be slow to listen, or be a job that nobody waits for.
        _ => longest,
    };
    let healthcheck = service.healthcheck.clone().map(|words| in_container(values, service, words, env)).transpose()?;
    Ok(Probe::Service { listening: Listening { ports: service.awaited_ports.clone(), patience }, healthcheck })
}

/// Those of the node's service, and these directories.
fn volumes(values: Placeholders<'_>, directories: &[String]) -> Result<Vec<Volume>, DefinitionError> {
    let service = values.role().service.as_ref();
    let start = service.map_or(&values.definition.here, |service| &service.root.working_directory);

    let mut all = Vec::new();
    for directory in directories {
        all.push(Volume::writable(start.join(values.expand(directory)?), Backing::Own));
    }
    all.extend(service.iter().flat_map(|service| service.volumes.clone()));
    all.sort_by(|one, other| one.target.cmp(&other.target));
    all.dedup_by(|later, first| later.target == first.target);

    let is_plain = |path: &Path| path.parent().is_some() && path.components().all(|part| part != Component::ParentDir);
    match all.iter().find(|volume| !is_plain(&volume.target)) {
        Some(volume) => {
            Err(Invalid(format!("the volume {} needs a path below / without `..`", volume.target.display())))
        }
        None => Ok(all),
    }
}

/// False for a server that keeps a port of its own, as for tests that are tied to it.
fn is_told(port: u16, server: &Program, files: &Table) -> bool {
    server.words.iter().chain(server.env.values()).chain(files.values()).any(|text| text.contains(&port.to_string()))
}

fn tests(values: Placeholders<'_>) -> Result<Vec<Program>, Error> {
    let Placeholders { definition, nodes, own, .. } = values;
    let serving = values.role().among(nodes.len());
    let port_of = |own| Placeholders { own, ..values }.port(0);
    let addresses = Vec::from_iter(serving.map(|node| format!("{}:{}", nodes[node].host, port_of(node))));

    let usual = Table::from([
        ("SHAKEDOWN_HOST".to_owned(), nodes[own].host.to_string()),
        ("SHAKEDOWN_PORT".to_owned(), port_of(own).to_string()),
        ("SHAKEDOWN_NODES".to_owned(), addresses.join(",")),
    ]);

    let mut programs = Vec::new();
    for test in &definition.tests {
        let mut program = test_program(values, test)?;
        program.env = usual.clone().into_iter().chain(program.env).collect();
        programs.push(program);
    }
    Ok(programs)
}

fn test_program(values: Placeholders<'_>, test: &TestCommand) -> Result<Program, Error> {
    let Placeholders { definition, nodes, own, .. } = values;
    let words = if test.is_literal { test.run.clone() } else { expanded(values, &test.run)? };

    if let Some(role) = &test.role {
        let role = definition.role_named(role)?;
        let service = role.service.as_ref().expect("only a service runs tests");
        let home = role.among(nodes.len()).start;

        let mut program =
            in_container(Placeholders { own: home, ..values }, service, words, &role.keys(0).env.unwrap_or_default())?;
        let flags = without_cache_of_go(program.env.get(GOFLAGS).cloned());
        program.env.insert(GOFLAGS.to_owned(), flags);
        program.env.extend(if test.is_literal { test.env.clone() } else { table(values, &test.env)? });
        return Ok(Program { home: Some(home), ..program });
    }

    let mut program = installed(values, words, &test.env, &definition.here)?;
    program.env.entry(GOFLAGS.to_owned()).or_insert_with(|| without_cache_of_go(std::env::var(GOFLAGS).ok()));
    Ok(Program { home: Some(own), ..program })
}

/// Otherwise `go test` repeats its earlier result, and runs nothing.
fn without_cache_of_go(flags: Option<String>) -> String {
    format!("{} -count=1", flags.unwrap_or_default()).trim().to_owned()
}

fn table(values: Placeholders<'_>, table: &Table) -> Result<Table, DefinitionError> {
    table.iter().map(|(name, value)| Ok((values.expand(name)?, values.expand(value)?))).collect()
}

fn expanded(values: Placeholders<'_>, words: &[String]) -> Result<Words, DefinitionError> {
    if words.is_empty() {
        return Err(Invalid("a command has no words".to_owned()));
    }
    words.iter().map(|word| values.expand(word)).collect()
}

fn program(values: Placeholders<'_>, words: &[String], env: &Table, directory: &Path) -> Result<Program, Error> {
    installed(values, expanded(values, words)?, env, directory)
}

/// A program of this machine.
fn installed(values: Placeholders<'_>, mut words: Words, env: &Table, directory: &Path) -> Result<Program, Error> {
    words[0] = find(values, &words[0])?;
    let env = table(values, env)?;
    Ok(Program { words, env, unset: unset(values), directory: directory.to_owned(), home: None, is_in_image: false })
}

/// A program of a service's image, which is found when it starts. `env` adds to the variables of the service.
fn in_container(values: Placeholders<'_>, service: &Service, words: Words, env: &Table) -> Result<Program, Error> {
    let hostname = service.root.hostname.as_ref().unwrap_or(&values.nodes[values.own].name);
    let mut all = Table::from([("HOSTNAME".to_owned(), hostname.clone())]);
    all.extend(service.env.clone());
    all.extend(table(values, env)?);

    let directory = service.root.working_directory.clone();
    Ok(Program { words, env: all, unset: Vec::new(), directory, home: None, is_in_image: true })
}

/// Copies an included client for a node that runs as `nobody`, who can't enter the home of root.
fn within_reach(values: Placeholders<'_>, mut program: Program) -> Result<Program, Error> {
    let installed = Path::new(&program.words[0]);
    if let Some(shared) = &values.run.shared_with_nobody
        && included::is_own_client(installed)
        && !is_open_to_all(installed)
    {
        let copy = shared.join(program.name());
        if !copy.is_file() {
            fs::copy(installed, &copy)
                .and_then(|_| fs::set_permissions(&copy, Permissions::from_mode(0o755)))
                .map_err(|source| Error::Step {
                    step: format!("can't copy {} for `nobody`", installed.display()),
                    source,
                })?;
        }
        program.words[0] = copy.display().to_string();
    }
    Ok(program)
}

/// The user's settings for other servers must not reach the included ones, and no proxy is reachable from a namespace.
fn unset(values: Placeholders<'_>) -> Vec<String> {
    let prefixes = match (values.role().is_included, values.run.is_exposed) {
        (true, _) => [&PROXIES[..], &SETTINGS].concat(),
        (false, false) => PROXIES.to_vec(),
        (false, true) => Vec::new(),
    };

    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    names.filter(|name| prefixes.iter().any(|prefix| name.to_uppercase().starts_with(prefix))).collect()
}

fn find(values: Placeholders<'_>, names: &str) -> Result<String, MachineError> {
    let definition = values.definition;
    let installed =
        |name: &str| find_program(&if name.contains('/') { definition.here.join(name) } else { name.into() });
    let found = names.split('|').find_map(installed).map(Ok).or_else(|| included::client(names));
    // The setup may still build it.
    let is_in_project = !names.contains('|') && Path::new(names).starts_with(&definition.here);
    if found.is_none() && is_in_project && !values.role().is_included && values.role().keys(0).setup.is_some() {
        return Ok(names.to_owned());
    }

    let advice = match &values.role().install {
        _ if names.contains(' ') => ". Write each argument as a word of its own".to_owned(),
        _ if names.contains('/') && definition.here.join(names).is_file() => ". Run `chmod +x` on it".to_owned(),
        Some(install) => format!(". Install it: {install}"),
        None => String::new(),
    };
    let Some(path) = found else {
        let names = names.replace('|', "` or `");
        return Err(MachineError::MissingProgram(format!("there is no program `{names}`{advice}")));
    };
    Ok(path?.display().to_string())
}
