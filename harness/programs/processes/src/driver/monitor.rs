//! Samples whether the processes of a run get the processor time that they need. Without Linux's `/proc`, it measures
//! only its own lateness.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use procfs_core::FromRead;
use procfs_core::process::Stat;
use shakedown_supervisor::{MAX_PROCESSES, MAX_THREADS};

use crate::verdict::overload::{Demand, Sample, Worker};

/// No round number, so that samples do not keep step with the timers of the nodes.
const INTERVAL: Duration = Duration::from_millis(97);
/// Each thread lengthens the interval, which keeps the cost at a few percent of a core.
const INTERVAL_PER_THREAD: Duration = Duration::from_millis(1);
/// The unit of the times in `/proc/PID/stat`.
const CLOCK_TICK_NS: u64 = 10_000_000;

pub(crate) struct Monitor {
    stop: mpsc::Sender<()>,
    sampling: JoinHandle<Vec<Sample>>,
    is_crowded: Arc<AtomicBool>,
}

impl Monitor {
    /// Watches the calling thread, and all processes that descend from it. Times count from `launched`.
    pub(crate) fn start(launched: Instant) -> Monitor {
        let driver = fs::canonicalize("/proc/thread-self").ok();
        let (stop, stopped) = mpsc::channel();
        let is_crowded = Arc::<AtomicBool>::default();

        let flag = Arc::clone(&is_crowded);
        Monitor {
            stop,
            sampling: thread::spawn(move || sample(driver.as_deref(), launched, &stopped, &flag)),
            is_crowded,
        }
    }

    /// True once the run has had too many processes or threads.
    pub(crate) fn is_crowded(&self) -> bool {
        self.is_crowded.load(Ordering::Relaxed)
    }

    pub(crate) fn finish(self) -> Vec<Sample> {
        drop(self.stop);
        self.sampling.join().expect("sampling does not panic")
    }
}

fn sample(
    driver: Option<&Path>,
    launched: Instant,
    stopped: &mpsc::Receiver<()>,
    is_crowded: &AtomicBool,
) -> Vec<Sample> {
    let mut samples = Vec::new();
    let mut before = Snapshot::default();
    let mut from = 0;

    loop {
        let interval = INTERVAL + INTERVAL_PER_THREAD * before.threads;
        let due = Instant::now() + interval;
        let is_last = stopped.recv_timeout(interval) != Err(RecvTimeoutError::Timeout);
        let late_ns = due.elapsed().as_nanos() as u64;

        let now = driver.map(Snapshot::below).unwrap_or_default();
        is_crowded.fetch_or(now.workers.len() > MAX_PROCESSES || now.threads as usize > MAX_THREADS, Ordering::Relaxed);

        let to = launched.elapsed().as_nanos() as u64;
        samples.push(Sample { period: from..to, late_ns, demands: now.demands_since(&before) });
        if is_last {
            return samples;
        }

        before = now;
        from = to;
    }
}

#[derive(Default)]
struct Snapshot {
    workers: BTreeMap<Worker, Status>,
    threads: u32,
}

impl Snapshot {
    fn below(driver: &Path) -> Snapshot {
        let mut snapshot = Snapshot::default();
        snapshot.workers.extend(Status::read(driver).map(|status| (Worker::Driver, status)));

        let mut pending = children(driver);
        while let Some(id) = pending.pop() {
            let process = PathBuf::from(format!("/proc/{id}"));
            let Some(mut status) = Status::read(&process) else { continue };

            for thread in fs::read_dir(process.join("task")).into_iter().flatten().flatten() {
                let thread = thread.path();
                status.is_runnable = status.is_runnable || Status::read(&thread).is_some_and(|own| own.is_runnable);
                pending.extend(children(&thread));
                snapshot.threads += 1;
            }
            snapshot.workers.insert(Worker::Process(id), status);
        }
        snapshot
    }

    fn demands_since(&self, before: &Snapshot) -> Vec<Demand> {
        let mut demands = Vec::new();
        for (&worker, &Status { is_runnable, ran_ns }) in &self.workers {
            let ran_ns = ran_ns.saturating_sub(before.workers.get(&worker).map_or(0, |status| status.ran_ns));
            if is_runnable || ran_ns > 0 {
                demands.push(Demand { worker, is_runnable, ran_ns });
            }
        }
        demands
    }
}

fn children(thread: &Path) -> Vec<u32> {
    fs::read_to_string(thread.join("children")).unwrap_or_default().split_whitespace().flat_map(str::parse).collect()
}

struct Status {
    is_runnable: bool,
    ran_ns: u64,
}

impl Status {
    fn read(folder: &Path) -> Option<Status> {
        let stat = Stat::from_file(folder.join("stat")).ok()?;
        Some(Status { is_runnable: stat.state == 'R', ran_ns: (stat.utime + stat.stime) * CLOCK_TICK_NS })
    }
}
