//! Faults find common bugs in code that knows nothing of the simulation, and correct code passes.

use std::cell::Cell;
use std::time::SystemTime;

use super::test_of;

/// Tokens that the bucket holds at most, and those that it gets each second.
const CAPACITY: f64 = 5.0;
const RATE: f64 = 10.0;

/// Takes a token from a bucket that is filled by the date, and checks that no more were taken than the limit allows.
fn take_token() -> String {
    thread_local! {
        static BUCKET: Cell<(f64, Option<SystemTime>)> = const { Cell::new((CAPACITY, None)) };
        static TAKEN: Cell<(f64, Option<tokio::time::Instant>)> = const { Cell::new((0.0, None)) };
    }
    let (tokens, filled) = BUCKET.get();
    let now = SystemTime::now();
    let passed = filled.map_or(0.0, |filled| now.duration_since(filled).unwrap_or_default().as_secs_f64());
    let tokens = (tokens + passed * RATE).min(CAPACITY);
    let has_token = tokens >= 1.0;
    BUCKET.set((if has_token { tokens - 1.0 } else { tokens }, Some(now)));

    let (taken, begun) = TAKEN.get();
    let (taken, begun) = (taken + f64::from(has_token), begun.unwrap_or_else(tokio::time::Instant::now));
    TAKEN.set((taken, Some(begun)));
    assert!(taken <= CAPACITY + begun.elapsed().as_secs_f64() * RATE + 0.01, "too many requests were allowed");
    String::new()
}

#[test]
fn a_clock_jump_breaks_a_token_bucket() {
    test_of(take_token).nodes(1).faults(&["delay"]).run();
    let failure = test_of(take_token).nodes(1).faults(&["clock-jump"]).seeds(0..40).check().expect_err("clocks jump");
    assert!(failure.to_string().contains("too many requests were allowed"), "{failure}");
}

/// Replaces a file without a sync, after it has read the earlier one.
fn replace_file() -> String {
    let path = std::env::temp_dir().join("numbers.json");
    if let Ok(text) = std::fs::read_to_string(&path) {
        let numbers = serde_json::from_str::<Vec<u32>>(&text);
        assert!(numbers.is_ok_and(|numbers| numbers.len() == 5_000), "the file is torn");
    }
    let numbers: Vec<u32> = (0..5_000).collect();
    let new = path.with_extension("new");
    std::fs::write(&new, serde_json::to_string(&numbers).expect("numbers are valid")).expect("the disk has space");
    std::fs::rename(&new, &path).expect("the file exists");
    String::new()
}

#[test]
#[ignore = "long"]
fn a_power_loss_tears_a_file_that_was_not_synced() {
    test_of(replace_file).nodes(1).faults(&["kill"]).run();
    let failure = test_of(replace_file).nodes(1).faults(&["power-loss"]).seeds(0..40).check().expect_err("it is torn");
    assert!(failure.to_string().contains("the file is torn"), "{failure}");
}
