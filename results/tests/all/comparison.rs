//! Tests of the comparison of modes: its page and its terminal text.

mod main_table;

use serde_json::json;
use shakedown_results::comparison::{
    Course, ExampleRecord, Figure, Group, GuaranteeRecord, Interval, LateRecord, Lead, LoadRecord, MeasuredMode,
    ModeRecord, Report, ScenarioRecord, Section, Service, ServiceRecord, Situation, Study, TimelineRecord,
};
use shakedown_results::{Phases, RunRecord};

use crate::fixtures::{self, line};

fn guarantee(name: &str, claimed: bool, broken: usize) -> GuaranteeRecord {
    let example = ExampleRecord {
        anomaly: "stale-read".to_owned(),
        operation: Some(7),
        run: Some("the-run".to_owned()),
        ..ExampleRecord::default()
    };
    let example = (broken > 0).then_some(example);
    GuaranteeRecord { name: name.to_owned(), claimed, held: 4 - broken, broken, example, ..GuaranteeRecord::default() }
}

/// A linearizable mode with these latencies in its plans, and these shares of answered writes while a node is down.
fn mode(name: &str, latencies: &[f64], writes: &[f64]) -> MeasuredMode {
    let service = |shares: &[f64]| Service {
        requests: 1_000,
        availability: Figure::from_values(shares.iter().copied()),
        p50_ms: Figure::from_values(latencies.iter().copied()),
        p99_ms: None,
    };
    let situation = |name: &str, writes: &[f64]| {
        let group = |name: &str| Group {
            name: name.to_owned(),
            reads: service(&[1.0]),
            writes: service(writes),
            accepted: None,
        };
        let interval = Interval { reads_per_second: 95.0, read_p50_ms: Some(4.0), ..Interval::default() };
        Situation {
            name: name.to_owned(),
            description: "one node is down".to_owned(),
            all: group("all"),
            regions: ["eu", "us", "asia"].map(group).into(),
            course: Course { interval_ms: 100.0, failure_ms: Some([500.0, 2_500.0]), intervals: vec![interval; 30] },
            mean_latencies_ms: latencies.to_vec(),
            read_percentiles_ms: (1..100).map(f64::from).collect(),
            ..Situation::default()
        }
    };
    let record = ModeRecord {
        system: "store".to_owned(),
        mode: name.to_owned(),
        workload: "registers".to_owned(),
        runs: 4,
        guarantees: vec![guarantee("linearizable", true, 0), guarantee("eventual", true, 0)],
        ..ModeRecord::default()
    };
    let load = LoadRecord { rate: 100.0, reads: 0.95, keys: None, skew: 0.0 };
    let situations = vec![situation("none", &[1.0]), situation("node", writes)];
    MeasuredMode { record, load: Some(load), situations, ..MeasuredMode::default() }
}

/// A mode that breaks linearizability, and was never seen to break sequential consistency.
fn weak(name: &str) -> MeasuredMode {
    let mut mode = mode(name, &[1.0], &[1.0]);
    mode.record.guarantees =
        vec![guarantee("linearizable", false, 1), guarantee("sequential", false, 0), guarantee("eventual", true, 0)];
    mode
}

fn study(need: &[&str], modes: Vec<MeasuredMode>) -> Study {
    let need = need.iter().map(|name| (*name).to_owned()).collect();
    let scenario = ScenarioRecord { need, deadline_ms: 400, failure_ms: 2_000, ..ScenarioRecord::default() };
    Study { seeds: 4, nodes: 5, scenario, modes, ..Study::default() }
}

/// Shows a study whose leads are confirmed, and whose modes are in the sections that their figures suggest.
trait Shown {
    fn report(&self) -> Report<'_>;

    fn page(&self) -> String {
        self.report().page()
    }

    fn summary(&self) -> String {
        self.report().summary()
    }

    fn text(&self) -> String {
        self.report().text()
    }
}

