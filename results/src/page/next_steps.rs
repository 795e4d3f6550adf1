//! The steps from a failure to its fix: the events to read, the commands to run and the code to search for.

use super::analysis::Analysis;
use crate::explain::witness::Witness;
use crate::record::RunRecord;
use crate::record::replay::ReplayCommand;
use crate::record::trace::TraceLine;
use crate::record::traffic::LEMMA_BROKEN;
use crate::text::{clipped, seconds, visible};

pub(crate) struct NextSteps {
    /// The time range of the mistake, for a link to its events: `0.607..0.676`.
    pub during: String,
    /// The command that searches for the turning point, unless the record has one.
    pub search: Option<String>,
    /// The command that shrinks the plan, unless that has been done.
    pub shrink: Option<String>,
    /// The command that keeps the failure as a test.
    pub keep: Option<String>,
    /// The place of a panic: `log.rs:88`.
    pub place: Option<String>,
    /// The name of the event that broke an invariant, which leads to the code.
    pub event: Option<String>,
    /// The planted defect, which has the same name in the code.
    pub defect: Option<String>,
}

impl NextSteps {
    /// Returns `None` for a history file, which has no nodes to examine. `witness` is that of the failure.
    pub(crate) fn new(analysis: &Analysis<'_>, witness: &Witness) -> Option<NextSteps> {
        let (record, cause) = (analysis.page.record, &analysis.explanation?.cause);
        let (from, to) = witness.mistake();
        let from = analysis.needed_faults().into_iter().fold(from, u64::min);
        // Every system reports these events, and from many places.
        let is_specific = |event: &&TraceLine| !["role", "started", "stopped", LEMMA_BROKEN].contains(&&*event.event);

        let replay = ReplayCommand::from_record(record);
        Some(NextSteps {
            during: format!("{}..{}", seconds(from), seconds(to)),
            search: search(record, &replay),
            shrink: shrink(record, &replay),
            keep: record.keep_command("shakedown").as_deref().map(visible),
            place: cause.place.as_deref().map(|place| clipped(place, 100)),
            event: cause.trigger.as_ref().filter(is_specific).map(|trigger| clipped(&trigger.event, 60)),
            defect: record.defect.as_deref().map(visible),
        })
    }
}

pub(crate) fn replay_note(record: &RunRecord) -> &'static str {
    if record.is_real() {
        "A real run does not repeat, so this counts how often the plan fails."
    } else if record.difference().is_some() {
        "A second run differed from this one, so the plan may pass."
    } else if record.example().is_some() {
        "The anomaly is the same each time. The replay also tests which faults it needs."
    } else if record.has_programs() {
        "With the same machine and programs, it fails in the same way each time."
    } else {
        "It fails in the same way each time."
    }
}

/// The command that stops a replay of simulated programs, without its step.
pub(crate) fn stop(record: &RunRecord) -> Option<String> {
    record.environment()?;
    ReplayCommand::from_record(record).stop().as_deref().map(visible)
}

fn search(record: &RunRecord, replay: &ReplayCommand) -> Option<String> {
    if record.turning_point.is_some() || record.has_programs() || record.example().is_some() {
        return None;
    }
    replay.turning_point().as_deref().map(visible)
}

fn shrink(record: &RunRecord, replay: &ReplayCommand) -> Option<String> {
    if record.faults == 0 || record.is_reduced() || record.example().is_some() {
        return None;
    }
    replay.shrink().as_deref().map(visible)
}
