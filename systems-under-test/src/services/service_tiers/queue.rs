//! The bounded queue in front of a node's workers.
//!
//! | policy | a full queue | next to be served |
//! | --- | --- | --- |
//! | none | refuses | the oldest, even if its caller has given up |
//! | deadlines | refuses | the oldest that can still be done in time |
//! | load shedding | refuses `batch` early, then `normal` | the newest while the queue is slow, else the oldest |
//!
//! While a queue is slow, the oldest requests have waited longest and are the least likely to have a caller left
//! (Maurer, *Fail at Scale*, ACM Queue 2015).

use std::collections::VecDeque;
use std::time::Duration;

use crate::description::state::{ShowState, ShownState};
use crate::system::Address;

use super::Bug;
use super::message::{Class, Request};
use super::policy::{PATIENCE, Policy};

/// A queue is slow while its oldest request has waited for longer than this.
pub(crate) const SLOW: Duration = Duration::from_millis(40);

/// The sender of an attempt, and the number that ties the answer to it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Origin {
    /// The sender.
    pub from: Address,
    /// The number of the attempt.
    pub attempt: u64,
}

/// A request that waits for a worker or is being worked on.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Job {
    /// The sender.
    pub origin: Origin,
    /// The request.
    pub request: Request,
    /// True if the new features are turned off for it.
    pub is_plain: bool,
    /// The time at which it arrived.
    pub arrived: Duration,
}

/// A bounded queue.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Queue {
    waiting: VecDeque<Job>,
    length: usize,
    policy: Policy,
    bug: Option<Bug>,
    /// True once a planted defect has changed the order.
    has_bitten: bool,
}

impl Queue {
    /// Creates an empty queue in which `length` requests can wait.
    pub(crate) fn new((policy, bug): (Policy, Option<Bug>), length: usize) -> Queue {
        Queue { waiting: VecDeque::new(), length, policy, bug, has_bitten: false }
    }

    /// The time for which the oldest request has waited.
    pub(crate) fn oldest(&self, now: Duration) -> Duration {
        self.waiting.front().map_or(Duration::ZERO, |job| now.saturating_sub(job.arrived))
    }

    /// True if a planted defect has changed the order since the last call.
    pub(crate) fn has_bitten(&mut self) -> bool {
        std::mem::take(&mut self.has_bitten)
    }

    /// Removes all requests, and returns their number.
    pub(crate) fn clear(&mut self) -> usize {
        self.waiting.drain(..).count()
    }

    /// Adds a request. Returns false if it is refused.
    pub(crate) fn offer(&mut self, job: Job) -> bool {
        let oldest = self.oldest(job.arrived);
        let is_shed = self.sheds()
            && match job.request.class {
                Class::Batch => oldest > SLOW / 2,
                Class::Normal => oldest > SLOW,
                Class::Critical => false,
            };
        if self.waiting.len() >= self.length || is_shed {
            return false;
        }
        self.waiting.push_back(job);
        true
    }

    /// Returns the next request to serve, and adds those that are dropped without work to `dropped`. `needs` is
    /// the time that a request takes from now on.
    pub(crate) fn take(&mut self, now: Duration, needs: Duration, dropped: &mut Vec<Job>) -> Option<Job> {
        self.has_bitten |= self.bug == Some(Bug::OldestFirst) && self.oldest(now) > SLOW;
        loop {
            let is_slow = self.sheds() && self.oldest(now) > SLOW;
            let mut job = if is_slow { self.waiting.pop_back()? } else { self.waiting.pop_front()? };
            if self.sheds() {
                // Requests that have waited this long cannot be answered in time.
                while self.oldest(now) > SLOW * 3 {
                    dropped.extend(self.waiting.pop_front());
                }
            }
            if !self.policy.has_deadlines || now + needs <= job.request.deadline {
                return Some(job);
            }
            if self.bug == Some(Bug::BacklogReturns) {
                // Planted defect: expired work is queued again with a new deadline, because it "has to be done".
                self.has_bitten = true;
                let length = self.waiting.len();
                job.request.deadline = now + PATIENCE;
                self.waiting.push_back(job);
                if length == 0 {
                    return self.waiting.pop_front();
                }
                continue;
            }
            dropped.push(job);
        }
    }

    fn sheds(&self) -> bool {
        // Planted defect: only the length of the queue is limited, and the oldest request is always served first.
        self.policy.sheds && self.bug != Some(Bug::OldestFirst)
    }
}

impl ShowState for Queue {
    fn show_state(&self, state: &mut ShownState) {
        state.field("queued", &self.waiting.len());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEEDS: Duration = Duration::from_millis(20);

    fn job(id: u64, class: Class, arrived: u64) -> Job {
        let arrived = Duration::from_millis(arrived);
        let origin = Origin { from: Address { host: "n1".into(), port: 1 }, attempt: id };
        let deadline = arrived + Duration::from_millis(100);
        Job {
            origin,
            request: Request { id, key: id, object: 0, class, writes: false, deadline },
            is_plain: false,
            arrived,
        }
    }

    /// Queues four requests, takes one after `after` milliseconds, and returns it and the dropped ones.
    fn served(policy: Policy, after: u64) -> (Option<u64>, Vec<u64>) {
        let mut queue = Queue::new((policy, None), 100);
        for id in 0..4 {
            assert!(queue.offer(job(id, Class::Critical, id)));
        }
        let mut dropped = Vec::new();
        let next = queue.take(Duration::from_millis(after), NEEDS, &mut dropped);
        (next.map(|job| job.request.id), dropped.iter().map(|job| job.request.id).collect())
    }

    #[test]
    fn policies_choose_the_next_request() {
        assert_eq!(served(Policy::RETRY, 500), (Some(0), vec![]), "its caller has given up");
        assert_eq!(served(Policy::DEADLINES, 50), (Some(0), vec![]));
        assert_eq!(served(Policy::DEADLINES, 82), (Some(2), vec![0, 1]), "they could not be done in time");
        assert_eq!(served(Policy::LOAD_SHEDDING, 30), (Some(0), vec![]));
        assert_eq!(served(Policy::LOAD_SHEDDING, 60), (Some(3), vec![]), "the newest has a caller for certain");
    }

    #[test]
    fn a_slow_queue_refuses_batch_requests_first() {
        let refused = |policy, oldest: u64| {
            let mut queue = Queue::new((policy, None), 100);
            queue.offer(job(0, Class::Normal, 0));
            [Class::Batch, Class::Normal, Class::Critical].map(|class| !queue.offer(job(1, class, oldest)))
        };
        assert_eq!(refused(Policy::LOAD_SHEDDING, 10), [false; 3]);
        assert_eq!(refused(Policy::LOAD_SHEDDING, 30), [true, false, false]);
        assert_eq!(refused(Policy::LOAD_SHEDDING, 50), [true, true, false]);
        assert_eq!(refused(Policy::RETRY, 500), [false; 3]);
    }

    #[test]
    fn a_full_queue_refuses_everything() {
        let mut queue = Queue::new((Policy::RETRY, None), 100);
        assert!((0..100).all(|id| queue.offer(job(id, Class::Critical, 0))));
        assert!(!queue.offer(job(100, Class::Critical, 0)));
    }
}
