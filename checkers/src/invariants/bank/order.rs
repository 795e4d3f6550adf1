//! Checks for **one order of the transfers** that respects real time and explains every read.
//!
//! ```text
//!   p0  ├─ transfer 5 from a to b ─┤
//!   p1                               ├─ read a=10 b=0 ─┤      forbidden: stale, although the total is right
//!   p2      ├─ transfer 2 from a to c ─┤
//!   p3                               ├─ read a=4 b=6 ─┤       forbidden: no transfer moved 6
//! ```
//!
//! *Method:* just-in-time linearization as in `linearizability`, with steps specific to transfers. Balances reveal
//! which transfers took effect: between two reads, it is a subset of the pending ones whose amounts add up to the
//! difference. The order within a subset does not matter, and a transfer that no read needs can wait until it
//! completes. So the search branches only if several subsets fit, or if a read may come before or after a completing
//! transfer. If one of two subsets with the same sum contains the other, only the smaller one is tried: the extra
//! transfers of the larger one add up to zero and can follow later.
//!
//! A single number represents all balances: the sum of each balance times a factor specific to its account. So the
//! effect of a subset is a sum of numbers. They have 128 bits, which makes collisions between different states
//! practically impossible.
//!
//! The order may contain negative balances that no read shows.
//!
//! *Cost:* near-linear if few operations overlap. A transfer of unknown outcome may take effect at any later time. With
//! more than 36 pending transfers, only subsets of one or two transfers are considered, and the result may be
//! undecided. Narrow searches then look only for an order in which few such transfers take effect, in which they do so
//! soon or never, or in which only some of a sample do. Many transfers have many subsets with one sum, so a sample often
//! has one too.

mod explain;

use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashMap, FxHashSet};

use crate::history::{EventPosition, NEVER, Operation, Outcome, Value};
use crate::sorting::SharedSort;
use crate::verdict::Anomaly;

use super::selection::{MAX_AMOUNTS, all, small, with_one_of};
use super::{Account, balances};
use crate::invariants::objects::Object;

/// Limits of the search: the number of configurations visited and the number of sums listed.
const MAX_CONFIGURATIONS: usize = 200_000;
const MAX_SUMS: u64 = 1 << 27;

/// With more pending transfers, the full search may spend its whole budget on their subsets.
const MANY_PENDING: usize = MAX_AMOUNTS / 2;

/// The numbers of transfers of unknown outcome that may take effect in the first narrow searches. Among many, there is one
/// for almost any difference of two reads, so a search that may use all of them follows many wrong leads.
const FEW_UNKNOWN: [usize; 5] = [0, 1, 2, 4, usize::MAX];

const SAMPLES: usize = 8;

/// Returns the anomaly in the reads of a bank, or an error with the reason if the search gave up.
pub(super) fn judge(object: &Object<'_>) -> Result<Option<Anomaly>, String> {
    let ledger = Ledger::new(object)?;

    let has_order = |breadth| matches!(Search::new(&ledger.steps, breadth).run(ledger.opening), SearchResult::Order);
    if most_pending(&ledger.steps) > MANY_PENDING && FEW_UNKNOWN.into_iter().map(Breadth::FewUnknown).any(has_order) {
        return Ok(None);
    }

    match search(&ledger.steps, ledger.opening) {
        SearchResult::Order => Ok(None),
        SearchResult::NoOrder(read) => Ok(Some(ledger.explain(read, &object.name()))),
        SearchResult::GaveUp if has_order(Breadth::NewestUnknown) => Ok(None),
        SearchResult::GaveUp if (0..SAMPLES).map(Breadth::Sample).any(has_order) => Ok(None),
        SearchResult::GaveUp => Err(format!(
            "too many transfers{} of unknown outcome may explain the reads. Let the client report those that it never \
             sent, as after a refused connection, as certain failures",
            object.name()
        )),
    }
}

/// The greatest number of transfers that are pending at once. Those of unknown outcome never complete.
fn most_pending(steps: &[Step<'_>]) -> usize {
    let transfers = || steps.iter().filter(|step| !step.is_read);
    let mut invocations = Vec::from_iter(transfers().map(|step| step.invoked));
    let mut completions = Vec::from_iter(transfers().map(|step| step.completed));
    invocations.sort_unstable();
    completions.sort_unstable();

    let pending = |(earlier, invoked): (usize, &EventPosition)| {
        earlier + 1 - completions.partition_point(|completed| completed < invoked)
    };
    invocations.iter().enumerate().map(pending).max().unwrap_or(0)
}

/// A transfer, or a read of all accounts.
#[derive(Clone, Copy, Debug)]
struct Step<'a> {
    operation: Operation<'a>,
    is_read: bool,
    /// The change by a transfer, or the balances of a read, as one number.
    sum: u128,
    invoked: EventPosition,
    /// [`NEVER`] for a transfer that may not have happened.
    completed: EventPosition,
}

