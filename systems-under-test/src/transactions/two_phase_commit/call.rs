//! The client's side of a transaction: choosing a coordinator, resending requests, and mapping replies to outcomes.
//!
//! ```text
//!   begin ──► Send (steps) ──found──► Send (more steps) ──► … ──► Send (commit) ──committed──► Done
//!                │                                                    │
//!                └── lost a conflict: Pause, then start over ◄────────┘
//! ```
//!
//! This is a pure state machine: the time, the random choice of another node and the program are arguments. `client`
//! drives it.

use std::collections::BTreeSet;
use std::time::Duration;

use shakedown_workloads::Outcome;
use shakedown_workloads::txn::{Found, Next, Program, Step as Action};

use crate::clients::route::Route;
use crate::runtime::tuning::Retries;

use super::message::{Age, Ask, NodeId, Reason, Reply, Request, TransactionAnswer, TransactionId};
use super::shard_of;

/// The time after which an unanswered request is sent again.
pub(crate) const ATTEMPT: Duration = Duration::from_millis(90);
/// The time limit of a transaction, including all attempts.
pub(crate) const PATIENCE: Duration = Duration::from_millis(1_200);
/// The minimum time that a client waits for the outcome after asking to commit.
const OUTCOME: Duration = Duration::from_millis(700);
/// The pause before a transaction that lost a conflict is retried.
pub(crate) const REST: Duration = Duration::from_millis(6);
/// The time after which a silent coordinator is replaced, unless it was asked to commit. It's long enough for a wait
/// for locks.
pub(crate) const SILENCE: Duration = Duration::from_millis(360);

/// The driver's next action.
#[derive(Clone, Debug, PartialEq)]
pub enum Step<A> {
    /// Send a request to a node. If no reply ends the wait, call [`Caller::timeout`] after [`ATTEMPT`].
    Send(NodeId, Request),
    /// Wait, then call [`Caller::timeout`].
    Pause(Duration),
    /// The transaction is over.
    Done(Outcome<A>),
}

/// A client, which runs one transaction at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Caller {
    /// Unique, also among clients that replace each other.
    number: u64,
    nodes: NodeId,
    route: Route,
    coordinator: NodeId,
    /// The number of attempts so far, over all transactions.
    sequence: u32,
    call: Call,
    pub(super) retries: Retries,
}

/// The state of the current transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Call {
    /// Retries keep the age of the first attempt, so that the transaction becomes the oldest eventually and wins its
    /// conflicts.
    age: Age,
    /// The deadline of the transaction.
    until: Duration,
    found: Vec<Found>,
    /// The shards involved so far.
    shards: BTreeSet<NodeId>,
    /// The outstanding request; `None` during a pause.
    request: Option<Request>,
    /// The time at which the request was first sent.
    asked: Duration,
}

impl Caller {
    /// Creates a client of a cluster with `nodes` nodes that starts with `coordinator`.
    pub fn new(number: u64, nodes: NodeId, coordinator: NodeId) -> Caller {
        Caller {
            number,
            nodes,
            route: Route::default(),
            coordinator,
            sequence: 0,
            call: Call::default(),
            retries: Retries::default(),
        }
    }

    /// Follows a route instead of choosing coordinators at random.
    #[must_use]
    pub fn with_route(self, route: Route) -> Caller {
        Caller { coordinator: route.nearest().unwrap_or(self.coordinator), route, ..self }
    }

    /// Switches to another coordinator.
    pub(crate) fn ask_at(&mut self, coordinator: NodeId) {
        self.coordinator = coordinator;
    }

    /// Begins a transaction, after the previous one has ended. `wall` is the time of day, from which the transaction's
    /// age is derived.
    pub fn begin<P: Program>(&mut self, program: &P, now: Duration, wall: Duration) -> Step<P::Answer> {
        let age = Age(wall.as_micros() as u64, self.number);
        self.call = Call { age, until: now + self.retries.patience(PATIENCE), ..Call::default() };
        self.start_attempt(program, now)
    }

