//! Tests `check --mapping` and `--propose`: examples, and properties of seeded histories in several layouts.

mod effects;
mod layouts;
mod ties;

use std::path::Path;

use shakedown_checkers::history::{Mapping, read};
use shakedown_checkers::model::ModelName;
use shakedown_checkers::{Budget, CheckOptions, Consistency, Level, Question, Subject, check, check_file};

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
         applied = \"applied\"\nexisted = \"existed\"\netag = \"etag\"\nif_etag = \"if_etag\"\noutcome = \"how\"\nstart = \"s\"\nend = \"e\"\n[set]\noutcome = \"ok\"\n"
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
fn a_missing_key_is_no_initial_value() {
    let put = "'f':'write','k':'x','v':1";
    let not_found = "'f':'read','k':'x','how':'not-found'";
    for settings in ["model = \"kv\"\nmissing = 0", "model = \"kv\"\ninitial = 0"] {
        assert_eq!(status_of(settings, &[put, not_found]), 1, "{settings}");
    }
    assert_eq!(status_of("model = \"kv\"\nmissing = 0", &[put, "'f':'delete','k':'x'", "'f':'read','k':'x','r':0"]), 0);
    assert_eq!(status_of("", &["'f':'increment','k':'x','v':1", not_found]), 1);
    assert_eq!(status_of("", &[not_found, "'f':'increment','k':'x','v':1"]), 0);
    assert_eq!(
        status_of("model = \"set\"", &["'f':'add','v':1", "'f':'read','how':'not-found'", "'f':'read','r':[1]"]),
        2
    );

    assert_eq!(status_of("missing = -1", &["'f':'increment','k':'x','r':1", "'f':'get','k':'y','r':-1"]), 0);
    assert_eq!(status_of("missing = -1", &["'f':'get','k':'x','r':-1,'existed':true"]), 1);
    let refused = ["'f':'cas','k':'x','v':[0,1],'applied':false", "'f':'get','k':'x','r':0"];
    assert_eq!(status_of("model = \"store\"\nmissing = 0", &refused), 0);
    assert_eq!(status_of("model = \"store\"\ninitial = 0", &refused), 1);

    let beside_first_keys = ["'f':'get','k':'y','r':0", "'f':'increment','k':'x','r':11"];
    assert_eq!(status_of("model = \"store\"\ninitial.x = 10", &beside_first_keys), 1);
    assert_eq!(status_of("model = \"store\"\ninitial.x = 10\nmissing = 0", &beside_first_keys), 0);
}

