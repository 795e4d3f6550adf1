//! The result of one run: `verdict.json`, and the lines printed by `run --format json`.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::evidence::Evidence;
use crate::migrate;
use crate::programs::ProgramFacts;
use crate::text::grouped;
use crate::versions::MixedVersions;

/// The schema of [`RunRecord`].
pub const RUN_SCHEMA: &str = "shakedown/run/2";

/// The name of the mode in systems with a single mode. It isn't shown to users.
pub const ONLY_MODE: &str = "only";

/// A verdict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum VerdictWord {
    /// The claim holds.
    Valid,
    /// Undecided: a budget ran out, or there was nothing to check.
    Unknown,
    /// The claim is broken.
    Invalid,
}

impl VerdictWord {
    /// Returns the verdict in lower case.
    pub fn as_str(self) -> &'static str {
        match self {
            VerdictWord::Valid => "valid",
            VerdictWord::Unknown => "unknown",
            VerdictWord::Invalid => "invalid",
        }
    }

    /// Returns the word that opens a result, in the terminal and on a page.
    pub fn heading(self) -> &'static str {
        match self {
            VerdictWord::Valid => "PASSED",
            VerdictWord::Unknown => "UNDECIDED",
            VerdictWord::Invalid => "FAILED",
        }
    }
}

/// The results of one run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct RunRecord {
    /// [`RUN_SCHEMA`].
    pub schema: String,
    /// The name of the run and of its directory: `raft-kv-log-kv-1`.
    pub run: String,
    /// The system under test.
    pub system: String,
    /// The mode of the system.
    pub mode: String,
    /// The workload.
    pub workload: String,
    /// The seed of the plan.
    pub seed: u64,
    /// The planted defect, if any.
    pub defect: Option<String>,
    /// The description of the planted defect.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub planted_bug: Option<PlantedBug>,
    /// `invalid` if a claim is broken, a node panicked, an invariant was violated or the cluster didn't recover.
    pub verdict: VerdictWord,
    /// The verdict on each guarantee that the mode claims.
    pub claims: Vec<ClaimRecord>,
    /// The strongest of the tested guarantees that the history satisfies.
    pub fingerprint: Vec<String>,
    /// The weakest guarantees that the history violates, each with the anomaly that rules it out.
    #[serde(default)]
    pub ruled_out_by: Vec<RuledOut>,
    /// The cause of the failure in one sentence: see `explain::cause`. Absent if the run didn't fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// All anomalies found, including those that the mode allows, most significant first.
    pub anomalies: Vec<AnomalyRecord>,
    /// The mixture of versions in which the first claim broke, or the last one before. Absent if all nodes always ran the
    /// same version, or if the run didn't fail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mixed_versions: Option<MixedVersions>,
    /// The numbers of operations by outcome.
    pub operations: Outcomes,
    /// The number of planned faults.
    pub faults: usize,
    /// True if the cluster answered again after all faults had ended, also under the load that it had before.
    pub recovered: bool,
    /// The simulated duration.
    pub simulated_seconds: f64,
    /// The processor time, including checking. For the programs of a system file, the wall-clock time.
    pub seconds: f64,
    /// The version of Shakedown that executed the run.
    #[serde(default)]
    pub version: String,
    /// The hash of the executed plan. It distinguishes an edited plan from a run that isn't deterministic.
    pub plan_hash: String,
    /// A hash of all events in order. Equal plans produce equal hashes.
    pub events_hash: String,
    /// The run's directory, if it was kept.
    pub directory: Option<String>,
    /// The reason for the verdict `unknown`.
    pub undecided: Option<String>,
    /// The command that repeats the run.
    pub replay: String,
    /// The nodes, in order.
    pub nodes: Vec<String>,
    /// Roles that at most one node should have at a time, such as `leader`.
    #[serde(default)]
    pub roles: Vec<String>,
    /// The faults of the plan, with their effects.
    pub applied_faults: Vec<FaultRecord>,
    /// The times at which the phases of the run began.
    pub phases: Phases,
    /// The number of times each notable state was reached.
    pub reach: BTreeMap<String, u64>,
    /// Network statistics.
    pub messages: Messages,
    /// The evidence behind the verdict. The record of a checked file has none, nor have those of early releases.
    #[serde(rename = "worth", default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<Evidence>,
    /// Present if the nodes were unchanged programs, in real or in simulated time.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub programs: Option<Box<ProgramFacts>>,
    #[serde(default, skip_serializing_if = "is_default")]
    pub marks: Marks,
    /// The measurements of invariants and workloads. Names ending in `-ns` are in nanoseconds.
    #[serde(default)]
    pub figures: BTreeMap<String, u64>,
    /// The origin of a shrunk plan.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shrunk: Option<ShrunkRecord>,
    /// The time at which the failure became unavoidable, if it was searched for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub turning_point: Option<TurningPoint>,
    /// The place in the user's files that requested this run, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<Place>,
}

