//! Plans a rollout: the order in which nodes get another version while clients use the cluster.
//!
//! ```text
//!   all-at-once   n1 n2 n3                                         flag on
//!   rolling       n1 ── n2 ── n3                                   flag on
//!   canary        n1 ──── watched ──── n2 ── n3, or n1 goes back   flag on
//!   blue-green    n3 leaves, is upgraded and takes over ── n1 n2   flag on
//!   flag          n1 ── n2 ── n3                                   flag on ── off ── on
//! ```
//!
//! Many plans roll back half-way or at the end, because most systems are tested in one direction only. Other faults
//! occur at the same time.

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_checkers::sorting::SharedSort;
use shakedown_system::{ModeInfo, SystemInfo};
use shakedown_workloads::OpenLoad;

use super::{Generator, Scenario};
use crate::faults::{FaultKind, Flag, Reconfigure, Release, Remove, Rollback, Tag, Upgrade};
use crate::plan::{Fault, Onset, Plan};
use crate::simulation::chance::Seed;

/// The downtimes of a node that gets another version, in milliseconds.
const DOWN_MS: [u64; 4] = [2, 20, 60, 150];
const PLAIN_DOWN_MS: u64 = 60;
/// The part of a run during which the version changes, unless it has an open load.
const TIME: [f64; 2] = [0.12, 0.75];
/// The share of rolling upgrades that are rolled back half-way.
const INTERRUPTED: f64 = 0.25;
/// The share of canaries that are withdrawn.
const WITHDRAWN: f64 = 0.5;
/// The share of complete upgrades after which all nodes are rolled back.
const ROLLED_BACK: f64 = 0.35;
/// The share of complete upgrades after which the new features are turned on.
const FINISHED: f64 = 0.75;
/// The share of upgrades that leave out one node by mistake.
const MISSED: f64 = 0.2;
/// The share of rollouts that begin with the replacement of a member. The first upgrade then follows this event.
const REPLACED: f64 = 0.3;
const IS_REPLACED: &str = "learner-promoted";

/// A strategy for replacing the version of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rollout {
    /// All nodes restart together.
    AllAtOnce,
    /// The nodes are upgraded one after the other.
    Rolling,
    /// One node is upgraded first, and is watched for a while.
    Canary,
    /// Standby nodes are upgraded, and then take over from the serving nodes.
    BlueGreen,
    /// The new version comes first, and its features are turned on and off later.
    Flag,
    /// One of the other strategies, drawn for each seed.
    Any,
}

impl Rollout {
    /// All strategies with their names on the command line.
    pub const ALL: [(&'static str, Rollout); 6] = [
        ("all-at-once", Rollout::AllAtOnce),
        ("rolling", Rollout::Rolling),
        ("canary", Rollout::Canary),
        ("blue-green", Rollout::BlueGreen),
        ("flag", Rollout::Flag),
        ("any", Rollout::Any),
    ];

    /// The name on the command line.
    pub fn name(self) -> &'static str {
        Rollout::ALL.iter().find(|(_, rollout)| *rollout == self).map_or("", |(name, _)| name)
    }

    /// The strategy for runs with a defect that shows only during a rollout.
    pub fn needed_for(defect: &str, system: &SystemInfo) -> Option<Rollout> {
        system.modes.iter().any(|mode| mode.rollout_defects.contains(&defect)).then_some(Rollout::Any)
    }

    /// The entry for this strategy in [`Scenario::faults`].
    fn entry(self) -> &'static str {
        match self {
            Rollout::AllAtOnce => "rollout=all-at-once",
            Rollout::Rolling => "rollout=rolling",
            Rollout::Canary => "rollout=canary",
            Rollout::BlueGreen => "rollout=blue-green",
            Rollout::Flag => "rollout=flag",
            Rollout::Any => "rollout=any",
        }
    }

    /// Returns false if the strategy takes nodes out of the cluster for a while. Damaging disks at the same time could
    /// leave too few copies of the data.
    #[doc(hidden)]
    pub fn allows_damage(self) -> bool {
        self != Rollout::BlueGreen
    }

    /// The strategies that a system supports.
    pub fn possible(mode: &ModeInfo) -> Vec<Rollout> {
        let all = Rollout::ALL.into_iter().map(|(_, rollout)| rollout);
        all.filter(|rollout| *rollout != Rollout::Any && rollout.refusal("", mode).is_none()).collect()
    }

    /// Explains why a system does not support this strategy. Returns `None` if the strategy is supported.
    pub fn refusal(self, system: &str, mode: &ModeInfo) -> Option<String> {
        let lacks = |command| !mode.properties.operator.contains(&command);
        match self {
            _ if mode.properties.versions < 2 => Some(format!("{system} has only one version")),
            Rollout::BlueGreen if lacks("reconfigure") => {
                Some(format!("{system} has no operator interface to replace the nodes that serve"))
            }
            Rollout::Flag if lacks("flag-on") => Some(format!("{system} has no flag for its new features")),
            _ => None,
        }
    }
}

