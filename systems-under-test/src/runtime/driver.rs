//! The node loop of all built-in systems. It passes packets and time to a [`Protocol`], writes its records, and lets
//! each output leave when the records that it needs are durable.

mod alarm;
pub(crate) mod boxed;
mod disk_model;
mod held;
mod judge;

use std::io;
use std::time::Duration;

use serde::{Serialize, de::DeserializeOwned};

use self::alarm::Alarm;
use self::disk_model::Change;
use self::held::Held;
use self::judge::Judge;
use super::context::{Context, Effect, Host};
use super::proof::Promise;
use super::protocol::{Boot, Durability, LAZY_SYNC, Needs, Protocol, Record, Save};
use super::recorder::{Origin, Recorder};
use super::storage::{Recovered, Storage};
use super::transport::Transport;
use super::tuning::Switch;
use crate::consensus::raft::Time;
use crate::description::summary::Tree;
use crate::system::{Address, Clock, Failure, Node, steps};

/// Runs a node until its process dies.
pub(crate) async fn run<P: Protocol>(
    node: Node,
    mut transport: impl Transport<P::Packet>,
    Recovered { mut storage, found }: Recovered<P::Storage>,
    config: P::Config,
) -> Result<(), Failure> {
    let host = Host::new(&node, transport.socket().address().port);
    let time = time_on(&node.clock);
    let mut effects = Vec::new();
    let mut recorder = Recorder::start(&host, storage.journal().durable());
    let mut judge = Judge::start(&config, &found, &host, time.now);
    let protocol = P::recover(
        Boot { config, found, chance: node.rng() },
        &mut Context {
            host: &host,
            time,
            effects: &mut effects,
            send: &mut |to, packet| send(&mut transport, &mut recorder, to, packet),
        },
    );
    judge.judge(&protocol, &mut effects, &host, time.now);

    let mut driver = Driver {
        protocol,
        judge,
        host,
        alarm: Alarm::new(&node.clock),
        clock: node.clock,
        time,
        transport,
        storage,
        effects,
        records: Vec::new(),
        waiting: Vec::new(),
        held: Held::default(),
        requested: 0,
        lazy_sync: None,
        since_checkpoint: 0,
        recorder,
    };
    driver.record_step();
    driver.carry_out().await?;

    loop {
        driver.take_input();
        driver.carry_out().await?;
        driver.maintain_journal().await?;
        driver.wait().await?;
        // The listener leaves once it has no more room.
        driver.recorder.take_if(|_| !steps::are_recorded());
        if let Some(recorder) = &mut driver.recorder {
            recorder.wake(driver.time.now >= driver.protocol.deadline(), !driver.held.is_empty());
        }
    }
}

fn send<P: Serialize + DeserializeOwned>(
    transport: &mut impl Transport<P>,
    recorder: &mut Option<Box<Recorder>>,
    to: &Address,
    packet: &P,
) {
    if let Some(recorder) = recorder {
        recorder.send(to, &Tree::new(packet));
    }
    transport.send(to, packet);
}

pub(crate) fn time_on(clock: &Clock) -> Time {
    Time { now: clock.monotonic(), wall: clock.now() }
}

enum Waiting<O> {
    Output(O, Promise, Origin),
    Position(u64),
}

struct Driver<P: Protocol, T> {
    protocol: P,
    judge: Judge<P>,
    host: Host,
    alarm: Alarm,
    clock: Clock,
    /// Read again after each wait for the disk or the network.
    time: Time,
    transport: T,
    storage: P::Storage,
    effects: Vec<Effect<P>>,
    /// The records of this batch that are not written yet.
    records: Vec<Record<P>>,
    /// The outputs of this batch that could not leave at once.
    waiting: Vec<(Needs, Waiting<P::Output>)>,
    held: Held<Waiting<P::Output>>,
    /// The number of the journal's last write that needs a sync.
    requested: u64,
    /// The time at which lazy records are synced.
    lazy_sync: Option<Duration>,
    /// The number of records since the last checkpoint.
    since_checkpoint: usize,
    recorder: Option<Box<Recorder>>,
}

