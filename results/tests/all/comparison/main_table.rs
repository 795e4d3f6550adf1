//! The main table of a comparison, and the sentence above it.

use shakedown_results::comparison::{Exclusion, Exclusions, Figure, Group, MeasuredMode, Risk, Situation};

use super::{Shown, assert_in_order, guarantee, mode, page, study, weak, words};

fn sentence(modes: Vec<MeasuredMode>) -> String {
    let summary = study(&[], modes).summary();
    summary.split("\n\n").nth(1).unwrap().replace('\n', " ")
}

fn steady(name: &str, latencies: &[f64]) -> MeasuredMode {
    mode(name, latencies, &[1.0])
}

/// Turns the mode's failure into the loss of the leader, with these outages in its plans.
fn with_outages(mut mode: MeasuredMode, outages_ms: &[f64]) -> MeasuredMode {
    let failure = &mut mode.situations[1];
    failure.name = "leader".to_owned();
    failure.leaders = vec!["n1".to_owned()];
    failure.write_outage_ms = Figure::from_values(outages_ms.iter().copied());
    mode
}

/// Adds a partition in which the minority side gets these shares of its reads and writes answered.
fn with_partition(mut mode: MeasuredMode, reads: f64, writes: f64) -> MeasuredMode {
    let calm = &mode.situations[0];
    let majority = Group { name: "majority".to_owned(), ..calm.all.clone() };
    let mut minority = Group { name: "minority".to_owned(), ..calm.all.clone() };
    minority.reads.availability = Figure::from_values([reads]);
    minority.writes.availability = Figure::from_values([writes]);

    let partition = Situation { name: "partition".to_owned(), sides: vec![majority, minority], ..calm.clone() };
    mode.situations.push(partition);
    mode
}

#[test]
fn the_sentence_names_the_leaders_and_the_price_of_the_weaker_modes() {
    let mut fast = with_outages(steady("fast", &[4.0]), &[180.0, 200.0]);
    fast.record.unless = vec!["clocks drift".to_owned()];
    let mut leaderless = with_outages(steady("leaderless", &[8.0]), &[0.0]);
    leaderless.situations[1].leaders.clear();
    let mut stale = with_outages(weak("stale"), &[250.0]);
    stale.situations[1].stale_reads = Figure::from_values([0.02]);

    assert_eq!(
        sentence(vec![fast, leaderless, stale]),
        "2 of 3 promise linearizability, 1 under a condition. Of those, fast reads fastest, and leaderless has no \
         outage with a node down. Without that guarantee, stale reads faster, but returned stale reads."
    );
}

#[test]
fn the_sentence_claims_nothing_within_the_spread() {
    let overlapping = vec![steady("a", &[4.0, 9.0]), steady("b", &[8.0, 12.0])];
    assert_eq!(sentence(overlapping), "Both promise linearizability. Neither is clearly faster.");

    let tied = vec![steady("a", &[4.0]), steady("b", &[4.0]), steady("c", &[9.0])];
    assert_eq!(sentence(tied), "All 3 promise linearizability. Of those, a and b read fastest.");

    let withheld = vec![steady("a", &[4.0]), steady("b", &[9.0]), steady("unknown", &[])];
    assert_eq!(sentence(withheld), "All 3 promise linearizability.");

    assert_eq!(sentence(vec![weak("alone")]), "alone promises eventual consistency.");
}

#[test]
fn the_sentence_does_not_praise_a_mode_that_broke_its_promise() {
    let mut broken = steady("broken", &[1.0]);
    broken.record.failed = 1;
    broken.record.guarantees[0] = guarantee("linearizable", true, 1);

    assert_eq!(sentence(vec![broken, steady("sound", &[9.0])]), "sound was not seen to break linearizability.");
}

#[test]
fn a_row_says_what_the_mode_is_and_what_it_risks() {
    let mut mode = with_outages(weak("async"), &[250.0]);
    mode.record.summary = "writes wait for no replica; a failover loses the latest ones".to_owned();
    mode.situations[1].risks = vec![Risk::Bounded { mean_thousandths: 1_500, most: 6, longest_ns: 10_000_000 }];
    mode.situations[1].lost_writes = Figure::from_values([3.0]);

    let expected =
        ["async eventual", "0.25 s", "3 a run writes wait for no replica up to 6 writes at risk (RPO 10 ms)"];
    assert_in_order(&words(&study(&[], vec![mode])), &expected);
}

