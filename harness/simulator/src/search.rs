//! Draws a plan from a seed.

mod generator;
mod harsh;
mod kinds;
mod load;
pub mod programs;
pub(crate) mod regions;
pub mod rollouts;
mod schedule;
mod stand_ins;
mod swarm;
mod twins;

use std::fmt::Display;

use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_history::internal::quoted;
use shakedown_record::{ONLY_MODE, Place};
use shakedown_system::SystemInfo;
use shakedown_workloads::Workload;

use crate::faults::{Group, Kind, Need, Tag};
use crate::plan::{Plan, SystemPlan};
use crate::simulation::chance::Seed;
use generator::Generator;

pub use generator::LONGEST_GRACE;
pub use generator::Profile;
pub use kinds::is_damaging;
pub use rollouts::Rollout;
pub use schedule::FaultSchedule;
pub use swarm::pick;

/// The settings of a run, except for its seed.
#[derive(Clone, Debug, PartialEq)]
pub struct Scenario {
    /// The system under test.
    pub system: String,
    /// The mode of the system.
    pub mode: String,
    /// The defect to plant.
    pub defect: Option<String>,
    /// Number of nodes. By default, mostly three and sometimes more.
    pub nodes: Option<u32>,
    /// Number of clients. With five or ten, some plans give operations to fewer, unless `operations` is set.
    pub clients: u32,
    /// Number of operations for each client. By default, enough to fill the time.
    pub operations: Option<usize>,
    /// The latest time at which clients stop, in simulated milliseconds. Faults end then too.
    pub stop_ms: u64,
    /// The kinds of faults to draw from, by name. By default, all that the mode supports.
    /// [`Scenario::with_rollout`] adds a strategy for new versions.
    pub faults: Option<Vec<&'static str>>,
    /// The schedule of the faults. The simple ones serve as baselines.
    pub weather: FaultSchedule,
    /// True to heal all nodes at the end. Otherwise, some seeds heal only as many nodes as the system needs to recover.
    pub heal_all: bool,
    /// The row of a suite, or the test, that requested the run.
    pub place: Option<Place>,
}

impl Scenario {
    /// The default settings: mostly three nodes, ten clients, six simulated seconds, and all faults that the mode
    /// supports.
    ///
    /// ```
    /// use shakedown_simulator::search::Scenario;
    ///
    /// let faults = Some(vec!["kill", "partition"]);
    /// let scenario = Scenario { nodes: Some(3), faults, ..Scenario::new("raft-kv", "log") };
    /// assert_eq!(scenario.operations_per_client(), 240);
    /// ```
    pub fn new(system: &str, mode: &str) -> Scenario {
        Scenario {
            system: system.to_owned(),
            mode: mode.to_owned(),
            defect: None,
            nodes: None,
            clients: USUAL_CLIENTS,
            operations: None,
            stop_ms: USUAL_STOP_MS,
            faults: None,
            weather: FaultSchedule::Bursts,
            heal_all: false,
            place: None,
        }
    }

    /// Number of operations for each client.
    pub fn operations_per_client(&self) -> usize {
        self.operations.unwrap_or((self.stop_ms * OPERATIONS_PER_SECOND).div_ceil(1_000) as usize)
    }

    /// The command-line options for all settings that differ from [`Scenario::new`], such as ` --nodes 3`.
    pub fn arguments(&self) -> String {
        let usual = Scenario::new(&self.system, &self.mode);
        let mut typed = String::new();
        let mut option = |differs: bool, text: String| {
            if differs {
                typed.push_str(&text);
            }
        };
        option(self.defect.is_some(), format!(" --defect {}", self.defect.as_deref().unwrap_or_default()));
        option(self.nodes.is_some(), format!(" --nodes {}", self.nodes.unwrap_or_default()));
        option(self.clients != usual.clients, format!(" --clients {}", self.clients));
        option(self.operations.is_some(), format!(" --operations {}", self.operations_per_client()));
        option(self.stop_ms != usual.stop_ms, format!(" --time {}ms", self.stop_ms));
        let (kinds, rollout) = (self.kinds(), self.rollout());
        option(kinds.is_some(), format!(" --faults {}", fault_names(kinds.as_deref().unwrap_or_default(), ",")));
        option(rollout.is_some(), format!(" --rollout {}", rollout.map_or("", Rollout::name)));
        option(self.heal_all, " --heal-all".to_owned());
        typed
    }

