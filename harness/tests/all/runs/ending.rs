//! A test of the tester. The damage comes after the last planned operation, or at a node without clients, so only the
//! ending of the run can show it.

mod operations;
mod store;

use std::collections::BTreeMap;
use std::time::Duration;

use serde_json::json;
use shakedown_checkers::Claim;
use shakedown_checkers::Level::{Eventual, Linearizable, StrictSerializable};
use shakedown_engine::catalogue::{JudgedRun, Pairing, pair_of};
use shakedown_results::VerdictWord::{Invalid, Valid};
use shakedown_simulator::plan::{EndingPlan, Plan, Step};
use shakedown_simulator::search::Scenario;
use shakedown_workloads::requests::CHARGED_ONCE;
use shakedown_workloads::saga::SAGAS_WHOLE;
use shakedown_workloads::set::WRITES_KEPT;
use shakedown_workloads::*;

use crate::defect_search::at;
use store::{Applied, Flaw, Store};

const LOSSES: [Flaw; 4] =
    [Flaw::ForgetsEverything, Flaw::ForgetsLastWrite, Flaw::DropsOldestKey, Flaw::NeverReplicates];

/// Twenty operations for each client, none at the same time as another, and then a restart of n1.
fn plan(pairing: &dyn Pairing, clients: u32) -> Plan {
    let usual = Scenario::new("store", "only");
    let scenario = Scenario { nodes: Some(3), clients, operations: Some(21), faults: Some(Vec::new()), ..usual };
    let mut plan = pairing.draw(&scenario, 1).expect("the plan is valid");

    for (number, client) in (0..).zip(&mut plan.clients) {
        let [first, others @ .., last]: &mut [Step] = &mut client.operations else { panic!("too few operations") };
        first.after_ms = 3 * number + 1;
        others.iter_mut().for_each(|step| step.after_ms = 10);
        last.after_ms = 1_000;
    }

    let restart = serde_json::from_value(json!({"kind": "kill", "nodes": ["n1"]})).expect("the plan is valid");
    Plan { stop_ms: 350, quiet_ms: 50, recovery_ms: 400, faults: vec![at(0, 320, 5, restart)], ..plan }
}

fn run<W: Workload<Operation: Applied<W::Value>>>(
    workload: &W,
    claims: &[Claim],
    flaw: Flaw,
    clients: u32,
) -> JudgedRun {
    let pairing = pair_of(Store::with(flaw), claims, workload.clone());
    pairing.run(plan(&*pairing, clients)).expect("the plan is valid")
}

fn finds_each_loss<W: Workload<Operation: Applied<W::Value>>>(workload: W, claims: &[Claim], clients: u32) {
    for claim in claims {
        for flaw in [Flaw::None].into_iter().chain(LOSSES) {
            // Replicas that all lose the same data have converged.
            let is_allowed = flaw == Flaw::None || *claim == Eventual.into() && flaw != Flaw::NeverReplicates;
            let expected = if is_allowed { Valid } else { Invalid };

            let record = run(&workload, &[*claim], flaw, clients).record;
            let case = format!("{} as {claim} with {flaw:?}: {:?}", workload.name(), record.undecided);
            assert_eq!(record.verdict, expected, "{case}");

            // A bank without accounts refuses its reads, which fails the run as `no-recovery`.
            let has_no_accounts = record.anomalies.iter().any(|anomaly| anomaly.sentence.contains(bank::NOT_OPEN));
            assert!(record.claims[0].verdict == expected || has_no_accounts, "{case}");
        }
    }
}

#[test]
fn workloads_of_single_objects_find_each_loss() {
    let claims = [Linearizable.into(), Eventual.into(), WRITES_KEPT.into()];
    finds_each_loss(Kv::default(), &claims, 2);
    finds_each_loss(Kv::register(), &claims, 2);
    finds_each_loss(Registers::default(), &claims, 2);
    finds_each_loss(Registers::with_deletes(), &claims[..2], 2);
    finds_each_loss(Comments::default(), &claims[..1], 2);
    finds_each_loss(Append::default(), &claims, 2);
    finds_each_loss(Set, &claims, 2);
    finds_each_loss(Cart::default(), &claims, 2);
    finds_each_loss(Counter::default(), &claims, 2);
}

