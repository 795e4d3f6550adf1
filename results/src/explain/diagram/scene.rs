//! The failure that a diagram explains, with the data of its run.

use std::collections::HashMap;

use shakedown_checkers::{History, Operation, Value};

use super::Delivery;
use super::items::{Item, Source};
use crate::explain::cause::{seen_by_clients, wrong_operation};
use crate::explain::explanation::Explanation;
use crate::explain::long_values::LongValues;
use crate::explain::phrases::{Phrase, contended_keys, phrase};
use crate::explain::roles::Answer;
use crate::explain::transactions::{ShortNames, transactions};
use crate::explain::witness::{Proof, Witness, is_numbered};
use crate::explain::{roles, verdict};
use crate::record::trace::TraceLine;
use crate::record::traffic::{Message, Traffic};
use crate::record::{AnomalyRecord, RunRecord};

/// The machine that all clients share.
pub(crate) const CLIENTS: &str = "clients";

/// The owner of a lane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Actor<'a> {
    /// A client, by its process.
    Client(u32),
    /// A node, or [`CLIENTS`] if the client is unknown.
    Machine(&'a str),
}

impl Actor<'_> {
    pub(crate) fn name(self) -> String {
        match self {
            Actor::Client(process) => format!("client {process}"),
            Actor::Machine(name) => name.to_owned(),
        }
    }

    pub(crate) fn is_client(self) -> bool {
        matches!(self, Actor::Client(_) | Actor::Machine(CLIENTS))
    }
}

pub(crate) struct Scene<'a> {
    pub record: &'a RunRecord,
    pub trace: &'a [TraceLine],
    pub traffic: &'a Traffic,
    pub explanation: &'a Explanation,
    pub anomaly: &'a AnomalyRecord,
    /// The operations of the anomaly.
    pub proofs: Vec<Proof>,
    /// The operation that shows the harm of a wrong step. Only reduced runs with recorded steps have it.
    pub harm: Option<Proof>,
    /// The index of the operation to blame.
    pub wrong: Option<u64>,
    /// The node whose event broke an invariant, or whose process ended.
    pub detected_on: Option<&'a str>,
    /// The place of a panic.
    pub place: Option<&'a str>,
    pub trigger: Option<&'a TraceLine>,
    /// The events that prove violations of invariants.
    pub evidence: &'a [TraceLine],
    pub names: ShortNames,
    /// The time of the failure.
    pub end: u64,
    /// All operations, by their index.
    pub operations: HashMap<u64, Operation<'a>>,
    /// The answers that clients have reported, by the index of the operation.
    pub answers: HashMap<u64, Answer<'a>>,
    /// True if sentences name the operations by their numbers.
    pub is_numbered: bool,
    /// The keys on which the transactions of the failure or of its harm conflict.
    contended_keys: Vec<&'a Value>,
    pub long_values: LongValues,
    /// Positions in `proofs`, by the index of the operation.
    positions: HashMap<u64, usize>,
}

impl<'a> Scene<'a> {
    pub(crate) fn new(
        record: &'a RunRecord,
        history: &'a History,
        trace: &'a [TraceLine],
        traffic: &'a Traffic,
        explanation: &'a Explanation,
    ) -> Option<Scene<'a>> {
        let cause = &explanation.cause;
        let anomaly = verdict::failing(record)?;
        let answers = roles::answers(trace);
        let proofs = Witness::new(anomaly, history, &answers).map_or_else(Vec::new, |found| found.proofs);
        let wrong = wrong_operation(anomaly, history);
        let last = proofs.iter().map(|proof| proof.to.unwrap_or(proof.from)).max();
        let trigger = cause.trigger.as_ref();
        // Several events prove a violation by themselves. A single one may lack its sequel until the end of the run.
        let proven_at = if cause.evidence.len() > 1 { trigger.map(|trigger| trigger.time) } else { None };
        let detected_at = trigger.map(|trigger| trigger.time).max(anomaly.at);
        let end = last.or(proven_at).or(detected_at).unwrap_or(record.phases.ended);
        let shows_harm = proofs.is_empty() && record.is_reduced() && !traffic.steps.is_empty();
        let seen = if proofs.is_empty() { seen_by_clients(record).unwrap_or(anomaly) } else { anomaly };
        let involved = Vec::from_iter(history.operations().filter(|one| seen.operations.contains(&one.index())));

