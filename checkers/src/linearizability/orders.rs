//! The longest legal partial orders of a proof, and why none of them can be continued. Reports draw them beside a
//! violation.

use crate::check::InitialByKey;
use crate::history::{NEVER, OperationId};
use crate::verdict::PartialOrder;

use super::automaton::{Automaton, Call, Effect, State};
use super::case::Case;

/// The most orders that are reported.
const ORDERS: usize = 8;

/// Proofs with more operations have too many orders to enumerate.
pub(super) const OPERATIONS: usize = 14;

/// The most steps that are tried.
const STEPS: usize = 50_000;

/// Returns the longest legal orders of a proof. The sources of its values may take effect in them, but need not.
pub(super) fn longest(case: &mut Case<'_>, proof: &[OperationId], sources: &[OperationId]) -> Vec<PartialOrder> {
    if proof.len() + sources.len() > OPERATIONS {
        return Vec::new();
    }
    let shown = |call: &&Call| proof.contains(&call.operation) || sources.contains(&call.operation);
    let calls: Vec<Call> =
        case.calls.iter().filter(shown).map(|call| Call { must: proof.contains(&call.operation), ..*call }).collect();
    let mut orders = Orders { calls: &calls, automaton: case.automaton, longest: Vec::new(), most: 0, steps: 0 };
    let initial = orders.automaton.initial();
    orders.extend(&mut Vec::new(), initial);
    let Orders { longest, .. } = orders;
    let order = |(taken, state): (Vec<usize>, State)| PartialOrder {
        taken: taken.iter().map(|&at| calls[at].operation).collect(),
        state: case.automaton.describe(state),
        refused: next_in_time(&calls, &taken)
            .filter(|&at| calls[at].must)
            .map(|at| (calls[at].operation, refusal(case.automaton, state, &calls[at])))
            .collect(),
    };
    longest.into_iter().take(ORDERS).map(order).collect()
}

struct Orders<'a> {
    calls: &'a [Call],
    automaton: &'a mut dyn Automaton,
    /// The orders with the most calls of the proof, one for each set of calls.
    longest: Vec<(Vec<usize>, State)>,
    most: usize,
    steps: usize,
}

impl Orders<'_> {
    fn extend(&mut self, taken: &mut Vec<usize>, state: State) {
        self.steps += 1;
        if self.steps > STEPS {
            return;
        }
        self.note(taken, state);
        let next: Vec<usize> = next_in_time(self.calls, taken).collect();
        for at in next {
            if let Some(after) = self.automaton.step(state, self.calls[at].class) {
                taken.push(at);
                self.extend(taken, after);
                taken.pop();
            }
        }
    }

    fn note(&mut self, taken: &[usize], state: State) {
        let of_proof = taken.iter().filter(|&&at| self.calls[at].must).count();
        if of_proof > self.most {
            self.longest.clear();
            self.most = of_proof;
        }
        let ends_in_proof = taken.last().is_none_or(|&at| self.calls[at].must);
        let known = |(other, same): &(Vec<usize>, State)| {
            *same == state && other.len() == taken.len() && taken.iter().all(|at| other.contains(at))
        };
        if of_proof == self.most && ends_in_proof && !self.longest.iter().any(known) {
            self.longest.push((taken.to_vec(), state));
        }
    }
}

/// Returns the calls that can come next in real time: all calls of the proof that closed before their invocation are in
/// `taken`, and no call in `taken` was invoked after they closed.
fn next_in_time<'a>(calls: &'a [Call], taken: &'a [usize]) -> impl Iterator<Item = usize> + 'a {
    let is_next = |&at: &usize| {
        let call = &calls[at];
        let missing = |(other, before): (usize, &Call)| {
            other != at && before.must && before.closed < call.invoked && !taken.contains(&other)
        };
        let too_late = taken.iter().any(|&other| call.closed != NEVER && call.closed < calls[other].invoked);
        !taken.contains(&at) && !too_late && !calls.iter().enumerate().any(missing)
    };
    (0..calls.len()).filter(is_next)
}

/// Says why a call is not legal in a state, or that its order ends after it.
fn refusal(automaton: &mut dyn Automaton, state: State, call: &Call) -> String {
    let holds = automaton.describe(state);
    let found = if holds == InitialByKey::MARKER {
        "the key has its initial value".to_owned()
    } else {
        format!("the value is {holds}")
    };
    match automaton.effect(call.class) {
        _ if automaton.step(state, call.class).is_some() => "no order continues after it".to_owned(),
        Some(Effect::Read(value)) => format!("{found}, but it read {}", automaton.describe(value)),
        Some(Effect::Cas(expected, _)) => {
            format!("{found}, but it replaced {}", automaton.describe(expected))
        }
        _ => format!("it is not possible in the state {holds}"),
    }
}
