//! Hides the types of system, client and workload behind trait objects. The runner is therefore compiled once, instead
//! of once for each pair.

use std::any::Any;
use std::rc::Rc;

use shakedown_checkers::Value;
use shakedown_system::{Client, Command, Failure, Invariant, Local, Node, Recovery, System, WholeMessage};
use shakedown_workloads::{FinalRead, Invocation, Invoke, Outcome, Reader, Workload};

use crate::simulation::host::current::current_operation;

/// A planned operation of any workload.
pub type Planned = Box<dyn Any>;

/// The parts of [`System`] that a run needs.
pub trait Cluster {
    /// See [`System::node`].
    fn node(&self, node: Node) -> Local<'static, Result<(), Failure>>;
    /// True if the system has an operator interface.
    fn has_operator(&self) -> bool;
    /// True if the system may stop answering and still be correct.
    fn may_block(&self) -> bool;
    /// See [`Properties::stand_ins`](shakedown_system::Properties::stand_ins).
    fn stand_ins(&self) -> Vec<String>;
    /// See [`Properties::versions`](shakedown_system::Properties::versions).
    fn versions(&self) -> u32;
    /// See [`Properties::shares_runtime`](shakedown_system::Properties::shares_runtime).
    fn shares_runtime(&self) -> bool;
    /// See [`System::operate`].
    fn operate(&self, client: Client, command: Command) -> Local<'static, Result<(), Failure>>;
    /// See [`System::message_kind`].
    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str>;
    /// See [`System::describe_message`].
    fn whole_message(&self, datagram: &[u8], nodes: &[String]) -> Option<WholeMessage>;
    /// See [`System::invariants`].
    fn invariants(&self) -> Vec<Box<dyn Invariant>>;
}

impl<S: System> Cluster for S {
    fn node(&self, node: Node) -> Local<'static, Result<(), Failure>> {
        Box::pin(System::node(self, node))
    }

    fn has_operator(&self) -> bool {
        !self.properties().operator.is_empty()
    }

    fn may_block(&self) -> bool {
        self.properties().recovery == Recovery::Never
    }

    fn stand_ins(&self) -> Vec<String> {
        self.properties().stand_ins
    }

    fn versions(&self) -> u32 {
        self.properties().versions
    }

    fn shares_runtime(&self) -> bool {
        self.properties().shares_runtime
    }

    fn operate(&self, client: Client, command: Command) -> Local<'static, Result<(), Failure>> {
        Box::pin(System::operate(self, client, command))
    }

    fn message_kind(&self, datagram: &[u8]) -> Option<&'static str> {
        System::message_kind(self, datagram)
    }

    fn whole_message(&self, datagram: &[u8], nodes: &[String]) -> Option<WholeMessage> {
        System::whole_message(self, datagram, nodes)
    }

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        System::invariants(self)
    }
}

/// The node at which a client begins an operation.
#[derive(Clone, Copy)]
pub enum Contact<'a> {
    /// The client chooses.
    Any,
    /// This node first, for an ordinary operation.
    First(&'a str),
    /// This replica, for a final read of its state.
    Replica(&'a str),
}

/// A client of a run: a client of the system, together with the state of its workload.
pub trait AnyClient {
    /// True if operations arrive at planned times, see [`Workload::open_load`].
    fn has_open_load(&self) -> bool;
    /// See [`Workload::setup`].
    fn setup(&self) -> Vec<Planned>;
    /// See [`Workload::probe`].
    fn probe(&self, client: u32, attempt: u32) -> Vec<Planned>;
    /// See [`Workload::overwrite`].
    fn overwrite(&self, planned: &Planned, value: i64) -> Option<Planned>;
    /// See [`Workload::last_look`].
    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Planned>>;
    /// See [`Workload::reads_of_round`].
    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Planned>>;
    /// Opens a new session: replaces the client of the system and clears the state of the workload.
    fn open_session(&mut self);
    /// True for a step that is no operation of the workload. The history has only a note of it, which no checker reads.
    fn is_aside(&self, _planned: &Planned) -> bool {
        false
    }
    /// Chooses the next operation. Returns its form in the history.
    fn resolve(&mut self, planned: &Planned) -> Invocation;
    /// Invokes the chosen operation. Returns the outcome as recorded in the history.
    fn invoke<'a>(&'a mut self, contact: Contact<'a>) -> Local<'a, Outcome<Value>>;
}

/// Creates a client of a run. The argument creates contexts for clients of the system.
pub type Begin = Rc<dyn Fn(Box<dyn Fn() -> Client>) -> Box<dyn AnyClient>>;

/// Returns a function that creates clients for this system and workload.
pub(crate) fn client_factory<S, W>(system: Rc<S>, workload: W) -> Begin
where
    S: System,
    W: Workload,
    S::Client: Invoke<W>,
{
    Rc::new(move |context| {
        let system = Rc::clone(&system);
        any_client(workload.clone(), Box::new(move || system.client(context())))
    })
}

/// Creates a client of a run. `connect` opens each of its sessions.
pub fn any_client<C: Invoke<W> + 'static, W: Workload>(workload: W, connect: Box<dyn Fn() -> C>) -> Box<dyn AnyClient> {
    Box::new(TypedClient { workload, client: connect(), connect, memory: W::Memory::default(), operation: None })
}

