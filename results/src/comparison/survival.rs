//! The failures that a mode does not survive: until their end, it answers no reads or no writes. That comes before any
//! ranking, because a winner could be taken to survive.

use super::cell::{Cell, duration};
use super::respects::some_of;
use super::service::{Kind, situations};
use super::{Course, Figure, Interval, MeasuredMode, Report, Situation, copies, distinct};
use crate::text::visible;

/// A few requests may still be answered in the first moments.
const NONE: f64 = 0.01;

/// A mode that serves less than this share of its reads or writes serves only a part of them.
const MAX_SHARE: f64 = 0.9;

/// The word for an outage that only the end of its failure ended, and its footnote.
pub(super) const ENDLESS: [&str; 2] = ["endless", "endless: until the failure ends"];

/// A sentence counts the failures beyond these.
const NAMED_LOSSES: usize = 4;

#[derive(PartialEq)]
enum Plans {
    None,
    Some,
    All,
}

/// The extent to which a failure stops a mode.
#[derive(Clone, PartialEq)]
struct Stop {
    /// The number of plans in which writes stop. `None` if the mode survives in no plan.
    plans: Option<usize>,
    /// The copies in these plans, in words.
    copies: Option<String>,
}

impl Situation {
    /// The plans in which no write was acknowledged until the end. Answers that only miss their deadline leave no outage.
    fn plans_without_writes(&self) -> Plans {
        let (Some(share), Some(outage), Some([begins, ends])) =
            (self.all.writes.availability, self.write_outage_ms, self.course.failure_ms)
        else {
            return Plans::None;
        };

        let is_silent = self.is_unanswered_later(|interval| interval.write_p50_ms);
        if (is_silent || share.most < NONE) && outage.least > (ends - begins) * 0.75 {
            Plans::All
        } else if self.stopped_plans.is_empty() {
            Plans::None
        } else {
            Plans::Some
        }
    }

    fn has_stopped_reads(&self) -> bool {
        self.all.reads.availability.is_some() && self.is_unanswered_later(|interval| interval.read_p50_ms)
    }

    /// A lease serves requests for a while, so only the later part of the failure counts.
    fn is_unanswered_later(&self, latency: fn(&Interval) -> Option<f64>) -> bool {
        let Course { interval_ms, failure_ms: Some([begins, ends]), ref intervals } = self.course else { return false };
        let [from, to] = [0.4, 0.9].map(|part| ((begins + part * (ends - begins)) / interval_ms) as usize);

        intervals.get(from..to).is_some_and(|later| !later.is_empty() && later.iter().all(|one| latency(one).is_none()))
    }

    fn is_fatal(&self) -> bool {
        self.plans_without_writes() == Plans::All || self.has_stopped_reads()
    }

    /// Returns `None` if the mode survives in every plan.
    fn stop(&self) -> Option<Stop> {
        let is_partition = !self.sides.is_empty();
        if self.is_fatal() {
            return Some(Stop { plans: None, copies: copies::in_words(&self.copies, is_partition) });
        }
        if !self.stops_in_some_plans() {
            return None;
        }

        let copies: Vec<_> = self.stopped_plans.iter().filter_map(|plan| self.copies.get(*plan).copied()).collect();
        Some(Stop { plans: Some(self.stopped_plans.len()), copies: copies::in_words(&copies, is_partition) })
    }

    /// The failure as an object, and the time at which it ends.
    fn loss_and_end(&self) -> [String; 2] {
        let loss = |of: &str, until: &str| [format!("the loss of {of}"), format!("until {until}")];
        let words = match self.name.split_once(':').unwrap_or((&self.name, "")) {
            ("node", "") => loss("a node", "it returns"),
            ("follower", _) => loss("a follower", "it returns"),
            (role @ ("leader" | "witness"), _) => loss(&format!("the {role}"), "it returns"),
            ("nodes", count) => loss(&format!("{count} nodes"), "they return"),
            ("node" | "region", name) => loss(name, &format!("{name} returns")),
            ("partition", "") => ["the partition".to_owned(), "until it heals".to_owned()],
            ("partition", region) => [format!("the isolation of {region}"), format!("until {region} returns")],
            _ => [format!("--lose {}", self.name), "until it ends".to_owned()],
        };
        words.map(|words| visible(&words))
    }

    /// Returns true if writes stop until the end of the failure in some plans, but not in all.
    pub(super) fn stops_in_some_plans(&self) -> bool {
        self.plans_without_writes() == Plans::Some
    }

    /// Returns the kind of request that is served least, with its share, if that is low although no outage is endless.
    /// A mode that loses only some keys or clients has no outage at all.
    pub(super) fn partial_service(&self) -> Option<(Kind, f64)> {
        if !self.sides.is_empty() || self.plans_without_writes() != Plans::None {
            return None;
        }

        let shares = Kind::BOTH.into_iter().filter_map(|kind| Some((kind, kind.of(&self.all).availability?.mean)));
        shares.filter(|(_, share)| *share < MAX_SHARE).min_by(|one, other| one.1.total_cmp(&other.1))
    }

    /// Returns the outage in milliseconds. It is infinite in the plans in which only the end of the failure ended it.
    pub(super) fn outage_figure(&self) -> Option<Figure> {
        let outage = self.write_outage_ms?;
        match self.plans_without_writes() {
            Plans::None => Some(outage),
            Plans::Some => Some(Figure { mean: f64::INFINITY, most: f64::INFINITY, ..outage }),
            Plans::All => Some(Figure { mean: f64::INFINITY, least: f64::INFINITY, most: f64::INFINITY }),
        }
    }

