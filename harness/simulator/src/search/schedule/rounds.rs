//! A schedule of rounds: the whole network changes at the edge of each round, and all other faults come within a few
//! message delays of an edge. Work that one round has begun is thus finished under other conditions.
//!
//! ```text
//!   network   ├── n1 | n2 n3 ──┼──── whole ────┼── n2 to n3 late ──┼── n3 | n1 n2 ──┤
//!   others                   ▲  ▲               ▲ ▲              ▲
//!                     transfer  kill     wipe, kill              remove
//! ```

use rand::RngExt;
use rand::seq::SliceRandom;

use super::{Bounds, Script};
use crate::faults::{FaultKind, Kind, LateMessage, Need, OneWay, Partition};
use crate::plan::Onset;
use crate::search::swarm::{self, pick, spread};

/// A command is given up to this long before an edge, so that the edge interrupts it.
const LEAD_MS: u64 = 30;

pub(super) fn draw(script: &mut Script) {
    let Bounds { kinds, mode, first, stop, .. } = *script.bounds;
    let kinds = swarm::changes(kinds, mode, &mut script.chance);
    let cut = pick(&[0.5, 0.9, 0.9], &mut script.chance);
    let further = pick(&[0.5, 0.6, 0.7], &mut script.chance);
    // A round must be long enough for an election.
    let mean_ms = spread(if mode.properties.roles.is_empty() { 30..=300 } else { 120..=500 }, &mut script.chance);

    let mut at_ms = first;
    while at_ms < stop {
        let lasts_ms = script.chance.random_range(mean_ms / 2..=mean_ms * 3 / 2);
        script.origin = Onset::At { at_ms: at_ms.saturating_sub(LEAD_MS) };
        if script.chance.random_bool(cut) {
            change_network(script, lasts_ms);
        }
        add_near_edge(script, &kinds, further, lasts_ms);
        at_ms += lasts_ms;
    }
}

/// Two sides, or a few links that lose or delay their messages.
fn change_network(script: &mut Script, lasts_ms: u64) {
    let nodes = script.bounds.nodes;
    if script.chance.random_bool(0.5) {
        let side = match script.chance.random_range(1..=nodes.len() / 2) {
            1 => vec![script.any_subject()],
            size => some_nodes(script, size),
        };
        return script.add(LEAD_MS, lasts_ms, FaultKind::Partition(Partition { sides: vec![side] }));
    }

    for _ in 0..script.chance.random_range(1..nodes.len()) {
        let mut from = some_nodes(script, 2);
        let to = from.split_off(1);

        let fault = match script.chance.random_range(0..3) {
            0 => FaultKind::OneWay(OneWay { from, to }),
            1 => FaultKind::Partition(Partition { sides: vec![from, to] }),
            _ => {
                let by_ms = script.chance.random_range(lasts_ms / 2..=2 * lasts_ms);
                FaultKind::LateMessage(LateMessage { message: None, from, to, nth: 1, count: None, by_ms, copy: false })
            }
        };
        script.add(LEAD_MS, lasts_ms, fault);
    }
}

fn some_nodes(script: &mut Script, count: usize) -> Vec<String> {
    let mut nodes = script.bounds.nodes.to_vec();
    nodes.shuffle(&mut script.chance);
    nodes.truncate(count);
    nodes
}

fn add_near_edge(script: &mut Script, kinds: &[Kind], further: f64, round_ms: u64) {
    let mut plus_ms = LEAD_MS;
    while script.chance.random_bool(further) {
        let kind = pick(kinds, &mut script.chance);
        let target = script.any_subject();
        let lasts_ms = script.decisive_duration(kind).min(3 * round_ms);

        if kind.needs(Need::Operator) {
            let lead_ms = spread(0..=LEAD_MS, &mut script.chance);
            script.add_kind(kind, &target, LEAD_MS - lead_ms, lasts_ms);
        } else {
            script.add_kind(kind, &target, plus_ms, lasts_ms);
            plus_ms += spread(4..=50, &mut script.chance);
        }
    }
}
