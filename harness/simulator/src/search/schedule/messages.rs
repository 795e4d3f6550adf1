//! A schedule of choices about single messages. The network mostly stays whole, so that long procedures complete, but nodes
//! change their context all the time, and messages outlive it:
//!
//! - a message is *repeated* when its receiver restarts, loses its disk or begins a round;
//! - it is *held* until then, or until its sender has changed;
//! - it is the *last* that its sender gets out before it dies.

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::{Bounds, Script};
use crate::faults::{FaultKind, Kill, Kind, LateMessage, THERE, Tag, Transfer};
use crate::plan::{Cue, MessageRelease, Onset};
use crate::search::swarm::{self, pick, spread};
use crate::simulation::network::boundaries::Boundary;

/// A late message waits at most this long for its event. That spans the restarts and elections that follow.
const LONGEST_WAIT_MS: u64 = 1_500;
/// The time before a change from which messages are held.
const LONGEST_WINDOW_MS: u64 = 80;

pub(super) fn draw(script: &mut Script) {
    let Bounds { kinds, frail, mode, first, stop, .. } = *script.bounds;
    let kinds = swarm::changes(kinds, mode, &mut script.chance);
    let period_ms = spread(50..=250, &mut script.chance);
    let held = pick(&[0.0, 0.5, 1.0], &mut script.chance);
    let exposed = pick(&[0.0, 0.0, 0.5], &mut script.chance);
    let fatal = if script.allows(Kind::LateMessage) { pick(&[0.0, 0.0, 0.0, 0.5], &mut script.chance) } else { 0.6 };
    // Often one node has all changes, so that they add up while the others keep the cluster going.
    let subject = script.chance.random_bool(0.6).then(|| match frail {
        [first, ..] if kinds.contains(&Kind::Wipe) => first.clone(),
        _ => script.any_subject(),
    });
    repeat_messages(script, &kinds);

    let mut at_ms = first;
    while at_ms < stop {
        if script.allows(Kind::Kill) && script.chance.random_bool(fatal) {
            kill_senders(script, at_ms);
        } else {
            let kind = pick(&kinds, &mut script.chance);
            let holds = script.chance.random_bool(held);
            let target = subject.clone().unwrap_or_else(|| script.any_subject());
            let lasts_ms = change_node(script, kind, target.clone(), at_ms, holds);
            at_ms += lasts_ms / 2;
            if script.chance.random_bool(exposed) {
                at_ms += script.expose(&target, lasts_ms + LONGEST_WINDOW_MS);
            }
        }
        at_ms += script.chance.random_range(period_ms / 4..=2 * period_ms);
    }
}

/// Each kind has a fault of its own, so that a reduction finds the one that matters.
fn repeat_messages(script: &mut Script, changes: &[Kind]) {
    let Bounds { mode, stop, .. } = *script.bounds;
    let mut cues = vec![Cue::NewRound];
    if changes.iter().any(|kind| kind.has(Tag::Kills)) {
        cues.push(Cue::Restart);
    }
    if changes.contains(&Kind::Wipe) {
        cues.push(Cue::LostDisk);
    }

    let share = pick(&[0.5, 1.0], &mut script.chance);
    for message in mode.properties.message_kinds.iter().map(Some).chain([None]) {
        if script.chance.random_bool(share) {
            let cue = pick(&cues, &mut script.chance);
            add_waiting(script, LateMessage { copy: true, ..every(message) }, cue, stop);
        }
    }
}

/// With `holds`, some of the node's messages from just before the change arrive after it. Returns the duration of
/// the change.
fn change_node(script: &mut Script, kind: Kind, target: String, at_ms: u64, holds: bool) -> u64 {
    let Bounds { nodes, frail, mode, .. } = *script.bounds;
    let target = match frail {
        [_, ..] if kind.has(Tag::Damages) => pick(frail, &mut script.chance),
        _ => target,
    };
    let window_ms = spread(5..=LONGEST_WINDOW_MS, &mut script.chance);
    let lasts_ms = script.decisive_duration(kind);

    script.origin = Onset::At { at_ms };
    if kind == Kind::Transfer && nodes.contains(&target) {
        script.add(window_ms, 0, FaultKind::Transfer(Transfer { node: target.clone() }));
    } else {
        script.add_kind(kind, &target, window_ms, lasts_ms);
    }
    if !holds {
        return lasts_ms;
    }

    let (from, to) = script.links_of(&target);
    let cue = if kind.has(Tag::Kills) && to == [target] { Cue::Restart } else { Cue::NewRound };
    let late = LateMessage { from, to, ..every(None) };
    if script.chance.random_bool(0.5) {
        add_waiting(script, late, cue, window_ms);
    } else {
        let by_ms = window_ms + lasts_ms + spread(1..=100, &mut script.chance);
        script.add(0, window_ms, FaultKind::LateMessage(LateMessage { by_ms, ..late }));
    }

    // One step of what the change sets off stalls.
    let stalled = every(mode.properties.message_kinds.choose(&mut script.chance));
    let stalls_ms = window_ms + spread(20..=400, &mut script.chance);
    add_waiting(script, stalled, Cue::NewRound, stalls_ms);
    lasts_ms
}

/// Kills the next sender of some kind, and then the next one of another kind, which may have taken over.
fn kill_senders(script: &mut Script, at_ms: u64) {
    let mut after_ms = at_ms;
    for _ in 0..2 {
        let seed = script.chance.random::<u32>().into();
        script.origin = script.add_trigger(after_ms, Boundary::Send, seed);

        let lasts_ms = spread(100..=800, &mut script.chance);
        script.add(0, lasts_ms, FaultKind::Kill(Kill { nodes: vec![THERE.to_owned()] }));
        after_ms += script.chance.random_range(0..=lasts_ms);
    }
}

fn every(kind: Option<&&str>) -> LateMessage {
    let message = kind.map(|kind| (*kind).to_owned());
    LateMessage { message, from: Vec::new(), to: Vec::new(), nth: 1, count: None, by_ms: LONGEST_WAIT_MS, copy: false }
}

fn add_waiting(script: &mut Script, late: LateMessage, on: Cue, lasts_ms: u64) {
    if script.allows(Kind::LateMessage) {
        let within_ms = pick(&[10, 40, 150], &mut script.chance);
        script.search.releases.push(MessageRelease { fault: script.faults.len() as u32, on, within_ms });
        script.add(0, lasts_ms, FaultKind::LateMessage(late));
    }
}
