//! The verdict on a run of programs. It also depends on how much the run has tested, and in real time on the machine.

pub(crate) mod overload;

use std::collections::BTreeMap;
use std::sync::Arc;

use shakedown_engine::catalogue::JudgedRun;
use shakedown_engine::failure::capture::wiretap;
use shakedown_results::explain::diagram::{Diagram, Listing};
use shakedown_results::record::programs::ProgramFacts;
use shakedown_results::record::severity::Severity;
pub(crate) use shakedown_results::record::traffic::STRUCK;
use shakedown_results::record::traffic::{FileChange, Traffic};
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_simulator::faults::Group;
use shakedown_simulator::plan::Plan;
use shakedown_simulator::run::runner::{Execution, Wiretap};

use self::overload::Load;
use crate::protocol::values::Supports;
use crate::secrets::Secrets;
use crate::time;

/// The name of the finding that a server has ended without an excuse.
pub(crate) const EXIT: &str = "failure";

/// The recording of a real run.
pub(crate) struct Ran {
    pub execution: Execution,
    pub facts: ProgramFacts,
    /// The parts of the run's worth that only the driver knows.
    pub dropped_faults: u64,
    pub severity: Option<Severity>,
    /// True if the run ended with open requests.
    pub is_cut_short: bool,
    pub observations: Option<Observations>,
    /// The states that the assertions of the programs name.
    pub reach: BTreeMap<String, u64>,
    pub listings: Vec<Listing>,
    pub load: Load,
    /// `None` if no client has answered `init`.
    pub supports: Option<Supports>,
    pub secrets: Arc<Secrets>,
    pub traffic: Traffic,
    /// The reason why the run can't count as a pass.
    pub doubt: Option<String>,
}

/// All that a simulation has seen below the programs.
pub(crate) struct Observations {
    /// See [`RunRecord::environment`].
    pub environment: u32,
    pub wiretap: Wiretap,
    /// Empty for a plan with windows, whose run is too long for a story of its files.
    pub files: Vec<FileChange>,
}

impl Observations {
    pub(crate) fn add_to(mut self, traffic: &mut Traffic, plan: &Plan, secrets: &Secrets) {
        secrets.mask_bytes(self.wiretap.contents_mut());
        traffic.messages = wiretap::messages(&self.wiretap, &plan.nodes);
        for label in traffic.messages.iter_mut().map(|message| &mut message.label) {
            [&mut label.kind, &mut label.detail, &mut label.whole]
                .into_iter()
                .for_each(|text| secrets.mask_decoded(text));
        }

        if self.files.is_empty() && plan.faults.iter().all(|fault| fault.kind().group() != Group::Disk) {
            return;
        }

        wiretap::add_disks(&self.wiretap, traffic, &plan.nodes);
        // The disks know less about each change, and have another order.
        traffic.files.retain(|change| change.is_loss || self.files.is_empty());
        traffic.files.iter_mut().for_each(|change| change.order = 0);
        // The name of a file may have a secret.
        traffic.files.iter_mut().for_each(|change| secrets.mask_decoded(&mut change.words));
        traffic.syncs.iter_mut().filter_map(|sync| sync.file.as_mut()).for_each(|file| secrets.mask_decoded(file));
        traffic.files.extend(self.files);
        traffic.files.sort_by_key(|change| change.at);
    }
}

/// A violation counts unless an overload explains it. A doubt rules out a pass.
pub(crate) fn conclude(plan: Plan, mut record: RunRecord, mut ran: Ran) -> JudgedRun {
    let time = time::of_plan(&plan);
    time.excuse_early_end(&mut record, &ran);

    let doubt = overload::review(&plan, &mut record, &ran);
    if doubt.is_some() {
        let verdicts = record.claims.iter_mut().map(|claim| &mut claim.verdict).chain([&mut record.verdict]);
        verdicts.for_each(|verdict| *verdict = VerdictWord::Unknown.max(*verdict));
        record.fingerprint.clear();
        record.undecided = doubt;
    }
    time.add_observations(&mut record, &plan, &mut ran);

    let Ran { execution, facts, dropped_faults, severity, reach, listings, mut traffic, .. } = ran;
    facts.record_in(&mut record, &execution.history);
    if let Some(evidence) = &mut record.evidence {
        evidence.faults_dropped = dropped_faults;
        evidence.severity = severity;
    }

    for (state, times) in reach {
        *record.reach.entry(state).or_default() += times;
    }

    let proof = record.anomalies.first().map_or(&[][..], |anomaly| &anomaly.operations);
    if Diagram::is_whole(&record, &execution.history) {
        traffic.messages.iter_mut().for_each(|message| message.label.restore_detail());
    } else {
        // The requests of other operations would crowd the messages and logs of the servers out of the diagram.
        traffic
            .messages
            .retain(|message| message.operation.is_none_or(|operation| time.shows_requests_of(operation, proof)));
    }

    let mut judged = JudgedRun::new(plan, record, execution);
    judged.explain_with(&traffic);
    judged.add_listings(listings);
    judged.add_facts(strikes(&judged));
    judged
}

/// A sentence for each fault that began before a call for a file, unless the run has too many for a reader.
fn strikes(JudgedRun { record, execution, .. }: &JudgedRun) -> Vec<String> {
    const MAX_SENTENCES: usize = 3;

    let struck = execution.trace.iter().filter(|event| event.event == STRUCK);
    let sentences = Vec::from_iter(struck.filter_map(|event| {
        Some(format!("A fault began when {} was about to call {}", record.nodes[event.host], event.text("call")?))
    }));
    if sentences.len() <= MAX_SENTENCES { sentences } else { Vec::new() }
}
