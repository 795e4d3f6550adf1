//! Session and causal levels for lists that transactions append to.
//!
//! Reads reveal the order of appends, so the dependency analysis decides the levels that have one order of all
//! transactions. Session guarantees, and levels at which two sessions may see different orders, depend on the appends
//! that a read shows. For those, each element is treated as a register of its own (`causal/lists.rs`). Session
//! guarantees hold if the reads also agree with one order of all appends; the other levels can only be refuted.

mod observations;

use std::cell::OnceCell;

use crate::advice::Advice;
use crate::levels::Level;
use crate::transactions::Analysis;
use crate::verdict::{Anomaly, Budget, Undecided, Verdict};
use crate::{History, causal, model};
use observations::Observations;

/// The transactional level whose analysis helps to decide this session level.
pub(super) fn near(level: Level) -> Level {
    // For atomic transactions, sequential equals strong-session serializable.
    if level == Level::CausalConvergence { Level::CausalCerone } else { Level::StrongSessionSerializable }
}

/// Caches the compiled history and what its reads show, which are the same for all levels.
#[derive(Default)]
pub(super) struct Elements<'h> {
    case: Option<causal::Case<'h>>,
    observations: OnceCell<Observations<'h>>,
    missed: OnceCell<Option<Anomaly>>,
}

/// Decides one level.
pub(super) fn judge<'h>(
    history: &'h History,
    level: Level,
    analysis: &Analysis,
    budget: &Budget,
    advice: Advice,
    elements: &mut Elements<'h>,
) -> Result<Verdict, model::ModelMismatch> {
    let by_dependencies = analysis.verdict(level);
    if !matches!(by_dependencies, Verdict::Unknown(_)) || matches!(level, Level::CausalConvergence | Level::Sequential)
    {
        return Ok(by_dependencies);
    }

    let by_elements = match &mut elements.case {
        Some(case) => case.check(level),
        none => none.insert(causal::Case::new(history, None, *budget)?.with_advice(advice)).check(level),
    };
    if by_elements != Verdict::Valid || level == Level::ReadYourWrites {
        return Ok(by_elements);
    }

    // Single elements show which appends a session misses, but not in which order it sees the others, nor which of them
    // belong to one transaction.
    let observations = || elements.observations.get_or_init(|| Observations::new(history));
    let missed = || elements.missed.get_or_init(|| observations().missed());
    let found = match level {
        Level::MonotonicReads => observations().against_earlier_reads().or_else(|| missed().clone()),
        Level::MonotonicWrites => observations().against_appends(),
        _ => None,
    };
    if let Some(anomaly) = found {
        return Ok(Verdict::Invalid(vec![anomaly]));
    }

    // If one order of all appends agrees with every read and every session, no session sees another one.
    let is_guarantee = matches!(level, Level::MonotonicReads | Level::MonotonicWrites | Level::WritesFollowReads);
    if is_guarantee && analysis.verdict(Level::StrongSessionReadCommitted) == Verdict::Valid && missed().is_none() {
        return Ok(Verdict::Valid);
    }

    let reason =
        "every session sees the required appends, but the order that this level requires cannot be checked for lists";
    Ok(Verdict::Unknown(Undecided { reason: reason.to_owned() }))
}
