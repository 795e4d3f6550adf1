//! Tests the matrix of all built-in modes, and renews the kept plans.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use crate::built_in::{pairings, pairings_with};
use shakedown_checkers::sorting::SharedSort;

use super::search::{Effort, FAULTS};
use super::*;
use crate::comparison::guarantees::Guarantees;
use crate::comparison::guarantees::table::{BOUND_MS, STALENESS_BOUNDED};

const RENEW: &str = "SHAKEDOWN_RENEW=1 cargo test-package cli kept_plans -- --ignored";

const THOROUGH: Effort = Effort { faults: FAULTS.len(), plans: 24, reductions: 600 };

/// The row of each built-in mode under a partition, before any run.
fn rows(pairings: &[Box<dyn Pairing>]) -> Vec<ModeRecord> {
    let mut rows: Vec<ModeRecord> = Vec::new();
    for system in pairings.iter().map(|pairing| pairing.system()) {
        for mode in &system.modes {
            if rows.iter().all(|row| row.system != system.name || row.mode != mode.name) {
                let guarantees = Guarantees::new(
                    system,
                    Some(mode),
                    !mode.properties.excludes.contains(&shakedown_system::FaultName::Partition),
                )
                .finish();
                let (system, mode) = (system.name.clone(), mode.name.clone());
                rows.push(ModeRecord { system, mode, guarantees, ..ModeRecord::default() });
            }
        }
    }
    rows
}

/// The plans that each give a mode a new example, if they are replayed in this order.
fn useful<'a>(trial: &Trial<'_>, examples: &mut Examples, plans: impl Iterator<Item = &'a Kept>) -> Vec<Kept> {
    examples.replay(trial, plans).into_iter().cloned().collect()
}

fn plans_of<'a>(row: &ModeRecord, all: &'a [Kept]) -> impl Iterator<Item = &'a Kept> {
    all.iter().filter(|kept| kept.system == row.system && kept.modes.contains(&row.mode))
}

/// Sorts plans by system, then by their least plain fault, then by their size. Lessons come last, since they have more
/// operations than other guarantees need.
fn sort(plans: &mut [Kept]) {
    plans.shared_sort_by_key(|kept| {
        let rank = |kind| FAULTS.iter().position(|kinds| kinds.contains(&kind));
        let rank = kept.faults.iter().map(|fault| rank(fault.kind().name())).max();
        let text = serde_json::to_string(&Kept { modes: Vec::new(), ..kept.clone() }).unwrap();
        let is_lesson = lessons::all().iter().any(|lesson| lesson.is_in(kept));
        (kept.system.clone(), is_lesson, rank, text.len(), text)
    });
}

/// Keeps the plans of a mode that still serve, and searches for the missing ones.
fn renewed(trial: &Trial<'_>, row: &ModeRecord, stored: &[Kept], new: &[Kept]) -> Vec<Kept> {
    let mut examples = Examples::wanted_by(row);
    let mut plans = useful(trial, &mut examples, plans_of(row, stored));
    let textbook = search::try_textbook(trial, &mut Examples::wanted_by(row));
    plans.extend(search::search(trial, &mut examples, THOROUGH));
    plans.extend(textbook);
    // The plan of another mode may show a violation that the search missed.
    let others = new.iter().chain(stored).filter(|kept| kept.system == row.system);
    plans.extend(useful(trial, &mut examples, others));
    plans.extend(lessons::search::search(trial, &mut examples));
    sort(&mut plans);
    useful(trial, &mut Examples::wanted_by(row), plans.iter())
}

/// `SHAKEDOWN_RENEW` is 1 for all systems, or the name of one.
#[test]
#[ignore = "searches for minutes if SHAKEDOWN_RENEW is set"]
fn kept_plans_are_renewed_on_request() {
    // The path of this file is relative to the workspace, and two packages compile it.
    let mut places = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().map(|folder| folder.join(file!()));
    let path = places.find(|place| place.exists()).unwrap().with_file_name("kept.jsonl");
    let before = fs::read_to_string(&path).unwrap();
    let stored: Vec<Kept> = before.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let (pairings, asked) = (pairings(), std::env::var("SHAKEDOWN_RENEW").unwrap_or_default());
    let is_asked = |system: &String| asked == "1" || asked == *system;
    let mut plans: Vec<Kept> = stored.iter().filter(|kept| !is_asked(&kept.system)).cloned().collect();
    for row in rows(&pairings).iter().filter(|row| is_asked(&row.system)) {
        for kept in renewed(&Trial::new(&pairings, &row.system, &row.mode).unwrap(), row, &stored, &plans) {
            match plans.iter_mut().find(|known| **known == Kept { modes: known.modes.clone(), ..kept.clone() }) {
                Some(known) => known.modes.push(row.mode.clone()),
                None => plans.push(Kept { modes: vec![row.mode.clone()], ..kept }),
            }
        }
    }
    sort(&mut plans);
    let text: String = plans.iter().map(|kept| serde_json::to_string(kept).unwrap() + "\n").collect();
    if asked.is_empty() {
        assert!(text == before, "kept.jsonl was edited; renew it with `{RENEW}`");
    } else {
        fs::write(&path, text).unwrap();
    }
}

