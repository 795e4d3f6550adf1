//! Records everything that a program asks for and does not get, so that no failure of it is blamed on the program alone.

use std::collections::BTreeSet;
use std::path::Path;

use rustix::io::Errno;

use super::Tracer;
use crate::linux::calls::{Call, Failure, files};
use crate::linux::table;
use crate::{Gap, GapKind};

/// A program that tries ever new options must not fill the memory.
const MAX_OF_A_KIND: usize = 200;

/// The gaps that the programs of one host have met.
#[derive(Default)]
pub(crate) struct Gaps {
    /// Without their examples.
    known: BTreeSet<Gap>,
    new: Vec<Gap>,
}

impl Gaps {
    pub(crate) fn take_new(&mut self) -> Vec<Gap> {
        std::mem::take(&mut self.new)
    }

    /// `example` is the first file that has met the gap.
    fn note(&mut self, gap: Gap, example: Option<&Path>) {
        let is_new = !self.known.contains(&gap)
            && self.known.iter().filter(|known| known.kind == gap.kind).count() < MAX_OF_A_KIND;
        if is_new {
            let what = example.map_or_else(|| gap.what.clone(), |file| format!("{} at {}", gap.what, file.display()));
            self.new.push(Gap { what, ..gap.clone() });
            self.known.insert(gap);
        }
    }
}

impl Tracer {
    /// Fails a call that would work on a real machine. `what` is a noun phrase.
    pub(crate) fn refuse(&mut self, call: &Call, what: String, error: Errno) -> Failure {
        self.note_gap(call, what, GapKind::Refused, None);
        error.into()
    }

    /// Records that a call succeeds without its effect, or with made-up values.
    pub(crate) fn note_stub(&mut self, call: &Call, what: String) {
        self.note_gap(call, what, GapKind::Stubbed, None);
    }

    pub(crate) fn note_gap(&mut self, call: &Call, what: String, kind: GapKind, example: Option<&Path>) {
        let gap = Gap { program: self.program_name(call.thread).to_owned(), what, kind };
        self.hosts[call.host].gaps.note(gap, example);
    }

    /// Records the errors of the kernel that come from our overlays and our file systems in memory.
    pub(super) fn note_error_of_view(&mut self, call: &Call) {
        let reason = match call.kernel_error() {
            Some(Errno::ROFS) => "it is read-only here",
            Some(Errno::OVERFLOW) => "it or a parent belongs to another user or group",
            Some(Errno::XDEV) => "it would move between layers or file systems",
            Some(Errno::OPNOTSUPP | Errno::NOSPC) => "files are in memory here",
            Some(Errno::IO) => "before Linux 6.6, an overlay in memory can't replace a real directory",
            _ => return,
        };

        if let Some(file) = files::subject(call) {
            let what = format!("`{}` ({reason})", table::name(call.number));
            self.note_gap(call, what, GapKind::Refused, Some(&file));
        }
    }
}
