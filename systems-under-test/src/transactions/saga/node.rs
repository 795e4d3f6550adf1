//! A node, which runs a shard and an orchestrator on one disk and one port.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::Rng;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_workloads::saga::Step;

use crate::description::state::{ShowState, ShownState};
use crate::runtime::decide;
use crate::runtime::journal::Journal;
use crate::runtime::stepped::unhashed::Unhashed;
use crate::runtime::tuning::Switch;
use crate::runtime::{Boot, Context, Durability, Needs, Protocol, driver, epoch, storage};
use crate::system::{Address, Failure, Node, limit};

use super::message::{Command, Message, NodeId, Packet, Record};
use super::orchestrator::{self, Orchestrator, Output};
use super::shard::{self, Shard};
use super::{Bug, Course, PORT};

/// The number of records after which a checkpoint replaces them.
const CHECKPOINT: usize = 400;
/// One in this many compensations fails, as calls to external services may.
const FAILS: u64 = 4;

/// Runs a node until its process ends.
pub async fn serve(node: Node, course: Course, bug: Option<Bug>) -> Result<(), Failure> {
    let socket = node.bind(PORT)?;
    let opened = storage::open(&node.disk, None).await?;
    let epoch = epoch::begin(&node.disk).await?;

    let is_reliable = node.terms().tuning.has(Switch::ReliableCompensations);
    let failing = if is_reliable { Failing::None } else { Failing::Random(Unhashed(node.chance.detached())) };
    driver::run::<OrderNode>(node, socket, opened.into(), Config { course, bug, epoch, failing }).await
}

/// Returns the number of the node that executes a step of an order. Two-phase commit has the step on the same node, so
/// a failure hits the same orders of both.
pub fn number_of_host(nodes: NodeId, order: u32, step: Step) -> NodeId {
    ((order as usize * Step::ALL.len() + step as usize) % usize::from(nodes)) as NodeId
}

/// Returns the node that executes a step of an order.
pub fn host_of(cluster: &[Arc<str>], order: u32, step: Step) -> Address {
    let place = number_of_host(cluster.len() as NodeId, order, step);
    Address { host: Arc::clone(&cluster[usize::from(place)]), port: PORT }
}

pub(super) struct Config {
    pub course: Course,
    pub bug: Option<Bug>,
    pub epoch: u32,
    pub failing: Failing,
}

/// The compensations that fail.
#[derive(Clone, Hash)]
pub(super) enum Failing {
    None,
    Random(Unhashed<Xoshiro256PlusPlus>),
    FirstAttempts,
}

#[derive(Clone, Hash)]
pub(super) struct OrderNode {
    pub shard: Shard,
    pub orchestrator: Orchestrator,
    failing: Failing,
    out: Vec<Output>,
}

pub(super) enum Action {
    TellOfShard(shard::ShardEvent),
    Tell(orchestrator::OrchestratorEvent),
    Send(Address, Packet),
}

impl Protocol for OrderNode {
    type Config = Config;
    type Packet = Packet;
    type Output = Action;
    type Storage = Journal<Record>;
    type Proof = ();

    fn recover(boot: Boot<Self>, cx: &mut Context<Self>) -> OrderNode {
        let Config { course, bug, epoch, failing } = boot.config;
        let mut shard = Shard::new(bug);
        let mut sagas = BTreeMap::new();
        for record in &boot.found {
            shard.replay(record);
            if let Record::Saga(id, order, progress) = record {
                sagas.insert(*id, (*order, *progress));
            }
        }

        for (order, step, at, is_done) in shard.effects_found() {
            tracing::info!(event = "effect-found", order, step = step as u64, at, done = u64::from(is_done));
        }

        let mut out = Vec::new();
        let mut orchestrator = Orchestrator::new((cx.host.me, epoch), (course, bug), sagas, cx.time.now, &mut out);
        orchestrator.tuning = cx.host.terms.tuning;
        OrderNode { shard, orchestrator, failing, out }
    }

