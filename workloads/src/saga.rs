//! **Sagas**: orders of three steps, each a transaction of its own: reserve the goods, charge the card, ship. Either
//! all steps are done, or the completed ones are compensated in reverse order. Others may see intermediate states.

mod isolation;
mod transaction;

use std::collections::BTreeMap;

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::invariants::saga::{self, Entry, SagaEvent};
use shakedown_checkers::{
    Anomaly, Budget, History, Level, Operation as Recorded, OperationId, Outcome, Rule, Undecided, Value, Verdict,
};

use crate::reader::numbers;
use crate::workload::Rounds;
use crate::{Check, FinalRead, Invocation, LAST_LOOK, Reader, Workload};

pub use isolation::{shows_compensation, shows_half_done};
pub use transaction::REFUSED;

/// The promise of a saga, in place of isolation.
pub const SAGAS_WHOLE: Rule = Rule {
    name: "sagas-whole",
    summary: "in the end, all steps of a saga are done, or those done are compensated once each, in reverse order",
};

/// The trace event of a client whose order is recorded durably, but has not ended yet.
pub const ORDER_ACCEPTED: &str = "order-accepted";

/// Clients place orders, some of which are refused at a step, and read the orders of others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Saga {
    /// Number of orders.
    pub orders: u32,
}

impl Default for Saga {
    /// 200 orders.
    fn default() -> Saga {
        Saga { orders: 200 }
    }
}

/// The steps of an order, in sequence.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// Reserves the goods.
    Reserve,
    /// Charges the card.
    Charge,
    /// Ships the parcel.
    Ship,
}

impl Step {
    /// All steps.
    pub const ALL: [Step; 3] = [Step::Reserve, Step::Charge, Step::Ship];

    fn name(self) -> &'static str {
        match self {
            Step::Reserve => "reserve",
            Step::Charge => "charge",
            Step::Ship => "ship",
        }
    }
}

/// An effect on an order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Effect {
    /// A step was done.
    Done(Step),
    /// A step was compensated.
    Compensated(Step),
}

/// An operation, also in plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum SagaOperation {
    /// Places an order and waits for its end.
    Place {
        /// The unique number of the order.
        order: u32,
        /// The step that is refused, for instance because a card is declined. The steps done before it must then be
        /// compensated.
        refused: Option<Step>,
        /// The item whose stock the first step changes, and for which orders compete. Items have numbers that no order
        /// has. `item % nodes` must equal `order % nodes`, so that the stock is on the shard that reserves.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        item: Option<u32>,
    },
    /// Reads the effects on an order so far.
    Look {
        /// The number of the order.
        order: u32,
        /// True for the final reads, by which every order should have ended.
        last: bool,
    },
}

/// The result of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SagaAnswer {
    /// The order was placed and all its steps are done.
    Done,
    /// The order was refused and its completed steps are compensated.
    Compensated,
    /// The effects that a read returned, in order.
    Effects(Vec<Effect>),
}

impl Workload for Saga {
    type Planned = SagaOperation;
    type Operation = SagaOperation;
    type Value = SagaAnswer;
    type Memory = ();

