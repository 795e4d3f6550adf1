//! The moves of a search, and the rules that decide which of them are worth trying in a state.

use std::ops::Range;

use shakedown_system::explored::{Explored, Party};

use crate::explorer::scope::Bounds;
use crate::explorer::world::{Activity, World};

/// A possible next event. A message is given by its index among the messages in flight, or among the delayed ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Move {
    /// Delivers all messages in flight.
    Deliver,
    /// A client invokes one of its possible next operations: the client and the position of the operation.
    Invoke(u8, u8),
    /// Delays a message until it is released.
    Hold(u8),
    /// Delays a copy of a message. The message itself is delivered.
    Copy(u8),
    /// Delivers a delayed message.
    Release(u8),
    /// Restarts the process of a node, or starts it again after [`Move::Kill`].
    Restart(u8),
    /// Restarts the process of a node with an empty disk.
    Replace(u8),
    /// Stops a process that has sent only this many of its messages in flight.
    Kill(u8, u8),
    /// Pauses a process, and lets a second pass. Its messages wait for it.
    Pause(u8),
    /// Lets a paused process continue.
    Resume(u8),
    /// Drops all messages between a node and its peers. Clients still reach it.
    Isolate(u8),
    /// Ends the isolation.
    Rejoin,
    /// Moves all wall clocks ahead, by more than any session lasts.
    SetClocks,
    /// Lets time pass until the next timer fires.
    Tick,
    /// Lets so much time pass that every timeout fires. Delayed messages stay delayed.
    Wait,
    /// The operator asks for a transfer of the leadership to a node.
    Transfer(u8),
    /// Lets time pass until a node sends a message. It saves the many single timers before a new machine acts.
    Await(u8),
    /// Lets time pass until all nodes have caught up. It is a violation if they do not.
    CatchUp,
}

/// The possible next moves, each with the remaining bounds and its number of disturbances.
pub(crate) fn moves<E: Explored>(
    system: &E,
    world: &World<E>,
    left: Bounds,
    (nodes, clients): (u8, u8),
) -> Vec<(Move, Bounds, usize)> {
    let mut all = Vec::new();
    if left.operations == 0 && (0..clients).all(|client| !world.is_waiting(client)) {
        // No later operation could observe a difference.
        return all;
    }
    if !world.is_quiet() {
        all.push((Move::Deliver, left, 0));
    }
    add_delays(&mut all, world, left);
    add_stops(&mut all, world, left, nodes);
    if world.is_quiet() {
        add_restarts(&mut all, world, left, nodes);
        add_operations(&mut all, system, world, left, (nodes, clients));
        add_isolation(&mut all, world, left, nodes);
        add_timers(&mut all, world, left);
        add_transfers(&mut all, left, nodes);
        add_readmission(&mut all, world, left);
    }
    all
}

/// The positions of messages or operations in a list.
fn places(count: usize) -> Range<u8> {
    0..count as u8
}

fn add_delays<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds) {
    if left.held > 0 {
        let less = Bounds { held: left.held - 1, ..left };
        // Delaying a request is the same as invoking it later.
        let is_request = |at: &u8| matches!(world.in_flight()[usize::from(*at)].from, Party::Client(_));
        let late = places(world.in_flight().len()).filter(|at| !is_request(at));
        all.extend(late.map(|at| (Move::Hold(at), less, 1)));
        if left.copies > 0 {
            let less = Bounds { copies: left.copies - 1, ..less };
            all.extend(places(world.in_flight().len()).map(|at| (Move::Copy(at), less, 1)));
        }
    }
    all.extend(places(world.held().len()).map(|at| (Move::Release(at), left, 1)));
}

/// A process can stop between any two of its messages, and pause between any two of its steps.
fn add_stops<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds, nodes: u8) {
    for node in 0..nodes {
        let involves = |party: Party| party == Party::Node(node);
        match world.activity(node) {
            Activity::Runs => {}
            Activity::Paused if world.is_quiet() => {
                all.push((Move::Resume(node), left, 0));
                continue;
            }
            Activity::Down if world.is_quiet() && left.returns > 0 => {
                all.push((Move::Restart(node), Bounds { returns: left.returns - 1, ..left }, 1));
                continue;
            }
            Activity::Paused | Activity::Down => continue,
        }
        let sent = world.in_flight().iter().filter(|message| involves(message.from)).count();
        if left.kills > 0 && (sent > 0 || world.is_quiet()) {
            let less = Bounds { kills: left.kills - 1, ..left };
            all.extend(places(sent + 1).map(|kept| (Move::Kill(node, kept), less, 1)));
        }
        // A pause while other nodes exchange messages is the same as one that begins with its next message.
        let is_next = world.is_quiet() || world.in_flight().iter().any(|message| involves(message.to));
        if left.pauses > 0 && is_next && world.held().is_empty() {
            all.push((Move::Pause(node), Bounds { pauses: left.pauses - 1, ..left }, 1));
        }
    }
}

