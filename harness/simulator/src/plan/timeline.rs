//! The times of a plan of simulated programs. Nobody knows in advance how long a program takes to start, to elect or to
//! answer. So the plan reserves a generous window for each wait, and the run skips the rest of it once the wait is over.
//!
//! ```text
//!   plan   ─[ until a call ]─ kill ─[ until a read is answered          ]─[ until a write succeeds     ]─
//!   run    ─[ · ]─ kill ─[ · · · · ]─[ · ]─
//! ```
//!
//! Faults and operations have their times on this timeline. An operation waits for the earlier ones of its client, and
//! is left out if a window opens or closes first.

use serde::{Deserialize, Serialize};

use super::Plan;
use crate::plan::{Onset, PlanError, Step, invalid_at};

/// The budget ends no run before this number of [`Until::Write`]. A pass needs as many reads and writes.
pub(crate) const MIN_ROUNDS: u32 = 5;
/// The longest plan with windows. Its run is far shorter.
pub(crate) const LONGEST_TIMELINE_MS: u64 = 1_000 * 3_600_000;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timeline {
    /// In order, and without overlap.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub windows: Vec<Window>,
    /// The steps of the simulation after which the load ends, with its next [`Until::Write`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub budget: Option<u64>,
    /// The least time between two runs of the command `leader` on a node.
    pub leader_ms: u64,
    /// True if a power loss is only a kill for nodes that have synced no file during the load.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub spares_unsynced: bool,
    /// The nodes that are meant to keep their data. They are spared only if they have changed no file on their disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub with_data: Vec<String>,
    /// The nodes with other people's programs. No fault aims at a call of their start, whose flaws the user can't mend.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stock: Vec<String>,
    /// The steps of the load after which the run is given up. Only the second run of a passing seed has this limit.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gives_up_after: Option<u64>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Window {
    pub from_ms: u64,
    pub to_ms: u64,
    pub until: Until,
}

/// The condition that closes a window early.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Until {
    /// Each operation of the window has ended. In a plan with faults, also once it has cost the budget of a round.
    Answers,
    /// All nodes are ready, and a read of the window is answered. Otherwise the load ends with the window.
    Read,
    /// The same for a successful write.
    Write,
    /// A command of `[tests]` has succeeded. Otherwise the load ends with the window.
    Command,
    /// All nodes are ready.
    Ready,
    /// A node is known to lead.
    Leader,
    /// Another node leads than before the last fault.
    Failover,
    /// No process that has got SIGTERM runs any more.
    Exit,
    /// The window has cost this number of steps, or no fault is active.
    Steps(u64),
    /// A node, or the leader, makes a certain call: it sends, receives, or is about to change a file. The faults at the
    /// end of the window strike right there. `percent` chooses among the kinds of calls that the node has made since
    /// the last [`Until::Write`] began.
    Call { node: String, percent: u8 },
    /// The same for the `nth` call of any other kind, as in an election or a compaction.
    RareCall { node: String, nth: u32 },
    /// The same for any call, unless the clients run out of work first. `percent` chooses among as many as the node has
    /// made in the last [`Until::Write`]. With `of_files`, only changes of files count, if it has made any.
    Share { node: String, percent: u8, of_files: bool },
    /// The same for a change of files while the node starts. `percent` chooses among as many as its last start made.
    Recovery { node: String, percent: u8 },
    /// The same for a change of files that the node does not make for every write, as in a checkpoint. Without one, the
    /// window closes when the clients and the user's commands have run out of work.
    RareChange { node: String, aim: Aim },
}

/// Chooses among the calls of a rare step.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Aim {
    /// Each call in turn, from one window to the next. The window waits for no clients if the node has shown no rare step.
    Next,
    /// The call with which the step would take effect. All its other work is then done, and is left behind.
    Commit,
}

impl Until {
    /// The node whose call it waits for.
    pub(crate) fn node(&self) -> Option<&String> {
        match self {
            Until::Call { node, .. }
            | Until::RareCall { node, .. }
            | Until::Share { node, .. }
            | Until::Recovery { node, .. }
            | Until::RareChange { node, .. } => Some(node),
            _ => None,
        }
    }
}

impl Plan {
    /// Puts the start of a test before all else on the timeline, and waits at most this time for its success.
    pub fn begin_with(&mut self, start: serde_json::Value, longest_ms: u64) {
        let Some(Timeline { windows, .. }) = self.timeline_mut() else { return };
        for window in &mut *windows {
            window.from_ms += longest_ms;
            window.to_ms += longest_ms;
        }
        windows.insert(0, Window { from_ms: 0, to_ms: longest_ms, until: Until::Command });

        for fault in &mut self.faults {
            if let Onset::At { at_ms } = &mut fault.begins {
                *at_ms += longest_ms;
            }
        }
        for first in self.clients.iter_mut().filter_map(|client| client.operations.first_mut()) {
            first.after_ms += longest_ms;
        }

        self.stop_ms += longest_ms;
        self.clients[0].operations.insert(0, Step { after_ms: 0, operation: start });
    }
}

impl Timeline {
    pub(crate) fn validate(&self, nodes: &[String]) -> Result<(), PlanError> {
        let mut free_ms = 0;
        for (at, Window { from_ms, to_ms, until }) in self.windows.iter().enumerate() {
            let problem = match until {
                _ if *from_ms < free_ms || to_ms <= from_ms || *to_ms > LONGEST_TIMELINE_MS => {
                    "expected a time after the previous window, and a later end".to_owned()
                }
                _ if let Some(node) = until.node().filter(|node| *node != "leader" && !nodes.contains(node)) => {
                    format!("there is no node {node:?}")
                }
                Until::RareCall { nth: 0, .. }
                | Until::Call { percent: 100.., .. }
                | Until::Share { percent: 100.., .. }
                | Until::Recovery { percent: 100.., .. } => {
                    "expected an `nth` from 1, or a `percent` below 100".to_owned()
                }
                _ => {
                    free_ms = *to_ms;
                    continue;
                }
            };
            return Err(invalid_at(format!("runner.timeline.windows[{at}]"), problem));
        }
        Ok(())
    }
}
