//! The commands of `[tests]`: any programs, which are judged by their exit status and their assertions.

mod antithesis;

use std::path::Path;

use serde::Deserialize;
pub(crate) use shakedown_results::TESTS_PASS;
use shakedown_simulator::plan::Plan;

use super::compose::call::Call;
use super::{Definition, Role, Table, Words, check_name};
use crate::error::DefinitionError::{self, Invalid};
use crate::protocol::starts::TESTS;

/// The name of the test follows in the names of findings.
pub(crate) const FAILED: &str = "failed test: ";
pub(crate) const HANGING: &str = "hanging test: ";

/// It separates the commands after `--`.
pub(super) const THEN: &str = "--then";

const USUAL_TIMEOUT_MS: u64 = 30_000;
/// For tests that no system file describes, so that nobody has chosen their limit.
const GENEROUS_TIMEOUT_MS: u64 = 300_000;
const TIMEOUT_OF_ONCE_MS: u64 = 300_000;
const LONGEST_TIMEOUT_MS: u64 = 3_600_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum When {
    /// Before the load and the faults.
    First,
    /// Again and again, while no other serial or parallel command runs.
    #[default]
    Serial,
    /// Again and again, also beside itself.
    Parallel,
    /// Again and again, beside any other command of the load.
    Anytime,
    /// From the beginning of the load.
    Once,
    /// After the healing, and after all others.
    Finally,
    /// Whenever a probe reads the state. Its output counts, and not its status.
    Observe,
}

impl When {
    pub(crate) fn is_repeated(self) -> bool {
        matches!(self, When::Serial | When::Parallel | When::Anytime)
    }
}

/// The keys of `[tests.NAME]`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct TestTable {
    /// The command.
    run: Words,
    /// Test templates of Antithesis, in place of `run` and `when`.
    folder: Option<String>,
    /// The [service of Compose](compose.md#in-a-system-file) in which it runs.
    service: Option<String>,
    /// See the next table (`"serial"`).
    when: Option<When>,
    /// The command may fail once faults have begun. Not allowed with `first` and `once`.
    may_fail: bool,
    /// The command's environment.
    env: Table,
    /// The limit of one start (30000; for `once`, 300000), which faults extend.
    timeout_ms: Option<u64>,
}

#[derive(Clone, Debug)]
pub(crate) struct TestCommand {
    pub name: String,
    pub run: Words,
    /// True if its words have no placeholders, whatever their braces look like.
    pub is_literal: bool,
    /// The role of the service in whose first container it runs. `None` for the host of the clients.
    pub role: Option<String>,
    /// True if it is the service's own command, so that the service needs no other process.
    pub replaces_service: bool,
    /// True if it comes from `docker compose exec`, so that it may reach its server without the network.
    pub is_exec: bool,
    pub when: When,
    pub may_fail: bool,
    pub env: Table,
    pub timeout_ms: u64,
    /// The folder of a command of Antithesis.
    pub template: Option<String>,
    /// True if it starts only after all other commands have ended by themselves.
    pub needs_clean_ends: bool,
}

impl TestTable {
    fn command(&self, name: &str, run: Words, when: When) -> TestCommand {
        let usual_ms = if when == When::Once { TIMEOUT_OF_ONCE_MS } else { USUAL_TIMEOUT_MS };
        let timeout_ms = self.timeout_ms.unwrap_or(usual_ms);
        TestCommand {
            name: name.to_owned(),
            run,
            is_literal: false,
            role: None,
            replaces_service: false,
            is_exec: false,
            when,
            may_fail: self.may_fail,
            env: self.env.clone(),
            timeout_ms,
            template: None,
            needs_clean_ends: false,
        }
    }

