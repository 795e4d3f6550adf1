use std::cell::RefCell;
use std::sync::atomic::AtomicU32;
use std::time::{SystemTime, UNIX_EPOCH};

use super::super::process::register;
use super::super::real::real_syscall;
use super::calls::{PROBE, arrives};
use super::threads::waits_for_shared_lock;
use super::*;
use crate::{Process, simulate};

thread_local! {
    static REFUSALS: RefCell<Vec<String>> = const { RefCell::new(Vec::new()) };
}

fn process() -> Process {
    Process::new(String::new(), |_| {}, |what| REFUSALS.with_borrow_mut(|all| all.push(what.to_owned())))
}

#[test]
fn all_hold_with_this_compiler() {
    assert_eq!(CALLS.refusals(), [""; 0], "these call other functions of the C library now");
    assert_eq!(THREADS.refusals(), [""; 0], "these wait or end in another way now: see shared_locks.rs");
}

fn read_the_clock_of_the_kernel() {
    let mut time = libc::timespec { tv_sec: 0, tv_nsec: 0 };
    // SAFETY: the address is that of a living time.
    unsafe { real_syscall(libc::SYS_clock_gettime, [libc::CLOCK_MONOTONIC.into(), &raw mut time as _, 0, 0, 0, 0]) };
}

#[test]
fn a_call_that_bypasses_the_simulation_is_refused_and_the_rest_works() {
    static CHANGED: Assumptions = Assumptions::new(&[
        Assumption { feature: "SystemTime::now", holds: || arrives(|| _ = SystemTime::now()) },
        Assumption { feature: "Instant::now", holds: || arrives(read_the_clock_of_the_kernel) },
    ]);

    let _simulating = simulate(&PROBE);
    assert_eq!(CHANGED.refusals(), [refusal("Instant::now")]);
    assert_eq!(thread::spawn(SystemTime::now).join().ok(), Some(UNIX_EPOCH));
}

fn wait_for_an_unknown_value() {
    static FUTEX: AtomicU32 = AtomicU32::new(0);
    // SAFETY: the futex lives. It has another value, so the call returns at once.
    unsafe { libc::syscall(libc::SYS_futex, FUTEX.as_ptr(), libc::FUTEX_WAIT, 3, 0_usize) };
}

#[test]
fn unknown_locks_refuse_only_threads() {
    static CHANGED: Assumptions = Assumptions::new(&[
        Assumption { feature: "Mutex", holds: || waits_for_shared_lock(wait_for_an_unknown_value) },
        Assumption { feature: "Once", holds: || waits_for_shared_lock(std::hint::spin_loop) },
    ]);

    let _simulating = simulate(&PROBE);
    register(0, process(), &CHANGED);
    assert!(CHANGED.broken.get().is_none(), "a process without threads does not try them");

    assert!(thread::Builder::new().spawn(|| ()).is_err());
    assert_eq!(
        REFUSALS.take(),
        [format!("a node can't start threads, because {}; {}", refusal("Mutex"), refusal("Once"))]
    );
    assert_eq!(SystemTime::now(), UNIX_EPOCH);
}