/// The row of a mode with its examples.
struct Completed {
    row: ModeRecord,
    /// The runs that the examples name, by their names.
    runs: BTreeMap<String, JudgedRun>,
    /// The number of different plans among them.
    useful: usize,
    /// The guarantees whose example is not clear.
    unclear: Vec<String>,
}

impl Completed {
    fn new(pairings: &[Box<dyn Pairing>], mut row: ModeRecord) -> Completed {
        let trial = Trial::new(pairings, &row.system, &row.mode).unwrap();
        let examples = Examples::find(&trial, &row);
        let unclear = examples.open.iter().filter(|name| examples.run_for(name).is_some()).cloned().collect();

        let useful = BTreeSet::from_iter(examples.chosen.values().map(|chosen| chosen.run)).len();
        let runs = examples.pages(&trial, &mut row);
        assert_eq!(runs.len(), examples.chosen.len(), "{}: each example has a page", row.name());
        each_example_names_a_run_that_shows_it(&row, &runs);

        let runs = runs.into_iter().map(|run| (run.record.run.clone(), run)).collect();
        Completed { row, runs, useful, unclear }
    }

    fn run_that_breaks(&self, guarantee: &str) -> &JudgedRun {
        let cell = self.row.guarantees.iter().find(|cell| cell.name == guarantee).unwrap();
        let example = cell.example.as_ref().unwrap_or_else(|| panic!("{} keeps {guarantee}", self.row.name()));
        &self.runs[example.run.as_ref().unwrap()]
    }
}

/// All properties are in one test, so that the plans are replayed once even if each test has its own process.
#[test]
#[ignore = "long"]
fn the_kept_examples_decide_the_matrix() {
    let pairings = pairings();
    let matrix: Vec<Completed> = rows(&pairings).into_iter().map(|row| Completed::new(&pairings, row)).collect();

    each_kept_plan_still_breaks_a_guarantee(&matrix);
    kept_examples_are_clear(&matrix);
    undecided_cells_are_seldom(&matrix);
    textbook_cells_break_under_plain_faults(&matrix);
    modes_show_the_lessons_that_they_allow(&matrix);
}

fn each_kept_plan_still_breaks_a_guarantee(matrix: &[Completed]) {
    let mut replayed = 0;
    for Completed { row, useful, .. } in matrix {
        assert_eq!(*useful, plans_of(row, kept::all()).count(), "{}: run `{RENEW}`", row.name());
        replayed += useful;
    }

    assert_eq!(replayed, kept::all().iter().map(|kept| kept.modes.len()).sum::<usize>(), "a mode is gone");
}

fn kept_examples_are_clear(matrix: &[Completed]) {
    for Completed { row, unclear, .. } in matrix {
        assert!(unclear.is_empty(), "{}: {unclear:?}", row.name());
    }
}

fn undecided_cells_are_seldom(matrix: &[Completed]) {
    let mut cells = 0;
    let mut undecided = Vec::new();
    for Completed { row, .. } in matrix {
        cells += row.guarantees.len();
        let open = row.guarantees.iter().filter(|cell| !cell.claimed && cell.example.is_none());
        undecided.extend(open.map(|cell| format!("{}: {}", row.name(), cell.name)));
    }

    println!("{} of {cells} cells are undecided:\n{}", undecided.len(), undecided.join("\n"));
    assert!(undecided.len() * 10 < cells);
}

