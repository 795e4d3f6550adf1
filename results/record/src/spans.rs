//! The spans of a run: what the hosts did for each operation, one line of `spans.jsonl.gz` each.
//!
//! ```text
//!   operation 17           the first span of its trace; history.jsonl has its values
//!    └── message to n1     from sending to arrival
//!         ├── sync         a disk sync while n1 handled that message
//!         ├── message to n2
//!         └── message to clients
//! ```
//!
//! The identifiers are those of W3C Trace Context, so that a service can pass them on in the header `traceparent`.

use std::fmt;
use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// The identifier of a span: its kind in the first byte, and its number among the spans of this kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SpanId(NonZeroU64);

impl SpanId {
    /// An operation, by the index of its invocation.
    pub fn operation(index: u64) -> SpanId {
        SpanId::new(1, index)
    }

    /// A message, by its line in `messages.jsonl.gz`, from 0.
    pub fn message(line: usize) -> SpanId {
        SpanId::new(2, line as u64)
    }

    /// Work of a host, by its number in the run.
    pub fn work(number: usize) -> SpanId {
        SpanId::new(3, number as u64)
    }

    /// Returns true if this is an operation.
    pub fn is_operation(self) -> bool {
        self.0.get() >> 56 == 1
    }

    /// The index of the operation, if this is one.
    pub fn operation_index(self) -> Option<u64> {
        self.is_operation().then(|| self.number())
    }

    fn number(self) -> u64 {
        self.0.get() & ((1 << 56) - 1)
    }

    fn new(kind: u64, number: u64) -> SpanId {
        SpanId(NonZeroU64::new(kind << 56 | number).expect("no kind is 0"))
    }

    fn parse(digits: &str) -> Option<SpanId> {
        u64::from_str_radix(digits, 16).ok().and_then(NonZeroU64::new).map(SpanId)
    }
}

impl fmt::Display for SpanId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// A span and the trace that it belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpanContext {
    /// The first span of the trace.
    pub root: SpanId,
    /// The span.
    pub span: SpanId,
}

impl SpanContext {
    /// The first span of a trace.
    pub fn root(span: SpanId) -> SpanContext {
        SpanContext { root: span, span }
    }

    /// Another span of the same trace.
    pub fn with(self, span: SpanId) -> SpanContext {
        SpanContext { span, ..self }
    }

    /// The identifier of the trace: the hash of the run's plan, which distinguishes runs, and the first span.
    pub fn trace_id(self, plan_hash: &str) -> String {
        format!("{plan_hash:0>16.16}{}", self.root)
    }

    /// The value of the header `traceparent`. All spans are sampled.
    pub fn traceparent(self, plan_hash: &str) -> String {
        format!("00-{}-{}-01", self.trace_id(plan_hash), self.span)
    }

    /// Parses a `traceparent` of the same run.
    pub fn parse(traceparent: &str, plan_hash: &str) -> Option<SpanContext> {
        let mut parts = traceparent.split('-').skip(1);
        let (trace, span) = (parts.next()?, SpanId::parse(parts.next()?)?);
        let context = SpanContext { root: SpanId::parse(trace.get(16..)?)?, span };
        (context.trace_id(plan_hash) == trace).then_some(context)
    }
}

/// The operation to which a trace belongs, by the index of its invocation. `None` for work that no client requested.
pub fn operation(trace: &str) -> Option<u64> {
    SpanId::parse(trace.get(16..)?).filter(|root| root.is_operation()).map(SpanId::number)
}

/// The kind of a span.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum SpanKind {
    /// A message, from sending to arrival.
    Message,
    /// A disk sync.
    Sync,
    /// A span that the system emitted through `tracing`.
    Span,
}

/// A span, one line of `spans.jsonl.gz`. The operations themselves are in the history.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SpanLine {
    /// The identifier of the trace: 32 hexadecimal digits.
    pub trace: String,
    /// The identifier of the span: 16 hexadecimal digits.
    pub span: String,
    /// The span that led to it. `None` for the first span of a trace.
    pub parent: Option<String>,
    /// The kind.
    pub kind: SpanKind,
    /// The node, or `clients`.
    pub node: String,
    /// The name, such as `message to n1`.
    pub name: String,
    /// In simulated nanoseconds.
    pub began: u64,
    /// The end; null if a message was lost, or if a span never ended.
    pub ended: Option<u64>,
    /// The fields of a `tracing` span.
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    pub fields: Map<String, Value>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_traceparent_leads_back_to_its_span() {
        let context = SpanContext::root(SpanId::operation(17)).with(SpanId::message(42));
        let header = context.traceparent("00000000000000ab");
        assert_eq!(header, "00-00000000000000ab0100000000000011-020000000000002a-01");
        assert_eq!(SpanContext::parse(&header, "00000000000000ab"), Some(context));
        assert_eq!(operation(&context.trace_id("00000000000000ab")), Some(17));
        assert_eq!(operation(&SpanContext::root(SpanId::work(17)).trace_id("00000000000000ab")), None);
        assert_eq!(SpanContext::parse(&header, "00000000000000ac"), None, "it belongs to another run");
        for wrong in ["", "00", "00-1-2-01", "00-00000000000000ab0100000000000011-0000000000000000-01"] {
            assert_eq!(SpanContext::parse(wrong, "00000000000000ab"), None, "{wrong}");
        }
    }
}
