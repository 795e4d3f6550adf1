//! The start of a test command as a step of a plan, also among the operations of any other workload.

use serde::{Deserialize, Serialize};
use shakedown_checkers::Value;
use shakedown_simulator::plan::{Plan, PlanError};
use shakedown_simulator::run::clients::Step;
use shakedown_simulator::run::untyped::{AnyClient, Contact, Planned};
use shakedown_system::Local;
use shakedown_workloads::{FinalRead, Invocation, Outcome, Reader, interned};

use super::session::Session;

/// The workload of a system file that has tests, and no client.
pub(crate) const TESTS: &str = "tests";

#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Start {
    pub test: String,
    /// It also chooses the node whose address the command gets.
    pub seed: u32,
}

impl Start {
    pub(crate) fn from_step(step: &shakedown_simulator::plan::Step) -> Option<Start> {
        step.operation.get("test")?;
        Start::deserialize(&step.operation).ok()
    }

    /// Changes the seed, so that it chooses this one of the nodes that serve.
    pub(crate) fn at_node(self, node: usize, serving: usize) -> Start {
        Start { seed: self.seed - self.seed % serving as u32 + node as u32, ..self }
    }

    pub(crate) fn invocation(&self) -> Invocation {
        Invocation {
            function: interned(&format!("test:{}", self.test)),
            key: None,
            value: Value::Int(self.seed.into()),
        }
    }
}

/// A start beside the operations of a client. Their checkers must not see it.
struct Aside(Start);

type Steps = Result<Vec<Vec<Step>>, PlanError>;

/// Decodes the steps of a plan. `decode` gets it without the starts.
pub(crate) fn with_starts(plan: &Plan, decode: fn(&Plan) -> Steps) -> Steps {
    if plan.clients.iter().flat_map(|client| &client.operations).all(|step| Start::from_step(step).is_none()) {
        return decode(plan);
    }

    let mut without = plan.clone();
    without.clients.iter_mut().for_each(|client| client.operations.retain(|step| Start::from_step(step).is_none()));

    let mut all = decode(&without)?;
    for (steps, client) in all.iter_mut().zip(&plan.clients) {
        for (position, step) in client.operations.iter().enumerate() {
            if let Some(start) = Start::from_step(step) {
                steps.insert(position, Step { after_ms: step.after_ms, at: None, operation: Box::new(Aside(start)) });
            }
        }
    }
    Ok(all)
}

/// A client that also performs the starts of [`with_starts`].
pub(crate) struct Starting {
    client: Box<dyn AnyClient>,
    session: Session,
    /// The chosen step, if it is a start.
    start: Option<Start>,
}

impl Starting {
    pub(crate) fn new(client: Box<dyn AnyClient>, session: Session) -> Starting {
        Starting { client, session, start: None }
    }
}

impl AnyClient for Starting {
    fn has_open_load(&self) -> bool {
        self.client.has_open_load()
    }

    fn setup(&self) -> Vec<Planned> {
        self.client.setup()
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Planned> {
        self.client.probe(client, attempt)
    }

    fn overwrite(&self, planned: &Planned, value: i64) -> Option<Planned> {
        self.client.overwrite(planned, value)
    }

    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Planned>> {
        self.client.last_look(client, clients, nodes)
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Planned>> {
        self.client.reads_of_round(reader)
    }

    fn open_session(&mut self) {
        self.client.open_session();
    }

    fn is_aside(&self, planned: &Planned) -> bool {
        planned.is::<Aside>()
    }

    fn resolve(&mut self, planned: &Planned) -> Invocation {
        self.start = planned.downcast_ref().map(|Aside(start)| start.clone());
        match &self.start {
            Some(start) => start.invocation(),
            None => self.client.resolve(planned),
        }
    }

    fn invoke<'a>(&'a mut self, contact: Contact<'a>) -> Local<'a, Outcome<Value>> {
        match &self.start {
            Some(start) => self.session.transport.run_test(self.session.client, start),
            None => self.client.invoke(contact),
        }
    }
}
