//! Runs jobs on several threads, with the same results as on one.
//!
//! ```text
//!   jobs ──claimed in order──► thread 1: job 1 ──► job 4 ──►
//!                              thread 2: job 2 ────────────►  results in the order of the jobs
//!                              thread 3: job 3 ──► job 5 ──►
//! ```
//!
//! [`map_until`] returns all results at once and suits many short jobs. [`for_each`] passes on each result as soon as
//! all earlier ones are done, and suits long jobs with large results.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::sync::{Mutex, OnceLock, PoisonError};

/// The number of threads that the machine runs at once.
pub fn cores() -> usize {
    // The system reads several files to find out, which takes longer than a small history.
    static CORES: OnceLock<usize> = OnceLock::new();
    *CORES.get_or_init(|| std::thread::available_parallelism().map_or(1, usize::from))
}

/// Returns the results up to the first one that `is_last` accepts, in the order of the jobs. Jobs behind it may have
/// run too, and their results are dropped. With one thread or one job, uses only the calling thread.
pub fn map_until<J: Sync, T: Send>(
    threads: usize,
    jobs: &[J],
    run: impl Fn(&J) -> T + Sync,
    is_last: impl Fn(&T) -> bool + Sync,
) -> Vec<T> {
    let next = AtomicUsize::new(0);
    let last = AtomicUsize::new(usize::MAX);
    let work = || {
        let mut results = Vec::new();
        loop {
            let at = next.fetch_add(1, Ordering::Relaxed);
            let Some(job) = jobs.get(at).filter(|_| at < last.load(Ordering::Relaxed)) else { return results };
            let result = run(job);
            if is_last(&result) {
                last.fetch_min(at, Ordering::Relaxed);
            }
            results.push((at, result));
        }
    };

    let threads = threads.min(jobs.len());
    let mut results = if threads <= 1 {
        work()
    } else {
        std::thread::scope(|scope| {
            let workers: Vec<_> = (0..threads).map(|_| scope.spawn(work)).collect();
            workers.into_iter().flat_map(|worker| worker.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
        })
    };

    results.sort_unstable_by_key(|(at, _)| *at);
    results.truncate(last.into_inner().saturating_add(1));
    assert!(
        results.iter().map(|(at, _)| *at).eq(0..results.len()),
        "jobs are claimed in order, so all before the last are complete"
    );
    results.into_iter().map(|(_, result)| result).collect()
}

/// Returns the results of two jobs. With several threads, they run at once.
pub(crate) fn both<A: Send, B>(threads: usize, one: impl FnOnce() -> A + Send, other: impl FnOnce() -> B) -> (A, B) {
    if threads <= 1 {
        return (one(), other());
    }
    std::thread::scope(|scope| {
        let one = scope.spawn(one);
        let other = other();
        (one.join().unwrap_or_else(|panic| resume_unwind(panic)), other)
    })
}

/// Calls `take` on the calling thread with each result, in the order of the jobs, until it returns `Break`. The jobs
/// run on other threads, even if `threads` is 1, so that taking a result does not delay the next job. A panic of a job
/// reaches the caller once the results before it are taken.
pub fn for_each<J: Send, T: Send>(
    threads: usize,
    jobs: impl Iterator<Item = J> + Send,
    run: impl Fn(J) -> T + Sync,
    mut take: impl FnMut(T) -> ControlFlow<()>,
) {
    let threads = threads.max(1);

    // Results may be large, so at most three for each thread may wait. A job needs a permit, which is given back when
    // its result is taken.
    let (give_permit, permits) = mpsc::channel();
    (0..3 * threads).for_each(|_| give_permit.send(()).expect("the receiver exists"));
    let queue = Mutex::new(JobQueue { permits, jobs: jobs.fuse().enumerate() });

    let (send_result, results) = mpsc::channel();
    std::thread::scope(|scope| {
        for _ in 0..threads {
            let send_result = send_result.clone();
            scope.spawn(|| run_jobs(&queue, &run, send_result));
        }

        // The results end when the last sender is gone.
        drop(send_result);
        take_in_order(results, give_permit, &mut take);
    });
}

struct JobQueue<I> {
    permits: Receiver<()>,
    jobs: I,
}

/// The position of a job, and its result or panic.
type Finished<T> = (usize, std::thread::Result<T>);

fn run_jobs<J, T>(
    queue: &Mutex<JobQueue<impl Iterator<Item = (usize, J)>>>,
    run: &impl Fn(J) -> T,
    send_result: Sender<Finished<T>>,
) {
    while let Some((at, job)) = claim(queue) {
        let result = catch_unwind(AssertUnwindSafe(|| run(job)));
        if send_result.send((at, result)).is_err() {
            return;
        }
    }
}

/// Waits for a permit, and returns the next job.
fn claim<I: Iterator>(queue: &Mutex<JobQueue<I>>) -> Option<I::Item> {
    let mut queue = queue.lock().unwrap_or_else(PoisonError::into_inner);
    queue.permits.recv().ok()?;
    queue.jobs.next()
}

/// Owns its ends of both channels. A return or a panic drops them, which ends the threads, also those that wait for a
/// permit.
fn take_in_order<T>(
    results: Receiver<Finished<T>>,
    give_permit: Sender<()>,
    mut take: impl FnMut(T) -> ControlFlow<()>,
) {
    let mut due = 0;
    let mut early = BTreeMap::new();
    for (at, result) in results {
        early.insert(at, result);
        while let Some(result) = early.remove(&due) {
            due += 1;
            _ = give_permit.send(());
            if take(result.unwrap_or_else(|panic| resume_unwind(panic))).is_break() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the job after a pause that is shorter for later jobs, so that they end out of order.
    fn slowly(job: u64) -> u64 {
        std::thread::sleep(std::time::Duration::from_micros(400 - 10 * job));
        job
    }

    #[test]
    fn results_do_not_depend_on_the_number_of_threads() {
        let jobs: Vec<u64> = (0..40).collect();
        for threads in [0, 1, 3, 50] {
            assert_eq!(map_until(threads, &jobs, |job| slowly(*job), |_| false), jobs);
            assert_eq!(map_until(threads, &jobs, |job| slowly(*job), |job| job % 10 == 9), jobs[..10]);
            let mut taken = Vec::new();
            for_each(
                threads,
                jobs.iter(),
                |job| slowly(*job),
                |result| {
                    taken.push(result);
                    if result == 20 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
                },
            );
            assert_eq!(taken, jobs[..21]);
        }
    }

    #[test]
    fn a_panic_ends_the_jobs_and_reaches_the_caller() {
        let mut taken = Vec::new();
        let run = |job| {
            std::thread::sleep(std::time::Duration::from_millis(1));
            assert_ne!(job, 5, "as planned");
            job
        };
        let endless = AssertUnwindSafe(|| {
            for_each(2, 0.., run, |job| {
                taken.push(job);
                ControlFlow::Continue(())
            });
        });
        assert!(catch_unwind(endless).is_err());
        assert_eq!(taken, [0, 1, 2, 3, 4]);
    }

    #[test]
    fn jobs_that_end_early_leave_no_gap() {
        let mut taken = Vec::new();
        let is_over = std::sync::atomic::AtomicBool::new(false);
        let jobs = (0..40).take_while(|_| !is_over.load(Ordering::Relaxed));
        for_each(4, jobs, slowly, |result| {
            is_over.store(result == 5, Ordering::Relaxed);
            taken.push(result);
            ControlFlow::Continue(())
        });
        assert_eq!(taken, (0..taken.len() as u64).collect::<Vec<_>>());
    }
}
