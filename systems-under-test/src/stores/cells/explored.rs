//! The client of the store as pure steps, for `shakedown explore`.

use std::time::Duration;

use shakedown_workloads::{Registers, RegistersOperation};

use crate::stores::store::client::map;
use crate::system::explored::{Clocks, Ended, Input, Messages, Party};

use super::call::{ATTEMPT, Call, Caller, Step, number};
use super::client::CellPacket;

/// A client with the time at which its current attempt ends.
#[derive(Clone, Hash)]
pub struct Client {
    caller: Caller,
    due: Duration,
}

impl Client {
    /// Creates an idle client.
    pub fn new(caller: Caller) -> Client {
        Client { caller, due: Duration::MAX }
    }

    /// The time of the next [`Input::Timer`].
    pub(crate) fn due(&self) -> Duration {
        self.due
    }

    /// Starts an operation.
    pub fn invoke<P: CellPacket>(
        &mut self,
        operation: &RegistersOperation,
        clocks: Clocks,
        sent: &mut Messages<P>,
    ) -> Option<Ended<Registers>> {
        let call = match *operation {
            RegistersOperation::Read { key } => Call::Read { key, local: false },
            RegistersOperation::Write { key, value } => Call::Write { key, value: Some(value) },
            RegistersOperation::Delete { key } => Call::Write { key, value: None },
        };
        let step = self.caller.begin(call, clocks.wall);
        self.carry_out(step, clocks, sent)
    }

    /// Handles a message or a timeout.
    pub fn answer<P: CellPacket + Clone>(
        &mut self,
        input: Input<'_, P>,
        clocks: Clocks,
        sent: &mut Messages<P>,
    ) -> Option<Ended<Registers>> {
        let step = match input {
            Input::Message(_, packet) => self.caller.reply(&packet.clone().into_reply()?, clocks.wall, || 0)?,
            Input::Timer => self.caller.timeout(clocks.wall, || 0),
        };
        self.carry_out(step, clocks, sent)
    }

    fn carry_out<P: CellPacket>(
        &mut self,
        step: Step,
        clocks: Clocks,
        sent: &mut Messages<P>,
    ) -> Option<Ended<Registers>> {
        match step {
            Step::Send(node, request) => {
                self.due = clocks.monotonic + ATTEMPT;
                sent.push((Party::Node(node), P::request(request)));
                None
            }
            Step::Done(outcome) => Some(map(outcome, |values| number(&values))),
        }
    }
}
