//! Violations that show only in one field, whatever that field and the others are called.

use std::collections::BTreeMap;

use fastrand::Rng;
use serde_json::json;

use super::written::{joined, judged, layouts, lines, operations};
use super::{seeds, verdicts};

/// Operations one after the other: `function arguments > answer`.
const VIOLATIONS: [&str; 17] = [
    "put value=false >; swap value=true > result=false; swap value=true > result=false; get > result=true",
    "put value=pending >; swap value=a > result=pending; swap value=b > result=pending; get > result=b",
    "put value=a > version=5; put value=b >; put value=c > version=2; get > result=c version=2",
    "setnx value=1 > result=1; setnx value=1 > result=1; get > result=1",
    "put value=a >; put value=b >; get > result=a",
    "increment value=1 > result=1; increment value=1 > result=1; get > result=2",
    "put value=a >; delete > existed=true; delete > existed=true; get > result=null",
    "put value=a if_absent=true >; put value=b if_absent=true >; get > result=b",
    "put value=a >; put value=b if_value=a >; put value=c if_value=a >; get > result=c",
    "put value=a > etag=e1; put value=b if_etag=e1 > etag=e2; put value=c if_etag=e1 > etag=e3; get > result=c etag=e3",
    "put value=a >; put value=b > previous=a; put value=c > previous=a; get > result=c",
    "put value=a > applied=true; put value=b > applied=false; get > result=b",
    "put value=a > status=ok; put value=b > status=fail; get > result=b status=ok",
    "put value=a >; get > error=not-found; get > result=a",
    "put value=a >; cas if_value=a value=b > applied=false; get > result=b",
    "put value=a > revision=5; get > result=a revision=5; put value=b > revision=4; get > result=b revision=4",
    "put key=x value=a >; put key=y value=b >; get key=x > result=b; get key=y > result=b",
];

#[test]
fn with_their_own_names_all_violations_are_found() {
    let files = VIOLATIONS.map(|violation| layouts(&operations(violation, &mut str::to_owned))).concat();
    let missed = judged(&files, |verdict| verdict != "invalid");
    assert!(missed.is_empty(), "{}", missed.join("\n"));
}

#[test]
fn one_occurrence_far_into_a_file_raises_no_question() {
    let file = |last: &str| {
        let usual = (0..2_000).map(|nth| format!("put value=v{nth} > said=STORED; get > value=v{nth} said=SIZE{nth};"));
        let history = usual.collect::<String>() + last;

        let mut events = Vec::new();
        for [mut request, answer] in operations(&history, &mut str::to_owned) {
            let function = request.remove("op");
            let event = |kind| json!({"process": 0, "type": kind, "f": function, "key": "x", "guard": null});
            events.push(joined(event("invoke"), &[&request]));
            events.push(joined(event("ok"), &[&request, &answer]));
        }
        lines(&events)
    };

    let rare_argument = file("put value=b guard=7 > said=STORED guard=null");
    assert_eq!(verdicts(&[], &[&rare_argument]), ["valid"]);
    assert_eq!(verdicts(&["--strict", "--rename", "said=ignored"], &[&rare_argument]), ["refused"]);
}

#[test]
fn harmless_operations_in_front_hide_no_violation() {
    let usual = (1..=2_000).map(|nth| format!("put key=x value={nth} > rsp=200; get key=x > result={nth} rsp=200;"));
    let usual: String = usual.collect();

    for last in [
        "put key=x value=7 > rsp=409; get key=x > result=7 rsp=200",
        "put key=y value=7 > rsp=409; get key=y > result=7 rsp=200",
        r#"put key=x value={"value":7,"if_absent":true} > rsp=200"#,
    ] {
        let files = layouts(&operations(&format!("{usual}{last}"), &mut str::to_owned));
        assert_eq!(judged(&files, |verdict| verdict == "valid").len(), 0, "{last}");
    }

    let files = layouts(&operations(&usual, &mut str::to_owned));
    assert_eq!(judged(&files, |verdict| verdict != "valid").len(), 0);
}

#[test]
fn counters_and_remarks_on_a_cache_are_harmless() {
    let flat = |history: &str| {
        let [_, flat, ..] = layouts(&operations(&history.replace('>', "key=x >"), &mut str::to_owned));
        flat
    };

    let harmless = [
        "put value=a > retries=2; get > result=a retries=0; put value=b > retries=1; get > result=b retries=0",
        "put value=a > nr=0; get > result=a nr=1; get > result=a nr=2; get > result=a nr=3",
        "put value=a > cache=hit; get > result=a cache=miss; get > result=a cache=hit",
    ];
    assert_eq!(judged(&harmless.map(flat), |verdict| verdict != "valid"), [""; 0]);

    let doubtful = [
        "put value=a > if_seq=2; get > result=a if_seq=0; put value=b > if_seq=1; get > result=b if_seq=0",
        "put value=a > said=ok; get > result=a said=ok; put value=b > said=rejected",
    ];
    assert_eq!(judged(&doubtful.map(flat), |verdict| verdict != "refused"), [""; 0]);
}

#[test]
fn the_user_says_whether_a_false_in_every_put_is_padding() {
    let [found, lost] = [true, false].map(|exists| {
        let history = format!("put key=x value=a > result=false; exists key=x > result={exists}");
        let [nested, ..] = layouts(&operations(&history, &mut str::to_owned));
        nested
    });

    let files = [&*found, &*lost];
    assert_eq!(verdicts(&[], &files), ["refused", "refused"]);
    assert_eq!(verdicts(&["--rename", "put:Output.result=ignored"], &files), ["valid", "invalid"]);
    assert_eq!(verdicts(&["--rename", "put:Output.result=result"], &files), ["invalid", "valid"]);
}

#[test]
fn with_random_names_few_violations_pass_and_none_under_strict() {
    let files = |seed: u64| {
        let mut rng = Rng::with_seed(seed);
        let mut draw = |old: &str| match rng.u8(..3) {
            0 => (0..rng.u8(5..10)).map(|_| rng.lowercase()).collect(),
            _ => old.to_owned(),
        };

        let mut names: BTreeMap<String, String> = BTreeMap::new();
        let mut name = |old: &str| names.entry(old.to_owned()).or_insert_with(|| draw(old)).clone();
        layouts(&operations(VIOLATIONS[seed as usize % VIOLATIONS.len()], &mut name))
    };

    let files: Vec<String> = seeds().flat_map(files).collect();
    let files: Vec<&str> = files.iter().map(String::as_str).collect();
    let passed = |options| {
        let judged = files.iter().zip(verdicts(options, &files));
        Vec::from_iter(judged.filter(|(_, verdict)| verdict == "valid").map(|(file, _)| *file))
    };

    assert_eq!(passed(&["--strict"]), [""; 0]);
    // A counter that reads and writes share looks like a remark.
    let passed = passed(&[]);
    assert!(20 * passed.len() < files.len(), "{} are valid:\n{}", passed.len(), passed[..20].join("\n"));
}
