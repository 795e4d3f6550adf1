//! Chooses the moments. Each kind of record has a quota, and the most telling kinds choose first.

use std::collections::HashSet;

use shakedown_checkers::Outcome;

use super::{MAX_MOMENTS, notable};
use crate::explain::diagram::Kind;
use crate::explain::diagram::items::{Item, Source, is_takeover};
use crate::explain::diagram::scene::Scene;
use crate::record::step::{Change, Input, Step};
use crate::record::trace::TraceLine;
use crate::record::traffic::{CHOICES, LEMMA_BROKEN, PROBE_STEP, STRUCK, Subject};

/// Records that only give background are added until an outline has this many moments.
const USUAL_MOMENTS: usize = 5;
/// The events that other moments tell already.
pub(crate) const UNTOLD: [&str; 5] = [LEMMA_BROKEN, STRUCK, "started", "stopped", "lost-power"];
/// A step up to this rank is a few causes away from the failure.
const CLOSE: u32 = 12;
/// A message that a fault has delayed is worth a moment after this many nanoseconds.
const LATE: u64 = 20_000_000;
/// Without a reduction, a fault is shown if it was active within this many nanoseconds before the proof.
const RECENT: u64 = 1_000_000_000;

/// A moment that has no words yet.
#[derive(Clone, Copy)]
pub(crate) struct Choice<'a> {
    pub item: usize,
    pub aspect: Aspect<'a>,
}

/// A recorded step does many things, and a moment tells one of them.
#[derive(Clone, Copy)]
pub(crate) enum Aspect<'a> {
    Whole,
    Event(&'a TraceLine),
    /// With the template of its headline.
    Change(&'a Change, &'static str),
    /// The value of a headline is gone.
    Removal(&'a Change),
}

impl From<usize> for Choice<'_> {
    fn from(item: usize) -> Self {
        Choice { item, aspect: Aspect::Whole }
    }
}

struct Selection<'s, 'a> {
    scene: &'s Scene<'a>,
    items: &'s [Item<'a>],
    chosen: Vec<Choice<'a>>,
}

