//! One client of a run: what it does in each phase, and how it records an operation.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use shakedown_checkers::Value;
use shakedown_checkers::history::{EventType, Process};
use shakedown_workloads::{FINAL_READ_ATTEMPTS, FinalRead, Invocation, Outcome};
use tokio::time::sleep;

use super::{Pace, Phase, Shared, Step, pace};
use crate::run::untyped::{AnyClient, Contact, Planned};
use crate::simulation::host::{Host, host_context};

/// The client that performs the workload's setup.
const SETUP_CLIENT: u32 = 0;

pub struct ClientRun {
    pub(super) seat: Rc<Seat>,
    /// The process number in the history. After an operation with the outcome `info`, the client continues as a new
    /// process.
    process: u32,
    /// The value of `Shared::churns` when this client last opened a new session for it.
    churns: u32,
    pub(super) system_client: Box<dyn AnyClient>,
    /// True if the last operation succeeded, or was refused.
    pub(super) was_answered: bool,
    /// The planned operations that were not.
    pub(super) unanswered: Vec<Planned>,
    /// The nanoseconds that the last successful operation took.
    success_took: u64,
}

/// One client of the plan. Under an open load, several [`ClientRun`]s share its operations.
pub(super) struct Seat {
    pub shared: Rc<Shared>,
    pub host: Host,
    pub number: u32,
    next_process: Cell<u32>,
}

impl Seat {
    /// No other seat uses the same numbers.
    fn new_process(&self) -> u32 {
        self.shared.processes[self.number as usize].set(self.next_process.get());
        self.next_process.replace(self.next_process.get() + self.shared.clients)
    }
}

impl ClientRun {
    pub(super) fn new(shared: Rc<Shared>, host: Host, number: u32, system_client: Box<dyn AnyClient>) -> ClientRun {
        ClientRun::on(Rc::new(Seat { shared, host, number, next_process: Cell::new(number) }), system_client)
    }

    pub(super) fn on(seat: Rc<Seat>, system_client: Box<dyn AnyClient>) -> ClientRun {
        let process = seat.new_process();
        let churns = seat.shared.churns.get();
        ClientRun { seat, process, churns, system_client, was_answered: true, unanswered: Vec::new(), success_took: 0 }
    }

    pub(super) async fn set_up(&mut self) {
        let setup = self.system_client.setup();
        if setup.is_empty() {
            return;
        }

        if self.seat.number == SETUP_CLIENT {
            for operation in &setup {
                self.retry_during(Phase::Setup, operation).await;
            }
        }

        self.finish(Phase::Setup);
        self.wait_for(Phase::Faults).await;
    }

    /// `begin` creates the further clients that an open load needs.
    pub(super) async fn run_plan(mut self, steps: Vec<Step>, begin: &dyn Fn() -> Box<dyn AnyClient>) -> ClientRun {
        let pace = if self.system_client.has_open_load() { Pace::OpenLoad } else { self.seat.shared.pace };
        match pace {
            Pace::AfterAnswer => pace::after_answers(&mut self, steps).await,
            Pace::Scheduled => pace::on_schedule(&mut self, steps).await,
            Pace::Timeline => pace::on_timeline(&mut self, steps).await,
            Pace::OpenLoad => self = pace::as_open_load(self, steps, begin).await,
        }

        self.finish(Phase::Faults);
        self
    }

    /// Repeats the workload's probe until it succeeds, or the runner gives up.
    pub(super) async fn await_recovery(&mut self) {
        self.wait_for(Phase::Recovery).await;
        if !self.seat.shared.probes.contains(&self.seat.number) {
            return self.finish(Phase::Recovery);
        }

        let since_ms = pace::now_ms();
        for attempt in 0.. {
            let probe = self.system_client.probe(self.seat.number, attempt);
            if self.phase() != Phase::Recovery || self.perform_with_pause(&probe, None).await {
                break;
            }
            pace::back_off(&self.seat.shared, since_ms).await;
        }

        self.repeat_unanswered().await;
        self.finish(Phase::Recovery);
    }

