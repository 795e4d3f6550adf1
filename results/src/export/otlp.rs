//! Export to OpenTelemetry: an `ExportTraceServiceRequest` in the JSON encoding of OTLP, as Jaeger, Tempo and the
//! OpenTelemetry collector read it.
//!
//! Each operation is a trace. Each host is a service with the spans that began there.

use std::collections::HashMap;

use litemap::LiteMap;
use serde_json::{Map, Value as Json, json};
use shakedown_checkers::{History, Operation, Outcome};

use crate::record::RunRecord;
use crate::record::spans::{SpanContext, SpanId, SpanKind, SpanLine};
use crate::record::trace::{START_SECONDS, TraceLine};
use crate::text::{operation_words, outcome_word};

/// The kinds of spans in `trace.proto`.
const INTERNAL: u8 = 1;
const CLIENT: u8 = 3;
const PRODUCER: u8 = 4;
const KINDS: [&str; 6] = ["unspecified", "internal", "server", "client", "producer", "consumer"];

/// The status codes in `trace.proto`.
const OK: u8 = 1;
const ERROR: u8 = 2;

/// Returns the request as JSON.
pub fn request(record: &RunRecord, history: &History, trace: &[TraceLine], spans: &[SpanLine]) -> String {
    let mut events: HashMap<u64, Vec<Json>> = HashMap::new();
    for line in trace {
        if let Some(operation) = line.number("operation") {
            events.entry(operation).or_default().push(event(line));
        }
    }

    let mut services: LiteMap<&str, Vec<Json>> = LiteMap::new();
    for operation in history.operations().filter(|operation| operation.invoked_at().is_some()) {
        let events = events.remove(&operation.index()).unwrap_or_default();
        services.entry("clients").or_default().push(of_operation(operation, record, events));
    }
    for span in spans {
        services.entry(&span.node).or_default().push(of_host(span, record.phases.ended));
    }

    let resource = |name: &str| {
        let attributes = [
            ("service.name", json!(name)),
            ("service.namespace", json!(record.system)),
            ("shakedown.run", json!(record.run)),
        ];
        json!({"attributes": attributes.map(|(key, value)| attribute(key, &value))})
    };
    let scope = json!({"name": "shakedown", "version": record.version});
    let services = services
        .into_iter()
        .map(|(name, spans)| json!({"resource": resource(name), "scopeSpans": [{"scope": scope, "spans": spans}]}));
    json!({"resourceSpans": services.collect::<Vec<_>>()}).to_string()
}

/// Converts an operation to the root span of its trace. One that never completed lasts until the end of the run.
fn of_operation(operation: Operation<'_>, record: &RunRecord, events: Vec<Json>) -> Json {
    let context = SpanContext::root(SpanId::operation(operation.index()));
    let began = operation.invoked_at().unwrap_or_default();
    let ended = operation.completed_at().unwrap_or(record.phases.ended);

    let was_active =
        |from: Option<u64>, to: Option<u64>| from.is_some_and(|from| from <= ended) && to.is_none_or(|to| to >= began);
    let faults = record.applied_faults.iter().filter(|fault| was_active(fault.began, fault.ended));
    let faults: Vec<Json> = faults.map(|fault| json!(format!("{} {}", fault.kind, fault.description))).collect();
    let mut attributes = vec![
        attribute("shakedown.operation", &json!(operation.index())),
        attribute("shakedown.process", &json!(operation.process())),
        attribute("shakedown.values", &json!(operation_words(operation))),
        attribute("shakedown.outcome", &json!(outcome_word(operation.outcome()))),
    ];
    if !faults.is_empty() {
        attributes.push(attribute("shakedown.faults", &Json::Array(faults)));
    }

    let status = match operation.outcome() {
        Outcome::Ok => json!({"code": OK}),
        outcome => {
            let message = operation.error().map_or_else(|| outcome_word(outcome).to_owned(), ToString::to_string);
            json!({"code": ERROR, "message": message})
        }
    };
    json!({
        "traceId": context.trace_id(&record.plan_hash),
        "spanId": context.span.to_string(),
        "name": operation.function(),
        "kind": CLIENT,
        "startTimeUnixNano": date(began),
        "endTimeUnixNano": date(ended),
        "attributes": attributes,
        "events": events,
        "status": status,
    })
}

/// Converts a span of a host. One that never ended lasts until the end of the run.
fn of_host(line: &SpanLine, end: u64) -> Json {
    let mut fields = line.fields.clone();
    // tracing-opentelemetry gives these fields a meaning.
    let mut take_field = |name: &str| match fields.shift_remove(name) {
        Some(Json::String(text)) => Some(text),
        _ => None,
    };
    let name = take_field("otel.name").unwrap_or_else(|| line.name.clone());
    let stated_kind =
        take_field("otel.kind").and_then(|kind| KINDS.iter().position(|known| kind.eq_ignore_ascii_case(known)));
    let code = take_field("otel.status_code").map(|code| if code.eq_ignore_ascii_case("ok") { OK } else { ERROR });
    let description = take_field("otel.status_description");

    let (kind, ended, status) = match line.kind {
        SpanKind::Message if line.ended.is_none() => (PRODUCER, line.began, Some((ERROR, Some("lost".to_owned())))),
        SpanKind::Message => (PRODUCER, line.ended.unwrap_or(end), None),
        SpanKind::Sync => (INTERNAL, line.ended.unwrap_or(end), None),
        SpanKind::Span => (
            stated_kind.map_or(INTERNAL, |kind| kind as u8),
            line.ended.unwrap_or(end),
            code.map(|code| (code, description)),
        ),
    };

    let mut span = json!({
        "traceId": line.trace,
        "spanId": line.span,
        "name": name,
        "kind": kind,
        "startTimeUnixNano": date(line.began),
        "endTimeUnixNano": date(ended),
        "attributes": attributes(&fields),
    });
    if let Some(parent) = &line.parent {
        span["parentSpanId"] = json!(parent);
    }
    if let Some((code, message)) = status {
        span["status"] = json!({"code": code, "message": message.unwrap_or_default()});
    }
    span
}

fn event(line: &TraceLine) -> Json {
    let mut fields = line.fields.clone();
    fields.shift_remove("operation");
    fields.insert("node".to_owned(), json!(line.node));
    json!({"timeUnixNano": date(line.time), "name": line.event, "attributes": attributes(&fields)})
}

/// Runs begin at a fixed date. OTLP has nanoseconds as text.
fn date(nanoseconds: u64) -> String {
    (START_SECONDS * 1_000_000_000 + nanoseconds).to_string()
}

fn attributes(fields: &Map<String, Json>) -> Vec<Json> {
    fields.iter().map(|(key, value)| attribute(key, value)).collect()
}

fn attribute(key: &str, value: &Json) -> Json {
    json!({"key": key, "value": any_value(value)})
}

fn any_value(value: &Json) -> Json {
    match value {
        Json::String(text) => json!({"stringValue": text}),
        Json::Bool(truth) => json!({"boolValue": truth}),
        Json::Number(number) if number.is_i64() => json!({"intValue": number.to_string()}),
        Json::Array(items) => json!({"arrayValue": {"values": items.iter().map(any_value).collect::<Vec<_>>()}}),
        // Numbers above the range of OTLP's integers are identifiers, which a float would change.
        other => json!({"stringValue": other.to_string()}),
    }
}
