//! The calls that execute programs, end threads, and wait for children.

use libc::*;
use rustix::io::Errno;

use super::{Call, Handled, Outcome, Restart, futex};
use crate::linux::tracer::Tracer;
use crate::linux::tracer::thread::{Ending, Reason, Wait};

pub(crate) fn execute(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let path = if call.number == SYS_execve { call.path(0)? } else { call.path_at(0)? };

    tracer.process(call.process).requested_path = path;
    tracer.thread(call.thread).ending = Some(Ending::AllThreads);
    Ok(Outcome::Pass)
}

pub(crate) fn exit_thread(tracer: &mut Tracer, call: &mut Call) -> Handled {
    if call.thread != call.process || tracer.threads_of(call.process).len() == 1 {
        tracer.thread(call.thread).ending = Some(Ending::Caller);
        return Ok(Outcome::Pass);
    }

    // The descriptors of a process are reached through its main thread, so that one really exits last.
    let tid_address = std::mem::take(&mut tracer.process(call.process).tid_address);
    _ = call.thread.clear(tid_address, size_of::<pid_t>());
    futex::wake_changed(tracer);
    Ok(Outcome::Block(Wait::because(Reason::Exited), Restart::Never))
}

pub(crate) fn exit_process(tracer: &mut Tracer, call: &mut Call) -> Handled {
    tracer.thread(call.thread).ending = Some(Ending::AllThreads);
    call.note_written(&call.int(0).to_ne_bytes());
    Ok(Outcome::Pass)
}

pub(crate) fn set_tid_address(tracer: &mut Tracer, call: &mut Call) -> Handled {
    if call.thread == call.process {
        tracer.process(call.process).tid_address = call.arguments[0];
    }
    Ok(Outcome::Pass)
}

/// The death of a child wakes all threads of its parent.
pub(crate) fn wait(tracer: &mut Tracer, call: &mut Call) -> Handled {
    let Some(result) = tracer.attempt(call)? else {
        return Ok(Outcome::Block(Wait::default(), Restart::IfRequested));
    };

    let usage = call.arguments[if call.number == SYS_wait4 { 3 } else { 4 }];
    call.thread.clear(usage, size_of::<rusage>())?;
    Ok(Outcome::Return(result))
}

pub(crate) fn control(tracer: &mut Tracer, call: &mut Call, option: i32, signal: i32) -> Handled {
    match option {
        PR_SET_TSC => return Err(tracer.refuse(call, "prctl(PR_SET_TSC)".to_owned(), Errno::INVAL)),
        PR_SET_SECCOMP => return Err(tracer.refuse(call, "a seccomp filter".to_owned(), Errno::INVAL)),
        // The kernel would send the signal without the scheduler's knowledge.
        _ => tracer.process(call.process).parent_death_signal = signal,
    }
    Ok(Outcome::Return(0))
}
