use super::effects::MILLISECOND;
use super::*;
use crate::faults::{
    ClockFreeze, ClockJump, DiskLoss, FailingSync, FaultKind, GracefulStop, Kill, LateMessage, Loss, OneWay, Partition,
    Ring, Rollback, SlowLink, SlowSync, THERE, Twin, Upgrade, Way,
};
use crate::simulation::host::{Delivery, Extra, Instance, LinkRules};

fn nodes() -> Vec<String> {
    (1..=5).map(|n| format!("n{n}")).collect()
}

fn fault(id: u32, at_ms: u64, lasts_ms: u64, fault: FaultKind) -> Fault {
    Fault { id, seed: 7 + u64::from(id), begins: Onset::At { at_ms }, lasts_ms, fault }
}

fn names(list: &[&str]) -> Vec<String> {
    list.iter().map(|name| (*name).to_owned()).collect()
}

fn lost(nemesis: &mut Nemesis, from: Host, to: Host) -> bool {
    matches!(nemesis.delivery(from, to, 0, None), Delivery::Lost(_))
}

#[test]
fn overlapping_partitions_end_independently() {
    let one = FaultKind::Partition(Partition { sides: vec![names(&["n1"]), names(&["n2", "n3", "n4", "n5"])] });
    let two = FaultKind::Partition(Partition { sides: vec![names(&["n1", "n2"]), names(&["n3", "n4", "n5"])] });
    let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 10, 20, one), fault(1, 20, 20, two)]);
    nemesis.advance(10);
    assert!(lost(&mut nemesis, 0, 1) && !lost(&mut nemesis, 1, 2));
    nemesis.advance(20);
    assert!(lost(&mut nemesis, 0, 1) && lost(&mut nemesis, 1, 2) && !lost(&mut nemesis, 5, 0));
    nemesis.advance(30);
    assert!(!lost(&mut nemesis, 0, 1) && lost(&mut nemesis, 0, 2));
    nemesis.advance(40);
    assert!(!lost(&mut nemesis, 0, 2));
}

#[test]
fn on_a_ring_each_node_reaches_a_different_majority() {
    let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 0, 9, FaultKind::Ring(Ring { order: nodes() }))]);
    nemesis.advance(0);
    let heard: Vec<Vec<Host>> =
        (0..5).map(|to| (0..5).filter(|&from| from == to || !lost(&mut nemesis, from, to)).collect()).collect();
    for (at, one) in heard.iter().enumerate() {
        assert_eq!(one.len(), 3);
        assert!(heard[..at].iter().all(|other| other != one));
    }
}

#[test]
fn a_one_way_partition_keeps_the_opposite_direction() {
    let cut = FaultKind::OneWay(OneWay { from: names(&["n1"]), to: names(&["n2"]) });
    let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 0, 9, cut)]);
    nemesis.advance(0);
    assert!(lost(&mut nemesis, 0, 1) && !lost(&mut nemesis, 1, 0));
}

#[test]
fn a_slow_link_can_affect_one_direction() {
    for (way, out, back) in [(Way::Both, 60, 60), (Way::From, 60, 0), (Way::To, 0, 60)] {
        let slow = FaultKind::SlowLink(SlowLink { nodes: names(&["n1"]), by_ms: 60, way });
        let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 0, 9, slow)]);
        nemesis.advance(0);
        assert_eq!(
            (nemesis.delivery(0, 1, 0, None), nemesis.delivery(1, 0, 0, None)),
            (Delivery::Late(out), Delivery::Late(back))
        );
        assert_eq!(nemesis.delivery(1, 2, 0, None), Delivery::Late(0));
    }
}

#[test]
fn the_delivery_of_a_message_depends_on_no_other() {
    let loss = || vec![fault(0, 0, 9, FaultKind::Loss(Loss { probability: 0.5 }))];
    let (mut one, mut two) = (Nemesis::new(&nodes(), false, &loss()), Nemesis::new(&nodes(), false, &loss()));
    one.advance(0);
    two.advance(0);
    two.delivery(3, 4, 0, None);
    let deliveries = |nemesis: &mut Nemesis| (0..100).map(|n| nemesis.delivery(0, 1, n, None)).collect::<Vec<_>>();
    let deliveries = (deliveries(&mut one), deliveries(&mut two));
    assert_eq!(deliveries.0, deliveries.1);
    let lost = deliveries.0.iter().filter(|delivery| matches!(delivery, Delivery::Lost(_))).count();
    assert!((30..70).contains(&lost), "{lost} of 100");
}