#[test]
fn only_an_excluded_harm_is_called_never() {
    let without_harm = |mut mode: MeasuredMode| {
        mode.situations[1].stale_reads = Figure::from_values([0.0]);
        mode.situations[1].answered_reads = 700;
        mode
    };
    let mut safe = without_harm(steady("safe", &[5.0]));
    safe.record.never = Exclusions { stale_reads: Some(Exclusion::Always), lost_writes: None };
    let study = study(&[], vec![safe, without_harm(weak("lucky"))]);

    assert_in_order(&words(&study), &["safe linearizable", "never lucky eventual", "0 of 700"]);
    assert_eq!(words(&study).matches("never").count(), 1);
    assert_in_order(&page(&study), &[">never<", ">0 of 700<", "the mode does not exclude it"]);
}

#[test]
fn reads_in_a_partition_have_a_column_if_they_fare_better_than_writes() {
    let text = |reads| words(&study(&[], vec![with_partition(steady("a", &[5.0]), reads, 0.0)]));

    assert!(text(0.0).contains("writes served") && !text(0.0).contains("reads served"), "{}", text(0.0));
    assert_in_order(&text(0.9), &["reads served writes served", "90 % 100 % 0 %"]);
}

#[test]
fn a_mode_that_serves_only_some_keys_is_not_praised_for_having_no_outage() {
    let sharded = with_outages(mode("sharded", &[5.0], &[0.4]), &[0.0]);
    let replicated = with_outages(steady("replicated", &[5.0]), &[200.0]);
    let modes = vec![with_partition(sharded, 0.0, 0.0), with_partition(replicated, 0.0, 0.0)];

    assert!(!sentence(modes.clone()).contains("no outage"));
    assert_in_order(&words(&study(&[], modes)), &["sharded", "none", "serves 40 % of writes (leader down)"]);
}

#[test]
fn the_bars_of_a_column_share_a_scale() {
    let page = page(&study(&[], vec![steady("a", &[5.0]), steady("b", &[20.0])]));
    assert_in_order(&page, &[">a<", "<rect width=\"18\"", ">b<", "<rect width=\"72\""]);
}

#[test]
fn long_names_move_above_their_figures() {
    let name = "a-very-long-name-".repeat(4);
    let modes = vec![with_partition(with_outages(steady(&name, &[5.0]), &[200.0]), 0.0, 0.0)];

    let mut study = study(&[], modes);
    study.modes[0].situations.iter_mut().for_each(|situation| situation.regions.clear());
    assert!(study.summary().contains(&format!("\n{name}: linearizable\n")), "{}", study.summary());
    assert_in_order(&words(&study), &["linearizable 5 ms 5 ms 0.20 s 100 % 0 %"]);
}

#[test]
fn a_short_outage_does_not_hide_a_longer_one() {
    let with_other_outage = |outage_ms: f64| {
        let mut mode = with_outages(steady("a", &[5.0]), &[260.0]);
        let write_outage_ms = Figure::from_values([outage_ms]);
        mode.situations.push(Situation { name: "node".to_owned(), write_outage_ms, ..mode.situations[1].clone() });
        study(&[], vec![mode])
    };

    let worse = with_other_outage(900.0);
    for text in [words(&worse), page(&worse)] {
        assert_in_order(&text, &["0.26 s", "0.90 s with a node down"]);
    }
    assert!(!words(&with_other_outage(100.0)).contains("0.10 s"));
}

#[test]
fn the_sentence_is_not_about_a_guarantee_that_is_not_needed() {
    let mut ordered = weak("ordered");
    ordered.record.guarantees[1] = guarantee("sequential", true, 0);
    let text = |need| words(&study(&[need], vec![steady("a", &[5.0]), ordered.clone()]));

    assert!(text("linearizable").contains("a promises linearizability"), "{}", text("linearizable"));
    assert!(!text("sequential").contains("linearizability"), "{}", text("sequential"));
}
