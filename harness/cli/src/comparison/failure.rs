//! The failures that `--lose` names, and their faults.
//!
//! Targets rotate by seed instead of being random, so that few plans give a fair mean. A failure of any node hits the
//! next one in each plan. In all other plans the nodes move to the next place: the first one leads, the second one
//! follows, and the last one is the witness of a system that has one.

use std::fmt;

use shakedown_simulator::faults::{
    Bridge, FaultKind, Kill, Partition, Pause, SlowNode, SlowSync, THERE, largest_minority,
};
use shakedown_simulator::plan::{Deployment, Onset, Region, Regions, offered};
use shakedown_system::{ComparedUnder, ModeInfo};
use thiserror::Error;

use super::setting::Setting;

/// The time for which a slow node stands still between two milliseconds of work, before the timeout factor applies.
const STILL_MS: u64 = 50;
/// The duration of a pause, which exceeds every lease.
const PAUSE_MS: u64 = 450;

const KINDS: &[&str] = &[
    "node",
    "nodes",
    "leader",
    "follower",
    "witness",
    "region",
    "partition",
    "slow-node",
    "slow-sync",
    "bridge",
    "pause",
    "none",
];

/// The node that a failure hits.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// Another one in each plan.
    Each,
    Leader,
    Follower,
    Witness,
    Named(String),
}

impl Target {
    fn parse(name: Option<&str>) -> Target {
        match name {
            None => Target::Each,
            Some("leader" | "primary") => Target::Leader,
            Some("follower" | "replica") => Target::Follower,
            Some("witness") => Target::Witness,
            Some(node) => Target::Named(node.to_owned()),
        }
    }

    fn name(&self) -> Option<&str> {
        match self {
            Target::Each => None,
            Target::Leader => Some("leader"),
            Target::Follower => Some("follower"),
            Target::Witness => Some("witness"),
            Target::Named(node) => Some(node),
        }
    }

    /// Example: `slow-node:leader`.
    fn after(&self, kind: &str) -> String {
        self.name().map_or(kind.to_owned(), |name| format!("{kind}:{name}"))
    }

    /// The name of a node, or of a role.
    fn in_plan(&self, mode: &ModeInfo, nodes: &[String], turn: usize) -> String {
        match self {
            Target::Each => nodes[turn].clone(),
            Target::Leader => mode.properties.roles.first().map_or_else(|| nodes[0].clone(), |role| (*role).to_owned()),
            Target::Follower => nodes[1].clone(),
            Target::Witness => nodes[nodes.len() - 1].clone(),
            Target::Named(node) => node.clone(),
        }
    }

    /// Completes a sentence in which the node is the subject.
    fn sentence(&self, predicate: &str, setting: &Setting) -> String {
        match self {
            Target::Each => {
                let leader = setting.region_of_first_node().map(|region| format!("; a leader starts in {region}"));
                format!("one node {predicate}, each in turn{}", leader.unwrap_or_default())
            }
            Target::Leader => format!("the leader {predicate}, or one node if there is no leader"),
            Target::Follower => format!("a follower {predicate}, or one node if there is no leader"),
            Target::Witness => format!("the witness {predicate}, or the node in its place if there is no witness"),
            Target::Named(node) => format!("{node} {predicate}"),
        }
    }
}

/// A failure. Its target is a node or a region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Failure {
    None,
    Node(Target),
    /// This many nodes at once.
    Nodes(usize),
    Region(String),
    /// Without regions, it has no target.
    Partition(Option<String>),
    SlowNode(Target),
    SlowSync(Target),
    /// The partial partition of Ng, Haridi & Carbone, "Omni-Paxos" (2023), §2.
    Bridge,
    Pause,
    /// A coordinator dies before its decision. This measures only how long transactions block, and has no name in
    /// `--lose`.
    Coordinator {
        /// The event that follows the last vote.
        after: &'static str,
    },
}

/// A fault with its start and its duration, in steps.
pub type Timed = (Onset, u64, FaultKind);

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failure::None => f.write_str("none"),
            Failure::Node(Target::Named(node)) => write!(f, "node:{node}"),
            Failure::Node(target) => f.write_str(target.name().unwrap_or("node")),
            Failure::Nodes(count) => write!(f, "nodes:{count}"),
            Failure::Region(region) => write!(f, "region:{region}"),
            Failure::Partition(None) => f.write_str("partition"),
            Failure::Partition(Some(region)) => write!(f, "partition:{region}"),
            Failure::SlowNode(target) => f.write_str(&target.after("slow-node")),
            Failure::SlowSync(target) => f.write_str(&target.after("slow-sync")),
            Failure::Bridge => f.write_str("bridge"),
            Failure::Pause => f.write_str("pause"),
            Failure::Coordinator { .. } => f.write_str("coordinator"),
        }
    }
}

