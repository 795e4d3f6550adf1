//! **Retry budgets**: the number of attempts per request stays bounded at every tier, also while everything fails.
//!
//! ```text
//!   client ──► gateway ──► service ──► database      a request that fails everywhere, with three attempts
//!      3          9          27                      per tier: the database gets 27
//! ```
//!
//! *Method:* callers that are the same number of calls away from the users form a tier and share a budget, so that many
//! instances cannot hide a storm. A window slides over the attempts of each tier. The first attempt that a caller makes
//! for a user's request adds to the budget; each further one is a retry, also if the caller itself was asked again. So
//! retries multiplied by several tiers show at the last one. *Cost:* O(n).

use std::collections::VecDeque;
use std::time::Duration;

use hashbrown::{HashMap, HashSet};
use rustc_hash::FxBuildHasher;

use super::{Attempt, AttemptOutcome, Judgement, nanoseconds, seconds};

/// Options of [`retries_bounded`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RetryOptions {
    /// Retries per hundred requests of users. If each of two tiers has a budget of 20 %, the second one sends up to 44 %.
    pub percent: u32,
    /// Retries that each tier may send in a window whatever the number of requests.
    pub reserve: u32,
    /// The length of the window.
    pub window: Duration,
    /// True if each caller has a budget of its own, instead of one for its tier.
    pub per_caller: bool,
}

impl Default for RetryOptions {
    /// 20 retries per hundred requests, and 10 more, in any ten seconds.
    fn default() -> RetryOptions {
        RetryOptions { percent: 20, reserve: 10, window: Duration::from_secs(10), per_caller: false }
    }
}

/// Callers that share a budget.
#[derive(Default)]
struct Tier<'a> {
    /// The first caller.
    name: &'a str,
    callers: usize,
    /// The number of requests that callers sent for the first time.
    requests: usize,
    /// The attempts in the current window, each with whether it is a retry.
    window: VecDeque<(usize, bool)>,
    retries: usize,
    /// The window that exceeds the budget most.
    worst: Option<Excess>,
}

struct Excess {
    /// The number of retries above the budget, times 100.
    over: usize,
    requests: usize,
    retries: usize,
    /// The first and the last attempt.
    from: usize,
    to: usize,
}

impl Tier<'_> {
    /// Adds an attempt, and compares the window that ends with it with the budget.
    fn add(&mut self, attempts: &[Attempt], index: usize, is_retry: bool, options: &RetryOptions) {
        self.window.push_back((index, is_retry));
        self.retries += usize::from(is_retry);
        self.requests += usize::from(!is_retry);
        while let Some(&(oldest, was_retry)) = self.window.front()
            && attempts[oldest].start.saturating_add(nanoseconds(options.window)) <= attempts[index].start
        {
            self.retries -= usize::from(was_retry);
            self.window.pop_front();
        }
        let requests = self.window.len() - self.retries;
        let allowed = requests * options.percent as usize + 100 * options.reserve as usize;
        let over = (100 * self.retries).saturating_sub(allowed);
        if over > self.worst.as_ref().map_or(0, |worst| worst.over) {
            let from = self.window.front().map_or(index, |(oldest, _)| *oldest);
            self.worst = Some(Excess { over, requests, retries: self.retries, from, to: index });
        }
    }
}

/// Decides [`RETRIES_BOUNDED`](super::RETRIES_BOUNDED).
pub fn retries_bounded(attempts: &[Attempt], options: &RetryOptions) -> Judgement {
    if attempts.iter().all(|attempt| attempt.outcome == AttemptOutcome::Ok) {
        return Judgement::unknown("no attempt failed, so nothing had to be retried");
    }

    let callers = callers(attempts, options.per_caller);
    let mut tiers: Vec<Tier<'_>> = Vec::new();
    tiers.resize_with(callers.values().map(|caller| caller.tier + 1).max().unwrap_or(0), Tier::default);
    for (name, caller) in &callers {
        let tier = &mut tiers[caller.tier];
        tier.callers += 1;
        // The order of the map must not decide.
        tier.name = if tier.callers == 1 { *name } else { tier.name.min(name) };
    }

    let mut sent: HashSet<(usize, u64), FxBuildHasher> = HashSet::default();
    let mut retries = 0;
    for (index, attempt) in attempts.iter().enumerate() {
        let caller = callers[&*attempt.caller];
        let is_retry = !sent.insert((caller.number, attempt.request)) || attempt.number > 1;
        retries += usize::from(is_retry);
        tiers[caller.tier].add(attempts, index, is_retry, options);
    }

    let user_requests = tiers.iter().map(|tier| tier.requests).max().unwrap_or(0);
    let figures =
        vec![("retries", retries as u64), ("retries-per-100-requests", (100 * retries / user_requests.max(1)) as u64)];
    let worst = tiers.iter().zip(0..).filter_map(|(tier, number)| Some((tier.worst.as_ref()?, tier, number)));
    let judgement = match worst.max_by_key(|(worst, ..)| worst.over) {
        None => Judgement::valid(format!(
            "at most {} retries per 100 requests, and {} more, in any {}: {retries} retries in all",
            options.percent,
            options.reserve,
            seconds(nanoseconds(options.window)),
        )),
        Some((worst, tier, number)) => {
            let name = match tier.callers {
                1 => tier.name.to_owned(),
                callers => format!("{callers} callers such as {} together", tier.name),
            };
            let proof = most_retried(attempts, worst, |attempt| callers[&*attempt.caller].tier == number);
            let sentence = format!(
                "{name} sent {} retries for {} new requests within {}; the check allows {} per 100 requests, and {} more",
                worst.retries,
                worst.requests,
                seconds(attempts[worst.to].start - attempts[worst.from].start),
                options.percent,
                options.reserve,
            );
            Judgement::invalid("retry-storm", proof, sentence)
        }
    };
    judgement.with_figures(figures)
}

