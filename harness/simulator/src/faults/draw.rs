//! Random parameters of faults.

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_xoshiro::Xoshiro256PlusPlus;

/// The input for drawing a fault.
pub struct Draw<'a> {
    /// All nodes.
    pub nodes: &'a [String],
    /// The nodes whose disks may be damaged beyond what most systems tolerate. They are a minority of the cluster, and
    /// the same throughout a run.
    pub frail: &'a [String],
    /// The roles that only one node at a time can hold.
    pub roles: &'a [&'a str],
    /// The largest difference between clock rates that the system tolerates, as a fraction.
    pub drift_bound: Option<f64>,
    /// The common target of several consecutive faults.
    pub focus: Focus,
    /// The random stream of the fault.
    pub chance: &'a mut Xoshiro256PlusPlus,
}

/// The common target of faults that overlap. A node may survive each fault alone but not their combination.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Focus {
    /// No common target.
    #[default]
    Nobody,
    /// This node, possibly among others.
    Node(String),
    /// The current holder of a role.
    Role,
    /// Only this node, or the holder of this role.
    Alone(String),
}

impl Draw<'_> {
    /// All nodes in random order, except that the focused node comes first.
    pub(super) fn shuffled(&mut self) -> Vec<String> {
        let mut nodes = self.nodes.to_vec();
        nodes.shuffle(self.chance);
        if let Focus::Node(focus) = &self.focus
            && let Some(at) = nodes.iter().position(|node| node == focus)
        {
            nodes.swap(0, at);
        }
        nodes
    }

    /// Chooses one of `all` variants. The first `of_roles` variants target a role, and are skipped if the system has no
    /// roles.
    pub(super) fn way(&mut self, of_roles: u32, all: u32) -> u32 {
        match (self.roles, &self.focus) {
            (_, Focus::Alone(_)) => 0,
            ([], _) | (_, Focus::Node(_)) => self.chance.random_range(of_roles..all),
            (_, Focus::Role) => self.chance.random_range(0..of_roles),
            (_, Focus::Nobody) => self.chance.random_range(0..all),
        }
    }

    /// A random role, or the name in `Focus::Alone`. Draws no random number if there is only one role.
    pub(super) fn role(&mut self) -> String {
        if let Focus::Alone(name) = &self.focus { name.clone() } else { one_of(self.roles, self.chance) }
    }

    /// A random probability, in steps of one percent.
    pub(super) fn percent(&mut self, least: u32, most: u32) -> f64 {
        f64::from(self.chance.random_range(least..=most)) / 100.0
    }

    pub(super) fn one_of_ms(&mut self, choices: &[u64]) -> u64 {
        *choices.choose(self.chance).unwrap_or(&0)
    }

    pub(super) fn one_node(&mut self) -> Vec<String> {
        let mut nodes = self.shuffled();
        nodes.truncate(1);
        nodes
    }

    /// One of the nodes whose disks may be damaged.
    pub(super) fn damageable_node(&mut self) -> Vec<String> {
        self.frail.choose(self.chance).cloned().into_iter().collect()
    }

    /// Fewer than half of the nodes, so that the others still form a majority.
    pub(super) fn minority(&mut self) -> Vec<String> {
        let mut nodes = self.shuffled();
        nodes.truncate(self.chance.random_range(1..=largest_minority(self.nodes)));
        nodes
    }

    /// The holder of a role, one node, several nodes, or all.
    pub(super) fn victims(&mut self) -> Vec<String> {
        let shuffled = self.shuffled();
        let some = match self.way(1, 4) {
            0 => return vec![self.role()],
            1 => 1,
            2 => self.chance.random_range(1..=shuffled.len()),
            _ => shuffled.len(),
        };
        shuffled[..some].to_vec()
    }
}

/// The size of the largest minority, and at least 1.
pub fn largest_minority(nodes: &[String]) -> usize {
    (nodes.len().saturating_sub(1) / 2).max(1)
}

/// A random name from a list. Draws no random number if there is only one.
pub(crate) fn one_of(names: &[&str], chance: &mut Xoshiro256PlusPlus) -> String {
    match names {
        [one] => (*one).to_owned(),
        names => (*names.choose(chance).unwrap_or(&"")).to_owned(),
    }
}
