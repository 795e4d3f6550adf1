//! One view of the arguments of `read`, `writev`, `recvmsg` and their relatives.

use std::mem::offset_of;

use libc::*;
use rustix::io::{Errno, Result};

use crate::linux::calls::network::addresses;
use crate::linux::calls::{Call, Descriptor, Handled, Outcome};
use crate::linux::sys::tracee::Tid;

#[derive(Clone, Copy, Default)]
pub(crate) struct Buffer {
    pub address: u64,
    pub length: usize,
}

/// For `sendmmsg` and `recvmmsg`, this is the first message. Their callers expect partial results.
pub(crate) struct Message {
    pub flags: i32,
    thread: Tid,
    buffers: Vec<Buffer>,
    /// The socket address of the peer.
    name: Buffer,
    /// The address of the `msghdr`.
    header: Option<u64>,
}

impl Message {
    pub(crate) fn new(call: &Call) -> Result<Message> {
        let thread = call.thread;
        let [_, address, length, flags, name, name_length] = call.arguments;
        let plain = Message::from_buffer(thread, address, length);

        Ok(match call.number {
            SYS_readv | SYS_writev | SYS_preadv | SYS_pwritev => Message::from_vector(thread, address, length)?,
            SYS_sendto | SYS_recvfrom => {
                Message { flags: flags as i32, name: Buffer::name(name, name_length), ..plain }
            }
            SYS_sendmsg | SYS_recvmsg => Message::from_header(thread, address, call.int(2))?,
            SYS_sendmmsg | SYS_recvmmsg => Message::from_header(thread, address, call.int(3))?,
            _ => plain,
        })
    }

    pub(crate) fn from_buffer(thread: Tid, address: u64, length: u64) -> Message {
        Message { flags: 0, thread, buffers: vec![Buffer::new(address, length)], name: Buffer::default(), header: None }
    }

    pub(crate) fn from_vector(thread: Tid, array: u64, count: u64) -> Result<Message> {
        Ok(Message { buffers: vector(thread, array, count)?, ..Message::from_buffer(thread, 0, 0) })
    }

    fn from_header(thread: Tid, header: u64, flags: i32) -> Result<Message> {
        let [name, name_length, array, count] = thread.read_words(header)?;
        let buffers = vector(thread, array, count)?;

        Ok(Message { flags, thread, buffers, name: Buffer::name(name, name_length), header: Some(header) })
    }

    pub(crate) fn length(&self) -> usize {
        self.buffers.iter().map(|buffer| buffer.length).sum()
    }

    pub(crate) fn may_wait(&self, descriptor: &Descriptor) -> bool {
        self.flags & MSG_DONTWAIT == 0 && descriptor.is_blocking()
    }

    pub(crate) fn waits_for_all(&self) -> bool {
        self.flags & (MSG_WAITALL | MSG_PEEK) == MSG_WAITALL
    }

    pub(crate) fn buffers_after(&self, mut offset: usize) -> impl Iterator<Item = Buffer> {
        self.buffers.iter().filter_map(move |buffer| {
            let skipped = offset.min(buffer.length);
            offset -= skipped;

            let rest = Buffer { address: buffer.address + skipped as u64, length: buffer.length - skipped };
            (rest.length > 0).then_some(rest)
        })
    }

    pub(crate) fn gather(&self, offset: usize, most: usize) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        for buffer in self.buffers_after(offset) {
            let start = bytes.len();
            bytes.resize(most.min(start + buffer.length), 0);
            self.thread.read_into(buffer.address, &mut bytes[start..])?;
        }
        Ok(bytes)
    }

    /// Returns the number of bytes that fit.
    pub(crate) fn scatter(&self, offset: usize, bytes: &[u8]) -> Result<usize> {
        let mut written = 0;
        for buffer in self.buffers_after(offset) {
            let end = bytes.len().min(written + buffer.length);
            self.thread.write(buffer.address, &bytes[written..end])?;
            written = end;
        }
        Ok(written)
    }

    pub(crate) fn receiver(&self) -> Result<Option<Vec<u8>>> {
        if self.name.address == 0 || self.name.length == 0 {
            return Ok(None);
        }
        addresses::read(self.thread, self.name.address, self.name.length as i32).map(Some)
    }

    /// Fills in the sender, the control messages and the flags of a received message.
    pub(crate) fn describe(&self, call: &Call, sender: &[u8], mut control: &[u8], mut flags: i32) -> Result<()> {
        let Some(header) = self.header else {
            return addresses::write(self.thread, self.name.address, call.arguments[5], sender);
        };

        addresses::write(self.thread, self.name.address, header + offset_of!(msghdr, msg_namelen) as u64, sender)?;
        if !control.is_empty() {
            let [buffer, room] = self.thread.read_words(header + offset_of!(msghdr, msg_control) as u64)?;
            if control.len() as u64 <= room {
                self.thread.write(buffer, control)?;
            } else {
                control = &[];
                flags |= MSG_CTRUNC;
            }
        }

        self.thread.write_words(header + offset_of!(msghdr, msg_controllen) as u64, [control.len() as i64])?;
        self.thread.write_int(header + offset_of!(msghdr, msg_flags) as u64, flags)
    }

    /// The result of a call that transferred this many bytes.
    pub(crate) fn finish(&self, call: &Call, length: usize) -> Handled {
        if let (SYS_sendmmsg | SYS_recvmmsg, Some(header)) = (call.number, self.header) {
            self.thread.write_int(header + offset_of!(mmsghdr, msg_len) as u64, length as i32)?;
            return Ok(Outcome::Return(1));
        }
        Ok(Outcome::Return(length as i64))
    }
}

impl Buffer {
    fn new(address: u64, length: u64) -> Buffer {
        Buffer { address, length: length.min(i32::MAX as u64) as usize }
    }

    fn name(address: u64, length: u64) -> Buffer {
        Buffer { address, length: length as socklen_t as usize }
    }
}

/// Reads an array of `iovec`.
fn vector(thread: Tid, address: u64, count: u64) -> Result<Vec<Buffer>> {
    if count > UIO_MAXIOV as u64 {
        return Err(Errno::INVAL);
    }

    let bytes = thread.read(address, count as usize * size_of::<iovec>())?;
    let entries = bytes.as_chunks().0.iter().map(|entry| u128::from_ne_bytes(*entry));
    Ok(entries.map(|entry| Buffer::new(entry as u64, (entry >> 64) as u64)).collect())
}
