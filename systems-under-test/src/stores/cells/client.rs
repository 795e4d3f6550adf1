//! The client of the store: connects a [`Caller`] to the network and implements the workloads.

use std::sync::Arc;

use shakedown_workloads::{
    Cart, CartOperation, Comments, Counter, CounterOperation, Invoke, Kv, KvOperation, Outcome, Registers,
    RegistersOperation, Set, SetOperation, Workload,
};

use crate::clients::route::Route;
use crate::consensus::raft::NodeId;
use crate::runtime::link::{Link, Parted};
use crate::runtime::tuning::Retries;
use crate::stores::store::client::map;
use crate::system::{self, Address};

use super::Holds;
use super::call::{self, ATTEMPT, Call, Caller, Step};
use super::cell::Value;
use super::message::{Ask, CellAnswer, Reply, Request};

/// The port on which nodes listen.
pub const PORT: u16 = 7000;

/// The packets of a store.
pub trait CellPacket: Parted {
    /// Wraps a client's request.
    fn request(request: Request) -> Self;

    /// Returns the reply to a client, if this is one.
    fn into_reply(self) -> Option<Reply>;
}

/// The settings of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Options {
    /// The data type of the keys.
    pub holds: Holds,
    /// True if the reads at the end show only the copy of the node that is asked.
    pub reads_one_copy: bool,
    /// True if the client never asks another node than its home.
    pub stays_home: bool,
}

/// A client of the store.
pub struct CellClient<P> {
    context: system::Client,
    options: Options,
    link: Option<Link<P>>,
    caller: Caller,
}

impl<P: CellPacket> CellClient<P> {
    /// Creates a client that has not contacted any node.
    pub fn new(context: system::Client, options: Options) -> CellClient<P> {
        let nodes = context.cluster.len();
        let home = (context.number as usize % nodes) as NodeId;
        let choices = if options.stays_home { 1 } else { nodes as u8 };
        let caller = Caller::new((context.number, context.session), home, choices, options.holds)
            .with_route(Route::from_client(&context));
        CellClient { context, options, link: None, caller }
    }

    /// Performs an operation. If another write came first, it starts again with the new value.
    async fn call(&mut self, call: Call) -> Outcome<Vec<Value>> {
        self.caller.retries = Retries::current(self.context.terms());

        let until = self.context.clock.now() + self.caller.retries.patience(call::PATIENCE);
        for _ in 0..self.caller.retries.conflicts() {
            match self.attempt(call).await {
                Outcome::Fail(why) if why == call::CONFLICT && self.context.clock.now() < until => {}
                outcome => return outcome,
            }
        }
        Outcome::Fail(call::CONFLICT.to_owned())
    }

    async fn attempt(&mut self, call: Call) -> Outcome<Vec<Value>> {
        if self.link.is_none() {
            self.link = self.context.bind(0).ok().map(Link::new);
        }
        let Some(link) = &mut self.link else { return Outcome::Fail("no port is free".to_owned()) };
        let timeout = self.caller.retries.timeout(ATTEMPT);
        let mut step = self.caller.begin(call, self.context.clock.now());
        loop {
            let (node, request) = match step {
                Step::Send(node, request) => (node, request),
                Step::Done(outcome) => return outcome,
            };
            let began = self.context.clock.now().as_micros() as u64;
            let (key, is_write) = (request.key, matches!(request.ask, Ask::Change(..)));
            let to = Address { host: Arc::clone(&self.context.cluster[usize::from(node)]), port: PORT };
            link.send(&to, &P::request(request));
            let (caller, clock, chance) = (&mut self.caller, &self.context.clock, &self.context.chance);
            let answered = async {
                loop {
                    if let Some(reply) = link.receive().await.1.into_reply()
                        && let Some(step) = caller.reply(&reply, clock.now(), || chance.next_u64())
                    {
                        return (reply, step);
                    }
                }
            };
            let answered = tokio::select! {
                biased;
                answered = answered => Some(answered),
                () = clock.sleep(timeout) => None,
            };
            step = match answered {
                Some((reply, step)) => {
                    report_answer(&self.context, self.options.holds, (key, is_write, began), &reply);
                    step
                }
                None => self.caller.timeout(clock.now(), || chance.next_u64()),
            };
            if self.caller.home() != node {
                tracing::info!(event = "client-switched-nodes");
            }
        }
    }

    /// Lets every third client switch to another node now and then, so that the guarantees of a session are also tested
    /// across nodes. A client with a route stays at its near node.
    fn maybe_switch_node(&mut self) {
        let chance = &self.context.chance;
        let roams = self.context.route().is_none() && self.context.number % 3 == 2;
        if roams && chance.next_u64().is_multiple_of(4) && self.caller.can_switch() {
            self.caller.switch_node(|| chance.next_u64());
            tracing::info!(event = "client-switched-nodes");
        }
    }

