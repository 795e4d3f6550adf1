//! The few variables that matter at a moment, with their values on each node.

use std::collections::{BTreeMap, HashMap};

use serde::{Deserialize, Serialize};

use crate::explain::diagram::scene::Scene;
use crate::explain::long_values::LongValues;
use crate::record::step::{Change, Step, variable};
use crate::record::traffic::{Instant, StateChange};
use crate::text::visible;

const MAX_ROWS: usize = 4;
/// The rows for what the moment itself has changed.
const CHANGED_ROWS: usize = 2;
const LONGEST_VALUE: usize = 48;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Variables {
    nodes: Vec<String>,
    pub rows: Vec<VariableRow>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct VariableRow {
    name: String,
    /// One for each node.
    pub cells: Vec<Cell>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Cell {
    value: String,
    /// The value before the moment, if the moment has changed it.
    #[serde(skip_serializing_if = "Option::is_none")]
    before: Option<String>,
}

impl Variables {
    pub(crate) fn nodes(&self) -> Vec<String> {
        self.nodes.iter().map(|node| visible(node)).collect()
    }
}

impl VariableRow {
    /// Long values keep the places in which they differ between the nodes, and from their earlier values.
    fn new(name: String, mut cells: Vec<Cell>) -> VariableRow {
        let texts = Vec::from_iter(cells.iter_mut().flat_map(|cell| cell.before.iter_mut().chain([&mut cell.value])));
        let values = LongValues::new(texts.iter().map(|text| String::clone(text)).collect());

        texts.into_iter().for_each(|text| *text = values.fitted(text, LONGEST_VALUE));
        VariableRow { name, cells }
    }

    pub(crate) fn name(&self) -> String {
        visible(&self.name)
    }
}

impl Cell {
    pub(crate) fn value(&self) -> String {
        visible(&self.value)
    }

    pub(crate) fn before(&self) -> Option<String> {
        self.before.as_deref().map(visible)
    }
}

/// A field, and a key if the field is a table.
type Name<'a> = (&'a str, &'a str);

/// The states of all nodes at an instant that only moves forward.
pub(crate) struct States<'a> {
    later: &'a [StateChange],
    /// A node whose process has ended has no values.
    nodes: BTreeMap<&'a str, HashMap<Name<'a>, &'a str>>,
    /// The last fields that have changed, the latest one first. Only a system without headlines needs them.
    recent: Vec<Name<'a>>,
    headlines: Vec<Name<'a>>,
}

impl<'a> States<'a> {
    pub(crate) fn new(scene: &Scene<'a>) -> States<'a> {
        let headlines = headline_variables(scene);
        States { later: &scene.traffic.states, nodes: BTreeMap::new(), recent: Vec::new(), headlines }
    }

    /// The changes of a step have the order after its own.
    pub(crate) fn advance_past(&mut self, step: Instant) {
        self.advance_before(Instant { order: step.order.saturating_add(2), ..step });
    }

    pub(crate) fn advance_before(&mut self, to: Instant) {
        let is_past = |change: &StateChange| (change.at, change.order) < (to.at, to.order);
        let (past, later) = self.later.split_at(self.later.iter().take_while(|change| is_past(change)).count());
        self.later = later;

        for change in past {
            let values = self.nodes.entry(&change.node).or_default();
            if change.fields.is_empty() {
                values.clear();
            }
            for [field, key, value] in change.fields.iter().rev() {
                let name = (&**field, &**key);
                values.insert(name, value);
                self.recent.retain(|known| *known != name);
                self.recent.insert(0, name);
                self.recent.truncate(MAX_ROWS);
            }
        }
    }

    /// `step` is the step of the moment, if it has one.
    pub(crate) fn variables(&self, scene: &Scene<'a>, step: Option<&'a Step>) -> Variables {
        // A twin has a column only while it runs.
        let is_shown =
            |node: &&&str| scene.record.nodes.iter().any(|own| own == **node) || !self.nodes[**node].is_empty();
        let nodes = Vec::from_iter(self.nodes.keys().filter(is_shown).copied());

        let row = |name: Name<'a>| {
            let cells = nodes.iter().map(|node| self.cell(scene, node, name, step));
            VariableRow::new(scene.names.apply(&variable(name.0, name.1)), cells.collect())
        };
        let rows = self.names(scene, step).into_iter().map(row).collect();
        Variables { nodes: nodes.into_iter().map(str::to_owned).collect(), rows }
    }

    /// The headlines that some node has, and what the step has changed.
    fn names(&self, scene: &Scene<'a>, step: Option<&'a Step>) -> Vec<Name<'a>> {
        let is_headline =
            |change: &Change| scene.traffic.headlines.iter().any(|headline| headline.field == change.field);
        let mut changes = Vec::from_iter(step.iter().flat_map(|step| &step.changes));
        changes.sort_by_key(|change| (!change.is_on_topic && !change.key.is_empty(), !is_headline(change)));
        let changed = Vec::from_iter(changes.iter().take(CHANGED_ROWS).map(|change| (change.field, &*change.key)));

        let usual = if scene.traffic.headlines.is_empty() { &self.recent } else { &self.headlines };
        let is_set = |name: &&Name<'a>| {
            self.nodes.values().any(|values| values.get(*name).is_some_and(|value| !value.is_empty()))
        };
        let mut names = Vec::from_iter(usual.iter().filter(is_set).filter(|name| !changed.contains(name)).copied());
        names.truncate(MAX_ROWS - changed.len().min(1));
        names.extend(changed);
        names.sort_by_key(|name| self.headlines.iter().position(|headline| headline == name).unwrap_or(usize::MAX));
        names
    }

    fn cell(&self, scene: &Scene<'a>, node: &str, name: Name<'a>, step: Option<&Step>) -> Cell {
        let words = |value: &str| scene.names.apply(if value.is_empty() { "nil" } else { value });
        let values = &self.nodes[node];
        if values.is_empty() {
            let reason = if scene.traffic.steps.is_empty() { "unknown" } else { "down" };
            return Cell { value: reason.to_owned(), before: None };
        }

        let changes = step.filter(|step| step.node == node && !step.is_twin).into_iter().flat_map(|step| &step.changes);
        let change = changes.into_iter().find(|change| (change.field, &*change.key) == name);
        let before = change.map(|change| words(change.before.as_deref().unwrap_or_default()));
        Cell { value: words(values.get(&name).copied().unwrap_or_default()), before }
    }
}

