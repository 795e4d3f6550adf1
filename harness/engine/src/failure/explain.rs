//! Explains a failure: first from the run itself, then by running its plan again.
//!
//! ```text
//!   failing run ──► cause          the violation in the system's words, and what the trace proves
//!     its plan  ──► capture ──►    diagram: the steps or messages that led to the failure
//!               ──► experiments    the faults that it needs, and the nearest run that passes
//! ```

mod choices;
mod similar;
mod slice;
mod source_lines;
mod waits;

use std::collections::BTreeSet;
use std::sync::Arc;

use shakedown_results::explain::cause::Cause;
use shakedown_results::explain::diagram::{Diagram, Listing};
use shakedown_results::explain::explanation::{Change, Experiment, Explanation, Original, Trial};
use shakedown_results::record::traffic::{DEFECT_MARK, Message, Traffic};
use shakedown_results::{AnomalyRecord, TraceLine, VerdictWord, describe_events};
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::is_warning;
use shakedown_system::{FailedRun, Observation};

use crate::catalogue::{JudgedRun, Pairing};
use crate::failure::{capture, experiments};

/// The greatest length of [`Cause::events`].
const SIMILAR_EVENTS: usize = 7;

/// Runs the plan of a failing run again, with and without changes, to explain its failure.
pub fn investigate(pairing: &dyn Pairing, failing: &mut JudgedRun, threads: usize) {
    examine(pairing, failing, &|failing, traffic| experiments::run(pairing, failing, traffic, threads));
}

/// Like [`investigate`], without experiments: the plan runs only once more.
pub fn tell_story(pairing: &dyn Pairing, failing: &mut JudgedRun) {
    examine(pairing, failing, &|_, _| experiments::Results::default());
}

fn examine(
    pairing: &dyn Pairing,
    failing: &mut JudgedRun,
    test_causes: &dyn Fn(&JudgedRun, &Traffic) -> experiments::Results,
) {
    failing.explain();
    // A run of programs has its diagram already, and each experiment would take seconds.
    if pairing.is_real() {
        return pairing.reproducer().add_stacks(pairing, failing);
    }

    let Some(explanation) = failing.explanation().cloned() else { return };
    // If the system is not deterministic, a second run says nothing about the first.
    let is_same_run = |(again, _): &(JudgedRun, _)| again.record.events_hash == failing.record.events_hash;
    let Some((_, mut traffic)) = capture::run(pairing, failing.plan.clone()).ok().filter(is_same_run) else { return };
    let experiments::Results { experiments, nearest, timings } = test_causes(failing, &traffic);

    // An experiment keeps the other faults in their place, so it can find a smaller plan than the reduction.
    let is_smaller = |one: &Experiment| matches!(one.change, Change::Without { .. }) && one.result == Trial::Failed;
    if let Some(shrunk) = &mut failing.record.shrunk {
        shrunk.is_minimal &= !experiments.iter().any(is_smaller);
    }

    slice::rank(&mut traffic, failing, &explanation.cause);
    let transactions = std::mem::take(&mut traffic.transactions);
    let explanation = Explanation { experiments, nearest, timings, transactions, ..explanation };
    let mut diagram =
        Diagram::new(&failing.record, &failing.execution.history, &failing.described_trace(), &traffic, &explanation);
    if let Some(diagram) = &mut diagram {
        diagram.add_source_lines(&|place| source_lines::at(place, &traffic.source_files).unwrap_or_default());
    }

    failing.set_explanation(Explanation { diagram, ..explanation });
    // The cause gets the new names of the transactions.
    failing.explain();

    if failing.plan.machines().is_some() {
        failing.add_facts(choices::facts(pairing, failing, &traffic));
        failing.add_facts(Vec::from_iter(waits::fact(&failing.record, &traffic)));
        failing.add_facts(Vec::from_iter(need_for_strict_disk(pairing, failing)));
    }
}

/// Says so if a failure needs a disk on which a synced file may lose its name.
pub(crate) fn need_for_strict_disk(pairing: &dyn Pairing, failing: &JudgedRun) -> Option<String> {
    let (needs, result) = control(pairing, failing.plan.with_names_kept()?)?;
    Some(format!(
        "The failure {needs} `sync_keeps_name` to be false: the run {result} if a synced file keeps its name, as on ext4 and XFS"
    ))
}

