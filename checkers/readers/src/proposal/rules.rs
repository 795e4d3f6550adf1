//! Writes what the functions have shown as the rules of a mapping.

use std::cmp::Reverse;

use shakedown_history::internal::StoreFunction;

use super::Proposer;
use super::function::{Function, Naming, Treatment, Use};
use super::outcome::{Lack, Statement};
use super::role::Role;
use crate::formats::column::{Column, has_result, is_lookup};
use crate::formats::detail::{Detail, IF_VALUE};
use crate::mapping::{Mapping, Phase, Rule, Slot, Take, Test, WHOLE, quoted};
use crate::question::KEY_PART;
use crate::words::{Answer, truth_of};

const VALUE: Role = Role::Of(Column::Value);
const ERROR: Role = Role::Of(Column::Error);
const RESULT: Role = Role::Of(Column::Result);

/// A rule of one function, without the tests that recognise that function.
struct Owned<'f> {
    function: &'f Function,
    rule: Rule,
}

impl Proposer {
    /// Each function has rules of its own.
    pub(super) fn rules(&self) -> Mapping {
        self.rules_of(&self.functions)
    }

    /// The part of the mapping that decodes the records of one function. `None` if a record may match the rules of two.
    pub(super) fn rules_of_only(&self, function: usize) -> Option<Mapping> {
        let field_of = |function: &Function| match function.naming {
            Naming::Word { field, .. } => Some(field),
            _ => None,
        };
        let field = field_of(self.functions.get(function)?)?;
        let are_exclusive = self.functions.iter().all(|other| field_of(other) == Some(field));
        are_exclusive.then(|| self.rules_of(&self.functions[function..=function]))
    }

    fn rules_of(&self, functions: &[Function]) -> Mapping {
        let mut mapping = Mapping { tool: self.tool, ..Mapping::default() };
        mapping.rules.extend(self.outcome_rules(functions).into_iter().map(|owned| self.recognising(owned)));
        for function in functions {
            let rules = self.word_rules(function).into_iter().chain(self.field_rules(function));
            mapping.rules.extend(rules.map(|rule| self.recognising(Owned { function, rule })));

            if let Naming::Word { word, .. } = &function.naming
                && word.trim_start_matches(':') != function.name
            {
                mapping.functions.push((word.trim_start_matches(':').to_owned(), function.name.clone()));
            }
            if let Some(new) = self.renaming.of_result(&function.name)
                && !function.of_store.is_some_and(StoreFunction::is_read)
            {
                mapping.results.push((function.name.clone(), new.to_owned()));
            }
        }

        let times = self.catalogue.fields.iter().filter(|field| field.role.slot().is_some_and(Slot::is_time));
        mapping.units = times.filter_map(|field| Some((field.path.clone(), field.unit?))).collect();
        mapping.common.ignore.extend(self.catalogue.is_full.then(|| "*".to_owned()));
        if self.has_operations && self.functions.iter().flat_map(|one| &one.statements).any(needs_rule) {
            mapping.common.set.push((Slot::Outcome, quoted("ok")));
        }
        mapping
    }

    /// The same mapping as a person would write it: what all functions share stands once.
    pub(crate) fn tidy_mapping(&self) -> Mapping {
        let mut mapping = self.rules();
        let outcomes = self.outcome_rules(&self.functions);
        let mut of_functions = mapping.rules.split_off(outcomes.len());
        self.hoist(&mut of_functions, &mut mapping.common);

        mapping.rules.clear();
        for owned in &outcomes {
            let is_contested = |other: &Owned<'_>| other.rule.when == owned.rule.when && other.rule != owned.rule;
            let tests_outcome =
                |(path, _): &(String, Test)| self.has_only(path, |role| role.is_status() || role == ERROR);
            let only_states_outcome = !owned.rule.when.is_empty() && owned.rule.when.iter().all(tests_outcome);
            let is_of_all = only_states_outcome && owned.rule.ignore.is_empty() && !outcomes.iter().any(is_contested);
            let rule = owned.rule.clone();
            let rule = if is_of_all { rule } else { self.recognising(Owned { rule, ..*owned }) };
            if !mapping.rules.contains(&rule) {
                mapping.rules.push(rule);
            }
        }
        as_table_of_outcomes(&mut mapping, &|path| self.has_only(path, Role::is_status));

        let has_effect = |rule: &Rule| *rule != Rule { when: rule.when.clone(), ..Rule::default() };
        mapping.rules.extend(of_functions.into_iter().filter(has_effect));
        if self.has_noise && self.functions.iter().all(|function| matches!(function.naming, Naming::Word { .. })) {
            mapping.rules.insert(0, Rule { when: self.without_word(), skip: true, ..Rule::default() });
        }
        mapping.indexed()
    }

