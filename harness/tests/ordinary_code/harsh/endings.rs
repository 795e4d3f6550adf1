//! The ending waits for background work, looks again later, and notices a service that is dead only in part.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::SeqCst;

use tokio::time::sleep;

use super::*;

/// The request for the number of finished jobs. All others are jobs.
const COUNT: i64 = 0;

fn jobs_run_once() -> Numbers {
    Numbers::new(|draw| draw.unique()).finally("each job runs once", [COUNT], |reads, earlier| {
        let done = *reads.ok().next().expect("there is a read").1 as usize;
        let jobs = earlier.ok().count()..=earlier.iter().count();
        if jobs.contains(&done) { Ok(()) } else { Err(format!("{done} jobs have run")) }
    })
}

/// Runs each job after each of the times that `delays` gives for its position in the queue.
async fn worker(delays: fn(u64) -> Vec<u64>) -> io::Result<()> {
    let answer = move |counts: Arc<[AtomicI64; 2]>, request| async move {
        if request == COUNT {
            return Ok(counts[1].load(SeqCst));
        }

        for delay_ms in delays(counts[0].fetch_add(1, SeqCst) as u64) {
            let counts = Arc::clone(&counts);
            tokio::spawn(async move {
                sleep(Duration::from_millis(delay_ms)).await;
                counts[1].fetch_add(1, SeqCst);
            });
        }
        Ok(request)
    };
    serve(80, Arc::new([0, 0].map(AtomicI64::new)), answer).await
}

#[test]
fn a_backlog_may_outlast_the_time_to_recover() {
    let test = |delays| test_of(jobs_run_once(), move |_| worker(delays)).recovery(Duration::from_secs(5)).seeds(0..2);
    test(|position| vec![if position < 60 { 500 * position } else { 0 }]).run();

    let report = report(test(|_| Vec::new()).check());
    assert!(report.contains("set .recovery(…) above"), "{report}");
}

#[test]
fn a_job_that_runs_again_minutes_later_is_found() {
    let delays = |has_bug| if has_bug { |_| vec![0, 200_000] } else { |_| vec![0] };
    let report = only_harsh_finds(|has_bug| test_of(jobs_run_once(), move |_| worker(delays(has_bug))));
    assert!(report.contains("2 jobs have run") && report.contains(".reread_after(…)"), "{report}");
    test_of(jobs_run_once(), move |_| worker(delays(true))).seeds(0..2).reread_after(Duration::from_secs(60)).run();
}

/// With the bug, a key hangs for good once a request for it has taken long.
async fn cache(has_bug: bool) -> io::Result<()> {
    let answer = move |stuck: Arc<Mutex<BTreeSet<i64>>>, key| async move {
        let began = tokio::time::Instant::now();
        sleep(Duration::from_millis(5)).await;
        if has_bug && began.elapsed() > Duration::from_millis(100) {
            stuck.lock().unwrap().insert(key);
        }
        if stuck.lock().unwrap().contains(&key) { std::future::pending().await } else { Ok(key) }
    };
    serve(80, Arc::default(), answer).await
}

#[test]
fn a_key_that_hangs_for_good_is_found_although_others_answer() {
    let keys = || Numbers::new(|draw| draw.range(0..100));
    let test = |keys, has_bug| test_of(keys, move |_| cache(has_bug)).faults(&["pause"]).time(Duration::from_secs(1));
    test(keys(), false).run();

    let report = report(test(keys(), true).check());
    assert!(report.contains("other requests succeed, but"), "{report}");

    // These workloads do not allow a repetition.
    test(keys().recovered_by(|draw| draw.range(0..100)), true).run();
    test(echoes(), true).run();
}
