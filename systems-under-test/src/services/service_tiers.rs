//! A service in three tiers that can be overloaded, to compare policies for retries and overload.
//!
//! ```text
//!   users ──► gateway (n1) ──► service (n2, …) ──► database (the last node)
//!              retries, budget,   workers, queue,    workers, queue,
//!              breakers, pools    cache              charges
//! ```
//!
//! The load is constant: users do not wait for each other. A fault fills the queues, and callers that give up and try
//! again keep them full after it has ended. Such a *metastable failure* lasts until the load falls (Bronson et al.,
//! HotOS 2021). [`policy`] lists what each mode does about it.
//!
//! Every node is a `Server`: a queue, workers, and a `Caller` for the tier below. A mode is a `Policy`, a struct of
//! switches, so that modes differ in nothing else.
//!
//! ```text
//!   server, charges     workers that finish what they have begun; caches; capacity
//!   queue               which request is refused, dropped or served next (Maurer, ACM Queue 2015)
//!   caller              attempts, timeouts, pauses, the retry budget, pools
//!   breaker             the circuit breaker (Nygard 2007)
//!   canary              the share of requests for nodes with a newer version, and when they get none
//!   invariants, spread  turn the trace into attempts, and judge them with the checkers' rules for requests
//! ```

pub(crate) mod breaker;
pub(crate) mod caller;
pub(crate) mod canary;
mod causes;
pub(crate) mod charges;
pub(crate) mod client;
pub(crate) mod features;
mod glossary;
pub(crate) mod invariants;
pub(crate) mod message;
pub(crate) mod node;
pub(crate) mod operator;
pub(crate) mod policy;
pub(crate) mod queue;
pub(crate) mod server;
pub(crate) mod serving;
pub(crate) mod spread;

use std::future::Future;

use shakedown_checkers::Claim;
use shakedown_checkers::requests::{BREAKER_OPENS, DEADLINE_KEPT, ISOLATED, RECOVERS, RETRIES_BOUNDED};
use shakedown_workloads::requests::CHARGED_ONCE;
use strum::VariantNames;

use crate::description::defects::defects;
use crate::description::descriptions;
use crate::runtime::driver::boxed::boxed;
use crate::runtime::proof::PERSISTENT_STATE;
use crate::runtime::{self, packet};
use crate::system::{
    Client, Command, Defect, Design, Failure, FaultName, Invariant, Mode, Node, Properties, Recovery, System,
    SystemWithModes,
};

use client::User;
use message::Packet;
use policy::Policy;
use spread::RETRIES_SPREAD;

/// The UDP port that nodes listen on.
pub(crate) const PORT: u16 = 7000;

defects! {
    RetriesMultiply, "retries-multiply" in "retry-budget", 1:
        "the service retries too, so that attempts multiply from tier to tier" ("Google SRE book, chapter 22: three tiers with four attempts each");
    RetriesInStep, "retries-in-step" in "backoff-jitter", 2:
        "pauses before retries are not random, so that callers return together" ("Google Cloud, 12 June 2025 (Service Control restarts)");
    BreakerCountsRejections, "breaker-counts-rejections" in "circuit-breaker", 1:
        "the breaker counts its own rejections as failures, and stays open under load" ("Netflix/Hystrix#674");
    HalfOpenFloods, "half-open-floods" in "circuit-breaker", 1:
        "a half-open breaker lets everything through" ("nodeshift/opossum#119; dmexe/failsafe-rs 1.3");
    OldestFirst, "oldest-first" in "load-shedding", 1:
        "a slow queue still serves its oldest request first, and drops none for its age" ("Maurer, Fail at Scale, 2015");
    BusyRestarted, "busy-restarted" in "no-retry", 2:
        "a health check waits in the queue of a busy node, which is then restarted" ("Google SRE book, chapter 22: health checks");
    EmptyCaches, "empty-caches" in "no-retry", 2:
        "a restarted node does not restore its cache" ("Slack, 22 February 2022");
    BacklogReturns, "backlog-returns" in "deadlines", 1:
        "expired work is queued again with a new deadline instead of being dropped" ("AWS DynamoDB and EC2, 20 October 2025");
    ChargesAgain, "charges-again" in "retry", 1:
        "each attempt has an idempotency key of its own, so that a retry can charge twice" ("Stripe, Designing robust and predictable APIs with idempotency, 2017");
    FileOverLimit, "file-over-limit" in "no-retry", 1:
        "the new version generates a file with repeated rows, which exceeds a hard limit when it is loaded" ("Cloudflare, 18 November 2025");
    CanaryAveraged, "canary-averaged" in "no-retry", 2:
        "the failures of a canary are judged together with those of all other nodes, which hide them" ("Google SRE workbook, chapter 16: canarying releases");
}

/// The defects that show only while the version changes.
const OF_ROLLOUTS: &[&str] = &["file-over-limit", "canary-averaged"];

/// The service in one mode, optionally with a planted defect.
#[derive(Clone, Copy, Debug)]
pub struct ServiceTiers {
    policy: Policy,
    bug: Option<Bug>,
}

const CHARGES: Claim = Claim::Rule(CHARGED_ONCE);
const RECOVERY: Claim = Claim::Rule(RECOVERS);

impl SystemWithModes for ServiceTiers {
    type Mode = Policy;
    type Bug = Bug;

