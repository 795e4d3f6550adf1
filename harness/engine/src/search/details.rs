//! Chooses the details of the simulation for a plan. Each is on in half of the plans whose faults it affects, because
//! it replaces a behaviour that exposes other bugs.

use rand::RngExt;
use shakedown_system::ModeInfo;

use crate::faults::{Kind, Tag};
use crate::plan::Simulation;
use crate::plan::spec::FaultSpec;
use crate::simulation::chance::Seed;

pub(super) fn draw(faults: &[FaultSpec], mode: &ModeInfo, seed: Seed) -> Simulation {
    let kinds: Vec<Kind> = faults.iter().map(FaultSpec::kind).collect();
    let is_on = |detail: &str| seed.stream(detail).random_bool(0.5);

    Simulation {
        splits_broadcasts: kinds.iter().any(|kind| kind.has(Tag::Kills)) && is_on("simulation/broadcasts"),
        keeps_unsynced_names: kinds.contains(&Kind::PowerLoss) && is_on("simulation/names"),
        twins_lie: kinds.contains(&Kind::Twin) && Kind::Twin.is_in(&mode.endures) && is_on("simulation/lies"),
        ..Simulation::default()
    }
}