#[test]
fn a_proof_names_a_running_operation_that_may_have_the_wrong_answer() {
    let mapping = |model: &str| {
        let take = r#"{ process = "p", f = "f", value = "v", result = "r", start = "s", end = "e" }"#;
        format!("schema = \"shakedown/mapping/1\"\nmodel = \"{model}\"\ntake = {take}")
    };
    let history = |write: &str, slow: &str, quick: &str| {
        let record = |(start, value)| format!(r#"{{"p":0,"f":"{write}","v":{value},"s":{start}0,"e":{start}5}}"#);
        let writes = [(1, 1), (2, 2), (3, 2)].map(record);
        format!("{}\n{{\"p\":1,{slow},\"s\":38,\"e\":60}}\n{{\"p\":0,{quick},\"s\":40,\"e\":50}}\n", writes.join("\n"))
    };

    for (model, history) in [
        ("store", history("put", r#""f":"swap","v":1,"r":9"#, r#""f":"get","r":1"#)),
        ("fifo-queue", history("enqueue", r#""f":"dequeue","r":null"#, r#""f":"dequeue","r":2"#)),
    ] {
        let (status, printed) = command(&mapping(model), &history, &[]);
        assert!(status == 1 && printed.contains("unless the later answer of #"), "{printed}");
    }
}

#[test]
fn missing_excludes_an_initial_value() {
    let operations = ["'f':'put','k':'x','v':1", "'f':'get','k':'x','r':1"];
    assert_eq!(status_of("missing = 0", &operations), 0);
    assert_eq!(status_of("missing = 0\ninitial = 5", &operations), 2);
}

#[test]
fn a_store_refuses_parts_that_contradict_each_other() {
    let mapping = r#"
        schema = "shakedown/mapping/1"
        model = "store"
        take = { f = "f", key = "k", result = "r", existed = "existed", to = "to", through = "through", start = "s", end = "e" }
    "#;
    for (fields, expected) in [
        (r#""f":"scan","to":"b","through":"c","r":[]"#, "`to` or `through`"),
        (r#""f":"exists","k":"x","r":false,"existed":true"#, "`existed` beside the opposite result"),
    ] {
        let (status, printed) = command(mapping, &format!("{{\"s\":1,\"e\":2,{fields}}}\n"), &[]);
        assert!(status == 2 && printed.contains(expected), "{printed}");
    }
}

#[test]
fn an_undeclared_field_is_found_at_any_depth() {
    let deep = format!("{}1{}", r#"{"a":"#.repeat(120), "}".repeat(120));
    let record = format!(r#"{{"client":0,"op":"write","value":2,"status":"ok","start":3,"end":4,"more":{deep}}}"#);
    let (status, printed) = command(PLAIN, &format!("{WRITE}{record}\n"), &[]);
    assert!(status == 2 && printed.contains("`more.a.a"), "{printed}");
}

#[test]
fn only_a_mapping_judges_an_empty_previous_value_of_a_refusal() {
    let history = r#"{"client":0,"op":"put","key":"x","value":"a","start":1,"end":2}
{"client":0,"op":"put","key":"x","value":"b","if_value":"c","applied":false,"previous":null,"start":3,"end":4}
"#;
    let proposed = proposal(history);
    assert!(proposed.contains("`previous` of the refused write"), "{proposed}");
    assert_eq!(command(&proposed, history, &[]).0, 1);
}

#[test]
fn a_declared_result_is_judged_whatever_it_holds() {
    let previous = "results = { cas = \"previous\", put-if-absent = \"previous\" }";
    let put = "'f':'put','v':true";
    let cas = "'f':'cas','v':[false,true],'r':false";
    assert_eq!(status_of(previous, &[put, "'f':'cas','v':[true,false],'r':true", cas, "'f':'get','r':true"]), 0);
    assert_eq!(status_of(previous, &[put, cas]), 1);
    assert_eq!(status_of(previous, &[put, "'f':'put-if-absent','v':6,'r':null,'applied':false"]), 1);

    let winner = "'f':'put-if-absent','v':1,'r':1";
    for (result, status) in [(1, 0), (3, 1)] {
        let loser = format!("'f':'put-if-absent','v':2,'r':{result}");
        assert_eq!(status_of("results.put-if-absent = \"value\"", &[winner, &loser]), status);
    }
    assert_eq!(status_of("results.append = \"value\"", &["'f':'append','k':'x','v':'a','r':''"]), 1);

    let existed = "model = \"set\"\nresults.add = \"existed\"";
    let new = "'f':'add','v':1,'r':false";
    let known = "'f':'add','v':1,'r':true";
    assert_eq!(status_of(existed, &[new, known]), 0);
    assert_eq!(status_of(existed, &[known, new]), 1);
}

#[test]
fn a_default_stands_only_for_what_is_left_out() {
    let put = "'f':'put','v':1";
    assert_eq!(status_of("defaults.cas.applied = false", &[put, "'f':'cas','v':[1,2],'r':true", "'f':'get','r':2"]), 0);
    assert_eq!(status_of("defaults.cas.previous = 0", &[put, "'f':'cas','v':[1,2]"]), 1);
}

#[test]
fn a_write_that_timed_out_may_get_the_etag_of_its_value_again() {
    for (value, status) in [("a", 0), ("c", 1)] {
        let timed_out = format!("'f':'put','v':'{value}','how':'info'");
        let [first, second] = ["'f':'put','v':'a','etag':'ea'", "'f':'put','v':'b','etag':'eb'"];
        assert_eq!(status_of("", &[first, second, &timed_out, "'f':'put','v':'b','if_etag':'ea','etag':'eb'"]), status);
    }
}

#[test]
fn rules_are_not_dropped_for_the_log_of_jepsen() {
    let (format, log) =
        ("schema = \"shakedown/mapping/1\"\nformat = \"jepsen\"\n", "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n");
    assert_eq!(command(format, log, &[]).0, 0);

    let (status, printed) = command(&format!("{format}take.result = \"total\""), log, &[]);
    assert!(status == 2 && printed.contains("history.edn"), "{printed}");
}

#[test]
fn a_document_is_no_envelope() {
    let swapped = ["'f':'put','k':'a','v':1", "'f':'cas','k':'a','v':[1,{'value':2}],'applied':true"];
    let read = "'f':'get-many','v':['a'],'r':[{'value':2}]";
    assert_eq!(status_of("", &[swapped[0], swapped[1], read]), 0);
    assert_eq!(status_of("", &[swapped[0], swapped[1], "'f':'put','k':'a','v':2", read]), 1);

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
