//! Reduces "no order is legal" to the fewest operations that prove it.
//!
//! Operations cannot simply be removed: without the write of 5, every read of 5 would be wrong. So they are *freed*
//! instead. A free operation may take effect or not, and the result of a free read is ignored. If no order is legal
//! although all but a few operations are free, those few prove the violation. All others are *bound*. The result is
//! 1-minimal: freeing any further operation makes some order legal.
//!
//! A trial costs as much as the calls that it covers, so most trials cover a *window*: the latest calls before the
//! violation, starting from any state that the calls before the window could have left.

use std::time::Instant;

use rustc_hash::FxHashSet;

use crate::history::{EventPosition, NEVER, OperationId, Outcome};
use crate::sorting::SharedSort;
use crate::verdict::{Anomaly, Budget};

use super::automaton::{Automaton, Call, Effect, State};
use super::case::Case;
use super::search::{Found, Searched, search};
use super::{orders, running, sentence};

/// Configurations that one trial may cost. If a trial exceeds them, its operations stay bound.
pub(super) const TRIAL: u64 = 50_000;

/// Configurations that all trials together may cost.
const TRIALS: u64 = 2_000_000;
const QUICK_TRIALS: u64 = 20_000;

/// The most calls for a trial over the whole history.
pub(super) const WHOLE: usize = 200_000;

/// The calls that are known to contain a proof before any trial.
pub(super) enum Suspects {
    /// Uses the first suspicion that a trial confirms. If there is none, uses the last suspicion if it is certain,
    /// otherwise all calls that are invoked before `until`.
    These { suspicions: Vec<Suspicion>, until: EventPosition },
    /// All calls that are invoked before this completion.
    UpTo(EventPosition),
}

/// Operations that may be enough to prove the violation. Only the calls in `among` interact with them.
pub(super) struct Suspicion {
    pub suspects: Vec<OperationId>,
    pub among: Vec<OperationId>,
    /// True if the method has already proved the violation, so that a trial can only reduce it.
    pub certain: bool,
}

struct Proof {
    operations: Vec<OperationId>,
    /// True if none of the operations can be removed.
    is_reduced: bool,
}

impl Proof {
    fn new(calls: &[Call], bound: &[usize], is_reduced: bool) -> Proof {
        Proof { operations: bound.iter().map(|&at| calls[at].operation).collect(), is_reduced }
    }
}

