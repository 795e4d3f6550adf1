//! The meanings that a mapping can give to a field, and the outcomes that it can give to a record.

use std::mem::discriminant;

use shakedown_history::EventType;
use shakedown_history::internal::{STORE_ANSWERS, STORE_CONDITIONS};

use crate::formats::detail::{Detail, RANGE};
use crate::words::Answer;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Slot {
    Process,
    Function,
    Outcome,
    Key,
    Value,
    Result,
    /// These two reach the user's own model unchanged.
    Input,
    Output,
    Error,
    Start,
    End,
    Duration,
    Time,
    Index,
    Node,
    Final,
    Rebalances,
    Detail(Detail),
}

const NAMES: [(&str, Slot); 17] = [
    ("process", Slot::Process),
    ("f", Slot::Function),
    ("outcome", Slot::Outcome),
    ("key", Slot::Key),
    ("value", Slot::Value),
    ("result", Slot::Result),
    ("input", Slot::Input),
    ("output", Slot::Output),
    ("error", Slot::Error),
    ("start", Slot::Start),
    ("end", Slot::End),
    ("duration", Slot::Duration),
    ("time", Slot::Time),
    ("index", Slot::Index),
    ("node", Slot::Node),
    ("final", Slot::Final),
    ("rebalances", Slot::Rebalances),
];

impl Slot {
    pub(crate) fn all() -> impl Iterator<Item = Slot> {
        let conditions = STORE_CONDITIONS.iter().map(|name| Detail::Condition(name));
        let answers = STORE_ANSWERS.iter().filter(|name| **name != "value").map(|name| Detail::Answer(name));
        let details = conditions.chain(RANGE.map(Detail::Range)).chain(answers);
        NAMES.into_iter().map(|(_, slot)| slot).chain(details.map(Slot::Detail))
    }

    /// A set with only this slot. All details share one bit.
    #[inline(always)]
    pub(crate) fn bit(self) -> u32 {
        1 << NAMES.iter().position(|(_, slot)| discriminant(slot) == discriminant(&self)).unwrap_or(NAMES.len())
    }

    /// An event has a type, and an operation an outcome.
    pub(crate) fn named(name: &str) -> Option<Slot> {
        if name == "type" { Some(Slot::Outcome) } else { Slot::all().find(|slot| slot.name() == name) }
    }

    pub(crate) fn name(self) -> &'static str {
        match self {
            Slot::Detail(detail) => detail.name(),
            _ => NAMES.into_iter().find(|(_, slot)| *slot == self).map_or("", |(name, _)| name),
        }
    }

    /// The field of Jepsen's events that has this meaning.
    pub(crate) fn name_in_jepsen(self) -> &'static str {
        match self {
            Slot::Outcome => "type",
            Slot::Final => "final?",
            Slot::Rebalances => "rebalance-log",
            _ => self.name(),
        }
    }

    pub(crate) fn is_time(self) -> bool {
        matches!(self, Slot::Start | Slot::End | Slot::Duration | Slot::Time)
    }

    /// True if the decoder reads the content as a word, and does not just copy it.
    pub(crate) fn is_interpreted(self) -> bool {
        match self {
            Slot::Detail(detail) => detail.is_flag(),
            _ => matches!(self, Slot::Function | Slot::Outcome | Slot::Error | Slot::Final | Slot::Rebalances),
        }
    }

    /// True if any line of a log may have such a field.
    pub(crate) fn is_of_loggers(self) -> bool {
        matches!(self, Slot::Time | Slot::Index | Slot::Node | Slot::Error)
    }

    /// True if several fields can form one object in it.
    pub(crate) fn may_have_parts(self) -> bool {
        matches!(self, Slot::Key | Slot::Value | Slot::Result | Slot::Input | Slot::Output)
    }
}

/// The point of its operation that a record describes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Invoked,
    Ended(Answer),
}

impl Phase {
    pub(crate) const ALL: [(&'static str, Phase); 6] = [
        ("invoke", Phase::Invoked),
        ("ok", Phase::Ended(Answer::Ok)),
        ("fail", Phase::Ended(Answer::Failed)),
        ("info", Phase::Ended(Answer::Unknown)),
        ("not-found", Phase::Ended(Answer::NotFound)),
        ("not-applied", Phase::Ended(Answer::NotApplied)),
    ];

    pub(crate) fn named(name: &str) -> Option<Phase> {
        Phase::ALL.into_iter().find_map(|(known, phase)| (known == name).then_some(phase))
    }

    pub(crate) fn name(self) -> &'static str {
        Phase::ALL.into_iter().find(|(_, phase)| *phase == self).map_or("", |(name, _)| name)
    }

    pub(crate) fn event_type(self) -> EventType {
        match self {
            Phase::Invoked => EventType::Invoke,
            Phase::Ended(answer) => answer.event_type(),
        }
    }
}
