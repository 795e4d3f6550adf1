//! Decides whether a campaign of programs has tested enough for a pass. Each run counts only for its
//! [`Coverage`]. A *shortfall* makes the campaign undecided, and a *weakness* of its tests only qualifies the pass.

use std::collections::BTreeMap;

use super::RunRecord;
use super::coverage::{Coverage, Erasure, TestUse};
use crate::text::{counted, visible};

/// A single kill may come after the last request of a test.
const MIN_KILLS: u64 = 2;
/// The number of commands that a sentence names.
const NAMED: usize = 3;

const FOR_LOST_SERVICE: &str = "If the system or the backoff of a client is only slow, raise `ready_ms`";
const FOR_ACCEPTED: &str = "Fix that failure, work around it with `repair`, or leave its fault out of --faults";

/// The sums over the runs of one system, mode and workload.
#[derive(Clone, Debug, Default)]
pub(super) struct CampaignCoverage {
    all: Runs,
    /// For each kind of fault, the runs that met it. Only those that ended with it count as cut short.
    by_fault: BTreeMap<String, Runs>,
    tests: BTreeMap<String, TestUse>,
    erasure: Option<Erasure>,
    /// True if the probes have judged lost data, so that the tests need not.
    has_probed_data: bool,
    has_suspects: bool,
}

#[derive(Clone, Copy, Debug, Default)]
struct Runs {
    count: u64,
    /// Those that an accepted failure has cut short.
    ended: u64,
    /// Those that lost their service, and so dropped their faults.
    stalled: u64,
}

impl Runs {
    fn add(&mut self, run: &RunRecord, is_cut_short: bool) {
        self.count += 1;
        self.ended += u64::from(is_cut_short && run.marks.is_accepted);
        self.stalled += u64::from(is_cut_short && !run.marks.is_accepted);
    }

    /// Most runs must be whole. `which` continues "runs".
    fn shortfall(self, which: &str) -> Option<String> {
        let Runs { count, ended, stalled } = self;
        if 2 * (ended + stalled) < count {
            return None;
        }

        let runs = format!("{}{which}", counted(count, "run"));
        let of_accepted = format!("An accepted failure cut {ended} of {runs} short. {FOR_ACCEPTED}.");
        let of_service = format!(
            "In {stalled} of {runs}, no operation succeeded for `ready_ms`, and the other faults were dropped. {FOR_LOST_SERVICE}."
        );
        Some(if ended >= stalled { of_accepted } else { of_service })
    }
}

impl CampaignCoverage {
    pub(crate) fn add(&mut self, run: &RunRecord) {
        let Coverage { last_faults, tests, erasure, probes } = run.programs.clone().unwrap_or_default().coverage;
        let evidence = run.evidence.clone().unwrap_or_default();
        self.all.add(run, evidence.faults_dropped > 0 || run.marks.is_accepted && run.undecided.is_some());

        for (kind, effective) in evidence.faults_effective {
            let is_last = last_faults.contains(&kind);
            if effective > 0 {
                self.by_fault.entry(kind).or_default().add(run, is_last);
            }
        }

        for (name, used) in tests {
            self.tests.entry(name).or_default().add(used);
        }
        self.erasure = self.erasure.or(erasure);
        if let Some(probes) = probes {
            self.has_probed_data |= probes.has_judged_durability();
            self.has_suspects |= !probes.suspects.is_empty();
        }
    }

    /// The first reason why the runs have tested too little, with its remedy.
    /// Other shards may have run the final commands that a shard lacks.
    pub(crate) fn shortfall(&self, is_shard: bool) -> Option<String> {
        let mut of_kinds =
            self.by_fault.iter().filter_map(|(kind, runs)| runs.shortfall(&format!(" with {}", visible(kind))));
        let of_faults = self.all.shortfall("").or_else(|| of_kinds.next());

        let of_finals = self.tests_where(|used| !is_shard && used.as_final > 0 && used.starts == 0).map(|names| {
            format!(
                "No run started the final command {names}. Use more --seeds: they take turns, and a `finally_` \
                 command needs a run in which no command has reached its `timeout_ms`."
            )
        });
        of_faults.or(of_finals)
    }

    pub(crate) fn is_blind(&self) -> bool {
        self.erasure == Some(Erasure::Unnoticed) && !self.has_probed_data
    }

    /// The reasons to distrust the tests, each with its remedy.
    pub(crate) fn weaknesses(&self) -> impl Iterator<Item = String> {
        // A final command that no run has started may have failed in that trial for any reason.
        let has_untried_final = self.tests.values().any(|used| used.as_final > 0 && used.starts == 0);
        let erasure = match self.erasure {
            _ if self.has_probed_data => None,
            Some(Erasure::Noticed) if has_untried_final => Some(Erasure::Untried),
            other => other,
        };

        let of_erasure = match erasure {
            Some(Erasure::Unnoticed) => Some(
                "These tests still passed after all nodes were erased, so no start checks the data of an earlier one. \
                 Write some in a test with when = \"first\", and read it in one with when = \"finally\".",
            ),
            Some(Erasure::Untried) => {
                Some("These tests may not see lost data: the trial that erases all nodes under them proved nothing.")
            }
            Some(Erasure::Noticed) | None => None,
        };

        // A test that retries by itself need not fail, as long as it can.
        let can_fail =
            |used: &TestUse| used.failures > 0 || used.excused == 0 && self.erasure == Some(Erasure::Noticed);
        let of_kills = self.tests_where(|used| used.kills >= MIN_KILLS && !can_fail(used)).map(|names| {
            format!(
                "No start of {names} failed, although its server was killed. Unless it retries by itself, check that it exits with an error status."
            )
        });
        let of_skips = self
            .tests_where(|used| used.more_skips > 0)
            .map(|names| format!("The test {names} skipped more after the faults than before. Make it fail instead."));
        let of_probes = self
            .has_suspects
            .then_some("Some probes looked wrong, but were not confirmed. A remark or a higher --probes may say more.");
        of_erasure.into_iter().chain(of_probes).map(str::to_owned).chain(of_kills).chain(of_skips)
    }

    /// Names some tests, if there are any.
    fn tests_where(&self, is_wanted: impl Fn(&TestUse) -> bool) -> Option<String> {
        let wanted = self.tests.iter().filter(|(_, used)| is_wanted(used));
        let mut names: Vec<String> = wanted.map(|(name, _)| visible(name)).collect();
        if names.len() > NAMED {
            let others = names.split_off(NAMED).len();
            names.push(format!("and {others} more"));
        }
        (!names.is_empty()).then(|| names.join(", "))
    }
}
