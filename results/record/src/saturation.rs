//! An estimate of whether more seeds would reach new states.
//!
//! A state is the set of marks that a run reached in a mode. The share of states seen only once estimates the
//! probability that the next run reaches a new one: Good, "The population frequencies of species and the estimation of
//! population parameters" (1953).

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde::Serialize;

use crate::RunRecord;
use crate::text::counted;

/// The estimated potential of further runs.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Saturation {
    /// The number of distinct states.
    pub states: usize,
    /// The number of states first reached in the last tenth of the seeds.
    pub new_in_last_tenth: usize,
    /// The probability that the next run reaches a new state.
    pub chance_of_another: f64,
}

impl Saturation {
    /// Returns the estimate, or `None` if there are too few runs.
    pub fn from_runs(runs: &[RunRecord]) -> Option<Saturation> {
        let mut states = States::default();
        runs.iter().for_each(|run| states.add(run));
        states.saturation()
    }

    /// Returns the estimate as a sentence.
    pub fn sentence(&self) -> String {
        let Saturation { states, new_in_last_tenth, chance_of_another } = self;
        let states = counted(*states as u64, "different combination");
        format!(
            "The runs reached {states} of coverage points, {new_in_last_tenth} of them only in the last tenth of the seeds. The next run reaches a new one with a probability of about {:.0} %.",
            chance_of_another * 100.0
        )
    }
}

/// The states that the runs so far have reached.
#[derive(Clone, Debug, Default)]
pub(crate) struct States {
    /// For the hash of each state, the number of runs and the first seed.
    reached: BTreeMap<u64, (usize, u64)>,
    seeds: BTreeSet<u64>,
    runs: usize,
}

impl States {
    pub(crate) fn add(&mut self, run: &RunRecord) {
        let marks: Vec<&String> = run.reach.iter().filter(|(_, times)| **times > 0).map(|(mark, _)| mark).collect();
        let state = BuildHasherDefault::<DefaultHasher>::new().hash_one((&run.system, &run.mode, marks));
        let (seen, first) = self.reached.entry(state).or_insert((0, run.seed));
        (*seen, *first) = (*seen + 1, (*first).min(run.seed));
        self.seeds.insert(run.seed);
        self.runs += 1;
    }

    pub(crate) fn has_seed(&self, seed: u64) -> bool {
        self.seeds.contains(&seed)
    }

    pub(crate) fn saturation(&self) -> Option<Saturation> {
        const ENOUGH: usize = 20;
        let States { reached, seeds, runs } = self;
        if *runs < ENOUGH {
            return None;
        }
        let late = *seeds.iter().nth(seeds.len() * 9 / 10)?;
        let once = reached.values().filter(|(seen, _)| *seen == 1).count();
        Some(Saturation {
            states: reached.len(),
            new_in_last_tenth: reached.values().filter(|(_, first)| seeds.len() > 1 && *first >= late).count(),
            chance_of_another: once as f64 / *runs as f64,
        })
    }
}
