//! The specification of the state machine, which runs once over the committed log (thesis §6.3).

use std::collections::BTreeMap;
use std::fmt;
use std::hash::BuildHasher;

use rustc_hash::{FxBuildHasher, FxHashSet};

use super::RequestId;
use crate::consensus::raft::Index;
use crate::consensus::raft::proof::RaftProof;
use crate::consensus::raft::proof::lemmas::STATE_MACHINE_SAFETY;
use crate::runtime::proof::{Step, require};
use crate::runtime::tuning::{Switch, Tuning};
use crate::stores::raft_kv::message::{Command, StoreAnswer, StoreOperation, Value};
use crate::stores::store::machine::{MAX_SESSIONS, Machine, SESSION_TIMEOUT};

/// The number of sessions that are compared for each applied entry, on average. Larger tables are compared less often.
const SESSIONS_PER_ENTRY: usize = 16;

/// A value in constant space. The checkers of the history compare whole lists.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Outline {
    Nothing,
    Int(i64),
    List { length: usize, last: i64 },
}

impl Outline {
    pub(crate) fn new(value: Option<&Value>) -> Outline {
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
    /// Returns `None` for a redirect or a refusal, which are never the result of applying an entry.
    fn from_answer(answer: &StoreAnswer) -> Option<Answer> {
        match answer {
            StoreAnswer::Done(value) => Some(Answer::Done(Outline::new(value.as_ref()))),
            StoreAnswer::Session(session) => Some(Answer::Session(*session)),
            StoreAnswer::NoSession => Some(Answer::NoSession),
            StoreAnswer::Mismatch => Some(Answer::Mismatch),
            StoreAnswer::Redirect(_) | StoreAnswer::Refused => None,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Model {
    /// If false, a request without a session is executed instead of rejected.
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
    earliest_expiry: u64,
    /// The results of all committed entries.
    answers: FxHashSet<(RequestId, Answer)>,
}

/// The key that an entry concerns, and a summary of the sessions after that entry.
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
    /// In the order of the log.
    versions: Vec<Version>,
}

#[derive(Clone, Copy)]
struct Version {
    written_at: Index,
    value: Outline,
}

#[derive(Clone, Copy, Hash)]
struct Session {
    /// The number of the last write, and its answer.
    sequence: u64,
    answer: Option<Answer>,
    /// The time of the last request.
    active: u64,
}

impl Session {
    fn digest(self, id: u64) -> u64 {
        FxBuildHasher.hash_one((id, self))
    }
}

impl Model {
    pub(crate) fn new(has_sessions: bool, tuning: Tuning) -> Model {
        let sessions_expire = !tuning.has(Switch::LargeTables);
        Model {
            has_sessions,
            tuning,
            effects: vec![Effect::default()],
            keys: BTreeMap::new(),
            sessions: BTreeMap::new(),
            table_digest: 0,
            clock: 0,
            earliest_expiry: if sessions_expire { 0 } else { u64::MAX },
            answers: FxHashSet::default(),
        }
    }

    /// Applies the entries that were committed since the last call.
    pub(crate) fn apply_committed(&mut self, raft: &mut RaftProof<Command>) {
        while let Some((index, command)) = raft.next_committed() {
            let mut key = None;
            if let Some(command) = command {
                key = key_of(&command.operation);
                self.apply(index, command);
            }

            let sessions = self.sessions.len();
            self.effects.push(Effect { key, sessions, table_digest: self.table_digest, clock: self.clock });
        }
    }

    /// Applies a committed command, and records its result, with which replies are compared later.
    fn apply(&mut self, index: Index, Command { session, sequence, operation, at }: Command) {
        self.advance_clock(at);

        let request = RequestId { session, sequence };
        if let Some(answer) = self.execute(index, request, operation) {
            self.answers.insert((request, answer));
        }
    }

    /// Executes a committed operation under the rules for client sessions, and returns its result. Returns `None` if
    /// the operation is skipped, as a retried write is.
    fn execute(&mut self, index: Index, request: RequestId, operation: StoreOperation) -> Option<Answer> {
        if operation == StoreOperation::OpenSession {
            return Some(self.open_session(index));
        }

        if let Some(&session) = self.sessions.get(&request.session) {
            return self.execute_in_session(index, request, session, operation);
        }

        // The session has expired, was evicted or never existed, so a retry cannot be told from a new request. Only
        // the mode without sessions takes the risk of applying an operation twice.
        if self.has_sessions {
            return Some(Answer::NoSession);
        }
        self.apply_to_key(index, operation)
    }

    /// Executes an operation and updates its session. Returns `None` for a retried write or an operation without a key.
    fn execute_in_session(
        &mut self,
        index: Index,
        request: RequestId,
        mut session: Session,
        operation: StoreOperation,
    ) -> Option<Answer> {
        session.active = self.clock;

        // A write must take effect only once, so its retry only keeps the session alive. A read can safely run again.
        let is_read = matches!(operation, StoreOperation::Read { .. });
        let is_retry = !is_read && request.sequence <= session.sequence;
        if is_retry {
            self.set_session(request.session, session);
            return None;
        }

        let answer = self.apply_to_key(index, operation)?;
        if !is_read {
            session.sequence = request.sequence;
            session.answer = Some(answer);
        }
        self.set_session(request.session, session);
        Some(answer)
    }

    /// Inserts or replaces a session, and keeps `table_digest` up to date.
    fn set_session(&mut self, id: u64, session: Session) {
        // XOR is its own inverse, so this removes the replaced session from the table's digest.
        if let Some(replaced) = self.sessions.insert(id, session) {
            self.table_digest ^= replaced.digest(id);
        }
        self.table_digest ^= session.digest(id);
    }

    /// Moves the clock to an entry's timestamp, but never backwards: the clocks of successive leaders can differ.
    fn advance_clock(&mut self, at: u64) {
        self.clock = self.clock.max(at);
        if self.clock > self.earliest_expiry {
            self.expire_sessions();
        }
    }

    /// Removes the sessions that were idle for too long, and computes the earliest time at which another can expire.
    fn expire_sessions(&mut self) {
        let expired = self.sessions.extract_if(.., |_, session| session.active + SESSION_TIMEOUT < self.clock);
        for (id, session) in expired {
            self.table_digest ^= session.digest(id);
        }

        let oldest = self.sessions.values().map(|session| session.active).min();
        self.earliest_expiry = oldest.unwrap_or(self.clock) + SESSION_TIMEOUT;
    }

    /// Opens a session, whose id is the `index` of the entry that opens it.
    fn open_session(&mut self, index: Index) -> Answer {
        if self.sessions.len() >= self.tuning.capacity(MAX_SESSIONS) {
            self.evict_idlest_session();
        }

        let answer = Answer::Session(index);
        self.set_session(index, Session { sequence: 0, answer: Some(answer), active: self.clock });
        answer
    }

    fn evict_idlest_session(&mut self) {
        let Some((&id, &idlest)) = self.sessions.iter().min_by_key(|(_, session)| session.active) else { return };
        self.sessions.remove(&id);
        self.table_digest ^= idlest.digest(id);
    }

    /// Applies an operation to its key and returns the result, or `None` for an operation without a key.
    fn apply_to_key(&mut self, index: Index, operation: StoreOperation) -> Option<Answer> {
        let key = key_of(&operation)?;
        let Key { value, versions } = self.keys.entry(key).or_default();

        match operation {
            StoreOperation::Read { .. } => return Some(Answer::Done(Outline::new(value.as_ref()))),
            StoreOperation::Write { value: new, .. } => *value = Some(new),
            StoreOperation::Cas { expected, new, .. }
            | StoreOperation::ConditionalWrite { expected, value: new, .. } => {
                if *value != expected {
                    return Some(Answer::Mismatch);
                }
                *value = Some(new);
            }
            StoreOperation::Append { element, .. } => match value {
                None => *value = Some(Value::List(vec![element])),
                Some(Value::List(list)) => list.push(element),
                Some(Value::Int(_)) => return Some(Answer::Mismatch),
            },
            StoreOperation::OpenSession | StoreOperation::Flag(_) => return None,
        }

        // Only a successful write gets here. Its answer carries no value.
        versions.push(Version { written_at: index, value: Outline::new(value.as_ref()) });
        Some(Answer::Done(Outline::Nothing))
    }

    /// True if the model has applied the entry at this index.
    pub(crate) fn has_applied(&self, index: Index) -> bool {
        index < self.effects.len() as Index
    }

    /// The value of a key after the entry at an index.
    pub(crate) fn value_at(&self, key: u32, index: Index) -> Outline {
        let Some(Key { versions, .. }) = self.keys.get(&key) else { return Outline::Nothing };

        let first_later = versions.partition_point(|version| version.written_at <= index);
        match versions[..first_later].last() {
            Some(version) => version.value,
            None => Outline::Nothing,
        }
    }

    /// True if a committed entry of the request has this result.
    pub(crate) fn has_answer(&self, request: RequestId, answer: &StoreAnswer) -> bool {
        let Some(answer) = Answer::from_answer(answer) else { return false };
        self.answers.contains(&(request, answer))
    }

    /// Checks that a node's state machine equals the model at `index`. The node has just advanced from the index
    /// `before`, by applying entries or by loading a snapshot.
    pub(crate) fn judge_machine(&self, machine: &Machine, before: Index, index: Index, step: &mut Step) {
        // There is nothing to compare if the model has not reached `index`, or if the node has not advanced.
        let Some(effects) = self.effects.get(before as usize + 1..=index as usize) else { return };
        let Some(last) = effects.last() else { return };
        judge_sessions(machine, last, before, index, step);

        // Only the keys of the new entries can have changed. After a long jump, it is cheaper to compare all keys.
        if effects.len() < self.keys.len() {
            for key in effects.iter().filter_map(|effect| effect.key) {
                self.judge_key(machine, key, index, step);
            }
        } else {
            for &key in self.keys.keys() {
                self.judge_key(machine, key, index, step);
            }
        }
    }

    fn judge_key(&self, machine: &Machine, key: u32, index: Index, step: &mut Step) {
        let held = Outline::new(machine.read(key));
        let expected = self.value_at(key, index);
        require!(
            step,
            STATE_MACHINE_SAFETY,
            held == expected,
            "has {held} for key {key} at index {index}, where the committed log yields {expected}"
        );
    }
}

/// Compares the sessions of a machine that has moved from `before` to `index` with those of the model at `index`.
fn judge_sessions(machine: &Machine, expected: &Effect, before: Index, index: Index, step: &mut Step) {
    require!(
        step,
        STATE_MACHINE_SAFETY,
        machine.sessions().len() == expected.sessions,
        "has a table of sessions of size {} at index {index}, where the committed log yields size {}",
        machine.sessions().len(),
        expected.sessions
    );
    require!(
        step,
        STATE_MACHINE_SAFETY,
        machine.clock() == expected.clock,
        "has another time for its sessions at index {index} than the committed log yields"
    );

    // Computing the digest visits every session. To keep the cost per entry constant, the digests are compared only
    // when the index crosses a multiple of `period`, which grows with the table.
    let period = (1 + expected.sessions / SESSIONS_PER_ENTRY) as Index;
    let crosses_period = before / period != index / period;
    if crosses_period {
        require!(
            step,
            STATE_MACHINE_SAFETY,
            table_digest_of(machine) == expected.table_digest,
            "has a session at index {index} with another request, answer or time than the committed log yields"
        );
    }
}

/// The digest of a node's sessions, computed like the model's `table_digest`.
fn table_digest_of(machine: &Machine) -> u64 {
    let mut table_digest = 0;
    for (id, held) in machine.sessions().iter() {
        let session =
            Session { sequence: held.sequence, answer: Answer::from_answer(&held.answer), active: held.active };
        table_digest ^= session.digest(*id);
    }
    table_digest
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
