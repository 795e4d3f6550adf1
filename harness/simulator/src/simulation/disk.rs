//! A simulated disk. A power loss removes data that was not synced, and may leave a torn write.

mod damage;
mod fault;
pub mod file_system;
pub(crate) mod files;
pub mod fs;
mod journal_files;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;
use tokio::sync::Notify;

use crate::simulation::chance::{Seed, mix};

use super::host::KILLED;
use crate::plan::DiskSpec;
use crate::simulation::disk::file_system::{Appends, FileSystem, Inode, shown};
use crate::simulation::host::time;
use crate::simulation::trace::chronicle::next_order;
use crate::simulation::trace::spans;
use crate::simulation::trace::tap::BegunSync;

pub use fault::DiskFault;
use journal_files::File;

/// The disk of a node. It survives restarts of the process.
pub struct SimulatedDisk {
    state: Mutex<State>,
    /// The minimum and maximum duration of a sync, in milliseconds.
    sync_ms: [u64; 2],
    /// Ends the syncs that a fault has slowed.
    healed: Notify,
    /// The clients have a disk only to keep their `std::fs` from the real one.
    pub is_of_clients: bool,
    /// `None` in the mild simulation.
    pub spec: Option<DiskSpec>,
}

/// The time between two calls of [`SimulatedDisk::write_back`]. Linux writes data back after 30 s, and XFS may take as long
/// again to commit the new length.
pub(crate) const WRITE_BACK_MS: u64 = 30_000;

/// The boundaries at which the sync of a directory begins and ends.
pub(crate) const SYNC_NAMES: &str = "sync-names";
pub(crate) const SYNCED_NAMES: &str = "synced-names";

/// A thread that waits for a slow sync notices the healing within this time.
const BLOCKED_FOR: Duration = Duration::from_millis(500);

struct State {
    files: BTreeMap<String, File>,
    /// The durable names, and the content of files that were removed since the directory was synced.
    names: BTreeSet<String>,
    removed: BTreeMap<String, File>,
    /// The files that were created since the directory was synced, in order.
    created: Vec<String>,
    /// The files of services that use [`fs`](crate::simulation::disk::fs).
    file_system: FileSystem,
    /// The seed of the sync durations. A duration depends on the start time of the sync, and on its position among the
    /// syncs that start at that time.
    latency: u64,
    last_sync: (Duration, u64),
    /// Decides how much of a torn write remains. Each fault has its own random stream.
    torn: Xoshiro256PlusPlus,
    faults: Vec<ActiveFault>,
    /// The effects of faults since the last call of `take_effects`.
    effects: Vec<(u32, &'static str, u64)>,
    /// True if this disk replaced a lost one.
    is_replacement: bool,
    /// See [`SimulatedDisk::set_stopped`].
    is_stopped: bool,
    /// True once a process has written or synced. Reads do not count, because libraries read some files only once in the
    /// whole program, such as those that limit the number of processors.
    is_used: bool,
    /// True from the first slow sync until the healing.
    has_slow_syncs: bool,
    /// The syncs since the last call of `take_syncs`. `None` before the first call.
    syncs: Option<Vec<BegunSync>>,
    /// The number of syncs that `take_syncs` has returned.
    taken_syncs: usize,
    /// The boundaries since the last call of `take_boundaries`. `None` before the first call.
    boundaries: Option<Vec<&'static str>>,
}

impl State {
    fn recorded_syncs(&self) -> usize {
        self.taken_syncs + self.syncs.as_ref().map_or(0, Vec::len)
    }

    /// The record of a sync, if it began in the present step.
    fn sync_of_this_step(&mut self, number: usize) -> Option<&mut BegunSync> {
        self.syncs.as_mut()?.get_mut(number.checked_sub(self.taken_syncs)?)
    }

    fn cross(&mut self, boundary: &'static str) {
        if let Some(boundaries) = &mut self.boundaries {
            boundaries.push(boundary);
        }
    }
}

/// The changes of a file, and of all names, when its sync began.
#[derive(Clone, Copy)]
struct Covered {
    changes: u64,
    renames: usize,
}

struct ActiveFault {
    id: u32,
    what: DiskFault,
    chance: Xoshiro256PlusPlus,
}

impl SimulatedDisk {
    /// Creates an empty disk.
    pub fn new(sync_ms: [u64; 2], seed: Seed) -> SimulatedDisk {
        let state = State {
            files: BTreeMap::new(),
            names: BTreeSet::new(),
            removed: BTreeMap::new(),
            created: Vec::new(),
            file_system: FileSystem::default(),
            latency: seed.below("latency").0,
            last_sync: (Duration::ZERO, 0),
            torn: seed.stream("torn"),
            faults: Vec::new(),
            effects: Vec::new(),
            is_replacement: false,
            is_stopped: false,
            is_used: false,
            has_slow_syncs: false,
            syncs: None,
            taken_syncs: 0,
            boundaries: None,
        };
        SimulatedDisk { state: Mutex::new(state), sync_ms, healed: Notify::new(), is_of_clients: false, spec: None }
    }

