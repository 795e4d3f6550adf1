//! Pairs a real system with each workload that its client serves.

pub(crate) mod notes;
pub(crate) mod plans;
pub(crate) mod starts;

use std::fmt::Display;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use serde_json::{Value as Json, json};
use shakedown_checkers::{Claim, Level, Rule, read_rounds};
#[cfg(unix)]
use shakedown_engine::catalogue::Confirmations;
use shakedown_engine::catalogue::{JudgedRun, Pairing, Purpose};
use shakedown_engine::reproduce::Reproducer;
use shakedown_history::internal::quoted;
use shakedown_results::RunRecord;
use shakedown_results::record::probing::Probing;
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{Plan, PlanError, Waits, WorkloadPlan};
use shakedown_simulator::run::ending::FinalState;
use shakedown_simulator::run::judge::{judge_by, judged_claims};
use shakedown_simulator::search::{Profile, Scenario};
use shakedown_system::{Constant, Design, ModeInfo, Properties, SystemInfo};
use shakedown_workloads::lost_commits::{Commits, LOST_COMMIT};
use shakedown_workloads::set::WRITES_KEPT;
use shakedown_workloads::transactional::{RegistersWithWitness, Transactional};
use shakedown_workloads::{Bank, Check, Counter, Kv, ListAppend, Registers, Set, Workload, interned};

use crate::cluster;
use crate::definition::terms::{RECOVERS, Recovery, Terms};
use crate::definition::test_commands::TESTS_PASS;
use crate::definition::{Definition, meets_programs, position};
use crate::error::{DefinitionError, Error};
#[cfg(unix)]
use crate::probes::{self, Lab};
use crate::protocol::session::{Clients, Served};
use crate::protocol::starts::TESTS;
use crate::protocol::values::has_deletes;
use crate::reduce::repeat::Sampling;
use crate::time::{self, Draft};
use crate::verdict::{Ran, conclude};
use crate::workloads::further_load::FurtherLoad;
use crate::workloads::served::{Commands, Deleting, Lock, Own, Queue, Rules, SystemFile};
use crate::workloads::{MaelstromWorkload, WorkloadKind, sums};
use starts::Starts;

/// The claims that a run judges with any workload.
const OF_ANY_RUN: [Claim; 2] = [Claim::Rule(RECOVERS), Claim::Rule(TESTS_PASS)];

impl Definition {
    /// A pairing for each of the system's workloads, with the modes whose claims that workload can judge.
    ///
    /// # Errors
    /// If a workload is unknown, or none can judge a claim.
    pub fn pairings(self) -> Result<Vec<Box<dyn Pairing>>, DefinitionError> {
        let system = &Arc::new(self);
        let located = |problem: DefinitionError| problem.within(system.file());
        let mut all = vec![
            pair(system, Deleting(Kv::default())),
            pair(system, Deleting(Kv::register())),
            pair(system, Registers::default()),
            pair(system, Set),
            pair(system, Counter::default()),
            pair(system, ListAppend::default()),
            pair(system, Transactional::<RegistersWithWitness>::default()),
            pair(system, Bank::default()),
            pair(system, Queue::default()),
            pair(system, Lock),
        ];
        all.extend(system.rules.iter().map(|_| pair(system, Own::new(Arc::<Definition>::clone(system)))));
        all.extend(system.has_only_tests().then(|| pair(system, Commands::default())));
        for kind in WorkloadKind::value_variants() {
            all.push(pair(system, MaelstromWorkload::for_servers(*kind)));
        }

        let mut served = Vec::new();
        for name in &system.workloads {
            let name = if name == "log" { "kafka" } else { name };
            let names: Vec<&str> = all.iter().map(|pairing| pairing.workload()).collect();
            served.push(all.remove(position("workload for real processes", name, &names).map_err(located)?));
        }
        for (name, mode) in system.modes() {
            let judged: Vec<&Claim> =
                served.iter().filter_map(|one| one.system().mode(name)).flat_map(|mode| &mode.claims).collect();
            if let Some(claim) = system.claims(mode)?.iter().find(|claim| !judged.contains(claim)) {
                let problem = format!("none of the workloads ({}) can judge `{claim}`", system.workloads.join(", "));
                return Err(located(DefinitionError::Invalid(problem)));
            }
        }
        served.retain(|pairing| !pairing.system().modes.is_empty());
        Ok(served)
    }

