//! **Causal consistency** (CC) and **causal convergence** (CCv). Under CC every process sees causes before their
//! effects; CCv adds that all processes agree on one order of the writes.
//!
//! ```text
//!   p0  ─[ x := 1 ]──[ x := 2 ]──[ y := 1 ]─
//!   p1  ────────────────────────────[ y → 1 ]──[ x → 1 ]─     not CC: p0 overwrote 1 before its y := 1, which p1 read
//!
//!   p0  ─[ x := 1 ]──[ x → 2 ]──[ x → 1 ]─
//!   p1  ─[ x := 2 ]──[ x → 1 ]──[ x → 2 ]─                    CC, not CCv: no order of the two writes satisfies both
//! ```
//!
//! *Method:* the bad patterns of Bouajjani, Enea, Guerraoui & Hamza (POPL 2017). co is the transitive closure of
//! process order and reads-from. A write w' *conflicts before* a write w of the same key if some read of w has w' in
//! its past. CCv holds if co with these edges has no cycle; CC holds if there is no w' with w co w' co r for a read r
//! of w. For each read and session, only the newest writer in the past of the read matters, and only if it is not in
//! the past of w. A binary search in the vector clocks finds it. Each CC pattern is a CCv cycle, so CC is checked only
//! if CCv has a cycle. The initial value precedes every write.
//!
//! *Cost:* O(n · k) for n operations of k sessions, times a logarithm if a session writes a key often.

use rustc_hash::{FxHashMap, FxHashSet};

use super::clocks;
use super::conflicts::{Conflict, for_each_conflict};
use super::limits::{Exhausted, Limits};
use super::one_transaction;
use super::order::{Edges, Relation};
use super::sessions::{NONE, Node, Sessions};
use super::stopped::Stopped;
use super::violation::{self, Inference, Inferences, Step, StepReason, Violation};

/// Number of violations of one kind that are compared to find a short one.
const CANDIDATES: usize = 64;

/// Adds the CC patterns found, or with `convergence` the CCv patterns.
pub(super) fn check(
    sessions: &Sessions,
    limits: &Limits,
    convergence: bool,
    found: &mut Vec<Violation>,
) -> Result<(), Exhausted> {
    let Conflicts { initial, pairs } = match Conflicts::new(sessions, limits) {
        Ok(conflicts) => conflicts,
        Err(stopped) => {
            found.push(cyclic_co(sessions, stopped, limits)?);
            return Ok(());
        }
    };

    let causal = Relation::causal(sessions);
    let initial_reads = initial
        .iter()
        .map(|&at| violation::initial_read(sessions, "WriteCOInitRead", &causal, &Inferences::default(), at));
    found.extend(initial_reads.min_by_key(|found| found.nodes().len()));

    // Each remaining pattern is a cycle of causal order and conflicts.
    let edges = Edges::into_nodes(sessions.len(), &pairs);
    let mut progress = limits.start_phase("searching for a cycle of causal order and conflicts", sessions.len());
    let cycle = match causal.with(&edges).walk(sessions.by_invocation.iter().copied(), |_| progress.step()) {
        Ok(()) => return Ok(()),
        Err(Stopped::Cycle(cycle)) => cycle,
        Err(Stopped::Exhausted(over)) => return Err(over),
    };

    let violation = overwritten(sessions, &pairs, limits).and_then(|violation| match violation {
        // A read of the initial value already violates both levels.
        None if !found.is_empty() => Ok(None),
        None if convergence => Ok(Some(cyclic_cf(sessions, &edges, &cycle, limits)?)),
        // Under CC, only the reads of one transaction need a common order.
        None => one_transaction::check(sessions, &edges, limits),
        violation => Ok(violation),
    });
    match violation {
        Ok(violation) => found.extend(violation),
        Err(stopped) => found.push(cyclic_co(sessions, stopped, limits)?),
    }
    Ok(())
}

/// Builds the violation for the causal cycle that stopped a walk. If the walk ran out of memory instead, searches for a
/// cycle without clocks, which needs next to no memory.
pub(super) fn cyclic_co(sessions: &Sessions, stopped: Stopped, limits: &Limits) -> Result<Violation, Exhausted> {
    let causal = Relation::causal(sessions);
    let cycle = match stopped {
        Stopped::Cycle(cycle) => cycle,
        Stopped::Exhausted(over) if limits.is_late() => return Err(over),
        Stopped::Exhausted(over) => match causal.walk(sessions.by_invocation.iter().copied(), |_| Ok(())) {
            Err(Stopped::Cycle(cycle)) => cycle,
            _ => return Err(over),
        },
    };
    let path = violation::shortened(&causal, &cycle, limits);
    Ok(Violation {
        name: "CyclicCO",
        cycle: violation::steps(sessions, &path, &Inferences::default()),
        support: Vec::new(),
        beside: Vec::new(),
    })
}

/// Constraints that go beyond causal order.
struct Conflicts {
    /// Some reads of the initial value with a write of the key in their past: (writer, reader, key).
    initial: Vec<(Node, Node, u32)>,
    /// Pairs (w', w): w' is in the past of a read of w, but not in that of w.
    pairs: Vec<(Node, Node)>,
}

impl Conflicts {
    fn new(sessions: &Sessions, limits: &Limits) -> Result<Conflicts, Stopped> {
        let mut initial = Vec::new();
        let mut pairs: Vec<(Node, Node)> = Vec::new();
        let mut compact_at = 1 << 20;
        let progress = limits.start_phase("collecting conflicts between writes", sessions.len());
        for_each_conflict(sessions, limits, |writer, source, reader, key| {
            if source == NONE {
                if initial.len() < CANDIDATES {
                    initial.push((writer, reader, key));
                }
                return Ok(());
            }
            pairs.push((writer, source));
            if pairs.len() >= compact_at {
                newest_of_each_session(sessions, &mut pairs);
                compact_at = (2 * pairs.len()).max(1 << 20);
                progress.check_bytes((compact_at * size_of::<(Node, Node)>()) as u64)?;
            }
            Ok(())
        })?;
        newest_of_each_session(sessions, &mut pairs);
        Ok(Conflicts { initial, pairs })
    }
}

