//! The round trips and syncs of each mode's reads and writes, beside the latency that was measured.

use serde::Serialize;

use super::cell::milliseconds;
use super::respects::some_of;
use super::{MeasuredMode, Report, distinct};

const KINDS: [&str; 2] = ["reads", "writes"];

/// A path is absent if it had too few answers.
#[derive(Clone, Debug, Serialize)]
pub struct PathRecords {
    pub reads: Option<PathRecord>,
    pub writes: Option<PathRecord>,
}

/// Its times are means over the answered requests without a failure.
#[derive(Clone, Debug, Serialize)]
pub struct PathRecord {
    pub words: String,
    /// The sum of the round trips and syncs, without and with the steps that only some requests need.
    pub computed_ms: [f64; 2],
    pub measured_ms: f64,
}

impl PathRecord {
    fn mostly_queues(&self) -> bool {
        self.measured_ms > 2.0 * self.computed_ms[1]
    }

    fn figures(&self) -> String {
        let computed = distinct(self.computed_ms.into_iter().map(milliseconds)).join(" to ");
        let remark = if self.mostly_queues() { ": queueing dominates" } else { "" };
        format!("mean {computed} ms by arithmetic, {} measured{remark}", milliseconds(self.measured_ms))
    }
}

impl Report<'_> {
    fn path(&self, mode: &MeasuredMode, kind: &str) -> Option<&PathRecord> {
        let PathRecords { reads, writes } = self.paths.get(&mode.name())?;
        if kind == KINDS[0] { reads.as_ref() } else { writes.as_ref() }
    }

    /// A line for each path of a mode, without its name.
    pub(super) fn paths_of(&self, mode: &MeasuredMode) -> Vec<String> {
        let line = |kind| self.path(mode, kind).map(|path| format!("{kind} {} ({})", path.words, path.figures()));
        KINDS.into_iter().filter_map(line).collect()
    }

    /// A line for each path of these modes.
    pub(super) fn all_paths(&self, modes: &[&MeasuredMode]) -> Vec<String> {
        KINDS.into_iter().flat_map(|kind| self.lines_of(modes, kind, true)).collect()
    }

    /// If the first of the ranked modes is faster than the second, the paths in which they differ.
    pub(super) fn deciding_paths(&self, modes: &[&MeasuredMode]) -> Vec<String> {
        let Some(modes @ [first, second]) = modes.first_chunk() else { return Vec::new() };
        if self.scenario.need.is_empty() || !first.is_clearly_faster(second) {
            return Vec::new();
        }

        let differ =
            |kind: &&str| distinct(modes.iter().filter_map(|mode| Some(&self.path(mode, kind)?.words))).len() > 1;
        KINDS.into_iter().filter(differ).flat_map(|kind| self.lines_of(modes, kind, false)).collect()
    }

    fn lines_of(&self, modes: &[&MeasuredMode], kind: &str, has_figures: bool) -> Vec<String> {
        let line = |mode: &&MeasuredMode| {
            let path = self.path(mode, kind)?;
            let figures = if has_figures { format!(" ({})", path.figures()) } else { String::new() };
            Some(format!("{} {kind} {}{figures}", self.label(mode), path.words))
        };
        modes.iter().filter_map(line).collect()
    }

    pub(super) fn queueing(&self, modes: &[&MeasuredMode]) -> Option<String> {
        let queues = |mode: &&&MeasuredMode| {
            KINDS.iter().any(|kind| self.path(mode, kind).is_some_and(PathRecord::mostly_queues))
        };
        let names: Vec<String> = modes.iter().filter(queues).map(|mode| self.label(mode)).collect();

        (!names.is_empty()).then(|| {
            format!(
                "Queueing dominates in {}: reads or writes take over twice as long as their round trips and syncs",
                some_of(names)
            )
        })
    }
}
