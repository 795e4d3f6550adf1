//! Maelstrom's ten workloads, as a [`Workload`]. Maelstrom's nodes serve them, and so can the client of a system file.

pub(crate) mod checks;
mod commits;
mod final_reads;
pub(crate) mod further_load;
mod generator;
mod ledger;
mod logs;
mod operations;
pub(crate) mod served;
pub(crate) mod sums;

use std::cell::Cell;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use clap::ValueEnum;
use rand::Rng;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use shakedown_checkers::{Claim, Level, Value};
use shakedown_simulator::run::clients::{Attempt, ClientRun};
use shakedown_simulator::run::untyped::Planned;
use shakedown_simulator::simulation::host::host_context::current_operation;
use shakedown_workloads::kv::KvOperation;
use shakedown_workloads::txn::Step;
use shakedown_workloads::{Check, FinalRead, Invocation, Outcome, Workload, nodes_read_last, unique_for_probe};
use strum::IntoStaticStr;

use crate::protocol::bodies::UNAVAILABLE;
use crate::protocol::session::{Served, Session};
pub(crate) use generator::Generator;
pub(crate) use generator::Shape;
pub(crate) use ledger::Ledger;
use logs::Offsets;
pub(crate) use operations::{Answer, Operation, Request, items, number};

/// Probes write an old key, because a store may accept only new ones. It has been read by then.
const PROBED_KEY: u32 = 0;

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
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Target {
    /// After the faults, servers get a write from each client, and a read of each key.
    Servers,
    /// These nodes get no writes after the faults. Client `c` talks to node `c % nodes.len()`.
    MaelstromNodes { clients: usize, nodes: Vec<String> },
}

#[derive(Clone)]
pub(crate) struct MaelstromWorkload {
    kind: WorkloadKind,
    target: Target,
    checks: Vec<Check>,
    /// Shared by the clients of one run.
    ledger: Arc<Mutex<Ledger>>,
}

impl MaelstromWorkload {
    pub(crate) fn new(kind: WorkloadKind, target: Target, checks: Vec<Check>) -> MaelstromWorkload {
        MaelstromWorkload { kind, target, checks, ledger: Arc::default() }
    }

    pub(crate) fn for_servers(kind: WorkloadKind) -> MaelstromWorkload {
        MaelstromWorkload::new(kind, Target::Servers, vec![checks::of(kind, Target::Servers)])
    }

    /// A copy with an empty ledger.
    pub(crate) fn for_new_run(&self) -> MaelstromWorkload {
        MaelstromWorkload::new(self.kind, self.target.clone(), self.checks.clone())
    }

    pub(crate) fn ledger(&self) -> MutexGuard<'_, Ledger> {
        self.ledger.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// False if a read that misses an acknowledged write breaks a claim at once.
    pub(crate) fn allows_lag(&self) -> bool {
        let fresh = [Level::Linearizable, Level::StrongSnapshotIsolation].map(Claim::Level);
        !self.claims().iter().any(|claim| fresh.iter().any(|level| claim.covers(*level)))
    }

    pub(crate) fn claims(&self) -> Vec<Claim> {
        let claim = |check: &Check| if let Check::Claim { claim, .. } = check { Some(*claim) } else { None };
        self.checks.iter().filter_map(claim).collect()
    }

    async fn call(&self, session: &Session, node: Option<&str>, request: &Request) -> Outcome<Answer> {
        let body = request.body(self.kind);
        let is_refused = Cell::new(false);
        let read = |reply: &Json| {
            is_refused.set(reply["type"] == "error" && reply["code"] == UNAVAILABLE);
            request.outcome(self.kind, &self.target, &body, reply)
        };
        let outcome = session.call(node, &body, &read).await;

        if let Some(node) = node
            && self.target != Target::Servers
        {
            self.ledger().set_follower(node, is_refused.get());
        }
        outcome
    }

    async fn assign(&self, session: &Session, node: Option<&str>, request: &Request, keys: &[u32]) -> Outcome<Answer> {
        let expected = self.ledger().commits.acknowledged_among(keys);
        let outcome = self.call(session, node, request).await;

        if let Outcome::Ok(answer) = &outcome {
            self.ledger().commits.enter_list(current_operation().unwrap_or_default(), &expected, &answer.committed);
        }
        outcome
    }

    /// Polls, and commits the highest offsets. The poll succeeds only if its commit does.
    async fn poll(&self, session: &Session, node: Option<&str>, request: &Request) -> Outcome<Answer> {
        let poll = match self.call(session, node, request).await {
            Outcome::Ok(answer) if !answer.polled.is_empty() => answer,
            outcome => return outcome,
        };

        let offsets = logs::highest_offsets(&poll.polled);
        self.ledger().commits.request(&offsets);
        let body = json!({"type": "commit_offsets", "offsets": offsets});
        let read = |reply: &Json| Ok(operations::failure_in(&body, reply)?.unwrap_or(Outcome::Ok(())));

        match session.call(node, &body, &read).await {
            Outcome::Ok(()) => {
                self.ledger().commits.acknowledge(&offsets);
                Outcome::Ok(poll)
            }
            Outcome::Fail(reason) => Outcome::Fail(reason),
            Outcome::Info(reason) => Outcome::Info(reason),
        }
    }
}

