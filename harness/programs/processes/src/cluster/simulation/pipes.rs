//! Passes the output and the exits of simulated programs to the tasks that wait for them.

use std::collections::BTreeMap;
use std::pin::pin;
use std::task::{Context, Waker};

use shakedown_supervisor::{Crash, ProgramId, Stream};
use tokio::io::{AsyncWriteExt, DuplexStream, duplex};
use tokio::sync::{mpsc, oneshot};
use tokio::task::coop::unconstrained;

use crate::cluster::host::Ended;
use crate::output::{LONGEST_LINE, Lines};

/// Further unread output is dropped. Only a client that floods its output between two requests has that much.
const MAX_UNREAD: usize = 16 * LONGEST_LINE;

#[derive(Default)]
pub(crate) struct Pipes(BTreeMap<ProgramId, Senders>);

struct Senders {
    host: usize,
    /// By [`Stream`].
    streams: [Option<DuplexStream>; 2],
    exit: Option<oneshot::Sender<Ended>>,
    crashes: mpsc::UnboundedSender<Crash>,
}

pub(crate) struct Receivers {
    pub output: Lines,
    pub errors: Lines,
    pub exit: oneshot::Receiver<Ended>,
    pub crashes: mpsc::UnboundedReceiver<Crash>,
}

impl Pipes {
    pub(crate) fn open(&mut self, host: usize, program: ProgramId) -> Receivers {
        let (its_output, output) = duplex(MAX_UNREAD);
        let (its_errors, errors) = duplex(MAX_UNREAD);
        let (its_exit, exit) = oneshot::channel();
        let (its_crashes, crashes) = mpsc::unbounded_channel();

        self.0.retain(|_, senders| senders.exit.is_some() || senders.streams.iter().any(Option::is_some));
        let streams = [Some(its_output), Some(its_errors)];
        self.0.insert(program, Senders { host, streams, exit: Some(its_exit), crashes: its_crashes });
        Receivers { output: Lines::new(output), errors: Lines::new(errors), exit, crashes }
    }

    pub(crate) fn write(&mut self, program: ProgramId, stream: Stream, bytes: &[u8]) {
        if let Some(pipe) = self.0.get_mut(&program).and_then(|senders| senders.streams[stream as usize].as_mut()) {
            // tokio would refuse further writes of a task that has made many without yielding.
            let write = pin!(unconstrained(pipe.write(bytes)));
            _ = write.poll(&mut Context::from_waker(Waker::noop()));
        }
    }

    pub(crate) fn close(&mut self, program: ProgramId, stream: Stream) {
        if let Some(senders) = self.0.get_mut(&program) {
            senders.streams[stream as usize] = None;
        }
    }

    pub(crate) fn end(&mut self, program: ProgramId, result: Ended) {
        if let Some(exit) = self.0.get_mut(&program).and_then(|senders| senders.exit.take()) {
            _ = exit.send(result);
        }
    }

    pub(crate) fn note_crash(&self, program: ProgramId, crash: Crash) {
        if let Some(senders) = self.0.get(&program) {
            _ = senders.crashes.send(crash);
        }
    }

    pub(crate) fn is_running(&self, program: ProgramId) -> bool {
        self.0.get(&program).is_some_and(|senders| senders.exit.is_some())
    }

    pub(crate) fn close_all_of(&mut self, host: usize) {
        self.0.retain(|_, senders| senders.host != host);
    }
}
