//! Runs all nodes and clients on one turmoil host, for systems that allow it with `Properties::shares_runtime`.
//!
//! In each step, turmoil runs one tokio runtime for its network and one for each host, busy or not. That would take
//! more than half of the time of a run. Here the runner itself is the task of the only host: it polls the nodes that
//! have something to do, and sleeps until the next fault or datagram is due. tokio's timers are thus the one queue of
//! all due times, and steps in which no task wakes are skipped. One step of turmoil covers 100 steps of the run.

use std::cell::{OnceCell, RefCell};
use std::future::{Future, poll_fn};
use std::net::IpAddr;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::task::LocalSet;
use tokio::time::{Instant, Sleep, sleep};

use super::{Engine, Process, STEP, StepError, at_once, simulation};
use crate::simulation::host::{Host, LinkRules, host_context};
use crate::simulation::network::fabric::Fabric;

/// The length of one step of turmoil. Tasks from `tokio::spawn` may outlive the run by this time.
const TICK: Duration = Duration::from_millis(100);

/// All nodes and clients on one turmoil host. Its steps must be awaited in [`Driver::complete`].
pub(crate) struct SharedHost {
    processes: Vec<Process>,
    hosts: Vec<Tasks>,
    runner: Arc<Runner>,
    /// The timer that ends the current step. It is created in the first step, because it needs the runtime.
    end: Option<Pin<Box<Sleep>>>,
    /// The beginning of the steps that are being skipped.
    idle_since: Option<Instant>,
    failure: Failure,
}

/// The reason for which turmoil cannot continue.
type Failure = Rc<OnceCell<String>>;

/// The tasks of a node, or of the clients of a host.
struct Tasks {
    running: LocalSet,
    signal: Arc<Signal>,
    /// Waking it marks these tasks as ready.
    waker: Waker,
}

/// Remembers that some of the tasks are ready, and wakes the runner.
struct Signal {
    is_ready: AtomicBool,
    runner: Arc<Runner>,
}

/// The task that polls the hosts.
#[derive(Default)]
struct Runner {
    waker: OnceLock<Waker>,
    /// False while the runner is running or has been woken. In that state it sees every signal without another wake-up.
    is_asleep: AtomicBool,
}

impl Runner {
    fn fall_asleep<T>(&self, context: &Context<'_>) -> Poll<T> {
        self.waker.get_or_init(|| context.waker().clone());
        self.is_asleep.store(true, Ordering::Relaxed);
        Poll::Pending
    }
}

/// Like `swap(false)`, but without its cost: only one thread of a run is active at a time.
fn take(flag: &AtomicBool) -> bool {
    let is_set = flag.load(Ordering::Relaxed);
    if is_set {
        flag.store(false, Ordering::Relaxed);
    }
    is_set
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_ready.store(true, Ordering::Relaxed);
        if take(&self.runner.is_asleep)
            && let Some(runner) = self.runner.waker.get()
        {
            runner.wake_by_ref();
        }
    }
}

impl Tasks {
    fn new(runner: &Arc<Runner>) -> Tasks {
        let signal = Arc::new(Signal { is_ready: AtomicBool::new(false), runner: Arc::clone(runner) });
        Tasks { running: LocalSet::new(), waker: Waker::from(Arc::clone(&signal)), signal }
    }

    fn is_ready(&self) -> bool {
        self.signal.is_ready.load(Ordering::Relaxed)
    }

    /// Runs the tasks until none is ready.
    fn run(&mut self) {
        while take(&self.signal.is_ready) {
            _ = Pin::new(&mut self.running).poll(&mut Context::from_waker(&self.waker));
        }
    }
}

impl SharedHost {
    /// Creates the hosts, which start in this order.
    pub(crate) fn new(seed: u64, processes: Vec<Process>) -> (SharedHost, Driver) {
        let (runner, failure) = (Arc::default(), Failure::default());
        let hosts = processes.iter().map(|_| Tasks::new(&runner)).collect();
        let mut engine =
            SharedHost { processes, hosts, runner, end: None, idle_since: None, failure: Rc::clone(&failure) };
        (0..engine.hosts.len()).for_each(|host| engine.start(host));
        (engine, Driver { seed, failure })
    }
}

impl Engine for SharedHost {
    fn addresses(&self) -> Vec<(Arc<str>, IpAddr)> {
        Vec::new()
    }