impl WorkloadKind {
    /// True if there is one set or counter, on which all nodes must agree in the end.
    pub(crate) fn converges(self) -> bool {
        matches!(self, Self::Broadcast | Self::GSet | Self::GCounter | Self::PnCounter)
    }

    pub(crate) fn is_counter(self) -> bool {
        matches!(self, Self::GCounter | Self::PnCounter)
    }

    /// True if Maelstrom ends the workload with ten idle seconds and final reads.
    pub(crate) fn has_recovery(self) -> bool {
        self.converges() || self == Self::Kafka
    }

    /// The read of a register, a list or a log.
    fn read_of(self, key: u32) -> Operation {
        match self {
            Self::LinKv => Operation::Register(KvOperation::Read { key }),
            Self::Kafka => Operation::Seek([(key, 0)].into()),
            _ => Operation::Txn(vec![Step::Read(key)]),
        }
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
        (0..operations).map(|_| generator.draw(chance)).collect()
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
        if !self.kind.converges() {
            return self.reads_of_keys(client, clients, nodes);
        }

        let nodes = nodes_read_last(client, clients, nodes);
        nodes.map(|node| FinalRead { operation: Operation::Read, at: Some(node.clone()) }).collect()
    }

    fn resolve(planned: &Operation, offsets: &Offsets) -> Request {
        Request { operation: planned.clone(), offsets: offsets.clone() }
    }

    fn remember(offsets: &mut Offsets, request: &Request, outcome: &Outcome<Answer>) {
        match (&request.operation, outcome) {
            (Operation::Assign(keys), Outcome::Ok(_)) => offsets.assign(keys),
            (Operation::Seek(positions), _) => offsets.seek(positions),
            (Operation::Poll | Operation::FinalPoll, Outcome::Ok(answer)) => offsets.advance(&answer.polled),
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

    fn checks(&self) -> Vec<Check> {
        let mut all = self.checks.clone();
        if self.kind == WorkloadKind::Kafka {
            let workload = self.clone();
            all.push(Check::claim(checks::LOGGED, move |history, _| {
                checks::logs_kept(history, &workload.ledger(), &workload.target)
            }));
        }
        all
    }
}

impl Served for MaelstromWorkload {
    async fn perform(&self, session: &Session, node: Option<&str>, request: &Request) -> Outcome<Answer> {
        let outcome = match &request.operation {
            Operation::Crash => Outcome::Info("the test restarts this client".to_owned()),
            Operation::Seek(_) => Outcome::Ok(Answer::from_value(request.operation.invocation().value)),
            Operation::Assign(keys) => self.assign(session, node, request, keys).await,
            Operation::Poll => self.poll(session, node, request).await,
            _ => self.call(session, node, request).await,
        };

        self.ledger().enter(current_operation().unwrap_or_default(), node, request, &outcome);
        outcome
    }

    fn begin_round(&self, nodes: &[String]) {
        self.ledger().begin_round(nodes);
    }

    async fn read(&self, client: &mut ClientRun, reads: &[Planned], node: Option<&str>) -> Attempt {
        let node = node.expect("each final read names its node");
        let attempt = match self.kind {
            WorkloadKind::Kafka => self.poll_to_the_end(client, reads, node).await,
            _ => Attempt::single(client, reads, Some(node)).await,
        };

        if matches!(attempt, Attempt::Failed) && self.may_reorder_reads() {
            return Attempt::Postponed { is_optional: self.ledger().can_do_without(node) };
        }
        attempt
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use shakedown_simulator::simulation::chance::Seed;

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
    fn any_number_of_clients_reads_each_log_once_at_each_node() {
        let nodes = ["n1", "n2", "n3"].map(str::to_owned);
        let workload = MaelstromWorkload::for_servers(WorkloadKind::Kafka);
        workload.ledger().objects.extend((0..50).map(|key| (key, Default::default())));

        for clients in 1..12 {
            let mut read = BTreeSet::new();
            for FinalRead { operation, at } in
                (0..clients).flat_map(|client| workload.last_look(client, clients, &nodes))
            {
                let Operation::Seek(log) = operation else { panic!("no read of a log") };
                assert!(read.insert((log, at)));
            }
            assert_eq!(read.len(), 150, "{clients} clients");
        }
    }

    #[test]
    fn each_server_is_asked_for_the_keys_of_its_own_run() {
        let nodes = ["n1", "n2"].map(str::to_owned);
        let workload = MaelstromWorkload::for_servers(WorkloadKind::TxnListAppend);
        let request = Request::new(Operation::Txn(vec![Step::Append(7, 1), Step::Read(8)]));
        workload.ledger().enter(0, None, &request, &Outcome::Info("timeout".to_owned()));

        let reads = workload.last_look(0, 1, &nodes);
        assert!(reads.iter().all(|read| matches!(&read.operation, Operation::Txn(steps) if *steps == [Step::Read(7)])));
        assert_eq!(Vec::from_iter(reads.into_iter().filter_map(|read| read.at)), nodes);
        assert!(workload.for_new_run().last_look(0, 1, &nodes).is_empty());
    }
}