/// Says so if a failure of programs needs a power loss, which not every system promises to survive.
pub(crate) fn need_for_power_loss(pairing: &dyn Pairing, failing: &JudgedRun) -> Option<String> {
    let (needs, result) = control(pairing, failing.plan.without_power_loss()?)?;
    Some(format!(
        "The failure {needs} a power loss: the run {result} with a kill in its place. If the system does not promise to \
         survive one, leave `power-loss` out of its faults"
    ))
}

/// Says so if a failure of programs needs the zeros that a power loss rarely leaves.
pub(crate) fn need_for_zeros(pairing: &dyn Pairing, failing: &JudgedRun) -> Option<String> {
    let (needs, result) = control(pairing, failing.plan.without_zeros()?)?;
    Some(format!(
        "The failure {needs} zeros at the end of a file, which a real power loss leaves only rarely: the run {result} without \
         them. `zeros_after_power_loss = false` turns them off"
    ))
}

/// Runs a plan that lacks one trait of a failing one. Unless it fails too, returns the verbs for the need and the run.
fn control(pairing: &dyn Pairing, plan: Plan) -> Option<(&'static str, &'static str)> {
    match pairing.run(plan).ok()?.record.verdict {
        VerdictWord::Valid => Some(("needs", "passes")),
        // A shrunk plan often has too few operations for a pass.
        VerdictWord::Unknown => Some(("may need", "shows none")),
        VerdictWord::Invalid => None,
    }
}

impl JudgedRun {
    /// Adds the cause of a failure to the record, once the rest of the record is complete.
    pub fn explain(&mut self) {
        let Some(cause) = self.cause() else { return };
        let known = self.explanation().cloned().unwrap_or_else(|| Explanation::new(Cause::default()));
        self.set_explanation(Explanation { cause, ..known }.with_names(&self.trace()));
    }

    /// Like [`JudgedRun::explain`], with a diagram of the traffic of a run that can't be repeated.
    pub fn explain_with(&mut self, traffic: &Traffic) {
        let Some(cause) = self.cause() else { return };
        let trace = self.trace();
        let explanation = Explanation::new(cause).with_names(&trace);
        let diagram = Diagram::new(&self.record, &self.execution.history, &trace, traffic, &explanation);
        self.set_explanation(Explanation { diagram, ..explanation });
    }

    /// Adds measurements to the page of a real run. Without a failure, the page shows the first `messages`.
    pub fn add_figures(&mut self, figures: Vec<(String, String)>, messages: &[Message]) {
        let of_pass = || Explanation {
            diagram: Some(Diagram::for_messages(&self.execution.history, messages)),
            ..Explanation::new(Cause::default())
        };
        let explanation = self.explanation().cloned().unwrap_or_else(of_pass);
        self.attach(Explanation { figures, ..explanation });
    }

    /// Undoes [`JudgedRun::add_figures`].
    pub fn remove_explanation(&mut self) {
        self.explanation = None;
    }

    /// Adds sentences that other runs have proven to the explanation.
    pub fn add_facts(&mut self, facts: Vec<String>) {
        let Some(mut explanation) = self.explanation().cloned() else { return };
        explanation.cause.facts.extend(facts);
        self.set_explanation(explanation);
    }

    /// Adds stacks or the output of programs to the story.
    pub fn add_listings(&mut self, listings: Vec<Listing>) {
        let Some(mut explanation) = self.explanation().cloned() else { return };
        if let Some(diagram) = &mut explanation.diagram {
            diagram.add_listings(listings);
        }
        self.attach(explanation);
    }

    /// The explanation of the failure.
    pub fn explanation(&self) -> Option<&Explanation> {
        self.explanation.as_deref()
    }

    /// Adds the failure of the run from which this one was reduced to the explanation.
    pub fn set_original(&mut self, original: Option<Original>) {
        if let Some(explanation) = self.explanation().cloned() {
            self.attach(Explanation { original, ..explanation });
        }
    }

    /// The trace, with the words of the system's glossary. A planted defect must not give itself away, so its marks are
    /// left out.
    pub(crate) fn described_trace(&self) -> Vec<TraceLine> {
        let mut described = self.trace();
        described.retain(|line| line.event != DEFECT_MARK);
        describe_events(&mut described, self.execution.glossary.descriptions());
        described
    }

    fn set_explanation(&mut self, explanation: Explanation) {
        self.record.cause = Some(explanation.sentence(&self.record));
        self.attach(explanation);
    }

