//! Pairs a real system with each workload that its client serves.

use std::sync::Arc;
use std::time::Duration;

use clap::ValueEnum;
use shakedown_checkers::{Claim, read_rounds};
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_engine::ending::FinalState;
use shakedown_engine::faults::{Kind, Runner};
use shakedown_engine::judge::{judge_hashed, judged_claims};
use shakedown_engine::plan::{Plan, PlanError};
use shakedown_engine::reproduce::Reproducer;
use shakedown_engine::runner::Execution;
use shakedown_engine::scenario::Scenario;
use shakedown_engine::shell::quoted;
use shakedown_engine::spec::RunSpec;
use shakedown_results::real::RealRun;
use shakedown_results::traffic::Traffic;
use shakedown_results::{RunRecord, VerdictWord};
use shakedown_system::{Constant, Design, ModeInfo, Properties, SystemInfo};
use shakedown_workloads::{Check, Counter, Kv, ListAppend, Registers, RwRegister, Set};

use crate::Origin;
use crate::cluster;
use crate::definition::{Definition, position};
use crate::further_load::FurtherLoad;
use crate::overload::{self, Load};
use crate::repeat::Sampling;
use crate::session::{Clients, Served};
use crate::terms::{RECOVERS, Recovery, Terms};
use crate::workloads::{MaelstromWorkload, WorkloadKind};
use crate::{notes, plans};

/// The recording of a real run.
pub struct Ran {
    pub execution: Execution,
    pub facts: RealRun,
    pub load: Load,
    pub traffic: Traffic,
    /// The reason why the run can't count as a pass.
    pub doubt: Option<String>,
}

/// The pairings of the programs that a plan names; none for a simulated plan. `locate` finds a system file.
///
/// # Errors
/// If the system file or Maelstrom's flags are invalid.
pub fn pairings_of(plan: &Plan, locate: &dyn Fn(String) -> String) -> Result<Vec<Box<dyn Pairing>>, String> {
    #[cfg(unix)]
    if let Some(test) = crate::maelstrom::Maelstrom::of(plan) {
        return Ok(vec![Box::new(test?)]);
    }

    match RunSpec::decode(plan).map_err(|error| error.to_string())?.origin {
        Some(origin) => Definition::load(Origin { system: locate(origin.system), ..origin })?.pairings(),
        None => Ok(Vec::new()),
    }
}

impl Definition {
    /// A pairing for each of the system's workloads, with the modes whose claims that workload can judge.
    ///
    /// # Errors
    /// If a workload is unknown, or none can judge a claim.
    pub fn pairings(self) -> Result<Vec<Box<dyn Pairing>>, String> {
        let system = &Arc::new(self);
        let located = |problem| format!("{}: {problem}", system.origin.system);
        let mut all = vec![
            pair(system, Kv::default()),
            pair(system, Kv::register()),
            pair(system, Registers::default()),
            pair(system, Set),
            pair(system, Counter::default()),
            pair(system, ListAppend::default()),
            pair(system, RwRegister::default()),
        ];
        for kind in WorkloadKind::value_variants() {
            all.push(pair(system, MaelstromWorkload::for_servers(*kind)));
        }

        let mut served = Vec::new();
        for name in &system.workloads {
            let names: Vec<&str> = all.iter().map(|pairing| pairing.workload()).collect();
            served.push(all.remove(position("workload for real processes", name, &names).map_err(located)?));
        }
        for (name, mode) in system.modes() {
            let judged: Vec<&Claim> =
                served.iter().filter_map(|one| one.system().mode(name)).flat_map(|mode| &mode.claims).collect();
            if let Some(claim) = system.claims(mode)?.iter().find(|claim| !judged.contains(claim)) {
                return Err(located(format!(
                    "none of the workloads ({}) can judge `{claim}`",
                    system.workloads.join(", ")
                )));
            }
        }
        served.retain(|pairing| !pairing.system().modes.is_empty());
        Ok(served)
    }

    fn info(&self, checks: &[Check]) -> SystemInfo {
        let usual = ModeInfo {
            roles: if self.has_leader() { &["leader"] } else { &[] },
            least_nodes: self.least_nodes,
            most_nodes: self.most_nodes,
            client_waits: Some(Duration::from_millis(self.client.timeout_ms)),
            endures: Kind::names(&[Kind::Wipe, Kind::GracefulStop]),
            never_meets: Kind::missing_in(Runner::Processes),
            ..ModeInfo::new(Properties::default(), "", "", &[])
        };
        let modes = self.modes().map(|(name, mode)| {
            let mut claims = self.claims(mode).unwrap_or_default();
            let has_others = claims != [RECOVERS.into()];
            claims.retain(|claim| judged_claims(&[*claim], checks, &[RECOVERS.into()]).contains(claim));
            // Every workload can judge the recovery, so that alone is no reason to run one.
            if has_others && claims == [RECOVERS.into()] {
                claims.clear();
            }
            ModeInfo { name: name.to_owned(), summary: mode.summary.clone(), claims, ..usual.clone() }
        });
        let modes = modes.filter(|mode| !mode.claims.is_empty()).collect();
        SystemInfo { name: self.name.clone(), summary: self.summary.clone(), modes, defects: Vec::new() }
    }

