//! Alarms, POSIX timers and timerfds on the simulated clock. Timers of CPU time never expire.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;

use libc::*;
use rustix::io::Errno;

use super::arguments::Address;
use super::{Call, Descriptor, Handled, Outcome, blocking};
use crate::Error;
use crate::linux::sys::descriptors::{set_timer, timer_interval_seconds};
use crate::linux::sys::tracee::{self, Tid};
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{Clock, ClockKind, Deadline, MICROSECOND, NANOSECOND, Nanos, SECOND};

/// All timerfds share one inode. To tell them apart, each real one gets an interval of decades as its tag.
const FIRST_TAG: u64 = 1 << 30;

const CPU_TIMER: &str = "a timer of CPU time";

#[derive(Default)]
pub(crate) struct Timers {
    all: BTreeMap<Key, Timer>,
    created: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Interval { process: Tid, which: i32 },
    Posix { process: Tid, id: u64 },
    File { tag: u64 },
}

struct Timer {
    kind: ClockKind,
    action: Action,
    deadline: Option<Deadline>,
    interval: Nanos,
    unread_expirations: i64,
}

#[derive(Clone, Copy)]
enum Action {
    Nothing,
    Alarm(Tid),
    Signal {
        process: Tid,
        thread: Option<Tid>,
        signal: i32,
        id: u64,
        value: u64,
    },
    /// A duplicate would keep the file open, so this only says where it was last seen.
    MakeReadable {
        process: Tid,
        descriptor: i32,
        tag: u64,
    },
}

impl Timers {
    pub(crate) fn deadlines(&self) -> impl Iterator<Item = Deadline> {
        self.all.values().filter_map(|timer| timer.deadline)
    }

    pub(crate) fn remove_posix_timers(&mut self, owner: Tid) {
        self.all.retain(|key, _| !matches!(key, Key::Posix { process, .. } if *process == owner));
    }

    pub(crate) fn remove_all(&mut self, owner: Tid) {
        self.remove_posix_timers(owner);
        self.all.retain(|key, _| !matches!(key, Key::Interval { process, .. } if *process == owner));
    }

    fn interval_timer(&mut self, process: Tid, which: i32) -> &mut Timer {
        let kind = if which == ITIMER_REAL { ClockKind::Uptime } else { ClockKind::CpuTime };
        self.all.entry(Key::Interval { process, which }).or_insert(Timer::new(kind, Action::Alarm(process)))
    }

    fn next_id(&mut self) -> u64 {
        self.created += 1;
        self.created
    }

    fn get(&mut self, key: Key) -> Result<&mut Timer, Errno> {
        self.all.get_mut(&key).ok_or(Errno::INVAL)
    }
}

impl Timer {
    fn new(kind: ClockKind, action: Action) -> Timer {
        Timer { kind, action, deadline: None, interval: 0, unread_expirations: 0 }
    }

    fn remaining(&self, clock: Clock) -> Nanos {
        self.deadline.map_or(0, |deadline| clock.remaining(deadline).max(MICROSECOND))
    }

    fn arm(&mut self, clock: Clock, first: Nanos, interval: Nanos, is_absolute: bool) {
        let is_armed = first != 0 && self.kind != ClockKind::CpuTime;

        self.deadline = is_armed.then(|| clock.deadline(self.kind, first, is_absolute));
        self.interval = interval;
        self.unread_expirations = 0;
    }

    /// Writes an `itimerspec` or an `itimerval`.
    fn report(&self, call: &Call, address: u64, unit: Nanos) -> Handled {
        if address != 0 {
            call.thread.write_time(address, self.interval, unit)?;
            call.thread.write_time(address + size_of::<timespec>() as u64, self.remaining(call.clock), unit)?;
        }
        Ok(Outcome::Return(0))
    }

