//! Tests `check --mapping` and `--propose`: examples, and properties of seeded histories in several layouts.

mod layouts;

use std::path::Path;

use shakedown::checkers::history::{Mapping, read};
use shakedown::checkers::model::ModelName;
use shakedown::checkers::{Budget, CheckOptions, Consistency, Level, Question, Subject, check, check_file};

use super::{folder, shakedown, text, trouble};
use layouts::{LAYOUTS, Layout, Operation, operations};

const SEEDS: u64 = 150;

fn verdict(folder: &Path, mapping: &str, history: &str) -> &'static str {
    let file = folder.join("history");
    std::fs::write(&file, history).unwrap();

    let mut options = CheckOptions::default();
    options.reader = options.reader.with_mapping(Mapping::parse(mapping).unwrap());
    check_file(&file, &options).unwrap_or_else(|error| panic!("{error}\n{history}")).verdict().word()
}

fn verdict_in(folder: &Path, layout: &Layout, operations: &[Operation]) -> &'static str {
    verdict(folder, layout.mapping, &(layout.write)(operations))
}

/// Runs `check` with a mapping, and returns its status and all that it printed.
fn command(mapping: &str, history: &str, flags: &[&str]) -> (i32, String) {
    let folder = folder();
    std::fs::write(folder.path().join("mapping.toml"), mapping).unwrap();
    std::fs::write(folder.path().join("history"), history).unwrap();

    let output = shakedown(folder.path(), &[&["check", "--mapping", "mapping.toml", "history"], flags].concat());
    (output.status.code().unwrap(), [text(&output.stdout), text(&output.stderr)].concat())
}

fn proposal(history: &str) -> String {
    let folder = folder();
    std::fs::write(folder.path().join("history"), history).unwrap();

    let output = shakedown(folder.path(), &["check", "--propose", "history"]);
    assert!(output.status.success(), "{}", text(&output.stderr));
    text(&output.stdout).to_owned()
}

#[test]
fn all_layouts_agree() {
    let folder = folder();
    let mut violations = 0;
    for seed in 0..SEEDS {
        let operations = operations(seed);
        let verdicts = LAYOUTS.each_ref().map(|layout| verdict_in(folder.path(), layout, &operations));

        assert_eq!(verdicts, [verdicts[0]; LAYOUTS.len()], "seed {seed}");
        assert!(verdicts[0] == "valid" || operations.iter().any(|one| one.is_falsified), "seed {seed}");
        violations += u64::from(verdicts[0] == "invalid");
    }
    assert!((SEEDS / 10..SEEDS * 9 / 10).contains(&violations), "{violations}");
}

#[test]
fn later_operations_never_cure_a_violation() {
    let folder = folder();
    for seed in 0..SEEDS {
        let operations = operations(seed);
        let layout = &LAYOUTS[seed as usize % LAYOUTS.len()];

        // Only an operation that overlaps no earlier one is later than all of them.
        let is_pause = |&cut: &usize| operations[..cut].iter().all(|one| one.end < operations[cut].start);
        let cuts = (1..operations.len()).filter(is_pause).chain([operations.len()]);
        let mapping = format!("model = \"store\"\n{}", layout.mapping);
        let verdicts: Vec<_> =
            cuts.map(|cut| verdict(folder.path(), &mapping, &(layout.write)(&operations[..cut]))).collect();
        assert!(verdicts.iter().skip_while(|one| **one != "invalid").all(|one| *one == "invalid"), "seed {seed}");
    }
}

#[test]
fn ignored_fields_change_nothing() {
    const NAMES: [&str; 8] = ["error", "status", "if_revision", "applied", "type", "time", "version", "Output"];
    const CONTENTS: [&str; 7] = ["0", "false", "null", "\"timeout\"", "\"fail\"", "[1,2]", "{\"ok\":false}"];

    let folder = folder();
    let layout = &LAYOUTS[0];
    let mapping = format!("ignore = {NAMES:?}\n{}", layout.mapping);
    for seed in 0..SEEDS {
        let mut rng = fastrand::Rng::with_seed(seed);
        let history = (layout.write)(&operations(seed));
        let with_remark = |line: &str| {
            format!("{{{:?}:{},{}\n", rng.choice(NAMES).unwrap(), rng.choice(CONTENTS).unwrap(), &line[1..])
        };

        let with_remarks: String = history.lines().map(with_remark).collect();
        let expected = verdict(folder.path(), layout.mapping, &history);
        assert_eq!(verdict(folder.path(), &mapping, &with_remarks), expected, "seed {seed}");
    }
}

#[test]
fn the_library_and_the_command_agree() {
    let folder = folder();
    for seed in 0..24 {
        let layout = &LAYOUTS[seed as usize % LAYOUTS.len()];
        let history = (layout.write)(&operations(seed));
        let status = i32::from(verdict(folder.path(), layout.mapping, &history) == "invalid");

        assert_eq!(command(layout.mapping, &history, &[]).0, status, "seed {seed}");
        assert_eq!(command(layout.mapping, &history, &["--follow", "--idle", "0.01"]).0, status, "seed {seed}");
    }
}

