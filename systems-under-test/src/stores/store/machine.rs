//! The replicated state machine: values by key, and the client sessions that prevent retried writes from being applied
//! twice (thesis §6.3).

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Flaw;
use super::message::{Command, StoreAnswer, StoreOperation, Value};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::{Switch, Tuning};

/// The idle time after which a session expires, in milliseconds of the leaders' clocks.
pub(crate) const SESSION_TIMEOUT: u64 = 3_000;
/// The maximum number of sessions. Beyond it, the one that has been idle longest is removed.
pub(crate) const MAX_SESSIONS: usize = 16_384;

/// The number of sessions up to which snapshots are taken at the usual interval.
const USUAL_SESSIONS: u64 = 256;

/// The state machine. Equal logs lead to equal states.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Machine {
    state: State,
    /// The time of the latest operation and the number of each session, so that expiry needs no search.
    by_activity: BTreeSet<(u64, u64)>,
    without_sessions: bool,
    flaw: Option<Flaw>,
    pub(crate) tuning: Tuning,
}

/// The part that is stored in snapshots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct State {
    values: BTreeMap<u32, Value>,
    sessions: BTreeMap<u64, Session>,
    /// The latest time recorded in an entry.
    clock: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Session {
    /// The number of the latest operation.
    pub sequence: u64,
    pub answer: StoreAnswer,
    /// The time of the latest operation.
    pub active: u64,
}

/// The result of applying an entry.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Applied {
    /// The response to the client. `None` for an abandoned operation, that is, if a later one of the same client was
    /// applied before it.
    pub answer: Option<StoreAnswer>,
    /// The changed key and a digest of its new value.
    pub change: Option<(u32, i64)>,
    /// True if the entry was a retry and had no effect.
    pub repeated: bool,
    /// The number of sessions that expired.
    pub expired: usize,
    /// True if a planted defect changed the result.
    pub defect_triggered: bool,
}

impl Machine {
    /// Creates an empty state machine. Without sessions, retried operations are applied again.
    pub fn new(without_sessions: bool, flaw: Option<Flaw>) -> Machine {
        let without_sessions = without_sessions || flaw == Some(Flaw::NoClientSessions);
        Machine {
            state: State::default(),
            by_activity: BTreeSet::new(),
            without_sessions,
            flaw,
            tuning: Tuning::default(),
        }
    }

    /// The value of a key.
    pub fn read(&self, key: u32) -> Option<&Value> {
        self.state.values.get(&key)
    }

    pub(crate) fn clock(&self) -> u64 {
        self.state.clock
    }

    pub(crate) fn sessions(&self) -> &BTreeMap<u64, Session> {
        &self.state.sessions
    }

    /// The least number of entries between two snapshots. It grows with the sessions, which every snapshot copies, so
    /// that the work for each entry stays constant.
    pub(crate) fn snapshot_interval(&self, usual: u64) -> u64 {
        usual.max(usual * self.state.sessions.len() as u64 / USUAL_SESSIONS)
    }

    /// Applies the log entry at `index`. An operation of a session is applied once and its answer stored. `local` is
    /// the time on this node's clock; only a planted defect uses it.
    pub fn apply(&mut self, index: u64, command: &Command, local: u64) -> Applied {
        let Command { session, sequence, operation, at } = command;
        self.state.clock = self.state.clock.max(*at);
        let clock = self.state.clock;
        let (expired, defect_triggered) = if self.flaw == Some(Flaw::SessionExpiryLocal) {
            let right = self.ended_at(clock);
            let expired = self.expire(local);
            (expired, expired != right)
        } else {
            (self.expire(clock), false)
        };
        let applied = Applied { expired, defect_triggered, ..Applied::default() };
        if *operation == StoreOperation::OpenSession {
            return Applied { answer: Some(self.open(index)), ..applied };
        }
        let known = self.state.sessions.get_mut(session);
        if known.is_none() && !self.without_sessions {
            decide::here();
            return Applied { answer: Some(StoreAnswer::NoSession), ..applied };
        }
        let latest = known.map(|known| {
            self.by_activity.remove(&(known.active, *session));
            self.by_activity.insert((clock, *session));
            known.active = clock;
            (known.sequence, known.answer.clone())
        });
        // A repeated read is executed again, which avoids storing its possibly long answer.
        if let StoreOperation::Read { .. } = operation {
            return Applied { answer: Some(self.perform(operation).0), ..applied };
        }
        let retried = latest.filter(|(last, _)| last >= sequence);
        if let (Some((last, answer)), false) = (&retried, self.without_sessions) {
            decide::here();
            return Applied { answer: (last == sequence).then(|| answer.clone()), repeated: true, ..applied };
        }
        decide::here();
        let (answer, change) = self.perform(operation);
        if let Some(known) = self.state.sessions.get_mut(session) {
            (known.sequence, known.answer) = (*sequence, answer.clone());
        }
        let defect_triggered = defect_triggered || retried.is_some() && self.flaw == Some(Flaw::NoClientSessions);
        Applied { answer: Some(answer), change, defect_triggered, ..applied }
    }

