//! Records the steps of one process. The driver has a recorder only in the replay for a page.
//!
//! A step is the work on one [`Input`]. What the protocol does at the end of a batch belongs to the only step of that
//! batch, or else is a step of its own.

use std::collections::VecDeque;

use super::Host;
use super::decide::{self, Decision, Pattern};
use crate::description::state::{ShowState, ShownState};
use crate::description::summary::{self, Tree};
use crate::system::Address;
use crate::system::steps::{self, Exchange, Input, Line, Note, StepId};

pub(crate) struct Recorder {
    process: StepId,
    current: StepId,
    batch: Vec<StepId>,
    is_timer_due: bool,
    wakeups: usize,
    /// The origins of the driver's pending effects, of its unwritten records, and of the output that it emits.
    effects: VecDeque<Origin>,
    records: VecDeque<Origin>,
    emitting: Option<Origin>,
    state: ShownState,
    sends: Vec<Intent>,
    writes: Vec<Intent>,
    /// The numbers of the journal's writes that are not durable, with their steps.
    unsynced: Vec<(u64, StepId)>,
    durable: u64,
}

/// The step that made a decision, or passed an effect to the driver.
#[derive(Clone, Copy, Default)]
pub(crate) struct Origin {
    step: StepId,
    wakeup: usize,
}

/// A decision to send or to write.
struct Intent {
    origin: Origin,
    line: Option<Line>,
    pattern: Pattern,
    is_carried_out: bool,
}

impl Recorder {
    /// Begins the first step. Returns `None` if nobody listens.
    pub(crate) fn start(host: &Host, durable: u64) -> Option<Box<Recorder>> {
        if !steps::are_recorded() {
            return None;
        }

        decide::take();
        let process = steps::next_id();
        steps::note(process, Note::Began { process, input: Input::Start, after: Vec::new() });
        Some(Box::new(Recorder {
            process,
            current: process,
            batch: vec![process],
            is_timer_due: false,
            wakeups: 0,
            effects: VecDeque::new(),
            records: VecDeque::new(),
            emitting: None,
            state: ShownState::new(host),
            sends: Vec::new(),
            writes: Vec::new(),
            unsynced: Vec::new(),
            durable,
        }))
    }

    fn begin(&mut self, input: Input, after: Vec<StepId>) {
        self.current = steps::next_id();
        self.batch.push(self.current);
        steps::note(self.current, Note::Began { process: self.process, input, after });
    }

    /// Begins a batch.
    pub(crate) fn wake(&mut self, is_timer_due: bool, holds_outputs: bool) {
        self.batch.clear();
        self.is_timer_due = is_timer_due;
        self.wakeups += 1;

        self.writes.clear();
        self.sends.retain(|intent| holds_outputs && !intent.is_carried_out);
    }

    pub(crate) fn receive(&mut self, host: &Host, from: &Address, packet: &Tree) {
        self.begin(
            Input::Packet { node: host.node_at(from).map(usize::from), exchange: exchange(from, packet) },
            Vec::new(),
        );
        steps::note(self.current, Note::Concerns(packet.subjects("")));
    }

    /// A deadline that a packet of this batch has brought forward is no timer.
    pub(crate) fn tick(&mut self) {
        if self.is_timer_due { self.begin(Input::Timer, Vec::new()) } else { self.settle() }
    }

    pub(crate) fn settle(&mut self) {
        if self.batch.len() != 1 {
            let after = std::mem::take(&mut self.batch);
            self.begin(Input::Batch, after);
        }
    }

    /// Comes before each call of the protocol. Clients and judges pass marks too, and so does a step that panics.
    pub(crate) fn discard_marks(&self) {
        decide::take();
    }

    fn origin(&self) -> Origin {
        Origin { step: self.current, wakeup: self.wakeups }
    }

    /// Notes the decisions and the changes since the last call. `effects` counts the driver's pending effects.
    pub(crate) fn observe(&mut self, protocol: &dyn ShowState, effects: usize) {
        self.effects.resize(effects, self.origin());
        self.take_decisions();
        for variable in self.state.update(protocol) {
            steps::note(self.current, Note::Set(variable));
        }
    }

