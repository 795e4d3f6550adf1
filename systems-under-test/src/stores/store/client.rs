//! The client of the store: connects a [`Caller`] to the network and implements the workloads.

use std::marker::PhantomData;
use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};
use shakedown_workloads::{
    Append, AppendOperation, Bank, BankOperation, Invoke, Kv, KvOperation, Outcome, Registers, RegistersOperation, Set,
    SetOperation, bank,
};

use crate::clients::asker::Asker;
use crate::clients::route::Route;
use crate::consensus::raft::NodeId;
use crate::runtime::tuning::Retries;
use crate::system;

use super::call::{ATTEMPT, Caller, MISMATCH, Options, Step};
use super::message::{Reply, Request, StoreAnswer, StoreOperation, Value};

/// The port on which nodes listen for clients.
pub const PORT: u16 = 7000;

/// The datagrams of a system, as far as they concern its clients.
pub trait StorePacket: Serialize + DeserializeOwned + 'static {
    /// The role of a node that accepts writes, and the role of all others.
    const ROLES: [&'static str; 2];
    /// The system's own word for a term, if it has one.
    const TERM_NAME: Option<&'static str> = None;

    /// The datagram with a request.
    fn request(request: Request) -> Self;

    /// The reply in a datagram, if it is one.
    fn into_reply(self) -> Option<Reply>;
}

/// Decides which nodes a client asks, and which replies it believes.
pub trait Trust<P> {
    /// Returns the datagrams for an attempt, with their receivers. `node` is the next node to ask.
    fn ask(&mut self, node: NodeId, request: Request) -> Vec<(NodeId, P)>;

    /// Judges a datagram that has arrived.
    fn hear(&mut self, packet: P) -> Heard;

    /// Like [`Trust::hear`], with the node that sent the datagram.
    fn hear_from(&mut self, sender: NodeId, packet: P) -> Heard {
        _ = sender;
        self.hear(packet)
    }
}

/// The conclusion from the datagrams that have arrived so far.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Heard {
    /// The client must wait for more.
    TooLittle,
    /// The client believes this reply.
    Reply(Reply),
    /// The nodes contradict each other, so the client must ask again.
    Contradiction,
}

/// Asks one node at a time, and believes it.
#[derive(Clone, Copy, Hash)]
pub struct TrustsEachNode;

impl<P: StorePacket> Trust<P> for TrustsEachNode {
    fn ask(&mut self, node: NodeId, request: Request) -> Vec<(NodeId, P)> {
        vec![(node, P::request(request))]
    }

    fn hear(&mut self, packet: P) -> Heard {
        packet.into_reply().map_or(Heard::TooLittle, Heard::Reply)
    }
}

/// A client of a store whose nodes exchange packets of type `P`.
pub struct StoreClient<P, T = TrustsEachNode> {
    context: system::Client,
    asker: Asker,
    caller: Caller,
    nodes: NodeId,
    trust: T,
    /// The longest pause after a compare-and-set that another client has won.
    backoff: Duration,
    packets: PhantomData<fn(P) -> P>,
}

impl<P: StorePacket> StoreClient<P> {
    /// Creates a client that has no session yet. The first `nodes` nodes of the cluster hold the data.
    pub fn new(context: system::Client, nodes: NodeId, options: Options) -> StoreClient<P> {
        StoreClient::with_trust(context, nodes, options, TrustsEachNode)
    }
}

impl<P: StorePacket, T: Trust<P>> StoreClient<P, T> {
    /// Creates a client that does not believe every node.
    pub(crate) fn with_trust(context: system::Client, nodes: NodeId, options: Options, trust: T) -> StoreClient<P, T> {
        let home = (context.chance.next_u64() % u64::from(nodes)) as NodeId;
        let number = u64::from(context.session) << 32 | (u64::from(context.number) + 1);
        let route = Route::from_client(&context).among(|node| node < nodes);
        let mut caller = Caller::new(number, nodes, options, home).with_route(route);
        caller.tuning = context.terms().tuning;

        let asker = Asker::new(&context, PORT);
        StoreClient { asker, context, caller, nodes, trust, backoff: Duration::ZERO, packets: PhantomData }
    }

