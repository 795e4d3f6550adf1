//! A [`Protocol`] with its disk as one value, for `shakedown explore`. The disk syncs instantly, so all outputs leave in
//! the step that made them.

pub(crate) mod explored;
pub(crate) mod unhashed;

use std::hash::{Hash, Hasher};
use std::rc::Rc;
use std::sync::Arc;

use rand::SeedableRng;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::context::{Context, Effect, Host};
use super::proof::{Judged, Proof, Step};
use super::protocol::{Boot, Found, Protocol};
use super::storage::Storage;
use crate::consensus::raft::Time;
use crate::system::explored::{Begin, Clocks, Input, Ledger, Messages, Party};
use crate::system::{Address, SeededRng};

/// The host of all clients. The port of a client is its number.
const CLIENTS: &str = "clients";

/// A record of a node's outputs, for the invariants of its system. It survives restarts.
pub(crate) trait Observer<P: Protocol>: Clone + Default {
    fn observe(&mut self, _output: &P::Output) {}
}

impl<P: Protocol> Observer<P> for () {}

#[derive(Clone)]
pub(crate) struct Stepped<P: Protocol, O = ()> {
    pub protocol: P,
    pub observed: O,
    /// The time of the last step.
    pub time: Time,
    pub disk: Arc<Found<P>>,
    host: Arc<Host>,
    judged: Option<Judged<P>>,
}

/// The disk is left out, so that the order of writes does not tell equal states apart. A system whose memory does not
/// determine what it would recover hashes the disk too.
impl<P: Protocol + Hash, O: Hash> Hash for Stepped<P, O> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.protocol.hash(hasher);
        self.observed.hash(hasher);
    }
}

impl<P: Protocol, O: Observer<P>> Stepped<P, O> {
    /// Starts a process on the disk of an earlier one, or on an empty disk.
    pub(crate) fn begin(
        config: P::Config,
        begin: Begin,
        earlier: Option<&Self>,
        sent: &mut Messages<P::Packet>,
    ) -> Self {
        Self::judged_begin(config, begin, earlier, sent, &mut Ledger::default())
    }

    pub(crate) fn judged_begin(
        config: P::Config,
        begin: Begin,
        earlier: Option<&Self>,
        sent: &mut Messages<P::Packet>,
        ledger: &mut Ledger,
    ) -> Self {
        let has_new_disk = earlier.map_or(begin.start > 1, |earlier| earlier.host.has_new_disk);
        let host = Arc::new(host_of(begin, has_new_disk));
        let disk: Arc<Found<P>> = earlier.map(|earlier| Arc::clone(&earlier.disk)).unwrap_or_default();
        let observed = earlier.map(|earlier| earlier.observed.clone()).unwrap_or_default();
        let chance = SeededRng::new(Xoshiro256PlusPlus::seed_from_u64(begin.seed));
        let time = time_of(begin.clocks);

        if ledger.facts.is_none() {
            ledger.facts = P::Proof::new(&config, &host).map(|proof| Rc::new(proof) as _);
        }
        let mut judged = None;
        prove::<P>(ledger, Step::new(&host, time.now, 0), |proof, step| {
            judged = Some(Judged::<P>::start(proof, &disk, step))
        });

        let send = &mut |to: &_, packet: &P::Packet| sent.push((party_at(&host, to), packet.clone()));
        let cx = &mut Context { host: &host, time, effects: &mut Vec::new(), send };
        let protocol = P::recover(Boot { config, found: Found::<P>::clone(&disk), chance }, cx);

        let mut node = Stepped { protocol, observed, time, disk, host: Arc::clone(&host), judged };
        node.judge(0, cx, ledger);
        node.settle(cx, ledger);
        node
    }

    pub(crate) fn step(&mut self, input: Input<'_, P::Packet>, clocks: Clocks, sent: &mut Messages<P::Packet>) {
        self.judged_step(input, clocks, sent, &mut Ledger::default());
    }

    pub(crate) fn judged_step(
        &mut self,
        input: Input<'_, P::Packet>,
        clocks: Clocks,
        sent: &mut Messages<P::Packet>,
        ledger: &mut Ledger,
    ) {
        self.time = time_of(clocks);
        let host = Arc::clone(&self.host);
        let send = &mut |to: &_, packet: &P::Packet| sent.push((party_at(&host, to), packet.clone()));
        let cx = &mut Context { host: &host, time: self.time, effects: &mut Vec::new(), send };

        match input {
            Input::Message(from, packet) => {
                let from = address_of(&host, from);
                if let Some(Judged { process, written }) = &mut self.judged {
                    let step = Step::new(&host, self.time.now, *written);
                    prove::<P>(ledger, step, |proof, step| proof.receive(process, &self.protocol, &from, packet, step));
                }
                self.protocol.handle(from, packet.clone(), cx);
            }
            Input::Timer => self.protocol.tick(cx),
        }
        self.judge(0, cx, ledger);
        self.settle(cx, ledger);
    }

