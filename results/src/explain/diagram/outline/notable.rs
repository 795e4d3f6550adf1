//! Finds the records that stand out among messages, writes and log lines. Each function returns the positions of
//! items, the most telling one first.

use std::collections::HashMap;

use super::selection::UNTOLD;
use crate::explain::diagram::items::{Item, Source};
use crate::explain::diagram::scene::Scene;
use crate::explain::diagram::values::Values;
use crate::explain::diagram::{Delivery, Kind};
use crate::record::trace::TraceLine;
use crate::record::traffic::{Message, Part, READ_FILE};

/// A line is rare if a run has it at most this often, with any numbers.
const RARE: usize = 3;
/// If a run has more rare lines than this, none stands out for its rarity alone.
const FEW_RARE_LINES: usize = 12;
const GIST: usize = 24;
const ALARMS: [&str; 8] = ["error", "warn", "fatal", "panic", "fail", "corrupt", "exception", "assert"];
/// The number of last statements among which a race is sought.
const LOOK_BACK: usize = 40;
/// A fault interrupts what its node did within this many nanoseconds before it.
const JUST_BEFORE: u64 = 5_000_000;
/// The faults after which a node starts again from its files.
const STOPS: [&str; 8] =
    ["kill", "crash", "power-loss", "graceful-stop", "rolling-restart", "crash-loop", "upgrade", "rollback"];
const DISK_FAULTS: [&str; 9] =
    ["slow-sync", "failing-sync", "lying-sync", "full", "misread", "rot", "lost-entry", "truncate", "wipe"];

/// The writes that a power loss has undone. Those with a value of the proof leave no room for others.
pub(crate) fn lost_writes(items: &[Item<'_>]) -> Vec<usize> {
    let is_loss = |item: &usize| matches!(items[*item].source, Source::File(change) if change.is_loss);
    let losses = Vec::from_iter((0..items.len()).rev().filter(is_loss));
    let with_values = Vec::from_iter(losses.iter().copied().filter(|item| items[*item].values.is_any()));
    if with_values.is_empty() { losses } else { with_values }
}

/// The first lost message with a value of the proof, if no message with that value ever reached the node.
pub(crate) fn lost_message(scene: &Scene<'_>, items: &[Item<'_>], node: Option<&str>) -> Option<usize> {
    let is_missed = |message: &Message| Some(&*message.to) == node && message.arrived.is_none();
    scene.traffic.messages.iter().find(|message| is_missed(message))?;

    let values = Values::for_proof(scene);
    let reached =
        scene.traffic.messages.iter().filter(|message| {
            Some(&*message.to) == node && message.arrived.is_some_and(|arrived| arrived <= scene.end)
        });
    let known = reached.fold(Default::default(), |known, message| values.in_message(message).and(known));

    let has_news = |message: &Message| is_missed(message) && values.in_message(message).and(known) != known;
    items.iter().position(|item| item.kind() == Kind::Message && item.message().is_some_and(has_news))
}

/// The last two equal queries that got the same answer on different connections, and the other statement that followed
/// each. The second query comes before the first connection goes on from there, as with a commit, which is the last item.
pub(crate) fn race(items: &[Item<'_>]) -> Vec<usize> {
    let mut statements = Vec::from_iter((0..items.len()).filter_map(|position| statement(items, position)));
    statements.drain(..statements.len().saturating_sub(LOOK_BACK));

    for (nth, second) in statements.iter().enumerate().rev() {
        let mut equal_queries = statements[..nth].iter().rev().filter(|first| first.has_same_exchange(second));
        if let Some(race) = equal_queries.find_map(|first| race_between(&statements, first, second)) {
            return race;
        }
    }
    Vec::new()
}

/// The items of the race that two equal queries begin, if they do.
fn race_between(statements: &[Statement<'_>], first: &Statement<'_>, second: &Statement<'_>) -> Option<Vec<usize>> {
    let mut after_first = first.followers(statements);
    let first_action = after_first.next()?;
    let second_action = second.followers(statements).next()?;
    if !first_action.acts_on(first) || !second_action.acts_on(second) {
        return None;
    }

    // This also rejects two queries on one connection: the second one follows the action, so it is the commit or later.
    let commit = after_first.next().map(|commit| commit.position);
    if commit.is_some_and(|commit| commit <= second.position) {
        return None;
    }

    let mut race = vec![first.position, second.position, first_action.position, second_action.position];
    race.extend(commit);
    Some(race)
}

/// A request to a database or a cache.
struct Statement<'a> {
    /// The position of its item.
    position: usize,
    request: &'a Message,
    answer: Option<&'a Message>,
}

fn statement<'a>(items: &[Item<'a>], position: usize) -> Option<Statement<'a>> {
    let Item { source: Source::Message(request), answer, .. } = items[position] else { return None };
    let is_request = request.session.is_some_and(|step| step.part == Part::Request);
    (is_request && !request.is_overhead).then_some(Statement { position, request, answer })
}