    /// Runs an operation to its end.
    pub(crate) async fn perform(&mut self, operation: StoreOperation) -> Outcome<Option<Value>> {
        self.caller.retries = Retries::current(self.context.terms());

        let mut step = self.caller.begin(operation, self.context.clock.now());
        loop {
            step = match step {
                Step::Send(node, request) => self.attempt(node, request).await,
                Step::Pause(time) => {
                    self.context.clock.sleep(time).await;
                    self.time_out()
                }
                Step::Done(outcome) => return outcome,
            };
        }
    }

    fn time_out(&mut self) -> Step {
        self.caller.timeout(self.context.clock.now(), self.context.chance.next_u64())
    }

    /// Sends a request and waits for a reply.
    async fn attempt(&mut self, node: NodeId, request: Request) -> Step {
        let timeout = self.caller.retries.timeout(ATTEMPT);
        let packets = self.trust.ask(node, request);
        let questions: Vec<(usize, &P)> = packets.iter().map(|(node, packet)| (usize::from(*node), packet)).collect();
        let (caller, trust, clock) = (&mut self.caller, &mut self.trust, &self.context.clock);
        let accept = |sender: usize, packet: P| match trust.hear_from(sender as NodeId, packet) {
            Heard::TooLittle => None,
            Heard::Reply(reply) => caller.reply(&reply, clock.now()).map(|step| (Some(reply), step)),
            Heard::Contradiction => Some((None, caller.contradiction(clock.now()))),
        };
        match self.asker.ask_nodes(&questions, timeout, accept).await {
            Some((reply, step)) => {
                // Other replies only open a session, or send the client elsewhere.
                if let (Some(reply), Step::Done(_)) = (&reply, &step) {
                    self.report_answer(reply);
                }
                step
            }
            None => self.time_out(),
        }
    }

    /// Of all clients that have read the same value, only one can replace it. If the others tried again at once, their
    /// attempts would fill the log, and delay each other until they time out. The first conflict causes no pause.
    async fn back_off(&mut self, attempt: Duration) {
        let longest_us = self.backoff.as_micros() as u64;
        self.backoff = (2 * self.backoff).max(attempt).min(LONGEST_BACKOFF);

        let pause_us = self.context.chance.next_u64() % (longest_us + 1);
        self.context.clock.sleep(Duration::from_micros(pause_us)).await;
    }

    /// Records which node answered, for the reports.
    fn report_answer(&self, reply: &Reply) {
        if !matches!(reply.answer, StoreAnswer::Redirect(_)) {
            let node = &*self.context.cluster[reply.node as usize];
            let role = P::ROLES[usize::from(!reply.leads)];
            tracing::info!(event = "answered", node, role, term = reply.term, term_name = P::TERM_NAME);
        }
    }

    /// Sends the next operation to this node first, if it holds data.
    fn ask_first(&mut self, node: &str) {
        let place = self.context.cluster.iter().position(|known| **known == *node);
        if let Some(node) = place.map(|place| place as NodeId).filter(|node| *node < self.nodes) {
            self.caller.ask_first(node);
        }
    }
}

/// Converts the value of an outcome.
pub(crate) fn map<A, B>(outcome: Outcome<A>, value: impl FnOnce(A) -> B) -> Outcome<B> {
    match outcome {
        Outcome::Ok(ok) => Outcome::Ok(value(ok)),
        Outcome::Fail(why) => Outcome::Fail(why),
        Outcome::Info(why) => Outcome::Info(why),
    }
}

/// The number in a register, if it holds one.
fn number(value: Option<Value>) -> Option<i64> {
    match value {
        Some(Value::Int(value)) => Some(value),
        Some(Value::List(_)) | None => None,
    }
}

/// The elements of a list; a missing value is an empty list.
pub(crate) fn elements(value: Option<Value>) -> Vec<i64> {
    match value {
        Some(Value::List(elements)) => elements,
        Some(Value::Int(_)) | None => Vec::new(),
    }
}

/// Implements a workload by translating its operations into those of the store.
macro_rules! serves {
    ($workload:ty, $operation:ty => $value:ty, $own:expr, $result:expr) => {
        impl<P: StorePacket, T: Trust<P>> Invoke<$workload> for StoreClient<P, T> {
            async fn invoke(&mut self, operation: &$operation) -> Outcome<$value> {
                let own: fn(&$operation) -> StoreOperation = $own;
                map(self.perform(own(operation)).await, $result)
            }

            async fn invoke_at(&mut self, node: &str, operation: &$operation) -> Outcome<$value> {
                self.ask_first(node);
                Invoke::<$workload>::invoke(self, operation).await
            }
        }
    };
}