    /// Copies the files to a disk without faults.
    pub fn copy(&self) -> SimulatedDisk {
        let state = self.state();
        let copy = State {
            files: state.files.clone(),
            names: state.names.clone(),
            removed: state.removed.clone(),
            created: state.created.clone(),
            file_system: FileSystem::default(),
            latency: mix(&[state.latency, 1]),
            last_sync: (Duration::ZERO, 0),
            torn: state.torn.clone(),
            faults: Vec::new(),
            effects: Vec::new(),
            is_replacement: false,
            is_stopped: false,
            is_used: false,
            has_slow_syncs: false,
            syncs: None,
            taken_syncs: 0,
            boundaries: None,
        };
        SimulatedDisk {
            state: Mutex::new(copy),
            sync_ms: self.sync_ms,
            healed: Notify::new(),
            is_of_clients: false,
            spec: self.spec,
        }
    }

    /// Makes the names of the oldest new files durable, as a file system does whenever it commits its own journal.
    /// Returns their number, which is random.
    pub(crate) fn persist_some_names(&self) -> u64 {
        let State { files, names, created, torn: chance, .. } = &mut *self.state();
        created.retain(|name| files.contains_key(name) && !names.contains(name));
        let kept = chance.random_range(0..=created.len());
        names.extend(created.drain(..kept));
        kept as u64
    }

    /// Simulates a power loss. Returns the number of lost bytes.
    ///
    /// Of the appended data that was not synced, a prefix of any length may remain. Files whose names were not synced
    /// are lost.
    pub fn lose_power(&self) -> u64 {
        let mut state = self.state();
        let State { files, names, removed, created, file_system, torn: chance, .. } = &mut *state;
        created.clear();

        // Removals and new names that were not synced are undone.
        let mut lost = 0;
        for (name, file) in std::mem::take(removed) {
            files.entry(name).or_insert(file);
        }
        files.retain(|name, file| {
            let kept = names.contains(name);
            if !kept {
                lost += file.content.len() as u64;
            }
            kept
        });

        for file in files.values_mut() {
            let unsynced = file.content.len() - file.durable;
            // After a truncation that was not synced, the old bytes return instead of the appended ones.
            let torn = if file.cut.is_empty() && unsynced > 0 { chance.random_range(0..=unsynced) } else { 0 };
            lost += (unsynced - torn) as u64;
            file.content.truncate(file.durable + torn);
            // Bytes that a failed sync did not write become zeros.
            for failed in file.failed.drain(..) {
                let end = failed.end.min(file.content.len());
                if let Some(gone) = file.content.get_mut(failed.start..end) {
                    lost += gone.len() as u64;
                    gone.fill(0);
                }
            }
            file.content.append(&mut file.cut);
            file.durable = file.content.len();
        }

        let appends =
            if self.spec.is_some_and(|spec| spec.leaves_zeros) { Appends::MayLeaveZeros } else { Appends::Ordered };
        lost + file_system.lose_power(appends, chance)
    }

    /// Makes the changes durable that were made before the last call.
    pub fn write_back(&self) {
        if self.spec.is_some() {
            self.with_files(FileSystem::write_back);
        }
    }

    pub fn sync_keeps_name(&self) -> bool {
        self.spec.is_some_and(|spec| spec.sync_keeps_name)
    }

    /// Replaces the disk by an empty one. Returns the number of lost bytes.
    pub(crate) fn lose_everything(&self) -> u64 {
        let mut state = self.state();
        let lost: usize = state.files.values().map(|file| file.content.len()).sum();
        let others: usize = state.file_system.files().map(|inode| inode.content().bytes.len()).sum();
        state.file_system = FileSystem::default();
        state.files.clear();
        state.names.clear();
        state.removed.clear();
        state.is_replacement = true;
        (lost + others) as u64
    }

    /// True if this disk replaced a lost one.
    pub(crate) fn is_replacement(&self) -> bool {
        self.state().is_replacement
    }

    /// Starts a fault. One-time faults take effect immediately.
    pub fn start_fault(&self, fault: u32, what: DiskFault, mut chance: Xoshiro256PlusPlus) {
        let mut state = self.state();
        match what {
            DiskFault::Rot(bits) => (0..bits).for_each(|_| state.flip_durable_bit(fault, &mut chance)),
            DiskFault::LostEntry => state.lose_last_file(fault),
            lasting => state.faults.push(ActiveFault { id: fault, what: lasting, chance }),
        }
    }

