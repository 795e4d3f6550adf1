//! Makes the state of one node decide what clients see. Otherwise the other replicas hide its damage.

use rand::RngExt;
use rand::seq::SliceRandom;

use super::Script;
use crate::faults::{FaultKind, Kill, Kind, Partition, PowerLoss, largest_minority, one_of};
use crate::plan::Onset;
use crate::search::swarm::spread;

impl Script<'_> {
    /// Adds an exposure, and returns its duration.
    pub(crate) fn expose(&mut self, subject: &str, damaged_ms: u64) -> u64 {
        let roles = self.bounds.mode.properties.roles;
        // A new leader has to be elected first.
        let shortest_ms = if roles.is_empty() { 60 } else { 250 };
        let lasts_ms = spread(shortest_ms..=600, &mut self.chance);
        let begins_ms = damaged_ms + spread(0..=20, &mut self.chance);

        match self.chance.random_range(0..8) {
            _ if self.bounds.nodes.len() < 3 => self.restart_all(begins_ms),
            0 => self.restart_all(begins_ms),
            1 | 2 => self.make_unavailable(vec![subject.to_owned()], begins_ms, lasts_ms),
            3 | 4 if !roles.is_empty() => {
                let role = one_of(roles, &mut self.chance);
                self.make_unavailable(vec![role], begins_ms, lasts_ms);
            }
            _ => self.leave_bare_quorum(subject, begins_ms, lasts_ms),
        }
        lasts_ms
    }

    /// Takes a minority away. Where the time is known in advance, another one mostly misses the writes until then.
    fn leave_bare_quorum(&mut self, subject: &str, begins_ms: u64, lasts_ms: u64) {
        let mut others = self.bounds.nodes.to_vec();
        others.retain(|node| node != subject);
        others.shuffle(&mut self.chance);

        let (absent, rest) = others.split_at(largest_minority(self.bounds.nodes));
        self.make_unavailable(absent.to_vec(), begins_ms, lasts_ms);

        if let Onset::At { at_ms } = self.origin
            && self.chance.random_bool(0.7)
        {
            let lag_ms = spread(20..=250, &mut self.chance).min(at_ms);
            self.origin = Onset::At { at_ms: at_ms - lag_ms };
            self.make_unavailable(rest[..absent.len()].to_vec(), 0, lag_ms + begins_ms);
            self.origin = Onset::At { at_ms };
        }
    }

    /// Makes all nodes continue with what is on their disks.
    fn restart_all(&mut self, earliest_ms: u64) {
        let nodes = self.bounds.nodes.to_vec();
        let fault = if self.allows(Kind::PowerLoss) {
            FaultKind::PowerLoss(PowerLoss { nodes })
        } else {
            FaultKind::Kill(Kill { nodes })
        };

        let begins_ms = earliest_ms + spread(1..=200, &mut self.chance);
        self.add(begins_ms, 1, fault);
    }

    fn make_unavailable(&mut self, nodes: Vec<String>, plus_ms: u64, lasts_ms: u64) {
        let fault = if self.allows(Kind::Partition) {
            FaultKind::Partition(Partition { sides: vec![nodes] })
        } else {
            FaultKind::Kill(Kill { nodes })
        };
        self.add(plus_ms, lasts_ms, fault);
    }
}
