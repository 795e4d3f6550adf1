//! Tests single messages: one matters if the run passes when it is lost.

use shakedown_checkers::parallel;
use shakedown_results::explain::explanation::Trial;
use shakedown_results::record::traffic::Message;

use super::{is_small, result};
use crate::failure::shrink::Failure;
use crate::faults::{AnyFault, OneWay};
use crate::plan::Moment;
use crate::plan::spec::FaultSpec;
use crate::run::catalogue::{JudgedRun, Pairing};
use crate::run::runner::MILLISECOND;

/// For each message, true if the failure needs it. `None` if it could not be dropped alone.
pub fn needed_messages(
    pairing: &dyn Pairing,
    failing: &JudgedRun,
    messages: &[&Message],
    threads: usize,
) -> Vec<Option<bool>> {
    // TCP would send the data again.
    let is_testable = is_small(failing) && !failing.execution.usage.streams;
    let Some(failure) = Failure::of(failing).filter(|_| is_testable) else { return Vec::new() };

    let plan = failing.spec();
    let id = plan.next_fault_id();
    let is_needed = |message: &&Message| {
        let run = pairing.run(plan.edited(|plan| plan.faults.push(loss_of(message, id))).encode()).ok()?;
        let dropped: u64 = run.record.applied_faults.iter().find(|fault| fault.id == id)?.effects.values().sum();
        match result(&failure, &run) {
            Trial::Passed if dropped == 1 => Some(true),
            Trial::Failed if dropped >= 1 => Some(false),
            _ => None,
        }
    };
    parallel::map_until(threads, messages, is_needed, |_| false)
}

/// Cuts the message's link for one millisecond.
fn loss_of(message: &Message, id: u32) -> FaultSpec {
    let cut = AnyFault::OneWay(OneWay { from: vec![message.from.clone()], to: vec![message.to.clone()] });
    FaultSpec::new(id, 0, Moment::At { at_ms: message.sent / MILLISECOND }, 1, cut)
}