impl Case<'_> {
    /// Explains why there is no legal order.
    pub(crate) fn explain(self, suspects: Suspects) -> Anomaly {
        let calls = self.calls;
        self.explain_part_of(calls, suspects)
    }

    /// Like [`Case::explain`], if the case has only some of the calls of its object. The states depend on `all`.
    pub(crate) fn explain_part_of(mut self, all: &[Call], suspects: Suspects) -> Anomaly {
        assert!(self.calls.is_sorted_by_key(|call| call.invoked), "the calls are sorted by invocation");

        // Drops the states of the search that found no order.
        self.automaton.forget();
        let impossible_by = match &suspects {
            Suspects::UpTo(event) => Some(*event),
            Suspects::These { .. } => None,
        };
        let Proof { operations: mut proof, is_reduced } = self.proof(suspects);
        proof.sort_unstable();
        let sources = self.sources(&proof);
        let anomaly = sentence::describe(&self, proof, sources);
        let orders = orders::longest(&anomaly, all, self.automaton, self.budget);
        let mut anomaly = Anomaly { orders, impossible_by, unreduced: !is_reduced, ..anomaly };
        self.add_running(&mut anomaly, all);
        anomaly
    }

    /// A free call keeps its answer, so a proof may depend on one that ends later. In a register, no answer decides
    /// what is written.
    fn add_running(&mut self, anomaly: &mut Anomaly, all: &[Call]) {
        let of_proof = all.iter().filter(|call| anomaly.proof.contains(&call.operation));
        let Some(&last) = of_proof.max_by_key(|call| call.closed) else { return };
        let running = running::during(last, all, self.history, self.automaton);
        if running.is_empty() || anomaly.orders.is_empty() || self.automaton.effect(last.class).is_some() {
            return;
        }

        self.automaton.forget();
        let budget = Budget { configurations: TRIAL.min(self.budget.configurations), ..*self.budget };
        if let Some(changes) = running::changes_before(last, all, self.automaton, &budget) {
            running::add_misfits(anomaly, running, &changes, self.history, self.automaton);
        }
    }

    fn proof(&mut self, suspects: Suspects) -> Proof {
        match suspects {
            Suspects::These { suspicions, until } => {
                self.confirm(suspicions).unwrap_or_else(|| self.proof_until(until))
            }
            Suspects::UpTo(event) => self.proof_until(event),
        }
    }

    /// Reduces the first suspicion that a trial confirms. If there is none, returns the last one if it is certain.
    fn confirm(&mut self, suspicions: Vec<Suspicion>) -> Option<Proof> {
        let mut trials = Trials::new(self.automaton, self.budget);
        let initial = [trials.automaton.initial()];
        let mut unconfirmed = None;

        for Suspicion { mut suspects, among, certain } in suspicions {
            assert!(among.is_sorted(), "the calls that interact with the suspects are sorted");
            suspects.sort_unstable();
            let calls = self.calls.iter().filter(|call| among.binary_search(&call.operation).is_ok());
            let calls: Vec<Call> = calls.copied().collect();
            let is_bound = |call: &Call| call.must && suspects.binary_search(&call.operation).is_ok();
            let bound: Vec<usize> = (0..calls.len()).filter(|&at| is_bound(&calls[at])).collect();

            if trials.no_order(&calls, &bound, &initial) {
                let bound = trials.reduce(&calls, bound, &initial);
                return Some(Proof::new(&calls, &bound, !trials.gave_up));
            }
            unconfirmed = certain.then_some(Proof { operations: suspects, is_reduced: false });
        }
        unconfirmed
    }

    /// Finds a proof among all calls that are invoked before an event.
    fn proof_until(&mut self, end: EventPosition) -> Proof {
        let mut trials = Trials::new(self.automaton, self.budget);
        let calls = calls_until(self.calls, end);

        let bound = trials.minimal_window(&calls).unwrap_or_else(|| {
            let all = (0..calls.len()).filter(|&at| calls[at].must).collect();
            let initial = [trials.automaton.initial()];
            trials.reduce(&calls, all, &initial)
        });
        let bound = trials.drop_unneeded(&calls, bound);
        Proof::new(&calls, &bound, !trials.gave_up && calls.len() <= WHOLE)
    }

    /// For each value that the proof observes and does not write, returns the latest write that the observer could have
    /// seen.
    ///
    /// For other objects, returns operations with which all of the proof except its last operation has a legal order.
    fn sources(&mut self, proof: &[OperationId]) -> Vec<OperationId> {
        if proof.len() > orders::OPERATIONS {
            return Vec::new();
        }
        if proof.iter().all(|&id| self.effect(id).is_none()) {
            let mut trials = Trials::new(self.automaton, self.budget);
            let mut helpers = trials.helpers(self.calls, proof);
            helpers.sort_unstable();
            return helpers;
        }
        let mut sources = Vec::new();
        for &observer in proof {
            let Some(value) = self.effect(observer).and_then(Effect::needs) else { continue };
            let mut writers = (self.writers)(value);
            if writers.iter().any(|id| self.operation(*id).outcome() != Outcome::Fail) {
                writers.retain(|id| self.operation(*id).outcome() != Outcome::Fail);
            }
            if proof.iter().any(|id| writers.contains(id)) || value == self.automaton.initial() {
                continue;
            }
            let seen_by = self.operation(observer).completed();
            let source = writers.iter().rev().find(|id| self.operation(**id).invoked() < seen_by);
            sources.extend(source.or(writers.first()));
        }
        sources.sort_unstable();
        sources.dedup();
        sources
    }
}

/// Returns the calls as of an event. Calls that had not completed by then become optional.
pub(super) fn calls_until(calls: &[Call], event: EventPosition) -> Vec<Call> {
    let mut prefix: Vec<Call> = calls.iter().copied().filter(|call| call.invoked < event).collect();
    for call in prefix.iter_mut().filter(|call| call.closed > event) {
        call.closed = NEVER;
        call.must = false;
    }
    prefix
}

