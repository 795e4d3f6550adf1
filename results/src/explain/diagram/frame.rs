//! Makes a story of ranked steps and their frame: the failure, its proof and its faults.

use super::Kind;
use super::items::{Item, Source};
use super::scene::Scene;
use crate::record::traffic::LEMMA_BROKEN;

/// The number of results, and that of faults, that come before the steps.
const LEADING: u32 = 3;
/// The rank of a step that is of some interest.
const MIDDLING: u32 = 12;
/// The events that faults and steps show already, and the lemmas that prove nothing here.
const UNTOLD: [&str; 7] = ["started", "stopped", "paused", "resumed", "twinned", "role", LEMMA_BROKEN];

/// Returns the positions of the items of the story, the most relevant first.
pub(crate) fn story(scene: &Scene<'_>, items: &[Item<'_>]) -> Vec<usize> {
    let mut counts = [0; Kind::Failure as usize + 1];
    let mut ranked = Vec::new();

    for (position, item) in items.iter().enumerate().rev() {
        let nth = &mut counts[item.kind() as usize];
        let rank = match item.source {
            Source::Step(step) if let Some(rank) = step.rank => rank + 1,
            Source::Step(_) => continue,
            Source::Event(line) if Some(line) == scene.trigger || item.has_client() => continue,
            Source::Event(line) if line.event == LEMMA_BROKEN && scene.evidence.contains(line) => 0,
            Source::Event(line) if UNTOLD.contains(&&*line.event) => continue,
            Source::Fault(_) if scene.record.is_minimal() => 0,
            Source::Completion(..) if item.operation == scene.wrong => 0,
            Source::Failure | Source::Completion(..) | Source::Fault(_) | Source::Message(_) if *nth < LEADING => 0,
            Source::Completion(..) | Source::Fault(_) => *nth * LEADING,
            _ => MIDDLING + *nth * LEADING,
        };
        *nth += 1;
        ranked.push((rank, position));
    }

    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, position)| position).collect()
}
