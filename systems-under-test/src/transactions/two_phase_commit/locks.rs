//! The lock table of a shard, for strict two-phase locking.
//!
//! Queues are fair: a request never overtakes a conflicting one that is already waiting, except when a transaction
//! upgrades its shared lock to an exclusive one. *Wait-die* avoids deadlocks (Rosenkrantz, Stearns & Lewis 1978): an
//! older transaction waits for younger ones, a younger one aborts at once. Since every wait leads from an older to a
//! younger transaction, on all shards, there can be no cycle.

use std::collections::VecDeque;

use litemap::LiteMap;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::message::{Age, TransactionId};
use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;

/// The lock mode.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Mode {
    /// For reading, compatible with other readers.
    Shared,
    /// For writing, compatible with no other lock.
    Exclusive,
}

/// A transaction with its age. The smaller age is older.
pub type Owner = (Age, TransactionId);

/// The result of a lock request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum LockAnswer {
    /// The lock is held.
    Granted,
    /// The lock will be granted later; [`Locks::release`] reports it.
    Waits,
    /// An older transaction is in the way, so the requester must abort.
    Dies,
}

/// The locks of a shard.
#[derive(Clone, Debug, Default, Hash)]
pub struct Locks {
    pub(super) keys: LiteMap<u32, Lock>,
    /// The keys that a transaction has locked or waits for.
    keys_of: LiteMap<TransactionId, Keys>,
}

/// Sorted keys.
type Keys = SmallVec<u32, 4>;

fn insert_sorted(keys: &mut Keys, key: u32) {
    if let Err(place) = keys.binary_search(&key) {
        keys.insert(place, key);
    }
}

/// A transaction that holds a lock or waits for it, with the mode.
type Claim = (Owner, Mode);

/// The lock of one key.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Lock {
    pub holders: SmallVec<Claim, 1>,
    queue: VecDeque<Claim>,
}

#[inline]
fn belongs_to(claim: &Claim, id: TransactionId) -> bool {
    let ((_, claimant), _) = claim;
    *claimant == id
}

/// Returns true if a claim keeps transaction `id` from taking the lock in this mode.
#[inline]
fn blocks(claim: &Claim, id: TransactionId, mode: Mode) -> bool {
    let (_, claimed) = claim;
    let are_both_shared = *claimed == Mode::Shared && mode == Mode::Shared;
    !are_both_shared && !belongs_to(claim, id)
}

impl Lock {
    fn mode_held_by(&self, id: TransactionId) -> Option<Mode> {
        let (_, mode) = self.holders.iter().find(|holder| belongs_to(holder, id))?;
        Some(*mode)
    }

    /// Returns the transactions that a request has to wait for: the holders and waiters that conflict with it.
    /// `is_upgrade` means that the requester already holds the lock as shared.
    fn blockers(&self, id: TransactionId, mode: Mode, is_upgrade: bool) -> impl Iterator<Item = &Owner> {
        // An upgrade goes ahead of the queue, because the queue waits for the current holders anyway.
        let waiters_ahead = if is_upgrade { 0 } else { self.queue.len() };
        let ahead = self.holders.iter().chain(self.queue.iter().take(waiters_ahead));
        ahead.filter(move |claim| blocks(claim, id, mode)).map(|(owner, _)| owner)
    }

    /// Makes a transaction a holder. An upgrade replaces its shared lock.
    fn hold(&mut self, owner: Owner, mode: Mode) {
        let (_, id) = owner;
        self.holders.retain(|holder| !belongs_to(holder, id));
        self.holders.push((owner, mode));
    }

    /// Grants the lock in the order of the queue, up to the first waiter that conflicts with a holder. The new holders
    /// are added to `granted`.
    fn grant_to_waiters(&mut self, granted: &mut Vec<TransactionId>) {
        while let Some(&(owner, mode)) = self.queue.front() {
            let (_, id) = owner;
            if self.holders.iter().any(|holder| blocks(holder, id, mode)) {
                return;
            }

            self.queue.pop_front();
            self.hold(owner, mode);
            granted.push(id);
        }
    }
}

impl Locks {
    /// Requests a lock; repeated requests are harmless. A transaction waits for one key at a time.
    pub fn request(&mut self, owner: Owner, key: u32, mode: Mode) -> LockAnswer {
        let (_, id) = owner;
        let lock = self.keys.entry(key).or_default();

        // A repeated request changes nothing. An exclusive lock also covers reading.
        let held = lock.mode_held_by(id);
        if held == Some(mode) || held == Some(Mode::Exclusive) {
            return LockAnswer::Granted;
        }
        if lock.queue.iter().any(|waiter| belongs_to(waiter, id)) {
            return LockAnswer::Waits;
        }

        // Wait-die: a transaction may wait only for younger ones.
        let is_upgrade = held.is_some();
        let mut must_wait = false;
        for blocker in lock.blockers(id, mode, is_upgrade) {
            let is_older = *blocker < owner;
            if is_older {
                return LockAnswer::Dies;
            }
            must_wait = true;
        }

        insert_sorted(self.keys_of.entry(id).or_default(), key);
        if !must_wait {
            lock.hold(owner, mode);
            return LockAnswer::Granted;
        }

        if is_upgrade {
            lock.queue.push_front((owner, mode));
        } else {
            lock.queue.push_back((owner, mode));
        }
        LockAnswer::Waits
    }

    /// Takes a lock that was held before a restart, without checking for conflicts.
    pub fn restore(&mut self, owner: Owner, key: u32, mode: Mode) {
        let (_, id) = owner;
        insert_sorted(self.keys_of.entry(id).or_default(), key);
        self.keys.entry(key).or_default().hold(owner, mode);
    }

