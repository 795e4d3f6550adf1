//! The client's side of an operation: which node to ask, in which session, when to retry, and what a response means for
//! the outcome.
//!
//! ```text
//!   begin ──► Send ──reply──► Done
//!             ▲  │
//!     timeout │  │ reply: no leader known
//!             │  ▼
//!             Pause
//! ```
//!
//! This is a pure state machine: time and random numbers are arguments. `client` drives it.

use std::time::Duration;

use shakedown_workloads::Outcome;

use crate::clients::route::Route;
use crate::consensus::raft::{Index, NodeId};
use crate::runtime::tuning::{Retries, Switch, Tuning};

use super::Flaw;
use super::message::{Reply, Request, StoreAnswer, StoreOperation, Value};

/// The time to wait for a response from one node.
pub(crate) const ATTEMPT: Duration = Duration::from_millis(120);
/// The delay before a retry while no leader is known.
const PAUSE: Duration = Duration::from_millis(20);
/// The time limit of an operation, including retries.
pub(crate) const PATIENCE: Duration = Duration::from_millis(900);

/// The reason given when a compare-and-set finds another value.
pub(crate) const MISMATCH: &str = "it held another value";

/// The facts about a system that its clients must know.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Options {
    /// Reads go through the log, like writes. Other reads need no session, and stay with one node as long as it responds.
    pub logs_reads: bool,
    /// Retries are not recognised and can be applied twice.
    pub without_sessions: bool,
    /// A planted defect.
    pub flaw: Option<Flaw>,
}

/// The driver's next action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Send this request to a node. If no reply completes it within [`ATTEMPT`], call [`Caller::timeout`].
    Send(NodeId, Request),
    /// Wait for this long, then call [`Caller::timeout`].
    Pause(Duration),
    /// The operation is complete.
    Done(Outcome<Option<Value>>),
}

/// The state of a client, which runs one operation at a time. Requests go to the presumed leader. Reads that bypass the
/// log stay with one node as long as it responds, even if writes have moved to another.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Caller {
    /// Identifies the client in requests without a session. No other client has this number.
    number: u64,
    nodes: NodeId,
    route: Route,
    options: Options,
    session: Option<u64>,
    /// The number of sessions requested so far.
    sessions: u64,
    /// The number of the last operation in the session.
    sequence: u64,
    /// The number of requests made without a session. It is never reset, since a late response could then match a newer
    /// request.
    sessionless: u64,
    leader: NodeId,
    /// The node that receives reads.
    home: NodeId,
    /// True once a node that does not lead has answered a read. Only a client with a route notes it.
    followers_read: bool,
    /// The node that must receive the next operation first, if given.
    first: Option<NodeId>,
    /// The latest log index whose effect the client has seen.
    seen: Index,
    call: Option<Call>,
    pub(super) retries: Retries,
    pub(super) tuning: Tuning,
}

/// The operation in progress.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Call {
    operation: StoreOperation,
    until: Duration,
    /// The request for the operation, or for the session that it needs.
    request: Request,
    /// The node that was asked last; `None` during a pause.
    asked: Option<NodeId>,
    /// The number of earlier attempts with this request.
    earlier: u32,
    /// The last node that was taken from the route, and not named by a redirect.
    routed: Option<NodeId>,
}

impl Caller {
    /// Creates a client that first contacts `home`. `number` must be unique among all clients, including replaced ones.
    pub fn new(number: u64, nodes: NodeId, options: Options, home: NodeId) -> Caller {
        Caller {
            // Session numbers are log indices, which never reach the highest bit.
            number: 1 << 63 | number,
            nodes,
            route: Route::default(),
            options,
            session: None,
            sessions: 0,
            sequence: 0,
            sessionless: 0,
            leader: home,
            home,
            followers_read: false,
            first: None,
            seen: 0,
            call: None,
            retries: Retries::default(),
            tuning: Tuning::default(),
        }
    }

    /// Follows a route instead of choosing nodes at random.
    #[must_use]
    pub fn with_route(self, route: Route) -> Caller {
        let home = route.nearest().unwrap_or(self.home);
        Caller { route, home, leader: home, ..self }
    }

    /// Starts an operation. The previous one must be complete.
    pub fn begin(&mut self, operation: StoreOperation, now: Duration) -> Step {
        self.home = self.route.take_declined().unwrap_or(self.home);
        self.request(operation, now + self.retries.patience(PATIENCE), now)
    }