    fn info(&self, checks: &[Check], goals: &[Rule]) -> SystemInfo {
        let mut endured = vec![Kind::Wipe, Kind::GracefulStop, Kind::Rot, Kind::Truncate, Kind::PauseClients];
        endured.extend((!self.commands.is_empty()).then_some(Kind::OwnCommand));

        let properties = Properties {
            marks: Vec::from_iter(goals.iter().map(|goal| (goal.name, goal.summary))).leak(),
            operator: Vec::from_iter(self.commands.keys().map(|name| interned(name))).leak(),
            roles: if self.has_leader() { &["leader"] } else { &[] },
            least_nodes: self.least_nodes,
            most_nodes: self.most_nodes,
            client_waits: Some(Duration::from_millis(self.client.timeout_ms)),
            endures: endured.into_iter().map(Kind::fault_name).collect(),
            never_meets: Kind::ALL
                .iter()
                .filter(|kind| !meets_programs(**kind))
                .map(|kind| kind.fault_name())
                .collect(),
            ..Properties::default()
        };
        let modes = self.modes().map(|(name, mode)| {
            let mut claims = self.claims(mode).unwrap_or_default();
            let has_others = |claims: &[Claim]| claims.iter().any(|claim| !OF_ANY_RUN.contains(claim));
            let had_others = has_others(&claims);
            claims.retain(|claim| judged_claims(&[*claim], checks, &OF_ANY_RUN).contains(claim));
            // Those alone are no reason to run this workload.
            if had_others && !has_others(&claims) {
                claims.clear();
            }
            if !claims.is_empty() && !mode.may_lose_writes && !self.is_included() {
                claims.extend(missing_claim_of_kept_writes(&claims, checks));
            }
            ModeInfo::new(properties.clone(), name, &mode.summary, &claims)
        });
        let modes = modes.filter(|mode| !mode.claims.is_empty()).collect();
        SystemInfo { name: self.name.clone(), summary: self.summary.clone(), modes, defects: Vec::new() }
    }

    fn terms(&self, plan: &Plan, mode: &ModeInfo, state: FinalState, has_faketime: bool) -> Terms {
        let recovery = if mode.claims.contains(&RECOVERS.into()) {
            Recovery::Claimed
        } else if self.mode(&plan.system.mode).is_some_and(|mode| mode.may_block) {
            Recovery::NotExpected
        } else {
            Recovery::Expected
        };
        Terms {
            state: state.awaiting_agreement(),
            convergence_ms: self.converge_ms,
            recovery,
            has_faketime,
            may_hide_replicas: true,
        }
    }

    fn invalid(&self, problem: impl Display) -> PlanError {
        PlanError::Nonsense { place: self.file(), problem: problem.to_string() }
    }
}

/// Any claim is worthless if acknowledged writes vanish, but a weak one does not say so.
fn missing_claim_of_kept_writes(claims: &[Claim], checks: &[Check]) -> Option<Claim> {
    let kept = Claim::Rule(WRITES_KEPT);
    let is_judged = |claims: &[Claim]| judged_claims(claims, checks, &[]).contains(&kept);
    (is_judged(&[kept]) && !is_judged(claims)).then_some(kept)
}

impl SystemFile for Definition {
    fn rules(&self) -> Option<&Rules> {
        self.rules.as_ref()
    }

    fn client(&self, mode: &str) -> (&[String], Json) {
        let nodes = self.node_names(self.usual_nodes(mode));
        let nodes = &nodes[self.serving_role().among(nodes.len())];
        let init =
            json!({"type": "init", "node_id": nodes[0], "node_ids": nodes, "timeout_ms": self.client.timeout_ms});
        (&self.client.start, init)
    }

    fn command(&self, mode: &str, words: &[String]) -> Result<Command, Error> {
        cluster::outside(self, mode, words)
    }
}

struct RealPair<W> {
    definition: Arc<Definition>,
    info: SystemInfo,
    workload: W,
}

fn pair<W: Served>(definition: &Arc<Definition>, workload: W) -> Box<dyn Pairing> {
    let info = definition.info(&checks(&workload), &workload.goals());
    Box::new(RealPair { definition: Arc::clone(definition), info, workload })
}

/// The names of Maelstrom's workloads end in those of our own.
fn has_transactions(workload: &impl Workload) -> bool {
    ["list-append", "rw-register"].iter().any(|name| workload.name().ends_with(name))
}

fn checks(workload: &impl Workload) -> Vec<Check> {
    let mut checks = workload.checks();
    if has_transactions(workload) {
        checks.push(Check::claim(WRITES_KEPT, |history, _| Commits::new(history).verdict()));
    }
    checks
}

impl<W: Served> Pairing for RealPair<W> {
    fn system(&self) -> &SystemInfo {
        &self.info
    }

