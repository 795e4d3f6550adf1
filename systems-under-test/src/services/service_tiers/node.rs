//! A node of any tier: passes packets and time to the [`Server`], and makes charges durable before it answers.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tracing::Span;

use crate::consensus::raft::Time;
use crate::description::state::{ShowState, ShownState};
use crate::runtime::journal::Journal;
use crate::runtime::{Boot, Context, Durability, Host, Needs, Protocol, driver, storage};
use crate::system::{Address, Clock, Failure, Node};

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
pub(crate) async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let role = Role::new(node.number(), node.cluster.len());
    tracing::info!(event = "role", role = role.name(), process = u64::from(node.start));

    // Only the database writes. Its journal grows by a few bytes per charge, and a run is short, so one segment suffices.
    let opened = match role {
        Role::Database => storage::open(&node.disk, None).await?,
        Role::Gateway | Role::Service => Journal::open(node.disk.clone(), None).await?,
    };
    driver::run::<TierNode>(node, socket, opened.into(), Config { role, policy, bug }).await
}

struct Config {
    role: Role,
    policy: Policy,
    bug: Option<Bug>,
}

struct TierNode {
    server: Server,
    /// The nodes of the tier below.
    below: Vec<Address>,
    serving: Serving,
    out: Vec<Output>,
}

impl Protocol for TierNode {
    type Config = Config;
    type Packet = Packet;
    type Output = Output;
    type Storage = Journal<Charge>;
    type Proof = ();

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> TierNode {
        let Config { role, policy, bug } = boot.config;
        let mut charges = Charges::default();
        for Charge(key, object) in boot.found {
            charges.book(key, object);
        }

        let host = cx.host;
        let count = host.cluster.len();
        let services = 1..count - 1;
        let (above, below) = match role {
            Role::Gateway => (0..0, services),
            Role::Service => (0..1, count - 1..count),
            Role::Database => (services, 0..0),
        };

        let start = Start {
            role,
            tiers: (if role == Role::Service { count - 2 } else { 1 }, below.len()),
            is_restart: host.start > 1,
            has_new_disk: host.has_new_disk,
            version: host.version,
            first_attempt: u64::from(host.me) << 56 | u64::from(host.start) << 40,
            charges,
        };
        let server = Server::new((policy, bug), start, cx.time.now, boot.chance);

        if host.version > 1 {
            features::load(&features::generate(bug));
        }
        if host.start > 1 {
            host.addresses[above].iter().for_each(|caller| cx.send(caller, &Packet::Restarted));
        }
        TierNode { server, below: host.addresses[below].to_vec(), serving: Serving::default(), out: Vec::new() }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        let now = cx.time.now;
        let out = &mut self.out;
        let below = self.below.iter().position(|address| address.host == from.host);

        match (packet, below) {
            (Packet::Ask(attempt, mut request) | Packet::AskPlain(attempt, mut request), _) => {
                request.deadline = to_monotonic(cx.time, request.deadline);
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
                cx.send(&from, &booked);
            }
            (Packet::Cache(is_full), _) => {
                self.server.set_cache(is_full);
                cx.send(&from, &Packet::Ready);
            }
            (Packet::Pool(members), _) => {
                self.choose_pool(members, cx.host);
                cx.send(&from, &Packet::Ready);
            }
            (Packet::Flag(is_on), _) => {
                self.server.turn_flag(is_on, out);
                cx.send(&from, &Packet::Ready);
            }
            (Packet::Check, _) => {
                let version = cx.host.version;
                let answer = if version == 1 { Packet::Ready } else { Packet::Runs(version) };
                cx.send(&from, &answer);
            }
            _ => {}
        }
    }

    fn deadline(&self) -> Duration {
        self.server.due()
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.server.tick(cx.time.now, &mut self.out);
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        for output in self.out.drain(..) {
            // Questions about the balance are answered at once, so none is read during the sync.
            if let Output::Book(key, object) = output {
                cx.write(Charge(key, object), Durability::Barrier);
            }

            // A slow disk must not delay the time of an event.
            let needs = if let Output::Event(_) = output { Needs::Nothing } else { Needs::Everything };
            cx.output(needs, output);
        }
    }

    fn emit(&mut self, output: Output, cx: &mut Context<Self>) {
        match output {
            Output::Below(callee, mut packet) => {
                let mut span = Span::none();
                if let Packet::Ask(_, request) | Packet::AskPlain(_, request) = &mut packet {
                    request.deadline = to_wall(cx.time, request.deadline);
                    span = self.serving.of_request(request.id);
                }
                span.in_scope(|| cx.send(&self.below[callee], &packet));
            }
            Output::Answer(origin, reply) => {
                let answer = Packet::Answer(origin.attempt, reply);
                self.serving.end(origin.attempt).in_scope(|| cx.send(&origin.from, &answer));
            }
            Output::Book(key, object) => tracing::info!(event = "charged", key, object),
            Output::Event(event) => report(event, &self.below),
        }
    }
}

impl TierNode {
    /// Handles a change of the nodes that serve. They are the bits of a number.
    fn choose_pool(&mut self, members: u64, host: &Host) {
        let is_member = |number: usize| members >> number & 1 == 1;
        let services = 1..host.cluster.len() - 1;
        // Without any service node among them, all of them serve.
        let serves = |number: usize| is_member(number) || !services.clone().any(is_member);
        // Each colour of a blue-green deployment has machines for the whole load.
        let own = usize::from(host.me);
        let sharers =
            services.clone().filter(|number| own == 0 && serves(*number) || own > 0 && serves(*number) == serves(own));
        self.server.share(sharers.count());
        if own == 0 {
            self.server.choose_pool(|callee| serves(callee + 1), &mut self.out);
        }
    }
}

/// Deadlines travel as wall-clock times, so that the time on the way counts. Machines measure time with a monotonic
/// clock.
pub(crate) fn on_wall_clock(clock: &Clock, deadline: Duration) -> Duration {
    to_wall(driver::time_on(clock), deadline)
}

fn to_wall(time: Time, deadline: Duration) -> Duration {
    (deadline + time.wall).saturating_sub(time.now)
}

fn to_monotonic(time: Time, deadline: Duration) -> Duration {
    (deadline + time.now).saturating_sub(time.wall)
}

/// Reports an event to the trace.
pub(crate) fn report(event: Event, below: &[Address]) {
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
        Event::DefectTriggered => tracing::info!(event = "defect-bit"),
    }
}

impl ShowState for TierNode {
    fn show_state(&self, state: &mut ShownState) {
        self.server.show_state(&self.below, state);
    }
}
