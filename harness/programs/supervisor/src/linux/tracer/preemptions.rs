//! Decides whether a thread loses its turn before a system call.
//!
//! A plan names such a point by counting. Each kind of call counts for
//! itself, so that a print or the loading of a library does not move a preemption between two writes of data.

use std::time::Duration;

use super::Tracer;
use crate::interface::COUNTING_BITS;
use crate::linux::Context;
use crate::linux::calls::{Call, file_uses};
use crate::linux::protocol::{Notice, PREEMPTION_WINDOW, Report};
use crate::linux::table;
use crate::{Error, SwitchNote};

/// The object of a call.
#[derive(Clone, Copy)]
enum Target {
    Other,
    Data,
    Socket,
}

const TARGETS: u32 = 3;

impl Tracer {
    /// Counts a point. Returns the time for which its thread waits, if it is preempted.
    pub(super) fn next_preemption(&mut self, call: &Call) -> Result<Option<Duration>, Error> {
        let kind = call.number as u32 * TARGETS + self.target_of(call) as u32;
        let host = &mut self.hosts[call.host];
        let count = host.points.entry(kind).or_default();
        *count += 1;
        let nth = (kind << COUNTING_BITS) + *count;

        if nth % PREEMPTION_WINDOW == 1 {
            self.channel.send(&Report::Preemptions { first: nth }).context("asking for preemptions")?;
            let chosen: Vec<(u32, Duration)> = self.channel.receive().context("receiving preemptions")?;
            host.preemptions.extend(chosen);
        }

        let delay = host.preemptions.remove(&nth);
        if delay.is_some() {
            self.note_preemption(call, nth);
        }
        Ok(delay)
    }

    fn target_of(&self, call: &Call) -> Target {
        match &*call.descriptor.borrow() {
            Some(descriptor) if self.disks.holds(&descriptor.status) => Target::Data,
            Some(descriptor) if self.network.socket_of(descriptor).is_some() => Target::Socket,
            None if file_uses::named_file(self, call).is_some() => Target::Data,
            _ => Target::Other,
        }
    }

    fn note_preemption(&mut self, call: &Call, nth: u32) {
        let program = self.program_name(call.thread).to_owned();
        self.switch_notes.push(SwitchNote::Preempted {
            position: self.position(),
            nth,
            program: program.clone(),
            call: table::name(call.number).to_owned(),
            file: file_uses::file_of(self, call),
        });
        self.hosts[call.host].notices.push(Notice::Preempted { nth, program, call: call.number });
    }
}