/// The history of a bank as steps.
struct Ledger<'a> {
    /// In order of invocation.
    steps: Vec<Step<'a>>,
    /// The initial balances, if an operation opened the accounts.
    opening: Option<u128>,
    opened: Option<Operation<'a>>,
}

/// The factor of each account.
#[derive(Default)]
struct Factors<'a>(FxHashMap<Account<'a>, u128>);

impl<'a> Factors<'a> {
    fn times(&mut self, account: Account<'a>, amount: i64) -> u128 {
        let next = self.0.len() as u128 + 1;
        // The golden ratio's bits and another odd constant spread the products of small numbers evenly.
        let mixed = next.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
        let factor = (mixed ^ mixed >> 61).wrapping_mul(0xda94_2042_e4dd_58b5_bf58_476d_1ce4_e5b9) | 1;
        self.0.entry(account).or_insert(factor).wrapping_mul(i128::from(amount) as u128)
    }

    fn sum(&mut self, balances: impl Iterator<Item = (Account<'a>, Option<i64>)>) -> Option<u128> {
        let mut sum = 0_u128;
        for (account, balance) in balances {
            sum = sum.wrapping_add(self.times(account, balance?));
        }
        Some(sum)
    }

    /// Returns the change by a transfer.
    fn transfer(&mut self, argument: &'a Value) -> Option<u128> {
        let Value::Map(parts) = argument else { return None };
        let part = |name: &str| parts.iter().find(|(key, _)| *key == Value::text(name)).map(|(_, value)| value);
        let Value::Int(amount) = part("amount")? else { return None };
        let (from, to) = (Account::new(part("from")?), Account::new(part("to")?));
        Some(self.times(to, *amount).wrapping_sub(self.times(from, *amount)))
    }
}

impl<'a> Ledger<'a> {
    fn new(object: &Object<'a>) -> Result<Ledger<'a>, String> {
        let mut factors = Factors::default();
        let mut ledger = Ledger { steps: Vec::new(), opening: None, opened: None };
        for &operation in object.operations.iter().filter(|operation| operation.outcome() != Outcome::Fail) {
            let happened = operation.outcome() == Outcome::Ok;
            let is_read = operation.function() == "read";
            let sum = match operation.function() {
                "open" => {
                    let sum = factors.sum(super::accounts_of(operation.argument()));
                    if ledger.opened.is_some() && ledger.opening != sum {
                        return Err("the accounts were opened with different balances".to_owned());
                    }
                    (ledger.opened, ledger.opening) = (Some(operation), sum);
                    continue;
                }
                "read" if happened && *operation.result() != Value::Nil => factors.sum(balances(operation)),
                "read" => None,
                _ => Some(factors.transfer(operation.argument()).ok_or_else(|| {
                    format!("expected transfers of {{from to amount}}, found {}", operation.argument())
                })?),
            };
            let Some(sum) = sum else { continue };
            let completed = if happened { operation.completed() } else { NEVER };
            ledger.steps.push(Step { operation, is_read, sum, invoked: operation.invoked(), completed });
        }
        Ok(ledger)
    }
}

/// The result of a search.
enum SearchResult {
    Order,
    /// No order exists even for the events up to the completion of this read.
    NoOrder(usize),
    GaveUp,
}

/// A configuration of the search.
#[derive(Clone, PartialEq, Eq, Hash)]
struct State {
    event: usize,
    /// `None` before the first read if the initial balances are unknown.
    held: Option<u128>,
    /// Pending transfers; the flag is true if the transfer must take effect before it completes.
    transfers: Vec<(u32, bool)>,
    /// Pending reads whose balances have not occurred yet.
    reads: Vec<u32>,
    /// The number of transfers of unknown outcome that have taken effect.
    applied_unknown: usize,
}

/// The next step of the search.
enum Choice {
    /// The pending transfers at these indices take effect, which leads to the balances of a read.
    Shows(Vec<usize>, u128),
    /// The completing transfer takes effect now.
    Applies,
    /// The completing transfer took effect before the first read and is part of its balances.
    WasApplied,
}

/// A configuration and its remaining choices, the best one last.
struct Frame {
    state: State,
    choices: Vec<Choice>,
    /// True once larger subsets have been listed.
    has_all: bool,
}

struct Search<'a> {
    steps: &'a [Step<'a>],
    /// Position, step index, and true for an invocation.
    events: Vec<(EventPosition, u32, bool)>,
    listed: u64,
    is_complete: bool,
    breadth: Breadth,
}

