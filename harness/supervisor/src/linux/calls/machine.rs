//! Describes the simulated machine: one idle CPU, fixed memory, and seeded random bytes.

pub mod proc_files;

use std::mem::offset_of;

use rustix::io::Errno;

use super::{Call, Handled, Outcome};
use crate::linux::protocol::Notice;
use crate::linux::tracer::Tracer;
use crate::linux::tracer::clock::{MICROSECOND, MILLISECOND, Nanos, SECOND};

const TOTAL_MEMORY: i64 = 4 << 30;
const FREE_MEMORY: i64 = 3 << 30;

/// The most random bytes that one call returns.
pub const MOST_RANDOM_BYTES: usize = 32 << 20;

/// The unit of `times`.
const TICK: Nanos = 10 * MILLISECOND;

pub fn getrandom(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let length = MOST_RANDOM_BYTES.min(call.arguments[1] as usize);

    call.thread.write(call.arguments[0], &tracer.hosts[call.host].random_bytes(length))?;
    Ok(Outcome::Return(length as i64))
}

pub fn getrusage(tracer: &mut Tracer, call: &mut Call) -> Handled {
    call.thread.clear(call.arguments[1], size_of::<libc::rusage>())?;

    if call.int(0) != libc::RUSAGE_CHILDREN {
        call.thread.write_time(call.arguments[1], tracer.process(call.process).cpu_time, MICROSECOND)?;
    }
    Ok(Outcome::Return(0))
}

pub fn times(tracer: &mut Tracer, call: &mut Call) -> Handled {
    call.thread.write_words(call.arguments[0], [tracer.process(call.process).cpu_time / TICK, 0, 0, 0])?;
    Ok(Outcome::Return(call.clock.now() / TICK))
}

pub fn sysinfo(_: &mut Tracer, call: &mut Call) -> Handled {
    let address = call.arguments[0];

    call.thread.clear(address, size_of::<libc::sysinfo>())?;
    call.thread.write_words(address, [call.clock.now() / SECOND])?;
    call.thread.write_words(address + offset_of!(libc::sysinfo, totalram) as u64, [TOTAL_MEMORY, FREE_MEMORY])?;
    call.thread.write_int(address + offset_of!(libc::sysinfo, mem_unit) as u64, 1)?;
    Ok(Outcome::Return(0))
}

pub fn getcpu(_: &mut Tracer, call: &mut Call) -> Handled {
    let [cpu, node, ..] = call.arguments;

    call.thread.clear(cpu, size_of::<u32>())?;
    call.thread.clear(node, size_of::<u32>())?;
    Ok(Outcome::Return(0))
}

pub fn affinity(_: &mut Tracer, call: &mut Call) -> Handled {
    let [_, room, set, ..] = call.arguments;
    if room < size_of::<u64>() as u64 {
        return Err(Errno::INVAL.into());
    }

    call.thread.write_words(set, [1])?;
    Ok(Outcome::Return(size_of::<u64>() as i64))
}

/// Fails a call that would work on a real machine, and reports that.
pub fn refuse<const ERROR: i32>(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let program = tracer.program_name(call.thread).to_owned();
    tracer.hosts[call.host].notices.push(Notice::Refused { program, call: call.number });
    Ok(Outcome::Return(-i64::from(ERROR)))
}
