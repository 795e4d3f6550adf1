//! Describes the simulated machine: idle CPUs, fixed memory, and seeded random bytes.

pub(crate) mod proc_files;

use std::mem::offset_of;

use rustix::io::Errno;

use super::arguments::Address;
use super::{Call, Handled, Outcome};
use crate::GapKind;
use crate::linux::protocol::Notice;
use crate::linux::table;
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{MICROSECOND, MILLISECOND, Nanos, SECOND};

pub(crate) const TOTAL_MEMORY: i64 = 4 << 30;
const FREE_MEMORY: i64 = 3 << 30;

/// The most random bytes that one call returns.
pub(crate) const MAX_RANDOM_BYTES: usize = 32 << 20;

/// The unit of `times`.
const TICK: Nanos = 10 * MILLISECOND;
/// In a loop around `times`.
const CALLS_PER_TICK: u32 = 100;

pub(crate) fn getrandom(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let length = MAX_RANDOM_BYTES.min(call.arguments[1] as usize);

    call.thread.write(call.arguments[0], &tracer.hosts[call.host].random_bytes(length))?;
    Ok(Outcome::Return(length as i64))
}

pub(crate) fn getrusage(tracer: &mut Tracer, call: &mut Call) -> Handled {
    call.thread.clear(call.arguments[1], size_of::<libc::rusage>())?;

    if call.int(0) != libc::RUSAGE_CHILDREN {
        call.thread.write_time(call.arguments[1], tracer.process(call.process).cpu_time, MICROSECOND)?;
    }
    Ok(Outcome::Return(0))
}

pub(crate) fn times(tracer: &mut Tracer, call: &mut Call) -> Handled {
    // A thread that does nothing else waits for the next tick, which would otherwise take ten thousand calls.
    if tracer.thread(call.thread).repetitions_of(call.number) >= CALLS_PER_TICK {
        call.clock.advance_to(call.clock.now() + TICK / Nanos::from(CALLS_PER_TICK));
    }

    call.thread.write_words(call.arguments[0], [tracer.process(call.process).cpu_time / TICK, 0, 0, 0])?;
    Ok(Outcome::Return(call.clock.now() / TICK))
}

pub(crate) fn sysinfo(_: &mut Tracer, call: &mut Call) -> Handled {
    let address = call.arguments[0];

    call.thread.clear(address, size_of::<libc::sysinfo>())?;
    call.thread.write_words(address, [call.clock.now() / SECOND])?;
    call.thread.write_words(address + offset_of!(libc::sysinfo, totalram) as u64, [TOTAL_MEMORY, FREE_MEMORY])?;
    call.thread.write_int(address + offset_of!(libc::sysinfo, mem_unit) as u64, 1)?;
    Ok(Outcome::Return(0))
}

pub(crate) fn getcpu(_: &mut Tracer, call: &mut Call) -> Handled {
    let [cpu, node, ..] = call.arguments;

    call.thread.clear(cpu, size_of::<u32>())?;
    call.thread.clear(node, size_of::<u32>())?;
    Ok(Outcome::Return(0))
}

pub(crate) fn affinity(tracer: &mut Tracer, call: &mut Call, _thread: i32, room: usize, set: Address) -> Handled {
    if room < size_of::<u64>() {
        return Err(Errno::INVAL.into());
    }

    call.thread.write_words(set, [cpu_mask(tracer.views.cpus(call.host)) as i64])?;
    Ok(Outcome::Return(size_of::<u64>() as i64))
}

fn cpu_mask(cpus: usize) -> u64 {
    u64::MAX >> (u64::BITS as usize - cpus)
}

/// Fails a call that would work on a real machine.
pub(crate) fn refuse<const ERROR: i32>(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let program = tracer.program_name(call.thread).to_owned();
    tracer.hosts[call.host].notices.push(Notice::Refused { program, call: call.number });

    let kind = if ERROR == libc::ENOSYS { GapKind::Missing } else { GapKind::Refused };
    tracer.note_gap(call, format!("the system call {}", table::name(call.number)), kind, None);
    Err(Errno::from_raw_os_error(ERROR).into())
}

/// Lets a call succeed without its effect.
pub(crate) fn ignore(tracer: &mut Tracer, call: &mut Call) -> Handled {
    tracer.note_stub(call, format!("the system call {}", table::name(call.number)));
    Ok(Outcome::Return(0))
}
