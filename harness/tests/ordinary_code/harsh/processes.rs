//! Pauses, clocks, and the trouble that a process survives.

use std::time::Instant;

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::*;

const TICK: Duration = Duration::from_millis(10);

#[test]
fn a_pause_stops_spawned_tasks_and_their_timers() {
    let report = only_harsh_finds(|has_bug| {
        let node = move |_| async move {
            tokio::spawn(async move {
                loop {
                    let before = Instant::now();
                    sleep(TICK).await;
                    assert!(!has_bug || before.elapsed() < 8 * TICK, "the timer is late");
                }
            });
            echo(80).await
        };
        test_of(echoes(), node).faults(&["pause"]).seeds(0..2)
    });

    assert!(report.contains("The run passes without the pause"), "{report}");
}

#[test]
fn a_pause_stops_threads_and_their_panics_are_mentioned() {
    let node = |_| async {
        std::thread::spawn(|| {
            loop {
                let before = Instant::now();
                std::thread::sleep(TICK);
                assert!(before.elapsed() < 8 * TICK, "the sleep is long");
            }
        });
        echo(80).await
    };
    let summary = |faults| test_of(echoes(), node).faults(faults).seeds(0..2).check().unwrap().to_string();

    assert!(summary(&["pause"]).contains("a thread of n1 panicked: the sleep is long"));
    assert!(!summary(&["stall"]).contains("warning"));
}

#[test]
fn timers_follow_a_faulty_clock() {
    let node = |node: Node| async move {
        tokio::spawn(async move {
            loop {
                let before = Instant::now();
                sleep(TICK).await;
                node.clock.sleep(TICK).await;
                assert!((2 * TICK..4 * TICK).contains(&before.elapsed()), "{:?}", before.elapsed());
            }
        });
        echo(80).await
    };

    test_of(echoes(), node).faults(&["clock-freeze", "clock-drift"]).run();
}

#[test]
fn an_answer_after_a_blocking_call_outlives_a_stopped_clock() {
    let answer = |_, request| async move {
        std::thread::sleep(Duration::from_millis(2));
        Ok(request)
    };
    let summary =
        test_of(echoes(), move |_| serve(80, Arc::new(()), answer)).faults(&["clock-freeze"]).check().unwrap();

    assert!(summary.runs.iter().all(|run| run.operations.info == 0), "{summary}");
}

#[test]
fn a_node_that_keeps_exiting_is_mentioned() {
    let node = |_| async { timeout(20 * TICK, echo(80)).await? };
    let summary = test_of(echoes(), node).restarts(true).seeds(0..1).check().unwrap().to_string();

    assert!(summary.contains("warning: repeated-exits in 1 run (seed 0: n1 exited and was restarted"), "{summary}");
}

#[test]
fn a_state_that_is_right_only_late_is_mentioned_or_fails() {
    let workload = Numbers::new(|_| 0).finally("the entry has expired", [0], |reads, _| match reads.ok().next() {
        Some((_, 30..)) => Ok(()),
        other => Err(format!("{other:?}")),
    });
    let age = |began: Arc<Instant>, _| async move { Ok(began.elapsed().as_secs() as i64 / 30 * 30) };
    let test = test_of(workload, move |_| serve(80, Arc::new(Instant::now()), age)).seeds(0..1);

    assert!(test.clone().check().unwrap().to_string().contains("warning: slow-convergence"));
    assert!(report(test.recovery(Duration::from_secs(5)).check()).contains("the-entry-has-expired is broken"));
}

/// Ends this long after SIGTERM, and loses its file if it is killed before.
async fn flushing(takes: Duration) -> io::Result<()> {
    let mut terminated = signal(SignalKind::terminate())?;
    assert!(!std::fs::exists("unflushed")?, "the last process was killed");
    std::fs::write("unflushed", "")?;

    tokio::select! {
        ended = echo(80) => ended,
        _ = terminated.recv() => {
            sleep(takes).await;
            std::fs::remove_file("unflushed")
        }
    }
}

#[test]
fn a_grace_period_outlasts_the_load_and_is_not_reduced_to_a_kill() {
    let test = |takes| test_of(echoes(), move |_| flushing(Duration::from_secs(takes))).seeds(0..2);
    test(20).graceful_stop(Duration::from_secs(30)).run();

    let failure = test(40).graceful_stop(Duration::from_secs(30)).check().expect_err("the process is killed");
    let plan = std::fs::read_to_string(failure.directory().unwrap().join("plan.json")).unwrap();
    assert!(plan.contains("graceful-stop"), "{failure}");
}

#[test]
fn a_panic_is_reported_although_the_other_tasks_wake_each_other_as_they_end() {
    let node = |_| async {
        let (senders, receivers): (Vec<_>, Vec<_>) = (0..64).map(|_| oneshot::channel::<()>()).unzip();
        tokio::spawn(async move {
            let _senders = senders;
            std::future::pending::<()>().await;
        });
        receivers.into_iter().for_each(|receiver| drop(tokio::spawn(receiver)));

        sleep(TICK).await;
        tokio::spawn(async { panic!("the task fails") });
        echo(80).await
    };

    assert!(report(test_of(echoes(), node).check()).contains("n1 panicked: the task fails"));
}