impl Shown for Study {
    fn report(&self) -> Report<'_> {
        let mut report = Report::new(self, self.modes.iter().map(sections).collect());
        report.ahead = self.modes.iter().map(|mode| (mode.name(), Lead::Confirmed)).collect();
        report
    }
}

fn sections(mode: &MeasuredMode) -> Vec<Section> {
    let signs = [
        (Section::Holders, "holders-overlapped"),
        (Section::Failovers, "writes-lost"),
        (Section::Conflicts, "conflicts"),
        (Section::Clocks, "pairs-effect-first"),
        (Section::Agreement, "leaders"),
    ];
    signs.into_iter().filter(|(_, figure)| mode.figures.contains_key(*figure)).map(|(section, _)| section).collect()
}

fn with_figures(mut mode: MeasuredMode, figures: &[(&str, u64)]) -> MeasuredMode {
    mode.record.figures = figures.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
    mode.record.most = mode.figures.clone();
    mode
}

/// Returns the summary with single spaces between its words.
fn words(study: &Study) -> String {
    let text = study.summary();
    assert!(text.lines().all(|line| line.chars().count() <= 100), "{text}");
    single_spaced(&text)
}

/// Returns the page with single spaces, and without any next to a tag.
fn page(study: &Study) -> String {
    single_spaced(&study.page()).replace("> ", ">").replace(" <", "<").replace(" >", ">")
}

fn single_spaced(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn assert_in_order(text: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        rest = rest.split_once(part).unwrap_or_else(|| panic!("{part:?} is missing or too early in {text}")).1;
    }
}

#[test]
fn modes_that_qualify_come_first_by_availability_and_then_latency() {
    let modes = vec![
        weak("weak"),
        mode("fragile", &[2.0, 2.0], &[0.0]),
        mode("slow", &[30.0, 30.0], &[1.0]),
        mode("fast", &[10.0, 12.0], &[0.84, 1.0]),
    ];
    let study = study(&["linearizable"], modes);
    let expected = [
        "3 of 4 modes qualify for linearizable",
        "No clear winner: fast answers more writes in node; fragile is faster in every plan",
        "fast linearizable 11 ms 11 ms 100 % 92 %",
        "slow linearizable 30 ms",
        "fragile linearizable 2 ms",
        "weak eventual 1 ms",
        "✗ breaks linearizable: stale read",
        "from eu from us from asia",
        "5 nodes; registers: 100 requests/s, 95 % reads; deadline 400 ms",
    ];
    assert_in_order(&words(&study), &expected);
    let expected = [
        "value=\"linearizable\" checked",
        ">fast<",
        "write spread: 84–100 %",
        ">slow<",
        ">fragile<",
        "\"unchosen\"><th",
    ];
    assert_in_order(&page(&study), &expected);
}

#[test]
fn a_winner_is_named_only_if_it_is_faster_in_every_plan() {
    let verdict = |other: &[f64]| {
        words(&study(&["linearizable"], vec![mode("b", other, &[1.0]), mode("a", &[10.0, 14.0], &[1.0])]))
    };
    assert_in_order(&verdict(&[13.0, 22.0]), &["Best: a, which is faster in every plan"]);
    assert_in_order(&verdict(&[22.0, 14.0]), &["No clear winner: a and b do not differ clearly"]);
}

fn ranked(modes: Vec<MeasuredMode>) -> String {
    words(&study(&["linearizable"], modes))
}

#[test]
fn a_withheld_figure_prevents_a_winner() {
    for other in [mode("b", &[20.0], &[]), mode("b", &[], &[1.0])] {
        let study = study(&["linearizable"], vec![mode("a", &[5.0], &[1.0]), other]);
        assert_in_order(&words(&study), &["guarantees Too few requests to name a winner"]);
        assert_eq!(page(&study).matches(" data-withheld>").count(), 1);
    }
}

