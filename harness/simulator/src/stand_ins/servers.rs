//! The engine's view of real servers: their builds, which plans record, their events, and the faults that they refuse.

use std::collections::BTreeMap;
use std::sync::Arc;

use shakedown_record::traffic::{COMMITTED, LOCK_WAIT};

use super::StandIn;
use crate::faults::{Kind, Need, THERE};
use crate::plan::{Fault, Onset, Plan, PlanError, ServerBuild, invalid_at};

/// The event of [`ServerEvent::Stuck`].
pub const STUCK: &str = "server-stuck";

/// An event of a real server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerEvent {
    /// A transaction or a command has taken effect, and its answer is about to leave.
    Committed,
    /// A statement waits for a lock.
    Waits {
        /// The process id of its backend.
        connection: u32,
        /// The kind of lock, with its article.
        lock: &'static str,
        /// The connections that hold the lock, or are ahead in its queue.
        behind: String,
    },
    /// The watchdog has stopped the server.
    Stuck,
}

impl ServerEvent {
    pub(super) const DESCRIPTIONS: [(&str, &str); 3] = [
        (COMMITTED, "completed a transaction or command"),
        (LOCK_WAIT, "made c{connection} wait for {lock} behind {behind}"),
        (STUCK, "was stopped by the watchdog"),
    ];

    /// Adds the event to the trace of the current node.
    pub fn emit(self) {
        match self {
            ServerEvent::Committed => tracing::info!(event = COMMITTED),
            ServerEvent::Waits { connection, lock, behind } => {
                tracing::info!(event = LOCK_WAIT, connection, lock, behind)
            }
            ServerEvent::Stuck => tracing::info!(event = STUCK),
        }
    }
}

/// The real servers of a test, by the names of their nodes.
#[derive(Clone, Default)]
pub struct Servers(BTreeMap<String, ServerBuild>);

impl Servers {
    /// Builds the template of each real server.
    pub fn prepare(stand_ins: &[Arc<dyn StandIn>]) -> Result<Servers, PlanError> {
        let builds = stand_ins.iter().filter_map(|stand_in| {
            let (name, build) = (stand_in.name(), stand_in.prepare_server()?);
            Some(build.map(|build| (name.to_owned(), build)).map_err(|problem| invalid_at(name, problem)))
        });
        builds.collect::<Result<_, _>>().map(Servers)
    }

    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    pub fn builds(&self) -> BTreeMap<String, ServerBuild> {
        self.0.clone()
    }

    /// A sentence for each server that differs from the one with which the plan was drawn.
    pub fn differences(&self, plan: &Plan) -> Vec<String> {
        plan.nodes.iter().filter_map(|name| difference(name, plan.system.servers.get(name), self.0.get(name))).collect()
    }

    /// Refuses the kinds of faults that a test names, if they would silently spare a server.
    pub fn check_kinds(&self, kinds: &[&str], allowed: &[String]) -> Result<(), PlanError> {
        let refused = kinds.iter().find(|kind| is_refused(kind) && !allowed.iter().any(|allowed| allowed == *kind));
        let Some((kind, name)) = refused.zip(self.names().next()) else { return Ok(()) };
        let way_on = format!("Use `kill`, or add .allow({kind:?}) to inject it into the other nodes only");
        Err(invalid_at("faults", format!("{}. {way_on}", refusal(kind, name))))
    }

    /// Refuses a plan with a fault that its server can't have.
    pub fn check_faults(&self, plan: &Plan) -> Result<(), PlanError> {
        for (at, fault) in plan.faults.iter().enumerate() {
            if fault.kind().needs(Need::SimulatedDisk)
                && let Some(server) = self.names().find(|server| may_hit(fault, server))
            {
                return Err(invalid_at(format!("faults[{at}].fault"), refusal(fault.kind().name(), server)));
            }
        }
        Ok(())
    }
}

fn difference(name: &str, recorded: Option<&ServerBuild>, present: Option<&ServerBuild>) -> Option<String> {
    if recorded == present {
        return None;
    }

    let then = version(recorded);
    let now = version(present);
    if then == now {
        Some(format!("{name} had other settings or migrations when the plan was recorded"))
    } else {
        Some(format!("the plan was recorded with {then} as {name}, and now runs with {now}"))
    }
}

fn version(build: Option<&ServerBuild>) -> String {
    build.map_or("a stand-in".to_owned(), |build| format!("{:?}", build.version))
}

fn may_hit(fault: &Fault, server: &str) -> bool {
    let follows_server = match &fault.begins {
        Onset::On { node: Some(node), .. } => node == server,
        Onset::On { on, .. } => [COMMITTED, LOCK_WAIT].contains(&on.as_str()),
        Onset::At { .. } => false,
    };
    fault.names().any(|target| target == server || target == THERE && follows_server)
}

fn is_refused(kind: &str) -> bool {
    Kind::named(kind).is_some_and(|kind| kind.needs(Need::SimulatedDisk))
}

fn refusal(kind: &str, server: &str) -> String {
    format!("the real server {server} does not support `{kind}`, because its files are not on a simulated disk")
}
