//! Collects the candidates for the rows of a diagram.

use std::collections::{HashMap, HashSet};

use shakedown_checkers::sorting::SharedSort;

use super::origins::Origins;
use super::scene::{Actor, Scene};
use super::values::{Carried, Values};
use super::{Delivery, Kind, exchanges};
use crate::explain::events::is_bookkeeping;
use crate::explain::witness::Proof;
use crate::record::FaultRecord;
use crate::record::step::{Input, Step};
use crate::record::trace::TraceLine;
use crate::record::traffic::{
    COMMITTED, DiskSync, FileChange, Instant, LEMMA_BROKEN, Message, Origin, POSITION, STRUCK, THREAD_PREEMPTED,
};

/// Events that get no row. The completion names the node that answered, and a response shows a commit.
const HIDDEN: [&str; 2] = ["answered", COMMITTED];

#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    Message(&'a Message),
    Step(&'a Step),
    Sync(&'a DiskSync),
    File(&'a FileChange),
    Event(&'a TraceLine),
    Log(&'a TraceLine),
    Fault(&'a FaultRecord),
    /// With the first request.
    Invocation(&'a Proof, Option<&'a Message>),
    /// With the last response.
    Completion(&'a Proof, Option<&'a Message>),
    Failure,
}

/// The lane of an item, or the two ends of a message.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Place<'a> {
    pub actor: Actor<'a>,
    pub receiver: Option<(Actor<'a>, Delivery)>,
}

/// A candidate for a row. It only borrows its text, because a long run has hundreds of thousands.
pub(crate) struct Item<'a> {
    pub source: Source<'a>,
    pub at: u64,
    /// See [`Instant::order`].
    pub order: u64,
    /// The time of the last repetition.
    pub until: u64,
    pub count: u64,
    pub places: Vec<Place<'a>>,
    /// The operation that the item served. An event or a sync inherits it from a simultaneous message of its node.
    pub operation: Option<u64>,
    pub values: Carried,
    /// The response to a statement, unless it has a row of its own.
    pub answer: Option<&'a Message>,
    /// True if it concerns the key, entry or transaction of the failure.
    pub is_on_topic: bool,
    /// True for an event about another key, entry or transaction.
    pub is_elsewhere: bool,
    /// True if the item stands for work that its node repeats at even intervals.
    pub is_periodic: bool,
    /// The place in the code.
    pub code: Option<&'a str>,
    /// The position among the steps of the page.
    pub step: Option<usize>,
    /// The position in the story, if it belongs to it.
    pub rank: Option<usize>,
}

impl<'a> Item<'a> {
    pub(crate) fn new(
        source: Source<'a>,
        Instant { at, order }: Instant,
        places: Vec<Place<'a>>,
        operation: Option<u64>,
    ) -> Item<'a> {
        Item {
            source,
            at,
            order,
            until: at,
            count: 1,
            places,
            operation,
            values: Carried::default(),
            answer: None,
            is_on_topic: false,
            is_elsewhere: false,
            is_periodic: false,
            code: None,
            step: None,
            rank: None,
        }
    }

    pub(crate) fn kind(&self) -> Kind {
        match self.source {
            Source::Message(_) => Kind::Message,
            Source::Step(..) => Kind::Step,
            Source::Sync(_) => Kind::Sync,
            Source::File(..) => Kind::File,
            Source::Event(_) => Kind::Event,
            Source::Log(_) => Kind::Log,
            Source::Fault(_) => Kind::Fault,
            Source::Invocation(..) => Kind::Invocation,
            Source::Completion(..) => Kind::Completion,
            Source::Failure => Kind::Failure,
        }
    }

    /// Returns the name that similar items share.
    pub(crate) fn name(&self) -> &'a str {
        match self.source {
            Source::Message(message) => &message.label.kind,
            Source::Event(line) => &line.event,
            Source::Log(line) => line.text("source").unwrap_or_default(),
            Source::File(change) => change.action,
            Source::Fault(fault) => &fault.kind,
            _ => "",
        }
    }

    pub(crate) fn instant(&self) -> Instant {
        Instant { at: self.at, order: self.order }
    }

    /// The message of its arrow.
    pub(crate) fn message(&self) -> Option<&'a Message> {
        match self.source {
            Source::Message(message) => Some(message),
            Source::Invocation(_, message) | Source::Completion(_, message) => message,
            _ => None,
        }
    }

    pub(crate) fn line(&self) -> Option<&'a TraceLine> {
        if let Source::Event(line) | Source::Log(line) = self.source { Some(line) } else { None }
    }

    pub(crate) fn recorded_step(&self) -> Option<&'a Step> {
        if let Source::Step(step) = self.source { Some(step) } else { None }
    }

    /// The nodes and clients of its row.
    pub(crate) fn actors(&self) -> impl Iterator<Item = Actor<'a>> {
        self.places.iter().flat_map(|place| [Some(place.actor), place.receiver.map(|(to, _)| to)]).flatten()
    }

    /// The node that took the step, or else the first node of the row.
    pub(crate) fn node(&self) -> Option<&'a str> {
        let name = |actor: Actor<'a>| match actor {
            Actor::Machine(name) if !actor.is_client() => Some(name),
            _ => None,
        };
        self.recorded_step().map(|step| &*step.node).or_else(|| self.actors().find_map(name))
    }

    pub(crate) fn touches(&self, node: &str) -> bool {
        self.actors().any(|actor| actor == Actor::Machine(node))
    }

    /// The order of items whose true order is unknown.
    fn usual_order(&self) -> (Kind, usize) {
        match self.source {
            Source::Completion(proof, _) if proof.from == self.at => (Kind::Invocation, 1),
            _ => (self.kind(), 0),
        }
    }

    fn carried(&self, values: &Values) -> Carried {
        match self.source {
            Source::Message(message) => values.in_message(message),
            Source::Event(line) | Source::Log(line) => values.in_line(line),
            Source::File(change) => values.in_bytes(&change.bytes),
            _ => Carried::default(),
        }
    }

    pub(crate) fn has_client(&self) -> bool {
        self.actors().any(Actor::is_client)
    }

    /// True if a client's connection opens or closes. The row of an operation stands for its whole exchange.
    pub(crate) fn is_client_overhead(&self) -> bool {
        let is_overhead = self.message().is_some_and(|message| message.is_overhead) && self.name() != "reset";
        is_overhead && self.has_client() && !self.has(Delivery::Lost) && !self.has(Delivery::Late)
    }

    pub(crate) fn has(&self, delivery: Delivery) -> bool {
        self.places.iter().any(|place| place.receiver.is_some_and(|(_, own)| own == delivery))
    }
}

