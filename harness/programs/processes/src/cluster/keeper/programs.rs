//! The running programs of a keeper. Each is a process group, and usually ends with its first process.
//!
//! A wrapper script dies of SIGTERM at once, while its server still shuts down. Such a program ends with the first of
//! its orphans whose status is not harmless, or else when none is left.

use std::collections::BTreeMap;

use rustix::process::{Pid, Signal, WaitStatus, getpgid, kill_process_group, test_kill_process};

use crate::cluster::host::SIGNALLED;
use crate::process_tree;

/// By the numbers of their orders.
#[derive(Default)]
pub(crate) struct Programs(BTreeMap<u64, Group>);

struct Group {
    leader: Pid,
    /// The processes that got SIGTERM.
    terminated: Vec<Pid>,
    /// The statuses with which they may end.
    harmless: Vec<i32>,
    status: Option<WaitStatus>,
    failure_of_orphan: Option<WaitStatus>,
}

impl Programs {
    pub(crate) fn add(&mut self, id: u64, leader: Pid) {
        self.0.insert(
            id,
            Group { leader, terminated: Vec::new(), harmless: Vec::new(), status: None, failure_of_orphan: None },
        );
    }

    /// Returns false if the program has ended.
    pub(crate) fn kill(&self, id: u64) -> bool {
        self.0.get(&id).is_some_and(|group| kill_process_group(group.leader, Signal::KILL).is_ok())
    }

    /// Notes the processes of each program, which can't be looked up after they are reaped, and makes orphans of the
    /// servers behind wrappers. Only Linux lets the keeper reap orphans.
    pub(crate) fn expect_sigterm(&mut self, harmless: &[i32]) {
        if !cfg!(target_os = "linux") {
            return;
        }

        let all: Vec<Pid> = process_tree::descendants().into_iter().filter_map(Pid::from_raw).collect();
        for group in self.0.values_mut() {
            let members = all.iter().copied().filter(|pid| getpgid(Some(*pid)) == Ok(group.leader));
            group.terminated = process_tree::living_with_descendants(members);
            group.harmless = harmless.to_vec();
        }
        process_tree::end_wrappers();
    }

    pub(crate) fn note_death(&mut self, pid: Pid, status: WaitStatus) {
        for group in self.0.values_mut() {
            if pid == group.leader {
                group.status = Some(status);
            } else if group.terminated.contains(&pid) && !group.harmless.contains(&as_in_shell(status)) {
                group.failure_of_orphan.get_or_insert(status);
            }
        }
    }

    pub(crate) fn take_ended(&mut self) -> BTreeMap<u64, WaitStatus> {
        let ended: BTreeMap<_, _> = self.0.iter().filter_map(|(id, group)| Some((*id, group.end()?))).collect();
        self.0.retain(|id, _| !ended.contains_key(id));
        ended
    }
}

impl Group {
    fn end(&self) -> Option<WaitStatus> {
        let status = self.status?;
        if !is_sigterm(status) {
            return Some(status);
        }

        let is_empty = self.terminated.iter().all(|pid| test_kill_process(*pid).is_err());
        self.failure_of_orphan.or(is_empty.then_some(status))
    }
}

fn as_in_shell(status: WaitStatus) -> i32 {
    status.exit_status().unwrap_or_else(|| SIGNALLED + status.terminating_signal().unwrap_or_default())
}

fn is_sigterm(status: WaitStatus) -> bool {
    status.terminating_signal() == Some(Signal::TERM.as_raw())
}
