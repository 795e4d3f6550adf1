use std::collections::BTreeSet;
use std::ops::Range;

use shakedown_workloads::{Counter, CounterOperation};

use super::*;
use crate::plan::{Aim, Fault, Onset, Until};

const KINDS: [Kind; 7] =
    [Kind::Kill, Kind::Pause, Kind::Partition, Kind::PowerLoss, Kind::GracefulStop, Kind::Delay, Kind::Reset];

fn nodes() -> Vec<String> {
    ["n1", "n2", "n3"].map(str::to_owned).into()
}

fn programs(kinds: &[Kind]) -> Programs {
    Programs {
        load: super::Load::Requests,
        faults: kinds.iter().map(|kind| Candidate { kind: *kind, role: None, command: None }).collect(),
        are_listed: false,
        serving: nodes(),
        leader_ms: None,
        has_failover: false,
        fault_ms: None,
        overlap: None,
        timeout_ms: 500,
        clients: None,
        disk: DiskSpec::USUAL,
        spares_unsynced: false,
        with_data: Vec::new(),
        stock: Vec::new(),
        has_sizes: false,
        may_delete: false,
    }
}

fn plans(programs: &Programs) -> impl Iterator<Item = Plan> {
    (0..12).map(|seed| {
        let mut plan = Plan { recovery_ms: 10_000, ..Plan::new(seed, nodes()) };
        programs.draw(&mut plan, &Scenario::new("store", "default"), &Counter::default());
        plan
    })
}

fn span(fault: &Fault) -> Range<u64> {
    let Onset::At { at_ms } = fault.begins else { panic!("{fault:?}") };
    at_ms..at_ms + fault.lasts_ms
}

fn overlaps(plan: &Plan) -> usize {
    plan.faults.windows(2).filter(|pair| span(&pair[1]).start < span(&pair[0]).end).count()
}

#[test]
fn most_plans_have_few_clients_and_dozens_of_faults() {
    let of_leader = Programs { leader_ms: Some(30_000), has_failover: true, ..programs(&KINDS) };
    for plan in plans(&of_leader) {
        plan.timeline().unwrap().validate(&plan.nodes).unwrap();
        plan.faults.iter().for_each(|fault| fault.fault.check(&plan.nodes).unwrap());

        let is_crowded = plan.programs().unwrap().switches.is_some() && plan.clients.len() == 8;
        let faults = if plan.seed as usize % THEME_COUNT == 4 { 1..=3 } else { 72..=usize::MAX };
        assert!(is_crowded || plan.clients.len() == 3 && faults.contains(&plan.faults.len()), "seed {}", plan.seed);
    }
}

#[test]
fn faults_last_from_milliseconds_to_minutes() {
    let programs = programs(&KINDS);
    let lengths = plans(&programs).flat_map(|plan| plan.faults).filter(|fault| fault.kind() == Kind::Kill);
    let lengths = BTreeSet::from_iter(lengths.map(|fault| fault.lasts_ms));

    assert!(lengths.first() < Some(&10) && lengths.last() > Some(&60_000), "{lengths:?}");
}

#[test]
fn overlap_and_fault_ms_keep_their_meaning() {
    let of = |overlap| Programs { overlap, fault_ms: Some(400), ..programs(&[Kind::Pause, Kind::Partition]) };
    let counts = [Some(false), None, Some(true)].map(|overlap| plans(&of(overlap)).map(|plan| overlaps(&plan)).sum());
    assert!(matches!(counts, [0_usize, some, all] if some > 0 && all > 2 * some), "{counts:?}");

    assert!(plans(&of(Some(false))).flat_map(|plan| plan.faults).all(|fault| (300..=500).contains(&fault.lasts_ms)));
}

#[test]
fn clients_read_before_they_repair() {
    for plan in plans(&programs(&KINDS)) {
        let windows = &plan.timeline().unwrap().windows;
        let waits = Vec::from_iter(windows.iter().filter(|window| window.until != Until::Answers));
        let repairs = Vec::from_iter(waits.windows(2).filter(|pair| pair[1].until == Until::Write));

        assert!(!repairs.is_empty() && repairs.iter().all(|pair| pair[0].until == Until::Read));
    }
}

