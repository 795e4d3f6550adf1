//! Histories from a coarse clock, compared with a brute force of the definition.

use serde_json::{Value as Json, json};

use super::{CheckOptions, Consistency, Level, Mapping, check_file, command, folder, shakedown};

const MAPPING: &str = r#"
schema = "shakedown/mapping/1"
take = { process = "who", f = "f", key = "key", value = "value", outcome = "how", start = "t0", end = "t1" }
"#;

#[derive(Clone)]
struct Call {
    client: usize,
    key: usize,
    is_write: bool,
    /// The written number, or the answer.
    value: Json,
    is_answered: bool,
    start: u64,
    end: u64,
}

/// The numbers that were written to each key.
type Store = [Vec<u64>; 2];

/// Performs a call, and returns the value that it should have.
fn perform(model: &str, call: &Call, store: &mut Store) -> Json {
    let written = &mut store[call.key];
    if call.is_write {
        written.extend(call.value.as_u64());
        return call.value.clone();
    }
    match model {
        "list-append" => json!(written),
        "string-kv" => json!(written.iter().map(|number| format!("{number};")).collect::<String>()),
        "stack" => json!(written.pop()),
        _ => json!(written.last()),
    }
}

/// Each client's calls are in their order. Some reads see an old store.
fn draw(model: &str, seed: u64) -> Vec<Call> {
    let mut rng = fastrand::Rng::with_seed(seed);
    let values = if model == "list-append" || rng.bool() { 100 } else { 3 };
    let mut free_from = vec![1; rng.usize(2..=3)];
    let mut stores = vec![Store::default()];
    let mut now = 1;

    let call = |nth: u64| {
        let client = rng.usize(..free_from.len());
        let start = free_from[client].max(now - u64::from(rng.u8(..4) == 0));
        now = now.max(start);
        let end = now + u64::from(rng.u8(..6) == 0);
        free_from[client] = end;

        let is_write = nth == 0 || nth < 8 && rng.bool();
        let is_answered = !is_write || rng.u8(..8) > 0;
        let mut call =
            Call { client, key: rng.usize(..2), is_write, value: json!(1 + nth % values), is_answered, start, end };
        let mut store = stores.last().unwrap().clone();
        call.value = perform(model, &call, &mut store);
        if rng.bool() {
            call.value = perform(model, &call, &mut rng.choice(&stores).unwrap().clone());
        }
        stores.push(store);
        call
    };
    (0..9).map(call).collect()
}

fn has_order(model: &str, left: &[Call], store: &Store, in_real_time: bool) -> bool {
    let may_be_first = |(at, call): (usize, &Call)| {
        let precedes = |(other_at, other): (usize, &Call)| {
            other.is_answered
                && (other.client == call.client && other_at < at || in_real_time && other.end < call.start)
        };
        let mut store = store.clone();
        !left.iter().enumerate().any(precedes)
            && perform(model, call, &mut store) == call.value
            && has_order(model, &[&left[..at], &left[at + 1..]].concat(), &store, in_real_time)
    };
    left.iter().all(|call| !call.is_answered) || left.iter().enumerate().any(may_be_first)
}

fn record(model: &str, call: &Call) -> String {
    let [read, write] = match model {
        "store" => ["get", "put"],
        "string-kv" => ["get", "append"],
        "stack" => ["pop", "push"],
        "list-append" => ["r", "append"],
        "rw-register" => ["r", "w"],
        _ => ["read", "write"],
    };
    let function = if call.is_write { write } else { read };
    let mut record = match model {
        "list-append" | "rw-register" => json!({"f": "txn", "value": [[function, call.key, call.value]]}),
        "string-kv" if call.is_write => json!({"f": function, "key": call.key, "value": format!("{};", call.value)}),
        _ => json!({"f": function, "key": call.key, "value": call.value}),
    };

    record["who"] = call.client.into();
    record["how"] = if call.is_answered { "ok" } else { "info" }.into();
    record["t0"] = call.start.into();
    record["t1"] = (call.is_answered || call.key == 0).then_some(call.end).into();
    format!("{record}\n")
}

fn compare_with_the_definition(seeds: u64) {
    let folder = folder();
    let file = folder.path().join("history");
    for (model, level) in [
        ("kv", Level::Linearizable),
        ("kv", Level::Sequential),
        ("store", Level::Linearizable),
        ("string-kv", Level::Linearizable),
        ("stack", Level::Linearizable),
        ("rw-register", Level::StrictSerializable),
        ("rw-register", Level::StrongSessionSerializable),
        ("list-append", Level::StrictSerializable),
    ] {
        let mut options = CheckOptions::default();
        options.reader = options.reader.with_mapping(Mapping::parse(MAPPING).unwrap());
        options.model = Some(model.to_owned());
        options.consistency = Some(Consistency::Level(level));
        options.strict = true;

        let mut passes = 0;
        for seed in 0..seeds {
            let calls = draw(model, seed);
            let history: String = calls.iter().map(|call| record(model, call)).collect();
            std::fs::write(&file, &history).unwrap();

            let is_valid = has_order(model, &calls, &Store::default(), level.is_about_real_time());
            let checked = check_file(&file, &options).unwrap_or_else(|error| panic!("{error}\n{history}"));
            let verdict = checked.verdict();
            assert_eq!(
                verdict.word(),
                if is_valid { "valid" } else { "invalid" },
                "{model}, {level:?}, {verdict:?}\n{history}"
            );
            passes += u64::from(is_valid);
        }
        assert!((seeds / 10..seeds * 9 / 10).contains(&passes), "{model}: {passes}");
    }
}

