//! Tests that every claim of every mode is checked, by planting violations into recorded runs.
//!
//! Each row of [`PLANTED`] defines a change to a run, the claims that it breaks, and the modes that allow it. A claim
//! that no row breaks fails the test, so new claims, modes and workloads need a row too.

use std::collections::BTreeMap;

use shakedown_checkers::Value;
use shakedown_cli::built_in::pairings;
use shakedown_engine::catalogue::{JudgedRun, Pairing};
use shakedown_results::VerdictWord;
use shakedown_simulator::run::runner::{Execution, TraceEvent};
use shakedown_simulator::search::Scenario;
use shakedown_simulator::simulation::host::host_context::FieldValue;

mod changes;
use changes::*;

/// A change that makes a valid run violate some guarantees.
struct Planting {
    /// The violation, for error messages.
    what: &'static str,
    /// The workloads and systems that it applies to: `kv`, `raft-kv`, or `raft-kv/kv` for one in the other.
    applies_to: &'static [&'static str],
    change: fn(&mut Execution) -> Option<()>,
    /// The claims that it breaks in all other modes.
    breaks: &'static [&'static str],
    /// The modes that allow it.
    allowed: &'static [&'static str],
}

const REGISTERS: &[&str] = &["kv", "register", "registers", "registers-with-deletes", "comments"];
const OF_REGISTERS: &[&str] =
    &["linearizable", "sequential", "eventual", "read-your-writes", "monotonic-reads", "causal-convergence"];
const SETS: &[&str] = &["set", "cart", "append"];
const COUNTERS: &[&str] = &["counter"];
const BANK: &[&str] = &["bank"];
const TRANSACTIONS: &[&str] = &["list-append", "rw-register", "write-skew", "long-fork"];
const ON_LOGS: &[&str] = &["paxos-kv", "primary-replica"];

