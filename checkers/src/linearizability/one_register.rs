//! Decides one register with the cheapest method that succeeds: zones; a short search if it is small; zones again,
//! after equal values of different origin are separated; finally the full search. Operations of unknown outcome are
//! first assumed to take effect soon, or never.
//!
//! These methods find some violation, not the first. A later violation may blame a correct read that only contradicts
//! an earlier wrong read. So a binary search over the register's prefixes then finds the first impossible completion.

use crate::History;
use crate::history::{EventPosition, NEVER, OperationId};
use crate::verdict::{Anomaly, Budget, Verdict, Zone};

use super::automaton::{Automaton, State};
use super::case::Case;
use super::explain::{Suspects, Suspicion};
use super::object::Object;
use super::registers::{Register, Registers};
use super::search::{Found, Spent, search};
use super::sources::{Sources, separate};
use super::zones::{Clash, Zones};
use super::{Finding, Judge, sentence, tied, zones};

/// A proof of at most this many operations is clear without its zones.
const PLAIN: usize = 2;

impl Judge for Registers<'_> {
    fn judge(&self, history: &History, object: &Object, budget: &Budget) -> Finding {
        let register = self.register(object);
        let case = RegisterCheck { registers: self, history, object, register: &register, budget };
        match case.decide() {
            Decision::Legal => Finding::Legal,
            Decision::Illegal(violation) => Finding::Illegal(vec![case.explain_first(violation)]),
            Decision::Undecided { deepest, spent } => Finding::Undecided { deepest, spent },
        }
    }

    fn judge_tied(&self, history: &History, objects: &[Object], budget: &Budget) -> Verdict {
        let registers: Vec<_> = objects.iter().map(|object| self.register(object)).collect();
        let parts = registers.iter().map(Register::calls).map(|(calls, automaton)| (calls, Box::new(automaton) as _));
        tied::check(history, parts.collect(), budget)
    }
}

/// A register that is being checked.
#[derive(Clone, Copy)]
struct RegisterCheck<'a> {
    registers: &'a Registers<'a>,
    history: &'a History,
    object: &'a Object,
    register: &'a Register<'a>,
    budget: &'a Budget,
}

enum Decision {
    Legal,
    Illegal(Violation),
    Undecided { deepest: EventPosition, spent: Spent },
}

struct Violation {
    /// A completion up to which there is no legal order.
    by: EventPosition,
    /// The accesses that contradict each other, if the method names them.
    clash: Option<Clash>,
}

/// Registers with fewer operations are searched first: for most of them, that costs less than separating their values.
/// Tests use the other methods for small registers as well.
const SMALL: usize = if cfg!(test) { 1 } else { 1_000 };

/// The number of events after its `info` completion by which an operation is first assumed to have taken effect.
const GRACE: u32 = if cfg!(test) { 2 } else { 256 };

/// The configurations that a prefix may cost, in addition to a few for each access. The verdict is known by then, so a
/// hard prefix must not delay it.
const PREFIX_CONFIGURATIONS: u64 = 100_000;