/// The reason why an entry of `--lose` names no failure.
#[derive(Debug, Error)]
#[non_exhaustive]
pub enum InvalidFailure {
    #[error("there is no such failure; {offer}")]
    UnknownKind { offer: String },
    #[error("use region:{0} or partition:{0}")]
    BareRegion(String),
    #[error("it needs several regions, such as --regions eu=2,us=1 --rtt eu-us=80ms")]
    NeedsRegions,
    #[error("there is no region {name:?}; {offer}")]
    UnknownRegion { name: String, offer: String },
    #[error("{0} has no nodes; partition:{0} cuts off its clients")]
    EmptyRegion(String),
    #[error("expected a number from 1 to {0}, such as nodes:2")]
    Count(usize),
}

impl Failure {
    /// Parses a name such as `region:eu`. `region` and `partition` alone stand for one failure in each region. The
    /// caller checks the names of nodes, which depend on the system.
    ///
    /// # Errors
    /// If the failure is unknown or does not fit the regions.
    pub fn parse(text: &str, setting: &Setting) -> Result<Vec<Failure>, InvalidFailure> {
        let (kind, target) = text.split_once(':').map_or((text, None), |(kind, target)| (kind, Some(target)));
        Ok(vec![match (kind, target) {
            ("none", None) => Failure::None,
            ("node", target) => Failure::Node(Target::parse(target)),
            ("nodes", count) => match count.and_then(|count| count.parse().ok()) {
                Some(1) => Failure::Node(Target::Each),
                Some(count @ 2..) if count <= setting.nodes => Failure::Nodes(count),
                _ => return Err(InvalidFailure::Count(setting.nodes)),
            },
            ("leader" | "follower" | "witness", None) => Failure::Node(Target::parse(Some(kind))),
            ("partition", None) if setting.regions.is_none() => Failure::Partition(None),
            ("region" | "partition", target) => return Failure::for_regions(kind == "partition", target, setting),
            ("slow-node", target) => Failure::SlowNode(Target::parse(target)),
            ("slow-sync" | "slow-disk", target) => Failure::SlowSync(Target::parse(target)),
            ("slow-leader", None) => Failure::SlowNode(Target::Leader),
            ("slow-follower", None) => Failure::SlowNode(Target::Follower),
            ("bridge", None) => Failure::Bridge,
            ("pause", None) => Failure::Pause,
            _ if setting.region_names().contains(&text) => {
                return Err(InvalidFailure::BareRegion(text.to_owned()));
            }
            _ => {
                return Err(InvalidFailure::UnknownKind { offer: offered(kind, KINDS) });
            }
        }])
    }

    /// The loss of one region or of each, or their isolation.
    pub(crate) fn for_regions(
        cuts_off: bool,
        target: Option<&str>,
        setting: &Setting,
    ) -> Result<Vec<Failure>, InvalidFailure> {
        let Some(sizes) = setting.regions.as_ref().map(Regions::sizes).filter(|sizes| sizes.len() > 1) else {
            return Err(InvalidFailure::NeedsRegions);
        };
        let failure = |name: &str| match cuts_off {
            true => Failure::Partition(Some(name.to_owned())),
            false => Failure::Region(name.to_owned()),
        };
        let Some(target) = target else {
            // Two regions have only one partition, which is named after the smaller one.
            if let ([one, other], true) = (sizes, cuts_off) {
                return Ok(vec![failure(if one.1 < other.1 { &one.0 } else { &other.0 })]);
            }
            let hit = sizes.iter().filter(|(_, nodes)| cuts_off || *nodes > 0);
            return Ok(hit.map(|(name, _)| failure(name)).collect());
        };
        match sizes.iter().find(|(name, _)| name == target) {
            None => Err(InvalidFailure::UnknownRegion {
                name: target.to_owned(),
                offer: offered(target, &setting.region_names()),
            }),
            Some((_, 0)) if !cuts_off => Err(InvalidFailure::EmptyRegion(target.to_owned())),
            Some(_) => Ok(vec![failure(target)]),
        }
    }