    /// Sends future requests to this node.
    fn prefer_node(&mut self, node: &str) {
        if let Some(node) = self.context.cluster.iter().position(|known| **known == *node) {
            self.caller.ask_at(node as NodeId);
        }
    }
}

/// Records which node answered and, for registers, the version. The [staleness](crate::stores::quorum_cache::staleness) of reads
/// is measured from these events.
fn report_answer(client: &system::Client, holds: Holds, (key, is_write, began): (u32, bool, u64), reply: &Reply) {
    let node = &*client.cluster[usize::from(reply.node)];
    let version = match &reply.answer {
        CellAnswer::Done(stamp) => stamp.map_or(0, |stamp| stamp.time),
        CellAnswer::Found { stamp, collected, .. } => stamp.map_or(*collected, |stamp| stamp.time),
        _ => return,
    };
    if holds == Holds::Register {
        let (write, ended) = (u64::from(is_write), client.clock.now().as_micros() as u64);
        // The key has no value. The version is that of the last collected tombstone, perhaps of another key.
        let collected = matches!(reply.answer, CellAnswer::Found { stamp: None, collected: 1.., .. }).then_some(1_u64);
        tracing::info!(event = "answered", node, key, version, write, began, ended, collected);
    } else {
        tracing::info!(event = "answered", node);
    }
}

/// The translation of a workload's operations and values.
trait IntoCall {
    type Value;

    fn call(&self, local: bool) -> Call;
    fn value(values: Vec<Value>) -> Self::Value;
}

impl IntoCall for KvOperation {
    type Value = Option<i64>;

    fn call(&self, local: bool) -> Call {
        match *self {
            KvOperation::Read { key } => Call::Read { key, local },
            KvOperation::Write { key, value } => Call::Write { key, value: Some(value) },
            KvOperation::Cas { key, expected, new } => Call::Cas { key, expected, new },
        }
    }

    fn value(values: Vec<Value>) -> Option<i64> {
        call::number(&values)
    }
}

impl IntoCall for RegistersOperation {
    type Value = Option<i64>;

    fn call(&self, local: bool) -> Call {
        match *self {
            RegistersOperation::Read { key } => Call::Read { key, local },
            RegistersOperation::Write { key, value } => Call::Write { key, value: Some(value) },
            RegistersOperation::Delete { key } => Call::Write { key, value: None },
        }
    }

    fn value(values: Vec<Value>) -> Option<i64> {
        call::number(&values)
    }
}

impl IntoCall for CounterOperation {
    type Value = i64;

    fn call(&self, local: bool) -> Call {
        match *self {
            CounterOperation::Read { key } => Call::Read { key, local },
            CounterOperation::Add { key, amount } => Call::Count { key, by: amount },
        }
    }

    fn value(values: Vec<Value>) -> i64 {
        call::number(&values).unwrap_or_default()
    }
}

impl IntoCall for SetOperation {
    type Value = Vec<i64>;

    fn call(&self, local: bool) -> Call {
        match *self {
            SetOperation::Read => Call::Read { key: 0, local },
            SetOperation::Add { element } => Call::Insert { key: 0, element },
        }
    }

    fn value(values: Vec<Value>) -> Vec<i64> {
        call::elements(&values)
    }
}

impl IntoCall for CartOperation {
    type Value = Vec<i64>;

    fn call(&self, local: bool) -> Call {
        match *self {
            CartOperation::Read { cart: key } => Call::Read { key, local },
            CartOperation::Add { cart: key, item: element } => Call::Insert { key, element },
            CartOperation::Remove { cart: key, item: element } => Call::Remove { key, element },
        }
    }

    fn value(values: Vec<Value>) -> Vec<i64> {
        call::elements(&values)
    }
}

/// Converts the value of an outcome to that of the workload.
fn outcome<O: IntoCall>(outcome: Outcome<Vec<Value>>) -> Outcome<O::Value> {
    map(outcome, O::value)
}

macro_rules! serves {
    ($($workload:ty, $operation:ty;)*) => {$(
        impl<P: CellPacket> Invoke<$workload> for CellClient<P> {
            async fn invoke(&mut self, operation: &$operation) -> Outcome<<$workload as Workload>::Value> {
                self.maybe_switch_node();
                outcome::<$operation>(self.call(operation.call(false)).await)
            }

            async fn invoke_at(&mut self, node: &str, operation: &$operation) -> Outcome<<$workload as Workload>::Value> {
                self.prefer_node(node);
                outcome::<$operation>(self.call(operation.call(false)).await)
            }

            async fn read_replica(&mut self, node: &str, read: &$operation) -> Outcome<<$workload as Workload>::Value> {
                self.prefer_node(node);
                outcome::<$operation>(self.call(read.call(self.options.reads_one_copy)).await)
            }
        }
    )*};
}

serves! {
    Kv, KvOperation;
    Registers, RegistersOperation;
    Comments, RegistersOperation;
    Counter, CounterOperation;
    Set, SetOperation;
    Cart, CartOperation;
}
