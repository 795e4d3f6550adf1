//! An orchestrator, which leads each order through its steps or compensates them (Garcia-Molina & Salem 1987, §4 and
//! §5).
//!
//! ```text
//!   Open ──► opening ──Place──► begun ──► confirming ──► ended ──► forgotten
//!               │                 └─────► turned back ──►  │
//!               └── not used in time                       └── the latest are kept for clients that missed the answer
//! ```
//!
//! A client first asks for a saga, then places its order with it. A late copy of an order can therefore not restart a
//! saga that has ended and been forgotten.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use shakedown_workloads::saga::Step;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::tuning::Tuning;
use crate::system::Address;

use super::message::{Command, Message, NodeId, Packet, Placed, Progress, Record, Response, SagaId};
use super::{Bug, Course};

/// The time without an answer after which a step is given up, in modes that allow it.
pub(crate) const PATIENCE: Duration = Duration::from_millis(250);
/// The interval for resending unanswered commands.
pub(crate) const AGAIN: Duration = Duration::from_millis(50);
/// The pause after the first failure of a compensation. It grows with each further one. Even if every step fails as often
/// as it can, all are compensated before the final reads of a run.
const PAUSE: Duration = Duration::from_millis(30);
/// The time within which a client must place its order.
const OPENING: Duration = Duration::from_secs(2);
/// The maximum number of open sagas. Further ones are refused at once.
pub(crate) const OPEN: usize = crate::runtime::MAX_PENDING;
/// The number of ended sagas that are remembered.
const ENDED: usize = 64;
/// The number of consecutive failures after which a compensation is reported to the client. It's repeated nevertheless.
const FAILURES: u32 = 3;

/// An action for the driver. Actions are carried out in order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Output {
    /// Make a record durable before sending anything.
    Force(Record),
    /// Send a command to the shard of its step.
    Ask(Message),
    /// Reply to a client.
    Reply(Address, Packet),
    /// Report an event to the trace.
    Tell(OrchestratorEvent),
}

/// A trace event. The first field is the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum OrchestratorEvent {
    /// A saga began.
    Began(u32),
    /// A saga was found after a restart. If it had ended, true means that all steps were done.
    Found(u32, Option<bool>),
    /// A saga was resumed after a restart.
    Resumed(u32),
    /// A saga began to compensate.
    TurnedBack(u32),
    /// A compensation has failed several times in a row.
    KeepsFailing(u32, Step),
    /// A saga ended: true if all steps are done, false if none is.
    Ended(u32, bool),
    /// A planted defect took effect.
    DefectTriggered,
}

/// The sagas of a node.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Orchestrator {
    course: Course,
    bug: Option<Bug>,
    /// The last identifier given out.
    last: SagaId,
    /// The latest logical time seen.
    clock: u64,
    /// Sagas that clients have asked for, with the time until which they are reserved.
    openings: BTreeMap<SagaId, Duration>,
    sagas: BTreeMap<SagaId, Saga>,
    pub(crate) tuning: Tuning,
}

#[derive(Clone, Debug, Hash)]
struct Saga {
    order: u32,
    progress: Progress,
    /// The steps whose answers are outstanding: all of them while trying, otherwise one.
    waiting: BTreeSet<Step>,
    /// The number of consecutive failures of the current compensation.
    failures: u32,
    clients: Vec<Address>,
    /// The time at which a step without an answer is given up, in modes that allow it.
    until: Duration,
    /// The time at which unanswered commands are sent again.
    again: Duration,
    /// True if a compensation was requested and no answer has come since. Of several answers, only the first one counts.
    compensates: bool,
}

impl Saga {
    fn new(order: u32, progress: Progress, now: Duration) -> Saga {
        let (waiting, clients) = (BTreeSet::new(), Vec::new());
        Saga { order, progress, waiting, failures: 0, clients, until: now, again: now, compensates: false }
    }

    /// Returns the outcome, if the saga has ended.
    fn ended(&self) -> Option<bool> {
        if let Progress::Ended(completed) = self.progress { Some(completed) } else { None }
    }
}

