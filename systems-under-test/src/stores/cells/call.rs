//! The client's side of an operation: which node to ask, when to retry, and what a response means for the outcome.
//!
//! ```text
//!   read      ask a node ──no response──► ask another node, until the time limit
//!   change    greet a node, unless its process is known ──► send once ──no response──► the outcome is unknown
//! ```
//!
//! A change is sent only once: a second attempt would be a separate write, which could overwrite other writes made in
//! between. [`Caller`] is pure. The [`client`](super::client) passes replies and timeouts to it; tests do so without a
//! network.

use std::collections::BTreeMap;
use std::time::Duration;

use shakedown_workloads::Outcome;

use crate::clients::route::Route;
use crate::consensus::raft::NodeId;
use crate::runtime::tuning::Retries;

use super::Holds;
use super::cell::Value;
use super::message::{Ask, CellAnswer, Change, Reply, Request};
use super::version::Context;

/// The time to wait for a node's response before [`Caller::timeout`].
pub(crate) const ATTEMPT: Duration = Duration::from_millis(240);
/// The reason for a change that failed because another write came first.
pub const CONFLICT: &str = "another write came first";
/// The time limit of a read including retries, and of the search for a node that accepts a change.
pub(crate) const PATIENCE: Duration = Duration::from_millis(900);

/// An operation requested by a workload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Call {
    /// Read the values of a key.
    Read {
        /// The key.
        key: u32,
        /// If true, read only the contacted node's own copy, provided that it is a replica of the key. No other node is
        /// tried.
        local: bool,
    },
    /// Replace the value of a key, or delete it.
    Write {
        /// The key.
        key: u32,
        /// The new value; `None` deletes the key.
        value: Option<i64>,
    },
    /// Replace the value of a key if it is the expected one.
    Cas {
        /// The key.
        key: u32,
        /// The expected value; `None` if the key must be unset.
        expected: Option<i64>,
        /// The new value.
        new: i64,
    },
    /// Add to a counter.
    Count {
        /// The key.
        key: u32,
        /// The amount, which can be negative.
        by: i64,
    },
    /// Add an element to a set.
    Insert {
        /// The key.
        key: u32,
        /// The element.
        element: i64,
    },
    /// Remove an element from a set.
    Remove {
        /// The key.
        key: u32,
        /// The element.
        element: i64,
    },
}

impl Call {
    fn key(self) -> u32 {
        match self {
            Call::Read { key, .. }
            | Call::Write { key, .. }
            | Call::Cas { key, .. }
            | Call::Count { key, .. }
            | Call::Insert { key, .. }
            | Call::Remove { key, .. } => key,
        }
    }
}

/// The driver's next action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send this request to a node, and wait for its reply or for [`ATTEMPT`].
    Send(NodeId, Request),
    /// The operation is complete. Only reads return values.
    Done(Outcome<Vec<Value>>),
}

