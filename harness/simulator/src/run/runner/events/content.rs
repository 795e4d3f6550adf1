//! Fills the [`Tap`]: the content of messages, the disk syncs and the log lines, from which a failure is explained.
//! Most runs have no tap, and these methods then do nothing.

use crate::plan::Plan;
use crate::run::runner::Run;
use crate::run::untyped::Cluster;
use crate::simulation::host::Host;
use crate::simulation::host::host_context::Recording;
use crate::simulation::trace::chronicle;
use crate::simulation::trace::tap::{Content, Cut, Depth, Tap};

/// Starts the chronicle, which records what the hosts do in its exact order. Must be called before the hosts start, or
/// the chronicle would miss their main tasks.
pub(crate) fn begin_chronicle(recording: &Recording, plan: &Plan) {
    chronicle::begin();
    if plan.machines().is_some() {
        recording.follow_tasks();
    }
}

impl Run {
    /// Starts to record the content of messages and the disk syncs in a [`Tap`]. `depth` may add the log lines.
    pub(crate) fn record_content(&mut self, depth: Depth) {
        self.fabric.tap = Some(Box::default());

        // Disks record their syncs, and the nemesis the messages that its faults hit, only after they were first asked.
        self.collect_syncs();
        self.nemesis.take_hits();

        if depth == Depth::MessagesAndLogs {
            self.recording.keep_logs();
            chronicle::follow_steps();
        }
    }

    /// Records the syncs and changes of files in this step. They are taken from the disks, because a node's other
    /// threads sync too.
    pub(crate) fn collect_syncs(&mut self) {
        let Some(tap) = &mut self.fabric.tap else { return };
        for (node, machine) in self.machines.iter().enumerate() {
            tap.collect(self.step, node, &machine.disk);
        }
    }

    /// Records that the connections of a host end.
    pub(crate) fn record_cut(&mut self, host: Host, cut: Cut) {
        let Some(tap) = &mut self.fabric.tap else { return };

        // Once the hosts have run in this step, the cut affects only the next one.
        let from_step = if self.has_stepped { self.step + 1 } else { self.step };
        tap.cuts.push((from_step, host, cut));
    }

    /// Ends the recording of content and returns it, with the system's description of each datagram. Returns `None` if
    /// the run recorded no content.
    pub(crate) fn take_content(&mut self, cluster: &dyn Cluster) -> Option<Box<Tap>> {
        let mut tap = self.fabric.tap.take()?;
        tap.logs = self.recording.take_logs();
        tap.chronicle = chronicle::take();
        tap.ended = self.step;

        for message in &mut tap.messages {
            if let Content::Datagram(bytes) = &message.content
                && let Some(summary) = cluster.whole_message(bytes, &self.nodes)
            {
                message.content = Content::Described(Box::new(summary), bytes.clone());
            }
        }
        Some(tap)
    }
}