impl Orchestrator {
    /// Creates an orchestrator from the state recovered from its disk.
    pub(crate) fn new(
        (me, epoch): (NodeId, u32),
        (course, bug): (Course, Option<Bug>),
        found: BTreeMap<SagaId, (u32, Progress)>,
        now: Duration,
        out: &mut Vec<Output>,
    ) -> Orchestrator {
        let last = SagaId { orchestrator: me, epoch, number: 0 };
        let sagas = found.iter().map(|(id, (order, progress))| (*id, Saga::new(*order, *progress, now))).collect();
        let mut orchestrator =
            Orchestrator { course, bug, last, clock: 0, openings: BTreeMap::new(), sagas, tuning: Tuning::default() };
        orchestrator.forget();
        for (id, (order, progress)) in found {
            // The previous process may have crashed before reporting it.
            let ended = if let Progress::Ended(completed) = progress { Some(completed) } else { None };
            out.push(Output::Tell(OrchestratorEvent::Found(order, ended)));
            match progress {
                Progress::Ended(_) => continue,
                // The progress within the steps isn't recorded, so all of them are compensated.
                Progress::Begun(_) if course != Course::Forward => orchestrator.turn_back(id, Step::Ship, now, out),
                Progress::TurnedBack => orchestrator.begin_step(id, Step::Ship, now, out),
                Progress::Begun(_) | Progress::Confirming => orchestrator.begin_step(id, Step::Reserve, now, out),
            }
            out.push(Output::Tell(OrchestratorEvent::Resumed(order)));
        }
        orchestrator
    }

    /// Returns the records for a checkpoint.
    pub(crate) fn records(&self) -> impl Iterator<Item = Record> {
        self.sagas.iter().map(|(id, saga)| Record::Saga(*id, saga.order, saga.progress))
    }

    /// Handles a client's request for a saga.
    pub(crate) fn open(&mut self, from: Address, question: u64, now: Duration, out: &mut Vec<Output>) {
        self.openings.retain(|_, until| now < *until);
        let under_way = self.sagas.values().filter(|saga| saga.ended().is_none()).count();
        let opened = (under_way + self.openings.len() < self.tuning.capacity(OPEN)).then(|| {
            self.last.number += 1;
            self.openings.insert(self.last, now + OPENING);
            self.last
        });
        out.push(Output::Reply(from, decide::send(Packet::Opened(question, opened))));
    }

    /// Handles a client's order, which may be a duplicate.
    pub(crate) fn place(
        &mut self,
        from: Address,
        (id, order, refused): (SagaId, u32, Option<Step>),
        now: Duration,
        out: &mut Vec<Output>,
    ) {
        let placed = match self.sagas.get_mut(&id) {
            Some(saga) => match saga.ended() {
                Some(completed) => final_state(completed),
                None if saga.failures >= FAILURES => Placed::Compensating,
                None => {
                    if !saga.clients.contains(&from) {
                        saga.clients.push(from.clone());
                    }
                    Placed::Accepted
                }
            },
            None if self.openings.remove(&id).is_some() => {
                let progress = Progress::Begun(refused);
                let clients = vec![from.clone()];
                self.sagas.insert(id, Saga { clients, ..Saga::new(order, progress, now) });
                out.push(Output::Force(decide::write(Record::Saga(id, order, progress))));
                out.push(Output::Tell(OrchestratorEvent::Began(order)));
                self.begin_step(id, Step::Reserve, now, out);
                Placed::Accepted
            }
            None => Placed::Unknown,
        };
        out.push(Output::Reply(from, decide::send(Packet::Placed(id, placed))));
    }