    /// Takes the new setting from the argument at this position, and reports the old one to the next argument.
    fn exchange(&mut self, call: &Call, position: usize, unit: Nanos, is_absolute: bool) -> Handled {
        let interval = call.thread.read_time(call.arguments[position], unit)?;
        let first = call.thread.read_time(call.arguments[position] + size_of::<timespec>() as u64, unit)?;

        self.report(call, call.arguments[position + 1], unit)?;
        self.arm(call.clock, first, interval, is_absolute);
        Ok(Outcome::Return(0))
    }

    /// Returns true if the timer was due.
    fn advance(&mut self, clock: Clock) -> bool {
        let Some(deadline) = self.deadline.take_if(|deadline| clock.remaining(*deadline) == 0) else { return false };
        self.unread_expirations += 1;

        if self.interval > 0 {
            let delay = clock.now() - clock.uptime_at(deadline);
            self.unread_expirations += delay / self.interval;
            self.deadline = Some(clock.after(self.interval - delay % self.interval));
        }
        true
    }
}

/// Performs the actions of the timers that are due. Returns true if there were any.
pub(crate) fn expire(tracer: &mut Tracer, host: usize) -> Result<bool, Error> {
    let clock = tracer.hosts[host].clock;
    let mut actions = Vec::new();
    for timer in tracer.hosts[host].timers.all.values_mut() {
        if timer.advance(clock) {
            actions.push(timer.action);
        }
    }

    for &action in &actions {
        match action {
            Action::Nothing => {}
            Action::Alarm(process) => tracer.signal_process(process, SIGALRM)?,
            Action::Signal { process, signal: signal @ (SIGKILL | SIGSTOP), .. } => {
                tracer.signal_process(process, signal)?
            }
            Action::Signal { process, thread, signal, id, value } => {
                _ = tracee::send_timer_signal(process, thread, signal, id, value);
                tracer.notify_process(process, signal);
            }
            Action::MakeReadable { process, descriptor, tag } => {
                match tagged_file(tracer, process, descriptor, tag).or_else(|| search_file(tracer, host, tag)) {
                    Some(file) => _ = set_timer(&file, tag, true),
                    None => _ = tracer.hosts[host].timers.all.remove(&Key::File { tag }),
                }
            }
        }
    }
    Ok(!actions.is_empty())
}

fn tagged_file(tracer: &Tracer, process: Tid, descriptor: i32, tag: u64) -> Option<OwnedFd> {
    let file = tracer.processes.get(&process)?.duplicate(descriptor).ok()?;
    (timer_interval_seconds(&file) == Ok(tag)).then_some(file)
}

fn search_file(tracer: &Tracer, host: usize, tag: u64) -> Option<OwnedFd> {
    tracer.processes_of(host).into_iter().find_map(|process| {
        let mut entries = std::fs::read_dir(process.proc_path("fd")).ok()?.flatten();
        entries.find_map(|entry| tagged_file(tracer, process, entry.file_name().to_str()?.parse().ok()?, tag))
    })
}

pub(crate) fn alarm(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let timer = tracer.hosts[call.host].timers.interval_timer(call.process, ITIMER_REAL);
    let seconds_left = match timer.remaining(call.clock) {
        0 => 0,
        remaining => ((remaining + SECOND / 2) / SECOND).max(1),
    };

    timer.arm(call.clock, Nanos::from(call.arguments[0] as u32) * SECOND, 0, false);
    Ok(Outcome::Return(seconds_left))
}

pub(crate) fn interval_timer(tracer: &mut Tracer, call: &mut Call, which: i32) -> Handled {
    match which {
        ITIMER_REAL => {}
        ITIMER_VIRTUAL | ITIMER_PROF => tracer.note_stub(call, CPU_TIMER.to_owned()),
        _ => return Err(Errno::INVAL.into()),
    }
    let timer = tracer.hosts[call.host].timers.interval_timer(call.process, which);

    match call.number {
        SYS_setitimer => timer.exchange(call, 1, MICROSECOND, false),
        _ => timer.report(call, call.arguments[1], MICROSECOND),
    }
}

