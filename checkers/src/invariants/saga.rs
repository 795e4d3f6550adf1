//! **Sagas**: either all steps are done, or exactly the steps done are compensated, once each and in reverse order.
//!
//! ```text
//!   done 0 ── done 1 ── (2 fails) ── undone 1 ── undone 0 ── aborted      correct
//!   done 0 ── done 1 ── (2 fails) ── undone 0 ── aborted                  wrong: 1 is not compensated
//! ```
//!
//! *When to use it instead of atomic commitment:* for long transactions without locks. Others can see the intermediate
//! states; this is allowed, and its duration is reported.
//!
//! *Method:* the completed steps of a saga form a stack. A step must be the next one, and a compensation must be for
//! the top of the stack. At the end, the stack holds all steps or none. *Source:* Garcia-Molina & Salem 1987. *Cost:*
//! O(n log n) for n entries.

use std::collections::BTreeMap;

use crate::words::counted;

use super::atomic_commitment::Breach;
use super::staleness::Distribution;

/// An event of a saga with its time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Time in nanoseconds.
    pub at: u64,
    /// The saga.
    pub saga: u64,
    /// The event.
    pub event: SagaEvent,
}

/// An event of a saga.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SagaEvent {
    /// The saga starts with this number of steps.
    Began(usize),
    /// This step, counted from 0, took effect.
    Done(usize),
    /// The compensation of this step took effect.
    Compensated(usize),
    /// The saga ended with all steps done.
    Completed,
    /// The saga ended with all steps compensated.
    Aborted,
}

/// The result of checking a trace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Sagas {
    /// The first violation of each saga; events after a violation are not checked.
    pub breaches: Vec<Breach>,
    /// Number of sagas that ended as completed.
    pub completed: usize,
    /// Number of sagas that ended as aborted.
    pub aborted: usize,
    /// Time in nanoseconds during which others could see part of a saga: from its first step to its end, or to the end
    /// of the trace. There is one sample for each saga that took a step, including unfinished ones, but none for sagas
    /// that broke another rule.
    pub partly_visible: Distribution,
    /// Time in nanoseconds between each step and its compensation.
    pub taken_back_after: Distribution,
}

/// Checks a trace of sagas.
///
/// A saga that has not ended is `unfinished`, so cut the trace at a time by which all should have ended.
pub fn check(trace: &[Entry]) -> Sagas {
    check_named(trace, &|saga| format!("saga {saga}"))
}

/// Like [`check`], with a name for each saga in the sentences: `order 7`.
pub fn check_named(trace: &[Entry], name_of: &dyn Fn(u64) -> String) -> Sagas {
    let mut sagas: BTreeMap<u64, Saga> = BTreeMap::new();
    let mut found = Sagas::default();
    let mut visible = Vec::new();
    let mut taken_back = Vec::new();

    for (place, entry) in trace.iter().enumerate() {
        let saga = sagas.entry(entry.saga).or_default();
        if saga.breach.is_some() {
            continue;
        }

        let since = |place: usize| entry.at.saturating_sub(trace[place].at);
        let had_ended = saga.ended;
        let last_done = saga.done.last().copied();
        saga.breach = saga.step(place, entry.event);

        match entry.event {
            SagaEvent::Compensated(_) if saga.breach.is_none() => taken_back.extend(last_done.map(since)),
            SagaEvent::Completed if !had_ended => found.completed += 1,
            SagaEvent::Aborted if !had_ended => found.aborted += 1,
            _ => {}
        }
        if saga.ended && saga.breach.is_none() {
            visible.extend(saga.first.map(since));
        }
    }

    let end = trace.last().map_or(0, |entry| entry.at);
    for (name, mut saga) in sagas {
        if saga.breach.is_none() && !saga.ended {
            visible.extend(saga.first.map(|first| end.saturating_sub(trace[first].at)));
            let sentence =
                format!("it has not ended, and {} of its steps are done and not compensated", saga.done.len());
            saga.breach = Some(breach("unfinished", saga.done, sentence));
        }
        let named = |breach: Breach| Breach { sentence: format!("{}: {}", name_of(name), breach.sentence), ..breach };
        found.breaches.extend(saga.breach.map(named));
    }

    found.partly_visible = Distribution::new(visible);
    found.taken_back_after = Distribution::new(taken_back);
    found
}

