//! Records everything that a program asks for and does not get, so that no failure of it is blamed on the program alone.

use std::collections::BTreeSet;

use rustix::io::Errno;

use super::Tracer;
use crate::linux::calls::{Call, Failure, files};
use crate::linux::table;
use crate::{Gap, GapKind};

/// A program that tries ever new paths must not fill the memory.
const MOST_GAPS: usize = 200;

/// The gaps that the programs of one host have met.
#[derive(Default)]
pub struct Gaps {
    known: BTreeSet<Gap>,
    new: Vec<Gap>,
}

impl Gaps {
    pub fn take_new(&mut self) -> Vec<Gap> {
        std::mem::take(&mut self.new)
    }
}

impl Tracer {
    /// Fails a call that would work on a real machine. `what` is a noun phrase.
    pub fn refuse(&mut self, call: &Call, what: String, error: Errno) -> Failure {
        self.note_gap(call, what, GapKind::Refused);
        error.into()
    }

    /// Records that a call succeeds without its effect, or with made-up values.
    pub fn note_stub(&mut self, call: &Call, what: String) {
        self.note_gap(call, what, GapKind::Stubbed);
    }

    fn note_gap(&mut self, call: &Call, what: String, kind: GapKind) {
        let gap = Gap { program: self.program_name(call.thread).to_owned(), what, kind };

        let gaps = &mut self.hosts[call.host].gaps;
        if gaps.known.len() < MOST_GAPS && gaps.known.insert(gap.clone()) {
            gaps.new.push(gap);
        }
    }

    /// Records the errors of the kernel that come from our overlays and our file systems in memory.
    pub(super) fn note_error_of_view(&mut self, call: &Call) {
        let reason = match call.kernel_error() {
            Some(Errno::ROFS) => "it is read-only here",
            Some(Errno::OVERFLOW) => "it or a parent belongs to another user or group",
            Some(Errno::XDEV) => "it would move between layers or file systems",
            Some(Errno::OPNOTSUPP | Errno::NOSPC) => "files are in memory here",
            _ => return,
        };

        if let Some(file) = files::subject(call) {
            let what = format!("`{}` of {} ({reason})", table::name(call.number), file.display());
            self.note_gap(call, what, GapKind::Refused);
        }
    }
}
