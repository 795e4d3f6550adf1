//! Connects the engine's clients to real nodes: a workload turns its operations into requests, and a [`Transport`]
//! carries them.

use std::ops::Range;
use std::rc::Rc;

use serde::Deserialize;
use serde_json::Value as Json;
use shakedown_checkers::{History, Value};
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::run::clients::{Attempt, ClientRun, Step, steps_of};
use shakedown_simulator::run::untyped::{AnyClient, Planned, any_client};
use shakedown_simulator::search::programs::Programs;
use shakedown_simulator::search::{Profile, Scenario, operations_stream};
use shakedown_simulator::simulation::chance::Seed;
use shakedown_system::{Local, SystemInfo};
use shakedown_workloads::{Invoke, Outcome, Workload};

use crate::error::{Error, ProtocolError};
use crate::protocol::bodies::{self, Body};
use crate::protocol::starts::{Start, Starting, TESTS, with_starts};

/// Carries the requests of clients to the nodes.
pub(crate) trait Transport {
    /// Sends a request for a client, to the given node or else its own. Passes the reply to `accept`, and aborts the
    /// run if that refuses it.
    fn call<'a>(
        &'a self,
        client: u32,
        node: Option<&'a str>,
        request: &'a Json,
        accept: Accept<'a>,
    ) -> Local<'a, Result<(), NoReply>>;

    /// Runs a command of the user's tests to its end.
    fn run_test<'a>(&'a self, _client: u32, _start: &'a Start) -> Local<'a, Outcome<Value>> {
        Box::pin(async { Outcome::Fail("only a system file has tests".to_owned()) })
    }

    /// Waits while a fault pauses the client.
    fn unpaused(&self, _client: u32) -> Local<'_, ()> {
        Box::pin(async {})
    }

    /// Waits until no fault is active, and some seconds more, in a run whose faults may last for minutes.
    fn after_long_faults(&self) -> Local<'_, ()> {
        Box::pin(async {})
    }
}

pub(crate) type Accept<'a> = &'a mut dyn FnMut(&Json) -> Result<(), ProtocolError>;

/// The reason why a request has no acceptable reply, with the text for the history.
pub(crate) enum NoReply {
    NotSent(&'static str),
    TimedOut(String),
    /// A mistake of the program has ended the run.
    Aborted(&'static str),
}

/// The connection of one client.
#[derive(Clone)]
pub(crate) struct Session {
    pub transport: Rc<dyn Transport>,
    pub client: u32,
}

impl Session {
    /// Sends a request. `read` returns the outcome that a reply stands for, or what is wrong with the reply.
    pub(crate) async fn call<T>(
        &self,
        node: Option<&str>,
        request: &Json,
        read: &dyn Fn(&Json) -> Result<Outcome<T>, ProtocolError>,
    ) -> Outcome<T> {
        let mut outcome = None;
        let called = self
            .transport
            .call(self.client, node, request, &mut |reply| {
                outcome = Some(read(reply)?);
                Ok(())
            })
            .await;

        match called {
            Ok(()) => outcome.expect("the reply was accepted"),
            Err(NoReply::NotSent(reason)) => Outcome::Fail(reason.to_owned()),
            Err(NoReply::TimedOut(reason)) => bodies::failure(bodies::TIMEOUT, reason, request),
            Err(NoReply::Aborted(reason)) => Outcome::Info(reason.to_owned()),
        }
    }
}

/// A workload that real nodes can serve.
pub(crate) trait Served: Workload {
    async fn perform(&self, session: &Session, node: Option<&str>, operation: &Self::Operation)
    -> Outcome<Self::Value>;

    /// Called before each round of final reads at these nodes.
    fn begin_round(&self, _nodes: &[String]) {}

    /// Makes one attempt at the first of the final reads that are left at a node.
    async fn read(&self, client: &mut ClientRun, reads: &[Planned], node: Option<&str>) -> Attempt {
        Attempt::single(client, reads, node).await
    }

    /// True if the last round of final reads has met background work that is not finished.
    fn has_open_work(&self) -> bool {
        false
    }

    /// True if that round breaks a rule of the user's.
    fn breaks_final_rule(&self) -> bool {
        false
    }

    /// The workload for one plan or one run of a mode.
    fn in_mode(&self, _mode: &str) -> Self {
        self.clone()
    }

    /// The workload for a plan in which these tests are repeated.
    fn with_tests(self, _tests: &[String]) -> Self {
        self
    }

    /// The first mistake of a program that draws or judges for the workload.
    fn mistake(&self) -> Option<String> {
        None
    }

    /// The `sometimes` rules that a history has reached.
    fn reached(&self, _history: &History) -> Vec<&'static str> {
        Vec::new()
    }
}

/// Workloads in which each operation is one request.
impl<W: Workload<Operation: Body<Result = W::Value>>> Served for W {
    async fn perform(&self, session: &Session, node: Option<&str>, operation: &W::Operation) -> Outcome<W::Value> {
        let request = operation.request();
        session.call(node, &request, &|reply| bodies::outcome(operation, &request, reply)).await
    }
}

/// A [`Served`] workload without its types, so that the driver is compiled once.
pub(crate) trait Clients: Send + Sync {
    /// See [`Scenario::draw`].
    fn plan_of_scenario(&self, scenario: &Scenario, seed: u64, system: &SystemInfo) -> Plan;

