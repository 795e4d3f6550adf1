//! Tests of the path from a source to a history, for all formats.

use std::io::{Cursor, Write};
use std::time::Instant;

use flate2::Compression as Level;
use flate2::write::GzEncoder;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use shakedown_history::Limit;

use super::*;

const EVENT: &str = "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\n";

fn gzip(text: &str) -> Vec<u8> {
    let mut out = GzEncoder::new(Vec::new(), Level::fast());
    out.write_all(text.as_bytes()).unwrap();
    out.finish().unwrap()
}

fn zstd(text: &str) -> Vec<u8> {
    compress_to_vec(text.as_bytes(), CompressionLevel::Fastest)
}

fn error_of(text: impl AsRef<[u8]>) -> String {
    read("h", text.as_ref()).unwrap_err().to_string()
}

#[test]
fn times_may_be_nanoseconds_seconds_or_dates() {
    let times = |first: &str, second: &str| {
        let json = format!(
            "{{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"time\":{first}}}\n{{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"time\":{second}}}\n"
        );
        let edn = format!(
            "{{:process 0 :type :invoke :f :read :time {first}}}\n{{:process 0 :type :ok :f :read :time {second}}}\n"
        );
        [json, edn].map(|text| {
            let history = read("h", text.as_bytes()).unwrap();
            let operation = history.operations().next().unwrap();
            (operation.invoked_at(), operation.completed_at())
        })
    };
    let both = |from, to| [(Some(from), Some(to)); 2];
    assert_eq!(times("5", "7"), both(5, 7));
    assert_eq!(times("0.5", "2.0"), both(500_000_000, 2_000_000_000));
    assert_eq!(times("\"2026-12-18T10:00:00Z\"", "\"2026-12-18T11:00:00.5+01:00\""), both(0, 500_000_000));
    assert_eq!(times("1766052000000000000", "1766052000000000007"), both(0, 7));
}

#[test]
fn porcupine_operations_are_read() {
    let calls = r#"[{"ClientId":0,"Input":{"Op":1,"Key":"x","Value":"a"},"Call":10,"Output":{"Value":""},"Return":30},
        {"ClientId":0,"Input":{"Op":2,"Key":"x","Value":"b"},"Call":20,"Output":{"Value":""},"Return":40},
        {"ClientId":1,"Input":{"Op":0,"Key":"x","Value":""},"Call":50,"Output":{"Value":"ab"},"Return":60},
        {"ClientId":1,"Input":{"Op":"put","Key":"x","Value":"c"},"Call":70}]"#;
    let history = read("calls", calls.as_bytes()).unwrap();
    let told: Vec<String> = history
        .operations()
        .map(|o| format!("{} {} {} {} {:?}", o.process(), o.function(), o.argument(), o.result(), o.outcome()))
        .collect();
    assert_eq!(told, ["0 put a a Ok", "2 append b b Ok", "1 get nil ab Ok", "1 put c nil Info"]);
    let mut lines: Vec<&str> = calls.trim_matches(['[', ']']).split(",\n").collect();
    lines.truncate(3);
    assert_eq!(read("calls", lines.join("\n").as_bytes()).unwrap().operations().count(), 3);
    let outcome = |output: &str| {
        let call = format!(
            r#"{{"ClientId":4611686018427387904,"Input":{{"Op":"put","Key":"x","Value":"c"}},"Call":7,"Output":{output},"Return":8}}"#
        );
        read("calls", call.as_bytes()).unwrap().outcomes()
    };
    // An error leaves the outcome unknown unless it proves that the operation did not take effect.
    let (ok, fail, info) = ([1, 0, 0], [0, 1, 0], [0, 0, 1]);
    let told = [
        r#"{}"#,
        r#"{"Err":"ErrWrongLeader"}"#,
        r#"{"Err":"connection reset by peer"}"#,
        r#"{"Unknown":true}"#,
        "false",
    ];
    assert_eq!(told.map(outcome), [ok, fail, info, info, fail]);
    let error = error_of("{\"Input\":{\"Op\":\"get\"},\"Call\":1}\n{\"Input\":{}}");
    assert!(error.starts_with("h:2:") && error.contains("expected an operation"), "{error}");
}