/// The transfers of unknown outcome that a search tries between two reads. Unless it tries all, only an order that it
/// finds means something.
#[derive(Clone, Copy, PartialEq)]
enum Breadth {
    All,
    /// One of them with any others, and at most this many in the whole history.
    FewUnknown(usize),
    NewestUnknown,
    /// An arbitrary part of them, which this number chooses.
    Sample(usize),
}

/// Searches for an order of the steps that starts with the given balances.
fn search(steps: &[Step<'_>], opening: Option<u128>) -> SearchResult {
    Search::new(steps, Breadth::All).run(opening)
}

impl<'a> Search<'a> {
    fn new(steps: &'a [Step<'a>], breadth: Breadth) -> Search<'a> {
        let begins = steps.iter().zip(0..).map(|(step, at)| (step.invoked, at, true));
        let ends = steps.iter().zip(0..).filter(|(step, _)| step.completed != NEVER);
        let mut events: Vec<_> = begins.chain(ends.map(|(step, at)| (step.completed, at, false))).collect();
        events.sort_unstable();
        Search { steps, events, listed: 0, is_complete: true, breadth }
    }

    fn run(mut self, opening: Option<u128>) -> SearchResult {
        let mut state = State { event: 0, held: opening, transfers: Vec::new(), reads: Vec::new(), applied_unknown: 0 };
        let mut visited: FxHashSet<State> = FxHashSet::default();
        let mut frames: Vec<Frame> = Vec::new();
        let mut deepest = 0;
        loop {
            if !self.walk(&mut state) {
                return SearchResult::Order;
            }
            deepest = deepest.max(state.event);
            if visited.insert(state.clone()) {
                let choices = self.choices(&state, false);
                frames.push(Frame { state, choices, has_all: false });
            }
            if self.has_spent_budget(visited.len()) {
                return SearchResult::GaveUp;
            }
            state = loop {
                let Some(frame) = frames.last_mut() else {
                    return if self.is_complete {
                        SearchResult::NoOrder(self.events[deepest].1 as usize)
                    } else {
                        SearchResult::GaveUp
                    };
                };
                if let Some(choice) = frame.choices.pop() {
                    break self.after(&frame.state, choice);
                }
                if frame.has_all {
                    frames.pop();
                } else {
                    frame.has_all = true;
                    frame.choices = self.choices(&frame.state, true);
                }
            };
        }
    }

    /// The searches of one kind share a budget.
    fn has_spent_budget(&self, configurations: usize) -> bool {
        let shares = match self.breadth {
            Breadth::FewUnknown(_) => FEW_UNKNOWN.len(),
            Breadth::Sample(_) => SAMPLES,
            Breadth::All | Breadth::NewestUnknown => 1,
        };
        configurations > MAX_CONFIGURATIONS / shares || self.listed > MAX_SUMS / shares as u64
    }

    /// Advances to the next completion that requires a decision. Returns `false` if there is none.
    fn walk(&self, state: &mut State) -> bool {
        while let Some(&(_, at, begins)) = self.events.get(state.event) {
            let step = &self.steps[at as usize];
            match (begins, step.is_read) {
                (true, true) if state.held != Some(step.sum) => state.reads.push(at),
                (true, true) => {}
                (true, false) => state.transfers.push((at, step.completed != NEVER)),
                (false, true) if state.reads.contains(&at) => return true,
                (false, true) => {}
                (false, false) => match state.transfers.iter().position(|(open, _)| *open == at) {
                    // No open read needs the balances before this transfer, so it takes effect at the latest moment.
                    Some(place) if state.reads.is_empty() && state.transfers[place].1 => {
                        state.transfers.remove(place);
                        state.held = state.held.map(|held| held.wrapping_add(step.sum));
                    }
                    Some(_) => return true,
                    None => {}
                },
            }
            state.event += 1;
        }
        false
    }

    /// Lists the choices before the next event, the best one last, with small subsets of transfers or with all.
    fn choices(&mut self, state: &State, with_all: bool) -> Vec<Choice> {
        let completing = self.events[state.event].1;
        let completing_transfer = state.transfers.iter().find(|(open, _)| *open == completing);
        let mut choices = Vec::new();
        if let (Some((_, must_apply)), false) = (completing_transfer, with_all) {
            if !must_apply {
                choices.push(Choice::WasApplied);
            }
            choices.push(Choice::Applies);
        }

        // For each pending read: the subsets of pending transfers that lead to its balances.
        let mut shows: Vec<(Vec<usize>, u32)> = Vec::new();
        for &read in &state.reads {
            let sum = self.steps[read as usize].sum;
            let Some(held) = state.held else {
                // The first read determines the initial balances.
                shows.extend((!with_all).then(|| (Vec::new(), read)));
                continue;
            };
            // A subset with the completing transfer is not needed: the read can also come after that transfer.
            let mut open: Vec<usize> =
                (0..state.transfers.len()).filter(|at| state.transfers[*at].0 != completing).collect();
            match self.breadth {
                Breadth::All => {}
                Breadth::FewUnknown(most) if with_all && state.applied_unknown < most => {}
                Breadth::FewUnknown(_) => self.narrow(&mut open, state, false),
                Breadth::NewestUnknown | Breadth::Sample(_) => self.narrow(&mut open, state, with_all),
            }
            let transfers = Vec::from_iter(open.iter().map(|at| self.steps[state.transfers[*at].0 as usize]));
            let found = self.subsets(&transfers, sum.wrapping_sub(held), with_all);
            shows.extend(found.into_iter().map(|chosen| (chosen.into_iter().map(|at| open[at]).collect(), read)));
        }

        // Smaller subsets are better, and among equally small ones those for the completing read.
        shows.shared_sort_by_key(|(chosen, read)| std::cmp::Reverse((chosen.len(), *read != completing)));
        choices.extend(shows.into_iter().map(|(chosen, read)| Choice::Shows(chosen, self.steps[read as usize].sum)));
        choices
    }

    /// Lists subsets of the transfers with the wanted sum.
    fn subsets(&mut self, transfers: &[Step<'_>], wanted: u128, with_all: bool) -> Vec<Vec<usize>> {
        let amounts = Vec::from_iter(transfers.iter().map(|transfer| transfer.sum));
        match (self.breadth, with_all) {
            (Breadth::All, false) => small(&amounts, wanted),
            (Breadth::FewUnknown(_), true) => {
                let (unknown, certain): (Vec<usize>, Vec<usize>) =
                    (0..transfers.len()).partition(|at| transfers[*at].completed == NEVER);
                self.listed += (unknown.len() as u64) << (certain.len().min(MAX_AMOUNTS) / 2);
                with_one_of(&unknown, &certain, &amounts, wanted)
            }
            _ => {
                let selections = all(&amounts, wanted);
                self.is_complete &= selections.is_complete;
                self.listed += 1 << (amounts.len().min(MAX_AMOUNTS) / 2);
                selections.found
            }
        }
    }

    /// Keeps the pending transfers that will succeed. With `has_unknown`, others fill the remaining room.
    fn narrow(&self, open: &mut Vec<usize>, state: &State, has_unknown: bool) {
        let is_unknown = |at: &usize| self.steps[state.transfers[*at].0 as usize].completed == NEVER;
        open.retain(|at| has_unknown || !is_unknown(at));
        let rank = |at: usize| match self.breadth {
            Breadth::Sample(sample) => FxBuildHasher.hash_one((state.transfers[at].0, sample)),
            _ => at as u64,
        };
        open.shared_sort_by_key(|at| (is_unknown(at), std::cmp::Reverse(rank(*at))));
        open.truncate(MAX_AMOUNTS);
        open.sort_unstable();
    }

    fn after(&self, state: &State, choice: Choice) -> State {
        let mut next = state.clone();
        let closes = self.events[state.event].1;
        match choice {
            Choice::Shows(chosen, sum) => {
                for at in chosen.into_iter().rev() {
                    let (step, _) = next.transfers.remove(at);
                    next.applied_unknown += usize::from(self.steps[step as usize].completed == NEVER);
                }
                if state.held.is_none() {
                    next.transfers.iter_mut().for_each(|(_, must)| *must = false);
                }
                next.held = Some(sum);
            }
            Choice::Applies => {
                next.transfers.retain(|(open, _)| *open != closes);
                next.held = state.held.map(|held| held.wrapping_add(self.steps[closes as usize].sum));
            }
            Choice::WasApplied => next.transfers.retain(|(open, _)| *open != closes),
        }
        next.reads.retain(|read| next.held != Some(self.steps[*read as usize].sum));
        next
    }
}