/// Returns all items of the run, in their order.
pub(crate) fn collect<'a>(scene: &'a Scene<'a>, values: &Values) -> Vec<Item<'a>> {
    let mut origins = Origins::new(&scene.traffic.origins);
    let is_hidden =
        |line: &TraceLine| HIDDEN.contains(&&*line.event) || is_bookkeeping(line) || scene.is_of_start(line);
    let events = scene.trace.iter().filter(|line| !is_hidden(line));
    let mut items = of_lines(scene, events, Source::Event, |line| origins.of_event(line));
    items.extend(of_lines(scene, scene.traffic.logs.iter(), Source::Log, |line| origins.of_log(line)));
    items.extend(of_disks(scene));

    let served = served(scene);
    for item in &mut items {
        if let Actor::Machine(node) = item.places[0].actor {
            let began = if let Source::Sync(sync) = item.source { sync.began } else { item.at };
            item.operation = item.operation.or_else(|| served.get(&(node, began)).copied());
        }
    }

    items.extend(exchanges::collect(scene));
    items.iter_mut().for_each(|item| item.values = item.carried(values));

    for fault in &scene.record.applied_faults {
        let Some(at) = fault.began else { continue };
        // Simulated programs meet a fault at the end of its millisecond.
        let usual = if scene.record.environment().is_some() { u64::MAX } else { 0 };
        let instant = Instant { at, order: origins.of_fault(fault).map_or(usual, |origin| origin.order) };
        let nodes = fault.targets.iter().filter(|target| scene.record.nodes.contains(target));
        let places = nodes.map(|node| on(Actor::Machine(node))).collect();
        items.push(Item::new(Source::Fault(fault), instant, places, None));
    }
    if scene.wrong.is_none() {
        items.push(failure(scene, &items));
    }

    add_steps(scene, &mut items);
    items.shared_sort_by_key(|item| (item.instant(), item.usual_order()));
    items
}

/// A step replaces the events that it reported, and the syncs that succeeded.
fn add_steps<'a>(scene: &Scene<'a>, items: &mut Vec<Item<'a>>) {
    let steps = &scene.traffic.steps;
    let reported: HashSet<u64> = steps.iter().flat_map(|step| &step.events).copied().collect();
    items.retain(|item| match item.source {
        Source::Event(line) => !reported.contains(&item.order) || line.event == LEMMA_BROKEN,
        Source::Sync(sync) => steps.is_empty() || sync.is_faulty || sync.ended.is_none(),
        _ => true,
    });

    for step in steps {
        let input = scene.traffic.input(step);
        if step.has_effects() || input.is_some() || step.input == Input::Start {
            let place = input.map_or(on(Actor::Machine(&step.node)), |input| {
                let (actor, to) = scene.ends(input);
                Place { actor, receiver: Some((to, if input.is_late { Delivery::Late } else { Delivery::Arrived })) }
            });
            let operation = input.and_then(|input| input.operation);
            items.push(Item::new(Source::Step(step), step.instant, vec![place], operation));
        }
    }
}