    /// Handles a shard's answer.
    pub(crate) fn receive(&mut self, message: Message, response: Response, now: Duration, out: &mut Vec<Output>) {
        let Message { id, step, command, clock, .. } = message;
        self.clock = self.clock.max(clock);
        let Some(saga) = self.sagas.get_mut(&id) else { return };
        if command != command_of(self.course, saga.progress) || !saga.waiting.contains(&step) {
            return;
        }
        if response == Response::Failed {
            if self.bug != Some(Bug::FailedCompensationCounts) {
                return self.compensation_failed(id, step, now, out);
            }
            // Planted defect: the effect of this step stays.
            out.push(Output::Tell(OrchestratorEvent::DefectTriggered));
        }
        saga.waiting.remove(&step);
        saga.failures = 0;
        let refuses = response == Response::Refused;
        match saga.progress {
            Progress::Begun(_) if refuses && self.course == Course::TryConfirmCancel => {
                self.turn_back(id, Step::Ship, now, out);
            }
            Progress::Begun(_) if refuses => match before(step) {
                Some(last_done) => self.turn_back(id, last_done, now, out),
                None => self.end(id, false, out),
            },
            Progress::Begun(_) if self.course == Course::TryConfirmCancel => {
                if saga.waiting.is_empty() {
                    saga.progress = Progress::Confirming;
                    out.push(Output::Force(decide::write(Record::Saga(id, saga.order, saga.progress))));
                    self.begin_step(id, Step::Reserve, now, out);
                }
            }
            Progress::Begun(_) | Progress::Confirming => match after(step) {
                Some(next) => self.begin_step(id, next, now, out),
                None => self.end(id, true, out),
            },
            Progress::TurnedBack => match before(step) {
                Some(next) => self.begin_step(id, next, now, out),
                None => self.end(id, false, out),
            },
            Progress::Ended(_) => {}
        }
    }

    /// Schedules another attempt: a compensation must succeed eventually (§5). After several failures, the waiting
    /// clients get an answer.
    fn compensation_failed(&mut self, id: SagaId, step: Step, now: Duration, out: &mut Vec<Output>) {
        let Some(saga) = self.sagas.get_mut(&id).filter(|saga| saga.compensates) else { return };
        saga.compensates = false;
        saga.failures += 1;
        saga.again = now + PAUSE * saga.failures;
        if saga.failures == FAILURES {
            out.push(Output::Tell(OrchestratorEvent::KeepsFailing(saga.order, step)));
            let reply = Packet::Placed(id, Placed::Compensating);
            out.extend(saga.clients.drain(..).map(|client| Output::Reply(client, decide::send(reply.clone()))));
        }
    }

    /// Returns the time by which [`Orchestrator::tick`] must be called.
    pub(crate) fn deadline(&self) -> Duration {
        let open = self.sagas.values().filter(|saga| saga.ended().is_none());
        open.map(|saga| saga.again).min().unwrap_or(Duration::MAX)
    }

    /// Handles expired timeouts.
    pub(crate) fn tick(&mut self, now: Duration, out: &mut Vec<Output>) {
        self.openings.retain(|_, until| now < *until);
        let is_due = |saga: &Saga| now >= saga.again && saga.ended().is_none();
        let due: Vec<SagaId> = self.sagas.iter().filter(|(_, saga)| is_due(saga)).map(|(id, _)| *id).collect();
        for id in due {
            let Some(saga) = self.sagas.get_mut(&id) else { continue };
            let may_give_up = matches!(saga.progress, Progress::Begun(_)) && self.course != Course::Forward;
            if may_give_up && now >= saga.until {
                // The step in progress may have been done without an answer, so it's compensated too. With
                // try-confirm-cancel, all steps are in progress at once.
                let is_last = |step: &Step| self.course != Course::TryConfirmCancel && saga.waiting.contains(step);
                let last = Step::ALL.into_iter().rev().find(is_last).unwrap_or(Step::Ship);
                self.turn_back(id, last, now, out);
                continue;
            }
            saga.again = now + AGAIN;
            self.send_commands(id, out);
        }
    }

    fn turn_back(&mut self, id: SagaId, from: Step, now: Duration, out: &mut Vec<Output>) {
        let Some(saga) = self.sagas.get_mut(&id) else { return };
        saga.progress = Progress::TurnedBack;
        out.push(Output::Force(decide::write(Record::Saga(id, saga.order, saga.progress))));
        out.push(Output::Tell(OrchestratorEvent::TurnedBack(saga.order)));
        self.begin_step(id, from, now, out);
    }

