//! The way in which a plan is run, with the settings that only this runner has.

use serde::{Deserialize, Serialize};

use super::{LASTING_MS, Plan, PlanError, Probe, Timeline, invalid_at, is_default};
use crate::faults::CLIENTS;
use crate::simulation::scheduling::choices::{Chance, Choice};

/// The mask of the CPUs is one word.
const MAX_CPUS: u8 = 64;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Runner {
    /// The mild simulation: one host for all nodes if the system shares a runtime, and a turmoil host for each otherwise.
    Mild {
        #[serde(default, skip_serializing_if = "is_default")]
        details: Details,
    },
    /// A turmoil host for each node of a system that shares a runtime. Datagrams travel through turmoil's UDP.
    Turmoil {
        #[serde(default, skip_serializing_if = "is_default")]
        details: Details,
    },
    /// The harsh simulation: a runtime for each process, over a simulated kernel.
    Harsh(Harsh),
    /// Unchanged programs in simulated time.
    Programs(SimulatedPrograms),
    /// Unchanged programs in real time.
    RealTime {
        /// Without them, the timetable is fixed.
        #[serde(default, skip_serializing_if = "is_default")]
        waits: Option<Waits>,
    },
}

impl Default for Runner {
    fn default() -> Runner {
        Runner::Mild { details: Details::default() }
    }
}

/// The optional details of faults, for nodes that are written in Rust.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Details {
    /// True if a process that a fault stops has sent only the first few datagrams of its last millisecond.
    #[serde(skip_serializing_if = "is_default")]
    pub splits_broadcasts: bool,
    /// True if a power loss may keep new files of a [`Disk`](shakedown_system::Disk) whose names were not synced.
    #[serde(skip_serializing_if = "is_default")]
    pub keeps_unsynced_names: bool,
    /// True if the second process of a twinned node [may lie](shakedown_system::Node::is_liar).
    #[serde(skip_serializing_if = "is_default")]
    pub twins_lie: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Harsh {
    #[serde(skip_serializing_if = "is_default")]
    pub details: Details,
    pub machines: Machines,
    /// The home of all clients. Otherwise they are spread over the nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub home: Option<String>,
    /// True if a power loss closes connections as a kill does. A reduction tries this, to tell its two effects apart.
    #[serde(skip_serializing_if = "is_default")]
    pub closes_at_power_loss: bool,
    /// The earliest time of each client's first operation, of its second one, and so on.
    #[serde(skip_serializing_if = "is_default")]
    pub not_before_ms: Vec<u64>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SimulatedPrograms {
    pub machines: Machines,
    /// The number of CPUs that the programs of a node see. Without it, they see one.
    #[serde(skip_serializing_if = "is_default")]
    pub cpus: Option<u8>,
    /// Present if threads also switch between system calls.
    #[serde(skip_serializing_if = "is_default")]
    pub switches: Option<SwitchSpec>,
    /// True if the syncs of a program hang for a moment before each power loss, so that the loss meets a write under way.
    #[serde(skip_serializing_if = "is_default")]
    pub hangs_before_power_loss: bool,
    /// Without it, the times of the plan are those of the run.
    #[serde(skip_serializing_if = "is_default")]
    pub timeline: Option<Timeline>,
    /// Takes the place of the faults and the operations.
    #[serde(skip_serializing_if = "is_default")]
    pub probe: Option<Box<Probe>>,
}

/// The freedom that simulated kernels and disks take.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Machines {
    pub chances: Vec<Chance>,
    pub choices: Vec<Choice>,
    #[serde(skip_serializing_if = "is_default")]
    pub disk: DiskSpec,
    /// The nodes on whose disks a power loss leaves no zeros, whatever `disk` says.
    #[serde(skip_serializing_if = "is_default")]
    pub nodes_without_zeros: Vec<String>,
}

/// Parks threads before atomic instructions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SwitchSpec {
    pub longest_ms: u16,
    /// The instructions, such as `server+0x4f1c2`: a file, and an offset in it. All if absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sites: Option<Vec<String>>,
    /// True if threads are also parked before `munmap` and `mremap`. These calls are sites under their names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mappings: bool,
}

/// A disk with a page cache, like those of Linux.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskSpec {
    /// True if the sync of a file also makes its name durable. POSIX does not promise that.
    pub sync_keeps_name: bool,
    /// True if a power loss may keep the length of an unsynced append without its data.
    pub leaves_zeros: bool,
}

impl DiskSpec {
    pub const USUAL: DiskSpec = DiskSpec { sync_keeps_name: true, leaves_zeros: true };
}

impl Default for DiskSpec {
    fn default() -> DiskSpec {
        DiskSpec::USUAL
    }
}

/// Makes the timetable of a run in real time wait for the system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Waits {
    /// The longest wait for a leader. That for a successful write is the plan's `recovery_ms`.
    pub failover_ms: u64,
    /// The time for which the system serves after a failover, and before a fault. With 0, the run waits for no write,
    /// and clients invoke only the planned operations.
    pub serve_ms: u64,
}

// Each of these reads or edits one setting. An edit does nothing if the runner lacks that setting.
impl Plan {
    /// True if the nodes are unchanged programs, in real or in simulated time.
    pub fn has_programs(&self) -> bool {
        matches!(self.runner, Runner::Programs(_) | Runner::RealTime { .. })
    }

    pub fn details(&self) -> Details {
        match self.runner {
            Runner::Mild { details } | Runner::Turmoil { details } | Runner::Harsh(Harsh { details, .. }) => details,
            Runner::Programs(_) | Runner::RealTime { .. } => Details::default(),
        }
    }

