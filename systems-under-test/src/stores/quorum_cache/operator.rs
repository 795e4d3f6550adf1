//! Administrative commands of the store: membership changes of the ring.

use std::collections::BTreeSet;
use std::time::Duration;

use crate::clients::asker::Asker;
use crate::system::{Client, Command, Failure};

use super::message::Packet;
use super::ring::{NodeId, View};
use super::{PORT, Settings};

/// The time limit of a command. An incomplete change is safe, and the next command completes it first.
const PATIENCE: Duration = Duration::from_secs(2);
/// The time to wait for one response.
const ATTEMPT: Duration = Duration::from_millis(25);
/// The number of attempts before another node is asked.
const ATTEMPTS: u32 = 4;

/// The supported commands.
pub const COMMANDS: &[&str] = &["remove", "add", "reconfigure"];

/// Changes the members of the ring. Nodes that are removed may be dead.
pub async fn operate(client: Client, command: Command, settings: Settings) -> Result<(), Failure> {
    let place = |name: &String| client.cluster.iter().position(|known| **known == **name);
    let nodes: BTreeSet<NodeId> = command.nodes.iter().filter_map(place).map(|place| place as NodeId).collect();
    let leaving: BTreeSet<NodeId> = match command.name {
        "remove" => nodes.clone(),
        "reconfigure" => (0..client.cluster.len() as NodeId).filter(|node| !nodes.contains(node)).collect(),
        _ => BTreeSet::new(),
    };
    let asker = Asker::new(&client, PORT);
    let until = client.clock.now() + PATIENCE;
    let spare = usize::from(settings.writes) - 1;
    let mut operator = Operator { asker, client, until, number: 0, leaving, absent: BTreeSet::new(), spare };
    let mut view = operator.spread(None).await?;
    if view.next.is_some() {
        view = operator.finish(view).await?;
    }
    let members: BTreeSet<NodeId> = match command.name {
        "remove" => view.members.difference(&nodes).copied().collect(),
        "add" => view.members.union(&nodes).copied().collect(),
        "reconfigure" => nodes,
        other => return Err(format!("unsupported command: {other}").into()),
    };
    if members.is_empty() {
        return Err("the change would leave no members".into());
    }
    if members != view.members {
        // The change starts only when all new members respond.
        for node in members.difference(&view.members) {
            operator.wait_for(*node).await?;
        }
        let version = view.next_version(operator.client.chance.next_u64());
        let both = operator.spread(Some(View { version, next: Some(members), ..view })).await?;
        operator.finish(both).await?;
    }
    Ok(())
}

struct Operator {
    client: Client,
    asker: Asker,
    until: Duration,
    number: u64,
    /// Nodes that are being removed and may be dead.
    leaving: BTreeSet<NodeId>,
    /// The removed nodes that did not respond.
    absent: BTreeSet<NodeId>,
    /// The number of members that may be absent. At least one node with each acknowledged write must be present to hand
    /// it over.
    spare: usize,
}

impl Operator {
    fn nodes(&self) -> std::ops::Range<NodeId> {
        0..self.client.cluster.len() as NodeId
    }

    /// Returns true if a view can take effect without this node knowing it. A node left behind finds no quorum with its
    /// old view.
    fn can_miss(&mut self, node: NodeId, view: &View) -> bool {
        if !view.all().contains(&node) {
            return true;
        }
        if !self.leaving.contains(&node) {
            return false;
        }
        self.absent.insert(node);

        // A ring that is smaller than the write quorum has fewer copies, one on each member.
        self.absent.len() <= self.spare && !view.members.is_subset(&self.absent)
    }

    /// Brings all nodes to the same view: the given one, or a later one that some of them already have. Returns that
    /// view.
    async fn spread(&mut self, mut latest: Option<View>) -> Result<View, Failure> {
        loop {
            let (mut is_everywhere, mut silent) = (true, Vec::new());
            for node in self.nodes() {
                match self.ask(node, latest.clone()).await {
                    Some((known, _)) => {
                        is_everywhere &= latest.as_ref() == Some(&known);
                        latest = Some(known);
                    }
                    None => silent.push(node),
                }
            }
            if let (true, Some(view)) = (is_everywhere, &latest) {
                self.absent.clear();
                if silent.iter().all(|node| self.can_miss(*node, view)) {
                    return Ok(view.clone());
                }
            }
            self.check_time(silent.first().copied())?;
        }
    }

    /// Completes a change: waits until all nodes have handed over the data that will belong to others, then makes the
    /// next members the current ones.
    async fn finish(&mut self, view: View) -> Result<View, Failure> {
        let Some(members) = view.next.clone() else { return Ok(view) };
        for node in self.nodes() {
            loop {
                match self.ask(node, None).await {
                    Some((known, _)) if known.version > view.version => {
                        return Err("another change replaced this one".into());
                    }
                    // A node in an earlier view has handed over nothing for this one.
                    Some((known, true)) if known == view || self.can_miss(node, &view) => break,
                    None if self.can_miss(node, &view) => break,
                    _ => self.check_time(Some(node))?,
                }
                self.client.clock.sleep(ATTEMPT).await;
            }
        }
        let version = view.next_version(self.client.chance.next_u64());
        self.spread(Some(View { version, members, next: None })).await
    }

    /// Waits until a node responds.
    async fn wait_for(&mut self, node: NodeId) -> Result<(), Failure> {
        while self.ask(node, None).await.is_none() {
            self.check_time(Some(node))?;
        }
        Ok(())
    }

    fn check_time(&self, missing: Option<NodeId>) -> Result<(), Failure> {
        if self.client.clock.now() < self.until {
            return Ok(());
        }
        let missing = missing.map_or("the cluster", |node| &*self.client.cluster[usize::from(node)]);
        Err(format!("{missing} was not ready before the time limit").into())
    }

    /// Asks a node for its view, and whether it has handed over all data that belongs to others in it. Repeats the
    /// request a few times.
    async fn ask(&mut self, node: NodeId, view: Option<View>) -> Option<(View, bool)> {
        // All attempts have the same number, so that a response counts even if it takes longer than one attempt.
        self.number += 1;
        let question = Packet::Operate(self.number, view);
        let accept = |packet| match packet {
            Packet::Told(number, view, is_ready) if number == self.number => Some((view, is_ready)),
            _ => None,
        };

        for _ in 0..ATTEMPTS {
            if let Some(told) = self.asker.ask(node.into(), &question, ATTEMPT, accept).await {
                return Some(told);
            }
        }
        None
    }
}
