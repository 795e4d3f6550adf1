//! Draws the timetable of a system file in real time. Real servers need seconds to fail over, so faults are few and long,
//! and follow each other as in Jepsen.

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_simulator::faults::{Draw, FaultKind, Focus, Group, Kind, largest_minority};
use shakedown_simulator::plan::{ClientPlan, Fault, Onset, Plan, Waits};
use shakedown_simulator::simulation::chance::Seed;
use shakedown_system::ModeInfo;

use crate::definition::{Choice, Definition, HANG_MS};
use crate::pairing::plans::USUAL_FAILOVER_MS;

const USUAL_FAULT_MS: u64 = 2_000;
/// The duration of a fault that overlaps one without a duration.
const AROUND_INSTANT_MS: u64 = 1_000;

/// Sets the times of a plan's operations in real time, and adds its faults.
pub(crate) fn add_timetable(plan: &mut Plan, definition: &Definition, mode: &ModeInfo, choices: &[Choice<'_>]) {
    for client in &mut plan.clients {
        spread(client, plan.stop_ms);
    }

    let usual_ms = definition.fault_ms.unwrap_or((plan.stop_ms / 2).clamp(10, USUAL_FAULT_MS));
    let mut faults = faults(plan, mode.properties.roles, usual_ms, |turn, chance| {
        // The first kind takes turns with the others, so that a few runs are enough to see it.
        if turn.is_multiple_of(2) { choices.first().copied() } else { any(choices, chance) }
    });
    if definition.overlaps(&mode.name) == Some(true) {
        add_overlapping(&mut faults, plan, mode.properties.roles, choices);
    }

    if !faults.is_empty() {
        // A system that serves at once does so for longer than this in every calm time, and never waits.
        let serve_ms = usual_ms / 5;
        plan.set_waits(Some(Waits { failover_ms: definition.failover_ms.unwrap_or(USUAL_FAILOVER_MS), serve_ms }));
    }
    plan.faults = faults;
}

/// Real answers take far less time than simulated ones, so the pauses alone must add up to the whole load.
fn spread(client: &mut ClientPlan, stop_ms: u64) {
    let mut drawn_ms: u64 = client.operations.iter().map(|step| step.after_ms).sum();
    let mut left_ms = stop_ms;

    for step in &mut client.operations {
        let pause_ms = (step.after_ms * left_ms).checked_div(drawn_ms).unwrap_or(left_ms);
        drawn_ms -= step.after_ms;
        left_ms -= pause_ms;
        step.after_ms = pause_ms;
    }
}

/// Draws a series of faults with calm times between them, numbered from 0. `kind_at` gets consecutive numbers, which
/// begin with the seed.
pub(crate) fn faults<'a, C: Into<Choice<'a>>>(
    plan: &Plan,
    roles: &[&str],
    usual_ms: u64,
    kind_at: impl Fn(usize, &mut dyn Rng) -> Option<C>,
) -> Vec<Fault> {
    let mut faults = Vec::new();
    let mut at_ms = 0;
    for id in 0.. {
        let fault_seed = Seed(plan.seed).below(&format!("real-fault/{id}"));
        let chance = &mut fault_seed.stream("what");
        at_ms += chance.random_range(usual_ms / 4..=usual_ms / 2);
        let lasts_ms = chance.random_range(usual_ms * 3 / 4..=usual_ms * 5 / 4);
        if at_ms + lasts_ms / 2 >= plan.stop_ms {
            break;
        }

        let turn = (plan.seed as usize).wrapping_add(id as usize);
        let Some(choice @ Choice { kind, .. }) = kind_at(turn, chance).map(C::into) else { break };
        let fault = draw(choice, &plan.nodes, roles, chance);
        let lasts_ms = if kind == Kind::PowerLoss { lasts_ms.max(2 * HANG_MS) } else { lasts_ms };
        faults.push(Fault::new(id, fault_seed.0, Onset::At { at_ms }, lasts_ms, fault));

        // Nobody serves the clients while a single node starts again, so it gets more time.
        let starts_alone = plan.nodes.len() == 1 && matches!(kind, Kind::Kill | Kind::GracefulStop);
        at_ms += if starts_alone { 2 * lasts_ms } else { lasts_ms };
    }
    faults
}

fn draw(choice: Choice<'_>, all: &[String], mut roles: &[&str], chance: &mut Xoshiro256PlusPlus) -> FaultKind {
    let mut nodes = all;
    let mut focus = Focus::Nobody;
    if let Some(role) = choice.role {
        let members = &all[role.among(all.len())];
        roles = &[];
        match members.choose(chance) {
            Some(member) if choice.kind.group() == Group::Network => focus = Focus::Alone(member.clone()),
            _ => nodes = members,
        }
    } else if let Some(&leader) = roles.first()
        && chance.random_bool(0.5)
    {
        focus = Focus::Alone(leader.to_owned());
    }

    // Most systems survive the loss of only a minority of their disks.
    let frail = &nodes[nodes.len() - largest_minority(nodes)..];
    let mut fault = choice.kind.draw(Draw { nodes, frail, roles, drift_bound: None, focus, chance });
    if let (FaultKind::OwnCommand(drawn), Some((name, command))) = (&mut fault, choice.command) {
        drawn.name.clone_from(name);
        drawn.stops = command.stops();
    }
    fault
}

/// Gives each fault a companion of another kind, if there is one. Either of them begins while the other lasts.
fn add_overlapping(faults: &mut Vec<Fault>, plan: &Plan, roles: &[&str], choices: &[Choice<'_>]) {
    for at in 0..faults.len() {
        let Fault { begins: Onset::At { at_ms }, lasts_ms, seed, .. } = faults[at] else { continue };
        let seed = Seed(seed).below("companion");
        let chance = &mut seed.stream("what");

        let others: Vec<_> = choices.iter().filter(|choice| choice.kind != faults[at].kind()).collect();
        let choice = others.choose(chance).map_or(choices[at % choices.len()], |choice| **choice);
        let (at_ms, lasts_ms) = match lasts_ms {
            0 => (at_ms.saturating_sub(AROUND_INSTANT_MS / 4).max(at_ms / 2), AROUND_INSTANT_MS),
            _ => (at_ms + chance.random_range(0..=lasts_ms / 2), lasts_ms * 3 / 4),
        };

        let fault = draw(choice, &plan.nodes, roles, chance);
        faults.push(Fault::new(faults.len() as u32, seed.0, Onset::At { at_ms }, lasts_ms, fault));
    }
}

/// Draws one of the choices after the first, if there are any. The group is drawn first, so that the many faults of the
/// network do not crowd out the others.
fn any<'a>(choices: &[Choice<'a>], chance: &mut dyn Rng) -> Option<Choice<'a>> {
    let (network, others): (Vec<Choice>, Vec<Choice>) =
        choices.iter().skip(1).partition(|choice| choice.kind.group() == Group::Network);

    let group = if others.is_empty() || !network.is_empty() && chance.random_bool(0.4) { network } else { others };
    group.choose(chance).or(choices.first()).copied()
}