    fn terms(&self, spec: &RunSpec, mode: &ModeInfo, state: FinalState) -> Terms {
        let recovery = if mode.claims.contains(&RECOVERS.into()) {
            Recovery::Claimed
        } else if self.mode(spec.mode).is_some_and(|mode| mode.may_block) {
            Recovery::NotExpected
        } else {
            Recovery::Expected
        };
        Terms { state: state.awaiting_agreement(), convergence_ms: self.converge_ms, recovery }
    }

    fn invalid(&self, problem: String) -> PlanError {
        PlanError::Nonsense { place: self.origin.system.clone(), problem }
    }
}

struct RealPair<W> {
    definition: Arc<Definition>,
    info: SystemInfo,
    workload: W,
}

fn pair<W: Served>(definition: &Arc<Definition>, workload: W) -> Box<dyn Pairing> {
    Box::new(RealPair { definition: Arc::clone(definition), info: definition.info(&workload.checks()), workload })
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
            false => Design::default().with_constants(&[FILE, CLIENTS, WRITES, DETECT]),
        }
    }

    fn reproducer(&self) -> &dyn Reproducer {
        &Sampling::SERVERS
    }

    fn real_options(&self) -> Option<String> {
        let Definition { name, origin, .. } = &*self.definition;
        let file = (origin.system != *name).then(|| format!(" --system {}", quoted(&origin.system)));
        let claims = origin.claims.iter().map(|claim| format!(" --claim {claim}"));
        file.into_iter().chain(claims).reduce(|all, option| all + &option)
    }

    fn notes(&self, scenario: &Scenario) -> Vec<String> {
        notes::on_scenario(&self.definition, scenario)
    }

    fn run_name(&self, scenario: &Scenario, seed: &str) -> String {
        let claims = self.definition.origin.claims.iter();
        claims.fold(scenario.run_name(self.workload(), seed), |name, claim| format!("{name}-as-{claim}"))
    }

    fn draw(&self, scenario: &Scenario, seed: u64) -> Result<Plan, PlanError> {
        let definition = &*self.definition;
        let nodes = Some(plans::nodes(definition, scenario) as u32);
        let stop_ms = plans::stop_ms(definition, scenario);
        let calm = Scenario { nodes, stop_ms, faults: Some(Vec::new()), heal_all: true, ..scenario.clone() };
        let plan =
            Plan { name: self.run_name(scenario, &seed.to_string()), ..calm.plan(&self.workload, seed, &self.info) };

        let spec = RunSpec::of(&plan)?;
        let mode = spec.mode_in(&self.info, self.workload())?;
        let kinds = plans::kinds(definition, scenario).map_err(|problem| definition.invalid(problem))?;
        cluster::check(definition, &spec, &kinds).map_err(|problem| definition.invalid(problem))?;
        Ok(plans::adapt(plan, definition, mode, kinds))
    }

    fn run(&self, mut plan: Plan) -> Result<JudgedRun, PlanError> {
        let definition = &*self.definition;
        let mut spec = RunSpec::of(&plan)?;
        let mode = spec.mode_in(&self.info, self.workload())?;
        let workload =
            self.workload.with_parameters(&spec.workload_parameters).map_err(|problem| definition.invalid(problem))?;
        // Steps can't move to the thread of the run, so they are only checked here.
        let clients: Arc<dyn Clients> = Arc::new(workload.clone());
        clients.steps(&spec)?;

        let further = FurtherLoad::of(&spec, &clients);
        if let (Some(waits), None) = (&mut spec.waits, &further) {
            // The awaited write might never be invoked.
            waits.serve_ms = 0;
        }

        let terms = definition.terms(&spec, mode, FinalState::of(mode, &workload));
        let mut ran = cluster::execute(definition, &spec, &clients, further.clone(), &terms);
        // The ending judges this claim, if it gets as far as the probes.
        if read_rounds::before_probes(&ran.execution.history).is_some() {
            ran.execution.judged_inside.push(RECOVERS.into());
        }
        if let Some(further) = further {
            plan = further.record_in(plan, &ran.execution.invoked_steps);
        }

        let spec = RunSpec::decode(&plan)?;
        let record = judge_hashed(&spec, spec.content_hash(), mode, &workload, &ran.execution);
        Ok(conclude(plan, record, ran))
    }
}

/// True if a plan is for real processes. It starts and reads nothing.
pub fn is_real(plan: &Plan) -> bool {
    #[cfg(unix)]
    if plan.parameters.get(crate::maelstrom::KEY).is_some() {
        return true;
    }
    RunSpec::decode(plan).is_ok_and(|spec| spec.origin.is_some())
}

/// A violation counts unless an overload explains it. A doubt rules out a pass.
pub fn conclude(plan: Plan, mut record: RunRecord, ran: Ran) -> JudgedRun {
    let doubt = overload::review(&plan, &mut record, &ran);
    let Ran { execution, facts, mut traffic, .. } = ran;

    if doubt.is_some() {
        let verdicts = record.claims.iter_mut().map(|claim| &mut claim.verdict).chain([&mut record.verdict]);
        verdicts.for_each(|verdict| *verdict = VerdictWord::Unknown.max(*verdict));
        record.fingerprint.clear();
        record.undecided = doubt;
    }
    facts.record_in(&mut record, &execution.history);

    // The plan is not reduced, so the requests of other operations would crowd the servers' logs out of the diagram.
    let proof = record.anomalies.first().map_or(&[][..], |anomaly| &anomaly.operations);
    traffic.messages.retain(|message| message.operation.is_none_or(|operation| proof.contains(&operation)));
    let mut judged = JudgedRun { plan, record, execution };
    judged.explain_with(&traffic);
    judged
}
