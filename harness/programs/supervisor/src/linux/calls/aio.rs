//! Emulates Linux AIO for files. A request takes effect when it is submitted, and ends when its sync would.

use std::collections::{BTreeMap, VecDeque};
use std::os::fd::OwnedFd;

use libc::*;
use rustix::fs::FileType;
use rustix::io::Errno;

use super::arguments::Address;
use super::disks::{self, syncs};
use super::transfer::message::Message;
use super::{Call, Descriptor, Failure, Handled, Outcome, Restart};
use crate::files::SyncReply;
use crate::linux::sys::tracee::Tid;
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::NANOSECOND;
use crate::linux::tracer::thread::{Reason, Wait};

// From `linux/aio_abi.h`.
const READ: u16 = 0;
const WRITE: u16 = 1;
const SYNC: u16 = 2;
const SYNC_DATA: u16 = 3;
const READ_VECTOR: u16 = 7;
const WRITE_VECTOR: u16 = 8;
const NOTIFIES: u32 = 1;

/// The id of a context is the address of a ring, which libraries read. On a page of zeros, they ask the kernel instead.
const RING_BYTES: u64 = 4_096;

/// The contexts of a host, by process and id.
#[derive(Default)]
pub(crate) struct Contexts(BTreeMap<(Tid, Address), Context>);

#[derive(Default)]
struct Context {
    pending: Vec<Pending>,
    ended: VecDeque<IoEvent>,
}

struct Pending {
    turns_left: u64,
    event: IoEvent,
    /// The eventfd that counts its end.
    counter: Option<OwnedFd>,
}

/// An `io_event`.
#[derive(Clone, Copy)]
struct IoEvent {
    data: u64,
    request: Address,
    result: i64,
}

/// An `iocb`.
struct Request {
    data: u64,
    write_flags: i32,
    operation: u16,
    descriptor: i32,
    buffer: Address,
    length: u64,
    offset: u64,
    counter: Option<i32>,
}

impl Request {
    fn read(thread: Tid, address: Address) -> Result<Request, Errno> {
        let [data, key_and_flags, operation_and_file, buffer, length, offset, _, notification] =
            thread.read_words(address)?;

        Ok(Request {
            data,
            write_flags: (key_and_flags >> 32) as i32,
            operation: operation_and_file as u16,
            descriptor: (operation_and_file >> 32) as i32,
            buffer,
            length,
            offset,
            counter: (notification as u32 & NOTIFIES != 0).then_some((notification >> 32) as i32),
        })
    }

    fn message(&self, thread: Tid) -> Result<Message, Errno> {
        match self.operation {
            READ_VECTOR | WRITE_VECTOR => Message::from_vector(thread, self.buffer, self.length),
            _ => Ok(Message::from_buffer(thread, self.buffer, self.length)),
        }
    }
}

impl Contexts {
    pub(crate) fn have_pending(&self) -> bool {
        self.0.values().any(|context| !context.pending.is_empty())
    }

    pub(crate) fn remove_all(&mut self, owner: Tid) {
        self.0.retain(|(process, _), _| *process != owner);
    }

    fn get(&mut self, call: &Call, id: Address) -> Result<&mut Context, Errno> {
        self.0.get_mut(&(call.process, id)).ok_or(Errno::INVAL)
    }
}

pub(crate) fn set_up(tracer: &mut Tracer, call: &mut Call, capacity: u32, id: Address) -> Handled {
    if capacity == 0 || call.thread.read_words(id)? != [0] {
        return Err(Errno::INVAL.into());
    }

    let protection = (PROT_READ | PROT_WRITE) as u64;
    call.replace(SYS_mmap, &[0, RING_BYTES, protection, (MAP_PRIVATE | MAP_ANONYMOUS) as u64, u64::MAX]);
    let ring = tracer.perform(call)?;

    call.thread.write_words(id, [ring])?;
    tracer.hosts[call.host].contexts.0.insert((call.process, ring as Address), Context::default());
    Ok(Outcome::Return(0))
}

/// Waits for the pending requests.
pub(crate) fn destroy(tracer: &mut Tracer, call: &mut Call, id: Address) -> Handled {
    let contexts = &mut tracer.hosts[call.host].contexts;
    if !contexts.get(call, id)?.pending.is_empty() {
        return Ok(Outcome::Block(Wait::because(Reason::Completion), Restart::IfRequested));
    }
    contexts.0.remove(&(call.process, id));
    // MariaDB ends its thread for events in this way.
    tracer.wake_where(call.host, |wait| wait.reason == Reason::Completion);

    call.replace(SYS_munmap, &[id, RING_BYTES]);
    Ok(Outcome::Return(tracer.perform(call)?))
}

