//! The driver of a node, which runs a shard and an orchestrator on one disk and one port.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use shakedown_workloads::saga::Step;

use crate::parts::alarm::Alarm;
use crate::parts::held::{Held, Needs};
use crate::parts::journal::{Journal, Opened};
use crate::parts::terms;
use crate::parts::{epoch, packet};
use crate::system::{Address, Failure, Node, Socket, limit};

use super::message::{Command, NodeId, Packet, Record};
use super::orchestrator::{self, Orchestrator, Output};
use super::shard::{self, Shard};
use super::{Bug, Course, PORT};

/// Runs a node until its process ends.
pub async fn serve(node: Node, course: Course, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let Opened { mut journal, segments, .. } = Journal::<Record>::open(node.disk.clone(), None).await?;
    let mut shard = Shard::new(bug);
    let mut sagas = BTreeMap::new();
    for record in segments.iter().flat_map(|(_, records)| records) {
        shard.replay(record);
        if let Record::Saga(id, order, progress) = record {
            sagas.insert(*id, (*order, *progress));
        }
    }
    if segments.is_empty() {
        journal.roll(&[]).await?;
    }
    for (order, step, at, is_done) in shard.effects_found() {
        tracing::info!(event = "effect-found", order, step = step as u64, at, done = u64::from(is_done));
    }
    let mut out = Vec::new();
    let identity = (node.number() as NodeId, epoch::begin(&node.disk).await?);
    let orchestrator = Orchestrator::new(identity, (course, bug), sagas, node.clock.monotonic(), &mut out);
    Driver { node, socket, journal, shard, orchestrator, written: 0, held: Held::default() }.run(out).await
}

/// Returns the number of the node that executes a step of an order.
pub fn number_of_host(nodes: NodeId, order: u32, step: Step) -> NodeId {
    ((order as usize + step as usize) % usize::from(nodes)) as NodeId
}

/// Returns the node that executes a step of an order.
pub fn host_of(cluster: &[Arc<str>], order: u32, step: Step) -> Address {
    let place = number_of_host(cluster.len() as NodeId, order, step);
    Address { host: Arc::clone(&cluster[usize::from(place)]), port: PORT }
}

/// The number of records after which a checkpoint replaces them.
const CHECKPOINT: usize = 400;
/// One in this many compensations fails, as calls to external services may. None does in a comparison, where the
/// aborts of two-phase commit do not fail either.
const FAILS: u64 = 4;

struct Driver {
    node: Node,
    socket: Socket,
    journal: Journal<Record>,
    shard: Shard,
    orchestrator: Orchestrator,
    written: usize,
    held: Held<Action>,
}

/// What the node does once the changes behind it are durable.
enum Action {
    TellOfShard(shard::ShardEvent),
    Tell(orchestrator::OrchestratorEvent),
    Send(Address, Packet, Needs),
}

/// The results of the datagrams that were waiting.
#[derive(Default)]
struct Batch {
    records: Vec<Record>,
    of_shard: Vec<shard::ShardEvent>,
    of_sagas: Vec<orchestrator::OrchestratorEvent>,
    messages: Vec<Action>,
}