    /// True if a field has a role that passes this test wherever it has any.
    fn has_only(&self, path: &str, is_wanted: fn(Role) -> bool) -> bool {
        let uses = self.functions.iter().flat_map(|function| &function.uses);
        uses.filter(|one| self.catalogue.fields[one.field].path == path).all(|one| is_wanted(one.role))
    }

    /// Moves the entries that the last rule of every function has to the common rule.
    fn hoist(&self, rules: &mut [Rule], common: &mut Rule) {
        let has_function =
            |rule: &Rule| rule.take.iter().any(|take| take.slot == Slot::Function) || !rule.set.is_empty();
        let is_main =
            |rule: &Rule| self.functions.iter().any(|its| rule.when == self.tests_of(its)) && has_function(rule);
        let main: Vec<Rule> = rules.iter().filter(|rule| is_main(rule)).cloned().collect();
        let is_used = |path: &String| {
            let mut paths = rules.iter().flat_map(|rule| rule.take.iter().flat_map(|take| &take.paths));
            paths.any(|other| other == path)
        };
        let is_rivalled = |take: &Take| {
            let others = rules.iter().filter(|rule| !is_main(rule)).flat_map(|rule| &rule.take);
            others.into_iter().any(|other| other.slot == take.slot)
        };

        let is_of_all = |take: &&Take| main.iter().all(|rule| rule.take.contains(take)) && !is_rivalled(take);
        common.take = main.first().into_iter().flat_map(|rule| &rule.take).filter(is_of_all).cloned().collect();
        for path in main.iter().flat_map(|rule| &rule.ignore).filter(|path| !is_used(path)) {
            if !common.ignore.contains(path) {
                common.ignore.push(path.clone());
            }
        }

        for rule in rules.iter_mut().filter(|rule| is_main(rule)) {
            rule.take.retain(|take| !common.take.contains(take));
            rule.ignore.retain(|path| !common.ignore.contains(path));
        }
    }

    fn path(&self, field: usize) -> String {
        self.catalogue.fields[field].path.clone()
    }

    fn recognising(&self, Owned { function, rule }: Owned<'_>) -> Rule {
        Rule { when: [self.tests_of(function), rule.when].concat(), ..rule }
    }

    fn tests_of(&self, function: &Function) -> Vec<(String, Test)> {
        match &function.naming {
            Naming::Word { field, word } => vec![(self.path(*field), Test::is(word))],
            Naming::Field(field) => [vec![(self.path(*field), Test::Exists(true))], self.without_word()].concat(),
            Naming::Record | Naming::Lent => Vec::new(),
        }
    }

    fn without_word(&self) -> Vec<(String, Test)> {
        let mut tests = Vec::new();
        for function in &self.functions {
            if let Naming::Word { field, .. } = function.naming
                && let test = (self.path(field), Test::Present(false))
                && !tests.contains(&test)
            {
                tests.push(test);
            }
        }
        tests
    }

