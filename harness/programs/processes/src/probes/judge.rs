//! Compares an experiment with its controls.

use std::sync::LazyLock;

use regex::Regex;

use super::renaming::needs_answer;
use super::script::{Act, Observed, Side, Step};
use super::state::{Masks, Place, State};
use super::statements::pattern;
use super::suite::{Suite, is_accepted};

/// The words with which a service records that it has given a request up, as a saga does after its compensation.
static GIVEN_UP: LazyLock<Regex> =
    LazyLock::new(|| pattern("(?i)fail|cancel|abort|reject|declin|refund|roll(ed)?.?back|compensat|revert|expire"));

#[derive(Debug, PartialEq)]
pub(crate) enum Verdict {
    Holds,
    /// With the reason.
    Unjudged(String),
    /// A deviation that has done no harm to the data.
    Remark(String),
    Fails {
        anomaly: &'static str,
        sentence: String,
    },
}

/// One experiment with all that decides it.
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
        let control = self.controls[0];
        let changed = control.before.differences(&control.after, self.masks);

        match &self.step.act {
            _ if self.experiment.has_missed => {
                Verdict::Unjudged(format!("the statement of {} did not come", self.route()))
            }
            _ if changed.is_empty() && !self.has_effect_between() => {
                Verdict::Unjudged(format!("no read shows {}", self.route()))
            }
            Act::Stop(_) => self.durability(&changed),
            Act::Cut(_) => self.atomicity(),
            Act::Overlap { .. } => self.linearizability(),
            Act::Serial { .. } => unreachable!("a control is no experiment"),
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
        let mut lost = found.differences(expected, self.masks);
        lost.retain(|place| changed.contains(place));

        self.unless_reads_are_refused(lost, "lost write", |place| {
            format!(
                "{} was answered {status}, but after a stop {} shows {}. Without the stop: {}",
                self.route(),
                place.route,
                found.describe(place, expected),
                expected.describe(place, found)
            )
        })
    }

    fn atomicity(&self) -> Verdict {
        let Observed { before, after: found, .. } = self.experiment;
        let after = &self.controls[0].after;

        // Without its answer, the prober can't know the names that the write has made up.
        let write = &self.suite.exchanges[self.step.request];
        let mut blind = found.differences(after, self.masks);
        blind.retain(|place| {
            let read = self.step.reads.get(place.reader).map(|read| &self.suite.exchanges[*read]);
            found.status(place) == 404 && read.is_some_and(|read| needs_answer(read, write))
        });
        let masks = self.masks.with_places(blind);

        let mut allowed = self.controls.iter().map(|control| &control.after).chain([before]);
        if allowed.any(|state| found.differences(state, &masks).is_empty()) {
            return Verdict::Holds;
        }

        let undone = found.differences(after, &masks);
        let done = found.differences(before, &masks);
        let is_new =
            |place: &Place, value: &String| ![before, after].iter().any(|state| state.values(place).contains(value));
        if done
            .iter()
            .any(|place| found.values(place).iter().any(|value| GIVEN_UP.is_match(value) && is_new(place, value)))
        {
            return Verdict::Remark(format!("a stop within {} leaves a record that it was given up", self.route()));
        }

        self.unless_reads_are_refused(undone, "torn write", |place| {
            let others = done.iter().find(|other| *other != place).filter(|_| !done.contains(place));
            let shown = Vec::from_iter(others.into_iter().chain([place]));
            let describe = |state: &State, other: &State| {
                Vec::from_iter(shown.iter().map(|place| state.describe(place, other))).join(" and ")
            };

            let mut routes = Vec::from_iter(shown.iter().map(|place| place.route.as_str()));
            routes.dedup();
            let verb = if routes.len() == 1 { "shows" } else { "show" };
            format!(
                "{} {verb} {}. Before the request: {}. After it: {}",
                routes.join(" and "),
                describe(found, after),
                describe(before, after),
                describe(after, found)
            )
        })
    }

    /// A restart may end a session. The reads then say nothing about the data.
    fn unless_reads_are_refused(
        &self,
        mut wrong: Vec<Place>,
        anomaly: &'static str,
        words: impl Fn(&Place) -> String,
    ) -> Verdict {
        let found = &self.experiment.after;
        let refused = wrong.iter().find(|place| matches!(found.status(place), 401 | 403 | 429)).cloned();
        wrong.retain(|place| !matches!(found.status(place), 401 | 403 | 429));

        match (wrong.first(), refused) {
            (Some(place), refused) if refused.is_none() || anomaly == "lost write" => {
                let anomaly = if matches!(found.status(place), 0 | 500..) { "failing read" } else { anomaly };
                Verdict::Fails { anomaly, sentence: words(place) }
            }
            (_, Some(place)) => Verdict::Unjudged(format!(
                "after a stop, {} refuses the tests with {}",
                place.route,
                found.status(&place)
            )),
            (_, None) => Verdict::Holds,
        }
    }

    fn linearizability(&self) -> Verdict {
        let experiment = self.experiment;
        let accepted = self.accepted(&experiment.answers);

        // A refused request may have had an effect or none, but an accepted one must have had it.
        let mut allowed = self.serial_states();
        allowed.retain(|allowed| self.includes(allowed.answers, &accepted));
        let Some(wrong) = self.unexplained(&allowed) else { return self.judge_answers(&accepted) };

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

        // Two requests that ask for the same end, such as two DELETEs, may both be told that it is reached.
        let must_refuse_one = whole.iter().all(|control| self.accepted(&control.answers).len() < 2);
        let has_post = accepted.iter().any(|request| self.suite.exchanges[*request].request.method == "POST");
        if accepted.len() == 2 && must_refuse_one && has_post && !self.experiment.has_idle_write {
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
