//! **Circuit breakers**: a caller stops asking a callee that keeps failing, and asks again once it has recovered.
//!
//! ```text
//!            k failures                 open time over
//!   closed ─────────────► open ─────────────────────────► half-open ──► closed   if a probe succeeds
//!                           ▲                                 │
//!                           └─────────────────────────────────┘              if a probe fails
//! ```
//!
//! *Method:* the states are derived from what each caller knew: its attempts and their outcomes, in the order of time. An
//! attempt that was not [refused](AttemptOutcome::Refused) reached the callee, and must fit the state. Refusals do not
//! count as failures. *Cannot decide:* whether a refusal comes from the breaker or from another limit, so a breaker that
//! opens too early is not noticed. If a success and a failure of a half-open breaker have the same time, the earlier one
//! decides, and it is not known which one that was. Both states are then possible, and an attempt is wrong only if no
//! possible state permits it. *Cost:* O(n log n) for each possible state, of which few last.

use std::collections::VecDeque;
use std::time::Duration;

use hashbrown::HashMap;
use rustc_hash::FxBuildHasher;

use super::{Attempt, AttemptOutcome, Judgement, nanoseconds, seconds};

/// The settings of the circuit breakers, for [`breaker_opens`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BreakerOptions {
    /// The number of failures after which the breaker opens.
    pub failures: u32,
    /// The period in which they must occur.
    pub window: Duration,
    /// The time for which the breaker then stays open.
    pub open: Duration,
    /// The number of attempts that may be under way at once while it is half-open.
    pub probes: u32,
    /// The time that it may take to send a probe, and to close after a successful one.
    pub closes_within: Duration,
}

impl Default for BreakerOptions {
    /// Opens for five seconds after five failures within ten, then sends one probe at a time, and closes within five.
    fn default() -> BreakerOptions {
        let [five, ten] = [5, 10].map(Duration::from_secs);
        BreakerOptions { failures: 5, window: ten, open: five, probes: 1, closes_within: five }
    }
}

/// Decides [`BREAKER_OPENS`](super::BREAKER_OPENS).
///
/// Each pair of caller and callee has a breaker. If several instances of a tier have one each, `caller` must name the
/// instance.
pub fn breaker_opens(attempts: &[Attempt], options: &BreakerOptions) -> Judgement {
    let mut opened = 0;
    let mut probes = 0;
    let mut first: Option<(u64, Judgement)> = None;
    let mut undecided = None;

    for ((caller, callee), events) in events_by_pair(attempts) {
        let Some(Replay { breaker, breach }) = replay(attempts, events, options) else {
            // Another pair may still prove a violation.
            undecided.get_or_insert((caller, callee));
            continue;
        };

        opened += breaker.opened;
        probes += breaker.probes;
        if let Some((at, Breach { name, proof, problem })) = breach
            && first.as_ref().is_none_or(|(earliest, _)| at < *earliest)
        {
            first = Some((at, Judgement::invalid(name, proof, format!("{caller} {problem} {callee}"))));
        }
    }

    let judgement = match first {
        Some((_, broken)) => broken,
        None if let Some((caller, callee)) = undecided => {
            return Judgement::unknown(format!(
                "{caller} got too many answers of {callee} at the same time to tell when its breaker was open"
            ));
        }
        None if opened == 0 => Judgement::unknown(format!(
            "no caller saw {} failures of one callee within {}, so no breaker had to open{}",
            options.failures,
            seconds(nanoseconds(options.window)),
            refusals(attempts),
        )),
        None => Judgement::valid(format!("breakers opened {opened} times and sent {probes} probes")),
    };
    judgement.with_figures(vec![("breaker-opened", opened), ("breaker-probes", probes)])
}

struct Replay<'a> {
    /// One of the states in which the breaker may have ended.
    breaker: Breaker<'a>,
    /// The first attempt that no state permits, with its time.
    breach: Option<(u64, Breach)>,
}

