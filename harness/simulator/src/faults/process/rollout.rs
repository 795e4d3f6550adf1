//! Changes of the version that nodes run, as in a rollout.

use crate::faults::*;

/// Processes stop, and start with the next version when the fault ends. Their files stay intact.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Upgrade {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

/// Processes stop, and start with the previous version when the fault ends. Their files stay intact. A process that
/// refuses the files of the newer version is upgraded again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Rollback {
    /// The affected nodes.
    pub nodes: Vec<String>,
}

macro_rules! installs {
    ($($family:ident, $name:literal, $release:ident, $summary:literal;)*) => {$(
        impl FaultFamily for $family {
            const NAME: &'static str = $name;
            const SUMMARY: &'static str = $summary;
            const GROUP: Group = Group::Rollout;
            const INJECTORS: &[Injector] = &[Injector::Simulation];
            const NEEDS: &[Need] = &[Need::Versions];
            const TAGS: &[Tag] = &[Tag::BeyondMost];

            fn draw(draw: &mut Draw<'_>) -> $family {
                $family { nodes: draw.victims() }
            }

            fn groups(&self) -> Vec<&[String]> {
                vec![&self.nodes]
            }

            fn begin(&self, cluster: &Cluster) -> Effect {
                Effect::Install { nodes: cluster.hosts(&self.nodes), release: Release::$release }
            }

            /// The same restart, with the same version.
            fn milder(&self) -> Option<FaultKind> {
                Some(FaultKind::Kill(Kill { nodes: self.nodes.clone() }))
            }
        }
    )*};
}

installs! {
    Upgrade, "upgrade", Next, "processes stop, and start with the next version on the same files";
    Rollback, "rollback", Previous, "processes stop, and start with the previous version on the same files";
}

/// An operator allows the features of the newest version, or forbids them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Flag {
    /// True to allow the features, false to forbid them.
    pub on: bool,
}

impl FaultFamily for Flag {
    const NAME: &'static str = "flag";
    const SUMMARY: &'static str = "an operator turns the features of the newest version on or off";
    const GROUP: Group = Group::Rollout;
    const INJECTORS: &[Injector] = &[Injector::Simulation];
    const NEEDS: &[Need] = &[Need::Flag, Need::Versions];
    const TAGS: &[Tag] = &[Tag::BeyondMost, Tag::Instant];

    fn draw(draw: &mut Draw<'_>) -> Flag {
        Flag { on: draw.chance.random_bool(0.7) }
    }

    fn groups(&self) -> Vec<&[String]> {
        Vec::new()
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        let command = if self.on { "flag-on" } else { "flag-off" };
        Effect::Operate { command, nodes: cluster.nodes.clone(), undo: None }
    }

    fn describe(&self, _: &Cluster) -> String {
        if self.on { "on" } else { "off" }.to_owned()
    }
}