    /// An outage that only the end of the failure has ended has no duration of its own.
    pub(super) fn outage(&self) -> Cell {
        let [_, end] = self.loss_and_end();
        let text = match (self.plans_without_writes(), self.write_outage_ms) {
            (Plans::All, _) => end,
            (Plans::Some, Some(outage)) => {
                format!("{}, or {end}", Cell::seconds(Figure::from_values([outage.least])).text)
            }
            (_, outage) => return Cell::seconds(outage),
        };
        Cell { class: "poor", ..Cell::text(text) }
    }
}

fn losses<'a>(failures: impl IntoIterator<Item = &'a Situation>) -> Option<String> {
    let mut losses: Vec<String> =
        failures.into_iter().map(|failure| failure.loss_and_end()).map(|[loss, _]| loss).collect();
    if losses.len() > NAMED_LOSSES + 1 {
        let others = losses.split_off(NAMED_LOSSES).len();
        losses.push(format!("{others} other failures"));
    }
    losses.into_iter().reduce(|others, loss| format!("{others} or {loss}"))
}

impl MeasuredMode {
    /// The failures that stop it in at least one plan. Example: `the loss of eu`.
    pub fn fatal_failures(&self) -> Option<String> {
        losses(self.failures().iter().filter(|failure| failure.is_fatal() || failure.stops_in_some_plans()))
    }

    /// True if, in some plan, only the end of a failure ended its outage.
    pub(super) fn has_endless_outage(&self) -> bool {
        self.failures().iter().any(|failure| failure.plans_without_writes() != Plans::None)
    }

    fn fails_in(&self, failure: &Situation) -> bool {
        self.situation(&failure.name).is_some_and(Situation::is_fatal)
    }
}

impl Report<'_> {
    /// A failure that may end before an election does proves less.
    fn verb(&self, ending: &str) -> String {
        let failure_ms = self.scenario.failure_ms;
        if self.method.as_ref().is_some_and(|method| failure_ms < 4 * method.detect_ms) {
            format!("recover{ending} in the first {} of", duration(failure_ms * 3 / 4))
        } else {
            format!("survive{ending}")
        }
    }

    fn candidates(&self) -> Vec<&MeasuredMode> {
        self.modes.iter().filter(|mode| !mode.situations.is_empty() && self.is_chosen(mode)).collect()
    }

    /// Example: `No mode survives the loss of eu`.
    pub(super) fn no_survivor(&self) -> Option<String> {
        if let Some(sweep) = &self.sweep {
            return sweep.no_survivor();
        }

        let candidates = self.candidates();
        let failures = situations(&candidates).into_iter().skip(1);
        let fatal: Vec<&Situation> = failures.filter(|one| candidates.iter().all(|mode| mode.fails_in(one))).collect();

        let subject = self.no_mode(|mode| fatal.iter().all(|failure| mode.fails_in(failure)));
        Some(format!("{subject} {} {}", self.verb("s"), losses(fatal)?))
    }

    /// In a sweep, a value without a sentence would seem to be survived.
    pub(super) fn unjudged_survival(&self) -> Option<String> {
        let mut failures = self.candidates().into_iter().flat_map(MeasuredMode::failures);
        let is_unjudged = |failure: &Situation| {
            failure.all.writes.requests > 0 && failure.all.writes.availability.is_none() && !failure.is_fatal()
        };
        failures.any(is_unjudged).then(|| "Too few requests to judge survival".to_owned())
    }

    /// Example: `does not survive the loss of eu: 2 of 4 copies are left; the witness has none`. Failures that differ
    /// only in their names share a sentence.
    pub(super) fn fatal_failures_of(&self, mode: &MeasuredMode) -> Vec<String> {
        let fatal = || mode.failures().iter().filter_map(|failure| Some((failure, failure.stop()?)));

        let sentence = |stop: Stop| {
            let losses = losses(fatal().filter(|(_, other)| *other == stop).map(|(failure, _)| failure))?;
            let reason = stop.copies.map(|copies| format!(": {copies}")).unwrap_or_default();
            Some(match stop.plans {
                None => format!("does not {} {losses}{reason}", self.verb("")),
                Some(plans) => format!("writes stop after {losses} in {plans} of {} plans{reason}", self.seeds),
            })
        };
        distinct(fatal().map(|(_, stop)| stop)).into_iter().filter_map(sentence).collect()
    }

    /// Names the modes that do not survive a failure which others do.
    pub(super) fn casualties(&self) -> Vec<String> {
        if let Some(sweep) = &self.sweep {
            return sweep.casualties();
        }

        let candidates = self.candidates();
        let failures = &situations(&candidates)[..];
        let failing = |failure: &Situation| -> Vec<String> {
            candidates.iter().filter(|mode| mode.fails_in(failure)).map(|mode| self.label(mode)).collect()
        };

        let sentence = |names: Vec<String>| {
            let losses = losses(failures.iter().copied().filter(|failure| failing(failure) == names))?;
            let verb = if names.len() == 1 { "does" } else { "do" };
            Some(format!("{} {verb} not {} {losses}", some_of(names), self.verb("")))
        };
        let groups = distinct(failures.iter().map(|failure| failing(failure))).into_iter();
        groups.filter(|names| (1..candidates.len()).contains(&names.len())).filter_map(sentence).collect()
    }
}