impl RegisterCheck<'_> {
    /// Tries the methods in the order of their cost.
    fn decide(&self) -> Decision {
        let register = self.register;
        let states = register.values.len();
        match zones::judge(&register.accesses, states) {
            Zones::Legal => return Decision::Legal,
            Zones::Illegal(clash) => return self.illegal(clash),
            Zones::Undecided => {}
        }

        let accesses = register.accesses.len();
        if accesses < SMALL {
            let short = Budget { configurations: 4 * accesses as u64, ..*self.budget };
            if let decided @ (Decision::Legal | Decision::Illegal(_)) = decide_by_search(register, &short) {
                return decided;
            }
        }

        if self.has_prompt_order() {
            return Decision::Legal;
        }

        let separated = match separate(&register.accesses, states) {
            Sources::Separated { accesses, states } => register.with(accesses, &states),
            Sources::None { access, over } => {
                let suspects: Vec<u32> = over.into_iter().chain([access]).map(|at| at as u32).collect();
                return self.illegal(Clash { states: register.shown_by(&suspects), suspects, zones: None });
            }
        };
        match zones::judge(&separated.accesses, separated.values.len()) {
            Zones::Legal => Decision::Legal,
            // The states of this clash are not those of the register.
            Zones::Illegal(clash) => Decision::Illegal(Violation { by: certain_by(&separated, &clash), clash: None }),
            Zones::Undecided => decide_by_search(&separated, self.budget),
        }
    }

    fn illegal(&self, clash: Clash) -> Decision {
        Decision::Illegal(Violation { by: certain_by(self.register, &clash), clash: Some(clash) })
    }

    /// Looks for a legal order in which each operation of unknown outcome takes effect until shortly after its client
    /// gave up, or never. If it returns false, there may still be another legal order.
    ///
    /// Without this limit, such operations accumulate: each could take effect at any later time, and the search would
    /// consider all of them at each step.
    fn has_prompt_order(&self) -> bool {
        let mut accesses = self.register.accesses.clone();
        let mut is_limited = false;
        for access in accesses.iter_mut().filter(|access| !access.must) {
            access.completed = self.history.operation(access.operation).completed().saturating_add(GRACE);
            is_limited |= access.completed != NEVER;
        }
        // Without such a limit, this would only repeat the full check.
        if !is_limited {
            return false;
        }

        let Sources::Separated { accesses, states } = separate(&accesses, self.register.values.len()) else {
            return false;
        };
        let prompt = self.register.with(accesses, &states);
        if zones::judge(&prompt.accesses, states.len()) == Zones::Legal {
            return true;
        }

        let (calls, mut automaton) = prompt.calls();
        let calls = automaton.without_unobserved(calls);
        let budget = Budget { configurations: 4 * calls.len() as u64, ..*self.budget };
        search(&calls, &[automaton.initial()], &mut automaton, &budget).found == Found::Order
    }

    /// Explains the first violation, or the earliest one that the budget finds.
    fn explain_first(&self, mut violation: Violation) -> Anomaly {
        let certain = self.register.accesses.iter().filter(|access| access.must);
        let mut completions: Vec<EventPosition> = certain.map(|access| access.completed).collect();
        completions.sort_unstable();
        violation.by = violation.by.min(completions.last().copied().unwrap_or(NEVER));

        let configurations = self.budget.configurations.min(PREFIX_CONFIGURATIONS + 16 * completions.len() as u64);
        let budget = &Budget { configurations, ..*self.budget };

        // A violation is usually the first, so every other step tries the prefix just before it.
        let mut is_halving = false;
        let mut legal = 0; // The number of completions that are known to have a legal order.
        let mut found_in = None; // The prefix to which `violation` refers, unless it is the whole register.
        while let undecided @ [.., last] =
            &completions[legal..completions.partition_point(|&at| at < violation.by).max(legal)]
        {
            let event = if is_halving { undecided[undecided.len() / 2] } else { *last };
            let prefix = self.register.until(event);
            match (RegisterCheck { register: &prefix, budget, ..*self }).decide() {
                Decision::Legal => legal = completions.partition_point(|&at| at <= event),
                Decision::Illegal(earlier) => {
                    violation = Violation { by: earlier.by.min(event), ..earlier };
                    found_in = Some(prefix);
                }
                Decision::Undecided { .. } => break,
            }
            is_halving = !is_halving;
        }

        self.explain(found_in.as_ref().unwrap_or(self.register), &violation)
    }

    /// Explains a violation whose clash refers to the accesses of `prefix`.
    fn explain(&self, prefix: &Register<'_>, Violation { by, clash }: &Violation) -> Anomaly {
        // A read of an overwritten value is the shortest proof, so it is tried first.
        let overwritten = prefix.written_over_before(*by).map(|pair| suspicion(prefix, &pair, *by));
        let overwritten = overwritten.map(|suspicion| Suspicion { certain: false, ..suspicion });
        let clashing = clash.iter().map(|clash| Suspicion {
            among: prefix.leading_to(&clash.states),
            ..suspicion(prefix, &clash.suspects, *by)
        });
        let suspicions = overwritten.into_iter().chain(clashing).collect();
        let (calls, mut automaton) = self.register.calls();
        let writers = |state: State| {
            let writers = self.registers.writers_of(self.object, self.register.values[state as usize]);
            writers.map(|operation| operation.id()).collect()
        };
        let case = Case {
            history: self.history,
            key: self.object.key,
            calls: &calls,
            automaton: &mut automaton,
            writers: &writers,
            budget: self.budget,
        };
        let anomaly = case.explain(Suspects::These { suspicions, until: *by });
        let zones = clash.as_ref().and_then(|clash| clash.zones).filter(|_| anomaly.proof.len() > PLAIN);
        let zones = zones.map(|zones| zones.map(|zone| self.reported(prefix, zone)));
        Anomaly { zones, impossible_by: Some(*by), ..anomaly }
    }

    /// Converts a zone for reports.
    fn reported(&self, register: &Register<'_>, zone: zones::Zone) -> Zone {
        let operation = |at: u32| register.accesses.get(at as usize).map(|access| access.operation);
        let first = operation(zone.completed.1);
        let last = operation(zone.invoked.1);
        let event = |later: u32| later.checked_sub(1).filter(|_| later != NEVER);
        let (completed, invoked) = (event(zone.completed.0), event(zone.invoked.0));
        let (from, to) = if zone.is_forward() { (completed, invoked) } else { (invoked, completed) };
        let value = register.describe(zone.root);
        let sentence = sentence::of_zone(self.history, &value, zone.is_forward(), first, last);
        let mut operations: Vec<OperationId> = first.into_iter().chain(last).collect();
        operations.sort_unstable();
        operations.dedup();
        Zone { value, forward: zone.is_forward(), from, to, operations, sentence }
    }
}

fn decide_by_search(register: &Register<'_>, budget: &Budget) -> Decision {
    let (calls, mut automaton) = register.calls();
    match search(&calls, &[automaton.initial()], &mut automaton, budget).found {
        Found::Order => Decision::Legal,
        Found::NoOrder { deepest } => Decision::Illegal(Violation { by: deepest, clash: None }),
        Found::GaveUp { deepest, spent } => Decision::Undecided { deepest, spent },
    }
}

/// Returns the completion by which all accesses of a clash certainly happened.
fn certain_by(register: &Register<'_>, clash: &Clash) -> EventPosition {
    clash.suspects.iter().map(|&at| register.certain_by(at as usize)).max().unwrap_or(NEVER)
}

/// A suspicion of these accesses, among all operations related to their values. It is certain if all of them had
/// completed by the event.
fn suspicion(register: &Register<'_>, suspects: &[u32], by: EventPosition) -> Suspicion {
    let accesses = suspects.iter().map(|&at| register.accesses[at as usize]);
    let completed = accesses.filter(|access| access.must && access.completed <= by);
    let completed: Vec<OperationId> = completed.map(|access| access.operation).collect();
    Suspicion {
        certain: completed.len() == suspects.len(),
        suspects: completed,
        among: register.leading_to(&register.shown_by(suspects)),
    }
}
