//! One experiment on the data of a system whose only load are its tests. The plan only names places in the traffic of
//! those tests. It has no request and no answer, so it holds no token, and still fits after a fix.

use serde::{Deserialize, Serialize};

use super::{Plan, PlanError, invalid_at};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Probe {
    /// Stops nodes once the tests have read this answer, from 1. The tests continue after the recovery.
    Restart { after_answer: u32, nodes: Vec<String> },
    /// Stops nodes once a request is answered.
    Durability { request: RequestName, nodes: Vec<String> },
    /// Stops a node in the middle of a request.
    Atomicity { request: RequestName, before: StatementName },
    /// Sends `other` while `request` is held. Without a statement, both are sent at once.
    Linearizability {
        request: RequestName,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        before: Option<StatementName>,
        other: RequestName,
    },
}

/// A request of the tests.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RequestName {
    /// Such as `POST /orders/*/pay`.
    pub route: String,
    /// Among the requests of that route, from 1.
    pub nth: u32,
}

/// A message or a change of a file that a node makes for a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StatementName {
    pub node: String,
    /// Such as `UPDATE accounts`, or `rename next.json`.
    pub statement: String,
    /// Among those of that node and name since the request was sent, from 1.
    pub nth: u32,
}

impl Probe {
    /// The value of its field `kind`.
    pub fn kind(&self) -> &'static str {
        match self {
            Probe::Restart { .. } => "restart",
            Probe::Durability { .. } => "durability",
            Probe::Atomicity { .. } => "atomicity",
            Probe::Linearizability { .. } => "linearizability",
        }
    }

    /// The nodes that it stops.
    pub fn stopped_nodes(&self) -> &[String] {
        match self {
            Probe::Restart { nodes, .. } | Probe::Durability { nodes, .. } => nodes,
            Probe::Atomicity { before, .. } => std::slice::from_ref(&before.node),
            Probe::Linearizability { .. } => &[],
        }
    }

    pub(super) fn validate(&self, plan: &Plan) -> Result<(), PlanError> {
        let invalid = |problem: &str| Err(invalid_at("runner.probe", problem.to_owned()));
        if plan.system.file.is_none() || !plan.faults.is_empty() || plan.operations() > 0 {
            return invalid("expected the programs of a system file, without faults and operations");
        }
        if let Probe::Restart { nodes, .. } | Probe::Durability { nodes, .. } = self
            && nodes.is_empty()
        {
            return invalid("expected a node to stop");
        }

        plan.names("runner.probe", self.stopped_nodes())?;
        match self {
            Probe::Linearizability { before: Some(before), .. } => {
                plan.names("runner.probe", std::slice::from_ref(&before.node))
            }
            _ => Ok(()),
        }
    }
}

impl Plan {
    pub fn probe(&self) -> Option<&Probe> {
        self.programs()?.probe.as_deref()
    }
}