#[test]
fn verdicts_follow_the_definition() {
    compare_with_the_definition(150);
}

#[test]
#[ignore = "long"]
fn many_verdicts_follow_the_definition() {
    compare_with_the_definition(2_000);
}

fn table(rows: &str) -> String {
    format!("who,f,key,value,how,t0,t1\n{}\n", rows.replace(' ', "\n"))
}

pub fn check_rows(rows: &str, flags: &[&str]) -> (i32, String) {
    command(MAPPING, &table(rows), flags)
}

#[test]
fn ties_connect_keys_but_not_clients() {
    let rows = |x, y| format!("0,write,x,1,ok,1,2 1,write,y,1,ok,1,2 0,read,y,{y},ok,2,3 1,read,x,{x},ok,2,3");
    for flags in [&[][..], &["--follow", "--idle", "0.01"]] {
        let statuses = [rows("1", ""), rows("", "1"), rows("", "")].map(|rows| check_rows(&rows, flags).0);
        assert_eq!(statuses, [0, 0, 1]);
    }
}

#[test]
fn joined_and_converted_files_invent_no_order() {
    let folder = folder();
    let write = |name: &str, text: &[u8]| std::fs::write(folder.path().join(name), text).unwrap();
    write("m.toml", MAPPING.as_bytes());

    for (x, y, status) in [("1", "", 0), ("", "1", 0), ("", "", 1)] {
        let rows =
            [format!("0,write,x,1,ok,1,2 0,read,y,{y},ok,2,3"), format!("1,write,y,1,ok,1,2 1,read,x,{x},ok,2,3")];
        write("a", table(&rows[0]).as_bytes());
        write("b", table(&rows[1]).as_bytes());
        let joined = shakedown(folder.path(), &["check", "--mapping", "m.toml", "--join", "a", "b"]);
        assert_eq!(joined.status.code(), Some(status));

        write("both", table(&rows.join(" ")).as_bytes());
        write("events", &shakedown(folder.path(), &["check", "--mapping", "m.toml", "--as", "jsonl", "both"]).stdout);
        assert!(status == 1 || shakedown(folder.path(), &["check", "events"]).status.success());
    }
}

#[test]
fn an_invariant_sees_the_ties_of_each_client() {
    let rows = |one, other| format!("0,add,n,1,ok,1,2 1,add,n,1,ok,1,2 0,read,n,{one},ok,2,3 1,read,n,{other},ok,2,3");
    let flags = ["--model", "counter", "--consistency", "invariant"];
    assert_eq!([rows(1, 2), rows(0, 2), rows(2, 0)].map(|rows| check_rows(&rows, &flags).0), [0, 1, 1]);
}

#[test]
fn overlapping_answers_of_one_client_are_named() {
    let rows = "4,write,x,1,ok,1,6 4,write,x,2,ok,3,7 4,read,x,1,ok,8,9";
    for (flags, expected) in [(&[][..], 0), (&["--consistency", "read-your-writes"], 3), (&["--strict"], 2)] {
        let (status, output) = check_rows(rows, flags);
        assert_eq!(status, expected, "{output}");
        assert!(output.contains("client 4 in lines 2 and 3 overlap"), "{output}");
    }
}

#[test]
fn a_session_continues_after_a_write_without_an_answer() {
    for ending in ["info,1,", "info,1,5", "ok,1,99"] {
        let rows = |read| format!("0,write,x,1,{ending} 0,write,x,2,ok,2,3 0,read,x,{read},ok,3,4");
        let flags = ["--strict", "--consistency", "sequential"];
        assert_eq!([rows("1"), rows("2"), rows("")].map(|rows| check_rows(&rows, &flags).0), [0, 0, 1], "{ending}");
    }
}

#[test]
fn a_reduced_file_keeps_a_violation_of_ties() {
    let folder = folder();
    let rows = "0,write,x,1,ok,1,2 1,write,y,1,ok,1,2 0,read,y,,ok,2,3 1,read,x,,ok,2,3";
    check_rows(rows, &["--reduce", folder.path().join("proof.jsonl").to_str().unwrap()]);
    assert_eq!(shakedown(folder.path(), &["check", "proof.jsonl"]).status.code(), Some(1));
}

#[test]
fn an_invariant_sees_all_ties_of_a_client_at_once() {
    // Client 1 shares its first tie with a lower client, and its second with a higher one.
    let rows = "1,write,x,1,ok,1,2 1,write,x,2,ok,2,3 1,read,x,1,ok,3,4 \
                0,write,y,3,ok,1,2 0,write,y,4,ok,2,5 2,write,z,5,ok,1,3 2,write,z,6,ok,3,5";
    assert_eq!(check_rows(rows, &["--model", "staleness", "--max-versions", "0"]).0, 1);
}

#[test]
fn ties_of_several_clients_give_no_order_of_commits() {
    let history = r#"{"who":0,"f":"txn","value":[["w","y",1]],"how":"ok","t0":1,"t1":2}
{"who":1,"f":"txn","value":[["w","x",1]],"how":"ok","t0":1,"t1":2}
{"who":0,"f":"txn","value":[["w","z",1]],"how":"ok","t0":2,"t1":3}
{"who":1,"f":"txn","value":[["r","x",1]],"how":"ok","t0":2,"t1":3}
"#;
    let (status, output) = command(MAPPING, history, &["--order-by", "commit", "--consistency", "snapshot-isolation"]);
    assert_eq!(status, 3, "{output}");
}
