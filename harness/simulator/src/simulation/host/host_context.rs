//! Tracks which host's code is running, and attributes its `tracing` events and panics to that host.
//!
//! Each run has its own thread. While a future of a node is polled, the node is the current host of that thread, and
//! events belong to it. Tasks that a node spawned with tokio directly are recognised by the span in which turmoil steps
//! the host.

pub mod advice;
mod listener;

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::{Future, poll_fn};
use std::panic::{self, AssertUnwindSafe, PanicHookInfo};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Once};
use std::task::{Context, Poll, Waker};

use shakedown_checkers::sorting::SharedSort;
use tracing::Dispatch;
use tracing::subscriber::DefaultGuard;

use shakedown_system::Local;

use super::current::{CURRENT, STEPPED, TIME};
use super::process::{self, Report};
use super::time;
use crate::simulation::host::{Exit, Host, KILLED, NOBODY, ProcessExit};
use crate::simulation::trace::{chronicle, tasks, usage};
use listener::Listener;

pub use super::current::{current, current_operation, now};
pub use crate::simulation::trace::event::{FieldValue, TraceEvent};

#[derive(Default)]
struct Recorder {
    events: Vec<TraceEvent>,
    /// The events that the trace leaves out, if [`Recording::keep_logs`] was called.
    logs: Vec<TraceEvent>,
    exits: Vec<ProcessExit>,
    /// The number of events at the time when a spawned task panicked.
    panicked_at: Option<usize>,
    /// The number of log lines at that time.
    logs_at_panic: Option<usize>,
    marks_at_panic: Option<usize>,
    /// The names of all hosts.
    hosts: Vec<Arc<str>>,
}

impl Recorder {
    /// Ignores the panic if its host has exited already.
    fn add_panic_of_task(&mut self, exit: ProcessExit) {
        if self.exits.iter().all(|known| known.host != exit.host) {
            self.exits.push(exit);
            self.mark_panic();
        }
    }

    fn mark_panic(&mut self) {
        self.panicked_at.get_or_insert(self.events.len());
        self.logs_at_panic.get_or_insert(self.logs.len());
        self.marks_at_panic.get_or_insert_with(chronicle::length);
    }
}

thread_local! {
    static RECORDER: RefCell<Option<Recorder>> = const { RefCell::new(None) };
    /// The suspended hosts, with the wakers to call when they resume.
    static SUSPENDED: RefCell<BTreeMap<Host, Vec<Waker>>> = const { RefCell::new(BTreeMap::new()) };
    /// Number of wake-ups, messages and events in the current millisecond.
    static ACTIVITY: Cell<u32> = const { Cell::new(0) };
    /// For each host, the waker of its process.
    static PROCESSES: RefCell<BTreeMap<Host, Waker>> = const { RefCell::new(BTreeMap::new()) };
    static KEEPS_LOGS: Cell<bool> = const { Cell::new(false) };
    static FOLLOWS_TASKS: Cell<bool> = const { Cell::new(false) };
    /// The message of the latest panic, and its file and line.
    static PANIC: RefCell<Option<(String, Option<String>)>> = const { RefCell::new(None) };
    /// Set by [`end_endless_loop`] until the panic hook runs.
    static IS_ENDLESS_LOOP: Cell<bool> = const { Cell::new(false) };
    static LISTENER: RefCell<Option<DefaultGuard>> = const { RefCell::new(None) };
}

/// The recording of one run on this thread. Dropping it ends the recording.
pub struct Recording(());

impl Recording {
    /// Starts a recording for these hosts.
    ///
    /// # Panics
    /// If this thread is already recording.
    pub fn begin(hosts: Vec<Arc<str>>) -> Recording {
        catch_panics();
        // While only one dispatcher exists, `tracing` lets the thread that first reaches a callsite decide for all threads.
        // One that is not recording would disable the event in all runs. The spare dispatcher prevents that.
        static DISPATCHERS: LazyLock<[Dispatch; 2]> = LazyLock::new(|| [Listener, Listener].map(Dispatch::new));
        LISTENER.with_borrow_mut(|listener| {
            listener.get_or_insert_with(|| tracing::dispatcher::set_default(&DISPATCHERS[0]));
        });
        RECORDER.with_borrow_mut(|recorder| {
            assert!(recorder.is_none(), "one run at a time on a thread");
            *recorder = Some(Recorder { hosts, ..Recorder::default() });
        });
        Recording(())
    }

