//! The calls of a tier to the tier below it: attempts, timeouts, retries, and the policies that limit them.
//!
//! ```text
//!   begin ──► attempt ──answer──► ended
//!                │ refused, failed, or no answer within PATIENCE
//!                ▼
//!             pause ──► next attempt, at another node if there is one
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tower::retry::budget::{Budget, TpsBudget};

use crate::description::state::ShownState;
use crate::runtime::decide;
use crate::system::{Address, SeededRng};

use super::Bug;
use super::breaker::Breaker;
use super::canary::{self, Health};
use super::message::{Class, Reply, Request};
use super::policy::{Pause, Policy};
use super::queue::Origin;

/// The retries that a budget permits for a hundred requests.
pub(crate) const RETRY_PERCENT: u32 = 10;
/// The retries that a budget permits in a second whatever the number of requests.
pub(crate) const RETRY_RESERVE: u32 = 5;
/// The time for which a budget remembers requests.
pub(crate) const RETRY_WINDOW: Duration = Duration::from_secs(1);

/// The largest number of concurrent calls for each class. The nodes of a tier share it evenly. The pool of `batch` is
/// smaller than its load, so that it is saturated all the time.
pub(crate) fn pool(class: Class) -> u32 {
    match class {
        Class::Critical => 20,
        Class::Normal => 15,
        Class::Batch => 3,
    }
}

/// The end of an attempt, as its caller sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum End {
    /// Answered.
    Ok,
    /// Answered with an error, or the connection was reset.
    Failed,
    /// No answer in time.
    TimedOut,
    /// Refused by the callee, or never sent because of an open breaker or a full pool.
    Refused,
}

/// An attempt at a node of the tier below.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Attempt {
    /// The index of the node.
    pub callee: usize,
    /// The unique number, or `None` if an open breaker or a full pool refused the attempt before it was sent.
    pub id: Option<u64>,
    /// The number among the attempts for the same request, from 1.
    pub number: u32,
    /// The request.
    pub request: Request,
}

/// An action or an event for the driver.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CallerOutput {
    /// Send an attempt, unless it was refused.
    Attempt(Attempt),
    /// An attempt has ended.
    Ended(u64, End),
    /// The call has ended.
    Done(Origin, Request, Reply),
    /// A breaker opened.
    Opened,
    /// A node with a newer version gets no further requests.
    Withdrawn(usize),
    /// A planted defect took effect.
    DefectTriggered,
}

/// A call that has not ended.
#[derive(Clone, Debug)]
struct Call {
    origin: Origin,
    request: Request,
    /// The number of the current attempt, from 1.
    number: u32,
    due: Duration,
    /// The node that was asked and the time, or `None` during a pause.
    asked: Option<(usize, Duration)>,
    /// True if an earlier attempt may have been done, although nobody answered.
    is_in_doubt: bool,
}

/// A node that can be asked.
struct Callee {
    breaker: Breaker,
    /// Concurrent calls by class.
    busy: [u32; 3],
    is_ready: bool,
    /// True if an operator keeps the node out of service.
    is_idle: bool,
    health: Health,
}

/// The calls of one node.
pub(crate) struct Caller {
    policy: Policy,
    bug: Option<Bug>,
    patience: Duration,
    /// The number of nodes that share a pool: those of the tier above or below.
    sharers: u32,
    callees: Vec<Callee>,
    budget: TpsBudget,
    chance: SeededRng,
    calls: BTreeMap<u64, Call>,
    /// The times at which calls need attention.
    due: BTreeSet<(Duration, u64)>,
    next: u64,
}

impl Caller {
    /// Creates one of `callers` nodes that call `callees` nodes, and give up an attempt after `patience`. Attempts are
    /// numbered from `first`.
    pub(crate) fn new(
        (policy, bug): (Policy, Option<Bug>),
        patience: Duration,
        (callers, callees): (usize, usize),
        first: u64,
        chance: SeededRng,
    ) -> Caller {
        let floods = bug == Some(Bug::HalfOpenFloods);
        let callee = |_| Callee {
            breaker: Breaker::new(floods),
            busy: [0; 3],
            is_ready: true,
            is_idle: false,
            health: Health::default(),
        };
        let percent = RETRY_PERCENT as f32 / 100.0;
        Caller {
            policy,
            bug,
            patience,
            sharers: callers.max(callees) as u32,
            callees: (0..callees).map(callee).collect(),
            budget: TpsBudget::new(RETRY_WINDOW, RETRY_RESERVE, percent),
            chance,
            calls: BTreeMap::new(),
            due: BTreeSet::new(),
            next: first,
        }
    }