/// Follows the breaker of one pair up to its first breach. Returns `None` if it may be in too many states.
fn replay<'a>(attempts: &[Attempt], mut events: Vec<Event>, options: &'a BreakerOptions) -> Option<Replay<'a>> {
    events.sort_unstable_by_key(|one| (one.at, one.is_start, one.is_failure(attempts), one.rank(attempts), one.index));

    let mut possible = vec![Breaker::new(options)];
    let mut breach = None;
    for together in events.chunk_by(|one, other| (one.at, one.is_start) == (other.at, other.is_start)) {
        let (successes, failures) = together.split_at(together.partition_point(|event| !event.is_failure(attempts)));
        if !successes.is_empty() && !failures.is_empty() {
            learn_in_both_orders(&mut possible, attempts, successes, failures);
            continue;
        }

        breach = observe(&mut possible, attempts, together);
        if breach.is_some() {
            break;
        }
        if possible.len() > MAX_STATES {
            return None;
        }
    }
    Some(Replay { breaker: possible.swap_remove(0), breach })
}

/// Of ends with the same time, the first decides a half-open breaker. It may be a success or a failure.
fn learn_in_both_orders(
    possible: &mut Vec<Breaker<'_>>,
    attempts: &[Attempt],
    successes: &[Event],
    failures: &[Event],
) {
    let half_open: Vec<_> = possible.iter().filter(|breaker| breaker.is_half_open()).cloned().collect();
    for breaker in possible.iter_mut() {
        breaker.learn_all(attempts, successes);
        breaker.learn_all(attempts, failures);
    }

    for mut breaker in half_open {
        breaker.learn_all(attempts, failures);
        breaker.learn_all(attempts, successes);
        possible.push(breaker);
    }
}

/// Returns the events of each pair of caller and callee, sorted by their names.
fn events_by_pair(attempts: &[Attempt]) -> Vec<((&str, &str), Vec<Event>)> {
    let mut pairs: HashMap<(&str, &str), Vec<Event>, FxBuildHasher> = HashMap::default();
    for (index, attempt) in attempts.iter().enumerate() {
        let events = pairs.entry((&attempt.caller, &attempt.callee)).or_default();
        events.push(Event { at: attempt.start, is_start: true, index });
        // A refused attempt tells the caller nothing about the callee.
        if let Some(at) = attempt.end.filter(|_| attempt.outcome != AttemptOutcome::Refused && !is_instant(attempt)) {
            events.push(Event { at, is_start: false, index });
        }
    }
    let mut pairs: Vec<_> = pairs.into_iter().collect();
    pairs.sort_unstable_by_key(|(names, _)| *names);
    pairs
}

/// True if an attempt ended at the time of its start. Its end has no event of its own, which would come before the start.
fn is_instant(attempt: &Attempt) -> bool {
    attempt.end == Some(attempt.start)
}

/// The greatest number of states in which a breaker may be.
const MAX_STATES: usize = 64;

/// Keeps the breakers that permit these events. Returns the first event that none of them permits.
fn observe(possible: &mut Vec<Breaker<'_>>, attempts: &[Attempt], events: &[Event]) -> Option<(u64, Breach)> {
    for event in events {
        let (mut breach, mut right) = (None, possible.len());
        possible.retain_mut(|breaker| {
            let Err(wrong) = breaker.observe(attempts, *event) else { return true };
            breach.get_or_insert(wrong);
            right -= 1;
            // If none is right, the last one stays for its figures.
            right == 0
        });
        if let (0, Some(wrong)) = (right, breach) {
            return Some((event.at, wrong));
        }
    }
    None
}

/// Explains that refusals are no failures, if there are any.
fn refusals(attempts: &[Attempt]) -> String {
    match attempts.iter().filter(|attempt| attempt.outcome == AttemptOutcome::Refused).count() {
        0 => String::new(),
        count => format!("; {count} refusals, such as answers with status 503, do not count as failures"),
    }
}

