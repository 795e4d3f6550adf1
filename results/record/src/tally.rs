//! The runs of a campaign, in little memory. The summaries of a campaign are made from it.
//!
//! The record of a run takes kilobytes, and a campaign can have a million runs. A tally therefore *lists* only the first
//! runs, those with a directory, and a few of each kind. Any other run is counted with a listed one of its kind: the same
//! setup, verdict and anomalies. The journal has the records of all runs.

use std::collections::{BTreeMap, BTreeSet};

use litemap::LiteMap;

use crate::campaign_coverage::CampaignCoverage;
use crate::evidence::Evidence;
use crate::kept::{KeptResult, KeptStatus};
use crate::saturation::{Saturation, States};
use crate::text::{plural, visible};
use crate::{RunRecord, VerdictWord};

/// The number of runs at the start of a campaign that are all listed.
pub const LISTED: usize = 5_000;
/// The number of failing or undecided runs of each kind that are listed, however late they come.
const LISTED_OF_A_KIND: usize = 10;

/// The listed runs of a campaign, and the totals of all runs.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    listed: Vec<RunRecord>,
    /// For each listed run: the number of runs that it stands for, including itself.
    weights: Vec<usize>,
    /// For each kind: the position of its first run, and the number of its listed runs.
    kinds: LiteMap<Kind, (usize, usize)>,
    reach: LiteMap<Setup, LiteMap<String, Reached>>,
    /// For each system and mode, its claims, each with true if some run exercised it.
    claims: LiteMap<(String, String), LiteMap<String, bool>>,
    /// Only for runs of programs.
    campaign_coverage: LiteMap<Setup, CampaignCoverage>,
    states: States,
    totals: Totals,
    systems: LiteMap<String, (Totals, Evidence)>,
    evidence: Evidence,
    kept: Vec<KeptResult>,
    is_shard: bool,
}

/// The system, the mode, the workload and the defect of a run.
type Setup = (String, String, String, Option<String>);

/// The properties that summaries group runs by. Runs of one kind can be counted together.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Kind {
    setup: Setup,
    verdict: VerdictWord,
    is_accepted: bool,
    /// The name of the first anomaly of a failing or undecided run, and the guarantee that it breaks.
    first: Option<(String, String)>,
    /// The names of the anomalies that the mode allows.
    allowed: Vec<String>,
}

/// The counts of one state over a campaign.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reached {
    /// The runs that reached it at least once.
    pub runs: u64,
    /// The sum over all runs.
    pub times: u64,
}

/// Sums over all runs.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Totals {
    /// The number of runs.
    pub runs: usize,
    /// Operations with any outcome.
    pub operations: usize,
    /// Planned faults.
    pub faults: usize,
    /// The simulated time.
    pub simulated_seconds: f64,
}

impl Tally {
    /// Adds the next run of the campaign.
    pub fn add(&mut self, mut run: RunRecord) {
        self.add_to_totals(&run);
        let next = self.listed.len();
        let (first, listed) = self.kinds.entry(Kind::new(&run)).or_insert((next, 0));
        let is_valid = run.verdict == VerdictWord::Valid;
        let wanted = if is_valid { 1 } else { LISTED_OF_A_KIND };
        if self.totals.runs > LISTED && *listed >= wanted && run.directory.is_none() {
            self.weights[*first] += 1;
            return;
        }
        *listed += 1;
        if is_valid {
            // The faults are most of a record, and summaries show them only for failures.
            run.applied_faults = Vec::new();
        }
        self.listed.push(run);
        self.weights.push(1);
    }

    fn add_to_totals(&mut self, run: &RunRecord) {
        self.totals.add(run);
        let (totals, evidence) = self.systems.entry(run.system.clone()).or_default();
        totals.add(run);
        evidence.add(run);
        self.evidence.add(run);
        self.states.add(run);
        if run.has_programs() {
            self.campaign_coverage.entry(setup(run)).or_default().add(run);
        }

        let claims = self.claims.entry((run.system.clone(), run.mode.clone())).or_default();
        // An undecided run does not tell which claims it exercised.
        for claim in run.claims.iter().filter(|claim| run.undecided.is_none() || claim.verdict != VerdictWord::Unknown)
        {
            *claims.entry(claim.claim.clone()).or_default() |= run.unexercised().all(|idle| idle != claim.claim);
        }
        let reach = self.reach.entry(setup(run)).or_default();
        for (mark, &times) in &run.reach {
            reach.entry(mark.clone()).or_default().add(Reached { runs: u64::from(times > 0), times });
        }
    }

    /// The listed runs, in order. Every kind of run is among them.
    pub fn listed(&self) -> &[RunRecord] {
        &self.listed
    }

