//! The sentence above the main table. It says which modes offer the strongest guarantee, in what some of them are
//! clearly ahead, and what the other modes gain without it. It makes no claim that lies within the spread.

use std::fmt;

use super::focus::Focus;
use super::matrix::tested;
use super::respects::{CLEAR_FACTOR, CLEARLY_LONGER, NAMED, is_clearly_more};
use super::risk::{LOST_WRITES, STALE_READS};
use super::service::Kind;
use super::{Figure, Group, MeasuredMode, Report, Situation};
use crate::text::{listed, visible};

/// Phrases with a space between them.
pub(super) struct Sentence {
    /// The guarantee that the sentence is about.
    pub guarantee: String,
    pub phrases: Vec<Phrase>,
}

pub(super) struct Phrase {
    pub text: String,
    /// True for the name of a mode.
    pub is_name: bool,
}

impl Sentence {
    /// Returns false if the user needs only other guarantees. `compare.js` has the same rule.
    pub(crate) fn is_relevant(&self, need: &[String]) -> bool {
        need.is_empty() || need.contains(&self.guarantee)
    }

    fn say(&mut self, text: impl Into<String>) {
        self.phrases.push(Phrase { text: text.into(), is_name: false });
    }

    /// Adds a punctuation mark to the last phrase.
    fn punctuate(&mut self, mark: char) {
        if let Some(last) = self.phrases.last_mut() {
            last.text.push(mark);
        }
    }

    /// Lists the modes, or counts them if they are many.
    fn name(&mut self, report: &Report<'_>, modes: &[&MeasuredMode]) {
        if modes.len() > NAMED {
            return self.say(format!("{} modes", modes.len()));
        }

        for (at, mode) in modes.iter().enumerate() {
            if at > 0 && at + 1 == modes.len() {
                self.say("and");
            } else if at > 0 {
                self.punctuate(',');
            }
            self.phrases.push(Phrase { text: report.label(mode), is_name: true });
        }
    }
}

impl fmt::Display for Sentence {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let phrases: Vec<&str> = self.phrases.iter().map(|phrase| phrase.text.as_str()).collect();
        formatter.write_str(&phrases.join(" "))
    }
}

/// A figure of the main table in which a mode can be ahead.
#[derive(Clone, Copy)]
enum Merit<'a> {
    Latency(Kind),
    Outage(&'a Situation),
    /// The share of served requests of a group of clients.
    Service(&'a Situation, &'a Group, Kind),
}

impl<'a> Merit<'a> {
    /// Writes that contention leaves unanswered matter more than any latency.
    fn without_failure(focus: &Focus<'a>) -> Vec<Merit<'a>> {
        let mut merits = vec![Merit::Service(focus.calm, &focus.calm.all, Kind::Write)];
        merits.extend(focus.kinds().into_iter().map(Merit::Latency));
        merits
    }

    /// In a partition, the minority side comes first, because designs differ most there.
    fn in_failures(focus: &Focus<'a>) -> Vec<Merit<'a>> {
        let mut merits = Vec::from_iter(focus.outage.map(Merit::Outage));
        let Some(failure) = focus.service else { return merits };

        let groups = if failure.sides.is_empty() { std::slice::from_ref(&failure.all) } else { &failure.sides };
        for group in groups.iter().rev() {
            merits.extend(focus.kinds().into_iter().rev().map(|kind| Merit::Service(failure, group, kind)));
        }
        merits
    }

    fn figure(self, mode: &MeasuredMode) -> Option<Figure> {
        match self {
            Merit::Latency(kind) => mode.latency_of(&[kind]),
            Merit::Outage(failure) => mode.situation(&failure.name)?.outage_figure(),
            Merit::Service(failure, group, kind) => mode.service(failure, group, kind).availability,
        }
    }

    /// Returns false if either figure is missing.
    fn is_clearly_better(self, mode: &MeasuredMode, other: &MeasuredMode) -> bool {
        let Some((own, other)) = self.figure(mode).zip(self.figure(other)) else { return false };
        match self {
            Merit::Latency(_) => own.most * CLEAR_FACTOR < other.least,
            Merit::Outage(failure) => {
                let serves_most = mode.situation(&failure.name).is_some_and(|own| own.partial_service().is_none());
                serves_most && own.most * CLEARLY_LONGER < other.least
            }
            Merit::Service(..) => is_clearly_more(own, other),
        }
    }

    /// Returns the modes that no other beats, if each of them beats all the rest.
    fn leaders<'m>(self, modes: &[&'m MeasuredMode]) -> Option<Vec<&'m MeasuredMode>> {
        let (leaders, rest): (Vec<&MeasuredMode>, Vec<&MeasuredMode>) =
            modes.iter().partition(|mode| !modes.iter().any(|other| self.is_clearly_better(other, mode)));

