//! Searches for a legal order of a history [with ties](History::has_ties). The other methods see only positions: their
//! violations stand, but their orders may reverse two operations of a process.
//!
//! ```text
//!   p0  ├─ x := 1 ─┼─ y → nil ─┤      each key has a legal order, but both together have none:
//!   p1  ├─ y := 1 ─┼─ x → nil ─┤      with ties, linearizability is not local
//! ```
//!
//! *Method:* depth first, for each object alone and then for all together. The joint search takes a call only if its
//! object can still be completed, so it backtracks only from conflicts between objects. *Cost:* linear if wrong choices
//! show soon, and at worst exponential in the number of processes in a tick.

mod machine;
mod prefix;

use std::time::Instant;

use rustc_hash::FxHashMap;

use crate::History;
use crate::history::{NEVER, OperationId};
use crate::verdict::{Anomaly, Budget, Undecided, Verdict};

use super::automaton::{Automaton, Call, State, table_bytes};
use super::dead_end::did;
use machine::Machine;
use prefix::{CallId, Prefix};

/// The calls of an object, sorted by invocation, and their meaning.
pub(super) type Part<'a> = (Vec<Call>, Box<dyn Automaton + 'a>);

/// The number of dead ends without progress after which the last choices are made again in another order.
const PATIENCE: u64 = 64;

/// The [lifetime](Prefix::lifetime) of optional calls in the first attempt. Most take effect soon or never, and each that
/// stays available multiplies the configurations.
const LIFETIME: u32 = 32;

/// Approximate memory of a call in two scopes, with its steps and choices.
const CALL_BYTES: u64 = 160;

pub(super) fn check(history: &History, parts: Vec<Part<'_>>, budget: &Budget) -> Verdict {
    let mut search = Search::new(history, parts, budget);
    if search.scopes.iter().flat_map(|scope| &scope.prefix.calls).any(|call| !call.must) {
        search.restart(Some(LIFETIME), budget.configurations.min(64 * history.len() as u64));
        if let Ok(None) = search.first_illegal_scope() {
            return Verdict::Valid;
        }
        search.restart(None, budget.configurations);
    }

    match search.first_illegal_scope() {
        Ok(None) => Verdict::Valid,
        Ok(Some(scope)) => Verdict::Invalid(vec![explain(history, &search.scopes[scope].blocked)]),
        Err(OverBudget) => undecided(),
    }
}

pub(crate) fn undecided() -> Verdict {
    let reason = "several clients end one call and begin the next in the same tick, and the search found no order of \
                  these calls within its limits: record finer times";
    Verdict::Unknown(Undecided { reason: reason.to_owned() })
}

fn explain(history: &History, blocked: &[OperationId]) -> Anomaly {
    let mut proof = blocked.to_vec();
    proof.sort_unstable();
    let operations = proof.iter().map(|id| history.operation(*id));
    let last = operations.max_by_key(|one| one.completed()).expect("a call is left at a dead end");

    Anomaly {
        name: "nonlinearizable",
        sentence: format!("{}, but no legal order of the calls at that time keeps the order of each client", did(last)),
        why: vec!["the longest legal order of the other operations cannot continue with these".to_owned()],
        proof,
        unreduced: true,
        ..Anomaly::default()
    }
}

struct OverBudget;

struct Search<'a> {
    machines: Vec<Machine<'a>>,
    /// One for each object, and a last one for all, if there are several.
    scopes: Vec<Scope>,
    /// By operation: its object, and its call in the scope of that object.
    homes: Vec<(usize, CallId)>,
    /// Says for the hash of a configuration whether its scope can be completed from there.
    known: FxHashMap<[u64; 2], bool>,
    visited: u64,
    budget: Budget,
}

/// Calls that are ordered together.
struct Scope {
    prefix: Prefix,
    /// The calls that were taken, each with the state of its object before it.
    trail: Vec<(CallId, State)>,
    /// Identifies the scope, the taken calls and the states.
    hash: [u64; 2],
    /// The calls that were next at the deepest dead end.
    blocked: Vec<OperationId>,
}

/// A configuration with choices.
struct Frame {
    depth: usize,
    hash: [u64; 2],
    /// Calls are tried in the order of their completions. Any seed but 0 delays each by some events.
    seed: u64,
    /// The position in [`PASSES`], and the number of its calls that were tried.
    pass: usize,
    tried: usize,
}

impl Frame {
    fn delay(&self, id: CallId) -> u64 {
        if self.seed == 0 { 0 } else { mix(self.seed ^ u64::from(id)) % (8 << (self.seed >> 62)) }
    }
}

struct Pass {
    must: bool,
    /// False to follow only the orders that are already known for each object.
    may_search: bool,
}

const PASSES: [Pass; 4] = [
    Pass { must: true, may_search: false },
    Pass { must: false, may_search: false },
    Pass { must: true, may_search: true },
    Pass { must: false, may_search: true },
];

/// The finaliser of SplitMix64.
fn mix(number: u64) -> u64 {
    let number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}