pub(crate) fn create(tracer: &mut Tracer, call: &mut Call, clock: i32, event: Address, result: Address) -> Handled {
    let kind = ClockKind::new(clock)?;
    if kind == ClockKind::CpuTime {
        tracer.note_stub(call, CPU_TIMER.to_owned());
    }

    let timers = &mut tracer.hosts[call.host].timers;
    let id = timers.next_id();
    let timer = Timer::new(kind, requested_action(call, event, id)?);

    call.thread.write_int(result, id as i32)?;
    timers.all.insert(Key::Posix { process: call.process, id }, timer);
    Ok(Outcome::Return(0))
}

/// Reads the `sigevent` of `timer_create`.
fn requested_action(call: &Call, event: Address, id: u64) -> Result<Action, Errno> {
    let [value, signal_and_method, thread] = match event {
        0 => [id, SIGALRM as u64, 0],
        address => call.thread.read_words(address)?,
    };

    let thread = match (signal_and_method >> 32) as i32 {
        SIGEV_NONE => return Ok(Action::Nothing),
        SIGEV_THREAD_ID => Some(Tid(thread as i32)),
        _ => None,
    };
    Ok(Action::Signal { process: call.process, thread, signal: signal_and_method as i32, id, value })
}

pub(crate) fn posix_timer(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let timers = &mut tracer.hosts[call.host].timers;
    let key = Key::Posix { process: call.process, id: call.int(0) as u64 };
    let timer = timers.get(key)?;

    match call.number {
        SYS_timer_settime => timer.exchange(call, 2, NANOSECOND, call.int(1) & TIMER_ABSTIME != 0),
        SYS_timer_gettime => timer.report(call, call.arguments[1], NANOSECOND),
        SYS_timer_getoverrun => Ok(Outcome::Return(0)),
        _ => {
            timers.all.remove(&key);
            Ok(Outcome::Return(0))
        }
    }
}

pub(crate) fn create_file(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let kind = ClockKind::new(call.int(0))?;
    let descriptor = tracer.perform(call)?;
    let file = tracer.process(call.process).duplicate(descriptor as i32)?;

    let timers = &mut tracer.hosts[call.host].timers;
    let tag = FIRST_TAG + timers.next_id();
    set_timer(&file, tag, false)?;
    timers.all.insert(Key::File { tag }, Timer::new(kind, Action::Nothing));
    Ok(Outcome::Return(descriptor))
}

pub(crate) fn file_timer(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let file = tracer.process(call.process).duplicate(call.int(0))?;
    let tag = timer_interval_seconds(&file)?;
    let timer = tracer.hosts[call.host].timers.get(Key::File { tag })?;
    if call.number == SYS_timerfd_gettime {
        return timer.report(call, call.arguments[1], NANOSECOND);
    }

    set_timer(&file, tag, false)?;
    timer.action = Action::MakeReadable { process: call.process, descriptor: call.int(0), tag };
    timer.exchange(call, 2, NANOSECOND, call.int(1) & TFD_TIMER_ABSTIME != 0)
}

/// Answers `read` on the timerfd with this tag.
pub(crate) fn read(tracer: &mut Tracer, call: &mut Call, descriptor: Descriptor, tag: u64) -> Handled {
    if call.arguments[2] < size_of::<u64>() as u64 {
        return Err(Errno::INVAL.into());
    }

    let timer = tracer.hosts[call.host].timers.get(Key::File { tag })?;
    match std::mem::take(&mut timer.unread_expirations) {
        0 if descriptor.is_blocking() => blocking::wait_for(call, descriptor, POLLIN),
        0 => Err(Errno::AGAIN.into()),
        expirations => {
            set_timer(&descriptor.file, tag, false)?;
            call.thread.write_words(call.arguments[1], [expirations])?;
            Ok(Outcome::Return(size_of::<u64>() as i64))
        }
    }
}