    pub fn set_details(&mut self, new: Details) {
        if let Runner::Mild { details } | Runner::Turmoil { details } | Runner::Harsh(Harsh { details, .. }) =
            &mut self.runner
        {
            *details = new;
        }
    }

    pub fn harsh(&self) -> Option<&Harsh> {
        if let Runner::Harsh(harsh) = &self.runner { Some(harsh) } else { None }
    }

    pub fn edit_harsh(&mut self, edit: impl FnOnce(&mut Harsh)) {
        if let Runner::Harsh(harsh) = &mut self.runner {
            edit(harsh);
        }
    }

    pub fn programs(&self) -> Option<&SimulatedPrograms> {
        if let Runner::Programs(programs) = &self.runner { Some(programs) } else { None }
    }

    pub fn edit_programs(&mut self, edit: impl FnOnce(&mut SimulatedPrograms)) {
        if let Runner::Programs(programs) = &mut self.runner {
            edit(programs);
        }
    }

    /// Present if the run has a simulated kernel.
    pub fn machines(&self) -> Option<&Machines> {
        match &self.runner {
            Runner::Harsh(Harsh { machines, .. }) | Runner::Programs(SimulatedPrograms { machines, .. }) => {
                Some(machines)
            }
            _ => None,
        }
    }

    pub fn edit_machines(&mut self, edit: impl FnOnce(&mut Machines)) {
        if let Runner::Harsh(Harsh { machines, .. }) | Runner::Programs(SimulatedPrograms { machines, .. }) =
            &mut self.runner
        {
            edit(machines);
        }
    }

    pub fn timeline(&self) -> Option<&Timeline> {
        self.programs()?.timeline.as_ref()
    }

    pub fn timeline_mut(&mut self) -> Option<&mut Timeline> {
        if let Runner::Programs(programs) = &mut self.runner { programs.timeline.as_mut() } else { None }
    }

    pub fn waits(&self) -> Option<Waits> {
        if let Runner::RealTime { waits } = self.runner { waits } else { None }
    }

    pub fn set_waits(&mut self, new: Option<Waits>) {
        if let Runner::RealTime { waits } = &mut self.runner {
            *waits = new;
        }
    }

    pub(super) fn validate_runner(&self) -> Result<(), PlanError> {
        if self.system.file.is_some() && !self.has_programs() {
            return Err(invalid("kind", "a system with a `file` needs `programs` or `real-time`"));
        }
        if self.system.file.is_none() && !(self.system.command.is_empty() && self.system.claims.is_empty()) {
            return Err(invalid_at("system", "only a system with a `file` has a `command` or `claims`".to_owned()));
        }
        if !self.has_programs() && !(is_default(&self.workload.values) && self.workload.commands.is_none()) {
            return Err(invalid_at("workload", "only programs have `values` or `commands`".to_owned()));
        }
        if self.waits().is_some() && self.system.file.is_none() {
            return Err(invalid("waits", "only the runs of a system file can wait"));
        }

        self.machines().iter().try_for_each(|machines| machines.validate(&self.nodes))?;
        self.harsh().iter().try_for_each(|harsh| harsh.validate(&self.nodes))?;
        self.programs().iter().try_for_each(|programs| programs.validate(self))
    }
}

impl Harsh {
    fn validate(&self, nodes: &[String]) -> Result<(), PlanError> {
        if let Some(home) = self.home.as_ref().filter(|home| !nodes.contains(home)) {
            return Err(invalid("home", &format!("there is no node {home:?}")));
        }
        if self.not_before_ms.iter().any(|time| *time > LASTING_MS) {
            return Err(invalid("not_before_ms", "expected at most 3600000 (an hour)"));
        }
        Ok(())
    }
}

impl SimulatedPrograms {
    fn validate(&self, plan: &Plan) -> Result<(), PlanError> {
        if self.cpus.is_some_and(|cpus| !(1..=MAX_CPUS).contains(&cpus)) {
            return Err(invalid("cpus", &format!("expected 1 to {MAX_CPUS}")));
        }

        self.probe.iter().try_for_each(|probe| probe.validate(plan))?;

        let Some(timeline) = &self.timeline else { return Ok(()) };
        if plan.system.file.is_none() || plan.deployment.open_load {
            return Err(invalid("timeline", "expected the programs of a system file, without an open load"));
        }
        if !timeline.windows.is_empty() && !plan.search.triggers.is_empty() {
            let problem = "expected no triggers beside windows: let a window wait for the call";
            return Err(invalid("timeline.windows", problem));
        }
        timeline.validate(&plan.nodes)
    }
}

impl Machines {
    pub(crate) fn disk_of(&self, host: &str) -> DiskSpec {
        let is_spared = self.nodes_without_zeros.iter().any(|node| node == host);
        DiskSpec { leaves_zeros: self.disk.leaves_zeros && !is_spared, ..self.disk }
    }

    fn validate(&self, nodes: &[String]) -> Result<(), PlanError> {
        for (at, Chance { kind, percent, wait_ms: [least, most], .. }) in self.chances.iter().enumerate() {
            if *percent > 100 || least > most || self.chances[..at].iter().any(|other| other.kind == *kind) {
                let problem = "expected a new kind, a percent up to 100, and the shorter wait first";
                return Err(invalid(&format!("machines.chances[{at}]"), problem));
            }
        }

        for (at, Choice { host, .. }) in self.choices.iter().enumerate() {
            if !nodes.contains(host) && !host.starts_with(CLIENTS) {
                return Err(invalid(&format!("machines.choices[{at}].host"), &format!("there is no host {host:?}")));
            }
        }
        Ok(())
    }
}

fn invalid(field: &str, problem: &str) -> PlanError {
    invalid_at(format!("runner.{field}"), problem.to_owned())
}
