//! Runs commands beside the stopped processes of a host. They are children of this process, so they keep its terminal.

use std::fs::{self, File};
use std::io;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use crate::Released;
use crate::linux::sys::process;

/// The first one gives the right to enter the others.
const NAMESPACES: [&str; 5] = ["ns/user", "ns/pid", "ns/net", "ns/uts", "ns/ipc"];

/// The supervisor is the first process, and stays in the view of the host.
const ROOT_OF_SUPERVISOR: &str = "/proc/1/root";

/// Only the children of a process get the ids of the namespace that it has entered, so this shell must not `exec`.
/// Ctrl-C is for the command alone.
const WRAPPER: &str = r#"trap : INT; cd "$1" && /bin/sh -c "$2"; exit $?"#;

/// It is valid while its supervisor lives.
pub struct StoppedHost {
    /// The one that has run last, or else for the longest time, comes first.
    pub processes: Vec<Released>,
    /// True if the host has an image. A shell then sees the real files, and has those of the host below `$ROOT`.
    pub has_image: bool,
    /// The root of the host, for this process.
    pub root: PathBuf,
    namespaces: Arc<[OwnedFd]>,
}

impl StoppedHost {
    /// The only child of `creator` is the supervisor process, which must be in the namespaces of the host.
    pub(super) fn open(creator: u32, processes: Vec<Released>, view_of_tools: Option<i32>) -> io::Result<StoppedHost> {
        let children = fs::read_to_string(format!("/proc/{creator}/task/{creator}/children"))?;
        let supervisor = Path::new("/proc").join(children.trim());
        let view = view_of_tools.map_or("ns/mnt".to_owned(), |descriptor| format!("fd/{descriptor}"));
        let open = |file| File::open(supervisor.join(file)).map(OwnedFd::from);

        Ok(StoppedHost {
            processes,
            has_image: view_of_tools.is_some(),
            root: supervisor.join("root"),
            namespaces: NAMESPACES.into_iter().chain([&*view]).map(open).collect::<io::Result<_>>()?,
        })
    }

    /// A line for the shell, which sees the files and the processes of the host.
    pub fn shell(&self, directory: &Path, line: &str) -> Command {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", WRAPPER, "sh"]).arg(directory).arg(line);
        if self.has_image {
            command.env("ROOT", ROOT_OF_SUPERVISOR);
        }
        process::run_as_debugger_in(&mut command, Arc::clone(&self.namespaces));
        command
    }
}
