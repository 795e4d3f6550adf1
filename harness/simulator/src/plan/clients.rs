//! The planned operations of the clients.

use std::borrow::Cow;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use super::{Plan, PlanError, invalid_at};

/// The operations of one client, in order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ClientPlan {
    pub operations: Vec<Step>,
}

impl ClientPlan {
    pub const IDLE: ClientPlan = ClientPlan { operations: Vec::new() };

    fn arrivals(&self) -> impl Iterator<Item = u64> {
        self.operations.iter().scan(0_u64, |at, step| {
            *at = at.saturating_add(step.after_ms);
            Some(*at)
        })
    }
}

/// One operation of a client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// The pause before the operation, in milliseconds.
    pub after_ms: u64,
    /// The operation, in the JSON form of its workload. An additional field `at` names the node to contact first:
    /// `{"f":"read","key":0,"at":"n3"}`.
    #[serde(rename = "do")]
    pub operation: Json,
}

impl Step {
    /// The node to contact first, if the plan names one.
    pub fn node(&self) -> Option<&str> {
        self.operation.get("at")?.as_str()
    }

    /// The operation without the field `at`, which is not part of any workload's format.
    fn of_workload(&self) -> Cow<'_, Json> {
        match &self.operation {
            Json::Object(fields) if fields.contains_key("at") => {
                let mut fields = fields.clone();
                fields.shift_remove("at");
                Cow::Owned(Json::Object(fields))
            }
            operation => Cow::Borrowed(operation),
        }
    }
}

impl Plan {
    pub fn steps(&self) -> impl Iterator<Item = &Step> {
        self.clients.iter().flat_map(|client| &client.operations)
    }

    pub fn operations(&self) -> usize {
        self.steps().count()
    }

    /// The times at which the operations are due, client by client.
    pub fn arrivals(&self) -> impl Iterator<Item = u64> {
        self.clients.iter().flat_map(ClientPlan::arrivals)
    }

    /// The parsed operations of each client, with the pauses before them.
    ///
    /// # Errors
    /// At the first operation that the workload does not know.
    pub(crate) fn operations_of<O: DeserializeOwned>(&self) -> Result<Vec<Vec<(u64, O)>>, PlanError> {
        let mut clients = Vec::with_capacity(self.clients.len());
        for (c, client) in self.clients.iter().enumerate() {
            let mut operations = Vec::with_capacity(client.operations.len());
            for (n, step) in client.operations.iter().enumerate() {
                let operation = O::deserialize(&*step.of_workload())
                    .map_err(|error| invalid_at(format!("clients[{c}].operations[{n}].do"), error.to_string()))?;
                operations.push((step.after_ms, operation));
            }
            clients.push(operations);
        }
        Ok(clients)
    }
}
