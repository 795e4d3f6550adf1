//! effectum 0.7.0, a job queue in a SQLite database. Promise: it will "automatically retry failed jobs" (README). So every
//! acknowledged job is done in the end, although each fails at its first try. A job adds an element to a set, which is a
//! synced file.
//!
//! Processes are not killed here: SQLite keeps the locks of a process in static variables, which outlive a simulated one.
use std::io::Write;
use std::path::Path;
use std::sync::Arc;

use effectum::{Job, JobRunner, Queue, RunningJob, Worker};
use parts::{STORE, SetClient};
use shakedown::Set;
use shakedown::prelude::*;
use shakedown::set::{SetOperation, WRITES_KEPT};

struct Effectum;

impl System for Effectum {
    type Client = SetClient;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        serve()
    }

    fn client(&self, client: Client) -> SetClient {
        SetClient(client)
    }
}

async fn serve() -> Result<(), Failure> {
    let queue = Arc::new(Queue::new(Path::new("jobs.db")).await?);
    std::fs::File::open(".")?.sync_all()?;
    let job = JobRunner::builder("add", add).build();
    let worker = Worker::builder(&queue, ()).max_concurrency(4).jobs([job]).build().await?;
    // At the end of a run, the destructors would start a task, without a runtime.
    std::mem::forget((worker, queue.clone()));
    let answer = move |operation| {
        let queue = queue.clone();
        async move {
            match operation {
                SetOperation::Read => elements(),
                SetOperation::Add { element } => submit(&queue, element).await.map_err(std::io::Error::other),
            }
        }
    };
    Ok(parts::serve(STORE, answer).await?)
}

async fn submit(queue: &Queue, element: i64) -> Result<Vec<i64>, effectum::Error> {
    let job = Job::builder("add").json_payload(&element)?.backoff_initial_interval(Duration::from_millis(100));
    job.add_to(queue).await?;
    Ok(Vec::new())
}

/// The job. It may run more than once for an element.
async fn add(job: RunningJob, (): ()) -> Result<(), std::io::Error> {
    let element: i64 = job.json_payload().map_err(std::io::Error::other)?;
    if job.current_try == 0 {
        return Err(std::io::Error::other("it always fails at first"));
    }
    let mut file = std::fs::OpenOptions::new().create(true).append(true).open("done")?;
    file.write_all(format!("{element}\n").as_bytes())?;
    file.sync_all()?;
    std::fs::File::open(".")?.sync_all()
}

/// The elements in the file. A power loss may leave a torn line at its end.
fn elements() -> std::io::Result<Vec<i64>> {
    let text = match std::fs::read("done") {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
        text => text?,
    };
    let lines = String::from_utf8_lossy(&text).lines().filter_map(|line| line.parse().ok()).collect();
    let elements: std::collections::BTreeSet<i64> = lines;
    Ok(elements.into_iter().collect())
}

fn main() {
    let seeds = std::env::args().find_map(|argument| argument.parse().ok()).unwrap_or(40);
    shakedown::test(Effectum)
        .nodes(1)
        .workload(Set)
        .claim(WRITES_KEPT)
        .faults(&["partition", "pause", "slow-node", "slow-sync"])
        .seeds(0..seeds)
        .run();
}