#[test]
fn a_faster_mode_that_blocks_or_loses_writes_comes_later_and_does_not_win() {
    let blocking = |mode, time| MeasuredMode { coordinator_blocks_ms: Figure::from_values([time]), ..mode };
    let text = ranked(vec![blocking(mode("a", &[5.0], &[0.5]), 1_990.0), blocking(mode("b", &[6.0], &[1.0]), 300.0)]);
    let verdict = "No clear winner: b does not block, and answers more writes in node; a is faster in every plan";
    assert_in_order(&text, &[verdict, "b linearizable 6", "a linearizable 5"]);
    let losing = |name, latency, lost| {
        let mut mode = mode(name, &[latency], &[1.0]);
        mode.situations[1].lost_writes = Figure::from_values([0.0, lost]);
        mode
    };
    let text = ranked(vec![losing("a", 5.0, 1.0), losing("b", 6.0, 0.0)]);
    assert_in_order(
        &text,
        &["No clear winner: b lost no writes; a is faster in every plan", "b linearizable 6", "a linearizable 5"],
    );
    assert_in_order(&ranked(vec![losing("a", 5.0, 1.0), losing("b", 5.0, 0.0)]), &["Best: b, which lost no writes"]);
}

#[test]
fn the_sentence_on_blocking_names_the_modes_that_it_covers_and_the_measured_time() {
    let blocking = |mode| MeasuredMode { coordinator_blocks_ms: Figure::from_values([2_100.0, 2_300.0]), ..mode };
    let beside = |other| words(&study(&["linearizable"], vec![blocking(mode("a", &[5.0], &[1.0])), other]));

    let expected = ["No mode that qualifies avoids blocking", "for up to 2.3 s when a coordinator is down for 2 s"];
    assert_in_order(&beside(weak("free")), &expected);
    assert_in_order(&beside(blocking(weak("blocked"))), &["No mode avoids blocking"]);
}

#[test]
fn the_mean_of_regions_is_missing_if_a_region_has_no_median() {
    let mut sparse = mode("sparse", &[5.0], &[1.0]);
    sparse.situations[0].regions[1].reads.p50_ms = None;

    assert_in_order(&words(&study(&[], vec![sparse])), &["mean of regions", "sparse linearizable – 5 ms"]);
}

#[test]
fn a_verdict_names_its_rivals() {
    let (fast, slow) = (|name| mode(name, &[5.0], &[1.0]), mode("slow", &[9.0], &[1.0]));
    let text = ranked(vec![fast("a"), slow.clone(), fast("b"), fast("c")]);
    assert_in_order(&text, &["No clear winner: a, b and c do not differ clearly median"]);
    let text = ranked(["a", "b", "c", "d", "e"].map(fast).into());
    assert_in_order(&text, &["a, b, c, d and others do not differ clearly"]);
    let many = vec![fast("a"), slow.clone(), slow.clone(), slow.clone(), mode("fragile", &[5.0], &[0.1])];
    let verdict = "Best: a; against each other mode, it is faster in every plan, or answers more writes in node";
    assert_in_order(&ranked(many), &[verdict]);
    let study = study(&["linearizable"], vec![slow, mode("fragile", &[5.0], &[0.1]), fast("a")]);
    let verdict = "Best: a; against slow, it is faster in every plan; against fragile, it answers more writes in node";
    assert_in_order(&words(&study), &[verdict]);
    assert_in_order(&page(&study), &["data-id=\"2\" data-behind=\"\" data-beats=\"0 1\""]);
}

#[test]
fn without_needed_guarantees_the_text_ends_with_a_hint() {
    let ends_with_hint = |need| words(&study(need, vec![weak("a"), weak("b")])).ends_with("modes that promise it");
    assert!(ends_with_hint(&[]) && !ends_with_hint(&["eventual"]));
}