    /// Also records the log lines that the trace leaves out.
    pub(crate) fn keep_logs(&self) {
        KEEPS_LOGS.set(true);
    }

    /// Also tells the chronicle where tasks wait.
    pub(crate) fn follow_tasks(&self) {
        FOLLOWS_TASKS.set(true);
    }

    /// Returns the log lines that were recorded since [`Recording::keep_logs`].
    pub(crate) fn take_logs(&self) -> Vec<TraceEvent> {
        record(|recorder| std::mem::take(&mut recorder.logs)).unwrap_or_default()
    }

    /// Sets the time of the following events, in simulated nanoseconds.
    pub fn set_time(&self, time: u64) {
        ACTIVITY.set(0);
        TIME.set(time);
    }

    /// Appends the events since the last call to a trace.
    pub(crate) fn move_events(&self, trace: &mut Vec<TraceEvent>) {
        record(|recorder| trace.append(&mut recorder.events));
    }

    /// Returns the processes that exited since the last call.
    pub(crate) fn take_exits(&self) -> Vec<ProcessExit> {
        record(|recorder| std::mem::take(&mut recorder.exits)).unwrap_or_default()
    }

    /// Sorts the events that followed a panic of a spawned task, because their order is not deterministic.
    pub(crate) fn sort_since_panic(&self) {
        record(|recorder| {
            let from = recorder.panicked_at.take().unwrap_or(recorder.events.len()).min(recorder.events.len());
            recorder.events[from..].shared_sort_by_key(TraceEvent::order);
            let from = recorder.logs_at_panic.take().unwrap_or(recorder.logs.len());
            recorder.logs[from..].shared_sort_by_key(TraceEvent::order);
            chronicle::truncate(recorder.marks_at_panic.take().unwrap_or(usize::MAX));
        });
    }

    /// True if a process has exited since the last call of [`Recording::take_exits`].
    pub(crate) fn has_exits(&self) -> bool {
        record(|recorder| !recorder.exits.is_empty()).unwrap_or(false)
    }
}

impl Drop for Recording {
    fn drop(&mut self) {
        KEEPS_LOGS.set(false);
        FOLLOWS_TASKS.set(false);
        chronicle::take();
        SUSPENDED.take();
        PROCESSES.take();
        RECORDER.set(None);
        TIME.set(0);
    }
}

fn record<R>(act: impl FnOnce(&mut Recorder) -> R) -> Option<R> {
    RECORDER.with_borrow_mut(|recorder| recorder.as_mut().map(act))
}

/// Maximum number of wake-ups, messages and events of all processes within a millisecond. A process that exceeds it
/// would never let time pass.
const MAX_ACTIVITY: u32 = 1_000_000;

/// Ends the current process with a panic. The payload is text, because tokio and other panic hooks print no other type.
#[cold]
pub(in crate::simulation) fn end_endless_loop(symptom: &str) -> ! {
    IS_ENDLESS_LOOP.set(true);
    panic!("it is in an endless loop: {symptom}");
}

/// Counts a wake-up, message or event.
///
/// # Panics
/// If the count reaches the limit. The current process is then in an endless loop, and the panic ends it.
pub(crate) fn count_activity() {
    let activity = ACTIVITY.get() + 1;
    // Resets the count, so that the panic hits only this process.
    ACTIVITY.set(activity % MAX_ACTIVITY);
    if activity >= MAX_ACTIVITY {
        end_endless_loop("a million steps within a millisecond");
    }
}

/// Suspends or resumes a host. Tasks that were woken meanwhile run when it resumes.
pub fn pause(host: Host, suspended: bool) {
    if suspended {
        SUSPENDED.with_borrow_mut(|hosts| hosts.entry(host).or_default().clear());
    } else {
        let wakers = SUSPENDED.with_borrow_mut(|hosts| hosts.remove(&host));
        wakers.into_iter().flatten().for_each(Waker::wake);
    }
}

/// Adds an event of the current host to the trace.
pub(in crate::simulation) fn emit(event: &'static str, fields: Vec<(&'static str, FieldValue)>) {
    chronicle::note_event(current(), event);
    record(|recorder| recorder.events.push(TraceEvent { time: now(), host: current(), event, fields }));
}