    /// The command that runs a seed.
    pub fn command(&self, workload: &str, seed: impl Display) -> String {
        self.command_with(workload, "", seed)
    }

    /// Like [`Scenario::command`], with more options.
    pub fn command_with(&self, workload: &str, more: &str, seed: impl Display) -> String {
        let [system, mode, workload] = [&*self.system, &*self.mode, workload].map(quoted);
        let options = self.arguments() + more;
        format!("shakedown run {system} --mode {mode} --workload {workload}{options} --keep all --seed {seed}")
    }

    /// The name of a seed's run. It includes every setting that differs from [`Scenario::new`].
    pub fn run_name(&self, workload: &str, seed: impl Display) -> String {
        let usual = Scenario::new(&self.system, &self.mode);
        let mut name = match self.mode.as_str() {
            ONLY_MODE => format!("{}-{workload}-{seed}", self.system),
            mode => format!("{}-{mode}-{workload}-{seed}", self.system),
        };
        let mut append_if = |differs: bool, text: String| {
            if differs {
                name.push('-');
                name.push_str(&text);
            }
        };

        append_if(self.defect.is_some(), self.defect.clone().unwrap_or_default());
        append_if(self.nodes.is_some(), format!("n{}", self.nodes.unwrap_or_default()));
        append_if(self.clients != usual.clients, format!("c{}", self.clients));
        append_if(self.operations.is_some(), format!("o{}", self.operations_per_client()));
        let seconds = self.stop_ms.is_multiple_of(1_000).then(|| format!("{}s", self.stop_ms / 1_000));
        append_if(self.stop_ms != usual.stop_ms, seconds.unwrap_or_else(|| format!("{}ms", self.stop_ms)));

        let kinds = self.kinds();
        let rollout = self.rollout();
        let faults = match kinds.as_deref() {
            Some([]) => "no-faults".to_owned(),
            faults => fault_names(faults.unwrap_or_default(), "+"),
        };
        append_if(kinds.is_some(), faults);
        append_if(rollout.is_some(), rollout.map_or("", Rollout::name).to_owned());
        append_if(self.heal_all, "heal-all".to_owned());

        name
    }

    pub fn system_plan(&self) -> SystemPlan {
        SystemPlan::new(&self.system, &self.mode, self.defect.as_deref())
    }

    /// Draws the plan of a seed.
    pub fn plan<W: Workload>(&self, workload: &W, seed: u64, system: &SystemInfo) -> Plan {
        self.draw(workload, seed, system, &Profile::default()).sealed()
    }
}

/// The random stream from which a workload draws the operations of a client.
pub fn operations_stream(seed: Seed, client: u32) -> Xoshiro256PlusPlus {
    seed.stream(&format!("client/{client}"))
}

pub const USUAL_CLIENTS: u32 = 10;
const USUAL_STOP_MS: u64 = 6_000;

/// Number of operations that a client completes in a simulated second without faults.
const OPERATIONS_PER_SECOND: u64 = 40;

/// Joins the names of fault kinds. A complete group is replaced by its name.
fn fault_names(kinds: &[&str], between: &str) -> String {
    if kinds.is_empty() {
        return "none".to_owned();
    }

    let mut names: Vec<&str> = Vec::new();
    for (name, group) in Group::ALL {
        let members = Vec::from_iter(kinds.iter().copied().filter(|kind| group_of(kind) == Some(group)));
        let mut whole = ordinary_kinds();
        whole.retain(|kind| group_of(kind) == Some(group));

        if members.len() > 1 && members.len() == whole.len() && members.iter().all(|kind| whole.contains(kind)) {
            names.push(name);
        } else {
            names.extend(members);
        }
    }
    names.extend(kinds.iter().filter(|kind| group_of(kind).is_none()));
    names.join(between)
}

/// A group stands for no fault that needs signals or a system file, since most systems can't meet those.
fn group_of(name: &str) -> Option<Group> {
    let kind = Kind::named(name)?;
    if kind.needs(Need::Signals) || kind.needs(Need::SystemFile) { None } else { Some(kind.group()) }
}

/// The names of the kinds under which most systems keep their claims.
pub fn ordinary_kinds() -> Vec<&'static str> {
    let is_ordinary = |kind: &&Kind| !kind.has(Tag::BeyondMost) && !kind.needs(Need::Signals);
    Kind::ALL.iter().filter(is_ordinary).map(|kind| kind.name()).collect()
}

