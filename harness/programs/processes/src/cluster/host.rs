//! A machine on which the run starts programs, in real or in simulated time.

use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::rc::Rc;
use std::time::Duration;
use std::{fmt, io};

use shakedown_supervisor::Crash;
use shakedown_system::Local;
use tokio::io::AsyncWrite;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::keeper::protocol::{Answer, Order, Program, Reply};
use crate::output::Lines;

/// The usual patience of [`read_until_end`].
pub(crate) const LAST_LINES: Duration = Duration::from_millis(100);

pub(crate) trait Host {
    /// Sends an order at once. The future only waits for the answer.
    fn query(&self, order: &Order) -> Local<'static, Answer>;

    /// Starts a program.
    fn run(self: Rc<Self>, program: &Program) -> io::Result<Running>;

    /// Starts a program with the standard streams of a process on another host. Only the simulation can do that.
    fn run_with_streams_of(self: Rc<Self>, _program: &Program, _process: i32) -> io::Result<Running> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Something that the simulation has refused, and that may explain a symptom of this host's programs.
    fn suspect_gap(&self, _symptom: Symptom) -> Option<String> {
        None
    }

    /// A sentence that names what the simulation has refused or stubbed here.
    fn gaps(&self) -> Option<String> {
        None
    }

    /// The last connection of this host that was refused since the last call. Only the simulation knows.
    fn take_refusal(&self) -> Option<Refusal> {
        None
    }

    /// Like [`Host::query`], for an order that returns no text.
    fn ask(&self, order: &Order) -> Local<'static, Reply> {
        let answer = self.query(order);
        Box::pin(async { answer.await.map(drop) })
    }

    /// Sends an order whose reply does not matter.
    fn tell(&self, order: &Order) {
        drop(self.query(order));
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Symptom {
    Exit,
    Hang,
}

pub(crate) struct Refusal {
    pub sentence: String,
    /// True if no node has ever listened on that port, so that no fault explains it.
    pub is_misaddressed: bool,
}

pub(crate) type Input = Box<dyn AsyncWrite + Unpin>;

/// A started program. Dropping `ended` kills it.
pub(crate) struct Running {
    pub input: Input,
    pub output: Lines,
    pub errors: Lines,
    pub ended: Local<'static, Ended>,
    /// Those of its descendants. Only the simulation sees them.
    pub crashes: mpsc::UnboundedReceiver<Crash>,
}

/// Passes on each line of a program's outputs until it ends. One of its children may keep the pipes open, and gets the
/// time of `patience`.
pub(crate) async fn read_until_end(
    [output, errors]: [Lines; 2],
    mut ended: Local<'static, Ended>,
    take: impl Fn(&str),
    patience: impl FnOnce(&Ended) -> Duration,
) -> Ended {
    let mut reading = Box::pin(async { tokio::join!(output.for_each(&take), errors.for_each(&take)) });
    let result = tokio::select! {
        biased;
        _ = &mut reading => return ended.await,
        result = &mut ended => result,
    };
    _ = timeout(patience(&result), reading).await;
    result
}

pub(crate) type Ended = Result<(), Failed>;

/// A shell adds this to the number of the signal that has ended its command.
pub(crate) const SIGNALLED: i32 = 128;

/// The end of a program that did not exit with 0.
#[derive(Debug, PartialEq)]
pub(crate) enum Failed {
    Status(i32),
    Signal(i32),
    /// It did not start, or its host is gone.
    Other(String),
}

impl Failed {
    pub(crate) fn unless_success(status: ExitStatus) -> Ended {
        match status.code() {
            Some(0) => Ok(()),
            Some(code) => Err(Failed::Status(code)),
            None => Err(Failed::Signal(status.signal().unwrap_or_default())),
        }
    }
}

impl fmt::Display for Failed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Failed::Status(status) => write!(f, "exit status {status}"),
            Failed::Signal(signal) => write!(f, "signal {signal}"),
            Failed::Other(reason) => f.write_str(reason),
        }
    }
}

impl std::error::Error for Failed {}
