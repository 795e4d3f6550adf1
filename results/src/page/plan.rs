//! The plan as text. Long lists of client operations are omitted; `plan.json` contains them.

use serde_json::Value as Json;

use crate::explain::witness::FaultRow;
use crate::record::RunRecord;
use crate::text::{counted, grouped, visible};

/// The maximum number of characters shown.
const CHARACTERS: usize = 40_000;

/// The maximum number of list items shown.
const ITEMS: usize = 200;

/// The maximum number of operations shown. Shrunk plans usually have fewer.
const OPERATIONS: usize = 60;

/// The section of the page that shows the plan.
pub(crate) struct PlanSection {
    pub faults: Vec<FaultRow>,
    /// Faults of the original plan that the shrunk one doesn't need.
    pub left_out: Vec<FaultRow>,
    pub is_minimal: bool,
    pub text: String,
    pub text_left_out: String,
}

impl PlanSection {
    pub(crate) fn new(record: &RunRecord, plan: &Json) -> PlanSection {
        let (text, left_out) = shown(plan);
        PlanSection {
            faults: record.applied_faults.iter().map(FaultRow::from).collect(),
            left_out: record.shrunk.iter().flat_map(|shrunk| &shrunk.left_out).map(FaultRow::from).collect(),
            is_minimal: record.is_minimal(),
            text,
            text_left_out: left_out.join(" and "),
        }
    }
}

/// Returns the formatted plan, and descriptions of the omitted parts.
fn shown(plan: &Json) -> (String, Vec<String>) {
    let operations = |client: &Json| client["operations"].as_array().map_or(0, Vec::len);
    let planned: usize = plan["clients"].as_array().into_iter().flatten().map(operations).sum();
    let mut left_out = LeftOut { all: planned <= OPERATIONS, ..LeftOut::default() };
    let pruned = prune(plan, &mut left_out);
    let pretty = serde_json::to_string_pretty(&pruned).expect("a JSON value has only string keys");

    let mut notes = Vec::new();
    if left_out.operations > 0 {
        notes.push(format!("the {} planned operations of the clients", grouped(left_out.operations)));
    }
    if left_out.items > 0 {
        notes.push(format!("{} of long lists", counted(left_out.items, "item")));
    }

    let total = pretty.chars().count();
    let mut text = crate::text::prefix(&pretty, CHARACTERS).to_owned();
    if total > CHARACTERS {
        notes.push(format!("the last {}", counted((total - CHARACTERS) as u64, "character")));
        text.push('…');
    }
    (text.lines().map(visible).collect::<Vec<_>>().join("\n"), notes)
}

#[derive(Default)]
struct LeftOut {
    /// True if the plan is small enough to show its operations.
    all: bool,
    operations: u64,
    items: u64,
}

fn prune(value: &Json, left_out: &mut LeftOut) -> Json {
    match value {
        Json::Object(fields) => fields
            .iter()
            .map(|(name, value)| match value {
                Json::Array(items) if name == "operations" && !left_out.all => {
                    left_out.operations += items.len() as u64;
                    (name.clone(), Json::String(format!("{}: see plan.json", counted(items.len() as u64, "operation"))))
                }
                value => (name.clone(), prune(value, left_out)),
            })
            .collect(),
        Json::Array(items) => {
            let mut kept: Vec<Json> = items.iter().take(ITEMS).map(|item| prune(item, left_out)).collect();
            if items.len() > ITEMS {
                left_out.items += (items.len() - ITEMS) as u64;
                kept.push(Json::String(format!("{} more: see plan.json", grouped((items.len() - ITEMS) as u64))));
            }
            Json::Array(kept)
        }
        value => value.clone(),
    }
}