/// Stands for all kinds of faults in a list that also contains a rollout.
const ALL_KINDS: &str = "all";

/// A new field would break programs that build a [`Scenario`] with a literal. The strategy is therefore stored among
/// the names of faults.
impl Scenario {
    /// Changes the version of the nodes by this strategy, while other faults occur. By default, it never changes.
    pub fn with_rollout(self, rollout: Option<Rollout>) -> Scenario {
        let kinds = self.kinds();
        let faults = match rollout {
            Some(rollout) => Some([kinds.unwrap_or_else(|| vec![ALL_KINDS]), vec![rollout.entry()]].concat()),
            None => kinds,
        };
        Scenario { faults, ..self }
    }

    /// The strategy by which nodes get another version.
    pub fn rollout(&self) -> Option<Rollout> {
        let is_requested = |rollout: &Rollout| self.faults.iter().flatten().any(|entry| *entry == rollout.entry());
        Rollout::ALL.into_iter().map(|(_, rollout)| rollout).find(is_requested)
    }

    /// The kinds of faults to draw from, without the rollout. `None` stands for all that the mode supports.
    pub fn kinds(&self) -> Option<Vec<&'static str>> {
        let rollout = self.rollout().map(Rollout::entry);
        let kinds = self.faults.iter().flatten().copied().filter(|entry| Some(*entry) != rollout).collect();
        self.faults.as_ref().filter(|faults| !faults.contains(&ALL_KINDS)).map(|_| kinds)
    }
}

impl Generator<'_> {
    pub(crate) fn add_rollout(&self, plan: &mut Plan) {
        let Some(rollout) = self.scenario.rollout() else { return };
        if !rollout.allows_damage() {
            plan.faults.retain(|fault| !fault.kind().has(Tag::Damages));
        }

        let Generator { ref nodes, mode, has_open_load, .. } = *self;
        let has_damage = plan.faults.iter().any(|fault| fault.kind().has(Tag::Damages));
        let setting = Setting { nodes, mode, stop_ms: plan.stop_ms, has_open_load, has_damage, is_plain: false };
        plan.faults.extend(faults(rollout, &setting, plan.next_fault_id(), self.seed));
    }
}

/// The input for planning a rollout.
pub struct Setting<'a> {
    /// The nodes of the system.
    pub nodes: &'a [String],
    pub mode: &'a ModeInfo,
    pub stop_ms: u64,
    /// True if requests arrive at planned times. The rollout is then the trigger from which the system must recover: it
    /// ends long before the load does, and all nodes go back to the old version.
    pub has_open_load: bool,
    /// True if the plan damages disks. Then no node leaves the cluster.
    pub has_damage: bool,
    /// True for comparisons of strategies. Leaves out the random variations, such as upgrades that are rolled back.
    pub is_plain: bool,
}

impl Setting<'_> {
    /// The nodes in random order. Under an open load, the cluster's first and last node have special roles, and come
    /// last.
    fn order(&self, chance: &mut Xoshiro256PlusPlus) -> Vec<String> {
        let mut nodes = self.nodes.to_vec();
        nodes.shuffle(chance);
        if self.has_open_load {
            nodes.shared_sort_by_key(|node| [self.nodes.first(), self.nodes.last()].contains(&Some(node)));
        }
        nodes
    }
}