    /// See [`Programs::draw`].
    fn fill_by_search(&self, programs: &Programs, plan: &mut Plan, scenario: &Scenario);

    fn steps(&self, plan: &Plan) -> Result<Vec<Vec<Step>>, PlanError>;

    /// The operations that a seed gives a client at these positions.
    fn draw(&self, seed: u64, client: u32, clients: u32, positions: Range<usize>) -> Vec<Json>;

    /// Decodes an operation of [`Clients::draw`].
    fn decode(&self, operation: Json) -> Planned;

    fn open(&self, session: Session) -> Box<dyn AnyClient>;

    fn has_setup(&self) -> bool;

    /// Fails after a [`Served::mistake`].
    fn check(&self) -> Result<(), Error>;

    /// See [`Served::begin_round`].
    fn begin_round(&self, nodes: &[String]);

    /// See [`Served::has_open_work`].
    fn has_open_work(&self) -> bool;

    /// See [`Served::breaks_final_rule`].
    fn breaks_final_rule(&self) -> bool;

    /// See [`Served::read`].
    fn read<'a>(&'a self, client: &'a mut ClientRun, reads: &'a [Planned], node: Option<&'a str>)
    -> Local<'a, Attempt>;
}

impl<W: Served> Clients for W {
    fn plan_of_scenario(&self, scenario: &Scenario, seed: u64, system: &SystemInfo) -> Plan {
        scenario.draw(self, seed, system, &Profile::default())
    }

    fn fill_by_search(&self, programs: &Programs, plan: &mut Plan, scenario: &Scenario) {
        programs.draw(plan, scenario, self);
    }

    fn steps(&self, plan: &Plan) -> Result<Vec<Vec<Step>>, PlanError> {
        if self.name() == TESTS { steps_of::<W>(plan) } else { with_starts(plan, steps_of::<W>) }
    }

    fn draw(&self, seed: u64, client: u32, clients: u32, positions: Range<usize>) -> Vec<Json> {
        let all = self.plan(client, clients, positions.end, &mut operations_stream(Seed(seed), client));
        all.iter().skip(positions.start).map(|operation| serde_json::json!(operation)).collect()
    }

    fn has_setup(&self) -> bool {
        !self.setup().is_empty()
    }

    fn check(&self) -> Result<(), Error> {
        self.mistake().map_or(Ok(()), |mistake| Err(Error::Program(mistake)))
    }

    fn decode(&self, operation: Json) -> Planned {
        Box::new(W::Planned::deserialize(&operation).expect("the workload has drawn the operation"))
    }

    fn open(&self, session: Session) -> Box<dyn AnyClient> {
        let caller = Caller { workload: self.clone(), session: session.clone() };
        Box::new(Starting::new(any_client(self.clone(), Box::new(move || caller.clone())), session))
    }

    fn begin_round(&self, nodes: &[String]) {
        Served::begin_round(self, nodes);
    }

    fn has_open_work(&self) -> bool {
        Served::has_open_work(self)
    }

    fn breaks_final_rule(&self) -> bool {
        Served::breaks_final_rule(self)
    }

    fn read<'a>(
        &'a self,
        client: &'a mut ClientRun,
        reads: &'a [Planned],
        node: Option<&'a str>,
    ) -> Local<'a, Attempt> {
        Box::pin(Served::read(self, client, reads, node))
    }
}

#[derive(Clone)]
struct Caller<W> {
    workload: W,
    session: Session,
}

impl<W: Served> Invoke<W> for Caller<W> {
    async fn invoke(&mut self, operation: &W::Operation) -> Outcome<W::Value> {
        self.workload.perform(&self.session, None, operation).await
    }

    async fn invoke_at(&mut self, node: &str, operation: &W::Operation) -> Outcome<W::Value> {
        self.workload.perform(&self.session, Some(node), operation).await
    }
}
