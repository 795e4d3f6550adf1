//! Stops a simulated run at a step or a time, so that a command can look at its programs.

use std::cell::RefCell;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc;

use shakedown_engine::catalogue::Pairing;
use shakedown_results::visible;
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_supervisor::containers::below;
use shakedown_supervisor::{Released, StoppedHost};

use super::Simulation;

/// A place in a run.
#[derive(Clone, Copy)]
pub enum StopAt {
    /// Before the system call with this [position](shakedown_supervisor::Supervisor::position).
    Position(u64),
    /// Before anything happens at this time of the run, in nanoseconds.
    Time(u64),
}

pub(crate) struct Stop {
    pub(super) at: StopAt,
    nodes: Vec<String>,
    visit: Box<dyn Fn(&Stopped<'_>) + Send>,
}

/// A node whose processes stand still.
pub struct Stopped<'a> {
    /// Its name.
    pub node: &'a str,
    /// In nanoseconds.
    pub time: u64,
    /// The directory of the system file, or of Maelstrom's program.
    pub project: &'a Path,
    host: StoppedHost,
}

/// The reason why a run did not reach its stop.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StopError {
    #[error(transparent)]
    Plan(#[from] PlanError),
    #[error("{0}")]
    Aborted(String),
    #[error("the run has ended before that, at {seconds:.3} s")]
    EndedBefore { seconds: f64 },
}

thread_local! {
    /// Unlike an argument of `Pairing::run`, wrapping pairings need not forward it.
    static REQUESTED: RefCell<Option<Stop>> = const { RefCell::new(None) };
}

/// Runs a simulated plan up to a place, and visits these nodes there. A process has only one tracer, so the run can't go on.
///
/// # Errors
/// If the run ends before that place.
pub fn stop_and_visit<T: Send + 'static>(
    pairing: &dyn Pairing,
    plan: Plan,
    at: StopAt,
    nodes: &[String],
    visit: impl Fn(&Stopped<'_>) -> T + Send + 'static,
) -> Result<Vec<T>, StopError> {
    let (sender, results) = mpsc::channel();
    let visit = Box::new(move |stopped: &Stopped<'_>| _ = sender.send(visit(stopped)));

    REQUESTED.set(Some(Stop { at, nodes: nodes.to_vec(), visit }));
    let run = pairing.run(plan);
    REQUESTED.take();

    let record = run?.record;
    match (Vec::from_iter(results.try_iter()), record.abort_reason()) {
        (results, _) if !results.is_empty() => Ok(results),
        (_, Some(reason)) => Err(StopError::Aborted(reason.to_owned())),
        (_, None) => Err(StopError::EndedBefore { seconds: record.simulated_seconds }),
    }
}

impl Stop {
    /// The stop for the run that this thread is about to start.
    pub(crate) fn take_requested() -> Option<Stop> {
        REQUESTED.take()
    }
}

impl Stopped<'_> {
    /// The one that has run last comes first.
    pub fn processes(&self) -> &[Released] {
        &self.host.processes
    }

    /// True if the node has an image. A command then sees the files of this machine, and those of the node below `$ROOT`.
    pub fn has_image(&self) -> bool {
        self.host.has_image
    }

    /// The place at which this process finds a file of the node.
    pub(crate) fn file(&self, path: &Path) -> PathBuf {
        below(&self.host.root, path)
    }

    /// A line for the shell, which runs in the node's directory with `PID`, `TID` and `PIDS`.
    pub fn command(&self, line: &str) -> Command {
        let mut command = self.host.shell(&super::directory().join(self.node), line);
        let ids = Vec::from_iter(self.processes().iter().map(|process| process.id.to_string()));
        command.env("PIDS", ids.join(" "));

        let first = self.processes().first();
        command.env("PID", first.map(|process| process.id.to_string()).unwrap_or_default());
        command.env("TID", first.map(|process| process.thread.unwrap_or(process.id).to_string()).unwrap_or_default());
        command
    }
}

impl Simulation {
    pub(super) fn is_at_position(&self) -> bool {
        let position = self.supervisor.borrow().position();
        matches!(self.stop, Some(Stop { at: StopAt::Position(wanted), .. }) if position >= wanted)
    }

    pub(super) fn ends_before_time(&self) -> bool {
        let next = self.time_under_load().map(|now| now.as_nanos() as u64 + MILLISECOND);
        matches!(self.stop, Some(Stop { at: StopAt::Time(wanted), .. }) if next >= Some(wanted))
    }

    /// Continues a sentence with the stack of the thread that has ended a host's turn. No turn may follow.
    pub(super) fn stack_of_held(&self, host: usize) -> String {
        let Ok(released) = self.supervisor.borrow_mut().release(host) else { return String::new() };
        let stopped =
            Stopped { node: &self.slots[host].name, time: self.recorder.now(), project: &self.project, host: released };
        let frames = crate::stacks::of_held_thread(&stopped);
        frames.iter().fold(". Its stack:".to_owned(), |text, frame| format!("{text}\n  | {frame}"))
    }

    /// Ends the run.
    pub(super) fn visit_nodes(&self) {
        let Stop { at, nodes, visit } = self.stop.as_ref().expect("the run has reached its stop");
        let time = if let StopAt::Time(time) = at { *time } else { self.recorder.now() };

        for node in nodes {
            let Some(host) = self.slots.iter().position(|slot| slot.name == *node) else {
                self.has_failed.set(true);
                return self.recorder.abort(format!("the run has no node {}", visible(node)));
            };
            let released = self.supervisor.borrow_mut().release(host);
            match released {
                Ok(host) => visit(&Stopped { node, time, project: &self.project, host }),
                Err(error) => return self.fail(host, error),
            }
        }
        self.has_failed.set(true);
        self.recorder.give_up("the run was stopped".to_owned());
    }
}
