//! Measures how hard the faults of a run have tried.

use shakedown_results::FaultRecord;
use shakedown_results::record::severity::{Outage, Severity};
use shakedown_simulator::faults::{Kind, Tag};
use shakedown_simulator::plan::Plan;

/// A pass names those of these kinds that it has not met. Each finds bugs that no other one does.
const IMPORTANT: [Kind; 7] =
    [Kind::Kill, Kind::Pause, Kind::Partition, Kind::PowerLoss, Kind::FailingSync, Kind::DiskFull, Kind::ClockJump];

pub(crate) fn measure(plan: &Plan, faults: &[FaultRecord]) -> Severity {
    let outage_of = |fault: &FaultRecord| match Kind::named(&fault.kind)? {
        kind if kind.has(Tag::Kills) => Some(Outage::Kill),
        Kind::Pause | Kind::Partition | Kind::OneWay => Some(Outage::Silence),
        _ => None,
    };

    let important = IMPORTANT.iter().filter(|kind| kind.is_felt_by(plan.nodes.len()));
    Severity {
        important: important.map(|kind| kind.name().to_owned()).collect(),
        ..Severity::for_faults(faults, outage_of)
    }
}
