//! Converts a counterexample of the search into an ordinary plan, which replays in the simulated network.

use std::time::Duration;

use serde_json::Value as Json;
use shakedown_simulator::faults::{
    CLIENTS, ClockDrift, ClockJump, Crash, FaultKind, Kill, LateMessage, Partition, Pause, Transfer, Wipe,
};
use shakedown_simulator::plan::{ClientPlan, Fault, LASTING_MS, Onset, Plan, Step};
use shakedown_system::explored::{Explored, Party};
use shakedown_systems::explorer::search::Found;
use shakedown_systems::explorer::world::{Activity, InFlight, Move, World};

/// The time of the first move, after the election of a leader.
const BEGINS_MS: u64 = 800;
/// The time of the first write.
const FIRST_MS: u64 = 600;
/// The pause between two moves if the second waits until no message is in flight.
const REST_MS: u64 = 2;
/// The delay that stands for a lost message.
const NEVER_MS: u64 = 30_000;

/// The time by which a message that follows a timer may be earlier in the plan than in the search.
const LEEWAY_MS: u64 = 25;

/// A delayed message. Its fault is complete once the time of arrival is known.
struct Late {
    fault: Fault,
    sent_ms: u64,
    hash: u64,
}

/// A client of the plan, and the time of its last answer in milliseconds.
type Scripted = (u64, ClientPlan);

fn invoke((free_ms, client): &mut Scripted, at_ms: u64, operation: Json) {
    client.operations.push(Step { after_ms: at_ms - *free_ms, operation });
    *free_ms = at_ms;
}

/// Resets a plan without faults to the single operation that starts every search. Every message takes one millisecond.
pub(crate) fn write_first<E: Explored>(system: &E, plan: &mut Plan) -> Result<(), serde_json::Error> {
    (plan.latency_ms, plan.sync_ms) = ([1, 1], [0, 0]);
    plan.clients.iter_mut().for_each(|client| client.operations.clear());
    let operation = operation_of(system, &plan.nodes, 0, 0, 0)?;
    plan.clients[0].operations.push(Step { after_ms: FIRST_MS, operation });
    Ok(())
}

fn operation_of<E: Explored>(
    system: &E,
    nodes: &[String],
    client: u8,
    done: u8,
    choice: u8,
) -> Result<Json, serde_json::Error> {
    let mut operation = serde_json::to_value(&system.operations(client, done)[usize::from(choice)])?;
    if system.must_name_nodes() {
        operation["at"] = nodes[usize::from(client) % nodes.len()].clone().into();
    }
    Ok(operation)
}

/// Writes the moves into a plan whose [first operation](write_first) ends at `first_ended_ms`.
pub(crate) fn write<E: Explored>(
    system: &E,
    mut world: World<E>,
    found: &Found,
    first_ended_ms: u64,
    plan: &mut Plan,
) -> Result<(), serde_json::Error> {
    let mut clients: Vec<Scripted> = plan.clients.iter().map(|_| (0, ClientPlan { operations: Vec::new() })).collect();
    clients[0] = (first_ended_ms, plan.clients[0].clone());
    let mut script = Script {
        nodes: &plan.nodes,
        now: BEGINS_MS,
        awaited_since: None,
        faults: Vec::new(),
        late: Vec::new(),
        clients,
    };

    if let Some((slow, bound)) = found.variant.slow {
        script.add_drift(slow, bound);
    }
    if let Some(node) = world.isolated() {
        let sides = vec![vec![plan.nodes[usize::from(node)].clone()]];
        script.faults.push(fault_at(0, LASTING_MS, FaultKind::Partition(Partition { sides })));
    }

    for step in &found.moves {
        let before = world.time();
        script.add(system, &world, *step)?;
        let was_waiting: Vec<bool> = (0..script.clients.len() as u8).map(|client| world.is_waiting(client)).collect();
        world.make(system, *step);
        script.now += milliseconds(world.time() - before);

        // A client's next operation is timed from its last answer.
        for (client, was_waiting) in (0..).zip(was_waiting) {
            if was_waiting && !world.is_waiting(client) {
                script.clients[usize::from(client)].0 = script.now;
            }
        }
        if world.is_quiet() {
            script.now += REST_MS;
        }
    }

    let Script { now, mut faults, late, clients, .. } = script;
    faults.extend(late.into_iter().map(|late| late.fault));
    for (id, fault) in (0..).zip(&mut faults) {
        (fault.id, fault.seed) = (id, id.into());
    }

    plan.clients = clients.into_iter().map(|(_, client)| client).collect();
    plan.faults = faults;
    plan.stop_ms = now + 300;
    Ok(())
}

