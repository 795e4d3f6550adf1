//! The client sessions of a coordinator: each request is executed once, and the last answer is kept for resending.

use shakedown_workloads::txn::Step;

use crate::runtime::decide;
use crate::system::Address;

use super::super::Protocol;
use super::super::message::{Age, Ask, Reason, Reply, Request, TransactionAnswer, TransactionId};
use super::super::output::{Context, Output, TransactionEvent};
use super::{Coordinator, EXECUTION, OpenTransaction};

/// The maximum number of open transactions. Further ones are refused at once, so that the client can try another node.
pub const OPEN: usize = 2_048;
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

impl Coordinator {
    /// Handles a client's request.
    pub fn request(&mut self, from: Address, request: Request, context: &mut Context) {
        let Request { client, sequence, part, transaction, age, ask } = request;
        let key = (client, sequence, part);
        let session = self.sessions.get(&client);
        if let Some(named) = transaction.filter(|named| session.is_none_or(|session| session.named != Some(*named))) {
            // An earlier process began it, or the client's session was dropped.
            if !self.open.contains_key(&named) {
                self.reply(&from, key, None, TransactionAnswer::Over(self.has_committed(named)), context);
            }
            return;
        }
        let known = session.map(|session| (session.sequence, session.part));
        if known >= Some((sequence, part)) {
            // A duplicate, or the client has missed the answer.
            let repeated = session.filter(|_| known == Some((sequence, part)));
            if let Some((answer, named)) = repeated.and_then(|session| Some((session.answer.clone()?, session.named))) {
                self.reply(&from, key, named, answer, context);
            }
            return;
        }
        let id = session.and_then(|session| session.id);
        match transaction {
            None => {
                // The client has given up its previous transaction.
                id.into_iter().for_each(|id| self.give_up(id, Reason::Asked, context));
                self.begin(from, key, (age, ask), context);
            }
            Some(_) => {
                if let Some(session) = self.sessions.get_mut(&client) {
                    (session.part, session.address, session.answer) = (part, from, None);
                }
                self.go_on((client, sequence), id, ask, context);
            }
        }
    }

    fn begin(
        &mut self,
        from: Address,
        (client, sequence, part): (u64, u32, u8),
        (age, ask): (Age, Ask),
        context: &mut Context,
    ) {
        let Ask::Steps(steps) = ask else { return };
        if self.open.len() >= context.tuning.capacity(OPEN) {
            context.tell(TransactionEvent::Aborted(Reason::Busy));
            return self.reply(
                &from,
                (client, sequence, part),
                None,
                TransactionAnswer::Aborted(Reason::Busy),
                context,
            );
        }
        if self.sessions.len() >= context.tuning.capacity(SESSIONS) {
            self.drop_idle_sessions();
        }
        self.sessions.insert(client, Session { sequence, part, address: from, answer: None, id: None, named: None });
        let mut open = OpenTransaction::new((client, sequence), age, context.clock(), context.now);
        open.until = context.now + context.retries.before_timeout(EXECUTION);
        self.take_steps(open, steps, context);
    }

    /// Drops the older half of the sessions without an open transaction, so that few requests pay for the search.
    fn drop_idle_sessions(&mut self) {
        let idle = |(client, session): (&u64, &Session)| match session.id {
            Some(id) if self.open.contains_key(&id) => None,
            id => Some((id, *client)),
        };
        let mut idle: Vec<_> = self.sessions.iter().filter_map(idle).collect();
        idle.sort_unstable();
        for (_, client) in &idle[..idle.len() / 2] {
            self.sessions.remove(client);
        }
    }

    fn go_on(&mut self, client: (u64, u32), id: Option<TransactionId>, ask: Ask, context: &mut Context) {
        let Some(id) = id.filter(|id| self.open.contains_key(id)) else {
            return self.answer(client, TransactionAnswer::Aborted(Reason::Timeout), context);
        };
        match ask {
            Ask::Steps(steps) => self.more_steps(id, steps, context),
            Ask::Commit => self.commit(id, context),
            Ask::Abort => self.give_up(id, Reason::Asked, context),
        }
    }

    fn more_steps(&mut self, id: TransactionId, steps: Vec<Step>, context: &mut Context) {
        if let Some(mut open) = self.open.remove(&id) {
            open.until = context.now + context.retries.before_timeout(EXECUTION);
            self.continue_steps(id, open, steps, context);
        }
    }

    /// Returns true if a closed transaction has committed, and `None` if that is unknown. Only two-phase commit records
    /// all commits of several shards at the coordinator, so only there does a missing record mean an abort.
    fn has_committed(&self, id: TransactionId) -> Option<bool> {
        let has_committed = self.committed.tell(id)?;
        (has_committed || matches!(self.settings.protocol, Protocol::TwoPhase(_))).then_some(has_committed)
    }

    /// Answers the client's last request, unless that is already answered.
    #[track_caller]
    pub(super) fn answer(&mut self, (client, sequence): (u64, u32), answer: TransactionAnswer, context: &mut Context) {
        let Some(session) = self.sessions.get_mut(&client).filter(|session| session.sequence == sequence) else {
            return;
        };
        if session.answer.is_none() {
            session.answer = Some(answer.clone());
            session.named = session.named.or(session.id);
            let (to, part, named) = (session.address.clone(), session.part, session.named);
            self.reply(&to, (client, sequence, part), named, answer, context);
        }
    }

    #[track_caller]
    fn reply(
        &self,
        to: &Address,
        (client, sequence, part): (u64, u32, u8),
        transaction: Option<TransactionId>,
        answer: TransactionAnswer,
        context: &mut Context,
    ) {
        let reply = Reply { client, sequence, part, node: self.me, transaction, answer };
        context.out.push(Output::Reply(to.clone(), decide::send(reply)));
    }
}
