//! Gives each step of a plan to a free client at its time, as Jepsen does. A client that waits for a slow node does not
//! lower the rate of the others.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::rc::Rc;

use tokio::sync::{Notify, mpsc};

use super::pace::{now_ms, sleep_until};
use super::{Shared, Step};

/// A step is left out if all clients are still busy this long after it was due.
const PATIENCE_MS: u64 = 500;

/// The place of a step in the plan.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot {
    pub due_ms: u64,
    pub client: u32,
    pub position: usize,
}

pub(super) struct DueStep {
    pub slot: Slot,
    pub step: Step,
}

#[derive(Default)]
pub(super) struct Schedule {
    steps: RefCell<BTreeMap<Slot, Step>>,
    inboxes: RefCell<BTreeMap<u32, mpsc::UnboundedSender<DueStep>>>,
    /// The client that has been free for the longest time comes first.
    free: RefCell<VecDeque<u32>>,
    released: Notify,
}

/// Adds the steps of a client, and returns those that it has to invoke. A client without steps gets none.
pub(super) fn join(shared: &Rc<Shared>, client: u32, steps: Vec<Step>) -> mpsc::UnboundedReceiver<DueStep> {
    let schedule = &shared.schedule;
    if !steps.is_empty() {
        schedule.release(client);
    }

    let mut due_ms = 0;
    for (position, step) in steps.into_iter().enumerate() {
        due_ms += step.after_ms;
        schedule.steps.borrow_mut().insert(Slot { due_ms, client, position }, step);
    }

    let (inbox, due) = mpsc::unbounded_channel();
    schedule.inboxes.borrow_mut().insert(client, inbox);
    if schedule.inboxes.borrow().len() == shared.clients as usize {
        let shared = Rc::clone(shared);
        tokio::task::spawn_local(async move { shared.schedule.dispatch(shared.stop_ms).await });
    }
    due
}

impl Schedule {
    pub(crate) fn release(&self, client: u32) {
        self.free.borrow_mut().push_back(client);
        self.released.notify_one();
    }

    async fn dispatch(&self, stop_ms: u64) {
        let inboxes = self.inboxes.take();
        for (slot, step) in self.steps.take() {
            if slot.due_ms >= stop_ms {
                break;
            }

            sleep_until(slot.due_ms).await;
            while self.free.borrow().is_empty() {
                self.released.notified().await;
            }
            if now_ms() <= slot.due_ms + PATIENCE_MS {
                _ = inboxes[&self.take_free(slot.client)].send(DueStep { slot, step });
            }
        }
    }

    /// Prefers the client of the plan, so that a replay sends the operation to the same node.
    fn take_free(&self, planned: u32) -> u32 {
        let mut free = self.free.borrow_mut();
        let position = free.iter().position(|client| *client == planned).unwrap_or(0);
        free.remove(position).expect("a client is free")
    }
}