    /// Handles a reply. Returns `None` if it does not belong to the current request.
    pub fn reply(&mut self, reply: &Reply, now: Duration) -> Option<Step> {
        let bypasses_log = self.bypasses_log();
        let call = self.call.as_mut()?;
        if (reply.session, reply.sequence) != (call.request.session, call.request.sequence) {
            return None;
        }
        let leader = match &reply.answer {
            StoreAnswer::Redirect(leader) => *leader,
            // An earlier copy of the request may have been accepted. Only a retry can tell.
            StoreAnswer::Refused => None,
            answer => {
                self.seen = self.seen.max(reply.index);
                self.followers_read |= bypasses_log && !reply.leads && !self.route.is_empty();
                if bypasses_log && reply.leads && self.tuning.has(Switch::SharedRoutes) {
                    self.leader = reply.node;
                }
                return Some(self.conclude(answer, now));
            }
        };
        if bypasses_log && (leader.is_none() || self.followers_read) {
            self.route.declined_by(reply.node);
        }
        // A redirect from a node asked earlier says nothing about the current one.
        if call.asked != Some(reply.node) {
            return None;
        }
        let Some(leader) = leader.filter(|leader| *leader != reply.node) else {
            call.asked = None;
            return Some(Step::Pause(self.retries.pause(PAUSE)));
        };
        call.earlier += 1;
        *self.target() = leader;
        Some(self.attempt(now))
    }

    /// Handles the end of an attempt or a pause by asking another node: the next one of the route, or else one
    /// selected with the random number `choice`.
    pub fn timeout(&mut self, now: Duration, choice: u64) -> Step {
        let nodes = u64::from(self.nodes);
        let step = 1 + choice % (nodes.max(2) - 1);
        let failed = *self.target();
        let routed = self.next_on_route(failed);
        *self.target() = routed.unwrap_or(((u64::from(failed) + step) % nodes) as NodeId);

        // Otherwise a read and a write would each wait for the silent node, unless the mode logs its reads.
        if self.tuning.has(Switch::SharedRoutes) && self.call.as_ref().is_some_and(|call| call.asked.is_some()) {
            let next = *self.target();
            for node in [&mut self.home, &mut self.leader].into_iter().filter(|node| **node == failed) {
                *node = next;
            }
        }

        if let Some(call) = &mut self.call {
            call.earlier += 1;
            call.routed = routed;
        }
        self.attempt(now)
    }

    /// Handles answers that contradict each other by asking again. A client with a route keeps its node, which has not
    /// failed.
    pub(crate) fn contradiction(&mut self, now: Duration) -> Step {
        if self.route.is_empty() { Step::Pause(Duration::ZERO) } else { self.attempt(now) }
    }

    /// Redirects do not move the position on the route. Otherwise a deposed leader and the follower after it could keep
    /// a client between them.
    fn next_on_route(&self, failed: NodeId) -> Option<NodeId> {
        let position = self.call.as_ref().and_then(|call| call.routed).unwrap_or(failed);
        self.route.after(position).filter(|next| *next != failed).or(self.route.after(failed))
    }

    /// Sends the next operation to this node first.
    pub(crate) fn ask_first(&mut self, node: NodeId) {
        self.first = Some(node);
    }

    /// Sends reads to the node that answered the last write from now on.
    pub(crate) fn read_at_leader(&mut self) {
        self.home = self.leader;
    }

    /// Sends an operation, or first requests the session that it needs.
    fn request(&mut self, operation: StoreOperation, until: Duration, now: Duration) -> Step {
        // A read that bypasses the log needs no session.
        let is_logged = !matches!(operation, StoreOperation::Read { .. }) || self.options.logs_reads;
        let request = match self.session {
            None if is_logged && !self.options.without_sessions => {
                self.sessions += 1;
                self.sequence = 0;
                let session = self.sessions << 48 | self.number;
                Request { session, sequence: 0, operation: StoreOperation::OpenSession, at_least: 0 }
            }
            None => {
                self.sessionless += 1;
                let (session, sequence) = (self.number, self.sessionless);
                Request { session, sequence, operation: operation.clone(), at_least: self.seen }
            }
            Some(session) => {
                self.sequence += 1;
                Request { session, sequence: self.sequence, operation: operation.clone(), at_least: self.seen }
            }
        };
        self.call = Some(Call { operation, until, request, asked: None, earlier: 0, routed: None });
        if let Some(node) = self.first.take() {
            *self.target() = node;
        }
        self.attempt(now)
    }

    /// Sends the request to its target, unless the operation has timed out.
    fn attempt(&mut self, now: Duration) -> Step {
        let node = *self.target();
        let Some(call) = &mut self.call else { return Step::Done(Outcome::Fail("nothing was asked".to_owned())) };
        if now < call.until {
            call.asked = Some(node);
            return Step::Send(node, call.request.clone());
        }
        let outcome = match call.request.operation {
            StoreOperation::OpenSession => Outcome::Fail(NO_SESSION.to_owned()),
            _ => Outcome::Info("timeout".to_owned()),
        };
        self.call = None;
        Step::Done(outcome)
    }

