//! Unix sockets are real. This module keeps programs away from those of servers outside the run.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::io::Errno;
use rustix::net::{SocketType, sockopt};

use super::addresses;
use crate::linux::calls::status::Inode;
use crate::linux::calls::{Call, Descriptor, Failure, Handled, Outcome};
use crate::linux::tracer::Tracer;

pub(crate) fn bind(tracer: &mut Tracer, call: &mut Call, address: &[u8]) -> Handled {
    tracer.perform(call)?;

    if let Some(file) = file_of(call, address) {
        tracer.inodes.modify(file, call.clock.date());
        tracer.network.unix_files.insert(file);
    }
    Ok(Outcome::Return(0))
}

pub(crate) fn check_peer(tracer: &mut Tracer, call: &Call, address: &[u8]) -> Result<(), Failure> {
    let Some(file) = file_of(call, address) else { return Ok(()) };
    if !tracer.network.unix_files.contains(&file) {
        // One on a disk is left from before a power loss.
        if file.device == tracer.inodes.disk_device {
            return Err(Errno::CONNREFUSED.into());
        }
        return Err(tracer.refuse(call, "a Unix socket of the real machine".to_owned(), Errno::CONNREFUSED));
    }

    tracer.hosts_interact = true;
    Ok(())
}

pub(crate) fn is_stream(descriptor: &Descriptor) -> bool {
    sockopt::socket_type(&descriptor.file) == Ok(SocketType::STREAM)
}

/// The existing file that an address names.
fn file_of(call: &Call, address: &[u8]) -> Option<Inode> {
    if addresses::family(address) != Ok(libc::AF_UNIX) {
        return None;
    }

    let path =
        address[size_of::<libc::sa_family_t>()..].split(|byte| *byte == 0).next().filter(|path| !path.is_empty())?;
    Inode::at(&call.thread.resolve(libc::AT_FDCWD, Path::new(OsStr::from_bytes(path))))
}
