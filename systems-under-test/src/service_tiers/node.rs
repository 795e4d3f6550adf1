//! The driver of a node. It takes all waiting input, lets the [`Server`] decide, makes charges durable, and sends.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::Span;

use crate::parts::alarm::Alarm;
use crate::parts::journal::{Journal, Opened};
use crate::parts::packet;
use crate::system::{Address, Clock, Failure, Node, Socket};

use super::caller::{Attempt, End};
use super::charges::Charges;
use super::message::{Packet, Request};
use super::policy::Policy;
use super::queue::Origin;
use super::server::{Event, Output, Role, Server, Start};
use super::serving::Serving;
use super::{Bug, PORT, features};

/// A durable charge: its idempotency key and the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Charge(u64, u32);

/// Runs a node until its process ends.
pub async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let count = node.cluster.len();
    let role = Role::of(node.number(), count);
    tracing::info!(event = "role", role = role.name(), process = u64::from(node.start));
    let (mut journal, mut charges) = (None, Charges::default());
    if role == Role::Database {
        let Opened { journal: mut opened, segments, .. } = Journal::<Charge>::open(node.disk.clone(), None).await?;
        for Charge(key, object) in segments.iter().flat_map(|(_, charges)| charges) {
            charges.book(*key, *object);
        }
        if segments.is_empty() {
            opened.roll(&[]).await?;
        }
        journal = Some(opened);
    }
    let services = 1..count - 1;
    let (above, below) = match role {
        Role::Gateway => (0..0, services),
        Role::Service => (0..1, count - 1..count),
        Role::Database => (services, 0..0),
    };
    let start = Start {
        role,
        tiers: (if role == Role::Service { count - 2 } else { 1 }, below.len()),
        is_restart: node.start > 1,
        has_new_disk: node.has_new_disk,
        version: node.version,
        first_attempt: (node.number() as u64) << 56 | u64::from(node.start) << 40,
        charges,
    };
    let server = Server::new((policy, bug), start, node.clock.monotonic(), node.chance.clone());
    if node.version > 1 {
        features::load(&features::generate(bug));
    }
    let address = |host: &Arc<str>| Address { host: Arc::clone(host), port: PORT };
    let below: Vec<Address> = node.cluster[below].iter().map(address).collect();
    if node.start > 1 {
        for caller in &node.cluster[above] {
            packet::send(&socket, &address(caller), &Packet::Restarted);
        }
    }
    Driver { node, socket, journal, server, below, serving: Serving::default() }.run().await
}

struct Driver {
    node: Node,
    socket: Socket,
    /// Only the database has one. It grows by a few bytes per charge, and a run is short, so it never starts a new
    /// segment.
    journal: Option<Journal<Charge>>,
    server: Server,
    /// The nodes of the tier below.
    below: Vec<Address>,
    serving: Serving,
}

