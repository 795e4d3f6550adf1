//! The minimal plans in `kept.jsonl`, one a line, the plainest of a system first.

use std::sync::LazyLock;

use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use shakedown_results::record::is_default;
use shakedown_simulator::plan::{Branch, ClientPlan, Details, EndingPlan, Fault, Plan, SearchSetting, Step};
use shakedown_simulator::search::Scenario;

use super::trial::Trial;

/// The parts of a plan that differ between examples.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Kept {
    pub system: String,
    /// The listed modes that replay the plan.
    pub modes: Vec<String>,
    pub workload: String,
    #[serde(default, skip_serializing_if = "Json::is_null")]
    pub parameters: Json,
    #[serde(default, skip_serializing_if = "is_default")]
    pub details: Details,
    #[serde(default, skip_serializing_if = "is_default")]
    pub search: SearchSetting,
    pub ending: EndingPlan,
    pub seed: u64,
    pub nodes: u32,
    pub stop_ms: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub branch: Option<Branch>,
    pub faults: Vec<Fault>,
    pub clients: Clients,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum Clients {
    /// For each client, its operations with the pauses before them.
    Listed(Vec<Vec<(u64, Json)>>),
    /// The operations are drawn from the seed, since an overload needs thousands of requests.
    Drawn { count: u32, operations: usize },
}

pub(crate) fn all() -> &'static [Kept] {
    static ALL: LazyLock<Vec<Kept>> = LazyLock::new(|| {
        let parse = |line| serde_json::from_str(line).expect("each line of kept.jsonl is a kept plan");
        include_str!("kept.jsonl").lines().map(parse).collect()
    });
    &ALL
}

impl Kept {
    /// Keeps a plan. `is_drawn` says that its operations are still those of its seed.
    pub(crate) fn new(plan: &Plan, is_drawn: bool) -> Kept {
        let steps = |client: &ClientPlan| {
            client.operations.iter().map(|step| (step.after_ms, step.operation.clone())).collect()
        };
        Kept {
            system: plan.system.name.clone(),
            modes: vec![plan.system.mode.clone()],
            workload: plan.workload.name.clone(),
            parameters: plan.workload.parameters.clone(),
            details: plan.details(),
            search: plan.search.clone(),
            ending: plan.ending.clone(),
            seed: plan.seed,
            nodes: plan.nodes.len() as u32,
            stop_ms: plan.stop_ms,
            branch: plan.branch,
            faults: plan.faults.clone(),
            clients: match is_drawn {
                true => {
                    Clients::Drawn { count: plan.clients.len() as u32, operations: plan.clients[0].operations.len() }
                }
                false => Clients::Listed(plan.clients.iter().map(steps).collect()),
            },
        }
    }

    /// The operations of each client, unless they are drawn.
    pub(crate) fn listed_operations(&self) -> Vec<Vec<&Json>> {
        let Clients::Listed(clients) = &self.clients else { return Vec::new() };
        clients.iter().map(|steps| steps.iter().map(|(_, operation)| operation).collect()).collect()
    }

    /// Builds the plan for a mode, with more nodes if the mode needs them.
    pub(crate) fn plan(&self, trial: &Trial<'_>) -> Option<Plan> {
        let (clients, operations) = match self.clients {
            Clients::Drawn { count, operations } => (count, operations),
            Clients::Listed(_) => (1, 1),
        };
        let nodes = self.nodes.max(trial.least_nodes());
        let scenario = Scenario { operations: Some(operations), ..trial.scenario(nodes, clients, &[]) };
        let mut plan = trial.pairing(&self.workload)?.draw(&scenario, self.seed).ok()?;
        if let Clients::Listed(clients) = &self.clients {
            let step = |(after_ms, operation): &(u64, Json)| Step { after_ms: *after_ms, operation: operation.clone() };
            let client = |steps: &Vec<(u64, Json)>| ClientPlan { operations: steps.iter().map(step).collect() };
            plan.clients = clients.iter().map(client).collect();
        }
        plan.workload.parameters = self.parameters.clone();
        plan.set_details(self.details);
        plan.search = self.search.clone();
        plan.ending = self.ending.clone();
        plan.faults = self.faults.clone();
        plan.stop_ms = self.stop_ms;
        plan.branch = self.branch;

        plan.name = format!("{}-{}-example-{}", plan.system.name, plan.system.mode, &plan.content_hash()[..6]);
        Some(plan.sealed())
    }
}
