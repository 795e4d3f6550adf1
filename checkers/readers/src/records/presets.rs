//! The formats of known tools. A preset does what a user could do with `--pattern` and `--rename`.

pub(crate) struct Preset {
    pub tool: &'static str,
    /// The fields by which the tool's records are recognised.
    pub has: &'static [&'static str],
    /// For a text format: the pattern of a record, and a sign that even a damaged one has.
    pub text: Option<(&'static str, &'static str)>,
    /// Old and new names. `*` takes all fields out of an object.
    pub names: &'static [(&'static str, &'static str)],
    /// True if requests without an answer have no record.
    pub omits_unanswered: bool,
}

const fn fields(
    tool: &'static str,
    has: &'static [&'static str],
    names: &'static [(&'static str, &'static str)],
) -> Preset {
    Preset { tool, has, text: None, names, omits_unanswered: false }
}

const fn text(tool: &'static str, pattern: &'static str, sign: &'static str) -> Preset {
    Preset { text: Some((pattern, sign)), ..fields(tool, &[], &[]) }
}

const fn of_answers(preset: Preset) -> Preset {
    Preset { omits_unanswered: true, ..preset }
}

/// k6 has a record for each measurement of a request. Some of its tags have names that mean something else here.
const K6: &[(&str, &str)] = &[
    ("data.time", "end"),
    ("data.value", "duration_ms"),
    ("data.tags", "*"),
    ("timestamp", "end"),
    ("metric_value", "duration_ms"),
    ("metric_name", "metric"),
    ("expected_response", "success"),
    ("service", "ignored"),
];

pub(crate) static OF_REQUESTS: [Preset; 13] = [
    text(
        "HAProxy",
        r"\[(?<start>\d\d/\w{3}/\d{4}:[\d:.]+)\] \S+ \S+ (?:-?\d+/){4}\+?(?<duration_ms>\d+) (?<status>-?\d+) ",
        r":\d+ \[\d\d/\S*(?:$| \S*$| \S*[^:\s] )|\d/-?\d+/-?\d+/-?\d+/\+?\d+ -?\d+ \+?\d+ \S+ \S+ \S{4} ",
    ),
    text(
        "AWS ALB",
        r#"\b(?:https?|h2|grpcs|wss?) (?<end>\d\S+Z) app/(?:\S+ ){6}(?<status>\d+|-) .*? (?<start>\d{4}-\S+Z) ""#,
        r"\b(?:https?|h2|grpcs|wss?) \d{4}-|:elasticloadbalancing:",
    ),
    text(
        "Gatling",
        r"REQUEST\t(?:[^\t]*\t)+?(?<start_ms>\d{13})\t(?<end_ms>\d{13})\t(?<outcome>OK|KO)\b(?:\t(?<error>[^\t]*)$)?",
        r"REQUEST(?:\t|$)|^[^G].*\t(?:OK|KO)(?:\t|$)",
    ),
    text(
        "vegeta",
        r#"^(?<start_ns>\d{19}),(?<status>\d+),(?<latency_ns>\d+),\d+,\d+,(?<error>"(?:[^"]|"")*"|[^,]*),"#,
        r"\d{19},\d+,",
    ),
    fields("k6", &["metric", "data"], K6),
    fields("k6", &["metric_name", "metric_value"], K6),
    fields("vegeta", &["attack", "seq", "latency"], &[("latency", "latency_ns"), ("code", "http_status")]),
    // JMeter's `Latency` ends with the first byte of the answer.
    fields("JMeter", &["timeStamp", "elapsed"], &[("elapsed", "elapsed_ms"), ("Latency", "ignored")]),
    fields("Caddy", &["resp_headers"], &[("ts", "end"), ("duration", "duration_s"), ("status", "http_status")]),
    fields("Envoy", &["response_flags"], &[("duration", "duration_ms")]),
    of_answers(fields("oha", &["request-start"], &[("request-start", "start_s"), ("request-duration", "duration_s")])),
    of_answers(fields(
        "oha",
        &["start_latency_correction"],
        &[("start", "start_s"), ("end", "end_s"), ("duration", "duration_s")],
    )),
    of_answers(fields("hey", &["response-time", "offset"], &[("offset", "start_s"), ("response-time", "duration_s")])),
];

pub(crate) static OF_LOCKS: [Preset; 1] = [fields(
    "Kubernetes",
    &["metadata", "spec"],
    &[("spec", "*"), ("metadata.name", "lock"), ("metadata.namespace", "namespace"), ("kind", "ignored")],
)];
