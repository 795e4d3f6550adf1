//! Describes a counterexample in sentences, one line for each event.

use shakedown_checkers::history::NEVER;
use shakedown_checkers::{History, OperationId, Value};
use shakedown_system::explored::{Explored, Party};

use shakedown_workloads::{Invocation, Workload};

use crate::explorer::world::{InFlight, Move, World};

fn name(party: Party) -> String {
    match party {
        Party::Node(node) => format!("n{}", node + 1),
        Party::Client(client) => format!("client {client}"),
    }
}

/// Describes the moves from the start, and the outcome of each operation.
pub(crate) fn describe<E: Explored>(system: &E, mut world: World<E>, moves: &[Move]) -> Vec<String> {
    let mut lines = Vec::new();
    if let Some(node) = world.isolated() {
        lines.push(format!("n{} has been cut off from its peers since the start", node + 1));
    }

    let mut before = world.history();
    let mut ticked = false;
    for step in moves {
        let message = |one: &InFlight<E::Message>| {
            format!("{} from {} to {}", system.kind(&one.message), name(one.from), name(one.to))
        };
        let line = match *step {
            Move::Deliver => None,
            Move::Invoke(client, choice) => {
                let planned = system.operations(client, world.done(client)).swap_remove(choice.into());
                let Invocation { function, value, .. } =
                    E::Workload::invocation(&E::Workload::resolve(&planned, &Default::default()));
                let value = if value == Value::Nil { String::new() } else { format!(" {value}") };
                Some(format!("client {client} asks n{} to {function}{value}", client % world.nodes() + 1))
            }
            Move::Hold(at) => Some(format!("{} is delayed", message(&world.in_flight()[usize::from(at)]))),
            Move::Copy(at) => Some(format!("a copy of {} is delayed", message(&world.in_flight()[usize::from(at)]))),
            Move::Release(at) => Some(format!("the delayed {} arrives", message(&world.held()[usize::from(at)]))),
            Move::Restart(node) => Some(format!("n{} restarts", node + 1)),
            Move::Replace(node) => Some(format!("n{} restarts with an empty disk", node + 1)),
            Move::Kill(node, kept) => {
                let unsent = world.in_flight().iter().filter(|one| one.from == Party::Node(node)).skip(kept.into());
                let unsent: Vec<String> =
                    unsent.map(|one| format!("{} to {}", system.kind(&one.message), name(one.to))).collect();
                let before =
                    if unsent.is_empty() { String::new() } else { format!(" before it sends {}", unsent.join(", ")) };
                Some(format!("n{} dies{before}", node + 1))
            }
            Move::Pause(node) => Some(format!("n{} pauses, and 1 s passes", node + 1)),
            Move::Resume(node) => Some(format!("n{} continues", node + 1)),
            Move::Isolate(node) => Some(format!("n{} is cut off from its peers", node + 1)),
            Move::Rejoin => Some("all nodes reach each other again".to_owned()),
            Move::SetClocks => Some("all clocks are set 5 s ahead".to_owned()),
            Move::Tick => (!ticked).then(|| "time passes, and timers fire".to_owned()),
            Move::Wait => Some("5 s pass".to_owned()),
            Move::Transfer(node) => Some(format!("the operator asks for n{} as the leader", node + 1)),
            Move::Await(node) => Some(format!("time passes until n{} sends a message", node + 1)),
            Move::CatchUp => Some("the nodes get up to 5 s to catch up".to_owned()),
        };
        ticked = *step == Move::Tick || ticked && *step == Move::Deliver;
        lines.extend(line);
        world.make(system, *step);
        let history = world.history();
        lines.extend(ended(&before, &history));
        before = history;
    }
    lines
}

/// Describes the operations that ended between two versions of a history.
fn ended(before: &History, after: &History) -> Vec<String> {
    let open = |id: OperationId| id.row() >= before.len() || before.operation(id).completed() == NEVER;
    let new = after.operations().filter(|operation| operation.completed() != NEVER && open(operation.id()));
    new.map(|operation| {
        let (function, outcome) = (operation.function(), format!("{:?}", operation.outcome()).to_lowercase());
        format!("  client {}: {function} ends {outcome}: {}", operation.process(), operation.result())
    })
    .collect()
}
