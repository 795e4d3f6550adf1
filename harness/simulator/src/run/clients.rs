//! The clients of a run. Each invokes its planned operations one at a time and records the outcomes.

mod agenda;
mod commands;
mod holds;
mod inspector;
mod pace;
mod repeats;
mod rounds;
mod run;
mod schedule;

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use shakedown_checkers::Value;
use shakedown_checkers::history::{Event, EventType, HistoryBuilder, Process};
use shakedown_workloads::Workload;
use tokio::sync::Notify;

use crate::plan::{Plan, PlanError};
use crate::run::untyped::{AnyClient, Planned};
use crate::simulation::host::{Host, host_context};
use agenda::Agenda;
use commands::Commands;
use rounds::Rounds;
use schedule::Schedule;

pub(crate) use commands::FaultCommand;
pub(crate) use holds::{HeldRead, Holds};
pub use inspector::{Attempt, Inspector};
pub use pace::{InvokedStep, Pace};
pub use repeats::Repeatable;
pub(crate) use repeats::Repeats;
pub use repeats::repeatable_functions;
pub(crate) use rounds::Unread;
pub use run::ClientRun;

/// The phases of a run. The runner decides when the next one begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Phase {
    /// One client prepares data that the others need.
    Setup,
    /// Clients invoke their operations while faults occur.
    Faults,
    /// All faults have ended. Open operations complete.
    Healed,
    /// Clients read every object before anything is written again.
    FirstReads,
    /// Each client retries its probe until it succeeds.
    Recovery,
    /// No client is active.
    Quiet,
    /// Clients read every object for the last time.
    FinalReads,
}

/// The state that the clients share with the runner.
pub struct Shared {
    pub phase: Cell<Phase>,
    /// The last phase that each client has finished.
    finished: Vec<Cell<Option<Phase>>>,
    rounds: Rounds,
    /// The number of `churn` faults so far. Each makes all clients open new sessions.
    pub churns: Cell<u32>,
    /// Number of additional copies of each operation of an open load.
    pub more: Cell<u64>,
    /// The commands for the operator.
    pub(crate) commands: Commands,
    /// The last error that a client got. The runner resets it.
    pub last_error: RefCell<Option<String>>,
    /// The history so far.
    pub history: RefCell<HistoryBuilder>,
    /// True during the idle phase, if no client was still busy when the phase began. Clients then wait for `entered`
    /// instead of polling. With a late client, waiting would change the order in which clients wake up.
    all_rest: Cell<bool>,
    /// Notified by [`Shared::enter`].
    entered: Notify,
    clients: u32,
    stop_ms: u64,
    /// A workload with an open load overrides it.
    pace: Pace,
    schedule: Schedule,
    /// The steps under [`Pace::Timeline`].
    pub agenda: Agenda,
    /// The earliest time of the step at each position, under [`Pace::AfterAnswer`].
    not_before_ms: Vec<u64>,
    pub(crate) holds: Holds,
    /// The clients that probe the recovery.
    probes: Vec<u32>,
    pub repeats: Repeats,
    /// True if the run may last for minutes. Clients then neither poll, nor retry at a constant rate.
    pub(crate) skips_idle_time: bool,
    /// The newest process number of each client.
    processes: Vec<Cell<u32>>,
    /// `None` unless the runner [asks for them](Shared::recording_steps).
    invoked: Option<RefCell<Vec<InvokedStep>>>,
    /// `None` if the load ends at `stop_ms`.
    further_steps: Option<FurtherSteps>,
    /// The open operations with which their clients' sessions end.
    last_of_session: RefCell<BTreeSet<u64>>,
}

/// Returns the next steps of a client, given its number and the number of its steps so far.
pub type FurtherSteps = Box<dyn Fn(u32, usize) -> Vec<Step>>;

impl Shared {
    /// Clients invoke no new operation after `stop_ms`.
    pub fn new(clients: u32, stop_ms: u64) -> Shared {
        Shared {
            phase: Cell::new(Phase::Setup),
            finished: vec![Cell::new(None); clients as usize],
            rounds: Rounds::default(),
            churns: Cell::new(0),
            more: Cell::new(0),
            commands: Commands::default(),
            last_error: RefCell::default(),
            history: RefCell::new(HistoryBuilder::new()),
            all_rest: Cell::new(false),
            entered: Notify::new(),
            clients,
            stop_ms,
            pace: Pace::AfterAnswer,
            schedule: Schedule::default(),
            agenda: Agenda::default(),
            not_before_ms: Vec::new(),
            holds: Holds::default(),
            probes: (0..clients).collect(),
            repeats: Repeats::default(),
            skips_idle_time: false,
            processes: (0..clients).map(Cell::new).collect(),
            invoked: None,
            further_steps: None,
            last_of_session: RefCell::default(),
        }
    }

    pub(crate) fn for_simulation(plan: &Plan, holds: Holds) -> Shared {
        let shared = Shared::new(plan.clients.len() as u32, plan.stop_ms).with_open_load(plan.deployment.open_load);
        let repeatable = match &plan.ending.repeats[..] {
            [] => Repeatable::None,
            functions => Repeatable::Duplicates(functions.to_vec()),
        };
        let shared = Shared { holds, probes: plan.probes(), ..shared }.with_repeats(repeatable);
        let not_before_ms = plan.harsh().map(|harsh| harsh.not_before_ms.clone()).unwrap_or_default();
        Shared { not_before_ms, skips_idle_time: plan.machines().is_some(), ..shared }
    }

