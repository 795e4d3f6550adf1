//! Reads the simulated clocks, and sleeps on them.

use std::mem::offset_of;

use libc::*;
use rustix::io::Errno;

use super::arguments::Address;
use super::{Call, Handled, Outcome, Restart};
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{ClockKind, MICROSECOND, MILLISECOND, NANOSECOND, Nanos, SECOND};
use crate::linux::tracer::thread::Wait;

/// The default timer slack of Linux.
const SLACK: Nanos = 50 * MICROSECOND;

/// A thread that only sleeps briefly, again and again, is polling memory. Its slack doubles up to this many times.
const MAX_DOUBLINGS: u32 = 4;

/// A thread that yields is usually waiting in a loop, which this pause makes cheaper.
const YIELD_PAUSE: Nanos = 20 * MICROSECOND;

pub(crate) fn clock_gettime(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let time = match ClockKind::new(call.int(0))? {
        ClockKind::Uptime => call.clock.now(),
        ClockKind::Date => call.clock.date(),
        ClockKind::CpuTime => tracer.process(call.process).cpu_time,
    };

    call.thread.write_time(call.arguments[1], time, NANOSECOND)?;
    Ok(Outcome::Return(0))
}

pub(crate) fn gettimeofday(_: &mut Tracer, call: &mut Call) -> Handled {
    let [time, zone, ..] = call.arguments;

    call.thread.write_time(time, call.clock.date(), MICROSECOND)?;
    call.thread.write_words(zone, [0])?;
    Ok(Outcome::Return(0))
}

pub(crate) fn time(_: &mut Tracer, call: &mut Call) -> Handled {
    let seconds = call.clock.date() / SECOND;

    call.thread.write_words(call.arguments[0], [seconds])?;
    Ok(Outcome::Return(seconds))
}

pub(crate) fn adjust_clock(tracer: &mut Tracer, call: &mut Call, _clock: i32, state: Address) -> Handled {
    adjust(tracer, call, state)
}

/// Shows a synchronised clock without an error. As for any ordinary user, changing it is not permitted.
pub(crate) fn adjust(tracer: &mut Tracer, call: &mut Call, state: Address) -> Handled {
    const TICK_MICROS: i64 = 10_000;

    let modes = call.thread.read_int(state)?;
    if modes != 0 && modes as u32 != ADJ_OFFSET_SS_READ {
        return Err(Errno::PERM.into());
    }
    tracer.note_stub(call, "the state of the clock in `adjtimex`".to_owned());

    call.thread.clear(state, size_of::<timex>())?;
    call.thread.write_time(state + offset_of!(timex, time) as u64, call.clock.date(), MICROSECOND)?;
    call.thread.write_words(state + offset_of!(timex, tick) as u64, [TICK_MICROS])?;
    Ok(Outcome::Return(TIME_OK.into()))
}

pub(crate) fn sleep(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let [clock, flags, request, remainder, ..] = match call.number {
        SYS_nanosleep => [CLOCK_MONOTONIC as u64, 0, call.arguments[0], call.arguments[1], 0, 0],
        _ => call.arguments,
    };
    let is_absolute = flags as i32 & TIMER_ABSTIME != 0;

    let deadline = match call.progress.deadline {
        Some(deadline) => deadline,
        None => {
            let time = call.thread.read_time(request, NANOSECOND)?;
            let doublings = if time < MILLISECOND { tracer.thread(call.thread).repetitions_of(call.number) } else { 0 };
            let slack = SLACK << doublings.min(MAX_DOUBLINGS);
            call.clock.deadline(ClockKind::new(clock as i32)?, time + slack, is_absolute)
        }
    };
    call.progress.deadline = Some(deadline);

    let remaining = call.clock.remaining(deadline);
    if remaining == 0 {
        return Ok(Outcome::Return(0));
    }

    if !is_absolute && tracer.thread(call.thread).is_signalled {
        call.thread.write_time(remainder, remaining, NANOSECOND)?;
    }
    Ok(Outcome::Block(Wait::until(Some(deadline)), Restart::Never))
}

pub(crate) fn yield_now(_: &mut Tracer, call: &mut Call) -> Handled {
    Ok(Outcome::ReturnLater(0, Wait::pause(call.clock, YIELD_PAUSE)))
}