pub(crate) fn submit(tracer: &mut Tracer, call: &mut Call, id: Address, count: i64, requests: Address) -> Handled {
    tracer.hosts[call.host].contexts.get(call, id)?;

    let mut submitted = 0;
    while submitted < count {
        match submit_one(tracer, call, id, requests + (submitted as usize * size_of::<Address>()) as u64) {
            Ok(()) => submitted += 1,
            Err(Failure::Errno(_)) if submitted > 0 => break,
            Err(failure) => return Err(failure),
        }
    }

    end_due_requests(tracer, call.host);
    Ok(Outcome::Return(submitted))
}

fn submit_one(tracer: &mut Tracer, call: &mut Call, id: Address, pointer: Address) -> Result<(), Failure> {
    let [address] = call.thread.read_words(pointer)?;
    let request = Request::read(call.thread, address)?;
    let file = tracer.descriptor(call, request.descriptor)?;
    let counter = request.counter.map(|number| tracer.descriptor(call, number)).transpose()?;

    let is_simulated = matches!(request.operation, READ | WRITE | SYNC | SYNC_DATA | READ_VECTOR | WRITE_VECTOR);
    if !is_simulated || !matches!(file.kind(), FileType::RegularFile | FileType::Directory) {
        return Err(tracer.refuse(
            call,
            "Linux AIO for polling, or for other things than files".to_owned(),
            Errno::INVAL,
        ));
    }

    let (result, sync) = match carry_out(tracer, call, &request, &file) {
        Err(Failure::Errno(error)) if error != Errno::BADF => (-i64::from(error.raw_os_error()), SyncReply::default()),
        other => other?,
    };
    let event = IoEvent { data: request.data, request: address, result: syncs::result(sync, result) };

    let pending = Pending { turns_left: sync.turns, event, counter: counter.map(|counter| counter.file) };
    tracer.hosts[call.host].contexts.get(call, id)?.pending.push(pending);
    Ok(())
}

fn carry_out(
    tracer: &mut Tracer,
    call: &mut Call,
    request: &Request,
    file: &Descriptor,
) -> Result<(i64, SyncReply), Failure> {
    let message = request.message(call.thread)?;

    match request.operation {
        READ | READ_VECTOR => {
            let mut bytes = vec![0; message.length()];
            let length = rustix::io::pread(&file.file, &mut bytes[..], request.offset)?;
            Ok((message.scatter(0, &bytes[..length])? as i64, SyncReply::default()))
        }
        WRITE | WRITE_VECTOR => {
            let mut write = disks::Write::begin(tracer, call, file, Some(request.offset), message.length())?;
            write.is_synchronous |= request.write_flags & (RWF_SYNC | RWF_DSYNC) != 0;

            let length = write.perform_here(call, &message)?;
            Ok((length as i64, write.finish(tracer, call, Some(&message), length)?))
        }
        _ => Ok((0, syncs::begin_for_file(tracer, call, file)?)),
    }
}

/// Called at the beginning of each turn of a host.
pub(crate) fn count_turn(tracer: &mut Tracer, host: usize) {
    for pending in tracer.hosts[host].contexts.0.values_mut().flat_map(|context| &mut context.pending) {
        pending.turns_left -= 1;
    }
    end_due_requests(tracer, host);
}

fn end_due_requests(tracer: &mut Tracer, host: usize) {
    let mut has_ended_any = false;
    for context in tracer.hosts[host].contexts.0.values_mut() {
        for Pending { event, counter, .. } in context.pending.extract_if(.., |pending| pending.turns_left == 0) {
            context.ended.push_back(event);
            has_ended_any = true;
            if let Some(counter) = counter {
                _ = rustix::io::write(counter, &1_u64.to_ne_bytes());
            }
        }
    }

    if has_ended_any {
        tracer.wake_where(host, |wait| wait.reason == Reason::Completion);
    }
}

pub(crate) fn take_events(
    tracer: &mut Tracer,
    call: &mut Call,
    id: Address,
    least: i64,
    most: i64,
    events: Address,
    timeout: Address,
) -> Handled {
    let ended = &mut tracer.hosts[call.host].contexts.get(call, id)?.ended;
    if !(0..=most).contains(&least) {
        return Err(Errno::INVAL.into());
    }

    let deadline = call.deadline_after(call.thread.read_timeout(timeout, NANOSECOND)?);
    if ended.len() < least as usize && !call.clock.has_passed(deadline) {
        return Ok(Outcome::Block(Wait { deadline, ..Wait::because(Reason::Completion) }, Restart::Never));
    }

    let count = ended.len().min(most as usize);
    let words = ended.drain(..count).flat_map(|event| [event.data, event.request, event.result as u64, 0]);
    call.thread.write(events, &Vec::from_iter(words.flat_map(u64::to_ne_bytes)))?;
    Ok(Outcome::Return(count as i64))
}