#[derive(Default)]
struct Saga {
    steps: Option<usize>,
    /// Indices in the trace of the steps that are done and not compensated: step 0, step 1, and so on.
    done: Vec<usize>,
    /// Index of the first step.
    first: Option<usize>,
    /// Indices of the compensations, from the last step done downwards.
    compensated: Vec<usize>,
    ended: bool,
    breach: Option<Breach>,
}

fn breach(rule: &'static str, mut entries: Vec<usize>, sentence: String) -> Breach {
    entries.sort_unstable();
    Breach { rule, entries, sentence }
}

impl Saga {
    fn step(&mut self, place: usize, event: SagaEvent) -> Option<Breach> {
        if self.ended {
            return Some(breach("after-the-end", vec![place], "there is an event after its end".to_owned()));
        }
        match event {
            SagaEvent::Began(steps) => {
                let known = *self.steps.get_or_insert(steps);
                (known != steps).then(|| {
                    let sentence = format!("it began with {}, and then with {steps}", counted(known, "step"));
                    breach("two-beginnings", vec![place], sentence)
                })
            }
            SagaEvent::Done(step) => self.step_done(place, step),
            SagaEvent::Compensated(step) => self.step_compensated(place, step),
            SagaEvent::Completed => {
                self.ended = true;
                let all = self.steps.unwrap_or(self.done.len() + self.compensated.len());
                (all != self.done.len()).then(|| {
                    let sentence = format!(
                        "it was reported as completed with {} of {} done",
                        self.done.len(),
                        counted(all, "step")
                    );
                    breach("half-done", vec![place], sentence)
                })
            }
            SagaEvent::Aborted => {
                self.ended = true;
                let done = *self.done.last()?;
                let sentence =
                    format!("it was reported as aborted, but step {} was never compensated", self.done.len() - 1);
                Some(breach("uncompensated-step", vec![done, place], sentence))
            }
        }
    }

    fn step_done(&mut self, place: usize, step: usize) -> Option<Breach> {
        if let Some(turned) = self.compensated.first() {
            let sentence = format!("step {step} was done after a compensation");
            return Some(breach("step-after-compensation", vec![*turned, place], sentence));
        }
        if let Some(before) = self.done.get(step) {
            return Some(breach("repeated-step", vec![*before, place], format!("step {step} was done twice")));
        }
        if let Some(steps) = self.steps.filter(|steps| step >= *steps) {
            let sentence = format!("step {step} was done, but it has only {steps} steps, counted from 0");
            return Some(breach("unknown-step", vec![place], sentence));
        }
        if step != self.done.len() {
            let sentence = format!("step {step} was done, but step {} was next", self.done.len());
            return Some(breach("skipped-step", vec![place], sentence));
        }
        self.first = self.first.or(Some(place));
        self.done.push(place);
        None
    }

