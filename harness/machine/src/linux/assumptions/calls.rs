//! The standard library calls those functions of the C library that this package replaces.
//!
//! Calls on open files are not tried: the kernel rejects a simulated descriptor, so they can't escape unnoticed.

use std::cell::Cell;
use std::ffi::OsString;
use std::hash::RandomState;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant, SystemTime};
use std::{env, fs, io, thread};

use super::super::errno::error;
use super::super::process;
use super::{Assumption, THREADS};
use crate::{ANSWERS, Access, Answers, Change, File, Files, Metadata, Process, simulate};

/// No file can have this path, so a call that reaches the operating system changes nothing.
const NOWHERE: &str = "/dev/null/shakedown";
const VARIABLE: &str = "SHAKEDOWN_PROBE";

pub(crate) const ALL: &[Assumption] = &[
    // First, because a thread draws its keys only once.
    Assumption { feature: "HashMap", holds: || arrives(|| _ = RandomState::new()) },
    Assumption { feature: "Instant::now", holds: || arrives(|| _ = Instant::now()) },
    Assumption { feature: "SystemTime::now", holds: || arrives(|| _ = SystemTime::now()) },
    Assumption { feature: "thread::sleep", holds: || arrives(|| thread::sleep(Duration::from_nanos(1))) },
    Assumption { feature: "thread::spawn", holds: new_threads_simulate },
    Assumption { feature: "File::open", holds: || arrives(|| _ = fs::File::open(NOWHERE)) },
    Assumption { feature: "fs::metadata", holds: || arrives(|| _ = fs::metadata(NOWHERE)) },
    Assumption { feature: "fs::read_dir", holds: || arrives(|| _ = fs::read_dir(NOWHERE)) },
    Assumption { feature: "fs::create_dir", holds: || arrives(|| _ = fs::create_dir(NOWHERE)) },
    Assumption { feature: "fs::remove_dir", holds: || arrives(|| _ = fs::remove_dir(NOWHERE)) },
    Assumption { feature: "fs::remove_file", holds: || arrives(|| _ = fs::remove_file(NOWHERE)) },
    Assumption { feature: "fs::rename", holds: || arrives(|| _ = fs::rename(NOWHERE, NOWHERE)) },
    Assumption { feature: "fs::hard_link", holds: || arrives(|| _ = fs::hard_link(NOWHERE, NOWHERE)) },
    Assumption { feature: "process::Command", holds: || arrives(|| _ = Command::new(NOWHERE).status()) },
    Assumption { feature: "process::id", holds: || in_process(std::process::id) != std::process::id() },
    Assumption { feature: "env::var", holds: || in_process(|| env::var_os(VARIABLE).is_some()) },
];

thread_local! {
    static WAS_ASKED: Cell<bool> = const { Cell::new(false) };
}

/// True if a call asks the simulation.
pub(crate) fn arrives(call: fn()) -> bool {
    in_process(|| {
        WAS_ASKED.set(false);
        call();
        WAS_ASKED.get()
    })
}

fn in_process<R>(call: impl FnOnce() -> R) -> R {
    let mut process = Process::new(String::new(), |_| {}, |_| WAS_ASKED.set(true));
    process.variables.push((VARIABLE.to_owned(), String::new()));

    let _simulating = simulate(&PROBE);
    process::register(0, process, &THREADS);
    call()
}

fn new_threads_simulate() -> bool {
    let _simulating = simulate(&PROBE);
    thread::spawn(|| ANSWERS.get().is_some()).join().unwrap_or(false)
}

/// A simulation that only notes that it was asked.
pub(crate) static PROBE: Answers = Answers {
    uptime: time,
    date: time,
    sleep: |_| WAS_ASKED.set(true),
    pass: |_| {},
    random: |_| WAS_ASKED.set(true),
    opens: |_| {},
    files: || Some(&NoFiles),
    network: || None,
    address: |_| None,
    owner: || 0,
};

fn time() -> Duration {
    WAS_ASKED.set(true);
    Duration::ZERO
}

#[derive(Debug)]
struct NoFiles;

/// Leaves other paths to the operating system, because a memory allocator may read files.
fn not_found<T>(path: &Path) -> Option<io::Result<T>> {
    if path != Path::new(NOWHERE) {
        return None;
    }

    WAS_ASKED.set(true);
    Some(Err(error(libc::ENOENT)))
}

impl Files for NoFiles {
    fn open(&self, path: &Path, _: Access) -> Option<io::Result<Box<dyn File>>> {
        not_found(path)
    }

    fn metadata(&self, path: &Path) -> Option<io::Result<Metadata>> {
        not_found(path)
    }

    fn list(&self, path: &Path) -> Option<io::Result<Vec<(OsString, Metadata)>>> {
        not_found(path)
    }

    fn change(&self, _: Change<'_>) -> Option<io::Result<()>> {
        not_found(Path::new(NOWHERE))
    }
}
