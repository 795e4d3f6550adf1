//! The driver of a node, which runs a shard and an orchestrator on one disk and one port.

use std::collections::BTreeMap;
use std::sync::Arc;

use shakedown_workloads::saga::Step;

use crate::parts::alarm::Alarm;
use crate::parts::journal::{Journal, Opened};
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
    Driver { node, socket, journal, shard, orchestrator, written: 0 }.run(out).await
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
/// One in this many compensations fails, as calls to external services may.
const FAILS: u64 = 4;

struct Driver {
    node: Node,
    socket: Socket,
    journal: Journal<Record>,
    shard: Shard,
    orchestrator: Orchestrator,
    written: usize,
}

impl Driver {
    /// Handles input in batches: processes all waiting datagrams, makes the changes durable, and only then answers.
    async fn run(mut self, mut out: Vec<Output>) -> Result<(), Failure> {
        let mut alarm = Alarm::new(&self.node.clock);
        loop {
            let mut answers = Vec::new();
            // Events are reported once the changes behind them are durable.
            let (mut of_shard, mut of_sagas) = (Vec::new(), Vec::new());
            let mut records = Vec::new();
            let now = self.node.clock.monotonic();
            while let Some((from, bytes)) = self.socket.try_receive() {
                match packet::decode(&bytes) {
                    Some(Packet::Ask(message)) => {
                        let fails =
                            message.command == Command::Undo && self.node.chance.next_u64().is_multiple_of(FAILS);
                        if let Some((answer, response, record)) = self.shard.receive(message, fails, &mut of_shard) {
                            records.extend(record);
                            answers.push((from, Packet::Answer(answer, response)));
                        }
                    }
                    Some(Packet::Answer(message, response)) => {
                        self.orchestrator.receive(message, response, now, &mut out);
                    }
                    Some(Packet::Open(question)) => self.orchestrator.open(from, question, now, &mut out),
                    Some(Packet::Place(id, order, refused)) => {
                        self.orchestrator.place(from, (id, order, refused), now, &mut out);
                    }
                    Some(Packet::Look(question, order, step)) => {
                        answers.push((from, Packet::Effects(question, self.shard.effects(order, step))));
                    }
                    Some(Packet::Opened(..) | Packet::Placed(..) | Packet::Effects(..)) | None => {}
                }
            }
            if now >= self.orchestrator.deadline() {
                self.orchestrator.tick(now, &mut out);
            }
            for output in out.drain(..) {
                match output {
                    Output::Force(record) => records.push(record),
                    Output::Ask(message) => {
                        answers.push((host_of(&self.node.cluster, message.order, message.step), Packet::Ask(message)));
                    }
                    Output::Reply(client, packet) => answers.push((client, packet)),
                    Output::Tell(event) => of_sagas.push(event),
                }
            }
            self.keep(&records).await?;
            of_shard.into_iter().for_each(tell_of_shard);
            of_sagas.into_iter().for_each(tell);
            answers.iter().for_each(|(to, packet)| packet::send(&self.socket, to, packet));
            let left = self.orchestrator.deadline().saturating_sub(self.node.clock.monotonic());
            alarm.wait(self.socket.readable(), left).await;
        }
    }

    async fn keep(&mut self, records: &[Record]) -> Result<(), Failure> {
        self.written += records.len();
        self.journal.write(records)?;
        self.journal.sync().await?;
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
