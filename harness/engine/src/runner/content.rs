//! Fills the tap of a run that records content. In other runs, these methods do nothing.

use super::Run;
use crate::simulation::host::Host;
use crate::simulation::tap::{Content, Cut, Depth, Tap};
use crate::untyped::Cluster;

impl Run {
    /// Starts the recording.
    pub(super) fn record_content(&mut self, depth: Depth) {
        self.fabric.tap = Some(Box::default());
        self.collect_syncs();
        if depth == Depth::MessagesAndLogs {
            self.recording.keep_logs();
        }
    }

    /// Records the syncs of this step. They are taken from the disks, because a node's other threads sync too.
    pub(super) fn collect_syncs(&mut self) {
        let Some(tap) = &mut self.fabric.tap else { return };
        for (node, machine) in self.machines.iter().enumerate() {
            tap.syncs.extend(machine.disk.take_syncs().into_iter().map(|sync| (self.step, node, sync)));
        }
    }

    /// Records that the connections of a host end.
    pub(super) fn record_cut(&mut self, host: Host, cut: Cut) {
        if let Some(tap) = &mut self.fabric.tap {
            tap.cuts.push((self.step + u64::from(self.has_stepped), host, cut));
        }
    }

    /// Ends the recording, and lets the system describe its datagrams.
    pub(super) fn take_content(&mut self, cluster: &dyn Cluster) -> Option<Box<Tap>> {
        let mut tap = self.fabric.tap.take()?;
        (tap.logs, tap.ended) = (self.recording.take_logs(), self.step);
        for message in &mut tap.messages {
            if let Content::Datagram(bytes) = &message.content
                && let Some(summary) = cluster.describe_message(bytes)
            {
                message.content = Content::Described(Box::new(summary));
            }
        }
        Some(tap)
    }
}