/// The state of a client, which runs one operation at a time.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Caller {
    client: u32,
    nodes: u8,
    route: Route,
    holds: Holds,
    /// The node that receives the next request.
    home: NodeId,
    /// The process that each node runs, as far as it has identified itself.
    lives: BTreeMap<NodeId, u32>,
    /// The time of the latest stamp that the client has seen.
    seen: u64,
    /// The context of the latest read of each key, for the write that replaces it.
    contexts: BTreeMap<u32, Context>,
    /// The number of the last request.
    number: u64,
    pending: Option<Pending>,
    pub(super) retries: Retries,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Pending {
    call: Call,
    stage: Stage,
    until: Duration,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Stage {
    Read,
    /// This change can be sent once the node has identified its process.
    Greet(Change),
    Change,
}

impl Caller {
    /// Creates a client from its number, the number of clients that it has replaced, the node that it asks first, and the
    /// number of nodes to choose from. With only one, it never asks another node.
    pub fn new((client, session): (u32, u32), home: NodeId, nodes: u8, holds: Holds) -> Caller {
        Caller {
            client,
            nodes,
            route: Route::default(),
            holds,
            home,
            lives: BTreeMap::new(),
            seen: 0,
            contexts: BTreeMap::new(),
            number: u64::from(session) << 32,
            pending: None,
            retries: Retries::default(),
        }
    }

    /// Follows a route instead of choosing nodes at random.
    #[must_use]
    pub fn with_route(self, route: Route) -> Caller {
        Caller { home: route.nearest().unwrap_or(self.home), route, ..self }
    }

    /// The node that receives the next request.
    pub fn home(&self) -> NodeId {
        self.home
    }

    /// Sends future requests to this node.
    pub(crate) fn ask_at(&mut self, node: NodeId) {
        self.route.take_declined();
        self.home = node;
    }

    /// Returns true if requests can be sent to other nodes.
    pub(crate) fn can_switch(&self) -> bool {
        self.nodes > 1
    }

    /// Sends future requests to another node, the next one of the route if there is one. `choose` provides a random
    /// number and is called only if there is a choice.
    pub(crate) fn switch_node(&mut self, choose: impl FnOnce() -> u64) {
        if self.can_switch() {
            let others = u64::from(self.nodes) - 1;
            let random = || ((u64::from(self.home) + 1 + choose() % others) % (others + 1)) as NodeId;
            self.home = self.route.after(self.home).unwrap_or_else(random);
        }
    }

    /// Starts an operation. An unfinished one is abandoned.
    pub fn begin(&mut self, call: Call, now: Duration) -> Step {
        self.home = self.route.take_declined().unwrap_or(self.home);
        match (call, self.holds) {
            (Call::Write { key, value }, holds) => {
                // Only siblings depend on what the client has read before.
                if holds != Holds::Siblings {
                    self.contexts.remove(&key);
                }
                self.put(call, value.map(Value::Int), now)
            }
            (Call::Cas { expected, new, .. }, _) => {
                self.change(call, Change::Cas(expected.map(Value::Int), Value::Int(new)), now)
            }
            (Call::Count { by, .. }, Holds::Merged) => self.change(call, Change::Count(by), now),
            (Call::Insert { element, .. }, Holds::Merged) => self.change(call, Change::Add(element), now),
            (Call::Remove { element, .. }, Holds::Merged) => self.change(call, Change::Remove(element), now),
            // Other data types lack this change, so it becomes a read followed by a write.
            (Call::Read { .. } | Call::Count { .. } | Call::Insert { .. } | Call::Remove { .. }, _) => {
                self.pending = Some(Pending { call, stage: Stage::Read, until: now + self.retries.patience(PATIENCE) });
                self.read(call)
            }
        }
    }

    /// Handles a reply. Returns `None` if it does not belong to the last request. `choose` provides a random number if
    /// another node must be selected.
    pub fn reply(&mut self, reply: &Reply, now: Duration, choose: impl FnOnce() -> u64) -> Option<Step> {
        if reply.number != self.number {
            return None;
        }
        let pending = self.pending.take()?;
        self.lives.insert(reply.node, reply.life);
        if let CellAnswer::Done(Some(stamp)) | CellAnswer::Found { stamp: Some(stamp), .. } = &reply.answer {
            self.seen = self.seen.max(stamp.time);
        }
        Some(self.proceed(pending, Some(&reply.answer), now, choose))
    }

    /// Handles the absence of a reply within [`ATTEMPT`]. `choose` provides a random number if another node must be
    /// selected.
    pub fn timeout(&mut self, now: Duration, choose: impl FnOnce() -> u64) -> Step {
        match self.pending.take() {
            Some(pending) => self.proceed(pending, None, now, choose),
            None => Step::Done(Outcome::Fail("nothing was asked".to_owned())),
        }
    }

    fn proceed(
        &mut self,
        pending: Pending,
        answer: Option<&CellAnswer>,
        now: Duration,
        choose: impl FnOnce() -> u64,
    ) -> Step {
        let Pending { call, stage, until } = pending;
        match (stage, answer) {
            (Stage::Read, Some(CellAnswer::Found { values, context, .. })) => {
                self.contexts.insert(call.key(), context.clone());
                self.found(call, values, now)
            }
            (Stage::Read, _) => {
                if answer.is_some() {
                    self.route.declined_by(self.home);
                }
                if !matches!(call, Call::Read { local: true, .. }) {
                    self.switch_node(choose);
                }
                if now < until {
                    self.pending = Some(Pending { call, stage: Stage::Read, until });
                    return self.read(call);
                }
                Step::Done(match call {
                    Call::Read { .. } => Outcome::Info("timeout".to_owned()),
                    _ => Outcome::Fail("it could not be read, and was not written".to_owned()),
                })
            }
            (Stage::Greet(change), _) => {
                if answer.is_none() {
                    self.switch_node(choose);
                }
                self.greet_or_ask(Pending { call, stage: Stage::Greet(change), until }, now)
            }
            (Stage::Change, Some(answer)) => Step::Done(match answer {
                CellAnswer::Done(_) => Outcome::Ok(Vec::new()),
                CellAnswer::Refused => Outcome::Fail("it was refused".to_owned()),
                CellAnswer::Conflict => Outcome::Fail(CONFLICT.to_owned()),
                CellAnswer::Greeting => Outcome::Info("the node restarted".to_owned()),
                _ => Outcome::Info("too few replicas answered".to_owned()),
            }),
            (Stage::Change, None) => {
                self.switch_node(choose);
                Step::Done(Outcome::Info("timeout".to_owned()))
            }
        }
    }

    /// Completes a read, which was either the whole operation or the first half of a change.
    fn found(&mut self, call: Call, values: &[Value], now: Duration) -> Step {
        let value = match call {
            Call::Count { by, .. } => Value::Int(number(values).unwrap_or_default() + by),
            Call::Insert { element, .. } => {
                let mut all = elements(values);
                all.push(element);
                Value::List(all)
            }
            Call::Remove { element, .. } => {
                let mut all = elements(values);
                all.retain(|held| *held != element);
                Value::List(all)
            }
            Call::Read { .. } | Call::Write { .. } | Call::Cas { .. } => {
                return Step::Done(Outcome::Ok(values.to_vec()));
            }
        };
        self.put(call, Some(value), now)
    }

    /// Replaces the values that this client has read.
    fn put(&mut self, call: Call, value: Option<Value>, now: Duration) -> Step {
        let context = self.contexts.get(&call.key()).cloned().unwrap_or_default();
        self.change(call, Change::Put(value, context), now)
    }

    fn change(&mut self, call: Call, change: Change, now: Duration) -> Step {
        self.greet_or_ask(
            Pending { call, stage: Stage::Greet(change), until: now + self.retries.patience(PATIENCE) },
            now,
        )
    }

    fn greet_or_ask(&mut self, mut pending: Pending, now: Duration) -> Step {
        let key = pending.call.key();
        let ask = match (self.lives.get(&self.home).copied(), &mut pending.stage) {
            (Some(life), Stage::Greet(change)) => {
                let ask = Ask::Change(change.clone(), life);
                pending.stage = Stage::Change;
                ask
            }
            _ if now >= pending.until => return Step::Done(Outcome::Fail("no node answered".to_owned())),
            _ => Ask::Greeting,
        };
        self.pending = Some(pending);
        self.ask(key, ask)
    }

    fn read(&mut self, call: Call) -> Step {
        self.ask(call.key(), Ask::Read { local: matches!(call, Call::Read { local: true, .. }) })
    }

    fn ask(&mut self, key: u32, ask: Ask) -> Step {
        self.number += 1;
        Step::Send(self.home, Request { client: self.client, number: self.number, key, ask, seen: self.seen })
    }
}

/// Returns the integer value of a key. Among siblings, all clients choose the greatest.
pub fn number(values: &[Value]) -> Option<i64> {
    let number = |value: &Value| if let Value::Int(number) = value { Some(*number) } else { None };
    values.iter().filter_map(number).max()
}

/// Returns the elements of a set, combined from all siblings.
pub fn elements(values: &[Value]) -> Vec<i64> {
    let mut all = Vec::new();
    for value in values {
        match value {
            Value::Int(element) => all.push(*element),
            Value::List(elements) => all.extend_from_slice(elements),
        }
    }
    // Each list is nearly sorted, and this sort merges sorted runs.
    all.sort();
    all.dedup();
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    const AT: Duration = Duration::from_secs(1);

    fn caller(holds: Holds) -> Caller {
        Caller::new((7, 0), 0, 3, holds)
    }

    /// Unwraps a step that sends a request.
    fn sent(step: Step) -> (NodeId, Request) {
        match step {
            Step::Send(node, request) => (node, request),
            Step::Done(outcome) => panic!("the operation is complete: {outcome:?}"),
        }
    }

    fn answer(caller: &mut Caller, (node, request): &(NodeId, Request), answer: CellAnswer) -> Step {
        let reply = Reply { number: request.number, node: *node, life: 5, answer };
        caller.reply(&reply, AT, || 0).expect("it answers the last request")
    }

    fn found(values: Vec<Value>) -> CellAnswer {
        CellAnswer::Found { values, context: Context::default(), stamp: None, collected: 0 }
    }

    #[test]
    fn a_read_tries_other_nodes_until_the_time_limit() {
        let mut caller = caller(Holds::Register);
        let first = sent(caller.begin(Call::Read { key: 1, local: false }, AT));
        let second = sent(caller.timeout(AT + ATTEMPT, || 1));
        assert_eq!((first.0, second.0), (0, 2));
        let late = Reply { number: first.1.number, node: 0, life: 5, answer: found(Vec::new()) };
        assert_eq!(caller.reply(&late, AT, || 0), None);
        assert_eq!(caller.timeout(AT + PATIENCE, || 0), Step::Done(Outcome::Info("timeout".to_owned())));
    }

    #[test]
    fn a_client_with_a_route_leaves_only_silent_nodes_for_good() {
        let mut caller = caller(Holds::Register).with_route(Route::new(vec![2, 1, 0]));
        let read = Call::Read { key: 1, local: false };
        let first = sent(caller.begin(read, AT));
        let second = sent(caller.timeout(AT, || 0));
        let third = sent(answer(&mut caller, &second, CellAnswer::Refused));
        answer(&mut caller, &third, found(Vec::new()));
        assert_eq!([first.0, second.0, third.0, sent(caller.begin(read, AT)).0], [2, 1, 0, 1]);
    }

    #[test]
    fn a_change_is_sent_once_to_a_known_process() {
        let mut caller = caller(Holds::Register);
        let greeting = sent(caller.begin(Call::Write { key: 1, value: Some(4) }, AT));
        assert_eq!(greeting.1.ask, Ask::Greeting);
        let change = sent(answer(&mut caller, &greeting, CellAnswer::Greeting));
        assert!(matches!(change.1.ask, Ask::Change(Change::Put(Some(Value::Int(4)), _), 5)));
        assert!(matches!(caller.timeout(AT, || 0), Step::Done(Outcome::Info(_))));
        // The client has switched to another node, whose process it does not know.
        assert_eq!(sent(caller.begin(Call::Write { key: 1, value: None }, AT)).1.ask, Ask::Greeting);
    }

    #[test]
    fn without_native_sets_an_insert_is_a_read_and_a_write() {
        let mut caller = caller(Holds::Register);
        let read = sent(caller.begin(Call::Insert { key: 1, element: 4 }, AT));
        let change = sent(answer(&mut caller, &read, found(vec![Value::List(vec![2])])));
        let Ask::Change(Change::Put(Some(Value::List(all)), _), 5) = &change.1.ask else { panic!("{change:?}") };
        assert_eq!(*all, [2, 4]);
        assert_eq!(answer(&mut caller, &change, CellAnswer::Done(None)), Step::Done(Outcome::Ok(Vec::new())));
    }
}