    /// The listed runs, each with the number of runs that it stands for.
    pub fn weighted(&self) -> impl Iterator<Item = (&RunRecord, usize)> {
        self.listed.iter().zip(self.weights.iter().copied())
    }

    /// Counts runs. The condition may depend only on their setup, their verdict, the names of their allowed anomalies, and
    /// the first anomaly of runs that did not hold.
    pub fn count(&self, is_wanted: impl Fn(&RunRecord) -> bool) -> usize {
        self.weighted().filter(|(run, _)| is_wanted(run)).map(|(_, runs)| runs).sum()
    }

    /// The number of runs with a verdict.
    pub fn with_verdict(&self, verdict: VerdictWord) -> usize {
        self.count(|run| run.verdict == verdict)
    }

    /// The number of failing runs that are not accepted.
    pub fn new_failures(&self) -> usize {
        self.count(|run| run.effect() == VerdictWord::Invalid)
    }

    /// Adds the results of the kept failures, which are not counted as runs.
    pub fn with_kept(self, kept: Vec<KeptResult>) -> Tally {
        Tally { kept, ..self }
    }

    /// Says whether these runs are only a shard of their campaign.
    pub fn of_shard(self, is_shard: bool) -> Tally {
        Tally { is_shard, ..self }
    }

    pub fn kept(&self) -> &[KeptResult] {
        &self.kept
    }

    /// The worst effect of the kept failures, with their number in words, unless it is a pass.
    pub fn kept_trouble(&self) -> Option<(VerdictWord, String)> {
        let worst = self.kept.iter().map(KeptResult::verdict).max()?;
        let files = plural(self.kept.iter().filter(|kept| kept.verdict() == worst).count(), "kept failure");
        match worst {
            VerdictWord::Valid => None,
            VerdictWord::Unknown => Some((worst, format!("{files} could not be tested"))),
            VerdictWord::Invalid => Some((worst, format!("{files} failed"))),
        }
    }

    /// True if a kept failure has failed, in an accepted way.
    pub fn has_accepted_kept(&self) -> bool {
        self.kept.iter().any(|kept| kept.status == KeptStatus::Accepted)
    }

    /// True if a run with the same setup and seed may be among those that are not listed.
    pub fn may_be_unlisted(&self, run: &RunRecord) -> bool {
        self.totals.runs > self.listed.len() && self.reach.contains_key(&setup(run)) && self.states.has_seed(run.seed)
    }

    /// The sums over all runs.
    pub fn totals(&self) -> Totals {
        self.totals
    }

    /// The evidence of all runs. `None` if a record has none, as those of earlier releases.
    pub fn evidence(&self) -> Option<&Evidence> {
        (self.evidence.runs == self.totals.runs as u64).then_some(&self.evidence)
    }

    /// The sums over one system or all, as the terminal counts them: the operations of the load without those of the
    /// ending, and the faults that took effect.
    pub fn tested(&self, system: Option<&str>) -> Totals {
        let (totals, evidence) = match system.and_then(|system| self.systems.get(system)) {
            Some((totals, evidence)) => (*totals, evidence),
            None => (self.totals, &self.evidence),
        };
        if self.evidence().is_none() {
            return totals;
        }
        Totals { operations: evidence.operations_run as usize, faults: evidence.effective() as usize, ..totals }
    }

    /// The states of all systems, by name.
    pub fn reach(&self) -> BTreeMap<&str, Reached> {
        let mut all: BTreeMap<&str, Reached> = BTreeMap::new();
        self.reach.values().flatten().for_each(|(mark, reached)| all.entry(mark).or_default().add(*reached));
        all
    }

    /// The states of all runs with the same system, mode, workload and defect as this one.
    pub fn reach_like(&self, run: &RunRecord) -> impl Iterator<Item = Reached> {
        self.reach.get(&setup(run)).into_iter().flat_map(|marks| marks.values().copied())
    }

    /// The claims that no run exercised: system, mode and claim.
    pub fn unexercised(&self) -> impl Iterator<Item = [&str; 3]> {
        self.claims.iter().flat_map(|((system, mode), claims)| {
            claims.iter().filter(|(_, is_exercised)| !**is_exercised).map(move |(claim, _)| [&**system, mode, claim])
        })
    }

    /// A sentence that names the claims that no run exercised, if there are any.
    pub fn unexercised_note(&self) -> Option<String> {
        let claims: Vec<String> =
            self.unexercised().map(|[system, mode, claim]| format!("{claim} in {system}/{mode}")).collect();
        let noun = if claims.len() == 1 { "guarantee" } else { "guarantees" };
        (!claims.is_empty()).then(|| format!("No run exercised the {noun} {}.", claims.join(", ")))
    }

