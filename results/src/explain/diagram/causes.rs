//! Walks back from the failure along what produced it, breadth first. The order of the visits is the order in which items
//! get a row, so a short story has the nearest causes.
//!
//! | the causes of a step of a node | |
//! | --- | --- |
//! | its input | the message that it read, or the sync that ended |
//! | its memory | the node's last step on the [topic](super::topic), its last write of another kind, and what it recovered |
//! | its disturbance | the last restart, lost or late message, or lost write of the node |
//!
//! A cause off the topic gets its row, but its own causes wait until the topic is exhausted. So does the row of a step
//! that the story has told already.

use std::collections::{HashMap, HashSet, VecDeque};

use super::items::{Item, Source, is_takeover};
use super::scene::{Actor, Scene};
use super::timelines::{Entry, Point, Role, Timelines, points};
use super::{Delivery, Kind, LONG};
use crate::record::traffic::{CHOICES, Instant, LOCK_WAIT};

/// The number of operations, faults and events of the proof with which the walk begins. With more, they would leave no
/// room for their causes.
const LEADING: usize = 4;
/// Several items may share a row, so the story has more items than a diagram has rows.
const LONGEST: usize = 4 * LONG;
/// The number of earlier entries of a timeline among which a cause is sought.
const LOOK_BACK: usize = 3_000;

/// The number of rows for items of one sort, before all other sorts have theirs. Off the topic, it is one less.
const ALIKE: usize = 3;

/// Returns the positions of the items of the story, from the failure on.
pub(crate) fn walk<'a>(scene: &Scene<'a>, items: &[Item<'a>]) -> Vec<usize> {
    let mut walk = Walk {
        scene,
        items,
        timelines: Timelines::new(scene, items),
        story: Vec::new(),
        visited: HashSet::new(),
        told_steps: HashSet::new(),
        told_kinds: HashMap::new(),
        topic_kinds: items.iter().filter(|item| item.is_on_topic).map(sort_of).collect(),
        next: VecDeque::new(),
        details: Vec::new(),
        asides: Vec::new(),
    };

    walk.begin();
    walk.follow();
    let with_values = walk.latest(|item| item.is_on_topic && item.values.is_any());
    with_values.into_iter().for_each(|item| walk.visit(item));

    while walk.story.len() < LONGEST && !(walk.next.is_empty() && walk.details.is_empty() && walk.asides.is_empty()) {
        walk.follow();
        walk.tell_details(|item| item.is_on_topic && item.kind() != Kind::Sync);
        for item in std::mem::take(&mut walk.asides).into_iter().take(LONGEST) {
            walk.visit_causes(item, true);
        }
        walk.follow();
        walk.tell_details(|_| true);
    }
    walk.tell_details(|_| true);
    walk.story
}

