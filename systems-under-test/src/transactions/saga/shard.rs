//! The shard of a step. It applies and compensates each step at most once, whatever the order and number of messages.
//!
//! The effects of an order are kept for clients to read. The state of a saga's steps is dropped once its orchestrator
//! reports that the saga has ended; any later command for it must be a late copy, and is refused.

use std::collections::BTreeMap;

use litemap::LiteMap;
use shakedown_workloads::saga::{Effect, Step};

use super::Bug;
use super::message::{Command, Message, NodeId, Record, Response, SagaId, State};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

/// The maximum number of consecutive failures of a compensation.
pub(crate) const FAILURES: u8 = 3;

/// A trace event. The first two fields are the order and the step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum ShardEvent {
    /// A step took effect at this logical time.
    Done(u32, Step, u64),
    /// A step was compensated at this logical time.
    Compensated(u32, Step, u64),
    /// A compensation failed, and will be repeated.
    CompensationFailed(u32, Step),
    /// A step was to be compensated that had never been done.
    NothingToCompensate,
    /// A command arrived for a step that had already been compensated.
    CameLate,
    /// A planted defect took effect.
    DefectTriggered,
}

/// A step of a saga that hasn't ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct StepStatus {
    order: u32,
    state: State,
    /// The number of consecutive failures of its compensation.
    failures: u8,
}

/// The steps and effects of a shard.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Shard {
    steps: BTreeMap<(SagaId, Step), StepStatus>,
    /// By orchestrator.
    horizons: LiteMap<NodeId, SagaId>,
    /// The effects of each step of an order, with their logical times.
    effects: BTreeMap<(u32, Step), Vec<(u64, Effect)>>,
    /// The latest logical time seen.
    clock: u64,
    bug: Option<Bug>,
}

impl Shard {
    /// Creates an empty shard.
    pub(crate) fn new(bug: Option<Bug>) -> Shard {
        Shard { bug, ..Shard::default() }
    }

    /// Applies a record. Records must come in order.
    pub(crate) fn replay(&mut self, record: &Record) {
        let (order, step, effects) = match record {
            Record::Step(id, order, step, state, effects) => {
                self.steps.insert((*id, *step), StepStatus { order: *order, state: *state, failures: 0 });
                (*order, *step, effects)
            }
            Record::Effects(order, step, effects) => (*order, *step, effects),
            Record::Horizon(horizon) => return self.forget_before(*horizon),
            Record::Saga(..) => return,
        };
        if let Some((at, _)) = effects.last() {
            self.clock = self.clock.max(*at);
            self.effects.insert((order, step), effects.clone());
        }
    }

    /// Returns all effects with their logical time, true for done and false for compensated. A restarted node reports
    /// them again, because the previous process may have crashed before doing so.
    pub(crate) fn effects_found(&self) -> impl Iterator<Item = (u32, Step, u64, bool)> {
        self.effects.iter().flat_map(|((order, _), effects)| {
            effects.iter().map(|(at, effect)| match effect {
                Effect::Done(step) => (*order, *step, *at, true),
                Effect::Compensated(step) => (*order, *step, *at, false),
            })
        })
    }