serves!(
    Kv,
    KvOperation => Option<i64>,
    |operation| match *operation {
        KvOperation::Read { key } => StoreOperation::Read { key },
        KvOperation::Write { key, value } => StoreOperation::Write { key, value: Value::Int(value) },
        KvOperation::Cas { key, expected, new } => {
            StoreOperation::Cas { key, expected: expected.map(Value::Int), new: Value::Int(new) }
        }
    },
    number
);

impl<P: StorePacket, T: Trust<P>> Invoke<Registers> for StoreClient<P, T> {
    async fn invoke(&mut self, operation: &RegistersOperation) -> Outcome<Option<i64>> {
        let operation = match *operation {
            RegistersOperation::Read { key } => StoreOperation::Read { key },
            RegistersOperation::Write { key, value } => StoreOperation::Write { key, value: Value::Int(value) },
            RegistersOperation::Delete { .. } => return Outcome::Fail("nothing can be deleted".to_owned()),
        };
        map(self.perform(operation).await, number)
    }

    async fn invoke_at(&mut self, node: &str, operation: &RegistersOperation) -> Outcome<Option<i64>> {
        self.ask_first(node);
        Invoke::<Registers>::invoke(self, operation).await
    }
}

serves!(
    Append,
    AppendOperation => Vec<i64>,
    |operation| match *operation {
        AppendOperation::Get { key } => StoreOperation::Read { key },
        AppendOperation::Append { key, piece } => StoreOperation::Append { key, element: piece },
    },
    elements
);

serves!(
    Set,
    SetOperation => Vec<i64>,
    |operation| match *operation {
        SetOperation::Read => StoreOperation::Read { key: 0 },
        SetOperation::Add { element } => StoreOperation::Append { key: 0, element },
    },
    elements
);

/// The maximum number of attempts of a transfer. One fails if another transfer changed the accounts after they were
/// read.
const TRANSFERS: u32 = 20;
/// No attempt begins after this time.
const TRANSFER_PATIENCE: Duration = Duration::from_secs(2);
const LONGEST_BACKOFF: Duration = Duration::from_secs(1);

/// All accounts are stored under one key. A transfer reads them and replaces them with a compare-and-set.
impl<P: StorePacket, T: Trust<P>> Invoke<Bank> for StoreClient<P, T> {
    async fn invoke(&mut self, operation: &BankOperation) -> Outcome<Vec<i64>> {
        let read = StoreOperation::Read { key: 0 };
        if let BankOperation::Read { .. } = operation {
            return match self.perform(read).await {
                Outcome::Ok(None) => Outcome::Fail(bank::NOT_OPEN.to_owned()),
                read => map(read, elements),
            };
        }

        let until = self.context.clock.now() + TRANSFER_PATIENCE;
        for _ in 0..TRANSFERS {
            let began = self.context.clock.now();
            if began >= until {
                break;
            }

            let known = match self.perform(read.clone()).await {
                Outcome::Ok(known) => known,
                // Nothing has been written, so the operation has failed for certain.
                Outcome::Fail(why) | Outcome::Info(why) => return Outcome::Fail(why),
            };
            let new = match (*operation, elements(known.clone())) {
                (BankOperation::Transfer { from, to, amount }, mut balances) => {
                    let (from, to) = (from as usize, to as usize);
                    if balances.get(from).is_none_or(|balance| *balance < amount) || to >= balances.len() {
                        return Outcome::Fail(bank::NOT_ENOUGH.to_owned());
                    }
                    balances[from] -= amount;
                    balances[to] += amount;
                    balances
                }
                (BankOperation::Open { accounts, balance }, balances) if balances.is_empty() => {
                    vec![balance; accounts as usize]
                }
                _ => return Outcome::Ok(Vec::new()),
            };
            match self.perform(StoreOperation::Cas { key: 0, expected: known, new: Value::List(new) }).await {
                // The node that rejected the write has newer data than the one that answered the read.
                Outcome::Fail(why) if why == MISMATCH => self.caller.read_at_leader(),
                ended => {
                    self.backoff /= 2;
                    return map(ended, |_| Vec::new());
                }
            }
            self.back_off(self.context.clock.now().saturating_sub(began)).await;
        }
        Outcome::Fail("others were faster".to_owned())
    }

    async fn invoke_at(&mut self, node: &str, operation: &BankOperation) -> Outcome<Vec<i64>> {
        self.ask_first(node);
        Invoke::<Bank>::invoke(self, operation).await
    }
}