    fn open(&mut self, index: u64) -> StoreAnswer {
        if self.state.sessions.len() >= self.tuning.capacity(MAX_SESSIONS) {
            self.remove_longest_idle();
        }
        let session = Session { sequence: 0, answer: StoreAnswer::Session(index), active: self.state.clock };
        if let Some(replaced) = self.state.sessions.insert(index, session) {
            self.by_activity.remove(&(replaced.active, index));
        }
        self.by_activity.insert((self.state.clock, index));
        StoreAnswer::Session(index)
    }

    fn remove_longest_idle(&mut self) {
        if let Some((_, session)) = self.by_activity.pop_first() {
            self.state.sessions.remove(&session);
        }
    }

    /// The number of sessions that have expired at this time.
    fn ended_at(&self, now: u64) -> usize {
        // The other systems of a comparison do not forget idle clients either.
        if self.tuning.has(Switch::LargeTables) {
            return 0;
        }
        self.by_activity.iter().take_while(|(active, _)| active + SESSION_TIMEOUT < now).count()
    }

    fn expire(&mut self, now: u64) -> usize {
        let ended = self.ended_at(now);
        (0..ended).for_each(|_| self.remove_longest_idle());
        ended
    }

    fn perform(&mut self, operation: &StoreOperation) -> (StoreAnswer, Option<(u32, i64)>) {
        let values = &mut self.state.values;
        match operation {
            StoreOperation::Read { key } => (StoreAnswer::Done(values.get(key).cloned()), None),
            StoreOperation::Write { key, value } => {
                values.insert(*key, value.clone());
                (StoreAnswer::Done(None), Some((*key, value.digest())))
            }
            StoreOperation::Cas { key, expected, new } if values.get(key) == expected.as_ref() => {
                values.insert(*key, new.clone());
                (StoreAnswer::Done(None), Some((*key, new.digest())))
            }
            StoreOperation::Cas { .. } | StoreOperation::OpenSession => (StoreAnswer::Mismatch, None),
            // raft-kv replaces a conditional write before it gets here, and a flag changes no key.
            StoreOperation::ConditionalWrite { .. } | StoreOperation::Flag(_) => (StoreAnswer::Mismatch, None),
            StoreOperation::Append { key, element } => {
                let list = values.entry(*key).or_insert_with(|| Value::List(Vec::new()));
                match list {
                    Value::List(elements) => elements.push(*element),
                    Value::Int(_) => return (StoreAnswer::Mismatch, None),
                }
                (StoreAnswer::Done(None), Some((*key, list.digest())))
            }
        }
    }

    /// Serializes the state for a snapshot.
    pub fn encode(&self) -> Vec<u8> {
        decide::here();
        let mut state = self.state.clone();
        if self.flaw == Some(Flaw::SessionsNotInSnapshot) {
            state.sessions.clear();
        }
        postcard::to_vec(&state).expect("every state can be encoded")
    }

    /// Replaces the state with that of a snapshot. Returns false if it is malformed.
    pub fn restore(&mut self, state: &[u8]) -> bool {
        decide::here();
        match postcard::from_bytes(state) {
            Ok(state) => self.state = state,
            Err(_) => return false,
        }
        self.by_activity = self.state.sessions.iter().map(|(id, session)| (session.active, *id)).collect();
        true
    }
}