    fn take_decisions(&mut self) {
        let origin = self.origin();
        for (line, decision) in decide::take() {
            // A start replays the journal through code that decides nothing then.
            let is_replay = self.current == self.process && matches!(decision, Decision::Other);
            if !is_replay && !matches!(decision, Decision::Forward(_) | Decision::Withdraw(_)) {
                steps::note(self.current, Note::Decided(line));
            }

            let intent = |line, pattern| Intent { origin, line, pattern, is_carried_out: false };
            match decision {
                Decision::Send(pattern) => self.sends.push(intent(Some(line), pattern)),
                Decision::Forward(pattern) => self.sends.push(intent(None, pattern)),
                Decision::Withdraw(pattern) => self.withdraw(&pattern),
                Decision::Write(pattern) => self.writes.push(intent(Some(line), pattern)),
                Decision::Other => {}
            }
        }
    }

    fn withdraw(&mut self, pattern: &Pattern) {
        if let Some(last) = self.sends.iter().rposition(|intent| !intent.is_carried_out && intent.pattern == *pattern) {
            self.sends.remove(last);
        }
    }

    /// Returns the origin of the oldest pending effect.
    pub(crate) fn take_effect(&mut self) -> Origin {
        self.effects.pop_front().unwrap_or(self.origin())
    }

    pub(crate) fn queue_record(&mut self, origin: Origin) {
        self.records.push_back(origin);
    }

    pub(crate) fn set_emitting(&mut self, origin: Option<Origin>) {
        self.emitting = origin;
    }

    pub(crate) fn send(&mut self, to: &Address, packet: &Tree) {
        self.take_decisions();
        let origin = self.emitting.unwrap_or(self.origin());
        let (step, line) = carry_out(&mut self.sends, packet, origin);
        steps::note(step, Note::Sends { exchange: exchange(to, packet), line });
    }

    /// `write` is the number of the journal's write that has the record.
    pub(crate) fn write(&mut self, record: &Tree, write: u64) {
        let origin = self.records.pop_front().unwrap_or(self.origin());
        let (step, _) = carry_out(&mut self.writes, record, origin);
        let (kind, content) = summary::of_record(record, self.state.renamed, &self.state.nodes);
        steps::note(step, Note::Wrote(kind, content));
        self.unsynced.push((write, step));
    }

    /// Begins a step if the journal has become more durable.
    pub(crate) fn sync(&mut self, durable: u64) {
        if std::mem::replace(&mut self.durable, durable) >= durable {
            return;
        }

        let mut after =
            Vec::from_iter(self.unsynced.extract_if(.., |(write, _)| *write <= durable).map(|(_, step)| step));
        after.dedup();
        after.iter().for_each(|step| steps::note(*step, Note::Synced));
        after.extend(self.batch.pop());
        self.batch.clear();
        self.begin(Input::Sync, after);
    }

    /// Begins the step after the wait for a snapshot or a checkpoint.
    pub(crate) fn saved(&mut self) {
        self.batch.clear();
        self.begin(Input::Batch, vec![self.current]);
    }
}

fn exchange(peer: &Address, packet: &Tree) -> Exchange {
    Exchange { port: peer.port, request: packet.request_id() }
}

/// Finds the oldest open decision for an output. The packets of a broadcast may share one. Decisions of other wakeups
/// do not count, since their outputs may have been dropped.
fn carry_out(intents: &mut [Intent], output: &Tree, origin: Origin) -> (StepId, Option<Line>) {
    let candidates =
        intents.iter_mut().filter(|intent| intent.origin.wakeup == origin.wakeup && intent.origin.step <= origin.step);
    let matches = candidates.filter(|intent| match &intent.pattern {
        Pattern::Content(content) => output.contains(content),
        Pattern::Kind(kind) => !intent.is_carried_out && output.is_of_kind(kind),
    });
    let (mut shared, open): (Vec<_>, Vec<_>) = matches.partition(|intent| intent.is_carried_out);

    let oldest = open.into_iter().min_by_key(|intent| matches!(intent.pattern, Pattern::Kind(_)));
    let Some(intent) = oldest.or(shared.pop()) else { return (origin.step, None) };
    intent.is_carried_out = true;
    (intent.origin.step, intent.line)
}
