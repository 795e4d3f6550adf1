//! The faults of a plan while a schedule draws them. A schedule chooses kinds, targets and times, and this type adds the
//! other parameters, and leaves out what the mode does not allow.

mod exposure;
mod faults;

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::Bounds;
use crate::faults::{FaultKind, Kind, Tag, one_of};
use crate::plan::{Fault, Onset, SearchSetting, Trigger};
use crate::search::swarm::pick;
use crate::simulation::chance::Seed;
use crate::simulation::network::boundaries::Boundary;

/// Changes of the members are slow, and the operator completes every one.
const MEMBERSHIP_PERIOD_MS: u64 = 500;

pub(crate) struct Script<'a> {
    pub bounds: &'a Bounds<'a>,
    seed: Seed,
    pub chance: Xoshiro256PlusPlus,
    /// The time or event from which the times of the next faults count.
    pub origin: Onset,
    pub faults: Vec<Fault>,
    pub search: &'a mut SearchSetting,
}

impl<'a> Script<'a> {
    pub(crate) fn new(bounds: &'a Bounds<'a>, seed: Seed, search: &'a mut SearchSetting) -> Script<'a> {
        let chance = seed.stream("episodes");
        Script { bounds, seed, chance, origin: Onset::At { at_ms: 0 }, faults: Vec::new(), search }
    }

    /// Returns the moment at which it fires.
    pub(crate) fn add_trigger(&mut self, after_ms: u64, boundary: Boundary, seed: u64) -> Onset {
        let name = format!("boundary-{}", self.search.triggers.len() + 1);
        self.search.triggers.push(Trigger { name: name.clone(), after_ms, boundary, seed, call: None });
        Onset::On { on: name, node: None, nth: 1, plus_ms: 0 }
    }

    /// A node, or a role.
    pub(crate) fn any_subject(&mut self) -> String {
        let Bounds { mode, nodes, .. } = self.bounds;
        if !mode.properties.roles.is_empty() && self.chance.random_bool(0.5) {
            one_of(mode.properties.roles, &mut self.chance)
        } else {
            pick(nodes, &mut self.chance)
        }
    }

    pub(crate) fn moment(&self, plus_ms: u64) -> Onset {
        let mut moment = self.origin.clone();
        let (Onset::At { at_ms: time } | Onset::On { plus_ms: time, .. }) = &mut moment;
        *time = (*time + plus_ms).min(self.bounds.stop);
        moment
    }

    /// Adds a fault, if the run may have it.
    pub(crate) fn add(&mut self, plus_ms: u64, lasts_ms: u64, fault: FaultKind) {
        if self.allows(fault.kind()) {
            let id = self.faults.len() as u32;
            let seed = self.seed.below(&format!("fault/{id}")).0;
            self.faults.push(Fault::new(id, seed, self.moment(plus_ms), lasts_ms, fault));
        }
    }

    pub(crate) fn allows(&self, kind: Kind) -> bool {
        let changes = self.faults.iter().filter(|fault| fault.kind().has(Tag::ChangesMembers));
        let is_too_many =
            kind.has(Tag::ChangesMembers) && changes.count() as u64 > self.bounds.stop / MEMBERSHIP_PERIOD_MS;
        self.bounds.kinds.contains(&kind) && !is_too_many
    }
}
