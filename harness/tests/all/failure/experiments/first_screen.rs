//! Tells whether the story of a failure shows the step in which its planted defect took the wrong branch. The explainer
//! does not see that mark.

use serde_json::{Value as Json, json};
use shakedown_engine::catalogue::JudgedRun;
use shakedown_results::record::traffic::DEFECT_MARK;

const ROWS: u64 = 20;

/// `None` if the defect has left no mark. A step is all that a node does in one millisecond.
pub fn shows_the_defect(run: &JudgedRun) -> Option<bool> {
    let marks = run.trace().into_iter().filter(|line| line.event == DEFECT_MARK);
    let marks: Vec<Json> = marks.map(|line| json!([line.node, line.time])).collect();
    marks.first()?;

    let diagram = json!(run.explanation()?.diagram);
    assert!(!diagram["rows"].to_string().contains(DEFECT_MARK));

    let rows = list(&diagram["rows"]).filter(|row| row["rank"].as_u64() < Some(ROWS) && row["kind"] != "fault");
    Some(rows.filter(|row| row["is_unrelated"] != true).map(step_of).any(|step| marks.contains(&step)))
}

fn list(value: &Json) -> impl Iterator<Item = &Json> {
    value.as_array().into_iter().flatten()
}

/// A step belongs to the receiver of its message.
fn step_of(row: &Json) -> Json {
    match row["arrows"][0]["to"].as_str().or(row["lanes"][0].as_str()) {
        Some(name) if name.starts_with("process") => json!(["clients", row["at"]]),
        name => json!([name, row["at"]]),
    }
}
