//! A `tracing` span for each attempt that a node serves. Messages that the node sends while the span is entered are
//! attributed to the user's request, even if the node works on many requests at a time.

use std::collections::BTreeMap;

use tracing::Span;

use super::message::Request;

/// The spans of the attempts that a node has not answered yet.
#[derive(Default)]
pub(crate) struct Serving {
    /// The request of each attempt.
    requests: BTreeMap<u64, u64>,
    /// Keyed by request and attempt.
    spans: BTreeMap<(u64, u64), Span>,
}

impl Serving {
    /// Starts the span of an attempt.
    pub(crate) fn begin(&mut self, attempt: u64, request: &Request) {
        let span = tracing::info_span!("serve", class = request.class.name(), request = request.id, attempt);
        self.requests.insert(attempt, request.id);
        self.spans.insert((request.id, attempt), span);
    }

    /// The span of the latest attempt for a request.
    pub(crate) fn of_request(&self, request: u64) -> Span {
        let mut attempts = self.spans.range((request, 0)..=(request, u64::MAX));
        attempts.next_back().map_or_else(Span::none, |(_, span)| span.clone())
    }

    /// The span of an attempt that is being answered. It ends when it is dropped.
    pub(crate) fn end(&mut self, attempt: u64) -> Span {
        let request = self.requests.remove(&attempt);
        request.and_then(|request| self.spans.remove(&(request, attempt))).unwrap_or_else(Span::none)
    }
}
