//! The store as pure steps, for `shakedown explore`.

use std::sync::Arc;
use std::time::Duration;

use shakedown_workloads::{Registers, RegistersOperation};

use crate::system::Address;
use crate::system::explored::{Begin, Clocks, Ended, Explored, Input, Messages, Party};

use super::call::Caller;
use super::message::Packet;
use super::server::{Output, Server, Start, Time};
use super::{Holds, QuorumCache};

pub use crate::parts::cells::explored::Client;

fn time(clocks: Clocks) -> Time {
    Time { now: clocks.monotonic, wall: clocks.wall }
}

fn send(out: Vec<Output>, sent: &mut Messages<Packet>) {
    for output in out {
        match output {
            Output::Send(to, message) => sent.push((Party::Node(to), Packet::Node(message))),
            Output::Reply(to, reply) => sent.push((Party::Client(to.port as u8), Packet::Reply(reply))),
            // Between two steps, the disk holds the same state as the memory.
            Output::Write(_) | Output::Told(..) | Output::Tell(_) => {}
        }
    }
}

impl Explored for QuorumCache {
    type Workload = Registers;
    type Node = Server;
    type Client = Client;
    type Message = Packet;

    fn workload(&self) -> Registers {
        Registers::with_deletes()
    }

    fn operations(&self, client: u8, done: u8) -> Vec<RegistersOperation> {
        let value = i64::from(client) * 10 + i64::from(done) + 1;
        vec![
            RegistersOperation::Write { key: 0, value },
            RegistersOperation::Delete { key: 0 },
            RegistersOperation::Read { key: 0 },
        ]
    }

    fn begin(&self, begin: Begin, disk: Option<&Server>, sent: &mut Messages<Packet>) -> Server {
        let start = Start {
            me: begin.node,
            nodes: begin.nodes,
            records: disk.map(Server::all).into_iter().collect(),
            is_replaced: disk.is_none() && begin.start > 1,
            life: begin.start,
            settings: self.settings,
            bug: self.bug,
        };
        let mut out = Vec::new();
        let server = Server::numbered(start, begin.start, super::COPIES, time(begin.clocks), &mut out);
        send(out, sent);
        server
    }

    fn step(&self, node: &mut Server, input: Input<'_, Packet>, clocks: Clocks, sent: &mut Messages<Packet>) {
        let (mut out, time) = (Vec::new(), time(clocks));
        match input {
            Input::Message(Party::Node(from), Packet::Node(message)) => {
                node.receive(from, message.clone(), time, &mut out);
            }
            Input::Message(Party::Client(client), Packet::Request(request)) => {
                let from = Address { host: Arc::from("clients"), port: client.into() };
                node.request(from, request.clone(), time, &mut out);
            }
            Input::Message(..) => {}
            Input::Timer => node.tick(time, &mut out),
        }
        send(out, sent);
    }

    fn deadline(&self, node: &Server) -> Duration {
        node.deadline()
    }

    fn client(&self, client: u8, nodes: u8) -> Client {
        Client::new(Caller::new((client.into(), 0), client % nodes, nodes, self.settings.holds))
    }

    fn invoke(
        &self,
        client: &mut Client,
        operation: &RegistersOperation,
        clocks: Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Registers>> {
        client.invoke(operation, clocks, sent)
    }

    fn answer(
        &self,
        client: &mut Client,
        input: Input<'_, Packet>,
        clocks: Clocks,
        sent: &mut Messages<Packet>,
    ) -> Option<Ended<Registers>> {
        client.answer(input, clocks, sent)
    }

    fn patience(&self, client: &Client) -> Duration {
        client.due()
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    /// Checks that acknowledged writes are on as many replicas as their quorum demands.
    fn broken(&self, nodes: &[&Server]) -> Option<String> {
        let needed = usize::from(self.settings.writes);
        if self.settings.holds != Holds::Register || needed < 2 {
            return None;
        }
        nodes.iter().flat_map(|node| node.acknowledged()).find_map(|(key, version)| {
            let holders = nodes.iter().filter(|node| node.has(key, version)).count();
            let sentence =
                || format!("a write of key {key} was acknowledged, but only {holders} of the replicas have it");
            (holders < needed).then(sentence)
        })
    }
}
