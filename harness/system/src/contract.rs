//! The trait [`System`], which every system under test implements.

use std::error::Error;
use std::future::Future;
use std::sync::Arc;

use super::{Client, Command, Design, Glossary, Invariant, MessageSummary, Node, Properties};

/// The error with which a node's process ended.
pub type Failure = Box<dyn Error>;

/// A distributed system under test: the process of a node and the client that talks to it. All other methods have
/// defaults.
///
/// ```
/// use shakedown_system::{Address, Client, Failure, Node, System};
/// use shakedown_workloads::{Invoke, Kv, Outcome, kv::KvOperation};
///
/// /// Answers every read with nothing.
/// struct Amnesia;
///
/// impl System for Amnesia {
///     type Client = Asker;
///
///     fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
///         async move {
///             let socket = node.bind(7000)?;
///             loop {
///                 let (from, _) = socket.receive().await;
///                 socket.send(&from, b"nothing");
///             }
///         }
///     }
///
///     fn client(&self, client: Client) -> Asker {
///         Asker(client)
///     }
/// }
///
/// struct Asker(Client);
///
/// impl Invoke<Kv> for Asker {
///     async fn invoke(&mut self, operation: &KvOperation) -> Outcome<Option<i64>> {
///         let Ok(socket) = self.0.bind(0) else { return Outcome::Fail("no port is free".to_owned()) };
///         socket.send(&Address { host: self.0.home().clone(), port: 7000 }, format!("{operation:?}").as_bytes());
///         socket.receive().await;
///         Outcome::Ok(None)
///     }
/// }
/// ```
///
/// # Events worth emitting
///
/// Events that nodes and clients emit through `tracing` at level `INFO` with a field `event` form the run's trace.
/// Events without that field are recorded, as `log`, only if they are warnings or errors; the diagram of a failure also
/// shows less severe ones. No event is required. The following are the most useful; `docs/reference/campaigns.md` lists all:
///
/// | event | emitted by | effect |
/// | --- | --- | --- |
/// | `tracing::info!(event = "role", role = "leader", term = 3)` | a node whose role changes; `term` (or `epoch`) orders successive holders | lanes in the report; faults target the holder of a role listed in [`Properties::roles`] |
/// | `tracing::info!(event = "answered", node = "n2", role = "leader", term = 3)` | a client, for the response that completes its operation | the report names the node that answered each operation of a proof |
/// | any name in [`Properties::moments`] and [`Properties::frequent_moments`] | a node | faults can be triggered by it |
/// | any name in [`Properties::marks`] | a node | counted in every run, to show which code paths were exercised |
///
/// Events from a task started with `tokio::spawn` are attributed to its node, even while the process is being killed.
///
/// # Reproducibility
///
/// A run is a pure function of its plan. The clocks, the randomness and the threads of `std` and tokio are simulated,
/// on Linux with glibc; elsewhere, avoid `SystemTime::now`, `rand::rng`, threads and iteration over a `std` `HashMap`.
/// Real files, real sockets and a `static` outlive a run, and make the next one differ.
pub trait System: 'static {
    /// The client of the system.
    type Client: 'static;

    /// Runs the process of a node, and is called again for each restart. The future must serve until it is dropped: if
    /// it returns, the run reports a finding.
    ///
    /// An `async fn` does not compile here, because it would borrow `self` for as long as the process runs. Copy what
    /// the process needs, and return an `async move` block.
    // The compiler quotes this line, with its comment, in the error for an `async fn`.
    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static; // return `async move { … }`

    /// Creates a client.
    fn client(&self, client: Client) -> Self::Client;

    /// The name in reports. By default derived from the type: `MyStore` becomes `my-store`.
    fn name(&self) -> String {
        kebab_case(std::any::type_name::<Self>())
    }

    /// Optional facts about the system: its roles, the events that should trigger faults, the faults it tolerates, and
    /// more.
    fn properties(&self) -> Properties {
        Properties::default()
    }

    /// The faults under which the system claims nothing, by their names on the command line. They add to
    /// [`Properties::excludes`], and an unknown name fails the test.
    fn excludes(&self) -> &'static [&'static str] {
        &[]
    }

    /// Returns the kind of a datagram, if it is one of [`Properties::message_kinds`].
    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        let _ = datagram;
        None
    }

    /// Describes a datagram for the message diagram of a failure. Without a description, the diagram shows the main
    /// fields of JSON, or the first printable bytes.
    fn describe_message(&self, datagram: &[u8]) -> Option<MessageSummary> {
        let _ = datagram;
        None
    }

    /// Like [`System::describe_message`], for a system whose messages name the `nodes` by their positions.
    #[doc(hidden)]
    fn whole_message(&self, datagram: &[u8], nodes: &[String]) -> Option<crate::WholeMessage> {
        let _ = nodes;
        Some(crate::WholeMessage { summary: self.describe_message(datagram)?, content: String::new() })
    }

    /// Executes an administrative command. A failed attempt may have taken effect.
    ///
    /// After all nodes are healed, a failed `transfer`, `remove` or `reconfigure` is repeated, and so is a command that
    /// ends a fault, such as `add`. If it keeps failing, the run fails. Return `Ok` for one that is already in force, or
    /// that the system declines by design.
    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        drop(client);
        std::future::ready(Err(format!("unsupported command: {}", command.name).into()))
    }

    /// The invariants of the system's internal state. Each observes the whole run.
    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        Vec::new()
    }

    /// The words in which reports describe the system's events and invariants.
    fn glossary(&self) -> Glossary {
        Glossary::default()
    }

    /// What `shakedown compare` needs to know about a built-in system.
    #[doc(hidden)]
    fn compared_as(&self) -> Design {
        Design::default()
    }
}

