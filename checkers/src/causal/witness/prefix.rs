//! A **legal order of some steps**, which a search extends and takes back.

use std::collections::BTreeSet;

use super::Leeway;
use super::steps::{Step, StepId, Steps, Version};
use crate::causal::sessions::NONE;
use crate::history::{EventPosition, NEVER};

/// The number of processes ahead of real time whose next read may call for an optional write. A stale read needs it
/// before the read is invoked.
const LATER_HEADS: usize = 32;

pub(super) struct Prefix<'a> {
    steps: &'a [Step],
    /// The version of each key.
    holds: Vec<Version>,
    /// The steps in their order, each with the version that its key held before.
    done: Vec<(StepId, Version)>,
    is_done: Vec<bool>,
    /// Identifies the set of steps that are done, and the versions. A collision can only hide an order.
    pub hash: u64,
    /// The next step of each process: all of them, all by completion, and the reads by the version that they need.
    heads: BTreeSet<StepId>,
    due: BTreeSet<(EventPosition, StepId)>,
    waiting: BTreeSet<(Version, StepId)>,
    /// The steps that are left: those that need a version, and the certain and the optional ones that leave one.
    readers: BTreeSet<(Version, EventPosition)>,
    writers: BTreeSet<(Version, StepId)>,
    optional: BTreeSet<(Version, StepId)>,
}

