//! A node of any tier as a pure state machine: a queue, workers, and calls to the tier below.
//!
//! ```text
//!   request ──► queue ──► worker ──► gateway:  asks a service node
//!                                    service:  answers from its cache, or asks the database
//!                                    database: books the charge and answers
//! ```
//!
//! A worker finishes what it has begun, also if the caller has given up: that is what makes retries expensive.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::system::{Address, SeededRng};

use super::Bug;
use super::caller::{Attempt, Caller, CallerOutput, End};
use super::charges::Charges;
use super::message::{Packet, Reply, Request};
use super::policy::{PATIENCE, PATIENCE_BELOW, Policy};
use super::queue::{Job, Origin, Queue};

/// The tier to which a node belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Role {
    /// Passes requests on to the service nodes.
    Gateway,
    /// Does most of the work, and caches what it reads.
    Service,
    /// Keeps the charges.
    Database,
}

impl Role {
    /// The first node is the gateway, the last the database.
    pub(crate) fn new(number: usize, nodes: usize) -> Role {
        match number {
            0 => Role::Gateway,
            _ if number + 1 == nodes => Role::Database,
            _ => Role::Service,
        }
    }

    /// The name in reports.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Role::Gateway => "gateway",
            Role::Service => "service",
            Role::Database => "database",
        }
    }
}

/// The number of workers of a tier.
const WORKERS: usize = 8;
/// The usual time that a service node needs for a request, if it is the only one. 8 workers serve 667 requests a second.
const SERVICE_MS: u64 = 12;
/// The usual time that the database needs for a request. 8 workers serve 333 requests a second, which is enough for
/// charges, but not for all reads.
const DATABASE_MS: u64 = 24;
/// The number of requests that can wait in a tier.
const QUEUE: usize = 120;
/// The time after a restart in which a node takes twice as long, because it compiles code and opens connections.
const SLOW_START: Duration = Duration::from_millis(500);
/// The time between two health checks. A node that misses two in a row is avoided.
const CHECK: Duration = Duration::from_millis(250);
/// The planted defect `busy-restarted`: a node whose queue is slower than this is restarted.
const PROBE_LIMIT: Duration = Duration::from_millis(100);
/// The time that such a restart takes.
const RESTART: Duration = Duration::from_millis(300);

/// An action or an event for the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Output {
    /// Send a packet to the node of the tier below with this index.
    Below(usize, Packet),
    /// Answer an attempt.
    Answer(Origin, Reply),
    /// Make a charge durable, before anything is sent. The numbers are the idempotency key and the object.
    Book(u64, u32),
    /// Report an event.
    Event(Event),
}

/// A trace event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Event {
    /// An attempt was sent.
    Attempt(Attempt),
    /// An attempt ended, as its caller sees it.
    Ended(u64, End),
    /// A worker began with an attempt, after it had waited for this long.
    Began(u64, Duration),
    /// A breaker opened.
    BreakerOpened,
    /// Work was dropped because its deadline was near, or because the node was overloaded.
    Dropped,
    /// The process was restarted, because it had not answered a health check in time. This many requests were lost.
    Restarted(usize),
    /// An object was not cached.
    CacheMiss,
    /// A node of the tier below announced a newer version than others.
    CanaryBegan(usize),
    /// A node with a newer version gets no further requests, because too many failed.
    CanaryWithdrawn(usize),
    /// A node of the tier below runs the old version again.
    CanaryEnded(usize),
    /// A node of the tier below serves from now on, or no longer, because an operator said so.
    ServingBegan(usize),
    /// See [`Event::ServingBegan`].
    ServingEnded(usize),
    /// The new features were turned off, because too many requests failed.
    FlagWithdrawn,
    /// The new version failed a request that the old one would have served.
    ReleaseFailed,
    /// A planted defect took effect.
    DefectTriggered,
}