struct Walk<'w, 'a> {
    scene: &'w Scene<'a>,
    items: &'w [Item<'a>],
    timelines: Timelines<'a>,
    story: Vec<usize>,
    visited: HashSet<usize>,
    told_steps: HashSet<(Actor<'a>, u64)>,
    told_kinds: HashMap<(Kind, &'a str, bool), usize>,
    /// The sorts of the items on the topic. Other keys and entries take the same steps, which tell nothing.
    topic_kinds: HashSet<(Kind, &'a str, bool)>,
    /// The items whose causes come next.
    next: VecDeque<usize>,
    /// The items whose rows wait.
    details: Vec<usize>,
    /// The items whose causes off the topic wait.
    asides: Vec<usize>,
}

impl<'a> Walk<'_, 'a> {
    fn latest(&self, is_wanted: impl Fn(&Item<'a>) -> bool) -> Vec<usize> {
        (0..self.items.len()).rev().filter(|item| is_wanted(&self.items[*item])).collect()
    }

    /// Tells the failure, its proof and its faults.
    fn begin(&mut self) {
        let scene = self.scene;
        let failure = self.latest(|item| match item.source {
            Source::Completion(..) | Source::Invocation(..) => item.operation == scene.wrong,
            source => matches!(source, Source::Failure),
        });
        let evidence = self.latest(|item| item.line().is_some_and(|line| scene.evidence.contains(line)));
        let results = self.latest(|item| match item.source {
            Source::Invocation(proof, _) => proof.to.is_none(),
            source => matches!(source, Source::Completion(..)),
        });
        let faults = self.latest(|item| item.kind() == Kind::Fault || CHOICES.contains(&item.name()));

        // An invariant compares its trigger with the first such event, or with an earlier one of the same node.
        let mut compared =
            self.latest(|item| item.is_on_topic && scene.trigger.is_some_and(|line| line.event == item.name()));
        let first = compared.pop();
        let is_own = |item: &usize| self.items[*item].line().map(|line| &*line.node) == scene.detected_on;
        compared = compared.into_iter().filter(is_own).take(2).collect();
        compared.extend(first);

        // Only its first step tells what an entry or a transaction is, and only its last one how it was left.
        let on_topic = self.latest(|item| item.is_on_topic && item.kind() != Kind::Sync && scene.trigger.is_some());
        compared.extend(on_topic.last());
        if scene.trigger.is_some_and(|line| line.time < scene.end) {
            compared.extend(on_topic.first());
        }

        // A former leader need not have heard of its successor.
        let mut takeover = self.latest(|item| item.line().is_some_and(|line| is_takeover(scene, line)));
        takeover.truncate(usize::from(takeover.len() > 1));

        for group in [failure, evidence, compared, results, faults, takeover] {
            for (nth, item) in group.into_iter().enumerate() {
                if !self.visited.insert(item) {
                    continue;
                }
                if nth < LEADING {
                    self.tell(item);
                    self.next.push_back(item);
                } else {
                    self.details.push(item);
                    self.asides.push(item);
                }
            }
        }
    }

    fn follow(&mut self) {
        while let Some(item) = self.next.pop_front() {
            if self.visited.len() < 4 * LONGEST {
                self.visit_causes(item, false);
                self.asides.push(item);
            }
        }
    }

    fn tell(&mut self, position: usize) {
        let item = &self.items[position];
        self.story.push(position);
        *self.told_kinds.entry(sort_of(item)).or_default() += 1;
        if item.kind() != Kind::Fault {
            self.told_steps.extend(self.steps_of(item));
        }
    }

    fn tell_details(&mut self, is_wanted: fn(&Item<'a>) -> bool) {
        self.story.extend(self.details.extract_if(.., |item| is_wanted(&self.items[*item])));
    }

    fn steps_of(&self, item: &Item<'a>) -> Vec<(Actor<'a>, u64)> {
        let points = points(self.scene, item).into_iter().filter(|(role, _)| *role != Role::Missed);
        points.map(|(_, point)| (point.actor, point.instant.at)).collect()
    }

    fn visit(&mut self, position: usize) {
        if !self.visited.insert(position) {
            return;
        }

        let item = &self.items[position];
        let alike = self.told_kinds.get(&sort_of(item)).copied().unwrap_or(0);
        let is_new_step = self.steps_of(item).iter().any(|step| !self.told_steps.contains(step));
        let is_news = alike == 0 || is_new_step && alike < ALIKE - usize::from(!item.is_on_topic);
        if is_news && !self.is_routine(item) {
            self.tell(position);
        } else {
            self.details.push(position);
        }

        if self.is_routine(item) && item.kind() == Kind::Sync {
            self.visit_causes(position, false);
        } else if item.is_on_topic || is_disturbance(item) {
            self.next.push_back(position);
        } else {
            self.asides.push(position);
        }
    }

    fn is_routine(&self, item: &Item<'a>) -> bool {
        match item.source {
            // Beside a write, a missing row would look like a missing sync.
            Source::Sync(_) => self.scene.traffic.files.is_empty() && !is_disturbance(item),
            Source::Message(message) => message.is_overhead,
            Source::Event(_) if item.has_client() => true,
            // The row of the fault and the lane show these already.
            Source::Event(line) => matches!(&*line.event, "stopped" | "paused") && line.fields.is_empty(),
            _ => false,
        }
    }

    fn visit_causes(&mut self, position: usize, is_any_topic: bool) {
        for origin in self.origins(&self.items[position], is_any_topic) {
            for cause in self.causes(position, origin, is_any_topic) {
                self.visit(cause);
            }
        }
    }

    /// The steps that have produced an item, or that a fault has struck.
    fn origins(&self, item: &Item<'a>, is_any_topic: bool) -> Vec<Point<'a>> {
        let acts = points(self.scene, item).into_iter().filter(|(role, _)| *role == Role::Act);
        let mut origins: Vec<Point<'a>> = acts.map(|(_, point)| point).collect();

        match item.source {
            Source::Failure if origins.is_empty() => {
                let nodes = self.scene.record.nodes.iter().map(|node| Actor::Machine(node));
                origins.extend(nodes.map(|actor| Point { actor, instant: item.instant() }));
            }
            // A fault of many nodes does not tell which of them matters.
            Source::Fault(_) if origins.len() > 2 && !is_any_topic => origins.clear(),
            // A node that is cut off sends nothing that would lead back to it.
            Source::Fault(fault) => {
                let instant = Instant { at: fault.ended.unwrap_or(u64::MAX).min(self.scene.end), order: 0 };
                origins.iter_mut().for_each(|origin| origin.instant = instant.max(origin.instant));
            }
            _ => {}
        }
        origins
    }

    fn causes(&self, own: usize, origin: Point<'a>, is_any_topic: bool) -> Vec<usize> {
        // The plan decides what a client does next.
        if origin.actor.is_client() && !is_any_topic {
            return Vec::new();
        }

        let [earlier, step] = self.timelines.before(origin);
        let last = |entries: &[Entry], is_wanted: &dyn Fn(Role, &Item<'a>) -> bool| {
            let mut others = entries.iter().rev().take(LOOK_BACK).filter(|entry| entry.item != own);
            others.find(|entry| is_wanted(entry.role, &self.items[entry.item])).map(|entry| entry.item)
        };
        let is_wanted = |item: &Item<'a>| item.is_on_topic || is_any_topic;

        let input = last(step, &|role, item| role == Role::Input && item.is_on_topic)
            .or_else(|| last(step, &|role, _| role == Role::Input));
        let causes = [
            last(step, &|_, item| self.is_write(item) && (is_any_topic || !item.is_elsewhere)),
            input,
            last(earlier, &|role, item| {
                is_wanted(item) && (self.is_write(item) || role == Role::Input && item.kind() != Kind::Sync)
            }),
            self.recovery(earlier),
            last(earlier, &|_, item| is_disturbance(item) && (is_wanted(item) || !item.has(Delivery::Lost))),
            last(earlier, &|_, item| self.is_write(item) && !self.is_told_or_usual(item)),
        ];
        causes.into_iter().flatten().collect()
    }

    fn is_told_or_usual(&self, item: &Item<'a>) -> bool {
        self.told_kinds.contains_key(&sort_of(item)) || item.is_elsewhere && self.topic_kinds.contains(&sort_of(item))
    }

    /// True for a trace of a change in a node's memory or on its disk.
    fn is_write(&self, item: &Item<'a>) -> bool {
        matches!(item.kind(), Kind::Event | Kind::Log | Kind::File | Kind::Sync) && !self.is_routine(item)
    }

    /// The first thing that a node did after its last restart, which shows what it had kept.
    fn recovery(&self, earlier: &[Entry]) -> Option<usize> {
        let start = earlier.iter().rposition(|entry| self.items[entry.item].name() == "started")?;
        let acts = earlier[start + 1..].iter().filter(|entry| entry.role == Role::Act);
        acts.map(|entry| entry.item).find(|item| !matches!(self.items[*item].kind(), Kind::Sync | Kind::Fault))
    }
}

/// Items of one sort tell much the same.
fn sort_of<'a>(item: &Item<'a>) -> (Kind, &'a str, bool) {
    (item.kind(), item.name(), is_disturbance(item))
}

/// True for the effect of a fault.
fn is_disturbance(item: &Item<'_>) -> bool {
    match item.source {
        Source::Message(message) => message.arrived.is_none() || message.is_late || message.is_duplicate,
        Source::Sync(sync) => sync.ended.is_none() || sync.is_faulty,
        Source::File(change) => change.is_loss,
        Source::Event(line) => matches!(&*line.event, "started" | "resumed" | LOCK_WAIT),
        _ => false,
    }
}