    /// Releases all locks of a transaction, and returns the transactions that were granted a lock as a result.
    #[track_caller]
    pub fn release(&mut self, id: TransactionId) -> Vec<TransactionId> {
        decide::here();

        let mut granted = Vec::new();
        for key in self.keys_of.remove(&id).unwrap_or_default() {
            let Some(lock) = self.keys.get_mut(&key) else { continue };
            lock.holders.retain(|holder| !belongs_to(holder, id));
            lock.queue.retain(|waiter| !belongs_to(waiter, id));
            lock.grant_to_waiters(&mut granted);

            // Without holders there are no waiters either: the first one would have been granted the lock.
            if lock.holders.is_empty() {
                self.keys.remove(&key);
            }
        }
        granted
    }

    /// Returns the locks that a transaction holds.
    pub fn held(&self, id: TransactionId) -> Vec<(u32, Mode)> {
        let Some(keys) = self.keys_of.get(&id) else { return Vec::new() };

        let mut held = Vec::new();
        for key in keys {
            // The keys may include one that the transaction only waits for.
            if let Some(lock) = self.keys.get(key)
                && let Some(mode) = lock.mode_held_by(id)
            {
                held.push((*key, mode));
            }
        }
        held
    }
}

impl ShowState for Locks {
    fn show_state(&self, state: &mut ShownState) {
        let holders = self.keys.iter().map(|(key, lock)| (key, without_ages(&lock.holders)));
        state.table("locks", "key", holders);

        let contended = self.keys.iter().filter(|(_, lock)| !lock.queue.is_empty());
        let waiters = contended.map(|(key, lock)| (key, without_ages(&lock.queue)));
        state.table("waiting", "key", waiters);
    }
}

fn without_ages<'a>(claims: impl IntoIterator<Item = &'a Claim>) -> Vec<(TransactionId, Mode)> {
    claims.into_iter().map(|((_, id), mode)| (*id, *mode)).collect()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn owner(age: u64) -> Owner {
        (Age(age, 0), TransactionId { coordinator: 0, epoch: 1, number: age as u32 })
    }

    #[test]
    fn readers_share_a_lock_and_writers_follow_wait_die() {
        let mut locks = Locks::default();
        assert_eq!(locks.request(owner(5), 1, Mode::Shared), LockAnswer::Granted);
        assert_eq!(locks.request(owner(7), 1, Mode::Shared), LockAnswer::Granted);
        assert_eq!(locks.request(owner(6), 1, Mode::Exclusive), LockAnswer::Dies);
        assert_eq!(locks.request(owner(3), 1, Mode::Exclusive), LockAnswer::Waits);
        assert_eq!(locks.release(owner(5).1), []);
        assert_eq!(locks.release(owner(7).1), [owner(3).1]);
        assert_eq!(locks.held(owner(3).1), [(1, Mode::Exclusive)]);
    }

    #[test]
    fn requests_do_not_overtake_conflicting_waiters() {
        let mut locks = Locks::default();
        locks.request(owner(9), 1, Mode::Shared);
        assert_eq!(locks.request(owner(5), 1, Mode::Exclusive), LockAnswer::Waits);
        assert_eq!(locks.request(owner(3), 1, Mode::Shared), LockAnswer::Waits, "a reader behind a writer");
        assert_eq!(locks.request(owner(7), 1, Mode::Shared), LockAnswer::Dies, "it would wait for an older one");
        assert_eq!(locks.release(owner(9).1), [owner(5).1]);
        assert_eq!(locks.release(owner(5).1), [owner(3).1]);
    }

    #[test]
    fn lock_upgrades_go_ahead_of_the_queue() {
        let mut locks = Locks::default();
        locks.request(owner(4), 1, Mode::Shared);
        locks.request(owner(8), 1, Mode::Shared);
        assert_eq!(locks.request(owner(2), 1, Mode::Exclusive), LockAnswer::Waits);
        assert_eq!(locks.request(owner(4), 1, Mode::Exclusive), LockAnswer::Waits);
        assert_eq!(locks.request(owner(8), 1, Mode::Exclusive), LockAnswer::Dies, "two that read both want to write");
        assert_eq!(locks.release(owner(8).1), [owner(4).1]);
        assert_eq!(locks.release(owner(4).1), [owner(2).1]);
    }

    proptest! {
        /// For any order of requests: conflicting locks are never held together, no transaction waits for an older one,
        /// and all transactions finish if each runnable one does.
        #[test]
        fn all_transactions_finish(proposals in prop::collection::vec((0..12u64, 0..3u32, prop::bool::ANY), 1..60)) {
            let mut locks = Locks::default();
            let mut waiting: BTreeSet<TransactionId> = BTreeSet::new();
            let mut live: BTreeSet<TransactionId> = BTreeSet::new();
            for (age, key, writes) in proposals {
                let id = owner(age).1;
                if waiting.contains(&id) {
                    continue;
                }
                live.insert(id);
                match locks.request(owner(age), key, if writes { Mode::Exclusive } else { Mode::Shared }) {
                    LockAnswer::Granted => {}
                    LockAnswer::Waits => _ = waiting.insert(id),
                    LockAnswer::Dies => {
                        live.remove(&id);
                        locks.release(id).iter().for_each(|granted| _ = waiting.remove(granted));
                    }
                }
                for lock in locks.keys.values() {
                    let exclusive = lock.holders.iter().any(|(_, mode)| *mode == Mode::Exclusive);
                    prop_assert!(!exclusive || lock.holders.len() == 1);
                }
            }
            while let Some(next) = live.iter().copied().find(|id| !waiting.contains(id)) {
                live.remove(&next);
                locks.release(next).iter().for_each(|granted| _ = waiting.remove(granted));
            }
            prop_assert!(live.is_empty(), "{live:?} wait for each other");
        }
    }
}