/// A node of any tier.
pub(crate) struct Server {
    role: Role,
    version: u32,
    bug: Option<Bug>,
    workers: usize,
    /// The usual time for a request.
    work: Duration,
    /// The time that a request needs from now on, the tiers below included.
    needs: Duration,
    queue: Queue,
    /// By the time at which a worker will be done.
    working: BTreeMap<(Duration, u64), Job>,
    begun: u64,
    caller: Option<Caller>,
    /// The cached objects, or `None` if all are.
    cached: Option<BTreeSet<u32>>,
    charges: Charges,
    /// True if the new features are on. Until an operator uses their flag, each version decides for itself.
    flag: Option<bool>,
    /// Attempts that arrived, so that a copy of a datagram is not a new attempt.
    seen: BTreeSet<u64>,
    /// The number of health checks that each node of the tier below has missed.
    missed: Vec<u32>,
    next_check: Duration,
    chance: SeededRng,
    slow_until: Duration,
    /// The end of a restart by the planted defect.
    down_until: Duration,
}

/// The initial state of a node's process.
pub(crate) struct Start {
    /// The part of the node.
    pub role: Role,
    /// The number of nodes in the tier of this node, and in the tier below.
    pub tiers: (usize, usize),
    /// True if a process ran on this machine before.
    pub is_restart: bool,
    /// True if the disk was replaced, and the copy of the cache with it.
    pub has_new_disk: bool,
    /// The version of the process. Version 2 of the service is a bad release: it fails two of three requests.
    pub version: u32,
    /// The number of the first attempt.
    pub first_attempt: u64,
    /// The charges so far.
    pub charges: Charges,
}

impl Server {
    /// Creates a node.
    pub(crate) fn new((policy, bug): (Policy, Option<Bug>), start: Start, now: Duration, chance: SeededRng) -> Server {
        let Start { role, tiers: (peers, below), is_restart, has_new_disk, version, first_attempt, charges } = start;
        let (workers, [work, needs]) = capacity(role, peers);
        let of_service = match bug {
            // Planted defect: three attempts at each of two tiers are nine, and no budget counts them.
            Some(Bug::RetriesMultiply) => Policy { has_budget: false, ..policy },
            _ => Policy { attempts: 1, ..policy },
        };
        let caller = match role {
            Role::Gateway => Some(Caller::new((policy, bug), PATIENCE, (peers, below), first_attempt, chance.clone())),
            Role::Service => {
                Some(Caller::new((of_service, bug), PATIENCE_BELOW, (peers, below), first_attempt, chance.clone()))
            }
            Role::Database => None,
        };
        // A node restores its cache from disk. Planted defect: restarted nodes begin with an empty one.
        let is_cold = has_new_disk || (is_restart && bug == Some(Bug::EmptyCaches));
        let checks = if role == Role::Gateway { below } else { 0 };
        Server {
            role,
            version,
            bug,
            workers,
            work,
            needs,
            queue: Queue::new((policy, bug), QUEUE.div_ceil(peers)),
            working: BTreeMap::new(),
            begun: 0,
            caller,
            cached: is_cold.then(BTreeSet::new),
            charges,
            flag: None,
            seen: BTreeSet::new(),
            missed: vec![0; checks],
            next_check: if checks > 0 { now } else { Duration::MAX },
            chance,
            slow_until: if is_restart { now + SLOW_START } else { Duration::ZERO },
            down_until: Duration::ZERO,
        }
    }

    /// The time at which [`Server::tick`] must be called.
    pub(crate) fn due(&self) -> Duration {
        let work = self.working.first_key_value().map_or(Duration::MAX, |((end, _), _)| *end);
        let calls = self.caller.as_ref().map_or(Duration::MAX, Caller::due);
        work.min(calls).min(self.next_check)
    }

    /// The number of charges of an object.
    pub(crate) fn balance(&self, object: u32) -> u64 {
        self.charges.balance(object)
    }

    /// Empties the cache, or restores its contents.
    pub(crate) fn set_cache(&mut self, is_full: bool) {
        self.cached = (!is_full).then(BTreeSet::new);
    }

    /// Shares the work of the tier with this number of nodes.
    pub(crate) fn share(&mut self, peers: usize) {
        if self.role == Role::Service {
            (self.workers, [self.work, self.needs]) = capacity(self.role, peers);
        }
        if let Some(caller) = &mut self.caller {
            caller.share(peers);
        }
    }

