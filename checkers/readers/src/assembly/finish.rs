//! Finishes a history with the rules that need the whole text.

use shakedown_history::internal::CALENDAR;
use shakedown_history::{History, Place, ReadError};

use super::indices::{duplicate_index, processes_count_their_events};
use super::reorder::Order;
use super::{Assembly, EventError, arguments, clock, gaps, notation, zeros};
use crate::account::Account;
use crate::formats::debug_output::notation_of;
use crate::formats::layout::EXPECTED;
use crate::mapping::Tool;
use crate::origin::{Origin, START};
use crate::records::{moment, unit_name};
use crate::renaming::Target;
use crate::settings::EventOrder;
use crate::spelling;
use crate::times::with_times_like;

const RENUMBERED: &str =
    "some operations have the same index, so events are numbered from 0 instead, in the order of their lines";

const LATE_INVOCATIONS: &str =
    "some invocations were written only when their operation had ended, so events are in the order of their times";

impl Assembly {
    /// Builds the history from all events.
    pub(crate) fn finish(mut self, origin: Origin<'_>) -> Result<(History, Account), ReadError> {
        let built = self.build().map_err(|(place, problem)| origin.malformed(place, problem));
        let built = built.map_err(|error| self.account.first_error(error, origin))?;
        let mut account = self.account.clone();
        if let Some(question) = account.dates.question() {
            account.survey.ask(0, question);
        }
        let mut history = self.completed(built, &mut account);

        let order = origin.reader.order;
        let late = self.late_event().filter(|_| order.is_none() && history.has_real_time());
        if self.renaming.target != Target::Raw {
            account.doubt = account.doubt.or_else(|| gaps::without_key(&history));
        }

        let shows_late_invocations =
            late.is_some() && self.clock.shows_late_invocations() && self.renaming.mapping().is_none();
        account.inferred.order = order.or(shows_late_invocations.then_some(EventOrder::Times));
        if shows_late_invocations {
            history.columns_mut().notes.push(LATE_INVOCATIONS.to_owned());
        }
        if shows_late_invocations || order == Some(EventOrder::Times) || self.has_arbitrary_ties {
            history = history.in_order_of_times();
        }
        if late.is_some() || order == Some(EventOrder::Times) {
            account.sound_events = 0;
        }
        account.out_of_order = late.filter(|_| !shows_late_invocations).map(|place| place.line);
        Ok((notation::conclude(history, &mut account, &self.renaming), account))
    }

    /// Puts collected events in order, and finishes the history unless the text as a whole has a problem.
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

        if let Some(problem) = self.account.dates.contradiction(&self.renaming) {
            return Err((START, problem));
        }
        // With indices, the order does not depend on the times.
        if self.clock.mixes_units() && self.has_indices != Some(true) {
            return Err((self.clock.late.unwrap_or(START), moment::MIXED_UNITS.to_owned()));
        }
        if self.in_seconds && self.clock.has_serial_dates() {
            let problem =
                format!("the times have no unit{}, or give the unit: --rename time=time_s", moment::SERIAL_DATES);
            return Err((START, problem));
        }

        if let (0, Some((place, line))) = (self.events(), &self.account.first_noise) {
            let any_text = || format!("{EXPECTED}; for a text of another form, --pattern names the fields of a line");
            let expected = notation_of(line).map_or_else(any_text, str::to_owned);
            return Err((
                Place { column: 1, ..*place },
                format!("no line is an event, and the first is `{line}`: {expected}"),
            ));
        }

        let history = std::mem::take(&mut self.history).finish();
        // Indices may repeat if each process counts its own events.
        if let Some((position, place, index)) = self.duplicate
            && (self.clock.is_far_back || !processes_count_their_events(&history, position))
        {
            return Err((place, duplicate_index(index)));
        }
        Ok(history)
    }

    /// Applies the rules that need the whole text. With a mapping, only those that it asks for.
    pub(super) fn completed(&self, mut history: History, account: &mut Account) -> History {
        let declared = self.renaming.mapping();
        let is_verbatim = self.renaming.target == Target::Raw;

        history.sort_errors();
        if let Some(keys) = &self.keys {
            account.inferred.keys_in_pairs = keys.split_pairs(&mut history);
        }
        if !is_verbatim {
            arguments::fill_from_results(&mut history, declared.is_some());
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
        *columns.has_commit_order = account.draft.tool == Some(Tool::Chronos);
        columns.notes.extend(self.notes());
        columns.notes.extend(self.session_notes.iter().cloned());
        if let (Some(overlap), true) = (&self.overlap, account.has_overlapping_client) {
            columns
                .notes
                .push(format!("{overlap}: its calls that overlap or touch are judged as those of different clients"));
        }
        history.set_overlap(self.overlap.clone());
        history.set_has_all_answers(self.has_all_answers);

        if self.may_spell_numbers && !is_verbatim && declared.is_none_or(|mapping| mapping.numbers_as_text) {
            let notes = history.notes().len();
            history = spelling::unify(history, self.has_bare_values);
            account.inferred.numbers_as_text = history.notes().len() > notes;
        }
        self.with_times(history, account)
    }

    fn with_times(&self, history: History, account: &mut Account) -> History {
        let beginning = self.beginning.or_else(|| history.beginning());
        let unit = match beginning {
            Some(beginning) if self.renaming.mapping().is_none() => clock::unit(beginning, &history),
            _ => 1,
        };
        account.inferred.unit = account.inferred.unit.or((unit > 1).then_some(unit));

        let history = history.in_units_of(unit).since(beginning.map(|beginning| beginning.saturating_mul(unit)));
        let is_number =
            unit > 1 || self.in_seconds || self.written_time.is_none() && beginning.is_some_and(|time| time < CALENDAR);
        let unit = match self.renaming.mapping() {
            Some(mapping) => mapping.unit,
            None => is_number.then_some(if self.in_seconds { 1_000_000_000 } else { unit }),
        };
        account.unit = account.unit.or(unit.and_then(unit_name));
        let order = account.dates.assumed.or(account.inferred.dates);
        self.written_time.iter().fold(history, |history, written| with_times_like(history, written, order))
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
