//! The size of the randomised tests.

/// The number of histories for one test: `SHAKEDOWN_HISTORIES`, or else the test's own default.
pub fn histories(default: u64) -> u64 {
    match std::env::var("SHAKEDOWN_HISTORIES") {
        Ok(count) => count.parse().expect("SHAKEDOWN_HISTORIES is a number"),
        Err(_) => default,
    }
}