    /// A record has its own rule first, because that tests the most fields, and those most exactly.
    fn outcome_rules<'f>(&self, functions: &'f [Function]) -> Vec<Owned<'f>> {
        let statements = functions.iter().flat_map(|function| {
            function.statements.iter().filter(|one| needs_rule(one)).map(move |statement| (function, statement))
        });

        let mut statements: Vec<_> = statements.collect();
        statements.sort_by_key(|(_, statement)| {
            let exactness = statement.tests.iter().map(|(_, test)| match test {
                Test::Prefix(part) | Test::Contains(part) => part.len(),
                _ => 1 << 20,
            });
            Reverse((statement.tests.len(), statement.lacks.is_some(), exactness.sum::<usize>()))
        });
        statements
            .into_iter()
            .map(|(function, one)| Owned { function, rule: self.outcome_rule(function, one) })
            .collect()
    }

    fn outcome_rule(&self, function: &Function, statement: &Statement) -> Rule {
        let mut rule = Rule {
            when: statement.tests.iter().map(|(field, test)| (self.path(*field), test.clone())).collect(),
            set: vec![(Slot::Outcome, quoted(statement.phase.name()))],
            ignore: statement.ignored.iter().map(|field| self.path(*field)).collect(),
            ..Rule::default()
        };

        let (roles, test): (&[Role], _) = match statement.lacks {
            Some(Lack::End) => (&[Role::Of(Column::End), Role::Of(Column::Duration)], Test::Present(false)),
            Some(Lack::Answer(constant)) => {
                rule.set.push((Slot::Result, constant.to_owned()));
                (if function.has_input { &[RESULT] } else { &[RESULT, VALUE] }, Test::Exists(false))
            }
            None => return rule,
        };
        let is_tested = |one: &Use| statement.tests.iter().any(|(field, _)| *field == one.field);
        let is_around = |one: &Use| self.catalogue.fields[one.field].is_opened;
        let is_padded_value = |one: &Use| one.role == VALUE && one.treatment == Treatment::Padding;
        let lacking =
            function.uses.iter().filter(|one| roles.contains(&one.role) && !is_tested(one) && !is_padded_value(one));
        rule.when.extend(
            lacking.map(|one| (self.path(one.field), if is_around(one) { Test::Null(false) } else { test.clone() })),
        );
        rule
    }

    /// The rules for contents that mean something else than they say.
    fn word_rules(&self, function: &Function) -> Vec<Rule> {
        let mut rules = Vec::new();
        for one in function.uses.iter().filter(|one| one.treatment == Treatment::ByRole) {
            let field = &self.catalogue.fields[one.field];
            let instead = |test, set: Option<(Detail, bool)>| Rule {
                when: vec![(field.path.clone(), test)],
                set: set.into_iter().map(|(detail, truth)| (Slot::Detail(detail), truth.to_string())).collect(),
                ignore: vec![field.path.clone()],
                ..Rule::default()
            };

            match one.role {
                Role::Detail(IF_VALUE) if one.is_ever_empty && function.of_store != Some(StoreFunction::Cas) => {
                    let is_confirmed = self.renaming.within(&function.name, &field.path) == Some(IF_VALUE.name());
                    rules.push(if (field.is_shared || one.is_bare) && !is_confirmed {
                        instead(Test::Present(false), None)
                    } else {
                        instead(Test::Null(true), Some((Detail::Condition("if_absent"), true)))
                    });
                }
                Role::Detail(flag) => {
                    let renamed = |word: &String| Some((word.clone(), truth_of(self.renaming.new_name(word)?)?));
                    let words = one.words.iter().filter_map(renamed);
                    rules.extend(words.map(|(word, truth)| instead(Test::is(&word), Some((flag, truth)))));
                }
                Role::Blank
                    if field.is_opened
                        && function.uses.iter().any(|other| other.field == one.field && other.role != one.role) =>
                {
                    rules.push(instead(Test::OneOf(vec!["{}".to_owned(), "[]".to_owned()]), None));
                }
                _ => {}
            }
        }
        rules
    }

    /// An object that only some records have opened is taken whole by a second rule.
    fn field_rules(&self, function: &Function) -> Vec<Rule> {
        let mut uses: Vec<&Use> = function.uses.iter().collect();
        uses.sort_by_key(|one| (one.role != Role::New, one.role != RESULT, self.catalogue.fields[one.field].rank));

        let mut rules = [Rule::default(), Rule::default()];
        for one in uses {
            let field = &self.catalogue.fields[one.field];
            let has_slot = |other: &Use| other.field == one.field && other.role.slot().is_some();
            let is_outcome = one.role.is_status() || one.role == Role::Unknown;
            let rule = &mut rules[usize::from(field.is_opened)];

            match one.role.slot() {
                Some(slot) => {
                    rule.padding.extend((one.treatment == Treatment::Padding).then(|| field.path.clone()));
                    add_take(rule, self.slot_in(function, one, slot), self.part_of_key(one), &field.path);
                }
                None if one.role == Role::Data && field.rank > 0 => {}
                None if one.role == Role::Data => {
                    for slot in [Slot::Input, Slot::Output] {
                        add_take(rule, slot, Some(field.name.clone()), &field.path);
                    }
                }
                None if one.role != Role::Remark && function.uses.iter().any(has_slot) => {}
                None if is_outcome
                    || one.role == Role::Unsuited && !one.is_ever_set
                    || one.role == Role::Blank && field.is_opened =>
                {
                    rule.padding.extend((one.is_ever_empty || !is_outcome).then(|| field.path.clone()));
                }
                None if !rule.ignore.contains(&field.path) => rule.ignore.push(field.path.clone()),
                None => {}
            }
        }

        let [main, _] = &mut rules;
        let ignored = main.ignore.clone();
        main.take.iter_mut().for_each(|take| take.paths.retain(|path| !ignored.contains(path)));
        main.take.retain(|take| !take.paths.is_empty());
        match function.naming {
            Naming::Record => main.take.extend([Slot::Input, Slot::Output].map(|slot| Take::new(slot, WHOLE))),
            Naming::Field(_) if function.name != crate::renaming::RAW_CALL => {
                main.set.push((Slot::Function, quoted(&function.name)));
            }
            _ => {}
        }

        let order = |take: &Take| Slot::all().position(|slot| slot == take.slot);
        rules.iter_mut().for_each(|rule| rule.take.sort_by_key(order));
        rules.into_iter().filter(|rule| *rule != Rule::default()).collect()
    }

    /// The value of a flat read is its answer, unless it is the argument beside a result.
    fn slot_in(&self, function: &Function, one: &Use, slot: Slot) -> Slot {
        let is_flat =
            !function.has_input || self.catalogue.fields[one.field].rank == 0 && !self.path(one.field).contains('.');
        let may_answer = one.role == VALUE && self.has_operations && is_flat && function.name != "txn";
        let has_no_results = || {
            let takes_keys = function.of_store.is_some_and(|its| !its.has_one_key());
            let answers = |one: &Use| one.is_ever_set || one.first.as_deref().and_then(truth_of) == Some(false);
            has_result(&function.name) && !takes_keys && !function.uses_with(RESULT).any(answers)
        };
        if may_answer && (is_lookup(&function.name) || has_no_results()) { Slot::Result } else { slot }
    }

    fn part_of_key(&self, one: &Use) -> Option<String> {
        let has_parts = self.renaming.pairs().any(|(_, new)| new == KEY_PART);
        match one.role {
            Role::KeyPart => Some(self.path(one.field)),
            Role::Of(Column::Key) if has_parts => Some("key".to_owned()),
            _ => None,
        }
    }
}

