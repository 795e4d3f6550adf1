//! What the prober does to the hosts of a simulated run.

use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use shakedown_engine::failure::capture::HttpResponse;
use shakedown_machine::Socket;
use shakedown_simulator::run::nemesis::Action;
use tokio::time::sleep;

use super::Simulation;
use crate::cluster::testbed::Testbed;
use crate::probes::wire::Caller;

/// A clock can't stand still, but at this rate an hour is less than four milliseconds.
const HELD_RATE: f64 = 1e-6;
const BUFFER_BYTES: usize = 64 << 10;
/// A larger answer counts as none.
const MAX_ANSWER_BYTES: usize = 16 << 20;

impl Simulation {
    pub(super) fn is_frozen(&self, host: usize) -> bool {
        self.wire.as_ref().is_some_and(|wire| wire.tape().frozen == Some(host))
    }

    /// See [`Tape::release`](crate::probes::wire::Tape::release).
    pub(crate) fn release_hold(&self) -> bool {
        let Some(wire) = &self.wire else { return true };
        let host = wire.tape().holding_host();
        host.is_none_or(|host| self.hosts.borrow().on(host, || wire.tape().release()))
    }

    /// See [`Tape::abandon`](crate::probes::wire::Tape::abandon).
    pub(crate) fn abandon_hold(&self) {
        let Some(wire) = &self.wire else { return };
        let host = wire.tape().frozen;
        if let Some(host) = host {
            self.hosts.borrow().on(host, || wire.tape().abandon());
            self.slots[host].signal.wake_by_ref();
        }
    }

    pub(crate) fn hold_clock(&self, host: usize, is_held: bool) {
        self.perform(Action::SpeedClock { node: host, factor: if is_held { HELD_RATE } else { 1.0 / HELD_RATE } });
        self.slots[host].signal.wake_by_ref();
    }

    pub(crate) fn reset_connections(&self, host: usize) {
        self.hosts.borrow_mut().reset_connections(&[host]);
    }

    /// Sends an HTTP request on a new connection, as the caller did. Returns `None` if that connection breaks.
    pub(crate) async fn ask(&self, caller: Caller, method: &str, mut request: &[u8]) -> Option<HttpResponse> {
        let connection = Connection::open(self, caller)?;
        connection.call(|socket, context| socket.poll_connected(context)).await?;
        while !request.is_empty() {
            // A server may answer and close before it has read a whole request.
            let Some(length) = connection.call(|socket, context| socket.poll_send(context, request, None)).await else {
                break;
            };
            request = &request[length..];
        }

        let mut buffer = vec![0; BUFFER_BYTES];
        let mut answer = Vec::new();
        loop {
            let (length, _) =
                connection.call(|socket, context| socket.poll_receive(context, &mut buffer, false)).await?;
            answer.extend_from_slice(&buffer[..length]);

            match HttpResponse::read(&answer, method, length == 0) {
                Some((response, _)) => return Some(response),
                None if length == 0 || answer.len() > MAX_ANSWER_BYTES => return None,
                None => {}
            }
        }
    }
}

/// A socket of the prober. It is used and dropped as code of its host.
struct Connection<'a> {
    simulation: &'a Simulation,
    host: usize,
    socket: Option<Box<dyn Socket>>,
}

impl<'a> Connection<'a> {
    fn open(simulation: &'a Simulation, Caller { host, program, to }: Caller) -> Option<Connection<'a>> {
        let hosts = simulation.hosts.borrow();
        let socket = hosts.on(host, || hosts.socket(host, program, true));
        let connected = hosts.on(host, || socket.connect(to));

        let connection = Connection { simulation, host, socket: Some(socket) };
        connected.ok().map(|()| connection)
    }

    /// These sockets call no waker, so the call is repeated in each millisecond.
    async fn call<T>(
        &self,
        mut call: impl FnMut(&dyn Socket, &mut Context<'_>) -> Poll<std::io::Result<T>>,
    ) -> Option<T> {
        let socket = self.socket.as_deref()?;
        loop {
            let polled =
                self.simulation.hosts.borrow().on(self.host, || call(socket, &mut Context::from_waker(Waker::noop())));
            match polled {
                Poll::Ready(result) => return result.ok(),
                Poll::Pending => sleep(Duration::from_millis(1)).await,
            }
        }
    }
}

impl Drop for Connection<'_> {
    fn drop(&mut self) {
        self.simulation.hosts.borrow().on(self.host, || self.socket = None);
    }
}
