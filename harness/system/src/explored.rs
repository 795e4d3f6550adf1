//! Systems as pure state machines, for `shakedown explore`. Implement [`Explored`] to try every order of messages
//! instead of a random sample.

use std::any::Any;
use std::hash::Hash;
use std::rc::Rc;
use std::time::Duration;

use shakedown_workloads::{Outcome, Workload};

/// A sender or receiver of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Party {
    /// A node, by its index in the cluster.
    Node(u8),
    /// A client, by its number, from 0.
    Client(u8),
}

/// The clock readings of a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Clocks {
    /// The monotonic time since the machine started.
    pub monotonic: Duration,
    /// The wall-clock time.
    pub wall: Duration,
}

/// The event that a step handles.
#[derive(Clone, Copy, Debug)]
pub enum Input<'a, M> {
    /// A message from this sender.
    Message(Party, &'a M),
    /// The requested deadline has passed.
    Timer,
}

/// The parameters of a starting process.
#[derive(Clone, Copy, Debug)]
pub struct Begin {
    /// The index of the node.
    pub node: u8,
    /// The number of nodes in the cluster.
    pub nodes: u8,
    /// The number of this start of the node, from 1.
    pub start: u32,
    /// The seed of the process's random choices.
    pub seed: u64,
    /// The clock readings at the start.
    pub clocks: Clocks,
}

/// The messages sent in a step, in order.
pub type Messages<M> = Vec<(Party, M)>;

/// The outcome of an operation of workload `W`.
pub type Ended<W> = Outcome<<W as Workload>::Value>;

/// What a system's proof remembers of the steps that led to a state of the cluster.
#[derive(Clone, Default)]
pub struct Ledger {
    pub facts: Option<Rc<dyn Any>>,
    /// The first violation.
    pub broken: Option<String>,
}

/// A system whose nodes and clients are pure state machines. Writes must be durable before any message that depends on
/// them is sent. A crash during a step is then equivalent to a crash before it, or to a crash after it with its
/// messages lost.
pub trait Explored {
    /// The workload that clients run.
    type Workload: Workload;
    /// The state of a node: its process and its disk.
    type Node: Clone + Hash;
    /// The state of a client.
    type Client: Clone + Hash;
    /// A message between nodes and clients.
    type Message: Clone + Hash;

    /// Returns the workload, with few enough objects that a handful of operations conflict.
    fn workload(&self) -> Self::Workload;

    /// Returns the possible next operations of a client that has completed `done` operations.
    fn operations(&self, client: u8, done: u8) -> Vec<<Self::Workload as Workload>::Planned>;

    /// Starts a node's process. `disk` is the earlier state from which it recovers, or `None` for an empty disk.
    fn begin(&self, begin: Begin, disk: Option<&Self::Node>, sent: &mut Messages<Self::Message>) -> Self::Node;

    /// Performs one step of a node.
    fn step(
        &self,
        node: &mut Self::Node,
        input: Input<'_, Self::Message>,
        clocks: Clocks,
        sent: &mut Messages<Self::Message>,
    );

    /// Like [`Explored::begin`], and judges the start.
    fn judged_begin(
        &self,
        begin: Begin,
        disk: Option<&Self::Node>,
        sent: &mut Messages<Self::Message>,
        _ledger: &mut Ledger,
    ) -> Self::Node {
        self.begin(begin, disk, sent)
    }

    /// Like [`Explored::step`], and judges the step.
    fn judged_step(
        &self,
        node: &mut Self::Node,
        input: Input<'_, Self::Message>,
        clocks: Clocks,
        sent: &mut Messages<Self::Message>,
        _ledger: &mut Ledger,
    ) {
        self.step(node, input, clocks, sent);
    }

    /// The monotonic time at which the node's next [`Input::Timer`] is due.
    fn deadline(&self, node: &Self::Node) -> Duration;

    /// Creates a client. Its number also selects the node that it contacts first.
    fn client(&self, client: u8, nodes: u8) -> Self::Client;

    /// Returns false for a node that no client contacts first, such as a witness.
    fn serves_clients(&self, node: u8, nodes: u8) -> bool {
        let _ = (node, nodes);
        true
    }

    /// Returns true if, in ordinary runs, clients choose their first node differently from [`Explored::client`], for
    /// instance at random. The plan of a counterexample then names the node for each operation.
    fn must_name_nodes(&self) -> bool {
        false
    }

    /// Starts an operation on a client. Returns the outcome if it is already known.
    fn invoke(
        &self,
        client: &mut Self::Client,
        operation: &<Self::Workload as Workload>::Operation,
        clocks: Clocks,
        sent: &mut Messages<Self::Message>,
    ) -> Option<Ended<Self::Workload>>;

    /// Performs one step of a waiting client. Returns the outcome if the operation is complete.
    fn answer(
        &self,
        client: &mut Self::Client,
        input: Input<'_, Self::Message>,
        clocks: Clocks,
        sent: &mut Messages<Self::Message>,
    ) -> Option<Ended<Self::Workload>>;

    /// The time at which the next [`Input::Timer`] of a waiting client is due.
    fn patience(&self, client: &Self::Client) -> Duration;

    /// The kind of a message, as used in the names of faults.
    fn kind(&self, message: &Self::Message) -> &'static str;

    /// The operator's request to hand the leadership to a node, if the system has one. All nodes receive it.
    fn transfer_request(&self, to: u8) -> Option<Self::Message> {
        let _ = to;
        None
    }

    /// The index up to which a node knows a replicated log to be committed. After a lost disk, all nodes must reach the
    /// same index.
    fn committed(&self, node: &Self::Node) -> u64 {
        let _ = node;
        0
    }

    /// Checks the joint state of all nodes. Returns a description of the violation, if there is one.
    fn broken(&self, nodes: &[&Self::Node]) -> Option<String> {
        let _ = nodes;
        None
    }

    /// Like [`Explored::broken`], for rules that hold only among the nodes that are neither paused nor down.
    fn broken_among_running(&self, running: &[&Self::Node]) -> Option<String> {
        let _ = running;
        None
    }
}