#[test]
fn a_fault_after_an_event_targets_the_current_leader() {
    let kill = FaultKind::Kill(Kill { nodes: names(&["leader"]) });
    let begins = Onset::On { on: "elected".to_owned(), node: None, nth: 2, plus_ms: 5 };
    let mut nemesis = Nemesis::new(&nodes(), false, &[Fault { begins, ..fault(0, 0, 10, kill) }]);
    for (host, term, at) in [(2, 1, 100), (4, 2, 200)] {
        nemesis.observe(host, "role", Some("leader"), Some(term), at);
        nemesis.observe(host, "elected", None, Some(term), at);
    }
    assert!(nemesis.advance(204).is_empty());
    assert_eq!(nemesis.advance(205)[0], Action::Stop { node: 4, loss: DiskLoss::Nothing, fault: 0 });
    assert!(nemesis.is_down(4));
    assert_eq!(nemesis.advance(215)[0], Action::Start { node: 4 });
}

#[test]
fn a_fault_can_target_the_node_of_its_event() {
    let kill = FaultKind::Kill(Kill { nodes: names(&[THERE]) });
    let begins = Onset::On { on: "snapshot-taken".to_owned(), node: None, nth: 1, plus_ms: 5 };
    let mut nemesis = Nemesis::new(&nodes(), false, &[Fault { begins, ..fault(0, 0, 10, kill) }]);
    nemesis.observe(4, "role", Some("leader"), Some(1), 90);
    nemesis.observe(3, "snapshot-taken", None, None, 100);
    // A second event, before the fault starts.
    nemesis.observe(1, "snapshot-taken", None, None, 102);
    assert_eq!(nemesis.advance(105)[0], Action::Stop { node: 3, loss: DiskLoss::Nothing, fault: 0 });
}

#[test]
fn a_role_belongs_to_its_newest_holder() {
    let mut nemesis = Nemesis::new(&nodes(), false, &[]);
    nemesis.observe(1, "role", Some("primary"), Some(3), 0);
    nemesis.observe(2, "role", Some("primary"), Some(2), 0);
    assert_eq!(nemesis.cluster.hosts(&names(&["primary"])), [1]);
    // Events of an unknown host, or without an epoch, are ignored.
    nemesis.observe(usize::MAX, "role", Some("primary"), None, 1);
    assert_eq!(nemesis.cluster.hosts(&names(&["primary"])), [1]);
    nemesis.observe(1, "stopped", None, None, 2);
    assert!(nemesis.cluster.hosts(&names(&["primary"])).is_empty());
}

#[test]
fn a_node_restarts_when_all_faults_that_stop_it_have_ended() {
    let kill = |id, at, lasts| fault(id, at, lasts, FaultKind::Kill(Kill { nodes: names(&["n1"]) }));
    let mut nemesis = Nemesis::new(&nodes(), false, &[kill(0, 0, 20), kill(1, 10, 20)]);
    nemesis.advance(0);
    nemesis.advance(10);
    assert!(!nemesis.advance(20).contains(&Action::Start { node: 0 }));
    assert!(nemesis.advance(30).contains(&Action::Start { node: 0 }));
}

#[test]
fn healing_a_majority_keeps_lasting_faults_on_the_others() {
    let cut = FaultKind::Partition(Partition { sides: vec![names(&["n1", "n2"]), names(&["n3", "n4", "n5"])] });
    for (lasts_ms, all) in [(LASTING_MS, false), (1000, true)] {
        let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 0, lasts_ms, cut.clone())]);
        nemesis.advance(0);
        nemesis.heal(&names(&["n2", "n3", "n4", "n5"]), 10);
        assert!(!lost(&mut nemesis, 1, 2));
        assert_eq!(lost(&mut nemesis, 0, 2), !all, "where nothing is to last, all are healed");
    }
}