impl ShowState for Machine {
    fn show_state(&self, state: &mut ShownState) {
        state.table("data", "key", &self.state.values);
        state.table(
            "sessions",
            "",
            self.state.sessions.iter().map(|(id, session)| (id, ("request", session.sequence))),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn command(session: u64, sequence: u64, at: u64, operation: StoreOperation) -> Command {
        Command { session, sequence, operation, at }
    }

    fn write(session: u64, sequence: u64, value: i64) -> Command {
        command(session, sequence, 0, StoreOperation::Write { key: 1, value: Value::Int(value) })
    }

    fn machine(flaw: Option<Flaw>) -> Machine {
        let mut machine = Machine::new(false, flaw);
        for index in [7, 8] {
            machine.apply(index, &command(0, 0, 0, StoreOperation::OpenSession), 0);
        }
        machine
    }

    #[test]
    fn thesis_6_3_a_retried_write_is_applied_once() {
        let mut machine = machine(None);
        assert_eq!(machine.apply(10, &write(7, 1, 10), 0).change, Some((1, 10)));
        machine.apply(11, &write(8, 1, 20), 0);
        let retried = machine.apply(12, &write(7, 1, 10), 0);
        assert_eq!(retried, Applied { answer: Some(StoreAnswer::Done(None)), repeated: true, ..Applied::default() });
        assert_eq!(machine.read(1), Some(&Value::Int(20)));
    }

    #[test]
    fn a_retried_read_is_executed_again() {
        let mut machine = machine(None);
        let read = command(7, 1, 0, StoreOperation::Read { key: 1 });
        let before = machine.encode().len();
        assert_eq!(machine.apply(10, &read, 0).answer, Some(StoreAnswer::Done(None)));
        assert_eq!(machine.encode().len(), before);
        machine.apply(11, &write(8, 1, 20), 0);
        assert_eq!(machine.apply(12, &read, 0).answer, Some(StoreAnswer::Done(Some(Value::Int(20)))));
    }

    #[test]
    fn thesis_6_3_a_delayed_abandoned_operation_has_no_effect() {
        let mut machine = machine(None);
        machine.apply(10, &write(7, 2, 10), 0);
        let late = machine.apply(11, &write(7, 1, 5), 0);
        assert_eq!(late, Applied { answer: None, repeated: true, ..Applied::default() });
        assert_eq!(machine.read(1), Some(&Value::Int(10)));
    }

    #[test]
    fn thesis_6_3_sessions_expire_by_the_times_in_the_log() {
        let idle = |local| command(8, 1, SESSION_TIMEOUT + 1, StoreOperation::Read { key: local });
        for (flaw, local, expired) in [
            (None, 0, 2),
            (None, 9_999_999, 2),
            (Some(Flaw::SessionExpiryLocal), 0, 0),
            (Some(Flaw::SessionExpiryLocal), 9_999_999, 2),
        ] {
            let mut machine = machine(flaw);
            assert_eq!(machine.apply(10, &idle(1), local).expired, expired, "{flaw:?} at {local}");
            let told = machine.apply(11, &write(7, 1, 10), local).answer;
            assert_eq!(told == Some(StoreAnswer::NoSession), expired > 0);
        }
    }

    #[test]
    fn thesis_6_3_sessions_are_in_the_snapshot() {
        for (flaw, repeated) in [(None, true), (Some(Flaw::SessionsNotInSnapshot), false)] {
            let mut one = machine(flaw);
            one.apply(10, &write(7, 1, 10), 0);
            let mut other = Machine::new(false, flaw);
            assert!(other.restore(&one.encode()));
            assert_eq!(other.read(1), Some(&Value::Int(10)));
            assert_eq!(other.apply(11, &write(7, 1, 10), 0).repeated, repeated, "{flaw:?}");
        }
        assert!(!Machine::new(false, None).restore(&[255; 3]));
    }

    #[test]
    fn thousands_of_sessions_survive_a_snapshot_and_only_idle_ones_expire() {
        let mut one = Machine::new(false, None);
        for index in 1..=5_000 {
            one.apply(index, &command(0, 0, 0, StoreOperation::OpenSession), 0);
        }
        let read = |session, at| command(session, 1, at, StoreOperation::Read { key: 1 });
        for session in 1..=2_000 {
            assert_eq!(one.apply(5_000 + session, &read(session, 10), 0).answer, Some(StoreAnswer::Done(None)));
        }
        let mut other = Machine::new(false, None);
        assert!(other.restore(&one.encode()) && other == one);
        assert_eq!(other.apply(7_001, &read(1, SESSION_TIMEOUT + 1), 0).expired, 3_000);
    }

    #[test]
    fn cas_changes_only_the_expected_value() {
        let mut machine = machine(None);
        let mut cas = |sequence, expected: Option<i64>, new| {
            let operation = StoreOperation::Cas { key: 1, expected: expected.map(Value::Int), new: Value::Int(new) };
            machine.apply(10 + sequence, &command(7, sequence, 0, operation), 0)
        };
        assert_eq!(cas(1, None, 3).answer, Some(StoreAnswer::Done(None)));
        assert_eq!(cas(2, None, 4).answer, Some(StoreAnswer::Mismatch));
        assert_eq!(cas(3, Some(3), 4).change, Some((1, 4)));
    }

    #[test]
    fn appends_keep_their_order() {
        let mut machine = machine(None);
        for (sequence, element) in [(1, 5), (2, 3)] {
            machine.apply(10, &command(7, sequence, 0, StoreOperation::Append { key: 2, element }), 0);
        }
        assert_eq!(machine.read(2), Some(&Value::List(vec![5, 3])));
    }
}
