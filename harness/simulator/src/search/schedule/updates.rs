//! Crashes between the steps of durable updates, such as the creation of a segment and the sync of its name. A crash at a
//! random time hardly ever meets these, and so the code that recovers from them would never run.
//!
//! Each crash waits for the next step of one kind at any disk. Several may wait together, so later ones meet the recovery.

use rand::RngExt;

use super::Script;
use crate::faults::{FaultKind, Kill, Kind, PowerLoss, THERE};
use crate::search::swarm::spread;
use crate::simulation::network::boundaries::Boundary;

pub(super) fn draw(script: &mut Script) {
    script.search.watches_names = true;

    let stop = script.bounds.stop;
    let period_ms = spread(150..=800, &mut script.chance);

    // Some are armed before the first start, which creates files too.
    let mut at_ms = 0;
    while at_ms < stop {
        for _ in 0..script.chance.random_range(1..=3) {
            add_crash(script, at_ms);
        }
        at_ms += script.chance.random_range(period_ms / 2..=period_ms * 3 / 2);
    }
}

fn add_crash(script: &mut Script, after_ms: u64) {
    let nodes = vec![THERE.to_owned()];
    let crash = if script.allows(Kind::PowerLoss) && script.chance.random_bool(0.7) {
        FaultKind::PowerLoss(PowerLoss { nodes })
    } else {
        FaultKind::Kill(Kill { nodes })
    };
    if !script.allows(crash.kind()) {
        return;
    }

    let seed = script.chance.random::<u32>().into();
    script.origin = script.add_trigger(after_ms, Boundary::Disk, seed);
    let lasts_ms = spread(1..=15, &mut script.chance);
    script.add(0, lasts_ms, crash);
}
