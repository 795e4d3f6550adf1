//! The nodes that held the lock, or were the primary, over time in one run.
//!
//! All modes ran the same plans, so their timelines can stand below each other: an overlap shows two nodes that both
//! believed to lead.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use shakedown_checkers::sorting::SharedSort;

use crate::explain::roles::{State, bands};
use crate::record::RunRecord;
use crate::record::trace::TraceLine;

/// The holders of a role that at most one node should have at a time, in the first run of a mode.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct TimelineRecord {
    /// The seed of the run.
    pub seed: u64,
    /// The time at which the clients started, in simulated milliseconds.
    pub from_ms: f64,
    /// The time at which all faults had ended.
    pub to_ms: f64,
    /// The periods in which a node held the role, in order of their beginning.
    pub held: Vec<HeldRecord>,
    /// The accesses of former holders to the protected resource, in order of time.
    pub late: Vec<LateRecord>,
}

/// A period in which a node believed that it held the role.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HeldRecord {
    /// The node.
    pub node: String,
    /// The role: `holder`, `primary`.
    pub role: String,
    /// The fencing token or the epoch.
    pub term: Option<u64>,
    /// The beginning, in simulated milliseconds.
    pub from_ms: f64,
    /// The end.
    pub to_ms: f64,
    /// True if the process was paused. It cannot notice then that its lease has ended.
    pub paused: bool,
}

/// An access to the resource by a node whose successor had the lock already.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LateRecord {
    /// The former holder.
    pub node: String,
    /// The time, in simulated milliseconds.
    pub at_ms: f64,
    /// True if the resource refused the access. Otherwise, it can undo the work of the successor.
    pub refused: bool,
}

impl TimelineRecord {
    /// Derives the timeline of a run from its trace. Returns `None` if no node held a role alone.
    pub fn new(record: &RunRecord, trace: &[TraceLine]) -> Option<TimelineRecord> {
        let from = record.phases.begun;
        let to = record.phases.healed;
        let mut held = Vec::new();
        for (node, bands) in bands(record, trace, to) {
            for band in bands.into_iter().filter(|band| band.to > from && band.from < to) {
                let (role, paused) = match band.state {
                    State::Holds(role) => (role, false),
                    State::HoldsStill(role) => (role, true),
                    _ => continue,
                };
                held.push(HeldRecord {
                    node: node.to_owned(),
                    role: role.to_owned(),
                    term: band.epoch.map(|epoch| epoch.number),
                    from_ms: milliseconds(band.from.max(from)),
                    to_ms: milliseconds(band.to.min(to)),
                    paused,
                });
            }
        }
        held.shared_sort_by(|a, b| a.from_ms.total_cmp(&b.from_ms));

        let late = late(record, trace).into_iter().filter(|late| late.at_ms <= milliseconds(to)).collect();
        if held.is_empty() {
            return None;
        }
        Some(TimelineRecord { seed: record.seed, from_ms: milliseconds(from), to_ms: milliseconds(to), held, late })
    }

    /// Converts the times of a run whose simulation had this many steps in a millisecond.
    pub fn in_true_time(mut self, steps_per_ms: u64) -> TimelineRecord {
        let held = self.held.iter_mut().flat_map(|held| [&mut held.from_ms, &mut held.to_ms]);
        let late = self.late.iter_mut().map(|late| &mut late.at_ms);
        held.chain(late).chain([&mut self.from_ms, &mut self.to_ms]).for_each(|time| *time /= steps_per_ms as f64);
        self
    }
}

/// Finds the accesses of former holders. One that arrives before the successor has used the resource does no harm, so it
/// is left out if it was accepted.
fn late(record: &RunRecord, trace: &[TraceLine]) -> Vec<LateRecord> {
    // For each node, the number of its latest acquisition.
    let mut acquired: BTreeMap<&str, usize> = BTreeMap::new();
    let (mut count, mut newest_used) = (0, 0);
    let mut late = Vec::new();
    for line in trace {
        let refused = match line.event.as_str() {
            "role" if line.text("role").is_some_and(|role| record.roles.iter().any(|held| held == role)) => {
                count += 1;
                acquired.insert(&line.node, count);
                continue;
            }
            "token-accepted" => false,
            "token-refused" | "fenced-access-refused" => true,
            _ => continue,
        };
        let Some(node) = line.text("holder") else { continue };
        let number = acquired.get(node).copied().unwrap_or(0);
        if refused || number < newest_used {
            late.push(LateRecord { node: node.to_owned(), at_ms: milliseconds(line.time), refused });
        } else {
            newest_used = number;
        }
    }
    late
}

fn milliseconds(nanoseconds: u64) -> f64 {
    nanoseconds as f64 / 1e6
}