#[cfg(test)]
mod tests {
    use shakedown_system::FaultName;
    use shakedown_systems::RaftKv;

    use super::*;
    use crate::faults::FaultKind;
    use crate::plan::LASTING_MS;

    fn changes_members(kind: &str) -> bool {
        matches!(kind, "remove" | "reconfigure")
    }

    #[test]
    fn nodes_stay_faulty_only_with_a_lasting_fault() {
        let plan = |faults: &[&'static str], seed| {
            let faults = Some(faults.to_vec());
            let scenario = Scenario { faults, nodes: Some(5), ..Scenario::new("raft-kv", "log") };
            scenario.plan(&shakedown_workloads::Kv::default(), seed, &SystemInfo::for_family::<RaftKv>())
        };
        let all = ordinary_kinds();
        let mut spared = 0;
        for seed in 0..100 {
            for faults in [&all[..], &["kill"], &["delay"], &[]] {
                let plan = plan(faults, seed);
                let lasts = plan.faults.iter().any(|fault| fault.lasts_ms == LASTING_MS);
                assert_eq!(plan.healed.len() < plan.nodes.len(), lasts, "{faults:?} seed {seed}");
                spared += usize::from(lasts);
            }
        }
        assert!(spared > 20, "only {spared} plans heal a majority alone");
    }

