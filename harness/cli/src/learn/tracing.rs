//! Runs a service whose database has a slow disk, and shows the trace of its slowest request.

use crate::built_in::pairings;
use shakedown_checkers::sorting::SharedSort;
use shakedown_checkers::{Operation, Outcome};
use shakedown_results::terminal::waterfall;
use shakedown_simulator::faults::{FaultKind, SlowSync};
use shakedown_simulator::plan::{Fault, Onset};
use shakedown_simulator::search::Scenario;

use crate::output::{CliError, Status, print};

const SYSTEM: &str = "service-tiers";

pub(super) fn run() -> Result<Status, CliError> {
    let all = pairings();
    let pairing = all.iter().find(|pairing| pairing.system().name == SYSTEM).expect("the system is built in");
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
    let judged = pairing.run(plan.sealed())?;
    let lasted = |operation: &Operation<'_>| {
        operation.completed_at().unwrap_or_default().saturating_sub(operation.invoked_at().unwrap_or_default())
    };
    let is_answered = |operation: &Operation<'_>| operation.outcome() == Outcome::Ok;
    let mut requests: Vec<Operation<'_>> = judged.execution.history.operations().filter(is_answered).collect();
    requests.shared_sort_by_key(lasted);
    let Some(slowest) = requests.last().copied() else { return Err(CliError("no request was answered".to_owned())) };
    let milliseconds = |operation: Operation<'_>| lasted(&operation) / 1_000_000;
    let (half, most) = (milliseconds(requests[requests.len() / 2]), milliseconds(slowest));
    print(format_args!("{} requests: half took up to {half} ms, the slowest {most} ms\n", requests.len()));
    print(waterfall(slowest, &judged.spans(), &judged.record.plan_hash));
    Ok(Status::Held)
}