/// Draws the faults of a rollout.
pub fn faults(rollout: Rollout, setting: &Setting<'_>, first_id: u32, seed: Seed) -> Vec<Fault> {
    let Setting { mode, stop_ms, has_open_load, has_damage, is_plain, .. } = *setting;
    let [from, until] = if has_open_load { OpenLoad::TRIGGER } else { TIME }.map(|part| (stop_ms as f64 * part) as u64);
    let mut chance = seed.stream("rollout");
    let nodes = setting.order(&mut chance);

    let mut possible = Rollout::possible(mode);
    possible.retain(|rollout| !has_damage || rollout.allows_damage());
    let rollout = if rollout == Rollout::Any { possible.choose(&mut chance).copied() } else { Some(rollout) };

    let pause_ms = (until.saturating_sub(from) / (nodes.len() as u64 + 3)).max(1);
    let has_flag = mode.properties.operator.contains(&"flag-on");
    let mut planner = Planner { at_ms: from, pause_ms, has_flag, is_plain, chance, steps: Vec::new() };

    let may_replace = mode.properties.moments.contains(&IS_REPLACED) && nodes.len() > 2;
    // `happens` draws from the random stream, so it comes before `has_damage`.
    let is_replaced = may_replace && planner.happens(REPLACED) && !has_damage;
    let replaced_node = if is_replaced { nodes.last().cloned() } else { None };

    match rollout {
        Some(rollout) if has_open_load => {
            // `least_nodes` counts the nodes with special roles plus one ordinary node. The special nodes come last.
            let equals = (nodes.len() + 1).saturating_sub(mode.properties.least_nodes).max(1);
            planner.plan_until(until, rollout, &nodes, equals);
        }
        Some(rollout) => planner.plan(rollout, &nodes),
        None => {}
    }

    let steps = planner.steps.into_iter().map(|(at_ms, lasts, fault)| (Onset::At { at_ms }, lasts, fault));
    let mut steps: Vec<(Onset, u64, FaultKind)> = steps.collect();
    if let (Some(node), Some((begins, ..))) = (replaced_node, steps.first_mut()) {
        // The first upgrade follows while the replacement is still in the log.
        let plus_ms = planner.chance.random_range(0..=40);
        *begins = Onset::On { on: IS_REPLACED.to_owned(), node: None, nth: 1, plus_ms };
        let at_ms = from.saturating_sub(from / 4);
        steps.push((Onset::At { at_ms }, 40, FaultKind::Remove(Remove { nodes: vec![node] })));
    }

    let fault = |(id, (begins, lasts_ms, fault)): (u32, (Onset, u64, FaultKind))| Fault {
        id,
        seed: seed.below(&format!("rollout/{id}")).0,
        begins: if let Onset::At { at_ms } = begins { Onset::At { at_ms: at_ms.min(until) } } else { begins },
        lasts_ms,
        fault,
    };
    (first_id..).zip(steps).map(fault).collect()
}

struct Planner {
    /// The time of the next step.
    at_ms: u64,
    /// The longest pause between two steps.
    pause_ms: u64,
    has_flag: bool,
    is_plain: bool,
    chance: Xoshiro256PlusPlus,
    /// The beginning and the duration of each step.
    steps: Vec<(u64, u64, FaultKind)>,
}

impl Planner {
    /// Returns true with probability `share`, and always false in a plain rollout.
    fn happens(&mut self, share: f64) -> bool {
        !self.is_plain && self.chance.random_bool(share)
    }

