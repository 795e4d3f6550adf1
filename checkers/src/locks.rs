//! **Locks across machines**: rules for leases, fencing tokens and failover.
//!
//! ```text
//!   n1  holds, token 3 ════════ paused ═══════╗ writes with 3        refused by a resource that compares tokens
//!   n2                     holds, token 4 ════╩═══════════════       for a while, two processes believe that they hold it
//! ```
//!
//! A lease cannot prevent a slow process from believing that it still holds the lock (Kleppmann 2016). But the lock
//! service can guarantee that tokens grow, and the resource can refuse old ones. Each rule is a pure function of a log
//! of [`LockEntry`] in order of time. *Cost:* O(n log n). [`log`] reads the logs of other systems.

#[cfg(feature = "read")]
pub mod log;

use std::collections::{BTreeMap, BTreeSet};

use crate::Rule;
pub use crate::invariants::atomic_commitment::Breach;
#[doc(inline)]
pub use shakedown_history::locks::{LockEntry, LockEvent};

/// The resource refuses old tokens.
pub const FENCED: Rule =
    Rule { name: "fenced", summary: "after the resource has accepted a token, it accepts none below" };
/// Later holders have greater tokens.
pub const TOKENS_GROW: Rule = Rule {
    name: "tokens-grow",
    summary: "each new holder has a greater token than all before it, also after failover",
};
/// No process begins to work under the lock after another process has acquired it.
pub const SUCCESSOR_WAITS: Rule = Rule {
    name: "successor-waits",
    summary: "a process gets the lock only once the one before it can no longer begin to work",
};

/// Two processes never hold the lock at once. Leases cannot guarantee this to holders that may be paused.
pub const ONE_HOLDER: Rule = Rule {
    name: "one-holder",
    summary: "a process gets the lock only after the one before it has released it, or its lease has expired",
};
/// Fencing never leaves a lock without a process that can hold it.
pub const ONE_SIDE_LIVES: Rule = Rule {
    name: "one-side-lives",
    summary: "only a holder is cut off, so that two processes never cut each other off",
};

/// Without tokens, only the lock protects the resource. Only a recorded log can be judged by this rule.
pub const WRITES_UNDER_LOCK: Rule =
    Rule { name: "writes-under-lock", summary: "a process writes without a token only while it alone holds the lock" };

/// The rules that a recorded log can be judged by, besides [`WRITES_UNDER_LOCK`].
pub const RULES: [Rule; 5] = [FENCED, TOKENS_GROW, ONE_HOLDER, SUCCESSOR_WAITS, ONE_SIDE_LIVES];

/// Decides [`FENCED`], and returns the first violation.
pub fn fenced(log: &[LockEntry]) -> Option<Breach> {
    let mut newest: Option<(u64, usize)> = None;
    for (index, entry) in log.iter().enumerate() {
        let LockEvent::Accepted { holder, token } = &entry.event else { continue };
        match newest {
            Some((seen, before)) if *token < seen => {
                let sentence = format!("the resource accepted token {token} of {holder} after token {seen}");
                return Some(Breach { rule: "old-token-accepted", entries: vec![before, index], sentence });
            }
            Some((seen, _)) if *token == seen => {}
            _ => newest = Some((*token, index)),
        }
    }
    None
}

/// Decides [`TOKENS_GROW`], and returns the first violation. Two processes that ask at the same time may get their
/// answers in any order, but never equal tokens.
pub fn tokens_grow(log: &[LockEntry]) -> Option<Breach> {
    // Each increase of the greatest token: its time, the token, and the index of the entry.
    let mut given: Vec<(u64, u64, usize)> = Vec::new();
    for (index, entry) in log.iter().enumerate() {
        let LockEvent::Acquired { holder, token, asked } = &entry.event else { continue };
        let known = &given[..given.partition_point(|(at, ..)| at <= asked)];
        // Coarse clocks give the same time to events whose order is unknown.
        let latest = known.iter().rev().find(|(at, seen, _)| at < asked || seen == token);
        if let Some(&(_, seen, before)) = latest
            && *token <= seen
        {
            let sentence = format!("{holder} got token {token} after token {seen} had been given");
            return Some(Breach { rule: "token-repeated", entries: vec![before, index], sentence });
        }
        if given.last().is_none_or(|(_, seen, _)| token > seen) {
            given.push((entry.at, *token, index));
        }
    }
    None
}

/// Decides [`SUCCESSOR_WAITS`], and returns the first violation. Work that began in time may still end too late, which
/// no lock can prevent.
pub fn successor_waits(log: &[LockEntry]) -> Option<Breach> {
    // The process with the greatest token, that token, and the index of the entry.
    let mut newest: Option<(&str, u64, usize)> = None;
    // Processes that were cut off from the resource, so their work does no harm, with the time of that.
    let mut fenced: BTreeMap<&str, u64> = BTreeMap::new();
    for (index, entry) in log.iter().enumerate() {
        match (&entry.event, newest) {
            // The answer to an older request, which arrived late.
            (LockEvent::Acquired { token, asked, .. }, Some((_, seen, since)))
                if *token < seen && *asked <= log[since].at => {}
            (LockEvent::Acquired { holder, token, asked }, _) => {
                // A process that reads a grant from before it was cut off stays cut off.
                let is_old = newest.is_some_and(|(_, seen, _)| (1..=seen).contains(token));
                match fenced.get(&**holder) {
                    Some(_) if is_old => continue,
                    Some(since) if asked < since => {}
                    _ => _ = fenced.remove(&**holder),
                }
                newest = Some((holder, *token, index));
            }
            (LockEvent::Granted { holder }, _) => _ = fenced.remove(&**holder),
            (LockEvent::Fenced { holder }, _) => _ = fenced.insert(holder, entry.at),
            (LockEvent::Began { holder, .. }, Some((successor, _, since)))
                if **holder != *successor && !fenced.contains_key(&**holder) && entry.at > log[since].at =>
            {
                let late = entry.at.saturating_sub(log[since].at) / 1_000_000;
                let sentence = format!("{holder} began to work {late} ms after {successor} had got the lock");
                return Some(Breach { rule: "successor-did-not-wait", entries: vec![since, index], sentence });
            }
            _ => {}
        }
    }
    None
}