    /// Handles a reply. Returns `None` if it doesn't answer the outstanding request.
    pub fn reply<P: Program>(&mut self, program: &P, reply: Reply, now: Duration) -> Option<Step<P::Answer>> {
        let request = self.call.request.as_ref()?;
        if reply.node != self.coordinator || !answers(&reply, request) {
            return None;
        }
        if request.ask == Ask::Abort {
            // The program asked for the abort, so the transaction fails whatever the answer is.
            return Some(self.aborted_by_program(program));
        }

        let step = match reply.answer {
            TransactionAnswer::Found(more) => {
                let next_part = request.part + 1;
                self.call.found.extend(more);
                self.send_next_request(program, next_part, reply.transaction, now)
            }
            TransactionAnswer::Committed => self.committed(program),
            TransactionAnswer::Aborted(Reason::Conflict) if now < self.call.until => {
                // There is time for another attempt, which `timeout` starts after the pause.
                self.call.request = None;
                Step::Pause(REST)
            }
            TransactionAnswer::Aborted(reason) => failed(reason),
            // `Over` means that the transaction has ended, and its coordinator has lost the session. If this client has
            // not asked for the commit, the transaction can't have committed.
            TransactionAnswer::Over(_) if request.ask != Ask::Commit => failed(Reason::Timeout),
            TransactionAnswer::Over(Some(true)) => self.committed(program),
            // A missing record proves an abort only with several shards. A coordinator writes no record of a
            // transaction that a single shard commits alone.
            TransactionAnswer::Over(Some(false)) if self.call.shards.len() > 1 => failed(Reason::Timeout),
            TransactionAnswer::Over(_) => Step::Done(Outcome::Info("its coordinator has forgotten it".to_owned())),
        };
        Some(step)
    }

    /// Handles the end of an attempt or a pause. `choice` is a random number that selects the next coordinator if one
    /// is needed and the client has no route.
    pub fn timeout<P: Program>(&mut self, program: &P, now: Duration, choice: u64) -> Step<P::Answer> {
        let Some(request) = &self.call.request else {
            // The pause after a conflict is over.
            return self.start_attempt(program, now);
        };

        // A retry policy replaces `SILENCE` and `OUTCOME`: the client then gives up on steps at the first timeout, and
        // on a commit at the deadline.
        let has_policy = self.retries.has_policy();
        let is_past_deadline = now >= self.call.until;
        let gives_up = match request.ask {
            Ask::Steps(_) => is_past_deadline || has_policy || now >= self.call.asked + SILENCE,
            // The transaction may have committed, and only this coordinator knows, so the client waits longer.
            Ask::Commit => is_past_deadline && (has_policy || now >= self.call.asked + OUTCOME),
            Ask::Abort => return self.aborted_by_program(program),
        };
        if !gives_up {
            return Step::Send(self.coordinator, request.clone());
        }

        self.coordinator = self.next_coordinator(choice);
        if request.ask == Ask::Commit {
            Step::Done(Outcome::Info("its coordinator does not answer".to_owned()))
        } else if request.part > 0 {
            // The transaction is past its first request, and another coordinator can't continue it.
            failed(Reason::Timeout)
        } else if is_past_deadline {
            Step::Done(Outcome::Fail("no coordinator answers".to_owned()))
        } else {
            self.start_attempt(program, now)
        }
    }

    /// Returns the next node of the route. Without a route, `choice` selects one of the other nodes.
    fn next_coordinator(&self, choice: u64) -> NodeId {
        // Moving ahead by 1 to `nodes - 1` places reaches every node but the current one.
        let nodes = u64::from(self.nodes);
        let others = nodes.saturating_sub(1).max(1);
        let distance = 1 + choice % others;
        let random = ((u64::from(self.coordinator) + distance) % nodes) as NodeId;
        self.route.after(self.coordinator).unwrap_or(random)
    }

    /// Starts the program from the beginning.
    fn start_attempt<P: Program>(&mut self, program: &P, now: Duration) -> Step<P::Answer> {
        self.sequence += 1;
        self.call.found.clear();
        self.call.shards.clear();
        self.send_next_request(program, 0, None, now)
    }

    /// Sends what the program wants next, given the results so far. `part` is the number of this request within the
    /// attempt, and `transaction` the identifier from the coordinator's previous reply.
    fn send_next_request<P: Program>(
        &mut self,
        program: &P,
        part: u8,
        transaction: Option<TransactionId>,
        now: Duration,
    ) -> Step<P::Answer> {
        let ask = match program.next(&self.call.found) {
            Next::Steps(steps) => {
                self.call.shards.extend(steps.iter().map(|step: &Action| shard_of(step.key(), self.nodes)));
                Ask::Steps(steps)
            }
            // A program that ends without any steps needs no coordinator.
            Next::Commit if part == 0 => return self.committed(program),
            Next::Abort(_) if part == 0 => return self.aborted_by_program(program),
            Next::Commit => Ask::Commit,
            Next::Abort(_) => Ask::Abort,
        };

        let request =
            Request { client: self.number, sequence: self.sequence, part, transaction, age: self.call.age, ask };
        self.call.asked = now;
        self.call.request = Some(request.clone());
        Step::Send(self.coordinator, request)
    }

    fn committed<P: Program>(&mut self, program: &P) -> Step<P::Answer> {
        Step::Done(Outcome::Ok(program.answer(std::mem::take(&mut self.call.found))))
    }