    /// Chooses the nodes of the tier below that serve.
    pub(crate) fn choose_pool(&mut self, serves: impl Fn(usize) -> bool, out: &mut Vec<Output>) {
        let Some(caller) = &mut self.caller else { return };
        for callee in 0..self.missed.len() {
            let serves = serves(callee);
            if caller.set_idle(callee, !serves) {
                out.push(Output::Event(if serves { Event::ServingBegan(callee) } else { Event::ServingEnded(callee) }));
            }
        }
    }

    /// Turns the new features on or off. Newer nodes are judged again, because they run other code from now on.
    pub(crate) fn turn_flag(&mut self, is_on: bool, out: &mut Vec<Output>) {
        self.flag = Some(is_on);
        let Some(caller) = &mut self.caller else { return };
        let judged_again = (0..self.missed.len()).filter(|callee| caller.watch(*callee, false));
        out.extend(judged_again.map(|callee| Output::Event(Event::CanaryEnded(callee))));
    }

    /// Handles an attempt from the tier above. Returns false if it is ignored.
    pub(crate) fn ask(
        &mut self,
        origin: Origin,
        request: Request,
        is_plain: bool,
        now: Duration,
        out: &mut Vec<Output>,
    ) -> bool {
        if now < self.down_until || !self.seen.insert(origin.attempt) {
            return false;
        }
        if !self.queue.offer(Job { origin: origin.clone(), request, is_plain, arrived: now }) {
            out.push(Output::Answer(origin, decide::send(Reply::Refused)));
        }
        self.assign(now, out);
        true
    }

    /// Handles an answer from the tier below.
    pub(crate) fn answer(&mut self, attempt: u64, reply: Reply, now: Duration, out: &mut Vec<Output>) {
        self.call(out, |caller, calls| caller.answer(attempt, reply, now, calls));
    }

    /// Handles the restart of a node of the tier below.
    pub(crate) fn reset(&mut self, callee: usize, now: Duration, out: &mut Vec<Output>) {
        self.call(out, |caller, calls| caller.reset(callee, now, calls));
    }

    /// Handles the answer to a health check, from a node with this version.
    pub(crate) fn ready(&mut self, callee: usize, version: u32, out: &mut Vec<Output>) {
        let (Some(caller), Some(missed)) = (&mut self.caller, self.missed.get_mut(callee)) else { return };
        *missed = 0;
        caller.set_ready(callee, true);
        // A newer version without its features does the same as the old one.
        let is_newer = version > 1 && self.flag != Some(false);
        if caller.watch(callee, is_newer) {
            out.push(Output::Event(if is_newer { Event::CanaryBegan(callee) } else { Event::CanaryEnded(callee) }));
        }
    }

    /// Handles the end of work, timeouts and health checks.
    pub(crate) fn tick(&mut self, now: Duration, out: &mut Vec<Output>) {
        while let Some(done) = self.working.first_entry().filter(|done| done.key().0 <= now) {
            let job = done.remove();
            self.finish(job, now, out);
        }
        self.call(out, |caller, calls| caller.tick(now, calls));
        if now >= self.next_check {
            self.next_check = now + CHECK;
            self.check_health(out);
        }
        self.assign(now, out);
    }

    fn check_health(&mut self, out: &mut Vec<Output>) {
        let Some(caller) = &mut self.caller else { return };
        for (callee, missed) in self.missed.iter_mut().enumerate() {
            if *missed >= 2 {
                caller.set_ready(callee, false);
            }
            *missed += 1;
            out.push(Output::Below(callee, decide::send(Packet::Check)));
        }
    }

