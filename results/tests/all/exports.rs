//! Tests of the exports for other tools.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use shakedown_results::export::{self, otlp};
use shakedown_results::record::spans::{SpanContext, SpanId, SpanKind, SpanLine};
use shakedown_results::{RunRecord, VerdictWord};

use crate::fixtures::{self, Fixture};

const HASH: &str = "00000000000000ab";

fn span(id: SpanId, parent: SpanContext, kind: SpanKind, ended: Option<u64>, fields: Json) -> SpanLine {
    let Json::Object(fields) = fields else { panic!("fields are an object") };
    SpanLine {
        trace: parent.trace_id(HASH),
        span: id.to_string(),
        parent: Some(parent.span.to_string()),
        kind,
        node: "n1".to_owned(),
        name: "work".to_owned(),
        began: 7,
        ended,
        fields,
    }
}

/// See the JSON encoding in the specification of OTLP: identifiers are hexadecimal, 64-bit numbers are text, and
/// enumerations are numbers.
#[test]
fn spans_follow_the_json_encoding_of_otlp() {
    let Fixture { mut record, history, trace, .. } = fixtures::invalid();
    record.plan_hash = HASH.to_owned();
    let root = SpanContext::root(SpanId::operation(history.operations().next().unwrap().index()));
    let fields =
        json!({"otel.name": "GET /7", "otel.kind": "server", "otel.status_code": "error", "size": 3, "ok": true});
    let spans = [
        span(SpanId::message(4), root, SpanKind::Message, None, json!({})),
        span(SpanId::work(0), root, SpanKind::Span, Some(9), fields),
    ];
    let request: Json = serde_json::from_str(&otlp::request(&record, &history, &trace, &spans)).unwrap();
    let services = request["resourceSpans"].as_array().unwrap();
    let names: Vec<&Json> =
        services.iter().map(|service| &service["resource"]["attributes"][0]["value"]["stringValue"]).collect();
    assert_eq!(names, ["clients", "n1"]);
    let operations = services[0]["scopeSpans"][0]["spans"].as_array().unwrap();
    assert_eq!(operations.len(), history.operations().count());
    for operation in operations {
        assert_eq!(
            (operation["traceId"].as_str().unwrap().len(), operation["spanId"].as_str().unwrap().len()),
            (32, 16)
        );
        let time = |name: &str| operation[name].as_str().unwrap().parse::<u64>().unwrap();
        assert!(time("startTimeUnixNano") <= time("endTimeUnixNano") && operation.get("parentSpanId").is_none());
    }
    let [lost, handled] = &services[1]["scopeSpans"][0]["spans"].as_array().unwrap()[..] else {
        panic!("{services:?}")
    };
    assert_eq!((&lost["traceId"], &lost["parentSpanId"]), (&operations[0]["traceId"], &operations[0]["spanId"]));
    assert_eq!((&lost["status"]["code"], &lost["startTimeUnixNano"]), (&json!(2), &lost["endTimeUnixNano"]));
    assert_eq!((&handled["name"], &handled["kind"]), (&json!("GET /7"), &json!(2)));
    let attributes = json!([{"key": "size", "value": {"intValue": "3"}}, {"key": "ok", "value": {"boolValue": true}}]);
    assert_eq!((&handled["status"]["code"], &handled["attributes"]), (&json!(2), &attributes));
}

/// The samples of a series stand together, in the order of their times.
#[test]
fn metrics_cover_the_whole_run_and_end_with_the_totals() {
    let Fixture { record, history, trace, messages, .. } = fixtures::invalid();
    let text = shakedown_results::export::openmetrics::text(&record, &history, &trace, &messages, &[]);
    assert!(text.ends_with("\n# EOF\n") && text.starts_with("# TYPE shakedown_operations counter\n# HELP "));
    let mut last: Option<(&str, f64)> = None;
    let mut totals = BTreeMap::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let mut parts = line.rsplitn(3, ' ');
        let (time, value, series) = (parts.next().unwrap(), parts.next().unwrap(), parts.next().unwrap());
        let time: f64 = time.parse().unwrap();
        assert!(last.is_none_or(|(known, before)| known != series || before < time), "{line}");
        last = Some((series, time));
        totals.insert(series, value.parse::<f64>().unwrap());
    }
    let done: f64 = totals
        .iter()
        .filter(|(series, _)| series.starts_with("shakedown_operations_total"))
        .map(|(_, total)| total)
        .sum();
    let completed = history.operations().filter(|operation| operation.completed_at().is_some()).count();
    assert_eq!(done as usize, completed);
    assert_eq!(totals["shakedown_up{node=\"n1\"}"], 1.0);
}