/// Returns the moments in their true order.
pub(crate) fn choose<'a>(scene: &Scene<'a>, items: &[Item<'a>], story: &[usize]) -> Vec<Choice<'a>> {
    let mut selection = Selection { scene, items, chosen: Vec::new() };

    selection.add(selection.failure(), 1);
    if scene.record.marks.is_probe {
        // An experiment knows its own steps.
        selection.add(selection.faults(), 1);
        selection.add(selection.latest(|item| item.name() == PROBE_STEP), MAX_MOMENTS);
    } else {
        selection.add_causes(story);
    }

    selection.chosen.sort_by_key(|choice| (is_final_verdict(scene, &items[choice.item]), choice.item));
    selection.chosen
}

impl<'a> Selection<'_, 'a> {
    fn add_causes(&mut self, story: &[usize]) {
        let Selection { scene, items, .. } = *self;

        // What went wrong.
        self.add(self.broken_lemmas(), 2);
        self.add(self.harm(), 1);
        self.add(self.proof(), 2);

        // What made it go wrong.
        self.add(self.faults(), 4);
        self.add(self.evidence(), 2);
        self.add(self.latest(|item| CHOICES.contains(&item.name())), 2);
        self.add(notable::lost_writes(items), 2);
        self.add(self.lost_in_restarts(), 1);
        self.add(self.late_message(), 1);
        let suspect = self.suspect();
        self.add(notable::lost_message(scene, items, suspect), 1);
        self.add(notable::race(items), 5);
        self.add(notable::interrupted(items, &self.positions()), 2);
        self.add(notable::rare_logs(scene, items), 3);
        self.add(self.takeover(), 1);

        if scene.proofs.len() <= USUAL_MOMENTS {
            self.add(self.proof(), 2);
        }
        self.fill(self.proof());
        self.fill(self.headline_changes(suspect));
        if scene.traffic.steps.is_empty() {
            self.fill(notable::interrupted_request(items, &self.positions()));
        }
        self.fill(notable::background(items, story, &self.positions()));
    }

    fn add(&mut self, candidates: impl IntoIterator<Item = impl Into<Choice<'a>>>, quota: usize) {
        self.add_up_to(candidates, (self.chosen.len() + quota).min(MAX_MOMENTS));
    }

    fn fill(&mut self, candidates: impl IntoIterator<Item = impl Into<Choice<'a>>>) {
        self.add_up_to(candidates, USUAL_MOMENTS);
    }

    fn add_up_to(&mut self, candidates: impl IntoIterator<Item = impl Into<Choice<'a>>>, limit: usize) {
        for candidate in candidates.into_iter().map(Into::into) {
            if self.chosen.len() >= limit {
                break;
            }
            // The variables of a wrong step show its changes already.
            let is_told = |known: &Choice<'_>| {
                let is_of_step = || step_of(self.scene, self.items, known.item) == Some(candidate.item);
                known.item == candidate.item || !matches!(candidate.aspect, Aspect::Whole) && is_of_step()
            };
            if !self.chosen.iter().any(is_told) {
                self.chosen.push(candidate);
            }
        }
    }

    fn positions(&self) -> Vec<usize> {
        self.chosen.iter().map(|choice| choice.item).collect()
    }

    fn latest(&self, is_wanted: impl Fn(&Item<'a>) -> bool) -> Vec<usize> {
        (0..self.items.len()).rev().filter(|item| is_wanted(&self.items[*item])).collect()
    }

    /// The node on which the failure showed.
    fn suspect(&self) -> Option<&'a str> {
        let failure = &self.items[self.chosen.first()?.item];
        self.scene.answered_by(failure).or(failure.node())
    }

    fn failure(&self) -> Vec<usize> {
        let is_wrong = |item: &Item<'_>| self.scene.wrong.is_some() && operation_of(item) == self.scene.wrong;
        self.latest(|item| item.kind() == Kind::Failure || is_wrong(item))
    }

    /// The first violation of each lemma before the failure. The earliest one is the nearest to the mistake.
    fn broken_lemmas(&self) -> Vec<usize> {
        let failure = self.chosen.first().map_or(usize::MAX, |failure| failure.item);
        let mut lemmas = vec![Some(&*self.scene.anomaly.name)];
        let mut first = Vec::new();

        for (position, item) in self.items.iter().enumerate().take(failure).filter(|(_, item)| is_broken_lemma(item)) {
            let lemma = item.line().and_then(|line| line.text("lemma"));
            let is_claimed = self.scene.record.anomalies.iter().any(|one| one.claimed && Some(&*one.name) == lemma);
            if is_claimed && !lemmas.contains(&lemma) {
                lemmas.push(lemma);
                first.push(position);
            }
        }
        first
    }

    fn harm(&self) -> Vec<usize> {
        self.latest(|item| operation_of(item).is_some() && self.scene.proof(item.operation).is_none())
    }

    /// An operation that only shows the state before the violation comes last.
    fn proof(&self) -> Vec<usize> {
        // If the failure is that clients get no answers, one of them tells it.
        if self.scene.proofs.iter().all(|proof| proof.outcome != Outcome::Ok) {
            return Vec::new();
        }

        let mut operations = self.latest(|item| self.scene.proof(operation_of(item)).is_some());
        let is_source =
            |item: &usize| self.items[*item].operation.is_some_and(|index| self.scene.anomaly.sources.contains(&index));
        operations.sort_by_key(is_source);
        operations
    }

    /// The faults of a reduced plan, or else the recent ones. Those that experiments prove to be needed come first.
    fn faults(&self) -> Vec<usize> {
        let scene = self.scene;
        let begin = scene.proofs.iter().map(|proof| proof.from).min().unwrap_or(scene.end).saturating_sub(RECENT);
        let mut faults = self.latest(|item| {
            let Source::Fault(fault) = item.source else { return false };
            scene.record.is_reduced() || scene.record.marks.is_probe || fault.ended.is_none_or(|ended| ended >= begin)
        });

        let is_needed = |item: &usize| match self.items[*item].source {
            Source::Fault(fault) => scene.explanation.without(fault).is_some(),
            _ => false,
        };
        faults.sort_by_key(|item| !is_needed(item));
        faults.truncate(if scene.record.is_reduced() { MAX_MOMENTS } else { 2 });
        faults
    }

    /// The events that an invariant has compared. The failure stands for its trigger, unless it was detected later.
    fn evidence(&self) -> Vec<Choice<'a>> {
        let scene = self.scene;
        let is_failure =
            |line: &TraceLine| Some(line) == scene.trigger && line.time == scene.end && !scene.is_judged_at_end();
        let lines = scene.evidence.iter().rev().filter(|line| !UNTOLD.contains(&&*line.event) && !is_failure(line));
        let choice = |line| Some(Choice { item: reporter_of(scene, self.items, line)?, aspect: Aspect::Event(line) });
        lines.filter_map(choice).collect()
    }

    /// The last change of the leader. The lanes show who led at the first moment.
    fn takeover(&self) -> Option<Choice<'a>> {
        let scene = self.scene;
        let begin = self.chosen.iter().map(|choice| self.items[choice.item].at).min()?;
        let is_successor = |line: &&TraceLine| is_takeover(scene, line) && (begin..scene.end).contains(&line.time);
        let line = scene.trace.iter().rfind(is_successor)?;
        Some(Choice { item: reporter_of(scene, self.items, line)?, aspect: Aspect::Event(line) })
    }

    /// The closest step that has read a delayed message or a duplicate, and has acted on it.
    fn late_message(&self) -> Option<usize> {
        let rank = |item: &Item<'a>| {
            let step = item.recorded_step().filter(|step| step.has_effects() && !step.is_unrelated)?;
            self.scene
                .traffic
                .input(step)
                .filter(|input| input.is_duplicate || input.is_late && input.sent + LATE <= item.at)?;
            step.rank.filter(|rank| *rank <= CLOSE)
        };
        let ranked = self.items.iter().enumerate().filter_map(|(position, item)| Some((rank(item)?, position)));
        ranked.min().map(|(_, position)| position)
    }

    /// The changes of headline variables on the way to the failure. Those of the closest steps come first.
    fn changes(&self) -> Vec<(usize, &'a Change)> {
        let mut changes = Vec::new();
        for (position, item) in self.items.iter().enumerate() {
            // A restart only differs from the previous process.
            let is_act = |step: &&Step| step.input != Input::Start && step.rank.is_some() && !step.is_unrelated;
            let Some(step) = item.recorded_step().filter(is_act) else {
                continue;
            };
            changes.extend(step.changes.iter().map(|change| (position, change)));
        }

        // Of a table without a row on the topic, the changes of the closest steps count.
        let on_topic =
            HashSet::<&str>::from_iter(changes.iter().filter(|(_, one)| one.is_on_topic).map(|(_, one)| one.field));
        let rank = |item: usize| self.items[item].recorded_step().and_then(|step| step.rank);
        changes.retain(|(item, change)| {
            let is_close = !on_topic.contains(change.field) && rank(*item) <= Some(CLOSE);
            change.is_on_topic || change.key.is_empty() || is_close
        });
        changes.sort_by_key(|(item, _)| rank(*item));
        changes
    }

    /// The position and the template of the headline that has words for this value of a variable.
    fn headline(&self, field: &str, value: Option<&str>) -> Option<(usize, &'static str)> {
        let value = value?;
        let mut headlines = self.scene.traffic.headlines.iter().enumerate();
        let (position, headline) = headlines.find(|(_, headline)| {
            headline.field == field && !headline.template.is_empty() && ["", value].contains(&headline.value)
        })?;
        Some((position, headline.template))
    }

    /// The headlines that a node had before a restart, and lacked after it.
    fn lost_in_restarts(&self) -> Vec<Choice<'a>> {
        let mut losses = Vec::new();
        for item in self.latest(|item| item.recorded_step().is_some_and(|step| step.input == Input::Start)) {
            let changes = self.items[item].recorded_step().into_iter().flat_map(|step| &step.changes);
            let is_lost =
                |one: &&Change| one.after.is_none() && self.headline(one.field, one.before.as_deref()).is_some();
            losses.extend(changes.filter(is_lost).map(|change| (item, change)));
        }

        // A restart also drops rows for good reasons, such as those that a snapshot has.
        losses.retain(|(_, change)| change.is_on_topic || change.key.is_empty());
        losses.into_iter().map(|(item, change)| Choice { item, aspect: Aspect::Removal(change) }).collect()
    }

    /// Several nodes take the same value. The suspect, or else the first of them, stands for all.
    fn headline_changes(&self, suspect: Option<&str>) -> Vec<Choice<'a>> {
        let changes = self.changes();
        let mut told = Vec::new();
        let mut turns = vec![0; self.scene.traffic.headlines.len()];
        let mut choices = Vec::new();

        for (_, change) in &changes {
            let Some((headline, template)) = self.headline(change.field, change.after.as_deref()) else { continue };
            let news = (change.field, &change.key, &change.after);
            if turns[headline] == USUAL_MOMENTS || told.contains(&news) {
                continue;
            }
            told.push(news);
            turns[headline] += 1;

            let alike = changes.iter().filter(|(_, other)| (other.field, &other.key, &other.after) == news);
            if let Some(&(item, change)) = alike.min_by_key(|(item, _)| (self.items[*item].node() != suspect, *item)) {
                choices.push((turns[headline], headline, Choice { item, aspect: Aspect::Change(change, template) }));
            }
        }

        // Each headline gets one moment before any gets its second.
        choices.sort_by_key(|(turn, headline, _)| (*turn, *headline));
        choices.into_iter().map(|(_, _, choice)| choice).collect()
    }
}

