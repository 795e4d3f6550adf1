//! Completes the story of a small run of programs. They report no events that would lead from a failure to its cause, so
//! the reader gets all requests and all uses of files.

use std::collections::HashSet;

use super::Kind;
use super::items::{Item, Source};
use super::outline::rare_logs;
use super::scene::Scene;
use crate::record::traffic::{CHOICES, READ_FILE, TEST_ENDED, TEST_STARTED};

/// A run of simulated programs with at most this many planned operations gets a story of the whole run.
pub(crate) const FEW_OPERATIONS: usize = 16;
/// The limit of that story. Of requests or changes that do not fit, those nearest to a fault, switch or proof stay.
const MAX_ITEMS: usize = 80;
/// The items that stay of a class that does not fit.
const FEW_ITEMS: usize = 10;

/// The classes of items, from the most telling one.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
enum Class {
    Proof,
    Request,
    Change,
    Consequence,
    Read,
    Background,
}

/// Moves whole classes of items to the beginning of the story, as far as they fit. Returns the number of these items.
pub(crate) fn put_first(scene: &Scene<'_>, items: &[Item<'_>], story: &mut Vec<usize>) -> usize {
    let operations = scene.operations.values().filter_map(|operation| operation.invoked_at());
    let final_reads_at = operations.filter(|at| *at >= scene.record.phases.healed).min().unwrap_or(u64::MAX);
    let mut classes = Vec::from_iter(items.iter().map(|item| classify(scene, item, final_reads_at)));
    for line in rare_logs(scene, items) {
        classes[line] = Some(Class::Request);
    }

    let anchors = Vec::from_iter((0..items.len()).filter(|item| classes[*item] == Some(Class::Proof)));
    let mut first = Vec::new();
    for class in [Class::Proof, Class::Request, Class::Change, Class::Consequence, Class::Read, Class::Background] {
        let mut members = Vec::from_iter((0..items.len()).rev().filter(|item| classes[*item] == Some(class)));
        // A command of the user may make hundreds of requests.
        if first.len() + members.len() > MAX_ITEMS {
            members.sort_by_key(|item| distance(&anchors, *item));
            let kept = if class < Class::Read { FEW_ITEMS } else { 0 };
            members.truncate(kept.min(MAX_ITEMS.saturating_sub(first.len())));
        }
        first.extend(members);
    }

    let count = first.len();
    let mut told = HashSet::new();
    story.splice(0..0, first);
    story.retain(|item| told.insert(*item));
    count
}

/// The number of items up to the nearest anchor. Causes come before their effects, so a later item counts as further.
fn distance(anchors: &[usize], item: usize) -> usize {
    let next = anchors.partition_point(|anchor| *anchor < item);
    let ahead = anchors.get(next).map(|anchor| anchor - item);
    let behind = anchors[..next].last().map(|anchor| 3 * (item - anchor));
    ahead.into_iter().chain(behind).min().unwrap_or(0)
}

/// Returns `None` for bookkeeping, and for the final reads and probes that prove nothing.
fn classify(scene: &Scene<'_>, item: &Item<'_>, final_reads_at: u64) -> Option<Class> {
    let proofs_now = || scene.proofs.iter().filter(|proof| (proof.from..=proof.to.unwrap_or(0)).contains(&item.at));
    let is_needed = match item.operation.and_then(|index| scene.operations.get(&index)) {
        // A probe may race with another one.
        Some(operation) => {
            let is_rival = proofs_now().any(|proof| Some(proof.index) != scene.wrong);
            scene.is_planned(*operation) || scene.proof(item.operation).is_some() || is_rival
        }
        None => item.at < final_reads_at || proofs_now().next().is_some() || item.has_client(),
    };

    match item.source {
        Source::Failure | Source::Fault(_) | Source::Invocation(..) | Source::Completion(..) => Some(Class::Proof),
        Source::Event(_) if CHOICES.contains(&item.name()) => Some(Class::Proof),
        Source::Event(_) if [TEST_STARTED, TEST_ENDED, "started"].contains(&item.name()) => Some(Class::Request),
        _ if !is_needed => None,
        _ if item.is_periodic => Some(Class::Background),
        Source::Message(message) if message.is_overhead => None,
        Source::Message(_) if item.has_client() => Some(Class::Request),
        Source::Message(_) if item.operation.is_some() => Some(Class::Consequence),
        Source::File(change) if change.action == READ_FILE => Some(Class::Read),
        Source::File(_) | Source::Sync(_) => Some(Class::Change),
        _ if item.kind() == Kind::Message || item.name() == "log" => Some(Class::Background),
        _ => None,
    }
}
