//! The client sessions of a coordinator: each request is executed once, and the last answer is kept for resending.

use std::time::Duration;

use shakedown_workloads::txn::Step;

use crate::runtime::decide;
use crate::system::Address;

use super::super::Protocol;
use super::super::message::{Age, Ask, Reason, Reply, Request, TransactionAnswer, TransactionId};
use super::super::output::{Context, Output, TransactionEvent};
use super::{Coordinator, EXECUTION, OpenTransaction};

/// The maximum number of open transactions. Further ones are refused at once, so that the client can try another node.
pub(crate) const OPEN: usize = 2_048;
/// The maximum number of sessions. A client whose session was dropped can still begin transactions.
const SESSIONS: usize = 2 * OPEN;

/// A client's last request.
#[derive(Clone, Debug, Hash)]
pub(super) struct Session {
    sequence: u32,
    part: u8,
    address: Address,
    answer: Option<TransactionAnswer>,
    /// The current attempt. Its identifier changes when the transaction starts over.
    pub id: Option<TransactionId>,
    /// The identifier that the client was given.
    named: Option<TransactionId>,
}

/// The client of a transaction, and the client's number for its attempt.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Requester {
    pub client: u64,
    sequence: u32,
}

impl Requester {
    /// Matches no session, because clients count their attempts from 1.
    pub(crate) const NOBODY: Requester = Requester { client: 0, sequence: 0 };
}

/// The fields of a request that its reply repeats, so that the client can match the two.
#[derive(Clone, Copy)]
struct RequestId {
    client: u64,
    sequence: u32,
    part: u8,
}

impl RequestId {
    fn requester(self) -> Requester {
        Requester { client: self.client, sequence: self.sequence }
    }
}

impl Coordinator {
    /// Handles a client's request.
    pub(crate) fn request(&mut self, from: Address, request: Request, context: &mut Context) {
        let Request { client, sequence, part, transaction, age, ask } = request;
        let request = RequestId { client, sequence, part };
        let session = self.sessions.get(&client);

        // Only the first request of a transaction has no identifier. A later one does not match the session if an
        // earlier process began the transaction, or if the session was dropped or has begun another transaction.
        let id_given_to_client = session.and_then(|session| session.named);
        if let Some(id) = transaction
            && id_given_to_client != Some(id)
        {
            return self.report_if_over(&from, request, id, context);
        }

        // A duplicate, or the client has missed the answer. The request must not be executed twice.
        if let Some(session) = session
            && (sequence, part) <= (session.sequence, session.part)
        {
            return self.repeat_answer(&from, request, session, context);
        }

        let current = session.and_then(|session| session.id);
        if transaction.is_some() {
            self.continue_transaction(from, request, current, ask, context);
        } else {
            // A client runs one transaction at a time, so it has given up its previous one.
            if let Some(previous) = current {
                self.abort_before_vote(previous, Reason::Asked, context);
            }
            self.begin_transaction(from, request, age, ask, context);
        }
    }

    /// Tells a client the outcome of a transaction that no session belongs to. While the transaction is open, the
    /// client gets no answer, and asks again.
    fn report_if_over(&self, to: &Address, request: RequestId, id: TransactionId, context: &mut Context) {
        if !self.open.contains_key(&id) {
            self.reply(to, request, None, TransactionAnswer::Over(self.has_committed(id)), context);
        }
    }

    /// Returns true if a closed transaction has committed, and `None` if that is unknown.
    fn has_committed(&self, id: TransactionId) -> Option<bool> {
        let is_recorded_as_committed = self.committed.tell(id)?;
        if is_recorded_as_committed {
            return Some(true);
        }

        // In two-phase commit, the coordinator records every commit that it decides, so no record means an abort. In
        // the other protocols, the transaction may have committed without a record here.
        match self.settings.protocol {
            Protocol::TwoPhase(_) => Some(false),
            Protocol::ThreePhase | Protocol::ReplicatedLog | Protocol::PaxosCommit => None,
        }
    }

    /// Sends the answer to the session's last request again. The client no longer waits for answers to older ones.
    fn repeat_answer(&self, to: &Address, request: RequestId, session: &Session, context: &mut Context) {
        let is_last_request = request.sequence == session.sequence && request.part == session.part;
        if is_last_request && let Some(answer) = &session.answer {
            self.reply(to, request, session.named, answer.clone(), context);
        }
    }

