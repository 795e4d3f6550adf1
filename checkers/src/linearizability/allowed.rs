//! Finds the results that a model allows in place of a wrong one. Use it for models that can compute a result.
//!
//! Each search looks for a legal order of the history up to the wrong operation's completion, in which that operation
//! has a result that no earlier search has found. A search without an order proves that there are no more.

use crate::history::{Operation, OperationId};
use crate::model::{Call, Model, ModelMismatch};
use crate::verdict::Budget;

use super::explain::{TRIAL, calls_until};
use super::memoised::{Calls, Modelled};
use super::object::Object;
use super::search::{Found, search};

const MAX_RESULTS: usize = 3;

/// The call that stands for the wrong operation. No history has this function.
const PLACEHOLDER: &str = "\0";

/// The results that an operation could have had, given the answers of the others.
pub struct Allowed<R> {
    /// At most three different ones.
    pub results: Vec<AllowedResult<R>>,
    /// True if no order allows another result.
    pub is_complete: bool,
}

/// The result of an operation in one legal order.
pub struct AllowedResult<R> {
    /// The result.
    pub result: R,
    /// The last operation before it that changed the state. `None` if none did.
    pub after: Option<OperationId>,
}

/// Returns the results that a completed operation could have had in a history of one object. `result_in` gives its
/// result in a state of the model.
///
/// # Errors
/// If the history has no real-time order.
pub fn allowed_results<M: Model + Sync, R: PartialEq + Sync>(
    wrong: Operation<'_>,
    model: &M,
    result_in: impl Fn(&M::State) -> R + Sync,
    budget: Budget,
) -> Result<Allowed<R>, ModelMismatch> {
    let budget = Budget { configurations: TRIAL.min(budget.configurations), ..budget };
    let call = Call { result: None, ..Call::of(wrong, model) };
    let mut results: Vec<AllowedResult<R>> = Vec::new();

    loop {
        let is_new = |state: &M::State| {
            let result = result_in(state);
            results.iter().all(|known| known.result != result)
        };
        let (found, order) = order_until(wrong, &Choosy { model, call, accepts: &is_new }, &budget)?;

        if found == Found::Order
            && results.len() < MAX_RESULTS
            && let Some((state, after)) = state_before(wrong, &order, model)
        {
            results.push(AllowedResult { result: result_in(&state), after });
        } else {
            return Ok(Allowed { results, is_complete: matches!(found, Found::NoOrder { .. }) });
        }
    }
}

/// A model in which the placeholder acts as `call`, but only in some states.
struct Choosy<'a, M: Model> {
    model: &'a M,
    call: Call<'a>,
    accepts: &'a (dyn Fn(&M::State) -> bool + Sync),
}

impl<M: Model> Model for Choosy<'_, M> {
    type State = M::State;

    fn initial(&self) -> M::State {
        self.model.initial()
    }

    fn step(&self, state: &M::State, call: Call<'_>) -> Option<M::State> {
        match call.function {
            PLACEHOLDER if (self.accepts)(state) => self.model.step(state, self.call),
            PLACEHOLDER => None,
            _ => self.model.step(state, call),
        }
    }

    fn heap_bytes(&self, state: &M::State) -> usize {
        self.model.heap_bytes(state)
    }

    fn distinguishes_processes(&self) -> bool {
        self.model.distinguishes_processes()
    }
}

/// Searches the history up to the completion of `wrong`. Also returns the order, if there is one.
fn order_until<M: Model + Sync>(
    wrong: Operation<'_>,
    model: &Choosy<'_, M>,
    budget: &Budget,
) -> Result<(Found, Vec<OperationId>), ModelMismatch> {
    let history = wrong.history();
    let mut modelled = Modelled::compile(history, model)?;
    modelled.replace(wrong.id(), Call { function: PLACEHOLDER, ..model.call });

    let calls = calls_until(&modelled.calls_of(history, &Object::whole(history)[0]), wrong.completed());
    let mut automaton = modelled.automaton();
    let searched = search(&calls, &[automaton.initial()], &mut *automaton, budget);
    Ok((searched.found, searched.decided.iter().map(|at| calls[*at as usize].operation).collect()))
}

/// The state that `wrong` meets in an order, and the last operation that has changed it.
fn state_before<M: Model>(
    wrong: Operation<'_>,
    order: &[OperationId],
    model: &M,
) -> Option<(M::State, Option<OperationId>)> {
    let place = order.iter().position(|id| *id == wrong.id())?;
    let mut state = model.initial();
    let mut last_change = None;

    for &id in &order[..place] {
        let next = model.step(&state, Call::of(wrong.history().operation(id), model))?;
        if next != state {
            last_change = Some(id);
        }
        state = next;
    }
    Some((state, last_change))
}
