//! Detects an answer from a deposed leader, or from the former holder of another exclusive role. It needs only the
//! events `role` and `answered`, so it works for any system.

use shakedown_checkers::{Operation, Outcome};

use crate::explain::roles::{Epoch, answers};
use crate::record::RunRecord;
use crate::record::trace::TraceLine;
use crate::text::seconds;

/// Says that the node which answered an operation had been replaced before the operation began.
pub(crate) fn replaced(record: &RunRecord, trace: &[TraceLine], operation: Operation<'_>) -> Option<String> {
    let answer = answers(trace).remove(&operation.index()).filter(|_| operation.outcome() == Outcome::Ok)?;
    let (node, role, epoch, began) = (answer.node, answer.role?, answer.epoch?, operation.invoked_at()?);
    let takes_over = |line: &&TraceLine| {
        let is_later = Epoch::from_line(line).is_some_and(|its| its.number > epoch.number);
        line.event == "role" && line.text("role") == Some(role) && line.node != node && is_later
    };
    let successor = trace.iter().take_while(|line| line.time <= began).find(takes_over)?;
    let (next, since) = (&successor.node, seconds(successor.time));
    (record.roles.iter().any(|exclusive| exclusive == role))
        .then(|| format!("{node} answered as {role} of {epoch}, although {next} had replaced it at {since} s"))
}
