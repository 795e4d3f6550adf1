//! Continues the operations of a plan when waits make its run longer. The plan of such a run gains those that were
//! invoked, so that it can be replayed and reduced like any other.

use std::ops::Range;
use std::sync::Arc;

use shakedown_simulator::plan::{ClientPlan, Plan, Step};
use shakedown_simulator::run::clients::{self, InvokedStep};

use crate::protocol::session::Clients;
use crate::protocol::starts::{Start, TESTS};

#[derive(Clone)]
pub(crate) struct FurtherLoad {
    workload: Arc<dyn Clients>,
    seed: u64,
    /// The planned pauses of each client, which repeat.
    pauses: Vec<Vec<u64>>,
}

impl FurtherLoad {
    /// Returns `None` unless the plan has the operations of its seed. Further ones could repeat an edited value.
    pub(crate) fn new(plan: &Plan, workload: &Arc<dyn Clients>) -> Option<FurtherLoad> {
        if plan.waits()?.serve_ms == 0 || plan.deployment.open_load {
            return None;
        }

        // The last clients may be there only for the user's tests.
        let is_added = |client: &ClientPlan| {
            client.operations.first().and_then(Start::from_step).is_some()
                && (plan.workload.name != TESTS || client.operations.len() == 1)
        };
        let clients = &plan.clients[..plan.clients.iter().rposition(|client| !is_added(client))? + 1];

        let pauses = clients.iter().map(|client| client.operations.iter().map(|step| step.after_ms).collect());
        let load = FurtherLoad { workload: Arc::clone(workload), seed: plan.seed, pauses: pauses.collect() };

        for (number, client) in clients.iter().enumerate() {
            let planned = &client.operations;
            if planned.is_empty() || load.steps(number, 0..planned.len()) != *planned {
                return None;
            }
        }
        Some(load)
    }

    /// The next steps of a client that has had `done`. Each call draws those again, so the number doubles.
    pub(crate) fn after(&self, client: u32, done: usize) -> Vec<clients::Step> {
        let steps = self.steps(client as usize, done..2 * done).into_iter();
        steps
            .map(|step| clients::Step {
                after_ms: step.after_ms,
                at: None,
                operation: self.workload.decode(step.operation),
            })
            .collect()
    }

    /// Adds the further steps that a run has invoked to its plan, and for each client the next `ahead` ones.
    pub(crate) fn record_in(&self, plan: &mut Plan, invoked: &[InvokedStep], ahead: usize) {
        for (number, client) in plan.clients.iter_mut().enumerate() {
            let last = invoked.iter().rfind(|step| step.client == number);
            let positions = client.operations.len()..last.map_or(0, |step| step.position + 1 + ahead);
            client.operations.extend(self.steps(number, positions));
        }
    }

    fn steps(&self, client: usize, positions: Range<usize>) -> Vec<Step> {
        if client >= self.pauses.len() {
            return Vec::new();
        }

        let operations = self.workload.draw(self.seed, client as u32, self.pauses.len() as u32, positions.clone());
        let pauses = self.pauses[client].iter().cycle().skip(positions.start);
        pauses.zip(operations).map(|(&after_ms, operation)| Step { after_ms, operation }).collect()
    }
}