        let are_apart = leaders.iter().all(|leader| rest.iter().all(|other| self.is_clearly_better(leader, other)));
        (!rest.is_empty() && are_apart).then_some(leaders)
    }

    /// Returns those of the modes that beat all rivals, if there are any.
    fn ahead_of<'m>(self, modes: &[&'m MeasuredMode], rivals: &[&MeasuredMode]) -> Option<Vec<&'m MeasuredMode>> {
        let beats_all = |mode: &&MeasuredMode| rivals.iter().all(|rival| self.is_clearly_better(mode, rival));
        let ahead: Vec<&MeasuredMode> = modes.iter().copied().filter(beats_all).collect();
        (!ahead.is_empty()).then_some(ahead)
    }
}

#[derive(Clone, Copy)]
enum Degree {
    Better,
    Best,
}

/// Some modes, and a merit in which they are ahead.
struct Claim<'a> {
    modes: Vec<&'a MeasuredMode>,
    merit: Merit<'a>,
}

impl Claim<'_> {
    fn has_modes_of(&self, other: &Claim<'_>) -> bool {
        self.modes.iter().map(|mode| mode.name()).eq(other.modes.iter().map(|mode| mode.name()))
    }

    /// Examples: `reads fastest`, `have a shorter outage with eu down`.
    fn predicate(&self, report: &Report<'_>, degree: Degree) -> String {
        let is_one = self.modes.len() == 1;
        let ending = if is_one { "s" } else { "" };
        let [fast, short, much] = match degree {
            Degree::Better => ["faster", "a shorter", "more"],
            Degree::Best => ["fastest", "the shortest", "the most"],
        };

        match self.merit {
            Merit::Latency(kind) => format!("{}{ending} {fast}", kind.name()),
            Merit::Outage(failure) => {
                let has_none = |mode: &&MeasuredMode| self.merit.figure(mode).is_some_and(|time| time.most == 0.0);
                let length = if self.modes.iter().all(has_none) { "no" } else { short };
                format!("{} {length} outage {}", if is_one { "has" } else { "have" }, self.circumstance(failure))
            }
            Merit::Service(failure, group, kind) => {
                let served = format!("serve{ending} {much} {}s", kind.name());
                if failure.sides.is_empty() {
                    format!("{served} {}", self.circumstance(failure))
                } else {
                    format!("{served} to the {} {}", side(report, failure, group), failure.circumstance())
                }
            }
        }
    }

    fn circumstance(&self, failure: &Situation) -> String {
        if self.modes.iter().all(|mode| mode.loses_another_node(failure)) {
            "with a node down".to_owned()
        } else {
            failure.circumstance()
        }
    }
}

/// Returns the name of a side of a partition, to follow `the`.
fn side(report: &Report<'_>, partition: &Situation, group: &Group) -> String {
    match (report.group_label(partition, group) == group.name, group.name.as_str()) {
        (true, name) => visible(name),
        (false, "minority") => "isolated half".to_owned(),
        (false, _) => "other half".to_owned(),
    }
}

/// Returns the strongest guarantee by which a mode that kept its promises is listed. One that sets modes apart comes
/// before one that all of them offer.
pub(super) fn strongest_promise<'a>(modes: &[&'a MeasuredMode]) -> Option<&'a str> {
    let sound = || modes.iter().filter(|mode| mode.failed == 0);
    let names = tested(modes.iter().map(|mode| &mode.record)).into_iter().map(|guarantee| guarantee.name.as_str());
    let names: Vec<&str> = names.filter(|name| sound().any(|mode| mode.promise() == *name)).collect();

    names.iter().find(|name| sound().any(|mode| mode.lacks(name).is_some())).or(names.first()).copied()
}

/// Returns the noun for a guarantee: `linearizability`, `eventual consistency`, `read-your-writes`.
fn noun(guarantee: &str) -> String {
    visible(&match guarantee.strip_suffix("izable") {
        Some(stem) => format!("{}izability", stem.replace('-', " ")),
        None if ["eventual", "causal", "sequential"].contains(&guarantee) => format!("{guarantee} consistency"),
        None => guarantee.to_owned(),
    })
}

