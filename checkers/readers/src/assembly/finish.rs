//! Finishes a history with the rules that need the whole text.

use shakedown_history::internal::CALENDAR;
use shakedown_history::{History, Place, ReadError};

use super::indices::{duplicate_index, processes_count_their_events};
use super::reorder::Order;
use super::results::Results;
use super::{Assembly, EventError, arguments, clock, gaps, store_answers, unjudged, zeros};
use crate::account::Account;
use crate::formats::debug_output::notation_of;
use crate::formats::layout::EXPECTED;
use crate::origin::{Origin, START};
use crate::question::{IGNORED, NO_ANSWER, OK_OR_NIL, OpenQuestion, Stake};
use crate::records::{moment, unit_name};
use crate::renaming::{Renaming, Target};
use crate::settings::EventOrder;
use crate::spelling;
use crate::survey::Standing;
use crate::times::with_times_like;

const RENUMBERED: &str =
    "some operations have the same index, so events are numbered from 0 instead, in the order of their lines";

const LATE_INVOCATIONS: &str =
    "some invocations were written only when their operation had ended, so events are in the order of their times";

impl Assembly {
    /// Builds the history from all events.
    pub fn finish(mut self, origin: Origin<'_>) -> Result<(History, Account), ReadError> {
        let built = self.build().map_err(|(place, problem)| origin.malformed(place, problem));
        let (mut history, unit) = self.completed(built.map_err(|error| self.account.first_error(error, origin))?);
        let order = origin.reader.order;
        let late = self.late_event().filter(|_| order.is_none() && history.has_real_time());
        let mut account = self.account;
        if !self.is_verbatim {
            account.doubt = account.doubt.or_else(|| gaps::without_key(&history));
        }
        let shows_late_invocations = late.is_some() && self.clock.shows_late_invocations();
        if shows_late_invocations {
            history.columns_mut().notes.push(LATE_INVOCATIONS.to_owned());
        }
        if shows_late_invocations || order == Some(EventOrder::Times) {
            history = history.in_order_of_times();
        }
        if late.is_some() || order == Some(EventOrder::Times) {
            account.sound_events = 0;
        }
        account.out_of_order = late.filter(|_| !shows_late_invocations).map(|place| place.line);
        account.unit = account.unit.or(unit);
        Ok((with_meanings(history, &mut account, &origin.reader.renaming), account))
    }

    fn build(&mut self) -> Result<History, EventError> {
        if let Order::Collected(collected) = &mut self.order {
            self.account.sound_events = 0;
            let in_lines = collected.clone();
            collected.sort();
            if self.begin_again().is_err() {
                // The index does not give a valid order either, so return to the order of the lines.
                (self.order, self.has_indices) = (Order::Collected(in_lines), Some(false));
                self.history = std::mem::take(&mut self.history).without_events();
                self.begin_again().map_err(|error| self.misfit().unwrap_or(error))?;
            }
        }
        if let Some(misfit) = self.misfit() {
            return Err(misfit);
        }
        if let (0, Some(ReadError::Malformed { place, problem, .. })) = (self.events(), self.account.error()) {
            return Err((place, problem));
        }
        if self.clock.mixes_units() && self.has_indices != Some(true) {
            return Err((self.clock.late.unwrap_or(START), moment::MIXED_UNITS.to_owned()));
        }
        if self.in_seconds && self.clock.has_serial_dates() {
            let problem =
                format!("the times have no unit{}, or give the unit: --rename time=time_s", moment::SERIAL_DATES);
            return Err((START, problem));
        }
        if let (0, Some((place, line))) = (self.events(), &self.account.first_noise) {
            let expected = notation_of(line).unwrap_or(EXPECTED);
            return Err((
                Place { column: 1, ..*place },
                format!("no line is an event, and the first is `{line}`: {expected}"),
            ));
        }
        let history = std::mem::take(&mut self.history).finish();
        if let Some((position, place, index)) = self.duplicate
            && (self.clock.is_far_back || !processes_count_their_events(&history, position))
        {
            return Err((place, duplicate_index(index)));
        }
        Ok(history)
    }