fn each_example_names_a_run_that_shows_it(row: &ModeRecord, runs: &[JudgedRun]) {
    for cell in &row.guarantees {
        let Some(example) = &cell.example else { continue };
        let mut named = runs.iter().filter(|run| Some(&run.record.run) == example.run.as_ref());
        let (Some(run), None) = (named.next(), named.next()) else { panic!("{example:?} does not name one run") };
        assert!(
            !cell.claimed && cell.broken == 0 && run.plan.system.mode == row.mode && run.plan.system.defect.is_none()
        );
        let shown = run.record.example().unwrap();
        assert_eq!((&shown.breaks, &shown.sentence), (&cell.name, &example.sentence));
        assert!(run.explanation().is_some_and(|explanation| explanation.diagram.is_some()), "{}", run.record.run);
    }
}

fn row_of<'a>(matrix: &'a [Completed], system: &str, mode: &str) -> &'a Completed {
    matrix.iter().find(|one| one.row.system == system && one.row.mode == mode).unwrap()
}

/// Each cell names the beginning of a sentence in the explanation of its example.
fn modes_show_the_lessons_that_they_allow(matrix: &[Completed]) {
    let reply = "A client saw a reply without its post";
    let cells = [
        ("raft-kv", "follower-local", "causal-convergence", reply),
        ("quorum-cache", "r2-w2", "causal-convergence", reply),
        ("quorum-cache", "sloppy", "causal-convergence", reply),
        ("quorum-cache", "r1-w1", "sequential", "Two clients each wrote one key"),
        ("quorum-cache", "r2-w2", "sequential", "This already breaks monotonic-reads"),
        ("two-phase-commit", "heuristic", "atomic-commitment", "Half of a transfer"),
        ("two-phase-commit", "three-phase", "atomic-commitment", "Half of a transfer"),
        ("two-phase-commit", "heuristic", "serializable", "This already breaks"),
        ("two-phase-commit", "mvcc-snapshot", "serializable", "Two transactions each changed"),
    ];

    for (system, mode, guarantee, words) in cells {
        let run = row_of(matrix, system, mode).run_that_breaks(guarantee);
        let facts = &run.explanation().unwrap().cause.facts;
        assert!(facts.iter().any(|fact| fact.starts_with(words)), "{system}/{mode}, {guarantee}: {facts:?}");
        assert!(!run.record.example().unwrap().operations.is_empty(), "{system}/{mode}: no client saw it");
    }
}

/// Each cell names the least plain fault that its example may have.
fn textbook_cells_break_under_plain_faults(matrix: &[Completed]) {
    let cells: &[(&str, &str, &str, &[&str])] = &[
        ("raft-kv", "follower-local", "read-your-writes", &[]),
        ("raft-kv", "leader-local", "linearizable", &["partition"]),
        ("raft-kv", "leader-local", "monotonic-reads", &["kill"]),
        ("raft-kv", "lazy-sync", "writes-kept", &["power-loss"]),
        ("primary-replica", "async", "writes-kept", &["partition"]),
        ("quorum-cache", "r1-w1", "read-your-writes", &["partition"]),
        ("quorum-cache", "read-repair-blocking", "linearizable", &["clock-jump"]),
        ("quorum-cache", "r2-w2", "monotonic-reads", &["partition"]),
        ("quorum-cache", "sloppy", "read-your-writes", &["partition"]),
        ("multi-primary", "lww", "writes-kept", &[]),
        ("multi-primary", "lww", "causal-convergence", &["partition"]),
        ("two-phase-commit", "mvcc-snapshot", "serializable", &[]),
        ("two-phase-commit", "unlocked-reads", "read-atomic", &[]),
        ("two-phase-commit", "three-phase", "atomic-commitment", &["partition"]),
        ("lock-service", "lease", "linearizable", &["pause"]),
        ("clocks", "wall", "causes-first", &[]),
        ("clocks", "lamport", "concurrency-shown", &[]),
    ];

    for (system, mode, guarantee, at_most) in cells {
        let plan = &row_of(matrix, system, mode).run_that_breaks(guarantee).plan;

        let rank = |kind: &str| FAULTS.iter().position(|kinds| kinds.contains(&kind));
        let is_plain =
            plan.faults.iter().all(|fault| rank(fault.kind().name()) <= at_most.first().and_then(|k| rank(k)));
        assert!(is_plain && plan.operations() <= 12, "{system}/{mode}, {guarantee}: {plan:?}");
    }
}