/// False for a success that no field states.
fn needs_rule(statement: &Statement) -> bool {
    !statement.tests.is_empty() || statement.lacks.is_some() || statement.phase != Phase::Ended(Answer::Ok)
}

fn add_take(rule: &mut Rule, slot: Slot, part: Option<String>, path: &str) {
    match rule.take.iter_mut().find(|take| take.slot == slot && take.part == part) {
        Some(take) if take.paths.iter().any(|known| known == path) => {}
        Some(take) => take.paths.push(path.to_owned()),
        None => rule.take.push(Take { part, ..Take::new(slot, path) }),
    }
}

/// Replaces the last rules by `outcomes`, as far as each only compares the same field with one word.
fn as_table_of_outcomes(mapping: &mut Mapping, is_status: &dyn Fn(&str) -> bool) {
    let entry = |rule: &Rule| match (&rule.when[..], &rule.set[..]) {
        ([(path, Test::OneOf(words))], [(Slot::Outcome, name)])
            if rule.ignore.is_empty() && !words[0].starts_with(':') =>
        {
            Some((path.clone(), words[0].clone(), Phase::named(name.trim_matches('"'))?))
        }
        _ => None,
    };
    let Some((path, ..)) = mapping.rules.iter().rev().find_map(entry) else { return };
    let is_shadowed = mapping.rules.iter().any(|rule| rule.when.iter().all(|(tested, _)| *tested != path));
    if !is_status(&path) || is_shadowed {
        return;
    }

    for (_, word, phase) in mapping.rules.iter().filter_map(entry).filter(|(other, ..)| *other == path) {
        mapping.outcomes.extend((word != phase.name()).then_some((word, phase)));
    }
    mapping.rules.retain(|rule| entry(rule).is_none_or(|(other, ..)| other != path));
    mapping.common.take.push(Take::new(Slot::Outcome, &path));
}
