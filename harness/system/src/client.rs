//! The context of a client.

use std::io;
use std::sync::Arc;

use super::tuning::Terms;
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
    route: Option<Arc<[usize]>>,
    terms: Arc<Terms>,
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
        Client { number, session, cluster, clock, chance, route: None, terms: Arc::default(), backend }
    }

    /// The node assigned to this client: one in its own region, or else the nearest. Without regions, clients are spread
    /// over the nodes round-robin, except in the seeds that send all of them to one node.
    pub fn home(&self) -> &Arc<str> {
        let nearest = self.route().and_then(<[usize]>::first).copied();
        &self.cluster[nearest.unwrap_or(self.number as usize % self.cluster.len())]
    }

    /// The indices of all nodes in [`Client::cluster`], nearest first. `None` if the clients are spread round-robin.
    pub fn route(&self) -> Option<&[usize]> {
        self.route.as_deref()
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

#[doc(hidden)]
impl Client {
    /// Sets [`Client::route`]. Only the simulation calls this.
    #[must_use]
    pub fn with_route(self, route: Option<Arc<[usize]>>) -> Client {
        Client { route, ..self }
    }

    #[must_use]
    pub fn with_terms(self, terms: Arc<Terms>) -> Client {
        Client { terms, ..self }
    }

    pub fn terms(&self) -> &Arc<Terms> {
        &self.terms
    }
}
