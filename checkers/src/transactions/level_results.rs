//! Determines which levels hold, which are ruled out, and which remain undecided. It combines the names of the
//! anomalies with decisions for single levels.
//!
//! ```text
//!   ruled out   an anomaly forbids the level, or a decision found no order for it or for a level that it implies
//!   proved      an order was found for the level or a stronger one, or all cycles that could forbid it were looked for
//!   open        neither: the verdict is `unknown`
//! ```
//!
//! If the order of all versions is known, the absence of cycles proves a level ([`BY_CYCLES`]). If not, a
//! [polygraph](super::polygraph) decides. Three of Adya's levels have no decision procedure of their own. A stronger
//! level proves them, a weaker one rules them out ([`BETWEEN`]).

use crate::History;
use crate::levels::{self, Level};
use crate::verdict::{Anomaly, Undecided};

use super::allowance::{Allowance, Late};
use super::dependencies::{self, Dependency};
use super::explain::Explainer;
use super::list_append::rows_of_writes;
use super::micro::{self, MicroOperations};
use super::polygraph::schedule::{self, Kind};
use super::polygraph::shape::{Overwritten, Shape, Time};
use super::polygraph::versions::Versions;
use super::polygraph::{self, Case, Decision};
use super::{Inferred, Unknown, Workload, order, rw_register};

/// The levels that hold if there is no forbidden cycle, given a known version order.
const BY_CYCLES: [Level; 23] = {
    use Level::*;
    [
        ReadUncommitted,
        ReadCommitted,
        CursorStability,
        MonotonicAtomicView,
        ConsistentView,
        RepeatableRead,
        ReadAtomic,
        UpdateAtomic,
        CausalCerone,
        Prefix,
        ParallelSnapshotIsolation,
        SnapshotIsolation,
        UpdateSerializable,
        Serializable,
        StrongSessionReadUncommitted,
        StrongSessionReadCommitted,
        StrongSessionSnapshotIsolation,
        StrongSessionSerializable,
        StrongReadUncommitted,
        StrongReadCommitted,
        StrongSnapshotIsolation,
        StrictSerializable,
        CausalConvergence,
    ]
};

/// The levels for which this is true even if the version order is unknown, as long as the source of each read is known:
/// some version order always satisfies them.
const BY_READS: [Level; 8] = {
    use Level::*;
    [
        ReadUncommitted,
        ReadCommitted,
        MonotonicAtomicView,
        ReadAtomic,
        StrongSessionReadUncommitted,
        StrongSessionReadCommitted,
        StrongReadUncommitted,
        StrongReadCommitted,
    ]
};

/// The levels for which this is true of lists with appends that were never read. The order among such appends matters
/// only to transactions that observe both, and there are none.
const BY_CYCLES_OF_LISTS: [Level; 12] = {
    use Level::*;
    [
        ReadUncommitted,
        ReadCommitted,
        MonotonicAtomicView,
        ReadAtomic,
        StrongSessionReadUncommitted,
        StrongSessionReadCommitted,
        StrongReadUncommitted,
        StrongReadCommitted,
        Serializable,
        StrongSessionSerializable,
        StrictSerializable,
        CausalConvergence,
    ]
};

/// The levels that every history satisfies, unless it contradicts version orders that the system guarantees.
const BY_GUARANTEES: [Level; 3] =
    [Level::ReadUncommitted, Level::StrongSessionReadUncommitted, Level::StrongReadUncommitted];

/// The levels that an `internal` anomaly does not rule out. They cannot be decided with one: for a transaction that
/// contradicts itself, only the sources of its reads are known, not its other dependencies.
const OPEN_IF_INTERNAL: [Level; 4] =
    [Level::CursorStability, Level::ConsistentView, Level::RepeatableRead, Level::UpdateSerializable];

/// The levels that are decided one by one, the most informative first.
const DECIDED: [Level; 19] = {
    use Level::*;
    [
        SnapshotIsolation,
        Serializable,
        StrongSessionSnapshotIsolation,
        StrongSessionSerializable,
        StrongSnapshotIsolation,
        StrictSerializable,
        ParallelSnapshotIsolation,
        Prefix,
        CausalCerone,
        UpdateAtomic,
        ReadAtomic,
        CursorStability,
        MonotonicAtomicView,
        ConsistentView,
        RepeatableRead,
        UpdateSerializable,
        ReadCommitted,
        StrongSessionReadCommitted,
        StrongReadCommitted,
    ]
};

