//! Makes the tasks of a node yield at awaits that are ready, in unmodified code.
//!
//! Each of tokio's locks, channels, timers and sockets takes a unit of the task's cooperative budget, and yields if none
//! is left. A poll that begins with a budget of `k` therefore ends at its `k + 1`th such await, and with 0 the task goes
//! to the end of the queue. A task that keeps getting 0 waits, as if its worker thread had lost the processor.
#![cfg_attr(not(tokio_unstable), allow(dead_code, reason = "tokio has its hooks only with this flag"))]

use std::panic::Location;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use rustc_hash::FxHashMap;
use tokio::task::{self, coop};

use super::reactor;
use crate::simulation::host::Host;
use crate::simulation::host::current::now;
use crate::simulation::host::time::MILLISECOND;
use crate::simulation::scheduling::choices::{ChoiceKind, Chooser, Decision, Point};
use crate::simulation::trace::event::FieldValue;
use crate::simulation::trace::tasks;

/// The budget with which tokio begins a poll.
const FULL_BUDGET: usize = 128;

/// The tasks of all processes of one node.
pub(crate) struct Yields {
    host: Host,
    chooser: Arc<Chooser>,
    tasks: Mutex<FxHashMap<task::Id, Task>>,
}

struct Task {
    /// Unlike its id, this number repeats in another run.
    number: u32,
    /// The polls so far, without those that only continue after a yield.
    polls: u32,
    state: State,
}

enum State {
    Unhindered,
    /// The current poll has a short budget.
    Limited(Decision),
    /// The task continues at this time with a full budget, so that it always makes progress.
    Yielded {
        until: u64,
    },
}

impl Yields {
    /// `None` if no task of this host yields.
    pub(crate) fn new(host: Host, chooser: &Arc<Chooser>) -> Option<Arc<Yields>> {
        let yields = Yields { host, chooser: Arc::clone(chooser), tasks: Mutex::default() };
        chooser.may_choose(ChoiceKind::Yield, host).then(|| Arc::new(yields))
    }

    pub(crate) fn before_poll(&self, id: task::Id) {
        let mut tasks = self.tasks();
        let number = tasks.len() as u32 + 1;
        let task = tasks.entry(id).or_insert(Task { number, polls: 0, state: State::Unhindered });

        let waits = matches!(task.state, State::Yielded { until } if now() < until);
        reactor::count_poll(waits);

        match task.state {
            State::Yielded { .. } if waits => {
                tasks::skip_next_wait();
                leave_budget(0);
            }
            State::Yielded { .. } => task.state = State::Unhindered,
            State::Unhindered | State::Limited(_) => {
                task.polls += 1;
                task.state = State::Unhindered;

                let point = Point { kind: ChoiceKind::Yield, host: self.host, of: task.number, nth: task.polls };
                if let Some(decision) = self.chooser.decide(point, FULL_BUDGET) {
                    leave_budget(decision.after);
                    task.state = State::Limited(decision);
                }
            }
        }
    }

    pub(crate) fn after_poll(&self, id: task::Id, spawned_at: &Location<'_>) {
        if coop::has_budget_remaining() {
            return;
        }

        if let Some(task) = self.tasks().get_mut(&id)
            && let State::Limited(decision) = task.state
        {
            task.state = State::Yielded { until: now() + u64::from(decision.wait_ms) * MILLISECOND };
            self.chooser.record(decision, || vec![("task", FieldValue::Text(name_of(spawned_at)))]);
        }
    }

    fn tasks(&self) -> MutexGuard<'_, FxHashMap<task::Id, Task>> {
        self.tasks.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The budget can't be read or set, but a guard that is dropped without progress restores the budget before it.
fn leave_budget(left: u32) {
    let mut context = Context::from_waker(Waker::noop());
    let mut guards = Vec::with_capacity(FULL_BUDGET);
    while guards.len() < FULL_BUDGET
        && coop::has_budget_remaining()
        && let Poll::Ready(guard) = coop::poll_proceed(&mut context)
    {
        guards.push(guard);
    }

    for _ in 0..left {
        guards.pop();
    }
    guards.iter().for_each(coop::RestoreOnPending::made_progress);
}

fn name_of(spawned_at: &Location<'_>) -> String {
    if spawned_at.file() == super::process::FILE {
        return "its main task".to_owned();
    }
    format!("the task spawned at {}:{}", portable(spawned_at.file()), spawned_at.line())
}

/// Cargo compiles dependencies with absolute paths. Only the part from the package on is the same on every machine.
fn portable(file: &str) -> &str {
    if Path::new(file).is_relative() {
        return file;
    }

    let package_end = file.rfind("/src/").unwrap_or(file.len());
    file[..package_end].rfind('/').map_or(file, |slash| &file[slash + 1..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_task_has_no_directory_of_the_machine() {
        assert_eq!(portable("/cargo/src/index/hyper-1.2.0/src/rt/mod.rs"), "hyper-1.2.0/src/rt/mod.rs");
        assert_eq!(portable("/build/out/generated.rs"), "generated.rs");
        assert_eq!(portable("shop/src/main.rs"), "shop/src/main.rs");
    }
}