    /// Gives waiting requests to free workers.
    fn assign(&mut self, now: Duration, out: &mut Vec<Output>) {
        if self.bug == Some(Bug::BusyRestarted) && self.role == Role::Service && self.queue.oldest(now) > PROBE_LIMIT {
            // Planted defect: the health check waits in the same queue, so a busy node seems dead and is restarted.
            let lost = self.queue.clear() + self.working.len();
            out.extend([Event::DefectTriggered, Event::Restarted(lost)].map(Output::Event));
            self.working.clear();
            self.down_until = now + RESTART;
            self.slow_until = self.down_until + SLOW_START;
            return;
        }
        let mut dropped = Vec::new();
        while self.working.len() < self.workers {
            let Some(job) = self.queue.take(now, self.needs, &mut dropped) else { break };
            let waited = now.saturating_sub(job.arrived);
            out.push(Output::Event(Event::Began(job.origin.attempt, waited)));
            let usual = if now < self.slow_until { self.work * 2 } else { self.work }.as_millis() as u64;
            // Half to one and a half times the usual time. The simulation moves in whole milliseconds.
            let takes = usual.div_ceil(2) + self.chance.next_u64() % (usual + 1);
            self.begun += 1;
            self.working.insert((now + Duration::from_millis(takes.max(1)), self.begun), job);
        }
        if self.queue.has_bitten() {
            out.push(Output::Event(Event::DefectTriggered));
        }
        for job in dropped {
            out.push(Output::Event(Event::Dropped));
            out.push(Output::Answer(job.origin, decide::send(Reply::Refused)));
        }
    }

    /// Continues with a request whose own work is done.
    fn finish(&mut self, job: Job, now: Duration, out: &mut Vec<Output>) {
        let Job { origin, request, is_plain, .. } = job;
        if self.version > 1 && self.role == Role::Service && !is_plain && !origin.attempt.is_multiple_of(3) {
            out.push(Output::Event(Event::ReleaseFailed));
            return out.push(Output::Answer(origin, decide::send(Reply::Failed)));
        }
        let has = |cached: &BTreeSet<u32>| cached.contains(&request.object);
        let is_cached = self.role == Role::Service && !request.writes && self.cached.as_ref().is_none_or(has);
        if self.role == Role::Database || is_cached {
            if self.role == Role::Database && request.writes && self.charges.book(request.key, request.object) {
                decide::write_kind("Charge");
                out.push(Output::Book(request.key, request.object));
            }
            out.push(Output::Answer(origin, decide::send(Reply::Done(1))));
            return;
        }
        if self.role == Role::Service && !request.writes {
            out.push(Output::Event(Event::CacheMiss));
            out.extend((self.bug == Some(Bug::EmptyCaches)).then_some(Output::Event(Event::DefectTriggered)));
        }
        self.call(out, |caller, calls| caller.begin(origin, request, now, calls));
    }

    /// Lets the caller act, and translates its outputs.
    fn call(&mut self, out: &mut Vec<Output>, act: impl FnOnce(&mut Caller, &mut Vec<CallerOutput>)) {
        let Some(caller) = &mut self.caller else { return };
        let mut calls = Vec::new();
        act(caller, &mut calls);
        for output in calls {
            match output {
                CallerOutput::Attempt(attempt) => {
                    if self.role == Role::Service && attempt.number > 1 {
                        out.push(Output::Event(Event::DefectTriggered));
                    }
                    out.push(Output::Event(Event::Attempt(attempt)));
                    if let Some(id) = attempt.id {
                        let is_plain = self.flag == Some(false);
                        let ask = if is_plain { Packet::AskPlain } else { Packet::Ask };
                        out.push(Output::Below(attempt.callee, decide::send(ask(id, attempt.request))));
                    }
                }
                CallerOutput::Ended(attempt, end) => out.push(Output::Event(Event::Ended(attempt, end))),
                CallerOutput::Opened => out.push(Output::Event(Event::BreakerOpened)),
                CallerOutput::Withdrawn(callee) => {
                    out.push(Output::Event(Event::CanaryWithdrawn(callee)));
                    if self.flag == Some(true) {
                        out.push(Output::Event(Event::FlagWithdrawn));
                        self.turn_flag(false, out);
                    }
                }
                CallerOutput::DefectTriggered => out.push(Output::Event(Event::DefectTriggered)),
                CallerOutput::Done(origin, request, reply) => {
                    // Only an answer in time fills the cache: the call to the database is gone by then.
                    if let (Reply::Done(_), Some(cached)) = (reply, &mut self.cached) {
                        cached.insert(request.object);
                    }
                    out.push(Output::Answer(origin, decide::send(reply)));
                }
            }
        }
    }

