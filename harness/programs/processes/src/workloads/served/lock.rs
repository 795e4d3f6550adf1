//! Clients take one lock, work for a moment, and release it. A paused client takes longer, and its lease may end.
//!
//! ```text
//!   p0  acquire ├─ work · · · paused · · · ─┤ release
//!   p1                    acquire ├─ work ─┤ release       two holders
//! ```

use std::time::Duration;

use rand::Rng;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use shakedown_checkers::locks::TOKENS_GROW;
use shakedown_checkers::{self as checkers, Anomaly, History, Operation, Rule, Undecided, Value, Verdict};
use shakedown_simulator::simulation::host::host_context::now;
use shakedown_workloads::{Check, Invocation, Outcome, Workload, unique, unique_for_probe};
use tokio::time::sleep;

use crate::protocol::bodies;
use crate::protocol::session::{Served, Session};

pub(crate) const EXCLUSIVE: Rule =
    Rule { name: "exclusive", summary: "no two clients work under the lock at once, however long one is paused" };

/// The time for which a client holds the lock before it releases it, unless the client is paused.
const WORK: Duration = Duration::from_millis(20);
/// A lock without a lease stays taken until a release gets through.
const RELEASES: usize = 100;
const RELEASE_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy)]
pub(crate) struct Lock;

#[derive(Clone, Copy, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Hold {
    /// Each attempt has its own, so that a late release frees no later holder.
    owner: i64,
}

/// The time from the answer that granted the lock until the release was sent.
#[derive(Serialize)]
pub(crate) struct Tenure {
    from_ns: i64,
    to_ns: i64,
    token: Option<i64>,
}

impl Workload for Lock {
    type Planned = Hold;
    type Operation = Hold;
    type Value = Tenure;
    type Memory = ();

    fn name(&self) -> &'static str {
        "lock"
    }

    fn summary(&self) -> &'static str {
        "acquire one lock, work for a moment, and release it"
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, _: &mut impl Rng) -> Vec<Hold> {
        (0..operations).map(|nth| Hold { owner: unique(client, clients, nth) }).collect()
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Hold> {
        vec![Hold { owner: unique_for_probe(client, attempt) }]
    }

    fn may_converge_to(&self, _: Rule) -> bool {
        false
    }

    fn resolve(planned: &Hold, (): &()) -> Hold {
        *planned
    }

    fn invocation(hold: &Hold) -> Invocation {
        Invocation { function: "hold", key: None, value: hold.owner.into() }
    }

    fn completion(_: &Hold, tenure: &Tenure) -> Value {
        bodies::value(&json!(tenure))
    }

    fn checks(&self) -> Vec<Check> {
        vec![
            Check::claim(EXCLUSIVE, |history, _| exclusive(history)),
            Check::claim(TOKENS_GROW, |history, _| tokens_grow(history)),
        ]
    }
}

impl Served for Lock {
    async fn perform(&self, session: &Session, node: Option<&str>, hold: &Hold) -> Outcome<Tenure> {
        let [acquire, release] = ["acquire", "release"].map(|kind| json!({"type": kind, "owner": hold.owner}));
        let token = |reply: &Json| reply.get("token").map_or(Ok(None), |_| bodies::field(reply, "token"));

        let outcome = match session.call(node, &acquire, &|reply| bodies::outcome_with(&acquire, reply, token)).await {
            Outcome::Fail(reason) => return Outcome::Fail(reason),
            Outcome::Info(reason) => Outcome::Info(reason),
            Outcome::Ok(token) => {
                let from_ns = now() as i64;
                sleep(WORK).await;
                session.transport.unpaused(session.client).await;
                Outcome::Ok(Tenure { from_ns, to_ns: now() as i64, token })
            }
        };

        for attempt in 0..RELEASES {
            if attempt >= RELEASES / 2 {
                session.transport.after_long_faults().await;
            }
            if session.call(node, &release, &|reply| Ok(Outcome::Ok(bodies::is_outage(reply)))).await
                == Outcome::Ok(false)
            {
                break;
            }
            sleep(RELEASE_INTERVAL).await;
        }
        outcome
    }
}

/// The successful operations, in the order in which they got the lock.
fn tenures(history: &History) -> Vec<(Operation<'_>, Tenure)> {
    let tenure = |hold: Operation<'_>| {
        let Value::Map(fields) = hold.result() else { return None };
        let number = |name| match fields.iter().find(|(known, _)| *known == Value::text(name)) {
            Some((_, Value::Int(number))) => Some(*number),
            _ => None,
        };
        Some(Tenure { from_ns: number("from_ns")?, to_ns: number("to_ns")?, token: number("token") })
    };

    let held = history.operations().filter(|hold| hold.outcome() == checkers::Outcome::Ok);
    let mut all: Vec<_> = held.filter_map(|hold| Some((hold, tenure(hold)?))).collect();
    all.sort_by_key(|(_, tenure)| tenure.from_ns);
    all
}

fn violation(name: &'static str, holds: [Operation<'_>; 2], sentence: String) -> Verdict {
    let mut proof = holds.map(Operation::id);
    proof.sort_unstable();
    Verdict::Invalid(vec![Anomaly { name, proof: proof.into(), sentence, ..Anomaly::default() }])
}

fn exclusive(history: &History) -> Verdict {
    let all = tenures(history);
    for [(first, held), (second, next)] in all.array_windows() {
        if next.from_ns < held.to_ns {
            let [from, to, at] = [held.from_ns, held.to_ns, next.from_ns].map(|time| time as f64 / 1e9);
            let sentence = format!(
                "client {} got the lock at {at:.3} s, while client {} held it from {from:.3} s to {to:.3} s",
                second.process(),
                first.process()
            );
            return violation("two-holders", [*first, *second], sentence);
        }
    }

    match all.iter().any(|(hold, _)| hold.process() != all[0].0.process()) {
        true => Verdict::Valid,
        false => Verdict::Unknown(Undecided { reason: "fewer than two clients got the lock".to_owned() }),
    }
}

/// An answer may arrive late, so a smaller token is wrong only if its client asked after the other one was granted.
fn tokens_grow(history: &History) -> Verdict {
    let mut all = tenures(history);
    if all.len() < 2 || all.iter().any(|(_, tenure)| tenure.token.is_none()) {
        return Verdict::Unknown(Undecided { reason: "`tokens-grow` needs a `token` in each `acquire_ok`".to_owned() });
    }
    all.sort_by_key(|(_, tenure)| tenure.token);

    let mut asked_last = &all[0];
    for [previous, current] in all.array_windows() {
        if previous.0.invoked_at() > asked_last.0.invoked_at() {
            asked_last = previous;
        }

        let [earlier, later] = match current {
            (_, tenure) if tenure.token == previous.1.token => [previous, current],
            (_, tenure) if Some(tenure.from_ns as u64) < asked_last.0.invoked_at() => [current, asked_last],
            _ => continue,
        };
        let got = |(hold, tenure): &(Operation<'_>, Tenure)| {
            format!("client {} got the token {}", hold.process(), tenure.token.unwrap_or_default())
        };
        return violation("stale-token", [earlier.0, later.0], format!("{} after {}", got(later), got(earlier)));
    }
    Verdict::Valid
}