impl<P: Protocol, T: Transport<P::Packet>> Driver<P, T> {
    fn step(&mut self, step: impl FnOnce(&mut P, &mut Context<P>)) {
        let earlier = self.effects.len();
        self.call(step);
        self.record_step();
        self.judge.judge(&self.protocol, &mut self.effects[earlier..], &self.host, self.time.now);
    }

    fn call(&mut self, step: impl FnOnce(&mut P, &mut Context<P>)) {
        self.record(|recorder| recorder.discard_marks());
        let send = &mut |to: &_, packet: &_| send(&mut self.transport, &mut self.recorder, to, packet);
        step(&mut self.protocol, &mut Context { host: &self.host, time: self.time, effects: &mut self.effects, send });
    }

    fn emit(&mut self, output: P::Output, promise: Promise, origin: Origin) {
        self.judge.emit(&self.protocol, &output, &self.host, self.time.now);
        self.record(|recorder| recorder.set_emitting(Some(origin)));
        self.call(|protocol, cx| protocol.emit(output, cx));
        self.record(|recorder| recorder.set_emitting(None));
        self.judge.sent(promise, &self.host, self.time.now);
    }

    /// Does nothing, except in the replay for a page.
    fn record(&mut self, note: impl FnOnce(&mut Recorder)) {
        if let Some(recorder) = &mut self.recorder {
            note(recorder);
        }
    }

    fn record_step(&mut self) {
        if let Some(recorder) = &mut self.recorder {
            recorder.observe(&self.protocol, self.effects.len());
        }
    }

    fn record_sync(&mut self) {
        if let Some(recorder) = &mut self.recorder {
            recorder.sync(self.storage.journal().durable());
        }
    }

    fn take_input(&mut self) {
        self.record_sync();
        while let Some((from, packet)) = self.transport.try_receive() {
            if let Some(recorder) = &mut self.recorder {
                recorder.receive(&self.host, &from, &Tree::new(&packet));
            }
            self.judge.receive(&self.protocol, &from, &packet, &self.host, self.time.now);
            self.step(|protocol, cx| protocol.handle(from, packet, cx));
        }

        if self.time.now >= self.protocol.deadline() {
            self.record(|recorder| recorder.tick());
            self.step(P::tick);
        }
        self.record(|recorder| recorder.settle());
        self.step(P::settle);
        self.judge.judge_duties(&self.protocol, &self.host, self.time.now);
    }

    /// Writes, syncs and emits until the protocol asks for nothing more.
    async fn carry_out(&mut self) -> Result<(), Failure> {
        while !self.effects.is_empty() || self.held.has_due(self.storage.journal().durable()) {
            let durability = self.write_batch().await?;
            self.record_sync();

            if durability == Durability::LazyByDefect {
                tracing::info!(event = "defect-bit");
            }
            match durability {
                Durability::Unforced => {}
                Durability::Lazy | Durability::LazyByDefect => {
                    _ = self.lazy_sync.get_or_insert(self.time.now + LAZY_SYNC)
                }
                Durability::Forced | Durability::Barrier => self.held.force(self.storage.journal().written()),
            }

            let mut position = self.emit_due();
            if durability >= Durability::Forced {
                self.request_sync(durability).await?;
                position = position.max(self.emit_due());
            }
            self.step(|protocol, cx| protocol.resume(position, cx));
        }
        Ok(())
    }

    /// Takes the effects in order. Returns the strictest durability among the records.
    async fn write_batch(&mut self) -> Result<Durability, Failure> {
        let mut strictest = Durability::Unforced;
        let mut effects = std::mem::take(&mut self.effects);

        for effect in effects.drain(..) {
            let origin = self.recorder.as_deref_mut().map(Recorder::take_effect).unwrap_or_default();
            match effect {
                Effect::Write(record, durability) => {
                    strictest = strictest.max(durability);
                    if durability >= Durability::Forced {
                        self.held.add_key(P::key_of(&record));
                    }
                    self.records.push(record);
                    self.record(|recorder| recorder.queue_record(origin));
                }
                Effect::Save(save) => self.save(save).await?,
                Effect::Output(Needs::Nothing, output, promise) => self.emit(output, promise, origin),
                Effect::Output(needs, output, promise) => {
                    self.waiting.push((needs, Waiting::Output(output, promise, origin)))
                }
                Effect::Track(position) => self.waiting.push((Needs::Everything, Waiting::Position(position))),
                Effect::DropHeld => self.held.clear(),
                Effect::Exit(reason) => return Err(reason.into()),
            }
        }

        assert!(self.effects.is_empty(), "`emit` only sends and reports");
        self.effects = effects;
        self.write_records().await?;
        Ok(strictest)
    }