/// Records the exit of a process.
pub fn exited(exit: ProcessExit) {
    record(|recorder| recorder.exits.push(exit));
}

/// True on the thread of a run, as opposed to those that its hosts start.
pub(crate) fn is_recording() -> bool {
    RECORDER.with(|recorder| recorder.try_borrow().map_or(true, |recorder| recorder.is_some()))
}

/// True if a task of the current host has panicked in this step.
pub(crate) fn has_panicked() -> bool {
    record(|recorder| recorder.exits.iter().any(|exit| (exit.host, exit.how) == (current(), Exit::Panic)))
        .unwrap_or(false)
}

/// True if a task that tokio spawned has panicked or called `exit` in this step.
#[cfg(tokio_unstable)]
pub(in crate::simulation) fn has_task_unwound() -> bool {
    record(|recorder| recorder.panicked_at.is_some()).unwrap_or(false)
}

/// Prepares for a task that unwinds without a panic. If tokio spawned it, its runtime drops all tasks in any order.
pub(crate) fn expect_abort() {
    if CURRENT.get().0 == NOBODY {
        record(Recorder::mark_panic);
    }
}

/// Drops the tasks of a host. Sorts the events that they emit, because their order is not deterministic.
pub(crate) fn drop_on<R>(host: Host, act: impl FnOnce() -> R) -> R {
    let (events, logs) = record(|recorder| (recorder.events.len(), recorder.logs.len())).unwrap_or_default();
    let marks = chronicle::length();
    let before = CURRENT.replace((host, None));
    let done = shakedown_machine::close_in_order(|| drop_tasks(act));
    shakedown_machine::end_threads(host);
    CURRENT.set(before);
    chronicle::truncate(marks);
    record(|recorder| {
        recorder.events[events..].shared_sort_by_key(TraceEvent::order);
        recorder.logs[logs..].shared_sort_by_key(TraceEvent::order);
    });
    done
}

/// Drops the tasks of a process. Some of their values start a task when they are dropped, such as a connection that returns
/// to its pool. This needs a runtime: without one they panic, and the second panic aborts the program. As the runtime has
/// ended, it drops the new tasks at once.
pub(crate) fn drop_tasks<R>(act: impl FnOnce() -> R) -> R {
    time::stopped(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("it opens no files");
        let ended = runtime.handle().clone();
        // Unlike `drop`, this is allowed within another runtime.
        runtime.shutdown_background();
        let _entered = ended.enter();
        act()
    })
}

/// Runs a process, and remembers its waker for [`wake_current`].
pub(crate) fn with_waker(host: Host, mut process: Local<'static, ()>) -> impl Future<Output = ()> {
    poll_fn(move |context| {
        PROCESSES.with_borrow_mut(|processes| match processes.get_mut(&host) {
            Some(known) => known.clone_from(context.waker()),
            None => _ = processes.insert(host, context.waker().clone()),
        });
        process.as_mut().poll(context)
    })
}

/// Wakes the process of the current host. tokio would otherwise advance the clock before it runs tasks that wait for the
/// network.
pub(crate) fn wake_current() {
    PROCESSES.with_borrow(|processes| {
        if let Some(waker) = processes.get(&current()) {
            waker.wake_by_ref();
        }
    });
}

/// Runs a future as part of a host. If it panics, the panic is recorded and the future never completes.
pub(crate) fn run_on<F: Future>(host: Host, future: F) -> OnHost<F> {
    OnHost { host, operation: None, dead: false, future: Box::pin(future) }
}

/// Runs a future for an operation. Its events carry the index of the operation.
pub(crate) fn for_operation<F: Future>(host: Host, operation: u64, future: F) -> OnHost<F> {
    OnHost { host, operation: Some(operation), dead: false, future: Box::pin(future) }
}

/// A future that runs as part of a host.
pub struct OnHost<F> {
    host: Host,
    operation: Option<u64>,
    dead: bool,
    future: Pin<Box<F>>,
}

