//! The kinds of nodes in a system file: `[roles.NAME]` and the services of a Compose file, or `[node]` alone.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde::Deserialize;
use shakedown_simulator::stand_ins::migrations::{self, Script};

use super::{Definition, List, MAX_NODES, Table, Words, position};
use crate::definition::Origin;
use crate::definition::compose::{Service, role_name};
use crate::definition::included::INCLUDED;
use crate::error::DefinitionError::{self, Invalid};

/// The statuses that no signal causes. Compose does not look at that of a service which it stops.
const OWN_STATUSES: Range<u8> = 1..128;

/// The keys of `[node]`, `[follower]` or a role.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Node {
    /// Commands that fill the empty data directory, or build programs in `{here}`. They run after `version` and the
    /// [`draw` requests](#rules).
    pub setup: Option<Vec<Words>>,
    /// Names and contents of files to write after the setup.
    pub files: Option<Table>,
    /// The server's command.
    pub start: Option<Words>,
    /// Replaces `start` once on the first node, to found a cluster.
    pub first_start: Option<Words>,
    /// Further foreground commands.
    pub sidecars: Option<Vec<Words>>,
    /// A check such as `{ log = "TEXT" }` (`{port}` accepts connections).
    pub ready: Option<Probe>,
    /// A check with a `command` that succeeds only on the leader, so that faults can aim at it.
    pub leader: Option<Probe>,
    /// The environment of the commands.
    pub env: Option<Table>,
    /// A command that prints the version.
    pub version: Option<Words>,
    /// `"on-failure"` or `"always"` restarts a server that [exits](#exits) (`"never"`).
    pub restart: Option<Restart>,
    /// Further statuses of a clean [exit](#exits).
    pub exits_after_sigterm: Option<Vec<u8>>,
    /// Allows [crashes of child processes](#exits).
    pub children_may_crash: Option<bool>,
    /// False for a cache, which [probes](../processes/probes.md) then never kill.
    durable: Option<bool>,
    /// Commands that run before each restart, for example to remove a stale lock. They are skipped after `rot` and
    /// `truncate`.
    pub repair: Option<Vec<Words>>,
    /// Commands that run once on the first node when all are ready.
    pub prepare: Option<Vec<Words>>,
    /// The command that runs `migration.sql`, for a role's `migrations`.
    pub migrate: Option<Words>,
    /// In simulated time, further directories on the node's disk, such as `["/var/lib/store"]`.
    pub volumes: Option<Words>,

    // Only roles have these.
    /// The number of nodes (1), named `db`, or `app1`, `app2` and so on.
    count: Option<usize>,
    /// The roles that must be ready first (the order of the file).
    after: Option<Vec<String>>,
    /// One of the servers below.
    include: Option<String>,
    /// A directory of SQL files, applied before `prepare`. Servers other than `postgres` and `mariadb` need `migrate`.
    migrations: Option<String>,
    /// Overrides some of the file's variables.
    pub variables: Option<Table>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Probe {
    /// A text that the server logs.
    pub log: Option<String>,
    /// Or a command that succeeds within 10 s.
    pub command: Option<Words>,
    /// An optional text that this command prints.
    pub output: Option<String>,
}

/// The exits after which a server starts again, as under systemd.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Restart {
    #[default]
    #[serde(alias = "no")]
    Never,
    OnFailure,
    Always,
}

impl Node {
    /// Takes the missing keys from `usual`.
    fn or(self, usual: Node) -> Node {
        Node {
            setup: self.setup.or(usual.setup),
            files: self.files.or(usual.files),
            start: self.start.or(usual.start),
            first_start: self.first_start.or(usual.first_start),
            sidecars: self.sidecars.or(usual.sidecars),
            ready: self.ready.or(usual.ready),
            leader: self.leader.or(usual.leader),
            env: self.env.or(usual.env),
            version: self.version.or(usual.version),
            restart: self.restart.or(usual.restart),
            exits_after_sigterm: self.exits_after_sigterm.or(usual.exits_after_sigterm),
            children_may_crash: self.children_may_crash.or(usual.children_may_crash),
            durable: self.durable.or(usual.durable),
            repair: self.repair.or(usual.repair),
            prepare: self.prepare.or(usual.prepare),
            migrate: self.migrate.or(usual.migrate),
            volumes: self.volumes.or(usual.volumes),
            ..self
        }
    }