#[test]
#[ignore = "long"]
fn quorums_of_any_size_break_what_their_numbers_permit() {
    let sizes = [(2, 1, 1), (3, 1, 2), (3, 2, 1), (5, 1, 1), (5, 2, 3), (5, 3, 3), (5, 2, 4), (5, 1, 5), (7, 3, 3)];
    for (n, r, w) in sizes.into_iter().chain([(9, 5, 5), (9, 1, 8), (2, 1, 2)]) {
        let mode = format!("n{n}-r{r}-w{w}");
        let pairings = pairings_with(&[&mode]).unwrap();
        let completed = Completed::new(&pairings, rows(&pairings).into_iter().find(|row| row.mode == mode).unwrap());
        let expected = [
            ("linearizable", r < n),
            ("monotonic-reads", r < n),
            ("read-your-writes", r + w <= n),
            (STALENESS_BOUNDED, r + w <= n),
        ];
        for (guarantee, _) in expected.iter().filter(|(_, breaks)| *breaks) {
            let plan = &completed.run_that_breaks(guarantee).plan;
            let is_plain = plan.faults.iter().all(|fault| fault.kind().name() == "partition");
            assert!(is_plain && plan.operations() <= 3, "{mode}, {guarantee}: {plan:?}");
        }
    }
}

#[test]
fn a_plan_that_breaks_nothing_yields_no_example() {
    let pairings = pairings();
    let trial = Trial::new(&pairings, "quorum-cache", "abd").unwrap();
    let mut examples = Examples::new(vec!["linearizable".to_owned()]);
    let plans = kept::all().iter().filter(|kept| kept.system == "quorum-cache" && kept.plan(&trial).is_some());
    assert!(plans.clone().count() > 5 && examples.replay(&trial, plans).is_empty());
}

#[test]
fn the_short_search_finds_a_minimal_example() {
    let pairings = pairings();
    let trial = Trial::new(&pairings, "quorum-cache", "r1-w1").unwrap();
    let mut examples = Examples::new(vec!["linearizable".to_owned()]);
    search::search(&trial, &mut examples, search::SHORT);
    let run = examples.run_for("linearizable").unwrap();
    assert_eq!(run.plan.workload.name, "registers");
    assert!(run.plan.operations() <= 5 && run.plan.faults.len() <= 1, "{:?}", run.plan);
}

#[test]
fn a_lesson_replaces_a_smaller_example_and_survives_its_reduction() {
    let pairings = pairings();
    let trial = Trial::new(&pairings, "quorum-cache", "r1-w1").unwrap();
    let mut examples = Examples::new(vec!["causal-convergence".to_owned()]);
    search::try_textbook(&trial, &mut examples);
    search::search(&trial, &mut examples, search::SHORT);
    assert_eq!(examples.chosen["causal-convergence"].grade, Grade::Clear);

    lessons::search::search(&trial, &mut examples);

    let run = examples.run_for("causal-convergence").unwrap();
    let anomaly = lessons::shown_by(run, "causal-convergence").unwrap().anomaly;
    assert_eq!((&*anomaly.name, anomaly.operations.len(), run.plan.operations()), ("writes-follow-reads", 5, 5));
}

#[test]
fn the_bound_on_staleness_is_that_of_the_rule() {
    let row = &rows(&pairings())[0];
    let cell = row.guarantees.iter().find(|cell| cell.name == STALENESS_BOUNDED).unwrap();
    assert!(cell.summary.contains(&format!(" {BOUND_MS} ms ")), "{}", cell.summary);
}

#[test]
fn a_broken_promise_that_the_search_meets_counts_against_the_mode() {
    use shakedown_systems::stores::quorum_cache::quorums::Quorums;

    let [weak, strong] = ["n3-r1-w1", "n3-r2-w2"].map(|name| Quorums::named(name).unwrap().unwrap());
    let workload = shakedown_workloads::Registers::default();
    let pairings = [shakedown_engine::catalogue::pair_mode(
        move |bug| weak.system(bug),
        ("boasting", ""),
        strong.claims(),
        workload,
    )];

    let mut row = rows(&pairings).remove(0);
    let runs = complete(&pairings, &mut row);

    let promise = row.guarantees.iter().find(|guarantee| guarantee.name == "read-your-writes").unwrap();
    assert_eq!((row.failed, promise.claimed, promise.broken), (1, true, 1));
    assert!(runs.iter().any(|run| Some(&run.record.run) == promise.example.as_ref().unwrap().run.as_ref()));
}
