//! The client of the store as pure steps, for `shakedown explore`.

use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::runtime::stepped::explored::unique_value;
use crate::system::explored::{Clocks, Ended, Input, Messages, Party};

use super::call::{ATTEMPT, Caller, Options, Step};
use super::client::{Heard, Trust, TrustsEachNode, elements, map};
use super::message::StoreOperation;

/// A single list, so that all operations conflict.
pub(crate) const WORKLOAD: Append = Append { keys: 1 };

/// The possible next operations of a client.
pub fn operations(client: u8, done: u8) -> Vec<AppendOperation> {
    vec![AppendOperation::Append { key: 0, piece: unique_value(client, done) }, AppendOperation::Get { key: 0 }]
}

/// A client with the time at which its current attempt ends.
#[derive(Clone, Hash)]
pub struct Client<T = TrustsEachNode> {
    caller: Caller,
    trust: T,
    due: Duration,
}

impl<T> Client<T> {
    /// Creates the client with this number. It first asks the node `home`, one of the `nodes` nodes with data.
    pub fn new(client: u8, (home, nodes): (u8, u8), options: Options, trust: T) -> Client<T> {
        Client { caller: Caller::new(u64::from(client) + 1, nodes, options, home), trust, due: Duration::MAX }
    }

    /// The time of the next [`Input::Timer`].
    pub(crate) fn due(&self) -> Duration {
        self.due
    }

    /// Starts an operation.
    pub fn invoke<P>(
        &mut self,
        operation: &AppendOperation,
        clocks: Clocks,
        sent: &mut Messages<P>,
    ) -> Option<Ended<Append>>
    where
        T: Trust<P>,
    {
        let own = match *operation {
            AppendOperation::Get { key } => StoreOperation::Read { key },
            AppendOperation::Append { key, piece } => StoreOperation::Append { key, element: piece },
        };
        let step = self.caller.begin(own, clocks.wall);
        self.carry_out(step, clocks, sent)
    }

    /// Handles a message or a timeout.
    pub fn answer<P: Clone>(
        &mut self,
        input: Input<'_, P>,
        clocks: Clocks,
        sent: &mut Messages<P>,
    ) -> Option<Ended<Append>>
    where
        T: Trust<P>,
    {
        let step = match input {
            Input::Message(Party::Node(from), packet) => match self.trust.hear_from(from, packet.clone()) {
                Heard::TooLittle => return None,
                Heard::Reply(reply) => self.caller.reply(&reply, clocks.wall)?,
                Heard::Contradiction => self.caller.contradiction(clocks.wall),
            },
            Input::Message(Party::Client(_), _) => return None,
            Input::Timer => self.caller.timeout(clocks.wall, 0),
        };
        self.carry_out(step, clocks, sent)
    }

    fn carry_out<P>(&mut self, step: Step, clocks: Clocks, sent: &mut Messages<P>) -> Option<Ended<Append>>
    where
        T: Trust<P>,
    {
        match step {
            Step::Send(node, request) => {
                self.due = clocks.monotonic + ATTEMPT;
                sent.extend(self.trust.ask(node, request).into_iter().map(|(to, packet)| (Party::Node(to), packet)));
            }
            Step::Pause(pause) => self.due = clocks.monotonic + pause,
            Step::Done(outcome) => return Some(map(outcome, elements)),
        }
        None
    }
}

/// Implements the methods of `Explored` that concern the workload and a waiting [`Client`].
macro_rules! store_clients {
    () => {
        fn workload(&self) -> Append {
            $crate::stores::store::explored::WORKLOAD
        }

        fn operations(&self, client: u8, done: u8) -> Vec<AppendOperation> {
            $crate::stores::store::explored::operations(client, done)
        }

        fn must_name_nodes(&self) -> bool {
            true
        }

        $crate::runtime::stepped::stepped_clients!();
    };
}

pub(crate) use store_clients;
