//! One running process: a tokio runtime on the clock of its machine, and the threads that it has started.

use std::sync::Arc;
use std::time::Duration;

use shakedown_machine::kernel::threads_due_in;
use tokio::runtime::{Builder, LocalOptions, LocalRuntime, RuntimeMetrics};

use super::reactor::{self, Halt};
use super::yields::Yields;
use crate::simulation::engines::Process;
use crate::simulation::host::{NOBODY, current, host_context, machine};

/// The file that spawns the main task of a process.
pub(crate) const FILE: &str = file!();

/// The work that fits into a millisecond. The rest continues in the next one.
const ROUNDS_PER_STEP: u32 = 2_000;
/// A process that is never idle during this number of rounds is in an endless loop.
const MAX_BUSY_ROUNDS: u32 = 1_000_000;
/// The rounds of each step that do not count as such, because tasks that wait after a yield use some.
const FREE_ROUNDS: u32 = 30;

/// A process. Its host must be the current one while a method runs.
pub(crate) struct Running {
    runtime: LocalRuntime,
    metrics: RuntimeMetrics,
    /// The step in which the next timer or thread is due.
    pub due: u64,
    /// The step in which the last blocking call of a task returns. Nothing runs until then.
    pub blocked_until: u64,
    busy_rounds: u32,
}

impl Running {
    #[cfg_attr(not(tokio_unstable), expect(unused_variables))]
    pub(crate) fn start(process: &Process, seed: u64, yields: Option<&Arc<Yields>>) -> Running {
        let mut builder = Builder::new_current_thread();
        #[cfg(tokio_unstable)]
        {
            builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
            install_hooks(&mut builder, yields.cloned());
        }

        let runtime = builder.enable_all().build_local(LocalOptions::default()).expect("its descriptors are simulated");
        runtime.block_on(async { drop(tokio::task::spawn_local(process())) });
        Running { metrics: runtime.metrics(), runtime, due: 0, blocked_until: 0, busy_rounds: 0 }
    }

    /// The first step in which the process has work. It may lie in the past.
    pub(crate) fn next_step(&self) -> u64 {
        // The queue has the tasks that were woken from outside the runtime.
        let due = if self.metrics.global_queue_depth() > 0 { 0 } else { self.due };
        due.max(self.blocked_until)
    }

    /// Runs tasks and threads until all of them wait. Returns the step in which their writes leave.
    ///
    /// # Panics
    /// If a task panics, or never lets the process rest.
    pub(crate) fn run(&mut self, step: u64) -> u64 {
        assert_ne!(current::current(), NOBODY, "a process runs as a part of its host");

        let mut rounds_left = ROUNDS_PER_STEP;
        let (halt, next_thread) = loop {
            let halt = reactor::run(&self.runtime, &mut rounds_left);
            let due_in = threads_due_in();
            if due_in != Some(Duration::ZERO) {
                break (halt, due_in);
            }

            shakedown_machine::run_threads();
            if rounds_left == 0 || machine::is_blocked() || threads_due_in() == Some(Duration::ZERO) {
                break (halt, due_in);
            }
        };

        let is_idle = matches!(halt, Halt::Idle(_)) && rounds_left > 0;
        self.busy_rounds =
            if is_idle { 0 } else { self.busy_rounds + (ROUNDS_PER_STEP - FREE_ROUNDS).saturating_sub(rounds_left) };
        if self.busy_rounds >= MAX_BUSY_ROUNDS {
            host_context::end_endless_loop("its tasks never wait");
        }

        let tasks_due_in = match halt {
            Halt::Idle(timer) => timer.unwrap_or(Duration::MAX),
            Halt::Delayed | Halt::Busy => Duration::ZERO,
        };
        let due_in = tasks_due_in.min(next_thread.unwrap_or(Duration::MAX));
        self.due = step.saturating_add(machine::steps_until(due_in).max(1));
        self.update_block(step);

        // Unlike `blocked_until`, a departure is not corrected when a stopped clock runs again.
        match self.blocked_until {
            0 => step,
            until => until.min(step.saturating_add(machine::lead().as_millis().min(u32::MAX.into()) as u64)),
        }
    }

    pub(crate) fn update_block(&mut self, step: u64) {
        self.blocked_until =
            if machine::is_blocked() { step.saturating_add(machine::steps_until(Duration::ZERO)) } else { 0 };
    }
}

#[cfg(tokio_unstable)]
fn install_hooks(builder: &mut Builder, yields: Option<Arc<Yields>>) {
    if let Some(yields) = yields.clone() {
        builder.on_before_task_poll(move |task| yields.before_poll(task.id()));
    }

    // This is the last resort: tokio drops the other tasks while it borrows their queue, and the program aborts if one
    // of them wakes two others.
    if !host_context::sees_panics() {
        builder.unhandled_panic(tokio::runtime::UnhandledPanic::ShutdownRuntime);
    }

    builder.on_after_task_poll(move |task| {
        if host_context::has_task_unwound() {
            std::panic::resume_unwind(Box::new("a spawned task panicked"));
        }
        if let Some(yields) = &yields {
            yields.after_poll(task.id(), task.spawned_at());
        }
    });
}
