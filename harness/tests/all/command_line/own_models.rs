//! Tests of `check --model-command`, with models that need only a shell.

use super::{folder, shakedown, text};

/// A switch that answers with its state before the flip. `step` may replace that rule.
fn model(step: &str) -> String {
    format!(
        r#"while read -r line; do case $line in
            *'"init"'*) echo '{{"states":[0]}}';;
            *'"operation"'*) echo '{{}}';;
            *'"describe"'*) echo '{{"text":"a switch"}}';;
            {step}
            *'"state":0'*'"output":1'* | *'"state":1'*'"output":0'*) echo '{{"states":[]}}';;
            *'"state":0'*) echo '{{"states":[1]}}';;
            *) echo '{{"states":[0]}}';;
        esac; done"#
    )
}

/// Checks flips with these outputs, one after the other. `?` never returns.
#[track_caller]
fn assert_says(step: &str, outputs: &str, status: i32, parts: &[&str]) {
    let flip = |(call, output): (u32, char)| match output {
        '?' => format!(r#"{{"ClientId":{call},"Input":"flip","Call":{call}0}}"#),
        _ => format!(r#"{{"ClientId":{call},"Input":"flip","Call":{call}0,"Output":{output},"Return":{call}5}}"#),
    };
    let folder = folder();
    std::fs::write(folder.path().join("flips"), Vec::from_iter((1..).zip(outputs.chars()).map(flip)).join("\n"))
        .unwrap();

    let output = shakedown(folder.path(), &["check", "--model-command", &model(step), "--report", "pages", "flips"]);
    let said = [text(&output.stdout), text(&output.stderr)].concat();
    assert!(output.status.code() == Some(status) && parts.iter().all(|part| said.contains(part)), "{said}");
}

/// The exit status and all output for a file.
fn checked(model: &str, file: &str, options: &[&str]) -> (Option<i32>, String) {
    let folder = folder();
    std::fs::write(folder.path().join("history"), file).unwrap();
    let output = shakedown(folder.path(), &[&["check", "--model-command", model, "history"], options].concat());
    (output.status.code(), [text(&output.stdout), text(&output.stderr)].concat())
}

/// Accepts everything, and shows each step on standard error.
fn showing() -> String {
    model(r#"*'"step"'*) echo "$line" >&2; echo '{"states":[0]}';;"#)
}

#[test]
fn the_program_gets_all_that_is_no_client_and_no_time() {
    let record = r#"{"client":0,"op":"extend","session":"s1","duration":30,"start":1,"end":2}"#;
    let (_, said) = checked(&showing(), record, &[]);
    assert!(said.contains(r#""input":{"duration":30,"op":"extend","session":"s1"}"#), "{said}");

    let events = r#"{:process 0 :type :invoke :f :read :value [1 nil]} {:process 0 :type :ok :f :read :value [9 2]}"#;
    let (_, said) = checked(&showing(), events, &[]);
    assert!(said.contains(r#""input":{"f":"read","value":[1,null]},"output":[9,2]"#), "{said}");
}

#[test]
fn an_answer_beside_the_value_of_an_event_is_a_question() {
    let acquire = |token| {
        let event = r#"{"process":0,"f":"acquire","value":null,"type":"#;
        format!("{event}\"invoke\"}}\n{event}\"ok\",\"token\":{token}}}\n")
    };
    let (status, said) = checked(&showing(), &[acquire(7), acquire(3)].concat(), &[]);
    assert!(status == Some(2) && said.contains("`token` was ignored, but your model"), "{said}");
}

/// Switches with their names as partitions. The flips of each overlap in pairs, of which the later one comes first.
fn switches(wrong: &[(u32, u32)]) -> (String, String) {
    let partition = r#"*'"operation"'*) name=${line#*'"input":'}; echo "{\"partition\":${name%%,*}}";;"#;
    let flip = |(switch, nth): (u32, u32)| {
        let output = (nth + 1 + u32::from(wrong.contains(&(switch, nth)))) % 2;
        let call = nth / 2 * 10 + nth % 2;
        let client = 2 * switch + nth % 2;
        format!(r#"{{"ClientId":{client},"Input":{switch},"Call":{call},"Output":{output},"Return":{}}}"#, call + 5)
    };

    let flips = (0..4).flat_map(|switch| (0..10).map(move |nth| (switch, nth)));
    (model("").replace(r#"*'"operation"'*) echo '{}';;"#, partition), Vec::from_iter(flips.map(flip)).join("\n"))
}

#[test]
fn partitions_are_judged_alone_and_all_wrong_operations_are_listed() {
    let (model, file) = switches(&[]);
    assert_eq!(checked(&model, &file, &[]).0, Some(0));

    let (model, file) = switches(&[(1, 9), (3, 9)]);
    let (status, said) = checked(&model, &file, &["--all"]);
    assert!(status == Some(1) && said.contains("wrong operations: 2"), "{said}");
}

#[test]
fn a_reduced_history_shows_the_violation_in_both_formats() {
    let (model, file) = switches(&[(2, 5)]);
    let kept = folder();
    for name in ["small.jsonl", "small.edn"] {
        let small = kept.path().join(name);
        checked(&model, &file, &["--reduce", small.to_str().unwrap()]);
        let (status, said) = checked(&model, &std::fs::read_to_string(small).unwrap(), &[]);
        assert!(status == Some(1) && said.contains("on key 2"), "{said}");
    }
}

#[test]
fn the_program_decides_each_step() {
    assert_says("", "0101", 0, &["flips: valid"]);
    assert_says("", "0110", 1, &["client 3 did call flip and got 1", "leaves a switch"]);
}

#[test]
fn a_call_without_a_return_may_take_effect_once() {
    assert_says("", "0?1", 0, &[]);
    assert_says("", "0?0", 0, &[]);
    assert_says("", "0?00", 1, &[]);
}

#[test]
fn a_step_may_have_several_next_states() {
    let sticky = r#"*'"state":0'*'"output":0'*) echo '{"states":[0,1]}';;"#;
    assert_says(sticky, "00010", 0, &[]);
    assert_says(sticky, "00011", 1, &[]);
}

#[test]
fn a_broken_model_is_an_error_with_its_step() {
    let step = r#""state":1,"input":"flip","output":1"#;
    assert_says(r#"*'"state":1'*) exit 7;;"#, "01", 2, &["the model ended", step]);
    assert_says(r#"*'"state":1'*) echo debugging;;"#, "01", 2, &["answered `debugging`", step]);
    assert_says(r#"*) n=$((n + 1)); echo "{\"states\":[$n]}";;"#, "01", 2, &["contradicts itself", "flip"]);
}

#[test]
#[ignore = "waits ten seconds"]
fn a_model_that_hangs_is_ended() {
    assert_says(r#"*'"state":1'*) sleep 600;;"#, "01", 2, &["no answer for 10 s", r#""state":1"#]);
}

const FLIP: &str = r#"{"ClientId":0,"Input":"flip","Call":1,"Output":0,"Return":2}"#;

#[test]
fn a_partition_that_varies_is_a_contradiction() {
    let varying =
        model("").replace(r#"'"operation"'*) echo '{}'"#, r#"'"operation"'*) n=$((n + 1)); echo "{\"partition\":$n}""#);
    let (status, said) = checked(&varying, FLIP, &[]);
    assert!(status == Some(2) && said.contains("another partition"), "{said}");
}

#[test]
fn a_limit_ends_the_questions_without_a_verdict() {
    let slow = model(r#"*'"step"'*) sleep 1; echo step >&2; echo '{"states":[]}';;"#);
    let concurrent = (0..20).map(|nth| FLIP.replace(":0,", &format!(":{nth},")));

    let (status, said) = checked(&slow, &Vec::from_iter(concurrent).join("\n"), &["--max-seconds", "0.5"]);
    assert!(status == Some(3) && said.contains("its time ran out") && said.matches("step\n").count() < 10, "{said}");
}

#[test]
fn an_answer_is_not_hidden_from_the_model_in_silence() {
    let (status, said) = checked(&showing(), &format!("{FLIP}\n{}", FLIP.replace(r#"0,"Return":2"#, "1")), &[]);
    assert!(status == Some(2) && said.contains("--rename no-end=info"), "{said}");

    let record = |field: &str| format!(r#"{{"client":0,"op":"log",{field},"start":1,"end":2}}"#);
    let file = [record(r#""type":"info""#), record(r#""type":"warning""#).replace(r#""client":0"#, r#""client":1"#)];
    let (status, said) = checked(&showing(), &file.join("\n"), &[]);
    assert!(status == Some(2) && said.contains("--rename type=status"), "{said}");

    let refusal = record(r#""error":"quota exceeded, retry after timeout""#);
    let (_, said) = checked(&showing(), &refusal, &[]);
    assert!(said.contains("was taken as no answer"), "{said}");
    let (_, said) = checked(&showing(), &refusal, &["--rename", "quota exceeded=ok"]);
    assert!(said.contains(r#""output":{"error":"quota"#), "{said}");
}