    pub(super) fn show_state(&self, below: &[Address], state: &mut ShownState) {
        state.field("version", &self.version);
        state.field("flag", &self.flag);
        if let Some(caller) = &self.caller {
            caller.show_state(below, state);
        }
        self.charges.show_state(state);
        self.queue.show_state(state);
        state.field("working", &self.working.len());
        match &self.cached {
            Some(objects) => state.field("cached", &objects.len()),
            None => state.field("cached", &"all"),
        }
        state.field("down_until", &self.down_until);
    }
}

/// The number of workers of a node that shares the work of its tier, the usual time for a request, and the time with the
/// tiers below. The tier as a whole has the same capacity, however many nodes it has.
fn capacity(role: Role, peers: usize) -> (usize, [Duration; 2]) {
    let workers = WORKERS.div_ceil(peers.max(1));
    let times = match role {
        Role::Gateway => [1, 3 * SERVICE_MS + 2 * DATABASE_MS],
        Role::Service => {
            let work = SERVICE_MS * (workers * peers.max(1)) as u64 / WORKERS as u64;
            [work, 2 * work + 2 * DATABASE_MS]
        }
        Role::Database => [DATABASE_MS, 2 * DATABASE_MS],
    };
    (workers, times.map(Duration::from_millis))
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand_xoshiro::Xoshiro256PlusPlus;

    use crate::system::Address;

    use super::super::message::Class;
    use super::*;

    fn server(role: Role, bug: Option<Bug>, is_restart: bool) -> Server {
        let charges = Charges::default();
        let (tiers, has_new_disk, version, first_attempt) = ((1, 1), false, 1, 1_000);
        let start = Start { role, tiers, is_restart, has_new_disk, version, first_attempt, charges };
        let chance = SeededRng::new(Xoshiro256PlusPlus::seed_from_u64(1));
        Server::new((Policy::RETRY, bug), start, Duration::ZERO, chance)
    }

    fn request(key: u64, writes: bool) -> Request {
        Request { id: key, key, object: 7, class: Class::Normal, writes, deadline: Duration::from_secs(1) }
    }

    fn ask(server: &mut Server, attempt: u64, request: Request) -> Vec<Output> {
        let (from, mut out) = (Address { host: "n1".into(), port: 1 }, Vec::new());
        server.ask(Origin { from, attempt }, request, false, Duration::ZERO, &mut out);
        out
    }

    /// Lets all workers finish, and returns the number of the attempts that were answered.
    fn answered(server: &mut Server) -> usize {
        let mut out = Vec::new();
        while server.due() < Duration::from_secs(1) {
            server.tick(server.due(), &mut out);
        }
        out.iter().filter(|output| matches!(output, Output::Answer(_, Reply::Done(_)))).count()
    }

    #[test]
    fn workers_are_few_and_finish_what_they_began() {
        let mut service = server(Role::Service, None, false);
        let began = |out: Vec<Output>| out.iter().any(|output| matches!(output, Output::Event(Event::Began(..))));
        let started = (0..20).filter(|id| began(ask(&mut service, *id, request(*id, false)))).count();
        assert_eq!(started, WORKERS);
        assert_eq!(answered(&mut service), 20, "nobody tells them that a caller has given up");
    }

    #[test]
    fn retries_and_copies_charge_once() {
        let mut database = server(Role::Database, None, false);
        for attempt in [1, 1, 2] {
            ask(&mut database, attempt, request(5, true));
        }
        assert_eq!(answered(&mut database), 2, "a copy of a datagram is not a new attempt");
        assert_eq!(database.balance(7), 1);
    }

    #[test]
    fn only_the_defect_empties_the_cache_of_a_restarted_node() {
        for (bug, hits) in [(None, 1), (Some(Bug::EmptyCaches), 0)] {
            let mut service = server(Role::Service, bug, true);
            ask(&mut service, 1, request(5, false));
            assert_eq!(answered(&mut service), hits, "{bug:?}");
        }
    }
}