#[test]
fn a_snapshot_has_the_last_value_of_each_series() {
    let Fixture { record, history, trace, messages, .. } = fixtures::invalid();
    let text = shakedown_results::export::openmetrics::text(&record, &history, &trace, &messages, &[]);
    let samples = text.lines().filter(|line| !line.starts_with('#')).map(|line| line.rsplit_once(' ').unwrap().0);
    let last: BTreeMap<&str, &str> = samples.map(|sample| sample.rsplit_once(' ').unwrap()).collect();
    let snapshot = shakedown_results::export::openmetrics::snapshot(&record, &history, &trace, &messages, &[]);
    for (series, value) in last {
        let found: Vec<&str> =
            snapshot.lines().filter_map(|line| line.strip_prefix(series)?.strip_prefix(' ')).collect();
        assert!(found == [value] || (series.contains("quantile") && found.len() == 1), "{series}: {found:?}");
    }
    assert!(snapshot.contains("# TYPE shakedown_operations_total counter\n"), "{snapshot}");
    assert!(snapshot.contains("# TYPE shakedown_operation_duration_seconds summary\n"), "{snapshot}");
}

#[test]
fn code_scanning_reports_undecided_runs_and_runs_without_a_place() {
    let failing = RunRecord { place: None, ..fixtures::invalid().record };
    let undecided = RunRecord { verdict: VerdictWord::Unknown, anomalies: Vec::new(), ..failing.clone() };
    let runs = [undecided, failing];
    let sarif: Json = serde_json::from_str(&export::sarif(&runs)).unwrap();
    let quality: Json = serde_json::from_str(&export::code_quality(&runs)).unwrap();
    for (nth, (level, severity)) in [("error", "critical"), ("warning", "minor")].into_iter().enumerate() {
        let result = &sarif["runs"][0]["results"][nth];
        assert_eq!(result["level"], level);
        assert_eq!(result["locations"][0]["physicalLocation"]["artifactLocation"]["uri"], "runs.jsonl");
        assert_eq!(quality[nth]["severity"], severity);
    }
}

/// A system need not report who answered: the last message that reached the client in time did.
#[test]
fn metrics_name_the_node_that_sent_the_answer() {
    let Fixture { record, history, messages, .. } = fixtures::invalid();
    let operation = history.operations().find(|operation| operation.completed_at().is_some()).unwrap();
    let (root, completed) =
        (SpanContext::root(SpanId::operation(operation.index())), operation.completed_at().unwrap());
    let answer = |number, node: &str, ended| SpanLine {
        node: node.to_owned(),
        name: "message to clients".to_owned(),
        ..span(SpanId::message(number), root, SpanKind::Message, Some(ended), json!({}))
    };
    let spans = [answer(0, "n1", completed - 1), answer(1, "n2", completed), answer(2, "n3", completed + 1)];
    let text = shakedown_results::export::openmetrics::text(&record, &history, &[], &messages, &spans);
    let named = |node: &str| text.contains(&format!("shakedown_operations_total{{node=\"{node}\""));
    assert_eq!(["n1", "n2", "n3"].map(named), [false, true, false]);
}

#[test]
fn a_waterfall_fits_into_80_columns() {
    let history = fixtures::invalid().history;
    let operation = history.operations().next().unwrap();
    let root = SpanContext::root(SpanId::operation(operation.index()));
    let from = operation.invoked_at().unwrap();
    let mut lost = span(SpanId::message(1), root.with(SpanId::work(0)), SpanKind::Message, None, json!({}));
    let mut work = span(SpanId::work(0), root, SpanKind::Sync, Some(from + 1_000_000), json!({}));
    (lost.began, work.began) = (from, from);
    let text = shakedown_results::terminal::waterfall(operation, &[lost, work], HASH);
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    let rows: Vec<Vec<&str>> = text.lines().skip(3).map(|line| line.split_whitespace().take(4).collect()).collect();
    assert_eq!(rows[1], ["0", "1", "n1", "work"]);
    assert_eq!(rows[2], ["0", "0", "n1", "work"]);
    assert!(text.contains("   work (lost)"), "{text}");
}
