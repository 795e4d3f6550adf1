//! Runs a tokio runtime until it has nothing left to do in this millisecond.
//!
//! A runtime without work calls `epoll_wait` with the time until its next timer. That call is intercepted, and ends the
//! step instead of waiting.

use std::cell::RefCell;
use std::future::poll_fn;
use std::task::{Poll, Waker};
use std::time::Duration;

use tokio::runtime::LocalRuntime;

use crate::simulation::host::machine;

/// The reason for which a runtime has stopped running.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Halt {
    /// No task is ready. Holds the time until the next timer.
    Idle(Option<Duration>),
    /// The ready tasks wait after a yield, or behind a blocking call.
    Delayed,
    /// The runtime has used all its rounds.
    Busy,
}

struct Step {
    /// A round polls some tasks, and then the reactor.
    rounds_left: u32,
    has_waiting_tasks: bool,
    /// The rounds that have ended since the last poll of a task that does not wait.
    empty_rounds: u32,
    halt: Option<Halt>,
    waker: Option<Waker>,
}

thread_local! {
    static STEP: RefCell<Option<Step>> = const { RefCell::new(None) };
}

fn with_step<R>(act: impl FnOnce(&mut Step) -> R) -> Option<R> {
    STEP.with_borrow_mut(|step| step.as_mut().map(act))
}

/// Runs the tasks, and subtracts the rounds that they have used.
pub(crate) fn run(runtime: &LocalRuntime, rounds_left: &mut u32) -> Halt {
    STEP.set(Some(Step {
        rounds_left: *rounds_left,
        has_waiting_tasks: false,
        empty_rounds: 0,
        halt: None,
        waker: None,
    }));

    runtime.block_on(poll_fn(|context| {
        let mut step = STEP.take().expect("the step has begun");
        if let Some(halt) = step.halt {
            *rounds_left = step.rounds_left;
            return Poll::Ready(halt);
        }

        step.waker = Some(context.waker().clone());
        STEP.set(Some(step));
        Poll::Pending
    }))
}

pub(crate) fn is_stepping() -> bool {
    STEP.try_with(|step| step.try_borrow().is_ok_and(|step| step.is_some())).unwrap_or(false)
}

pub(crate) fn count_poll(of_waiting_task: bool) {
    with_step(|step| {
        if of_waiting_task {
            step.has_waiting_tasks = true;
        } else {
            step.empty_rounds = 0;
        }
    });
}

/// A call that transfers nothing counts as a round, so that a loop around it is soon found to be endless.
pub(crate) fn count_futile_call() {
    with_step(|step| step.rounds_left = step.rounds_left.saturating_sub(1));
}

/// Explains why a task that blocks its thread now may never be woken.
pub(crate) fn reason_for_deadlock() -> Option<&'static str> {
    const NO_BUDGET: &str = "A task has blocked its thread with no cooperative budget left, as `futures::executor::block_on` \
        does on a lock or channel of tokio. In production, that deadlocks too once a poll has passed 128 awaits. Wrap the \
        future in `tokio::task::unconstrained`, or add .mild() to the test";

    (is_stepping() && !tokio::task::coop::has_budget_remaining()).then_some(NO_BUDGET)
}

/// Ends a round. `idle_for` is the time for which the reactor would wait now.
pub(crate) fn polled(idle_for: Option<Duration>) {
    with_step(|step| {
        step.rounds_left = step.rounds_left.saturating_sub(1);
        step.empty_rounds += 1;

        // Tasks that the reactor wakes run in the following round, so a single empty round proves nothing.
        let only_waits = step.has_waiting_tasks && step.empty_rounds > 1;
        step.halt = if idle_for != Some(Duration::ZERO) {
            Some(Halt::Idle(idle_for))
        } else if only_waits || machine::is_blocked() {
            Some(Halt::Delayed)
        } else {
            (step.rounds_left == 0).then_some(Halt::Busy)
        };

        if let (Some(_), Some(waker)) = (step.halt, &step.waker) {
            waker.wake_by_ref();
        }
    });
}