    async fn write_records(&mut self) -> io::Result<()> {
        if !self.records.is_empty() {
            let appended = self.storage.append(&self.records).await;
            if let Some(recorder) = &mut self.recorder
                && appended.is_ok()
            {
                self.records
                    .iter()
                    .for_each(|record| recorder.write(&Tree::new(record), self.storage.journal().written()));
            }
            self.since_checkpoint += self.records.len();
            // Even a failed write may leave some of its records.
            self.records.drain(..).for_each(|record| self.judge.begin_change(Change::Record(record)));
            appended?;
            self.after_wait();
        }
        Ok(())
    }

    async fn save(&mut self, save: Save<P>) -> io::Result<()> {
        self.write_records().await?;
        self.judge.begin_change(Change::Save(save.clone()));
        self.storage.persist(save).await?;
        self.record_sync();
        self.record(|recorder| recorder.saved());
        self.since_checkpoint = 0;
        self.after_wait();
        Ok(())
    }

    /// Asks for a sync of all that is written. With group commit, the sync runs during [`Driver::wait`].
    async fn request_sync(&mut self, durability: Durability) -> io::Result<()> {
        self.requested = self.storage.journal().written();
        if durability == Durability::Barrier || !self.host.terms.tuning.has(Switch::GroupCommit) {
            self.storage.journal().sync().await?;
            self.record_sync();
            self.after_wait();
        }
        Ok(())
    }

    /// Emits the outputs whose needs are met, older ones first, and holds the others. Returns the greatest position
    /// that has become durable.
    fn emit_due(&mut self) -> Option<u64> {
        let durable = self.storage.journal().durable();
        let mut position = None;
        for item in self.held.take_due(durable) {
            position = position.max(self.release(item));
        }

        let mut waiting = std::mem::take(&mut self.waiting);
        for (needs, item) in waiting.drain(..) {
            if let Some(item) = self.held.pass(needs, item, durable) {
                position = position.max(self.release(item));
            }
        }
        self.waiting = waiting;
        position
    }

    fn release(&mut self, item: Waiting<P::Output>) -> Option<u64> {
        match item {
            Waiting::Position(position) => Some(position),
            Waiting::Output(output, promise, origin) => {
                self.emit(output, promise, origin);
                None
            }
        }
    }

    /// Performs a lazy sync and a checkpoint, if they are due.
    async fn maintain_journal(&mut self) -> Result<(), Failure> {
        if self.lazy_sync.take_if(|due| self.time.now >= *due).is_some() {
            self.request_sync(Durability::Lazy).await?;
        }

        if P::wants_checkpoint(self.since_checkpoint)
            && self.storage.journal().is_long()
            && let Some(checkpoint) = self.protocol.checkpoint()
        {
            self.step(|_, cx| cx.save(checkpoint));
            self.write_batch().await?;
        }
        Ok(())
    }

    /// Waits for a packet, a deadline or the end of a sync.
    async fn wait(&mut self) -> io::Result<()> {
        let journal = self.storage.journal();
        // A checkpoint also syncs.
        if self.held.has_due(journal.durable()) {
            return Ok(());
        }

        let deadline = self.protocol.deadline().min(self.lazy_sync.unwrap_or(Duration::MAX));
        let limit = deadline.saturating_sub(self.time.now).max(P::MIN_WAIT);
        let input = self.alarm.wait(self.transport.socket().readable(), limit);
        if journal.durable() < self.requested {
            tokio::select! {
                biased;
                synced = journal.next_sync() => synced?,
                () = input => {}
            }
        } else {
            input.await;
        }

        self.after_wait();
        Ok(())
    }

    fn after_wait(&mut self) {
        self.time = time_on(&self.clock);
        self.judge.follow(&mut self.storage);
    }
}

#[cfg(test)]
mod tests;
