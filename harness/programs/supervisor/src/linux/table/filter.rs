//! Compiles the table of system calls to a seccomp filter.
#![allow(non_upper_case_globals, reason = "patterns name system calls as the crate libc does")]

use std::mem::offset_of;

use libc::*;
use shakedown_machine::sync_filter::{ARCHITECTURE, finish, load, when};

use super::{BY_NUMBER, Class, OF_MAPPINGS, Test, class};
use crate::Switches;

/// The filter first finds a group of this many numbers, and then the number within it.
const GROUP: usize = 16;

/// With switches, the calls that change a mask of signals, or the handler of SIGTRAP, stop too. So do [`OF_MAPPINGS`], if threads
/// are parked there. The `skipped` calls only return 0.
pub(crate) fn filter(switches: Option<&Switches>, skipped: &[i64]) -> Vec<sock_filter> {
    let follows_signals = switches.is_some();
    let follows_mappings = switches.is_some_and(|switches| switches.mappings);

    let stop = finish(SECCOMP_RET_TRACE);
    let skip_next = sock_filter { code: (BPF_JMP | BPF_JA) as u16, jt: 0, jf: 0, k: 1 };

    // The numbers of 32-bit calls have other meanings.
    let mut code = vec![load(offset_of!(seccomp_data, arch))];
    code.extend(when(BPF_JEQ, ARCHITECTURE, &[skip_next]));
    code.push(finish(SECCOMP_RET_ERRNO | ENOSYS as u32));

    code.push(load(offset_of!(seccomp_data, nr)));
    for first in (0..BY_NUMBER.len()).step_by(GROUP).rev() {
        let mut group = Vec::new();
        for number in first..first + GROUP {
            let decision = match number as i64 {
                SYS_rt_sigprocmask | SYS_rt_sigreturn if follows_signals => None,
                SYS_rt_sigaction if follows_signals => Some(stop_if(0, Test::IsOneOf(&[SIGTRAP]))),
                other if follows_mappings && OF_MAPPINGS.contains(&other) => None,
                other if skipped.contains(&other) => decision(Class::Fixed(0)),
                other => decision(class(other)),
            };
            if let Some(decision) = decision {
                group.extend(when(BPF_JEQ, number as u32, &decision));
            }
        }

        group.push(stop);
        code.extend(when(BPF_JGE, first as u32, &group));
    }

    code.push(stop);
    code
}

/// Returns `None` for a call that always stops its thread.
fn decision(class: Class) -> Option<Vec<sock_filter>> {
    match class {
        Class::Kernel => Some(vec![finish(SECCOMP_RET_ALLOW)]),
        Class::Fixed(error) => Some(vec![finish(SECCOMP_RET_ERRNO | error as u32)]),
        Class::HandledIf(position, test, _) => Some(stop_if(position, test)),
        Class::Handled(_) | Class::Free(_) | Class::Preemptible(_) | Class::Unsupported => None,
    }
}

fn stop_if(position: usize, test: Test) -> Vec<sock_filter> {
    let allow = finish(SECCOMP_RET_ALLOW);
    let stop = finish(SECCOMP_RET_TRACE);

    let argument = load(offset_of!(seccomp_data, args) + size_of::<u64>() * position);
    let tests = match test {
        Test::HasBit(bit) => when(BPF_JSET, bit as u32, &[stop]),
        Test::LacksBit(bit) => [when(BPF_JSET, bit as u32, &[allow]), vec![stop]].concat(),
        Test::IsOneOf(values) => values.iter().flat_map(|value| when(BPF_JEQ, *value as u32, &[stop])).collect(),
    };
    [vec![argument], tests, vec![allow]].concat()
}