impl<F: Future> Future for OnHost<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        if self.dead || is_suspended(self.host, context) {
            return Poll::Pending;
        }
        let before = CURRENT.replace((self.host, self.operation));
        let polled = panic::catch_unwind(AssertUnwindSafe(|| {
            count_activity();
            self.future.as_mut().poll(context)
        }));
        CURRENT.set(before);
        polled.unwrap_or_else(|panicked| {
            self.dead = true;
            let (message, place) = message_and_place(panicked.as_ref());
            exited(ProcessExit { time: now(), host: self.host, how: Exit::Panic, message, place });
            Poll::Pending
        })
    }
}

/// Returns true if a host is suspended, and registers the waker.
fn is_suspended(host: Host, context: &Context<'_>) -> bool {
    SUSPENDED.with_borrow_mut(|hosts| match hosts.get_mut(&host) {
        Some(wakers) => {
            wakers.push(context.waker().clone());
            true
        }
        None => false,
    })
}

/// The message and location of a caught panic.
pub(crate) fn message_of(panicked: &(dyn Any + Send)) -> String {
    message_and_place(panicked).0
}

fn message_and_place(panicked: &(dyn Any + Send)) -> (String, Option<String>) {
    PANIC.take().unwrap_or_else(|| {
        let text = panicked.downcast_ref::<&str>().copied().or(panicked.downcast_ref::<String>().map(String::as_str));
        notice_turmoil(text);
        (text.unwrap_or("a panic without a message").to_owned(), None)
    })
}

fn notice_turmoil(panic_message: Option<&str>) {
    if panic_message.is_some_and(advice::is_outside_turmoil) {
        usage::record(|usage| usage.turmoil = true);
    }
}

static IS_HOOK_REPLACED: AtomicBool = AtomicBool::new(false);

/// A part of the panic hook, which `panic::set_hook` drops with it.
struct HookWitness;

impl Drop for HookWitness {
    fn drop(&mut self) {
        IS_HOOK_REPLACED.store(true, Ordering::Relaxed);
    }
}

/// False once other code has replaced the panic hook. Only tokio then knows that a spawned task has panicked.
pub(crate) fn sees_panics() -> bool {
    !IS_HOOK_REPLACED.load(Ordering::Relaxed)
}

/// Installs a panic hook. On threads that record a run, panics are recorded instead of printed.
fn catch_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let before = panic::take_hook();
        let witness = HookWitness;
        panic::set_hook(Box::new(move |panicked| {
            let _captured = &witness;
            on_panic(panicked, || before(panicked));
        }));
    });
}

fn on_panic(panicked: &PanicHookInfo<'_>, print: impl FnOnce()) {
    let mut place = None;
    if let Some(location) = panicked.location() {
        place = Some(format!("{}:{}", file_name(location.file()), location.line()));
        chronicle::note_source_file(location.file());
    }

    let mut message = advice::instead_of(panicked.payload_as_str().unwrap_or("a panic without a message"));
    if IS_ENDLESS_LOOP.take() {
        // The place is that of our own check.
        place = None;
        tasks::note_spinning();
    }
    if let Some(place) = &place {
        message = format!("{message} ({place})");
    }

    if !is_recording() {
        // A blocking task of a killed process may panic over the files that it can't write any more. The user's
        // `unwrap` keeps only the text of that error.
        if !message.contains(KILLED) {
            process::report(Report::Panic(message, place));
            in_one_turn(print);
        }
        return;
    }

    notice_turmoil(panicked.payload_as_str());
    // tokio catches panics of directly spawned tasks itself, and then ends the whole process.
    if CURRENT.get().0 == NOBODY && STEPPED.get() != NOBODY {
        let host = STEPPED.get();
        let exit = ProcessExit { time: now(), host, how: Exit::Panic, message: message.clone(), place: place.clone() };
        record(|recorder| recorder.add_panic_of_task(exit));
    }
    PANIC.set(Some((message, place)));
}

/// Prints a panic without letting the simulation continue. Otherwise, a thread that waits for the output could end with its
/// node while it holds the lock of the panic hook, for which the test program then waits forever at its end.
fn in_one_turn(print: impl FnOnce()) {
    // `unsimulated` needs thread-local values, which a thread that is ending may already have dropped.
    let is_simulated = shakedown_machine::shared().is_some();
    if is_simulated { shakedown_machine::unsimulated(print) } else { print() }
}

/// The file name of a path. Directories differ between machines.
fn file_name(path: &str) -> &str {
    path.rsplit(['/', '\\']).next().unwrap_or(path)
}
