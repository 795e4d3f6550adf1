//! Processes that are asked to stop, as in a deployment.

use crate::faults::*;

/// Processes get SIGTERM, and restart soon after they exit. Those that still run when the fault ends are killed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GracefulStop {
    pub(crate) nodes: Vec<String>,
}

impl FaultFamily for GracefulStop {
    const NAME: &'static str = "graceful-stop";
    // Stored runs have this name in their histories, and must replay byte for byte.
    const NOTED_AS: &'static str = Kill::NAME;
    const SUMMARY: &'static str = "processes get SIGTERM, and are killed if they outlast the fault";
    const GROUP: Group = Group::Process;
    const INJECTORS: &[Injector] = &[Injector::Simulation, Injector::Processes];
    const NEEDS: &[Need] = &[Need::Signals];
    const TAGS: &[Tag] = &[];

    fn draw(draw: &mut Draw<'_>) -> GracefulStop {
        GracefulStop { nodes: draw.victims() }
    }

    fn groups(&self) -> Vec<&[String]> {
        vec![&self.nodes]
    }

    fn begin(&self, cluster: &Cluster) -> Effect {
        Effect::Terminate { nodes: cluster.hosts(&self.nodes) }
    }

    fn describe(&self, cluster: &Cluster) -> String {
        format!("{} after SIGTERM", cluster.list(&self.nodes))
    }

    fn milder(&self) -> Option<FaultKind> {
        Some(FaultKind::Kill(Kill { nodes: self.nodes.clone() }))
    }
}