/// Keeps only the newest edge from each session to each node, which implies the others.
fn newest_of_each_session(sessions: &Sessions, pairs: &mut Vec<(Node, Node)>) {
    pairs.sort_unstable_by_key(|&(writer, source)| u64::from(source) << 32 | u64::from(!writer));
    pairs.dedup_by(|(writer, source), (kept, of)| source == of && sessions.session(*writer) == sessions.session(*kept));
}

/// Returns the pairs (writer, source) with `source` in the past of `writer`.
fn overwriting(
    sessions: &Sessions,
    pairs: &[(Node, Node)],
    limits: &Limits,
) -> Result<FxHashSet<(Node, Node)>, Stopped> {
    let turned: Vec<(Node, Node)> = pairs.iter().map(|&(writer, source)| (source, writer)).collect();
    let by_writer = Edges::into_nodes(sessions.len(), &turned);
    let mut over: FxHashSet<(Node, Node)> = FxHashSet::default();
    clocks::walk(sessions, limits, |writer, clock, _| {
        let sources = by_writer.before(writer).iter().filter(|&&source| source < clock[sessions.session(source)]);
        over.extend(sources.map(|&source| (writer, source)));
        Ok(())
    })?;
    Ok(over)
}

/// Finds the WriteCORead pattern that takes the fewest operations to show.
fn overwritten(sessions: &Sessions, pairs: &[(Node, Node)], limits: &Limits) -> Result<Option<Violation>, Stopped> {
    let over = overwriting(sessions, pairs, limits)?;
    if over.is_empty() {
        return Ok(None);
    }
    let mut shown = Vec::new();
    for_each_conflict(sessions, limits, |writer, source, reader, key| {
        if shown.len() < CANDIDATES && over.contains(&(writer, source)) {
            shown.push(Conflict { from: writer, to: source, key, reader });
        }
        Ok(())
    })?;
    let found = shown.iter().filter_map(|shown| {
        let mut cycle = violation::causal_path(sessions, shown.from, shown.reader)?;
        let support = violation::causal_path(sessions, shown.to, shown.from)?;
        cycle.push(Step { from: shown.reader, to: shown.from, why: StepReason::Overwrites { key: shown.key } });
        Some(Violation { name: "WriteCORead", cycle, support, beside: vec![shown.to] })
    });
    Ok(found.min_by_key(|found| found.nodes().len()))
}

/// Returns all reads that show WriteCORead or WriteCOInitRead: the reader, the key, and the source of the read.
pub(super) fn broken_reads(sessions: &Sessions, limits: &Limits) -> Result<Vec<(Node, u32, Node)>, Stopped> {
    let conflicts = Conflicts::new(sessions, limits)?;
    let edges = Edges::into_nodes(sessions.len(), &conflicts.pairs);
    let mut progress = limits.start_phase("searching for a cycle of causal order and conflicts", sessions.len());
    let relation = Relation::causal(sessions).with(&edges);
    let is_acyclic = match relation.walk(sessions.by_invocation.iter().copied(), |_| progress.step()) {
        Err(Stopped::Exhausted(over)) => return Err(over.into()),
        walked => walked.is_ok(),
    };
    if conflicts.initial.is_empty() && is_acyclic {
        return Ok(Vec::new());
    }

    let overwriting_pairs = overwriting(sessions, &conflicts.pairs, limits)?;
    let mut broken = Vec::new();
    for_each_conflict(sessions, limits, |writer, source, reader, key| {
        let is_broken = source == NONE || overwriting_pairs.contains(&(writer, source));
        if is_broken && broken.last() != Some(&(reader, key, source)) {
            broken.push((reader, key, source));
        }
        Ok(())
    })?;
    Ok(broken)
}

/// Finds a short cycle through the nodes of the given one, with the conflicts that it uses.
fn cyclic_cf(sessions: &Sessions, edges: &Edges, cycle: &[Node], limits: &Limits) -> Result<Violation, Stopped> {
    let relation = Relation::causal(sessions).with(edges);
    let path = violation::shortened(&relation, cycle, limits);

    // The edges do not record which read caused them, so a second pass finds one for each step.
    let mut conflict_by_edge: FxHashMap<(Node, Node), Conflict> = FxHashMap::default();
    let wanted: FxHashSet<(Node, Node)> = path.iter().map(|&(from, to, _)| (from, to)).collect();
    for_each_conflict(sessions, limits, |from, to, reader, key| {
        if wanted.contains(&(from, to)) {
            conflict_by_edge.entry((from, to)).or_insert(Conflict { from, to, key, reader });
        }
        Ok(())
    })?;

    let mut conflicts: Vec<Conflict> = conflict_by_edge.into_values().collect();
    conflicts.sort_unstable_by_key(|conflict| (conflict.from, conflict.to));
    let inferences: Vec<Inference> = conflicts.iter().map(|conflict| conflict.inference()).collect();
    let support = conflicts
        .iter()
        .filter_map(|conflict| violation::causal_path(sessions, conflict.from, conflict.reader))
        .flatten();
    Ok(Violation {
        name: "CyclicCF",
        support: support.collect(),
        cycle: violation::steps(sessions, &path, &Inferences::new(&inferences)),
        beside: Vec::new(),
    })
}