    pub(crate) fn description(&self, setting: &Setting) -> String {
        match self {
            Failure::None => "no failure".to_owned(),
            Failure::Node(target) => target.sentence("is down", setting),
            Failure::Nodes(count) => format!("{count} nodes are down, other ones in each plan"),
            Failure::Region(region) => format!("all nodes in {region} are down"),
            Failure::Partition(Some(region)) => format!("{region} is cut off, with its clients"),
            Failure::Partition(None) => "a minority of the nodes is cut off, with half of the clients".to_owned(),
            Failure::SlowNode(target) => {
                target.sentence(&format!("works only once in {} ms", STILL_MS * setting.network_factor), setting)
            }
            Failure::SlowSync(target) => {
                target.sentence(&format!("needs {} ms more for each sync", STILL_MS * setting.network_factor), setting)
            }
            Failure::Bridge => "one follower reaches all nodes, which do not reach each other".to_owned(),
            Failure::Coordinator { .. } => "a coordinator dies after the last vote".to_owned(),
            Failure::Pause => {
                format!("the leader or lock holder is paused twice for {} ms", PAUSE_MS * setting.network_factor)
            }
        }
    }

    /// The kind of its faults.
    pub fn kind(&self) -> Option<&'static str> {
        match self {
            Failure::None => None,
            Failure::Node(_) | Failure::Nodes(_) | Failure::Region(_) | Failure::Coordinator { .. } => Some("kill"),
            Failure::Partition(_) => Some("partition"),
            Failure::SlowNode(_) => Some("slow-node"),
            Failure::SlowSync(_) => Some("slow-sync"),
            Failure::Bridge => Some("bridge"),
            Failure::Pause => Some("pause"),
        }
    }

    /// The size of the smallest cluster that can have this failure.
    pub(crate) fn least_nodes(&self) -> usize {
        match self {
            Failure::Bridge | Failure::Partition(None) => 3,
            _ if matches!(self.target(), Some(Target::Follower | Target::Witness)) => 2,
            _ => 1,
        }
    }

    pub fn target(&self) -> Option<&Target> {
        match self {
            Failure::Node(target) | Failure::SlowNode(target) | Failure::SlowSync(target) => Some(target),
            _ => None,
        }
    }

    pub(crate) fn hits_coordinator(&self) -> bool {
        matches!(self, Failure::Coordinator { .. })
    }

    /// True if the faults follow events that requests cause. The load then begins with the failure.
    pub(crate) fn follows_requests(&self, mode: &ModeInfo) -> bool {
        self.hits_coordinator()
            || *self == Failure::Pause && matches!(mode.properties.compared_under, ComparedUnder::Pauses { .. })
    }

    /// Places the nodes for a plan.
    pub(crate) fn deployment(&self, setting: &Setting, nodes: &[String], turn: usize) -> Deployment {
        match self {
            Failure::Partition(None) => {
                let mut nodes = nodes.to_vec();
                nodes.rotate_left(turn);
                let (minority, majority) = nodes.split_at(largest_minority(&nodes));
                setting.two_sides([majority, minority])
            }
            Failure::Nodes(_) => setting.deployment(nodes, 0),
            _ if matches!(self.target(), Some(Target::Each | Target::Named(_))) => setting.deployment(nodes, 0),
            _ => setting.deployment(nodes, turn),
        }
    }

    /// The faults of a plan.
    pub fn faults(
        &self,
        setting: &Setting,
        mode: &ModeInfo,
        placed: &Deployment,
        nodes: &[String],
        turn: usize,
    ) -> Vec<Timed> {
        let lasts = setting.steps(setting.failure_ms);
        let throughout = |fault| (Onset::At { at_ms: setting.steps(setting.failure().start) }, lasts, fault);

        let fault = match self {
            Failure::None => return Vec::new(),
            Failure::Node(target) => FaultKind::Kill(Kill { nodes: vec![target.in_plan(mode, nodes, turn)] }),
            Failure::Nodes(count) => FaultKind::Kill(Kill { nodes: nodes_in_turn(*count, placed, nodes, turn) }),
            Failure::Region(name) => {
                let lost = placed.regions.iter().filter(|region| region.name == *name);
                FaultKind::Kill(Kill { nodes: lost.flat_map(|region| region.nodes.clone()).collect() })
            }
            Failure::Partition(Some(name)) => partition(placed, |region| region.name == *name),
            Failure::Partition(None) => partition(placed, |region| region.nodes.contains(&nodes[turn])),
            Failure::SlowNode(target) => {
                let still_ms = setting.steps(STILL_MS * setting.network_factor);
                FaultKind::SlowNode(SlowNode { nodes: vec![target.in_plan(mode, nodes, turn)], still_ms })
            }
            Failure::SlowSync(target) => {
                let by_ms = setting.steps(STILL_MS * setting.network_factor);
                FaultKind::SlowSync(SlowSync { nodes: vec![target.in_plan(mode, nodes, turn)], by_ms })
            }
            Failure::Bridge => return bridges(nodes, &nodes[1 + turn % (nodes.len() - 1)]).map(throughout).collect(),
            Failure::Pause => return pauses(setting, mode, &Target::Leader.in_plan(mode, nodes, turn)).into(),
            Failure::Coordinator { after } => {
                let begins = Onset::On { on: (*after).to_owned(), node: None, nth: 1 + turn as u32 % 5, plus_ms: 0 };
                return vec![(begins, lasts, FaultKind::Kill(Kill { nodes: vec![THERE.to_owned()] }))];
            }
        };
        vec![throughout(fault)]
    }
}