    fn attach(&mut self, explanation: Explanation) {
        self.explanation = Some(Arc::new(explanation));
    }

    fn cause(&self) -> Option<Cause> {
        let JudgedRun { record, execution, .. } = self;
        let anomaly =
            record.anomalies.iter().find(|anomaly| anomaly.claimed && record.verdict == VerdictWord::Invalid)?;
        let (trace, events) = (self.trace(), self.events());
        let trigger = self.trigger(anomaly, &events).cloned();
        let mut cause = Cause::new(record, &execution.history, &trace, trigger)?;
        cause.place = execution.exit(anomaly).and_then(|exit| exit.place.clone());
        let so_far = record.anomalies.iter().filter(|other| other.claimed && other.at <= anomaly.at);
        let positions: BTreeSet<usize> = so_far.flat_map(|other| execution.evidence(&other.name)).collect();
        cause.evidence = positions.into_iter().filter_map(|position| events.get(position).cloned()).collect();
        let similar = cause.trigger.iter().flat_map(|trigger| similar::leading_to(&trace, trigger, SIMILAR_EVENTS));
        cause.events = similar.cloned().collect();
        for lines in [cause.trigger.as_mut_slice(), &mut cause.evidence, &mut cause.events] {
            describe_events(lines, execution.glossary.descriptions());
        }
        cause.is_internal = record.anomalies.iter().all(|other| !other.claimed || self.is_internal(other, &events));

        if let Some(meaning) = execution.glossary.meaning(&anomaly.name) {
            if !meaning.title.is_empty() {
                cause.title = meaning.title.to_owned();
            }
            (cause.rule, cause.risk) = (meaning.rule.map(str::to_owned), Some(meaning.risk.to_owned()));
        }
        cause.facts.extend(self.facts_of_the_system(anomaly, &trace));
        let warnings = record.anomalies.iter().filter(|other| is_warning(other));
        cause.facts.extend(warnings.map(|warning| format!("In this run, {}", warning.sentence)));
        Some(cause)
    }

    /// True if only events of nodes prove a violation.
    fn is_internal(&self, anomaly: &AnomalyRecord, events: &[TraceLine]) -> bool {
        let evidence =
            Vec::from_iter(self.execution.evidence(&anomaly.name).filter_map(|position| events.get(position)));
        let is_of_nodes = !evidence.is_empty() && evidence.iter().all(|line| !line.fields.contains_key("operation"));
        is_of_nodes && anomaly.operations.is_empty()
    }

    /// The event at which a process ended or an invariant broke.
    fn trigger<'e>(&self, anomaly: &AnomalyRecord, events: &'e [TraceLine]) -> Option<&'e TraceLine> {
        let is_exit = |line: &&TraceLine| line.event == "stopped" && line.fields.contains_key("how");
        match self.execution.exit(anomaly) {
            Some(_) => events.iter().filter(|line| Some(line.time) >= anomaly.at).find(is_exit),
            None if anomaly.operations.is_empty() => events.get(self.execution.evidence(&anomaly.name).max()?),
            None => None,
        }
    }

    /// Applies the rules of the system's glossary.
    fn facts_of_the_system(&self, anomaly: &AnomalyRecord, trace: &[TraceLine]) -> Vec<String> {
        let lines: Vec<Observed<'_>> = trace.iter().map(Observed).collect();
        let events: Vec<&dyn Observation> = lines.iter().map(|line| line as _).collect();
        let faults = &self.record.applied_faults;
        let began = faults.iter().filter_map(|fault| fault.began).min().unwrap_or_default();
        let ended = faults.iter().filter_map(|fault| fault.ended).max().unwrap_or_default();
        let run = FailedRun {
            breaks: &anomaly.breaks,
            events: &events,
            faults: began..ended,
            healed: self.record.phases.healed,
        };
        self.execution.glossary.rules().iter().filter_map(|rule| rule(&run)).collect()
    }
}

struct Observed<'a>(&'a TraceLine);

impl Observation for Observed<'_> {
    fn node(&self) -> &str {
        &self.0.node
    }

    fn at(&self) -> u64 {
        self.0.time
    }

    fn event(&self) -> &str {
        &self.0.event
    }

    fn number(&self, field: &str) -> Option<u64> {
        self.0.fields.get(field)?.as_u64()
    }

    fn text(&self, field: &str) -> Option<&str> {
        self.0.fields.get(field)?.as_str()
    }
}