/// Strong levels that are tried before weaker ones.
const TRIED_FIRST: [Level; 2] = [Level::StrongSnapshotIsolation, Level::StrictSerializable];

/// Such a trial may use the budget divided by this number.
const PART: u32 = 4;

/// Levels without a decision procedure, with the stronger levels that prove them.
const BETWEEN: [(Level, &[Level]); 3] = [
    (Level::MonotonicView, &[Level::ConsistentView]),
    (Level::MonotonicSnapshotRead, &[Level::SnapshotIsolation]),
    (Level::ForwardConsistentView, &[Level::SnapshotIsolation, Level::UpdateSerializable]),
];

/// The results for the levels of a history.
#[derive(Clone, Debug, Default)]
pub(super) struct LevelResults {
    /// The weakest levels that anomalies rule out by their names.
    named: Vec<Level>,
    /// Levels without a legal order, by decision.
    broken: Vec<(Level, Anomaly)>,
    /// Levels that were proved.
    proved: Vec<Level>,
    /// Undecided levels and the reasons.
    reasons: Vec<(Level, String)>,
}

impl LevelResults {
    /// The result if only the anomalies are known. All other levels are undecided for the same reason.
    pub(crate) fn unknown(named: Vec<Level>, reason: &str) -> LevelResults {
        let all = Level::ALL.into_iter().filter(|level| level.is_transactional());
        LevelResults {
            named,
            reasons: all.map(|level| (level, reason.to_owned())).collect(),
            ..LevelResults::default()
        }
    }

    pub(crate) fn is_ruled_out(&self, level: Level) -> bool {
        self.named.iter().any(|weak| level.implies(*weak))
            || self.broken.iter().any(|(broken, _)| level.implies(*broken))
    }

    pub(crate) fn is_proved(&self, level: Level) -> bool {
        self.proved.iter().any(|proved| proved.implies(level)) && !self.is_ruled_out(level)
    }

    /// Returns the anomaly of a decision that rules out a level.
    pub(crate) fn anomaly(&self, level: Level) -> Option<&Anomaly> {
        let own = self.broken.iter().find(|(broken, _)| *broken == level);
        let any = || self.broken.iter().find(|(broken, _)| level.implies(*broken));
        own.or_else(any).map(|(_, anomaly)| anomaly)
    }

    /// Returns the anomalies of all decisions, without duplicates.
    pub(crate) fn anomalies(&self) -> Vec<Anomaly> {
        let mut all: Vec<Anomaly> = Vec::new();
        for (_, anomaly) in &self.broken {
            if !all.contains(anomaly) {
                all.push(anomaly.clone());
            }
        }
        all
    }

    /// Returns the reason why a level is undecided.
    pub(crate) fn undecided(&self, level: Level) -> Option<Undecided> {
        if self.is_ruled_out(level) || self.is_proved(level) {
            return None;
        }
        let own = self.reasons.iter().find(|(other, _)| *other == level);
        let any = || self.reasons.iter().find(|(other, _)| level.implies(*other) || other.implies(level));
        let reason = own.or_else(any).map_or(NO_METHOD, |(_, reason)| reason.as_str());
        Some(Undecided { reason: reason.to_owned() })
    }
}

const NO_METHOD: &str = "no method decides this level by itself, and the results for its neighbours do not decide it";

/// The input of all decisions.
pub(super) struct Evidence<'a, 'h> {
    pub history: &'h History,
    pub micro: &'a MicroOperations<'h>,
    pub workload: Workload,
    pub inferred: &'a Inferred,
    pub explainer: &'a Explainer<'a, 'h>,
    /// The weakest levels that anomalies rule out.
    pub named: Vec<Level>,
    /// True if a transaction contradicts itself.
    pub is_internal: bool,
    /// The result of [`has_strict_schedule`].
    pub has_strict_schedule: Option<bool>,
}

