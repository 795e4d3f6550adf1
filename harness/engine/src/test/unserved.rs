//! Tells clients that never reach the service from a service that does not recover. Both fail a run with `no-recovery`,
//! but only the first is a mistake of the test, which no smaller plan would explain.

use shakedown_checkers::{Operation, Outcome, read_rounds};
use shakedown_results::{VerdictWord, plural, visible};
use shakedown_simulator::plan::{ClientPlan, Plan};
use shakedown_simulator::run::ending::NO_RECOVERY;
use shakedown_simulator::run::runner::NO_SETUP;

use super::TestFailure;
use super::execution::ErasedTest;
use crate::catalogue::JudgedRun;

const MAX_LISTED_CLIENTS: usize = 5;

const ADVICE: &str = "a client must find a node that serves it: if followers refuse requests, try each node of \
    `client.cluster`, not only `client.home()`. Or the address is wrong, or a node does not start";

struct UnservedClient {
    number: usize,
    last_error: Option<String>,
}

impl ErasedTest<'_> {
    /// Fails if a run has only an outage, and some of its clients never succeed even without faults.
    pub(crate) fn check_clients(&self, failing: &JudgedRun) -> Result<(), TestFailure> {
        let Some(calm) = self.outage_without_faults(failing) else { return Ok(()) };
        let unserved = unserved_clients(&calm);
        if unserved.is_empty() {
            return Ok(());
        }

        let count = unserved.len();
        let all = plural(calm.plan.clients.len(), "client");
        let mut lines = vec![
            format!("even without faults, no planned operation or liveness check succeeds for {count} of {all}"),
            format!("  seed         {}", failing.record.seed),
        ];
        for UnservedClient { number, last_error } in unserved.into_iter().take(MAX_LISTED_CLIENTS) {
            let home = self.home(&calm.plan, number);
            let end = last_error.map_or("it still waits".to_owned(), |error| format!("its last error is {error}"));
            lines.push(format!("  client {number:<5} has the home {home}; {end}"));
        }

        let outage = calm.record.anomalies.iter().find(|anomaly| anomaly.claimed);
        lines.extend(outage.map(|outage| format!("  in that run  {}", visible(&outage.sentence))));
        lines.push(format!("  likely cause {ADVICE}"));
        if failing.record.directory.is_some() {
            lines.push(format!("  replay       {}", failing.record.replay));
        }
        Err(TestFailure::setup(lines.join("\n") + "\n").of(&failing.record))
    }

    fn outage_without_faults(&self, failing: &JudgedRun) -> Option<JudgedRun> {
        if !has_only_outage(failing) {
            return None;
        }

        let mut plan = failing.plan.clone();
        plan.remove_all_faults();
        plan.remove_holds();
        plan.edit_machines(|machines| machines.chances.clear());
        let calm = self.pairing.run(plan).ok().filter(has_only_outage)?;
        if calm.record.phases.recovered.is_none() {
            return Some(calm);
        }

        // Only final reads have failed, perhaps at a node that is nobody's home. A client for each node shows that.
        let mut plan = calm.plan;
        let clients = plan.clients.len().max(self.own_nodes(&plan).len());
        plan.clients.resize(clients, ClientPlan::IDLE);
        plan.edit_harsh(|harsh| harsh.home = None);
        self.pairing.run(plan).ok().filter(has_only_outage)
    }

    fn own_nodes<'p>(&self, plan: &'p Plan) -> &'p [String] {
        plan.own_nodes(&self.pairing.system().modes[0].properties.stand_ins)
    }

    /// The result of [`Client::home`](shakedown_system::Client::home).
    fn home<'p>(&self, plan: &'p Plan, client: usize) -> &'p String {
        let nodes = self.own_nodes(plan);
        let nearest = plan.deployment.route(nodes, client as u32).map(|route| &nodes[route[0]]);
        let common = plan.harsh().and_then(|harsh| harsh.home.as_ref());
        nearest.or(common).unwrap_or(&nodes[client % nodes.len()])
    }
}

fn has_only_outage(run: &JudgedRun) -> bool {
    let mut broken = run.record.anomalies.iter().filter(|anomaly| anomaly.claimed);
    run.record.verdict == VerdictWord::Invalid
        && broken.all(|anomaly| anomaly.name == NO_RECOVERY || anomaly.name == NO_SETUP)
}

/// The clients that have tried, and never succeeded. Empty if another client was served only during the load: the
/// service has then stopped serving, which is a bug.
fn unserved_clients(run: &JudgedRun) -> Vec<UnservedClient> {
    let history = &run.execution.history;
    let clients = run.plan.clients.len();

    // For the final reads, a client also visits other nodes.
    let rounds = read_rounds::all(history);
    let mut by_client: Vec<Vec<Operation<'_>>> = vec![Vec::new(); clients];
    for operation in history.operations() {
        if !rounds.iter().any(|round| round.contains(&operation.invoked())) {
            by_client[operation.process() as usize % clients].push(operation);
        }
    }

    let mut unserved = Vec::new();
    for (number, operations) in by_client.iter().enumerate().filter(|(_, operations)| !operations.is_empty()) {
        match operations.iter().rfind(|operation| operation.outcome() == Outcome::Ok) {
            Some(last) if last.invoked_at() < Some(run.record.phases.healed) => return Vec::new(),
            Some(_) => {}
            None => {
                let error = operations.iter().rev().find_map(|operation| operation.error());
                unserved.push(UnservedClient { number, last_error: error.map(ToString::to_string) });
            }
        }
    }
    unserved
}