    /// The time at which [`Caller::tick`] must be called.
    pub(crate) fn due(&self) -> Duration {
        self.due.first().map_or(Duration::MAX, |(due, _)| *due)
    }

    /// Marks a node as ready or not. Others are preferred to a node that is not.
    pub(crate) fn set_ready(&mut self, callee: usize, is_ready: bool) {
        self.callees[callee].is_ready = is_ready;
    }

    /// Takes a node out of service, or returns it. Returns true if that is a change.
    pub(crate) fn set_idle(&mut self, callee: usize, is_idle: bool) -> bool {
        std::mem::replace(&mut self.callees[callee].is_idle, is_idle) != is_idle
    }

    /// Shares the pools with this number of nodes.
    pub(crate) fn share(&mut self, sharers: usize) {
        self.sharers = sharers.max(1) as u32;
    }

    /// Records whether a node runs a newer version. Returns true if that has changed.
    pub(crate) fn watch(&mut self, callee: usize, is_newer: bool) -> bool {
        let health = &mut self.callees[callee].health;
        let has_changed = health.is_newer != is_newer;
        if has_changed {
            *health = Health::for_version(is_newer);
        }
        has_changed
    }

    /// Leaves out idle nodes, unless all others run a newer version that fails too often.
    fn spare_idle(&self, order: &mut Vec<usize>) {
        let is_idle = |callee: &usize| self.callees[*callee].is_idle;
        if order.iter().any(|callee| !is_idle(callee) && !self.callees[*callee].health.is_withdrawn) {
            order.retain(|callee| !is_idle(callee));
        }
    }

    /// Leaves out nodes with a newer version, except for a few first attempts. If all nodes run it, there is no choice.
    fn spare_canaries(&self, order: &mut Vec<usize>, request: u64, number: u32) {
        let health = |callee: &usize| self.callees[*callee].health;
        if order.iter().all(|callee| health(callee).is_newer) {
            return;
        }
        let is_sample = number == 1 && request.is_multiple_of(100 / canary::SHARE);
        order.retain(|callee| !health(callee).is_newer || is_sample && !health(callee).is_withdrawn);
        order.sort_by_key(|callee| !(health(callee).is_newer && self.callees[*callee].is_ready));
    }

    /// Begins a call.
    pub(crate) fn begin(&mut self, origin: Origin, request: Request, now: Duration, out: &mut Vec<CallerOutput>) {
        self.budget.deposit();
        self.attempt(Call { origin, request, number: 1, due: now, asked: None, is_in_doubt: false }, now, out);
    }

    /// Handles an answer. Late ones are ignored.
    pub(crate) fn answer(&mut self, attempt: u64, reply: Reply, now: Duration, out: &mut Vec<CallerOutput>) {
        if self.calls.get(&attempt).is_none_or(|call| call.asked.is_none()) {
            return;
        }
        let end = match reply {
            Reply::Done(_) => End::Ok,
            Reply::Failed => End::Failed,
            Reply::Refused => End::Refused,
        };
        self.end(attempt, end, now, out);
    }

    /// Fails all attempts at a node that has restarted.
    pub(crate) fn reset(&mut self, callee: usize, now: Duration, out: &mut Vec<CallerOutput>) {
        let is_there = |call: &Call| call.asked.is_some_and(|(asked, _)| asked == callee);
        let lost: Vec<u64> = self.calls.iter().filter(|(_, call)| is_there(call)).map(|(id, _)| *id).collect();
        for attempt in lost {
            self.end(attempt, End::Failed, now, out);
        }
    }

