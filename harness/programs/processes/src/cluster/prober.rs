//! Follows the script of a probe in a simulated run: runs the tests, holds them, and stops nodes.

mod replay;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use shakedown_checkers::Value;
use shakedown_checkers::history::{Event, EventType, Process};
use shakedown_results::FaultRecord;
use shakedown_results::record::traffic::PROBE_STEP;
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::clients::{Phase, Shared};
use shakedown_simulator::run::ending::NO_RECOVERY;
use tokio::time::sleep;

use super::evidence::Evidence;
use super::recipe;
use super::servers::Servers;
use super::simulation::{self, Simulation, Stop};
use super::testbed::{Hosts, ServerRun};
use super::tester::Tester;
use crate::definition::{Definition, Role};
use crate::driver::{Nodes, Recorder, on_own_thread, until};
use crate::error::Error;
use crate::probes::script::{Mishaps, Outcome, Script};
use crate::probes::suite::{Suite, is_turned_away};
use crate::probes::wire::{Connection, MAX_RECORDED_BYTES, Trap, Wire};
use crate::verdict::Ran;

const SETTLING: Duration = Duration::from_secs(1);

pub(crate) fn follow_script(
    definition: &Definition,
    plan: &Plan,
    suite: &Suite,
    script: &Script,
    stop: Option<Stop>,
) -> (Outcome, Ran) {
    on_own_thread(|| {
        let shared = Shared::new(plan.clients.len() as u32, plan.stop_ms);
        let recorder = &Rc::new(Recorder::new(plan, shared).with_secrets(&definition.secrets));
        recorder.notes.borrow_mut().is_of_probe = true;
        let notes = Notes::default();

        let run = ServerRun { definition, plan, recorder, has_faketime: false, stop };
        let driven = drive(run, suite, script, &notes).inspect_err(|error| recorder.abort(error.to_string()));

        let mut ran = recorder.finish();
        if let Ok((evidence, hosts)) = driven {
            evidence.add_files(&hosts.testbed.record_in(&mut ran));
            ran.execution.server_files = Some(evidence.folder);
        }
        ran.execution.faults = notes.stops.take();

        let outcome = Outcome {
            steps: ran.execution.programs.steps,
            has_finding: !ran.execution.findings.is_empty(),
            trouble: ran.doubt.clone(),
            ..notes.outcome.take()
        };
        (outcome, ran)
    })
}

/// What a run has shown so far. A server that exits ends the script at any point.
#[derive(Default)]
struct Notes {
    outcome: RefCell<Outcome>,
    stops: RefCell<Vec<FaultRecord>>,
}

fn drive(run: ServerRun<'_>, suite: &Suite, script: &Script, notes: &Notes) -> Result<(Evidence, Hosts), Error> {
    let ServerRun { definition, plan, recorder, .. } = run;
    recipe::check(definition, plan, &[])?;
    let evidence = Evidence::new(definition, &plan.name)?;

    let watched = (0..plan.nodes.len()).map(|node| has_own_code(definition, definition.role_at(node)));
    let wire = Wire::new(watched.collect(), &recorder.secrets);
    let simulation = simulation::start_for_servers(run, Some(wire.clone()))?;
    let hosts = Hosts::simulated(plan, &simulation)?;

    let main = async {
        let servers = &Servers::new(definition, plan, recorder, &hosts, &evidence)?;
        let tester = servers.tester().ok_or_else(|| Error::Inconclusive("the file has no tests".to_owned()))?;
        let prober = Prober { recorder, servers, tester, simulation: &simulation, wire: &wire, suite, notes };

        tokio::select! {
            biased;
            () = recorder.tick_until_aborted(|action| servers.perform(action), || {}) => Ok(()),
            () = until(|| recorder.has_failed()) => Ok(()),
            ended = prober.follow(script) => ended,
        }
    };
    if let Err(error) = hosts.testbed.block_on(main)? {
        recorder.give_up(error.to_string());
    }
    Ok((evidence, hosts))
}

/// The statements of a database or a proxy that the project only uses would test other people's code.
fn has_own_code(definition: &Definition, role: &Role) -> bool {
    let is_borrowed = |role: &Role| role.is_stock() || role.is_included;
    !is_borrowed(role) || definition.servers().into_iter().all(is_borrowed) && !definition.is_dependency(role)
}

struct Prober<'a> {
    recorder: &'a Recorder,
    servers: &'a Servers<'a>,
    tester: &'a Tester,
    simulation: &'a Simulation,
    wire: &'a Wire,
    suite: &'a Suite,
    notes: &'a Notes,
}