    /// The node for the current request: reads and writes can have different ones.
    fn target(&mut self) -> &mut NodeId {
        if self.bypasses_log() { &mut self.home } else { &mut self.leader }
    }

    /// True if the current request is a read that does not go through the log.
    fn bypasses_log(&self) -> bool {
        let is_read =
            self.call.as_ref().is_some_and(|call| matches!(call.request.operation, StoreOperation::Read { .. }));
        is_read && !self.options.logs_reads
    }

    /// Derives the outcome from an answer other than a redirect.
    fn conclude(&mut self, answer: &StoreAnswer, now: Duration) -> Step {
        let Some(Call { operation, until, request, earlier, .. }) = self.call.take() else {
            return Step::Done(Outcome::Fail("nothing was asked".to_owned()));
        };
        if request.operation == StoreOperation::OpenSession {
            let StoreAnswer::Session(session) = answer else {
                return Step::Done(Outcome::Fail(NO_SESSION.to_owned()));
            };
            self.session = Some(*session);
            return self.request(operation, until, now);
        }
        let is_read = matches!(operation, StoreOperation::Read { .. });
        let info = |why: &str| Outcome::Info(why.to_owned());
        Step::Done(match answer {
            StoreAnswer::Done(value) => Outcome::Ok(value.clone()),
            // Without sessions, an earlier copy of the request may have written the value: the client retried it, or
            // the network duplicated the datagram.
            StoreAnswer::Mismatch if self.options.without_sessions => info("another copy of it may have been done"),
            StoreAnswer::Mismatch => Outcome::Fail(MISMATCH.to_owned()),
            // This copy of the request had no effect, but the network may have delivered another before the session
            // expired (thesis §6.3).
            StoreAnswer::NoSession => {
                self.session = None;
                let repeats = self.options.flaw == Some(Flaw::LostSessionMeansUndone) && earlier == 0;
                if repeats && !is_read {
                    tracing::info!(event = "defect-bit");
                }
                if repeats || is_read {
                    return self.request(operation, until, now);
                }
                info("its session has ended")
            }
            StoreAnswer::Refused | StoreAnswer::Session(_) | StoreAnswer::Redirect(_) => {
                info("the answer makes no sense")
            }
        })
    }
}

