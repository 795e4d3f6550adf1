//! Plans with only one or two kinds of faults. In the usual mix, a restart soon erases the damage that another fault has
//! done to the memory of a process.

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use shakedown_record::traffic::SHORT_WRITE;

use super::Generator;
use super::relevant::EVERYDAY;
use crate::faults::{Kind, THERE, Tag};
use crate::plan::{Fault, Onset, Plan};
use crate::search::swarm::{pick, spread};
use crate::simulation::chance::Seed;

pub(crate) const CRASHES: [Kind; 2] = [Kind::Crash, Kind::Kill];
/// The long outages after which a process continues.
pub(crate) const SURVIVED_OUTAGES: [Kind; 3] = [Kind::Partition, Kind::Stall, Kind::Pause];

/// The number of faults that wait for a write which does not fit into its buffer.
const AMID_TRANSFERS: u32 = 3;

impl Generator<'_> {
    /// The common faults that stop no process.
    pub(super) fn kinds_without_restart() -> Vec<Kind> {
        EVERYDAY.into_iter().filter(|kind| !kind.has(Tag::Kills)).collect()
    }

    /// Draws one or two of the kinds that the service feels.
    pub(super) fn few_of(&self, kinds: &[Kind]) -> Vec<Kind> {
        let chance = &mut Seed(self.number).stream("sparse/kinds");
        let count = chance.random_range(1..=2);

        let mut kinds = self.felt(kinds);
        kinds.shuffle(chance);
        kinds.truncate(count);
        kinds
    }

    pub(crate) fn add_sparse_faults(&self, plan: &mut Plan, kinds: &[Kind]) {
        self.add_faults_of_stand_ins(plan);
        plan.faults.retain(|fault| kinds.contains(&fault.kind()));
        if kinds.is_empty() {
            return;
        }

        let seed = Seed(plan.seed).below("sparse");
        for nth in 0..spread(2..=16, &mut seed.stream("count")) {
            let seed = seed.below(&nth.to_string());
            plan.add_faults([self.everyday_fault(&self.nodes, pick(kinds, &mut seed.stream("kind")), seed)]);
        }

        // A large transfer takes too little of the time for a fault at a random moment.
        for nth in 1..=AMID_TRANSFERS {
            let seed = seed.below(&format!("transfer/{nth}"));
            let chance = &mut seed.stream("what");
            let node = self.nodes.choose(chance).cloned();
            let begins = Onset::On { on: SHORT_WRITE.to_owned(), node, nth, plus_ms: chance.random_range(0..=3) };
            let fault = self.fault_of(&THERE.to_owned(), pick(kinds, chance), chance);
            plan.add_faults([Fault::new(0, seed.0, begins, spread(10..=200, chance), fault)]);
        }
    }
}