/// Looks for a strict serializable schedule, which proves all levels unless the reads have anomalies. Returns `None`
/// if the requested level does not need one, or if there is none to look for.
pub(super) fn has_strict_schedule(
    explainer: &Explainer<'_, '_>,
    asked: Option<Level>,
    allowance: &Allowance,
) -> Option<bool> {
    let Explainer { history, micro, workload } = *explainer;
    let by_absence: &[Level] = if micro.repeats() { &BY_GUARANTEES } else { &BY_READS };
    let is_needed = !asked.is_some_and(|asked| by_absence.iter().any(|level| level.implies(asked)));
    let has_memory = bytes_of_versions(explainer) <= allowance.bytes();
    if workload != Workload::RwRegister || !history.has_real_time() || !is_needed || !has_memory {
        return None;
    }
    let took_effect = rw_register::effective(history, micro, &rows_of_writes(micro), Unknown::CommittedIfRead);
    let versions = Versions::new(history, micro, workload, &took_effect, &[]);
    // Cycles need time too, if there is no such schedule.
    let part = allowance.part(PART);
    schedule::is_found(history, &versions, &took_effect, (Kind::Serial, Time::Real), &part).ok()
}

/// The memory for versions, readers and nodes.
fn bytes_of_versions(explainer: &Explainer<'_, '_>) -> u64 {
    (40 * explainer.micro.kind.len() + 16 * explainer.history.len()) as u64
}

/// Decides the levels that the anomalies leave open: all of them, or only the requested one.
pub(super) fn decide(evidence: &Evidence<'_, '_>, asked: Option<Level>, allowance: &Allowance) -> LevelResults {
    let (skipped, undecided) = allowance.open(&evidence.named);
    let mut level_results = LevelResults { named: evidence.named.clone(), ..LevelResults::default() };
    let reason = undecided.map(|undecided| undecided.reason).unwrap_or_default();
    level_results.reasons.extend(skipped.iter().map(|level| (*level, reason.clone())));
    level_results.proved = proved_by_absence(evidence, &level_results, &skipped);
    if evidence.has_strict_schedule == Some(true) {
        level_results.proved.push(Level::StrictSerializable);
    }
    if evidence.is_internal {
        let reason = "a transaction contradicts itself, so its dependencies are unknown";
        level_results.reasons.extend(OPEN_IF_INTERNAL.map(|level| (level, reason.to_owned())));
    }

    // If the order of all versions is known, the cycles have decided everything.
    let Some(orders) = &evidence.inferred.orders else { return level_results };
    let wanted = asked.map_or(DECIDED.to_vec(), |level| levels_to_decide(level, evidence.is_internal));
    let is_settled = |level: Level| level_results.is_ruled_out(level) || level_results.is_proved(level);
    let mut remaining: Vec<Level> = wanted.iter().copied().filter(|level| !is_settled(*level)).collect();
    remaining.retain(|level| !(evidence.is_internal && OPEN_IF_INTERNAL.contains(level)));
    if remaining.is_empty() {
        return level_results;
    }

    let bytes = bytes_of_versions(evidence.explainer);
    if bytes > allowance.bytes() || allowance.is_late() {
        let reason = format!("ordering the writes needs about {} MB, which exceeds the memory budget", bytes >> 20);
        let reason = if allowance.is_late() { "time ran out; allow more time".to_owned() } else { reason };
        level_results.reasons.extend(remaining.into_iter().map(|level| (level, reason.clone())));
        return level_results;
    }

    // A greedy schedule may prove all levels of registers at once.
    let mut decider = Decider { evidence, allowance, level_results, decisions: Vec::new(), tried: Vec::new() };
    let took_effect = &evidence.inferred.took_effect;
    let versions = Versions::new(evidence.history, evidence.micro, evidence.workload, took_effect, orders);
    let is_list = evidence.workload == Workload::ListAppend;
    if !is_list && decider.schedule(&versions, &remaining).is_err() {
        return decider.level_results;
    }

    let writes: Vec<bool> = (0..evidence.micro.rows())
        .map(|row| evidence.micro.of(row).any(|at| evidence.micro.kind[at] == micro::Kind::Write))
        .collect();
    if asked.is_none() {
        decider.is_proved_by_stronger(&[Level::StrictSerializable], Level::Serializable, &versions, &writes);
    }
    for level in remaining {
        if !decider.level_results.is_ruled_out(level) && !decider.level_results.is_proved(level) {
            decider.level(level, &versions, &writes);
        }
    }
    decider.level_results
}

