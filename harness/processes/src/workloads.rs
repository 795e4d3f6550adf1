//! Maelstrom's ten workloads, as a [`Workload`]. Maelstrom's nodes serve them, and so can the client of a system file.

pub mod checks;
mod generator;
mod ledger;
mod logs;
mod operations;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use clap::ValueEnum;
use rand::Rng;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use shakedown_checkers::Value;
use shakedown_engine::clients::ClientRun;
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::Step;
use shakedown_workloads::{
    Check, FinalRead, Invocation, Outcome, Workload, final_reads_at_each, nodes_read_last, unique_for_probe,
};
use strum::IntoStaticStr;
use tokio::time::Instant;

use crate::session::{Served, Session};
pub use generator::{Generator, Shape};
use ledger::Ledger;
use logs::Offsets;
pub use operations::{Answer, Operation, Request};

/// Probes write a key that no plan uses, so that they overwrite nothing.
const PROBED_KEY: u32 = 1_000_000_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize, IntoStaticStr)]
#[serde(rename_all = "kebab-case")]
#[strum(serialize_all = "kebab-case")]
pub enum WorkloadKind {
    Echo,
    UniqueIds,
    Broadcast,
    GSet,
    GCounter,
    PnCounter,
    LinKv,
    TxnListAppend,
    TxnRwRegister,
    Kafka,
}

/// The nodes that a workload tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// After the faults, servers get a write from each client, and a read of each key.
    Servers,
    /// These nodes get only the requests that Maelstrom sends. Client `c` talks to node `c % nodes`.
    MaelstromNodes { clients: usize, nodes: usize },
}

#[derive(Clone)]
pub struct MaelstromWorkload {
    kind: WorkloadKind,
    target: Target,
    checks: Vec<Check>,
    /// Shared by the clients of one run.
    ledger: Arc<Mutex<Ledger>>,
}

impl MaelstromWorkload {
    pub fn new(kind: WorkloadKind, target: Target, checks: Vec<Check>) -> MaelstromWorkload {
        MaelstromWorkload { kind, target, checks, ledger: Arc::default() }
    }

    pub fn for_servers(kind: WorkloadKind) -> MaelstromWorkload {
        MaelstromWorkload::new(kind, Target::Servers, vec![checks::of(kind, Target::Servers)])
    }

    /// A copy with an empty ledger.
    pub fn for_new_run(&self) -> MaelstromWorkload {
        MaelstromWorkload::new(self.kind, self.target, self.checks.clone())
    }

    pub fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// One client's share of the reads of every written key at every node.
    fn reads_of_keys(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Operation>> {
        let keys = self.ledger().written_keys();

        let mut reads = Vec::new();
        for (node, nth) in final_reads_at_each(client, clients, nodes, keys.len() as u32) {
            let key = keys[nth as usize];
            let operation = match self.kind {
                WorkloadKind::LinKv => Operation::Register(KvOperation::Read { key }),
                _ => Operation::Txn(vec![Step::Read(key)]),
            };
            reads.push(FinalRead { operation, at: Some(node.clone()) });
        }
        reads
    }
}

impl WorkloadKind {
    /// True if there is one set or counter, on which all nodes must agree in the end.
    pub fn converges(self) -> bool {
        matches!(self, Self::Broadcast | Self::GSet | Self::GCounter | Self::PnCounter)
    }
}

impl Workload for MaelstromWorkload {
    type Planned = Operation;
    type Operation = Request;
    type Value = Answer;
    type Memory = Offsets;

    fn name(&self) -> &'static str {
        self.kind.into()
    }