impl Driver {
    async fn run(mut self) -> Result<(), Failure> {
        let mut out = Vec::new();
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            let now = self.node.clock.monotonic();
            while let Some((from, bytes)) = self.socket.try_receive() {
                if let Some(packet) = packet::decode(&bytes) {
                    self.receive(from, packet, now, &mut out);
                }
            }
            if now >= self.server.due() {
                self.server.tick(now, &mut out);
            }
            self.act(&mut out).await?;
            let left = self.server.due().saturating_sub(self.node.clock.monotonic());
            alarm.wait(self.socket.readable(), left).await;
        }
    }

    fn receive(&mut self, from: Address, packet: Packet, now: Duration, out: &mut Vec<Output>) {
        let below = self.below.iter().position(|address| address.host == from.host);
        match (packet, below) {
            (Packet::Ask(attempt, mut request) | Packet::AskPlain(attempt, mut request), _) => {
                request.deadline = on_own_clock(&self.node.clock, request.deadline);
                let is_plain = matches!(packet, Packet::AskPlain(..));
                if self.server.ask(Origin { from, attempt }, request, is_plain, now, out) {
                    self.serving.begin(attempt, &request);
                }
            }
            (Packet::Answer(attempt, reply), _) => self.server.answer(attempt, reply, now, out),
            (Packet::Restarted, Some(callee)) => self.server.reset(callee, now, out),
            (Packet::Ready, Some(callee)) => self.server.ready(callee, 1, out),
            (Packet::Runs(version), Some(callee)) => self.server.ready(callee, version, out),
            (Packet::Balance(question, object), _) => {
                let booked = Packet::Booked(question, self.server.balance(object));
                packet::send(&self.socket, &from, &booked);
            }
            (Packet::Cache(is_full), _) => {
                self.server.set_cache(is_full);
                packet::send(&self.socket, &from, &Packet::Ready);
            }
            (Packet::Pool(members), _) => {
                self.choose_pool(members, out);
                packet::send(&self.socket, &from, &Packet::Ready);
            }
            (Packet::Flag(is_on), _) => {
                self.server.turn_flag(is_on, out);
                packet::send(&self.socket, &from, &Packet::Ready);
            }
            (Packet::Check, _) => {
                let version = self.node.version;
                let answer = if version == 1 { Packet::Ready } else { Packet::Runs(version) };
                packet::send(&self.socket, &from, &answer);
            }
            _ => {}
        }
    }

    /// Handles a change of the nodes that serve. They are the bits of a number.
    fn choose_pool(&mut self, members: u64, out: &mut Vec<Output>) {
        let is_member = |number: usize| members >> number & 1 == 1;
        let services = 1..self.node.cluster.len() - 1;
        // Without any service node among them, all of them serve.
        let serves = |number: usize| is_member(number) || !services.clone().any(is_member);
        // Each colour of a blue-green deployment has machines for the whole load.
        let own = self.node.number();
        let sharers =
            services.clone().filter(|number| own == 0 && serves(*number) || own > 0 && serves(*number) == serves(own));
        self.server.share(sharers.count());
        if own == 0 {
            self.server.choose_pool(|callee| serves(callee + 1), out);
        }
    }

    /// Reports what happened, makes charges durable, and sends.
    async fn act(&mut self, out: &mut Vec<Output>) -> Result<(), Failure> {
        // A slow disk must not delay the time of an event.
        let is_event = |output: &mut Output| matches!(output, Output::Event(_));
        for output in out.extract_if(.., is_event) {
            if let Output::Event(event) = output {
                report(event, &self.below);
            }
        }
        let charge = |output: &Output| match output {
            Output::Book(key, object) => Some(Charge(*key, *object)),
            _ => None,
        };
        let charges: Vec<Charge> = out.iter().filter_map(charge).collect();
        if let Some(journal) = self.journal.as_mut().filter(|_| !charges.is_empty()) {
            journal.write(&charges)?;
            journal.sync().await?;
        }
        for output in out.drain(..) {
            match output {
                Output::Below(callee, mut packet) => {
                    let mut span = Span::none();
                    if let Packet::Ask(_, request) | Packet::AskPlain(_, request) = &mut packet {
                        request.deadline = on_wall_clock(&self.node.clock, request.deadline);
                        span = self.serving.of_request(request.id);
                    }
                    span.in_scope(|| packet::send(&self.socket, &self.below[callee], &packet));
                }
                Output::Answer(origin, reply) => {
                    let answer = packet::encode(&Packet::Answer(origin.attempt, reply));
                    self.serving.end(origin.attempt).in_scope(|| self.socket.send(&origin.from, &answer));
                }
                Output::Book(key, object) => tracing::info!(event = "charged", key, object),
                Output::Event(_) => {}
            }
        }
        Ok(())
    }
}

/// Deadlines travel as wall-clock times, so that the time on the way counts. Machines measure time with a monotonic
/// clock.
pub fn on_wall_clock(clock: &Clock, deadline: Duration) -> Duration {
    (deadline + clock.now()).saturating_sub(clock.monotonic())
}

fn on_own_clock(clock: &Clock, deadline: Duration) -> Duration {
    (deadline + clock.monotonic()).saturating_sub(clock.now())
}

/// Reports an event to the trace.
pub fn report(event: Event, below: &[Address]) {
    match event {
        Event::Attempt(Attempt { callee, id: attempt, number, request }) => {
            let Request { id, class, deadline, .. } = request;
            let (callee, class, deadline) = (&*below[callee].host, class.name(), deadline.as_nanos() as u64);
            tracing::info!(
                event = "attempt",
                attempt,
                request = id,
                number = u64::from(number),
                callee,
                class,
                deadline
            );
        }
        Event::Ended(attempt, end) => {
            let outcome = match end {
                End::Ok => "ok",
                End::Failed => "failed",
                End::TimedOut => "timed-out",
                End::Refused => "refused",
            };
            tracing::info!(event = "attempt-ended", attempt, outcome);
        }
        Event::Began(attempt, waited) => {
            tracing::info!(event = "work-began", attempt, waited = waited.as_nanos() as u64);
        }
        Event::BreakerOpened => tracing::info!(event = "breaker-opened"),
        Event::Dropped => tracing::info!(event = "work-dropped"),
        Event::Restarted(lost) => tracing::info!(event = "restarted-by-health-check", lost),
        Event::CacheMiss => tracing::info!(event = "cache-miss"),
        Event::CanaryBegan(callee) => tracing::info!(event = "canary-began", callee = &*below[callee].host),
        Event::CanaryWithdrawn(callee) => tracing::info!(event = "canary-withdrawn", callee = &*below[callee].host),
        Event::ServingBegan(callee) => tracing::info!(event = "serving-began", callee = &*below[callee].host),
        Event::ServingEnded(callee) => tracing::info!(event = "serving-ended", callee = &*below[callee].host),
        Event::FlagWithdrawn => tracing::info!(event = "flag-withdrawn"),
        Event::ReleaseFailed => tracing::info!(event = "release-failed"),
        Event::CanaryEnded(callee) => tracing::info!(event = "canary-ended", callee = &*below[callee].host),
        Event::DefectBit => tracing::info!(event = "defect-bit"),
    }
}