    /// The final reads of a plan that does not read first.
    pub(super) async fn read_once(&mut self, nodes: &[String]) {
        self.wait_for(Phase::FinalReads).await;

        let reads = self.system_client.last_look(self.seat.number, self.seat.shared.clients, nodes);
        for FinalRead { operation, at } in reads {
            for _ in 0..FINAL_READ_ATTEMPTS {
                if self.perform_final_read(&operation, at.as_deref()).await {
                    self.seat.shared.note_progress();
                    break;
                }
            }
        }
        self.finish(Phase::FinalReads);
    }

    /// Continues as a new process, which remembers nothing.
    pub fn open_session(&mut self) {
        self.process = self.seat.new_process();
        self.system_client.open_session();
    }

    /// Opens a new session if a `churn` fault has occurred since the last call.
    pub(super) fn follow_churn(&mut self) {
        let churns = self.seat.shared.churns.get();
        if churns > self.churns {
            self.churns = churns;
            self.open_session();
        }
    }

    /// Invokes an operation and records it. Returns true if it succeeded.
    pub async fn perform(&mut self, planned: &Planned, at: Option<&str>) -> bool {
        self.record(planned, at.map_or(Contact::Any, Contact::First)).await
    }

    /// Like [`ClientRun::perform`], for a read that asks one replica for its state.
    pub(crate) async fn perform_final_read(&mut self, read: &Planned, at: Option<&str>) -> bool {
        self.record(read, at.map_or(Contact::Any, Contact::Replica)).await
    }

    async fn record(&mut self, planned: &Planned, contact: Contact<'_>) -> bool {
        let Seat { shared, host, .. } = &*self.seat;
        let Invocation { function, key, value } = self.system_client.resolve(planned);
        if self.system_client.is_aside(planned) {
            shared.note(function.to_owned(), &value.to_string());
            self.was_answered = true;
            return matches!(self.system_client.invoke(contact).await, Outcome::Ok(_));
        }

        let process = Process::Client(self.process);
        let index = shared.push(process.clone(), EventType::Invoke, function, key.clone(), value.clone(), None);

        let began = host_context::now();
        let outcome = host_context::for_operation(*host, index, self.system_client.invoke(contact)).await;
        if let Outcome::Fail(why) | Outcome::Info(why) = &outcome {
            shared.last_error.replace(Some(why.clone()));
        }

        let took = host_context::now() - began;
        self.was_answered = match outcome {
            Outcome::Ok(_) => {
                self.success_took = took;
                true
            }
            Outcome::Fail(_) => shared.repeats.is_refusal(index, took, self.success_took),
            Outcome::Info(_) => false,
        };

        let (event_type, value, error) = match outcome {
            Outcome::Ok(value) => (EventType::Ok, value, None),
            Outcome::Fail(why) => (EventType::Fail, value, Some(Value::text(&why))),
            Outcome::Info(why) => (EventType::Info, value, Some(Value::text(&why))),
        };
        shared.push(process, event_type, function, key, value, error);

        let ends_session = shared.last_of_session.borrow_mut().remove(&index);
        if ends_session || event_type == EventType::Info {
            self.process = self.seat.new_process();
        }
        event_type == EventType::Ok
    }

    async fn retry_during(&mut self, phase: Phase, operation: &Planned) {
        while self.phase() == phase {
            if self.perform_with_pause(std::slice::from_ref(operation), None).await {
                return;
            }
        }
    }

    /// Invokes operations in order until one does not succeed. Returns true if all succeeded.
    pub(super) async fn perform_with_pause(&mut self, operations: &[Planned], at: Option<&str>) -> bool {
        let begun = host_context::now();
        for operation in operations {
            if self.perform(operation, at).await {
                continue;
            }

            // The caller retries, so a client that fails immediately would fail thousands of times.
            if host_context::now() == begun {
                sleep(Duration::from_millis(10)).await;
            }
            return false;
        }
        true
    }

    pub(super) fn phase(&self) -> Phase {
        self.seat.shared.phase.get()
    }

    fn finish(&self, phase: Phase) {
        self.seat.shared.finish(self.seat.number, phase);
    }

    async fn wait_for(&self, phase: Phase) {
        let shared = &self.seat.shared;
        while self.phase() < phase {
            if shared.all_rest.get() || shared.skips_idle_time {
                // Polling through the idle phase would take a twentieth of the time of a run.
                shared.entered.notified().await;
            } else {
                sleep(Duration::from_millis(1)).await;
            }
        }
    }
}
