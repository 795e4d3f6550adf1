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

#[test]
fn the_program_decides_each_step() {
    assert_says("", "0101", 0, &["flips: valid"]);
    assert_says("", "0110", 1, &["process 3 did call flip and got 1", "leaves a switch"]);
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
#[cfg_attr(not(long_tests), ignore = "waits ten seconds")]
fn a_model_that_hangs_is_ended() {
    assert_says(r#"*'"state":1'*) sleep 600;;"#, "01", 2, &["no answer for 10 s", r#""state":1"#]);
}
