//! Passes the fields that the mapping ignores to the survey.

use shakedown_history::internal::StoreFunction;
use shakedown_history::{EventType, Value};

use super::Proposer;
use super::catalogue::Leaf;
use super::function::Function;
use super::role::{Place, Role};
use super::survey::{Context, Counter, Objects, Standing};
use crate::formats::column::{Column, is_lookup};
use crate::formats::detail::Detail;
use crate::mapping::{NodeId, Phase, Slot, Tree};
use crate::question::{IGNORED, OpenQuestion, Stake};
use crate::words::Answer;

impl Proposer {
    /// Counts the unused leaves of a record in the survey, and returns the counter of each.
    pub(super) fn survey_rest(
        &mut self,
        function: &mut Function,
        phase: Phase,
        tree: &Tree<'_>,
        leaves: &[Leaf],
        at: usize,
    ) -> Vec<(NodeId, Counter)> {
        let best =
            |column| self.catalogue.filled(tree, leaves, Role::Of(column)).map(|leaf| tree[leaf.node].cell.text());
        let is_fault = best(Column::Process).is_some_and(|process| process == "nemesis");
        function.is_fault = is_fault;

        // A write without a condition that is not applied has failed.
        let has_condition = function.is_conditional()
            || leaves.iter().any(|leaf| matches!(leaf.role, Role::Detail(Detail::Condition(_))));
        let has_failed = phase == Phase::Ended(Answer::NotApplied) && !has_condition;

        let has_both_times = best(Column::Start).is_some() && best(Column::End).is_some();
        let record = Context {
            at,
            function: &function.name,
            event_type: if has_failed { EventType::Fail } else { phase.event_type() },
            object: best(Column::Key).as_deref().map(Objects::hash_of_text),
            states_outcome: function.states_outcome,
        };

        let mut counters = Vec::new();
        for leaf in leaves {
            let field = &self.catalogue.fields[leaf.field];
            let content = tree[leaf.node].cell.text();
            let standing = match leaf.role {
                // The nemesis may record anything.
                Role::None | Role::Ignored | Role::Remark if is_fault => Standing::Remark,
                Role::Ignored | Role::Remark => Standing::Remark,
                Role::Slot(Slot::Node) if tree[leaf.node].cell.is_nested() => Standing::Remark,
                Role::Of(Column::Duration) if has_both_times => Standing::Remark,
                // `get if_version=0` is padding.
                Role::Unsuited if tree[leaf.node].cell.is_zero() => continue,
                Role::None | Role::Unsuited => field.place.standing(),
                _ if self.is_displaced(function, leaf, tree, leaves) => Standing::Displaced,
                _ => continue,
            };

            let counter = self.survey.add(&field.path, standing, &content, &record);
            counters.push((leaf.node, counter));
        }

        if self.catalogue.is_full {
            let finding = "further fields were ignored, because there are too many to tell apart".to_owned();
            self.survey.ask(at, OpenQuestion::new(finding, "*", IGNORED, &[]).at_stake(Stake::Open, Stake::None));
        }
        self.doubt_amount(function, tree, leaves, at);
        counters
    }

    /// True if another field with another content has taken the slot of this one.
    fn is_displaced(&self, function: &Function, leaf: &Leaf, tree: &Tree<'_>, leaves: &[Leaf]) -> bool {
        let rival = match leaf.role {
            // In a flat lookup, `value` and `result` compete for the answer.
            Role::Of(Column::Value) if is_lookup(&function.name) && !function.has_input => {
                let result = self.catalogue.filled(tree, leaves, Role::Of(Column::Result));
                result.or_else(|| self.catalogue.filled(tree, leaves, leaf.role))
            }
            Role::Of(Column::Key | Column::Value | Column::Result) | Role::Detail(_) => {
                self.catalogue.filled(tree, leaves, leaf.role)
            }
            _ => None,
        };

        // Loggers write the version of their format as `v`.
        let cell = &tree[leaf.node].cell;
        rival.is_some_and(|rival| rival.node != leaf.node && tree[rival.node].cell.text() != cell.text())
            && !cell.is_zero()
            && self.catalogue.fields[leaf.field].path != "v"
    }

    /// The only number of an increment may also be its result: `op=incr value=5`.
    fn doubt_amount(&mut self, function: &Function, tree: &Tree<'_>, leaves: &[Leaf], at: usize) {
        // The number of an `add` is its amount or its element.
        let is_counting = function.of_store.is_some_and(StoreFunction::is_counting) && function.name != "add";
        if !is_counting || !self.has_operations || function.has_input {
            return;
        }

        if self.catalogue.best(tree, leaves, Role::Of(Column::Result)).is_none()
            && let Some(leaf) = self.catalogue.filled(tree, leaves, Role::Of(Column::Value))
            && let field = &self.catalogue.fields[leaf.field]
            && field.place == Place::Top
            && tree[leaf.node].cell.value().is_ok_and(|amount| amount > Value::Int(1))
            && self.renaming.within(&function.name, &field.path).is_none()
        {
            let subject = format!("{}:{}", function.name, field.path);
            let finding = format!("`{subject}` was taken as the amount");
            self.survey.ask(at, OpenQuestion::new(finding, &subject, "value", &["result"]));
        }
    }
}