    fn has_keys_of_role(&self) -> bool {
        self.count.is_some()
            || self.after.is_some()
            || self.include.is_some()
            || self.migrations.is_some()
            || self.variables.is_some()
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Role {
    pub name: String,
    /// The positions of its nodes. `None` for all.
    positions: Option<Range<usize>>,
    /// The roles of a stage start when those of all earlier ones are ready.
    pub stage: usize,
    node: Node,
    follower: Option<Node>,
    pub migrations: Vec<Script>,
    pub refuses_root: bool,
    pub is_included: bool,
    pub install: Option<String>,
    pub service: Option<Arc<Service>>,
    pub(super) variables: Table,
    pub(super) lists: BTreeMap<String, List>,
}

impl Role {
    /// The positions of its nodes in a run with this many.
    pub(crate) fn among(&self, nodes: usize) -> Range<usize> {
        self.positions.clone().unwrap_or(0..nodes)
    }

    /// True if its first node must be ready before the others start.
    pub(crate) fn has_followers(&self) -> bool {
        self.follower.is_some()
    }

    pub(crate) fn is_durable(&self) -> bool {
        self.node.durable.unwrap_or(true)
    }

    pub(super) fn has_volumes(&self) -> bool {
        self.follower.iter().chain([&self.node]).any(|node| node.volumes.is_some())
    }

    /// The keys of one of its nodes, from 0.
    pub(crate) fn keys(&self, nth: usize) -> Node {
        match nth {
            0 => self.node.clone(),
            _ => self.follower.clone().unwrap_or_default().or(Node { first_start: None, ..self.node.clone() }),
        }
    }

    /// The keys of the system file take precedence over those of the service.
    fn for_service(service: &Arc<Service>, table: Node) -> Role {
        let node = Node {
            after: Some(table.after.clone().unwrap_or_else(|| service.after.clone())),
            restart: table.restart.or(Some(service.restart)),
            exits_after_sigterm: Some(table.exits_after_sigterm.clone().unwrap_or_else(|| OWN_STATUSES.collect())),
            ..table
        };
        Role { node, service: Some(Arc::clone(service)), ..Role::default() }
    }

    fn included(server: &str, mut table: Node, count: usize) -> Result<Role, DefinitionError> {
        position("included server", server, &INCLUDED.map(|(name, _)| name))?;
        let mut file = Definition::read(Origin::named(server))?;
        if count > 1 && !(file.least_nodes..=file.most_nodes).contains(&count) {
            return Err(Invalid(format!("{server} can't run on {count} nodes")));
        }

        let mut role = file.roles.remove(0);
        role.lists = file.lists;
        role.variables = file.variables;
        role.variables.extend(file.as_role.variables.take().unwrap_or_default());

        let alone = if count == 1 { file.as_role } else { Node::default() };
        let usual = alone.or(Node { leader: None, ..role.node });
        if let Some(follower) = &mut role.follower {
            follower.start = table.start.clone().or(follower.start.take());
            follower.ready = table.ready.clone().or(follower.ready.take());
            follower.files.iter_mut().for_each(|files| files.extend(table.files.clone().unwrap_or_default()));
        }

        // The server needs its own files, variables and preparation in any case.
        table.files = joined(usual.files.clone(), table.files);
        table.env = joined(usual.env.clone(), table.env);
        table.prepare = joined(usual.prepare.clone(), table.prepare);
        Ok(Role { node: table.or(usual), ..role })
    }
}

fn joined<C: IntoIterator + FromIterator<C::Item>>(first: Option<C>, second: Option<C>) -> Option<C> {
    Some(first.into_iter().chain(second).flatten().collect())
}

impl Definition {
    pub(crate) fn has_roles(&self) -> bool {
        !self.role_tables.is_empty() || self.has_services()
    }

    /// The role of the node at a position.
    pub(crate) fn role_at(&self, node: usize) -> &Role {
        self.roles.iter().find(|role| role.among(usize::MAX).contains(&node)).expect("the roles cover all nodes")
    }

    pub(crate) fn role_named(&self, name: &str) -> Result<&Role, DefinitionError> {
        if !self.has_roles() {
            return Err(Invalid(format!("there is no role {name:?}: the file has no [roles]")));
        }
        let names: Vec<&str> = self.roles.iter().map(|role| role.name.as_str()).collect();
        position("role", &self.as_role_name(name), &names).map(|at| &self.roles[at])
    }

    /// The role of a service may also be called by the name of that service.
    fn as_role_name(&self, name: &str) -> String {
        if self.services.all.iter().any(|service| service.name == name) { role_name(name) } else { name.to_owned() }
    }

    /// The role that clients talk to.
    pub(crate) fn serving_role(&self) -> &Role {
        self.roles.iter().find(|role| Some(&role.name) == self.client.role.as_ref()).unwrap_or(&self.roles[0])
    }

    /// `n1` and `n2`, or with roles `db`, `app1` and `app2`.
    pub(crate) fn node_names(&self, nodes: usize) -> Vec<String> {
        let name = |at: usize| match self.role_at(at) {
            Role { positions: None, .. } => format!("n{}", at + 1),
            Role { name, positions: Some(all), .. } if all.len() == 1 => name.clone(),
            Role { name, positions: Some(all), .. } => format!("{name}{}", at - all.start + 1),
        };
        (0..nodes).map(name).collect()
    }

    pub(super) fn resolve_roles(&mut self, is_included: bool) -> Result<(), DefinitionError> {
        if self.has_roles() {
            self.resolve_named_roles()?;
        } else if let Some(mut node) = self.node.take().filter(|node| node.start.is_some()) {
            if self.follower.iter().chain([&node]).any(Node::has_keys_of_role) {
                return Err(Invalid(
                    "`count`, `after`, `include`, `migrations` and `variables` need [roles.NAME]".to_owned(),
                ));
            }
            node.prepare = joined(node.prepare, Some(self.prepare.clone()));
            self.roles = vec![Role { node, follower: self.follower.take(), is_included, ..self.plain_role() }];
        }
        Ok(())
    }

    pub(super) fn resolve_serving_role(&mut self) -> Result<(), DefinitionError> {
        let role = match &self.client.role {
            Some(name) => self.role_named(name)?,
            None if self.has_services() => self.front_service(),
            None if self.has_only_tests() && self.has_roles() => self.roles.last().expect("it has roles"),
            None if self.roles.len() > 1 => {
                return Err(Invalid("[client] lacks the `role` that it talks to".to_owned()));
            }
            None => return Ok(()),
        };
        self.client.role = Some(role.name.clone());
        Ok(())
    }

    /// Clients most probably talk to the project's own code, at a published port.
    fn front_service(&self) -> &Role {
        /// The earlier fields weigh more.
        #[derive(PartialEq, Eq, PartialOrd, Ord)]
        struct Rank {
            is_published: bool,
            is_built: bool,
            has_ports: bool,
            stage: usize,
        }

        let rank = |role: &&Role| {
            role.service.as_ref().map(|service| Rank {
                is_published: service.published_by(0).next().is_some(),
                is_built: service.is_built,
                has_ports: !service.ports.is_empty(),
                stage: role.stage,
            })
        };
        self.servers().into_iter().max_by_key(rank).unwrap_or(&self.roles[0])
    }

    fn plain_role(&self) -> Role {
        Role { refuses_root: self.refuses_root, install: self.install.clone(), ..Role::default() }
    }

    fn resolve_named_roles(&mut self) -> Result<(), DefinitionError> {
        let states_nodes = self.nodes.is_some() || self.modes().any(|(_, mode)| mode.nodes.is_some());
        if self.node.is_some() || self.follower.is_some() || states_nodes || !self.prepare.is_empty() {
            return Err(Invalid(
                "with [roles], leave out [node], [follower] and `nodes`, and put `prepare` into a role".to_owned(),
            ));
        }

        let mut nodes = 0;
        for (name, table) in self.tables_of_roles() {
            let role = self.role(&name, table, nodes).map_err(|problem| problem.within(format!("the role {name}")))?;
            nodes = role.among(0).end;
            self.roles.push(role);
        }
        self.least_nodes = nodes;
        self.most_nodes = nodes;
        // The wait for a leader counts all nodes as voters.
        if self.roles.len() > 1 {
            self.failover_ms.get_or_insert(0);
        }
        self.order_starts()
    }

    /// In the order of the file. The services that it does not name follow.
    fn tables_of_roles(&self) -> Vec<(String, Node)> {
        let mut written = Vec::from_iter(self.role_tables.clone());
        written.sort_by_key(|(name, _)| name.span().start);
        let mut tables =
            Vec::from_iter(written.into_iter().map(|(name, table)| (self.as_role_name(name.get_ref()), table)));

        for service in &self.services.all {
            if tables.iter().all(|(name, _)| *name != service.role) {
                tables.push((service.role.clone(), Node::default()));
            }
        }
        tables
    }

    fn role(&self, name: &str, table: Node, first: usize) -> Result<Role, DefinitionError> {
        let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        if !is_plain || !name.starts_with(|c: char| c.is_ascii_alphabetic()) || name == "leader" {
            return Err(Invalid("expected a name of letters, digits and hyphens, other than `leader`".to_owned()));
        }
        let service = self.services.all.iter().find(|service| service.role == name);
        let count = table.count.or(service.map(|service| service.replicas)).unwrap_or(1);
        if !(1..=MAX_NODES - first).contains(&count) {
            let expected = format!("at least 1, and at most {MAX_NODES} nodes in all");
            return Err(DefinitionError::out_of_range("count", count, expected));
        }

        let mut role = match (&table.include, service) {
            (Some(_), Some(_)) => return Err(Invalid("a service has its image, so leave out `include`".to_owned())),
            (Some(server), None) => Role::included(server, table.clone(), count)?,
            (None, Some(service)) => Role::for_service(service, table.clone()),
            (None, None) if table.start.is_some() => Role { node: table.clone(), ..self.plain_role() },
            (None, None) => {
                return Err(Invalid(r#"it lacks `start`, or a server such as include = "postgres""#.to_owned()));
            }
        };
        role.variables.retain(|name, _| !self.variables.contains_key(name));
        role.variables.extend(table.variables.unwrap_or_default());

        if let Some(directory) = table.migrations {
            if role.node.migrate.is_none() {
                return Err(Invalid("`migrations` need postgres, mariadb, or a command `migrate`".to_owned()));
            }
            role.migrations =
                migrations::read(&self.here.join(directory)).map_err(|error| Invalid(error.to_string()))?;
        }
        Ok(Role { name: name.to_owned(), positions: Some(first..first + count), ..role })
    }

    /// Without any `after`, the roles start in the order of the file.
    fn order_starts(&mut self) -> Result<(), DefinitionError> {
        let has_order = self.roles.iter().any(|role| role.node.after.is_some());
        for at in 0..self.roles.len() {
            self.roles[at].stage = if has_order { self.stage_of(&self.roles[at], 0)? } else { at };
        }
        Ok(())
    }

    fn stage_of(&self, role: &Role, depth: usize) -> Result<usize, DefinitionError> {
        if depth > self.roles.len() {
            return Err(Invalid(format!("`after` makes the role {} wait for itself", role.name)));
        }

        let mut earlier = role.node.after.iter().flatten();
        earlier.try_fold(0, |stage, name| Ok(stage.max(1 + self.stage_of(self.role_named(name)?, depth + 1)?)))
    }
}
