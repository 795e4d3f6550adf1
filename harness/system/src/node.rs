//! The context of a node's process.

use std::future::Future;
use std::io;
use std::sync::Arc;

use super::tuning::Terms;
use super::{Clock, Disk, Local, SeededRng, Socket};

/// The context of one process of a node. Each start gets a new one; clock and disk belong to the machine and survive
/// the process.
///
/// It can be cloned and sent to other threads, as the state of a web service requires.
#[derive(Clone)]
pub struct Node {
    /// The node's name, such as `n1`.
    pub name: Arc<str>,
    /// The number of this start of the process, from 1.
    pub start: u32,
    /// The version of the system that this process runs, from 1. Faults upgrade nodes and roll them back, if the system
    /// has several [`versions`](super::Properties::versions).
    pub version: u32,
    /// True if an operator has replaced the machine's disk and says so at the start, like etcd's
    /// `--initial-cluster-state existing`. With an empty disk, the node has lost its votes and log, and joins an
    /// existing cluster.
    pub has_new_disk: bool,
    /// The names of all nodes including this one, in order.
    pub cluster: Arc<[Arc<str>]>,
    /// The machine's clock.
    pub clock: Clock,
    /// The machine's disk.
    pub disk: Disk,
    /// The stream of [`Node::rng`].
    pub chance: SeededRng,
    is_liar: bool,
    terms: Arc<Terms>,
    backend: Arc<dyn Backend>,
}

impl Node {
    /// Creates a node's context. Only the simulation calls this.
    pub fn new(
        (name, start): (Arc<str>, u32),
        cluster: Arc<[Arc<str>]>,
        clock: Clock,
        disk: Disk,
        chance: SeededRng,
        backend: Arc<dyn Backend>,
    ) -> Node {
        Node {
            name,
            start,
            version: 1,
            has_new_disk: false,
            cluster,
            clock,
            disk,
            chance,
            is_liar: false,
            terms: Arc::default(),
            backend,
        }
    }

    /// True if this process counts as faulty and is asked to break the protocol on purpose, for example to forge
    /// messages. Only the second process under the fault `twin` is, in half of the plans of systems that tolerate it.
    pub fn is_liar(&self) -> bool {
        self.is_liar
    }

    /// The node's index in the cluster.
    pub fn number(&self) -> usize {
        self.cluster.iter().position(|name| *name == self.name).unwrap_or(0)
    }

    /// The other nodes of the cluster.
    pub fn peers(&self) -> impl Iterator<Item = &Arc<str>> {
        self.cluster.iter().filter(|name| **name != self.name)
    }

    /// Random numbers from the seed of the run. All calls return handles of one stream.
    pub fn rng(&self) -> SeededRng {
        self.chance.clone()
    }

    /// Binds a port for datagrams.
    ///
    /// # Errors
    /// If the port is taken.
    pub fn bind(&self, port: u16) -> io::Result<Socket> {
        self.backend.bind(port)
    }

    /// Spawns a task that runs until it ends or the process dies. A panic in the task counts as a panic of the node.
    #[track_caller]
    pub fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.backend.spawn(Box::pin(task));
    }
}

#[doc(hidden)]
impl Node {
    /// Sets [`Node::is_liar`]. Only the simulation calls this.
    #[must_use]
    pub fn with_lies(self, is_liar: bool) -> Node {
        Node { is_liar, ..self }
    }

    #[must_use]
    pub fn with_terms(self, terms: Arc<Terms>) -> Node {
        Node { terms, ..self }
    }

    pub fn terms(&self) -> &Arc<Terms> {
        &self.terms
    }
}

/// The backend of a [`Node`] or a [`Client`](super::Client).
pub trait Backend: Send + Sync {
    /// Binds a port; 0 picks a free one.
    ///
    /// # Errors
    /// If the port is taken.
    fn bind(&self, port: u16) -> io::Result<Socket>;
    /// Spawns a task that runs until the process dies.
    #[track_caller]
    fn spawn(&self, task: Local<'static, ()>);
}
