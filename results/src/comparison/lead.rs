//! The mode that is ahead of all others in its table, and whether that holds under other settings.

use std::collections::BTreeMap;

use serde::Serialize;

use super::respects::predicate;
use super::{MeasuredMode, Study};

/// The result of repeating a comparison under other settings.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(tag = "lead", rename_all = "kebab-case")]
pub enum Lead {
    Confirmed,
    /// With this option, the mode is not ahead.
    Depends {
        option: String,
        finding: String,
    },
    Untested {
        reason: String,
    },
}

impl Study {
    /// For each table in which a mode beats all others that qualify, the indices of these modes. The winner is first.
    pub fn contests(&self) -> Vec<Vec<usize>> {
        let mut contests = Vec::new();
        for workload in self.workloads() {
            let takes_part = |mode: &MeasuredMode| {
                workload.modes.iter().any(|other| std::ptr::eq(*other, mode)) && self.objections(mode).is_empty()
            };
            let mut indices: Vec<usize> = (0..self.modes.len()).filter(|at| takes_part(&self.modes[*at])).collect();
            if indices.len() < 2 || indices.iter().any(|at| self.modes[*at].is_withheld()) {
                continue;
            }

            let wins = |at: &usize| {
                indices.iter().all(|other| other == at || self.beats(&self.modes[*at], &self.modes[*other]))
            };
            if let Some(winner) = indices.iter().position(wins) {
                indices[..=winner].rotate_right(1);
                contests.push(indices);
            }
        }
        contests
    }

    /// Drops the leads of modes that broke a promise.
    pub fn drop_broken_leads(&self, leads: &mut BTreeMap<String, Lead>) {
        for broken in self.modes.iter().filter(|mode| mode.failed > 0) {
            leads.remove(&broken.name());
        }
    }

    /// Given other measurements of two of the modes, says why the first is not ahead, unless it is.
    pub fn challenge(&self, mode: &MeasuredMode, rival: &MeasuredMode) -> Option<String> {
        if self.beats(mode, rival) {
            return None;
        }

        let name = self.label(rival);
        Some(match &self.advantages(rival, mode)[..] {
            [] => format!("it does not differ clearly from {name}"),
            respects => format!("{name} {}", predicate(respects, 1)),
        })
    }
}
