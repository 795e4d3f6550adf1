//! Systems with several modes, each with its own claims.

use shakedown_checkers::Claim;

use super::{Defect, DefectInfo, FaultName, Properties, System};

/// A system with modes and planted defects, as listed on the command line. Each entry of [`Self::MODES`] and
/// [`Self::DEFECTS`] contains the value that the system's code matches on.
pub trait SystemWithModes: System + Sized {
    /// The type that selects a mode.
    type Mode: Copy + 'static;
    /// The type that selects a defect.
    type Bug: Copy + 'static;

    /// The name on the command line.
    const NAME: &'static str;

    /// A one-line description.
    const SUMMARY: &'static str;

    /// The modes; the first is the default.
    const MODES: &'static [Mode<Self::Mode>];

    /// The planted defects.
    const DEFECTS: &'static [Defect<Self::Bug>] = &[];

    /// The names of the defects that show only while the version of the nodes changes.
    const ROLLOUT_DEFECTS: &'static [&'static str] = &[];

    /// Creates the system in a mode, optionally with a defect.
    fn new(mode: Self::Mode, bug: Option<Self::Bug>) -> Self;

    /// Creates the system in a mode, optionally with the defect of this name.
    fn with_defect_named(mode: Self::Mode, name: Option<&str>) -> Self {
        let defect = Self::DEFECTS.iter().find(|defect| Some(defect.info.name) == name);
        Self::new(mode, defect.map(|defect| defect.bug))
    }
}

/// A configuration of a system with the guarantees it claims. A run in this mode is judged by these claims only.
#[derive(Clone, Copy, Debug)]
pub struct Mode<V: 'static> {
    /// The name on the command line.
    pub name: &'static str,
    /// A one-line description. Tables show the words before its first `;` or `:` beside the name.
    pub summary: &'static str,
    /// The claimed guarantees.
    pub claims: &'static [Claim],
    /// The value that selects the mode in the system's code.
    pub value: V,
}

/// The description of a system, its modes and its defects.
#[derive(Clone, Debug, PartialEq)]
pub struct SystemInfo {
    /// The name on the command line.
    pub name: String,
    /// A one-line description.
    pub summary: String,
    /// The modes; the first is the default.
    pub modes: Vec<ModeInfo>,
    /// The planted defects.
    pub defects: Vec<DefectInfo>,
}

/// The description of a system in one mode.
#[derive(Clone, Debug, PartialEq)]
pub struct ModeInfo {
    /// The name on the command line.
    pub name: String,
    /// A one-line description.
    pub summary: String,
    /// The claimed guarantees.
    pub claims: Vec<Claim>,
    pub properties: Properties,
    /// See [`SystemWithModes::ROLLOUT_DEFECTS`].
    pub rollout_defects: &'static [&'static str],
}

impl SystemInfo {
    /// Describes a system with modes.
    pub fn for_family<F: SystemWithModes>() -> SystemInfo {
        let mode = |mode: &Mode<F::Mode>| {
            let system = F::new(mode.value, None);
            let info = ModeInfo::new(system.properties(), mode.name, mode.summary, mode.claims);
            ModeInfo { rollout_defects: F::ROLLOUT_DEFECTS, ..info }
        };
        SystemInfo {
            name: F::NAME.to_owned(),
            summary: F::SUMMARY.to_owned(),
            modes: F::MODES.iter().map(mode).collect(),
            defects: F::DEFECTS.iter().map(|defect| defect.info).collect(),
        }
    }

    /// Describes a system with a single mode and these claims.
    pub fn for_system<S: System>(system: &S, claims: &[Claim]) -> SystemInfo {
        let mut properties = system.properties();
        properties.excludes.extend(system.excludes().iter().filter_map(|name| FaultName::named(name)));

        SystemInfo {
            name: system.name(),
            summary: String::new(),
            modes: vec![ModeInfo::new(properties, "only", "the only mode", claims)],
            defects: Vec::new(),
        }
    }

    /// Finds a mode by name.
    pub fn mode(&self, name: &str) -> Option<&ModeInfo> {
        self.modes.iter().find(|mode| mode.name == name)
    }
}

impl ModeInfo {
    pub fn new(properties: Properties, name: &str, summary: &str, claims: &[Claim]) -> ModeInfo {
        ModeInfo {
            name: name.to_owned(),
            summary: summary.to_owned(),
            claims: claims.to_vec(),
            properties,
            rollout_defects: &[],
        }
    }
}