/// Consecutive nodes are in different regions, so every other plan takes them region by region.
fn nodes_in_turn(count: usize, placed: &Deployment, nodes: &[String], turn: usize) -> Vec<String> {
    let by_region: Vec<String> = placed.regions.iter().flat_map(|region| region.nodes.clone()).collect();
    let order = if turn.is_multiple_of(2) { &by_region } else { nodes };
    order.iter().cycle().skip(turn).take(count).cloned().collect()
}

/// Separates some regions from the others, each with its clients.
fn partition(placed: &Deployment, is_cut_off: impl Fn(&Region) -> bool) -> FaultKind {
    let mut cut_off = Vec::new();
    let mut others = Vec::new();
    for region in &placed.regions {
        let side = if is_cut_off(region) { &mut cut_off } else { &mut others };
        side.extend_from_slice(&region.nodes);
        side.push(region.clients());
    }
    FaultKind::Partition(Partition { sides: vec![cut_off, others] })
}

/// One bridge for each bit of the node numbers: any two nodes differ in some bit, so only `middle` connects them.
fn bridges<'a>(nodes: &'a [String], middle: &'a String) -> impl Iterator<Item = FaultKind> + 'a {
    let others: Vec<&String> = nodes.iter().filter(|node| *node != middle).collect();
    (0..others.len().next_power_of_two().trailing_zeros()).map(move |bit| {
        let side = |which| {
            let on_side = others.iter().enumerate().filter(|(number, _)| number >> bit & 1 == which);
            on_side.map(|(_, node)| (*node).clone()).collect()
        };
        FaultKind::Bridge(Bridge { bridge: vec![middle.clone()], sides: [side(0), side(1)] })
    })
}

/// Two pauses. If the system names an event, they begin shortly after it, when the holder has checked its lease.
fn pauses(setting: &Setting, mode: &ModeInfo, leader: &str) -> [Timed; 2] {
    [0, 1].map(|nth| {
        let (target, begins) = match mode.properties.compared_under {
            ComparedUnder::Pauses { role, after } => {
                let plus_ms = setting.steps(setting.scaled(6));
                (role, Onset::On { on: after.to_owned(), node: None, nth: 15 + 25 * nth, plus_ms })
            }
            _ => {
                let at_ms = setting.steps(setting.failure().start + u64::from(nth) * setting.failure_ms / 2);
                (leader, Onset::At { at_ms })
            }
        };
        (
            begins,
            setting.steps(PAUSE_MS * setting.network_factor),
            FaultKind::Pause(Pause { nodes: vec![target.to_owned()] }),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_others_reach_only_the_node_in_the_middle() {
        for count in 3..10 {
            let nodes: Vec<String> = (1..=count).map(|node| format!("n{node}")).collect();
            let middle = &nodes[1];
            let are_apart = |one: &String, other: &String| {
                bridges(&nodes, middle).any(|fault| {
                    let FaultKind::Bridge(Bridge { sides: [left, right], .. }) = fault else { return false };
                    left.contains(one) && right.contains(other) || left.contains(other) && right.contains(one)
                })
            };
            for (one, other) in nodes.iter().flat_map(|one| nodes.iter().map(move |other| (one, other))) {
                assert_eq!(are_apart(one, other), one != other && one != middle && other != middle, "{count} nodes");
            }
        }
    }
}
