//! The plans in `kept.jsonl`, one for each planted defect, with the results of their experiments.
//!
//! `SHAKEDOWN_RENEW=DEFECT,DEFECT` (or `all`) reduces the kept plans again, and searches for new ones where they no longer
//! fail. If the search finds none, add a line with `defect` and a failing `plan`, and renew that.

use std::collections::BTreeSet;

use serde::{Deserialize, Deserializer, Serialize, de};
use shakedown_engine::catalogue::Pairing;
use shakedown_engine::failure::shrink::{Effort, shrink};
use shakedown_results::VerdictWord;
use shakedown_results::explain::explanation::{Change, Experiment};
use shakedown_simulator::plan::{Plan, WorkloadPlan};
use shakedown_simulator::search::{Rollout, Scenario};

/// Relative to the package, where tests run.
const FILE: &str = "tests/all/failure/experiments/kept.jsonl";
/// The number of seeds to search.
const SEEDS: u64 = 2_000;

#[derive(Clone, Serialize, Deserialize)]
pub struct Kept {
    pub defect: String,
    #[serde(default)]
    pub experiments: Vec<Experiment>,
    pub nearest: Option<Change>,
    plan: Source,
}

#[derive(Clone, Serialize, Deserialize)]
#[serde(untagged)]
#[expect(clippy::large_enum_variant, reason = "most plans are listed")]
enum Source {
    Listed(#[serde(deserialize_with = "of_any_release")] Plan),
    /// An overload needs thousands of requests, so its plan is drawn again.
    Drawn {
        workload: String,
        seed: u64,
    },
}

fn of_any_release<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Plan, D::Error> {
    Plan::from_json(Deserialize::deserialize(deserializer)?).map_err(de::Error::custom)
}

pub fn read() -> Vec<Kept> {
    let text = std::fs::read_to_string(FILE).expect("the file can be read");
    text.lines().map(|line| serde_json::from_str(line).expect("each line is a kept plan")).collect()
}

/// The names of all planted defects, sorted.
pub fn defects(all: &[Box<dyn Pairing>]) -> Vec<&'static str> {
    let names = all.iter().flat_map(|pairing| &pairing.system().defects).map(|defect| defect.name);
    names.collect::<BTreeSet<_>>().into_iter().collect()
}

/// The pairings that serve the mode of a defect, each with a scenario that plants it.
fn serving<'a>(defect: &str, all: &'a [Box<dyn Pairing>]) -> Vec<(&'a dyn Pairing, Scenario)> {
    let with_scenario = |pairing: &'a dyn Pairing| {
        let system = pairing.system();
        let mode = system.mode(system.defects.iter().find(|known| known.name == defect)?.mode)?;
        let scenario =
            Scenario { defect: Some(defect.to_owned()), stop_ms: 2_500, ..Scenario::new(&system.name, &mode.name) };
        Some((pairing, scenario.with_rollout(Rollout::needed_for(defect, system))))
    };
    all.iter().filter_map(|pairing| with_scenario(&**pairing)).collect()
}

impl Kept {
    pub fn plan<'a>(&self, all: &'a [Box<dyn Pairing>]) -> (&'a dyn Pairing, Plan) {
        let (Source::Drawn { workload, .. }
        | Source::Listed(Plan { workload: WorkloadPlan { name: workload, .. }, .. })) = &self.plan;
        let mut serving = serving(&self.defect, all).into_iter();
        let (pairing, scenario) =
            serving.find(|(pairing, _)| pairing.workload() == workload).expect("a known workload");
        match &self.plan {
            Source::Listed(plan) => (pairing, plan.clone()),
            Source::Drawn { seed, .. } => (pairing, pairing.draw(&scenario, *seed).expect("the scenario is valid")),
        }
    }

    /// Reduces a plan, and runs its experiments. Returns `None` unless the plan fails because of its defect.
    fn new(pairing: &dyn Pairing, mut plan: Plan) -> Option<Kept> {
        plan.name = plan.name.trim_end_matches("-shrunk").to_owned();
        let mut run = pairing.run(plan.sealed()).ok().filter(|run| run.record.verdict == VerdictWord::Invalid)?;
        let source = if pairing.has_open_load() {
            shakedown_engine::failure::explain::investigate(pairing, &mut run, 1);
            Source::Drawn { workload: run.plan.workload.name.clone(), seed: run.plan.seed }
        } else {
            run = shrink(pairing, run, Effort { runs: 1_500, threads: 1, work: None, interrupted: None })?;
            Source::Listed(run.plan.clone())
        };
        let correct = pairing.run(run.plan.clone().without_defect()).ok()?;
        let explanation = run.explanation().filter(|_| correct.record.verdict == VerdictWord::Valid)?.clone();
        let nearest = explanation.nearest.map(|nearest| nearest.change);
        Some(Kept { defect: run.plan.system.defect?, experiments: explanation.experiments, nearest, plan: source })
    }
}

/// Renews the plans of the defects in a comma-separated list, or of `all`.
pub fn renew(wanted: &str, all: &[Box<dyn Pairing>]) {
    for defect in if wanted == "all" { defects(all) } else { wanted.split(',').collect() } {
        let known = read().into_iter().find(|kept| kept.defect == defect).map(|kept| kept.plan(all));
        let serving = serving(defect, all);
        let seeds = (0..SEEDS).zip(serving.iter().cycle());
        let drawn =
            seeds.filter_map(|(seed, (pairing, scenario))| Some((*pairing, pairing.draw(scenario, seed).ok()?)));
        let found = known.into_iter().chain(drawn).find_map(|(pairing, plan)| Kept::new(pairing, plan));
        let mut kept = read();
        kept.retain(|kept| kept.defect != defect);
        kept.push(found.unwrap_or_else(|| panic!("no plan shows {defect}")));
        kept.sort_by(|one, other| one.defect.cmp(&other.defect));
        let line = |kept: &Kept| serde_json::to_string(kept).expect("a plan has a JSON form") + "\n";
        std::fs::write(FILE, kept.iter().map(line).collect::<String>()).expect("the file can be written");
        eprintln!("renewed {defect}");
    }
}
