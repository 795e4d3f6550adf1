//! The recording of a run: what its checks, its report and its replay need.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::Range;
use std::panic::RefUnwindSafe;
use std::sync::Arc;

use shakedown_checkers::history::EventPosition;
use shakedown_checkers::{Claim, History, Verdict};
use shakedown_record::trace::TraceLine;
use shakedown_record::{AnomalyRecord, FaultRecord, Messages, Phases};
use shakedown_system::{Glossary, Invariant};

use super::events::digest::Digest;
use super::events::observers::Observers;
use super::events::trace_file::TraceFile;
use super::events::trace_line::Line;
use super::{Passage, TraceEvent};
use crate::plan::{Hit, Plan};
use crate::run::clients::{HeldRead, InvokedStep, Unread};
use crate::run::ending::{Ended, Overdue};
use crate::run::nemesis::Strike;
use crate::simulation::host::Host;
use crate::simulation::scheduling::choices::Choice;
use crate::simulation::trace::spans::Span;
use crate::simulation::trace::tap::Tap;
use crate::simulation::trace::usage::Usage;

/// The facts that the reduction of simulated programs needs.
#[derive(Clone, Debug, Default)]
pub struct OfPrograms {
    /// The cost of the whole run.
    pub steps: u64,
    /// The part of it from the beginning of the load on.
    pub steps_since_start: u64,
    /// The time at which the load ended.
    pub stop_ms: u64,
    /// The switches between calls: the time for which each thread was parked, in milliseconds, and its instruction.
    pub switches: Vec<(Range<u64>, String)>,
    /// True if the failure is that of a check which might also fail because too few operations came before it.
    pub may_blame_load: bool,
    /// True if a limit of the simulation has ended the run, at a moment that depends on the real machine.
    pub has_reached_limit: bool,
    /// For the sentence of a finding, the part of it that tells it from other failures of the same name.
    pub reasons: BTreeMap<String, String>,
    pub strikes: Vec<Strike>,
}

/// The recording of a run.
#[derive(Clone, Debug)]
pub struct Execution {
    /// The operations of all clients.
    pub history: History,
    /// The events of nodes and clients, in order. `shakedown run` moves the beginning of a long trace to a file.
    pub trace: Vec<TraceEvent>,
    pub(super) trace_file: Option<Arc<TraceFile>>,
    /// Failures inside the system: panics, exits, broken invariants, no recovery.
    pub findings: Vec<Finding>,
    pub(super) exits: Vec<ExitFacts>,
    /// The state and the effects of each fault.
    pub faults: Vec<FaultRecord>,
    /// The claims that the system's own invariants checked.
    pub judged_inside: Vec<Claim>,
    /// The claims among these that had no occasion to fail.
    pub(crate) unexercised: Vec<Claim>,
    /// The statistics of the system's own invariants.
    pub figures: Vec<(&'static str, u64)>,
    /// The times at which the phases of the run began.
    pub phases: Phases,
    /// The first event of the last round of final reads, if the run reached one.
    pub quiet: Option<EventPosition>,
    /// The unclaimed rules that were broken before the probes wrote.
    pub before_probes: Vec<(Claim, Verdict)>,
    pub(crate) overdue: Option<Overdue>,
    /// A final read whose absence rules out a pass.
    pub(crate) unread: Option<Unread>,
    /// The steps of the plan that were invoked, in order. Only real runs record them.
    pub invoked_steps: Vec<InvokedStep>,
    /// The logs and the configuration of real servers.
    #[cfg(unix)]
    pub server_files: Option<Arc<crate::stand_ins::installed::Scratch>>,
    /// The totals of the network.
    pub messages: Messages,
    /// All messages, in the order in which they were sent.
    pub passages: Vec<Passage>,
    /// Disk syncs, and spans that the system emitted through `tracing`.
    pub spans: Vec<Span>,
    /// Number of events of each kind.
    pub reach: BTreeMap<&'static str, u64>,
    /// A digest of everything that happened, in order.
    pub hash: u64,
    /// The positions of the events that prove each violation, with the name of its invariant.
    pub(super) evidence: Vec<(&'static str, usize)>,
    pub glossary: Glossary,
    /// The content of the messages, if the run recorded it.
    pub tap: Option<Box<Tap>>,
    pub usage: Usage,
    /// The choices of the harsh simulation that took effect.
    pub choices: Vec<Choice>,
    /// Present if the nodes were programs in the simulation.
    pub system_calls: Option<Arc<dyn SystemCalls>>,
    pub programs: OfPrograms,
    /// The triggers that fired, each with its node.
    pub fired: BTreeMap<String, Host>,
    /// The messages that faults with a rate have hit, if the run recorded its content.
    pub hits: Vec<Hit>,
    pub held_reads: Vec<HeldRead>,
    /// The size limits that differed from their usual values.
    pub limits: BTreeMap<&'static str, usize>,
    /// The idle time that was not simulated step by step.
    pub skipped_ms: u64,
}

/// The events that are still in memory, in order. They include all `role`, `stopped` and `installed` events of the run.
pub(super) fn landmarks<'a>(
    file: Option<&'a TraceFile>,
    rest: &'a [TraceEvent],
) -> impl DoubleEndedIterator<Item = &'a TraceEvent> {
    file.into_iter().flat_map(|file| &file.landmarks).chain(rest)
}