#[test]
fn an_example_shows_a_breach_that_no_measured_run_had() {
    let mut mode = weak("a");
    mode.record.guarantees.push(guarantee("writes-kept", false, 1));
    mode.record.guarantees.iter_mut().for_each(|guarantee| guarantee.broken = 0);
    let study = study(&["writes-kept", "linearizable"], vec![mode]);
    assert_in_order(&words(&study), &["✗ breaks writes-kept ✗ breaks linearizable: stale read"]);
    assert_in_order(&page(&study), &["report.html\">● breaks</a>"]);
}

#[test]
fn a_mode_without_promises_is_rejected_once_with_its_condition() {
    let mut void = weak("void");
    void.record.guarantees.retain(|guarantee| !guarantee.claimed);
    void.record.unless = vec!["the network splits".to_owned()];
    let study = study(&["linearizable", "eventual"], vec![void, mode("a", &[5.0], &[1.0])]);
    for text in [words(&study), study.page()] {
        assert_eq!(text.matches("promises nothing if the network splits").count(), 1, "{text}");
    }
}

#[test]
fn explanations_cover_only_what_is_shown() {
    let mut modes = vec![mode("a", &[5.0], &[1.0]), weak("weak")];
    modes[1].record.unless = vec!["power fails".to_owned()];
    modes.iter_mut().for_each(|mode| mode.situations.truncate(1));
    let page = page(&study(&["linearizable"], modes));
    assert_in_order(&page, &[">weak<", ">eventual<", "<small>unless power fails<"]);
    assert!(!page.contains("Tolerates") && !page.contains("failures last"), "{page}");
}

#[test]
fn the_failures_of_several_regions_share_a_line_of_the_legend() {
    let mut mode = weak("a");
    let lost = |name: &str| Situation { name: name.to_owned(), ..mode.situations[1].clone() };
    let regions = ["region:eu", "region:us"].map(lost);
    mode.situations.splice(1..1, regions);
    let study = study(&[], vec![mode]);
    assert_in_order(&study.text(), &["region:NAME: all its nodes are down", "node: one node is down"]);
    assert_in_order(&words(&study), &["(eu down)", "Also measured: us down and a node down"]);
}

#[test]
fn a_mode_that_stops_in_one_plan_is_not_the_best() {
    let modes = vec![mode("fragile", &[4.0, 4.0], &[0.0, 1.0]), mode("steady", &[8.0, 8.0], &[1.0, 1.0])];
    assert_in_order(&words(&study(&["linearizable"], modes)), &["No clear winner: steady answers more writes in node"]);
}

#[test]
fn the_nearest_modes_come_first_if_none_qualifies() {
    let text = words(&study(&["linearizable", "sequential"], vec![weak("weak"), mode("near", &[5.0], &[1.0])]));
    let expected = ["No mode qualifies", "near linearizable 5 ms", "✗ does not promise sequential", "weak eventual"];
    assert_in_order(&text, &expected);
}

#[test]
fn a_broken_promise_disqualifies_a_mode() {
    let mut broken = mode("broken", &[1.0], &[1.0]);
    (broken.record.failed, broken.record.guarantees[0]) = (1, guarantee("linearizable", true, 1));
    let study = study(&["linearizable"], vec![broken, mode("sound", &[5.0], &[1.0])]);
    assert_in_order(
        &words(&study),
        &["1 of 2 modes", "1 broke a guarantee", "broken BROKEN", "✗ breaks its guarantee linearizable"],
    );
    assert_in_order(&page(&study), &["<a href=\"./the-run/report.html\">✗ GUARANTEE BROKEN</a>"]);
}

#[test]
fn the_matrix_has_three_states() {
    let expected = [
        // The mode was never seen to break sequential consistency, but does not promise it.
        "class=\"matrix\"",
        "<tr data-kept=\"eventual\">",
        "<a href=\"./the-run/report.html\">● breaks</a>",
        ">· not promised<",
        ">✓ promised<",
    ];
    assert_in_order(&page(&study(&[], vec![weak("weak")])), &expected);
}