    /// Ends a fault.
    pub fn end_fault(&self, fault: u32) {
        self.state().faults.retain(|active| active.id != fault);
    }

    /// Completes the syncs that faults have slowed. Returns false if there has been none.
    pub(crate) fn end_slow_syncs(&self) -> bool {
        self.healed.notify_waiters();
        std::mem::take(&mut self.state().has_slow_syncs)
    }

    pub(crate) fn longest_usual_sync(&self) -> Duration {
        Duration::from_millis(self.sync_ms[1])
    }

    /// Returns the effects of faults since the last call.
    pub fn take_effects(&self) -> Vec<(u32, &'static str, u64)> {
        std::mem::take(&mut self.state().effects)
    }

    /// Returns the syncs that began since the last call. The first call starts their recording.
    pub(crate) fn take_syncs(&self) -> Vec<BegunSync> {
        let mut state = self.state();
        let syncs = state.syncs.replace(Vec::new()).unwrap_or_default();
        state.taken_syncs += syncs.len();
        syncs
    }

    /// Returns the kinds of the boundaries since the last call. The first call starts their recording.
    pub(crate) fn take_boundaries(&self) -> Vec<&'static str> {
        self.state().boundaries.replace(Vec::new()).unwrap_or_default()
    }

    /// Records an instant at which a fault may begin.
    pub(super) fn cross(&self, boundary: &'static str) {
        self.state().cross(boundary);
    }

    /// Set while the tasks of a stopped process end. Destructors and blocking tasks still run then, but must not change
    /// the files of services that use [`fs`](crate::simulation::disk::fs).
    pub(crate) fn set_stopped(&self, stopped: bool) {
        self.state().is_stopped = stopped;
    }

    /// # Errors
    /// If the process was killed.
    pub(crate) fn check_process(&self) -> io::Result<()> {
        if self.state().is_stopped { Err(io::Error::other(KILLED)) } else { Ok(()) }
    }

    /// Runs an action on the files of services that use [`fs`](crate::simulation::disk::fs).
    pub fn with_files<R>(&self, act: impl FnOnce(&mut FileSystem) -> R) -> R {
        act(&mut self.state().file_system)
    }

    pub(crate) fn is_used(&self) -> bool {
        let state = self.state();
        state.is_used || !state.files.is_empty()
    }

    /// Makes the content of an open file durable.
    ///
    /// # Errors
    /// If the disk fails.
    pub(crate) async fn sync_file(&self, inode: &Inode, path: &Path) -> io::Result<()> {
        let covered = self.cover(inode);
        let path = &self.with_files(|files| files.present_name(inode, path));
        let persisted = self.synchronise(Some(path)).await;
        self.end_sync(inode, covered, persisted)
    }

    /// The blocking version of [`SimulatedDisk::sync_file`].
    ///
    /// # Errors
    /// If the disk fails.
    pub(crate) fn sync_file_blocking(&self, inode: &Inode, path: &Path) -> io::Result<()> {
        let covered = self.cover(inode);
        let path = &self.with_files(|files| files.present_name(inode, path));
        let persisted = self.synchronise_blocking(path);
        self.check_process()?;
        self.end_sync(inode, covered, persisted)
    }

    fn cover(&self, inode: &Inode) -> Covered {
        let changes = inode.content().changes();
        Covered { changes, renames: self.with_files(|files| files.renames()) }
    }

    fn end_sync(&self, inode: &Inode, covered: Covered, persisted: io::Result<bool>) -> io::Result<()> {
        match persisted {
            Ok(true) => inode.content().end_sync(covered.changes, true),
            Ok(false) => return Ok(()),
            Err(error) => {
                inode.content().end_sync(covered.changes, false);
                return Err(error);
            }
        }

        if self.sync_keeps_name() {
            self.with_files(|files| files.persist_names_of(covered.renames, inode));
        }
        Ok(())
    }

    /// Makes the names in a directory durable.
    ///
    /// # Errors
    /// If the disk fails.
    pub(crate) async fn sync_names(&self, directory: &Path) -> io::Result<()> {
        if self.synchronise(Some(directory)).await? {
            self.with_files(|files| files.sync_directory(directory));
        }
        Ok(())
    }

    /// The blocking version of [`SimulatedDisk::sync_names`].
    ///
    /// # Errors
    /// If the disk fails.
    pub(crate) fn sync_names_blocking(&self, directory: &Path) -> io::Result<()> {
        let persisted = self.synchronise_blocking(directory)?;
        self.check_process()?;
        if persisted {
            self.with_files(|files| files.sync_directory(directory));
        }
        Ok(())
    }