    /// Handles timeouts, and the ends of pauses.
    pub(crate) fn tick(&mut self, now: Duration, out: &mut Vec<CallerOutput>) {
        while self.due() <= now {
            let Some(&(due, id)) = self.due.first() else { return };
            if self.calls.get(&id).is_some_and(|call| call.asked.is_some()) {
                self.end(id, End::TimedOut, now, out);
            } else {
                self.due.remove(&(due, id));
                if let Some(call) = self.calls.remove(&id) {
                    self.attempt(call, now, out);
                }
            }
        }
    }

    /// Chooses a node and sends an attempt, unless the policies forbid it at every node.
    fn attempt(&mut self, mut call: Call, now: Duration, out: &mut Vec<CallerOutput>) {
        let (count, request) = (self.callees.len(), call.request);
        let preferred = preferred_callee(request.id as usize, call.number as usize, count);
        let mut order: Vec<usize> = (0..count).map(|next| (preferred + next) % count).collect();
        order.sort_by_key(|callee| !self.callees[*callee].is_ready);
        self.spare_idle(&mut order);
        self.spare_canaries(&mut order, request.id, call.number);
        let admitted = order.iter().copied().find(|callee| self.admits(*callee, request.class, now));
        let has_bitten = match self.bug {
            Some(Bug::BreakerCountsRejections) => admitted.is_none(),
            Some(Bug::HalfOpenFloods) => self.callees.iter().any(|callee| callee.breaker.is_flooded()),
            Some(Bug::ChargesAgain | Bug::RetriesInStep) => call.number > 1,
            _ => false,
        };
        if has_bitten {
            out.push(CallerOutput::DefectTriggered);
        }
        let Some(callee) = admitted else {
            out.push(CallerOutput::Attempt(Attempt { callee: order[0], id: None, number: call.number, request }));
            // Another attempt at once would meet the same open breakers or full pools.
            let reply = if call.is_in_doubt { Reply::Failed } else { Reply::Refused };
            out.push(CallerOutput::Done(call.origin, request, reply));
            return;
        };
        self.callees[callee].busy[request.class as usize] += 1;
        let attempt = self.next;
        self.next += 1;
        (call.asked, call.due) = (Some((callee, now)), now + self.patience);
        let mut sent = request;
        if self.policy.has_deadlines {
            sent.deadline = request.deadline.min(call.due);
        }
        if self.bug == Some(Bug::ChargesAgain) {
            // Planted defect: each attempt gets a key of its own, so the database cannot recognise a retry.
            sent.key = request.key ^ u64::from(call.number - 1) << 48;
        }
        decide::here();
        out.push(CallerOutput::Attempt(Attempt { callee, id: Some(attempt), number: call.number, request: sent }));
        self.due.insert((call.due, attempt));
        self.calls.insert(attempt, call);
    }

    /// Returns true if the policies permit a call to this node.
    fn admits(&mut self, callee: usize, class: Class, now: Duration) -> bool {
        let Callee { breaker, busy, .. } = &mut self.callees[callee];
        if self.policy.has_bulkhead && busy[class as usize] >= pool(class).div_ceil(self.sharers) {
            return false;
        }
        let is_permitted = !self.policy.has_breaker || breaker.permits(now);
        if !is_permitted && self.bug == Some(Bug::BreakerCountsRejections) {
            // Planted defect: its own rejections count as failures, so that the breaker stays open under load.
            breaker.extend(now);
        }
        is_permitted
    }

    /// Counts the end of a request, and withdraws a node whose newer version fails too often.
    fn judge(&mut self, callee: usize, is_ok: bool, out: &mut Vec<CallerOutput>) {
        self.callees[callee].health.count(is_ok);
        let health = match self.bug {
            // Planted defect: the other nodes hide the failures of the canary.
            Some(Bug::CanaryAveraged) => Health::combined(self.callees.iter().map(|callee| callee.health)),
            _ => self.callees[callee].health,
        };
        let own = &mut self.callees[callee].health;
        if own.is_newer && !own.is_withdrawn && health.is_bad() {
            own.is_withdrawn = true;
            decide::here();
            out.push(CallerOutput::Withdrawn(callee));
        }
    }

