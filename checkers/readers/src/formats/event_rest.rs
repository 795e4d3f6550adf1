//! The fields of an event beyond Jepsen's. Each becomes a detail of a store, or goes to the survey.

use std::borrow::Cow;

use shakedown_history::EventType;
use shakedown_history::internal::StoreFunction;

use super::batch::Batch;
use super::detail::{ARGUMENT, Detail, Details, IF_VALUE, RESULT, is_empty_or_false, names_argument};
use super::event_field::Field;
use super::extras::Extra;
use super::names::Name;
use crate::problem::Problem;
use crate::question::IGNORED;
use crate::records::{Cell, Field as _, Named};
use crate::renaming::{Renaming, Target};
use crate::survey::{Context, Standing, Survey};
use crate::words::Answer;

/// The number of objects around a field. Deeper ones count as one field.
const DEPTH: usize = 4;

struct Spare<'r> {
    /// As the source writes it.
    path: Cow<'r, str>,
    /// The name that gives it a meaning, if any.
    name: Cow<'r, str>,
    is_renamed: bool,
    cell: Cell<'r>,
    standing: Standing,
    /// True for a field at the top of an event, without a meaning there.
    is_unknown: bool,
    is_detail: bool,
}

impl<'r> Spare<'r> {
    fn of(named: &Named<'r>) -> Spare<'r> {
        Spare {
            path: named.old.as_ref().unwrap_or(&named.name).clone(),
            name: named.name.clone(),
            is_renamed: named.old.is_some(),
            cell: named.cell.clone(),
            standing: if named.name == IGNORED { Standing::Dismissed } else { Standing::Beside },
            is_unknown: false,
            is_detail: false,
        }
    }

    /// True if the field will be unused in all events of this function and type.
    fn stays_unused(&self, target: Target) -> bool {
        self.is_unknown && !(self.is_detail && target == Target::Store) && Field::named(&self.name).is_none()
    }
}

#[derive(Default)]
pub(super) struct Rest<'r>(Vec<Spare<'r>>);