        Some(Scene {
            explanation,
            answers,
            is_numbered: is_numbered(seen, history),
            contended_keys: contended_keys(&involved),
            long_values: LongValues::in_operations(history, involved),
            harm: if shows_harm { harm(record, history) } else { None },
            names: ShortNames::new(&transactions(trace, Some(explanation))),
            record,
            trace,
            traffic,
            anomaly,
            wrong: wrong.map(|wrong| wrong.index()),
            detected_on: trigger.map(|trigger| &*trigger.node),
            place: cause.place.as_deref(),
            trigger,
            evidence: &cause.evidence,
            end,
            operations: history.operations().map(|operation| (operation.index(), operation)).collect(),
            positions: proofs.iter().enumerate().map(|(position, proof)| (proof.index, position)).collect(),
            proofs,
        })
    }

    /// Returns an operation if it belongs to the anomaly.
    pub(crate) fn proof(&self, operation: Option<u64>) -> Option<&Proof> {
        self.proofs.get(*self.positions.get(&operation?)?)
    }

    pub(crate) fn phrase(&self, operation: Operation<'_>) -> Phrase {
        phrase(operation, &self.contended_keys, &self.long_values)
    }

    /// False for the setup, the probes and the final reads.
    pub(crate) fn is_planned(&self, operation: Operation<'_>) -> bool {
        operation.invoked_at().is_some_and(|at| (self.record.phases.begun..self.record.phases.healed).contains(&at))
    }

    /// The node whose answer has completed the operation of an item. A faulty node can forge the name in its reply, so
    /// the message itself counts first.
    pub(crate) fn answered_by(&self, item: &Item<'a>) -> Option<&'a str> {
        let Source::Completion(proof, response) = item.source else { return None };
        response.map(|response| &*response.from).or_else(|| Some(self.answers.get(&proof.index)?.node))
    }

    /// True if the failure is an invariant that was judged only when the run had ended.
    pub(crate) fn is_judged_at_end(&self) -> bool {
        self.end.max(self.anomaly.at.unwrap_or(0)) >= self.record.phases.ended
    }

    /// True for a line that a program printed before the run began. It says nothing about the failure.
    pub(crate) fn is_of_start(&self, line: &TraceLine) -> bool {
        line.event == "log" && line.time == 0 && self.record.has_programs()
    }

    /// Returns the client of `operation` for the machine of the clients, and any other machine unchanged.
    pub(crate) fn actor(&self, machine: &'a str, operation: Option<u64>) -> Actor<'a> {
        if machine != CLIENTS {
            return Actor::Machine(machine);
        }
        let operation = operation.and_then(|index| self.operations.get(&index));
        operation.map_or(Actor::Machine(CLIENTS), |operation| Actor::Client(operation.process()))
    }

    /// Returns the sender and the receiver.
    pub(crate) fn ends(&self, message: &'a Message) -> (Actor<'a>, Actor<'a>) {
        (self.actor(&message.from, message.operation), self.actor(&message.to, message.operation))
    }

    pub(crate) fn delivery(&self, message: &Message) -> Delivery {
        match message.arrived {
            None => Delivery::Lost,
            Some(arrived) if arrived > self.end => Delivery::Pending,
            Some(_) if message.is_late => Delivery::Late,
            Some(_) => Delivery::Arrived,
        }
    }
}

fn harm(record: &RunRecord, history: &History) -> Option<Proof> {
    // Of two replicas that disagree, either may be the wrong one.
    let anomaly = seen_by_clients(record).filter(|anomaly| anomaly.name != "divergence")?;
    let wrong = wrong_operation(anomaly, history)?.index();
    Witness::new(anomaly, history, &HashMap::new())?.proofs.into_iter().find(|proof| proof.index == wrong)
}