struct Window {
    calls: Vec<Call>,
    /// The position of each call among all calls.
    places: Vec<usize>,
    /// The states that the calls before the window could have left.
    from: Vec<State>,
}

/// Tests whether a few bound calls are enough for a proof, within a budget. Calls are identified by position.
struct Trials<'a> {
    automaton: &'a mut dyn Automaton,
    left: u64,
    budget: &'a Budget,
    /// True if a trial since the last success was inconclusive.
    gave_up: bool,
}

impl<'a> Trials<'a> {
    fn new(automaton: &'a mut dyn Automaton, budget: &'a Budget) -> Self {
        // A caller that allows less than one round wants a quick answer more than a short proof.
        let left = if budget.configurations < super::FIRST_ROUND { QUICK_TRIALS } else { TRIALS };
        Trials { automaton, left, budget, gave_up: false }
    }

    /// True if no order is legal from any of these states with only the calls in `bound` bound.
    fn no_order(&mut self, calls: &[Call], bound: &[usize], from: &[State]) -> bool {
        assert!(bound.is_sorted(), "the positions of the bound calls are ascending");

        let mut freed = calls.to_vec();
        let mut bound = bound.iter().peekable();
        for (at, call) in freed.iter_mut().enumerate() {
            if bound.next_if(|&&next| next == at).is_none() {
                call.must = false;
            }
        }
        let freed = self.automaton.without_unobserved(freed);
        matches!(self.search(&freed, from).found, Found::NoOrder { .. })
    }

    /// Runs one search, and charges it to the budget of all trials.
    fn search(&mut self, calls: &[Call], from: &[State]) -> Searched {
        // Frees the memory of steps that were memoised in earlier trials.
        if self.budget.bytes.is_some_and(|bytes| self.automaton.bytes() > bytes / 2) {
            self.automaton.forget();
        }

        let budget = Budget { configurations: TRIAL.min(self.left), ..*self.budget };
        let searched = search(calls, from, self.automaton, &budget);

        // Walking through sixteen calls costs about as much as storing a configuration.
        self.left -= (searched.visited + calls.len() as u64 / 16).min(self.left);
        if self.budget.deadline.is_some_and(|deadline| Instant::now() >= deadline) {
            self.left = 0;
        }

        match searched.found {
            Found::Order => {}
            // After a success, all remaining operations are tried again, so earlier inconclusive trials do not count.
            Found::NoOrder { .. } => self.gave_up = false,
            Found::GaveUp { .. } => self.gave_up = true,
        }
        self.gave_up |= self.left == 0;
        searched
    }

    /// Returns the free calls that must take effect so that all calls of a proof but the last have a legal order. Empty
    /// if the search takes too long.
    fn helpers(&mut self, calls: &[Call], proof: &[OperationId]) -> Vec<OperationId> {
        let of_proof = |call: &&Call| proof.contains(&call.operation);
        let Some(last) = calls.iter().filter(of_proof).max_by_key(|call| call.closed) else { return Vec::new() };

        let mut freed = calls_until(calls, last.closed);
        freed.retain(|call| call.operation != last.operation);
        freed.iter_mut().for_each(|call| call.must &= proof.contains(&call.operation));
        let initial = [self.automaton.initial()];
        let mut freed = self.automaton.without_unobserved(freed);
        let searched = self.search(&freed, &initial);
        if searched.found != Found::Order {
            return Vec::new();
        }

        // Keep the free calls that this order used, then drop each one without which an order remains.
        let decided: Vec<OperationId> = searched.decided.iter().map(|&at| freed[at as usize].operation).collect();
        freed.retain(|call| call.must || decided.contains(&call.operation));
        let optional: Vec<OperationId> = freed.iter().filter(|call| !call.must).map(|call| call.operation).collect();
        for helper in optional {
            let fewer: Vec<Call> = freed.iter().copied().filter(|call| call.operation != helper).collect();
            if self.search(&fewer, &initial).found == Found::Order {
                freed = fewer;
            }
        }
        freed.iter().filter(|call| !call.must).map(|call| call.operation).collect()
    }

