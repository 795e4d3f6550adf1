//! Searches for the times and partitions under which a mode shows a lesson. It takes thousands of runs, so only the
//! renewal of the kept plans uses it.
//!
//! ```text
//!   script       step ── step ─────── step ── step ── step      in order, at a drawn pace
//!   partitions   ├── one side is cut off ──┤       ├── again ──┤   between steps, or during one
//! ```

use std::ops::Range;

use rand::seq::IndexedRandom;
use rand::{Rng, RngExt};
use serde_json::{Value as Json, json};
use shakedown_simulator::faults::{FaultKind, HALVES, Partition};
use shakedown_simulator::plan::{Details, EndingPlan, Fault, Onset, SearchSetting};
use shakedown_simulator::simulation::chance::Seed;

use super::Lesson;
use crate::comparison::examples::Examples;
use crate::comparison::examples::kept::{Clients, Kept};
use crate::comparison::examples::search::{SHORT, reduce};
use crate::comparison::examples::trial::{Grade, Trial};

/// The number of plans to try without a partition, with one, and with two.
const PLANS: [u64; 3] = [150, 1_000, 1_500];

/// The pauses between steps: operations overlap, follow at once, or leave time for a timeout.
const PACES_MS: [Range<u64>; 4] = [0..8, 12..28, 12..28, 100..400];

/// The further pause before a step at which a partition begins or ends.
const WAITS_MS: [Range<u64>; 3] = [0..1, 50..300, 200..700];

/// The time that a system may need to elect a leader.
const ELECTION_MS: u64 = 300;

/// The time that an operation may take without faults.
const OPERATION_MS: u64 = 40;

/// Looks for the lessons that would improve the examples of a mode. Returns the plans of the new examples.
pub(crate) fn search(trial: &Trial<'_>, examples: &mut Examples) -> Vec<Kept> {
    let mut found = Vec::new();
    for (position, lesson) in super::all().iter().enumerate() {
        let grade = Grade::for_lesson(position);
        let is_improvement = examples.chosen.get(lesson.guarantee).is_some_and(|chosen| chosen.grade < grade);
        if is_improvement && trial.pairing(lesson.workload).is_some() {
            let kept = find(trial, lesson, grade);
            found.extend(examples.replay(trial, kept.iter()).into_iter().cloned());
        }
    }
    found
}

fn find(trial: &Trial<'_>, lesson: &Lesson, grade: Grade) -> Option<Kept> {
    let wanted = [lesson.guarantee.to_owned()];
    let shown = |kept: Kept| {
        let run = trial.run(kept.plan(trial)?, &wanted)?;
        if trial.grade(&run, lesson.guarantee) != Some(grade) {
            return None;
        }
        let reduced = reduce(trial, &run, lesson.guarantee, SHORT.reductions)?;
        Some(Kept::new(&reduced, false))
    };

    let mut plans = PLANS.into_iter().enumerate();
    plans.find_map(|(partitions, plans)| (0..plans).find_map(|seed| shown(draw(trial, lesson, partitions, seed))))
}

