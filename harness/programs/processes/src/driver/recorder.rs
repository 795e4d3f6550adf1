//! The state that all tasks of a run share: its clock, its faults, and what has happened so far.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Claim, History};
use shakedown_results::explain::diagram::Listing;
use shakedown_results::record::coverage::Coverage;
use shakedown_results::record::programs::{Excuses, ProgramFacts};
use shakedown_results::record::traffic::{Message, Traffic};
use shakedown_results::{Messages, Phases, visible};
use shakedown_simulator::faults::DiskLoss;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::clients::{Phase, Shared};
use shakedown_simulator::run::ending::Ended;
use shakedown_simulator::run::nemesis::{Action, Nemesis};
use shakedown_simulator::run::runner::{Exchanges, Execution, Finding, MILLISECOND, TraceEvent};
use shakedown_simulator::simulation::host::host_context::{self, FieldValue, Recording};
use shakedown_supervisor::{MAX_PROCESSES, MAX_THREADS};
use tokio::task::LocalSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use super::assertions::Assertions;
use super::downtimes::Downtimes;
use super::monitor::Monitor;
use super::notes::{Notes, Stage};
use crate::protocol::values::Supports;
use crate::secrets::Secrets;
use crate::time::{self, Time};
use crate::verdict::Ran;
use crate::verdict::overload::{AssumedLoad, Load};

/// Later failures mostly follow from the first ones.
const MAX_LISTINGS: usize = 2;
/// The different messages of one kind that a run counts.
const MAX_MESSAGES: usize = 20;

/// The cause of a failure, if that is a mistake of the setup. A run without faults shows whether it is.
pub(crate) enum Suspect {
    /// The name of a test.
    Test(String),
    /// A service that has exited with 0 after this time.
    Job { node: usize, life: Duration },
}

/// A server that keeps exiting cleanly after the faults. It works in rounds only if it does the same without faults.
pub(crate) struct Rounds {
    pub node: usize,
    /// A server that only finds a stale lock exits much sooner than it does without faults.
    pub max_length: Duration,
    /// The time that the server gets to show such a round.
    pub patience: Duration,
    /// The failure, if it shows none.
    pub problem: String,
}

pub(crate) struct Recorder {
    pub time: &'static dyn Time,
    pub nodes: Vec<String>,
    pub secrets: Arc<Secrets>,
    pub clients: Rc<Shared>,
    pub nemesis: RefCell<Nemesis>,
    /// The time from the launch until all nodes and clients were ready. Everything before it has the time 0.
    pub began: OnceCell<Duration>,
    pub trace: RefCell<Vec<TraceEvent>>,
    pub findings: RefCell<Vec<Finding>>,
    /// The claims that the run itself has judged.
    pub judged: RefCell<Vec<Claim>>,
    pub assertions: RefCell<Assertions>,
    /// The output that belongs to the findings.
    listings: RefCell<Vec<Listing>>,
    pub packets: Cell<Messages>,
    /// `None` while nobody watches the network.
    pub exchanges: Cell<Option<Exchanges>>,
    /// See [`OfPrograms::reasons`](shakedown_simulator::run::runner::OfPrograms::reasons).
    reasons: RefCell<BTreeMap<String, String>>,
    pub coverage: RefCell<Coverage>,
    /// True if a failure has ended the load before its time.
    pub has_lost_load: Cell<bool>,
    /// True once a program has asked for a time without faults.
    pub was_asked_for_calm: Cell<bool>,
    /// For each node, the number of times that a fault has killed it.
    pub kills: Vec<Cell<u32>>,
    /// True if a `finally` test has failed. Such a test may also fail because too few operations came before it.
    pub may_blame_load: Cell<bool>,
    pub suspect: Cell<Option<Suspect>>,
    pub unproven_rounds: RefCell<Vec<Rounds>>,
    /// From the first reply to `init`.
    pub supports: OnceCell<Supports>,
    /// The requests and replies of the clients.
    pub messages: RefCell<Vec<Message>>,
    /// The first mistake of the system file or the client, which ends the run.
    pub error: OnceCell<String>,
    /// True if that error is a limit of the simulation, and nobody's mistake.
    is_unsupported: Cell<bool>,
    /// The reason why the cluster did not reach the end.
    pub unfinished: Cell<Option<String>>,
    pub phases: RefCell<Phases>,
    /// The millisecond that the nemesis handles next.
    pub step: Cell<u64>,
    /// The turns that simulated hosts have taken, which measure the cost of a run.
    pub turns: Cell<u64>,
    /// The [steps](shakedown_supervisor::Supervisor::steps) of the simulation since the load began.
    pub steps_of_load: Cell<u64>,
    /// The part of all steps that stands for [computing](Recorder::charge).
    pub charged_steps: Cell<u64>,
    /// The stops of nodes that were not ready yet after their last start.
    pub stops_in_recovery: Cell<u64>,
    /// The code in which threads can't switch between calls, each with the reason.
    pub unswitched: RefCell<BTreeSet<String>>,
    /// The least time between two runs of the command `leader`.
    pub leader_interval: Option<Duration>,
    pub ended: Cell<Ended>,
    /// The indices of the operations that were repeated at another node.
    pub moved: RefCell<BTreeSet<u64>>,
    /// The faults that did not do their work, each with the reason. One that another fault has interrupted has none.
    pub spoiled: RefCell<BTreeMap<u32, Option<String>>>,
    /// The exits after which a server's policy has started it again.
    pub restarts: Cell<u64>,
    /// The crashes of child processes that the system file or a fault allows.
    pub allowed_crashes: Cell<u64>,
    /// The counts of messages, by the prefix of their figure.
    pub excuses: RefCell<Excuses>,
    /// The programs that tests have started in containers.
    pub launches: Cell<u64>,
    /// The time at which a test has last stopped a service.
    pub stopped_by_test_at: Cell<Option<Instant>>,
    /// The nodes that have refused their damaged files.
    pub refusals: Cell<u64>,
    pub downtimes: RefCell<Downtimes>,
    /// See [`Time::hang_before_power_loss`].
    pub hang_before_power_loss: Option<Duration>,
    pub(super) assumed_load: Cell<Option<AssumedLoad>>,
    client_count: u32,
    stop_ms: u64,
    launched: Instant,
    /// The sum of the steps of [`Recorder::simulate`].
    stepped: Cell<Duration>,
    /// The time at which a fault last began or ended, or a role changed.
    changed_at: Cell<u64>,
    /// The same for faults alone.
    disturbed_at: Cell<Option<u64>>,
    monitor: RefCell<Option<Monitor>>,
    pub notes: RefCell<Notes>,
}