fn toggled(hash: [u64; 2], fact: u64) -> [u64; 2] {
    [hash[0] ^ mix(fact), hash[1] ^ mix(!fact)]
}

impl Scope {
    fn new(history: &History, calls: Vec<Call>, number: usize) -> Scope {
        Scope { prefix: Prefix::new(history, calls), trail: Vec::new(), hash: [number as u64, 0], blocked: Vec::new() }
    }

    /// Adds a step between two states to the hash, or removes it.
    fn toggle(&mut self, id: CallId, object: usize, states: [State; 2]) {
        let states = states.map(|state| ((object as u64 + 1) << 32) | u64::from(state));
        self.hash = states.into_iter().fold(self.hash, toggled);
        if self.prefix.lifetime.is_none() || self.prefix.call(id).must {
            self.hash = toggled(self.hash, id.into());
        }
    }

    /// The hash of the configuration. It does not matter whether an expired call was taken.
    fn key(&self) -> [u64; 2] {
        match self.prefix.lifetime {
            Some(_) => self.prefix.enabled(false).map(u64::from).fold(self.hash, toggled),
            None => self.hash,
        }
    }

    fn note_dead_end(&mut self) {
        let next = self.prefix.enabled(true).flat_map(|id| self.prefix.with_ties(id));
        self.blocked = next.filter(|call| call.must).map(|call| call.operation).collect();
    }
}

