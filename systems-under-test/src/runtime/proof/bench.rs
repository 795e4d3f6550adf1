//! A cluster of three nodes for the tests of lemmas. A test changes the effects of right steps, and so makes wrong ones.

use std::collections::VecDeque;
use std::time::Duration;

use rand::SeedableRng;
use rand_xoshiro::Xoshiro256PlusPlus;

use super::{Judged, Proof, Step};
use crate::consensus::raft::Time;
use crate::runtime::context::{Context, Effect, Host};
use crate::runtime::process::NodeId;
use crate::runtime::protocol::{Boot, Found, Protocol, Record, Save};
use crate::runtime::stepped::{address_of, host_of, party_at};
use crate::runtime::storage::Storage;
use crate::system::SeededRng;
use crate::system::explored::{Begin, Clocks, Party};

const NODES: NodeId = 3;

/// An effect that a test may change. It returns false to omit it.
pub(crate) enum Made<'a, P: Protocol> {
    Record(&'a mut Record<P>),
    Save(&'a mut Save<P>),
    Output(&'a mut P::Output),
}

type Tampering<P> = Box<dyn FnMut(Made<P>) -> bool>;
type Loss<P> = Box<dyn Fn(Party, &<P as Protocol>::Packet) -> bool>;

pub(crate) struct Bench<P: Protocol> {
    config: Box<dyn Fn(u32) -> P::Config>,
    proof: P::Proof,
    nodes: Vec<Process<P>>,
    now: Duration,
    in_flight: VecDeque<(Party, NodeId, P::Packet)>,
    tampering: Tampering<P>,
    is_lost: Loss<P>,
    /// The packets that clients have received.
    pub replies: Vec<P::Packet>,
    /// The reason of the first process that has exited. The bench lets it continue.
    pub exit: Option<String>,
    /// The name of each broken lemma, with its fact.
    broken: Vec<(&'static str, String)>,
}

struct Process<P: Protocol> {
    host: Host,
    protocol: P,
    judged: Judged<P>,
    disk: Found<P>,
}

impl<P: Protocol> Bench<P> {
    /// `config` gets the number of a node's start, from 1.
    pub(crate) fn new(config: impl Fn(u32) -> P::Config + 'static) -> Bench<P> {
        let mut bench = Bench {
            proof: P::Proof::new(&config(1), &host(0, 1)).expect("the protocol has a proof"),
            config: Box::new(config),
            nodes: Vec::new(),
            now: Duration::from_secs(1),
            in_flight: VecDeque::new(),
            tampering: Box::new(|_| true),
            is_lost: Box::new(|_, _| false),
            replies: Vec::new(),
            exit: None,
            broken: Vec::new(),
        };
        (0..NODES).for_each(|node| bench.start(node, 1, Found::<P>::default()));
        bench
    }

    /// All later effects pass through this function. No lemma may have been broken so far.
    #[track_caller]
    pub(crate) fn tamper(&mut self, tampering: impl FnMut(Made<P>) -> bool + 'static) {
        self.assert_intact();
        self.tampering = Box::new(tampering);
    }

    #[track_caller]
    pub(crate) fn assert_intact(&self) {
        assert_eq!(self.broken, []);
    }

    /// Makes the network lose some packets, by their receiver.
    pub(crate) fn lose(&mut self, is_lost: impl Fn(Party, &P::Packet) -> bool + 'static) {
        self.is_lost = Box::new(is_lost);
    }

    #[track_caller]
    pub(crate) fn assert_first_broken(&self, lemma: &str, words: &str) {
        let is_it = self.broken.first().is_some_and(|(name, fact)| *name == lemma && fact.contains(words));
        assert!(is_it, "{:?}", self.broken.first());
    }

    /// A theorem is judged even if a lemma has broken before.
    #[track_caller]
    pub(crate) fn assert_broken(&self, theorem: &str, words: &str) {
        let is_broken = self.broken.iter().any(|(name, fact)| *name == theorem && fact.contains(words));
        assert!(is_broken, "{:?}", self.broken);
    }

    pub(crate) fn node(&mut self, node: NodeId) -> &mut P {
        &mut self.nodes[usize::from(node)].protocol
    }

    pub(crate) fn disk(&mut self, node: NodeId) -> &mut Found<P> {
        &mut self.nodes[usize::from(node)].disk
    }

    pub(crate) fn send(&mut self, from: Party, to: NodeId, packet: P::Packet) {
        self.in_flight.push_back((from, to, packet));
    }

    /// Sends a client's request, and returns the last reply within this time.
    pub(crate) fn ask(&mut self, to: NodeId, request: P::Packet, milliseconds: u32) -> Option<P::Packet> {
        self.replies.clear();
        self.send(Party::Client(0), to, request);
        self.run(milliseconds);
        self.replies.pop()
    }

    /// A packet takes one millisecond.
    pub(crate) fn run(&mut self, milliseconds: u32) {
        for _ in 0..milliseconds {
            self.now += Duration::from_millis(1);
            let arrived = Vec::from(std::mem::take(&mut self.in_flight));

            for node in 0..NODES {
                for (from, _, packet) in arrived.iter().filter(|(_, to, _)| *to == node) {
                    self.handle(node, *from, packet.clone());
                }
                if self.node(node).deadline() <= self.now {
                    self.step(node, P::tick);
                }
                self.step(node, P::settle);
                self.prove(node, |proof, process, node, step| proof.judge_duties(&mut process.process, node, step));
            }
        }
    }

    pub(crate) fn checkpoint(&mut self, node: NodeId) {
        self.step(node, |protocol, cx| cx.save(protocol.checkpoint().expect("the protocol makes checkpoints")));
    }

    pub(crate) fn restart(&mut self, node: NodeId) {
        let Process { host, disk, .. } = self.nodes.remove(node.into());
        self.start(node, host.start + 1, disk);
    }

    fn start(&mut self, node: NodeId, start: u32, disk: Found<P>) {
        let host = host(node, start);
        let judged = Judged::start(&mut self.proof, &disk, &mut Step::new(&host, self.now, 0));

        let chance = SeededRng::new(Xoshiro256PlusPlus::seed_from_u64(u64::from(start) << 8 | u64::from(node)));
        let boot = Boot { config: (self.config)(start), found: disk.clone(), chance };
        let mut effects = Vec::new();
        let cx = &mut Context { host: &host, time: self.time(), effects: &mut effects, send: &mut |_, _| {} };
        let protocol = P::recover(boot, cx);

        self.nodes.insert(node.into(), Process { host, protocol, judged, disk });
        self.carry_out(node, effects);
    }

    fn time(&self) -> Time {
        Time { now: self.now, wall: self.now }
    }

    fn handle(&mut self, node: NodeId, from: Party, packet: P::Packet) {
        let from = address_of(&self.nodes[0].host, from);
        self.prove(node, |proof, judged, node, step| proof.receive(&mut judged.process, node, &from, &packet, step));
        self.step(node, |protocol, cx| protocol.handle(from, packet, cx));
    }

    fn step(&mut self, node: NodeId, step: impl FnOnce(&mut P, &mut Context<P>)) {
        let effects = self.call(node, step);
        self.carry_out(node, effects);
    }

    fn call(&mut self, node: NodeId, step: impl FnOnce(&mut P, &mut Context<P>)) -> Vec<Effect<P>> {
        let time = self.time();
        let Process { host, protocol, .. } = &mut self.nodes[usize::from(node)];
        let send = &mut |to: &_, packet: &P::Packet| match party_at(host, to) {
            to if (self.is_lost)(to, packet) => {}
            Party::Node(to) => self.in_flight.push_back((Party::Node(node), to, packet.clone())),
            Party::Client(_) => self.replies.push(packet.clone()),
        };

        let mut effects = Vec::new();
        step(protocol, &mut Context { host, time, effects: &mut effects, send });
        effects
    }

    /// Judges the effects of a step, and applies them. The disk syncs instantly.
    fn carry_out(&mut self, node: NodeId, mut effects: Vec<Effect<P>>) {
        effects.retain_mut(|effect| match effect {
            Effect::Write(record, _) => (self.tampering)(Made::Record(record)),
            Effect::Save(save) => (self.tampering)(Made::Save(save)),
            Effect::Output(_, output, _) => (self.tampering)(Made::Output(output)),
            _ => true,
        });
        self.prove(node, |proof, judged, node, step| judged.judge(proof, node, &mut effects, step));
        if effects.is_empty() {
            return;
        }

        let mut durable = None;
        for effect in effects {
            let disk = &mut self.nodes[usize::from(node)].disk;
            match effect {
                Effect::Write(record, _) => P::Storage::appended(disk, record),
                Effect::Save(save) => P::Storage::persisted(disk, save),
                Effect::Output(_, output, _) => {
                    self.prove(node, |proof, judged, node, step| proof.emit(&mut judged.process, node, &output, step));
                    self.call(node, |protocol, cx| protocol.emit(output, cx));
                }
                Effect::Track(position) => durable = durable.max(Some(position)),
                Effect::Exit(reason) => {
                    self.exit.get_or_insert(reason);
                    return;
                }
                Effect::DropHeld => {}
            }
        }
        self.step(node, |protocol, cx| protocol.resume(durable, cx));
    }

    fn prove(&mut self, node: NodeId, check: impl FnOnce(&mut P::Proof, &mut Judged<P>, &P, &mut Step)) {
        let Process { host, protocol, judged, .. } = &mut self.nodes[usize::from(node)];
        let mut step = Step::new(host, self.now, judged.written);
        check(&mut self.proof, judged, protocol, &mut step);
        self.broken.extend(step.broken.into_iter().map(|broken| (broken.lemma.name(), broken.fact)));
    }
}

fn host(node: NodeId, start: u32) -> Host {
    host_of(Begin { node, nodes: NODES, start, seed: 0, clocks: Clocks::default() }, false)
}

/// The settings of a system's mode.
pub(crate) fn mode<S: crate::system::SystemWithModes<Mode: Copy>>(name: &str) -> S::Mode {
    S::MODES.iter().find(|mode| mode.name == name).expect("the system has the mode").value
}