#[test]
fn a_clock_stopped_by_two_faults_is_corrected_once() {
    let freeze = |id, at, lasts| fault(id, at, lasts, FaultKind::ClockFreeze(ClockFreeze { nodes: names(&["n1"]) }));
    let mut nemesis = Nemesis::new(&nodes(), false, &[freeze(0, 0, 100), freeze(1, 50, 100)]);
    let clock = |actions: Vec<Action>| -> Vec<Action> {
        actions.into_iter().filter(|action| !matches!(action, Action::Note { .. })).collect()
    };
    assert_eq!(clock(nemesis.advance(0)).len(), 1);
    assert_eq!(clock(nemesis.advance(50)), []);
    assert_eq!(clock(nemesis.advance(100)), []);
    let moved = Action::MoveClock { node: 0, by: 150 * MILLISECOND };
    assert!(clock(nemesis.advance(150)).contains(&moved));
}

#[test]
fn a_disk_fault_excuses_an_exit_of_its_own_node() {
    let failing = FaultKind::FailingSync(FailingSync { nodes: names(&["n1", "n2"]), probability: 1.0 });
    let slow = FaultKind::SlowSync(SlowSync { nodes: names(&["n3"]), by_ms: 5 });
    let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 10, 20, failing), fault(1, 10, 20, slow)]);
    nemesis.advance(10);
    nemesis.count_disk_effect(0, 0, "syncs failed", 1);
    nemesis.count_disk_effect(2, 1, "milliseconds of syncs", 5);
    assert!(nemesis.gave_up(0, true) && !nemesis.gave_up(1, true) && !nemesis.gave_up(2, true));
    assert!(nemesis.advance(30).contains(&Action::Start { node: 0 }));
    // An fsync that was in progress when the fault ended.
    nemesis.advance(40);
    assert!(nemesis.gave_up(0, true));
    assert_eq!(nemesis.advance(41), [Action::Start { node: 0 }]);
    nemesis.advance(40 + AFTERMATH_MS);
    assert!(!nemesis.gave_up(0, true));
}

#[test]
fn only_the_nth_message_of_a_kind_is_late() {
    let late = |copy| {
        let late = FaultKind::LateMessage(LateMessage {
            message: Some("vote".to_owned()),
            from: names(&["n1"]),
            to: names(&["n2"]),
            nth: 2,
            count: Some(1),
            by_ms: 700,
            copy,
        });
        let kind_of = |datagram: &[u8]| (datagram == b"v").then_some("vote");
        let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 0, 10, late)]).with_kinds(kind_of);
        nemesis.advance(0);
        let sent: [(Host, Host, &[u8]); 6] =
            [(0, 1, b"v"), (0, 1, b"other"), (0, 2, b"v"), (1, 0, b"v"), (0, 1, b"v"), (0, 1, b"v")];
        sent.map(|(from, to, datagram)| nemesis.extra(from, to, 0, datagram))
    };
    for (copy, second) in [
        (false, Extra { late_by: 700, ..Extra::default() }),
        (true, Extra { copies_after: vec![700], ..Extra::default() }),
    ] {
        let extras = late(copy);
        assert_eq!(extras[4], second);
        assert!([0, 1, 2, 3, 5].iter().all(|other| extras[*other] == Extra::default()), "{extras:?}");
    }
}

#[test]
fn a_node_whose_rollback_is_refused_gets_the_newer_version_again() {
    let nodes_of = || names(&["n1"]);
    let faults = [
        fault(0, 10, 5, FaultKind::Upgrade(Upgrade { nodes: nodes_of() })),
        fault(1, 30, 5, FaultKind::Rollback(Rollback { nodes: nodes_of() })),
    ];
    let mut nemesis = Nemesis::new(&nodes(), false, &faults).with_versions(2);
    nemesis.advance(10);
    let installs = |version| [Action::Install { node: 0, version }, Action::Start { node: 0 }];
    assert_eq!(nemesis.advance(15)[..2], installs(2));
    assert!(!nemesis.gave_up(0, false), "only a rollback may be refused");
    nemesis.restart_after(0, 0);
    assert_eq!(nemesis.advance(16), [Action::Start { node: 0 }]);
    nemesis.advance(30);
    assert_eq!(nemesis.advance(35)[..2], installs(1));
    assert!(nemesis.gave_up(0, false));
    assert_eq!(nemesis.advance(36), installs(2));
    assert_eq!(nemesis.records()[1].effects["rollbacks refused"], 1);
}

