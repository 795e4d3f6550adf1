//! Finds the records that stand out among messages, writes and log lines. Each function returns the positions of
//! items, the most telling one first.

use std::collections::HashMap;

use crate::explain::diagram::items::{Item, Source};
use crate::explain::diagram::scene::Scene;
use crate::explain::diagram::values::Values;
use crate::explain::diagram::{Delivery, Kind};
use crate::record::trace::TraceLine;
use crate::record::traffic::{Message, Part, READ_FILE, STRUCK};

/// A line is rare if a run has it at most this often, with any numbers.
const RARE: usize = 3;
/// If a run has more rare lines than this, none stands out for its rarity alone.
const FEW_RARE_LINES: usize = 12;
const ALARMS: [&str; 8] = ["error", "warn", "fatal", "panic", "fail", "corrupt", "exception", "assert"];
/// The number of last statements among which a race is sought.
const LOOK_BACK: usize = 40;
/// A fault interrupts what its node did within this many nanoseconds before it.
const JUST_BEFORE: u64 = 5_000_000;

/// The writes that a power loss has undone. Those with a value of the proof leave no room for others.
pub fn lost_writes(items: &[Item<'_>]) -> Vec<usize> {
    let is_loss = |item: &usize| matches!(items[*item].source, Source::File(change) if change.is_loss);
    let losses = Vec::from_iter((0..items.len()).rev().filter(is_loss));
    let with_values = Vec::from_iter(losses.iter().copied().filter(|item| items[*item].values.is_any()));
    if with_values.is_empty() { losses } else { with_values }
}

/// The first lost message with a value of the proof, if no message with that value ever reached the node.
pub fn lost_message(scene: &Scene<'_>, items: &[Item<'_>], node: Option<&str>) -> Option<usize> {
    let is_missed = |message: &Message| Some(&*message.to) == node && message.arrived.is_none();
    scene.traffic.messages.iter().find(|message| is_missed(message))?;

    let values = Values::of_proof(scene);
    let reached =
        scene.traffic.messages.iter().filter(|message| {
            Some(&*message.to) == node && message.arrived.is_some_and(|arrived| arrived <= scene.end)
        });
    let known = reached.fold(Default::default(), |known, message| values.in_message(message).and(known));

    let has_news = |message: &Message| is_missed(message) && values.in_message(message).and(known) != known;
    items.iter().position(|item| item.kind() == Kind::Message && item.message().is_some_and(has_news))
}

/// The last two equal queries that got the same answer on different connections, and the other statement that followed
/// each. The second query comes before the first connection goes on from there, as with a commit.
pub fn race(items: &[Item<'_>]) -> Vec<usize> {
    let mut statements = Vec::from_iter((0..items.len()).filter_map(|item| Some((item, statement(&items[item])?))));
    statements.drain(..statements.len().saturating_sub(LOOK_BACK));

    for (nth, &(other, asked_again)) in statements.iter().enumerate().rev() {
        for &(one, asked) in statements[..nth].iter().rev() {
            let answers = [one, other].map(|item| items[item].answer.map(|answer| &answer.label));
            if asked.label != asked_again.label || answers[0].is_none() || answers[0] != answers[1] {
                continue;
            }

            let [sequel, other_sequel] = [(one, asked), (other, asked_again)].map(|query| sequel(&statements, query));
            let acts = |act: &Message| act.label.kind != asked.label.kind && !act.label.detail.is_empty();
            if let ([(act, first), later @ ..], [(other_act, second), ..]) = (&sequel[..], &other_sequel[..])
                && acts(first)
                && acts(second)
                && later.first().is_none_or(|(next, _)| *next > other)
            {
                return vec![one, other, *act, *other_act];
            }
        }
    }
    Vec::new()
}

/// A request to a database or a cache, with the position of its item.
type Statement<'a> = (usize, &'a Message);

fn statement<'a>(item: &Item<'a>) -> Option<&'a Message> {
    let Source::Message(message) = item.source else { return None };
    let is_request = message.session.is_some_and(|step| step.part == Part::Request);
    (is_request && !message.is_overhead).then_some(message)
}