/// True for a failure that belongs to the end of the run, and to no step or node.
pub(crate) fn is_final_verdict(scene: &Scene<'_>, item: &Item<'_>) -> bool {
    item.kind() == Kind::Failure && scene.is_judged_at_end()
}

/// The time of the moment of an item.
pub(crate) fn time_of(scene: &Scene<'_>, item: &Item<'_>) -> u64 {
    if is_final_verdict(scene, item) { item.at.max(scene.record.phases.ended) } else { item.at }
}

/// The operation that ends with an item, or that begins with it and never ends.
pub(crate) fn operation_of(item: &Item<'_>) -> Option<u64> {
    match item.source {
        Source::Completion(proof, _) => Some(proof.index),
        Source::Invocation(proof, _) if proof.to.is_none() => Some(proof.index),
        _ => None,
    }
}

pub(crate) fn is_broken_lemma(item: &Item<'_>) -> bool {
    item.line().is_some_and(|line| line.event == LEMMA_BROKEN)
}

/// The recorded step that an item is, or in which its node went wrong.
pub(crate) fn step_of(scene: &Scene<'_>, items: &[Item<'_>], position: usize) -> Option<usize> {
    let item = &items[position];
    match item.source {
        _ if scene.traffic.steps.is_empty() || is_final_verdict(scene, item) => None,
        Source::Step(_) => Some(position),
        Source::Event(line) => step_with_event(scene, items, line),
        Source::Failure => {
            let trigger = scene.trigger.filter(|trigger| trigger.time == item.at)?;
            let is_last = |step: &Item<'_>| step.kind() == Kind::Step && step.node() == Some(&trigger.node);
            let last = || items[..position].iter().rposition(is_last).filter(|step| items[*step].at == item.at);
            step_with_event(scene, items, trigger).or_else(last)
        }
        _ => None,
    }
}

