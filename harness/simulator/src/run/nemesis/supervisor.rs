//! The supervisor of processes: grants a grace period after SIGTERM, and restarts a process after its exit.

use super::{Action, Nemesis};
use crate::simulation::host::Host;

impl Nemesis {
    /// Sends SIGTERM to a process, unless it is down or has got the signal already.
    pub(super) fn terminate(&mut self, node: Host, fault: u32, actions: &mut Vec<Action>) {
        if self.down[node] == 0 {
            self.in_grace.insert(node, fault);
            self.count_effect(fault, "processes that got SIGTERM", 1);
            actions.push(Action::Terminate { node });
        }
        self.down[node] += 1;
    }

    /// Records that a process has exited. If it was in its grace period, returns true and starts it after this time.
    pub(crate) fn leave_grace(&mut self, node: Host, restart_ms: u64) -> bool {
        let Some(sender) = self.in_grace.remove(&node) else { return false };

        // After its end, the fault no longer holds the node.
        if let Some(fault) = self.faults.iter_mut().find(|fault| fault.planned.id == sender)
            && fault.held.extract_if(.., |held| *held == node).count() > 0
        {
            self.restart_after(node, restart_ms);
        }
        true
    }

    /// The time by which all processes that got SIGTERM, and still run, are killed.
    pub(crate) fn end_of_grace(&self) -> Option<u64> {
        let senders = self.faults.iter().filter(|fault| self.in_grace.values().any(|id| *id == fault.planned.id));
        senders.filter_map(|fault| Some(fault.began? + fault.planned.lasts_ms)).max()
    }

    /// Starts a process that has [died](Nemesis::died) after this time, unless a fault keeps it down.
    pub fn restart_after(&mut self, node: Host, milliseconds: u64) {
        self.restarting.push((self.now + milliseconds * self.timeout_factor, node));
    }

    pub(crate) fn has_healed_all(&self) -> bool {
        self.healed.as_ref().is_some_and(|healed| !healed.contains(&false))
    }

    pub(super) fn restart_due(&mut self, actions: &mut Vec<Action>) {
        if self.restarting.is_empty() {
            return;
        }

        let now = self.now;
        let due: Vec<_> = self.restarting.extract_if(.., |(at, _)| *at <= now).collect();
        due.into_iter().for_each(|(_, node)| self.bring_up(node, actions));
    }

    /// Kills a process that still runs at the end of its grace period.
    pub(super) fn kill_in_grace(&mut self, node: Host, actions: &mut Vec<Action>) {
        if let Some(fault) = self.in_grace.remove(&node) {
            self.count_effect(fault, "processes killed after the grace period", 1);
            actions.push(Action::Stop { node, loss: crate::faults::DiskLoss::Nothing, fault });
        }
    }
}
