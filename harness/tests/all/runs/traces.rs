//! The spans of a run: each operation is one connected tree.

use std::collections::{BTreeMap, BTreeSet};

use shakedown::kv::KvOperation;
use shakedown::prelude::*;
use shakedown_checkers::Outcome as Ended;
use shakedown_engine::catalogue::{JudgedRun, pair_of};
use shakedown_results::record::spans::{SpanContext, SpanId, SpanKind, SpanLine};
use shakedown_simulator::search::Scenario;

use crate::defect_search::serving;

/// Checks that each span has a parent in its trace that began earlier. Returns the spans of each trace.
fn connected(judged: &JudgedRun) -> BTreeMap<String, Vec<SpanLine>> {
    let spans = judged.spans();
    let began: BTreeMap<(&str, &str), u64> =
        spans.iter().map(|span| ((&*span.trace, &*span.span), span.began)).collect();
    assert_eq!(began.len(), spans.len(), "identifiers are unique");
    let mut invoked = BTreeMap::new();
    for operation in judged.execution.history.operations() {
        let context = SpanContext::root(SpanId::operation(operation.index()));
        invoked.insert((context.trace_id(&judged.plan.hash), context.span.to_string()), operation.invoked_at());
    }
    for span in &spans {
        let Some(parent) = &span.parent else {
            assert!(span.trace.ends_with(&span.span), "it begins a trace: {span:?}");
            continue;
        };
        let of_host = began.get(&(&*span.trace, parent)).copied();
        let parent = of_host.or_else(|| invoked.get(&(span.trace.clone(), parent.clone())).copied().flatten());
        assert!(parent.is_some_and(|parent| parent <= span.began), "it has no earlier parent: {span:?}");
    }
    let mut traces: BTreeMap<String, Vec<SpanLine>> = BTreeMap::new();
    for span in spans {
        traces.entry(span.trace.clone()).or_default().push(span);
    }
    traces
}

#[test]
fn the_trace_of_an_operation_contains_its_answer() {
    for (system, workload) in
        [("raft-kv", "kv"), ("quorum-cache", "registers"), ("two-phase-commit", "bank"), ("service-tiers", "requests")]
    {
        let pairing = serving(system, workload);
        let mode = &pairing.system().modes[0].name;
        let scenario = Scenario { clients: 4, stop_ms: 1_500, ..Scenario::new(system, mode) };
        let judged = pairing.run(pairing.draw(&scenario, 3).unwrap()).unwrap();
        let traces = connected(&judged);
        let (mut answered, mut synced) = (0, 0);
        for operation in judged.execution.history.operations().filter(|operation| operation.outcome() == Ended::Ok) {
            let root = SpanContext::root(SpanId::operation(operation.index()));
            let spans = traces.get(&root.trace_id(&judged.plan.hash)).map_or(&[][..], Vec::as_slice);
            let is_answer = |span: &SpanLine| {
                let arrived = span.ended.is_some_and(|at| Some(at) <= operation.completed_at());
                arrived && span.name == "message to clients"
            };
            assert!(spans.iter().any(is_answer), "{system}: {spans:#?}");
            answered += 1;
            synced += usize::from(spans.iter().any(|span| span.kind == SpanKind::Sync));
        }
        assert!(answered > 30 && synced > 10, "{system}: {answered} answered, {synced} synced");
    }
}

#[test]
fn the_trace_of_an_operation_contains_the_answers_of_replicas_that_the_client_did_not_ask() {
    // A client of bft-kv asks one node to write, and waits for equal answers from several.
    for (mode, needed) in [("ordered", 2), ("direct-reads", 3)] {
        let pairing = serving("bft-kv", "kv");
        let scenario =
            Scenario { clients: 4, stop_ms: 1_500, faults: Some(vec!["loss"]), ..Scenario::new("bft-kv", mode) };
        let judged = pairing.run(pairing.draw(&scenario, 3).unwrap()).unwrap();
        let traces = connected(&judged);
        let mut answered = 0;
        for operation in judged.execution.history.operations().filter(|operation| operation.outcome() == Ended::Ok) {
            let root = SpanContext::root(SpanId::operation(operation.index()));
            let spans = traces.get(&root.trace_id(&judged.plan.hash)).map_or(&[][..], Vec::as_slice);
            let in_time = |span: &&SpanLine| span.ended.is_some_and(|at| Some(at) <= operation.completed_at());
            let answers = spans.iter().filter(|span| span.name == "message to clients").filter(in_time);
            let nodes: BTreeSet<&str> = answers.map(|span| &*span.node).collect();
            assert!(nodes.len() >= needed, "{mode}: operation {} has answers of {nodes:?}", operation.index());
            answered += 1;
        }
        assert!(answered > 30, "{mode}: {answered} answered");
    }
}

/// Emits a span for each request, whose trace context is in the datagram.
struct Traced;

impl System for Traced {
    type Client = Asker;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve(node)
    }

    fn client(&self, client: Client) -> Asker {
        Asker(client)
    }
}

async fn serve(node: Node) -> Result<(), Failure> {
    let socket = node.bind(7000)?;
    loop {
        let (from, header) = socket.receive().await;
        let header = String::from_utf8(header)?;
        let span = tracing::info_span!("handle", otel.kind = "server", traceparent = header, size = 0);
        let _entered = span.enter();
        tracing::Span::current().record("size", header.len());
        socket.send(&from, b"done");
    }
}

struct Asker(Client);

impl Invoke<Kv> for Asker {
    async fn invoke(&mut self, _: &KvOperation) -> Outcome<Option<i64>> {
        let socket = self.0.bind(0).expect("a port is free");
        let header = shakedown::traceparent().expect("it works for an operation");
        socket.send(&Address { host: self.0.home().clone(), port: 7000 }, header.as_bytes());
        socket.receive().await;
        Outcome::Ok(None)
    }
}

#[test]
fn spans_of_a_service_join_the_trace_in_their_header() {
    let pairing = pair_of(Traced, &[], Kv::default());
    let faults = Some(Vec::new());
    let scenario = Scenario { clients: 3, operations: Some(5), faults, ..Scenario::new("traced", "only") };
    let judged = pairing.run(pairing.draw(&scenario, 1).unwrap()).unwrap();
    let traces = connected(&judged);
    assert!(traces.len() >= 15);
    for (trace, spans) in traces {
        let [request, handled, answer] = &spans[..] else { panic!("{spans:#?}") };
        assert_eq!((&*handled.name, handled.kind, handled.node == "clients"), ("handle", SpanKind::Span, false));
        assert!(trace.ends_with(handled.parent.as_ref().unwrap()), "the header names the operation");
        assert_eq!(request.parent, handled.parent);
        assert_eq!(answer.parent.as_ref(), Some(&handled.span), "it was sent within the span");
        assert!(handled.ended.is_some() && handled.fields["otel.kind"] == "server" && handled.fields["size"] == 55);
        assert!(!handled.fields.contains_key("traceparent"));
    }
}
