//! Has the campaign confirm the experiments that looked wrong.

use std::mem::discriminant;

use shakedown_results::VerdictWord;
use shakedown_simulator::plan::Probe;

use super::Search;
use crate::probes::confirmation::second_control;
use crate::probes::judge::{Case, Verdict};
use crate::probes::lab::STEPS_PER_SECOND;
use crate::probes::script::{Act, Observed, Step};
use crate::probes::state::Masks;
use crate::probes::suite::Suite;

/// For each such part of the budget, one confirmation may fail and one may pass. They come on top of it.
const STEPS_PER_CONFIRMATION: u64 = 10 * STEPS_PER_SECOND;
const MIN_CONFIRMATIONS: u64 = 4;

pub(super) struct Suspect {
    pub step: Step,
    /// `None` if a server has failed.
    pub experiment: Option<Observed>,
    pub controls: Vec<Observed>,
}

impl Suspect {
    /// The places at which the runs differ already before the step say nothing.
    pub(super) fn judge(&self, suite: &Suite, masks: &Masks) -> Option<Verdict> {
        let experiment = self.experiment.as_ref()?;
        let unequal = self.controls.iter().flat_map(|control| experiment.before.differences(&control.before, masks));

        let masks = &masks.with_places(unequal).with_readers(self.step.skipped_readers.clone());
        Some(Case { suite, step: &self.step, experiment, controls: &Vec::from_iter(&self.controls), masks }.judge())
    }
}

/// The place of the bug that a probe may have found.
struct Culprit<'a> {
    kind: &'static str,
    route: &'a str,
    node: Option<String>,
}

impl<'a> Culprit<'a> {
    fn new(probe: &Probe, route: &'a str) -> Culprit<'a> {
        let node = match probe {
            Probe::Atomicity { before, .. } | Probe::Linearizability { before: Some(before), .. } => {
                Some(before.node.clone())
            }
            _ => None,
        };
        Culprit { kind: probe.kind(), route, node }
    }

    fn has_route_of(&self, other: &Culprit<'_>) -> bool {
        self.kind == other.kind && self.route == other.route
    }

    fn has_node_of(&self, other: &Culprit<'_>) -> bool {
        self.kind == other.kind && self.node == other.node
    }

    fn words(&self) -> String {
        format!("{} of {}", self.kind, self.route)
    }
}

/// The results of the confirmations so far.
#[derive(Default)]
struct Confirmed<'a> {
    failed: Vec<Culprit<'a>>,
    /// A failure that the user has accepted must not hide that of another route.
    accepted: Vec<Culprit<'a>>,
    refuted: usize,
    /// The volatile fields that the refuted suspects have shown.
    masks: Masks,
    has_lost_write: bool,
}

impl<'a> Search<'a> {
    /// One bug shows in many writes, so each probe fails once for each node, and the others stay suspects. Returns true if a
    /// write was lost.
    pub(super) fn confirm_suspects(&mut self) -> bool {
        let limit = (self.budget / STEPS_PER_CONFIRMATION).max(MIN_CONFIRMATIONS) as usize;
        let mut so_far = Confirmed::default();

        for suspect in in_turn(std::mem::take(&mut self.suspects)) {
            let probe = self.probe_of(&suspect.step);
            let culprit = Culprit::new(&probe, self.choice.exchange(suspect.step.request).route());
            let is_reported = so_far.failed.iter().chain(&so_far.accepted).any(|known| known.has_route_of(&culprit));
            let is_due = so_far.failed.len().max(so_far.refuted) < limit
                && !so_far.failed.iter().any(|known| known.has_node_of(&culprit))
                && self.campaign.wants_more();

            match suspect.judge(self.choice.suite, &so_far.masks) {
                Some(Verdict::Fails { .. }) | None if is_reported => {}
                Some(Verdict::Fails { .. }) | None if is_due => {
                    self.confirm(&suspect.step, probe, culprit, &mut so_far)
                }
                Some(Verdict::Fails { .. }) | None => _ = self.report.suspects.insert(culprit.words()),
                Some(verdict) => self.settle(&suspect.step, verdict),
            }
        }
        so_far.has_lost_write
    }

    fn confirm(&mut self, step: &Step, probe: Probe, culprit: Culprit<'a>, so_far: &mut Confirmed<'a>) {
        let record = self.campaign.confirm(self.lab.plan_with(probe.clone()));
        let notes = record.programs.as_ref().and_then(|facts| facts.coverage.probes.as_ref());
        notes.iter().flat_map(|notes| &notes.remarks).for_each(|remark| self.remark(remark));

        if record.verdict == VerdictWord::Unknown {
            self.remark(&format!("{} was not judged: {}", culprit.words(), record.undecided.unwrap_or_default()));
            self.report.suspects.insert(culprit.words());
        } else {
            self.count(step);
        }
        if record.verdict == VerdictWord::Invalid {
            self.report.suspects.remove(&culprit.words());
        }

        if record.verdict != VerdictWord::Invalid {
            so_far.refuted += 1;
            so_far.masks.extend(second_control(self.lab, &probe).map(|(masks, _)| masks).unwrap_or_default());
        } else if record.marks.is_accepted {
            so_far.accepted.push(culprit);
        } else {
            so_far.has_lost_write |= matches!(probe, Probe::Durability { .. });
            so_far.failed.push(culprit);
        }
    }

    fn probe_of(&self, step: &Step) -> Probe {
        let [request, other] = [step.request, step.other].map(|request| self.choice.exchange(request).name.clone());
        match step.act.clone() {
            Act::Stop(nodes) => Probe::Durability { request, nodes: self.names(&nodes) },
            Act::Cut(before) => Probe::Atomicity { request, before },
            Act::Overlap { before, .. } => Probe::Linearizability { request, before, other },
            Act::Serial { .. } | Act::Peek(_) => unreachable!("a control is no experiment"),
        }
    }
}

/// Orders the suspects so that each probe gets its first confirmation before another gets its second.
fn in_turn(suspects: Vec<Suspect>) -> Vec<Suspect> {
    let mut ranked: Vec<(usize, Suspect)> = Vec::new();
    for suspect in suspects {
        let alike = ranked.iter().filter(|(_, other)| discriminant(&other.step.act) == discriminant(&suspect.step.act));
        ranked.push((alike.count(), suspect));
    }

    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, suspect)| suspect).collect()
}