#[derive(Clone, Copy)]
struct Caller {
    number: usize,
    tier: usize,
}

/// Returns all callers with their tiers. Callers that no other caller sends requests to form tier 0: the users, or the
/// servers that they call.
fn callers(attempts: &[Attempt], per_caller: bool) -> HashMap<&str, Caller, FxBuildHasher> {
    let mut callers: HashMap<&str, Caller, FxBuildHasher> = HashMap::default();
    let mut callees: HashMap<&str, HashSet<&str, FxBuildHasher>, FxBuildHasher> = HashMap::default();
    for attempt in attempts {
        let number = callers.len();
        callers.entry(&attempt.caller).or_insert(Caller { number, tier: if per_caller { number } else { 0 } });
        callees.entry(&attempt.caller).or_default().insert(&attempt.callee);
    }
    if per_caller {
        return callers;
    }

    // A breadth-first search from the callers that nobody calls.
    let called: HashSet<&str, FxBuildHasher> = callees.values().flatten().copied().collect();
    let mut tier: Vec<&str> = callers.keys().copied().filter(|name| !called.contains(name)).collect();
    let mut placed: HashSet<&str, FxBuildHasher> = tier.iter().copied().collect();
    for depth in 1.. {
        let next = tier.iter().filter_map(|caller| callees.get(caller)).flatten().copied();
        tier = next.filter(|callee| callers.contains_key(callee) && placed.insert(*callee)).collect();
        if tier.is_empty() {
            break;
        }
        for name in &tier {
            callers.entry(*name).and_modify(|caller| caller.tier = depth);
        }
    }
    callers
}

/// Returns attempts of the request that the tier tried most often in this window, at most ten.
fn most_retried(attempts: &[Attempt], excess: &Excess, is_of_tier: impl Fn(&Attempt) -> bool) -> Vec<usize> {
    let own = || (excess.from..=excess.to).filter(|index| is_of_tier(&attempts[*index]));
    let mut counts: HashMap<u64, (usize, u32), FxBuildHasher> = HashMap::default();
    for index in own() {
        let (count, number) = counts.entry(attempts[index].request).or_default();
        *count += 1;
        *number = attempts[index].number.max(*number);
    }
    let most = counts.into_iter().max_by_key(|(request, count)| (*count, u64::MAX - request));
    own().filter(|index| most.is_some_and(|(request, _)| attempts[*index].request == request)).take(10).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::requests::AttemptOutcome::{Failed, Ok};
    use crate::requests::testing::{attempt, name};

    /// Every request fails at the service, which the client asks `outer` times. The service asks the store `inner` times
    /// for each of these attempts.
    fn log(outer: u32, inner: u32) -> Vec<Attempt> {
        let tries = |request: u64| {
            (1..=outer).flat_map(move |number| {
                let client = Attempt { number, ..attempt(request, request * 10, request * 10 + 9, Failed) };
                let service = (1..=inner).map(move |number| {
                    let (caller, callee) = ("service".into(), "store".into());
                    Attempt { caller, callee, number, ..attempt(request, request * 10, request * 10 + 1, Failed) }
                });
                std::iter::once(client).chain(service)
            })
        };
        (0..100).flat_map(tries).collect()
    }

    #[test]
    fn retries_multiply_over_tiers() {
        assert_eq!(name(&retries_bounded(&log(1, 1), &RetryOptions::default())), "valid");
        let judged = retries_bounded(&log(3, 3), &RetryOptions { percent: 200, ..RetryOptions::default() });
        assert_eq!(
            judged.sentence,
            "service sent 800 retries for 100 new requests within 990 ms; the check allows 200 per 100 requests, and 10 more"
        );
        assert_eq!(judged.verdict.anomalies()[0].proof.len(), 9);
    }

    #[test]
    fn many_callers_share_the_budget_of_their_tier() {
        let mut log = log(3, 1);
        for one in &mut log {
            let name = if &*one.caller == "client" { "web" } else { "service" };
            one.caller = format!("{name}-{}", one.request % 20).into();
        }
        let judged = retries_bounded(&log, &RetryOptions::default());
        assert!(judged.sentence.starts_with("40 callers such as service-0 together sent 400 retries"), "{judged:?}");
        let own = retries_bounded(&log, &RetryOptions { per_caller: true, ..RetryOptions::default() });
        assert_eq!(name(&own), "valid");
    }

    #[test]
    fn without_failures_nothing_had_to_be_retried() {
        let log: Vec<Attempt> = (0..100).map(|nth| attempt(nth, nth, nth + 5, Ok)).collect();
        assert_eq!(name(&retries_bounded(&log, &RetryOptions::default())), "unknown");
    }
}