/// The item of an event, or that of the step which has reported it.
fn reporter_of(scene: &Scene<'_>, items: &[Item<'_>], line: &TraceLine) -> Option<usize> {
    let is_alike = |own: &TraceLine| (own.time, &own.node, &own.event) == (line.time, &line.node, &line.event);
    let equal = items.iter().position(|item| item.line() == Some(line));
    equal
        .or_else(|| step_with_event(scene, items, line))
        .or_else(|| items.iter().position(|item| item.line().is_some_and(is_alike)))
}

fn step_with_event(scene: &Scene<'_>, items: &[Item<'_>], line: &TraceLine) -> Option<usize> {
    // Equally named events of one node and millisecond have the same order in the trace as among the origins.
    let now = &scene.trace[scene.trace.partition_point(|other| other.time < line.time)..];
    let mut alike = now.iter().filter(|other| (&other.node, &other.event) == (&line.node, &line.event));
    let nth = alike.position(|other| other == line)?;

    let mut origins = scene.traffic.origins.iter().filter(|origin| {
        (origin.at, &origin.node) == (line.time, &line.node)
            && matches!(origin.subject, Subject::Event(name) if name == line.event)
    });
    let order = origins.nth(nth)?.order;
    items.iter().rposition(|item| item.recorded_step().is_some_and(|step| step.events.contains(&order)))
}