    /// Returns the records for a checkpoint.
    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        let horizons = self.horizons.values().map(|horizon| Record::Horizon(*horizon));
        let effects =
            self.effects.iter().map(|((order, step), effects)| Record::Effects(*order, *step, effects.clone()));
        let steps = self.steps.iter().map(|((id, step), StepStatus { order, state, .. })| {
            Record::Step(*id, *order, *step, *state, self.effects(*order, *step))
        });
        horizons.chain(effects).chain(steps)
    }

    /// Returns the effects of a step, with their logical times.
    pub(crate) fn effects(&self, order: u32, step: Step) -> Vec<(u64, Effect)> {
        self.effects.get(&(order, step)).cloned().unwrap_or_default()
    }

    /// True if the current compensation of a step has failed.
    pub(crate) fn has_failed(&self, id: SagaId, step: Step) -> bool {
        self.steps.get(&(id, step)).is_some_and(|status| status.failures > 0)
    }

    fn forget_before(&mut self, horizon: SagaId) {
        let known = self.horizons.entry(horizon.orchestrator).or_default();
        if horizon > *known {
            *known = horizon;
            self.steps.retain(|(id, _), _| id.orchestrator != horizon.orchestrator || *id >= horizon);
        }
    }

    /// Handles a command. `fails` makes a compensation fail. Returns the answer and the record that must be durable
    /// before it is sent, or `None` if the saga has ended.
    pub(crate) fn receive(
        &mut self,
        message: Message,
        fails: bool,
        events: &mut Vec<ShardEvent>,
    ) -> Option<(Message, Response, Option<Record>)> {
        decide::here();
        let Message { id, order, step, command, refuses, clock, horizon } = message;
        self.clock = self.clock.max(clock) + 1;
        self.forget_before(horizon);
        let is_over = self.horizons.get(&id.orchestrator).is_some_and(|horizon| id < *horizon);
        // Planted defect: a late command can still execute a step that was compensated without having been done.
        let executes_late = self.bug == Some(Bug::CompensatesEmpty) && !self.effects.contains_key(&(order, step));
        if is_over && !executes_late {
            events.push(ShardEvent::CameLate);
            return None;
        }
        let answer = Message { clock: self.clock, ..message };
        if command == Command::Undo && fails && self.fail_compensation(id, step) {
            events.push(ShardEvent::CompensationFailed(order, step));
            return Some((answer, Response::Failed, None));
        }
        let known = self.steps.get(&(id, step)).map(|status| status.state);
        if self.bug == Some(Bug::CompensatesEmpty) && (command, known) == (Command::Undo, None) {
            // Planted defect: nothing records that the step must not be done later.
            events.extend([ShardEvent::NothingToCompensate, ShardEvent::DefectTriggered]);
            return Some((answer, Response::Done, None));
        }
        let next = next_state(command, known, refuses, events);
        let is_refused = command != Command::Undo && matches!(next, State::Refused | State::Undone);
        let response = if is_refused { Response::Refused } else { Response::Done };
        if known == Some(next) {
            return Some((answer, response, None));
        }
        self.add_effect(order, step, (known, next), events);
        self.steps.insert((id, step), StepStatus { order, state: next, failures: 0 });
        let record = Record::Step(id, order, step, next, self.effects(order, step));
        Some((answer, response, Some(record)))
    }

    /// Counts a failed compensation. Returns false if there is nothing to compensate, or if it has failed often enough.
    fn fail_compensation(&mut self, id: SagaId, step: Step) -> bool {
        let may_fail =
            |status: &&mut StepStatus| matches!(status.state, State::Done | State::Tried) && status.failures < FAILURES;
        self.steps.get_mut(&(id, step)).filter(may_fail).map(|status| status.failures += 1).is_some()
    }

    /// Adds the effect of a change from one state to another, if it has one.
    fn add_effect(&mut self, order: u32, step: Step, change: (Option<State>, State), events: &mut Vec<ShardEvent>) {
        let now = self.clock;
        let (effect, event) = match change {
            (_, State::Done) => (Effect::Done(step), ShardEvent::Done(order, step, now)),
            (Some(State::Done), State::Undone) => {
                (Effect::Compensated(step), ShardEvent::Compensated(order, step, now))
            }
            _ => return,
        };
        self.effects.entry((order, step)).or_default().push((now, effect));
        events.push(event);
    }
}