impl Driver {
    /// Handles input in batches: processes all waiting datagrams, makes the changes durable, and only then answers.
    async fn run(mut self, mut out: Vec<Output>) -> Result<(), Failure> {
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            let mut batch = Batch::default();
            let now = self.node.clock.monotonic();
            while let Some((from, bytes)) = self.socket.try_receive() {
                if let Some(packet) = packet::decode(&bytes) {
                    self.handle(from, packet, now, &mut batch, &mut out);
                }
            }
            if now >= self.orchestrator.deadline() {
                self.orchestrator.tick(now, &mut out);
            }

            out.drain(..).for_each(|output| self.add(output, &mut batch));
            self.carry_out(batch).await?;

            let left = self.orchestrator.deadline().saturating_sub(self.node.clock.monotonic());
            self.journal.sync_until(alarm.wait(self.socket.readable(), left)).await?;
        }
    }

    fn handle(&mut self, from: Address, packet: Packet, now: Duration, batch: &mut Batch, out: &mut Vec<Output>) {
        match packet {
            Packet::Ask(message) => {
                let may_fail = message.command == Command::Undo && !terms::apply();
                let fails = may_fail && self.node.chance.next_u64().is_multiple_of(FAILS);
                if let Some((answer, response, record)) = self.shard.receive(message, fails, &mut batch.of_shard) {
                    batch.records.extend(record);
                    batch.messages.push(Action::Send(from, Packet::Answer(answer, response), Needs::Everything));
                }
            }
            Packet::Answer(message, response) => self.orchestrator.receive(message, response, now, out),
            Packet::Open(question) => self.orchestrator.open(from, question, now, out),
            Packet::Place(id, order, refused) => self.orchestrator.place(from, (id, order, refused), now, out),
            Packet::Look(question, order, step) => {
                let effects = Packet::Effects(question, self.shard.effects(order, step));
                batch.messages.push(Action::Send(from, effects, Needs::Key(order.into())));
            }
            Packet::Opened(..) | Packet::Placed(..) | Packet::Effects(..) => {}
        }
    }

    fn add(&self, output: Output, batch: &mut Batch) {
        match output {
            Output::Force(record) => batch.records.push(record),
            Output::Ask(message) => {
                let shard = host_of(&self.node.cluster, message.order, message.step);
                batch.messages.push(Action::Send(shard, Packet::Ask(message), Needs::Everything));
            }
            Output::Reply(client, packet) => {
                let needs = if matches!(packet, Packet::Opened(..)) { Needs::Nothing } else { Needs::Everything };
                batch.messages.push(Action::Send(client, packet, needs));
            }
            Output::Tell(event) => batch.of_sagas.push(event),
        }
    }

    async fn carry_out(&mut self, batch: Batch) -> Result<(), Failure> {
        let Batch { records, of_shard, of_sagas, messages: mut actions } = batch;
        self.keep(&records).await?;
        actions
            .splice(..0, of_shard.into_iter().map(Action::TellOfShard).chain(of_sagas.into_iter().map(Action::Tell)));

        let order = |record: &Record| match *record {
            Record::Step(_, order, ..) | Record::Effects(order, ..) | Record::Saga(_, order, _) => Some(order.into()),
            Record::Horizon(_) => None,
        };
        let commits = self.journal.commits();
        self.held.wrote(commits, records.iter().map(order));
        self.held.exchange(commits, &mut actions, |action| match action {
            Action::Send(.., needs) => *needs,
            Action::TellOfShard(_) | Action::Tell(_) => Needs::Everything,
        });

        for action in actions {
            match action {
                Action::TellOfShard(event) => tell_of_shard(event),
                Action::Tell(event) => tell(event),
                Action::Send(to, packet, _) => packet::send(&self.socket, &to, &packet),
            }
        }
        Ok(())
    }

    async fn keep(&mut self, records: &[Record]) -> Result<(), Failure> {
        self.written += records.len();
        self.journal.write(records)?;
        self.journal.commit().await?;
        if self.written > limit("checkpoint", CHECKPOINT) && self.journal.is_long() {
            let all: Vec<Record> = self.shard.records().chain(self.orchestrator.records()).collect();
            let segment = self.journal.roll(&all).await?;
            self.journal.keep_from(segment);
            self.written = 0;
        }
        Ok(())
    }
}

fn tell_of_shard(event: shard::ShardEvent) {
    match event {
        shard::ShardEvent::Done(order, step, at) => tracing::info!(event = "step-done", order, step = step as u64, at),
        shard::ShardEvent::Compensated(order, step, at) => {
            tracing::info!(event = "step-compensated", order, step = step as u64, at);
        }
        shard::ShardEvent::CompensationFailed(order, step) => {
            tracing::info!(event = "compensation-failed", order, step = step as u64);
        }
        shard::ShardEvent::NothingToCompensate => tracing::info!(event = "nothing-to-compensate"),
        shard::ShardEvent::CameLate => tracing::info!(event = "came-after-compensation"),
        shard::ShardEvent::DefectBit => tracing::info!(event = "defect-bit"),
    }
}

fn tell(event: orchestrator::OrchestratorEvent) {
    match event {
        orchestrator::OrchestratorEvent::Began(order) => tracing::info!(event = "saga-began", order),
        orchestrator::OrchestratorEvent::Found(order, ended) => {
            let ended = ended.map(|completed| if completed { "completed" } else { "aborted" });
            tracing::info!(event = "saga-found", order, ended);
        }
        orchestrator::OrchestratorEvent::Resumed(order) => tracing::info!(event = "saga-resumed", order),
        orchestrator::OrchestratorEvent::TurnedBack(order) => tracing::info!(event = "turned-back", order),
        orchestrator::OrchestratorEvent::KeepsFailing(order, step) => {
            tracing::info!(event = "compensation-keeps-failing", order, step = step as u64);
        }
        orchestrator::OrchestratorEvent::DefectBit => tracing::info!(event = "defect-bit"),
        orchestrator::OrchestratorEvent::Ended(order, true) => tracing::info!(event = "saga-completed", order),
        orchestrator::OrchestratorEvent::Ended(order, false) => tracing::info!(event = "saga-aborted", order),
    }
}