#[test]
fn a_command_is_followed_by_kills_of_its_node() {
    let mut with_upgrade = programs(&[Kind::Kill]);
    let command = Some(Command { name: "upgrade".to_owned(), stops: true, is_maintenance: false, overlaps: false });
    with_upgrade.faults.push(Candidate { kind: Kind::OwnCommand, role: None, command });

    let is_struck = |plan: Plan| {
        let ends = plan.faults.iter().filter(|fault| fault.kind() == Kind::OwnCommand).map(|fault| span(fault).end);
        let ends = BTreeSet::from_iter(ends);
        let windows = &plan.timeline().unwrap().windows;
        windows.iter().any(|window| ends.contains(&window.from_ms) && matches!(window.until, Until::Recovery { .. }))
    };
    assert!(plans(&with_upgrade).any(is_struck));
}

#[test]
fn another_node_is_killed_only_within_a_command_that_allows_it() {
    let kills_within = |overlaps| {
        let mut with_replace = programs(&[Kind::Kill]);
        let command = Some(Command { name: "replace".to_owned(), stops: true, is_maintenance: false, overlaps });
        with_replace.faults.push(Candidate { kind: Kind::OwnCommand, role: None, command });

        let mut count = 0;
        for plan in plans(&with_replace) {
            for pair in plan.faults.windows(2).filter(|pair| pair[0].kind() == Kind::OwnCommand) {
                if span(&pair[1]).start < span(&pair[0]).end {
                    assert!(span(&pair[1]).end <= span(&pair[0]).end);
                    assert_ne!(pair[0].fault.groups(), pair[1].fault.groups());
                    count += 1;
                }
            }
        }
        count
    };
    assert!(kills_within(false) == 0 && kills_within(true) > 0);
}

#[test]
fn a_sparse_plan_ends_with_a_strike_inside_a_command_that_then_runs_again() {
    let mut with_defrag = programs(&[Kind::Kill]);
    let command = Some(Command { name: "defrag".to_owned(), stops: false, is_maintenance: true, overlaps: false });
    with_defrag.faults.push(Candidate { kind: Kind::OwnCommand, role: None, command });

    for plan in plans(&with_defrag) {
        assert!(plan.faults.iter().any(|fault| fault.kind() == Kind::OwnCommand), "seed {}", plan.seed);
    }

    let sparse = plans(&with_defrag).nth(4).unwrap();
    let [.., struck, kill, again] = &sparse.faults[..] else { panic!("{:?}", sparse.faults) };
    assert_eq!([struck, kill, again].map(Fault::kind), [Kind::OwnCommand, Kind::Kill, Kind::OwnCommand]);

    let windows = &sparse.timeline().unwrap().windows;
    let before_kill = windows.iter().find(|window| window.to_ms == span(kill).start).unwrap();
    assert!(matches!(before_kill.until, Until::RareChange { aim: Aim::Commit, .. }));
    assert_eq!(before_kill.from_ms, span(struck).start);
}

#[test]
fn only_plans_with_kills_are_sparse() {
    let with_kills = Programs { are_listed: true, ..programs(&[Kind::Pause, Kind::Kill]) };
    for sparse in plans(&with_kills).skip(4).step_by(THEME_COUNT) {
        assert!(sparse.faults.len() <= 3 && sparse.faults.iter().all(|fault| fault.kind() == Kind::Kill));
    }
    assert!(plans(&programs(&[Kind::Delay])).nth(4).unwrap().faults.len() > 12);
}

#[test]
fn adds_have_fresh_counters_and_telling_amounts() {
    let plan = plans(&programs(&KINDS)).next().unwrap();
    let operations = plan.operations_of::<CounterOperation>().unwrap().concat();

    let mut keys = BTreeSet::new();
    let mut amounts = BTreeSet::new();
    for (_, operation) in operations {
        if let CounterOperation::Add { key, amount } = operation {
            keys.insert(key);
            amounts.insert(amount.abs());
        }
    }
    assert!(keys.len() > 24 && amounts.len() >= 10, "{keys:?} {amounts:?}");
}
