//! The preloaded library, and the messages that a process exchanges with the scheduler through it.

use std::fs::File;
use std::io::{self, ErrorKind, Read, Write};
use std::net::Shutdown;
use std::os::fd::AsRawFd;
use std::os::unix::net::UnixStream;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

/// Empty on platforms that the gate does not support.
const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/gate.so"));

/// The socket to which each process connects, in its working directory.
pub(crate) const SOCKET: &str = "gate.socket";

/// The value for `LD_PRELOAD`. The library is a file in memory that children inherit, so it also works where the
/// temporary directory is mounted with `noexec`.
pub(crate) fn library() -> io::Result<String> {
    static FILE: LazyLock<io::Result<File>> = LazyLock::new(|| {
        #[cfg(target_os = "linux")]
        if !LIBRARY.is_empty() {
            let mut file = File::from(rustix::fs::memfd_create("gate", rustix::fs::MemfdFlags::empty())?);
            return file.write_all(LIBRARY).map(|()| file);
        }
        Err(io::Error::other("a real server needs 64-bit Linux with glibc; `Cache` works everywhere"))
    });
    let file = FILE.as_ref().map_err(|error| io::Error::other(error.to_string()))?;
    Ok(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

/// A process id as the server sees it.
pub(crate) type Pid = i32;

/// The readings of a machine's clocks.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Time {
    pub uptime: Duration,
    /// Since the Unix epoch.
    pub date: Duration,
}

/// A message of the process whose turn it is.
pub(crate) enum Request {
    /// The turn has ended. The reply begins the next one; its value is the real id of a child that has ended, or 0.
    Waits {
        /// The uptime at which the process needs a turn in any case.
        until: Option<Duration>,
        /// True if the process may be waiting for room in a socket.
        to_write: bool,
    },
    /// The process has accepted the oldest waiting connection.
    Accepted,
    /// The process has a new child. The reply has the child's [`Pid`].
    Forked { real: i32 },
    /// The process is about to send a signal. The reply has the real id of the receiver, or 0 if there is none.
    Signals(Pid),
    /// The process has collected the status of a child. The reply has the child's [`Pid`].
    Reaped { real: i32 },
    /// The gate has refused a call.
    Refused(&'static str),
    /// The process has ended.
    Ended,
}

pub(crate) struct Reply {
    pub value: i32,
    /// The id of the receiver.
    pub pid: Pid,
    pub time: Time,
    pub seed: u64,
}

/// The connection to one process. Dropping it ends the process, unless that is busy.
pub(crate) struct Channel(UnixStream);

impl Channel {
    pub(crate) fn new(stream: UnixStream) -> io::Result<Channel> {
        stream.set_read_timeout(Some(Duration::from_millis(100)))?;
        Ok(Channel(stream))
    }

    /// Lets the process run until its next request. Returns that request and the date, which each reading of the clock
    /// has advanced. Returns `None` if the process is still busy at `limit`.
    pub(crate) fn resume(&mut self, reply: Reply, limit: Instant) -> io::Result<Option<(Request, Duration)>> {
        let Reply { value, pid, time, seed } = reply;
        let reply = [value as u64, pid as u64, time.uptime.as_micros() as u64, time.date.as_micros() as u64, seed];
        // If the process has ended, reading fails too.
        _ = self.0.write_all(reply.map(u64::to_ne_bytes).as_flattened());

        // A read times out regularly, so that the limit is checked.
        let mut request = [[0; 8]; 3];
        loop {
            match self.0.read_exact(request.as_flattened_mut()) {
                _ if Instant::now() > limit => return Ok(None),
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                Err(_) => return Ok(Some((Request::Ended, time.date))),
                Ok(()) => break,
            }
        }

        let [kind, value, date] = request.map(i64::from_ne_bytes);
        let until = (value != i64::MAX).then(|| Duration::from_micros(value as u64));
        // In the order of `enum request` in `gate.h`.
        let request = match kind {
            0 => Request::Waits { until, to_write: false },
            1 => Request::Waits { until, to_write: true },
            2 => Request::Accepted,
            3 => Request::Forked { real: value as i32 },
            4 => Request::Signals(value as Pid),
            5 => Request::Reaped { real: value as i32 },
            6 => Request::Refused("a real server can't open connections of its own"),
            7 => Request::Refused("a real server can't start other programs"),
            _ => return Err(io::Error::other(format!("the gate sent the unknown request {kind}"))),
        };
        Ok(Some((request, Duration::from_micros(date as u64))))
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        // Closing is not enough while another thread forks, because its child holds a copy.
        _ = self.0.shutdown(Shutdown::Both);
    }
}
