//! Dependencies of the service under test, such as an object store or a cache. Each runs as a node with its own faults.

#[cfg(unix)]
pub mod installed;
mod listener;
pub mod migrations;
mod servers;

use std::sync::Arc;

use shakedown_system::{Client, Command, Failure, Glossary, Invariant, Local, Node, Properties, System, WholeMessage};

pub use listener::{Listener, Stream};
pub use servers::{STUCK, Servers};
pub use {crate::plan::ServerBuild, servers::ServerEvent};

/// A dependency of the service under test. Add it with `Test::with`.
///
/// A stand-in runs on its own node, which can be partitioned, slowed down, paused and killed, and can lose power. The
/// stand-in keeps acknowledged data, as the real service promises.
pub trait StandIn: Send + Sync + 'static {
    /// The name of its node, which is also its host name.
    fn name(&self) -> &str;

    /// Runs the stand-in's process until the future is dropped. Called again for each restart.
    fn node(&self, node: Node) -> Local<'static, Result<(), Failure>>;

    /// Builds the template of a real server, before the first run. Returns `None` for an imitation.
    #[doc(hidden)]
    fn prepare_server(&self) -> Option<Result<ServerBuild, String>> {
        None
    }
}

/// The event for something that a stand-in or the simulation does not support. Its field `what` describes that.
pub const UNSUPPORTED: &str = "unsupported";

/// Reports a request that a stand-in refuses although the real service would serve it. The test fails with this
/// description, unless it allows the refusal with `Test::allow`.
pub fn unsupported(what: &str) {
    tracing::warn!(event = UNSUPPORTED, what);
}

/// Creates an invariant for each run.
pub type NewInvariant = Arc<dyn Fn() -> Box<dyn Invariant> + Send + Sync>;

/// A system together with its versions and the stand-ins that it needs.
pub struct Surrounded<S> {
    pub system: S,
    /// The versions that nodes run. If the list is empty, nodes run the system itself.
    pub versions: Vec<S>,
    pub stand_ins: Vec<Arc<dyn StandIn>>,
    /// The invariants that the test adds.
    pub invariants: Vec<NewInvariant>,
}

impl<S> Surrounded<S> {
    /// The nodes of the system itself.
    fn own(&self, cluster: &[Arc<str>]) -> Arc<[Arc<str>]> {
        let is_own = |name: &&Arc<str>| self.stand_ins.iter().all(|stand_in| stand_in.name() != &***name);
        cluster.iter().filter(is_own).cloned().collect()
    }

    /// The context for a client, without the stand-ins.
    fn outside(&self, mut client: Client) -> Client {
        client.cluster = self.own(&client.cluster);
        client
    }
}

impl<S: System> System for Surrounded<S> {
    type Client = S::Client;

    fn node(&self, mut node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let stand_in = self.stand_ins.iter().find(|stand_in| *stand_in.name() == *node.name);
        let process: Local<'static, Result<(), Failure>> = match stand_in {
            Some(stand_in) => stand_in.node(node),
            None => {
                node.cluster = self.own(&node.cluster);
                let version = self.versions.get(node.version as usize - 1).unwrap_or(&self.system);
                Box::pin(version.node(node))
            }
        };
        process
    }

    fn client(&self, client: Client) -> S::Client {
        self.system.client(self.outside(client))
    }

    fn name(&self) -> String {
        self.system.name()
    }

    fn properties(&self) -> Properties {
        let stand_ins = self.stand_ins.iter().map(|stand_in| stand_in.name().to_owned()).collect();
        let properties = self.system.properties();
        Properties {
            stand_ins,
            versions: properties.versions.max(self.versions.len() as u32),
            // Clients reach stand-ins through connections.
            shares_runtime: properties.shares_runtime && self.stand_ins.is_empty(),
            ..properties
        }
    }

    fn excludes(&self) -> &'static [&'static str] {
        self.system.excludes()
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        self.system.message_kind(datagram)
    }

    fn whole_message(&self, datagram: &[u8], nodes: &[String]) -> Option<WholeMessage> {
        self.versions.iter().chain([&self.system]).find_map(|version| version.whole_message(datagram, nodes))
    }

    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        self.system.operate(self.outside(client), command)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        self.system.invariants().into_iter().chain(self.invariants.iter().map(|new| new())).collect()
    }

    fn glossary(&self) -> Glossary {
        self.system.glossary().events(&ServerEvent::DESCRIPTIONS)
    }
}