#[test]
fn an_empty_source_is_rejected() {
    for empty in ["", " \n\t\n"] {
        assert!(error_of(empty).starts_with("h:1:1: found nothing: expected a history: JSON Lines ("), "{empty:?}");
    }
}

#[test]
fn text_of_an_unknown_format_is_rejected() {
    let error = error_of("\n\n  index,process\n1,2");
    assert!(
        error.starts_with("h:3:") && error.contains("no line is an event, and the first is `index,process`"),
        "{error}"
    );
    assert!(error_of(b"\0\xff\n").starts_with("h:1:1: found `\\x00\\xff`: expected a history"));
    assert!(error_of(vec![b' '; 1 << 20]).contains("64 KiB of blank space"));
}

#[test]
fn errors_name_the_notations_of_languages() {
    for (text, named) in [
        ("- process: 0\n  type: invoke\n", "YAML"),
        ("{Process:0 Type:invoke F:write Value:1}\n{Process:0 Type:ok F:write Value:1}\n", "json.Marshal"),
        ("Event { process: 0, kind: Invoke, f: \"write\", value: Some(1) }\n", "serde_json"),
    ] {
        assert!(error_of(text).contains(named), "{}", error_of(text));
    }
    let beside = format!("Client {{ id: 0, state: Ready }}\n{EVENT}");
    assert_eq!(read("h", beside.as_bytes()).unwrap().len(), 1);
}

#[test]
fn a_byte_order_mark_is_ignored() {
    assert_eq!(read("h", format!("\u{feff}{EVENT}").as_bytes()).unwrap().len(), 1);
}

#[test]
fn all_members_and_frames_of_compressed_histories_are_read() {
    let other = EVENT.replace('0', "1");
    for compress in [gzip, zstd] {
        let parts = [compress(EVENT), compress(&other)].concat();
        assert_eq!(read("h", &parts[..]).unwrap().len(), 2);
    }
    let skippable = [&[0x50, 0x2a, 0x4d, 0x18, 3, 0, 0, 0, 1, 2, 3][..], &zstd(EVENT)].concat();
    assert_eq!(read("h", &skippable[..]).unwrap().len(), 1);
}

#[test]
fn truncated_compression_reports_the_end_of_the_text() {
    let text: String = (0..5000).map(|n| EVENT.replace('0', &(n * n).to_string())).collect();
    let whole = gzip(&text);
    let (place, bytes) = match read("h", &whole[..whole.len() * 3 / 4]) {
        Err(ReadError::BrokenOff { place, bytes, .. }) => (place, bytes),
        other => panic!("a cut file gave {other:?}"),
    };
    let before = &text[..bytes as usize];
    assert_eq!(place.line, 1 + before.matches('\n').count());
    assert_eq!(place.column, 1 + before.len() - before.rfind('\n').map_or(0, |newline| newline + 1));
    assert!(matches!(read("h", &whole[..6]), Err(ReadError::Io { .. })));
}

#[test]
fn a_truncated_zstd_file_is_reported() {
    let whole = zstd(&EVENT.repeat(100));
    for length in [6, whole.len() / 2, whole.len() - 5] {
        let error = error_of(&whole[..length]);
        assert!(error.contains("the zstd file ends in the middle of a frame"), "{error}");
    }
}

