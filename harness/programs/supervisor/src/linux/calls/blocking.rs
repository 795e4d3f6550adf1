//! Waits for objects of the real kernel, such as pipes and locks, by trying the call again.

use libc::*;
use rustix::io::Errno;
use rustix::net::sockopt::{Timeout, socket_timeout};

use super::{Call, Descriptor, Handled, Outcome, Restart};
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{MILLISECOND, NANOSECOND, Nanos};
use crate::linux::tracer::thread::Wait;

/// Tries a call on a descriptor, and waits for these events if it would block.
pub(crate) fn attempt_on(tracer: &mut Tracer, call: &mut Call, descriptor: Descriptor, events: i16) -> Handled {
    match tracer.attempt(call)? {
        Some(result) => Ok(Outcome::Return(result)),
        None => wait_for(call, descriptor, events),
    }
}

/// Waits for `POLLIN` or `POLLOUT`, at most for the timeout of a socket.
pub(crate) fn wait_for(call: &mut Call, descriptor: Descriptor, events: i16) -> Handled {
    let direction = if events == POLLIN { Timeout::Recv } else { Timeout::Send };
    let timeout = socket_timeout(&descriptor.file, direction).ok().flatten();
    let deadline = call.deadline_after(timeout.and_then(|timeout| Nanos::try_from(timeout.as_nanos()).ok()));

    if call.clock.has_passed(deadline) {
        return Err(Errno::AGAIN.into());
    }
    Ok(Outcome::Block(Wait::for_file(descriptor.file, events, deadline), Restart::unless_timed(deadline)))
}

pub(crate) fn lock_range(tracer: &mut Tracer, call: &mut Call) -> Handled {
    if matches!(call.int(1), F_SETLK | F_OFD_SETLK) { Ok(Outcome::Pass) } else { acquire(tracer, call) }
}

/// Tries a call whose object can't be polled. The pauses grow with the wait, so that a long one stays cheap.
pub(crate) fn acquire(tracer: &mut Tracer, call: &mut Call) -> Handled {
    if call.number == SYS_semtimedop {
        call.deadline_after(call.thread.read_timeout(call.arguments[3], NANOSECOND)?);
        call.replace_argument(3, 0);
    }

    if let Some(result) = tracer.attempt(call)? {
        return Ok(Outcome::Return(result));
    }
    if call.clock.has_passed(call.progress.deadline) {
        return Err(Errno::AGAIN.into());
    }

    let waited = call.progress.since.map_or(0, |since| call.clock.now() - since);
    let pause = (waited / 8).clamp(MILLISECOND / 4, 20 * MILLISECOND);
    let restart = match call.number {
        SYS_semop | SYS_semtimedop | SYS_msgsnd | SYS_msgrcv => Restart::Never,
        _ => Restart::IfRequested,
    };
    Ok(Outcome::Block(Wait::until(Some(call.clock.after(pause))), restart))
}