    /// Waits for the duration of a sync. Returns false if the sync succeeds without persisting anything.
    async fn synchronise(&self, path: Option<&Path>) -> io::Result<bool> {
        let (latency, persisted) = self.begin_sync(path);
        if latency > self.longest_usual_sync() {
            self.state().has_slow_syncs = true;
            _ = tokio::time::timeout(latency, self.healed.notified()).await;
        } else {
            tokio::time::sleep(latency).await;
        }
        self.cross("synced");
        persisted
    }

    fn synchronise_blocking(&self, path: &Path) -> io::Result<bool> {
        let number = self.state().recorded_syncs();
        let (latency, persisted) = self.begin_sync(Some(path));
        // Where the sleep is not simulated, the sync takes no time.
        if shakedown_machine::IS_SUPPORTED {
            self.block_for(latency);
        }

        // A sleep on the thread of the runtime ends in the step in which it began.
        if let Some(sync) = self.state().sync_of_this_step(number) {
            sync.lasts = Duration::ZERO;
        }
        self.cross("synced");
        persisted
    }

    fn block_for(&self, latency: Duration) {
        if latency <= self.longest_usual_sync() {
            return std::thread::sleep(latency);
        }

        self.state().has_slow_syncs = true;
        let mut left = latency;
        while !left.is_zero() && self.state().has_slow_syncs {
            std::thread::sleep(left.min(BLOCKED_FOR));
            left = left.saturating_sub(BLOCKED_FOR);
        }
    }

    /// Decides the duration and the result of a sync.
    pub fn begin_sync(&self, path: Option<&Path>) -> (Duration, io::Result<bool>) {
        let (mut latency, mut fails, mut lies) = (self.latency(), false, false);
        {
            let mut state = self.state();
            state.is_used = true;
            state.cross("sync");
            let State { faults, effects, syncs, .. } = &mut *state;
            for ActiveFault { id: fault, what, chance } in faults {
                match *what {
                    DiskFault::SlowSync(more) => {
                        latency += Duration::from_millis(more);
                        effects.push((*fault, "milliseconds of syncs", more));
                    }
                    DiskFault::FailingSync(probability) if chance.random_bool(probability) => {
                        fails = true;
                        effects.push((*fault, "syncs failed", 1));
                    }
                    DiskFault::LyingSync => {
                        lies = true;
                        effects.push((*fault, "syncs not done", 1));
                    }
                    _ => {}
                }
            }
            if let Some(syncs) = syncs {
                let file = path.map(shown);
                syncs.push(BegunSync { lasts: latency, is_faulty: fails || lies, file, order: next_order() });
            }
        }
        spans::record_sync(latency);
        (latency, if fails { Err(io::Error::other(FAILED)) } else { Ok(!lies) })
    }

    /// Corrupts the data of a read, if an active fault requires it.
    pub(crate) fn misread(&self, content: &mut [u8]) {
        let mut state = self.state();
        let State { faults, effects, .. } = &mut *state;
        for ActiveFault { id: fault, what, chance } in faults {
            if let DiskFault::Misread(probability) = what
                && !content.is_empty()
                && chance.random_bool(*probability)
            {
                let at = chance.random_range(0..content.len());
                content[at] ^= 1 << chance.random_range(0..8);
                effects.push((*fault, "reads altered", 1));
            }
        }
    }

    /// Checks that a file can grow by this number of bytes.
    ///
    /// # Errors
    /// If the disk is full.
    pub(crate) fn check_room(&self, more: usize) -> io::Result<()> {
        let mut state = self.state();
        state.is_used = true;

        let full = state.faults.iter().find(|active| active.what == DiskFault::Full).map(|active| active.id);
        let Some(fault) = full.filter(|_| more > 0) else { return Ok(()) };
        state.effects.push((fault, "writes refused", 1));
        Err(io::Error::new(ErrorKind::StorageFull, FULL))
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn latency(&self) -> Duration {
        let [least, most] = self.sync_ms;
        let (mut state, now) = (self.state(), time::elapsed());
        let nth = if state.last_sync.0 == now { state.last_sync.1 + 1 } else { 0 };
        state.last_sync = (now, nth);
        let draw = mix(&[state.latency, now.as_nanos() as u64, nth]);
        Duration::from_millis(least + draw % (most - least + 1))
    }
}

/// The messages of the errors that disk faults cause.
const FULL: &str = "the disk is full";
const FAILED: &str = "the disk failed to sync";

/// The same errors, as `std::fs` reports them.
const OF_SYSTEM: [&str; 2] = ["No space left on device", "Input/output error"];

/// True if a panic message contains one of these errors. The user's `unwrap` keeps only the text of an error.
pub(crate) fn is_refusal(message: &str) -> bool {
    [FULL, FAILED].iter().chain(&OF_SYSTEM).any(|error| message.contains(error))
}

#[cfg(test)]
mod tests;
