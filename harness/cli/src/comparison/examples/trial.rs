//! Runs plans in a mode, and judges them by guarantees that the mode does not claim.

use std::cmp::Reverse;
use std::sync::OnceLock;

use shakedown_checkers::freshness::Reads;
use shakedown_checkers::{Claim, Level};
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::{AnomalyRecord, VerdictWord};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::judge;
use shakedown_simulator::search::Scenario;
use shakedown_system::{Design, ModeInfo};
use shakedown_systems::stores::quorum_cache::staleness::BOUNDED;

use super::lessons;
use crate::comparison::guarantees::table::{BOUND_MS, WRITES_KEPT};
use crate::comparison::guarantees::{self, breach};

/// The workloads that read and write registers, and write no value twice.
pub(crate) const REGISTERS: [&str; 2] = ["registers", "kv"];

/// How well a run illustrates a guarantee that it breaks. Better grades are greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Grade {
    /// The run seems to break another guarantee, which the mode promises.
    Misleading,
    Clear,
    /// The run shows the lesson at this position of [`lessons::all`].
    Textbook(Reverse<usize>),
}

impl Grade {
    pub(crate) fn for_lesson(position: usize) -> Grade {
        Grade::Textbook(Reverse(position))
    }
}

/// A mode, with all pairings of its system.
pub(crate) struct Trial<'a> {
    pub system: &'a str,
    pub mode: &'a ModeInfo,
    pub design: Design,
    pairings: Vec<&'a dyn Pairing>,
    /// The first run that broke a promise.
    pub failure: OnceLock<JudgedRun>,
}

impl<'a> Trial<'a> {
    pub(crate) fn new(pairings: &'a [Box<dyn Pairing>], system: &str, mode: &str) -> Option<Trial<'a>> {
        let pairings: Vec<&dyn Pairing> =
            pairings.iter().map(|pairing| &**pairing).filter(|pairing| pairing.system().name == system).collect();
        let serving = *pairings.iter().find(|pairing| pairing.system().mode(mode).is_some())?;

        let system = serving.system();
        Some(Trial {
            system: &system.name,
            mode: system.mode(mode)?,
            design: serving.design(mode),
            pairings,
            failure: OnceLock::new(),
        })
    }

    /// The pairings that can run the mode.
    pub(crate) fn pairings(&self) -> impl Iterator<Item = &'a dyn Pairing> {
        self.pairings.iter().copied().filter(|pairing| pairing.system().mode(&self.mode.name).is_some())
    }

