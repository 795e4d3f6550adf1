//! The messages between the handle and the supervisor process. Only one of the two runs at a time.
//!
//! ```text
//!   handle ── [Order, …, Run] ──►
//!          ◄── Report::Socket ──    any number of times
//!          ── SocketReply ──────►
//!          ◄── Report::Turn ────
//! ```

use std::io::{self, BufReader, Read, Write};
use std::net::SocketAddr;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::sys::descriptors;
use crate::files::{FileChange, Layer, Listed, SyncCall, bytes};
use crate::{
    Boot, Clocks, Command, Crash, Error, FileNote, Gap, Journal, Limit, Machines, ProgramId, Released, Setup, Stream,
    SwitchNote,
};

/// The first argument of a supervisor process.
pub(crate) const MARKER: &str = "--shakedown-supervisor";

/// The number of preemption points that one question covers.
pub(crate) const PREEMPTION_WINDOW: u32 = 512;

pub(crate) type SocketId = u32;

/// The first message.
#[derive(Serialize, Deserialize)]
pub(crate) struct Start {
    pub setup: Setup,
    pub machines: Machines,
    /// See [`owners`](super::owners).
    pub adopted: Vec<PathBuf>,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Order {
    Spawn { program: ProgramId, host: usize, command: Command, streams_of: Option<i32> },
    WriteInput(ProgramId, #[serde(with = "bytes")] Vec<u8>),
    CloseInput(ProgramId),
    BeginPreemptions,
    Kill(ProgramId),
    KillHost(usize),
    WatchOrphans(usize, Vec<i32>),
    TerminateHost(usize),
    SignalFirst { host: usize, signal: i32 },
    FillDisk { host: usize, is_full: bool },
    Reboot { host: usize, boot: Boot, lost_uptime: Duration },

    // Each of these ends its batch, and is answered.
    WriteFile(PathBuf, Vec<u8>),
    WriteScript(PathBuf, String),
    EmptyDirectory(PathBuf),
    Scan(PathBuf),
    Restore(PathBuf, Vec<Listed>),
    WriteBack(usize),
    ReadLayer(usize),
    TakeSharedChanges(usize),
    Keep(String),
    Run { host: usize, clocks: Clocks, changes: Vec<(SocketId, Readiness)>, watches_files: bool },
    Release(usize),
    TellLimit,
    TakeJournal,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Report {
    Done,
    Failed(Error),
    Journal(Journal),
    Tree(Vec<Listed>),
    Layer(Layer),
    Changes(Vec<FileChange>),
    Paths(Vec<PathBuf>),
    Released {
        processes: Vec<Released>,
        /// For a host with an image, a descriptor of the supervisor for a mount namespace with the real files.
        view_of_tools: Option<i32>,
    },
    Limit(Option<Limit>),
    Turn {
        notices: Vec<Notice>,
        crashes: Vec<(ProgramId, Crash)>,
        gaps: Vec<Gap>,
        changes: Vec<FileChange>,
        next: Option<Duration>,
        closed: Vec<SocketId>,
        woken_hosts: Vec<usize>,
        switches: Vec<SwitchNote>,
        files: Vec<FileNote>,
        steps: u64,
        position: u64,
    },
    Socket {
        closed: Vec<SocketId>,
        socket: SocketId,
        call: SocketCall,
    },
    Preemptions {
        first: u32,
    },
    BeforeChange {
        call: i64,
        file: Option<(i32, String)>,
        /// Below the directory of the host.
        path: Option<String>,
    },
    Sync {
        changes: Vec<FileChange>,
        call: SyncCall,
    },
}

/// The form in which an [`Event`](crate::Event) is sent.
#[derive(Serialize, Deserialize)]
pub(crate) enum Notice {
    Wrote(ProgramId, Stream, #[serde(with = "bytes")] Vec<u8>),
    Reported(i32, Vec<u8>),
    Closed(ProgramId, Stream),
    Ended { program: ProgramId, result: Result<(), String>, status: Option<i32> },
    Preempted { nth: u32, program: String, call: i64 },
    Refused { program: String, call: i64 },
}

#[derive(Serialize, Deserialize)]
pub(crate) enum SocketCall {
    Open {
        program: ProgramId,
        is_stream: bool,
    },
    Bind {
        address: SocketAddr,
        is_v6: bool,
    },
    Listen {
        backlog: usize,
    },
    Connect(SocketAddr),
    Accept {
        new: SocketId,
    },
    Receive {
        most: usize,
        peek: bool,
    },
    Send {
        #[serde(with = "bytes")]
        bytes: Vec<u8>,
        to: Option<SocketAddr>,
    },
    ShutDown {
        how: i32,
    },
    LocalAddress,
    PeerAddress,
    TakeError,
    SetOption {
        level: i32,
        name: i32,
        value: Vec<u8>,
    },
    GetOption {
        level: i32,
        name: i32,
    },
}

#[derive(Serialize, Deserialize)]
pub(crate) struct SocketReply {
    /// An error is a value of `errno`.
    pub result: Result<SocketOutput, i32>,
    pub readiness: Readiness,
    pub ends_turn: bool,
}

/// The results of a call. Each call sets only those that it has.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct SocketOutput {
    pub number: usize,
    #[serde(with = "bytes")]
    pub bytes: Vec<u8>,
    pub address: Option<SocketAddr>,
    pub accepted: Readiness,
}

#[derive(Clone, Copy, Default, Serialize, Deserialize)]
pub(crate) struct Readiness {
    pub is_readable: bool,
    pub is_writable: bool,
    pub is_read_closed: bool,
    pub is_write_closed: bool,
    pub unread_bytes: usize,
}

/// One end of the connection. Each message follows its length.
pub(crate) struct Channel(BufReader<UnixStream>);

impl Channel {
    pub(crate) fn new(stream: UnixStream) -> Channel {
        Channel(BufReader::new(stream))
    }

    pub(crate) fn stream(&self) -> &UnixStream {
        self.0.get_ref()
    }

    pub(crate) fn send(&mut self, message: &impl Serialize) -> io::Result<()> {
        let mut frame = Vec::with_capacity(256);
        frame.extend([0; size_of::<usize>()]);
        postcard::to_extend(message, &mut frame).map_err(io::Error::other)?;

        let (length, body) = frame.split_at_mut(size_of::<usize>());
        length.copy_from_slice(&body.len().to_ne_bytes());
        self.stream().write_all(&frame)
    }

    pub(crate) fn receive<T: DeserializeOwned>(&mut self) -> io::Result<T> {
        // A blocking read would also wake when the peer takes our last message, which costs two context switches.
        if self.0.buffer().is_empty() {
            descriptors::poll(&mut [descriptors::interest(self.stream(), libc::POLLIN)], -1);
        }

        let mut length = [0; size_of::<usize>()];
        self.0.read_exact(&mut length)?;

        let mut body = vec![0; usize::from_ne_bytes(length)];
        self.0.read_exact(&mut body)?;
        postcard::from_bytes(&body).map_err(io::Error::other)
    }
}