// `remote` has made the derived functions inherent ones, so that no reader can miss the migration.
impl Serialize for RunRecord {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        RunRecord::serialize(self, serializer)
    }
}

impl<'de> Deserialize<'de> for RunRecord {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<RunRecord, D::Error> {
        RunRecord::deserialize(deserializer).map(migrate::run)
    }
}

/// What a run was used for, beside its verdict.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Marks {
    /// True if the run has failed, but only in ways that the user has accepted.
    #[serde(skip_serializing_if = "is_default")]
    pub is_accepted: bool,
    /// True if a kept failure has led to the run.
    #[serde(skip_serializing_if = "is_default")]
    pub is_kept: bool,
    /// True if the run confirms what a probe has found. It follows the run of its seed.
    #[serde(skip_serializing_if = "is_default")]
    pub is_probe: bool,
    /// True if the run was kept to show its first anomaly, which its mode allows.
    #[serde(skip_serializing_if = "is_default")]
    pub is_example: bool,
    /// The kinds of the faults that have begun, although the mode promises nothing under them.
    #[serde(skip_serializing_if = "is_default")]
    pub excluded: BTreeSet<String>,
    /// The clients whose probes a reduction has left.
    #[serde(skip_serializing_if = "is_default")]
    pub probes: usize,
}

/// Tells serde to leave a field out.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl RunRecord {
    /// The claims that had no occasion to fail in this run. Their verdict is `unknown`, although the run was decided.
    pub fn unexercised(&self) -> impl Iterator<Item = &str> {
        let is_idle = |claim: &&ClaimRecord| claim.verdict == VerdictWord::Unknown && self.undecided.is_none();
        self.claims.iter().filter(is_idle).map(|claim| claim.claim.as_str())
    }

    /// Returns true if shrinking has removed the faults and operations that the failure doesn't need. A shrunk plan keeps
    /// its name when it's replayed elsewhere, but not the record of how it was shrunk.
    pub fn is_reduced(&self) -> bool {
        self.shrunk.is_some() || self.run.ends_with(REDUCED)
    }

    /// Returns true if the failure or its harm needs each remaining fault. Shrinking can end before it has tried to remove all
    /// of them. A shrunk plan that is replayed elsewhere counts as finished.
    pub fn is_minimal(&self) -> bool {
        self.shrunk.as_ref().map_or(self.is_reduced(), |shrunk| shrunk.is_minimal)
    }

    /// The parts of a reduced plan: `2 of 9 faults and 3 of 2,400 operations; 1 liveness check`.
    pub fn needs(&self) -> Option<String> {
        let size = self.shrunk.as_ref()?.size();
        Some(match self.marks.probes {
            0 => size,
            clients => format!("{size}; {}", crate::text::plural(clients, "liveness check")),
        })
    }

    /// For example ` (under loss, which the mode excludes)`. It is empty without such faults.
    pub fn exclusion(&self) -> String {
        let kinds = Vec::from_iter(self.marks.excluded.iter().map(String::as_str));
        if kinds.is_empty() {
            return String::new();
        }
        format!(" (under {}, which the mode excludes)", crate::text::visible(&crate::text::listed(&kinds)))
    }

    pub fn has_open_load(&self) -> bool {
        has_open_load(&self.figures)
    }
}

const REDUCED: &str = "-shrunk";

/// The name of the run to which this one is reduced.
pub fn reduced_name(original: &str) -> String {
    format!("{original}{REDUCED}")
}

/// The figure with the number of requests answered per second before a fault.
pub const GOODPUT_BEFORE: &str = "goodput-before";

/// The name of the anomaly that an operator's command keeps failing after the faults.
pub const STUCK_ADMINISTRATION: &str = "stuck-administration";

/// Returns true if the load did not wait for answers, so that the system could be overloaded.
pub fn has_open_load(figures: &BTreeMap<String, u64>) -> bool {
    figures.contains_key(GOODPUT_BEFORE)
}

/// A planted defect in words.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlantedBug {
    /// The mistake in the system: `a lease is measured with the wall clock`.
    pub wrong: String,
    /// A real system or paper in which the bug occurred.
    pub source: String,
}

/// A row of a suite file, or a test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Place {
    /// The path as it was given.
    pub file: String,
    /// The line, starting at 1.
    pub line: u32,
}