/// The start or the end of an attempt. At the same time, ends come first.
#[derive(Clone, Copy)]
struct Event {
    at: u64,
    is_start: bool,
    index: usize,
}

impl Event {
    fn is_failure(self, attempts: &[Attempt]) -> bool {
        !self.is_start && attempts[self.index].outcome != AttemptOutcome::Ok
    }

    /// Other attempts of the same time may have followed an instant success, but must have preceded an instant failure.
    fn rank(self, attempts: &[Attempt]) -> u8 {
        match &attempts[self.index] {
            attempt if !is_instant(attempt) => 1,
            attempt if matches!(attempt.outcome, AttemptOutcome::Ok | AttemptOutcome::Refused) => 0,
            _ => 2,
        }
    }
}

#[derive(Clone)]
enum State {
    Closed {
        since: u64,
        /// The recent failures: time and attempt.
        failures: VecDeque<(u64, usize)>,
        /// The probe that closed it, until an attempt reaches the callee.
        untried: Option<usize>,
    },
    Open {
        since: u64,
        /// The failures that opened it.
        by: Vec<usize>,
    },
    HalfOpen {
        /// The probes under way.
        probes: Vec<usize>,
    },
}

struct Breach {
    name: &'static str,
    proof: Vec<usize>,
    /// A part of a sentence, between the caller and the callee.
    problem: String,
}

/// A state that a breaker may have.
#[derive(Clone)]
struct Breaker<'a> {
    options: &'a BreakerOptions,
    state: State,
    opened: u64,
    probes: u64,
}

