//! Writes to regular files: the room for them, their report, and the sync that some include.

use libc::*;
use rustix::io::Errno;

use super::{Use, note_use, opener, syncs};
use crate::files::{Extent, FileChange, Scope, SyncReply};
use crate::linux::calls::status::Inode;
use crate::linux::calls::transfer::message::Message;
use crate::linux::calls::{Call, Descriptor, Failure, Handled, Outcome};
use crate::linux::tracer::Tracer;

/// A write for which the disk has room.
pub(crate) struct Write<'a> {
    file: &'a Descriptor,
    /// `None` for the position of the descriptor.
    offset: Option<u64>,
    at: usize,
    /// The number of bytes that fit.
    most: usize,
    pub is_synchronous: bool,
}

/// The origin of the bytes of a write.
#[derive(Clone, Copy)]
pub(crate) enum Source<'a> {
    Memory {
        message: &'a Message,
        offset: Option<u64>,
    },
    /// The file that `sendfile` copies from.
    File {
        count: usize,
    },
}

/// Handles a call that writes to a regular file.
pub(crate) fn write(tracer: &mut Tracer, call: &mut Call, file: &Descriptor, source: Source<'_>) -> Handled {
    const COUNT_OF_SENDFILE: usize = 3;

    let (message, offset, wanted) = match source {
        Source::Memory { message, offset } => (Some(message), offset, message.length()),
        Source::File { count } => (None, None, count),
    };
    let write = Write::begin(tracer, call, file, offset, wanted)?;

    let length = match message {
        Some(message) if write.most < wanted => write.perform_here(call, message)?,
        None if write.most < wanted => {
            call.replace_argument(COUNT_OF_SENDFILE, write.most as u64);
            tracer.perform(call)? as usize
        }
        _ if write.is_synchronous || tracer.disks.mirrors(&file.status) => tracer.perform(call)? as usize,
        _ => return Ok(Outcome::Pass),
    };
    Ok(syncs::outcome(write.finish(tracer, call, message, length)?, length as i64))
}

impl<'a> Write<'a> {
    pub(crate) fn begin(
        tracer: &mut Tracer,
        call: &Call,
        file: &'a Descriptor,
        offset: Option<u64>,
        wanted: usize,
    ) -> Result<Write<'a>, Errno> {
        tracer.inodes.modify(Inode::new(&file.status), call.clock.date());
        note_use(tracer, call, &file.path(), &file.status, Use::Change);

        let flags = rustix::fs::fcntl_getfl(&file.file)?.bits() as i32;
        let at = match offset {
            _ if flags & O_APPEND != 0 => file.status.st_size as usize,
            Some(offset) => offset as usize,
            None => rustix::fs::tell(&file.file).unwrap_or(0) as usize,
        };

        let room = tracer.disks.limit_of(&tracer.views, file).map_or(usize::MAX, |limit| limit.saturating_sub(at));
        if room == 0 && wanted > 0 {
            return Err(Errno::NOSPC);
        }
        // `O_SYNC` includes this bit.
        Ok(Write { file, offset, at, most: wanted.min(room), is_synchronous: flags & O_DSYNC != 0 })
    }

    /// Writes in the place of the program, and returns the number of bytes.
    pub(crate) fn perform_here(&self, call: &mut Call, message: &Message) -> Result<usize, Errno> {
        let bytes = message.gather(0, self.most)?;
        call.note_written(&bytes);

        match self.offset {
            Some(offset) => rustix::io::pwrite(&self.file.file, &bytes, offset),
            None => rustix::io::write(&self.file.file, &bytes),
        }
    }

    /// Reports the bytes that were written, and begins their sync if they need one.
    pub(crate) fn finish(
        self,
        tracer: &mut Tracer,
        call: &Call,
        message: Option<&Message>,
        length: usize,
    ) -> Result<SyncReply, Failure> {
        let Write { file, at, .. } = self;
        let opener = opener(call, Some(file));

        match message {
            Some(message) if tracer.disks.mirrors(&file.status) => {
                let extent = Extent { at, bytes: message.gather(0, length)? };
                tracer.disks.changes.push(FileChange::Write { file: file.status.st_ino, opener, extent });
            }
            _ => tracer.disks.reread(&file.path(), at..at + length)?,
        }

        if !self.is_synchronous || length == 0 {
            return Ok(SyncReply::default());
        }
        syncs::begin(tracer, opener, &file.path(), Scope::Data(at..at + length))
    }
}
