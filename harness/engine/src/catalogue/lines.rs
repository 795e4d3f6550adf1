//! The messages, events and spans of a run, in the formats of its directory.

use std::io;

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Operation, Outcome};
use shakedown_results::TraceLine;
use shakedown_results::record::ONLY_MODE;
use shakedown_results::record::spans::{SpanId, SpanKind, SpanLine};
use shakedown_results::record::trace::MessageLine;
use shakedown_simulator::run::runner::{MILLISECOND, Passage, host_name};
use shakedown_simulator::simulation::host::Host;
use shakedown_simulator::simulation::trace::spans::Span;

use super::JudgedRun;
use super::answers::{Answers, Period};

impl JudgedRun {
    fn name(&self, host: Host) -> String {
        host_name(&self.record.nodes, host).to_owned()
    }

    /// All messages.
    pub(crate) fn messages(&self) -> Vec<MessageLine> {
        let line = |passage: &Passage| MessageLine {
            sent: passage.sent * MILLISECOND,
            from: self.name(passage.from),
            to: self.name(passage.to),
            arrived: passage.arrived.map(|step| step * MILLISECOND),
            bytes: passage.bytes,
        };
        self.execution.passages.iter().map(line).collect()
    }

    /// The events of nodes and clients. If a user's own system does not report which node answered an operation, the
    /// node is derived from the messages.
    pub fn trace(&self) -> Vec<TraceLine> {
        // A partial trace would suggest wrong causes. Saving the run reports the error.
        self.read_trace().unwrap_or_default()
    }

    /// Like [`JudgedRun::trace`], but fails if the file of a long trace is damaged.
    pub(super) fn read_trace(&self) -> io::Result<Vec<TraceLine>> {
        let mut trace = self.execution.lines(&self.record.nodes)?;
        if self.record.mode == ONLY_MODE && trace.iter().all(|line| line.event != "answered") {
            trace.extend(self.answers());
            trace.shared_sort_by_key(|line| line.time);
        }
        Ok(trace)
    }

    /// Derives `answered` events from the messages.
    fn answers(&self) -> Vec<TraceLine> {
        let history = &self.execution.history;
        let answers = Answers::new(
            &Vec::from_iter(history.operations().map(period)),
            &self.execution.passages,
            self.record.nodes.len(),
        );

        let answered = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
        let lines = answered.filter_map(|operation| {
            let reply = answers.last_reply(period(operation))?;
            let fields = [("operation".to_owned(), operation.index().into())].into_iter().collect();
            Some(TraceLine { time: reply.arrived, node: self.name(reply.node), event: "answered".to_owned(), fields })
        });
        lines.collect()
    }

    /// The events that nodes and clients reported.
    pub(crate) fn events(&self) -> Vec<TraceLine> {
        self.execution.lines(&self.record.nodes).unwrap_or_default()
    }

    /// The spans of the run: messages, disk syncs and spans of the system, in the order of their start.
    pub fn spans(&self) -> Vec<SpanLine> {
        let hash = &self.record.plan_hash;
        let of_message = |(line, passage): (usize, &Passage)| {
            let cause = passage.cause?;
            Some(SpanLine {
                trace: cause.trace_id(hash),
                span: SpanId::message(line).to_string(),
                parent: Some(cause.span.to_string()),
                kind: SpanKind::Message,
                node: self.name(passage.from),
                name: format!("message to {}", self.name(passage.to)),
                began: passage.sent * MILLISECOND,
                ended: passage.arrived.map(|step| step * MILLISECOND),
                fields: serde_json::Map::new(),
            })
        };

        let of_host = |span: &Span| SpanLine {
            trace: span.context.trace_id(hash),
            span: span.context.span.to_string(),
            parent: span.parent.map(|parent| parent.to_string()),
            kind: span.kind,
            node: self.name(span.host),
            name: span.name.to_owned(),
            began: span.began,
            ended: span.ended,
            fields: span.fields.iter().map(|(name, value)| ((*name).to_owned(), value.into())).collect(),
        };

        let messages = self.execution.passages.iter().enumerate().filter_map(of_message);
        // A message can be sent in the same millisecond in which its parent began. The sort is stable, so messages come
        // last.
        let mut spans: Vec<SpanLine> = self.execution.spans.iter().map(of_host).chain(messages).collect();
        spans.shared_sort_by_key(|span| span.began);
        spans
    }
}

fn period(operation: Operation<'_>) -> Period {
    Period {
        operation: operation.index(),
        invoked: operation.invoked_at().unwrap_or(0),
        completed: operation.completed_at().unwrap_or(u64::MAX),
    }
}
