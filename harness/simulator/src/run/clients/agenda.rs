//! Gives each client its steps at their times on a [`Timeline`](crate::plan::Timeline).
//!
//! All steps begin in one place, and in the order of the clients. So a plan with the times of a run repeats that run.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};

use tokio::sync::mpsc;

use super::Step;
use super::schedule::{DueStep, Slot};
use crate::run::nemesis::PlannedTime;

#[derive(Default)]
pub struct Agenda(RefCell<BTreeMap<u32, Lane>>);

struct Lane {
    steps: VecDeque<DueStep>,
    inbox: mpsc::UnboundedSender<DueStep>,
    /// The planned time of the open operation.
    open_ms: Option<u64>,
}

impl Agenda {
    pub(super) fn join(&self, client: u32, planned: Vec<Step>) -> mpsc::UnboundedReceiver<DueStep> {
        let mut steps = VecDeque::new();
        let mut due_ms = 0;
        for (position, step) in planned.into_iter().enumerate() {
            due_ms = step.after_ms.saturating_add(due_ms);
            steps.push_back(DueStep { slot: Slot { due_ms, client, position }, step });
        }

        let (inbox, due) = mpsc::unbounded_channel();
        self.0.borrow_mut().insert(client, Lane { steps, inbox, open_ms: None });
        due
    }

    pub(super) fn release(&self, client: u32) {
        self.0.borrow_mut().entry(client).and_modify(|lane| lane.open_ms = None);
    }

    /// Ends the load.
    pub(super) fn close(&self) {
        self.0.take();
    }

    pub fn has_open_operation(&self) -> bool {
        self.0.borrow().values().any(|lane| lane.open_ms.is_some())
    }

    /// Starts the steps that are due. Returns the planned time of the first one that has not ended.
    pub fn dispatch(&self, time: PlannedTime) -> Option<u64> {
        let mut lanes = self.0.borrow_mut();
        lanes.values_mut().filter_map(|lane| lane.dispatch(time)).min()
    }
}

impl Lane {
    fn dispatch(&mut self, time: PlannedTime) -> Option<u64> {
        while self.steps.pop_front_if(|next| next.slot.due_ms < time.edge_ms).is_some() {}

        if self.open_ms.is_none()
            && let Some(mut next) = self.steps.pop_front_if(|next| next.slot.due_ms <= time.now_ms)
        {
            self.open_ms = Some(next.slot.due_ms);
            next.slot.due_ms = time.run_ms;
            _ = self.inbox.send(next);
        }

        // An operation from before the window may hang until a fault ends.
        let open_ms = self.open_ms.filter(|open_ms| *open_ms >= time.edge_ms);
        open_ms.or(self.steps.front().map(|next| next.slot.due_ms))
    }
}
