//! Lists for each node and client what it did and what reached it, in order.

use std::collections::BTreeMap;

use shakedown_checkers::sorting::SharedSort;

use super::exchanges::{reading, sending};
use super::items::{Item, Source};
use super::scene::{Actor, Scene};
use crate::record::traffic::Instant;

/// A place on a timeline. All that an actor does in one millisecond is one step.
#[derive(Clone, Copy)]
pub(crate) struct Point<'a> {
    pub actor: Actor<'a>,
    pub instant: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    /// A message was read, or a sync ended.
    Input,
    /// An event, a write, or a message or a sync that began.
    Act,
    /// A message was sent to the actor, but was lost or delayed.
    Missed,
}

#[derive(Clone, Copy)]
pub(crate) struct Entry {
    pub instant: Instant,
    pub role: Role,
    pub item: usize,
}

pub(crate) struct Timelines<'a>(BTreeMap<Actor<'a>, Vec<Entry>>);

impl<'a> Timelines<'a> {
    pub(crate) fn new(scene: &Scene<'a>, items: &[Item<'a>]) -> Timelines<'a> {
        let mut timelines: BTreeMap<Actor<'a>, Vec<Entry>> = BTreeMap::new();
        for (position, item) in items.iter().enumerate() {
            for (role, Point { actor, instant }) in points(scene, item) {
                timelines.entry(actor).or_default().push(Entry { instant, role, item: position });
            }
        }

        timelines.values_mut().for_each(|entries| entries.shared_sort_by_key(|entry| (entry.instant, entry.role)));
        Timelines(timelines)
    }

    /// The entries of earlier steps, and those of this step up to the point.
    pub(crate) fn before(&self, Point { actor, instant }: Point<'a>) -> [&[Entry]; 2] {
        let entries = self.0.get(&actor).map_or(&[][..], Vec::as_slice);
        let before = &entries[..entries.partition_point(|entry| entry.instant <= instant)];
        let (earlier, step) = before.split_at(before.partition_point(|entry| entry.instant.at < instant.at));
        [earlier, step]
    }
}

/// The points at which an item touches timelines.
pub(crate) fn points<'a>(scene: &Scene<'a>, item: &Item<'a>) -> Vec<(Role, Point<'a>)> {
    let mut points = Vec::new();
    for message in item.message().into_iter().chain(item.answer) {
        let (from, to) = scene.ends(message);
        points.push((Role::Act, Point { actor: from, instant: sending(message) }));
        points.extend(reading(message).map(|instant| (Role::Input, Point { actor: to, instant })));
        if message.arrived.is_none() || message.is_late && !message.is_duplicate {
            points.push((Role::Missed, Point { actor: to, instant: sending(message) }));
        }
    }

    for actor in item.places.iter().filter(|place| place.receiver.is_none()).map(|place| place.actor) {
        match item.source {
            Source::Sync(sync) if sync.began < item.at => {
                points.push((Role::Act, Point { actor, instant: Instant { at: sync.began, order: sync.order } }));
                points.push((Role::Input, Point { actor, instant: item.instant() }));
            }
            _ => points.push((Role::Act, Point { actor, instant: item.instant() })),
        }
    }
    points
}