impl Statement<'_> {
    /// True if both were answered, and neither the requests nor the answers differ.
    fn has_same_exchange(&self, other: &Statement<'_>) -> bool {
        self.request.label == other.request.label
            && self.answer.zip(other.answer).is_some_and(|(own, other)| own.label == other.label)
    }

    /// The later statements on the same connection.
    fn followers<'s>(&self, all: &'s [Statement<'s>]) -> impl Iterator<Item = &'s Statement<'s>> {
        all.iter().filter(move |other| other.position > self.position && self.shares_connection(other))
    }

    fn shares_connection(&self, other: &Statement<'_>) -> bool {
        let [own_connection, other_connection] =
            [self.request, other.request].map(|request| request.session.map(|step| step.connection));
        self.request.to == other.request.to && own_connection == other_connection
    }

    /// True for a statement that has arguments, and is of another kind than the query before it.
    fn acts_on(&self, query: &Statement<'_>) -> bool {
        self.request.label.kind != query.request.label.kind && !self.request.label.detail.is_empty()
    }
}

/// The last request of a client to a node that one of the chosen faults has struck before it answered.
pub(crate) fn interrupted_request(items: &[Item<'_>], chosen: &[usize]) -> Option<usize> {
    chosen.iter().filter(|item| items[**item].kind() == Kind::Fault).find_map(|fault| {
        let is_exchange = |item: &Item<'_>| {
            item.message().is_some_and(|message| !message.is_overhead && message.arrived.is_some())
                && item.has_client()
                && item.node().is_some_and(|node| items[*fault].touches(node))
        };
        let last = items[..*fault].iter().rposition(is_exchange)?;
        let is_request = items[last].kind() == Kind::Message && items[last].places[0].actor.is_client();
        is_request.then_some(last)
    })
}

/// The last changes of files by a node before one of the chosen faults has stopped it, or struck its disk. A node that
/// gets SIGTERM goes on for a moment.
pub(crate) fn interrupted(items: &[Item<'_>], chosen: &[usize]) -> Vec<usize> {
    let mut changes = Vec::new();
    for item in chosen.iter().map(|position| &items[*position]) {
        let Source::Fault(fault) = item.source else { continue };
        if !STOPS.contains(&item.name()) && !is_damage(item) {
            continue;
        }

        let end = fault.ended.unwrap_or(u64::MAX).min(item.at + JUST_BEFORE).max(item.at + 1);
        let around = item.at.saturating_sub(JUST_BEFORE)..end;

        let is_struck =
            |other: &Item<'_>| around.contains(&other.at) && other.node().is_some_and(|node| item.touches(node));
        changes.extend(
            (0..items.len()).rev().filter(|other| is_struck(&items[*other]) && is_change_of_disk(&items[*other])),
        );
    }
    changes
}

/// True for a fault of a disk, and for lost data.
fn is_damage(item: &Item<'_>) -> bool {
    match item.source {
        Source::Fault(_) => DISK_FAULTS.contains(&item.name()),
        Source::File(change) => change.is_loss,
        _ => false,
    }
}

fn is_change_of_disk(item: &Item<'_>) -> bool {
    match item.source {
        Source::File(change) => change.action != READ_FILE && !change.is_loss,
        Source::Sync(sync) => sync.ended.is_some(),
        _ => false,
    }
}

pub(crate) fn log_line<'a>(item: &Item<'a>) -> Option<&'a TraceLine> {
    item.line().filter(|line| line.event == "log")
}