#[test]
fn a_row_of_the_matrix_describes_its_mode_and_has_its_condition_once() {
    let mut mode = mode("lazy", &[5.0], &[1.0]);
    mode.record.summary = "syncs come late; writes may be lost".to_owned();
    mode.record.unless = vec!["power fails".to_owned()];
    mode.record.guarantees = vec![guarantee("linearizable", true, 0), guarantee("sequential", true, 0)];

    let page = study(&[], vec![mode]).page();
    let row = page.split_once("class=\"matrix\"").unwrap().1.split_once("</table>").unwrap().0;
    assert_in_order(row, &[">lazy<", ">syncs come late<", ">* unless power fails<", "✓ promised*", "✓ promised*"]);
    assert_eq!(row.matches("power fails").count(), 1);
}

#[test]
fn another_workload_has_a_table_of_its_own() {
    let mut set = mode("set-only", &[1.0], &[1.0]);
    set.record.workload = "set".to_owned();
    set.load = Some(LoadRecord { rate: 40.0, reads: 0.5, keys: None, skew: 0.0 });
    let study = study(&["eventual"], vec![mode("a", &[9.0], &[1.0]), set, mode("b", &[20.0], &[1.0])]);
    let apart = "Cannot serve the workload registers, so measured with set: 40 requests/s, 50 % reads";
    assert_in_order(
        &words(&study),
        &["Best: a", "a linearizable 9", "b linearizable 20", apart, "set-only linearizable 1"],
    );
    assert_in_order(&page(&study), &[">b<", apart, ">set-only<"]);
}

#[test]
fn a_withheld_figure_is_a_dash_with_an_explanation() {
    let mut study = study(&[], vec![mode("a", &[9.0], &[])]);
    study.scenario.notes = vec!["Raise --rate.".to_owned()];
    assert_in_order(&words(&study), &["100 % –", "–: not measured, or too few requests", "Raise --rate."]);
}

#[test]
fn the_terminal_has_each_of_many_modes_and_names_those_that_avoid_blocking() {
    let blocked = |nth: usize| {
        let mut mode = mode(&format!("mode-{nth}"), &[5.0], &[1.0]);
        mode.coordinator_blocks_ms = Figure::from_values(if nth == 30 { [10.0, 300.0] } else { [10.0, 1_990.0] });
        mode
    };
    let study = study(&[], (0..46).map(blocked).collect());
    let expected = [
        "46 modes under the same 4 plans: each kept its own guarantees",
        "mode-30 linearizable 5 ms 5 ms 100 % 100 % ~0.1",
        "Blocking is avoided by mode-30; in 45 other modes",
    ];
    let rows: Vec<String> = (0..46).map(|nth| format!("mode-{nth} linearizable")).collect();
    assert_in_order(&words(&study), &Vec::from_iter(rows.iter().map(String::as_str)));
    assert_in_order(&words(&study), &expected);
    assert_in_order(&study.text(), &["mode-45", "no failure", "mode-45", "mode-45", "Costs", "mode-45"]);
}

#[test]
fn a_lock_without_the_promise_does_not_look_safe() {
    let lock = |mut mode: MeasuredMode, lost| {
        mode.situations[1].name = "node:lock-server".to_owned();
        with_figures(mode, &[("holders-overlapped", 2), ("several-holders-ns", 310_000_000), ("lost", lost)])
    };
    let mut modes = vec![lock(mode("single", &[5.0], &[0.0]), 0), lock(weak("lease"), 47), lock(weak("redlock"), 0)];
    modes[1].record.most.insert("several-holders-ns".to_owned(), 1_570_000_000);
    let expected = [
        "for up to 1.57 s",
        "With a lock server down, writes go on in lease and redlock; the others answer none",
        "Only single promises to lose nothing; lease lost up to 47 elements; redlock may lose some",
    ];
    assert_in_order(&words(&study(&[], modes)), &expected);
}

