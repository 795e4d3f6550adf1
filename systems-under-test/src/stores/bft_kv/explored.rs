//! The store as pure steps, for `shakedown explore`. No node lies, but one may lose its disk.

use std::collections::BTreeSet;
use std::time::Duration;

use shakedown_workloads::{Append, AppendOperation};

use crate::consensus::pbft::{Digest, Output, PbftEvent, Sequence, Size};
use crate::runtime::stepped::explored::pairs;
use crate::runtime::stepped::{Observer, Stepped, stepped_nodes};
use crate::stores::store::explored::{Client, store_clients};
use crate::system::explored::{Explored, Input, Messages};

use super::client::EqualAnswers;
use super::message::Packet;
use super::node::{Action, BftNode};
use super::{BftKv, client_options};

/// A node with its disk.
#[derive(Clone, Hash)]
pub struct Node {
    stepped: Stepped<BftNode, Executed>,
}

/// The batches that any process of a node has executed.
type Executed = BTreeSet<(Sequence, Digest)>;

impl Observer<BftNode> for Executed {
    fn observe(&mut self, action: &Action) {
        if let Action::Protocol(Output::Tell(PbftEvent::Executed(sequence, _, batch))) = *action {
            self.insert((sequence, batch));
        }
    }
}

impl Explored for BftKv {
    type Workload = Append;
    type Node = Node;
    type Client = Client<EqualAnswers>;
    type Message = Packet;

    store_clients!();

    stepped_nodes!(|system, _| system.bug);

    fn client(&self, client: u8, nodes: u8) -> Client<EqualAnswers> {
        let answers = EqualAnswers::new(Size(nodes), self.reads, self.bug);
        Client::new(client, (client % nodes, nodes), client_options(), answers)
    }

    fn kind(&self, message: &Packet) -> &'static str {
        message.kind().unwrap_or("message")
    }

    /// No two nodes execute different batches with the same number.
    fn broken(&self, nodes: &[&Node]) -> Option<String> {
        pairs(nodes).find_map(|[(one, mine), (other, theirs)]| {
            let differs = |(sequence, batch): &&(Sequence, Digest)| {
                theirs.stepped.observed.iter().any(|other| other.0 == *sequence && other.1 != *batch)
            };
            let (sequence, _) = mine.stepped.observed.iter().find(differs)?;
            Some(format!("n{one} and n{other} executed different batches with number {sequence}"))
        })
    }
}