const PLANTED: &[Planting] = &[
    Planting {
        what: "a client does not read its own write",
        applies_to: REGISTERS,
        change: |run| one_last_read(run, |_, _| Value::Nil),
        breaks: OF_REGISTERS,
        allowed: &[],
    },
    Planting {
        what: "all replicas hold a value that was overwritten",
        applies_to: &["kv", "register", "multi-primary/registers"],
        change: |run| {
            let (key, older) = overwritten(&run.history)?;
            last_reads(run, |read| (read.key() == Some(&key)).then(|| older.clone()))
        },
        breaks: &["linearizable", "writes-kept"],
        // A retried write may take effect after any other.
        allowed: &["at-least-once"],
    },
    Planting {
        what: "no replica holds anything",
        applies_to: &["kv", "register"],
        change: |run| last_reads(run, |_| Some(Value::Nil)),
        breaks: &["linearizable", "writes-kept"],
        allowed: &[],
    },
    Planting {
        what: "one replica lacks an element",
        applies_to: SETS,
        change: |run| one_last_read(run, |_, shown| without_first(shown)),
        breaks: &["linearizable", "eventual"],
        allowed: &[],
    },
    Planting {
        what: "all replicas lack an element",
        applies_to: SETS,
        change: |run| last_reads(run, |read| Some(without_first(read.result()))),
        breaks: &["linearizable", "writes-kept"],
        allowed: &[],
    },
    Planting {
        what: "all replicas hold an element twice",
        applies_to: SETS,
        change: |run| last_reads(run, |read| Some(with_first_twice(read.result()))),
        breaks: &["linearizable", "writes-kept"],
        // A retried element may be added again.
        allowed: &["at-least-once"],
    },
    Planting {
        what: "one replica misses an increment",
        applies_to: COUNTERS,
        change: |run| one_last_read(run, |_, shown| plus(shown, -1)),
        breaks: &["eventual"],
        allowed: &[],
    },
    Planting {
        what: "all replicas miss an increment",
        applies_to: COUNTERS,
        change: |run| last_reads(run, |read| Some(plus(read.result(), -1))),
        breaks: &["writes-kept"],
        allowed: &[],
    },
    Planting {
        what: "the total balance increases",
        applies_to: BANK,
        change: |run| last_reads(run, |read| Some(paid(read.result(), 0, 1))),
        breaks: &["totals-constant", "linearizable", "strict-serializable", "writes-kept"],
        allowed: &["unlocked-reads"],
    },
    Planting {
        what: "an account is overdrawn",
        applies_to: BANK,
        change: |run| {
            last_reads(run, |read| {
                let first = int(&items(read.result())[0]);
                Some(paid(&paid(read.result(), 0, -first - 1), 1, first + 1))
            })
        },
        breaks: &["no-overdraft", "linearizable", "strict-serializable", "writes-kept"],
        allowed: &["unlocked-reads"],
    },
    Planting {
        what: "the accounts have their initial balances",
        applies_to: BANK,
        change: |run| {
            let open = run.history.operations().find(|operation| operation.function() == "open")?;
            let opened = open.argument().clone();
            last_reads(run, |_| Some(opened.clone()))
        },
        breaks: &["linearizable", "strict-serializable", "writes-kept"],
        // A snapshot may be old, and repeated transfers may lead to any balances.
        allowed: &["at-least-once", "mvcc-snapshot", "late-locks", "unlocked-reads"],
    },
    Planting {
        what: "money moves without a transfer",
        applies_to: BANK,
        change: |run| {
            last_reads(run, |read| {
                let richest = (0..items(read.result()).len()).max_by_key(|at| int(&items(read.result())[*at]))?;
                Some(paid(&paid(read.result(), richest, -1), (richest + 1) % items(read.result()).len(), 1))
            })
        },
        breaks: &["linearizable", "strict-serializable", "writes-kept"],
        allowed: &["at-least-once", "unlocked-reads"],
    },
    Planting {
        what: "a transaction reads an uncommitted value",
        applies_to: TRANSACTIONS,
        change: |run| {
            one_step_read(run, |value| match value {
                Value::List(items) => Value::List(items.iter().cloned().chain([Value::Int(987_654)]).collect()),
                _ => Value::Int(987_654),
            })
        },
        breaks: &[
            "strict-serializable",
            "snapshot-isolation",
            "prefix",
            "cursor-stability",
            "read-committed",
            "keys-read-committed",
        ],
        allowed: &[],
    },
    Planting {
        what: "a transaction reads a snapshot from before the first write",
        applies_to: TRANSACTIONS,
        change: |run| last_reads(run, |read| Some(with_steps(read.result(), |_, _| Some(Value::Nil)))),
        breaks: &["strict-serializable"],
        // These modes don't guarantee real-time order.
        allowed: &["mvcc-snapshot", "late-locks", "unlocked-reads", "heuristic"],
    },
    Planting {
        what: "both keys of a pair are deleted",
        applies_to: &["write-skew"],
        change: |run| last_reads(run, |read| Some(with_steps(read.result(), |_, _| Some(Value::Int(-1))))),
        breaks: &["one-stays"],
        allowed: &[],
    },
    Planting {
        what: "two reads see two writes in opposite orders",
        applies_to: &["long-fork"],
        change: forked,
        breaks: &["no-long-fork"],
        allowed: &[],
    },
    Planting {
        what: "the effects of an order match neither a complete nor a compensated saga",
        applies_to: &["saga"],
        change: |run| last_reads(run, |read| Some(Value::List(items(read.result()).iter().skip(1).cloned().collect()))),
        breaks: &["sagas-whole", "read-atomic", "strict-serializable"],
        allowed: &[],
    },
    Planting {
        what: "a node's state is not that of its log",
        applies_to: &["raft-kv"],
        change: |run| break_lemma(run, "state-machine-safety").and(break_lemma(run, "prefix-reads")),
        breaks: &["writes-kept", "prefix-reads"],
        allowed: &[],
    },
    Planting {
        what: "a node skips a log entry",
        applies_to: ON_LOGS,
        change: |run| {
            let at = run.trace.iter().rposition(|event| event.event == "applied")?;
            let host = run.trace[at].host;
            let before = run.trace[..at].iter().rposition(|event| event.event == "applied" && event.host == host)?;
            run.trace.remove(before);
            Some(())
        },
        breaks: &["writes-kept"],
        allowed: &[],
    },
    Planting {
        what: "a view begins without a batch that was executed",
        applies_to: &["bft-kv"],
        change: |run| {
            let executed = run.trace.iter().rfind(|event| event.event == "executed")?.clone();
            let fields = vec![("view", FieldValue::Number(9)), ("end", FieldValue::Number(0))];
            run.trace.push(TraceEvent { event: "view-entered", fields, ..executed });
            Some(())
        },
        breaks: &["writes-kept"],
        allowed: &[],
    },
    Planting {
        what: "a node returns a value that its log does not produce",
        applies_to: ON_LOGS,
        change: |run| change_event(run, |event| event.event == "read-locally", "value", FieldValue::Number(987_654)),
        breaks: &["prefix-reads"],
        allowed: &[],
    },
    Planting {
        what: "a primary of an older epoch acknowledges a write",
        applies_to: &["primary-replica"],
        change: |run| change_event(run, |event| event.event == "write-acknowledged", "term", FieldValue::Number(0)),
        breaks: &["one-primary"],
        allowed: &[],
    },
    Planting {
        what: "a node without data becomes primary",
        applies_to: &["primary-replica"],
        change: |run| {
            let role = |name| run.trace.iter().find(|event| event.event == "role" && event.text("role") == Some(name));
            let promoted = TraceEvent { host: role("witness")?.host, ..role("primary")?.clone() };
            // Writes of the last lease may be lost. A later acknowledgement makes the others older than that.
            let mut last = run.trace.iter().rfind(|event| event.event == "write-acknowledged")?.clone();
            last.time += 1_000_000_000;
            run.trace.extend([last, promoted]);
            Some(())
        },
        breaks: &["loss-bounded", "copied-writes-kept", "shown-writes-kept", "writes-kept"],
        allowed: &[],
    },
    Planting {
        what: "a shard aborts a transaction that others commit",
        applies_to: &["list-append", "rw-register", "write-skew", "long-fork", "bank", "two-phase-commit/saga"],
        change: |run| {
            let commits = |event: &TraceEvent| event.event == "ended" && event.text("outcome") == Some("commit");
            change_event(run, commits, "outcome", FieldValue::Text("abort".to_owned()))
        },
        breaks: &["atomic-commitment"],
        allowed: &[],
    },
    Planting {
        what: "a cache returns a value that was overwritten long ago",
        applies_to: &["registers", "comments"],
        change: |run| {
            let is_read = |event: &TraceEvent| {
                event.event == "answered" && event.number("write") != Some(1) && event.number("version") > Some(0)
            };
            change_event(run, is_read, "version", FieldValue::Number(0))
        },
        breaks: &["staleness-bounded"],
        allowed: &[],
    },
    Planting {
        what: "a write has the stamp of an earlier time",
        applies_to: &["multi-primary"],
        change: |run| change_event(run, |event| event.event == "write-stamped", "time", FieldValue::Number(0)),
        breaks: &["later-writes-win"],
        allowed: &[],
    },
    Planting {
        what: "a write has a smaller stamp than one that it knew",
        applies_to: &["clocks"],
        change: |run| {
            let is_write = |event: &TraceEvent| event.event == "write-stamped";
            change_event(run, is_write, "time", FieldValue::Number(0))?;
            change_event(run, is_write, "count", FieldValue::Number(0))?;
            change_event(run, is_write, "events", FieldValue::Text("0 0 0".to_owned()))
        },
        breaks: &["causes-first"],
        allowed: &[],
    },
    Planting {
        what: "a write has a greater stamp than one that it did not know",
        applies_to: &["clocks"],
        change: |run| {
            let nothing = FieldValue::Text("0 0 0".to_owned());
            change_event(run, |event| event.event == "write-stamped", "known", nothing)
        },
        breaks: &["concurrency-shown"],
        allowed: &[],
    },
    Planting {
        what: "a stamp is ahead of all clocks",
        applies_to: &["clocks"],
        change: |run| change_event(run, |event| event.event == "write-stamped", "time", FieldValue::Number(99_999)),
        breaks: &["near-time"],
        allowed: &[],
    },
    Planting {
        what: "a node holds other data than those with the same writes",
        applies_to: &["multi-primary"],
        change: |run| change_event(run, |event| event.event == "data-held", "data", FieldValue::Number(987_654)),
        breaks: &["strong-convergence"],
        allowed: &[],
    },
    Planting {
        what: "the resource accepts an old token",
        applies_to: &["lock-service"],
        change: |run| change_event(run, |event| event.event == "token-accepted", "token", FieldValue::Number(0)),
        breaks: &["fenced"],
        allowed: &[],
    },
    Planting {
        what: "a former holder begins to work",
        applies_to: &["lock-service"],
        change: |run| {
            let last = |is_wanted: fn(&&TraceEvent) -> bool| run.trace.iter().rfind(is_wanted).cloned();
            let (time, holds) = (run.trace.last()?.time, last(|event| event.text("role") == Some("holder"))?);
            let works = last(|event| event.event == "work-began")?;
            // The first two hosts compete for the lock.
            run.trace
                .extend([TraceEvent { time, host: 1 - works.host, ..holds }, TraceEvent { time: time + 1, ..works }]);
            Some(())
        },
        breaks: &["successor-waits"],
        allowed: &[],
    },
    Planting {
        what: "two nodes cut each other off",
        applies_to: &["lock-service"],
        change: |run| {
            let time = run.trace.last()?.time;
            run.trace.extend(["n1", "n2", "n1"].map(|node| TraceEvent {
                time,
                host: 0,
                event: "fenced",
                fields: vec![("holder", FieldValue::Text(node.to_owned()))],
            }));
            Some(())
        },
        breaks: &["one-side-lives"],
        allowed: &[],
    },
    Planting {
        what: "another node gets the token of the holder",
        applies_to: &["lock-service"],
        change: |run| {
            let end = run.trace.last()?.time;
            let last = |role: bool| {
                let is_wanted = |event: &&TraceEvent| match role {
                    true => event.text("role") == Some("holder"),
                    false => event.event == "lock-asked",
                };
                Some(TraceEvent { time: end, host: 1, ..run.trace.iter().rfind(is_wanted)?.clone() })
            };
            let repeated = [last(false)?, last(true)?];
            run.trace.extend(repeated);
            Some(())
        },
        breaks: &["tokens-grow"],
        allowed: &[],
    },
];

