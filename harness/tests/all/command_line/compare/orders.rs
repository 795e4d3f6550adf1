//! Two-phase commit against sagas. The expected latencies are sums of round trips and syncs.

use shakedown_results::comparison::{MeasuredMode, Service};

use super::equal_terms::output;
use super::{assert_near, availability, study};

const THREE_SITES: &str = "--regions a=1,b=1,c=1 --rtt a-b=30ms,a-c=40ms,b-c=70ms --sync 2ms";

fn median(service: Service) -> f64 {
    service.p50_ms.unwrap().mean
}

fn not_done(mode: &MeasuredMode) -> f64 {
    let orders = mode.orders.unwrap();
    orders.not_done as f64 / orders.payable as f64
}

#[test]
fn a_saga_reads_in_parallel_and_accepts_an_order_before_it_is_done() {
    let study = study(&format!("saga/backward two-phase-commit/presumed-abort {THREE_SITES} --lose none --seeds 1"));
    let [saga, commit] = [0, 1].map(|mode| &study.modes[mode].situations[0].regions[0]);

    assert_near(median(saga.reads), 40.0, "the farthest shard");
    assert_near(median(saga.accepted.unwrap()), 2.0 + 2.0 + 2.0, "two local round trips and a sync");
    assert_near(median(saga.writes), 4.0 + 30.0 + 40.0 + 5.0 * 2.0, "each shard in turn");
    assert_eq!(commit.accepted, Some(commit.writes));
}

#[test]
fn orders_for_few_items_stall_transactions_but_not_sagas() {
    let question = format!("two-phase-commit/presumed-abort saga/backward {THREE_SITES} --lose none --seeds 1");
    let served = |mode: &MeasuredMode| availability(mode.situations[0].all.writes);

    let spread = study(&format!("{question} --keys 100000"));
    assert!(spread.modes.iter().all(|mode| served(mode) > 0.99));

    for contention in ["--keys 1", "--keys 100000 --skew 3"] {
        let study = study(&format!("{question} {contention}"));
        let [commit, saga] = [0, 1].map(|mode| served(&study.modes[mode]));
        assert!(commit < 0.7 && saga == 1.0, "{contention}: {commit} and {saga}");

        let [commit_not_done, saga_not_done] = [0, 1].map(|mode| not_done(&study.modes[mode]));
        assert!(commit_not_done > 0.25 && commit_not_done < 1.001 - commit, "{contention}: {commit_not_done}");
        assert_eq!(saga_not_done, 0.0, "a declined order does not count");
    }
}

#[test]
fn declined_orders_do_not_end_an_outage() {
    let modes = "two-phase-commit/presumed-abort saga/backward saga/tcc";
    let answer = output(&format!("{modes} {THREE_SITES} --lose region:a --seeds 3 --rate 40"));

    let table = answer.split_once("endless: until").unwrap().0;
    assert_eq!(table.matches("endless").count(), 3, "{answer}");
    assert!(!table.contains("or endless") && table.contains("each key has only one copy"), "{answer}");
}
