//! The workloads `kv` and `register`, whose plans may also have deletes. In the history, a delete is a write of nil.

use rand::Rng;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use shakedown_checkers::Value;
use shakedown_workloads::kv::{KvOperation, Memory, Planned};
use shakedown_workloads::{
    Check, Era, FinalRead, Invocation, Kv, Outcome, Reader, Registers, RegistersOperation, Workload,
};

use crate::protocol::bodies::Body;

/// Users match the operations of [`Kv`] without a wildcard, so those can't gain a variant.
#[derive(Clone)]
pub(crate) struct Deleting(pub Kv);

#[derive(Clone, Copy, Serialize)]
#[serde(untagged)]
pub(crate) enum OrDelete<O> {
    Other(O),
    /// Always a [`RegistersOperation::Delete`].
    Delete(RegistersOperation),
}

/// serde's own choice among untagged variants would hide what is wrong with an operation.
impl<'de> Deserialize<'de> for OrDelete<Planned> {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let operation = Json::deserialize(deserializer)?;
        let parsed = if operation["f"] == "delete" {
            RegistersOperation::deserialize(operation).map(OrDelete::Delete)
        } else {
            Planned::deserialize(operation).map(OrDelete::Other)
        };
        parsed.map_err(serde::de::Error::custom)
    }
}

impl Body for OrDelete<KvOperation> {
    type Result = Option<i64>;

    fn request(&self) -> Json {
        match self {
            OrDelete::Other(operation) => operation.request(),
            OrDelete::Delete(delete) => delete.request(),
        }
    }
}

fn wrapped(reads: Vec<FinalRead<Planned>>) -> Vec<FinalRead<OrDelete<Planned>>> {
    reads.into_iter().map(|read| FinalRead { operation: OrDelete::Other(read.operation), at: read.at }).collect()
}

impl Workload for Deleting {
    type Planned = OrDelete<Planned>;
    type Operation = OrDelete<KvOperation>;
    type Value = Option<i64>;
    type Memory = Memory;

    fn name(&self) -> &'static str {
        self.0.name()
    }

    fn summary(&self) -> &'static str {
        self.0.summary()
    }

    fn parameters(&self) -> Json {
        self.0.parameters()
    }

    fn varied(&self, chance: &mut impl Rng) -> Deleting {
        Deleting(self.0.varied(chance))
    }

    fn with_parameters(&self, parameters: &Json) -> Result<Deleting, String> {
        self.0.with_parameters(parameters).map(Deleting)
    }

    /// Writes become deletes only once the client has said that it supports them.
    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Self::Planned> {
        self.0.plan(client, clients, operations, chance).into_iter().map(OrDelete::Other).collect()
    }

    fn in_era(&self, planned: Self::Planned, era: Era) -> Self::Planned {
        match planned {
            OrDelete::Other(planned) => OrDelete::Other(self.0.in_era(planned, era)),
            delete => delete,
        }
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Self::Planned> {
        self.0.probe(client, attempt).into_iter().map(OrDelete::Other).collect()
    }

    fn overwrite(&self, planned: &Self::Planned, value: i64) -> Option<Self::Planned> {
        let write = match planned {
            OrDelete::Other(planned) => *planned,
            OrDelete::Delete(RegistersOperation::Delete { key }) => Planned::Write { key: *key, value },
            OrDelete::Delete(other) => unreachable!("only a delete is read as one, not {other:?}"),
        };
        self.0.overwrite(&write, value).map(OrDelete::Other)
    }

    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Self::Planned>> {
        wrapped(self.0.last_look(client, clients, nodes))
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Self::Planned>> {
        wrapped(self.0.reads_of_round(reader))
    }

    fn resolve(planned: &Self::Planned, memory: &Memory) -> Self::Operation {
        match planned {
            OrDelete::Other(planned) => OrDelete::Other(Kv::resolve(planned, memory)),
            OrDelete::Delete(delete) => OrDelete::Delete(*delete),
        }
    }

    fn remember(memory: &mut Memory, operation: &Self::Operation, outcome: &Outcome<Option<i64>>) {
        match (operation, outcome) {
            (OrDelete::Other(operation), _) => Kv::remember(memory, operation, outcome),
            (OrDelete::Delete(RegistersOperation::Delete { key }), Outcome::Ok(_)) => _ = memory.insert(*key, None),
            _ => {}
        }
    }

    fn invocation(operation: &Self::Operation) -> Invocation {
        match operation {
            OrDelete::Other(operation) => Kv::invocation(operation),
            OrDelete::Delete(delete) => Registers::invocation(delete),
        }
    }

    fn completion(operation: &Self::Operation, value: &Option<i64>) -> Value {
        match operation {
            OrDelete::Other(operation) => Kv::completion(operation, value),
            OrDelete::Delete(delete) => Registers::completion(delete, value),
        }
    }

    fn checks(&self) -> Vec<Check> {
        self.0.checks()
    }

    fn checks_with_repeats(&self) -> Vec<Check> {
        self.0.checks_with_repeats()
    }
}
