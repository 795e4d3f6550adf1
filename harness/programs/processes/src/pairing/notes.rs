//! Names the settings that a real run can't follow as they were given.

use shakedown_results::{plural, visible};
use shakedown_simulator::faults::Kind;
use shakedown_simulator::plan::{Deployment, Plan};
use shakedown_simulator::search::Scenario;

use crate::definition::Definition;
use crate::pairing::plans;
use crate::time;

/// The conflicts between a system file and the options of a campaign.
pub(crate) fn on_scenario(definition: &Definition, scenario: &Scenario) -> Vec<String> {
    let name = &definition.name;
    let nodes = plans::nodes(definition, scenario);
    let mut notes = Vec::new();

    if scenario.nodes.is_none()
        && let Some(stated) = definition.stated_nodes(&scenario.mode)
        && stated != nodes
    {
        let limit = if stated < nodes { "least_nodes" } else { "most_nodes" };
        notes.push(format!("{name} runs on {} instead of {stated}, because of `{limit}`", plural(nodes, "node")));
    }

    let mut left_out =
        Vec::from_iter(plans::stated_faults(definition, scenario).into_iter().flatten().filter_map(Kind::named));
    left_out.retain(|kind| !kind.is_felt_by(nodes));
    if !left_out.is_empty() {
        notes.push(format!("on {}, {name} runs without {}", plural(nodes, "node"), Kind::names(&left_out).join(", ")));
    }

    if let (None, Some(listed)) = (&scenario.faults, plans::stated_faults(definition, scenario)) {
        let unused = definition.commands.keys().filter(|command| !listed.contains(&command.as_str()));
        notes.extend(
            unused.map(|command| format!("{name} runs without the command {command}, which its `faults` omit")),
        );
    }

    let stop_ms = plans::stop_ms(definition, scenario);
    if stop_ms != scenario.stop_ms {
        notes.push(format!("{name} runs for {stop_ms}ms instead of {}ms, which is twice `fault_ms`", scenario.stop_ms));
    }

    if definition.failover_ms > Some(0) && !definition.has_leader() {
        notes.push(format!("`failover_ms` has no effect, because {name} has no `leader` command"));
    }
    notes.extend(on_services(definition));
    notes
}

fn on_services(definition: &Definition) -> Vec<String> {
    let mut notes = Vec::new();

    let unused = &definition.services.unused_keys;
    if !unused.is_empty() {
        let keys = Vec::from_iter(unused.iter().map(|(key, services)| format!("{key} ({})", services.join(", "))));
        notes.push(visible(&format!("these settings of Compose have no effect: {}", keys.join(", "))));
    }

    for (service, file) in &definition.services.outdated {
        let file = file.display();
        notes.push(visible(&format!(
            "the image of {service} is older than its source {file}: unless a build has just reused its cache, the old code is tested"
        )));
    }

    let servers = definition.servers();
    for role in definition.roles.iter().filter(|role| definition.is_tester(role) && !definition.is_suite(role)) {
        if servers.iter().all(|server| server.name != role.name) {
            notes.push(format!(
                "{0} only runs tests, so no fault stops it unless you name one, such as kill:{0}",
                role.name
            ));
        }
    }
    notes
}

/// The settings of a plan of real processes that its run does not use.
pub fn unused_settings(plan: &Plan) -> Vec<&'static str> {
    let is_maelstrom = plan.system.file.is_none();

    let settings = [
        ("healed", plan.nodes.iter().any(|node| !plan.healed.contains(node))),
        ("timeout_factor", plan.deployment.timeout_factor != 1 && plan.terms.is_none()),
        ("servers", !plan.system.servers.is_empty()),
        ("latency_ms", is_maelstrom && plan.latency_ms != [0, 0]),
        ("deployment", is_maelstrom && plan.deployment != Deployment::default()),
    ];
    let own = settings.into_iter().filter(|(_, is_set)| *is_set).map(|(name, _)| name);
    time::of_plan(plan).unused_settings(plan).into_iter().chain(own).chain(plan.ignored_by_programs()).collect()
}