/// For each headline, its field or the row of its table on which the failure depends most closely.
pub(crate) fn headline_variables<'a>(scene: &Scene<'a>) -> Vec<Name<'a>> {
    let mut names = Vec::new();
    for headline in &scene.traffic.headlines {
        let name = (headline.field, closest_key(scene, headline.field).unwrap_or_default());
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

/// A row on the topic comes before any other, and one with a value, such as the entry of a write, before that of a read.
fn closest_key<'a>(scene: &Scene<'a>, field: &str) -> Option<&'a str> {
    let ranked = scene.traffic.steps.iter().filter(|step| step.rank.is_some() && !step.is_unrelated);
    let changes = ranked.flat_map(|step| step.changes.iter().map(move |change| (step.rank, change)));
    let own = changes.filter(|(_, change)| change.field == field);

    let has_value = |change: &Change| change.is_on_topic && change.subjects.iter().any(|(noun, _)| *noun == "value");
    own.min_by_key(|(rank, change)| (!change.is_on_topic, !has_value(change), *rank)).map(|(_, change)| &*change.key)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_at_the_end_of_a_long_value_is_shown() {
        let log = |last: u32| format!("{:?}", Vec::from_iter((100..130).chain([last])));
        let cells = vec![Cell { value: log(7), before: Some(log(8)) }, Cell { value: log(9), before: None }];

        let row = VariableRow::new("log".to_owned(), cells);

        assert_eq!(row.cells[0].before().as_deref(), Some("[100, 101, 102…, 128, 129, 8]"));
        assert_eq!(row.cells[0].value(), "[100, 101, 102…, 128, 129, 7]");
        assert_eq!(row.cells[1].value(), "[100, 101, 102…, 128, 129, 9]");
    }
}
