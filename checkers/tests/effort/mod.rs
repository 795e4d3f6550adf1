//! The size of the randomised tests.

/// `cargo long-tests` runs these tests at their full size, so `cargo test` only takes a sample.
fn is_sample() -> bool {
    std::env::args().all(|argument| !argument.ends_with("-ignored"))
}

/// The number of histories for one test: `SHAKEDOWN_HISTORIES`, or else the test's own default.
pub(crate) fn histories(default: u64) -> u64 {
    match std::env::var("SHAKEDOWN_HISTORIES") {
        Ok(count) => count.parse().expect("SHAKEDOWN_HISTORIES is a number"),
        Err(_) if is_sample() => default.div_ceil(10),
        Err(_) => default,
    }
}