#[test]
fn workloads_of_transactions_find_each_loss() {
    let strict = StrictSerializable.into();
    finds_each_loss(ListAppend::default(), &[strict], 2);
    finds_each_loss(RwRegister::default(), &[strict], 2);
    finds_each_loss(LongFork::default(), &[strict], 2);
    finds_each_loss(WriteSkew::default(), &[strict], 2);
    finds_each_loss(Bank::default(), &[strict, WRITES_KEPT.into()], 2);
}

/// Their final reads name no node, so n3 needs a client.
#[test]
fn workloads_of_services_find_each_loss() {
    finds_each_loss(Saga::default(), &[SAGAS_WHOLE.into()], 3);
    finds_each_loss(Requests { writes: 50, ..Requests::default() }, &[CHARGED_ONCE.into()], 3);
}

/// The probes overwrite both keys. Only writes may be among the earlier calls.
fn own_operations() -> Operations<KvOperation, Option<i64>> {
    let writes =
        Operations::new(|draw| KvOperation::Write { key: draw.range(0..=1), value: draw.range(1..=1_000_000) });
    writes.finally("each key has its last value", [0, 1].map(|key| KvOperation::Read { key }), |reads, earlier| {
        let mut last = BTreeMap::new();
        for (operation, _) in earlier.ok() {
            let KvOperation::Write { key, value } = *operation else { return Err("a read is among the writes".into()) };
            last.insert(key, Some(value));
        }
        if reads.ok().map(|(_, value)| value).eq(last.values()) { Ok(()) } else { Err("a write is lost".into()) }
    })
}

#[test]
fn a_final_rule_finds_each_loss() {
    finds_each_loss(own_operations(), &[own_operations().rules()[0].into()], 2);
}

#[test]
fn reads_repeat_until_the_deadline_of_convergence() {
    for (lag_ms, expected) in [(350, Valid), (900, Invalid)] {
        let flaw = Flaw::Lags(Duration::from_millis(lag_ms));
        assert_eq!(run(&Set, &[Eventual.into()], flaw, 3).record.verdict, expected);
        assert_eq!(run(&Set, &[WRITES_KEPT.into()], flaw, 3).record.verdict, expected);
        assert_eq!(run(&own_operations(), &[], flaw, 3).record.verdict, expected);
    }
}

#[test]
fn every_healed_node_must_catch_up() {
    let first_anomaly = |flaw| run(&Set, &[Eventual.into()], flaw, 3).record.anomalies.remove(0);
    assert_eq!(first_anomaly(Flaw::StopsReplicating).name, "divergence");

    let refusal = first_anomaly(Flaw::RefusesReads);
    assert_eq!(refusal.name, "no-recovery");
    assert!(refusal.sentence.contains("at n3") && refusal.sentence.contains("still loading"), "{}", refusal.sentence);
}

#[test]
fn a_loss_that_the_mode_allows_is_reported_although_the_probes_overwrite_it() {
    let record = run(&Kv::register(), &[Eventual.into()], Flaw::ForgetsEverything, 2).record;
    assert!(record.anomalies.iter().any(|anomaly| anomaly.breaks == "writes-kept" && !anomaly.claimed));
}

#[test]
fn keys_beyond_the_parameters_are_read_too() {
    let pairing = pair_of(Store::with(Flaw::ForgetsLastWrite), &[Linearizable.into()], Kv::register());
    let mut plan = plan(&*pairing, 1);
    plan.clients[0].operations[19].operation = json!({"f": "write", "key": 7, "value": 1});
    assert_eq!(pairing.run(plan).unwrap().record.verdict, Invalid);
}

#[test]
fn probes_before_the_reads_can_hide_a_loss() {
    for (probes_first, expected) in [(true, Valid), (false, Invalid)] {
        let pairing = pair_of(Store::with(Flaw::ForgetsEverything), &[Linearizable.into()], Kv::register());
        let mut plan = plan(&*pairing, 2);
        plan.ending = EndingPlan { probes_first, ..EndingPlan::default() };
        assert_eq!(pairing.run(plan).unwrap().record.verdict, expected);
    }
}
