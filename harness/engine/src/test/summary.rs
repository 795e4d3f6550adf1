//! The summary of a passing test.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use shakedown_checkers::Level;
use shakedown_results::record::evidence::Evidence;
use shakedown_results::{AnomalyRecord, RunRecord, plural, visible};
use shakedown_simulator::run::runner::is_warning;

/// The result of a test that passed.
#[derive(Clone, Debug, PartialEq)]
pub struct Summary {
    /// All runs, ordered by seed.
    pub runs: Vec<RunRecord>,
    /// The wall-clock time of all runs.
    pub took: Duration,
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(first) = self.runs.first() else { return f.write_str("no runs") };
        let claims: Vec<&str> = first.claims.iter().map(|claim| claim.claim.as_str()).collect();
        let claims = if claims.is_empty() { "no guarantees".to_owned() } else { claims.join(", ") };
        let accepted = self.runs.iter().filter(|run| run.marks.is_accepted).count();
        let runs = plural(self.runs.len() - accepted, "run");
        write!(f, "{}: {runs} passed ({claims}), {:.1} s", first.system, self.took.as_secs_f64())?;
        if accepted > 0 {
            write!(f, "\n  {} had accepted failures", plural(accepted, "run"))?;
        }

        let mut evidence = Evidence::default();
        self.runs.iter().for_each(|run| evidence.add(run));
        evidence.lines().iter().try_for_each(|line| write!(f, "\n  {line}"))?;

        let is_idle = |claim: &&str| self.runs.iter().all(|run| run.unexercised().any(|idle| idle == *claim));
        for claim in first.unexercised().filter(is_idle) {
            write!(f, "\n  never exercised: {claim}")?;
        }
        for mark in first.reach.keys().filter(|mark| self.runs.iter().all(|run| run.reach.get(*mark) == Some(&0))) {
            write!(f, "\n  never reached: {mark}")?;
        }
        self.warnings().iter().chain(&self.unclaimed()).try_for_each(|line| write!(f, "\n  {line}"))
    }
}

impl Summary {
    /// True if the summary must be shown although the test has passed.
    pub(super) fn needs_attention(&self) -> bool {
        let has_claims = self.runs.iter().any(|run| !run.claims.is_empty());
        let has_failed = self.runs.iter().any(|run| run.marks.is_accepted);
        has_failed || !self.warnings().is_empty() || !has_claims && !self.unclaimed().is_empty()
    }

    /// A line for each kind of trouble that a process has survived.
    fn warnings(&self) -> Vec<String> {
        let mut kinds: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for run in &self.runs {
            for warning in run.anomalies.iter().filter(|anomaly| is_warning(anomaly)) {
                kinds.entry(&warning.name).or_default().push(format!(
                    "seed {}: {}",
                    run.seed,
                    visible(&warning.sentence)
                ));
            }
        }
        kinds
            .iter()
            .map(|(kind, runs)| format!("warning: {kind} in {} ({})", plural(runs.len(), "run"), runs[0]))
            .collect()
    }

    /// A line for each check that some run broke, but that the test does not claim. A test that claims a level has
    /// chosen it, so stronger levels are left out then. Otherwise the first level stands for the others.
    fn unclaimed(&self) -> Vec<String> {
        let level = |name: &str| Level::ALL.iter().find(|level| level.name() == name);
        let mut has_level = self.runs.iter().flat_map(|run| &run.claims).any(|claim| level(&claim.claim).is_some());
        let mut firsts: Vec<(u64, &AnomalyRecord)> = Vec::new();
        for (seed, anomaly) in self.runs.iter().flat_map(|run| run.anomalies.iter().map(|anomaly| (run.seed, anomaly)))
        {
            let is_new = !anomaly.claimed && firsts.iter().all(|(_, known)| known.breaks != anomaly.breaks);
            if is_new && !is_warning(anomaly) && !(has_level && level(&anomaly.breaks).is_some()) {
                has_level |= level(&anomaly.breaks).is_some();
                firsts.push((seed, anomaly));
            }
        }
        let line = |(seed, AnomalyRecord { breaks, sentence, .. }): (u64, &AnomalyRecord)| {
            let runs = self.runs.iter().filter(|run| run.anomalies.iter().any(|other| other.breaks == *breaks)).count();
            let claim = match level(breaks) {
                Some(level) => format!(".claim(Level::{level:?})"),
                None => format!(".claim(Rule {{ name: {breaks:?}, summary: \"…\" }})"),
            };
            let runs = plural(runs, "run");
            format!(
                "broken in {runs}, but not promised: {breaks} (seed {seed}: {sentence}). To fail on it, add {claim}"
            )
        };
        firsts.into_iter().map(line).collect()
    }
}
