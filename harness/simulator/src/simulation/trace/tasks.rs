//! Follows the tasks of a service for the chronicle, to tell at which await each one waits.
//!
//! A future that is not ready clones the waker of its task, and tokio reports that if it has the feature `tracing`. The
//! stack has the await at that moment.

use std::collections::BTreeMap;

use super::chronicle::{self, Act};
use super::stack::Stack;
use crate::simulation::host::{Host, current};

/// Stacks are slow to take. Beyond these numbers, for one task or for all, only one of [`SAMPLE`] is taken.
const STACKS_OF_A_TASK: u64 = 200;
const ALL_STACKS: u64 = 10_000;
const SAMPLE: u64 = 1_000;

/// The end of a poll.
#[derive(Clone, Debug)]
pub struct Wait {
    pub host: Host,
    /// In simulated nanoseconds.
    pub since: u64,
    pub task: u64,
    /// The place of the `spawn`, if that is in the service's own code.
    pub spawned_at: Option<String>,
    pub stack: Stack,
}

#[derive(Clone, Debug, Default)]
struct Task {
    spawned_at: Option<String>,
    /// The number of stacks that were asked for.
    stacks: u64,
    wait: Option<Wait>,
}

#[derive(Clone, Debug, Default)]
pub struct Tasks {
    live: BTreeMap<u64, Task>,
    spawned: u64,
    stacks: u64,
    polled: Option<u64>,
    /// True if the rest of this poll needs no [`Wait`].
    has_waited: bool,
    latest: Option<Wait>,
    /// A late await of a process that was ended in an endless loop.
    pub spinning: Option<Wait>,
}

impl Tasks {
    /// The stack of the task that runs.
    pub(super) fn stack(&mut self) -> Option<Stack> {
        let task = self.live.get_mut(&self.polled?)?;
        task.stacks += 1;

        let is_affordable = task.stacks <= STACKS_OF_A_TASK && self.stacks < ALL_STACKS;
        self.stacks += u64::from(is_affordable);
        (is_affordable || task.stacks.is_multiple_of(SAMPLE)).then(Stack::capture)
    }

    /// The known awaits of the tasks that have not ended.
    pub fn waiting(&self) -> impl Iterator<Item = &Wait> {
        self.live.values().filter_map(|task| task.wait.as_ref())
    }

    fn wait(&mut self, number: u64) -> Option<Wait> {
        if self.polled != Some(number) || std::mem::replace(&mut self.has_waited, true) {
            return None;
        }

        let stack = self.stack();
        let task = self.live.get_mut(&number)?;
        task.wait = stack.map(|stack| Wait {
            host: current::current(),
            since: current::now(),
            task: number,
            spawned_at: task.spawned_at.clone(),
            stack,
        });
        Some(self.latest.insert(task.wait.clone()?).clone())
    }
}

/// Returns the number of a new task.
pub fn spawn(spawned_at: Option<String>) -> Option<u64> {
    chronicle::with(|chronicle| {
        let tasks = &mut chronicle.tasks;
        tasks.spawned += 1;
        tasks.live.insert(tasks.spawned, Task { spawned_at, ..Task::default() });
        tasks.spawned
    })
}

pub fn enter(task: u64) {
    chronicle::with(|chronicle| chronicle.tasks.polled = Some(task));
}

pub fn exit() {
    chronicle::with(|chronicle| {
        chronicle.tasks.polled = None;
        chronicle.tasks.has_waited = false;
    });
}

/// The next poll is that of a task which is held at its await.
pub(crate) fn skip_next_wait() {
    chronicle::with(|chronicle| chronicle.tasks.has_waited = true);
}

pub(crate) fn clone_waker(task: u64) {
    chronicle::with(|chronicle| {
        if let Some(wait) = chronicle.tasks.wait(task) {
            chronicle.add(wait.host, Act::Wait(wait));
        }
    });
}

pub fn end(task: u64) {
    chronicle::with(|chronicle| chronicle.tasks.live.remove(&task));
}

/// The current process is in an endless loop.
pub(crate) fn note_spinning() {
    chronicle::with(|chronicle| {
        let Tasks { latest, spinning, .. } = &mut chronicle.tasks;
        if spinning.is_none() {
            *spinning = latest.clone().filter(|wait| wait.host == current::current());
        }
    });
}