    fn workload(&self) -> &'static str {
        self.workload.name()
    }

    fn workload_summary(&self) -> &'static str {
        self.workload.summary()
    }

    fn design(&self, _mode: &str) -> Design {
        const FILE: Constant = Constant::Behaviour("batches, syncs and the choice of the leader are the server's own");
        const CLIENTS: Constant = Constant::Behaviour("all connections of a client leave a node together");
        const WRITES: Constant = Constant::Behaviour("a write that may have taken effect is not repeated");
        const DETECT: Constant =
            Constant::Behaviour("--detect has no effect, as the system file has no variable detect_ms");

        match self.definition.follows_detect() {
            true => Design::default().with_constants(&[FILE, CLIENTS, WRITES]),
            false => Design::default().with_constants(&[FILE, CLIENTS, WRITES, DETECT]).with_fixed_timers(),
        }
    }

    fn sampler(&self) -> Option<&dyn Reproducer> {
        Some(self.definition.time().reproducer(&Sampling::SERVERS))
    }

    fn real_options(&self) -> Option<String> {
        let Definition { name, origin, .. } = &*self.definition;
        let file = (origin.file != *name).then(|| format!(" --system {}", quoted(&origin.name())));
        let claims = origin.claims.iter().map(|claim| format!(" --claim {claim}"));
        file.into_iter()
            .chain(claims)
            .chain(self.definition.option_of_time().map(|option| format!(" {option}")))
            .reduce(|all, option| all + &option)
    }

    fn notes(&self, scenario: &Scenario) -> Vec<String> {
        notes::on_scenario(&self.definition, scenario)
    }

    fn run_name(&self, scenario: &Scenario, seed: &str) -> String {
        // Some stores of artifacts refuse a colon.
        let name = scenario.run_name(self.workload(), seed).replace(':', "-") + self.definition.time().name_suffix();

        let claims = self.definition.origin.claims.iter();
        claims.fold(name, |name, claim| format!("{name}-as-{claim}"))
    }

    fn draft(&self, scenario: &Scenario, seed: u64, profile: &Profile) -> Result<Plan, PlanError> {
        Ok(profile.placed(self.draw_plan(scenario, seed, profile.has_chosen_clients(scenario))?))
    }

    fn run_for(&self, plan: Plan, _: Purpose<'_>) -> Result<JudgedRun, PlanError> {
        // A kept plan has its own time, which need not be that of the file.
        plan.validate()?;
        #[cfg(unix)]
        if plan.probe().is_some() {
            return self.run_probe(plan);
        }
        time::of_plan(&plan).run(plan, &|plan, has_faketime| self.run_once(plan, has_faketime))
    }

    #[cfg(unix)]
    fn probe(&self, first: &mut JudgedRun, scenario: &Scenario, confirmations: &mut dyn Confirmations) {
        if self.definition.has_only_tests()
            && first.plan.programs().is_some()
            && let Ok(definition) = self.definition.with_drawn(&first.plan.workload.values.variables)
            && let Some(facts) = &mut first.record.programs
        {
            facts.coverage.probes = probes::search(&Lab::for_seed(&definition, &first.plan), scenario, confirmations);
        }
    }

    fn test_the_tests(&self, passed: &mut JudgedRun) {
        let Some(facts) = &mut passed.record.programs else { return };
        let has_judged_loss = facts.coverage.probes.as_ref().is_some_and(Probing::has_judged_durability);
        // The erasure also finds a strict test that ignores its errors.
        let has_strict_test = self.definition.tests.iter().any(|test| test.when.is_repeated() && !test.may_fail);

        if self.definition.has_only_tests()
            && (!has_judged_loss || has_strict_test)
            && let Ok(definition) = self.definition.with_drawn(&passed.plan.workload.values.variables)
        {
            facts.coverage.erasure = Some(cluster::erase_under_tests(&definition, &passed.plan, &facts.coverage));
        }
    }
}

impl<W: Served> RealPair<W> {
    fn draw_plan(&self, scenario: &Scenario, seed: u64, has_chosen_clients: bool) -> Result<Plan, PlanError> {
        let definition = &*self.definition;
        let workload =
            WorkloadPlan { commands: definition.commands_of(seed), ..WorkloadPlan::new(self.workload(), Json::Null) };
        let planned = Plan { workload, ..Plan::default() };
        let mut starts = Starts::new(definition, &planned);
        let scenario = &starts.fit(scenario, has_chosen_clients);
        let choices = plans::choices(definition, scenario).map_err(|problem| definition.invalid(problem))?;
        let kinds: Vec<Kind> = choices.iter().map(|choice| choice.kind).collect();
        let workload = self.workload.in_mode(&scenario.mode).with_tests(&starts.repeated());

        let name = self.run_name(scenario, &seed.to_string());
        let mut plan = Plan { name, workload: planned.workload, ..plans::empty(definition, scenario, seed) };
        plan.validate()?;
        let mode = plan.mode_in(&self.info, self.workload())?;

        let draft = Draft {
            definition,
            system: &self.info,
            mode,
            scenario,
            choices: &choices,
            starts: &starts,
            workload: &workload,
        };
        definition.time().draw(&mut plan, &draft);
        starts.add_to(&mut plan, definition);

        cluster::check(definition, &plan, &kinds).map_err(|problem| definition.invalid(problem))?;
        plan.validate()?;
        Ok(plan)
    }