    fn name(&self) -> &'static str {
        "saga"
    }

    fn summary(&self) -> &'static str {
        "orders that reserve, charge and ship: all steps are done, or those done are compensated"
    }

    fn parameters(&self) -> serde_json::Value {
        json!({"orders": self.orders})
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Saga, String> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Parameters {
            orders: u32,
        }
        match crate::workload::parameters_as::<Parameters>(parameters)? {
            Parameters { orders: 0 } => Err("expected `orders` from 1".to_owned()),
            Parameters { orders } => Ok(Saga { orders }),
        }
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<SagaOperation> {
        let rounds = Rounds::new(self.orders, clients, operations);
        let mut placed = None;
        let mut draw = |nth| match rounds.own(client, nth).filter(|order| placed != Some(*order)) {
            Some(order) => {
                placed = Some(order);
                SagaOperation::Place { order, refused: Step::ALL.get(chance.random_range(0..6)).copied(), item: None }
            }
            None => SagaOperation::Look { order: rounds.current(chance.random_range(0..clients), nth), last: false },
        };
        (0..operations).map(&mut draw).collect()
    }

    /// Places an order that occurs in no plan.
    fn probe(&self, client: u32, attempt: u32) -> Vec<SagaOperation> {
        vec![SagaOperation::Place { order: self.orders + attempt * 1_000 + client, refused: None, item: None }]
    }

    /// All clients together read every order.
    fn last_look(&self, client: u32, clients: u32, _: &[String]) -> Vec<FinalRead<SagaOperation>> {
        let look = |order| FinalRead { operation: SagaOperation::Look { order, last: true }, at: None };
        (client..self.orders).step_by(clients as usize).map(look).collect()
    }

    /// Each order is read by another client than the one that placed it. The services of a saga are no replicas of each
    /// other, so the reads name no node.
    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<SagaOperation>> {
        let placed = reader.unread().filter(|operation| operation.function() == "place");
        let orders = numbers(placed.filter_map(|place| place.key()));

        let own = orders.into_iter().filter(|order| order % reader.clients == (reader.client + 1) % reader.clients);
        own.map(|order| FinalRead { operation: SagaOperation::Look { order, last: true }, at: None }).collect()
    }

    fn resolve(planned: &SagaOperation, (): &()) -> SagaOperation {
        *planned
    }

    fn invocation(operation: &SagaOperation) -> Invocation {
        let (function, order, value) = match operation {
            SagaOperation::Place { order, refused, .. } => {
                ("place", order, refused.map_or(Value::Nil, |step| Value::text(step.name())))
            }
            SagaOperation::Look { order, last: false } => ("look", order, Value::Nil),
            SagaOperation::Look { order, last: true } => (LAST_LOOK, order, Value::Nil),
        };
        Invocation { function, key: Some(Value::Int(i64::from(*order))), value }
    }

    fn completion(_: &SagaOperation, answer: &SagaAnswer) -> Value {
        let effect = |effect: &Effect| match effect {
            Effect::Done(step) => Value::text(step.name()),
            Effect::Compensated(step) => Value::text(&format!("{UNDO}{}", step.name())),
        };
        match answer {
            SagaAnswer::Done => Value::text(DONE),
            SagaAnswer::Compensated => Value::text(COMPENSATED),
            SagaAnswer::Effects(effects) => Value::List(effects.iter().map(effect).collect()),
        }
    }

    fn checks(&self) -> Vec<Check> {
        vec![
            Check::claim(SAGAS_WHOLE, judge).following_from(&[Level::ReadCommitted]),
            Check::claim(Level::ReadAtomic, isolation::judge_atomic).following_from(&[Level::ReadAtomic]),
            Check::claim(Level::StrictSerializable, isolation::judge_strict),
        ]
    }

    /// Counts the reads that showed a partly completed order, which a saga allows and a transaction does not.
    fn figures(&self, history: &History) -> Vec<(&'static str, u64)> {
        let looks = history.operations().filter(|operation| operation.function() == "look");
        vec![("seen-half-done", looks.filter(|look| shows_half_done(*look)).count() as u64)]
    }
}

/// The end of an order as recorded in the history.
const DONE: &str = "done";
/// The result of an order that was compensated.
pub const COMPENSATED: &str = "compensated";
/// Prefix of the names of compensated steps.
const UNDO: &str = "undo ";

/// Returns the effects that a read showed.
fn effects(result: &Value) -> impl Iterator<Item = SagaEvent> {
    let effects: &[Value] = if let Value::List(effects) = result { effects } else { &[] };
    effects.iter().filter_map(|effect| {
        let Value::Text(effect) = effect else { return None };
        let place = |name: &str| Step::ALL.iter().position(|step| step.name() == name);
        match effect.strip_prefix(UNDO) {
            Some(step) => place(step).map(SagaEvent::Compensated),
            None => place(effect).map(SagaEvent::Done),
        }
    })
}