    const NAME: &'static str = "service-tiers";
    const SUMMARY: &'static str =
        "a gateway, service nodes and a database under a constant load: which policies recover from an overload?";

    const MODES: &'static [Mode<Policy>] = &[
        Mode {
            name: "no-retry",
            summary: "one attempt for each request",
            claims: &[RECOVERY, CHARGES, Claim::Rule(RETRIES_BOUNDED)],
            value: Policy::NO_RETRY,
        },
        Mode {
            name: "retry",
            summary: "immediate retries; up to three attempts",
            claims: &[CHARGES],
            value: Policy::RETRY,
        },
        Mode {
            name: "backoff",
            summary: "retries after pauses that double; up to three attempts",
            claims: &[CHARGES],
            value: Policy::BACKOFF,
        },
        Mode {
            name: "backoff-jitter",
            summary: "retries after random pauses; up to three attempts",
            claims: &[CHARGES, Claim::Rule(RETRIES_SPREAD)],
            value: Policy::BACKOFF_JITTER,
        },
        Mode {
            name: "retry-budget",
            summary: "at most one retry for five requests; up to three attempts",
            claims: &[RECOVERY, CHARGES, Claim::Rule(RETRIES_BOUNDED)],
            value: Policy::RETRY_BUDGET,
        },
        Mode {
            name: "circuit-breaker",
            summary: "no calls to a node that keeps failing; up to three attempts",
            // Without a node whose breaker is open, the others may be overloaded, and theirs open in turn.
            claims: &[CHARGES, Claim::Rule(BREAKER_OPENS)],
            value: Policy::CIRCUIT_BREAKER,
        },
        Mode {
            name: "bulkhead",
            summary: "each class has a limit of calls; up to three attempts",
            claims: &[RECOVERY, CHARGES, Claim::Rule(ISOLATED)],
            value: Policy::BULKHEAD,
        },
        Mode {
            name: "deadlines",
            summary: "work that would be late is dropped; up to three attempts",
            claims: &[RECOVERY, CHARGES, Claim::Rule(DEADLINE_KEPT)],
            value: Policy::DEADLINES,
        },
        Mode {
            name: "load-shedding",
            summary: "an overloaded node refuses requests; the least important go first; up to three attempts",
            claims: &[RECOVERY, CHARGES],
            value: Policy::LOAD_SHEDDING,
        },
        Mode {
            name: "layered",
            summary: "all other policies together",
            claims: &[
                RECOVERY,
                CHARGES,
                Claim::Rule(RETRIES_BOUNDED),
                Claim::Rule(BREAKER_OPENS),
                Claim::Rule(ISOLATED),
                Claim::Rule(DEADLINE_KEPT),
                Claim::Rule(RETRIES_SPREAD),
            ],
            value: Policy::LAYERED,
        },
    ];

    const DEFECTS: &'static [Defect<Bug>] = LIST;
    const ROLLOUT_DEFECTS: &'static [&'static str] = OF_ROLLOUTS;

    fn new(mode: Policy, bug: Option<Bug>) -> ServiceTiers {
        ServiceTiers { policy: mode, bug }
    }
}

/// The faults that a mode's design cannot tolerate.
fn excluded(policy: Policy) -> Vec<FaultName> {
    // An empty disk has no charges.
    let mut faults = vec![FaultName::Wipe];
    // Deadlines travel as wall-clock times.
    if policy.has_deadlines {
        faults.extend([FaultName::ClockJump, FaultName::ClockStrobe]);
    }
    // A breaker promises to stay open for a time, which it measures on its own clock.
    if policy.has_deadlines || policy.has_breaker {
        faults.extend([FaultName::ClockDrift, FaultName::ClockFreeze]);
    }
    faults
}

impl System for ServiceTiers {
    type Client = User;

    fn node(&self, node: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        boxed(node::serve(node, self.policy, self.bug))
    }

    fn client(&self, client: Client) -> User {
        User::new(client)
    }

    descriptions!(glossary::glossary, Packet, message::FIELD_NAMES);

    fn compared_as(&self) -> Design {
        // Only this mode has all the policies that a service needs during a rollout.
        if self.policy == Policy::LAYERED { Design::default().for_rollouts() } else { Design::default() }
    }

    fn properties(&self) -> Properties {
        Properties {
            marks: &[
                ("breaker-opened", "a circuit breaker opened"),
                ("work-dropped", "a request was dropped without work, because it was late or the node overloaded"),
                ("cache-miss", "an object was not cached, and the database was asked"),
                ("defect-bit", "the planted defect changed the behaviour"),
            ],
            // The others are sent only during a rollout.
            message_kinds: Packet::VARIANTS.iter().copied().take_while(|kind| *kind != "runs").collect(),
            // A gateway, a service node and a database.
            least_nodes: 3,
            recovery: Recovery::All,
            copies: Some(1),
            timeouts: &[policy::PATIENCE, policy::PATIENCE_BELOW],
            excludes: excluded(self.policy),
            operator: operator::COMMANDS,
            versions: 2,
            ..runtime::properties()
        }
    }

    fn operate(&self, client: Client, command: Command) -> impl Future<Output = Result<(), Failure>> + 'static {
        operator::operate(client, command)
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        packet::decode::<Packet>(datagram).map(Into::into)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        let mut all = invariants::of(self.policy);
        all.push(PERSISTENT_STATE.invariant());
        all
    }
}