/// Returns the levels that hold because no anomaly was found. `skipped` are those for which the search was incomplete.
fn proved_by_absence(evidence: &Evidence<'_, '_>, known: &LevelResults, skipped: &[Level]) -> Vec<Level> {
    let is_open_if_internal =
        |level: &Level| evidence.is_internal && (OPEN_IF_INTERNAL.contains(level) || !is_read_alone(evidence, *level));
    let by_absence: &[Level] = match (&evidence.inferred.orders, evidence.micro.repeats()) {
        (None, _) => &BY_CYCLES,
        (Some(_), false) if evidence.workload == Workload::ListAppend => &BY_CYCLES_OF_LISTS,
        (Some(_), false) => &BY_READS,
        (Some(_), true) => &BY_GUARANTEES,
    };
    let proved = by_absence.iter().copied().filter(|level| !skipped.contains(level) && !is_open_if_internal(level));
    proved.filter(|level| !known.is_ruled_out(*level)).collect()
}

/// Returns the levels that decide the requested one. A level without a decision procedure follows from stronger and
/// weaker ones.
fn levels_to_decide(asked: Level, is_internal: bool) -> Vec<Level> {
    let above = BETWEEN.iter().find(|(between, _)| *between == asked).map(|(_, above)| *above);
    let is_skipped = is_internal && OPEN_IF_INTERNAL.contains(&asked);
    let is_near = |other: &Level| above.is_some_and(|above| above.contains(other)) || asked.implies(*other);
    match above.is_some() || is_skipped {
        true => DECIDED.into_iter().filter(is_near).collect(),
        false => vec![asked],
    }
}

/// Returns false for a level that depends only on the sources of reads, if these are not all known. Registers reveal
/// them, even if a transaction contradicts itself, as long as no value was written twice.
fn is_read_alone(evidence: &Evidence<'_, '_>, level: Level) -> bool {
    let of_reads = [
        Level::ReadCommitted,
        Level::MonotonicAtomicView,
        Level::StrongSessionReadCommitted,
        Level::StrongReadCommitted,
    ];
    !of_reads.contains(&level) || evidence.workload == Workload::RwRegister && !evidence.micro.repeats()
}

struct Decider<'a, 'e, 'h> {
    evidence: &'a Evidence<'e, 'h>,
    allowance: &'a Allowance,
    level_results: LevelResults,
    decisions: Vec<(Shape, Decision)>,
    /// Shapes of stronger levels that were already tried in order to prove weaker ones.
    tried: Vec<Shape>,
}