/// The operations and faults of the plan up to now.
struct Script<'a> {
    nodes: &'a [String],
    /// In milliseconds.
    now: u64,
    /// The start of the previous move, if that was [`Move::Await`].
    awaited_since: Option<u64>,
    faults: Vec<Fault>,
    late: Vec<Late>,
    clients: Vec<Scripted>,
}

impl Script<'_> {
    /// Lets the clock of one node run slow, and all others fast.
    fn add_drift(&mut self, slow: u8, bound: f64) {
        for (at, node) in (0..).zip(self.nodes) {
            let rate = if at == slow { 1.0 - bound } else { 1.0 + bound };
            let fault = FaultKind::ClockDrift(ClockDrift { nodes: vec![node.clone()], rate });
            self.faults.push(fault_at(self.now - REST_MS, LASTING_MS, fault));
        }
    }

    /// Adds a move. `world` is the state before it.
    fn add<E: Explored>(&mut self, system: &E, world: &World<E>, step: Move) -> Result<(), serde_json::Error> {
        let awaited_since = self.awaited_since.take();

        match step {
            Move::Deliver => self.now += 1,
            Move::Await(_) => self.awaited_since = Some(self.now),
            Move::Invoke(client, choice) => {
                let operation = operation_of(system, self.nodes, client, world.done(client), choice)?;
                invoke(&mut self.clients[usize::from(client)], self.now, operation);
            }
            Move::Hold(at) | Move::Copy(at) => {
                let fault = late_message(system, world, at, matches!(step, Move::Copy(_)), self.nodes);
                // Messages in flight were sent in this millisecond. A client sends in the next one. An awaited message
                // follows a random timeout, which may be shorter in the plan.
                let since = awaited_since.unwrap_or(self.now);
                let fault = fault_at(since, self.now - since + 2, FaultKind::LateMessage(fault));
                let hash = world.in_flight()[usize::from(at)].hash();
                self.late.push(Late { fault, sent_ms: since, hash });
            }
            Move::Release(at) => self.release(world.held()[usize::from(at)].hash()),
            Move::CatchUp => {
                // Faults end with the last operation, and this violation needs none of its own.
                let operation = operation_of(system, self.nodes, 0, world.done(0), 0)?;
                invoke(&mut self.clients[0], self.now, operation);
            }
            Move::Rejoin => self.end(world.isolated()),
            Move::Resume(node) => self.end(Some(node)),
            Move::Restart(node) if world.activity(node) == Activity::Down => self.end(Some(node)),
            other => {
                if let Move::Kill(node, kept) = other {
                    self.lose_unsent(system, world, node, kept);
                }
                if let Some((fault, lasts_ms, pause_ms)) = fault_of(other, self.nodes) {
                    self.faults.push(fault_at(self.now, lasts_ms, fault));
                    self.now += pause_ms;
                }
            }
        }
        Ok(())
    }

    /// Ends the lasting fault that names only this node.
    fn end(&mut self, node: Option<u8>) {
        let only: Vec<String> = node.map(|node| self.nodes[usize::from(node)].clone()).into_iter().collect();
        let is_meant = |fault: &&mut Fault| match &fault.fault {
            FaultKind::Partition(Partition { sides }) => sides[0] == only,
            FaultKind::Kill(Kill { nodes }) | FaultKind::Pause(Pause { nodes }) => *nodes == only,
            _ => false,
        };
        if let Some(Fault { begins: Onset::At { at_ms }, lasts_ms, .. }) = self.faults.iter_mut().rev().find(is_meant) {
            *lasts_ms = self.now - *at_ms;
        }
    }

    /// Loses the messages that a dying node does not send. The plan's time runs ahead of the timers of the search, so they
    /// may have been sent a little earlier.
    fn lose_unsent<E: Explored>(&mut self, system: &E, world: &World<E>, node: u8, kept: u8) {
        let own = (0..).zip(world.in_flight()).filter(|(_, message)| message.from == Party::Node(node));
        for (at, _) in own.skip(kept.into()) {
            let lost = LateMessage { count: None, ..late_message(system, world, at, false, self.nodes) };
            self.faults.push(fault_at(self.now - LEEWAY_MS, 2 * LEEWAY_MS, FaultKind::LateMessage(lost)));
        }
        // Messages in flight were sent in this millisecond.
        self.now += 1;
    }

    /// Completes the fault of a delayed message, which arrives now.
    fn release(&mut self, hash: u64) {
        if let Some(at) = self.late.iter().position(|late| late.hash == hash) {
            let Late { mut fault, sent_ms, .. } = self.late.remove(at);
            if let FaultKind::LateMessage(message) = &mut fault.fault {
                message.by_ms = (self.now - sent_ms).max(1);
            }
            self.faults.push(fault);
        }
    }
}

