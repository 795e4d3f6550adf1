//! **Write conflicts**: for each read, the writes of its key that are in its past but not in the past of the write that
//! it returned.

use super::clocks;
use super::limits::{Exhausted, Limits};
use super::sessions::{NONE, Node, Sessions};
use super::stopped::Stopped;
use super::violation::{Inference, StepReason};

/// `from` conflicts before `to`: `reader` read the value that `to` wrote to the key, with `from` in its past.
#[derive(Clone, Copy)]
pub(super) struct Conflict {
    pub from: Node,
    pub to: Node,
    pub key: u32,
    pub reader: Node,
}

impl Conflict {
    pub(crate) fn inference(self) -> Inference {
        Inference { from: self.from, to: self.to, why: StepReason::Conflict { key: self.key, reader: self.reader } }
    }
}

/// Calls `visit` with (writer, source, reader, key) for each read and session: `writer` is the session's newest write of
/// the key in the past of the read. Skips writers in the past of `source`, the write that the read returned.
pub(super) fn for_each_conflict(
    sessions: &Sessions,
    limits: &Limits,
    mut visit: impl FnMut(Node, Node, Node, u32) -> Result<(), Exhausted>,
) -> Result<(), Stopped> {
    clocks::walk(sessions, limits, |reader, clock, clocks| {
        for read in sessions.reads(reader) {
            let before: &[Node] =
                if read.source == NONE { &sessions.starts[..sessions.count()] } else { clocks.of(read.source) };
            for (session, writers) in sessions.writers(read.key) {
                if clock[session] > before[session]
                    && let Some(writer) = newest(writers, before[session], clock[session])
                {
                    visit(writer, read.source, reader, read.key)?;
                }
            }
        }
        Ok(())
    })
}

/// Returns the last node in `from..end` of a sorted list.
pub(super) fn newest(writers: &[Node], from: Node, end: Node) -> Option<Node> {
    let last = *writers.last()?;
    if last < from || writers[0] >= end {
        return None;
    }
    if last < end {
        return Some(last);
    }
    let below = writers.partition_point(|&writer| writer < end);
    Some(writers[below.checked_sub(1)?]).filter(|&writer| writer >= from)
}
