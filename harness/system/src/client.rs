//! The context of a client.

use std::io;
use std::sync::Arc;

use super::{Backend, Clock, SeededRng, Socket};

/// The context of a client: its clock, random numbers and network.
#[derive(Clone)]
pub struct Client {
    /// The client's number, from 0.
    pub number: u32,
    /// The client's session, from 0. A client that replaces another has the next session and none of its predecessor's
    /// state.
    pub session: u32,
    /// The names of all nodes, in order.
    pub cluster: Arc<[Arc<str>]>,
    /// The client's clock.
    pub clock: Clock,
    /// The stream of [`Client::rng`].
    pub chance: SeededRng,
    backend: Arc<dyn Backend>,
}

impl Client {
    /// Creates a client's context. Only the simulation calls this.
    pub fn new(
        number: u32,
        session: u32,
        cluster: Arc<[Arc<str>]>,
        clock: Clock,
        chance: SeededRng,
        backend: Arc<dyn Backend>,
    ) -> Client {
        Client { number, session, cluster, clock, chance, backend }
    }

    /// The node assigned to this client when clients are spread over the nodes round-robin.
    pub fn home(&self) -> &Arc<str> {
        &self.cluster[self.number as usize % self.cluster.len()]
    }

    /// Random numbers from the seed of the run. All calls return handles of one stream.
    pub fn rng(&self) -> SeededRng {
        self.chance.clone()
    }

    /// Binds a port for datagrams; 0 picks a free one.
    ///
    /// # Errors
    /// If the port is taken.
    pub fn bind(&self, port: u16) -> io::Result<Socket> {
        self.backend.bind(port)
    }
}
