//! The state of a small cluster between two moves: nodes with their disks, clients, and messages in flight. Cheap to
//! copy, since unchanged parts are shared.

use std::hash::{Hash, Hasher};
use std::rc::Rc;
use std::time::Duration;

use shakedown_checkers::history::{EventType, History};
use shakedown_system::explored::{Begin, Clocks, Ended, Explored, Input, Ledger, Messages, Party};
use shakedown_workloads::{Outcome, Workload};
use xxhash_rust::xxh3::Xxh3;

use crate::explorer::course::Course;
pub use crate::explorer::moves::Move;
use crate::explorer::past::Past;

/// The clock change of [`Move::SetClocks`].
const AHEAD: Duration = Duration::from_secs(5);
/// The duration of [`Move::Wait`], and the limit of [`Move::Await`] and [`Move::CatchUp`].
const WAIT: Duration = Duration::from_secs(5);
/// The time that passes in [`Move::Pause`].
const PAUSE: Duration = Duration::from_secs(1);
/// The time that passes in [`World::fire_next`] if no timer is set.
const IDLE: Duration = Duration::from_secs(1);
/// The limit of rounds in [`World::settle`], for systems that send messages endlessly.
const DELIVERIES: u32 = 5_000;

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Activity {
    Runs,
    Paused,
    Down,
}

struct NodeState<N> {
    state: N,
    starts: u32,
    activity: Activity,
    hash: u64,
}

impl<N: Hash> NodeState<N> {
    fn new(state: N, starts: u32, activity: Activity) -> Rc<NodeState<N>> {
        Rc::new(NodeState { hash: hash_of(&(&state, activity)), state, starts, activity })
    }
}

struct ClientState<C, O> {
    state: C,
    done: u8,
    /// The process number in the history. It changes after an unknown outcome.
    process: u32,
    /// The operation that has not completed.
    open: Option<Rc<O>>,
    hash: u64,
}

type Client<E> = ClientState<<E as Explored>::Client, <<E as Explored>::Workload as Workload>::Operation>;

/// A message that has not arrived.
#[derive(Clone)]
pub struct InFlight<M> {
    pub from: Party,
    pub to: Party,
    pub message: Rc<M>,
    hash: u64,
}

/// The state of a cluster between two moves.
pub struct World<E: Explored> {
    nodes: Vec<Rc<NodeState<E::Node>>>,
    clients: Vec<Rc<Client<E>>>,
    /// The messages in flight.
    in_flight: Vec<InFlight<E::Message>>,
    held: Vec<InFlight<E::Message>>,
    /// The messages that have reached paused nodes.
    queued: Vec<InFlight<E::Message>>,
    has_been_killed: bool,
    isolated: Option<u8>,
    replaced: Option<u8>,
    time: Duration,
    /// The clock of each node.
    courses: Rc<[Course]>,
    ahead: Duration,
    past: Past,
    /// Not a part of the hash, so the steps after a state are judged with the first past that led to it.
    ledger: Ledger,
    seed: u64,
}

impl<E: Explored> Clone for World<E> {
    fn clone(&self) -> World<E> {
        World {
            nodes: self.nodes.clone(),
            clients: self.clients.clone(),
            in_flight: self.in_flight.clone(),
            held: self.held.clone(),
            queued: self.queued.clone(),
            has_been_killed: self.has_been_killed,
            isolated: self.isolated,
            replaced: self.replaced,
            time: self.time,
            courses: Rc::clone(&self.courses),
            ahead: self.ahead,
            past: self.past.clone(),
            ledger: self.ledger.clone(),
            seed: self.seed,
        }
    }
}

impl<M> InFlight<M> {
    /// Identifies the message by sender, receiver and content.
    pub fn hash(&self) -> u64 {
        self.hash
    }
}

