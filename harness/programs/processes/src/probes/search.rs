//! Makes as many experiments as the budget allows, and hands those that look wrong to a confirmation.
//!
//! Starting a system costs more than many requests, so one run makes a whole batch of experiments. Its first one follows
//! the tests exactly. A later one may find a state that the earlier ones have changed, and then waits for another batch.

mod batches;
mod families;
mod restarts;
mod suspects;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use shakedown_engine::catalogue::Confirmations;
use shakedown_results::record::probing::{Probing, RouteProbes};
use shakedown_simulator::faults::Kind;
use shakedown_simulator::search::Scenario;

use super::choice::Choice;
use super::confirmation::recorded;
use super::judge::Verdict;
use super::lab::{Lab, STEPS_PER_SECOND};
use super::script::{Act, Observed, Outcome, Script, Side, Step};
use super::state::FAILED_OBSERVER;
use crate::definition::Choice as FaultChoice;
use crate::pairing::plans;
use suspects::Suspect;

/// Each kind of write has its line in the record of the run.
const MAX_KINDS: usize = 200;
const MAX_REMARKS: usize = 20;
/// A batch gets at most this part of the budget, so that all probes get some.
const BATCHES_PER_BUDGET: u64 = 6;

/// Returns `None` if the campaign has no probes: it lacks a budget for them, or has no faults at all.
pub(crate) fn search(lab: &Lab<'_>, scenario: &Scenario, campaign: &mut dyn Confirmations) -> Option<Probing> {
    let budget = (lab.definition.probe_budget.as_secs_f64() * STEPS_PER_SECOND as f64) as u64;
    let faults = plans::choices(lab.definition, scenario).ok()?;
    if budget == 0 || faults.is_empty() {
        return None;
    }

    let suite = match recorded(lab) {
        Ok(suite) => suite,
        Err(reason) => return Some(Probing { gaps: [reason].into(), ..Probing::default() }),
    };
    let mut search = Search {
        lab,
        campaign,
        choice: &Choice::new(&suite, &lab.plan.nodes),
        stoppable: stoppable_nodes(lab, &faults),
        may_lose_writes: lab.definition.mode(&scenario.mode).is_some_and(|mode| mode.may_lose_writes),
        budget,
        spent: lab.record().steps,
        controls: BTreeMap::new(),
        suspects: Vec::new(),
        report: Probing { gaps: suite.gaps.clone(), ..Probing::default() },
    };

    search.find_visible_writes();
    search.make_experiments();
    let has_lost_write = search.confirm_suspects();
    if !has_lost_write {
        search.restart_under_tests();
    }
    Some(search.report)
}

/// The nodes that the faults may kill, and whose data must last.
fn stoppable_nodes(lab: &Lab<'_>, faults: &[FaultChoice<'_>]) -> Vec<usize> {
    let kills =
        Vec::from_iter(faults.iter().filter(|fault| matches!(fault.kind, Kind::Kill | Kind::Crash | Kind::PowerLoss)));
    let mut roles = lab.definition.servers();
    roles.retain(|role| {
        role.is_durable() && kills.iter().any(|kill| kill.role.is_none_or(|named| named.name == role.name))
    });

    // A database is more likely to hold the data, and shrinking tries the first nodes alone.
    roles.sort_by_key(|role| role.stage);
    roles.into_iter().flat_map(|role| role.among(lab.plan.nodes.len())).collect()
}

struct Search<'a> {
    lab: &'a Lab<'a>,
    campaign: &'a mut dyn Confirmations,
    choice: &'a Choice<'a>,
    stoppable: Vec<usize>,
    may_lose_writes: bool,
    /// In steps.
    budget: u64,
    spent: u64,
    /// The plain control of each write that a read can see.
    controls: BTreeMap<usize, Observed>,
    suspects: Vec<Suspect>,
    report: Probing,
}

impl Search<'_> {
    fn has_budget(&self) -> bool {
        self.spent < self.budget
    }

    fn follow(&mut self, script: Script) -> Arc<Outcome> {
        let outcome = self.lab.outcome(self.choice.suite, script);
        self.spent += outcome.steps;
        outcome
    }

    fn replay(&mut self, steps: Vec<Step>) -> Arc<Outcome> {
        self.follow(Script::Replay { steps, max_steps: self.budget / BATCHES_PER_BUDGET })
    }

    fn plain_step(&self, request: usize, other: usize) -> Step {
        self.choice.step(request, other, Duration::from_millis(self.lab.plan.quiet_ms))
    }

    /// Sends one write of each kind between two rounds of reads. This gets about a third of the budget at most.
    fn find_visible_writes(&mut self) {
        let mut open = VecDeque::from(self.choice.kinds());
        if open.len() > MAX_KINDS {
            self.report
                .gaps
                .insert(format!("the {} kinds of writes after the first {MAX_KINDS}", open.len() - MAX_KINDS));
            open.truncate(MAX_KINDS);
        }
        for write in &open {
            self.route_of(*write);
        }

        let limit = self.spent + self.budget / 3;
        while !open.is_empty() && self.spent < limit && self.campaign.wants_more() {
            let steps = Vec::from_iter(open.iter().map(|write| self.plain_step(*write, *write)));
            let outcome = self.replay(steps.clone());
            open.pop_front();

            for (step, observed) in steps.iter().zip(&outcome.observed) {
                if self.is_faithful(step, observed) {
                    open.retain(|write| *write != step.request);
                    self.note_control(step.request, observed);
                }
            }
        }
    }

    /// False if a request got another status than the tests did. They may have prepared it without HTTP.
    fn is_faithful(&self, step: &Step, control: &Observed) -> bool {
        control.status(Side::A) == Some(self.choice.exchange(step.request).response.status)
    }

    fn note_control(&mut self, write: usize, control: &Observed) {
        for place in control.after.refusals().filter(|place| control.after.status(place) == FAILED_OBSERVER) {
            self.report.gaps.insert(format!("the output of the observer {}, since it fails", place.route));
        }

        let route = self.route_of(write);
        route.is_seen = route.is_seen.max(Some(control.has_changed()));
        if control.has_changed() {
            self.controls.insert(write, control.clone());
        }
    }

    fn route_of(&mut self, write: usize) -> &mut RouteProbes {
        self.report.routes.entry(self.choice.exchange(write).route().to_owned()).or_default()
    }

    /// Records a verdict that needs no confirmation.
    fn settle(&mut self, step: &Step, verdict: Verdict) {
        match verdict {
            // A stop may end the session of the tests. Other reasons are accidents of a batch.
            Verdict::Unjudged(reason) if matches!(step.act, Act::Stop(_)) => self.remark(&reason),
            Verdict::Unjudged(_) => {}
            Verdict::Remark(remark) => {
                self.remark(&remark);
                self.count(step);
            }
            Verdict::Holds | Verdict::Fails { .. } => self.count(step),
        }
    }

    fn count(&mut self, step: &Step) {
        let route = self.route_of(step.request);
        match step.act {
            Act::Stop(_) => route.durability += 1,
            Act::Cut(_) => route.atomicity += 1,
            _ => route.linearizability += 1,
        }
    }

    fn remark(&mut self, sentence: &str) {
        if self.report.remarks.len() < MAX_REMARKS {
            self.report.remarks.insert(sentence.lines().next().unwrap_or_default().to_owned());
        }
    }

    fn names(&self, nodes: &[usize]) -> Vec<String> {
        nodes.iter().map(|node| self.lab.plan.nodes[*node].clone()).collect()
    }
}