    /// Ends a transaction whose program asked for the abort, as a failure with the program's reason.
    fn aborted_by_program<P: Program>(&self, program: &P) -> Step<P::Answer> {
        let Next::Abort(why) = program.next(&self.call.found) else { return failed(Reason::Asked) };
        Step::Done(Outcome::Fail(why.to_owned()))
    }
}

/// Returns true if the reply belongs to this request.
fn answers(reply: &Reply, request: &Request) -> bool {
    reply.client == request.client && reply.sequence == request.sequence && reply.part == request.part
}

fn failed<A>(reason: Reason) -> Step<A> {
    Step::Done(Outcome::Fail(reason.describe().to_owned()))
}

#[cfg(test)]
mod tests {
    use shakedown_workloads::txn::Transaction;

    use super::*;

    const NOW: Duration = Duration::from_secs(1);

    fn sent<A: std::fmt::Debug>(step: Step<A>) -> (NodeId, Request) {
        match step {
            Step::Send(node, request) => (node, request),
            other => panic!("{other:?}"),
        }
    }

    fn answer(node: NodeId, request: &Request, answer: TransactionAnswer) -> Reply {
        let Request { client, sequence, part, .. } = *request;
        let transaction = Some(TransactionId { coordinator: node, epoch: 1, number: 1 });
        Reply { client, sequence, part, node, transaction, answer }
    }

    /// Returns a client of three nodes that has asked node 0 to commit these steps.
    fn committing(steps: &[Action]) -> (Caller, Transaction, Request) {
        let (mut caller, program) = (Caller::new(7, 3, 0), Transaction { steps: steps.to_vec() });
        let (_, request) = sent(caller.begin(&program, NOW, NOW));
        let found = TransactionAnswer::Found(vec![Found::Nothing; steps.len()]);
        let step = caller.reply(&program, answer(0, &request, found), NOW).expect("it is the answer");
        let (node, request) = sent(step);
        assert_eq!((node, &request.ask, request.part), (0, &Ask::Commit, 1));
        (caller, program, request)
    }

    #[test]
    fn only_definite_aborts_are_failures() {
        let (one, two) = ([Action::Write(1, 7)], [Action::Write(1, 7), Action::Write(2, 7)]);
        for (steps, reply, is_failure) in [
            (&two[..], TransactionAnswer::Over(Some(false)), true),
            // A single shard commits alone, and the coordinator keeps no record of that.
            (&one[..], TransactionAnswer::Over(Some(false)), false),
            (&two[..], TransactionAnswer::Over(None), false),
            (&two[..], TransactionAnswer::Aborted(Reason::VotedNo), true),
        ] {
            let (mut caller, program, request) = committing(steps);
            let Some(Step::Done(outcome)) = caller.reply(&program, answer(0, &request, reply.clone()), NOW) else {
                panic!("{reply:?} does not end it")
            };
            assert_eq!(matches!(outcome, Outcome::Fail(_)), is_failure, "{reply:?}");
            assert_eq!(matches!(outcome, Outcome::Info(_)), !is_failure, "{reply:?}");
        }
    }

    #[test]
    fn a_commit_request_is_repeated_until_the_deadline() {
        let (mut caller, program, request) = committing(&[Action::Write(1, 7)]);
        assert_eq!(caller.timeout(&program, NOW + SILENCE, 0), Step::Send(0, request));
        let end = caller.timeout(&program, NOW + PATIENCE, 0);
        assert!(matches!(end, Step::Done(Outcome::Info(_))), "{end:?}");
    }

    #[test]
    fn a_silent_coordinator_is_replaced_and_its_late_answer_ignored() {
        let (mut caller, program) = (Caller::new(7, 3, 0), Transaction { steps: vec![Action::Read(1)] });
        let (_, first) = sent(caller.begin(&program, NOW, NOW));
        assert_eq!(sent(caller.timeout(&program, NOW + ATTEMPT, 0)), (0, first.clone()));
        let (node, second) = sent(caller.timeout(&program, NOW + SILENCE, 0));
        assert_eq!((node, second.age), (1, first.age));
        let late = answer(0, &first, TransactionAnswer::Found(vec![Found::Number(1)]));
        assert_eq!(caller.reply(&program, late, NOW + SILENCE), None);
    }

    #[test]
    fn a_retry_after_a_conflict_keeps_its_age() {
        let (mut caller, program, request) = committing(&[Action::Write(1, 7)]);
        let conflict = answer(0, &request, TransactionAnswer::Aborted(Reason::Conflict));
        assert_eq!(caller.reply(&program, conflict, NOW), Some(Step::Pause(REST)));
        let (_, again) = sent(caller.timeout(&program, NOW + REST, 0));
        assert_eq!((again.part, again.transaction, again.age), (0, None, request.age));
        assert!(again.sequence > request.sequence);
    }
}
