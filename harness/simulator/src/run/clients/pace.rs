//! Decides when a client invokes each step of its plan.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::schedule::{self, DueStep};
use super::{ClientRun, Phase, Shared, Step};
use crate::run::runner::MILLISECOND;
use crate::run::untyped::AnyClient;
use crate::simulation::host::host_context;

/// The meaning of the pauses in a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Pace {
    /// Each pause begins with the answer to the previous operation.
    AfterAnswer,
    /// The pauses add up to fixed times. A client has one open operation, and a free client stands in for a busy one.
    Scheduled,
    /// The pauses add up to fixed times, and no operation waits for another.
    OpenLoad,
    /// The pauses add up to times on a timeline. A client has one open operation, and is late if that takes longer.
    Timeline,
}

/// A step of the plan that a client has invoked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct InvokedStep {
    /// The index of the operation in the history.
    pub index: u64,
    /// The client that has the step in the plan.
    pub client: usize,
    /// The client that invoked it. Only [`Pace::Scheduled`] chooses another one.
    pub invoked_by: usize,
    /// The position among the client's steps.
    pub position: usize,
    /// The end of the pause before the operation.
    pub due_ms: u64,
    /// The beginning of the next pause.
    pub resumed_ms: u64,
}

pub(super) async fn after_answers(client: &mut ClientRun, steps: Vec<Step>) {
    let shared = Rc::clone(&client.seat.shared);
    let mut steps = steps.into_iter();
    let mut failures = 0;

    for position in 0.. {
        if let Some(further_steps) = &shared.further_steps
            && steps.len() == 0
            && now_ms() >= shared.stop_ms
        {
            steps = further_steps(client.seat.number, position).into_iter();
        }
        let Some(step) = steps.next() else { break };

        pause(&shared, step.after_ms.max(least_pause_ms(&shared, position, failures))).await;
        shared.holds.delay(client, position).await;
        if client.phase() != Phase::Faults {
            break;
        }

        let has_succeeded = invoke(client, &step, client.seat.number, position, None).await;
        failures = if has_succeeded { 0 } else { failures + 1 };
        client.keep_if_unanswered(step.operation);
    }
}

/// Only for steps with an earliest time. After several failures in a row, a client saves its operations for a service
/// that answers, and catches up then.
fn least_pause_ms(shared: &Shared, position: usize, failures: u64) -> u64 {
    let Some(earliest_ms) = shared.not_before_ms.get(position) else { return 0 };

    let backoff_ms = (25 * failures.saturating_sub(2)).min(100);
    earliest_ms.saturating_sub(now_ms()).max(backoff_ms)
}

/// A pause ends with the faults at the latest. Otherwise the client would seem to get no answer.
async fn pause(shared: &Shared, planned_ms: u64) {
    if shared.further_steps.is_none() {
        let left_ms = shared.stop_ms.saturating_sub(now_ms());
        sleep(Duration::from_millis(planned_ms.min(left_ms))).await;
    } else if shared.phase.get() == Phase::Faults {
        _ = timeout(Duration::from_millis(planned_ms), shared.entered.notified()).await;
    }
}

pub(super) async fn on_schedule(client: &mut ClientRun, steps: Vec<Step>) {
    let seat = Rc::clone(&client.seat);
    let mut due = schedule::join(&seat.shared, seat.number, steps);

    while let Some(DueStep { slot, step }) = due.recv().await {
        invoke(client, &step, slot.client, slot.position, Some(slot.due_ms)).await;
        seat.shared.schedule.release(seat.number);
    }
}

pub(super) async fn on_timeline(client: &mut ClientRun, steps: Vec<Step>) {
    let seat = Rc::clone(&client.seat);
    if client.phase() > Phase::Faults {
        return;
    }

    let mut due = seat.shared.agenda.join(seat.number, steps);
    while let Some(DueStep { slot, step }) = due.recv().await {
        invoke(client, &step, slot.client, slot.position, Some(slot.due_ms)).await;
        client.keep_if_unanswered(step.operation);
        seat.shared.agenda.release(seat.number);
    }
}

/// Each operation runs on an idle client, or on a new client if none is idle. Returns one of the clients once all
/// operations have completed.
pub(super) async fn as_open_load(
    first: ClientRun,
    steps: Vec<Step>,
    begin: &dyn Fn() -> Box<dyn AnyClient>,
) -> ClientRun {
    let seat = Rc::clone(&first.seat);
    let idle = Rc::new(RefCell::new(vec![first]));
    let mut clients = 1;

    let mut due_ms = now_ms();
    for (position, step) in steps.into_iter().enumerate() {
        due_ms += step.after_ms;
        sleep_until(due_ms.min(seat.shared.stop_ms)).await;
        if seat.shared.phase.get() != Phase::Faults {
            break;
        }

        let step = Rc::new(step);
        for _ in 0..=seat.shared.more.get() {
            let waiting = idle.borrow_mut().pop();
            let mut client = waiting.unwrap_or_else(|| {
                clients += 1;
                ClientRun::on(Rc::clone(&seat), begin())
            });

            let idle = Rc::clone(&idle);
            let step = Rc::clone(&step);
            tokio::task::spawn_local(host_context::run_on(seat.host, async move {
                let owner = client.seat.number;
                invoke(&mut client, &step, owner, position, Some(due_ms)).await;
                idle.borrow_mut().push(client);
            }));
        }
    }

    while idle.borrow().len() < clients {
        sleep(Duration::from_millis(1)).await;
    }
    idle.take().remove(0)
}

/// `owner` has the step in the plan. `fixed_ms` is the time of the step, if that does not depend on answers.
/// Returns true if the operation succeeded.
async fn invoke(client: &mut ClientRun, step: &Step, owner: u32, position: usize, fixed_ms: Option<u64>) -> bool {
    client.follow_churn();
    let index = client.seat.shared.history.borrow().next_position().into();
    let due_ms = fixed_ms.unwrap_or_else(now_ms);

    let has_succeeded = client.perform(&step.operation, step.at.as_deref()).await;

    if let Some(invoked) = &client.seat.shared.invoked {
        let resumed_ms = fixed_ms.unwrap_or_else(now_ms);
        let invoked_by = client.seat.number as usize;
        invoked.borrow_mut().push(InvokedStep {
            index,
            client: owner as usize,
            invoked_by,
            position,
            due_ms,
            resumed_ms,
        });
    }
    has_succeeded
}

/// An additional pause before a retry, which grows with the time since the first attempt.
pub(super) async fn back_off(shared: &Shared, since_ms: u64) {
    const LONGEST_MS: u64 = 2_000;

    if shared.skips_idle_time {
        sleep_until(now_ms() + LONGEST_MS.min((now_ms() - since_ms) / 8)).await;
    }
}

pub(super) async fn sleep_until(at_ms: u64) {
    let left_ms = at_ms.saturating_sub(now_ms());
    if left_ms > 0 {
        sleep(Duration::from_millis(left_ms)).await;
    }
}

pub(super) fn now_ms() -> u64 {
    host_context::now() / MILLISECOND
}