impl<'a> Prefix<'a> {
    pub(crate) fn new(steps: &'a Steps) -> Prefix<'a> {
        let mut prefix = Prefix {
            steps: &steps.all,
            holds: steps.initial.clone(),
            done: Vec::new(),
            is_done: vec![false; steps.all.len()],
            hash: 0,
            heads: BTreeSet::new(),
            due: BTreeSet::new(),
            waiting: BTreeSet::new(),
            readers: BTreeSet::new(),
            writers: BTreeSet::new(),
            optional: BTreeSet::new(),
        };
        for (step, id) in steps.all.iter().zip(0..) {
            prefix.set_left(id, true);
            if step.previous == NONE {
                prefix.set_head(id, true);
            }
        }
        for &version in &steps.initial {
            prefix.run_reads_of(version);
        }
        prefix
    }

    pub(crate) fn len(&self) -> usize {
        self.done.len()
    }

    /// The first completion among the steps that are left, or `None` if the order is complete.
    pub(crate) fn due(&self) -> Option<EventPosition> {
        self.due.first().map(|(completed, _)| *completed)
    }

    fn step(&self, id: StepId) -> Step {
        self.steps[id as usize]
    }

    fn is_legal(&self, step: Step) -> bool {
        step.needs.is_none_or(|needs| self.holds[step.key as usize] == needs)
    }

    /// The writes that may come next, the most promising one last.
    pub(crate) fn candidates(&self, leeway: Leeway) -> Vec<StepId> {
        let horizon = self.due().unwrap_or(NEVER).saturating_add(leeway.slack);
        let mut heads = self.heads.iter().map(|&id| (id, self.step(id))).peekable();
        let mut near: Vec<_> = std::iter::from_fn(|| heads.next_if(|(_, step)| step.invoked <= horizon)).collect();
        if !self.optional.is_empty() {
            near.extend(heads.take(LATER_HEADS).filter(|(_, step)| step.leaves.is_none()));
        }

        // Each write with its rank, and each version that a process waits for with whether it is urgent.
        let mut writes = Vec::new();
        let mut wanted = Vec::new();
        for (id, step) in near {
            match step.needs.filter(|_| !self.is_legal(step)) {
                None => writes.push((step.completed, id)),
                // If no certain write can supply a read, the sooner an optional one does, the less its process misses.
                Some(needs) => {
                    wanted.push((needs, step.leaves.is_none() && !self.is_written_by(needs, step.completed)))
                }
            }
        }

        // Add the optional writes that supply a wanted version. One that needs another version makes that wanted too.
        let mut at = 0;
        while let Some(&(version, is_urgent)) = wanted.get(at) {
            at += 1;
            // Of equal optional steps, one is enough.
            let mut tried = Vec::new();
            for (id, step) in self.optional_writers(version, leeway).take_while(|(_, step)| step.invoked <= horizon) {
                if tried.contains(&step.needs) || step.previous != NONE && !self.is_done[step.previous as usize] {
                    continue;
                }
                tried.push(step.needs);
                match step.needs.filter(|_| !self.is_legal(step)) {
                    None => writes.push((if is_urgent { 0 } else { NEVER }, id)),
                    Some(needs) if wanted.iter().all(|(known, _)| *known != needs) => wanted.push((needs, false)),
                    Some(_) => {}
                }
            }
        }

        writes.sort_unstable();
        writes.dedup();
        writes.into_iter().rev().map(|(_, id)| id).collect()
    }

    /// True if a certain write of a version is left that was invoked by this event.
    fn is_written_by(&self, version: Version, event: EventPosition) -> bool {
        let first = self.writers.range((version, 0)..=(version, NONE)).next();
        first.is_some_and(|&(_, id)| self.step(id).invoked <= event)
    }

    /// The optional writes of a version that are left and not too old, in order of invocation.
    fn optional_writers(&self, version: Version, leeway: Leeway) -> impl Iterator<Item = (StepId, Step)> {
        let oldest = self.due().unwrap_or(NEVER).saturating_sub(leeway.lifetime);
        let first = self.steps.partition_point(|step| step.invoked < oldest) as StepId;
        self.optional.range((version, first)..=(version, NONE)).map(|&(_, id)| (id, self.step(id)))
    }

    /// Runs a write, and all reads that become legal. Returns false if the overwritten version is still needed, and
    /// cannot come back in time.
    pub(crate) fn write(&mut self, id: StepId, leeway: Leeway) -> bool {
        let key = self.step(id).key as usize;
        let old = self.holds[key];
        self.run(id);
        self.run_reads_of(self.holds[key]);
        let reader = self.readers.range((old, 0)..=(old, NEVER)).next().filter(|_| self.holds[key] != old);
        reader.is_none_or(|&(_, completed)| {
            let horizon = completed.saturating_add(leeway.slack);
            self.is_written_by(old, horizon)
                || self.optional_writers(old, leeway).next().is_some_and(|(_, step)| step.invoked <= horizon)
        })
    }

    fn run_reads_of(&mut self, version: Version) {
        while let Some(&(_, read)) = self.waiting.range((version, 0)..=(version, NONE)).next() {
            self.run(read);
        }
    }

    /// Runs a step, and the legal reads that follow it in its process.
    fn run(&mut self, mut id: StepId) {
        loop {
            let step = self.step(id);
            let old = self.holds[step.key as usize];
            self.done.push((id, old));
            self.set_done(id, true, step.leaves.unwrap_or(old));
            id = step.next;
            if id == NONE || self.step(id).leaves.is_some() || !self.is_legal(self.step(id)) {
                return;
            }
        }
    }

    pub(crate) fn undo_to(&mut self, depth: usize) {
        while self.done.len() > depth {
            let (id, old) = self.done.pop().expect("the order is longer than the depth");
            self.set_done(id, false, old);
        }
    }

    /// Does or undoes a step, after which its key holds `version`.
    fn set_done(&mut self, id: StepId, is_done: bool, version: Version) {
        let step = self.step(id);
        let old = std::mem::replace(&mut self.holds[step.key as usize], version);
        self.hash ^= mix(0, id) ^ mix(1, old) ^ mix(1, version);
        self.is_done[id as usize] = is_done;
        self.set_left(id, !is_done);
        self.set_head(id, !is_done);
        if step.next != NONE {
            self.set_head(step.next, is_done);
        }
    }

    fn set_left(&mut self, id: StepId, is_left: bool) {
        let step = self.step(id);
        if let Some(needs) = step.needs.filter(|_| step.completed != NEVER) {
            set(&mut self.readers, (needs, step.completed), is_left);
        }
        if let Some(leaves) = step.leaves {
            set(if step.completed == NEVER { &mut self.optional } else { &mut self.writers }, (leaves, id), is_left);
        }
    }

    fn set_head(&mut self, id: StepId, is_head: bool) {
        let step = self.step(id);
        if step.completed == NEVER {
            return;
        }
        set(&mut self.heads, id, is_head);
        set(&mut self.due, (step.completed, id), is_head);
        if let (Some(needs), None) = (step.needs, step.leaves) {
            set(&mut self.waiting, (needs, id), is_head);
        }
    }
}

fn set<T: Ord>(set: &mut BTreeSet<T>, item: T, is_member: bool) {
    _ = if is_member { set.insert(item) } else { set.remove(&item) };
}

/// Spreads the bits of a number of some kind, as SplitMix64 does.
fn mix(kind: u64, number: u32) -> u64 {
    let bits = (kind << 32 | u64::from(number)).wrapping_add(0x9e37_79b9_7f4a_7c15);
    let bits = (bits ^ bits >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let bits = (bits ^ bits >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ bits >> 31
}