pub(crate) fn hash_of(value: &impl Hash) -> u64 {
    let mut hasher = Xxh3::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl<E: Explored> World<E> {
    /// Creates a cluster whose nodes have just started.
    pub fn new(system: &E, nodes: u8, clients: u8, seed: u64) -> World<E> {
        let mut world = World {
            nodes: Vec::new(),
            clients: Vec::new(),
            in_flight: Vec::new(),
            held: Vec::new(),
            queued: Vec::new(),
            has_been_killed: false,
            isolated: None,
            replaced: None,
            time: Duration::from_millis(1),
            courses: vec![Course { since: Duration::ZERO, run: Duration::ZERO, rate: 1.0 }; nodes.into()].into(),
            ahead: Duration::ZERO,
            past: Past::default(),
            ledger: Ledger::default(),
            seed,
        };
        for node in 0..nodes {
            let mut sent = Messages::new();
            let state = system.judged_begin(world.beginning(node, nodes, 1), None, &mut sent, &mut world.ledger);
            world.nodes.push(NodeState::new(state, 1, Activity::Runs));
            world.send(Party::Node(node), sent);
        }
        for client in 0..clients {
            let state = system.client(client, nodes);
            let hash = hash_of(&state);
            world.clients.push(Rc::new(ClientState { state, done: 0, process: client.into(), open: None, hash }));
        }
        world
    }

    fn beginning(&self, node: u8, nodes: u8, start: u32) -> Begin {
        let seed = self.seed << 16 | u64::from(node) << 8 | u64::from(start);
        Begin { node, nodes, start, seed, clocks: self.clocks(Party::Node(node)) }
    }

    fn clocks(&self, party: Party) -> Clocks {
        let monotonic = match party {
            Party::Node(node) => self.courses[usize::from(node)].at(self.time),
            Party::Client(_) => self.time,
        };
        Clocks { monotonic, wall: monotonic + self.ahead }
    }

    /// Makes the clock of one node slow and all others fast, by the fraction `bound`.
    pub(crate) fn drift(&mut self, slow: u8, bound: f64) {
        let time = self.time;
        let drifting = (0..).zip(&*self.courses).map(|(node, course)| Course {
            since: time,
            run: course.at(time),
            rate: if node == slow { 1.0 - bound } else { 1.0 + bound },
        });
        self.courses = drifting.collect();
    }

    pub fn nodes(&self) -> u8 {
        self.nodes.len() as u8
    }

    /// True if no message is in flight.
    pub fn is_quiet(&self) -> bool {
        self.in_flight.is_empty()
    }

    /// The messages in flight.
    pub fn in_flight(&self) -> &[InFlight<E::Message>] {
        &self.in_flight
    }

    /// The delayed messages.
    pub fn held(&self) -> &[InFlight<E::Message>] {
        &self.held
    }

    /// The node that is isolated from its peers.
    pub fn isolated(&self) -> Option<u8> {
        self.isolated
    }

    /// The node that has lost a disk.
    pub(crate) fn replaced(&self) -> Option<u8> {
        self.replaced
    }

    /// The greatest index that a node knows to be committed.
    pub fn committed(&self, system: &E) -> u64 {
        self.nodes.iter().map(|node| system.committed(&node.state)).max().unwrap_or(0)
    }

    pub fn activity(&self, node: u8) -> Activity {
        self.nodes[usize::from(node)].activity
    }

    /// True after a [`Move::Kill`].
    pub(crate) fn has_been_killed(&self) -> bool {
        self.has_been_killed
    }

    /// The time since the start of the cluster.
    pub fn time(&self) -> Duration {
        self.time
    }

    /// True if a client waits for an answer.
    pub fn is_waiting(&self, client: u8) -> bool {
        self.clients[usize::from(client)].open.is_some()
    }

    /// Number of operations that a client has invoked.
    pub fn done(&self, client: u8) -> u8 {
        self.clients[usize::from(client)].done
    }

    /// The first broken invariant.
    pub(crate) fn broken(&self) -> Option<&str> {
        self.ledger.broken.as_deref()
    }

    /// Identifies the state. Equal states have the same future.
    pub fn hash(&self) -> u128 {
        let mut hasher = Xxh3::new();
        self.nodes.iter().for_each(|node| hasher.write_u64(node.hash));
        self.clients.iter().for_each(|client| hasher.write_u64(client.hash));
        hasher.write_usize(self.in_flight.len());
        hasher.write_usize(self.held.len());
        self.in_flight.iter().chain(&self.held).chain(&self.queued).for_each(|message| hasher.write_u64(message.hash));
        hasher.write_u64(self.history_hash());
        self.isolated.hash(&mut hasher);
        self.replaced.hash(&mut hasher);
        self.ahead.hash(&mut hasher);
        self.time.hash(&mut hasher);
        hasher.digest128()
    }

    /// Identifies the history.
    pub(crate) fn history_hash(&self) -> u64 {
        self.past.hash()
    }

    /// The history that clients observed so far.
    pub fn history(&self) -> History {
        self.past.history()
    }

    pub fn make(&mut self, system: &E, step: Move) {
        match step {
            Move::Deliver => self.deliver_all(system),
            Move::Invoke(client, choice) => self.invoke(system, client, choice),
            Move::Hold(at) => {
                let message = self.in_flight.remove(at.into());
                self.hold(message);
            }
            Move::Copy(at) => self.hold(self.in_flight[usize::from(at)].clone()),
            Move::Release(at) => {
                let message = self.held.remove(at.into());
                self.deliver(system, message);
            }
            Move::Restart(node) => self.restart(system, node, false),
            Move::Replace(node) => {
                self.replaced = Some(node);
                self.restart(system, node, true);
            }
            Move::Isolate(node) => {
                self.isolated = Some(node);
                let in_flight = std::mem::take(&mut self.in_flight);
                self.in_flight =
                    in_flight.into_iter().filter(|message| !self.is_lost(message.from, message.to)).collect();
            }
            Move::Rejoin => self.isolated = None,
            Move::SetClocks => self.ahead += AHEAD,
            Move::Tick => {
                self.fire_next(system);
            }
            Move::Wait => self.wait(system, WAIT),
            Move::Kill(node, kept) => self.kill(node, kept),
            Move::Pause(node) => {
                self.set_activity(node, Activity::Paused);
                self.settle(system);
                self.wait(system, PAUSE);
            }
            Move::Resume(node) => self.resume(system, node),
            Move::Transfer(to) => self.transfer(system, to),
            Move::Await(node) => self.await_message(system, Party::Node(node)),
            Move::CatchUp => self.catch_up(system),
        }
    }

    fn transfer(&mut self, system: &E, to: u8) {
        let Some(request) = system.transfer_request(to) else { return };

        for node in 0..self.nodes() {
            if self.activity(node) == Activity::Runs {
                self.step(system, Party::Node(node), Input::Message(Party::Client(0), &request));
            }
        }
    }

    fn await_message(&mut self, system: &E, sender: Party) {
        let until = self.time + WAIT;
        for _ in 0..DELIVERIES {
            if self.time >= until || self.in_flight.iter().any(|message| message.from == sender) {
                return;
            }

            if self.is_quiet() {
                self.fire_next(system);
            } else {
                self.deliver_all(system);
            }
        }
    }

    fn catch_up(&mut self, system: &E) {
        let goal = self.committed(system);
        let until = self.time + WAIT;

        while let Some(behind) = self.nodes.iter().position(|node| system.committed(&node.state) < goal) {
            if self.time >= until {
                self.ledger
                    .broken
                    .get_or_insert(format!("n{} does not catch up with the committed index {goal}", behind + 1));
                return;
            }

            self.fire_next(system);
            self.settle(system);
        }
    }

    fn wait(&mut self, system: &E, duration: Duration) {
        let until = self.time + duration;
        while self.time < until {
            self.fire_next(system);
            self.settle(system);
        }
    }

    fn set_activity(&mut self, node: u8, activity: Activity) {
        let running = &mut self.nodes[usize::from(node)];
        *running = NodeState::new(running.state.clone(), running.starts, activity);
    }

    fn kill(&mut self, node: u8, kept: u8) {
        let mut sent = 0;
        self.in_flight.retain(|message| {
            sent += u8::from(message.from == Party::Node(node));
            message.from != Party::Node(node) || sent <= kept
        });
        self.set_activity(node, Activity::Down);
        self.has_been_killed = true;
    }

    /// Like the loop of a node, a resumed process handles its messages first, and then its timers.
    fn resume(&mut self, system: &E, node: u8) {
        self.set_activity(node, Activity::Runs);
        for message in std::mem::take(&mut self.queued) {
            self.deliver(system, message);
        }
        let party = Party::Node(node);
        if system.deadline(&self.nodes[usize::from(node)].state) <= self.clocks(party).monotonic {
            self.step(system, party, Input::Timer);
        }
    }

    /// Keeps the delayed messages sorted, because the order in which they were delayed does not matter.
    fn hold(&mut self, message: InFlight<E::Message>) {
        let place = self.held.partition_point(|held| held.hash < message.hash);
        self.held.insert(place, message);
    }

    /// Delivers messages until none is in flight.
    pub fn settle(&mut self, system: &E) {
        let mut left = DELIVERIES;
        while !self.in_flight.is_empty() && left > 0 {
            self.deliver_all(system);
            left -= 1;
        }
    }

    fn deliver_all(&mut self, system: &E) {
        for message in std::mem::take(&mut self.in_flight) {
            self.deliver(system, message);
        }
    }

    fn deliver(&mut self, system: &E, message: InFlight<E::Message>) {
        match if let Party::Node(node) = message.to { self.activity(node) } else { Activity::Runs } {
            Activity::Runs => self.step(system, message.to, Input::Message(message.from, &message.message)),
            Activity::Paused => self.queued.push(message),
            Activity::Down => {}
        }
    }

    fn step(&mut self, system: &E, party: Party, input: Input<'_, E::Message>) {
        let (clocks, mut sent) = (self.clocks(party), Messages::new());
        match party {
            Party::Node(node) => {
                let running = &self.nodes[usize::from(node)];
                let mut state = running.state.clone();
                system.judged_step(&mut state, input, clocks, &mut sent, &mut self.ledger);
                let starts = running.starts;
                self.nodes[usize::from(node)] = NodeState::new(state, starts, Activity::Runs);
                self.watch(system);
            }
            Party::Client(client) => {
                let calling = &self.clients[usize::from(client)];
                let (mut state, done, process) = (calling.state.clone(), calling.done, calling.process);
                let open = calling.open.clone();
                let ended = system.answer(&mut state, input, clocks, &mut sent);
                self.update_client(client, ClientState { state, done, process, open, hash: 0 }, ended);
            }
        }
        self.send(party, sent);
    }

    fn watch(&mut self, system: &E) {
        if self.ledger.broken.is_none() {
            let mut nodes: Vec<&E::Node> = self.nodes.iter().map(|node| &node.state).collect();
            self.ledger.broken = system.broken(&nodes).or_else(|| {
                nodes.clear();
                nodes.extend(self.nodes.iter().filter(|node| node.activity == Activity::Runs).map(|node| &node.state));
                system.broken_among_running(&nodes)
            });
        }
    }

    fn invoke(&mut self, system: &E, client: u8, choice: u8) {
        let clocks = self.clocks(Party::Client(client));
        let calling = &self.clients[usize::from(client)];
        let planned = system.operations(client, calling.done).swap_remove(choice.into());
        let operation = E::Workload::resolve(&planned, &Default::default());
        let (mut state, mut sent) = (calling.state.clone(), Messages::new());
        let ended = system.invoke(&mut state, &operation, clocks, &mut sent);
        let (done, process) = (calling.done + 1, calling.process);
        self.past.record(process, EventType::Invoke, E::Workload::invocation(&operation));
        self.update_client(
            client,
            ClientState { state, done, process, open: Some(Rc::new(operation)), hash: 0 },
            ended,
        );
        self.send(Party::Client(client), sent);
    }

    /// Stores the new state of a client, and completes its operation if that has ended.
    fn update_client(&mut self, client: u8, mut calling: Client<E>, ended: Option<Ended<E::Workload>>) {
        if let Some((ended, operation)) = ended.and_then(|ended| Some((ended, calling.open.take()?))) {
            let mut seen = E::Workload::invocation(&operation);
            let event_type = match ended {
                Outcome::Ok(result) => {
                    seen.value = E::Workload::completion(&operation, &result);
                    EventType::Ok
                }
                Outcome::Fail(_) => EventType::Fail,
                Outcome::Info(_) => EventType::Info,
            };
            self.past.record(calling.process, event_type, seen);
            if event_type == EventType::Info {
                calling.process += self.clients.len() as u32;
            }
        }
        calling.hash = hash_of(&(hash_of(&calling.state), calling.done, calling.open.is_some()));
        self.clients[usize::from(client)] = Rc::new(calling);
    }

    /// Restarts a node.
    fn restart(&mut self, system: &E, node: u8, is_replaced: bool) {
        let running = &self.nodes[usize::from(node)];
        let (starts, mut sent) = (running.starts + 1, Messages::new());
        let begin = self.beginning(node, self.nodes.len() as u8, starts);
        let state = system.judged_begin(begin, (!is_replaced).then_some(&running.state), &mut sent, &mut self.ledger);
        self.nodes[usize::from(node)] = NodeState::new(state, starts, Activity::Runs);
        self.send(Party::Node(node), sent);
    }

    fn send(&mut self, from: Party, sent: Messages<E::Message>) {
        for (to, message) in sent {
            if !self.is_lost(from, to) {
                let hash = hash_of(&(from, to, &message));
                self.in_flight.push(InFlight { from, to, message: Rc::new(message), hash });
            }
        }
    }

    fn is_lost(&self, from: Party, to: Party) -> bool {
        match (self.isolated, from, to) {
            (Some(alone), Party::Node(from), Party::Node(to)) => from == alone || to == alone,
            _ => false,
        }
    }

    /// The next timer, and the time at which it fires.
    fn next_timer(&self, system: &E) -> Option<(Duration, Party)> {
        let running = (0..).zip(&self.nodes).filter(|(_, node)| node.activity == Activity::Runs);
        let of_nodes = running.filter_map(|(node, running)| {
            let deadline = Some(system.deadline(&running.state)).filter(|deadline| *deadline != Duration::MAX)?;
            Some((self.courses[usize::from(node)].reaches(deadline), Party::Node(node)))
        });
        let waiting = (0..).zip(&self.clients).filter(|(_, calling)| calling.open.is_some());
        let of_clients = waiting.map(|(client, calling)| (system.patience(&calling.state), Party::Client(client)));
        of_nodes.chain(of_clients).min()
    }

    /// True if a timer is due now.
    pub(crate) fn has_due_timer(&self, system: &E) -> bool {
        self.next_timer(system).is_some_and(|(due, _)| due <= self.time)
    }

    /// Lets time pass until the next timer fires.
    fn fire_next(&mut self, system: &E) {
        let Some((due, party)) = self.next_timer(system) else {
            self.time += IDLE;
            return;
        };
        // Rounding may place the deadline slightly later in real time.
        self.time = self.time.max(due + Duration::from_nanos(1));
        self.step(system, party, Input::Timer);
    }
}