    fn step_compensated(&mut self, place: usize, step: usize) -> Option<Breach> {
        // Steps below `done.len()` are still in effect, and those from there to `ever_done` are compensated.
        let ever_done = self.done.len() + self.compensated.len();
        if (self.done.len()..ever_done).contains(&step) {
            let before = self.compensated[ever_done - 1 - step];
            let sentence = format!("step {step} was compensated twice");
            return Some(breach("repeated-compensation", vec![before, place], sentence));
        }
        if step >= ever_done {
            let sentence = format!("step {step} was compensated, but never done");
            return Some(breach("needless-compensation", vec![place], sentence));
        }

        let last = self.done.len() - 1;
        if step != last {
            let sentence = format!("step {step} was compensated while step {last}, which was done after it, was not");
            return Some(breach("compensation-out-of-order", vec![self.done[last], place], sentence));
        }

        self.done.pop();
        self.compensated.push(place);
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a saga of three steps: `0 1 2` do a step, `-1` compensates one, `ok` and `no` end the saga.
    fn rule(trace: &str) -> Option<&'static str> {
        let event = |word: &str| match word {
            "ok" => SagaEvent::Completed,
            "no" => SagaEvent::Aborted,
            word => match word.strip_prefix('-') {
                Some(step) => SagaEvent::Compensated(step.parse().unwrap()),
                None => SagaEvent::Done(word.parse().unwrap()),
            },
        };
        let events = [SagaEvent::Began(3)].into_iter().chain(trace.split_whitespace().map(event));
        let trace: Vec<Entry> = events.zip(0..).map(|(event, at)| Entry { at, saga: 7, event }).collect();
        let breaches = check(&trace).breaches;
        assert!(breaches.iter().all(|breach| breach.sentence.starts_with("saga 7: ")));
        breaches.first().map(|breach| breach.rule)
    }

    #[test]
    fn correct_sagas_have_no_violation() {
        for right in ["0 1 2 ok", "0 1 -1 -0 no", "0 1 2 -2 -1 -0 no", "no"] {
            assert_eq!(rule(right), None, "{right}");
        }
    }

    #[test]
    fn each_violation_has_its_name() {
        for (wrong, name) in [
            ("0 1 ok", "half-done"),
            ("0 1 -1 no", "uncompensated-step"),
            ("0 1 -0 no", "compensation-out-of-order"),
            ("0 1 -1 -1 -0 no", "repeated-compensation"),
            ("0 -1 -0 no", "needless-compensation"),
            ("0 2 ok", "skipped-step"),
            ("0 0 1 2 ok", "repeated-step"),
            ("0 -0 1 no", "step-after-compensation"),
            ("0 -0 no -0", "after-the-end"),
            ("0 1", "unfinished"),
            ("0 1 2 3", "unknown-step"),
        ] {
            assert_eq!(rule(wrong), Some(name), "{wrong}");
        }
    }

    #[test]
    fn visible_intermediate_states_are_timed() {
        let entry = |(at, event)| Entry { at, saga: 7, event };
        let trace = [
            (0, SagaEvent::Began(2)),
            (10, SagaEvent::Done(0)),
            (40, SagaEvent::Compensated(0)),
            (60, SagaEvent::Aborted),
        ];
        let found = check(&trace.map(entry));
        assert_eq!((found.completed, found.aborted), (0, 1));
        assert_eq!((found.partly_visible.samples(), found.taken_back_after.samples()), (&[50][..], &[30][..]));
    }

    #[test]
    fn a_compensated_saga_without_a_start_has_not_completed() {
        let entry = |event| Entry { at: 0, saga: 7, event };
        let found = check(&[SagaEvent::Done(0), SagaEvent::Compensated(0), SagaEvent::Completed].map(entry));
        assert_eq!(found.breaches[0].rule, "half-done");
    }

    /// The definition, applied to the whole trace at once.
    fn is_right(trace: &str) -> bool {
        let done = ["", "0 ", "0 1 ", "0 1 2 "];
        let undone = ["", "-0 ", "-1 -0 ", "-2 -1 -0 "];
        let aborted = (0..4).map(|steps| format!("{}{}no", done[steps], undone[steps]));
        aborted.chain(["0 1 2 ok".to_owned()]).any(|right| right == trace)
    }

    #[test]
    fn all_short_traces_match_the_definition() {
        let words = ["0", "1", "2", "-0", "-1", "-2", "ok", "no"];
        let mut traces = vec![String::new()];
        for _ in 0..5 {
            traces =
                traces.iter().flat_map(|trace| words.map(|word| format!("{trace} {word}").trim().to_owned())).collect();
            for trace in &traces {
                assert_eq!(rule(trace).is_none(), is_right(trace), "{trace}");
            }
        }
        assert!(is_right("0 1 2 -2 -1 -0 no"));
    }
}