    /// The reasons why a campaign without a new failure or an undecided run has tested too little to pass.
    pub fn shortfalls(&self) -> Vec<String> {
        self.unless_troubled(|campaign_coverage| Vec::from_iter(campaign_coverage.shortfall(self.is_shard)))
    }

    /// True if the runs with the setup of this one have tested too little.
    pub fn has_shortfall_like(&self, run: &RunRecord) -> bool {
        run.has_programs()
            && self.campaign_coverage.get(&setup(run)).is_some_and(|sums| sums.shortfall(self.is_shard).is_some())
    }

    /// The reasons why the tests of such a campaign prove less than they seem to.
    pub fn weaknesses(&self) -> Vec<String> {
        self.unless_troubled(|campaign_coverage| campaign_coverage.weaknesses().collect())
    }

    /// The sentences of all setups. If there are several, each sentence names its own.
    fn unless_troubled(&self, sentences: impl Fn(&CampaignCoverage) -> Vec<String>) -> Vec<String> {
        if self.campaign_coverage.is_empty() || self.count(|run| run.effect() != VerdictWord::Valid) > 0 {
            return Vec::new();
        }

        let mut all = Vec::new();
        for ((system, mode, workload, _), campaign_coverage) in &self.campaign_coverage {
            let place = if self.campaign_coverage.len() > 1 {
                visible(&format!("{system}/{mode} {workload}: "))
            } else {
                String::new()
            };
            all.extend(sentences(campaign_coverage).into_iter().map(|sentence| format!("{place}{sentence}")));
        }
        all
    }

    /// The words for a pass that has [weaknesses](Tally::weaknesses).
    pub fn weak_pass(&self) -> Option<&'static str> {
        if self.weaknesses().is_empty() {
            None
        } else if self.campaign_coverage.values().any(CampaignCoverage::is_blind) {
            Some("the tests passed, but lost data was not judged")
        } else {
            Some("the tests passed, but may hide failures")
        }
    }

    /// Estimates what further runs would find. `None` if there are too few runs.
    pub fn saturation(&self) -> Option<Saturation> {
        self.states.saturation()
    }
}

impl FromIterator<RunRecord> for Tally {
    fn from_iter<I: IntoIterator<Item = RunRecord>>(runs: I) -> Tally {
        let mut tally = Tally::default();
        runs.into_iter().for_each(|run| tally.add(run));
        tally
    }
}

impl Totals {
    fn add(&mut self, run: &RunRecord) {
        self.runs += 1;
        self.operations += run.operations.ok + run.operations.fail + run.operations.info;
        self.faults += run.faults;
        self.simulated_seconds += run.simulated_seconds;
    }
}

impl Reached {
    fn add(&mut self, other: Reached) {
        self.runs += other.runs;
        self.times += other.times;
    }
}

impl Kind {
    fn new(run: &RunRecord) -> Kind {
        let first = run.anomalies.first().filter(|_| run.verdict != VerdictWord::Valid);
        Kind {
            setup: setup(run),
            verdict: run.verdict,
            is_accepted: run.marks.is_accepted,
            first: first.map(|anomaly| (anomaly.name.clone(), anomaly.breaks.clone())),
            allowed: allowed(run).into_iter().map(str::to_owned).collect(),
        }
    }
}

fn setup(run: &RunRecord) -> Setup {
    (run.system.clone(), run.mode.clone(), run.workload.clone(), run.defect.clone())
}

/// The names of the anomalies of a run that its mode allows.
fn allowed(run: &RunRecord) -> BTreeSet<&str> {
    run.anomalies.iter().filter(|anomaly| !anomaly.claimed).map(|anomaly| anomaly.name.as_str()).collect()
}

/// Some of the [weighted](Tally::weighted) runs, such as those of one mode.
#[derive(Default)]
pub struct Group<'a>(pub Vec<(&'a RunRecord, usize)>);

impl<'a> Group<'a> {
    pub fn first(&self) -> &'a RunRecord {
        self.0[0].0
    }

    pub fn runs(&self) -> usize {
        self.0.iter().map(|(_, runs)| runs).sum()
    }

    pub fn with_verdict(&self, verdict: VerdictWord) -> usize {
        self.0.iter().filter(|(run, _)| run.verdict == verdict).map(|(_, runs)| runs).sum()
    }

    /// The anomalies that the mode allows, each with the number of runs that showed it.
    pub fn allowed(&self) -> BTreeMap<&'a str, usize> {
        let mut names: BTreeMap<&str, usize> = BTreeMap::new();
        for &(run, runs) in &self.0 {
            allowed(run).into_iter().for_each(|name| *names.entry(name).or_default() += runs);
        }
        names
    }
}
