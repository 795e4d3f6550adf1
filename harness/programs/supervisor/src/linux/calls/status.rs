//! Rewrites the status of files. Times follow the clock of the host that changed the file, and the numbers that the
//! kernel draws for the whole machine are replaced in the order of their appearance.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::mem::offset_of;
use std::path::Path;
use std::time::Duration;

use rustix::fs::Stat;

use super::{Call, Handled, Outcome};
use crate::linux::sandbox::views::{DISKS, REPORTED};
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{Nanos, SECOND};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Inode {
    pub device: u64,
    pub number: u64,
}

impl Inode {
    pub(crate) fn new(status: &Stat) -> Inode {
        Inode { device: status.st_dev, number: status.st_ino }
    }

    pub(crate) fn at(path: &Path) -> Option<Inode> {
        rustix::fs::stat(path).ok().as_ref().map(Inode::new)
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Times {
    pub accessed: Nanos,
    pub modified: Nanos,
    pub changed: Nanos,
    pub created: Nanos,
}

impl Times {
    fn all(date: Nanos) -> Times {
        Times { accessed: date, modified: date, changed: date, created: date }
    }
}

pub(crate) struct Inodes {
    pub proc_device: u64,
    pub reports_device: u64,
    pub disk_device: u64,
    /// True once a program has created a FIFO, so that `open` may wait.
    pub has_fifos: bool,
    /// The files that have changed since their last sync began.
    pub dirty: BTreeSet<Inode>,
    devices: BTreeMap<u64, u64>,
    numbers: BTreeMap<Inode, u64>,
    times: BTreeMap<Inode, Times>,
    real_start: Nanos,
    first_date: Option<Nanos>,
}

impl Inodes {
    pub(crate) fn new() -> io::Result<Inodes> {
        // `/proc` is the first file system that the run has mounted.
        let proc = rustix::fs::stat("/proc")?;

        Ok(Inodes {
            proc_device: proc.st_dev,
            reports_device: rustix::fs::stat(REPORTED)?.st_dev,
            disk_device: rustix::fs::stat(DISKS)?.st_dev,
            has_fifos: false,
            dirty: BTreeSet::new(),
            devices: BTreeMap::new(),
            numbers: BTreeMap::new(),
            times: BTreeMap::new(),
            real_start: proc.st_mtime * SECOND + proc.st_mtime_nsec,
            first_date: None,
        })
    }

    pub(crate) fn note_first_date(&mut self, date: Duration) {
        self.first_date.get_or_insert(date.as_secs() as Nanos * SECOND);
    }

    /// Notes a change of a file's status, and returns its times.
    pub(crate) fn change(&mut self, inode: Inode, date: Nanos) -> &mut Times {
        let times = self.times.entry(inode).or_insert(Times::all(date));
        times.changed = date;
        times
    }

    /// Like [`Inodes::change`], but a file that is older than the run keeps its other times.
    pub(crate) fn change_status(&mut self, status: &Stat, date: Nanos) {
        let inode = Inode::new(status);
        let times = self.shown_times(inode, status.st_mode, status.st_mtime * SECOND + status.st_mtime_nsec);
        self.times.insert(inode, Times { changed: date, ..times });
    }

    pub(crate) fn modify(&mut self, inode: Inode, date: Nanos) {
        self.change(inode, date).modified = date;
        self.dirty.insert(inode);
    }

    fn shown_times(&self, inode: Inode, mode: u32, really_modified: Nanos) -> Times {
        match self.times.get(&inode) {
            Some(times) => *times,
            // Caches, such as Python's, compare the real time of an old file with a stored one.
            None if self.is_old_file(mode, really_modified) => Times::all(really_modified),
            None => Times::all(self.first_date.unwrap_or(0)),
        }
    }

    /// The links of a file that the run has not touched depend on the machine, as in the cache of images.
    fn hides_links(&self, inode: Inode, mode: u32, really_modified: Nanos) -> bool {
        self.is_old_file(mode, really_modified) && !self.times.contains_key(&inode)
    }

    fn is_old_file(&self, mode: u32, really_modified: Nanos) -> bool {
        mode & libc::S_IFMT == libc::S_IFREG && really_modified < self.real_start
    }

    /// Only the numbers of the disks are independent of the real machine.
    fn shown_inode(&mut self, inode: Inode) -> Inode {
        let number = if inode.device == self.disk_device { inode.number } else { ordinal(&mut self.numbers, inode) };
        Inode { device: libc::makedev(0, ordinal(&mut self.devices, inode.device) as u32), number }
    }
}

fn ordinal<K: Ord>(seen: &mut BTreeMap<K, u64>, key: K) -> u64 {
    let next = seen.len() as u64 + 1;
    *seen.entry(key).or_insert(next)
}

/// A copy of a C structure, whose fields are accessed by their offsets.
struct Fields(Vec<u8>);

impl Fields {
    fn get(&self, offset: usize) -> u64 {
        u64::from_ne_bytes(*self.0[offset..].first_chunk().expect("the field is within the structure"))
    }

    fn set(&mut self, offset: usize, value: u64) {
        self.0[offset..][..size_of::<u64>()].copy_from_slice(&value.to_ne_bytes());
    }

    fn time(&self, offset: usize) -> Nanos {
        (self.get(offset) as Nanos).saturating_mul(SECOND).saturating_add(self.get(offset + 8) as Nanos)
    }

    fn set_time(&mut self, offset: usize, time: Nanos) {
        self.set(offset, time.div_euclid(SECOND) as u64);
        self.set(offset + 8, time.rem_euclid(SECOND) as u64);
    }
}

pub(crate) fn stat(tracer: &mut Tracer, call: &mut Call) -> Handled {
    type Layout = libc::stat;

    tracer.perform(call)?;
    let address = call.arguments[if call.number == libc::SYS_newfstatat { 2 } else { 1 }];
    let mut fields = Fields(call.thread.read(address, size_of::<Layout>())?);

    let real = Inode { device: fields.get(offset_of!(Layout, st_dev)), number: fields.get(offset_of!(Layout, st_ino)) };
    let mode = fields.get(offset_of!(Layout, st_mode)) as u32;
    let shown = tracer.inodes.shown_inode(real);
    fields.set(offset_of!(Layout, st_dev), shown.device);
    fields.set(offset_of!(Layout, st_ino), shown.number);

    let really_modified = fields.time(offset_of!(Layout, st_mtime));
    if tracer.inodes.hides_links(real, mode, really_modified) {
        fields.set(offset_of!(Layout, st_nlink), 1);
    }

    let times = tracer.inodes.shown_times(real, mode, really_modified);
    fields.set_time(offset_of!(Layout, st_atime), times.accessed);
    fields.set_time(offset_of!(Layout, st_mtime), times.modified);
    fields.set_time(offset_of!(Layout, st_ctime), times.changed);

    call.thread.write(address, &fields.0)?;
    Ok(Outcome::Return(0))
}

pub(crate) fn statx(tracer: &mut Tracer, call: &mut Call) -> Handled {
    type Layout = libc::statx;

    tracer.perform(call)?;
    let address = call.arguments[4];
    let mut fields = Fields(call.thread.read(address, size_of::<Layout>())?);

    let major_and_minor = fields.get(offset_of!(Layout, stx_dev_major));
    let device = libc::makedev(major_and_minor as u32, (major_and_minor >> 32) as u32);
    let real = Inode { device, number: fields.get(offset_of!(Layout, stx_ino)) };
    let mode = fields.get(offset_of!(Layout, stx_mode)) as u32;
    let shown = tracer.inodes.shown_inode(real);
    fields.set(offset_of!(Layout, stx_dev_major), u64::from(libc::minor(shown.device)) << 32);
    fields.set(offset_of!(Layout, stx_ino), shown.number);
    fields.set(offset_of!(Layout, stx_mnt_id), 1);

    let really_modified = fields.time(offset_of!(Layout, stx_mtime));
    if tracer.inodes.hides_links(real, mode, really_modified) {
        fields.0[offset_of!(Layout, stx_nlink)..][..size_of::<u32>()].copy_from_slice(&1_u32.to_ne_bytes());
    }

    let times = tracer.inodes.shown_times(real, mode, really_modified);
    fields.set_time(offset_of!(Layout, stx_atime), times.accessed);
    fields.set_time(offset_of!(Layout, stx_mtime), times.modified);
    fields.set_time(offset_of!(Layout, stx_ctime), times.changed);
    fields.set_time(offset_of!(Layout, stx_btime), times.created);

    call.thread.write(address, &fields.0)?;
    Ok(Outcome::Return(0))
}

pub(crate) fn statfs(tracer: &mut Tracer, call: &mut Call) -> Handled {
    const TOTAL: i64 = 16 << 20;
    const FREE: i64 = 12 << 20;

    tracer.perform(call)?;

    // Three counts of blocks, two of inodes, and the id of the file system.
    let counts = call.arguments[1] + offset_of!(libc::statfs, f_blocks) as u64;
    call.thread.write_words(counts, [TOTAL, FREE, FREE, TOTAL, FREE, 0])?;
    Ok(Outcome::Return(0))
}