#[test]
fn a_refused_rollback_is_not_repeated_after_a_disk_fault() {
    let failing = FaultKind::FailingSync(FailingSync { nodes: names(&["n1"]), probability: 1.0 });
    let faults = [
        fault(0, 10, 5, FaultKind::Upgrade(Upgrade { nodes: names(&["n1"]) })),
        fault(1, 20, 15, failing),
        fault(2, 30, 5, FaultKind::Rollback(Rollback { nodes: names(&["n1"]) })),
    ];
    let mut nemesis = Nemesis::new(&nodes(), false, &faults).with_versions(2);
    for now in [10, 15, 20] {
        nemesis.advance(now);
    }
    nemesis.count_disk_effect(0, 1, "syncs failed", 1);
    for now in [30, 35] {
        nemesis.advance(now);
    }
    assert!(nemesis.gave_up(0, true));
    assert_eq!(nemesis.advance(36), [Action::Start { node: 0 }], "a failed sync is no refusal of the rollback");
    assert!(nemesis.gave_up(0, false));
    assert_eq!(nemesis.advance(37), [Action::Install { node: 0, version: 2 }, Action::Start { node: 0 }]);
}

#[test]
fn each_process_of_a_twinned_node_has_its_own_links() {
    let twin = Twin { nodes: names(&["n1", "n2"]), first: names(&["n3"]), second: names(&["n4"]) };
    let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 10, 20, FaultKind::Twin(twin))]);
    let (first, second) = (Instance::first, |host| Instance { host, is_second: true });
    assert_eq!(nemesis.advance(10)[..2], [Action::BeginTwin { node: 0 }, Action::BeginTwin { node: 1 }]);
    for (one, other, are_linked) in [
        (first(0), first(2), true),
        (second(0), first(2), false),
        (first(0), first(3), false),
        (second(0), first(3), true),
        (first(0), first(4), true),
        (second(0), first(4), true),
        (second(0), second(1), true),
        (first(0), second(1), false),
    ] {
        assert_eq!(nemesis.are_linked(one, other), are_linked, "{one:?} to {other:?}");
        assert_eq!(nemesis.are_linked(other, one), are_linked, "{other:?} to {one:?}");
    }
    assert_eq!(nemesis.advance(30)[..2], [Action::EndTwin { node: 0 }, Action::EndTwin { node: 1 }]);
    assert!(nemesis.are_linked(first(0), first(3)));
    assert_eq!(nemesis.records()[0].effects["messages of the second process"], 6);
}

#[test]
fn the_skew_of_a_fault_is_that_of_one_clock() {
    let jump = FaultKind::ClockJump(ClockJump { by_ms: -300, nodes: nodes() });
    let mut nemesis = Nemesis::new(&nodes(), false, &[fault(0, 10, 20, jump)]);
    nemesis.advance(10);
    nemesis.advance(30);
    assert_eq!(nemesis.records()[0].effects["milliseconds of skew"], 300);
}

#[test]
fn overlapping_graceful_stops_each_keep_their_own_grace_period() {
    let stop = |id, node, lasts_ms| {
        let fault = FaultKind::GracefulStop(GracefulStop { nodes: names(&[node]) });
        Fault::new(id, 0, Onset::At { at_ms: 0 }, lasts_ms, fault)
    };
    let mut nemesis = Nemesis::new(&nodes(), false, &[stop(0, "n1", 50), stop(1, "n2", 20)]);
    let begun = nemesis.advance(0);
    assert!(begun.contains(&Action::Terminate { node: 0 }) && begun.contains(&Action::Terminate { node: 1 }));

    assert!(nemesis.leave_grace(0, 5));
    assert_eq!(nemesis.advance(5), [Action::Start { node: 0 }]);

    let killed = Action::Stop { node: 1, loss: DiskLoss::Nothing, fault: 1 };
    assert_eq!(nemesis.advance(20)[..2], [killed, Action::Start { node: 1 }]);
    assert!(nemesis.advance(50).iter().all(|action| matches!(action, Action::Note { .. })));
}