    #[test]
    fn different_options_give_different_names() {
        let usual = Scenario::new("raft-kv", "log");
        let others = [
            Scenario { nodes: Some(3), ..usual.clone() },
            Scenario { clients: 3, ..usual.clone() },
            Scenario { operations: Some(3), ..usual.clone() },
            Scenario { stop_ms: 3_000, ..usual.clone() },
            Scenario { stop_ms: 2_500, ..usual.clone() },
            Scenario { faults: Some(vec!["kill", "loss"]), ..usual.clone() },
            Scenario { faults: Some(Vec::new()), ..usual.clone() },
            Scenario { heal_all: true, ..usual.clone() },
            usual.clone().with_rollout(Some(Rollout::Rolling)),
            Scenario { defect: Some("ack-before-sync".to_owned()), ..usual.clone() },
        ];
        let mut names: Vec<String> = others.iter().chain([&usual]).map(|scenario| scenario.run_name("kv", 7)).collect();
        assert_eq!(names.last().map(String::as_str), Some("raft-kv-log-kv-7"));
        assert_eq!(names[5], "raft-kv-log-kv-7-loss+kill");
        assert_eq!(Scenario::new("shop", ONLY_MODE).run_name("kv", 7), "shop-kv-7");
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), others.len() + 1);
    }

    #[test]
    fn faults_without_effect_are_not_drawn() {
        let system = SystemInfo::for_family::<RaftKv>();
        for (nodes, never) in [
            (1, vec!["partition", "one-way", "ring", "bridge", "flapping", "stall"]),
            (2, vec!["ring", "bridge", "stall"]),
        ] {
            let scenario = Scenario { nodes: Some(nodes), operations: Some(1), ..Scenario::new("raft-kv", "log") };
            for seed in 0..60 {
                let plan = scenario.plan(&shakedown_workloads::Kv::default(), seed, &system);
                assert!(plan.faults.iter().all(|fault| !never.contains(&fault.kind().name())), "{nodes} nodes");
            }
        }
    }

    #[test]
    fn plans_with_stand_ins_are_valid() {
        let mut system = SystemInfo::for_family::<RaftKv>();
        system.modes[0].properties.stand_ins = vec!["db".to_owned()];

        for kind in ordinary_kinds() {
            let scenario =
                Scenario { faults: Some(vec![kind]), operations: Some(1), ..Scenario::new("raft-kv", "log") };
            for seed in 0..4 {
                scenario.plan(&shakedown_workloads::Kv::default(), seed, &system).validate().expect(kind);
            }
        }
    }

    #[test]
    fn late_messages_have_a_kind_of_the_system() {
        let system = SystemInfo::for_family::<RaftKv>();
        let mut late = 0;
        for seed in 0..100 {
            let scenario = Scenario { operations: Some(1), ..Scenario::new("raft-kv", "log") };
            let plan = scenario.plan(&shakedown_workloads::Kv::default(), seed, &system);
            assert!(plan.check_system(&system).is_ok());
            let is_late = |fault: &FaultKind| matches!(fault, FaultKind::LateMessage(late) if late.message.is_some());
            late += usize::from(plan.faults.iter().any(|fault| is_late(&fault.fault)));
        }
        assert!((20..65).contains(&late), "{late} of 100 plans");
    }

    #[test]
    fn excluded_faults_are_drawn_only_on_request() {
        let system = SystemInfo::for_family::<RaftKv>();
        let plan = |mode: &str, faults: Option<Vec<&'static str>>, seed| {
            let scenario = Scenario { faults, ..Scenario::new("raft-kv", mode) };
            scenario.plan(&shakedown_workloads::Kv::default(), seed, &system)
        };
        for mode in &system.modes {
            for seed in 0..40 {
                let faults = plan(&mode.name, None, seed).faults;
                assert!(faults.iter().all(|fault| !fault.kind().is_in(&mode.properties.excludes)), "{}", mode.name);
            }
        }
        let asked = plan("lazy-sync", Some(vec!["power-loss"]), 1).faults;
        assert!(!asked.is_empty() && asked.iter().all(|fault| fault.kind().name() == "power-loss"));
    }

    #[test]
    fn lasting_faults_and_clock_drift_respect_the_mode() {
        let mut system = SystemInfo::for_family::<RaftKv>();
        system.modes[0].properties.never_meets = vec![FaultName::OneWay, FaultName::Partition, FaultName::Stall];
        system.modes[0].properties.excludes = vec![FaultName::Kill];
        system.modes[0].properties.drift_bound = Some(0.1);
        for seed in 0..200 {
            let plan = Scenario::new("raft-kv", "log").plan(&shakedown_workloads::Kv::default(), seed, &system);
            let refused = ["one-way", "partition", "kill", "clock-freeze"];
            assert!(plan.faults.iter().all(|fault| !refused.contains(&fault.kind().name())), "{:?}", plan.faults);
            assert!(plan.check_system(&system).is_ok());
            let drifts = plan.faults.iter().filter_map(|fault| match &fault.fault {
                FaultKind::ClockDrift(drift) => Some((drift.rate, &drift.nodes)),
                _ => None,
            });
            let drifts: Vec<(f64, &Vec<String>)> = drifts.collect();
            assert!(drifts.iter().all(|(rate, _)| (0.9..=1.1).contains(rate)), "{drifts:?}");
            // Two drifts of the same clock could exceed the bound. A role may be held by any node.
            let mut clocks: Vec<&String> = drifts.iter().flat_map(|(_, nodes)| nodes.iter()).collect();
            let count = clocks.len();
            clocks.sort_unstable();
            clocks.dedup();
            let are_apart = clocks.len() == count && clocks.iter().all(|clock| plan.nodes.contains(clock));
            assert!(drifts.len() < 2 || are_apart, "{drifts:?}");
        }
    }

    #[test]
    fn damaged_disks_are_a_minority_and_exclude_membership_changes() {
        let system = SystemInfo::for_family::<RaftKv>();
        let (mut damaged, mut changed) = (0, 0);
        for seed in 0..300 {
            let scenario = Scenario::new("raft-kv", "log");
            let plan = scenario.plan(&shakedown_workloads::Kv::default(), seed, &system);
            let of = |is: fn(&str) -> bool| plan.faults.iter().filter(move |fault| is(fault.kind().name()));
            let mut nodes: Vec<&String> = of(is_damaging).flat_map(|fault| fault.fault.groups()).flatten().collect();
            nodes.sort_unstable();
            nodes.dedup();
            assert!(nodes.len() <= (plan.nodes.len() - 1) / 2, "{nodes:?} of {}", plan.nodes.len());
            assert!(nodes.is_empty() || of(changes_members).count() == 0);
            damaged += usize::from(!nodes.is_empty());
            changed += usize::from(of(changes_members).count() > 0);
        }
        assert!(damaged > 20 && changed > 15, "{damaged} and {changed} of 300");
    }

    #[test]
    fn longer_runs_have_more_operations() {
        let scenario = Scenario { stop_ms: 30_000, ..Scenario::new("raft-kv", "log") };
        assert_eq!(scenario.operations_per_client(), 1_200);
        assert_eq!(Scenario { operations: Some(7), ..scenario }.operations_per_client(), 7);
    }
}