fn add_restarts<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds, nodes: u8) {
    if left.restarts == 0 {
        return;
    }
    let less = Bounds { restarts: left.restarts - 1, ..left };
    // Restarting a node matters only if a delayed message involves it.
    let matters = |node: &u8| {
        let party = Party::Node(*node);
        world.held().is_empty() || world.held().iter().any(|late| late.from == party || late.to == party)
    };
    if left.restarts > left.replaced {
        all.extend((0..nodes).filter(matters).map(|node| (Move::Restart(node), less, 1)));
    }
    if left.replaced > 0 {
        // Losing a disk matters even if no message is delayed: the node sends other messages afterwards.
        let less = Bounds { replaced: left.replaced - 1, ..less };
        let frail = world.replaced().map_or(0..nodes, |node| node..node + 1);
        all.extend(frail.map(|node| (Move::Replace(node), less, 1)));
    }
}

fn add_transfers(all: &mut Vec<(Move, Bounds, usize)>, left: Bounds, nodes: u8) {
    if left.transfers > 0 {
        let less = Bounds { transfers: left.transfers - 1, ..left };
        all.extend((0..nodes).map(|node| (Move::Transfer(node), less, 1)));
    }
}

/// A machine with a new disk rejoins step by step, so that late messages can arrive in between.
fn add_readmission<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds) {
    let Some(node) = world.replaced() else { return };

    if left.awaits > 0 && world.isolated() != Some(node) {
        all.push((Move::Await(node), Bounds { awaits: left.awaits - 1, ..left }, 0));
    }
    if left.must_catch_up && world.isolated().is_none() && world.held().is_empty() {
        all.push((Move::CatchUp, Bounds::default(), 0));
    }
}

fn add_operations<E: Explored>(
    all: &mut Vec<(Move, Bounds, usize)>,
    system: &E,
    world: &World<E>,
    left: Bounds,
    (nodes, clients): (u8, u8),
) {
    if left.operations == 0 {
        return;
    }
    let less = Bounds { operations: left.operations - 1, ..left };
    // Clients of the same node are interchangeable. A later client is used only while the earlier ones are waiting.
    let is_free = |client: &u8| !world.is_waiting(*client);
    let is_next = |client: &u8| (client % nodes..*client).step_by(nodes.into()).all(|other| !is_free(&other));
    let is_served = |client: &u8| system.serves_clients(client % nodes, nodes);
    for client in (0..clients).filter(|client| is_served(client) && is_free(client) && is_next(client)) {
        let offered = system.operations(client, world.done(client)).len();
        // The first client of a node may invoke anything. Later ones only read, and so does the last operation:
        // a write that nobody reads shows nothing.
        let choices = places(offered).skip(if client < nodes && left.operations > 1 { 0 } else { offered - 1 });
        all.extend(choices.map(|choice| (Move::Invoke(client, choice), less, 1)));
    }
}

fn add_isolation<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds, nodes: u8) {
    if world.isolated().is_some() {
        all.push((Move::Rejoin, left, 1));
    } else if left.isolated > 0 {
        let less = Bounds { isolated: left.isolated - 1, ..left };
        all.extend((0..nodes).map(|node| (Move::Isolate(node), less, 1)));
    }
}

/// Time matters only while a node is isolated or down, or a message is delayed.
fn add_timers<E: Explored>(all: &mut Vec<(Move, Bounds, usize)>, world: &World<E>, left: Bounds) {
    let has_late_messages = !world.held().is_empty();
    if left.clocks > 0 && has_late_messages {
        all.push((Move::SetClocks, Bounds { clocks: left.clocks - 1, ..left }, 1));
    }
    if left.ticks > 0 && (world.isolated().is_some() || world.has_been_killed() || has_late_messages) {
        all.push((Move::Tick, Bounds { ticks: left.ticks - 1, ..left }, 0));
    }
    if left.waits > 0 && has_late_messages {
        all.push((Move::Wait, Bounds { waits: left.waits - 1, ..left }, 1));
    }
}