    fn handle(&mut self, from: Address, packet: Packet, cx: &mut Context<Self>) {
        let now = cx.time.now;
        let out = &mut self.out;
        match packet {
            Packet::Ask(message) => self.execute(from, message, cx),
            Packet::Answer(message, response) => self.orchestrator.receive(message, response, now, out),
            Packet::Open(question) => self.orchestrator.open(from, question, now, out),
            Packet::Place(id, order, refused) => self.orchestrator.place(from, (id, order, refused), now, out),
            Packet::Look(question, order, step) => {
                let effects = Packet::Effects(question, self.shard.effects(order, step));
                cx.output(Needs::Key(order.into()), Action::Send(from, decide::send(effects)));
            }
            Packet::Opened(..) | Packet::Placed(..) | Packet::Effects(..) => {}
        }
    }

    fn deadline(&self) -> Duration {
        self.orchestrator.deadline()
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.orchestrator.tick(cx.time.now, &mut self.out);
    }

    fn settle(&mut self, cx: &mut Context<Self>) {
        for output in self.out.drain(..) {
            match output {
                Output::Force(record) => cx.write(record, Durability::Forced),
                Output::Ask(message) => {
                    let shard = host_of(&cx.host.cluster, message.order, message.step);
                    cx.output(Needs::Everything, Action::Send(shard, Packet::Ask(message)));
                }
                Output::Reply(client, packet @ Packet::Opened(..)) => {
                    cx.output(Needs::Nothing, Action::Send(client, packet))
                }
                Output::Reply(client, packet) => cx.output(Needs::Everything, Action::Send(client, packet)),
                Output::Tell(event) => cx.output(Needs::Everything, Action::Tell(event)),
            }
        }
    }

    fn emit(&mut self, action: Action, cx: &mut Context<Self>) {
        match action {
            Action::TellOfShard(event) => tell_of_shard(event),
            Action::Tell(event) => tell(event),
            Action::Send(to, packet) => cx.send(&to, &packet),
        }
    }

    fn key_of(record: &Record) -> Option<u64> {
        match *record {
            Record::Step(_, order, ..) | Record::Effects(order, ..) | Record::Saga(_, order, _) => Some(order.into()),
            Record::Horizon(_) => None,
        }
    }

    fn wants_checkpoint(records: usize) -> bool {
        records > limit("checkpoint", CHECKPOINT)
    }

    fn checkpoint(&mut self) -> Option<Vec<Record>> {
        Some(self.shard.records().chain(self.orchestrator.records()).collect())
    }
}

impl OrderNode {
    /// Passes an orchestrator's command to the shard.
    fn execute(&mut self, from: Address, message: Message, cx: &mut Context<Self>) {
        let fails = match &mut self.failing {
            _ if message.command != Command::Undo => false,
            Failing::None => false,
            Failing::Random(chance) => chance.0.next_u64().is_multiple_of(FAILS),
            Failing::FirstAttempts => !self.shard.has_failed(message.id, message.step),
        };

        let mut events = Vec::new();
        let executed = self.shard.receive(message, fails, &mut events);
        for event in events {
            cx.output(Needs::Everything, Action::TellOfShard(event));
        }

        let Some((answer, response, record)) = executed else { return };
        if let Some(record) = record {
            cx.write(decide::write(record), Durability::Forced);
        }
        cx.output(Needs::Everything, Action::Send(from, decide::send(Packet::Answer(answer, response))));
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
        shard::ShardEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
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
        orchestrator::OrchestratorEvent::DefectTriggered => tracing::info!(event = "defect-bit"),
        orchestrator::OrchestratorEvent::Ended(order, true) => tracing::info!(event = "saga-completed", order),
        orchestrator::OrchestratorEvent::Ended(order, false) => tracing::info!(event = "saga-aborted", order),
    }
}

impl ShowState for OrderNode {
    fn show_state(&self, state: &mut ShownState) {
        self.orchestrator.show_state(state);
        self.shard.show_state(state);
    }
}
