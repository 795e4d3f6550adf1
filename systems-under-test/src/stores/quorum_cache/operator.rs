//! Administrative commands of the store: membership changes of the ring.
//!
//! One operator runs the commands in turn and remembers the latest view, as a control plane does. So the views form one
//! sequence without any consensus among the nodes. `server/membership.rs` says why its steps lose no write.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use crate::clients::asker::Asker;
use crate::consensus::node_set::NodeSet;
use crate::system::{Client, Command, Failure};

use super::epoch::Epochs;
use super::message::Packet;
use super::ring::{NodeId, View};
use super::{PORT, Settings};

/// The time limit of a command. An incomplete change is safe. The same command continues it, and any other replaces it.
const PATIENCE: Duration = Duration::from_secs(1);
/// The interval after which the operator asks the nodes again.
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The supported commands.
pub(crate) const COMMANDS: &[&str] = &["remove", "add", "reconfigure"];

/// Changes the members of the ring. Nodes that are removed may be dead, if they are fewer than any quorum. A
/// quorum that depends on zones may be a single node.
pub(super) async fn operate(client: Client, command: Command, settings: Settings) -> Result<(), Failure> {
    let mut operator = Operator::new(client, settings);
    let current = operator.view.members.clone();
    let wanted = members_after(&command, &operator.client, &current)?;

    if wanted != current {
        // The next ring needs quorums at once, so the change starts only when its new members respond.
        let joining: NodeSet = wanted.difference(&current).copied().collect();
        operator.wait_for(|_, responses| joining.without(responses.in_view)).await?;

        operator.issue_view(current, Some(wanted.clone()));
        operator.wait_for(Operator::obstacles_to_handover).await?;
    }

    let members: NodeSet = wanted.iter().copied().collect();
    operator.issue_view(wanted, None);
    operator.wait_for(|_, responses| members.without(responses.in_view)).await
}

/// The members that the ring has after a command. Unknown names are ignored.
fn members_after(command: &Command, client: &Client, members: &BTreeSet<NodeId>) -> Result<BTreeSet<NodeId>, Failure> {
    let positions = command.nodes.iter().filter_map(|name| client.cluster.iter().position(|known| **known == **name));
    let named: BTreeSet<NodeId> = positions.map(|position| position as NodeId).collect();

    let after = match command.name {
        "remove" => members - &named,
        "add" => members | &named,
        "reconfigure" => named,
        other => return Err(format!("unsupported command: {other}").into()),
    };

    if after.is_empty() {
        return Err("the change would leave no members".into());
    }
    Ok(after)
}

/// The state of one command.
struct Operator {
    client: Client,
    asker: Asker,
    settings: Settings,
    deadline: Duration,
    /// The latest view.
    view: View,
    /// The same view, for the next command.
    memory: Arc<Mutex<View>>,
}

/// The nodes that have responded to the latest view.
#[derive(Default)]
struct Responses {
    in_view: NodeSet,
    /// Those among them that have all their own data, and have completed their handover.
    ready: NodeSet,
    /// The merge of the epochs in all responses.
    epochs: Epochs,
}

impl Responses {
    /// A response counts only while its node has the same disk. A new disk may be refilled in an earlier view, but only
    /// by nodes that have yet to respond, and whose responses then show that disk.
    fn add(&mut self, node: NodeId, is_ready: bool, epochs: &Epochs) {
        for lost in self.epochs.join(epochs) {
            self.in_view.remove(lost);
            self.ready.remove(lost);
        }

        if epochs.of(node).is_on_disk_of(self.epochs.of(node)) {
            self.in_view.insert(node);
            if is_ready {
                self.ready.insert(node);
            }
        }
    }
}

impl Operator {
    fn new(client: Client, settings: Settings) -> Operator {
        let nodes = client.cluster.len() as NodeId;
        let memory = client.terms().operator.get_or_insert_with(|| Mutex::new(View::first(nodes)));
        let view = memory.lock().unwrap_or_else(PoisonError::into_inner).clone();

        let asker = Asker::new(&client, PORT);
        let deadline = client.clock.now() + PATIENCE;
        Operator { client, asker, settings, deadline, view, memory }
    }

    /// Makes these rings the latest view, unless they are already. The nodes get it in [`Operator::wait_for`].
    fn issue_view(&mut self, members: BTreeSet<NodeId>, next: Option<BTreeSet<NodeId>>) {
        if members == self.view.members && next == self.view.next {
            return;
        }

        self.view = View { version: self.view.version + 1, members, next };
        self.memory.lock().unwrap_or_else(PoisonError::into_inner).clone_from(&self.view);
    }

    /// The nodes that keep the next ring from taking over. All its members must be ready. Leaving members need not be,
    /// as long as they are fewer than any quorum: then each write has another holder, and they serve no client alone.
    fn obstacles_to_handover(&self, responses: &Responses) -> NodeSet {
        let members: NodeSet = self.view.members.iter().copied().collect();
        let next: NodeSet = self.view.next.iter().flatten().copied().collect();

        // In a small ring, a quorum is all members.
        let smallest_quorum = usize::from(self.settings.reads.min(self.settings.writes)).min(members.len());
        let unready_leavers = members.without(next).without(responses.ready);
        if unready_leavers.len() >= smallest_quorum { unready_leavers } else { next.without(responses.ready) }
    }

    /// Sends the latest view to all nodes until no node is `awaited` any more, or the time limit has passed.
    async fn wait_for(&mut self, awaited: impl Fn(&Operator, &Responses) -> NodeSet) -> Result<(), Failure> {
        let mut responses = Responses::default();
        while let Some(node) = awaited(self, &responses).iter().next() {
            if self.client.clock.now() >= self.deadline {
                let name = &self.client.cluster[usize::from(node)];
                return Err(format!("{name} was not ready before the time limit").into());
            }
            self.poll(&mut responses).await;
        }
        Ok(())
    }

    /// Sends the latest view to the nodes that are not ready in it, and collects responses for one interval.
    async fn poll(&mut self, responses: &mut Responses) {
        let request = Packet::Operate(self.view.clone());
        let unready = (0..self.client.cluster.len()).filter(|node| !responses.ready.contains(*node as NodeId));
        let requests: Vec<(usize, &Packet)> = unready.map(|node| (node, &request)).collect();

        let latest = self.view.version;
        let note = |node: usize, packet| {
            if let Packet::Told { view, is_ready, epochs } = packet
                && view == latest
            {
                responses.add(node as NodeId, is_ready, &epochs);
            }
            None::<()>
        };
        self.asker.ask_nodes(&requests, POLL_INTERVAL, note).await;
    }
}