    fn settle(&mut self, cx: &mut Context<P>, ledger: &mut Ledger) {
        let earlier = cx.effects.len();
        self.protocol.settle(cx);
        self.judge(earlier, cx, ledger);

        while !cx.effects.is_empty() {
            let mut durable = None;
            for effect in std::mem::take(cx.effects) {
                match effect {
                    Effect::Write(record, _) => P::Storage::appended(Arc::make_mut(&mut self.disk), record),
                    Effect::Save(save) => P::Storage::persisted(Arc::make_mut(&mut self.disk), save),
                    Effect::Output(_, output, _) => {
                        if let Some(Judged { process, written }) = &mut self.judged {
                            let step = Step::new(cx.host, self.time.now, *written);
                            prove::<P>(ledger, step, |proof, step| proof.emit(process, &self.protocol, &output, step));
                        }
                        self.observed.observe(&output);
                        self.protocol.emit(output, cx);
                    }
                    Effect::Track(position) => durable = durable.max(Some(position)),
                    // Nothing is held, and processes exit only in clusters of several versions.
                    Effect::DropHeld | Effect::Exit(_) => {}
                }
            }
            self.protocol.resume(durable, cx);
            self.judge(0, cx, ledger);
        }
    }

    /// Judges the step that has made all but the `earlier` effects.
    fn judge(&mut self, earlier: usize, cx: &mut Context<P>, ledger: &mut Ledger) {
        let Some(judged) = &mut self.judged else { return };
        let step = Step::new(cx.host, self.time.now, judged.written);
        prove::<P>(ledger, step, |proof, step| judged.judge(proof, &self.protocol, &mut cx.effects[earlier..], step));
    }
}

/// Passes a step to the proof, which is copied first if other states share it.
fn prove<P: Protocol>(ledger: &mut Ledger, mut step: Step, check: impl FnOnce(&mut P::Proof, &mut Step)) {
    let Some(facts) = ledger.facts.take() else { return };
    let mut proof = facts.downcast::<P::Proof>().expect("the nodes of a system have one proof");
    check(Rc::make_mut(&mut proof), &mut step);

    ledger.facts = Some(proof);
    if let Some(first) = step.broken.into_iter().next() {
        ledger.broken.get_or_insert(first.fact);
    }
}

fn time_of(clocks: Clocks) -> Time {
    Time { now: clocks.monotonic, wall: clocks.wall }
}

pub(super) fn host_of(begin: Begin, has_new_disk: bool) -> Host {
    let cluster: Arc<[Arc<str>]> = (1..=begin.nodes).map(|number| format!("n{number}").into()).collect();
    Host {
        me: begin.node,
        addresses: cluster.iter().map(|host| Address { host: Arc::clone(host), port: 0 }).collect(),
        cluster,
        start: begin.start,
        version: 1,
        has_new_disk,
        is_liar: false,
        terms: Arc::default(),
    }
}

pub(super) fn address_of(host: &Host, party: Party) -> Address {
    match party {
        Party::Node(node) => host.addresses[usize::from(node)].clone(),
        Party::Client(client) => Address { host: Arc::from(CLIENTS), port: client.into() },
    }
}

pub(super) fn party_at(host: &Host, address: &Address) -> Party {
    host.node_at(address).map_or(Party::Client(address.port as u8), Party::Node)
}

/// Implements the methods of `Explored` that concern nodes, for a struct whose only field is `stepped`. The closure
/// returns the configuration of a process.
macro_rules! stepped_nodes {
    ($config:expr) => {
        fn begin(
            &self,
            begin: $crate::system::explored::Begin,
            earlier: Option<&Self::Node>,
            sent: &mut Messages<Self::Message>,
        ) -> Self::Node {
            self.judged_begin(begin, earlier, sent, &mut Default::default())
        }

        fn judged_begin(
            &self,
            begin: $crate::system::explored::Begin,
            earlier: Option<&Self::Node>,
            sent: &mut Messages<Self::Message>,
            ledger: &mut $crate::system::explored::Ledger,
        ) -> Self::Node {
            let config: fn(&Self, $crate::system::explored::Begin) -> _ = $config;
            let earlier = earlier.map(|node| &node.stepped);
            Self::Node { stepped: Stepped::judged_begin(config(self, begin), begin, earlier, sent, ledger) }
        }

        fn step(
            &self,
            node: &mut Self::Node,
            input: Input<'_, Self::Message>,
            clocks: $crate::system::explored::Clocks,
            sent: &mut Messages<Self::Message>,
        ) {
            node.stepped.step(input, clocks, sent);
        }

        fn judged_step(
            &self,
            node: &mut Self::Node,
            input: Input<'_, Self::Message>,
            clocks: $crate::system::explored::Clocks,
            sent: &mut Messages<Self::Message>,
            ledger: &mut $crate::system::explored::Ledger,
        ) {
            node.stepped.judged_step(input, clocks, sent, ledger);
        }

        fn deadline(&self, node: &Self::Node) -> Duration {
            $crate::runtime::Protocol::deadline(&node.stepped.protocol)
        }
    };
}

/// Implements the methods of `Explored` that concern a waiting client, which has `invoke`, `answer` and `due` itself.
macro_rules! stepped_clients {
    () => {
        fn invoke(
            &self,
            client: &mut Self::Client,
            operation: &<Self::Workload as shakedown_workloads::Workload>::Operation,
            clocks: $crate::system::explored::Clocks,
            sent: &mut Messages<Self::Message>,
        ) -> Option<$crate::system::explored::Ended<Self::Workload>> {
            client.invoke(operation, clocks, sent)
        }

        fn answer(
            &self,
            client: &mut Self::Client,
            input: Input<'_, Self::Message>,
            clocks: $crate::system::explored::Clocks,
            sent: &mut Messages<Self::Message>,
        ) -> Option<$crate::system::explored::Ended<Self::Workload>> {
            client.answer(input, clocks, sent)
        }

        fn patience(&self, client: &Self::Client) -> Duration {
            client.due()
        }
    };
}

pub(crate) use {stepped_clients, stepped_nodes};