fn draw(trial: &Trial<'_>, lesson: &Lesson, partitions: usize, seed: u64) -> Kept {
    let mut chance = Seed(seed).stream("lesson");

    // In some plans, the last read is also the first operation, which fills caches.
    let mut script = lesson.script.clone();
    let has_warm_up = chance.random_bool(0.25);
    if has_warm_up {
        script.insert(0, script[script.len() - 1].clone());
    }

    let changes = changes(usize::from(has_warm_up), script.len(), partitions, &mut chance);
    let times = times(script.len(), &changes, &mut chance);
    let stop_ms = times[script.len()];

    // Fallback nodes exist only in a larger cluster.
    let nodes = trial.least_nodes() + if seed % 5 == 4 { 2 } else { 0 };
    let side = minority(nodes, &mut chance);
    let (periods, _) = changes.as_chunks();
    let partition = |([from, until], id): (&[usize; 2], u32)| {
        let at_ms = near(times[*from], &mut chance);
        let lasts_ms = times[*until].saturating_sub(at_ms).max(1);
        let fault = FaultKind::Partition(Partition { sides: vec![with_some_clients(&side, &mut chance)] });
        Fault { id, seed: 0, begins: Onset::At { at_ms }, lasts_ms, fault }
    };

    Kept {
        system: trial.system.to_owned(),
        modes: Vec::new(),
        workload: lesson.workload.to_owned(),
        parameters: parameters(lesson.workload),
        details: Details::default(),
        search: SearchSetting::default(),
        // The writes of probes would add other anomalies.
        ending: EndingPlan { probes: Some(Vec::new()), ..EndingPlan::default() },
        seed,
        nodes,
        stop_ms,
        branch: None,
        faults: periods.iter().zip(0..).map(partition).collect(),
        clients: clients(&script, &times),
    }
}

/// The steps at which the partitions begin and end, in turn. `end` stands for the end of the plan.
fn changes(first: usize, end: usize, partitions: usize, chance: &mut impl Rng) -> Vec<usize> {
    match partitions {
        0 => Vec::new(),
        1 => vec![first, chance.random_range(first + 1..=end)],
        _ => {
            let healed = chance.random_range(first + 1..end);
            let split_again = chance.random_range(healed..end.min(healed + 2));
            vec![first, healed, split_again, end]
        }
    }
}

/// The time of each step, and then that of the end.
fn times(steps: usize, changes: &[usize], chance: &mut impl Rng) -> Vec<u64> {
    let pace_ms = PACES_MS.choose(chance).unwrap().clone();

    let mut time = 2 * ELECTION_MS;
    let mut times = Vec::new();
    for step in 0..steps {
        time += chance.random_range(pace_ms.clone());
        if changes.contains(&step) {
            let wait_ms = WAITS_MS.choose(chance).unwrap().clone();
            time += chance.random_range(wait_ms);
        }
        times.push(time);
    }
    times.push(time + 800);
    times
}

/// A time just before a step, during it, or about an election earlier.
fn near(step_ms: u64, chance: &mut impl Rng) -> u64 {
    match chance.random_range(0..5) {
        0 | 1 => step_ms - 1,
        2 | 3 => step_ms + chance.random_range(0..OPERATION_MS),
        _ => step_ms - chance.random_range(ELECTION_MS / 2..ELECTION_MS),
    }
}

/// Prefers the first node, which the first client of most systems asks.
fn minority(nodes: u32, chance: &mut impl Rng) -> Vec<String> {
    let first = if chance.random_bool(0.5) { 0 } else { chance.random_range(0..nodes) };
    (first..first + nodes / 2).map(|node| format!("n{}", node % nodes + 1)).collect()
}

fn with_some_clients(nodes: &[String], chance: &mut impl Rng) -> Vec<String> {
    let half = HALVES.get(chance.random_range(0..=HALVES.len()));
    nodes.iter().cloned().chain(half.map(|half| (*half).to_owned())).collect()
}

/// Plans each step as a pause after the previous step of its client.
fn clients(script: &[(usize, Json)], times: &[u64]) -> Clients {
    let count = script.iter().map(|(client, _)| client + 1).max().unwrap_or(0);
    let mut clients = vec![Vec::new(); count];
    let mut previous_ms = vec![0; count];
    for ((client, operation), time) in script.iter().zip(times) {
        clients[*client].push((time - previous_ms[*client], operation.clone()));
        previous_ms[*client] = *time;
    }
    Clients::Listed(clients)
}

/// The scripts use two keys.
fn parameters(workload: &str) -> Json {
    match workload {
        "registers" => json!({"keys": 2}),
        "list-append" => json!({"keys": 2, "most": 2, "hot": 0}),
        "bank" => json!({"accounts": 2, "balance": 50}),
        _ => Json::Null,
    }
}
