//! The values that pass between a simulation and its supervisor.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use shakedown_machine::Socket;

use crate::containers::Container;
use crate::files::{Delay, FileChange, Intent, Layer, SyncCall, SyncReply};

/// A directory in memory that all hosts share. It begins with one directory for each host, under the host's name.
pub const DIRECTORY: &str = "/run/shakedown";

/// A directory whose files stay empty: each write there becomes an [`Event::Reported`].
pub const REPORTS: &str = "/run/shakedown-reports";

/// The most processes and threads that the programs of a run may have at a time.
pub const MAX_PROCESSES: usize = 2_000;
pub const MAX_THREADS: usize = 20_000;

/// The settings of one run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Setup {
    /// The seed of all random bytes.
    pub seed: u64,
    /// The name and address of each host.
    pub hosts: Vec<(String, Ipv4Addr)>,
    /// Directories whose changes all hosts see. Elsewhere, a host sees only its own. No change reaches the real files.
    /// The directories may nest or be missing.
    pub overlays: Vec<PathBuf>,
    /// True if the simulation wants all changes and contents of the files below [`DIRECTORY`].
    pub mirrors_files: bool,
}

/// The settings of a run that [`Setup`] has no field for.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Machines {
    /// The number of CPUs that each host shows. Further hosts show one.
    pub cpus: Vec<usize>,
    /// For each host. Further hosts are plain, and at least one must be.
    pub containers: Vec<Container>,
    /// For each host, the further entries of its `/etc/hosts`.
    pub aliases: Vec<Vec<(String, Ipv4Addr)>>,
    /// The changes of the real files with which all hosts begin.
    pub layer: Layer,
    /// Directories whose changes are real.
    pub real: Vec<PathBuf>,
    /// Directories that begin empty, and that all hosts share. See [`Supervisor::keep`](crate::Supervisor::keep).
    pub kept: Vec<PathBuf>,
    pub switches: Option<Switches>,
    /// True if the simulation wants a [`FileNote`] for each use of a file below [`DIRECTORY`].
    pub notes_files: bool,
    /// True if [`World::before_change`] is also asked before a call that locks a file for writing.
    pub watches_locks: bool,
    /// The [position](crate::Supervisor::position) at which the turn ends, before the call of that thread.
    pub stop_at: Option<u64>,
}

/// The bits of a preemption point that count the calls of one kind.
pub(crate) const COUNTING_BITS: u32 = 21;

/// The kind of call and its number among them, for a preemption point. Each kind counts for itself, so that a small
/// change of a program moves as few points as possible.
pub fn split_point(nth: u32) -> (u32, u32) {
    (nth >> COUNTING_BITS, nth % (1 << COUNTING_BITS))
}

/// Lets threads also switch between system calls, once preemptions have begun.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Switches {
    pub seed: u64,
    /// The number of hosts, from the first, whose threads do so.
    pub hosts: usize,
    /// The longest time for which a thread is parked.
    pub longest_ms: u64,
    /// The names of the instructions at which it may be. All atomic ones if absent.
    pub sites: Option<Vec<String>>,
    /// True if threads are also parked before calls that change mappings, which are sites under their names.
    pub mappings: bool,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum SwitchNote {
    /// A thread waits before the instruction `site`.
    Parked { position: u64, program: String, site: String, wait: Duration },
    /// A thread waits before a call that changes a mapping.
    ParkedAtCall { position: u64, program: String, call: String, wait: Duration },
    /// The details of an [`Event::Preempted`].
    Preempted { position: u64, nth: u32, program: String, call: String, file: Option<String> },
    /// The name of code that gets no breakpoints, with the reason.
    Excluded(String),
}

/// A call that has used a file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FileNote {
    pub position: u64,
    /// The path within the directory of its host.
    pub file: String,
    pub what: FileUse,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum FileUse {
    /// `start` is the beginning of the data.
    Read {
        length: usize,
        start: Vec<u8>,
    },
    Wrote {
        length: usize,
        start: Vec<u8>,
    },
    Renamed {
        to: String,
    },
    Resized {
        length: u64,
    },
    Removed,
    /// It was opened with `O_TRUNC`.
    Emptied,
    /// It was to be opened, but did not exist.
    Missed,
}

/// The death of a process by a signal that reports a bug, such as SIGSEGV.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Crash {
    /// That of its executable.
    pub name: String,
    pub signal: i32,
}

/// A limit that has ended a run with [`Error::Unsupported`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Limit {
    /// Of memory, files or processes. Real time would not help.
    Size,
    /// Of the time that a thread computes without a call. The thread is stopped, and can be released.
    Computing,
}