/// The lines that a run seldom has, and that no program printed at its first start. Of the lines that a node printed
/// at once, such as a traceback, one stands for all.
pub(crate) fn rare_logs(scene: &Scene<'_>, items: &[Item<'_>]) -> Vec<usize> {
    let counts = count_gists(scene);
    let is_rare = |item: &usize| log_line(&items[*item]).is_some_and(|line| counts[&gist(line)] <= RARE);
    let mut rare = Vec::from_iter((0..items.len()).rev().filter(is_rare));

    rare.sort_by_key(|position| {
        let item = &items[*position];
        // In a reduced run, the first error is the nearest to its cause. In a long one, it may have another.
        let time = if scene.record.is_reduced() { item.at } else { 0 };
        (!stands_out(item), time)
    });

    let mut distinct: Vec<usize> = Vec::new();
    for position in rare {
        if !distinct.iter().any(|known| are_alike(&items[*known], &items[position])) {
            distinct.push(position);
        }
        if distinct.len() > FEW_RARE_LINES {
            distinct.retain(|position| stands_out(&items[*position]));
            break;
        }
    }
    distinct
}

/// A line of a program's first start counts so often that it is never rare.
fn count_gists(scene: &Scene<'_>) -> HashMap<String, usize> {
    let mut counts = HashMap::new();
    for line in scene.trace.iter().chain(&scene.traffic.logs).filter(|line| line.event == "log") {
        *counts.entry(gist(line)).or_default() += if scene.is_of_start(line) { RARE + 1 } else { 1 };
    }
    counts
}

fn stands_out(item: &Item<'_>) -> bool {
    item.values.is_any() || log_line(item).is_some_and(is_alarming)
}

fn are_alike(one: &Item<'_>, other: &Item<'_>) -> bool {
    one.node() == other.node() && (one.at == other.at || one.line().map(message) == other.line().map(message))
}

fn message(line: &TraceLine) -> &str {
    line.text("message").unwrap_or_default()
}

/// The first words of a line, without those that have digits. A long line was cut at any place.
fn gist(line: &TraceLine) -> String {
    let words = message(line).split(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| !word.is_empty() && !word.contains(|letter: char| letter.is_ascii_digit())).take(GIST).collect()
}

fn is_alarming(line: &TraceLine) -> bool {
    let text = ["level", "message"].map(|field| line.text(field).unwrap_or_default()).concat().to_lowercase();
    ALARMS.iter().any(|alarm| text.contains(alarm))
}

/// What the story has on the topic of the failure, one item of each sort and node. Recorded steps have headlines
/// instead.
pub(crate) fn background(items: &[Item<'_>], story: &[usize], chosen: &[usize]) -> Vec<usize> {
    // A node may save each value that it gets, which tells nothing while its files are intact.
    let concerns_files = chosen.iter().any(|item| is_damage(&items[*item]));
    let is_telling = |item: &Item<'_>| match item.source {
        Source::File(_) => concerns_files && item.values.is_any(),
        Source::Event(_) | Source::Log(_) => item.is_on_topic && !item.has_client() && !UNTOLD.contains(&item.name()),
        Source::Message(message) if message.is_overhead || item.has(Delivery::Pending) => false,
        Source::Message(_) => item.values.is_any() && !item.has_client(),
        _ => false,
    };

    let mut sorts = Vec::new();
    let mut telling = Vec::new();
    for (position, item) in story.iter().map(|position| (*position, &items[*position])) {
        let sort = (item.kind(), item.name(), item.node());
        if is_telling(item) && !sorts.contains(&sort) {
            sorts.push(sort);
            telling.push(position);
        }
    }
    telling
}
