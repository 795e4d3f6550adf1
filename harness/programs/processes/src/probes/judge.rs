//! Compares an experiment with its controls.

use super::renaming::needs_answer;
use super::script::{Act, Observed, Side, Step};
use super::state::{Masks, Place, State};
use super::suite::{Suite, is_accepted};

#[derive(Debug, PartialEq)]
pub(crate) enum Verdict {
    Holds,
    /// The text says why nothing was judged.
    Unjudged(String),
    /// A deviation that has done no harm to the data.
    Remark(String),
    Fails {
        anomaly: &'static str,
        sentence: String,
    },
}

/// One experiment with all that decides it.
#[derive(Clone, Copy)]
pub(crate) struct Case<'a> {
    pub suite: &'a Suite,
    pub step: &'a Step,
    pub experiment: &'a Observed,
    /// The first one has sent all requests of the experiment, in their order.
    pub controls: &'a [&'a Observed],
    pub masks: &'a Masks,
}

/// A state that some serial order has left.
struct Allowed<'a> {
    answers: &'a [(Side, Option<u16>)],
    state: &'a State,
}

impl Case<'_> {
    pub(crate) fn judge(&self) -> Verdict {
        assert!(!self.controls.is_empty(), "an experiment is judged against at least one control");

        let runs = [self.experiment, self.controls[0]];
        let restless = runs.iter().flat_map(|run| run.restless.clone());

        // A restart may end a session, and a token may expire while a run waits. Such reads say nothing about the data.
        let refusals = runs.iter().flat_map(|run| run.after.refusals());
        let masks = self.masks.with_places(restless).with_readers(refusals.map(|place| place.reader));
        Case { masks: &masks, ..*self }.judge_data_and_logs()
    }

    /// A log may show attempts, and need not be in step with the data. But it must not lose a line to a stop.
    fn judge_data_and_logs(&self) -> Verdict {
        let runs = self.controls.iter().copied().chain([self.experiment]);
        let logs = runs.flat_map(|run| run.before.places_of_logs().chain(run.after.places_of_logs()));
        let of_data = Case { masks: &self.masks.with_places(logs), ..*self }.judge_unmasked_places();
        if matches!(of_data, Verdict::Fails { .. }) {
            return of_data;
        }

        match self.judge_unmasked_places() {
            lost @ Verdict::Fails { .. } if matches!(self.step.act, Act::Stop(_)) => lost,
            Verdict::Fails { sentence, .. } if of_data == Verdict::Holds => {
                Verdict::Remark(format!("only a log is out of step after {}: {sentence}", self.route()))
            }
            _ => of_data,
        }
    }

    fn judge_unmasked_places(&self) -> Verdict {
        let control = self.controls[0];
        let changed = control.before.differences(&control.after, self.masks);

        match &self.step.act {
            _ if self.experiment.has_missed => {
                Verdict::Unjudged(format!("the statement of {} did not come", self.route()))
            }
            _ if changed.is_empty() && !self.has_effect_between() => Verdict::Unjudged(self.why_unseen()),
            Act::Stop(_) => self.durability(&changed),
            Act::Cut(_) => self.atomicity(),
            Act::Overlap { .. } => self.linearizability(),
            Act::Serial { .. } | Act::Peek(_) => unreachable!("a control is no experiment"),
        }
    }

    fn why_unseen(&self) -> String {
        let [found, expected] = [&self.experiment.after, &self.controls[0].after];
        let is_new = |place: &&Place| self.controls[0].before.refusals().all(|earlier| earlier != *place);

        if let Some(place) = expected.refusals().find(is_new) {
            format!("after the wait, {} refuses the tests. If their token expires, lower `converge_ms`", place.route)
        } else if let Some(place) = found.refusals().find(|place| expected.status(place) != found.status(place)) {
            format!("after the experiment on {}, {} refuses the tests", self.route(), place.route)
        } else {
            format!("no read shows {}", self.route())
        }
    }

    /// The second request may undo the first.
    fn has_effect_between(&self) -> bool {
        let Observed { before, between, .. } = self.controls[0];
        between.as_ref().is_some_and(|between| !before.differences(between, self.masks).is_empty())
    }

    fn route(&self) -> &str {
        self.suite.exchanges[self.step.request].route()
    }

    /// Only the places that the write has changed count, since others may show the state of a process.
    fn durability(&self, changed: &[Place]) -> Verdict {
        let Some(status) = self.experiment.status(Side::A).filter(|status| is_accepted(*status)) else {
            return Verdict::Unjudged(format!("{} was not accepted", self.route()));
        };

        let [found, expected] = [&self.experiment.after, &self.controls[0].after];
        let mut different = found.differences(expected, self.masks);
        different.retain(|place| changed.contains(place));
        let Some(first) = different.first() else { return Verdict::Holds };

        let lost = different.iter().find(|place| self.may_be_lost(place)).map(|place| (place, "lost write"));
        let altered = different.iter().find(|place| self.is_amount(place));
        let Some((place, anomaly)) = lost.or(altered.map(|place| (place, "altered write"))) else {
            return Verdict::Remark(format!("after a stop, {} shows {} in another way", first.route, self.route()));
        };
        let sentence = format!(
            "{} was answered {status}, but after a stop {} shows {}. Without the stop: {}",
            self.route(),
            place.route,
            found.describe(place, expected),
            expected.describe(place, found)
        );
        Verdict::Fails { anomaly: self.anomaly_at(place, anomaly), sentence }
    }

    /// A recovery may repeat a job, or skip numbers of a sequence. Any other difference is a loss, and so is the value
    /// without the write. Until the control with a stop and no write has run, any place may be.
    fn may_be_lost(&self, place: &Place) -> bool {
        let Some(unwritten) = self.unwritten() else { return true };
        let [found, expected] = [&self.experiment.after, &self.controls[0].after];

        found.status(place) != expected.status(place)
            || !found.is_repetition_of(place, expected)
            || [&unwritten.before, &unwritten.after].iter().any(|state| state.values(place) == found.values(place))
    }

    /// True for a number that the write changes, such as a balance. One that it raises by 1 may count attempts instead.
    fn is_amount(&self, place: &Place) -> bool {
        let Observed { before, after, .. } = self.controls[0];
        before.number(place).zip(after.number(place)).is_some_and(|(old, new)| new != old && new != old + 1.0)
    }

    /// A place whose value none of these states has. The service has then done something of its own, as a saga does when it
    /// compensates, and no control can say whether that was right.
    fn novel_place(&self, known: &[&State], masks: &Masks) -> Option<Place> {
        let found = &self.experiment.after;
        let differences = Vec::from_iter(known.iter().map(|state| found.differences(state, masks)));

        let is_novel = |place: &&Place| differences.iter().all(|different| different.contains(place));
        differences[0].iter().filter(|place| !self.fails_at(place)).find(is_novel).cloned()
    }

    /// A place that shows that the service has reacted to a cut. Without one, it has left the write as it was cut.
    fn reaction_to_cut(&self, before: &State, masks: &Masks) -> Option<Place> {
        let after = &self.controls[0].after;
        let midway = self.controls.iter().find_map(|control| control.between.as_ref())?;
        let left = self.experiment.after.differences(before, masks);
        if left.iter().any(|place| self.fails_at(place)) {
            return None;
        }

        // Reads that had to wait for the held write say nothing about its middle.
        let was_seen = !midway.differences(after, masks).is_empty();
        let begun = midway.differences(&self.experiment.before, masks);
        let taken_back = begun.into_iter().find(|place| was_seen && !left.contains(place));
        self.novel_place(&[before, midway, after], masks).or(taken_back)
    }

    /// The control with a stop and no write.
    fn unwritten(&self) -> Option<&Observed> {
        self.controls.iter().copied().find(|control| control.answers.is_empty())
    }

    fn fails_at(&self, place: &Place) -> bool {
        matches!(self.experiment.after.status(place), 0 | 500..)
    }

    fn anomaly_at(&self, place: &Place, of_data: &'static str) -> &'static str {
        if self.fails_at(place) { "failing read" } else { of_data }
    }

    fn atomicity(&self) -> Verdict {
        let Observed { before, after: found, .. } = self.experiment;
        let after = &self.controls[0].after;

        let masks = self.masks.with_readers(self.blind_readers());

        // A peek does not wait for background work.
        let settled = self.controls.iter().filter(|control| control.between.is_none());
        let mut allowed = settled.map(|control| &control.after).chain([before]);
        if allowed.any(|state| found.differences(state, &masks).is_empty()) {
            return Verdict::Holds;
        }

        // Time alone may change some places, as when a lease expires.
        let before = self.unwritten().map_or(before, |unwritten| &unwritten.after);
        let undone = found.differences(after, &masks);
        let done = found.differences(before, &masks);
        if let Some(place) = self.reaction_to_cut(before, &masks) {
            let words = found.describe(&place, after);
            return Verdict::Remark(format!(
                "a stop within {} has an outcome of its own: {} shows {words}",
                self.route(),
                place.route
            ));
        }

        // One place may be neither old nor new. Otherwise the sentence needs one of each.
        let place = &undone[0];
        let shown = if done.contains(place) { vec![place] } else { vec![&done[0], place] };
        let describe = |state: &State, other: &State| {
            let mut words = Vec::from_iter(shown.iter().map(|place| state.describe(place, other)));
            words.dedup();
            words.join(" and ")
        };

        let mut routes = Vec::from_iter(shown.iter().map(|place| place.route.as_str()));
        routes.dedup();
        let sentence = format!(
            "{} {} {}. Before the request: {}. After it: {}",
            routes.join(" and "),
            if routes.len() == 1 { "shows" } else { "show" },
            describe(found, after),
            describe(before, after),
            describe(after, found)
        );
        Verdict::Fails { anomaly: self.anomaly_at(place, "torn write"), sentence }
    }

    /// Without its answer, the prober can't know the names that a write has made up. A read by such a name then finds what
    /// it found before.
    fn blind_readers(&self) -> Vec<usize> {
        let Observed { before, after, .. } = self.experiment;
        let changed = after.differences(before, self.masks);
        let write = &self.suite.exchanges[self.step.request];

        let mut readers = Vec::from_iter(0..self.step.reads.len());
        readers.retain(|reader| needs_answer(&self.suite.exchanges[self.step.reads[*reader]], write));
        readers.retain(|reader| changed.iter().all(|place| place.reader != *reader));
        readers
    }

    fn linearizability(&self) -> Verdict {
        let experiment = self.experiment;
        let accepted = self.accepted(&experiment.answers);

        // A refused request may have had an effect or none, but an accepted one must have had it.
        let mut allowed = self.serial_states();
        allowed.retain(|allowed| self.includes(allowed.answers, &accepted));
        let Some(wrong) = self.unexplained(&allowed) else { return self.judge_answers(&accepted) };

        let known = Vec::from_iter(self.serial_states().into_iter().map(|allowed| allowed.state));
        if accepted.len() < 2 && self.novel_place(&known, self.masks).is_some() {
            return Verdict::Remark(format!("{} is refused beside another write, and leaves a trace", self.route()));
        }

        let [found, expected] = [&experiment.after, &self.controls[0].after];
        let sentence = format!(
            "{} shows {}. One after the other: {}",
            wrong.route,
            found.describe(&wrong, expected),
            self.serial_values(&wrong)
        );
        Verdict::Fails { anomaly: "racing writes", sentence }
    }

    fn serial_states(&self) -> Vec<Allowed<'_>> {
        let mut all = vec![Allowed { answers: &[], state: &self.experiment.before }];
        for Observed { between, after, answers, .. } in self.controls {
            all.extend(between.iter().map(|state| Allowed { answers: &answers[..1], state }));
            all.push(Allowed { answers, state: after });
        }
        all
    }

    /// A place of a read whose answer no allowed state has. Each read is judged alone, since two different writes may get
    /// their ids in another order than that of their effects.
    fn unexplained(&self, allowed: &[Allowed<'_>]) -> Option<Place> {
        let found = &self.experiment.after;
        let differences = Vec::from_iter(allowed.iter().map(|allowed| found.differences(allowed.state, self.masks)));
        let is_unexplained =
            |place: &Place| differences.iter().all(|wrong| wrong.iter().any(|other| other.reader == place.reader));

        found.differences(&self.controls[0].after, self.masks).into_iter().find(is_unexplained)
    }

    fn serial_values(&self, place: &Place) -> String {
        let whole = self.controls.iter().filter(|control| control.answers.len() == 2);
        let mut values = Vec::from_iter(whole.map(|control| control.after.describe(place, &self.experiment.after)));
        values.sort();
        values.dedup();
        values.join(", or ")
    }

    /// The state is one that a serial order leaves.
    fn judge_answers(&self, accepted: &[usize]) -> Verdict {
        let whole = Vec::from_iter(self.controls.iter().filter(|control| control.answers.len() == 2));
        if whole.iter().any(|control| self.statuses(control) == self.statuses(self.experiment)) {
            return Verdict::Holds;
        }

        let words = |observed: &Observed| {
            let statuses = observed
                .answers
                .iter()
                .map(|(_, status)| status.map_or("nothing".to_owned(), |status| status.to_string()));
            Vec::from_iter(statuses).join(" and ")
        };
        let answers = format!("{}. One after the other: {}", words(self.experiment), words(self.controls[0]));

        // Two requests that ask for the same end, such as two DELETEs, may both be told that it is reached (RFC 9110, 13.1.1).
        let must_refuse_one = whole.iter().all(|control| self.accepted(&control.answers).len() < 2);
        let have_method =
            |method| accepted.iter().all(|request| self.suite.exchanges[*request].request.method == method);
        let are_idempotent = have_method("DELETE") || have_method("PUT") && self.step.request == self.step.other;
        let has_written_more = whole.iter().all(|control| control.effects < self.experiment.effects);
        if accepted.len() == 2 && must_refuse_one && !are_idempotent && has_written_more {
            return Verdict::Fails {
                anomaly: "racing writes",
                sentence: format!("both requests were accepted, with {answers}"),
            };
        }
        Verdict::Remark(format!("{} beside another write is answered {answers}", self.route()))
    }

    /// Two copies of a request are alike, so their answers are sorted.
    fn statuses(&self, observed: &Observed) -> Vec<(usize, Option<u16>)> {
        let mut statuses =
            Vec::from_iter(observed.answers.iter().map(|(side, status)| (self.step.request_of(*side), *status)));
        statuses.sort_unstable();
        statuses
    }

    fn accepted(&self, answers: &[(Side, Option<u16>)]) -> Vec<usize> {
        let accepted = answers.iter().filter(|(_, status)| status.is_some_and(is_accepted));
        accepted.map(|(side, _)| self.step.request_of(*side)).collect()
    }

    /// True if an order has sent these requests.
    fn includes(&self, order: &[(Side, Option<u16>)], requests: &[usize]) -> bool {
        let is_sent = |request: &usize| order.iter().any(|(side, _)| self.step.request_of(*side) == *request);
        order.len() >= requests.len() && requests.iter().all(is_sent)
    }
}

#[cfg(test)]
mod tests;
