//! A system file: how to start the nodes of a real system and its client, and what its modes claim.
//! The doc comments of the keys, here and in the submodules, are the tables of `docs/reference/programs.md`.

pub(crate) mod compose;
mod faults;
pub(crate) mod included;
mod origin;
mod placeholders;
mod roles;
mod secrets;
pub(crate) mod starter;
pub(crate) mod terms;
pub(crate) mod test_commands;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use shakedown_checkers::{Claim, Level};
use shakedown_simulator::plan::offered;
use shakedown_workloads::set::WRITES_KEPT;
use toml::Spanned;

use crate::definition::compose::{ComposeName, Paths, Services};
use crate::definition::included::INCLUDED;
pub use crate::definition::origin::Origin;
use crate::definition::terms::RECOVERS;
use crate::definition::test_commands::{TESTS_PASS, TestCommand, TestTable};
use crate::error::DefinitionError::{self, Invalid};
use crate::secrets::Secrets;
use crate::workloads::checks::RULES;
use crate::workloads::served::{self, Rules};
pub(crate) use faults::Choice;
pub(crate) use faults::{OwnCommand, meets_programs};
pub(crate) use placeholders::Address;
pub(crate) use placeholders::{Circumstances, Placeholders};
pub(crate) use roles::Probe;
pub(crate) use roles::{Node, Restart, Role};

/// A program and its arguments.
pub(crate) type Words = Vec<String>;
pub(crate) type Table = BTreeMap<String, String>;

/// The time for which the disk hangs before the power fails.
pub(crate) const HANG_MS: u64 = 500;

const USUAL_PROBE_BUDGET: Duration = Duration::from_secs(60);
const USUAL_NODES: usize = 3;
const MAX_NODES: usize = 50;
const DETECT: &str = "detect_ms";

/// A real system, as its file describes it.
#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Definition {
    /// The system's name (that of the file).
    pub name: String,
    /// Its description.
    pub(crate) summary: String,
    /// The command to print if a program is missing.
    pub(crate) install: Option<String>,
    /// The number of nodes (3).
    pub(crate) nodes: Option<usize>,
    /// The limits of `--nodes` (1 and 50).
    pub(crate) least_nodes: usize,
    /// The limits of `--nodes` (1 and 50).
    pub(crate) most_nodes: usize,
    /// The client's [workloads](#the-client). `run` uses the first, and others only for guarantees that it can't judge.
    pub(crate) workloads: Vec<String>,
    /// The kinds of faults. The first is drawn half of the time.
    pub(crate) faults: Option<Vec<String>>,
    /// A fault's usual duration (2000 in real time; the simulation draws it). Without a `leader` command, make it
    /// longer than a failover.
    pub(crate) fault_ms: Option<u64>,
    /// The longest wait for a new leader (30000; with several roles 0, which means no failover).
    pub(crate) failover_ms: Option<u64>,
    /// The limit of a node's start, and a [time of the ending](campaigns.md#final-reads-and-liveness-checks).
    pub(crate) ready_ms: u64,
    /// A [time of the ending](campaigns.md#final-reads-and-liveness-checks).
    pub(crate) quiet_ms: u64,
    /// A [time of the ending](campaigns.md#final-reads-and-liveness-checks).
    pub(crate) converge_ms: Option<u64>,
    /// If true, faults may overlap. By default, some do in simulated time, and none in real time.
    overlap: Option<bool>,
    /// The same as `--keep-data`.
    pub(crate) keep_data: bool,
    /// The same as `--simulate`.
    simulate: bool,
    /// A setting of [the simulated disk](machines.md#disks).
    ///
    /// Whether the sync of a file also makes its name durable. By default, it does.
    pub(crate) sync_keeps_name: Option<bool>,
    /// A setting of [the simulated disk](machines.md#disks).
    ///
    /// Whether a power loss may leave zeros. By default, it may in a few seeds.
    pub(crate) zeros_after_power_loss: Option<bool>,
    /// Folders, relative to the file, that [outlive a simulated run](machines.md#keep-files).
    pub(crate) keep_folders: Vec<PathBuf>,
    /// The value of `--simulate`, which overrides the file.
    #[serde(skip)]
    simulate_option: Option<bool>,
    /// The value of `--probes`.
    #[serde(skip)]
    pub(crate) probe_budget: Duration,
    /// [Compose files](compose.md#in-a-system-file).
    compose: Option<Paths>,
    /// Archives of their images.
    images: Option<Paths>,
    #[serde(skip)]
    pub(crate) services: Arc<Services>,
    #[serde(skip)]
    pub(crate) secrets: Arc<Secrets>,
    /// The words after the name of a Compose file.
    #[serde(skip)]
    command: Words,
    /// Run the nodes as `nobody` if Shakedown is root and has no namespaces.
    refuses_root: bool,
    /// Commands that run once on `n1` when all nodes are ready.
    prepare: Vec<Words>,
    /// [The server](#nodes).
    node: Option<Node>,
    /// Overrides `[node]` on all nodes but `n1`, which then starts first.
    follower: Option<Node>,
    /// Only in included servers: the keys that differ in a role.
    as_role: Node,
    /// [Kinds of nodes](#roles).
    #[serde(rename = "roles")]
    role_tables: BTreeMap<Spanned<String>, Node>,
    /// In the order of their nodes. A file with `[node]` has one role, without a name.
    #[serde(skip)]
    pub(crate) roles: Vec<Role>,
    /// [Faults of your own](#faults).
    pub(crate) commands: BTreeMap<String, OwnCommand>,
    /// [Rules of your own](#rules).
    pub(crate) rules: Option<Rules>,
    /// [The client](#the-client).
    pub(crate) client: Client,
    /// [Tests](#tests).
    #[serde(rename = "tests")]
    test_tables: BTreeMap<Spanned<String>, TestTable>,
    /// In the order of the file.
    #[serde(skip)]
    pub(crate) tests: Vec<TestCommand>,
    /// [Configurations, and their guarantees](#modes).
    modes: BTreeMap<Spanned<String>, Mode>,
    /// Further placeholders, which modes and roles can override.
    variables: Table,
    /// [Values of variables](../processes/faults.md#compactions-and-snapshots) among which simulated seeds draw, if no
    /// mode or role sets them.
    pub(crate) varied: BTreeMap<String, Vec<String>>,
    /// [Placeholders](#placeholders) that repeat a text for every node.
    lists: BTreeMap<String, List>,
    #[serde(skip)]
    pub(crate) origin: Origin,
    /// The directory of the file. For a Compose file alone, that from which the user has named it.
    #[serde(skip)]
    pub(crate) here: PathBuf,
    #[serde(skip)]
    pub(crate) text: String,
}