struct TypedClient<C, W: Workload> {
    workload: W,
    connect: Box<dyn Fn() -> C>,
    client: C,
    memory: W::Memory,
    operation: Option<W::Operation>,
}

fn untyped<P: 'static>(planned: Vec<P>) -> Vec<Planned> {
    planned.into_iter().map(|planned| Box::new(planned) as Planned).collect()
}

fn untyped_reads<P: 'static>(reads: Vec<FinalRead<P>>) -> Vec<FinalRead<Planned>> {
    reads.into_iter().map(|read| FinalRead { operation: Box::new(read.operation) as Planned, at: read.at }).collect()
}

impl<C: Invoke<W>, W: Workload> AnyClient for TypedClient<C, W> {
    fn has_open_load(&self) -> bool {
        self.workload.open_load().is_some()
    }

    fn setup(&self) -> Vec<Planned> {
        untyped(self.workload.setup())
    }

    fn probe(&self, client: u32, attempt: u32) -> Vec<Planned> {
        untyped(self.workload.probe(client, attempt))
    }

    fn overwrite(&self, planned: &Planned, value: i64) -> Option<Planned> {
        Some(Box::new(self.workload.overwrite(planned.downcast_ref()?, value)?))
    }

    fn last_look(&self, client: u32, clients: u32, nodes: &[String]) -> Vec<FinalRead<Planned>> {
        untyped_reads(self.workload.last_look(client, clients, nodes))
    }

    fn reads_of_round(&self, reader: Reader<'_>) -> Vec<FinalRead<Planned>> {
        untyped_reads(self.workload.reads_of_round(reader))
    }

    fn open_session(&mut self) {
        (self.client, self.memory) = ((self.connect)(), W::Memory::default());
    }

    fn resolve(&mut self, planned: &Planned) -> Invocation {
        let planned = planned.downcast_ref::<W::Planned>().expect("the operation belongs to this workload");
        let operation = W::resolve(planned, &self.memory);
        W::invocation(self.operation.insert(operation))
    }

    fn invoke<'a>(&'a mut self, contact: Contact<'a>) -> Local<'a, Outcome<Value>> {
        Box::pin(async move {
            let operation = self.operation.as_ref().expect("an operation is resolved before it is invoked");
            let index = current_operation().unwrap_or_default();
            self.workload.witness(index, operation, None);
            let outcome = match contact {
                Contact::First(node) => self.client.invoke_at(node, operation).await,
                Contact::Replica(node) => self.client.read_replica(node, operation).await,
                Contact::Any => self.client.invoke(operation).await,
            };
            W::remember(&mut self.memory, operation, &outcome);
            let recorded = match &outcome {
                Outcome::Ok(value) => Outcome::Ok(W::completion(operation, value)),
                Outcome::Fail(why) => Outcome::Fail(why.clone()),
                Outcome::Info(why) => Outcome::Info(why.clone()),
            };
            self.workload.witness(index, operation, Some(outcome));
            recorded
        })
    }
}