/// The fault that stands for a move, its duration, and the pause after it, in milliseconds.
fn fault_of(step: Move, nodes: &[String]) -> Option<(FaultKind, u64, u64)> {
    let only = |node: u8| vec![nodes[usize::from(node)].clone()];
    match step {
        Move::Restart(node) => Some((FaultKind::Crash(Crash { nodes: only(node) }), 0, REST_MS)),
        Move::Replace(node) => Some((FaultKind::Wipe(Wipe { nodes: only(node) }), 1, REST_MS)),
        Move::Kill(node, _) => Some((FaultKind::Kill(Kill { nodes: only(node) }), LASTING_MS, 0)),
        Move::Pause(node) => Some((FaultKind::Pause(Pause { nodes: only(node) }), LASTING_MS, 0)),
        Move::Isolate(node) => Some((FaultKind::Partition(Partition { sides: vec![only(node)] }), LASTING_MS, 0)),
        Move::Transfer(node) => Some((FaultKind::Transfer(Transfer { node: nodes[usize::from(node)].clone() }), 0, 0)),
        Move::SetClocks => {
            let nodes = nodes.to_vec();
            Some((FaultKind::ClockJump(ClockJump { nodes, by_ms: 5_000 }), LASTING_MS, 0))
        }
        _ => None,
    }
}

/// The fault that delays a message in flight, or a copy of it, until it is released.
fn late_message<E: Explored>(system: &E, world: &World<E>, at: u8, copy: bool, nodes: &[String]) -> LateMessage {
    let named = |party: Party| match party {
        Party::Node(node) => nodes[usize::from(node)].clone(),
        Party::Client(_) => CLIENTS.to_owned(),
    };
    let held = &world.in_flight()[usize::from(at)];
    let kind = system.kind(&held.message);
    let is_like = |other: &&InFlight<E::Message>| {
        (other.from, other.to) == (held.from, held.to) && system.kind(&other.message) == kind
    };
    LateMessage {
        message: Some(kind.to_owned()),
        from: vec![named(held.from)],
        to: vec![named(held.to)],
        nth: world.in_flight()[..=usize::from(at)].iter().filter(is_like).count() as u32,
        count: Some(1),
        by_ms: NEVER_MS,
        copy,
    }
}

fn milliseconds(time: Duration) -> u64 {
    time.as_micros().div_ceil(1_000) as u64
}

fn fault_at(at_ms: u64, lasts_ms: u64, fault: FaultKind) -> Fault {
    Fault { id: 0, seed: 0, begins: Onset::At { at_ms }, lasts_ms, fault }
}