/// The next two statements on the connection of a query.
fn sequel<'a>(statements: &[Statement<'a>], (item, query): Statement<'a>) -> Vec<Statement<'a>> {
    let connection = |message: &'a Message| (&message.to, message.session.map(|step| step.connection));
    let later =
        statements.iter().filter(|(position, later)| *position > item && connection(later) == connection(query));
    later.take(2).copied().collect()
}

/// The last request of a client to a node that one of the chosen faults has struck before it answered.
pub fn interrupted_request(items: &[Item<'_>], chosen: &[usize]) -> Option<usize> {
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

/// The last changes of files by a node that one of the chosen faults has struck right afterwards.
pub fn interrupted(items: &[Item<'_>], chosen: &[usize]) -> Vec<usize> {
    let mut changes = Vec::new();
    for fault in chosen.iter().filter(|item| items[**item].kind() == Kind::Fault) {
        let recent = (0..*fault).rev().take_while(|item| items[*item].at + JUST_BEFORE >= items[*fault].at);
        let is_struck = |item: &Item<'_>| item.node().is_some_and(|node| items[*fault].touches(node));
        changes.extend(recent.filter(|item| is_change_of_disk(&items[*item]) && is_struck(&items[*item])));
    }
    changes
}

fn is_change_of_disk(item: &Item<'_>) -> bool {
    match item.source {
        Source::File(change) => change.action != READ_FILE && !change.is_loss,
        Source::Sync(sync) => sync.ended.is_some(),
        _ => false,
    }
}

pub fn log_line<'a>(item: &Item<'a>) -> Option<&'a TraceLine> {
    item.line().filter(|line| line.event == "log")
}

/// The lines that a run seldom has, and that no program printed at its first start. Of the lines that a node printed
/// at once, such as a traceback, one stands for all.
pub fn rare_logs(scene: &Scene<'_>, items: &[Item<'_>]) -> Vec<usize> {
    let mut counts: HashMap<String, usize> = HashMap::new();
    for line in scene.trace.iter().chain(&scene.traffic.logs).filter(|line| line.event == "log") {
        *counts.entry(gist(line)).or_default() += if scene.is_of_start(line) { RARE + 1 } else { 1 };
    }

    let is_rare = |item: &usize| log_line(&items[*item]).is_some_and(|line| counts[&gist(line)] <= RARE);
    let mut rare = Vec::from_iter((0..items.len()).rev().filter(is_rare));
    let stands_out = |item: &usize| items[*item].values.is_any() || log_line(&items[*item]).is_some_and(is_alarming);
    rare.sort_by_key(|item| !stands_out(item));

    let mut bursts = Vec::new();
    rare.retain(|item| {
        let burst = (items[*item].at, items[*item].node());
        let is_new = !bursts.contains(&burst) && bursts.len() <= FEW_RARE_LINES;
        bursts.extend(is_new.then_some(burst));
        is_new
    });
    if rare.len() > FEW_RARE_LINES {
        rare.retain(stands_out);
    }
    rare
}

/// The words of a line without those that have digits.
fn gist(line: &TraceLine) -> String {
    let words = line.text("message").unwrap_or_default().split(|letter: char| !letter.is_alphanumeric());
    words.filter(|word| !word.contains(|letter: char| letter.is_ascii_digit())).collect()
}

fn is_alarming(line: &TraceLine) -> bool {
    let text = ["level", "message"].map(|field| line.text(field).unwrap_or_default()).concat().to_lowercase();
    ALARMS.iter().any(|alarm| text.contains(alarm))
}

/// What the story has on the topic of the failure, one item of each sort and node. Recorded steps have headlines
/// instead.
pub fn background(items: &[Item<'_>], story: &[usize]) -> Vec<usize> {
    let is_telling = |item: &Item<'_>| match item.source {
        Source::File(_) => item.values.is_any(),
        Source::Event(_) | Source::Log(_) => item.is_on_topic && !item.has_client() && item.name() != STRUCK,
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