    /// Handles the first request of a transaction: opens the transaction, and sends its steps to the shards. `age` is
    /// its priority in lock conflicts.
    fn begin_transaction(&mut self, from: Address, request: RequestId, age: Age, ask: Ask, context: &mut Context) {
        // Clients never begin with a commit or an abort, so such a request is ignored.
        let Ask::Steps(steps) = ask else { return };

        let is_overloaded = self.open.len() >= context.tuning.capacity(OPEN);
        if is_overloaded {
            context.tell(TransactionEvent::Aborted(Reason::Busy));
            return self.reply(&from, request, None, TransactionAnswer::Aborted(Reason::Busy), context);
        }

        let id = self.next_id();
        self.start_session(from, request, id, context);

        let snapshot = context.clock();
        let mut open = OpenTransaction::new(request.requester(), age, snapshot, context.now);
        open.deadline = execution_deadline(context);
        self.start_round(id, open, steps, context);
    }

    /// Remembers the first request of transaction `id`, in place of the client's previous session.
    fn start_session(&mut self, from: Address, request: RequestId, id: TransactionId, context: &Context) {
        if self.sessions.len() >= context.tuning.capacity(SESSIONS) {
            self.drop_idle_sessions();
        }

        let RequestId { client, sequence, part } = request;
        let session = Session { sequence, part, address: from, answer: None, id: Some(id), named: None };
        self.sessions.insert(client, session);
    }

    /// Drops the older half of the sessions without an open transaction. Dropping many at once keeps this scan rare.
    fn drop_idle_sessions(&mut self) {
        let mut idle = Vec::new();
        for (client, session) in &self.sessions {
            let is_active = session.id.is_some_and(|id| self.open.contains_key(&id));
            if !is_active {
                idle.push((session.id, *client));
            }
        }

        // Identifiers grow with time, so the oldest sessions sort first.
        idle.sort_unstable();
        for (_, client) in &idle[..idle.len() / 2] {
            self.sessions.remove(client);
        }
    }

    /// Handles a later request of a transaction. `current` is the attempt that the client's session belongs to.
    fn continue_transaction(
        &mut self,
        from: Address,
        request: RequestId,
        current: Option<TransactionId>,
        ask: Ask,
        context: &mut Context,
    ) {
        // This request becomes the session's last one, and has no answer yet.
        if let Some(session) = self.sessions.get_mut(&request.client) {
            session.part = request.part;
            session.address = from;
            session.answer = None;
        }

        let Some(id) = current.filter(|id| self.open.contains_key(id)) else {
            // The transaction was aborted between two requests of the client.
            return self.answer(request.requester(), TransactionAnswer::Aborted(Reason::Timeout), context);
        };
        match ask {
            Ask::Steps(steps) => self.start_next_round(id, steps, context),
            Ask::Commit => self.start_commit(id, context),
            Ask::Abort => self.abort_before_vote(id, Reason::Asked, context),
        }
    }

    fn start_next_round(&mut self, id: TransactionId, steps: Vec<Step>, context: &mut Context) {
        if let Some(mut open) = self.open.remove(&id) {
            open.deadline = execution_deadline(context);
            self.start_round(id, open, steps, context);
        }
    }

    /// Answers the client's last request, unless that is already answered or belongs to another attempt.
    #[track_caller]
    pub(super) fn answer(&mut self, requester: Requester, answer: TransactionAnswer, context: &mut Context) {
        let Requester { client, sequence } = requester;
        let Some(session) = self.sessions.get_mut(&client) else { return };
        let awaits_answer = session.sequence == sequence && session.answer.is_none();
        if !awaits_answer {
            return;
        }

        session.answer = Some(answer.clone());
        // The client keeps the identifier of the first answer, even if the transaction starts over later.
        if session.named.is_none() {
            session.named = session.id;
        }

        let to = session.address.clone();
        let request = RequestId { client, sequence, part: session.part };
        let id_given_to_client = session.named;
        self.reply(&to, request, id_given_to_client, answer, context);
    }

    #[track_caller]
    fn reply(
        &self,
        to: &Address,
        request: RequestId,
        transaction: Option<TransactionId>,
        answer: TransactionAnswer,
        context: &mut Context,
    ) {
        let RequestId { client, sequence, part } = request;
        let reply = Reply { client, sequence, part, node: self.me, transaction, answer };
        context.out.push(Output::Reply(to.clone(), decide::send(reply)));
    }
}

/// Returns the time by which the shards must have executed steps that start now. If clients have a retry policy, the
/// limit is shorter than their timeout, so that they still hear of the abort.
fn execution_deadline(context: &Context) -> Duration {
    context.now + context.retries.before_timeout(EXECUTION)
}