impl<'r> Rest<'r> {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, named: &Named<'r>) {
        self.0.push(Spare::of(named));
    }

    pub fn add_unknown(&mut self, named: &Named<'r>) {
        self.0.push(Spare { is_unknown: true, ..Spare::of(named) });
    }

    pub fn add_argument(&mut self, outer: &str, named: Named<'r>, renaming: &Renaming) {
        // A field that is renamed by its path is among the outer ones.
        let path = format!("{outer}.{}", named.name);
        if renaming.new_name(&path).is_none() {
            self.0.push(Spare { path: path.into(), standing: Standing::InRequest, ..Spare::of(&named) });
        }
    }

    /// Replaces each object by its fields if one of them is renamed for this function: `delete:reply.count=existed`.
    fn open_renamed(&mut self, function: &str, renaming: &Renaming) {
        let inner_of = |spare: &Spare<'r>| {
            let is_wanted = spare.cell.is_nested() && renaming.reaches_into(&format!("{function}:{}", spare.path));
            if is_wanted { spare.cell.fields() } else { None }
        };

        while !renaming.is_empty()
            && let Some((at, inner)) = self.0.iter().enumerate().find_map(|(at, spare)| Some((at, inner_of(spare)?)))
        {
            let outer = self.0.remove(at);
            for Named { name, cell, .. } in inner {
                let path = format!("{}.{name}", outer.path);
                if renaming.new_name(&path).is_none() {
                    self.0.push(Spare {
                        name: "".into(),
                        standing: outer.standing,
                        ..Spare::of(&Named::new(path, cell))
                    });
                }
            }
        }
    }

    /// Takes the details that say nothing here, and for a store the others too.
    pub fn details(&mut self, name: &str, event_type: EventType, renaming: &Renaming) -> Result<Details, Problem> {
        self.open_renamed(name, renaming);

        let mut details = Details::default();
        for mut spare in std::mem::take(&mut self.0) {
            let new = renaming.within(name, &spare.path).filter(|new| spare.path != "result" || *new == IGNORED);
            if new == Some(IGNORED) {
                spare.standing = Standing::Dismissed;
            }

            let function = StoreFunction::named(name);
            let Some((function, detail)) =
                function.and_then(|function| Some((function, detail_of(new.unwrap_or(&spare.name), function)?)))
            else {
                self.0.push(spare);
                continue;
            };

            let text = spare.cell.text();
            // After `delete:tag=result`, a word may say whether the write was applied.
            if detail == RESULT
                && new.is_some()
                && renaming.target == Target::Store
                && event_type == EventType::Ok
                && let Some(answer @ (Answer::Ok | Answer::NotApplied | Answer::NotFound)) =
                    renaming.outcome_of_result(&text)
            {
                details.add_outcome(answer, function);
                continue;
            }

            let is_unset = is_empty_or_false(&text);
            let says_nothing = match detail {
                _ if !detail.suits(function) => is_unset,
                Detail::Answer(_) if event_type != EventType::Ok => is_unset || event_type != EventType::Invoke,
                Detail::Answer("previous" | "result") => false,
                Detail::Condition("if_absent" | "if_present") => is_unset,
                IF_VALUE => text.is_empty() && spare.cell.is_bare() && function != StoreFunction::Cas,
                _ => text.is_empty(),
            };
            let fits = detail.suits(function) && (event_type == EventType::Ok || !matches!(detail, Detail::Answer(_)));
            if says_nothing
                || fits
                    && renaming.target == Target::Store
                    && details.add_renamed(detail, spare.cell.value()?, renaming)
            {
                continue;
            }

            spare.is_detail = true;
            if fits && renaming.target == Target::Plain {
                spare.standing = detail.standing(spare.standing, spare.is_renamed);
            }
            if detail == RESULT {
                spare.path = format!("{name}:{}", spare.path).into();
            }
            self.0.push(spare);
        }
        Ok(details)
    }

    pub fn dismiss(&self, at: usize, survey: &mut Survey) {
        self.0.iter().for_each(|spare| survey.dismiss(&spare.path, at));
    }

    pub fn account(&self, function: Name, context: &Context<'_>, batch: &mut Batch) {
        let Batch { survey, extras, renaming, .. } = batch;
        for spare @ Spare { path, cell, standing, is_detail, .. } in &self.0 {
            if cell.is_nested() {
                add_leaves(path, cell, *standing, context, renaming, survey);
            } else {
                let slot = survey.add(path, *standing, &cell.text(), context);
                if spare.stays_unused(renaming.target) {
                    extras.learn(function, context.event_type, path, Extra { slot, is_detail: *is_detail });
                }
            }
        }
    }
}

fn detail_of(name: &str, function: StoreFunction) -> Option<Detail> {
    match (name, function) {
        ("result", _) if !function.is_read() => Some(RESULT),
        ("old" | "from", StoreFunction::Cas) => Some(IF_VALUE),
        ("new" | "to", StoreFunction::Cas) => Some(ARGUMENT),
        _ if names_argument(name, function) => Some(ARGUMENT),
        _ => Detail::named(name),
    }
}

fn add_leaves(
    path: &str,
    cell: &Cell<'_>,
    standing: Standing,
    context: &Context<'_>,
    renaming: &Renaming,
    survey: &mut Survey,
) {
    let may_open = matches!(standing, Standing::Beside | Standing::InRequest) && path.matches('.').count() < DEPTH;
    let Some(inner) = cell.fields().filter(|inner| may_open && !inner.is_empty()) else {
        survey.add(path, standing, &cell.text(), context);
        return;
    };

    for Named { name, cell, .. } in inner {
        let path = format!("{path}.{name}");
        if renaming.new_name(&path).is_none() {
            add_leaves(&path, &cell, standing, context, renaming, survey);
        }
    }
}
