//! The messages between a run and a keeper. The keeper's standard input is a socket for numbered orders and their replies,
//! as JSON lines. Its standard output is a socket for open files.

use std::collections::BTreeMap;
use std::io::{self, IoSlice, IoSliceMut, Write};
use std::mem::MaybeUninit;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rustix::net::{
    RecvAncillaryBuffer, RecvAncillaryMessage, RecvFlags, SendAncillaryBuffer, SendAncillaryMessage, SendFlags,
};
use serde::{Deserialize, Serialize};

use crate::error::HostError;

/// The first argument of a keeper. The second one is its [`Site`].
pub(crate) const ARGUMENT: &str = "--keeper";

#[derive(Serialize, Deserialize)]
pub(crate) struct Site {
    pub name: String,
    pub address: Ipv4Addr,
    pub directory: PathBuf,
    /// The replacement of `/etc/hosts`. `None` for a host without namespaces.
    pub hosts_file: Option<PathBuf>,
    /// True if the directory must support [`Order::Fill`].
    pub can_fill: bool,
    /// The place for the copy of [`Order::HoldSyncs`]. `None` if the syncs need no filter.
    pub copy: Option<PathBuf>,
    /// The user of the keeper and its processes, if it differs from the run's.
    pub user: Option<u32>,
}

impl Site {
    /// A host without namespaces.
    pub(crate) fn plain(name: &str, directory: &Path) -> Site {
        let (name, directory) = (name.to_owned(), directory.to_owned());
        Site {
            name,
            address: Ipv4Addr::LOCALHOST,
            directory,
            hosts_file: None,
            can_fill: false,
            copy: None,
            user: None,
        }
    }
}

#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Program {
    /// The path, and the arguments.
    pub words: Vec<String>,
    pub env: BTreeMap<String, String>,
    /// The variables that it does not inherit.
    pub unset: Vec<String>,
    pub directory: PathBuf,
    /// For a test, the position of the node to which its `localhost` leads.
    pub home: Option<usize>,
    /// True if its paths are those of an image. It then inherits no variable, and its words and values may be secrets.
    pub is_in_image: bool,
}

impl Program {
    pub(crate) fn name(&self) -> &str {
        self.words[0].rsplit('/').next().unwrap_or_default()
    }
}

/// A keeper carries out its orders one after the other.
#[derive(Serialize, Deserialize)]
pub(crate) enum Order {
    /// Starts a program with the three files that were sent before. When it ends, the answer is its wait status.
    Run(Program),
    /// Kills the program of the order with this number.
    Cancel(u64),
    Pause,
    Resume,
    /// Sends SIGTERM to all processes. Holds the statuses, as a shell reports them, with which they may end.
    Terminate(Vec<i32>),
    /// Like [`Order::Terminate`] with another signal, which only the oldest process of a container gets.
    SignalFirst {
        signal: i32,
        harmless: Vec<i32>,
    },
    /// Kills all processes, and waits until they are gone.
    Kill,
    /// Empties the directory.
    Wipe,
    /// Like [`Order::Wipe`], and a simulated host also loses its other files.
    Erase,
    /// Makes each port of the host reachable for other hosts. The answer is a [`Tunnels`].
    Publish,
    /// Leads these ports of the host's `localhost` elsewhere.
    Forward(Tunnels),
    /// Writes a file in the directory.
    Write(String, String),
    /// Declares the content of the directory durable.
    Settle,
    /// Leaves no free space in the directory, or restores it.
    Fill(bool),
    /// Tries whether a port of the host accepts connections.
    Connect(u16),
    /// Tries whether the host listens on any port.
    FindPort,
    /// Begins or ends the fault with this number. The answer is the number of syncs that it has met.
    Syncs(u32, Option<SyncFault>),
    /// Copies the directory, and lets no sync return until the processes are killed.
    HoldSyncs,
    /// Kills all processes, and puts the copy in place. Holds the time at which the load began. The
    /// answer is a [`PowerCut`].
    CutPower(SystemTime),
    /// The answer describes the damage.
    Damage(Damage),
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct SyncFault {
    pub delay_ms: u64,
    /// The probability of EIO.
    pub failure: f64,
    pub seed: u64,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Damage {
    /// The number of bits to flip. `None` cuts off the end of the file.
    pub bits: Option<u32>,
    pub seed: u64,
    /// Files that have not changed since then are spared, such as the configuration.
    pub since: SystemTime,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum PowerCut {
    SetBack,
    /// The load changed nothing in the directory.
    NoData,
    /// For this reason, the files stay as they are.
    OnlyKilled(String),
}

/// For some ports, the address at which their servers are reached.
pub(crate) type Tunnels = BTreeMap<u16, SocketAddr>;

/// A reply with the text that some orders return.
pub(crate) type Answer = Result<String, HostError>;
pub(crate) type Reply = Result<(), HostError>;

pub(crate) fn send(mut socket: &UnixStream, message: &impl Serialize) -> io::Result<()> {
    socket.write_all((serde_json::to_string(message)? + "\n").as_bytes())
}

/// Sends up to three open files.
pub(crate) fn send_files(socket: impl AsFd, files: &[BorrowedFd<'_>]) -> io::Result<()> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(3))];
    let mut control = SendAncillaryBuffer::new(&mut space);
    control.push(SendAncillaryMessage::ScmRights(files));
    rustix::net::sendmsg(socket, &[IoSlice::new(&[0])], &mut control, SendFlags::empty())?;
    Ok(())
}

pub(crate) fn receive_files<const N: usize>(socket: impl AsFd) -> io::Result<[OwnedFd; N]> {
    let mut space = [MaybeUninit::uninit(); rustix::cmsg_space!(ScmRights(3))];
    let mut control = RecvAncillaryBuffer::new(&mut space);
    #[cfg(target_os = "linux")]
    let flags = RecvFlags::CMSG_CLOEXEC;
    #[cfg(not(target_os = "linux"))]
    let flags = RecvFlags::empty();
    rustix::net::recvmsg(socket, &mut [IoSliceMut::new(&mut [0])], &mut control, flags)?;
    let files = match control.drain().next() {
        // On every system, programs do not inherit a clone.
        Some(RecvAncillaryMessage::ScmRights(files)) => {
            files.map(|file| file.try_clone()).collect::<io::Result<_>>()?
        }
        _ => Vec::new(),
    };
    files.try_into().map_err(|_| io::Error::other("too many open files"))
}
