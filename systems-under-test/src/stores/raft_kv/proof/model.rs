//! The specification of the state machine, which runs once over the committed log (thesis §6.3).

use std::collections::BTreeMap;
use std::fmt;
use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashSet};

use crate::consensus::raft::Index;
use crate::consensus::raft::proof::RaftProof;
use crate::consensus::raft::proof::lemmas::STATE_MACHINE_SAFETY;
use crate::runtime::proof::{Step, require};
use crate::runtime::tuning::{Switch, Tuning};
use crate::stores::raft_kv::message::{Command, Reply, StoreAnswer, StoreOperation, Value};
use crate::stores::store::machine::{MAX_SESSIONS, Machine, SESSION_TIMEOUT};

/// The number of sessions that are compared for each applied entry, on average. Larger tables are compared less often.
const SESSIONS_PER_ENTRY: usize = 16;

/// A value in constant space. The checkers of the history compare whole lists.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub enum Outline {
    Nothing,
    Int(i64),
    List { length: usize, last: i64 },
}

impl Outline {
    pub fn of(value: Option<&Value>) -> Outline {
        match value {
            None => Outline::Nothing,
            Some(Value::Int(value)) => Outline::Int(*value),
            Some(Value::List(list)) => Outline::List { length: list.len(), last: list.last().copied().unwrap_or(0) },
        }
    }
}

impl fmt::Display for Outline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outline::Nothing => f.write_str("nil"),
            Outline::Int(value) => write!(f, "{value}"),
            Outline::List { length: 0, .. } => f.write_str("an empty list"),
            Outline::List { length, last } => write!(f, "a list of {length} that ends in {last}"),
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Answer {
    Done(Outline),
    Session(u64),
    NoSession,
    Mismatch,
}

impl Answer {
    /// `None` for an answer that no entry has.
    fn of(answer: &StoreAnswer) -> Option<Answer> {
        match answer {
            StoreAnswer::Done(value) => Some(Answer::Done(Outline::of(value.as_ref()))),
            StoreAnswer::Session(session) => Some(Answer::Session(*session)),
            StoreAnswer::NoSession => Some(Answer::NoSession),
            StoreAnswer::Mismatch => Some(Answer::Mismatch),
            StoreAnswer::Redirect(_) | StoreAnswer::Refused => None,
        }
    }
}

#[derive(Clone)]
pub struct Model {
    has_sessions: bool,
    tuning: Tuning,
    /// For each committed index from 0 on.
    effects: Vec<Effect>,
    keys: BTreeMap<u32, Key>,
    sessions: BTreeMap<u64, Session>,
    /// The digests of all sessions, combined with exclusive or.
    table_digest: u64,
    clock: u64,
    /// No session expires up to this time.
    first_expiry: u64,
    /// With the session and the sequence number of the request.
    answers: FxHashSet<(u64, u64, Answer)>,
}

#[derive(Clone, Copy, Default)]
struct Effect {
    key: Option<u32>,
    sessions: usize,
    table_digest: u64,
    clock: u64,
}

#[derive(Clone, Default)]
struct Key {
    value: Option<Value>,
    versions: Vec<(Index, Outline)>,
}

#[derive(Clone, Copy, Hash)]
struct Session {
    /// The number of the last write, and its answer.
    sequence: u64,
    answer: Option<Answer>,
    active: u64,
}

impl Session {
    fn digest(self, id: u64) -> u64 {
        FxBuildHasher.hash_one((id, self))
    }
}

impl Model {
    pub fn new(has_sessions: bool, tuning: Tuning) -> Model {
        Model {
            has_sessions,
            tuning,
            effects: vec![Effect::default()],
            keys: BTreeMap::new(),
            sessions: BTreeMap::new(),
            table_digest: 0,
            clock: 0,
            first_expiry: if tuning.has(Switch::LargeTables) { u64::MAX } else { 0 },
            answers: FxHashSet::default(),
        }
    }

    /// Applies the entries that were committed since the last call.
    pub fn follow(&mut self, raft: &mut RaftProof<Command>) {
        while let Some((index, command)) = raft.next_committed() {
            let key = command.and_then(|command| self.apply(index, command));
            let sessions = self.sessions.len();
            self.effects.push(Effect { key, sessions, table_digest: self.table_digest, clock: self.clock });
        }
    }

    /// Returns the key of the command.
    fn apply(&mut self, index: Index, Command { session, sequence, operation, at }: Command) -> Option<u32> {
        self.advance_clock(at);
        let key = key_of(&operation);

        let answer = match self.sessions.get(&session).copied() {
            _ if operation == StoreOperation::OpenSession => self.open(index),
            None if self.has_sessions => Answer::NoSession,
            None => self.perform(index, key?, operation),
            Some(mut known) => {
                known.active = self.clock;
                let is_read = matches!(operation, StoreOperation::Read { .. });
                if !is_read && sequence <= known.sequence {
                    // A retry has the answer of its first copy.
                    self.set_session(session, known);
                    return key;
                }

                let answer = self.perform(index, key?, operation);
                if !is_read {
                    known.sequence = sequence;
                    known.answer = Some(answer);
                }
                self.set_session(session, known);
                answer
            }
        };
        self.answers.insert((session, sequence, answer));
        key
    }

