//! Judges each step of a [`Protocol`] by the lemmas of its safety proof. A wrong step then fails a run at once, and need
//! not meet the further faults that would harm a client.
//!
//! ```text
//!   start ──► receive ──► judge ──► receive ──► judge ──► … ──► judge_duties ──► receive ──► …
//!   the disk  a packet    the state after the step,             what the node has not done
//!                         its records and its outputs
//! ```
//!
//! A proof keeps history variables, like one in TLA+. It reads the state of a node, but calls none of the functions that
//! make its decisions.

#[cfg(test)]
pub(crate) mod bench;
mod duties;
mod lemma;

use std::fmt;
use std::time::Duration;

use super::context::{Effect, Host};
use super::protocol::{Found, Protocol, Record, Save};
use crate::system::Address;

pub(crate) use duties::{Duties, Duty};
pub(crate) use lemma::{Broken, DUTIES, Lemma, PERSISTENT_STATE, meanings};

/// The number of a record or a save among those of its process, from 1. What the process found on its disk has 0.
pub(crate) type Position = u64;

/// The history variables of a cluster.
pub(crate) trait Proof<P: Protocol>: Clone + Send + 'static {
    /// The history variables of one process.
    type Process: Clone;

    /// Returns `None` for a protocol without lemmas of its own.
    fn new(config: &P::Config, host: &Host) -> Option<Self>;

    /// Called before the process recovers.
    fn start(&mut self, found: &Found<P>, step: &mut Step) -> Self::Process;

    /// Called before the node handles a packet.
    fn receive(&mut self, process: &mut Self::Process, node: &P, from: &Address, packet: &P::Packet, step: &mut Step);

    /// Called after the recovery and after each step.
    fn judge(&mut self, process: &mut Self::Process, node: &P, acts: Acts<P>, step: &mut Step);

    /// Called just before an output leaves, which may be long after its step. Others learn of a sync only this way.
    fn emit(&mut self, _: &mut Self::Process, _: &P, _: &P::Output, _: &mut Step) {}

    /// Called when the node has handled all its packets, and all timers that are due.
    fn judge_duties(&mut self, process: &mut Self::Process, node: &P, step: &mut Step);
}

impl<P: Protocol> Proof<P> for () {
    type Process = ();

    fn new(_: &P::Config, _: &Host) -> Option<()> {
        None
    }

    fn start(&mut self, _: &Found<P>, _: &mut Step) {}

    fn receive(&mut self, (): &mut (), _: &P, _: &Address, _: &P::Packet, _: &mut Step) {}

    fn judge(&mut self, (): &mut (), _: &P, _: Acts<P>, _: &mut Step) {}

    fn judge_duties(&mut self, (): &mut (), _: &P, _: &mut Step) {}
}

/// The circumstances of a step, and the lemmas that it breaks.
pub(crate) struct Step<'a> {
    pub host: &'a Host,
    /// The time on the node's monotonic clock.
    pub now: Duration,
    /// The last position that is durable.
    pub synced: Position,
    pub(super) broken: Vec<Broken>,
}

impl<'a> Step<'a> {
    pub(super) fn new(host: &'a Host, now: Duration, synced: Position) -> Step<'a> {
        Step { host, now, synced, broken: Vec::new() }
    }

    /// Records a violation. The node is the subject of the `fact`.
    #[cold]
    pub(crate) fn breaks(&mut self, lemma: &'static Lemma, fact: fmt::Arguments) {
        self.broken.push(Broken { lemma, fact: format!("{} {fact}", self.host.name(self.host.me)) });
    }
}

/// Like `assert!`, but reports a broken lemma and continues.
macro_rules! require {
    ($step:expr, $lemma:expr, $holds:expr, $($fact:tt)+) => {{
        let holds: bool = $holds;
        if !holds {
            $step.breaks(&$lemma, format_args!($($fact)+));
        }
    }};
}

pub(crate) use require;

/// The record on which an output relies. The driver checks that it is durable when the output leaves.
#[derive(Clone, Copy, Default)]
pub(crate) struct Promise {
    pub(super) position: Position,
    pub(super) what: &'static str,
}

impl Promise {
    /// `what` names the record: `its vote`.
    pub(crate) fn relies_on(&mut self, position: Position, what: &'static str) {
        if position > self.position {
            *self = Promise { position, what };
        }
    }
}

/// One effect of a step.
pub(crate) enum Act<'a, P: Protocol> {
    Write(&'a Record<P>, Position),
    Save(&'a Save<P>, Position),
    Output(&'a P::Output, &'a mut Promise),
}

/// The effects of a step, in order.
pub(crate) struct Acts<'a, P: Protocol> {
    effects: std::slice::IterMut<'a, Effect<P>>,
    position: Position,
}

impl<'a, P: Protocol> Iterator for Acts<'a, P> {
    type Item = Act<'a, P>;

    fn next(&mut self) -> Option<Act<'a, P>> {
        loop {
            let effect = self.effects.next()?;
            self.position += Position::from(effect.changes_disk());
            match effect {
                Effect::Write(record, _) => return Some(Act::Write(record, self.position)),
                Effect::Save(save) => return Some(Act::Save(save, self.position)),
                Effect::Output(_, output, promise) => return Some(Act::Output(output, promise)),
                Effect::Track(_) | Effect::DropHeld | Effect::Exit(_) => {}
            }
        }
    }
}

/// The part of a proof that belongs to one process. Both drivers judge their steps through it.
#[derive(Clone)]
pub(super) struct Judged<P: Protocol> {
    pub process: <P::Proof as Proof<P>>::Process,
    pub written: Position,
}

impl<P: Protocol> Judged<P> {
    pub(crate) fn start(proof: &mut P::Proof, found: &Found<P>, step: &mut Step) -> Judged<P> {
        Judged { process: proof.start(found, step), written: 0 }
    }

    pub(crate) fn judge(&mut self, proof: &mut P::Proof, node: &P, effects: &mut [Effect<P>], step: &mut Step) {
        let position = self.written;
        self.written += effects.iter().filter(|effect| effect.changes_disk()).count() as Position;
        proof.judge(&mut self.process, node, Acts { effects: effects.iter_mut(), position }, step);
    }
}
