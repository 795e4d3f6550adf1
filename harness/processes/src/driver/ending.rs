//! The ending of every real run: heal, wait for the recovery, let the nodes settle, and read.

use std::time::Duration;

use shakedown_engine::clients::{ClientRun, Phase};
use shakedown_results::visible;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout, timeout_at};

use super::{Driver, Error, until};

impl Driver<'_> {
    /// An error is the reason why the run can't count as a pass.
    pub(super) async fn end(&self, clients: Vec<JoinHandle<ClientRun>>) -> Result<(), Error> {
        self.recorder.heal(|action| self.nodes.perform(action));

        // A node that exits from now on is not started again.
        let findings = &self.recorder.findings;
        let exits = findings.borrow().len();
        tokio::select! {
            finished = self.recover_and_read(clients) => finished,
            () = until(|| findings.borrow().len() > exits) => Err("a node exited after the faults".into()),
        }
    }

    async fn recover_and_read(&self, clients: Vec<JoinHandle<ClientRun>>) -> Result<(), Error> {
        self.await_recovery().await?;

        let deadline = Instant::now() + Duration::from_millis(self.spec.recovery_ms);
        self.recorder.clients.enter(Phase::Quiet);
        self.nodes.settle(deadline).await;

        self.final_reads().await?;
        self.read_the_rest(clients, deadline).await
    }

    /// Waits until all nodes are ready, and each client has completed its open operation and the workload's probe.
    async fn await_recovery(&self) -> Result<(), Error> {
        let shared = &self.recorder.clients;
        let limit = self.nodes.patience();
        let deadline = Instant::now() + limit;

        shared.enter(Phase::Recovery);
        self.nodes.await_ready().await?;
        if timeout_at(deadline, until(|| shared.all_finished(Phase::Recovery))).await.is_err() {
            let error = visible(&shared.last_error.take().unwrap_or_default());
            let problem = format!("not every client could write within {limit:?} after the faults");
            return Err(format!("{problem}; the last error was: {error}").into());
        }

        self.recorder.phases.borrow_mut().recovered = Some(self.recorder.now());
        Ok(())
    }

    async fn final_reads(&self) -> Result<(), Error> {
        let shared = &self.recorder.clients;
        let limit = self.nodes.patience();

        self.recorder.begin_final_reads();
        while !shared.all_finished(Phase::FinalReads) {
            let progress = until(|| shared.has_seen.take() || shared.all_finished(Phase::FinalReads));
            timeout(limit, progress).await.map_err(|_| format!("no final read succeeded for {limit:?}"))?;
        }
        Ok(())
    }

    async fn read_the_rest(&self, tasks: Vec<JoinHandle<ClientRun>>, deadline: Instant) -> Result<(), Error> {
        let mut clients = Vec::new();
        for task in tasks {
            clients.push(task.await?);
        }

        let limit = deadline.max(Instant::now()) + self.nodes.patience();
        let reads = self.clients.finish_reading(&mut clients, deadline);
        timeout_at(limit, reads).await.map_err(|_| "the final reads do not end".into())
    }
}