impl Recorder {
    /// Must be called on the thread that starts the hosts, so that their load is measured.
    pub(crate) fn new(plan: &Plan, clients: Shared) -> Recorder {
        let time = time::of_plan(plan);
        let launched = Instant::now();
        Recorder {
            time,
            nodes: plan.nodes.clone(),
            secrets: Arc::default(),
            clients: Rc::new(clients.recording_steps()),
            nemesis: RefCell::new(Nemesis::from_plan(plan)),
            began: OnceCell::new(),
            trace: RefCell::default(),
            findings: RefCell::default(),
            judged: RefCell::default(),
            assertions: RefCell::default(),
            listings: RefCell::default(),
            packets: Cell::default(),
            exchanges: Cell::new(None),
            reasons: RefCell::default(),
            coverage: RefCell::default(),
            has_lost_load: Cell::new(false),
            was_asked_for_calm: Cell::new(false),
            kills: vec![Cell::new(0); plan.nodes.len()],
            may_blame_load: Cell::new(false),
            suspect: Cell::new(None),
            unproven_rounds: RefCell::default(),
            supports: OnceCell::new(),
            messages: RefCell::default(),
            error: OnceCell::new(),
            is_unsupported: Cell::new(false),
            unfinished: Cell::new(None),
            phases: RefCell::default(),
            step: Cell::new(0),
            turns: Cell::new(0),
            steps_of_load: Cell::new(0),
            charged_steps: Cell::new(0),
            stops_in_recovery: Cell::new(0),
            unswitched: RefCell::default(),
            leader_interval: plan.timeline().map(|timeline| Duration::from_millis(timeline.leader_ms)),
            ended: Cell::default(),
            moved: RefCell::default(),
            spoiled: RefCell::default(),
            restarts: Cell::new(0),
            allowed_crashes: Cell::new(0),
            excuses: RefCell::default(),
            launches: Cell::new(0),
            stopped_by_test_at: Cell::new(None),
            refusals: Cell::new(0),
            downtimes: RefCell::default(),
            hang_before_power_loss: time.hang_before_power_loss(plan),
            assumed_load: Cell::new(None),
            client_count: plan.clients.len() as u32,
            stop_ms: plan.stop_ms,
            launched,
            stepped: Cell::default(),
            changed_at: Cell::new(0),
            disturbed_at: Cell::new(None),
            monitor: RefCell::new(time.start_monitor(launched)),
            notes: RefCell::new(Notes::new(plan)),
        }
    }