    /// Ends an attempt, and the call unless it is tried again.
    fn end(&mut self, attempt: u64, end: End, now: Duration, out: &mut Vec<CallerOutput>) {
        let Some(mut call) = self.calls.remove(&attempt) else { return };
        self.due.remove(&(call.due, attempt));
        out.push(CallerOutput::Ended(attempt, end));
        if let Some((callee, started)) = call.asked.take() {
            if end != End::Refused {
                self.judge(callee, end == End::Ok, out);
            }
            let Callee { breaker, busy, .. } = &mut self.callees[callee];
            busy[call.request.class as usize] -= 1;
            if end == End::Refused {
                breaker.refused(started);
            } else if self.policy.has_breaker && breaker.ended(started, end == End::Ok, now) {
                decide::here();
                out.push(CallerOutput::Opened);
            }
        }
        let (origin, request) = (call.origin.clone(), call.request);
        call.is_in_doubt |= matches!(end, End::Failed | End::TimedOut);
        let reply = match end {
            End::Ok => Reply::Done(call.number),
            End::Refused if !call.is_in_doubt => Reply::Refused,
            _ => Reply::Failed,
        };
        let pause = match (self.policy.pause, self.bug) {
            // Planted defect: clients that failed together return together.
            (Pause::Jittered, Some(Bug::RetriesInStep)) => Pause::Doubling,
            (pause, _) => pause,
        };
        let due = now + pause.before(call.number + 1, self.chance.next_u64());
        let is_late = self.policy.has_deadlines && due >= request.deadline;
        let may_retry = end != End::Ok && call.number < self.policy.attempts && !is_late;
        if !may_retry || (self.policy.has_budget && !self.budget.withdraw()) {
            out.push(CallerOutput::Done(origin, request, reply));
            return;
        }
        (call.number, call.due) = (call.number + 1, due);
        if due == now {
            return self.attempt(call, now, out);
        }
        let id = self.next;
        self.next += 1;
        self.due.insert((due, id));
        self.calls.insert(id, call);
    }

    pub(super) fn show_state(&self, below: &[Address], state: &mut ShownState) {
        let callees = || below.iter().map(|address| &*address.host).zip(&self.callees);
        state.table("breaker", "", callees().map(|(name, callee)| (name, callee.breaker.word())));
        state.table("ready", "", callees().map(|(name, callee)| (name, callee.is_ready)));
        state.table("withdrawn", "", callees().map(|(name, callee)| (name, callee.health.is_withdrawn)));
        state.field("calls", &self.calls.len());
    }
}