impl Breaker<'_> {
    fn new(options: &BreakerOptions) -> Breaker<'_> {
        let state = State::Closed { since: 0, failures: VecDeque::new(), untried: None };
        Breaker { options, state, opened: 0, probes: 0 }
    }

    fn is_half_open(&self) -> bool {
        matches!(self.state, State::HalfOpen { .. })
    }

    /// Takes the ends of attempts into account, in this order.
    fn learn_all(&mut self, attempts: &[Attempt], ends: &[Event]) {
        for &end in ends {
            let Attempt { outcome, start, .. } = attempts[end.index];
            self.learn(end, outcome == AttemptOutcome::Ok, start);
        }
    }

    fn observe(&mut self, attempts: &[Attempt], event: Event) -> Result<(), Breach> {
        match (event.is_start, attempts[event.index].outcome) {
            (true, AttemptOutcome::Refused) => self.refuses(event),
            (true, outcome) => {
                self.lets_through(event)?;
                if is_instant(&attempts[event.index]) {
                    self.learn(event, outcome == AttemptOutcome::Ok, event.at);
                }
                Ok(())
            }
            (false, outcome) => {
                self.learn(event, outcome == AttemptOutcome::Ok, attempts[event.index].start);
                Ok(())
            }
        }
    }

    fn lets_through(&mut self, Event { at, index, .. }: Event) -> Result<(), Breach> {
        match &mut self.state {
            State::Closed { untried, .. } => *untried = None,
            // The attempt may have been sent before the failure was known.
            State::Open { since, .. } if at == *since => {}
            State::Open { since, by } if at < *since + nanoseconds(self.options.open) => {
                let problem = format!(
                    "sent an attempt {} after {} failures, while its breaker should have been open, to",
                    seconds(at - *since),
                    by.len(),
                );
                let proof = by.iter().copied().chain([index]).collect();
                return Err(Breach { name: "attempt-while-open", proof, problem });
            }
            State::Open { .. } => {
                self.probes += 1;
                self.state = State::HalfOpen { probes: vec![index] };
            }
            State::HalfOpen { probes } => {
                self.probes += 1;
                probes.push(index);
                if probes.len() > self.options.probes as usize {
                    let problem = format!(
                        "sent {} probes at once, although a half-open breaker lets {} through, to",
                        probes.len(),
                        self.options.probes,
                    );
                    return Err(Breach { name: "too-many-probes", proof: probes.clone(), problem });
                }
            }
        }
        Ok(())
    }

    fn refuses(&self, Event { at, index, .. }: Event) -> Result<(), Breach> {
        let grace = nanoseconds(self.options.closes_within);
        let (due, mut proof) = match &self.state {
            State::Closed { since, untried: Some(probe), .. } => (*since, vec![*probe]),
            State::Open { since, by } => (*since + nanoseconds(self.options.open), by.clone()),
            State::Closed { .. } | State::HalfOpen { .. } => return Ok(()),
        };
        if at <= due.saturating_add(grace) {
            return Ok(());
        }
        proof.push(index);
        let problem = format!("still refused all attempts {} after its breaker should have let one through to", {
            seconds(at - due)
        });
        Err(Breach { name: "breaker-stuck", proof, problem })
    }

    /// Takes the outcome of an attempt into account.
    fn learn(&mut self, Event { at, index, .. }: Event, succeeded: bool, started: u64) {
        match &mut self.state {
            // Failures of attempts from before the breaker closed say nothing about the time since.
            State::Closed { since, failures, .. } if !succeeded && started >= *since => {
                failures.push_back((at, index));
                while failures.front().is_some_and(|(first, _)| first + nanoseconds(self.options.window) < at) {
                    failures.pop_front();
                }
                if failures.len() >= self.options.failures as usize {
                    let by = failures.iter().map(|(_, index)| *index).collect();
                    self.opened += 1;
                    self.state = State::Open { since: at, by };
                }
            }
            State::HalfOpen { probes } if probes.contains(&index) => {
                self.state = if succeeded {
                    State::Closed { since: at, failures: VecDeque::new(), untried: Some(index) }
                } else {
                    self.opened += 1;
                    State::Open { since: at, by: vec![index] }
                };
            }
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::AttemptOutcome::{Failed, Ok, Refused, TimedOut};
    use crate::requests::testing::{attempt, name};

    /// Judges five failures in the first 50 ms, followed by these attempts: start, end and outcome. The breaker opens for
    /// five seconds.
    fn judge(then: &[(u64, u64, AttemptOutcome)]) -> &'static str {
        let failures = (0..5).map(|nth| (nth * 10, nth * 10 + 10, if nth % 2 == 0 { Failed } else { TimedOut }));
        let log = failures.chain(then.iter().copied()).zip(0..);
        let log: Vec<Attempt> = log.map(|((start, end, outcome), nth)| attempt(nth, start, end, outcome)).collect();
        name(&breaker_opens(&log, &BreakerOptions::default()))
    }

    #[test]
    fn a_breaker_opens_probes_and_closes() {
        assert_eq!(judge(&[]), "valid");
        assert_eq!(judge(&[(60, 60, Refused), (5_060, 5_070, Ok), (5_080, 5_090, Ok), (5_081, 5_090, Ok)]), "valid");
        assert_eq!(judge(&[(5_060, 5_070, Failed), (5_080, 5_080, Refused), (10_080, 10_090, Ok)]), "valid");
    }

    #[test]
    fn each_wrong_state_has_a_name() {
        assert_eq!(judge(&[(60, 70, Ok)]), "attempt-while-open");
        assert_eq!(judge(&[(5_060, 5_070, Failed), (5_080, 5_090, Ok)]), "attempt-while-open");
        assert_eq!(judge(&[(5_060, 5_070, Ok), (5_061, 5_070, Ok)]), "too-many-probes");
        assert_eq!(judge(&[(10_060, 10_060, Refused)]), "breaker-stuck");
        assert_eq!(judge(&[(5_060, 5_070, Ok), (10_080, 10_080, Refused)]), "breaker-stuck");
    }

    #[test]
    fn a_probe_can_end_at_the_time_of_its_start() {
        assert_eq!(judge(&[(5_060, 5_060, Failed), (10_070, 10_080, Ok)]), "valid");
        assert_eq!(judge(&[(5_060, 5_060, Ok), (5_060, 5_070, Ok), (5_061, 5_070, Ok)]), "valid");
        assert_eq!(judge(&[(5_060, 5_060, Failed), (5_070, 5_080, Ok)]), "attempt-while-open");
        let flood = [&[(5_060, 5_060, Failed)][..], &[(5_060, 5_070, Ok); 9]].concat();
        assert_eq!(judge(&flood), "too-many-probes");
    }

    /// After the first five failures, two probes end at the same time, one of them well. If the failure came first, the
    /// breaker opened again, and the later failures were probes too.
    #[test]
    fn answers_at_the_same_time_leave_the_state_open() {
        let options = BreakerOptions { probes: 2, ..BreakerOptions::default() };
        let judge = |then: &[(u64, u64, AttemptOutcome)]| {
            let failures = (0..5).map(|nth| (nth * 10, nth * 10 + 10, Failed));
            let probes = [(5_060, 5_070, Ok), (5_060, 5_070, Failed)];
            let log = failures.chain(probes).chain(then.iter().copied()).zip(0..);
            let log: Vec<Attempt> = log.map(|((start, end, outcome), nth)| attempt(nth, start, end, outcome)).collect();
            name(&breaker_opens(&log, &options))
        };
        assert_eq!(judge(&[(5_080, 5_090, Ok)]), "valid", "the success came first");
        let probes = [(10_071, 10_080, Failed), (15_081, 15_090, Ok)];
        assert_eq!(judge(&probes), "valid", "the failure came first");
        let four = (0..4).map(|nth| (15_091 + nth, 15_100 + nth, Failed));
        let then: Vec<_> = probes.into_iter().chain(four).chain([(15_110, 15_120, Ok)]).collect();
        assert_eq!(judge(&then), "valid", "four failures since the last probe do not open it");
        let fifth = [(15_111, 15_112, Failed), (15_114, 15_120, Ok)];
        let then: Vec<_> = then.into_iter().take(6).chain(fifth).collect();
        assert_eq!(judge(&then), "attempt-while-open", "the fifth failure opens it in either case");
    }

    #[test]
    fn a_violation_wins_over_an_undecided_pair() {
        let options = BreakerOptions { probes: 2, ..BreakerOptions::default() };
        let failures = (0..5).map(|nth| attempt(nth, nth * 10, nth * 10 + 10, Failed));

        // Each round of a success and a failure at the same time adds a possible state.
        let mut undecided: Vec<Attempt> = failures.clone().collect();
        for round in 1..=2 * MAX_STATES as u64 {
            let start = round * 6_000;
            undecided.extend([attempt(start, start, start + 10, Ok), attempt(start + 1, start, start + 10, Failed)]);
        }
        let judged = breaker_opens(&undecided, &options);
        assert_eq!(name(&judged), "unknown");
        assert!(judged.sentence.contains("too many answers of service"), "{}", judged.sentence);

        // Pairs are judged in the order of their names.
        for callee in ["cache", "store"] {
            let wrong = failures.clone().chain([attempt(5, 60, 70, Ok)]);
            let mut log = undecided.clone();
            log.extend(wrong.map(|one| Attempt { callee: callee.into(), ..one }));
            assert_eq!(name(&breaker_opens(&log, &options)), "attempt-while-open", "{callee}");
        }
    }

    #[test]
    fn refusals_are_no_failures() {
        let log: Vec<Attempt> = (0..100).map(|nth| attempt(nth, nth, nth, Refused)).collect();
        let judged = breaker_opens(&log, &BreakerOptions::default());
        assert_eq!(name(&judged), "unknown");
        assert!(judged.sentence.contains("100 refusals, such as answers with status 503"), "{}", judged.sentence);
    }
}