/// Checks the final effects on each order, and the end reported to its client, against the rules of sagas.
fn judge(history: &History, _: &Budget) -> Verdict {
    let mut placed: BTreeMap<&Value, Recorded<'_>> = BTreeMap::new();
    let mut last_looks: BTreeMap<&Value, Recorded<'_>> = BTreeMap::new();
    for operation in history.operations() {
        let Some(order) = operation.key() else { continue };
        match operation.function() {
            "place" => _ = placed.insert(order, operation),
            LAST_LOOK if operation.outcome() == Outcome::Ok => _ = last_looks.insert(order, operation),
            _ => {}
        }
    }
    if last_looks.is_empty() {
        return Verdict::Unknown(Undecided { reason: "no read of the orders succeeded at the end".to_owned() });
    }

    let mut anomalies: Vec<Anomaly> = Vec::new();
    for (order, last_look) in last_looks {
        let place = placed.get(order).copied();
        let mut events: Vec<SagaEvent> =
            [SagaEvent::Began(Step::ALL.len())].into_iter().chain(effects(last_look.result())).collect();
        let reported = place.filter(|place| place.outcome() == Outcome::Ok).map(Recorded::result);
        let all_done = events.len() > Step::ALL.len() && matches!(events.last(), Some(SagaEvent::Done(_)));

        // If the client does not know how its order ended, infer it from the effects: completed if all steps are done,
        // otherwise compensated.
        let has_failed = place.is_some_and(|place| place.outcome() == Outcome::Fail);
        let is_done = reported.map_or(all_done && !has_failed, |reported| *reported == Value::text(DONE));
        events.push(if is_done { SagaEvent::Completed } else { SagaEvent::Aborted });

        // Only the first breach of each rule is reported.
        let trace: Vec<Entry> = events.into_iter().map(|event| Entry { at: 0, saga: 0, event }).collect();
        let found = saga::check_named(&trace, &|_| format!("order {order}"));
        let Some(breach) = found.breaches.into_iter().next() else { continue };
        if anomalies.iter().all(|anomaly| anomaly.name != breach.rule) {
            let proof: Vec<OperationId> = place.into_iter().chain([last_look]).map(Recorded::id).collect();
            anomalies.push(Anomaly { name: breach.rule, proof, sentence: breach.sentence, ..Anomaly::default() });
        }
    }
    if anomalies.is_empty() { Verdict::Valid } else { Verdict::Invalid(anomalies) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome::{Info, Ok};
    use crate::testing::{Judged, all_differ, distinct_final_reads, planned, round_trips_through_json};

    #[test]
    fn orders_are_placed_once_and_all_are_read_at_the_end() {
        let placed = planned(&Saga::default()).into_iter().filter_map(|operation| match operation {
            SagaOperation::Place { order, .. } => Some(order),
            SagaOperation::Look { .. } => None,
        });
        let placed: Vec<u32> = placed.collect();
        assert_eq!(placed.len(), 200 + 8);
        assert!(all_differ(placed));
        assert_eq!(distinct_final_reads(&Saga::default(), 3), 200);
        round_trips_through_json(&Saga::default());
    }

    /// Returns the violations for an order with this end and these final effects.
    fn broken(end: crate::Outcome<SagaAnswer>, effects: &[Effect]) -> Vec<&'static str> {
        let place = (0, SagaOperation::Place { order: 7, refused: None, item: None }, end);
        let look = (1, SagaOperation::Look { order: 7, last: true }, Ok(SagaAnswer::Effects(effects.to_vec())));
        Judged::new(&Saga::default(), &[place, look]).rules.swap_remove(0).1
    }

    #[test]
    fn transactions_show_an_order_whole_and_at_once() {
        let whole = Step::ALL.map(Effect::Done);
        let broken = |end, seen: &[Effect]| {
            let look = |last, effects: &[Effect]| {
                (1, SagaOperation::Look { order: 7, last }, Ok(SagaAnswer::Effects(effects.to_vec())))
            };
            let place = (0, SagaOperation::Place { order: 7, refused: None, item: None }, end);
            Judged::new(&Saga::default(), &[place, look(false, seen), look(true, &whole)]).broken()
        };

        assert!(broken(Ok(SagaAnswer::Done), &whole).is_empty());
        assert!(broken(Info("timeout".to_owned()), &[]).is_empty());
        assert_eq!(broken(Ok(SagaAnswer::Done), &whole[1..]), ["fractured-read"; 2]);
        assert_eq!(broken(Ok(SagaAnswer::Done), &[]), ["stale-read"]);
        assert_eq!(broken(crate::Outcome::Fail(REFUSED.to_owned()), &whole), ["uncompensated-step"]);
    }

    #[test]
    fn orders_complete_or_are_compensated_in_reverse() {
        use Effect::{Compensated, Done};
        use Step::{Charge, Reserve, Ship};
        let lost = || Info("timeout".to_owned());
        let whole = [Done(Reserve), Done(Charge), Done(Ship)];
        let undone = [Done(Reserve), Done(Charge), Compensated(Charge), Compensated(Reserve)];
        assert!(broken(Ok(SagaAnswer::Done), &whole).is_empty());
        assert!(broken(Ok(SagaAnswer::Compensated), &undone).is_empty());
        for end in [&whole[..], &undone, &[]] {
            assert!(broken(lost(), end).is_empty(), "{end:?}");
        }
        assert_eq!(broken(Ok(SagaAnswer::Done), &whole[..2]), ["half-done"]);
        assert_eq!(broken(lost(), &whole[..2]), ["uncompensated-step"]);
        assert_eq!(broken(Ok(SagaAnswer::Compensated), &undone[..3]), ["uncompensated-step"]);
        assert_eq!(broken(Ok(SagaAnswer::Compensated), &[Compensated(Charge)]), ["needless-compensation"]);
    }
}
