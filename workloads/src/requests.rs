//! **Requests**: users call a service at a constant rate, whether or not it answers. This shows whether the service
//! recovers after a fault while the load continues.

use std::time::Duration;

use rand::{Rng, RngExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use shakedown_checkers::invariants::staleness::Distribution;
use shakedown_checkers::requests::{AttemptOutcome, ISOLATED, RECOVERS};
use shakedown_checkers::{History, Outcome, Rule, Value};

use crate::{Check, FinalRead, Invocation, OpenLoad, Workload};

mod judgement;

use judgement::{Load, judge_charges, judge_isolation, judge_recovery, number};

/// The promise of services that recognise retried writes, for example by idempotency keys.
pub const CHARGED_ONCE: Rule = Rule {
    name: "charged-once",
    summary: "each answered write took effect exactly once, however often it was retried",
};

/// The error of a request that the service refused. A refused write of unknown outcome counts as refused, too.
pub const REFUSED: &str = "refused";

/// Requests of three classes that arrive at random times and do not wait for each other.
///
/// ```
/// use std::time::Duration;
/// use shakedown_workloads::Requests;
///
/// let requests = Requests::rate(500).recovering_within(Duration::from_secs(1));
/// assert_eq!(requests.rate, 500);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Requests {
    /// Number of requests per simulated second, over all clients: from 1 to [`OpenLoad::MAX_RATE`].
    pub rate: u32,
    /// The share of each class in percent, in the order of [`Class::ALL`].
    pub shares: [u32; 3],
    /// The share of requests that write, in percent. If it is not 0, the final reads return the written balances.
    pub writes: u32,
    /// Number of different keys.
    pub keys: u32,
    /// The time within which goodput must return to normal after the last fault, in milliseconds.
    pub recovery_ms: u32,
}

impl Requests {
    /// Reads at this rate over all clients, from 1 to 2,000 per second.
    pub fn rate(rate: u32) -> Requests {
        Requests { rate, writes: 0, ..Requests::default() }
    }

    /// Sets the time within which goodput must return to normal after the last fault. The default is two seconds.
    #[must_use]
    pub fn recovering_within(self, time: Duration) -> Requests {
        Requests { recovery_ms: u32::try_from(time.as_millis()).unwrap_or(u32::MAX), ..self }
    }
}

impl Default for Requests {
    /// 500 requests per second, of which one fifth write.
    fn default() -> Requests {
        Requests { rate: 500, shares: [30, 40, 30], writes: 20, keys: 1_000, recovery_ms: 2_000 }
    }
}

/// The importance of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Class {
    /// Somebody waits for the answer, and it matters.
    Critical,
    /// Somebody waits for the answer.
    Normal,
    /// Nobody waits for the answer.
    Batch,
}

impl Class {
    /// All classes.
    pub const ALL: [Class; 3] = [Class::Critical, Class::Normal, Class::Batch];

    /// The name in plans and histories.
    pub fn name(self) -> &'static str {
        match self {
            Class::Critical => "critical",
            Class::Normal => "normal",
            Class::Batch => "batch",
        }
    }

    /// The time within which the client needs an answer, in milliseconds.
    fn deadline_ms(self) -> u32 {
        match self {
            Class::Critical => 400,
            Class::Normal => 800,
            Class::Batch => 1_600,
        }
    }
}

/// An operation, also in plans.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(tag = "f", rename_all = "kebab-case", deny_unknown_fields)]
pub enum RequestOperation {
    /// Sends a request to the service.
    Request {
        /// The importance.
        class: Class,
        /// The time after which the client no longer needs an answer.
        deadline_ms: u32,
        /// The object.
        key: u32,
        /// True if the request adds 1 to the balance of the key. It must do so exactly once, even if the client retries
        /// it.
        writes: bool,
    },
    /// Reads the balance of a key at the end. It starts at 0.
    Balance {
        /// The object.
        key: u32,
    },
}

/// Number of keys that requests write. It is small because the final reads read each of them.
const WRITTEN_KEYS: u32 = 50;

impl Requests {
    fn request(class: Class, key: u32, writes: bool) -> RequestOperation {
        let key = if writes { key % WRITTEN_KEYS } else { key };
        RequestOperation::Request { class, deadline_ms: class.deadline_ms(), key, writes }
    }

    fn class(&self, chance: &mut impl Rng) -> Class {
        let drawn = chance.random_range(0..100);
        match self.shares {
            [critical, ..] if drawn < critical => Class::Critical,
            [critical, normal, _] if drawn < critical + normal => Class::Normal,
            _ => Class::Batch,
        }
    }
}

impl Workload for Requests {
    type Planned = RequestOperation;
    type Operation = RequestOperation;
    /// The number of attempts that a request took, or the balance that was read.
    type Value = i64;
    type Memory = ();