impl<'a> Search<'a> {
    fn new(history: &History, parts: Vec<Part<'a>>, budget: &Budget) -> Search<'a> {
        let mut machines = Vec::new();
        let mut scopes = Vec::new();
        let mut homes = vec![(0, 0); history.len()];
        for (object, (calls, automaton)) in parts.into_iter().enumerate() {
            calls.iter().zip(0..).for_each(|(call, id)| homes[call.operation.row()] = (object, id));
            machines.push(Machine::new(automaton, &calls));
            scopes.push(Scope::new(history, calls, object));
        }

        if scopes.len() > 1 {
            let mut all: Vec<Call> = scopes.iter().flat_map(|scope| &scope.prefix.calls).copied().collect();
            all.sort_unstable_by_key(|call| call.operation);
            scopes.push(Scope::new(history, all, scopes.len()));
        }
        Search { machines, scopes, homes, known: FxHashMap::default(), visited: 0, budget: *budget }
    }

    fn restart(&mut self, lifetime: Option<u32>, configurations: u64) {
        // The steps of an object's own search lie on top of those of the joint one.
        (0..self.scopes.len()).for_each(|scope| self.undo_to(scope, 0));
        self.scopes[..self.machines.len()].iter_mut().for_each(|scope| scope.prefix.lifetime = lifetime);
        self.known.clear();
        self.visited = 0;
        self.budget.configurations = configurations;
    }

    fn first_illegal_scope(&mut self) -> Result<Option<usize>, OverBudget> {
        for scope in 0..self.scopes.len() {
            if !self.can_complete(scope)? {
                return Ok(Some(scope));
            }
        }
        Ok(None)
    }

    /// True if the calls that are left in a scope have a legal order. Leaves the scope unchanged.
    fn can_complete(&mut self, scope: usize) -> Result<bool, OverBudget> {
        let start = self.scopes[scope].trail.len();
        let mut frames: Vec<Frame> = Vec::new();
        let mut deepest = None;
        let mut dead_ends = 0;
        let mut seed = 0;

        loop {
            self.charge()?;
            match self.advance(scope) {
                Some(true) => break,
                Some(false) => {}
                None => {
                    let depth = self.scopes[scope].trail.len();
                    if Some(depth) > deepest {
                        seed = 0;
                    }
                    frames.push(Frame { depth, hash: self.scopes[scope].key(), seed, pass: 0, tried: 0 });
                }
            }

            while let Some(frame) = frames.last_mut()
                && !self.choose(scope, frame)?
            {
                self.known.insert(frame.hash, false);
                if Some(frame.depth) > deepest {
                    deepest = Some(frame.depth);
                    dead_ends = 0;
                    self.scopes[scope].note_dead_end();
                }
                dead_ends += 1;
                frames.pop();
            }
            if frames.is_empty() {
                self.undo_to(scope, start);
                return Ok(false);
            }

            // Unrelated choices may bury the wrong one. Dead ends stay known, so the search stays complete.
            if dead_ends > PATIENCE {
                dead_ends = 0;
                seed = mix(self.visited);
                let depth = deepest.unwrap_or_default().saturating_sub(16 << seed.trailing_zeros().min(5));
                let kept = frames.partition_point(|frame| frame.depth < depth);
                if let Some(first) = frames.drain(kept..).next() {
                    self.undo_to(scope, first.depth);
                }
            }
        }

        if scope + 1 < self.scopes.len() {
            self.known.extend(frames.iter().map(|frame| (frame.hash, true)));
        }
        self.undo_to(scope, start);
        Ok(true)
    }

    /// Takes all calls that need no choice, and returns whether the scope can be completed, if that is known.
    fn advance(&mut self, scope: usize) -> Option<bool> {
        while let Some((id, next)) = self.invisible_call(scope) {
            self.take(scope, id, next);
        }

        let scope = &self.scopes[scope];
        if scope.prefix.due() == NEVER { Some(true) } else { self.known.get(&scope.key()).copied() }
    }

    fn invisible_call(&mut self, scope: usize) -> Option<(CallId, State)> {
        let prefix = &self.scopes[scope].prefix;
        prefix.enabled(true).find_map(|id| {
            let call = prefix.call(id);
            let machine = &mut self.machines[self.homes[call.operation.row()].0];
            if machine.is_invisible(call) { Some((id, machine.after(call)?)) } else { None }
        })
    }

    /// Takes the next choice of a frame. Returns false if none is left.
    fn choose(&mut self, scope: usize, frame: &mut Frame) -> Result<bool, OverBudget> {
        self.undo_to(scope, frame.depth);

        let is_joint = scope == self.machines.len();
        while let Some(pass) = PASSES.get(frame.pass) {
            if (pass.may_search || is_joint) && self.choose_in_pass(scope, frame, pass)? {
                return Ok(true);
            }
            frame.pass += 1;
            frame.tried = 0;
        }
        Ok(false)
    }

    fn choose_in_pass(&mut self, scope: usize, frame: &mut Frame, pass: &Pass) -> Result<bool, OverBudget> {
        let prefix = &self.scopes[scope].prefix;
        let mut choices: Vec<CallId> = prefix.enabled(pass.must).collect();
        choices.sort_unstable_by_key(|&id| u64::from(prefix.call(id).closed) + frame.delay(id));

        for &id in &choices[frame.tried..] {
            frame.tried += 1;
            if self.try_call(scope, id, pass)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn try_call(&mut self, scope: usize, id: CallId, pass: &Pass) -> Result<bool, OverBudget> {
        let call = self.scopes[scope].prefix.call(id);
        let (object, own_id) = self.homes[call.operation.row()];
        let machine = &mut self.machines[object];
        let Some(next) = machine.after(call) else { return Ok(false) };

        // Nothing waits for an optional call, so it can be delayed until the next call of its object needs it.
        if !call.must {
            let own = &self.scopes[object].prefix;
            let mut others = own.enabled(true).chain(own.enabled(false)).filter(|other| *other != own_id);
            if own_id < own.first_unexpired() || !others.any(|other| machine.profits_from(next, own.call(other))) {
                return Ok(false);
            }
        }

        let depth = self.scopes[scope].trail.len();
        self.take(scope, id, next);
        if scope == object || self.is_known_to_complete(object) || pass.may_search && self.can_complete(object)? {
            return Ok(true);
        }
        self.undo_to(scope, depth);
        Ok(false)
    }

    fn is_known_to_complete(&mut self, scope: usize) -> bool {
        let depth = self.scopes[scope].trail.len();
        let known = self.advance(scope);
        self.undo_to(scope, depth);
        known == Some(true)
    }

    fn take(&mut self, scope: usize, id: CallId, next: State) {
        let before = self.step(scope, id, next, true);
        self.scopes[scope].trail.push((id, before));
    }

    fn undo_to(&mut self, scope: usize, depth: usize) {
        while self.scopes[scope].trail.len() > depth
            && let Some((id, before)) = self.scopes[scope].trail.pop()
        {
            self.step(scope, id, before, false);
        }
    }

    /// Takes or returns a call, also in the scope of its object. Returns the state that `state` replaces.
    fn step(&mut self, scope: usize, id: CallId, state: State, is_taken: bool) -> State {
        let call = self.scopes[scope].prefix.call(id);
        let (object, own_id) = self.homes[call.operation.row()];
        let replaced = if scope == object {
            self.machines[object].set_taken(call, is_taken);
            std::mem::replace(&mut self.machines[object].state, state)
        } else {
            self.step(object, own_id, state, is_taken)
        };

        self.scopes[scope].prefix.set_taken(id, is_taken);
        self.scopes[scope].toggle(id, object, [replaced, state]);
        replaced
    }

    fn charge(&mut self) -> Result<(), OverBudget> {
        let Budget { configurations, bytes, deadline, .. } = self.budget;
        let is_over = self.visited >= configurations
            || self.visited.is_multiple_of(self.machines.len().max(32) as u64)
                && (bytes.is_some_and(|most| self.bytes() > most) || deadline.is_some_and(|end| Instant::now() > end));
        self.visited += 1;
        if is_over { Err(OverBudget) } else { Ok(()) }
    }

    fn bytes(&self) -> u64 {
        let automata: u64 = self.machines.iter().map(|machine| machine.automaton.bytes()).sum();
        let known = table_bytes(self.known.len(), self.known.capacity(), size_of::<([u64; 2], bool)>());
        automata + known + CALL_BYTES * self.homes.len() as u64
    }
}
