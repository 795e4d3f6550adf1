//! Plans that differ from a given one only in their timing. A harmless change of the code, such as one more sleep, has
//! the same effect, so one run of a plan says little about its failure.

use rand::RngExt;
use rand_xoshiro::Xoshiro256PlusPlus;
use shakedown_simulator::faults::{Group, Need};
use shakedown_simulator::plan::{Fault, LASTING_MS, Machines, Onset, Plan};
use shakedown_simulator::search::pick;
use shakedown_simulator::simulation::chance::Seed;
use shakedown_simulator::simulation::scheduling::choices::{Chance, Choice, ChoiceKind};

/// The largest shifts of a variant. Some failures need a certain millisecond, and others a later timeout.
const REACH_MS: [i64; 8] = [1, 2, 2, 4, 4, 10, 25, 60];
/// The number of operations that a variant moves on average, at most.
const MOVED_OPERATIONS: f64 = 4.0;

/// The plan with other latencies and other drawn choices. `nth` counts from 1.
pub(crate) fn retimed(plan: &Plan, nth: u64) -> Plan {
    let latency_ms = match plan.latency_ms {
        [least, most] if least == most => [least.saturating_sub(1).max(1), most.saturating_add(1)],
        range => range,
    };
    Plan { latency_ms, ..plan.edited(|plan| plan.reseed(nth)) }
}

/// The same faults and operations, some of them a little sooner or later.
pub(crate) fn shifted(plan: &Plan, nth: u64) -> Plan {
    let mut plan = plan.edited(|plan| plan.reseed(nth));
    if plan.has_windows() {
        // The parts must stay in their windows, whose lengths vary anyway.
        return plan;
    }

    let mut chance = Seed(nth).stream("shifts");
    let reach_ms = pick(&REACH_MS, &mut chance) * i64::from(plan.deployment.timeout_factor);
    let mut shifts = Shifts { reach_ms, chance };

    // Slower code makes everything late, from some moment on.
    let from_ms = shifts.chance.random_range(0..=plan.stop_ms);
    let late_ms = shifts.draw(0.5).abs();
    extend(&mut plan, 2 * reach_ms.unsigned_abs());

    if has_free_order(&plan) {
        plan.faults.iter_mut().for_each(|fault| shifts.move_fault(fault, from_ms, late_ms));
    }
    shifts.move_operations(&mut plan, from_ms, late_ms);
    plan
}

/// Varies all that a change of the code can affect: latencies, times, the places of yields, and what a fault hits.
pub(crate) fn nearby(plan: &Plan, nth: u64) -> Plan {
    let chance = &mut Seed(nth).stream("nearby");
    let mut plan = if chance.random_bool(0.8) { shifted(plan, nth) } else { retimed(plan, nth) };

    if chance.random_bool(0.25) {
        let [least, most] = retimed(&plan, nth).latency_ms;
        plan.latency_ms = pick(&[[least, least], [least, most], [most, most]], chance);
    }
    if chance.random_bool(0.25) {
        plan.faults.iter_mut().for_each(|fault| fault.seed = chance.random());
        plan.search.hits.clear();
    }
    if chance.random_bool(0.75) {
        plan.edit_machines(|machines| draw_choices_again(machines, chance));
        // A new build has its instructions in other places.
        plan.edit_programs(|programs| programs.switches.iter_mut().for_each(|switches| switches.sites = None));
    }

    // Clients that finish sooner would end the faults.
    if chance.random_bool(0.5) {
        plan.wait_until(plan.stop_ms);
    }
    plan
}

/// A listed choice counts tasks and polls, so one more await in the service moves it to another place.
fn draw_choices_again(machines: &mut Machines, chance: &mut Xoshiro256PlusPlus) {
    for Choice { kind, after, wait_ms, .. } in std::mem::take(&mut machines.choices) {
        // If these struck every time, not even a fixed service could answer.
        let fails_requests = matches!(kind, ChoiceKind::AcceptError | ChoiceKind::Vanish);
        let percent = pick(if fails_requests { &[2, 10, 20] } else { &[30, 50, 100] }, chance);
        let after = pick(&[Some(after), None, None], chance);

        machines.chances.retain(|known| known.kind != kind);
        machines.chances.push(Chance { kind, percent, after, wait_ms: [wait_ms, wait_ms.saturating_mul(2)] });
    }
}

/// Gives the clients more time. An operation that only keeps its client waiting must still not be invoked.
pub(super) fn extend(plan: &mut Plan, by_ms: u64) {
    let stop_ms = plan.stop_ms.saturating_add(by_ms).min(plan.longest_ms());
    let steps = plan.clients.iter_mut().flat_map(|client| &mut client.operations);
    steps.filter(|step| step.after_ms >= plan.stop_ms).for_each(|step| step.after_ms = stop_ms);
    plan.stop_ms = stop_ms;
}

/// The time after a signal is not free, but the grace period that the test has promised.
pub(super) fn has_free_duration(fault: &Fault) -> bool {
    (1..LASTING_MS).contains(&fault.lasts_ms) && !fault.kind().needs(Need::Signals)
}

/// The steps of a rollout have an order, so none of them may move alone.
pub(super) fn has_free_order(plan: &Plan) -> bool {
    plan.faults.iter().all(|fault| fault.kind().group() != Group::Rollout)
}

struct Shifts {
    reach_ms: i64,
    chance: Xoshiro256PlusPlus,
}

impl Shifts {
    fn draw(&mut self, probability: f64) -> i64 {
        if self.chance.random_bool(probability) { self.chance.random_range(-self.reach_ms..=self.reach_ms) } else { 0 }
    }

    fn move_fault(&mut self, fault: &mut Fault, from_ms: u64, late_ms: i64) {
        let (begins_ms, late_ms) = match &mut fault.begins {
            Onset::At { at_ms } if *at_ms >= from_ms => (at_ms, late_ms),
            Onset::At { at_ms: time } | Onset::On { plus_ms: time, .. } => (time, 0),
        };
        *begins_ms = begins_ms.saturating_add_signed(late_ms + self.draw(0.3));

        if has_free_duration(fault) {
            // A reduction has made the fault as short as it could.
            let factor = if self.chance.random_bool(0.15) { 2 } else { 1 };
            fault.lasts_ms = (factor * fault.lasts_ms).saturating_add_signed(self.draw(0.3)).clamp(1, LASTING_MS - 1);
        }
    }

    fn move_operations(&mut self, plan: &mut Plan, from_ms: u64, late_ms: i64) {
        let probability = (MOVED_OPERATIONS / plan.operations() as f64).min(0.3);
        for client in &mut plan.clients {
            let mut due_ms = 0;
            for step in client.operations.iter_mut().filter(|step| step.after_ms < plan.stop_ms) {
                let late_ms = if (due_ms..due_ms + step.after_ms).contains(&from_ms) { late_ms } else { 0 };
                due_ms += step.after_ms;
                step.after_ms = step.after_ms.saturating_add_signed(late_ms + self.draw(probability));
            }
        }
    }
}
