//! The results of experiments in words. A fault is named only if the failure went away without it, under every
//! timing that was tried, and stayed with it under several.

use super::capitalised;
use crate::explain::explanation::{Change, Experiment, Timings, Trial};
use crate::record::traffic::CONNECTIONS_LOST;
use crate::record::{FaultRecord, RunRecord};
use crate::text::nouns::{a_fault, fault_noun};
use crate::text::{clipped, counted, seconds};

const PASSES: &str = "the run passes";
const IS_HARMLESS: &str = "clients see no harm";
const DIFFERS: &str = "the run fails in another way";

/// Returns a sentence for each conclusion from the experiments. Without experiments, it names no fault.
pub(crate) fn sentences(record: &RunRecord, experiments: &[Experiment], control: Option<Timings>) -> Vec<String> {
    if record.applied_faults.iter().all(|fault| fault.began.is_none()) {
        return vec!["No fault is needed".to_owned()];
    }
    if let Some(Timings { failed, tried }) = control.filter(|control| !control.can_show_causes()) {
        // Shrinking has tested the faults under the plan's own timing only, and the line `needs` reports that.
        let doubt = match &record.shrunk {
            Some(shrunk) if shrunk.is_minimal => {
                "Each remaining fault is needed under this timing, but may only shift it"
            }
            Some(_) => "The remaining faults may only shift the timing",
            None => "No fault is shown to be a cause",
        };
        return vec![format!(
            "{doubt}, because other latencies alone end or change the failure in {} of {tried} runs",
            tried - failed
        )];
    }

    let mut sentences = needs(record, experiments);
    let needed =
        Vec::from_iter(record.applied_faults.iter().filter(|fault| result_without(experiments, fault).is_some()));
    for experiment in experiments.iter().filter(|experiment| !experiment.fails_retimed) {
        let Change::Milder { fault, kind } = &experiment.change else { continue };
        let Some(fault) = needed.iter().find(|needed| needed.id == *fault) else { continue };
        sentences.extend(milder(fault, kind, experiment, needed.len() == 1));
    }

    let other = if sentences.is_empty() { "fault" } else { "other fault" };
    let removals = || experiments.iter().filter(|one| matches!(one.change, Change::Without { .. }));
    let in_vain = removals().filter(|one| one.result == Trial::Failed && !one.fails_retimed);
    let of_timing = removals().filter(|one| one.fails_retimed);
    for (count, fails) in
        [(in_vain.count(), "The run still fails"), (of_timing.count(), "With other latencies, the run fails")]
    {
        let any = if count > 1 { "any one of " } else { "" };
        sentences.extend((count > 0).then(|| format!("{fails} without {any}{}", counted(count as u64, other))));
    }
    sentences
}

/// A sentence for each result that the removal of a fault has had.
pub(crate) fn needs(record: &RunRecord, experiments: &[Experiment]) -> Vec<String> {
    let removed = experiments.iter().filter_map(|experiment| match experiment.change {
        Change::Without { fault } => fault_of(record, fault),
        _ => None,
    });
    let sentence = |result: &str| {
        let faults = Vec::from_iter(removed.clone().filter(|fault| result_without(experiments, fault) == Some(result)));
        Some(format!("{} {}", capitalised(result), without_each(&faults)?))
    };
    [PASSES, IS_HARMLESS, DIFFERS].into_iter().filter_map(sentence).collect()
}

/// Returns `None` unless the removal of the fault has ended or changed the failure.
pub(crate) fn result_without(experiments: &[Experiment], fault: &FaultRecord) -> Option<&'static str> {
    let removal = experiments.iter().find(|one| one.change == Change::Without { fault: fault.id })?;
    match removal.result {
        _ if removal.fails_retimed => None,
        Trial::Passed => Some(PASSES),
        Trial::FailedOtherwise if removal.ends_harm => Some(IS_HARMLESS),
        Trial::FailedOtherwise => Some(DIFFERS),
        Trial::Failed | Trial::Undecided => None,
    }
}

/// Says whether the difference between a fault and its milder kind matters.
fn milder(fault: &FaultRecord, kind: &str, experiment: &Experiment, is_only: bool) -> Option<String> {
    let place = match is_only {
        true => format!("in place of the {}", fault_noun(&fault.kind)),
        false => format!("in place of the {} at {} s", fault_noun(&fault.kind), seconds(fault.began?)),
    };
    let milder = a_fault(kind);

    match experiment.result {
        _ if experiment.ends_harm => {
            let detail = losses(fault).map(|losses| format!(": that needs {losses}"));
            Some(format!("With {milder} {place}, clients see no harm{}", detail.unwrap_or_default()))
        }
        Trial::Passed => {
            let detail = losses(fault).map(|losses| format!(": the failure needs {losses}"));
            Some(format!("With {milder} {place}, the run passes{}", detail.unwrap_or_default()))
        }
        Trial::Failed => Some(format!("With {milder} {place}, the run fails in the same way")),
        Trial::FailedOtherwise | Trial::Undecided => None,
    }
}

/// What a power loss or a wipe did beyond ending the process.
fn losses(fault: &FaultRecord) -> Option<String> {
    let mut losses = Vec::new();
    if let Some(&bytes @ 1..) = fault.effects.get("bytes lost") {
        let data = if fault.kind == "wipe" { "the disk" } else { "unsynced data" };
        losses.push(format!("the loss of {data} ({} in all)", counted(bytes, "byte")));
    }
    if let Some(&connections @ 1..) = fault.effects.get(CONNECTIONS_LOST) {
        losses.push(format!("a machine that goes silent (it left {} half-open)", counted(connections, "connection")));
    }
    (!losses.is_empty()).then(|| losses.join(", or "))
}

/// Describes a change of the plan: `without the kill (n2, 0.300..0.310 s)`.
pub(crate) fn change(record: &RunRecord, change: &Change) -> String {
    let named = |id: &u32| fault_of(record, *id).map_or_else(|| format!("fault {id}"), named);
    match change {
        Change::Without { fault } => format!("without {}", named(fault)),
        Change::Milder { fault, kind } => format!("with {} in place of {}", a_fault(kind), named(fault)),
        Change::Shorter { fault, lasts_ms } => format!("with {} ending after {lasts_ms} ms", named(fault)),
        Change::Retimed { .. } => "with other latencies".to_owned(),
        Change::WithoutOperation { operation } => format!("without operation #{operation}"),
    }
}

fn fault_of(record: &RunRecord, id: u32) -> Option<&FaultRecord> {
    record.applied_faults.iter().find(|fault| fault.id == id)
}

/// Each fault was removed alone, so each gets a "without" of its own.
fn without_each(faults: &[&FaultRecord]) -> Option<String> {
    let parts: Vec<String> = faults.iter().map(|fault| format!("without {}", named(fault))).collect();
    let (last, others) = parts.split_last()?;
    Some(if others.is_empty() { last.clone() } else { format!("{}, or {last}", others.join(", ")) })
}

/// Example: `the kill (n2, 0.300..0.310 s)`.
fn named(fault: &FaultRecord) -> String {
    let time = match (fault.began.unwrap_or_default(), fault.ended) {
        (began, Some(ended)) if ended > began => format!("{}..{} s", seconds(began), seconds(ended)),
        (began, Some(_)) => format!("at {} s", seconds(began)),
        (began, None) => format!("from {} s on", seconds(began)),
    };
    format!("the {} ({}, {time})", fault_noun(&fault.kind), clipped(&fault.description, 100))
}