    /// Applies the rules that need the whole text. Returns the unit of times, too, if they are numbers.
    pub(super) fn completed(&self, mut history: History) -> (History, Option<&'static str>) {
        history.sort_errors();
        if let Some(keys) = &self.keys {
            keys.split_pairs(&mut history);
        }
        if !self.is_verbatim {
            arguments::fill_from_results(&mut history);
        }
        // Access formats number transactions per session, so repeated indices are expected.
        if self.transactions.is_some() {
            zeros::read_written(&mut history);
        } else if history.renumber_duplicates() {
            history.columns_mut().notes.push(RENUMBERED.to_owned());
        }
        let columns = history.columns_mut();
        if self.clients.have_names() {
            columns.process.iter_mut().for_each(|process| *process = self.clients.renumbered(*process));
            *columns.names = self.clients.names();
        }
        *columns.has_commit_order = self.has_commit_order;
        columns.notes.extend(self.notes());
        if self.may_spell_numbers && !self.is_verbatim {
            history = spelling::unify(history, self.has_bare_values);
        }
        let beginning = self.beginning.or_else(|| history.beginning());
        let unit = beginning.map_or(1, |beginning| clock::unit(beginning, &history));
        let history = history.in_units_of(unit).since(beginning.map(|beginning| beginning.saturating_mul(unit)));
        let is_number =
            unit > 1 || self.in_seconds || self.written_time.is_none() && beginning.is_some_and(|time| time < CALENDAR);
        let unit = unit_name(if self.in_seconds { 1_000_000_000 } else { unit }).filter(|_| is_number);
        (self.written_time.iter().fold(history, |history, written| with_times_like(history, written)), unit)
    }

    /// Notes for the user on how the text was read.
    fn notes(&self) -> impl Iterator<Item = String> {
        let skipped = self.account.first_noise.as_ref().map(|(place, line)| {
            let (count, verb) = match self.account.noise {
                1 => ("1 line holds".to_owned(), "was"),
                count => (format!("{count} lines hold"), "were"),
            };
            format!("{count} no event and {verb} skipped; the first is line {}: `{line}`", place.line)
        });
        let ignored = match self.account.incomplete_lines {
            0 => None,
            1 => Some("a last line was ignored: it has no line ending and may be incomplete".to_owned()),
            lines => Some(format!("{lines} last lines were ignored: they have no line ending and may be incomplete")),
        };
        skipped.into_iter().chain(ignored)
    }
}

/// Decides the meanings that depend on the whole history, and lists those that stay open.
fn with_meanings(mut history: History, account: &mut Account, renaming: &Renaming) -> History {
    let survey = &mut account.survey;
    for (line, question) in survey.results.questions(&history, renaming) {
        survey.ask(line, question);
    }
    if renaming.target == Target::Store {
        history = store_answers::named_for_store(&history, renaming, survey);
    }

    let results = Results::of(&history);
    let functions = results.functions();
    survey.ask_about_fields(&functions, renaming);
    // In HTTP, a missing key has a status of its own.
    if !results.has_read_value() || survey.statuses.has_http {
        for question in survey.questions.iter_mut().filter(|question| question.subject == NO_ANSWER) {
            question.for_valid = Stake::Open;
        }
    }

    let beyond = &mut account.beyond_plain;
    beyond.functions = functions.all.iter().cloned().collect();
    if renaming.target != Target::Raw {
        beyond.unjudged = unjudged::questions(&history, &functions, renaming);
        unjudged::about_steps(&history, renaming).into_iter().for_each(|question| survey.ask(0, question));
        unjudged::account_for_transfers(&history, renaming, survey);
    }
    if renaming.target != Target::Plain {
        return history;
    }

    let of_results = || functions.all.iter().filter_map(|name| Some((name, renaming.of_result(name)?)));
    beyond.has_parts = store_answers::has_parts(&history);
    beyond.has_fields = of_results().any(|(_, new)| new != IGNORED) || survey.statuses.has_cas_without_key;
    beyond.function_with_nil_answers =
        of_results().find(|(_, new)| matches!(*new, OK_OR_NIL | "previous")).map(|(name, _)| name.clone());
    beyond.results = results.of_writes(renaming);
    for (field, standing, matters) in survey.of_store(&functions) {
        beyond.has_fields |= matters;
        match standing {
            _ if !matters => beyond.namesakes.push(field.to_owned()),
            Standing::MaybeOfStore { name, is_in_reply } => {
                let (owner, mut others) = match name {
                    "version" if is_in_reply => ("key", Vec::new()),
                    "version" => ("key", vec!["if_version"]),
                    _ => ("whole store", vec!["version"]),
                };
                if !survey.changes_with_writes(field) {
                    others.push(IGNORED);
                }

                let finding = format!("`{field}` was taken as the {name} of the {owner} after each operation");
                beyond.assumptions.push(OpenQuestion::new(finding, field, name, &others));
            }
            _ => {}
        }
    }
    history
}
