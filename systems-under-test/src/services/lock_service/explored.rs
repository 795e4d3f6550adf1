//! The lock and its resource as pure steps, for `shakedown explore`.

use std::hash::{Hash, Hasher};
use std::time::Duration;

use shakedown_workloads::Set;
use shakedown_workloads::set::SetOperation;

use crate::clients::route::Route;
use crate::runtime::stepped::explored::unique_value;
use crate::runtime::stepped::{Stepped, stepped_nodes};
use crate::system::explored::{Clocks, Ended, Explored, Input, Messages, Party};

use super::LockService;
use super::call::{Caller, Step};
use super::client::ATTEMPT;
use super::message::{Packet, Process};
use super::node::LockNode;
use super::server::Server;

/// A node with its disk.
#[derive(Clone)]
pub struct Node {
    stepped: Stepped<LockNode>,
}

/// The disk also holds a grant that was released.
impl Hash for Node {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (&self.stepped, &self.stepped.disk).hash(hasher);
    }
}

impl Node {
    /// The identifier under which the node held the lock after its last step.
    fn holding(&self) -> Option<Process> {
        self.stepped.protocol.server.holding(self.stepped.time.now)
    }
}

/// A client with the time at which its current attempt or pause ends.
#[derive(Clone, Hash)]
pub struct Client {
    caller: Caller,
    due: Duration,
    is_pausing: bool,
    /// The number of redirections since time last passed.
    redirections: u8,
}

/// Messages take no time in a search, so two nodes that name each other as the holder would pass a client back and forth
/// forever. After this many redirections, the client waits.
const REDIRECTIONS: u8 = 2;

impl Client {
    fn carry_out(&mut self, step: Step, now: Duration, sent: &mut Messages<Packet>) -> Option<Ended<Set>> {
        self.is_pausing = matches!(step, Step::Pause(_));
        match step {
            Step::Send(node, packet) => {
                self.due = now + ATTEMPT;
                sent.push((Party::Node(node), packet));
            }
            Step::Pause(pause) => self.due = now + pause,
            Step::Done(outcome) => return Some(outcome),
        }
        None
    }
}

impl Explored for LockService {
    type Workload = Set;
    type Node = Node;
    type Client = Client;
    type Message = Packet;

    fn workload(&self) -> Set {
        Set
    }

    fn operations(&self, client: u8, done: u8) -> Vec<SetOperation> {
        vec![SetOperation::Add { element: unique_value(client, done) }, SetOperation::Read]
    }

    stepped_nodes!(|system, _| (system.policy, system.bug));

    fn client(&self, client: u8, nodes: u8) -> Client {
        Client {
            caller: Caller::new(client % nodes, nodes, Route::default()),
            due: Duration::MAX,
            is_pausing: false,
            redirections: 0,
        }
    }

    fn serves_clients(&self, node: u8, nodes: u8) -> bool {
        node < nodes - 1
    }

    fn invoke(
        &self,
        client: &mut Client,
        operation: &SetOperation,
        clocks: Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Set>> {
        let step = client.caller.begin(operation, clocks.monotonic);
        client.carry_out(step, clocks.monotonic, sent)
    }

    fn answer(
        &self,
        client: &mut Client,
        input: Input<'_, Packet>,
        clocks: Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Set>> {
        let (now, is_reply) = (clocks.monotonic, matches!(input, Input::Message(..)));
        let step = match (input, client.is_pausing) {
            (Input::Message(_, packet), false) => match client.caller.reply(packet.clone(), now)? {
                Step::Send(..) if client.redirections == REDIRECTIONS => Step::Pause(ATTEMPT),
                step => step,
            },
            (Input::Message(..), true) => return None,
            (Input::Timer, false) => client.caller.timeout(now),
            (Input::Timer, true) => client.caller.attempt(now),
        };
        let is_redirected = is_reply && matches!(step, Step::Send(..));
        client.redirections = if is_redirected { client.redirections + 1 } else { 0 };
        client.carry_out(step, now, sent)
    }

    fn patience(&self, client: &Client) -> Duration {
        client.due
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.into()
    }

    /// With fencing, a holder is either cut off, or the process that the lock server would cut off next.
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        if !self.policy.fences {
            return None;
        }

        let Server { voter, resource, .. } = &nodes.last()?.stepped.protocol.server;
        // A grant without a time limit is held at any time.
        let is_granted = |process| voter.is_held_by(process, Duration::MAX - Duration::from_secs(1));
        let mut holders = nodes.iter().filter_map(|node| node.holding());
        let holder = holders.find(|holder| !resource.refuses(*holder) && !is_granted(*holder))?;
        Some(format!("n{} holds the lock and can use the resource, but fencing would not cut it off", holder.node + 1))
    }

    /// With leases, no two running nodes hold the lock.
    fn broken_among_running(&self, running: &[&Node]) -> Option<String> {
        if self.policy.fences {
            return None;
        }

        let mut holders = running.iter().filter_map(|node| node.holding());
        let (one, other) = holders.next().zip(holders.next())?;
        Some(format!("n{} and n{} both hold the lock", one.node + 1, other.node + 1))
    }
}