    pub(crate) fn with_secrets(self, secrets: &Arc<Secrets>) -> Recorder {
        Recorder { secrets: Arc::clone(secrets), ..self }
    }

    /// A line of a program without its colours and secrets.
    pub(crate) fn readable(&self, line: &str) -> String {
        self.secrets.mask(&anstream::adapter::strip_str(line).to_string()).into_owned()
    }

    fn since_launch(&self) -> Duration {
        self.time.since_launch(self.launched, self.stepped.get())
    }

    pub(crate) fn time_since_change(&self) -> Duration {
        Duration::from_nanos(self.now() - self.changed_at.get())
    }

    /// Zero during a fault, and `None` before the first one.
    pub(crate) fn time_since_fault(&self) -> Option<Duration> {
        let since = if self.nemesis.borrow().has_active_fault() { self.now() } else { self.disturbed_at.get()? };
        Some(Duration::from_nanos(self.now() - since))
    }

    /// Keeps the first one.
    pub(crate) fn note_suspect(&self, suspect: Option<Suspect>) {
        self.suspect.set(self.suspect.take().or(suspect));
    }

    /// In nanoseconds.
    pub(crate) fn now(&self) -> u64 {
        self.began.get().map_or(0, |began| (self.since_launch() - *began).as_nanos() as u64)
    }

