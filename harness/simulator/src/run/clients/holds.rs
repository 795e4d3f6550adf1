//! Phases in which the clients do not write, so that the damage of a fault is read before a write repairs it.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::ops::Range;

use serde::Deserialize;
use shakedown_workloads::Workload;

use super::pace::{now_ms, sleep_until};
use super::{ClientRun, Phase};
use crate::faults::HALVES;
use crate::plan::{Hold, PlanError, SearchSetting, invalid_at};
use crate::run::untyped::Planned;

/// The pause of a client after each read of a hold.
const PAUSE_MS: u64 = 8;

#[derive(Default)]
pub(crate) struct Holds {
    planned: Vec<Hold>,
    reads: Vec<Planned>,
    /// The holds whose times are known and that may not have ended, sorted by their beginnings.
    scheduled: RefCell<VecDeque<Scheduled>>,
    performed: RefCell<Vec<HeldRead>>,
}

#[derive(Clone)]
struct Scheduled {
    span_ms: Range<u64>,
    is_idle: bool,
    /// The position in [`HALVES`]. `None` for all clients.
    half: Option<usize>,
}

impl Scheduled {
    fn holds(&self, client: u32) -> bool {
        self.span_ms.contains(&now_ms()) && self.half.is_none_or(|half| client as usize % HALVES.len() == half)
    }
}

/// A read that a hold has added to the planned operations.
#[derive(Clone, Copy, Debug)]
pub struct HeldRead {
    /// The index in the history.
    pub index: u64,
    pub client: usize,
    /// The position of the client's next planned step.
    pub position: usize,
    /// The position in [`SearchSetting::reads`].
    pub read: usize,
}

impl Holds {
    pub(crate) fn new<W: Workload>(search: &SearchSetting) -> Result<Holds, PlanError> {
        let mut reads = Vec::new();
        for read in &search.reads {
            let read = W::Planned::deserialize(read).map_err(|error| invalid_at("search.reads", error.to_string()))?;
            reads.push(Box::new(read) as Planned);
        }

        let holds = Holds { planned: search.holds.clone(), reads, ..Holds::default() };
        holds.schedule(None, 0);
        Ok(holds)
    }

    /// Fixes the times of the holds that follow a trigger, or the start of the run.
    pub(crate) fn schedule(&self, trigger: Option<&str>, now_ms: u64) {
        for hold in self.planned.iter().filter(|hold| hold.on.as_deref() == trigger) {
            let begins = now_ms + hold.after_ms;
            let is_idle = hold.is_idle || self.reads.is_empty();
            let half = HALVES.iter().position(|half| hold.clients.as_deref() == Some(half));

            let mut scheduled = self.scheduled.borrow_mut();
            let place = scheduled.partition_point(|other| other.span_ms.start <= begins);
            scheduled.insert(place, Scheduled { span_ms: begins..begins + hold.lasts_ms, is_idle, half });
        }
    }

    /// Keeps a client from its step at this position while a hold lasts. Together, the clients go through all reads.
    pub(super) async fn delay(&self, client: &mut ClientRun, position: usize) {
        while let Some(hold) = self.current(client.seat.number)
            && client.phase() == Phase::Faults
        {
            let stop_ms = client.seat.shared.stop_ms.max(now_ms() + 1);
            if hold.is_idle {
                sleep_until(hold.span_ms.end.min(stop_ms)).await;
                continue;
            }

            let index = client.seat.shared.history.borrow().next_position().into();
            let read = self.performed.borrow().len() % self.reads.len();
            self.performed.borrow_mut().push(HeldRead { index, client: client.seat.number as usize, position, read });

            client.follow_churn();
            client.perform(&self.reads[read], None).await;
            sleep_until((now_ms() + PAUSE_MS).min(stop_ms)).await;
        }
    }

    fn current(&self, client: u32) -> Option<Scheduled> {
        let mut scheduled = self.scheduled.borrow_mut();
        while scheduled.pop_front_if(|hold| hold.span_ms.end <= now_ms()).is_some() {}
        scheduled.iter().take_while(|hold| hold.span_ms.start <= now_ms()).find(|hold| hold.holds(client)).cloned()
    }

    pub(crate) fn take_reads(&self) -> Vec<HeldRead> {
        self.performed.take()
    }
}
