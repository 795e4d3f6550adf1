//! Tests the matrix of all built-in modes, and renews the kept plans.

use std::fs;
use std::path::Path;

use shakedown_built_in::pairings;
use shakedown_checkers::sorting::SharedSort;

use super::search::{Effort, FAULTS};
use super::*;
use crate::compare::guarantees::Guarantees;

const RENEW: &str = "SHAKEDOWN_RENEW=1 cargo test --release -p shakedown-cli kept_plans -- --include-ignored";

const THOROUGH: Effort = Effort { faults: FAULTS.len(), plans: 30, reductions: 600 };

/// The row of each built-in mode under a partition, before any run.
fn rows(pairings: &[Box<dyn Pairing>]) -> Vec<ModeRecord> {
    let mut rows: Vec<ModeRecord> = Vec::new();
    for system in pairings.iter().map(|pairing| pairing.system()) {
        for mode in &system.modes {
            if rows.iter().all(|row| row.system != system.name || row.mode != mode.name) {
                let guarantees = Guarantees::new(system, Some(mode), !mode.excludes.contains(&"partition")).finish();
                let (system, mode) = (system.name.clone(), mode.name.clone());
                rows.push(ModeRecord { system, mode, guarantees, ..ModeRecord::default() });
            }
        }
    }
    rows
}

fn without_examples(row: &ModeRecord) -> Examples {
    let open = row.guarantees.iter().filter(|cell| !cell.claimed).map(|cell| cell.name.clone());
    Examples { open: open.collect(), runs: Vec::new() }
}

/// The plans that each give a mode a new example, if they are replayed in this order.
fn useful<'a>(trial: &Trial<'_>, examples: &mut Examples, plans: impl Iterator<Item = &'a Kept>) -> Vec<Kept> {
    examples.replay(trial, plans).into_iter().cloned().collect()
}

fn plans_of<'a>(row: &ModeRecord, all: &'a [Kept]) -> impl Iterator<Item = &'a Kept> {
    all.iter().filter(|kept| kept.system == row.system && kept.modes.contains(&row.mode))
}

/// Sorts plans by system, then by their least plain fault, then by their size.
fn sort(plans: &mut [Kept]) {
    plans.shared_sort_by_key(|kept| {
        let rank = |kind| FAULTS.iter().position(|kinds| kinds.contains(&kind));
        let rank = kept.faults.iter().map(|fault| rank(fault.fault.name())).max();
        let text = serde_json::to_string(&Kept { modes: Vec::new(), ..kept.clone() }).unwrap();
        (kept.system.clone(), rank, text.len(), text)
    });
}

/// Keeps the plans of a mode that still serve, and searches for the missing ones.
fn renewed(trial: &Trial<'_>, row: &ModeRecord, known: &[Kept]) -> Vec<Kept> {
    let mut examples = without_examples(row);
    let mut plans = useful(trial, &mut examples, plans_of(row, kept::all()));
    plans.extend(search::search(trial, &mut examples, THOROUGH));
    // The plan of another mode may show a violation that the search missed.
    let others = known.iter().chain(kept::all()).filter(|kept| kept.system == row.system);
    plans.extend(useful(trial, &mut examples, others));
    sort(&mut plans);
    useful(trial, &mut without_examples(row), plans.iter())
}

/// `SHAKEDOWN_RENEW` is 1 for all systems, or the name of one.
#[test]
#[ignore = "searches for minutes if SHAKEDOWN_RENEW is set"]
fn kept_plans_are_renewed_on_request() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/compare/examples/kept.jsonl");
    let stored = fs::read_to_string(&path).unwrap();
    let mut plans: Vec<Kept> = stored.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let (pairings, asked) = (pairings(), std::env::var("SHAKEDOWN_RENEW").unwrap_or_default());
    let is_asked = |system: &String| asked == "1" || asked == *system;
    plans.retain(|kept| !is_asked(&kept.system));
    for row in rows(&pairings).iter().filter(|row| is_asked(&row.system)) {
        for kept in renewed(&Trial::new(&pairings, &row.system, &row.mode).unwrap(), row, &plans) {
            match plans.iter_mut().find(|known| **known == Kept { modes: known.modes.clone(), ..kept.clone() }) {
                Some(known) => known.modes.push(row.mode.clone()),
                None => plans.push(Kept { modes: vec![row.mode.clone()], ..kept }),
            }
        }
    }
    sort(&mut plans);
    let text: String = plans.iter().map(|kept| serde_json::to_string(kept).unwrap() + "\n").collect();
    if asked.is_empty() {
        assert!(text == stored, "kept.jsonl was edited; renew it with `{RENEW}`");
    } else {
        fs::write(&path, text).unwrap();
    }
}

#[test]
fn each_kept_plan_still_breaks_a_guarantee() {
    let pairings = pairings();
    let mut replayed = 0;
    for row in rows(&pairings) {
        let trial = Trial::new(&pairings, &row.system, &row.mode).unwrap();
        let useful = useful(&trial, &mut without_examples(&row), plans_of(&row, kept::all())).len();
        assert_eq!(useful, plans_of(&row, kept::all()).count(), "{}/{}: run `{RENEW}`", row.system, row.mode);
        replayed += useful;
    }
    assert_eq!(replayed, kept::all().iter().map(|kept| kept.modes.len()).sum::<usize>(), "a mode is gone");
}
