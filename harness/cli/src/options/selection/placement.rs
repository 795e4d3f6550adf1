//! Checks that the regions of `--regions` suit a system, a mode and a defect.

use shakedown_engine::catalogue::Pairing;
use shakedown_results::plural;
use shakedown_simulator::plan::Regions;
use shakedown_system::ModeInfo;

use super::nodes_for_defect;

/// Explains why a mode cannot run in these regions. Returns `None` if it can.
pub(super) fn refusal(
    regions: &Regions,
    pairing: &dyn Pairing,
    mode: &ModeInfo,
    defect: Option<&str>,
) -> Option<String> {
    let system = &pairing.system().name;
    if pairing.has_open_load() {
        return Some(format!(
            "--regions: {system} is judged by deadlines and rates that do not grow with the round trips; run it without \
             --regions"
        ));
    }
    let (found, mut subject) = (regions.nodes(), format!("{system}/{}", mode.name));
    let mut least = mode.properties.least_nodes;
    if let Some((defect, needed)) = defect.and_then(|defect| Some((defect, nodes_for_defect(defect)?))) {
        (subject, least) = (format!("the defect {defect}"), least.max(needed as usize));
    }
    let most = mode.properties.most_nodes;
    let expected = if found < least { format!("at least {least}") } else { format!("at most {most}") };
    (!(least..=most).contains(&found))
        .then(|| format!("--regions: found {} in all, expected {expected} for {subject}", plural(found, "node")))
}
