//! Advisory locks on simulated files: those of `flock` on whole files, and those of `fcntl` on ranges.

use std::ffi::c_int;
use std::io::{self, SeekFrom};
use std::ops::Range;
use std::sync::Mutex;
use std::time::Duration;

use super::super::errno::{done, error};
use super::super::real::real;
use super::super::{lock, process, threads};
use super::{Description, description};

/// The locks of all simulations.
static LOCKS: Mutex<Vec<Lock>> = Mutex::new(Vec::new());

/// The time between two attempts of a call that waits for a lock.
const PAUSE: Duration = Duration::from_millis(1);
/// After this many attempts, the call fails. The holder may be a task that can't run while this thread waits.
const ATTEMPTS: u32 = 60_000;

#[derive(Clone)]
struct Lock {
    file: FileId,
    holder: Holder,
    range: Range<u64>,
    is_exclusive: bool,
}

/// A file on one machine of one simulation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileId {
    pub simulation: usize,
    pub owner: usize,
    pub number: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Holder {
    /// `flock`, through the description at this address. These locks ignore the other two kinds.
    Flock(usize),
    /// `F_OFD_SETLK`, through the description at this address.
    Description(usize),
    /// `F_SETLK`. A simulated machine runs one process.
    Process,
}

impl Lock {
    fn excludes(&self, other: &Lock) -> bool {
        let is_flock = |lock: &Lock| matches!(lock.holder, Holder::Flock(_));
        let overlaps = self.range.start < other.range.end && other.range.start < self.range.end;
        let are_rivals = self.file == other.file && self.holder != other.holder && is_flock(self) == is_flock(other);
        are_rivals && overlaps && (self.is_exclusive || other.is_exclusive)
    }

    fn rival(&self) -> Option<Lock> {
        with_locks(|locks| locks.iter().find(|known| known.excludes(self)).cloned())
    }

    /// Removes the range from the locks of the same holder.
    fn release(&self) {
        let rest = |known: Lock| match known.file == self.file && known.holder == self.holder {
            true => vec![
                Lock { range: known.range.start..known.range.end.min(self.range.start), ..known },
                Lock { range: known.range.start.max(self.range.end)..known.range.end, ..known },
            ],
            false => vec![known],
        };
        with_locks(|locks| *locks = locks.drain(..).flat_map(rest).filter(|lock| !lock.range.is_empty()).collect());
    }

    fn acquire(self, waits: bool) -> io::Result<()> {
        for _ in 0..ATTEMPTS {
            if self.rival().is_none() {
                self.release();
                with_locks(|locks| locks.push(self));
                return Ok(());
            }
            if !waits {
                return Err(error(libc::EAGAIN));
            }
            std::thread::sleep(PAUSE);
        }
        Err(error(libc::EDEADLK))
    }
}

/// Other simulations may hold the list, which must not change the turns of this one's threads.
fn with_locks<R>(act: impl FnOnce(&mut Vec<Lock>) -> R) -> R {
    threads::unsimulated(|| act(&mut lock(&LOCKS)))
}

fn address(description: &Description) -> usize {
    std::ptr::from_ref(description) as usize
}

/// Releases the locks of a description that is closed, and those of its process on the same file.
pub(crate) fn release_of(description: &Description) {
    let own = [Holder::Flock(address(description)), Holder::Description(address(description)), Holder::Process];
    with_locks(|locks| locks.retain(|lock| lock.file != description.id || !own.contains(&lock.holder)));
}

/// Releases the locks of machines that have stopped. Their threads close no files.
pub(crate) fn release_all(is_over: impl Fn(usize) -> bool) {
    let simulation = threads::simulation();
    with_locks(|locks| locks.retain(|lock| lock.file.simulation != simulation || !is_over(lock.file.owner)));
}

/// # Safety
/// As for `flock(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn flock(descriptor: c_int, operation: c_int) -> c_int {
    let Some(description) = description(descriptor) else {
        if let Some(process) = process::current() {
            return done(Err(process.refuse("flock on a real file, which all nodes share: open it for writing")));
        }
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"flock" as unsafe extern "C" fn(c_int, c_int) -> c_int)(descriptor, operation) };
    };
    done(description.and_then(|description| {
        let (kind, holder) = (operation & !libc::LOCK_NB, Holder::Flock(address(&description)));
        let lock = Lock { file: description.id, holder, range: 0..u64::MAX, is_exclusive: kind == libc::LOCK_EX };
        if ![libc::LOCK_SH, libc::LOCK_EX, libc::LOCK_UN].contains(&kind) {
            return Err(error(libc::EINVAL));
        }
        // As on Linux, the old lock is gone even if its conversion fails.
        lock.release();
        if kind == libc::LOCK_UN { Ok(()) } else { lock.acquire(operation & libc::LOCK_NB == 0) }
    }))
}

/// The commands of `fcntl` for locks.
pub(crate) const COMMANDS: [c_int; 6] =
    [libc::F_GETLK, libc::F_SETLK, libc::F_SETLKW, libc::F_OFD_GETLK, libc::F_OFD_SETLK, libc::F_OFD_SETLKW];

/// Executes one of [`COMMANDS`]. Returns the answer of a command that asks for a lock.
pub(crate) fn control(
    description: &Description,
    command: c_int,
    asked: libc::flock,
) -> io::Result<Option<libc::flock>> {
    let is_of_process = [libc::F_GETLK, libc::F_SETLK, libc::F_SETLKW].contains(&command);
    let holder = if is_of_process { Holder::Process } else { Holder::Description(address(description)) };
    let (kind, range) = (c_int::from(asked.l_type), range_of(description, &asked)?);
    let lock = Lock { file: description.id, holder, range, is_exclusive: kind == libc::F_WRLCK };
    match command {
        libc::F_GETLK | libc::F_OFD_GETLK => return Ok(Some(described(lock.rival(), asked))),
        _ if kind == libc::F_UNLCK => lock.release(),
        _ => lock.acquire(matches!(command, libc::F_SETLKW | libc::F_OFD_SETLKW))?,
    }
    Ok(None)
}

fn range_of(description: &Description, asked: &libc::flock) -> io::Result<Range<u64>> {
    let base = match c_int::from(asked.l_whence) {
        libc::SEEK_CUR => description.file.seek(SeekFrom::Current(0))?,
        libc::SEEK_END => description.file.metadata().length,
        _ => 0,
    };
    let moved = |from: u64, by: i64| from.checked_add_signed(by).ok_or_else(|| error(libc::EINVAL));
    let one = moved(base, asked.l_start)?;
    let other = if asked.l_len == 0 { u64::MAX } else { moved(one, asked.l_len)? };
    Ok(one.min(other)..one.max(other))
}

fn described(rival: Option<Lock>, mut asked: libc::flock) -> libc::flock {
    asked.l_type = libc::F_UNLCK as _;
    if let Some(Lock { range, is_exclusive, holder, .. }) = rival {
        asked.l_type = if is_exclusive { libc::F_WRLCK } else { libc::F_RDLCK } as _;
        (asked.l_whence, asked.l_start) = (libc::SEEK_SET as _, range.start as i64);
        asked.l_len = if range.end == u64::MAX { 0 } else { (range.end - range.start) as i64 };
        asked.l_pid = if holder == Holder::Process { process::getpid() } else { -1 };
    }
    asked
}