/// Stands right after its trigger, unless it was detected later.
fn failure<'a>(scene: &Scene<'a>, items: &[Item<'a>]) -> Item<'a> {
    let trigger =
        items.iter().rfind(|item| item.at == scene.end && item.line().is_some() && item.line() == scene.trigger);
    let instant = Instant { at: scene.end, order: trigger.map_or(u64::MAX, |trigger| trigger.order) };
    let places = Vec::from_iter(scene.detected_on.map(|node| on(Actor::Machine(node))));
    Item { code: scene.place.or_else(|| trigger?.code), ..Item::new(Source::Failure, instant, places, None) }
}

/// Keeps the candidates for the story. `steps` has the step of each item.
pub(crate) fn until_failure<'a>(scene: &Scene<'a>, items: Vec<Item<'a>>, steps: &[Option<usize>]) -> Vec<Item<'a>> {
    let items = items.into_iter().zip(steps).map(|(item, step)| Item { step: *step, ..item });
    // A duplicate is no step until it arrives.
    let items = items
        .filter(|item| !(item.has(Delivery::Pending) && item.message().is_some_and(|message| message.is_duplicate)));
    let harmed = scene.harm.as_ref().and_then(|harm| harm.to);
    let is_sequel = |item: &Item<'_>| matches!(item.kind(), Kind::Fault | Kind::Completion) && Some(item.at) <= harmed;
    exchanges::with_answers(items.filter(|item| item.at <= scene.end || is_sequel(item)).collect())
}

/// The story skips the steps between the failure and its harm.
pub(crate) fn count_steps_until_harm(scene: &Scene<'_>, items: &[Item<'_>]) -> u64 {
    let harmed = scene.harm.as_ref().and_then(|harm| harm.to);
    let steps = items.iter().filter(|item| item.kind() == Kind::Step);
    steps.filter(|step| step.at > scene.end && Some(step.at) <= harmed).count() as u64
}

pub(crate) fn on(actor: Actor<'_>) -> Place<'_> {
    Place { actor, receiver: None }
}

/// Returns the operation that a node worked on at each time, judging by its messages. Operations of the proof take
/// precedence.
fn served<'a>(scene: &Scene<'a>) -> HashMap<(&'a str, u64), u64> {
    let mut served = HashMap::new();
    for message in &scene.traffic.messages {
        let Some(operation) = message.operation else { continue };
        let arrival = exchanges::reading(message).map(|read| (message.to.as_str(), read.at));
        for moment in arrival.into_iter().chain([(message.from.as_str(), message.sent)]) {
            let known = served.entry(moment).or_insert(operation);
            if scene.proof(message.operation).is_some() {
                *known = operation;
            }
        }
    }
    served
}

fn of_lines<'a>(
    scene: &Scene<'a>,
    lines: impl Iterator<Item = &'a TraceLine>,
    source: fn(&'a TraceLine) -> Source<'a>,
    mut origin_of: impl FnMut(&'a TraceLine) -> Option<&'a Origin>,
) -> Vec<Item<'a>> {
    let mut previous = Instant::default();
    let items = lines.map(|line| {
        let origin = origin_of(line);
        // Without an origin, a line keeps its place after the one before it.
        let usual = if previous.at == line.time { previous.order } else { 0 };
        previous =
            Instant { at: line.time, order: origin.map(|origin| origin.order).or(position_of(line)).unwrap_or(usual) };

        let operation = line.number("operation");
        let instant = late_instant(scene, line).unwrap_or(previous);
        let item = Item::new(source(line), instant, vec![on(scene.actor(&line.node, operation))], operation);
        // A built-in system reports its events far from where it decides.
        let code =
            if scene.traffic.steps.is_empty() { origin.and_then(|origin| origin.source.as_deref()) } else { None };
        Item { code, ..item }
    });
    items.collect()
}

/// The output of a simulated program is read in the millisecond after it was printed. Like the call before which a
/// fault begins, it stands at the end of its millisecond.
fn late_instant(scene: &Scene<'_>, line: &TraceLine) -> Option<Instant> {
    let at = match &*line.event {
        "log" if scene.record.environment().is_some() => line.time.saturating_sub(1_000_000),
        STRUCK => line.time,
        _ => return None,
    };
    Some(Instant { at, order: u64::MAX - 1 })
}

/// See [`POSITION`].
pub(crate) fn position_of(line: &TraceLine) -> Option<u64> {
    if line.event == THREAD_PREEMPTED { line.number(POSITION) } else { None }
}

fn of_disks<'a>(scene: &Scene<'a>) -> impl Iterator<Item = Item<'a>> {
    let syncs = scene.traffic.syncs.iter().map(|sync| {
        let began = Instant { at: sync.began, order: sync.order };
        let ended = sync.ended.filter(|ended| *ended <= scene.end || sync.began > scene.end);
        (Source::Sync(sync), began.max(Instant { at: ended.unwrap_or(0), order: 0 }), &sync.node)
    });
    let changes = scene.traffic.files.iter();
    let changes =
        changes.map(|change| (Source::File(change), Instant { at: change.at, order: change.order }, &change.node));

    syncs.chain(changes).map(|(source, instant, node)| Item::new(source, instant, vec![on(Actor::Machine(node))], None))
}

/// Returns true if a node took a role that at most one node should have.
pub(crate) fn is_takeover(scene: &Scene<'_>, line: &TraceLine) -> bool {
    line.event == "role" && scene.record.roles.iter().any(|role| Some(role.as_str()) == line.text("role"))
}
