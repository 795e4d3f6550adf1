//! Learns which changes of its files a node makes only in rare steps, such as a checkpoint, and chooses the one to strike.
//!
//! A change is *usual* if the node makes it in most of the rounds in which it serves a write, and *rare* otherwise.
//!
//! ```text
//!   a step:    create tmp ── write tmp ── write tmp ── sync tmp ── rename tmp
//!   lap 0:         1             2                         3            4        the first call of each kind in turn;
//!   lap 1:                                    6                                  a whole step (5); then the second calls
//! ```

use std::collections::BTreeMap;

use crate::plan::change::{Change, Verb};
use crate::plan::{Aim, Until};

/// A node whose files have random names would otherwise fill the table.
const MAX_CHANGES: usize = 256;
/// After the last lap, the first one begins again.
const LAPS: u32 = 3;

/// The changes of one node while it runs. Those of its starts are left out.
#[derive(Default)]
pub(super) struct Changes {
    known: BTreeMap<Change, Known>,
    /// The number of [`Until::Write`] in which the node has changed a file.
    services: u32,
    lap: u32,
}

#[derive(Default)]
struct Known {
    /// The number of [`Until::Write`] in which it has occurred.
    services: u32,
    in_window: u32,
    is_struck_in_lap: bool,
}

impl Known {
    fn is_rare(&self, all_services: u32) -> bool {
        2 * self.services <= all_services
    }
}

impl Changes {
    fn rare(&self) -> impl Iterator<Item = (&Change, &Known)> {
        self.known.iter().filter(|(_, known)| known.is_rare(self.services))
    }

    pub(crate) fn has_rare(&self) -> bool {
        self.rare().next().is_some()
    }

    pub(crate) fn has_any(&self) -> bool {
        !self.known.is_empty()
    }

    pub(crate) fn has_synced(&self) -> bool {
        self.known.keys().any(|change| change.verb == Verb::Sync)
    }

    /// Observes a change. Returns true if a window with this aim waits for it.
    pub(crate) fn observe(&mut self, change: &Change, aim: Option<Aim>) -> bool {
        if !self.known.contains_key(change) && self.known.len() < MAX_CHANGES {
            self.known.insert(change.clone(), Known::default());
        }
        let Some(known) = self.known.get_mut(change) else { return false };
        known.in_window += 1;

        let is_rare = known.is_rare(self.services);
        match aim {
            Some(Aim::Next) if is_rare && !known.is_struck_in_lap && known.in_window > self.lap => {
                known.is_struck_in_lap = true;
                true
            }
            Some(Aim::Commit) => is_rare && Some(change.verb) == self.committing_verb(),
            _ => false,
        }
    }

    /// Steps take effect with a rename if they have one, and otherwise by removing or cutting the old file, or with a sync.
    fn committing_verb(&self) -> Option<Verb> {
        let is_used = |verb: &Verb| self.rare().any(|(change, _)| change.verb == *verb);
        [Verb::Rename, Verb::Remove, Verb::Resize, Verb::Sync].into_iter().find(is_used)
    }

    pub(crate) fn open_window(&mut self) {
        self.known.values_mut().for_each(|known| known.in_window = 0);
    }

    /// `is_missed` is true if the window has waited for this node's next rare change in vain.
    pub(crate) fn close_window(&mut self, until: &Until, is_missed: bool) {
        // A step has run without a strike, so all its calls have had their turn.
        if is_missed && self.rare().any(|(_, known)| known.in_window > 0) {
            self.lap = (self.lap + 1) % LAPS;
            self.known.values_mut().for_each(|known| known.is_struck_in_lap = false);
        }

        if *until == Until::Write && self.known.values().any(|known| known.in_window > 0) {
            self.services += 1;
            self.known.values_mut().for_each(|known| known.services += u32::from(known.in_window > 0));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WRITE: [&str; 2] = ["write log", "sync log"];
    const STEP: [&str; 7] =
        ["write log", "create tmp", "write tmp", "write tmp", "sync tmp", "rename tmp", "remove log"];

    /// Returns the position of the call that is struck.
    fn window(changes: &mut Changes, until: &Until, calls: &[&str], aim: Option<Aim>) -> Option<usize> {
        changes.open_window();
        let struck = calls.iter().position(|call| changes.observe(&call.to_string().try_into().unwrap(), aim));
        changes.close_window(until, aim == Some(Aim::Next) && struck.is_none());
        struck
    }

    #[test]
    fn each_call_of_a_rare_step_has_its_turn_and_then_the_step_completes() {
        let mut changes = Changes::default();
        window(&mut changes, &Until::Write, &WRITE, None);
        assert!(changes.has_synced() && !changes.has_rare());

        let struck = [(); 7].map(|()| window(&mut changes, &Until::Answers, &STEP, Some(Aim::Next)));
        assert_eq!(struck, [Some(1), Some(2), Some(4), Some(5), Some(6), None, Some(3)]);
    }

    #[test]
    fn a_step_commits_with_its_rename() {
        let mut changes = Changes::default();
        window(&mut changes, &Until::Write, &WRITE, None);
        window(&mut changes, &Until::Answers, &STEP, None);

        assert_eq!(window(&mut changes, &Until::Answers, &STEP, Some(Aim::Commit)), Some(5));
    }
}