const NO_SESSION: &str = "no session began in time";

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1);

    fn write(value: i64) -> StoreOperation {
        StoreOperation::Write { key: 1, value: Value::Int(value) }
    }

    const LOGGED: Options = Options { logs_reads: true, without_sessions: false, flaw: None };

    fn caller(options: Options) -> Caller {
        Caller::new(5, 3, options, 0)
    }

    /// A node's answer to a request.
    fn answer(node: NodeId, request: &Request, answer: StoreAnswer) -> Reply {
        let Request { session, sequence, .. } = *request;
        Reply { session, sequence, node, term: 1, leads: true, index: 9, answer }
    }

    fn sent(step: Step) -> (NodeId, Request) {
        let Step::Send(node, request) = step else { panic!("{step:?} sends no request") };
        (node, request)
    }

    /// A client with a write in progress, in session 7.
    fn writing(options: Options) -> (Caller, Request) {
        let mut caller = caller(options);
        let (node, open) = sent(caller.begin(write(3), NOW));
        assert_eq!(open.operation, StoreOperation::OpenSession);
        let (_, request) = sent(caller.reply(&answer(node, &open, StoreAnswer::Session(7)), NOW).unwrap());
        (caller, request)
    }

    #[test]
    fn thesis_6_3_a_retry_repeats_session_and_sequence_number() {
        let (mut caller, first) = writing(LOGGED);
        assert_eq!((first.session, first.sequence, &first.operation), (7, 1, &write(3)));
        let (other, again) = sent(caller.timeout(NOW + ATTEMPT, 0));
        assert_eq!((other, &again), (1, &first));
        let done = caller.reply(&answer(0, &again, StoreAnswer::Done(None)), NOW + ATTEMPT);
        assert_eq!(done, Some(Step::Done(Outcome::Ok(None))), "the first attempt was applied");
        let (_, next) = sent(caller.begin(write(4), NOW));
        assert_eq!((next.session, next.sequence, next.at_least), (7, 2, 9));
    }

    #[test]
    fn thesis_6_3_the_outcome_of_a_write_is_unknown_if_its_session_expired() {
        for flaw in [None, Some(Flaw::LostSessionMeansUndone)] {
            let (mut caller, request) = writing(Options { flaw, ..LOGGED });
            let lost = caller.reply(&answer(0, &request, StoreAnswer::NoSession), NOW).unwrap();
            assert_eq!(matches!(lost, Step::Done(Outcome::Info(_))), flaw.is_none(), "{lost:?}");
        }
        // A read may be repeated.
        let (mut caller, request) = writing(LOGGED);
        caller.reply(&answer(0, &request, StoreAnswer::Done(None)), NOW);
        let (_, read) = sent(caller.begin(StoreOperation::Read { key: 1 }, NOW));
        let (_, open) = sent(caller.reply(&answer(0, &read, StoreAnswer::NoSession), NOW).unwrap());
        assert_eq!(open.operation, StoreOperation::OpenSession);
    }

    #[test]
    fn replies_to_other_requests_are_ignored() {
        let (mut caller, request) = writing(LOGGED);
        let older = Request { sequence: 0, ..request.clone() };
        assert_eq!(caller.reply(&answer(0, &older, StoreAnswer::Done(None)), NOW), None);
        assert_eq!(caller.reply(&answer(1, &request, StoreAnswer::Redirect(None)), NOW), None, "node 1 was not asked");
        assert_eq!(caller.reply(&answer(0, &request, StoreAnswer::Redirect(None)), NOW), Some(Step::Pause(PAUSE)));
        assert_eq!(sent(caller.timeout(NOW, 1)).0, 2);
        assert_eq!(sent(caller.reply(&answer(2, &request, StoreAnswer::Redirect(Some(1))), NOW).unwrap()).0, 1);
    }

    #[test]
    fn timeouts_follow_the_route_past_a_deposed_leader() {
        let mut caller = caller(LOGGED).with_route(Route::new(vec![2, 0, 1]));
        let (nearest, open) = sent(caller.begin(write(3), NOW));
        assert_eq!((nearest, sent(caller.timeout(NOW, 1)).0), (2, 0));
        assert_eq!(sent(caller.reply(&answer(0, &open, StoreAnswer::Redirect(Some(2))), NOW).unwrap()).0, 2);
        assert_eq!([(); 2].map(|()| sent(caller.timeout(NOW, 1)).0), [1, 2]);
    }

    #[test]
    fn local_reads_return_to_a_near_node_that_knew_no_leader() {
        let mut caller = caller(Options::default()).with_route(Route::new(vec![2, 0, 1]));
        let (_, read) = sent(caller.begin(StoreOperation::Read { key: 1 }, NOW));
        caller.reply(&answer(2, &read, StoreAnswer::Redirect(None)), NOW);
        assert_eq!(sent(caller.timeout(NOW, 1)).0, 0);
        caller.reply(&answer(0, &read, StoreAnswer::Done(None)), NOW);
        assert_eq!(sent(caller.begin(StoreOperation::Read { key: 1 }, NOW)).0, 2);
    }

    #[test]
    fn a_refused_request_is_repeated() {
        let (mut caller, request) = writing(LOGGED);
        assert_eq!(caller.reply(&answer(0, &request, StoreAnswer::Refused), NOW), Some(Step::Pause(PAUSE)));
        assert_eq!(sent(caller.timeout(NOW, 0)).1, request);
    }

    #[test]
    fn without_sessions_a_mismatch_has_an_unknown_outcome() {
        let mut caller = caller(Options { without_sessions: true, ..LOGGED });
        let cas = StoreOperation::Cas { key: 1, expected: None, new: Value::Int(1) };
        let (_, request) = sent(caller.begin(cas, NOW));
        let met = caller.reply(&answer(0, &request, StoreAnswer::Mismatch), NOW);
        assert!(matches!(met, Some(Step::Done(Outcome::Info(_)))), "{met:?}");
    }

    #[test]
    fn at_the_time_limit_only_a_request_never_sent_has_failed() {
        let mut caller = caller(LOGGED);
        caller.begin(write(3), NOW);
        assert_eq!(caller.timeout(NOW + PATIENCE, 0), Step::Done(Outcome::Fail(NO_SESSION.to_owned())));
        let (mut caller, _) = writing(LOGGED);
        assert_eq!(caller.timeout(NOW + PATIENCE, 0), Step::Done(Outcome::Info("timeout".to_owned())));
    }

    #[test]
    fn reads_that_bypass_the_log_need_no_session_and_stay_with_one_node() {
        let mut caller = caller(Options::default());
        let (node, read) = sent(caller.begin(StoreOperation::Read { key: 1 }, NOW));
        assert_eq!((node, read.sequence), (0, 1));
        caller.reply(&answer(0, &read, StoreAnswer::Done(None)), NOW);
        sent(caller.begin(write(3), NOW));
        assert_eq!(sent(caller.timeout(NOW, 1)).0, 2);
        assert_eq!(sent(caller.begin(StoreOperation::Read { key: 1 }, NOW)).0, 0);
    }
}