#[test]
#[ignore = "long"]
fn every_claim_of_every_mode_is_broken_by_a_planted_violation() {
    let mut wrong: Vec<String> = Vec::new();
    // Claims about overload need a fault and a long load. The tests in `service_tiers.rs` break them.
    for pairing in pairings().into_iter().filter(|pairing| !pairing.has_open_load()) {
        let mut runs: Vec<JudgedRun> = Vec::new();
        for mode in &pairing.system().modes {
            let place = format!("{} {} {}", mode.name, pairing.workload(), pairing.system().name);
            let run = match run_in(&*pairing, &mode.name, &mut runs) {
                Ok(run) => run,
                Err(problem) => {
                    wrong.push(format!("{place}: {problem}"));
                    continue;
                }
            };
            let mut claims: BTreeMap<&str, bool> =
                run.record.claims.iter().map(|claim| (claim.claim.as_str(), false)).collect();
            let (system, workload) = (&*pairing.system().name, pairing.workload());
            let both = format!("{system}/{workload}");
            let fits = |name: &&str| [system, workload, &both].contains(name);
            for planting in PLANTED.iter().filter(|planting| planting.applies_to.iter().any(fits)) {
                let is_allowed = planting.allowed.contains(&mode.name.as_str());
                let breaks = |claim: &str| !is_allowed && planting.breaks.contains(&claim);
                if !is_allowed && !claims.keys().any(|claim| breaks(claim)) {
                    continue;
                }
                let mut execution = run.execution.clone();
                if (planting.change)(&mut execution).is_none() {
                    wrong.push(format!(
                        "{place}: the run has no operation or event to change so that {}",
                        planting.what
                    ));
                    continue;
                }
                let judged = pairing.judge(run.plan.clone(), execution).expect("the plan was run before");
                if is_allowed && judged.record.verdict == VerdictWord::Invalid {
                    wrong.push(format!("{place} should allow that {}: {:?}", planting.what, judged.record.anomalies));
                }
                for claim in judged.record.claims.iter().filter(|claim| breaks(&claim.claim)) {
                    if claim.verdict == VerdictWord::Invalid {
                        claims.insert(claims.keys().copied().find(|known| *known == claim.claim).unwrap_or(""), true);
                    } else {
                        wrong.push(format!(
                            "{place}: {} is {:?} although {}",
                            claim.claim, claim.verdict, planting.what
                        ));
                    }
                }
            }
            let unbroken = claims.iter().filter(|(_, broken)| !**broken).map(|(claim, _)| *claim);
            wrong.extend(unbroken.map(|claim| format!("{place}: no planted violation breaks {claim}")));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Returns a short run without faults that satisfies all claims of the mode. A run of another mode is reused if
/// possible.
fn run_in(pairing: &dyn Pairing, mode: &str, runs: &mut Vec<JudgedRun>) -> Result<JudgedRun, String> {
    let keeps_all = |run: &JudgedRun| {
        let held = run.record.claims.iter().filter(|claim| claim.verdict == VerdictWord::Valid);
        held.count() + run.record.unexercised().count() == run.record.claims.len()
    };
    // Long forks only appear after many keys have been written.
    let (clients, operations) = if pairing.workload() == "long-fork" { (10, 60) } else { (2, 40) };
    let least = pairing.system().mode(mode).map_or(1, |mode| mode.properties.least_nodes);
    let scenario = Scenario {
        nodes: Some(least.max(3) as u32),
        clients,
        operations: Some(operations),
        stop_ms: 6_000,
        faults: Some(Vec::new()),
        heal_all: true,
        ..Scenario::new(&pairing.system().name, mode)
    };
    let plan = pairing.draw(&scenario, 1).map_err(|error| error.to_string())?;
    for run in &*runs {
        let judged = pairing.judge(plan.clone(), run.execution.clone()).map_err(|error| error.to_string())?;
        if keeps_all(&judged) {
            return Ok(judged);
        }
    }
    let run = pairing.run(plan.clone()).map_err(|error| error.to_string())?;
    if !keeps_all(&run) {
        return Err(format!("a run without faults is not valid: {:?}, {:?}", run.record.claims, run.record.undecided));
    }
    let judged = pairing.judge(plan, run.execution.clone()).map_err(|error| error.to_string())?;
    assert_eq!(judged.record.claims, run.record.claims, "checking is deterministic");
    runs.push(run);
    Ok(judged)
}

/// Adds the event with which a node reports a wrong step. `lemmas.rs` tests that wrong steps cause it.
fn break_lemma(run: &mut Execution, lemma: &str) -> Option<()> {
    let fields = vec![("lemma", FieldValue::Text(lemma.to_owned()))];
    run.trace.push(TraceEvent { event: "lemma-broken", fields, ..*run.trace.last()? });
    Some(())
}