impl Report<'_> {
    /// Returns the trade-off between the modes of a table. Modes that broke a promise take no part in it.
    pub(super) fn trade_off(&self, modes: &[&MeasuredMode]) -> Option<Sentence> {
        let guarantee = strongest_promise(modes)?;
        let sound = modes.iter().copied().filter(|mode| mode.failed == 0);
        let (strong, others): (Vec<&MeasuredMode>, Vec<&MeasuredMode>) =
            sound.partition(|mode| mode.lacks(guarantee).is_none());

        let mut sentence = Sentence { guarantee: guarantee.to_owned(), phrases: Vec::new() };
        if let Some(sweep) = &self.sweep {
            sentence.say(format!("{}:", sweep.scope()));
        }
        self.say_who_promises(&mut sentence, guarantee, &strong, modes);
        if let Some(focus) = Focus::from_modes(modes) {
            self.say_who_leads(&mut sentence, &focus, &strong);
            self.say_what_others_gain(&mut sentence, &focus, &others, &strong);
        }
        Some(sentence)
    }

    fn say_who_promises(&self, sentence: &mut Sentence, name: &str, strong: &[&MeasuredMode], all: &[&MeasuredMode]) {
        match (strong.len(), all.len()) {
            (1, _) => sentence.name(self, strong),
            (2, 2) => sentence.say("Both"),
            (count, all) if count == all => sentence.say(format!("All {count}")),
            (count, all) => sentence.say(format!("{count} of {all}")),
        }

        // A mode that broke a promise may have made this one too.
        let has_broken = all.iter().any(|mode| mode.failed > 0);
        let verb = if has_broken {
            if strong.len() == 1 { "was not seen to break" } else { "were not seen to break" }
        } else if strong.len() == 1 {
            "promises"
        } else {
            "promise"
        };
        sentence.say(format!("{verb} {}", noun(name)));

        let conditional = strong.iter().filter(|mode| mode.condition().is_some()).count();
        if conditional == strong.len() {
            sentence.say("under a condition");
        } else if conditional > 0 {
            sentence.punctuate(',');
            sentence.say(format!("{conditional} under a condition"));
        }
        sentence.punctuate('.');
    }

    /// Names the leaders in one merit without a failure, and in one merit in failures.
    fn say_who_leads(&self, sentence: &mut Sentence, focus: &Focus<'_>, strong: &[&MeasuredMode]) {
        if strong.len() < 2 {
            return;
        }

        let claims = first_claims(focus, |merit| merit.leaders(strong).filter(|leaders| leaders.len() <= NAMED));
        if !claims.is_empty() {
            sentence.say("Of those,");
            self.say_claims(sentence, &claims, Degree::Best);
            sentence.punctuate('.');
        } else if strong.iter().all(|mode| mode.latency().is_some()) {
            sentence.say(if strong.len() == 2 { "Neither is clearly faster." } else { "None is clearly fastest." });
        }
    }

    fn say_what_others_gain(
        &self,
        sentence: &mut Sentence,
        focus: &Focus<'_>,
        others: &[&MeasuredMode],
        strong: &[&MeasuredMode],
    ) {
        let mut claims = first_claims(focus, |merit| merit.ahead_of(others, strong));
        // The harm that follows must be true of all modes that the sentence names.
        if matches!(&claims[..], [first, second] if !first.has_modes_of(second)) {
            claims.pop();
        }
        let Some(Claim { modes, .. }) = claims.first() else { return };

        sentence.say("Without that guarantee,");
        self.say_claims(sentence, &claims, Degree::Better);

        let shown = harms_of_only(modes, strong);
        if !shown.is_empty() {
            sentence.punctuate(',');
            sentence.say(format!("but {}", listed(&shown)));
        }
        sentence.punctuate('.');
    }

    fn say_claims(&self, sentence: &mut Sentence, claims: &[Claim<'_>], degree: Degree) {
        for (at, claim) in claims.iter().enumerate() {
            if at > 0 && claim.has_modes_of(&claims[at - 1]) {
                sentence.say("and");
            } else {
                if at > 0 {
                    sentence.punctuate(',');
                    sentence.say("and");
                }
                sentence.name(self, &claim.modes);
            }
            sentence.say(claim.predicate(self, degree));
        }
    }
}

/// Returns the harms that runs of each of the modes showed, and no run of their rivals.
fn harms_of_only(modes: &[&MeasuredMode], rivals: &[&MeasuredMode]) -> Vec<&'static str> {
    type IsShown = fn(&MeasuredMode) -> bool;
    let harms: [(&str, IsShown); 3] = [
        ("returned stale reads", |mode| STALE_READS.worst(mode).is_some()),
        ("lost writes", |mode| LOST_WRITES.worst(mode).is_some()),
        ("showed half-done orders", |mode| mode.shows_half_done_orders() == Some(true)),
    ];

    let sets_apart = |is_shown: IsShown| modes.iter().copied().all(is_shown) && !rivals.iter().copied().any(is_shown);
    harms.into_iter().filter(|(_, is_shown)| sets_apart(*is_shown)).map(|(words, _)| words).collect()
}

/// Returns the first merit without a failure in which some modes are ahead, and the first such merit in failures.
fn first_claims<'a>(focus: &Focus<'a>, ahead: impl Fn(Merit<'a>) -> Option<Vec<&'a MeasuredMode>>) -> Vec<Claim<'a>> {
    let first =
        |merits: Vec<Merit<'a>>| merits.into_iter().find_map(|merit| Some(Claim { modes: ahead(merit)?, merit }));
    [Merit::without_failure(focus), Merit::in_failures(focus)].into_iter().filter_map(first).collect()
}