/// Requests go to the nodes in turn, and the retries of one node's requests to all others. If they all went to its
/// neighbour, even a budget would allow enough of them to overload that, and the overload would circle for ever.
fn preferred_callee(request: usize, attempt: usize, callees: usize) -> usize {
    let stride = 1 + request / callees % (callees - 1).max(1);
    (request % callees + 1 + (attempt - 1) * stride) % callees
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use rand_xoshiro::Xoshiro256PlusPlus;

    use crate::system::Address;

    use super::super::policy::{BASE, PATIENCE};
    use super::*;

    const START: Duration = Duration::from_secs(1);

    fn caller(policy: Policy, bug: Option<Bug>) -> Caller {
        Caller::new((policy, bug), PATIENCE, (1, 2), 1, SeededRng::new(Xoshiro256PlusPlus::seed_from_u64(1)))
    }

    fn begin(caller: &mut Caller, id: u64, now: Duration) -> Vec<CallerOutput> {
        let origin = Origin { from: Address { host: "n1".into(), port: 1 }, attempt: id };
        let deadline = now + PATIENCE * 2;
        let mut out = Vec::new();
        caller.begin(
            origin,
            Request { id, key: id, object: 0, class: Class::Normal, writes: true, deadline },
            now,
            &mut out,
        );
        out
    }

    fn sent(out: &[CallerOutput]) -> Vec<(usize, u64)> {
        let send = |output: &CallerOutput| match output {
            CallerOutput::Attempt(attempt) => Some((attempt.callee, attempt.id?)),
            _ => None,
        };
        out.iter().filter_map(send).collect()
    }

    /// Lets every attempt time out. Returns the number of attempts, the last reply and the time it took.
    fn unanswered(policy: Policy) -> (usize, Option<Reply>, Duration) {
        let mut caller = caller(policy, None);
        let mut out = begin(&mut caller, 7, START);
        let mut now = START;
        while caller.due() < Duration::MAX {
            now = caller.due();
            caller.tick(now, &mut out);
        }
        let reply = out.iter().find_map(|output| match output {
            CallerOutput::Done(_, _, reply) => Some(*reply),
            _ => None,
        });
        (sent(&out).len(), reply, now - START)
    }

    #[test]
    fn each_policy_limits_attempts() {
        let failed = Some(Reply::Failed);
        assert_eq!(unanswered(Policy::NO_RETRY), (1, failed, PATIENCE));
        assert_eq!(unanswered(Policy::RETRY), (3, failed, PATIENCE * 3));
        assert_eq!(unanswered(Policy::BACKOFF), (3, failed, PATIENCE * 3 + BASE * 3));
        assert_eq!(unanswered(Policy::DEADLINES), (2, failed, PATIENCE * 2), "a third attempt would be too late");
    }

    #[test]
    fn a_retry_asks_another_node_and_ignores_the_late_answer() {
        let mut caller = caller(Policy::RETRY, None);
        let first = sent(&begin(&mut caller, 7, START))[0];
        let mut out = Vec::new();
        caller.tick(START + PATIENCE, &mut out);
        let second = sent(&out)[0];
        assert_ne!(first.0, second.0);
        out.clear();
        caller.answer(first.1, Reply::Done(1), START + PATIENCE, &mut out);
        assert_eq!(out, []);
        caller.answer(second.1, Reply::Done(1), START + PATIENCE, &mut out);
        assert!(matches!(out.last(), Some(CallerOutput::Done(_, _, Reply::Done(2)))));
    }

    #[test]
    fn idle_nodes_serve_only_if_a_newer_version_fails() {
        let mut caller = caller(Policy::NO_RETRY, None);
        assert!(caller.set_idle(0, true) && !caller.set_idle(0, true));
        caller.watch(1, true);
        let asked: Vec<usize> = (0..12)
            .map(|id| {
                let (callee, attempt) = sent(&begin(&mut caller, id, START))[0];
                caller.answer(attempt, Reply::Failed, START, &mut Vec::new());
                callee
            })
            .collect();
        assert_eq!(asked, [[1; 10].as_slice(), &[0; 2]].concat());
    }

    #[test]
    fn a_budget_limits_retries_to_a_share_of_the_requests() {
        let mut caller = caller(Policy::RETRY_BUDGET, None);
        let mut attempts = 0;
        for id in 0..200 {
            let mut out = begin(&mut caller, id, START);
            while let Some((_, attempt)) = sent(&out).last() {
                let attempt = *attempt;
                (attempts, out) = (attempts + 1, Vec::new());
                caller.answer(attempt, Reply::Failed, START, &mut out);
            }
        }
        assert_eq!(attempts, 200 + 200 * RETRY_PERCENT / 100 + RETRY_RESERVE);
    }

    #[test]
    fn a_full_pool_refuses_only_its_class() {
        let mut caller = caller(Policy::BULKHEAD, None);
        let sent = (0..100).filter(|id| !sent(&begin(&mut caller, *id, START)).is_empty()).count();
        assert_eq!(sent as u32, pool(Class::Normal).next_multiple_of(2), "two nodes share it");
        assert!(caller.admits(1, Class::Critical, START));
    }

    #[test]
    fn a_refusal_after_an_unanswered_attempt_is_not_definite() {
        let mut caller = caller(Policy::RETRY, None);
        begin(&mut caller, 7, START);
        let mut out = Vec::new();
        caller.tick(START + PATIENCE, &mut out);
        while let Some((_, attempt)) = sent(&out).last() {
            let attempt = *attempt;
            out.clear();
            caller.answer(attempt, Reply::Refused, START + PATIENCE, &mut out);
        }
        assert!(matches!(out.last(), Some(CallerOutput::Done(_, _, Reply::Failed))));
    }

    #[test]
    fn the_retries_of_one_node_go_to_all_others() {
        let of_first_node = (0..20).filter(|request| preferred_callee(*request, 1, 5) == 0);
        let retried_at = BTreeSet::from_iter(of_first_node.map(|request| preferred_callee(request, 2, 5)));

        assert_eq!(retried_at, BTreeSet::from([1, 2, 3, 4]));
    }
}