    fn name(&self) -> &'static str {
        "requests"
    }

    fn summary(&self) -> &'static str {
        "requests of three classes at a constant rate, answered or not: goodput returns after a fault"
    }

    fn parameters(&self) -> serde_json::Value {
        let Requests { rate, shares, writes, keys, recovery_ms } = self;
        json!({"rate": rate, "shares": shares, "writes": writes, "keys": keys, "recovery_ms": recovery_ms})
    }

    fn with_parameters(&self, parameters: &serde_json::Value) -> Result<Requests, String> {
        #[derive(Deserialize)]
        #[serde(deny_unknown_fields)]
        struct Parameters {
            rate: u32,
            shares: [u32; 3],
            writes: u32,
            keys: u32,
            recovery_ms: u32,
        }

        let Parameters { rate, shares, writes, keys, recovery_ms } =
            crate::workload::parameters_as::<Parameters>(parameters)?;

        let max_rate = OpenLoad::MAX_RATE;
        if !(1..=max_rate).contains(&rate) {
            return Err(format!("`rate` is {rate}, but a simulation carries 1 to {max_rate} requests per second"));
        }
        if shares.iter().map(|share| u64::from(*share)).sum::<u64>() != 100 {
            return Err("expected three `shares` that add up to 100".to_owned());
        }
        if writes > 100 || keys == 0 {
            return Err("expected `writes` up to 100, and `keys` from 1".to_owned());
        }
        Ok(Requests { rate, shares, writes, keys, recovery_ms })
    }

    fn open_load(&self) -> Option<OpenLoad> {
        Some(OpenLoad { rate: self.rate })
    }

    fn plan(&self, _: u32, _: u32, operations: usize, chance: &mut impl Rng) -> Vec<RequestOperation> {
        let draw = |_| {
            let (class, key) = (self.class(chance), chance.random_range(0..self.keys));
            Requests::request(class, key, chance.random_range(0..100) < self.writes)
        };
        (0..operations).map(draw).collect()
    }

    fn probe(&self, client: u32, _: u32) -> Vec<RequestOperation> {
        vec![Requests::request(Class::Critical, client % self.keys, self.writes > 0)]
    }

    /// All clients together read the balance of each written key.
    fn last_look(&self, client: u32, clients: u32, _: &[String]) -> Vec<FinalRead<RequestOperation>> {
        let written = if self.writes > 0 { WRITTEN_KEYS.min(self.keys) } else { 0 };
        let look = |key| FinalRead { operation: RequestOperation::Balance { key }, at: None };
        (client..written).step_by(clients as usize).map(look).collect()
    }

    fn may_converge_to(&self, rule: Rule) -> bool {
        rule == CHARGED_ONCE
    }

    fn resolve(planned: &RequestOperation, (): &()) -> RequestOperation {
        *planned
    }

    fn invocation(operation: &RequestOperation) -> Invocation {
        match *operation {
            RequestOperation::Request { .. } => {
                Invocation { function: "request", key: None, value: recorded(operation, None) }
            }
            RequestOperation::Balance { key } => {
                Invocation { function: "balance", key: Some(Value::Int(key.into())), value: Value::Nil }
            }
        }
    }

    fn completion(operation: &RequestOperation, value: &i64) -> Value {
        match operation {
            RequestOperation::Request { .. } => recorded(operation, Some(*value)),
            RequestOperation::Balance { .. } => Value::Int(*value),
        }
    }

    fn checks(&self) -> Vec<Check> {
        let within = Duration::from_millis(self.recovery_ms.into());
        vec![
            Check::claim(RECOVERS, move |history, _| judge_recovery(history, within).verdict),
            Check::claim(ISOLATED, move |history, _| judge_isolation(history, within).verdict),
            Check::claim(CHARGED_ONCE, |history, _| judge_charges(history)),
        ]
    }

    /// Goodput around the trigger, the time to recover, attempts, and latencies by class.
    fn figures(&self, history: &History) -> Vec<(&'static str, u64)> {
        let mut figures = judge_recovery(history, Duration::from_millis(self.recovery_ms.into())).figures;

        let answered = history.operations().filter(|operation| operation.outcome() == Outcome::Ok);
        let attempts: Vec<i64> = answered.filter_map(|request| number(request.result(), "attempts")).collect();
        if !attempts.is_empty() {
            let per_hundred = attempts.iter().sum::<i64>() * 100 / attempts.len() as i64;
            figures.push(("attempts-per-100-answers", per_hundred.unsigned_abs()));
        }

        let load = Load::new(history);
        for (class, names) in Class::ALL.iter().zip(LATENCIES) {
            let of_class = load.attempts.iter().filter(|attempt| *attempt.class == *class.name());
            let answered = of_class.filter(|attempt| attempt.outcome == AttemptOutcome::Ok);
            let latencies = Distribution::new(
                answered.filter_map(|attempt| Some(attempt.end?.saturating_sub(attempt.start))).collect(),
            );
            let percentiles = [50, 99].into_iter().filter_map(|percent| latencies.percentile(percent));
            figures.extend(names.into_iter().zip(percentiles));
        }
        figures
    }
}

/// Names of the median and the 99th percentile of each class.
const LATENCIES: [[&str; 2]; 3] =
    [["critical-p50-ns", "critical-p99-ns"], ["normal-p50-ns", "normal-p99-ns"], ["batch-p50-ns", "batch-p99-ns"]];

/// Returns a request as it is recorded in the history.
fn recorded(operation: &RequestOperation, attempts: Option<i64>) -> Value {
    let RequestOperation::Request { class, deadline_ms, key, writes } = *operation else { return Value::Nil };
    let attempts = attempts.map(|attempts| ("attempts", Value::Int(attempts)));
    let fields = [
        ("class", Value::text(class.name())),
        ("deadline_ms", Value::Int(deadline_ms.into())),
        ("key", Value::Int(key.into())),
        ("writes", Value::Bool(writes)),
    ];
    Value::Map(attempts.into_iter().chain(fields).map(|(name, value)| (Value::text(name), value)).collect())
}