/// The sets of nodes from which a system must recover once they are healed and connected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// All nodes.
    All,
    /// Any majority.
    Majority,
    /// Any set of at least this many nodes.
    AtLeast(usize),
    /// Any majority that lacks at most this many nodes, so that it includes a quorum of every key's replicas.
    AllBut(usize),
    /// Any set that includes these nodes, by index, such as a fixed primary.
    With(&'static [usize]),
    /// No set: the system may block. The time for which it blocks is reported, but not judged.
    Never,
}

impl Recovery {
    /// Returns true if a system of `nodes` nodes must recover when the nodes with these indices are healed.
    pub fn admits(self, nodes: usize, healed: &[usize]) -> bool {
        match self {
            Recovery::All | Recovery::Never => healed.len() == nodes,
            Recovery::Majority => healed.len() > nodes / 2,
            Recovery::AtLeast(least) => healed.len() >= least.min(nodes),
            Recovery::AllBut(missing) => healed.len() > nodes / 2 && healed.len() + missing >= nodes,
            Recovery::With(needed) => needed.iter().all(|node| healed.contains(node) || *node >= nodes),
        }
    }
}

/// Forwards methods without arguments to the wrapped system.
macro_rules! forward {
    ($($name:ident: $type:ty,)*) => { $(fn $name(&self) -> $type { S::$name(self) })* };
}

impl<S: System> System for Arc<S> {
    type Client = S::Client;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        S::node(self, node)
    }

    fn client(&self, client: Client) -> S::Client {
        S::client(self, client)
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        S::message_kind(self, datagram)
    }

    fn describe_message(&self, datagram: &[u8]) -> Option<MessageSummary> {
        S::describe_message(self, datagram)
    }

    fn whole_message(&self, datagram: &[u8], nodes: &[String]) -> Option<crate::WholeMessage> {
        S::whole_message(self, datagram, nodes)
    }

    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        S::operate(self, client, command)
    }

    forward! {
        name: String,
        properties: Properties,
        invariants: Vec<Box<dyn Invariant>>,
        glossary: Glossary,
        compared_as: Design,
        excludes: &'static [&'static str],
    }
}

/// Turns `my_crate::MyStore<u8>` into `my-store`.
fn kebab_case(type_name: &str) -> String {
    let plain = type_name.split('<').next().unwrap_or_default();
    let name = plain.rsplit("::").next().unwrap_or_default();
    let mut out = String::new();
    for c in name.chars() {
        if c.is_uppercase() && !out.is_empty() {
            out.push('-');
        }
        out.extend(c.to_lowercase().map(|c| if c == '_' { '-' } else { c }));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_name_is_derived_from_the_type() {
        assert_eq!(kebab_case("shop::MyStore<alloc::vec::Vec<u8>>"), "my-store");
        assert_eq!(kebab_case("Cache"), "cache");
    }

    #[test]
    fn recovery_depends_on_the_healed_nodes() {
        assert!(Recovery::Majority.admits(5, &[0, 1, 2]) && !Recovery::Majority.admits(4, &[0, 1]));
        assert!(Recovery::With(&[0]).admits(3, &[0, 2]) && !Recovery::With(&[0]).admits(3, &[1, 2]));
        assert!(Recovery::AtLeast(1).admits(2, &[1]) && !Recovery::All.admits(2, &[1]));
        assert!(Recovery::AllBut(1).admits(3, &[1, 2]) && !Recovery::AllBut(1).admits(5, &[0, 1, 2]));
        assert!(!Recovery::AllBut(1).admits(2, &[1]));
    }
}