    pub(crate) fn pairing(&self, workload: &str) -> Option<&'a dyn Pairing> {
        self.pairings().find(|pairing| pairing.workload() == workload)
    }

    /// The size of the smallest cluster that has a minority and holds all replicas.
    pub(crate) fn least_nodes(&self) -> u32 {
        let copies = self.mode.properties.copies.filter(|copies| *copies <= self.mode.properties.most_nodes);
        self.mode.properties.least_nodes.max(copies.unwrap_or(0)).max(3) as u32
    }

    /// A scenario of the mode in which all faults end.
    pub(crate) fn scenario(&self, nodes: u32, clients: u32, faults: &[&'static str]) -> Scenario {
        let usual = Scenario::new(self.system, &self.mode.name);
        Scenario { nodes: Some(nodes), clients, faults: Some(faults.to_vec()), heal_all: true, ..usual }
    }

    /// Runs a plan, and adds the anomalies that break the `wanted` guarantees to its record. Returns nothing if the
    /// plan is invalid, or if the run breaks a promise: that shows a bug, not a trade-off, and is kept as [`Trial::failure`].
    pub(crate) fn run(&self, plan: Plan, wanted: &[String]) -> Option<JudgedRun> {
        let mut run = self.pairing(&plan.workload.name)?.run(plan).ok()?;
        let is_excused = run.plan.faults.iter().any(|fault| fault.kind().is_in(&self.mode.properties.excludes));
        if run.record.verdict == VerdictWord::Invalid && !is_excused {
            self.failure.get_or_init(|| run);
            return None;
        }
        let mut lent: Vec<(&str, Vec<AnomalyRecord>)> = Vec::new();
        for name in wanted {
            if breach(&run.record, name).is_some() {
                continue;
            }
            let Some((pairing, lender)) = self.lender(name, &run.plan.workload.name) else {
                if self.shows_reads(&run.plan.workload.name) {
                    run.record.anomalies.extend(missed_write(&run, name));
                }
                continue;
            };
            if lent.iter().all(|(known, _)| *known != lender) {
                let plan = run.plan.edited(|plan| plan.system.mode = lender.to_owned());
                let judged = pairing.judge(plan, run.execution.clone());
                lent.push((lender, judged.map(|judged| judged.record.anomalies).unwrap_or_default()));
            }
            let found = lent.iter().flat_map(|(_, anomalies)| anomalies).find(|anomaly| anomaly.breaks == *name);
            run.record.anomalies.extend(found.map(|anomaly| AnomalyRecord { claimed: false, ..anomaly.clone() }));
        }
        Some(run)
    }

    /// Returns nothing if the run does not break the guarantee.
    pub(crate) fn grade(&self, run: &JudgedRun, guarantee: &str) -> Option<Grade> {
        let anomaly = breach(&run.record, guarantee)?;
        Some(match lessons::shown_by(run, guarantee) {
            _ if !self.is_clear(run, guarantee, &anomaly) => Grade::Misleading,
            Some(shown) => Grade::for_lesson(shown.position),
            None => Grade::Clear,
        })
    }

    /// True if the anomaly that breaks a guarantee does not seem to break another one that the mode promises.
    ///
    /// A set in a register loses concurrent additions, which illustrates only `writes-kept`. A client whose write lost
    /// to that of another client seems to contradict read-your-writes.
    fn is_clear(&self, run: &JudgedRun, guarantee: &str, anomaly: &AnomalyRecord) -> bool {
        let is_apt = guarantee == WRITES_KEPT || run.plan.workload.name != "set" || self.shows_reads("set");
        let mut levels = self.mode.claims.iter().filter_map(|claim| claim.level());
        let shows_own_writes = levels.any(|level| level.implies(Level::ReadYourWrites));
        is_apt && !(shows_own_writes && Reads::new(&run.execution.history).misses_own_write_among(&anomaly.operations))
    }

    /// True if the reads of a workload show the consistency of the mode. A mode with registers may store a set in one,
    /// and then loses concurrent additions however fresh its reads are.
    fn shows_reads(&self, workload: &str) -> bool {
        REGISTERS.contains(&workload) || workload == "set" && REGISTERS.iter().all(|name| self.pairing(name).is_none())
    }

    /// Finds a mode that claims a rule. Systems check most rules only in such modes, so it must judge the run.
    fn lender(&self, rule: &str, workload: &str) -> Option<(&'a dyn Pairing, &'a str)> {
        // Workloads check `writes-kept` in every mode.
        let is_rule = |claim: &Claim| claim.level().is_none() && claim.name() == rule && rule != WRITES_KEPT;
        self.pairings.iter().filter(|pairing| pairing.workload() == workload).find_map(|pairing| {
            let mode = pairing.system().modes.iter().rfind(|mode| mode.claims.iter().any(is_rule))?;
            Some((*pairing, &*mode.name))
        })
    }
}

/// Checks a guarantee that workloads do not check: bounded staleness, or a session guarantee of a set.
fn missed_write(run: &JudgedRun, guarantee: &str) -> Option<AnomalyRecord> {
    // Later writes only test the recovery, and are not in the plan.
    let history = &run.execution.history;
    let reads = Reads::new(history).with_writes_before(run.record.phases.healed);

    let miss = if guarantee == BOUNDED.name {
        reads.first_too_stale(BOUNDED, BOUND_MS)?
    } else if run.plan.workload.name == "set" {
        let level = Level::from_name(guarantee)?;
        if level.implies(Level::WritesFollowReads)
            && let Some(anomaly) = reads.first_missing_cause()
        {
            return Some(judge::proved(&anomaly, Level::WritesFollowReads.name(), false, history));
        }
        reads.first_against_session(level)?
    } else {
        return None;
    };

    let operations = vec![miss.earlier.index(), miss.read.index()];
    let anomaly = guarantees::anomaly(miss.name, miss.breaks.name(), miss.sentence, operations);
    Some(AnomalyRecord { at: miss.read.completed_at(), ..anomaly })
}