    fn poll_step(&mut self, context: &mut Context<'_>) -> Poll<Result<(), StepError>> {
        if let Some(failure) = self.failure.get() {
            return Poll::Ready(Err(StepError::Failed(failure.clone())));
        }
        self.runner.is_asleep.store(false, Ordering::Relaxed);
        let end = self.end.get_or_insert_with(|| Box::pin(sleep(STEP)));
        // Tasks whose timers have fired together with this one belong to the next step.
        if !end.is_elapsed() {
            while self.hosts.iter().any(Tasks::is_ready) {
                self.hosts.iter_mut().for_each(Tasks::run);
            }
            if end.as_mut().poll(context).is_pending() {
                return self.runner.fall_asleep(context);
            }
        }
        let next = end.deadline() + STEP;
        end.as_mut().reset(next);
        Poll::Ready(Ok(()))
    }

    fn next_step(&self) -> u64 {
        // Tasks from `tokio::spawn` would run without waking the runner.
        let sees_all = || Handle::try_current().is_ok_and(|runtime| runtime.metrics().num_alive_tasks() == 0);
        if !self.hosts.iter().any(Tasks::is_ready) && sees_all() { u64::MAX } else { 0 }
    }

    fn poll_idle(&mut self, context: &mut Context<'_>, most: u64) -> Poll<u64> {
        let (Some(end), None) = (&mut self.end, self.failure.get()) else { return Poll::Ready(0) };
        self.runner.is_asleep.store(false, Ordering::Relaxed);

        let since = *self.idle_since.get_or_insert_with(|| {
            let now = end.deadline() - STEP;
            end.as_mut().reset(now + Duration::from_millis(most));
            now
        });
        if !self.hosts.iter().any(Tasks::is_ready) && end.as_mut().poll(context).is_pending() {
            return self.runner.fall_asleep(context);
        }

        let idle_ms = since.elapsed().as_millis() as u64;
        end.as_mut().reset(since + Duration::from_millis(idle_ms) + STEP);
        self.idle_since = None;
        Poll::Ready(idle_ms)
    }

    fn carry(&mut self, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {}

    fn stop(&mut self, host: Host, _: bool, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {
        host_context::drop_on(host, || self.hosts[host].running = LocalSet::new());
    }

    fn step_aborted(&mut self, _: &mut Fabric, _: &mut dyn LinkRules, _: u64) {}

    fn start(&mut self, host: Host) {
        let tasks = LocalSet::new();
        {
            let _spawns_here = tasks.enter();
            tasks.spawn_local(self.processes[host]());
        }
        self.hosts[host].running = tasks;
        self.hosts[host].waker.wake_by_ref();
    }

    fn reset(&mut self, _: &[Host]) -> u64 {
        0
    }
}

/// Runs the future that steps a [`SharedHost`] as the task of a turmoil host.
pub(crate) struct Driver {
    seed: u64,
    failure: Failure,
}

impl Driver {
    /// Returns the output of the future. If turmoil fails, the future is completed outside turmoil, and its next step
    /// returns the error.
    pub(crate) fn complete<T: 'static>(self, future: impl Future<Output = T> + 'static) -> T {
        let future = Rc::new(RefCell::new(Box::pin(future)));
        let output = Rc::new(RefCell::new(None));
        let inner_future = Rc::clone(&future);
        let inner_output = Rc::clone(&output);
        let task = poll_fn(move |context| {
            // A panic of the runner, such as in a user's invariant, must reach the caller. tokio would swallow it.
            let ended = match catch_unwind(AssertUnwindSafe(|| inner_future.borrow_mut().as_mut().poll(context))) {
                Ok(Poll::Pending) => return Poll::Pending,
                Ok(Poll::Ready(value)) => Ok(value),
                Err(panicked) => Err(panicked),
            };
            inner_output.replace(Some(ended));
            Poll::Ready(Ok(()))
        });

        let mut sim = simulation(self.seed).tick_duration(TICK).build();
        sim.client("cluster", task);
        match catch_unwind(AssertUnwindSafe(|| sim.run())) {
            Ok(Ok(())) => {}
            Ok(Err(error)) => _ = self.failure.set(error.to_string()),
            Err(panicked) => _ = self.failure.set(host_context::message_of(panicked.as_ref())),
        }
        host_context::drop_tasks(|| drop(sim));

        let ended = output.take().unwrap_or_else(|| Ok(at_once(future.borrow_mut().as_mut())));
        ended.unwrap_or_else(|panicked| resume_unwind(panicked))
    }
}