/// The failure probability over time. From each moment on, the run is repeated with different timing of messages,
/// clients and faults.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurningPoint {
    /// The number of continuations tried from each moment.
    pub futures: usize,
    /// The moments, in order.
    pub moments: Vec<Fork>,
}

/// A moment from which alternative continuations were tried.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fork {
    /// In simulated nanoseconds.
    pub at: u64,
    /// The number of continuations that failed in the same way.
    pub failed: usize,
}

impl TurningPoint {
    /// Returns the two moments between which the failure became likely: at most a quarter of the continuations from the
    /// first one fail, and at least three quarters of those from the second.
    pub fn between(&self) -> Option<(Fork, Fork)> {
        let last = self.moments.iter().rposition(|fork| 4 * fork.failed <= self.futures)?;
        let after = self.moments[last..].iter().find(|fork| 4 * fork.failed >= 3 * self.futures)?;
        Some((self.moments[last], *after))
    }
}

/// The result of shrinking a plan. The first number of each pair belongs to the original plan, the second to the shrunk
/// one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ShrunkRecord {
    /// The original run.
    pub from: String,
    /// The numbers of planned operations.
    pub operations: [usize; 2],
    /// The numbers of faults.
    pub faults: [usize; 2],
    /// The numbers of nodes.
    pub nodes: [usize; 2],
    /// The number of smaller plans that were tried.
    pub runs: usize,
    /// True if removing any single fault or operation makes the failure or its harm disappear.
    pub is_minimal: bool,
    /// The faults that the failure doesn't need, as they were in the original run.
    #[serde(default)]
    pub left_out: Vec<FaultRecord>,
}

impl ShrunkRecord {
    /// Describes the shrunk plan: `2 of 9 faults and 3 of 2,400 operations, on 3 of 5 nodes; …`.
    pub fn describe(&self) -> String {
        self.size() + self.minimality()
    }

    pub fn minimality(&self) -> &'static str {
        match self.faults[1] + self.operations[1] {
            0 => "",
            _ if !self.is_minimal => "; fewer may be enough",
            1 => "; under this timing, removing it makes the failure or its harm disappear",
            _ => "; under this timing, removing any one of them makes the failure or its harm disappear",
        }
    }

    /// Example: `2 of 9 faults and 3 of 2,400 operations, on 3 of 5 nodes`.
    pub(crate) fn size(&self) -> String {
        let of = |[before, left]: [usize; 2], what: &str| match (before, left) {
            (_, 0) => format!("no {what}s"),
            (before, left) if before <= left => format!("{left} {what}{}", if left == 1 { "" } else { "s" }),
            (before, left) => format!("{} of {} {what}s", grouped(left as u64), grouped(before as u64)),
        };
        let nodes =
            if self.nodes[0] == self.nodes[1] { String::new() } else { format!(", on {}", of(self.nodes, "node")) };
        match self.faults[1] + self.operations[1] {
            0 => format!("no faults and no planned operations{nodes}"),
            _ => format!("{} and {}{nodes}", of(self.faults, "fault"), of(self.operations, "operation")),
        }
    }
}

/// The verdict on one claim.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClaimRecord {
    /// The guarantee, such as `linearizable`.
    pub claim: String,
    /// The guarantee in one sentence.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// The verdict.
    pub verdict: VerdictWord,
}

/// A guarantee that doesn't hold, with the evidence.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuledOut {
    /// The guarantee, such as `sequential`.
    pub level: String,
    /// The anomaly's name in the literature, such as `CyclicHB`.
    pub anomaly: String,
    /// The anomaly in one sentence.
    pub sentence: String,
    /// The operations that prove it, by the index of their invocation.
    pub operations: Vec<u64>,
}

/// An anomaly.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AnomalyRecord {
    /// Its name in the literature, such as `stale-read`; or `panic`, `no-recovery`, or the name of a violated
    /// invariant.
    pub name: String,
    /// The guarantee that it violates, such as `linearizable`.
    pub breaks: String,
    /// True if the mode claims that guarantee, so that the run fails.
    pub claimed: bool,
    /// The operations that prove it, and those that wrote the values they observed, by the index of their invocation.
    /// Empty if the anomaly isn't about operations.
    pub operations: Vec<u64>,
    /// The operations that only wrote an observed value. Of the others, the one that completes last is wrong.
    #[serde(default)]
    pub sources: Vec<u64>,
    /// The anomaly in one sentence.
    pub sentence: String,
    /// The reasons why no order of the operations is legal, one sentence for each step. May be empty.
    pub why: Vec<String>,
    /// The time at which it was complete, in simulated nanoseconds.
    pub at: Option<u64>,
    /// The explanation as data.
    #[serde(flatten)]
    pub explanation: ExplanationRecord,
}

