//! failsafe 1.3.0 without Shakedown: with a window that is no whole number of seconds, the rest is dropped, and below one
//! second a single failure among a hundred successes opens the breaker.
use std::time::Duration;

use failsafe::{CircuitBreaker, Config, backoff, failure_policy};

/// True if the breaker is open after a hundred successes, spread over more than the window, and one failure.
fn opens(window: Duration) -> bool {
    let policy =
        failure_policy::success_rate_over_time_window(0.5, 10, window, backoff::constant(Duration::from_secs(60)));
    let breaker = Config::new().failure_policy(policy).build();
    for _ in 0..100 {
        std::thread::sleep(window / 90);
        breaker.call(|| Ok::<(), ()>(())).expect("it is closed");
    }
    _ = breaker.call(|| Err::<(), ()>(()));
    !breaker.is_call_permitted()
}

fn main() {
    let [of_a_second, below] = [1_000, 900].map(|millis| opens(Duration::from_millis(millis)));
    println!("1 of 101 requests failed, half may fail. Open with a window of 1 s: {of_a_second}, of 0.9 s: {below}");
    std::process::exit(i32::from(below));
}
