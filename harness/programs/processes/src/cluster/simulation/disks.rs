//! The disks of simulated programs. The real files are the page cache, and the engine's disks decide what is durable.
//!
//! ```text
//!   write, rename, … ──► real file ──► mirror ── a sync ends ──► durable
//!   power loss:          real file ◄── all that is durable, and a drawn part of the rest
//! ```

mod mirror;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use shakedown_simulator::faults::DiskFault;
use shakedown_simulator::simulation::chance::Seed;
use shakedown_simulator::simulation::disk::SimulatedDisk;
use shakedown_supervisor::files::{FileChange, FileId, Opener, Scope, SyncCall, SyncReply};
use shakedown_supervisor::{Error, Supervisor};

use crate::cluster::keeper::protocol::{PowerCut, SyncFault};
use crate::definition::HANG_MS;
use mirror::{Covered, Mirror, OutOfModel};

/// The fault id for the syncs that hang before a power loss. It can't collide with the id of a planned fault.
const HANG: u32 = u32::MAX;

pub(crate) struct Disks {
    pub mirror: Mirror,
    /// The syncs that have begun and will succeed.
    pending: Vec<Pending>,
    openers: BTreeMap<FileId, Openers>,
    /// The number of syncs that each fault has met on each node.
    effects: BTreeMap<(usize, u32), u64>,
    /// For each host, a file or directory outside the disks that it has synced during the load.
    outside: BTreeMap<usize, PathBuf>,
    /// The files outside the disks that a node had changed during the load, and that its power loss has left as they were.
    spared: BTreeSet<PathBuf>,
    nodes: usize,
}

struct Pending {
    steps_left: u64,
    file: FileId,
    covered: Covered,
}

/// Linux reports a failed write to each descriptor of its file once.
#[derive(Default)]
struct Openers {
    all: BTreeSet<Opener>,
    uninformed: BTreeSet<Opener>,
}

impl Disks {
    pub(crate) fn new(nodes: &[String], disks: &[Arc<SimulatedDisk>]) -> Disks {
        Disks {
            mirror: Mirror::new(nodes, disks),
            pending: Vec::new(),
            openers: BTreeMap::new(),
            effects: BTreeMap::new(),
            outside: BTreeMap::new(),
            spared: BTreeSet::new(),
            nodes: nodes.len(),
        }
    }

    /// All that is outside the disks counts as durable from now on.
    pub(crate) fn begin_load(&mut self, supervisor: &mut Supervisor) -> Result<(), Error> {
        for node in 0..self.nodes {
            self.catch_up(node, supervisor)?;
            supervisor.take_shared_changes(node)?;
        }

        self.outside.clear();
        self.mirror.changed_nodes.clear();
        Ok(())
    }

    /// Makes old changes durable, as the kernel does from time to time.
    pub(crate) fn write_back(&mut self, supervisor: &mut Supervisor) -> Result<(), Error> {
        for node in 0..self.nodes {
            self.catch_up(node, supervisor)?;
            self.mirror.disk(node).write_back();
        }
        Ok(())
    }

    /// Saves the files of a node outside its disk, and mirrors the stores through its mappings.
    fn catch_up(&mut self, node: usize, supervisor: &mut Supervisor) -> Result<(), Error> {
        supervisor.write_back(node)?.into_iter().for_each(|change| self.apply(change));
        Ok(())
    }

    pub(crate) fn apply(&mut self, change: FileChange) {
        if let FileChange::Write { file, opener, .. } = change {
            self.openers.entry(file).or_default().all.insert(opener);
        }
        self.mirror.apply(change);
    }

    pub(crate) fn begin_sync(&mut self, host: usize, call: SyncCall) -> SyncReply {
        let Some(place) = self.mirror.place_of(&call.path) else {
            if call.scope != Scope::Disk && !call.is_clean {
                self.outside.insert(host, call.path);
            }
            return SyncReply::default();
        };

        let mut reply = SyncReply::default();
        if !call.is_clean || self.pending.iter().any(|sync| sync.file == call.file) {
            let name = if place.path.as_os_str().is_empty() { Path::new(".") } else { &place.path };
            let (duration, result) = self.mirror.disk(place.node).begin_sync(Some(name));
            reply = SyncReply { turns: duration.as_millis() as u64, fails: result.is_err() };
        }

        let covered = self.mirror.cover(place, &call);
        // `sync` can't report an error, so its writes must not be lost.
        if reply.fails && call.scope != Scope::Disk {
            self.fail(&covered, call.file);
        } else if reply.turns == 0 {
            self.mirror.end_sync(&covered, true);
        } else {
            self.pending.push(Pending { steps_left: reply.turns, file: call.file, covered });
        }

        let openers = self.openers.entry(call.file).or_default();
        openers.all.insert(call.opener);
        reply.fails |= openers.uninformed.remove(&call.opener);
        reply
    }