    fn set_session(&mut self, id: u64, session: Session) {
        let replaced = self.sessions.insert(id, session);
        self.table_digest ^= session.digest(id) ^ replaced.map_or(0, |replaced| replaced.digest(id));
    }

    fn advance_clock(&mut self, at: u64) {
        self.clock = self.clock.max(at);
        if self.clock > self.first_expiry {
            let expired = self.sessions.extract_if(.., |_, session| session.active + SESSION_TIMEOUT < self.clock);
            expired.for_each(|(id, session)| self.table_digest ^= session.digest(id));

            let oldest = self.sessions.values().map(|session| session.active).min();
            self.first_expiry = oldest.unwrap_or(self.clock) + SESSION_TIMEOUT;
        }
    }

    fn open(&mut self, index: Index) -> Answer {
        if self.sessions.len() >= self.tuning.capacity(MAX_SESSIONS)
            && let Some((&id, &idle)) = self.sessions.iter().min_by_key(|(_, session)| session.active)
        {
            self.sessions.remove(&id);
            self.table_digest ^= idle.digest(id);
        }

        let answer = Answer::Session(index);
        self.set_session(index, Session { sequence: 0, answer: Some(answer), active: self.clock });
        answer
    }

    fn perform(&mut self, index: Index, key: u32, operation: StoreOperation) -> Answer {
        let Key { value, versions } = self.keys.entry(key).or_default();
        match (operation, &mut *value) {
            (StoreOperation::Read { .. }, _) => return Answer::Done(Outline::of(value.as_ref())),
            (StoreOperation::Write { value: new, .. }, _) => *value = Some(new),
            (
                StoreOperation::Cas { expected, new, .. }
                | StoreOperation::ConditionalWrite { expected, value: new, .. },
                held,
            ) if *held == expected => *value = Some(new),
            (StoreOperation::Append { element, .. }, None) => *value = Some(Value::List(vec![element])),
            (StoreOperation::Append { element, .. }, Some(Value::List(list))) => list.push(element),
            _ => return Answer::Mismatch,
        }

        versions.push((index, Outline::of(value.as_ref())));
        Answer::Done(Outline::Nothing)
    }

    pub fn reaches(&self, index: Index) -> bool {
        index < self.effects.len() as Index
    }

    pub fn value_at(&self, key: u32, index: Index) -> Outline {
        let versions = self.keys.get(&key).map_or(&[][..], |key| &key.versions);
        let earlier = &versions[..versions.partition_point(|(at, _)| *at <= index)];
        earlier.last().map_or(Outline::Nothing, |(_, value)| *value)
    }

    pub fn has_answer(&self, reply: &Reply) -> bool {
        Answer::of(&reply.answer).is_some_and(|answer| self.answers.contains(&(reply.session, reply.sequence, answer)))
    }

    /// Judges a machine that has moved from one index to a later one, by entries or by a snapshot.
    pub fn judge_machine(&self, machine: &Machine, before: Index, index: Index, step: &mut Step) {
        let Some(effects @ [.., last]) = self.effects.get(before as usize + 1..=index as usize) else { return };
        require!(
            step,
            STATE_MACHINE_SAFETY,
            machine.sessions().len() == last.sessions,
            "has a table of sessions of size {} at index {index}, where the committed log yields size {}",
            machine.sessions().len(),
            last.sessions
        );
        require!(
            step,
            STATE_MACHINE_SAFETY,
            machine.clock() == last.clock,
            "has another time for its sessions at index {index} than the committed log yields"
        );

        let period = (1 + last.sessions / SESSIONS_PER_ENTRY) as Index;
        require!(
            step,
            STATE_MACHINE_SAFETY,
            before / period == index / period || table_digest_of(machine) == last.table_digest,
            "has a session at index {index} with another request, answer or time than the committed log yields"
        );

        let keys: &mut dyn Iterator<Item = u32> = if effects.len() < self.keys.len() {
            &mut effects.iter().filter_map(|effect| effect.key)
        } else {
            &mut self.keys.keys().copied()
        };
        for key in keys {
            let held = Outline::of(machine.read(key));
            let expected = self.value_at(key, index);
            require!(
                step,
                STATE_MACHINE_SAFETY,
                held == expected,
                "has {held} for key {key} at index {index}, where the committed log yields {expected}"
            );
        }
    }
}

fn table_digest_of(machine: &Machine) -> u64 {
    let digests = machine.sessions().iter().map(|(id, held)| {
        Session { sequence: held.sequence, answer: Answer::of(&held.answer), active: held.active }.digest(*id)
    });
    digests.fold(0, |all, digest| all ^ digest)
}

fn key_of(operation: &StoreOperation) -> Option<u32> {
    match *operation {
        StoreOperation::Read { key }
        | StoreOperation::Write { key, .. }
        | StoreOperation::Cas { key, .. }
        | StoreOperation::Append { key, .. }
        | StoreOperation::ConditionalWrite { key, .. } => Some(key),
        StoreOperation::OpenSession | StoreOperation::Flag(_) => None,
    }
}
