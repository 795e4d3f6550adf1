//! A system's own words for its events and invariants. Reports of failures use them, and work without them.

use std::ops::Range;

use crate::Observation;

/// The descriptions of a system's events and invariants.
///
/// ```
/// use shakedown_system::{Glossary, Meaning};
///
/// let glossary = Glossary::default()
///     .events(&[("sold", "sold seat {seat}[ to {customer}]")])
///     .invariants(&[Meaning::new("sold-once", "Seat sold twice", "two customers arrive for one seat")]);
/// assert_eq!(glossary.meaning("sold-once").map(|meaning| meaning.title), Some("Seat sold twice"));
/// ```
#[derive(Clone, Debug, Default)]
pub struct Glossary {
    events: Vec<(&'static str, &'static str)>,
    invariants: Vec<Meaning>,
    causes: Vec<CauseRule>,
    headlines: Vec<(&'static str, &'static str, &'static str)>,
}

impl Glossary {
    /// Adds pairs of an event's name and a template that says what the node did.
    ///
    /// `{seat}` stands for a field, and `{count|seat}` for a number with its noun. A part in brackets is left out if
    /// the event lacks one of its fields. If an event has several templates, reports use the first one for which the
    /// event has all fields outside brackets. An empty template hides an event that only counts something.
    #[must_use]
    pub fn events(mut self, descriptions: &[(&'static str, &'static str)]) -> Glossary {
        self.events.extend(descriptions);
        self
    }

    /// Describes invariants.
    #[must_use]
    pub fn invariants(mut self, meanings: &[Meaning]) -> Glossary {
        self.invariants.extend(meanings);
        self
    }

    /// The description of an invariant, if it has one.
    pub fn meaning(&self, invariant: &str) -> Option<&Meaning> {
        self.invariants.iter().find(|meaning| meaning.invariant == invariant)
    }
}

#[doc(hidden)]
impl Glossary {
    /// Adds rules for causes that show only in the statistics of many events.
    #[must_use]
    pub fn causes(mut self, rules: &[CauseRule]) -> Glossary {
        self.causes.extend(rules);
        self
    }

    /// Names the variables that tell most about the protocol, the most telling one first. Each has a value, or `""` for
    /// any, and a template for the change to that value. `{key}` and `{value}` stand for the changed row of a table. A
    /// variable with an empty template is only shown.
    #[must_use]
    pub fn headlines(mut self, headlines: &[(&'static str, &'static str, &'static str)]) -> Glossary {
        self.headlines.extend(headlines);
        self
    }

    pub fn descriptions(&self) -> &[(&'static str, &'static str)] {
        &self.events
    }

    pub fn declared_headlines(&self) -> &[(&'static str, &'static str, &'static str)] {
        &self.headlines
    }

    pub fn rules(&self) -> &[CauseRule] {
        &self.causes
    }
}

/// An invariant in words, for readers who do not know the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Meaning {
    /// The [`name`](crate::Invariant::name) of the invariant.
    pub invariant: &'static str,
    /// The headline of a violation: `Two leaders`.
    pub title: &'static str,
    /// The possible consequence of a violation, as a clause: `both accept writes, and those of one are lost`.
    pub risk: &'static str,
    /// The requirement, as a clause: `a term may have only one leader`. Without it, reports quote the broken claim.
    pub rule: Option<&'static str>,
}

impl Meaning {
    /// Describes an invariant by the title and the possible consequence of its violation.
    pub const fn new(invariant: &'static str, title: &'static str, risk: &'static str) -> Meaning {
        Meaning { invariant, title, risk, rule: None }
    }

    /// Like [`Meaning::new`], but a report has only the name of the invariant. No title fits all violations of one
    /// that has several conditions.
    pub const fn untitled(invariant: &'static str, risk: &'static str) -> Meaning {
        Meaning::new(invariant, "", risk)
    }

    /// Adds the requirement.
    #[must_use]
    pub const fn with_rule(self, rule: &'static str) -> Meaning {
        Meaning { rule: Some(rule), ..self }
    }
}

/// Returns a sentence about a failure, if the events prove it.
pub type CauseRule = fn(&FailedRun<'_>) -> Option<String>;

/// The input of a [`CauseRule`]. Times are in simulated nanoseconds.
pub struct FailedRun<'a> {
    /// The broken claim, or the name of a failure that breaks none, such as `no-recovery`.
    pub breaks: &'a str,
    /// All events, in order.
    pub events: &'a [&'a dyn Observation],
    /// From the start of the first fault to the end of the last one.
    pub faults: Range<u64>,
    /// The time at which the planned load ended.
    pub healed: u64,
}