impl Decider<'_, '_, '_> {
    /// Tries to order all transactions in one greedy pass, which may prove all levels at once.
    fn schedule(&mut self, versions: &Versions, wanted: &[Level]) -> Result<(), Late> {
        let (history, took_effect) = (self.evidence.history, &self.evidence.inferred.took_effect);
        let orders = [
            (Level::StrictSerializable, Kind::Serial, Time::Real),
            (Level::StrongSessionSerializable, Kind::Serial, Time::Sessions),
            (Level::Serializable, Kind::Serial, Time::None),
            (Level::StrongSnapshotIsolation, Kind::Snapshot, Time::Real),
            (Level::StrongSessionSnapshotIsolation, Kind::Snapshot, Time::Sessions),
            (Level::SnapshotIsolation, Kind::Snapshot, Time::None),
        ];
        for (level, kind, time) in orders {
            let is_wanted =
                wanted.iter().any(|wanted| level.implies(*wanted) && !self.level_results.is_proved(*wanted));
            let is_there = time != Time::Real || history.has_real_time();
            let was_tried = level == Level::StrictSerializable && self.evidence.has_strict_schedule.is_some();
            if !is_wanted || !is_there || was_tried || self.level_results.is_ruled_out(level) {
                continue;
            }
            match schedule::is_found(history, versions, took_effect, (kind, time), self.allowance) {
                Ok(true) => {
                    self.level_results.proved.push(level);
                }
                Ok(false) => {}
                Err(Late) => {
                    let reason = "time ran out while ordering the transactions; allow more time";
                    self.level_results.reasons.extend(wanted.iter().map(|level| (*level, reason.to_owned())));
                    return Err(Late);
                }
            }
        }
        Ok(())
    }

    fn level(&mut self, level: Level, versions: &Versions, writes: &[bool]) {
        let Some(shape) = self.shape(level) else { return };
        let is_read_alone = shape.is_free && shape.overwritten == Overwritten::Nothing;
        if !is_read_alone && self.is_proved_by_stronger(&TRIED_FIRST, level, versions, writes) {
            return;
        }
        let known = self.decisions.iter().find(|(other, _)| *other == shape).map(|(_, decision)| decision.clone());
        let decision = known.unwrap_or_else(|| {
            self.with_case(shape, versions, writes, self.allowance, |case, rest| polygraph::decide(case, shape, rest))
                .unwrap_or_else(Decision::Unknown)
        });
        self.decisions.push((shape, decision.clone()));
        match decision {
            Decision::Valid => self.level_results.proved.push(level),
            Decision::Invalid(anomaly) => self.level_results.broken.push((level, *anomaly)),
            Decision::Unknown(reason) => self.level_results.reasons.push((level, reason)),
        }
    }

    /// Returns the shape of a level. If the history has no real-time order, process order replaces it.
    fn shape(&self, level: Level) -> Option<Shape> {
        let mut shape = Shape::from_level(level)?;
        if shape.time == Time::Real && !self.evidence.history.has_real_time() {
            shape.time = Time::Sessions;
        }
        Some(shape)
    }

    /// Returns true if an order is found for a stronger level in `above`. Such a level leaves fewer choices, and stores
    /// that satisfy a level mostly satisfy it in real time as well.
    fn is_proved_by_stronger(&mut self, above: &[Level], level: Level, versions: &Versions, writes: &[bool]) -> bool {
        for &above in above.iter().filter(|above| above.implies(level)) {
            let Some(shape) = self.shape(above).filter(|shape| Some(*shape) != self.shape(level)) else { continue };
            if self.level_results.is_ruled_out(above) || self.tried.contains(&shape) {
                continue;
            }
            self.tried.push(shape);
            let part = self.allowance.part(PART);
            let is_found = |case: &Case<'_, '_>, rest: &Allowance| polygraph::is_found(case, shape, rest);
            if self.with_case(shape, versions, writes, &part, is_found) == Ok(true) {
                self.level_results.proved.push(above);
                return true;
            }
        }
        false
    }

    /// Calls `run` with the known edges for a shape. Returns an error if they need too much memory.
    fn with_case<T>(
        &self,
        shape: Shape,
        versions: &Versions,
        writes: &[bool],
        allowance: &Allowance,
        run: impl FnOnce(&Case<'_, '_>, &Allowance) -> T,
    ) -> Result<T, String> {
        let Evidence { history, micro, inferred, explainer, .. } = *self.evidence;
        let (times, nodes) = match shape.time {
            Time::None => (Vec::new(), inferred.nodes),
            Time::Sessions => order::process(history, &inferred.took_effect, inferred.nodes),
            Time::Real => order::real_time(history, &inferred.took_effect, inferred.nodes),
        };

        // Each edge is stored once as known, once in the graph with its reason, and once at each end.
        let needed = 80 * (inferred.dependencies.len() + times.len());
        if needed as u64 > allowance.bytes() {
            return Err(format!("the dependency graph needs about {} MB; allow more memory", needed >> 20));
        }

        let known: Vec<Dependency> = inferred.dependencies.iter().chain(&times).copied().collect();
        let is_guaranteed = |dependency: &&Dependency| {
            matches!(dependency.kind, dependencies::Kind::WriteWrite | dependencies::Kind::ReadWrite)
                && dependency.from < micro.rows()
                && dependency.to < micro.rows()
        };
        let guaranteed: Vec<Dependency> = match self.evidence.workload {
            Workload::ListAppend => Vec::new(),
            Workload::RwRegister => inferred.dependencies.iter().filter(is_guaranteed).copied().collect(),
        };

        let case = Case {
            history,
            versions,
            writes,
            known: &known,
            instants: inferred.nodes,
            nodes,
            guaranteed: &guaranteed,
            explainer,
        };
        Ok(run(&case, &allowance.beside(needed)))
    }
}

/// Returns the weakest levels that anomalies with these names rule out.
pub(super) fn named<'a>(anomalies: impl Iterator<Item = &'a str>) -> Vec<Level> {
    let mut named: Vec<Level> = anomalies.flat_map(levels::weakest_ruled_out).copied().collect();
    named.sort_unstable();
    named.dedup();
    named
}
