//! A node: passes packets and time to the `Server`. A holder's messages leave at once, and answers after the sync.

use std::sync::Arc;
use std::time::Duration;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::journal::Journal;
use crate::runtime::stepped::unhashed::Unhashed;
use crate::runtime::{Boot, Context, Durability, Needs, Protocol, driver, storage};
use crate::system::{Address, Failure, Node};

use super::message::{Packet, Process, Record};
use super::policy::Policy;
use super::server::{Server, Start};
use super::{Bug, Output, PORT};

/// Runs a node until its process ends.
pub async fn serve(node: Node, policy: Policy, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    // The journal keeps all records, since runs are short.
    let opened = storage::open(&node.disk, None).await?;
    driver::run::<LockNode>(node, socket, opened.into(), (policy, bug)).await
}

#[derive(Clone, Hash)]
pub(super) struct LockNode {
    pub server: Server,
    out: Unhashed<Vec<Output>>,
}

/// The answers that the server has collected in this batch.
pub(super) struct Answers;

impl Protocol for LockNode {
    type Config = (Policy, Option<Bug>);
    type Packet = Packet;
    type Output = Answers;
    type Storage = Journal<Record>;
    type Proof = ();

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> LockNode {
        let Boot { config: (policy, bug), found, chance } = boot;
        let process = Process { node: cx.host.me, start: cx.host.start };
        let start = Start { process, cluster: Arc::clone(&cx.host.cluster), policy, bug, chance };

        let mut server = Server::new(start, found.iter(), cx.time);
        server.tune(cx.host.terms.tuning);
        LockNode { server, out: Unhashed::default() }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        self.server.receive(from, packet, cx.time, &mut self.out.0);
    }

    fn deadline(&self) -> Duration {
        self.server.due()
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        self.server.settle(cx.time, &mut self.out.0, &mut |to, packet| cx.send(to, &packet));

        // The server has one list of answers, so the next batch must not begin before they have left.
        for record in self.server.records.drain(..) {
            cx.write(record, Durability::Barrier);
        }
        cx.output(Needs::Everything, Answers);
    }

    fn emit(&mut self, _: Answers, cx: &mut Context<Self>) {
        self.server.synced(&mut |to, packet| cx.send(to, &packet));
    }
}

impl ShowState for LockNode {
    fn show_state(&self, state: &mut ShownState) {
        self.server.show_state(state);
    }
}
