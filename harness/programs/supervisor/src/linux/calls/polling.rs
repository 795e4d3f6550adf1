//! `poll`, `select` and `epoll_wait`. The kernel finds the events, and the simulated clock ends the wait.

use std::mem::offset_of;
use std::os::fd::OwnedFd;

use libc::*;
use rustix::io::Errno;

use super::{Call, Handled, Outcome, Restart};
use crate::linux::sys::descriptors;
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{MICROSECOND, MILLISECOND, NANOSECOND, Nanos};
use crate::linux::tracer::thread::Wait;

const MAX_DESCRIPTORS: usize = 1 << 20;

/// The format of the timeout among the arguments of a call.
#[derive(Clone, Copy)]
enum Timeout {
    Milliseconds {
        position: usize,
    },
    /// The kernel also writes the remaining time there.
    Pointer {
        position: usize,
        unit: Nanos,
    },
}

impl Timeout {
    fn new(call: &Call) -> Timeout {
        match call.number {
            SYS_poll => Timeout::Milliseconds { position: 2 },
            SYS_ppoll => Timeout::Pointer { position: 2, unit: NANOSECOND },
            SYS_select => Timeout::Pointer { position: 4, unit: MICROSECOND },
            SYS_pselect6 => Timeout::Pointer { position: 4, unit: NANOSECOND },
            _ => Timeout::Milliseconds { position: 3 },
        }
    }

    fn read(self, call: &Call) -> Result<Option<Nanos>, Errno> {
        match self {
            Timeout::Milliseconds { position } if call.int(position) < 0 => Ok(None),
            Timeout::Milliseconds { position } => Ok(Some(Nanos::from(call.int(position)) * MILLISECOND)),
            Timeout::Pointer { position, unit } => call.thread.read_timeout(call.arguments[position], unit),
        }
    }

    fn write_remainder(self, call: &Call) {
        if let (Timeout::Pointer { position, unit }, Some(deadline)) = (self, call.progress.deadline) {
            _ = call.thread.write_time(call.arguments[position], call.clock.remaining(deadline), unit);
        }
    }

    fn hide_from_kernel(self, call: &mut Call) {
        match self {
            Timeout::Milliseconds { position } => call.replace_argument(position, u64::MAX),
            Timeout::Pointer { position, .. } => call.replace_argument(position, 0),
        }
    }
}

pub(crate) fn wait(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let timeout = Timeout::new(call);
    let duration = timeout.read(call)?;
    if duration == Some(0) {
        return Ok(Outcome::Pass);
    }

    call.deadline_after(duration);
    timeout.write_remainder(call);

    // Polling in the thread's place saves up to three stops, but can't see signals.
    let swaps_mask = swaps_signal_mask(call)?;
    let needs_signals = swaps_mask || tracer.process(call.process).has_signalfd;
    if !needs_signals && let Ok(files) = watched_files(tracer, call) {
        let mut interests: Vec<_> = files.iter().map(|(file, events)| descriptors::interest(file, *events)).collect();
        if !descriptors::poll(&mut interests, 0) {
            return block(call, files);
        }
        if matches!(timeout, Timeout::Milliseconds { .. }) {
            return Ok(Outcome::Pass);
        }
    }

    timeout.hide_from_kernel(call);
    match tracer.attempt(call)? {
        Some(ready) => Ok(Outcome::Return(ready)),
        // The new mask may have uncovered a pending signal.
        None if swaps_mask && call.is_first_attempt() => Ok(Outcome::Retry(Restart::Never)),
        None => block(call, watched_files(tracer, call)?),
    }
}

fn block(call: &Call, files: Vec<(OwnedFd, i16)>) -> Handled {
    if call.clock.has_passed(call.progress.deadline) {
        clear_events(call)?;
        return Ok(Outcome::Return(0));
    }
    Ok(Outcome::Block(Wait { files, ..Wait::until(call.progress.deadline) }, Restart::Never))
}

fn swaps_signal_mask(call: &Call) -> Result<bool, Errno> {
    Ok(match call.number {
        SYS_ppoll => call.arguments[3] != 0,
        SYS_epoll_pwait => call.arguments[4] != 0,
        SYS_pselect6 => call.arguments[5] != 0 && call.thread.read_words(call.arguments[5])? != [0],
        _ => false,
    })
}

fn watched_files(tracer: &Tracer, call: &Call) -> Result<Vec<(OwnedFd, i16)>, Errno> {
    let interests = match call.number {
        SYS_poll | SYS_ppoll => poll_interests(call)?,
        SYS_select | SYS_pselect6 => select_interests(call)?,
        _ => vec![(call.int(0), POLLIN)],
    };

    let process = &tracer.processes[&call.process];
    interests.into_iter().map(|(number, events)| Ok((process.duplicate(number)?, events))).collect()
}

fn count(call: &Call, position: usize) -> Result<usize, Errno> {
    usize::try_from(call.int(position)).ok().filter(|count| *count <= MAX_DESCRIPTORS).ok_or(Errno::INVAL)
}

fn poll_array(call: &Call) -> Result<Vec<u8>, Errno> {
    call.thread.read(call.arguments[0], count(call, 1)? * size_of::<pollfd>())
}

fn poll_interests(call: &Call) -> Result<Vec<(i32, i16)>, Errno> {
    let array = poll_array(call)?;
    let entries = array.as_chunks().0.iter().map(|entry| u64::from_ne_bytes(*entry));

    Ok(entries.map(|entry| (entry as i32, (entry >> 32) as i16)).filter(|(number, _)| *number >= 0).collect())
}

fn select_interests(call: &Call) -> Result<Vec<(i32, i16)>, Errno> {
    let count = count(call, 0)?;

    let mut interests = Vec::new();
    for (&address, events) in call.arguments[1..].iter().zip([POLLIN, POLLOUT, POLLPRI]) {
        if address != 0 {
            let set = call.thread.read(address, count.div_ceil(8))?;
            let members = (0..count).filter(|number| set[number / 8] >> (number % 8) & 1 == 1);
            interests.extend(members.map(|number| (number as i32, events)));
        }
    }
    Ok(interests)
}

fn clear_events(call: &Call) -> Result<(), Errno> {
    match call.number {
        SYS_poll | SYS_ppoll => {
            let mut array = poll_array(call)?;
            for entry in array.chunks_mut(size_of::<pollfd>()) {
                entry[offset_of!(pollfd, revents)..].fill(0);
            }
            call.thread.write(call.arguments[0], &array)
        }
        SYS_select | SYS_pselect6 => {
            let length = count(call, 0)?.div_ceil(8);
            call.arguments[1..=3].iter().try_for_each(|set| call.thread.clear(*set, length))
        }
        _ => Ok(()),
    }
}
