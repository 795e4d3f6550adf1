//! Clocks, and sleeps that block the thread.

use std::ffi::c_int;
use std::time::Duration;

use libc::{c_void, clockid_t, time_t, timespec, timeval};

use super::real::real;
use super::threads;
use crate::ANSWERS;

/// The simulated time of a clock, if this thread simulates. The CPU time of a simulated machine is its uptime.
fn simulated(clock: clockid_t) -> Option<Duration> {
    let answers = ANSWERS.get()?;
    Some(match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => (answers.date)(),
        _ => (answers.uptime)(),
    })
}

/// # Safety
/// As for `clock_gettime(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    let Some(now) = simulated(clock) else {
        type ClockGetTime = unsafe extern "C" fn(clockid_t, *mut timespec) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"clock_gettime" as ClockGetTime)(clock, time) };
    };
    // SAFETY: the caller provides a place for the time.
    unsafe { time.write(timespec { tv_sec: now.as_secs() as time_t, tv_nsec: now.subsec_nanos().into() }) };
    0
}

/// # Safety
/// As for `gettimeofday(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn gettimeofday(time: *mut timeval, zone: *mut c_void) -> c_int {
    let Some(now) = simulated(libc::CLOCK_REALTIME).filter(|_| !time.is_null()) else {
        type GetTimeOfDay = unsafe extern "C" fn(*mut timeval, *mut c_void) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"gettimeofday" as GetTimeOfDay)(time, zone) };
    };
    // SAFETY: the caller provides a place for the time.
    unsafe { time.write(timeval { tv_sec: now.as_secs() as time_t, tv_usec: now.subsec_micros().into() }) };
    0
}

/// # Safety
/// As for `time(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn time(place: *mut time_t) -> time_t {
    let Some(now) = simulated(libc::CLOCK_REALTIME) else {
        type Time = unsafe extern "C" fn(*mut time_t) -> time_t;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"time" as Time)(place) };
    };
    let seconds = now.as_secs() as time_t;
    if !place.is_null() {
        // SAFETY: the caller provides a place for the time, or a null pointer.
        unsafe { place.write(seconds) };
    }
    seconds
}

/// # Safety
/// As for `nanosleep(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn nanosleep(duration: *const timespec, left: *mut timespec) -> c_int {
    let Some(answers) = ANSWERS.get() else {
        type NanoSleep = unsafe extern "C" fn(*const timespec, *mut timespec) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"nanosleep" as NanoSleep)(duration, left) };
    };
    // SAFETY: the caller provides the duration.
    (answers.sleep)(duration_of(unsafe { *duration }));
    threads::take_turns();
    0
}

/// # Safety
/// As for `clock_nanosleep(2)`.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn clock_nanosleep(
    clock: clockid_t,
    flags: c_int,
    until: *const timespec,
    left: *mut timespec,
) -> c_int {
    let (Some(answers), Some(now)) = (ANSWERS.get(), simulated(clock)) else {
        type ClockNanoSleep = unsafe extern "C" fn(clockid_t, c_int, *const timespec, *mut timespec) -> c_int;
        // SAFETY: the call is passed on unchanged.
        return unsafe { real!(c"clock_nanosleep" as ClockNanoSleep)(clock, flags, until, left) };
    };
    // SAFETY: the caller provides the duration.
    let until = duration_of(unsafe { *until });
    (answers.sleep)(if flags & libc::TIMER_ABSTIME == 0 { until } else { until.saturating_sub(now) });
    threads::take_turns();
    0
}

fn duration_of(time: timespec) -> Duration {
    Duration::new(time.tv_sec.max(0) as u64, time.tv_nsec.clamp(0, 999_999_999) as u32)
}