    /// Sends the command for the next step, or for all steps while trying.
    fn begin_step(&mut self, id: SagaId, step: Step, now: Duration, out: &mut Vec<Output>) {
        let Some(saga) = self.sagas.get_mut(&id) else { return };
        let tries = command_of(self.course, saga.progress) == Command::Try;
        saga.waiting = if tries { Step::ALL.into() } else { [step].into() };
        (saga.until, saga.again) = (now + PATIENCE, now + AGAIN);
        self.send_commands(id, out);
    }

    fn send_commands(&mut self, id: SagaId, out: &mut Vec<Output>) {
        let horizon = self.horizon();
        let Some(saga) = self.sagas.get_mut(&id) else { return };
        let (command, order) = (command_of(self.course, saga.progress), saga.order);
        saga.compensates = command == Command::Undo;
        for step in &saga.waiting {
            let refuses = saga.progress == Progress::Begun(Some(*step));
            out.push(Output::Ask(decide::send(Message {
                id,
                order,
                step: *step,
                command,
                refuses,
                clock: self.clock,
                horizon,
            })));
        }
    }

    /// Returns the saga before which all of this node's sagas have ended.
    fn horizon(&self) -> SagaId {
        let open = self.sagas.iter().find(|(_, saga)| saga.ended().is_none()).map(|(id, _)| *id);
        let next = SagaId { number: self.last.number + 1, ..self.last };
        open.into_iter().chain(self.openings.keys().next().copied()).min().unwrap_or(next)
    }

    fn end(&mut self, id: SagaId, completed: bool, out: &mut Vec<Output>) {
        let Some(saga) = self.sagas.get_mut(&id) else { return };
        saga.progress = Progress::Ended(completed);
        out.push(Output::Force(decide::write(Record::Saga(id, saga.order, saga.progress))));
        out.push(Output::Tell(OrchestratorEvent::Ended(saga.order, completed)));
        let reply = Packet::Placed(id, final_state(completed));
        out.extend(saga.clients.drain(..).map(|client| Output::Reply(client, decide::send(reply.clone()))));
        self.forget();
    }

    /// Drops all ended sagas except the latest.
    fn forget(&mut self) {
        let ended: Vec<SagaId> =
            self.sagas.iter().filter(|(_, saga)| saga.ended().is_some()).map(|(id, _)| *id).collect();
        ended.iter().rev().skip(ENDED).for_each(|id| _ = self.sagas.remove(id));
    }
}

fn final_state(completed: bool) -> Placed {
    if completed { Placed::Completed } else { Placed::Compensated }
}

/// Returns the command to send in a given state of the saga.
fn command_of(course: Course, progress: Progress) -> Command {
    match progress {
        Progress::Begun(_) if course == Course::TryConfirmCancel => Command::Try,
        Progress::Begun(_) => Command::Do,
        Progress::Confirming => Command::Confirm,
        Progress::TurnedBack | Progress::Ended(_) => Command::Undo,
    }
}

fn after(step: Step) -> Option<Step> {
    Step::ALL.into_iter().find(|other| *other > step)
}

fn before(step: Step) -> Option<Step> {
    Step::ALL.into_iter().rev().find(|other| *other < step)
}

