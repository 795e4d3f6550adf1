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

    /// The mapping for these functions. The rules for outcomes come first, which `tidy_mapping` relies on.
    fn rules_of(&self, functions: &[Function]) -> Mapping {
        let mut mapping = Mapping { tool: self.tool, ..Mapping::default() };
        mapping.rules.extend(self.outcome_rules(functions).into_iter().map(|owned| self.recognising(owned)));
        for function in functions {
            let rules = self.word_rules(function).into_iter().chain(self.field_rules(function));
            mapping.rules.extend(rules.map(|rule| self.recognising(Owned { function, rule })));

            // `functions` translates a word such as `PUT`, and `results` holds `put:result=previous`.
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
        // Once some rule sets an outcome, the records that state none need one too.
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

        // The rules for outcomes are written again, without the test of their function where all functions agree.
        mapping.rules.clear();
        for owned in &outcomes {
            let mut rule = owned.rule.clone();
            if !self.suits_all_functions(&rule, &outcomes) {
                rule = self.recognising(Owned { rule, ..*owned });
            }
            if !mapping.rules.contains(&rule) {
                mapping.rules.push(rule);
            }
        }
        as_table_of_outcomes(&mut mapping, &|path| self.has_only(path, Role::is_status));

        // Hoisting may have left only the tests of a rule.
        let has_effect = |rule: &Rule| *rule != Rule { when: rule.when.clone(), ..Rule::default() };
        mapping.rules.extend(of_functions.into_iter().filter(has_effect));
        // A logger's messages name no function, and would be errors under a declared mapping.
        if self.has_noise && self.functions.iter().all(|function| matches!(function.naming, Naming::Word { .. })) {
            mapping.rules.insert(0, Rule { when: self.without_word(), skip: true, ..Rule::default() });
        }
        mapping.indexed()
    }

    /// True if a rule only translates an outcome, and no function translates the same contents in another way.
    fn suits_all_functions(&self, rule: &Rule, outcomes: &[Owned<'_>]) -> bool {
        !rule.when.is_empty()
            && rule.when.iter().all(|(path, _)| self.has_only(path, |role| role.is_status() || role == ERROR))
            && rule.ignore.is_empty()
            && !outcomes.iter().any(|other| other.rule.when == rule.when && other.rule != *rule)
    }

    /// True if a field has a role that passes this test wherever it has any.
    fn has_only(&self, path: &str, is_wanted: fn(Role) -> bool) -> bool {
        let uses = self.functions.iter().flat_map(|function| &function.uses);
        uses.filter(|one| self.catalogue.fields[one.field].path == path).all(|one| is_wanted(one.role))
    }

    /// Moves the entries that the last rule of every function has to the common rule.
    fn hoist(&self, rules: &mut [Rule], common: &mut Rule) {
        let (main, others): (Vec<&Rule>, Vec<&Rule>) = rules.iter().partition(|rule| self.is_main(rule));

        // A slot that another rule fills too stays, because the common rule comes last and would lose it.
        let takes = main.first().into_iter().flat_map(|rule| &rule.take);
        let shared = takes.filter(|take| main.iter().all(|rule| rule.take.contains(take)));
        common.take = shared.filter(|take| !others.iter().any(|rule| fills(rule, take.slot))).cloned().collect();

        for path in main.iter().flat_map(|rule| &rule.ignore) {
            let is_taken = rules.iter().flat_map(|rule| &rule.take).any(|take| take.paths.contains(path));
            if !is_taken && !common.ignore.contains(path) {
                common.ignore.push(path.clone());
            }
        }

        for rule in rules.iter_mut().filter(|rule| self.is_main(rule)) {
            rule.take.retain(|take| !common.take.contains(take));
            rule.ignore.retain(|path| !common.ignore.contains(path));
        }
    }

    /// True for the rule that applies to all records of a function, and gives them that function.
    fn is_main(&self, rule: &Rule) -> bool {
        self.functions.iter().any(|function| rule.when == self.tests_of(function))
            && (fills(rule, Slot::Function) || !rule.set.is_empty())
    }

    fn path(&self, field: usize) -> String {
        self.catalogue.fields[field].path.clone()
    }

    /// The rule with the tests for its function in front.
    fn recognising(&self, Owned { function, rule }: Owned<'_>) -> Rule {
        Rule { when: [self.tests_of(function), rule.when].concat(), ..rule }
    }

    /// The tests by which a record has this function.
    fn tests_of(&self, function: &Function) -> Vec<(String, Test)> {
        match &function.naming {
            Naming::Word { field, word } => vec![(self.path(*field), Test::is(word))],
            Naming::Field(field) => [vec![(self.path(*field), Test::Exists(true))], self.without_word()].concat(),
            Naming::Record | Naming::Lent => Vec::new(),
        }
    }

    /// The tests for a record that names no function: each field that may hold one is missing or empty.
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
                // Any other test is more exact than a part of a text.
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

        // A rule for records that lack a part must not match those that have it.
        let (roles, test): (&[Role], _) = match statement.lacks {
            Some(Lack::End) => (&[Role::Of(Column::End), Role::Of(Column::Duration)], Test::Present(false)),
            Some(Lack::Answer(constant)) => {
                rule.set.push((Slot::Result, constant.to_owned()));
                (if function.has_input { &[RESULT] } else { &[RESULT, VALUE] }, Test::Exists(false))
            }
            None => return rule,
        };

        for one in function.uses.iter().filter(|one| roles.contains(&one.role)) {
            let is_tested = statement.tests.iter().any(|(field, _)| *field == one.field);
            let is_padded_value = one.role == VALUE && one.treatment == Treatment::Padding;
            if is_tested || is_padded_value {
                continue;
            }

            // An object may be there without the part in it, so only a null in its place is ruled out.
            let field = &self.catalogue.fields[one.field];
            rule.when.push((field.path.clone(), if field.is_opened { Test::Null(false) } else { test.clone() }));
        }
        rule
    }

    /// The rules for contents that mean something else than they say.
    fn word_rules(&self, function: &Function) -> Vec<Rule> {
        let mut rules = Vec::new();
        for one in function.uses.iter().filter(|one| one.treatment == Treatment::ByRole) {
            let field = &self.catalogue.fields[one.field];
            match one.role {
                Role::Detail(IF_VALUE) if one.is_ever_empty && function.of_store != Some(StoreFunction::Cas) => {
                    rules.push(self.rule_for_empty_expectation(function, one));
                }
                // `mode=NX`, with `--rename mode=if_absent,NX=true`
                Role::Detail(flag) => rules.extend(one.words.iter().filter_map(|word| {
                    let truth = truth_of(self.renaming.new_name(word)?)?;
                    Some(setting_flag(&field.path, Test::is(word), flag, truth))
                })),
                // `"args":[]`, if other records have something to take in that field
                Role::Blank if field.is_opened && has_other_role(function, one) => {
                    rules.push(ignoring(&field.path, Test::OneOf(vec!["{}".to_owned(), "[]".to_owned()])));
                }
                _ => {}
            }
        }
        rules
    }

    /// An empty expected value asks for a missing key, unless the layout forces every record to have the field.
    fn rule_for_empty_expectation(&self, function: &Function, one: &Use) -> Rule {
        let field = &self.catalogue.fields[one.field];
        let is_confirmed = self.renaming.within(&function.name, &field.path) == Some(IF_VALUE.name());
        if (field.is_shared || one.is_bare) && !is_confirmed {
            ignoring(&field.path, Test::Present(false))
        } else {
            setting_flag(&field.path, Test::Null(true), Detail::Condition("if_absent"), true)
        }
    }

    /// The rules that take the fields of a function. An object that only some records have opened is taken whole by a
    /// second rule.
    fn field_rules(&self, function: &Function) -> Vec<Rule> {
        let mut uses: Vec<&Use> = function.uses.iter().collect();
        // Of several paths for a slot the first counts, so `new` and `result` come before `value`.
        uses.sort_by_key(|one| (one.role != Role::New, one.role != RESULT, self.catalogue.fields[one.field].rank));

        let mut main = Rule::default();
        let mut of_objects = Rule::default();
        for one in uses {
            let rule = if self.catalogue.fields[one.field].is_opened { &mut of_objects } else { &mut main };
            self.add_use(rule, function, one);
        }

        main.take.iter_mut().for_each(|take| take.paths.retain(|path| !main.ignore.contains(path)));
        main.take.retain(|take| !take.paths.is_empty());

        // Without a word for its function, a record is a raw call, or gets its function as a constant.
        match function.naming {
            Naming::Record => main.take.extend([Slot::Input, Slot::Output].map(|slot| Take::new(slot, WHOLE))),
            Naming::Field(_) if function.name != crate::renaming::RAW_CALL => {
                main.set.push((Slot::Function, quoted(&function.name)));
            }
            _ => {}
        }

        let mut rules = vec![main, of_objects];
        rules.retain(|rule| *rule != Rule::default());
        for rule in &mut rules {
            rule.take.sort_by_key(|take| Slot::all().position(|slot| slot == take.slot));
        }
        rules
    }

    /// Makes a rule take a field, treat it as padding, or ignore it.
    fn add_use(&self, rule: &mut Rule, function: &Function, one: &Use) {
        let field = &self.catalogue.fields[one.field];
        if let Some(slot) = one.role.slot() {
            if one.treatment == Treatment::Padding {
                rule.padding.push(field.path.clone());
            }
            add_take(rule, self.slot_in(function, one, slot), self.part_of_key(one), &field.path);
            return;
        }

        let has_slot = |other: &Use| other.field == one.field && other.role.slot().is_some();
        match one.role {
            // The model gets the whole record, so only a renamed field needs an entry.
            Role::Data if field.rank > 0 => {}
            Role::Data => {
                for slot in [Slot::Input, Slot::Output] {
                    add_take(rule, slot, Some(field.name.clone()), &field.path);
                }
            }
            // Other records of the function have a use for this field.
            role if role != Role::Remark && function.uses.iter().any(has_slot) => {}
            // The rules for outcomes test such a field, but none matches an empty one.
            role if role.is_status() || role == Role::Unknown => {
                rule.padding.extend(one.is_ever_empty.then(|| field.path.clone()));
            }
            Role::Unsuited if !one.is_ever_set => rule.padding.push(field.path.clone()),
            // An empty object or list
            Role::Blank if field.is_opened => rule.padding.push(field.path.clone()),
            _ if !rule.ignore.contains(&field.path) => rule.ignore.push(field.path.clone()),
            _ => {}
        }
    }

    /// The value of a flat read is its answer, unless it is the argument beside a result.
    fn slot_in(&self, function: &Function, one: &Use, slot: Slot) -> Slot {
        let is_flat =
            !function.has_input || self.catalogue.fields[one.field].rank == 0 && !self.path(one.field).contains('.');
        let may_answer = one.role == VALUE && self.has_operations && is_flat && function.name != "txn";
        // Another function that returns something also answers in `value`, if its `result` never does. The value of
        // `mget` or `scan` says which keys to read.
        let has_no_results = || {
            let takes_keys = function.of_store.is_some_and(|its| !its.has_one_key());
            let answers = |one: &Use| one.is_ever_set || one.first.as_deref().and_then(truth_of) == Some(false);
            has_result(&function.name) && !takes_keys && !function.uses_with(RESULT).any(answers)
        };
        if may_answer && (is_lookup(&function.name) || has_no_results()) { Slot::Result } else { slot }
    }

    /// The name under which a field joins a key of several parts, as with `--rename table=key-part`.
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

fn fills(rule: &Rule, slot: Slot) -> bool {
    rule.take.iter().any(|take| take.slot == slot)
}

fn has_other_role(function: &Function, one: &Use) -> bool {
    function.uses.iter().any(|other| other.field == one.field && other.role != one.role)
}

/// A rule that ignores a field if its content passes the test.
fn ignoring(path: &str, test: Test) -> Rule {
    Rule { when: vec![(path.to_owned(), test)], ignore: vec![path.to_owned()], ..Rule::default() }
}

/// Like [`ignoring`], but sets a flag in the place of the field.
fn setting_flag(path: &str, test: Test, flag: Detail, truth: bool) -> Rule {
    Rule { set: vec![(Slot::Detail(flag), truth.to_string())], ..ignoring(path, test) }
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
    // The path, the word and the outcome of a rule that can become an entry.
    let entry = |rule: &Rule| match (&rule.when[..], &rule.set[..]) {
        ([(path, Test::OneOf(words))], [(Slot::Outcome, name)])
            if rule.ignore.is_empty() && !words[0].starts_with(':') =>
        {
            Some((path.clone(), words[0].clone(), Phase::named(name.trim_matches('"'))?))
        }
        _ => None,
    };

    let Some((path, ..)) = mapping.rules.iter().rev().find_map(entry) else { return };
    // The table comes after all rules, so one that tests only other fields would overrule it.
    let is_shadowed = mapping.rules.iter().any(|rule| rule.when.iter().all(|(tested, _)| *tested != path));
    if !is_status(&path) || is_shadowed {
        return;
    }

    for (_, word, phase) in mapping.rules.iter().filter_map(entry).filter(|(other, ..)| *other == path) {
        // `ok` and the other standard names need no entry.
        mapping.outcomes.extend((word != phase.name()).then_some((word, phase)));
    }
    mapping.rules.retain(|rule| entry(rule).is_none_or(|(other, ..)| other != path));
    mapping.common.take.push(Take::new(Slot::Outcome, &path));
}