#[test]
fn the_example_of_the_manual_is_valid() {
    let manual = include_str!("../../docs/histories/input.md");
    let block = |language: &str| manual.split_once(language).unwrap().1.split_once("```").unwrap().0;
    let (status, printed) = command(block("```toml\n"), block("```json\n"), &[]);
    assert_eq!(status, 0, "{printed}");

    let stale = block("```json\n").replace(r#""value":"a""#, r#""value":"z""#);
    assert_eq!(command(block("```toml\n"), &stale, &[]).0, 1);
}

const PLAIN: &str = r#"schema = "shakedown/mapping/1"
take = { process = "client", f = "op", value = "value", outcome = "status", start = "start", end = "end" }
"#;
const WRITE: &str = r#"{"client":0,"op":"write","value":1,"status":"ok","start":1,"end":2}
"#;

#[test]
fn what_a_mapping_does_not_declare_is_an_error_with_its_line() {
    for (second, expected) in [
        (r#"{"client":0,"op":"write","value":2,"status":"ok","start":3,"end":4,"ttl":5}"#, "the field `ttl`"),
        (r#"{"client":0,"op":"write","value":2,"status":"timeout","start":3,"end":4}"#, "`timeout` in `status`"),
        (r#"{"client":0,"op":"write","value":2,"start":3,"end":4}"#, "gives no outcome"),
        (r#"{"Cas":{"client":0,"old":9}}"#, "the field `Cas.client`"),
    ] {
        let (status, printed) = command(PLAIN, &format!("{WRITE}{second}\n"), &[]);
        assert!(status == 2 && printed.contains("history:2:") && printed.contains(expected), "{printed}");
    }
}

/// Sequential operations under a mapping with these further settings. Each is the text of some fields.
fn status_of(settings: &str, operations: &[&str]) -> i32 {
    let mapping = format!(
        "schema = \"shakedown/mapping/1\"\n{settings}\n[take]\nf = \"f\"\nkey = \"k\"\nvalue = \"v\"\nresult = \"r\"\n\
         applied = \"applied\"\noutcome = \"how\"\nstart = \"s\"\nend = \"e\"\n[set]\noutcome = \"ok\"\n"
    );
    let record =
        |(nth, fields): (usize, &&str)| format!("{{\"s\":{nth}1,\"e\":{nth}2,{}}}\n", fields.replace('\'', "\""));
    command(&mapping, &(1..).zip(operations).map(record).collect::<String>(), &[]).0
}

#[test]
fn only_the_mapping_says_what_a_missing_key_reads_as() {
    let deleted =
        ["'f':'put','k':'x','v':5", "'f':'delete','k':'x'", "'f':'get','k':'x','r':0", "'f':'increment','k':'y'"];
    assert_eq!(status_of("", &deleted), 1);
    assert_eq!(status_of("missing = 0", &deleted), 0);
    assert_eq!(status_of("missing = 0", &["'f':'cas','k':'x','v':[0,1],'r':true", "'f':'get','k':'x','r':1"]), 0);

    assert_eq!(status_of("", &["'f':'put','v':''", "'f':'get','how':'not-found'"]), 1);
    assert_eq!(status_of("", &["'f':'put','k':'x','v':'a'", "'f':'get','k':'y','r':''"]), 1);
    assert_eq!(status_of("", &["'f':'put','v':'a'", "'f':'get','r':'a','how':'not-found'"]), 2);
}

#[test]
fn a_document_is_no_envelope() {
    for model in ["", "model = \"store\""] {
        assert_eq!(status_of(model, &["'f':'put','v':1", "'f':'get','r':{'value':1}"]), 1, "{model}");
        for (read, status) in [("1", 1), ("{'value':1,'if_absent':true}", 0)] {
            let read = format!("'f':'get','r':{read}");
            assert_eq!(status_of(model, &["'f':'put','v':{'value':1,'if_absent':true}", &read]), status, "{model}");
        }
    }
}

#[test]
fn every_model_judges_a_refusal() {
    let refused = "'f':'txn','v':[['w','x',1]],'applied':false";
    assert_eq!(status_of("", &[refused, "'f':'txn','v':[['r','x',1]]"]), 1);
    assert_eq!(status_of("", &[refused, "'f':'txn','v':[['r','x',null]]"]), 0);
    assert_eq!(status_of("", &["'f':'acquire'", "'f':'acquire','applied':false"]), 0);
    assert_eq!(status_of("", &["'f':'acquire'", "'f':'acquire','applied':true"]), 1);
    assert_eq!(status_of("model = \"set\"", &["'f':'add','v':1,'how':'not-applied'", "'f':'read','r':[]"]), 1);
    assert_eq!(status_of("", &["'f':'put','v':1", "'f':'put','v':2,'how':'not-found'", "'f':'get','r':1"]), 1);
}

#[test]
fn only_the_declared_field_holds_records() {
    let wrapped = format!("{{\"log\":{:?},\"stream\":\"stdout\"}}\n", WRITE.trim_end());
    assert_eq!(command(PLAIN, &wrapped, &[]).0, 2);
    assert_eq!(command(&format!("{PLAIN}records = \"log\"\n"), &wrapped, &[]).0, 0);
    assert_eq!(command(&proposal(&wrapped), &wrapped, &[]).0, 0);
}

#[test]
fn a_wildcard_lists_what_it_ignores() {
    let (_, printed) = command(&format!("{PLAIN}ignore = [\"*\"]\n"), &WRITE.replace('}', ",\"ttl\":5}"), &[]);
    assert!(printed.contains("ignored `ttl`"), "{printed}");
}

#[test]
fn a_mistake_in_a_mapping_is_an_error_with_its_line() {
    for (mistake, expected) in [
        ("ignroe = [\"host\"]", "line 3: found the key `ignroe`"),
        ("outcomes = { okay = \"200\" }", "line 3: found `okay`"),
        ("[[rule]]\ntake = { vaule = \"v\" }", "line 4: found `vaule`"),
        ("[[rule]]\nwhen = { error = { suffix = \"a\" } }", "line 4: found the test `suffix`"),
        ("unit = ms", "line 3: "),
        ("units = { strat = \"ms\" }", "line 3: found `strat`"),
        ("defaults.cass.applied = false", "line 3: found `cass`"),
    ] {
        let (status, printed) = command(&format!("{PLAIN}{mistake}\n"), WRITE, &[]);
        assert!(status == 2 && printed.contains(expected), "{printed}");
    }
    assert!(command(PLAIN, WRITE, &["--rename", "a=b"]).1.contains("expected no --rename"));
}

#[test]
fn a_mapping_takes_a_result_beside_the_value_of_jepsen() {
    let mapping =
        "schema = \"shakedown/mapping/1\"\nformat = \"jepsen\"\nmodel = \"counter\"\ntake = { result = \"total\" }\n";
    let history = |second: u8| {
        let add = |total| {
            format!(
                "{{:process 0, :type :invoke, :f :add, :value 1}}\n{{:process 0, :type :ok, :f :add, :value 1, :total {total}}}\n"
            )
        };
        add(1) + &add(second)
    };
    assert_eq!(command(mapping, &history(2), &[]).0, 0);
    assert_eq!(command(mapping, &history(1), &[]).0, 1);
}

const TWO_WINNERS: &str = r#"{"client":0,"op":"put","key":"x","value":"a","start":1,"end":2}
{"client":1,"op":"put","key":"x","value":"b","if_value":"a","start":3,"end":4}
{"client":2,"op":"put","key":"x","value":"c","if_value":"a","start":5,"end":6}
{"client":0,"op":"get","key":"x","value":"c","start":7,"end":8}
"#;

#[test]
fn a_proposal_gives_the_verdict_of_its_file() {
    assert_eq!(command(&proposal(TWO_WINNERS), TWO_WINNERS, &[]).0, 1);

    let correct = TWO_WINNERS.replace(r#""value":"c","if_value":"a""#, r#""value":"c","if_value":"b""#);
    assert_eq!(command(&proposal(&correct), &correct, &[]).0, 0);
}

#[test]
fn the_end_of_a_long_file_counts_for_its_proposal() {
    let put = |at: u32, status: &str, found: bool| {
        let times = format!(r#""start":{at}0,"end":{at}1"#);
        format!(r#"{{"client":0,"op":"put","value":{at},"found":{found},"status":"{status}",{times}}}"#) + "\n"
    };
    let get = r#"{"client":0,"op":"get","value":1,"found":true,"status":"done","start":12,"end":13}"#;
    let usual: String = (1..2_000).map(|at| put(at, "done", false)).collect();

    // A `found` that is ever true in a put is no padding, and the earlier puts contradict it.
    for (last, status) in [(put(2_000, "timeout", false), 0), (put(2_000, "done", true), 1)] {
        let history = format!("{get}\n{usual}{last}");
        assert_eq!(command(&proposal(&history), &history, &[]).0, status, "{last}");
    }
}

#[test]
fn an_undecided_entry_is_named_and_must_be_removed() {
    let history = TWO_WINNERS.replace("if_value", "guard");
    let folder = folder();
    std::fs::write(folder.path().join("history"), &history).unwrap();
    let refusal = trouble(folder.path(), &["check", "history"]);
    assert!(refusal.contains("`guard`") && refusal.contains("--propose"), "{refusal}");

    let (status, printed) = command(&proposal(&history), &history, &[]);
    assert!(status == 2 && printed.contains("`guard` is undecided"), "{printed}");
}

#[test]
fn a_file_without_any_known_name_gets_a_proposal() {
    let proposed = proposal("{\"wer\":1,\"was\":\"lies\",\"von\":1,\"bis\":2}\n");
    assert!(["wer", "was", "von", "bis", "[undecided]"].iter().all(|word| proposed.contains(word)), "{proposed}");
}

#[test]
fn a_history_that_lacks_a_condition_of_its_file_never_passes() {
    let history = read("history", TWO_WINNERS.replace("put", "write").replace("get", "read").as_bytes()).unwrap();
    let question = Question::new(Subject::Objects(ModelName::Register), Consistency::Level(Level::Linearizable));
    assert_eq!(check(&history, &question, &Budget::default()).unwrap().verdict().word(), "unknown");
}