/// Decides [`ONE_HOLDER`], and returns the first violation. Holders whose lease never ends are not judged, since they may
/// have crashed. The acquisitions at the indices for which `is_shared` holds may overlap each other.
fn two_holders(log: &[LockEntry], is_shared: &dyn Fn(usize) -> bool) -> Option<Breach> {
    // All acquisitions and the exclusive ones, by the index of their entry.
    let mut acquired: [Vec<(&str, usize)>; 2] = Default::default();
    // The latest acquisition of each process.
    let mut held: BTreeMap<&str, usize> = BTreeMap::new();
    for (index, entry) in log.iter().enumerate() {
        match &entry.event {
            LockEvent::Acquired { holder, .. } => {
                held.insert(holder, index);
                acquired[0].push((holder, index));
                acquired[1].extend((!is_shared(index)).then_some((&**holder, index)));
            }
            LockEvent::Lost { holder } => {
                let Some(since) = held.remove(&**holder) else { continue };
                let rivals = &acquired[usize::from(is_shared(since))];
                let Some((other, before)) = rivals.get(rivals.partition_point(|(_, at)| *at <= since)) else {
                    continue;
                };
                let early = entry.at.saturating_sub(log[*before].at);
                if early > 0 {
                    let early = early.div_ceil(1_000_000);
                    let sentence = format!("{other} got the lock {early} ms before {holder} had given it up");
                    let entries = vec![since, *before, index];
                    return Some(Breach { rule: "two-holders", entries, sentence });
                }
            }
            _ => {}
        }
    }
    None
}

/// Decides [`ONE_SIDE_LIVES`], and returns the first violation. A log may begin when its first holder is cut off.
pub fn one_side_lives(log: &[LockEntry]) -> Option<Breach> {
    // The processes that have got the lock since they were last cut off.
    let mut holders: BTreeSet<&str> = BTreeSet::new();
    let mut last: Option<(&str, usize)> = None;
    for (index, entry) in log.iter().enumerate() {
        match &entry.event {
            LockEvent::Granted { holder } | LockEvent::Acquired { holder, .. } => _ = holders.insert(holder),
            LockEvent::Fenced { holder } => {
                // A lock service that has restarted may cut off the same process again.
                let is_repeated = last.is_some_and(|(other, _)| *other == **holder);
                let is_first = last.is_none() && holders.is_empty();
                if !holders.remove(&**holder) && !is_repeated && !is_first {
                    let after = last.map(|(other, _)| format!(" after {other}")).unwrap_or_default();
                    let sentence = format!("{holder} was cut off{after}, although it had not got the lock");
                    let entries = last.map(|(_, before)| before).into_iter().chain([index]).collect();
                    return Some(Breach { rule: "both-cut-off", entries, sentence });
                }
                last = Some((holder, index));
            }
            LockEvent::Lost { .. } | LockEvent::Began { .. } | LockEvent::Accepted { .. } => {}
        }
    }
    None
}

/// The durations without exactly one holder, and of changes between holders, in nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Holders {
    /// The number of times that a process acquired the lock before the previous holder noticed its loss.
    pub overlaps: u64,
    /// The time with two or more holders.
    pub several: u64,
    /// The time without a holder.
    pub none: u64,
    /// The longest period without a holder.
    pub longest_none: u64,
    /// The longest time between the last access of a process and the first one of the next.
    pub takeover: u64,
}

impl Holders {
    /// Adds a period with a constant number of holders. The time before the first holder has no `since`.
    fn add_period(&mut self, holders: usize, since: Option<u64>, until: u64) {
        let time = since.map_or(0, |since| until.saturating_sub(since));
        match holders {
            0 => {
                self.none += time;
                self.longest_none = self.longest_none.max(time);
            }
            1 => {}
            _ => self.several += time,
        }
    }
}

/// Measures the time with several holders and without one, from the first holder to `end`.
pub fn holders(log: &[LockEntry], end: u64) -> Holders {
    let mut measured = Holders { takeover: longest_takeover(log), ..Holders::default() };
    let mut holding: BTreeSet<&str> = BTreeSet::new();
    let mut since = None;

    for entry in log {
        let before = holding.len();
        let has_changed = match &entry.event {
            LockEvent::Acquired { holder, .. } => holding.insert(holder),
            LockEvent::Lost { holder } => holding.remove(&**holder),
            _ => false,
        };
        if has_changed {
            measured.add_period(before, since, entry.at);
            measured.overlaps += u64::from(holding.len() > before.max(1));
            since = Some(entry.at);
        }
    }

    measured.add_period(holding.len(), since, end);
    measured
}

fn longest_takeover(log: &[LockEntry]) -> u64 {
    let mut longest = 0;
    let mut last_access: Option<(&str, u64)> = None;
    for entry in log {
        let LockEvent::Accepted { holder, .. } = &entry.event else { continue };
        if let Some((former, at)) = last_access
            && *former != **holder
        {
            longest = longest.max(entry.at.saturating_sub(at));
        }
        last_access = Some((holder, entry.at));
    }
    longest
}

#[cfg(test)]
mod tests;