impl Execution {
    /// The recording of a run outside the simulation. The caller fills in the other fields that it knows.
    pub fn new(history: History, trace: Vec<TraceEvent>, phases: Phases) -> Execution {
        Execution {
            hash: Digest::default().finish(&history, 0),
            history,
            trace,
            phases,
            trace_file: None,
            findings: Vec::new(),
            exits: Vec::new(),
            faults: Vec::new(),
            judged_inside: Vec::new(),
            unexercised: Vec::new(),
            figures: Vec::new(),
            quiet: None,
            before_probes: Vec::new(),
            overdue: None,
            unread: None,
            invoked_steps: Vec::new(),
            programs: OfPrograms::default(),
            #[cfg(unix)]
            server_files: None,
            messages: Messages::default(),
            passages: Vec::new(),
            spans: Vec::new(),
            reach: BTreeMap::new(),
            evidence: Vec::new(),
            glossary: Glossary::default(),
            tap: None,
            usage: Usage::default(),
            choices: Vec::new(),
            system_calls: None,
            fired: BTreeMap::new(),
            hits: Vec::new(),
            held_reads: Vec::new(),
            limits: BTreeMap::new(),
            skipped_ms: 0,
        }
    }

    /// True if the operation with this index in the history is an extra read, which a [`Hold`](crate::plan::Hold) of
    /// the plan has added.
    pub fn is_held_read(&self, index: u64) -> bool {
        self.held_reads.binary_search_by_key(&index, |read| read.index).is_ok()
    }

    /// Adds what the ending of a real run has found.
    pub fn record_ending(&mut self, ended: Ended) {
        self.before_probes = ended.allowed;
        self.unread = ended.unread;
        self.overdue = ended.overdue;
    }

    /// The whole trace: the events that were moved to the file, then those in memory.
    pub fn lines(&self, nodes: &[String]) -> io::Result<Vec<TraceLine>> {
        let mut lines = match &self.trace_file {
            Some(file) => file.lines()?,
            None => Vec::new(),
        };
        lines.extend(self.trace.iter().map(|event| TraceLine::from(Line { event, nodes })));
        Ok(lines)
    }

    /// The positions of the events that prove the violation of an invariant.
    pub fn evidence(&self, invariant: &str) -> impl Iterator<Item = usize> {
        self.evidence.iter().filter(move |(name, _)| *name == invariant).map(|(_, position)| *position)
    }

    /// The facts behind an anomaly that is a panic or an exit.
    pub fn exit(&self, anomaly: &AnomalyRecord) -> Option<&ExitFacts> {
        self.exits.iter().find(|exit| exit.sentence == anomaly.sentence)
    }

    /// The log lines that the trace leaves out, if the run recorded them.
    pub fn logs(&self, nodes: &[String]) -> Vec<TraceLine> {
        let Some(tap) = &self.tap else { return Vec::new() };
        tap.logs.iter().map(|event| TraceLine::from(Line { event, nodes })).collect()
    }

    /// The events that are still in memory. See [`landmarks`].
    pub(crate) fn landmarks(&self) -> impl Iterator<Item = &TraceEvent> {
        landmarks(self.trace_file.as_deref(), &self.trace)
    }

    /// The events in which a node got another version.
    pub(crate) fn installations(&self) -> impl Iterator<Item = &TraceEvent> {
        self.landmarks().filter(|event| event.event == "installed")
    }

    /// Applies invariants again to the recorded trace, for callers that changed the trace.
    pub fn observe(&mut self, plan: &Plan, invariants: Vec<Box<dyn Invariant>>) {
        assert!(self.trace_file.is_none(), "the invariants need the whole trace");
        let mut observers = Observers::new(invariants, plan);

        // The earlier findings of these invariants belong to the trace before its change.
        self.findings.retain(|finding| !observers.has_invariant(finding.name));

        for event in &self.trace {
            observers.observe(event, &mut self.findings);
        }
        if self.is_finished(plan) {
            observers.finish(self.phases.ended, &mut self.findings);
        }
        observers.check_history(&self.history, self.phases.ended, &mut self.findings);

        self.unexercised = observers.unexercised();
        self.judged_inside = observers.judged();
        self.figures = observers.figures();
        self.evidence = observers.evidence;
    }

    /// True if all nodes were healed and the run reached its end.
    fn is_finished(&self, plan: &Plan) -> bool {
        self.phases.recovered.is_some() && self.quiet.is_some() && plan.healed.len() == plan.nodes.len()
    }
}

/// The system calls of the programs in a run. Two runs can differ in them long before clients notice.
pub trait SystemCalls: Any + Debug + Send + Sync + RefUnwindSafe {
    /// Describes the first call in which another run of the same plan differs.
    fn first_difference(&self, other: &dyn Any) -> Option<String>;

    /// True if these calls are the first ones of another run.
    fn are_beginning_of(&self, other: &dyn Any) -> bool;
}

/// A failure inside the system.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// `panic`, `no-recovery`, or the name of an invariant.
    pub name: &'static str,
    /// The claim that it breaks. Without one, the finding fails the run in every mode.
    pub claim: Option<Claim>,
    /// A description in one sentence.
    pub sentence: String,
    /// In simulated nanoseconds.
    pub at: u64,
}

/// The fields of a panic or an exit that a [`Finding`] has only in its sentence.
#[derive(Clone, Debug)]
pub struct ExitFacts {
    /// The sentence of the finding, which identifies it.
    pub sentence: String,
    /// The part of the message that stays the same in smaller plans.
    pub reason: String,
    /// The file and line of a panic.
    pub place: Option<String>,
}
