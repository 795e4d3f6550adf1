//! The properties of a kind of fault. They decide where it can be injected, and when it is drawn.

use std::fmt;

use shakedown_system::{FaultName, ModeInfo, SystemInfo};

use super::{FaultFamily, Kind};

/// The part of the cluster that a fault affects. `--faults network,clock` selects groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    /// Messages and TCP streams.
    Network,
    /// Processes.
    Process,
    /// Disks.
    Disk,
    /// Clocks.
    Clock,
    /// Clients.
    Clients,
    /// Requests of an operator, such as membership changes.
    Cluster,
    /// Changes of the version.
    Rollout,
}

impl Group {
    /// All groups with their names on the command line.
    pub const ALL: [(&'static str, Group); 7] = [
        ("network", Group::Network),
        ("process", Group::Process),
        ("disk", Group::Disk),
        ("clock", Group::Clock),
        ("clients", Group::Clients),
        ("cluster", Group::Cluster),
        ("rollout", Group::Rollout),
    ];
}

/// A way to run nodes, and to inject faults into them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Injector {
    /// Simulated nodes.
    Simulation,
    /// A real server inside the simulation, as the target. Faults of the whole network reach it in any case.
    ServerInStep,
    /// The real processes of a system file.
    Processes,
    /// Nodes that speak Maelstrom's protocol.
    Maelstrom,
}

/// A condition without which a fault is not injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Need {
    /// At least this number of nodes.
    Nodes(usize),
    /// The mode declares that it tolerates the fault.
    Tolerance,
    /// The system has an operator command with the name of the fault.
    Operator,
    /// The system has a flag for the features of its newest version.
    Flag,
    /// The system has several versions.
    Versions,
    /// The system uses only the ports and files of its `Node`, which can be copied.
    NoStreams,
    /// Operations arrive at planned times.
    OpenLoad,
    /// The nodes handle signals. Simulated nodes share their handlers, so only a test itself can ask for such a fault.
    Signals,
    /// In the simulation, the node's files are simulated too.
    SimulatedDisk,
    /// For the processes of a system file, the machine offers namespaces.
    Namespaces,
    /// For those processes, the machine can filter their syncs.
    SyncFilter,
    /// The nodes are such processes, and their mode lists the fault as tolerated.
    SystemFile,
}

/// A property that decides how a fault is scheduled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Tag {
    /// It has no duration.
    Instant,
    /// Few systems guarantee anything under it. It is drawn by default only for those that tolerate it.
    BeyondMost,
    /// It ends a process without warning.
    Kills,
    /// It destroys durable data.
    Damages,
    /// It removes nodes from the cluster.
    ChangesMembers,
}

/// The constants of a [`FaultFamily`], as a value.
pub(super) struct Properties {
    name: &'static str,
    noted_as: &'static str,
    summary: &'static str,
    group: Group,
    injectors: &'static [Injector],
    needs: &'static [Need],
    tags: &'static [Tag],
}

impl Properties {
    pub(crate) const fn new<F: FaultFamily>() -> Properties {
        Properties {
            name: F::NAME,
            noted_as: F::NOTED_AS,
            summary: F::SUMMARY,
            group: F::GROUP,
            injectors: F::INJECTORS,
            needs: F::NEEDS,
            tags: F::TAGS,
        }
    }
}

impl Kind {
    const fn properties(self) -> &'static Properties {
        &Kind::PROPERTIES[self as usize]
    }

    pub fn named(name: &str) -> Option<Kind> {
        Kind::ALL.iter().copied().find(|kind| kind.name() == name)
    }

    /// The kinds that an injector can inject.
    pub fn supported_by(injector: Injector) -> Vec<Kind> {
        Kind::ALL.iter().copied().filter(|kind| kind.runs_in(injector)).collect()
    }

    /// The names of the kinds that an injector cannot inject, for `Properties::never_meets`.
    pub fn missing_in(injector: Injector) -> Vec<FaultName> {
        Kind::ALL.iter().filter(|kind| !kind.runs_in(injector)).map(|kind| kind.fault_name()).collect()
    }

    /// The name under which a system declares this kind.
    pub fn fault_name(self) -> FaultName {
        FaultName::named(self.name()).expect("each kind is in the list of `FaultName`")
    }

    pub fn names(kinds: &[Kind]) -> Vec<&'static str> {
        kinds.iter().map(|kind| kind.name()).collect()
    }

    pub const fn name(self) -> &'static str {
        self.properties().name
    }

    pub(crate) fn noted_as(self) -> &'static str {
        self.properties().noted_as
    }

    pub fn summary(self) -> &'static str {
        self.properties().summary
    }

    pub fn group(self) -> Group {
        self.properties().group
    }

    pub fn runs_in(self, injector: Injector) -> bool {
        self.properties().injectors.contains(&injector)
    }

    pub fn needs(self, need: Need) -> bool {
        self.properties().needs.contains(&need)
    }

    pub fn has(self, tag: Tag) -> bool {
        self.properties().tags.contains(&tag)
    }

    /// True if a list of names, such as `Properties::excludes`, contains this kind.
    pub fn is_in(self, names: &[FaultName]) -> bool {
        names.iter().any(|name| name.name() == self.name())
    }

    /// True if the fault has an effect on a cluster of this size.
    pub fn is_felt_by(self, nodes: usize) -> bool {
        nodes > 0 && !self.properties().needs.iter().any(|need| matches!(need, Need::Nodes(least) if nodes < *least))
    }

    /// The duration of a fault that was planned for this time.
    pub fn duration(self, planned_ms: u64) -> u64 {
        if self.has(Tag::Instant) { 0 } else { planned_ms }
    }

    /// Explains why no plan of a mode may have this fault.
    pub fn refusal(self, system: &SystemInfo, mode: &ModeInfo) -> Option<String> {
        let has_system_file = Kind::Truncate.is_in(&mode.properties.endures);
        if has_system_file && self.is_in(&mode.properties.never_meets) {
            return Some(format!("Shakedown can't inject {self} into the programs of a system file"));
        }

        let problem = if self.needs(Need::Operator) && !mode.properties.operator.contains(&self.name()) {
            format!("has no operator interface for {self}")
        } else if self.needs(Need::Flag) && !mode.properties.operator.contains(&"flag-on") {
            "has no flag".to_owned()
        } else if self.needs(Need::Versions) && mode.properties.versions < 2 {
            "has only one version".to_owned()
        } else if self.is_in(&mode.properties.never_meets) && self.group() != Group::Rollout
            || self.needs(Need::SystemFile) && !self.is_in(&mode.properties.endures)
        {
            format!("does not support {self} ({})", self.summary())
        } else if self.needs(Need::NoStreams) && !Kind::Stall.is_in(&mode.properties.never_meets) {
            format!("does not support {self}, because it can use streams")
        } else if self.needs(Need::Tolerance) && !self.is_in(&mode.properties.endures) {
            format!("promises nothing under `{self}` in mode {}", mode.name)
        } else {
            return None;
        };
        Some(format!("{} {problem}", system.name))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
