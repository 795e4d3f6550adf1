//! Races between the tasks and the threads of one process.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicI64, Ordering};

use tokio::sync::Mutex;

use super::*;

fn unique_answers() -> Numbers {
    Numbers::new(|_| 0).always("no number is given out twice", |calls| {
        let mut seen = BTreeSet::new();
        calls.ok().find(|(_, number)| !seen.insert(**number)).map_or(Ok(()), |(_, number)| Err(number.to_string()))
    })
}

fn counter(has_bug: bool) -> Test<Service, Numbers> {
    let next = move |last: Arc<Mutex<i64>>, _| async move {
        let seen = *last.lock().await;
        let mut last = last.lock().await;
        *last = if has_bug { seen } else { *last } + 1;
        Ok(*last)
    };
    test_of(unique_answers(), move |_| serve(80, Arc::default(), next))
}

#[test]
fn a_race_at_a_free_lock_is_reduced_to_the_task_that_yields() {
    let report = only_harsh_finds(counter);

    let yields = report.matches("s, n1 let the task spawned at harness/tests/ordinary_code/harsh.rs:").count();
    assert!((1..=2).contains(&yields), "{report}");
    assert!(report.contains("The run passes if no task is made to yield"), "{report}");
}

#[test]
fn a_blocking_task_loses_its_turn_at_a_file() {
    let report = only_harsh_finds(|has_bug| {
        let next = move |last: &AtomicI64| {
            let number = if has_bug { last.load(Ordering::SeqCst) } else { last.fetch_add(1, Ordering::SeqCst) } + 1;
            std::fs::write("last", number.to_string())?;
            last.fetch_max(number, Ordering::SeqCst);
            Ok(number)
        };
        let answer =
            move |last: Arc<AtomicI64>, _| async move { tokio::task::spawn_blocking(move || next(&last)).await? };
        test_of(unique_answers(), move |_| serve(80, Arc::default(), answer))
    });

    assert!(report.contains("n1 ended the turn of a thread"), "{report}");
}

#[test]
fn random_schedules_stall_no_connection() {
    for test in [counter(false), counter(false).mild()] {
        let summary = test.schedules(Schedules::Random).seeds(0..2).check().unwrap();
        assert!(summary.runs.iter().all(|run| run.operations.info == 0), "{summary}");
    }
}

#[test]
fn races_and_faults_repeat() {
    let faults = ["pause", "power-loss", "reset", "loss"];
    test_of(echoes(), |_| echo(80)).faults(&faults).time(Duration::from_secs(2)).seeds(0..4).verify_determinism().run();
}
