//! Records the steps of one process. The driver has a recorder only in the replay for a page.
//!
//! A step is the work on one [`Input`]. What the protocol does at the end of a batch belongs to the only step of that
//! batch, or else is a step of its own.

use super::Host;
use super::decide::{self, Decision};
use crate::description::state::{ShowState, ShownState};
use crate::description::summary::Tree;
use crate::system::Address;
use crate::system::steps::{self, Input, Line, Note, StepId};

pub struct Recorder {
    process: StepId,
    current: StepId,
    batch: Vec<StepId>,
    is_timer_due: bool,
    state: ShownState,
    sends: Vec<Intent>,
    writes: Vec<Intent>,
    /// The numbers of the journal's writes that are not durable, with their steps.
    unsynced: Vec<(u64, StepId)>,
    durable: u64,
}

/// A decision to send or to write.
struct Intent {
    step: StepId,
    line: Line,
    content: Tree,
    is_carried_out: bool,
}

impl Recorder {
    /// Begins the first step. Returns `None` if nobody listens.
    pub fn start(host: &Host, durable: u64) -> Option<Box<Recorder>> {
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
    pub fn wake(&mut self, is_timer_due: bool, holds_outputs: bool) {
        self.batch.clear();
        self.is_timer_due = is_timer_due;

        // Some decisions never reach the driver, such as a message of a node to itself.
        self.writes.clear();
        self.sends.retain(|intent| holds_outputs && !intent.is_carried_out);
    }

    pub fn receive(&mut self, host: &Host, from: &Address, packet: &Tree) {
        self.begin(Input::Packet { node: host.node_at(from).map(usize::from), port: from.port }, Vec::new());
        steps::note(self.current, Note::Concerns(packet.subjects("")));
    }

    /// A deadline that a packet of this batch has brought forward is no timer.
    pub fn tick(&mut self) {
        if self.is_timer_due { self.begin(Input::Timer, Vec::new()) } else { self.settle() }
    }

    pub fn settle(&mut self) {
        if self.batch.len() != 1 {
            let after = std::mem::take(&mut self.batch);
            self.begin(Input::Batch, after);
        }
    }

    /// Comes before each call of the protocol. Clients and judges pass marks too, and so does a step that panics.
    pub fn discard_marks(&self) {
        decide::take();
    }

    /// Notes the decisions and the changes since the last call.
    pub fn observe(&mut self, protocol: &dyn ShowState) {
        self.take_decisions();
        for variable in self.state.update(protocol) {
            steps::note(self.current, Note::Set(variable));
        }
    }

    fn take_decisions(&mut self) {
        for (line, decision) in decide::take() {
            steps::note(self.current, Note::Decided(line));
            let intent = |content| Intent { step: self.current, line, content, is_carried_out: false };
            match decision {
                Decision::Send(content) => self.sends.push(intent(content)),
                Decision::Write(content) => self.writes.push(intent(content)),
                Decision::Other => {}
            }
        }
    }

    pub fn send(&mut self, to: &Address, packet: &Tree) {
        self.take_decisions();
        let (step, line) = carry_out(&mut self.sends, packet).unzip();
        steps::note(step.unwrap_or(self.current), Note::Sends { port: to.port, line });
    }

    /// `write` is the number of the journal's write that has the record.
    pub fn write(&mut self, record: &Tree, write: u64) {
        let step = carry_out(&mut self.writes, record).map_or(self.current, |(step, _)| step);
        steps::note(step, Note::Wrote(record.kind()));
        self.unsynced.push((write, step));
    }

    /// Begins a step if the journal has become more durable.
    pub fn sync(&mut self, durable: u64) {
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
    pub fn saved(&mut self) {
        self.batch.clear();
        self.begin(Input::Batch, vec![self.current]);
    }
}

/// Finds the oldest open decision for an output. The packets of a broadcast may share one.
fn carry_out(intents: &mut [Intent], output: &Tree) -> Option<(StepId, Line)> {
    let open = intents.iter().position(|intent| !intent.is_carried_out && output.contains(&intent.content));
    let position = open.or_else(|| intents.iter().rposition(|intent| output.contains(&intent.content)))?;

    let intent = &mut intents[position];
    intent.is_carried_out = true;
    Some((intent.step, intent.line))
}