#[test]
fn damaged_headers_are_reported_with_file_and_byte() {
    let (gzip, zstd) = (gzip(EVENT), zstd(EVENT));
    let cut = error_of(&gzip[..6]);
    assert!(cut.starts_with("h: the gzip file ends after 6 bytes, in the middle of a member"), "{cut}");
    let damaged = error_of([&gzip[..2], &[7], &gzip[3..]].concat());
    assert!(damaged.starts_with("h: the gzip file is damaged in the ") && damaged.contains("header"), "{damaged}");
    let second = error_of([&gzip[..], &gzip[..7]].concat());
    assert!(second.contains(&format!("ends after {} bytes", gzip.len() + 7)), "{second}");
    let cut = error_of(&zstd[..5]);
    assert!(cut.starts_with("h: the zstd file ends in the middle of a frame, after "), "{cut}");
    let damaged = error_of([&zstd[..4], &[0xff; 40]].concat());
    assert!(damaged.starts_with("h: the zstd file is damaged in the "), "{damaged}");
}

#[test]
fn errors_before_the_damage_are_reported_first() {
    let whole = gzip(&(EVENT.repeat(2) + &EVENT.replace('0', "1").repeat(1000)));
    assert!(error_of(&whole[..whole.len() - 9]).starts_with("h:2:1: client 0 invokes read while"));
}

#[test]
fn utf_16_and_carriage_returns_are_read() {
    let text = EVENT.to_owned() + &EVENT.replace('0', "1");
    for order in [u16::to_le_bytes, u16::to_be_bytes] {
        let bytes: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(order).collect();
        assert_eq!(read("h", &bytes[..]).unwrap().len(), 2);
    }
    for end in ["\r", "\r\n"] {
        assert_eq!(read("h", text.replace('\n', end).as_bytes()).unwrap().len(), 2);
        let log = format!("INFO  jepsen.util - 0\t:invoke\t:read\tnil{end}INFO  jepsen.util - 0\t:ok\t:read\t7{end}");
        assert_eq!(read("h", log.as_bytes()).unwrap().event_count(), 2);
    }
}

#[test]
fn exceeding_a_limit_reports_the_progress() {
    let text: String = (0..5000).map(|n| EVENT.replace('0', &n.to_string())).collect();
    let options = ReadOptions { max_bytes: Some(100_000), ..ReadOptions::default() };
    let error = read_in_pieces(Origin::new("h"), &mut text.as_bytes(), &options, 4096, None).unwrap_err();
    let ReadError::OverBudget { what: Limit::Memory { allowed: 100_000 }, events, bytes, .. } = error else {
        panic!("{error}");
    };
    assert!((100..5000).contains(&events) && (4096..text.len() as u64).contains(&bytes), "{error}");
    assert!(error.to_string().contains("the memory limit of 100000 bytes was reached after"), "{error}");
    let options = ReadOptions { deadline: Some(Instant::now()), ..ReadOptions::default() };
    let late = read_with("h", text.as_bytes(), &options).unwrap_err();
    assert!(late.to_string().contains("the time limit was reached after"), "{late}");
}

#[test]
fn other_file_types_are_rejected() {
    assert!(error_of(b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR").starts_with("h:1:1: found `\\x89PNG`: expected a history"));
    assert!(error_of(EVENT.replace("read", "r\0")).contains("expected an escape such as \\n"));
    assert!(error_of("{:process 0 \0}").starts_with("h:1:13: found `\\u{0}`: expected an EDN value"));
    assert!(error_of("INFO  jepsen.util - 0 :invoke :read \0").starts_with("h:1:37: found `\\u{0}`"));
    let folder = env!("CARGO_MANIFEST_DIR");
    let error = read_file(Path::new(folder)).unwrap_err();
    assert!(matches!(error, ReadError::Io { .. }) && error.to_string().starts_with(&format!("{folder}: ")));
}

#[test]
fn overlong_lines_are_rejected() {
    let endless = Cursor::new(b"\n{\"f\":\"".to_vec()).chain(io::repeat(b'x'));
    assert!(read("h", endless).unwrap_err().to_string().contains("found an event of more than 1 MiB"));
}

#[test]
fn a_missing_file_is_named() {
    assert!(read_file(Path::new("no/such/file")).unwrap_err().to_string().starts_with("no/such/file: "));
}
