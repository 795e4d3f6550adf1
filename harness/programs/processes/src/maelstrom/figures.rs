//! The figures that Maelstrom's checkers report under `:workload`, with their names and definitions.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use shakedown_checkers::invariants::set_full::{Element, Fate, elements};
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{History, Operation, Outcome, Value};
use shakedown_results::jepsen_quantile;
use shakedown_simulator::run::runner::MILLISECOND;

use crate::workloads::checks::{acceptable_sums, final_reads, missing_in};
use crate::workloads::{WorkloadKind, items, number};

const WORST_STALE: usize = 8;

pub(crate) fn of(workload: WorkloadKind, history: &History) -> Json {
    match workload {
        WorkloadKind::Broadcast | WorkloadKind::GSet => of_set(history),
        WorkloadKind::GCounter | WorkloadKind::PnCounter => json!({
            "final-reads": final_reads(history).iter().map(|read| number(read.result())).collect::<Json>(),
            "acceptable": ranges(acceptable_sums(history)),
        }),
        WorkloadKind::Kafka => json!({"worst-realtime-lag": worst_lag(history)}),
        _ => json!({}),
    }
}

/// The figures of `results.edn` by which the challenges are judged, each with its name.
pub(crate) fn for_page(results: &Json) -> Vec<(String, String)> {
    // The name, the place, the decimals and the unit.
    let figures = [
        ("messages between servers", "/net/servers/msg-count", 0, ""),
        ("of these, per operation", "/net/servers/msgs-per-op", 2, ""),
        ("median stable latency", "/workload/stable-latencies/0.5", 0, " ms"),
        ("maximum stable latency", "/workload/stable-latencies/1", 0, " ms"),
        ("share of operations ok", "/availability/ok-fraction", 3, ""),
    ];
    let figures = figures.into_iter().filter_map(|(name, place, decimals, unit)| {
        Some((name.to_owned(), format!("{:.decimals$}{unit}", results.pointer(place)?.as_f64()?)))
    });
    figures.collect()
}

fn of_set(history: &History) -> Json {
    let missing = final_reads(history).into_iter().flat_map(|read| missing_in(history, read));
    let missing: BTreeSet<&Value> = missing.map(|add| add.argument()).collect();

    let mut stable = Vec::new();
    let mut lost = Vec::new();
    let mut never_read = Vec::new();
    for one in elements(history).unwrap_or_default() {
        match one.fate {
            _ if missing.contains(one.element) => lost.push(one),
            Fate::Lost => lost.push(one),
            Fate::Stable | Fate::Stale => stable.push(one),
            Fate::NeverRead => never_read.push(one),
        }
    }

    stable.shared_sort_by_key(|one| Reverse(latency_ms(one)));
    let stale = &stable[..stable.partition_point(|one| latency_ms(one) > 0)];
    let worst = stale
        .iter()
        .take(WORST_STALE)
        .map(|one| json!({"element": number(one.element), "outcome": ":stable", "stable-latency": latency_ms(one)}));

    json!({
        "attempt-count": history.operations().filter(|operation| operation.function() == "add").count(),
        "stable-count": stable.len(),
        "stable-latencies": quantiles(stable.iter().map(latency_ms).collect()),
        "stale-count": stale.len(),
        "stale": sorted(stale),
        "worst-stale": worst.collect::<Json>(),
        "never-read-count": never_read.len(),
        "never-read": sorted(&never_read),
        "lost-count": lost.len(),
        "lost": sorted(&lost),
    })
}

fn latency_ms(element: &Element<'_>) -> u64 {
    element.after.unwrap_or(0) / MILLISECOND
}

fn sorted(elements: &[Element<'_>]) -> BTreeSet<i64> {
    elements.iter().filter_map(|one| number(one.element)).collect()
}

pub(crate) fn quantiles(mut values: Vec<u64>) -> Json {
    values.sort_unstable();
    let shares: [f64; _] = [0.0, 0.5, 0.95, 0.99, 1.0];
    shares.into_iter().map(|share| (share.to_string(), jepsen_quantile(&values, share))).collect()
}

/// Joins consecutive numbers to closed ranges.
fn ranges(numbers: BTreeSet<i64>) -> Vec<[i64; 2]> {
    let mut ranges: Vec<[i64; 2]> = Vec::new();
    for number in numbers {
        match ranges.last_mut() {
            Some([_, last]) if *last + 1 == number => *last = number,
            _ => ranges.push([number, number]),
        }
    }
    ranges
}

/// The lag of a poll is the time for which a message beyond the consumer's position had been known when it began.
fn worst_lag(history: &History) -> Json {
    let known = known_since(history);
    let mut consumers: BTreeMap<u32, BTreeMap<i64, i64>> = BTreeMap::new();
    let mut worst = json!({"time": 0, "lag": 0});
    let mut worst_lag = None;

    for operation in history.operations().filter(|operation| operation.outcome() == Outcome::Ok) {
        let positions = consumers.entry(operation.process()).or_default();
        if operation.function() == "assign" {
            let keys = items(operation.argument()).iter().filter_map(number);
            *positions = keys.map(|key| (key, positions.get(&key).copied().unwrap_or(-1))).collect();
        }
        if operation.function() != "poll" {
            continue;
        }

        positions.extend(last_offsets(operation));
        let time = operation.invoked_at().unwrap_or(0);
        for (key, offset) in positions {
            let next = known.get(key).and_then(|log| log.range(offset.saturating_add(1)..).next());
            let lag = next.map_or(0, |(_, since)| time.saturating_sub(*since));
            if Some(lag) > worst_lag {
                worst_lag = Some(lag);
                let [time, lag] = [time, lag].map(|nanoseconds| nanoseconds as f64 / 1e9);
                worst = json!({"time": time, "process": operation.process(), "key": key.to_string(), "lag": lag});
            }
        }
    }
    worst
}

/// By log and offset: the time at which a client first learned of this or a higher offset.
fn known_since(history: &History) -> BTreeMap<i64, BTreeMap<i64, u64>> {
    let mut operations: Vec<_> = history.operations().filter(|operation| operation.outcome() == Outcome::Ok).collect();
    operations.shared_sort_by_key(|operation| operation.completed());

    let mut known: BTreeMap<i64, BTreeMap<i64, u64>> = BTreeMap::new();
    for operation in operations {
        for (key, offset) in last_offsets(operation) {
            let log = known.entry(key).or_default();
            if log.range(offset..).next().is_none() {
                log.insert(offset, operation.completed_at().unwrap_or(0));
            }
        }
    }
    known
}

/// The last offset that a send or a poll shows of each log.
fn last_offsets(operation: Operation<'_>) -> BTreeMap<i64, i64> {
    let place = |key: &Value, entry: &Value| Some((number(key)?, number(items(entry).first()?)?));
    match items(operation.result()).first().map(items) {
        Some([_, key, entry]) => place(key, entry).into_iter().collect(),
        Some([_, Value::Map(logs)]) => logs.iter().filter_map(|(key, all)| place(key, items(all).last()?)).collect(),
        _ => BTreeMap::new(),
    }
}