/// Returns the state of a step after a command. `known` is the state before, if the shard has one.
fn next_state(command: Command, known: Option<State>, refuses: bool, events: &mut Vec<ShardEvent>) -> State {
    match (command, known) {
        (Command::Do | Command::Try, None) if refuses => State::Refused,
        (Command::Do, None) | (Command::Confirm, Some(State::Tried)) => State::Done,
        (Command::Try, None) => State::Tried,
        (Command::Do | Command::Try, Some(State::Undone)) => {
            events.push(ShardEvent::CameLate);
            State::Undone
        }
        (Command::Undo, None) => {
            events.push(ShardEvent::NothingToCompensate);
            State::Undone
        }
        (Command::Undo, Some(State::Done | State::Tried)) => State::Undone,
        (Command::Confirm, None) => State::Refused,
        (_, Some(state)) => state,
    }
}

impl ShowState for Shard {
    fn show_state(&self, state: &mut ShownState) {
        state.table(
            "steps",
            "order",
            self.steps.iter().map(|((id, step), status)| ((status.order, id, step), status.state)),
        );
        state.table(
            "effects",
            "order",
            self.effects.iter().map(|(key, effects)| (key, Vec::from_iter(effects.iter().map(|(_, effect)| effect)))),
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: SagaId = SagaId { orchestrator: 0, epoch: 1, number: 7 };

    fn message(command: Command) -> Message {
        let (order, step, horizon) = (1, Step::Charge, SagaId::default());
        Message { id: ID, order, step, command, refuses: false, clock: 0, horizon }
    }

    fn seen(shard: &Shard) -> Vec<Effect> {
        shard.effects(1, Step::Charge).into_iter().map(|(_, effect)| effect).collect()
    }

    fn after(commands: &[Command], bug: Option<Bug>) -> Vec<Effect> {
        let mut shard = Shard::new(bug);
        for command in commands {
            shard.receive(message(*command), false, &mut Vec::new());
        }
        seen(&shard)
    }

    #[test]
    fn duplicate_commands_have_no_effect() {
        use Command::{Confirm, Do, Try, Undo};
        let (done, undone) = (Effect::Done(Step::Charge), Effect::Compensated(Step::Charge));
        assert_eq!(after(&[Do, Do, Undo, Do, Undo], None), [done, undone]);
        assert_eq!(after(&[Try, Undo, Confirm], None), [], "tried steps have no visible effect");
        assert_eq!(after(&[Try, Confirm, Try], None), [done]);
    }

    #[test]
    fn a_step_compensated_before_it_arrives_is_never_done() {
        assert_eq!(after(&[Command::Undo, Command::Do], None), []);
        assert_eq!(after(&[Command::Undo, Command::Do], Some(Bug::CompensatesEmpty)), [Effect::Done(Step::Charge)]);
    }

    /// The state of an ended saga is dropped, and its late messages still have no effect, also after a restart.
    #[test]
    fn an_ended_saga_is_forgotten_and_not_restarted() {
        let mut shard = Shard::new(None);
        shard.receive(message(Command::Undo), false, &mut Vec::new());
        let next = SagaId { number: 8, ..ID };
        shard.receive(Message { id: next, order: 2, horizon: next, ..message(Command::Do) }, false, &mut Vec::new());
        assert_eq!(shard.steps.len(), 1);
        let mut restarted = Shard::new(None);
        shard.records().for_each(|record| restarted.replay(&record));
        for mut shard in [shard, restarted] {
            assert_eq!(shard.receive(message(Command::Do), false, &mut Vec::new()), None);
            assert_eq!((seen(&shard), shard.effects(2, Step::Charge).len()), (vec![], 1));
        }
    }

    #[test]
    fn a_failed_compensation_has_no_effect_and_succeeds_eventually() {
        let mut shard = Shard::new(None);
        shard.receive(message(Command::Do), true, &mut Vec::new());
        let mut undo = || shard.receive(message(Command::Undo), true, &mut Vec::new()).map(|(_, response, _)| response);
        assert!((0..FAILURES).all(|_| undo() == Some(Response::Failed)));
        assert_eq!(undo(), Some(Response::Done));
        assert_eq!(seen(&shard), [Effect::Done(Step::Charge), Effect::Compensated(Step::Charge)]);
    }
}
