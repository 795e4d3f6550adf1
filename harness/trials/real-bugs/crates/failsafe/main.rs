//! failsafe 1.3.0, a circuit breaker. Promise: `success_rate_over_time_window` opens the breaker if the success rate "over a
//! time window", with a bias to recent requests, is below the required one. A service calls another one through such a
//! breaker, which must not open while nearly all requests of the window succeed.
//!
//! Options: `second` has a window of one second in place of 900 ms.
use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use failsafe::futures::CircuitBreaker;
use failsafe::{Config, Instrument, backoff, failure_policy};
use shakedown::prelude::*;
use shakedown::requests::RequestOperation;
use tokio::time::Instant;

/// The first node is the called service, the others call it.
struct Service {
    window: Duration,
}

/// The required success rate, in percent.
const REQUIRED: u64 = 50;

impl System for Service {
    type Client = Caller;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let window = self.window;
        async move {
            if node.number() == 0 {
                return Ok(parts::serve(81, async |query: u8| Ok(query)).await?);
            }
            let recent = Recent { window, results: Arc::default() };
            let open_for = backoff::constant(Duration::from_secs(1));
            let policy = failure_policy::success_rate_over_time_window(REQUIRED as f64 / 100.0, 10, window, open_for);
            let breaker = Config::new().failure_policy(policy).instrument(recent.clone()).build();
            let answer = move |query: u8| {
                let (breaker, recent, service) = (breaker.clone(), recent.clone(), node.cluster[0].clone());
                async move {
                    let call = async {
                        let answer = parts::call::<u8>((&service, 81), &query, Duration::from_millis(50)).await;
                        recent.record(answer.is_ok());
                        answer
                    };
                    breaker.call(call).await.map_err(std::io::Error::other)
                }
            };
            Ok(parts::serve(80, answer).await?)
        }
    }

    fn client(&self, client: Client) -> Caller {
        Caller(client)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![Box::new(OpensForAReason)]
    }
}

/// The results of the last window.
#[derive(Clone)]
struct Recent {
    window: Duration,
    results: Arc<Mutex<VecDeque<(Instant, bool)>>>,
}

impl Recent {
    fn record(&self, succeeded: bool) {
        let mut results = self.results.lock().expect("nobody panics while holding it");
        results.push_back((Instant::now(), succeeded));
        while results.front().is_some_and(|(at, _)| at.elapsed() > self.window) {
            results.pop_front();
        }
    }
}

impl Instrument for Recent {
    fn on_call_rejected(&self) {}

    fn on_open(&self) {
        let results = self.results.lock().expect("nobody panics while holding it");
        let succeeded = results.iter().filter(|(_, succeeded)| *succeeded).count();
        shakedown::tracing::info!(event = "opens", succeeded, requests = results.len());
    }

    fn on_half_open(&self) {
        shakedown::tracing::info!(event = "half-opens");
    }

    fn on_closed(&self) {
        shakedown::tracing::info!(event = "closes");
    }
}

#[derive(Default)]
struct OpensForAReason;

impl Invariant for OpensForAReason {
    fn name(&self) -> &'static str {
        "opens-for-a-reason"
    }

    fn observe(&mut self, event: &dyn Observation) -> Result<(), Violation> {
        // The average of the crate weights recent requests more, so only a clear difference counts. With fewer requests,
        // the breaker was half open: then one failure is enough.
        match (event.event(), event.number("succeeded"), event.number("requests")) {
            ("opens", Some(succeeded), Some(requests)) if requests >= 40 && 100 * succeeded >= 90 * requests => {
                let reason = format!("{succeeded} of {requests} requests of the window succeeded, {REQUIRED} % must");
                Err(Violation(format!("the breaker of {} opened, although {reason}", event.node())))
            }
            _ => Ok(()),
        }
    }
}

struct Caller(Client);

impl Invoke<Requests> for Caller {
    async fn invoke(&mut self, _: &RequestOperation) -> Outcome<i64> {
        let service = &self.0.cluster[1 + self.0.number as usize % (self.0.cluster.len() - 1)];
        match parts::call::<u8>((service, 80), &7, Duration::from_millis(300)).await {
            Ok(_) => Outcome::Ok(1),
            Err(error) => Outcome::Info(error.to_string()),
        }
    }
}

fn main() {
    let is_second = std::env::args().any(|argument| argument == "second");
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(40);
    shakedown::test(Service { window: Duration::from_millis(if is_second { 1_000 } else { 900 }) })
        .nodes(2)
        .workload(Requests::rate(200))
        .seeds(0..seeds)
        .run();
}
