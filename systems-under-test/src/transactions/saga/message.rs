//! The messages between nodes and clients, and the durable records.

use serde::{Deserialize, Serialize};
use shakedown_workloads::saga::{Effect, Step};
use strum::{IntoStaticStr, VariantNames};

use crate::description::summary::FieldNames;
pub use crate::runtime::process::NodeId;

/// The unique identifier of a saga. The identifiers of an orchestrator increase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SagaId {
    /// The orchestrating node.
    pub orchestrator: NodeId,
    /// The start of that node's process.
    pub epoch: u32,
    /// The sequence number within that epoch.
    pub number: u32,
}

/// A command from the orchestrator to the shard of a step. It may arrive twice, late or never.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Command {
    /// Do the step, unless it refuses.
    Do,
    /// Reserve the step without a visible effect, unless it refuses.
    Try,
    /// Do a step that was tried.
    Confirm,
    /// Compensate a step that was done or tried. If it was neither, it must never be done.
    Undo,
}

/// A command between nodes, or the answer to one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Message {
    /// The saga.
    pub id: SagaId,
    /// The order that the saga carries out.
    pub order: u32,
    /// The step.
    pub step: Step,
    /// The command.
    pub command: Command,
    /// True if the step is to refuse.
    pub refuses: bool,
    /// The sender's logical clock (Lamport 1978), which orders effects on different nodes.
    pub clock: u64,
    /// All earlier sagas of the orchestrator have ended, so any message about them is late.
    pub horizon: SagaId,
}

/// The result of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Response {
    /// The command has been carried out, now or earlier.
    Done,
    /// The step can't be done.
    Refused,
    /// The compensation failed this time, and must be repeated.
    Failed,
}

/// The content of a datagram.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "kebab-case")]
pub enum Packet {
    /// A command to the shard of a step.
    Ask(Message),
    /// The shard's answer.
    Answer(Message, Response),
    /// From a client: asks for a saga, before placing an order. The number identifies the question.
    Open(u64),
    /// To a client: the number of its question and the saga, or `None` if too many are open.
    Opened(u64, Option<SagaId>),
    /// From a client: an order, and the step that will refuse.
    Place(SagaId, u32, Option<Step>),
    /// To a client: the state of its order.
    Placed(SagaId, Placed),
    /// From a client: asks for the effects of one step of an order. The number identifies the question.
    Look(u64, u32, Step),
    /// To a client: the number of its question, and the effects with their logical times.
    Effects(u64, Vec<(u64, Effect)>),
}

/// The names under which message diagrams show fields.
pub(crate) const FIELD_NAMES: FieldNames = &[
    ("Open", "_"),
    ("Opened", "_ saga"),
    ("Place", "saga order refusing"),
    ("Placed", "saga ."),
    ("Look", "_ order ."),
    ("Effects", "_ effects"),
    ("Message", "saga order . ."),
];

/// The state of an order, as reported to its client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Placed {
    /// All steps are done.
    Completed,
    /// All steps that had been done are compensated.
    Compensated,
    /// A compensation keeps failing, and is repeated until it succeeds.
    Compensating,
    /// The saga has ended and been forgotten, or never began.
    Unknown,
    /// The order is on the orchestrator's disk, so it will be completed or compensated.
    Accepted,
}

/// The state of a step at its shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum State {
    /// Reserved.
    Tried,
    /// Done.
    Done,
    /// Refused.
    Refused,
    /// Compensated, or cancelled before it was done.
    Undone,
}

/// The state of a saga at its orchestrator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Progress {
    /// Its steps are being done or tried. The given one will refuse.
    Begun(Option<Step>),
    /// All steps have been tried, so the saga must complete.
    Confirming,
    /// The saga is being compensated.
    TurnedBack,
    /// The saga has ended: true if all steps are done, false if none is.
    Ended(bool),
}

/// A durable record, replayed after a restart.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Record {
    /// A step with its state and all effects so far. They share one record, so that a torn write can't separate them.
    Step(SagaId, u32, Step, State, Vec<(u64, Effect)>),
    /// The effects of a step whose saga may have been forgotten.
    Effects(u32, Step, Vec<(u64, Effect)>),
    /// All earlier sagas of this orchestrator have ended, and their steps may have been dropped.
    Horizon(SagaId),
    /// A saga with its order and progress.
    Saga(SagaId, u32, Progress),
}
