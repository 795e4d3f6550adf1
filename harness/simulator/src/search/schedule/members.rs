//! A schedule of chains of changes of the members. The commands of a chain are undone only at its end, so each begins in
//! a cluster that the earlier ones have left small or half changed.
//!
//! ```text
//!   commands   ├── remove n1 ──────────────────────────────────────┤
//!                       ├── reconfigure ───────────────────────────┤
//!                                    ├── remove n5 ────────────────┤
//!   stops    ├── n2 misses writes ──────────┤
//!                         ├─ n3 ─┤ ├── n5 is dead before it is removed ──┤
//!                         ▲ during the transfer
//! ```

use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::{Bounds, Script};
use crate::faults::{Kind, THERE, Tag};
use crate::plan::Onset;
use crate::search::swarm::{pick, spread};

/// The faults that keep a node from its work.
const STOPS: [Kind; 6] = [Kind::Kill, Kind::Kill, Kind::PowerLoss, Kind::Partition, Kind::Partition, Kind::OneWay];

/// A node may stop up to this long before a command, and so miss the last writes.
const LEAD_MS: u64 = 150;
/// A change without faults moves its data within about this time.
const TRANSFER_MS: u64 = 200;

pub(super) fn draw(script: &mut Script) {
    let Bounds { first, .. } = *script.bounds;

    let mut at_ms = first;
    while at_ms < script.bounds.last() {
        at_ms += add_chain(script, at_ms);
        at_ms += spread(50..=600, &mut script.chance);
    }
}

/// Returns the duration of the chain.
fn add_chain(script: &mut Script, at_ms: u64) -> u64 {
    let mut subjects = script.bounds.nodes.to_vec();
    subjects.shuffle(&mut script.chance);
    subjects.truncate(script.chance.random_range(2..=4));

    // A longer period lets the operator give up a command that a stop has blocked.
    let period_ms = spread(TRANSFER_MS..=1_300, &mut script.chance);
    let chain_ms = LEAD_MS + period_ms * subjects.len() as u64;

    // Without a lagging node, each write is on all replicas, and any one of them can stand in for the others.
    if script.chance.random_bool(0.6) {
        let lagging = script.any_subject();
        let lags_ms = script.chance.random_range(LEAD_MS..=chain_ms);
        script.origin = Onset::At { at_ms };
        add_stop(script, &lagging, 0, lags_ms);
    }

    for (nth, subject) in (0..).zip(&subjects) {
        script.origin = Onset::At { at_ms: at_ms + nth * period_ms };
        add_command(script, subject, chain_ms - nth * period_ms);
    }
    chain_ms
}

/// Adds a change of the members that mostly lasts for the rest of its chain, and mostly a stop that meets it.
fn add_command(script: &mut Script, subject: &str, rest_ms: u64) {
    let changes = script.bounds.kinds.iter().copied().filter(|kind| kind.has(Tag::ChangesMembers));
    let kind = pick(&Vec::from_iter(changes), &mut script.chance);
    let lasts_ms = if script.chance.random_bool(0.7) { rest_ms } else { spread(1..=rest_ms, &mut script.chance) };
    script.add_kind(kind, subject, LEAD_MS, lasts_ms);

    let stop_ms = if script.chance.random_bool(0.5) { rest_ms } else { spread(1..=rest_ms, &mut script.chance) };
    match script.chance.random_range(0..5) {
        0 => {}
        1 | 2 => {
            let begins_ms = script.chance.random_range(0..LEAD_MS);
            add_stop(script, subject, begins_ms, stop_ms);
        }
        3 if let Some(event) = script.bounds.mode.properties.moments.choose(&mut script.chance) => {
            let nth = spread(1..=30, &mut script.chance) as u32;
            script.origin = Onset::On { on: (*event).to_owned(), node: None, nth, plus_ms: 0 };
            add_stop(script, THERE, 0, stop_ms);
        }
        _ => {
            // The transfer is that of the command, or that of the one which undoes it.
            let command_ms = LEAD_MS + pick(&[0, 0, lasts_ms], &mut script.chance);
            let begins_ms = command_ms + spread(1..=TRANSFER_MS, &mut script.chance);
            let node = script.any_subject();
            add_stop(script, &node, begins_ms, stop_ms);
        }
    }
}

fn add_stop(script: &mut Script, node: &str, plus_ms: u64, lasts_ms: u64) {
    let allowed = Vec::from_iter(STOPS.into_iter().filter(|kind| script.allows(*kind)));
    if let Some(&kind) = allowed.choose(&mut script.chance) {
        script.add_kind(kind, node, plus_ms, lasts_ms);
    }
}