    #[cfg(unix)]
    fn run_probe(&self, plan: Plan) -> Result<JudgedRun, PlanError> {
        let invalid = |problem| self.definition.invalid(problem);
        let definition = &self.definition.with_drawn(&plan.workload.values.variables).map_err(invalid)?;
        definition.check_template(&plan).map_err(invalid)?;
        if !definition.has_only_tests() || plan.nodes != definition.node_names(plan.nodes.len()) {
            return Err(definition.invalid("a probe needs the nodes of its system, and tests without a [client]"));
        }

        let mode = plan.mode_in(&self.info, self.workload())?;
        Ok(probes::run(&Lab::for_probe(definition, &plan), plan, mode))
    }

    fn run_once(&self, mut plan: Plan, has_faketime: bool) -> Result<JudgedRun, PlanError> {
        plan.validate()?;
        let is_edited = plan.is_edited();
        let definition = &self
            .definition
            .with_drawn(&plan.workload.values.variables)
            .map_err(|problem| self.definition.invalid(problem))?;
        let time = time::of_plan(&plan);
        let mode = plan.mode_in(&self.info, self.workload())?;
        definition.check_template(&plan).map_err(|problem| definition.invalid(problem))?;
        let workload = self
            .workload
            .in_mode(&plan.system.mode)
            .with_tests(&Starts::new(definition, &plan).repeated())
            .with_parameters(&plan.workload.parameters)
            .map_err(|problem| definition.invalid(problem))?;
        // Steps can't move to the thread of the run, so they are only checked here.
        let clients: Arc<dyn Clients> = Arc::new(workload.clone());
        clients.steps(&plan)?;

        let further = FurtherLoad::new(&plan, &clients);
        let waits = plan.waits();
        if further.is_none() {
            // The awaited write might never be invoked.
            plan.set_waits(waits.map(|waits| Waits { serve_ms: 0, ..waits }));
        }

        let terms = definition.terms(&plan, mode, FinalState::new(mode, &workload), has_faketime);
        let mut ran = cluster::execute(definition, &plan, &clients, further.clone(), &terms);
        // The ending judges this claim, if it gets as far as the probes.
        let have_tests_served = plan.workload.name == TESTS && ran.execution.judged_inside.contains(&TESTS_PASS.into());
        if have_tests_served || read_rounds::before_probes(&ran.execution.history).is_some() {
            ran.execution.judged_inside.push(RECOVERS.into());
        }

        // The plan gains what the run has decided, which is no edit.
        plan.set_waits(waits);
        if let Some(further) = further {
            further.record_in(&mut plan, &ran.execution.invoked_steps, time.steps_ahead());
        }
        if let Some(supports) = ran.supports.filter(|_| plan.workload.values.offer.is_some()) {
            supports.accept_offer(&mut plan);
        }
        if !is_edited {
            plan = plan.sealed();
        }

        let mut record = judge(&plan, plan.content_hash(), mode, &workload, &mut ran);
        time.count_probes(&mut record, &plan, &ran.execution.history);
        Ok(conclude(plan, record, ran))
    }
}

fn judge(plan: &Plan, plan_hash: String, mode: &ModeInfo, workload: &impl Served, ran: &mut Ran) -> RunRecord {
    let execution = &mut ran.execution;
    execution.figures.extend(workload.figures(&execution.history));
    if !ran.facts.is_aborted {
        execution.reach.extend(workload.reached(&execution.history).into_iter().map(|goal| (goal, 1)));
    }
    if has_transactions(workload) {
        let Commits { acknowledged, lost, .. } = Commits::new(&execution.history);
        execution.figures.extend([("acknowledged", acknowledged), ("lost", lost)]);
    }

    // The check of the final state of `registers` needs values that differ, and all deletes write nil.
    let checks = if has_deletes(plan) { Kv::default().checks() } else { checks(workload) };
    let mut record = judge_by(plan, plan_hash, mode, &checks, execution);
    // The cycles that a lost commit causes are only its symptoms.
    record.anomalies.sort_by_key(|anomaly| (!anomaly.claimed, anomaly.name != LOST_COMMIT));

    if workload.name() == Counter::default().name() {
        for anomaly in record.anomalies.iter_mut().filter(|anomaly| anomaly.breaks == Level::Linearizable.name()) {
            anomaly.sentence = sums::sentence(anomaly, &execution.history).unwrap_or_else(|| anomaly.sentence.clone());
        }
    }

    if let Some(mistake) = workload.mistake().filter(|_| !ran.facts.is_aborted) {
        ran.facts.is_aborted = true;
        ran.doubt = Some(mistake);
    }
    record
}