    /// No sync that begins from now on ends before the power loss.
    pub(crate) fn hold_syncs(&mut self, node: usize) {
        self.disturb(node, HANG, Some(SyncFault { delay_ms: 2 * HANG_MS, failure: 0.0, seed: 0 }));
    }

    fn fail(&mut self, covered: &Covered, file: FileId) {
        self.end_syncs(|earlier| earlier.covered.node == covered.node);
        self.mirror.end_sync(covered, false);

        let openers = self.openers.entry(file).or_default();
        openers.uninformed.clone_from(&openers.all);
    }

    /// Ends the syncs whose threads may continue in this step.
    pub(crate) fn begin_step(&mut self) {
        self.pending.iter_mut().for_each(|sync| sync.steps_left -= 1);
        self.end_syncs(|sync| sync.steps_left == 0);
    }

    fn end_syncs(&mut self, ends: impl FnMut(&mut Pending) -> bool) {
        for sync in self.pending.extract_if(.., ends) {
            self.mirror.end_sync(&sync.covered, true);
        }
    }

    /// Begins or ends a fault. Returns the number of syncs that it has met.
    pub(crate) fn disturb(&mut self, node: usize, fault: u32, what: Option<SyncFault>) -> u64 {
        let disk = self.mirror.disk(node);
        match what {
            Some(SyncFault { delay_ms, failure, seed }) => {
                let what = if delay_ms > 0 { DiskFault::SlowSync(delay_ms) } else { DiskFault::FailingSync(failure) };
                disk.start_fault(fault, what, Seed(seed).stream(&format!("disk/{node}")));
            }
            None => disk.end_fault(fault),
        }

        for (cause, ..) in disk.take_effects() {
            *self.effects.entry((node, cause)).or_default() += 1;
        }
        self.effects.remove(&(node, fault)).unwrap_or(0)
    }

    /// Makes the present files of a node durable.
    pub(crate) fn settle(&mut self, node: usize, supervisor: &mut Supervisor) -> Result<(), Error> {
        self.catch_up(node, supervisor)?;
        self.settle_disk(node, supervisor)
    }

    fn settle_disk(&mut self, node: usize, supervisor: &mut Supervisor) -> Result<(), Error> {
        self.pending.retain(|sync| sync.covered.node != node);
        let tree = supervisor.scan(self.mirror.directory(node))?;
        self.mirror.replace(node, tree);
        Ok(())
    }

    /// The processes of the node must be gone.
    pub(crate) fn lose_power(
        &mut self,
        node: usize,
        has_image: bool,
        supervisor: &mut Supervisor,
    ) -> Result<PowerCut, Error> {
        self.disturb(node, HANG, None);

        // A service may sync a cache or a log beside its volumes. All its other files then survive, which any disk allows.
        if has_image && let Some(path) = self.outside.get(&node) {
            self.spared.insert(path.clone());
            self.catch_up(node, supervisor)?;
        }

        let tree = supervisor.scan(self.mirror.directory(node))?;
        let survivors = match self.outside.get(&node) {
            Some(path) if !has_image => Err(OutOfModel::SyncOutside(path.clone())),
            _ => self.mirror.lose_power(node, tree),
        };

        let cut = match survivors {
            Ok(survivors) => {
                supervisor.restore(self.mirror.directory(node), survivors)?;
                if self.mirror.changed_nodes.contains(&node) { PowerCut::SetBack } else { PowerCut::NoData }
            }
            Err(reason) => PowerCut::OnlyKilled(reason.to_string()),
        };
        self.settle_disk(node, supervisor)?;
        self.spared.extend(supervisor.take_shared_changes(node)?);
        Ok(cut)
    }

    /// The files that power losses have spared, and those that one of these nodes has synced outside its disk.
    pub(crate) fn out_of_reach(&self, nodes: &[usize]) -> BTreeSet<&PathBuf> {
        self.spared.iter().chain(nodes.iter().filter_map(|node| self.outside.get(node))).collect()
    }
}