    fn commands(&self, name: &str, definition: &Definition) -> Result<Vec<TestCommand>, DefinitionError> {
        check_name(name)?;
        if let Some(time) = self.timeout_ms.filter(|time| !(10..=LONGEST_TIMEOUT_MS).contains(time)) {
            return Err(DefinitionError::out_of_range("timeout_ms", time, format!("10 to {LONGEST_TIMEOUT_MS}")));
        }

        let role = self.service.as_ref().map(|name| definition.role_named(name)).transpose()?;
        if role.is_some_and(|role| role.service.is_none()) {
            return Err(Invalid("`service` must name a service of the Compose file".to_owned()));
        }

        match (&self.folder, self.when) {
            (Some(_), _) if !self.run.is_empty() => Err(Invalid("expected either `run` or `folder`".to_owned())),
            (Some(_), Some(_)) => {
                Err(Invalid("the names in a `folder` say when they run, so leave out `when`".to_owned()))
            }
            (Some(folder), None) => {
                let folder =
                    if role.is_some() { Path::new("/").join(folder) } else { definition.path_of(folder.as_ref()) };
                antithesis::read(&folder, role, self)
            }
            (None, _) if self.run.is_empty() => {
                Err(Invalid(r#"it lacks `run`, such as run = ["pytest", "-q"]"#.to_owned()))
            }
            (None, Some(When::First | When::Once)) if self.may_fail => Err(Invalid(
                "a command that starts only once must succeed, so leave out `may_fail` or `when`".to_owned(),
            )),
            (None, when) => {
                let command = self.command(name, self.run.clone(), when.unwrap_or_default());
                Ok(vec![match role {
                    Some(role) => TestCommand { role: Some(role.name.clone()), ..command },
                    None if definition.has_services() => definition.in_its_service(command)?,
                    None => command,
                }])
            }
        }
    }
}

impl Definition {
    /// Reads the folders. A file with tests needs neither a client, nor a workload, nor a mode.
    pub(super) fn resolve_tests(&mut self) -> Result<(), DefinitionError> {
        let mut tables = Vec::from_iter(self.test_tables.clone());
        tables.sort_by_key(|(name, _)| name.span().start);

        for (name, table) in tables {
            let commands =
                table.commands(name.get_ref(), self).map_err(|problem| problem.within(format!("[tests.{name}]")))?;
            if let Some(twice) =
                commands.iter().find(|command| self.tests.iter().any(|known| known.name == command.name))
            {
                return Err(Invalid(format!("two tests have the name {:?}", twice.name)));
            }
            self.tests.extend(commands);
        }

        if !self.has_only_tests() {
            return Ok(());
        }
        if self.tests.is_empty() {
            self.tests = self.tests_of_services()?;
        }
        if !self.workloads.is_empty() || self.rules.is_some() {
            return Err(Invalid("`workloads` and [rules] need a [client] with `start`".to_owned()));
        }
        if self.tests.iter().all(|test| matches!(test.when, When::First | When::Finally | When::Observe)) {
            return Err(Invalid(
                "without a [client], some test must run under the faults: leave out its `when`".to_owned(),
            ));
        }
        self.workloads.push(TESTS.to_owned());
        Ok(())
    }

    /// The command after `--`, or else the templates in the images.
    fn tests_of_services(&self) -> Result<Vec<TestCommand>, DefinitionError> {
        let table = TestTable { timeout_ms: Some(GENEROUS_TIMEOUT_MS), ..TestTable::default() };

        if !self.command.is_empty() {
            return self.tests_of_command(&table);
        }

        // Of several services with the same command, one that only has tests runs it.
        let mut roles = Vec::from_iter(&self.roles);
        roles.sort_by_key(|role: &&Role| role.service.as_ref().is_some_and(|service| !service.may_be_client));
        let commands = antithesis::read_in_images(&roles, &table)?;
        if commands.is_empty() {
            return Err(Invalid(format!(
                "nothing would test it: add the command of your tests, as in `-- pytest` or `-- docker compose run {}`. \
                 No image has templates of Antithesis in {}",
                self.likely_suite().unwrap_or("SERVICE"),
                antithesis::IN_IMAGES
            )));
        }
        Ok(commands)
    }

    pub(super) fn services_run_by_tests(&self) -> Vec<String> {
        let of_tables = self.test_tables.values().map(|table| &table.run[..]);
        let service = |words| match Call::parse(words, &self.compose_files())? {
            Ok(Call::Run(launch)) => Some(launch.service().to_owned()),
            _ => None,
        };
        self.command.split(|word| word == THEN).chain(of_tables).filter_map(service).collect()
    }

    fn likely_suite(&self) -> Option<&str> {
        let clients = self.services.all.iter().filter(|service| service.may_be_client && !service.after.is_empty());
        clients.max_by_key(|service| service.name.contains("test")).map(|service| service.name.as_str())
    }

    /// The last command is repeated under the faults. Those before it prepare the data.
    fn tests_of_command(&self, table: &TestTable) -> Result<Vec<TestCommand>, DefinitionError> {
        let commands = Vec::from_iter(self.command.split(|word| word == THEN));
        let mut tests = Vec::new();
        for (nth, words) in (1..).zip(&commands) {
            let test = self.test_of_words(words, table)?;
            tests.push(if nth == commands.len() {
                TestCommand { may_fail: true, ..test }
            } else {
                TestCommand { name: format!("{nth}-{}", test.name), when: When::First, ..test }
            });
        }
        Ok(tests)
    }

    fn test_of_words(&self, words: &[String], table: &TestTable) -> Result<TestCommand, DefinitionError> {
        let program = words.first().ok_or_else(|| Invalid(format!("{THEN} needs a command on each side")))?;
        let test =
            TestCommand { is_literal: true, ..table.command(name_of_test(program), words.to_vec(), When::Serial) };

        let test = self.in_its_service(test)?;
        Ok(TestCommand { name: test.role.clone().unwrap_or_else(|| test.name.clone()), ..test })
    }

    /// Moves a test that is a `docker compose run` or `exec` into the container. Any other one stays as it is.
    fn in_its_service(&self, test: TestCommand) -> Result<TestCommand, DefinitionError> {
        let (launch, is_exec) = match Call::parse(&test.run, &self.compose_files()).transpose().map_err(Invalid)? {
            Some(Call::Run(launch)) => (launch, false),
            Some(Call::Exec(launch)) => (launch, true),
            Some(_) => return Err(Invalid("of `docker compose`, only `run` and `exec` are tests".to_owned())),
            None => return Ok(test),
        };

        let unknown = || Invalid(format!("no service {} takes part in the project", launch.service()));
        let service = self.services.all.iter().find(|service| service.name == launch.service()).ok_or_else(unknown)?;
        let run = if is_exec { launch.command().to_vec() } else { launch.command_in(service) };
        if run.is_empty() || launch.workdir.is_some() || launch.index != 1 {
            return Err(Invalid(
                "as the test, `docker compose` needs a command, and takes neither --workdir nor --index".to_owned(),
            ));
        }
        Ok(TestCommand {
            run,
            role: Some(service.role.clone()),
            is_literal: test.is_literal || launch.command().is_empty(),
            replaces_service: !is_exec && launch.command().is_empty(),
            is_exec,
            env: test.env.clone().into_iter().chain(launch.variables()).collect(),
            ..test
        })
    }

    pub(crate) fn has_only_tests(&self) -> bool {
        (!self.test_tables.is_empty() || self.has_services()) && self.client.start.is_empty()
    }

    /// The commands that a seed takes from the folders, if there are any.
    pub(crate) fn commands_of(&self, seed: u64) -> Option<Vec<String>> {
        let of_folders = Vec::from_iter(self.tests.iter().filter(|test| test.template.is_some()));
        let commands = Vec::from_iter(antithesis::choose(&of_folders, seed).into_iter().map(|test| test.name.clone()));
        (!commands.is_empty()).then_some(commands)
    }

    /// The commands that take part in a run.
    pub(crate) fn tests_of(&self, plan: &Plan) -> Vec<&TestCommand> {
        let template = plan.workload.commands.clone().or_else(|| self.commands_of(plan.seed));
        let chosen = template.unwrap_or_default();
        self.tests.iter().filter(|test| test.template.is_none() || chosen.contains(&test.name)).collect()
    }

    /// Refuses a plan whose commands are gone, since it might pass for that reason.
    pub(crate) fn check_template(&self, plan: &Plan) -> Result<(), DefinitionError> {
        let mut commands = plan.workload.commands.iter().flatten();
        match commands.find(|name| self.tests.iter().all(|test| test.name != **name)) {
            Some(name) => Err(Invalid(format!("the plan has the test {name:?}, but no folder of [tests] has it"))),
            None => Ok(()),
        }
    }
}

/// The name of the test that a command after `--` becomes.
pub(super) fn name_of_test(program: &str) -> &str {
    program.rsplit('/').next().filter(|name| check_name(name).is_ok()).unwrap_or("command")
}
