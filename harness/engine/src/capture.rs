//! Runs a plan while recording the content of its messages.

use shakedown_results::spans::SpanKind;
use shakedown_results::traffic::{DiskSync, Label, Message, Traffic};

use crate::catalogue::{JudgedRun, Pairing};
use crate::plan::{Plan, PlanError};

/// Like [`Pairing::run`], with the same events and the same verdict.
pub fn run(pairing: &dyn Pairing, plan: Plan) -> Result<(JudgedRun, Traffic), PlanError> {
    let judged = pairing.run(plan)?;
    let lines = judged.messages().into_iter().zip(&judged.execution.passages);
    let messages = lines.map(|(line, passage)| Message {
        label: Label { kind: format!("{} bytes", line.bytes), detail: String::new() },
        from: line.from,
        to: line.to,
        sent: line.sent,
        arrived: line.arrived,
        is_late: false,
        operation: passage.cause.and_then(|cause| cause.root.operation_index()),
    });
    let syncs = judged.spans().into_iter().filter(|span| span.kind == SpanKind::Sync);
    let syncs = syncs.map(|span| DiskSync { node: span.node, began: span.began, ended: span.ended, file: None });
    let traffic = Traffic { messages: messages.collect(), syncs: syncs.collect(), logs: Vec::new() };
    Ok((judged, traffic))
}