impl Default for Definition {
    fn default() -> Definition {
        Definition {
            name: String::new(),
            summary: String::new(),
            install: None,
            nodes: None,
            least_nodes: 1,
            most_nodes: MAX_NODES,
            workloads: Vec::new(),
            faults: None,
            fault_ms: None,
            failover_ms: None,
            ready_ms: 60_000,
            quiet_ms: 800,
            converge_ms: None,
            refuses_root: false,
            prepare: Vec::new(),
            overlap: None,
            keep_data: false,
            simulate: false,
            sync_keeps_name: None,
            zeros_after_power_loss: None,
            keep_folders: Vec::new(),
            simulate_option: None,
            probe_budget: USUAL_PROBE_BUDGET,
            compose: None,
            images: None,
            services: Arc::default(),
            secrets: Arc::default(),
            command: Words::new(),
            node: None,
            follower: None,
            as_role: Node::default(),
            role_tables: BTreeMap::new(),
            roles: Vec::new(),
            commands: BTreeMap::new(),
            rules: None,
            client: Client::default(),
            test_tables: BTreeMap::new(),
            tests: Vec::new(),
            modes: BTreeMap::new(),
            variables: Table::new(),
            varied: BTreeMap::new(),
            lists: BTreeMap::new(),
            origin: Origin::default(),
            here: PathBuf::from("/"),
            text: String::new(),
        }
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Client {
    /// The role that gets all operations.
    role: Option<String>,
    /// The client's command.
    pub start: Words,
    /// Its environment.
    pub env: Table,
    /// The limit of an operation (500).
    pub timeout_ms: u64,
    /// True if the client itself closes a connection on which a reply may still arrive.
    pub reconnects: bool,
}

impl Default for Client {
    fn default() -> Client {
        Client { role: None, start: Words::new(), env: Table::new(), timeout_ms: 500, reconnects: false }
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Mode {
    /// The mode's description.
    pub summary: String,
    /// Levels of `shakedown list consistency`, `writes-kept`, [`recovers`](../campaigns/ending.md), or the guarantees
    /// of [a workload](#the-client).
    claims: Vec<String>,
    /// Overrides some of the file's variables.
    variables: Table,
    /// A run is undecided, and does not fail, if [no request succeeds in the
    /// end](../campaigns/ending.md#if-the-system-does-not-serve).
    pub may_block: bool,
    /// Without it, any claim implies `writes-kept`.
    pub may_lose_writes: bool,
    /// Overrides the file's key.
    pub nodes: Option<usize>,
    /// Overrides the file's key.
    pub faults: Option<Vec<String>>,
    /// Overrides the file's key.
    overlap: Option<bool>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct List {
    /// The text for each node.
    each: String,
    /// The separator (`","`).
    join: Option<String>,
    /// True to leave out the node itself.
    #[serde(default)]
    others: bool,
}

impl Definition {
    /// Sets the variables with which a server takes the time to detect a failure from a comparison.
    pub(crate) fn detecting_after(&self, detect_ms: u64) -> Definition {
        let mut definition = self.clone();
        if self.follows_detect() {
            definition.variables.insert(DETECT.to_owned(), detect_ms.to_string());
            definition.variables.insert("heartbeat_ms".to_owned(), (detect_ms / 5).to_string());
        }
        definition
    }

    /// Sets the variables that a plan has drawn. Only values that the file lists count, because variables become parts of
    /// commands, and a plan may be somebody else's.
    pub(crate) fn with_drawn(&self, drawn: &Table) -> Result<Definition, DefinitionError> {
        let mut definition = self.clone();
        for (name, value) in drawn {
            if !self.varied.get(name).is_some_and(|values| values.contains(value)) {
                return Err(Invalid(format!("the plan has {name:?} = {value:?}, which [varied] does not list")));
            }
            definition.variables.insert(name.clone(), value.clone());
        }
        Ok(definition)
    }

    pub(crate) fn is_included(&self) -> bool {
        INCLUDED.iter().any(|(name, _)| *name == self.origin.file)
    }

    pub(crate) fn has_included_server(&self) -> bool {
        self.roles.iter().any(|role| role.is_included)
    }

    pub(crate) fn follows_detect(&self) -> bool {
        self.variables.contains_key(DETECT)
    }

    /// Reads a system file, or takes an included system.
    ///
    /// # Errors
    /// A message with the file, and the line or the key.
    pub fn read(origin: Origin) -> Result<Definition, DefinitionError> {
        Definition::parse(origin)?.resolve()
    }

    /// Reads only the file itself, and starts no tool.
    pub(crate) fn parse(origin: Origin) -> Result<Definition, DefinitionError> {
        let mut definition = match origin.compose_name() {
            Some(name) => Definition::from_compose_file(name)?,
            None if !origin.command.is_empty() => {
                return Err(Invalid("only a Compose file takes a command".to_owned()));
            }
            None => Definition::from_system_file(&origin.file)?,
        };
        definition.origin = origin;
        if definition.name.is_empty() {
            definition.name = Path::new(&definition.file()).file_stem().unwrap_or_default().to_string_lossy().into();
        }
        Ok(definition)
    }

    fn from_system_file(source: &str) -> Result<Definition, DefinitionError> {
        let included = INCLUDED.iter().find(|(name, _)| *name == source);
        let file = Path::new(source);
        let text = match included {
            Some((_, text)) => (*text).to_owned(),
            None if file.is_dir() => {
                return Err(Invalid(format!("{source} is a directory: name the system file, which ends in .toml")));
            }
            None => std::fs::read_to_string(file).map_err(|error| DefinitionError::unreadable(source, error))?,
        };

        let text = text.trim_start_matches('\u{feff}');
        let mut definition: Definition = toml::from_str(text).map_err(|error| syntax_error(source, text, &error))?;
        if included.is_none() {
            definition.here = std::path::absolute(file).map_err(|error| DefinitionError::unreadable(source, error))?;
            definition.here.pop();
        }
        definition.text = text.to_owned();
        Ok(definition)
    }

    /// Its text is not kept, because it may have secrets.
    fn from_compose_file(name: ComposeName) -> Result<Definition, DefinitionError> {
        let unreadable = |error| DefinitionError::unreadable(&name.file, error);
        std::fs::metadata(&name.file).map_err(unreadable)?;

        let files = name.files().iter().map(std::path::absolute).collect::<Result<_, _>>().map_err(unreadable)?;
        Ok(Definition {
            compose: Some(Paths::Many(files)),
            here: std::env::current_dir().map_err(unreadable)?,
            text: format!("# {}\n", name.options()),
            command: name.command,
            ..Definition::default()
        })
    }

    /// Reads all that the file names, and checks the whole.
    pub(crate) fn resolve(mut self) -> Result<Definition, DefinitionError> {
        let file = self.file();
        let located = |problem: DefinitionError| problem.within(&file);

        self.resolve_services().map_err(located)?;
        self.resolve_roles(self.is_included()).map_err(located)?;
        self.resolve_tests().map_err(located)?;
        self.resolve_serving_role().map_err(located)?;
        self.add_defaults();
        self.collect_secrets().map_err(located)?;
        self.validate().map_err(located)?;
        Ok(self)
    }

    /// The path of its file as the user has typed it, or the name of an included system.
    pub(crate) fn file(&self) -> String {
        self.origin.file.clone()
    }

    /// The Compose files of a system, without reading them.
    pub fn compose_files_of(origin: Origin) -> Vec<PathBuf> {
        Definition::parse(origin).map(|definition| definition.compose_files()).unwrap_or_default()
    }

    /// True if it has services or volumes.
    pub(crate) fn needs_containers(&self) -> bool {
        self.roles.iter().any(|role| role.service.is_some() || role.has_volumes())
    }

    /// Makes runs keep the data directories of their nodes.
    pub fn keep_data(&mut self) {
        self.keep_data = true;
    }

    /// Chooses simulated or real time, whatever the file says.
    pub fn set_simulated(&mut self, is_simulated: bool) {
        self.simulate_option = Some(is_simulated);
    }

    /// Sets the CPU time for the probes. Zero turns them off.
    ///
    /// # Errors
    /// If this system can't be probed.
    pub fn set_probe_budget(&mut self, budget: Duration) -> Result<(), DefinitionError> {
        if !budget.is_zero() && !(self.has_only_tests() && self.is_simulated()) {
            return Err(Invalid("--probes needs simulated time, and tests without a [client]".to_owned()));
        }
        self.probe_budget = budget;
        Ok(())
    }

    pub fn is_simulated(&self) -> bool {
        self.simulate_option.unwrap_or(self.simulate)
    }

    /// The option that a command needs to make the same choice.
    pub(crate) fn option_of_time(&self) -> Option<&'static str> {
        let overrides_file = self.simulate_option.is_some_and(|option| option != self.simulate);
        overrides_file.then(|| self.time().option())
    }

    /// A file with rules need not name their workload. With rules or tests, it needs no mode.
    fn add_defaults(&mut self) {
        if self.rules.is_some() && !self.workloads.iter().any(|name| name == served::OWN) {
            self.workloads.insert(0, served::OWN.to_owned());
        }
        if self.modes.is_empty() && (self.rules.is_some() || !self.tests.is_empty()) {
            self.modes.insert(Spanned::new(0..0, "default".to_owned()), Mode::default());
        }
    }

    /// The real paths of `keep_folders`.
    pub(crate) fn kept_folders(&self) -> Vec<PathBuf> {
        self.keep_folders.iter().map(|folder| self.path_of(folder)).collect()
    }

    fn path_of(&self, folder: &Path) -> PathBuf {
        self.here.join(folder.strip_prefix("{here}").unwrap_or(folder))
    }

    pub(crate) fn overlaps(&self, mode: &str) -> Option<bool> {
        self.mode(mode).and_then(|mode| mode.overlap).or(self.overlap)
    }

    /// The modes, in the order of the file.
    pub(crate) fn modes(&self) -> impl Iterator<Item = (&str, &Mode)> {
        let ordered = self.modes.iter().map(|(name, mode)| (name.span().start, (name.get_ref().as_str(), mode)));
        ordered.collect::<BTreeMap<_, _>>().into_values()
    }

    pub(crate) fn usual_nodes(&self, mode: &str) -> usize {
        self.stated_nodes(mode).unwrap_or(USUAL_NODES).clamp(self.least_nodes, self.most_nodes)
    }

    pub(crate) fn mode(&self, name: &str) -> Option<&Mode> {
        self.modes.get(name)
    }

    pub(crate) fn stated_nodes(&self, mode: &str) -> Option<usize> {
        self.mode(mode).and_then(|mode| mode.nodes).or(self.nodes)
    }

    pub(crate) fn has_leader(&self) -> bool {
        self.roles.iter().any(|role| role.keys(1).leader.is_some())
    }

    /// The claims of a mode, with those of `--claim` and the file's own rules.
    pub(crate) fn claims(&self, mode: &Mode) -> Result<Vec<Claim>, DefinitionError> {
        let rules = [WRITES_KEPT, RECOVERS].into_iter().chain(RULES).chain(served::RULES).map(Claim::Rule);
        let known: Vec<Claim> = Level::ALL.iter().copied().map(Claim::Level).chain(rules).collect();
        let names: Vec<&str> = known.iter().map(|claim| claim.name()).collect();
        let added = self.origin.claims.iter().filter(|name| !mode.claims.contains(name));
        let stated = added.chain(&mode.claims).map(|name| position("guarantee", name, &names).map(|at| known[at]));
        let of_tests = (!self.tests.is_empty()).then_some(Claim::Rule(TESTS_PASS));
        stated.chain(self.rules.iter().flat_map(Rules::claims).chain(of_tests).map(Ok)).collect()
    }

    fn validate_kept_folders(&self) -> Result<(), DefinitionError> {
        let resolved = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());

        for folder in self.kept_folders() {
            let problem = match folder.strip_prefix(&self.here).unwrap_or(&folder) {
                own if own.to_string_lossy().contains('{') => "has a placeholder other than {here}",
                _ if resolved(&self.here).starts_with(resolved(&folder)) => "begins empty, and would hide this file",
                _ => continue,
            };
            return Err(Invalid(format!("{} in `keep_folders` {problem}", folder.display())));
        }
        Ok(())
    }

    fn validate(&self) -> Result<(), DefinitionError> {
        let required = [
            (self.workloads.is_empty(), r#"`workloads`, such as workloads = ["kv"]"#),
            (self.roles.is_empty(), "[node] with `start`"),
            (self.client.start.is_empty() && self.tests.is_empty(), "[client] with `start`"),
            (self.modes.is_empty(), r#"a mode, such as [modes.default] with claims = ["linearizable"]"#),
        ];
        if let Some((_, what)) = required.iter().find(|(is_missing, _)| *is_missing) {
            return Err(Invalid(format!("the file lacks {what}")));
        }
        check_name(&self.name)?;
        self.rules.iter().try_for_each(Rules::validate)?;
        self.validate_commands()?;
        self.validate_kept_folders()?;
        if let Some(name) = self.varied.keys().find(|name| !self.variables.contains_key(*name)) {
            return Err(Invalid(format!("`{name}` of [varied] needs its usual value in [variables]")));
        }

        let times = [
            ("fault_ms", 10, self.fault_ms),
            ("failover_ms", 0, self.failover_ms),
            ("ready_ms", 10, Some(self.ready_ms)),
            ("quiet_ms", 10, Some(self.quiet_ms)),
            ("converge_ms", 0, self.converge_ms),
            ("timeout_ms", 10, Some(self.client.timeout_ms)),
        ];
        for (key, least, time) in times {
            if let Some(time) = time
                && !(least..=600_000).contains(&time)
            {
                return Err(DefinitionError::out_of_range(key, time, format!("{least} to 600000")));
            }
        }

        if self.most_nodes > MAX_NODES || self.least_nodes > self.most_nodes {
            let expected = format!("least_nodes to {MAX_NODES}");
            return Err(DefinitionError::out_of_range("most_nodes", self.most_nodes, expected));
        }
        for (name, mode) in self.modes() {
            check_name(name)?;
            if self.claims(mode)?.is_empty() {
                return Err(Invalid(format!("the mode {name} has no `claims`, so nothing would be judged")));
            }
            for kind in self.faults.iter().chain(&mode.faults).flatten() {
                self.choices(kind)?;
            }
        }
        Ok(())
    }
}

fn syntax_error(file: &str, text: &str, error: &toml::de::Error) -> DefinitionError {
    let before = text.bytes().take(error.span().map_or(0, |span| span.start));
    let line = before.filter(|byte| *byte == b'\n').count() + 1;
    let hint = if error.message().ends_with("expected a sequence") { r#", such as ["a", "b"] or [1, 2]"# } else { "" };

    Invalid(format!("{}{hint}", error.message())).within(format!("{file}:{line}"))
}

/// Finds a name among the known ones.
pub(crate) fn position(what: &'static str, name: &str, known: &[&str]) -> Result<usize, DefinitionError> {
    let found = known.iter().position(|known| *known == name);
    found.ok_or_else(|| DefinitionError::UnknownName { what, name: name.to_owned(), offered: offered(name, known) })
}

/// Names become parts of the names of directories.
pub(crate) fn check_name(name: &str) -> Result<(), DefinitionError> {
    let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.".contains(c));
    match is_plain && name.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        true => Ok(()),
        false => {
            Err(Invalid(format!("the name {name:?} may have only letters, digits, hyphens, underscores and dots")))
        }
    }
}
