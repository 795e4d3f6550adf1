//! **One transaction's reads** under causal consistency: a single order of the writes must explain all of them, but
//! other transactions may use another order.
//!
//! ```text
//!   p0  ─{ x := 1, y := 1 }─
//!   p1  ─{ x := 2, y := 2 }─
//!   p2  ─[ … saw both … ]──{ x → 1, y → 2 }─     neither order of the two shows both
//! ```
//!
//! *Method:* the conflicts of one transaction's reads, together with causal order, must have no cycle. First, the
//! strongly connected components of causal order with the conflicts of all transactions are computed. Conflicts between
//! different components cannot be part of a cycle and are ignored. For each pair of the others, vector clocks show
//! whether causal order leads from one to the other. One walk over the history answers this for many transactions.
//!
//! *Cost:* the square of the number of conflicts of each transaction, or one walk, whichever is less.

use super::clocks;
use super::conflicts::{Conflict, for_each_conflict};
use super::limits::Limits;
use super::order::{Edges, Relation};
use super::sessions::{NONE, Node, Sessions};
use super::stopped::Stopped;
use super::violation::{self, Inference, Inferences, Step, StepReason, Violation};

/// Maximum number of questions that one walk answers.
const BATCH: usize = 4 << 20;

/// Finds a transaction whose reads no order explains. `edges` holds all conflicts.
pub(super) fn check(sessions: &Sessions, edges: &Edges, limits: &Limits) -> Result<Option<Violation>, Stopped> {
    let components = Relation::causal(sessions).with(edges).components();
    // Only a reader with several reads matters, and only a conflict within a component can be on a cycle.
    let mut conflicts: Vec<Conflict> = Vec::new();
    for_each_conflict(sessions, limits, |from, to, reader, key| {
        if to != NONE
            && sessions.reads(reader).len() > 1
            && components[from as usize] == components[to as usize]
            && conflicts.last().is_none_or(|last| (last.from, last.to, last.reader) != (from, to, reader))
        {
            conflicts.push(Conflict { from, to, key, reader });
        }
        Ok(())
    })?;

    let mut progress = limits.start_phase("checking transactions one by one", conflicts.len());
    progress.check_bytes((conflicts.len() * size_of::<Conflict>()) as u64)?;
    let mut batch: Vec<&[Conflict]> = Vec::new();
    let mut queries = 0;
    for of_reader in conflicts.chunk_by(|one, other| one.reader == other.reader) {
        of_reader.iter().try_for_each(|_| progress.step())?;
        // A cycle enters each write once, so conflicts that all lead to one write form no new cycle.
        if of_reader.iter().all(|conflict| conflict.to == of_reader[0].to) {
            continue;
        }

        // A walk of its own is cheaper than a query for each pair of conflicts.
        if of_reader.len().saturating_mul(of_reader.len()) > sessions.len() {
            if let Some(found) = find_cycle(sessions, of_reader, limits)? {
                return Ok(Some(found));
            }
            continue;
        }

        batch.push(of_reader);
        queries += of_reader.len() * of_reader.len();
        if queries >= BATCH {
            if let Some(found) = answer(sessions, &batch, limits)? {
                return Ok(Some(found));
            }
            batch.clear();
            queries = 0;
        }
    }
    answer(sessions, &batch, limits)
}

/// Checks several transactions in one walk.
fn answer(sessions: &Sessions, asked: &[&[Conflict]], limits: &Limits) -> Result<Option<Violation>, Stopped> {
    // Each query asks whether causal order leads from the second node to the first. The third item is the index of the
    // answer.
    let mut queries: Vec<(Node, Node, u32)> = Vec::new();
    let mut answers = 0;
    for own in asked {
        for later in *own {
            for earlier in *own {
                queries.push((later.from, earlier.to, answers));
                answers += 1;
            }
        }
    }
    if queries.is_empty() {
        return Ok(None);
    }

    queries.sort_unstable();
    let mut leads = vec![false; answers as usize];
    let mut is_asked = vec![false; sessions.len()];
    queries.iter().for_each(|&(from, ..)| is_asked[from as usize] = true);
    clocks::walk(sessions, limits, |node, clock, _| {
        if is_asked[node as usize] {
            let begin = queries.partition_point(|&(from, ..)| from < node);
            for &(_, to, at) in queries[begin..].iter().take_while(|(from, ..)| *from == node) {
                leads[at as usize] = to == node || to < clock[sessions.session(to)];
            }
        }
        Ok(())
    })?;

    // The answers of each transaction form a square matrix over its conflicts.
    let mut begin = 0;
    for own in asked {
        let count = own.len();
        let leads = &leads[begin..begin + count * count];
        begin += count * count;
        if is_cyclic(count, |before, after| leads[after * count + before])
            && let Some(found) = find_cycle(sessions, own, limits)?
        {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

fn is_cyclic(count: usize, leads: impl Fn(usize, usize) -> bool) -> bool {
    let mut left: Vec<usize> = (0..count).collect();
    loop {
        let before = left.len();
        let kept: Vec<usize> = left.iter().copied().filter(|&at| left.iter().any(|&other| leads(other, at))).collect();
        left = kept;
        if left.len() == before {
            return before > 0;
        }
    }
}

/// Returns the cycle of causal order and one transaction's conflicts, if there is one.
fn find_cycle(sessions: &Sessions, own: &[Conflict], limits: &Limits) -> Result<Option<Violation>, Stopped> {
    let pairs: Vec<(Node, Node)> = own.iter().map(|conflict| (conflict.from, conflict.to)).collect();
    let edges = Edges::into_nodes(sessions.len(), &pairs);
    let relation = Relation::causal(sessions).with(&edges);
    let mut progress = limits.start_phase("ordering the writes that a transaction read", sessions.len());
    let cycle = match relation.walk([own[0].reader], |_| progress.step()) {
        Ok(()) => return Ok(None),
        Err(Stopped::Cycle(cycle)) => cycle,
        Err(over) => return Err(over),
    };

    let path = violation::shortened(&relation, &cycle, limits);
    let inferences: Vec<Inference> = own.iter().map(|conflict| conflict.inference()).collect();
    let cycle = violation::steps(sessions, &path, &Inferences::new(&inferences));
    let path_to_reader = |step: &Step| match step.why {
        StepReason::Conflict { reader, .. } => violation::causal_path(sessions, step.from, reader),
        _ => None,
    };
    let support = cycle.iter().filter_map(path_to_reader).flatten().collect();
    Ok(Some(Violation { name: "CyclicCF", cycle, support, beside: Vec::new() }))
}