/// A process that the supervisor has stopped and released.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Released {
    /// As its host sees it.
    pub id: i32,
    pub executable: PathBuf,
    /// The thread that has ended the host's last turn early, if it is one of this process.
    pub thread: Option<i32>,
}

/// The files outside [`DIRECTORY`] with which a host boots.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub enum Boot {
    /// Those at the start of the run.
    Fresh,
    /// Those of its last [write-back](crate::Supervisor::write_back) or `sync`.
    Saved,
}

/// Something that Linux does, and that a program did not get.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Gap {
    pub program: String,
    /// A noun phrase.
    pub what: String,
    pub kind: GapKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum GapKind {
    /// The program got an error.
    Refused,
    /// The program got the error of a kernel without this call, which it has to expect.
    Missing,
    /// The call succeeded without its effect, or with made-up values.
    Stubbed,
}

/// A program to start.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Command {
    /// The path of the program, and its arguments.
    pub words: Vec<String>,
    /// The whole environment.
    pub env: BTreeMap<String, String>,
    /// The working directory.
    pub directory: PathBuf,
}

/// Identifies a started command within its run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProgramId(pub(crate) u32);

impl ProgramId {
    /// The number of commands that were started before this one.
    pub fn number(self) -> u32 {
        self.0
    }
}

/// The clocks of a host at the start of a millisecond.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Clocks {
    /// The monotonic clock. It may run fast or slow, or stand still.
    pub uptime: Duration,
    /// The time since the Unix epoch. It may jump either way.
    pub date: Duration,
}

/// The simulation, as the host whose turn it is sees it.
pub trait World {
    /// Creates a TCP or UDP socket that has a kernel, for a program or one of its descendants.
    fn socket(&self, program: ProgramId, is_stream: bool) -> Box<dyn Socket>;

    /// How long the thread at the host's `nth` preemption point waits, if it is preempted. Points count from 1. The
    /// function must be pure, because it is called ahead of time.
    fn preemption(&self, nth: u32) -> Option<Duration>;

    /// Asked after each socket call that has sent or received bytes. If true, the call completes, and the turn ends
    /// before any thread of the host continues. [`Turn::next`] is then due at once.
    fn ends_turn(&self) -> bool {
        false
    }

    /// True if [`World::before_change`] is wanted in this turn. Each question costs two context switches.
    fn watches_files(&self) -> bool {
        false
    }

    /// Asked before each call that may change or sync a file. `path` is that of the file, if it is below the directory of
    /// a host.
    fn before_change(&self, _intent: Intent, _path: Option<&str>) -> Option<Delay> {
        None
    }

    /// See [`Setup::mirrors_files`]. A change is passed on before the next sync, and within its turn.
    fn mirror(&self, _change: FileChange) {}

    /// Begins a sync.
    fn sync(&self, _call: SyncCall) -> SyncReply {
        SyncReply::default()
    }

    /// Called once for each gap of a host, at the end of its turn.
    fn note_gap(&self, _gap: Gap) {}

    /// Called at the end of the turn, for a descendant of a program.
    fn note_crash(&self, _program: ProgramId, _crash: Crash) {}

    /// Called at the end of the turn.
    fn note_switch(&self, _note: SwitchNote) {}

    /// Called at the end of the turn. See [`Machines::notes_files`].
    fn note_file(&self, _note: FileNote) {}
}

/// An output of a program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Stream {
    /// Standard output.
    Output,
    /// Standard error.
    Errors,
}

/// Something that happened in a turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A program, or one of its children, wrote to an output.
    Wrote { program: ProgramId, stream: Stream, bytes: Vec<u8> },
    /// The last writer closed an output.
    Closed { program: ProgramId, stream: Stream },
    /// A program ended, after all that it wrote. An error is "exit status 3", "signal 9", or why it did not start.
    Ended { program: ProgramId, result: Result<(), String> },
    /// A process wrote to a file in [`REPORTS`].
    Reported { process: i32, bytes: Vec<u8> },
    /// A thread was preempted before a system call.
    Preempted { nth: u32, program: String, call: &'static str },
    /// A call that is not simulated failed, in the hope that the program has a fallback.
    Refused { program: String, call: &'static str },
}

/// The result of running one host.
#[derive(Clone, Debug, Default)]
pub struct Turn {
    /// The events in their order.
    pub events: Vec<Event>,
    /// The uptime at which the host next has work. The uptime of this turn means the next millisecond, even if the
    /// clock stands still.
    pub next: Option<Duration>,
}

/// The reason why a run can't continue.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Error {
    /// A program did something that is not simulated, or this machine allows no supervisor. The text is a noun phrase.
    #[error("the simulation does not support {0}")]
    Unsupported(String),
    /// The supervisor itself failed.
    #[error("the supervisor failed: {0}")]
    Failed(String),
}
