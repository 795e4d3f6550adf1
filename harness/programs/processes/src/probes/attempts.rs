//! Tells the places that count attempts, such as an audit log or a count of deliveries, from data.
//!
//! A stop or an overlap may leave more there than any serial order does. No name decides that: the service must show that
//! a refused request adds to the place too, or that one request can add to it twice.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use regex::bytes::Regex;
use shakedown_engine::failure::capture::HttpRequest;

use super::choice::{Choice, MAX_PAUSE};
use super::judge::Case;
use super::lab::Lab;
use super::script::{Act, Observed, Script, Side, Step};
use super::state::{Place, State, without_digits};

/// An id that nothing has, and more than any balance or stock.
const HUGE: &[u8] = b"999999999";
const MAX_SPOILED_NUMBERS: usize = 4;

static WORD: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"(?-u)[\w.-]+").expect("the pattern is valid"));

/// The places that may count attempts, since the experiment has only added to them.
pub(crate) fn surplus(case: Case<'_>) -> Vec<Place> {
    let Observed { before, after: found, .. } = case.experiment;
    let mut places = match case.step.act {
        Act::Cut(_) => found.differences(before, case.masks),
        Act::Overlap { .. } => found.differences(&case.controls[0].after, case.masks),
        _ => Vec::new(),
    };

    places.retain(|place| match case.step.act {
        Act::Cut(_) => is_appended(place, before, found),
        _ => is_repeated(place, case),
    });
    places
}

/// A count is one higher, or a list has other items and no fewer. A log may show only its last page.
fn is_appended(place: &Place, before: &State, found: &State) -> bool {
    let [old, new] = [before, found].map(|state| state.values(place).len());
    let is_list = new > old || new == old && new > 1;
    let is_next_number = before.number(place).zip(found.number(place)).is_some_and(|(old, new)| new == old + 1.0);

    before.status(place) == found.status(place) && (is_list || is_next_number)
}

/// An overlap has left more than each serial order, and nothing of another sort.
fn is_repeated(place: &Place, case: Case<'_>) -> bool {
    let [found, serial] = [&case.experiment.after, &case.controls[0].after];
    let shapes = |state: &State| BTreeSet::from_iter(state.values(place).iter().map(|value| without_digits(value)));

    shapes(found) == shapes(serial)
        && case.controls.iter().all(|control| growth(place, control) < growth(place, case.experiment))
}

/// What a step has added to a number, or else to the length of a list.
fn growth(place: &Place, Observed { before, after, .. }: &Observed) -> f64 {
    match (before.number(place), after.number(place)) {
        (Some(old), Some(new)) => new - old,
        _ => after.values(place).len() as f64 - before.values(place).len() as f64,
    }
}

/// The places of the [`surplus`] that further controls prove to count attempts.
pub(crate) fn tallies(lab: &Lab<'_>, case: Case<'_>) -> Vec<Place> {
    let mut places = surplus(case);
    if matches!(case.step.act, Act::Cut(_)) {
        let refusals = refusals(lab, case);
        places.retain(|place| refusals.iter().any(|refusal| adds_alike(place, refusal, case.experiment)));
    } else {
        places.retain(|place| counts_deliveries(lab, case, place));
    }
    places
}

/// Sends variants of the request that a service is likely to refuse, and returns those that it did refuse.
fn refusals(lab: &Lab<'_>, case: Case<'_>) -> Vec<Observed> {
    let request = &case.suite.exchanges[case.step.request].request;
    let twice = [Act::serial(&[Side::A]), Act::serial(&[Side::A])];
    let wait = case.step.wait.min(MAX_PAUSE);

    let steps = spoiled(request).into_iter().chain(twice).map(|act| Step { act, wait, ..case.step.clone() });
    let outcome = lab.outcome(case.suite, Script::Replay { steps: steps.collect(), max_steps: u64::MAX });
    let refused = outcome.observed.iter().filter(|observed| matches!(observed.status(Side::A), Some(400..500)));
    refused.cloned().collect()
}

/// The request with one of its numbers out of range, for each of its first numbers, and the request without its body.
fn spoiled(HttpRequest { target, body, .. }: &HttpRequest) -> Vec<Act> {
    let in_target = with_huge_number(target.as_bytes())
        .map(|target| Act::Spoiled { target: String::from_utf8_lossy(&target).into_owned(), body: body.clone() });
    let in_body = with_huge_number(body).map(|body| Act::Spoiled { target: target.clone(), body });

    let mut variants = Vec::from_iter(in_body.take(MAX_SPOILED_NUMBERS).chain(in_target.take(MAX_SPOILED_NUMBERS)));
    if !body.is_empty() {
        variants.push(Act::Spoiled { target: target.clone(), body: Vec::new() });
    }
    variants
}

/// One copy of the text for each of its numbers.
fn with_huge_number(text: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let is_number = |word: &[u8]| word.iter().all(|byte| byte.is_ascii_digit() || *byte == b'.');
    let numbers = WORD.find_iter(text).filter(move |word| is_number(word.as_bytes()));
    numbers.map(|number| [&text[..number.start()], HUGE, &text[number.end()..]].concat())
}

/// True if the refused request has added all that the cut has, apart from numbers. An order that is stored as `rejected`
/// does not excuse one that is stored as `confirmed`.
fn adds_alike(place: &Place, refusal: &Observed, cut: &Observed) -> bool {
    let shapes = |Observed { before, after, .. }: &Observed| {
        BTreeSet::from_iter(after.added_to(before, place).into_iter().map(without_digits))
    };

    let of_refusal = shapes(refusal);
    !of_refusal.is_empty() && shapes(cut).is_subset(&of_refusal)
}

/// True if one request can add to the place twice, as with a job that is done at least once. The overlap has then added
/// more than both requests do on their own, or a stop before the last write of a request repeats its job.
fn counts_deliveries(lab: &Lab<'_>, case: Case<'_>, place: &Place) -> bool {
    let Case { suite, step, experiment, .. } = case;
    let observe = |act| lab.observe(suite, Step { act, ..step.clone() }).ok();
    let second = if step.request == step.other { Side::A } else { Side::B };
    let (Some(one), Some(other)) = (observe(Act::serial(&[Side::A])), observe(Act::serial(&[second]))) else {
        return false;
    };

    // An amount that is applied twice is a bug, however it came about.
    let usual = growth(place, &one);
    let is_number = one.before.number(place).is_some() && one.after.number(place).is_some();
    if is_number && [usual, growth(place, &other)].iter().any(|growth| ![0.0, 1.0].contains(growth)) {
        return false;
    }

    let last_cut = Choice::new(suite, &lab.plan.nodes).last_cut(step.request);
    growth(place, experiment) > usual + growth(place, &other)
        || last_cut.and_then(|cut| observe(Act::Cut(cut))).is_some_and(|cut| growth(place, &cut) > usual)
}
