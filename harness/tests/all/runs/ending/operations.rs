//! The operations of each workload, on the data of the store.

use shakedown_workloads::saga::{self, Effect};
use shakedown_workloads::txn::{Found, Next, Program, Step, Transaction};
use shakedown_workloads::*;

use super::store::{Applied, Data};

fn number(data: &Data, key: u32) -> Option<i64> {
    data.get(&key).and_then(Found::number)
}

fn list(data: &Data, key: u32) -> Vec<i64> {
    if let Some(Found::List(elements)) = data.get(&key) { elements.clone() } else { Vec::new() }
}

fn change<R: Default>(data: &mut Data, step: Step) -> R {
    step.apply(data.entry(step.key()).or_default());
    R::default()
}

impl Applied<Option<i64>> for KvOperation {
    fn apply(&self, data: &mut Data) -> Outcome<Option<i64>> {
        match *self {
            Self::Read { key } => Outcome::Ok(number(data, key)),
            Self::Cas { key, expected, .. } if number(data, key) != expected => Outcome::Fail("it differs".to_owned()),
            Self::Write { key, value } | Self::Cas { key, new: value, .. } => {
                Outcome::Ok(change(data, Step::Write(key, value)))
            }
        }
    }
}

impl Applied<Option<i64>> for RegistersOperation {
    fn apply(&self, data: &mut Data) -> Outcome<Option<i64>> {
        Outcome::Ok(match *self {
            Self::Read { key } => number(data, key),
            Self::Write { key, value } => change(data, Step::Write(key, value)),
            Self::Delete { key } => data.remove(&key).and(None),
        })
    }
}

impl Applied<Vec<i64>> for AppendOperation {
    fn apply(&self, data: &mut Data) -> Outcome<Vec<i64>> {
        Outcome::Ok(match *self {
            Self::Get { key } => list(data, key),
            Self::Append { key, piece } => change(data, Step::Append(key, piece)),
        })
    }
}

impl Applied<Vec<i64>> for CartOperation {
    fn apply(&self, data: &mut Data) -> Outcome<Vec<i64>> {
        let (Self::Read { cart } | Self::Add { cart, .. } | Self::Remove { cart, .. }) = *self;
        let mut items = list(data, cart);
        match *self {
            Self::Read { .. } => {}
            Self::Add { item, .. } => items.push(item),
            Self::Remove { item, .. } => items.retain(|other| *other != item),
        }

        data.insert(cart, Found::List(items.clone()));
        Outcome::Ok(items)
    }
}

impl Applied<Vec<i64>> for SetOperation {
    fn apply(&self, data: &mut Data) -> Outcome<Vec<i64>> {
        match *self {
            Self::Read => CartOperation::Read { cart: 0 }.apply(data),
            Self::Add { element } => CartOperation::Add { cart: 0, item: element }.apply(data),
        }
    }
}

impl Applied<i64> for CounterOperation {
    fn apply(&self, data: &mut Data) -> Outcome<i64> {
        Outcome::Ok(match *self {
            Self::Read { key } => list(data, key).iter().sum(),
            Self::Add { key, amount } => change(data, Step::Append(key, amount)),
        })
    }
}

impl Applied<i64> for RequestOperation {
    fn apply(&self, data: &mut Data) -> Outcome<i64> {
        match *self {
            Self::Request { key, writes: true, .. } => CounterOperation::Add { key, amount: 1 }.apply(data),
            Self::Request { key, .. } | Self::Balance { key } => CounterOperation::Read { key }.apply(data),
        }
    }
}

impl Applied<SagaAnswer> for SagaOperation {
    fn apply(&self, data: &mut Data) -> Outcome<SagaAnswer> {
        Outcome::Ok(match *self {
            Self::Place { refused: Some(_), .. } => SagaAnswer::Compensated,
            Self::Place { order, .. } => {
                data.insert(order, Found::Number(1));
                SagaAnswer::Done
            }
            Self::Look { order, .. } if data.contains_key(&order) => {
                SagaAnswer::Effects(saga::Step::ALL.map(Effect::Done).into())
            }
            Self::Look { .. } => SagaAnswer::Effects(Vec::new()),
        })
    }
}

trait Transactional: Program {}
impl Transactional for Transaction {}
impl Transactional for BankOperation {}
impl Transactional for WriteSkewOperation {}

impl<T: Transactional> Applied<T::Answer> for T {
    fn apply(&self, data: &mut Data) -> Outcome<T::Answer> {
        let mut changed = data.clone();
        let mut found = Vec::new();
        loop {
            match self.next(&found) {
                Next::Steps(steps) => {
                    found.extend(steps.iter().map(|step| step.apply(changed.entry(step.key()).or_default())))
                }
                Next::Commit => break,
                Next::Abort(reason) => return Outcome::Fail(reason.to_owned()),
            }
        }

        *data = changed;
        Outcome::Ok(self.answer(found))
    }
}
