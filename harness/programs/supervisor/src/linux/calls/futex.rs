//! Emulates futexes. Waiters are woken in the order of their arrival.

use libc::*;
use rustix::io::Errno;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{Call, Handled, Outcome, Restart};
use crate::linux::sys::tracee::Tid;
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{ClockKind, NANOSECOND};
use crate::linux::tracer::procfs::Mapping;
use crate::linux::tracer::thread::{Reason, Wait};

const ALL_BITS: i32 = -1;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Key {
    Private { process: Tid, address: u64 },
    Shared { file_hash: u64, offset: u64 },
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Waiter {
    pub thread: Tid,
    key: Key,
    bits: i32,
    address: u64,
    expected: i32,
    has_private_flag: bool,
}

pub(crate) fn futex(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let woken = match call.int(1) & FUTEX_CMD_MASK {
        FUTEX_WAIT => return wait(call, ALL_BITS, false),
        FUTEX_WAIT_BITSET => return wait(call, call.int(5), true),
        FUTEX_WAKE => wake(tracer, key(call, 0), call.int(2).max(1), ALL_BITS),
        FUTEX_WAKE_BITSET => wake(tracer, key(call, 0), call.int(2).max(1), call.int(5)),
        FUTEX_CMP_REQUEUE if call.thread.read_int(call.arguments[0])? != call.int(5) => return Err(Errno::AGAIN.into()),
        FUTEX_REQUEUE | FUTEX_CMP_REQUEUE => requeue(tracer, call),
        FUTEX_WAKE_OP => change_and_wake(tracer, call)?,
        // It never waits. glibc makes it to learn whether the kernel has such futexes.
        FUTEX_UNLOCK_PI => return Ok(Outcome::Pass),
        _ => return Err(tracer.unsupported(call.thread, "a futex with priority inheritance")),
    };
    Ok(Outcome::Return(woken))
}

/// Identifies the futex whose address is the argument at this position.
fn key(call: &Call, position: usize) -> Key {
    let address = call.arguments[position];
    let private = Key::Private { process: call.process, address };
    if call.int(1) & FUTEX_PRIVATE_FLAG != 0 {
        return private;
    }

    let maps = call.thread.proc_text("maps");
    match maps.lines().filter_map(Mapping::parse).find(|mapping| mapping.addresses.contains(&address)) {
        Some(mapping) if mapping.is_shared => {
            // Each host numbers its System V segments itself.
            let namespace = if mapping.path.starts_with("/SYSV") { call.host as u64 + 1 } else { 0 };
            let file_hash = xxh3_64_with_seed(format!("{} {}", mapping.device, mapping.inode).as_bytes(), namespace);
            Key::Shared { file_hash, offset: address - mapping.addresses.start + mapping.offset }
        }
        _ => private,
    }
}

fn wait(call: &mut Call, bits: i32, is_absolute: bool) -> Handled {
    if call.progress.is_woken {
        return Ok(Outcome::Return(0));
    }
    if call.clock.has_passed(call.progress.deadline) {
        return Err(Errno::TIMEDOUT.into());
    }

    let address = call.arguments[0];
    let expected = call.int(2);
    if call.thread.read_int(address)? != expected {
        return Err(Errno::AGAIN.into());
    }

    if call.is_first_attempt() {
        let kind = if call.int(1) & FUTEX_CLOCK_REALTIME == 0 { ClockKind::Uptime } else { ClockKind::Date };
        let timeout = call.thread.read_timeout(call.arguments[3], NANOSECOND)?;
        call.progress.deadline = timeout.map(|time| call.clock.deadline(kind, time, is_absolute));
    }

    let deadline = call.progress.deadline;
    let has_private_flag = call.int(1) & FUTEX_PRIVATE_FLAG != 0;
    let waiter = Waiter { thread: call.thread, key: key(call, 0), bits, address, expected, has_private_flag };
    Ok(Outcome::Block(Wait { deadline, ..Wait::because(Reason::Futex(waiter)) }, Restart::unless_timed(deadline)))
}

fn wake(tracer: &mut Tracer, key: Key, most: i32, bits: i32) -> i64 {
    wake_matching(tracer, most as usize, |waiter| waiter.key == key && waiter.bits & bits != 0)
}

/// Wakes the waiters whose word has changed. When a thread dies, the kernel clears its id and marks its robust
/// mutexes, but can't wake the threads that wait here.
pub(crate) fn wake_changed(tracer: &mut Tracer) {
    wake_matching(tracer, usize::MAX, |waiter| {
        !waiter.has_private_flag && waiter.thread.read_int(waiter.address) != Ok(waiter.expected)
    });
}

fn wake_matching(tracer: &mut Tracer, most: usize, matches: impl Fn(&Waiter) -> bool) -> i64 {
    let waiters = tracer.futex_waiters.iter().filter(|waiter| matches(waiter));
    let threads: Vec<Tid> = waiters.take(most).map(|waiter| waiter.thread).collect();

    for &thread in &threads {
        tracer.thread(thread).call.as_mut().expect("a waiter stands at its call").progress.is_woken = true;
        tracer.wake(thread);
    }
    threads.len() as i64
}

fn requeue(tracer: &mut Tracer, call: &Call) -> i64 {
    let from = key(call, 0);
    let to = key(call, 4);

    let mut count = wake(tracer, from, call.int(2), ALL_BITS);
    for waiter in tracer.futex_waiters.iter_mut().filter(|waiter| waiter.key == from).take(call.int(3) as usize) {
        waiter.key = to;
        count += 1;
    }
    count
}

/// `futex(2)` describes the encoding under `FUTEX_WAKE_OP`.
fn change_and_wake(tracer: &mut Tracer, call: &Call) -> Result<i64, Errno> {
    let encoded = call.int(5);
    let compared = encoded << 20 >> 20;
    let mut operand = encoded << 8 >> 20;
    if encoded >> 28 & FUTEX_OP_OPARG_SHIFT != 0 {
        operand = 1 << (operand & 31);
    }

    let old = call.thread.read_int(call.arguments[4])?;
    let new = match encoded >> 28 & 7 {
        FUTEX_OP_SET => operand,
        FUTEX_OP_ADD => old.wrapping_add(operand),
        FUTEX_OP_OR => old | operand,
        FUTEX_OP_ANDN => old & !operand,
        FUTEX_OP_XOR => old ^ operand,
        _ => return Err(Errno::NOSYS),
    };
    call.thread.write_int(call.arguments[4], new)?;

    let wakes_second = match encoded >> 24 & 15 {
        FUTEX_OP_CMP_EQ => old == compared,
        FUTEX_OP_CMP_NE => old != compared,
        FUTEX_OP_CMP_LT => old < compared,
        FUTEX_OP_CMP_LE => old <= compared,
        FUTEX_OP_CMP_GT => old > compared,
        FUTEX_OP_CMP_GE => old >= compared,
        _ => return Err(Errno::NOSYS),
    };

    let mut count = wake(tracer, key(call, 0), call.int(2).max(1), ALL_BITS);
    if wakes_second {
        count += wake(tracer, key(call, 4), call.int(3).max(1), ALL_BITS);
    }
    Ok(count)
}