impl ShowState for Orchestrator {
    fn show_state(&self, state: &mut ShownState) {
        state.table("sagas", "order", self.sagas.iter().map(|(id, saga)| ((saga.order, id), saga.progress)));
        state.table("awaited", "order", self.sagas.iter().map(|(id, saga)| ((saga.order, id), &saga.waiting)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: Duration = Duration::from_secs(1);

    fn client() -> Address {
        Address { host: "clients".into(), port: 1 }
    }

    fn orchestrator(bug: Option<Bug>) -> Orchestrator {
        Orchestrator::new((0, 1), (Course::Backward, bug), BTreeMap::new(), NOW, &mut Vec::new())
    }

    fn open(orchestrator: &mut Orchestrator) -> Option<SagaId> {
        let mut out = Vec::new();
        orchestrator.open(client(), 1, NOW, &mut out);
        match out.pop() {
            Some(Output::Reply(_, Packet::Opened(1, opened))) => opened,
            other => panic!("{other:?}"),
        }
    }

    /// Places an order, answers each step with `respond`, and returns the replies to the client after its acceptance.
    fn place(
        orchestrator: &mut Orchestrator,
        id: SagaId,
        mut respond: impl FnMut(&Message) -> Response,
    ) -> Vec<Placed> {
        let (mut out, mut heard, mut now) = (Vec::new(), Vec::new(), NOW);
        orchestrator.place(client(), (id, id.number, None), now, &mut out);
        while !out.is_empty() {
            for output in std::mem::take(&mut out) {
                match output {
                    Output::Ask(message) => orchestrator.receive(message, respond(&message), now, &mut out),
                    Output::Reply(_, Packet::Placed(_, placed)) if placed != Placed::Accepted => heard.push(placed),
                    _ => {}
                }
            }
            if out.is_empty() && orchestrator.deadline() < Duration::MAX {
                now = orchestrator.deadline();
                orchestrator.tick(now, &mut out);
            }
        }
        heard
    }

    #[test]
    fn a_duplicate_order_does_not_restart_a_forgotten_saga() {
        let mut orchestrator = orchestrator(None);
        let first = open(&mut orchestrator).unwrap();
        assert_eq!(place(&mut orchestrator, first, |_| Response::Done), [Placed::Completed]);
        assert_eq!(place(&mut orchestrator, first, |_| Response::Done), [Placed::Completed], "it is remembered");
        for _ in 0..=ENDED {
            let next = open(&mut orchestrator).unwrap();
            place(&mut orchestrator, next, |_| Response::Done);
        }
        assert_eq!(orchestrator.sagas.len(), ENDED);
        assert_eq!(place(&mut orchestrator, first, |_| panic!("it began again")), [Placed::Unknown]);
    }

    #[test]
    fn garcia_molina_5_a_failed_compensation_is_repeated_until_it_succeeds() {
        let fails_four_times = |failures: &mut u32, message: &Message| match (message.command, message.step) {
            (Command::Do, Step::Charge) => Response::Refused,
            (Command::Undo, Step::Reserve) if *failures < 4 => {
                *failures += 1;
                Response::Failed
            }
            _ => Response::Done,
        };
        for (bug, tried, heard) in [
            (None, 4, &[Placed::Compensating][..]),
            (Some(Bug::FailedCompensationCounts), 1, &[Placed::Compensated][..]),
        ] {
            let mut orchestrator = orchestrator(bug);
            let (id, mut failures) = (open(&mut orchestrator).unwrap(), 0);
            assert_eq!(place(&mut orchestrator, id, |message| fails_four_times(&mut failures, message)), heard);
            assert_eq!(failures, tried, "{bug:?}");
            assert_eq!(place(&mut orchestrator, id, |_| Response::Done), [Placed::Compensated]);
        }
    }

    #[test]
    fn copies_of_an_answer_do_not_postpone_the_next_compensation() {
        let mut orchestrator = orchestrator(None);
        let (id, mut out) = (open(&mut orchestrator).unwrap(), Vec::new());
        orchestrator.place(client(), (id, id.number, None), NOW, &mut out);
        let mut answer = |response: Response| {
            let asked = out.iter().rev().find_map(|output| match output {
                Output::Ask(message) => Some(*message),
                _ => None,
            });
            orchestrator.receive(asked.unwrap(), response, NOW, &mut out);
        };
        answer(Response::Done);
        answer(Response::Refused);
        (0..5).for_each(|_| answer(Response::Failed));
        assert_eq!(orchestrator.deadline(), NOW + PAUSE);
    }

    #[test]
    fn excess_sagas_are_refused_before_an_order_is_placed() {
        let mut orchestrator = orchestrator(None);
        assert!((0..OPEN).all(|_| open(&mut orchestrator).is_some()));
        assert_eq!(open(&mut orchestrator), None);
        orchestrator.tick(NOW + OPENING, &mut Vec::new());
        assert!(open(&mut orchestrator).is_some(), "unused reservations expire");
    }
}