    /// Tries to prove the violation with the last 8 calls, then with four times as many, and so on. Reduces the first
    /// set that is enough.
    fn minimal_window(&mut self, calls: &[Call]) -> Option<Vec<usize>> {
        let mut by_closing: Vec<usize> = (0..calls.len()).filter(|&at| calls[at].must).collect();
        by_closing.shared_sort_by_key(|&at| calls[at].closed);
        let mut latest = 8;
        loop {
            let mut bound = by_closing[by_closing.len() - latest.min(by_closing.len())..].to_vec();
            bound.sort_unstable();
            let Window { calls: window, places, from } = self.window(calls, &bound);
            let inside: Vec<usize> = (0..window.len()).filter(|&at| bound.binary_search(&places[at]).is_ok()).collect();
            if self.no_order(&window, &inside, &from) {
                let fewest = self.reduce(&window, inside, &from);
                return Some(fewest.into_iter().map(|at| places[at]).collect());
            }
            if latest >= by_closing.len() || self.left == 0 {
                return None;
            }
            latest *= 4;
        }
    }

    /// Returns the calls that are open when the first of the bound ones is invoked, or are invoked later.
    fn window(&self, calls: &[Call], bound: &[usize]) -> Window {
        // Only registers provide the states that earlier calls could have left, so other objects need all calls.
        let is_register = calls.first().is_some_and(|call| self.automaton.effect(call.class).is_some());
        if !is_register {
            let from = vec![self.automaton.initial()];
            return Window { calls: calls.to_vec(), places: (0..calls.len()).collect(), from };
        }

        let begin = bound.iter().map(|&at| calls[at].invoked).min().unwrap_or(0);
        let places: Vec<usize> = (0..calls.len()).filter(|&at| calls[at].closed >= begin).collect();
        let inside: Vec<Call> = places.iter().map(|&at| calls[at]).collect();
        let before = calls.iter().take_while(|call| call.invoked < begin).filter(|call| call.closed < begin);
        Window { from: self.values_left(before, &inside), calls: inside, places }
    }

    /// Returns the values that a register may hold after the calls before a window.
    fn values_left<'c>(&self, before: impl Iterator<Item = &'c Call>, window: &[Call]) -> Vec<State> {
        let needed: FxHashSet<State> =
            window.iter().filter_map(|call| self.automaton.effect(call.class)?.needs()).collect();

        let mut values = vec![self.automaton.initial()];
        let mut seen = FxHashSet::default();
        let mut has_unneeded = false;
        for value in before.filter_map(|call| self.automaton.effect(call.class)?.writes()) {
            // Values that no call in the window needs are equivalent: one represents them.
            let is_new =
                if needed.contains(&value) { seen.insert(value) } else { !std::mem::replace(&mut has_unneeded, true) };
            if is_new {
                values.push(value);
            }
        }
        values
    }

    /// Delta debugging (Zeller & Hildebrandt 2002): removes halves, quarters, and so on, starting with the oldest.
    fn reduce(&mut self, calls: &[Call], mut bound: Vec<usize>, from: &[State]) -> Vec<usize> {
        let mut chunk = bound.len().div_ceil(2).max(1);
        loop {
            let before = bound.len();
            let mut at = 0;
            while at < bound.len() && self.left > 0 {
                let to = (at + chunk).min(bound.len());
                let fewer = [&bound[..at], &bound[to..]].concat();
                if self.no_order(calls, &fewer, from) {
                    bound = fewer;
                } else {
                    at = to;
                }
            }
            if (chunk == 1 && bound.len() == before) || self.left == 0 {
                return bound;
            }
            chunk = (chunk / 2).max(1);
        }
    }

    /// Removes operations that the whole history shows to be unnecessary although the window did not.
    fn drop_unneeded(&mut self, calls: &[Call], mut bound: Vec<usize>) -> Vec<usize> {
        if calls.len() > WHOLE {
            return bound;
        }
        let initial = [self.automaton.initial()];
        let mut at = 0;
        while at < bound.len() && self.left > 0 {
            let fewer = [&bound[..at], &bound[at + 1..]].concat();
            if self.no_order(calls, &fewer, &initial) {
                bound = fewer;
                at = 0;
            } else {
                at += 1;
            }
        }
        bound
    }
}
