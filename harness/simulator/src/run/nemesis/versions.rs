//! The version that each node runs. A version changes only while its node is down.

use crate::faults::Release;
use crate::simulation::host::Host;

use super::{Action, Nemesis};

/// The versions of a node, from 1.
pub(super) struct Installed {
    /// The version on the machine, which its next process runs.
    version: u32,
    /// The version of the latest process.
    started: u32,
    /// The version before a rollback, and the number of that fault.
    before_rollback: Option<(u32, u32)>,
}

impl Installed {
    pub(crate) const FIRST: Installed = Installed { version: 1, started: 1, before_rollback: None };
}

impl Nemesis {
    /// Sets the number of versions that the system has.
    pub(crate) fn with_versions(self, newest: u32) -> Nemesis {
        Nemesis { newest, ..self }
    }

    /// Replaces the version of a node that is down.
    pub(super) fn install(&mut self, node: Host, release: Release, fault: u32) {
        let installed = &mut self.installed[node];
        let before = installed.version;
        installed.version = match release {
            Release::Next => (before + 1).min(self.newest),
            Release::Previous => (before - 1).max(1),
        };
        // A second rollback may begin before the node has run the version that the first rollback installed.
        let newest = installed.before_rollback.unwrap_or((before, fault));
        installed.before_rollback = Some(newest).filter(|(version, _)| installed.version < *version);
        let changed = u64::from(installed.version != before);
        self.count_effect(fault, "versions changed", changed);
    }

    /// Starts the process of a node.
    pub(super) fn start(&mut self, node: Host, actions: &mut Vec<Action>) {
        let installed = &mut self.installed[node];
        if installed.started != installed.version {
            installed.started = installed.version;
            actions.push(Action::Install { node, version: installed.version });
        }
        actions.push(Action::Start { node });
    }

    pub(super) fn is_rolled_back(&self, node: Host) -> bool {
        self.installed[node].before_rollback.is_some()
    }

    /// Returns true if the exited process had been rolled back, and then reinstalls the newer version as an operator
    /// would. Such an exit means that the old version refuses to run on the newer version's files, or in a cluster with
    /// it.
    pub(super) fn refuses_rollback(&mut self, node: Host) -> bool {
        let Some((newer, fault)) = self.installed[node].before_rollback.take() else { return false };
        self.installed[node].version = newer;
        self.count_effect(fault, "rollbacks refused", 1);
        true
    }
}
