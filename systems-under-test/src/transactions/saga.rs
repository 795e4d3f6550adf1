//! Sagas: long transactions without locks. Each step commits on its own, and a saga that can't finish compensates the
//! steps it has done (Garcia-Molina & Salem 1987).
//!
//! ```text
//!   client ──Place──► orchestrator ──Do──► shard of the step      reserve, charge, ship: each on another node
//!                          │         ◄─────┘
//!                          └── a step is refused: Undo the earlier ones, last one first
//! ```
//!
//! Other clients can see half-finished orders; a run reports for how long. `orchestrator` and `shard` are pure state
//! machines, and `node` drives both. Logical clocks (Lamport 1978) order the steps that took effect.

pub mod call;
pub mod client;
pub mod explored;
mod glossary;
pub mod invariants;
pub mod message;
pub mod node;
pub(crate) mod orchestrator;
pub(crate) mod shard;

use std::future::Future;

use shakedown_checkers::Claim;
use shakedown_workloads::saga::SAGAS_WHOLE;
use strum::VariantNames;

use crate::description::defects::defects;
use crate::description::descriptions;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::PERSISTENT_STATE;
use crate::runtime::tuning::Switch;
use crate::runtime::{self, packet};
use crate::system::{
    Client, Defect, Design, Failure, Invariant, Mechanism, Mode, Node, Properties, Recovery, System, SystemWithModes,
};

use client::SagaClient;
use message::Packet;

/// The UDP port that nodes listen on.
pub const PORT: u16 = 7000;

/// The reaction to a step that doesn't answer, and to a restart of the orchestrator.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Course {
    /// Compensate the steps done so far.
    Backward,
    /// Repeat the step until it succeeds. Only a refusal leads to compensation.
    Forward,
    /// Try all steps first, without visible effects, then confirm or cancel all of them.
    TryConfirmCancel,
}

defects! {
    CompensatesEmpty, "compensates-empty" in "backward", 2:
        "compensating a step that was not done leaves no record, so a late command can still do it" ("Seata 1.5.1 (empty compensation, suspension)");
    FailedCompensationCounts, "failed-compensation-counts" in "backward", 1:
        "a failed compensation counts as done" ("eventuate-tram/eventuate-tram-sagas#75");
}

/// The saga system in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct Sagas {
    course: Course,
    bug: Option<Bug>,
}

const WHOLE: &[Claim] = &[Claim::Rule(SAGAS_WHOLE)];

impl SystemWithModes for Sagas {
    type Mode = Course;
    type Bug = Bug;

    const NAME: &'static str = "saga";
    const SUMMARY: &'static str =
        "orders in three steps on three shards: all steps are done, or the completed ones are compensated";

    const MODES: &'static [Mode<Course>] = &[
        Mode {
            name: "backward",
            summary: "failed orders are compensated; the last step is undone first",
            claims: WHOLE,
            value: Course::Backward,
        },
        Mode {
            name: "forward",
            summary: "steps are repeated until they succeed; only a refusal leads to compensation",
            claims: WHOLE,
            value: Course::Forward,
        },
        Mode {
            name: "tcc",
            summary: "try, then confirm or cancel; a step that is only tried has no visible effects",
            claims: WHOLE,
            value: Course::TryConfirmCancel,
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = LIST;

    fn new(mode: Course, bug: Option<Bug>) -> Sagas {
        Sagas { course: mode, bug }
    }
}

impl System for Sagas {
    type Client = SagaClient;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, self.course, self.bug))
    }

    fn client(&self, client: Client) -> SagaClient {
        SagaClient::new(client)
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        Design::new(Mechanism::Compensation).with_constants(crate::description::constants::SAGA).with_switches(&[
            Switch::GroupCommit,
            Switch::LargeTables,
            Switch::ReliableCompensations,
        ])
    }

    fn properties(&self) -> Properties {
        Properties {
            moments: &["turned-back"],
            frequent_moments: &["step-done", "step-compensated"],
            marks: &[
                ("saga-completed", "all steps of a saga were done"),
                ("turned-back", "a saga could not continue, and began to compensate"),
                ("step-compensated", "a completed step was compensated"),
                ("compensation-failed", "a compensation failed and was repeated"),
                ("compensation-keeps-failing", "a compensation failed several times in a row"),
                ("nothing-to-compensate", "a step was compensated that had never been done"),
                ("came-after-compensation", "a step arrived after its compensation, and was skipped"),
                ("saga-resumed", "an orchestrator restarted with an unfinished saga"),
                ("defect-bit", "the planted defect changed the behaviour"),
            ],
            message_kinds: Packet::VARIANTS.to_vec(),
            // Each step is executed on a shard of its own.
            recovery: Recovery::All,
            copies: Some(1),
            client_waits: Some(client::PATIENCE),
            timeouts: &[orchestrator::PATIENCE, client::PATIENCE],
            ..runtime::properties()
        }
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram).map(Into::into)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![PERSISTENT_STATE.invariant(), Box::<invariants::SagasWhole>::default()]
    }
}