#[test]
fn the_own_measurements_of_a_system_are_on_the_first_screen() {
    let shown = |figures: &[(&str, u64)]| {
        let mut mode = with_figures(weak("a"), figures);
        mode.record.guarantees.push(guarantee("causal-convergence", false, 1));
        words(&study(&[], vec![mode]))
    };
    assert_in_order(
        &shown(&[("writes-lost", 48), ("writes-lost-allowed", 182)]),
        &["writes lost by failovers", "48 182"],
    );
    let conflicts = shown(&[("conflicts", 812), ("conflicts-overwritten", 800)]);
    assert!(conflicts.contains(" breaks ") && conflicts.contains("812 overwritten"), "{conflicts}");
    let clocks = shown(&[("pairs", 684_231), ("pairs-effect-first", 312), ("older-writes-won-noticed", 66)]);
    assert_in_order(&clocks, &["684,231 312", "a shows which of the lost writes were in conflict"]);
}

#[test]
fn names_cannot_inject_markup() {
    let mut modes = vec![mode("<i>", &[5.0], &[1.0]), weak("<i>")];
    modes[0].situations[1].description = "<i>".to_owned();
    let page = study(&["<i>"], modes).page();
    assert!(page.contains("<circle") && !page.contains("<i>") && !page.contains(" style="), "{page}");
}

#[test]
fn records_without_situations_show_their_totals() {
    let minority = ServiceRecord { asked: 1_000, served: 996, ..ServiceRecord::default() };
    let record = ModeRecord { minority, ..weak("old").record };
    let modes = vec![MeasuredMode { record, ..MeasuredMode::default() }];
    let comparison = Study { seeds: 4, nodes: 5, modes, ..Study::default() };
    for text in [comparison.summary(), comparison.text(), comparison.page()] {
        assert_in_order(&text, &["minority", "old", "eventual", "99.6 %"]);
    }
}

#[test]
fn a_timeline_shows_overlapping_holders_and_the_late_write_of_the_former_one() {
    let holds = |ms, node, term| line(ms, node, "role", json!({"role": "holder", "term": term}));
    let access = |ms, event, holder: &str| line(ms, "n3", event, json!({"holder": holder}));
    let trace = [
        holds(10, "n1", 1),
        access(12, "token-accepted", "n1"),
        line(20, "n1", "paused", json!({})),
        holds(60, "n2", 2),
        access(62, "token-accepted", "n2"),
        line(70, "n1", "resumed", json!({})),
        access(71, "token-accepted", "n1"),
        access(72, "token-refused", "n1"),
        line(80, "n1", "role", json!({"role": "standby"})),
    ];
    let record = RunRecord {
        nodes: ["n1", "n2", "n3"].map(str::to_owned).into(),
        roles: vec!["holder".to_owned()],
        phases: Phases { begun: 0, healed: 100_000_000, recovered: None, ended: 100_000_000 },
        ..fixtures::record()
    };
    let timeline = TimelineRecord::new(&record, &trace).unwrap();
    let held: Vec<(&str, Option<u64>, f64, f64, bool)> =
        timeline.held.iter().map(|held| (&*held.node, held.term, held.from_ms, held.to_ms, held.paused)).collect();
    let expected = [
        ("n1", Some(1), 10.0, 20.0, false),
        ("n1", Some(1), 20.0, 70.0, true),
        ("n2", Some(2), 60.0, 100.0, false),
        ("n1", Some(1), 70.0, 80.0, false),
    ];
    assert_eq!(held, expected);
    let late = |at_ms, refused| LateRecord { node: "n1".to_owned(), at_ms, refused };
    assert_eq!(timeline.late, [late(71.0, false), late(72.0, true)]);
    assert_eq!(TimelineRecord::new(&record, &[]), None);
}
