//! All forms of reading and writing. The kind of the descriptor decides who answers.

pub(crate) mod message;

use libc::*;
use rustix::fs::{FileType, SeekFrom};
use rustix::io::{Errno, retry_on_intr};

use super::disks::Source;
use super::machine::{MAX_RANDOM_BYTES, proc_files};
use super::network::{traffic, unix};
use super::{Call, Descriptor, Failure, Handled, Outcome, Restart, blocking, disks, timers};
use crate::linux::protocol::Notice;
use crate::linux::sys::descriptors::{is_ready, timer_interval_seconds};
use crate::linux::tracer::Tracer;
use message::Message;

/// `/dev/random` and `/dev/urandom`.
const RANDOM_DEVICES: [u64; 2] = [makedev(1, 8), makedev(1, 9)];

/// The journal covers this much of each write to a file or a pipe.
const HASHED_BYTES: usize = 1 << 20;

pub(crate) fn receive(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let message = Message::new(call)?;

    let outcome = match tracer.network.socket_of(&descriptor) {
        Some(socket) => traffic::receive(tracer, call, socket, descriptor, &message),
        None => receive_real(tracer, call, descriptor, &message),
    };
    keep_partial_result(call, outcome)
}

pub(crate) fn send(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let descriptor = tracer.descriptor(call, call.int(0))?;
    let message = Message::new(call)?;

    let outcome = match tracer.network.socket_of(&descriptor) {
        Some(socket) => traffic::send(tracer, call, socket, descriptor, &message),
        None => send_real(tracer, call, descriptor, &message),
    };
    keep_partial_result(call, outcome)
}

/// A call that has transferred bytes returns their number instead of an error.
fn keep_partial_result(call: &Call, outcome: Handled) -> Handled {
    match outcome {
        Err(Failure::Errno(_)) if call.progress.transferred > 0 => {
            Ok(Outcome::Return(call.progress.transferred as i64))
        }
        other => other,
    }
}

fn receive_real(tracer: &mut Tracer, call: &mut Call, descriptor: Descriptor, message: &Message) -> Handled {
    if descriptor.status.st_dev == tracer.inodes.proc_device
        && let Some(text) = proc_files::contents(tracer, call, &descriptor)
    {
        return read_text(call, &descriptor, message, text.as_bytes());
    }

    tracer.hosts[call.host].has_used_terminal |= is_terminal(&descriptor);
    match descriptor.kind() {
        FileType::CharacterDevice if RANDOM_DEVICES.contains(&descriptor.status.st_rdev) => {
            let bytes = tracer.hosts[call.host].random_bytes(message.length().min(MAX_RANDOM_BYTES));
            Ok(Outcome::Return(message.scatter(0, &bytes)? as i64))
        }
        FileType::RegularFile | FileType::Directory => Ok(Outcome::Pass),
        FileType::Unknown
            if call.number == SYS_read
                && let Ok(tag) = timer_interval_seconds(&descriptor.file) =>
        {
            timers::read(tracer, call, descriptor, tag)
        }
        _ if !message.may_wait(&descriptor) => Ok(Outcome::Pass),
        FileType::Socket if message.waits_for_all() && unix::is_stream(&descriptor) => {
            transfer_all(tracer, call, descriptor, message, POLLIN)
        }
        _ if call.number != SYS_recvmmsg && is_ready(&descriptor.file, POLLIN) => Ok(Outcome::Pass),
        _ => blocking::attempt_on(tracer, call, descriptor, POLLIN),
    }
}

/// Answers a read as if the file had this text.
fn read_text(call: &Call, descriptor: &Descriptor, message: &Message, text: &[u8]) -> Handled {
    let has_offset = matches!(call.number, SYS_pread64 | SYS_preadv);
    let offset = if has_offset { call.arguments[3] } else { rustix::fs::tell(&descriptor.file)? };

    let length = message.scatter(0, text.get(offset as usize..).unwrap_or_default())?;
    if !has_offset {
        rustix::fs::seek(&descriptor.file, SeekFrom::Start(offset + length as u64))?;
    }
    Ok(Outcome::Return(length as i64))
}

fn send_real(tracer: &mut Tracer, call: &mut Call, descriptor: Descriptor, message: &Message) -> Handled {
    if call.is_first_attempt() {
        call.note_written(&message.gather(0, HASHED_BYTES)?);
    }
    let offset = matches!(call.number, SYS_pwrite64 | SYS_pwritev).then_some(call.arguments[3]);
    if let Some(offset) = offset {
        call.note_written(&offset.to_ne_bytes());
    }
    if let Some(receiver) = message.receiver()? {
        unix::check_peer(tracer, call, &receiver)?;
    }

    let is_terminal = is_terminal(&descriptor);
    tracer.hosts[call.host].has_used_terminal |= is_terminal;
    match descriptor.kind() {
        _ if descriptor.status.st_dev == tracer.inodes.reports_device => report(tracer, call, message),
        FileType::RegularFile => disks::write(tracer, call, &descriptor, Source::Memory { message, offset }),
        _ if call.is_first_attempt() && !message.may_wait(&descriptor) => Ok(Outcome::Pass),
        FileType::Fifo if message.length() <= PIPE_BUF && is_ready(&descriptor.file, POLLOUT) => Ok(Outcome::Pass),
        FileType::Fifo | FileType::Socket if call.number != SYS_sendmmsg => {
            transfer_all(tracer, call, descriptor, message, POLLOUT)
        }
        _ if is_terminal => send_to_terminal(call, descriptor, message),
        _ => blocking::attempt_on(tracer, call, descriptor, POLLOUT),
    }
}