impl Prober<'_> {
    async fn follow(&self, script: &Script) -> Result<(), Error> {
        self.servers.start().await?;
        // Workers that still start would add their calls to the first requests.
        sleep(SETTLING).await;
        self.recorder.begin();
        self.recorder.clients.enter(Phase::Faults);

        match script {
            Script::Record { max_steps } => self.record(*max_steps).await,
            Script::Restart { answer, nodes, wait } => self.restart_under_tests(*answer, nodes, *wait).await?,
            Script::Replay { steps, max_steps } => self.replay(steps, *max_steps).await?,
        }

        let mut phases = self.recorder.phases.borrow_mut();
        phases.recovered = Some(self.recorder.now());
        phases.healed = self.notes.stops.borrow().last().and_then(|stop| stop.ended).unwrap_or(self.recorder.now());
        Ok(())
    }

    async fn record(&self, max_steps: u64) {
        let gap = tokio::select! {
            biased;
            () = self.run_tests() => None,
            gap = self.await_limit(max_steps) => Some(gap),
        };

        let mut outcome = self.notes.outcome.borrow_mut();
        if outcome.failed_test.is_none() {
            let mut suite = Suite::read(&self.wire.tape());
            suite.gaps.extend(gap.map(|gap| format!("the requests after the first {} {gap}", suite.answers.len())));
            outcome.suite = Some(Arc::new(suite));
        }
    }

    /// Returns the end of a sentence about the further requests.
    async fn await_limit(&self, max_steps: u64) -> String {
        until(|| self.wire.tape().connections.iter().any(|connection| connection.is_of_test)).await;

        let last_step = self.recorder.steps_of_load.get() + max_steps;
        until(|| self.recorder.steps_of_load.get() >= last_step || self.wire.tape().is_full()).await;
        if self.wire.tape().is_full() {
            format!("came after {} MiB of traffic", MAX_RECORDED_BYTES >> 20)
        } else {
            "came after the time for recording them".to_owned()
        }
    }

    async fn run_tests(&self) {
        self.note_operation(0, EventType::Invoke, "tests", "");
        let failed = self.tester.run_each_once(|| self.wire.tape().has_caught).await;

        let end = if failed.is_some() { EventType::Info } else { EventType::Ok };
        self.note_operation(0, end, "tests", "");
        self.notes.outcome.borrow_mut().failed_test = failed;
    }

    /// Runs the tests until their host is frozen at the transfer with this order.
    async fn run_tests_until(&self, order: u64, tests: impl Future<Output = ()>) -> Result<(), Error> {
        self.wire.tape().set_trap(Some(Trap::Transfer(order)));
        tokio::select! {
            biased;
            () = self.until_caught() => Ok(()),
            () = tests => Err(Error::Inconclusive("the tests did not repeat their requests".to_owned())),
        }
    }

    /// Looks in each millisecond, so that a stop follows at once.
    async fn until_caught(&self) {
        while !self.wire.tape().has_caught {
            sleep(Duration::from_millis(1)).await;
        }
    }

    /// Holds the tests, with their clock, until the nodes have recovered. Their connections break even if no node stops.
    async fn restart_under_tests(&self, answer: usize, nodes: &[usize], wait: Duration) -> Result<(), Error> {
        let answer = self.suite.answers[answer];
        let mut tests = pin!(self.run_tests());
        self.run_tests_until(answer.order, &mut tests).await?;

        let last = self.suite.exchanges.iter().find(|exchange| exchange.answered.order == answer.order);
        let words = last
            .map_or("an answer".to_owned(), |last| format!("the answer {} to {}", last.response.status, last.route()));
        self.tell(answer.host, format!("read {words}, and the test was held with its clock"));

        let began = self.recorder.now();
        self.simulation.hold_clock(answer.host, true);
        self.restart(nodes).await?;
        sleep(wait).await;

        self.simulation.hold_clock(answer.host, false);
        self.simulation.reset_connections(answer.host);
        self.tester.extend_limits(Duration::from_nanos(self.recorder.now() - began));
        self.wire.tape().frozen = None;
        self.tell(answer.host, "let the test continue".to_owned());

        tests.await;
        self.notes.outcome.borrow_mut().mishaps = self.mishaps();
        Ok(())
    }

    fn mishaps(&self) -> Mishaps {
        let tape = self.wire.tape();
        let connections = tape.connections.iter().filter(|connection| connection.is_of_test);
        let statuses = Suite::read(&tape).exchanges.into_iter().map(|exchange| exchange.response.status);

        Mishaps {
            connections: connections.map(Connection::is_broken).collect(),
            requests: statuses.map(|status| is_turned_away(status) || status >= 500).collect(),
            is_partial: tape.is_full(),
        }
    }

    /// Kills these nodes at once, and waits until they are ready again.
    async fn restart(&self, nodes: &[usize]) -> Result<(), Error> {
        if nodes.is_empty() {
            return Ok(());
        }

        let began = self.recorder.now();
        let frozen = self.wire.tape().frozen;
        self.servers.kill(nodes);
        if frozen.is_some_and(|host| nodes.contains(&host)) {
            self.simulation.abandon_hold();
        }

        let targets = Vec::from_iter(nodes.iter().map(|node| self.recorder.nodes[*node].clone()));
        self.notes.stops.borrow_mut().push(FaultRecord {
            id: 0,
            kind: Kind::Kill.name().to_owned(),
            description: targets.join(" "),
            targets,
            began: Some(began),
            ended: None,
            effects: BTreeMap::from([("processes killed".to_owned(), nodes.len() as u64)]),
            operations: 0,
        });

        if let Err(problem) = self.servers.recover(nodes).await {
            return self.fail_to_recover(problem).await;
        }
        if let Some(stop) = self.notes.stops.borrow_mut().last_mut() {
            stop.ended = Some(self.recorder.now());
        }
        Ok(())
    }

    /// Ends the run with a failure, unless the simulation may be to blame.
    async fn fail_to_recover(&self, problem: Error) -> Result<(), Error> {
        if self.servers.suspect_gap().is_some() {
            return Err(problem);
        }

        let reason = format!("{} is not ready", self.servers.unready_role().unwrap_or("a node"));
        self.recorder.fail(NO_RECOVERY, None, problem.to_string(), reason);
        std::future::pending().await
    }

    /// Adds a moment to the story of the run.
    fn tell(&self, host: usize, words: String) {
        self.recorder.emit_text(host, PROBE_STEP, "message", self.recorder.secrets.mask(&words));
    }

    fn note_operation(&self, process: u32, event_type: EventType, function: &str, value: &str) {
        let event = Event {
            index: None,
            time: Some(self.recorder.now()),
            process: Process::Client(process),
            event_type,
            function: function.to_owned(),
            key: None,
            value: if value.is_empty() { Value::Nil } else { Value::text(value) },
            error: None,
        };
        self.recorder.clients.history.borrow_mut().push(event).expect("a process has one operation at a time");
    }
}