    pub fn with_open_load(self, has_open_load: bool) -> Shared {
        if has_open_load { self.with_pace(Pace::OpenLoad) } else { self }
    }

    pub fn with_repeats(self, repeatable: Repeatable) -> Shared {
        Shared { repeats: Repeats::new(repeatable), ..self }
    }

    pub fn with_pace(self, pace: Pace) -> Shared {
        Shared { pace, ..self }
    }

    /// Makes the load last until the runner ends the faults, which may be later than `stop_ms`.
    pub fn with_further_steps(self, further_steps: FurtherSteps) -> Shared {
        Shared { further_steps: Some(further_steps), ..self }
    }

    /// Makes the client of the current operation continue as a new process, whatever the outcome.
    pub fn end_session(&self) {
        self.last_of_session.borrow_mut().extend(host_context::current_operation());
    }

    /// Makes the clients record which steps of the plan they invoke.
    pub fn recording_steps(self) -> Shared {
        Shared { invoked: Some(RefCell::default()), ..self }
    }

    /// The recorded steps, in the order of their completion.
    pub fn take_steps(&self) -> Vec<InvokedStep> {
        self.invoked.as_ref().map(RefCell::take).unwrap_or_default()
    }

    /// The newest process number of a client.
    pub fn process_of(&self, client: u32) -> u32 {
        self.processes[client as usize].get()
    }

    /// The number of clients.
    pub fn count(&self) -> u32 {
        self.clients
    }

    pub fn enter(&self, phase: Phase) {
        self.phase.set(phase);
        if phase > Phase::Faults {
            self.agenda.close();
        }
        self.all_rest.set(phase == Phase::Quiet && self.all_finished(Phase::Recovery));
        self.entered.notify_waiters();
    }

    pub fn all_finished(&self, phase: Phase) -> bool {
        self.finished.iter().all(|last| last.get() >= Some(phase))
    }

    /// The number of clients that have not finished this phase.
    pub(crate) fn unfinished(&self, phase: Phase) -> usize {
        self.finished.iter().filter(|last| last.get() < Some(phase)).count()
    }

    fn finish(&self, client: u32, phase: Phase) {
        let before = self.finished[client as usize].replace(Some(phase));
        assert!(before < Some(phase), "a client finishes its phases in order");
    }

    /// Records an action of the nemesis in the history.
    pub fn note(&self, function: String, value: &str) {
        let process = Process::Named("nemesis".to_owned());
        self.push(process, EventType::Info, &function, None, Value::text(value), None);
    }

    fn push(
        &self,
        process: Process,
        event_type: EventType,
        function: &str,
        key: Option<Value>,
        value: Value,
        error: Option<Value>,
    ) -> u64 {
        let event = Event {
            index: None,
            time: Some(host_context::now()),
            process,
            event_type,
            function: function.to_owned(),
            key,
            value,
            error,
        };
        let position = self.history.borrow_mut().push(event).expect("a client has at most one operation in progress");
        u64::from(position)
    }
}

pub struct Step {
    /// The pause before the operation, in milliseconds.
    pub after_ms: u64,
    /// The node to contact first; if absent, the client chooses.
    pub at: Option<String>,
    pub operation: Planned,
}

/// The steps of each client of a plan.
pub fn steps_of<W: Workload>(plan: &Plan) -> Result<Vec<Vec<Step>>, PlanError> {
    let clients = plan.operations_of::<W::Planned>()?.into_iter().zip(&plan.clients).map(|(operations, client)| {
        let steps = operations.into_iter().zip(&client.operations).map(|((after_ms, operation), step)| Step {
            after_ms,
            at: step.node().map(str::to_owned),
            operation: Box::new(operation),
        });
        steps.collect()
    });
    Ok(clients.collect())
}

pub struct Task {
    /// The host on which the client runs.
    pub host: Host,
    /// The number of the client, from 0.
    pub number: u32,
    pub operations: Vec<Step>,
    /// The nodes that take part in the final reads.
    pub nodes: Arc<[String]>,
    /// The nodes among these for which the client opens a new session.
    pub visits: Vec<String>,
}

/// Creates a client of the system. If a node is given, that is its home.
pub type Connect = Box<dyn Fn(Option<&str>) -> Box<dyn AnyClient>>;

/// Runs one client through the setup and its planned operations. Returns it for the ending.
pub async fn client(shared: Rc<Shared>, task: Task, connect: Connect) -> Inspector {
    let Task { host, number, operations, nodes, visits } = task;
    let mut client = ClientRun::new(shared, host, number, connect(None));

    client.set_up().await;
    client = client.run_plan(operations, &|| connect(None)).await;
    Inspector::new(client, nodes, visits, connect)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_fast_client_does_not_make_up_for_a_slow_one() {
        let shared = Shared::new(2, 1_000);
        shared.finish(0, Phase::Faults);
        shared.finish(0, Phase::Recovery);
        assert!(!shared.all_finished(Phase::Faults));

        shared.finish(1, Phase::Faults);
        assert!(shared.all_finished(Phase::Faults));
        assert_eq!(shared.unfinished(Phase::Recovery), 1);
    }
}