    /// Adds an event to the trace. Faults may wait for it.
    pub(crate) fn emit(&self, host: usize, event: &'static str, fields: Vec<(&'static str, FieldValue)>) {
        let event = TraceEvent { time: self.now(), host, event, fields };
        if event.event == "role" {
            self.changed_at.set(event.time);
        }

        // Real nodes report no terms, so the latest leader counts.
        self.nemesis.borrow_mut().observe(host, event.event, event.text("role"), None, event.time / MILLISECOND);
        self.trace.borrow_mut().push(event);
    }

    pub(crate) fn emit_text(&self, host: usize, event: &'static str, field: &'static str, text: impl Into<String>) {
        self.emit(host, event, vec![(field, FieldValue::Text(text.into()))]);
    }

    /// Counts work without system calls against the budgets of a run and of its reduction.
    pub(crate) fn charge(&self, steps: u64) {
        self.charged_steps.update(|charged| charged + steps);
        self.steps_of_load.update(|of_load| of_load + steps);
    }

    /// Counts a message that fails no run, but that the summary shows.
    pub(crate) fn count_message(&self, kind: fn(&mut Excuses) -> &mut BTreeMap<String, u64>, message: &str) {
        let mut excuses = self.excuses.borrow_mut();
        let counts = kind(&mut excuses);
        let has_room = counts.len() < MAX_MESSAGES || counts.contains_key(message);
        *counts.entry(if has_room { message } else { "other messages" }.to_owned()).or_default() += 1;
    }

    pub(crate) fn add_listing(&self, listing: Listing) {
        let mut listings = self.listings.borrow_mut();
        if listings.len() < MAX_LISTINGS && !listing.lines.is_empty() {
            listings.push(listing);
        }
    }

    /// Judges the bytes that a process has written for its assertions.
    pub(crate) fn read_assertions(&self, process: i32, bytes: &[u8], host: &str) {
        let mut assertions = self.assertions.borrow_mut();
        match assertions.read(process, bytes, host, self.now(), &self.secrets) {
            Ok(violations) => self.findings.borrow_mut().extend(violations),
            Err(error) => self.give_up(format!("on {host}, {error}")),
        }

        if let Some(milliseconds) = assertions.calm_ms.take() {
            self.was_asked_for_calm.set(true);
            self.nemesis.borrow_mut().ask_for_calm(milliseconds);
        }
    }

    /// Fails the run. An acceptance of this failure covers only others with the same name and reason.
    pub(crate) fn fail(&self, name: &'static str, claim: Option<Claim>, sentence: String, reason: String) {
        self.reasons.borrow_mut().insert(sentence.clone(), reason);
        self.findings.borrow_mut().push(Finding { name, claim, sentence, at: self.now() });
    }

    pub(crate) fn has_failed(&self) -> bool {
        !self.findings.borrow().is_empty()
    }

    /// A sentence that names the last fault, if one has begun.
    pub(crate) fn last_fault(&self) -> Option<String> {
        let faults = self.nemesis.borrow().records();
        let (began, last) =
            faults.iter().filter_map(|fault| Some((fault.began?, fault))).max_by_key(|(began, _)| *began)?;
        let fault = visible(&format!("{} {}", last.kind, last.description));
        Some(format!("The last fault was {fault}, at {:.3} s", began as f64 / 1e9))
    }

    /// True if a fault may be the reason why a program has got no answer for this time. TCP may stay silent for as long as
    /// it was cut off.
    pub(crate) fn may_explain_silence(&self, silence: Duration) -> bool {
        self.nemesis.borrow().has_active_fault() || self.time_since_change() < silence / 2
    }

    pub(crate) fn abort(&self, error: String) {
        _ = self.error.set(error);
    }

    /// Ends the run as undecided.
    pub(crate) fn give_up(&self, reason: String) {
        if self.error.set(reason).is_ok() {
            self.is_unsupported.set(true);
        }
    }

    pub(crate) fn spoil(&self, fault: u32, reason: String) {
        self.spoiled.borrow_mut().insert(fault, Some(reason));
    }

    pub(crate) fn note_interrupted(&self, fault: u32) {
        self.spoiled.borrow_mut().insert(fault, None);
    }

    /// Runs the main task of a run. All other tasks end with it.
    pub(crate) fn block_on<T>(&self, main: impl Future<Output = T>) -> io::Result<T> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let (recording, tasks) = (Recording::begin(Vec::new()), LocalSet::new());
        let mut all = pin!(tasks.run_until(main));
        let result = runtime.block_on(poll_fn(|context| {
            recording.set_time(self.now());
            all.as_mut().poll(context)
        }));
        self.phases.borrow_mut().ended = self.now();
        Ok(result)
    }

    /// Like [`Recorder::block_on`], in simulated time. Once all tasks wait, `step` simulates the rest of that millisecond.
    pub(crate) fn simulate<T>(&self, main: impl Future<Output = T>, step: impl Fn()) -> io::Result<T> {
        const STEP: Duration = Duration::from_millis(1);

        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build()?;
        let recording = Recording::begin(Vec::new());
        let tasks = LocalSet::new();
        let mut all = pin!(tasks.run_until(main));

        loop {
            recording.set_time(self.now());
            // Tasks whose timers fire together with the end of the step belong to the next one.
            let result = runtime.block_on(async {
                tokio::select! {
                    biased;
                    () = sleep(STEP) => None,
                    result = &mut all => Some(result),
                }
            });
            if let Some(result) = result {
                self.phases.borrow_mut().ended = self.now();
                return Ok(result);
            }

            step();
            self.stepped.update(|stepped| stepped + STEP);
        }
    }

    /// Names what the start of the run waits for from now on.
    pub(crate) fn await_start(&self, awaited: String) {
        self.notes.borrow_mut().awaited = awaited;
    }

    /// Starts the clock.
    pub(crate) fn begin(&self) {
        _ = self.began.set(self.since_launch());
        self.notes.borrow_mut().begin_load();
    }

    fn stage(&self) -> Stage {
        let of_time = || (self.step.get() as f64 / self.end_of_load_ms().max(1) as f64).min(1.0);
        match self.began.get() {
            None => Stage::Start,
            Some(_) if self.clients.phase.get() > Phase::Faults => Stage::Ending,
            Some(_) => Stage::Load(self.nemesis.borrow().share_done().unwrap_or_else(of_time)),
        }
    }

    /// Advances the nemesis through every millisecond, because periodic faults count them.
    pub(crate) async fn tick_until_aborted(&self, perform: impl Fn(Action), each_tick: impl Fn()) {
        let mut ticks = interval(Duration::from_millis(1));
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        while self.error.get().is_none() {
            while self.step.get() * MILLISECOND < self.now() {
                let actions = self.nemesis.borrow_mut().advance(self.step.get());
                if !actions.is_empty() {
                    self.time.before_faults().await;
                }
                actions.into_iter().filter_map(|action| self.record(action)).for_each(&perform);
                self.step.update(|step| step + 1);
            }

            self.notes.borrow_mut().remind(|| self.time.remark_on_progress(self.since_launch()), || self.stage());
            if self.monitor.borrow().as_ref().is_some_and(Monitor::is_crowded) {
                self.give_up(format!("the programs have more than {MAX_PROCESSES} processes or {MAX_THREADS} threads"));
            }
            each_tick();
            ticks.tick().await;
        }
    }

    /// Ends all faults.
    pub(crate) fn heal(&self, perform: impl Fn(Action)) {
        let actions = self.nemesis.borrow_mut().heal(&self.nodes, self.step.get());
        actions.into_iter().filter_map(|action| self.record(action)).for_each(perform);
        // The history uses this clock, so no final read seems to precede the healing.
        self.phases.borrow_mut().healed = host_context::now();
    }

    /// Adds a note to the history. Returns any other action, which the cluster has to carry out.
    fn record(&self, action: Action) -> Option<Action> {
        let Action::Note { function, value } = action else { return Some(action) };
        self.clients.note(function, &value);
        self.changed_at.set(self.now());
        if self.nemesis.borrow().has_begun_fault() {
            self.disturbed_at.set(Some(self.now()));
        }
        None
    }

    /// Adds an action on a process to the trace, when it is carried out.
    pub(crate) fn trace_action(&self, action: &Action) {
        let (node, events): (usize, &[&'static str]) = match *action {
            Action::Stop { node, loss: DiskLoss::Everything, .. } => (node, &["stopped", "wiped"]),
            Action::Stop { node, .. } => (node, &["stopped"]),
            Action::Terminate { node } => (node, &["terminated"]),
            Action::Start { node } => (node, &["started"]),
            Action::Pause { node, suspended } => (node, if suspended { &["paused"] } else { &["resumed"] }),
            _ => return,
        };
        events.iter().for_each(|event| self.emit(node, event, Vec::new()));
        self.kills[node].update(|kills| kills + u32::from(matches!(action, Action::Stop { .. })));
    }

    /// The recording. An aborted run has the reason as its doubt.
    pub(crate) fn finish(&self) -> Ran {
        let mut execution = Execution::new(self.history(), self.trace.take(), self.phases.take());
        execution.quiet = self.clients.last_round();
        execution.record_ending(self.ended.take());
        execution.messages = self.packets.get();
        (execution.findings, execution.faults) = (self.findings.take(), self.nemesis.borrow().records());
        execution.judged_inside.extend(self.judged.take());
        execution.programs.stop_ms = self.end_of_load_ms();
        execution.programs.may_blame_load = self.may_blame_load.get();
        execution.programs.reasons = self.reasons.take();
        execution.invoked_steps = self.clients.take_steps();
        execution.invoked_steps.shared_sort_by_key(|step| step.index);

        let startup = self.began.get().copied().unwrap_or(self.since_launch());
        let startup_ns = startup.as_nanos() as u64;
        let samples = self.monitor.take().map(Monitor::finish).unwrap_or_default();

        let mut messages = self.messages.take();
        messages.shared_sort_by_key(|message| message.sent);
        Ran {
            facts: ProgramFacts {
                startup_ns,
                is_aborted: self.error.get().is_some() && !self.is_unsupported.get(),
                excuses: self.excuses.take(),
                ..ProgramFacts::default()
            },
            dropped_faults: 0,
            severity: None,
            is_cut_short: self.error.get().is_some(),
            observations: None,
            supports: self.supports.get().copied(),
            reach: self.assertions.take().reach,
            listings: self.listings.take(),
            execution,
            load: Load { samples, startup_ns, assumed: self.assumed_load.get() },
            secrets: Arc::clone(&self.secrets),
            traffic: Traffic { messages, ..Traffic::default() },
            doubt: self.error.get().cloned().or(self.unfinished.take()),
        }
    }

    /// The planned end, in the time of the run.
    fn end_of_load_ms(&self) -> u64 {
        let nemesis = self.nemesis.borrow();
        (self.stop_ms + nemesis.waited().total_ms)
            .saturating_sub(nemesis.time_in_plan().map_or(0, |time| time.skipped_ms))
    }

    /// The guarantees of a session end with its node, so each moved operation gets a new process of its client.
    fn history(&self) -> History {
        let mut history = self.clients.history.take().finish();
        let moved = self.moved.take();
        let moved: Vec<_> =
            history.operations().filter(|one| moved.contains(&one.index())).map(|one| one.id()).collect();

        let mut process = history.operations().map(|one| one.process()).max().unwrap_or(0);
        for id in moved {
            let client = history.operation(id).process() % self.client_count;
            process = (process + 1).next_multiple_of(self.client_count) + client;
            history.set_process(id, process);
        }
        history
    }
}

/// Each run needs a thread, because the engine keeps the time of a run in variables of its thread.
pub(crate) fn on_own_thread<T: Send>(run: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(run).join()).unwrap_or_else(|panicked| std::panic::resume_unwind(panicked))
}

pub(crate) async fn until(holds: impl Fn() -> bool) {
    while !holds() {
        sleep(Duration::from_millis(2)).await;
    }
}