    /// Plans an upgrade and what may follow it: new features, or a rollback.
    fn plan(&mut self, rollout: Rollout, nodes: &[String]) {
        // An incomplete upgrade leaves out the first node, unless it is blue-green.
        let is_complete = nodes.len() < 2 || !self.happens(MISSED);
        let nodes = if is_complete || rollout == Rollout::BlueGreen { nodes } else { &nodes[1..] };
        let (first, others) = nodes.split_at(nodes.len().min(1));

        match rollout {
            Rollout::AllAtOnce | Rollout::Any => self.install(nodes, Release::Next),
            Rollout::Rolling if !others.is_empty() && self.happens(INTERRUPTED) => {
                let upgraded = &nodes[..self.chance.random_range(1..nodes.len())];
                self.install_in_turn(upgraded, Release::Next);
                return self.install_in_turn(upgraded, Release::Previous);
            }
            Rollout::Canary => {
                self.install(first, Release::Next);
                self.at_ms += self.pause_ms;
                if self.happens(WITHDRAWN) {
                    return self.install(first, Release::Previous);
                }
                self.install_in_turn(others, Release::Next);
            }
            Rollout::BlueGreen if !others.is_empty() => {
                let (green, blue) = nodes.split_at(nodes.len() / 2);
                self.upgrade_beside(green, blue);
                self.upgrade_beside(blue, green);
            }
            Rollout::Rolling | Rollout::Flag | Rollout::BlueGreen => self.install_in_turn(nodes, Release::Next),
        }

        if rollout == Rollout::Flag {
            return [true, false, true].into_iter().for_each(|on| self.turn_flag(on));
        }
        if self.is_plain || self.chance.random_bool(FINISHED) {
            self.turn_flag(true);
        }
        if self.happens(ROLLED_BACK) {
            match rollout {
                Rollout::AllAtOnce => self.install(nodes, Release::Previous),
                _ => self.install_in_turn(nodes, Release::Previous),
            }
        }
    }

    /// Plans the rollout of a version that may fail. All upgraded nodes are rolled back at `until`. Only the first
    /// `equals` nodes can take over from each other.
    fn plan_until(&mut self, until: u64, rollout: Rollout, nodes: &[String], equals: usize) {
        let equals = &nodes[..equals.min(nodes.len())];
        let upgraded = match rollout {
            Rollout::AllAtOnce | Rollout::Any => {
                self.install(nodes, Release::Next);
                nodes
            }
            Rollout::Canary => {
                self.install(&nodes[..1], Release::Next);
                &nodes[..1]
            }
            Rollout::BlueGreen if equals.len() > 1 => {
                let (green, blue) = equals.split_at(equals.len().div_ceil(2));
                self.upgrade_beside(green, blue);
                let serve = FaultKind::Reconfigure(Reconfigure { members: green.to_vec() });
                self.steps.push((self.at_ms, until.saturating_sub(self.at_ms), serve));
                green
            }
            Rollout::Flag => {
                self.turn_flag(false);
                self.install_in_turn(equals, Release::Next);
                self.turn_flag(true);
                if self.is_plain {
                    // With its features turned off, the new version needs no rollback.
                    self.at_ms = until;
                    return self.turn_flag(false);
                }
                equals
            }
            Rollout::Rolling | Rollout::BlueGreen => {
                self.install_in_turn(nodes, Release::Next);
                nodes
            }
        };
        self.at_ms = until;
        self.install(upgraded, Release::Previous);
    }

    /// Restarts these nodes together with another version.
    fn install(&mut self, nodes: &[String], release: Release) {
        let drawn = *DOWN_MS.choose(&mut self.chance).unwrap_or(&0);
        let (nodes, lasts_ms) = (nodes.to_vec(), if self.is_plain { PLAIN_DOWN_MS } else { drawn });
        let fault = match release {
            Release::Next => FaultKind::Upgrade(Upgrade { nodes }),
            Release::Previous => FaultKind::Rollback(Rollback { nodes }),
        };
        self.add(lasts_ms, fault);
    }

    fn install_in_turn(&mut self, nodes: &[String], release: Release) {
        nodes.iter().for_each(|node| self.install(std::slice::from_ref(node), release));
    }

    /// Upgrades some nodes while only the others are members of the cluster.
    fn upgrade_beside(&mut self, nodes: &[String], members: &[String]) {
        let begins = self.at_ms;
        self.at_ms += self.pause_ms / 2;
        self.install(nodes, Release::Next);
        let members = members.to_vec();
        self.steps.push((begins, self.at_ms - begins, FaultKind::Reconfigure(Reconfigure { members })));
        self.at_ms += self.pause_ms / 2;
    }

    fn turn_flag(&mut self, on: bool) {
        if self.has_flag {
            self.add(0, FaultKind::Flag(Flag { on }));
        }
    }

    fn add(&mut self, lasts_ms: u64, fault: FaultKind) {
        self.steps.push((self.at_ms, lasts_ms, fault));
        self.at_ms += lasts_ms + self.chance.random_range(1..=self.pause_ms);
    }
}
