//! The process of a host: its variables, and what the interception reports about it.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use shakedown_machine::Process;

use super::host_context;
use super::shared::shared;
use crate::simulation::host::Host;

/// The value of a variable on the node with a given name.
pub type Variable = Arc<dyn Fn(&str) -> String + Send + Sync>;

/// Something that the code of a host did, on any of its threads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Report {
    /// It called `exit`. With `follows_panic`, a task has panicked before in the same step.
    Exit { status: i32, follows_panic: bool },
    /// A thread of its own panicked, with this message and at this place.
    Panic(String, Option<String>),
    /// It made a call that is not simulated.
    Unsupported(String),
}

/// The reports that the runner has not taken yet.
#[derive(Default)]
pub struct Reports {
    /// Saves the lock in most steps.
    has_any: AtomicBool,
    waiting: Mutex<Vec<(Host, Report)>>,
}

impl Reports {
    /// The features that a newer standard library keeps from being simulated, as reports of the first host.
    pub(crate) fn at_start() -> Reports {
        let refused = shakedown_machine::refused_features().into_iter().map(|what| (0, Report::Unsupported(what)));

        let reports = Reports::default();
        reports.with(|waiting| waiting.extend(refused));
        reports
    }

    fn with<R>(&self, act: impl FnOnce(&mut Vec<(Host, Report)>) -> R) -> R {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let result = act(&mut waiting);
        self.has_any.store(!waiting.is_empty(), Ordering::Relaxed);
        result
    }

    pub(crate) fn has_exit(&self) -> bool {
        self.with(|waiting| waiting.iter().any(|(_, report)| matches!(report, Report::Exit { .. })))
    }

    /// Forgets the panics of a process that is being stopped. Its threads may panic over their closed channels.
    pub(crate) fn forget_panics(&self, of: Host) {
        self.with(|waiting| waiting.retain(|(host, report)| *host != of || !matches!(report, Report::Panic(..))));
    }

    pub fn take(&self) -> Vec<(Host, Report)> {
        if self.has_any.load(Ordering::Relaxed) { self.with(std::mem::take) } else { Vec::new() }
    }
}

/// Gives a host a new process. `HOSTNAME` is set as in a container.
pub fn start(host: Host, name: &str, variables: &[(String, Variable)]) {
    let mut process = Process::new(name.to_owned(), exits, unsupported);
    let own = variables.iter().map(|(variable, value)| (variable.clone(), value(name)));
    process.variables = [("HOSTNAME".to_owned(), name.to_owned())].into_iter().chain(own).collect();
    shakedown_machine::start_process(host, process);
}

/// Reports a call of the current host that is not simulated.
pub fn unsupported(what: &str) {
    report(Report::Unsupported(what.to_owned()));
}

fn exits(status: i32) {
    // The thread unwinds now. A real exit runs no destructor, so none may flush a buffer.
    if let Some(disk) = crate::simulation::disk::files::mount::disk_of_host() {
        disk.set_stopped(true);
    }
    host_context::expect_abort();
    report(Report::Exit { status, follows_panic: host_context::has_panicked() });
}

pub fn report(report: Report) {
    let Some((shared, of_thread)) = shared() else { return };
    let report = (if host_context::is_recording() { host_context::current() } else { of_thread }, report);
    shared.reports.with(|waiting| waiting.extend((!waiting.contains(&report)).then_some(report)));
}