/// An explanation of why no order of the operations is legal. Operations are given by the index of their invocation.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ExplanationRecord {
    /// The ordering constraints of a cycle or pattern, in the order of the explanation.
    pub edges: Vec<EdgeRecord>,
    /// The two overlapping time ranges, if two values must have been in the same register at once.
    pub zones: Vec<ZoneRecord>,
    /// The longest legal orders of the operations in the proof, with the reasons why they can't be extended.
    pub orders: Vec<OrderRecord>,
    /// The position of the first completion up to which the history has no legal order, if known.
    pub impossible_by: Option<u32>,
    /// True if the search for a smaller proof did not finish, so that this one may contain more operations than
    /// necessary.
    pub unreduced: bool,
}

/// One operation that must precede another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EdgeRecord {
    /// The earlier operation.
    pub from: u64,
    /// The later operation.
    pub to: u64,
    /// The kind of dependency: `ww`, `wr`, `rw`, `process`, `realtime`.
    pub kind: String,
    /// The reason in one sentence.
    pub reason: String,
}

/// The time range in which a register must, or may, have held a value.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ZoneRecord {
    /// The value.
    pub value: String,
    /// True if the register must have held the value during the whole range. Otherwise, all operations on the value fit
    /// into a single instant of it.
    pub forward: bool,
    /// The start in simulated nanoseconds. `None` if it's unbounded or the history has no times.
    pub from: Option<u64>,
    /// The end.
    pub to: Option<u64>,
    /// A description in words.
    pub sentence: String,
    /// The operations that delimit the range.
    pub operations: Vec<u64>,
}

/// A legal order that can't be extended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OrderRecord {
    /// The operations in order.
    pub taken: Vec<u64>,
    /// The resulting state.
    pub state: String,
    /// The operations that could come next in time, with the reasons why they are illegal.
    pub refused: Vec<RefusalRecord>,
}

/// An operation that is illegal in the current state.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RefusalRecord {
    /// The operation.
    pub operation: u64,
    /// The reason.
    pub why: String,
}

/// The numbers of operations by outcome.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcomes {
    /// Operations that took effect.
    pub ok: usize,
    /// Operations that didn't take effect.
    pub fail: usize,
    /// Operations with an unknown outcome.
    pub info: usize,
}

/// A fault as planned, with its effects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FaultRecord {
    /// Its number in the plan.
    pub id: u32,
    /// Its kind, such as `partition`, `kill`, `power-loss`, `loss` or `delay`.
    pub kind: String,
    /// A description, such as `n1 n2 | n3 n4 n5`.
    pub description: String,
    /// The affected nodes.
    pub targets: Vec<String>,
    /// The start in simulated nanoseconds. `None` if the event that should trigger it never happened.
    pub began: Option<u64>,
    /// The end.
    pub ended: Option<u64>,
    /// Its effects by name: messages dropped or delayed, processes killed, bytes lost.
    pub effects: BTreeMap<String, u64>,
    /// The number of operations in progress during the fault. A fault that overlaps none has tested nothing.
    #[serde(default)]
    pub operations: u64,
}

impl FaultRecord {
    /// True if the times are those of an operator's requests, which the cluster carries out later or never.
    pub fn is_request(&self) -> bool {
        matches!(&*self.kind, "remove" | "reconfigure" | "transfer" | "flag" | "snapshot" | "compact" | "empty-cache")
    }

    /// Returns true if the fault had an effect and overlapped an operation.
    pub fn was_felt(&self) -> bool {
        self.operations > 0 && self.took_effect()
    }

    /// Returns true if the fault had an effect, even between two operations.
    pub fn took_effect(&self) -> bool {
        self.effects.values().any(|&count| count > 0)
    }
}

/// The phases of a run, in simulated nanoseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Phases {
    /// The clients started, after the setup was complete.
    #[serde(default)]
    pub begun: u64,
    /// All faults ended.
    pub healed: u64,
    /// The cluster answered again, if it did.
    pub recovered: Option<u64>,
    /// The run ended.
    pub ended: u64,
}

/// Network statistics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Messages {
    /// Messages sent by nodes and clients.
    pub sent: u64,
    /// Messages delivered.
    pub delivered: u64,
    /// Messages lost to partitions, packet loss or stopped receivers.
    pub lost: u64,
    /// The number of bytes sent, without network headers.
    #[serde(default)]
    pub bytes: u64,
}
