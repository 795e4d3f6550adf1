//! An order as one transaction, so that sagas and atomic commitment can do the same work. It writes a key for each step,
//! and the stock of its item.

use super::{Effect, SagaAnswer, SagaOperation, Step};
use crate::txn::{self, Found, Next, Program};

/// The reason of an order that is aborted because a step refuses it.
pub const REFUSED: &str = "a step was refused";

/// Consecutive keys are on different shards.
fn key(order: u32, step: Step) -> u32 {
    order.wrapping_mul(Step::ALL.len() as u32).wrapping_add(step as u32)
}

impl Program for SagaOperation {
    type Answer = SagaAnswer;

    fn next(&self, found: &[Found]) -> Next {
        match *self {
            SagaOperation::Look { order, .. } if found.is_empty() => {
                Next::Steps(Step::ALL.map(|step| txn::Step::Read(key(order, step))).into())
            }
            SagaOperation::Place { order, refused, item } if found.is_empty() => {
                let done = Step::ALL.into_iter().take_while(|step| Some(*step) != refused);
                let writes = done.map(|step| txn::Step::Write(key(order, step), order.into()));
                // The stock stays locked until the whole order has ended.
                let stock = item.map(|item| txn::Step::Write(key(item, Step::Reserve), order.into()));
                // The shard of a step must be asked before it can refuse.
                let refusal = refused.map(|step| txn::Step::Read(key(order, step)));
                Next::Steps(stock.into_iter().chain(writes).chain(refusal).collect())
            }
            SagaOperation::Place { refused: Some(_), .. } => Next::Abort(REFUSED),
            _ => Next::Commit,
        }
    }

    fn answer(&self, found: Vec<Found>) -> SagaAnswer {
        match self {
            SagaOperation::Place { .. } => SagaAnswer::Done,
            SagaOperation::Look { .. } => {
                let done = Step::ALL.into_iter().zip(found).filter(|(_, found)| *found != Found::Nothing);
                SagaAnswer::Effects(done.map(|(step, _)| Effect::Done(step)).collect())
            }
        }
    }
}
