//! Runs a service whose database has a slow disk, and shows the trace of its slowest request.

use crate::built_in::pairings;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Operation, Outcome};
use shakedown_engine::catalogue::Pairing;
use shakedown_results::terminal::waterfall;
use shakedown_simulator::faults::{FaultKind, SlowSync};
use shakedown_simulator::plan::{Fault, Onset, Plan};
use shakedown_simulator::run::runner::MILLISECOND;
use shakedown_simulator::search::Scenario;

use crate::output::{CliError, Status, print};

const SYSTEM: &str = "service-tiers";

pub(super) fn run() -> Result<Status, CliError> {
    let all = pairings();
    let pairing = all.iter().find(|pairing| pairing.system().name == SYSTEM).expect("the system is built in");
    let judged = pairing.run(plan_with_slow_disk(&**pairing)?)?;

    let operations = judged.execution.history.operations();
    let mut requests: Vec<Operation<'_>> = operations.filter(|operation| operation.outcome() == Outcome::Ok).collect();
    requests.shared_sort_by_key(latency_ns);
    let Some(slowest) = requests.last().copied() else { return Err(CliError("no request was answered".to_owned())) };

    let median_ms = latency_ns(&requests[requests.len() / 2]) / MILLISECOND;
    let slowest_ms = latency_ns(&slowest) / MILLISECOND;
    print(format_args!("{} requests: half took up to {median_ms} ms, the slowest {slowest_ms} ms\n", requests.len()));
    print(waterfall(slowest, &judged.spans(), &judged.record.plan_hash));
    Ok(Status::Held)
}

fn plan_with_slow_disk(pairing: &dyn Pairing) -> Result<Plan, CliError> {
    let scenario = Scenario {
        nodes: Some(4),
        stop_ms: 6_000,
        faults: Some(Vec::new()),
        heal_all: true,
        ..Scenario::new(SYSTEM, "retry")
    };
    let mut plan = pairing.draw(&scenario, 1)?;

    let nodes = plan.nodes.last().cloned().into_iter().collect();
    plan.faults = vec![Fault {
        id: 0,
        seed: 1,
        begins: Onset::At { at_ms: 1_000 },
        lasts_ms: 100,
        fault: FaultKind::SlowSync(SlowSync { nodes, by_ms: 40 }),
    }];
    Ok(plan.sealed())
}

fn latency_ns(operation: &Operation<'_>) -> u64 {
    operation.completed_at().unwrap_or_default().saturating_sub(operation.invoked_at().unwrap_or_default())
}
