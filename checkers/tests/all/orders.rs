//! Tests that the orders of a proof are true: the whole history can reach each state, and refuses the operation there.

use shakedown_checkers::PartialOrder;
use shakedown_checkers::model::{
    Call, Counter, FifoQueue, Model, MultiRegister, OwnedMutex, PriorityQueue, Semaphore, Set, Stack, StringKv,
    UnorderedQueue,
};
use shakedown_checkers::{
    Anomaly, Budget, History, ModelName, Operation, OperationId, Outcome, Value, linearizability,
};

use crate::definition::{self, PERMITS, Shape};
use crate::serial::serial;

/// A register, or a lock with the initial value `free`.
struct Register(Value);

impl Model for Register {
    type State = Value;

    fn initial(&self) -> Value {
        self.0.clone()
    }

    fn step(&self, state: &Value, call: Call<'_>) -> Option<Value> {
        match (call.function, call.argument.as_pair()) {
            ("write", _) => Some(call.argument.clone()),
            ("cas", Some((expected, new))) => (expected == state).then(|| new.clone()),
            ("acquire", _) => (*state == self.0).then(|| Value::text("held")),
            ("release", _) => (*state != self.0).then(|| self.0.clone()),
            _ => call.result.is_none_or(|result| result == state).then(|| state.clone()),
        }
    }

    fn describe(&self, state: &Value) -> String {
        state.to_string()
    }
}

/// Looks for a legal order of a history that agrees with an order of its proof, by trying all.
struct BruteForce<'a, M> {
    model: &'a M,
    history: &'a History,
    shown: Vec<OperationId>,
    order: &'a PartialOrder,
    refused: Operation<'a>,
    /// True if the order may end before operations that precede the refused one.
    may_stop_early: bool,
}

impl<M: Model> BruteForce<'_, M> {
    fn is_ready(&self, placed: &[OperationId], next: Operation<'_>) -> bool {
        let precedes = |one: &Operation<'_>| one.outcome() == Outcome::Ok && one.completed() < next.invoked();
        self.history.operations().filter(precedes).all(|one| placed.contains(&one.id()))
    }

    fn finds(&self, placed: &mut Vec<OperationId>, state: &M::State, to_take: &[OperationId]) -> bool {
        // The search merges the strings that no answer begins with.
        let is_named = self.order.state == self.model.describe(state) || self.order.state.contains("no get returned");
        if to_take.is_empty()
            && is_named
            && (self.may_stop_early || self.is_ready(placed, self.refused))
            && self.model.step(state, Call::of(self.refused, self.model)).is_none()
        {
            return true;
        }

        self.history.operations().any(|next| {
            let is_other = next.id() != self.refused.id() && !placed.contains(&next.id());
            let is_in_time = next.invoked() < self.refused.completed() && self.is_ready(placed, next);
            let rest = match to_take {
                _ if !is_other || !is_in_time || next.outcome() == Outcome::Fail => return false,
                [first, rest @ ..] if *first == next.id() => rest,
                _ if self.shown.contains(&next.id()) || to_take.contains(&next.id()) => return false,
                _ => to_take,
            };
            let Some(after) = self.model.step(state, Call::of(next, self.model)) else { return false };

            placed.push(next.id());
            let is_found = self.finds(placed, &after, rest);
            placed.pop();
            is_found
        })
    }
}

fn violation(history: &History, name: ModelName) -> Option<Anomaly> {
    let permits = (name == ModelName::Semaphore).then_some(Value::Int(PERMITS));
    let verdict = linearizability::check(history, name, permits.as_ref(), Budget::default()).expect("it fits");
    verdict.anomalies().first().cloned()
}

/// Returns the number of orders that were tested.
fn true_orders<M: Model>(name: ModelName, model: &M) -> usize {
    let mut tested = 0;
    for seed in 0..crate::effort::histories(3_000) {
        let ops = definition::generate(Shape { distinct: seed % 3 == 0, ..Shape::new(name) }, seed);
        let history = &definition::history(name, &ops, false);
        let Some(anomaly) = violation(history, name) else { continue };
        let case = || format!("seed {seed} of {name:?}: {anomaly:#?}\n{ops:?}");

        for (nth, order) in anomaly.orders.iter().enumerate() {
            let [(refused, _)] = order.refused[..] else { panic!("{}", case()) };
            let refused = history.operation(refused);
            let mut others = anomaly.proof.iter().filter(|id| **id != refused.id());
            assert!(others.clone().all(|id| order.taken.contains(id)), "{}", case());
            assert!(nth > 0 || others.all(|id| history.operation(*id).completed() < refused.completed()), "{}", case());

            let shown = anomaly.operations();
            let is_register = matches!(name, ModelName::CasRegister | ModelName::Mutex);
            let may_stop_early = is_register && order.taken.iter().any(|id| shown.contains(id));
            let brute_force = BruteForce { model, history, shown, order, refused, may_stop_early };
            assert!(brute_force.finds(&mut Vec::new(), &model.initial(), &order.taken), "{}", case());
            tested += 1;
        }
    }
    tested
}

#[test]
fn each_order_of_a_proof_is_part_of_a_legal_order_of_the_history() {
    let searched = [
        true_orders(ModelName::CasRegister, &Register(Value::Nil)),
        true_orders(ModelName::Mutex, &Register(Value::text("free"))),
        true_orders(ModelName::Counter, &Counter),
        true_orders(ModelName::MultiRegister, &MultiRegister::default()),
        true_orders(ModelName::Semaphore, &Semaphore::new(Some(&Value::Int(PERMITS)))),
        true_orders(ModelName::OwnerMutex, &OwnedMutex::OWNER),
        true_orders(ModelName::ReentrantFencedMutex, &OwnedMutex::REENTRANT_FENCED),
        true_orders(ModelName::Set, &Set),
    ];
    assert!(searched.iter().all(|tested| *tested > 0), "{searched:?}");

    // Special methods explain most violations of these, without orders.
    let special = [
        true_orders(ModelName::StringKv, &StringKv),
        true_orders(ModelName::FifoQueue, &FifoQueue),
        true_orders(ModelName::UnorderedQueue, &UnorderedQueue),
        true_orders(ModelName::Stack, &Stack),
        true_orders(ModelName::PriorityQueue, &PriorityQueue),
    ];
    assert!(special.iter().sum::<usize>() > 0, "{special:?}");
}

/// The rows of the operations that were taken, the state, and the row of the refused operation.
fn only_order(name: ModelName, lines: &str) -> (Vec<usize>, String, usize) {
    let anomaly = violation(&serial(lines), name).expect("it is invalid");
    let [order] = &anomaly.orders[..] else { panic!("{anomaly:?}") };
    (order.taken.iter().map(|id| id.row()).collect(), order.state.clone(), order.refused[0].0.row())
}

#[test]
fn a_counter_has_the_sum_of_all_its_changes() {
    let lines = "0 add 2\n1 add 3\n0 read null 5\n1 add 4\n0 read null 13";
    assert_eq!(only_order(ModelName::Counter, lines), (vec![3], "9".to_owned(), 4));
}

#[test]
fn the_read_after_a_chain_of_cas_is_refused() {
    let lines = "0 write 1\n0 cas [1,2]\n0 cas [2,3]\n1 read null null";
    assert_eq!(only_order(ModelName::CasRegister, lines), (vec![1, 2], "3".to_owned(), 3));
}