fn is_terminal(descriptor: &Descriptor) -> bool {
    descriptor.kind() == FileType::CharacterDevice && std::io::IsTerminal::is_terminal(&descriptor.file)
}

/// A terminal gives up an attempt before its first byte, so the supervisor writes in the place of the thread.
fn send_to_terminal(call: &mut Call, terminal: Descriptor, message: &Message) -> Handled {
    while call.progress.transferred < message.length() {
        let bytes = message.gather(call.progress.transferred, PIPE_BUF)?;

        rustix::io::ioctl_fionbio(&terminal.file, true)?;
        // The watchdog's timer interrupts a write to a terminal, even one that would not wait.
        let written = retry_on_intr(|| rustix::io::write(&terminal.file, &bytes));
        rustix::io::ioctl_fionbio(&terminal.file, false)?;

        match written {
            Err(Errno::AGAIN) => return blocking::wait_for(call, terminal, POLLOUT),
            written => call.progress.transferred += written?,
        }
    }
    Ok(Outcome::Return(message.length() as i64))
}

fn report(tracer: &mut Tracer, call: &Call, message: &Message) -> Handled {
    tracer.hosts[call.host].notices.push(Notice::Reported(call.process.0, message.gather(0, usize::MAX)?));
    Ok(Outcome::Return(message.length() as i64))
}

/// An attempt ends early where a blocking call would wait. The rest follows one buffer at a time.
fn transfer_all(
    tracer: &mut Tracer,
    call: &mut Call,
    descriptor: Descriptor,
    message: &Message,
    events: i16,
) -> Handled {
    if call.progress.transferred > 0
        && let Some(rest) = message.buffers_after(call.progress.transferred).next()
    {
        let number = match descriptor.kind() {
            FileType::Fifo => SYS_write,
            _ if events == POLLOUT => SYS_sendto,
            _ => SYS_recvfrom,
        };
        call.replace(number, &[call.arguments[0], rest.address, rest.length as u64, message.flags as u64]);
    }

    let Some(length) = tracer.attempt(call)? else { return blocking::wait_for(call, descriptor, events) };
    call.progress.transferred += length as usize;

    if length > 0 && call.progress.transferred < message.length() {
        return Ok(Outcome::Retry(Restart::IfRequested));
    }
    Ok(Outcome::Return(call.progress.transferred as i64))
}

pub(crate) fn send_file(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let target = tracer.descriptor(call, call.int(0))?;
    let source = tracer.descriptor(call, call.int(1))?;
    if source.kind() != FileType::RegularFile || source.status.st_dev == tracer.inodes.proc_device {
        return Err(Errno::INVAL.into());
    }

    let is_report = target.status.st_dev == tracer.inodes.reports_device;
    if target.kind() == FileType::RegularFile && !is_report {
        return disks::write(tracer, call, &target, Source::File { count: call.arguments[3] as usize });
    }

    let outcome = send_pieces(tracer, call, target, &source);
    keep_partial_result(call, outcome)
}

/// An attempt of the kernel would give up before its first byte, so the supervisor copies in the place of the thread.
fn send_pieces(tracer: &mut Tracer, call: &mut Call, target: Descriptor, source: &Descriptor) -> Handled {
    loop {
        match send_piece(tracer, call, &target, source) {
            Ok(0) => return Ok(Outcome::Return(call.progress.transferred as i64)),
            Ok(length) => call.progress.transferred += length,
            Err(Failure::Errno(Errno::AGAIN)) if target.is_blocking() => {
                return blocking::wait_for(call, target, POLLOUT);
            }
            Err(Failure::Errno(Errno::PIPE)) => return traffic::raise_sigpipe(tracer, call),
            Err(failure) => return Err(failure),
        }
    }
}

fn send_piece(
    tracer: &mut Tracer,
    call: &mut Call,
    target: &Descriptor,
    source: &Descriptor,
) -> Result<usize, Failure> {
    let [_, _, offset_address, count, ..] = call.arguments;
    let [offset] =
        if offset_address == 0 { [rustix::fs::tell(&source.file)?] } else { call.thread.read_words(offset_address)? };

    // Any real descriptor that is ready takes `PIPE_BUF` bytes without waiting.
    let is_simulated = tracer.network.socket_of(target).is_some();
    let room = if is_simulated { traffic::PIECE } else { PIPE_BUF };
    let mut bytes = vec![0; room.min(count as usize - call.progress.transferred)];
    let length = rustix::io::pread(&source.file, &mut bytes[..], offset)?;
    if length == 0 {
        return Ok(0);
    }

    bytes.truncate(length);
    let sent = if is_simulated {
        traffic::offer(tracer, call, target, bytes, None)?
    } else {
        write_real(tracer, call, target, bytes)?
    };

    let end = offset + sent as u64;
    if offset_address == 0 {
        rustix::fs::seek(&source.file, SeekFrom::Start(end))?;
    } else {
        call.thread.write_words(offset_address, [end as i64])?;
    }
    Ok(sent)
}

fn write_real(tracer: &mut Tracer, call: &mut Call, target: &Descriptor, bytes: Vec<u8>) -> Result<usize, Errno> {
    if !is_ready(&target.file, POLLOUT) {
        return Err(Errno::AGAIN);
    }
    call.note_written(&bytes);
    tracer.hosts[call.host].has_used_terminal |= is_terminal(target);

    if target.status.st_dev == tracer.inodes.reports_device {
        let length = bytes.len();
        tracer.hosts[call.host].notices.push(Notice::Reported(call.process.0, bytes));
        return Ok(length);
    }
    retry_on_intr(|| rustix::io::write(&target.file, &bytes))
}