    fn summary(&self) -> &'static str {
        match self.kind {
            WorkloadKind::Echo => "send texts, and expect them back",
            WorkloadKind::UniqueIds => "ask for ids, which must all differ",
            WorkloadKind::Broadcast => "give messages to one node, and read them on every node",
            WorkloadKind::GSet => "add to one set, and read it on every node",
            WorkloadKind::GCounter => "add to one counter, and read it on every node",
            WorkloadKind::PnCounter => "add to and subtract from one counter, and read it on every node",
            WorkloadKind::LinKv => "read, write and compare-and-set one key after another",
            WorkloadKind::TxnListAppend => "transactions that read and append to lists",
            WorkloadKind::TxnRwRegister => "transactions that read and write registers",
            WorkloadKind::Kafka => "send messages to logs, and poll them by offset",
        }
    }

    fn with_parameters(&self, parameters: &Json) -> Result<Self, String> {
        if parameters.is_null() { Ok(self.for_new_run()) } else { Err(format!("{} has no parameters", self.name())) }
    }

    fn plan(&self, client: u32, clients: u32, operations: usize, chance: &mut impl Rng) -> Vec<Operation> {
        let mut generator = Generator::new(self.kind, Shape::USUAL).for_client(client, clients);
        (0..operations).map(|nth| generator.draw(nth == 0, chance)).collect()
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Operation> {
        if self.target != Target::Servers {
            return Vec::new();
        }

        let value = unique_for_probe(client, attempt);
        vec![match self.kind {
            WorkloadKind::Echo => Operation::Echo(format!("Please echo {value}")),
            WorkloadKind::UniqueIds => Operation::Generate,
            WorkloadKind::Broadcast | WorkloadKind::GSet => Operation::Add(value),
            WorkloadKind::GCounter | WorkloadKind::PnCounter => Operation::Add(1),
            WorkloadKind::LinKv => Operation::Register(KvOperation::Write { key: PROBED_KEY, value }),
            WorkloadKind::TxnListAppend => Operation::Txn(vec![Step::Append(PROBED_KEY, value)]),
            WorkloadKind::TxnRwRegister => Operation::Txn(vec![Step::Write(PROBED_KEY, value)]),
            WorkloadKind::Kafka => Operation::Send(PROBED_KEY, value),
        }]
    }

    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Operation>> {
        if self.kind.converges() {
            let nodes = nodes_read_last(client, clients, nodes);
            return nodes.map(|node| FinalRead { operation: Operation::Read, at: Some(node.clone()) }).collect();
        }

        match self.target {
            Target::Servers => self.reads_of_keys(client, clients, nodes),
            Target::MaelstromNodes { .. } => Vec::new(),
        }
    }

    fn resolve(planned: &Operation, offsets: &Offsets) -> Request {
        Request { operation: planned.clone(), offsets: offsets.clone() }
    }

    fn remember(offsets: &mut Offsets, request: &Request, outcome: &Outcome<Answer>) {
        match (&request.operation, outcome) {
            (Operation::Assign(keys), Outcome::Ok(_)) => offsets.assign(keys),
            (Operation::Poll, Outcome::Ok(answer)) => offsets.advance(&answer.polled),
            // The client continues as a new process, which polls no log yet.
            (_, Outcome::Info(_)) => offsets.assign(&[]),
            _ => {}
        }
    }

    fn invocation(request: &Request) -> Invocation {
        request.operation.invocation()
    }

    fn completion(_: &Request, answer: &Answer) -> Value {
        answer.value.clone()
    }

    fn witness(&self, _: u64, request: &Request, outcome: Option<Outcome<Answer>>) {
        if let Some(outcome) = outcome {
            self.ledger().enter(request, &outcome);
        }
    }

    fn checks(&self) -> Vec<Check> {
        self.checks.clone()
    }
}

impl Served for MaelstromWorkload {
    async fn perform(&self, session: &Session, node: Option<&str>, request: &Request) -> Outcome<Answer> {
        let body = request.body(self.kind);
        match session.call(node, &body, &|reply| request.outcome(self.kind, &body, reply)).await {
            Outcome::Ok(answer) if !answer.polled.is_empty() => logs::commit(session, node, answer).await,
            outcome => outcome,
        }
    }

    async fn read_the_rest(&self, clients: &mut [&mut ClientRun], deadline: Instant) {
        logs::poll_unseen(self, clients, deadline).await;
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use shakedown_engine::chance::Seed;

    use super::*;

    #[test]
    fn no_two_clients_send_the_same_message() {
        let workload = MaelstromWorkload::for_servers(WorkloadKind::Kafka);
        let mut sent = BTreeSet::new();
        for client in 0..3 {
            for operation in workload.plan(client, 3, 200, &mut Seed(1).stream("same")) {
                if let Operation::Send(key, message) = operation {
                    assert!(sent.insert((key, message)));
                }
            }
        }
        assert!(sent.len() > 200);
    }

    #[test]
    fn each_server_is_asked_for_the_keys_of_its_own_run() {
        let nodes = ["n1", "n2"].map(str::to_owned);
        let workload = MaelstromWorkload::for_servers(WorkloadKind::TxnListAppend);
        let request = Request::of(Operation::Txn(vec![Step::Append(7, 1), Step::Read(8)]));
        workload.witness(0, &request, Some(Outcome::Info("timeout".to_owned())));

        let reads = workload.last_look(0, 1, &nodes);
        assert!(reads.iter().all(|read| matches!(&read.operation, Operation::Txn(steps) if *steps == [Step::Read(7)])));
        assert_eq!(Vec::from_iter(reads.into_iter().filter_map(|read| read.at)), nodes);
        assert!(workload.for_new_run().last_look(0, 1, &nodes).is_empty());
    }
}
