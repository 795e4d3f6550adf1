//! The table for strategies of changing the version: how many requests each one harms.

use serde::{Deserialize, Serialize};

use super::cell::Cell;
use super::table::{NO_TOPIC, Table};
use super::{MeasuredMode, Study};
use crate::text::{grouped, visible};

/// The requests that failed or were late while nodes got another version, over all runs of a strategy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RolloutRecord {
    /// The name of the strategy.
    pub strategy: String,
    /// The number of requests from the beginning of the rollout on.
    pub requests: usize,
    /// The number of those that failed, or were not answered in time.
    pub harmed: usize,
    /// The median of the longest time without any answer, in milliseconds.
    pub longest_gap_ms: f64,
    /// The median time from the first request that a bad version failed to the last, in milliseconds. Absent if the new
    /// version is good.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bad_for_ms: Option<f64>,
}

impl RolloutRecord {
    fn share(&self) -> f64 {
        100.0 * self.harmed as f64 / self.requests.max(1) as f64
    }
}

impl Study {
    /// Returns a table of the strategies, or `None` if versions did not change.
    pub(super) fn rollouts(&self) -> Option<Table<'_>> {
        type Column = (&'static str, fn(&RolloutRecord) -> String);
        let strategies: Vec<(&MeasuredMode, &RolloutRecord)> =
            self.modes.iter().filter_map(|mode| Some((mode, mode.rollout.as_ref()?))).collect();
        if strategies.is_empty() {
            return None;
        }

        let mut table = Table::new(self, "Rollouts", &strategies.iter().map(|(mode, _)| *mode).collect::<Vec<_>>());
        for (row, (mode, rollout)) in table.rows.iter_mut().zip(&strategies) {
            row.name = visible(&format!("{} {}", mode.system, rollout.strategy));
        }

        let columns: [Column; 4] = [
            ("harmed", |rollout| grouped(rollout.harmed as u64)),
            ("share", |rollout| format!("{:.1} %", rollout.share())),
            ("no answer", |rollout| format!("{:.0} ms", rollout.longest_gap_ms)),
            ("gone after", |rollout| rollout.bad_for_ms.map_or("good".to_owned(), |time| format!("{time:.0} ms"))),
        ];
        let has_bad_version = strategies.iter().any(|(_, rollout)| rollout.bad_for_ms.is_some());
        // The last column applies only to a bad version.
        for (name, text) in &columns[..if has_bad_version { 4 } else { 3 }] {
            table.add(NO_TOPIC, "", name, &|mode| Cell::text(mode.rollout.as_ref().map(text).unwrap_or_default()));
        }

        let legend = "Gone after: time from a bad version's first failure to its last";
        let table = Table {
            legend: has_bad_version.then(|| legend.to_owned()).into_iter().collect(),
            result: strategies.iter().all(|(mode, _)| mode.failed == 0).then(|| best(&strategies)),
            note: "In each plan, nodes get version 2 as the strategy says, without other faults. A request is harmed if \
                   it fails or takes over 0.1 s. No answer is the longest time in which no client got one. Both \
                   times are medians over the plans.",
            ..table
        };
        Some(table.with_promises())
    }
}

/// Names the strategy that harmed the smallest share of the requests of each system.
fn best(strategies: &[(&MeasuredMode, &RolloutRecord)]) -> String {
    let mut best: Vec<(&str, &RolloutRecord)> = Vec::new();
    for (mode, rollout) in strategies {
        match best.iter_mut().find(|(system, _)| *system == mode.system) {
            Some((_, known)) if known.share() > rollout.share() => *known = rollout,
            Some(_) => {}
            None => best.push((&mode.system, rollout)),
        }
    }
    let named = best.iter().map(|(system, rollout)| format!("{} for {}", rollout.strategy, visible(system)));
    format!("Least harm: {}", named.collect::<Vec<_>>().join(", "))
}

#[cfg(test)]
mod tests {
    use super::super::ModeRecord;
    use super::*;

    #[test]
    fn strategies_are_compared_by_the_share_of_harmed_requests() {
        let mode = |system: &str, strategy: &str, harmed| ModeRecord {
            system: system.to_owned(),
            mode: "log".to_owned(),
            rollout: Some(RolloutRecord {
                strategy: strategy.to_owned(),
                requests: 2_000,
                harmed,
                longest_gap_ms: 212.4,
                bad_for_ms: (strategy == "canary").then_some(180.6),
            }),
            ..ModeRecord::default()
        };
        let modes = vec![mode("a", "all-at-once", 90), mode("a", "rolling", 12), mode("b", "canary", 1)];
        let text = Study::from_records(modes).rollouts().unwrap().text(80);
        let words: Vec<Vec<&str>> = text.lines().map(|line| line.split_whitespace().collect()).collect();
        assert_eq!(words[1], ["a", "all-at-once", "nothing", "90", "4.5", "%", "212", "ms", "good"]);
        assert_eq!(words[3][3..], ["1", "0.1", "%", "212", "ms", "181", "ms"]);
        assert!(text.ends_with("Least harm: rolling for a, canary for b"), "{text}");
        assert!(Study::default().rollouts().is_none());
    }
}
